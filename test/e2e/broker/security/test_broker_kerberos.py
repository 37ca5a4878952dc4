# SPDX-License-Identifier: Apache-2.0
"""Kerberos (SASL GSSAPI) for clients and between brokers, with a KDC of the test's own."""
import contextlib
import os
import signal
import subprocess
import time

import kdc
import kwire
import pytest
from harness import free_port, poll_until
from kafka_java import Kafka, java
from kazoo.client import KazooClient
from kerberos_login import SERVICE, last_token, log_in

AUTHENTICATION_FAILED = 58


@pytest.fixture(scope="module")
def realm(tmp_path_factory):
    with kdc.running(tmp_path_factory.mktemp("kdc")) as k:
        yield k


def settings(realm, port):
    return {"listeners": f"SASL_PLAINTEXT://127.0.0.1:{port}",
            "advertised.listeners": f"SASL_PLAINTEXT://localhost:{port}",
            "security.inter.broker.protocol": "SASL_PLAINTEXT",
            "sasl.kerberos.service.name": "kafka", "sasl.jaas.config": realm.module(SERVICE)}


@pytest.fixture
def start(realm, make_broker):
    def make(**more):
        port = free_port()
        b = make_broker(**settings(realm, port) | more)
        b.port = port
        return b

    return make


def cat(realm, broker, user, *args, stdin=""):
    return subprocess.run(
        ["kcat", "-b", f"localhost:{broker.port}", "-X", "security.protocol=sasl_plaintext",
         "-X", "broker.address.family=v4", "-X", "sasl.kerberos.min.time.before.relogin=0", *args],
        input=stdin, text=True, env={**os.environ, "KRB5CCNAME": realm.tickets(user)},
        capture_output=True, timeout=60, check=False)


def test_rules_name_the_users(realm, start):
    b = start(authorizer_class_name="kafka.security.authorizer.AclAuthorizer",
              super_users="User:app",
              sasl_kerberos_principal_to_local_rules="RULE:[2:$1@$0](.*@REEVE.TEST)s/@.*///L, "
                                                     "RULE:[1:$1](bob)")
    assert cat(realm, b, "App/host1", "-P", "-t", "t", stdin="one\n").returncode == 0, b.log()
    assert cat(realm, b, "App/host1", "-C", "-e", "-t", "t").stdout == "one\n"
    assert "authorization failed" in cat(realm, b, "bob", "-C", "-e", "-t", "t").stderr
    with kwire.Conn(b.port) as conn:
        assert log_in(realm, conn, "carol") == AUTHENTICATION_FAILED
    b.wait_logged(f"gives it no name (GSSAPI, user carol@{kdc.REALM})")
    b.stop()


def test_java_and_a_jaas_file(realm, start, monkeypatch):
    jaas = realm.write("server.conf", f"KafkaServer {{ {realm.module(SERVICE)} }};")
    where = f"-Djava.security.krb5.conf={realm.krb5_conf}"
    monkeypatch.setenv("KRB5_CONFIG", os.devnull)
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={jaas} {where}")
    monkeypatch.setenv("JAVA_TOOL_OPTIONS", where)
    b = start(sasl_jaas_config="")
    conf = realm.write("client.properties", "security.protocol=SASL_PLAINTEXT\n"
                       f"sasl.kerberos.service.name=kafka\nsasl.jaas.config={realm.module('bob')}")
    assert "Created topic t" in java(
        "org.apache.kafka.tools.TopicCommand", "--bootstrap-server", f"localhost:{b.port}",
        "--command-config", conf, "--create", "--topic", "t")


@pytest.mark.parametrize("handshake", [True, False])
def test_tokens_without_requests(realm, start, handshake):
    """The last token has no answer, so the first request follows it at once."""
    def exchange(token):
        conn.send(token)
        return conn.receive()

    b = start()
    for good in (True, False):
        with kwire.Conn(b.port) as conn:
            if handshake:
                conn.ask("sasl_handshake", 0, {"mechanism": "GSSAPI"})
            token = last_token(realm, "bob", exchange)
            frames = (token if good else token[:-1], conn.frame("metadata", 1, {"topics": []}))
            conn.socket.sendall(b"".join(len(f).to_bytes(4, "big") + f for f in frames))
            with contextlib.nullcontext() if good else pytest.raises(kwire.Closed):
                assert conn.answer("metadata", 1)["brokers"][0]["port"] == b.port
    b.stop()


def test_authenticating_again(realm, start):
    b = start(connections_max_reauth_ms=600000)
    with kwire.Conn(b.port) as conn:
        assert [log_in(realm, conn, user) for user in ("bob", "bob", "carol")] == [
            0, 0, AUTHENTICATION_FAILED]
    b.stop()


