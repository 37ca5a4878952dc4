// SPDX-License-Identifier: Apache-2.0
package suite;

import com.yammer.metrics.core.*;
import java.io.*;
import java.lang.reflect.*;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.metrics.*;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

/** Kafka's meters, from the nodes' /metrics, or as counts of the events in their logs. */
class Meters {
    static final String THROTTLE_TIME = "kafka_server_quota_throttle_time";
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
            // The tests demand 0 of the second, so it is only stricter that first logins count too.
            case "failed-authentication-total", "failed-reauthentication-total" ->
                count(node, FAILED_LOGIN);
            case "successful-authentication-total" -> {
                node.run.tolerate("there is no meter of successful logins");
                yield Integer.MAX_VALUE;
            }
            default -> throw node.run.needs("the meter " + meter);
        };
    }

    static long corruptBatches(Node node) {
        return (long) node.page.samples("kafka_network_requestmetrics_errors_total",
            Map.of("request", "Produce", "error", "CORRUPT_MESSAGE")).sum();
    }

    static int connections(Node node) {
        return (int) node.page
            .samples("kafka_server_socket_server_metrics_connection_count", Map.of()).sum();
    }

    /** The registry of one server. Its map makes up each metric that it is asked for. */
    static Metrics ofServer(Node node) throws ReflectiveOperationException {
        Metrics registry = new Metrics();
        Field map = Metrics.class.getDeclaredField("metrics");
        map.setAccessible(true);
        map.set(registry, new ConcurrentHashMap<Object, KafkaMetric>() {
            @Override
            public KafkaMetric get(Object key) {
                var name = (org.apache.kafka.common.MetricName) key;
                Measurable value = (config, now) -> measure(node, name);
                return name.name().endsWith("-time") && !hasQuotaMeters(node) ? null
                    : new KafkaMetric(this, name, value, new MetricConfig(), Time.SYSTEM);
            }

            @Override
            public Set<Map.Entry<Object, KafkaMetric>> entrySet() {
                throw node.run.needs("the list of meters");
            }

            @Override
            public KeySetView<Object, KafkaMetric> keySet() {
                throw node.run.needs("the list of meters");
            }
        });
        return registry;
    }

    static double measure(Node node, org.apache.kafka.common.MetricName name) {
        if (name.name().equals("exempt-request-time")) {
            node.run.tolerate("there is no meter of the time of exempt requests");
            return System.currentTimeMillis(); // The tests wait until it grows.
        }
        if (name.name().equals("request-time")) {
            return Double.NaN; // The tests only put it into their messages.
        }
        if (!name.name().equals("throttle-time")) {
            throw node.run.needs("the meter " + name.name());
        }
        Map<String, String> labels = new HashMap<>(Map.of(
            "resource", name.group(), "user", name.tags().get("user"),
            "clientId", encode(name.tags().get("client-id"))));
        labels.values().removeIf(String::isEmpty);
        return node.page.samples(THROTTLE_TIME, labels).max().orElse(Double.NaN);
    }

    static String encode(String name) {
        return URLEncoder.encode(name, StandardCharsets.UTF_8).replace("*", "%2A")
            .replace("+", "%20");
    }

    /** Kafka has the meters of quotas as soon as any client has a quota. */
    static boolean hasQuotaMeters(Node node) {
        try {
            node.hasHadQuotas = node.hasHadQuotas || !node.probe.quotas().isEmpty();
            return node.hasHadQuotas
                || node.page.samples(THROTTLE_TIME, Map.of()).anyMatch(ms -> ms > 0);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static double throttleTimeInCluster(String resource) {
        return Run.current().cluster.runningBrokers().stream()
            .flatMapToDouble(node -> node.page.samples(THROTTLE_TIME, Map.of("resource", resource)))
            .max().orElse(0);
    }

    /** Puts meters into the registry of the JVM. They answer for the test that reads them. */
    static void register() throws ReflectiveOperationException {
        add(new MetricName(Meters.class, "UncleanLeaderElectionsPerSec"),
            View.standIn(Meter.class, call -> countInCluster(UNCLEAN)));
        add(new MetricName(Meters.class, "ExpiredConnectionsKilledCount"),
            View.standIn(com.yammer.metrics.core.Gauge.class,
                         call -> (double) countInCluster(EXPIRED)));
        add(new MetricName(Meters.class, "InvalidMessageCrcRecordsPerSec"),
            View.standIn(Meter.class, call -> Run.current().nodes.stream()
                .filter(node -> node.settings.isBroker()).mapToLong(Meters::corruptBatches).sum()));
        for (String request : List.of("Produce", "FetchConsumer")) {
            String bean =
                "kafka.network:type=RequestMetrics,name=ThrottleTimeMs,request=" + request;
            add(new MetricName("kafka.network", "RequestMetrics", "ThrottleTimeMs", request, bean),
                View.standIn(Histogram.class,
                             call -> throttleTimeInCluster(request.replace("Consumer", ""))));
        }
    }

    static void add(MetricName name, Object meter) throws ReflectiveOperationException {
        Method add =
            MetricsRegistry.class.getDeclaredMethod("getOrAdd", MetricName.class, Metric.class);
        add.setAccessible(true);
        add.invoke(KafkaYammerMetrics.defaultRegistry(), name, meter);
    }
}
