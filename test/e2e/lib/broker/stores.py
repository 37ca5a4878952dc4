# SPDX-License-Identifier: Apache-2.0
"""Object stores for tiered storage, with one interface: Folder, FaultyS3, MinIO and SeaweedFS.

    with FaultyS3(tmp_path / "store") as store:
        ...                                             # a broker starts with store.properties
        with store.failing(HANG, lambda method, name: method == "PUT"):
            ...

The servers listen on loopback. The last two come from conda-forge, and without micromamba their
tests are skipped.
"""
import base64
import collections
import contextlib
import hashlib
import hmac
import http.client
import http.server
import json
import os
import pathlib
import socket
import ssl
import subprocess
import threading
import time
import urllib.parse
from xml.etree import ElementTree

import harness
import pytest

BUCKET, REGION, KEY, SECRET = "logs", "us-east-1", "testkey", "testsecret"
STORAGE = "rsm.config.storage."
BACKENDS = "io.aiven.kafka.tieredstorage.storage."
INCOMING = ".reeve-incoming"


def quote(text, safe=""):
    return urllib.parse.quote(text, safe=safe)


def signature(method, target, headers, secret):
    """Signature Version 4. `target` is the encoded path with its sorted query, and `headers` are
    those that are signed, in lower case."""
    path, _, query = target.partition("?")
    names, stamp = sorted(headers), headers["x-amz-date"]
    request = "\n".join([method, path, query, *(f"{n}:{headers[n]}" for n in names), "",
                         ";".join(names), headers["x-amz-content-sha256"]])
    scope, key = f"{stamp[:8]}/{REGION}/s3/aws4_request", b"AWS4" + secret.encode()
    text = f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"
    for part in [*scope.split("/"), text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def signed(method, target, host):
    """The headers of a request with the keys of these stores. `host` includes the port."""
    stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    headers = {"host": host, "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": stamp}
    return {**headers, "authorization": (
        f"AWS4-HMAC-SHA256 Credential={KEY}/{stamp[:8]}/{REGION}/s3/aws4_request, SignedHeaders="
        f"{';'.join(headers)}, Signature={signature(method, target, headers, SECRET)}")}


def s3_properties(endpoint):
    return {STORAGE + "backend.class": BACKENDS + "s3.S3Storage",
            STORAGE + "s3.bucket.name": BUCKET, STORAGE + "s3.region": REGION,
            STORAGE + "s3.endpoint.url": endpoint, STORAGE + "s3.path.style.access.enabled": "true",
            STORAGE + "aws.access.key.id": KEY, STORAGE + "aws.secret.access.key": SECRET}


class Store:
    """Each kind has `properties`, start(), stop(), names(), get(), put() and delete(). The objects
    outlast a stop."""

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_):
        self.stop()

    def flip(self, name, at):
        """Changes one byte of an object. A second call undoes that."""
        data = bytearray(self.get(name))
        data[at] ^= 0x40
        self.put(name, bytes(data))


class Folder(Store):
    """While it is stopped, the folder is missing, as after a failed mount."""

    def __init__(self, folder):
        self.root = self.place = pathlib.Path(folder)
        self.root.mkdir(parents=True, exist_ok=True)
        self.properties = {STORAGE + "backend.class": BACKENDS + "filesystem.FileSystemStorage",
                           STORAGE + "root": str(self.root)}

    def start(self):
        self.place = self.place.rename(self.root)

    def stop(self):
        self.place = self.place.rename(f"{self.root}.away")

    def __exit__(self, *_):
        self.start()

    def names(self):
        # Unlike rglob(), os.walk() passes over a folder that vanishes.
        return sorted(os.path.relpath(f"{folder}/{file}", self.place)
                      for folder, _, files in os.walk(self.place) for file in files
                      if not folder.endswith(INCOMING))

    def get(self, name):
        return (self.place / name).read_bytes()

    def put(self, name, data):
        fresh = self.place / INCOMING / str(threading.get_ident())
        for path in fresh, self.place / name:
            path.parent.mkdir(parents=True, exist_ok=True)
        fresh.write_bytes(data)
        fresh.rename(self.place / name)

    def delete(self, name):
        (self.place / name).unlink(missing_ok=True)


