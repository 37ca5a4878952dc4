# SPDX-License-Identifier: Apache-2.0
"""A plugin of pytest that deselects the tests of other commands, and those that do not apply.

REEVE_E2E_SELECTION names a section of selections.txt, whose first lines explain the format. Files
outside the selection are not even imported, because their modules may not be installed.
"""
import functools
import os
import re
from pathlib import Path
from typing import NamedTuple

import harness
import pytest

E2E = Path(__file__).resolve().parent.parent
NAME = os.environ.get("REEVE_E2E_SELECTION")


class Rule(NamedTuple):
    adds: bool
    files: str  # a pattern, or @section
    tests: str

    def covers(self, file, test):
        if self.files.startswith("@"):
            return is_selected(self.files[1:], file, test)
        return matches(self.files, file) and matches(self.tests, test)


def matches(pattern, name):
    return re.fullmatch(re.escape(pattern).replace(r"\*", ".*"), name) is not None


@functools.cache
def sections():
    found = {}
    text = re.sub(r"#.*", "", (E2E / "selections.txt").read_text(encoding="utf-8"))
    for line in filter(str.strip, re.split(r"\n(?! )", text)):
        first, *words = line.split()
        if first.startswith("["):
            rules = found[first.strip("[]")] = []
        else:
            rules += [Rule({"+": True, "-": False}[first], words[0], tests)
                      for tests in words[1:] or ["*"]]
    return found


def is_selected(section, file, test):
    return next((r.adds for r in reversed(sections()[section]) if r.covers(file, test)), False)


def may_select(section, file):
    return any(may_select(r.files[1:], file) if r.files.startswith("@") else matches(r.files, file)
               for r in sections()[section] if r.adds)


def names_of(item):
    return os.path.relpath(item.path.resolve(), E2E), item.name


def is_wanted(item):
    return not ((item.get_closest_marker("long") and not harness.LONG_S) or
                (item.get_closest_marker("reeve_only") and harness.KIND == "apache") or
                any(mark.args[0] for mark in item.iter_markers("omitif")) or
                (NAME and not is_selected(NAME, *names_of(item))))


def pytest_configure(config):
    for marker in ("reeve_only(reason): Apache is known to do worse here",
                   "long: is selected only if REEVE_E2E_LONG is set",
                   "omitif(condition, reason): nothing is missing, but it does not apply"):
        config.addinivalue_line("markers", marker)


def pytest_ignore_collect(collection_path):
    if NAME and collection_path.match("test_*.py"):
        return not may_select(NAME, os.path.relpath(collection_path.resolve(), E2E)) or None
    return None


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(session, config, items):
    if NAME and not session.testsfailed:
        names = [names_of(item) for item in items]
        for rule in sections()[NAME]:
            if rule.adds and not any(rule.covers(*name) for name in names):
                text = f"[{NAME}]: no test matches {rule.files} {rule.tests}"
                config.hook.pytest_collectreport(
                    report=pytest.CollectReport("selections.txt", "failed", text, []))
    unwanted = {item for item in items if not is_wanted(item)}
    config.hook.pytest_deselected(items=list(unwanted))
    items[:] = [item for item in items if item not in unwanted]
