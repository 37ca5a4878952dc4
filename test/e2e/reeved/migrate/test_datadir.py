# SPDX-License-Identifier: Apache-2.0
"""Starts a program on data directories that the other program has used for a long time.

A member learns by DIFF, TRUNC and SNAP, so its directory has files of each kind, the files that
Reeve moved to `replaced`, and the epoch files. Then the other program starts on it. It must show
the same tree, take part in the ensemble, and leave a directory on which the first program starts
again.
"""
import os

import pytest

import cases
import ensemble
import harness


def snap_over_old_data(e, x):
    """Makes x receive a snapshot although it has data. With snapshotSizeFactor < 0 leaders send
    nothing else."""
    y = cases.leave(e, x)
    with ensemble.connect(y, timeout_ms=20000) as c:
        cases.fill(c, f"/far-{ensemble.now()}", 1500)
    packets = cases.sync_back(e, x)
    e.wait_equal()
    return packets[0][0]


def swap(e, kind):
    """Stops all members and starts them with this program. The tree must be the same."""
    before = e.wait_equal()
    epoch = e[3].epoch_file("currentEpoch")
    e.stop()
    for m in e:
        m.become(kind)
    e.start()
    ensemble.compare_trees(before, e.wait_equal(), "before and after the change of the program")
    for m in e:
        assert m.epoch_file("currentEpoch") > epoch
        assert m.epoch_file("acceptedEpoch") == m.epoch_file("currentEpoch")


@pytest.mark.reeve_only("it is about what Reeve leaves behind")
@pytest.mark.parametrize("first", ["reeve", *harness.long("apache")])
def test_the_other_program_goes_on(make_ensemble, first):
    apache = "apache:3.9.6"
    other = apache if first == "reeve" else "reeve"
    letters = "RRR" if first == "reeve" else "AAA"
    e = make_ensemble(letters, relays=True, apache=apache, config={
        "snapshotSizeFactor": -1, "commitLogCount": 50,
        **cases.PATIENT}).start(leader=3)
    x = e[3]
    cases.sync_trunc(e, x)
    cases.sync_trunc_diff(e, x)
    assert snap_over_old_data(e, x) == "SNAP"
    cases.sync_empty(e, x)
    cases.sync_diff(e, x)
    for kind in (other, "reeve" if first == "reeve" else apache):
        swap(e, kind)
        cases.write_everywhere(e, f"under-{kind[:6]}")
        # It must work as leader with that history, and as learner.
        cases.make_leader(e, x)
        cases.write_everywhere(e, f"led-under-{kind[:6]}")
        cases.sync_nothing(e, x)
        with ensemble.connect(x) as c:
            c.delete("/nothing")
        x.restart(kill=True)
        e.wait_serving()
        e.wait_equal()


@pytest.mark.reeve_only("it is about what Reeve leaves behind")
def test_what_was_set_aside_is_no_ones_data(make_ensemble):
    """A snapshot from the leader moves the old data to `replaced`. Neither program reads that
    again."""
    e = make_ensemble("ARR", relays=True, config={"snapshotSizeFactor": -1,
                                                  "commitLogCount": 10}).start(leader=3)
    x = e[3]
    with ensemble.connect(x) as c:
        c.create("/old", b"x" * 5000)
    e.wait_equal()
    x.kill()
    e.wait_leader(e.others(x))
    with ensemble.connect(e[2], timeout_ms=20000) as c:
        c.delete("/old")
        cases.fill(c, "/fill", 1500)
    since = len(e.relay.syncs())
    x.start()
    e.wait_serving()
    packets = harness.poll_until(lambda: cases.opening(e, x, since), 5, "a synchronisation")
    assert packets[0][0] == "SNAP", packets
    aside = []
    for where, _, names in os.walk(x.data_dir):
        aside += [os.path.join(where, n) for n in names if "replaced" in where]
    assert aside, "nothing was set aside"
    before = e.wait_equal()
    assert "/old" not in before
    e.stop()
    x.become("apache")
    e.start()
    ensemble.compare_trees(before, e.wait_equal(), "before and after")
    e.stop()
    x.become("reeve")
    e.start()
    ensemble.compare_trees(before, e.wait_equal(), "before and after again")
