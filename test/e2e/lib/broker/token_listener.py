# SPDX-License-Identifier: Apache-2.0
"""A broker with a listener for OAUTHBEARER, which accepts the tokens of issuer.py."""
import contextlib

from brokers import Broker
from harness import free_port
from issuer import AUDIENCE, NAME

PACKAGE = "org.apache.kafka.common.security.oauthbearer."
MODULE = PACKAGE + "OAuthBearerLoginModule required "
OWN = "listener.name.token.oauthbearer."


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
    b = Broker(folder, **settings_of(url, options), **more)
    b.token_port = free_port()
    b.settings["listeners"] = f"PLAINTEXT://{b.address},TOKEN://127.0.0.1:{b.token_port}"
    try:
        yield b.start()
        b.stop()
        assert "eyJ" not in b.log(0) and "-secret" not in b.log(0)
    finally:
        b.kill()
