# SPDX-License-Identifier: Apache-2.0
"""Features, the settings of groups, and the versions of requests that Kafka 4 has added."""
import gzip

from answer_cases.configs import APPEND, DELETE, SET, change, new, resource
from kwire import batch, record

SETTINGS = {"max.request.partition.size.limit": "6", "group.share.heartbeat.interval.ms": "6000"}
CLIENT = {"client_software_name": "a", "client_software_version": "1"}
UPGRADE, DOWNGRADE, UNSAFE_DOWNGRADE = 1, 2, 3
TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP = 2, 4, 8, 16, 32
OF_GROUP = 8  # config_source


def case_versions(p):
    """Each request and each feature on a line of its own."""
    for version in (3, 4, 5):
        answer = p.quiet("api_versions", version, **CLIENT)
        for f in answer.get("supported_features", []):
            p.put("supported " + f["name"], version, f"{f['min_version']}-{f['max_version']}")
        for f in answer.get("finalized_features", []):
            p.put("finalized " + f["name"], version,
                  f"{f['min_version_level']}-{f['max_version_level']}")
    for api in answer["api_keys"]:
        p.put(f"key {api['api_key']}", 5, f"up to {api['max_version']}")


def case_identity(p):
    cluster = p.quiet("metadata", 12, topics=[])["cluster_id"]
    for step, cluster_id, node_id in (("right", cluster, 1), ("none", None, -1),
                                      ("another cluster", "x", 1), ("another node", cluster, 2),
                                      ("only the cluster", cluster, -1),
                                      ("only the node", None, 1)):
        answer = p.quiet("api_versions", 5, on=step, cluster_id=cluster_id, node_id=node_id,
                         **CLIENT)
        p.put(step, 5, f"{answer['error_code']} {bool(answer['api_keys'])}")


def finalized(p):
    answer = p.quiet("api_versions", 4, **CLIENT)
    levels = {f["name"]: f["max_version_level"] for f in answer.get("finalized_features", [])}
    return levels, answer["finalized_features_epoch"]


def case_update(p):
    name = "transaction.version"

    def ask(step, *updates, version=2, only=0, then=None):
        before = finalized(p)[1]
        p.ask(step, "update_features", version, validate_only=only, feature_updates=[
            {"feature": feature, "max_version_level": level, "upgrade_type": kind,
             "allow_downgrade": kind != UPGRADE} for feature, level, kind in updates])
        if then is not None:
            p.until(lambda _: finalized(p)[0].get(name, 0) == then, "api_versions", 0)
            assert finalized(p)[1] > before
        p.put(step + ", then", version, str(finalized(p)[0].get(name, 0)))

    ask("the same", (name, 2, UPGRADE), version=0)
    ask("lower, as an upgrade", (name, 1, UPGRADE), version=0)
    for version in (1, 2):
        ask("none", version=version)
        ask("the same", (name, 2, UPGRADE), version=version)
        ask("lower, as an upgrade", (name, 1, UPGRADE), version=version)
        ask("lower", (name, 1, DOWNGRADE), version=version, then=1)
        ask("higher, as a downgrade", (name, 2, DOWNGRADE), version=version)
        ask("off", (name, 0, DOWNGRADE), version=version, then=0)
        ask("higher", (name, 2, UPGRADE), version=version, then=2)
        ask("unknown", ("x", 1, UPGRADE), version=version)
    ask("unknown, off", ("x", 0, DOWNGRADE))
    ask("too high", (name, 3, UPGRADE))
    ask("negative", (name, -1, DOWNGRADE))
    ask("unknown type", (name, 1, 9))
    ask("only checked", (name, 1, UNSAFE_DOWNGRADE), only=1)
    ask("one of two is wrong", (name, 1, DOWNGRADE), ("group.version", 9, UPGRADE))
    ask("twice", (name, 0, DOWNGRADE), (name, 2, UPGRADE))
    ask("streams off", ("streams.version", 0, DOWNGRADE), only=1)
    ask("streams on", ("streams.version", 1, UPGRADE), only=1)
    ask("metadata.version", ("metadata.version", 33, UPGRADE), only=1)


def own_settings(p, group):
    answer = p.quiet("describe_configs", 4, resources=[resource(GROUP, group)])
    return {c["name"]: c["value"] for c in answer["results"][0]["configs"]
            if c["config_source"] == OF_GROUP}


