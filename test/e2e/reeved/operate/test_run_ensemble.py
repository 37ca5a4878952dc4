# SPDX-License-Identifier: Apache-2.0
"""tools/ensemble as `make run-ensemble` starts it: three servers and a prompt."""
import re

import pytest

import harness
import zk
from ensemble_tool import Tool

pytestmark = pytest.mark.reeve_only("it starts reeved")


@pytest.fixture
def tool(tmp_path):
    t = Tool(tmp_path)
    yield t
    if t.proc:
        t.proc.kill()       # its servers end with it
        t.proc.wait()


def alive(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii") as f:
            return f.read().rsplit(") ", 1)[1][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


def test_the_leader_is_killed_and_the_others_go_on(tool):
    tool.start()
    first, pid = tool.leads(1)
    with zk.Conn(tool.port + first - 1) as c:
        c.create("/before", b"1")
    tool.say("kill leader")
    tool.wait(rf"^ensemble: server {first} \(pid {pid}\) was ended by SIGKILL")
    second, _ = tool.leads(2)
    assert second != first
    with zk.Conn(tool.port + second - 1) as c:
        assert c.get("/before")[0] == b"1"
        c.create("/after", b"2")
    tool.say(f"start {first}")
    tool.wait(rf"^{first}\| .*following, .* serving ")
    tool.say("status")
    tool.wait(rf"^ensemble: server {first}  follower  .*  nodes 7$")
    with zk.Conn(tool.port + first - 1) as c:
        c.sync()
        assert c.get("/after")[0] == b"2"
    assert re.search(r"^[123]\| .*looking for a leader \(the connection to the leader is gone\)",
                     tool.text(), re.M)


def test_it_stops_all_and_goes_on_with_its_files(tool):
    tool.start()
    first, _ = tool.leads(1)
    tool.say("status")
    pids = [int(tool.wait(rf"^ensemble: server {n}  .*  pid (\d+)")[1]) for n in (1, 2, 3)]
    with zk.Conn(tool.port + first - 1) as c:
        c.create("/kept", b"")
    assert tool.end() == 0
    for n in (1, 2, 3):
        assert re.search(rf"^ensemble: server {n} .* stopped$", tool.text(), re.M), tool.text()
    assert not any(alive(pid) for pid in pids)
    tool.start()
    tool.wait("^ensemble: known servers")
    second, _ = tool.leads(1)
    with zk.Conn(tool.port + second - 1) as c:
        c.get("/kept")
    tool.say("nonsense")
    tool.wait('^ensemble: "nonsense" is no command')
    tool.say("quit")
    assert tool.proc.wait(30) == 0


def test_no_server_outlives_it(tool):
    tool.start()
    tool.leads(1)
    tool.say("status")
    pids = [int(tool.wait(rf"^ensemble: server {n}  .*  pid (\d+)")[1]) for n in (1, 2, 3)]
    tool.proc.kill()
    harness.poll_until(lambda: not any(alive(pid) for pid in pids), 15, "all are gone")
