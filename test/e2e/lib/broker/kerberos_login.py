# SPDX-License-Identifier: Apache-2.0
"""A GSSAPI login on a connection of kwire.py, with the tickets of a realm of kdc.py."""
import gssapi

SERVICE = "kafka/localhost"


def last_token(realm, user, exchange):
    """Authenticates up to the last token, which it returns. exchange(token) gives the answer."""
    own = gssapi.Credentials(usage="initiate", store={"ccache": realm.tickets(user)})
    to = gssapi.Name(SERVICE, gssapi.NameType.kerberos_principal)
    context = gssapi.SecurityContext(name=to, creds=own, usage="initiate")
    context.step(exchange(context.step()))
    assert context.unwrap(exchange(b"")).message == b"\1\0\0\0"
    return context.wrap(b"\1\0\0\0", False).message


def log_in(realm, conn, user):
    def ask(token):
        return conn.ask("sasl_authenticate", 1, {"auth_bytes": token})

    assert conn.ask("sasl_handshake", 1, {"mechanism": "GSSAPI"})["error_code"] == 0
    return ask(last_token(realm, user, lambda token: ask(token)["auth_bytes"]))["error_code"]
