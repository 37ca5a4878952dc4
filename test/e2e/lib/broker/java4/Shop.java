// SPDX-License-Identifier: Apache-2.0

import java.io.FileReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

/**
 * Applications that move from one cluster to another. An error that reaches one ends the program.
 *
 * Two transactional producers write different numbers to "orders", and abort some transactions. The
 * group "billing" reads each number once. The Streams application "counter" counts the numbers by
 * their remainders, and writes each count to "totals". The group "audit" checks those counts.
 *
 * Each line of stdin is a command, which is printed when it is done. The argument is the folder for
 * the state of Streams.
 *
 *   start FILE   starts new clients with these settings
 *   go on        waits until all of them have got further
 *   stop         stops the readers before the producers, so that all groups have a lag
 *   forget       deletes the state of Streams, which must then restore it
 *   finish       stops the producers, waits until all is read and counted, and compares
 */
public class Shop {
    static final int PARTITIONS = 3, KEYS = 7, ABORTED = -1, STEP = 60;
    static final AtomicInteger numbers = new AtomicInteger();
    static final Set<Integer> written = ConcurrentHashMap.newKeySet();
    static final Set<Integer> read = ConcurrentHashMap.newKeySet();
    static final Map<Integer, Integer> counts = new ConcurrentHashMap<>();
    static final List<Thread> producers = new ArrayList<>(), consumers = new ArrayList<>();
    static final Properties common = new Properties();
    static volatile boolean produces, consumes;
    static KafkaStreams streams;

    static void fail(Thread who, Throwable why) {
        System.err.println(who.getName() + " has failed:");
        why.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void require(boolean holds, String otherwise) {
        if (!holds) {
            throw new AssertionError(otherwise);
        }
    }

    static void await(BooleanSupplier condition) {
        for (int i = 1; !condition.getAsBoolean(); i++) {
            pause();
            if (i % 200 == 0) {
                System.err.printf("written %d, read %d, counted %d%n", written.size(), read.size(),
                        counted());
            }
        }
    }

    static void pause() {
        LockSupport.parkNanos(50_000_000);
    }

    static int counted() {
        return counts.values().stream().mapToInt(n -> n).sum();
    }

    static Properties settings(String... more) {
        Properties all = (Properties) common.clone();
        for (int i = 0; i < more.length; i += 2) {
            all.put(more[i], more[i + 1]);
        }
        return all;
    }

    static void produce(String id) {
        try (var producer = new KafkaProducer<>(settings("transactional.id", id,
                "compression.type", "lz4"), new IntegerSerializer(), new IntegerSerializer())) {
            producer.initTransactions();
            for (int turn = 0; produces; turn++, pause()) {
                boolean aborts = turn % 4 == 3;
                List<Integer> sent = new ArrayList<>();
                producer.beginTransaction();
                for (int p = 0; p < PARTITIONS; p++) {
                    sent.add(aborts ? ABORTED : numbers.getAndIncrement());
                    producer.send(new ProducerRecord<>("orders", p, p, sent.get(p)));
                }
                producer.flush();
                pause();
                if (aborts) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                    written.addAll(sent);
                }
            }
        }
    }

    // A group that lacks its offsets begins at the start, and so reads a record twice.
    static void consume(String group, String protocol, String topic,
            Consumer<ConsumerRecord<Integer, Integer>> take) {
        try (var consumer = new KafkaConsumer<>(settings("group.id", group,
                "group.protocol", protocol, "isolation.level", "read_committed",
                "auto.offset.reset", "earliest", "enable.auto.commit", "false"),
                new IntegerDeserializer(), new IntegerDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (consumes) {
                var records = consumer.poll(Duration.ofMillis(200));
                records.forEach(take);
                if (!records.isEmpty()) {
                    consumer.commitSync();
                }
            }
        }
    }

    static void bill(ConsumerRecord<Integer, Integer> r) {
        require(r.value() != ABORTED, "it was aborted: " + r);
        require(read.add(r.value()), "it comes twice: " + r);
    }

    static void audit(ConsumerRecord<Integer, Integer> r) {
        int expected = counts.merge(r.key(), 1, Integer::sum);
        require(r.value() == expected, "the count must be " + expected + ": " + r);
    }

    // It has a repartition topic and a changelog. Without a cache it writes every count.
    static KafkaStreams counter(String folder) {
        var builder = new StreamsBuilder();
        builder.<Integer, Integer>stream("orders").groupBy((key, n) -> n % KEYS).count()
                .toStream().mapValues(Long::intValue).to("totals");
        String serde = Serdes.IntegerSerde.class.getName();
        return new KafkaStreams(builder.build(), settings("application.id", "counter",
                "processing.guarantee", "exactly_once_v2", "state.dir", folder,
                "statestore.cache.max.bytes", "0", "commit.interval.ms", "300",
                "repartition.purge.interval.ms", "1000", "transaction.timeout.ms", "60000",
                "default.key.serde", serde, "default.value.serde", serde));
    }

    static void start(String file, String folder) throws Exception {
        try (var text = new FileReader(file)) {
            common.load(text);
        }
        produces = consumes = true;
        producers.add(new Thread(() -> produce("till-1")));
        producers.add(new Thread(() -> produce("till-2")));
        consumers.add(new Thread(() -> consume("billing", "consumer", "orders", Shop::bill)));
        consumers.add(new Thread(() -> consume("audit", "classic", "totals", Shop::audit)));
        producers.forEach(Thread::start);
        consumers.forEach(Thread::start);
        streams = counter(folder);
        streams.setUncaughtExceptionHandler(why -> {
            fail(Thread.currentThread(), why);
            return null;
        });
        streams.start();
    }

    static void join(List<Thread> threads) throws Exception {
        for (Thread thread : threads) {
            thread.join();
        }
        threads.clear();
    }

    static void stopProducers() throws Exception {
        produces = false;
        join(producers);
    }

    static void stopReaders() throws Exception {
        consumes = false;
        join(consumers);
        streams.close(CloseOptions.groupMembershipOperation(
                CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
    }

    static void finish() throws Exception {
        stopProducers();
        await(() -> read.size() >= written.size() && counted() >= written.size());
        stopReaders();
        Map<Integer, Integer> expected = new HashMap<>();
        written.forEach(n -> expected.merge(n % KEYS, 1, Integer::sum));
        require(read.equals(written), "other numbers were read than written");
        require(counts.equals(expected), "the counts are " + counts + ", and not " + expected);
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler(Shop::fail);
        for (Scanner input = new Scanner(System.in); input.hasNextLine();) {
            String line = input.nextLine();
            int goal = written.size() + STEP;
            switch (line) {
                case "go on" -> await(() -> read.size() >= goal && counted() >= goal);
                case "stop" -> {
                    stopReaders();
                    int end = written.size() + STEP;
                    await(() -> written.size() >= end);
                    stopProducers();
                }
                case "forget" -> streams.cleanUp();
                case "finish" -> finish();
                default -> start(line.substring("start ".length()), args[0]);
            }
            System.out.println(line);
        }
    }
}
