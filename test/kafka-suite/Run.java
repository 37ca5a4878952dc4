// SPDX-License-Identifier: Apache-2.0
package suite;

import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;

/**
 * What belongs to one variant of a test: its nodes, and what has gone wrong. The tests of a class
 * that runs as a whole share one.
 */
class Run {
    static final InheritableThreadLocal<Run> CURRENT = new InheritableThreadLocal<>();

    final Thread thread = Thread.currentThread();
    final List<Node> nodes = new CopyOnWriteArrayList<>();
    // The bucket, and the segments in it by the names of their objects. `objects` is the lock.
    final SortedMap<String, byte[]> objects = new TreeMap<>();
    final Map<String, RemoteLogSegmentMetadata> segments = new HashMap<>();
    volatile Cluster cluster = new Cluster(); // New nodes join this one.
    volatile String test, internal, refused, died;
    volatile Throwable tolerated;
    volatile long began;

    Run(String test) {
        this.test = test;
    }

    static Run current() {
        return CURRENT.get();
    }

    /** The error for a test that asks what only a server in Java could tell. */
    Error needs(String what) {
        if (internal == null) {
            internal = what;
        }
        return new Error("needs Kafka's internals: " + what);
    }

    /** Lets the test go on. It can no longer pass, and exceptions.txt must list it. */
    void tolerate(String difference) {
        tolerated = new AssertionError(difference);
    }

    void forgetFaults() {
        internal = refused = died = null;
        tolerated = null;
    }

    void end() {
        nodes.forEach(Node::discard);
    }
}
