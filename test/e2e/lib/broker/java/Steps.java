// SPDX-License-Identifier: Apache-2.0
import java.io.*;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Steps ADDRESS NAME: a transactional producer that takes its steps from stdin and echoes each when
 * it is done. NAME is its transactional id, its topic and its group. The steps are "begin", "commit",
 * "abort", and a number, which it sends as a record and as an offset. It ends at any error.
 */
public class Steps {
    public static void main(String[] args) throws Exception {
        String name = args[1];
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "transactional.id", name,
            "transaction.timeout.ms", 600_000, "max.block.ms", 120_000);
        var in = new BufferedReader(new InputStreamReader(System.in));
        try (var producer =
                 new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            for (String step; (step = in.readLine()) != null; System.out.println(step)) {
                switch (step) {
                    case "begin" -> producer.beginTransaction();
                    case "commit" -> producer.commitTransaction();
                    case "abort" -> producer.abortTransaction();
                    default -> {
                        producer.send(new ProducerRecord<>(name, step)).get();
                        producer.sendOffsetsToTransaction(Map.of(new TopicPartition(name, 0),
                            new OffsetAndMetadata(Long.parseLong(step))), new ConsumerGroupMetadata(name));
                    }
                }
            }
        }
    }
}
