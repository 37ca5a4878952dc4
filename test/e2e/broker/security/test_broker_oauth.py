# SPDX-License-Identifier: Apache-2.0
"""OAUTHBEARER: verdicts on tokens, keys from files and issuers, and tokens between nodes."""
import hmac
import json
import subprocess
import time
import urllib.request

import kwire
import pytest
import timeouts
from brokers import BIN, kcat
from certificates import Authority
from cluster import Cluster
from cryptography.hazmat.primitives import serialization
from harness import free_port, poll_until
from issuer import AUDIENCE, MISSING, NAME, Issuer, Key, claims, encode, key_set, number
from kafka_java import RELEASE_4, Kafka4, java
from kcat_steps import consume
from logins import is_admitted
from token_listener import (
    FAILED,
    INVALID,
    MODULE,
    OWN,
    PACKAGE,
    log_in,
    message,
    serving,
    settings_of,
    verdict,
)


@pytest.fixture(autouse=True)
def no_proxy(monkeypatch):
    monkeypatch.setenv("no_proxy", "*")


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    a = Authority(tmp_path_factory.mktemp("ca"))
    a.server = a.issue("server", hosts=["127.0.0.1"])
    return a


# ---- verdicts

# The first keys have the members that Keycloak, Entra ID, Auth0 and Kubernetes publish.
RSA = Key("rsa", 2048, use="sig", x5t="dGh1bWI", issuer="https://login.example/{tenantid}/v2.0")
FIXED = Key("fixed", 2048, use="sig", alg="RS256", key_ops=["verify"])
WRAPS = Key("wraps", 2048, use="enc", alg="RSA-OAEP")
SIGNED = Key("signed", 2048, n=number(RSA.private.public_key().public_numbers().n, 257))
SHORT, ED = Key("short", 1024), Key("ed", "Ed25519")
P256, P384, P521 = Key("p256"), Key("p384", "P-384"), Key("p521", "P-521")
TWIN = Key("rsa")
KEYS = [WRAPS, RSA, FIXED, SIGNED, SHORT, P256, P384, P521, ED, TWIN]


def with_hmac():
    """The public key as the password of HS256."""
    text = encode({"alg": "HS256", "kid": RSA.kid}) + "." + encode(claims())
    secret = RSA.private.public_key().public_bytes(serialization.Encoding.PEM,
                                                   serialization.PublicFormat.SubjectPublicKeyInfo)
    return text + "." + encode(hmac.digest(secret, text.encode(), "sha256"))


