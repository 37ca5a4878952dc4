// SPDX-License-Identifier: Apache-2.0

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListTransactionsOptions;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.NoOffsetForPartitionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.InvalidTxnStateException;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;

/**
 * Clients of all kinds, which check each other. An error that reaches one ends the program.
 *
 * An idempotent producer writes 0, 1, 2, ... to each partition of "plain". Transactions do the same
 * in "ledger", with aborted ones in between. A reader of each protocol that the arguments name
 * (classic, consumer, share) has a group of that name and reads both topics. The system properties
 * are the settings of all clients.
 *
 * For each line of stdin, it waits until every client has got further at every partition, and
 * prints the longest pause of each since the last line. The line "hold" instead keeps a transaction
 * open until the next line. At the end of stdin it stops the producers, waits until all is read,
 * and prints how many numbers each topic has.
 */
public class Traffic {
    static final int PARTITIONS = 3, ABORTED = -1;
    static final List<String> TOPICS = List.of("plain", "ledger");
    static final List<Client> clients = new ArrayList<>();
    static volatile boolean produces = true, consumes = true, holds;

    interface Work {
        void run(Client self) throws Exception;
    }

    /** It knows for each partition the first number that it has not written or read. */
    static class Client extends Thread {
        final Work work;
        final Map<String, Integer> next = new TreeMap<>();
        final Map<String, Long> lastAt = new HashMap<>();
        long pauseMs;

        Client(String name, List<String> topics, Work work) {
            super(name);
            this.work = work;
            for (int p = 0; p < PARTITIONS; p++) {
                for (String topic : topics) {
                    next.put(topic + "-" + p, 0);
                }
            }
            clients.add(this);
        }

        public void run() {
            try {
                work.run(this);
            } catch (Throwable e) {
                fail(getName(), e);
            }
        }

        synchronized int next(String partition) {
            return next.get(partition);
        }

        synchronized Map<String, Integer> progress() {
            return new TreeMap<>(next);
        }

        synchronized void advance(String partition, int n) {
            require(n == next(partition), partition + " has " + n + " for " + next(partition));
            next.put(partition, n + 1);
            long now = System.nanoTime() / 1000000;
            pauseMs = Math.max(pauseMs, now - lastAt.getOrDefault(partition, now));
            lastAt.put(partition, now);
        }

        synchronized long takePause() {
            long ms = pauseMs;
            pauseMs = 0;
            return ms;
        }
    }

