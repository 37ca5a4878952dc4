# SPDX-License-Identifier: Apache-2.0
"""Fixtures for the broker: `broker` is shared by a file, make_broker(...) gives one of its own."""
import contextlib
import itertools

import brokers
import kafka_java
import pytest
import znodes
from certificates import Authority
from cluster import ZOOKEEPER, Cluster
from harness import free_port


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    b = brokers.Broker(tmp_path_factory.mktemp("broker")).start()
    yield b
    assert b.alive(), "the broker died\n" + b.log()
    b.stop()


@pytest.fixture
def make_broker(tmp_path):
    def make(**options):
        made.append(brokers.Broker(tmp_path / f"broker{next(numbers)}", **options))
        return made[-1].start()

    made, numbers = [], itertools.count(1)
    yield make
    for b in made:
        b.kill()


@pytest.fixture(scope="session")
def kafka4(tmp_path_factory):
    """One node of Apache Kafka 4 for all long tests of a run, so each uses names of its own.
    `address` is plaintext and may do everything. `login_address` has SCRAM-SHA-256 and -512."""
    kafka = kafka_java.Kafka4.alone(tmp_path_factory.mktemp("kafka4"))
    try:
        yield kafka.start()
    finally:
        kafka.kill()


@pytest.fixture
def service(make_server, tmp_path, monkeypatch):
    """A server with a user for brokers and a port for TLS. `guest` is a client without a login."""
    ca, jaas, port = Authority(tmp_path / "ca"), tmp_path / "jaas.conf", free_port()
    jaas.write_text(znodes.JAAS)
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={jaas}")
    s = make_server({
        "java.security.auth.login.config": jaas, "secureClientPort": port,
        "authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
        "secureClientPortAddress": "127.0.0.1", "ssl.trustStore.location": ca.trust,
        "ssl.keyStore.location": ca.issue("service", hosts=["127.0.0.1"])})
    s.ca, s.jaas, s.tls = ca, jaas, f"127.0.0.1:{port}"
    with znodes.session(s.hosts) as s.guest:
        yield s


@pytest.fixture
def on_service(make_server, tmp_path):
    """on_service(count, properties) gives a Cluster in ZooKeeper mode, with a service of its own.
    Unless `start` is false, its brokers run and know each other."""
    def make(count, properties=None, start=True, tick_ms=500):
        c = stack.enter_context(Cluster(tmp_path, ["broker"] * count, properties, mode=ZOOKEEPER,
                                        service=make_server({"tickTime": tick_ms})))
        return c.start().wait_brokers_known() if start else c

    with contextlib.ExitStack() as stack:
        yield make
