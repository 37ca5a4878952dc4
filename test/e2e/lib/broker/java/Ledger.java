// SPDX-License-Identifier: Apache-2.0

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs numbered transactions until a byte comes on stdin. Each writes its number to all partitions of
 * a topic and commits it as the offset of a group. Every fifth is aborted; the numbers of the others
 * are printed. As many transactional ids and groups as there are partitions take turns. Their names
 * have consecutive hashes, and so different coordinators. Arguments: addresses, topic, partitions,
 * and optionally the bytes of a header that each record gets.
 */
public class Ledger {
    static KafkaProducer<String, String> producer(String addresses, String id) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", addresses);
        settings.put("transactional.id", id);
        settings.put("request.timeout.ms", "5000");
        for (String key : List.of("max.block.ms", "delivery.timeout.ms", "transaction.timeout.ms")) {
            settings.put(key, "600000");
        }
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    public static void main(String[] args) throws Exception {
        int partitions = Integer.parseInt(args[2]);
        List<KafkaProducer<String, String>> all = new ArrayList<>();
        for (int i = 0; i < partitions; i++) {
            all.add(producer(args[0], "ledger" + i));
            all.get(i).initTransactions();
        }
        for (int n = 0; System.in.available() == 0; n++) {
            KafkaProducer<String, String> producer = all.get(n % partitions);
            producer.beginTransaction();
            for (int i = 0; i < partitions; i++) {
                ProducerRecord<String, String> record =
                        new ProducerRecord<>(args[1], i, null, String.valueOf(n));
                if (args.length > 3) {
                    record.headers().add("padding", new byte[Integer.parseInt(args[3])]);
                }
                producer.send(record);
            }
            producer.sendOffsetsToTransaction(
                    Map.of(new TopicPartition(args[1], 0), new OffsetAndMetadata(n)),
                    new ConsumerGroupMetadata("group" + n % partitions));
            producer.flush();
            if (n % 5 == 4) {
                producer.abortTransaction();
            } else {
                producer.commitTransaction();
                System.out.println(n);
            }
            Thread.sleep(100); // limits the load
        }
        all.forEach(KafkaProducer::close);
    }
}
