# SPDX-License-Identifier: Apache-2.0
"""Authentication by SASL: users of a JAAS file, with kazoo, Apache's shell and broken tokens. With
REEVE_E2E_SERVER=apache the same tests show what Apache's server answers."""
import hashlib
import os
import re
import subprocess

import harness
import pytest
import zk
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl

WAIT_S = 15
DIGEST_CLASS = "org.apache.zookeeper.server.auth.DigestLoginModule"
JAAS = f"""
// The users of the tests.
Server {{
    {DIGEST_CLASS} required
    user_super="adminsecret"
    user_bob="bob\\"secret" /* with a quote */
    user_jürgen="päß";
}};
Client {{ {DIGEST_CLASS} required username="bob" password="bob\\"secret"; }};
"""
PROVIDER = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"


def jaas_file(directory, text=JAAS):
    path = directory / "jaas.conf"
    path.write_text(text, encoding="utf-8")
    return str(path)


def config_for(path, **more):
    return {"java.security.auth.login.config": path, "authProvider.1": PROVIDER,
            "superUser": "super", **more}


@pytest.fixture(scope="module")
def jaas(tmp_path_factory):
    return jaas_file(tmp_path_factory.mktemp("jaas"))


@pytest.fixture(scope="module")
def sasl_server(tmp_path_factory, jaas):
    srv = harness.Server(harness.KIND, tmp_path_factory.mktemp("sasl"), config_for(jaas))
    srv.start()
    yield srv
    srv.stop()


# ---- a client that can lie

def md5(text):
    return hashlib.md5(text).hexdigest().encode()


def respond(challenge, user=b"bob", password=b'bob"secret', **change):
    """Returns a response to the challenge, with some of its parts replaced. None removes a part."""
    nonce = re.search(rb'nonce="([^"]*)"', challenge).group(1)
    part = {"username": user, "realm": b"zk-sasl-md5", "nonce": nonce, "cnonce": b"c" * 40,
            "nc": b"00000001", "qop": b"auth", "digest_uri": b"zookeeper/zk-sasl-md5",
            "charset": b"utf-8"}
    part.update(change)
    value = {k: v or b"" for k, v in part.items()}
    secret = hashlib.md5(b":".join([value["username"], value["realm"], password])).digest()
    first = md5(b":".join([secret, value["nonce"], value["cnonce"]]))
    second = md5(b"AUTHENTICATE:" + value["digest_uri"])
    part.setdefault("response", md5(b":".join([first, value["nonce"], b"00000001",
                                               value["cnonce"], b"auth", second])))
    plain = ("nc", "qop", "charset", "response")
    return b",".join(k.replace("_", "-").encode() + b"=" + (v if k in plain else b'"%s"' % v)
                     for k, v in part.items() if v is not None)


def ask(conn, token):
    """Returns the error and the token of the answer."""
    reply = conn.call(zk.SASL, zk.buf(token))
    assert reply.zxid == 0
    return reply.err, zk.Reader(reply.body).buf()


def challenge_of(conn):
    err, token = ask(conn, b"")
    assert err == 0
    return token


def who(conn):
    r = zk.Reader(conn.must(zk.WHO_AM_I, b"", "whoami").body)
    return sorted(r.vec(lambda: (r.ustr(), r.ustr())))


def test_challenge_and_answer(sasl_server):
    with zk.Conn(sasl_server.port) as conn:
        token = challenge_of(conn)
        assert re.fullmatch(rb'realm="zk-sasl-md5",nonce="[A-Za-z0-9+/]{40}",charset=utf-8,'
                            rb'algorithm=md5-sess', token)
        err, last = ask(conn, respond(token))
        assert err == 0 and re.fullmatch(rb"rspauth=[0-9a-f]{32}", last)
        assert who(conn) == [("ip", "127.0.0.1"), ("sasl", "bob")]


def test_names_and_passwords_beyond_ascii(sasl_server):
    """The digest is of ISO-8859-1, the name is sent in UTF-8 (RFC 2831)."""
    with zk.Conn(sasl_server.port) as conn:
        token = challenge_of(conn)
        right = respond(token, "jürgen".encode("latin-1"), "päß".encode("latin-1"))
        err, last = ask(conn, right.replace("jürgen".encode("latin-1"), "jürgen".encode()))
        assert err == 0 and last.startswith(b"rspauth=")
        assert who(conn)[1] == ("sasl", "jürgen")


