# SPDX-License-Identifier: Apache-2.0
"""A server that replaces Apache's in an operator's environment: the addresses that it serves,
signals, names that do not resolve, firewalls that drop idle connections."""
import ipaddress
import os
import pty
import signal
import subprocess
import time

import ensemble
import harness
import netns
import pytest
import timeouts
import zk

pytestmark = pytest.mark.reeve_only("these are promises of reeved's own")


# ---- where clients are served

IN_A_SPACE = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
WHY_NOT = netns.why_not()
needs_root = pytest.mark.skipif(WHY_NOT is not None, reason=str(WHY_NOT))


def listens(pid):
    """Returns {(address, port)} on which this process's network listens. IPv4 addresses in IPv6
    form become IPv4."""
    found = set()
    for name, width in (("tcp", 4), ("tcp6", 16)):
        with open(f"/proc/{pid}/net/{name}", encoding="ascii") as f:
            rows = [line.split() for line in f.readlines()[1:]]
        for row in (r for r in rows if r[3] == "0A"):
            host, port = row[1].split(":")
            words = [bytes.fromhex(host[i:i + 8])[::-1] for i in range(0, 2 * width, 8)]
            address = ipaddress.ip_address(b"".join(words))
            found.add((str(getattr(address, "ipv4_mapped", None) or address), int(port, 16)))
    return found


ADMIN = {("127.0.0.1", 8080), ("::1", 8080)}       # the admin server, where no line names another


@pytest.fixture
def place(make_server):
    """Returns place(lines, *args), which returns the open ports for clients of a server with this
    zoo.cfg, in a network of its own.

    The file has only dataDir and these lines. None: no file.
    """
    def start(lines, *args):
        server = make_server(start=False)
        path = os.path.join(server.dir, "zoo.cfg")
        if lines is not None:
            with open(path, "w", encoding="utf-8") as f:
                f.write("\n".join([f"dataDir={server.data_dir}", *lines]) + "\n")
        where = [path] if lines is not None else ["--data-dir", server.data_dir]
        server.command = lambda: [*IN_A_SPACE, harness.REEVE_BIN, *where, *args]
        server.start(wait=False)
        harness.poll_until(lambda: "Next: reeve" in server.stderr_text() or not server.alive(),
                           what=server.stderr_tail)
        start.said = server.stderr_text()
        ports = listens(server.pid)
        server.stop()
        assert ADMIN <= ports
        return ports - ADMIN

    return start


@needs_root
@pytest.mark.parametrize(("lines", "ports"), [
    # Apache 3.9.6 listens on the same addresses with these lines, except for ::1 in addition to
    # 127.0.0.1.
    (["clientPort=2181"], {("::", 2181)}),
    (["clientPort=2181", "clientPortAddress="], {("127.0.0.1", 2181), ("::1", 2181)}),
    (["clientPort=2181", "clientPortAddress=localhost"], {("127.0.0.1", 2181), ("::1", 2181)}),
    (["clientPort=2181", "clientPortAddress=[::1]"], {("::1", 2181)}),
    (["clientPort=2181", "clientPortAddress=127.0.0.3"], {("127.0.0.3", 2181)}),
    (["clientPort=2181", "secureClientPort=2281"], {("::", 2181)}),
    # Apache serves no clients in this case.
    ([], {("127.0.0.1", 2181)}),
])
def test_ports_by_zoo_cfg(place, lines, ports):
    assert place(lines) == ports
    if not lines:
        assert "clientPort is not set" in place.said


@needs_root
def test_ports_without_a_file(place):
    assert place(None) == {("127.0.0.1", 2181)}
    assert place(None, "--client-port", "2191") == {("127.0.0.1", 2191)}


def test_a_tls_port_alone_is_refused(make_server):
    """Without a certificate there is no TLS, and this port must not be served in plaintext."""
    server = make_server(start=False)
    server.config["secureClientPort"] = server.port
    path = server.write_config()
    with open(path, encoding="utf-8") as f:
        lines = [line for line in f if not line.startswith("clientPort")]
    with open(path, "w", encoding="utf-8") as f:
        f.writelines(lines)
    for more in ([], ["--check-config"]):
        done = subprocess.run([harness.REEVE_BIN, path, *more], capture_output=True, text=True,
                              timeout=20, check=False)
        assert done.returncode == 1
        assert "secureClientPort needs a certificate" in done.stderr
    assert not os.path.exists(server.version_dir)


