# SPDX-License-Identifier: Apache-2.0
"""watch, subscribe and publish."""
import json
import select
import signal
import subprocess
import time

import harness
import pytest
import timeouts
import zk
from reeve_shell import (
    INTERRUPTED,
    NO,
    OK,
    SHELL,
    WAIT_S,
    environment,
    jsons,
    ok,
    plant,
    run,
    run_connected,
    watches,
)


def begin_watching(service, running, *args, **more):
    before = watches(service)
    r = running(service.hosts, *args, **more)
    harness.poll_until(lambda: watches(service) > before, 10, "the watch is set")
    return r


def test_watch(service, conn, top, running):
    r = begin_watching(service, running, "watch", top, "--count", "4")
    conn.create(top + "/k")
    conn.set(top, b"hello")
    conn.set(top + "/k", b"not told")
    conn.delete(top + "/k")
    conn.delete(top)
    answer = r.end()
    assert answer.code == OK, answer
    assert [line.split(" ", 1)[1] for line in answer.lines][0::3] == [
        f"NodeChildrenChanged {top}", f"NodeDeleted {top}"]
    assert [line.split()[1] for line in answer.lines] == [
        "NodeChildrenChanged", "NodeDataChanged", "NodeChildrenChanged", "NodeDeleted"]


def test_watch_a_subtree(service, conn, top, running):
    r = begin_watching(service, running, "watch", "-R", "--json", top)
    conn.create(top + "/a", b"12345")
    assert json.loads(r.expect(1)[0])["bytes"] == 5
    conn.create(top + "/a/b")
    conn.set(top + "/a", b"123")
    conn.delete(top + "/a/b")
    events = [json.loads(line) for line in r.expect(4)]
    assert [(e["event"], e["path"]) for e in events] == [
        ("NodeCreated", f"{top}/a"), ("NodeCreated", f"{top}/a/b"), ("NodeDataChanged", f"{top}/a"),
        ("NodeDeleted", f"{top}/a/b")]
    assert events[2]["bytes"] == 3 and abs(events[0]["time"] / 1000 - time.time()) < 60
    r.proc.send_signal(signal.SIGINT)
    assert r.end().code == INTERRUPTED


