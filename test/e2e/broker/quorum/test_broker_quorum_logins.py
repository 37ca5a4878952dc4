# SPDX-License-Identifier: Apache-2.0
"""A controller listener with a login lets in the cluster's nodes, and no ordinary user."""
import base64
import contextlib
import hashlib
import hmac
import ssl
import subprocess

import brokers
import kdc
import kerberos_login
import kwire
import pytest
from administer import acl_entry
from certificates import Authority
from cluster import Cluster
from harness import free_port, long, poll_until
from logins import (
    ALLOW,
    AUTHORIZER,
    DENIED,
    DENY,
    PLAIN,
    SCRAM,
    is_admitted,
    set_password,
)

EVERYONE = {**AUTHORIZER, "super.users": None, "allow.everyone.if.no.acl.found": "true"}
ALL_ROLES = ["broker,controller", "controller", "broker"]
ALTER, DESCRIBE, CLUSTER_ACTION = 7, 8, 9


def protocol(name):
    return {"listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CONTROLLER:{name}"}


def sasl(mechanism, module):
    return {**protocol("SASL_PLAINTEXT"), "sasl.mechanism.controller.protocol": mechanism,
            "listener.name.controller.sasl.enabled.mechanisms": mechanism,
            f"listener.name.controller.{mechanism.lower()}.sasl.jaas.config": module}


def scram_user(name):
    return sasl("SCRAM-SHA-256", f'{SCRAM}username="{name}" password="{name}-secret";')


PLAIN_USERS = sasl("PLAIN", PLAIN + 'username="node" password="node-secret" '
                                    'user_node="node-secret" user_alice="alice-secret";')


@pytest.fixture
def connect():
    with contextlib.ExitStack() as stack:
        yield lambda port, source=None: stack.enter_context(kwire.Conn(port, source=source))


def authenticate(conn, token):
    return conn.ask("sasl_authenticate", 1, {"auth_bytes": token})


def with_plain(conn, user):
    conn.ask("sasl_handshake", 1, {"mechanism": "PLAIN"})
    assert authenticate(conn, f"\0{user}\0{user}-secret".encode())["error_code"] == 0
    return conn


def with_scram(conn, user, password=None):
    """None: the login is refused."""
    conn.ask("sasl_handshake", 1, {"mechanism": "SCRAM-SHA-256"})
    first = f"n={user},r=nonce"
    response = authenticate(conn, b"n,," + first.encode())
    if response["error_code"]:
        return None
    challenge = response["auth_bytes"].decode()
    fields = dict(field.split("=", 1) for field in challenge.split(","))
    salted = hashlib.pbkdf2_hmac("sha256", (password or user + "-secret").encode(),
                                 base64.b64decode(fields["s"]), int(fields["i"]))
    key, last = hmac.digest(salted, b"Client Key", "sha256"), f"c=biws,r={fields['r']}"
    signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{last}".encode(),
                            "sha256")
    proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True)))
    return None if authenticate(conn, last.encode() + b",p=" + proof)["error_code"] else conn


def add_acl(conn, operation, permission=ALLOW, user="alice", host="*"):
    response = conn.ask("create_acls", 1, {"creations": [
        acl_entry(4, "kafka-cluster", "User:" + user, operation, permission, host=host)]})
    assert response["results"][0]["error_code"] == 0


def delete_acls(conn, user):
    response = conn.ask("delete_acls", 1, {"filters": [
        {"resource_type_filter": 4, "resource_name_filter": None, "pattern_type_filter": 1,
         "principal_filter": "User:" + user, "host_filter": None, "operation": CLUSTER_ACTION,
         "permission_type": 1}]})
    assert response["filter_results"][0]["matching_acls"]


def denied_requests(conn):
    requests = {"describe_quorum": {}, "describe_cluster": {}, "add_raft_voter": {"voter_id": 1},
                "remove_raft_voter": {}, "unregister_broker": {}, "unregister_controller": {},
                "transfer_quorum": {}}
    return {name for name, values in requests.items()
            if conn.ask(name, 0, values)["error_code"] == DENIED}


@pytest.mark.parametrize("more", [{}, {**AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}],
                         ids=["no-authorizer", "everyone-is-allowed"])
def test_an_ordinary_user_is_no_node(tmp_path, connect, more):
    with Cluster(tmp_path, ALL_ROLES, {**PLAIN_USERS, **more}) as c:
        node = c.start().nodes[0]
        assert is_admitted(with_plain(connect(node.controller_port), "node"))
        alice = with_plain(connect(node.controller_port), "alice")
        assert not denied_requests(alice)
        if more:  # as she could herself
            add_acl(connect(node.port), CLUSTER_ACTION)
        assert not is_admitted(alice)
        with pytest.raises(kwire.Closed):
            is_admitted(connect(node.controller_port))


