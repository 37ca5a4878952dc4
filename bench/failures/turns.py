# SPDX-License-Identifier: Apache-2.0
"""One failure under steady clients, and the table of the pauses that they have had."""
import collections
import statistics
import threading
import time
from collections.abc import Callable

import steady
from common import print_markdown, say
from steady import Client

AFTER_S = 0.5  # a client is back when something that it has sent so long after the failure succeeds
MORE_S = 3  # the failure goes on for so long after that, which shows a second pause
# Clusters run side by side, but only one is in the first second of a failure.
FIRST_SECOND = threading.Lock()


class Results:
    def __init__(self, limit_s: float):
        self.limit_s = limit_s  # a failure is ended after so long
        # By failure and role of the failed node, and then by side and client.
        self.pauses: dict[tuple[str, str], dict[tuple[str, str], list[float]]] = {}
        # By the same rows, and then by side and thing: whether each client has lost it.
        self.losses: dict[tuple[str, str], dict[tuple[str, str], list[bool]]] = {}
        self.errors: collections.Counter[str] = collections.Counter()
        self.checked: collections.Counter[str] = collections.Counter()  # writes, by side
        self.turns: collections.Counter[tuple[str, str, str]] = collections.Counter()
        self.lock = threading.Lock()

    def take_turn(self, side: str, title: str, roles: dict[str, list[Client]],
                  fail: Callable[[], object], heal: Callable[[], object], lasts_s: float) -> None:
        """A failure lasts until all clients are back. One with `lasts_s` lasts at least so long,
        and the return of the node counts, too."""
        clients = [client for some in roles.values() for client in some]
        steady.start_all(clients)
        with FIRST_SECOND:
            begin = time.monotonic()
            fail()
            time.sleep(1)
        end = begin + self.limit_s
        while (now := time.monotonic()) < end:
            if all(c.is_served_since(begin + AFTER_S) for c in clients):
                end = min(end, max(now + MORE_S, begin + lasts_s))
            time.sleep(0.05)
        end = time.monotonic()
        heal()
        end = time.monotonic() if lasts_s else end
        steady.stop_all(clients)
        for role, some in roles.items():
            self.add(side, title, role, {c: c.longest_pause(begin, end) for c in some})

    def add(self, side: str, title: str, role: str, pauses: dict[Client, float]) -> None:
        with self.lock:
            say(f"{side}: {title}; {role}: " +
                ", ".join(f"{c.column} {pause:.2f}" for c, pause in pauses.items() if c.column))
            self.turns[side, title, role] += 1
            row = self.pauses.setdefault((title, role), {})
            losses = self.losses.setdefault((title, role), {})
            for c, pause in pauses.items():
                if c.column:
                    row.setdefault((side, c.column), []).append(pause)
                for thing in c.may_lose:
                    losses.setdefault((side, f"{thing} lost"), []).append(thing in c.lost)
                self.errors.update(f"{side}, {title}, {role}: {c.column} got {e}" for e in c.errors)

    def add_checked(self, side: str, count: int) -> None:
        with self.lock:
            self.checked[side] += count

    def seconds(self, value: float) -> str:
        if value > self.limit_s - AFTER_S:
            return f"> {self.limit_s:g}"
        if value < 0.1:
            return f"{value:.3f}"
        return f"{value:.2f}" if value < 1 else f"{value:.1f}"

    def cell(self, pauses: list[float] | None) -> str:
        if not pauses:
            return "-"
        return f"{self.seconds(statistics.median(pauses))} / {self.seconds(max(pauses))}"

    def print_table(self) -> None:
        columns = list(dict.fromkeys(column for row in self.pauses.values() for column in row))
        counted = list(dict.fromkeys(column for row in self.losses.values() for column in row))
        lines, above = [], ""
        for (title, role), row in self.pauses.items():
            losses = [self.losses[title, role].get(column, []) for column in counted]
            lines.append(["" if title == above else title, role,
                          *(self.cell(row.get(column)) for column in columns),
                          *(f"{sum(lost):,} of {len(lost):,}" for lost in losses)])
            above = title
        print()
        print_markdown(["failure", "", *map(": ".join, columns + counted)], lines)
        print()
        for side, count in self.checked.items():
            turns = {n for (of, _, _), n in self.turns.items() if of == side}
            print(f"- {side}: {' or '.join(map(str, sorted(turns)))} turns. "
                  f"All {count:,} acknowledged writes are stored.")
        for error, count in self.errors.items():
            print(f"- {error} ({count} times).")
