# SPDX-License-Identifier: Apache-2.0
"""Leaders and learners that disconnect, stall or send unexpected packets. The server must not
crash, wait forever, or keep what was never committed."""
import glob
import os
import struct
import time
from pathlib import Path

import pytest

import harness
import peer
import timeouts
from peer import ACK, COMMIT, DIFF, PROPOSAL, SNAP, TRUNC, zx

pytestmark = pytest.mark.omitif(harness.KIND == "apache", reason="about Reeve's own bounds, too")


@pytest.fixture
def world(make_world):
    return make_world(real=[2], ghosts=[1, 3], config={
        "initLimit": 100, "syncLimit": 50, "reconfigEnabled": "true"})


def text_of(world, version, sids=None):
    lines = [f"server.{m.sid}=127.0.0.1:{m.quorum_port}:{m.election_port}:participant"
             f";127.0.0.1:{m.port if m.sid == 2 else m.quorum_port + 1000}"
             for m in world.members.values() if sids is None or m.sid in sids]
    return ("\n".join(lines) + f"\nversion={version:x}").encode()


def reconfig_txn(zxid, text):
    return peer.txn(zxid, peer.RECONFIG,
                    peer.jstr("/zookeeper/config") + peer.buf(text) + struct.pack(">i", -1))


def next_files(m):
    return glob.glob(os.path.join(m.dir, "**", "*.dynamic.next"), recursive=True)


def test_membership_that_was_cut_off_is_not_activated(world):
    """A reconfiguration that only this server has in its log, and that the next leader truncates,
    does not become active."""
    m, g = world[2], world.ghost(3)
    q = g.lead(m)
    last, _ = q.discover()
    q.send(DIFF, last)
    old = text_of(world, zx(q.epoch))
    q.finish(old)
    m.wait_mode("follower")
    z = zx(q.epoch, 1)
    q.commit(z, peer.create_txn(z, "/a"))
    lost = zx(q.epoch, 2)
    q.send(PROPOSAL, lost, reconfig_txn(lost, text_of(world, lost, [2, 3])))
    q.expect(ACK, lost)
    assert next_files(m), "the ACK came before the proposed membership was on the disk"
    g.close()
    g = world.ghost(3)
    q = g.lead(m)
    last, _ = q.discover()
    assert last == lost
    q.send(TRUNC, z)
    q.finish(old)
    m.wait_mode("follower")
    z = zx(q.epoch, 1)
    q.commit(z, peer.create_txn(z, "/b"))
    harness.poll_until(lambda: m.zxid() == z, 5, "the write is applied")
    assert m.said(f"version 0x{lost:x} is forgotten")
    assert not m.said(f"version 0x{lost:x} is active")
    m.stop()
    m.start()
    q = world.ghost(3).lead(m)
    q.learner_info()
    assert q.config_version < lost
    assert not next_files(m)


def send_changes(world, q, steps, first, second):
    """Sends the named steps of a synchronisation in which the membership changes twice."""
    texts = {first: text_of(world, first, [1, 3]), second: text_of(world, second)}
    told = text_of(world, zx(q.epoch))
    for step in steps.split():
        if step == "diff":
            q.send(DIFF, q.last_zxid)
        elif step == "snapshot":
            told = texts[first]
            q.send(SNAP, first)
            q.write(peer.snapshot([("/zookeeper/config", told)]) + peer.SIGNATURE)
        elif step == "installed":
            world[2].wait_said("received and installed")
        elif step == "commit":
            told = texts[first]
            q.send(COMMIT, first)
        elif step == "newleader":
            q.new_leader(told)
        else:
            zxid = {"first": first, "second": second}[step]
            q.send(PROPOSAL, zxid, reconfig_txn(zxid, texts[zxid]))


@pytest.mark.parametrize("steps", [
    "diff first commit", "diff first commit second", "diff first commit second newleader",
    "diff first commit newleader second", "diff first newleader second",
    "diff newleader first second", "snapshot installed", "snapshot installed second",
    "snapshot installed second newleader", "snapshot second newleader"])
def test_interrupted_synchronisation_skips_no_membership(world, steps):
    """The first change is committed, and its voters may have gone on alone. It must be one of the
    two memberships whose quorums the server needs in the next election."""
    m = world[2]
    q = world.ghost(3).lead(m)
    q.discover()
    first = zx(q.epoch, 1)
    send_changes(world, q, steps, first, first + 1)
    q.close()
    m.wait_said("looking for a leader (the connection to the leader is gone)")
    m.stop()
    is_next = any(f"version={first:x}" in Path(file).read_text() for file in next_files(m))
    assert is_next or m.said(f"now points to the membership of version {first:x}")


def test_snapshot_that_stands_still(make_world):
    """A follower gives up a leader that pauses during a snapshot and leaves the connection open."""
    world = make_world(real=[2], ghosts=[1, 3], config=peer.HASTY)
    m = world[2]
    q = world.ghost(3).lead(m)
    q.discover()
    q.send(SNAP, zx(q.epoch))
    q.write(peer.snapshot([("/a", b"1")])[:60])
    m.wait_said("following ends", timeout_s=8)


def test_snapshot_that_is_ahead_of_what_follows_it(world):
    """A leader under load sends proposals after the snapshot that it queued before it. The snapshot
    already has them, and the follower handles that."""
    m = world[2]
    q = world.ghost(3).lead(m)
    q.discover()
    e = q.epoch
    q.send(SNAP, zx(e, 3))
    q.write(peer.snapshot([("/a", b"3"), ("/b", b"")]) + peer.SIGNATURE)
    for i in (2, 3):
        q.send(PROPOSAL, zx(e, i), peer.create_txn(zx(e, i), "/a", b"%d" % i))
    q.send(COMMIT, zx(e, 2))
    q.send(PROPOSAL, zx(e, 4), peer.create_txn(zx(e, 4), "/b"))
    q.send(COMMIT, zx(e, 3))
    q.send(COMMIT, zx(e, 4))
    q.finish()
    z = zx(e, 5)
    q.commit(z, peer.create_txn(z, "/c"))
    harness.poll_until(lambda: m.zxid() == z, 5, "the write is applied")


def test_leader_whose_only_follower_leaves_before_it_serves(world):
    """A leader whose only follower leaves before it serves does not wait for the rest of initLimit,
    because the follower looks for a leader and needs its vote."""
    m, g = world[2], world.ghost(1)
    q = g.make_leader(m)
    q.introduce(1, 0)
    q.leader_info()
    t = time.monotonic()
    q.close()
    m.wait_said("leading ends")
    with timeouts.limit():
        assert time.monotonic() - t < 10, "it waited for initLimit, which is 20 s"
    world.ghost(1).follow(m)