def test_acls_hold_on_the_controller_listener(tmp_path, connect):
    with Cluster(tmp_path, ALL_ROLES, {**PLAIN_USERS, **AUTHORIZER}) as c:
        node = c.start().nodes[0]
        admin, alice = connect(node.port), with_plain(connect(node.controller_port), "alice")
        every = denied_requests(alice)
        assert len(every) == 7
        add_acl(admin, DESCRIBE)
        assert denied_requests(alice) == every - {"describe_quorum"}
        add_acl(admin, ALTER)
        assert not denied_requests(alice) and not is_admitted(alice)
        add_acl(admin, CLUSTER_ACTION)
        assert is_admitted(with_plain(connect(node.controller_port), "alice"))
        add_acl(admin, CLUSTER_ACTION, DENY)
        assert not is_admitted(alice)


def test_a_second_listener_without_a_login_is_closed_too(tmp_path, connect):
    with Cluster(tmp_path, ["controller"], PLAIN_USERS) as c:
        node, port = c.nodes[0], free_port()
        node.properties["listeners"] += f",TOOLS://127.0.0.1:{port}"
        node.properties["listener.security.protocol.map"] += ",TOOLS:PLAINTEXT"
        node.properties["controller.listener.names"] += ",TOOLS"
        node.start()
        assert not is_admitted(connect(port))


def test_one_scram_user_needs_no_format_and_cannot_be_taken_over(tmp_path, connect):
    with Cluster(tmp_path, ALL_ROLES, scram_user("node")) as c:
        node = c.start().nodes[0]
        set_password(connect(node.port), "alice", "alice-secret")
        set_password(connect(node.port), "node", "known-to-alice")
        assert not is_admitted(with_scram(connect(node.controller_port), "alice"))
        assert not with_scram(connect(node.controller_port), "node", "known-to-alice")
        assert is_admitted(with_scram(connect(node.controller_port), "node"))


def test_the_scram_users_of_the_format_let_the_first_nodes_in(tmp_path, connect):
    names = ["n1", "n2", "n3", "alice"]
    users = [f"--add-scram=SCRAM-SHA-256=[name={n},password={n}-secret]" for n in names]
    supers = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:n1;User:n2;User:n3"}
    with Cluster(tmp_path, ALL_ROLES, supers) as c:
        for node in c.nodes:
            node.properties.update(scram_user(f"n{node.id}"))
            node.write_file()
            subprocess.run([brokers.BIN, "format", "-c", node.file, "-t", "MkU3OEVBNTcwNTJENDM2Qg",
                            *users], check=True, capture_output=True)
        node = c.start().nodes[0]
        assert not is_admitted(with_scram(connect(node.controller_port), "alice"))
        earlier = with_scram(connect(node.controller_port), "alice")
        earlier.ask("api_versions", 0, {})
        response = connect(node.port).ask("alter_user_scram_credentials", 0,
                                          {"deletions": [{"name": "alice", "mechanism": 1}]})
        assert response["results"][0]["error_code"] == 0
        assert not with_scram(connect(node.controller_port), "alice")
        with pytest.raises(kwire.Closed):
            earlier.ask("api_versions", 0, {})


def with_tls(conn, authority, certificate=None):
    context = ssl.create_default_context(cafile=authority.trust)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if certificate:
        context.load_cert_chain(certificate)
    conn.socket = context.wrap_socket(conn.socket, server_hostname="127.0.0.1")
    return conn


def test_certificates(tmp_path, connect):
    authority = Authority(tmp_path / "certificates")
    shared, own, alice = (authority.issue(name, ["127.0.0.1"]) for name in ("node", "n3", "alice"))
    settings = {**protocol("SSL"), "ssl.client.auth": "requested", "ssl.keystore.type": "PEM",
                "ssl.truststore.type": "PEM", "ssl.truststore.location": authority.trust,
                "ssl.keystore.location": shared}
    with Cluster(tmp_path, ALL_ROLES, settings) as c:
        node, _, broker = c.start(c.controllers).nodes
        assert is_admitted(with_tls(connect(node.controller_port), authority, shared))
        assert not is_admitted(with_tls(connect(node.controller_port), authority, alice))
        assert not is_admitted(with_tls(connect(node.controller_port), authority))
        broker.properties["ssl.keystore.location"] = own
        broker.launch().wait_logged("User:CN=n3,O=Reeve tests is not known as a node")
        c.kill()
        c.set({"super.users": "User:CN=n3,O=Reeve tests"})
        c.start()
        assert "super.users" not in node.log()


