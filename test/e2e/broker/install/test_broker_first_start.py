# SPDX-License-Identifier: Apache-2.0
"""`make run-broker` and a broker without a file open each other's folders, in the mode that those
have. They use the usual ports, so they run in a network namespace."""
import contextlib
import subprocess
from pathlib import Path

import harness
import pytest

BUILD = Path(harness.REEVE_BIN).parent
ALONE = ["unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]


@contextlib.contextmanager
def serving(how, data):
    """Yields a function that runs `reeve kafka` beside the broker."""
    command = {"make": ["make", "-sC", harness.REPO, "run-broker", "--old-file=runnable",
                        f"BUILD={BUILD}", f"DATA={data}"],
               "program": [BUILD / "reeve-broker", "--data-dir", data / "kafka",
                           "--set", "listeners=PLAINTEXT://127.0.0.1:9092"]}[how]
    with subprocess.Popen([*ALONE, *command], stdout=subprocess.PIPE, text=True) as server:
        def shell(words, stdin=""):
            return subprocess.run(
                ["nsenter", f"--target={server.pid}", "--user", "--net", "--preserve-credentials",
                 BUILD / "reeve", "kafka", *words.split()],
                input=stdin, text=True, stdout=subprocess.PIPE, check=False).stdout

        try:
            assert any("serves Kafka clients on 127.0.0.1:9092" in line for line in server.stdout)
            yield shell
        finally:
            server.terminate()


@pytest.mark.parametrize(("first", "second"), [("make", "program"), ("program", "make")])
def test_a_folder_keeps_its_mode(first, second, tmp_path):
    if subprocess.run([*ALONE, "true"], check=False).returncode:
        harness.lacking("this user may not create namespaces")
    with serving(first, tmp_path) as shell:
        shell("topic create t")
        harness.poll_until(lambda: "t" in shell("topic list --quiet").split(), 60)
        shell("produce t", "kept\n")
    with serving(second, tmp_path) as shell:
        assert shell("consume t") == "kept\n"
        assert ("127.0.0.1:9093" in shell("quorum list")) == (first == "make")
