# SPDX-License-Identifier: Apache-2.0
"""The rings of tools/test.py that run pytest, and the second try after a timeout."""
import dataclasses
import json
import os
import re
import shutil
import tempfile
import xml.etree.ElementTree
from pathlib import Path

from rings_runner import ASAN, PYTHON, Result, Runner, errors_of

# Timeouts in seconds.
RUN_TIMEOUT = 2400
LONG_RUN_TIMEOUT = 7200
TEST_TIMEOUT = 500
LONG_TEST_TIMEOUT = 1800
# So many tests may run into a timeout by chance in one run.
CHANCE_MOST = 3
# `make test` does not install these, so its tests fail if they start one where it is installed.
HEAVY = ("java", "javac", "keytool", "mvn", "chromium", "chromedriver", "krb5kdc", "kdb5_util",
         "kinit", "prometheus", "promtool", "cmake", "strace", "jq", "ip", "ps", "xz", "openssl")


@dataclasses.dataclass
class Kind:
    selection: str = ""  # a section of test/e2e/selections.txt
    target: str = "all"  # of make
    workers: int = 3  # for each core; most tests wait for most of their time
    storm_s: int = 0  # if it is set, the long tests run
    forbidden: tuple[str, ...] = ()


KINDS = {
    "e2e": Kind(),
    "e2e-journeys": Kind("journeys", "journey-bins", workers=2, forbidden=HEAVY),
    "e2e-ci": Kind("ci"),
    "e2e-ci-heavy": Kind("ci-heavy", workers=1, storm_s=10),
    "e2e-asan": Kind("asan", "san", workers=2),
    "e2e-daily": Kind("daily"),
    "e2e-migrate": Kind("migrate", workers=1),
    "e2e-long": Kind(workers=1, storm_s=60),
}