def test_certificates_with_the_name_of_their_issuer(tmp_path, connect):
    authority, forger = Authority(tmp_path / "real"), Authority(tmp_path / "forged")
    good, forged = (a.issue("node", ["127.0.0.1"], subject=a.name) for a in (authority, forger))
    expired = authority.issue("expired", days=(-2, -1), subject=authority.name)
    with Cluster(tmp_path, ALL_ROLES[:2], certified(authority, good)) as c:
        c.set({"super.users": "User:CN=ca,O=Reeve tests;User:CN=n1,O=Reeve tests"})
        # Python itself would refuse a server with such a certificate.
        c.nodes[0].properties["ssl.keystore.location"] = authority.issue("n1", ["127.0.0.1"])
        node = c.start().nodes[0]
        assert is_admitted(with_tls(connect(node.controller_port), authority, good))
        for certificate in forged, expired, authority.issue_below(good):
            with pytest.raises((kwire.Closed, ssl.SSLError)):
                is_admitted(with_tls(connect(node.controller_port), authority, certificate))
        node.wait_logged("has expired")


def certified(authority, certificate):
    return {**protocol("SSL"), "ssl.client.auth": "required", "ssl.keystore.location": certificate,
            "ssl.truststore.location": authority.trust}


def test_the_check_warns_of_who_is_admitted(tmp_path):
    def warnings(settings):
        node = Cluster(tmp_path, properties=settings).nodes[0]
        node.write_file()
        return subprocess.run([brokers.BIN, "--check-config", node.file], check=True, text=True,
                              capture_output=True).stderr

    authority = Authority(tmp_path / "certificates")
    own = certified(authority, authority.issue("n1", ["127.0.0.1"]))
    user = "User:CN=n1,O=Reeve tests"
    assert f"super.users does not name {user}," in warnings(own)
    assert "super.users" not in warnings({**own, "super.users": user})
    assert "super.users does not name User:n1," in warnings(scram_user("n1"))
    assert "admits more than with Kafka" in warnings(EVERYONE)
    assert "super.users" not in warnings(AUTHORIZER)
    assert "capital" in warnings({**own, "listener.name.CONTROLLER.ssl.client.auth": "none"})


def test_acls_guard_a_listener_without_a_login(tmp_path, connect):
    with Cluster(tmp_path, ["broker,controller"], EVERYONE) as c:
        node = c.start().nodes[0]
        early, admin = connect(node.controller_port, "127.0.0.9"), connect(node.port)
        assert is_admitted(early)
        add_acl(admin, ALTER, user="ANONYMOUS")
        node.wait_logged("closed a connection of node 99 at 127.0.0.9")
        add_acl(admin, CLUSTER_ACTION, user="ANONYMOUS", host="127.0.0.1")
        assert is_admitted(connect(node.controller_port))
        assert not is_admitted(connect(node.controller_port, "127.0.0.9"), node.id)
        delete_acls(admin, "ANONYMOUS")
        node.restart()
        assert not is_admitted(connect(node.controller_port), node.id)


def test_members_stay_if_no_acl_has_ever_admitted_them(tmp_path, connect):
    with Cluster(tmp_path, ALL_ROLES) as c:
        c.start().wait_brokers_known()
        c.nodes[2].stop()  # first, so that the controllers store it as a member
        c.stop()
        c.set({**AUTHORIZER, "super.users": "User:admin"})
        node = c.start().nodes[0]
        node.wait_logged("admits whoever names the id of a member")
        assert not is_admitted(connect(node.controller_port))


def test_acls_bind_the_nodes_own_user_to_hosts(tmp_path, connect):
    with Cluster(tmp_path, ["broker,controller"], {**PLAIN_USERS, **AUTHORIZER}) as c:
        node = c.start().nodes[0]
        add_acl(connect(node.port), CLUSTER_ACTION, user="node", host="127.0.0.1")
        assert is_admitted(with_plain(connect(node.controller_port), "node"))
        assert not is_admitted(with_plain(connect(node.controller_port, "127.0.0.9"), "node"))


@pytest.mark.parametrize("loss, says", [("acl", "not known as a node"), ("user", "been deleted"),
                                        ("password", "has not authenticated again")])
