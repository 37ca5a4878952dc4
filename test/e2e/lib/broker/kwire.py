# SPDX-License-Identifier: Apache-2.0
"""Kafka's requests and answers as Python values, for tests that talk to a broker by themselves.

The layouts come from the tables in broker/wire, which test/golden compares with Kafka's own
classes. A struct is a dict; a field that is left out has its default.
"""
import functools
import os
import re
import socket
import struct
import zlib

WIRE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../../broker/wire")
LAST = 999
NUMBERS = {"BOOL": ">b", "I8": ">b", "I16": ">h", "I32": ">i", "I64": ">q", "F64": ">d"}
EMPTY = {"STR": "", "BYTES": b"", "RECORDS": b"", "UUID": bytes(16)}
WORDS = {"LAST": LAST, "NEVER": LAST, "INT32_MIN": -2**31, "INT32_MAX": 2**31 - 1,
         "INT64_MAX": 2**63 - 1}


class Field:
    """One row of a table."""

    def __init__(self, row, kind, name, first, last, *more):
        self.name, self.kind = name, kind
        self.many, self.maybe = row in ("MANY", "LIST"), row == "MAYBE"
        self.first, self.last = number(first), number(last)
        options = dict(re.findall(r"(\w+)\(([^()]*)\)", " ".join(more)))
        self.null_from = number(options.get("NULL_FROM", "LAST"))
        self.tag = int(options["TAG"]) if "TAG" in options else None
        self.default = (None if "NULL_FROM" in options else [] if self.many else
                        number(options["DEFAULT"]) if "DEFAULT" in options else
                        0 if kind in NUMBERS else EMPTY.get(kind))


class Api:
    """A kind of request, with the versions that its tables describe."""

    def __init__(self, key, name, first, last, flexible):
        self.key, self.name = int(key), name
        self.first, self.last, self.flexible = number(first), number(last), number(flexible)


def number(text):
    text = text.strip()
    return WORDS[text] if text in WORDS else int(text)


def rows(path):
    with open(os.path.join(WIRE, path), encoding="utf-8") as file:
        text = re.sub(r"//.*", "", file.read())
    for name, args in re.findall(r"^\s*(\w+)\(((?:[^()]|\([^()]*\))*)\)", text, re.MULTILINE):
        yield name, [a.strip() for a in re.split(r",(?![^(]*\))", args)]


@functools.cache
def tables():
    structs, fields = {}, []
    for file in sorted(os.listdir(os.path.join(WIRE, "messages"))):
        for row, args in rows(os.path.join("messages", file)):
            if row == "STRUCT":
                fields = structs[args[0]] = []
            elif row != "END":
                fields.append(Field(row, *args))
    return structs, {args[1]: Api(*args) for row, args in rows("api.def") if row == "API"}


@functools.cache
def error_names():
    names = {int(args[0]): args[1] for row, args in rows("kerr.def") if row == "KERR"}
    return names


def varuint(n):
    out = b""
    while n > 127:
        out += bytes([n & 127 | 128])
        n >>= 7
    return out + bytes([n])


def varint(n):
    return varuint(n << 1 if n >= 0 else (-n << 1) - 1)


class Writer:
    def __init__(self, version, flexible):
        self.version, self.flexible = version, flexible

    def length(self, n, small):
        """n None: null."""
        if self.flexible:
            return varuint(0 if n is None else n + 1)
        return struct.pack(">h" if small else ">i", -1 if n is None else n)

    def value(self, f, v):
        if f.kind in NUMBERS:
            return struct.pack(NUMBERS[f.kind], v)
        if f.kind == "UUID":
            return v
        if f.kind in ("STR", "BYTES", "RECORDS"):
            raw = v.encode("utf-8", "surrogateescape") if isinstance(v, str) else v
            return self.length(None if raw is None else len(raw), f.kind == "STR") + (raw or b"")
        return self.struct(f.kind, v)

    def field(self, f, v):
        if f.maybe:
            return b"\xff" if v is None else b"\1" + self.value(f, v)
        if v is None and self.version < f.null_from:
            v = [] if f.many else EMPTY.get(f.kind)
        if not f.many:
            return self.value(f, v)
        return (self.length(None if v is None else len(v), False) +
                b"".join(self.value(f, x) for x in v or []))

    def struct(self, name, values):
        fields = tables()[0][name]
        known = {f.name for f in fields}
        assert set(values) <= known, f"{name} has no {set(values) - known}, but {known}"
        out, tags = b"", []
        for f in fields:
            if not f.first <= self.version <= f.last:
                continue
            if f.tag is None:
                out += self.field(f, values.get(f.name, f.default))
            elif f.name in values:
                data = self.field(f, values[f.name])
                tags.append(varuint(f.tag) + varuint(len(data)) + data)
        return out + (varuint(len(tags)) + b"".join(tags) if self.flexible else b"")


