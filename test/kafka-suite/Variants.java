// SPDX-License-Identifier: Apache-2.0
package suite;

import static org.junit.jupiter.api.extension.ConditionEvaluationResult.*;

import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.extension.*;

/** Chooses the variants of a method that run. JUnit finds this class through the shim's jar. */
public class Variants implements ExecutionCondition {
    static final int MOST = Integer.getInteger("suite.variants");

    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext test) {
        ExtensionContext method = test.getParent().filter(c -> c.getTestMethod().isPresent())
            .orElse(null);
        if (method == null) {
            return enabled("it is no variant");
        }
        if (Release.isRepetition(test)) {
            return disabled("it would repeat another variant");
        }
        AtomicInteger begun = method.getStore(ExtensionContext.Namespace.create(Variants.class))
            .getOrComputeIfAbsent(AtomicInteger.class);
        return begun.getAndIncrement() < MOST ? enabled("it is early") : disabled("--variants");
    }
}
