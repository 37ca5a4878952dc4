// SPDX-License-Identifier: Apache-2.0

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ConnectStringParser;
import org.apache.zookeeper.client.StaticHostProvider;

/**
 * Runs all Java clients of bench/failures, with default settings. An input line "ID KIND SERVERS
 * TARGET INTERVAL_MS" starts one, and "ID" stops it. The output has "ID NUMBER SENT ACKNOWLEDGED"
 * for each success, in nanoseconds of the monotonic clock, "ID error TEXT", "ID lost connection",
 * "ID lost latch" and "ID end".
 */
public record Steady(String id, String kind, String servers, String target, int intervalMs) {
    static final Set<String> RUNNING = ConcurrentHashMap.newKeySet();
    static final int SESSION_MS = 18000;

    interface Operation {
        void begin(int number, long sent) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null;) {
            String[] w = line.split(" ");
            if (w.length == 1) {
                RUNNING.remove(w[0]);
            } else {
                RUNNING.add(w[0]);
                new Thread(new Steady(w[0], w[1], w[2], w[3], Integer.parseInt(w[4]))::run).start();
            }
        }
        System.exit(0);
    }

    void run() {
        try {
            switch (kind) {
                case "produce" -> produce();
                case "commit" -> commit();
                case "latch" -> holdLatch();
                default -> createZnodes();
            }
        } catch (Exception e) {
            report(0, 0, e);
        }
        System.out.println(id + " end");
    }

    void report(int number, long sent, Exception error) {
        System.out.println(id + " " + (error == null ? number + " " + sent + " " + System.nanoTime()
                                                     : "error " + error.getClass().getName()));
    }

    void repeat(Operation operation) throws Exception {
        for (int number = 0; RUNNING.contains(id); number++) {
            try {
                operation.begin(number, System.nanoTime());
            } catch (KafkaException e) {
                report(0, 0, e);
            } catch (KeeperException.ConnectionLossException e) {
                // ZooKeeper's client leaves the retry to its application.
            }
            Thread.sleep(intervalMs);
        }
    }

    void produce() throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers);
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(settings, text, text)) {
            repeat((number, sent) -> producer.send(
                new ProducerRecord<>(target, id + "-" + number, "x"),
                (stored, error) -> report(number, sent, error)));
        }
    }

    /** The group has the name of the topic whose offset it commits, and a suffix. */
    void commit() throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "group.id", target,
                                              "enable.auto.commit", false);
        var partition = new TopicPartition(target.split("\\.")[0], 0);
        var text = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(settings, text, text)) {
            repeat((number, sent) -> {
                consumer.commitSync(Map.of(partition, new OffsetAndMetadata(number)));
                report(number, sent, null);
            });
        }
    }

    void reportLoss(String what) {
        if (RUNNING.contains(id)) {
            System.out.println(id + " lost " + what);
        }
    }

    /** The client knows all servers, in a ring of random order that is turned to the target. */
    ZooKeeper connectToTarget(Watcher watcher) throws Exception {
        var hosts = new StaticHostProvider(new ConnectStringParser(servers).getServerAddresses());
        while (!hosts.next(0).toString().endsWith("/" + target)) {}
        for (int i = 1; i < hosts.size(); i++) {
            hosts.next(0);
        }
        hosts.onConnected(); // otherwise it may take the ring for exhausted, and wait
        return new ZooKeeper(servers, SESSION_MS, event -> {
            if (event.getState() == Watcher.Event.KeeperState.Disconnected) {
                reportLoss("connection");
            }
            watcher.process(event);
        }, false, hosts);
    }

    /** It is the only candidate. An operation sends nothing, and succeeds if it has the latch. */
    void holdLatch() throws Exception {
        var builder = CuratorFrameworkFactory.builder().connectString(servers)
            .sessionTimeoutMs(SESSION_MS).retryPolicy(new ExponentialBackoffRetry(1000, 3))
            .zookeeperFactory((all, timeout, watcher, readOnly) -> connectToTarget(watcher));
        try (var curator = builder.build();
             var latch = new LeaderLatch(curator, "/latches/" + id)) {
            latch.addListener(new LeaderLatchListener() {
                public void isLeader() {}

                public void notLeader() {
                    reportLoss("latch");
                }
            });
            curator.start();
            latch.start();
            repeat((number, sent) -> {
                if (latch.hasLeadership()) {
                    report(number, sent, null);
                }
            });
        }
    }

    void createZnodes() throws Exception {
        try (var zk = connectToTarget(event -> {})) {
            repeat((number, sent) -> {
                zk.create("/" + id + "-" + number, new byte[1], ZooDefs.Ids.OPEN_ACL_UNSAFE,
                          CreateMode.PERSISTENT);
                report(number, sent, null);
            });
        }
    }
}
