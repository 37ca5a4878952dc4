# SPDX-License-Identifier: Apache-2.0
"""End-to-end tests: real server processes, foreign clients, real files.

Run all of them against build/reeved (pytest comes from the package python3-pytest):

    /usr/bin/python3 -m pytest test/e2e

Run one file, run one test, run another binary:

    /usr/bin/python3 -m pytest test/e2e/reeved/protocol/test_watch.py
    /usr/bin/python3 -m pytest test/e2e/reeved/protocol/test_golden.py -k 'watch-005'
    REEVE_BIN=/tmp/asan/reeved /usr/bin/python3 -m pytest test/e2e/reeved/storage/test_crash.py -x

Run them against Debian's Apache ZooKeeper 3.8 to prove that a test describes Apache's behaviour
(packages zookeeper libzookeeper-java default-jre-headless):

    REEVE_E2E_SERVER=apache /usr/bin/python3 -m pytest test/e2e

Tests with the mark `long` are deselected unless REEVE_E2E_LONG gives the seconds of a storm of
faults. REEVE_E2E_SEED=1 decides which faults a storm has. REEVE_E2E_SELECTION names a section of
selections.txt. The logs of a failed test's programs are copied to REEVE_E2E_LOGS, which is
build/test-logs/e2e by default.

More settings: REEVE_E2E_PORTS=16000-32000 (ports of the servers), REEVE_E2E_SEEDS=0-2 (for
test_differential.py), REEVE_E2E_SANITIZED=1 (REEVE_BIN is an ASan build, which needs wider memory
limits), REEVE_JAVA_DIR=/usr/share/java (where Debian installs the jars), REEVE_E2E_APACHE=3.7.2
(the release of every Apache server; tools/apache-release --list names them).

`tools/setup.sh e2e` installs what the tests need. If a program is missing, the tests that need it
fail with CI=true. Elsewhere they are skipped with the reason.

lib/harness.py runs servers. lib/zk.py is a client of the raw protocol that can also send what no
library would send. Tests with the fixture `server` share one process and use
only their own `root` path. Tests that kill, configure or starve a server get their own from
`make_server`. Where 3.9 (Reeve's target) and 3.8 (Debian's Apache) differ, the expectation asks
`server.is_apache`. Where Reeve is meant to do better than Apache (see
docs/reference/reeved/compatibility.md), the test has the mark `reeve_only` with the reason.
"""
import fcntl
import itertools
import json
import os
import random
import signal
import sys

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "lib"), os.path.join(HERE, "lib", "broker")]

import ensemble  # noqa: E402
import harness  # noqa: E402
import kept_logs  # noqa: E402
import peer  # noqa: E402
import selection  # noqa: E402
import timeouts  # noqa: E402
import units  # noqa: E402
import zk  # noqa: E402


def pytest_configure(config):
    # nohup and background jobs of a script ignore these signals, and child processes inherit that.
    for number in (signal.SIGINT, signal.SIGHUP, signal.SIGQUIT):
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, signal.SIG_DFL)
    # Python's readline sets it behind the back of os.environ, and tables would lose columns.
    os.environ.pop("COLUMNS", None)
    os.unsetenv("COLUMNS")
    # tools/setup.sh puts Prometheus there.
    os.environ["PATH"] += os.pathsep + os.path.join(os.path.dirname(harness.REEVE_BIN), "bin")
    config.pluginmanager.register(selection)
    config.pluginmanager.register(kept_logs)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config, log):
    return units.make_scheduler(config, log)


@pytest.hookimpl(hookwrapper=True)
def pytest_collection():
    """Compiling the test files is most of this work. The workers take turns, so that only the first
    compiles them, into the cache."""
    sys.pycache_prefix, sys.dont_write_bytecode = str(harness.cache_dir() / "python"), False
    with open(__file__, "rb") as turn:
        fcntl.flock(turn, fcntl.LOCK_EX)
        yield


def pytest_collection_modifyitems(config, items):
    if hasattr(config, "workerinput"):
        items.sort(key=lambda item: units.rank(item.nodeid))


def pytest_itemcollected(item):
    if "make_ensemble" in item.fixturenames:
        item.add_marker(pytest.mark.omitif(harness.release_of("apache") < (3, 5),
                                           reason="3.4 shares directories, but no ensemble"))


def pytest_runtest_setup(item):
    random.seed(f"{harness.SEED} {item.name}")


def pytest_runtest_logreport(report):
    """Names a failed test at once, because a run that is stopped prints no summary. tools/test.py
    reads the details of each failure from a file."""
    if not report.failed or "PYTEST_XDIST_WORKER" in os.environ:
        return
    print(f"\n{report.when} of {report.nodeid} failed", flush=True)
    if "REEVE_E2E_FAILURES" in os.environ:
        # Tests whose common fixture fails have the same cause.
        crash = getattr(report.longrepr, "reprcrash", None)
        cause = str(crash) if crash and report.when == "setup" else report.nodeid
        text = "\n".join([report.longreprtext,
                          *(f"--- {name}\n{part}" for name, part in report.sections)])
        with open(os.environ["REEVE_E2E_FAILURES"], "a", encoding="utf-8") as file:
            json.dump({"test": report.nodeid, "cause": cause, "text": text,
                       "is_timeout": getattr(report, "is_timeout", False)}, file)
            file.write("\n")


