# SPDX-License-Identifier: Apache-2.0
"""The clusters whose directories test/golden/releases has."""
import pathlib

import brokers
import harness
import releases
from cluster import Cluster, kraft_defaults
from releases import REEVE

FOLDER = pathlib.Path(harness.GOLDEN, "releases")
CASES = [(releases.EARLY_0_1, "stopped"), (releases.V0_1, "stopped"), (releases.V0_1, "killed"),
         (releases.V0_2, "stopped"), (releases.V0_2, "killed")]
# Each has a negative hash, which Kafka puts into partition 2 and the former release into 0.
GROUP, COMMITS, ABANDONS = "group0", "group3", "group6"
SETTINGS = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
            "group.initial.rebalance.delay.ms": 0}
RIGHTS = {"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
          "super.users": "User:ANONYMOUS"}


def start(stack, folder, commit, program=REEVE, launcher=()):
    """Returns three nodes, or one embedded broker if the release has no process.roles."""
    settings = SETTINGS if commit == releases.EARLY_0_1 else SETTINGS | RIGHTS
    if commit != releases.V0_2:
        broker = brokers.Broker(folder / "node1", program=program, **settings)
        broker.launcher = launcher
        stack.callback(broker.kill)
        return [broker.start()]
    c = stack.enter_context(Cluster(folder, properties=kraft_defaults() | settings))
    for node in c.nodes:
        node.launcher = launcher
    c.start(program=program).settle()
    return c.nodes
