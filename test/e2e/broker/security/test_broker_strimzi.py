# SPDX-License-Identifier: Apache-2.0
"""The class names and options of Strimzi's OAuth library."""
import json
import os
import subprocess
import time

import harness
import kwire
import pytest
from brokers import BIN, Broker, kcat
from certificates import Authority
from cluster import Cluster
from harness import free_port
from issuer import MISSING, NAME, Issuer, Key, claims, encode
from kafka_env import pinned_jars
from kafka_java import HERE, JAVA, RELEASE_4, class_path
from kshell import Shell
from token_listener import MODULE, log_in, message, verdict

STRIMZI = "io.strimzi.kafka.oauth."
VALIDATOR = STRIMZI + "server.JaasServerOauthValidatorCallbackHandler"
RSA, EC = Key("rsa", 2048, use="sig", alg="RS256"), Key("ec", use="sig")
BARE, WRAPS, ED = Key("bare"), Key("wraps", use="enc"), Key("ed", "Ed25519", use="sig")
SHORT = Key("short", 1024, use="sig")
GROUPS = ["7", "a", "a b", "a,b", "a:b", "b", "c"]


@pytest.fixture(scope="module")
def issuer():
    with pytest.MonkeyPatch.context() as patch, Issuer([BARE, WRAPS, ED, SHORT, RSA, EC]) as made:
        patch.setenv("no_proxy", "*")
        yield made


def options_of(url, more):
    options = {"jwks.endpoint.uri": url + "/keys", "valid.issuer.uri": NAME, **more}
    return {"oauth." + key: value for key, value in options.items() if value is not MISSING}


def keys_of(name, options):
    """For one listener, as Strimzi's operator writes them."""
    own = f"listener.name.{name.lower()}."
    module = " ".join(f'{key}="{value}"' for key, value in options.items())
    return {own + "oauthbearer.sasl.server.callback.handler.class": VALIDATOR,
            own + "oauthbearer.sasl.jaas.config":
                f'{MODULE}unsecuredLoginStringClaim_sub="thePrincipalName" {module} '
                f'oauth.config.id="{name}";',
            own + "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.enabled.mechanisms": "",
            "principal.builder.class": STRIMZI + "server.OAuthKafkaPrincipalBuilder"}


# ---- verdicts

def token(key=RSA, header=None, **more):
    return key.token(header, **{"typ": "Bearer", **more})


