# SPDX-License-Identifier: Apache-2.0
"""Logins with passwords, and the authorizer that decides about their users."""
import hashlib

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required "
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required "
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
              "super.users": "User:ANONYMOUS"}
DENIED = 31
DENY, ALLOW = 2, 3


def set_password(conn, user, password):
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), b"salt", 4096)
    response = conn.ask("alter_user_scram_credentials", 0, {"upsertions": [
        {"name": user, "mechanism": 1, "iterations": 4096, "salt": b"salt",
         "salted_password": salted}]})
    assert response["results"][0]["error_code"] == 0


def is_admitted(conn, node_id=99):
    """Asks for a broker's session."""
    response = conn.ask("hello", 0, {"channel": 3, "status": {"node_id": node_id, "standing": 1},
                                     "question": {}})
    if response["error_code"]:
        assert response["error_code"] == DENIED and "super.users" in response["error_message"]
        assert not response["status"]["cluster_id"] and not response["status"]["addresses"]
        assert conn.ask("api_versions", 0, {})["error_code"] == 0  # it has become no channel
    return not response["error_code"]
