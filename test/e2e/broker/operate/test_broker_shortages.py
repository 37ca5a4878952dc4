# SPDX-License-Identifier: Apache-2.0
"""A node goes on when strangers hold connections, and when files or names are not to be had."""
import contextlib
import os
import resource
import select
import socket
from pathlib import Path

import kwire
import pytest
from brokers import kcat
from certificates import Authority
from cluster import Cluster
from harness import free_port, lacking, poll_until


@contextlib.contextmanager
def idle_connections(port, n):
    """Yields a function that counts those that are still open."""
    with contextlib.ExitStack() as stack:
        ended = select.poll()
        for _ in range(n):
            conn = socket.create_connection(("127.0.0.1", port), 10, ("127.0.0.7", 0))
            ended.register(stack.enter_context(conn), select.POLLIN)
        yield lambda: n - len(ended.poll(0))


def test_connections_count_from_their_accept(tmp_path):
    settings = {"max.connections.per.ip": 5,
                "ssl.keystore.location": Authority(tmp_path / "ca").issue("node"),
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,C:SSL"}
    with Cluster(tmp_path, ["broker,controller"], settings) as c:
        node, tls_port = c.nodes[0], free_port()
        node.properties["listeners"] += f",C://127.0.0.1:{tls_port}"
        node.start()
        for port in node.controller_port, tls_port:
            with idle_connections(port, 30) as count:
                poll_until(lambda: count() == 5, 5, c.logs)

        def serves_the_address():
            with (kwire.Conn(node.port, source="127.0.0.7") as conn,
                  contextlib.suppress(kwire.Closed)):
                return conn.ask("api_versions", 0, {})

        poll_until(serves_the_address, 10, c.logs)


def test_strangers_neither_take_all_files_nor_keep_nodes_out(tmp_path):
    with Cluster(tmp_path, ["broker,controller", "broker"], {"num.partitions": 100}) as c:
        node, broker = c.nodes
        node.launcher = ["prlimit", "--nofile=512"]
        node.start()
        with idle_connections(node.controller_port, 500) as count:
            poll_until(lambda: count() <= 96, 10, c.logs)
            kcat(node, "-P", "-t", "t", stdin="a\n")
            broker.start()
        assert "cannot open" not in node.log(0)


def test_nodes_do_not_count(tmp_path):
    with Cluster(tmp_path, ["controller"] * 3, {"max.connections.per.ip": 3}) as c:
        port = c.start().leader().controller_port
        with contextlib.ExitStack() as stack:
            for _ in range(6):
                conn = stack.enter_context(kwire.Conn(port, source="127.0.0.7"))
                hello = {"status": {"node_id": 99, "standing": 1}, "question": {}}
                assert conn.ask("hello", 0, hello)["error_code"] == 0


def test_logs_are_opened_when_there_are_descriptors_again(tmp_path):
    with (Cluster(tmp_path, ["broker,controller"]) as c,
          kwire.Conn(c.start().nodes[0].port) as conn):
        node, pid = c.nodes[0], c.nodes[0].process.pid
        conn.ask("api_versions", 0, {})
        limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        used = len(os.listdir(f"/proc/{pid}/fd"))
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (used + 8, limits[1]))
        conn.ask("create_topics", 2, {"timeout_ms": 1000, "topics": [
            {"name": "t", "num_partitions": 20, "replication_factor": 1}]})
        node.wait_logged("t-19: cannot open the log")
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
        for partition in range(20):
            kcat(node, "-P", "-t", "t", "-p", str(partition), stdin="a\n", timeout=20)


@pytest.mark.long
def test_many_offline_replicas_take_little_memory(tmp_path):
    with (Cluster(tmp_path, ["broker,controller"]) as c,
          kwire.Conn(c.start().nodes[0].port) as conn):
        node, pid, topic = c.nodes[0], c.nodes[0].process.pid, "t" * 240
        conn.ask("api_versions", 0, {})
        files = len(os.listdir(f"/proc/{pid}/fd")) + 4  # the start frees a few more
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (files, files))
        conn.ask("create_topics", 2, {"timeout_ms": 1000, "topics": [
            {"name": topic, "num_partitions": 3000, "replication_factor": 1}]})
        node.wait_logged("t-2999: cannot open the log")

        def count_offline():
            [t] = conn.ask("metadata", 1, {"topics": [{"name": topic}]})["topics"]
            return sum(p["leader_id"] < 0 for p in t["partitions"])

        poll_until(lambda: count_offline() >= 2990, 10, c.logs, every_s=0.5)
        status = Path(f"/proc/{pid}/status").read_text(encoding="ascii")
        assert int(status.split("VmHWM:")[1].split()[0]) < 80 * 1024


@pytest.mark.long
def test_a_new_address_is_known_before_the_resolver_fails(tmp_path):
    if os.geteuid() != 0:
        lacking("mount namespaces need root")
    hosts, sources = tmp_path / "hosts", tmp_path / "nsswitch.conf"
    hosts.write_text("127.0.0.1 n1 n2 n3\n")
    sources.write_text("hosts: files\n")
    script = (f"mount --bind {hosts} /etc/hosts && mount --bind {sources} /etc/nsswitch.conf && "
              'exec "$@"')
    with Cluster(tmp_path, []) as c:
        for name in "n1", "n2", "n3":
            c.add("controller", host=name).launcher = ["unshare", "-m", "sh", "-c", script, "sh"]
        c.name_voters(c.nodes)
        c.start().nodes[2].kill()
        leader = c.leader()
        ended = leader.quorum()
        hosts.write_text("127.0.0.1 n1 n2\n127.0.0.3 n3\n")
        c.nodes[2].start()
        hosts.write_text("")
        leader.kill()
        assert c.leader().quorum() > ended
