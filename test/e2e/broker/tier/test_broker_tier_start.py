# SPDX-License-Identifier: Apache-2.0
"""The start of a tiered log whose checkpoint is missing or old."""
import pytest
from tiered import TieredCluster

CHECKPOINT = "log-start-offset-checkpoint"


@pytest.fixture
def c(tmp_path):
    with TieredCluster(tmp_path, ["broker,controller"]) as cluster:
        yield cluster.start()


def test_the_files_of_a_killed_kafka(c):
    """Kafka writes the checkpoint once a minute, and has no file that marks a tiered log."""
    (node,), log = c.nodes, c.topic("t").fill(25)
    log.wait_offloaded()
    c.stop()
    for name in CHECKPOINT, ".kafka_cleanshutdown", "t-0/.tiered":
        (file,) = node.folders(name)
        file.unlink()
    c.start()
    log.fill(10).wait_offloaded()
    log.check()


def test_an_old_start_leaves_no_hole(c):
    """Records were deleted after the last checkpoint, and before the topic was tiered."""
    (node,) = c.nodes
    log = c.topic("t", {"remote.storage.enable": None}).fill(25)
    log.delete_records(20)
    log.wait(lambda: log.local(node) == [20], "the first segments are deleted")
    log.configure({"remote.storage.enable": "true"})
    c.stop()
    (file,) = node.folders(CHECKPOINT)
    file.write_text("0\n1\nt 0 5\n")
    c.start()
    log.wait_start(20)
