# SPDX-License-Identifier: Apache-2.0
"""Runs the simulator on all cores.

Each seed has a process of its own. So an abort, a hang or a leak belongs to exactly one seed, and
the command that has failed is the command that repeats the failure.
"""
import contextlib
import os
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)
SANITIZERS = {"ASAN_OPTIONS": "detect_stack_use_after_return=1:malloc_context_size=6",
              "UBSAN_OPTIONS": "print_stacktrace=1"}


class Job(NamedTuple):
    row: str  # of the summary
    command: str  # begins with the program's path in the build folder


class Outcome(NamedTuple):
    job: Job
    has_passed: bool
    output: str
    cpu_s: float


class Pool:
    def __init__(self, build: Path, size: int, timeout_s: int) -> None:
        self.build, self.size, self.timeout_s = build, size, timeout_s
        self.running: dict[int, tuple[Job, int]] = {}  # by process: the job and its output
        self.stopped_by = 0
        for number in STOP_SIGNALS:
            signal.signal(number, self.stop)

    def stop(self, number: int, _frame: object = None) -> None:
        self.stopped_by = number
        for pid in self.running:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def start(self, job: Job) -> None:
        log = os.memfd_create("output")
        program, *options = job.command.split()
        if pid := os.fork():
            self.running[pid] = job, log
            if self.stopped_by:  # the signal came before the process was listed
                self.stop(self.stopped_by)
            return
        try:
            # Ctrl-C reaches the whole process group, and must not look like a crash of a seed.
            for number in STOP_SIGNALS:
                signal.signal(number, signal.SIG_IGN)
            signal.alarm(self.timeout_s)
            os.dup2(log, 1)
            os.dup2(log, 2)
            path = f"{self.build}/{program}"
            os.execve(path, [path, *options], SANITIZERS | dict(os.environ))
        except OSError as why:
            os.write(2, f"{why}\n".encode())
        finally:
            os._exit(127)

    def wait(self) -> Outcome:
        pid, status, usage = os.wait3(0)
        job, log = self.running.pop(pid)
        with open(log, "rb") as file:
            file.seek(0)
            output = file.read().decode(errors="replace")
        code = os.waitstatus_to_exitcode(status)
        if code == -signal.SIGALRM:
            output += f"The simulator ran longer than {self.timeout_s} s and was stopped.\n"
        elif code < 0:
            output += f"The simulator ended with {signal.Signals(-code).name}.\n"
        return Outcome(job, code == 0, output, usage.ru_utime + usage.ru_stime)

    def run(self, jobs: Iterator[Job]) -> Iterator[Outcome]:
        """Takes a job only when a core is free. A job that a signal interrupts has no outcome."""
        while True:
            if len(self.running) < self.size and not self.stopped_by and (job := next(jobs, None)):
                self.start(job)
            elif not self.running:
                return
            elif (outcome := self.wait()) and not self.stopped_by:
                yield outcome
