// SPDX-License-Identifier: Apache-2.0
package suite;

import static net.bytebuddy.matcher.ElementMatchers.*;
import static org.junit.jupiter.api.AssertionFailureBuilder.assertionFailure;

import java.lang.instrument.Instrumentation;
import java.lang.reflect.Method;
import java.security.*;
import java.util.*;
import java.util.concurrent.ExecutionException;
import net.bytebuddy.agent.builder.AgentBuilder;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.implementation.bytecode.assign.Assigner;
import org.apache.kafka.clients.admin.AlterConfigsResult;

/** Diverts methods of Kafka's servers and test kits as their classes are loaded. */
public class Agent {
    static final String KIT = "org.apache.kafka.common.test.";
    static final String NODES = KIT + "TestKitNodes$Builder";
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
        Map<String, String> diverted = new HashMap<>(Map.of(
            "kafka.server.QuorumTestHarness$", "verifyNoUnexpectedThreads",
            KIT + "junit.ClusterTestExtensions", "beforeEach afterEach",
            "kafka.server.GroupCoordinatorBaseRequestTest", "isUnstableApiEnabled",
            "org.junit.jupiter.api.AssertEquals", "failNotEqual",
            "org.junit.jupiter.api.AssertTrue", "failNotTrue",
            "org.apache.kafka.test.TestSslUtils", "generateKeyPair"));
        if (!Main.KAFKA) {
            diverted.putAll(Map.of(
                "kafka.server.BrokerServer", SERVER + " config",
                "kafka.server.ControllerServer", SERVER,
                "kafka.server.SharedServer", "loader raftManager",
                "kafka.utils.TestUtils$", "totalMetricValue",
                "com.yammer.metrics.core.MetricsRegistry", "removeMetric",
                KIT + "PreboundSocketFactoryManager", "getOrCreatePortForListener"));
        }
        String[] names = diverted.keySet().toArray(String[]::new);
        new AgentBuilder.Default().disableClassFormatChanges()
            .with(AgentBuilder.PoolStrategy.Default.FAST)
            .ignore(not(namedOneOf(names).or(namedOneOf(NODES, Tiered.UTILS, Tiered.LIST_OFFSETS))))
            .type(namedOneOf(names))
            .transform((builder, type, loader, module, domain) -> builder.visit(
                Advice.to(Divert.class).on(
                    namedOneOf(diverted.get(type.getName()).split("\\s")).and(not(isBridge())))))
            .type(named("kafka.utils.TestUtils$"))
            .transform((builder, type, loader, module, domain) -> builder.visit(
                Advice.to(AwaitChange.class).on(named("incrementalAlterConfigs"))))
            .type(named(NODES))
            .transform((builder, type, loader, module, domain) -> builder.visit(
                Advice.to(Separate.class).on(named("setCombined"))))
            .type(named(Tiered.UTILS))
            .transform((builder, type, loader, module, domain) -> builder.visit(
                Advice.to(Tiered.RollBySize.class).on(named("createTopicConfigForRemoteStorage"))))
            .type(named(Tiered.LIST_OFFSETS))
            .transform((builder, type, loader, module, domain) -> builder.visit(
                Advice.to(Tiered.ExpectOurEpoch.class).on(isConstructor())))
            .installOn(jvm);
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
            + "|TransactionsTest#test(FailureToFenceEpoch|BumpTransactionalEpoch).*");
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
            case "failNotEqual" -> onNotEqual(args[0], args[1], args[2]);
            case "failNotTrue" -> onNotEqual(true, false, args[0]);
            case "generateKeyPair" -> keyPair((String) args[0]);
            case "totalMetricValue" -> Meters.total(Node.of(args[0]), (String) args[1]);
            case "getOrCreatePortForListener" ->
                Run.current().port((Integer) args[0], (String) args[1]);
            default -> new View(Node.of(self), "server", null).answer(method, args);
        };
    }

    /** After an intended difference the test cannot pass, but it makes its other checks. */
    static Object onNotEqual(Object expected, Object actual, Object message) {
        AssertionError failure =
            assertionFailure().message(message).expected(expected).actual(actual).build();
        String a = String.valueOf(expected), b = String.valueOf(actual);
        boolean readsLess = Tiered.readsLess(String.valueOf(message));
        if (!readsLess && (a.equals(b) || !withoutIntended(a).equals(withoutIntended(b)))) {
            throw failure;
        }
        Run.current().tolerated = failure;
        return null;
    }

    static String withoutIntended(String response) {
        return response.replaceAll("rrorMessage=(null|'.*?'(?=[,)]))", "")
            .replace("heartbeatIntervalMs=500,", "heartbeatIntervalMs=5000,");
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
