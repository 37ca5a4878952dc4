# SPDX-License-Identifier: Apache-2.0
"""Delegation tokens: their rules, the shell, and that they last in every mode and migration."""
import base64
import re
import subprocess

import harness
import kshell
import points
import pytest
import releases
import stores
from brokers import kcat
from cluster import EMBEDDED, KRAFT, ZOOKEEPER, Cluster, zookeeper_defaults
from delegation import (
    DAY_MS,
    KEY,
    check_changes,
    check_kept,
    check_rights,
    check_times,
    create,
    describe,
    error,
    everywhere,
    expire,
    listen,
    logs_in,
    renew,
    samples,
    wait_state,
)
from kafka_java import RELEASE_3
from logins import AUTHORIZER, PLAIN
from nodes import KAFKA
from releases import REEVE
from tiered import TieredCluster


def shell_of(node, folder, jaas, mechanism="PLAIN"):
    file = folder / f"{mechanism}.properties"
    file.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n{jaas}")
    return kshell.Shell(f"{node.host}:{node.login_port}", "-F", file)


def shell_of_ann(node, folder):
    return shell_of(node, folder, f'sasl.jaas.config={PLAIN}username="ann" password="p";')


@pytest.mark.parametrize("programs", [
    pytest.param((REEVE, REEVE), id="reeve"),
    pytest.param((KAFKA, KAFKA), id="kafka", marks=pytest.mark.long),
    pytest.param((KAFKA, REEVE), id="under-kafka", marks=pytest.mark.long)])
def test_the_rules(tmp_path, programs):
    with listen(Cluster(tmp_path, ["controller", "broker"], AUTHORIZER, mode=KRAFT)) as c:
        if KAFKA in programs:
            c.format()
        for node, program in zip(c.nodes, programs, strict=True):
            node.program = program
        node = c.start().brokers[0]
        check_times(node)
        check_rights(node)
        if node.program == REEVE:
            log = node.log(0)
            assert re.search(r"User:ben creates the delegation token \S{22} for User:ann", log)
            assert re.search(r"User:ann renews the delegation token \S{22} of User:ann", log)
            assert re.search(r"User:job@a b removes the delegation token \S{22} of User:ann", log)
            assert "User:eve renews" not in log and "k3y" not in log
            assert not re.search(r"\S{86}==", log)


def test_the_shell(tmp_path):
    with listen(Cluster(tmp_path, ["broker"], AUTHORIZER, mode=EMBEDDED)) as c:
        (node,) = c.start().nodes
        admin, ann = kshell.Shell(node.address), shell_of_ann(node, tmp_path)
        assert "needs a login" in admin.fails(kshell.NO, "token", "list")
        assert "CreateTokens" in ann.fails(kshell.NO, "token", "create", "--owner", "ben")
        assert "renewers" in ann.fails(kshell.NO, "token", "create", "--renewer", "x" * 3000)
        ann.fails(kshell.USAGE, "token", "create", "--max-lifetime", "0s")
        for topic in "hers", "other":
            admin.ok("topic", "create", topic)
        admin.ok("acl", "create", "--allow-principal", "ann", "--operation", "Describe",
                 "--topic", "hers")

        jaas = ann.ok("token", "create", "--renewer", "ben", "--max-lifetime", "2d", "--jaas")
        job = shell_of(node, tmp_path, jaas, "SCRAM-SHA-256")
        assert [t["name"] for t in job.json("topic", "list")["topics"]] == ["hers"]
        assert "a token is not enough" in job.fails(kshell.NO, "token", "create")

        (t,) = ann.json("token", "list")["tokens"]
        assert (t["owner"], t["renewers"], t["secret"]) == ("User:ann", ["User:ben"], None)
        assert t["max_ms"] - t["issue_ms"] == 2 * DAY_MS
        (row,) = ann.table("token", "list", "ben", "--secrets")
        assert row["ID"] == t["id"] and f'"{row["SECRET"]}"' in jaas
        assert row["SECRET"] not in ann.ok("token", "list")
        assert ann.json("token", "list", "eve") == {"tokens": []}
        assert ann.json("token", "renew", t["id"], "--period", "1h")["expiry_ms"] < t["expiry_ms"]

        assert "--yes" in ann.fails(kshell.USAGE, "token", "expire", t["id"])
        assert "expires at" in ann.ok("token", "expire", t["id"], "--after", "0s", "--yes")
        assert ann.table("token", "list")[0]["EXPIRES"] == "expired"
        job.fails(kshell.NO_CONNECTION, "topic", "list")
        assert "removed token" in ann.ok("token", "expire", t["id"], "--yes")
        assert "no token with that id" in ann.fails(kshell.NO, "token", "renew", t["id"])
        assert [e["kind"] for e in admin.json("events")["events"] if e["object"] == t["id"]] == [
            "token_created", "token_expired", "token_expired"]


