# SPDX-License-Identifier: Apache-2.0
"""Metadata, and requests that create, grow and delete topics."""
NOT_THERE = b"\1" * 16
ODD_NAMES = ["", ".", "..", "a b", "a/b", "ä", "a" * 249, "a" * 250, "a\0b", "a,b", "a:b",
             "A.b_c-9"]


def names(*all_names):
    return [{"name": n} for n in all_names]


def new(name, partitions=1, factor=1, **more):
    return {"name": name, "num_partitions": partitions, "replication_factor": factor, **more}


def case_metadata(p):
    p.topic("md", 2)
    p.each("known", "metadata", topics=names("md"))
    p.each("unknown", "metadata", topics=names("md-none"), allow_auto_topic_creation=0, first=4)
    p.each("known and unknown, rights", "metadata", topics=names("md", "md-none"), first=8,
           allow_auto_topic_creation=0, include_topic_authorized_operations=1,
           include_cluster_authorized_operations=1)
    p.each("no topics", "metadata", topics=[], first=1)
    p.each("twice", "metadata", topics=names("md", "md"), allow_auto_topic_creation=0, first=4)
    for name in ODD_NAMES:
        p.ask(f"name {name[:20]!r} {len(name)}", "metadata", 4, topics=names(name),
              allow_auto_topic_creation=0)


def case_metadata_by_id(p):
    known = p.topic("md-id")
    for version in (10, 11, 12):
        p.ask("known id", "metadata", version, topics=[{"topic_id": known, "name": None}],
              allow_auto_topic_creation=0)
        p.ask("unknown id", "metadata", version, topics=[{"topic_id": NOT_THERE, "name": None}],
              allow_auto_topic_creation=0)
        p.ask("id and name", "metadata", version, topics=[{"topic_id": known, "name": "md-id"}],
              allow_auto_topic_creation=0)
        p.ask("neither id nor name", "metadata", version, topics=[{"name": None}],
              allow_auto_topic_creation=0)
        p.ask("an id and a name", "metadata", version, allow_auto_topic_creation=0,
              topics=[{"topic_id": known, "name": None}, {"name": "md-id"}])


def case_deleted_and_named(p):
    p.topic("gone")
    p.ask("deleted", "delete_topics", 1, topic_names=["gone"], timeout_ms=30000)
    p.ask("named", "metadata", 1, topics=names("gone"))


def case_created_by_use(p):
    answer = p.until(lambda a: not a["topics"][0]["error_code"], "metadata", 8,
                     topics=names("by-use"))
    p.put("answer", 8, str(len(answer["topics"][0]["partitions"])))
    p.ask("internal name", "metadata", 4, topics=names("__transaction_state"),
          allow_auto_topic_creation=0)


def case_create(p):
    p.each("a topic", "create_topics", timeout_ms=30000, topics=lambda v: [new(f"ct-{v}", 2)])
    p.each("which is there", "create_topics", timeout_ms=30000, topics=[new("ct-1")])
    p.each("defaults", "create_topics", first=4, timeout_ms=30000,
           topics=lambda v: [new(f"ct-default-{v}", -1, -1)])
    p.each("defaults in an old version", "create_topics", last=3, timeout_ms=30000,
           topics=lambda v: [new(f"ct-old-{v}", -1, -1)])
    p.each("only checked", "create_topics", first=1, timeout_ms=30000, validate_only=1,
           topics=[new("ct-check", 3), new("ct-1"), new("ct-check2", 0)])
    p.each("configuration", "create_topics", timeout_ms=30000, topics=lambda v: [
        new(f"ct-conf-{v}", configs=[{"name": "retention.ms", "value": "1000"}])])
    for partitions, factor in ((0, 1), (-2, 1), (1, 0), (1, 2), (1, -2), (0, 0), (1, 32767)):
        p.ask(f"{partitions} partitions, factor {factor}", "create_topics", 5, timeout_ms=30000,
              topics=[new("ct-bad", partitions, factor)])
    for name in ODD_NAMES:
        p.ask(f"name {name[:20]!r} {len(name)}", "create_topics", 5, timeout_ms=30000,
              validate_only=1, topics=[new(name)])
    p.ask("names that metrics cannot tell apart", "create_topics", 5, timeout_ms=30000,
          topics=[new("ct_1")])
    p.ask("twice", "create_topics", 5, timeout_ms=30000,
          topics=[new("ct-twice"), new("ct-twice", 2), new("ct-once")])
    p.ask("none", "create_topics", 5, timeout_ms=30000, topics=[])
    p.ask("internal", "create_topics", 5, timeout_ms=30000, validate_only=1,
          topics=[new("__cluster_metadata")])


def assign(*replicas, first=0):
    return [{"partition_index": first + i, "broker_ids": list(r)} for i, r in enumerate(replicas)]


def case_create_assigned(p):
    def ask(step, name, assignments, partitions=-1, factor=-1):
        p.ask(step, "create_topics", 5, timeout_ms=30000,
              topics=[new(name, partitions, factor, assignments=assignments)])
    ask("right", "ca-1", assign([0], [0]))
    ask("with a number", "ca-2", assign([0], [0]), partitions=2)
    ask("with a factor", "ca-2", assign([0], [0]), factor=1)
    ask("unknown broker", "ca-3", assign([5]))
    ask("broker twice", "ca-4", assign([0, 0]))
    ask("no broker", "ca-5", assign([]))
    ask("unequal", "ca-6", assign([0], [0, 1]))
    ask("begins at 1", "ca-7", assign([0], first=1))
    ask("partition twice", "ca-8", assign([0]) + assign([0]))
    ask("negative partition", "ca-9", assign([0], first=-1))


