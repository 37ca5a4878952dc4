# SPDX-License-Identifier: Apache-2.0
"""The alert rules, the dashboard and /readyz, with a real Prometheus and a real cluster."""
import contextlib
import json
import re
import socket
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path

import brokers
import kshell
import stores
import yaml
from certificates import Authority
from cluster import Cluster
from harness import REPO, free_port, poll_until
from linked import Site, start
from metrics_port import await_ready, get, readiness
from tiered import TIERED, tier_defaults

RULES = Path(REPO, "packaging/monitoring/reeve-broker-alerts.yml")
DASHBOARD = Path(REPO, "packaging/monitoring/reeve-broker-dashboard.json")
RULE_TESTS = Path(__file__).with_name("alerts_test.yml")
UNCLEAN_ELECTIONS = "kafka_controller_controllerstats_uncleanleaderelections_total"
SETTINGS = {"metrics.group.lag.interval.ms": 100, "num.partitions": 2,
            "default.replication.factor": 2, "offsets.topic.replication.factor": 2,
            "offsets.topic.num.partitions": 2, "share.coordinator.state.topic.num.partitions": 2,
            "share.coordinator.state.topic.replication.factor": 2,
            "share.coordinator.state.topic.min.isr": 1, "group.initial.rebalance.delay.ms": 0}


def rules():
    return [rule for group in yaml.safe_load(RULES.read_text())["groups"]
            for rule in group["rules"]]


@contextlib.contextmanager
def cluster(directory, roles, more=None):
    with Cluster(directory, roles, {**SETTINGS, **(more or {})}) as made:
        for node in made.nodes:
            node.properties["metrics.listener"] = f"http://127.0.0.1:{free_port()}"
        yield made


class Prometheus(contextlib.AbstractContextManager):
    def __init__(self, directory, targets):
        listener = f"127.0.0.1:{free_port()}"
        self.address, self.log = f"http://{listener}", directory / "prometheus.log"
        hosts = [n.properties["metrics.listener"].removeprefix("http://") for n in targets]
        (directory / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "500ms", "evaluation_interval": "250ms"},
            "rule_files": [str(RULES)],
            "scrape_configs": [{"job_name": "kafka", "static_configs": [{"targets": hosts}]}]}))
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(
                ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=prometheus",
                 f"--web.listen-address={listener}", "--scrape.discovery-reload-interval=100ms"],
                cwd=directory, stdout=log, stderr=log)

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def query(self, expr):
        """Returns the labels and the value of each series that has a number."""
        assert self.process.poll() is None, self.log.read_text()
        status, body = get(self.address, "/api/v1/query?query=" + urllib.parse.quote(expr))
        assert status in (0, 200, 503), f"{expr}: {body}"
        found = json.loads(body)["data"]["result"] if status == 200 else []
        return [(s["metric"], float(s["value"][1])) for s in found if s["value"][1] != "NaN"]

    def await_data(self, expr):
        return poll_until(lambda: self.query(expr), 30, expr, every_s=0.1)

    def lags(self):
        return {labels["group"]: lag for labels, lag in self.query("reeve_broker_group_lag")}

    def alerts(self):
        return {labels["alertname"]: labels["alertstate"] for labels, _ in self.query("ALERTS")}


def at_coordinator(c, group, name, version, **values):
    """Repeats a request until the group's coordinator takes it. Returns the response."""
    def attempt():
        found = c.nodes[-1].ask("find_coordinator", 2, key=group)
        if found["error_code"]:
            return None
        response = c.nodes[found["node_id"] - 1].ask(name, version, group_id=group, **values)
        return None if re.search(r"'error_code': -?[1-9]", str(response)) else response

    return poll_until(attempt, 30, f"{name} of {group}")


