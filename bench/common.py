# SPDX-License-Identifier: Apache-2.0
"""What bench/run and bench/broker share: progress on stderr, numbers and tables in Markdown, and
the description of the machine."""
import mmap
import os
import platform
import signal
import sys
import time
from collections.abc import Callable

BEGIN = time.monotonic()


def say(text: str) -> None:
    print(f"{time.monotonic() - BEGIN:6.1f} {text}", file=sys.stderr, flush=True)


def number(value: float | None) -> str:
    """Formats with three significant digits."""
    if value is None:
        return "-"
    if value >= 100:
        return f"{value:,.0f}"
    return f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def print_markdown(head: list[str], rows: list[list[str]]) -> None:
    print("| " + " | ".join(head) + " |")
    print("|" + "---|" * len(head))
    for row in rows:
        print("| " + " | ".join(row) + " |")


def machine() -> str:
    model = "unknown processor"
    with open("/proc/cpuinfo") as f:
        for line in f:
            if line.startswith("model name"):
                model = line.split(":", 1)[1].strip()
                break
    return f"{os.cpu_count()} cores of {model}, Linux {platform.release()}"


def filesystem(path: str) -> str:
    path, kind, longest = os.path.realpath(path), "?", -1
    with open("/proc/mounts") as f:
        for line in f:
            _, where, fs = line.split()[:3]
            inside = path == where or path.startswith(where.rstrip("/") + "/")
            if inside and len(where) > longest:
                kind, longest = fs, len(where)
    return kind


def warm_memory(megabytes: int) -> None:
    """Uses so much memory and frees it. A virtual machine gives free memory back to its host. The
    first use of such a page costs several times as much, and counts as CPU time of the server."""
    flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE
    mmap.mmap(-1, megabytes << 20, flags).close()


def limit_time(program: str, seconds: int) -> None:
    """Ends the program after so many seconds, or at a signal, in a way that runs atexit's calls."""
    def end(why: str) -> Callable[..., None]:
        return lambda *_: sys.exit(f"{program}: {why}")

    signal.signal(signal.SIGALRM, end(f"not ready after {seconds} s"))
    signal.signal(signal.SIGTERM, end("stopped"))
    signal.signal(signal.SIGINT, end("stopped"))
    signal.alarm(seconds)