BROKEN = {
    "password": lambda c: respond(c, password=b"wrong"),
    "user": lambda c: respond(c, user=b"nobody"),
    "replayed-nonce": lambda c: respond(c, nonce=b"A" * 40),
    "nonce-count": lambda c: respond(c, nc=b"00000002"),
    "realm": lambda c: respond(c, realm=b"other"),
    "service": lambda c: respond(c, digest_uri=b"ldap/zk-sasl-md5"),
    "encryption": lambda c: respond(c, qop=b"auth-conf"),
    "charset": lambda c: respond(c, charset=b"latin-1"),
    "no-nonce": lambda c: respond(c, nonce=None),
    "no-response": lambda c: respond(c, response=None),
    "twice": lambda c: respond(c) + b',username="super"',
    "open-quote": lambda c: respond(c) + b',x="',
    "no-value": lambda c: respond(c) + b",x,",
    "no-text": lambda c: bytes(range(256)),
    "empty": lambda c: b"",
    "too-long": lambda c: respond(c) + b"," * 5000,
}


# Answers of Apache's server that must not be copied.
ACCEPTED = {
    "nonce-count": "versions of Java up to 17 accept it",
    "user": "until 3.9 an unknown name counts as that of the client before",
}


@pytest.mark.parametrize("what", [
    pytest.param(w, marks=pytest.mark.reeve_only(ACCEPTED[w])) if w in ACCEPTED else w
    for w in BROKEN])
def test_broken_response(sasl_server, what):
    """The client gets an error without a token, and the connection ends. Others do not notice."""
    with zk.Conn(sasl_server.port) as other:
        conn = zk.Conn(sasl_server.port)
        assert ask(conn, BROKEN[what](challenge_of(conn))) == (zk.AUTHFAILED, None)
        conn.expect_close()
        other.ping()


def test_wrong_order(sasl_server):
    conn = zk.Conn(sasl_server.port)
    err, token = ask(conn, b"username=x")       # the first token counts as empty
    assert ask(conn, respond(token))[0] == err == 0
    assert ask(conn, b"") == (zk.AUTHFAILED, None)              # the conversation is over
    conn.expect_close()


# ---- other clients

def kazoo(port, user, password):
    c = KazooClient(f"127.0.0.1:{port}", sasl_options={
        "mechanism": "DIGEST-MD5", "username": user, "password": password})
    c.start(timeout=WAIT_S)
    return c


def test_kazoo_and_acls(sasl_server):
    bob = kazoo(sasl_server.port, "bob", 'bob"secret')
    root = kazoo(sasl_server.port, "super", "adminsecret")
    try:
        bob.create("/bobs", b"1", acl=[make_acl("sasl", "bob", all=True)])
        bob.create("/other", b"2", acl=[make_acl("sasl", "alice", all=True)])
        assert bob.get("/bobs")[0] == b"1"
        with pytest.raises(NoAuthError):
            bob.get("/other")
        assert root.get("/other")[0] == b"2"
        with zk.Conn(sasl_server.port) as stranger:
            assert stranger.err(zk.GET_DATA, zk.ustr("/bobs") + b"\0") == zk.NOAUTH
    finally:
        for c in (bob, root):
            c.stop()
            c.close()


def test_shell_of_apache(sasl_server, jaas):
    done = subprocess.run(
        harness.JAVA + [f"-Djava.security.auth.login.config={jaas}", "-cp", harness.CLASSPATH,
                        "org.apache.zookeeper.ZooKeeperMain", "-server", sasl_server.hosts,
                        "create", "/by-shell", "x", "auth::cdrwa"],
        capture_output=True, text=True, timeout=60, check=False)
    assert "Created /by-shell" in done.stdout + done.stderr, done.stdout + done.stderr
    with zk.Conn(sasl_server.port) as conn:
        ask(conn, respond(challenge_of(conn)))
        assert conn.get_acl("/by-shell")[0] == [(31, "sasl", "bob")]


# ---- settings

def test_required(make_server, jaas):
    srv = make_server(config_for(jaas, sessionRequireClientSASLAuth="true",
                                 allowSaslFailedClients="true"))
    required = -124
    conn = zk.Conn(srv.port)
    assert conn.err(zk.EXISTS, zk.ustr("/") + b"\0") == required
    conn.expect_close()
    conn = zk.Conn(srv.port)
    assert ask(conn, respond(challenge_of(conn), password=b"wrong")) == (required, None)
    conn.expect_close()
    with zk.Conn(srv.port) as conn:
        assert ask(conn, respond(challenge_of(conn)))[0] == 0
        conn.create("/x")


def test_failed_clients_may_stay(make_server, jaas):
    srv = make_server(config_for(jaas, allowSaslFailedClients="true", letAnySaslUserDoX="any"))
    with zk.Conn(srv.port) as conn, zk.Conn(srv.port) as bob:
        assert ask(conn, respond(challenge_of(conn), password=b"wrong")) == (0, None)
        assert who(conn) == [("ip", "127.0.0.1")]
        conn.create("/x", acls=[(31, "sasl", "any")])
        assert conn.err(zk.GET_DATA, zk.ustr("/x") + b"\0") == zk.NOAUTH
        ask(bob, respond(challenge_of(bob)))
        bob.get("/x")


