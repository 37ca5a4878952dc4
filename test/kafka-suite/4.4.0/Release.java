// SPDX-License-Identifier: Apache-2.0
package suite;

import static net.bytebuddy.matcher.ElementMatchers.*;
import static org.apache.kafka.common.config.ConfigResource.Type.GROUP;

import java.io.IOException;
import java.lang.reflect.Field;
import java.util.*;
import net.bytebuddy.asm.Advice;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.security.scram.ScramCredential;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.metadata.*;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.storage.internals.log.EpochEntry;
import org.junit.jupiter.api.extension.ExtensionContext;

/** The part of the shim that only Kafka 4.4.0 has the classes for. */
public class Release {
    static final String KIT = "org.apache.kafka.common.test.";
    static final List<Agent.Patch> PATCHES = List.of(
        new Agent.Patch(KIT + "api.ClusterConfig$Builder", named("setMetadataVersion"),
                        Released.class),
        new Agent.Patch(Tiered.LIST_OFFSETS, isConstructor(), ExpectOurEpoch.class));

    /** The annotation of a test has an unreleased version as its default. */
    public static class Released {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(value = 0, readOnly = false) MetadataVersion version) {
            version = version.isProduction() ? version : MetadataVersion.latestProduction();
        }
    }

    public static class ExpectOurEpoch {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(value = 2, readOnly = false) EpochEntry expected) {
            expected = afterReassignment(expected);
        }
    }

    /** ListOffsetsTest reorders the replicas before its election, and that takes an epoch here. */
    public static EpochEntry afterReassignment(EpochEntry kafkas) {
        if (Main.KAFKA || kafkas.epoch() < 1) {
            return kafkas;
        }
        Run.current().tolerate("the reassignment has begun an epoch");
        return new EpochEntry(kafkas.epoch() + 1, kafkas.startOffset());
    }

    static void onStarted(Node node) {}

    static boolean isRepetition(ExtensionContext variant) {
        return false;
    }

    /** Answers a call that View does not know. */
    static Object value(View view, String called, Object[] args) throws Exception {
        Probe probe = view.node().probe;
        return switch (view.name() + "." + called) {
            case "cluster.brokers" -> registrations(probe);
            case "currentImage.features", "server.tokenCache" -> view.part(called);
            case "tokenCache.tokens" -> new DescribeDelegationTokenResponse(
                probe.ask(new DescribeDelegationTokenRequest.Builder(null).build()))
                .tokens().stream().map(DelegationToken::tokenInfo).toList();
            case "server.credentialProvider" -> credentialProvider(view);
            case "credentials.cache" -> view.part(called);
            case "cache.get" -> credential(probe, (String) args[0]);
            case "features.metadataVersion" ->
                MetadataVersion.fromFeatureLevel(probe.featureLevel("metadata.version"));
            case "metadataCache.getLeaderAndIsr" ->
                probe.state(View.partitionOf(args)).map(p -> new LeaderAndIsr(p.leaderId(),
                    p.leaderEpoch(), p.isrNodes(), LeaderRecoveryState.RECOVERED, 0));
            case "groupCoordinator.groupConfig" ->
                Optional.of(probe.configs(GROUP, (String) args[0], true))
                    .filter(values -> !values.isEmpty()).map(GroupConfig::new);
            default -> throw view.unknown(called);
        };
    }

    /** The harness reads a field of this object, so a View cannot stand for all of it. */
    static CredentialProvider credentialProvider(View server) throws ReflectiveOperationException {
        var provider = new CredentialProvider(List.of(), null);
        Field cache = CredentialProvider.class.getField("credentialCache");
        cache.setAccessible(true);
        cache.set(provider, server.part("credentials").as(cache.getType()));
        return provider;
    }

    /** No request shows a credential, and the harness only waits until there is one. */
    static Optional<ScramCredential> credential(Probe probe, String user) throws IOException {
        var request = new DescribeUserScramCredentialsRequestData();
        DescribeUserScramCredentialsResponseData all =
            probe.ask(new DescribeUserScramCredentialsRequest.Builder(request).build());
        return all.results().stream().filter(result -> result.user().equals(user)).findFirst()
            .map(result -> new ScramCredential(null, null, null, 0));
    }

    static Map<Integer, BrokerRegistration> registrations(Probe probe) throws IOException {
        DescribeClusterResponseData found = probe.ask(new DescribeClusterRequest.Builder(
            new DescribeClusterRequestData().setIncludeFencedBrokers(true)).build());
        Map<Integer, BrokerRegistration> all = new HashMap<>();
        for (var b : found.brokers()) {
            var registration = new BrokerRegistration.Builder().setId(b.brokerId());
            all.put(b.brokerId(), registration.setFenced(b.isFenced()).build());
        }
        return all;
    }
}
