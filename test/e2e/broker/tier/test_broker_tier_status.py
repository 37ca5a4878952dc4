# SPDX-License-Identifier: Apache-2.0
"""What the shell, the metrics and the console show of tiered storage."""
import json
import re

import kshell
import page_steps
import pytest
import stores
from cluster import Cluster
from harness import free_port
from metrics_port import get
from page_steps import column, go, see
from tiered import BATCH_BYTES, SEGMENT_BYTES, TieredCluster

KAFKAS = "kafka_server_brokertopicmetrics_"
LOCAL_BYTES, REMOTE_BYTES = 5 * BATCH_BYTES, 3 * SEGMENT_BYTES  # of the topic "orders"
page = page_steps.page


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    folder = tmp_path_factory.mktemp("status")
    settings = {"rsm.config.key.prefix": "shop/", "remote.log.backup.max.lag.ms": 1000}
    with (stores.FaultyS3(folder / "store") as store,
          TieredCluster(folder, ["broker,controller", "broker"], settings, store) as c):
        for node in c.nodes:
            for key in "metrics.listener", "console.listener":
                node.properties[key] = f"http://127.0.0.1:{free_port()}"
        c.start().wait_brokers_known().create("plain", [[1]])
        wait_caught_up(c.topic("orders").fill(35))
        c.shell = kshell.Shell(c.addresses)
        yield c
        for node in reversed(c.nodes):
            node.stop()


def tier_of(c, topic):
    return json.loads(c.shell.run("tier", "status", topic, "--json").stdout)["topics"][0]["tier"]


def findings(c):
    status = json.loads(c.shell.run("status", "--json").stdout)
    return {finding["kind"]: finding["text"] for finding in status["findings"]}


def samples(c, name, label=""):
    """The values of one series on all brokers that have it."""
    pattern = f"(?m)^{name}" + (re.escape(f"{{{label},}}") if label else "") + " (.*)"
    return [float(value) for node in c.nodes for value in
            re.findall(pattern, get(node.properties["metrics.listener"], "/metrics")[1])]


def wait_caught_up(log):
    """The leader updates the lag when the deletion of the copied segments has completed, which on a
    slow disk is some time after their names are gone."""
    log.wait_offloaded()
    lag = KAFKAS + "remotecopylagsegments", f'topic="{log.topic}"'
    log.wait(lambda: samples(log.cluster, *lag) == [0], "no segment waits for its upload")


def test_the_shell_shows_both_sizes(pair):
    status = pair.shell.json("tier", "status")
    assert [(b["id"], b["store"], b["prefix"], b["trouble"]) for b in status["brokers"]] == [
        (node.id, "s3://logs", "shop/", None) for node in pair.nodes]
    topics = {topic["name"]: topic for topic in status["topics"]}
    assert "plain" not in topics
    assert topics["orders"]["local_bytes"] == LOCAL_BYTES
    assert topics["orders"]["tier"].items() >= {
        "state": "ok", "remote_bytes": REMOTE_BYTES, "remote_segments": 3, "upload_lag_bytes": 0,
        "upload_lag_ms": 0, "trouble": None}.items()
    pair.wait(lambda: tier_of(pair, "orders")["backup_bytes"] >= LOCAL_BYTES, "the backup")

    shown = pair.shell.ok("tier", "status", "orders", "plain")
    assert re.search(r"(?m)^orders-0 +1000 +5\.9K +3 +0 .* ok$", shown), shown
    assert re.search(r"(?m)^plain-0 .*no leader reports anything", shown), shown
    assert re.search(r"(?m)^orders .* 1000 +5\.9K +ok$", pair.shell.ok("topic", "list"))
    assert "REMOTE" not in pair.shell.ok("topic", "list", "plain")
    assert "5.9K, to upload 0," in pair.shell.ok("topic", "describe", "orders")
    assert "REMOTE" not in pair.shell.ok("topic", "describe", "plain")
    assert "missing" in pair.shell.fails(kshell.NO, "tier", "status", "missing")


def test_the_metrics_count_each_partition_once(pair):
    assert samples(pair, KAFKAS + "remotelogsizebytes", 'topic="orders"') == [REMOTE_BYTES]
    assert samples(pair, KAFKAS + "remotecopylagbytes", 'topic="orders"') == [0]
    assert samples(pair, KAFKAS + "remotelogsizebytes", 'topic="plain"') == []
    assert sum(samples(pair, KAFKAS + "remotecopybytes_total")) > REMOTE_BYTES
    assert samples(pair, "reeve_broker_store_troubled") == [0, 0]


def test_failing_uploads_are_named_until_they_succeed(pair):
    log, label = pair.topic("stuck"), 'topic="stuck"'
    with log.failing(stores.FULL):
        log.fill(25)
        pair.wait(lambda: "bucket_transfers_fail" in findings(pair), "a finding")
        assert re.search("stuck-0: .*XMinioStorageFull", findings(pair)["bucket_transfers_fail"])
        assert "topic stuck: " in pair.shell.fails(kshell.NO, "tier", "status")
        tier = tier_of(pair, "stuck")
        assert (tier["state"], tier["remote_bytes"], tier["upload_lag_bytes"]) == (
            "failing", 0, 2 * SEGMENT_BYTES)
        assert samples(pair, KAFKAS + "remotecopylagsegments", label) == [2]
        assert sum(samples(pair, "reeve_broker_store_failing_partitions", label)) == 1
        assert sum(samples(pair, "reeve_broker_store_failures_total", 'kind="copy"')) > 0
        pair.wait(lambda: samples(pair, "reeve_broker_upload_lag_seconds", label)[0] * 1000 >
                  tier["upload_lag_ms"], "the lag grows")
    wait_caught_up(log)
    pair.wait(lambda: not findings(pair), lambda: findings(pair))
    assert tier_of(pair, "stuck")["state"] == "ok"
    assert samples(pair, "reeve_broker_upload_lag_seconds", label) == [0]


def test_the_console_shows_both_sizes(pair, page):
    page.resize(1200, 800)
    page.open(pair.nodes[1].properties["console.listener"] + "/console")
    go(page, "#/topics?filter=orders")
    see(page, "1000 B, 5.9 KiB remote")
    go(page, "#/topics/orders/partitions")
    see(page, "Upload lag")
    see(page, "1000 B", "tbody")
    assert column(page, 8) == ["1000 B, 5.9 KiB remote"]
    page_steps.look(page, "tiered")
    go(page, "#/topics/plain/partitions")
    see(page, "0 B", "tbody")
    assert column(page, 8) == ["0 B"]
    assert "Remote" not in page_steps.text_of(page, "main")


@pytest.mark.long
def test_a_store_that_refuses_the_brokers(pair):
    with pair.store.failing(stores.REFUSE):
        pair.wait(lambda: any(samples(pair, "reeve_broker_store_troubled")), "the metric")
        said = pair.shell.fails(kshell.NO, "tier", "status")
        assert re.search(r"broker \d: .*AccessDenied", said), said
    pair.wait(lambda: pair.shell.run("tier", "status").returncode == kshell.OK, "it ends")


def test_a_cluster_without_a_store(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as c:
        said = kshell.Shell(c.start().addresses).fails(kshell.NO, "tier", "status")
        assert "no broker reports a store" in said
