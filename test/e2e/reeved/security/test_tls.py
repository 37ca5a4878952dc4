# SPDX-License-Identifier: Apache-2.0
"""TLS with real partners: clients on the port for TLS, and servers with each other."""
import os
import re
import socket
import ssl
import struct
import subprocess
import time

import harness
import peer
import pytest
import timeouts
import zk
from certificates import Authority, name_of
from kazoo.client import KazooClient
from kazoo.security import ACL, Id

HOSTS = ["localhost", "127.0.0.1"]


class Keys:
    """The certificates of this run. Each is made once."""

    def __init__(self, folder):
        self.authority = Authority(folder)
        self.other = Authority(folder, "other")
        self.trust = self.authority.trust
        self.server = self.authority.issue("server", HOSTS)
        self.client = self.authority.issue("client")
        self.wrong = {
            "expired on": self.authority.issue("expired", days=(-9, -2)),
            "not valid before": self.authority.issue("early", days=(2, 9)),
            "not in the trust store": self.other.issue("stranger"),
            "it has shown no certificate": None,
        }


@pytest.fixture(scope="session", name="keys")
def make_keys(tmp_path_factory):
    return Keys(tmp_path_factory.mktemp("keys"))


def settings(keys, **more):
    return {"ssl.keyStore.location": keys.server, "ssl.trustStore.location": keys.trust,
            "secureClientPortAddress": "127.0.0.1", **more}


@pytest.fixture(name="secure")
def start_secure(make_server, keys):
    """Returns secure(key=value...), which starts a server with a port for TLS."""
    def start(more=None, **config):
        port = harness.free_port()
        server = make_server(settings(keys, secureClientPort=port, **(more or {}), **config))
        server.secure_port = port
        return server
    return start


def context(keys, cert="client", trust=None, newest=None):
    c = ssl.create_default_context(cafile=trust or keys.trust)
    if newest:
        c.maximum_version = newest
    cert = keys.client if cert == "client" else cert
    if cert:
        c.load_cert_chain(cert)
    return c


def ask(port, tls, word=b"ruok", host="localhost"):
    """Sends a four letter word with TLS and returns the answer."""
    with socket.create_connection(("127.0.0.1", port), timeout=10) as s, \
            tls.wrap_socket(s, server_hostname=host) as t:
        t.sendall(word)
        return harness.read_to_eof(t).decode()


def kazoo(keys, port, cert="client"):
    cert = keys.client if cert == "client" else cert
    return KazooClient(f"127.0.0.1:{port}", use_ssl=True, ca=keys.trust, certfile=cert,
                       keyfile=cert, timeout=10)


def wait_for_log(server, text):
    harness.poll_until(lambda: text in server.stderr_text(), 10,
                       lambda: f"{text!r} in the log\n{server.stderr_tail()}")


# ---- clients ------------------------------------------------------------------------------------

def test_client(secure, keys):
    """Large and small requests, an ACL for the subject of a certificate, and a super user."""
    server = secure({"X509AuthenticationProvider.superUser": "CN=admin,O=Reeve tests"})
    mine = ACL(31, Id("x509", "CN=client,O=Reeve tests"))
    zoo = kazoo(keys, server.secure_port)
    zoo.start()
    try:
        data = os.urandom(900000)
        zoo.create("/large", data)
        assert zoo.get("/large")[0] == data
        zoo.create("/mine", b"", acl=[ACL(31, Id("auth", ""))])
        assert zoo.get_acls("/mine")[0] == [mine]
    finally:
        zoo.stop()
        zoo.close()
    with zk.Conn(server.port) as plain, pytest.raises(zk.ServerError, match="-102"):
        plain.get("/mine")
    admin = kazoo(keys, server.secure_port, keys.authority.issue("admin"))
    admin.start()
    try:
        assert admin.get("/mine")[0] == b""
    finally:
        admin.stop()
        admin.close()


