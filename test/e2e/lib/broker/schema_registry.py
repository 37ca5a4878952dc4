# SPDX-License-Identifier: Apache-2.0
"""A model of a schema registry on 127.0.0.1, and Confluent's wire format."""
import json
import struct
import urllib.parse
import uuid

import issuer


def framed(schema_id, payload):
    return struct.pack(">bi", 0, schema_id) + payload


def zigzag(*numbers):
    out = bytearray()
    for number in numbers:
        rest = (number << 1) ^ (number >> 63)
        while rest > 127:
            out.append(rest & 127 | 128)
            rest >>= 7
        out.append(rest)
    return bytes(out)


def sized(data):
    return zigzag(len(data)) + data


class Handler(issuer.Handler):
    def parts(self):
        return tuple(map(urllib.parse.unquote, self.path.partition("?")[0].split("/")[1:]))

    def do_GET(self):
        found = self.server.paths.get(self.parts())
        if self.headers["Authorization"] != self.server.authorization:
            self.respond(401, "{}")
        else:
            self.respond(200 if found else 404, json.dumps(found or {"error_code": 40403}))

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.respond(200, json.dumps(self.server.register(self.parts()[1], body)))


class Registry(issuer.Issuer):
    """It has the issuer's TLS and faults. A subject has one version."""

    def __init__(self, authorization=None, **tls):
        super().__init__([], **tls)
        self.RequestHandlerClass = Handler
        self.paths, self.authorization = {}, authorization

    def register(self, subject, body):
        number = len(self.paths) + 1
        body = {**body, "id": number, "guid": str(uuid.UUID(int=number)), "subject": subject,
                "version": 1}
        self.paths["schemas", "ids", str(number)] = body
        self.paths["schemas", "guids", body["guid"]] = body
        self.paths["subjects", subject, "versions", "1"] = body
        return body

    def add(self, schema, kind=None, subject="", references=()):
        """Returns the id. A reference has the name of its subject."""
        return self.register(subject, {
            "schema": schema if kind else json.dumps(schema),
            "references": [{"name": r, "subject": r, "version": 1} for r in references],
            **({"schemaType": kind} if kind else {})})["id"]
