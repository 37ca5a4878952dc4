// SPDX-License-Identifier: Apache-2.0
//
// A producer, a consumer, an admin client and a Streams application that run until a line is
// typed. The producer writes ten records to the topic t.
//
//   java Pushers.java HOST:PORT STATE_DIR

import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;

public class Pushers {
    static Properties settings(String[] args, String name) {
        Properties p = new Properties();
        p.put("bootstrap.servers", args[0]);
        p.put("state.dir", args[1]);
        p.put("enable.metrics.push", "true");
        p.put("auto.offset.reset", "earliest");
        for (String key : List.of("client.id", "group.id", "application.id")) {
            p.put(key, name);
        }
        return p;
    }

    public static void main(String[] args) throws Exception {
        StreamsBuilder topology = new StreamsBuilder();
        topology.stream("t", Consumed.with(Serdes.String(), Serdes.String())).foreach((k, v) -> { });
        var to = new StringSerializer();
        var from = new StringDeserializer();
        try (var producer = new KafkaProducer<>(settings(args, "writer"), to, to);
             var consumer = new KafkaConsumer<>(settings(args, "reader"), from, from);
             var admin = Admin.create(settings(args, "keeper"));
             var streams = new KafkaStreams(topology.build(), settings(args, "flow"))) {
            streams.start();
            admin.describeCluster().clusterId().get();
            for (int i = 0; i < 10; i++) {
                producer.send(new ProducerRecord<>("t", "v")).get();
            }
            consumer.subscribe(List.of("t"));
            while (System.in.available() == 0) {
                consumer.poll(Duration.ofMillis(100));
            }
            System.out.println(producer.clientInstanceId(Duration.ofSeconds(30)));
        }
    }
}
