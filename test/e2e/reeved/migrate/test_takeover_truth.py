# SPDX-License-Identifier: Apache-2.0
"""The reports for operators and their tools while Reeve replaces Apache's servers: commands that
always work, numbers that exporters can read, and the program of each server."""
import contextlib
import fcntl
import re
import socket
import struct
import termios
import threading

import harness
import pytest
import timeouts
import zk
from monitor_shell import NO, OK, Terminal, reeve


@contextlib.contextmanager
def speaker(answers):
    """Starts a server that only answers these four letter commands, for releases that are not
    available here. Returns its address."""
    def serve():
        with contextlib.suppress(OSError):
            while True:
                client, _ = listener.accept()
                with client:
                    word = client.recv(100)[:4].decode()
                    refusal = f"{word} is not executed because it is not in the whitelist.\n"
                    client.sendall(answers.get(word, refusal).encode())

    with socket.create_server(("127.0.0.1", harness.free_port())) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        yield f"127.0.0.1:{listener.getsockname()[1]}"
        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


# ---- four letter commands -----------------------------------------------------------------------

@pytest.mark.parametrize("whitelist", ["", "ruok", "RUOK,SRVR", "stat;ruok", "mntr"])
def test_srvr_is_answered_whatever_the_whitelist_says(make_server, whitelist):
    server = make_server({"4lw.commands.whitelist": whitelist})
    assert "Mode: standalone\n" in harness.four_letter(server.port, "srvr")
    allowed = harness.four_letter(server.port, "ruok") == "imok"
    assert allowed == (whitelist == "ruok")
    refused = harness.four_letter(server.port, "stat")
    assert refused == "stat is not executed because it is not in the whitelist.\n"


def test_an_ensemble_without_srvr_in_its_whitelist_is_in_service(make_ensemble):
    e = make_ensemble("RRR", config={"4lw.commands.whitelist": "ruok"}, client_in_server_line=True)
    e.start()
    answer = reeve(e[1].hosts, "status")
    assert answer.code == OK, answer.out + answer.err
    assert answer.lines[-1] == "in service, 3 of 3 servers serve, 3 voters"


# ---- numbers of mntr ----------------------------------------------------------------------------

def kind_in_apache(key):
    """Returns the type that Apache 3.9.6 uses. Exporters warn of other text at each scrape, and a
    database that has stored a decimal refuses an integer."""
    if key in ("zk_version", "zk_server_state", "zk_peer_state"):
        return ".*"
    return r"-?\d+\.\d+" if key.startswith("zk_avg_") or key == "zk_connection_drop_probability" \
        else r"-?\d+"


def test_mntr_has_the_types_of_apache(make_ensemble, server):
    e = make_ensemble("RRRo")
    e.start(leader=2)
    answers = {m.mode(): m.mntr() for m in e}
    answers["standalone"] = server.mntr()
    assert set(answers) == {"leader", "follower", "observer", "standalone"}
    for mode, values in answers.items():
        for key, value in values.items():
            assert re.fullmatch(kind_in_apache(key), value), f"{mode}: {key} is {value!r}"


def test_mntr_counts_what_apache_counts(make_ensemble):
    """The metrics have the same names and the same meaning as in Apache, before and after srst."""
    e = make_ensemble("RRRo")
    e.start(leader=2)
    with zk.Conn(e[1].port) as c:
        for n in range(50):
            c.create(f"/n{n}")
        harness.poll_until(lambda: e[3].zxid() == e[1].zxid(), what="the observer has all")
        values = {m.mode(): {k: float(v) for k, v in m.mntr().items()
                             if re.fullmatch(r"[\d.]+", v)} for m in e}

        def reset(m):
            assert harness.four_letter(m.port, "srst") == "Server stats reset.\n"
            figures = m.mntr()
            # No commit waits for the log of the observer, so its last fsync may end later.
            return None if m is e[3] and figures["zk_cnt_fsynctime"] != "0" else figures

        with timeouts.verdict():
            after = {m.mode(): harness.poll_until(lambda m=m: reset(m), what="no fsync is counted")
                     for m in e}
    leader, follower, observer = (values[mode] for mode in ("leader", "follower", "observer"))
    assert leader["zk_commit_count"] >= 50 and leader["zk_proposal_count"] >= 50
    assert leader["zk_diff_count"] + leader["zk_snap_count"] == 2
    assert leader["zk_cnt_leader_unavailable_time"] == leader["zk_cnt_unavailable_time"] == 1
    assert follower["zk_commit_count"] == observer["zk_commit_count"] == 0
    assert follower["zk_learner_proposal_received_count"] >= 50
    assert follower["zk_learner_commit_received_count"] >= 50
    assert observer["zk_learner_proposal_received_count"] == 0
    assert observer["zk_learner_commit_received_count"] >= 50
    assert follower["zk_cnt_follower_sync_time"] == observer["zk_cnt_observer_sync_time"] == 1
    for figures in after.values():
        for key in ("commit_count", "proposal_count", "diff_count", "looking_count",
                    "learner_commit_received_count", "cnt_unavailable_time", "cnt_election_time",
                    "cnt_fsynctime"):
            assert figures["zk_" + key] == "0", key
    assert after["leader"]["zk_max_proposal_size"] == "-1"


