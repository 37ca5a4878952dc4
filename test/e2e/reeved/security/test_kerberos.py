# SPDX-License-Identifier: Apache-2.0
"""Kerberos (SASL GSSAPI): clients that authenticate as Apache's Java client does, and servers with
each other."""
import os
import signal
import subprocess

import harness
import kdc
import pytest
import zk

PROVIDER = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
SERVICE = "zookeeper/localhost"


@pytest.fixture(scope="module")
def realm(tmp_path_factory):
    with kdc.running(tmp_path_factory.mktemp("kdc")) as k:
        yield k


def section(name, keytab, principal):
    return (f'{name} {{ {kdc.KRB5_CLASS} required useKeyTab=true storeKey=true '
            f'keyTab="{keytab}" principal="{principal}@{kdc.REALM}"; }};\n')


@pytest.fixture(scope="module")
def jaas(realm):
    text = (section("Server", realm.keytab(SERVICE), SERVICE)
            + section("Client", realm.keytab("app/host1"), "app/host1"))
    return realm.write("jaas.conf", text)


def start(make_server, realm, jaas, **more):
    config = {"java.security.auth.login.config": jaas, "authProvider.1": PROVIDER, **more}
    if harness.KIND == "apache":
        config["java.security.krb5.conf"] = realm.krb5_conf
    srv = make_server(config, start=False)
    srv.start(env={"KRB5_CONFIG": realm.krb5_conf})
    return srv


def shell(server, realm, jaas, *words):
    done = subprocess.run(
        harness.JAVA + [f"-Djava.security.auth.login.config={jaas}",
                        f"-Djava.security.krb5.conf={realm.krb5_conf}",
                        f"-Dzookeeper.server.principal={SERVICE}", "-cp", harness.CLASSPATH,
                        "org.apache.zookeeper.ZooKeeperMain", "-server", server.hosts, *words],
        capture_output=True, text=True, timeout=60, check=False)
    return done.stdout + done.stderr


@pytest.mark.parametrize("settings, name", [
    ({}, f"app/host1@{kdc.REALM}"),
    ({"kerberos.removeHostFromPrincipal": "true", "kerberos.removeRealmFromPrincipal": "true"},
     "app"),
], ids=["whole", "short"])
def test_java_client(make_server, realm, jaas, settings, name):
    srv = start(make_server, realm, jaas, sessionRequireClientSASLAuth="true", superUser="root",
                **settings)
    out = shell(srv, realm, jaas, "create", "/mine", "x", "auth::cdrwa")
    assert "Created /mine" in out, out + srv.stderr_tail()
    assert f"'sasl,'{name}" in shell(srv, realm, jaas, "getAcl", "/mine")


@pytest.mark.parametrize("members", ["RRR", "RAR", "ARA"])
def test_servers_authenticate(make_ensemble, realm, members):
    """Each program leads, and follows the other one."""
    jaas = realm.write(f"quorum-{members}.conf",
                       section("QuorumServer", realm.keytab("zkquorum/localhost"),
                               "zkquorum/localhost")
                       + section("QuorumLearner", realm.keytab("zk/127.0.0.1"), "zk/127.0.0.1"))
    e = make_ensemble(members, config={
        "java.security.auth.login.config": jaas, "java.security.krb5.conf": realm.krb5_conf,
        "quorum.auth.enableSasl": "true", "quorum.auth.learnerRequireSasl": "true",
        "quorum.auth.serverRequireSasl": "true"}).start(leader=3)
    with zk.Conn(e[1].port) as conn:
        conn.create("/led-by-3")
    # Otherwise server 1 may have the longer log, and win.
    harness.poll_until(lambda: e[1].zxid() == e[2].zxid() == e[3].zxid(), what="equal logs")
    e[3].stop()
    assert e.wait_leader().sid == 2
    e[3].start()
    e.wait_serving()
    e.wait_equal()


def test_a_server_of_another_host_is_refused(make_ensemble, realm):
    good, bad = (realm.write(f"{host}.conf",
                             section("QuorumServer", realm.keytab("zkquorum/localhost"),
                                     "zkquorum/localhost")
                             + section("QuorumLearner", realm.keytab(f"zk/{host}"), f"zk/{host}"))
                 for host in ("127.0.0.1", "elsewhere"))
    config = {"java.security.krb5.conf": realm.krb5_conf, "quorum.auth.enableSasl": "true",
              "quorum.auth.learnerRequireSasl": "true", "quorum.auth.serverRequireSasl": "true"}
    e = make_ensemble("RRR", config=config, per_member={
        sid: {"java.security.auth.login.config": bad if sid == 3 else good} for sid in (1, 2, 3)})
    e.start(wait=False)
    e.wait_serving([e[1], e[2]])
    refused = f"zk/elsewhere@{kdc.REALM} is of no host"
    harness.poll_until(lambda: refused in e[1].stderr_text() + e[2].stderr_text(), 20, refused)
    assert e[3].mode() is None


