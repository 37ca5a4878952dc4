# SPDX-License-Identifier: Apache-2.0
"""Does what the tour of docs/start/broker.md says, in its order and with its own commands.

The walk runs in a network namespace, so that it has the default ports. REEVE_SCREENSHOTS=FOLDER
keeps a picture of the console, and `pytest -s` shows the second terminal.
"""
import contextlib
import os
import pathlib
import pty
import re
import select
import shutil
import subprocess
import sys
import termios
import traceback

import browser
import harness
import kshell
import pytest
import timeouts
from ensemble_tool import Tool
from harness import poll_until

BUILD = os.path.dirname(os.path.abspath(harness.REEVE_BIN))
NAMESPACE = ["unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"',
             "sh"]
PROGRAMS = ["date", "diff", "grep", "rm", "sleep", "sort", "tee", "touch"]
STEP = re.compile(r"^\$ (?P<command>.*)\n(?P<output>(?:[^$`].*\n)*)|type\s`(?P<typed>[^`]+)`"
                  r"|<(?P<url>http://[^>]+)>", re.MULTILINE)
# What the first terminal prints when it has done a command.
ANSWERS = {"kill": "was ended by SIGKILL", "start": "registered as broker",
           "add": "registered as broker 4", "remove": "is removed"}
TIMED_OUT = os.EX_TEMPFAIL  # an exit code of the walk


class Terminal:
    """An interactive bash, whose PATH has only PROGRAMS. Its user agrees to each question."""

    def __init__(self, folder):
        (folder / "bin").mkdir()
        for name in PROGRAMS:
            (folder / "bin" / name).symlink_to(shutil.which(name))
        self.fd, theirs = pty.openpty()
        termios.tcsetwinsize(theirs, (40, 120))
        self.process = subprocess.Popen(
            [shutil.which("setsid"), "--ctty", shutil.which("bash"), "--norc", "--noediting",
             "-o", "pipefail"], cwd=folder, stdin=theirs, stdout=theirs, stderr=theirs,
            env={"PATH": str(folder / "bin"), "PS1": "<exit $?>", "TERM": "xterm", "NO_COLOR": "1",
                 "HISTFILE": ""})
        os.close(theirs)
        self.read()

    def read(self):
        text = ""
        while not (prompt := re.search(r"<exit (\d+)>", text)):
            with timeouts.limit():
                assert select.select([self.fd], [], [], kshell.WAIT_S)[0], text
            text += os.read(self.fd, 65536).decode()
            if text.endswith("[y/N] "):
                os.write(self.fd, b"y\n")
        print(text[:prompt.start()], end="$ ")
        assert prompt[1] == "0", text
        return text.splitlines()

    def run(self, command):
        os.write(self.fd, command.encode() + b"\n")
        return self.read()

    def close(self):
        os.close(self.fd)  # bash passes the SIGHUP on to its jobs
        self.process.wait()


def find_the_lagging_group(folder, url):
    cell = "document.querySelector('main td:nth-child({})')?.textContent"
    with contextlib.closing(browser.Browser(folder / "profile")) as page:
        page.open(url)
        page.press("Groups")
        page.wait(f"{cell.format(1)} === 'billing'")
        page.wait(f"{cell.format(6)} !== '{page.wait(cell.format(6))}'", "a lag that changes")
        if pictures := os.environ.get("REEVE_SCREENSHOTS"):
            pathlib.Path(pictures, "readme-groups.png").write_bytes(page.screenshot())


def wait_for_brokers(count):
    for port in (9092, 9093, 9094):
        shell = kshell.Shell(f"127.0.0.1:{port}")
        poll_until(lambda shell=shell: len(shell.table("broker", "list")) == count, 30,
                   f"{count} brokers")


def type_into(cluster, command):
    answer = ANSWERS[command.split()[0]]
    before = cluster.text().count(answer)
    cluster.say(command)
    cluster.wait(answer, before + 1)
    if command == "add":
        wait_for_brokers(4)


def walk(folder):
    page = pathlib.Path(harness.REPO, "docs/start/broker.md").read_text(encoding="utf-8")
    section = re.search(r"^## A tour.*?^## ", page, re.MULTILINE | re.DOTALL)[0]
    (folder / "build").symlink_to(BUILD)
    shown = []
    with contextlib.ExitStack() as stack:
        cluster = Tool(folder)
        cluster.proc = stack.enter_context(subprocess.Popen(
            [*re.search(r"`(make \S+)`", section)[1].split(), "-C", harness.REPO,
             "--old-file=runnable", f"BUILD={BUILD}", f"DATA={folder}/data"],
            stdin=subprocess.PIPE, stdout=stack.enter_context(open(cluster.output, "wb")),
            stderr=subprocess.STDOUT))
        stack.callback(cluster.say, "quit")
        cluster.wait("Kafka clients connect to")
        cluster.wait(r"broker b\d is the controller")
        wait_for_brokers(3)
        terminal = stack.enter_context(contextlib.closing(Terminal(folder)))
        for step in STEP.finditer(section):
            if step["url"]:
                find_the_lagging_group(folder, step["url"])
            elif step["typed"]:
                type_into(cluster, step["typed"])
            else:
                lines = terminal.run(step["command"])
                assert set(step["output"].splitlines()) <= set(lines), lines
                shown += lines
        assert "nothing is lost" in shown
        assert any("done with" in line for line in shown), "balance has moved nothing"
        assert any(re.match(r"orders +\d +copy", line) for line in shown), "no plan names the topic"
        sent = len((folder / "data" / "sent").read_text().splitlines())
        assert sent > 0 and any(f"wrote {sent} records" in line for line in shown)
        terminal.run("reeve kafka status")


@pytest.mark.long
def test_a_new_user_follows_the_readme(tmp_path):
    if why := browser.missing():
        harness.lacking(why)
    if subprocess.run([*NAMESPACE, "true"], capture_output=True, check=False).returncode:
        pytest.skip("this user cannot make a network namespace")
    done = subprocess.run([*NAMESPACE, sys.executable, "-B", __file__, tmp_path], check=False,
                          env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)})
    if done.returncode == TIMED_OUT:
        assert not re.search("failed with exit code|ended by SIG(?!KILL)", Tool(tmp_path).text())
        raise timeouts.Timeout("see the stderr of the walk")
    done.check_returncode()


if __name__ == "__main__":
    try:
        walk(pathlib.Path(sys.argv[1]))
    except Exception as why:
        if not timeouts.deserves_second_try(why):
            raise
        traceback.print_exc()
        sys.exit(TIMED_OUT)
