# SPDX-License-Identifier: Apache-2.0
"""Links and the shell with the settings that rented services print, against imitations of them."""
import contextlib
import http.server
import json
import os
import pathlib
import shutil
import subprocess
import time
import types

import kafka_java
import kshell
import kwire
import linked
import pytest
import rented
from certificates import Authority
from cluster import OWN, ZOOKEEPER
from harness import free_port
from kafka_env import pinned_jars
from linked import CREATE, PROMOTE, Link, Site
from logins import PLAIN, SCRAM, set_password
from rented import Amazon, Front
from token_listener import MODULE as OAUTH

PACKAGE = "software.amazon.msk.auth.iam."
ROLE = "arn:aws:iam::123456789012:role/link"
KEYS = f'awsRoleAccessKeyId="BOB" awsRoleSecretAccessKey="{Amazon.SECRET}"'
ALICE = {"AWS_ACCESS_KEY_ID": "ALICE", "AWS_SECRET_ACCESS_KEY": Amazon.SECRET}
LIMIT = 256 << 10
BUNDLE = pathlib.Path("/etc/ssl/certs/ca-certificates.crt")
CACERTS = pathlib.Path("/etc/ssl/certs/java/cacerts")


def iam(options=""):
    return (f"sasl.mechanism=AWS_MSK_IAM\n"
            f"sasl.jaas.config={PACKAGE}IAMLoginModule required {options};\n"
            f"sasl.client.callback.handler.class={PACKAGE}IAMClientCallbackHandler\n")


def bearer(options=""):
    return f"sasl.mechanism=OAUTHBEARER\nsasl.jaas.config={OAUTH}{options};\n" + "".join(
        f"sasl.{who}.callback.handler.class={PACKAGE}IAMOAuthBearerLoginCallbackHandler\n"
        for who in ("login", "client"))


class Tokens(http.server.BaseHTTPRequestHandler):
    """Each response has a new opaque token, which lasts for a second."""
    log_message, answer = rented.Credentials.log_message, rented.Credentials.answer

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(200, json.dumps({"access_token": f"opaque{free_port()}", "expires_in": 1}))


class Issuer(rented.Serving, http.server.ThreadingHTTPServer):
    pass


class World(types.SimpleNamespace):
    def file(self, text):
        file = self.folder / "client.properties"
        file.write_text(
            f"security.protocol=SASL_SSL\nssl.truststore.location={self.ca.trust}\n{text}")
        return file

    def ask(self, text, **variables):
        """Runs the shell against the source."""
        return kshell.Shell(self.front.address, "-F", self.file(text),
                            **{**self.variables, **variables}).run("topic", "list")

    def user(self, text, **variables):
        done = self.ask(text, **variables)
        assert (done.returncode, done.stderr) == (0, b""), done
        return self.front.users[-1]

    def create(self, name, text, at=None):
        return kshell.Shell(self.target.addresses).run(
            "link", "create", name, "--from", at or self.front.address, "--source-config",
            self.file(text), "--topics", name, "--groups", name)

    @contextlib.contextmanager
    def copying(self, name, text):
        self.source.topic(name).fill(3)
        done = self.create(name, text)
        assert not done.returncode, (done, self.front.refused)
        link = Link(self.target, name, self.source)
        try:
            link.wait_copied(name)
            yield link
        finally:
            link.remove()


