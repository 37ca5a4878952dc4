# SPDX-License-Identifier: Apache-2.0
"""Which cluster `reeve kafka` talks to: options, variables and named clusters.

Nothing listens at the addresses A and B, so the error tells where a command has gone.
"""
import select
import socket

import pytest
from cluster import Cluster
from harness import free_port
from kshell import NO, NO_CONNECTION, OK, USAGE, Shell

LOGIN = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=u\nsasl.password=p\n"


class Home:
    def __init__(self, folder):
        self.folder = folder
        self.at = {name: f"127.0.0.1:{free_port()}" for name in "AB"}

    def shell(self, variables=""):
        shell = Shell("", XDG_CONFIG_HOME=str(self.folder))
        for pair in variables.format(**self.at).split():
            shell.env.update([f"REEVE_KAFKA_{pair}".split("=")])
        return shell

    def says(self, code, line, variables=""):
        return self.shell(variables).fails(code, *line.format(**self.at).split())

    def goes_to(self, name, line, variables=""):
        """Returns the notes."""
        *notes, error = self.says(NO_CONNECTION, line, variables).splitlines()
        assert self.at[name] in error
        return "\n".join(notes)


@pytest.fixture
def home(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    home = Home(tmp_path)
    for name, text in {"a": "bootstrap.servers={A}", "b": "metadata.broker.list={B}",
                       "via": "reeve.via=k.invalid:1={B}", "rpk": "brokers:\n  - {A}",
                       "login": LOGIN, "login-a": LOGIN + "bootstrap.servers={A}"}.items():
        (tmp_path / name).write_text(text.format(**home.at))
    return home


@pytest.mark.parametrize(("options", "variables"), [
    ("-X bootstrap.servers={B}", "SERVER={A}"), ("-X metadata.broker.list={B}", "CONFIG=a"),
    ("-F b", "SERVER={A}"), ("-b {B} -F a", ""), ("-b {B} -X bootstrap.servers={A}", ""),
    ("-X bootstrap.servers={A} -X metadata.broker.list={B}", ""), ("", "SERVER={B} CONFIG=a"),
    ("--via k.invalid:1={B}", "SERVER={A}"), ("-X bootstrap.severs={A}", "SERVER={B}"),
    ("-F via", "SERVER={A}"), ("-F rpk", "SERVER={B}"),
    ("-X bootstrap.controllers={A}", "SERVER={B}"), ("", "SERVERS={A} CONFIG=b")])
def test_sources_that_contradict_each_other(home, options, variables):
    for line in "topic list", "group reset g --to earliest", "balance --status":
        assert home.goes_to("B", f"{line} {options}", variables)
    for line in "topic delete t -y", "group reset g --to earliest --execute", "quorum remove 1":
        assert "nothing was changed" in home.says(USAGE, f"{line} {options}", variables)


@pytest.mark.parametrize(("options", "variables"), [
    ("-b {B}", "SERVER={A}"), ("-b {B}", "CONFIG=a"), ("-F a -X bootstrap.servers={B}", ""),
    ("-F b", "CONFIG=a"), ("-F b", "SERVER={A},PLAINTEXT://{B}"), ("-F login", "SERVER={B}"),
    ("-b {B}", "CONFIG=login"), ("", "SERVER={B} CONFIG=login")])
def test_sources_that_are_unambiguous(home, options, variables):
    assert home.goes_to("B", f"topic delete t --yes {options}", variables) == ""


def test_a_variable_of_another_tool_is_not_taken_for_localhost():
    # The wrong protocol keeps this away from localhost:9092 even if the check is broken.
    said = Shell("", RPK_BROKERS="k.invalid").fails(
        USAGE, "topic", "delete", "t", "-Xsecurity.protocol=none")
    assert "RPK_BROKERS has no effect on this program; nothing was changed" in said


def test_a_login_stays_with_its_cluster(home):
    for variables in "CONFIG=login-a", "CONFIG=login SERVER={A}":
        assert "belongs to" in home.says(USAGE, "topic list -b {B}", variables)
    assert "belongs to" in home.goes_to("B", "topic list -b {B} -F login-a")


def test_named_clusters(home):
    shell, folder = home.shell(), home.folder / "reeve" / "clusters"
    shell.ok("cluster", "add", "prod", "-F", "login-a")
    home.shell("SERVER={A} CONFIG=login").ok("cluster", "add", "test", "-F", "b")
    assert [path.stat().st_mode & 0o077 for path in [folder, *folder.iterdir()]] == [0, 0, 0]
    assert "--replace" in home.says(NO, "cluster add prod -b {B}")
    shell.ok("cluster", "use", "prod")
    assert [list(row.values()) for row in shell.table("cluster", "list")] == [
        ["prod", "yes", home.at["A"], "SASL_PLAINTEXT", "-"],
        ["test", "-", home.at["B"], "PLAINTEXT", "-"]]
    assert shell.complete("status", "--profile", "") == ["prod", "test"]

    assert home.goes_to("A", "topic list") == ""
    assert home.goes_to("B", "topic list -b {B}") == ""
    assert home.goes_to("B", "topic list", "PROFILE=test") == ""
    assert home.goes_to("B", "topic list --profile test", "SERVER={A}") == ""
    assert "prod is chosen" in home.says(USAGE, "topic delete t -y", "SERVER={B}")
    assert "prod is chosen" in home.goes_to("B", "topic list", "SERVER={B}")
    assert "both" in home.says(USAGE, "topic list", "PROFILE=prod SERVER={B}")

    shell.ok("cluster", "add", "prod", "--replace", "-F", "b")
    (folder / "prod.properties").chmod(0o644)
    assert "chmod 600" in home.goes_to("B", "topic list")
    shell.ok("cluster", "remove", "prod")
    assert [path.name for path in folder.iterdir()] == ["test.properties"]
    assert "no cluster prod" in home.says(USAGE, "topic list --profile prod")


@pytest.mark.parametrize(("line", "text"), [
    ("../x -b {A}", "a name"), ("x", "-b HOST:PORT"), ("x --via {A}", "advertised address first"),
    ("x --via k:1={A} --via k:2={A}", "of its own"), ("x -X bootstrap.servers=", "empty")])
def test_a_wrong_cluster_is_not_saved(home, line, text):
    assert text in home.says(USAGE, f"cluster add {line}", "SERVER={B}")
    assert not (home.folder / "reeve").exists()


@pytest.mark.parametrize(("text", "saved"), [
    ("sasl.password=ex\\ample", "sasl.password: ex\\\\ample"),
    ("\ufeffsasl.password=a\\\r\nacks=1", "sasl.password: a\\\\\nacks: 1"),
    ("sasl.username=a\\=\\:\\n", "sasl.username: a=:\\\\n"),
    ("sasl.password: a\\\\b", "sasl.password: a\\\\b"),
    ("ssl.key.password=a\\b\nsasl.mechanisms=PLAIN", "ssl.key.password: a\\\\b"),
    ("ssl.key.password=a\\b", "ssl.key.password: ab")])
def test_a_backslash_is_read_as_the_owner_of_the_key_does(home, text, saved):
    (home.folder / "f").write_bytes(text.encode())
    home.shell().ok("cluster", "add", "x", "-b", home.at["A"], "-F", "f")
    assert (home.folder / "reeve/clusters/x.properties").read_text().startswith(saved + "\n")


def test_swapped_routes_are_refused(tmp_path):
    with Cluster(tmp_path, ("broker,controller", "broker")) as cluster:
        cluster.start()
        a, b = (node.address for node in cluster.nodes)
        Shell("", f"--via={a}={a}", f"--via={b}={b}").ok("status", "--wait", "60s")
        assert "leads to another broker" in Shell("", f"--via={a}={b}", f"--via={b}={a}").fails(
            NO_CONNECTION, "status")


def test_a_saved_cluster_without_servers_is_not_localhost(home):
    home.says(OK, "cluster add prod -b {A}")
    (home.folder / "reeve/clusters/prod.properties").write_text("")
    assert "names no server" in home.says(USAGE, "topic list --profile prod")
    assert "names no server" in home.says(USAGE, "topic list", "PROFILE=prod")
    home.says(OK, "cluster add prod --replace -b {A}")
    home.goes_to("A", "broker unregister 4 --yes --profile prod")


def test_two_brokers_of_one_cluster_are_no_contradiction(home):
    with Cluster(home.folder, ("broker,controller", "broker")) as cluster, \
            socket.create_server(("127.0.0.1", 0)) as stranger:
        for node in cluster.nodes:
            home.at[f"N{node.id}"] = at = f"127.0.0.1:{free_port()}"
            node.properties["listeners"] += f",SASL_PLAINTEXT://{at}"
        cluster.set({
            "listener.security.protocol.map":
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.sasl_plaintext.plain.sasl.jaas.config":
                'org.apache.kafka.common.security.plain.PlainLoginModule required user_u="p";'})
        cluster.start()
        cluster.wait_brokers_known()
        home.at["X"] = f"127.0.0.1:{stranger.getsockname()[1]}"
        delete = "topic delete t -y --if-exists "
        home.says(OK, delete + "-F login -X bootstrap.servers={A},{N1}", "SERVER={N2}")
        home.says(OK, delete + "-b {N1}", "SERVER={N2} CONFIG=login")
        assert "nothing was changed" in home.says(
            USAGE, delete + "-F login -X bootstrap.servers={N1}", "SERVER={X}")
        assert "belongs to" in home.says(USAGE, delete + "-b {X}", "SERVER={N2} CONFIG=login")
        assert select.select([stranger], [], [], 0)[0] == []
