# SPDX-License-Identifier: Apache-2.0
"""Runs tools/ensemble as a user does."""
import os
import re
import signal
import subprocess

import harness

TOOL = os.path.join(harness.REPO, "tools", "ensemble")
# The ports for clients, quorum and election of server 1 are above the first one by this.
ABOVE = (0, 707, 1707)


class Tool:
    def __init__(self, folder):
        self.data = str(folder / "ensemble")
        self.output = str(folder / "output")
        self.port = harness.free_ports_at([above + n for above in ABOVE for n in range(3)])
        self.proc = None

    def start(self):
        with open(self.output, "wb") as out:
            self.proc = subprocess.Popen(
                [TOOL, "--reeved", harness.REEVE_BIN, "--data", self.data, "--port",
                 str(self.port)], stdin=subprocess.PIPE, stdout=out, stderr=out)

    def text(self):
        with open(self.output, encoding="utf-8", errors="replace") as f:
            return f.read()

    def say(self, command):
        self.proc.stdin.write(command.encode() + b"\n")
        self.proc.stdin.flush()

    def wait(self, pattern, at_least=1):
        """Waits until this many lines match. Returns the last match."""
        def found():
            matches = list(re.finditer(pattern, self.text(), re.MULTILINE))
            return matches[-1] if len(matches) >= at_least else None
        return harness.poll_until(found, 30, lambda: f"{pattern}\n" + self.text())

    def leads(self, at_least):
        m = self.wait(r"^ensemble: server (\d) leads \(pid (\d+)\)", at_least)
        return int(m[1]), int(m[2])

    def end(self, number=signal.SIGINT):
        self.proc.send_signal(number)
        code = self.proc.wait(30)
        self.proc = None
        return code
