# SPDX-License-Identifier: Apache-2.0
"""The directories that earlier releases have written open, and their clients go on.

test/golden/releases/record shows what they contain. The brokers' clock is set back to the time of
the recording, because open transactions, producers and offsets expire.
"""
import contextlib
import json
import subprocess
import time

import features
import kclient
import pytest
import recorded
import releases
from brokers import kcat, preloading
from recorded import ABANDONS, GROUP


def check_records(k, topic, values):
    got = kcat(k.brokers[0], "-C", "-q", "-c", len(values), "-t", topic, "-o", "beginning")
    assert got.split() == values


def check(k, facts):
    assert k.produce("t", "last", facts["idempotent"], 1) == facts["last"]  # a retry
    assert k.ask("metadata", 4, topics=[])["cluster_id"] == facts["cluster_id"]
    assert k.settings(kclient.TOPIC, "t", "retention.ms") == {"123456789"}
    assert k.ask_group("sync_group", 2, "classic", **facts["classic"])["assignment"] == b"work"
    assert k.committed(GROUP, "t") == 1
    k.end_transaction(facts["open"])
    k.producer(ABANDONS)  # its successor aborts the transaction
    assert k.committed(GROUP, "t", stable=True) == 2
    k.produce("t", "new", k.producer())
    check_records(k, "t", ["first", "committed", "open", "last", "new"])


def check_rights(k):
    (resource,) = k.ask("describe_acls", 1, **kclient.ALL_ACLS)["resources"]
    assert (resource["resource_name"], resource["acls"]) == ("t", [
        {"principal": "User:alice", "host": "*", "operation": kclient.READ,
         "permission_type": kclient.ALLOW}])
    (quota,) = k.ask("describe_client_quotas", 0)["entries"]
    assert quota["values"] == [{"key": "producer_byte_rate", "value": 4711}]
    assert [u["user"] for u in k.ask("describe_user_scram_credentials", 0)["results"]] == ["alice"]


def check_kafka_4(k, facts):
    assert features.in_force(k.anybody()).items() >= facts["features"].items()
    assert k.topic_id("synced").hex() == facts["topic_id"]
    for kind, epoch in facts["epochs"].items():
        assert k.heartbeat(kind, kind, epoch)["member_epoch"] >= epoch
    k.end_transaction(facts["version2"], version=5)
    check_records(k, "synced", facts["synced"])
    assert k.accept_one("share", "synced") == 1


@pytest.mark.parametrize(("commit", "end"), recorded.CASES)
def test_the_directories_of_a_release(tmp_path, commit, end):
    subprocess.run(["tar", "-xf", recorded.FOLDER / f"{commit}-{end}.tar.xz"], cwd=tmp_path,
                   check=True)
    facts = json.loads((tmp_path / "facts.json").read_text())
    behind = int(time.time() - facts["time"]) - 10
    launcher = [*preloading("clock", tmp_path), f"CLOCK_BEHIND_S={behind}"]
    with contextlib.ExitStack() as stack:
        k = kclient.Client(recorded.start(stack, tmp_path, commit, launcher=launcher),
                           clock=lambda: time.time() - behind)
        if commit == releases.V0_2:
            check_kafka_4(k, facts)
        check(k, facts)
        if commit != releases.EARLY_0_1:
            check_rights(k)
        for broker in k.brokers:
            broker.process.terminate()
        assert {broker.process.wait(120) for broker in k.brokers} == {0}
