# SPDX-License-Identifier: Apache-2.0
"""The row `matrix`: each fault at each role on fast and slow disks, for reeved and for ZooKeeper.

A cell mostly waits, so many run at once. Each has a process with its own network and mounts, which
vanish with it. Only one cell starts its servers at a time, because that takes most of the CPU time.
"""
import argparse
import asyncio
import fcntl
import fnmatch
import json
import multiprocessing.connection
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

import brokers
import matrix_table
import program
from common import print_markdown, say
from matrix_cell import Cell
from matrix_faults import FAULTS, SIDS, SYNC_S, Servers
from matrix_table import SIDES, Cells, Outcome
from servers import LIBC, PR_SET_PDEATHSIG

NAMES = [f"{fault}.{role}.{disks}" for fault in FAULTS for role in SIDS for disks in SYNC_S]
AT_ONCE = {"apache": 9, "reeve": 18}
CLONE_NEWNS = 0x20000


def matching(pattern: str) -> list[str]:
    if names := [name for name in NAMES if fnmatch.fnmatch(f".{name}.", f"*.{pattern}.*")]:
        return names
    raise argparse.ArgumentTypeError(f"no cell matches {pattern}")


def saved_cells(path: str) -> Cells:
    try:
        cells = json.loads(Path(path).read_text())
    except (OSError, ValueError) as why:
        raise argparse.ArgumentTypeError(f"cannot read {path}: {why}") from why
    if not isinstance(cells, dict) or not cells.keys() <= set(NAMES):
        raise argparse.ArgumentTypeError(f"{path} was not written by --save")
    return cells


def add_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group(
        "the row matrix", "A cell is FAULT.ROLE.DISKS, of "
        f"{', '.join(FAULTS)}; {', '.join(SIDS)}; {', '.join(SYNC_S)}.").add_argument
    add("--cells", nargs="+", type=matching, default=[NAMES], metavar="PART",
        help="such as kill, leader.slow or 'stall.*.fast' (all)")
    add("--sides", nargs="*", choices=SIDES, default=SIDES, help="to measure (both)")
    add("--save", type=Path, metavar="FILE", help="write the results as JSON")
    add("--load", nargs="+", type=saved_cells, default=[], metavar="FILE",
        help="saved results, for the sides that are not measured")
    add("--seed", type=int, default=1, help="of the clients' choices (1)")
    add("--at-once", type=int, metavar="N",
        help="cells ({apache} of ZooKeeper, {reeve} of Reeve)".format(**AT_ONCE))
    add("--tries", type=int, default=3, help="of a cell that a busy machine disturbs (3)")
    add("--compact", action="store_true", help="print a shorter table")


def mount_memory(path: str) -> None:
    subprocess.run(["mount", "-t", "tmpfs", "none", path], check=True)


def isolate() -> None:
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    for number in signal.SIGTERM, signal.SIGINT:
        signal.signal(number, signal.SIG_DFL)
    program.leave_the_network()
    if LIBC.unshare(CLONE_NEWNS):
        raise OSError("cannot make a mount namespace")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    mount_memory("/run/netns")


async def start_cell(top: Path, name: str, side: str, seed: int) -> Cell:
    servers = Servers(str(top / name / side), side, str(top / "slow_sync.so"))
    cell = Cell(name, servers, seed)
    for m in servers:
        # Cells do not share a disk, and reeved uses no direct writes, which would bypass the delay.
        mount_memory(m.data_dir)
    if cell.fault.has_proxies:
        await servers.add_proxies()
    await asyncio.to_thread(servers.start, SIDS["leader"])
    await asyncio.wait_for(cell.connect(), 60)
    if archive := servers[SIDS["leader"]].archive:
        archive.on_started()
    return cell


async def run_cell(top: Path, name: str, side: str, seed: int) -> None:
    fcntl.flock(starting := os.open(top, os.O_RDONLY), fcntl.LOCK_EX)
    cell = await start_cell(top, name, side, seed)
    os.close(starting)
    try:
        (top / name / side / "outcome.json").write_text(json.dumps(await cell.measure()))
    finally:
        cell.servers.kill()
        wall = time.time() - time.monotonic()
        (top / name / side / "clients.log").write_text("".join(
            f"{time.strftime('%T', time.localtime(wall + at))}.{int((wall + at) % 1 * 1000):03} "
            f"{at - cell.begin:6.2f} {text}\n" for at, text in cell.events))


def cell_main(top: Path, name: str, side: str, seed: int) -> None:
    isolate()
    asyncio.run(run_cell(top, name, side, seed))


class Matrix:
    def __init__(self, options: argparse.Namespace, folder: str):
        self.options, self.top = options, Path(folder, "matrix")
        self.names = [name for name in NAMES if any(name in some for some in options.cells)]
        self.cells: Cells = {name: {} for name in NAMES}
        for saved in options.load:
            for name, cell in saved.items():
                self.cells[name] |= cell

    def save(self) -> None:
        if self.options.save:
            self.options.save.write_text(json.dumps(self.cells, indent=1) + "\n")

    def collect(self, name: str, side: str) -> Outcome:
        file = self.top / name / side / "outcome.json"
        outcome = self.cells[name][side] = json.loads(file.read_text()) if file.exists() else {}
        say(f"{side} {name}: {matrix_table.verdict(self.cells[name])}")
        self.save()
        return outcome

    def measure_side(self, side: str) -> None:
        """Only a disturbance repeats a cell. A second try after a bad result would favour Reeve."""
        todo = [(name, 1) for name in self.names]
        running: dict[int, tuple[multiprocessing.process.BaseProcess, str, int]] = {}
        while todo or running:
            while todo and len(running) < max(1, self.options.at_once or AT_ONCE[side]):
                name, tries = todo.pop(0)
                shutil.rmtree(self.top / name / side, ignore_errors=True)
                child = multiprocessing.get_context("fork").Process(
                    target=cell_main, args=(self.top, name, side, self.options.seed),
                    name=f"{side} {name}", daemon=True)
                child.start()
                running[child.sentinel] = child, name, tries
            ended = multiprocessing.connection.wait(list(running))
            for process, name, tries in [running.pop(s) for s in list(running) if s in ended]:
                process.join()
                outcome = self.collect(name, side)
                if outcome and matrix_table.is_disturbed(outcome) and tries < self.options.tries:
                    todo.append((name, tries + 1))

    def run(self) -> bool:
        """Returns whether no cell has failed. The logs of the others are removed."""
        self.save()
        self.top.mkdir()
        brokers.preloading("slow_sync", self.top)
        for side in ["reeve"] if self.options.alone else self.options.sides:
            self.measure_side(side)
        cells = {name: self.cells[name] for name in self.names}
        failed = [name for name, cell in cells.items() if matrix_table.objections(cell)]
        for name in cells.keys() - failed:
            shutil.rmtree(self.top / name, ignore_errors=True)
        print("\nZooKeeper 3.9.6 / Reeve. Times are in seconds. "
              f"With a +, that side had not recovered after {matrix_table.LIMIT_S} s.\n")
        table = matrix_table.compact_table if self.options.compact else matrix_table.full_table
        print_markdown(*table(cells))
        print(f"\n{len(failed)} of {len(cells)} cells fail.")
        for name in failed if self.options.compact else ():
            print(f"- {name}: {', '.join(matrix_table.objections(cells[name]))}")
        return not failed
