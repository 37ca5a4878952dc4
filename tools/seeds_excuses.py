# SPDX-License-Identifier: Apache-2.0
"""Compares how often the simulator's checks used each excuse with the record of an earlier run."""
import math
import textwrap
from collections import Counter
from pathlib import Path

# For each world: how many seeds used each excuse, and under SEEDS how many seeds were counted.
Uses = dict[str, Counter[str]]
SEEDS = "(seeds)"
# A share that has not risen fails at most this often. A run compares about a hundred shares.
CHANCE_MIN = 1e-5
HEAD = """\
# SPDX-License-Identifier: Apache-2.0
#
# How many seeds of each world used each excuse. No seed used an excuse that has no row.
# `tools/seeds --record` writes this file. See docs/internals/search.md.
"""


def read(path: Path) -> Uses:
    uses: Uses = {}
    for line in path.read_text(encoding="utf-8").splitlines():
        if words := line.partition("#")[0].split():
            world, excuse, count = words
            uses.setdefault(world, Counter())[excuse] = int(count)
    return uses


def write(path: Path, uses: Uses) -> None:
    text = HEAD
    for world, counts in sorted(uses.items()):
        text += "\n" + "".join(f"{world:15} {excuse:24} {count:6}\n"
                               for excuse, count in sorted(counts.items()) if count)
    path.write_text(text, encoding="utf-8")


def log_choose(n: int, k: int) -> float:
    return math.lgamma(n + 1) - math.lgamma(k + 1) - math.lgamma(n - k + 1)


def chance(used: int, seeds: int, used_before: int, seeds_before: int) -> float:
    """The chance of so many uses or more, if both runs have the same true share.

    This is Fisher's exact test. It approaches the binomial bound as the record grows. The plain
    bound would take the recorded share as exact, and so fail every search that is long enough.
    """
    total = used + used_before
    ways = log_choose(seeds + seeds_before, total)
    return sum(math.exp(log_choose(seeds, k) + log_choose(seeds_before, total - k) - ways)
               for k in range(used, min(seeds, total) + 1))


def risen(now: Counter[str], before: Counter[str]) -> list[str]:
    """A sentence for each excuse of a world whose share is higher than chance explains."""
    return [f"{used} of {now[SEEDS]} seeds used the excuse {excuse}, but the record has "
            f"{before[excuse]} of {before[SEEDS]}" for excuse, used in now.items()
            if chance(used, now[SEEDS], before[excuse], before[SEEDS]) < CHANCE_MIN]


def show(uses: Uses) -> None:
    """Prints a row for each excuse and a column for each world. A name breaks at its hyphen."""
    if not uses:
        return
    names = dict.fromkeys(excuse for counts in uses.values() for excuse in counts)
    excuses = [name for name in names if any(counts[name] for counts in uses.values())]
    columns = [["", "excuses", *excuses]]
    for world, counts in uses.items():
        head, hyphen, tail = world.rpartition("-")
        columns.append([head + hyphen, tail, *(str(counts[e] or ".") for e in excuses)])
    widths = [max(map(len, column)) for column in columns]
    print()
    for name, *cells in zip(*columns, strict=True):
        print(" ".join([name.ljust(widths[0]), *map(str.rjust, cells, widths[1:])]).rstrip())
    if unused := [name for name in names if name not in excuses]:
        print(textwrap.fill(" ".join(["unused:", *unused]), 100, subsequent_indent="    ",
                            break_on_hyphens=False))
