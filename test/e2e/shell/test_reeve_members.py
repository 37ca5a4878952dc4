# SPDX-License-Identifier: Apache-2.0
"""The shell with an ensemble: its members, and a server without the others."""
import json
import re

import harness
import pytest
import reconfig
from reeve_shell import NO, NO_CONNECTION, OK, USAGE, Piped, ok, run, stat_of


def test_config_of_a_server_alone(service):
    assert ok(service, "config").code == OK
    assert "version" in stat_of(ok(service, "config", "-s").lines) or \
        "cZxid" in stat_of(ok(service, "config", "-s").lines)
    answer = run(service, "reconfig", "-add", "server.5=h:1:2;3")
    assert (answer.code, answer.err) == (
        NO, "reeve: reconfig: Reconfig is disabled (RECONFIGDISABLED)\n")


@pytest.mark.parametrize("members", ["RRR"] if harness.KIND != "apache" else ["AAA"])
def test_an_ensemble(make_ensemble, members, tmp_path):
    e = make_ensemble(members, client_in_server_line=True, config=reconfig.CONFIG)
    e.start(leader=2)
    hosts = ",".join(m.hosts for m in e)
    server = e[1]
    config = ok(server, "config", hosts=hosts).out
    assert config.count("server.") == 3 and "version=" in config
    got = json.loads(ok(server, "config", hosts=hosts, options=["--json"]).out)
    assert [m["id"] for m in got["members"]] == ["1", "2", "3"]
    clients = ok(server, "config", "-c", hosts=hosts).out
    assert all(f":{m.port}" in clients for m in e)
    third = next(line for line in config.splitlines() if line.startswith("server.3="))
    login = "addauth digest super:secret"

    def do(*lines):
        # At a member that stays, as does the leader. Else the answer to a change could be lost.
        return run(server, data=("\n".join((login,) + lines) + "\n").encode())

    assert run(server, "reconfig", "-remove", "3", hosts=e[1].hosts).code == NO
    answer = do("reconfig -remove 3")
    assert answer.code == OK, answer
    assert answer.out.startswith("Committed new configuration:\n")
    assert answer.out.count("server.") == 2
    version = re.search(r"version=(\w+)", answer.out).group(1)
    stale = do(f"reconfig -v 1 -add {third}")
    assert stale.code == NO and "another version" in stale.err
    wrong = do("reconfig -add " + third.replace("server.", ""))
    assert wrong.code == USAGE and "server.ID=host:port:port" in wrong.err
    answer = do(f"reconfig -v {version} -s -add {third}")
    assert answer.code == OK and answer.out.count("server.") == 3 and "cZxid" in answer.out
    members_file = tmp_path / "members.cfg"
    members_file.write_text("# a comment\n" + "".join(
        line + "\n" for line in config.splitlines() if line.startswith("server.")))
    answer = do(f"reconfig -file {members_file}")
    assert answer.code == OK, answer
    assert do("reconfig -file /no/such/file").code == NO
    # If one member fails, the commands continue at another one.
    e.wait_equal()
    shell = Piped(hosts)
    shell.send("create /before x")
    shell.expect("Created /before")
    victim = next(m for m in e if m is not e.leader())
    victim.kill()
    shell.send("ls /")
    assert "before" in shell.expect("[").decode()
    assert shell.quit() == OK


def test_a_server_without_a_quorum(make_ensemble):
    e = make_ensemble("RRR", config={"readonlymode.enabled": "true",
                                     "localSessionsEnabled": "true",
                                     "localSessionsUpgradingEnabled": "true"})
    e.start()
    alone = e[1]
    ok(alone, "create", "/a", "x")
    for m in (e[2], e[3]):
        m.kill()
    harness.poll_until(lambda: alone.mode() not in ("leader", "follower"), 20, "it has noticed")
    refused = run(alone, "get", "/a", options=["--connect-timeout", "1500"])
    assert refused.code == NO_CONNECTION, refused

    def served():
        answer = run(alone, "get", "/a", options=["-r", "--connect-timeout", "1500"])
        return answer if answer.code == OK else None

    assert harness.poll_until(served, 20, "the read-only server serves").out == "x\n"
    answer = run(alone, "set", "/a", "y", options=["--read-only"])
    assert (answer.code, answer.err) == (
        NO, "reeve: set: Not a read-only call: /a (NOTREADONLY)\n")
