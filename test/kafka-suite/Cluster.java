// SPDX-License-Identifier: Apache-2.0
package suite;

import static org.apache.kafka.test.TestUtils.waitForCondition;

import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;

/** The nodes of one cluster, and their ports. Two clusters of a test have the same node ids. */
class Cluster {
    // The JVM has a network of its own, and the kernel's ephemeral ports lie above these.
    static final int FIRST_PORT = 12000, PORTS = 20000;
    static final AtomicInteger portsTaken = new AtomicInteger();

    final List<Node> nodes = new CopyOnWriteArrayList<>();
    final Map<String, Integer> ports = new ConcurrentHashMap<>();

    int port(int node, String listener) {
        return ports.computeIfAbsent(node + listener.toUpperCase(),
                                     key -> FIRST_PORT + portsTaken.getAndIncrement() % PORTS);
    }

    List<Node> runningBrokers() {
        return nodes.stream().filter(n -> n.settings.isBroker() && n.runs()).toList();
    }

    Optional<Node> anyBroker() {
        return runningBrokers().stream().findFirst();
    }

    /** Kafka waits until its controller knows all brokers. Here any broker can have that role. */
    void awaitBrokers() throws InterruptedException {
        for (Node asked : runningBrokers()) {
            for (Node other : runningBrokers()) {
                waitForCondition(() -> asked.probe.isAlive(other.id),
                                 "broker " + asked.id + " does not know broker " + other.id);
            }
        }
    }
}
