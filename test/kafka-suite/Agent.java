// SPDX-License-Identifier: Apache-2.0
package suite;

import static net.bytebuddy.matcher.ElementMatchers.*;

import java.lang.instrument.Instrumentation;
import java.lang.reflect.Method;
import java.security.*;
import java.util.*;
import java.util.concurrent.ExecutionException;
import net.bytebuddy.agent.builder.AgentBuilder;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.description.method.MethodDescription;
import net.bytebuddy.implementation.bytecode.assign.Assigner;
import net.bytebuddy.matcher.ElementMatcher;
import org.apache.kafka.clients.admin.AlterConfigsResult;
import org.apache.kafka.server.common.MetadataVersion;

/** Diverts methods of Kafka's servers and test kits as their classes are loaded. */
public class Agent {
    /** Adds the code of an advice to methods of a class. */
    record Patch(String type, ElementMatcher<MethodDescription> methods, Class<?> advice) {}

    static final String SERVER = """
        startup shutdown awaitShutdown isShutdown boundPort brokerState socketServer metadataCache
        replicaManager logManager groupCoordinator transactionCoordinator shareCoordinator
        dataPlaneRequestProcessor authorizer authorizerPlugin controller quotaManagers
        credentialProvider tokenCache lifecycleManager brokerTopicStats groupConfigManager
        sharePartitionManager metrics kafkaScheduler logDirFailureChannel clientMetricsManager
        forwardingManager controllerApis registrationsPublisher remoteLogManagerOpt""";
    static final int KEYS_KEPT = 4;
    static final Map<String, KeyPair> keys = new HashMap<>();
    static int keysGiven;

    public static void premain(String options, Instrumentation jvm) {
        net.bytebuddy.agent.Installer.premain(options, jvm); // Mockito needs it for final classes.
        List<Patch> patches = patches();
        AgentBuilder builder = new AgentBuilder.Default().disableClassFormatChanges()
            .with(AgentBuilder.PoolStrategy.Default.FAST)
            .ignore(not(namedOneOf(patches.stream().map(Patch::type).toArray(String[]::new))));
        for (Patch patch : patches) {
            builder = builder.type(named(patch.type)).transform(
                (to, type, loader, module, domain) ->
                    to.visit(Advice.to(patch.advice).on(patch.methods)));
        }
        builder.installOn(jvm);
    }

    static List<Patch> patches() {
        String kit = Release.KIT, utils = "kafka.utils.TestUtils$";
        List<Patch> patches = new ArrayList<>(Release.PATCHES);
        Collections.addAll(patches,
            divert("kafka.server.QuorumTestHarness$", "verifyNoUnexpectedThreads"),
            divert(kit + "junit.ClusterTestExtensions", "beforeEach afterEach"),
            divert("kafka.server.GroupCoordinatorBaseRequestTest", "isUnstableApiEnabled"),
            divert("org.apache.kafka.server.common.MetadataVersion", "latestTesting"),
            divert("org.junit.jupiter.api.AssertEquals", "failNotEqual"),
            divert("org.junit.jupiter.api.AssertTrue", "failNotTrue"),
            divert("org.apache.kafka.test.TestSslUtils", "generateKeyPair"),
            new Patch("org.apache.kafka.common.message.ApiMessageType",
                      named("highestSupportedVersion"), OnlyReleased.class),
            new Patch(utils, named("incrementalAlterConfigs"), AwaitChange.class),
            new Patch(kit + "TestKitNodes$Builder", named("setCombined"), Separate.class),
            new Patch("org.apache.kafka.common.utils.MockTime", named("sleep"), PassTime.class),
            new Patch(kit + "KafkaClusterTestKit$Builder", named("build"), NewCluster.class),
            new Patch(Tiered.UTILS, named("createTopicConfigForRemoteStorage"),
                      Tiered.EndSegments.class));
        if (!Main.KAFKA) {
            Collections.addAll(patches,
                divert("kafka.server.BrokerServer", SERVER + " config"),
                divert("kafka.server.ControllerServer", SERVER),
                divert("kafka.server.SharedServer", "loader raftManager"),
                divert(utils, "totalMetricValue"),
                divert("com.yammer.metrics.core.MetricsRegistry", "removeMetric"),
                divert(kit + "PreboundSocketFactoryManager", "getOrCreatePortForListener"));
        }
        return patches;
    }

