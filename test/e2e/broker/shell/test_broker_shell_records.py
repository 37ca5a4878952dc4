# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka produce` and `consume`. The long way runs most tests with Apache Kafka, too."""
import base64
import contextlib
import itertools
import json
import signal
import socket
import socketserver
import struct
import subprocess
import threading

import harness
import kwire
import pytest
from brokers import kcat
from cluster import Cluster
from harness import free_port, poll_until
from kshell import INTERRUPTED, NO, NO_CONNECTION, USAGE, WAIT_S, Shell

NUMBERS = itertools.count()
T = 4_000_000_000_000  # in the future, so that no retention deletes the records
ANY_TIME = {"message.timestamp.after.max.ms": 2**62}


class Site(Shell):
    def __init__(self, server, *options):
        super().__init__(server.address, *options)
        self.server = server

    def ask(self, name, version, **values):
        return kwire.ask(self.server.port, name, version, **values)

    def topic(self, partitions=1, replicas=1, settings=None):
        name = f"records-{next(NUMBERS)}"
        configs = [{"name": k, "value": str(v)} for k, v in (settings or {}).items()]
        made = self.ask("create_topics", 4, timeout_ms=60000, topics=[
            {"name": name, "num_partitions": partitions, "replication_factor": replicas,
             "configs": configs}])
        assert made["topics"][0]["error_code"] == 0, made
        poll_until(lambda: self.run("consume", name).returncode == 0, WAIT_S)
        return name

    def put(self, topic, records, *options):
        text = "".join(json.dumps(r) + "\n" for r in records)
        assert self.json("produce", topic, *options, input=text)["written"] == len(records)

    def records(self, topic, *options):
        lines = self.ok("consume", topic, "--json", *options).encode().splitlines()
        return [json.loads(line) for line in lines]

    def kcat(self, topic, *options):
        return kcat(self.server, "-Ceq", "-t", topic, "-X", "fetch.wait.max.ms=5", *options)

    def values(self, topic, *options):
        return self.ok("consume", topic, *options).split()


@pytest.fixture(params=["broker", *harness.long("kafka4")])
def site(request):
    return Site(request.getfixturevalue(request.param))


@contextlib.contextmanager
def running(site, *args):
    with site.start(*args) as process:
        watchdog = threading.Timer(WAIT_S, process.kill)
        watchdog.start()
        try:
            yield process
        finally:
            watchdog.cancel()
            process.kill()


def feed(process, data):
    process.stdin.write(data)
    process.stdin.flush()


def lines_of(numbers):
    return "".join(f"{i}\n" for i in numbers)


def test_lines_keys_headers_and_nulls(site):
    topic = site.topic(settings=ANY_TIME)
    said = site.ok("produce", topic, "-K", r"\t", "--null", "-", "-H", "a=1=2", "-H", "a=-",
                   "--timestamp", T, input="k\tv\tw\r\n\n \n-\t\n\t-")
    assert said == f"wrote 3 records to {topic}\n"
    assert site.kcat(topic, "-f", r"%K %S %k|%s|%h %T\n").splitlines() == [
        f"{record}|a=1=2,a=NULL {T}" for record in ("1 3 k|v\tw", "-1 0 |", "0 -1 |")]
    assert site.ok("consume", topic) == "v\tw\n\nnull\n"
    assert site.ok("consume", topic, "-K", "%", "--null", "-", "-d", r"\x00") == "k%v\tw\0-%\0%-\0"
    assert site.ok("consume", topic, "-ln1") == (
        "2096-10-02T07:06:40.000\t0@0\tk\tv\tw\ta=1=2,a=null\n")
    assert site.ok("consume", topic, "-n1", "--format", "%t %T %S %k{hex} %v{base64}%%") == (
        f"{topic} {T} 3 6b dgl3%")


def test_keys_go_where_other_producers_put_them(site):
    ours, theirs = site.topic(7), site.topic(7)
    text = "".join(f"{'é' * (i % 9)}{i}:x\n" for i in range(300))
    site.ok("produce", ours, "-K:", input=text)
    kcat(site.server, "-P", "-t", theirs, "-K:", "-X", "partitioner=murmur2", stdin=text)
    placed = [sorted(site.values(t, "--format", r"%k@%p\n")) for t in (ours, theirs)]
    assert placed[0] == placed[1]
    assert len(placed[0]) == 300


@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_codecs(site, codec):
    topic, text = site.topic(), lines_of(range(20000))
    site.ok("produce", topic, "-z", codec, input=text)
    kcat(site.server, "-P", "-t", topic, "-z", codec, stdin=text)
    assert site.kcat(topic) == 2 * text
    assert site.ok("consume", topic) == 2 * text