def test_bad_tokens(make_server, realm, jaas):
    """Each gets an error, and others do not notice."""
    srv = start(make_server, realm, jaas)
    with zk.Conn(srv.port) as other:
        for token in (b"", b"x" * 100, bytes(range(256)) * 200):
            conn = zk.Conn(srv.port)
            reply = conn.call(zk.SASL, zk.buf(token))
            assert (reply.err, reply.body) == (zk.AUTHFAILED, zk.buf(None))
            conn.expect_close()
            other.ping()


@pytest.mark.reeve_only("it writes a stack trace")
def test_missing_key(make_server, realm, jaas):
    bad = realm.write("bad.conf", section("Server", realm.dir + "/none", SERVICE))
    srv = make_server({"java.security.auth.login.config": bad}, start=False)
    srv.start(wait=False, env={"KRB5_CONFIG": realm.krb5_conf})
    assert srv.wait_exit() == 1
    assert f"no key of {SERVICE}@{kdc.REALM} in {realm.dir}/none" in srv.stderr_text()


# ---- Reeve's own shell and library

BUILD = os.path.dirname(harness.REEVE_BIN)


def reeve(server, *words, **env):
    done = subprocess.run([f"{BUILD}/reeve", "-s", f"localhost:{server.port}", *words, "whoami"],
                          capture_output=True, text=True, timeout=60, env={**os.environ, **env},
                          check=False)
    return done.stdout + done.stderr


def test_shell_of_reeve(make_server, realm, jaas):
    srv = start(make_server, realm, jaas, sessionRequireClientSASLAuth="true")
    ann, keytab = f"sasl: ann@{kdc.REALM}", ("--keytab", realm.keytab("ann"))
    cached = realm.write("cached.conf", f"Client {{ {kdc.KRB5_CLASS} required useTicketCache=true "
                                        f'ticketCache="{realm.tickets("ann")}"; }};')
    assert ann in reeve(srv, "--kerberos", KRB5CCNAME=realm.tickets("ann"))
    assert ann in reeve(srv, *keytab)
    assert ann in reeve(srv, *keytab, "-s", srv.hosts, "--server-principal", SERVICE)
    assert ann in reeve(srv, "--jaas", cached)
    assert f"sasl: app/host1@{kdc.REALM}" in reeve(srv, "--jaas", jaas)

    assert "no Kerberos ticket" in reeve(srv, "--kerberos")
    assert "no key of eve in" in reeve(srv, *keytab, "--principal", "eve")
    assert "Server zk/localhost" in reeve(srv, *keytab, "--server-principal", "zk")
    assert "refused the Kerberos ticket" in reeve(srv, *keytab, "--server-principal", "app/host1")


@pytest.mark.reeve_only("it has the login module only with the jars of Kafka")
def test_servers_without_kerberos(make_server, realm, jaas):
    assert "does not offer SASL with Kerberos" in reeve(make_server(), "--jaas", jaas)
    plain = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    users = realm.write("plain.conf", f"Server {{ {plain} user_bob=x; }};"
                                      f"Client {{ {plain} username=bob password=x; }};")
    srv = start(make_server, realm, users, **{"fips-mode": "false"})
    assert "who it is: Invalid token" in reeve(srv, "--jaas", jaas)
    assert "sasl: bob" in reeve(srv, "--jaas", users)


def test_a_silent_kdc_blocks_nothing(make_server, realm, jaas):
    srv = start(make_server, realm, jaas)
    realm.proc.send_signal(signal.SIGSTOP)
    try:
        assert "no answer" in reeve(srv, "--jaas", jaas, "--connect-timeout", "300")
    finally:
        realm.proc.send_signal(signal.SIGCONT)


PROGRAM = r"""
#include <reeve/kerberos.h>
#include <stdio.h>

int main(int argc, char **argv)
{
    struct reeve *zk;
    struct reeve_options o = {.servers = argv[1], .session_timeout_ms = 40000};
    struct reeve_kerberos_options k = {.keytab = argv[2]};
    if (reeve_new(&zk, &o) || reeve_use_kerberos(zk, &k) || !reeve_use_kerberos(zk, &k) ||
        !reeve_use_sasl(zk, "too", "late") || reeve_start(zk)) {
        return 1;
    }
    while (getchar() != EOF) {
        struct reeve_request q = {.op = REEVE_OP_SYNC, .path = "/"};
        puts(reeve_error_name(reeve_call(zk, &q, NULL)));
        fflush(stdout);
    }
    reeve_close(&zk);
}
"""


def test_library_authenticates_each_connection(make_server, realm, jaas, tmp_path):
    def is_served():
        client.stdin.write(b"\n")
        return client.stdout.readline() == b"OK\n"

    subprocess.run(["cc", f"-I{harness.REPO}/include", "-xc", "-", "-xnone", f"{BUILD}/libreeve.a",
                    "-lpthread", "-o", tmp_path / "p"], input=PROGRAM, text=True, check=True)
    srv = start(make_server, realm, jaas, sessionRequireClientSASLAuth="true")
    with subprocess.Popen([tmp_path / "p", f"localhost:{srv.port}", realm.keytab("ann")],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as client:
        assert is_served()
        srv.stop()
        srv.start()
        harness.poll_until(is_served, 30, "a request after the restart")
    assert client.returncode == 0
