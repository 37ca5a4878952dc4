# SPDX-License-Identifier: Apache-2.0
"""Records with schemas, and those of internal topics, in the shell and the console."""
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import urllib.request
import uuid

import kafka_env
import kshell
import pytest
from brokers import kcat
from certificates import Authority
from console_client import Browser
from harness import free_port, lacking, poll_until
from kshell import WAIT_S, Shell
from schema_registry import Registry, framed, sized, zigzag

NUMBERS = itertools.count()
TYPES = "type.googleapis.com/"
SERIALIZERS = ["confluent-kafka[avro,protobuf,json]==2.16.2", "grpcio-tools"]


def record(name, **fields):
    return {"type": "record", "name": name,
            "fields": [{"name": k, "type": v} for k, v in fields.items()]}


def logical(kind, name, /, **more):
    return {"type": kind, "logicalType": name, **more}


def new_topic(broker, values=(), **more):
    topic, shell = f"schemas-{next(NUMBERS)}", Shell(broker.address)
    shell.ok("topic", "create", topic)
    poll_until(lambda: shell.run("consume", topic).returncode == kshell.OK, WAIT_S)
    shell.ok("produce", topic, "--json", input="".join(
        json.dumps({"value": v.hex(), "value_encoding": "hex", **more}) + "\n" for v in values))
    return topic


def consume(broker, topic, *options):
    lines = Shell(broker.address).ok("consume", topic, "--json", *options).split("\n")
    return [json.loads(line) for line in lines[:-1]]


def decoded(broker, url, topic, *settings):
    """Returns the JSON or the message of each value."""
    options = [x for s in (f"schema.registry.url={url}", *settings) for x in ("-X", s)]
    values = [r["value_decoded"] for r in consume(broker, topic, "--decode", *options)]
    return [v.get("error") or v["json"] for v in values]


@pytest.fixture
def registry():
    with Registry() as r:
        yield r


def test_avro(broker, registry):
    registry.add({"type": "enum", "name": "a.b.Size", "symbols": ["S", "L"]}, subject="a/size")
    registry.add(record("a.b.Item", size="Size"), subject="item", references=["a/size"])
    money = logical("bytes", "decimal", precision=40, scale=3)
    cases = [
        ("long", zigzag(-2**63), -2**63),
        ({"type": "string", "doc": "\0"}, sized('\0ä"'.encode()), '\0ä"'),
        (record("Empty"), b"", {}),
        (record("my-db.Row", **{"groß?": "boolean"}), b"\1", {"groß?": True}),
        (record("List", n="int", next=["null", "List"]), zigzag(1, 1, 2, 0),
         {"n": 1, "next": {"n": 2, "next": None}}),
        (record("c.Item", x="a.b.Item", y={"type": "a.b.Size"}), zigzag(1, 0),
         {"x": {"size": "L"}, "y": "S"}),
        (["a.b.Size", "a.b.Item"], zigzag(1, 1), {"a.b.Item": {"size": "L"}}),
        (["null", "int", "string"], zigzag(1, 5), {"int": 5}),
        ({"type": "array", "items": "bytes"}, zigzag(-1, 1, 0, 1, 1, 0, 0), ["", "AA=="]),
        ({"type": "map", "values": "int"}, b"\2\2k\4\0", {"k": 2}),
        (record("R", v=money), sized(b"\xff"), {"v": "-0.001"}),
        (record("R", v=money), sized((10**30).to_bytes(16)), {"v": f"{10**27}.000"}),
        (logical("fixed", "decimal", name="F", size=2, precision=5), b"\x80\0", "-32768"),
        (logical("fixed", "uuid", name="F", size=16), bytes(16), str(uuid.UUID(int=0))),
        (logical("fixed", "duration", name="F", size=12), b"\1\0\0\0" * 3, "P1M1DT0.001S"),
        (logical("long", "timestamp-millis"), zigzag(-1), "1969-12-31T23:59:59.999Z"),
        (logical("long", "timestamp-millis"), zigzag(2**63 - 1), 2**63 - 1),
        (logical("long", "local-timestamp-nanos"), zigzag(1), "1970-01-01T00:00:00.000000001"),
        (logical("int", "date"), zigzag(19782), "2024-02-29"),
    ]
    topic = new_topic(broker, [framed(registry.add(schema, references=["item", "a/size"]), data)
                               for schema, data, _ in cases] * 20)
    assert decoded(broker, registry.url, topic) == [shown for *_, shown in cases] * 20
    assert len(registry.requests) == len(cases) + 2