def accepted_by_both(now):
    return {
        **{alg: RSA.token({"alg": alg})
           for alg in ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512")},
        **{f"key {key.kid}": key.token() for key in (FIXED, SIGNED, P256, P384, P521, ED)},
        "the key names another algorithm": FIXED.token({"alg": "PS256"}),
        "two types of keys with one id": TWIN.token(),
        "no key id": P384.token({"kid": MISSING}),
        "access token of RFC 9068": RSA.token({"typ": "at+jwt"}, scope="a b"),
        "Kubernetes": RSA.token(aud=["api", AUDIENCE], sub="system:serviceaccount:a:b", nbf=now,
                                **{"kubernetes.io": {"pod": {"name": "p"}}}),
        "Okta": RSA.token(scp=["read"], ver=1, sub="a@example.com"),
        "Auth0": RSA.token(sub="auth0|5f7c", gty="client-credentials"),
        "many groups": RSA.token(groups=[f"{i:036}" for i in range(900)]),
        "odd characters": RSA.token(cut="Zo\ud83d", low="\ude00", nul="a\0", **{"\0": "\\u0000"}),
        "huge number": RSA.token(serial=10**30),
        "fractions of seconds": RSA.token(exp=now + 600.5, iat=now - 0.5),
        "expired within the skew": RSA.token(exp=now - 5, iat=now - 60),
        "early within the skew": RSA.token(nbf=now + 10),
        "issued in the future": RSA.token(iat=now + 300),
        "nbf is null": RSA.token(nbf=None),
        "user beyond ASCII": RSA.token(sub="jürgen 😀"),
        "padded signature": RSA.token() + "==",
        "acts as itself": message(RSA.token(), "a=alice"),
        "extensions": message(RSA.token(), more="logicalCluster=lkc-1\1host=a b\1"),
        "scheme in capitals": message(RSA.token()).replace("Bearer ", "BEARER  "),
    }


def refused_by_both(now):
    head, body, signature = RSA.token().split(".")
    stranger = Key("stranger")
    return {
        **{f"alg {alg}": f"{encode({'alg': alg})}.{body}.{end}"
           for alg, end in (("none", ""), ("None", signature), ("nOnE", "AA"))},
        "none with a key": f"{encode({'alg': 'none', 'kid': 'rsa'})}.{body}.{signature}",
        "HMAC with the public key": with_hmac(),
        "no signature": f"{head}.{body}.",
        "other claims": f"{head}.{encode(claims(sub='admin'))}.{signature}",
        "short signature": f"{head}.{body}.{signature[:-4]}",
        "PSS that says RS256": RSA.token(sign_as="PS256"),
        "RSA with a curve's key": RSA.token({"kid": "p256"}),
        "other curve": P256.token({"alg": "ES384"}),
        "ECDSA of zeros": P256.token().rpartition(".")[0] + "." + encode(bytes(64)),
        "key for encryption": WRAPS.token(),
        "key of 1024 bits": SHORT.token(),
        "own key in the header": stranger.token({"jwk": stranger.public, "kid": "p256"}),
        "critical extension": RSA.token({"crit": ["b65"], "b65": True}),
        "key id is a number": RSA.token({"kid": 1}),
        "opaque": "2YotnFZFEjr1zCsicMWpAA",
        "five parts": f"{head}.{body}.{signature}.AA.AA",
        "deep header": f"{encode('[' * 40000)}.{body}.{signature}",
        "claims are a list": RSA.token(text="[]"),
        "user twice": RSA.token(text=json.dumps(claims())[:-1] + ', "sub": "admin"}'),
        **{f"no {name}": RSA.token(**{name: MISSING})
           for name in ("iss", "aud", "sub", "iat", "exp")},
        "other issuer": RSA.token(iss=NAME + "/"),
        "other audience": RSA.token(aud="kafka2"),
        "both audiences as one": RSA.token(aud=f"other, {AUDIENCE}"),
        "empty list of audiences": RSA.token(aud=[]),
        "expired": RSA.token(exp=now - 31, iat=now - 100),
        "early": RSA.token(nbf=now + 300),
        "ends before it is issued": RSA.token(iat=now + 700),
        "end as text": RSA.token(exp=str(now + 600)),
        "negative iat": RSA.token(iat=-5),
        "empty user": RSA.token(sub=""),
        "user is a number": RSA.token(sub=7),
    }


def malformed_for_both():
    token = RSA.token()
    return {"acts as another": message(token, "a=admin"),
            "channel binding": "p=tls-unique" + message(token)[1:],
            "no end": message(token)[:-1],
            "no token": "n,,\1host=a\1\1",
            "digit in an extension": message(token, more="a1=b\1"),
            "empty extension": message(token, more="a=\1"),
            "only the confirmation": "\1"}


def differences():
    """Our verdict, and Kafka's."""
    return {"blank after the user": (RSA.token(sub="admin "), "refused", "accepted"),
            "line break in the user": (RSA.token(sub="a\nb"), "refused", "accepted"),
            "NUL in the user": (RSA.token(sub="admin\0x"), "refused", "accepted"),
            "half a character in the user": (RSA.token(sub="admin\ud83d"), "refused", "accepted"),
            "long user": (RSA.token(sub="a" * 1025), "refused", "accepted"),
            "large token": (RSA.token(pad="a" * 50000), "refused", "accepted"),
            "ends in year 9999": (RSA.token(exp=253402300799), "accepted", "closed"),
            "other scheme": (message(RSA.token()).replace("Bearer", "Basic"), "refused at once",
                             "closed"),
            "empty scope": (RSA.token(scope=""), "accepted", "refused"),
            "scope twice": (RSA.token(scope=["a", "a"]), "accepted", "refused")}


def wrong_verdicts(port, of_kafka):
    now = int(time.time())
    cases = {name: (text, ours, ours)
             for ours, group in (("accepted", accepted_by_both(now)),
                                 ("refused", refused_by_both(now)),
                                 ("refused at once", malformed_for_both()))
             for name, text in group.items()} | differences()
    found = {name: verdict(port, case[0]) for name, case in cases.items()}
    return {name: got for name, got in found.items() if got != cases[name][1 + of_kafka]}


@pytest.fixture(scope="module")
def keys_file(tmp_path_factory):
    path = tmp_path_factory.mktemp("keys") / "jwks.json"
    path.write_text(key_set(KEYS))
    return path


@pytest.fixture(scope="module")
def with_file(tmp_path_factory, keys_file):
    with serving(tmp_path_factory.mktemp("file"), f"file://{keys_file}", super_users="User:alice",
                 authorizer_class_name="kafka.security.authorizer.AclAuthorizer") as b:
        yield b


def test_verdicts(with_file):
    assert wrong_verdicts(with_file.token_port, of_kafka=False) == {}
    log = with_file.log(0)
    assert "key 5 cannot be used: an RSA key needs 2048" in log and "no effect" not in log
    with open(f"/proc/{with_file.process.pid}/maps", encoding="utf-8") as maps:
        assert "libcurl" not in maps.read()


@pytest.mark.long
def test_verdicts_of_kafka(tmp_path, keys_file, monkeypatch):
    url, port = f"file://{keys_file}", free_port()
    monkeypatch.setenv("KAFKA_OPTS", f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={url}")
    kafka = Kafka4(tmp_path, settings_of(url, 'unsecuredLoginStringClaim_sub="broker"'))
    kafka.conf.write_text(kafka.conf.read_text().replace(
        "\nlisteners=", f"\nlisteners=TOKEN://127.0.0.1:{port},"))
    try:
        kafka.start()
        assert wrong_verdicts(port, of_kafka=True) == {}
    finally:
        kafka.process.kill()


def topic_error(conn):
    answer = conn.ask("metadata", 4, {"topics": [{"name": "t"}]})
    return answer["topics"][0]["error_code"]


def test_a_session_ends_with_its_token(with_file):
    denied = 29
    with kwire.Conn(with_file.token_port) as conn:
        assert 590000 < log_in(conn, message(P256.token()))["session_lifetime_ms"] < 610000
        assert topic_error(conn) != denied
        late = P256.token(life_s=-10, iat=0)
        assert 0 < log_in(conn, message(late))["session_lifetime_ms"] < 30000
        assert log_in(conn, message(P256.token(sub="bob")))["error_code"] == FAILED
    with kwire.Conn(with_file.token_port) as conn:
        log_in(conn, message(P256.token(sub="bob")))
        assert topic_error(conn) == denied


# ---- keys from an issuer

def test_keys_change_and_the_issuer_fails(tmp_path, ca):
    old, new = Key("old"), Key("new")
    own = ca.issue("broker", kind="p12", password="store-secret")
    options = (f'ssl.truststore.location="{ca.trust}" ssl.keystore.location="{own}" '
               'ssl.keystore.password="store-secret"')
    with Issuer([old], ca.server, ca.trust) as issuer, serving(
            tmp_path, issuer.url + "/keys", options,
            sasl_oauthbearer_jwks_endpoint_refresh_ms=1000) as b:
        assert verdict(b.token_port, old.token()) == "accepted"
        issuer.keys = [new]
        assert verdict(b.token_port, new.token()) == "accepted"
        issuer.failure = (200, " " * (1 << 20) + key_set([old]))
        b.wait_logged("the response has more than 1048576 bytes; what it gave last stays in use")
        assert verdict(b.token_port, new.token()) == "accepted"
        assert verdict(b.token_port, old.token()) == "closed"
        issuer.failure = None
        b.wait_logged("works again")
        assert verdict(b.token_port, old.token()) == "refused"
        issuer.may_respond.clear()
        asked = len(issuer.requests)
        poll_until(lambda: len(issuer.requests) > asked, 10, b.log)
        assert verdict(b.token_port, new.token()) == "accepted"
    assert "Operation" not in b.log(0), "the stop has waited for the timeout"


def test_a_key_that_is_published_during_a_fetch(tmp_path):
    with Issuer([P256]) as issuer:
        issuer.may_respond.clear()
        with serving(tmp_path, issuer.url + "/keys") as b, kwire.Conn(b.token_port) as conn:
            poll_until(lambda: issuer.requests, 10, b.log)
            issuer.keys = [P384]
            conn.ask("sasl_handshake", 1, {"mechanism": "OAUTHBEARER"})
            conn.send(conn.frame("sasl_authenticate", 1,
                                 {"auth_bytes": message(P384.token()).encode()}))
            assert verdict(b.token_port, "\1") == "refused at once"  # so the first one has arrived
            issuer.may_respond.set()
            response = conn.socket.recv(1000)
            assert response[8:10] == bytes(2) and INVALID.encode() not in response


@pytest.mark.parametrize("member", ["x5t", "x5t#S256"])
def test_a_thumbprint_names_a_key_behind_a_redirection(tmp_path, member):
    keys = [Key(f"k{i}", **{member: f"print{i}"}) for i in range(10)]
    with Issuer(keys) as issuer, serving(tmp_path, issuer.url + "/moved?/keys") as b:
        header = {"kid": MISSING, member: "print9"}
        assert verdict(b.token_port, keys[9].token(header)) == "accepted"
        assert verdict(b.token_port, keys[0].token(header)) == "refused"


def test_no_redirection_gives_up_https(tmp_path, ca):
    with Issuer([P256]) as plain, Issuer([], ca.server) as issuer, serving(
            tmp_path, f"{issuer.url}/moved?{plain.url}/keys",
            f'ssl.truststore.location="{ca.trust}"') as b:
        b.wait_logged("a redirection to another scheme is not followed")
        assert not plain.requests


@pytest.mark.long
def test_an_issuer_that_does_not_respond(tmp_path):
    with Issuer([P256]) as issuer:
        issuer.may_respond.clear()
        with serving(tmp_path, issuer.url + "/keys") as b:
            assert verdict(b.token_port, P256.token()) == "closed"
            assert "timed out" in b.log(0)
            issuer.may_respond.set()
            assert verdict(b.token_port, P256.token()) == "accepted"


@pytest.mark.parametrize("trusts, says", [(False, "certificate problem"), (True, "subject name")])
def test_an_issuer_with_a_wrong_certificate(tmp_path, ca, trusts, says):
    options = f'ssl.truststore.location="{ca.trust}"' if trusts else ""
    certificate = ca.issue("other", hosts=["other.example"]) if trusts else ca.server
    with Issuer([P256], certificate) as issuer, serving(tmp_path, issuer.url + "/keys",
                                                        options) as b:
        assert verdict(b.token_port, P256.token()) == "closed"
        assert says in b.log(0) and not issuer.requests


# ---- real clients

def test_librdkafka_gets_no_access_with_an_unsigned_token(with_file):
    done = subprocess.run(
        ["kcat", "-b", f"127.0.0.1:{with_file.token_port}", "-L", "-m", "1", "-X",
         "security.protocol=sasl_plaintext", "-X", "sasl.mechanism=OAUTHBEARER", "-X",
         "enable.sasl.oauthbearer.unsecure.jwt=true", "-X",
         "sasl.oauthbearer.config=principal=alice"],
        text=True, capture_output=True, timeout=60, check=False)
    assert done.returncode == 1 and "broker 0" not in done.stdout, done.stderr


@pytest.mark.long
def test_java(tmp_path, monkeypatch):
    """The tokens live so shortly that the client has to log in again on its open connections."""
    with Issuer([RSA]) as issuer, serving(tmp_path, issuer.url + "/keys") as b:
        issuer.life_s = 4
        url = issuer.url + "/token"
        monkeypatch.setenv("JAVA_TOOL_OPTIONS",
                           f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={url}")
        conf = tmp_path / "client.properties"
        conf.write_text(
            f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
            f"sasl.jaas.config={MODULE};\nsasl.oauthbearer.token.endpoint.url={url}\n"
            f"sasl.login.callback.handler.class={PACKAGE}OAuthBearerLoginCallbackHandler\n"
            "sasl.oauthbearer.client.credentials.client.id=app\n"
            "sasl.oauthbearer.client.credentials.client.secret=app-secret\n"
            f"bootstrap.servers=127.0.0.1:{b.token_port}\n")
        said = java("org.apache.kafka.tools.ProducerPerformance", "--topic", "t", "--num-records",
                    100, "--throughput", 10, "--record-size", 10, "--command-config", conf,
                    "--print-metrics", release=RELEASE_4)
        metrics = {line.split(":")[1]: line.split()[-1] for line in said.splitlines()
                   if line.startswith("producer-metrics:")}
        assert float(metrics["record-error-total"]) == 0 and "refused" not in b.log(0), said
        with timeouts.limit():  # the JVM's first login counts towards its ten seconds
            assert float(metrics["successful-reauthentication-total"]) >= 2, said


# ---- between nodes

def give_tokens(c, issuer):
    c.set({"listener.security.protocol.map":
           "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,INNER:SASL_PLAINTEXT",
           "inter.broker.listener.name": "INNER", "sasl.enabled.mechanisms": "OAUTHBEARER",
           "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
           "sasl.mechanism.controller.protocol": "OAUTHBEARER",
           "sasl.jaas.config": MODULE + 'clientId="node" clientSecret="node-secret" '
                                        'scope="a b" extension_cluster="one";',
           "sasl.login.callback.handler.class": PACKAGE + "OAuthBearerLoginCallbackHandler",
           "sasl.oauthbearer.jwks.endpoint.url": issuer.url + "/keys",
           "sasl.oauthbearer.token.endpoint.url": issuer.url + "/token",
           "sasl.oauthbearer.expected.issuer": NAME,
           "sasl.oauthbearer.expected.audience": AUDIENCE,
           "default.replication.factor": len(c.nodes), "min.insync.replicas": 2})
    for node in c.nodes:
        node.properties["listeners"] += f",INNER://127.0.0.1:{free_port()}"


def test_nodes_log_in_with_tokens(tmp_path):
    """The issuer is down at first. Later its tokens expire while records are replicated."""
    with Issuer([P256]) as issuer, Cluster(tmp_path, ["broker,controller", "broker"]) as c:
        issuer.life_s, issuer.failure = 3, (503, "")
        give_tokens(c, issuer)
        for node in c.nodes:
            node.launch()
        c.nodes[1].wait_logged("status 503; this node cannot log in at others")
        issuer.failure = None
        for node in c.nodes:
            node.wait_ready()
        kcat(c.nodes[0], "-P", "-t", "t", "-X", "acks=all", stdin="first\n")
        tokens = len(issuer.forms)
        poll_until(lambda: len(issuer.forms) >= tokens + 8, 30, c.logs)  # two for each of 4 logins
        kcat(c.nodes[0], "-P", "-t", "t", "-X", "acks=all", stdin="second\n")
        assert consume(c.nodes[1], "t") == "first\nsecond\n"
        assert issuer.forms[-1]["scope"] == ["a b"]
        with kwire.Conn(c.nodes[0].controller_port) as conn:
            log_in(conn, message(P256.token()))
            assert not is_admitted(conn)
        for node in reversed(c.nodes):
            node.stop()
            log = node.log(0)
            for text in ("eyJ", "-secret", "no effect"):
                assert text not in log
        with timeouts.limit():  # a node has about half a second for each new token and login
            assert not any("has not authenticated again" in n.log(0) for n in c.nodes), c.logs()


def test_metrics_count_the_controller_listener(tmp_path):
    def metric(name):
        with urllib.request.urlopen(address + "/metrics", timeout=30) as response:
            return float(response.read().decode().split(f"\nreeve_broker_{name} ")[1].split()[0])

    address = f"http://127.0.0.1:{free_port()}"
    with Issuer([P256]) as issuer, Cluster(tmp_path, ["broker,controller"]) as c:
        give_tokens(c, issuer)
        c.set({"listener.security.protocol.map":
               "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,INNER:PLAINTEXT",
               "metrics.listener": address, "sasl.oauthbearer.jwks.endpoint.refresh.ms": 1000})
        node = c.start().nodes[0]
        assert verdict(node.controller_port, P256.token(aud="other")) == "refused"
        issuer.failure = (503, "")
        poll_until(lambda: metric("failed_logins_total") == 1 and
                   metric("oauth_fetch_failures_total") > 0 and
                   1 <= metric("oauth_keys_age_seconds") < 600, 10, c.logs)


@pytest.mark.long
def test_nodes_are_killed_while_the_keys_change(tmp_path):
    """Node 3 has its token in a file."""
    with Issuer([P256]) as issuer, Cluster(tmp_path) as c:
        issuer.life_s = 4
        give_tokens(c, issuer)
        token = tmp_path / "token"
        token.write_text(P256.token(sub="node") + "\n")
        c.nodes[2].properties["sasl.oauthbearer.token.endpoint.url"] = f"file:{token}"
        c.start()

        def all_in_sync():
            topics = c.nodes[0].metadata()["topics"]
            return topics and len(topics[0]["partitions"][0]["isrs"]) == 3

        for victim, other in zip(c.nodes, c.nodes[1:] + c.nodes):
            kcat(victim, "-P", "-t", "t", "-X", "acks=all", stdin="before\n")
            poll_until(all_in_sync, 60, c.logs)
            issuer.keys.append(Key(f"after {victim.id}"))
            victim.kill()
            kcat(other, "-P", "-t", "t", "-X", "acks=all", stdin="after\n")
            victim.start()
        poll_until(all_in_sync, 60, c.logs)
        assert consume(c.nodes[0], "t") == "before\nafter\n" * 3
        assert "refused 127" not in "".join(node.log(0) for node in c.nodes), c.logs()


def test_a_wrong_client_secret(tmp_path):
    with Issuer([P256]) as issuer, serving(
            tmp_path, issuer.url + "/keys", 'clientId="node" clientSecret="wrong-secret"',
            inter_broker_listener_name="TOKEN", sasl_mechanism_inter_broker_protocol="OAUTHBEARER",
            sasl_oauthbearer_token_endpoint_url=issuer.url + "/token") as b:
        b.wait_logged("the response has the status 401 (invalid_client)")


# ---- settings

INNER = {"inter.broker.listener.name": "TOKEN",
         "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER"}
KEYS_URL = OWN + "sasl.oauthbearer.jwks.endpoint.url"
TOKEN_URL = "sasl.oauthbearer.token.endpoint.url"


@pytest.mark.parametrize("more, says", [
    ({}, None),
    ({"sasl.oauthbearer.expected.audience": ""}, "needs sasl.oauthbearer.expected.audience"),
    ({"sasl.oauthbearer.expected.audience": "",
      "sasl.oauthbearer.allow.unverified.audience": "true"}, None),
    ({OWN + "sasl.oauthbearer.expected.issuer": " "}, "needs sasl.oauthbearer.expected.issuer"),
    ({OWN + "sasl.oauthbearer.clock.skew.seconds": "soon"}, "clock.skew.seconds=soon: must be"),
    ({KEYS_URL: "/etc/jwks.json"}, "must be https://HOST/PATH"),
    ({KEYS_URL: "https://me:my-secret@127.0.0.1/keys"}, "without a user"),
    ({KEYS_URL: "file:///none/jwks.json"}, "file:///none/jwks.json: "),
    ({KEYS_URL: f"file:{__file__}"}, "it is not JSON"),
    ({KEYS_URL: "https://127.0.0.1/keys",
      OWN + "sasl.jaas.config": MODULE + 'ssl.truststore.location="/none/ca.pem";'}, "ca.pem: No"),
    ({OWN + "sasl.server.callback.handler.class":
      PACKAGE + "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"},
     "sasl.oauthbearer.allow.unsigned=true allows"),
    ({OWN + "sasl.server.callback.handler.class": "com.example.Gate"},
     "a Java class that decides who gets in"),
    ({OWN + "sasl.server.callback.handler.class":
      PACKAGE + "secured.OAuthBearerValidatorCallbackHandler"}, None),
    ({"sasl.oauthbearer.jwt.validator.class": "com.example.Strict"}, "cannot be loaded"),
    (INNER, "needs a token from sasl.oauthbearer.token.endpoint.url"),
    (INNER | {TOKEN_URL: "https://127.0.0.1/token"}, "needs clientId and clientSecret"),
    (INNER | {TOKEN_URL: "https://127.0.0.1/token", "sasl.oauthbearer.assertion.file": "/a"},
     "assertion.* is not supported"),
    (INNER | {TOKEN_URL: f"file:{__file__}"}, "it is no token"),
])
def test_settings(tmp_path, keys_file, more, says):
    settings = {"listeners": "PLAINTEXT://127.0.0.1:0,TOKEN://127.0.0.1:0",
                **settings_of(f"file:{keys_file}"), **more}
    words = [word for key, value in settings.items() for word in ("--set", f"{key}={value}")]
    done = subprocess.run([BIN, "--check-config", "--data-dir", tmp_path, *words],
                          capture_output=True, text=True, timeout=20, check=False)
    assert done.returncode == bool(says) and (says or "") in done.stderr, done.stderr
    assert "-secret" not in done.stderr and "no effect" not in done.stderr


def test_keys_that_nothing_uses_do_not_stop_the_start(tmp_path):
    provider = "org.apache.kafka.common.config.provider.EnvVarConfigProvider"
    settings = ["config.providers=env", "sasl.oauthbearer.clock.skew.seconds=soon",
                f"config.providers.env.class={provider}",
                "sasl.oauthbearer.client.credentials.client.secret=${env:NOT_SET}",
                "password.encoder.secret=${env:NOT_SET}", "ssl.allow.dn.changes=yes"]
    words = [word for setting in settings for word in ("--set", setting)]
    done = subprocess.run([BIN, "--check-config", "--data-dir", tmp_path, *words],
                          capture_output=True, text=True, timeout=20, check=False)
    assert done.returncode == 0 and "password.encoder.secret has no effect" in done.stderr
    assert "password.encoder.secret" not in done.stdout
