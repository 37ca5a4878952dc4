# SPDX-License-Identifier: Apache-2.0
"""How `reeve kafka` connects: client.properties, TLS, SASL, and the messages for mistakes."""
import pathlib

import brokers
import kdc
import pytest
from certificates import Authority
from harness import free_port
from issuer import AUDIENCE, NAME, Issuer, Key
from kshell import NO_CONNECTION, OK, USAGE, Shell
from logins import PLAIN

OAUTH = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
PROTOCOLS = {"OPEN": "PLAINTEXT", "TLS": "SSL", "LOGIN": "SASL_PLAINTEXT", "BOTH": "SASL_SSL",
             "HIDDEN": "PLAINTEXT"}
TRUST = "security.protocol=SSL\nssl.truststore.location={trust}\n"
LOGIN = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism="
TOKEN = LOGIN + "OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url="


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """The addresses of a broker's listeners, and the files that its clients need."""
    folder = tmp_path_factory.mktemp("logins")
    ca, key = Authority(folder), Key("k")
    at = {name: f"127.0.0.1:{free_port()}" for name in [*PROTOCOLS, "CLOSED"]}
    (folder / "token").write_text(key.token(sub="ann") + "\n")
    (folder / "secrets").write_text("password=secret\n")
    with Issuer([key]) as issuer, pytest.MonkeyPatch.context() as patch:
        patch.setenv("no_proxy", "*")
        b = brokers.Broker(folder, **{
            "listeners": ",".join(f"{name}://{at[name]}" for name in PROTOCOLS),
            "advertised.listeners": ",".join(
                f"{name}://{at['CLOSED' if name == 'HIDDEN' else name]}" for name in PROTOCOLS),
            "listener.security.protocol.map": ",".join(f"{k}:{v}" for k, v in PROTOCOLS.items()),
            "inter.broker.listener.name": "OPEN", "ssl.truststore.location": ca.trust,
            "ssl.keystore.location": ca.issue("node", hosts=["127.0.0.1"]),
            "listener.name.tls.ssl.client.auth": "required",
            "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER",
            "connection.failed.authentication.delay.ms": 0,
            "sasl.jaas.config": PLAIN + 'user_ann="secret";',
            "sasl.oauthbearer.jwks.endpoint.url": issuer.url + "/keys",
            "sasl.oauthbearer.expected.issuer": NAME,
            "sasl.oauthbearer.expected.audience": AUDIENCE}).start()
        pem = ca.issue("ann")
        yield {**at, "folder": folder, "trust": ca.trust, "pem": pem, "issuer": issuer.url,
               "NAMED": at["BOTH"].replace("127.0.0.1", "localhost"),
               "text": pathlib.Path(pem).read_text().replace("\n", " \\\n  "),
               "p12": ca.issue("ann", kind="p12", password="store")}
        b.stop()


def run(site, listener, text):
    file = site["folder"] / "client.properties"
    file.write_text(text.format(**site))
    done = Shell(site[listener], "-F", file).run("user", "delete", "nobody", "--yes")
    assert b"secret" not in done.stderr
    return done


@pytest.mark.parametrize(("listener", "text"), [
    ("TLS", TRUST + "ssl.keystore.type=PEM\nssl.keystore.location={pem}"),
    ("TLS", TRUST + "ssl.keystore.location={p12}\nssl.keystore.password=store"),
    ("TLS", TRUST + "ssl.keystore.key={text}\n\nssl.keystore.certificate.chain={text}"),
    ("TLS", ("security.protocol=ssl\nssl.ca.location={trust}\nssl.key.location={pem}\n"
             "ssl.certificate.location={pem}")),
    ("LOGIN", "\ufeff" + LOGIN + "PLAIN \r\nacks=all\r\nsasl.jaas.config=" + PLAIN +
     "\\\r\n  username='ann' \\\r\n  password='secret';\r\n"),
    ("LOGIN", LOGIN + "PLAIN\nconfig.providers=file\nconfig.providers.file.class=org.apache.kafka."
     "common.config.provider.FileConfigProvider\nsasl.username=ann\n"
     "sasl.password=${{file:{folder}/secrets:password}}"),
    ("NAMED", ("security.protocol=sasl_ssl\nssl.ca.location={trust}\nsasl.mechanisms=PLAIN\n"
     "sasl.username=ann\nsasl.password=secret\nssl.endpoint.identification.algorithm=none")),
    ("LOGIN", TOKEN + "file://{folder}/token"),
    ("LOGIN", TOKEN + "{issuer}/token\nsasl.jaas.config=" + OAUTH +
     'clientId="ann" clientSecret="ann-secret";'),
    ("LOGIN", TOKEN + "{issuer}/token\nsasl.oauthbearer.method=oidc\n"
     "sasl.oauthbearer.client.id=ann\nsasl.oauthbearer.client.secret=ann-secret")])
def test_settings_that_work(site, listener, text):
    said = run(site, listener, text).stderr.decode()
    assert said == "reeve: kafka user delete: user nobody does not exist\n"


