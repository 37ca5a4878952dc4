# SPDX-License-Identifier: Apache-2.0
"""Reeve and Apache in one ensemble: every composition, every role, every kind of synchronisation.

The Apache members run the newest release or the oldest one that Reeve can join. `make releases`
runs every composition with every release. With REEVE_E2E_SERVER=apache all members are Apache
servers, as a control.
"""
import pytest

import cases
import ensemble
import harness
import mover
import reconfig
import zk

OLD, NEW = "apache:3.5.10", "apache:3.9.6"
VOTERS = [("AAR", NEW), ("ARA", OLD), ("RAA", NEW), ("ARR", NEW), ("RAR", OLD), ("RRA", OLD)]
# Server 2 leads, 1 follows and 3 observes.
WITH_OBSERVER = [("AARo", OLD), ("ARAo", NEW), ("RAAo", OLD), ("ARRo", OLD), ("RARo", NEW),
                 ("RRAo", NEW)]


@pytest.mark.parametrize(("members", "apache"), VOTERS)
def test_three_voters(make_ensemble, members, apache):
    """The member with the largest sid leads, is killed and returns. So each program has led and
    followed."""
    # Without paths, the record that closes a session has only a digest. In a small tree that has 32
    # bits.
    e = make_ensemble(members, apache=apache, config={
        "closeSessionTxn.enabled": str(members.count("A") < 2).lower()}).start(leader=3)
    ensemble.connect(e[1]).close()
    cases.write_everywhere(e, "first")
    cases.ephemerals_follow_the_session(e, "first")
    with ensemble.connect(e[1]) as c:
        cases.fill(c, "/digests", 300)
    e.wait_equal()
    old, new, _, _ = cases.kill_leader_under_load(e, "load")
    assert (old.sid, new is old) == (3, False)
    # Apache's leader sends a snapshot while it applies writes, and Apache's learner counts a wrong
    # digest for each transaction until it has reached the last one that the snapshot includes.
    may_be_fuzzy = old.is_apache and new.is_apache
    since = {old: (old.zxid(), old.digest_mismatches())} if may_be_fuzzy else {}
    cases.write_everywhere(e, "second")
    with ensemble.connect(e[1]) as c:
        cases.fill(c, "/more-digests", 128)
    e.wait_equal()
    e.check_digests(since)


@pytest.mark.parametrize(("members", "apache"), WITH_OBSERVER)
def test_with_an_observer(make_ensemble, members, apache):
    e = make_ensemble(members, apache=apache).start(leader=2)
    assert [m.mode() for m in e] == ["follower", "leader", "observer"]
    cases.write_everywhere(e, "first")
    cases.ephemerals_follow_the_session(e, "first")
    e.wait_equal()
    e[3].kill()
    e[3].wipe()
    with ensemble.connect(e[1]) as c:
        c.create("/while-away")
    e[3].start()
    e.wait_serving()
    e[1].restart(kill=True)
    e.wait_serving()
    cases.write_everywhere(e, "second")
    e.wait_equal()


@pytest.mark.parametrize(("members", "apache", "factor"),
                         [("RAR", NEW, 0), ("RRA", OLD, 0), ("RAR", OLD, -1), ("RRA", NEW, -1)],
                         ids=["reeve-learns", "apache-learns", "reeve-learns-no-log",
                              "apache-learns-no-log"])
def test_synchronisation(make_ensemble, members, apache, factor):
    """sid 3 returns as a learner of sid 2, which runs the other program, with every kind of
    synchronisation."""
    e = make_ensemble(members, apache=apache, relays=True, config={
        "snapshotSizeFactor": factor, **cases.PATIENT}).start(leader=3)
    if factor == -1:
        assert cases.sync_far_behind(e, e[3]) in ("SNAP",) + ("DIFF",) * (not e[2].is_apache)
        cases.sync_empty(e, e[3])
        return
    cases.sync_diff(e, e[3])
    assert e.wait_leader() is e[2]
    cases.sync_nothing(e, e[3])
    assert cases.sync_far_behind(e, e[3]) == "DIFF"
    cases.sync_trunc(e, e[3])
    cases.sync_trunc_diff(e, e[3])


def test_rolling_replacement(make_ensemble):
    """All members are replaced one by one under load, from an old Apache server to Reeve and then
    to a new Apache server, on their own files. Clients only have to reconnect."""
    e = make_ensemble("AAA", apache=OLD).start(leader=3)
    loads = [mover.Load(list(e), f"/rolling-{n}", first=n) for n in range(3)]
    for load in loads:
        load.start()
    try:
        for kind in (ensemble.kind_of("R", OLD), NEW):
            for m in e:
                n = [len(x.answered) for x in loads]
                m.stop()
                m.become(kind)
                m.start()
                e.wait_serving()
                harness.poll_until(
                    lambda n=n: all(len(x.answered) > k + 20 for x, k in zip(loads, n)), 20,
                    "load goes on")
    finally:
        failures = cases.stop_loads(loads)
    mover.raise_worst(failures)
    assert [x.mover.expired for x in loads] == [0, 0, 0]
    tree = e.wait_equal()
    for load in loads:
        load.check(tree)


# -- reconfiguration

@pytest.mark.parametrize(("members", "apache"), [("AAR", NEW), ("RRA", OLD)])
def test_reconfiguration(make_ensemble, members, apache):
    """A server of either program joins as observer and becomes a voter, and the leader leaves."""
    e = make_ensemble(members, apache=apache, client_in_server_line=True,
                      config=reconfig.CONFIG).start(leader=3)
    cases.write_everywhere(e, "before")
    newcomers = []
    for kind in (apache, ensemble.kind_of("R", apache)):
        new = reconfig.join(e, kind, "observer")
        newcomers.append(new)
        with reconfig.admin(e[1]) as c:
            line = f"server.{new.sid}=" + e.address(new)
            assert line in reconfig.lines_of(reconfig.request(c, joining=line))
        harness.poll_until(lambda new=new: new.mode() == "observer", 20,
                           lambda: "it observes\n" + e.words())
        new.role = "participant"
        with reconfig.admin(e[2]) as c:
            line = f"server.{new.sid}=" + e.address(new)
            assert line in reconfig.lines_of(reconfig.request(c, joining=line))
        harness.poll_until(lambda new=new: new.mode() == "follower", 20,
                           lambda: "it follows\n" + e.words())
    cases.write_everywhere(e, "five")
    e.wait_equal()
    c = reconfig.admin(e[1])
    try:
        reconfig.lines_of(reconfig.request(c, leaving="3"))
    except (zk.Closed, ConnectionError):
        pass        # the learner left the old leader before its client had the answer
    c.drop()
    left = e.others(e[3])
    e.wait_leader(left)
    e.wait_serving(left)
    e[3].kill()
    lines = ensemble.wait_for(lambda: reconfig.config_of(e[1]), 10, "a configuration")
    assert [x.split("=")[0] for x in lines] == [
        "server.1", "server.2", "server.4", "server.5", "version"]
    for m in left:
        assert reconfig.config_of(m) == lines, f"{m} has another configuration"
    # All members start again with the files that the reconfigurations wrote.
    del e.members[3]
    e.stop()
    for m in e:
        m.start()
    e.wait_serving()
    for m in e:
        assert reconfig.config_of(m) == lines, f"{m} has another configuration after a restart"
    e.wait_equal()
