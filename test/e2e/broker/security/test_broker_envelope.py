# SPDX-License-Identifier: Apache-2.0
"""The Envelopes of one connection are each judged by the rights of their own user."""
import struct

import kwire
from brokers import kcat

TOPIC, LITERAL, DESCRIBE, ALLOW, TOPIC_AUTHORIZATION_FAILED = 2, 3, 8, 3, 29
CACHED_ACLS = 20  # so many that the verdict is cached


def test_no_user_gets_the_cached_verdict_of_another(make_broker):
    def error_for(user):
        request = conn.frame("metadata", 1, {"topics": [{"name": "secret"}]})
        principal = b"\0\0\5User" + bytes([len(user) + 1]) + user + b"\0\0"
        response = conn.ask("envelope", 0, {"request_data": request, "request_principal": principal,
                                            "client_host_address": bytes([127, 0, 0, 1])})
        assert response["error_code"] == 0
        data = response["response_data"]
        return struct.unpack_from(">h", data, data.index(b"\0\6secret") - 2)[0]

    broker = make_broker(**{
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS"})
    kcat(broker, "-P", "-t", "secret", stdin="x\n")
    broker.ask("create_acls", 1, creations=[
        {"resource_type": TOPIC, "resource_name": "secret", "resource_pattern_type": LITERAL,
         "principal": f"User:u{n}", "host": "*", "operation": DESCRIBE, "permission_type": ALLOW}
        for n in range(CACHED_ACLS)])
    with kwire.Conn(broker.port) as conn:
        errors = [error_for(user) for user in (b"u1", b"stranger", b"u2")]
    assert errors == [0, TOPIC_AUTHORIZATION_FAILED, 0]
