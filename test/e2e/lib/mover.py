# SPDX-License-Identifier: Apache-2.0
"""A client whose session moves to another server when one fails, as in every client library.

Mover sends one request at a time. If the connection breaks before the answer, it raises Lost: it is
unknown whether the request was executed. The next call connects to the next server that accepts the
session. It sends the last zxid that it has seen, so that no server that is behind accepts it. An
expired session is counted and replaced by a new one.
"""
import itertools
import random
import threading
import time

import timeouts
import zk


class Lost(Exception):
    """The connection broke. The request may have been executed, or may still be."""


class NoServer(timeouts.Timeout):
    """No server accepted the session within the client's patience."""


def raise_worst(failures):
    """Raises one of these exceptions of threads. It is a timeout only if all of them are."""
    if failures:
        raise min(failures, key=timeouts.is_timeout)


class Mover:
    def __init__(self, members, first=0, timeout_ms=15000, op_timeout_s=3.0, patience_s=30.0):
        """members: objects with a .port. The one at index `first` is tried first."""
        self.members = list(members)
        self.next = first
        self.timeout_ms = timeout_ms
        self.op_timeout_s = op_timeout_s
        self.patience_s = patience_s
        self.conn = None
        self.member = None          # the member to which the session is connected
        self.session = None
        self.last_zxid = 0
        self.connects = 0
        self.expired = 0
        self.stopping = False       # another thread sets it to end the attempts to connect

    def connect(self):
        deadline = time.monotonic() + self.patience_s
        for attempt in itertools.count():
            if self.conn is not None:
                return self.conn
            if self.stopping:
                raise Lost("told to stop")
            if time.monotonic() > deadline:
                raise NoServer(f"not in {self.patience_s} s")
            if attempt:
                time.sleep(0.02)
            self.try_next()

    def try_next(self):
        member = self.members[self.next % len(self.members)]
        self.next += 1
        conn = None
        try:
            conn = zk.Conn(member.port, handshake=False, io_timeout_s=self.op_timeout_s,
                           host=member.host)
            sid, password = self.session or (0, b"\0" * 16)
            conn.handshake(self.timeout_ms, sid, password, self.last_zxid)
        except (OSError, TimeoutError, zk.Closed):
            if conn:
                conn.drop()
            return
        if conn.session_id == 0:
            conn.drop()
            self.session = None
            self.expired += 1
            return
        self.session = conn.session
        self.conn, self.member = conn, member
        self.connects += 1

    def lose(self):
        """Drops the connection and keeps the session."""
        if self.conn:
            self.conn.drop()
        self.conn = self.member = None

    def call(self, op, body=b""):
        conn = self.connect()
        try:
            reply = conn.call(op, body)
        except (OSError, TimeoutError, zk.Closed) as e:
            self.lose()
            raise Lost(str(e)) from None
        if reply.err in (zk.SESSIONMOVED, zk.SESSIONEXPIRED):
            self.lose()
        self.last_zxid = max(self.last_zxid, reply.zxid)
        return reply

    def retry(self, op, body=b"", accept=()):
        """Repeats the request until there is an answer. accept: errors that show that an earlier
        attempt was executed."""
        tries = 0
        while True:
            tries += 1
            try:
                reply = self.call(op, body)
            except Lost:
                if self.stopping:
                    raise
                continue
            if reply.err in (zk.SESSIONMOVED, zk.SESSIONEXPIRED):
                continue
            if reply.err == 0 or (tries > 1 and reply.err in accept):
                return reply
            raise zk.ServerError(reply.err, f"op {op}")

    def set(self, path, data, version=-1):
        reply = self.retry(zk.SET_DATA, zk.ustr(path) + zk.buf(data) + zk.i32(version))
        return zk.Reader(reply.body).stat()

    def create(self, path, data=b"", flags=0):
        self.retry(zk.CREATE, zk.create_request(path, data, flags=flags), (zk.NODEEXISTS,))

    def get(self, path):
        r = zk.Reader(self.retry(zk.GET_DATA, zk.ustr(path) + zk.boolean(False)).body)
        return r.buf(), r.stat()

    def close(self):
        if self.conn:
            try:
                self.conn.close()
            except (OSError, TimeoutError, zk.Closed):
                pass
        self.conn = None


class Load(threading.Thread):
    """Creates numbered nodes below `top`, one after the other, through all servers, and keeps those
    that were answered: {path: data}. Ends at stop(). An unexpected error is in `failure`."""

    def __init__(self, members, top, first=0, **more):
        super().__init__(daemon=True)
        self.mover = Mover(members, first, **more)
        self.top = top
        self.answered = {}
        self.failure = None
        self.longest_gap_s = 0.0
        self.rng = random.Random(top)
        # Limits the number of nodes, because a test reads all of them several times.
        self.pause_s = 0.002

    def run(self):
        try:
            self.work()
        except Lost as e:
            if not self.mover.stopping:
                self.failure = e
        except (AssertionError, zk.ServerError) as e:
            self.failure = e

    def work(self):
        self.mover.create(self.top)
        last = time.monotonic()
        n = 0
        while not self.mover.stopping:
            path, data = f"{self.top}/{n}", b"%d " % n * self.rng.randint(1, 40)
            self.mover.create(path, data)
            self.answered[path] = data
            at = time.monotonic()
            self.longest_gap_s = max(self.longest_gap_s, at - last)
            last = at
            n += 1
            time.sleep(self.pause_s)

    def stop(self):
        """Stops the thread. The connection closes with its session."""
        self.mover.stopping = True
        self.join(30)
        assert not self.is_alive(), "the load does not end"
        self.mover.close()
        if self.failure:
            raise AssertionError(f"load on {self.top}: {self.failure!r}") from self.failure

    def check(self, tree):
        """Checks that this tree ({path: (data, ...)}) has every node that was answered."""
        for path, data in self.answered.items():
            assert path in tree, f"{path} was answered and is gone"
            assert tree[path][0] == data, f"{path} holds something else"
