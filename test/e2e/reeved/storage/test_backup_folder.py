# SPDX-License-Identifier: Apache-2.0
"""A folder of backups only ever gains: other histories, damage, --keep, and a folder that an
earlier version wrote. The simulator adds crashes and full disks."""
import fcntl
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import harness
import pytest
import zk
from backups import SHELL, backups_of_nodes, output, restored, run

pytestmark = pytest.mark.reeve_only(reason="Apache's server has nothing of this")
DAY_MS = 24 * 60 * 60 * 1000
ALL = [1, 2, 3, 4, 5]
GOLDEN = Path(harness.REPO) / "test" / "golden" / "backup"


def contents(folder):
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*")
            if path.is_file() and path.name != ".lock"}


def list_of(folder, number):
    return folder / f"backup-{number:06}.sha256"


def file_of(folder, number, kind):
    return folder / re.search(rf"  (\S*{kind}\.\S+)", list_of(folder, number).read_text()).group(1)


def numbers(folder):
    return sorted(int(path.name[7:13]) for path in folder.glob("*.sha256"))


def set_ages(folder, days):
    for number, age in days.items():
        path, ms = list_of(folder, number), int(time.time() * 1000) - age * DAY_MS
        path.write_text(re.sub(r"read \d+", f"read {ms}", path.read_text()))


def create(server, *paths):
    with zk.Conn(server.port) as conn:
        for path in paths:
            conn.create(path)


def replace_data(server, source=None):
    server.stop()
    shutil.rmtree(Path(server.data_dir) / "version-2")
    if source:
        shutil.copytree(source / "version-2", Path(server.data_dir) / "version-2")
    server.start()


def jump_to_epoch(server, epoch):
    """Lets a single server go on in a later epoch, like a member after an election."""
    server.stop()
    folder = Path(server.data_dir) / "version-2"
    with tempfile.TemporaryDirectory() as scratch:
        run("backup", server.data_dir, scratch)
        (snapshot,) = Path(scratch).glob("snapshot.*")
        start = Path(shutil.copy(snapshot, folder / f"snapshot.{epoch:x}00000000.gz"))
    server.start()
    zk.Conn(server.port).close()
    server.stop()
    start.unlink()
    server.start()


@pytest.fixture(name="old")
def old_fixture(tmp_path):
    """A copy of the recorded server and its backups. Runs 1 and 3 have snapshots."""
    shutil.copytree(GOLDEN, tmp_path / "old")
    return tmp_path / "old" / "data", tmp_path / "old" / "backups"


# -- other histories ------------------------------------------------------------------------------

@pytest.mark.parametrize("sessions, epoch", [(0, 0), (1, 0), (10, 0), (0, 2)])
def test_an_emptied_server_needs_confirmation(make_server, tmp_path, sessions, epoch):
    server, to, target = make_server(), tmp_path / "backup", tmp_path / "target"
    backups_of_nodes(server, to)
    before = contents(to)
    replace_data(server)
    for _ in range(sessions):  # one session leads to the zxid of the first snapshot
        zk.Conn(server.port).close()
    if epoch:
        jump_to_epoch(server, epoch)
    assert "--new-history" in run("backup", "--full", "--keep", 1, server.data_dir, to, code=1)
    assert contents(to) == before
    run("backup", "--new-history", server.data_dir, to)
    create(server, "/2", "/4")
    run("backup", server.data_dir, to)
    assert before.items() <= contents(to).items()
    run("backup", "--check", to)
    subprocess.run(["sha256sum", "--quiet", "-c", *to.glob("*.sha256")], cwd=to, check=True)
    assert restored(to, target) == [2, 4]
    assert restored(to, target, "--backup", 5) == ALL


def test_an_emptied_server_is_noticed_without_a_last_transaction(make_server, tmp_path, old):
    """The backup of a restored server has only a snapshot to compare with."""
    (tmp_path / "data").mkdir()
    run("restore", old[1], tmp_path / "data")
    run("backup", tmp_path / "data", tmp_path / "backup")
    assert "nothing new" in run("backup", tmp_path / "data", tmp_path / "backup")
    server = make_server()
    jump_to_epoch(server, 1)
    assert "another history" in run("backup", server.data_dir, tmp_path / "backup", code=1)


