# SPDX-License-Identifier: Apache-2.0
"""Key stores and trust stores that AlterConfigs changes while the broker runs."""
import contextlib
import os
import socket
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor

import kwire
import pytest
from administer import placed_topic
from brokers import Broker, kcat
from certificates import Authority, in_one_line, name_of
from cluster import Cluster
from harness import free_port, poll_until
from kafka_java import RELEASE_4, java

BROKER, SET, DELETE = 4, 0, 1
HOSTS = ["127.0.0.1", "localhost"]
LOCATION, TRUST = "ssl.keystore.location", "ssl.truststore.location"


@pytest.fixture
def ca(tmp_path):
    a = Authority(tmp_path / "ca")
    a.first = renewed(a, "first")
    return a


def renewed(ca, file, **options):
    return ca.issue(file, **{"hosts": HOSTS, "subject": name_of("server"), **options})


def connect(port, ca, own=None):
    context = ssl.create_default_context(cafile=ca.trust)
    if own:
        context.load_cert_chain(own)
    conn = kwire.Conn(port)
    conn.socket = context.wrap_socket(conn.socket, server_hostname="127.0.0.1")
    return conn


def shown(port, ca):
    """The certificate that a new connection gets."""
    with contextlib.closing(connect(port, ca, ca.first)) as conn:
        return conn.socket.getpeercert(binary_form=True)


def certificate_in(path):
    with open(path, encoding="ascii") as file:
        return ssl.PEM_cert_to_DER_cert("-----BEGIN CERT" + file.read().split("-----BEGIN CERT")[1])


def await_certificate(b, port, ca, path):
    poll_until(lambda: shown(port, ca) == certificate_in(path), 10, b.log, every_s=0.01)


def alter(b, listener, values, name="0", only=False):
    """Returns the message of a refusal, or "". A value of None deletes its key."""
    configs = [{"name": f"listener.name.{listener}.{key}" if listener else key, "value": value,
                "config_operation": DELETE if value is None else SET}
               for key, value in values.items()]
    with kwire.Conn(b.port) as conn:
        result = conn.ask("incremental_alter_configs", 1, {"validate_only": only, "resources": [
            {"resource_type": BROKER, "resource_name": name, "configs": configs}]})["responses"][0]
    assert bool(result["error_code"]) == bool(result["error_message"])
    return result["error_message"] or ""


def as_pem(path):
    return {"ssl.keystore.key": in_one_line(path, "PRIVATE"),
            "ssl.keystore.certificate.chain": in_one_line(path, "CERT")}


@contextlib.contextmanager
def serving(folder, ca, **more):
    """The listeners INNER and OUTER have the same settings."""
    b = Broker(folder / "broker", ssl_keystore_location=ca.first, ssl_truststore_location=ca.trust,
               ssl_client_auth="required", inter_broker_listener_name="INNER", broker_id=0,
               listener_security_protocol_map="PLAINTEXT:PLAINTEXT,INNER:SSL,OUTER:SSL", **more)
    b.inner, b.outer = free_port(), free_port()
    b.settings["listeners"] = (f"PLAINTEXT://{b.address},INNER://127.0.0.1:{b.inner},"
                               f"OUTER://127.0.0.1:{b.outer}")
    try:
        yield b.start()
        b.stop()
        assert "-secret" not in b.log(0) and "PRIVATE" not in b.log(0)
    finally:
        b.kill()


def test_one_listener_changes(tmp_path, ca):
    second = renewed(ca, "second", hosts=[*HOSTS, "more.example"], password="key-secret")
    with serving(tmp_path, ca) as b, contextlib.closing(connect(b.outer, ca, ca.first)) as old:
        values = {LOCATION: second, "ssl.key.password": "key-secret", "ssl.keystore.type": "PEM"}
        assert alter(b, "outer", values, only=True) == ""
        assert shown(b.outer, ca) == certificate_in(ca.first)
        assert alter(b, "outer", values) == ""
        assert shown(b.outer, ca) == certificate_in(second)
        assert shown(b.inner, ca) == certificate_in(ca.first)
        described = old.ask("describe_configs", 4, {"include_synonyms": True, "resources": [
            {"resource_type": BROKER, "resource_name": "0", "configuration_keys": None}]})
        assert second in str(described) and "-secret" not in str(described)

        renewed(ca, "second", hosts=[*HOSTS, "more.example"], password="key-secret")
        assert alter(b, "outer", {LOCATION: second}) == ""
        assert shown(b.outer, ca) == certificate_in(second)
        b.restart(kill=True)
        assert shown(b.outer, ca) == certificate_in(second)
        os.rename(second, second + ".away")
        b.restart().wait_logged("listener OUTER cannot use the stores that were set at run time")
        os.rename(second + ".away", second)
        assert alter(b, "outer", {LOCATION: second}) == ""
        assert shown(b.outer, ca) == certificate_in(second)

        assert "more.example" in alter(b, "outer", dict.fromkeys(values))
        third = renewed(ca, "third", hosts=[*HOSTS, "more.example"])
        assert "both" in alter(b, "outer", as_pem(third))
        assert alter(b, "outer", dict.fromkeys(values) | as_pem(third)) == ""
        await_certificate(b, b.outer, ca, third)
        assert "no effect" not in b.log(0)