def any_field(name):
    url = (TYPES + name).encode()
    return b"\n%c\n%c%b\x12\2\x08\7" % (len(url) + 6, len(url), url)


def test_protobuf(broker, registry):
    registry.add("package geo; message P { optional int32 x = 1; }", "PROTOBUF", "geo/p.proto")
    number = registry.add("""syntax = "proto3";
        import "geo/p.proto"; import "confluent/meta.proto"; import "google/type/date.proto";
        import "google/protobuf/timestamp.proto"; import "google/protobuf/any.proto";
        message A { fixed64 the_id = 1 [(confluent.field_meta) = {doc: "x"}, debug_redact = true];
                    optional int32 absent = 2; }
        message B {
            map<string, int32> m = 1;
            message C { geo.P p = 1; google.protobuf.Timestamp at = 2; google.type.Date on = 3; }
        }
        message D {
            repeated MEntry m = 1;
            message MEntry { option map_entry = true; string key = 1; int32 value = 2; }
        }
        message E { .google.protobuf.Any a = 1; }""", "PROTOBUF", references=["geo/p.proto"])
    cases = [
        (b"\0", {"the_id": "0"}),
        (b"\0\x09" + b"\xff" * 8, {"the_id": str(2**64 - 1)}),
        (b"\0\x18\1", {"the_id": "0", "@unknown_bytes": 2}),
        (zigzag(1, 2) + b"\n\5\n\1k\x10\2", {"m": {"k": 2}}),
        (zigzag(2, 1, 1) + b"\n\2\x08\7\x12\2\x08\1",
         {"p": {"x": 7}, "at": "1970-01-01T00:00:01Z"}),
        (zigzag(2, 1, 0) + b"\x1a\2\x10\5", {"on": {"year": 0, "month": 5, "day": 0}}),
        (zigzag(1, 3) + any_field("geo.P"), {"a": {"@type": f"{TYPES}geo.P", "x": 7}}),
        (zigzag(1, 3) + any_field("other"),
         {"a": {"type_url": f"{TYPES}other", "value": "CAc="}}),
        (zigzag(2, 1, 1) + b"\x12\7\x08\x80\x80\x80\x80\x80\x20",
         {"at": {"seconds": str(2**40), "nanos": 0}}),
    ]
    topic = new_topic(broker, [framed(number, data) for data, _ in cases])
    assert decoded(broker, registry.url, topic) == [shown for _, shown in cases]
    guid = b"\1" + uuid.UUID(int=number).bytes + zigzag(1, 1)
    topic = new_topic(broker, [b""], headers=[
        {"key": "__value_schema_id", "value": guid.hex(), "value_encoding": "hex"}])
    assert decoded(broker, registry.url, topic) == [{"m": {}}]
    old = registry.add("""message P { optional P p = 1; optional group G = 2 {} extensions 3; }
        extend P { optional int32 e = 3; }""", "PROTOBUF")
    topic = new_topic(broker, [framed(old, b"\0\n\4\x13\x14\x18\1")])
    assert decoded(broker, registry.url, topic) == [{"p": {}, "@unknown_bytes": 4}]


def test_decoded_records_are_copied_exactly(broker, registry):
    value = framed(registry.add("{}", "JSON"), b'{\n "n": 123456789012345678901234, "n": "\\" }"}')
    topic, copy = new_topic(broker, [value], key="\0\0\0\7"), new_topic(broker)
    shell = Shell(broker.address, "-X", f"schema.registry.url={registry.url}")
    options = ["--decode", "--key-as", "int32"]
    assert shell.ok("consume", topic, *options, "--format", "%k %v") == (
        '7 {"n":123456789012345678901234,"n":"\\" }"}')
    assert shell.run("consume", topic).stdout == value + b"\n"
    shell.ok("produce", copy, "--json", input=shell.ok("consume", topic, "--json", *options))
    assert consume(broker, copy) == [{**r, "topic": copy} for r in consume(broker, topic)]


