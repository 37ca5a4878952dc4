# SPDX-License-Identifier: Apache-2.0
"""Members with another history stay out, and `reeve recover` (docs/decisions/0051)."""
import shutil
import urllib.request
from pathlib import Path

import ensemble
import harness
import pytest
from backups import run

pytestmark = pytest.mark.reeve_only(reason="Apache's server has nothing of this")
QUICK = {"tickTime": 200, "syncLimit": 10, "initLimit": 50}


def write(e, path, among=None):
    with ensemble.connect(e.wait_leader(among)) as c:
        c.create(path)
    return e.wait_equal(among)


def start(e, members):
    for m in members:
        m.start()
    e.wait_serving(members)


def elect_again(e, members, times=1):
    for _ in range(times):
        leader = e.wait_leader(members)
        leader.stop()
        leader.start()
        e.wait_serving(members)


def wait_out(e, m):
    harness.poll_until(Path(m.version_dir, "excluded").exists, 20, e.words)
    ensemble.wait_for(lambda: "another history" in harness.four_letter(m.port, "srvr"))


def data_of(m):
    return {p.name: p.read_bytes().rstrip(b"\0") for p in Path(m.version_dir).iterdir()
            if p.name.startswith(("log.", "snapshot.")) or p.name.endswith("Epoch")}


def empty_and_join(e, members):
    for m in members:
        m.stop()
        m.wipe()
        start(e, [m])
    return e.wait_equal()


@pytest.mark.parametrize("way,old_elections,new_elections", [
    ("empty", 2, 0),
    *[pytest.param(way, *elections, marks=pytest.mark.long)
      for way in ("empty", "restore", "copy", "no ancestry")
      for elections in ((4, 0), (0, 0), (0, 3))]])
def test_an_old_member_stays_out(make_ensemble, tmp_path, way, old_elections, new_elections):
    e = make_ensemble("RRR", config=QUICK).start()
    *rebuilt, old = e
    write(e, "/first")
    run("backup", old.cfg_path, tmp_path / "backup")
    shutil.copytree(old.version_dir, tmp_path / "copy", ignore=shutil.ignore_patterns("tmp.*"))
    elect_again(e, list(e), old_elections)
    write(e, "/old")
    e.stop()
    for m in rebuilt:
        m.wipe()
        if way == "restore":
            run("restore", tmp_path / "backup", m.cfg_path)
        elif way == "copy":
            shutil.copytree(tmp_path / "copy", m.version_dir, dirs_exist_ok=True)
    for name in ("ancestry", "committed") if way == "no ancestry" else ():
        Path(old.version_dir, name).unlink(missing_ok=True)
    start(e, rebuilt)
    write(e, "/new", rebuilt)
    elect_again(e, rebuilt, new_elections)
    before = data_of(old)
    old.start()
    wait_out(e, old)
    e.kill()
    old.start()
    start(e, rebuilt)
    wait_out(e, old)
    assert data_of(old) == before
    assert "left alone" not in old.stderr_text()
    tree = empty_and_join(e, [old])
    assert "/new" in tree and "/old" not in tree


@pytest.mark.long
@pytest.mark.parametrize("members,returns_as", [("RRA", "apache"), ("AAA", "reeve"),
                                                ("RRA", "reeve"), ("RRRo", "reeve")])
def test_other_kinds_of_members_stay_out(make_ensemble, members, returns_as):
    e = make_ensemble(members, config=QUICK).start()
    *rebuilt, old = e
    elect_again(e, list(e), 3)
    write(e, "/old")
    e.stop()
    for m in rebuilt:
        m.wipe()
    start(e, rebuilt)
    write(e, "/new", rebuilt)
    old.become(returns_as)
    old.start()
    if returns_as == "reeve":
        wait_out(e, old)
    else:
        harness.poll_until(lambda: all("another history" in m.stderr_tail(9999) for m in rebuilt),
                           30, e.words)
    elect_again(e, rebuilt)
    assert "/new" in empty_and_join(e, [old])


@pytest.mark.long
def test_an_exclusion_ends_when_the_former_disks_are_back(make_ensemble):
    e = make_ensemble("RRR", config=QUICK).start()
    *unmounted, old = e
    write(e, "/old")
    e.stop()
    for m in unmounted:
        shutil.move(m.version_dir, m.version_dir + ".away")
    start(e, unmounted)
    write(e, "/new", unmounted)
    old.start()
    wait_out(e, old)
    for m in unmounted:
        m.stop()
        shutil.rmtree(m.version_dir)
        shutil.move(m.version_dir + ".away", m.version_dir)
    start(e, unmounted)
    e.wait_serving()
    assert "/old" in e.wait_equal()
    harness.poll_until(lambda: not Path(old.version_dir, "excluded").exists())