def case_create_configured(p):
    for key, value in (("retention.ms", "abc"), ("retention.ms", None), ("retention.ms", ""),
                       ("retention.ms", " 5 "), ("retention.ms", "-2"), ("no.such.key", "1"),
                       ("cleanup.policy", "compact,delete"), ("cleanup.policy", "Compact"),
                       ("cleanup.policy", ""), ("cleanup.policy", "compact, delete"),
                       ("compression.type", "zstd"), ("compression.type", "ZSTD"),
                       ("compression.type", "brotli"), ("min.insync.replicas", "0"),
                       ("segment.bytes", "13"), ("segment.bytes", "1.5"),
                       ("preallocate", "TRUE"), ("preallocate", "yes"),
                       ("min.cleanable.dirty.ratio", "1.1"), ("max.message.bytes", "+5"),
                       ("retention.bytes", "9223372036854775808"),
                       ("remote.storage.enable", "true"),
                       ("message.format.version", "2.8"), ("compression.gzip.level", "5"),
                       ("compression.gzip.level", "11"), ("compression.zstd.level", "3"),
                       ("compression.lz4.level", "0"),
                       ("leader.replication.throttled.replicas", "*"),
                       ("leader.replication.throttled.replicas", "0"),
                       ("message.timestamp.difference.max.ms", "5"),
                       ("message.downconversion.enable", "false"),
                       ("local.retention.ms", "-2"), ("unclean.leader.election.enable", "true")):
        p.ask(f"{key}={value}", "create_topics", 5, timeout_ms=30000, validate_only=1,
              topics=[new("cc", configs=[{"name": key, "value": value}])])
    p.ask("a key twice", "create_topics", 5, timeout_ms=30000, validate_only=1, topics=[
        new("cc", configs=[{"name": "retention.ms", "value": v} for v in ("1", "2")])])


def case_delete(p):
    for version in range(6):
        p.topic(f"dt-{version}")
        p.ask("a topic", "delete_topics", version, timeout_ms=30000,
              topic_names=[f"dt-{version}", "dt-none"])
    for version in (1, 4, 5):
        p.ask("none", "delete_topics", version, timeout_ms=30000, topic_names=[])
        p.ask("twice", "delete_topics", version, timeout_ms=30000, topic_names=["dt-x", "dt-x"])
    p.ask("odd name", "delete_topics", 4, timeout_ms=30000, topic_names=["a b"])


def case_delete_by_id(p):
    known = p.topic("dti")
    p.topic("dti-2")
    p.ask("unknown id", "delete_topics", 6, timeout_ms=30000,
          topics=[{"topic_id": NOT_THERE, "name": None}])
    p.ask("both", "delete_topics", 6, timeout_ms=30000, topics=[{"topic_id": known, "name": "dti"}])
    p.ask("neither", "delete_topics", 6, timeout_ms=30000, topics=[{"name": None}])
    p.ask("id", "delete_topics", 6, timeout_ms=30000, topics=[{"topic_id": known, "name": None}])
    p.ask("name", "delete_topics", 6, timeout_ms=30000, topics=[{"name": "dti-2"}])


def case_grow(p):
    p.topic("gr", 2)

    def ask(step, version, name, count, **more):
        only = more.pop("only", 0)
        p.ask(step, "create_partitions", version, timeout_ms=30000, validate_only=only,
              topics=[{"name": name, "count": count, "assignments": None, **more}])
    for version in range(4):
        ask("more", version, "gr", 3 + version)
        ask("only checked", version, "gr", 20, only=1)
        ask("fewer", version, "gr", 2)
        ask("as many", version, "gr", 3 + version)
        ask("no such topic", version, "gr-none", 2)
    ask("none", 1, "gr", 0)
    ask("negative", 1, "gr", -1)
    ask("assigned", 1, "gr", 8, assignments=[{"broker_ids": [0]}] * 2)
    ask("too few assigned", 1, "gr", 10, assignments=[{"broker_ids": [0]}])
    ask("too many assigned", 1, "gr", 9, assignments=[{"broker_ids": [0]}] * 2)
    ask("unknown broker", 1, "gr", 9, assignments=[{"broker_ids": [7]}])
    ask("two brokers", 1, "gr", 9, assignments=[{"broker_ids": [0, 1]}])
    ask("no broker", 1, "gr", 9, assignments=[{"broker_ids": []}])
    ask("an empty list", 1, "gr", 9, assignments=[])
    p.ask("twice", "create_partitions", 1, timeout_ms=30000, topics=[
        {"name": "gr", "count": 30, "assignments": None}] * 2)
    p.ask("no topics", "create_partitions", 1, timeout_ms=30000, topics=[])


def case_cluster(p):
    p.each("cluster", "describe_cluster", last=1)
    p.each("with rights", "describe_cluster", last=1, include_cluster_authorized_operations=1)
    for kind in (0, 2, 3):
        p.ask(f"endpoint type {kind}", "describe_cluster", 1, endpoint_type=kind)
    p.each("folders of no topic", "describe_log_dirs", topics=[], last=3)
    p.each("folders of unknown topics", "describe_log_dirs", last=3,
           topics=[{"topic": "none", "partitions": [0]}])
