#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Builds and runs the tests in rings, the cheapest first, and counts the results.

    tools/test.py [--build DIR] [--only WORD] [--quick] [--strict] RING...

A ring is one of
    gates      tools/tidy, tools/purity and tools/manpages --check, each after its self-test
    model      test/model/run, which checks the rules of elections with spin
    unit golden
               test/<ring>/**/*_test.c, each a cmocka program built with the sanitizers
    fuzz       fuzz/*.c with fuzz/corpus/<name>/, then new inputs for --time seconds (3) each
    sim        reeve-sim with sanitizers, once per line of test/seeds.txt: a seed and options
    lint       tools/lint, after its self-test
    e2e        pytest in test/e2e, with the programs in the build folder
    all        the above
or one that `all` does not include:
    sim-plain  sim without sanitizers
    sim-quick  a few seeds of each world, without sanitizers
    e2e-daily e2e-migrate
               two parts of e2e; the second has the folders that run most of Apache's servers
    e2e-long   e2e with the long tests, whose storms last --time seconds (60); --tests names some
    fuzz-long  every fuzzer for --time seconds (60)
    sim-long   reeve-sim with --seeds new seeds (100), or for --time seconds

--quick leaves out the unit tests that run many random histories. With --strict a skipped end-to-end
test fails, unless its reason begins with "does not apply".

A ring continues after a failure. It prints each failed test with the end of its output, and
<build>/test-logs has the whole output. A ring without files has no tests. A program that cannot be
built, crashes, times out or runs no test counts as one failed test. The last line is
`N passed, N failed, N skipped`, and the exit code is 0 only if nothing has failed. Above it each
skipped or failed test is named with its reason, except that long tests are only counted. A cmocka
test prints its reason before it calls skip().

If up to three end-to-end tests run into a timeout, they run once more, alone. Those that pass then
are printed as unsteady at the end of the run and do not fail it. Any other failure is final.

Test programs run in the top folder of the repository. REEVE_BUILD is the build folder. For e2e,
REEVE_BIN is the server and REEVE_CACHE a folder for downloads.
"""
import argparse
import concurrent.futures
import glob
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
import traceback
import xml.etree.ElementTree

TOP = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
PYTHON = "/usr/bin/python3"
RINGS = ["gates", "model", "unit", "golden", "fuzz", "sim", "lint", "e2e"]
MORE_RINGS = ["sim-plain", "sim-quick", "e2e-daily", "e2e-migrate", "e2e-long", "fuzz-long",
              "sim-long"]
MIGRATE = ["test/e2e/reeved/migrate", "test/e2e/broker/migrate", "test/e2e/broker/under_kafka"]

# The end-to-end tests mostly wait, and the other rings compute. So both run at the same time, and
# the others get what the end-to-end tests leave. Linux can give each session the same share of the
# processors, so the session needs the low priority, too.
BESIDE = ["sh", "-c", "echo 10 2>/dev/null >/proc/self/autogroup; exec nice -n 10 \"$@\"", "sh"]

# A report names this many callers of malloc and free. Keeping all of them takes a tenth of a test's
# time. A program that is repeated by hand shows all.
ASAN = "detect_leaks=1:abort_on_error=0:detect_stack_use_after_return=1:malloc_context_size=6"
# Compilers and linters touch much new memory, which is faster in huge pages.
HUGE_PAGES = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=16777216"}

# Timeouts in seconds.
BUILD_TIMEOUT = 900
PROGRAM_TIMEOUT = 300
SEED_TIMEOUT = 600
E2E_TIMEOUT = 2400
E2E_LONG_TIMEOUT = 7200
TEST_TIMEOUT = 500
LONG_TEST_TIMEOUT = 1800
TAIL_LINES = 40
# So many end-to-end tests may run into a timeout by chance in one run.
CHANCE_MOST = 3
# The number of seeds for each process of the simulator, and a phrase of its summary.
SIM_BLOCK = 20
SIM_TOTAL = "simulated hours"
# What --quick leaves out of the unit tests, and the seeds of sim-quick.
LONG_TESTS = re.compile(r"_(chaos|crash|net|search|sim|walk)_test\.c$")
QUICK_SEEDS = ["8", "3001 --servers 5", "2022 --guests 2 --servers 1", "1 --brokers 0",
               "2 --brokers 0", "1 --kraft", "1 --quorum", "1 --backups"]


class Result:
    """The counts of one ring. Failures are printed at once."""

    def __init__(self, ring):
        self.ring = ring
        self.passed = 0
        self.failed = 0
        self.skipped = 0
        self.failures = []

    def add(self, name, passed, failed, output, skipped=0):
        self.passed += passed
        self.failed += failed
        self.skipped += skipped
        if failed:
            show_end(f"--- FAILED: {self.ring}: {name}", output)
            # pytest marks the lines of the error. The logs of servers can push them out of the end.
            errors = re.findall(r"^E   +(\S.{0,300})", output, re.M)
            self.failures.append("\n    ".join([f"FAILED {self.ring}: {name}", *errors[:3]]))


class Runner:
    def __init__(self, args):
        self.args = args
        self.build = os.path.abspath(args.build)
        self.logs = os.path.abspath(args.logs or os.path.join(self.build, "test-logs"))
        self.jobs = os.cpu_count() or 1
        self.unsteady = {}  # cause -> ([test...], text of the failure)
        self.skips = []  # a line for each skipped test, with the reason
        self.beside = []  # what starts the programs beside the end-to-end tests
        self.running = set()
        os.makedirs(self.logs, exist_ok=True)
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, self.stop)

    def stop(self, number, _frame):
        """Ends at once, with all programs that run."""
        for proc in list(self.running):
            try:
                os.killpg(proc.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        os._exit(128 + number)

    # -- running programs -------------------------------------------------------------------------

    def run(self, name, argv, timeout, env=None):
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
    def wait(proc, timeout):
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

    def make(self, name, targets, extra=()):
        argv = ["make", "--no-print-directory", "-k", f"-j{self.jobs}", f"BUILD={self.args.build}",
                f"CC={self.args.cc}", f"CLANG={self.args.clang}", "WERROR=-Werror", *extra,
                *targets]
        return self.run(name, argv, BUILD_TIMEOUT, HUGE_PAGES)

    def built(self, result, targets):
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

    def each(self, work, items):
        """Runs work(item) for all items, one per processor at a time."""
        with concurrent.futures.ThreadPoolExecutor(self.jobs) as pool:
            return list(pool.map(work, items))

    def wanted(self, names):
        return sorted(n for n in names if not self.args.only or self.args.only in n)

    # -- rings ------------------------------------------------------------------------------------

    def ring_gates(self, result):
        lib = os.path.join(self.args.build, "rel", "lib")
        code, output = self.make("pure-archives", ["pure-archives"])
        if code != 0:
            result.add("build of the archives", 0, 1, errors_of(output))
        gates = [("tidy --self-test", ["tools/tidy", "--self-test"]),
                 ("tidy", ["tools/tidy"]),
                 ("purity --self-test", ["tools/purity", "--self-test"]),
                 ("manpages --self-test", ["tools/manpages", "--self-test"]),
                 ("manpages --check", ["tools/manpages", "--check"])]
        if code == 0:
            gates.append(("purity", ["tools/purity", lib]))

        def one(gate):
            name, argv = gate
            return name, *self.run(name, [PYTHON] + argv, PROGRAM_TIMEOUT)

        for name, code, output in self.each(one, gates):
            result.add(name, int(code == 0), int(code != 0), output)

    def ring_model(self, result):
        code, output = self.run("model", ["test/model/run"], BUILD_TIMEOUT)
        totals = re.findall(r"^(\d+) passed, (\d+) failed", output, re.M) or [(0, 1)]
        passed, failed = map(int, totals[-1])
        result.add("test/model/run", passed, failed or int(code != 0 or not passed), output)

    def ring_lint(self, result):
        for words in (["lint", "--self-test"], ["lint"]):
            argv = [PYTHON, "tools/lint", *words[1:]]
            code, output = self.run(" ".join(words), argv, BUILD_TIMEOUT, HUGE_PAGES)
            result.add(" ".join(words), int(code == 0), int(code != 0), output)

    def ring_cmocka(self, result):
        sources = self.wanted(glob.glob(f"test/{result.ring}/**/*_test.c", recursive=True))
        if self.args.quick:
            sources = [s for s in sources if not LONG_TESTS.search(s)]
        bins = self.built(result, [f"{self.args.build}/san/{s[:-2]}" for s in sources])

        def one(binary):
            name = os.path.relpath(binary, f"{self.args.build}/san/test/{result.ring}")
            argv = [*self.args.emulator, os.path.abspath(binary)]
            return name, *self.run(f"{result.ring}-{name}", argv,
                                   PROGRAM_TIMEOUT * (10 if self.args.emulator else 1))

        for name, code, output in self.each(one, bins):
            passed, failed, skipped = count_cmocka(code, output)
            result.add(name, passed, failed, output, skipped)
            self.skips += [f"SKIPPED {name}: {test}: {why}" for why, test in re.findall(
                r"^(.*)\n\[  SKIPPED \] (\w+)\n(?=\[ RUN|\[====)", output, re.M)]

    # The short ring always uses seed 1, so that its result does not depend on chance.
    def fuzz(self, result, seconds, seed):
        names = self.wanted(os.path.basename(f)[:-2] for f in glob.glob(TOP + "/fuzz/*.c"))
        bins = self.built(result, [f"{self.args.build}/fuzz/bin/{n}" for n in names])

        def one(binary):
            name = os.path.basename(binary)
            grown = os.path.join(self.build, "fuzz", "corpus", name)
            crash = os.path.join(self.build, "fuzz", f"crash-{name}-")
            os.makedirs(grown, exist_ok=True)
            known = os.path.join(TOP, "fuzz", "corpus", name)
            dictionary = os.path.join(TOP, "fuzz", "dict", name + ".dict")
            options = [f"-artifact_prefix={crash}", "-timeout=10", "-rss_limit_mb=1024",
                       f"-seed={seed}"]
            if os.path.isfile(dictionary):
                options.append(f"-dict={dictionary}")
            folders = [grown] + ([known] if os.path.isdir(known) else [])
            program = os.path.abspath(binary)
            code, output = self.run(f"fuzz-{name}-replay", [program, *options, "-runs=0", *folders],
                                    PROGRAM_TIMEOUT)
            if code == 0:
                code, output = self.run(
                    f"fuzz-{name}", [program, *options, f"-max_total_time={seconds}", *folders],
                    seconds + PROGRAM_TIMEOUT)
            return name, code, output

        for name, code, output in self.each(one, bins):
            result.add(name, int(code == 0), int(code != 0), output)

    def ring_fuzz(self, result):
        self.fuzz(result, self.args.time or 3, 1)

    def ring_fuzz_long(self, result):
        self.fuzz(result, self.args.time or 60, 0)

    def ring_sim(self, result):
        shipped = f"{self.args.build}/reeve-sim"
        is_quick = result.ring == "sim-quick"
        usual = f"{self.args.build}/san/reeve-sim" if result.ring == "sim" else shipped
        programs = sorted({shipped, usual})
        if self.built(result, programs) != programs:
            return
        with open(TOP + "/test/seeds.txt", encoding="utf-8") as file:
            seeds = QUICK_SEEDS if is_quick else file
            lines = [line.split("#")[0].split() for line in seeds]

        def one(words):
            name = "-".join(words)
            # Planted bugs test the checkers. That takes many seeds, and no sanitizer.
            program = os.path.abspath(shipped if "--plants" in words else usual)
            return name, *self.run("sim-" + name, [program, "--seed", *words], SEED_TIMEOUT)

        for name, code, output in self.each(one, [words for words in lines if words]):
            result.add("seed " + name, int(code == 0), int(code != 0), output)

    ring_sim_plain = ring_sim_quick = ring_sim

    def ring_sim_long(self, result):
        if not self.built(result, [f"{self.args.build}/reeve-sim"]):
            return
        program = os.path.join(self.build, "reeve-sim")
        start = time.monotonic()
        end = start + self.args.time if self.args.time else None
        want = self.args.seeds or (1 << 40 if end else 100)
        total = SimTotal()
        first = random.getrandbits(40)
        blocks = iter(range(first, first + want, SIM_BLOCK))

        def over():
            return (end is not None and time.monotonic() >= end) or result.failed >= 20

        def worker(_):
            while not over():
                with total.lock:
                    at = next(blocks, None)
                if at is None:
                    return
                last = min(at + SIM_BLOCK, first + want) - 1
                self.sim_block(result, program, at, last, total, over)

        self.each(worker, range(self.jobs))
        total.show(time.monotonic() - start)

    # Runs several seeds in one process. It continues after a failed seed. After an abort another
    # process runs the rest.
    def sim_block(self, result, program, at, last, total, over):
        while at <= last and not over():
            world = self.args.world
            code, output = self.run(f"sim-{at}", [program, *world, "--seeds", f"{at}..{last}"],
                                    SEED_TIMEOUT)
            begun = [int(n) for n in re.findall(r"^seed (\d+)$", output, re.M)]
            bad = {int(n) for n in re.findall(r"^seed (\d+) failed", output, re.M)}
            whole = SIM_TOTAL in output
            if not whole:  # the last seed that began has ended the process
                bad.add(begun[-1] if begun else at)
            with total.lock:
                total.add(output)
                result.passed += len(set(begun) - bad)
                for seed in sorted(bad):
                    command = " ".join(["reeve-sim", *world, "--seed", str(seed)])
                    result.add(f"seed {seed} ({command})", 0, 1, seed_output(output, seed))
            if code == 0:
                os.unlink(os.path.join(self.logs, f"sim-{at}.log"))
            at = last + 1 if whole else (begun[-1] if begun else at) + 1

    def ring_e2e(self, result):
        if not glob.glob(TOP + "/test/e2e/**/test_*.py", recursive=True):
            return
        code, output = self.make("e2e-build", ["all"])
        if code != 0:
            result.add("build of the programs", 0, 1, errors_of(output))
            return
        # The short tests wait for most of their time.
        is_busy = self.args.only or result.ring in ("e2e-long", "e2e-migrate")
        words = ["-n", str(self.jobs * (1 if is_busy else 3)), "-k", self.args.only or ""]
        parts = {"e2e-daily": ["test/e2e", *("--ignore=" + folder for folder in MIGRATE)],
                 "e2e-migrate": MIGRATE}
        words += parts.get(result.ring, self.args.tests)
        code, output, failures = self.pytest(result.ring, words)
        passed, failed, skipped = count_junit(os.path.join(self.logs, result.ring + ".xml"))
        if code == 1 and failures:
            result.add("pytest", passed, 0, "", skipped)
            self.judge(result, failures)
        else:
            result.add("pytest", passed, failed or int(code not in (0, 5)), output, skipped)
        for line in re.findall(r"^SKIPPED.*(?<!: long)$", output, re.M):
            self.skips.append(line)
            if self.args.strict and ": does not apply" not in line:
                result.add("a test cannot run here", 0, 1, line)
        if long := sum(map(int, re.findall(r"^SKIPPED \[(\d+)\].*: long$", output, re.M))):
            self.skips.append(f"SKIPPED [{long}] long tests: `make test-all` runs them")

    ring_e2e_long = ring_e2e_daily = ring_e2e_migrate = ring_e2e

    def pytest(self, name, words):
        """Returns (exit code, output, {test: failure}). test/e2e/conftest.py makes a failure."""
        is_long = name.startswith("e2e-long")
        report = os.path.join(self.logs, name + ".xml")
        failed = os.path.join(self.logs, name + ".failed")
        for path in (report, failed):
            if os.path.exists(path):
                os.unlink(path)
        argv = [PYTHON, "-m", "pytest", "-q", "-ra", "-p", "no:cacheprovider", "--rootdir=.",
                "-o", f"timeout={LONG_TEST_TIMEOUT if is_long else TEST_TIMEOUT}",
                "--durations=30", f"--junitxml={report}", *words]
        env = {"REEVE_BIN": os.path.join(self.build, "reeved"),
               "REEVE_CACHE": os.environ.get("REEVE_CACHE") or os.path.join(self.build, "cache"),
               "REEVE_E2E_FAILURES": failed,
               "PYTHONDONTWRITEBYTECODE": "1"}
        if is_long:
            env["REEVE_E2E_LONG"] = str(self.args.time or 60)
        code, output = self.run(name, argv, E2E_LONG_TIMEOUT if is_long else E2E_TIMEOUT, env)
        failures = {}
        if os.path.exists(failed):
            with open(failed, encoding="utf-8") as file:
                for failure in map(json.loads, file):
                    first = failures.setdefault(failure["test"], failure)
                    if first is not failure:  # the teardown has failed, too
                        first["is_timeout"] &= failure["is_timeout"]
                        first["text"] += "\n" + failure["text"]
        return code, output, failures

    def judge(self, result, failures):
        """Counts the failed tests. Those with a timeout first run once more, alone."""
        late = {test: f for test, f in failures.items() if f["is_timeout"]}
        if 0 < len({f["cause"] for f in late.values()}) <= CHANCE_MOST:
            code, _, second = self.pytest(result.ring + "-again", list(late))
            # Without a report of each test, nothing says that one has passed.
            if code == 0 or (code == 1 and second):
                failures = {t: f for t, f in failures.items() if t not in late} | second
        for test, f in late.items():
            if test not in failures:
                result.passed += 1
                self.unsteady.setdefault(f["cause"], ([], f["text"]))[0].append(test)
        for test, f in failures.items():
            result.add(test, 0, 1, f["text"])

    def rings(self, names):
        waiting = [name for name in names if name.startswith("e2e")]
        computing = [name for name in names if name not in waiting]
        if not waiting or not computing:
            return [self.ring(name) for name in names]
        self.make("programs", ["all"])  # so that the two threads never build the same file
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            self.beside = BESIDE
            beside = pool.map(self.ring, computing)
            return [*map(self.ring, waiting), *beside]

    def ring(self, name):
        result = Result(name)
        start = time.monotonic()
        method = {"unit": self.ring_cmocka, "golden": self.ring_cmocka}
        work = method.get(name) or getattr(self, "ring_" + name.replace("-", "_"))
        try:
            work(result)
        except Exception:  # this ring has failed, and the others still run
            result.add("the ring itself", 0, 1, traceback.format_exc())
        skipped = f", {result.skipped} skipped" if result.skipped else ""
        print(f"{name + ':':10} {result.passed} ok, {result.failed} bad{skipped}"
              f"  ({time.monotonic() - start:.1f} s)", flush=True)
        return result


