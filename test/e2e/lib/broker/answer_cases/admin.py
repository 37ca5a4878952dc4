# SPDX-License-Identifier: Apache-2.0
"""What administrators ask: access rights, quotas, credentials, elections and reassignments, on a
broker without access control."""
from answer_cases.records import producer_id, put
from kwire import batch

ANY, ALL = 1, 2


def case_acls(p):
    every = {"resource_type_filter": ANY, "resource_name_filter": None,
             "pattern_type_filter": ANY, "principal_filter": None, "host_filter": None,
             "operation": ANY, "permission_type": ANY}
    one = {"resource_type": 2, "resource_name": "t", "resource_pattern_type": 3,
           "principal": "User:a", "host": "*", "operation": 3, "permission_type": 3}
    old = {"pattern_type_filter": 3}
    for version in range(4):
        p.ask("describe", "describe_acls", version, **every | (old if not version else {}))
        p.ask("create", "create_acls", version, creations=[one])
        p.ask("delete", "delete_acls", version, filters=[every | (old if not version else {})])
    p.ask("create none", "create_acls", 1, creations=[])
    p.ask("delete none", "delete_acls", 1, filters=[])
    p.ask("unknown operation", "describe_acls", 1, **every | {"operation": 0})
    p.ask("unknown type", "create_acls", 1, creations=[one | {"resource_type": 0}])


def case_tokens(p):
    p.each("create", "create_delegation_token", renewers=[], max_lifetime_ms=-1)
    p.each("renew", "renew_delegation_token", hmac=b"abc", renew_period_ms=1)
    p.each("expire", "expire_delegation_token", hmac=b"abc", expiry_time_period_ms=1)
    p.each("describe", "describe_delegation_token", owners=None)


def entity(**names):
    return [{"entity_type": k.replace("_", "-"), "entity_name": v} for k, v in names.items()]


def case_quotas(p):
    def alter(step, who, *ops, only=0, version=1):
        p.ask(step, "alter_client_quotas", version, validate_only=only, entries=[
            {"entity": who, "ops": [{"key": k, "value": v, "remove": r} for k, v, r in ops]}])

    def show(step, strict, *components, version=1):
        p.ask(step, "describe_client_quotas", version, strict=strict, components=[
            {"entity_type": t, "match_type": m, "match": w} for t, m, w in components])
    rate = "consumer_byte_rate"
    for version in (0, 1):
        show("nothing is set", 0, version=version)
        alter("set", entity(user="a"), (rate, 1000.0, 0), version=version)
        show("all", 0, version=version)
        alter("remove", entity(user="a"), (rate, 0.0, 1), version=version)
        show("removed", 0, version=version)
    alter("only checked", entity(user="a"), (rate, 1000.0, 0), only=1)
    alter("unknown key", entity(user="a"), ("no_such_rate", 1.0, 0))
    alter("wrong key for an address", entity(ip="127.0.0.1"), (rate, 1.0, 0))
    alter("address", entity(ip="127.0.0.1"), ("connection_creation_rate", 10000.0, 0))
    alter("no address", entity(ip="no address"), ("connection_creation_rate", 1.0, 0))
    alter("unknown type", entity(planet="x"), (rate, 1.0, 0))
    alter("nobody", [], (rate, 1.0, 0))
    alter("half a byte", entity(user="a"), (rate, 0.5, 0))
    alter("half a percent", entity(user="a"), ("request_percentage", 200.5, 0))
    alter("negative", entity(user="a"), (rate, -1.0, 0))
    alter("zero", entity(user="a"), (rate, 0.0, 0))
    alter("user and address", entity(user="a", ip="127.0.0.1"), (rate, 1.0, 0))
    alter("type twice", entity(user="a") + entity(user="b"), (rate, 1.0, 0))
    alter("defaults", entity(user=None), (rate, 7000.0, 0))
    alter("client", entity(client_id="c"), ("producer_byte_rate", 8e9, 0), (rate, 9e9, 0))
    alter("user and client", entity(user="a b/ä", client_id="c"), (rate, 6e9, 0))
    alter("user and any client", entity(user="a", client_id=None), (rate, 5e9, 0))
    alter("empty name", entity(user=""), (rate, 5e9, 0))
    show("all", 0)
    show("users", 0, ("user", 2, None))
    show("users alone", 1, ("user", 2, None))
    show("user a", 0, ("user", 0, "a"))
    show("default user", 1, ("user", 1, None))
    show("user and client", 1, ("user", 2, None), ("client-id", 0, "c"))
    show("clients", 0, ("client-id", 2, None))
    show("addresses", 0, ("ip", 2, None))
    show("nobody, strictly", 1)
    show("unknown type", 0, ("planet", 2, None))
    show("empty type", 0, ("", 2, None))
    show("type twice", 0, ("user", 2, None), ("user", 0, "a"))
    show("address and user", 0, ("user", 2, None), ("ip", 2, None))
    show("unknown match", 0, ("user", 7, "a"))
    show("exact null", 0, ("user", 0, None))
    show("any with a name", 0, ("user", 2, "a"))
    p.ask("a client twice", "alter_client_quotas", 1, entries=[
        {"entity": entity(client_id="c"), "ops": [{"key": rate, "value": v}]} for v in (1e9, 2e9)])
    p.ask("none", "alter_client_quotas", 1, entries=[])
    # The next cases are to go on at full speed.
    for who in (entity(user="a"), entity(ip="127.0.0.1"), entity(user=None), entity(client_id="c"),
                entity(user="a b/ä", client_id="c"), entity(user="a", client_id=None)):
        for key in (("connection_creation_rate",) if "ip" in str(who) else
                    (rate, "producer_byte_rate", "request_percentage")):
            p.quiet("alter_client_quotas", 1, entries=[
                {"entity": who, "ops": [{"key": key, "value": 0.0, "remove": 1}]}])


