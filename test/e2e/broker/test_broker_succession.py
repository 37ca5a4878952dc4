# SPDX-License-Identifier: Apache-2.0
"""A client that asks for the leaders just when a broker has died is not left with the dead one."""
import socket

import kwire
import nodes
from brokers import kcat
from test_broker_quorum import wait_in_sync


def test_a_client_gets_the_successors_or_is_disconnected(tmp_path):
    with nodes.cluster(tmp_path, properties={"default.replication.factor": 3,
                                             "num.partitions": 3}) as c:
        c.start()
        for dying, other in zip(c.nodes, c.nodes[1:] + c.nodes[:1], strict=True):
            kcat(other, "-P", "-t", f"t{dying.id}", stdin="x")
            wait_in_sync(other, 3)
            conn = kwire.Conn(other.port)
            conn.ask("api_versions", 0, {})
            dying.kill()
            topics = conn.ask("metadata", 1, {"topics": None})["topics"]
            if any(p["leader_id"] == dying.id for t in topics for p in t["partitions"]):
                assert conn.socket.recv(1, socket.MSG_PEEK) == b""
            conn.close()
            dying.start()
