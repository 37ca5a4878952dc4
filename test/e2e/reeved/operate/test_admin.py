# SPDX-License-Identifier: Apache-2.0
"""The admin server over HTTP: its answers beside those of Apache's server, bad requests, ports."""
import concurrent.futures
import json
import os
import re
import socket
import time

import harness
import pytest
import timeouts
import zk
from admin_client import DIGEST, SETTINGS, Admin, restore

APACHE = "apache:3.9.6"


@pytest.fixture
def make_admin(make_server):
    def make(kind="reeve", **config):
        settings = {**SETTINGS, "admin.serverPort": harness.free_port(), **config}
        server = make_server(settings, kind=kind)
        return server, Admin(server)
    return make


def shape(value, key=None):
    """What must be equal: the names, their order, the types, and values that do not depend on time,
    machine or program."""
    if isinstance(value, dict):
        # Which empty lists with a time as their key are left depends on the moment.
        return [(re.sub(r"^\d+$", "N", k), shape(v, k)) for k, v in value.items()
                if v != [] or not k.isdigit()]
    if isinstance(value, list):
        return [shape(v) for v in value]
    varies = ("size", "time", "latency", "uptime", "port", "dir", "address", "established",
              "clients", "packets", "version", "zxid", "timestamp", "operation", "configuration",
              "session_id")
    if isinstance(value, (int, float)) and not isinstance(value, bool):
        return "number" if key is None or any(word in key for word in varies) else value
    return "text" if key and any(word in key for word in varies) else value


def use(server):
    """Something to report: nodes, ephemerals, watches, data."""
    c = zk.Conn(server.port)
    c.create("/a", b"data")
    c.create("/a/one \"\u00e9", b"", flags=1)
    c.get("/a", watch=True)
    c.exists("/missing", watch=True)
    return c


def test_answers_are_those_of_apache(make_admin):
    apache, theirs = make_admin(APACHE)
    reeve, ours = make_admin()
    with use(apache), use(reeve):
        links = theirs.get("/commands")[2]
        # Reeve has more commands.
        link = rb'<a href="/commands/(\w+)">\1</a>\n<br/>\n'
        listed = re.sub(link, lambda m: m[0] if m[0] in links else b"", ours.get("/commands")[2])
        assert listed == links
        names = re.findall(r'/commands/(\w+)"', links.decode())
        assert len(names) == 28
        # Resets come last. A name of Java's own properties exists nowhere else.
        names = [n for n in names if not n.endswith("_reset") and n != "system_properties"]
        names += ["cons", "mntr", "nosuch", "ruok/x", "stmk", "stmk?traceMask=x",
                  "stmk?traceMask=306", "stat_reset", "crst", "orst"]
        for name in names:
            status, expected = theirs.command(name)
            got_status, got = ours.command(name)
            assert got_status == status, name
            if name in ("monitor", "mntr"):
                assert list(got)[:2] == list(expected)[:2] == ["version", "server_state"]
                summary = re.compile(r"(avg|min|max|cnt|sum|p\d+)_")
                assert not {k for k in expected if not summary.match(k)} - set(got)
                assert all(isinstance(got[k], type(expected[k])) for k in expected if k in got)
            elif name == "server_stats":
                # Java does not define the order of the members of this object.
                assert list(got) == list(expected)
                assert set(got["server_stats"]) == set(expected["server_stats"])
            elif name in ("stats", "environment"):
                assert list(got) == list(expected)
            else:
                assert shape(got) == shape(expected), name


