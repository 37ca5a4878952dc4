#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Builds and runs the tests in rings, the cheapest first, and counts the results.

    tools/test.py [--build DIR] [--only WORD] [--quick] [--strict] RING...

A ring is one of
    gates      tools/tidy, tools/purity and tools/manpages --check, each after its self-test,
               and tools/plants --check
    model      test/model/run, which checks the rules of elections with spin
    unit golden
               test/<ring>/**/*_test.c, each a cmocka program built with the sanitizers
    fuzz       fuzz/*.c with fuzz/corpus/<name>/; with --time also new inputs for so many seconds
    sim        reeve-sim with sanitizers, once per line of test/seeds.txt
    lint       tools/lint, after its self-test
    e2e        pytest in test/e2e, with the programs in the build folder
    all        the above
or one that `all` does not include:
    unit-plain golden-plain
               unit and golden without sanitizers, on the archives of the shipped programs
    corpora    fuzz without libFuzzer, on the archives of the unit tests
    lint-changed
               lint, but clang-tidy checks only the files that differ from lint's commit in
               test/used-by.txt
    sim-quick sim-ci sim-release
               the gates of tools/seeds; sim-plain is another name of sim-ci
    e2e-journeys e2e-ci e2e-ci-heavy e2e-asan e2e-daily e2e-migrate
               the sections of test/e2e/selections.txt
    e2e-long   e2e with the long tests, whose storms last --time seconds (60); --tests names some
    fuzz-long  every fuzzer with new inputs for --time seconds (60)

--quick leaves out the unit tests that run many random histories. With --strict a skipped end-to-end
test fails.

A ring continues after a failure. It prints each failed test with the end of its output, and
<build>/test-logs has the whole output. A ring without files has no tests. A program that cannot be
built, crashes, times out or runs no test counts as one failed test. The last line is
`N passed, N failed, N skipped`, and the exit code is 0 only if nothing has failed. Above it each
skipped or failed test is named with its reason. A cmocka test prints its reason before it calls
skip().

If up to three end-to-end tests run into a timeout, they run once more, alone. Those that pass then
are printed as unsteady at the end of the run and do not fail it. Any other failure is final. The
logs of their servers are kept in <build>/test-logs/<ring>.

Test programs run in the top folder of the repository. REEVE_BUILD is the build folder. For e2e,
REEVE_BIN is the server and REEVE_CACHE a folder for downloads.
"""
import argparse
import concurrent.futures
import glob
import os
import re
import shutil
import sys
import time
import traceback

import rings_e2e
from rings_runner import BUILD_TIMEOUT, HUGE_PAGES, PYTHON, TOP, Result, Runner, errors_of, show_end

RINGS = ["gates", "model", "unit", "golden", "fuzz", "sim", "lint", "e2e"]
# The gate of tools/seeds that each ring runs.
SEED_GATES = {"sim": "listed", "sim-quick": "quick", "sim-ci": "ci", "sim-plain": "ci",
              "sim-release": "release"}
MORE_RINGS = ["unit-plain", "golden-plain", "corpora", "fuzz-long", "lint-changed",
              *SEED_GATES, *rings_e2e.KINDS]

# The end-to-end tests mostly wait, and the other rings compute. So both run at the same time, and
# the others get what the end-to-end tests leave. Linux can give each session the same share of the
# processors, so the session needs the low priority, too.
BESIDE = ["sh", "-c", "echo 10 2>/dev/null >/proc/self/autogroup; exec nice -n 10 \"$@\"", "sh"]

# Timeouts in seconds.
PROGRAM_TIMEOUT = 300
TOOL_TIMEOUT = 7200
# What --quick leaves out of the unit tests.
LONG_TESTS = re.compile(r"_(chaos|crash|net|search|sim|walk)_test\.c$")


class Rings(Runner):
    def wanted(self, names):
        return sorted(n for n in names if not self.args.only or self.args.only in n)

    def ring_gates(self, result):
        lib = os.path.join(self.args.build, "rel", "lib")
        code, output = self.make("pure-archives", ["pure-archives"])
        if code != 0:
            result.add("build of the archives", 0, 1, errors_of(output))
        gates = [("tidy --self-test", ["tools/tidy", "--self-test"]),
                 ("tidy", ["tools/tidy"]),
                 ("purity --self-test", ["tools/purity", "--self-test"]),
                 ("manpages --self-test", ["tools/manpages", "--self-test"]),
                 ("manpages --check", ["tools/manpages", "--check"]),
                 ("plants --check", ["tools/plants", "--check"])]
        if code == 0:
            gates.append(("purity", ["tools/purity", lib]))

        def one(gate):
            name, argv = gate
            return name, *self.run(name, [PYTHON] + argv, PROGRAM_TIMEOUT)

        for name, code, output in self.each(one, gates):
            result.add(name, int(code == 0), int(code != 0), output)

    def counted(self, result, argv):
        """Runs a tool that prints its own totals, and returns its output."""
        code, output = self.run(result.ring, argv, TOOL_TIMEOUT)
        totals = re.findall(r"^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?", output, re.M)
        passed, failed, skipped = (int(n or 0) for n in (totals or [(0, 1, 0)])[-1])
        result.add(" ".join(argv), passed, failed or int(code != 0 or not passed), output, skipped)
        return output

    def ring_model(self, result):
        self.counted(result, ["test/model/run"])

    def ring_lint(self, result):
        options = ["--changed"] if result.ring == "lint-changed" else []
        for words in (["lint", "--self-test"], ["lint", *options]):
            argv = [PYTHON, "tools/lint", *words[1:]]
            code, output = self.run(" ".join(words), argv, BUILD_TIMEOUT, HUGE_PAGES)
            result.add(" ".join(words), int(code == 0), int(code != 0), output)

    def ring_unit(self, result):
        folder, _, plain = result.ring.partition("-")
        home = f"{self.args.build}/{'rel' if plain else 'san'}"
        sources = self.wanted(glob.glob(f"test/{folder}/**/*_test.c", recursive=True))
        if self.args.quick:
            sources = [s for s in sources if not LONG_TESTS.search(s)]
        if plain:  # these would judge pauses of 100 ms, which needs an idle machine
            sources = [s for s in sources if not s.endswith("_search_test.c")]
        sources.sort(key=lambda s: not LONG_TESTS.search(s))  # so that no long one is left over
        bins = self.built(result, [f"{home}/{s[:-2]}" for s in sources])

        def one(binary):
            name = os.path.relpath(binary, f"{home}/test/{folder}")
            argv = [*self.args.emulator, os.path.abspath(binary)]
            return name, *self.run(f"{result.ring}-{name}", argv,
                                   PROGRAM_TIMEOUT * (10 if self.args.emulator else 1))

        for name, code, output in self.each(one, bins):
            passed, failed, skipped = count_cmocka(code, output)
            result.add(name, passed, failed, output, skipped)
            self.skips += [f"SKIPPED {name}: {test}: {why}" for why, test in re.findall(
                r"^(.*)\n\[  SKIPPED \] (\w+)\n(?=\[ RUN|\[====)", output, re.M)]

    ring_golden = ring_unit

    def fuzzers(self, result, folder):
        names = self.wanted(os.path.basename(f)[:-2] for f in glob.glob("fuzz/*.c"))
        return self.built(result, [f"{self.args.build}/{folder}/{name}" for name in names])

    def ring_corpora(self, result):
        def one(binary):
            name = os.path.basename(binary)
            inputs = sorted(glob.glob(f"fuzz/corpus/{name}/*"))
            return name, *self.run(f"corpus-{name}", [binary, *inputs], PROGRAM_TIMEOUT)

        for name, code, output in self.each(one, self.fuzzers(result, "san/fuzz")):
            result.add(name, int(code == 0), int(code != 0), output)

    def ring_fuzz(self, result):
        seconds = self.args.time or (60 if result.ring == "fuzz-long" else 0)
        bins = self.fuzzers(result, "fuzz/bin")

        def one(binary):
            name = os.path.basename(binary)
            grown = os.path.join(self.build, "fuzz", "corpus", name)
            crash = os.path.join(self.build, "fuzz", f"crash-{name}-")
            os.makedirs(grown, exist_ok=True)
            known = os.path.join(TOP, "fuzz", "corpus", name)
            dictionary = os.path.join(TOP, "fuzz", "dict", name + ".dict")
            options = [f"-artifact_prefix={crash}", "-timeout=10", "-rss_limit_mb=1024"]
            if os.path.isfile(dictionary):
                options.append(f"-dict={dictionary}")
            folders = [known] if os.path.isdir(known) else []
            program = os.path.abspath(binary)
            code, output = self.run(
                f"fuzz-{name}-replay", [program, *options, "-seed=1", "-runs=0", *folders],
                PROGRAM_TIMEOUT)
            if code == 0 and seconds:
                code, output = self.run(
                    f"fuzz-{name}",
                    [program, *options, f"-max_total_time={seconds}", grown, *folders],
                    seconds + PROGRAM_TIMEOUT)
            return name, code, output

        for name, code, output in self.each(one, bins):
            result.add(name, int(code == 0), int(code != 0), output)

    def ring_sim(self, result):
        gate = SEED_GATES[result.ring]
        programs = [f"{self.args.build}/reeve-sim"]
        if gate != "quick":
            programs.append(f"{self.args.build}/san/reeve-sim")
        if self.built(result, programs) == programs:
            output = self.counted(result, ["tools/seeds", "--build", self.args.build, "gate", gate])
            if not result.failed:  # the seeds and excuses of each world, without the totals
                print(output.rstrip().rpartition("\n")[0], flush=True)

    def ring_e2e(self, result):
        rings_e2e.EndToEnd(self, result).run()

    def rings(self, names):
        waiting = [name for name in names if name.startswith("e2e")]
        computing = [name for name in names if name not in waiting]
        if not waiting or not computing:
            return [self.ring(name) for name in names]
        # The two threads must never build the same file.
        self.make("programs", [rings_e2e.KINDS[name].target for name in waiting])
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            # The journeys need no priority, and on a busy machine the rest would starve.
            self.beside = [] if waiting == ["e2e-journeys"] else BESIDE
            beside = pool.map(self.ring, computing)
            results = list(map(self.ring, waiting))
            self.beside = []
            return [*results, *beside]

    def ring(self, name):
        result = Result(name)
        start = time.monotonic()
        work = getattr(self, "ring_" + name.partition("-")[0])
        try:
            work(result)
        except Exception:  # this ring has failed, and the others still run
            result.add("the ring itself", 0, 1, traceback.format_exc())
        skipped = f", {result.skipped} skipped" if result.skipped else ""
        print(f"{name + ':':13} {result.passed} ok, {result.failed} bad{skipped}"
              f"  ({time.monotonic() - start:.1f} s)", flush=True)
        return result


def count_cmocka(code, output):
    """(passed, failed, skipped) from the output and exit code of a cmocka program."""
    passed = len(re.findall(r"^\[       OK \] ", output, re.M))
    skipped, failed = (
        sum(int(n) for n in re.findall(rf"^\[  {word} \] (?:.*: )?(\d+) test\(s\)", output, re.M))
        for word in ("SKIPPED", "FAILED "))
    if failed == 0 and (code != 0 or passed + skipped == 0):
        failed = 1
    return passed, failed, skipped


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
    parser.add_argument("--workers", type=int, help="how many end-to-end tests run at a time")
    parser.add_argument("--time", type=int, help="seconds for each fuzzer or storm")
    parser.add_argument("rings", nargs="+", choices=RINGS + MORE_RINGS + ["all"], metavar="RING")
    args = parser.parse_args()
    os.chdir(TOP)
    if shutil.which("make") is None:
        sys.exit("make is not installed")
    runner = Rings(args)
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
