// SPDX-License-Identifier: Apache-2.0
package suite;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.apache.kafka.common.config.ConfigResource.Type.*;
import static org.mockito.Mockito.*;

import java.io.IOException;
import java.lang.reflect.*;
import java.net.InetAddress;
import java.time.Duration;
import java.util.*;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.metadata.*;
import org.apache.kafka.raft.*;
import org.apache.kafka.server.authorizer.*;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.storage.internals.log.EpochEntry;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.mockito.MockMakers;
import org.mockito.stubbing.Answer;
import scala.jdk.javaapi.CollectionConverters;

/**
 * Stands for an object inside a server of Kafka, and has the name of the method that returned it.
 * It answers what a Probe can find out. Any other call ends the test as INTERNAL.
 */
record View(Node node, String name, TopicPartition partition) {
    static final Set<String> PARTS = Set.of("socketServer", "metadataCache", "replicaManager",
        "logManager", "groupCoordinator", "transactionCoordinator", "controller", "loader",
        "raftManager", "dataPlaneRequestProcessor", "raftLog", "client", "logDirFailureChannel",
        "quotaManagers", "quotas", "currentImage", "cluster", "remoteLogManagerOpt",
        "leaderEpochCache", "connectionQuotas");
    static final Map<String, String> QUOTA_KEYS = Map.of(
        "produce", "producer_byte_rate",
        "fetch", "consumer_byte_rate",
        "request", "request_percentage",
        "controllerMutation", "controller_mutation_rate",
        "leader", "leader.replication.throttled.rate",
        "follower", "follower.replication.throttled.rate",
        "alterLogDirs", "replica.alter.log.dirs.io.max.bytes.per.second");

    static Object standIn(Class<?> type, Answer<?> answer) {
        boolean isFinal = Modifier.isFinal(type.getModifiers());
        return mock(type, withSettings().stubOnly().defaultAnswer(answer)
                              .mockMaker(isFinal ? MockMakers.INLINE : MockMakers.SUBCLASS));
    }

    Object as(Class<?> type) {
        return standIn(type, call -> answer(call.getMethod(), call.getArguments()));
    }

    /** Gives the value of a call the type that the method returns. */
    Object answer(Method method, Object[] args) throws Exception {
        Object value = value(method.getName(), args);
        Class<?> type = method.getReturnType();
        if (value instanceof Optional<?> optional) {
            value = optional.orElse(null);
        }
        if (value instanceof View view) {
            value = view.as(view.name.equals("authorizer") ? Authorizer.class : unwrapped(method));
        }
        if (type.getName().startsWith("scala.collection") && value instanceof Collection<?> c) {
            var items = CollectionConverters.asScala(c);
            return type.getSimpleName().equals("Set") ? items.toSet() : items.toList();
        }
        if (type == Optional.class) {
            return Optional.ofNullable(value);
        }
        return type == scala.Option.class ? scala.Option.apply(value) : value;
    }

    /** The class that a method returns, without an option around it. */
    static Class<?> unwrapped(Method method) {
        if (!method.getReturnType().getSimpleName().startsWith("Option")) {
            return method.getReturnType();
        }
        var inner = ((ParameterizedType) method.getGenericReturnType()).getActualTypeArguments()[0];
        return (Class<?>) (inner instanceof ParameterizedType p ? p.getRawType() : inner);
    }

    View part(String called) {
        return new View(node, called, partition);
    }

    Error unknown(String called) {
        return node.run.needs(name + "." + called);
    }

    Object value(String called, Object[] args) throws Exception {
        if (called.equals("toString")) {
            return name;
        }
        if (PARTS.contains(called) || name.startsWith("quota") && QUOTA_KEYS.containsKey(called)) {
            return part(called);
        }
        return switch (name) {
            case "server", "socketServer", "dataPlaneRequestProcessor", "remoteLogManagerOpt" ->
                ofServer(called, args);
            case "controller", "loader", "raftLog", "client" -> ofController(called, args);
            case "metadataCache", "cluster" -> ofMetadata(called, args);
            case "replicaManager", "logManager", "logDirFailureChannel" -> ofReplicas(called, args);
            case "partition", "log", "leaderEpochCache" -> ofPartition(called, args);
            case "connectionQuotas" -> ofConnections(called, args);
            case "groupCoordinator" -> ofGroups(called, args);
            case "authorizerPlugin", "authorizer" -> ofAuthorizer(called, args);
            default -> ofQuotas(called, args);
        };
    }

