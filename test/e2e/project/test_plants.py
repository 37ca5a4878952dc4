# SPDX-License-Identifier: Apache-2.0
"""tools/plants in a project of one function and one test."""
import shutil
import subprocess
import sys
from pathlib import Path

import harness

FILES = {
    "Makefile": """
$(BUILD)/rel/sum_test: $(BUILD)/rel/obj/sum_test.o $(BUILD)/sum.a
\t$(CC) $^ -o $@
$(BUILD)/sum.a: $(BUILD)/rel/obj/sum.o
\tar rcs $@ $^
$(BUILD)/rel/obj/%.o: %.c
\tmkdir -p $(@D)
\t$(CC) -c $< -o $@
""",
    "sum.c": "int sum(int a, int b) { return a +\n    b; }\n",
    "sum_test.c": """
#include <stdio.h>
int sum(int a, int b);
int main(int argc, char **argv) { return sum(argc, 2) != 3 && puts("[  FAILED  ] adds") >= 0; }
""",
}
CAUGHT = {"file": "sum.c", "old": "a + b", "new": "a - b", "check": "sum_test.c", "fails": "adds"}
# How a plant differs from the one that is caught, and what the tool says about it.
FAILING = {
    "harmless": ({"new": "b + a"}, "build/rel/sum_test does not catch it"),
    "other": ({"fails": "carries"}, "build/rel/sum_test fails, but not with `carries`"),
    "red": ({"check": "sum_test.c\n  sum_test.c x"}, "build/rel/sum_test x fails without the"),
    "malformed": ({"new": "a +"}, "it does not compile"),
    "stale": ({"old": "a * b"}, "it does not apply: sum.c has `a * b` 0 times"),
    "ambiguous": ({"old": "int"}, "it does not apply: sum.c has `int` 3 times"),
    "moved": ({"check": "old_test.c"}, "it does not apply: old_test.c does not exist"),
}


def test_a_plant_passes_only_if_it_causes_the_expected_failure(tmp_path):
    def run(*words):
        done = subprocess.run([sys.executable, tmp_path / "tools/plants", *words],
                              stdout=subprocess.PIPE, text=True, check=False)
        assert (done.returncode == 0) == (", 0 failed" in done.stdout)
        return done.stdout

    for folder in "tools", "test/plants":
        (tmp_path / folder).mkdir(parents=True)
    shutil.copy(Path(harness.REPO, "tools/plants"), tmp_path / "tools")
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    for name, (changes, _) in {"caught": ({}, ""), **FAILING}.items():
        lines = [f"[{name}]", *map(" = ".join, (CAUGHT | changes).items())]
        (tmp_path / f"test/plants/{name}.cfg").write_text("\n".join(lines))

    assert run("--check").endswith("5 passed, 3 failed, 0 skipped\n")
    assert not (tmp_path / "build").exists()
    output = run()
    for name, (_, complaint) in FAILING.items():
        assert f"FAILED {name}: {complaint}" in output
    assert output.endswith("1 passed, 7 failed, 0 skipped\n")
    assert run("caught").endswith("1 passed, 0 failed, 0 skipped\n")
    assert (tmp_path / "sum.c").read_text() == FILES["sum.c"]