# ---- an S3 in this process

class RefusalError(Exception):
    """Its arguments are the status and S3's code."""


# A fault has any of these: a pause before the request is served, a refusal instead, and an end of
# the connection "before" the request is served, "after" that, or "inside" the response's body.
Fault = collections.namedtuple("Fault", "pause_s refusal breaks methods", defaults=[0, *[None] * 3])
HANG = Fault(pause_s=None, breaks="before")  # until the fault ends
DOWN = Fault(breaks="before")
LOSE_RESPONSE = Fault(breaks="after")
CUT = Fault(breaks="inside", methods=["GET"])
FULL = Fault(refusal=(507, "XMinioStorageFull"), methods=["PUT"])
REFUSE = Fault(refusal=(403, "AccessDenied"))
BUSY = Fault(refusal=(503, "SlowDown"))


def slow(seconds):
    return Fault(pause_s=seconds)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def handle(self):
        store = self.server.store
        with store.lock:
            store.sockets.add(self.connection)
            store.connections += 1
        with contextlib.suppress(OSError):
            super().handle()
        with store.lock:
            store.sockets.discard(self.connection)

    def serve(self):
        store, url = self.server.store, urllib.parse.urlsplit(self.path)
        bucket, _, name = urllib.parse.unquote(url.path)[1:].partition("/")
        query = dict(urllib.parse.parse_qsl(url.query))
        verb, name = (self.command, name) if name else ("LIST", query.get("prefix", ""))
        size = int(self.headers.get("content-length", 0))
        data = self.rfile.read(size)
        fault, over = store.note(verb, name)
        over.wait(fault.pause_s)
        self.close_connection = bool(fault.breaks) or len(data) < size or not store.server
        if self.close_connection and fault.breaks not in ("after", "inside"):
            return
        try:
            self.check(bucket, data, fault)
            with store.lock:
                status, headers, body = (store.page(name, query) if verb == "LIST" else
                                         store.act(verb, name, self.headers, data))
        except RefusalError as e:
            status, headers = e.args[0], {}
            body = f"<Error><Code>{e.args[1]}</Code></Error>".encode()
        if fault.breaks != "after":
            self.send_response(status)
            for header in {**headers, "Content-Length": len(body)}.items():
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(body[:len(body) // 2] if fault.breaks else body)

    do_GET = do_PUT = do_DELETE = serve

    def check(self, bucket, data, fault):
        if fault.refusal:
            raise RefusalError(*fault.refusal)
        words = self.headers.get("authorization", "").replace(",", " ").split()[1:]
        given = dict(word.split("=", 1) for word in words)
        key = given.get("Credential", "").split("/")[0]
        if key not in self.server.store.keys:
            raise RefusalError(403, "InvalidAccessKeyId")
        secret, token = self.server.store.keys[key]
        headers = {name: self.headers[name] for name in given["SignedHeaders"].split(";")}
        if given["Signature"] != signature(self.command, self.path, headers, secret):
            raise RefusalError(403, "SignatureDoesNotMatch")
        if headers.get("x-amz-security-token") != token:
            raise RefusalError(400, "ExpiredToken")
        if bucket != BUCKET:
            raise RefusalError(404, "NoSuchBucket")
        md5 = self.headers.get("content-md5")
        if md5 and base64.b64decode(md5) != hashlib.md5(data).digest():
            raise RefusalError(400, "BadDigest")


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 256


class FaultyS3(Store):
    """It keeps its objects in a folder, and needs no other program. `keys` has the secret and the
    session token of each access key."""

    def __init__(self, folder, page_size=1000):
        self.files, self.page_size, self.port = Folder(folder), page_size, harness.free_port()
        self.names, self.get = self.files.names, self.files.get
        self.put, self.delete = self.files.put, self.files.delete
        self.properties = s3_properties(f"http://127.0.0.1:{self.port}")
        self.keys = {KEY: (SECRET, None)}
        self.lock, self.server = threading.Lock(), None
        self.faults, self.requests, self.sockets, self.connections = [], [], set(), 0

    def start(self):
        self.server = Server(("127.0.0.1", self.port), Handler)
        self.server.store = self
        threading.Thread(target=self.server.serve_forever, args=[0.05], daemon=True).start()

    def stop(self):
        server, self.server = self.server, None
        if server:
            server.shutdown()
            server.server_close()
        with self.lock:
            for s in self.sockets:
                with contextlib.suppress(OSError):
                    s.shutdown(socket.SHUT_RDWR)

    def seen(self):
        """All requests so far, also failed ones: (method, name), or ("LIST", prefix)."""
        return list(self.requests)

    @contextlib.contextmanager
    def failing(self, fault, when=lambda method, name: True):
        """Meanwhile the requests that `when` selects have the fault. The innermost one counts."""
        rule = fault, when, threading.Event()
        self.faults = [rule, *self.faults]
        try:
            yield
        finally:
            self.faults = [other for other in self.faults if other is not rule]
            rule[2].set()

    def note(self, verb, name):
        """Logs a request. Returns its fault, and the event of that fault's end."""
        found = next(((fault, over) for fault, when, over in self.faults
                      if verb in (fault.methods or [verb]) and when(verb, name)),
                     (Fault(), threading.Event()))
        self.requests.append((verb, name))
        return found

    def page(self, prefix, query):
        after = query.get("continuation-token", "")
        names = [n for n in self.names() if n.startswith(prefix) and n > after]
        shown = names[:self.page_size]
        text = "".join(f"<Contents><Key>{quote(n, '/')}</Key><Size>"
                       f"{(self.files.root / n).stat().st_size}</Size></Contents>" for n in shown)
        if shown != names:
            token = shown[-1].replace("&", "&amp;").replace("<", "&lt;")
            text += f"<NextContinuationToken>{token}</NextContinuationToken>"
        return 200, {}, (f"<ListBucketResult><EncodingType>url</EncodingType><IsTruncated>"
                         f"{json.dumps(shown != names)}</IsTruncated>{text}</ListBucketResult>"
                         ).encode()

    def act(self, verb, name, headers, data):
        def etag(content):
            return f'"{hashlib.md5(content).hexdigest()}"'

        if verb == "DELETE":
            self.delete(name)
            return 204, {}, b""
        try:
            old = self.get(name)
        except (FileNotFoundError, IsADirectoryError):
            old = None
        if old is None and (verb == "GET" or "if-match" in headers):
            raise RefusalError(404, "NoSuchKey")
        if verb == "PUT":
            if old is not None and ("if-none-match" in headers or
                                    headers.get("if-match", etag(old)) != etag(old)):
                raise RefusalError(412, "PreconditionFailed")
            self.put(name, data)
            return 200, {"ETag": etag(data)}, b""
        if "range" not in headers:
            return 200, {"ETag": etag(old)}, old
        first, last = map(int, headers["range"].removeprefix("bytes=").split("-"))
        if first >= len(old):
            raise RefusalError(416, "InvalidRange")
        last = min(last, len(old) - 1)
        return 206, {"Content-Range": f"bytes {first}-{last}/{len(old)}"}, old[first:last + 1]


# ---- real servers

def program(name):
    got = subprocess.run([f"{harness.REPO}/tools/object-store", name], text=True,
                         capture_output=True, check=False)
    if got.returncode == 3:
        pytest.skip(got.stderr.strip())
    if got.returncode:
        harness.lacking(f"{name} cannot be installed: {got.stderr[-500:]}")
    return got.stdout.strip()


class Program(Store):
    """A server in a process of its own. A subclass has command()."""
    trust, variables = None, ()

    def __init__(self, folder, port):
        self.folder, self.port, self.process = pathlib.Path(folder), port, None
        (self.folder / "data").mkdir(parents=True, exist_ok=True)
        self.properties = s3_properties(f"http{'s' if self.trust else ''}://127.0.0.1:{port}")

    def start(self):
        def is_ready():
            assert self.process.poll() is None, (self.folder / "log").read_text()
            with contextlib.suppress(OSError, http.client.HTTPException):
                self.request("PUT", f"/{BUCKET}")
                return self.request("PUT", f"/{BUCKET}/ready", b"x")[0] == 200
            return False

        command = ["setpriv", "--pdeathsig", "KILL", *self.command()]
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, cwd=self.folder, env={
                "PATH": os.environ["PATH"], "HOME": str(self.folder), **dict(self.variables)})
        harness.poll_until(is_ready, 30, (self.folder / "log").read_text, every_s=0.1)
        self.delete("ready")

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def request(self, method, target, body=None):
        host = f"127.0.0.1:{self.port}"
        conn = (http.client.HTTPSConnection(host, timeout=60,
                                            context=ssl.create_default_context(cafile=self.trust))
                if self.trust else http.client.HTTPConnection(host, timeout=60))
        with contextlib.closing(conn):
            conn.request(method, target, body, signed(method, target, host))
            response = conn.getresponse()
            return response.status, response.read()

    def must(self, method, target, body=None):
        status, text = self.request(method, f"/{BUCKET}{target}", body)
        assert status // 100 == 2, (method, target, status, text)
        return text

    def names(self):
        names, token = [], ""
        while token is not None:
            after = f"continuation-token={quote(token)}&" if token else ""
            page = ElementTree.fromstring(self.must("GET", f"?{after}list-type=2"))
            names += [key.text for key in page.iterfind("{*}Contents/{*}Key")]
            token = page.findtext("{*}NextContinuationToken") or None
        return sorted(names)

    def get(self, name):
        return self.must("GET", "/" + quote(name, "/"))

    def put(self, name, data):
        self.must("PUT", "/" + quote(name, "/"), data)

    def delete(self, name):
        self.must("DELETE", "/" + quote(name, "/"))


class MinIO(Program):
    """With a certificates.Authority it serves TLS, and `trust` is the file of the issuer."""
    variables = (("MINIO_UPDATE", "off"), ("MINIO_BROWSER", "off"), ("MINIO_ROOT_USER", KEY),
                 ("MINIO_ROOT_PASSWORD", SECRET), ("MINIO_CALLHOME_ENABLE", "off"))

    def __init__(self, folder, authority=None):
        self.trust = authority and authority.trust
        super().__init__(folder, harness.free_port())
        if authority:
            both = pathlib.Path(authority.issue("minio", ["127.0.0.1"])).read_text()
            key, mark, certificate = both.partition("-----BEGIN CERTIFICATE")
            (self.folder / "private.key").write_text(key)
            (self.folder / "public.crt").write_text(mark + certificate)

    def command(self):
        return [program("minio"), "server", "--address", f"127.0.0.1:{self.port}",
                "--certs-dir", ".", "data"]


class SeaweedFS(Program):
    PORTS = tuple(f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer")
                  for kind in ("", ".grpc"))

    def __init__(self, folder):
        self.ports = [harness.free_port() for _ in self.PORTS]
        super().__init__(folder, self.ports[0])
        (self.folder / "s3.json").write_text(json.dumps({"identities": [{
            "name": "test", "credentials": [{"accessKey": KEY, "secretKey": SECRET}],
            "actions": ["Admin", "Read", "Write", "List", "Tagging"]}]}))

    def command(self):
        return [program("seaweedfs"), "server", "-dir=data", "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
                "-master.peers=none", "-master.telemetry=false", "-filer", "-s3",
                "-s3.config=s3.json", "-s3.port.iceberg=0", "-master.volumeSizeLimitMB=256",
                "-volume.max=64", "-volume.preStopSeconds=0",
                *(f"-{name}={port}" for name, port in zip(self.PORTS, self.ports, strict=True))]