    Object ofServer(String called, Object[] args) throws Exception {
        return switch (called) {
            case "startup" -> {
                node.start();
                yield null;
            }
            case "shutdown" -> {
                node.stop(args.length == 1 && args[0].equals(Duration.ZERO));
                yield null;
            }
            case "awaitShutdown" -> null;
            case "isShutdown" -> !node.runs();
            case "brokerState" -> node.runs() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
            case "brokerId" -> node.id;
            case "boundPort" -> boundPort(((ListenerName) args[0]).value().toUpperCase());
            case "config" -> config();
            case "metrics" -> Meters.ofServer(node);
            case "connectionCount" -> Meters.connections(node);
            case "storageManager" -> node.store.watched;
            case "authorizerPlugin" -> node.settings.hasAuthorizer() ? part(called) : null;
            case "isConsumerGroupProtocolEnabled" -> node.probe.featureLevel("group.version") > 0
                && config().getList("group.coordinator.rebalance.protocols").contains("consumer");
            default -> Release.value(this, called, args);
        };
    }

    /** A test for ZooKeeper mode expects the listener of the brokers at the controller, too. */
    Integer boundPort(String listener) {
        boolean isOwn = node.settings.isBroker() || node.settings.ports.containsKey(listener);
        return (isOwn ? node : node.cluster.anyBroker().orElse(node)).settings.ports.get(listener);
    }

    /** The tests of changes at run time wait until a broker's own settings show a change. */
    KafkaConfig config() throws IOException {
        KafkaConfig config = node.shared.brokerConfig();
        if (node.run.test.matches("(Dynamic|ConfigCommand).*") && node.runs()) {
            Map<Object, Object> now = new HashMap<>(config.props());
            now.putAll(node.probe.configs(BROKER, "" + node.id, true));
            if (!now.equals(config.originals())) {
                config.updateCurrentConfig(new KafkaConfig(now, false));
            }
        }
        return config;
    }

    Object ofController(String called, Object[] args) throws Exception {
        return switch (called) {
            // The harnesses compare offsets of the metadata log to wait for all brokers. There is
            // no such log. If this pause is too short, a test fails; it cannot make one pass.
            case "endOffset" -> {
                Thread.sleep(100);
                yield new LogOffsetMetadata(1);
            }
            case "lastAppliedOffset" -> 1L;
            case "waitForReadyBrokers" -> {
                node.cluster.awaitBrokers();
                yield completedFuture(null);
            }
            case "isActive" ->
                node.cluster.nodes.stream().filter(n -> n.controller != null).count() == 1
                || node.id == node.probe.quorum().leaderId();
            case "leaderAndEpoch" -> {
                var quorum = node.probe.quorum();
                yield new LeaderAndEpoch(OptionalInt.of(quorum.leaderId()), quorum.leaderEpoch());
            }
            case "kraftVersion" ->
                KRaftVersion.fromFeatureLevel(node.probe.featureLevel("kraft.version"));
            case "findAllTopicIds" -> completedFuture(node.probe.topicIds());
            case "findTopicIds" -> {
                Map<String, Object> found = new HashMap<>();
                node.probe.topicIds().forEach((t, id) -> found.put(t, ResultOrError.of(id)));
                yield completedFuture(found);
            }
            default -> Release.value(this, called, args);
        };
    }

