# SPDX-License-Identifier: Apache-2.0
"""Nodes with process.roles found a cluster, and keep it through failures and lost disks."""
import contextlib
import os
import resource
import shutil
import signal
import socket
import struct
import subprocess

from brokers import kcat
from cluster import QUICK, Cluster
from harness import free_port, freeze, poll_until
from kcat_steps import check_records, consume, produce, wait_in_sync
from smalldisk import SmallDisk


def has_founded(node):
    return os.path.exists(os.path.join(node.data, "reeve-quorum", "ensemble.cfg"))


def test_three_nodes_survive_the_loss_of_each_disk_and_of_all_processes(tmp_path):
    with Cluster(tmp_path, properties=QUICK) as c:
        c.start().leader()
        produce(c.nodes[0], "t", "0")
        for node, other in zip(c.nodes, c.nodes[1:] + c.nodes[:1]):
            node.wipe()
            node.start()
            assert "founding" not in node.log()
            node.wait_logged("leads the controllers")  # only then does it vote again
            produce(other, "t", str(node.id))
            wait_in_sync(other, 3)
        c.kill()
        c.start()
        check_records(c.nodes[0], ["0", "1", "2", "3"])
        c.stop()


def test_empty_nodes_wait_for_the_one_that_has_the_data(tmp_path):
    with Cluster(tmp_path, ["controller"] * 3) as c:
        one, two, three = c.start().nodes
        three.kill()
        one.wipe()
        two.wipe()
        one.launch()
        two.launch().wait_logged(f"waiting for the controller at {three.controller_address}")
        assert not has_founded(one) and not has_founded(two)
        three.launch()
        one.wait_logged("This node has no data, so it does not count")
        assert [n.quorum()[1] for n in c.nodes] == [-1] * 3
        c.stop()


def test_a_broker_refuses_a_new_cluster_with_the_old_id(tmp_path):
    with Cluster(tmp_path, ["controller", "broker"]) as c:
        controller, broker = c.start().nodes
        produce(broker, "t", "kept")
        controller.wipe()
        os.makedirs(controller.data)
        with open(os.path.join(broker.data, "meta.properties"), encoding="utf-8") as file:
            cluster_id = next(line for line in file if line.startswith("cluster.id="))
        with open(os.path.join(controller.data, "meta.properties"), "w", encoding="utf-8") as file:
            file.write(f"version=1\nnode.id=1\n{cluster_id}")
        controller.start()
        broker.wait_logged("were founded separately")
        assert consume(broker, "t").split() == ["kept"]