def table(now):
    """For each set of options: a token, our verdict, and Strimzi's if it differs. A verdict is the
    user and her groups, or None."""
    alice = ["alice"]
    return [
        ({}, [(token(), alice), (token(EC), alice), (token(header={"alg": "PS384"}), alice),
              (token(BARE), None), (token(WRAPS), None), (token(ED), None),
              (token(header={"kid": MISSING}), None), (token(header={"kid": "ec"}), None),
              (f"{encode({'alg': 'none'})}.{encode(claims(typ='Bearer'))}.", None),
              (token(typ="ID"), None), (token(typ="bearer"), None), (token(typ=MISSING), None),
              (token(typ=MISSING, token_type="Bearer"), alice),
              (token(typ=None, token_type="Bearer"), None),
              (token(iss=NAME + "/"), None), (token(iss=MISSING), None),
              (token(aud=MISSING, iat=MISSING), alice), (token(nbf=now + 300), alice),
              (token(exp=now - 5), None), (token(exp=MISSING), None),
              (token(exp=str(now + 600)), alice), (token(sub=MISSING), None),
              (token(sub=12345), ["12345"]), (token(groups=["a"]), alice),
              (token(sub=None), None, ["null"]), (token(sub=""), None, [""]),
              (token(sub="admin "), None, ["admin "]), (token(SHORT), None, alice)]),
        ({"jwks.ignore.key.use": "yes", "check.access.token.type": "0", "check.issuer": "false",
          "valid.issuer.uri": MISSING},
         [(token(BARE, typ=MISSING, iss="x"), alice), (token(WRAPS), alice)]),
        ({"check.audience": "true", "client.id": "kafka", "check.issuer": "false"},
         [(token(), alice), (token(aud=["x", "kafka"]), alice), (token(aud="x kafka"), alice),
          (token(aud="x,kafka"), None), (token(aud=["x kafka"]), None), (token(aud=MISSING), None),
          (token(iss="x"), None)]),
        ({"username.claim": "user.name", "username.prefix": "u-", "fallback.username.prefix": "c-",
          "fallback.username.claim": "['client'].['id']"},
         [(token(**{"user.name": "ann"}, client={"id": "app"}), ["u-ann"]),
          (token(user={"name": "ann"}), None), (token(client={"id": "app"}), ["c-app"]),
          (token(**{"user.name": ""}, client={"id": 7}), ["c-7"]), (token(client="app"), None),
          (token(client={"id": " admin"}), None, ["c-admin"])]),
        ({"groups.claim": "$.realm.roles"},
         [(token(realm={"roles": ["b", " a ", "", 7, "a,b"]}), ["alice", "7", "a", "a,b", "b"]),
          (token(realm={"roles": "c, a b"}), ["alice", "a b", "c"]), (token(), alice),
          (token(realm={"roles": None}), alice, None), (token(realm={"roles": {"a": 1}}), None),
          (token(realm={"roles": ["a", "b\n."]}), None, ["alice", "a", "b\n."])]),
        ({"groups.claim": "$.clients.*.roles[*]"},
         [(token(clients={"x": {"roles": ["a"]}, "y": {"roles": ["c"]}, "z": 1}),
           ["alice", "a", "c"])]),
        ({"groups.claim": "groups", "groups.claim.delimiter": ":"},  # Strimzi always takes a comma.
         [(token(groups="a:b"), ["alice", "a", "b"], ["alice", "a:b"])]),
        ({"custom.claim.check": "@.org == 'x' && ('kafka' in @.roles || @.azp =~ /^ops-.+$/i)"},
         [(token(org="x", roles=["kafka"]), alice), (token(org="y", roles=["kafka"]), None),
          (token(org="x", roles=[], azp="OPS-1"), alice), (token(org="x", roles=["k"]), None),
          (token(org="x", roles="kafka"), None), (token(), None)])]


def is_seen_as(port, text, names):
    """Each group may see a topic of its own."""
    if names is None:
        return verdict(port, text) == "refused"
    with kwire.Conn(port) as conn:
        answer = log_in(conn, message(text, "a=" + names[0]))
        if answer["error_code"] or answer["auth_bytes"]:
            return False
        topics = conn.ask("metadata", 4, {"topics": None})["topics"]
        return sorted(GROUPS[int(topic["name"])] for topic in topics) == names[1:]


def test_verdicts(tmp_path, issuer):
    rows = table(int(time.time()))
    ports = [free_port() for _ in rows]
    b = Broker(tmp_path, super_users="User:ANONYMOUS",
               authorizer_class_name="kafka.security.authorizer.AclAuthorizer")
    listeners, protocols = f"PLAINTEXT://{b.address}", "PLAINTEXT:PLAINTEXT"
    for i, (options, _) in enumerate(rows):
        b.settings |= keys_of(f"OAUTH-{i}", options_of(issuer.url, options))
        listeners += f",OAUTH-{i}://127.0.0.1:{ports[i]}"
        protocols += f",OAUTH-{i}:SASL_PLAINTEXT"
    b.settings |= {"listeners": listeners, "listener.security.protocol.map": protocols}
    try:
        sh = Shell(b.start().address)
        for i, group in enumerate(GROUPS):
            sh.ok("topic", "create", i)
            sh.ok("acl", "create", "--allow-principal", "Group:" + group, "--operation", "Describe",
                  "--topic", i)
        assert [(i, k) for i, (_, cases) in enumerate(rows) for k, case in enumerate(cases)
                if not is_seen_as(ports[i], *case[:2])] == []
        assert "has no effect" not in b.log(0) and "eyJ" not in b.log(0)
    finally:
        b.kill()


