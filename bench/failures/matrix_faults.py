# SPDX-License-Identifier: Apache-2.0
"""The ensemble of one cell of the matrix, and the faults that hit one of its servers."""
import asyncio
import contextlib
import functools
import os
import signal
from collections.abc import Awaitable, Callable
from time import monotonic as now
from typing import NamedTuple

import netns
from ensemble import Member
from ensembles import SETTINGS
from kafka_env import LAUNCHER
from matrix_client import sleep_until

# The follower has the highest number of the voters, so it wins an election among equals.
SIDS = {"leader": 2, "follower": 3, "observer": 4}
SYNC_S = {"fast": 0, "slow": 2.5}
FAULT_S = 30
STALL_S = 1.6
SLOWER_SYNC_S = 4
LINK_BYTES_PER_S = 50_000
LINK_DELAY_S = 0.1
DOWN_S = 1  # in a restart
NEXT_RESTART_S = 10  # in a rolling update

Streams = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class Proxies:
    """Carry all connections between the servers. A proxy accepts before it connects. It hides that
    by retrying for a moment, unless it acts as a sidecar."""

    def __init__(self) -> None:
        self.are_sidecars = False
        self.slow_host = ""
        self.tasks: set[asyncio.Task[None]] = set()

    async def listen(self, host: str, to: Member) -> None:
        for port in to.quorum_port, to.election_port:
            await asyncio.start_server(functools.partial(self.accept, to.host, port), host, port)

    def accept(self, host: str, port: int, source: asyncio.StreamReader,
               sink: asyncio.StreamWriter) -> None:
        self.tasks.add(task := asyncio.create_task(self.join(host, port, (source, sink))))
        task.add_done_callback(self.tasks.discard)

    async def dial(self, host: str, port: int) -> Streams:
        for _ in range(0 if self.are_sidecars else 40):
            with contextlib.suppress(OSError):
                return await asyncio.open_connection(host, port)
            await asyncio.sleep(0.05)
        return await asyncio.open_connection(host, port)

    async def join(self, host: str, port: int, near: Streams) -> None:
        with contextlib.closing(near[1]), contextlib.suppress(OSError):
            ends = host, *(near[1].get_extra_info("peername") or ())[:1]
            far = await self.dial(host, port)
            await asyncio.gather(self.carry(near[0], far[1], ends),
                                 self.carry(far[0], near[1], ends))

    async def carry(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter,
                    ends: tuple[str, ...]) -> None:
        def deliver(data: bytes) -> None:
            if not sink.is_closing():
                sink.write(data)

        arrival = 0.0  # of the last delayed bytes
        with contextlib.closing(sink), contextlib.suppress(OSError):
            while not sink.is_closing() and (data := await source.read(4096)):
                if self.slow_host in ends:
                    await asyncio.sleep(len(data) / LINK_BYTES_PER_S)
                    arrival = now() + LINK_DELAY_S
                    asyncio.get_running_loop().call_at(arrival, deliver, data)
                    continue
                if arrival:
                    await asyncio.sleep(LINK_DELAY_S)
                    arrival = 0
                deliver(data)
            await asyncio.sleep(LINK_DELAY_S if arrival else 0)


class Servers(netns.Machines):
    """Three voters and an observer. `library` is the compiled slow_sync.c."""

    def __init__(self, directory: str, side: str, library: str):
        super().__init__(directory, "RRRRo" if side == "reeve" else "AAAAo", names=True,
                         apache="apache:3.9.6", config=SETTINGS)
        self.proxies = Proxies()
        for m in self:
            m.config = {k: v for k, v in m.config.items() if v is not None}
            m.launcher = [*LAUNCHER, *m.launcher, "env", f"LD_PRELOAD={library}",
                          f"SYNC_TIME_FILE={m.dir}/sync-time"]

    async def add_proxies(self) -> None:
        hosts = {m.sid: f"{self.net}.{100 + m.sid}" for m in self}
        for m in self:
            netns.ip("addr", "add", f"{hosts[m.sid]}/24", "dev", self.bridge)
            await self.proxies.listen(hosts[m.sid], m)
            self.write_hosts(m, hosts | {m.sid: m.host})


def add_sync_time(m: Member, seconds: float) -> None:
    with open(os.path.join(m.dir, "sync-time"), "ab") as file:
        file.truncate(file.tell() + round(seconds * 1000))


async def restart(m: Member, meanwhile: Callable[[], None] = lambda: None) -> None:
    os.kill(m.pid, signal.SIGTERM)
    end = now() + FAULT_S
    while m.alive() and now() < end:
        await asyncio.sleep(0.02)
    m.kill()
    await asyncio.gather(asyncio.to_thread(meanwhile), asyncio.sleep(DOWN_S))
    await asyncio.to_thread(m.start)


async def kill(_: Servers, hit: Member) -> None:
    await asyncio.to_thread(hit.kill)


async def freeze(seconds: float, _: Servers, hit: Member) -> None:
    os.kill(hit.pid, signal.SIGSTOP)
    await asyncio.sleep(seconds)
    hit.resume()


async def cut_one_way(servers: Servers, hit: Member) -> None:
    await asyncio.gather(asyncio.sleep(FAULT_S),
                         *(asyncio.to_thread(servers.drop, hit, other, one_way=True)
                           for other in servers.others(hit)))
    await asyncio.to_thread(servers.heal)


async def slow_disk(by_s: float, _: Servers, hit: Member) -> None:
    add_sync_time(hit, by_s)
    await asyncio.sleep(FAULT_S)
    add_sync_time(hit, -by_s)


async def slow_link(servers: Servers, hit: Member) -> None:
    servers.proxies.slow_host = hit.host
    await asyncio.sleep(FAULT_S)
    servers.proxies.slow_host = ""


async def stale_dns(servers: Servers, hit: Member) -> None:
    """A rolling update, which ends with the leader. Only `hit` gets a new address."""
    def move() -> None:
        for other in servers.others(hit):
            servers.drop(other, hit, one_way=True)
        servers.move_to(hit, f"{servers.net}.{50 + hit.sid}")
        servers.write_hosts(hit)

    begin, leader = now(), servers[SIDS["leader"]]
    await restart(hit, move)
    if hit is not leader:
        await sleep_until(begin + NEXT_RESTART_S)
        await restart(leader)
    await sleep_until(begin + FAULT_S)
    for m in servers:
        servers.write_hosts(m)


async def sidecar(servers: Servers, hit: Member) -> None:
    servers.proxies.are_sidecars = True
    await restart(hit)


class Fault(NamedTuple):
    run: Callable[[Servers, Member], Awaitable[None]]  # returns when the fault is over
    has_proxies: bool = False
    burst_bytes_per_s: int = 0
    no_writes_s: tuple[float, float] = 0, 0


FAULTS = {
    "kill": Fault(kill),
    "freeze": Fault(functools.partial(freeze, FAULT_S)),
    "stall": Fault(functools.partial(freeze, STALL_S)),
    "one-way-cut": Fault(cut_one_way),
    "slow-disk": Fault(functools.partial(slow_disk, SLOWER_SYNC_S)),
    "hung-disk": Fault(functools.partial(slow_disk, 2 * FAULT_S)),
    "slow-link": Fault(slow_link, has_proxies=True, burst_bytes_per_s=5 * LINK_BYTES_PER_S),
    # A write in flight would decide by chance whether the unreachable server wins the election.
    "stale-dns": Fault(stale_dns, no_writes_s=(NEXT_RESTART_S - 0.2, NEXT_RESTART_S + 0.6)),
    "sidecar": Fault(sidecar, has_proxies=True),
}
