# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka balance`, `drain` and `topic replicas` on real clusters. The tests of the shared
cluster run in their order: it grows to four brokers, and loses two of them."""
import collections
import json
import re
import signal

import kwire
import pytest
from administer import acl_entry
from balancing import (
    CRAWL,
    RATE,
    begin_slowly,
    create,
    fill,
    is_even,
    layout,
    ongoing,
    own_settings,
    replicas,
)
from cluster import Cluster
from harness import poll_until
from kshell import INTERRUPTED, NO, OK, USAGE, WAIT_S, Shell
from nodes import KAFKA
from stream import Stream

LEADERS, FOLLOWERS = (f"{side}.replication.throttled.replicas" for side in ("leader", "follower"))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = {"offsets.topic.num.partitions": 4, "offsets.topic.replication.factor": 2,
                "group.initial.rebalance.delay.ms": 0, "replica.fetch.wait.max.ms": 100,
                "broker.session.timeout.ms": 30000, "auto.leader.rebalance.enable": "false"}
    roles = ("broker,controller", "broker", "broker")
    with Cluster(tmp_path_factory.mktemp("balance"), roles, settings) as made:
        yield made.start().wait_brokers_known()


@pytest.fixture(scope="module")
def shell(cluster):
    return Shell(cluster.nodes[0].address)


def balance_and_drain(shell, folder, brokers, start_last, stop_second):
    with Stream(folder, shell.env["REEVE_KAFKA_SERVER"]) as stream:
        def under_load(*command):
            process = shell.start(*command, "--yes", "--batch", 4)
            poll_until(lambda: stream.send() and process.poll() is not None, WAIT_S)
            out, err = process.communicate()
            assert process.returncode == OK, err
            return out.decode(), err.decode()

        stream.flows()
        start_last()
        before = layout(shell)
        plan = shell.json("balance", "--dry-run")
        assert "--yes" in shell.fails(USAGE, "balance")
        assert layout(shell) == before
        _, progress = under_load("balance")
        assert re.search(r"100%  ([1-9]\d*) of \1 partitions", progress)
        assert is_even(replicas(shell), brokers)
        assert is_even(replicas(shell, "t"), brokers)
        # The run has made its own plan, for sizes that have changed since.
        assert sorted(replicas(shell).values()) == sorted(
            b["after"]["replicas"] for b in plan["brokers"])
        poll_until(lambda: all(leader == ids[0] for leader, ids in layout(shell)), 30)
        assert is_even(collections.Counter(leader for leader, _ in layout(shell)), brokers)
        assert "nothing to move" in shell.ok("balance")
        share = replicas(shell)[2]
        assert shell.json("drain", 2, "--dry-run")["copies"] == share
        assert "broker 2 has no replicas" in under_load("drain", 2)[0]
        poll_until(lambda: 2 not in replicas(shell), 30)
        stop_second()
        stream.flows()
    assert own_settings(shell, "topic", "t") == own_settings(shell, "broker", 1) == {}


def interrupt_and_continue(shell):
    create(shell, "big", "1", "1")
    fill(shell, "big")
    shell.ok("config", "set", "--topic", "big", f"{FOLLOWERS}=0:77")
    shell.ok("config", "set", "--broker", 3, f"{RATE}=999999999")
    command = ("topic", "replicas", "big", "--factor", 2, "--batch", 1)

    process = begin_slowly(shell, *command)
    process.send_signal(signal.SIGINT)
    err = process.communicate(timeout=WAIT_S)[1].decode()
    assert process.returncode == INTERRUPTED
    assert "again to continue" in err
    assert f"broker 3 has its own {RATE}=999999999" in err
    [move] = ongoing(shell)
    assert (move["from"], move["stuck"]) == ([1], None)
    assert move["copied_bytes"] < 8000000 <= move["total_bytes"]
    assert own_settings(shell, "topic", "big") == {
        LEADERS: "00:1", FOLLOWERS: f"0:77,00:{move['adding'][0]}"}

    def is_tidy():
        return (own_settings(shell, "topic", "big") == {FOLLOWERS: "0:77"} and
                own_settings(shell, "broker", 3) == {RATE: "999999999"} and
                own_settings(shell, "broker", 1) == {})

    assert "cancelled 1 move" in shell.ok("balance", "--cancel", "--yes")
    poll_until(lambda: layout(shell, "big") == [(1, [1])] * 2 and is_tidy(), 30)

    process = begin_slowly(shell, *command)
    process.kill()
    process.communicate()
    plan, end = map(json.loads, shell.ok(*command, "--yes", "--json").splitlines())
    assert [m["action"] for m in plan["moves"]] == ["continue", "copy"]
    assert end == {"done": True}
    poll_until(lambda: replicas(shell, "big").total() == 4 and is_tidy(), 30)
    shell.ok("config", "unset", "--broker", 3, RATE)


def test_a_cluster_grows_and_shrinks_under_a_producer(cluster, shell, tmp_path):
    shell.ok("topic", "create", "t", "--partitions", 8, "--replication-factor", 3)
    last = cluster.add("broker")
    balance_and_drain(shell, tmp_path, 4, lambda: cluster.start([last]).wait_brokers_known(),
                      cluster.nodes[1].stop)


def test_what_is_impossible_is_refused(shell):
    assert "needs 3 brokers, but only 2 can" in shell.fails(NO, "drain", 3, "--yes")
    create(shell, "one", "3")
    grow = ("topic", "replicas", "one", "--factor", 2, "--dry-run")
    shell.ok("config", "set", "--broker", 3, "cordoned.log.dirs=*")
    poll_until(lambda: b"broker 3, which is cordoned" in shell.run(*grow).stderr, 30)
    shell.ok("config", "unset", "--broker", 3, "cordoned.log.dirs")
    poll_until(lambda: shell.run(*grow).returncode == OK, 30)
    assert "has no broker 9" in shell.fails(NO, "drain", 9, "--yes")
    assert "topic nope does not exist" in shell.fails(NO, "balance", "nope")
    assert "at least 1k" in shell.fails(USAGE, "balance", "--throttle", 50)
    assert "--factor" in shell.fails(USAGE, "topic", "replicas", "t")
    shell.ok("config", "set", "--topic", "t", "min.insync.replicas=2")
    assert "min.insync.replicas=2" in shell.fails(NO, "topic", "replicas", "t", "--factor", 1)


def test_fewer_replicas_in_a_terminal(shell):
    leaders = [leader for leader, _ in layout(shell, "t")]
    assert shell.in_terminal("topic", "replicas", "t", "--factor", 2, typed=b"n\n")[0] == NO
    assert replicas(shell, "t").total() == 24
    code, shown = shell.in_terminal("topic", "replicas", "t", "--factor", 2, typed=b"y\n")
    assert code == OK, shown
    assert b"8 partitions with fewer replicas" in shown
    assert b"...] " in shown
    assert is_even(replicas(shell, "t"), 3)
    assert [leader for leader, _ in layout(shell, "t")] == leaders


def test_a_run_is_interrupted_cancelled_and_continued(shell):
    interrupt_and_continue(shell)


def test_a_plan_file_is_carried_out_and_taken_back(shell, tmp_path):
    def plan(*assignment):
        file = tmp_path / "plan.json"
        file.write_text(json.dumps({"version": 1, "partitions": [
            {"topic": "given", "partition": i, "replicas": ids, "log_dirs": ["any"] * len(ids)}
            for i, ids in enumerate(assignment)]}))
        return "reassign", file

    def states(*command):
        done = shell.run(*command, "--verify", "--json")
        return done.returncode, [p["state"] for p in json.loads(done.stdout)["partitions"]]

    create(shell, "given", "1", "1")
    fill(shell, "given")
    assert "broker 9 is not in" in shell.fails(NO, *plan([3], [9]), "--yes")
    assert "broker 2 is " in shell.fails(NO, *plan([3], [2]), "--yes")
    assert "given-2: it does not exist" in shell.fails(NO, *plan([3], [3], [3]), "--yes")
    assert states(*plan([1], [3], [3])) == (NO, ["done", "differs", "missing"])
    back = shell.ok(*plan([3], [3]), "--export")
    process = begin_slowly(shell, *plan([1], [4, 1]))
    process.send_signal(signal.SIGINT)
    process.communicate(timeout=WAIT_S)
    assert "being moved elsewhere" in shell.fails(NO, *plan([3], [3]), "--yes")
    assert "no partition is being moved" in shell.ok(*plan([3]), "--cancel", "--yes")
    command = plan([3], [4, 1])
    poll_until(lambda: states(*command) == (NO, ["differs", "moving"]), 30)
    shell.ok(*command, "--yes", "--throttle", 0)
    poll_until(lambda: layout(shell, "given") == [(3, [3]), (4, [4, 1])], 30)
    poll_until(lambda: states(*command) == (OK, ["done", "done"]), 30)
    poll_until(lambda: own_settings(shell, "topic", "given") == {}, 30)
    shell.ok("reassign", "-", "--yes", "--throttle", 0, input=back)
    poll_until(lambda: layout(shell, "given") == [(1, [1]), (1, [1])], 30)
    shell.ok("config", "set", "--topic", "given", f"{LEADERS}=0:1")
    poll_until(lambda: b"of another tool" in shell.run(*plan([1]), "--verify").stderr, 30)
    shell.ok("topic", "delete", "given", "--yes")


def test_a_drain_also_moves_a_topic_that_arrives_meanwhile(shell):
    create(shell, "slow", "4")
    fill(shell, "slow")
    process = begin_slowly(shell, "drain", 4)
    create(shell, "late", "4:1")
    for broker in (1, 3, 4):
        shell.ok("config", "unset", "--broker", broker, RATE, RATE.replace("leader", "follower"))
    err = process.communicate(timeout=WAIT_S)[1]
    assert process.returncode == OK, err
    assert b"new partitions have arrived" in err
    assert 4 not in replicas(shell)


def test_a_dead_broker_stops_moves_until_it_is_drained(cluster, shell):
    create(shell, "short", "4:1")
    create(shell, "stuck", "1")
    fill(shell, "stuck")
    command = ("topic", "replicas", "stuck", "--factor", 3)
    process = begin_slowly(shell, *command)
    cluster.nodes[3].stop()
    poll_until(lambda: "broker 4 is down" in (ongoing(shell)[0]["stuck"] or ""), 60)
    process.kill()
    process.communicate()
    err = shell.fails(NO, *command, *CRAWL, "--stall-timeout", "1ms")
    assert "stuck-0 is stuck: broker 4 is down" in err
    assert "broker 4, which is down" in shell.fails(NO, "balance")
    assert "1 ongoing move to cancel" in shell.ok("drain", 4, "--yes")
    assert replicas(shell, "short") == {1: 1, 3: 1}
    assert layout(shell, "stuck") == [(1, [1])]
    assert own_settings(shell, "topic", "stuck") == own_settings(shell, "broker", 1) == {}


@pytest.mark.long
def test_a_run_ends_when_somebody_cancels_its_move(shell):
    create(shell, "taken", "1", "1")
    fill(shell, "taken")
    process = begin_slowly(shell, "topic", "replicas", "taken", "--factor", 2, "--batch", 1)
    shell.ok("balance", "--cancel", "--yes")
    err = process.communicate(timeout=WAIT_S)[1]
    assert process.returncode == NO
    assert b"taken-0 is given up: somebody has cancelled" in err
    assert layout(shell, "taken") == [(1, [1])] * 2


def test_a_drain_fails_if_a_topic_is_hidden_from_its_user(tmp_path):
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "allow.everyone.if.no.acl.found": "true"}
    with Cluster(tmp_path, ("broker,controller",), settings) as alone:
        shell = Shell(alone.start().nodes[0].address)
        create(shell, "secret", "1")
        with kwire.Conn(alone.nodes[0].port) as conn:
            conn.ask("create_acls", 1, {"creations": [  # only another user may read the topic
                acl_entry(2, "secret", "User:other", 3, 3)]})
        poll_until(lambda: not layout(shell), 30)
        assert "topic secret may still have replicas" in shell.fails(NO, "drain", 1, "--yes")


@pytest.mark.long
def test_with_apache_kafka(tmp_path):
    settings = {"offsets.topic.num.partitions": 4, "offsets.topic.replication.factor": 2,
                "group.initial.rebalance.delay.ms": 0}
    with Cluster(tmp_path, ["broker,controller", "broker", "broker"], settings) as c:
        first, second, third = c.format().start(c.nodes[:2], KAFKA).nodes
        shell = Shell(first.address)
        shell.ok("topic", "create", "t", "--partitions", 6, "--replication-factor", 2)
        balance_and_drain(shell, tmp_path, 3, lambda: third.start(KAFKA), second.stop)
        interrupt_and_continue(shell)
