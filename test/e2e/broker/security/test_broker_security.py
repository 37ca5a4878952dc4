# SPDX-License-Identifier: Apache-2.0
"""Listeners with TLS and SASL, and access rules: for kcat, Kafka's tools, and other brokers."""
import subprocess

import pytest
from brokers import BIN, Broker, kcat
from certificates import Authority, in_one_line
from harness import free_port, poll_until
from kafka_java import RELEASE, java
from logins import PLAIN, SCRAM

USERS = PLAIN + 'user_alice="alice-secret" user_bob="bob-secret";'
MAP = "PLAINTEXT:PLAINTEXT,CERT:SSL,LOGIN:SASL_SSL,OPEN:SASL_PLAINTEXT"


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    a = Authority(tmp_path_factory.mktemp("ca"))
    a.server = a.issue("server", hosts=["localhost", "127.0.0.1"])
    a.client = a.issue("client")
    return a


@pytest.fixture(scope="module")
def secure(tmp_path_factory, ca):
    """A broker with a listener of each protocol."""
    ports = {name: free_port() for name in ("CERT", "LOGIN", "OPEN")}
    b = Broker(tmp_path_factory.mktemp("secure"))
    b.at = {name: f"127.0.0.1:{port}" for name, port in ports.items()}
    b.settings = {
        "listeners": ",".join([f"PLAINTEXT://{b.address}",
                               *(f"{name}://{at}" for name, at in b.at.items())]),
        "listener.security.protocol.map": MAP,
        "ssl.keystore.location": ca.server,
        "ssl.truststore.location": ca.trust,
        "ssl.client.auth": "required",
        "listener.name.login.ssl.keystore.location": "",
        "listener.name.login.ssl.keystore.key": in_one_line(ca.server, "PRIVATE"),
        "listener.name.login.ssl.keystore.certificate.chain": in_one_line(ca.server, "CERT"),
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        "sasl.jaas.config": USERS,
    }
    b.start()
    yield b
    assert b.alive(), "the broker died\n" + b.log()
    assert "-secret" not in b.log(0)
    b.stop()


def cat(address, options, *args, stdin=None):
    """Runs kcat with properties of librdkafka; returns its exit code and all that it prints."""
    more = [word for key, value in options.items() for word in ("-X", f"{key}={value}")]
    done = subprocess.run(["kcat", "-b", address, *more, *args], input=stdin, text=True,
                          stdin=subprocess.DEVNULL if stdin is None else None,
                          capture_output=True, timeout=60, check=False)
    return done.returncode, done.stdout + done.stderr


def passes(address, options, topic):
    code, said = cat(address, options, "-P", "-t", topic, stdin="hello\n")
    assert code == 0, said
    code, said = cat(address, options, "-C", "-q", "-e", "-o", "beginning", "-t", topic)
    assert (code, said) == (0, "hello\n")


def refused(address, options):
    code, said = cat(address, options, "-L", "-m", "3")
    assert code != 0, said


def test_certificates(secure, ca):
    options = {"security.protocol": "ssl", "ssl.ca.location": ca.trust}
    own = {"ssl.certificate.location": ca.client, "ssl.key.location": ca.client}
    passes(secure.at["CERT"], options | own, "cert")
    refused(secure.at["CERT"], options)
    secure.wait_logged("no TLS connection with client 127.0.0.1")
    refused(secure.at["CERT"], {})
    secure.wait_logged("it speaks plaintext, and this port is for TLS")


def test_users_of_certificates(make_broker, ca):
    """Rights belong to the name that the rules make of a subject."""
    at = f"127.0.0.1:{free_port()}"
    b = make_broker(listeners=f"SSL://{at}", security_inter_broker_protocol="SSL",
                    ssl_keystore_location=ca.server, ssl_truststore_location=ca.trust,
                    ssl_client_auth="required", super_users="User:ADMIN",
                    ssl_principal_mapping_rules="RULE:^CN=(admin|guest),O=.*?$/$1/U",
                    authorizer_class_name="kafka.security.authorizer.AclAuthorizer")

    def as_(name):
        own = ca.issue(name)
        return {"security.protocol": "ssl", "ssl.ca.location": ca.trust,
                "ssl.certificate.location": own, "ssl.key.location": own}

    passes(at, as_("admin"), "t")
    assert "authorization failed" in cat(at, as_("guest"), "-L", "-t", "t")[1]
    refused(at, as_("stranger"))
    b.wait_logged("ssl.principal.mapping.rules has no rule for CN=stranger,O=Reeve tests")
    b.stop()