def pytest_sessionstart(session):
    why = harness.missing_tools()
    if why and not session.config.option.collectonly:
        pytest.exit(f"end-to-end tests cannot run: {why}", returncode=2)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """Adds the last log lines of every server that a failed test used to its report."""
    outcome = yield
    report = outcome.get_result()
    if report.failed and call.excinfo:
        report.is_timeout = timeouts.deserves_second_try(call.excinfo.value)
    if report.when == "call" and report.failed:
        for value in item.funcargs.values():
            for srv in getattr(value, "servers", None) or [value]:
                if isinstance(srv, harness.Server):
                    report.sections.append((f"stderr of server {srv.port}", srv.stderr_tail()))


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    """The server that most tests share. Its ticks are short, so that sessions can expire during a
    test."""
    srv = harness.Server(harness.KIND, tmp_path_factory.mktemp("shared"), {
        "tickTime": 500, "maxSessionTimeout": 60000, "maxClientCnxns": 0,
        "znode.container.checkIntervalMs": 200,
    })
    srv.start()
    yield srv
    srv.stop()


@pytest.fixture
def make_server(tmp_path):
    """Returns make_server({cfg}, kind=..., start=...), which creates servers for one test."""
    def make(config=None, kind=harness.KIND, start=True, **more):
        directory = more.pop("directory", None) or tmp_path / f"server{next(numbers)}"
        os.makedirs(directory, exist_ok=True)
        srv = harness.Server(kind, directory, config, **more)
        make.servers.append(srv)
        if start:
            srv.start()
        return srv

    numbers = itertools.count(1)
    make.servers = []
    yield make
    failures = []
    for srv in make.servers:
        try:
            if srv.proc is not None:
                assert srv.alive(), "server died during the test\n" + srv.stderr_tail()
                srv.stop()
        except AssertionError as e:
            failures.append(e)
        finally:
            srv.kill()
    timeouts.raise_any(failures)


@pytest.fixture(scope="module")
def shared_ensemble(tmp_path_factory):
    """Three voters and an observer, connected through relays. Tests use it through `quad`."""
    e = ensemble.Ensemble(tmp_path_factory.mktemp("quad"), "RRRRo", relays=True,
                          config={"snapshotSizeFactor": 0, "commitLogCount": 500})
    e.start(leader=3)
    yield e
    try:
        e.stop()
    finally:
        e.close()


@pytest.fixture
def quad(shared_ensemble):
    """shared_ensemble with all members in service, whatever the previous test did to it."""
    e = shared_ensemble
    e.heal()
    for m in e:
        if m.stopped:
            m.resume()
        if not m.alive():
            m.kill()
            m.start()
    e.wait_serving()
    ensemble.clear(e[1])
    yield e
    for m in e:
        assert m.proc is None or m.alive(), f"{m} died during the test\n{m.stderr_tail()}"


@pytest.fixture
def make_ensemble(tmp_path):
    """Returns make_ensemble("RAR", relays=..., config={...}), which creates ensembles for one test.
    At the end of the test every running member must stop after SIGTERM."""
    def make(members="RRR", **more):
        e = ensemble.Ensemble(tmp_path / f"ensemble{len(made) + 1}", members, **more)
        made.append(e)
        make.servers += e.servers
        return e

    made = []
    make.servers = []
    yield make
    failures = []
    for e in made:
        try:
            for m in e:
                assert m.proc is None or m.alive(), f"{m} died\n{m.stderr_tail()}"
            e.stop()
        except AssertionError as error:
            failures.append(error)
        finally:
            e.close()
    timeouts.raise_any(failures)


@pytest.fixture
def make_world(tmp_path):
    made = []

    def make(**more):
        made.append(peer.World(tmp_path / f"world{len(made)}", **more))
        make.servers += made[-1].real
        return made[-1].start()

    make.servers = []
    yield make
    try:
        for w in made:
            for m in w.real:
                assert m.proc is None or m.alive(), f"{m} died\n{m.stderr_tail()}"
                peer.recover(w, m)
    finally:
        for w in made:
            w.close()


@pytest.fixture
def world(make_world):
    return make_world(real=[2], ghosts=[1, 3])


_root_numbers = itertools.count(1)


@pytest.fixture
def root(server):
    """An existing, empty path on the shared server for one test."""
    path = f"/t{next(_root_numbers)}"
    with zk.Conn(server.port) as c:
        c.create(path)
    return path


@pytest.fixture
def connect(server):
    """Returns connect(**args), which opens raw connections to the shared server. They are closed at
    the end."""
    opened = []

    def make(**args):
        opened.append(zk.Conn(args.pop("port", server.port), **args))
        return opened[-1]

    yield make
    for c in opened:
        c.drop()
