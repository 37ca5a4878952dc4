# SPDX-License-Identifier: Apache-2.0
"""Changes of the membership while the ensemble runs
(docs/internals/protocol/quorum.md#reconfiguration).

Each test also holds for Apache's servers (REEVE_E2E_SERVER=apache) and for mixed ensembles. With
REEVE_E2E_LONG every test also runs with mixed ones.
"""
import os
import threading

import pytest

import cases
import ensemble
import harness
import mover
import reconfig
import timeouts
import zk
from ensemble import kind_of


def compositions(*short, more=()):
    return pytest.mark.parametrize("members", [*short, *harness.long(*more)])


@pytest.fixture
def make(make_ensemble):
    def make_(members="RRR", leader=3, config=None, **more):
        e = make_ensemble(members, client_in_server_line=True,
                          config={**reconfig.CONFIG, **(config or {})}, **more)
        return e.start(leader=leader)
    return make_


# ---- refusals, in the order of the checks

def refused(c, **change):
    return reconfig.request(c, **change).err


def test_refused_when_disabled(make_ensemble):
    e = make_ensemble("RRR", client_in_server_line=True).start(leader=3)
    for m in e:
        with reconfig.admin(m) as c:
            assert refused(c, leaving="1") == zk.RECONFIGDISABLED
            assert refused(c, members="nonsense", version=77) == zk.RECONFIGDISABLED


def test_refused_by_a_server_alone(make_server):
    server = make_server({"reconfigEnabled": "true"})
    with zk.Conn(server.port) as c:
        assert refused(c, leaving="1") == zk.UNIMPLEMENTED


@compositions("RRR", more=["ARR", "RRA"])
def test_refusals(make, members):
    e = make(members)
    lines = reconfig.config_of(e[1])
    version = reconfig.version(lines)
    new = ensemble.Member(e[1].kind, e.dir + "/none", 4, "participant", {})
    address = "server.4=" + e.address(new)
    for m in e:
        with reconfig.admin(m) as c:
            assert refused(c, leaving="1", version=version + 1) == zk.BADVERSION
            assert refused(c, leaving="1", version=0) == zk.BADVERSION
            for bad in (dict(joining="nonsense"), dict(joining="server.4=127.0.0.1"),
                        dict(joining="server.4=127.0.0.1:1;2"),
                        dict(joining=address.split(";")[0]),        # without a client port
                        dict(joining=address.replace(":participant", ":emperor")),
                        dict(leaving="1,2,3"), dict(members="nonsense"),
                        dict(members="server.1=127.0.0.1;1"),
                        dict(joining="server.4=10.9.8.7:1:2;3,server.5=10.9.8.7:1:4;5")):
                assert refused(c, **bad) == zk.BADARGUMENTS, bad
            # Apache has a general error for unexpected input.
            for bad in (dict(joining="server.x=" + e.address(new)), dict(leaving="one"),
                        dict(members=reconfig.line(e, e[1], role="observer"))):
                assert refused(c, **bad) in (zk.BADARGUMENTS, zk.MARSHALLINGERROR), bad
            # One connected voter of three and one of four are no quorum.
            nobody = ",".join(f"server.{n}=127.0.0.1:{n}:{n}1;{n}2" for n in (7, 8, 9))
            assert refused(c, members=f"{reconfig.line(e, e[1])},{nobody}") == zk.NEWCONFIGNOQUORUM
            assert refused(c, joining=nobody + f",{address}") == zk.NEWCONFIGNOQUORUM
        with ensemble.connect(m) as c:
            assert refused(c, leaving="9") == zk.NOAUTH
    assert reconfig.config_of(e[1]) == lines, "a refused request changed something"
    e.wait_equal()


def test_two_voters_at_least_where_a_server_may_be_alone(make):
    e = make("RRR", config={"standaloneEnabled": "true"})
    with reconfig.admin(e[3]) as c:
        assert refused(c, leaving="1,2") == zk.BADARGUMENTS
        assert reconfig.sids(reconfig.lines_of(reconfig.request(c, leaving="1"))) == [2, 3]


