// SPDX-License-Identifier: Apache-2.0
//
// MetadataRecorder FOLDER SEED BATCHES LEVEL...: for each level of metadata.version, writes a random
// history of metadata records to LEVEL.log, and Kafka's image of it to LEVEL.checkpoint.
//
//   java -cp "$(tools/apache-release --pins tools/kafka-4-jars.txt 4.4.0)" \
//       test/golden/kafka/MetadataRecorder.java test/golden/kafka/metadata 1 200 7 21 33
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.*;
import java.util.*;
import java.util.function.Supplier;
import java.util.stream.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.metadata.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.image.*;
import org.apache.kafka.image.writer.*;
import org.apache.kafka.metadata.*;
import org.apache.kafka.server.common.*;

public class MetadataRecorder {
    static final long TIME = 1_700_000_000_000L;
    final Random random;
    final MetadataVersion level;
    MetadataImage image = MetadataImage.EMPTY;
    final List<ApiMessageAndVersion> batch = new ArrayList<>();
    FileChannel file;
    long offset;
    int epoch;

    MetadataRecorder(long seed, short level) {
        this.random = new Random(seed * 100 + level);
        this.level = MetadataVersion.fromFeatureLevel(level);
    }

    int below(int n) { return random.nextInt(n); }
    boolean coin() { return random.nextBoolean(); }
    Uuid uuid() { return new Uuid(random.nextLong(), random.nextLong()); }
    <T> T pick(Collection<T> all) { return new ArrayList<>(all).get(below(all.size())); }
    String pick(String... all) { return all[below(all.length)]; }
    <T> T maybe(Supplier<T> value) { return below(3) == 0 ? value.get() : null; }
    List<Uuid> dirs(int n) { return Stream.generate(this::uuid).limit(n).sorted().toList(); }

    List<Integer> ids(int least) {
        List<Integer> all = new ArrayList<>(List.of(1, 2, 3, 4));
        Collections.shuffle(all, random);
        return all.subList(0, least + below(4 - least));
    }

    void add(ApiMessage record, int version) {
        batch.add(new ApiMessageAndVersion(record, (short) version));
        MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
        delta.replay(record);
        image = delta.apply(new MetadataProvenance(offset, epoch, TIME, true));
    }

    void broker() {
        int id = 1 + below(4);
        BrokerRegistration b = image.cluster().broker(id);
        boolean hasDirs = level.isDirectoryAssignmentSupported();
        boolean cordons = level.isCordonedLogDirsSupported();
        int step = b == null ? 0 : below(9);
        if (step == 0) {
            var r = new RegisterBrokerRecord().setBrokerId(id).setBrokerEpoch(offset)
                .setIncarnationId(uuid()).setRack(maybe(() -> "rack")).setFenced(coin())
                .setLogDirs(dirs(hasDirs ? 2 : 0))
                .setCordonedLogDirs(cordons ? maybe(() -> dirs(below(2))) : null);
            r.endPoints().add(new RegisterBrokerRecord.BrokerEndpoint().setName("OUTER")
                .setHost("b" + id).setPort(40000 + id).setSecurityProtocol((short) below(4)));
            r.features().add(new RegisterBrokerRecord.BrokerFeature().setName("group.version")
                .setMaxSupportedVersion((short) 1));
            add(r, level.registerBrokerRecordVersion());
        } else if (step == 1) {
            add(new UnregisterBrokerRecord().setBrokerId(id).setBrokerEpoch(b.epoch()), 0);
        } else if (step < 4) {
            add(coin() ? new FenceBrokerRecord().setId(id).setEpoch(b.epoch())
                : new UnfenceBrokerRecord().setId(id).setEpoch(b.epoch()), 0);
        } else {
            add(new BrokerRegistrationChangeRecord().setBrokerId(id).setBrokerEpoch(b.epoch())
                .setFenced((byte) (below(3) - 1)).setInControlledShutdown((byte) (below(4) / 3))
                .setLogDirs(dirs(hasDirs ? below(2) : 0))
                .setCordonedLogDirs(cordons ? maybe(() -> dirs(below(2))) : null),
                cordons ? 3 : hasDirs ? 2 : 1);
        }
    }

    void partition(Uuid topic, int id) {
        List<Integer> replicas = ids(1);
        add(new PartitionRecord().setTopicId(topic).setPartitionId(id).setReplicas(replicas)
            .setIsr(ids(0)).setAddingReplicas(ids(0)).setRemovingReplicas(ids(0))
            .setLeader(replicas.get(0)).setLeaderEpoch(below(9)).setPartitionEpoch(below(9))
            .setLeaderRecoveryState((byte) below(2))
            .setDirectories(dirs(level.isDirectoryAssignmentSupported() ? replicas.size() : 0))
            .setEligibleLeaderReplicas(level.isElrSupported() ? maybe(() -> ids(0)) : null)
            .setLastKnownElr(level.isElrSupported() ? maybe(() -> ids(0)) : null),
            level.partitionRecordVersion());
    }

