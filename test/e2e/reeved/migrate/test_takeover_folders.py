# SPDX-License-Identifier: Apache-2.0
"""The folders and their configuration when Reeve takes over from Apache."""
import os
import re
import shutil
import subprocess
import time

import cases
import ensemble
import harness
import pytest
import zk

# Servers of 3.4 start with a log and no snapshot.
OF_3_4 = {"snapshot.trust.empty": "true"}


def run(*args, cwd=None):
    """Runs reeved until it exits. Returns (exit code, stdout, stderr)."""
    done = subprocess.run([harness.REEVE_BIN, *map(str, args)], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=20, cwd=cwd, check=False)
    return done.returncode, done.stdout, done.stderr


def become(server, kind):
    server.stop()
    server.kind = kind


# ---- db.autocreate=false: a disk that was lost ---------------------------------------------------


def mean_empty(member):
    """Creates the file `initialize`, like an operator before the first start."""
    os.makedirs(member.data_dir, exist_ok=True)
    with open(os.path.join(member.data_dir, "initialize"), "w", encoding="ascii"):
        pass


# Apache's server has this setting since 3.6.
MIXED = ["AAR", "ARA", "RRA"] if harness.release_of("apache") >= (3, 6) else []


@pytest.mark.parametrize("members", ["RRR", *MIXED])
def test_a_lost_disk_has_no_vote(make_ensemble, members):
    """Server 1 is behind, and server 2 has an answered write. Server 3 also had it, but has lost
    its disk. So 1 and 3 must not elect a leader without 2."""
    e = make_ensemble(members, config={"db.autocreate": "false"})
    for m in e:
        mean_empty(m)
    e.start(leader=3)
    for m in e:
        assert not os.path.exists(os.path.join(m.data_dir, "initialize"))
    with ensemble.connect(e[1]) as c:
        c.create("/first", b"1")
    e.wait_equal()
    e[1].kill()
    e.wait_leader(e.others(e[1]))
    with ensemble.connect(e[2]) as c:
        c.create("/kept", b"2")
    e.kill()
    e[3].wipe()
    e[1].start()
    e[3].start()
    until = time.monotonic() + 5
    while time.monotonic() < until:     # two voters elect a leader in less than one second
        assert e[1].mode() is None
        assert e[3].mode() is None
        time.sleep(0.1)
    e[2].start()
    e.wait_serving()
    assert e.leader() is e[2]
    tree = e.wait_equal()
    assert tree["/kept"][0] == b"2"
    # From here on it is a normal voter.
    e[2].kill()
    assert e.wait_leader(e.others(e[2])) is e[3]
    with ensemble.connect(e[1]) as c:
        assert c.get("/kept")[0] == b"2"
    e[3].restart(kill=True)
    e.wait_serving()


@pytest.mark.reeve_only("Apache's server starts and ends every session")
def test_alone_an_empty_folder_is_refused(make_server):
    s = make_server({"db.autocreate": "false"}, start=False)
    s.start(wait=False)
    assert s.wait_exit() == 1
    assert "db.autocreate=false says that it is lost" in s.stderr_text()
    assert f"touch '{s.data_dir}/initialize'" in s.stderr_text()
    mean_empty(s)
    s.start()
    s.restart()
    assert harness.four_letter(s.port, "ruok") == "imok"


# ---- purging -------------------------------------------------------------------------------------


def fill(server, path, count=60):
    with zk.Conn(server.port) as c:
        c.create(path)
        for n in range(count):
            c.set(path, f"{path} {n}".encode())


def content(server):
    """Returns {name: bytes} of the snapshots and logs."""
    found = {}
    for path in server.log_files() + server.snapshot_files():
        with open(path, "rb") as f:
            found[os.path.basename(path)] = f.read()
    return found


@pytest.mark.reeve_only("Apache's server purges by its own rule")
def test_what_apache_wrote_is_not_purged(make_server):
    """Reeve's snapshots do not remove what Apache wrote, and Apache's server can start on it."""
    cfg = {"snapCount": 20, "preAllocSize": 64}
    s = make_server(cfg, kind="apache")
    for n in range(4):
        fill(s, f"/apache-{n}")
    become(s, "reeve")
    before = content(s)
    assert len([n for n in before if n.startswith("snapshot.")]) > 3, before.keys()
    s.start()
    for n in range(6):
        fill(s, f"/reeve-{n}")
        s.restart()

    def own_snapshots():
        return [n for n in os.listdir(s.version_dir) if re.fullmatch(r"snapshot\.[0-9a-f]+", n)
                and n not in before]

    # A server that stops does not purge. The next snapshot of a running one makes up for that.
    fill(s, "/reeve-last")
    harness.poll_until(lambda: 3 <= len(own_snapshots()) <= 5)
    s.stop()
    after = content(s)
    for name, data in before.items():
        # The zeros after the last record may be removed.
        assert after[name].rstrip(b"\0") == data.rstrip(b"\0"), name
    marks = [n for n in os.listdir(s.version_dir) if n.startswith("apache")]
    assert len(marks) == 1
    assert re.fullmatch(r"apache\.[0-9a-f]+\.keep-until-\d{4}-\d\d-\d\d", marks[0])
    become(s, "apache")
    s.start()
    with zk.Conn(s.port) as c:
        assert c.get("/apache-3")[0] == b"/apache-3 59"
        assert c.get("/reeve-5")[0] == b"/reeve-5 59"