def test_whom_the_acl_allows(make):
    """A changed ACL of the node allows reconfigurations without the super user."""
    e = make("RRR")
    with reconfig.admin(e[1]) as c:
        c.set_acl(ensemble.CONFIG_NODE, [(zk.ALL, "world", "anyone")])
    with ensemble.connect(e[2]) as c:
        c.sync("/")
        assert reconfig.sids(reconfig.lines_of(reconfig.request(c, leaving="9"))) == [1, 2, 3]


@compositions("RRR", more=["ARR", "AAR", "RRA"])
def test_one_at_a_time(make, members):
    """While the followers are paused, a change waits for its quorum and the next one is refused."""
    e = make(members)
    leader = e.wait_leader()
    first, second = reconfig.admin(leader), reconfig.admin(leader)
    for m in e.others(leader):
        m.pause()
    first.send(zk.RECONFIG, zk.ustr(None) + zk.ustr("9") + zk.ustr(None) + zk.i64(-1))
    second.send(zk.RECONFIG, zk.ustr(None) + zk.ustr("8") + zk.ustr(None) + zk.i64(-1))
    # Either may come first. Apache's refusal waits until the first change is done.
    first.quiet(0.5)
    for m in e.others(leader):
        m.resume()
    errors = {first.recv_reply().err, second.recv_reply().err}
    assert errors == {0, zk.RECONFIGINPROGRESS}
    first.close()
    second.close()
    e.wait_serving()
    e.wait_equal()


# -- changes

@compositions("RRR", more=["ARR", "RAR", "RRA", "AAR"])
def test_observer_voter_and_gone(make, members):
    """A new server observes, votes, observes again and leaves. Every step is requested at another
    member."""
    e = make(members)
    new = reconfig.join(e, kind_of("R"), "observer")
    for n, role in enumerate(["observer", "participant", "observer", "participant"]):
        new.role = role
        lines = reconfig.apply(e, e[1 + n % 3], joining=reconfig.line(e, new))
        reconfig.wait_mode(e, new, "observer" if role == "observer" else "follower")
        reconfig.wait_config(e, lines)
        assert any(x.startswith("server.4=") and f":{role};" in x for x in lines)
    e.wait_equal()
    lines = reconfig.apply(e, e[2], leaving="4")
    assert reconfig.sids(lines) == [1, 2, 3]
    # The removed server continues as a non-voter and knows that it is not a member.
    reconfig.wait_config(e, lines, [e[1], e[2], e[3]])
    reconfig.drop_member(e, new)
    e[1].kill()
    cases.write_everywhere([e[2], e[3]], "two-of-three")
    e[1].start()
    e.wait_serving()
    e.wait_equal()


def test_an_observer_without_a_log_becomes_a_voter(make):
    """With syncEnabled=false its transactions are only in memory. As a voter it logs all."""
    e = make("RRR")
    new = reconfig.join(e, kind_of("R"), "observer", more={"syncEnabled": "false"})
    reconfig.apply(e, joining=reconfig.line(e, new))
    reconfig.wait_mode(e, new, "observer")
    cases.write_everywhere(e, "unlogged")
    e.wait_equal()
    assert not new.logged(b"/unlogged")
    new.kill()
    new.start()
    e.wait_serving()
    e.wait_equal()
    new.role = "participant"
    reconfig.apply(e, joining=reconfig.line(e, new))
    reconfig.wait_mode(e, new, "follower")
    cases.write_everywhere(e, "logged")
    e.wait_equal()
    with timeouts.verdict():    # the others are a quorum, so it may apply before it has logged
        harness.poll_until(lambda: new.logged(b"/logged"), what="the new voter logs")
    e.stop()
    e.start()
    e.wait_equal()


