# SPDX-License-Identifier: Apache-2.0
"""An issuer of signed tokens on 127.0.0.1: its keys at /keys, and tokens for clients at /token."""
import base64
import functools
import http.server
import json
import ssl
import threading
import time
import urllib.parse

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa, utils

NAME, AUDIENCE = "https://issuer.example/realms/main", "kafka"
CURVES = {"P-256": ec.SECP256R1, "P-384": ec.SECP384R1, "P-521": ec.SECP521R1}
DIGESTS = {"256": hashes.SHA256, "384": hashes.SHA384, "512": hashes.SHA512}
MISSING = object()


def encode(data):
    """Bytes, a text, or JSON as base64url."""
    if not isinstance(data, bytes):
        data = (data if isinstance(data, str) else json.dumps(data)).encode()
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def number(n, size=0):
    return encode(n.to_bytes(size or (n.bit_length() + 7) // 8, "big"))


@functools.cache
def rsa_key(bits):
    return rsa.generate_private_key(65537, bits)


def without_missing(members):
    return {name: value for name, value in members.items() if value is not MISSING}


class Key:
    """kind: a curve, Ed25519, or the bits of an RSA key. All RSA keys of a size are the same."""

    def __init__(self, kid, kind="P-256", **members):
        self.kid = kid
        if kind in CURVES:
            self.private = ec.generate_private_key(CURVES[kind]())
            self.size = (self.private.curve.key_size + 7) // 8
            point = self.private.public_key().public_numbers()
            public = {"kty": "EC", "crv": kind, "x": number(point.x, self.size),
                      "y": number(point.y, self.size)}
            self.alg = "ES" + kind[2:].replace("521", "512")
        elif kind == "Ed25519":
            self.private, self.alg = ed25519.Ed25519PrivateKey.generate(), "EdDSA"
            raw = self.private.public_key().public_bytes(serialization.Encoding.Raw,
                                                         serialization.PublicFormat.Raw)
            public = {"kty": "OKP", "crv": kind, "x": encode(raw)}
        else:
            self.private, self.alg = rsa_key(kind), "RS256"
            public = {"kty": "RSA", "n": number(self.private.public_key().public_numbers().n),
                      "e": "AQAB"}
        self.public = without_missing({"kid": kid, **public, **members})

    def sign(self, alg, message):
        if alg == "EdDSA":
            return self.private.sign(message)
        digest = DIGESTS[alg[2:]]()
        if alg.startswith("ES"):
            pair = utils.decode_dss_signature(self.private.sign(message, ec.ECDSA(digest)))
            return b"".join(n.to_bytes(self.size, "big") for n in pair)
        how = (padding.PSS(padding.MGF1(digest), digest.digest_size) if alg.startswith("PS")
               else padding.PKCS1v15())
        return self.private.sign(message, how, digest)

    def token(self, header=None, text=None, sign_as=None, **more):
        """`text` replaces the claims. A member that is MISSING is left out."""
        head = without_missing({"alg": self.alg, "typ": "JWT", "kid": self.kid, **(header or {})})
        message = encode(head) + "." + encode(claims(**more) if text is None else text)
        return message + "." + encode(self.sign(sign_as or head["alg"], message.encode()))


def claims(life_s=600, **more):
    now = int(time.time())
    return without_missing({"iss": NAME, "aud": AUDIENCE, "sub": "alice", "iat": now,
                            "exp": now + life_s, **more})


def key_set(keys):
    return json.dumps({"keys": [key.public for key in keys]})


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def respond(self, status, text):
        self.server.requests.append(self.path)
        self.server.authorizations.append(self.headers.get("Authorization"))
        self.server.may_respond.wait()
        status, text = self.server.failure or (status, text)
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self):
        """/moved?URL redirects."""
        if self.path.startswith("/moved?"):
            self.send_response(301)
            self.send_header("Location", self.path.partition("?")[2])
            self.end_headers()
            return
        self.respond(200, key_set(self.server.keys))

    def do_POST(self):
        """The password of the client NAME is NAME-secret."""
        form = urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        pair = base64.b64decode(self.headers.get("Authorization", "Basic ")[6:]).decode()
        name, _, password = pair.partition(":")
        self.server.forms.append(form)
        if password != name + "-secret" or form["grant_type"] != ["client_credentials"]:
            self.respond(401, json.dumps({"error": "invalid_client", "error_description": pair}))
            return
        token = self.server.keys[-1].token(sub=name, life_s=self.server.life_s)
        self.respond(200, json.dumps({"access_token": token, "token_type": "Bearer",
                                      "expires_in": self.server.life_s}))


class Issuer(http.server.ThreadingHTTPServer):
    """With a certificate it speaks HTTPS, and with `trust` it wants one from its clients."""

    def __init__(self, keys, certificate=None, trust=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.keys, self.life_s = list(keys), 600
        self.requests, self.forms, self.authorizations = [], [], []
        self.failure = None  # the status and the body of every response
        self.may_respond = threading.Event()
        self.may_respond.set()
        self.url = f"http{'s' if certificate else ''}://127.0.0.1:{self.server_port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate)
            if trust:
                context.load_verify_locations(trust)
                context.verify_mode = ssl.CERT_REQUIRED
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def handle_error(self, *_):
        """Some tests make the broker hang up."""

    def __exit__(self, *_):
        self.may_respond.set()
        self.shutdown()
        self.server_close()
