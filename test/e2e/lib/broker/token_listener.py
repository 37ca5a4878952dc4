# SPDX-License-Identifier: Apache-2.0
"""A broker with a listener for OAUTHBEARER, which accepts the tokens of issuer.py, and logins."""
import contextlib

import kwire
from brokers import Broker
from harness import free_port
from issuer import AUDIENCE, NAME

PACKAGE = "org.apache.kafka.common.security.oauthbearer."
MODULE = PACKAGE + "OAuthBearerLoginModule required "
OWN = "listener.name.token.oauthbearer."
INVALID = '{"status":"invalid_token"}'
FAILED = 58


def message(token, user="", more=""):
    return f"n,{user},\1auth=Bearer {token}\1{more}\1"


def log_in(conn, text):
    assert conn.ask("sasl_handshake", 1, {"mechanism": "OAUTHBEARER"})["error_code"] == 0
    return conn.ask("sasl_authenticate", 1, {"auth_bytes": text.encode()})


def verdict(port, text):
    """`text` is a message or a token."""
    with kwire.Conn(port) as conn:
        try:
            first = log_in(conn, text if "\1" in text else message(text))
            if first["error_code"]:
                assert first["error_code"] == FAILED
                return "refused at once"
            if not first["auth_bytes"]:
                return "accepted"
            second = conn.ask("sasl_authenticate", 1, {"auth_bytes": b"\1"})
        except kwire.Closed:
            return "closed"
        error = first["auth_bytes"].decode()
        assert (second["error_code"], second["error_message"]) == (FAILED, error)
        return "refused" if error == INVALID else error


def settings_of(url, options=""):
    """For the listener TOKEN, as Kafka wants them."""
    return {"listener.security.protocol.map":
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TOKEN:SASL_PLAINTEXT",
            "listener.name.token.sasl.enabled.mechanisms": "OAUTHBEARER",
            OWN + "sasl.jaas.config": MODULE + options + ";",
            OWN + "sasl.server.callback.handler.class":
            PACKAGE + "OAuthBearerValidatorCallbackHandler",
            OWN + "sasl.oauthbearer.jwks.endpoint.url": url,
            "listener.name.token.sasl.oauthbearer.expected.issuer": NAME,
            "sasl.oauthbearer.expected.audience": f"other, {AUDIENCE}"}


@contextlib.contextmanager
def serving(folder, url, options="", **more):
    b = Broker(folder, **settings_of(url, options) | more)
    b.token_port = free_port()
    b.settings["listeners"] = f"PLAINTEXT://{b.address},TOKEN://127.0.0.1:{b.token_port}"
    try:
        yield b.start()
        b.stop()
        assert "eyJ" not in b.log(0) and "-secret" not in b.log(0)
    finally:
        b.kill()