@compositions("RRR", more=["ARR", "RRA"])
def test_replaced_in_one_request(make, members):
    e = make(members)
    new = reconfig.join(e, kind_of("R"))
    lines = reconfig.apply(e, e[2], joining=reconfig.line(e, new), leaving="1")
    assert reconfig.sids(lines) == [2, 3, 4]
    reconfig.wait_mode(e, new, "follower")
    reconfig.drop_member(e, e[1])
    reconfig.wait_config(e, lines)
    e[3].kill()
    e.wait_leader([e[2], e[4]])
    e[3].start()
    e.wait_serving()
    cases.write_everywhere(e, "replaced")
    e.wait_equal()


@compositions("RRR", more=["RRA"])
def test_all_members_at_once(make, members):
    """The request replaces the whole membership, as text with commas or newlines, if the version
    matches."""
    e = make(members)
    new = reconfig.join(e, kind_of("R"))
    version = reconfig.version(reconfig.config_of(e[1]))
    want = [reconfig.line(e, m) for m in (e[2], e[3], e[4])]
    lines = reconfig.apply(e, e[3], members="\n".join(want), version=version)
    assert sorted(lines[:-1]) == sorted(want)
    reconfig.wait_mode(e, new, "follower")
    with reconfig.admin(e[2]) as c:
        assert refused(c, members=",".join(want), version=version) == zk.BADVERSION
    want.append(reconfig.line(e, e[1], role="observer"))
    lines = reconfig.apply(e, e[2], members=",".join(want), version=reconfig.version(lines))
    assert sorted(lines[:-1]) == sorted(want)
    e[1].role = "observer"
    reconfig.wait_mode(e, e[1], "observer")
    reconfig.wait_config(e, lines)
    e.wait_equal()


@compositions("RRR", more=["ARR", "RAR", "RRA", "AAR", "RAA"])
@pytest.mark.parametrize("how", ["leaves", "observes"])
def test_the_leader_goes_by_request(make, members, how):
    """The leader hands over to a follower without an election. Clients only lose a connection."""
    e = make(members)
    loads = [mover.Load([e[1], e[2]], f"/leader-{how}-{n}", first=n) for n in range(2)]
    for load in loads:
        load.start()
    harness.poll_until(lambda: all(len(x.answered) > 20 for x in loads), 20, "some load")
    old = e[3]
    if how == "leaves":
        lines = reconfig.apply(e, e[1], leaving="3")
        left = [e[1], e[2]]
    else:
        old.role = "observer"
        lines = reconfig.apply(e, e[1], joining=reconfig.line(e, old))
        left = list(e)
    new = e.wait_leader([e[1], e[2]])
    assert new is not old
    e.wait_serving(left)
    if how == "observes":
        reconfig.wait_mode(e, old, "observer")
    n = [len(x.answered) for x in loads]
    harness.poll_until(lambda: all(len(x.answered) > k + 20 for x, k in zip(loads, n)), 20,
                       "load goes on")
    failures = cases.stop_loads(loads)
    mover.raise_worst(failures)
    reconfig.wait_config(e, lines, left)
    tree = e.wait_equal(left)
    for load in loads:
        load.check(tree)
    if how == "leaves":
        reconfig.drop_member(e, old)


# ---- other ports for a running server

@compositions("RRR", more=["RAR", "RRA"])
@pytest.mark.parametrize("sid", [1, 3], ids=["follower", "leader"])
@pytest.mark.parametrize("which", ["client", "quorum", "election", "all"])
def test_a_server_moves_to_other_ports(make, members, sid, which):
    e = make(members)
    m = e[sid]
    old_client = m.port
    if which in ("quorum", "all"):
        m.quorum_port = harness.free_port()
    if which in ("election", "all"):
        m.election_port = harness.free_port()
    line = reconfig.line(e, m)
    if which in ("client", "all"):
        m.port = harness.free_port()
        line = reconfig.line(e, m)
        m.port = old_client
    keeper = ensemble.connect(m) if which == "client" else None
    lines = reconfig.apply(e, m, joining=line)
    assert line in lines
    if which in ("client", "all"):
        m.port = int(line.rsplit(":", 1)[1])
        harness.poll_until(lambda: m.mode() is not None, 20,
                           lambda: "it serves on the new port\n" + e.words())
        with pytest.raises(OSError):
            zk.Conn(old_client)
    if keeper:
        keeper.drop()
    e.wait_leader()
    e.wait_serving()
    reconfig.wait_config(e, lines)
    cases.write_everywhere(e, "moved")
    # All members connect to each other on the new ports.
    e.wait_leader().kill()
    e.wait_leader()
    for other in e:
        if not other.alive():
            other.start()
    e.wait_serving()
    reconfig.wait_config(e, lines)
    e.wait_equal()


