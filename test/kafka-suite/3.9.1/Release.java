// SPDX-License-Identifier: Apache-2.0
package suite;

import static net.bytebuddy.matcher.ElementMatchers.named;
import static org.apache.kafka.common.config.ConfigResource.Type.BROKER;

import java.io.IOException;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import net.bytebuddy.asm.Advice;
import org.apache.kafka.admin.BrokerMetadata;
import org.apache.kafka.common.message.UpdateMetadataRequestData.UpdateMetadataPartitionState;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.params.provider.ValueSource;

/** The part of the shim that only Kafka 3.9.1 has the classes for. */
public class Release {
    static final String KIT = "kafka.testkit.";
    static final List<Agent.Patch> PATCHES = List.of(
        Agent.divert("kafka.utils.TestUtils$", "verifyNoUnexpectedThreads"),
        new Agent.Patch("kafka.utils.TestInfoUtils$", named("isKRaft"), AlwaysKRaft.class));

    /** A test without a variant for KRaft mode gets such a cluster, too. */
    public static class AlwaysKRaft {
        @Advice.OnMethodExit
        static void exit(@Advice.Return(readOnly = false) boolean isKRaft) {
            isKRaft = true;
        }
    }

    /** Whether a variant differs from another only in ZooKeeper mode or in Kafka's coordinator. */
    static boolean isRepetition(ExtensionContext variant) {
        ValueSource quorums = variant.getRequiredTestMethod().getAnnotation(ValueSource.class);
        String name = variant.getDisplayName();
        return name.contains("quorum=kraft+kip848.groupProtocol=classic")
            || name.contains("quorum=zk") && (quorums == null || quorums.strings().length > 1);
    }

    /** Answers a call that View does not know. */
    static Object value(View view, String called, Object[] args) throws IOException {
        return switch (view.name() + "." + called) {
            case "server.authorizer" ->
                view.node().settings.hasAuthorizer() ? view.part(called) : null;
            case "server.lifecycleManager", "logManager.producerStateManagerConfig" ->
                view.part(called);
            case "producerStateManagerConfig.producerIdExpirationMs" -> Integer.valueOf(
                view.node().probe.configs(BROKER, "" + view.node().id, false)
                    .getProperty("producer.id.expiration.ms"));
            case "logManager.getLog$default$2" -> false; // Scala's default for isFuture.
            case "lifecycleManager.initialUnfenceFuture" -> // A node serves when it has started.
                CompletableFuture.completedFuture(null);
            case "raftManager.replicatedLog" -> view.part("raftLog");
            case "metadataCache.getAliveBrokers" -> view.node().probe.metadata().brokers().stream()
                .map(b -> new BrokerMetadata(b.nodeId(), Optional.ofNullable(b.rack()))).toList();
            case "metadataCache.getPartitionInfo" ->
                view.node().probe.state(View.partitionOf(args)).map(
                    p -> new UpdateMetadataPartitionState().setPartitionIndex(p.partitionIndex())
                        .setLeader(p.leaderId()).setLeaderEpoch(p.leaderEpoch())
                        .setIsr(p.isrNodes()).setReplicas(p.replicaNodes()));
            default -> throw view.unknown(called);
        };
    }
}
