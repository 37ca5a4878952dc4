# SPDX-License-Identifier: Apache-2.0
"""What settings need from the machine: providers, Java's key stores, and --check-config."""
import os
import pathlib
import socket
import ssl
import subprocess

import pytest
from brokers import BIN, kcat
from certificates import Authority
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.serialization import pkcs12
from harness import free_port
from logins import PLAIN

PROVIDERS = "config.providers=env,file,dir,vault\nconfig.providers.vault.class=a.Vault\n"
PROVIDERS += "".join(
    f"config.providers.{name}.class=org.apache.kafka.common.config.provider.{kind}ConfigProvider\n"
    for name, kind in (("env", "EnvVar"), ("file", "File"), ("dir", "Directory")))


def check(folder, text, **env):
    """Returns the exit code of --check-config and all that it prints."""
    (folder / "server.properties").write_text(
        "listeners=PLAINTEXT://127.0.0.1:0\nlog.dirs=data\nzookeeper.connect=127.0.0.1:1\n" + text)
    done = subprocess.run([BIN, "--check-config", "server.properties"], cwd=folder, text=True,
                          env={**os.environ, "RACK": "east", "PASSWORD": "env-secret", **env},
                          capture_output=True, timeout=20, check=False)
    return done.returncode, done.stdout + done.stderr


@pytest.fixture
def secrets(tmp_path):
    folder = tmp_path / "secrets"
    folder.mkdir()
    (folder / "all.properties").write_text("rack=north\r\nrack = west\r\nbob=file-secret\r\n")
    (folder / "rack").write_text("south\n")
    (folder / "eve").write_text("dir-secret\n")
    (tmp_path / "secrets-too").write_text("rack=outside\n")
    (folder / "link").symlink_to(tmp_path / "secrets-too")
    return folder


ALLOWED = "config.providers.file.param.allowed.paths=$HERE/secrets\n"


@pytest.mark.parametrize("text, code, says", [
    ("broker.rack=${env:RACK}-${file:secrets/all.properties:rack}-${dir:secrets:rack}", 0,
     "broker.rack=east-west-south\n"),
    (ALLOWED + "broker.rack=${file:secrets/all.properties:rack}", 0, "broker.rack=west\n"),
    (ALLOWED + "broker.rack=${file:secrets/../secrets-too:rack}", 1, "do not allow this file"),
    (ALLOWED + "broker.rack=${file:secrets/link:rack}", 1, "do not allow this file"),
    ("config.providers.env.param.allowlist.pattern=R.*\nbroker.rack=${env:RACK}", 0, "=east\n"),
    ("config.providers.env.param.allowlist.pattern=R\nbroker.rack=${env:RACK}", 1, "not allow"),
    ("config.providers.env.param.typo=1", 0, "config.providers.env.param.typo has no effect"),
    ("broker.rack=${dir:secrets:../secrets-too}", 1, "must be the name of a file"),
    ("ssl.key.password=${env:NONE}", 1, "ssl.key.password: ${env:NONE}: the variable is not set"),
    ("ssl.key.password=${file:secrets/all.properties:none}", 1, "the file has no such key"),
    ("ssl.key.password=${vault:a:b}", 1, "Java classes cannot be loaded"),
    ("plugin.password=${vault:a:b}", 0, "plugin.password has no effect"),
    ("broker.rack=${other:a}", 0, "broker.rack has ${...} as plain text"),
    ("ssl.key.password=${env:PASSWORD}", 0, "ssl.key.password=[hidden]"),
    ("num.partitions=${env:PASSWORD}", 1, "num.partitions=${env:PASSWORD}: must be"),
], ids=lambda _: None)
def test_providers(secrets, text, code, says):
    got, said = check(secrets.parent, PROVIDERS + text.replace("$HERE", str(secrets.parent)))
    assert got == code and says in said and "-secret" not in said, said


def test_passwords_from_providers(make_broker, secrets):
    inner, login = (f"127.0.0.1:{free_port()}" for _ in range(2))
    b = make_broker(**dict(line.split("=") for line in PROVIDERS.split()), **{
        "listeners": f"PLAINTEXT://{inner},LOGIN://{login}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.login.plain.sasl.jaas.config": PLAIN
        + f"user_bob='${{file:{secrets}/all.properties:bob}}' "
        + f"user_eve=\"${{dir:{secrets}:eve}}\";"})
    b.port = int(login.split(":")[1])
    for user, password in (("bob", "file-secret"), ("eve", "dir-secret")):
        assert "broker 0 at" in kcat(
            b, "-L", "-X", "security.protocol=sasl_plaintext", "-X", "sasl.mechanism=PLAIN",
            "-X", f"sasl.username={user}", "-X", f"sasl.password={password}")
    assert "-secret" not in b.log(0)


