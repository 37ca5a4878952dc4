// SPDX-License-Identifier: Apache-2.0
package suite;

import com.fasterxml.jackson.databind.*;
import com.sun.net.httpserver.*;
import java.io.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.util.*;
import org.apache.kafka.common.*;
import org.apache.kafka.server.log.remote.storage.*;

/**
 * One broker's S3. The tests watch a LocalTieredStorage inside each broker, so this server repeats
 * there each copy, read and deletion of a segment that its broker makes.
 */
class Store {
    static final String BUCKET = "suite", LOG = ".log", MANIFEST = ".rsm-manifest";

    final LocalTieredStorage watched = new LocalTieredStorage();
    final HttpServer server;
    final Run run;

    Store(Node node, String directory) throws IOException {
        run = node.run;
        watched.configure(Map.of("dir", directory, "node.id", node.id));
        server = HttpServer.create(new InetSocketAddress(Node.LOOPBACK, 0), 0);
        server.createContext("/" + BUCKET, exchange -> {
            try (exchange) {
                synchronized (run.objects) {
                    serve(exchange, exchange.getRequestURI().getPath().replaceAll("^/\\w+/?", ""));
                }
            } catch (RemoteStorageException e) {
                throw new IOException(e);
            }
        });
        server.start();
    }

    Map<String, String> keys() {
        String url = "http://127.0.0.1:" + server.getAddress().getPort();
        return Map.of("storage.s3.endpoint.url", url, "storage.s3.bucket.name", BUCKET,
                      "storage.aws.access.key.id", "x", "storage.aws.secret.access.key", "x");
    }

    void serve(HttpExchange x, String name) throws IOException, RemoteStorageException {
        String stem = name.replaceAll("\\.[a-z-]+$", "");
        byte[] object = run.objects.get(name);
        if (x.getRequestMethod().equals("PUT")) {
            object = x.getRequestBody().readAllBytes();
            run.objects.put(name, object);
            if (name.endsWith(MANIFEST)) {
                copy(stem, new ObjectMapper().readTree(object));
            }
            send(x, 200, object, 0, 0);
        } else if (x.getRequestMethod().equals("DELETE")) {
            run.objects.remove(name);
            if (name.endsWith(LOG) && run.segments.containsKey(stem)) {
                RemoteLogSegmentMetadata segment = run.segments.remove(stem);
                Tiered.expectedDeleter(this, segment).watched.deleteLogSegmentData(segment);
            }
            x.sendResponseHeaders(204, -1);
        } else if (name.isEmpty()) {
            list(x);
        } else if (object == null) {
            send(x, 404, "<Error><Code>NoSuchKey</Code></Error>");
        } else {
            if (name.endsWith(LOG) && run.segments.containsKey(stem)) {
                watched.fetchLogSegment(run.segments.get(stem), 0).close();
            }
            get(x, object);
        }
    }

    /** No test reads the indexes of a copy, so they are blank. */
    void copy(String stem, JsonNode manifest) throws IOException, RemoteStorageException {
        JsonNode m = manifest.get("remoteLogSegmentMetadata"), id = m.get("remoteLogSegmentId");
        JsonNode of = id.get("topicIdPartition");
        var partition = new TopicIdPartition(Uuid.fromString(of.get("topicId").asText()),
            of.at("/topicPartition/partition").asInt(), of.at("/topicPartition/topic").asText());
        Map<Integer, Long> epochs = new HashMap<>();
        m.get("segmentLeaderEpochs").properties()
            .forEach(e -> epochs.put(Integer.valueOf(e.getKey()), e.getValue().asLong()));
        byte[] bytes = run.objects.get(stem + LOG);
        var segment = new RemoteLogSegmentMetadata(
            new RemoteLogSegmentId(partition, Uuid.fromString(id.get("id").asText())),
            m.get("startOffset").asLong(), m.get("endOffset").asLong(),
            m.get("maxTimestampMs").asLong(), m.get("brokerId").asInt(),
            m.get("eventTimestampMs").asLong(), bytes.length, epochs);
        if (Tiered.hidesCopy(run, segment)) {
            return;
        }
        Path log = Files.write(Files.createTempFile("segment", LOG), bytes);
        Path none = Files.createTempFile("segment", ".index");
        watched.copyLogSegmentData(segment,
            new LogSegmentData(log, none, none, Optional.empty(), none, ByteBuffer.allocate(1)));
        run.segments.put(stem, segment);
    }

    void list(HttpExchange x) throws IOException {
        String prefix = x.getRequestURI().getQuery().replaceAll(".*prefix=", "");
        var xml = new StringBuilder("<ListBucketResult><IsTruncated>false</IsTruncated>");
        run.objects.subMap(prefix, prefix + Character.MAX_VALUE).forEach((name, b) -> xml.append(
            "<Contents><Key>%s</Key><Size>%d</Size></Contents>".formatted(name, b.length)));
        send(x, 200, xml + "</ListBucketResult>");
    }

    static void get(HttpExchange x, byte[] object) throws IOException {
        String range = x.getRequestHeaders().getFirst("range");
        if (range == null) {
            send(x, 200, object, 0, object.length);
            return;
        }
        int from = Integer.parseInt(range.split("[=-]")[1]);
        int end = Math.min(Integer.parseInt(range.split("-")[1]) + 1, object.length);
        x.getResponseHeaders().set("content-range",
                                   "bytes %d-%d/%d".formatted(from, end - 1, object.length));
        send(x, 206, object, from, end);
    }

    static void send(HttpExchange x, int status, String text) throws IOException {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        send(x, status, bytes, 0, bytes.length);
    }

    static void send(HttpExchange x, int status, byte[] object, int from, int end)
        throws IOException {
        x.getResponseHeaders().set("etag", "\"" + Arrays.hashCode(object) + "\"");
        x.sendResponseHeaders(status, end > from ? end - from : -1);
        x.getResponseBody().write(object, from, end - from);
    }
}
