// SPDX-License-Identifier: Apache-2.0
package suite;

import java.io.*;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.util.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.MetadataResponseData.*;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.requests.*;

/** Finds out the state of a node from outside: with Kafka's protocol, and in its files. */
record Probe(Node node) {
    static final String CLIENT = "unthrottled-client"; // RequestQuotaTest throttles any other.

    static AbstractResponse exchange(Socket socket, AbstractRequest request) throws IOException {
        RequestHeader header = new RequestHeader(request.apiKey(), request.version(), CLIENT, 1);
        ByteBuffer body = request.serializeWithHeader(header);
        socket.getOutputStream().write(
            ByteBuffer.allocate(4 + body.remaining()).putInt(body.remaining()).put(body).array());
        DataInputStream in = new DataInputStream(socket.getInputStream());
        return AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
    }

    static void login(Socket socket, String user) throws IOException {
        var hello = new SaslHandshakeRequestData().setMechanism("PLAIN");
        var proof =
            new SaslAuthenticateRequestData().setAuthBytes(("\0" + user + "\0x").getBytes());
        exchange(socket, new SaslHandshakeRequest(hello, (short) 1));
        exchange(socket, new SaslAuthenticateRequest(proof, (short) 1));
    }

    /** Any running broker answers for a controller, and for a broker that is down. */
    @SuppressWarnings("unchecked")
    <T> T ask(AbstractRequest request) throws IOException {
        boolean canAnswer = node.settings.isBroker() && node.runs();
        Settings to = (canAnswer ? node : node.cluster.anyBroker().orElse(node)).settings;
        if (!to.isBroker()) {
            throw node.run.needs("a controller's state, with no broker");
        }
        try (Socket socket = new Socket(Node.LOOPBACK, to.ports.get(to.shimListener))) {
            socket.setSoTimeout(15_000);
            if (to.shimListener.equals(Settings.SHIM)) {
                login(socket, Settings.SHIM);
            }
            return (T) exchange(socket, request).data();
        }
    }

    MetadataResponseData metadata() throws IOException {
        return ask(MetadataRequest.Builder.allTopics().build((short) 12));
    }

    boolean isAlive(int broker) throws IOException {
        return metadata().brokers().find(broker) != null;
    }

    Map<String, Uuid> topicIds() throws IOException {
        Map<String, Uuid> ids = new HashMap<>();
        metadata().topics().forEach(t -> ids.put(t.name(), t.topicId()));
        return ids;
    }

    Optional<MetadataResponseTopic> topic(String name) throws IOException {
        return Optional.ofNullable(metadata().topics().find(name));
    }

    Optional<MetadataResponsePartition> state(TopicPartition of) throws IOException {
        return topic(of.topic()).stream().flatMap(t -> t.partitions().stream())
            .filter(p -> p.partitionIndex() == of.partition()).findFirst();
    }

    Optional<Integer> leader(TopicPartition of) throws IOException {
        return state(of).map(MetadataResponsePartition::leaderId).filter(id -> id >= 0);
    }

    DescribeQuorumResponseData.PartitionData quorum() throws IOException {
        var of =
            DescribeQuorumRequest.singletonRequest(new TopicPartition("__cluster_metadata", 0));
        DescribeQuorumResponseData found = ask(new DescribeQuorumRequest.Builder(of).build());
        return found.topics().get(0).partitions().get(0);
    }

    short featureLevel(String name) throws IOException {
        ApiVersionsResponseData versions = ask(new ApiVersionsRequest.Builder().build((short) 4));
        var feature = versions.finalizedFeatures().find(name);
        return feature == null ? 0 : feature.maxVersionLevel();
    }

    ListOffsetsResponseData.ListOffsetsPartitionResponse start(TopicPartition of)
        throws IOException {
        var partition = new ListOffsetsRequestData.ListOffsetsPartition()
            .setPartitionIndex(of.partition()).setTimestamp(ListOffsetsRequest.EARLIEST_TIMESTAMP);
        var topic = new ListOffsetsRequestData.ListOffsetsTopic()
            .setName(of.topic()).setPartitions(List.of(partition));
        int anyReplica = ListOffsetsRequest.DEBUGGING_REPLICA_ID;
        var request = ListOffsetsRequest.Builder.forReplica((short) 5, anyReplica);
        ListOffsetsResponseData found = ask(request.setTargetTimes(List.of(topic)).build());
        return found.topics().get(0).partitions().get(0);
    }

