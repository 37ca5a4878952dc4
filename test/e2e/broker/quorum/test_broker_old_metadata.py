# SPDX-License-Identifier: Apache-2.0
"""Metadata from an old copy stop the brokers, and the way out that they name loses nothing."""
import pathlib
import re
import shutil
import signal
import subprocess

import brokers
import harness
import kshell
import kwire
import pytest
from cluster import Cluster
from harness import poll_until

QUICK = {"broker.session.timeout.ms": 3000, "console.listener": "off"}


def shell_of(members):
    return kshell.Shell(",".join(b.address for b in members))


def stamp(broker):
    """The era and the count."""
    files = pathlib.Path(broker.directory).glob("*/reeve-stamp-*")
    return max((tuple(map(int, f.name.split("-")[2:])) for f in files), default=(0, 0))


def change_metadata(members, topic):
    """Returns when the disks know of a change. One stamp may have been in flight before it."""
    for n in range(2):
        before = [stamp(b) for b in members]
        shell_of(members).ok("config", "set", "--topic", topic, f"segment.ms={10**9 + n}")
        poll_until(lambda old=before: all(stamp(b) > s for b, s in zip(members, old, strict=True)))


def counters(broker):
    """A new producer id, and the leader epoch of the topic t."""
    with kwire.Conn(broker.port) as conn:
        producer = conn.ask("init_producer_id", 1, {"transactional_id": None})["producer_id"]
        topic = conn.ask("metadata", 7, {"topics": [{"name": "t"}]})["topics"][0]
    return producer, topic["partitions"][0]["leader_epoch"]


class Image:
    """A snapshot of the metadata of running controllers."""

    def __init__(self, controllers):
        self.folders = {pathlib.Path(n.data, "reeve-quorum"): pathlib.Path(n.directory, "image")
                        for n in controllers}
        for node in controllers:
            harness.freeze(node.process.pid)
        for folder, copy in self.folders.items():
            shutil.copytree(folder, copy)
        for node in controllers:
            node.process.send_signal(signal.SIGCONT)

    def put_back(self):
        for folder, copy in self.folders.items():
            shutil.rmtree(folder)
            shutil.copytree(copy, folder)


def refusal(node):
    assert node.launch().process.wait(30) == 1, node.log()
    return node.log(0)


def follow_advice(log):
    assert "the metadata are older than the logs" in log
    order = pathlib.Path(re.search("`touch (.*?)`", log)[1])
    order.touch()
    return order


@pytest.mark.parametrize("keeps_running", [False, True])
def test_an_image_of_running_controllers(tmp_path, keeps_running):
    with Cluster(tmp_path, ["controller", "broker", "broker"], QUICK) as c:
        controller, *members = c.start().wait_brokers_known().nodes
        shell = shell_of(members)
        shell.ok("topic", "create", "t", "-r", 2)
        shell.ok("produce", "t", input="0\n")
        image = Image([controller])
        for n in (1, 2):  # the second time, the image is older than the first way out
            change_metadata(members, "t")
            used = counters(members[1])
            for node in [controller] if keeps_running else c.nodes:
                node.kill()
            image.put_back()
            controller.start().restart()  # its epoch passes the one that the brokers have seen
            for node in members if keeps_running else []:
                assert node.process.wait(30) == 1
                assert "older than those that this broker has seen" in node.log()
            assert "older than the logs" in refusal(members[1])
            order = follow_advice(refusal(members[0]))
            for node in members:
                node.start()
            assert not order.exists()
            shell.ok("status", "--wait", "30s")
            shell.ok("produce", "t", input=f"{n}\n")
            assert all(a > b + 5000 for a, b in zip(counters(members[1]), used, strict=True))
        assert shell.ok("consume", "t").split() == ["0", "1", "2"]


