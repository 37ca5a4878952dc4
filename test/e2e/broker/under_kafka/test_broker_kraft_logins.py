# SPDX-License-Identifier: Apache-2.0
"""A reeve-broker logs in at a controller of Kafka, which has a listener for each mechanism."""
import re

import kdc
import pytest
from brokers import kcat
from certificates import Authority
from cluster import KRAFT, Cluster
from harness import free_port
from issuer import AUDIENCE, NAME, Issuer, Key
from logins import PLAIN, SCRAM
from releases import REEVE
from token_listener import MODULE, PACKAGE

pytestmark = pytest.mark.long

SESSION_MS = 2000
MECHANISMS = {"PLAIN": "PLAIN", "SCRAM": "SCRAM-SHA-512", "TOKEN": "OAUTHBEARER",
              "KERBEROS": "GSSAPI"}


def key_of(listener, key="sasl.jaas.config"):
    return f"listener.name.{listener.lower()}.{MECHANISMS[listener].lower()}.{key}"


def secure(c, realm, issuer):
    """Only the user "kafka" may do anything on these listeners."""
    ca = c.authority = Authority(c.directory / "ca")
    c.set({
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS;User:kafka", "listener.security.protocol.map":
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT," +
            ",".join(f"{name}:SASL_SSL" for name in MECHANISMS),
        "ssl.truststore.type": "PEM", "ssl.truststore.location": ca.trust,
        "ssl.keystore.type": "PEM", "ssl.keystore.location": ca.issue("node", hosts=["localhost"]),
        "sasl.kerberos.service.name": "kafka",
        **{f"listener.name.{name.lower()}.sasl.enabled.mechanisms": mechanism
           for name, mechanism in MECHANISMS.items()},
        key_of("PLAIN"): PLAIN + 'username="kafka" password="secret" user_kafka="secret" '
                                       'user_ann="secret";',
        key_of("SCRAM"): SCRAM + 'username="kafka" password="secret";',
        key_of("KERBEROS"): realm.module("kafka/localhost"),
        key_of("TOKEN"): MODULE + 'clientId="kafka" clientSecret="kafka-secret";',
        key_of("TOKEN", "sasl.login.callback.handler.class"):
            PACKAGE + "OAuthBearerLoginCallbackHandler",
        key_of("TOKEN", "sasl.server.callback.handler.class"):
            PACKAGE + "OAuthBearerValidatorCallbackHandler",
        "sasl.oauthbearer.jwks.endpoint.url": issuer.url + "/keys",
        "sasl.oauthbearer.token.endpoint.url": issuer.url + "/token",
        "sasl.oauthbearer.expected.issuer": NAME, "sasl.oauthbearer.expected.audience": AUDIENCE})
    c.ports = {name: free_port() for name in MECHANISMS}
    own = c.nodes[0].properties
    own["listeners"] += "".join(f",{name}://localhost:{port}" for name, port in c.ports.items())
    own["controller.listener.names"] += "," + ",".join(MECHANISMS)
    own["connections.max.reauth.ms"] = SESSION_MS


@pytest.fixture(scope="module", name="c")
def secured_cluster(tmp_path_factory):
    with (kdc.running(tmp_path_factory.mktemp("kdc")) as realm, Issuer([Key("k")]) as issuer,
          pytest.MonkeyPatch.context() as patch,
          Cluster(tmp_path_factory.mktemp("kraft"), ["controller", "broker"], mode=KRAFT) as c):
        patch.setenv("no_proxy", "*")
        issuer.life_s = 6
        secure(c, realm, issuer)
        c.format("--add-scram", "SCRAM-SHA-512=[name=kafka,password=secret]")
        patch.setenv("JAVA_TOOL_OPTIONS",
                     f"-Djava.security.krb5.conf={realm.krb5_conf} -Dorg.apache.kafka.sasl."
                     f"oauthbearer.allowed.urls={issuer.url}/keys,{issuer.url}/token")
        c.nodes[0].start()
        c.realm, c.issuer, c.file = realm, issuer, c.nodes[1].properties
        yield c


