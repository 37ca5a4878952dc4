# SPDX-License-Identifier: Apache-2.0
"""What the test commands select, forbid and keep."""
import subprocess

import scratch_project
from scratch_project import run_ring

SERVERS = """
import pathlib, harness
from cluster import Cluster

def test_wrong(server, make_server, broker, make_broker, tmp_path):
    make_server(), make_broker()
    with Cluster(tmp_path, ["broker,controller"]) as c:
        c.start()
        assert 662 == 663

def test_late(make_ensemble):
    if not (tried := pathlib.Path("tried")).exists():
        tried.touch()
        make_ensemble().start()
        harness.poll_until(lambda: False, 0)

def test_teardown(make_server):
    (process := make_server().proc).kill()
    process.wait()

def test_right(make_server):
    make_server()
"""
JOURNEYS = """
import subprocess, pytest

def test_java():
    subprocess.run("java -version", shell=True)

def test_of_another_command():
    assert False

@pytest.mark.long
def test_long():
    assert False

@pytest.mark.omitif(True, reason="does not apply")
def test_omitted():
    assert False
"""


def test_a_failed_or_retried_test_keeps_the_logs_of_its_servers(tmp_path):
    done = run_ring(tmp_path, "e2e", SERVERS)
    assert done.stdout.endswith("2 passed, 2 failed, 0 skipped\n"), done.stdout
    kept = {folder.suffix: [f for f in folder.rglob("stderr*") if f.stat().st_size]
            for folder in (tmp_path / "build/test-logs/e2e").iterdir()}
    assert {test: len(logs) for test, logs in kept.items()} == {
        ".test_wrong": 5, ".test_late": 3, ".test_teardown": 1}
    assert "test-logs/e2e/test_plant.test_late" in done.stdout


def test_a_journey_must_not_start_java_and_other_tests_are_not_counted(tmp_path):
    done = run_ring(tmp_path, "e2e-journeys", JOURNEYS, "+ broker/*\n- * *another*")
    assert "test_java (call) must not start java" in done.stdout
    assert done.stdout.endswith("1 passed, 1 failed, 0 skipped\n"), done.stdout


def test_a_selection_that_names_no_test_fails(tmp_path):
    done = run_ring(tmp_path, "e2e-journeys", "def test_it(): pass", "+ * test_it test_renamed")
    assert done.returncode == 1 and "no test matches * test_renamed" in done.stdout, done.stdout


def test_a_part_runs_after_a_change_of_its_own_subject(tmp_path):
    def sh(script):
        return subprocess.run(script, shell=True, cwd=tmp_path, text=True, stdout=subprocess.PIPE,
                              check=False).stdout

    def state(part):
        lines = sh("tools/test-all --list").splitlines()
        return next(line.partition(" s  ")[2] for line in lines if line.split()[0] == part)

    scratch_project.make(tmp_path, {
        ".gitignore": "build\n__pycache__\n", "tools/apache-release": "#!/bin/sh\n",
        "test/platforms/run": "#!/bin/sh\n[ ! -e broken ]\n", "os.c": "", "broker.c": "",
        "test/used-by.txt": "$c: *.c\narm64: @first $c\n !broker.c\ndebian-*: $c\n"
                            "old-headers: @unknown $c\n*: @first\n"})
    sh("git init -q && git add . && git -c user.name=a -c user.email=a@example.org commit -qm 1 && "
       "git tag first && echo >>broker.c")
    ran, _, left_out = sh("tools/test-all").partition("Not run")
    assert "debian-12" in ran and "old-headers" in ran and "arm64" in left_out
    assert left_out.endswith("3 passed, 0 failed, 0 skipped\n")
    assert sh("touch broken; tools/test-all arm64").endswith("0 passed, 1 failed, 0 skipped\n")
    assert (state("arm64"), state("debian-12")) == ("to run: it has failed", "passed")
    sh("rm broken; tools/test-all; echo >>broker.c")
    assert (state("arm64"), state("debian-12")) == ("passed", "to run: broker.c has changed")
    sh("rm -r build; git mv os.c os.txt")
    assert state("arm64") == "to run: os.c has changed"