@pytest.mark.reeve_only("fips-mode matters since 3.9.6")
def test_fips_mode(make_server, jaas):
    srv = make_server(config_for(jaas, **{"fips-mode": "true"}))
    conn = zk.Conn(srv.port)
    assert ask(conn, b"") == (zk.AUTHFAILED, None)
    conn.expect_close()
    assert "fips-mode=true refuses DIGEST-MD5" in srv.stderr_text()


@pytest.mark.reeve_only("it writes a stack trace")
@pytest.mark.parametrize("text, message", [
    ("Server {\n  x required\n  keyTab=/etc/zk.keytab;\n};", "jaas.conf:3: a / outside of"),
    (f"Server {{\n  {DIGEST_CLASS} required\n  user_a='b';\n}};", "jaas.conf:3: ' is no quote"),
    ("Server {\n  com.example.Login required;\n};", "jaas.conf:2: the login module com.example"),
], ids=["path", "quote", "module"])
def test_mistakes_have_a_line(make_server, tmp_path, text, message):
    srv = make_server(config_for(jaas_file(tmp_path, text)), start=False)
    srv.start(wait=False)
    assert srv.wait_exit() == 1
    assert message in srv.stderr_text()


# ---- Reeve's own shell

def reeve(server, *words, **env):
    program = os.path.join(os.path.dirname(harness.REEVE_BIN), "reeve")
    return subprocess.run([program, "-s", server.hosts, *words], capture_output=True, text=True,
                          timeout=60, env={**os.environ, **env}, check=False)


def test_shell_of_reeve(sasl_server, jaas, tmp_path):
    by_file = reeve(sasl_server, "--jaas", jaas, "whoami")
    assert "sasl: bob" in by_file.stdout, by_file
    by_option = reeve(sasl_server, "--auth", "sasl:jürgen:päß", "whoami")
    assert "sasl: jürgen" in by_option.stdout, by_option
    wrong = reeve(sasl_server, "ls", "/", REEVE_AUTH="sasl:bob:wrong")
    assert wrong.returncode != 0 and "refused the user by SASL" in wrong.stderr
    no_user = reeve(sasl_server, "--jaas", jaas_file(tmp_path, "Client { a.B required; };"), "ls")
    assert no_user.returncode == 2 and "jaas.conf:1: the login module a.B" in no_user.stderr


def test_each_session_of_the_shell_authenticates(make_ensemble, jaas):
    """bench opens sessions of its own, and status does if the words are refused."""
    config = config_for(jaas, sessionRequireClientSASLAuth="true",
                        **{"4lw.commands.whitelist": "srvr"})
    e = make_ensemble("RRR", client_in_server_line=True, config=config).start()
    status = reeve(e[1], "--jaas", jaas, "status")
    assert "3 of 3 servers serve, 3 voters" in status.stdout, status
    bench = reeve(e[1], "--auth", "sasl:jürgen:päß", "bench", "-t", "1", "-c", "2")
    assert bench.returncode == 0, bench


# ---- between servers

QUORUM_JAAS = f"""
QuorumServer {{ {DIGEST_CLASS} required user_zk="zksecret"; }};
QuorumLearner {{ {DIGEST_CLASS} required username="zk" password="zksecret"; }};
"""


def quorum_config(path, step=3):
    """The settings of Apache's guide: step 1 understands authentication, in step 2 a server
    authenticates, and in step 3 it wants that of the others."""
    return {"java.security.auth.login.config": path, "quorum.auth.enableSasl": "true",
            "quorum.auth.learnerRequireSasl": str(step > 1).lower(),
            "quorum.auth.serverRequireSasl": str(step > 2).lower()}


@pytest.mark.parametrize("members", ["RRR", "RAR", "ARA"])
def test_servers_authenticate(make_ensemble, tmp_path, members):
    """Each program leads, and follows the other one."""
    path = jaas_file(tmp_path, QUORUM_JAAS)
    e = make_ensemble(members, config=quorum_config(path)).start(leader=3)
    for leader in (3, 2):
        with zk.Conn(e[1].port) as conn:
            conn.create(f"/led-by-{leader}")
        if leader == 3:
            e.wait_equal()
            # That has closed a session, so server 1 may have the longer log, and win.
            harness.poll_until(lambda: e[1].zxid() == e[2].zxid() == e[3].zxid(), what="equal logs")
            e[3].stop()
            assert e.wait_leader().sid == 2
            e[3].start()
            e.wait_serving()
    with zk.Conn(e[3].port) as conn:
        conn.sync()
        assert "led-by-2" in conn.children("/")


