# SPDX-License-Identifier: Apache-2.0
"""Asks the console's HTTP API as its page does."""
import contextlib
import http.client
import json
import urllib.parse

from harness import poll_until


class Browser:
    def __init__(self, port, context=None, source="127.0.0.1"):
        self.port, self.context, self.source, self.session = port, context, source, None

    def begin(self, method, what, **parameters):
        """Sends a request, and returns its connection."""
        options = {"timeout": 60, "source_address": (self.source, 0)}
        conn = (http.client.HTTPSConnection("127.0.0.1", self.port, context=self.context, **options)
                if self.context else http.client.HTTPConnection("127.0.0.1", self.port, **options))
        form = urllib.parse.urlencode(parameters, doseq=True)
        fields = {"X-Reeve-Console": "1"}
        if self.session:
            fields["Authorization"] = f"Bearer {self.session}"
        if method == "GET":
            conn.request(method, f"/console/api/{what}?{form}", headers=fields)
        else:
            conn.request(method, f"/console/api/{what}", form, fields)
        return conn

    def ask(self, method, what, **parameters):
        with contextlib.closing(self.begin(method, what, **parameters)) as conn:
            response = conn.getresponse()
            return response.status, json.load(response)

    def status(self, method, what, **parameters):
        return self.ask(method, what, **parameters)[0]

    def get(self, what, method="GET", **parameters):
        status, body = self.ask(method, what, **parameters)
        assert status == 200, body
        return body

    def post(self, what, **parameters):
        return self.get(what, "POST", **parameters)

    def ready(self):
        poll_until(lambda: self.status("GET", "session") == 200, 20, "the console serves")
        return self

    def log_in(self, **credential):
        self.session = self.post("login", **credential)["session"]
        return self

    def send(self, topic, value, **more):
        return self.post("produce", topic=topic, record=json.dumps({"value": value, **more}))

    def values(self, topic, **where):
        return [r["value"] for r in self.get("records", topic=topic, **where)["records"]]

    def names(self, what, **parameters):
        return [item["name"] for item in self.get(what, **parameters)[what]]