def test_a_restart_before_the_first_election_reports_no_loss(tmp_path):
    with Cluster(tmp_path, ["controller", "broker", "broker"], QUICK) as c:
        controller, *members = c.start().wait_brokers_known().nodes
        shell = shell_of(members)
        shell.ok("topic", "create", "t", "-r", 2)
        shell.ok("produce", "t", input="0\n")
        image = Image([controller])
        change_metadata(members, "t")
        c.kill()
        image.put_back()
        controller.start()
        follow_advice(refusal(members[0]))
        for node in members:
            node.start().stop()
        c.start(members)
        shell.ok("produce", "t", "--timeout", "60s", input="1\n")
        assert shell.json("loss", "list")["losses"] == []


def test_combined_nodes_accept_together_and_keep_the_longest_log(tmp_path):
    with Cluster(tmp_path, properties=QUICK) as c:
        behind, *others = c.start().wait_brokers_known().nodes
        c.leader()  # each image must have metadata
        shell = shell_of(c.nodes)
        shell.ok("topic", "create", "t", "-r", 3, "-p", 3)
        image = Image(c.nodes)
        change_metadata(c.nodes, "t")
        behind.stop()
        for partition in range(3):
            shell_of(others).ok("produce", "t", "-p", partition, input="new\n")
        c.kill()
        image.put_back()
        for node in c.nodes:
            node.launch()
        poll_until(lambda: sum(n.alive() for n in c.nodes) < 2, 30, c.logs)
        assert "accept-old-metadata" in c.logs()
        assert "registered as broker" not in c.logs()
        c.kill()
        for node in c.nodes:
            pathlib.Path(node.data, "accept-old-metadata").touch()
        c.start()
        shell.ok("status", "--wait", "30s")
        assert shell.ok("consume", "t").split() == ["new"] * 3
        c.kill()
        assert not re.search(r"\bolder", c.start().logs())


def test_an_old_directory_of_the_coordination_service(make_server, make_broker, tmp_path):
    server = make_server({"tickTime": 500})
    broker = make_broker(zookeeper=server.hosts + "/kafka")
    shell = shell_of([broker])
    shell.ok("topic", "create", "t")
    broker.stop()
    shutil.copytree(server.data_dir, tmp_path / "image")
    broker.start()
    shell.ok("produce", "t", input="a\n")
    broker.stop()
    server.stop()
    shutil.rmtree(server.data_dir)
    shutil.copytree(tmp_path / "image", server.data_dir)
    server.start()
    with pytest.raises(AssertionError):
        broker.start()
    follow_advice(broker.log(0))
    broker.start()
    shell.ok("produce", "t", input="b\n")
    assert shell.ok("consume", "t").split() == ["a", "b"]


def test_metadata_in_another_directory(tmp_path):
    with Cluster(tmp_path, ["broker,controller"], QUICK) as c:
        node, disk = c.start().nodes[0], tmp_path / "disk"
        shell_of([node]).ok("topic", "create", "t")
        node.stop()
        c.set({"log.dirs": f"{disk},{node.data}"})
        assert f"Set metadata.log.dir={node.data}," in refusal(node)
        shutil.copytree(f"{node.data}/reeve-quorum", disk / "reeve-quorum")
        assert f"both {disk}/reeve-quorum and {node.data}/reeve-quorum" in refusal(node)
        check = subprocess.run([brokers.BIN, "--check-config", node.file], capture_output=True,
                               text=True, timeout=30, check=False)
        assert check.returncode == 1
        assert "have metadata" in check.stderr

        (tmp_path / "old").mkdir()
        shutil.move(disk / "reeve-quorum", tmp_path / "old")
        (tmp_path / "link").symlink_to(node.data)
        c.set({"metadata.log.dir": tmp_path / "link"})
        change_metadata([node.start()], "t")
        node.stop()
        shutil.move(f"{node.data}/reeve-quorum", tmp_path)
        c.set({"metadata.log.dir": tmp_path / "old"})
        assert "the metadata are older than the logs" in refusal(node)
