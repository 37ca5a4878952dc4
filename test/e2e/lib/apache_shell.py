# SPDX-License-Identifier: Apache-2.0
"""Apache's own shell, ZooKeeperMain, as a child process."""
import queue
import subprocess
import threading

import harness

WAIT_S = 30


class Shell:
    MARK = "ZooKeeper CLI version"

    def __init__(self, port):
        self.proc = subprocess.Popen(
            harness.JAVA + ["-cp", harness.CLASSPATH,
                            "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
                            "org.apache.zookeeper.ZooKeeperMain", "-server", f"127.0.0.1:{port}"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.lines = queue.Queue()
        self.events = []                # the output of watchers
        threading.Thread(target=self._read, daemon=True).start()
        self.run("ls /")                # waits for the connection

    def _read(self):
        for line in self.proc.stdout:
            self.lines.put(line.rstrip("\n"))
        self.lines.put(None)

    def next_line(self):
        try:
            line = self.lines.get(timeout=WAIT_S)
        except queue.Empty:
            raise AssertionError("the shell does not answer") from None
        assert line is not None, "the shell ended"
        return line

    def is_event(self, line):
        """Watchers print from their own thread, also in the middle of other output."""
        if "WatchedEvent state:" in line:
            self.events.append(line)
        return line == "WATCHER::" or "WatchedEvent state:" in line

    def run(self, command):
        """Returns the lines that a command printed."""
        self.proc.stdin.write(command + "\nversion\n")
        self.proc.stdin.flush()
        out = []
        while True:
            line = self.next_line()
            if line.startswith(self.MARK):
                return [text for text in out if text]
            if not self.is_event(line):
                out.append(line)

    def wait_event(self, kind, path):
        """Reads until the watcher prints this event."""
        wanted = f"WatchedEvent state:SyncConnected type:{kind} path:{path}"
        for _ in range(200):
            for line in self.events:
                if wanted in line:
                    self.events.remove(line)
                    return
            self.is_event(self.next_line())
        raise AssertionError(f"{wanted} does not come; last: {self.events[-5:]}")

    def close(self):
        self.proc.stdin.write("quit\n")
        self.proc.stdin.close()
        self.proc.wait(WAIT_S)
