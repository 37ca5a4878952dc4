# SPDX-License-Identifier: Apache-2.0
"""The series that public dashboards and alert rules for Kafka read, on a real cluster."""
import os
import re
import time
from pathlib import Path

import brokers
from cluster import Cluster
from harness import free_port, poll_until
from metrics_port import await_ready, get

WANTED = Path(__file__).with_name("kafka-metrics.txt")
UNCLEAN = "kafka_controller_controllerstats_uncleanleaderelections_total"


def samples(*nodes):
    pages = "".join(get(n.properties["metrics.listener"], "/metrics")[1] for n in nodes)
    return [(name, labels, float(value)) for name, labels, value
            in re.findall(r"(?m)^(\w+)(\{.*\})? (\S+)$", pages)]


def values(name, *nodes):
    return [value for found, _, value in samples(*nodes) if found == name]


def missing(nodes):
    found = samples(*nodes)
    wanted = [line.split() for line in WANTED.read_text().splitlines() if line and line[0] != "#"]
    return [[name, *labels] for name, *labels in wanted
            if not any(name == n and all(label in has for label in labels) for n, has, _ in found)]


def test_public_dashboards_and_rules_have_their_series(tmp_path):
    roles = ["controller", "broker", "broker"]
    with Cluster(tmp_path, roles, {"unclean.leader.election.enable": "true"}) as c:
        for node in c.nodes:
            node.properties["metrics.listener"] = f"http://127.0.0.1:{free_port()}"
        began = time.time()
        controller, first, second = c.start().nodes
        await_ready(*c.nodes)
        c.create("t", [[first.id, second.id]])
        brokers.kcat(first, "-P", "-t", "t", stdin="v\n")
        assert not missing(c.nodes)
        assert values("kafka_server_raftmetrics_current_leader", *c.nodes) == [controller.id] * 3
        assert values("kafka_server_raftmetrics_append_records_rate", controller)[0] > 0
        assert values("kafka_server_raftmetrics_commit_latency_avg", controller)[0] >= 0
        for node in c.nodes:
            assert began - 1 < values("process_start_time_seconds", node)[0] < time.time()
        assert 0 < values("process_open_fds", first)[0] < os.sysconf("SC_OPEN_MAX")

        assert values(UNCLEAN, first, second) == [0, 0]
        second.stop()
        brokers.kcat(first, "-P", "-t", "t", stdin="lost\n")
        assert values("kafka_cluster_partition_underreplicated", first) == [1]
        first.stop()
        second.start()
        poll_until(lambda: values(UNCLEAN, second) == [1], 30, c.logs)
