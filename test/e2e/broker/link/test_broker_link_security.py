# SPDX-License-Identifier: Apache-2.0
"""Links to a source with TLS and logins: what they need there, what they may use of their own
brokers, and where their secrets go."""
import contextlib
import json
import pathlib
import subprocess
import types

import administer
import kdc
import kshell
import kwire
import linked
import pytest
import stores
from certificates import Authority
from cluster import ZOOKEEPER
from console_client import Browser
from harness import free_port
from issuer import AUDIENCE, NAME, Issuer, Key, key_set
from kazoo.exceptions import NoAuthError
from link_mock import MockSource
from linked import ALTER, CREATE, DELETE, FAILOVER, Link, Site
from logins import ALLOW, AUTHORIZER, PLAIN, SCRAM, set_password
from tiered import tier_defaults
from token_listener import MODULE as OAUTH

TOPIC, CLUSTER, LOGGERS = 2, 4, 8
READ, DESCRIBE, DESCRIBE_CONFIGS = 3, 8, 10
PASSWORD, ENCODER = "swordfish-42", "password.encoder.secret"
USERS = "".join(f'user_{user}="{PASSWORD}" ' for user in ("admin", "guest"))
URLS = "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="


def listen(site, protocols):
    """Adds listeners to the only node, and returns their addresses."""
    at = {name: f"localhost:{free_port()}" for name in protocols}
    site.nodes[0].properties["listeners"] += "".join(f",{name}://{at[name]}" for name in at)
    protocols = {"PLAINTEXT": "PLAINTEXT", "CONTROLLER": "PLAINTEXT", **protocols}
    site.set({"listener.security.protocol.map": ",".join(map(":".join, protocols.items()))})
    return at


def give_options(site, options):
    site.nodes[0].launcher = ["env", f"KAFKA_OPTS={options}"]


def login(user="admin", password=PASSWORD, mechanism="PLAIN"):
    return (f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n"
            f"sasl.username={user}\nsasl.password={password}\n")


class Pair(types.SimpleNamespace):
    """`source`, the addresses `at` of its listeners, `target`, and a `folder`."""

    def arguments(self, action, name, listener, text):
        file = self.folder / f"{name}.properties"
        file.write_text(text, "utf-8")
        return ("link", action, name, "--from", self.at[listener], "--source-config", file,
                "--topics", name)

    def run(self, *args):
        return kshell.Shell(self.target.addresses).ok(*self.arguments(*args))

    def fails(self, *args):
        done = kshell.Shell(self.target.addresses).run(*self.arguments(*args))
        assert done.returncode and PASSWORD.encode() not in done.stderr, done
        return done.stderr.decode()

    def fields(self, listener, text):
        return {"client": f"bootstrap.servers={self.at[listener]}\n{text}", "from": "there"}

    def refusal(self, listener, text):
        """What a broker says about a text that no command has prepared."""
        why = Link(self.target, "no").refusal(CREATE, topics="x", **self.fields(listener, text))
        assert PASSWORD not in why
        return why

    @contextlib.contextmanager
    def copying(self, name, listener, text):
        """A link that has copied the topic of its name. The brokers need no file for it."""
        self.source.topic(name).fill(3)
        self.run("create", name, listener, text)
        link = Link(self.target, name, self.source)
        link.wait_copied(name)
        yield link
        link.end(FAILOVER)
        link.ask(DELETE)


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    """The target has no listener with TLS."""
    folder = tmp_path_factory.mktemp("secure")
    ca, key = Authority(folder / "ca"), Key("one")
    own = ca.issue("node", hosts=["localhost"])
    (folder / "keys").write_text(key_set([key]))
    (folder / "token").write_text(key.token(sub="admin"))
    with (Site(folder / "source") as source, Site(folder / "target") as target,
          Issuer([key], ca.issue("issuer", hosts=["127.0.0.1"])) as issuer):
        at = listen(source, {"OPEN": "SASL_PLAINTEXT", "LOGIN": "SASL_SSL", "MUTUAL": "SSL"})
        source.set({
            **AUTHORIZER, "super.users": "User:ANONYMOUS;User:admin;User:scram",
            "ssl.keystore.location": own, "ssl.truststore.location": ca.trust,
            "listener.name.mutual.ssl.client.auth": "required",
            "ssl.principal.mapping.rules": "RULE:^CN=(\\\\w+),.*$/$1/",
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,OAUTHBEARER",
            "sasl.jaas.config": PLAIN + USERS + ";",
            "sasl.oauthbearer.jwks.endpoint.url": f"file://{folder}/keys",
            "sasl.oauthbearer.expected.issuer": NAME,
            "sasl.oauthbearer.expected.audience": AUDIENCE})
        console = free_port()
        target.set({ENCODER: "first", "console.listener": f"http://127.0.0.1:{console}",
                    **tier_defaults(1), **stores.Folder(folder / "bucket").properties,
                    "remote.log.backup.max.lag.ms": 100,
                    "remote.log.backup.secrets.enable": "true"})
        give_options(target, f"{URLS}{issuer.url}/token,file://{folder}/token")
        linked.start(source, target)
        yield Pair(source=source, target=target, at=at, folder=folder, ca=ca, issuer=issuer,
                   console=console, trust=f"ssl.truststore.location={ca.trust}\n")
        target.stop()


