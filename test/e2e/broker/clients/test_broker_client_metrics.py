# SPDX-License-Identifier: Apache-2.0
"""Subscriptions to the metrics of clients, from the shell to the page that Prometheus reads."""
import os
import re
import struct
import subprocess

import kwire
import pytest
from administer import configure, settings
from cluster import Cluster
from harness import free_port, poll_until
from kafka_java import BACKGROUND_JAVA, HERE, RELEASE_4, class_path
from kshell import Shell
from metrics_port import get

CLIENT_METRICS = 16
LINT_ONLY = 3  # the exit code of promtool for a page that it can read, but whose names it dislikes


@pytest.fixture
def c(tmp_path):
    properties = {"metrics.listener": f"http://127.0.0.1:{free_port()}",
                  "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 1,
                  "group.initial.rebalance.delay.ms": 0}
    with Cluster(tmp_path, ["broker,controller"], properties) as cluster:
        yield cluster.start()


def page(c):
    return get(c.nodes[0].properties["metrics.listener"], "/metrics")[1]


def check_page(text):
    done = subprocess.run(["promtool", "check", "metrics"], input=text, text=True,
                          capture_output=True, check=False)
    assert done.returncode in (0, LINT_ONLY), done.stderr
    series = [line.rpartition(" ")[0] for line in text.split("\n") if line and line[0] != "#"]
    assert len(series) == len(set(series))


def field(number, *parts):
    body = b"".join(parts)
    return kwire.varuint(number << 3 | 2) + kwire.varuint(len(body)) + body


def gauge(name, value, attributes=()):
    pairs = [field(7, field(1, k), field(2, field(1, v))) for k, v in attributes]
    point = field(1, *pairs, b"\x21" + struct.pack("<d", value))
    return field(1, field(2, field(2, field(1, name), field(5, point))))


def push(port, client, metrics):
    with kwire.Conn(port, client=client) as conn:
        offer = conn.ask("get_telemetry_subscriptions", 0, {})
        ids = {key: offer[key] for key in ("client_instance_id", "subscription_id")}
        return conn.ask("push_telemetry", 0, {**ids, "metrics": metrics})["error_code"]


def test_a_subscription_is_checked_and_stored(c):
    node, = c.nodes
    for key, value, error in (("interval.ms", "99", "INVALID_REQUEST"),
                              ("interval.ms", "soon", "INVALID_CONFIG"),
                              ("intervals", "1000", "INVALID_REQUEST"),
                              ("match", "user=ann", "INVALID_CONFIG"),
                              ("match", "client_id=(", "INVALID_CONFIG"),
                              ("metrics", "a,,b", "INVALID_CONFIG")):
        assert configure(node.port, CLIENT_METRICS, "s", key, value) == error
    shell = Shell(node.address)
    for name in "..", "a/b c":
        shell.ok("config", "set", "--client-metrics", name, "metrics=a", "interval.ms=1m")
        shell.ok("config", "set", "--client-metrics", name, "metrics+=b", "match=client_id=x.*")
    node.replace(None, kill=True)
    assert settings(node.port, CLIENT_METRICS, "..") == {
        "metrics": "a,b", "interval.ms": "60000", "match": "client_id=x.*"}
    shell.ok("config", "unset", "--client-metrics", "..", "metrics", "interval.ms", "match")
    listed = shell.json("config", "get", "--all-subscriptions")["resources"]
    assert [resource["name"] for resource in listed] == ["a/b c"]


def test_no_client_breaks_or_forges_the_page(c):
    port = c.nodes[0].port
    own = set(re.findall(r"(?m)^\w+", page(c)))
    assert not [name for name in own if name.startswith(("client_", "org_apache_kafka_"))]
    assert configure(port, CLIENT_METRICS, "all", "metrics", "*") == "NONE"
    odd = [bytes([byte]) + b"x" for byte in range(256)] + ["é\u2028".encode(), b"\xed\xa0\x80"]
    metrics = [gauge(name.encode(), 42) for name in own]
    metrics += [gauge(text, float("inf"), [(text, b"v")]) for text in odd]
    metrics += [gauge(b"values", float("nan"), [(b"k", text)]) for text in odd]
    metrics += [gauge(b"many", i, [(b"k", b"%d" % i)]) for i in range(5000)]
    for client in 'a"\\\n} 1\x1b', "é" * 200:
        assert push(port, client, b"".join(metrics)) == 0
    text = page(c)
    check_page(text)
    assert text.count("\nclient_many{") == 10000
    assert re.findall(r"(?m)^reeve_broker_ready.*", text) == ["reeve_broker_ready 1.0"]


def test_the_clients_of_java(c, tmp_path):
    node, = c.nodes
    c.create("t", [[node.id]])
    Shell(node.address).ok("config", "set", "--client-metrics", "all", "metrics=*",
                           "interval.ms=300")
    wanted = [r'producer_record_send_total\{client_id="writer",.* 10\.0',
              r'consumer_fetch_manager_records_consumed_total\{client_id="reader",.* 10\.0',
              r'admin_client_\w+\{client_id="keeper",', r'stream_thread_\w+\{client_id="flow-']
    argv = [*BACKGROUND_JAVA, "-cp", f"{class_path(RELEASE_4)}:{class_path('streams')}",
            os.path.join(HERE, "java4", "Pushers.java"), node.address, tmp_path / "state"]

    def missing():
        text = page(c)
        return [w for w in wanted if not re.search(r"(?m)^org_apache_kafka_" + w, text)]

    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as java:
        try:
            poll_until(lambda: java.poll() is not None or not missing(), 60, missing)
            assert java.poll() is None
        finally:
            instance = java.communicate("\n", timeout=120)[0].strip()
    text = page(c)
    check_page(text)
    assert (f'reeve_broker_client_info{{client_id="writer",client_instance_id="{instance}",'
            'client_software_name="apache-kafka-java",') in text
    assert 'reeve_broker_telemetry_dropped_points_total{reason="invalid",} 0.0' in text