def case_credentials(p):
    def upsert(step, **more):
        one = {"name": "sa", "mechanism": 1, "iterations": 4096, "salt": b"salt",
               "salted_password": b"x" * 32}
        p.ask(step, "alter_user_scram_credentials", 0, upsertions=[one | more])

    def show(step, *users):
        p.ask(step, "describe_user_scram_credentials", 0,
              users=[{"name": u} for u in users] or None)
    show("nobody")
    show("unknown", "sa")
    upsert("new")
    upsert("second mechanism", mechanism=2, salted_password=b"x" * 64)
    upsert("unknown mechanism", mechanism=3)
    upsert("few iterations", iterations=4095)
    upsert("many iterations", iterations=16385)
    upsert("no name", name="")
    upsert("empty salt", salt=b"")
    upsert("empty password", salted_password=b"")
    show("all")
    show("some", "sa", "sb")
    show("twice", "sa", "sa")
    show("no name", "")
    p.ask("describe an empty list", "describe_user_scram_credentials", 0, users=[])

    def delete(step, *pairs):
        p.ask(step, "alter_user_scram_credentials", 0,
              deletions=[{"name": n, "mechanism": m} for n, m in pairs])
    delete("unknown user", ("sx", 1))
    delete("unknown mechanism", ("sa", 0))
    delete("twice", ("sa", 1), ("sa", 1))
    delete("both", ("sa", 1), ("sa", 2))
    delete("gone", ("sa", 1))
    p.ask("nothing", "alter_user_scram_credentials", 0)


def case_elect(p):
    p.topic("el", 2)
    for version in range(3):
        for kind in (0, 1, 5):
            p.ask(f"type {kind}", "elect_leaders", version, election_type=kind, timeout_ms=10000,
                  topic_partitions=[{"topic": "el", "partitions": [0, 1]}])
        p.ask("unknown", "elect_leaders", version, timeout_ms=10000, topic_partitions=[
            {"topic": "el", "partitions": [7]}, {"topic": "el-none", "partitions": [0]}])
        p.ask("all", "elect_leaders", version, timeout_ms=10000, topic_partitions=None)
        p.ask("none", "elect_leaders", version, timeout_ms=10000, topic_partitions=[])


def case_reassign(p):
    p.topic("re", 2)

    def alter(step, replicas, topic="re", partition=0):
        p.ask(step, "alter_partition_reassignments", 0, timeout_ms=10000, topics=[
            {"name": topic, "partitions": [{"partition_index": partition, "replicas": replicas}]}])
    alter("as it is", [0])
    alter("cancel", None)
    alter("unknown broker", [7])
    alter("unknown and known broker", [0, 7])
    alter("no broker", [])
    alter("twice", [0, 0])
    alter("negative", [-1])
    alter("unknown topic", [0], "re-none")
    alter("cancel for an unknown topic", None, "re-none")
    alter("unknown partition", [0], partition=9)
    alter("negative partition", [0], partition=-1)
    p.ask("none", "alter_partition_reassignments", 0, timeout_ms=10000, topics=[])
    p.ask("a partition twice", "alter_partition_reassignments", 0, timeout_ms=10000, topics=[
        {"name": "re", "partitions": [{"partition_index": 0, "replicas": [0]}] * 2}])

    def show(step, topics):
        p.ask(step, "list_partition_reassignments", 0, timeout_ms=10000, topics=topics)
    show("all", None)
    show("none", [])
    show("one", [{"name": "re", "partition_indexes": [0, 9]}])
    show("unknown topic", [{"name": "re-none", "partition_indexes": [0]}])


def case_folders(p):
    """A partition in a folder of log.dirs. There is one."""
    p.topic("fo")
    folder = p.quiet("describe_log_dirs", 1, topics=None)["results"][0]["log_dir"]

    def move(step, path, topic="fo", partition=0, version=1):
        p.ask(step, "alter_replica_log_dirs", version, dirs=[
            {"path": path, "topics": [{"name": topic, "partitions": [partition]}]}])
    for version in range(3):
        move("where it is", folder, version=version)
        move("unknown folder", "/no/such/folder", version=version)
        move("no path", "folder", version=version)
        move("unknown topic", folder, "fo-none", version=version)
        move("unknown partition", folder, partition=9, version=version)
    p.ask("none", "alter_replica_log_dirs", 1, dirs=[])


def case_features(p):
    p.each("none", "update_features", feature_updates=[])
    p.each("unknown", "update_features", feature_updates=[{"feature": "x", "max_version_level": 1}])


def case_producers(p):
    p.topic("dp")
    p.ask("none", "describe_producers", 0, topics=[{"name": "dp", "partition_indexes": [0, 5]}])
    p.ask("unknown topic", "describe_producers", 0,
          topics=[{"name": "dp-none", "partition_indexes": [0]}])
    put(p, "a batch", "dp",
        batch([b"a", b"b"], producer=producer_id(p), producer_epoch=0, sequence=0, time=1000))
    p.ask("one", "describe_producers", 0, topics=[{"name": "dp", "partition_indexes": [0]}])
