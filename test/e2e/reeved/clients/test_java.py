# SPDX-License-Identifier: Apache-2.0
"""Tests with Apache's Java client. java/JavaClient.java runs all scenarios in one JVM, with one
test for each."""
import subprocess

import pytest

import zk

SCENARIOS = ["crud", "modes", "async", "multi", "acl", "watches", "session"]


@pytest.fixture(scope="module")
def output(command, server):
    with zk.Conn(server.port) as conn:
        conn.create("/java")
    done = subprocess.run(command + [server.hosts, "/java", *SCENARIOS], capture_output=True,
                          text=True, timeout=120, check=False)
    return done.stdout + done.stderr


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_scenario(output, scenario):
    assert f"ok {scenario}\n" in output, output


@pytest.mark.parametrize("kill", [True, False], ids=["kill", "stop"])
def test_server_restart(command, make_server, kill):
    """Session, ephemeral nodes, one-shot and persistent watches survive a restart of the server."""
    server = make_server()
    with zk.Conn(server.port) as conn:
        conn.create("/r")
    with subprocess.Popen(command + [server.hosts, "/r", "restart"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as client:
        try:
            assert client.stdout.readline() == "ready\n", client.stdout.read()
            server.restart(kill=kill)
            out, _ = client.communicate("go on\n", timeout=60)
            assert "ok restart" in out, out
        finally:
            client.kill()
