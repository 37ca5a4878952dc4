# SPDX-License-Identifier: Apache-2.0
"""Certificates that expire, and new ones that the nodes would refuse."""
import json
import pathlib
import re
import shutil
import socket
import ssl
import time

import kshell
import pytest
from certificates import Authority, in_one_line
from cluster import Cluster
from cryptography.x509.oid import ExtendedKeyUsageOID
from harness import free_port
from metrics_port import get

HOSTS = ["127.0.0.1"]
EXPIRY = "reeve_broker_certificate_expiry_timestamp_seconds"
SERVER, CLIENT = ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH


def secured(directory, roles):
    """Nodes show each other certificates. Each has its own files, which CLIENT uses, too."""
    c = Cluster(directory, roles, {
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENT:SSL,NODES:SSL,CONTROLLER:SSL",
        "inter.broker.listener.name": "NODES", "ssl.principal.mapping.rules": "RULE:^.*$/node/",
        "super.users": "User:node",
        "listener.name.nodes.ssl.client.auth": "required",
        "listener.name.controller.ssl.client.auth": "required"})
    c.authority = Authority(directory / "ca")
    for node in c.nodes:
        node.key_store = c.authority.issue(f"node{node.id}", HOSTS)
        node.trust_store = shutil.copy(c.authority.trust, directory / f"trust{node.id}.pem")
        node.client_port = free_port()
        node.properties.update({"ssl.keystore.location": node.key_store,
                                "ssl.truststore.location": node.trust_store,
                                "metrics.listener": f"http://127.0.0.1:{free_port()}"})
        if node in c.brokers:
            node.properties["listeners"] += (f",CLIENT://127.0.0.1:{node.client_port},"
                                             f"NODES://127.0.0.1:{free_port()}")
    return c


def status(c):
    return json.loads(kshell.Shell(c.addresses).run("status", "--json").stdout)


def findings(c, kind):
    return [(f["severity"], f["text"]) for f in status(c)["findings"] if f["kind"] == kind]


def sample(node, series):
    page = get(node.properties["metrics.listener"], "/metrics")[1]
    return float(re.search(rf"(?m)^{re.escape(series)} (.*)", page)[1])


def served(node):
    """The certificate that a client gets."""
    return ssl.get_server_certificate(("127.0.0.1", node.client_port))


def join(to, *paths):
    text = "".join(pathlib.Path(path).read_text(encoding="ascii") for path in paths)
    pathlib.Path(to).write_text(text, encoding="ascii")


def unusable(c, tmp_path):
    """Certificates, and a word of the reason why nodes refuse them."""
    return [(c.authority.issue("server", HOSTS, uses=[SERVER]), "usage|purpose"),
            (c.authority.issue("client", HOSTS, uses=[CLIENT]), "usage|purpose"),
            (Authority(tmp_path / "other", "other").issue("stranger", HOSTS), "trust"),
            (c.authority.issue("misnamed", ["elsewhere.example"]), "elsewhere.example")]


def test_check_config_finds_what_the_nodes_would_refuse(tmp_path):
    with secured(tmp_path, ["controller", "controller", "broker"]) as c:
        for node in c.nodes[1:]:
            assert node.command("--check-config").returncode == 0
            for node.properties["ssl.keystore.location"], reason in unusable(c, tmp_path):
                done = node.command("--check-config")
                assert done.returncode, reason
                assert re.search(f"cannot connect the nodes: .*({reason})", done.stderr), done


