# SPDX-License-Identifier: Apache-2.0
"""The clusters whose directories test/golden/releases has."""
import pathlib

import brokers
import harness
import kraft
import releases

FOLDER = pathlib.Path(harness.GOLDEN, "releases")
CASES = [(releases.EARLY_0_1, "stopped"), (releases.V0_1, "stopped"), (releases.V0_1, "killed"),
         (releases.V0_2, "stopped"), (releases.V0_2, "killed")]
# The former hash puts these names into another partition than Kafka's does.
GROUP, COMMITS, ABANDONS = "group0", "group3", "group6"
SETTINGS = {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3,
            "group.initial.rebalance.delay.ms": 0}
RIGHTS = {"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
          "super.users": "User:ANONYMOUS"}


def start(stack, folder, commit, binary=None, launcher=()):
    """Returns three nodes, or one embedded broker if the release has no process.roles."""
    settings = SETTINGS if commit == releases.EARLY_0_1 else SETTINGS | RIGHTS
    if commit != releases.V0_2:
        broker = brokers.Broker(folder / "node1", binary=binary, **settings)
        broker.launcher = launcher
        stack.callback(broker.kill)
        return [broker.start()]
    c = stack.enter_context(kraft.cluster(folder, properties=settings))
    for node in c.nodes:
        node.binary, node.launcher = binary, launcher
    c.start(program=kraft.REEVE).settle()
    return c.nodes