@harness.best_of_three
def test_each_frame_has_its_own_record(secure, keys):
    """kazoo waits for the socket after each frame, even if it has decrypted the next one."""
    server = secure()
    with socket.create_connection(("127.0.0.1", server.secure_port), timeout=30) as s, \
            context(keys).wrap_socket(s, server_hostname="localhost") as t:
        t.sendall(zk.buf(bytes(12) + zk.i32(10000) + bytes(8) + zk.buf(bytes(16))))
        assert t.recv(1000)
        t.sendall(zk.buf(zk.i32(-2) + zk.i32(zk.PING)) * 500)
        for _ in range(500):
            assert len(t.recv(1000)) == 20


def test_refused_clients(secure, keys):
    """Each wrong client is refused at once, and the log says why."""
    server = secure()
    for why, cert in keys.wrong.items():
        began = time.monotonic()
        with pytest.raises(OSError):
            ask(server.secure_port, context(keys, cert))
        with timeouts.limit():
            assert time.monotonic() - began < 3
        wait_for_log(server, why)
    assert harness.four_letter(server.secure_port, "ruok") == ""
    wait_for_log(server, "it speaks plaintext, and this port is for TLS")
    with pytest.raises(OSError):
        ask(server.port, context(keys))
    wait_for_log(server, "it speaks TLS, and this port is for plaintext")
    assert ask(server.secure_port, context(keys)) == "imok"


def test_one_port(make_server, keys):
    """client.portUnification: the first byte decides."""
    server = make_server(settings(keys, **{"client.portUnification": "true",
                                           "ssl.clientAuth": "want"}, secureClientPortAddress=""))
    assert harness.four_letter(server.port, "ruok") == "imok"
    assert ask(server.port, context(keys)) == "imok"
    assert ask(server.port, context(keys, cert=None, newest=ssl.TLSVersion.TLSv1_2)) == "imok"


def start_tls_only(make_server, keys, more=None):
    port = harness.free_port()
    server = make_server(settings(keys, secureClientPort=port, clientPort="", **(more or {})),
                         start=False)
    path = server.write_config()
    with open(path, encoding="utf-8") as f:
        lines = [x for x in f if not x.startswith("clientPort")]
    with open(path, "w", encoding="utf-8") as f:
        f.writelines(lines)
    server.command = lambda: [harness.REEVE_BIN, path]
    server.start(wait=False)
    harness.poll_until(lambda: "(TLS)" in server.stderr_text(), 20, server.stderr_tail)
    return port


def test_tls_only(make_server, keys):
    """Without clientPort there is no plaintext."""
    port = start_tls_only(make_server, keys)
    assert ask(port, context(keys)) == "imok"
    assert f"clientPort=-1\nsecureClientPort={port}\n" in ask(port, context(keys), b"conf")


@pytest.mark.parametrize("https", [False, True])
def test_the_console_is_no_way_around_certificates(make_server, keys, https):
    admin = harness.free_port()
    port = start_tls_only(make_server, keys, quorum(keys, **{
        "admin.enableServer": "true", "admin.serverPort": admin,
        "admin.forceHttps": str(https).lower(), "admin.needClientAuth": "true"}))

    def console(request):
        request = f"{request} HTTP/1.0\r\nX-Reeve-Console: 1\r\nContent-Length: 0\r\n\r\n".encode()
        return ask(admin, context(keys), request) if https else harness.four_letter(admin, request)

    for request in ("POST /console/api/create?path=/a", "GET /console/api/node?path=/a"):
        assert console(request).split()[1] == ("200" if https else "403")
    assert f'"port" : {port},' in console("GET /console/api/status")
    days = re.search(r"\nreeve_tls_certificate_days{kind=.client.,} (.*)", console("GET /metrics"))
    assert 363 <= float(days[1]) <= 365