@pytest.fixture
def launch(c):
    def through(listener, changes=None):
        c.nodes[1].properties = {
            **c.file, "controller.listener.names": listener,
            "controller.quorum.voters": f"1@localhost:{c.ports[listener]}",
            "sasl.mechanism.controller.protocol": MECHANISMS[listener], **(changes or {})}
        return c.nodes[1].launch(REEVE)

    yield through
    c.nodes[1].kill()


def metadata_end(broker):
    topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
    (topic,) = broker.ask("describe_quorum", 0, topics=topics)["topics"]
    return topic["partitions"][0]["high_watermark"]


@pytest.mark.parametrize("listener", MECHANISMS)
def test_it_logs_in_again_on_the_same_connections(c, launch, listener):
    broker = launch(listener).wait_ready()
    c.create(listener, [[2]])
    end = metadata_end(broker) + 4 * SESSION_MS // 500  # an idle log gets a record in 500 ms
    c.wait(lambda: metadata_end(broker) >= end, "four sessions have passed")
    kcat(broker, "-P", "-t", listener, "-X", "enable.idempotence=true", stdin="x\n")
    broker.stop()
    log = broker.log(0)
    assert log.count("following Apache Kafka's controller") == 1, log
    assert not re.search("(WARN|ERROR)(?!.*no effect)|secret|eyJ", log), log


def stranger(c):
    return {"ssl.truststore.location": Authority(c.directory / "other").trust}


def foreign_token(c):
    (c.directory / "token").write_text(Key("k").token(sub="kafka"))
    return {"sasl.oauthbearer.token.endpoint.url": f"file:{c.directory}/token"}


def old_keytab(c):
    """The KDC gets new keys for the principal, and the file keeps the former ones."""
    module = c.realm.module("kafka/former")
    c.realm.run("kadmin.local", "-r", kdc.REALM, "cpw", "-randkey", "kafka/former")
    return {key_of("KERBEROS"): module}


def login(listener, options):
    module = {"PLAIN": PLAIN, "SCRAM": SCRAM, "TOKEN": MODULE}[listener]
    return lambda _: {key_of(listener): module + options + ";"}


def protocol(name):
    return lambda _: {"listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,PLAIN:{name}"}


def voter(address):
    return lambda c: {"controller.quorum.voters": "1@" + address.format(
        CONTROLLER=c.nodes[0].controller_port, **c.ports)}


MISTAKES = {
    "password": ("PLAIN", login("PLAIN", 'username="kafka" password="wrong"'),
                 "Invalid username or password"),
    "scram-password": ("SCRAM", login("SCRAM", 'username="kafka" password="wrong"'),
                       "invalid credentials with SASL mechanism SCRAM-SHA-512"),
    "no-acl": ("PLAIN", login("PLAIN", 'username="ann" password="secret"'), "needs ClusterAction"),
    "mechanism": ("PLAIN", voter("localhost:{SCRAM}"), "(it has SCRAM-SHA-512)"),
    "client-secret": ("TOKEN", login("TOKEN", 'clientId="kafka" clientSecret="wrong"'),
                      "401 (invalid_client)"),
    "token": ("TOKEN", foreign_token, "it does not accept the token"),
    "keytab": ("KERBEROS", old_keytab, "with Kerberos: "),
    "authority": ("PLAIN", stranger, "in the trust store"),
    "host": ("PLAIN", voter("127.0.0.1:{PLAIN}"), "is for localhost and not for 127.0.0.1"),
    "no-tls": ("PLAIN", protocol("SASL_PLAINTEXT"), "compare listener.security.protocol.map"),
    "no-login": ("PLAIN", protocol("SSL"), "compare listener.security.protocol.map"),
    "needless-tls": ("PLAIN", voter("localhost:{CONTROLLER}"), "during the handshake")}


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_mistake_is_named(c, launch, mistake):
    listener, changes, text = MISTAKES[mistake]
    broker = launch(listener, changes(c))
    broker.wait_logged(text, 30)
    broker.stop()
