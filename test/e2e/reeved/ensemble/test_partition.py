# SPDX-License-Identifier: Apache-2.0
"""Members with networks of their own (netns.py): lost packets, lost machines, changed addresses."""
import time

import pytest

import cases
import ensemble
import harness
import history
import mover
import netns
import timeouts
import zk

WHY_NOT = netns.why_not()
pytestmark = pytest.mark.skipif(WHY_NOT is not None, reason=str(WHY_NOT))
# tickTime 500, syncLimit 8 (ensemble.CONFIG): a server that hears nothing for this time gives up.
SYNC_LIMIT_S = 4.0
# The server checks every half tick, and other processes may delay it. Without the limit it would
# wait for TCP, which takes minutes.
SLACK_S = 4.0


def compositions(*short, more=()):
    return pytest.mark.parametrize("members", [*short, *harness.long(*more)])


@pytest.fixture
def make(tmp_path):
    made = []

    def make_(members="RRR", **more):
        e = netns.Machines(tmp_path / f"e{len(made)}", members, **more)
        made.append(e)
        make_.servers += e.servers
        return e
    make_.servers = []
    yield make_
    try:
        for e in made:
            for m in e:
                assert m.proc is None or m.alive(), f"{m} died\n{m.stderr_tail()}"
            e.stop()
    finally:
        for e in made:
            e.close()


def gave_up_s(e, m, since):
    """Returns the seconds after `since` when the member stopped serving."""
    harness.poll_until(lambda: m.mode() is None, 20, lambda: f"{m} gives up\n" + e.words())
    return time.monotonic() - since


def checked(e, h):
    ops = h.stop()
    tree = e.wait_equal()
    history.check(ops, h.initial, {k: (tree[k][0], tree[k][1].version) for k in h.keys})


# -- the leader

@compositions("RRR", more=["ARR", "RAR", "AAR"])
def test_an_isolated_leader(make, members):
    """An isolated leader answers no write that the others do not have, gives up in time, and
    returns with the same tree as the others."""
    e = make(members).start(leader=3)
    old = e[3]
    h = history.History(e, workers=6, keys=2, seed=7, op_timeout_s=2.0).start()
    harness.poll_until(lambda: h.done() > 300, 20, "some load")
    lonely = ensemble.connect(old, timeout_ms=20000)
    lonely.create("/lonely", b"first")
    e.isolate(old)
    begin = time.monotonic()
    lonely.send(zk.SET_DATA, zk.ustr("/lonely") + zk.buf(b"lost") + zk.i32(-1))
    took = gave_up_s(e, old, begin)
    new = e.wait_leader(e.others(old))
    with timeouts.limit():
        assert took < SYNC_LIMIT_S + SLACK_S, f"it led for {took:.1f} s alone"
    with pytest.raises((zk.Closed, ConnectionError)):
        lonely.recv_frame()
    with ensemble.connect(new) as c:
        assert c.get("/lonely")[0] == b"first"
        c.set("/lonely", b"second")
    n = h.done()
    harness.poll_until(lambda: h.done() > n + 200, 20, "the others go on")
    e.heal()
    e.wait_serving()
    checked(e, h)
    assert e.wait_equal()["/lonely"][0] == b"second"
    assert old.mode() == "follower"


@compositions("RRR", more=["ARR", "AAR"])
@pytest.mark.parametrize("way", ["mute", "deaf"])
def test_a_leader_that_only_hears_or_only_speaks(make, members, way):
    e = make(members).start(leader=3)
    old = e[3]
    h = history.History(e, workers=5, keys=2, seed=8, op_timeout_s=2.0).start()
    harness.poll_until(lambda: h.done() > 300, 20, "some load")
    for other in e.others(old):
        e.drop(*((old, other) if way == "mute" else (other, old)), one_way=True)
    begin = time.monotonic()
    took = gave_up_s(e, old, begin)
    with timeouts.limit():
        assert took < SYNC_LIMIT_S + SLACK_S, f"it led for {took:.1f} s alone"
    e.wait_leader(e.others(old))
    n = h.done()
    harness.poll_until(lambda: h.done() > n + 200, 20, "the others go on")
    e.heal()
    e.wait_serving()
    checked(e, h)


def test_a_cut_off_leader_is_replaced_early_and_keeps_no_promise_too_long(make):
    """With a syncLimit of a minute, only the early detection explains an election. The former
    leader answers for a while, and the session must outlast the last answer by its timeout."""
    e = make("RRR", config={"syncLimit": 120, "suspicionTimeout": 600}).start(leader=3)
    old, timeout_s = e[3], 1.0
    holder = ensemble.connect(old, timeout_ms=int(timeout_s * 1000))
    holder.create("/lock", b"", flags=zk.EPHEMERAL)
    e.isolate(old)
    answered = cut = time.monotonic()
    with pytest.raises((zk.Closed, ConnectionError)):
        while True:
            sent = time.monotonic()
            assert sent < cut + 20 and holder.exists("/lock")
            answered = sent
            time.sleep(0.05)
    new = e.wait_leader(e.others(old))
    with ensemble.connect(new) as c:
        harness.poll_until(lambda: not c.exists("/lock"), 20, "the session expires")
    assert time.monotonic() - answered >= timeout_s
    assert all(m.mntr()["zk_leader_suspicions"] == "1" for m in e.others(old))
    assert "no quorum has confirmed the leader" in old.stderr_tail()


# -- others

