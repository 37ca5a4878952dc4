# SPDX-License-Identifier: Apache-2.0
"""Starts a cluster of cluster.py for Java's clients, with or without SASL_SSL and an authorizer.

If it is secured, nodes and Java's clients use only SASL_SSL, and log in again every few seconds.
The clients have no right on the cluster. The plaintext listener stays for the test's own requests.
"""

import kwire
from administer import acl_entry
from harness import poll_until
from logins import ALLOW, SCRAM, set_password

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
            acl_entry(kind, "*", "User:alice", operation, ALLOW) for kind, operation in RIGHTS]})
    for node in cluster.nodes:
        with kwire.Conn(node.port) as conn:
            poll_until(is_known, 60, cluster.logs)


def start(cluster, is_secured):
    """Returns the clients' settings as options of a JVM."""
    if not is_secured:
        return ["-Dbootstrap.servers=" + cluster.start().addresses]
    own = "listener.name.{}.plain.sasl.jaas.config".format
    cluster.secure().set({
        "connections.max.reauth.ms": 3000, "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
        "sasl.jaas.config": cluster.common[own("login")], own("login"): None,
        own("controller"): None})
    add_user(cluster.start())
    client = {"ssl.truststore.type": "PEM", "ssl.truststore.location": cluster.authority.trust,
              "bootstrap.servers": ",".join(n.login_address for n in cluster.nodes),
              "security.protocol": "SASL_SSL",
              "sasl.mechanism": "SCRAM-SHA-256",
              "sasl.jaas.config": SCRAM + 'username="alice" password="secret";'}
    return [f"-D{key}={value}" for key, value in client.items()]