def test_a_cluster_shares_keeps_and_sweeps_its_tokens(tmp_path):
    settings = {"delegation.token.expiry.check.interval.ms": 200}
    with listen(Cluster(tmp_path, ["controller", "broker", "broker"], settings)) as c:
        controller, one, other = c.nodes
        controller.properties["delegation.token.max.lifetime.ms"] = 30 * DAY_MS
        other.properties.update({KEY: None, "delegation.token.master.key": "k3y"})
        c.start()
        check_changes(c, one, other)
        tokens = samples(one)
        assert 30 * DAY_MS in {t["max_timestamp"] - t["issue_timestamp"] for t in tokens.values()}
        assert not error(create(other, lifetime_ms=1))
        check_kept(c, tokens)
        assert "disagree" not in one.log(0)

        subprocess.run([kshell.BIN, "backup", controller.file, tmp_path / "copy"], check=True)
        c.kill()
        check_kept(c.start(), tokens)
        c.stop()
        controller.wipe()
        subprocess.run([kshell.BIN, "restore", tmp_path / "copy", controller.file], check=True)
        check_kept(c.start(), tokens)


@pytest.mark.parametrize("odd", ["another key", "no key", *harness.long("an earlier release")])
def test_a_broker_that_cannot_take_the_tokens_is_reported(tmp_path, odd):
    def is_reported():
        return KEY in kshell.Shell(one.address).run("status").stdout.decode()

    with listen(Cluster(tmp_path, ["broker,controller", "broker"])) as c:
        one, other = c.nodes
        other.properties[KEY] = {"another key": "other", "no key": None}.get(odd, "k3y")
        other.program = releases.V0_3 if odd == "an earlier release" else REEVE
        token = create(c.start().nodes[0])
        assert logs_in(one, token) and not logs_in(other, token)
        c.wait(is_reported, "a finding")
        assert odd != "no key" or error(create(other)) == "DELEGATION_TOKEN_AUTH_DISABLED"
        other.stop()
        other.properties[KEY] = "k3y"
        assert logs_in(other.start(REEVE), token)
        c.wait(lambda: not is_reported(), "no finding")


@pytest.mark.long
def test_tokens_are_in_the_backup_in_a_bucket(tmp_path):
    def cluster(name):
        return listen(TieredCluster(tmp_path / name, ["broker,controller"],
                                    {"remote.log.backup.max.lag.ms": 100}, store))

    store = stores.Folder(tmp_path / "bucket")
    with cluster("a") as c:
        tokens = samples(c.start().nodes[0])
        points.wait_all_saved(c)
    with cluster("b") as c:
        plan = kshell.Shell(c.start().addresses).run("tier", "restore", "--dry-run")
        assert b"was removed after the backup becomes valid again" in plan.stderr
        assert points.restore(c)["losses"] == []
        check_kept(c, tokens)


def test_tokens_move_in_from_a_service_and_out(tmp_path, make_server):
    server = make_server({})
    with listen(Cluster(tmp_path, ["broker,controller"])) as c:
        (node,) = c.nodes
        inside, service = node.properties, {"zookeeper.connect": f"{server.hosts}/kafka"}
        outside = {**inside, **service, "process.roles": None,
                   "controller.quorum.voters": None, "controller.listener.names": None,
                   "listeners": re.sub(r",CONTROLLER[^,]*", "", inside["listeners"])}
        node.properties = outside
        tokens = samples(node.start())
        node.stop()
        node.properties = {**inside, **service}
        node.start()
        c.run_everywhere("move", "in")
        server.kill()
        node.stop()
        node.properties = inside
        check_kept(c.start(), tokens)

        removed = tokens[min(tokens)]
        assert not error(expire(node, removed))
        tokens = samples(node)
        node.stop()
        node.properties = {**inside, **service}
        server.start()
        node.start()
        argv = [releases.binary(REEVE), "move", "out", tmp_path / "snapshot", node.file]
        with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as move:
            try:
                assert b"has the metadata" in move.stdout.readline()
                server.stop()
                subprocess.run([kshell.BIN, "restore", "--replace", tmp_path / "snapshot",
                                server.write_config()], check=True)
                server.start()
                assert move.wait(60) == 0
            finally:
                move.kill()
        node.stop()
        node.properties = outside
        check_kept(c.start(), tokens)
        assert not logs_in(node, removed)


