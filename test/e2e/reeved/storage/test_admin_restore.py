# SPDX-License-Identifier: Apache-2.0
"""A snapshot that is sent to the admin server of a leader restores all members, or none."""
import http.client
import json
import subprocess
from pathlib import Path

import ensemble
import harness
import pytest
import timeouts
import zk
from admin_client import DIGEST, Admin, restore

pytestmark = pytest.mark.reeve_only(reason="Apache's server restores one member")


@pytest.fixture
def changed(make_ensemble):
    """Makes an ensemble with the node /after, and a snapshot that has /before instead."""
    def make(members="RRR"):
        admins = {sid: {"admin.enableServer": "true", "admin.serverPort": harness.free_port(),
                        "admin.rateLimiterIntervalInMS": 0}
                  for sid, kind in enumerate(members, 1) if kind == "R"}
        servers = make_ensemble(members, per_member=admins).start(leader=3)
        with ensemble.connect(servers[3]) as conn:
            conn.create("/before", b"x" * 900_000)
            conn.create("/before/more", b"x" * 900_000)
            snapshot = Admin(servers[3]).get("/commands/snapshot", DIGEST)[2]
            conn.delete("/before/more")
            conn.delete("/before")
            conn.create("/after")
        return servers, snapshot
    return make


def names(servers):
    servers.wait_serving()
    servers.wait_equal()
    with ensemble.connect(servers[1]) as conn:
        return set(conn.children("/")) - {"zookeeper"}


def must_restore(server, snapshot):
    status, answer = restore(Admin(server), snapshot)
    with timeouts.limit():  # the others wait 200 ms for the vote of the restored leader
        assert "has elected another leader" not in (answer["error"] or "")
    assert status == 200, answer


def shell(*words):
    return subprocess.check_output([Path(harness.REEVE_BIN).with_name("reeve"), *words], text=True)


@pytest.mark.parametrize("members", ["RRR", "ARR"])
def test_all_members_are_restored(changed, members, tmp_path):
    servers, snapshot = changed(members)
    shell("backup", servers[1].data_dir, tmp_path / "backup")
    must_restore(servers[3], snapshot)
    assert names(servers) == {"before"}

    # A backup does not append the new transactions to the former state.
    shell("backup", servers[1].data_dir, tmp_path / "backup")
    (tmp_path / "copy").mkdir()
    shell("restore", tmp_path / "backup", tmp_path / "copy")
    assert "/before/more" in shell("snapshot", tmp_path / "copy")

    servers.kill()
    servers.start()
    assert names(servers) == {"before"}


def test_one_restore_after_another(changed):
    servers, snapshot = changed()
    for _ in range(7):
        must_restore(servers[3], snapshot)
        assert names(servers) == {"before"}


@pytest.mark.parametrize("alone", [True, False])
def test_snapshot_of_a_service_with_later_zxids(make_server, changed, alone):
    """Fencing tokens go on rising, and the clients of the lost service are let in."""
    def standalone():
        return make_server({"admin.enableServer": "true", "admin.serverPort": harness.free_port()})

    lost = standalone()
    lost.stop()
    folder = Path(lost.data_dir, "version-2")
    (folder / "snapshot.0").rename(folder / "snapshot.900000000")
    lost.start()
    with zk.Conn(lost.port) as conn:
        conn.create("/old")
    seen = int(lost.srvr()["Zxid"], 16)
    assert seen > 0x900000000
    server = standalone() if alone else changed()[0][3]
    must_restore(server, Admin(lost).get("/commands/snapshot", DIGEST)[2])
    if alone:
        server.restart()
    with zk.Conn(server.port, last_zxid=seen) as conn:
        conn.create("/new")
        assert conn.get("/new")[1].czxid > conn.get("/old")[1].czxid


