// SPDX-License-Identifier: Apache-2.0
package suite;

import java.io.*;
import java.net.*;
import java.nio.file.Files;
import java.util.*;
import java.util.concurrent.*;
import kafka.server.*;
import org.apache.kafka.metadata.properties.PropertiesUtils;

/** A reeve-broker process in the place of a BrokerServer, a ControllerServer, or a pair of them. */
class Node {
    static final Map<SharedServer, Node> all = new ConcurrentHashMap<>();
    static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    static final int START_MS = 40_000, STOP_S = 45, BY_SIGNAL = 128, SIGTERM = 15;

    final Run run = Run.current();
    final Cluster cluster = run.cluster;
    final Probe probe = new Probe(this);
    final Page page = new Page(this);
    final List<Relay> relays = new ArrayList<>();
    final Map<String, Long> segmentSizes = new TreeMap<>(); // when the process last ended
    final SharedServer shared;
    final int id;
    final Settings settings;
    ControllerServer controller;
    Store store;
    volatile Process process;
    File file, log;
    volatile boolean hasHadQuotas;

    Node(SharedServer shared) {
        this.shared = shared;
        id = shared.nodeId();
        settings = new Settings(this);
        run.nodes.add(this);
        cluster.nodes.add(this);
    }

    static Node of(Object server) {
        if (server instanceof ControllerServer controller) {
            Node node = of(controller.sharedServer());
            node.controller = controller;
            return node;
        }
        return server instanceof BrokerServer broker
            ? of(broker.sharedServer()) : all.computeIfAbsent((SharedServer) server, Node::new);
    }

    boolean runs() {
        Process p = process;
        return p != null && p.isAlive();
    }

    /** The test kit formats with one id, and then gives a controller another one in memory. */
    void storeDirectoryId() throws IOException {
        String directory = settings.text("metadata.log.dir");
        var meta = shared.metaPropsEnsemble().logDirProps().get(directory);
        if (controller != null && meta != null && meta.directoryId().isPresent()) {
            String path = directory + "/meta.properties";
            Properties stored = PropertiesUtils.readPropertiesFile(path);
            stored.put("directory.id", meta.directoryId().get().toString());
            PropertiesUtils.writePropertiesFile(stored, path, false);
        }
    }

    synchronized void spawn() throws Exception {
        if (file == null) {
            settings.adapt();
            storeDirectoryId();
            file = File.createTempFile("node", ".properties");
            log = File.createTempFile("node", ".log");
            try (OutputStream out = new FileOutputStream(file)) {
                settings.store(out, null);
            }
        }
        if (process != null) {
            return;
        }
        var command = new ProcessBuilder(System.getProperty("suite.broker"), file.getPath());
        StringJoiner options = new StringJoiner(" ");
        for (String key : List.of("java.security.auth.login.config", "java.security.krb5.conf")) {
            if (new File(System.getProperty(key, "")).exists()) {
                options.add("-D" + key + "=" + System.getProperty(key));
            }
        }
        if (shared.brokerConfig().originals().toString().toLowerCase().contains("sasl")) {
            command.environment().put("KAFKA_OPTS", options.toString());
        }
        process = command.redirectErrorStream(true)
            .redirectOutput(ProcessBuilder.Redirect.appendTo(log)).start();
    }

    boolean serves() {
        try {
            if (settings.isBroker()) {
                return probe.isAlive(id) && runs();
            }
            new Socket(LOOPBACK, settings.firstPort()).close();
            return true;
        } catch (IOException notYet) {
            return false;
        }
    }

    void start() throws Exception {
        spawn();
        long end = System.currentTimeMillis() + START_MS;
        while (runs() && System.currentTimeMillis() < end) {
            Thread.sleep(25);
            if (serves()) {
                Plugins.onStarted(this);
                Release.onStarted(this);
                return;
            }
        }
        String why = (runs() ? "does not serve: " : "does not start: ")
            + output().strip().replaceAll("(?s).*\n", "");
        if (run.refused == null) {
            run.refused = why;
        }
        stop(true);
        throw new IllegalStateException(why);
    }

    synchronized void stop(boolean kill) {
        if (process == null) {
            return;
        }
        if (!process.isAlive()) {
            if (run.refused == null || process.exitValue() > BY_SIGNAL) {
                run.died = "node " + id + " ended by itself with status " + process.exitValue();
            }
        } else if (!kill) {
            process.destroy();
            if (process.onExit().completeOnTimeout(null, STOP_S, TimeUnit.SECONDS).join() == null) {
                run.died = "node " + id + " still ran " + STOP_S + " s after SIGTERM";
            } else if (process.exitValue() > BY_SIGNAL
                       && process.exitValue() != BY_SIGNAL + SIGTERM) {
                run.died = "node " + id + " ended with status " + process.exitValue();
            }
        }
        process.destroyForcibly().onExit().join();
        process = null;
        segmentSizes.clear();
        for (String key : List.of("log.dirs", "log.dir")) {
            settings.list(key).forEach(directory -> noteSegments(new File(directory)));
        }
    }

    /** A test deletes its files before its verdict. Their sizes tell a loss from a slow client. */
    void noteSegments(File path) {
        File[] children = path.listFiles();
        if (children != null) {
            Arrays.stream(children).forEach(this::noteSegments);
        } else if (path.getName().endsWith(".log") && path.length() > 0) {
            segmentSizes.put(path.getParentFile().getName() + "/" + path.getName(), path.length());
        }
    }

    void discard() {
        stop(true);
        relays.forEach(Relay::close);
        if (store != null) {
            store.server.stop(0);
        }
        all.remove(shared);
    }

    String output() {
        try {
            return log == null ? "" : new String(Files.readAllBytes(log.toPath()));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