def set_scram(pair, password):
    with kwire.Conn(pair.source.nodes[0].port) as conn:
        set_password(conn, "scram", password)


# ---- TLS and logins

def test_plain_over_tls_in_the_spelling_of_librdkafka(pair):
    text = (f"security.protocol=sasl_ssl\nsasl.mechanisms=PLAIN\nsasl.username=admin\n"
            f"sasl.password={PASSWORD}\nssl.ca.location={pair.ca.trust}\n")
    with pair.copying("plain", "LOGIN", text):
        pass


def test_a_file_from_windows(pair):
    with pair.copying("windows", "OPEN", "\ufeff" + login().replace("\n", "\r\n")):
        pass


@pytest.mark.long
def test_stores_of_keytool_and_a_jaas_file(pair, monkeypatch):
    def keytool(*args):
        subprocess.run(["keytool", "-noprompt", *map(str, args)], check=True, capture_output=True)

    key, trust, jaas = (pair.folder / name for name in ("key.jks", "trust.jks", "client.jaas"))
    own = pair.ca.issue("admin", password=PASSWORD, kind="p12")
    keytool("-importkeystore", "-srckeystore", own, "-srcstorepass", PASSWORD, "-srcalias", "admin",
            "-destkeystore", key, "-deststoretype", "JKS", "-deststorepass", PASSWORD,
            "-destkeypass", "of-the-key")
    keytool("-importcert", "-file", pair.ca.trust, "-keystore", trust, "-storetype", "JKS",
            "-storepass", PASSWORD)
    trusts = f"ssl.truststore.location={trust}\nssl.truststore.password={PASSWORD}\n"
    with pair.copying("jks", "MUTUAL", f"security.protocol=SSL\nssl.keystore.location={key}\n"
                      f"ssl.keystore.password={PASSWORD}\nssl.key.password=of-the-key\n{trusts}"):
        pass
    jaas.write_text(f'KafkaClient {{\n {PLAIN}\n username="admin" password="{PASSWORD}";\n}};\n')
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={jaas}")
    with pair.copying("jaas", "LOGIN",
                      f"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n{trusts}"):
        pass


def test_a_password_from_a_config_provider_keeps_every_character(pair):
    password = ' a"b\\c=${é}\t; '
    set_scram(pair, password)
    (pair.folder / "jaas").write_text(
        f'{SCRAM}username="scram" password={json.dumps(password, ensure_ascii=False)};', "utf-8")
    text = ("security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\nconfig.providers=in\n"
            "config.providers.in.class="
            "org.apache.kafka.common.config.provider.DirectoryConfigProvider\n"
            f"sasl.jaas.config=${{in:{pair.folder}:jaas}}\n{pair.trust}")
    with pair.copying("scram", "LOGIN", text):
        pass


def test_mutual_tls_with_stores_that_are_gone_afterwards(pair):
    key = pathlib.Path(pair.ca.issue("admin", password=PASSWORD, kind="p12"))
    trust = pair.folder / "many.pem"  # as large as a system's, and more than a classic string holds
    trust.write_text(pathlib.Path(pair.ca.trust).read_text() * 300)
    text = (f"security.protocol=SSL\nssl.truststore.location={trust}\n"
            f"ssl.keystore.location={key}\nssl.keystore.password={PASSWORD}\n")
    with pair.copying("mutual", "MUTUAL", text) as link:
        key.unlink()
        trust.unlink()
        pair.target.stop()
        pair.target.start()
        pair.source.log("mutual").fill(2)
        link.wait_copied("mutual")


