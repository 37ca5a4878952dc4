# SPDX-License-Identifier: Apache-2.0
"""The part of bench/run that shows how reads scale with socketThreads.

A load program needs as much CPU as the server, so on a small machine it would take the cores that
are to be measured. Instead, the server is suspended while the requests are sent. It then has all
cores for itself, and the time runs until the last connection has its replies.
"""
import os
import select
import signal
import socket
import statistics
import struct
import time

import servers
from common import number
from three import Writer

CONNECTIONS = 2000
BURSTS = 15
CREATE, GET_DATA = 1, 4
REPLY_WITHOUT_VALUE = 92
HEAD = ["getData for each connection", "socketThreads", "per second", "times one thread"]


def connect(port: int, value: bytes) -> list[socket.socket]:
    """Opens the sessions, each of which creates a node of its own."""
    acl = struct.pack(">iii5si6s", 1, 31, 5, b"world", 6, b"anyone")
    conns = [socket.create_connection(("127.0.0.1", port)) for _ in range(CONNECTIONS)]
    for s in conns:
        s.sendall(servers.Knocker.HELLO)
    for n, s in enumerate(conns):
        Writer.frame(s)
        s.sendall(request(CREATE, n, Writer.text(value) + acl + bytes(4)))
    for s in conns:
        Writer.frame(s)
    return conns


def request(op: int, node: int, rest: bytes) -> bytes:
    return bytes(Writer.text(struct.pack(">ii", 1, op) + Writer.text(b"/n%d" % node) + rest))


def burst(pid: int, conns: list[socket.socket], depth: int, size: int) -> float:
    """Returns the reads per second."""
    os.kill(pid, signal.SIGSTOP)
    os.waitid(os.P_PID, pid, os.WSTOPPED)
    for n, s in enumerate(conns):
        s.sendall(request(GET_DATA, n, b"\0") * depth)
    last = select.poll()
    last.register(conns[-1], select.POLLIN)  # epoll gives the server the connections in order
    begin = time.perf_counter()
    os.kill(pid, signal.SIGCONT)
    last.poll()
    seconds = time.perf_counter() - begin
    expected = depth * (REPLY_WITHOUT_VALUE + size)
    if any(len(s.recv(expected, socket.MSG_WAITALL)) != expected for s in conns):
        raise servers.Failed("a connection has ended before its replies")
    return len(conns) * depth / seconds


def measure(server: servers.Reeve, size: int) -> list[list[str]]:
    """Returns the rows of the table."""
    rates = {}
    for threads in (n for n in (1, 2, 4, 8, 16) if n <= (os.cpu_count() or 1)):
        server.start(settings={"socketThreads": threads})
        conns = connect(server.port, bytes(size))
        for depth in (1, 16):
            rates[depth, threads] = statistics.median(
                burst(server.pid, conns, depth, size) for _ in range(BURSTS))
        for s in conns:
            s.close()
        server.stop()
    return [[str(depth), str(threads), number(rate), number(rate / rates[depth, 1])]
            for (depth, threads), rate in sorted(rates.items())]
