// SPDX-License-Identifier: Apache-2.0
package suite;

import java.io.*;
import java.net.URL;
import java.util.*;
import java.util.stream.DoubleStream;

/** The /metrics of one node. Tests ask in busy loops, which must not slow their clients down. */
class Page {
    static final String LISTENER = "metrics";
    static final long REUSE_NS = 100_000_000;

    final Node node;
    List<String> lines;
    long readNs;

    Page(Node node) {
        this.node = node;
    }

    String address() {
        return "http://127.0.0.1:" + node.cluster.port(node.id, LISTENER);
    }

    /** The samples of a metric that have all these labels. */
    DoubleStream samples(String metric, Map<String, String> labels) {
        // The tests of byte rates go on until a value changes, so an older one does for them.
        long ageNs = node.run.test.matches("(User|ClientId).*") ? REUSE_NS : 0;
        return readAfter(System.nanoTime() - ageNs).stream()
            .filter(line -> line.startsWith(metric + "{") && labels.entrySet().stream()
                .allMatch(l -> line.contains(l.getKey() + "=\"" + l.getValue() + "\"")))
            .mapToDouble(line -> Double.parseDouble(line.replaceAll(".* ", "")));
    }

    /** The threads that have waited for one request share the next. */
    synchronized List<String> readAfter(long ns) {
        if (lines == null || readNs - ns < 0) {
            readNs = System.nanoTime();
            try (InputStream in = new URL(address() + "/metrics").openStream()) {
                lines = new String(in.readAllBytes()).lines().toList();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        return lines;
    }
}