def token_text(url, secret="admin-secret", more=""):
    return ("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
            f"sasl.oauthbearer.token.endpoint.url={url}\n"
            f'sasl.jaas.config={OAUTH}clientId="admin" clientSecret="{secret}" {more};\n')


def test_tokens_from_an_issuer_and_from_a_file(pair):
    url, trust = f"{pair.issuer.url}/token", f'ssl.truststore.location="{pair.ca.trust}"'
    assert "401 (invalid_client)" in pair.fails("create", "token", "OPEN",
                                                token_text(url, PASSWORD, trust))
    with pair.copying("token", "OPEN", token_text(url, more=trust + ' scope="a b"')):
        assert pair.issuer.forms[-1]["scope"] == ["a b"]
    with pair.copying("filed", "OPEN", token_text(f"file://{pair.folder}/token")):
        pass


def test_kerberos_with_a_keytab_that_the_brokers_allow(sites, tmp_path):
    with kdc.running(tmp_path) as realm:
        source, target = sites(linked.ONE, linked.ONE, start=False)
        pair = Pair(source=source, target=target, folder=tmp_path,
                    at=listen(source, {"KRB": "SASL_PLAINTEXT"}))
        source.set({"sasl.jaas.config": realm.module("kafka/localhost")})
        give_options(target, f"-Dreeve.link.allowed.keytabs={realm.keytab('link')}")
        linked.start(source, target)
        text = "security.protocol=SASL_PLAINTEXT\n"
        assert "needs a principal" in pair.fails("create", "t", "KRB", text)
        assert "-Dreeve.link.allowed.keytabs" in pair.fails(
            "create", "t", "KRB", f"{text}sasl.jaas.config={realm.module('kafka/localhost')}")
        with pair.copying("t", "KRB", f"{text}sasl.jaas.config={realm.module('link')}"):
            pass
        target.stop()


def test_a_wrong_password_issuer_or_host_is_named(pair):
    assert "wrong user name or password" in pair.refusal("OPEN", login(password=PASSWORD * 2))
    text = login().replace("PLAINTEXT", "SSL")
    other = Authority(pair.folder / "other", "other")
    assert "is not in the trust store" in pair.fails(
        "create", "t", "LOGIN", f"{text}ssl.truststore.location={other.trust}")
    by_address = Pair(**{**vars(pair), "at": {
        "LOGIN": pair.at["LOGIN"].replace("localhost", "127.0.0.1")}})
    assert "is for localhost and not for 127.0.0.1" in by_address.fails(
        "create", "t", "LOGIN", text + pair.trust)
    with by_address.copying("unchecked", "LOGIN",
                            f"{text}{pair.trust}ssl.endpoint.identification.algorithm="):
        pass


def test_a_source_cannot_make_a_broker_compute_for_long(pair):
    with MockSource() as mock:
        link = Link(pair.target, "costly")
        fields = link.fields_for(mock, login(mechanism="SCRAM-SHA-512"))
        for mock.iterations, words in (16384, "it has got a proof"), (16385, "too many iterations"):
            assert words in link.refusal(CREATE, topics="x", **fields)


def test_the_password_can_be_changed(pair):
    set_scram(pair, "old")
    with pair.copying("changed", "OPEN", login("scram", "old", "SCRAM-SHA-256")) as link:
        set_scram(pair, "new")
        pair.target.stop()
        pair.target.start()
        pair.source.log("changed").fill(2)
        link.wait_trouble("changed", "wrong user name or password")
        link.refusal(ALTER, **pair.fields("OPEN", login("scram", "wrong", "SCRAM-SHA-256")))
        pair.run("alter", "changed", "OPEN", login("scram", "new", "SCRAM-SHA-256"))
        link.wait_copied("changed")


@pytest.mark.long
def test_rules_for_tls_are_given_back(pair):
    text = "security.protocol=SSL\nssl.truststore.certificates=none"
    assert all("has no certificate" in pair.refusal("MUTUAL", text) for _ in range(150))


# ---- rights

