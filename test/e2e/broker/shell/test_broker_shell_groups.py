# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka group` and `reeve kafka txn`. The long way asks Kafka 4 the same questions."""
import collections
import contextlib
import json
import socketserver
import struct
import threading
import time

import brokers
import harness
import kwire
import pytest
from administer import acl_entry, placed_topic
from answer_cases.records import data
from answer_cases.share_groups import Member
from answers import player
from cluster import Cluster
from harness import free_port
from kshell import Shell
from kwire import batch

SETTINGS = {"offsets.topic.num.partitions": 2, "transaction.state.log.num.partitions": 2,
            "share.coordinator.state.topic.num.partitions": 1,
            "group.initial.rebalance.delay.ms": 0}
NOW = int(time.time()) * 1000
HOSTILE = "<b>\x1b[2J\n\u202e"


@pytest.fixture(scope="module", params=["reeve", *harness.long("kafka4")])
def server(request, tmp_path_factory):
    if request.param == "kafka4":
        yield request.getfixturevalue("kafka4")
        return
    b = brokers.Broker(tmp_path_factory.mktemp("groups"), **SETTINGS).start()
    yield b
    b.stop()


@pytest.fixture
def sh(server):
    return Shell(server.address)


@pytest.fixture
def p(server):
    with player(server.port) as made:
        yield made


def produce(p, topic, records, partition=0, **more):
    p.until(lambda a: not a["responses"][0]["partition_responses"][0]["error_code"], "produce", 8,
            acks=-1, timeout_ms=30000, topic_data=data(topic, records, partition), **more)


def fill(p, topic, partitions=2):
    """Each partition gets ten records, a second apart."""
    p.topic(topic, partitions)
    for i in range(partitions):
        produce(p, topic, batch([b""] * 10, times=[NOW + 1000 * n for n in range(10)]), i)


def find(p, key, key_type=0):
    return p.until(lambda a: not a["error_code"], "find_coordinator", 2, key=key,
                   key_type=key_type)["node_id"]


def commit_of(group, topic, offsets, **more):
    return {"group_id": group, "topics": [{"name": topic, "partitions": [
        {"partition_index": i, "committed_offset": at} for i, at in enumerate(offsets)]}], **more}


def commit(p, group, topic, offsets, **more):
    find(p, group)
    p.until(lambda a: not any(x["error_code"] for x in a["topics"][0]["partitions"]),
            "offset_commit", 7, **commit_of(group, topic, offsets, **more))


def join(p, group, protocol_type, assignment):
    """Makes a classic group with one member, and returns what that member commits with."""
    find(p, group)
    joined = p.until(lambda a: not a["error_code"], "join_group", 3, group_id=group,
                     session_timeout_ms=300000, rebalance_timeout_ms=30000,
                     protocol_type=protocol_type,
                     protocols=[{"name": "range", "metadata": bytes(6) + b"\xff" * 4}])
    member, generation = joined["member_id"], joined["generation_id"]
    assert not p.quiet("sync_group", 3, group_id=group, generation_id=generation, member_id=member,
                       assignments=[{"member_id": member, "assignment": assignment}])["error_code"]
    return {"member_id": member, "generation_id_or_member_epoch": generation}


def assignment_of(topic, *partitions):
    return struct.pack(f">hih{len(topic)}si{len(partitions)}ii", 0, 1, len(topic), topic.encode(),
                       len(partitions), *partitions, -1)


def describe(sh, group):
    return sh.json("group", "describe", group)["groups"][0]


def column(group, key):
    return [x[key] for x in group["partitions"]]


def listed(sh, *args):
    return {g["name"]: g for g in sh.json("group", "list", *args)["groups"]}


def rows(text):
    return [line.split() for line in text.splitlines()]


