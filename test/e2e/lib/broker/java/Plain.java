// SPDX-License-Identifier: Apache-2.0

import java.io.FileReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A producer and a consumer with default settings: the producer is idempotent, with acks=all.
 * Arguments: address, topic, number of records, and optionally a file with more settings. Prints
 * what came back, as PARTITION OFFSET VALUE.
 */
public class Plain {
    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        if (args.length > 3) {
            try (FileReader file = new FileReader(args[3])) {
                settings.load(file);
            }
        }
        settings.put("bootstrap.servers", args[0]);
        int count = Integer.parseInt(args[2]);
        try (KafkaProducer<String, String> producer =
                new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            List<Future<RecordMetadata>> sent = new ArrayList<>();
            for (int i = 0; i < count; i++) {
                sent.add(producer.send(new ProducerRecord<>(args[1], "key " + i, "value " + i)));
            }
            for (Future<RecordMetadata> f : sent) {
                f.get(); // throws what went wrong
            }
        }
        try (KafkaConsumer<String, String> consumer =
                new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            List<TopicPartition> all = new ArrayList<>();
            for (PartitionInfo p : consumer.partitionsFor(args[1])) {
                all.add(new TopicPartition(p.topic(), p.partition()));
            }
            consumer.assign(all);
            consumer.seekToBeginning(all);
            while (count > 0) {
                for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println(r.partition() + " " + r.offset() + " " + r.value());
                    count--;
                }
            }
        }
    }
}
