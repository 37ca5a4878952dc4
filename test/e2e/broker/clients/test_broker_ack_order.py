# SPDX-License-Identifier: Apache-2.0
"""Java's idempotent producer keeps the order of its records, but not of their acknowledgements.

It sends a new batch while the retry of an older one is in flight, and runs each callback when the
response comes (Kafka: RecordAccumulator.shouldStopDrainBatchesForPartition, Sender.completeBatch).
A follower that has the older batch and becomes the leader between the two requests refuses the
first and stores the second. The test arranges that, and forges no response.
"""
import contextlib
import os
import queue
import socket
import socketserver
import struct
import subprocess
import threading

import kafka_java
import kclient
import kwire
import pytest
from cluster import KRAFT, Cluster
from harness import free_port
from kafka_java import BACKGROUND_JAVA, RELEASE_4
from kcat_steps import consume
from nodes import KAFKA
from releases import REEVE

PRODUCE = b"\0\0"
WAIT_S = 240


def forward(frame, port):
    with kwire.Conn(port, timeout_s=WAIT_S) as conn:
        conn.send(frame)
        response = conn.receive()
    return struct.pack(">i", len(response)) + response


class Gate(socketserver.StreamRequestHandler):
    """Forwards requests to server.target. From a Produce request on, the test gets them instead."""

    def handle(self):
        holds = False
        while size := self.rfile.read(4):
            frame = self.rfile.read(*struct.unpack(">i", size))
            holds |= frame.startswith(PRODUCE) and not self.server.is_open
            if holds:
                self.server.held.put((self.connection, frame))
            else:
                self.wfile.write(forward(frame, self.server.target))


def until_produce(gate, word):
    """The connection of the next Produce request, and its held requests up to that one."""
    held = [gate.held.get(timeout=WAIT_S)]
    while not held[-1][1].startswith(PRODUCE):
        held.append(gate.held.get(timeout=WAIT_S))
    conn, last = held[-1]
    assert word in last
    return conn, [frame for of, frame in held if of is conn]


@pytest.mark.long
@pytest.mark.parametrize("program", [KAFKA, REEVE])
def test_a_new_batch_is_acknowledged_before_a_retry(tmp_path, program):
    with contextlib.ExitStack() as stack:
        gate = stack.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Gate))
        gate.daemon_threads, gate.held, gate.target = True, queue.Queue(), free_port()
        gate.is_open = False
        threading.Thread(target=gate.serve_forever, daemon=True).start()
        stack.callback(gate.shutdown)
        c = stack.enter_context(Cluster(tmp_path, ["broker,controller", "broker"], {
            "broker.session.timeout.ms": 60000, "listener.security.protocol.map":
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,JAVA:PLAINTEXT"}, mode=KRAFT))
        (old, new), new_port = c.nodes, free_port()
        old.properties["listeners"] += f",JAVA://127.0.0.1:{gate.target}"
        old.properties["advertised.listeners"] = (
            f"PLAINTEXT://{old.address},JAVA://127.0.0.1:{gate.server_address[1]}")
        new.properties["listeners"] += f",JAVA://127.0.0.1:{new_port}"
        (c.format() if program == KAFKA else c).start(program=program).settle()
        c.create("t", [[old.id, new.id]])
        k = kclient.Client(c.nodes)
        k.produce("t", "zero", k.producer())
        java = stack.enter_context(subprocess.Popen(
            [*BACKGROUND_JAVA, f"-Dbootstrap.servers=127.0.0.1:{new_port}",
             "-Drequest.timeout.ms=99000",
             "-cp", kafka_java.class_path(RELEASE_4),
             os.path.join(kafka_java.HERE, "java4", "Acks.java")],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
        stack.callback(java.kill)

        java.stdin.write(b"first\n")
        conn, (first,) = until_produce(gate, b"first")
        forward(first, gate.target)  # both logs have it, and the response is lost
        conn.shutdown(socket.SHUT_RDWR)
        conn, (retry,) = until_produce(gate, b"first")
        java.stdin.write(b"second\n")
        _, behind = until_produce(gate, b"second")
        refusal = forward(retry, new_port)
        k.ask("alter_partition_reassignments", 0, timeout_ms=60000, topics=[
            {"name": "t", "partitions": [{"partition_index": 0, "replicas": [new.id, old.id]}]}])
        c.wait(lambda: all(n.partitions()["t", 0]["replica_nodes"][0] == new.id for n in c.nodes),
               "the new order of the replicas")
        c.prefer_leaders()
        k.ask("list_offsets", 5, lambda: new.port, replica_id=-1, topics=[
            {"name": "t", "partitions": [{"partition_index": 0, "timestamp": -1}]}])
        conn.sendall(refusal + b"".join(forward(frame, new_port) for frame in behind))
        assert java.stdout.readline() == b"second at 2\n"
        gate.is_open = True
        conn.shutdown(socket.SHUT_RDWR)
        assert java.communicate(timeout=WAIT_S)[0] == b"first at 1\n"
        assert consume(new, "t").split() == ["zero", "first", "second"]
