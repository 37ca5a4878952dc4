// SPDX-License-Identifier: Apache-2.0
package suite;

import static org.junit.platform.engine.discovery.DiscoverySelectors.*;

import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import org.junit.platform.engine.*;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.*;
import org.junit.platform.launcher.core.*;

/** Runs the test methods that start a cluster, and prints one line for each. */
public class Main {
    static final boolean KAFKA = Boolean.getBoolean("suite.kafka");
    // The methods share a cluster or other static state, so one execution of JUnit runs them all.
    static final boolean WHOLE = Boolean.getBoolean("suite.whole");
    static final long VARIANT_LIMIT_MS = WHOLE ? 600_000 : 180_000;
    static final long END = System.currentTimeMillis() + 1000 * Long.getLong("suite.seconds");
    static final PrintStream report = System.out;
    static final Set<Run> running = ConcurrentHashMap.newKeySet();

    public static void main(String[] args) throws Exception {
        System.setOut(new PrintStream(OutputStream.nullOutputStream()));
        if (!KAFKA) {
            Meters.register();
        }
        Map<String, List<DiscoverySelector>> tests = discover(args);
        Set<String> skip = new HashSet<>(Files.readAllLines(Path.of("skip")));
        for (String name : List.copyOf(tests.keySet())) {
            if (skip.contains(name) || skip.contains(name.split("#")[0])) {
                report.println("SKIPPED\t" + name + "\t");
                tests.remove(name);
            }
        }
        ExecutorService pool = Executors.newFixedThreadPool(Integer.getInteger("suite.threads", 1));
        List<Future<?>> tasks = new ArrayList<>();
        if (!WHOLE) {
            tests.forEach((name, ids) -> tasks.add(pool.submit(() -> execute(Map.of(name, ids)))));
        } else if (!tests.isEmpty()) {
            tasks.add(pool.submit(() -> execute(tests)));
        }
        pool.shutdown();
        while (!pool.awaitTermination(2, TimeUnit.SECONDS)) {
            long overdue = System.currentTimeMillis() - VARIANT_LIMIT_MS;
            running.stream().filter(r -> r.began < overdue).forEach(r -> r.thread.interrupt());
        }
        for (Future<?> task : tasks) {
            try {
                task.get();
            } catch (ExecutionException e) {
                e.printStackTrace();
                Runtime.getRuntime().halt(1);
            }
        }
        Runtime.getRuntime().halt(0); // Tests leave threads behind.
    }

    /** The tests of this JVM by their names. An argument is CLASS[#REGEX]. */
    static Map<String, List<DiscoverySelector>> discover(String[] args) {
        Map<String, List<DiscoverySelector>> tests = new LinkedHashMap<>();
        int shards = Integer.getInteger("suite.shards", 1);
        int shard = Integer.getInteger("suite.shard", 0);
        Launcher launcher = launcher();
        for (String arg : args) {
            String[] parts = (arg + "#.*").split("#");
            TestPlan plan = launcher.discover(request(List.of(selectClass(parts[0]))));
            for (TestIdentifier id : plan.getDescendants(plan.getRoots().iterator().next())) {
                if (id.getSource().orElse(null) instanceof MethodSource test
                    && test.getMethodName().matches(parts[1]) && (WHOLE || startsCluster(test))) {
                    tests.computeIfAbsent(nameOf(test), name -> new ArrayList<>())
                        .add(selectUniqueId(id.getUniqueId()));
                }
            }
        }
        tests.keySet().removeIf(name -> Math.floorMod(name.hashCode(), shards) != shard);
        return tests;
    }

    static String nameOf(MethodSource test) {
        return test.getJavaClass().getSimpleName() + "#" + test.getMethodName();
    }

    /** A class that has methods with an annotation for a cluster also has unit tests. */
    static boolean startsCluster(MethodSource test) {
        return asksForCluster(test.getJavaMethod())
            || Arrays.stream(test.getJavaClass().getDeclaredMethods())
                   .noneMatch(Main::asksForCluster);
    }

    static boolean asksForCluster(java.lang.reflect.Method method) {
        return Arrays.stream(method.getAnnotations())
            .anyMatch(a -> a.annotationType().getSimpleName().matches("Cluster(Tests?|Template)"));
    }

    static LauncherDiscoveryRequest request(List<? extends DiscoverySelector> what) {
        return LauncherDiscoveryRequestBuilder.request().selectors(what)
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .configurationParameter("junit.jupiter.params.displayname.default",
                                    "{displayName}.{argumentsWithNames}")
            .build();
    }

    static Launcher launcher() {
        return LauncherFactory.create(
            LauncherConfig.builder().enablePostDiscoveryFilterAutoRegistration(false).build());
    }

    static void execute(Map<String, List<DiscoverySelector>> tests) {
        if (System.currentTimeMillis() > END) {
            tests.keySet().forEach(name -> report.println("LATER\t" + name + "\t"));
            return;
        }
        Judge judge = new Judge(tests.keySet());
        launcher().execute(request(tests.values().stream().flatMap(List::stream).toList()), judge);
        judge.print(report);
    }
}
