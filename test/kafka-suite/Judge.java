// SPDX-License-Identifier: Apache-2.0
package suite;

import java.io.*;
import java.util.*;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.*;

/** Follows one execution of JUnit, and gives each of its methods a verdict. */
class Judge implements TestExecutionListener {
    /** A method has the worst verdict of its variants. README.md explains them. */
    enum Verdict { DISABLED, PASS, NEARLY, INTERNAL, REFUSED, FAIL, DIED }

    static class Result {
        Verdict verdict = Verdict.DISABLED;
        String why = "";
        long ms;
    }

    final Map<String, Result> results = new LinkedHashMap<>();
    String latest;

    Judge(Collection<String> names) {
        names.forEach(name -> results.put(name, new Result()));
        latest = names.iterator().next();
        Run.CURRENT.set(new Run(latest));
    }

    @Override
    public void executionStarted(TestIdentifier id) {
        if (id.getSource().orElse(null) instanceof MethodSource method) {
            latest = Main.nameOf(method);
        }
        Run run = Run.current();
        run.test = latest;
        run.began = System.currentTimeMillis();
        Main.running.add(run);
    }

    @Override
    public void executionFinished(TestIdentifier id, TestExecutionResult result) {
        Run run = Run.current();
        Main.running.remove(run);
        Thread.interrupted();
        boolean isOfMethod = id.getSource().orElse(null) instanceof MethodSource;
        if (!Main.WHOLE || !isOfMethod) {
            run.end();
        }
        if (id.isTest()) {
            results.get(latest).ms += System.currentTimeMillis() - run.began;
        }
        // What goes wrong before or after the methods of a class counts for all of them.
        for (String name : isOfMethod ? Set.of(latest) : results.keySet()) {
            judge(name, run, id, result);
        }
        run.forgetFaults();
        if (!Main.WHOLE) {
            Run.CURRENT.set(new Run(latest));
        }
    }

    void judge(String name, Run run, TestIdentifier id, TestExecutionResult result) {
        Throwable failure = result.getThrowable().orElse(null);
        Verdict verdict;
        String why = "";
        if (run.died != null) {
            verdict = Verdict.DIED;
            why = run.died;
        } else if (run.internal != null) { // Also if the test has caught the error.
            verdict = Verdict.INTERNAL;
            why = run.internal;
        } else if (failure != null && run.refused != null) {
            verdict = Verdict.REFUSED;
            why = run.refused;
        } else if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
            verdict = Verdict.DISABLED; // The test has found that it is not meant for this variant.
        } else if (failure != null || run.tolerated != null) {
            verdict = failure != null ? Verdict.FAIL : Verdict.NEARLY;
            why = describe(failure != null ? failure : run.tolerated);
        } else {
            verdict = id.isTest() ? Verdict.PASS : Verdict.DISABLED;
        }
        Result worst = results.get(name);
        if (verdict.compareTo(worst.verdict) > 0) {
            worst.verdict = verdict;
            worst.why = why;
            if (verdict != Verdict.PASS) {
                keepEvidence(name, run, id, failure != null ? failure : run.tolerated);
            }
        }
    }

    void print(PrintStream to) {
        results.forEach((name, r) -> to.printf("%s\t%s\t%ds\t%.400s%n", r.verdict, name,
                                               r.ms / 1000, r.why.replaceAll("\\s+", " ")));
    }

    static String describe(Throwable failure) {
        String place = Arrays.stream(failure.getStackTrace())
            .filter(f -> f.getClassName().matches(".*kafka.*Test(\\$.*)?")).findFirst()
            .map(f -> f.getFileName() + ":" + f.getLineNumber() + " ").orElse("");
        return place + failure.getClass().getSimpleName() + ": " + failure.getMessage();
    }

    static void keepEvidence(String name, Run run, TestIdentifier variant, Throwable failure) {
        File path = new File(System.getProperty("suite.out"), name.replace('#', '.'));
        try (PrintWriter file = new PrintWriter(path)) {
            file.println(variant.getDisplayName());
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
