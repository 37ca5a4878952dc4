# SPDX-License-Identifier: Apache-2.0
"""Tests with Apache's C client (libzookeeper_mt). cclient/cclient.c has one scenario per test."""
import subprocess

import pytest

import zk



@pytest.mark.parametrize("scenario", ["crud", "types", "watches", "multi", "acl", "session",
                                      "pipeline"])
def test_scenario(program, server, root, scenario):
    done = subprocess.run([program, server.hosts, root, scenario], capture_output=True, text=True,
                          timeout=60, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("kill", [True, False], ids=["kill", "stop"])
def test_server_restart(program, make_server, kill):
    """Session, ephemeral nodes and watches survive a restart of the server."""
    server = make_server()
    with zk.Conn(server.port) as conn:
        conn.create("/r")
    with subprocess.Popen([program, server.hosts, "/r", "restart"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as client:
        try:
            assert client.stdout.readline() == "ready\n", client.stderr.read()
            server.restart(kill=kill)
            _, err = client.communicate("go on\n", timeout=60)
            assert client.returncode == 0, err
        finally:
            client.kill()
