# SPDX-License-Identifier: Apache-2.0
"""What surrounds a server: systemd, log files, the sample configuration, packages, completion,
backup and restore."""
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import textwrap
import threading
import urllib.request

import harness
import kazoo.client
import kazoo.handlers.threading
import pytest
import zk
from backups import (
    SHELL,
    backups_of_nodes,
    data_of,
    finish,
    kazoo_of,
    output,
    restored,
    run,
)

pytestmark = pytest.mark.reeve_only(reason="Apache's server has nothing of this")


def reeved(folder, *options, **more):
    return subprocess.Popen([harness.REEVE_BIN, "--client-port", "0", "--data-dir", folder / "data",
                             *options], stdout=subprocess.PIPE, **more)


def test_log_file_is_opened_again(make_server, tmp_path):
    log = tmp_path / "reeved.log"
    server = make_server({"logFile": log})
    log.rename(tmp_path / "old.log")
    os.kill(server.proc.pid, signal.SIGHUP)
    harness.poll_until(lambda: log.exists() and "SIGHUP" in log.read_text(), what="a new file")
    assert "the port for clients is open" in (tmp_path / "old.log").read_text()


def test_systemd(tmp_path):
    """The service reports when it is ready, and gives each line of its log a priority."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(30)
        journal, stderr = socket.socketpair()
        stat = os.fstat(stderr.fileno())
        proc = reeved(tmp_path, "--set", "admin.enableServer=false", stderr=stderr, env={
            **os.environ, "NOTIFY_SOCKET": str(tmp_path / "notify"),
            "JOURNAL_STREAM": f"{stat.st_dev}:{stat.st_ino}"})
        assert manager.recv(100) == b"READY=1"
        proc.terminate()
        assert proc.wait(30) == 0
        stderr.close()
        with journal:
            lines = harness.read_to_eof(journal).splitlines()
    assert lines and all(re.match(b"<[0-7]>", line) for line in lines), lines


def kubernetes_configuration():
    """The zoo.cfg in the example for Kubernetes."""
    with open(os.path.join(harness.REPO, "packaging", "kubernetes", "reeve.yaml"),
              encoding="utf-8") as file:
        return textwrap.dedent(file.read().split("zoo.cfg: |\n")[1].split("---")[0])


def sample_configuration():
    with open(os.path.join(harness.REPO, "packaging", "zoo.cfg"), encoding="utf-8") as file:
        return file.read()


@pytest.mark.parametrize("sample", [sample_configuration, kubernetes_configuration])
def test_sample_configuration(tmp_path, sample):
    text = sample()
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "myid").write_text("1\n")
    assert "dataDir=/var/lib/reeve\n" in text
    (tmp_path / "zoo.cfg").write_text(text.replace("/var/lib/reeve", str(tmp_path / "data")))
    done = subprocess.run([harness.REEVE_BIN, "--check-config", tmp_path / "zoo.cfg"],
                          capture_output=True, text=True, check=True)
    assert "can be served" in done.stdout and done.stderr == ""


def test_build_dependencies():
    """The Debian packages are built with the packages that the build asks for."""
    with open(os.path.join(harness.REPO, "tools", "setup.sh"), encoding="utf-8") as file:
        text = file.read()
    asked = re.findall(r"\.h:[\w-]+:([\w.+-]+)", text)
    with open(os.path.join(harness.REPO, "debian", "control"), encoding="utf-8") as file:
        text = file.read()
    given = re.search(r"^Build-Depends:(.*?)^\S", text, re.MULTILINE | re.DOTALL).group(1)
    compilers = {"libc6-dev"}  # comes with Debian's build-essential
    assert "libuv1-dev" in asked
    assert set(asked) - compilers <= set(re.findall(r"[\w.+-]+", given))


@pytest.mark.parametrize("words, found", [
    (["getAllC"], ["getAllChildrenNumber"]),
    (["--serv"], ["--server", "--server-principal"]),
    (["get", "/ops/a"], ["/ops/a b", "/ops/ab"]),
    (["find", "-ow"], ["-owner"]),
    (["--server-principal"], ["--server-principal"]),
    (["nonsense", "/"], []),
])
def test_completion(server, words, found):
    env = {**os.environ, "REEVE_SERVER": f"127.0.0.1:{server.port}"}
    subprocess.run([SHELL, "--keep-going"], env=env, check=False, capture_output=True,
                   input=b"create /ops\ncreate '/ops/a b'\ncreate /ops/ab\ncreate /ops/c\n")
    done = subprocess.run([SHELL, "--complete", *words], env=env, capture_output=True, text=True,
                          check=True)
    assert done.stdout.splitlines() == found and done.stderr == ""


# -- backup and restore ---------------------------------------------------------------------------


def backup(server, to):
    return json.loads(output("--json", "backup", server.data_dir, to))


class Writer(threading.Thread):
    """Sets one node all the time, and remembers what it had after each transaction."""

    def __init__(self, server):
        super().__init__()
        self.client = kazoo_of(server)
        self.client.create("/n", b"0")
        self.values = {}
        self.go_on = True
        self.start()

    def run(self):
        number = 0
        while self.go_on:
            number += 1
            stat = self.client.set("/n", b"%d" % number)
            self.values[stat.mzxid] = str(number)

    def more(self, n):
        enough = len(self.values) + n
        harness.poll_until(lambda: len(self.values) >= enough, 30, "writes")

    def end(self):
        self.go_on = False
        self.join()
        self.client.stop()
        self.client.close()


@pytest.mark.parametrize("kind, other", [("reeve", "apache"), ("apache", "reeve")])
def test_backup_while_clients_write(make_server, tmp_path, kind, other):
    """Any moment since the first backup can be restored, and the other program continues there.
    The server keeps its logs, because the writer may get any distance ahead of a backup."""
    server = make_server({"snapCount": 60, "autopurge.purgeInterval": 0}, kind)
    to = tmp_path / "backup"
    writer = Writer(server)
    runs = []
    for _ in range(4):
        writer.more(50)
        runs.append(int(backup(server, to)["zxid"], 16))
    writer.end()
    assert runs == sorted(set(runs))
    assert all(path.stat().st_mode & 0o077 == 0 for path in [to, *to.iterdir()])
    moments = [zxid for zxid in sorted(writer.values) if runs[0] < zxid <= runs[-1]]
    for number, zxid in enumerate([moments[0], moments[len(moments) // 2], moments[-1]]):
        target = tmp_path / f"restored{number}"
        target.mkdir()
        run("restore", "--zxid", hex(zxid), to, target)
        assert data_of(target, "/n") == writer.values[zxid]
    run("restore", to, server.data_dir, code=1)
    again = make_server({"dataDir": target}, other)
    client = kazoo_of(again)
    assert client.get("/n")[0].decode() == writer.values[moments[-1]]
    client.set("/n", b"new")
    client.stop()
    client.close()


def test_backup_that_the_purge_has_overtaken(make_server, tmp_path):
    """It warns and begins anew, and only the moments between the two runs are lost."""
    server = make_server({"snapCount": 60})
    to, target = tmp_path / "backup", tmp_path / "target"
    target.mkdir()
    client = kazoo_of(server)
    client.create("/n", b"first")
    first = backup(server, to)
    lost = client.set("/n", b"lost").mzxid

    def write_and_see_it_purged():
        for _ in range(60):
            client.set("/n", b"last")
        names = os.listdir(os.path.join(server.data_dir, "version-2"))
        return min(int(name[4:], 16) for name in names if name.startswith("log.")) > lost

    harness.poll_until(write_and_see_it_purged, 60, "the purge")
    client.stop()
    client.close()
    server.stop()
    done = finish("--json", "backup", server.data_dir, to)
    assert "begins anew with a snapshot" in done.stderr
    for saved, value in (first, "first"), (json.loads(done.stdout), "last"):
        run("restore", "--replace", "--zxid", saved["zxid"], to, target)
        assert data_of(target, "/n") == value
    assert "were not copied" in run("restore", "--replace", "--zxid", hex(lost), to, target, code=1)


def test_backup_that_was_cut_off_or_damaged(make_server, tmp_path):
    server = make_server()
    to, target = tmp_path / "backup", tmp_path / "target"
    target.mkdir()
    pipe = subprocess.run([SHELL, "backup", server.data_dir, "-"], capture_output=True,
                          check=True).stdout
    for size in (0, 100, len(pipe) - 1):
        assert "cut off" in run("restore", "-", target, code=1, stdin=pipe[:size].decode("latin1"))
    backup(server, to)
    client = kazoo_of(server)
    client.create("/a", b"1")
    assert backup(server, to)["transactions"] > 0
    client.create("/b", b"1")
    last = backup(server, to)
    client.stop()
    client.close()
    (to / f"backup-{last['backup']:06}.sha256").unlink()  # as if this run had not reached its end
    run("restore", to, target)
    assert data_of(target, "/a") == "1" and data_of(target, "/b") is None
    backup(server, to)
    assert "the newest state has" in run("backup", "--check", to)
    log = next(to.glob("log.*"))
    log.write_bytes(log.read_bytes()[:-1])
    assert "does not have the content" in run("backup", "--check", to, code=1)
    assert "does not have the content" in run("restore", "--replace", to, target, code=1)
    assert data_of(target, "/a") == "1"


def test_a_damaged_backup_costs_only_the_moments_that_need_it(make_server, tmp_path):
    to, target = tmp_path / "backup", tmp_path / "target"
    zxids = backups_of_nodes(make_server(), to, full=[3])
    (to / f"snapshot.{zxids[3][2:]}.gz").rename(tmp_path / "kept")
    assert restored(to, target) == [1, 2, 3, 4, 5]
    (tmp_path / "kept").rename(to / f"snapshot.{zxids[3][2:]}.gz")
    (to / f"log.{zxids[2][2:]}").write_text("damaged")
    assert restored(to, target) == [1, 2, 3, 4, 5]
    (to / f"log.{zxids[5][2:]}").write_text("damaged")
    assert f"--zxid {zxids[4]} restores" in run("restore", "--replace", to, target, code=1)
    assert restored(to, target, "--zxid", zxids[4]) == [1, 2, 3, 4]


def test_moments_before_a_gap_are_restored(make_server, tmp_path):
    """The backups go on in the same folder after the server was restored."""
    server, to = make_server(), tmp_path / "backup"
    zxids = backups_of_nodes(server, to)
    server.stop()
    run("restore", "--replace", "--zxid", zxids[1], to, server.data_dir)
    server.start()
    for _ in range(2):
        zk.Conn(server.port).close()
        run("backup", server.data_dir, to)
    read = [json.loads(line)["read"]
            for line in output("--json", "backup", "--check", to).split()]
    assert restored(to, tmp_path / "target") == [1]
    assert restored(to, tmp_path / "target", "--time", read[4]) == [1, 2, 3, 4, 5]


def test_backup_of_a_server_that_has_lost_its_data(make_server, tmp_path):
    to = tmp_path / "backup"
    backups_of_nodes(make_server(), to)
    assert f"{tmp_path}/version-2 has no snapshot" in run("backup", tmp_path, "-", code=1)
    assert "is behind the backup" in run("backup", make_server().data_dir, to, code=1)
    assert restored(to, tmp_path / "target") == [1, 2, 3, 4, 5]


def test_runs_that_failed_do_not_disturb_the_next(make_server, tmp_path):
    server, to, target = make_server(), tmp_path / "backup", tmp_path / "target"
    used = f"{server.data_dir}/version-2"
    assert f"{used}: in use" in run("backup", server.data_dir, used, code=1)
    (to / "tmp.list").mkdir(parents=True)  # the first backup fails at its last step
    run("backup", server.data_dir, to, code=1)
    (to / "tmp.list").rmdir()
    backups_of_nodes(server, to)
    (target / "version-2.new").mkdir(parents=True)  # of a restore that was killed
    shutil.copy(f"{server.data_dir}/version-2/snapshot.0",
                target / "version-2.new" / "snapshot.900000000")
    assert restored(to, target) == [1, 2, 3, 4, 5]


def test_old_backups_are_removed(make_server, tmp_path):
    """What is needed for moments since then stays: the last snapshot before, and all after it."""
    server = make_server()
    to = tmp_path / "backup"
    client = kazoo_of(server)
    for number in range(1, 6):
        client.create(f"/{number}")
        run("backup", *(["--full"] if number == 3 else []), server.data_dir, to)
        if number < 5:  # the first four were made long ago
            listing = to / f"backup-{number:06}.sha256"
            listing.write_text(re.sub(r"read \d+", f"read {number}", listing.read_text()))
    assert "removed 2 older ones" in run("backup", "--keep", "1", server.data_dir, to)
    assert sorted(path.name for path in to.glob("*.sha256")) == [
        f"backup-{number:06}.sha256" for number in (3, 4, 5)]
    assert "the newest state has" in run("backup", "--check", to)
    assert data_of(to, "/5") == ""
    client.stop()
    client.close()


def test_restore_of_a_snapshot_over_http(make_server, tmp_path):
    port = harness.free_port()
    server = make_server({"admin.enableServer": "true", "admin.serverPort": port})
    client = kazoo_of(server)
    client.create("/a", b"1")
    client.stop()
    client.close()
    request = urllib.request.Request(f"http://127.0.0.1:{port}/commands/snapshot",
                                     headers={"Authorization": "ip"})
    with urllib.request.urlopen(request, timeout=30) as answer:
        zxid = answer.headers["last_zxid"]
        snapshot = tmp_path / f"snapshot.{zxid[2:]}"
        snapshot.write_bytes(answer.read())
    (tmp_path / "target").mkdir()
    assert f"at zxid {zxid}\n" in run("restore", snapshot, tmp_path / "target")
    assert data_of(tmp_path / "target", "/a") == "1"


def test_backup_after_a_snapshot_from_the_leader(make_server, tmp_path):
    """Apache's server gives it the first zxid of the epoch, so the log seems to have no gap."""
    server = make_server()
    to, lagging = tmp_path / "backup", tmp_path / "lagging"
    backup(server, to)
    shutil.copytree(server.data_dir, lagging)
    client = kazoo_of(server)
    client.create("/a", b"missed")
    client.stop()
    client.close()
    backup(server, tmp_path / "leader")
    (snapshot,) = (tmp_path / "leader").glob("snapshot.*")
    snapshot.rename(lagging / "version-2" / "snapshot.100000000.gz")
    assert "begins anew with a snapshot" in run("backup", lagging, to)
    assert data_of(to, "/a") == "missed"