def test_refusals_change_nothing(changed):
    servers, snapshot = changed()
    status, answer = restore(Admin(servers[1]), snapshot[:100])
    assert status == 409 and "does not lead" in answer["error"]
    status, answer = restore(Admin(servers[3]), snapshot[:-100])
    assert status == 500 and "incomplete" in answer["error"]
    servers[2].kill()
    harness.poll_until(lambda: servers[3].mntr()["zk_synced_followers"] == "1", what="one follower")
    status, answer = restore(Admin(servers[3]), snapshot[:100])
    assert status == 409 and "not synchronised" in answer["error"]
    servers[2].start()
    assert names(servers) == {"after"}


def test_leader_changes_while_the_snapshot_arrives(changed):
    servers, snapshot = changed()
    admin = Admin(servers[3])
    upload = http.client.HTTPConnection("127.0.0.1", admin.port, timeout=30)
    upload.request("POST", "/commands/restore", snapshot[:-10],
                   {**DIGEST, "Content-Length": str(len(snapshot))})
    folder = Path(servers[3].data_dir, "version-2")
    harness.poll_until(lambda: list(folder.glob("*taken.snapshot.*")), what="a part of it")
    assert admin.get("/commands/resign", DIGEST, "POST")[0] == 200
    assert "has ended" in json.load(upload.getresponse())["error"]
    upload.close()
    assert names(servers) == {"after"}


def test_others_go_on_without_the_restored_leader(changed):
    """These are the files of a leader that died directly after it had installed the snapshot."""
    servers, snapshot = changed()
    zxid = servers[3].zxid() >> 32 << 32 | 0xFFFFFFF0
    servers[3].kill()
    folder = Path(servers[3].data_dir, "version-2")
    for file in [*folder.glob("log.*"), *folder.glob("snapshot.*")]:
        file.unlink()
    (folder / f"snapshot.{zxid:x}").write_bytes(snapshot)
    servers.wait_leader()
    servers[3].start()
    assert names(servers) == {"after"}


@pytest.mark.omitif(harness.MEMORY_FACTOR > 1, reason="a sanitizer needs more memory")
def test_a_standalone_server_refuses_what_does_not_fit_beside_its_tree(make_server):
    server = make_server({"admin.enableServer": "true", "admin.serverPort": harness.free_port(),
                          "forceSync": "no"}, launcher=["prlimit", f"--data={128 << 20}"])
    with zk.Conn(server.port) as conn:
        for i in range(130):
            conn.create(f"/{i}", bytes(500_000))
    snapshot = Admin(server).get("/commands/snapshot", DIGEST)[2]
    assert restore(Admin(server), snapshot)[0] != 200
    ensemble.wait_for(lambda: "does not fit into the memory" in server.stderr_text())
    with ensemble.connect(server) as conn:
        conn.delete("/0")


@pytest.mark.parametrize("running", [True, False])
def test_membership_of_another_ensemble_is_not_restored(make_ensemble, tmp_path, running):
    """The snapshot names the lost machines, in a later version than the new ensemble has."""
    def start():
        admin = {"admin.enableServer": "true", "admin.serverPort": harness.free_port()}
        return make_ensemble("RRR", config={"reconfigEnabled": "true", "skipACL": "yes"},
                             per_member={3: admin}).start(leader=3)

    def membership(servers):
        with ensemble.connect(servers[3]) as conn:
            return conn.get("/zookeeper/config")[0]

    lost = start()
    with ensemble.connect(lost[3]) as conn:
        conn.create("/before")
        assert conn.err(zk.RECONFIG, zk.ustr(None) + zk.ustr("1") + zk.ustr(None) + zk.i64(-1)) == 0
    snapshot = Admin(lost[3]).get("/commands/snapshot", DIGEST)[2]
    shell("backup", lost[3].data_dir, tmp_path / "backup")
    lost.kill()

    servers = start()
    own = membership(servers)
    if running:
        must_restore(servers[3], snapshot)
        assert names(servers) == {"before"}
    servers.stop()
    if not running:
        for server in servers:
            shell("restore", "--replace", tmp_path / "backup", server.data_dir)
            [file] = Path(server.data_dir).glob("version-2/snapshot.*")
            assert b"server.2=" not in file.read_bytes()  # some machines could be the same
    servers.start()
    assert names(servers) == {"before"}
    assert membership(servers) == own
