# SPDX-License-Identifier: Apache-2.0
"""Several socket threads answer reads while the core thread changes the tree."""
import os
import signal
import ssl

import harness
import pytest
import zk
from certificates import Authority

pytestmark = pytest.mark.reeve_only("it has no setting socketThreads")

CLIENTS = 64
READS = 8
PERSISTENT = 0


@pytest.fixture(params=["plain", "tls"])
def crowd(request, make_server, tmp_path):
    """A server with four socket threads, and its clients."""
    authority = Authority(tmp_path)
    server = make_server({
        "socketThreads": 4, "maxClientCnxns": 0, "client.portUnification": "true",
        "ssl.keyStore.location": authority.issue("server", ["localhost"]),
        "ssl.trustStore.location": authority.trust, "ssl.clientAuth": "none"})
    tls = ssl.create_default_context(cafile=authority.trust)
    clients = []
    for _ in range(CLIENTS):
        c = zk.Conn(server.port, handshake=False)
        if request.param == "tls":
            c.sock = tls.wrap_socket(c.sock, server_hostname="localhost")
        c.handshake(30000)
        clients.append(c)
    yield server, clients
    for c in clients:
        c.drop()


def read_at_once(server, clients, path):
    """The server finds all requests in one round, so it wakes all of its threads."""
    harness.freeze(server.pid)
    xids = [[c.send(zk.GET_DATA, zk.ustr(path) + zk.boolean(False)) for _ in range(READS)]
            for c in clients]
    os.kill(server.pid, signal.SIGCONT)
    return zip(clients, xids)


def test_a_change_is_notified_before_a_reply_shows_it(crowd):
    server, (writer, *readers) = crowd
    writer.create("/n", b"0")
    for c in readers:
        c.add_watch("/n", PERSISTENT)
    for value in range(1, 20):
        writer.send(zk.SET_DATA, zk.ustr("/n") + zk.buf(b"%d" % value) + zk.i32(-1))
        for c, xids in read_at_once(server, readers, "/n"):
            for xid in xids:
                reply = c.recv_reply()
                assert reply.xid == xid
                assert int(zk.Reader(reply.body).buf()) == len(c.events) >= value - 1
        assert writer.recv_reply().err == 0


def test_large_replies_stay_whole_while_other_clients_leave(crowd):
    server, clients = crowd
    value = os.urandom(500_000)
    clients[0].create("/large", value)
    for i, (c, xids) in enumerate(read_at_once(server, clients[:32], "/large")):
        if i % 4:
            c.drop()
            continue
        for xid in xids:
            reply = c.recv_reply()
            assert (reply.xid, zk.Reader(reply.body).buf()) == (xid, value)
