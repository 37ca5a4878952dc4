# SPDX-License-Identifier: Apache-2.0
"""What other users of a machine get from a server: over HTTP, and from its files."""
import http.client
import json
import os
import pathlib
import re
import ssl
import subprocess

import harness
import pytest
import reconfig
import zk
from admin_client import DIGEST, Admin
from certificates import Authority

PACKAGING = pathlib.Path(__file__).parents[4] / "packaging"
HOSTS = ["localhost", "127.0.0.1"]
BY_ADDRESS = {"Authorization": "ip"}


@pytest.fixture(name="start")
def start_with_admin(make_server):
    def start(settings=None):
        server = make_server({"admin.enableServer": "true", "admin.rateLimiterIntervalInMS": 0,
                              "admin.serverPort": harness.free_port(), **(settings or {})})
        return server, Admin(server)
    return start


def https_status(port, path, authority, cert, headers=None):
    """The status of a request with TLS, or None if the server refuses the connection."""
    tls = ssl.create_default_context(cafile=authority.trust)
    if cert:
        tls.load_cert_chain(cert)
    conn = http.client.HTTPSConnection("127.0.0.1", port, timeout=20, context=tls)
    try:
        conn.request("GET", path, headers=headers or {})
        return conn.getresponse().status
    except (ssl.SSLError, ConnectionError):
        return None
    finally:
        conn.close()


@pytest.mark.parametrize("file", ["zoo.cfg", "kubernetes/reeve.yaml"])
def test_the_packaged_configuration_is_closed(start, file):
    text = (PACKAGING / file).read_text()
    settings = dict(re.findall(r"^ *(admin\.\S+)=(\S+)$", text, re.MULTILINE))
    _, admin = start(settings)
    for name in ("snapshot", "snap", "dump", "watches", "wchp"):
        assert admin.get(f"/commands/{name}", BY_ADDRESS)[0] == 503, name
    for name in ("restore", "drain", "resign", "transfer?to=1"):
        assert admin.get(f"/commands/{name}", BY_ADDRESS, "POST", b"")[0] == 503, name
    assert admin.command("mntr")[0] == admin.get("/readyz")[0] == 200


def test_files_are_closed_to_others_whatever_the_umask(start, tmp_path):
    before = os.umask(0)
    try:
        server, admin = start()
        with zk.Conn(server.port) as c:
            c.create("/a", b"secret")
        assert admin.get("/commands/snapshot", DIGEST)[0] == 200
        shell = os.path.join(os.path.dirname(harness.REEVE_BIN), "reeve")
        subprocess.run([shell, "-s", f"127.0.0.1:{server.port}", "export", "/a", tmp_path / "a"],
                       check=True)
    finally:
        os.umask(before)
    folder = pathlib.Path(server.version_dir)
    assert server.snapshot_files() and server.log_files()
    assert [p for p in (tmp_path / "a", folder, *folder.iterdir()) if p.stat().st_mode & 7] == []


def test_a_reconfiguration_does_not_open_zoo_cfg(make_ensemble):
    e = make_ensemble("RRR", client_in_server_line=True, config=reconfig.CONFIG)
    modes = {1: 0o600, 2: 0o640}
    for sid, mode in modes.items():
        e[sid].write_config()
        os.chmod(e[sid].cfg_path, mode)
    e.start(leader=3)
    for sid, mode in modes.items():
        path = e[sid].cfg_path
        harness.poll_until(lambda p=path: "dynamicConfigFile" in pathlib.Path(p).read_text(), 20,
                           e.words)
        assert os.stat(path).st_mode & ~mode & 0o777 == 0
        assert os.stat(path + ".bak").st_mode & ~mode & 0o777 == 0


def test_busy_paths_obey_acls(start):
    server, admin = start()
    with zk.Conn(server.port) as c:
        c.auth("digest", b"a:b")
        c.create("/closed", acls=[(31, "auth", "")])
        c.create("/closed/name")

        def busy(headers):
            for _ in range(50):
                c.exists("/closed/name")
            status = json.loads(admin.get("/console/api/status", headers)[2])
            return [p["name"] for p in status["paths"]]

        harness.poll_until(lambda: "/closed/name" in busy(DIGEST), 20, server.stderr_tail)
        assert "/closed/name" not in busy({})


def test_a_command_with_too_long_a_response_is_refused(start):
    server, admin = start()
    parent = "/" + "p" * 500000
    with zk.Conn(server.port) as c:
        c.create(parent)
        for i in range(70):
            c.create(f"{parent}/{i}", flags=1)
            c.exists(f"{parent}/{i}", watch=True)
        for name in ("dump", "watches", "watches_by_path"):
            status, response = admin.command(name)
            assert status == 503 and "32 MB" in response["error"]
    assert admin.command("ruok")[0] == 200


def test_x509(start, tmp_path):
    """The handshake uses the trust store of the servers, and the identity that of the clients."""
    servers, clients = Authority(tmp_path, "servers"), Authority(tmp_path, "clients")
    both = tmp_path / "both.pem"
    both.write_text("".join(pathlib.Path(a.trust).read_text() for a in (servers, clients)))
    key = servers.issue("server", HOSTS)
    server, admin = start({
        "secureClientPort": harness.free_port(), "secureClientPortAddress": "127.0.0.1",
        "ssl.keyStore.location": key, "ssl.trustStore.location": clients.trust,
        "ssl.quorum.keyStore.location": key, "ssl.quorum.trustStore.location": both,
        "admin.portUnification": "true", "admin.needClientAuth": "true",
        "X509AuthenticationProvider.superUser": "CN=root,O=Reeve tests"})
    with zk.Conn(server.port) as c:
        c.set_acl("/", [(31, "x509", "CN=app,O=Reeve tests")])
    x509 = {"Authorization": "x509"}
    for issuer, name, status in ((clients, "app", 200), (clients, "root", 200),
                                 (clients, "other", 403), (servers, "app", 401),
                                 (servers, "root", 401)):
        cert = issuer.issue(name)
        assert https_status(admin.port, "/commands/snapshot", servers, cert, x509) == status, name
    assert admin.get("/commands/snapshot", x509)[0] == 401


@pytest.mark.parametrize("unified", [False, True])
def test_metrics_with_tls(start, tmp_path, unified):
    ca, other = Authority(tmp_path), Authority(tmp_path, "other")
    port = harness.free_port()
    server, _ = start({
        "metricsProvider.className":
            "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
        "metricsProvider.httpHost": "127.0.0.1", "metricsProvider.httpsPort": port,
        "metricsProvider.ssl.keyStore.location": ca.issue("server", HOSTS),
        "metricsProvider.ssl.trustStore.location": ca.trust,
        **({"metricsProvider.httpPort": port} if unified else {})})
    client = ca.issue("prometheus")
    assert https_status(port, "/metrics", ca, client) == 200
    assert https_status(port, "/commands/ruok", ca, client) == 404
    assert https_status(port, "/metrics", ca, None) is None
    assert https_status(port, "/metrics", ca, other.issue("stranger")) is None
    assert ("znode_count" in harness.four_letter(port, b"GET /metrics HTTP/1.0\r\n\r\n")) == unified
    assert "the port for metrics:" not in server.stderr_text()