def allow(site, kind, name, operation):
    port = site.nodes[0].port
    assert administer.error(port, "create_acls", 2, creations=[
        administer.acl_entry(kind, name, "User:guest", operation, ALLOW)]) == "NONE"


def test_each_missing_right_at_the_source_is_named(pair):
    pair.source.topic("rights").fill(3)
    link = Link(pair.target, "rights", pair.source)
    fields = {"topics": "rights", **pair.fields("OPEN", login("guest"))}
    assert "allows the link's user to Describe" in link.ask(CREATE, **fields)["warnings"][0]
    link.ask(DELETE)
    allow(pair.source, TOPIC, "rights", DESCRIBE)
    assert "to Read the topic rights" in link.refusal(CREATE, **fields)
    allow(pair.source, TOPIC, "rights", READ)
    assert "to DescribeConfigs of the topic rights" in link.refusal(CREATE, **fields)
    allow(pair.source, TOPIC, "rights", DESCRIBE_CONFIGS)
    assert "to Describe the cluster" in link.refusal(CREATE, copies_acls=1, **fields)
    link.ask(CREATE, **fields)
    link.wait_copied("rights")
    link.end(FAILOVER)
    link.ask(DELETE)


def test_a_link_needs_the_right_to_alter_the_cluster(pair):
    with kwire.Conn(int(pair.at["OPEN"].split(":")[1])) as conn:
        conn.ask("sasl_handshake", 1, {"mechanism": "PLAIN"})
        conn.ask("sasl_authenticate", 1, {"auth_bytes": f"\0guest\0{PASSWORD}".encode()})
        made = conn.ask("alter_link", 0, {"name": "back", "action": CREATE, "topics": ".*",
                                          "client": f"bootstrap.servers={pair.target.addresses}"})
        seen = conn.ask("describe_links", 0, {"name": None})
    assert linked.error_of(made) == linked.error_of(seen) == "CLUSTER_AUTHORIZATION_FAILED"
    assert not Link(pair.source, "back").describe()


# ---- what a text may use of a broker

def test_a_text_reaches_no_file_and_no_url_of_its_own_choice(pair):
    before = len(pair.issuer.requests)
    for text, words in [
        (f"security.protocol=SSL\nssl.keystore.location={pair.ca.folder}/node.pem",
         "does not take ssl.keystore.location"),
        ("security.protocol=SSL\n" + pair.trust, "does not take ssl.truststore.location"),
        ("config.providers=file", "does not take config.providers"),
        ("security.protocl=SSL", "does not take security.protocl"),
        ("bootstrap.servers=", "lack bootstrap.servers"),
        (PASSWORD, ":2: a link does not take this key"),
        (f"sasl.password={PASSWORD}", "because security.protocol is PLAINTEXT"),
        (login() + "ssl.truststore.certificates=x", "because security.protocol is SASL_PLAINTEXT"),
        (token_text(f"file://{pair.folder}/keys"), URLS[:-1]),
        (token_text(f"{pair.issuer.url}/token/more"), URLS[:-1]),
        (token_text(f"{pair.issuer.url}/token", more=f'ssl.keystore.location="{pair.ca.trust}"'),
         "not as files"),
        (",encryptedPassword:x,keyFactoryAlgorithm:y", "must not be encrypted")]:
        assert words in pair.refusal("OPEN", text)
    assert len(pair.issuer.requests) == before


def test_a_link_keeps_to_the_rules_of_its_broker(pair, sites):
    (target,) = sites(linked.ONE, start=False)
    listen(target, {"NODES": "SASL_PLAINTEXT"})
    url = f"file://{pair.folder}/token"
    target.set({**{k: v for k, v in pair.source.common.items() if "oauthbearer" in k},
                "inter.broker.listener.name": "NODES", "sasl.enabled.mechanisms": "OAUTHBEARER",
                "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
                "sasl.oauthbearer.token.endpoint.url": url})
    give_options(target, f"{URLS}{url} -Dcom.sun.net.ssl.checkRevocation=true")
    target.start()
    own = Pair(target=target, at=pair.at)
    assert "the token of the broker itself" in own.refusal("OPEN", token_text(url))
    assert "would accept revoked certificates" in own.refusal("MUTUAL", "security.protocol=SSL")