@harness.best_of_three
def test_half_handshakes(secure, keys):
    """Clients that connect and say nothing, or half of it, hold up nobody, and are closed."""
    server = secure({"ssl.handshakeDetectionTimeoutMillis": 1000})
    hello = bytes.fromhex("1603010200010001fc0303")
    silent = [socket.create_connection(("127.0.0.1", server.secure_port)) for _ in range(50)]
    try:
        for s in silent[::2]:
            s.sendall(hello)
        began = time.monotonic()
        with harness.kept_alive(1, (OSError, AssertionError)):  # this handshake has that limit, too
            assert ask(server.secure_port, context(keys)) == "imok"
        with timeouts.limit():
            assert time.monotonic() - began < 1
        for s in silent:
            s.settimeout(10)
            assert harness.read_to_eof(s) == b""
    finally:
        for s in silent:
            s.close()


def test_openssl_resumes(secure, keys):
    """openssl s_client resumes its session, with the identity that it proved at first."""
    server = secure()
    ticket = os.path.join(server.dir, "ticket")
    command = ["openssl", "s_client", "-connect", f"127.0.0.1:{server.secure_port}", "-CAfile",
               keys.trust, "-cert", keys.client, "-key", keys.client, "-verify_return_error",
               "-ign_eof"]
    for option, said in (("-sess_out", "New, TLSv1.3"), ("-sess_in", "Reused, TLSv1.3")):
        done = subprocess.run(command + [option, ticket], input="ruok", capture_output=True,
                              text=True, timeout=20, check=False)
        assert said in done.stdout, done.stdout + done.stderr
        assert "imok" in done.stdout


# ---- certificates -------------------------------------------------------------------------------

def serial(port, trust):
    """The serial number of the certificate that a server shows."""
    c = ssl.create_default_context(cafile=trust)
    with socket.create_connection(("127.0.0.1", port), timeout=10) as s, \
            c.wrap_socket(s, server_hostname="localhost") as t:
        return t.getpeercert()["serialNumber"]


def test_renewal(make_server, keys):
    """Renewed certificates count without a restart, and wrong ones do not."""
    own = Authority(os.path.join(os.path.dirname(keys.trust), "renewal"))
    path, port = own.issue("server", HOSTS), harness.free_port()
    server = make_server({"secureClientPort": port, "ssl.keyStore.location": path,
                          "ssl.clientAuth": "none"})
    days = int(server.mntr()["zk_tls_client_certificate_days"])
    assert 363 <= days <= 365
    first = serial(port, own.trust)
    with open(path, "w", encoding="ascii") as f:
        f.write("half a file")
    wait_for_log(server, "the former ones stay")
    assert serial(port, own.trust) == first
    own.issue("server", HOSTS, days=(-9, -1))
    wait_for_log(server, "the new certificate has expired on")
    assert serial(port, own.trust) == first
    own.issue("server", HOSTS, days=(-1, 20))
    wait_for_log(server, "certificates were read again")
    assert serial(port, own.trust) != first
    wait_for_log(server, "days: renew it")