def test_bad_tokens_and_clients_that_leave(realm, start):
    b = start()
    for number, token in enumerate([b"", b"\x60" * 100, bytes(range(256)) * 200] * 10):
        with kwire.Conn(b.port) as conn:
            conn.ask("sasl_handshake", 1, {"mechanism": "GSSAPI"})
            conn.send(conn.frame("sasl_authenticate", 1, {"auth_bytes": token}))
            if number % 2:
                assert conn.answer("sasl_authenticate", 1)["error_code"] == AUTHENTICATION_FAILED
    with kwire.Conn(b.port) as conn:
        assert log_in(realm, conn, "bob") == 0
    b.stop()


def test_wrong_settings(realm, start):
    module = realm.module(SERVICE)
    with pytest.raises(AssertionError, match=f"no key of {SERVICE}"):
        start(sasl_jaas_config=module.replace(".keytab", ".none"))
    with pytest.raises(AssertionError, match="has serviceName=other"):
        start(sasl_jaas_config=module.replace(";", " serviceName=other;"))
    with pytest.raises(AssertionError, match="cannot be read, from here on: RULE:x"):
        start(sasl_kerberos_principal_to_local_rules="DEFAULT,RULE:x")


def test_login_at_the_coordination_service(realm, start, make_server, monkeypatch):
    jaas = realm.write("service.conf", f"Server {{ {realm.module('zk/localhost')} }};"
                                       f"Client {{ {realm.module(SERVICE)} }};")
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={jaas} "
                                     "-Dzookeeper.sasl.client.username=zk")
    zk = make_server({
        "java.security.auth.login.config": jaas,
        "authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"})
    start(zookeeper=f"localhost:{zk.port}", zookeeper_set_acl="true").restart().stop()
    guest = KazooClient(zk.hosts, timeout=40)
    guest.start(60)
    owners = [a.id.id for a in guest.get_acls("/brokers/ids")[0] if a.id.scheme == "sasl"]
    guest.stop()
    guest.close()
    assert owners == [f"{SERVICE}@{kdc.REALM}"]
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={jaas}")
    with pytest.raises(AssertionError, match="Kerberos: Server zookeeper/localhost"):
        start(zookeeper=f"localhost:{zk.port}", zookeeper_connection_timeout_ms=3000)


PAIR = {"num.partitions": 2, "default.replication.factor": 2, "min.insync.replicas": 2}


def check_replication(realm, first, second):
    """Each of the two brokers leads a partition, and the other one has to confirm a record."""
    poll_until(lambda: "2 brokers" in cat(realm, first, "bob", "-L").stdout, 20, first.log)
    for partition in "01":
        done = cat(realm, first, "bob", "-P", "-t", "t", "-p", partition, stdin="x\n")
        assert done.returncode == 0, done.stderr + first.log() + second.log()


def test_between_brokers(realm, start, make_server):
    zk = make_server()
    first, second = (start(zookeeper=zk.hosts, broker_id=i, **PAIR) for i in (1, 2))
    check_replication(realm, first, second)
    second.settings["sasl.kerberos.service.name"] = "other"
    second.restart()
    second.wait_logged("cannot log in at broker 1 with Kerberos: Server other/localhost")
    second.stop()
    first.stop()


def check_repeated_logins(realm, first, second, life_ms):
    """A session ends by the clock, so the records are sent for a time."""
    end = time.monotonic() + 1.5 * life_ms / 1000
    while time.monotonic() < end:
        check_replication(realm, first, second)
    check_replication(realm, first, second)
    assert "refuses the login" not in first.log(0)


@pytest.mark.long
def test_brokers_log_in_again(realm, start, make_server):
    zk = make_server()
    first, second = (start(zookeeper=zk.hosts, broker_id=i, connections_max_reauth_ms=4000, **PAIR)
                     for i in (1, 2))
    check_repeated_logins(realm, first, second, 4000)
    assert "authenticated again" not in first.log(0) + second.log(0)


@pytest.mark.long
def test_beside_kafka(realm, start, make_server, tmp_path, monkeypatch):
    jaas = realm.write("mixed.conf", f"KafkaServer {{ {realm.module(SERVICE)} }};")
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={jaas} "
                                     f"-Djava.security.krb5.conf={realm.krb5_conf}")
    zk = make_server()
    both = PAIR | {"zookeeper.session.timeout.ms": 30000, "connections.max.reauth.ms": 4000}
    ours = start(zookeeper=zk.hosts, broker_id=1, **both)
    kafka = Kafka(tmp_path, tmp_path / "logs", zk.hosts,
                  settings(realm, free_port()) | both | {"broker.id": 2})
    try:
        check_replication(realm, ours, kafka.start())
        check_repeated_logins(realm, ours, kafka, 4000)
        check_replication(realm, ours.restart(), kafka)  # now Kafka controls
    finally:
        kafka.end(signal.SIGKILL)
