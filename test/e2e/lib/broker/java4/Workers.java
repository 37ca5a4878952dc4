// SPDX-License-Identifier: Apache-2.0

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A producer, three members of a share group, and a reader of its dead letters. Arguments: topic
 * and group, topic of the letters. The system properties are the settings of all clients.
 *
 * The producer sends numbers until stdin ends. The members reject some, release some once and some
 * always, renew some, and accept the rest. The program prints "progress N" for each thousand
 * confirmed records, and its counts when all are done.
 */
public class Workers {
    static final Set<Integer> accepted = ConcurrentHashMap.newKeySet();
    static final Set<Integer> confirmed = ConcurrentHashMap.newKeySet();
    static final Set<Integer> renewed = ConcurrentHashMap.newKeySet();
    static final Set<Integer> letters = ConcurrentHashMap.newKeySet();
    static final AtomicInteger twice = new AtomicInteger(), failed = new AtomicInteger();
    static volatile boolean produces = true, consumes = true;

    static Properties settings(String... more) {
        Properties all = (Properties) System.getProperties().clone();
        for (int i = 0; i < more.length; i += 2) {
            all.put(more[i], more[i + 1]);
        }
        return all;
    }

    static boolean isBad(int n) {
        return n % 100 == 7 || n % 1000 == 500;
    }

    static AcknowledgeType verdict(int n, int deliveries) {
        if (n % 1000 == 500 || (n % 100 == 13 && deliveries == 1)) {
            return AcknowledgeType.RELEASE;
        }
        if (n % 500 == 21 && renewed.add(n)) {
            return AcknowledgeType.RENEW;
        }
        return isBad(n) ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT;
    }

    static void workOnce(KafkaShareConsumer<String, String> member) {
        List<ConsumerRecord<String, String>> done = new ArrayList<>();
        for (ConsumerRecord<String, String> r : member.poll(Duration.ofMillis(200))) {
            int n = Integer.parseInt(r.value());
            AcknowledgeType type = verdict(n, r.deliveryCount().get());
            member.acknowledge(r, type);
            if (type == AcknowledgeType.ACCEPT) {
                accepted.add(n);
                done.add(r);
            }
        }
        Map<TopicIdPartition, Optional<KafkaException>> results = member.commitSync();
        results.forEach((partition, error) -> {
            failed.addAndGet(error.isPresent() ? 1 : 0);
            for (ConsumerRecord<String, String> r : done) {
                if (error.isEmpty() && r.partition() == partition.partition()
                        && !confirmed.add(Integer.parseInt(r.value()))) {
                    twice.incrementAndGet();
                }
            }
        });
    }

    static void work(String name, String mode) {
        Properties all = settings("group.id", name, "share.acquire.mode", mode,
                "share.acknowledgement.mode", "explicit", "max.poll.records", "120");
        try (KafkaShareConsumer<String, String> member =
                new KafkaShareConsumer<>(all, new StringDeserializer(), new StringDeserializer())) {
            member.subscribe(List.of(name));
            while (consumes) {
                workOnce(member);
            }
        }
    }

    static void readLetters(String topic) {
        try (KafkaConsumer<String, String> reader = new KafkaConsumer<>(
                settings("auto.offset.reset", "earliest"), new StringDeserializer(),
                new StringDeserializer())) {
            reader.assign(List.of(new TopicPartition(topic, 0)));
            while (consumes) {
                reader.poll(Duration.ofMillis(200))
                        .forEach(r -> letters.add(Integer.parseInt(r.value())));
            }
        }
    }

    // It stays only a little ahead of the members, so that they finish soon after it.
    static int produce(String topic) throws Exception {
        int sent = 0;
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(
                settings("compression.type", "gzip"), new StringSerializer(),
                new StringSerializer())) {
            for (int reported = 0; produces; Thread.sleep(20)) {
                for (int i = 0; i < 100 && sent < accepted.size() + letters.size() + 3000; i++) {
                    String value = Integer.toString(sent++);
                    producer.send(new ProducerRecord<>(topic, value, value));
                }
                if (confirmed.size() / 1000 > reported) {
                    System.out.println("progress " + (reported = confirmed.size() / 1000));
                }
            }
        }
        return sent;
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, why) -> {
            why.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        List<Thread> threads = new ArrayList<>();
        for (String mode : List.of("batch_optimized", "batch_optimized", "record_limit")) {
            threads.add(new Thread(() -> work(args[0], mode)));
        }
        threads.add(new Thread(() -> readLetters(args[1])));
        threads.add(new Thread(() -> {
            new java.util.Scanner(System.in).hasNext();
            produces = false;
        }));
        threads.forEach(Thread::start);
        int sent = produce(args[0]);
        for (int n = 0; n < sent; n++) {
            while (!letters.contains(n) && !accepted.contains(n)) {
                Thread.sleep(20);
            }
        }
        consumes = false;
        for (Thread thread : threads) {
            thread.join();
        }
        System.out.printf("{\"sent\": %d, \"confirmed\": %d, \"twice\": %d, \"failed\": %d, "
                + "\"letters\": %d, \"good_letters\": %d}%n", sent, confirmed.size(), twice.get(),
                failed.get(), letters.size(), letters.stream().filter(n -> !isBad(n)).count());
    }
}