@pytest.mark.parametrize("config, says", [
    ({"ssl.keyStore.location": "/missing.pem"}, "/missing.pem: No such file"),
    ({"ssl.keyStore.location": "JKS"}, "keytool -importkeystore"),
    ({"ssl.keyStore.location": "LOCKED"}, "no password is set"),
    ({"ssl.keyStore.location": "LOCKED", "ssl.keyStore.password": "no"}, "is wrong"),
    ({"ssl.keyStore.location": "LOCKED", "ssl.keyStore.password": "secret"}, ""),
    ({"ssl.keyStore.location": "P12", "ssl.keyStore.passwordPath": "PASSWORD"}, ""),
    ({"ssl.enabledProtocols": "TLSv9"}, "must be of TLSv1.2 and TLSv1.3"),
    ({"ssl.ciphersuites": "TLS_NO_SUCH"}, "OpenSSL knows none"),
    ({"ssl.ciphersuites": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_AES_128_GCM_SHA256"}, ""),
    ({"ssl.crl": "true"}, "has no revocation list"),
], ids=lambda x: None)
def test_settings(config, says, keys, tmp_path):
    """What --check-config says of files and values."""
    (tmp_path / "a.jks").write_bytes(bytes.fromhex("feedfeed00000002"))
    (tmp_path / "password").write_text("secret\n", encoding="ascii")
    files = {"JKS": str(tmp_path / "a.jks"), "PASSWORD": str(tmp_path / "password")}
    if "LOCKED" in config.values():
        files["LOCKED"] = keys.authority.issue("locked", HOSTS, password="secret")
    if "P12" in config.values():
        files["P12"] = keys.authority.issue("packed", HOSTS, password="secret", kind="p12")
    all_of = settings(keys, secureClientPort=harness.free_port(), dataDir=tmp_path, **config)
    cfg = tmp_path / "zoo.cfg"
    cfg.write_text("".join(f"{k}={files.get(v, v)}\n" for k, v in all_of.items()), encoding="utf-8")
    done = subprocess.run([harness.REEVE_BIN, "--check-config", cfg], capture_output=True,
                          text=True, check=False)
    assert says in done.stderr, done.stderr
    assert done.returncode == (1 if says else 0), done.stderr + done.stdout
    assert "secret" not in done.stdout + done.stderr


def test_revoked(secure, keys):
    """ssl.crl with the list in the trust store."""
    lost = keys.authority.issue("lost")
    server = secure({"ssl.crl": "true", "ssl.trustStore.location": keys.authority.revoke(lost)})
    assert ask(server.secure_port, context(keys)) == "imok"
    with pytest.raises(OSError):
        ask(server.secure_port, context(keys, lost))
    wait_for_log(server, "revoked")


# ---- Apache's client ----------------------------------------------------------------------------

def test_java_client(secure, keys):
    """Apache's shell with Netty, also with the identity that it has from its certificate."""
    server = secure()
    # The subject of this certificate needs every kind of escape.
    odd = keys.authority.issue("odd", subject=name_of(' a,b+c="d"#<e>;\\ü '))
    props = {"client.secure": "true",
             "clientCnxnSocket": "org.apache.zookeeper.ClientCnxnSocketNetty",
             "ssl.keyStore.location": odd, "ssl.trustStore.location": keys.trust}
    command = harness.JAVA + [f"-Dzookeeper.{k}={v}" for k, v in props.items()] + [
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", harness.class_path((3, 9, 6)),
        "org.apache.zookeeper.ZooKeeperMain", "-server", f"localhost:{server.secure_port}"]
    done = subprocess.run(command, input="create /j x auth::cdrwa\nwhoami\nquit\n",
                          capture_output=True, text=True, timeout=60, check=False)
    assert r"x509: CN=\ a\,b\+c\=\"d\"\#\<e\>\;\\ü\ ,O=Reeve tests" in done.stdout, (
        done.stdout + done.stderr)
    assert "Created /j" in done.stderr


def test_admin_server(make_server, keys):
    """admin.portUnification and admin.forceHttps, with the files of ssl.quorum."""
    for force in (False, True):
        port = harness.free_port()
        make_server(quorum(keys, **{"admin.enableServer": "true", "admin.serverPort": port,
                                    "admin.portUnification": "true",
                                    "admin.forceHttps": str(force).lower()}))
        text = ask(port, context(keys, cert=None),
                   b"GET /commands/ruok HTTP/1.0\r\nHost: localhost\r\n\r\n")
        assert '"command" : "ruok"' in text
        plain = harness.four_letter(port, b"GET /commands/ruok HTTP/1.0\r\nHost: localhost\r\n\r\n")
        assert ('"command" : "ruok"' in plain) != force


# ---- the library and the shell ------------------------------------------------------------------

PROGRAM = """
#include <reeve/ops.h>
#include <reeve/tls.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
static _Atomic int is_said; // the log has had the text of $UNTIL
static void say(void *ctx, enum reeve_log_level level, const char *line)
{
    (void)ctx;
    if (level <= REEVE_LOG_INFO) {
        printf("%s\\n", line);
        is_said |= getenv("UNTIL") && strstr(line, getenv("UNTIL"));
    }
}
int main(int argc, char **argv)
{
    struct reeve_options o = {.servers = argv[1], .log = say};
    struct reeve_tls_options t = {.trust_file = argv[2], .key_file = argc > 3 ? argv[3] : NULL};
    struct reeve *zk;
    if (reeve_new(&zk, &o) || reeve_use_tls(zk, &t) || reeve_start(zk)) {
        return 2;
    }
    static char data[900000];
    memset(data, 'x', sizeof(data));
    struct reeve_result r = {0};
    enum reeve_error e;
    do {
        e = reeve_wait_connected(zk, 1000);
    } while (e == REEVE_OPERATION_TIMEOUT && !is_said);
    for (int i = 0; !e && i < 20; i++) {
        reeve_result_fini(&r);
        e = i ? reeve_set(zk, "/large", data, sizeof(data), -1, &r)
              : reeve_create(zk, "/large", data, sizeof(data), 0, &r);
    }
    if (!e) {
        reeve_result_fini(&r);
        e = reeve_get(zk, "/large", NULL, &r);
        printf("%zu bytes\\n", r.data_len);
    }
    reeve_result_fini(&r);
    reeve_close(&zk);
    return e ? 1 : 0;
}
"""


@pytest.fixture(scope="session", name="program")
def build_program(tmp_path_factory):
    """A C program on the static library, as a user builds it."""
    folder = tmp_path_factory.mktemp("program")
    (folder / "p.c").write_text(PROGRAM, encoding="ascii")
    library = os.path.join(os.path.dirname(harness.REEVE_BIN), "libreeve.a")
    subprocess.run(["cc", "-I" + os.path.join(harness.REPO, "include"), folder / "p.c", library,
                    "-lpthread", "-lssl", "-lcrypto", "-o", folder / "p"], check=True)
    return str(folder / "p")


def run(*command, **env):
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False,
                          env={**os.environ, **env})
    return done.returncode, done.stdout + done.stderr


def test_library(secure, keys, program):
    server = secure()
    here = f"localhost:{server.secure_port}"
    code, text = run(program, here, keys.trust, keys.client)
    assert code == 0
    assert text.endswith("\n900000 bytes\n")
    for arguments, says in (((here, keys.other.trust, keys.client), "not in the trust store"),
                            ((here, keys.trust), "requires a certificate of this side"),
                            ((f"127.0.0.2:{server.secure_port}", keys.trust), "refused"),
                            ((f"localhost:{server.port}", keys.trust), "during the handshake"),
                            ((here, "/missing.pem"), "/missing.pem: No such file")):
        code, text = run(program, *arguments, UNTIL=says)
        assert code
        assert says in text, text


def test_no_openssl_without_tls(tmp_path):
    """A program that does not call reeve_use_tls() links with -lpthread alone."""
    (tmp_path / "q.c").write_text(PROGRAM.replace("reeve_use_tls(zk, &t)", "(&t == 0)"),
                                  encoding="ascii")
    library = os.path.join(os.path.dirname(harness.REEVE_BIN), "libreeve.a")
    subprocess.run(["cc", "-I" + os.path.join(harness.REPO, "include"), tmp_path / "q.c", library,
                    "-lpthread", "-o", tmp_path / "q"], check=True)


def test_shell(secure, keys, tmp_path):
    server = secure()
    reeve = os.path.join(os.path.dirname(harness.REEVE_BIN), "reeve")
    at = ["--server", f"localhost:{server.secure_port}"]
    code, text = run(reeve, *at, "--ca", keys.trust, "--cert", keys.client, "whoami")
    assert code == 0, text
    assert "CN=client,O=Reeve tests" in text
    code, text = run(reeve, *at, "--ca", keys.trust, "--cert", keys.client, "status")
    assert code == 0, text
    assert "standalone" in text
    assert run(reeve, *at, "create", "/a", REEVE_CA=keys.trust, REEVE_CERT=keys.client)[0] == 0
    (tmp_path / "client.cfg").write_text(
        f"zookeeper.client.secure=true\nzookeeper.ssl.keyStore.location={keys.client}\n"
        f"zookeeper.ssl.trustStore.location={keys.trust}\n", encoding="utf-8")
    assert run(reeve, *at, "-client-configuration", str(tmp_path / "client.cfg"), "ls", "/")[0] == 0
    for options, says in ((["2000", "--ca", keys.trust], "requires a certificate"),
                          (["1000"], "a port for TLS needs --ca")):
        code, text = run(reeve, *at, "--connect-timeout", *options, "ls", "/")
        assert code == 3
        if says not in text and "no answer" in text:
            raise timeouts.Timeout(text)
        assert says in text


def test_shell_with_a_file_of_apaches_client(secure, keys, tmp_path):
    reeve = os.path.join(os.path.dirname(harness.REEVE_BIN), "reeve")
    at = f"localhost:{secure().secure_port}"
    locked = keys.authority.issue("locked", password="right")
    (tmp_path / "password").write_text("right\n")

    def whoami(switch, password_file):
        (tmp_path / "client.cfg").write_text(
            f"zookeeper.client.secure={switch}\nzookeeper.ssl.keyStore.location={locked}\n"
            f"zookeeper.ssl.keyStore.passwordPath={tmp_path / password_file}\n"
            f"zookeeper.ssl.keyStore.password=wrong\n"
            f"zookeeper.ssl.trustStore.location={keys.trust}\n", encoding="utf-8")
        return run(reeve, "-s", at, "-client-configuration", tmp_path / "client.cfg", "whoami")[1]

    assert "CN=locked" in whoami("True", "password")
    assert "client.secure must be true or false" in whoami("true # TLS", "password")
    assert "missing: No such file" in whoami("true", "missing")
    for line, says in (("ocsp=true", "is not supported"), ("crl=true", "has no revocation list"),
                       ("ciphersuites=TLS_NO_SUCH", "OpenSSL knows none")):
        assert says in whoami(f"true\nzookeeper.ssl.{line}", "password")


def test_shell_asks_the_other_members_in_plaintext(make_ensemble, keys):
    """Only the named server has a port for TLS. The server.N lines name the others' ports."""
    port = harness.free_port()
    e = make_ensemble("RRR", client_in_server_line=True, config={"4lw.commands.whitelist": "*"},
                      per_member={1: settings(keys, secureClientPort=port)}).start()
    code, text = run(os.path.join(os.path.dirname(harness.REEVE_BIN), "reeve"), "--server",
                     f"127.0.0.1:{port}", "--ca", keys.trust, "--cert", keys.client, "status")
    assert code == 0, text + e.words()
    assert "3 of 3 servers serve" in text


# ---- servers ------------------------------------------------------------------------------------

def quorum(keys, **more):
    return {"ssl.quorum.keyStore.location": keys.server,
            "ssl.quorum.trustStore.location": keys.trust, **more}


@pytest.mark.parametrize("members, leader", [("RAR", 3), ("RAR", 2)], ids=["reeve", "apache"])
def test_mixed_ensemble(make_ensemble, keys, members, leader):
    """Servers of both programs with TLS between them, each of them as the leader."""
    e = make_ensemble(members, config=quorum(keys, sslQuorum="true"), apache="apache:3.9.6")
    e.start(leader=leader)
    for m in e:
        with zk.Conn(m.port) as conn:
            conn.create(f"/by{m.sid}")


def test_turned_on_step_by_step(make_ensemble, keys):
    """Apache's way from plaintext to TLS: three times one member after the other restarts."""
    e = make_ensemble("RRR", config=quorum(keys))
    e.start(leader=3)
    steps = [{"portUnification": "true"}, {"portUnification": "true", "sslQuorum": "true"},
             {"sslQuorum": "true"}]
    for number, step in enumerate(steps):
        for m in e:
            m.stop()
            os.remove(m.cfg_path)
            m.config = {k: v for k, v in m.config.items() if k not in steps[1]}
            m.config.update(step)
            others = e.others(m)
            e.wait_leader(others)  # before that, one may still report that it follows m
            e.wait_serving(others)
            with zk.Conn(others[0].port) as conn:
                conn.create(f"/s{number}m{m.sid}")
            m.start()
            e.wait_serving()
    for m in e:
        for line in re.findall("no TLS connection.*", m.stderr_text().split("stopped at")[-1]):
            # The stop of a later member can cut off a handshake that its last election began.
            assert m.sid < 3 and re.search("it has (disconnected|reset the connection) ", line)


def test_wrong_host(make_ensemble, keys):
    """A member whose certificate belongs to another host cannot join, and the others say why."""
    stray = keys.authority.issue("stray", ["elsewhere.example"])
    e = make_ensemble("RRR", config=quorum(keys, sslQuorum="true"),
                      per_member={3: {"ssl.quorum.keyStore.location": stray}})
    e.start(wait=False)
    e.wait_serving([e[1], e[2]])
    harness.poll_until(lambda: any(
        "its certificate is for elsewhere.example and not for 127.0.0.1" in m.stderr_text()
        for m in (e[1], e[2])), 20)
    assert e[3].mode() not in ("leader", "follower")
    for m in e:
        said = run(harness.REEVE_BIN, "--check-config", m.cfg_path)[1]
        assert ("other servers will refuse this one" in said) == (m.sid == 3), said


def test_a_server_must_prove_its_host(make_ensemble, keys):
    """A client's certificate opens no port of the servers, whichever number it claims."""
    e = make_ensemble("RRR", config=quorum(keys, sslQuorum="true")).start(leader=3)

    def is_answered(port, cert, message, source="127.0.0.2"):
        with socket.create_connection(("127.0.0.1", port), 10, (source, 0)) as s, \
                context(keys, cert).wrap_socket(s, server_hostname="localhost") as t:
            t.sendall(message)
            try:
                return t.recv(1) != b""
            except (ConnectionError, ssl.SSLError):
                return False

    def vote(sid):
        return peer.hello(sid, "127.0.0.2:1") + peer.frame(peer.note(peer.LOOKING, sid, 0, 1, 0))

    observe = peer.packet(peer.OBSERVERINFO, 0, struct.pack(">qiq", 99, 0x10000, 0))
    client = keys.authority.issue("some client")  # no host name, so no name server is asked
    at_home = keys.authority.issue("new", ["127.0.0.2"])
    for port, message in ((e[3].quorum_port, observe), (e[3].election_port, vote(99))):
        assert not is_answered(port, client, message)
        assert not is_answered(port, at_home, message, "127.0.0.3")
        assert is_answered(port, at_home, message)
    named = keys.authority.issue("named", ["127.2"])  # a name that needs no name server
    harness.poll_until(lambda: is_answered(e[3].quorum_port, named, observe), 20)
    assert not is_answered(e[3].quorum_port, named, observe, "127.0.0.3")
    assert not is_answered(e[1].election_port, at_home, vote(2))
    wait_for_log(e[1], "its certificate is for 127.0.0.2 and not for 127.0.0.1")


def test_addresses_of_clients(secure, keys):
    server = secure({"ssl.clientHostnameVerification": "true"})
    assert ask(server.secure_port, context(keys, keys.server)) == "imok"
    with pytest.raises(OSError):
        ask(server.secure_port, context(keys))
    wait_for_log(server, "and not for 127.0.0.1")
