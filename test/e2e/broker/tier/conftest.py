# SPDX-License-Identifier: Apache-2.0
"""The fixture `tier` is a cluster that a file shares, so each test has topics of its own names.
It has one controller, three brokers with a rack and two disks each, and a store that can fail."""
import pytest
import stores
from tiered import NO_HISTORY, TieredCluster

SETTINGS = {
    **NO_HISTORY,
    "auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false",
    "broker.session.timeout.ms": 4000, "broker.heartbeat.interval.ms": 500,
    "controlled.shutdown.enable": "false",  # or else a stop of all waits five seconds
    "log.cleaner.backoff.ms": 100, "remote.log.transfer.memory.bytes": 16 << 20,
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"}


@pytest.fixture(scope="module")
def shared_tier(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tier")
    with (stores.FaultyS3(folder / "store") as store,
          TieredCluster(folder, ["controller", *["broker"] * 3], SETTINGS, store) as c):
        for node in c.brokers:
            node.properties.update({"broker.rack": f"rack{node.id}",
                                    "log.dirs": f"{node.data}/a,{node.data}/b"})
        yield c
        c.stop()


@pytest.fixture
def tier(shared_tier):
    """All nodes run, whatever the previous test has left."""
    shared_tier.start([n for n in shared_tier.nodes if not n.alive()]).settle()
    yield shared_tier
    assert all(n.alive() for n in shared_tier.nodes), shared_tier.logs()
