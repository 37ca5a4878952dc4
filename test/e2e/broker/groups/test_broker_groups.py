# SPDX-License-Identifier: Apache-2.0
"""Consumer groups: kcat, Java consumers with default settings, and what survives a crash."""
from brokers import kcat
from kafka_java import java, tool


def group(broker, name, topic, *more):
    """Reads a topic as the only member of a group, up to its end."""
    return kcat(broker, "-G", name, "-q", "-e", "-X", "auto.offset.reset=earliest", *more, topic)


def test_offsets_outlive_a_crash(make_broker):
    b = make_broker()
    kcat(b, "-P", "-t", "t", stdin="one\ntwo\n")
    assert group(b, "g", "t") == "one\ntwo\n"
    kcat(b, "-P", "-t", "t", stdin="three\n")
    b.restart(kill=True)
    assert group(b, "g", "t") == "three\n"
    b.restart()
    assert group(b, "g", "t") == ""
    assert group(b, "other", "t") == "one\ntwo\nthree\n"
    b.stop()


def test_two_java_members(broker, tmp_path):
    tool(broker, "TopicCommand", "--create", "--topic", "shared", "--partitions", 4)
    for partition in range(4):
        kcat(broker, "-P", "-t", "shared", "-p", partition, stdin="x\n" * 100)
    got = java("Groups", broker.address, "shared", "pair", 400, folder=str(tmp_path))
    assert got == "{0=100, 1=100, 2=100, 3=100} 2 2\n"
    text = tool(broker, "consumer.group.ConsumerGroupCommand", "--describe", "--group", "pair")
    rows = [line.split() for line in text.splitlines() if line.startswith("pair")]
    assert sorted(r[2:6] for r in rows) == [[str(i), "100", "100", "0"] for i in range(4)]
    tool(broker, "consumer.group.ConsumerGroupCommand", "--delete", "--group", "pair")
    assert "pair" not in tool(broker, "consumer.group.ConsumerGroupCommand", "--list").split()