def test_ctrl_c_right_behind_an_event_is_not_lost(service, conn, top):
    for _ in range(10):
        before = watches(service)
        with subprocess.Popen([SHELL, "-s", service.hosts, "watch", top], env=environment(),
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as p:
            harness.poll_until(lambda n=before: watches(service) > n, 10, "the watch is set")
            conn.set(top, b"x")
            p.stdout.readline()             # a blocking read, so that the signal is sent at once
            p.send_signal(signal.SIGINT)
            try:
                assert p.wait(WAIT_S) == INTERRUPTED
            finally:
                p.kill()


def test_watch_ends_by_itself(service, top):
    begun = time.monotonic()
    assert ok(service, "watch", "--timeout", "0.3", top).out == ""
    assert run_connected(service, "watch", "--timeout", "0.3", "--count", "1", top).code == NO
    with timeouts.limit():
        assert time.monotonic() - begun < 10


@pytest.fixture
def old(way):
    """A proxy that makes the service look like one without addWatch."""
    way.old = True
    return way


def test_watch_by_one_shot_watches(service, conn, top, running, old):
    plant(conn, top, "a", "a/b")
    before = watches(service)
    r = running(old.hosts, "watch", "-R", "--json", top)
    harness.poll_until(lambda: watches(service) >= before + 6, 10, "two watches for each node")
    assert old.turned == 1
    steps = [(lambda: conn.create(top + "/a/n", b"1"), "NodeCreated", "/a/n"),
             (lambda: conn.set(top + "/a/n", b"123"), "NodeDataChanged", "/a/n"),
             (lambda: conn.create(top + "/a/n/m"), "NodeCreated", "/a/n/m"),
             (lambda: conn.set(top + "/a/b", b""), "NodeDataChanged", "/a/b"),
             (lambda: conn.delete(top + "/a/n/m"), "NodeDeleted", "/a/n/m"),
             (lambda: conn.delete(top + "/a/n"), "NodeDeleted", "/a/n"),
             (lambda: conn.create(top + "/a/n"), "NodeCreated", "/a/n")]
    for n, (step, event, path) in enumerate(steps, 1):
        step()
        told = json.loads(r.expect(n)[-1])
        assert (told["event"], told["path"]) == (event, top + path)
        # After an event its watch is set again, so every existing node has two watches.
        nodes = 3 + (n < 6) + (n in (3, 4)) + (n == 7)
        harness.poll_until(lambda k=nodes: watches(service) >= before + 2 * k, 10, "set again")


def test_one_shot_watch_of_a_node_that_comes(service, conn, top, running, old):
    before = watches(service)
    r = running(old.hosts, "watch", "--json", top + "/later")
    harness.poll_until(lambda: watches(service) > before, 10, "watched")
    conn.create(top + "/later", b"xy")
    assert json.loads(r.expect(1)[0])["event"] == "NodeCreated"
    harness.poll_until(lambda: watches(service) >= before + 2, 10, "both")
    conn.create(top + "/later/k")
    assert json.loads(r.expect(2)[1])["event"] == "NodeChildrenChanged"


def test_publish_and_subscribe(service, conn, top, running):
    r = begin_watching(service, running, "subscribe", top + "/v", "--count", "3")
    ok(service, "publish", f"{top}/v", "one")
    assert r.expect(1) == ["one"]
    harness.poll_until(lambda: run(service, "publish", f"{top}/v", "-", data=b"two").code == OK)
    assert r.expect(2) == ["one", "two"]
    conn.delete(top + "/v")
    harness.poll_until(lambda: watches(service) > 0, 10, "it waits again")
    conn.create(top + "/v", b"three")
    answer = r.end()
    assert answer.code == OK and answer.lines == ["one", "two", "three"], answer
    assert f"{top}/v does not exist" in answer.err
    missing = run(service, "publish", f"{top}/p/q/r", "x")
    assert missing.code == NO and "-p creates it" in missing.err
    created = jsons(ok(service, "publish", "-p", "--json", f"{top}/p/q/r", "x"))[0]
    assert created["created"] is True and conn.get(top + "/p/q/r")[0] == b"x"
    assert jsons(ok(service, "publish", "--json", f"{top}/p/q/r", "y"))[0]["created"] is False
    got = jsons(ok(service, "subscribe", "--json", "--count", "1", f"{top}/p/q/r"))[0]
    assert (got["data"], got["stat"]["dataVersion"]) == ("y", 1)


def test_follow_over_a_restart(mortal, running):
    """The session survives the restart of the server. subscribe prints the last value, and watch
    reports that it may have missed changes."""
    with zk.Conn(mortal.port) as c:
        c.create("/v", b"one")
    sub = running(mortal.hosts, "subscribe", "/v")
    watch = running(mortal.hosts, "watch", "/v")
    assert sub.expect(1) == ["one"]
    harness.poll_until(lambda: watches(mortal) >= 2, 10, "both watch")
    with zk.Conn(mortal.port) as c:
        c.create("/v/k")
    watch.expect(1)                         # so it knows that its watch is set
    mortal.kill()
    harness.poll_until(lambda: select.select([watch.proc.stderr], [], [], 0)[0], 10,
                       "watch reports the lost connection")
    mortal.start()
    with zk.Conn(mortal.port, timeout_ms=60000) as c:  # longer than every wait below
        c.set("/v", b"two")
        assert sub.expect(2) == ["one", "two"]
        harness.poll_until(lambda: watches(mortal) >= 2, 30, "both watch again")
        c.set("/v", b"three")
        assert sub.expect(3)[2] == "three"
        harness.poll_until(lambda: any("NodeDataChanged" in s for s in watch.lines), 30, "told")
    watch.proc.send_signal(signal.SIGINT)
    assert "what changed meanwhile was not seen" in watch.end().err


def test_watch_reports_an_outage_that_has_ended_while_its_output_was_blocked(mortal):
    path = "/" + "x" * 20000
    with zk.Conn(mortal.port) as c:
        c.create(path)
    with subprocess.Popen([SHELL, "-s", mortal.hosts, "watch", "-R", "/"], env=environment(),
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, pipesize=4096) as watch:
        try:
            harness.poll_until(lambda: watches(mortal), WAIT_S, "it watches")
            with zk.Conn(mortal.port) as c:
                c.delete(path)
            harness.poll_until(lambda: select.select([watch.stdout], [], [], 0)[0], WAIT_S)
            mortal.kill()
            mortal.start()
            harness.poll_until(lambda: watches(mortal), WAIT_S, "it watches again")
            assert path.encode() in watch.stdout.readline()
            harness.poll_until(lambda: select.select([watch.stderr], [], [], 0)[0], WAIT_S)
            assert any(b"what changed meanwhile was not seen" in line for line in watch.stderr)
        finally:
            watch.kill()