def login(ca, mechanism, user, password, protocol="sasl_ssl"):
    return {"security.protocol": protocol, "ssl.ca.location": ca.trust,
            "sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": password}


def test_plain_passwords(secure, ca):
    passes(secure.at["LOGIN"], login(ca, "PLAIN", "alice", "alice-secret"), "plain")
    passes(secure.at["OPEN"], login(ca, "PLAIN", "bob", "bob-secret", "sasl_plaintext"), "open")
    refused(secure.at["LOGIN"], login(ca, "PLAIN", "alice", "bob-secret"))
    secure.wait_logged("wrong password (PLAIN, user alice)")
    refused(secure.at["OPEN"], {})
    secure.wait_logged("it has not authenticated")


def test_scram_and_tools(secure, ca, tmp_path):
    """kafka-configs makes a user, who then uses kcat and a Java client."""
    def configs(*args):
        return java("kafka.admin.ConfigCommand", "--bootstrap-server", secure.address, *args)

    configs("--alter", "--entity-type", "users", "--entity-name", "carol", "--add-config",
            "SCRAM-SHA-256=[password=carol-secret],SCRAM-SHA-512=[password=carol-secret]")
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        passes(secure.at["LOGIN"], login(ca, mechanism, "carol", "carol-secret"), mechanism)
    refused(secure.at["LOGIN"], login(ca, "SCRAM-SHA-512", "carol", "wrong"))
    secure.wait_logged("wrong password (SCRAM-SHA-512, user carol)")
    conf = tmp_path / "client.properties"
    conf.write_text("security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n"
                    f"ssl.truststore.type=PEM\nssl.truststore.location={ca.trust}\n"
                    f'sasl.jaas.config={SCRAM}username="carol" password="carol-secret";\n')
    got = java("Plain", secure.at["LOGIN"], "java", 100, conf, folder=str(tmp_path))
    assert got.splitlines() == [f"0 {i} value {i}" for i in range(100)]
    shown = configs("--describe", "--all", "--entity-type", "brokers", "--entity-name", "0")
    assert "ssl.client.auth=required" in shown and "sasl.jaas.config=null" in shown
    assert "-secret" not in shown and "PRIVATE KEY" not in shown


@pytest.mark.parametrize("mechanism, module", [("PLAIN", PLAIN), ("SCRAM-SHA-256", SCRAM)])
def test_between_brokers(make_server, make_broker, ca, mechanism, module):
    """Brokers that have only one listener, with passwords, replicate over it."""
    zk = make_server({"tickTime": 500})
    if mechanism != "PLAIN":  # the user has to be there before the brokers that need it
        first = make_broker(zookeeper=zk.hosts, broker_id=1)
        java("kafka.admin.ConfigCommand", "--bootstrap-server", first.address, "--alter",
             "--entity-type", "users", "--entity-name", "broker", "--add-config",
             f"{mechanism}=[password=b-secret]")
        first.stop()
    users = ' user_broker="b-secret"' if mechanism == "PLAIN" else ""
    members = []
    for number in (2, 3):
        port = free_port()
        members.append(make_broker(
            zookeeper=zk.hosts, broker_id=number, listeners=f"SASL_SSL://127.0.0.1:{port}",
            security_inter_broker_protocol="SASL_SSL", ssl_keystore_location=ca.server,
            ssl_truststore_location=ca.trust, sasl_enabled_mechanisms=mechanism,
            sasl_mechanism_inter_broker_protocol=mechanism, default_replication_factor=2,
            sasl_jaas_config=f'{module}username="broker" password="b-secret"{users};'))
        members[-1].port = port
    options = login(ca, mechanism, "broker", "b-secret")

    def both_in_sync():
        code, said = cat(members[0].address, options, "-L", "-t", "shared")
        return code == 0 and any(f"isrs: {isr}" in said for isr in ("2,3", "3,2"))

    for b in members:  # either may be asked to create the topic
        poll_until(lambda b=b: "2 brokers" in cat(b.address, options, "-L")[1], 20, b.log)
    passes(members[0].address, options | {"acks": "all"}, "shared")
    poll_until(both_in_sync, 20, lambda: members[0].log() + members[1].log())
    for b in members:
        b.stop()


