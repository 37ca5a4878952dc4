# SPDX-License-Identifier: Apache-2.0
"""Tests with the recipes of Apache Curator, the usual Java library for ZooKeeper. Each test is one
scenario.

The scenarios are the Java programs in curator/. They are compiled here and all run in one JVM,
because starting a JVM for each test would take longer than the tests. A scenario may request that
the server is killed and restarted.
"""

import subprocess
import threading

import pytest

import harness
import kafka_env
import timeouts
from curator_scenarios import NAMES, RUN_S, compile_scenarios, run_scenarios

# Other waits of the scenarios are checks of data.
TIMEOUTS = ("not done within", "java.util.concurrent.TimeoutException",
            "java.lang.AssertionError: never: a new session")


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    home = tmp_path_factory.mktemp("curator")
    class_path = compile_scenarios(home / "classes")
    server = harness.Server(harness.KIND, home, {
        "tickTime": 500, "maxClientCnxns": 0, "znode.container.checkIntervalMs": 200,
        "extendedTypesEnabled": "true"}, launcher=kafka_env.LAUNCHER)
    log = home / "scenarios.log"
    try:
        server.start()
        with log.open("w", encoding="utf-8") as err:
            process = subprocess.Popen(
                [*kafka_env.LAUNCHER, *harness.JAVA, "-Xmx256m",
                 # A check of 3.8.4 and later.
                 f"-Dexists.needs.read={'false' if server.is_apache else 'true'}",
                 "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", class_path, "Scenarios",
                 server.hosts],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=err, text=True)
        watchdog = threading.Timer(RUN_S, process.kill)
        watchdog.start()
        try:
            found = run_scenarios(process, server)
            if not watchdog.is_alive():
                text = f"not within {RUN_S} s: {found}\n{kafka_env.tail(log, 60)}"
                assert all(why.startswith(TIMEOUTS) for why in found.values() if why), text
                raise timeouts.Timeout(text)
        finally:
            watchdog.cancel()
            process.kill()
            process.wait()
        yield found, kafka_env.tail(log, 60)
        server.stop()
    finally:
        server.kill()


def test_all_scenarios_ran(results):
    assert NAMES and sorted(results[0]) == sorted(NAMES)


@pytest.mark.parametrize("name", NAMES)
def test_curator(results, name):
    found, log = results
    assert name in found, "the program ended before it:\n" + log
    if found[name].startswith(TIMEOUTS):
        raise timeouts.Timeout(found[name])
    assert not found[name], found[name]