def test_the_lag_as_a_time_in_batches_of_any_size(sh, p):
    hour = 3600000
    p.topic("g-time", 3)
    now = int(time.time()) * 1000
    for i, size in enumerate([1, 3000, 40000]):
        produce(p, "g-time", batch([b"x" * size] * 2, times=[now - 9 * hour, now - i * hour]), i)
    commit(p, "g-time", "g-time", [0, 1, 1])
    g = sh.json("group", "describe", "g-time", "--time")["groups"][0]
    assert [ms // hour for ms in column(g, "lag_ms")] == [9, 1, 2]


def test_groups_of_each_kind_with_their_lag(sh, p):
    fill(p, "g-kinds", 3)
    commit(p, "g-plain", "g-kinds", [4, 10])
    commit(p, "g-classic", "g-kinds", [1, 2],
           **join(p, "g-classic", "consumer", assignment_of("g-kinds", 1, 2)))
    join(p, "g-connect", "connect", assignment_of("g-kinds", 0))
    join(p, "g-garbled", "consumer", b"\0\0\x7f\xff\xff\xff")
    p.until(lambda a: not a["error_code"], "consumer_group_heartbeat", 1, group_id="g-modern",
            member_id="m", rebalance_timeout_ms=30000, subscribed_topic_names=["g-kinds"],
            topic_partitions=[])
    sh.ok("group", "reset", "g-share", "--share", "-t", "g-kinds", "--to-offset", "3", "--execute")
    Member(p, "g-share", "s").settle(["g-kinds"], 3)

    expected = {"g-plain": ("classic", "", 0, 6), "g-classic": ("classic", "consumer", 1, 17),
                "g-connect": ("classic", "connect", 1, None),
                "g-garbled": ("classic", "consumer", 1, None),
                "g-modern": ("consumer", "consumer", 1, None), "g-share": ("share", "share", 1, 21)}
    in_list = listed(sh)
    for name, facts in expected.items():
        for g in in_list[name], describe(sh, name):
            assert (g["type"], g["protocol"], g["member_count"], g["lag"]) == facts, g
            assert not g["lag_is_partial"] and not g["error"], g

    g = describe(sh, "g-classic")
    assert column(g, "lag") == [9, 8, None]
    assert column(g, "client_id") == [None, "tester", "tester"]
    assert g["members"][0]["lag"] == 8
    assert describe(sh, "g-connect")["members"][0]["assignment"] is None
    assert describe(sh, "g-share")["members"][0]["assignment"][0]["topic"] == "g-kinds"
    assert ["g-kinds", "0", "0", "1", "10", "9", "-", "-"] in rows(
        sh.ok("group", "describe", "g-classic"))
    assert rows(sh.ok("group", "list", "-t", "g-kinds", "--by-lag"))[2] == [
        "g-classic", "classic", "Stable", "1", "17", "g-kinds"]
    assert sh.ok("group", "list", "-q", "-t", "g-kinds", "--state", "EMPTY") == "g-plain\n"
    assert "g-share" in listed(sh, "--type", "share").keys() - listed(sh, "--type", "classic")
    assert "group g-none does not exist" in sh.fails(1, "group", "describe", "g-none", "g-plain")

    for name in "g-classic", "g-modern", "g-share", "g-connect":
        reset = "group", "reset", name, "-t", "g-kinds", "--to", "latest"
        assert sh.json(*reset)["running"]
        assert "has members" in sh.fails(1, *reset, "--execute")
        assert "has members" in sh.fails(1, "group", "delete", name, "-y")
    assert listed(sh)["g-classic"]["lag"] == 17


@pytest.mark.parametrize("kind", ["classic", "share"])
def test_reset_and_delete(sh, p, tmp_path, kind):
    def reset(*args):
        before = column(describe(sh, name), "offset")
        plan = sh.json("group", "reset", name, *args)
        assert column(describe(sh, name), "offset") == before and not plan["executed"]
        done = sh.json("group", "reset", name, *args, "--execute")
        assert done["partitions"] == plan["partitions"]
        return column(describe(sh, name), "offset")

    name = f"g-reset-{kind}"
    fill(p, name)
    p.quiet("delete_records", 1, timeout_ms=30000,
            topics=[{"name": name, "partitions": [{"partition_index": 1, "offset": 2}]}])
    sh.ok("group", "reset", name, "-t", name, "--to", "latest", "--execute",
          *["--share"] * (kind == "share"))
    assert describe(sh, name)["type"] == kind
    assert reset("--to", "earliest") == [0, 2]
    assert reset("--to-time", str(NOW + 4500)) == [5, 5]
    assert reset("-t", name, "-p", "1", "--shift", "2") == [5, 7]
    saved = sh.ok("group", "reset", name, "--to", "current", "--export")
    assert saved == f"{name},0,5\n{name},1,7\n"
    assert reset("--shift", "-6") == [0, 2]
    assert reset("--to-time", str(NOW + 60000)) == [10, 10]
    assert reset("--shift", str(2**63 - 1)) == [10, 10]
    assert column(sh.json("group", "reset", name, "--to-offset", "1"), "clamped") == [False, True]
    (tmp_path / "saved.csv").write_text(saved, newline="\r\n", encoding="utf-8-sig")
    assert reset("--from-file", str(tmp_path / "saved.csv")) == [5, 7]
    assert "named twice" in sh.run("group", "reset", name, "--from-file", "-",
                                   input=saved * 2).stderr.decode()

    for code, words, args in [
            (2, "say where to", ["--to", "middle"]), (2, "say where to", []),
            (2, "one --topic", ["--to", "latest", "-p", "0"]),
            (1, "g-typo does not exist", ["--to", "latest", "-t", "g-typo"]),
            (1, "-2 does not exist", ["--to", "latest", "-t", name, "-p", "1-2"]),
            (1, "No such file", ["--from-file", str(tmp_path / "none")]),
            (1, "Is a directory", ["--from-file", str(tmp_path)])]:
        assert words in sh.fails(code, "group", "reset", name, *args, "--execute")
    assert sh.run("group", "delete", name, input="").returncode != 0
    assert column(describe(sh, name), "offset") == [5, 7]

    if kind == "classic":
        sh.ok("group", "delete-offsets", name, name, "-p", "0", "-y")
        assert column(describe(sh, name), "offset") == [7]
        assert "no offset there" in sh.fails(1, "group", "reset", name, "-t", name, "--shift", "1")
    else:
        sh.ok("group", "delete-offsets", name, name, "-y")
        assert not describe(sh, name)["partitions"]
    sh.ok("group", "delete", name, name, "-y")
    assert name not in listed(sh)
    assert "does not exist" in sh.fails(1, "group", "delete", name, "-y")


def test_odd_names_and_offsets(sh, p):
    fill(p, "g-odd")
    for name in HOSTILE, "g" * 32000:
        commit(p, name, "g-odd", [11, 3])
        g = describe(sh, name)
        assert (g["name"], g["lag"], g["lag_is_partial"]) == (name, 7, True)
        assert g["partitions"][0]["error"]["code"] == "OFFSET_OUT_OF_RANGE"
    join(p, HOSTILE, HOSTILE, b"")
    table = sh.ok("group", "list", "-t", "g-odd")
    assert len(rows(table)) == 3 and "7+?" in table
    done = sh.run("group", "describe", HOSTILE)
    assert not {"\x1b", "\u202e"} & set(table + (done.stdout + done.stderr).decode())


def plant(p, topic, n):
    """Makes n groups, and returns the lag of each."""
    fill(p, topic)
    for i in range(60):  # until each partition of the coordinators is loaded
        commit(p, f"{topic}-{i}", topic, [0])
    conn = p.conn()
    for first in range(0, n, 100):
        conn.send(*(conn.frame("offset_commit", 7, commit_of(f"{topic}-{i}", topic, [i % 10]))
                    for i in range(first, first + 100)))
        for _ in range(100):
            conn.receive()
    return {f"{topic}-{i}": 10 - i % 10 for i in range(n)}


def lags(sh, *args):
    return {name: g["lag"] for name, g in listed(sh, *args).items()}


@pytest.mark.long
def test_ten_thousand_groups(sh, p):
    expected = plant(p, "g-many", 10000)
    assert lags(sh, "-t", "g-many") == expected


class Front(socketserver.BaseRequestHandler):
    """Stands before a broker. It counts the requests, offers at most the versions of
    `server.highest`, and disconnects at those in `server.dropped`."""

    def handle(self):
        front, requests = self.server, self.request.makefile("rb")
        names = {api.key: name for name, api in kwire.tables()[1].items()}
        with kwire.Conn(front.behind) as conn, contextlib.suppress(OSError, kwire.Closed):
            while size := requests.read(4):
                frame = requests.read(int.from_bytes(size, "big"))
                key, version = struct.unpack_from(">hh", frame)
                front.seen.append(names[key])
                if names[key] in front.dropped:
                    return
                conn.send(frame)
                answer = conn.receive()
                if names[key] == "api_versions" and answer[4:6] == bytes(2):
                    layout = version, version >= 3
                    told = kwire.Reader(answer[4:], *layout).struct("api_versions_response")
                    for api in told["api_keys"]:
                        api["max_version"] = front.highest.get(names.get(api["api_key"]),
                                                               api["max_version"])
                    told["api_keys"] = [x for x in told["api_keys"] if x["max_version"] >= 0]
                    body = kwire.Writer(*layout).struct("api_versions_response", told)
                    answer = answer[:4] + body
                self.request.sendall(len(answer).to_bytes(4, "big") + answer)


@pytest.fixture
def front(make_broker):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Front) as made:
        made.address, made.behind = f"127.0.0.1:{made.server_address[1]}", free_port()
        made.seen, made.highest, made.dropped, made.daemon_threads = [], {}, (), True
        inner = f"PLAINTEXT://127.0.0.1:{free_port()}"
        make_broker(listeners=f"{inner},FRONT://127.0.0.1:{made.behind}",
                    advertised_listeners=f"{inner},FRONT://{made.address}",
                    listener_security_protocol_map="PLAINTEXT:PLAINTEXT,FRONT:PLAINTEXT",
                    **SETTINGS)
        threading.Thread(target=made.serve_forever, args=(0.02,)).start()
        yield made
        made.shutdown()