# ---- signals

@pytest.mark.parametrize("name", ["HUP", "QUIT", "USR1", "USR2", "ALRM", "XFSZ"])
def test_signals_that_do_not_end_the_server(make_server, name):
    """A closed terminal and logrotate send HUP. Scripts that want a thread dump of a JVM send
    QUIT."""
    server = make_server()
    with zk.Conn(server.port) as conn:
        conn.create("/a")
        server.proc.send_signal(getattr(signal, "SIG" + name))
        conn.create("/b")
        server.proc.send_signal(getattr(signal, "SIG" + name))
        conn.create("/c")
    assert server.alive()
    if name in ("HUP", "QUIT"):
        assert f"SIG{name}" in server.stderr_text()


@pytest.mark.parametrize("name", ["TERM", "INT", "PWR"])
def test_signals_that_stop_the_server(make_server, name):
    server = make_server()
    server.proc.send_signal(getattr(signal, "SIG" + name))
    assert server.wait_exit() == 0
    assert f"SIG{name}" in server.stderr_text()


def test_hup_while_the_server_starts(make_server, tmp_path):
    """The shell that started the server may send the signal before the server is ready."""
    server = make_server(start=False)
    fifo = tmp_path / "held"
    os.mkfifo(fifo)
    # The configuration comes through a pipe, so the process is still at its beginning.
    path = server.write_config()
    with open(path, encoding="utf-8") as f:
        text = f.read()
    server.command = lambda: [harness.REEVE_BIN, str(fifo)]
    server.start(wait=False)
    with open(fifo, "w", encoding="utf-8") as f:
        server.proc.send_signal(signal.SIGHUP)
        f.write(text)
    server.wait_ready()


def test_closed_terminal(tmp_path):
    """The server keeps running when its terminal is closed. It gets SIGHUP, and stderr is gone."""
    port = harness.free_port()
    ours, theirs = pty.openpty()
    # setsid makes it the controlling terminal. When that closes, the process gets SIGHUP.
    with subprocess.Popen(["setsid", "--ctty", harness.REEVE_BIN, "--client-port", str(port),
                           "--data-dir", str(tmp_path / "data")],
                          stdin=theirs, stdout=theirs, stderr=theirs) as server:
        try:
            os.close(theirs)
            harness.poll_until(lambda: serves(port), what="the server is ready")
            os.close(ours)
            with zk.Conn(port) as conn:
                conn.create("/a")
            assert server.poll() is None
        finally:
            server.terminate()
        assert server.wait(harness.STOP_TIMEOUT_S) == 0


def serves(port, host="127.0.0.1"):
    try:
        return "Mode: " in harness.four_letter(port, "srvr", timeout_s=2, host=host)
    except OSError:
        return False


# ---- networks

@pytest.fixture
def machines(tmp_path):
    """Members with networks of their own, see netns.py."""
    made = []

    def make(members="RRR", **more):
        made.append(netns.Machines(tmp_path / f"e{len(made)}", members, **more))
        make.servers += made[-1].servers
        return made[-1]

    make.servers = []
    yield make
    try:
        for e in made:
            e.stop()
    finally:
        for e in made:
            e.close()


def connections(m, port):
    """Returns {(own port, other address, other port)} of its connections from or to such a port."""
    with open(f"/proc/{m.pid}/net/tcp", encoding="ascii") as f:
        rows = [line.split() for line in f.readlines()[1:]]
    found = set()
    for row in (r for r in rows if r[3] == "01"):
        (_, own), (host, other) = (end.split(":") for end in row[1:3])
        if port in (int(own, 16), int(other, 16)):
            found.add((int(own, 16), str(ipaddress.ip_address(bytes.fromhex(host)[::-1])),
                       int(other, 16)))
    return found