def test_a_node_keeps_its_certificate_until_the_new_one_is_usable(tmp_path):
    with secured(tmp_path, ["controller", "broker"]) as c:
        controller, broker = c.start().nodes
        before = served(broker)
        shutil.copy(unusable(c, tmp_path)[0][0], broker.key_store)
        c.wait(lambda: broker.log(0).count("the former ones stay") == 2, "both listeners refuse")
        assert status(c)["verdict"] == "degraded"

        other = Authority(tmp_path / "new", "new")
        for node in c.nodes:
            shutil.copy(other.issue("renewed", HOSTS), node.key_store)
        c.wait(lambda: broker.log(0).count("the former ones stay") == 4, "both refuse again")
        c.wait(lambda: "the former ones stay" in controller.log(0), "the controller refuses")
        assert "not in the trust store" in findings(c, "certificate_refused")[0][1]
        assert served(broker) == before

        for node in c.nodes:  # the change of the issuer was only out of order
            join(node.trust_store, c.authority.trust, other.trust)
        c.wait(lambda: served(broker) != before and not findings(c, "certificate_refused"), "taken")


def test_what_expires_is_a_finding_a_gauge_and_an_event(tmp_path):
    with secured(tmp_path, ["controller", "broker"]) as c:
        controller, broker = c.nodes
        c.authority.issue("node1", HOSTS, days=(-1, 20))
        c.authority.intermediate("middle", days=(-300, 2)).issue("node2", HOSTS)
        join(broker.key_store, broker.key_store, tmp_path / "ca/middle.pem")
        join(broker.trust_store, c.authority.trust, Authority(tmp_path, "ends", (-1, 9)).trust,
             Authority(tmp_path, "forgotten", (-900, -99)).trust)
        c.start()
        (severity, text), = findings(c, "certificate_expires")
        assert (severity, "CN=middle" in text) == ("degraded", True)
        (severity, text), = findings(c, "issuer_expires")
        assert (severity, "CN=ends" in text) == ("notice", True)
        c.wait(lambda: "controller 1" in str(findings(c, "controller_certificate")), "it tells")

        for node, listener, store, days in ((controller, "CONTROLLER", "key", 20),
                                            (broker, "CONTROLLER", "key", 2),
                                            (broker, "CLIENT", "trust", 9)):
            assert sample(node, f'{EXPIRY}{{listener="{listener}",store="{store}",}}') == \
                pytest.approx(time.time() + days * 86400, abs=600)
        for node, level in (controller, 1), (broker, 2):
            assert sample(node, 'reeve_broker_finding{kind="certificate_expires",}') == level
            assert node.log(0).count("[finding_began] certificate_expires: ") == 1

        failed = sample(broker, "reeve_broker_failed_handshakes_total")
        socket.create_connection(("127.0.0.1", broker.client_port)).close()  # a health check
        with socket.create_connection(("127.0.0.1", broker.client_port)) as plain, \
                pytest.raises(ssl.SSLError):
            ssl.create_default_context().wrap_socket(plain, server_hostname="127.0.0.1")
        c.wait(lambda: sample(broker, "reeve_broker_failed_handshakes_total") == failed + 1, "one")


def test_the_certificate_of_a_link_expires(tmp_path):
    with secured(tmp_path / "source", ["broker,controller"]) as source, \
            Cluster(tmp_path / "target", ["broker,controller"]) as target:
        own = source.authority.issue("link", days=(-1, 5))
        (tmp_path / "link.properties").write_text(
            "security.protocol=SSL\nssl.truststore.type=PEM\nssl.keystore.type=PEM\n"
            f"ssl.truststore.certificates={in_one_line(source.authority.trust, 'CERTIFICATE')}\n"
            f"ssl.keystore.key={in_one_line(own, 'KEY')}\n"
            f"ssl.keystore.certificate.chain={in_one_line(own, 'CERTIFICATE')}\n")
        target.set({"password.encoder.secret": "secret"})
        address = f"127.0.0.1:{source.start().nodes[0].client_port}"
        kshell.Shell(target.start().addresses).ok(
            "link", "create", "east", "--from", address, "--topics", "none",
            "--source-config", tmp_path / "link.properties")
        (_, text), = target.wait(lambda: findings(target, "certificate_expires"), "a finding")
        assert re.search("CN=link.* of the link east expires", text)
