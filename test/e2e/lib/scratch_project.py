# SPDX-License-Identifier: Apache-2.0
"""A small project with copies of the tools that run tests, for the tests of those tools."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

import harness

COPIED = ["tools/test.py", "tools/rings_e2e.py", "tools/rings_runner.py", "tools/test-all",
          "tools/subjects.py", "test/e2e/conftest.py", "test/e2e/broker/conftest.py",
          "test/e2e/lib/selection.py"]


def make(top, files):
    for name in [*COPIED, *files]:
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        if name in files:
            (top / name).write_text(files[name])
            (top / name).chmod(0o755)
        else:
            shutil.copy(Path(harness.REPO, name), top / name)


def run_ring(top, ring, plant, journeys=""):
    """`plant` is the only file of tests, and `journeys` has the rules of that section."""
    make(top, {"Makefile": "all journey-bins:\n", "test/e2e/broker/test_plant.py": plant,
               "test/e2e/selections.txt": f"[journeys]\n{journeys}\n"})
    (top / "build").mkdir()
    for program in "reeved", "reeve-broker":
        (top / "build" / program).symlink_to(Path(harness.REEVE_BIN).with_name(program))
    return subprocess.run(
        [sys.executable, top / "tools/test.py", "--strict", "--workers", "1", ring],
        env={"PATH": os.environ["PATH"], "PYTHONPATH": f"{harness.HERE}:{harness.HERE}/broker",
             "TMPDIR": str(top)},
        capture_output=True, text=True, check=False)
