# SPDX-License-Identifier: Apache-2.0
"""What a reeve-broker forwards while Kafka's controllers are replaced, frozen and killed."""
import contextlib
import pathlib
import re
import signal
from concurrent.futures import ThreadPoolExecutor

import kwire
import pytest
from cluster import KRAFT, Cluster, with_memory_limit
from harness import freeze
from kafka_java import CLUSTER_ID
from kcat_steps import consume, produce
from kraft_steps import followed
from releases import REEVE

pytestmark = pytest.mark.long

LIMIT_MB = 512


def voters(broker):
    topics = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
    response = broker.ask("describe_quorum", 2, topics=topics)
    return {v["replica_id"]: v for t in response["topics"]
            for v in t["partitions"][0]["current_voters"]}


def test_all_voters_are_replaced_through_it(tmp_path):
    with Cluster(tmp_path, ["controller", "broker", "broker"], dynamic=True, mode=KRAFT) as c:
        old, broker, gone = c.nodes
        c.format().start([old]).start(c.brokers, REEVE)
        c.create("before", [[2]])
        produce(broker, "before", "kept\n")
        new = [c.add("controller") for _ in range(2)]
        for node in new:
            node.write_file()
            c.tools.check("kafka-storage.sh", "format", "-c", node.file, "-t", CLUSTER_ID,
                          "--no-initial-controllers")
        c.start(new)
        for node in new:
            c.tool("kafka-metadata-quorum.sh", "--command-config", node.file, "add-controller")
        assert set(voters(broker)) == {1, 4, 5}
        code, out = c.tools.run("kafka-metadata-quorum.sh", "--bootstrap-server", broker.address,
                                "--command-config", new[0].file, "add-controller")
        assert code and "DuplicateVoter" in out, out
        c.tool("kafka-metadata-quorum.sh", "remove-controller", "--controller-id", old.id,
               "--controller-directory-id", f"{old.id:021}A")
        old.kill()
        c.create("after", [[2]])
        assert set(voters(broker)) == {4, 5} and followed(c, broker) in new

        gone.stop()
        c.tools.check("kafka-cluster.sh", "unregister", "--bootstrap-server", broker.address,
                      "--id", gone.id)
        listed = broker.ask("describe_cluster", 2, include_fenced_brokers=True)["brokers"]
        assert [b["broker_id"] for b in listed] == [broker.id]

        for node in new:  # Its file names none of them.
            node.kill()
        c.start(new)
        c.create("restarted", [[2]])
        assert consume(broker, "before") == "kept\n"
        broker.stop()


def peak_mb(node):
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10


def test_large_requests_wait_for_frozen_controllers_in_little_memory(tmp_path):
    """Together the requests have twice the limit."""
    def topics(count, **more):
        return {"timeout_ms": 60000, "validate_only": True, "topics": [
            {"name": f"t{i}", "num_partitions": 1, "replication_factor": 1, **more}
            for i in range(count)]}

    def send(frame):
        with kwire.Conn(broker.port, timeout_s=120) as conn:
            conn.sent = 1
            with contextlib.suppress(kwire.Closed):
                conn.send(frame)
                return len(conn.receive())
        return 0

    with Cluster(tmp_path, ["controller"] * 3 + ["broker"],
                 {"broker.session.timeout.ms": None}, mode=KRAFT) as c:
        (broker,) = c.brokers
        broker.launcher = with_memory_limit(LIMIT_MB)
        c.format().start(c.controllers)
        broker.start(REEVE).wait_logged(f"allows {LIMIT_MB} MB of memory")
        c.create("served", [[4]])
        with kwire.Conn(broker.port) as conn:
            long = conn.frame("create_topics", 7, topics(
                500, configs=[{"name": "cleanup.policy", "value": "x" * 30000}]))
            many = conn.frame("create_topics", 7, topics(10000))  # with a large response
        first = followed(c, broker)
        for node in c.controllers:
            freeze(node.process.pid)
        with ThreadPoolExecutor(100) as pool:
            results = [pool.submit(send, frame) for frame in [many] * 30 + [long] * 70]
            broker.wait_logged("memory is short", 30)
            produce(broker, "served", "meanwhile\n")
            first.kill()
            for node in c.controllers:
                if node is not first:
                    node.process.send_signal(signal.SIGCONT)
            c.create("afterwards", [[4]])
            sizes = [r.result() for r in results]
        assert any(sizes) and peak_mb(broker) < LIMIT_MB // 2
        assert consume(broker, "served") == "meanwhile\n"
        broker.stop()