@pytest.fixture(scope="module")
def shared_world(tmp_path_factory):
    """The target's own credentials are those of a container."""
    folder = tmp_path_factory.mktemp("rented")
    ca = Authority(folder / "ca")
    (folder / "profiles").write_text(
        f"[bob]\naws_access_key_id=BOB\naws_secret_access_key={Amazon.SECRET}\n"
        f"[role]\nrole_arn={ROLE}\nsource_profile=bob\nexternal_id=x\n[sso]\nsso_session=s\n")
    with (Site(folder / "source") as source, Site(folder / "target") as target, Amazon() as amazon,
          Front(ca.issue("front", hosts=["localhost", "127.0.0.1"])) as front,
          Issuer(("127.0.0.1", 0), Tokens) as issuer):
        ports, (node,) = {name: free_port() for name in ("OPEN", "SCRAM", "OTHER")}, source.nodes
        source.set({
            "advertised.listeners": f"PLAINTEXT://{node.address},OPEN://{front.address},"
                                    f"SCRAM://{front.address},"
                                    f"OTHER://127.0.0.1:{front.server_address[1]}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,"
                                              "OPEN:PLAINTEXT,OTHER:PLAINTEXT,SCRAM:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "SCRAM-SHA-256"})
        node.properties["listeners"] += "".join(f",{k}://127.0.0.1:{v}" for k, v in ports.items())
        variables = {"AWS_REGION": Amazon.REGION, "AWS_ENDPOINT_URL_STS": amazon.url,
                     "AWS_SHARED_CREDENTIALS_FILE": str(folder / "profiles")}
        urls = [f"file://{folder}/token", f"http://127.0.0.1:{issuer.server_address[1]}/token"]
        target.set({"password.encoder.secret": "secret"})
        target.nodes[0].launcher = [
            "env", *map("=".join, variables.items()),
            f"AWS_CONTAINER_CREDENTIALS_FULL_URI={amazon.url}",
            ("KAFKA_OPTS=-Dreeve.link.allowed.iam.hosts=*.example.com,local* "
            f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={','.join(urls)}")]
        linked.start(source, target)
        yield World(source=source, target=target, amazon=amazon, front=front, ca=ca, ports=ports,
                    folder=folder, variables=variables, urls=urls)
        target.stop()


@pytest.fixture
def world(shared_world):
    w = shared_world
    w.amazon.life_s, w.amazon.is_down, w.front.behind = 3600, False, w.ports["OPEN"]
    w.front.imitate(w.amazon.check)
    return w


# ---- Amazon MSK

@pytest.mark.parametrize("login", [iam, bearer])
def test_the_shell_logs_in_as_the_options_say(world, login):
    assert world.user(login(), **ALICE) == "ALICE"
    assert world.user(login(), AWS_CONTAINER_CREDENTIALS_FULL_URI=world.amazon.url) == "container"
    assert world.user(login('awsProfileName="bob"'), **ALICE) == "BOB"
    assert world.user(login(f'{KEYS} awsRegion="eu-west-1"'), AWS_REGION="us-east-2") == "BOB"
    options = (f'awsRoleArn="{ROLE}" awsRoleSessionName="s" awsStsRegion="us-west-2" '
               'awsRoleExternalId="a b"')
    assert world.user(login(options), AWS_CONTAINER_CREDENTIALS_FULL_URI=world.amazon.url) == ROLE
    assert world.amazon.assumed[-1].items() >= {
        "Action": "AssumeRole", "by": "container", "RoleSessionName": "s", "ExternalId": "a b",
        "scope": ["us-west-2", "sts"]}.items()
    assert world.user(login('awsProfileName="role"'), **ALICE) == ROLE
    assert world.amazon.assumed[-1].items() >= {"by": "BOB", "ExternalId": "x"}.items()


@pytest.mark.parametrize(("text", "variables", "words"), [
    (iam(), {}, "no credentials were found"),
    (iam(), {**ALICE, "AWS_REGION": ""}, "localhost has no region"),
    (iam("awsDebugCreds=true"), {**ALICE, "AWS_SECRET_ACCESS_KEY": "x"},
     "denied (the access key is ALICE)"),
    (iam('awsProfileName="none"'), ALICE, "no usable credentials in the profile none"),
    (iam('awsProfileName="sso"'), ALICE, "a program or a login, which is not supported"),
    (iam('awsRoleArn="forbidden"'), ALICE, "403 AccessDenied"),
    (iam(f'awsRoleArn="{ROLE}" awsProfileName="bob"'), ALICE, "take one of them out"),
    (iam(f'awsRoleArn="{ROLE}" awsAddDefaultProviders=true'), ALICE, "under another identity"),
    (iam('awsRoleAccessKeyId="BOB"'), ALICE, "need each other"),
    (iam('awsStsRegion="s3"'), ALICE, "awsStsRegion must be the name of a region"),
    (bearer('awsMskRegionProvider="x"'), ALICE, "awsMskRegionProvider is not supported"),
    (iam() + "sasl.client.callback.handler.class=my.Own", ALICE, "cannot be loaded")
], ids=range(12))
def test_a_login_that_fails_names_its_cause(world, text, variables, words):
    done = world.ask(text, **variables)
    assert done.returncode and words in done.stderr.decode() and not world.front.users, done


def test_retries_are_obeyed(world):
    before = len(world.amazon.assumed)
    text = iam('awsRoleArn="forbidden" awsMaxRetries="4" awsMaxBackOffTimeMs="100"')
    assert world.ask(text, **ALICE).returncode
    assert len(world.amazon.assumed) - before >= 5


def test_a_link_outlives_its_credentials_and_its_sessions(world):
    world.amazon.life_s = 3
    world.front.imitate(world.amazon.check, session_ms=300)
    with world.copying("renewed", iam(f'awsRoleArn="{ROLE}"')) as link:
        def key(at):
            return rented.fields_of(world.front.shown[at])["x-amz-credential"].partition("/")[0]

        ends = world.amazon.keys[key(-1)][2]
        link.wait(lambda: time.time() > ends < world.amazon.keys[key(-1)][2], "the keys' end")
        world.source.log("renewed").fill(2)
        link.wait_copied("renewed")
    assert world.front.repeated and set(world.front.users) == {ROLE}


@pytest.mark.long
def test_a_link_says_that_its_credentials_are_not_renewed(world):
    world.amazon.life_s = 3
    world.front.imitate(world.amazon.check, session_ms=300)
    with world.copying("expired", bearer()) as link:
        world.amazon.is_down = True
        link.wait_trouble("expired", "the renewal fails: IAM: the container's service")
        world.amazon.is_down = False
        world.source.log("expired").fill(2)
        link.wait_copied("expired")


def test_only_allowed_hosts_get_a_signature_of_the_broker(world):
    unlisted = world.front.address.replace("localhost", "127.0.0.1")
    for text in iam(), bearer(), iam('awsProfileName="bob"'), iam(f'awsRoleArn="{ROLE}"'):
        done = world.create("other", text, f"{world.front.address},{unlisted}")
        assert b"127.0.0.1 must match -Dreeve.link.allowed.iam.hosts" in done.stderr, done
    assert not world.front.shown
    with world.copying("keys", bearer(KEYS)):
        assert not world.create("other", bearer(KEYS), unlisted).returncode
        Link(world.target, "other").remove()
    assert set(world.front.users) == {"BOB"}
    fields = {"client": f"bootstrap.servers={unlisted}\nsecurity.protocol=SASL_PLAINTEXT\n"
                        f"{iam('awsRoleSessionToken=x')}", "from": "there", "topics": "t"}
    assert "need each other" in Link(world.target, "other").refusal(CREATE, **fields)


def test_a_source_cannot_name_a_host_that_is_not_allowed(world):
    """The listener OTHER advertises 127.0.0.1."""
    world.source.topic("named").fill(1)
    world.front.behind = world.ports["OTHER"]
    done = world.create("named", iam())
    link = Link(world.target, "named")
    if not done.returncode:
        link.wait_trouble("named", "127.0.0.1 must match")
        link.remove()
    assert not done.returncode or b"127.0.0.1 must match" in done.stderr, done
    assert {rented.fields_of(shown)["host"] for shown in world.front.shown} == {"localhost"}


@pytest.mark.long
@pytest.mark.parametrize("token", ["", "Fwo/+token=="])
def test_amazons_library_signs_the_same(world, token):
    here, variables = pathlib.Path(kafka_java.HERE), {**ALICE, **world.variables}
    variables |= {"AWS_SESSION_TOKEN": token} if token else {}
    path = pinned_jars(here / "jars.txt", "msk-iam-2.4.0") + ":" + kafka_java.class_path()
    argv = [*kafka_java.JAVA, "-cp", path, here / "java_msk/Signer.java", "localhost"]
    with subprocess.Popen(argv, env=os.environ | variables, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as java:
        def occasion(fields):  # The library rounds the end down if a second begins meanwhile.
            return fields["host"], fields["x-amz-date"], fields["x-amz-expires"]

        for login in iam, bearer:
            theirs, ours = {}, None
            while not ours or occasion(ours) not in theirs:  # Java may miss a second
                world.ask(login(), **variables)
                ours, line = rented.fields_of(world.front.shown[-1]), None
                while not line or line["x-amz-date"] <= ours["x-amz-date"]:
                    line = rented.fields_of(java.stdout.readline().strip())
                    theirs[occasion(line)] = line
            assert ours == theirs[occasion(ours)]
        java.communicate(b"\n")


# ---- tokens and passwords

def accept_tokens(_, shown):
    return shown.split(b"\1")[1].removeprefix(b"auth=Bearer ").decode()


def test_an_opaque_token_is_passed_on_and_renewed(world):
    world.front.imitate(accept_tokens, session_ms=300)
    (world.folder / "token").write_text("aHR0cHM6Ly9rYWZrYQ-_\n")
    filed, fetched = (f"sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={url}\n"
                      f'sasl.jaas.config={OAUTH}clientId="a" clientSecret="b";'
                      for url in world.urls)
    assert world.user(filed) == "aHR0cHM6Ly9rYWZrYQ-_"
    with world.copying("filed", filed) as link:
        (world.folder / "token").write_text("another")
        link.wait(lambda: "another" in world.front.users, "the new token")
    with world.copying("fetched", fetched) as link:
        before = set(world.front.users)
        link.wait(lambda: len(set(world.front.users) - before) > 2, "new tokens")
    (world.folder / "token").write_text("two words")
    assert b"it is no token" in world.ask(filed).stderr


CONNECTION = ("Endpoint=sb://shop.servicebus.windows.net/;SharedAccessKeyName=Root;"
              "SharedAccessKey=a+b/c=")
HUBS = f"\0$ConnectionString\0{CONNECTION}".encode()
SERVICES = {
    "serverless": (iam(KEYS), None, rented.SERVERLESS),
    "hubs": ((f'sasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN}username="$ConnectionString" '
             f'password="{CONNECTION}";'), HUBS, rented.EVENT_HUBS),
    "hubs-kcat": (("sasl.mechanisms=PLAIN\nsasl.username=$ConnectionString\n"
                  f"sasl.password={CONNECTION}"), HUBS, rented.EVENT_HUBS),
    "confluent": ((f"sasl.jaas.config={PLAIN}  username='2KEY'   password='a/b+c';\n"
                  "sasl.mechanism=PLAIN\nclient.dns.lookup=use_all_dns_ips\nacks=all\n"
                  "session.timeout.ms=45000\nschema.registry.url=https://localhost:1\n"
                  "basic.auth.credentials.source=USER_INFO\nbasic.auth.user.info=a:b"),
                  b"\x002KEY\0a/b+c", None),
    "redpanda": ((f'sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config={SCRAM}username="link" '
                 'password="secret";'), None, rented.REDPANDA)}


@pytest.mark.parametrize("service", [
    "serverless", "hubs",
    *(pytest.param(s, marks=pytest.mark.long) for s in ("hubs-kcat", "confluent", "redpanda"))])
def test_a_service_is_copied_and_left(world, service):
    text, wanted, versions = SERVICES[service]
    world.front.imitate(
        (lambda _, shown: shown == wanted) if wanted else world.amazon.check, versions)
    if service == "redpanda":
        world.front.check, world.front.behind = None, world.ports["SCRAM"]
        with kwire.Conn(world.source.nodes[0].port) as conn:
            set_password(conn, "link", "secret")
    with world.copying(service, text) as link:
        assert service.encode() in world.ask(text).stdout
        world.source.client.commit(service, service, 2)
        link.wait_offset(service, service, 2)
        link.wait(lambda: not link.describe()["troubles"], "no trouble")
        assert link.end(PROMOTE) == {service: [3]}
    assert world.front.refused == []


def test_the_shell_reaches_serverless_under_another_name(world):
    """Its brokers do not advertise the address for the bootstrap, so their identity is checked."""
    world.front.imitate(world.amazon.check, rented.SERVERLESS)
    world.source.topic("aliased").fill(2)
    shell = kshell.Shell(world.front.address.replace("localhost", "127.0.0.1"), "-F",
                         world.file(bearer(KEYS)), **world.variables)
    assert len(shell.ok("consume", "aliased").splitlines()) == 2
    assert world.front.refused == []


# ---- trust stores

def test_the_stores_of_aiven(world):
    world.front.imitate()
    key = world.ca.issue("avnadmin", password="pw", kind="p12")
    with world.copying("aiven", "security.protocol=SSL\nssl.protocol=TLS\nssl.key.password=pw\n"
                       f"ssl.keystore.type=PKCS12\nssl.keystore.location={key}\n"
                       "ssl.keystore.password=pw\nssl.truststore.type=JKS"):
        pass


def full_bundle(world):
    file = world.folder / "bundle.pem"
    file.write_text(BUNDLE.read_text() * 2 + pathlib.Path(world.ca.trust).read_text())
    return file


def full_cacerts(world, kind):
    file = world.folder / f"cacerts.{kind}"

    def keytool(*args):
        subprocess.run(["keytool", "-noprompt", *map(str, args)], check=True, capture_output=True)

    if kind == "jks":
        shutil.copy(CACERTS, file)
    else:
        keytool("-importkeystore", "-srckeystore", CACERTS, "-srcstorepass", "changeit",
                "-destkeystore", file, "-deststorepass", "changeit", "-deststoretype", kind)
    keytool("-importcert", "-file", world.ca.trust, "-keystore", file, "-storepass", "changeit")
    return f"{file}" + "\nssl.truststore.password=changeit" * (kind != "jks")


@pytest.mark.parametrize("kind", [
    "pem", *(pytest.param(k, marks=pytest.mark.long) for k in ("jks", "pkcs12"))])
def test_a_full_trust_store_survives_a_restart(world, kind):
    file = full_bundle(world) if kind == "pem" else full_cacerts(world, kind)
    store = f"ssl.truststore.location={file}\n"
    with (world.copying(f"{kind}-open", iam() + store) as plain,
          world.copying(f"{kind}-sealed", iam(KEYS) + store) as sealed):
        world.target.kill()
        world.target.start()
        for link in plain, sealed:
            world.source.log(link.name).fill(2)
            link.wait_copied(link.name)


@pytest.mark.long
@pytest.mark.parametrize("mode", [OWN, ZOOKEEPER])
def test_the_largest_settings_reach_all_brokers(world, mode, make_server, tmp_path):
    world.front.imitate()
    store = world.folder / "largest.pem"
    text = BUNDLE.read_text() + pathlib.Path(world.ca.trust).read_text()
    while len(text) < LIMIT - 2000:
        text += pathlib.Path(Authority(world.folder / "many").trust).read_text()
    store.write_text(text)
    name, service = f"largest-{mode.split()[0]}", make_server() if mode == ZOOKEEPER else None
    world.source.topic(name, partitions=3).fill(2)
    with Site(tmp_path / "site", ["broker"] * 3 if service else linked.THREE,
              {"password.encoder.secret": "secret"}, mode=mode, service=service) as target:
        target.start()
        done = World(**{**vars(world), "target": target}).create(
            name, f"security.protocol=SSL\nssl.truststore.location={store}\n"
            f"ssl.keystore.location={world.ca.issue('link')}")
        assert not done.returncode, done
        target.stop()
        target.start()
        world.source.log(name).fill(2)
        for index in range(3):
            Link(target, name, world.source).wait_copied(name, index)


@pytest.mark.long
def test_a_full_trust_store_serves_the_issuer_of_tokens_too(world):
    world.front.imitate(accept_tokens)
    store = f"ssl.truststore.location={full_bundle(world)}"
    option = store.replace("=", '="') + '"'
    with world.copying("twice", f"{store}\nsasl.mechanism=OAUTHBEARER\n"
                       f"sasl.oauthbearer.token.endpoint.url={world.urls[1]}\n"
                       f'sasl.jaas.config={OAUTH}clientId="a" clientSecret="b" {option};'):
        pass


def test_a_trust_store_beyond_the_limit_is_refused(world):
    file = world.folder / "huge.pem"
    file.write_text(BUNDLE.read_text() + "".join(
        pathlib.Path(Authority(world.folder / "many").trust).read_text() for _ in range(300)))
    done = world.create("huge", iam() + f"ssl.truststore.location={file}")
    assert done.returncode == kshell.USAGE and b"LINK_CLIENT_BYTES" in done.stderr, done
