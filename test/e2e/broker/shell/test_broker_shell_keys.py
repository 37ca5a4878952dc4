# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka` with the keys and dumps of other clients, compared with kcat."""
import itertools
import json
import re
import subprocess

import pytest
from harness import poll_until
from kshell import NO, OK, USAGE, WAIT_S, Shell

NUMBERS = itertools.count()
JAVA = "partitioner.class=org.apache.kafka.clients.producer."


@pytest.fixture
def shell(broker):
    return Shell(broker.address)


def new_topic(shell, partitions=1):
    name = f"keys-{next(NUMBERS)}"
    shell.ok("topic", "create", name, "-p", partitions)
    poll_until(lambda: shell.run("consume", name).returncode == OK, WAIT_S)
    return name


def kcat(broker, *args, data=b""):
    return subprocess.run(["kcat", "-b", broker.address, *args], input=data, capture_output=True,
                          check=True, timeout=WAIT_S).stdout


def places(shell, topic):
    return sorted(shell.ok("consume", topic, "--format", r"%k@%p\n").split())


@pytest.mark.parametrize("key", [
    "partitioner=consistent", "topic.partitioner=consistent_random", "partitioner=murmur2",
    "partitioner=murmur2_random", "partitioner=fnv1a", "partitioner=fnv1a_random"])
def test_keys_go_where_kcat_puts_them(shell, broker, key):
    ours, theirs = new_topic(shell, 7), new_topic(shell, 7)
    text = "".join(f"{'é' * (i % 9)}{i}:x\n" for i in range(200)).encode()
    for options, data in [(["-K:"], text)] + [([], b"no key\n")] * ("random" not in key):
        shell.ok("produce", ours, "-X", key, *options, input=data)
        kcat(broker, "-P", "-t", theirs, "-X", key, *options, data=data)
    assert places(shell, ours) == places(shell, theirs) != []


@pytest.mark.parametrize(("key", "keys", "used"), [
    (JAVA + "RoundRobinPartitioner", "aaa", 3), ("partitioner=random", "a" * 200, 3),
    (JAVA + "UniformStickyPartitioner", "abcdefgh", 1),
    ("partitioner.ignore.keys=true", "abcdefgh", 1)])
def test_partitioners_that_ignore_keys(shell, key, keys, used):
    topic = new_topic(shell, 3)
    shell.ok("produce", topic, "-K:", "-X", key, input="".join(f"{k}:v\n" for k in keys))
    assert len({place[-1] for place in places(shell, topic)}) == used


def test_a_key_chooses_the_codec(shell):
    topic = new_topic(shell)
    shell.ok("config", "set", "--topic", topic, "max.message.bytes=20000")
    poll_until(lambda: shell.run("produce", topic, input="x" * 50000).returncode == NO, WAIT_S)
    shell.ok("produce", topic, "-Xcompression.codec=gzip", input="x" * 50000)


@pytest.mark.parametrize(("options", "code", "text"), [
    ("-Xpartitioner=crc", USAGE, "must be murmur2_random, "),
    ("-Xpartitioner.class=com.example.Own", USAGE, "RoundRobinPartitioner"),
    ("-Xpartitioner=fnv1a -Xpartitioner.ignore.keys=true", USAGE, "contradict"),
    ("-zlz4 -Xcompression.type=gzip", USAGE, "different codecs"),
    ("-Xtransactional.id=hidden", USAGE, "writes no transactions"),
    ("-Xpass=hidden", USAGE, "use sasl.username"),
    ("-Xrequest.required.acks=1", OK, "acks has no effect"),
    ("-Xlinger.ms=5 -Xbatch.size=9", OK, "linger.ms, batch.size have no effect"),
    ("-Xpartitoner=hidden", OK, "is it partitioner?"),
    ("-Xgroup.id=hidden", OK, "for another command"),
    ("-ka -Xsasl.mechanisms=PLAIN", OK, "kcat has partitioner=consistent_random")])
def test_a_key_without_its_effect_is_named(shell, options, code, text):
    said = shell.fails(code, "produce", new_topic(shell) if code == OK else "t", *options.split())
    assert text in said
    assert "hidden" not in said


def test_a_usual_file_gets_no_note(shell, tmp_path):
    (tmp_path / "f").write_text(
        "acks=all\nclient.dns.lookup=use_all_dns_ips\nsession.timeout.ms=45000\nclient.id=a\n"
        "key.serializer=org.apache.kafka.common.serialization.StringSerializer\n")
    assert shell.fails(OK, "produce", new_topic(shell), "-F", tmp_path / "f") == ""


def test_all_keys_of_librdkafka_are_known(shell, broker, tmp_path):
    rows = kcat(broker, "-X", "list").decode().splitlines()
    keys = [row.split()[0] for row in rows if re.match(r"[a-z][\w.]+ +\|", row)
            and not re.search("Type: (see dedicated API|pointer)", row)]
    assert len(keys) > 100
    (tmp_path / "f").write_text("".join(f"{key}=a\n" for key in [*keys, "nonsense"]))
    said = shell.fails(USAGE, "topic", "list", "-F", tmp_path / "f", "-b", broker.address)
    assert re.findall(r"(\S+) is unknown", said) == ["nonsense"]


def test_a_dump_of_kcat_is_put_back(shell, broker):
    source, copy = new_topic(shell, 2), new_topic(shell, 2)
    shell.ok("produce", source, "--whole", "-p1", "-k", "é", "-H", b"h=\xfe", "-Hh=-", "--null=-",
             input=bytes(range(256)) + b"\\u00e9")
    shell.ok("produce", source, "-p1", "-K:", "--null=-", input="é:-\n-:\n")
    dump = kcat(broker, "-CeqJ", "-t", source, "-X", "fetch.wait.max.ms=5")
    assert shell.json("produce", copy, input=dump)["written"] == 3
    assert shell.ok("consume", copy, "--json") == (
        shell.ok("consume", source, "--json").replace(source, copy))


@pytest.mark.parametrize(("mark", "code"), [("aborted", OK), ("pending", NO)])
def test_a_copy_leaves_out_what_is_not_committed(shell, mark, code):
    topic = new_topic(shell)
    done = shell.run("produce", topic, "--json", input=json.dumps(
        [{"value": "a", mark: True}, {"value": "b", mark: False, "value_decoded": {}}]))
    assert (done.returncode, json.loads(done.stdout)[f"skipped_{mark}"]) == (code, 1)
    assert mark in done.stderr.decode()
    assert shell.ok("consume", topic) == "b\n"


def test_timestamps_in_seconds_get_one_warning(shell):
    said = shell.fails(OK, "produce", new_topic(shell), "--json",
                       input='{"value": "a", "timestamp": 1795249672}' * 2)
    assert said.count("looks like seconds") == 1
    assert "1970-01-21" in said
