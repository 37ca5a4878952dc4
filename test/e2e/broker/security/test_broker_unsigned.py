# SPDX-License-Identifier: Apache-2.0
"""OAUTHBEARER with Kafka's unsigned tokens, which are for tests."""
import subprocess
import time

import pytest
from brokers import BIN, kcat
from cluster import Cluster
from harness import free_port
from issuer import MISSING, Key, claims, encode, key_set
from kafka_java import Kafka4
from token_listener import MODULE, OWN, serving, settings_of, verdict

ALLOW = "sasl.oauthbearer.allow.unsigned"
OPTIONS = ('unsecuredLoginStringClaim_sub="broker" unsecuredValidatorPrincipalClaimName="name" '
           'unsecuredValidatorScopeClaimName="scp" unsecuredValidatorRequiredScope="a b" '
           'unsecuredValidatorAllowableClockSkewMs="60000"')
SETTINGS = {key: value for key, value in settings_of("", OPTIONS).items()
            if not key.endswith((".class", ".url"))}


def token(alg="none", **more):
    return f"{encode({'alg': alg})}.{encode(claims(**{'name': 'ann', 'scp': ['b', 'a'], **more}))}."


def wrong_verdicts(port):
    now = time.time()
    accepted = [token(), token(iat=MISSING, sub=MISSING, iss="x"), token(iat=now + 30),
                token(exp=now - 0.5, iat=now - 9.5), token(nbf=now + 300)]
    refused = [token("None"), token("HS256"), token() + "AA", token()[:-1], token(name=MISSING),
               token(name=7), token(exp=MISSING),
               token(exp=now - 61, iat=0), token(iat=now + 300), token(iat="now"),
               token(exp=now - 2, iat=now - 1), Key("k").token(name="ann", scp=["a", "b"])]
    groups = {"accepted": accepted, "refused": refused,
              '{"status":"insufficient_scope", "scope":"[a, b]"}': [token(scp=["a"]),
                                                                    token(scp="a b")]}
    return [(expected, i, found) for expected, group in groups.items()
            for i, text in enumerate(group) if (found := verdict(port, text)) != expected]


def test_verdicts(tmp_path):
    handler = {OWN + "sasl.server.callback.handler.class": "", ALLOW: "true"}
    with serving(tmp_path, "", OPTIONS, **handler) as b:
        assert wrong_verdicts(b.token_port) == []
        assert "TOKEN accepts unsigned tokens, so anybody can log in as any user" in b.log(0)


@pytest.mark.long
def test_verdicts_of_kafka(tmp_path):
    kafka, port = Kafka4(tmp_path, SETTINGS), free_port()
    kafka.conf.write_text(kafka.conf.read_text().replace(
        "\nlisteners=", f"\nlisteners=TOKEN://127.0.0.1:{port},"))
    try:
        kafka.start()
        assert wrong_verdicts(port) == []
    finally:
        kafka.process.kill()


def test_a_listener_with_keys_accepts_none(tmp_path):
    (tmp_path / "keys").write_text(key_set([Key("k")]))
    handler = {OWN + "sasl.server.callback.handler.class": "", ALLOW: "true"}
    with serving(tmp_path, f"file:{tmp_path}/keys", **handler) as b:
        assert verdict(b.token_port, token()) == "refused"


INNER = {ALLOW: "true", "inter.broker.listener.name": "TOKEN",
         "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER"}


@pytest.mark.parametrize("more, options, says", [
    ({}, "", ALLOW + "=true allows"),
    ({ALLOW: "true"}, 'unsecuredValidatorAllowableClockSkewMs="-1"', "ClockSkewMs in the login"),
    (INNER, "", "unsecuredLoginStringClaim_sub in the login module is missing"),
    (INNER, 'unsecuredLoginStringClaim_sub="a" unsecuredLoginNumberClaim_exp="1"', "reserved"),
    (INNER, 'unsecuredLoginStringClaim_sub="a" unsecuredLoginNumberClaim_n="x"', "be a number")])
def test_settings(tmp_path, more, options, says):
    settings = {"listeners": "PLAINTEXT://127.0.0.1:0,TOKEN://127.0.0.1:0", **SETTINGS,
                OWN + "sasl.jaas.config": f"{MODULE}{options};", **more}
    words = [word for key, value in settings.items() for word in ("--set", f"{key}={value}")]
    done = subprocess.run([BIN, "--check-config", "--data-dir", tmp_path, *words],
                          capture_output=True, text=True, timeout=20, check=False)
    assert done.returncode == 1 and says in done.stderr, done.stderr


def test_nodes_and_librdkafka_make_their_own(tmp_path):
    with Cluster(tmp_path, ["broker,controller", "broker"]) as c:
        c.set({"listener.security.protocol.map":
               "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,INNER:SASL_PLAINTEXT",
               "inter.broker.listener.name": "INNER", "sasl.enabled.mechanisms": "OAUTHBEARER",
               "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER", ALLOW: "true",
               "sasl.mechanism.controller.protocol": "OAUTHBEARER",
               "sasl.jaas.config": MODULE + 'unsecuredLoginStringClaim_sub="nöde?>~" '
               'unsecuredLoginListClaim_scope="|a|b" unsecuredValidatorRequiredScope="b" '
               'unsecuredLoginExtension_trace="1";',
               "default.replication.factor": 2, "min.insync.replicas": 2})
        for node in c.nodes:
            inner = f"127.0.0.1:{free_port()}"
            node.properties["listeners"] += f",INNER://{inner}"
            node.launch()
        for node in c.nodes:
            node.wait_ready()
        kcat(c.nodes[0], "-b", inner, "-P", "-t", "t", "-X", "acks=all", "-X",
             "security.protocol=sasl_plaintext", "-X", "sasl.mechanism=OAUTHBEARER", "-X",
             "enable.sasl.oauthbearer.unsecure.jwt=true", "-X",
             "sasl.oauthbearer.config=principal=ann scope=b", stdin="x\n")
        assert "refused" not in c.logs()