@pytest.mark.parametrize(("listener", "text", "code", "reason"), [
    ("CLOSED", "", NO_CONNECTION, "connection refused"),
    ("TLS", "", NO_CONNECTION, "security.protocol=SSL"),
    ("OPEN", TRUST, NO_CONNECTION, "if the port has no TLS"),
    ("LOGIN", "", NO_CONNECTION, "security.protocol=SASL_PLAINTEXT"),
    ("LOGIN", "sasl.username=ann", NO_CONNECTION, "no effect, because security.protocol is"),
    ("OPEN", LOGIN + "PLAIN\nsasl.username=a\nsasl.password=b", NO_CONNECTION, "has no SASL"),
    ("LOGIN", LOGIN + "PLAIN\nsasl.username=ann\nsasl.password=b", NO_CONNECTION, "password"),
    ("LOGIN", LOGIN + "SCRAM-SHA-256\nsasl.username=a\nsasl.password=b", NO_CONNECTION,
     "it has PLAIN, OAUTHBEARER"),
    ("LOGIN", TOKEN + "{issuer}/token\nsasl.oauthbearer.client.id=ann\n"
     "sasl.oauthbearer.client.secret=x", NO_CONNECTION, "status 401 (invalid_client)"),
    ("TLS", "security.protocol=SSL", NO_CONNECTION, "issuer"),
    ("TLS", TRUST, NO_CONNECTION, "certificate"),
    ("NAMED", TRUST, NO_CONNECTION, "localhost"),
    ("TLS", TRUST + "ssl.keystore.location={p12}\nssl.keystore.password=x", USAGE, "password"),
    ("TLS", TRUST + "enable.ssl.certificate.verification=false", USAGE, "always verified"),
    ("OPEN", "security.protocol=TLS", USAGE, "client.properties:1: security.protocol=TLS: must"),
    ("LOGIN", LOGIN + "PLAIN", USAGE, "needs a user and a password"),
    ("LOGIN", LOGIN + "SCRAM-SHA-512\nsasl.jaas.config=" + PLAIN + 'password="secret";',
     USAGE, "needs the login module ScramLoginModule")])
def test_mistakes(site, listener, text, code, reason):
    done = run(site, listener, text)
    assert done.returncode == code
    assert reason in done.stderr.decode()


def test_an_advertised_address_that_does_not_work(site):
    reason = Shell(site["HIDDEN"]).fails(NO_CONNECTION, "user", "create", "a", "--password", "b")
    assert site["CLOSED"] in reason
    assert "advertised.listeners" in reason
    assert f"--via {site['CLOSED']}=localhost:PORT" in reason
    Shell(site["HIDDEN"], "--via", f"{site['CLOSED']}={site['HIDDEN']}").ok(
        "user", "create", "a", "--password", "b")


def test_a_route_needs_a_certificate_for_the_advertised_name(site, tmp_path, monkeypatch):
    shell = Shell("", XDG_CONFIG_HOME=str(tmp_path))
    trust = pathlib.Path(site["trust"])
    monkeypatch.chdir(trust.parent)
    shell.ok("cluster", "add", "far", "--via", f"{site['BOTH']}={site['NAMED']}",
             "-Xsecurity.protocol=SASL_SSL", f"-Xssl.ca.location={trust.name}",
             "-Xsasl.mechanisms=PLAIN", "-Xsasl.username=ann", "-Xsasl.password=secret")
    monkeypatch.chdir(tmp_path)
    shell.ok("group", "list", "--profile", "far")
    assert "certificate" in shell.fails(NO_CONNECTION, "group", "list", "--profile", "far",
                                        "--via", f"k.invalid:1={site['BOTH']}")


def test_a_list_with_a_dead_address(site):
    Shell(f"{site['CLOSED']}, PLAINTEXT://{site['OPEN']},").ok("user", "list")


def test_kerberos(tmp_path, make_broker):
    with kdc.running(tmp_path) as realm:
        port = free_port()
        make_broker(listeners=f"SASL_PLAINTEXT://127.0.0.1:{port}",
                    advertised_listeners=f"SASL_PLAINTEXT://localhost:{port}",
                    security_inter_broker_protocol="SASL_PLAINTEXT",
                    sasl_jaas_config=realm.module("kafka/localhost"))

        def log_in(*options, **variables):
            return Shell(f"localhost:{port}", "-Xsecurity.protocol=SASL_PLAINTEXT", *options,
                         **variables).run("user", "list")

        jaas = realm.write("client.conf", f"KafkaClient {{ {realm.module('bob')} }};")
        for done in (log_in("-Xsasl.jaas.config=" + realm.module("bob")),
                     log_in(KRB5CCNAME=realm.tickets("bob")),
                     log_in(KAFKA_OPTS=f"-Djava.security.auth.login.config={jaas}")):
            assert done.returncode == OK, done
        assert b"cannot log in" in log_in(KRB5CCNAME=str(tmp_path / "none")).stderr