def test_batches_old_versions_and_lost_requests(front):
    def list_hastily():  # the short timeout can also hit the requests that are not dropped
        done = sh.run("group", "list", "--names", "--topic", "other", "--timeout", "500ms")
        return (b"left out" in done.stderr or b"has not answered" not in done.stderr) and done

    sh = Shell(front.address)
    with player(front.behind) as p:
        expected = plant(p, "t", 600)
    assert lags(sh) == expected
    counts = collections.Counter(front.seen)
    assert [counts[api] for api in ("list_groups", "describe_groups", "offset_fetch",
                                    "list_offsets", "find_coordinator")] == [1, 3, 3, 1, 0]

    front.highest = {"list_groups": 2, "describe_groups": 2, "offset_fetch": 4, "offset_commit": 4,
                     "list_offsets": 3, "metadata": 6, "find_coordinator": 2, "delete_groups": 1,
                     "consumer_group_describe": -1, "share_group_describe": -1,
                     "list_transactions": -1, "describe_producers": -1}  # as Kafka 2.0
    assert lags(sh) == expected
    sh.ok("group", "reset", "t-5", "--shift", "1", "--execute")
    assert describe(sh, "t-5")["lag"] == 4
    assert "does not exist" in sh.fails(1, "group", "describe", "none")
    assert "ListTransactions" in sh.fails(1, "txn", "list")
    assert "DescribeProducers" in sh.fails(1, "txn", "hanging")

    front.highest, front.dropped = {}, ["offset_fetch"]
    done = harness.poll_until(list_hastily, what="a list of the groups")
    assert (done.returncode, done.stdout) == (1, b"") and b"left out (600)" in done.stderr

    front.dropped = ["list_offsets"]
    g = describe(sh, "t-5")
    assert (column(g, "offset"), g["lag"], g["lag_is_partial"]) == ([6], None, True)


