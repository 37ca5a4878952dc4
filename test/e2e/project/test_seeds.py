# SPDX-License-Identifier: Apache-2.0
"""tools/seeds with a shell script in place of the simulator."""
import math
import os
import re
import runpy
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import harness
import pytest

TOOLS = Path(harness.REPO, "tools")
WORLDS = """\
light  2 3 4 1  # a comment
heavy  4 4 4 9  --heavy --only {a,
                b}
"""


class Project:
    def __init__(self, top):
        self.top = top
        for folder in "tools", "test", "sim", "build/san":
            (top / folder).mkdir(parents=True)
        for path in TOOLS.glob("seeds*"):
            shutil.copy(path, top / "tools")
        (top / "test/worlds.txt").write_text(WORLDS)
        (top / "test/seeds.txt").write_text("1 --plants # a long\n    # comment\n7 --special\n")
        (top / "test/excuses.txt").touch()
        self.simulate("")

    def simulate(self, script):
        for path in self.top / "build/reeve-sim", self.top / "build/san/reeve-sim":
            path.write_text(f'#!/bin/sh\nulimit -c 0\necho "$0 $*" >>calls\n{script}\n')
            path.chmod(0o755)

    def start(self, words):
        (self.top / "calls").write_text("")
        return subprocess.Popen([sys.executable, "tools/seeds", *words.split()], cwd=self.top,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                start_new_session=True)

    def run(self, words, code=0):
        with self.start(words) as process:
            output = process.communicate()[0]
        assert process.returncode == code, output
        return output

    def calls(self):
        return (self.top / "calls").read_text().splitlines()

    def calls_of(self, words):
        self.run(words)
        return set(self.calls())

    def kept(self):
        return [path.read_text() for path in self.top.glob("build/failed-seeds/*")]


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_only_the_release_gate_follows_the_sources(project):
    quick, ci, release = (project.calls_of("gate " + gate) for gate in ("quick", "ci", "release"))
    assert [len(quick), len(ci), len(release)] == [6, 9, 10]
    assert sum("--heavy --only a --seed" in call for call in quick) == 2
    assert [sum("san/" in call for call in calls) for calls in (quick, ci, release)] == [0, 2, 3]
    listed = {"build/reeve-sim --seed 1 --plants", "build/san/reeve-sim --seed 7 --special"}
    assert project.calls_of("gate listed") == listed
    (project.top / "sim/README.md").write_text("changed")
    assert project.calls_of("gate release --jobs 3") == release
    (project.top / "sim/main.c").write_text("changed")
    assert project.calls_of("gate release") & release == listed
    assert [project.calls_of("gate quick"), project.calls_of("gate ci")] == [quick, ci]


def test_a_search_keeps_a_failed_seed_until_it_passes(project):
    project.simulate('case $0$1 in *san*heavy) echo "seed $5 failed at step 3: lost"; exit 1; esac')
    output = project.run("search --seeds 4", 1)
    first = project.calls()
    [failed] = [call for call in first if "san/reeve-sim --heavy" in call]
    assert re.search(rf"(?m)^FAILED heavy: {failed}\n +seed \d+ failed at step 3: lost$", output)
    assert re.search(r"(?m)^heavy +4 +1 +1 +2500 ", output)
    assert output.endswith("7 passed, 1 failed, 0 skipped\n")
    assert failed not in project.calls_of("gate quick") | project.calls_of("search --seeds 1 light")

    project.simulate(f'[ "$0 $*" != "{failed}" ] || {{ echo again; exit 1; }}')
    project.run("search --seeds 1 --jobs 1", 1)
    assert project.calls()[0] == failed
    assert not set(project.calls()[1:]) & set(first)
    assert ["again" in text for text in project.kept()] == [True]

    project.simulate("")
    assert failed in project.calls_of("search --seeds 1 h*")
    assert not project.kept()


@pytest.mark.parametrize(("script", "timeout", "cause"), [
    ("kill -ABRT $$", "2h", "SIGABRT"), ("exec sleep 600", "1", "longer than 1 s")])
def test_a_search_goes_on_after_an_abort_or_a_hang(project, script, timeout, cause):
    project.simulate(script)
    assert cause in project.run(f"search light --seeds 3 --jobs 2 --timeout {timeout}", 1)
    assert [cause in text for text in project.kept()] == [True] * 3


def test_a_search_ends_with_its_time_or_when_all_worlds_are_broken(project):
    project.simulate("sleep 0.2")
    project.run("search --time 1")
    project.simulate("exit 1")
    output = project.run("search light --time 2h --jobs 1", 1)
    assert output.endswith("\n0 passed, 50 failed, 0 skipped\n")


def test_a_search_prefers_the_world_with_more_weight(project):
    project.run("search --seeds 40 --jobs 1")
    assert sum("--heavy" in call for call in project.calls()[:40]) > 20


@pytest.mark.parametrize(("words", "failed"), [("search --time 10m", 0), ("gate quick", 1)])
def test_ctrl_c_prints_the_summary_and_blames_no_seed(project, words, failed):
    # Only builtins: an interrupted child of the script would stay in the group as a zombie.
    project.simulate("if { read a && read b && read c; } <calls; then exec sleep 600; fi")
    with project.start(words + " --jobs 1") as process:
        harness.poll_until(lambda: len(project.calls()) == 3, 60)
        os.killpg(process.pid, signal.SIGINT)
        assert process.communicate()[0].endswith(f"2 passed, {failed} failed, 0 skipped\n")
    assert (process.returncode, project.kept()) == (130, [])
    with pytest.raises(ProcessLookupError):
        os.killpg(process.pid, 0)


def test_a_rising_share_of_an_excuse_fails(project):
    project.simulate('[ $1 = --seed ] || echo "excuses: common 1 rare 0"')
    assert project.run("gate quick").endswith("6 passed, 0 failed, 1 skipped\n")
    project.run("search heavy --seeds 50 --record")
    project.run("gate quick light --record")
    output = project.run("gate quick")
    assert re.search(r"(?m)^common +4\nunused: rare\n6 passed, 0 failed, 0 skipped$", output)
    project.simulate('[ $1 = --seed ] || echo "excuses: common 0 rare 1"')
    assert project.run("gate quick", 1).endswith(
        "FAILED heavy: 4 of 4 seeds used the excuse rare, but the record has 0 of 50\n"
        "6 passed, 1 failed, 0 skipped\n")


def test_the_bound_allows_for_chance_in_the_run_and_in_the_record():
    chance = runpy.run_path(str(TOOLS / "seeds_excuses.py"))["chance"]
    assert math.isclose(chance(3, 4, 1, 4), 17 / 70)
    assert math.isclose(chance(10, 10, 200000, 1000000), 0.2 ** 10, rel_tol=0.01)
    assert chance(220000, 1000000, 40, 200) > 0.1
    assert chance(1, 3, 0, 200) > 0.01


@pytest.mark.parametrize(("words", "code", "text"), [
    ("search --time 1d", 2, "600, 10m or 2h"), ("gate quick --seeds 5", 2, "fixed seeds"),
    ("gate", 2, "quick, ci or release"), ("search other", 1, "The worlds are: light heavy"),
    ("--build none gate quick", 1, "none/reeve-sim is missing")])
def test_a_wrong_command_runs_nothing(project, words, code, text):
    assert text in project.run(words, code)
    assert not project.calls()