@compositions("RRR", more=["RAR", "ARA"])
@pytest.mark.parametrize("way", ["both", *harness.long("to", "from")])
def test_a_follower_without_its_leader(make, members, way):
    """A follower that cannot reach the leader knows who leads, because the two followers can still
    hear each other."""
    def has_answered(n):
        other.ping()    # the load sends no pings, which Apache's server needs: see ensemble.Client
        return len(load.answered) > n

    e = make(members).start(leader=3)
    follower, leader, other = e[1], e[3], ensemble.connect(e[2])
    load = mover.Load([e[2], leader], f"/no-leader-{way}", op_timeout_s=30)
    load.start()
    harness.poll_until(lambda: has_answered(50), 20, "some load")
    if way == "both":
        e.drop(leader, follower)
    else:
        e.drop(*((leader, follower) if way == "to" else (follower, leader)), one_way=True)
    took = gave_up_s(e, follower, time.monotonic())
    with timeouts.limit():
        assert took < SYNC_LIMIT_S + SLACK_S
    assert e.wait_leader() is leader
    n = len(load.answered)
    harness.poll_until(lambda: has_answered(n + 50), 20, "load goes on")
    assert load.mover.connects == 1, "a follower's trouble reached the others' clients"
    other.close()
    e.heal()
    e.wait_serving()
    load.stop()
    load.check(e.wait_equal())


def elected_s(e, leader=None):
    """Kills the leader. Returns how long it took until another leader served."""
    old = leader or e.wait_leader()
    begin = time.monotonic()
    old.kill()
    e.wait_leader([m for m in e if m.up()])
    return old, time.monotonic() - begin


def test_a_black_hole_delays_no_election(make):
    """A machine that does not even refuse connections delays no election. It has the largest sid,
    so all others connect to it, and a single attempt that the election waits for takes 5 s."""
    e = make("RRRRR").start(leader=4)
    hole = e[5]
    e.isolate(hole)
    harness.poll_until(lambda: hole.mode() is None, 20, "the hole is out")
    for _ in range(3):
        old, took = elected_s(e)
        with timeouts.limit():
            assert took < 4.0, f"{took:.1f} s to elect a leader\n" + e.words()
        cases.write_everywhere([m for m in e if m.mode() in ("leader", "follower")],
                               f"hole-{old.sid}-{took}")
        old.start()
        e.wait_serving(e.others(hole))
    e.heal()
    e.wait_serving()
    e.wait_equal()


@compositions("RRR", more=["RAR"])
def test_a_machine_that_never_was_there(make, members):
    """The third machine never existed. The other two start, and start again later, and wait for no
    attempt to connect to it, which would take 5 s."""
    e = make(members)
    e.unplug(e[3])
    two = [e[1], e[2]]
    for n in range(2):
        begin = time.monotonic()
        for m in two:
            m.start()
        e.wait_serving(two)
        took = time.monotonic() - begin
        if not any(m.is_apache for m in two):
            with timeouts.limit():
                assert took < 4.0, f"{took:.1f} s to start\n" + e.words()
        cases.write_everywhere(two, f"dark-{n}")
        for m in two:
            m.kill()
    e.members.pop(3)
    e.start()


def test_a_cable_is_pulled(make):
    """If a follower's machine disappears silently, the clients of the others notice nothing."""
    e = make("RRR").start(leader=3)
    loads = [mover.Load([m], f"/cable-{m.sid}", op_timeout_s=30) for m in (e[2], e[3])]
    for load in loads:
        load.start()
    harness.poll_until(lambda: all(len(x.answered) > 50 for x in loads), 20, "some load")
    e.unplug(e[1])
    time.sleep(SYNC_LIMIT_S + 1.5)          # long enough for everybody to notice
    failures = cases.stop_loads(loads)
    mover.raise_worst(failures)
    with timeouts.limit():
        assert max(x.longest_gap_s for x in loads) < SYNC_LIMIT_S - 1, [
            x.longest_gap_s for x in loads]
    assert [x.mover.connects for x in loads] == [1, 1]
    netns.ip("link", "set", e[1].device + "o", "up")
    e.wait_serving()
    tree = e.wait_equal()
    for load in loads:
        load.check(tree)


# -- names

@compositions("RRR", more=["RAR", "ARA"])
def test_a_name_gets_another_address(make, members):
    """A member returns with another address. The others resolve its name again for each attempt to
    connect, and its sid tells them who it is."""
    e = make(members, names=True).start(leader=3)
    cases.write_everywhere(e, "before")
    for n, m in enumerate([e[1], e[3]]):
        m.kill()
        e.wait_leader()
        e.move_to(m, f"{e.net}.{100 + n}")
        for other in e:
            e.write_hosts(other)
        m.start()
        e.wait_serving()
        cases.write_everywhere(e, f"moved-{n}")
    elected_s(e)
    dead = next(m for m in e if not m.up())
    dead.start()
    e.wait_serving(timeout_s=60)
    e.wait_equal()


def test_a_name_that_is_not_known_yet(make):
    e = make("RRR", names=True)
    for m in e:
        with open(m.hosts_file, encoding="ascii") as f:
            known = f.read()
        with open(m.hosts_file, "w", encoding="ascii") as f:
            f.write(known if m is e[2] else known.replace(f"{e[2].host} n2\n", ""))
    for m in (e[1], e[3]):
        m.start()
    e.wait_serving([e[1], e[3]])
    e[2].start()
    for m in (e[1], e[3]):
        e.write_hosts(m)
    e.wait_serving()
    cases.write_everywhere(e, "known")
    elected_s(e, e[3])
    e.wait_serving([e[1], e[2]])
    e[3].start()
    e.wait_serving()
    e.wait_equal()
