# SPDX-License-Identifier: Apache-2.0
"""Builds and starts programs for tools/test.py, with a timeout and a log for each."""
import argparse
import concurrent.futures
import os
import re
import signal
import subprocess
from collections.abc import Callable, Iterable, Sequence

TOP = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
PYTHON = "/usr/bin/python3"
# A report names this many callers of malloc and free. Keeping all of them takes a tenth of a test's
# time. A program that is repeated by hand shows all.
ASAN = "detect_leaks=1:abort_on_error=0:detect_stack_use_after_return=1:malloc_context_size=6"
# Compilers and linters touch much new memory, which is faster in huge pages.
HUGE_PAGES = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=16777216"}
BUILD_TIMEOUT = 3600
TAIL_LINES = 40


class Result:
    """The counts of one ring. Failures are printed at once."""

    def __init__(self, ring: str):
        self.ring = ring
        self.passed = 0
        self.failed = 0
        self.skipped = 0
        self.failures: list[str] = []

    def add(self, name: str, passed: int, failed: int, output: str, skipped: int = 0) -> None:
        self.passed += passed
        self.failed += failed
        self.skipped += skipped
        if failed:
            show_end(f"--- FAILED: {self.ring}: {name}", output)
            # pytest marks the lines of the error. The logs of servers can push them out of the end.
            errors = re.findall(r"^E   +(\S.{0,300})", output, re.MULTILINE)
            # A cmocka program names the place of a failed check, or has died in its last lines.
            errors = errors or re.findall(r"^\[   LINE   \] --- (.*)", output, re.MULTILINE)
            errors = errors or [line[:300] for line in output.strip().splitlines()[-3:]]
            self.failures.append("\n    ".join([f"FAILED {self.ring}: {name}", *errors[:3]]))


class Runner:
    def __init__(self, args: argparse.Namespace):
        self.args = args
        self.build = os.path.abspath(args.build)
        self.logs = os.path.abspath(args.logs or os.path.join(self.build, "test-logs"))
        self.jobs = len(os.sched_getaffinity(0))
        self.unsteady: dict[str, tuple[list[str], str]] = {}  # the tests and text of each cause
        self.skips: list[str] = []  # a line for each skipped test, with the reason
        self.beside: list[str] = []  # what starts the programs beside the end-to-end tests
        self.running: set[subprocess.Popen] = set()
        os.makedirs(self.logs, exist_ok=True)
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, self.stop)

    def stop(self, number: int, _frame: object) -> None:
        """Ends at once, with all programs that run."""
        for proc in list(self.running):
            try:
                os.killpg(proc.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        os._exit(128 + number)

    def run(self, name: str, argv: list[str], timeout: int,
            env: dict[str, str] | None = None) -> tuple[int, str]:
        """Returns (exit code, output). A program that exceeds the timeout is ended."""
        full = dict(os.environ)
        for key in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL"):
            full.pop(key, None)
        full.update({
            "REEVE_BUILD": self.build,
            "ASAN_OPTIONS": ASAN,
            "UBSAN_OPTIONS": "print_stacktrace=1:halt_on_error=1",
        })
        full.update(env or {})
        if self.beside and not name.startswith("e2e"):
            argv, timeout = [*self.beside, *argv], timeout * 2
        path = os.path.join(self.logs, re.sub(r"[^A-Za-z0-9_.-]+", "_", name) + ".log")
        with open(path, "wb") as log:
            try:
                proc = subprocess.Popen(argv, cwd=TOP, env=full, stdin=subprocess.DEVNULL,
                                        stdout=log, stderr=subprocess.STDOUT,
                                        start_new_session=True)
            except OSError as why:
                return 127, f"cannot start {argv[0]}: {why}"
            self.running.add(proc)
            code, note = self.wait(proc, timeout)
            self.running.discard(proc)
        with open(path, "rb") as log:
            return code, log.read().decode("utf-8", "replace") + note

    @staticmethod
    def wait(proc: subprocess.Popen, timeout: int) -> tuple[int, str]:
        """Waits for the end. After the timeout the process group gets SIGINT, then SIGKILL."""
        note = ""
        try:
            return proc.wait(timeout), note
        except subprocess.TimeoutExpired:
            note = f"\nran longer than {timeout} s and was stopped"
        for sig, grace in ((signal.SIGINT, 20), (signal.SIGKILL, 20)):
            try:
                os.killpg(proc.pid, sig)
                proc.wait(grace)
            except (subprocess.TimeoutExpired, ProcessLookupError):
                continue
        try:
            os.killpg(proc.pid, signal.SIGKILL)  # remaining children
        except ProcessLookupError:
            pass
        return proc.returncode or 124, note

    def make(self, name: str, targets: list[str], extra: Sequence[str] = ()) -> tuple[int, str]:
        argv = ["make", "--no-print-directory", "-k", f"-j{self.jobs}", f"BUILD={self.args.build}",
                f"CC={self.args.cc}", f"CLANG={self.args.clang}", "WERROR=-Werror", *extra,
                *targets]
        return self.run(name, argv, BUILD_TIMEOUT, HUGE_PAGES)

    def built(self, result: Result, targets: list[str]) -> list[str]:
        """Builds the targets and returns those that are up to date. The others count as failed, so
        that an old program is never tested instead of a new one."""
        if not targets:
            return []
        code, output = self.make(result.ring + "-build", targets)
        if code == 0:
            return targets
        code, left = self.make("make-n", targets, ["-n"])
        good = [t for t in targets if code == 0 and f"{t.removeprefix('./')}\n" not in left]
        bad = [os.path.relpath(t, self.args.build) for t in targets if t not in good]
        result.add("build of " + " ".join(bad), 0, max(1, len(bad)), errors_of(output))
        return good

    def each(self, work: Callable, items: Iterable) -> list:
        """Runs work(item) for all items, one per processor at a time."""
        with concurrent.futures.ThreadPoolExecutor(self.jobs) as pool:
            return list(pool.map(work, items))


def show_end(title: str, output: str) -> None:
    lines = output.rstrip().splitlines()
    more = [f"({len(lines) - TAIL_LINES} lines more in the log)"] if len(lines) > TAIL_LINES else []
    print("\n    ".join([title, *more, *lines[-TAIL_LINES:]]), flush=True)


def errors_of(output: str) -> str:
    """The errors and warnings of a build, or its whole output if it has none."""
    lines = output.splitlines()
    bad = [i for i, line in enumerate(lines) if re.search(r"error:|undefined|\*\*\*", line)]
    keep = sorted({j for i in bad for j in range(i, min(i + 3, len(lines)))})
    return "\n".join(lines[i] for i in keep[:TAIL_LINES]) if keep else output
