# SPDX-License-Identifier: Apache-2.0
"""What the two programs of this folder share. They use the rigs of bench/ and of the end-to-end
tests, so they import this module first."""
import argparse
import atexit
import os
import queue
import shutil
import sys
import threading
import time
import traceback
from collections.abc import Callable

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path += [os.path.join(TOP, name) for name in ("bench", "test/e2e/lib", "test/e2e/lib/broker")]

import harness
import kafka
import netns
import servers
from common import limit_time, machine, say

CLONE_NEWNET = 0x40000000


def make_parser(text: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=text.split("\n\n", maxsplit=1)[0])
    build = os.path.dirname(harness.REEVE_BIN)
    parser.add_argument("--dir", default=os.path.join(build, "failures"),
                        help="for the servers' files, which stay if the run fails (build/failures)")
    return parser


def java_class_path() -> str:
    curator = [os.path.join(harness.JAVA_DIR, f"{name}.jar")
               for name in ("curator-recipes", "curator-framework", "curator-client", "guava")]
    return ":".join([kafka.class_path(), harness.class_path((3, 9, 6)), *curator])


def leave_the_network() -> None:
    """Gives this process a network namespace without a route. Otherwise a client that outlives its
    cluster would send to the real network."""
    if servers.LIBC.unshare(CLONE_NEWNET):
        sys.exit(f"{sys.argv[0]}: cannot make a network namespace")
    netns.ip("link", "set", "lo", "up")


def begin(parent: str, limit_s: int, needs_kafka: bool = True) -> str:
    """Fetches the jars while there is a network. Returns the folder of this run."""
    if why := netns.why_not():
        sys.exit(f"{sys.argv[0]}: {why}")
    harness.class_path((3, 9, 6))
    if needs_kafka:
        java_class_path()
    leave_the_network()
    limit_time(sys.argv[0], limit_s)
    servers.limits_raise()
    atexit.register(servers.reap)
    print(f"Measured {time.strftime('%Y-%m-%d %H:%M')} by `{' '.join(sys.argv)}`\non {machine()}.")
    folder = os.path.join(os.path.abspath(parent), str(os.getpid()))
    os.makedirs(folder)
    return folder


def side_by_side(jobs: list[Callable[[], object]]) -> bool:
    """Runs each job in a thread, and returns whether all have succeeded."""
    def run(job: Callable[[], object]) -> None:
        try:
            job()
            outcomes.put(True)
        except BaseException:  # noqa: BLE001 (the rigs also fail by pytest's exceptions)
            say(traceback.format_exc())
            outcomes.put(False)

    outcomes: queue.Queue[bool] = queue.Queue()
    for job in jobs:
        threading.Thread(target=run, args=(job,), daemon=True).start()
    return sum(outcomes.get() for _ in jobs) == len(jobs)


def end(folder: str, is_good: bool) -> None:
    if not is_good:
        sys.exit(f"{sys.argv[0]}: failed; the logs of the servers are in {folder}")
    shutil.rmtree(folder)
