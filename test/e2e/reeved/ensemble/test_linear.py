# SPDX-License-Identifier: Apache-2.0
"""Records the operations of several clients while servers and the network fail. history.py checks
them.

REEVE_E2E_LONG=seconds sets the length of each run with faults (default 8) and uses a new seed each
time.
"""
import os
import random
import subprocess
import time

import pytest

import ensemble
import harness
import history
import mover
import zk

STORM_S = harness.LONG_S or 8.0
SEED = harness.SEED


# ---- the checker must find planted errors

def op(kind, value, version, zxid, called, returned, key="k", session=1, outcome="ok",
       expected=None, at_zxid=None):
    if kind == history.WRITE:
        expected = -1
    return history.Op(session, kind, key, value, expected, outcome, version, zxid,
                      at_zxid or zxid, called, returned)


INITIAL = {"k": (b"initial", 1), "l": (b"initial", 2)}
W, C, R, S = history.WRITE, history.CAS, history.READ, history.SYNC_READ

GOOD = {
    "plain": [op(W, b"a", 1, 10, 0, 1), op(R, b"a", 1, 10, 2, 3)],
    "stale read of another session": [op(W, b"a", 1, 10, 0, 1),
                                      op(R, b"initial", 0, 1, 2, 3, session=2, at_zxid=9)],
    "concurrent writes": [op(W, b"a", 1, 11, 0, 5), op(W, b"b", 2, 12, 1, 2, session=2)],
    "unknown write seen": [op(W, b"a", None, None, 0, 1, outcome="unknown"),
                           op(R, b"a", 1, 10, 5, 6, session=2)],
    "unknown write unseen": [op(W, b"a", None, None, 0, 1, outcome="unknown"),
                             op(W, b"b", 2, 20, 2, 3, session=2)],
    "cas": [op(C, b"a", 1, 10, 0, 1, expected=0),
            op(C, b"b", None, 11, 2, 3, expected=0, outcome="fail"), op(W, b"c", 2, 12, 4, 5)],
}
BAD = {
    "lost write": [op(W, b"a", 1, 10, 0, 1), op(W, b"b", 1, 20, 2, 3, session=2)],
    "later write, smaller zxid": [op(W, b"a", 1, 10, 0, 1),
                                  op(W, b"b", 1, 5, 2, 3, key="l", session=2)],
    "same zxid": [op(W, b"a", 1, 10, 0, 9), op(W, b"b", 1, 10, 0, 9, key="l", session=2)],
    "value from nowhere": [op(R, b"x", 1, 10, 0, 1)],
    "read of a write to another register": [op(W, b"a", 1, 10, 0, 1),
                                            op(R, b"a", 1, 10, 2, 3, key="l")],
    "read before written": [op(R, b"a", 1, 10, 0, 1), op(W, b"a", 1, 10, 2, 3, session=2)],
    "session goes back": [op(W, b"a", 1, 10, 0, 1), op(R, b"a", 1, 10, 2, 3, session=2),
                          op(R, b"initial", 0, 1, 4, 5, session=2, at_zxid=10)],
    "session goes back between registers": [
        op(W, b"a", 1, 10, 0, 1), op(W, b"b", 1, 20, 2, 3, key="l"),
        op(R, b"b", 1, 20, 4, 5, key="l", session=2),
        op(R, b"initial", 0, 1, 6, 7, session=2, at_zxid=20)],
    "own write not seen": [op(W, b"a", 1, 10, 0, 1), op(R, b"initial", 0, 1, 2, 3, at_zxid=10)],
    "reply zxid goes back": [op(R, b"initial", 0, 1, 0, 1, at_zxid=9),
                             op(R, b"initial", 0, 1, 2, 3, at_zxid=8)],
    "stale sync+read": [op(W, b"a", 1, 10, 0, 1),
                        op(S, b"initial", 0, 1, 2, 3, session=2, at_zxid=10)],
    "sync+read behind another's read": [
        op(W, b"a", 1, 10, 0, 9), op(R, b"a", 1, 10, 1, 2, session=2),
        op(S, b"initial", 0, 1, 3, 4, session=3, at_zxid=10)],
    "cas on the wrong version": [op(W, b"a", 1, 10, 0, 1), op(C, b"b", 2, 11, 2, 3, expected=0)],
    "cas failed on the right version": [
        op(C, b"b", None, 10, 0, 1, expected=0, outcome="fail"), op(W, b"a", 1, 12, 2, 3)],
    "version from nowhere": [op(W, b"a", 1, 10, 0, 1), op(W, b"b", 3, 20, 2, 3)],
    "unknown cas cannot fill": [op(C, b"x", None, None, 0, 1, expected=7, outcome="unknown"),
                                op(W, b"b", 2, 20, 2, 3)],
    "failed cas was done": [op(C, b"b", None, 10, 0, 1, expected=5, outcome="fail"),
                            op(R, b"b", 1, 10, 2, 3, session=2)],
    "unknown write before its call": [op(W, b"b", 1, 20, 0, 1, key="l"),
                                      op(W, b"a", None, None, 2, 3, outcome="unknown", session=2),
                                      op(R, b"a", 1, 10, 4, 5, session=3)],
    "lost at the end": [op(W, b"a", 2, 10, 0, 1),
                        op(W, b"x", None, None, 0, 1, outcome="unknown", session=2)],
}


