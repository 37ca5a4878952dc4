# SPDX-License-Identifier: Apache-2.0
"""Transactions with Kafka 3.9.1's Java clients, at one broker and at two."""
import concurrent.futures
import re

from brokers import kcat
from harness import poll_until
from kafka_java import java, tool
from kcat_steps import consume

RECORDS = 500
SPREAD = {"default.replication.factor": 2, "num.partitions": 4,
          "group.initial.rebalance.delay.ms": 0}


def transfer(broker, folder):
    lines = sorted(f"value {i}" for i in range(RECORDS))
    kcat(broker, "-P", "-t", "from", stdin="\n".join(lines) + "\n")
    got = java("Transfer", "from", "to", RECORDS, folder=str(folder),
               options=[f"-Dbootstrap.servers={broker.address}"])
    assert sorted(got.splitlines()) == lines
    # The aborted records are there for whoever wants them.
    assert len(consume(broker, "to", "-X",
                       "isolation.level=read_uncommitted").splitlines()) > RECORDS


def test_exactly_once(make_broker, tmp_path):
    broker = make_broker(group_initial_rebalance_delay_ms=0)
    transfer(broker, tmp_path)
    text = tool(broker, "TransactionsCommand", "list")
    assert re.search(r"transfer\s+\S+\s+\d+\s+CompleteCommit", text), text
    text = tool(broker, "TransactionsCommand", "describe", "--transactional-id", "transfer")
    assert "CompleteCommit" in text


def test_two_brokers(on_service, tmp_path):
    """Coordinators, groups and partitions are spread over both."""
    first, _ = on_service(2, SPREAD).nodes
    transfer(first, tmp_path)
    # Requests that wait for the coordinator on the other broker are followed by some that do not.
    assert java("Transactions", first.address, "pipelined", 100,
                folder=str(tmp_path)) == "5000 records\n"


def test_a_broker_dies(on_service, tmp_path):
    """Half of all coordinators and partitions move to the other broker during the copy. The records
    come in three parts, so the copy cannot end before the broker has died and returned."""
    first, second = on_service(2, {**SPREAD, "transaction.state.log.min.isr": 1,
                                   "zookeeper.session.timeout.ms": 4000}).nodes
    poll_until(lambda: "4 partitions" in kcat(first, "-L", "-t", "to"), 20, first.log)
    lines = [f"value {i}" for i in range(3 * RECORDS)]

    def feed(part):
        kcat(first, "-P", "-t", "from", "-X", "enable.idempotence=true",
             stdin="\n".join(lines[part::3]) + "\n")

    def committed():
        if done.done():
            done.result()  # a failure of the copy is no timeout
        return len(consume(first, "to", "-X", "fetch.wait.max.ms=10").splitlines())

    feed(0)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        done = pool.submit(java, "Transfer", "from", "to", len(lines), folder=str(tmp_path),
                           options=[f"-Dbootstrap.servers={first.address}"])
        poll_until(committed, 120, first.log, every_s=0.1)
        second.kill()
        feed(1)
        poll_until(lambda: committed() > RECORDS, 120, first.log, every_s=0.1)
        second.start()
        feed(2)
        assert sorted(done.result().splitlines()) == sorted(lines)