@pytest.mark.long
def test_a_rollback_keeps_what_the_earlier_release_does_not_know(tmp_path):
    def roll(program):
        for node in c.nodes:
            node.stop()
            node.start(program)

    with listen(Cluster(tmp_path, ["broker,controller"] * 3)) as c:
        one = c.start().nodes[0]
        tokens, shell = samples(one), kshell.Shell(c.addresses)
        shell.ok("config", "set", "--client-metrics", "all", "metrics=*")
        shell.ok("config", "set", "--all-brokers", "topic.policy.names=ok.*")
        roll(releases.V0_3)
        shell.ok("config", "set", "--all-brokers", "log.retention.ms=1d")
        shell.ok("topic", "create", "old")
        roll(REEVE)
        check_kept(c, tokens)
        assert "*" in shell.ok("config", "get", "--client-metrics", "all")
        assert b"topic.policy.names" in shell.run("topic", "create", "new").stderr


# ---- with Apache Kafka

@pytest.mark.long
def test_beside_kafka_3_on_zookeeper(tmp_path, make_server):
    with listen(Cluster(tmp_path, ["broker"] * 2, zookeeper_defaults(2), mode=ZOOKEEPER,
                        service=make_server({}))) as c:
        kafka, reeve = c.nodes
        tokens = samples(kafka.start(KAFKA))
        reeve.start(REEVE)
        check_kept(c, tokens)
        check_changes(c, kafka, reeve)
        check_changes(c, reeve, kafka)
        tokens = samples(reeve)
        check_kept(c, tokens)
        kafka.replace(REEVE)
        check_kept(c, tokens)


@pytest.mark.long
@pytest.mark.parametrize("release", [RELEASE_3, None], ids=["3.9", "4.4"])
def test_beside_kraft_a_takeover_and_the_way_back(tmp_path, release):
    more = {"release": release} if release else {}
    with listen(Cluster(tmp_path, ["controller", "broker", "broker"], mode=KRAFT, **more)) as c:
        _, kafka, reeve = c.nodes
        reeve.program = REEVE
        c.format().start()
        tokens = samples(kafka)
        check_changes(c, kafka, reeve)
        check_changes(c, reeve, kafka)
        check_kept(c, tokens)

        reeve.properties[KEY] = "other"
        token = create(reeve.restart())
        assert f"{KEY} is not that of the controller" in reeve.log(0)
        wait_state(reeve, token)
        assert not error(expire(reeve, token))
        reeve.properties[KEY] = "k3y"

        c.stop()
        check_kept(c.start(program=REEVE), tokens)
        first, second, _ = tokens.values()
        assert not error(expire(kafka, first)) and not error(renew(kafka, second, ms=DAY_MS // 2))
        tokens = samples(kafka)
        everywhere(c, lambda node: describe(node) == tokens)
        c.stop()
        c.run_everywhere("move", "back")
        check_kept(c.start(program=KAFKA), tokens)
        assert not logs_in(kafka, first)


@pytest.mark.long
def test_the_tools_of_kafka(tmp_path):
    with listen(Cluster(tmp_path, ["broker"], mode=EMBEDDED)) as c:
        (node,) = c.start().nodes
        kcat(node, "-P", "-t", "orders", stdin="x\n")
        ann = shell_of_ann(node, tmp_path)
        server = "--bootstrap-server", f"{node.host}:{node.login_port}"
        tool = "kafka-delegation-tokens.sh", *server, "--command-config", ann.options[-1]
        made = c.tools.check(*tool, "--create", "--max-life-time-period", -1,
                             "--renewer-principal", "User:ben")
        (token,) = describe(node).values()
        secret = base64.b64encode(token["hmac"]).decode()
        assert secret in made
        assert secret in c.tools.check(*tool, "--describe", "--owner-principal", "User:ann")
        c.tools.check(*tool, "--renew", "--renew-time-period", -1, "--hmac", secret)
        c.tools.check(*tool, "--expire", "--expiry-time-period", -1, "--hmac", secret)
        assert describe(node) == {}
        job = shell_of(node, tmp_path, ann.ok("token", "create", "--jaas"), "SCRAM-SHA-512")
        assert "orders" in c.tools.check("kafka-topics.sh", *server, "--list",
                                         "--command-config", job.options[-1])
