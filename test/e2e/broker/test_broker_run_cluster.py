# SPDX-License-Identifier: Apache-2.0
"""tools/ensemble as `make run-broker-cluster` starts it."""
import subprocess

import kshell
import pytest
from harness import REEVE_BIN, free_port, poll_until
from stream import Stream
from test_run_ensemble import TOOL, Tool


def seven_ports():
    ports = [free_port() for _ in range(7)]
    return ports[0] if ports[6] == ports[0] + 6 else None


@pytest.mark.parametrize("servers", [0, 3])
def test_a_producer_goes_on_while_each_kind_of_process_is_killed(tmp_path, servers):
    tool = Tool(tmp_path)
    seven_ports()  # those that follow tool.port belong to the servers
    with open(tool.output, "wb") as out:
        process = tool.proc = subprocess.Popen(
            [TOOL, "--reeved", REEVE_BIN, "--data", tool.data, "--port", str(tool.port),
             "--servers", str(servers), "--brokers", "3",
             "--broker-port", str(poll_until(seven_ports))],
            stdin=subprocess.PIPE, stdout=out, stderr=out)
    try:
        addresses = tool.wait(r"Kafka clients connect to (\S+);")[1]
        # kcat's consumer exits if its topic is missing.
        create = ["topic", "create", "t", "--if-not-exists"]
        poll_until(lambda: kshell.Shell(addresses).run(*create).returncode == kshell.OK)
        with Stream(tmp_path, addresses) as stream:
            stream.flows()
            controller = tool.wait(r"(broker b\d) is the controller")[1]
            killed = []
            for victim in ("broker", "controller", "leader"):
                tool.say(f"kill {victim}")
                killed.append(tool.wait(r"(\w+ \w+) \(pid \d+\) was ended", len(killed) + 1)[1])
                stream.flows()
                tool.say("start")
        assert killed[0] != controller == killed[1]
        assert killed[2].startswith("server" if servers else "broker")
        tool.say("add")
        tool.wait(r"registered as broker 4")
        tool.say("remove b1")
        tool.wait(r'only a broker of "add" can be removed')
        tool.say("remove b4")
        tool.wait(r"broker b4 is removed")
        assert tool.end() == 0
    finally:
        process.kill()
        process.wait()
