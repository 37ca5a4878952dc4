# SPDX-License-Identifier: Apache-2.0
"""Imitations of rented services on loopback.

A Front stands before a real broker. It has TLS, checks logins itself, and admits only the versions
of requests that public reports give for a service. Amazon imitates STS and a container's service.
"""
import base64
import contextlib
import datetime
import hashlib
import hmac
import http.server
import itertools
import json
import re
import socket
import socketserver
import ssl
import struct
import threading
import time
import urllib.parse

import kwire

POLL_S, AUTHENTICATION_FAILED, UNSUPPORTED_VERSION = 0.05, 58, 35
LOGIN = {"sasl_handshake": (0, 1), "sasl_authenticate": (0, 1)}
SERVERLESS = {  # tchiotludo/akhq, pull request 1113; the versions of DescribeConfigs are assumed
    "fetch": (10, 12), "list_offsets": (5, 6), "metadata": (7, 11), "offset_fetch": (5, 7),
    "find_coordinator": (2, 3), "describe_groups": (2, 5), "list_groups": (2, 4),
    "api_versions": (2, 3), "offset_for_leader_epoch": (2, 4), "describe_configs": (1, 4), **LOGIN}
EVENT_HUBS = {  # IBM/sarama, issue 2470, and Azure/azure-event-hubs-for-kafka, issue 69
    "fetch": (4, 6), "list_offsets": (0, 7), "metadata": (0, 5), "offset_fetch": (0, 8),
    "find_coordinator": (0, 1), "describe_groups": (0, 1), "list_groups": (0, 1),
    "api_versions": (0, 1), "offset_for_leader_epoch": (0, 0), **LOGIN}
REDPANDA = {  # four from confluentinc/confluent-kafka-python, issue 1610; the rest is assumed
    "fetch": (4, 11), "list_offsets": (0, 4), "metadata": (0, 7), "offset_fetch": (1, 7),
    "find_coordinator": (0, 3), "describe_groups": (0, 4), "list_groups": (0, 3),
    "api_versions": (0, 3), "offset_for_leader_epoch": (0, 3), "describe_configs": (0, 4), **LOGIN}