@pytest.mark.parametrize("members,elections", [("RRR", 0), *[
    pytest.param(*more, marks=pytest.mark.long) for more in (("RRR", 1), ("RRR", 2), ("RRRo", 0))]])
def test_a_member_that_is_restored_alone_rejoins(make_ensemble, tmp_path, members, elections):
    e = make_ensemble(members, config=QUICK).start(leader=2)
    *others, restored = e
    write(e, "/first")
    run("backup", restored.cfg_path, tmp_path / "backup")
    write(e, "/second")
    restored.stop()
    run("restore", "--replace", tmp_path / "backup", restored.cfg_path)
    elect_again(e, others, elections)
    for _ in range(2):
        start(e, [restored])
        assert "/second" in e.wait_equal()
        restored.kill()


@pytest.mark.parametrize("way", ["alone", *harness.long("dynamic", "--keep-members")])
def test_the_lost_majority_cannot_undo_a_recovery(make_ensemble, way):
    config = {**QUICK, "reconfigEnabled": "true"} if way == "dynamic" else QUICK
    e = make_ensemble("RRR", config=config, client_in_server_line=way == "dynamic").start()
    survivor, *lost = e
    recover = ["recover", *[way] * way.startswith("--"), survivor.cfg_path]
    write(e, "/kept")
    assert "stop it first" in run(*recover, "--execute", code=1)
    survivor.kill()
    write(e, "/lost", lost)
    assert "server 2 still runs" in run(*recover, "--execute", code=1)
    e.kill()
    before = data_of(survivor)
    assert "later writes are lost" in run(*recover)
    assert data_of(survivor) == before
    run(*recover, "--execute")
    survivor.start()
    if way != "--keep-members":
        write(e, "/new", [survivor])
    for m in lost:
        m.start()
    for m in lost:
        wait_out(e, m)
    e.kill()
    for m in lost:
        m.start()
        wait_out(e, m)
    survivor.start()
    tree = empty_and_join(e, lost) if way == "--keep-members" else write(e, "/last", [survivor])
    assert "/kept" in tree and "/lost" not in tree


@pytest.mark.long
def test_a_lost_majority_that_serves_already_finds_the_survivor(make_ensemble):
    e = make_ensemble("RRR", config=QUICK).start()
    *lost, survivor = e
    write(e, "/kept")
    e.kill()
    run("recover", "--execute", survivor.cfg_path)
    start(e, lost)
    write(e, "/lost", lost)
    survivor.start()
    for m in lost:
        wait_out(e, m)
    assert "/lost" not in write(e, "/new", [survivor])


def test_the_metrics_of_the_alerts_name_an_old_member(make_ensemble):
    def metrics():
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=30) as response:
            return dict(line.split() for line in response.read().decode().splitlines()
                        if line.startswith("reeve_history_"))

    port = harness.free_port()
    provider = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider"
    e = make_ensemble("RRR", config=QUICK, per_member={3: {
        "metricsProvider.className": provider, "metricsProvider.httpPort": port}}).start()
    *rebuilt, old = e
    write(e, "/old")
    assert set(metrics().values()) == {"0.0"}
    e.stop()
    for m in rebuilt:
        m.wipe()
    start(e, rebuilt)
    write(e, "/new", rebuilt)
    old.start()
    wait_out(e, old)
    assert metrics() == {"reeve_history_excluded": "1.0", "reeve_history_foreign_members": "2.0"}


@pytest.mark.long
def test_a_lost_majority_finds_a_survivor_that_was_an_observer(make_ensemble):
    e = make_ensemble("RRRRo", config=QUICK).start()
    *lost, survivor = e
    write(e, "/kept")
    e.kill()
    run("recover", "--execute", survivor.cfg_path)
    start(e, [survivor, *lost])
    harness.poll_until(lambda: sum(Path(m.version_dir, "excluded").exists() for m in lost) >= 2,
                       40, e.words)
    ensemble.wait_for(lambda: not any(m.mode() for m in lost))
    assert "/kept" in write(e, "/new", [survivor])


@pytest.mark.long
def test_an_old_member_with_nothing_but_a_snapshot_stays_out(make_ensemble):
    e = make_ensemble("RRR", config={**QUICK, "snapCount": 20}).start()
    *rebuilt, old = e
    with ensemble.connect(old) as c:
        harness.poll_until(lambda: c.create("/old", flags=2) and len(old.snapshot_files()) > 1)
    e.stop()
    for name in ("ancestry", "committed", *old.log_files()):
        Path(old.version_dir, name).unlink(missing_ok=True)
    for m in rebuilt:
        m.wipe()
    start(e, rebuilt)
    write(e, "/new", rebuilt)
    e.stop()
    e.start(wait=False)
    wait_out(e, old)
    assert "/new" in e.wait_equal(rebuilt)


