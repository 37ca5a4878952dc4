# SPDX-License-Identifier: Apache-2.0
"""Tiered storage with rare settings, at its limits, and after events that seldom come together."""
import pytest
import stores
from tiered import TieredCluster

ALONE = ["broker,controller"]


@pytest.fixture(scope="module")
def alone(tmp_path_factory):
    folder = tmp_path_factory.mktemp("alone")
    with (stores.FaultyS3(folder / "store") as store,
          TieredCluster(folder, ALONE, store=store) as c):
        yield c.start()
        c.stop()


def test_an_empty_cleanup_policy_keeps_all_records_but_not_on_the_disk(alone):
    log = alone.topic("kept", {"cleanup.policy": "", "retention.bytes": 1}).fill(25)
    assert log.wait_offloaded() == 20
    log.check()