def test_metrics_are_those_of_apache(make_admin):
    """Names, types and quantiles as recorded, on a port of their own."""
    parser = pytest.importorskip("prometheus_client.parser")
    port = harness.free_port()
    server, admin = make_admin(**{
        "metricsProvider.className":
            "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
        "metricsProvider.httpPort": port, "metricsProvider.httpHost": "127.0.0.1"})
    with use(server):
        server.config["admin.serverPort"] = port
        status, headers, text = Admin(server).get("/metrics")
    assert status == 200 and headers["Content-Type"] == "text/plain; version=0.0.4; charset=utf-8"
    families = {f.name: f for f in parser.text_string_to_metric_families(text.decode())}
    with open(os.path.join(harness.GOLDEN, "metrics.txt"), encoding="utf-8") as file:
        recorded = [line.split() for line in file if not line.startswith("#")]
    assert len(recorded) > 150
    for name, kind, *more in recorded:
        if "leader" not in more:
            got = families[name.removesuffix("_total")]
            assert got.type == kind, name
            if not name.endswith("_per_namespace") and got.samples:
                quantiles = {s.labels["quantile"] for s in got.samples if "quantile" in s.labels}
                assert quantiles == set(more), name
    values = {s.name: s.value for f in families.values() for s in f.samples if not s.labels}
    assert values["znode_count"] == 7 and values["ephemerals_count"] == 1
    assert values["updatelatency_count"] == values["reeve_write_duration_seconds_count"] == 3
    assert Admin(server).get("/commands/ruok")[0] == 404
    assert admin.get("/metrics?name[]=znode_count")[2].count(b"# TYPE") == 1


def test_snapshots(make_admin):
    """A streamed snapshot is a file with which another server starts."""
    server, admin = make_admin(**{"admin.rateLimiterIntervalInMS": 0})
    with zk.Conn(server.port) as c:
        for i in range(300):
            c.create(f"/n{i}", b"x" * 5000)
    assert admin.get("/commands/snapshot")[0] == 401
    assert admin.get("/commands/snapshot", {"Authorization": "digest"})[0] == 401
    status, headers, body = admin.get("/commands/snapshot", DIGEST)
    assert status == 200 and headers["Content-Type"] == "application/octet-stream"
    assert int(headers["snapshot_size"]) == len(body) > 300 * 5000
    status, again, answer = admin.get("/commands/snapshot?streaming=false", DIGEST)
    assert status == 200 and json.loads(answer) == {"command": "snapshot", "error": None}
    other, _ = make_admin()
    other.stop()
    for path in other.snapshot_files() + other.log_files():
        os.remove(path)
    name = f"{other.version_dir}/snapshot.{int(headers['last_zxid'], 16):x}"
    with open(name, "wb") as file:
        file.write(body)
    other.config["snapshot.trust.empty"] = "true"
    other.start()
    with zk.Conn(other.port) as c:
        assert len(c.children("/")) == 301
        c.set_acl("/", [(1, "world", "anyone")])
    other_admin = Admin(other)
    assert other_admin.get("/commands/snapshot", DIGEST)[0] == 403
    assert again["last_zxid"] == headers["last_zxid"]


def test_restore(make_admin):
    """A running server takes the state of a snapshot, and a start finds the same."""
    server, admin = make_admin(**{"admin.rateLimiterIntervalInMS": 0})
    with zk.Conn(server.port) as c:
        for i in range(100):
            c.create(f"/n{i}", b"x" * 50000)  # more than is kept in memory of a request
        snapshot = admin.get("/commands/snapshot", DIGEST)[2]
        assert len(snapshot) > 4 << 20
        c.delete("/n1")
        c.create("/later", b"")
        zxid = int(server.srvr()["Zxid"], 16)
        assert admin.get("/commands/restore", {}, "POST", snapshot[:10])[0] == 401
        assert admin.get("/commands/restore", DIGEST)[0] == 405
        for bad in (b"", b"abc", snapshot[:-20], snapshot[:3000] + b"?" + snapshot[3001:]):
            assert restore(admin, bad) == (500, {"command": "restore", "error": None})
        c.create("/still-here", b"")
    connected = zk.Conn(server.port)
    status, answer = restore(admin, snapshot)
    with pytest.raises(zk.Closed):
        connected.children("/")
    assert status == 200 and list(answer) == ["last_zxid", "command", "error"]
    assert answer["last_zxid"] > zxid
    for again in (False, True):
        if again:
            server.restart()
        with zk.Conn(server.port, last_zxid=zxid) as c:
            assert len(c.children("/")) == 101
            assert c.get("/n1")[0] == b"x" * 50000
            c.create(f"/new{again}", b"")
            c.delete(f"/new{again}")


