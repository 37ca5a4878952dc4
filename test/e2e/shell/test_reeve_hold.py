# SPDX-License-Identifier: Apache-2.0
"""Programs that the shell runs while it has a lock or leads: lock and elect."""
import os
import pty
import signal
import socket
import threading
import time

import harness
import pytest
import timeouts
from reeve_shell import (
    NO,
    NO_CONNECTION,
    OK,
    SHELL,
    WAIT_S,
    environment,
    ok,
    run,
    run_connected,
)

kazoo_client = pytest.importorskip("kazoo.client")
TOKEN = 'echo "$REEVE_TOKEN"'


def held(service, running, *args, **more):
    """Starts lock or elect with a command that runs until it is stopped. Returns when the command
    runs."""
    r = running(service.hosts, *args, "--", "sh", "-c", "echo $$; exec sleep 60", **more)
    r.child = int(r.expect(1)[0])
    return r


def gone(pid):
    """Returns True if the process does not exist or is a zombie."""
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as f:
            return f.read().rsplit(") ", 1)[1][0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


@pytest.mark.parametrize("how", [("lock",), ("lock", "--shared"), ("lock", "--exclusive"),
                                 ("lock", "--layout", "kazoo"), ("elect",),
                                 ("elect", "--layout", "selector"), ("elect", "--layout", "kazoo")])
def test_a_command_under_a_lock(service, conn, top, how):
    path = top + "/l"
    first = ok(service, *how, path, "--", "sh", "-c", TOKEN)
    second = ok(service, *how, path, "--", "sh", "-c", TOKEN)
    assert 0 < int(first.out) < int(second.out)
    assert conn.children(path) == []
    assert run(service, *how, path, "--", "sh", "-c", "exit 7").code == 7
    assert run(service, *how, path, "--", "sh", "-c", "kill -KILL $$").code == 137
    missing = run(service, *how, path, "--", "/no/such/program")
    assert missing.code == 127 and "/no/such/program cannot be run" in missing.err
    assert run(service, *how, path, "--", "/").code == 126
    assert ok(service, *how, "l2", "--", "echo", "-n", "--", "x", hosts=service.hosts + top
              ).out == "-- x"
    assert conn.exists(top + "/l2") is not None


def test_a_lock_that_others_have(service, conn, top, running):
    r = held(service, running, "lock", top + "/l")
    data = conn.get(f"{top}/l/{conn.children(top + '/l')[0]}")[0].decode()
    assert data == f"{socket.gethostname()} pid {r.proc.pid}"
    for wait in ("0", "0.3"):
        answer = run_connected(service, "lock", "--timeout", wait, top + "/l", "--", "echo", "ran")
        assert (answer.code, answer.out) == (NO, ""), answer
        assert "others have it" in answer.err
    waiting = running(service.hosts, "lock", top + "/l", "--", "echo", "ran")
    harness.poll_until(lambda: len(conn.children(top + "/l")) == 2, 10, "it stands in line")
    r.proc.send_signal(signal.SIGTERM)
    assert r.end().code == 128 + signal.SIGTERM and gone(r.child)
    assert waiting.end().out == "ran"
    assert conn.children(top + "/l") == []


def test_who_waits_can_be_ended(service, conn, top, running):
    held(service, running, "lock", top + "/l")
    for number in (signal.SIGINT, signal.SIGTERM):
        r = running(service.hosts, "lock", top + "/l", "--", "echo", "ran")
        harness.poll_until(lambda: len(conn.children(top + "/l")) == 2, 10, "it stands in line")
        r.proc.send_signal(number)
        answer = r.end()
        assert (answer.code, answer.out) == (128 + number, "")
        assert len(conn.children(top + "/l")) == 1


def test_readers_and_writers(service, conn, top, running):
    a = held(service, running, "lock", "--shared", top + "/l")
    held(service, running, "lock", "--shared", top + "/l")
    writer = ("lock", "--exclusive", "--timeout", "0.2", top + "/l", "--", "true")
    assert run_connected(service, *writer).code == NO
    a.proc.send_signal(signal.SIGUSR1)          # the shell passes it on, and it ends sleep
    assert a.end().code == 128 + signal.SIGUSR1
    assert run_connected(service, *writer).code == NO


CRITICAL = "mkdir {d} || {{ echo BROKEN; exit 1; }}; sleep 0.02; rmdir {d}"


@pytest.mark.parametrize("with_kazoo", [False, True])
def test_a_contended_lock(service, top, running, tmp_path, with_kazoo):
    """The command creates a directory that must not exist yet, so two holders at once would be
    noticed."""
    inside = str(tmp_path / "inside")
    layout = ["--layout", "kazoo"] if with_kazoo else []
    broken, rounds = [], []

    def contend():
        client = kazoo_client.KazooClient(hosts=service.hosts)
        client.start(timeout=WAIT_S)
        try:
            for _ in range(15):
                with client.Lock(top + "/l", "kazoo"):
                    os.mkdir(inside)
                    time.sleep(0.005)
                    os.rmdir(inside)
                rounds.append(1)
        except OSError as e:
            broken.append(e)
        finally:
            client.stop()
            client.close()

    threads = [threading.Thread(target=contend) for _ in range(2)] if with_kazoo else []
    for t in threads:
        t.start()
    shells = []
    for _ in range(3):
        shells += [running(service.hosts, "lock", *layout, top + "/l", "--", "sh", "-c",
                           CRITICAL.format(d=inside)) for _ in range(4)]
        for s in shells:
            answer = s.end()
            assert (answer.code, answer.out, answer.err) == (OK, "", ""), answer
    for t in threads:
        t.join(WAIT_S)
        assert not t.is_alive()
    assert not broken and len(rounds) == 15 * len(threads)


def test_a_killed_leader(service, conn, top, running):
    first = held(service, running, "elect", "--id", "one", top + "/e",
                 options=["--timeout", "2500"])
    second = running(service.hosts, "elect", top + "/e", "--", "sh", "-c", TOKEN)
    harness.poll_until(lambda: len(conn.children(top + "/e")) == 2, 10, "it stands in line")
    datas = {conn.get(f"{top}/e/{name}")[0] for name in conn.children(top + "/e")}
    assert b"one" in datas
    killed = time.monotonic()
    first.proc.send_signal(signal.SIGKILL)
    first.proc.wait()
    harness.poll_until(lambda: gone(first.child), 5, "its command is ended by the system")
    early = list(second.lines)
    if time.monotonic() - killed < 0.6:
        assert not early, "the session of the killed one lives on for a while"
    answer = second.end()
    assert answer.code == OK and int(answer.out) > 0


@pytest.mark.parametrize("how", ["lock", "elect"])
@pytest.mark.parametrize("deaf", [False, True])
@timeouts.margin(0.9)   # from SIGTERM to SIGKILL
def test_a_lost_session(service, way, top, running, how, deaf):
    trap = "trap '' TERM" if deaf else "trap 'echo term; exit 0' TERM"
    with harness.kept_alive(1.5, AssertionError):
        r = running(way.hosts, how, "--grace", "0.3" if deaf else "5", top + "/l", "--", "sh", "-c",
                    trap + "; echo $$; while :; do sleep 0.05; done",
                    options=["--timeout", "3000"])
        child = int(r.expect(1)[0])
    begun = time.monotonic()
    way.cut()
    answer = r.end()
    with timeouts.limit():
        assert time.monotonic() - begun < 10
    assert answer.code == NO_CONNECTION, answer
    assert f"{how}: {top}/l: lost while sh was running" in answer.err
    assert answer.lines[1:] == ([] if deaf else ["term"])
    assert gone(child)


def test_what_the_command_has_started_ends_with_it(service, top, running):
    r = running(service.hosts, "lock", top + "/l", "--", "sh", "-c",
                "sleep 60 & echo $!; wait")
    sleeper = int(r.expect(1)[0])
    r.proc.send_signal(signal.SIGTERM)
    assert r.end().code == 128 + signal.SIGTERM
    harness.poll_until(lambda: gone(sleeper), 5, "the whole group is signalled")


# Commands of scripts. Each prints the processes that must not run longer than the lock is held.
STARTS = {
    "pipeline": "sleep 60 | sleep 61 & until [ $(pgrep -c -P $$ sleep) = 2 ]; do :; done; "
                "pgrep -P $$ sleep; wait",
    "background": "sleep 60 & echo $!; sleep 61 & echo $!; wait",
    "deaf": "trap '' TERM; sleep 60 & echo $!; sh -c 'echo $$; sleep 61; sleep 62'",
    "orphan": "sh -c 'sleep 60 & echo $!'; sh -c 'nohup sleep 61 >&2 & echo $!'; sleep 62",
    "groups": "set -m; sleep 60 & echo $!; sleep 61 & echo $!; wait",
    "stopped": "sleep 60 & echo $!; kill -STOP $!; sh -c 'echo $$; exec sleep 61'",
}


# lock and elect share the code that ends a command, so one script is enough for elect.
@pytest.mark.parametrize(("how", "starts"),
                         [*(("lock", starts) for starts in STARTS), ("elect", "background")])
def test_nothing_outlives_a_killed_shell(service, conn, top, running, how, starts):
    """All processes of the script have ended before another client gets the lock."""
    r = running(service.hosts, how, "--grace", "0.5", top + "/l", "--", "sh", "-c",
                "echo $$; " + STARTS[starts], options=["--timeout", "4000"])
    pids = [int(pid) for pid in r.expect(3)]
    other = running(service.hosts, how, top + "/l", "--", "sh", "-c",
                    "for p in $0; do kill -0 $p 2>/dev/null && echo $p; done; true",
                    " ".join(map(str, pids)))
    harness.poll_until(lambda: len(conn.children(top + "/l")) == 2, 10, "it stands in line")
    r.proc.send_signal(signal.SIGKILL)
    r.proc.wait()
    answer = other.end()
    assert (answer.code, answer.out) == (OK, ""), (answer, pids)


def parent(pid):
    with open(f"/proc/{pid}/stat", encoding="ascii") as f:
        return int(f.read().rsplit(") ", 1)[1].split()[1])


def test_a_killed_shell_on_a_terminal(service, top):
    """On a terminal the command stays in the shell's process group. It ends together with the
    processes that it has started."""
    pid, fd = pty.fork()
    # This process leads the session, and its end would send SIGHUP to all others, so it must stay
    # alive.
    if pid == 0:
        script = "sleep 60 & echo $! $$ end; wait"
        line = f"'{SHELL}' -s {service.hosts} lock {top}/l -- sh -c '{script}'; read end"
        os.execve("/bin/sh", ["sh", "-c", line], environment())
    text = b""
    while b"end" not in text:
        text += os.read(fd, 1000)
    started = [int(word) for word in text.split()[:2]]
    os.kill(parent(parent(started[1])), signal.SIGKILL)
    harness.poll_until(lambda: all(gone(p) for p in started), 10, "the guardian ends them")
    assert not gone(pid)
    os.close(fd)
    os.waitpid(pid, 0)


def guardian_of(pid):
    """Returns the only child of the shell. Waits until it has closed the shell's files and is
    ready."""
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as f:
        guardian = int(f.read().split()[0])
    harness.poll_until(lambda: not os.path.exists(f"/proc/{guardian}/fd/0"), 10, "it is set up")
    return guardian


def test_a_killed_group_and_a_killed_guardian(service, top, running):
    script = ("sh", "-c", "echo $$; sleep 60")
    r = running(service.hosts, "lock", top + "/l", "--", *script, start_new_session=True)
    child = int(r.expect(1)[0])
    os.killpg(r.proc.pid, signal.SIGKILL)
    harness.poll_until(lambda: gone(child), 10, "the guardian is in no group of the shell's")
    r = running(service.hosts, "lock", top + "/l2", "--", *script)
    child = int(r.expect(1)[0])
    os.kill(guardian_of(r.proc.pid), signal.SIGKILL)
    assert r.end().code == 128 + signal.SIGKILL
    harness.poll_until(lambda: gone(child), 10, "without a guardian the program ends")


def test_a_daemon_is_left_alone(service, top, running):
    """A process with a session of its own keeps running. Whoever starts one does so on purpose."""
    r = running(service.hosts, "lock", top + "/l", "--", "sh", "-c",
                "setsid sh -c 'echo $$; exec sleep 60 >/dev/null 2>&1' & exec sleep 61")
    daemon = int(r.expect(1)[0])
    try:
        r.proc.send_signal(signal.SIGTERM)
        answer = r.end()
        assert (answer.code, answer.err) == (128 + signal.SIGTERM, "")
        assert not gone(daemon)
    finally:
        os.kill(daemon, signal.SIGKILL)


@harness.best_of_three
def test_what_goes_on_without_the_command(service, conn, top):
    """The lock waits for processes that are about to end. If one continues to run, a message says
    so."""
    with harness.kept_alive(0.5, AssertionError):   # so long the lock waits
        late = ok(service, "lock", top + "/l", "--", "sh", "-c",
                  "echo first; (sleep 0.2; echo late) &")
    assert late.lines == ["first", "late"]
    begun = time.monotonic()
    r = run(service, "lock", top + "/l", "--", "sh", "-c",
            "sleep 60 >/dev/null 2>&1 & until pgrep -P $$ sleep; do :; done; exit 5")
    pid = int(r.out)
    os.kill(pid, signal.SIGKILL)
    assert r.code == 5
    with timeouts.limit():
        assert time.monotonic() - begun < 10
    assert f"is given back, but sleep (process {pid}), which sh has started, goes on" in r.err
    assert conn.children(top + "/l") == []


def test_a_lost_session_ends_all(way, top, running):
    with harness.kept_alive(0.4, AssertionError):
        r = running(way.hosts, "lock", "--grace", "0.3", top + "/l", "--", "sh", "-c",
                    "echo $$; " + STARTS["deaf"], options=["--timeout", "800"])
        pids = [int(pid) for pid in r.expect(3)]
    way.cut()
    assert r.end().code == NO_CONNECTION
    assert all(gone(pid) for pid in pids)


# Prints those of the processes in $0 that still run.
SURVIVORS = "for p in $0; do grep -qs '^State:.[^Z]' /proc/$p/status && echo $p; done; true"


@pytest.mark.parametrize(("how", "number"), [("lock", 0), ("elect", signal.SIGTERM),
                                             ("lock", signal.SIGKILL), ("lock", signal.SIGSTOP)])
@timeouts.margin(0.2)   # from SIGKILL to the expiry
def test_no_grace_outlasts_the_lock(service, way, top, running, how, number):
    """The shell is cut off, and gets the signal when its program has got SIGTERM."""
    script = "trap '' TERM; sleep 60 & trap 'echo term' TERM; echo $$ $!; while :; do wait; done"
    with harness.kept_alive(1.3, AssertionError):
        r = running(way.hosts, how, "--grace", "60", top + "/l", "--", "sh", "-c", script,
                    options=["--timeout", "4000"])
        pids = r.expect(1)[0]
    other = running(service.hosts, how, top + "/l", "--", "sh", "-c", SURVIVORS, pids)
    way.cut()
    harness.poll_until(lambda: "term" in r.lines or gone(pids.split()[0]), 30, "the grace begins")
    r.proc.send_signal(number)
    answer = other.end()
    assert (answer.code, answer.out) == (OK, ""), answer
    r.proc.send_signal(signal.SIGCONT)
    assert r.end().code in (NO_CONNECTION, -number)


def test_the_children_of_a_signalled_script_end_under_the_lock(service, top, running):
    r = running(service.hosts, "lock", "--grace", "1", top + "/l", "--", "sh", "-c",
                """sh -c 'trap "" TERM; echo $$; exec sleep 60'; true""")
    other = running(service.hosts, "lock", top + "/l", "--", "sh", "-c", SURVIVORS, r.expect(1)[0])
    r.proc.send_signal(signal.SIGTERM)
    answer = other.end()
    assert (answer.code, answer.out) == (OK, ""), answer
    assert r.end().code == 128 + signal.SIGTERM


@pytest.mark.long
@pytest.mark.parametrize("grace", [(), ("--grace", "60")])
def test_a_short_outage_ends_no_program(mortal, running, grace):
    r = held(mortal, running, "lock", *grace, "/l", options=["--timeout", "6000"])
    with harness.kept_alive(3, AssertionError) as renewed:
        harness.freeze(mortal.proc.pid)
        time.sleep(2.5)
        mortal.proc.send_signal(signal.SIGCONT)
        for _ in range(60):     # a whole session timeout
            renewed()
            assert not gone(r.child)
            time.sleep(0.1)


def test_ctrl_c_on_a_terminal(service, conn, top):
    """The terminal sends the signal to the shell and the command. The command gets it only once,
    and the lock is released."""
    pid, fd = pty.fork()
    if pid == 0:
        script = ("trap 'n=x$n' INT; echo ready; while [ -z $n ]; do sleep 0.05; done; "
                  "sleep 0.2; echo got-$n; exit 9")
        os.execve(SHELL, [SHELL, "-s", service.hosts, "lock", top + "/l", "--", "sh", "-c", script],
                  environment())
    text = b""
    while b"ready" not in text:
        text += os.read(fd, 1000)
    os.write(fd, b"\x03")
    try:
        while part := os.read(fd, 1000):
            text += part
    except OSError:
        pass                    # reading fails after the process of the terminal has ended
    assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == 9
    assert b"got-x\r\n" in text, text
    os.close(fd)
    assert conn.children(top + "/l") == []
