// SPDX-License-Identifier: Apache-2.0

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;

/**
 * The members of a group change to the consumer protocol and back, one after the other. After each
 * change it prints the group's type and members, and waits for a line of input. It fails if a
 * partition has two owners, or if a record is not consumed. The argument is the number of
 * replicas. The system properties are the settings of all clients.
 */
public class Migration {
    static final int PARTITIONS = 6;
    static final Map<TopicPartition, Member> owners = new ConcurrentHashMap<>();
    static final Set<Integer> consumed = ConcurrentHashMap.newKeySet();
    static final List<Member> members = new ArrayList<>();
    static Admin admin;
    static KafkaProducer<Integer, Integer> producer;
    static int produced;

    static class Member extends Thread implements ConsumerRebalanceListener {
        final KafkaConsumer<Integer, Integer> consumer;
        volatile boolean ends;

        Member(String protocol, boolean byPattern) {
            Properties settings = settings(
                    Map.of("group.id", "g", "group.protocol", protocol, "auto.offset.reset", "earliest"));
            if (protocol.equals("classic")) {
                settings.put("heartbeat.interval.ms", 200);
                settings.put("partition.assignment.strategy",
                        CooperativeStickyAssignor.class.getName());
            }
            consumer = new KafkaConsumer<>(settings, new IntegerDeserializer(),
                    new IntegerDeserializer());
            if (byPattern) {
                consumer.subscribe(new SubscriptionPattern("\\pL"), this);
            } else {
                consumer.subscribe(List.of("t"), this);
            }
        }

        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            for (TopicPartition p : partitions) {
                if (owners.putIfAbsent(p, this) != null) {
                    fail(new IllegalStateException(p + " has two owners"));
                }
            }
        }

        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            partitions.forEach(p -> owners.remove(p, this));
        }

        public void run() {
            while (!ends) {
                for (ConsumerRecord<Integer, Integer> r : consumer.poll(Duration.ofMillis(100))) {
                    consumed.add(r.value());
                }
            }
            consumer.close();
        }
    }

    static Properties settings(Map<String, Object> more) {
        Properties all = (Properties) System.getProperties().clone();
        all.putAll(more);
        return all;
    }

    static void fail(Throwable why) {
        why.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void await(Callable<Boolean> condition) throws Exception {
        while (!condition.call()) {
            Thread.sleep(50);
        }
    }

    static ConsumerGroupDescription describe() throws Exception {
        return admin.describeConsumerGroups(List.of("g")).all().get().get("g");
    }

    static boolean isStable() throws Exception {
        try {
            return owners.size() == PARTITIONS && Set.copyOf(owners.values()).size() == members.size()
                    && describe().groupState() == GroupState.STABLE;
        } catch (ExecutionException e) {
            return false; // the group has changed its type between the two requests
        }
    }

    static void settle(Scanner input) throws Exception {
        for (int i = 0; i < 10 * PARTITIONS; i++) {
            producer.send(new ProducerRecord<>("t", i % PARTITIONS, null, produced++));
        }
        await(() -> consumed.size() == produced && isStable());
        ConsumerGroupDescription d = describe();
        System.out.println(d.type() + " " + d.members().size());
        input.nextLine();
    }

    static void add(String protocol, boolean byPattern) {
        members.add(new Member(protocol, byPattern));
        members.get(members.size() - 1).start();
    }

    static void endOldest() throws Exception {
        members.get(0).ends = true;
        members.remove(0).join();
    }

    static void commitInTransaction() throws Exception {
        Properties settings = settings(Map.of("group.id", "copy", "group.protocol", "consumer",
                "enable.auto.commit", false, "transactional.id", "x"));
        TopicPartition first = new TopicPartition("t", 0);
        try (var c = new KafkaConsumer<>(settings, new IntegerDeserializer(), new IntegerDeserializer());
                var p = new KafkaProducer<>(settings, new IntegerSerializer(), new IntegerSerializer())) {
            c.subscribe(List.of("t"));
            p.initTransactions();
            await(() -> c.poll(Duration.ofMillis(50)) != null && !c.assignment().isEmpty());
            p.beginTransaction();
            p.sendOffsetsToTransaction(Map.of(first, new OffsetAndMetadata(5)), c.groupMetadata());
            p.commitTransaction();
            System.out.println("committed " + c.committed(Set.of(first)).get(first).offset());
        }
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, why) -> fail(why));
        admin = Admin.create(System.getProperties());
        admin.createTopics(List.of(new NewTopic("t", PARTITIONS, Short.parseShort(args[0]))))
                .all().get();
        producer = new KafkaProducer<>(System.getProperties(),
                new IntegerSerializer(), new IntegerSerializer());
        Scanner input = new Scanner(System.in);
        add("classic", false);
        add("classic", false);
        settle(input);
        for (String protocol : List.of("consumer", "classic")) {
            for (int i = 0; i < 2; i++) {
                add(protocol, protocol.equals("consumer") && i == 1);
                endOldest();
                settle(input);
            }
        }
        commitInTransaction();
        System.exit(0);
    }
}