# -- growth, restarts, files

@compositions("R", more=["A"])
def test_from_one_to_three_and_back(make, members):
    e = make(members, leader=1)
    assert e[1].mode() == "leader"
    cases.write_everywhere(e, "alone")
    for kind in ("R", "R"):
        new = reconfig.join(e, kind_of(kind), present=[1])
        reconfig.apply(e, e[1], joining=reconfig.line(e, new))
        reconfig.wait_mode(e, new, "follower")
    cases.write_everywhere(e, "three")
    lines = reconfig.config_of(e[3])
    e.wait_equal()
    e[1].kill()
    e.wait_leader([e[2], e[3]])
    e[1].start()
    e.wait_serving()
    e.stop()
    e.start()
    reconfig.wait_config(e, lines)
    reconfig.apply(e, e[1], leaving="2")
    reconfig.drop_member(e, e[2])
    e.wait_serving()
    reconfig.apply(e, e[1], leaving="3")
    reconfig.wait_mode(e, e[1], "leader")
    reconfig.drop_member(e, e[3])
    assert reconfig.sids(reconfig.config_of(e[1])) == [1]
    cases.write_everywhere(e, "alone-again")
    e[1].restart(kill=True)
    e.wait_serving()
    cases.write_everywhere(e, "after-all")


@compositions("RRR", "RAR", more=["ARR", "RRA"])
def test_a_member_that_slept_through_changes(make, members):
    """A member returns with an old configuration and learns the present one from the notifications
    of the others."""
    e = make(members)
    sleeper = e[1]
    sleeper.kill()
    new = [reconfig.join(e, kind_of("R")) for _ in range(2)]
    for m in new:
        reconfig.apply(e, e[2], joining=reconfig.line(e, m))
        reconfig.wait_mode(e, m, "follower")
    lines = reconfig.apply(e, e[2], leaving="3")
    e.wait_leader([e[2], *new])
    reconfig.drop_member(e, e[3])
    sleeper.start()
    e.wait_serving()
    reconfig.wait_config(e, lines)
    e.wait_equal()


@compositions("RRR", more=["ARR", "AAR"])
def test_the_files_of_a_reconfiguration(make, members):
    e = make(members)
    new = reconfig.join(e, kind_of("R"))
    lines = reconfig.apply(e, e[1], joining=reconfig.line(e, new))
    reconfig.wait_mode(e, new, "follower")
    reconfig.wait_config(e, lines)
    version = reconfig.version(lines)
    for m in e:
        def settled(m=m):
            static, dynamic, unfinished = reconfig.files(m)
            return version in dynamic and not unfinished and f".dynamic.{version:x}" in static
        harness.poll_until(settled, 5, lambda m=m: f"the files of {m}: {reconfig.files(m)}")
        static, dynamic, _ = reconfig.files(m)
        assert sorted(dynamic[version].split()) == sorted(lines[:-1])
        for gone in ("server.", "clientPort", "peerType", "version="):
            assert not any(x.startswith(gone) for x in static.splitlines()), static
        for kept in ("tickTime=500", "initLimit=20", "reconfigEnabled=true"):
            assert kept in static.splitlines(), static