class Serving:
    """For a `with` statement."""
    daemon_threads, request_queue_size = True, socket.SOMAXCONN

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(POLL_S,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def read_frame(file):
    head = file.read(4)
    return file.read(int.from_bytes(head, "big")) if len(head) == 4 else None


class Passage(socketserver.BaseRequestHandler):
    mechanism, has_user = None, False

    def handle(self):
        front = self.server
        with (contextlib.suppress(OSError, kwire.Closed),
              front.tls.wrap_socket(self.request, server_side=True) as client,
              client.makefile("rb") as requests, kwire.Conn(front.behind) as broker):
            while (frame := read_frame(requests)) and (response := self.respond(frame, broker)):
                client.sendall(struct.pack(">i", len(response)) + response)

    def respond(self, frame, broker):
        """None closes the connection, as Kafka does."""
        front = self.server
        key, version, correlation, client_n = struct.unpack_from(">hhih", frame)
        api = next(api for api in kwire.tables()[1].values() if api.key == key)
        first, last = front.versions.get(api.name, (0, -1)) if front.versions else (0, version)
        fits, head = first <= version <= last, struct.pack(">i", correlation)
        if api.name == "api_versions" and front.versions:
            version *= fits
            listed = [{"api_key": kwire.tables()[1][name].key, "min_version": v[0],
                       "max_version": v[1]} for name, v in front.versions.items()]
            return head + kwire.Writer(version, version >= api.flexible).struct(
                "api_versions_response",
                {"error_code": UNSUPPORTED_VERSION * (not fits), "api_keys": listed})
        if fits and api.name in LOGIN and front.check:
            body = kwire.Reader(frame[10 + client_n:], version, False)
            response = self.log_in(body.struct(api.name + "_request"))
            return head + kwire.Writer(version, False).struct(api.name + "_response", response)
        if not fits or (front.check and not self.has_user):
            front.refused.append((api.name, version))
            return None
        broker.send(frame)
        return broker.receive()

    def log_in(self, request):
        front = self.server
        if "mechanism" in request:
            self.mechanism = request["mechanism"]
            return {"mechanisms": [self.mechanism]}
        front.shown.append(request["auth_bytes"])
        user = front.check(self.mechanism, request["auth_bytes"])
        if not user:
            return {"error_code": AUTHENTICATION_FAILED, "error_message": "Access denied"}
        front.users.append(user)
        front.repeated += self.has_user
        self.has_user = True
        answer = b'{"version":"2020_10_22","request-id":"1"}' * (self.mechanism == "AWS_MSK_IAM")
        return {"auth_bytes": answer, "session_lifetime_ms": front.session_ms}


class Front(Serving, socketserver.ThreadingTCPServer):
    """`behind` is the port of a listener that advertises `address`."""

    def __init__(self, certificate):
        super().__init__(("127.0.0.1", 0), Passage)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(certificate)
        self.address, self.behind = f"localhost:{self.server_address[1]}", None
        self.imitate()

    def imitate(self, check=None, versions=None, session_ms=0):
        """check(mechanism, bytes) returns the user, or None. Without it the broker checks."""
        self.check, self.versions, self.session_ms = check, versions, session_ms
        self.shown, self.users, self.refused, self.repeated = [], [], [], 0


# ---- Amazon

def signature(secret, stamp, scope, request):
    key = f"AWS4{secret}".encode()
    for part in scope.split("/"):
        key = hmac.digest(key, part.encode(), "sha256")
    text = f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"
    return hmac.digest(key, text.encode(), "sha256").hex()


def fields_of(shown):
    """What a login at MSK shows with either mechanism, without the name of its program."""
    if shown.startswith(b"{"):
        fields = json.loads(shown)
    else:
        token = shown.removeprefix(b"n,,\1auth=Bearer ").rstrip(b"\1")
        url = urllib.parse.urlsplit(base64.urlsafe_b64decode(token + b"==").decode())
        fields = {"url": f"{url.scheme}://{url.netloc}{url.path}", "host": url.netloc,
                  **{k.lower(): v for k, v in urllib.parse.parse_qsl(url.query)}}
    assert fields.pop("user-agent")
    return fields


class Credentials(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self, status, text):
        self.send_response(status)
        self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self):
        self.answer(500 if self.server.is_down else 200, json.dumps(self.server.issue("container")))

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        parts = dict(re.findall(r"(\w+)=([^,]+)", self.headers["Authorization"]))
        names = parts["SignedHeaders"]
        headers = "".join(f"{name}:{self.headers[name]}\n" for name in names.split(";"))
        user = self.server.signer(
            parts["Credential"], self.headers["x-amz-security-token"], self.headers["x-amz-date"],
            f"POST\n{self.path}\n\n{headers}\n{names}\n{hashlib.sha256(body).hexdigest()}",
            parts["Signature"])
        form = dict(urllib.parse.parse_qsl(body.decode()))
        self.server.assumed.append({**form, "by": user,
                                    "scope": parts["Credential"].split("/")[2:4]})
        if not user or "forbidden" in form["RoleArn"]:
            self.answer(403, "<Error><Code>AccessDenied</Code></Error>")
            return
        keys = self.server.issue(form["RoleArn"])
        keys["SessionToken"] = keys.pop("Token")
        self.answer(200, "".join(f"<{k}>{v}</{k}>" for k, v in keys.items()))


class Amazon(Serving, http.server.ThreadingHTTPServer):
    """Knows all keys. Those that it issues last `life_s`."""
    SECRET, REGION = "test/secret+key", "eu-west-1"

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Credentials)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.keys = {name: (name, None, float("inf")) for name in ("ALICE", "BOB")}
        self.numbers, self.assumed, self.life_s, self.is_down = itertools.count(), [], 3600, False

    def issue(self, user):
        key, ends = f"TEMPORARY{next(self.numbers)}", int(time.time()) + self.life_s
        self.keys[key] = user, f"{key}/+=", ends
        return {"AccessKeyId": key, "SecretAccessKey": self.SECRET, "Token": f"{key}/+=",
                "Expiration": f"{datetime.datetime.fromtimestamp(ends, datetime.UTC):%FT%TZ}"}

    def signer(self, credential, token, stamp, request, signed):
        key, scope = credential.split("/", 1)
        user, wanted, ends = self.keys.get(key, (None, None, 0))
        is_right = signed == signature(self.SECRET, stamp, scope, request) and token == wanted
        return user if is_right and time.time() < ends else None

    def check(self, mechanism, shown):
        """For a Front."""
        f = fields_of(shown)
        host = "localhost" if mechanism == "AWS_MSK_IAM" else f"kafka.{self.REGION}.amazonaws.com"
        names = ("Action", "X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires",
                 "X-Amz-Security-Token", "X-Amz-SignedHeaders")
        query = "&".join(f"{name}={urllib.parse.quote(f[name.lower()], safe='')}"
                         for name in names if name.lower() in f)
        request = f"GET\n/\n{query}\nhost:{host}\n\nhost\n{hashlib.sha256().hexdigest()}"
        return f"/{self.REGION}/kafka-cluster/" in f["x-amz-credential"] and self.signer(
            f["x-amz-credential"], f.get("x-amz-security-token"), f["x-amz-date"], request,
            f["x-amz-signature"])