def test_a_bad_record_or_schema_costs_no_other_record(broker, registry):
    add = registry.add
    text, proto = add("string"), add("message A { required int32 a = 1; }", "PROTOBUF")
    chain = add(record("L", next=["null", "L"]))
    cases = [
        (9999, b"", "has no schemas/ids/9999"),
        (text, b"\4a", "do not fit"),
        (text, b"\6a", "do not fit"),
        (text, b"\2ab", "bytes remain"),
        (text, zigzag(2**40), "do not fit"),
        (add({"type": "enum", "name": "E", "symbols": ["A"]}), zigzag(-1), "do not fit"),
        (chain, b"\2" * 100 + b"\0", "too deeply"),
        (chain, b"\2" * 400000, "malformed, or needs more"),
        (add({"type": "array", "items": "null"}), zigzag(2**60), "schema"),
        (add("Nothing"), b"", "cannot be read"),
        (add("{", "AVRO"), b"", "cannot be read"),
        (add("int", references=["gone"]), b"", "has no subjects/gone"),
        (add("<a/>", "XML"), b"", "no schema of a known type"),
        (add("message {", "PROTOBUF"), b"\0", "line 1"),
        (add('import "loop"; message A { optional B b = 1; }', "PROTOBUF", "loop", ["loop"]), b"\0",
         "cannot be read"),
        (proto, b"\0", "they are no A"),
        (proto, zigzag(1, 1), "no message with these indexes"),
        (proto, zigzag(1, -1), "indexes of the message are malformed"),
        (add("{}", "JSON"), b'1},{"a":2', "do not fit"),
    ]
    topic = new_topic(broker, [v for number, data, _ in cases
                               for v in (framed(number, data), framed(text, b"\2a"))])
    shown = decoded(broker, registry.url, topic)
    assert shown[1::2] == ["a"] * len(cases)
    for (*_, words), message in zip(cases, shown[::2], strict=True):
        assert words in message
        assert message.count("Cannot read string") <= 1  # nothing remains of an earlier message


def test_the_registry_has_logins_and_tls(broker, tmp_path):
    ca = Authority(tmp_path)
    with Registry("Basic YTpiQGM=", certificate=ca.issue("r", ["127.0.0.1"]), trust=ca.trust) as r:
        topic = new_topic(broker, [framed(r.add("int"), b"\2")])
        tls = [f"schema.registry.ssl.keystore.location={ca.issue('client')}",
               f"schema.registry.ssl.truststore.location={ca.trust}"]
        down = f"https://127.0.0.1:{free_port()}"
        assert decoded(broker, f"{down}, {r.url}/", topic, *tls,
                       "basic.auth.user.info=a:b@c") == [1]
        assert decoded(broker, r.url.replace("//", "//a:b%40c@"), topic, *tls) == [1]
        [message] = decoded(broker, r.url.replace("//", "//a:secret@"), topic, *tls)
        assert "needs another login" in message
        assert "secret" not in message
        assert "certificate" in decoded(broker, r.url, topic, tls[0])[0]
        assert "must be http://" in decoded(broker, r.url.partition("//")[2], topic)[0]


def test_the_shell_runs_without_the_decoder(broker, registry, tmp_path, monkeypatch):
    topic = new_topic(broker, [framed(registry.add("int"), b"\2")])
    monkeypatch.setattr(kshell, "BIN", shutil.copy(kshell.BIN, tmp_path))
    assert "install the package reeve-decode" in decoded(broker, registry.url, topic)[0]


