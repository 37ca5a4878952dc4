# SPDX-License-Identifier: Apache-2.0
"""Tells timeouts from wrong results. A busy machine explains only a timeout, so no other failure
gets a second try."""
import contextlib
import gc
import itertools
import queue
import signal
import subprocess
import threading
import time

import pytest

CRASHES = {-signal.SIGABRT, -signal.SIGBUS, -signal.SIGFPE, -signal.SIGILL, -signal.SIGSEGV}


class Timeout(AssertionError):
    """Something has not happened in time."""


class WrongResult(AssertionError):
    """A wait for the final state has ended with another state."""


@contextlib.contextmanager
def limit(applies=True):
    """For an assertion about a measured time or rate, or about a program whose wait has expired."""
    try:
        yield
    except AssertionError as why:
        if not applies:
            raise
        raise Timeout(str(why)) from why


@contextlib.contextmanager
def margin(margin_s):
    """For a promise that holds only if processes wake up within margin_s. A failed assertion is a
    timeout only if this process has measured such a stall meanwhile."""
    step_s, over, times = margin_s / 10, threading.Event(), [time.monotonic()]

    def tick():
        while not over.wait(step_s):
            times.append(time.monotonic())

    threading.Thread(target=tick, daemon=True).start()
    try:
        yield
    except AssertionError as why:
        seen = [*times, time.monotonic()]
        stall_s = max(end - begin for begin, end in itertools.pairwise(seen))
        if stall_s < margin_s:
            raise
        raise Timeout(f"a stall of {stall_s:.3f} s, with a margin of {margin_s} s") from why
    finally:
        over.set()


@contextlib.contextmanager
def verdict():
    """For waits until stored data are right, after all faults and loads. It is also a decorator."""
    try:
        yield
    except Timeout as why:
        raise WrongResult(str(why)) from why


def is_timeout(error):
    if isinstance(error, WrongResult):
        return False
    earlier = error.__context__
    if error.__suppress_context__ and not isinstance(error, Timeout):  # it only adds a message
        return is_timeout(error.__cause__ or earlier) if error.__cause__ or earlier else False
    if isinstance(earlier, AssertionError) and not error.__cause__ and not is_timeout(earlier):
        return False  # the cleanup after a wrong result
    return (isinstance(error, (Timeout, TimeoutError, subprocess.TimeoutExpired, queue.Empty)) or
            type(error).__name__ == "KazooTimeoutError" or
            (isinstance(error, pytest.fail.Exception) and str(error).startswith("Timeout >")))


def raise_any(errors):
    """Reports several errors as one, which is a timeout only if each of them is."""
    if errors:
        kind = Timeout if all(map(is_timeout, errors)) else AssertionError
        raise kind("\n".join(map(str, errors)))


def deserves_second_try(error):
    """A wait for a program that has crashed does not."""
    children = (x for x in gc.get_objects() if type(x) is subprocess.Popen)
    return is_timeout(error) and not any(x.pid and x.poll() in CRASHES for x in children)
