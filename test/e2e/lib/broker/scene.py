# SPDX-License-Identifier: Apache-2.0
"""Fills a cluster with what the console's page shows. As a program, it makes the manual's picture:

    /usr/bin/python3 test/e2e/lib/broker/scene.py docs/operate/broker/console.png
"""
import contextlib
import math
import os
import pathlib
import struct
import subprocess
import sys
import tempfile
import time
from subprocess import DEVNULL, PIPE

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

import browser
import kwire
from cluster import Cluster
from harness import free_port, poll_until


class Scene:
    """Sends each request to the nodes in turn, until the one that is responsible accepts it."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.conns = [kwire.Conn(n.port, client="<i>client</i>") for n in cluster.nodes]

    def close(self):
        for conn in self.conns:
            conn.close()

    def ask(self, name, version, values, part=lambda response: response):
        refusals = {}

        def accepted():
            for conn in self.conns:
                refusals[conn] = part(conn.ask(name, version, values))
                if not refusals[conn]["error_code"]:
                    return refusals[conn]
            return None

        return poll_until(accepted, 30, lambda: f"{name}: {list(refusals.values())}")

    def create(self, names, partitions=1, replicas=1):
        response = self.conns[0].ask("create_topics", 5, {"timeout_ms": 30000, "topics": [
            {"name": name, "num_partitions": partitions, "replication_factor": replicas}
            for name in names]})
        assert {t["error_code"] for t in response["topics"]} == {0}
        self.wait_known(names)

    def wait_known(self, names):
        """Waits until each node knows these topics."""
        def knows(conn):
            return not any(t["error_code"] for t in conn.ask("metadata", 4, {
                "topics": [{"name": name} for name in names],
                "allow_auto_topic_creation": False})["topics"])

        poll_until(lambda: all(map(knows, self.conns)), 60, "the new topics")

    def write(self, topic, values, partition=0, transaction=None, **batch):
        records = kwire.batch(values, **{"time": int(time.time() * 1000), **batch})
        self.ask("produce", 9, {"acks": -1, "timeout_ms": 30000, "topic_data": [
            {"name": topic, "partition_data": [{"index": partition, "records": records}]}],
            "transactional_id": transaction},
            lambda r: r["responses"][0]["partition_responses"][0])

    def transact(self, topic, values, outcome, **batch):
        """Writes to partition 0 in a transaction. `outcome` is "commit", "abort" or "open"."""
        name = f"{topic}-{outcome}"
        self.ask("find_coordinator", 3, {"key": name, "key_type": 1})
        made = self.ask("init_producer_id", 1,
                        {"transactional_id": name, "transaction_timeout_ms": 600000})
        who = {"transactional_id": name, "producer_id": made["producer_id"],
               "producer_epoch": made["producer_epoch"]}
        added = {**who, "topics": [{"name": topic, "partitions": [0]}]}
        self.ask("add_partitions_to_txn", 1, {f"v3_and_below_{k}": v for k, v in added.items()},
                 lambda r: {"error_code": r["results_by_topic_v3_and_below"][0][
                     "results_by_partition"][0]["partition_error_code"]})
        self.write(topic, values, transaction=name, attributes=0x10, sequence=0,
                   producer=who["producer_id"], producer_epoch=who["producer_epoch"], **batch)
        if outcome != "open":
            for _ in range(2):  # a repetition is refused until the marker is written
                self.ask("end_txn", 1, {**who, "committed": outcome == "commit"})

    def commit(self, group, topic, offset):
        self.ask("find_coordinator", 3, {"key": group})
        partitions = [{"partition_index": 0, "committed_offset": offset}]
        self.ask("offset_commit", 8, {"group_id": group, "generation_id_or_member_epoch": -1,
                                      "topics": [{"name": topic, "partitions": partitions}]},
                 lambda r: r["topics"][0]["partitions"][0])

    def committed(self, group, topic):
        response = self.ask("offset_fetch", 7, {
            "group_id": group, "topics": [{"name": topic, "partition_indexes": [0]}]})
        return response["topics"][0]["partitions"][0]["committed_offset"]

    def join(self, group, topic):
        """Makes the only member of a group, which has partition 0."""
        name = struct.pack(">hih", 0, 1, len(topic)) + topic.encode()
        joined = self.ask("join_group", 3, {
            "group_id": group, "session_timeout_ms": 300000, "rebalance_timeout_ms": 30000,
            "protocol_type": "consumer",
            "protocols": [{"name": "range", "metadata": name + struct.pack(">i", -1)}]})
        member = {"group_id": group, "member_id": joined["member_id"]}
        mine = {"member_id": joined["member_id"],
                "assignment": name + struct.pack(">iii", 1, 0, -1)}
        self.ask("sync_group", 2,
                 {**member, "generation_id": joined["generation_id"], "assignments": [mine]})
        return member


@contextlib.contextmanager
def staged(page, directory, roles, properties=None, prepare=lambda cluster: None):
    """A running cluster, whose first node has the console that the browser `page` shows."""
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster(directory, roles, {
            "console.listener": "off", "group.initial.rebalance.delay.ms": 0,
            "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1,
            "transaction.state.log.num.partitions": 1, "transaction.state.log.min.isr": 1,
            "transaction.state.log.replication.factor": 1,
            **(properties or {})}))
        url = cluster.nodes[0].properties["console.listener"] = f"http://127.0.0.1:{free_port()}"
        prepare(cluster)
        scene = stack.enter_context(contextlib.closing(Scene(cluster.start().wait_brokers_known())))
        scene.url = f"{url}/console"
        page.open(scene.url)
        yield scene


def picture(page, directory):
    """The overview of three nodes, after a minute of load."""
    named = {"console.cluster.name": "shop"}
    with staged(page, directory, ["broker,controller"] * 3, named) as scene:
        page.resize(1100, 726)
        scene.create(["orders", "payments", "shipments", "clicks"], 6, 3)
        kcat = ["kcat", "-q", "-b", scene.cluster.nodes[0].address]
        spread = ["-X", "sticky.partitioning.linger.ms=0"]
        with (subprocess.Popen([*kcat, "-P", "-t", "orders", *spread], stdin=PIPE) as producer,
              subprocess.Popen([*kcat, "-G", "billing", "orders"], stdout=DEVNULL) as consumer):
            try:
                begin = time.monotonic()
                while (now := time.monotonic() - begin) < 66:
                    n = int(1800 + 600 * math.sin(now / 6) + 200 * math.sin(now))
                    producer.stdin.write(b'{"item": "lamp", "count": 2, "price": 12.5}\n' * n)
                    time.sleep(0.1)
                page.run("document.documentElement.style.overflow = 'hidden'")
                return page.screenshot()
            finally:
                consumer.kill()


if __name__ == "__main__":
    with (tempfile.TemporaryDirectory(prefix="") as folder,
          contextlib.closing(browser.Browser(os.path.join(folder, "profile"))) as chromium):
        pathlib.Path(sys.argv[1]).write_bytes(picture(chromium, pathlib.Path(folder)))
