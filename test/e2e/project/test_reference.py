# SPDX-License-Identifier: Apache-2.0
"""The reference pages of the manual agree with the code."""
import os
import pathlib
import subprocess

from harness import REEVE_BIN

TOOL = pathlib.Path(__file__).resolve().parents[3] / "tools" / "reference"


def test_no_reference_page_is_stale():
    done = subprocess.run([TOOL, os.path.dirname(REEVE_BIN), "--check"], capture_output=True,
                          text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