def test_hidden_topics_leave_the_others_visible(make_broker):
    def deny(resource_type, name):
        p.quiet("create_acls", 2, creations=[acl_entry(resource_type, name, "User:*", 2, 2)])

    b = make_broker(authorizer_class_name="kafka.security.authorizer.AclAuthorizer",
                    allow_everyone_if_no_acl_found="true", **SETTINGS)
    sh = Shell(b.address)
    with player(b.port) as p:
        for name in "open", "secret":
            fill(p, name)
            commit(p, "open", name, [4])
        commit(p, "secret", "open", [4])
        deny(2, "secret")
        deny(3, "secret")
        p.until(lambda a: a["groups"][0]["error_code"], "describe_groups", 5, groups=["secret"])
    assert column(describe(sh, "open"), "topic") == ["open"]
    for args in (["describe", "secret"], ["delete", "secret", "-y"],
                 ["reset", "secret", "-t", "open", "--to", "latest", "--execute"],
                 ["reset", "open", "-t", "secret", "--to", "latest", "--execute"]):
        assert "acl" in sh.fails(1, "group", *args).lower()


# ---- transactions


def begin(p, name, topic, added=True, leader=None):
    """Writes a record in a transaction. Its coordinator learns of that only if `added`."""
    find(p, name, 1)
    made = p.until(lambda a: not a["error_code"], "init_producer_id", 1, transactional_id=name,
                   transaction_timeout_ms=600000)
    who = {"producer_id": made["producer_id"], "producer_epoch": made["producer_epoch"]}
    if added:
        p.quiet("add_partitions_to_txn", 1, v3_and_below_transactional_id=name,
                v3_and_below_topics=[{"name": topic, "partitions": [0]}],
                **{f"v3_and_below_{k}": v for k, v in who.items()})
    records = batch([b"x"], attributes=0x10, time=NOW - 3600000, sequence=0,
                    producer=who["producer_id"], producer_epoch=who["producer_epoch"])
    produce(leader or p, topic, records, transactional_id=name)
    return who


