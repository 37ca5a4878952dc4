# SPDX-License-Identifier: Apache-2.0
"""Hostile and broken clients get the documented answer, and all other clients are still served.

Each test ends with `unharmed`: the session of another client, opened before the test, still works.
"""
import random
import select
import socket
import time

import pytest

import harness
import timeouts
import zk


@pytest.fixture(autouse=True)
def unharmed(server):
    """A client with a live session, which must still work after every test here."""
    bystander = zk.Conn(server.port, timeout_ms=60000)
    yield bystander
    assert server.alive(), server.stderr_tail()
    bystander.ping()
    bystander.close()


ALL_OPS = sorted({*range(-2, 30), 99, 100, 101, 102, 103, 104, 105, 106, 107, 108, -10, -11, -100,
                  0x7fffffff, -0x80000000})

SAMPLES = {
    zk.CREATE: zk.create_request("/bad-input-sample", b"x", flags=1),
    zk.CREATE2: zk.create_request("/bad-input-sample", b"x", flags=1),
    zk.CREATE_CONTAINER: zk.create_request("/no/where", b"x", flags=4),
    zk.CREATE_TTL: zk.create_request("/no/where", b"x", flags=5, ttl=1000),
    zk.DELETE: zk.ustr("/no/where") + zk.i32(-1),
    zk.EXISTS: zk.ustr("/") + b"\0", zk.GET_DATA: zk.ustr("/") + b"\0",
    zk.SET_DATA: zk.ustr("/no/where") + zk.buf(b"x") + zk.i32(-1),
    zk.GET_ACL: zk.ustr("/"), zk.SET_ACL: zk.ustr("/no/where") + zk.acl(zk.OPEN_ACL) + zk.i32(-1),
    zk.GET_CHILDREN: zk.ustr("/") + b"\0", zk.GET_CHILDREN2: zk.ustr("/") + b"\0",
    zk.SYNC: zk.ustr("/"), zk.MULTI: zk.multi_request(
        [(zk.CREATE, zk.create_request("/no/where")), (zk.CHECK, zk.ustr("/") + zk.i32(-1))]),
    zk.MULTI_READ: zk.multi_request([(zk.GET_DATA, zk.ustr("/") + b"\0")]),
    zk.RECONFIG: zk.ustr("a") + zk.ustr("b") + zk.ustr(None) + zk.i64(-1),
    zk.CHECK_WATCHES: zk.ustr("/") + zk.i32(3), zk.REMOVE_WATCHES: zk.ustr("/") + zk.i32(3),
    zk.SET_WATCHES: zk.i64(0) + zk.vec(["/a"], zk.ustr) + zk.vec([], zk.ustr) * 2,
    zk.SET_WATCHES2: zk.i64(0) + zk.vec(["/a"], zk.ustr) + zk.vec([], zk.ustr) * 4,
    zk.ADD_WATCH: zk.ustr("/") + zk.i32(0), zk.GET_EPHEMERALS: zk.ustr("/"),
    zk.GET_ALL_CHILDREN_NUMBER: zk.ustr("/"),
    zk.AUTH: zk.i32(0) + zk.ustr("digest") + zk.buf(b"u:p"),
}


def answer(conn, op, body):
    """Returns the error code of a request, or None if the server closed the connection."""
    try:
        return conn.call(op, body, xid=7 if op != zk.PING else -2).err
    except zk.Closed:
        return None


# -- frames

@pytest.mark.parametrize("length", [-1, -0x80000000, 0, 0x100000, 0x7fffffff, 0x5fffffff])
def test_bad_length_before_and_after_the_handshake(server, length):
    for handshake in (False, True):
        conn = zk.Conn(server.port, handshake=handshake)
        conn.send_raw(zk.i32(length))
        conn.expect_close()


