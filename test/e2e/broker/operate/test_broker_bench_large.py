# SPDX-License-Identifier: Apache-2.0
"""The benchmark of large clusters works. The test does not look at a time."""
import pathlib
import subprocess

import brokers

TOP = pathlib.Path(__file__).resolve().parents[4]


def test_every_row_gives_its_figures(tmp_path):
    done = subprocess.run(
        [TOP / "bench" / "large", "--build", pathlib.Path(brokers.BIN).parent, "--dir", tmp_path,
         "--brokers=3", "--partitions=20", "--records", "--idle=0.1", "--overload=0"],
        capture_output=True, text=True, timeout=280, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    head, *rows = (line.split("|") for line in done.stdout.splitlines() if line.startswith("| "))
    assert [len(row) for row in rows] == [len(head)] * 5
    assert int(rows[-1][head.index(" new controllers ")]) >= 1
