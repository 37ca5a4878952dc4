# SPDX-License-Identifier: Apache-2.0
"""Files with process.roles, beside the recorded verdicts and keys of Kafka 4."""
import fnmatch
import pathlib
import runpy
import subprocess

import harness
from brokers import BIN

GOLDEN = pathlib.Path(harness.REPO, "test/golden/kafka/configs")
CASES = runpy.run_path(GOLDEN / "config_cases.py")
# Keys that cannot be written with their defaults, and an internal key of topics.
NOT_AT_DEFAULT = ("log.flush.interval.ms", "log.retention.minutes", "log.retention.ms",
                  "log.roll.ms", "broker.id", "listener.security.protocol.map",
                  "internal.segment.bytes")


def rows(name):
    lines = (GOLDEN / name).read_text().splitlines()
    return [line.split("\t") for line in lines if not line.startswith("#")]


def check(folder, lines, *args):
    (folder / "server.properties").write_text("".join(line + "\n" for line in lines))
    return subprocess.run([BIN, "--check-config", "server.properties", *args], cwd=folder,
                          text=True, capture_output=True, timeout=20, check=False)


def test_verdicts(tmp_path):
    recorded = {(role, change): verdict for *both, change in rows("verdicts.txt")
                for verdict, roles in zip(("accepted", "refused"), both)
                for role in roles.split(",") if role != "-"}
    assert recorded.keys() == set(CASES["CASES"]), "run make kafka-configs"
    intended, used, wrong = rows("differences.txt"), set(), []
    for (role, change), of_kafka in recorded.items():
        done = check(tmp_path, CASES["lines_of"](role, change))
        ours = {0: "accepted", 1: "refused"}[done.returncode]
        found = {i for i, (verdict, pattern, _) in enumerate(intended)
                 if ours == verdict != of_kafka and fnmatch.fnmatchcase(change, pattern)}
        used |= found
        if ours != of_kafka and not found:
            wrong.append(f"{role}: {change}: {ours}: {done.stderr.strip()}")
    assert not wrong, "\n".join(wrong)
    assert not [row for i, row in enumerate(intended) if i not in used]


def test_every_key_is_known(tmp_path):
    lines = [f"{key}={value}" for of, key, _, value in rows("keys.txt")
             if of != "topic" and key not in NOT_AT_DEFAULT]
    done = check(tmp_path, [line.removesuffix("null") for line in lines]
                 + CASES["lines_of"]("combined", ""))
    assert done.returncode == 0 and "not needed here" in done.stderr, done.stderr
    assert "no such key" not in done.stderr and "unknown" not in done.stderr, done.stderr


def test_overrides_follow_the_file(tmp_path):
    done = check(tmp_path, CASES["lines_of"]("combined", ""), "--override", "node.id=7",
                 "--override=num.partitions=3")
    assert (done.returncode, done.stderr) == (0, "")
    assert {"node.id=7", "num.partitions=3"} <= set(done.stdout.splitlines())
    assert "zookeeper" not in done.stdout
    assert check(tmp_path, [], "--override", "node.id").returncode == 2


def test_the_check_looks_at_the_controller_listener(tmp_path):
    secure = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL & "
    for role, change, says in (
            ("controller", secure + "ssl.keystore.location=none.p12", "none.p12: No such file"),
            ("broker", secure + "ssl.truststore.location=none.pem", "none.pem: No such file"),
            ("combined", "metadata.log.dir=server.properties/m", "Not a directory")):
        done = check(tmp_path, CASES["lines_of"](role, change))
        assert done.returncode == 1 and says in done.stderr, done.stderr
    assert check(tmp_path, CASES["lines_of"]("broker", secure)).returncode == 0
    done = check(tmp_path, CASES["lines_of"]("combined", ""), "--embedded")
    assert done.returncode == 1 and "--embedded does not go with process.roles" in done.stderr