@pytest.mark.long
def test_verdicts_of_strimzi(tmp_path, issuer):
    cases = [(options_of(issuer.url, options), case)
             for options, group in table(int(time.time())) for case in group]
    (tmp_path / "cases").write_text(json.dumps([{"options": options, "token": case[0]}
                                                for options, case in cases]))
    path = ":".join([pinned_jars(os.path.join(HERE, "jars.txt"), "strimzi-0.17.1"),
                     class_path(RELEASE_4), str(tmp_path)])
    subprocess.run([*harness.JAVAC, "-cp", path, "-d", tmp_path,
                    os.path.join(HERE, "java_strimzi", "Verdicts.java")], check=True, timeout=120)
    said = subprocess.run([*JAVA, "-cp", path, "Verdicts", tmp_path / "cases"], check=True,
                          stdout=subprocess.PIPE, timeout=200).stdout
    assert json.loads(said) == [case[-1] for _, case in cases]


# ---- options

def check(folder, url, options, variables=None, **more):
    settings = {"listeners": "PLAINTEXT://127.0.0.1:0,OAUTH://127.0.0.1:0",
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OAUTH:SASL_PLAINTEXT",
                **keys_of("OAUTH", options_of(url, options)), **more}
    words = [word for key, value in settings.items() for word in ("--set", f"{key}={value}")]
    done = subprocess.run([BIN, "--check-config", "--data-dir", folder, *words], text=True,
                          env=os.environ | (variables or {}), capture_output=True, timeout=20,
                          check=False)
    assert "-secret" not in done.stdout + done.stderr
    return done.stderr if done.returncode else None


@pytest.mark.parametrize("options, variables, says", [
    ({"enable.metrics": "true", "fail.fast": "false", "http.retries": "2", "client.id": "kafka",
      "client.secret": "my-secret", "connect.timeout.seconds": "10", "scope": "a",
      "include.accept.header": "false", "jwks.refresh.min.pause.seconds": "0"}, {}, None),
    ({"introspection.endpoint.uri": "x"}, {}, "oauth.introspection.endpoint.uri in the login"),
    ({"refresh.token": "my-secret"}, {}, "oauth.refresh.token in the login module is not supp"),
    ({"check.audiense": "true"}, {}, "oauth.check.audiense in the login module is no option"),
    ({"access.token.is.jwt": "false"}, {}, "oauth.access.token.is.jwt"),
    ({"ssl.endpoint.identification.algorithm": ""}, {}, "oauth.ssl.endpoint.identification."),
    ({"jwks.endpoint.uri": MISSING}, {}, "oauth.jwks.endpoint.uri is missing"),
    ({"valid.issuer.uri": MISSING}, {}, "oauth.valid.issuer.uri must name"),
    ({"valid.issuer.uri": "", "check.issuer": "false"}, {}, "oauth.valid.issuer.uri in"),
    ({"check.audience": "true", "client.id": ""}, {}, "needs the audience in oauth.client.id"),
    ({"check.audience": "on"}, {}, "must be true or false"),
    ({"jwks.refresh.seconds": "301"}, {}, "oauth.jwks.expiry.seconds must be at least"),
    ({"username.prefix": "u-"}, {}, "needs oauth.username.claim"),
    ({"custom.claim.check": "@.roles.length() > 1"}, {}, "not supported, at character 15"),
    ({"custom.claim.check": ""}, {}, "oauth.custom.claim.check"),
    ({"groups.claim": "$..roles"}, {}, "oauth.groups.claim"),
    ({"ssl.truststore.location": "/none/ca.p12"}, {}, "ca.p12: No"),
    ({"server.bearer.token.location": "/none/token"}, {}, "/none/token: "),
    ({"jwks.endpoint.uri": MISSING}, {"OAUTH_JWKS_ENDPOINT_URI": "http://127.0.0.1/keys"}, None),
    ({"check.audience": "false"}, {"OAUTH_CHECK_AUDIENCE": "true"}, "variable OAUTH_CHECK_AUD"),
    ({}, {"oauth.valid.token.type": "x"}, "in the variable oauth.valid.token.type is not supp"),
    ({}, {"OAUTH_CHECK_AUDIENCE": "false", "KAFKA_OPTS": "-Doauth.check.audience=1"}, "KAFKA_OPTS"),
    ({}, {"JAVA_TOOL_OPTIONS": "-Doauth.check.audience=true"}, "JAVA_TOOL_OPTIONS is not read")])
