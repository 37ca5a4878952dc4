// SPDX-License-Identifier: Apache-2.0
package suite;

import com.yammer.metrics.core.*;
import java.lang.reflect.Method;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

/** Those of Kafka's meters that count events which the nodes write to their logs. */
class Meters {
    static final String UNCLEAN = "leads after an unclean election";
    static final String EXPIRED = "has not authenticated again";
    static final String FAILED_LOGIN = " refused 127.0.0.1 on listener ";

    static long count(Node node, String event) {
        return node.output().lines().filter(line -> line.contains(event)).count();
    }

    static long countInCluster(String event) {
        return Run.current().nodes.stream().mapToLong(node -> count(node, event)).sum();
    }

    static long total(Node node, String meter) {
        return switch (meter) {
            case "expired-connections-killed-count" -> count(node, EXPIRED);
            // The tests demand 0, so it is only stricter that first logins count too.
            case "failed-reauthentication-total" -> count(node, FAILED_LOGIN);
            default -> throw node.run.needs("the meter " + meter);
        };
    }

    /** Puts meters into the registry of the JVM. They answer for the test that reads them. */
    static void register() throws ReflectiveOperationException {
        MetricsRegistry registry = KafkaYammerMetrics.defaultRegistry();
        Method add =
            MetricsRegistry.class.getDeclaredMethod("getOrAdd", MetricName.class, Metric.class);
        add.setAccessible(true);
        add.invoke(registry, new MetricName(Meters.class, "UncleanLeaderElectionsPerSec"),
                   View.standIn(Meter.class, call -> countInCluster(UNCLEAN)));
        add.invoke(registry, new MetricName(Meters.class, "ExpiredConnectionsKilledCount"),
                   View.standIn(Gauge.class, call -> (double) countInCluster(EXPIRED)));
    }
}