def test_refusals(tmp_path, ca):
    other, good = Authority(tmp_path / "other", "other"), renewed(ca, "good")
    os.mkfifo(tmp_path / "pipe")
    with serving(tmp_path, ca) as b:
        for listener, values, says in [
            ("outer", {LOCATION: "/none/a.pem"}, "No such file"),
            ("outer", {LOCATION: str(tmp_path / "pipe")}, "is not a file"),
            ("outer", {LOCATION: ca.trust}, "private key"),
            ("outer", {LOCATION: renewed(ca, "a", kind="p12", password="a-secret"),
                       "ssl.keystore.password": "b-secret"}, "password"),
            ("outer", {LOCATION: renewed(ca, "b", days=(-9, -1))}, "has expired"),
            ("outer", {LOCATION: ca.issue("c", hosts=HOSTS)}, "ssl.allow.dn.changes"),
            ("outer", {LOCATION: renewed(ca, "d", hosts=HOSTS[:1])}, "name DNS:localhost"),
            ("outer", {LOCATION: ""}, "cannot be removed"),
            ("outer", {TRUST: ""}, "cannot be removed"),
            ("outer", {"ssl.keystore.key": in_one_line(good, "PRIVATE")}, "need each other"),
            ("outer", as_pem(good) | {"ssl.keystore.key": "my-secret"}, "private key"),
            ("outer", {"ssl.truststore.certificates": "none"}, "ssl.truststore.certificates"),
            ("outer", {LOCATION: good, "ssl.client.auth": "none"}, "only be set in server.prop"),
            ("inner", {LOCATION: renewed(other, "e")}, "could not connect"),
            ("inner", {TRUST: other.trust}, "could not connect"),
            ("plaintext", {LOCATION: good}, "no such listener with TLS"),
            ("", {LOCATION: good}, "listener.name.NAME."),
        ]:
            said = alter(b, listener, values)
            assert says in said and "-secret" not in said, (values, said)
        assert "one broker" in alter(b, "outer", {LOCATION: good}, name="")
        assert shown(b.outer, ca) == shown(b.inner, ca) == certificate_in(ca.first)


def test_a_store_is_described_as_changeable(tmp_path, ca):
    """A console offers to edit only such keys. Kafka calls them read-only."""
    with serving(tmp_path, ca) as b:
        assert alter(b, "outer", {LOCATION: renewed(ca, "second")}) == ""
        (result,) = kwire.ask(b.port, "describe_configs", 4, resources=[
            {"resource_type": BROKER, "resource_name": "0",
             "configuration_keys": [f"listener.name.outer.{LOCATION}"]}])["results"]
        assert [c["read_only"] for c in result["configs"]] == [False]


def admits(port, ca, own):
    try:
        with contextlib.closing(connect(port, ca, own)) as conn:
            return conn.ask("api_versions", 0, {})["error_code"] == 0
    except (ssl.SSLError, ConnectionError, kwire.Closed):
        return False


def test_another_issuer_of_clients_and_other_names(tmp_path, ca):
    other = Authority(tmp_path / "other", "other")
    client, renamed = other.issue("client"), ca.issue("renamed", hosts=HOSTS[:1])
    with serving(tmp_path, ca, ssl_allow_dn_changes="true", ssl_allow_san_changes="true") as b:
        assert not admits(b.outer, ca, client)
        assert alter(b, "outer", {"ssl.truststore.certificates": in_one_line(other.trust, "CERT"),
                                  LOCATION: renamed}) == ""
        poll_until(lambda: admits(b.outer, ca, client), 10, b.log)
        assert not admits(b.outer, ca, ca.first) and admits(b.inner, ca, ca.first)
        assert alter(b, "outer", {"ssl.truststore.certificates": None, LOCATION: None}) == ""
        poll_until(lambda: admits(b.outer, ca, ca.first), 10, b.log)


def test_no_handshake_with_the_former_stores_after_a_restart(tmp_path, ca, make_server):
    """The client connects as soon as the port is open, which is before the metadata are read."""
    zk, second = make_server({"tickTime": 500}), renewed(ca, "second")
    context = ssl.create_default_context(cafile=ca.trust)
    context.load_cert_chain(ca.first)

    def first_shown():
        with contextlib.suppress(ConnectionRefusedError), context.wrap_socket(
                socket.create_connection(("127.0.0.1", b.outer), 30),
                server_hostname="127.0.0.1") as conn:
            return conn.getpeercert(binary_form=True)
        return None

    with serving(tmp_path, ca, zookeeper=zk.hosts) as b, ThreadPoolExecutor() as pool:
        assert alter(b, "outer", {LOCATION: second}) == ""
        b.kill()
        early = pool.submit(poll_until, first_shown, 10, b.log, every_s=0)
        b.start()
        assert early.result() == certificate_in(second)


