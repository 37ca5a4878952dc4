// SPDX-License-Identifier: Apache-2.0
//
// The load of bench/kafka_real.py with Kafka's Java client. bench/kafka_clients.py describes the
// commands and the records. One process serves all rows, so its code stays compiled.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;

public class KafkaLoad {
    static final long SECOND_NS = 1_000_000_000, PAUSE_NS = 500_000, PATIENCE_NS = 120 * SECOND_NS;
    static final int VALUE_BYTES = 1000, CELL_NS = 50_000, CELLS = 1_200_000;

    record Shape(String hosts, String topic, int partitions, int keys, int producers, int groups,
                 int rate, int records) {
        Shape(Scanner in) {
            this(in.next(), in.next(), in.nextInt(), in.nextInt(), in.nextInt(), in.nextInt(),
                 in.nextInt(), in.nextInt());
        }
    }

    static void fail(Object why) {
        System.err.println(why);
        Runtime.getRuntime().halt(1);
    }

    static void await(BooleanSupplier arrived) {
        for (long begin = System.nanoTime(); !arrived.getAsBoolean(); ) {
            if (System.nanoTime() - begin > PATIENCE_NS) {
                fail("records do not arrive");
            }
            LockSupport.parkNanos(4 * PAUSE_NS);
        }
    }

    static class Latencies {
        final int[] cells = new int[CELLS];
        volatile long count, beginNs = System.nanoTime();

        synchronized void add(long ns) {
            cells[(int) Math.min(ns / CELL_NS, CELLS - 1)]++;
            count++;
        }

        double quantileMs(int percent) {
            int cell = 0;
            for (long below = 0; below * 100 < count * percent; cell++) {
                below += cells[cell];
            }
            return cell * (CELL_NS / 1e6);
        }

        synchronized String take() {
            long now = System.nanoTime();
            String text = (now - beginNs) / 1e9 + " " + count + " " + quantileMs(50) + " "
                + quantileMs(99);
            Arrays.fill(cells, 0);
            count = 0;
            beginNs = now;
            return text;
        }
    }

    static class Reader extends Thread {
        final Shape shape;
        final Latencies latencies; // null: they do not count
        final KafkaConsumer<ByteBuffer, ByteBuffer> consumer;
        final AtomicIntegerArray ofKey; // how many records of each key have arrived
        final long[] newest; // by partition and producer
        volatile long count;
        volatile boolean ends;

        Reader(Shape shape, int group, Latencies latencies) {
            this.shape = shape;
            this.latencies = latencies;
            ofKey = new AtomicIntegerArray(shape.keys);
            newest = new long[shape.partitions * shape.producers];
            var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", shape.hosts));
            if (shape.groups > 0) {
                settings.put("group.id", shape.topic + "-" + group);
                settings.put("auto.offset.reset", "earliest");
            }
            var bytes = new ByteBufferDeserializer();
            consumer = new KafkaConsumer<>(settings, bytes, bytes);
            if (shape.groups > 0) {
                consumer.subscribe(List.of(shape.topic));
            } else {
                consumer.assign(IntStream.range(0, shape.partitions)
                                    .mapToObj(p -> new TopicPartition(shape.topic, p)).toList());
                consumer.assignment().forEach(partition -> consumer.seek(partition, 0));
            }
            start();
        }

        boolean expects(long number) {
            return ofKey.get((int) (number % shape.keys)) == number / shape.keys;
        }

        void check(ConsumerRecord<ByteBuffer, ByteBuffer> record) {
            long number = record.value().getLong(), dueNs = record.value().getLong();
            int lane = record.partition() * shape.producers + (int) (number % shape.producers);
            if (!expects(number) || number < newest[lane]) {
                fail("record " + number + " arrives twice or out of order");
            }
            newest[lane] = number;
            ofKey.incrementAndGet((int) (number % shape.keys));
            if (latencies != null) {
                latencies.add(System.nanoTime() - dueNs);
            }
            count++;
        }

        @Override
        public void run() {
            while (!ends) {
                consumer.poll(Duration.ofMillis(100)).forEach(this::check);
            }
            consumer.close();
        }

        void endAt(long records) {
            await(() -> count == records);
            ends = true;
        }
    }

    static class Load extends Thread {
        final Shape shape;
        final Latencies latencies = new Latencies();
        final List<KafkaProducer<Integer, byte[]>> producers = new ArrayList<>();
        final List<Reader> readers = new ArrayList<>();
        final byte[] value = new byte[VALUE_BYTES];
        long sent;
        volatile boolean ends;

        Load(Shape shape) {
            this.shape = shape;
            new Random(1).nextBytes(value);
            while (producers.size() < shape.producers) {
                producers.add(new KafkaProducer<>(Map.of("bootstrap.servers", shape.hosts),
                                                  new IntegerSerializer(),
                                                  new ByteArraySerializer()));
            }
            while (readers.size() < Math.max(1, shape.groups)) {
                readers.add(new Reader(shape, readers.size(), latencies));
            }
            while (sent < shape.records) {
                send(System.nanoTime());
            }
            readers.forEach(reader -> await(() -> reader.count == sent));
            latencies.take();
            start();
        }

        void send(long dueNs) {
            for (Reader reader : readers) {
                if (!reader.expects(sent)) {
                    await(() -> reader.expects(sent));
                }
            }
            ByteBuffer.wrap(value).putLong(sent).putLong(dueNs);
            var record = new ProducerRecord<>(shape.topic, (int) (sent % shape.keys), value);
            producers.get((int) (sent++ % shape.producers)).send(record, (where, error) -> {
                if (error != null) {
                    fail(error);
                }
            });
        }

        @Override
        public void run() {
            for (long beginNs = 0, first = 0; !ends; ) {
                if (beginNs != latencies.beginNs) {
                    beginNs = latencies.beginNs;
                    first = sent;
                }
                long now = System.nanoTime();
                long due = shape.rate > 0 ? beginNs + (sent - first) * SECOND_NS / shape.rate : now;
                if (due > now) {
                    LockSupport.parkNanos(Math.max(due - now, PAUSE_NS));
                } else {
                    send(due);
                }
            }
        }

        String take() {
            await(() -> latencies.count > 0);
            return latencies.take();
        }

        long finish() throws InterruptedException {
            ends = true;
            join();
            producers.forEach(KafkaProducer::close);
            readers.forEach(reader -> reader.endAt(sent));
            for (Reader reader : readers) {
                reader.join();
            }
            return sent;
        }
    }

    static double drain(Shape shape) throws InterruptedException {
        long begin = System.nanoTime();
        var reader = new Reader(shape, 0, null);
        reader.endAt(shape.records);
        double seconds = (System.nanoTime() - begin) / 1e9;
        reader.join();
        return seconds;
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        var input = new BufferedReader(new InputStreamReader(System.in));
        Load load = null;
        for (String line; (line = input.readLine()) != null; ) {
            var words = new Scanner(line);
            switch (words.next()) {
                case "start" -> {
                    load = new Load(new Shape(words));
                    System.out.println();
                }
                case "take" -> System.out.println(load.take());
                case "drain" -> System.out.println(drain(new Shape(words)));
                case "stop" -> System.out.println(load.finish());
                default -> fail("there is no command " + line);
            }
        }
        System.exit(0);
    }
}
