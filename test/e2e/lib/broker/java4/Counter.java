// SPDX-License-Identifier: Apache-2.0

import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

/**
 * A Streams application with exactly_once_v2. It counts the values of "words" through a repartition
 * topic and a changelog, and writes each count to "totals". It runs until it is killed.
 *
 * The arguments are the brokers, the folder for its state, and whether it also writes to "words".
 */
public class Counter {
    static void write(Properties settings) {
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (int n = 0; ; n++, LockSupport.parkNanos(3_000_000)) {
            producer.send(new ProducerRecord<>("words", "" + n, "word" + n % 7));
        }
    }

    public static void main(String[] args) {
        var builder = new StreamsBuilder();
        builder.<String, String>stream("words").groupBy((key, word) -> word).count().toStream()
                .mapValues(String::valueOf).to("totals");
        var common = new Properties();
        common.put("bootstrap.servers", args[0]);
        var settings = (Properties) common.clone();
        settings.put("application.id", "counter");
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("state.dir", args[1]);
        settings.put("statestore.cache.max.bytes", "0");
        settings.put("repartition.purge.interval.ms", "500");
        settings.put("transaction.timeout.ms", "60000");
        settings.put("default.key.serde", Serdes.StringSerde.class.getName());
        settings.put("default.value.serde", Serdes.StringSerde.class.getName());
        new KafkaStreams(builder.build(), settings).start();
        if (Boolean.parseBoolean(args[2])) {
            write(common);
        }
    }
}
