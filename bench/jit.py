# SPDX-License-Identifier: Apache-2.0
"""The threads in which Java processes compile their code while they run."""
import contextlib
import os
from collections.abc import Iterable, Iterator

URGENT = -10  # a nice value


def threads(pids: Iterable[int]) -> Iterator[int]:
    for pid in pids:
        for thread in map(int, os.listdir(f"/proc/{pid}/task")):
            with contextlib.suppress(OSError), open(f"/proc/{thread}/comm", "rb") as name:
                if b" Compiler" in name.read():
                    yield thread


def cpu_s(pids: Iterable[int]) -> float:
    total_ns = 0
    for thread in threads(pids):
        with contextlib.suppress(OSError), open(f"/proc/{thread}/schedstat", "rb") as times:
            total_ns += int(times.read().split()[0])
    return total_ns / 1e9


@contextlib.contextmanager
def preferred(pids: list[int]) -> Iterator[None]:
    """Gives the compilers priority, if this user may. On few cores a warm-up otherwise spends most
    of its time in code that waits to be compiled."""
    def set_nice(value: int) -> None:
        for thread in found:
            with contextlib.suppress(OSError):
                os.setpriority(os.PRIO_PROCESS, thread, value)

    found, usual = list(threads(pids)), os.getpriority(os.PRIO_PROCESS, 0)
    set_nice(URGENT)
    try:
        yield
    finally:
        set_nice(usual)