class SimTotal:
    """The figures that the simulator prints, summed over its processes."""

    def __init__(self):
        self.lock = threading.Lock()
        self.counts = {}
        self.faults = {}
        self.reached = {}

    def add(self, output):
        for line in output.splitlines():
            if SIM_TOTAL in line:
                for n, what in re.findall(r"([\d.]+) ([a-z ]+)", line):
                    self.counts[what] = self.counts.get(what, 0) + float(n)
            elif line.startswith(("faults:", "reached:")):
                sums = self.faults if line.startswith("faults:") else self.reached
                for what, n in re.findall(r"(\S+) (\d+)", line):
                    sums[what] = sums.get(what, 0) + int(n)

    def show(self, seconds):
        if not self.counts:
            return
        for what, n in self.counts.items():
            text = f"{n:.1f}" if "hours" in what else f"{n:.0f}"
            print(f"    {what:18} {text:>12}   {n / seconds:10.2f} per second")
        for what, n in self.reached.items():
            print(f"    {what:22} {n:8}")
        print(f"    faults injected    {sum(self.faults.values()):12}")
        for what, n in sorted(self.faults.items(), key=lambda item: -item[1]):
            print(f"      {what:16} {n:12}")


def show_end(title, output):
    lines = output.rstrip().splitlines()
    more = [f"({len(lines) - TAIL_LINES} lines more in the log)"] if len(lines) > TAIL_LINES else []
    print("\n    ".join([title, *more, *lines[-TAIL_LINES:]]), flush=True)


