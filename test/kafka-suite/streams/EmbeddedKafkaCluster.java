// SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.streams.integration.utils;

import static org.apache.kafka.test.TestUtils.waitForCondition;

import java.util.*;
import java.util.concurrent.Callable;
import kafka.testkit.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.server.util.MockTime;

/**
 * Hides the class of this name in Kafka's jar, which starts servers of ZooKeeper mode. This one
 * uses Kafka's test kit for KRaft mode, whose servers the shim replaces.
 */
public class EmbeddedKafkaCluster {
    static final long WAIT_MS = 30_000, DAY_MS = 86_400_000;
    static final Map<String, String> DEFAULTS = Map.of(
        "group.min.session.timeout.ms", "0",
        "group.initial.rebalance.delay.ms", "0",
        "offsets.topic.replication.factor", "1",
        "offsets.topic.num.partitions", "5",
        "transaction.state.log.num.partitions", "5",
        "message.max.bytes", "1000000");

    public final MockTime time;
    final int size;
    final Properties common;
    final List<Properties> ofEach;
    KafkaClusterTestKit kit;
    Admin admin;

    public EmbeddedKafkaCluster(int size) {
        this(size, new Properties());
    }

    public EmbeddedKafkaCluster(int size, Properties common) {
        this(size, common, List.of());
    }

    public EmbeddedKafkaCluster(int size, Properties common, long ms) {
        this(size, common, List.of(), ms);
    }

    public EmbeddedKafkaCluster(int size, Properties common, List<Properties> ofEach) {
        this(size, common, ofEach, System.currentTimeMillis());
    }

    public EmbeddedKafkaCluster(int size, Properties common, List<Properties> ofEach, long ms) {
        this(size, common, ofEach, ms, System.nanoTime());
    }

    public EmbeddedKafkaCluster(int size, Properties common, List<Properties> ofEach, long ms,
                                long ns) {
        this.size = size;
        this.common = common;
        this.ofEach = ofEach;
        time = new MockTime(ms, ns);
    }

    static String format(Object value) {
        if (value instanceof List<?> list) {
            return String.join(",", list.stream().map(String::valueOf).toList());
        }
        return value instanceof Password password ? password.value() : value.toString();
    }

    String protocol() {
        return common.getProperty("listeners", "PLAINTEXT").split(":")[0];
    }

    Map<String, String> settingsOf(int broker) {
        Map<String, String> settings = new HashMap<>(DEFAULTS);
        // Kafka's brokers share the test's clock. If that is set back, nothing is old for them.
        if (time.milliseconds() < System.currentTimeMillis() - DAY_MS) {
            settings.put("log.retention.check.interval.ms", String.valueOf(DAY_MS));
        }
        common.forEach((key, value) -> settings.put((String) key, format(value)));
        if (!ofEach.isEmpty()) {
            ofEach.get(broker).forEach((key, value) -> settings.put((String) key, format(value)));
        }
        // The kit knows its listener by a fixed name.
        settings.keySet().removeAll(Set.of("listeners", "inter.broker.listener.name"));
        settings.put("listener.security.protocol.map",
                     "CONTROLLER:PLAINTEXT,EXTERNAL:" + protocol());
        return settings;
    }

    public void start() throws Exception {
        Map<Integer, Map<String, String>> settings = new HashMap<>();
        for (int broker = 0; broker < size; broker++) {
            settings.put(broker, settingsOf(broker));
        }
        kit = new KafkaClusterTestKit.Builder(new TestKitNodes.Builder().setNumControllerNodes(1)
            .setNumBrokerNodes(size).setPerServerProperties(settings).build()).build();
        kit.format();
        kit.startup();
        kit.waitForReadyBrokers();
        Map<String, Object> client = new HashMap<>(settings.get(0));
        client.keySet().removeIf(key -> !key.startsWith("ssl."));
        client.put("bootstrap.servers", bootstrapServers());
        client.put("security.protocol", protocol());
        admin = Admin.create(client);
    }

    public void stop() throws Exception {
        admin.close();
        kit.close();
    }

    public String bootstrapServers() {
        return kit.bootstrapServers();
    }

    public void createTopics(String... topics) throws Exception {
        for (String topic : topics) {
            createTopic(topic);
        }
    }

    public void createTopic(String topic) throws Exception {
        createTopic(topic, 1, 1);
    }

    public void createTopic(String topic, int partitions, int replicas) throws Exception {
        createTopic(topic, partitions, replicas, Map.of());
    }

    public void createTopic(String topic, int partitions, int replicas, Map<String, String> keys)
        throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, partitions, (short) replicas).configs(keys)))
            .all().get();
        await(WAIT_MS, () -> getAllTopicsInCluster().contains(topic));
    }

    public void deleteTopic(String topic) throws Exception {
        deleteTopics(topic);
    }

    public void deleteTopics(String... topics) throws Exception {
        Set<String> existing = getAllTopicsInCluster();
        existing.retainAll(List.of(topics));
        admin.deleteTopics(existing).all().get();
    }

    public void deleteTopicAndWait(String topic) throws Exception {
        deleteTopicsAndWait(topic);
    }

    public void deleteTopicsAndWait(String... topics) throws Exception {
        deleteTopicsAndWait(WAIT_MS, topics);
    }

    public void deleteTopicsAndWait(long ms, String... topics) throws Exception {
        deleteTopics(topics);
        if (ms > 0) {
            await(ms, () -> Collections.disjoint(getAllTopicsInCluster(), List.of(topics)));
        }
    }

    public void deleteAllTopicsAndWait(long ms) throws Exception {
        deleteTopicsAndWait(ms, getAllTopicsInCluster().toArray(String[]::new));
    }

    public void waitForRemainingTopics(long ms, String... topics) throws Exception {
        await(ms, () -> getAllTopicsInCluster().equals(new HashSet<>(List.of(topics))));
    }

    public Set<String> getAllTopicsInCluster() throws Exception {
        var options = new ListTopicsOptions().listInternal(true);
        return new HashSet<>(admin.listTopics(options).names().get());
    }

    /** The settings that a topic has of its own. */
    public Properties getLogConfig(String topic) throws Exception {
        var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        Properties own = new Properties();
        admin.describeConfigs(List.of(resource)).all().get().get(resource).entries().stream()
            .filter(entry -> entry.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG)
            .forEach(entry -> own.put(entry.name(), entry.value()));
        return own;
    }

    static void await(long ms, Callable<Boolean> isDone) throws InterruptedException {
        waitForCondition(isDone::call, ms, "the cluster does not have the expected topics");
    }
}