@pytest.mark.reeve_only("it has no such word")
def test_role_has_the_words_that_are_no_figures(make_ensemble):
    e = make_ensemble("RRRo")
    e.start(leader=2)
    text = dict(line.split("\t") for line in harness.four_letter(e[2].port, "role").splitlines())
    assert text["zk_server_state"] == "leader"
    assert text["zk_last_election_reason"] == "the server has started"
    for sid, role in ((1, "participant"), (3, "observer")):
        assert re.fullmatch(rf"127\.0\.0\.1:\d+ {role} synced 0x[0-9a-f]+",
                            text[f"zk_learner_{sid}"])
        assert e[2].mntr()[f"zk_learner_{sid}"] == "1"


# ---- the log ------------------------------------------------------------------------------------

@pytest.mark.reeve_only("it logs nothing of limits that only warn")
def test_a_quota_that_stays_exceeded_is_logged_once(make_server):
    server = make_server()
    with zk.Conn(server.port) as c:
        for path, data in (("/q", b""), ("/zookeeper/quota/q", b""),
                           ("/zookeeper/quota/q/zookeeper_limits", b"count=-1,bytes=3"),
                           ("/zookeeper/quota/q/zookeeper_stats", b"count=0,bytes=0")):
            c.create(path, data)
        for n in range(300):
            c.set("/q", b"%04d" % n)
    told = [line for line in server.stderr_text().splitlines() if "quota of /q" in line]
    assert len(told) == 1
    assert "bytes would be 4, the soft limit is 3" in told[0]


# ---- reeve status -------------------------------------------------------------------------------

def test_status_shows_a_migration_half_done(make_ensemble, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    e = make_ensemble("RAR", client_in_server_line=True)
    e.start()
    answer = reeve(e[1].hosts, "status")
    assert answer.code == OK, answer.out + answer.err
    rows = [line.split() for line in answer.lines[1:4]]
    assert [re.fullmatch(r"(\w+)-[\d.]+", row[3]).group(1) for row in rows] == [m.kind for m in e]
    assert answer.lines[4:] == ["Reeve runs on 2 of them, Apache's server on 1",
                                "in service, 3 of 3 servers serve, 3 voters"]
    servers = reeve(e[1].hosts, "status", "--json").json()["servers"]
    assert [s["program"] for s in servers] == [m.kind for m in e]
    assert [s["version"] for s in servers] == [m.golden_version for m in e]
    for width in (80, 60, 40):
        monkeypatch.setenv("COLUMNS", str(width))
        for words in (["status"], ["top", "--once", "-d", "0.2"]):
            table = reeve(e[1].hosts, *words).lines
            wide = [line for line in table if re.match(r"ID|\d", line) and len(line) > width]
            assert not wide, f"{width}: {wide}"
            assert all(m.mode() in "\n".join(table) for m in e)


def test_status_of_a_server_for_readers_only(make_ensemble, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    e = make_ensemble("RRR", client_in_server_line=True, config={"readonlymode.enabled": "true"})
    e.start()
    e[2].kill()
    e[3].kill()
    harness.poll_until(lambda: e[1].mode() == "read-only", 30, "readers are served")
    answer = reeve(",".join(m.hosts for m in e), "status")
    assert answer.code == NO
    assert re.search(rf"^1 +{e[1].hosts} +read-only ", answer.out, re.MULTILINE)
    assert answer.lines[-1].startswith("NO QUORUM, 1 of 3 servers serve, readers only")
    assert max(map(len, answer.lines)) <= 80


def test_status_of_servers_that_share_nothing(make_server):
    """A member that was started without its ensemble looks healthy by itself. The command shows the
    problem."""
    answer = reeve(f"{make_server().hosts},{make_server().hosts}", "status")
    assert "standalone servers share nothing: each has data of its own" in answer.lines


def test_status_where_srvr_is_not_allowed():
    """Apache before 3.4.10 and 3.5.3, and Reeve before 0.2, have whitelists that may exclude
    srvr."""
    with speaker({"mntr": "zk_version\t3.5.1-0, built on x\nzk_server_state\tstandalone\n"}) as at:
        answer = reeve(at, "status")
    assert answer.code == OK
    assert re.search(rf"^- +{at} +standalone +apache-3.5.1 +- +- ", answer.out, re.MULTILINE)
    with speaker({"ruok": "imok"}) as at:
        answer = reeve(at, "status", "-t", "500")
        whole = reeve(at, "status", "--json", "-t", "500").json()
    assert answer.code == NO
    assert "unknown: srvr is not executed because it is not in the whitelist" in answer.out
    assert answer.lines[-1] == "perhaps in service, 0 of 1 servers serve, 1 unknown"
    assert whole["quorum"] is None


# ---- reeve top ----------------------------------------------------------------------------------

def test_top_follows_the_size_of_its_terminal(make_server):
    t = Terminal("-s", make_server().hosts, "top", "-d", "0.2")
    for columns in (100, 50, 120):
        fcntl.ioctl(t.fd, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
        t.seen = ""
        t.read_until(r"(\033\[H\033\[J.*CLIENT.*){4}")
        frame = t.seen.split("\033[H\033[J")[-2]
        lines = [re.sub(r"\033\[\d*m", "", line) for line in frame.splitlines()]
        assert max(map(len, lines)) <= columns
        assert ("WATCHES" in frame) == (columns == 120)
    t.send("q")
    assert t.wait() == OK
