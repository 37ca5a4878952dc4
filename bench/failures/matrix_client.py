# SPDX-License-Identifier: Apache-2.0
"""A client with the timeouts and sleeps of Apache's Java client 3.9 (ClientCnxn.SendThread and
StaticHostProvider). The real one cannot be seeded, and its luck would decide many cells."""
import asyncio
import collections
import contextlib
import random
import struct
from collections.abc import Callable
from time import monotonic as now

import zk
from ensemble import Member

PING_XID = -2
NO_SESSION = 0, bytes(16)
CLOSE_SLEEP_S = 0.1  # after each connection
ROUND_SLEEP_S = 1  # after all servers have been tried
BROKEN = OSError, EOFError  # includes timeouts


async def sleep_until(moment: float) -> None:
    await asyncio.sleep(moment - now())


async def read_frame(stream: asyncio.StreamReader) -> bytes:
    return await stream.readexactly(int.from_bytes(await stream.readexactly(4), "big"))


class Client:
    """Begins at the first of `servers`, and tries them in their order."""

    def __init__(self, name: str, servers: list[Member], timeout_s: int, seed: int,
                 log: Callable[[str], None]):
        self.name, self.servers, self.timeout_s = name, servers, timeout_s
        self.random = random.Random(f"{seed} {name}")
        self.note = lambda text: log(f"{name} {text}")
        self.session, self.zxid, self.xid = NO_SESSION, 0, 0
        self.at = self.last_good = 0  # in `servers`
        self.heard = self.sent = now()
        self.reopens = False  # whether a new session follows a lost one
        self.has_lost_session = False
        self.is_connected = asyncio.Event()
        self.replies: collections.deque[asyncio.Future[bytes | None]] = collections.deque()
        self.out: asyncio.StreamWriter
        self.task: asyncio.Task[None]

    async def run(self) -> None:
        while True:
            try:
                await self.use(self.servers[self.at])
            except BROKEN as why:
                self.note(f"leaves server {self.servers[self.at].sid}: {type(why).__name__}")
            if self.session != NO_SESSION and now() >= self.expiry():
                self.lose_session("its own clock")
            if self.has_lost_session and not self.reopens:
                return
            self.at = (self.at + 1) % len(self.servers)
            await asyncio.sleep(CLOSE_SLEEP_S + ROUND_SLEEP_S * (self.at == self.last_good) +
                                self.random.random())

    def expiry(self) -> float:
        return float("inf") if self.session == NO_SESSION else self.heard + self.timeout_s * 4 / 3

    def lose_session(self, by: str) -> None:
        self.note(f"has lost its session, by {by}")
        self.session, self.zxid, self.has_lost_session = NO_SESSION, 0, True

    async def use(self, server: Member) -> None:
        if now() >= self.expiry():
            return
        connect_s = self.timeout_s / len(self.servers)
        async with asyncio.timeout(connect_s):
            stream, self.out = await asyncio.open_connection(server.host, server.port)
        self.heard = now()  # Java: doTransport counts an accepted connection as a sign of life
        with contextlib.closing(self.out):
            self.send(zk.connect_request(self.timeout_s * 1000, *self.session, self.zxid))
            async with asyncio.timeout(connect_s):
                response = zk.Reader((await read_frame(stream))[4:])
            if response.i32() <= 0:
                self.lose_session(f"server {server.sid}")
                return
            self.session, self.last_good = (response.i64(), response.buf()), self.at
            self.note(f"is at server {server.sid} with session {self.session[0]:#x}")
            await self.receive(stream)

    async def receive(self, stream: asyncio.StreamReader) -> None:
        self.is_connected.set()
        pinger = asyncio.create_task(self.keep_alive())
        try:
            while True:
                self.heard = now()
                async with asyncio.timeout(self.timeout_s * 2 / 3):
                    frame = await read_frame(stream)
                xid, zxid, error = struct.unpack_from(">iqi", frame)
                if xid != PING_XID:
                    self.zxid = max(self.zxid, zxid)
                    if error:
                        self.note(f"gets error {error}")
                    self.answer(None if error else frame[16:])
        finally:
            pinger.cancel()
            self.is_connected.clear()
            while self.replies:
                self.answer(None)

    def answer(self, body: bytes | None) -> None:
        if not (reply := self.replies.popleft()).cancelled():
            reply.set_result(body)

    async def keep_alive(self) -> None:
        while True:
            sent = self.sent
            await sleep_until(sent + self.timeout_s / 3)
            if sent == self.sent:
                self.ping()

    def send(self, payload: bytes) -> None:
        self.sent = now()
        self.out.write(zk.frame(payload))

    def ping(self) -> None:
        if self.is_connected.is_set():
            self.send(zk.i32(PING_XID) + zk.i32(zk.PING))

    def submit(self, op: int, body: bytes) -> asyncio.Future[bytes | None]:
        """The result is None after an error or the loss of the connection."""
        self.xid += 1
        self.send(zk.i32(self.xid) + zk.i32(op) + body)
        self.replies.append(asyncio.Future())
        return self.replies[-1]

    async def call(self, op: int, body: bytes) -> bytes:
        """Retries until the request succeeds."""
        while True:
            await self.is_connected.wait()
            if self.is_connected.is_set() and (reply := await self.submit(op, body)) is not None:
                return reply
            await asyncio.sleep(CLOSE_SLEEP_S)