    Object ofMetadata(String called, Object[] args) throws Exception {
        Probe probe = node.probe;
        return switch (called) {
            case "hasAliveBroker" -> probe.isAlive((Integer) args[0]);
            case "isBrokerFenced" -> !probe.isAlive((Integer) args[0]);
            case "getAliveBrokerNodes" ->
                probe.metadata().brokers().stream().map(b -> address(b.nodeId(), args[0])).toList();
            case "getAliveBrokerNode" ->
                probe.isAlive((Integer) args[0]) ? address((Integer) args[0], args[1]) : null;
            case "numPartitions" -> probe.topic((String) args[0]).map(t -> t.partitions().size());
            case "contains" -> args[0] instanceof TopicPartition p
                ? probe.state(p).isPresent() : probe.topicIds().containsKey(args[0]);
            case "getTopicId" -> probe.topicIds().getOrDefault(args[0], Uuid.ZERO_UUID);
            case "topicConfig" -> probe.configs(TOPIC, (String) args[0], true);
            case "topicNamesToIds" -> probe.topicIds();
            case "getAllTopics" -> probe.topicIds().keySet();
            case "getTopicMetadata" -> probe.metadata().topics().stream()
                .filter(t -> ((Set<?>) args[0]).contains(t.name())).toList();
            case "getPartitionLeaderEndpoint" ->
                probe.leader(partitionOf(args)).map(id -> address(id, args[2]));
            default -> Release.value(this, called, args);
        };
    }

    static TopicPartition partitionOf(Object[] args) {
        return new TopicPartition((String) args[0], (Integer) args[1]);
    }

    org.apache.kafka.common.Node address(int broker, Object listener) {
        int port = node.cluster.port(broker, ((ListenerName) listener).value());
        return new org.apache.kafka.common.Node(broker, "localhost", port);
    }

    Object ofReplicas(String called, Object[] args) throws Exception {
        return switch (called) {
            case "onlinePartition", "getPartitionOrException" ->
                node.runs() ? replica("partition", (TopicPartition) args[0]) : null;
            case "getLog", "localLog", "localLogOrException" -> {
                if (args.length == 2 && args[1].equals(true)) {
                    throw node.run.needs("a future log");
                }
                yield replica("log", (TopicPartition) args[0]);
            }
            case "liveLogDirs" -> node.probe.directories();
            case "isLogDirOnline" -> node.probe.isOnline((String) args[0]);
            case "hasOfflineLogDir" -> !node.probe.isOnline((String) args[0]);
            case "checkpointHighWatermarks" -> { // Its purpose is a write to a broken directory.
                node.probe.causeWrites();
                yield null;
            }
            default -> Release.value(this, called, args);
        };
    }

    Optional<View> replica(String kind, TopicPartition of) {
        return node.probe.folder(of).map(folder -> new View(node, kind, of));
    }

    Object ofPartition(String called, Object[] args) throws Exception {
        Probe probe = node.probe;
        return switch (called) {
            case "log", "localLogOrException" -> part("log");
            case "leaderLogIfLocal" -> leads() ? part("log") : null;
            case "leaderIdIfLocal" -> leads() ? node.id : null;
            case "isLeader" -> leads();
            case "leaderReplicaIdOpt" -> probe.leader(partition);
            case "getLeaderEpoch" -> probe.state(partition).map(p -> p.leaderEpoch());
            case "inSyncReplicaIds" -> probe.state(partition).map(p -> Set.copyOf(p.isrNodes()));
            case "dir" -> probe.folder(partition);
            case "parentDir" -> probe.folder(partition).map(folder -> folder.getParent());
            case "logStartOffset" -> probe.start(partition).offset();
            case "localLogStartOffset" -> probe.segments(partition).getMin();
            case "earliestEntry" -> Optional.of(probe.start(partition))
                .map(first -> new EpochEntry(first.leaderEpoch(), first.offset()));
            case "logEndOffset" -> probe.endOffset(partition);
            case "config" -> new LogConfig(probe.configs(TOPIC, partition.topic(), false),
                probe.configs(TOPIC, partition.topic(), true).stringPropertyNames());
            default -> Release.value(this, called, args);
        };
    }