def alter_group(p, step, group, *changes, only=0):
    """Kafka's broker learns of a change a moment after it has answered."""
    before = own_settings(p, group)
    answer = p.ask(step, "incremental_alter_configs", 1, validate_only=only,
                   resources=[change(GROUP, group, *changes)])
    if changes and not only and not answer["responses"][0]["error_code"]:
        p.until(lambda _: own_settings(p, group) != before, "api_versions", 0)
    p.put(step + ", then", 0, str(sorted(own_settings(p, group).items())))


def case_group_defaults(p):
    """Every key of a group, one a line."""
    alter_group(p, "set", "gd", ("consumer.session.timeout.ms", SET, "50000"),
                ("share.isolation.level", SET, "read_committed"))
    answer = p.quiet("describe_configs", 4, resources=[resource(GROUP, "gd")], include_synonyms=1)
    for c in sorted(answer["results"][0]["configs"], key=lambda c: c["name"]):
        synonyms = [(s["name"], s["value"], s["source"]) for s in c["synonyms"]]
        p.put(c["name"], 4, f"{c['value']} source={c['config_source']} type={c['config_type']} "
              f"{c['read_only']} {c['is_sensitive']} {synonyms}")
    p.each("some", "describe_configs",
           resources=[resource(GROUP, "gd-none", "share.auto.offset.reset", "no.such.key")])
    p.ask("empty name", "describe_configs", 4, resources=[resource(GROUP, "")])


def case_group_values(p):
    values = {
        "consumer.session.timeout.ms": ["44999", "60001", "x", " 60000 "],
        "consumer.heartbeat.interval.ms": ["4999", "15001", "15000"],
        "consumer.assignment.interval.ms": ["-1", "15001", "0"],
        "consumer.assignor.offload.enable": ["x", "false"],
        "share.session.timeout.ms": ["44999", "60001", "50000"],
        "share.heartbeat.interval.ms": ["4999", "15001", "7000"],
        "share.record.lock.duration.ms": ["14999", "60001", "15000"],
        "share.delivery.count.limit": ["1", "11", "2"],
        "share.partition.max.record.locks": ["99", "4001", "100"],
        "share.auto.offset.reset": [
            "", "none", "EARLIEST", "earliest", "by_duration", "by_duration:", "by_duration:P",
            "by_duration:PT", "by_duration:P1DT", "by_duration:1H", "by_duration:P1H",
            "by_duration:P1W", "by_duration:-PT1H", "by_duration:PT-1S", "by_duration:PT1S1M",
            "by_duration:PT1.5H", "by_duration:PT0S", "by_duration:p2dt3h4m5.678s",
            "by_duration:PT1H-1M", "by_duration:-PT-1,5S"],
        "share.isolation.level": ["READ_COMMITTED", "x", "read_committed"],
        "share.renew.acknowledge.enable": ["no", "FALSE"],
        "errors.deadletterqueue.topic.name": ["__x", "a b", "other", "dlq.x", ""],
        "errors.deadletterqueue.copy.record.enable": ["1", "true"],
        "streams.num.standby.replicas": ["1"],
        "no.such.key": ["1"],
    }
    for key, texts in values.items():
        for text in texts:
            p.ask(f"{key}={text}", "incremental_alter_configs", 1, validate_only=1,
                  resources=[change(GROUP, "gv", (key, SET, text))])


def case_group_changes(p):
    key = "share.auto.offset.reset"
    alter_group(p, "only checked", "gc", (key, SET, "earliest"), only=1)
    alter_group(p, "set", "gc", (key, SET, "earliest"))
    alter_group(p, "another", "gc", ("share.renew.acknowledge.enable", SET, " FALSE"))
    alter_group(p, "one of two is wrong", "gc", (key, SET, "latest"), ("x", SET, "1"))
    alter_group(p, "null", "gc", (key, SET, None))
    alter_group(p, "append", "gc", (key, APPEND, "latest"))
    alter_group(p, "twice", "gc", (key, SET, "latest"), (key, SET, "latest"))
    alter_group(p, "delete", "gc", (key, DELETE, None))
    alter_group(p, "odd name", "a/b %\u00e4*", (key, SET, "earliest"))
    alter_group(p, "a dot", ".", (key, SET, "earliest"))
    p.ask("empty name", "incremental_alter_configs", 1,
          resources=[change(GROUP, "", (key, SET, "earliest"))])
    p.topic("gc")
    p.ask("a topic of the same name", "incremental_alter_configs", 1, validate_only=1,
          resources=[change(GROUP, "gc"), change(TOPIC, "gc")])
    p.ask("all", "alter_configs", 2, resources=[new(GROUP, "gc", (key, "latest"))])
    p.until(lambda _: own_settings(p, "gc") == {key: "latest"}, "api_versions", 0)
    p.ask("none", "alter_configs", 2, resources=[new(GROUP, "gc")])
    p.until(lambda _: not own_settings(p, "gc"), "api_versions", 0)


