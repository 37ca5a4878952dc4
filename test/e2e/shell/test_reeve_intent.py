# SPDX-License-Identifier: Apache-2.0
"""Input that may mean something else gets a warning or a refusal."""
import pytest
from reeve_shell import OK, USAGE, ok, program, run


def test_a_deletion_needs_a_clear_target(any_server):
    hosts = any_server.hosts
    ok(any_server, "create", "-p", "/app/a/b", "kept")
    for line in (["deleteall", "/app/"], ["rm", "-r", "/app/a/b", "/app//a"], ["mv", "/app/a", ""],
                 ["set", "/app/a/b/", "x"], ["set", "-v", "0", "/app/a/b", "two", "words"],
                 ["-s", f"{hosts}/app", "deleteall", "/a"]):
        assert run(any_server, *line).code == USAGE, line
    assert ok(any_server, "get", "/app/a/b/").out == "kept\n"
    done = program("delete", "app/a/b", REEVE_SERVER=hosts)
    assert (done.code, done.err) == (OK, "")
    done = program("-s", hosts, "deleteall", "/app", REEVE_SERVER=f"{hosts}/other")
    assert (done.code, done.err) == (OK, "")


def test_only_a_terminal_is_told_the_ensemble(service, terminal, top):
    ok(service, "create", "-p", f"{top}/a/b")
    t = terminal()
    t.send(f"deleteall {top}/a\n")
    t.expect(f"Ensemble {service.hosts}: deleteall {top}/a")


@pytest.mark.parametrize("line, says", [
    ("--timeout 30 version", "is in milliseconds"),
    ("--ca= version", "has an empty value"),
    ("--kerberos --auth sasl:a:b version", "given twice"),
    ("--auth sasl:a:b --kerberos version", "password has no effect"),
    ("-client-configuration DIR version", "Is a directory"),
    ("log --recover DIR/out --to 5 DIR", "takes no --from or --to"),
    ("log --to 4294967297 DIR", "read as hexadecimal"),
    ("snapshot --depth 2 DIR", "--depth has no effect without --summary"),
    ("backup --check --keep 7 DIR", "--keep has no effect with --check"),
    ("restore --dry-run --time 2200-01-01 DIR DIR", "2200-01-01T00:00:00+0000, in the future"),
])
def test_options(line, says, tmp_path):
    assert says in program(*(word.replace("DIR", str(tmp_path)) for word in line.split())).err


def test_admin_does_not_take_this_machine_for_the_named_server():
    # The command is too long to be sent, so the test reaches no port if the check is missing.
    done = program("-s", "127.0.0.2:2181", "admin", "x" * 2000)
    assert done.code == USAGE and "does not choose the admin server" in done.err


def test_settings_of_apaches_client_are_not_ignored_silently(tmp_path):
    file = tmp_path / "client.cfg"
    file.write_text("zookeeper.ssl.client.enable=true\nzookeeper.ssl.keystore.password=secret\n"
                    "zookeeper.ssl.trustStore.location=ca.pem\nzookeeper.ssl.trustStore.type=PEM\n"
                    "zookeeper.client.secure=false\n")
    assert program("-client-configuration", file, "version",
                   CLIENT_JVMFLAGS="-Djava.security.auth.login.config=x").err.splitlines() == [
        "the client's key ssl.client.enable has no effect; use zookeeper.client.secure",
        "the client's key ssl.keystore.password has no effect; use ssl.keyStore.password",
        "there is no TLS without zookeeper.client.secure=true",
        "CLIENT_JVMFLAGS has no effect; a login needs --jaas"]
    assert "no TLS" not in program("--ca", "ca.pem", "-client-configuration", file, "version").err