class EndToEnd:
    def __init__(self, runner: Runner, result: Result):
        self.runner, self.result, self.kind = runner, result, KINDS[result.ring]
        # A file named report.* in this folder fails the ring, even if no test has noticed anything.
        self.watch = Path(runner.logs, result.ring + "-watch")

    def run(self) -> None:
        runner, result, args = self.runner, self.result, self.runner.args
        code, output = runner.make("e2e-build", [self.kind.target])
        if code != 0:
            result.add("build of the programs", 0, 1, errors_of(output))
            return
        self.prepare_watch()
        workers = args.workers or runner.jobs * (1 if args.only else self.kind.workers)
        tests = ["test/e2e"] if self.kind.selection else args.tests
        words = ["-n", str(workers), "-k", args.only or "", *tests]
        code, output, failures = self.pytest(result.ring, words, self.kind.selection)
        passed, failed, skipped = count_junit(os.path.join(runner.logs, result.ring + ".xml"))
        if code == 1 and failures:
            result.add("pytest", passed, 0, "", skipped)
            self.judge(failures)
        else:
            result.add("pytest", passed, failed or int(code not in (0, 5)), output, skipped)
        for line in re.findall(r"^SKIPPED.*", output, re.MULTILINE):
            runner.skips.append(line)
            if args.strict:
                result.add("a test cannot run here", 0, 1, line)
        for report in sorted(self.watch.glob("report.*")):
            result.add(str(report), 0, 1, report.read_text(errors="replace"))

    def prepare_watch(self) -> None:
        shutil.rmtree(self.watch, ignore_errors=True)
        self.watch.mkdir()
        for name in self.kind.forbidden:
            (self.watch / name).write_text(
                f'#!/bin/sh\necho "$PYTEST_CURRENT_TEST must not start {name}" |\n'
                f'tee -a "${{0%/*}}/report.{name}" >&2\nexit 127\n')
            (self.watch / name).chmod(0o755)

    def environment(self) -> dict[str, str]:
        build, storm_s = self.runner.build, self.kind.storm_s
        env = {"REEVE_BIN": os.path.join(build, "reeved"),
               "REEVE_CACHE": os.environ.get("REEVE_CACHE") or os.path.join(build, "cache"),
               "PATH": f"{self.watch}:{os.environ['PATH']}",
               "PYTHONDONTWRITEBYTECODE": "1"}
        if storm_s:
            env["REEVE_E2E_LONG"] = str(self.runner.args.time or storm_s)
        if self.kind.target == "san":
            to_file = f"log_path={self.watch}/report"
            env.update(REEVE_BIN=os.path.join(build, "san", "reeved"), REEVE_E2E_SANITIZED="1",
                       ASAN_OPTIONS=f"{ASAN}:{to_file}",
                       UBSAN_OPTIONS=f"print_stacktrace=1:{to_file}")
        return env

    def pytest(self, name: str, words: list[str],
               selection: str = "") -> tuple[int, str, dict[str, dict]]:
        """Returns (exit code, output, {test: failure}). test/e2e/conftest.py makes a failure."""
        is_long, logs = bool(self.kind.storm_s), self.runner.logs
        report = os.path.join(logs, name + ".xml")
        failed = os.path.join(logs, name + ".failed")
        for path in (report, failed):
            if os.path.exists(path):
                os.unlink(path)
        # By itself pytest would leave its files to a later run, which needs minutes to remove them.
        scratch = tempfile.mkdtemp(prefix="reeve-e2e-")
        argv = [PYTHON, "-m", "pytest", "-q", "-ra", "-p", "no:cacheprovider", "--rootdir=.",
                "-o", f"timeout={LONG_TEST_TIMEOUT if is_long else TEST_TIMEOUT}",
                "--durations=30", f"--junitxml={report}", f"--basetemp={scratch}", *words]
        env = {**self.environment(), "REEVE_E2E_FAILURES": failed, "REEVE_E2E_SELECTION": selection,
               "REEVE_E2E_LOGS": os.path.join(logs, name)}
        timeout = LONG_RUN_TIMEOUT if is_long else RUN_TIMEOUT
        code, output = self.runner.run(name, argv, timeout, env)
        if code != 1:  # the data of a failed test can explain it
            shutil.rmtree(scratch, ignore_errors=True)
        failures: dict[str, dict] = {}
        if os.path.exists(failed):
            with open(failed, encoding="utf-8") as file:
                for failure in map(json.loads, file):
                    first = failures.setdefault(failure["test"], failure)
                    if first is not failure:  # the teardown has failed, too
                        first["is_timeout"] &= failure["is_timeout"]
                        first["text"] += "\n" + failure["text"]
        return code, output, failures

    def judge(self, failures: dict[str, dict]) -> None:
        """Counts the failed tests. Those with a timeout first run once more, alone."""
        result = self.result
        late = {test: f for test, f in failures.items() if f["is_timeout"]}
        if 0 < len({f["cause"] for f in late.values()}) <= CHANCE_MOST:
            code, _, second = self.pytest(result.ring + "-again", list(late))
            # Without a report of each test, nothing says that one has passed.
            if code == 0 or (code == 1 and second):
                failures = {t: f for t, f in failures.items() if t not in late} | second
        for test, f in late.items():
            if test not in failures:
                result.passed += 1
                self.runner.unsteady.setdefault(f["cause"], ([], f["text"]))[0].append(test)
        for test, f in failures.items():
            result.add(test, 0, 1, f["text"])


def count_junit(path: str) -> tuple[int, int, int]:
    try:
        cases = xml.etree.ElementTree.parse(path).getroot().iter("testcase")
    except (OSError, xml.etree.ElementTree.ParseError):
        return 0, 1, 0
    tags = [{child.tag for child in case} for case in cases]
    failed = sum(bool(found & {"failure", "error"}) for found in tags)
    skipped = tags.count({"skipped"})
    return len(tags) - failed - skipped, failed, skipped