@pytest.mark.parametrize("lost_runs, epoch, says, code", [
    (1, 0, "lacks transactions", 1),
    (1, 1, "has dropped the last transactions", 0),
    (2, 1, "lacks transactions", 1),
])
def test_a_server_that_goes_on_from_an_earlier_state(make_server, tmp_path, lost_runs, epoch, says,
                                                     code):
    """Only what a new leader may drop needs no confirmation: the end of the last run."""
    server, to, target = make_server(), tmp_path / "backup", tmp_path / "target"
    create(server, "/1")
    run("backup", server.data_dir, to)
    shutil.copytree(server.data_dir, tmp_path / "earlier")
    for number in range(lost_runs):
        create(server, f"/{2 + number}")
        run("backup", server.data_dir, to)
    replace_data(server, tmp_path / "earlier")
    if epoch:
        jump_to_epoch(server, epoch)
    create(server, "/4", "/5")
    assert says in run("backup", server.data_dir, to, code=code)
    run("backup", "--new-history", server.data_dir, to)
    assert restored(to, target) == [1, 4, 5]
    assert restored(to, target, "--backup", 2) == [1, 2]


@pytest.mark.parametrize("age, code", [(0, 0), (-1, 1)])
def test_only_a_restore_after_the_last_run_is_a_confirmation(make_server, tmp_path, old, age, code):
    """If the server wrote in the restored state before that run, it comes from an old copy."""
    server, to = make_server(), old[1]
    server.stop()
    run("restore", "--replace", "--backup", 2, to, server.data_dir)
    server.start()
    create(server, "/4")
    set_ages(to, {5: age})
    assert ("--new-history" if code else "was restored") in run("backup", server.data_dir, to,
                                                                code=code)
    assert restored(to, tmp_path / "target") == (ALL if code else [1, 2, 4])


def test_a_hole_behind_the_files_of_apache_is_no_election(make_server, tmp_path):
    """A purge spares Apache's logs, so the first log after them may begin a much later epoch."""
    server, to = make_server(), tmp_path / "backup"
    folder = Path(server.data_dir) / "version-2"
    create(server, "/1")
    server.stop()
    last = json.loads(output("--json", "backup", server.data_dir, to))["zxid"][2:]
    server.start()
    for epoch in (1, 2):
        jump_to_epoch(server, epoch)
        create(server, f"/{1 + epoch}")
    server.stop()
    run("backup", server.data_dir, tmp_path / "now")
    shutil.copy(file_of(tmp_path / "now", 1, "snapshot"), folder)
    for purged in folder.glob("log.1????????"):
        purged.unlink()
    for name in ("snapshot.200000001", "snapshot.200000002",
                 f"apache.{last}.keep-until-2999-01-01"):
        (folder / name).touch()
    assert "begins anew" in run("backup", server.data_dir, to)
    assert restored(to, tmp_path / "target") == [1, 2, 3]


def test_purged_transactions_need_no_confirmation(make_server, tmp_path):
    server, to = make_server(), tmp_path / "backup"
    create(server, "/1", "/2")
    run("backup", server.data_dir, to)
    with zk.Conn(server.port) as conn:
        conn.delete("/2")
        conn.set("/1", b"changed")
        conn.create("/3")
    run("backup", server.data_dir, tmp_path / "purged" / "version-2")
    assert "begins anew" in run("backup", tmp_path / "purged", to)
    assert restored(to, tmp_path / "target") == [1, 3]


@pytest.mark.parametrize("logs_in, code", [(".", 0), ("replaced", 0), ("old-1", 1)])
def test_a_leader_has_restored_a_state_before_all_backups(make_server, tmp_path, logs_in, code):
    """No node is shared, so only the member's former logs show that it is the same service."""
    server, to, folder = make_server(), tmp_path / "backup", tmp_path / "member" / "version-2"
    create(server, "/1")
    run("backup", server.data_dir, tmp_path / "early")
    with zk.Conn(server.port) as conn:
        conn.delete("/1")
        conn.create("/2")
    run("backup", server.data_dir, to)
    (folder / logs_in).mkdir(parents=True)
    shutil.copy(Path(server.data_dir) / "version-2" / "log.1", folder / logs_in)
    shutil.copy(file_of(tmp_path / "early", 1, "snapshot"), folder / "snapshot.100000000.gz")
    run("backup", folder, to, code=code)
    assert restored(to, tmp_path / "target") == ([2] if code else [1])


@pytest.mark.parametrize("source, number, code", [("own", 1, 0), ("own", 2, 0), ("other", 1, 1)])
def test_a_restore_undoes_the_deletion_of_all_nodes(make_server, tmp_path, old, source, number,
                                                    code):
    """The newest state shares no node with the server, but an earlier one does."""
    server, to = make_server(), tmp_path / "backup"
    for path in ("/1", "/2"):
        with zk.Conn(server.port) as conn:
            conn.create(path)
            run("backup", server.data_dir, to)
            conn.delete(path)
    run("backup", server.data_dir, to)
    server.stop()
    run("restore", "--replace", "--backup", number, to if source == "own" else old[1],
        server.data_dir)
    assert ("another history" if code else "was restored") in run("backup", server.data_dir, to,
                                                                  code=code)


