// SPDX-License-Identifier: Apache-2.0
package suite;

import static org.apache.kafka.test.TestUtils.waitForCondition;

import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;

/** What belongs to one variant of a test: its nodes, their ports, and what has gone wrong. */
class Run {
    static final InheritableThreadLocal<Run> CURRENT = new InheritableThreadLocal<>();
    // The JVM has a network of its own, and the kernel's ephemeral ports lie above these.
    static final int FIRST_PORT = 12000, PORTS = 20000;
    static final AtomicInteger portsTaken = new AtomicInteger();

    final String test;
    final long began = System.currentTimeMillis();
    final Thread thread = Thread.currentThread();
    final List<Node> nodes = new CopyOnWriteArrayList<>();
    final Map<String, Integer> ports = new ConcurrentHashMap<>();
    // The bucket, and the segments in it by the names of their objects. `objects` is the lock.
    final SortedMap<String, byte[]> objects = new TreeMap<>();
    final Map<String, RemoteLogSegmentMetadata> segments = new HashMap<>();
    volatile String internal, refused, died;
    volatile Throwable tolerated;

    Run(String test) {
        this.test = test;
    }

    static Run current() {
        return CURRENT.get();
    }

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

    /** The error for a test that asks what only a server in Java could tell. */
    Error needs(String what) {
        if (internal == null) {
            internal = what;
        }
        return new Error("needs Kafka's internals: " + what);
    }

    void end() {
        nodes.forEach(Node::discard);
    }
}