def make_groups(c):
    """Each partition of the topic has five records, and another leader."""
    offsets = [{"partition_index": i, "committed_offset": 1 + i} for i in range(2)]
    at_coordinator(c, "classic", "offset_commit", 7, generation_id_or_member_epoch=-1,
                   topics=[{"name": "t", "partitions": offsets}])
    epoch = at_coordinator(c, "consumer", "consumer_group_heartbeat", 1, member_id="m",
                           rebalance_timeout_ms=60000, subscribed_topic_names=["t"],
                           topic_partitions=[], instance_id=None, server_assignor=None,
                           subscribed_topic_regex=None, rack_id=None)["member_epoch"]
    at_coordinator(c, "consumer", "offset_commit", 9, generation_id_or_member_epoch=epoch,
                   member_id="m", group_instance_id=None,
                   topics=[{"name": "t", "partitions": offsets[:1]}])
    starts = [{"partition_index": i, "start_offset": 2 + i} for i in range(2)]
    at_coordinator(c, "share", "alter_share_group_offsets", 0,
                   topics=[{"topic_name": "t", "partitions": starts}])


def create_topic(node, name, *replicas):
    poll_until(lambda: len(node.ask("metadata", 1, topics=[])["brokers"]) == 2, 30, node.log)
    assignments = [{"partition_index": i, "broker_ids": ids} for i, ids in enumerate(replicas)]
    topic = {"name": name, "num_partitions": -1, "replication_factor": -1,
             "assignments": assignments}
    response = node.ask("create_topics", 5, topics=[topic], timeout_ms=30000)
    assert not response["topics"][0]["error_code"]


def cases_of_findings(rule):
    """Each kind raises its alert, which ends with the finding. Other kinds do not raise it."""
    kinds = re.findall(r"\w+", "".join(re.findall(r'kind=~"(.*?)"', rule["expr"])))
    if not kinds:
        return []
    labels = {"job": "k", **({"instance": "a"} if "instance" in rule["expr"] else {})}
    summary = re.sub(r"\{\{ \$labels\.(\w+) }}", lambda m: labels[m[1]],
                     rule["annotations"]["summary"])
    fired = {"exp_labels": labels | rule["labels"], "exp_annotations": {"summary": summary}}
    least = int(rule["expr"].split()[-1]) + 1
    gauge = 'reeve_broker_finding{{job="k",instance="a",kind="{}"}}'.format
    minutes = 24 * 60 if rule.get("for") == "1d" else 60
    return [{"name": kind, "interval": "1m",
             "input_series": [{"series": gauge(kind),
                               "values": f"0 {least}x{minutes} {least - 1}"},
                              {"series": gauge("another"), "values": f"3x{minutes + 2}"}],
             "alert_rule_test": [
                 {"eval_time": f"{minutes + 1}m", "alertname": rule["alert"],
                  "exp_alerts": [fired]},
                 {"eval_time": f"{minutes + 2}m", "alertname": rule["alert"]}]} for kind in kinds]


