// SPDX-License-Identifier: Apache-2.0

import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyQueryMetadata;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.HostInfo;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * A Streams application with exactly_once_v2. It counts the values of "words" through a repartition
 * topic and a changelog, and writes each count to "totals". An error that reaches it ends it.
 *
 * The arguments are the brokers, the folder for its state, and further settings as KEY=VALUE. It
 * answers each line of stdin with one line:
 *
 * <pre>
 * write        begins to write to "words"
 * pause        stops that, and waits for the acknowledgements
 * where WORD   the host with the word's active task, and then those with a standby; "-" if unknown
 * count WORD   the count in the local store, which may be a standby; "-" if it has none
 * close        leaves the group and ends
 * </pre>
 */
public class Counter {
    static final String STORE = "counts";
    static volatile boolean writes;
    static Thread writer;

    static void write(String brokers) {
        var settings = new Properties();
        settings.put("bootstrap.servers", brokers);
        try (var producer =
                new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int n = 0; writes; n++, LockSupport.parkNanos(3_000_000)) {
                producer.send(new ProducerRecord<>("words", "" + n, "word" + n % 7));
            }
        }
    }

    static String where(KafkaStreams streams, String word) {
        var found = streams.queryMetadataForKey(STORE, word, new StringSerializer());
        if (found == null || found.equals(KeyQueryMetadata.NOT_AVAILABLE)) {
            return "-";
        }
        return found.activeHost().host() + " " + found.standbyHosts().stream().map(HostInfo::host)
                .sorted().collect(Collectors.joining(" "));
    }

    static String count(KafkaStreams streams, String word) {
        var type = QueryableStoreTypes.<String, Long>keyValueStore();
        Long count = streams.store(
                StoreQueryParameters.fromNameAndType(STORE, type).enableStaleStores()).get(word);
        return count == null ? "-" : count.toString();
    }

    static String answer(KafkaStreams streams, String brokers, String[] words) throws Exception {
        switch (words[0]) {
            case "write" -> {
                writes = true;
                writer = new Thread(() -> write(brokers));
                writer.start();
            }
            case "pause" -> {
                writes = false;
                writer.join();
            }
            case "close" -> streams.close();
            default -> {
                try {
                    return words[0].equals("where") ? where(streams, words[1])
                            : count(streams, words[1]);
                } catch (InvalidStateStoreException e) {
                    return "-"; // during a rebalance
                }
            }
        }
        return "ok";
    }

    public static void main(String[] args) throws Exception {
        var builder = new StreamsBuilder();
        builder.<String, String>stream("words").groupBy((key, word) -> word)
                .count(Materialized.as(STORE)).toStream().mapValues(String::valueOf).to("totals");
        var settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("application.id", "counter");
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("state.dir", args[1]);
        settings.put("statestore.cache.max.bytes", "0");
        settings.put("repartition.purge.interval.ms", "500");
        settings.put("transaction.timeout.ms", "60000");
        settings.put("default.key.serde", Serdes.StringSerde.class.getName());
        settings.put("default.value.serde", Serdes.StringSerde.class.getName());
        for (int i = 2; i < args.length; i++) {
            settings.put(args[i].split("=")[0], args[i].split("=")[1]);
        }
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        streams.start();
        for (Scanner input = new Scanner(System.in); input.hasNextLine();) {
            System.out.println(answer(streams, args[0], input.nextLine().split(" ")));
        }
    }
}
