# SPDX-License-Identifier: Apache-2.0
"""Judges the cells of the matrix, and makes its tables."""

# What one side has shown in one cell:
#   write, read, lock     the longest of each, in seconds
#   write elsewhere, ...  the same without the clients that began at the server with the fault
#   lost                  sessions of living clients
#   exits                 servers that have ended by themselves
#   stuck                 1 if a client still waited, or a lock was still held, after LIMIT_S
#   lag                   the longest delay of the clients' own timers, in seconds
#   seed                  of the clients' choices
Outcome = dict[str, float]
Cells = dict[str, dict[str, Outcome]]  # by FAULT.ROLE.DISKS, and then by side
Table = tuple[list[str], list[list[str]]]

SIDES = "apache", "reeve"
TIMES = "write", "read", "lock"
ALL_TIMES = *TIMES, *(f"{measure} elsewhere" for measure in TIMES)
LIMIT_S = 75
LAG_MAX_S = 0.3


def is_disturbed(outcome: Outcome) -> bool:
    return outcome["lag"] > LAG_MAX_S


def worse_measures(apache: Outcome, reeve: Outcome) -> list[str]:
    """Reeve may be slower by a fifth or one second, whichever is more."""
    return ([m for m in ("lost", "stuck") if reeve[m] > apache[m]] +
            [m for m in ALL_TIMES if reeve[m] > round(apache[m] + max(apache[m] / 5, 1), 3)])


def objections(cell: dict[str, Outcome]) -> list[str]:
    """Returns why a cell fails. An empty outcome is that of a side that could not be measured."""
    if broken := [f"{side} did not run" for side, outcome in cell.items() if not outcome]:
        return broken
    found = [f"{side} disturbed" for side, outcome in cell.items() if is_disturbed(outcome)]
    found += [f"{side} exited" for side, outcome in cell.items() if outcome["exits"]]
    if len({outcome["seed"] for outcome in cell.values()}) > 1:
        found.append("different seeds")
    if len(cell) == len(SIDES):
        found += worse_measures(cell["apache"], cell["reeve"])
    return found


def verdict(cell: dict[str, Outcome]) -> str:
    if found := objections(cell):
        return "FAIL: " + ", ".join(found)
    return "ok" if len(cell) == len(SIDES) else "not compared"


def figures(cell: dict[str, Outcome], measure: str) -> str:
    def figure(outcome: Outcome | None) -> str:
        if not outcome:
            return "-"
        if measure == "lost":
            return f"{outcome[measure]:g}"
        return f"{outcome[measure]:.1f}" + "+" * bool(outcome["stuck"])

    text = " / ".join(figure(cell.get(side)) for side in SIDES)
    return f"**{text}**" if measure in objections(cell) else text


def full_table(cells: Cells) -> Table:
    measures = ["lost", *ALL_TIMES]
    return (["cell", *measures, "verdict"],
            [[name, *(figures(cell, m) for m in measures), verdict(cell)]
             for name, cell in cells.items()])


def compact_table(cells: Cells) -> Table:
    """Has the fast and the slow disks in one row."""
    columns = [(disks, m) for disks in ("fast", "slow") for m in (*TIMES, "lost")]
    rows, above = [], ""
    for fault, role in dict.fromkeys(tuple(name.split(".")[:2]) for name in cells):
        rows.append(["" if fault == above else fault, role,
                     *(figures(cells.get(f"{fault}.{role}.{d}", {}), m) for d, m in columns)])
        above = fault
    return ["fault", "at", *(f"{d} disks: {m}" if m == TIMES[0] else m for d, m in columns)], rows
