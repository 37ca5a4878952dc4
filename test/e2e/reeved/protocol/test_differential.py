# SPDX-License-Identifier: Apache-2.0
"""Sends the same random requests to Apache and to the server under test, and compares the answers.

Four connections to each server take turns. Every reply (xid, zxid, error, body) and all
notifications must be equal. Exceptions are times, session ids, the order of lists and the zxid in
notifications. The generator avoids known differences between 3.8 (the Apache server here) and 3.9
(the target), which the golden tests cover.

A failure prints the seed and the last requests. `make e2e-long ONLY=differential` has ten seeds.
REEVE_E2E_SEEDS=0-99 chooses others.
"""
import os
import random

import pytest

import harness
import zk

STEPS = 1000
NAMES = ["a", "b", "c"]
CONFIG = {"tickTime": 2000, "maxSessionTimeout": 600000, "maxClientCnxns": 0, "snapCount": 300,
          "preAllocSize": 64, "enforceQuota": "true", "znode.container.checkIntervalMs": 3600000}
# The kinds of watches that each connection may register. 3.8 keeps one watch mode per path and
# connection.
ONE_SHOT, PERSISTENT, RECURSIVE, NONE = range(4)
ODD_PATHS = ["", "/", "a", "//", "/a/", "/a//b", "/a/.", "/a/..", "/.a", "/zookeeper",
             "/zookeeper/quota", "/zookeeper/config", "/\u4e2d", "/a\x01", "/\ue000"]
ACLS = [
    zk.OPEN_ACL, zk.OPEN_ACL, zk.OPEN_ACL,
    [(zk.READ, "world", "anyone")], [(zk.ALL, "auth", "")], [], None,
    [(zk.ALL, "digest", "u1:" + "x" * 27)], [(zk.READ, "world", "anyone"), (zk.ALL, "auth", "x")],
    [(zk.ALL & ~zk.DELETE_PERM, "world", "anyone")], [(zk.ADMIN, "world", "anyone")],
    [(zk.ALL, "ip", "127.0.0.0/8")], [(zk.ALL, "ip", "10.0.0.1")], [(31, "world", "nobody")],
    [(31, "nonsense", "x")], [(31, "world", "anyone"), (31, "world", "anyone")],
]


def seeds():
    usual = "0-9" if harness.LONG_S else "0"
    text = os.environ.get("REEVE_E2E_SEEDS", usual)
    first, _, last = text.partition("-")
    return range(int(first), int(last or first) + 1)


class Pair:
    """One logical client with a connection to each of the two servers."""

    def __init__(self, servers, kind):
        self.kind = kind
        self.conns = [zk.Conn(s.port, timeout_ms=600000) for s in servers]

    @property
    def session_ids(self):
        return [c.session_id for c in self.conns]