def test_each_rule_fires_and_stays_silent(tmp_path):
    by_name = {rule["alert"]: rule for rule in rules()}
    tests = yaml.load(RULE_TESTS.read_text(), yaml.BaseLoader)["tests"]  # 0x5 is no number
    tests += [test for rule in by_name.values() for test in cases_of_findings(rule)]
    cases = [case for test in tests for case in test["alert_rule_test"]]
    for case in cases:
        description = by_name[case["alertname"]]["annotations"]["description"]
        for alert in case.get("exp_alerts", []):
            alert["exp_annotations"]["description"] = description
    (tmp_path / "tests.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": tests}))
    done = subprocess.run(["promtool", "test", "rules", tmp_path / "tests.yml"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert {(case["alertname"], "exp_alerts" in case) for case in cases} == {
        (name, fires) for name in by_name for fires in (False, True)}


def check_dashboard(prometheus, node):
    def has_data(expr):  # a rate needs requests between two scrapes
        if prometheus.query(expr):
            return True
        brokers.kcat(node, "-P", "-t", "busy", "-p", 0, stdin="v\n")
        return False

    dashboard = json.loads(DASHBOARD.read_text())
    metric, label = re.fullmatch(r"label_values\((\w+), (\w+)\)",
                                 dashboard["templating"]["list"][1]["query"]).groups()
    job, = {labels[label] for labels, _ in prometheus.await_data(metric)}
    for panel in dashboard["panels"]:
        for target in panel["targets"]:
            expr = target["expr"].replace("$job", job).replace("$__rate_interval", "1m")
            poll_until(lambda e=expr: has_data(e), 30, expr, every_s=0.1)
            legend = set(re.findall(r"\{\{(\w+)", target.get("legendFormat", "")))
            assert all(legend <= labels.keys() for labels, _ in prometheus.query(expr)), expr


def share_fetches_are_quick(node):
    """Adds one that waits 300 ms for more bytes than there are. That is no latency."""
    topic_id = node.ask("metadata", 12, topics=[{"name": "t"}])["topics"][0]["topic_id"]
    node.ask("share_fetch", 1, group_id="share", member_id="m", max_wait_ms=300,
             min_bytes=1 << 20, max_bytes=1 << 20, max_records=100, batch_size=100,
             topics=[{"topic_id": topic_id, "partitions": [{"partition_index": 1}]}])
    text = get(node.properties["metrics.listener"], "/metrics")[1]
    assert float(re.search(r'totaltimems\{request="ShareFetch".*0.999.* (.*)', text)[1]) >= 290
    return float(re.search(r'bucket\{request="ShareFetch",le="0.25".* (.*)', text)[1]) > 0


def test_prometheus_watches_a_cluster(tmp_path):
    store = {**tier_defaults(2), **stores.Folder(tmp_path / "bucket").properties}
    with cluster(tmp_path, ["controller", "broker", "broker"], store) as c, \
            Site(tmp_path / "source") as source, Prometheus(tmp_path, c.nodes) as prometheus:
        start(c, source)
        controller, victim, survivor = c.nodes
        await_ready(*c.nodes)
        kshell.Shell(c.addresses).ok("link", "create", "east", "--from", source.addresses,
                                     "--topics", "none")
        create_topic(survivor, "t", [victim.id], [survivor.id])
        create_topic(survivor, "busy", [survivor.id, victim.id])
        c.create("tiered", [[survivor.id]], TIERED)
        for partition in range(2):
            brokers.kcat(survivor, "-P", "-t", "t", "-p", partition, stdin="v\n" * 5)
        make_groups(c)
        survivor.ask("metadata", 1, topics=[{"name": "?"}])  # an error
        lags = {"classic": 4 + 3, "consumer": 4, "share": 3 + 2}
        poll_until(lambda: prometheus.lags() == lags, 30, prometheus.lags, every_s=0.1)
        check_dashboard(prometheus, survivor)
        for name in set(re.findall(r"\b(?:reeve|kafka)_\w+", " ".join(r["expr"] for r in rules()))):
            prometheus.await_data(name)
        prometheus.await_data("count(reeve_broker_disk_free_bytes > 0) == 3")
        assert "ReeveBrokerFailed" not in prometheus.alerts()
        poll_until(lambda: share_fetches_are_quick(survivor), 10)

        victim.kill()
        prometheus.await_data('ALERTS{alertname="ReeveBrokerFailed", alertstate="firing"}')
        for name in ("ReevePartitionsWithoutLeader", "ReevePartitionsUnderReplicated"):
            prometheus.await_data(f'ALERTS{{alertname="{name}"}}')
        prometheus.await_data("sum(reeve_broker_group_lags_omitted) == 3")
        prometheus.await_data("absent(reeve_broker_group_lag)")

        await_ready(victim.start())
        busy, = victim.ask("metadata", 1, topics=[{"name": "busy"}])["topics"]
        assert victim.id in busy["partitions"][0]["isr_nodes"]
        for node in (victim, survivor, controller):
            node.stop()


def test_a_loss_and_a_certificate_that_expires_raise_alerts(tmp_path):
    authority = Authority(tmp_path / "ca")
    with cluster(tmp_path, ["broker,controller", "broker", "broker"],
                 {"ssl.keystore.location": authority.issue("node")}) as c, \
            Prometheus(tmp_path, c.nodes) as prometheus:
        controller, ahead, behind = c.nodes
        controller.properties["listeners"] += f",SSL://127.0.0.1:{free_port()}"
        controller.properties["listener.security.protocol.map"] = \
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL"
        c.start().wait_brokers_known()
        shell = kshell.Shell(controller.address)
        c.create("t", [[ahead.id, behind.id]], {"unclean.leader.election.enable": "true"})
        behind.stop()
        shell.run("status")
        behind.start()
        shell.ok("status", "--wait", "30s")
        assert not [node.id for node in c.nodes if "[finding_" in node.log(0)]
        prometheus.await_data(f"count({UNCLEAN_ELECTIONS} == 0) == 3")
        assert "firing" not in prometheus.alerts().values()

        authority.issue("node", days=(-365, 1))
        behind.stop()
        shell.ok("produce", "t", input="lost\n" * 990)
        ahead.stop()
        behind.start()
        shell.ok("produce", "t", input="kept\n")
        ahead.start()

        def has_alerts():  # a look for a client spares the wait for the timer
            shell.run("status")
            return prometheus.alerts().items() >= {
                "ReeveUncleanElection": "firing", "ReeveCertificateExpires": "firing",
                "ReeveCertificateOverdue": "firing", "ReeveRecordsLost": "pending",
                "ReeveRecordsSetAside": "pending"}.items()

        c.wait(has_alerts, prometheus.alerts)
        assert "[finding_began] files_aside: " in ahead.log(0)
        authority.issue("node")
        c.wait(lambda: shell.run("status") and "Certificate" not in str(prometheus.alerts()),
               prometheus.alerts)


def test_nodes_without_a_majority_of_controllers(tmp_path):
    def leaderless():
        text = get(broker.properties["metrics.listener"], "/metrics")[1]
        return float(re.search(r"(?m)^reeve_broker_leaderless_partitions (.*)", text)[1])

    with cluster(tmp_path, ["controller", "broker,controller", "broker"]) as c:
        controller, combined, broker = c.start().nodes
        await_ready(*c.nodes)
        create_topic(broker, "t", [combined.id], [broker.id])
        assert leaderless() == 0
        combined.kill()
        poll_until(lambda: readiness(controller)[0] == 500, 30, c.logs)
        assert get(controller.properties["metrics.listener"], "/livez")[0] == 200
        poll_until(lambda: leaderless() == 1, 30, c.logs)
        assert readiness(broker) == (200, "ok\n")
        await_ready(combined.start(), controller, broker)
        poll_until(lambda: leaderless() == 0, 30, c.logs)


def test_the_quorum_tells_which_voters_are_brokers_only_on_request(tmp_path):
    def brokers_among_voters(**more):
        topic = {"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}
        response = c.nodes[1].ask("describe_quorum", 2, topics=[topic], **more)
        return [v["replica_id"] for v in response["topics"][0]["partitions"][0]["current_voters"]
                if v.get("is_broker")]

    with cluster(tmp_path, ["controller", "broker,controller", "broker,controller"]) as c:
        c.start()
        c.wait(lambda: brokers_among_voters(include_roles=True) == [2, 3], "all have told")
        assert brokers_among_voters() == []


def test_idle_connections_keep_no_probe_from_a_controller(tmp_path):
    with cluster(tmp_path, ["controller"]) as c, contextlib.ExitStack() as idle:
        controller, = c.start().nodes
        port = urllib.parse.urlsplit(controller.properties["metrics.listener"]).port
        await_ready(controller)
        for _ in range(300):  # above HTTP_CONNS_MAX
            idle.enter_context(socket.create_connection(("127.0.0.1", port)))
        await_ready(controller)
        c.stop()
