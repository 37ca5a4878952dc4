# SPDX-License-Identifier: Apache-2.0
"""Objects of each kind are created and deleted, always with new names. Afterwards the nodes have
the same znodes and files, and no more open files or memory. `pytest -s` shows the growth."""
import itertools
import json
import os
import pathlib
import re
import socket
import struct
import subprocess
from collections import Counter

import harness
import kclient
import kshell
import kwire
import pytest
import timeouts
from brokers import preloading
from cluster import Cluster, kraft_defaults

PREFIXED = 4
EXPIRY_MS = 1000
ROUNDS_MOST = 12
# The cluster keeps two znodes for each broker id, by which it judges a disk that returns.
PAST_OF_BROKERS = ("/admin/reeve_generations/", "/cluster/stamps/")
PAST_BYTES = 1024
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS", "auto.create.topics.enable": "false",
    "broker.session.timeout.ms": 60000, "broker.suspicion.timeout.ms": 0,
    "transactional.id.expiration.ms": EXPIRY_MS, "producer.id.expiration.ms": EXPIRY_MS,
    "log.retention.check.interval.ms": 200, "offsets.retention.check.interval.ms": 200,
    "log.index.interval.bytes": 2**30,  # the indexes of a segment grow in memory until it is full
    "events.category.bytes": 4096,  # so that the timeline reaches its bound in the first rounds
    "self.healing.interval.ms": 100,  # and self-healing writes its znode before them
    "group.consumer.assignment.interval.ms": 0, "group.share.assignment.interval.ms": 0}
numbers = itertools.count(100)


def delete_group(k, name):
    k.ask("delete_groups", 1, k.coordinator(name), groups_names=[name])


def topics_and_partitions(_, k, name):
    k.create(name, {"retention.ms": "1000000", "file.delete.delay.ms": "100"})
    k.ask("create_partitions", 1, timeout_ms=60000, topics=[{"name": name, "count": 2}])
    k.produce(name, "x", k.producer())
    k.commit("stays", name, 1)
    k.ask("delete_topics", 4, timeout_ms=60000, topic_names=[name])


def classic_groups(_, k, name):
    k.commit(name, "t", 1)
    k.ask_group("leave_group", 1, name, member_id=k.join_classic(name)["member_id"])
    delete_group(k, name)


def consumer_groups(_, k, name):
    k.commit(name, "t", 1)
    k.join("consumer", name, "t")
    k.heartbeat("consumer", name, -1)
    delete_group(k, name)


def share_groups(_, k, name):
    k.share_from_the_start(name)
    k.join("share", name, "t")
    assert k.accept_one(name, "t") == 0
    k.heartbeat("share", name, -1)
    delete_group(k, name)
    k.configure(kclient.GROUP, name, "share.auto.offset.reset", None)


def offsets(_, k, name):
    k.commit(name, "t", 1)
    k.ask_group("offset_delete", 0, name,
                topics=[{"name": "t", "partitions": [{"partition_index": 0}]}])


def transactional_ids(_, k, name):
    try:
        k.produce("t", "x", me := k.producer(name))
    except AssertionError as why:  # on a busy machine the id can expire before its first use
        if "INVALID_PRODUCER_ID_MAPPING" not in str(why):
            raise
    else:
        k.commit("stays", "t", 1, me)
        k.end_transaction(me)


def producers(_, k, name):
    k.produce("t", name, k.producer())


def acls(_, k, name):
    for pattern in kclient.LITERAL, PREFIXED:
        k.allow(name, name, pattern)
    got = k.ask("delete_acls", 1, filters=[{**kclient.ALL_ACLS, "resource_name_filter": name}])
    assert len(got["filter_results"][0]["matching_acls"]) == 2


def quotas(_, k, name):
    for entity in {"user": name}, {"client-id": name}, {"user": name + "2", "client-id": name}:
        k.set_quota(entity, 1e6)
        k.set_quota(entity, None)


def scram_users(_, k, name):
    k.set_password(name, bytes(32))
    k.set_password(name, None)


def settings(_, k, name):
    for where in ((kclient.TOPIC, "t", "max.message.bytes"),
                  (kclient.BROKER, "", "message.max.bytes"),
                  (kclient.GROUP, name, "consumer.session.timeout.ms")):
        k.configure(*where, str(50000 + next(numbers) % 10000))
        k.configure(*where, None)


