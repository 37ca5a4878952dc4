# SPDX-License-Identifier: Apache-2.0
"""The peers of the table. Each speaks just enough of a port's protocol to see whether it is served.

A peer accepts every certificate, version and cipher, so that only the other side refuses. A
timeout is no verdict but an error.
"""
import contextlib
import functools
import os
import socket
import ssl
import struct
import warnings

import peer as quorum
from table import NEW_SUITES, VERSIONS

TIMEOUT_S = 60
ALERT, HANDSHAKE = 21, 22  # types of TLS records
REFUSED, ADMITTED, IDENTIFIED = "refused", "admitted", "identified"
# The server under test is the only voter. The peers play two observers, and one that is no member.
LOWER_ID, SERVER_ID, HIGHER_ID, UNKNOWN_ID = 1, 2, 3, 4


@functools.cache
def context(path, offer, server=False):
    made = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT)
    made.check_hostname = False
    made.verify_mode = ssl.CERT_NONE
    suite = offer and offer not in VERSIONS
    made.set_ciphers(f"{offer if suite else 'ALL'}:@SECLEVEL=0")
    if offer:
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            version = ssl.TLSVersion["TLSv1_2" if suite else offer.replace(".", "_")]
            made.minimum_version = made.maximum_version = version
    if path:
        made.load_cert_chain(path)
    return made


def read(sock, n):
    data = b""
    while len(data) < n:
        part = sock.recv(n - len(data))
        if not part:
            raise ConnectionResetError
        data += part
    return data


def read_number(sock):
    data = read(sock, 4)
    if data[0] == ALERT:  # in response to plaintext
        raise ConnectionResetError
    return int.from_bytes(data, "big")


def exchange(sock, body):
    sock.sendall(quorum.frame(body))
    return read(sock, read_number(sock))


# ---- what is said on each port ------------------------------------------------------------------

def ask_client_port(sock):
    """Opens a session and sends whoAmI."""
    exchange(sock, struct.pack(">iqiq", 0, 0, 30000, 0) + quorum.jstr(bytes(16)) + b"\0")
    return IDENTIFIED if b"x509" in exchange(sock, struct.pack(">ii", 1, 107)) else ADMITTED


def ask_quorum_port(sid, sock):
    learner = struct.pack(">qiq", sid, 0x10000, 0)
    sock.sendall(quorum.packet(quorum.OBSERVERINFO, 0, learner))
    assert read_number(sock) == quorum.LEADERINFO
    return ADMITTED


def ask_election_port(address, sock):
    sock.sendall(quorum.hello(HIGHER_ID, address))
    # A notification of version 1 needs no configuration.
    exchange(sock, struct.pack(">iqqqqi", quorum.LOOKING, HIGHER_ID, 0, 1, 0, 1))
    return ADMITTED


def ask_admin_port(sock):
    sock.sendall(b"GET /commands/ruok HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
    return ADMITTED if read(sock, 12) == b"HTTP/1.1 200" else REFUSED


def ask_listener(sock):
    """Sends ApiVersions."""
    assert exchange(sock, struct.pack(">hhih", 18, 0, 7, -1))[:6] == struct.pack(">ih", 7, 0)
    return ADMITTED


# ---- connections --------------------------------------------------------------------------------

def connect(port):
    sock = socket.create_connection(("127.0.0.1", port), TIMEOUT_S)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return sock


def visit(port, ask, path, offer, session=None):
    """Connects with the certificate in a file. Returns the verdict and the TLS session."""
    tls = None if offer in ("plaintext", *NEW_SUITES) else context(path, offer)
    # A closed port refuses, too: Apache's server runs without an admin server that cannot start.
    with contextlib.suppress(ssl.SSLError, ConnectionError), connect(port) as sock:
        if offer == "plaintext":
            return ask(sock), None
        if offer in NEW_SUITES:
            return offer_new_suite(sock, NEW_SUITES[offer]), None
        with tls.wrap_socket(sock, session=session) as secure:
            return ask(secure), secure.session
    return REFUSED, None


def offer_new_suite(sock, suite):
    """Python cannot select suites of TLS 1.3. So this sends a ClientHello of its own, and a
    ServerHello counts as admission."""
    def sized(data):
        return struct.pack(">H", len(data)) + data

    extensions = {43: b"\2\3\4",  # TLS 1.3
                  10: sized(b"\0\x1d"),  # X25519
                  13: sized(b"\x08\x04\x04\x03\x04\x01"),  # signatures with SHA-256
                  51: sized(b"\0\x1d" + sized(os.urandom(32)))}  # the key share
    hello = (b"\3\3" + os.urandom(32) + b"\0" + sized(struct.pack(">H", suite)) + b"\1\0" +
             sized(b"".join(struct.pack(">H", k) + sized(v) for k, v in extensions.items())))
    sock.sendall(b"\x16\3\1" + sized(b"\1\0" + sized(hello)))
    return ADMITTED if read(sock, 1)[0] == HANDSHAKE else REFUSED


def listen(port):
    listener = socket.create_server(("127.0.0.1", port))
    listener.settimeout(TIMEOUT_S)
    return listener


def receive(listener, path, offer):
    """Plays a server with the certificate in a file. It is admitted if the caller sends data."""
    tls = context(path, offer, server=True)
    with listener.accept()[0] as sock, contextlib.suppress(ssl.SSLError, ConnectionError):
        sock.settimeout(TIMEOUT_S)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with tls.wrap_socket(sock, server_side=True) as secure:
            read(secure, 1)
            return ADMITTED
    return REFUSED
