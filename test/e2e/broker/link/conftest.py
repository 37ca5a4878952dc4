# SPDX-License-Identifier: Apache-2.0
"""The fixtures `source` and `target` are single nodes that a file shares, so each test has topics
and groups that begin with its `name`. sites(roles, roles, ...) gives clusters of its own."""
import contextlib
import itertools
import re

import linked
import pytest
from linked import Link, Site
from logins import AUTHORIZER


@pytest.fixture(scope="module")
def shared_sites(tmp_path_factory):
    folder = tmp_path_factory.mktemp("link")
    with (Site(folder / "source", properties=AUTHORIZER) as a,
          Site(folder / "target", properties=AUTHORIZER) as b):
        linked.start(a, b)
        yield a, b
        b.stop()
        a.stop()


def running(site):
    """It runs, whatever the previous test has left."""
    site.revive()
    yield site
    assert all(n.alive() for n in site.nodes), site.logs()


@pytest.fixture
def source(shared_sites):
    yield from running(shared_sites[0])


@pytest.fixture
def target(shared_sites):
    yield from running(shared_sites[1])


@pytest.fixture
def name(request):
    return re.sub(r"[\W_]+", "-", request.node.name.removeprefix("test_"))[-60:].strip("-")


@pytest.fixture
def link(source, target, name):
    """From `source` to `target`, for the topics and groups that begin with `name`."""
    made = Link(target, name).create(source, name + ".*", groups=name + ".*")
    yield made
    if made.describe():  # a cluster has only so many links, and each one costs time
        made.remove()


@pytest.fixture
def sites(tmp_path):
    def make(*roles, properties=None, start=True):
        made = [stack.enter_context(Site(tmp_path / f"site{next(numbers)}", r, properties))
                for r in roles]
        if start:
            linked.start(*made)
        return made

    numbers = itertools.count(1)
    with contextlib.ExitStack() as stack:
        yield make