    Properties configs(ConfigResource.Type type, String name, boolean onlyDynamic)
        throws IOException {
        var resource = new DescribeConfigsRequestData.DescribeConfigsResource()
            .setResourceType(type.id()).setResourceName(name).setConfigurationKeys(null);
        DescribeConfigsResponseData found = ask(new DescribeConfigsRequest.Builder(
            new DescribeConfigsRequestData().setResources(List.of(resource))).build());
        String dynamic = "DYNAMIC_.*" + type + "_CONFIG";
        Properties values = new Properties();
        for (var c : found.results().get(0).configs()) {
            var source = DescribeConfigsResponse.ConfigSource.forId(c.configSource()).source();
            if (c.value() != null && (!onlyDynamic || source.name().matches(dynamic))) {
                values.put(c.name(), c.value());
            }
        }
        return values;
    }

    List<DescribeClientQuotasResponseData.EntryData> quotas() throws IOException {
        DescribeClientQuotasResponseData all =
            ask(new DescribeClientQuotasRequest.Builder(ClientQuotaFilter.all()).build());
        return all.entries();
    }

    /** The stored quota that fits a client best. Tests wait for it, and then check its effect. */
    Optional<Double> quota(String key, Map<String, String> client) throws IOException {
        return quotas().stream()
            .filter(entry -> entry.entity().stream().allMatch(
                e -> e.entityName() == null || e.entityName().equals(client.get(e.entityType()))))
            .sorted(Comparator.comparing(Probe::closeness).reversed())
            .flatMap(entry -> entry.values().stream()).filter(v -> v.key().equals(key))
            .map(v -> v.value()).findFirst();
    }

    /** A name counts more than a default, and the user more than the client id. */
    static int closeness(DescribeClientQuotasResponseData.EntryData entry) {
        return entry.entity().stream().mapToInt(
            e -> (e.entityName() == null ? 1 : 2) * (e.entityType().equals("user") ? 3 : 1)).sum();
    }

    boolean isOnline(String directory) throws IOException {
        DescribeLogDirsResponseData found = ask(new DescribeLogDirsRequest.Builder(
            new DescribeLogDirsRequestData().setTopics(null)).build());
        return found.results().stream().filter(r -> r.logDir().equals(directory))
            .findFirst().orElseThrow().errorCode() == 0;
    }

    List<File> directories() {
        String key = node.settings.containsKey("log.dirs") ? "log.dirs" : "log.dir";
        return node.settings.list(key).stream().map(d -> new File(d).getAbsoluteFile()).toList();
    }

    Optional<File> folder(TopicPartition of) {
        return directories().stream().map(d -> new File(d, of.toString())).filter(File::exists)
            .findFirst();
    }

    /** The base offsets of the segments on the node's disk. */
    LongSummaryStatistics segments(TopicPartition of) {
        return Arrays.stream(folder(of).orElseThrow().list()).filter(f -> f.endsWith(".log"))
            .mapToLong(f -> Long.parseLong(f.replace(".log", ""))).summaryStatistics();
    }

    long endOffset(TopicPartition of) throws IOException {
        final int length = 8, body = 12, lastDelta = 23; // Positions in a batch.
        long end = segments(of).getMax();
        File last = new File(folder(of).orElseThrow(), "%020d.log".formatted(end));
        ByteBuffer bytes = ByteBuffer.wrap(Files.readAllBytes(last.toPath()));
        for (int at = 0; at + lastDelta + 4 <= bytes.limit() && bytes.getInt(at + length) > 0;
             at += body + bytes.getInt(at + length)) {
            end = bytes.getLong(at) + bytes.getInt(at + lastDelta) + 1;
        }
        return end;
    }

    /** Creates a topic with so many partitions on the node that it writes to each directory. */
    void causeWrites() throws IOException {
        var topic = new CreateTopicsRequestData.CreatableTopic()
            .setName("shim").setNumPartitions(-1).setReplicationFactor((short) -1);
        for (int i = 0; i < 4 * directories().size(); i++) {
            topic.assignments().add(new CreateTopicsRequestData.CreatableReplicaAssignment()
                                        .setPartitionIndex(i).setBrokerIds(List.of(node.id)));
        }
        var data = new CreateTopicsRequestData().setTimeoutMs(5000);
        data.topics().add(topic);
        ask(new CreateTopicsRequest.Builder(data).build());
    }
}
