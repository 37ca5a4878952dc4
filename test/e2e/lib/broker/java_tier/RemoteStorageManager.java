// SPDX-License-Identifier: Apache-2.0
//
// Stands in for Aiven's plug-in, which is in no registry. It has that plug-in's name, so both
// programs can run on one server.properties. It keeps the same objects in a folder, without
// compression. Like the plug-in, it refuses a manifest with unknown or missing members.
package io.aiven.kafka.tieredstorage;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.log.remote.storage.LogSegmentData;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteResourceNotFoundException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageException;

public class RemoteStorageManager
    implements org.apache.kafka.server.log.remote.storage.RemoteStorageManager {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final List<IndexType> TYPES = List.of(IndexType.OFFSET, IndexType.TIMESTAMP,
      IndexType.PRODUCER_SNAPSHOT, IndexType.LEADER_EPOCH, IndexType.TRANSACTION);
  private static final List<String> PARTS =
      List.of("offset", "timestamp", "producerSnapshot", "leaderEpoch", "transaction");

  private String prefix;
  private int chunk;

  @Override
  public void configure(Map<String, ?> keys) {
    prefix = keys.get("storage.root") + "/" + Objects.toString(keys.get("key.prefix"), "");
    chunk = Integer.parseInt(keys.get("chunk.size").toString());
  }

  @Override
  public void close() {}

  private Path path(RemoteLogSegmentMetadata m, String suffix) {
    TopicIdPartition of = m.topicIdPartition();
    return Path.of(String.format("%s%s-%s/%d/%020d-%s.%s", prefix, of.topic(), of.topicId(),
        of.partition(), m.startOffset(), m.remoteLogSegmentId().id(), suffix));
  }

  private static void describe(ObjectNode to, RemoteLogSegmentMetadata m) {
    TopicIdPartition of = m.topicIdPartition();
    ObjectNode id = to.putObject("remoteLogSegmentId");
    id.putObject("topicIdPartition").put("topicId", of.topicId().toString())
        .putObject("topicPartition").put("topic", of.topic()).put("partition", of.partition());
    id.put("id", m.remoteLogSegmentId().id().toString());
    to.put("startOffset", m.startOffset()).put("endOffset", m.endOffset())
        .put("maxTimestampMs", m.maxTimestampMs()).put("brokerId", m.brokerId())
        .put("eventTimestampMs", m.eventTimestampMs())
        .putPOJO("segmentLeaderEpochs", m.segmentLeaderEpochs());
  }

  @Override
  public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(
      RemoteLogSegmentMetadata m, LogSegmentData data) throws RemoteStorageException {
    ObjectNode manifest = JSON.createObjectNode().put("version", "1");
    manifest.putObject("chunkIndex").put("type", "fixed").put("originalChunkSize", chunk)
        .put("originalFileSize", m.segmentSizeInBytes()).put("transformedChunkSize", chunk)
        .put("finalTransformedChunkSize", (m.segmentSizeInBytes() - 1) % chunk + 1);
    ObjectNode places = manifest.putObject("segmentIndexes");
    describe(manifest.put("compression", false).putObject("remoteLogSegmentMetadata"), m);
    try {
      byte[][] parts = {Files.readAllBytes(data.offsetIndex()),
          Files.readAllBytes(data.timeIndex()), Files.readAllBytes(data.producerSnapshotIndex()),
          Utils.toArray(data.leaderEpochIndex()),
          data.transactionIndex().isEmpty() ? null
                                            : Files.readAllBytes(data.transactionIndex().get())};
      ByteArrayOutputStream indexes = new ByteArrayOutputStream();
      for (int i = 0; i < parts.length; i++) {
        if (parts[i] == null) {
          places.putNull(PARTS.get(i));
        } else {
          places.putObject(PARTS.get(i)).put("position", indexes.size())
              .put("size", parts[i].length);
          indexes.write(parts[i]);
        }
      }
      Files.createDirectories(path(m, "log").getParent());
      Files.copy(data.logSegment(), path(m, "log"));
      Files.write(path(m, "indexes"), indexes.toByteArray());
      Files.write(path(m, "rsm-manifest"), JSON.writeValueAsBytes(manifest));
      return Optional.empty();
    } catch (IOException e) {
      throw new RemoteStorageException(e);
    }
  }

  private static void expect(JsonNode node, String... members) throws IOException {
    Set<String> found = new HashSet<>();
    node.fieldNames().forEachRemaining(found::add);
    if (!found.equals(Set.of(members))) {
      throw new IOException("wrong members: " + node);
    }
  }

  private JsonNode manifest(RemoteLogSegmentMetadata m) throws IOException {
    JsonNode manifest = JSON.readTree(path(m, "rsm-manifest").toFile());
    expect(manifest, "version", "chunkIndex", "segmentIndexes", "compression",
        "remoteLogSegmentMetadata");
    expect(manifest.get("chunkIndex"), "type", "originalChunkSize", "originalFileSize",
        "transformedChunkSize", "finalTransformedChunkSize");
    expect(manifest.get("segmentIndexes"), PARTS.toArray(String[]::new));
    return manifest;
  }

  @Override
  public InputStream fetchLogSegment(RemoteLogSegmentMetadata m, int from)
      throws RemoteStorageException {
    return fetchLogSegment(m, from, m.segmentSizeInBytes() - 1);
  }

  @Override
  public InputStream fetchLogSegment(RemoteLogSegmentMetadata m, int from, int last)
      throws RemoteStorageException {
    try {
      int size = manifest(m).get("chunkIndex").get("originalFileSize").asInt();
      return new ByteArrayInputStream(Files.readAllBytes(path(m, "log")), from,
          Math.min(last, size - 1) + 1 - from);
    } catch (IOException e) {
      throw new RemoteStorageException(e);
    }
  }

  @Override
  public InputStream fetchIndex(RemoteLogSegmentMetadata m, IndexType type)
      throws RemoteStorageException {
    try {
      JsonNode place = manifest(m).get("segmentIndexes").get(PARTS.get(TYPES.indexOf(type)));
      if (place.isNull()) {
        throw new RemoteResourceNotFoundException("the segment has no index " + type);
      }
      expect(place, "position", "size");
      return new ByteArrayInputStream(Files.readAllBytes(path(m, "indexes")),
          place.get("position").asInt(), place.get("size").asInt());
    } catch (IOException e) {
      throw new RemoteStorageException(e);
    }
  }

  @Override
  public void deleteLogSegmentData(RemoteLogSegmentMetadata m) throws RemoteStorageException {
    try {
      for (String suffix : List.of("log", "indexes", "rsm-manifest")) {
        Files.deleteIfExists(path(m, suffix));
      }
    } catch (IOException e) {
      throw new RemoteStorageException(e);
    }
  }
}
