# SPDX-License-Identifier: Apache-2.0
"""reeve kafka events and top."""
import json
import signal
import subprocess

import brokers
import pytest
from cluster import Cluster
from harness import free_port
from kshell import INTERRUPTED, NO, USAGE, Shell
from logins import PLAIN

USERS = 'user_ann="secret" user_bob="secret";'


def kinds(shell, *options):
    return [e["kind"] for e in shell.json("events", *options)["events"]]


def test_who_has_deleted_a_topic_outlasts_each_node(tmp_path):
    roles = ["controller", "broker", "broker", "broker", "broker"]
    with Cluster(tmp_path, roles, {"broker.session.timeout.ms": 2000}) as cluster:
        cluster.start().wait_brokers_known()
        shell = Shell(cluster.addresses)
        shell.ok("topic", "create", "orders", "other", "-r", 1)
        shell.ok("topic", "delete", "orders", "--yes")
        question = ("events", "--topic", "orders", "--kind", "topic_deleted")
        [deletion] = shell.json(*question)["events"]
        assert (deletion["principal"], deletion["address"]) == ("User:ANONYMOUS", "127.0.0.1")
        assert deletion["text"] + " (from 127.0.0.1)" in shell.ok(*question)

        def holders():
            return [n for n in cluster.brokers if n.timeline_has(deletion["text"])]

        cluster.wait(lambda: len(holders()) >= 3, "three copies")
        witness = cluster.nodes[deletion["broker"] - 1]
        witness.wipe()
        answer = shell.json(*question)
        assert answer == {"events": [deletion], "more": False, "silent_brokers": [witness.id]}
        assert f"missing: {witness.id}" in shell.run(*question).stderr.decode()
        witness.start()
        cluster.wait(lambda: witness in holders(), "the empty node catches up")
        cluster.kill()
        cluster.start([cluster.nodes[0], witness])
        cluster.nodes[0].kill()
        assert Shell(witness.address).json(*question)["events"] == [deletion]


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    b = brokers.Broker(tmp_path_factory.mktemp("activity"), super_users="User:ANONYMOUS",
                       authorizer_class_name="kafka.security.authorizer.AclAuthorizer",
                       sasl_enabled_mechanisms="PLAIN",
                       listener_security_protocol_map="PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
                       listener_name_login_plain_sasl_jaas_config=PLAIN + USERS)
    b.login_address = f"127.0.0.1:{free_port()}"
    b.settings["listeners"] = f"PLAINTEXT://{b.address},LOGIN://{b.login_address}"
    yield b.start()
    b.stop()


def as_user(node, name):
    return Shell(node.login_address, "-Xsecurity.protocol=SASL_PLAINTEXT", "-Xsasl.mechanism=PLAIN",
                 f"-Xsasl.username={name}", "-Xsasl.password=secret")


def allow(node, name, operations, *resource):
    Shell(node.address).ok("acl", "create", "--allow-principal", name, "--operation", operations,
                           *resource)


def test_events_are_for_administrators(node):
    shell, ann = Shell(node.address), as_user(node, "ann")
    allow(node, "ann", "describe,create", "--cluster")
    ann.ok("topic", "create", "anns")
    assert "needs a right" in ann.fails(NO, "events")
    allow(node, "ann", "alter", "--cluster")
    assert kinds(ann, "--principal", "ann") == ["topic_created"]
    assert kinds(shell, "--kind", "change", "--search", "ann", "--max", 2) == [
        "topic_created", "acl_created"]
    assert kinds(shell, "--until", "1h") == []
    assert b"no kind or category" in shell.run("events", "--kind", "topic_delete").stderr
    shell.fails(USAGE, "events", "--topic", "a", "--group", "b")


def test_following_prints_each_event_once(node):
    shell = Shell(node.address)
    shell.ok("topic", "create", "f0", "f1")
    with shell.start("events", "--follow", "--json", "--max", 1, "--kind", "topic_created") as p:
        try:
            assert json.loads(p.stdout.readline())["object"] in ("f0", "f1")
            for name in "f2", "f3":
                shell.ok("topic", "create", name)
                assert json.loads(p.stdout.readline())["object"] == name
        finally:
            p.send_signal(signal.SIGINT)
        assert p.wait() == INTERRUPTED and p.stdout.read() == b""


def test_top_shows_topics_and_clients_as_far_as_the_acls_allow(node):
    shell, bob = Shell(node.address), as_user(node, "bob")
    shell.ok("topic", "create", "large", "small")
    evil = "app\x1b[2J"
    shell.ok("produce", "large", f"-Xclient.id={evil}", input=("x" * 999 + "\n") * 300)
    shell.ok("produce", "small", "-Xclient.id=few", input="y\n" * 30)
    subprocess.run(["kcat", "-b", node.address, "-C", "-t", "large", "-eq", "-Xclient.id=reader",
                    "-Xfetch.wait.max.ms=10"], check=True, stdout=subprocess.DEVNULL, timeout=60)
    top = shell.json("top")
    large, small = top["topics"]
    assert (large["topic"], small["topic"]) == ("large", "small")
    assert large["records_in"] == pytest.approx(10 * small["records_in"], rel=0.01)
    assert large["bytes_in"] == pytest.approx(1008 * large["records_in"], rel=0.01)
    assert large["bytes_out"] == pytest.approx(large["bytes_in"], rel=0.01)
    assert {c["client_id"] for c in shell.json("top", "large")["clients"]} == {evil, "reader"}
    assert shell.json("top", "--sort", "out")["clients"][0]["client_id"] == "reader"
    text = shell.ok("top", "--max", 1, "--sort", "in")
    assert "app\\x1b[2J" in text and text.count("(others)") == 2
    assert "does not exist" in shell.fails(NO, "top", "larg")

    assert "needs a right" in bob.fails(NO, "top")
    allow(node, "bob", "describe", "--cluster", "--topic", "small")
    top = bob.json("top")
    assert [t["topic"] for t in top["topics"]] == ["small"]
    assert top["other_topics"]["bytes_in"] > 100 * top["topics"][0]["bytes_in"]
    assert "needs a right" in bob.fails(NO, "top", "large")


def test_a_refused_retention_is_not_announced(node):
    shell = Shell(node.address)
    shell.ok("topic", "create", "kept")
    allow(node, "bob", "describe,describe-configs", "--topic", "kept")
    for command in ("topic", "alter", "kept", "-c"), ("config", "set", "--topic", "kept"):
        change = (*command, "retention.ms=-1")
        code, shown = as_user(node, "bob").in_terminal(*change)
        assert code == NO and b"retention.ms becomes" not in shown
        assert b"retention.ms becomes" in shell.in_terminal(*change)[1]