def verification(p, value):
    p.quiet("incremental_alter_configs", 1, resources=[{"resource_type": 4, "configs": [
        {"name": "transaction.partition.verification.enable", "value": value}]}])


def stable_offset(p, topic):
    return p.quiet("list_offsets", 5, replica_id=-1, isolation_level=1, topics=[
        {"name": topic, "partitions": [{"timestamp": -1}]}])["topics"][0]["partitions"][0]["offset"]


def test_a_hanging_transaction_is_found_and_aborted(sh, p):
    def starts(*args):
        return [x["start_offset"] for x in sh.json("txn", *args)["producers"]]

    fill(p, "g-txn")
    verification(p, "false")
    lost = begin(p, "g-lost", "g-txn", added=False)
    verification(p, "true")
    live = begin(p, "g-live", "g-txn")
    assert stable_offset(p, "g-txn") == 10

    assert starts("producers", "g-txn") == [10, 11]
    assert starts("producers", "g-txn", "-p", "1") == []
    found = sh.json("txn", "list", "--state", "ongoing", "--producer-id", str(live["producer_id"]))
    assert [x["transactional_id"] for x in found["transactions"]] == ["g-live"]
    assert "g-live" not in sh.ok("txn", "list", "--older-than", "1h")
    assert sh.json("txn", "describe", "g-live")["topics"] == [{"topic": "g-txn", "partitions": [0]}]
    assert ["partitions", "g-txn:0"] in rows(sh.ok("txn", "describe", "g-live"))
    assert starts("hanging") == starts("hanging", "--broker", str(find(p, "g-live", 1))) == [10]
    assert starts("hanging", "--older-than", "1d") == []
    assert rows(sh.ok("txn", "hanging", "g-txn"))[1][:3] == ["g-txn", "0", str(lost["producer_id"])]

    abort = "txn", "abort", "g-txn", "-p", "0", "-y", "--start-offset"
    assert "txn terminate g-live" in sh.fails(1, *abort, "11")
    assert "no open transaction" in sh.fails(1, *abort, "9")
    assert sh.in_terminal(*abort[:-2], "--start-offset", "10", typed=b"y\n")[0] == 0
    assert stable_offset(p, "g-txn") == 11 and starts("hanging") == []

    assert "does not exist" in sh.fails(1, "txn", "terminate", "g-typo", "-y")
    assert b"Abort the open" in sh.in_terminal("txn", "terminate", "g-live", typed=b"n\n")[1]
    assert b"no transaction" in sh.in_terminal("txn", "terminate", "g-lost", typed=b"n\n")[1]
    sh.ok("txn", "terminate", "g-live", "-y")
    assert stable_offset(p, "g-txn") == 14
    assert p.quiet("end_txn", 2, transactional_id="g-live", committed=1, **live)["error_code"] == 90
    aborted = p.quiet("fetch", 4, replica_id=-1, isolation_level=1, topics=[
        {"topic": "g-txn", "partitions": [{"fetch_offset": 10, "partition_max_bytes": 9999}]}])
    assert len(aborted["responses"][0]["partitions"][0]["aborted_transactions"]) == 2