def test_options(tmp_path, issuer, options, variables, says):
    refusal = check(tmp_path, issuer.url, options, variables)
    assert says in refusal if says else refusal is None


@pytest.mark.parametrize("key, name", [
    ("authorizer.class.name", "server.authorizer.KeycloakAuthorizer"),
    ("listener.name.oauth.plain.sasl.server.callback.handler.class",
     "server.plain.JaasServerOauthOverPlainValidatorCallbackHandler")])
def test_other_classes_stop_the_start(tmp_path, issuer, key, name):
    assert key in check(tmp_path, issuer.url, {}, **{key: STRIMZI + name})


def test_nodes_log_in_with_strimzis_handler(tmp_path, monkeypatch):
    """All options are variables, as in Strimzi's examples for Docker Compose."""
    ca = Authority(tmp_path / "ca")
    with (Issuer([EC], ca.issue("issuer", hosts=["127.0.0.1"])) as issuer,
          Cluster(tmp_path, ["broker,controller", "broker"]) as c):
        for name, value in {"JWKS_ENDPOINT_URI": issuer.url + "/keys", "VALID_ISSUER_URI": NAME,
                            "TOKEN_ENDPOINT_URI": issuer.url + "/token", "CLIENT_ID": "node",
                            "CLIENT_SECRET": "node-secret", "SCOPE": "a&b", "AUDIENCE": "kafka",
                            "CHECK_ACCESS_TOKEN_TYPE": "false", "USERNAME_CLAIM": "sub",
                            "USERNAME_PREFIX": "app-", "SSL_TRUSTSTORE_TYPE": "PEM",
                            "SSL_TRUSTSTORE_LOCATION": str(ca.trust)}.items():
            monkeypatch.setenv("OAUTH_" + name, value)
        monkeypatch.setenv("no_proxy", "*")
        c.set({"listener.security.protocol.map":
               "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,INNER:SASL_PLAINTEXT",
               "inter.broker.listener.name": "INNER", "default.replication.factor": 2,
               "min.insync.replicas": 2, "sasl.mechanism.controller.protocol": "OAUTHBEARER",
               "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER"})
        for name in ("controller", "inner"):
            c.set(keys_of(name, {}) | {
                f"listener.name.{name}.oauthbearer.sasl.login.callback.handler.class":
                    STRIMZI + "client.JaasClientOauthLoginCallbackHandler"})
        for node in c.nodes:
            node.properties["listeners"] += f",INNER://127.0.0.1:{free_port()}"
            node.launch()
        for node in c.nodes:
            node.wait_ready()
        kcat(c.nodes[0], "-P", "-t", "t", "-X", "acks=all", stdin="first\n")
        assert issuer.forms[-1] == {"grant_type": ["client_credentials"], "scope": ["a&b"],
                                    "audience": ["kafka"]}
        assert set(issuer.authorizations) == {"Basic bm9kZTpub2RlLXNlY3JldA=="}  # also for the keys
        assert "has no effect" not in c.logs() and "-secret" not in c.logs()