def test_restore_of_an_ensemble(make_ensemble, tmp_path):
    """Every member gets the same state, and a client that has seen later ones comes back."""
    servers = make_ensemble("RAR").start()
    client = kazoo_of(*servers)
    client.create("/a", b"old")
    to = tmp_path / "backup"
    # The follower may have no log yet. The next backup then warns that it begins anew.
    harness.poll_until(lambda: run("backup", servers[2].data_dir, to) and data_of(to, "/a"),
                       what="the node")
    client.set("/a", b"new")
    servers.stop()
    for server in servers:
        run("restore", "--replace", to, server.data_dir)
    servers.start()
    assert client.retry(client.get, "/a")[0] == b"old"
    client.retry(client.set, "/a", b"newer")
    client.stop()
    client.close()
    servers.wait_equal()


# -- maintenance ----------------------------------------------------------------------------------

def test_leadership_is_handed_over(make_ensemble):
    """Another server leads, the old leader follows, and a client loses no write."""
    ports = {sid: {"admin.serverPort": harness.free_port()} for sid in (1, 2, 3)}
    servers = make_ensemble("RRR", config={"admin.enableServer": "true"}, per_member=ports)
    leader = servers.start(leader=3).wait_leader()
    client = kazoo_of(*servers)
    client.create("/n")

    def admin(command, server, code=0):
        port = ports[server.sid]["admin.serverPort"]
        return run("admin", command, f"127.0.0.1:{port}", code=code)

    assert "does not lead" in admin("resign", servers[1], code=1)
    admin("resign", leader)
    client.retry(client.set, "/n", b"1")
    harness.poll_until(lambda: leader.mode() == "follower", what="the old leader follows")
    servers.wait_serving()  # a leader that drains needs both
    assert servers.wait_leader() in (servers[1], servers[2])
    assert client.retry(client.get, "/n")[0] == b"1"
    client.stop()
    client.close()
    clients = [kazoo_of(servers[1]) for _ in range(5)]
    assert int(servers[1].mntr()["zk_num_alive_connections"]) > 5
    for client in clients:
        client.set_hosts(",".join(server.hosts for server in servers))
    admin("drain", servers[1])
    harness.poll_until(lambda: "no client is left" in servers[1].stderr_text(), what="an end")
    assert "does not lead" in admin("resign", servers[1], code=1)
    for client in clients:
        client.retry(client.set, "/n", b"2")
        client.stop()
        client.close()
    with pytest.raises(kazoo.handlers.threading.KazooTimeoutError):
        kazoo_of(servers[1], timeout_s=1)
    admin("resume", servers[1])
    client = kazoo_of(servers[1])
    client.stop()
    client.close()
    before = servers[1].snapshot_files()
    admin("snapshot", servers[1])
    assert len(servers[1].snapshot_files()) > len(before)


def test_servers_with_several_addresses(make_ensemble):
    """Each server reaches the others only at their second address."""
    servers = make_ensemble("RRR", config={"multiAddress.enabled": "true"})
    second = {server.sid: (harness.free_port(), harness.free_port()) for server in servers}
    dead = f"127.0.0.1:{harness.free_port()}:{harness.free_port()}"

    def line(server, other):
        first = dead if other is not server else (
            f"127.0.0.1:{other.quorum_port}:{other.election_port}")
        quorum, election = second[other.sid]
        return f"server.{other.sid}={first}|127.0.0.2:{quorum}:{election}:participant"

    for server in servers:
        server.config_lines = [line(server, other) for other in servers]
    servers.start()
    client = kazoo_of(*servers)
    client.create("/n")
    client.stop()
    client.close()
