# SPDX-License-Identifier: Apache-2.0
"""A client of reeved's admin server."""
import http.client
import json

DIGEST = {"Authorization": "digest a:b"}
SETTINGS = {"admin.enableServer": "true", "admin.rateLimiterIntervalInMS": 1}


class Admin:
    """The admin server of a server."""

    def __init__(self, server):
        self.port = int(server.config["admin.serverPort"])

    def get(self, path, headers=None, method="GET", body=None):
        conn = http.client.HTTPConnection("127.0.0.1", self.port, timeout=20)
        try:
            conn.request(method, path, body, headers or {})
            answer = conn.getresponse()
            return answer.status, dict(answer.getheaders()), answer.read()
        finally:
            conn.close()

    def command(self, name):
        status, _, body = self.get(f"/commands/{name}")
        return status, json.loads(body)


def restore(admin, snapshot):
    status, _, body = admin.get("/commands/restore", DIGEST, "POST", snapshot)
    return status, json.loads(body)
