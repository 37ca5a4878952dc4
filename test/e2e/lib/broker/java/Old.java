// SPDX-License-Identifier: Apache-2.0

import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.AppInfoParser;

/**
 * Uses only what Kafka 0.10 has. It sends 100 records to the topic t, and prints the client's version
 * and what its group consumes. Arguments: address, a word for the records, how many to consume.
 */
@SuppressWarnings("deprecation")
public class Old {
    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("compression.type", "gzip");
        settings.put("group.id", "g");
        settings.put("auto.offset.reset", "earliest");
        System.out.println(AppInfoParser.getVersion());
        try (var to = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < 100; i++) {
                to.send(new ProducerRecord<>("t", args[1] + " old " + i));
            }
        }
        try (var from = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            from.subscribe(List.of("t"));
            for (int count = Integer.parseInt(args[2]); count > 0;) {
                for (ConsumerRecord<String, String> r : from.poll(1000)) {
                    System.out.println(r.value());
                    count--;
                }
            }
            from.commitSync();
        }
    }
}