def test_largest_frame(connect, root):
    """jute.maxbuffer is inclusive and counts only the payload."""
    conn = connect()
    overhead = 8 + len(zk.create_request(root + "/big"))
    conn.create(root + "/big", b"x" * (1048575 - overhead))
    assert len(conn.get(root + "/big")[0]) == 1048575 - overhead
    try:
        conn.send(zk.CREATE, zk.create_request(root + "/too-big", b"x" * (1048576 - overhead)))
        conn.expect_close()
    except ConnectionError:
        pass
    assert connect().children(root) == ["big"]


def test_short_headers(server):
    for size in range(8):
        conn = zk.Conn(server.port)
        conn.send_raw(zk.frame(b"\0" * size))
        conn.expect_close()


def test_short_connect_requests(server):
    whole = zk.connect_request(read_only=None)
    for size in list(range(0, 28, 3)) + [len(whole) - 1]:
        conn = zk.Conn(server.port, handshake=False)
        conn.send_raw(zk.frame(whole[:size]))
        conn.expect_close()


def test_byte_by_byte(connect, root):
    conn = connect(handshake=False)
    stream = zk.frame(zk.connect_request()) + zk.frame(
        zk.i32(1) + zk.i32(zk.CREATE) + zk.create_request(root + "/slow", b"drip")) + zk.frame(
        zk.i32(2) + zk.i32(zk.GET_DATA) + zk.ustr(root + "/slow") + b"\0")
    for n in range(len(stream)):
        conn.send_raw(stream[n:n + 1])
    conn.read_connect_response()
    assert conn.recv_reply()[::2] == (1, 0)
    assert zk.Reader(conn.recv_reply().body).buf() == b"drip"


def test_frames_glued_together(connect, root):
    conn = connect()
    conn.send_raw(b"".join(
        zk.frame(zk.i32(n + 1) + zk.i32(zk.EXISTS) + zk.ustr(root) + b"\0") for n in range(5000)))
    assert [conn.recv_reply().xid for _ in range(5000)] == list(range(1, 5001))


# -- every opcode

@pytest.mark.parametrize("op", ALL_OPS)
def test_opcode_with_no_body_and_with_garbage(server, op):
    """The server answers or closes the connection, and does so soon."""
    rng = random.Random(op)
    bodies = [b"", b"\0" * 4, b"\xff" * 4, b"\x7f\xff\xff\xff", b"\0" * 64, b"\xff" * 64]
    bodies += [rng.randbytes(rng.randrange(1, 80)) for _ in range(10)]
    for body in bodies:
        if op == zk.CHECK and server.is_apache:
            return                          # this version never answers these
        if op in (zk.CREATE_SESSION, zk.DELETE_CONTAINER, zk.CREATE_TTL) and server.is_apache:
            return                          # known to harm the process or other nodes
        conn = zk.Conn(server.port)
        err = answer(conn, op, body)
        assert err is None or err <= 0
        if err == zk.UNIMPLEMENTED and op not in (zk.CREATE_TTL, zk.RECONFIG):
            conn.expect_close()
        conn.drop()


@pytest.mark.parametrize("op", sorted(SAMPLES))
def test_opcode_cut_at_every_byte(server, op):
    conn = zk.Conn(server.port)
    for size in range(len(SAMPLES[op])):
        err = answer(conn, op, SAMPLES[op][:size])
        if op == zk.AUTH:
            assert err in (None, zk.MARSHALLINGERROR, zk.AUTHFAILED)
            conn = zk.Conn(server.port)
        else:
            expected = {zk.MARSHALLINGERROR}
            if op == zk.RECONFIG:
                expected.add(zk.RECONFIGDISABLED)
            assert err in expected, f"{size} of {len(SAMPLES[op])} bytes gave {err}"
    conn.drop()


