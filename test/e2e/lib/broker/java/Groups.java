// SPDX-License-Identifier: Apache-2.0

import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.TreeMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Two members of one group read a topic together until they have seen all records. Arguments:
 * address, topic, group, number of records. Prints how many records each partition had, and how
 * many partitions each member ended up with.
 */
public class Groups {
    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("group.id", args[2]);
        settings.put("auto.offset.reset", "earliest");
        int missing = Integer.parseInt(args[3]);
        TreeMap<Integer, Integer> seen = new TreeMap<>();
        try (KafkaConsumer<String, String> one = consumer(settings, args[1]);
                KafkaConsumer<String, String> two = consumer(settings, args[1])) {
            while (missing > 0 || one.assignment().size() == 0 || two.assignment().size() == 0) {
                for (KafkaConsumer<String, String> c : List.of(one, two)) {
                    for (ConsumerRecord<String, String> r : c.poll(Duration.ofMillis(100))) {
                        seen.merge(r.partition(), 1, Integer::sum);
                        missing--;
                    }
                    c.commitSync();
                }
            }
            System.out.printf("%s %d %d%n", seen, one.assignment().size(), two.assignment().size());
        }
    }

    private static KafkaConsumer<String, String> consumer(Properties settings, String topic) {
        KafkaConsumer<String, String> c =
                new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        c.subscribe(List.of(topic));
        return c;
    }
}