def test_a_broker_leaves_with_its_rights(tmp_path, connect, loss, says):
    settings = {**AUTHORIZER, **scram_user("node"), "broker.session.timeout.ms": 2000,
                "connections.max.reauth.ms": 3000 if loss == "password" else None}
    with Cluster(tmp_path, ["broker,controller", "broker"], settings) as c:
        node, broker = c.start(c.controllers).nodes
        admin = connect(node.port)
        broker.properties.update(scram_user("alice"))

        def wait_for_brokers(n):
            poll_until(lambda: len(admin.ask("metadata", 1, {})["brokers"]) == n, 30, c.logs)

        set_password(admin, "alice", "alice-secret")
        add_acl(admin, CLUSTER_ACTION)
        broker.start()
        wait_for_brokers(2)
        if loss == "acl":
            delete_acls(admin, "alice")
        elif loss == "user":
            admin.ask("alter_user_scram_credentials", 0,
                      {"deletions": [{"name": "alice", "mechanism": 1}]})
        else:
            set_password(admin, "alice", "another")
        wait_for_brokers(1)
        assert says in node.log(0)
        set_password(admin, "alice", "alice-secret")
        add_acl(admin, CLUSTER_ACTION)
        wait_for_brokers(2)


def test_nobody_follows_a_leader_that_has_lost_its_rights(tmp_path, connect):
    users = " ".join(f'user_n{i}="secret"' for i in (1, 2, 3))
    supers = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:n1;User:n2;User:n3"}
    with Cluster(tmp_path, properties=supers) as c:
        for node in c.nodes:
            node.properties.update(
                sasl("PLAIN", f'{PLAIN}username="n{node.id}" password="secret" {users};'))
        for node in c.start().nodes * 2:  # the second round waits until each has all three
            add_acl(connect(node.port), CLUSTER_ACTION, user=f"n{node.id}")
        c.stop()
        c.set(AUTHORIZER)
        leader = c.start().leader()
        others = [node for node in c.nodes if node is not leader]
        delete_acls(connect(others[0].port), f"n{leader.id}")
        poll_until(lambda: all(node.quorum()[1] != leader.id for node in others), 30, c.logs)


@pytest.mark.parametrize("kind", ["scram", *long("plain", "certificate")])
def test_a_rolling_restart_introduces_a_login(tmp_path, connect, kind):
    authority = Authority(tmp_path / "certificates")
    login = {"scram": scram_user("node"), "plain": PLAIN_USERS,
             "certificate": certified(authority, authority.issue("node", ["127.0.0.1"]))}[kind]
    with Cluster(tmp_path, ["broker,controller"] * 3 + ["broker"], login) as c:
        ports = {n.id: {"OLD": free_port(), "CONTROLLER": n.controller_port} for n in c.controllers}

        def configure(node, names):
            own = [f"{x}://127.0.0.1:{ports[node.id][x]}" for x in names if node.id in ports]
            voters = [f"{i}@127.0.0.1:{port[names[0]]}" for i, port in ports.items()]
            node.properties.update({"listeners": ",".join([f"PLAINTEXT://{node.address}", *own]),
                                    "controller.listener.names": ",".join(names),
                                    "controller.quorum.voters": ",".join(voters)})

        for node in c.nodes:
            node.properties["listener.security.protocol.map"] += ",OLD:PLAINTEXT"
            configure(node, ["OLD"])
        c.start()
        for names in ["OLD", "CONTROLLER"], ["CONTROLLER", "OLD"], ["CONTROLLER"]:
            for node in c.nodes:
                configure(node, names)
                node.restart()
                c.leader()
                assert not any("refused 127" in n.log(0) for n in c.nodes), c.logs()
        node = c.nodes[0]
        configure(node, ["CONTROLLER", "OLD"])
        node.restart()
        assert not is_admitted(connect(ports[node.id]["OLD"]))


def test_kerberos(tmp_path, connect):
    with kdc.running(tmp_path) as realm, Cluster(tmp_path, ALL_ROLES) as c:
        c.set({**sasl("GSSAPI", realm.module("kafka/localhost")),
               "sasl.kerberos.service.name": "kafka",
               "controller.quorum.voters":
               ",".join(f"{n.id}@localhost:{n.controller_port}" for n in c.controllers)})
        c.nodes[2].properties.update(sasl("GSSAPI", realm.module("kafka/broker.example.com")))
        alice = connect(c.start().nodes[0].controller_port)
        assert kerberos_login.log_in(realm, alice, "alice") == 0
        assert not is_admitted(alice)


def test_a_controller_without_an_authorizer_takes_changes_only_from_nodes(tmp_path, connect):
    with Cluster(tmp_path, ["controller"], PLAIN_USERS) as c:
        port = c.start().nodes[0].controller_port
        set_password(with_plain(connect(port), "node"), "bob", "secret")
        alice = with_plain(connect(port), "alice")
        response = alice.ask("alter_user_scram_credentials", 0,
                             {"deletions": [{"name": "bob", "mechanism": 1}]})
        assert [r["error_code"] for r in response["results"]] == [DENIED]
        response = alice.ask("describe_configs", 4, {"resources": [
            {"resource_type": 4, "resource_name": name} for name in ("", "1")]})
        assert [r["error_code"] for r in response["results"]] == [DENIED] * 2