    boolean leads() throws IOException {
        return node.probe.leader(partition).equals(Optional.of(node.id));
    }

    Object ofGroups(String called, Object[] args) throws Exception {
        return switch (called) {
            case "groupMetadataTopicConfigs" -> { // A test creates the topic with these.
                Properties compacted = new Properties();
                compacted.put("cleanup.policy", "compact");
                yield compacted;
            }
            case "partitionFor" ->
                Math.abs(args[0].hashCode()) % config().getInt("offsets.topic.num.partitions");
            default -> Release.value(this, called, args);
        };
    }

    Object ofQuotas(String called, Object[] args) throws Exception {
        String key = QUOTA_KEYS.get(name);
        return switch (called) {
            case "quota" -> {
                String user = args[0] instanceof KafkaPrincipal p ? p.getName() : (String) args[0];
                var client = Map.of("user", user, "client-id", (String) args[1]);
                yield Quota.upperBound(node.probe.quota(key, client).orElse(1.0 * Long.MAX_VALUE));
            }
            // A test only locks a sensor while it reads a meter.
            case "getOrCreateQuotaSensors", "quotaSensor", "throttleTimeSensor", "exemptSensor" ->
                part("sensor");
            case "upperBound" -> Long.parseLong(node.probe.configs(BROKER, "" + node.id, true)
                .getProperty(key, "" + Long.MAX_VALUE));
            default -> Release.value(this, called, args);
        };
    }

    /** Tests wait for these limits, and then check their effect. */
    Object ofConnections(String called, Object[] args) throws Exception {
        return switch (called) {
            case "connectionRateForIp" -> node.probe
                .quota("connection_creation_rate",
                       Map.of("ip", ((InetAddress) args[0]).getHostAddress()))
                .map(Double::intValue).orElse(Integer.MAX_VALUE);
            case "maxConnectionsPerIpForIp" -> config().getInt("max.connections.per.ip");
            case "maxConnectionsPerIpOverrideForIp" ->
                Optional.of(config().getString("max.connections.per.ip.overrides"))
                    .filter(one -> one.contains(":")).map(one -> one.split(":")[1])
                    .map(Integer::valueOf);
            default -> Release.value(this, called, args);
        };
    }

    @SuppressWarnings("unchecked")
    Object ofAuthorizer(String called, Object[] args) throws Exception {
        return switch (called) {
            case "get" -> part("authorizer");
            case "acls" -> {
                DescribeAclsResponseData found = node.probe.ask(
                    new DescribeAclsRequest.Builder((AclBindingFilter) args[0]).build());
                yield DescribeAclsResponse.aclBindings(found.resources());
            }
            case "createAcls" -> createAcls((List<AclBinding>) args[1]);
            case "deleteAcls" -> deleteAcls((List<AclBindingFilter>) args[1]);
            default -> Release.value(this, called, args);
        };
    }

    List<?> createAcls(List<AclBinding> acls) throws IOException {
        var data = new CreateAclsRequestData()
            .setCreations(acls.stream().map(CreateAclsRequest::aclCreation).toList());
        CreateAclsResponseData done = node.probe.ask(new CreateAclsRequest.Builder(data).build());
        return done.results().stream().map(r -> Errors.forCode(r.errorCode()).exception())
            .map(error -> completedFuture(new AclCreateResult(error))).toList();
    }

    List<?> deleteAcls(List<AclBindingFilter> filters) throws IOException {
        var data = new DeleteAclsRequestData()
            .setFilters(filters.stream().map(DeleteAclsRequest::deleteAclsFilter).toList());
        DeleteAclsResponseData done = node.probe.ask(new DeleteAclsRequest.Builder(data).build());
        return done.filterResults().stream()
            .map(r -> r.matchingAcls().stream().map(DeleteAclsResponse::aclBinding)
                          .map(AclDeleteResult.AclBindingDeleteResult::new).toList())
            .map(deleted -> completedFuture(new AclDeleteResult(deleted))).toList();
    }
}
