# SPDX-License-Identifier: Apache-2.0
"""`reeve kafka balance` and its relatives while nodes fail and other operators interfere."""
import collections
import contextlib
import itertools
import signal

import pytest
from balancing import (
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
from kshell import NO, OK, WAIT_S, Shell
from smalldisk import SmallDisk

pytestmark = pytest.mark.long
RATES = (RATE, RATE.replace("leader", "follower"))


@pytest.fixture
def cluster(tmp_path):
    """Brokers 1 to 3, and the controller 4."""
    settings = {"replica.fetch.wait.max.ms": 100, "auto.leader.rebalance.enable": "false"}
    with Cluster(tmp_path, ("broker",) * 3 + ("controller",), settings) as made:
        yield made.start()


@pytest.fixture
def shell(cluster):
    made = Shell(",".join(n.address for n in cluster.nodes[:3]))
    with contextlib.ExitStack() as stack:
        def start(*args):
            process = Shell.start(made, *args)
            stack.callback(process.kill)
            return process

        made.start = start  # a run that a failed test leaves would retry for ten minutes
        yield made


def hurry(shell):
    for broker in (1, 2, 3):
        shell.ok("config", "set", "--broker", broker, *(f"{r}=0999999999" for r in RATES))


@contextlib.contextmanager
def paused(process):
    """Otherwise a run could end, and remove its rates, before hurry() has set all of them."""
    process.send_signal(signal.SIGSTOP)
    yield
    process.send_signal(signal.SIGCONT)


def ends_well(shell, process, *topics):
    err = process.communicate(timeout=WAIT_S)[1].decode()
    assert process.returncode == OK, err
    poll_until(lambda: not any(own_settings(shell, "broker", b) for b in (1, 2, 3)) and
               not any(own_settings(shell, "topic", t) for t in topics), 30)


def await_note(process, *texts):
    """A run that goes on prints a line every five seconds."""
    seen = []
    for line in itertools.islice(process.stderr, 10):
        seen.append(line.decode())
        if any(text in seen[-1] for text in texts):
            return
    pytest.fail("".join(seen))


@pytest.mark.parametrize("frozen", [True, False])
@pytest.mark.parametrize("victim", [1, 4])
def test_a_run_outlasts_the_loss_of_a_node(cluster, shell, victim, frozen):
    create(shell, "t", "1", "1")
    fill(shell, "t")
    node = cluster.nodes[victim - 1]
    process = begin_slowly(shell, "drain", 1, "--batch", 1, "--timeout", "2s")
    with paused(process):
        if node in cluster.controllers:  # it is missed only when the next move is to begin
            hurry(shell)
            poll_until(lambda: not ongoing(shell), 30)
        node.process.send_signal(signal.SIGSTOP if frozen else signal.SIGKILL)
    await_note(process, "is stuck", "trying again")
    if frozen:
        node.process.send_signal(signal.SIGCONT)
    else:
        node.kill()
        node.start()
    poll_until(lambda: shell.run("status").returncode == OK, 60)
    if node not in cluster.controllers:
        with paused(process):
            hurry(shell)
    ends_well(shell, process, "t")
    assert replicas(shell) == {2: 1, 3: 1}


def test_a_topic_is_deleted_during_its_move(shell):
    create(shell, "doomed", "1", "1")
    create(shell, "kept", "1")
    fill(shell, "doomed")
    process = begin_slowly(shell, "drain", 1, "--batch", 1)
    with paused(process):
        shell.ok("topic", "delete", "doomed", "--yes")
        hurry(shell)  # the first fetch has used up the throttle for a long time
    ends_well(shell, process, "kept")
    assert 1 not in replicas(shell)


def test_a_rate_that_another_run_has_removed_is_set_again(shell):
    for topic in "ab":
        create(shell, topic, "1")
        fill(shell, topic)
    process = begin_slowly(shell, "topic", "replicas", "a", "b", "--factor", 3, "--batch", 1)
    with paused(process):
        hurry(shell)
        shell.ok("topic", "replicas", "a", "--factor", 3, "--yes")
        poll_until(lambda: not any(own_settings(shell, "broker", b) for b in (1, 2, 3)), 30)
    poll_until(lambda: ongoing(shell) or process.poll() is not None, 30)
    assert [own_settings(shell, "broker", b).get(RATE) for b in (1, 2, 3)] == ["1024"] * 3
    with paused(process):
        hurry(shell)
    ends_well(shell, process, "a", "b")


def test_two_runs_at_once_with_the_same_plan(shell):
    create(shell, "t", *["1:2"] * 30)
    both = [shell.start("drain", 1, "--yes", "--batch", 2) for _ in range(2)]
    for process in both:
        err = process.communicate(timeout=WAIT_S)[1]
        assert process.returncode == OK, err
    assert replicas(shell) == {2: 30, 3: 30}
    assert own_settings(shell, "topic", "t") == {}


def test_only_the_leaders_change(shell):
    create(shell, "t", *["1:2"] * 6)
    shell.ok("balance", "--leaders", "--yes")
    poll_until(lambda: is_even(collections.Counter(b for b, _ in layout(shell)), 2), 30)
    assert replicas(shell) == {1: 6, 2: 6}


def test_no_move_fills_a_disk(cluster, shell, tmp_path):
    with contextlib.closing(SmallDisk(tmp_path / "disk", 40 * 1024)) as disk:
        small = cluster.nodes[2]
        small.stop()
        small.launcher, small.properties["log.dirs"] = disk.launcher, f"{disk.path}/data"
        small.start()
        for topic in "ab":
            create(shell, topic, "1:2")
            fill(shell, topic)
        command = ("topic", "replicas", "a", "b", "--factor", 3, "--batch", 1)
        disk.fill(leave=17 << 20)  # the two would leave no reserve
        assert "has room for only" in shell.fails(NO, *command, "--yes")
        disk.free()

        process = begin_slowly(shell, *command)
        disk.fill(leave=14 << 20)
        hurry(shell)
        await_note(process, "b-0 is stuck: broker 3 has no room for it")
        assert not ongoing(shell)
        disk.free()
        ends_well(shell, process, "a", "b")

        create(shell, "c", "1:2")
        fill(shell, "c")
        process = begin_slowly(shell, "topic", "replicas", "c", "--factor", 3)
        disk.fill()
        hurry(shell)
        await_note(process, "c-0 is stuck: broker 3 is short of disk space")
        disk.free()
        ends_well(shell, process, "c")
        assert replicas(shell) == {1: 3, 2: 3, 3: 3}
