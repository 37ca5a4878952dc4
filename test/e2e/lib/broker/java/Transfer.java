// SPDX-License-Identifier: Apache-2.0

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Copies a topic exactly once, a batch of records and their offsets in each transaction. Every third
 * transaction is aborted and done again. Arguments: from, to, number of records. The system
 * properties are the settings of all clients. Prints the values that a consumer of committed records
 * finds in the copy.
 */
public class Transfer {
    static KafkaConsumer<String, String> consumer(String group) {
        Properties settings = (Properties) System.getProperties().clone();
        settings.put("group.id", group);
        settings.put("enable.auto.commit", "false");
        settings.put("auto.offset.reset", "earliest");
        settings.put("isolation.level", "read_committed");
        settings.put("max.poll.records", "50");
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    static void copy(KafkaConsumer<String, String> from, KafkaProducer<String, String> producer,
            String to, int count) {
        boolean hasAborted = false;
        for (int round = 0; count > 0; round++) {
            ConsumerRecords<String, String> records = from.poll(Duration.ofSeconds(1));
            if (records.isEmpty()) {
                continue;
            }
            Map<TopicPartition, OffsetAndMetadata> next = new HashMap<>();
            Map<TopicPartition, OffsetAndMetadata> first = new HashMap<>();
            producer.beginTransaction();
            for (ConsumerRecord<String, String> r : records) {
                TopicPartition p = new TopicPartition(r.topic(), r.partition());
                producer.send(new ProducerRecord<>(to, r.key(), r.value()));
                next.put(p, new OffsetAndMetadata(r.offset() + 1));
                first.putIfAbsent(p, new OffsetAndMetadata(r.offset()));
            }
            producer.sendOffsetsToTransaction(next, from.groupMetadata());
            if (round % 3 == 1) {
                if (!hasAborted) {
                    producer.flush(); // an abort drops unsent records, and some must reach the log
                }
                hasAborted = true;
                producer.abortTransaction();
                first.forEach(from::seek);
            } else {
                producer.commitTransaction();
                count -= records.count();
            }
        }
    }

    public static void main(String[] args) {
        int count = Integer.parseInt(args[2]);
        Properties settings = (Properties) System.getProperties().clone();
        settings.put("transactional.id", "transfer");
        try (KafkaProducer<String, String> producer =
                new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
                KafkaConsumer<String, String> from = consumer("copy")) {
            producer.initTransactions();
            from.subscribe(List.of(args[0]));
            copy(from, producer, args[1], count);
        }
        try (KafkaConsumer<String, String> to = consumer("check")) {
            to.subscribe(List.of(args[1]));
            while (count > 0) {
                for (ConsumerRecord<String, String> r : to.poll(Duration.ofSeconds(1))) {
                    System.out.println(r.value());
                    count--;
                }
            }
        }
    }
}
