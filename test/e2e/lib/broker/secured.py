# SPDX-License-Identifier: Apache-2.0
"""Starts a cluster of nodes.py for Java's clients, with or without SASL_SSL and an authorizer.

If it is secured, nodes and Java's clients use only SASL_SSL, and log in again every few seconds.
The clients have no right on the cluster. The plaintext listener stays for the test's own requests.
"""

import kwire
from certificates import Authority
from harness import free_port, poll_until
from logins import ALLOW, AUTHORIZER, PLAIN, SCRAM, set_password

TOPIC, GROUP, TRANSACTIONAL_ID = 2, 3, 5
READ, WRITE, CREATE = 3, 4, 5
RIGHTS = [(TOPIC, READ), (TOPIC, WRITE), (TOPIC, CREATE), (GROUP, READ), (TRANSACTIONAL_ID, WRITE)]


def add_user(cluster):
    def is_known():
        user = conn.ask("describe_user_scram_credentials", 0, {"users": [{"name": "alice"}]})
        found = conn.ask("describe_acls", 1, {
            "resource_type_filter": 1, "resource_name_filter": None, "pattern_type_filter": 1,
            "principal_filter": None, "host_filter": None, "operation": 1, "permission_type": 1})
        return (not user["results"][0]["error_code"] and
                sum(len(r["acls"]) for r in found["resources"]) == len(RIGHTS))

    with kwire.Conn(cluster.nodes[0].port) as conn:
        set_password(conn, "alice", "secret")
        conn.ask("create_acls", 1, {"creations": [
            {"resource_type": kind, "resource_name": "*", "resource_pattern_type": 3,
             "principal": "User:alice", "host": "*", "operation": operation,
             "permission_type": ALLOW} for kind, operation in RIGHTS]})
    for node in cluster.nodes:
        with kwire.Conn(node.port) as conn:
            poll_until(is_known, 60, cluster.logs)


def start(cluster, is_secured):
    """Returns the clients' settings as options of a JVM."""
    if not is_secured:
        return ["-Dbootstrap.servers=" + ",".join(n.address for n in cluster.start().nodes)]
    ca = Authority(cluster.directory / "ca")
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": ca.trust}
    cluster.set({
        **AUTHORIZER, **trust, "super.users": "User:ANONYMOUS;User:node",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LOGIN:SASL_SSL,CONTROLLER:SASL_SSL",
        "ssl.keystore.type": "PEM", "ssl.keystore.location": ca.issue("node", hosts=["127.0.0.1"]),
        "inter.broker.listener.name": "LOGIN", "connections.max.reauth.ms": 3000,
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "sasl.jaas.config": PLAIN + 'username="node" password="secret" user_node="secret";'})
    addresses = [f"127.0.0.1:{free_port()}" for _ in cluster.nodes]
    for node, address in zip(cluster.nodes, addresses, strict=True):
        node.properties["listeners"] += f",LOGIN://{address}"
    add_user(cluster.start())
    client = {**trust, "bootstrap.servers": ",".join(addresses), "security.protocol": "SASL_SSL",
              "sasl.mechanism": "SCRAM-SHA-256",
              "sasl.jaas.config": SCRAM + 'username="alice" password="secret";'}
    return [f"-D{key}={value}" for key, value in client.items()]