def seed_output(output, seed):
    """The output of this seed."""
    at = output.find(f"seed {seed}\n")
    end = re.compile(r"^seed \d+$", re.M).search(output, at + len(f"seed {seed}\n"))
    return output[max(at, 0):end.start() if end else len(output)]


def errors_of(output):
    """The errors and warnings of a build, or its whole output if it has none."""
    lines = output.splitlines()
    bad = [i for i, line in enumerate(lines) if re.search(r"error:|undefined|\*\*\*", line)]
    keep = sorted({j for i in bad for j in range(i, min(i + 3, len(lines)))})
    return "\n".join(lines[i] for i in keep[:TAIL_LINES]) if keep else output


def count_cmocka(code, output):
    """(passed, failed, skipped) from the output and exit code of a cmocka program."""
    passed = len(re.findall(r"^\[       OK \] ", output, re.M))
    skipped, failed = (
        sum(int(n) for n in re.findall(rf"^\[  {word} \] (?:.*: )?(\d+) test\(s\)", output, re.M))
        for word in ("SKIPPED", "FAILED "))
    if failed == 0 and (code != 0 or passed + skipped == 0):
        failed = 1
    return passed, failed, skipped


def count_junit(path):
    try:
        suites = xml.etree.ElementTree.parse(path).getroot().iter("testsuite")
    except (OSError, xml.etree.ElementTree.ParseError):
        return 0, 1, 0
    tests = failed = skipped = 0
    for suite in suites:
        tests += int(suite.get("tests", 0))
        failed += int(suite.get("failures", 0)) + int(suite.get("errors", 0))
        skipped += int(suite.get("skipped", 0))
    return max(0, tests - failed - skipped), failed, skipped


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", default="build")
    parser.add_argument("--logs", help="another folder than BUILD/test-logs")
    parser.add_argument("--cc", default="cc")
    parser.add_argument("--clang", default="clang")
    parser.add_argument("--emulator", nargs=1, default=[], help="runs the unit and golden tests")
    parser.add_argument("--only", help="only tests whose path contains this word")
    parser.add_argument("--quick", action="store_true", help="leave out the long tests")
    parser.add_argument("--strict", action="store_true", help="a test that cannot run fails")
    parser.add_argument("--tests", nargs="+", default=["test/e2e"], help="files or tests for e2e")
    parser.add_argument("--time", type=int, help="seconds for each fuzzer, storm or sim-long")
    parser.add_argument("--seeds", type=int, help="how many seeds sim-long tries")
    parser.add_argument("--brokers", action="store_const", dest="world", const=["--brokers", "0"],
                        default=[], help="sim-long runs Kafka clusters")
    parser.add_argument("--kraft", action="store_const", dest="world", const=["--kraft"],
                        help="sim-long runs brokers under a model of Kafka's controllers")
    parser.add_argument("--tiered", action="store_const", dest="world", const=["--tiered"],
                        help="sim-long runs Kafka clusters with tiered storage")
    parser.add_argument("--linked", action="store_const", dest="world", const=["--linked"],
                        help="sim-long runs two Kafka clusters with a link")
    parser.add_argument("--quorum", action="store_const", dest="world", const=["--quorum"],
                        help="sim-long runs the controllers of process.roles alone")
    parser.add_argument("--backups", action="store_const", dest="world", const=["--backups"],
                        help="sim-long runs backups and restores")
    parser.add_argument("rings", nargs="+", choices=RINGS + MORE_RINGS + ["all"], metavar="RING")
    args = parser.parse_args()
    os.chdir(TOP)
    if shutil.which("make") is None:
        sys.exit("make is not installed")
    runner = Runner(args)
    rings = [r for name in args.rings for r in (RINGS if name == "all" else [name])]
    results = runner.rings(rings)
    passed = sum(r.passed for r in results)
    failed = sum(r.failed for r in results)
    for tests, text in runner.unsteady.values():
        show_end("--- UNSTEADY: timed out, and passed when run alone: " + " ".join(tests), text)
    for line in [*runner.skips, *(f for r in results for f in r.failures)]:
        print(line)
    print(f"{passed} passed, {failed} failed, {sum(r.skipped for r in results)} skipped")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
