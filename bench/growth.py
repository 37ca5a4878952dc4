# SPDX-License-Identifier: Apache-2.0
"""The growth search: finds costs of reeve-broker that grow with what it holds.

Two brokers run side by side. One holds the usual number of things of a kind, and the other ten
times as many. They do the same operation in turn, and their CPU times are compared. Other programs
can only add to a CPU time, so the lowest of several tries counts. growth_cases.py has the kinds and
their operations."""
import math
import os
from collections.abc import Callable, Iterator
from typing import NamedTuple

import kafka
from common import number, print_markdown, say
from growth_cases import CASES, OPERATIONS, Case

FACTOR = 10
SIZE_MIN = 50  # with fewer things, small caches would hold all of them
TRIES_MIN, TRIES_MAX = 3, 10
BULK_TRIES_MIN, BULK_TRIES_MAX = 1, 3
NAMES = [case.name for case in CASES]


class Options(NamedTuple):
    build: str
    dir: str
    only: list[str]  # names of cases; empty: all
    scale: float  # of the usual sizes
    limit: float  # of the ratio between the two costs
    seed: int


class Result(NamedTuple):
    case: str
    size: int
    operation: str
    usual_s: float
    large_s: float

    @property
    def ratio(self) -> float:
        return self.large_s / self.usual_s


def compare(usual: Case, large: Case, method: Callable[[Case], None], limit: float) -> Result:
    """Tries more often while the ratio is above the limit, so that noise causes no failure."""
    title, bulk = OPERATIONS[method]
    least, most = (BULK_TRIES_MIN, BULK_TRIES_MAX) if bulk else (TRIES_MIN, TRIES_MAX)
    usual_s = large_s = math.inf
    for tries in range(1, most + 1):
        method(usual)
        method(large)
        usual_s, large_s = min(usual_s, usual.seconds), min(large_s, large.seconds)
        if tries >= least and large_s <= limit * usual_s:
            break
    return Result(usual.name, usual.size, title, usual_s, large_s)


def measure(kind: type[Case], options: Options) -> Iterator[Result]:
    size = max(SIZE_MIN, round(kind.usual * options.scale))
    brokers = [kafka.ReeveBroker(os.path.join(options.dir, name), options.build)
               for name in ("usual", "large")]
    usual = kind(brokers[0], size, options.seed)
    large = kind(brokers[1], size * FACTOR, options.seed)
    for method in OPERATIONS:
        if getattr(kind, method.__name__, None) is method:
            yield compare(usual, large, method, options.limit)
    for case in (usual, large):
        case.resources.close()
        case.broker.end()


def search(options: Options) -> bool:
    """Prints the table, and returns whether all costs stay within the limit."""
    # The cost of waking a thread depends on its core, and would vary more than the work does.
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(cores)})
    results = []
    for kind in CASES:
        if not options.only or kind.name in options.only:
            for result in measure(kind, options):
                say(f"{result.case}, {result.operation}: {result.ratio:.2f}")
                results.append(result)
    os.sched_setaffinity(0, cores)
    print(f"\nGrowth with seed {options.seed}, in µs of the broker's CPU time for one operation.\n")
    print_markdown(
        ["things", "number", "operation", "µs", f"with {FACTOR} times as many", "ratio",
         f"at most {options.limit:g}"],
        [[r.case, f"{r.size:,}", r.operation, number(r.usual_s * 1e6), number(r.large_s * 1e6),
          f"{r.ratio:.2f}", "yes" if r.ratio <= options.limit else "NO"] for r in results])
    return all(result.ratio <= options.limit for result in results)