@pytest.mark.parametrize("text, says", [
    ("listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0\nssl.keystore.location=none.p12",
     "none.p12: No such file"),
    ("listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0\nsasl.jaas.config=com.sun."
     + 'security.auth.module.Krb5LoginModule required keyTab="none" principal="kafka/h@R";',
     "cannot use Kerberos"),
    ("log.dirs=server.properties/data", "Not a directory"),
    ("log.dirs=owned,./owned", "names ./owned twice"),
    ("log.dirs=owned\nbroker.id=2", "is the log directory of broker 1, not 2"),
    ("zookeeper.connect=127.0.0.1:port", "must be host:port"),
    ("zookeeper.set.acl=true", "needs a login"),
    ("zookeeper.ssl.client.enable=true\nzookeeper.ssl.truststore.location=none.pem",
     "none.pem: No such file"),
    ("zookeeper.ssl.client.enable=true\nzookeeper.ssl.cipher.suites=TLS_NO_SUCH", "knows none"),
    ("listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0\nssl.engine.factory.class=a.B",
     "decides who gets in"),
    ("listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0\nssl.keystore.location=none.p12\n"
     + "ssl.engine.factory.class=a.B\nlistener.name.ssl.ssl.engine.factory.class="
     + "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory", "none.p12: No such file"),
    ("zookeeper.ssl.client.enable=true\nzookeeper.ssl.crl.enable=true", "revocation checks"),
], ids=lambda _: None)
def test_the_check_refuses_what_a_start_refuses(tmp_path, text, says):
    (tmp_path / "owned").mkdir()
    (tmp_path / "owned/meta.properties").write_text("version=0\nbroker.id=1\n")
    code, said = check(tmp_path, text)
    assert code == 1 and says in said, said
    assert not (tmp_path / "data").exists()


@pytest.mark.parametrize("name", ["zookeeper.ssl.trustStore.location", "javax.net.ssl.trustStore"])
def test_trust_stores_in_java_flags(tmp_path, name):
    code, said = check(tmp_path, "", KAFKA_OPTS=f"-Dzookeeper.client.secure=true -D{name}=none.jks")
    assert code == 1 and "none.jks: No such file" in said, said


def test_the_last_java_flag_counts(tmp_path):
    flags = " ".join(f"-Djavax.net.ssl.trustStore={name}.jks" for name in ("wide", "narrow"))
    code, said = check(tmp_path, "zookeeper.ssl.client.enable=true", KAFKA_OPTS=flags)
    assert code == 1 and "narrow.jks: No such file" in said, said


def test_no_data_go_below_tmp_by_default(tmp_path):
    def start(text, *options):
        (tmp_path / "short").write_text("zookeeper.connect=127.0.0.1:1\n" + text)
        return subprocess.run([BIN, *options, "short"], cwd=tmp_path, text=True,
                              capture_output=True, timeout=20, check=False)

    for options in ["--check-config"], []:
        done = start("", *options)
        assert done.returncode and "log.dirs is not set" in done.stderr, done.stderr
    assert start("log.dir=data\n", "--check-config").returncode == 0


def test_listeners_that_would_admit_too_many_clients(tmp_path):
    key = Authority(tmp_path).issue("broker")
    text = f"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0\nssl.keystore.location={key}\n"
    revocation = {"KAFKA_OPTS": "-Dcom.sun.net.ssl.checkRevocation=true"}
    assert check(tmp_path, text, **revocation)[0] == 0
    code, said = check(tmp_path, text + "ssl.client.auth=required", **revocation)
    assert code == 1 and "revoked certificates" in said, said
    for asks in "required", "requested":
        code, said = check(tmp_path, text + f"ssl.client.auth={asks}")
        assert code == 1 and "needs ssl.truststore.location" in said, said
    text += f"ssl.client.auth=required\nssl.truststore.location={key}"
    assert check(tmp_path, text)[0] == 0


