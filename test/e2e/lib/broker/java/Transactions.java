// SPDX-License-Identifier: Apache-2.0
import java.time.Duration;
import java.util.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Transactions ADDRESS TOPIC COUNT: commits transactions with default settings into an empty topic,
 * and reads them back. It fails on any error, and on a record that is missing, repeated or out of
 * order. The records trickle in, so that several Produce requests are in flight.
 */
public class Transactions {
    static final int RECORDS = 50;

    public static void main(String[] args) {
        int count = Integer.parseInt(args[2]);
        write(args[0], args[1], count);
        System.out.println(read(args[0], args[1], count * RECORDS) + " records");
    }

    static void write(String address, String topic, int count) {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", address, "transactional.id", topic);
        try (var producer =
                 new KafkaProducer<>(settings, new IntegerSerializer(), new IntegerSerializer())) {
            producer.initTransactions();
            for (int number = 0; number < count * RECORDS; ) {
                producer.beginTransaction();
                for (int i = 0; i < RECORDS; i++, number++) {
                    producer.send(new ProducerRecord<>(topic, number, number));
                    LockSupport.parkNanos(100_000);
                }
                producer.commitTransaction();
            }
        }
    }

    static int read(String address, String topic, int expected) {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", address, "isolation.level", "read_committed");
        try (var consumer = new KafkaConsumer<>(settings, new IntegerDeserializer(),
                                                new IntegerDeserializer())) {
            List<TopicPartition> all = new ArrayList<>();
            consumer.partitionsFor(topic).forEach(
                p -> all.add(new TopicPartition(topic, p.partition())));
            consumer.assign(all);
            consumer.seekToBeginning(all);
            Map<Integer, Integer> newest = new HashMap<>();
            int records = 0;
            while (records < expected) {
                var polled = consumer.poll(Duration.ofSeconds(60));
                if (polled.isEmpty()) {
                    throw new AssertionError("only " + records + " records");
                }
                for (var record : polled) {
                    Integer before = newest.put(record.partition(), record.value());
                    if (before != null && before >= record.value()) {
                        throw new AssertionError(record.value() + " comes behind " + before);
                    }
                    records++;
                }
            }
            return records;
        }
    }
}