def connections(_, k, name):
    """They end after a response, before it, and in the middle of a request."""
    for broker in k.brokers:
        with kwire.Conn(broker.port, name) as conn:
            conn.ask("api_versions", 3, {"client_software_name": name,
                                         "client_software_version": "1"})
        with kwire.Conn(broker.port, name) as conn:
            conn.send(conn.frame("metadata", 1, {}))
        with kwire.Conn(broker.port, name) as conn:
            conn.socket.sendall(struct.pack(">ih", 10000, 0))


def brokers(c, k, _):
    node = c.add("broker", next(numbers)).start()
    c.wait_brokers_known()  # it becomes a member when it sees its own registration
    node.stop()
    c.nodes.remove(node)
    c.settle()
    k.ask("unregister_broker", 0, broker_id=node.id)


KINDS = [topics_and_partitions, classic_groups, consumer_groups, share_groups, offsets,
         transactional_ids, producers, acls, quotas, scram_users, settings, connections, brokers]


@pytest.fixture(scope="module")
def c(tmp_path_factory):
    folder = tmp_path_factory.mktemp("soak")
    launcher = preloading("heap", folder)
    with Cluster(folder, properties=kraft_defaults() | SETTINGS) as cluster:
        for node in cluster.nodes:
            node.launcher = [*launcher, f"HEAP_PORT={node.port}",
                             "GLIBC_TUNABLES=glibc.malloc.tcache_count=0"]
        cluster.start().settle()
        k = kclient.Client(cluster.live())
        k.create("t")
        producers(cluster, k, "first")
        yield cluster
        cluster.stop()


def heap(node):
    with socket.socket(type=socket.SOCK_DGRAM) as s:
        s.settimeout(kshell.WAIT_S)
        s.sendto(b"?", ("127.0.0.1", node.port))
        return struct.unpack("N", s.recv(8))[0]


def names(c):
    """Counts the znodes and the entries of the log directories. Numbers and ids do not matter."""
    tree = subprocess.run([kshell.BIN, "snapshot", "--replay", "--json",
                           pathlib.Path(c.leader().data, "reeve-quorum", "version-2")],
                          capture_output=True, check=False).stdout
    paths = [*(znode["path"] for znode in json.loads(tree)["nodes"]),
             *(name for n in c.nodes for name in os.listdir(n.data))]
    return Counter(re.sub(r"\d[^/]*", "*", p) for p in paths if not p.startswith(PAST_OF_BROKERS))


def unexpired(k):
    """The groups, transactional ids and producers that are going to expire."""
    def listed(request, key):
        return [x for b in k.brokers for x in k.ask(request, 0, lambda b=b: b.port)[key]]

    (topic,) = k.ask("describe_producers", 0, k.leader("t"),
                     topics=[{"name": "t", "partition_indexes": [0]}])["topics"]
    return [*(g for g in listed("list_groups", "groups") if g["group_id"] != "stays"),
            *listed("list_transactions", "transaction_states"),
            *topic["partitions"][0]["active_producers"]]


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(("objects", "bytes_each"), [
    (8, 1000), pytest.param(200, 32, marks=pytest.mark.long)], ids=["short", "long"])
def test_nothing_is_left(c, kind, objects, bytes_each):
    """Buffers and the quorum's recent transactions grow up to a bound. So memory may grow in the
    first rounds, whereas a leak grows in each."""
    def use(count):
        for _ in range(count):
            k.name = f"soak{next(numbers):0100}"
            kind(c, k, k.name)
        k.wait(lambda: not unexpired(k), lambda: unexpired(k))

    def left():  # each node may write a checkpoint for the first time
        return {name: n for name, n in (names(c) - known).items()
                if n > len(c.nodes) or name.startswith("/") or "soak" in name}

    def held():
        return [(heap(n), len(os.listdir(f"/proc/{n.process.pid}/fd"))) for n in c.nodes]

    def is_level(now, *earlier):
        return any(abs(now[0] - size) <= objects * bytes_each and now[1] <= files
                   for size, files in earlier)

    k = kclient.Client(c.live())
    bytes_each += PAST_BYTES if kind is brokers else 0
    use(1)  # this creates internal topics and the parents of znodes
    c.settle()
    known, samples, growing = names(c), [held()], range(len(c.nodes))
    for _ in range(ROUNDS_MOST):
        use(objects)
        with timeouts.verdict():
            harness.poll_until(lambda: not left(), 10, left, 0.5)
        samples.append(held())
        print(f"{kind.__name__}: bytes and open files of each node: {samples[-1]}")
        growing = [i for i in growing if not is_level(*(s[i] for s in reversed(samples)))]
        if not growing:
            return
    pytest.fail(f"the nodes still grow after {ROUNDS_MOST} rounds")