def reconfigure(e, member, config):
    """Restarts a member with more settings, as an operator does. The others go on."""
    member.stop()
    os.remove(member.cfg_path)
    member.config.update(config)
    member.start()
    e.wait_serving()


@pytest.mark.parametrize("members", ["RRR"] + harness.long("RAR", "ARA"))
def test_turned_on_in_a_running_ensemble(make_ensemble, tmp_path, members):
    """Step by step, one server at a time, without a moment in which there is no quorum."""
    path = jaas_file(tmp_path, QUORUM_JAAS)
    e = make_ensemble(members).start(leader=3)
    for step in (1, 2, 3):
        for m in e:
            reconfigure(e, m, quorum_config(path, step))
            with zk.Conn(e[1 + m.sid % 3].port) as conn:
                conn.create(f"/step-{step}-{m.sid}")
    with zk.Conn(e[1].port) as conn:
        conn.sync()
        assert len([n for n in conn.children("/") if n.startswith("step-")]) == 9


@pytest.mark.parametrize("sections", [["QuorumLearner"], ["QuorumLearner", "QuorumServer"]],
                         ids=["own-password", "both-passwords"])
def test_server_with_a_wrong_password(make_ensemble, tmp_path, sections):
    """It does not join, both sides name the reason, and the others serve."""
    lines = [line.replace("zksecret", "wrong") if line.split(" ")[0] in sections else line
             for line in QUORUM_JAAS.split("\n")]
    good = jaas_file(tmp_path, QUORUM_JAAS)
    (tmp_path / "other").mkdir()
    bad = jaas_file(tmp_path / "other", "\n".join(lines))
    e = make_ensemble("RRR", config=quorum_config(good), per_member={3: quorum_config(bad)})
    # The others only connect to it until they have a leader.
    e[3].start()
    harness.poll_until(lambda: "looking for a leader" in e[3].stderr_text(), WAIT_S)
    for m in (e[1], e[2]):
        m.start()
    e.wait_serving([e[1], e[2]])
    for m, message in ((e[3], "it refuses this server's user or password"),
                       (e[1], "the password is wrong")):
        harness.poll_until(lambda m=m, text=message: text in m.stderr_text(), WAIT_S, e.words)
    with zk.Conn(e[1].port) as conn:
        conn.create("/x")
    assert e[3].mode() is None


# ---- the audit log

def test_audit_log(make_server, jaas, tmp_path):
    """The lines of Apache's server for the same requests (its default is a logger, not a file)."""
    path = tmp_path / "audit.log"
    srv = make_server(config_for(jaas, **{"audit.enable": "true"},
                                 **({} if harness.KIND == "apache" else {"auditFile": path})))
    with zk.Conn(srv.port) as conn:
        assert ask(conn, respond(challenge_of(conn)))[0] == 0
        conn.create("/a", flags=zk.EPHEMERAL)
        conn.create("/s-", flags=zk.SEQUENTIAL)
        conn.err(zk.CREATE, zk.create_request("/a"))
        conn.create("/b")
        conn.set("/b", b"x")
        conn.set_acl("/b", [(31, "sasl", "bob")])
        conn.multi([(zk.CREATE, zk.create_request("/c")), (zk.DELETE, zk.ustr("/b") + zk.i32(-1))])
        session = f"session=0x{conn.session_id & (2**64 - 1):x}"
    srv.stop()
    text = srv.stderr_text() if harness.KIND == "apache" else path.read_text()
    lines = [line.split("audit.Slf4jAuditLogger")[-1].split(": ")[-1].split(" - ")[-1]
             for line in text.splitlines() if "\tresult=" in line]
    assert "serverStart\tresult=success" in lines[0]
    ours = [line for line in lines if line.startswith(session)]
    users = {line.split("\t")[1] for line in ours if "operation=create" in line}
    assert len(users) == 1 and set(users.pop()[5:].split(",")) == {"127.0.0.1", "bob"}
    assert ["\t".join(line.split("\t")[3 if "\tip=" in line else 2:]) for line in ours] == [
        "operation=create\tznode=/a\tznode_type=ephemeral\tresult=success",
        "operation=create\tznode=/s-0000000001\tznode_type=persistent_sequential\tresult=success",
        "operation=create\tznode=/a\tznode_type=persistent\tresult=failure",
        "operation=create\tznode=/b\tznode_type=persistent\tresult=success",
        "operation=setData\tznode=/b\tresult=success",
        "operation=setAcl\tznode=/b\tacl=sasl:bob:cdrwa\tresult=success",
        "operation=create\tznode=/c\tznode_type=persistent\tresult=success",
        "operation=delete\tznode=/b\tresult=success",
        "operation=ephemeralZNodeDeletionOnSessionCloseOrExpire\tznode=/a\tresult=success"]
