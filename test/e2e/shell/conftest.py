# SPDX-License-Identifier: Apache-2.0
"""Servers and shells for the tests of `reeve`. Commands that work with both programs run against
Reeve and Apache."""
import harness
import pytest
import zk
from reeve_shell import KINDS, SUPER, Running, Terminal
from way import Way


def new_server(kind, directory):
    why = harness.missing_tools(kind)
    assert why is None, why
    srv = harness.Server(kind, directory, {
        "tickTime": 500, "minSessionTimeout": 600, "maxSessionTimeout": 60000, "maxClientCnxns": 0,
        "znode.container.checkIntervalMs": 86400000,    # tests look at the parents of free locks
        "reconfigEnabled": "false", **SUPER})
    return srv.start()


@pytest.fixture(scope="session", params=KINDS)
def service(request, tmp_path_factory):
    """A server of each program, shared by the tests of this folder."""
    srv = new_server(request.param, tmp_path_factory.mktemp(request.param))
    yield srv
    srv.stop()


@pytest.fixture(params=KINDS)
def mortal(request, tmp_path):
    """A server for one test, which may kill it."""
    srv = new_server(request.param, tmp_path / "server")
    yield srv
    srv.kill()


_numbers = iter(range(1, 10000))


@pytest.fixture
def conn(service):
    c = zk.Conn(service.port, timeout_ms=60000)
    yield c
    c.close()


@pytest.fixture
def top(conn):
    """A node for one test."""
    path = f"/t{next(_numbers)}"
    conn.create(path)
    return path


@pytest.fixture(scope="module")
def any_server(tmp_path_factory):
    srv = harness.Server(harness.KIND, tmp_path_factory.mktemp("any"), {"maxClientCnxns": 0})
    srv.start()
    yield srv
    srv.stop()


@pytest.fixture
def running():
    opened = []

    def begin(*args, **more):
        r = Running(*args, **more)
        opened.append(r)
        return r

    yield begin
    for r in opened:
        r.kill()


@pytest.fixture
def way(service):
    w = Way(service.port)
    yield w
    w.close()


@pytest.fixture
def terminal(service, tmp_path):
    """Returns terminal(*options), which starts an interactive shell and waits until it is
    connected."""
    opened = []

    def make(*options, hosts=None, connected=True, **env):
        t = Terminal(hosts or service.hosts, *options, home=tmp_path, **env)
        opened.append(t)
        if connected:
            t.expect(r"CONNECTED\] \S+> $")
        return t

    yield make
    for t in opened:
        t.close()
