# SPDX-License-Identifier: Apache-2.0
"""Files with process.roles, beside the recorded verdicts and keys of Kafka 4."""
import fnmatch
import pathlib
import runpy
import subprocess

import administer
import harness
import kwire
from brokers import BIN
from cluster import Cluster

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


TYPES = ["", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD"]
TOPIC, BROKER, DEFAULT = 2, 4, 5
TOPIC_AUTHORIZATION_FAILED, INVALID_CONFIG = 29, 40
# Kafka has no default for these keys, and we describe the value that is in force.
DERIVED = {"log.flush.interval.ms", "log.retention.ms", "log.roll.ms", "log.roll.jitter.ms"}
# The order of Kafka's map is random. config.providers is listed only if it is set.
UNCOMPARED = {"listener.security.protocol.map", "config.providers"}
OWN_KEYS = {"allow.everyone.if.no.acl.found", "broker.suspicion.timeout.ms", "controller.eligible",
            "console.allow.anonymous", "console.allowed.hosts", "console.listener",
            "console.login.listener.name", "metrics.group.lag.interval.ms",
            "coordinator.hash", "metrics.listener", "num.threads", "super.users",
            "takeover.lost.nodes", "console.access", "console.cluster.name",
            "log.scrub.interval.ms", "replica.recovery.time.percent", "logging.format",
            "metrics.per.partition.enable", "audit.access.topics", "events.category.bytes",
            *(f"self.healing.{key}" for key in (
                "mode", "delay.ms", "interval.ms", "slow.ms", "disk.percent",
                "traffic.bytes.per.second")),
            *(f"console.schema.registry.{key}" for key in (
                "url", "basic.auth.user.info", "ssl.truststore.location", "ssl.truststore.password",
                "ssl.keystore.location", "ssl.keystore.password"))}


def describe(conn, kind, name):
    result, = conn.ask("describe_configs", 4, {"resources": [
        {"resource_type": kind, "resource_name": name}]})["results"]
    return {c["name"]: c for c in result["configs"]}


def create(conn, name, **settings):
    configs = [{"name": key.replace("_", "."), "value": value} for key, value in settings.items()]
    topic = {"name": name, "num_partitions": 1, "replication_factor": 1, "configs": configs}
    return conn.ask("create_topics", 7, {"timeout_ms": 30000, "topics": [topic]})["topics"][0]


def test_a_node_has_the_keys_and_defaults_of_kafka_4(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as cluster:
        conn = kwire.Conn(cluster.start().nodes[0].port)
        created = create(conn, "t", remote_copy_lag_ms="0")
        ours = {"broker": describe(conn, BROKER, "1"), "topic": describe(conn, TOPIC, "t")}
        assert {c["name"] for c in created["configs"]} == ours["topic"].keys()
        assert create(conn, "small", segment_bytes="1048575")["error_code"] == INVALID_CONFIG
        assert create(conn, "old", message_format_version="2.8")["error_code"] == 0
        assert "message.format.version" in describe(conn, TOPIC, "old")
        conn.close()
    wrong = []
    for of, key, kind, default in rows("keys.txt"):
        entry = ours[of].pop(key, None) if of != "internal" else None
        if of == "internal" or key in UNCOMPARED:
            continue
        if entry and entry["config_source"] == DEFAULT and key not in DERIVED:
            value = entry["value"]
            found = TYPES[entry["config_type"]], "null" if value is None else value
            wanted = kind, default
            wrong += [(key, found, wanted)] * (found != wanted)
        wrong += [key] * (not entry)
    assert not wrong, wrong
    assert (ours["broker"].keys() - OWN_KEYS, ours["topic"]) == (set(), {})


def test_the_standard_authorizer(tmp_path):
    authorizer = {"authorizer.class.name":
                  "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    with Cluster(tmp_path, ["broker,controller"], authorizer) as cluster:
        for super_users, code in ((None, TOPIC_AUTHORIZATION_FAILED), ("User:ANONYMOUS", 0)):
            cluster.set({"super.users": super_users})
            conn = kwire.Conn(cluster.start().nodes[0].port)
            assert create(conn, "t")["error_code"] == code
            conn.close()
            cluster.stop()


def test_a_leftover_zookeeper_connect_is_named_at_once(tmp_path):
    done = check(tmp_path, [*CASES["lines_of"]("combined", ""), "zookeeper.connect=127.0.0.1:1"])
    assert done.returncode == 0 and "remove the key, unless" in done.stderr, done.stderr


def test_relative_directories_are_known_by_their_absolute_paths(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with Cluster(tmp_path, ["broker,controller"], {"log.dirs": "a,./b/"}) as c:
        port = c.start().nodes[0].port
        administer.create(port, "t")
        dirs = kwire.ask(port, "describe_log_dirs", 2)["results"]
        assert [d["log_dir"] for d in dirs] == [f"{tmp_path}/a", f"{tmp_path}/b"]
        for path, error in [(f"{tmp_path}/b", "NONE"), (f"{tmp_path}/./b", "NONE"),
                            ("./b/", "NONE"), ("/b", "LOG_DIR_NOT_FOUND")]:
            assert administer.error(port, "alter_replica_log_dirs", 2, dirs=[
                {"path": path, "topics": [{"name": "t", "partitions": [0]}]}]) == error


def test_internal_segment_bytes_gives_small_segments(tmp_path):
    with Cluster(tmp_path, ["broker,controller"]) as c:
        node, key = c.start().nodes[0], "internal.segment.bytes"
        administer.create(node.port, "t")
        assert key not in administer.settings(node.port, administer.TOPIC, "t")
        assert administer.configure(node.port, administer.TOPIC, "t", key, "1000") == "NONE"
        assert administer.settings(node.port, administer.TOPIC, "t")[key] == "1000"
        assert [administer.produce(node.port, "t") for _ in range(3)] == ["NONE"] * 3
        assert len(list(pathlib.Path(node.data, "t-0").glob("*.log"))) == 3