def test_what_a_stopped_broker_has_is_unknown(tmp_path):
    single = {"offsets.topic.replication.factor": 1, "transaction.state.log.replication.factor": 1,
              "transaction.state.log.min.isr": 1}
    with Cluster(tmp_path, ("broker,controller", "broker"), SETTINGS | single) as c:
        first, second = c.start().nodes
        sh = Shell(first.address)
        with player(first.port) as p, player(second.port) as q:
            p.until(lambda a: len(a["brokers"]) == 2, "metadata", 9, topics=[])
            p.quiet("create_topics", 4, timeout_ms=30000, topics=[placed_topic("t", [[1], [2]])])
            produce(p, "t", batch([b""] * 10))
            produce(q, "t", batch([b""] * 10), 1)
            near, far = sorted("ab", key=lambda name: find(p, name))
            commit(p, near, "t", [4, 5])
            commit(q, far, "t", [6, 7])
            begin(q, max("ab", key=lambda name: find(p, name, 1)), "t", leader=p)
        assert lags(sh) == {near: 12, far: 8}

        second.stop()
        with player(first.port) as p:
            p.until(lambda a: len(a["brokers"]) == 1, "metadata", 9, topics=[])
            p.until(lambda a: all(x["leader_id"] != second.id for t in a["topics"]
                                  for x in t["partitions"]), "metadata", 9, topics=None)
        found = sh.json("group", "list")
        assert "__consumer_offsets has no leader" in found["incomplete"]["message"]
        assert [(g["name"], g["lag"], g["lag_is_partial"]) for g in found["groups"]] == [
            (near, 7, True)]
        done = sh.run("group", "reset", near, "--to", "latest", "--execute", "--json")
        assert done.returncode == 1 and b"t-1 has no leader" in done.stderr
        assert column(json.loads(done.stdout), "new_offset") == [11, None]
        assert ["t", "1", "?", "5", "?", "?", "-", "-"] in rows(sh.ok("group", "describe", near))
        done = sh.run("group", "describe", far, "--timeout", "500ms")
        assert done.returncode != 0 and not done.stdout and b"not exist" not in done.stderr
        done = sh.run("txn", "hanging", "t", "-p", "0")
        assert b"cannot tell" in done.stderr and len(rows(done.stdout)) <= 1
        assert "--force" in sh.fails(1, "txn", "abort", "t", "-p", "0", "--start-offset", "10")