    static void fail(String who, Throwable why) {
        System.err.println(who + " has failed:");
        why.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void require(boolean holds, String otherwise) {
        if (!holds) {
            fail(Thread.currentThread().getName(), new AssertionError(otherwise));
        }
    }

    static Properties settings(String... more) {
        Properties all = (Properties) System.getProperties().clone();
        all.put("request.timeout.ms", "5000");
        for (String key : List.of("max.block.ms", "delivery.timeout.ms", "transaction.timeout.ms",
                "default.api.timeout.ms")) {
            all.put(key, "600000");
        }
        for (int i = 0; i < more.length; i += 2) {
            all.put(more[i], more[i + 1]);
        }
        return all;
    }

    static KafkaProducer<Integer, Integer> producer(String... more) {
        return new KafkaProducer<>(settings(more), new IntegerSerializer(),
                new IntegerSerializer());
    }

    // Several batches are in flight. The offsets show that each number is stored once and in order.
    // Acknowledgements can come in another order, also with Kafka: see test_broker_ack_order.py.
    static void produce(Client self) throws Exception {
        Set<String> early = ConcurrentHashMap.newKeySet();
        try (var producer = producer("compression.type", "gzip")) {
            for (int n = 0; produces; n++, Thread.sleep(20)) {
                for (int p = 0; p < PARTITIONS; p++) {
                    int number = n;
                    producer.send(new ProducerRecord<>("plain", p, null, n), (at, error) -> {
                        if (error != null) {
                            fail("the producer", error);
                        }
                        require(at.offset() == number || !at.hasOffset(), number + " is at " + at);
                        String partition = "plain-" + at.partition();
                        require(early.add(partition + "=" + number), number + " comes twice");
                        while (early.remove(partition + "=" + self.next(partition))) {
                            self.advance(partition, self.next(partition));
                        }
                    });
                }
            }
        }
        require(early.isEmpty(), "acknowledged twice, or behind a gap: " + early);
    }

    // The ids have consecutive hashes, and so different coordinators.
    static KafkaProducer<Integer, Integer> transactional(int i) {
        var producer = producer("transactional.id", "ledger" + i);
        producer.initTransactions();
        return producer;
    }

    // Only a deposed coordinator may refuse a commit. Then its successor has the whole transaction.
    // traffic.py checks that the deposed one was Kafka.
    static void reportRefusal(String id) throws Exception {
        try (Admin admin = Admin.create(settings())) {
            for (int i = 0;; i++, Thread.sleep(100)) {
                var found = admin.describeTransactions(List.of(id)).description(id).get();
                if (found.state() == TransactionState.ONGOING
                        && found.topicPartitions().size() == PARTITIONS) {
                    break;
                }
                require(i < 300, "a commit is refused, and its coordinator has " + found);
            }
        }
        System.err.println("refused commit of " + id);
    }

    // Reports when the markers of all earlier transactions are written.
    static void hold() throws Exception {
        var ending = new ListTransactionsOptions().filterStates(
                List.of(TransactionState.PREPARE_COMMIT, TransactionState.PREPARE_ABORT));
        try (Admin admin = Admin.create(settings())) {
            while (!admin.listTransactions(ending).all().get().isEmpty()) {
                Thread.sleep(20);
            }
        }
        System.out.println("holds");
        while (holds) {
            Thread.sleep(20);
        }
    }

    static void transact(Client self) throws Exception {
        List<KafkaProducer<Integer, Integer>> all = new ArrayList<>();
        for (int i = 0; i < PARTITIONS; i++) {
            all.add(transactional(i));
        }
        for (int turn = 0, n = 0; produces; turn++, Thread.sleep(30)) {
            var producer = all.get(turn % all.size());
            boolean aborts = turn % 5 == 4;
            producer.beginTransaction();
            for (int p = 0; p < PARTITIONS; p++) {
                producer.send(new ProducerRecord<>("ledger", p, null, aborts ? ABORTED : n));
            }
            producer.flush();
            Thread.sleep(30); // so that a stop often meets an open transaction
            if (holds) {
                hold();
            }
            if (aborts) {
                producer.abortTransaction();
                continue;
            }
            try {
                producer.commitTransaction();
            } catch (InvalidTxnStateException e) {
                reportRefusal("ledger" + turn % all.size());
                producer.close(Duration.ZERO);
                all.set(turn % all.size(), transactional(turn % all.size()));
                continue;
            }
            for (int p = 0; p < PARTITIONS; p++) {
                self.advance("ledger-" + p, n);
            }
            n++;
        }
        all.forEach(KafkaProducer::close);
    }

    // After a rebalance it reads again from the committed offset. So it skips offsets that it has
    // seen, but not a number that comes again at a new offset. A lost commit is an error.
    static void consume(Client self) {
        Properties settings = settings("group.id", self.getName(), "group.protocol", self.getName(),
                "isolation.level", "read_committed", "auto.offset.reset", "none",
                "auto.commit.interval.ms", "200");
        Map<String, Long> seen = new HashMap<>();
        try (var consumer = new KafkaConsumer<>(settings, new IntegerDeserializer(),
                new IntegerDeserializer())) {
            consumer.subscribe(TOPICS);
            while (consumes) {
                for (var r : poll(consumer, seen.isEmpty())) {
                    String partition = r.topic() + "-" + r.partition();
                    if (r.offset() > seen.getOrDefault(partition, -1L)) {
                        seen.put(partition, r.offset());
                        self.advance(partition, r.value());
                    }
                }
            }
        }
    }

    static ConsumerRecords<Integer, Integer> poll(KafkaConsumer<Integer, Integer> consumer,
            boolean isNew) {
        try {
            return consumer.poll(Duration.ofMillis(100));
        } catch (NoOffsetForPartitionException e) {
            require(isNew, e.getMessage());
            e.partitions().forEach(p -> consumer.seek(p, 0));
            return ConsumerRecords.empty();
        }
    }

    // Records come in any order, and again unless their acknowledgement was confirmed.
    // traffic.py checks that a fault of Kafka explains each exception.
    static void share(Client self) {
        Set<String> delivered = ConcurrentHashMap.newKeySet();
        Set<String> confirmed = ConcurrentHashMap.newKeySet();
        try (var consumer = new KafkaShareConsumer<>(settings("group.id", "share"),
                new IntegerDeserializer(), new IntegerDeserializer())) {
            consumer.setAcknowledgementCommitCallback((offsets, error) -> offsets.forEach(
                    (p, all) -> all.stream().filter(offset -> error == null)
                            .forEach(offset -> confirmed.add(p.topicPartition() + "@" + offset))));
            consumer.subscribe(TOPICS);
            while (consumes) {
                for (ConsumerRecord<Integer, Integer> r : consumer.poll(Duration.ofMillis(100))) {
                    String partition = r.topic() + "-" + r.partition();
                    require(r.value() != ABORTED, partition + " shows an aborted record");
                    if (confirmed.contains(partition + "@" + r.offset())) {
                        System.err.println(partition + "@" + r.offset() + " comes again");
                    }
                    delivered.add(partition + "=" + r.value());
                    while (delivered.contains(partition + "=" + self.next(partition))) {
                        self.advance(partition, self.next(partition));
                    }
                }
            }
        }
    }

    static void awaitAll(Map<String, Integer> wanted) throws Exception {
        for (Client client : clients) {
            for (String partition : client.progress().keySet()) {
                for (int i = 1; client.next(partition) < wanted.get(partition); i++) {
                    Thread.sleep(20);
                    if (i % 500 == 0) {
                        System.err.println(client.getName() + " lags: " + client.progress());
                    }
                }
            }
        }
    }

    static Map<String, Integer> written(int more) {
        Map<String, Integer> all = new HashMap<>();
        clients.subList(0, 2).forEach(c -> c.progress().forEach((p, n) -> all.put(p, n + more)));
        return all;
    }

    public static void main(String[] args) throws Exception {
        new Client("idempotent", List.of("plain"), Traffic::produce);
        new Client("transactional", List.of("ledger"), Traffic::transact);
        for (String protocol : args) {
            new Client(protocol, TOPICS,
                    protocol.equals("share") ? Traffic::share : Traffic::consume);
        }
        clients.forEach(Thread::start);
        for (Scanner input = new Scanner(System.in); input.hasNextLine();) {
            holds = input.nextLine().equals("hold");
            if (holds) {
                continue;
            }
            awaitAll(written(2 * PARTITIONS));
            System.out.println("pauses" + String.join("", clients.stream()
                    .map(c -> " " + c.getName() + "=" + c.takePause()).toList()));
        }
        produces = false;
        clients.get(0).join();
        clients.get(1).join();
        Map<String, Integer> written = written(0);
        awaitAll(written);
        consumes = false;
        for (Client client : clients) {
            client.join();
            require(written.entrySet().containsAll(client.progress().entrySet()), "more was read");
        }
        System.out.println("written " + written.get("plain-0") + " " + written.get("ledger-0"));
    }
}