def run_standalone(m, paths=(), sessions=1):
    cfg = Path(m.write_config())
    text = cfg.read_text()
    cfg.write_text("".join(x for x in text.splitlines(True) if not x.startswith("server.")))
    m.start()
    ensemble.wait_for(lambda: m.mode() == "standalone")
    for i in range(sessions):
        with ensemble.connect(m) as c:
            for path in () if i else paths:
                c.create(path)
    m.kill()
    cfg.write_text(text)


@pytest.mark.parametrize("sessions,then", [(1, "serves"), *[
    pytest.param(*more, marks=pytest.mark.long) for more in ((1, "elects"), (30, "restarts"))]])
def test_a_member_that_wrote_standalone_stays_out(make_ensemble, sessions, then):
    e = make_ensemble("RRR", config={**QUICK, "snapCount": 20}).start(leader=2)
    *majority, alone = e
    write(e, "/first")
    alone.stop()
    run_standalone(alone, ["/alone"], sessions)
    run_standalone(alone, sessions=0)
    write(e, "/majority", majority)
    elect_again(e, majority, then == "elects")
    if then == "restarts":
        e.kill()
    alone.start()
    e.start(wait=False)
    wait_out(e, alone)
    tree = empty_and_join(e, [alone])
    assert "/majority" in tree and "/alone" not in tree


@pytest.mark.long
def test_a_member_that_wrote_nothing_standalone_rejoins(make_ensemble):
    e = make_ensemble("RRR", config=QUICK).start(leader=2)
    write(e, "/first")
    e[3].stop()
    run_standalone(e[3], sessions=0)
    for path in ("/second", "/third"):
        start(e, [e[3]])
        assert path in write(e, path)
        e[3].stop()


@pytest.mark.long
@pytest.mark.parametrize("others", ["kept", "empty", "copies"])
@pytest.mark.parametrize("was_member", [False, True])
def test_a_standalone_server_grows(make_ensemble, was_member, others):
    e = make_ensemble("RRR", config=QUICK)
    alone, *rest = e
    if was_member:
        write(e.start(), "/first")
        ensemble.wait_for(lambda: len({m.zxid() for m in e}) == 1)
        e.stop()
    run_standalone(alone, ["/alone"])
    for m in rest if others != "kept" else ():
        shutil.rmtree(m.version_dir, ignore_errors=True)
        if others == "copies":
            shutil.copytree(alone.version_dir, m.version_dir)
    start(e, [alone, rest[0]])
    e.start()
    e.stop()  # no transaction of a later epoch shows yet that they belong together
    start(e, rest)
    assert "/alone" in write(e.start(), "/grown")


@pytest.mark.parametrize("members,first", [("RRR", "data"), *[
    pytest.param(*more, marks=pytest.mark.long)
    for more in (("RRR", "sessions"), ("RRR", "empty"), ("ARR", "data"))]])
def test_servers_that_were_tried_standalone_form_an_ensemble(make_ensemble, members, first):
    e = make_ensemble(members, config=QUICK)
    run_standalone(e[1], ["/data"] * (first == "data"), sessions=first != "empty")
    run_standalone(e[2], sessions=3)
    run_standalone(e[3], sessions=2)
    start(e, [e[1], e[2]])
    e.start()
    e.kill()
    assert ("/data" in write(e.start(), "/new")) == (first == "data")
    assert not any("another history" in m.stderr_text() for m in e)


@pytest.mark.long
def test_a_server_that_was_tried_standalone_joins_empty_ones(make_ensemble):
    e = make_ensemble("RRR", config=QUICK)
    run_standalone(e[3])
    start(e, [e[1], e[2]])
    assert "/new" in write(e.start(), "/new")


@pytest.mark.long
def test_standalone_servers_with_data_ask_for_a_choice(make_ensemble):
    e = make_ensemble("RRR", config=QUICK)
    for m in e:
        run_standalone(m, [f"/{m.sid}"])
    e.start(wait=False)
    ensemble.wait_for(lambda: all("Stop all members and start" in m.stderr_text() for m in e))
    e.stop()
    e[1].start()
    for m in (e[2], e[3]):
        m.wipe()
        start(e, [m])
    assert "/1" in e.wait_equal()


@pytest.mark.long
def test_standalone_data_that_comes_too_late_is_kept(make_ensemble):
    e = make_ensemble("RRR", config=QUICK)
    late, *rest = e
    for m in e:
        run_standalone(m, ["/data"] * (m is late))
    start(e, rest)
    late.start()
    wait_out(e, late)
    assert late.logged(b"/data")
