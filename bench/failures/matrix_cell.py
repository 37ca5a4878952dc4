# SPDX-License-Identifier: Apache-2.0
"""One cell of the matrix on one side: the clients of a running ensemble, and what they notice of a
fault. All their moments count from the fault and follow from the seed, so both sides get the same
input."""
import asyncio
import math
import random
from collections.abc import Coroutine
from time import monotonic as now
from typing import Any

import zk
from ensemble import Member
from matrix_client import Client, sleep_until
from matrix_faults import FAULTS, SIDS, SYNC_S, Servers, add_sync_time
from matrix_table import LIMIT_S, TIMES, Outcome

TICK_S = 2
INTERVAL_S = 0.5  # between the requests of one reader or writer
BUSY_TIMEOUT_S = 30
IDLE_TIMEOUTS_S = 6, 10, 18
HOLDER_TIMEOUT_S = 10
# Apache rounds an expiry up to its tick, and the expiry then waits for the sync in progress. The
# early deaths meet each phase of a tick, and the late ones each phase of both.
DEATHS_S = -1.6, -1.1, -0.6, -0.1, *(10 + n / 2 for n in range(20))
MOVE_S = 5  # the holders that still live reconnect
BURST_S = 10
BEFORE_S = 7  # the load and the slow disks begin so long before the fault
AFTER_S = 8  # a cell lasts at least so long after the end of its fault


