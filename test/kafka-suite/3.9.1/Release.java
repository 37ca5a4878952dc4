// SPDX-License-Identifier: Apache-2.0
package suite;

import static net.bytebuddy.matcher.ElementMatchers.named;
import static org.apache.kafka.common.config.ConfigResource.Type.BROKER;
import static org.apache.kafka.test.TestUtils.waitForCondition;

import java.io.IOException;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import net.bytebuddy.asm.Advice;
import org.apache.kafka.admin.BrokerMetadata;
import org.apache.kafka.common.message.UpdateFeaturesRequestData;
import org.apache.kafka.common.message.UpdateMetadataRequestData.UpdateMetadataPartitionState;
import org.apache.kafka.common.requests.UpdateFeaturesRequest;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.params.provider.ValueSource;

/** The part of the shim that only Kafka 3.9.1 has the classes for. */
public class Release {
    static final String KIT = "kafka.testkit.", GROUP_VERSION = "group.version";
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

    /** In 3.9 a setting turns the consumer protocol on. Since 4.0 that also takes a feature. */
    static void onStarted(Node node) throws Exception {
        if (!node.settings.isBroker()
            || !node.settings.list("group.coordinator.rebalance.protocols").contains("consumer")) {
            return;
        }
        var data = new UpdateFeaturesRequestData();
        data.featureUpdates().add(new UpdateFeaturesRequestData.FeatureUpdateKey()
                                      .setFeature(GROUP_VERSION).setMaxVersionLevel((short) 1));
        waitForCondition(() -> {
            boolean isOn = node.probe.featureLevel(GROUP_VERSION) > 0;
            if (!isOn) {
                node.probe.ask(new UpdateFeaturesRequest.Builder(data).build());
            }
            return isOn;
        }, "the consumer protocol stays off");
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
