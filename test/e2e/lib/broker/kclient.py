# SPDX-License-Identifier: Apache-2.0
"""A small client on kwire.py. It finds leaders and coordinators, and retries as real clients do.
It reads and writes only partition 0 of a topic."""
import time

import kwire
from administer import acl_entry
from answer_cases.records import TRANSACTIONAL
from harness import poll_until

WAIT_S = 30
GROUP_KEY, TXN_KEY = 0, 1
TOPIC, BROKER, CLIENT_METRICS, GROUP = 2, 4, 16, 32  # the resources of settings
ANY, LITERAL, PREFIXED, READ, ALLOW, ACCEPT, SCRAM_SHA_256 = 1, 3, 4, 3, 3, 1, 1
DENY = 2
ALL_ACLS = {"resource_type_filter": ANY, "pattern_type_filter": ANY, "operation": ANY,
            "permission_type": ANY}
RETRIABLE = {
    "CONCURRENT_TRANSACTIONS", "COORDINATOR_LOAD_IN_PROGRESS", "COORDINATOR_NOT_AVAILABLE",
    "LEADER_NOT_AVAILABLE", "NOT_CONTROLLER", "NOT_COORDINATOR", "NOT_ENOUGH_REPLICAS",
    "NOT_ENOUGH_REPLICAS_AFTER_APPEND", "NOT_LEADER_OR_FOLLOWER", "OFFSET_NOT_AVAILABLE",
    "REQUEST_TIMED_OUT", "UNKNOWN_TOPIC_ID", "UNKNOWN_TOPIC_OR_PARTITION", "UNSTABLE_OFFSET_COMMIT"}


def errors(value, key=""):
    """The names of all errors in a response."""
    if isinstance(value, dict):
        return set().union(*(errors(v, k) for k, v in value.items()))
    if isinstance(value, list):
        return set().union(*map(errors, value))
    return {kwire.error_names()[value]} if key.endswith("error_code") and value else set()


def offsets(topic, offset):
    return [{"name": topic, "partitions": [{"partition_index": 0, "committed_offset": offset}]}]