@pytest.mark.parametrize("op", sorted(set(SAMPLES) - {zk.AUTH}))
def test_opcode_with_flipped_bytes(server, op):
    rng = random.Random(op)
    conn = zk.Conn(server.port)
    for _ in range(200):
        body = bytearray(SAMPLES[op])
        for _ in range(rng.randrange(1, 4)):
            body[rng.randrange(len(body))] = rng.randrange(256)
        if server.is_apache and op == zk.CREATE_TTL:
            return
        err = answer(conn, op, bytes(body))
        if err is None or err == zk.UNIMPLEMENTED:
            conn.drop()
            conn = zk.Conn(server.port)
    # A changed path may have created nodes at the top. Remove them.
    for name in conn.children("/"):
        if name.startswith("bad-input") or not name.startswith(("t", "zookeeper")):
            conn.err(zk.DELETE, zk.ustr("/" + name) + zk.i32(-1))
    conn.drop()


@pytest.mark.parametrize("op", [zk.CHECK, zk.DELETE_CONTAINER, zk.CREATE_SESSION])
@pytest.mark.reeve_only("it obeys or ignores these internal operations")
def test_internal_operations_are_refused(connect, root, op):
    other = connect()
    other.create(root + "/n")
    conn = connect()
    body = {zk.CHECK: zk.ustr(root) + zk.i32(-1), zk.DELETE_CONTAINER: zk.ustr(root + "/n"),
            zk.CREATE_SESSION: zk.i32(5000)}[op]
    assert answer(conn, op, body) in (zk.UNIMPLEMENTED, zk.BADARGUMENTS)
    assert other.exists(root + "/n") is not None


def test_paths(connect, root):
    conn = connect()
    for bad in (root + "/a\x01", root + "/\x7f", root + "/\x9f", root + "/\ud7ff\ue000",
                root + "/\uf8ff", root + "/\uffff", root + "/.", root + "/..", root + "/a/",
                root + "//", root + "/\U0001F600"):
        got = conn.err(zk.CREATE, zk.create_request(bad))
        assert got in (zk.BADARGUMENTS, zk.NONODE), repr(bad)
    for raw in (b"/\xff", b"/\xc3", b"/\xed\xa0\x80", b"/a\0b", b"", b"nothing", b"//"):
        path = root.encode() + raw if raw.startswith(b"/") else raw
        got = conn.err(zk.CREATE, zk.create_request(path))
        assert got in (zk.BADARGUMENTS, zk.NONODE), raw
    for good in ("/\u00a0", "/\uf900", "/\uffef", "/.b", "/..b", "/b.", "/...", "/\u4e2d\u6587"):
        assert conn.create(root + good) == root + good
    assert len(conn.children(root)) == 8


def test_deep_and_long_paths(connect, root):
    conn = connect()
    path = root
    for _ in range(300):
        path += "/d"
        conn.create(path)
    long_name = root + "/" + "n" * 200000
    conn.create(long_name)
    assert conn.exists(path) is not None
    assert conn.exists(long_name) is not None
    while path != root:
        conn.delete(path)
        path = path.rsplit("/", 1)[0]


# -- connections

def test_half_open_handshakes_hurt_nobody(make_server):
    server = make_server({"maxClientCnxns": 0})
    idle = [zk.Conn(server.port, handshake=False) for _ in range(200)]
    for n, conn in enumerate(idle):
        conn.send_raw(zk.frame(zk.connect_request())[:n % 44])
    with zk.Conn(server.port) as conn:
        conn.create("/served")
    for conn in idle:
        conn.drop()


def test_connection_without_a_session_is_closed(make_server):
    server = make_server({"tickTime": 500, "nio.sessionlessCnxnTimeout": 500})
    conn = zk.Conn(server.port, handshake=False)
    conn.send_raw(b"\0\0")
    conn.expect_close()


def test_reset_in_the_middle(server, root):
    for cut in (0, 3, 4, 20, 60):
        conn = zk.Conn(server.port)
        stream = zk.frame(zk.i32(1) + zk.i32(zk.CREATE) + zk.create_request(
            f"{root}/r{cut}", b"x" * 100))
        conn.send_raw(stream[:cut])
        conn.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
        conn.drop()
    with zk.Conn(server.port) as conn:
        assert conn.children(root) == []