@pytest.mark.parametrize("number, code", [(5, 0), (4, 1)])
def test_members_name_one_state_by_different_zxids(tmp_path, old, number, code):
    """A member that gets a snapshot in an idle epoch has its first zxid, and the others do not."""
    (data, to), member = old, tmp_path / "member"
    restored(to, member, "--backup", number)
    run("backup", member, to)
    run("backup", data, to, code=code)
    assert restored(to, tmp_path / "target") == ALL[:number]


def test_a_zxid_of_an_earlier_history_is_found(make_server, tmp_path, old):
    to = old[1]
    last = json.loads(output("--json", "backup", "--check", to).split()[-1])["zxid"]
    run("backup", "--new-history", make_server().data_dir, to)
    assert restored(to, tmp_path / "target", "--zxid", last) == ALL
    assert "no transaction 0x99" in run("restore", "--replace", "--zxid", 99, to, old[0], code=1)
    assert "has no backup 9" in run("restore", "--replace", "--backup", 9, to, old[0], code=1)


# -- damage ---------------------------------------------------------------------------------------

def test_backups_of_an_earlier_version_are_read_and_continued(make_server, tmp_path, old):
    data, to = old
    assert "the newest state has 9 nodes" in run("backup", "--check", to)
    for number in ALL:
        assert restored(to, tmp_path / "target", "--backup", number) == ALL[:number]
    create(make_server({"dataDir": data}), "/6")
    assert "3 transactions, " in run("backup", data, to)
    shapes = [re.sub(r"(?<=[x .])[0-9a-f]+\b|^[0-9a-f]{64}", "N", list_of(to, n).read_text(),
                     flags=re.MULTILINE) for n in (5, 6)]
    assert shapes[0] == shapes[1]


@pytest.mark.parametrize("number, code, nodes", [(1, 0, ALL), (2, 0, ALL), (3, 1, [1, 2]),
                                                 (4, 1, [1, 2, 3]), (5, 0, [1, 2, 3, 4])])
def test_a_damaged_list_leaves_the_other_runs_usable(tmp_path, old, number, code, nodes):
    (data, to), target = old, tmp_path / "target"
    list_of(to, number).write_text("")
    before = contents(to)
    assert f"{list_of(to, number)} is damaged" in run("backup", "--check", to, code=1)
    said = run("restore", "--replace", "--dry-run", to, data, code=code)
    assert ("falls back to backup 4" in said) == (number == 5)
    advice = re.search(r"--backup \d", said)[0].split() if code else []
    assert restored(to, target, *advice) == nodes
    run("backup", data, to)
    assert before.items() <= contents(to).items()
    assert restored(to, target) == ALL


@pytest.mark.parametrize("number, kind", [(3, "snapshot"), (4, "log"), (4, "list")])
def test_the_next_run_repairs_the_newest_state(tmp_path, old, number, kind):
    data, to = old
    file_of(to, 1, "snapshot").unlink()
    (list_of(to, number) if kind == "list" else file_of(to, number, kind)).unlink()
    assert "is missing" in run("restore", "--replace", to, data, code=1)
    assert "a snapshot with" in run("backup", data, to)
    assert restored(to, tmp_path / "target") == ALL
    assert "nothing new" in run("backup", data, to)


@pytest.mark.parametrize("field, wrong", [("zxid", "0xe"), ("zxid", "0x1f"), ("entry", "00000001")])
def test_a_wrong_digit_in_the_last_list_needs_no_confirmation(tmp_path, old, field, wrong):
    data, to = old
    list_of(to, 5).write_text(re.sub(rf"{field} \w+", f"{field} {wrong}",
                                     list_of(to, 5).read_text()))
    assert "a snapshot with" in run("backup", data, to)
    assert restored(to, tmp_path / "target") == ALL


def test_the_loss_of_the_last_list_is_reported(old):
    data, to = old
    list_of(to, 5).unlink()
    assert "0xd that no list names" in run("backup", "--check", to)
    assert "0xd that no list names" in run("restore", "--replace", "--dry-run", to, data)
    run("backup", data, to)
    assert "no list names" not in run("backup", "--check", to)


@pytest.mark.parametrize("runs_before", [0, 1])
def test_an_emptied_server_is_noticed_without_the_last_list(make_server, tmp_path, runs_before):
    server, to = make_server(), tmp_path / "backup"
    for _ in range(runs_before):
        run("backup", server.data_dir, to)
    create(server, "/1")
    run("backup", server.data_dir, to)
    list_of(to, runs_before + 1).write_text("")
    empty = make_server()
    for _ in range(3):
        zk.Conn(empty.port).close()
    assert "--new-history" in run("backup", empty.data_dir, to, code=1)
    run("backup", server.data_dir, to)
    assert restored(to, tmp_path / "target") == [1]