class Client:
    """Each request has a connection of its own."""

    def __init__(self, brokers, name="tester", clock=time.time):
        self.brokers, self.name, self.clock, self.turn = brokers, name, clock, 0

    def wait(self, check, what):
        return poll_until(check, WAIT_S, lambda: "\n".join(
            [*(b.log(2000) for b in self.brokers), str(what() if callable(what) else what)]))

    def ask(self, request, version, to=None, accept=(), **values):
        """Repeats a request until port to() responds with no other error than those to accept."""
        def attempt():
            nonlocal last
            try:
                port = (to or self.anybody)()
                with kwire.Conn(port, self.name, 4 * WAIT_S) as conn:
                    last = conn.ask(request, version, values)
            except (ConnectionError, kwire.Closed) as why:
                last = repr(why)
                self.turn += 1
                return False
            found = errors(last) - set(accept)
            assert found <= RETRIABLE, f"{request} gets {found}: {last}"
            self.turn += bool(found)
            return not found

        last = None
        self.wait(attempt, lambda: f"{request} gets {last}")
        return last

    def anybody(self):
        """The same broker until a request fails, so that the client sees its own changes."""
        return self.brokers[self.turn % len(self.brokers)].port

    def coordinator(self, key, kind=GROUP_KEY):
        return lambda: self.ask("find_coordinator", 1, key=key, key_type=kind)["port"]

    def leader(self, topic, index=0):
        def find():
            found = self.ask("metadata", 4, topics=[{"name": topic}],
                             allow_auto_topic_creation=False)
            return next((b["port"] for b in found["brokers"]
                         for p in found["topics"][0]["partitions"]
                         if (p["partition_index"], p["leader_id"]) == (index, b["node_id"])), None)
        return lambda: self.wait(find, f"a leader of {topic}")

    # -- topics and records

    def create(self, topic, settings=None, accept=()):
        self.ask("create_topics", 4, accept=accept, timeout_ms=WAIT_S * 1000, topics=[{
            "name": topic, "num_partitions": 1, "replication_factor": len(self.brokers),
            "configs": [{"name": k, "value": v} for k, v in (settings or {}).items()]}])

    def topic_id(self, topic, accept=()):
        return self.ask("metadata", 12, accept=accept, topics=[{"name": topic}],
                        allow_auto_topic_creation=False)["topics"][0]["topic_id"]

    def producer(self, transactional_id=None):
        """Returns the fields that name it in requests."""
        to = transactional_id and self.coordinator(transactional_id, TXN_KEY)
        got = self.ask("init_producer_id", 4, to, transactional_id=transactional_id,
                       transaction_timeout_ms=900000)
        return {"transactional_id": transactional_id, "producer_id": got["producer_id"],
                "producer_epoch": got["producer_epoch"]}

    def produce(self, topic, value, me, sequence=0, version=8, topic_id=bytes(16)):
        """Returns the offset. From version 12 on, a transaction is one of version 2."""
        name = me["transactional_id"]
        if name and version < 12:
            self.ask("add_partitions_to_txn", 3, self.coordinator(name, TXN_KEY),
                     v3_and_below_topics=[{"name": topic, "partitions": [0]}],
                     **{"v3_and_below_" + k: v for k, v in me.items()})
        records = kwire.batch([value.encode()], attributes=TRANSACTIONAL if name else 0,
                              time=int(self.clock() * 1000), sequence=sequence,
                              producer=me["producer_id"], producer_epoch=me["producer_epoch"])
        got = self.ask("produce", version, self.leader(topic), acks=-1, timeout_ms=10000,
                       transactional_id=name, topic_data=[{
                           "name": topic, "topic_id": topic_id,
                           "partition_data": [{"index": 0, "records": records}]}])
        return got["responses"][0]["partition_responses"][0]["base_offset"]

    def end_transaction(self, me, commits=True, version=3):
        self.ask("end_txn", version, self.coordinator(me["transactional_id"], TXN_KEY),
                 committed=commits, **me)

    # -- groups

    def ask_group(self, request, version, group, **values):
        return self.ask(request, version, self.coordinator(group), group_id=group, **values)

    def commit(self, group, topic, offset, me=None):
        """With a producer, the offset is a part of its transaction."""
        if me:
            self.ask("add_offsets_to_txn", 3, self.coordinator(me["transactional_id"], TXN_KEY),
                     group_id=group, **me)
            self.ask_group("txn_offset_commit", 3, group, topics=offsets(topic, offset), **me)
        else:
            self.ask_group("offset_commit", 7, group, topics=offsets(topic, offset))

    def committed(self, group, topic, stable=False):
        got = self.ask_group("offset_fetch", 7, group, require_stable=stable,
                             topics=[{"name": topic, "partition_indexes": [0]}])
        return got["topics"][0]["partitions"][0]["committed_offset"]

    def join_classic(self, group):
        """Returns the fields that name the group's only member."""
        got = self.ask_group("join_group", 3, group, session_timeout_ms=900000,
                             rebalance_timeout_ms=60000, protocol_type="tests",
                             protocols=[{"name": "any", "metadata": b"wish"}])
        me = {"member_id": got["member_id"], "generation_id": got["generation_id"]}
        self.ask_group("sync_group", 2, group, **me,
                       assignments=[{"member_id": got["member_id"], "assignment": b"work"}])
        return me

    def heartbeat(self, kind, group, epoch, **values):
        """For the only member of a group of the kind "consumer" or "share"."""
        return self.ask_group(f"{kind}_group_heartbeat", 1, group, member_id="A" * 21 + "Q",
                              member_epoch=epoch, **values)

    def join(self, kind, group, topic):
        """Returns the member's epoch when it has its partitions."""
        def is_assigned():
            if (got["assignment"] or {}).get("topic_partitions"):
                return True
            return got.update(self.heartbeat(kind, group, got["member_epoch"]))

        more = {"rebalance_timeout_ms": 60000, "topic_partitions": []} if kind == "consumer" else {}
        got = self.heartbeat(kind, group, 0, subscribed_topic_names=[topic], **more)
        self.wait(is_assigned, got)
        return got["member_epoch"]

    def accept_one(self, group, topic):
        """Takes the next record of a share group, and returns its offset."""
        def ask(request, epoch, batches=(), **values):
            return conn.ask(request, 1, {
                "group_id": group, "member_id": "A" * 21 + "Q", "share_session_epoch": epoch,
                "topics": [{"topic_id": topic_id, "partitions": [
                    {"partition_index": 0, "acknowledgement_batches": batches}]}], **values})

        def acquire():
            got = ask("share_fetch", 0, max_wait_ms=5000, min_bytes=1, max_bytes=1000,
                      max_records=1, batch_size=1)
            return [r["first_offset"] for t in got["responses"] for p in t["partitions"]
                    for r in p["acquired_records"]]

        topic_id = self.topic_id(topic)
        with kwire.Conn(self.leader(topic)(), self.name) as conn:
            offset = self.wait(acquire, f"a record for {group}")[0]
            assert not errors(ask("share_acknowledge", -1, [
                {"first_offset": offset, "last_offset": offset, "acknowledge_types": [ACCEPT]}]))
        return offset

    # -- settings and rights; the value None deletes

    def configure(self, kind, name, key, value):
        self.ask("incremental_alter_configs", 1, resources=[{
            "resource_type": kind, "resource_name": name,
            "configs": [{"name": key, "value": value, "config_operation": int(value is None)}]}])

    def settings(self, kind, name, key):
        """The values that the brokers have."""
        resources = [{"resource_type": kind, "resource_name": name, "configuration_keys": [key]}]
        responses = [self.ask("describe_configs", 1, lambda b=b: b.port, resources=resources)
                     for b in self.brokers]
        return {c["value"] for r in responses for c in r["results"][0]["configs"]}

    def share_from_the_start(self, group):
        key = "share.auto.offset.reset"
        self.configure(GROUP, group, key, "earliest")
        self.wait(lambda: self.settings(GROUP, group, key) == {"earliest"}, key)

    def allow(self, user, topic, pattern=LITERAL):
        self.ask("create_acls", 1, creations=[
            acl_entry(TOPIC, topic, f"User:{user}", READ, ALLOW, pattern)])

    def set_quota(self, entity, rate):
        self.ask("alter_client_quotas", 0, entries=[{
            "entity": [{"entity_type": k, "entity_name": v} for k, v in entity.items()],
            "ops": [{"key": "producer_byte_rate", "value": rate or 0, "remove": rate is None}]}])

    def set_password(self, user, salted):
        one = {"name": user, "mechanism": SCRAM_SHA_256}
        self.ask("alter_user_scram_credentials", 0, deletions=[] if salted else [one], upsertions=[
            {**one, "iterations": 4096, "salt": b"salt", "salted_password": salted}] * bool(salted))
