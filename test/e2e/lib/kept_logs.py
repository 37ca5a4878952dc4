# SPDX-License-Identifier: Apache-2.0
"""A plugin of pytest that keeps the logs and settings of the programs that a failed test has used.

It finds them by their names, in the temporary folders of the test and of its shared fixtures. So a
new fixture has nothing to register. The copies are in REEVE_E2E_LOGS, in a folder for each test.
At the end of a run it deletes the temporary folders that no failed test has used.
"""
import contextlib
import os
import re
import shutil
import tempfile
from pathlib import Path

import pytest

# A number before .log is the name of a segment.
KEPT = re.compile(r"stderr.*|log|output|(?!\d+\.log).*\.(log|out|err|cfg|properties)")
TAIL_BYTES = 16 << 20
# Their servers preallocate large files, which would fill the disk during a run.
LARGE_FIXTURES = {"make_server", "make_ensemble"}
NEARLY_FULL = "less than 5 % of the temporary folder's disk is free, so no broker can be healthy"

_folders = {}  # the name of a fixture -> the temporary folders of its latest instance
_failed = set()
_made, _needed = set(), set()  # all temporary folders, and those of failed tests
_running = None


def keep(attempt=""):
    """Copies the files of the running test, and returns the folder of the copies."""
    top = os.environ.get("REEVE_E2E_LOGS") or Path(__file__).parents[3] / "build/test-logs/e2e"
    name = re.sub(r"[^\w.-]+", "_", f"{_running.path.stem}.{_running.name}")
    to = Path(top, name[:200] + attempt)
    if _running.nodeid not in _failed:
        shutil.rmtree(to, ignore_errors=True)  # of an earlier run
    # Only the request also knows the fixtures that getfixturevalue() has added.
    for fixture in (_running._request or _running).fixturenames:
        for folder in _folders.get(fixture, ()):
            _needed.add(folder)
            for parent, _, names in os.walk(folder):
                for file in (Path(parent, n) for n in names if KEPT.fullmatch(n)):
                    copy_tail(file, to / file.relative_to(folder.parent))
    return to


def copy_tail(file, to):
    with contextlib.suppress(OSError):  # tests remove files, and break disks
        if file.is_file():
            to.parent.mkdir(parents=True, exist_ok=True)
            with file.open("rb") as source:
                source.seek(max(0, file.stat().st_size - TAIL_BYTES))
                to.write_bytes(source.read(TAIL_BYTES))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    global _running
    _running = item
    _folders.pop("tmp_path", None)


@pytest.hookimpl(hookwrapper=True)
def pytest_fixture_setup(fixturedef, request):
    if "tmp_path_factory" not in fixturedef.argnames:
        yield
        return
    base = request.getfixturevalue("tmp_path_factory").getbasetemp()
    before = set(os.listdir(base))
    yield
    new = [base / name for name in set(os.listdir(base)) - before]
    _folders[fixturedef.argname] = [folder for folder in new if not folder.is_symlink()]
    _made.update(_folders[fixturedef.argname])


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    if report.failed:
        if (folder := keep()).exists():
            report.sections.append(("the logs of its programs", str(folder)))
        disk = shutil.disk_usage(tempfile.gettempdir())
        if disk.free < disk.total // 20:
            report.sections.append(("a possible cause", NEARLY_FULL))
        _failed.add(item.nodeid)
    has_passed = report.when == "teardown" and item.nodeid not in _failed
    if has_passed and LARGE_FIXTURES.intersection(item.fixturenames):
        for folder in _folders.get("tmp_path", ()):
            shutil.rmtree(folder, ignore_errors=True)


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish():
    """The data of a run stay if one test has failed, and those of all tests have 12 GB."""
    for folder in _made - _needed:
        shutil.rmtree(folder, ignore_errors=True)