def test_the_command_names_what_a_link_ignores(pair):
    assert "ssl.crl.location is not supported" in pair.fails(
        "create", "t", "MUTUAL", "security.protocol=SSL\nssl.crl.location=list")
    assert "t.properties:5: ssl.protocol has no effect on a link" in pair.fails(
        "create", "t", "OPEN", login().replace("PLAINTEXT", "SSL")
        + "ssl.protocol=TLSv1.3\nssl.truststore.location=missing")


# ---- secrets

def files_with(folder, text):
    def has_it(file):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):  # the broker runs
            return text.encode() in file.read_bytes()
        return False

    return list(filter(has_it, pathlib.Path(folder).rglob("*")))


def test_a_password_is_shown_and_stored_nowhere(pair):
    (node,), bucket = pair.target.nodes, pair.folder / "bucket"
    for logger in "root", "kafka.request.logger":
        assert administer.configure(node.port, LOGGERS, node.id, logger, "TRACE") == "NONE"
    with pair.copying("hidden", "OPEN", login()) as link:
        shell = kshell.Shell(node.address)
        shown = [link.describe(), shell.ok("link", "status", "hidden"), shell.json("link", "list"),
                 Browser(pair.console).ready().get("links", link="hidden"),
                 administer.settings(node.port, administer.TOPIC, "hidden"),
                 *(administer.settings(node.port, administer.BROKER, x) for x in (node.id, ""))]
        assert not [x for x in shown if PASSWORD in str(x) or "encryptedPassword" in str(x)]
        pair.target.topic("after-the-link")
        pair.target.wait(lambda: files_with(bucket, "after-the-link"), "a backup")
        assert not files_with(bucket, "encryptedPassword") + files_with(bucket, PASSWORD)
    assert "request alter_link v0" in node.log(0)
    assert files_with(node.directory, "encryptedPassword")
    assert not files_with(node.directory, PASSWORD)


@pytest.mark.long
def test_the_secret_of_the_cluster_can_be_changed(pair, sites):
    (target,) = sites(linked.ONE)
    link = Link(target, "sealed", pair.source)
    fields = {"topics": "sealed", **pair.fields("OPEN", login())}
    assert "the link has a secret, and whoever connects" in link.refusal(CREATE, **fields)
    log = pair.source.topic("sealed")

    def restart(secret, old=None):
        target.stop()
        target.set({ENCODER: secret, "password.encoder.old.secret": old})
        target.start()
        log.fill(1)

    restart("first")
    link.ask(CREATE, **fields)
    link.wait_copied("sealed")
    restart("second")
    link.wait_trouble("sealed", f"{ENCODER} cannot decrypt")
    restart("second", "first")
    link.wait_copied("sealed")
    link.ask(ALTER, **fields)
    restart("second")
    link.wait_copied("sealed")


def test_only_the_brokers_can_read_a_link_in_the_coordination_service(pair, make_server, tmp_path):
    jaas, module = tmp_path / "jaas", "org.apache.zookeeper.server.auth.DigestLoginModule required"
    jaas.write_text(f'Server {{ {module} user_kafka="pw"; }};'
                    f'Client {{ {module} username="kafka" password="pw"; }};')
    service = make_server({
        "java.security.auth.login.config": jaas,
        "authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"})
    with Site(tmp_path / "site", ["broker"], {"zookeeper.set.acl": "true"}, mode=ZOOKEEPER,
              service=service) as target:
        give_options(target, f"-Djava.security.auth.login.config={jaas}")
        target.start()
        link = Link(target, "kept")
        assert f"could read it; set {ENCODER}" in link.refusal(
            CREATE, topics="none", **pair.fields("OPEN", login()))
        link.create(pair.source, "none")
        with pytest.raises(NoAuthError):
            target.zk.get("/config/links/kept")


# ---- the way back to Kafka

def test_the_way_back_waits_for_the_end_of_all_mirrors(pair, sites):
    (target,) = sites(linked.ONE)
    pair.source.topic("open").fill(1)
    link = Link(target, "open").create(pair.source, "open")
    link.wait_copied("open")
    target.stop()
    refused = target.nodes[0].command("move", "back", "--release", "4.4")
    assert refused.returncode and "topic open is a mirror of the link open" in refused.stderr
    target.start()
    link.end(FAILOVER)
    target.stop()
    done = target.nodes[0].command("move", "back", "--release", "4.4")
    assert done.returncode == 0 and "Kafka has no links" in done.stdout + done.stderr, done