def test_binary_data_is_put_back(site):
    source, copy, small = site.topic(3), site.topic(3), site.topic(2)
    data = bytes(range(256)) * 3900
    site.ok("produce", source, "--whole", "-p2", "-k", b"\xff", "-H", b"h=\xfe", input=data)
    site.put(source, [{"value": None, "partition": 0}, {"key": "", "value": "\0\u202e\r\n"}], "-p1")
    saved = site.ok("consume", source, "--json")
    site.ok("produce", copy, "--json", input=saved)
    assert sorted(site.ok("consume", copy, "--json").replace(copy, source).split("\n")) == sorted(
        saved.split("\n"))
    assert site.run("consume", copy, "-p2", "--format", "%k%h%v").stdout == b"\xffh=\xfe" + data
    assert base64.b64decode(site.records(copy, "-p2")[0]["value"]) == data
    assert "--repartition" in site.fails(NO, "produce", small, "--json", input=saved)
    assert site.json("produce", small, "--repartition", input=saved)["written"] == 3


def test_a_terminal_gets_no_control_characters(broker):
    site = Site(broker)
    topic = site.topic()
    site.ok("produce", topic, "--whole", "-k", "\x9b", "-H", "\a=\u202e", input=b"\x1b[2J\n\xff")
    assert site.in_terminal("consume", topic, "--format", "%k %v %h") == (
        0, rb"\xc2\x9b \x1b[2J\n\xff \x07=\xe2\x80\xae")
    code, shown = site.in_terminal("consume", topic, "--json")
    assert (code, shown.isascii(), json.loads(shown)) == (0, True, site.records(topic)[0])


def test_ranges(site):
    topic = site.topic(4, settings=ANY_TIME)
    site.put(topic, [{"value": str(i), "timestamp": T + 1000 * i,
                      "partition": 2 if i > 24 else i % 3} for i in range(40)])

    def numbers(*options):
        return [int(v) for v in site.values(topic, *options)]

    assert numbers() == numbers("--last", 99) == list(range(40))
    assert numbers("--last", 18) == list(range(22, 40))
    assert numbers("--last", 0) == numbers("--since", T + 40000) == numbers("-p3") == []
    assert numbers("--since", "2096-10-02 07:06:45", "--until", T + 9000) == [5, 6, 7, 8]
    assert numbers("--until", T + 9000, "--last", 2) == [7, 8]
    assert numbers("-p", "0,1", "-o", 7) == [21, 22, 24]
    assert numbers("-n", 2) == [0, 1]
    assert "its next record gets offset 9" in site.fails(NO, "consume", topic, "-p0", "-o10")
    site.ask("delete_records", 1, timeout_ms=60000, topics=[
        {"name": topic, "partitions": [{"partition_index": 0, "offset": 8}]}])
    done = site.run("consume", topic, "-p0", "-o3")
    assert (done.stdout, b"before offset 8 are deleted" in done.stderr) == (b"24\n", True)


def test_transactions(site):
    topic = site.topic()

    def ask(name, code_of=lambda response: response["error_code"], **values):
        def accepted():
            response = site.ask(name, 3, **values)
            return code_of(response) == 0 and response
        return poll_until(accepted, WAIT_S, name)

    ask("find_coordinator", key=topic, key_type=1)
    me = ask("init_producer_id", transactional_id=topic, transaction_timeout_ms=600000)
    who = {"transactional_id": topic, **{k: me[k] for k in ("producer_id", "producer_epoch")}}
    for i, value in enumerate([b"committed", b"aborted", b"open"]):
        ask("add_partitions_to_txn",
            lambda r: r["results_by_topic_v3_and_below"][0]["results_by_partition"][0][
                "partition_error_code"],
            v3_and_below_topics=[{"name": topic, "partitions": [0]}],
            **{f"v3_and_below_{k}": v for k, v in who.items()})
        batch = kwire.batch([value], attributes=16, producer=me["producer_id"],
                            producer_epoch=me["producer_epoch"], sequence=i, time=-1)
        ask("produce", lambda r: r["responses"][0]["partition_responses"][0]["error_code"],
            transactional_id=topic, acks=-1, timeout_ms=60000,
            topic_data=[{"name": topic, "partition_data": [{"index": 0, "records": batch}]}])
        if value != b"open":
            ask("end_txn", committed=value == b"committed", **who)
    assert site.values(topic) == ["committed", "aborted", "open"]
    assert site.values(topic, "--last", 2) == ["aborted", "open"]
    assert site.values(topic, "--committed") == ["committed"]
    assert site.values(topic, "--committed", "--last", 1) == ["committed"]
    assert site.values(topic, "-X", "isolation.level=read_committed") == ["committed"]
    assert site.ok("consume", topic, "--format", "%x,") == ",aborted,pending,"
    assert b"aborted transactions, first at offset 2" in site.run("consume", topic).stderr
    assert site.in_terminal("consume", topic) == (
        0, b"committed\n[aborted] aborted\n[pending] open\n")
    copy = site.topic()
    site.fails(NO, "produce", copy, "--json", input=site.ok("consume", topic, "--json"))
    assert site.values(copy) == site.values(topic, "--committed", "-g", topic) == ["committed"]
    with running(site, "consume", topic, "-f", "--json") as follower:
        marks = [json.loads(follower.stdout.readline()).get("aborted") for _ in range(2)]
        ask("end_txn", committed=False, **who)
        assert [*marks, json.loads(follower.stdout.readline())["aborted"]] == [None, True, True]