def connect_when_free(server):
    """Connects again while a connection that was just closed still counts."""
    def attempt():
        try:
            return zk.Conn(server.port)
        except (zk.Closed, ConnectionError):
            return None
    return harness.poll_until(attempt, 5, "a free connection")


@pytest.mark.parametrize("key", ["maxClientCnxns", "maxCnxns"])
def test_connection_limits(make_server, key):
    server = make_server({"maxClientCnxns": 0, key: 5})
    conns = [connect_when_free(server) for _ in range(5)]
    for word_or_handshake in (b"ruok", zk.frame(zk.connect_request())):
        refused = zk.Conn(server.port, handshake=False)
        try:
            refused.send_raw(word_or_handshake)
        except ConnectionError:
            pass
        refused.expect_close()
    for conn in conns:
        conn.ping()
    conns.pop().close()
    conns.append(connect_when_free(server))
    for conn in conns:
        conn.close()


def test_many_connections(make_server):
    server = make_server({"maxClientCnxns": 0})
    conns = [zk.Conn(server.port, timeout_ms=30000) for _ in range(400)]
    for conn in conns:
        conn.send(zk.EXISTS, zk.ustr("/") + b"\0")
    for conn in conns:
        assert conn.recv_reply().err == 0
        conn.drop()


# ---- harmful load

def memory_bound_kb(server, megabytes):
    """The JVM of the Apache server has 512 MB and uses all of it before it collects garbage."""
    return (400 if server.is_apache else megabytes * harness.MEMORY_FACTOR) * 1024


@harness.best_of_three
def test_slow_reader_holds_no_memory(make_server):
    """Ten clients request 2 GB and read nothing. The server stops reading their requests."""
    server = make_server({"maxClientCnxns": 0})
    with zk.Conn(server.port) as conn:
        conn.create("/big", b"x" * 1000000)
        before_kb = server.status_kb("VmRSS")
        request = b"".join(zk.frame(zk.i32(n + 1) + zk.i32(zk.GET_DATA) + zk.ustr("/big") + b"\0")
                           for n in range(200))
        slow = [zk.Conn(server.port, rcvbuf=4096, timeout_ms=40000) for _ in range(10)]
        for s in slow:
            s.sock.setblocking(False)
            s.sock.send(request)
        # Wait as long as it would take to use up the memory. Other clients are served during that
        # time.
        deadline = time.monotonic() + 3
        worst_ms = 0.0
        while time.monotonic() < deadline:
            begin = time.monotonic()
            conn.exists("/big")
            worst_ms = max(worst_ms, (time.monotonic() - begin) * 1000)
            time.sleep(0.01)
        grown_kb = server.status_kb("VmRSS") - before_kb
        assert grown_kb < memory_bound_kb(server, 40)
        with timeouts.limit():
            assert worst_ms < 1000
        # If a slow reader reads later, it gets every reply, complete and in order.
        s = slow[0]
        s.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        for n in range(200):
            reply = s.recv_reply()
            assert (reply.xid, reply.err, len(reply.body)) == (n + 1, 0, 1000072)
        for s in slow:
            s.drop()
        conn.delete("/big")


def test_slow_reader_of_notifications(make_server):
    """Watch events for a client that does not read are bounded as well: the server closes or pauses
    its connection."""
    server = make_server({"maxClientCnxns": 0})
    deaf = zk.Conn(server.port, rcvbuf=4096, timeout_ms=40000)
    deaf.add_watch("/", 1)
    name = "/" + "n" * 2000
    with zk.Conn(server.port) as conn:
        conn.create(name)
        before_kb = server.status_kb("VmRSS")
        for _ in range(20):
            for _ in range(500):
                conn.send(zk.SET_DATA, zk.ustr(name) + zk.buf(b"") + zk.i32(-1))
            for _ in range(500):
                assert conn.recv_reply().err == 0
        assert server.status_kb("VmRSS") - before_kb < memory_bound_kb(server, 60)
    deaf.drop()