def test_internal_topics(make_broker):
    b = make_broker(offsets_topic_num_partitions=1, transaction_state_log_num_partitions=1,
                    transaction_state_log_replication_factor=1, transaction_state_log_min_isr=1,
                    group_initial_rebalance_delay_ms=0)
    topic = new_topic(b)
    kcat(b, "-P", "-t", topic, "-X", "transactional.id=pay", stdin="a\n")
    kcat(b, "-G", "bills", "-X", "auto.offset.reset=earliest", "-c", "1", topic)
    shell = Shell(b.address)
    shell.ok("group", "reset", "mails", "--topic", topic, "--to-offset", 1, "--execute")

    def has(name, **fields):
        return any(fields.items() <= (r["key_decoded"]["json"] | r["value_decoded"]["json"]).items()
                   for r in consume(b, name, "--decode"))

    assert has("__consumer_offsets", type="offset_commit", group="mails", topic=topic, offset=1)
    assert has("__consumer_offsets", type="group_metadata", protocol="range")
    assert has("__transaction_state", transactional_id="pay", transaction_status="Ongoing",
               transaction_partitions=[{"topic": topic, "partition_ids": [0]}])


def children_of(broker):
    found = []
    for path in pathlib.Path("/proc").glob("[0-9]*/status"):
        with contextlib.suppress(OSError):
            if f"PPid:\t{broker.process.pid}\n".encode() in path.read_bytes():
                found.append(path)
    return found


def test_the_console_outlives_its_decoder_and_a_registry_that_hangs(make_broker, registry):
    port = free_port()
    b = make_broker(console_listener=f"http://127.0.0.1:{port}",
                    console_schema_registry_url=registry.url,
                    console_schema_registry_basic_auth_user_info="a:b@c")
    registry.authorization = "Basic YTpiQGM="

    def ask(topic):
        conn = http.client.HTTPConnection("127.0.0.1", port, timeout=WAIT_S)
        conn.request("GET", f"/console/api/records?topic={topic}", headers={"X-Reeve-Console": "1"})
        return contextlib.closing(conn)

    def shown(topic):
        with ask(topic) as conn:
            return json.load(conn.getresponse())["records"][0]["value_decoded"]

    known, other = (new_topic(b, [framed(registry.add("long"), zigzag(2**62 + 1))]) for _ in "ab")
    right = {"format": "avro", "schema": "1", "text": str(2**62 + 1)}
    assert children_of(b) == []
    poll_until(lambda: shown(known) == right, WAIT_S)
    [child] = children_of(b)
    assert "Seccomp:\t2" in child.read_text()
    os.kill(int(child.parent.name), signal.SIGKILL)
    poll_until(lambda: "State:\tZ" in child.read_text(), WAIT_S)
    registry.may_respond.clear()
    registry.requests.clear()
    assert shown(known) == right
    [child] = children_of(b)
    with ask(other):
        poll_until(lambda: registry.requests, WAIT_S)
        assert len(consume(b, other)) == 1
        b.stop()
    assert not child.exists()


def search(browser, topic, text):
    offsets, where = [], {}
    while True:
        page = browser.get("search", topic=topic, text=text, **where)
        offsets += [r["offset"] for r in page["records"]]
        if not page["has_next"]:
            return offsets
        where = {"next": page["next"]}


def test_a_search_in_the_console_misses_no_decoded_record(make_broker, registry):
    port = free_port()
    b = make_broker(console_listener=f"http://127.0.0.1:{port}",
                    console_schema_registry_url=registry.url)
    browser, number = Browser(port).ready(), registry.add("long")
    sought = framed(number, zigzag(4711))
    header = {"key": "__value_schema_id", "value": sought[:5].hex(), "value_encoding": "hex"}
    plain = {"key": "k", "value": "v", "headers": [{"key": "a header", "value": "of no schema"}]}
    for last in ({"value": sought.hex(), "value_encoding": "hex"},
                 {"key": sought.hex(), "key_encoding": "hex", "value": "v"},
                 {"value": sought[5:].hex(), "value_encoding": "hex", "headers": [header]}):
        topic = new_topic(b)
        Shell(b.address).ok("produce", topic, "--json",
                            input="".join(json.dumps(r) + "\n" for r in (plain, plain, last)))
        assert search(browser, topic, "4711") == [2]
    # Each record of a few bytes has 600 KB of JSON.
    wide = registry.add({"type": "array", "items": record("R", **{"n" * 20000: "long"})})
    topic = new_topic(b, [framed(wide, zigzag(30, *[4711 * (i % 2)] * 30, 0)) for i in range(64)])
    assert search(browser, topic, "4711") == list(range(1, 64, 2))


