# SPDX-License-Identifier: Apache-2.0
"""A transaction that ends while one of its partitions has no leader gets its marker there later.

The coordinator of Kafka 4.3 and 4.4 takes such a partition for deleted (KAFKA-20734). The records
then share the fate of the producer's next transaction. migrate.md warns of that, and traffic.py
avoids it. Both can stop doing so for a release that passes this test as reeve-broker does.
"""
import kclient
import pytest
from cluster import KRAFT, Cluster
from kcat_steps import consume
from nodes import KAFKA
from releases import REEVE


@pytest.mark.long
@pytest.mark.parametrize(("program", "expected"), [(KAFKA, ["last"]),
                                                   (REEVE, ["committed", "last"])])
def test_a_commit_while_a_partition_is_offline(tmp_path, program, expected):
    with Cluster(tmp_path, ["broker,controller", "broker"], mode=KRAFT) as c:
        (c.format() if program == KAFKA else c).start(program=program).settle()
        stays, leaves = c.nodes
        c.create("t", [[leaves.id]])
        k = kclient.Client([stays])
        me = k.producer("writer")
        k.produce("t", "committed", me)
        c.settle()
        leaves.stop()
        c.wait(lambda: stays.partitions()["t", 0]["leader_id"] == -1, "no leader")
        k.end_transaction(me)
        leaves.start()
        c.settle()
        k.produce("t", "aborted", me, sequence=1)
        k.end_transaction(me, commits=False)
        k.producer("writer")  # waits for the marker
        k.produce("t", "last", k.producer())
        assert consume(stays, "t", "-X", "isolation.level=read_committed").split() == expected