class Reader:
    def __init__(self, data, version, flexible):
        self.data, self.at = data, 0
        self.version, self.flexible = version, flexible

    def take(self, n):
        assert self.at + n <= len(self.data), "the answer is cut"
        self.at += n
        return self.data[self.at - n:self.at]

    def varuint(self):
        n = shift = 0
        while True:
            byte = self.take(1)[0]
            n |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return n

    def length(self, small):
        if self.flexible:
            return self.varuint() - 1
        return struct.unpack(*((">h", self.take(2)) if small else (">i", self.take(4))))[0]

    def value(self, f):
        if f.kind in NUMBERS:
            return struct.unpack(NUMBERS[f.kind], self.take(struct.calcsize(NUMBERS[f.kind])))[0]
        if f.kind == "UUID":
            return self.take(16)
        if f.kind in ("STR", "BYTES", "RECORDS"):
            n = self.length(f.kind == "STR")
            raw = None if n < 0 else self.take(n)
            return raw.decode("utf-8", "replace") if raw is not None and f.kind == "STR" else raw
        return self.struct(f.kind)

    def field(self, f):
        if f.maybe and self.take(1) != b"\1":
            return None
        if not f.many:
            return self.value(f)
        n = self.length(False)
        return None if n < 0 else [self.value(f) for _ in range(n)]

    def struct(self, name):
        fields = [f for f in tables()[0][name] if f.first <= self.version <= f.last]
        out = {f.name: self.field(f) for f in fields if f.tag is None}
        for _ in range(self.varuint() if self.flexible else 0):
            tag, n = self.varuint(), self.varuint()
            end = self.at + n
            f = next((f for f in fields if f.tag == tag), None)
            if f:
                out[f.name] = self.field(f)
            assert not f or self.at == end, f"tag {tag} of {name} has another length"
            self.at = end
        return out


class Closed(Exception):
    """The broker has closed the connection."""


class Conn:
    """A connection to a broker. Requests are sent as they are, whatever is wrong with them."""

    def __init__(self, port, client="tester", timeout_s=30.0, host="127.0.0.1", source=None):
        self.client, self.sent, self.data = client, 0, b""
        self.socket = socket.create_connection((host, port), timeout_s, source and (source, 0))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def frame(self, name, version, values):
        """A whole request without its length."""
        api = tables()[1][name]
        flexible = version >= api.flexible
        self.sent += 1
        client = self.client.encode()
        head = struct.pack(">hhih", api.key, version, self.sent, len(client)) + client
        body = Writer(version, flexible).struct(name + "_request", values)
        return head + (b"\0" if flexible else b"") + body

    def send(self, *frames):
        try:
            self.socket.sendall(b"".join(struct.pack(">i", len(f)) + f for f in frames))
        except OSError as why:
            raise Closed from why

    def receive(self):
        """The next answer without its length."""
        while len(self.data) < 4 or len(self.data) < 4 + struct.unpack_from(">i", self.data)[0]:
            try:
                part = self.socket.recv(1 << 20)
            except ConnectionResetError as why:
                raise Closed from why
            if not part:
                raise Closed
            self.data += part
        end = 4 + struct.unpack_from(">i", self.data)[0]
        answer, self.data = self.data[4:end], self.data[end:]
        return answer

    def answer(self, name, version, later=0):
        """The next answer, to a request of this kind after which `later` others were sent. An old
        one comes to ApiVersions of a version that the broker does not have."""
        api, data = tables()[1][name], self.receive()
        assert struct.unpack_from(">i", data)[0] == self.sent - later, "wrong correlation id"
        if name == "api_versions" and data[4:6] == b"\0\x23":
            version = 0
        flexible = version >= api.flexible
        skip = 5 if flexible and name != "api_versions" else 4
        reader = Reader(data[skip:], version, flexible)
        out = reader.struct(name + "_response")
        assert reader.at == len(reader.data), f"{len(reader.data) - reader.at} bytes too many"
        return out

    def ask(self, name, version, values):
        self.send(self.frame(name, version, values))
        return self.answer(name, version)


def ask(port, name, version=0, /, host="127.0.0.1", **values):
    """Sends one request on a connection of its own, and returns the response."""
    with Conn(port, timeout_s=120, host=host) as conn:
        return conn.ask(name, version, values)


# ---- records


@functools.cache
def crc_table():
    table = []
    for i in range(256):
        for _ in range(8):
            i = i >> 1 ^ (0x82f63b78 if i & 1 else 0)
        table.append(i)
    return table


def crc32c(data):
    crc, table = 0xffffffff, crc_table()
    for byte in data:
        crc = crc >> 8 ^ table[(crc ^ byte) & 255]
    return crc ^ 0xffffffff


def record(delta, value, key=None, time=0, headers=()):
    def text(t):
        return varint(-1) if t is None else varint(len(t)) + t
    body = (b"\0" + varint(time) + varint(delta) + text(key) + text(value) +
            varint(len(headers)) + b"".join(text(k) + text(v) for k, v in headers))
    return varint(len(body)) + body


def batch(values, *, base=0, epoch=-1, magic=2, attributes=0, time=0, times=None, producer=-1,
          producer_epoch=-1, sequence=-1, keys=None, count=None, last=None, crc=None, data=None,
          length=None):
    """A record batch of format 2. The last row of parameters makes it lie."""
    times = times or [time] * len(values)
    body = data if data is not None else b"".join(
        record(i, v, keys[i] if keys else None, times[i] - times[0])
        for i, v in enumerate(values))
    after = struct.pack(">hiqqqhii", attributes, len(values) - 1 if last is None else last,
                        times[0] if times else 0, max(times, default=0), producer, producer_epoch,
                        sequence, len(values) if count is None else count) + body
    crc = crc32c(after) if crc is None else crc
    size = 9 + len(after) if length is None else length
    return struct.pack(">qiibI", base, size, epoch, magic, crc) + after


def message(value, *, key=None, magic=1, attributes=0, time=0, offset=0, crc=None):
    """A message of format 0 or 1."""
    def text(t):
        return struct.pack(">i", -1) if t is None else struct.pack(">i", len(t)) + t
    body = (struct.pack(">bb", magic, attributes) + (struct.pack(">q", time) if magic else b"") +
            text(key) + text(value))
    crc = zlib.crc32(body) if crc is None else crc
    return struct.pack(">qiI", offset, len(body) + 4, crc) + body