@pytest.mark.reeve_only("Apache's server keeps what it had beside the snapshot")
def test_snapshots_from_a_leader_leave_what_apache_wrote(make_ensemble):
    """Snapshots from a leader replace all data, twice. Apache's files are kept, and its server can
    start on them."""
    e = make_ensemble("AAA", config={"snapshotSizeFactor": -1, "commitLogCount": 5}).start(leader=3)
    x = e[1]
    with ensemble.connect(x) as c:
        c.create("/old", b"1")
    e.wait_equal()
    for n in range(2):
        x.stop()
        if n == 0:
            x.become("reeve")
            before = content(x)
        with ensemble.connect(e[2], timeout_ms=20000) as c:
            cases.fill(c, f"/far-{n}", 600)
        x.start()
        e.wait_serving()
        e.wait_equal()
        kept = os.path.join(x.version_dir, "apache.replaced")
        assert "received and installed" in x.stderr_text()
        for name, data in before.items():
            with open(os.path.join(kept, name), "rb") as f:
                assert f.read().rstrip(b"\0") == data.rstrip(b"\0"), name
    assert x.stderr_text().count("received and installed") == 2
    tree = e.wait_equal()
    x.stop()
    x.become("apache")
    x.start()
    e.wait_serving()
    ensemble.compare_trees(tree, e.wait_equal(), "before and after the change of the program")


# ---- the folder of the configuration -------------------------------------------------------------


@pytest.mark.reeve_only("it is about the change of the program")
def test_a_folder_with_an_umlaut(make_server, tmp_path):
    """Java reads the file as ISO-8859-1 and encodes the name by the locale. (With the locale C the
    name is f??r. Servers before 3.6 start with that, later ones do not.)"""
    s = make_server({"dataDir": tmp_path / "für", **OF_3_4}, kind="apache", start=False)
    env = {"LANG": "C.UTF-8", "LC_ALL": "C.UTF-8"}
    s.start(env=env)
    with zk.Conn(s.port) as c:
        c.create("/old", b"1")
    made = sorted(os.listdir(tmp_path))
    become(s, "reeve")
    s.start()
    with zk.Conn(s.port) as c:
        assert c.get("/old")[0] == b"1"
        c.create("/new", b"2")
    assert "reads zoo.cfg as ISO-8859-1" in s.stderr_text()
    become(s, "apache")
    s.start(env=env)
    with zk.Conn(s.port) as c:
        assert c.get("/new")[0] == b"2"
    assert sorted(os.listdir(tmp_path)) == made
    # If both folders have data, the server cannot know which one is meant.
    become(s, "reeve")
    shutil.copytree(tmp_path / next(n for n in made if n.startswith("f")), tmp_path / "für")
    s.start(wait=False)
    assert s.wait_exit() == 1
    assert "there is data both in" in s.stderr_text()


@pytest.mark.reeve_only("Apache's server takes no lock and looks for nobody")
@pytest.mark.parametrize("writes", [True, False])
def test_apache_is_still_running(make_server, writes):
    """A start must not repair the log while another server writes to it."""
    s = make_server(kind="apache")
    if writes:
        with zk.Conn(s.port) as c:
            c.create("/a")
    before = content(s)
    names = sorted(os.listdir(s.version_dir))
    cfg = os.path.join(s.dir, "zoo.cfg")
    code, _, err = run("--set", f"clientPort={harness.free_port()}", cfg)
    assert code == 1
    assert f"another server is running on it (process {s.pid})" in err
    code, out, err = run("--check-config", cfg)
    assert code == 0, err
    assert f"process {s.pid}" in out
    assert content(s) == before
    assert sorted(os.listdir(s.version_dir)) == names


@pytest.mark.reeve_only("Apache's server refuses the second start")
def test_one_folder_by_way_of_a_link(make_server, tmp_path):
    os.makedirs(tmp_path / "d")
    os.symlink("d", tmp_path / "link")
    s = make_server({"dataDir": tmp_path / "d", "dataLogDir": f"{tmp_path}//link/"})
    for n in range(3):
        with zk.Conn(s.port) as c:
            c.create(f"/{n}")
        s.restart()
    with zk.Conn(s.port) as c:
        assert c.children("/") == ["0", "1", "2", "zookeeper"]


@pytest.mark.reeve_only("Apache's server starts on an empty tree")
@pytest.mark.parametrize("value", ['"{}/data"', "{}/data # ours", "{}/DATA", "{}", "{}/data/deep"])
def test_data_beside_an_empty_folder(make_server, tmp_path, value):
    top = tmp_path / "top"
    s = make_server({"dataDir": top / "data", **OF_3_4}, kind="apache")
    with zk.Conn(s.port) as c:
        c.create("/precious")
    become(s, "reeve")
    before = sorted(os.walk(tmp_path))
    s.config["dataDir"] = value.format(top)
    for args in (["--check-config"], []):
        code, _, err = run(*args, s.write_config())
        assert code == 1
        assert f"write dataDir={top}/data" in err
        assert "touch" in err
    assert sorted(os.walk(tmp_path)) == before
    s.config["dataDir"] = top / "data"
    s.start()
    with zk.Conn(s.port) as c:
        assert c.exists("/precious")


@pytest.mark.reeve_only("Apache's server makes it")
@pytest.mark.parametrize("value", ["~/zk", "$HOME/zk", "'/zk'"])
def test_no_folder_of_an_odd_name_is_made(tmp_path, value):
    code, _, err = run("--client-port", "0", "--data-dir", value, cwd=tmp_path)
    assert code == 1
    assert "there is no such folder" in err
    assert os.listdir(tmp_path) == []
