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
public class Main implements TestExecutionListener {
    /** A method has the worst verdict of its variants. README.md explains them. */
    enum Verdict { DISABLED, PASS, NEARLY, INTERNAL, REFUSED, FAIL, DIED }

    static final boolean KAFKA = Boolean.getBoolean("suite.kafka");
    static final long VARIANT_LIMIT_MS = 180_000;
    static final PrintStream report = System.out;
    static final Set<Run> running = ConcurrentHashMap.newKeySet();

    final String name;
    Verdict verdict = Verdict.DISABLED;
    String why = "";

    Main(String name) {
        this.name = name;
    }

    public static void main(String[] args) throws Exception {
        System.setOut(new PrintStream(OutputStream.nullOutputStream()));
        if (!KAFKA) {
            Meters.register();
        }
        Set<String> skip = new HashSet<>(Files.readAllLines(Path.of("skip")));
        long end = System.currentTimeMillis() + 1000 * Long.getLong("suite.seconds");
        ExecutorService pool = Executors.newFixedThreadPool(Integer.getInteger("suite.threads", 1));
        List<Future<?>> tasks = new ArrayList<>();
        discover(args).forEach((name, id) -> tasks.add(pool.submit(() -> {
            if (skip.contains(name) || skip.contains(name.split("#")[0])) {
                report.println("SKIPPED\t" + name + "\t");
            } else if (System.currentTimeMillis() > end) {
                report.println("LATER\t" + name + "\t");
            } else {
                new Main(name).execute(id);
            }
        })));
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

    /** The names and JUnit's ids of the tests of this JVM. An argument is CLASS[#REGEX]. */
    static Map<String, String> discover(String[] args) {
        Map<String, String> tests = new LinkedHashMap<>();
        int shards = Integer.getInteger("suite.shards", 1);
        int shard = Integer.getInteger("suite.shard", 0);
        Launcher launcher = launcher();
        for (String arg : args) {
            String[] parts = (arg + "#.*").split("#");
            TestPlan plan = launcher.discover(request(selectClass(parts[0])));
            for (TestIdentifier id : plan.getDescendants(plan.getRoots().iterator().next())) {
                if (id.getSource().orElse(null) instanceof MethodSource test
                    && test.getMethodName().matches(parts[1]) && startsCluster(test)) {
                    tests.put(test.getJavaClass().getSimpleName() + "#" + test.getMethodName(),
                              id.getUniqueId());
                }
            }
        }
        tests.keySet().removeIf(name -> Math.floorMod(name.hashCode(), shards) != shard);
        return tests;
    }

    static boolean startsCluster(MethodSource test) {
        String harnesses = "QuorumTestHarness|KRaftClusterTest|ReconfigurableQuorumIntegrationTest";
        for (Class<?> c = test.getJavaClass(); c != null; c = c.getSuperclass()) {
            if (c.getSimpleName().matches(harnesses)) {
                return true;
            }
        }
        return Arrays.stream(test.getJavaMethod().getAnnotations())
            .anyMatch(a -> a.annotationType().getSimpleName().matches("Cluster(Tests?|Template)"));
    }

    static LauncherDiscoveryRequest request(DiscoverySelector what) {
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

    void execute(String id) {
        long began = System.currentTimeMillis();
        launcher().execute(request(selectUniqueId(id)), this);
        report.printf("%s\t%s\t%ds\t%.400s%n", verdict, name,
                      (System.currentTimeMillis() - began) / 1000, why.replaceAll("\\s+", " "));
    }

    @Override
    public void executionStarted(TestIdentifier id) {
        Run.CURRENT.set(new Run(name));
        if (id.isTest()) {
            running.add(Run.current());
        }
    }

    @Override
    public void executionFinished(TestIdentifier id, TestExecutionResult result) {
        Run run = Run.current();
        running.remove(run);
        Thread.interrupted();
        Verdict before = verdict;
        Throwable failure = result.getThrowable().orElse(null);
        if (run.internal != null) { // Also if the test has caught the error.
            worsen(Verdict.INTERNAL, run.internal);
        } else if (failure != null && run.refused != null) {
            worsen(Verdict.REFUSED, run.refused);
        } else if (failure != null) {
            worsen(Verdict.FAIL, describe(failure));
        } else if (run.tolerated != null) {
            worsen(Verdict.NEARLY, describe(run.tolerated));
        } else if (id.isTest()) {
            worsen(Verdict.PASS, "");
        }
        run.end();
        if (run.died != null) {
            worsen(Verdict.DIED, run.died);
        }
        if (verdict != before && verdict != Verdict.PASS) {
            keepEvidence(run, id.getDisplayName(), failure != null ? failure : run.tolerated);
        }
        Run.CURRENT.set(new Run(name));
    }

    void worsen(Verdict to, String reason) {
        if (to.compareTo(verdict) > 0) {
            verdict = to;
            why = reason;
        }
    }

    static String describe(Throwable failure) {
        String place = Arrays.stream(failure.getStackTrace())
            .filter(f -> f.getClassName().matches(".*kafka.*Test(\\$.*)?")).findFirst()
            .map(f -> f.getFileName() + ":" + f.getLineNumber() + " ").orElse("");
        return place + failure.getClass().getSimpleName() + ": " + failure.getMessage();
    }

    void keepEvidence(Run run, String variant, Throwable failure) {
        File path = new File(System.getProperty("suite.out"), name.replace('#', '.'));
        try (PrintWriter file = new PrintWriter(path)) {
            file.println(variant);
            if (failure != null) {
                failure.printStackTrace(file);
            }
            for (Node node : run.nodes) {
                file.println("--- node " + node.id + "\n" + node.settings + "\n" + node.output());
                file.println("bytes in its segments: " + node.segmentSizes);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