def forget(m, connection):
    """Drops its incoming packets, like a firewall that has forgotten the connection."""
    own, _, other = connection
    if "pref 100" not in subprocess.run(["ip", "-n", m.space, "rule"], capture_output=True,
                                        text=True, check=True).stdout:
        netns.ip("rule", "add", "pref", "100", "lookup", "local", netns=m.space)
        netns.ip("rule", "del", "pref", "0", netns=m.space)
        subprocess.run(["ip", "netns", "exec", m.space, "sysctl", "-qw",
                        "net.ipv4.tcp_early_demux=0"], check=True)
    netns.ip("rule", "add", "pref", "10", "ipproto", "tcp", "sport", str(other), "dport", str(own),
             "blackhole", netns=m.space)


@needs_root
def test_a_firewall_forgets_idle_connections(machines):
    """If votes are lost in a dead connection, they are sent again on another one."""
    e = machines("RRR", config={"cnxTimeout": 1000}).start(leader=3)
    ports = {m.election_port for m in e}
    for m, other in ((e[1], e[2]), (e[2], e[1])):
        between = {c for port in ports for c in connections(m, port) if c[1] == other.host}
        assert len(between) == 1
        forget(m, between.pop())
    e[3].kill()
    begin = time.monotonic()
    e.wait_leader([e[1], e[2]])
    e.wait_serving([e[1], e[2]])
    with timeouts.limit():
        assert time.monotonic() - begin < 15.0, e.words()
    e[3].start()
    e.wait_serving()


@needs_root
def test_names_that_nobody_answers_for(machines):
    """If the resolver does not answer, the last known addresses are used, and nobody waits for
    it."""
    e = machines("RRR", names=True)
    nobody = f"{e.net}.250"
    for m in e:
        conf = os.path.join(m.dir, "resolv.conf")
        with open(conf, "w", encoding="ascii") as f:
            f.write(f"nameserver {nobody}\noptions timeout:2 attempts:1\n")
        assert m.launcher[5] == "-c"
        m.launcher[6] = f'mount --bind "{conf}" /etc/resolv.conf && {m.launcher[6]}'
        netns.ip("neigh", "replace", nobody, "lladdr", netns.NOWHERE, "dev", m.device, "nud",
                 "permanent", netns=m.space)
    e.start(leader=3)
    for m in e:
        with open(m.hosts_file, "w", encoding="ascii") as f:
            f.write("127.0.0.1 localhost\n")
    e[3].kill()
    begin = time.monotonic()
    slowest = 0.0
    while not all(m.mode() in ("leader", "follower") for m in (e[1], e[2])):
        for m in (e[1], e[2]):
            asked = time.monotonic()
            assert harness.four_letter(m.port, "ruok", host=m.host) == "imok"
            slowest = max(slowest, time.monotonic() - asked)
        with timeouts.limit():
            assert time.monotonic() - begin < 30.0, e.words()
    # A server that waits for the resolver answers nothing for 2 s.
    with timeouts.limit():
        assert slowest < 1.8, f"a server answered nothing for {slowest:.1f} s"
    e[3].start()        # it cannot resolve its own name and keeps trying, while the others continue
    harness.poll_until(lambda: "n3" in e[3].stderr_text(), 30, e[3].stderr_tail)
    with ensemble.connect(e[1]) as c:
        c.create("/served")
    for m in e:
        e.write_hosts(m)
    e.wait_serving()


@needs_root
@pytest.mark.parametrize("on", [False, True])
def test_keepalive(machines, on):
    """tcpKeepAlive works for servers and clientTcpKeepAlive for clients. ss shows the timers."""
    e = machines("RRR", config={"tcpKeepAlive": on, "clientTcpKeepAlive": on}).start(leader=3)

    def sockets():
        return subprocess.check_output(["ip", "netns", "exec", e[3].space, "ss", "-Htno", "state",
                                        "established"], text=True)

    with ensemble.connect(e[3]):
        # There are two for elections, two for learners and one of a client.
        assert len(sockets().splitlines()) >= 5
        if on:  # a socket with unacknowledged data shows another timer
            harness.poll_until(lambda: sockets().count("keepalive") >= 3, 30, sockets)
        else:
            assert "keepalive" not in sockets()