def test_deep_pipeline_from_one_client(make_server):
    """Requests beyond globalOutstandingLimit wait. They are answered in order, and none is lost."""
    server = make_server({"globalOutstandingLimit": 50})
    conn, other = zk.Conn(server.port, io_timeout_s=30), zk.Conn(server.port)
    conn.create("/p")
    total, sent, received = 20000, 0, 0
    stream = memoryview(b"".join(
        zk.frame(zk.i32(n) + zk.i32(zk.SET_DATA) + zk.ustr("/p") + zk.buf(b"%d" % n) + zk.i32(-1))
        for n in range(1, total + 1)))
    conn.sock.setblocking(False)
    got = bytearray()
    deadline = time.monotonic() + 30
    while received < total * 88:
        with timeouts.limit():
            assert time.monotonic() < deadline
        readable, writable, _ = select.select(
            [conn.sock], [conn.sock] if sent < len(stream) else [], [], 10)
        if readable:
            part = conn.sock.recv(1 << 20)
            assert part
            got += part
            received += len(part)
        if writable:
            sent += conn.sock.send(stream[sent:sent + 65536])
    xids = [int.from_bytes(got[i + 4:i + 8], "big") for i in range(0, len(got), 88)]
    assert xids == list(range(1, total + 1))
    assert other.get("/p")[0] == b"%d" % total
    for c in conn, other:
        c.drop()


def test_outstanding_limit_does_not_stop_others(make_server):
    """A client that sends many requests without reading does not delay others."""
    server = make_server({"globalOutstandingLimit": 10, "maxClientCnxns": 0})
    rude = zk.Conn(server.port, rcvbuf=4096)
    rude.create("/p", b"x" * 100000)
    rude.sock.setblocking(False)
    rude.sock.send(b"".join(zk.frame(zk.i32(n) + zk.i32(zk.GET_DATA) + zk.ustr("/p") + b"\0")
                            for n in range(1, 500)))
    with zk.Conn(server.port) as conn:
        for n in range(100):
            conn.create(f"/c{n}")
    rude.drop()


def test_random_bytes(server):
    rng = random.Random(1)
    for _ in range(100):
        conn = zk.Conn(server.port, handshake=rng.random() < 0.5)
        try:
            for _ in range(rng.randrange(1, 4)):
                payload = rng.randbytes(rng.randrange(0, 200))
                conn.send_raw(zk.i32(len(payload)) + payload)
        except ConnectionError:
            pass
        conn.drop()


@pytest.mark.reeve_only("its memory follows the garbage collector, not the load")
def test_memory_comes_back(make_server):
    """Connections, sessions, watches and nodes use no more memory after ten rounds than after
    two."""
    server = make_server({"maxClientCnxns": 0})

    def one_round():
        conns = [zk.Conn(server.port) for _ in range(50)]
        for n, conn in enumerate(conns):
            for k in range(20):
                conn.send(zk.CREATE, zk.create_request(f"/n{n}-{k}", b"x" * 1000,
                                                       flags=zk.EPHEMERAL))
                conn.send(zk.EXISTS, zk.ustr(f"/watched-{n}-{k}") + zk.boolean(True))
            for _ in range(20):  # at once, because buffers keep the size of the largest burst
                assert conn.recv_reply().err == 0
                assert conn.recv_reply().err == zk.NONODE
        for conn in conns:
            conn.close()

    for _ in range(2):
        one_round()
    before_kb = server.status_kb("VmRSS")
    for _ in range(8):
        one_round()
    assert server.status_kb("VmRSS") - before_kb < memory_bound_kb(server, 4)
    assert server.srvr()["Node count"] == "5"
