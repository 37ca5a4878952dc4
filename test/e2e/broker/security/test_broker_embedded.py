# SPDX-License-Identifier: Apache-2.0
"""Only the broker can reach its embedded coordination service, and read its files."""
import contextlib
import os
import stat
from pathlib import Path

import pytest
from brokers import kcat
from kcat_steps import consume

LISTENING = "0A"


def listening(pid):
    """The TCP ports and the named local sockets that a process has open for others."""
    own = set()
    for fd in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # it was closed meanwhile
            own.add(os.readlink(fd))

    def table(name):
        path = Path(f"/proc/{pid}/net/{name}")
        return [row.split() for row in path.read_text().splitlines()[1:]] if path.exists() else []

    ports = {int(row[1].rpartition(":")[2], 16) for row in table("tcp") + table("tcp6")
             if row[3] == LISTENING and f"socket:[{row[9]}]" in own}
    return ports | {row[7] for row in table("unix") if row[7:] and f"socket:[{row[6]}]" in own}


@pytest.fixture
def open_umask():
    before = os.umask(0)
    yield
    os.umask(before)


def test_it_has_no_port(make_broker):
    b = make_broker(console_listener="off")
    kcat(b, "-P", "-t", "t", stdin="kept\n")
    assert listening(b.process.pid) == {b.port}
    b.settings["zookeeper_set_acl"] = "true"
    b.restart()
    assert consume(b, "t") == "kept\n"
    b.stop()


@pytest.mark.usefixtures("open_umask")
def test_files_are_closed_to_other_users(make_broker):
    b = make_broker()
    kcat(b, "-P", "-t", "t", stdin="secret\n")
    b.stop()
    data = Path(b.directory, "data")
    assert [p for p in data.rglob("*") if p.stat().st_mode & stat.S_IRWXO] == []

    coordination = data / "coordination"
    coordination.chmod(0o755)  # as earlier releases have left it
    b.start()
    assert stat.S_IMODE(coordination.stat().st_mode) == 0o700
    b.stop()