def test_settings_for_tls_do_not_stop_a_broker_without_tls(tmp_path):
    code, said = check(tmp_path, "ssl.engine.factory.class=a.B",
                       KAFKA_OPTS="-Dzookeeper.ssl.crl=true")
    assert code == 0, said


def test_the_check_looks_into_the_stores(tmp_path):
    expired = Authority(tmp_path).issue("old", days=(-9, -2))
    code, said = check(tmp_path, "zookeeper.ssl.client.enable=true\n"
                                 f"zookeeper.ssl.truststore.location={expired}\n")
    assert code == 0 and "CN=old,O=Reeve tests has expired" in said, said


def test_the_check_beside_a_running_broker(make_broker, tmp_path):
    b = make_broker()
    code, said = check(tmp_path, f"listeners=PLAINTEXT://{b.address}\n"
                                 f"log.dirs={b.directory}/data/logs\n")
    assert code == 0, said


def keytool(*args):
    subprocess.run(["keytool", "-J-XX:TieredStopAtLevel=1", "-noprompt", *map(str, args)],
                   capture_output=True, timeout=120, check=True)


@pytest.fixture(scope="module")
def stores(tmp_path_factory):
    """The server's key as JKS and JCEKS, and a trust store with an issuer and a key entry."""
    folder = tmp_path_factory.mktemp("stores")
    ca, other = Authority(folder), Authority(folder, "other")

    def convert(issuer, name, to, kind, *more):
        made = pathlib.Path(issuer.issue(name, ["127.0.0.1"], password="source", kind="p12"))
        key, certificate, _ = pkcs12.load_key_and_certificates(made.read_bytes(), b"source")
        made.write_bytes(pkcs12.serialize_key_and_certificates(
            b"it", key, certificate, [issuer.cert],
            serialization.BestAvailableEncryption(b"source")))
        keytool("-importkeystore", "-srckeystore", made, "-srcstorepass", "source", "-srcalias",
                "it", "-destkeystore", folder / to, "-deststoretype", kind, "-deststorepass",
                "of the store", *more)
    for kind in ("jks", "jceks"):
        convert(ca, "server", f"server.{kind}", kind, "-destkeypass", "of the key")
    convert(other, "entry", "trust.jks", "jks", "-destkeypass", "of the key")
    keytool("-importcert", "-file", ca.trust, "-alias", "ca", "-keystore", folder / "trust.jks",
            "-storepass", "of the store")
    return folder, ca, other


def is_admitted(port, trust, certificate):
    context = ssl.create_default_context(cafile=trust)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.maximum_version = ssl.TLSVersion.TLSv1_2  # it refuses within the handshake
    context.load_cert_chain(certificate)
    with socket.create_connection(("127.0.0.1", port), timeout=20) as plain:
        try:
            context.wrap_socket(plain, server_hostname="127.0.0.1").close()
        except (ssl.SSLError, ConnectionError):
            return False
    return True


@pytest.mark.parametrize("kind", ["jks", "jceks"])
def test_java_stores(make_broker, stores, kind):
    folder, ca, other = stores
    port = free_port()
    make_broker(listeners=f"SSL://127.0.0.1:{port}", inter_broker_listener_name="SSL",
                ssl_client_auth="required", ssl_keystore_location=folder / f"server.{kind}",
                ssl_keystore_password="of the store", ssl_key_password="of the key",
                ssl_truststore_location=folder / "trust.jks")
    assert is_admitted(port, ca.trust, ca.issue("client"))
    # Of a key entry, Java trusts the first certificate and not its issuer.
    assert not is_admitted(port, ca.trust, other.issue("stranger"))


@pytest.mark.parametrize("name, store, key, says", [
    ("server.jks", "wrong", "of the key", "the password is wrong"),
    ("server.jks", "of the store", "", "the password of the private key is wrong"),
    ("server.jceks", "of the store", "wrong", "the password of the private key is wrong"),
    ("server.jks", "", "", "no password is set"),
])
def test_wrong_passwords_of_java_stores(stores, tmp_path, name, store, key, says):
    code, said = check(tmp_path, "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0\n"
                       f"ssl.keystore.location={stores[0] / name}\n"
                       f"ssl.keystore.password={store}\nssl.key.password={key}\n")
    assert code == 1 and says in said, said