class Cell:
    def __init__(self, name: str, servers: Servers, seed: int):
        fault, role, disks = name.split(".")
        self.fault, self.hit, self.sync_s = FAULTS[fault], servers[SIDS[role]], SYNC_S[disks]
        self.servers, self.seed = servers, seed
        self.begin = now()
        self.events: list[tuple[float, str]] = []
        self.tasks: list[asyncio.Task[None]] = []
        self.longest: dict[tuple[str, Client], float] = {}  # by measure
        self.waiting: dict[tuple[str, Client], float] = {}  # since when
        self.served: dict[Client, float] = {}  # when its last successful request began
        self.lag_s = 0.0
        self.readers = self.add_clients("reader", 3, BUSY_TIMEOUT_S)
        self.writers = self.add_clients("writer", 3, BUSY_TIMEOUT_S)
        self.idle = [c for t in IDLE_TIMEOUTS_S for c in self.add_clients(f"idle{t}s", 3, t)]
        self.holders = self.add_clients("holder", len(DEATHS_S), HOLDER_TIMEOUT_S)
        self.loader = self.add_client("loader", servers[SIDS["leader"]], 0, BUSY_TIMEOUT_S)
        self.locked = set(self.holders)

    def log(self, text: str) -> None:
        self.events.append((now(), text))

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        self.tasks.append(asyncio.create_task(work))
        return self.tasks[-1]

    def add_client(self, kind: str, home: Member, n: int, timeout_s: int) -> Client:
        """Of three clients in a row, each has another server as its second choice."""
        name, rest = f"{kind}-{home.sid}-{n}", self.servers.others(home)
        second = rest.pop(n % len(rest))
        random.Random(f"{self.seed} order {name}").shuffle(rest)
        return Client(name, [home, second, *rest], timeout_s, self.seed, self.log)

    def add_clients(self, kind: str, each: int, timeout_s: int) -> list[Client]:
        return [self.add_client(kind, m, n, timeout_s) for m in self.servers for n in range(each)]

    async def connect(self) -> None:
        for c in self.loader, *self.readers, *self.writers, *self.idle, *self.holders:
            c.task = self.spawn(c.run())
            await c.is_connected.wait()
            assert c.at == 0, f"{c.name} is not at its server"
        for path in "/locks", "/value":
            await self.loader.call(zk.CREATE, zk.create_request(path))
        await asyncio.gather(*(
            c.call(zk.CREATE, zk.create_request(f"/locks/{c.name}", flags=zk.EPHEMERAL))
            for c in self.holders))
        await asyncio.gather(*(c.call(zk.SYNC, zk.ustr("/")) for c in self.readers))

    def end_wait(self, measure: str, c: Client) -> None:
        seconds = now() - self.waiting.pop((measure, c), now())
        if now() > self.begin and seconds > self.longest.get((measure, c), 0):
            self.longest[measure, c] = seconds
            if seconds > 1:
                c.note(f"{measure}: {seconds:.1f} s")

    async def work(self, c: Client, measure: str, phase: float) -> None:
        c.reopens = True
        await sleep_until(self.begin - BEFORE_S + phase * INTERVAL_S)
        quiet_from, quiet_to = (self.begin + s for s in self.fault.no_writes_s)
        while True:
            if measure == "write" and quiet_from < now() < quiet_to:
                await sleep_until(quiet_to)
            began = self.waiting[measure, c] = now()
            if measure == "write":
                await c.call(zk.SET_DATA, set_request(100))
            else:
                self.see_locks(await c.call(zk.GET_CHILDREN, zk.ustr("/locks") + zk.boolean(False)))
            self.end_wait(measure, c)
            self.served[c] = began
            await asyncio.sleep(INTERVAL_S - (now() - self.begin - phase * INTERVAL_S) % INTERVAL_S)

    def see_locks(self, children: bytes) -> None:
        if int.from_bytes(children[:4], "big") >= len(self.locked):
            return
        for c in [c for c in self.locked if zk.ustr(c.name) not in children]:
            self.locked.remove(c)
            self.end_wait("lock", c)

    async def set_ping_phase(self, c: Client) -> None:
        await sleep_until(self.begin - 0.1 - c.random.random() * (c.timeout_s / 3 - 0.2))
        c.ping()

    async def die(self, c: Client, after_s: float) -> None:
        if after_s > MOVE_S:
            await self.set_ping_phase(c)
            await sleep_until(self.begin + MOVE_S)
            c.out.close()
        await sleep_until(self.begin + after_s - 0.05)
        c.ping()
        await asyncio.sleep(0.05)
        c.task.cancel()
        c.note("dies")
        if c in self.locked:
            self.waiting["lock", c] = now()

    async def burst(self) -> None:
        for tenth in range(10 * BURST_S):
            await sleep_until(self.begin + tenth / 10)
            if self.loader.is_connected.is_set():
                self.loader.submit(zk.SET_DATA, set_request(self.fault.burst_bytes_per_s // 10))

    async def watch_lag(self) -> None:
        while True:
            await sleep_until(due := now() + 0.1)
            self.lag_s = max(self.lag_s, now() - due)

    def schedule(self) -> None:
        # Apache's ticks of expiry are multiples of the same clock.
        phase = random.Random(self.seed).random()
        self.begin = (math.ceil((now() + BEFORE_S) / TICK_S - phase) + phase) * TICK_S
        for measure, clients in ("read", self.readers), ("write", self.writers):
            for n, c in enumerate(clients):
                self.spawn(self.work(c, measure, n % 3 / 3 + (n // 3 + 0.5) / len(clients)))
        for c in self.idle:
            self.spawn(self.set_ping_phase(c))
        for n, c in enumerate(self.holders):
            self.spawn(self.die(c, DEATHS_S[n % len(DEATHS_S)]))
        if self.fault.burst_bytes_per_s:
            self.spawn(self.burst())

    def has_recovered(self, since: float) -> bool:
        return (not self.locked and
                all(self.served.get(c, 0) > since for c in self.readers + self.writers) and
                all(c.has_lost_session or c.is_connected.is_set() for c in self.idle))

    async def measure(self) -> Outcome:
        self.schedule()
        await sleep_until(self.begin - BEFORE_S)
        for m in self.servers:
            add_sync_time(m, self.sync_s)
        self.spawn(self.watch_lag())
        await sleep_until(self.begin)
        self.log(f"the fault hits server {self.hit.sid}")
        await self.fault.run(self.servers, self.hit)
        self.log("the fault is over")
        since = now() + AFTER_S
        while not self.has_recovered(since) and now() < self.begin + LIMIT_S:
            await asyncio.sleep(0.2)
        for task in self.tasks:
            if task.done() and not task.cancelled():
                task.result()  # raises what has ended it
        for measure, c in list(self.waiting):
            self.end_wait(measure, c)
        return self.outcome(self.has_recovered(since))

    def outcome(self, has_recovered: bool) -> Outcome:
        out = {"lost": sum(c.has_lost_session for c in self.readers + self.writers + self.idle),
               "exits": sum(m.proc is not None and not m.alive() for m in self.servers),
               "stuck": int(not has_recovered), "lag": self.lag_s, "seed": self.seed}
        for measure in TIMES:
            times = {c: seconds for (of, c), seconds in self.longest.items() if of == measure}
            out[measure] = max(times.values(), default=0)
            out[f"{measure} elsewhere"] = max(
                (times[c] for c in times if c.servers[0] is not self.hit), default=0)
        return {key: round(value, 2) for key, value in out.items()}


def set_request(size: int) -> bytes:
    return zk.ustr("/value") + zk.buf(bytes(size)) + zk.i32(-1)
