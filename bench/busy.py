# SPDX-License-Identifier: Apache-2.0
"""Finds out whether something else uses the machine, before and during a measurement.

Before it, the whole machine has to be idle. That check also sees other containers. During it, the
CPU time of the other processes and the time that the host steals are added up. Kernel threads are
left out then, because they work for the server that is measured."""
import contextlib
import os
import time
from collections.abc import Collection

# Shares of the time of all cores.
IDLE_MAX, DISTURBANCE_MAX = 0.1, 0.05
LOOK_S = 0.2
TICKS_PER_S = os.sysconf("SC_CLK_TCK")
PF_KTHREAD = 0x200000


def machine_ticks() -> tuple[int, int]:
    """Returns the ticks of all cores that were used, and those that the host has stolen."""
    with open("/proc/stat", encoding="ascii") as file:
        user, nice, system, _, _, irq, softirq, steal = map(int, file.readline().split()[1:9])
    return user + nice + system + irq + softirq, steal


def process_ticks(resting: Collection[int]) -> tuple[int, int]:
    """Returns the ticks of all processes but this one and its children, and those of `resting`.
    The ticks of a process that has ended are found at its parent."""
    foreign = rest = 0
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/stat", "rb") as file:
            fields = file.read().rpartition(b")")[2].split()
            parent, flags, ticks = int(fields[1]), int(fields[6]), sum(map(int, fields[11:15]))
            if pid in resting:
                rest += ticks
            elif os.getpid() not in (pid, parent) and not flags & PF_KTHREAD:
                foreign += ticks
    return foreign, rest


def share(ticks: int, begin: float) -> float:
    return ticks / TICKS_PER_S / (time.monotonic() - begin) / (os.cpu_count() or 1)


def wait_for_idle(patience_s: float) -> bool:
    """Returns false if the machine stays busy for so long."""
    deadline = time.monotonic() + patience_s
    while True:
        begin, before = time.monotonic(), sum(machine_ticks())
        time.sleep(LOOK_S)
        if share(sum(machine_ticks()) - before, begin) <= IDLE_MAX:
            return True
        if time.monotonic() > deadline:
            return False


class Watch:
    """Watches the machine from now on. `resting` are servers that have to be idle meanwhile."""

    def __init__(self, resting: Collection[int]):
        self.resting, self.begin = resting, time.monotonic()
        self.before = self.ticks()

    def ticks(self) -> tuple[int, int, int]:
        return *process_ticks(self.resting), machine_ticks()[1]

    def disturbance(self) -> str | None:
        """Returns what has disturbed the measurement, if anything has."""
        foreign, resting, stolen = (share(max(0, now - before), self.begin)
                                    for now, before in zip(self.ticks(), self.before, strict=True))
        if foreign + stolen <= DISTURBANCE_MAX and resting <= IDLE_MAX:
            return None
        return (f"other processes took {foreign:.0%} of the machine, its host {stolen:.0%}, and "
                f"the other sides {resting:.0%}")
