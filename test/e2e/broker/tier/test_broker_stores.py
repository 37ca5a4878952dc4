# SPDX-License-Identifier: Apache-2.0
"""The broker with real servers of S3, and with the services that give credentials.

The services are mocks on loopback. Their tests run again in a network namespace without a route, so
that not even a wrong broker can reach a cloud.
"""
import collections
import http.server
import itertools
import json
import os
import pathlib
import subprocess
import sys
import threading
import time
import urllib.parse

import certificates
import harness
import pytest
import stores
from stores import STORAGE
from tiered import LOG, NO_HISTORY, TieredCluster

ALONE = ["unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
NO_KEYS = {STORAGE + "aws.access.key.id": None, STORAGE + "aws.secret.access.key": None}


def one_node(folder, store, properties=None):
    return TieredCluster(folder, ["broker,controller"], {**NO_HISTORY, **(properties or {})}, store)


def has_records(part):
    assert part["error_code"] == 0
    return part["records"]


def go_through_a_life(c):
    log = c.start().topic("orders").fill(35)
    assert log.wait_offloaded() == 30
    assert log.remote() == [0, 10, 20]
    log.check()
    log.delete_records(20)
    log.wait(lambda: log.remote() == [20], "two segments are deleted")
    log.check(20)
    log.client.ask("delete_topics", 1, topic_names=["orders"], timeout_ms=30000)
    harness.poll_until(lambda: not log.objects(), 30, log.objects)


@pytest.mark.parametrize("kind", ["MinIO", *harness.long("SeaweedFS")])
def test_segments_are_written_read_and_deleted(tmp_path, kind):
    properties = {"rsm.config.key.prefix": "a b+c=%20&/",
                  STORAGE + "aws.checksum.check.enabled": "true"}
    with (getattr(stores, kind)(tmp_path / "store") as store,
          one_node(tmp_path, store, properties) as c):
        go_through_a_life(c)


@pytest.mark.long
@pytest.mark.parametrize("kind", ["MinIO", "SeaweedFS"])
def test_objects_can_be_large_and_lists_long(tmp_path, kind):
    """A body above 1 MiB waits for "100 Continue", and a page has 1,000 names."""
    with getattr(stores, kind)(tmp_path / "store") as store, one_node(tmp_path, store) as c:
        log = c.start().topic("orders", {"internal.segment.bytes": 3 << 20})
        me, values = log.client.producer(), [os.urandom(900_000) for _ in range(7)]
        log.records = {log.append(me, i, value): value for i, value in enumerate(values)}
        assert log.wait_offloaded() == 6
        log.check()
        folder = os.path.dirname(log.objects()[0])
        for i in range(1100):
            store.put(f"{folder}/{i:020}-{'A' * 22}.log", b"x")
        log.client.ask("delete_topics", 1, topic_names=["orders"], timeout_ms=30000)
        harness.poll_until(lambda: not log.objects(), 120, c.logs, every_s=1)


@pytest.mark.parametrize("fault", ["BUSY", *harness.long("CUT", "DOWN")])
def test_a_consumer_does_not_notice_single_failures(tmp_path, fault):
    def two_of_three(method, name):
        return method == "GET" and log.owns(name) and next(turns[name]) % 3 < 2

    turns = collections.defaultdict(itertools.count)
    with stores.FaultyS3(tmp_path / "store") as store, one_node(tmp_path, store) as c:
        log = c.start().topic("orders").fill(15)
        log.wait_offloaded()
        with store.failing(getattr(stores, fault), two_of_three):
            harness.poll_until(lambda: has_records(log.fetch(0)), 30, c.logs)
        assert len(log.requests("GET", LOG)) == 3
        assert store.connections > 2 * len(turns)  # no connection is kept after a failure


@pytest.mark.long
def test_a_certificate_needs_a_trusted_issuer(tmp_path):
    with (stores.MinIO(tmp_path / "store", certificates.Authority(tmp_path / "ca")) as store,
          one_node(tmp_path, store) as c):
        node = c.start().brokers[0]
        harness.poll_until(lambda: "SSL certificate" in node.log(0), 30, c.logs)
        assert not store.names()
        node.stop()
        node.launcher = [*node.launcher, "env",
                         f"KAFKA_OPTS=-Djavax.net.ssl.trustStore={store.trust}"]
        go_through_a_life(c)


@pytest.mark.long
def test_connections_are_reused_and_outlast_a_restart_of_the_store(tmp_path):
    with stores.FaultyS3(tmp_path / "store") as store, one_node(tmp_path, store) as c:
        log = c.start().topic("orders").fill(205)
        log.wait_offloaded()
        assert store.connections < len(store.seen()) / 4
        store.stop()
        store.start()
        assert log.fill(10).wait_offloaded() == 210
        log.check()


class Services(http.server.BaseHTTPRequestHandler):
    """STS, and the services of a container and of an instance. Each response has new keys."""

    def log_message(self, *_):
        pass

    def issue(self):
        store, key = self.server.store, f"key{next(self.server.serials)}"
        store.keys[key] = (f"hush/{key}+", f"token/{key}=")
        return {"AccessKeyId": key, "SecretAccessKey": store.keys[key][0],
                "Token": store.keys[key][1], "SessionToken": store.keys[key][1],
                "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 3600))}

    def answer(self):
        form = dict(urllib.parse.parse_qsl(
            self.rfile.read(int(self.headers.get("content-length", 0))).decode()))
        asked, roles = (self.command, self.path), "/latest/meta-data/iam/security-credentials/"
        if asked == ("POST", "/sts") and form["WebIdentityToken"] == "a+b":
            return "".join(f"<{name}>{text}</{name}>" for name, text in self.issue().items())
        if asked == ("GET", "/container") and self.headers["authorization"] == "a+b":
            return json.dumps(self.issue())
        if asked == ("PUT", "/latest/api/token"):
            return self.headers["x-aws-ec2-metadata-token-ttl-seconds"] and "pass"
        if self.headers["x-aws-ec2-metadata-token"] == "pass" and asked == ("GET", roles):
            return "broker"
        if self.headers["x-aws-ec2-metadata-token"] == "pass" and self.path == roles + "broker":
            return json.dumps(self.issue())
        return None

    def serve(self):
        text = self.answer()
        self.send_response(200 if text else 403)
        self.end_headers()
        self.wfile.write((text or "").encode())

    do_GET = do_PUT = do_POST = serve


def variables_of(source, url, token):
    return {"AWS_ENDPOINT_URL": f"{url}/sts", "AWS_EC2_METADATA_SERVICE_ENDPOINT": url, **{
        "web": {"AWS_WEB_IDENTITY_TOKEN_FILE": token, "AWS_ROLE_ARN": "arn:aws:iam::1:role/r"},
        "container": {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{url}/container",
                      "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": token},
        # Nobody listens at this proxy, and only the store is exempt from it.
        "instance": {"AWS_EC2_METADATA_DISABLED": "false", "http_proxy": "http://127.0.0.1:1",
                     "no_proxy": "127.0.0.1"}}[source]}


@pytest.mark.parametrize("source", ["instance", *harness.long("web", "container")])
def test_credentials_come_from_a_service_and_are_renewed(tmp_path, request, source):
    if "REEVE_E2E_ALONE" not in os.environ:
        if subprocess.run([*ALONE, "true"], capture_output=True, check=False).returncode:
            pytest.skip("needs a network namespace")
        done = subprocess.run(
            [*ALONE, sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider",
             f"--basetemp={tmp_path}/inside", f"{__file__}::{request.node.name}"], text=True,
            env={**os.environ, "REEVE_E2E_ALONE": "1"}, capture_output=True, check=False)
        assert "1 passed" in done.stdout, done.stdout + done.stderr
        return
    assert len(pathlib.Path("/proc/net/route").read_text().splitlines()) <= 1
    (tmp_path / "token").write_text("a+b\n")
    with (stores.FaultyS3(tmp_path / "store") as store, one_node(tmp_path, store, NO_KEYS) as c,
          http.server.HTTPServer(("127.0.0.2", 0), Services) as services):
        services.store, services.serials = store, iter(range(1000))
        threading.Thread(target=services.serve_forever, daemon=True).start()
        variables = variables_of(source, f"http://127.0.0.2:{services.server_port}",
                                 tmp_path / "token")
        node = c.brokers[0]
        node.launcher = [*node.launcher, "env", *(f"{k}={v}" for k, v in variables.items())]
        log = c.start().topic("orders").fill(15)
        assert log.wait_offloaded() == 10
        assert set(store.keys) == {stores.KEY, "key0"}
        store.keys["key0"] = (store.keys["key0"][0], "the token has expired")
        assert log.fill(10).wait_offloaded() == 20
        log.check()
        assert "hush" not in node.log(0)
        services.shutdown()
