# SPDX-License-Identifier: Apache-2.0
"""A cluster that is secured throughout: the coordination service, its znodes, and the requests
between brokers."""

import kwire
import pytest
from administer import acl_entry
from brokers import kcat
from cluster import ZOOKEEPER, Cluster
from harness import free_port, poll_until
from kcat_steps import consume
from nodes import KAFKA
from znodes import JAAS, check_znodes

TOPIC, CLUSTER, TRANSACTIONAL_ID = 2, 4, 5
LITERAL, PREFIXED = 3, 4
WRITE, CLUSTER_ACTION = 4, 9
ALLOW = 3


@pytest.mark.parametrize("proof", ["login", "certificate"])
def test_protected_znodes(service, make_broker, monkeypatch, proof):
    settings = {"zookeeper": f"{service.hosts}/kafka"}
    if proof == "certificate":
        monkeypatch.delenv("KAFKA_OPTS")
        settings = {"zookeeper": f"{service.tls}/kafka", "zookeeper.ssl.client.enable": "true",
                    "zookeeper.ssl.truststore.location": service.ca.trust,
                    "zookeeper.ssl.keystore.location": service.ca.issue("broker")}
    b = make_broker(zookeeper_set_acl="true", **settings)
    kcat(b, "-P", "-t", "t", stdin="one\n")
    check_znodes(service.guest)
    b.restart(kill=True)
    assert consume(b, "t") == "one\n"
    b.stop()


def test_a_wrong_or_missing_login(service, make_broker, monkeypatch):
    service.jaas.write_text(JAAS.replace('password="zk-secret"', 'password="other"'))
    with pytest.raises(AssertionError, match="refused the credentials"):
        make_broker(zookeeper=service.hosts)
    monkeypatch.delenv("KAFKA_OPTS")
    with pytest.raises(AssertionError, match="acl=true needs a login"):
        make_broker(zookeeper=service.hosts, zookeeper_set_acl="true")


def allow(broker, resource, name, pattern, operation):
    (result,) = broker.ask("create_acls", 2, creations=[
        acl_entry(resource, name, "User:broker", operation, ALLOW, pattern)])["results"]
    assert result["error_code"] == 0, result


def changes_arrive(source, other, tag):
    """Access rules and settings that one broker changes hold at the other one."""
    def is_known():
        rules = other.ask("describe_acls", 2, resource_type_filter=1,
                          resource_name_filter=tag, pattern_type_filter=1, principal_filter=None,
                          host_filter=None, operation=1, permission_type=1)["resources"]
        big = other.ask("produce", 7, acks=1, timeout_ms=30000, topic_data=[
            {"name": "t", "partition_data": [{"index": i, "records": kwire.batch([b"x" * int(tag)])}
                                             for i in (0, 1)]}])["responses"][0]
        errors = {kwire.error_names()[p["error_code"]] for p in big["partition_responses"]}
        return len(rules) == 2 and "MESSAGE_TOO_LARGE" in errors

    allow(source, TRANSACTIONAL_ID, tag, LITERAL, WRITE)
    allow(source, TRANSACTIONAL_ID, tag, PREFIXED, WRITE)
    source.ask("alter_configs", 1, resources=[{
        "resource_type": TOPIC, "resource_name": "t",
        "configs": [{"name": "max.message.bytes", "value": tag}]}])
    poll_until(is_known, 20, other.log, every_s=0.2)


@pytest.mark.long
def test_beside_kafka(service, tmp_path):
    """The brokers' user is no super user. It has only the right that Kafka asks of brokers."""
    def settings(number, port):
        return {
            "zookeeper.connect": f"{service.hosts}/kafka", "inter.broker.listener.name": "INNER",
            "listeners": f"PLAINTEXT://127.0.0.1:{port},INNER://127.0.0.1:{free_port()}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INNER:SASL_SSL",
            "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "ssl.keystore.type": "PKCS12", "ssl.keystore.password": "secret",
            "ssl.keystore.location": service.ca.issue(f"broker{number}", ["127.0.0.1", "localhost"],
                                                      password="secret", kind="p12"),
            "ssl.truststore.type": "PEM", "ssl.truststore.location": service.ca.trust,
            "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
            "super.users": "User:ANONYMOUS", "zookeeper.set.acl": "true",
            "zookeeper.session.timeout.ms": 30000, "controlled.shutdown.enable": "true",
            "num.partitions": 2, "default.replication.factor": 2}

    def wait_in_sync():
        poll_until(lambda: all(kcat(b, "-L").replace("2,1", "1,2").count("isrs: 1,2") == 2
                               for b in (ours, kafka)), 30, lambda: ours.log() + kafka.log(), 0.2)

    with Cluster(tmp_path, ["broker"] * 2, mode=ZOOKEEPER, service=service) as c:
        for node in c.nodes:
            node.properties |= settings(node.id, node.port)
        ours, kafka = c.nodes
        allow(ours.start(), CLUSTER, "kafka-cluster", LITERAL, CLUSTER_ACTION)
        kafka.start(KAFKA)
        kcat(ours, "-P", "-t", "t", stdin="one\n")
        wait_in_sync()
        changes_arrive(ours, kafka, "2000")
        changes_arrive(kafka, ours, "1000")
        kafka.restart()
        wait_in_sync()
        ours.restart()  # Kafka controls and leads
        wait_in_sync()
        check_znodes(service.guest)