@pytest.mark.parametrize("name", GOOD)
def test_checker_accepts(name):
    history.check(GOOD[name], INITIAL)


@pytest.mark.parametrize("name", BAD)
def test_checker_finds(name):
    with pytest.raises(history.Violation):
        history.check(BAD[name], INITIAL, {"k": (b"a", 1)} if name == "lost at the end" else None)


# ---- runs with faults

class Storm:
    """Injects faults one after the other. Each is repaired before the next."""

    def __init__(self, e, seed, faults):
        self.e = e
        self.rng = random.Random(seed)
        self.faults = faults
        self.done = []

    def run(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            name = self.rng.choice(self.faults)
            self.done.append(name)
            getattr(self, name)()
        self.mend()

    def mend(self):
        self.e.heal()
        for m in self.e:
            if m.stopped:
                m.resume()
            if not m.alive():
                m.kill()
                m.start()
        self.e.wait_serving()

    def wait(self, most_s):
        time.sleep(self.rng.uniform(0, most_s))     # a random duration of the fault

    def pick(self):
        """Returns the leader as often as all other members together."""
        leader = self.e.leader()
        others = [m for m in self.e.voters if m is not leader]
        return leader if leader and self.rng.random() < 0.5 else self.rng.choice(others)

    def kill(self):
        m = self.pick()
        m.kill()
        self.wait(0.5)
        m.start()
        self.e.wait_serving()
        self.wait(0.5)

    def term(self):
        m = self.pick()
        m.stop()
        m.start()
        self.e.wait_serving()

    def pause(self):
        m = self.pick()
        m.pause()
        self.wait(6 if self.rng.random() < 0.3 else 1)
        m.resume()
        self.e.wait_serving()

    def isolate(self):
        m = self.pick()
        self.e.network(self.rng.choice(["hold", "cut"]), m)
        self.wait(6 if self.rng.random() < 0.3 else 2)
        self.e.heal()
        self.e.wait_serving()

    def one_way(self):
        a, b = self.rng.sample(self.e.voters, 2)
        self.e.network("hold", a, b, one_way=True)
        self.wait(3)
        self.e.heal()
        self.e.wait_serving()

    def slow(self):
        self.e.network("open", self.pick(), delay_s=0.05)
        self.wait(1)
        self.e.heal()

    def kill_all(self):
        for m in self.e:
            m.kill()
        for m in self.e:
            m.start()
        self.e.wait_serving()


def storm(e, faults, seed, seconds=STORM_S):
    h = history.History(e, workers=5, keys=3, seed=seed, op_timeout_s=2.0, rate=0.001).start()
    s = Storm(e, seed, faults)
    try:
        s.run(seconds)
        n = h.done()
        harness.poll_until(lambda: h.done() > n + 250, 30, "clients work again")
    finally:
        ops = h.stop()
    tree = e.wait_equal()
    final = {key: (tree[key][0], tree[key][1].version) for key in h.keys}
    try:
        counts = history.check(ops, h.initial, final)
    except history.Violation as v:
        raise AssertionError(f"seed {seed}, {s.done}: {v}") from v
    print(f"seed {seed}: {len(s.done)} faults {s.done}, {sum(counts.values())} operations "
          f"{dict(counts)}")
    assert counts[history.WRITE, "ok"] > 20 and counts[history.SYNC_READ, "ok"] > 20, counts
    assert all(m.alive() for m in e)


@pytest.mark.parametrize("faults", [["kill", "term", "kill_all"], ["pause"],
                                    ["isolate", "one_way", "slow"]], ids="-".join)
def test_storm(make_ensemble, faults):
    e = make_ensemble("RRR", relays=True).start(leader=3)
    storm(e, faults, SEED)


class MoverWithUniqueXids(mover.Mover):
    """Continues its xids on the next connection, as Java's client does. Under Apache's leader, a
    repeated xid can get the result of the former connection's write, also at Apache's followers."""
    xid = 0

    def call(self, op, body=b""):
        self.connect().xid = self.xid
        self.xid += 1
        return super().call(op, body)


@pytest.mark.parametrize("faults", [["kill", "isolate"], *harness.long(
    ["pause", "term"], ["one_way", "slow"])], ids="-".join)
@pytest.mark.parametrize("members", ["ARR", "AAR", *harness.long("RRA", "RAR")])
def test_storm_mixed(make_ensemble, monkeypatch, members, faults):
    monkeypatch.setattr(mover, "Mover", MoverWithUniqueXids)
    e = make_ensemble(members, relays=True, apache=ensemble.STORM_APACHE).start(leader=3)
    storm(e, faults, SEED)


@pytest.mark.parametrize("members", ["RRR", *harness.long("ARR")])
def test_a_repeated_xid_gets_its_own_result(make_ensemble, members):
    """kazoo begins at 1 on each connection. The session moves while its write is in flight."""
    e = make_ensemble(members, relays=True, config={"suspicionTimeout": 0}).start(leader=3)
    old = zk.Conn(e[3].port)
    with zk.Conn(e[1].port, handshake=False) as new:
        e.network("open", e[3], delay_s=0.2)
        xid = old.send(zk.CREATE, zk.create_request("/old", b""))
        new.handshake(15000, *old.session, 0)
        old.drop()
        reply = new.call(zk.CREATE, zk.create_request("/new", b""), xid)
        assert (reply.err, reply.body) == (0, zk.ustr("/new"))


@pytest.mark.skipif(os.geteuid() != 0, reason="a file system of its own needs root")
def test_full_disk(make_ensemble):
    """If the disk of one member is full, the others continue. The member returns when there is
    space again."""
    e = make_ensemble("RRR", config={"preAllocSize": 64})
    m = e[3]
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={4 + int(harness.LONG_S)}m", "tmpfs",
                    m.data_dir],
                   check=True)
    try:
        e.start(leader=3)
        h = history.History(e, workers=4, keys=3, seed=SEED, op_timeout_s=2.0).start()
        try:
            harness.poll_until(lambda: h.done() > 200, 20, "some load")
            end = time.monotonic() + harness.LONG_S
            while True:
                full_and_free(e, m, h)
                if time.monotonic() > end:
                    break
        finally:
            ops = h.stop()
        tree = e.wait_equal()
        history.check(ops, h.initial, {k: (tree[k][0], tree[k][1].version) for k in h.keys})
        e.stop()
    finally:
        e.kill()
        subprocess.run(["umount", m.data_dir], check=True)


def full_and_free(e, m, h):
    fill_disk(m.data_dir)
    e.wait_leader(e.others(m))
    n = h.done()
    harness.poll_until(lambda: h.done() > n + 200, 30, "the others go on")
    os.unlink(os.path.join(m.data_dir, "ballast"))
    if not m.alive():
        m.kill()
        m.start()
    e.wait_serving()
    n = h.done()
    harness.poll_until(lambda: h.done() > n + 200, 30, "all go on")


def fill_disk(directory):
    with open(os.path.join(directory, "ballast"), "wb", buffering=0) as f:
        try:
            while f.write(bytes(4096)):
                pass
        except OSError:
            pass