@pytest.mark.parametrize("members", ["RRR", "AAA"])
def test_the_other_program_starts_from_the_files(make, members):
    """All members change their program on the files that a reconfiguration left, and change the
    membership again."""
    e = make(members)
    new = reconfig.join(e, e[1].kind)
    lines = reconfig.apply(e, e[1], joining=reconfig.line(e, new), leaving="2")
    reconfig.wait_mode(e, new, "follower")
    reconfig.drop_member(e, e[2])
    reconfig.wait_config(e, lines)
    before = e.wait_equal()
    e.stop()
    for m in e:
        m.become(kind_of("R" if m.is_apache else "A"))
    e.start()
    reconfig.wait_config(e, lines)
    ensemble.compare_trees(before, e.wait_equal(), "before and after")
    e.members[2] = e.add_member(2, kind_of("R"))
    e.give_lines(e[2])
    os.path.exists(e[2].cfg_path) and os.unlink(e[2].cfg_path)
    e[2].start()
    lines = reconfig.apply(e, e[3], joining=reconfig.line(e, e[2]))
    reconfig.wait_mode(e, e[2], "follower")
    reconfig.wait_config(e, lines)
    e.wait_equal()


# ---- many changes at once

@compositions("RRR", more=["ARR", "AAR"])
def test_concurrent_changes(make, members):
    """Several administrators send changes that require a version. Each version has exactly one
    successor."""
    e = make(members)
    done, lock, errors = [], threading.Lock(), []

    def work(m):
        try:
            c = reconfig.admin(m)
            for _ in range(15):
                c.sync("/")
                version = reconfig.version(c.get(ensemble.CONFIG_NODE)[0].decode().split("\n"))
                reply = reconfig.request(c, leaving="9", version=version)
                if reply.err == 0:
                    with lock:
                        done.append((version, reconfig.version(reconfig.lines_of(reply))))
                else:
                    assert reply.err in (zk.BADVERSION, zk.RECONFIGINPROGRESS), reply.err
            c.close()
        except Exception as error:      # reported below
            errors.append(error)

    threads = [threading.Thread(target=work, args=(m,)) for m in e]
    for t in threads:
        t.start()
    for t in threads:
        t.join(60)
    mover.raise_worst(errors)
    done.sort()
    assert len(done) >= 15
    assert len({old for old, _ in done}) == len(done), done
    assert all(a[1] == b[0] for a, b in zip(done, done[1:])), done
    reconfig.wait_config(e, reconfig.config_of(e[1]))


@compositions("RRR", "ARR", more=["AAR", "RRA"])
def test_changes_under_load(make, members):
    """Members join, change and leave, and the leader leaves and returns. No write is lost."""
    e = make(members)
    loads = [mover.Load([e[1], e[2]], f"/under-load-{n}", first=n) for n in range(3)]
    for load in loads:
        load.start()
    try:
        for n in range(3 if not harness.LONG_S else 8):
            new = reconfig.join(e, kind_of("R"), "observer")
            reconfig.apply(e, e[1], joining=reconfig.line(e, new))
            reconfig.wait_mode(e, new, "observer")
            new.role = "participant"
            reconfig.apply(e, e[2], joining=reconfig.line(e, new))
            reconfig.wait_mode(e, new, "follower", "leader")
            # The new server stays and another one leaves, the leader as often as not.
            gone = max((m for m in e if m.sid not in (1, 2, new.sid)), key=lambda m: m.sid)
            reconfig.apply(e, e[1 + n % 2], leaving=str(gone.sid))
            reconfig.drop_member(e, gone)
            e.wait_leader()
            e.wait_serving()
            counts = [len(x.answered) for x in loads]
            harness.poll_until(
                lambda c=counts: all(len(x.answered) > k + 20 for x, k in zip(loads, c)), 20,
                lambda: "load goes on\n" + e.words())
    finally:
        failures = cases.stop_loads(loads)
    mover.raise_worst(failures)
    assert [x.mover.expired for x in loads] == [0, 0, 0]
    tree = e.wait_equal()
    for load in loads:
        load.check(tree)