def test_keys_of_a_listener_that_is_gone_can_be_written_back(tmp_path, ca):
    """kafka-configs before 4.0 sends all stored keys with each change."""
    with serving(tmp_path, ca) as b:
        for name in ("", "0"):
            assert alter(b, "outer", {LOCATION: ca.first}, name) == ""
        b.settings["listeners"] = b.settings["listeners"].rpartition(",")[0]
        b.restart()
        values = {f"listener.name.outer.{LOCATION}": ca.first, "log.retention.ms": "100000000"}
        for name in ("", "0"):
            assert alter(b, "", values, name) == ""
            assert "no such listener" in alter(b, "outer", {TRUST: ca.trust}, name)


def test_secrets_in_an_external_service(tmp_path, ca, make_server):
    zk, second = make_server({"tickTime": 500}), renewed(ca, "second", password="key-secret")
    values = {LOCATION: second, "ssl.key.password": "key-secret"}
    with serving(tmp_path, ca, zookeeper=zk.hosts) as b:
        assert "set password.encoder.secret" in alter(b, "outer", values)
        b.settings["password.encoder.secret"] = "first-secret"
        b.restart()
        assert alter(b, "outer", values) == ""
        await_certificate(b, b.outer, ca, second)
        stored = subprocess.check_output(
            [os.path.join(os.path.dirname(b.process.args[0]), "reeve"), "--server", zk.hosts, "get",
             "/config/brokers/0"], text=True)
        assert "encryptedPassword:" in stored and "-secret" not in stored
        b.settings["password.encoder.secret"] = "second-secret"
        b.restart()
        b.wait_logged("the stored ssl.key.password cannot be decrypted")
        assert shown(b.outer, ca) == certificate_in(ca.first)
        b.settings["password.encoder.old.secret"] = "first-secret"
        b.restart()
        await_certificate(b, b.outer, ca, second)


def test_nodes_move_to_another_issuer(tmp_path, ca):
    """Trust both issuers, change the certificates, and trust only the new one. Node 2 then restarts
    with the new files, and node 1 must reach it with the stores that it got at run time."""
    other = Authority(tmp_path / "other", "other")
    other.first = renewed(other, "first")
    both = in_one_line(ca.trust, "CERT") + in_one_line(other.trust, "CERT")
    with Cluster(tmp_path, ["broker,controller", "broker"], {
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL,INNER:SSL",
            "inter.broker.listener.name": "INNER", LOCATION: ca.first, TRUST: ca.trust,
            "ssl.client.auth": "required", "min.insync.replicas": 2}) as c:
        for node in c.nodes:
            node.properties["listeners"] += f",INNER://127.0.0.1:{free_port()}"
        one, two = c.start().nodes
        steps = [{"ssl.truststore.certificates": both}, as_pem(other.first),
                 {"ssl.truststore.certificates": None, TRUST: other.trust}]
        for done, values in enumerate(steps, 1):
            for node in c.nodes:
                for listener in ("inner", "controller"):
                    assert alter(node, listener, values, name=str(node.id)) == ""
                poll_until(lambda n=node, d=done: n.log(0).count("certificates again") == 2 * d, 10,
                           c.logs)
        assert shown(one.controller_port, other) == certificate_in(other.first)
        two.properties.update({LOCATION: other.first, TRUST: other.trust})
        two.restart()
        with kwire.Conn(one.port) as conn:
            poll_until(lambda: len(one.metadata()["brokers"]) == 2, 10, c.logs)
            made = conn.ask("create_topics", 4, {"timeout_ms": 30000, "topics": [
                placed_topic("t", [[2, 1]])]})
            assert made["topics"][0]["error_code"] == 0
        kcat(two, "-P", "-t", "t", "-X", "acks=all", stdin="hello\n")
        two.stop()
        one.stop()


def test_secrets_need_a_closed_controller_listener(tmp_path, ca):
    with Cluster(tmp_path, ["broker,controller"], {LOCATION: ca.first}) as c:
        node, second = c.nodes[0], renewed(ca, "second")
        node.properties["listeners"] += f",SSL://127.0.0.1:{free_port()}"
        node.properties["listener.security.protocol.map"] = (
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL")
        c.start()
        assert "give that listener a login" in alter(node, "ssl", as_pem(second), name="1")
        assert alter(node, "ssl", {LOCATION: second}, name="1") == ""
        node.properties["password.encoder.secret"] = "first-secret"
        node.restart()
        assert alter(node, "ssl", as_pem(second) | {LOCATION: None}, name="1") == ""
        assert "no effect" not in node.log(0)
        c.stop()


@pytest.mark.long
def test_kafka_configs(tmp_path, ca):
    second = renewed(ca, "second", kind="p12", password="store-secret")
    with serving(tmp_path, ca) as b:
        def configs(*args):
            return java("org.apache.kafka.tools.ConfigCommand", "--bootstrap-server", b.address,
                        "--entity-type", "brokers", "--entity-name", "0", *args, release=RELEASE_4)

        key = "listener.name.inner.ssl.keystore."
        configs("--alter", "--add-config",
                f"{key}location={second},{key}password=store-secret,{key}type=PKCS12")
        poll_until(lambda: shown(b.inner, ca) != certificate_in(ca.first), 10, b.log)
        assert f"{key}password=null sensitive=true" in configs("--describe")