def test_a_slow_input_is_sent_at_once_and_followed(site):
    topic = site.topic()
    site.ok("produce", topic, input="old\nlast\n")
    with running(site, "consume", topic, "--last", 1, "-f") as reader, \
            running(site, "produce", topic) as writer:
        assert reader.stdout.readline() == b"last\n"
        for line in (b"one\n", b"two\n"):
            feed(writer, line)
            assert reader.stdout.readline() == line
        writer.send_signal(signal.SIGINT)
        assert (writer.wait(), writer.stdout.read()) == (
            INTERRUPTED, f"wrote 2 records to {topic}\n".encode())
        site.ask("create_partitions", 1, timeout_ms=60000,
                 topics=[{"name": topic, "count": 2, "assignments": None}])
        poll_until(lambda: site.run("produce", topic, "-p1", input="new").returncode == 0, WAIT_S)
        assert reader.stdout.readline() == b"new\n"
        site.ask("delete_topics", 3, topic_names=[topic], timeout_ms=60000)
        assert (reader.wait(), topic.encode() in reader.stderr.read()) == (NO, True)


def test_what_was_not_written_is_named(site):
    topic = site.topic(settings={"max.message.bytes": 2000})
    text = lines_of(range(1, 1000))
    assert site.fails(NO, "produce", topic, input=text + "x" * 2000 + "\ny\n").endswith(
        "not written: lines 1000-1001\n")
    assert site.ok("consume", topic) == text

    topic = site.topic(2, settings={"cleanup.policy": "compact"})
    records = [{"key": None if i == 3 else "k", "value": str(i), "partition": i % 2}
               for i in range(1, 7)]
    done = site.run("produce", topic, "--json", input=json.dumps(records, indent=1) + "oops")
    assert (done.returncode, json.loads(done.stdout)) == (NO, {
        "written": 4, "perhaps_written": [], "not_written": [[3, 3], [5, 5]], "unread_from": 7})
    assert b"partition 1 of topic" in done.stderr and b"INVALID_RECORD" in done.stderr
    assert b"line 32: a record must be a JSON object" in done.stderr
    assert sorted(site.values(topic)) == ["1", "2", "4", "6"]


def test_mistakes(broker):
    site = Site(broker)
    topic = site.topic()
    for command in ("produce", "consume", "produce"):
        assert "topic absent does not exist" in site.fails(NO, command, "absent", input="x")
        assert "has no partition 1" in site.fails(NO, command, topic, "-p1", input="x")
    said = site.fails(NO, "produce", topic, "-K:", input="a:1\nb\nc:3\n")
    assert 'line 2: the key separator ":" is missing' in said
    assert "not written: any input from line 2 on" in said
    assert "UTF-16" in site.fails(NO, "produce", topic, input="x".encode("utf-16"))
    for wrong in (["produce", "-Ha"], ["produce", "-zxz"], ["produce", "--json", "-K:"],
                  ["produce", "-d", ""], ["consume", "--format", "%"],
                  ["consume", "-o1", "--last=1"], ["consume", "-f", "--until=1h"],
                  ["consume", "--since=1h", "--until=2h"]):
        site.fails(USAGE, *wrong, topic)
    assert site.values(topic) == ["1"]


class Lossy(socketserver.BaseRequestHandler):
    """Passes requests on to a broker, and disconnects instead of some responses to Produce.
    It refuses the first InitProducerId, as a broker of Apache Kafka does after its start."""

    def handle(self):
        def frame(file):
            size = file.read(4)
            return size and size + file.read(struct.unpack(">i", size)[0])

        with contextlib.suppress(OSError), self.request.makefile("rb") as requests, \
                socket.create_connection(("127.0.0.1", self.server.target)) as broker, \
                broker.makefile("rb") as responses:
            while request := frame(requests):
                broker.sendall(request)
                response = frame(responses)
                if request[4:6] == b"\0\0" and next(self.server.losses):
                    return
                if request[4:6] == b"\0\x16" and next(self.server.ids) == 0:
                    response = response[:13] + b"\0\x0e" + response[15:]
                self.request.sendall(response)