class Player:
    def __init__(self, servers, seed):
        self.servers = servers
        self.rng = random.Random(seed)
        self.seed = seed
        self.owners = [{}, {}]          # per server: session id -> number of the logical session
        self.pairs = [None] * 4
        self.history = []
        self.known = {"/a": None}       # paths that were created at some time, oldest first
        for slot in range(4):
            self.open(slot)

    def open(self, slot):
        pair = Pair(self.servers, slot)
        number = len(self.owners[0]) + 1
        for side in (0, 1):
            self.owners[side][pair.session_ids[side]] = number
        self.pairs[slot] = pair

    # -- generator
    def path(self):
        r = self.rng
        roll = r.random()
        if roll < 0.04:
            return r.choice(ODD_PATHS)
        if roll < 0.45:
            return r.choice(list(self.known)[-30:])
        return "".join("/" + r.choice(NAMES) for _ in range(r.choice([1, 1, 2, 2, 3])))

    def data(self):
        return self.rng.choice([None, b"", b"x", b"y" * 100])

    def version(self):
        return self.rng.choice([-1, -1, -1, 0, 1, 2, -2])

    def create_body(self, flags, in_multi=False):
        path = self.path()
        if flags in (zk.SEQUENTIAL, zk.EPHEMERAL_SEQUENTIAL) and self.rng.random() < 0.5:
            path += "-"
        # Nodes with restricted READ permission are below /c, because exists does not check READ in
        # 3.8.
        acls = self.rng.choice(ACLS) if path.startswith("/c") else zk.OPEN_ACL
        if in_multi and acls is None:  # Apache's releases differ; test_multi.py has this case
            acls = []
        return zk.create_request(path, self.data(), acls, flags)

    def sub_op(self):
        r = self.rng
        op = r.choice([zk.CREATE, zk.CREATE, zk.DELETE, zk.SET_DATA, zk.CHECK])
        if op == zk.CREATE:
            return op, self.create_body(r.choice([0, 0, 0, 1, 2, 3]), in_multi=True)
        if op == zk.SET_DATA:
            return op, zk.ustr(self.path()) + zk.buf(self.data()) + zk.i32(self.version())
        return op, zk.ustr(self.path()) + zk.i32(self.version())

    def request(self, kind):
        """Returns (opcode, body) of a random request that this kind of connection may send."""
        r = self.rng
        watch = kind == ONE_SHOT and r.random() < 0.6
        roll = r.random()
        if roll < 0.22:
            return r.choice([zk.CREATE, zk.CREATE2]), self.create_body(
                r.choice([0, 0, 0, 0, 0, 1, 1, 2, 3, 4, 5, 7, -1]))
        if roll < 0.25:
            return zk.CREATE_CONTAINER, self.create_body(zk.CONTAINER)
        if roll < 0.27:
            return zk.CREATE_TTL, self.create_body(r.choice([5, 6])) + zk.i64(
                r.choice([600000, 1 << 39, 0, 1 << 41]))
        if roll < 0.38:
            return zk.DELETE, zk.ustr(self.path()) + zk.i32(self.version())
        if roll < 0.50:
            return zk.SET_DATA, zk.ustr(self.path()) + zk.buf(self.data()) + zk.i32(self.version())
        if roll < 0.54:
            path = self.path()
            acls = r.choice(ACLS) if path.startswith("/c") else zk.OPEN_ACL
            return zk.SET_ACL, zk.ustr(path) + zk.acl(acls) + zk.i32(self.version())
        if roll < 0.62:
            return zk.MULTI, zk.multi_request([self.sub_op() for _ in range(r.randrange(5))])
        if roll < 0.64:
            return zk.MULTI_READ, zk.multi_request(
                [(r.choice([zk.GET_DATA, zk.GET_CHILDREN]), zk.ustr(self.path()) + b"\0")
                 for _ in range(r.randrange(4))])
        if roll < 0.68:
            path = self.path()
            while path.startswith("/c"):
                path = self.path()
            return zk.EXISTS, zk.ustr(path) + zk.boolean(watch)
        if roll < 0.86:
            return r.choice([zk.GET_DATA, zk.GET_CHILDREN, zk.GET_CHILDREN2]), zk.ustr(
                self.path()) + zk.boolean(watch)
        if roll < 0.89:
            return zk.GET_ACL, zk.ustr(self.path())
        if roll < 0.91:
            return zk.GET_ALL_CHILDREN_NUMBER, zk.ustr(self.path())
        if roll < 0.93:
            return zk.GET_EPHEMERALS, zk.ustr(self.path())
        if roll < 0.94:
            return r.choice([(zk.WHO_AM_I, b""), (zk.SYNC, zk.ustr(self.path()))])
        return self.watch_request(kind)

    def watch_request(self, kind):
        r = self.rng
        if kind in (PERSISTENT, RECURSIVE) and r.random() < 0.7:
            return zk.ADD_WATCH, zk.ustr(self.path()) + zk.i32(kind - PERSISTENT)
        # Leaves out checkWatches, because 3.8 reports a watch if any client watches the path.
        kinds = [1, 2, 3] if kind == ONE_SHOT else [3]
        return zk.REMOVE_WATCHES, zk.ustr(self.path()) + zk.i32(r.choice(kinds))

    # -- comparison
    def stat(self, side, s):
        owner = self.owners[side].get(s.ephemeral_owner, s.ephemeral_owner)
        return s._replace(ctime=s.ctime > 0, mtime=s.mtime > 0, ephemeral_owner=owner)

    def decode(self, side, op, body):
        r = zk.Reader(body)
        stat = lambda: self.stat(side, r.stat())       # noqa: E731 - a column of the table below
        if op in (zk.CREATE, zk.SYNC):
            out = r.ustr()
        elif op in (zk.CREATE2, zk.CREATE_CONTAINER, zk.CREATE_TTL):
            out = r.ustr(), stat()
        elif op in (zk.EXISTS, zk.SET_DATA, zk.SET_ACL):
            out = stat()
        elif op == zk.GET_DATA:
            out = r.buf(), stat()
        elif op in (zk.GET_CHILDREN, zk.GET_EPHEMERALS):
            out = sorted(r.vec(r.ustr))
        elif op == zk.GET_CHILDREN2:
            out = sorted(r.vec(r.ustr)), stat()
        elif op == zk.GET_ACL:
            out = r.acl(), stat()
        elif op in (zk.MULTI, zk.MULTI_READ):
            return [tuple(self.stat(side, x) if isinstance(x, zk.Stat)
                          else sorted(x) if isinstance(x, list) else x for x in result)
                    for result in zk.read_multi(body)]
        elif op == zk.WHO_AM_I:
            out = sorted(r.vec(lambda: (r.ustr(), r.ustr())))
        elif op in (zk.GET_ALL_CHILDREN_NUMBER, zk.ADD_WATCH):
            out = r.i32()
        else:
            out = None
        r.end()
        return out

    def answers(self, pair, requests):
        """Sends all requests before it reads the first reply."""
        out = ([], [])
        for conn in pair.conns:
            for op, body in requests:
                conn.send(op, body)
        for side, conn in enumerate(pair.conns):
            for op, _ in requests:
                reply = conn.recv_reply()
                decoded = self.decode(side, op, reply.body) if reply.err == 0 else reply.body
                out[side].append((reply.xid, reply.zxid, reply.err, decoded))
        return out

    def learn(self, requests, answers):
        for (op, _), (_, _, err, decoded) in zip(requests, answers):
            if err == 0 and op in (zk.CREATE, zk.CREATE2, zk.CREATE_CONTAINER, zk.CREATE_TTL):
                path = decoded if op == zk.CREATE else decoded[0]
                self.known.pop(path, None)
                self.known[path] = None

    def compare(self, what, one, two):
        if one != two:
            last = "\n".join(self.history[-8:])
            raise AssertionError(f"seed {self.seed}: {what}\n apache {one}\n tested {two}\n"
                                 f"last requests:\n{last}")

    @staticmethod
    def events(conn):
        """Returns the notifications that come before the answer to the ping."""
        assert conn.recv_reply().xid == -2
        found = [(e.type, e.path) for e in conn.events]
        conn.events.clear()
        return found

    def compare_events(self, ordered=True):
        for pair in self.pairs:
            for c in pair.conns:
                c.send(zk.PING, xid=-2)
        for slot, pair in enumerate(self.pairs):
            got = [self.events(c) for c in pair.conns]
            if not ordered:
                got = [sorted(g) for g in got]
            self.compare(f"events of connection {slot}", *got)

    def step(self):
        r = self.rng
        slot = r.randrange(4)
        pair = self.pairs[slot]
        roll = r.random()
        if roll < 0.01:
            self.history.append(f"conn {slot}: close and open")
            for c in pair.conns:
                c.close()
            self.open(slot)
            # The order of a session's ephemeral nodes differs.
            return self.compare_events(ordered=False)
        if roll < 0.02:
            self.history.append(f"conn {slot}: auth")
            self.compare("auth", *[c.auth("digest", b"u%d:p" % slot) for c in pair.conns])
            return None
        requests = [self.request(slot) for _ in range(1 if roll < 0.9 else r.randrange(2, 30))]
        if len(requests) > 1:
            # Apache checks a write with the node's old ACL until an earlier setACL has been
            # applied.
            requests = [(op, body) for op, body in requests if op != zk.SET_ACL]
        self.history += [f"conn {slot}: op {op} {body!r}" for op, body in requests]
        one, two = self.answers(pair, requests)
        for n, (a, b) in enumerate(zip(one, two)):
            if a != b:
                self.history = self.history[:len(self.history) - len(requests) + n + 1]
            self.compare(f"answer {n} on connection {slot}", a, b)
        self.learn(requests, one)
        return self.compare_events()

    def whole_tree(self):
        trees = []
        for side, server in enumerate(self.servers):
            with zk.Conn(server.port) as c:
                assert c.auth("digest", b"super:secret") == 0
                tree = zk.tree(c)
            trees.append({p: (d, self.stat(side, s), a) for p, (d, s, a) in tree.items()})
        self.compare("paths", sorted(trees[0]), sorted(trees[1]))
        for path in trees[0]:
            self.compare(path, trees[0][path], trees[1][path])

    def finish(self):
        for pair in self.pairs:
            for c in pair.conns:
                c.drop()


@pytest.mark.parametrize("seed", seeds())
def test_same_answers(make_server, seed):
    config = dict(CONFIG, **{
        "DigestAuthenticationProvider.superDigest": "super:lK75jTNcA+U9vtVEw5vB51mj/w4="})
    # Only Debian's 3.8.0 checks the ACLs of notifications (CVE-2024-23944).
    servers = [make_server(config, kind="apache:3.8.6"), make_server(config)]
    player = Player(servers, seed)
    for _ in range(STEPS):
        player.step()
    player.whole_tree()
    player.finish()
    # After a restart the servers must still be equal.
    servers[1].restart(kill=True)
    servers[0].restart()
    player.whole_tree()
