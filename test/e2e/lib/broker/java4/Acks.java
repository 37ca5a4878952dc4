// SPDX-License-Identifier: Apache-2.0

import java.util.Scanner;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Sends each word of stdin to topic t, and prints the acknowledgements in their order. */
public class Acks {
    public static void main(String[] args) {
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(System.getProperties(), text, text)) {
            new Scanner(System.in).forEachRemaining(word -> producer.send(
                    new ProducerRecord<>("t", word), (at, error) -> System.out.println(
                            word + " at " + (error == null ? at.offset() : error))));
        }
    }
}
