# SPDX-License-Identifier: Apache-2.0
"""Finds the coordinators of groups and transactions in a cluster, and waits until they serve."""
from harness import poll_until

GROUP, TRANSACTION = 0, 1


def succeed(c, ask):
    """Repeats a request until its answer, or the part of it that `ask` returns, has no error."""
    answers = []
    c.wait(lambda: answers.append(ask()) or not answers[-1]["error_code"], lambda: answers[-1])
    return answers[-1]


def key_at(c, node, key_type, prefix):
    """A name that this node coordinates."""
    def coordinator(key):
        return succeed(c, lambda: node.ask("find_coordinator", 3, key=key, key_type=key_type))
    coordinator(prefix)
    c.settle()
    c.prefer_leaders()
    keys = (f"{prefix}-{i}" for i in range(100))
    return next(key for key in keys if coordinator(key)["node_id"] == node.id)


def coordinator(c, key, key_type=GROUP):
    found = succeed(c, lambda: c.nodes[-1].ask("find_coordinator", 3, key=key, key_type=key_type))
    return c.nodes[found["node_id"] - 1]


def delete_group(c, node, name):
    succeed(c, lambda: node.ask("delete_groups", 2, groups_names=[name])["results"][0])


def new_producer_id(node):
    def is_given():
        ids.append(node.ask("init_producer_id", 1, transactional_id=None)["producer_id"])
        return ids[-1] >= 0

    ids = []
    poll_until(is_given, 30, node.log)
    return ids[-1]