def test_a_snapshot_after_the_end_of_the_log_is_the_newest_state(make_server, tmp_path, old):
    """A restore that was cut off leaves this, and so does a follower that runs Apache's server."""
    data, to = old
    server = make_server({"dataDir": data})
    create(server, "/6")
    server.stop()
    run("restore", "--replace", "--backup", 2, to, data)
    for log in data.glob("version-2.old-1/log.*"):
        log.rename(data / "version-2" / log.name)
    assert "was restored" in run("backup", data, to)
    assert restored(to, tmp_path / "target") == [1, 2]


def test_check_names_runs_without_a_snapshot(old):
    list_of(old[1], 1).unlink()
    assert "the first backup has no snapshot" in run("backup", "--check", old[1])


def test_full_writes_a_snapshot_of_an_idle_server(tmp_path, old):
    data, to = old
    for _ in range(2):
        assert "a snapshot with" in run("backup", "--full", data, to)
    assert file_of(to, 6, "snapshot") != file_of(to, 7, "snapshot")
    for number in (6, 7):
        file_of(to, number, "snapshot").write_text("damaged")
        assert restored(to, tmp_path / "target") == ALL


def test_a_second_run_at_the_same_time_changes_nothing(old):
    data, to = old
    (to / "tmp.log").write_text("of the first run")
    before = contents(to)
    with open(to / ".lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert "in use" in run("backup", "--full", "--keep", 1, data, to, code=1)
    assert contents(to) == before


# -- --keep ---------------------------------------------------------------------------------------

@pytest.mark.parametrize("ages, damaged, staying", [
    ([40, 40, 40, 40, 40], False, [3, 4, 5]),
    ([40, 40, 40, 40, 40], True, [1, 2, 3, 4, 5, 6]),
    ([40, 2, 9000, 1, 1], False, ALL),  # the clock was wrong during the third run
    ([40, -9000, 40, 40, 40], False, ALL),
])
def test_keep_removes_only_what_a_good_snapshot_replaces(tmp_path, old, ages, damaged, staying):
    data, to = old
    set_ages(to, dict(enumerate(ages, 1)))
    if damaged:
        file_of(to, 3, "snapshot").write_text("damaged")
    run("backup", "--keep", 30, data, to)
    assert numbers(to) == staying
    assert restored(to, tmp_path / "target", "--backup", 4) == [1, 2, 3, 4]


def test_keep_does_not_take_a_damaged_time_for_an_early_one(old):
    data, to = old
    set_ages(to, {1: 40, 2: 40, 3: 1, 4: 1, 5: 1})
    list_of(to, 3).write_text(re.sub(r"(read \d{5})\d", r"\1?", list_of(to, 3).read_text()))
    run("backup", "--keep", 30, data, to)
    assert numbers(to) == [*ALL, 6]


def test_keep_leaves_a_file_that_two_lists_name(old):
    """Earlier versions wrote such lists."""
    data, to = old
    line = list_of(to, 3).read_text().splitlines(keepends=True)
    list_of(to, 2).write_text("".join(line))
    set_ages(to, dict.fromkeys(ALL, 40))
    assert "removed 2" in run("backup", "--keep", 30, data, to)
    run("backup", "--check", to)


# -- the server's folders -------------------------------------------------------------------------

@pytest.mark.parametrize("disk", [None, "/dev/shm"])
@pytest.mark.parametrize("named", ["", "version-2"])
def test_restore_keeps_a_linked_folder(old, disk, named):
    data, to = old
    before = contents(data / "version-2")
    with tempfile.TemporaryDirectory(dir=disk) as scratch:
        real = shutil.move(data / "version-2", Path(scratch) / "files")
        (data / "version-2").symlink_to(real)
        said = json.loads(output("--json", "restore", "--replace", "--backup", 2, to,
                                 data / named))
        assert (data / "version-2").is_symlink()
        assert [path.name for path in real.glob("[ls]*")] == [f"snapshot.{said['zxid'][2:]}"]
        assert contents(Path(said["old"])) == before


def test_others_cannot_read_what_is_written(tmp_path, old):
    data, to, target = old[0], tmp_path / "backup", tmp_path / "target"
    target.mkdir()
    before = os.umask(0)
    try:
        for _ in range(2):
            run("backup", "--full", data, to)
            run("restore", "--replace", to, target)
        with open(target / "piped", "wb") as file:
            subprocess.run([SHELL, "backup", data, "-"], stdout=file, check=True)
    finally:
        os.umask(before)
    assert [path for path in [to, *to.rglob("*"), *target.rglob("*")]
            if path.stat().st_mode & 0o007] == []