    void change(TopicImage t) {
        int id = below(t.partitions().size());
        List<Integer> replicas = maybe(() -> ids(1));
        int n = replicas != null ? replicas.size() : t.partitions().get(id).replicas.length;
        boolean moves = level.isDirectoryAssignmentSupported() && (replicas != null || coin());
        add(new PartitionChangeRecord().setTopicId(t.id()).setPartitionId(id).setReplicas(replicas)
            .setIsr(maybe(() -> ids(0))).setAddingReplicas(maybe(() -> ids(0)))
            .setRemovingReplicas(maybe(() -> ids(0))).setLeader(coin() ? -2 : below(4) - 1)
            .setLeaderRecoveryState((byte) (below(3) - 1)).setDirectories(moves ? dirs(n) : null)
            .setEligibleLeaderReplicas(level.isElrSupported() ? maybe(() -> ids(0)) : null)
            .setLastKnownElr(level.isElrSupported() ? maybe(() -> ids(0)) : null),
            level.partitionChangeRecordVersion());
    }

    void topic() {
        String name = pick("orders", "a.b", "__t", "x-1");
        TopicImage t = image.topics().getTopic(name);
        int step = below(14);
        if (t == null) {
            Uuid id = uuid();
            add(new TopicRecord().setName(name).setTopicId(id), 0);
            for (int i = below(3); i >= 0; i--) {
                partition(id, i);
            }
        } else if (step == 0) {
            add(new RemoveTopicRecord().setTopicId(t.id()), 0);
        } else if (step == 1) {
            partition(t.id(), t.partitions().size());
        } else if (step == 2 && level.isElrSupported()) {
            add(new ClearElrRecord().setTopicName(coin() ? name : ""), 0);
        } else if (step < 6) {
            setting(2, name);
        } else {
            change(t);
        }
    }

    void setting(int type, String name) {
        add(new ConfigRecord().setResourceType((byte) type).setResourceName(name)
            .setName(pick("k", "key", "a")).setValue(pick(null, "", "1", "gr\u00fcn")), 0);
    }

    void quota() {
        var r = new ClientQuotaRecord().setKey(pick("producer_byte_rate", "request_percentage"))
            .setValue(below(1000) / 10.0).setRemove(below(3) == 0);
        for (String type : pick("user", "client-id", "ip", "user,client-id", "client-id,user")
                 .split(",")) {
            r.entity().add(new ClientQuotaRecord.EntityData().setEntityType(type)
                .setEntityName(pick(null, "ann", "b/ob")));
        }
        add(r, 0);
    }

    void acl() {
        if (below(3) == 0 && !image.acls().acls().isEmpty()) {
            add(new RemoveAccessControlEntryRecord().setId(pick(image.acls().acls().keySet())), 0);
            return;
        }
        add(new AccessControlEntryRecord().setId(uuid()).setResourceType((byte) (2 + below(6)))
            .setResourceName("r").setPatternType((byte) (3 + below(2))).setHost("*")
            .setPrincipal("User:" + offset).setOperation((byte) (2 + below(14)))
            .setPermissionType((byte) (2 + below(2))), 0);
    }

    void scram() {
        String name = pick("ann", "b/ob");
        byte mechanism = (byte) (1 + below(2));
        add(below(3) == 0 ? new RemoveUserScramCredentialRecord().setName(name).setMechanism(mechanism)
            : new UserScramCredentialRecord().setName(name).setMechanism(mechanism)
                .setSalt(new byte[] {1}).setStoredKey(new byte[] {2, 3})
                .setServerKey(new byte[] {4, 5, 6}).setIterations(4096 + below(9)), 0);
    }

    void token() {
        String id = pick("t1", "t2", "t3");
        add(below(3) == 0 ? new RemoveDelegationTokenRecord().setTokenId(id)
            : new DelegationTokenRecord().setTokenId(id).setOwner("User:ann").setRequester("User:bob")
                .setRenewers(List.of("User:eve")).setIssueTimestamp(1).setMaxTimestamp(999)
                .setExpirationTimestamp(2 + below(99)), 0);
    }

    void controller() {
        int id = 7 + below(3);
        var r = new RegisterControllerRecord().setControllerId(id).setIncarnationId(uuid());
        r.endPoints().add(new RegisterControllerRecord.ControllerEndpoint().setName("CONTROLLER")
            .setHost("c" + id).setPort(9093));
        r.features().add(new RegisterControllerRecord.ControllerFeature().setName("group.version")
            .setMaxSupportedVersion((short) 1));
        add(level.isControllerUnregistrationSupported() && below(3) == 0
            ? new UnregisterControllerRecord().setControllerId(id) : r, 0);
    }