def case_list_resources(p):
    p.ask("client metrics", "list_config_resources", 0)
    for kinds in ([TOPIC], [BROKER], [BROKER_LOGGER], [CLIENT_METRICS], [GROUP], [BROKER] * 2,
                  [TOPIC, 3], []):
        p.ask(f"types {kinds}", "list_config_resources", 1, resource_types=kinds)


def case_topic_partitions(p):
    for name, n in (("tp-a", 3), ("tp-b", 2), ("tp-c", 8)):
        p.topic(name, n)

    def ask(step, *names, limit=2000, cursor=None):
        p.ask(step, "describe_topic_partitions", 0, topics=[{"name": n} for n in names],
              response_partition_limit=limit,
              cursor=cursor and {"topic_name": cursor[0], "partition_index": cursor[1]})

    ask("all")
    ask("all from a cursor", cursor=("tp-b", 1))
    ask("all from no topic", cursor=("tp-bb", 1))
    ask("all from behind the last", cursor=("z", 0))
    ask("two", "tp-b", "tp-a")
    ask("twice", "tp-b", "tp-b")
    ask("unknown and odd", "tp-none", "a b", "tp-b")
    for limit in (-1, 0, 2, 3, 4, 5):
        ask(f"limit {limit}", "tp-a", "tp-b", limit=limit)
    ask("limit before an unknown one", "tp-a", "tp-none", limit=3)
    for cursor in (("tp-a", 2), ("tp-a", 3), ("tp-a", 99), ("tp-b", 0), ("tp-a", -1), ("tp-c", 0)):
        ask(f"cursor {cursor}", "tp-a", "tp-b", cursor=cursor)


def case_newest_versions(p):
    topic_id = p.topic("nv")
    p.quiet("produce", 9, acks=-1, timeout_ms=9000, topic_data=[
        {"name": "nv", "partition_data": [{"index": 0, "records": batch([b"a"], time=1000)}]}])
    p.each("metadata", "metadata", first=12, topics=[{"name": "nv"}])
    p.each("fetch", "fetch", first=17, max_bytes=9999, topics=[
        {"topic_id": topic_id, "partitions": [{"partition": 0, "partition_max_bytes": 9999}]}])
    for time in (-7, -6, -5, -4, -1, 0):
        p.each(f"offset of time {time}", "list_offsets", first=9, replica_id=-1, timeout_ms=9000,
               topics=[{"name": "nv", "partitions": [{"partition_index": 0, "timestamp": time}]}])
    p.each("cluster", "describe_cluster", first=2, include_fenced_brokers=1)
    for replicas in ([1], [1, 2], None):
        for allowed in (0, 1):
            p.ask(f"reassign to {replicas}, change {allowed}", "alter_partition_reassignments", 1,
                  allow_replication_factor_change=allowed, topics=[
                      {"name": "nv", "partitions": [{"partition_index": 0, "replicas": replicas}]}])


def case_decompressed(p):
    p.topic("dz", max_decompressed_message_bytes=1000)
    for step, sizes in (("small", [900]), ("large", [1100]), ("two small", [900, 900]),
                        *((f"size {n}", [n]) for n in (993, 994))):
        values = [b"a" * n for n in sizes]
        plain = b"".join(record(i, v) for i, v in enumerate(values))
        for kind, records in (("plain", batch(values)),
                              ("gzip", batch(values, attributes=1, data=gzip.compress(plain)))):
            answer = p.quiet("produce", 9, acks=-1, timeout_ms=9000, topic_data=[
                {"name": "dz", "partition_data": [{"index": 0, "records": records}]}])
            p.put(f"{step} {kind}", 9, str(answer["responses"][0]["partition_responses"][0]
                                           ["error_code"]))