def test_access_rules(tmp_path, ca):
    """kafka-acls gives rights, which hold at once and after a restart."""
    port = free_port()
    at = f"127.0.0.1:{port}"
    b = Broker(tmp_path, authorizer_class_name="kafka.security.authorizer.AclAuthorizer",
               super_users="User:ANONYMOUS", sasl_enabled_mechanisms="PLAIN",
               sasl_jaas_config=USERS, listener_security_protocol_map=MAP)
    b.settings["listeners"] = f"PLAINTEXT://{b.address},OPEN://{at}"
    b.start()
    alice = login(ca, "PLAIN", "alice", "alice-secret", "sasl_plaintext")
    bob = login(ca, "PLAIN", "bob", "bob-secret", "sasl_plaintext")
    kcat(b, "-P", "-t", "hidden", stdin="x\n")
    code, said = cat(at, alice, "-P", "-t", "app-1", stdin="hello\n")
    assert code != 0 and "authorization failed" in said.lower(), said
    assert "hidden" not in cat(at, alice, "-L")[1]

    def acls(*args):
        return java("kafka.admin.AclCommand", "--bootstrap-server", b.address, *args,
                    release=RELEASE + "-server")

    acls("--add", "--allow-principal", "User:alice", "--producer", "--consumer", "--group", "g",
         "--topic", "app-", "--resource-pattern-type", "prefixed")
    passes(at, alice, "app-1")
    b.restart()
    assert cat(at, alice, "-C", "-q", "-e", "-t", "app-1") == (0, "hello\n")
    assert cat(at, bob, "-C", "-e", "-t", "app-1")[0] != 0
    shown = acls("--list", "--topic", "app-1", "--resource-pattern-type", "match")
    assert "principal=User:alice, host=*, operation=WRITE, permissionType=ALLOW" in shown
    acls("--remove", "--force", "--topic", "app-", "--resource-pattern-type", "prefixed")
    assert cat(at, alice, "-P", "-t", "app-1", stdin="hello\n")[0] != 0
    b.stop()


@pytest.mark.parametrize("settings, says", [
    ("listeners=SSL://:0", "set inter.broker.listener.name=SSL"),
    ("listeners=SSL://:0,PLAINTEXT://:1", "SSL needs a certificate"),
    ("listeners=SASL_PLAINTEXT://:0,PLAINTEXT://:1", "has GSSAPI, and nothing names its principal"),
    ("listeners=SASL_PLAINTEXT://:0,PLAINTEXT://:1 sasl.enabled.mechanisms=OAUTHBEARER",
     "sasl.oauthbearer.allow.unsigned=true allows"),
    ("listeners=SASL_PLAINTEXT://:0,PLAINTEXT://:1 sasl.enabled.mechanisms=AWS_MSK_IAM",
     "has AWS_MSK_IAM, and this version has GSSAPI, OAUTHBEARER, PLAIN"),
    ("listeners=SASL_PLAINTEXT://:0,PLAINTEXT://:1 sasl.enabled.mechanisms=PLAIN",
     "nothing names the users of SASL_PLAINTEXT"),
    ("listeners=SASL_PLAINTEXT://:0 inter.broker.listener.name=SASL_PLAINTEXT"
     + " sasl.enabled.mechanisms=SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol=GSSAPI"),
])
def test_refused_settings(settings, says, tmp_path):
    more = [word for setting in settings.split() for word in ("--set", setting)]
    done = subprocess.run([BIN, "--check-config", *more], capture_output=True, text=True,
                          cwd=tmp_path, timeout=20, check=False)
    assert done.returncode == 1 and says in done.stderr, done.stderr


def test_a_wrong_keystore(tmp_path):
    """The start fails at once, and says which file is wrong."""
    done = subprocess.run(
        [BIN, "--data-dir", tmp_path, "--set", "listeners=SSL://127.0.0.1:0", "--set",
         "inter.broker.listener.name=SSL", "--set", f"ssl.keystore.location={tmp_path}/none.pem"],
        capture_output=True, text=True, timeout=20, check=False)
    assert done.returncode == 1 and "none.pem: No such file" in done.stderr, done.stderr


def test_plaintext_stays(secure):
    assert "broker 0 at" in kcat(secure, "-L")