def test_lost_responses(make_broker):
    with socketserver.ThreadingTCPServer(("127.0.0.1", free_port()), Lossy) as relay:
        address = f"127.0.0.1:{relay.server_address[1]}"
        broker = make_broker(advertised_listeners=f"PLAINTEXT://{address}")
        relay.target, relay.losses = broker.port, itertools.cycle([True, False])
        relay.ids = itertools.count()
        threading.Thread(target=relay.serve_forever, args=[0.01], daemon=True).start()
        try:
            site = Site(broker, "-b", address)
            topic, text = site.topic(), lines_of(range(30000))
            site.ok("produce", topic, input=text)
            assert site.ok("consume", topic) == text
            relay.losses = itertools.repeat(True)
            with running(site, "produce", topic, "--json") as writer:
                feed(writer, b'{"value": "a"} {"value": "b"}')
                poll_until(lambda: site.values(topic, "-o", 30000), WAIT_S)
                while writer.poll() is None:
                    writer.send_signal(signal.SIGINT)
                    with contextlib.suppress(subprocess.TimeoutExpired):
                        writer.wait(0.1)
                assert b"perhaps written: records 1-2" in writer.stderr.read()
            assert site.values(topic, "-o", 30000) == ["a", "b"]
        finally:
            relay.shutdown()


def test_leaders_are_killed(tmp_path):
    with Cluster(tmp_path, properties={"min.insync.replicas": 2}) as cluster:
        site = Site(cluster.start().wait_brokers_known().nodes[0], "--timeout=2m")
        topic, sent = site.topic(6, replicas=3), 0

        def is_in_sync():
            found = site.ask("metadata", 4, topics=[{"name": topic}])["topics"][0]
            return all(len(p["isr_nodes"]) == 3 for p in found["partitions"])

        with running(site, "produce", topic, "-K:") as writer, \
                running(site, "consume", topic, "-f", "-K:") as reader:
            for victim in cluster.nodes[1:]:
                for part in range(4):
                    lines = lines_of(f"{i % 50}:{i}" for i in range(sent, sent + 9000))
                    feed(writer, lines.encode())
                    sent += 9000
                    if part == 1:
                        victim.kill()
                if victim is not cluster.nodes[-1]:
                    victim.start()
                    poll_until(is_in_sync, WAIT_S)
            writer.stdin.close()
            assert writer.wait() == 0, writer.stderr.read()
            followed = [reader.stdout.readline().decode().strip() for _ in range(sent)]
        expected = [f"{key}:{i}" for key in range(50) for i in range(key, sent, 50)]
        for got in (followed, site.values(topic, "-K:")):
            assert sorted(got, key=lambda line: int(line.split(":")[0])) == expected


@pytest.mark.long
def test_a_broker_that_restarts_and_hangs(make_broker):
    site = Site(make_broker())
    topic = site.topic()
    with running(site, "consume", topic, "-f", "--timeout=8s") as reader, \
            running(site, "produce", topic) as writer:
        feed(writer, b"before\n")
        assert reader.stdout.readline() == b"before\n"
        site.server.kill()
        feed(writer, b"after\n")
        assert writer.stderr.readline().startswith(b"retrying")
        site.server.start()
        assert reader.stdout.readline() == b"after\n"
        site.server.process.send_signal(signal.SIGSTOP)
        assert reader.wait() == NO_CONNECTION
        assert f"partition 0 of topic {topic}".encode() in reader.stderr.read()


@pytest.mark.long
def test_a_leader_that_hangs_is_replaced(tmp_path):
    with Cluster(tmp_path) as cluster:
        site = Site(cluster.start().wait_brokers_known().nodes[0], "--timeout=12s")
        topic = site.topic(3, replicas=3)
        with running(site, "produce", topic, "--json") as writer, \
                running(site, "consume", topic, "-f") as reader:
            for value in "ab":
                records = [{"value": value, "partition": p} for p in range(3)]
                feed(writer, json.dumps(records).encode())
                assert [reader.stdout.readline().decode() for _ in range(3)] == 3 * [f"{value}\n"]
                cluster.nodes[2].process.send_signal(signal.SIGSTOP)
            writer.stdin.close()
            assert writer.wait() == 0
        assert sorted(site.values(topic)) == list("aaabbb")