    static Patch divert(String type, String methods) {
        ElementMatcher.Junction<MethodDescription> isOneOf = namedOneOf(methods.split("\\s"));
        return new Patch(type, isOneOf.and(not(isBridge())), Divert.class);
    }

    /** The harnesses turn on versions of requests that no release of Kafka serves by default. */
    public static class OnlyReleased {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(value = 0, readOnly = false) boolean withUnreleased) {
            withUnreleased = false;
        }
    }

    public static class NewCluster {
        @Advice.OnMethodEnter
        static void enter() {
            beginCluster();
        }
    }

    public static void beginCluster() {
        Run.current().cluster = new Cluster();
    }

    public static class Separate {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(value = 0, readOnly = false) boolean isCombined) {
            isCombined = isCombined && !stopsHalfANode();
        }
    }

    /** A process cannot stop only its broker, so these tests get a separate controller. */
    public static boolean stopsHalfANode() {
        return !Main.KAFKA && Run.current().test.matches(
            "UncleanLeaderElectionTest#.*|TopicCommandTest#testDescribeUnderReplicatedPartitions"
            + "|Transactions(WithTieredStore)?Test#"
            + "test.*(FailureToFenceEpoch|BumpTransactionalEpoch).*");
    }

    /** One class advances the brokers' clock between two records. Ours have the real one. */
    public static class PassTime {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(0) long ms) throws InterruptedException {
            if (advancesBrokersClock()) {
                Thread.sleep(ms);
            }
        }
    }

    public static boolean advancesBrokersClock() {
        Run run = Run.current();
        return !Main.KAFKA && run != null && run.test.startsWith("ListOffsetsIntegrationTest#");
    }

    /** One test stops its brokers at once, and relies on that being slower than its request. */
    public static class AwaitChange {
        @Advice.OnMethodExit(suppress = ExecutionException.class) // The test judges the result.
        static void exit(@Advice.Return AlterConfigsResult result) throws Exception {
            result.all().get();
        }
    }

    /** Replaces the body of a method with call(). */
    public static class Divert {
        @Advice.OnMethodEnter(skipOn = Advice.OnNonDefaultValue.class)
        static boolean enter() {
            return true;
        }

        @Advice.OnMethodExit
        static void exit(
            @Advice.This(optional = true) Object self, @Advice.Origin Method method,
            @Advice.AllArguments Object[] args,
            @Advice.Return(readOnly = false, typing = Assigner.Typing.DYNAMIC) Object result)
            throws Exception {
            result = call(self, method, args);
        }
    }

    public static Object call(Object self, Method method, Object[] args) throws Exception {
        return switch (method.getName()) {
            // These look for leaked threads, but other tests run in the same JVM.
            case "verifyNoUnexpectedThreads", "beforeEach", "afterEach" -> null;
            case "removeMetric" -> null; // Those of Meters outlive a test.
            case "isUnstableApiEnabled" -> false;
            case "latestTesting" -> MetadataVersion.latestProduction();
            case "failNotEqual" -> Intended.onNotEqual(args[0], args[1], args[2]);
            case "failNotTrue" -> Intended.onNotEqual(true, false, args[0]);
            case "generateKeyPair" -> keyPair((String) args[0]);
            case "totalMetricValue" -> Meters.total(Node.of(args[0]), (String) args[1]);
            case "getOrCreatePortForListener" ->
                Run.current().cluster.port((Integer) args[0], (String) args[1]);
            default -> new View(Node.of(self), "server", null).answer(method, args);
        };
    }

    /** Every cluster makes keys, which takes longer than most tests. */
    static synchronized KeyPair keyPair(String algorithm) throws GeneralSecurityException {
        String name = algorithm + keysGiven++ % KEYS_KEPT;
        if (!keys.containsKey(name)) {
            KeyPairGenerator generator = KeyPairGenerator.getInstance(algorithm);
            generator.initialize(algorithm.equals("EC") ? 256 : 2048);
            keys.put(name, generator.generateKeyPair());
        }
        return keys.get(name);
    }
}