    void any() {
        int step = below(20);
        if (step < 3) {
            broker();
        } else if (step == 3) {
            setting(pick(List.of(4, 16, 32)), pick("", "1"));
        } else if (step < 6) {
            quota();
        } else if (step == 6) {
            acl();
        } else if (step == 7 && level.isScramSupported()) {
            scram();
        } else if (step == 8 && level.isDelegationTokenSupported()) {
            token();
        } else if (step == 9 && level.isControllerRegistrationSupported()) {
            controller();
        } else if (step == 10) {
            add(coin() ? new NoOpRecord() : new ProducerIdsRecord().setBrokerId(1)
                .setNextProducerId(1000 * offset), 0);
        } else if (step == 11) {
            add(new FeatureLevelRecord().setName(pick("group.version", "share.version"))
                .setFeatureLevel((short) below(2)), 0);
        } else {
            topic();
        }
    }

    void write(MemoryRecords records, int n) throws Exception {
        records.writeFullyTo(file);
        offset += n;
    }

    void flush() throws Exception {
        List<SimpleRecord> all = new ArrayList<>();
        for (ApiMessageAndVersion record : batch) {
            var sizes = new ObjectSerializationCache();
            var value = ByteBuffer.allocate(MetadataRecordSerde.INSTANCE.recordSize(record, sizes));
            MetadataRecordSerde.INSTANCE.write(record, sizes, new ByteBufferAccessor(value));
            all.add(new SimpleRecord(TIME, null, value.array()));
        }
        write(MemoryRecords.withRecords(offset, Compression.NONE, epoch,
            all.toArray(SimpleRecord[]::new)), all.size());
        batch.clear();
    }

    void elect() throws Exception {
        var voters = List.of(new LeaderChangeMessage.Voter().setVoterId(7));
        write(MemoryRecords.withLeaderChangeMessage(offset, TIME, ++epoch, ByteBuffer.allocate(256),
            new LeaderChangeMessage().setLeaderId(7).setVoters(voters).setGrantingVoters(voters)), 1);
    }

    void transaction() throws Exception {
        MetadataImage before = image;
        batch.add(new ApiMessageAndVersion(new BeginTransactionRecord().setName("t"), (short) 0));
        for (int i = 0; i < 3; i++) {
            any();
            flush();
        }
        boolean aborts = coin();
        if (aborts) {
            elect();
            image = before;
        }
        batch.add(new ApiMessageAndVersion(aborts ? new AbortTransactionRecord().setReason("r")
            : new EndTransactionRecord(), (short) 0));
    }

    void writeLog(int batches) throws Exception {
        elect();
        add(new FeatureLevelRecord().setName("metadata.version")
            .setFeatureLevel(level.featureLevel()), 0);
        for (int i = 0; i < batches; i++) {
            if (below(20) == 0 && level.isMetadataTransactionSupported()) {
                transaction();
            }
            for (int n = below(4); n >= 0; n--) {
                any();
            }
            flush();
        }
    }

    void writeSnapshot() throws Exception {
        offset = 0;
        write(MemoryRecords.withSnapshotHeaderRecord(offset, TIME, epoch, ByteBuffer.allocate(256),
            new SnapshotHeaderRecord().setLastContainedLogTimestamp(TIME)), 1);
        var writer = new RecordListWriter();
        image.write(writer, new ImageWriterOptions.Builder(level)
            .setEligibleLeaderReplicasEnabled(level.isElrSupported()).build());
        batch.addAll(writer.records());
        flush();
        write(MemoryRecords.withSnapshotFooterRecord(offset, TIME, epoch, ByteBuffer.allocate(256),
            new SnapshotFooterRecord()), 1);
    }

    static FileChannel create(Path path) throws Exception {
        return FileChannel.open(Files.write(path, new byte[0]), StandardOpenOption.WRITE);
    }

    public static void main(String[] args) throws Exception {
        Path folder = Files.createDirectories(Path.of(args[0]));
        for (String level : Arrays.copyOfRange(args, 3, args.length)) {
            var recorder = new MetadataRecorder(Long.parseLong(args[1]), Short.parseShort(level));
            try (var log = create(folder.resolve(level + ".log"));
                 var snapshot = create(folder.resolve(level + ".checkpoint"))) {
                recorder.file = log;
                recorder.writeLog(Integer.parseInt(args[2]));
                recorder.file = snapshot;
                recorder.writeSnapshot();
            }
        }
    }
}