def test_logs_without_metadata_found_no_cluster(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as c:
        node = c.start().nodes[0]
        produce(node, "t", "kept")
        node.stop()
        quorum, aside = os.path.join(node.data, "reeve-quorum"), tmp_path / "aside"
        shutil.move(quorum, aside)
        node.launch().wait_logged("no cluster is founded, because node 1 has belonged to one")
        node.stop()
        shutil.rmtree(quorum)
        shutil.move(aside, quorum)
        assert consume(node.start(), "t").split() == ["kept"]


def test_one_node_grows_into_three_that_change_their_addresses(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as c:
        first = c.start().nodes[0]
        produce(first, "t", "before")
        c.name_bootstrap_servers([first])
        c.set({"controller.quorum.auto.join.enable": "true"})
        c.start([c.add(node_id=0), c.add(node_id=3000)])
        poll_until(lambda: first.quorum()[2] == [0, 1, 3000], 10, c.logs)
        c.kill()
        for node in c.nodes:
            node.controller_port = free_port()
            node.properties["listeners"] = (f"PLAINTEXT://{node.address},"
                                            f"CONTROLLER://{node.controller_address}")
        c.name_bootstrap_servers([first])
        c.set(QUICK)
        c.start()
        assert consume(first, "t").split() == ["before"]
        first.kill()
        produce(c.leader(), "other", "after")


def test_bootstrap_servers_found_a_cluster_whose_listener_serves_no_records(tmp_path):
    with Cluster(tmp_path, ["controller", "controller", "broker,controller", "broker"]) as c:
        c.name_bootstrap_servers(c.controllers)
        c.start().wait_brokers_known()
        assert c.leader().quorum()[2] == [1, 2, 3]
        assert len(c.nodes[3].metadata()["brokers"]) == 2
        with socket.create_connection(("127.0.0.1", c.nodes[2].controller_port), 10) as s:
            fetch = struct.pack(">hhihiiii", 1, 0, 7, 0, -1, 0, 0, 0)
            s.sendall(struct.pack(">i", len(fetch)) + fetch)
            assert s.recv(100) == b""


def fill(node):
    """Writes for up to two seconds. Returns whether the disk is full. With acks=all the last disk
    would not fill, because its replica is then alone in the ISR."""
    subprocess.run(["kcat", "-b", node.address, "-P", "-t", "large", "-X", "acks=1",
                    "-X", "message.timeout.ms=2000"], input=(b"x" * 9999 + b"\n") * 7000,
                   capture_output=True, check=False, timeout=60)
    return "no space left in log.dirs" in node.log(0)


def test_a_topic_that_has_filled_all_disks_can_be_deleted(tmp_path):
    disks = [SmallDisk(tmp_path / f"disk{i}", 64 * 1024) for i in range(3)]
    try:
        with Cluster(tmp_path, properties={**QUICK, "log.segment.delete.delay.ms": 0}) as c:
            for node, disk in zip(c.nodes, disks, strict=True):
                node.launcher, node.properties["log.dirs"] = disk.launcher, disk.path
            first = c.start().nodes[0]
            produce(first, "small", "kept")
            poll_until(lambda: fill(first), 60, first.log)
            c.kill()  # a start needs space, too
            c.start()
            response = first.ask("delete_topics", 1, topic_names=["large"], timeout_ms=30000)
            assert response["responses"][0]["error_code"] == 0, c.logs()
            produce(first, "small", "new")
            check_records(first, ["kept", "new"], "small")
    finally:
        for disk in disks:
            disk.close()


def test_clients_that_take_all_open_files_leave_the_controller_its_own(tmp_path):
    with Cluster(tmp_path, properties=QUICK) as c, contextlib.ExitStack() as stack:
        for node in c.nodes:
            node.launcher = ["prlimit", "--nofile=512", "--"]
        leader = c.start().leader()
        others = [n for n in c.nodes if n is not leader]
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)  # 1024 is too few for this process
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        for node in others:
            for _ in range(490):
                stack.enter_context(socket.create_connection(("127.0.0.1", node.port), 10))
            node.wait_logged("open files")
        leader.kill()
        assert c.leader() in others
        leader.wipe()
        leader.start()


def test_brokers_go_on_after_the_stop_of_a_follower_that_is_the_only_controller(tmp_path):
    with Cluster(tmp_path, ["broker,controller", "broker", "broker"]) as c:
        first, quick, slow = c.nodes
        slow.properties["controller.eligible"] = "false"
        c.start().wait_brokers_known()
        c.create("t", [[quick.id, slow.id, first.id]])
        wait_in_sync(slow, 3)
        freeze(slow.process.pid)
        first.process.terminate()
        wait_in_sync(quick, 2)
        slow.process.send_signal(signal.SIGCONT)
        first.wait_stopped()
        wait_in_sync(slow, 2)
        kcat(quick, "-P", "-t", "t", "-X", "acks=all", stdin="after")
        check_records(quick, ["after"])


def test_a_broker_leaves_a_frozen_controller(tmp_path):
    """The session's own timeout is too long to explain it."""
    roles = ("controller",) * 3 + ("broker",)
    with Cluster(tmp_path, roles, {"broker.session.timeout.ms": 600000}) as c:
        broker = c.start().nodes[3]
        leader = c.leader()  # it comes last, because an election moves the broker's connection
        for controller in sorted(c.controllers, key=lambda n: n is leader):
            c.leader()
            freeze(controller.process.pid)
            produce(broker, f"without-{controller.id}", "record")
            controller.process.send_signal(signal.SIGCONT)
            if f"controller {controller.id} has been silent" in broker.log(0):
                return
        raise AssertionError(c.logs())
