# SPDX-License-Identifier: Apache-2.0
"""How `make bench-failures` judges a cell of its matrix. No server runs here."""
import os
import runpy
import types

import harness
import pytest

table = types.SimpleNamespace(
    **runpy.run_path(os.path.join(harness.REPO, "bench", "failures", "matrix_table.py")))
CALM = dict.fromkeys([*table.ALL_TIMES, "lost", "exits", "stuck", "lag", "seed"], 0)


def cell(apache, reeve):
    return {"apache": CALM | apache, "reeve": CALM | reeve}


@pytest.mark.parametrize(("apache", "most"), [(0, 1), (0.36, 1.36), (5, 6), (20, 24)])
def test_reeve_may_be_slower_by_a_fifth_or_a_second(apache, most):
    for measure in table.ALL_TIMES:
        assert table.objections(cell({measure: apache}, {measure: most})) == []
        assert table.objections(cell({measure: apache}, {measure: most + 0.01})) == [measure]


@pytest.mark.parametrize(("apache", "reeve", "verdict"), [
    ({"lost": 10}, {"lost": 10}, "ok"),
    ({"lost": 10, "write": 30}, {"lost": 11}, "FAIL: lost"),
    ({"write": 70}, {"write": 75, "stuck": 1}, "FAIL: stuck"),
    ({"stuck": 1}, {}, "ok"),
    ({"exits": 1}, {}, "FAIL: apache exited"),
    ({}, {"exits": 1}, "FAIL: reeve exited"),
    ({"lag": 0.5}, {}, "FAIL: apache disturbed"),
    ({"seed": 2}, {}, "FAIL: different seeds"),
])
def test_verdict(apache, reeve, verdict):
    assert table.verdict(cell(apache, reeve)) == verdict


def test_a_cell_without_one_side_is_never_ok():
    assert table.verdict({"reeve": CALM}) == "not compared"
    assert table.verdict({"apache": {}, "reeve": CALM}) == "FAIL: apache did not run"


def test_the_compact_table_marks_what_fails():
    head, rows = table.compact_table({"kill.leader.slow": cell({"write": 9}, {"read": 2})})
    assert rows == [["kill", "leader", *["- / -"] * 4,
                     "9.0 / 0.0", "**0.0 / 2.0**", "0.0 / 0.0", "0 / 0"]]
    assert len(head) == len(rows[0])