@pytest.mark.long
def test_a_registry_that_hangs_is_asked_once(broker, registry):
    topic = new_topic(broker, [framed(number + 1, b"") for number in range(2000)])
    registry.may_respond.clear()
    assert ["timed out" in m for m in decoded(broker, registry.url, topic)] == [True] * 2000
    assert len(registry.requests) == 1


@pytest.mark.long
def test_many_schemas_and_damaged_records(broker, registry):
    rng = random.Random(1)
    schema = record("R", s="string", m={"type": "map", "values": "bytes"}, next=["null", "R"])
    good = b"\2a\2\2k\2\0\0\2\0\0\0"
    values = []
    for _ in range(600):
        number = registry.add({**schema, "doc": "x" * 20000})
        bad = bytes(rng.randrange(256) >> rng.randrange(8) if rng.random() < 0.2 else c
                    for c in good)
        values += [framed(number, bad), framed(number, good)]
    right = {"s": "a", "m": {"k": "AA=="}, "next": {"s": "", "m": {}, "next": None}}
    assert decoded(broker, registry.url, new_topic(broker, values))[1::2] == [right] * 600


def serialize(broker, url, place, folder):
    """Returns a topic with the records of serializers.py, and their JSON."""
    home = kafka_env.cache_dir() / "confluent-serializers"
    with open(f"{home}.lock", "w", encoding="ascii") as lock:
        os.lockf(lock.fileno(), os.F_LOCK, 0)
        if not home.exists() and subprocess.call([sys.executable, "-m", "pip", "install", "--quiet",
                                                  "--no-compile", "--target", home, *SERIALIZERS]):
            lacking("cannot install confluent-kafka")
    topic = new_topic(broker)
    lines = subprocess.check_output(
        [sys.executable, "-S", pathlib.Path(__file__).with_name("serializers.py"), broker.address,
         url, topic, place], cwd=folder, env={"PYTHONPATH": home}, timeout=WAIT_S).splitlines()
    assert len(lines) == 7
    return topic, [json.loads(line) for line in lines]


@pytest.mark.long
@pytest.mark.parametrize("place", ["prefix", "header"])
def test_records_of_confluents_serializers(broker, registry, place, tmp_path):
    topic, right = serialize(broker, registry.url, place, tmp_path)
    assert decoded(broker, registry.url, topic) == right


@contextlib.contextmanager
def karapace(broker, folder):
    port, config = free_port(), folder / "karapace.json"
    url = f"http://127.0.0.1:{port}"
    config.write_text(json.dumps({
        "bootstrap_uri": broker.address, "karapace_registry": True, "host": "127.0.0.1",
        "advertised_hostname": "127.0.0.1", "port": port, "replication_factor": 1,
        "statsd_host": None, "log_level": "WARNING"}))

    def takes_writes():
        assert process.poll() is None
        request = urllib.request.Request(f"{url}/config", b'{"compatibility": "BACKWARD"}',
                                         {"Content-Type": "application/json"}, method="PUT")
        with contextlib.suppress(OSError), urllib.request.urlopen(request, timeout=10):
            return True
        return False

    with subprocess.Popen([os.environ["REEVE_KARAPACE"], config]) as process:
        try:
            poll_until(takes_writes, WAIT_S)
            yield url
        finally:
            process.kill()


@pytest.mark.long
@pytest.mark.omitif("REEVE_KARAPACE" not in os.environ,
                    reason="runs on request: REEVE_KARAPACE names the program of Karapace 3.15")
def test_karapace_keeps_its_schemas_in_the_broker(make_broker, tmp_path):
    b = make_broker(offsets_topic_num_partitions=1)
    with karapace(b, tmp_path) as url:
        topic, right = serialize(b, url, "prefix", tmp_path)
    # Karapace drops the option map_entry of a descriptor, so its schema has a list for the map.
    right[right.index({"counts": {"a": -1}})] = {"counts": [{"key": "a", "value": -1}]}
    b.restart(kill=True)
    with karapace(b, tmp_path) as url:
        assert decoded(b, url, topic) == right