def test_snapshots_of_apache_and_for_apache(make_admin):
    apache, theirs = make_admin(APACHE)
    reeve, ours = make_admin(**{"serializeLastProcessedZxid.enabled": "true"})
    for server, data in ((apache, b"from Apache"), (reeve, b"from Reeve")):
        with zk.Conn(server.port) as c:
            c.create("/made", data)
    from_apache = theirs.get("/commands/snapshot", DIGEST)[2]
    from_reeve = ours.get("/commands/snapshot", DIGEST)[2]
    assert restore(ours, from_apache)[0] == restore(theirs, from_reeve)[0] == 200
    for server, data in ((reeve, b"from Apache"), (apache, b"from Reeve")):
        with zk.Conn(server.port) as c:
            assert c.get("/made")[0] == data


def test_two_servers_with_the_same_port(make_admin):
    """The second one warns and serves its clients."""
    first, admin = make_admin()
    second, _ = make_admin(**{"admin.serverPort": admin.port})
    assert f"the admin server does not run: localhost:{admin.port}: in use" in second.stderr_text()
    assert "Mode: standalone" in harness.four_letter(second.port, "srvr")
    assert admin.command("conf")[1]["client_port"] == first.port


def raw(port, data, timeout_s=15):
    with socket.create_connection(("127.0.0.1", port), timeout=timeout_s) as s:
        s.sendall(data)
        return harness.read_to_eof(s)


@pytest.mark.parametrize("data, status", [
    (b"GET / HTTP/1.1\r\n\r\n", 400),
    (b"GET /%zz HTTP/1.1\r\nHost: a\r\n\r\n", 400),
    (b"GET /" + b"a" * 20000 + b" HTTP/1.1\r\nHost: a\r\n\r\n", 414),
    (b"GET / HTTP/1.1\r\nHost: a\r\nCookie: " + b"a" * 20000 + b"\r\n\r\n", 431),
    (b"TRACE / HTTP/1.1\r\nHost: a\r\n\r\n", 405),
    (b"DELETE /commands/ruok HTTP/1.1\r\nHost: a\r\n\r\n", 405),
    (b"POST /commands/ruok HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n", 405),
    (b"POST /commands/ruok HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999999\r\n\r\n", 413),
    (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\n\n", 400),
])
@harness.best_of_three
def test_bad_requests(shared_admin, data, status):
    began = time.monotonic()
    answer = raw(shared_admin.port, data)
    assert answer.startswith(b"HTTP/1.1 %d " % status), answer[:100]
    with timeouts.limit():
        assert time.monotonic() - began < 5


@pytest.fixture(scope="module")
def shared_admin(tmp_path_factory):
    config = {**SETTINGS, "admin.serverPort": harness.free_port()}
    server = harness.Server("reeve", tmp_path_factory.mktemp("admin"), config)
    server.start()
    admin = Admin(server)
    admin.server = server
    yield admin
    server.stop()


def test_many_connections(shared_admin):
    """Clients are served while many HTTP connections are open and say nothing or only a part."""
    sockets = []
    try:
        for i in range(600):
            s = socket.create_connection(("127.0.0.1", shared_admin.port))
            s.sendall(b"GET / HT" if i % 2 else b"\n")
            sockets.append(s)
        assert shared_admin.command("ruok") == (200, {"command": "ruok", "error": None})
        with zk.Conn(shared_admin.server.port) as c:
            c.create("/busy", b"")
        assert "Mode: " in harness.four_letter(shared_admin.server.port, "srvr")
    finally:
        for s in sockets:
            s.close()


def test_requests_at_the_same_time(shared_admin):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        got = list(pool.map(lambda _: shared_admin.command("stats")[0], range(100)))
    assert got == [200] * 100
