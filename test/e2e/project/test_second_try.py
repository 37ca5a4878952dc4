# SPDX-License-Identifier: Apache-2.0
"""tools/test.py with planted tests that fail only the first time."""
import harness
import pytest
from scratch_project import run_ring

PLANT = """
import contextlib, os, pathlib, subprocess, sys, harness, pytest, timeouts

def never():
    harness.poll_until(lambda: False, 0)

def test_it(request):
    if not (tried := pathlib.Path("tried")).exists():
        tried.touch()
        with contextlib.ExitStack() as stack:
            {}
"""
FAILS = "0 passed, 1 failed, 0 skipped"
CASES = {
    "timeout": ("never()", "1 passed, 0 failed, 0 skipped"),
    "wrong result": ("assert 662 == 663", FAILS),
    "wrong final state": ("timeouts.verdict()(never)()", FAILS),
    "timeout in the cleanup": ("stack.callback(never); assert 662 == 663", FAILS),
    "error in the teardown": ("request.addfinalizer(lambda: 1 / 0); never()", FAILS),
    "crash": ("p = subprocess.Popen('kill -ABRT $$', shell=True); p.wait(); never()", FAILS),
    "missing tool": ("pytest.skip('no java')", "0 passed, 1 failed, 1 skipped"),
}


@pytest.mark.parametrize("case", [*list(CASES)[:2], *harness.long(*list(CASES)[2:])])
def test_only_a_timeout_gets_a_second_try(tmp_path, case):
    statement, totals = CASES[case]
    done = run_ring(tmp_path, "e2e", PLANT.format(statement))
    assert done.stdout.splitlines()[-1:] == [totals], done
    assert (done.returncode == 0) == ("UNSTEADY" in done.stdout) == (case == "timeout")


def test_only_the_data_of_a_failed_test_stay(tmp_path):
    done = run_ring(tmp_path, "e2e", """
import pytest

@pytest.mark.parametrize("name", ["before", "bad", "after"])
def test_it(tmp_path, name):
    (tmp_path / f"{name}.data").touch()
    assert name != "bad"
""")
    assert done.stdout.splitlines()[-1:] == ["2 passed, 1 failed, 0 skipped"], done
    assert {file.name for file in tmp_path.glob("reeve-e2e-*/**/*.data")} == {"bad.data"}
