# SPDX-License-Identifier: Apache-2.0
"""The questions of the table: which set-ups are tried, and which peers come to each.

A peer is written CERTIFICATE or CERTIFICATE/OFFER. The offer is the only version or cipher suite
that the peer speaks, or "plaintext"; without one it speaks TLS 1.2 and 1.3. The certificate "none"
is no certificate. The peers of RESUMING connect once and resume that session after a few seconds.
"""
import ipaddress
from dataclasses import dataclass, field

from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID as Purpose
from pki import DAY_S, Cert, Store

PAST, FUTURE = (-9 * DAY_S, -2 * DAY_S), (2 * DAY_S, 9 * DAY_S)
HOST = "node.zk.test"  # the clients under test resolve it to 127.0.0.1

# ---- certificates -------------------------------------------------------------------------------


def issuer(parent="ca", **more):
    return Cert(parent, **{"ca": True, "hosts": (), **more})


def root(**more):
    return issuer(None, **more)


def usage(*names):
    every = ("digital_signature", "content_commitment", "key_encipherment", "data_encipherment",
             "key_agreement", "key_cert_sign", "crl_sign", "encipher_only", "decipher_only")
    return (x509.KeyUsage(*(name in names for name in every)),)


def purposes(*oids):
    return (x509.ExtendedKeyUsage(oids),)


def raw(oid, value):
    return (x509.UnrecognizedExtension(x509.ObjectIdentifier(oid), value),)


def only(name):
    return (x509.NameConstraints([name], None),)


def with_leaves(issuers):
    """Returns a certificate by-NAME for each issuer."""
    return {f"by-{name}": Cert(name) for name in issuers}


UNKNOWN = raw("1.3.6.1.4.1.32473.1", b"\5\0")
NETSCAPE_TYPE = "2.16.840.1.113730.1.1"
CRL_PLACE = b"\x30\x0f\x30\x0d\xa0\x0b\xa0\x09\x86\x07file:/x"
POLICY = (x509.CertificatePolicies(
    [x509.PolicyInformation(x509.ObjectIdentifier("1.3.6.1.4.1.32473.2"), None)]),)

INTERMEDIATES = {
    "intermediate": issuer(),
    "expired-issuer": issuer(valid_s=PAST),
    "future-issuer": issuer(valid_s=FUTURE),
    "issuer-that-is-no-ca": issuer(ca=False),
    "issuer-without-constraints": issuer(ca=None, critical=usage("key_cert_sign")),
    "version-1-issuer": issuer(version=1),
    "issuer-that-may-not-sign": issuer(critical=usage("digital_signature")),
    "issuer-of-servers": issuer(optional=purposes(Purpose.SERVER_AUTH)),
    "issuer-with-unknown-critical": issuer(critical=UNKNOWN),
    "issuer-that-requires-policy": issuer(critical=(x509.PolicyConstraints(0, None),)),
    "path-length-0": issuer(path_length=0),
    "beyond-path-length": issuer("path-length-0"),
    "issuer-for-this-host": issuer(critical=only(x509.DNSName("localhost"))),
    "issuer-for-other-hosts": issuer(critical=only(x509.DNSName("other.test"))),
    "issuer-that-excludes-host":
        issuer(critical=(x509.NameConstraints(None, [x509.DNSName("localhost")]),)),
    "issuer-for-other-addresses":
        issuer(critical=only(x509.IPAddress(ipaddress.ip_network("192.0.2.0/24")))),
    "issuer-with-policy": issuer(critical=(x509.PolicyConstraints(0, None),), optional=POLICY),
    "issuer-for-other-subjects":
        issuer(critical=only(x509.DirectoryName(x509.Name.from_rfc4514_string("O=other")))),
    "md5-issuer": issuer("rsa-ca", digest="md5"),
    "sha1-issuer": issuer("rsa-ca", digest="sha1"),
    **{f"{key.lower()}-issuer": issuer(key=key) for key in (
        "rsa512", "rsa1024", "secp192r1", "secp224r1", "secp256k1", "BrainpoolP256R1", "secp384r1",
        "ed25519")},
}
DEEP = {f"depth-{n}": issuer(f"depth-{n - 1}" if n > 1 else "ca") for n in range(1, 11)}

LEAVES = {
    "good": Cert(),
    "self-signed": Cert(None),
    "by-other": Cert("other"),
    "by-other-with-root": Cert("other", sends=("other",)),
    "by-system": Cert("system"),
    "by-namesake-of-ca": Cert("namesake-of-ca", sends=("namesake-of-ca",)),
    "by-good": Cert("good"),
    "by-other-with-good": Cert("other", sends=("good", "ca")),
    "with-root": Cert(sends=("ca",)),
    "without-intermediate": Cert("intermediate", sends=()),
    "with-unordered-chain": Cert("depth-2", sends=("depth-1", "other", "depth-2")),
    "with-expired-extra": Cert(sends=("expired-issuer",)),
    **with_leaves(("depth-6", "depth-9", "depth-10")),
    **with_leaves(INTERMEDIATES),
    "expired": Cert(valid_s=PAST),
    "not-yet-valid": Cert(valid_s=FUTURE),
    **{digest: Cert("rsa-ca", digest=digest)
       for digest in ("md5", "sha1", "sha224", "sha512", "sha3_256", "pss")},
    "ecdsa-sha1": Cert(digest="sha1"),
    **{key.lower(): Cert(key=key) for key in (
        "rsa512", "rsa1024", "rsa2048", "secp192r1", "secp224r1", "secp256k1", "BrainpoolP256R1",
        "secp384r1", "secp521r1", "ed25519")},
    "for-servers": Cert(optional=purposes(Purpose.SERVER_AUTH)),
    "for-clients": Cert(optional=purposes(Purpose.CLIENT_AUTH)),
    "for-both": Cert(critical=purposes(Purpose.SERVER_AUTH, Purpose.CLIENT_AUTH)),
    "for-any-purpose": Cert(optional=purposes(Purpose.ANY_EXTENDED_KEY_USAGE)),
    "for-code": Cert(optional=purposes(Purpose.CODE_SIGNING)),
    "usage-signature": Cert(critical=usage("digital_signature")),
    "usage-agreement": Cert(critical=usage("key_agreement")),
    "usage-encipherment": Cert(key="rsa2048", critical=usage("key_encipherment")),
    "usage-certificates": Cert(ca=True, critical=usage("key_cert_sign")),
    "netscape-server": Cert(optional=raw(NETSCAPE_TYPE, b"\3\2\6\x40")),
    "netscape-client": Cert(optional=raw(NETSCAPE_TYPE, b"\3\2\7\x80")),
    "is-a-ca": Cert(ca=True),
    "version-1": Cert(version=1, subject="CN=localhost"),
    "unknown-critical": Cert(critical=UNKNOWN),
    "unknown-optional": Cert(optional=UNKNOWN),
    "critical-policy": Cert(critical=POLICY),
    "required-policy": Cert("issuer-with-policy", optional=POLICY),
    "critical-ocsp-no-check": Cert(critical=(x509.OCSPNoCheck(),)),
    "critical-netscape": Cert(critical=raw(NETSCAPE_TYPE, b"\3\2\6\xc0")),
    "critical-crl-place": Cert("rsa-ca", critical=raw("2.5.29.31", CRL_PLACE)),
    "critical-address-blocks": Cert(critical=raw("1.3.6.1.5.5.7.1.7", b"\x30\0")),
    "twice-an-extension": Cert(optional=2 * UNKNOWN),
    "empty-subject": Cert(subject=""),
    "empty-subject-no-hosts": Cert(subject="", hosts=()),
    "cn-beyond-constraint":
        Cert("issuer-for-other-hosts", subject="CN=a.test", hosts=("127.0.0.1",)),
}

LOCAL_HOSTS = {
    "wrong-host": Cert(hosts=("other.test", "192.0.2.1")),
    "no-host": Cert(hosts=()),
    "name-only": Cert(hosts=("localhost",)),
    "address-only": Cert(hosts=("127.0.0.1",)),
    "address-as-name": Cert(hosts=("DNS:127.0.0.1",)),
    "name-in-cn": Cert(subject="CN=localhost", hosts=()),
    "address-in-cn": Cert(subject="CN=127.0.0.1", hosts=()),
    "name-in-cn-and-wrong-name": Cert(subject="CN=localhost", hosts=("other.test",)),
    "name-in-cn-and-wrong-address": Cert(subject="CN=localhost", hosts=("192.0.2.1",)),
    "name-in-first-cn": Cert(subject="CN=localhost,CN=other.test", hosts=()),
    "name-in-last-cn": Cert(subject="CN=other.test,CN=localhost", hosts=()),
}
WILDCARDS = {
    **{name: Cert(hosts=(name,)) for name in (
        HOST, HOST.upper(), "*.zk.test", "n*.zk.test", "*.test", "*.*.test", "node.*.test", "*",
        "*.node.zk.test", "zk.test", ".zk.test")},
    "wildcard-in-cn": Cert(subject="CN=*.zk.test", hosts=()),
}

ODD_ROOTS = {
    "expired-root": root(valid_s=PAST),
    "future-root": root(valid_s=FUTURE),
    "version-1-root": root(version=1),
    "root-that-is-no-ca": root(ca=False),
    "root-without-constraints": root(ca=None),
    "root-with-usage-only": root(ca=None, critical=usage("key_cert_sign")),
    "root-that-may-not-sign": root(critical=usage("digital_signature")),
    "root-with-unknown-critical": root(critical=UNKNOWN),
    "root-for-other-hosts": root(critical=only(x509.DNSName("other.test"))),
    "md5-root": root(key="rsa2048", key_of="rsa-ca", digest="md5"),
    "sha1-root": root(digest="sha1"),
    "rsa512-root": root(key="rsa512"),
    "rsa1024-root": root(key="rsa1024"),
    "secp256k1-root": root(key="secp256k1"),
}
PINNED = ("good", "self-signed", "expired", "md5", "rsa512", "for-code", "usage-agreement",
          "unknown-critical", "wrong-host")

CERTS = {
    "ca": root(), "rsa-ca": root(key="rsa2048"), "other": root(), "system": root(),
    "namesake-of-ca": root(subject="CN=ca"),
    "former-ca": root(subject="CN=ca", key_of="ca", valid_s=PAST),
    "server": Cert(), "rsa-server": Cert(key="rsa2048"), "revoked": Cert(),
    # The issuer of a whole company, which has signed the server's certificate.
    "wide": root(), "wide-intermediate": issuer("wide"), "wide-server": Cert("wide-intermediate"),
    "self-signed-ca": Cert(None, ca=True),  # as openssl req -x509 makes it
    "keytool": Cert(None, ca=None),  # as keytool -genkeypair makes it
    "revoked-issuer": issuer(),
    **with_leaves(("wide", "wide-intermediate", "wide-server", "self-signed-ca", "keytool",
                   "revoked-issuer", *ODD_ROOTS)),
    **INTERMEDIATES, **DEEP, **LEAVES, **LOCAL_HOSTS, **WILDCARDS, **ODD_ROOTS,
}
SYSTEM = ("system",)  # the issuers that the machine trusts

# ---- set-ups ------------------------------------------------------------------------------------

SERVERS = ("client", "quorum", "admin", "broker")
PROGRAMS = (*SERVERS, "library")
ZOOKEEPER = ("client", "quorum", "admin")
KEY, RSA_KEY = Store("pem", "server"), Store("pem", "rsa-server")
TRUST = Store("pem", trusted=("ca", "rsa-ca"))


@dataclass(frozen=True)
class Setup:
    """The files and settings of the side that decides."""

    name: str
    peers: tuple
    programs: tuple = PROGRAMS
    key: Store = KEY
    trust: Store | None = TRUST
    trust_password: str | None = None  # default: the right one
    host: str = "127.0.0.1"  # by which it knows its peers
    ssl: dict = field(default_factory=dict)  # settings below ssl. or ssl.quorum.
    fips: bool | None = None  # fips-mode, which selects the code that checks host names


def offering(certs, offers):
    return tuple(f"{cert}/{offer}" for cert in certs for offer in offers)


VERSIONS = ("TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3")
CURRENT = VERSIONS[2:]
NEW_SUITES = {"TLS_AES_128_GCM_SHA256": 0x1301, "TLS_AES_256_GCM_SHA384": 0x1302,
              "TLS_CHACHA20_POLY1305_SHA256": 0x1303, "TLS_AES_128_CCM_SHA256": 0x1304}
OLD_SUITES = ("ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-RSA-AES256-GCM-SHA384",
              "ECDHE-RSA-CHACHA20-POLY1305", "ECDHE-RSA-AES128-SHA256", "ECDHE-RSA-AES128-SHA",
              "ECDHE-ARIA128-GCM-SHA256", "ECDHE-RSA-CAMELLIA128-SHA256", "ECDHE-RSA-NULL-SHA",
              "AES128-GCM-SHA256", "AES128-SHA", "AECDH-AES128-SHA")
RESUMING = ("resumed", "expired-and-resumed", "issuer-expired-and-resumed")

STRANGERS = ("good", "none", "self-signed", "by-other", "by-system", "expired")
WIDE = (*STRANGERS, "wide-server", "by-wide", "by-wide-intermediate", "by-wide-server")
WEAK = (*offering(["good"], VERSIONS), *offering(("md5", "sha1", "rsa512", "rsa1024"), CURRENT))
SUITES = offering(["rsa2048"], (*NEW_SUITES, *OLD_SUITES))
NEWEST = {"protocol": "TLSv1.3"}  # by default Apache's servers speak only TLS 1.2 to each other


def one_file(name, store, peers=WIDE):
    return Setup(name, peers, key=store, trust=store)


def ciphers(name, suites):
    return Setup(name, SUITES, SERVERS, RSA_KEY, ssl={**NEWEST, "ciphersuites": suites})


SETUPS = [
    Setup("certificates", offering(("none", *LEAVES), CURRENT), ("client", "broker", "library")),
    Setup("certificates", ("none", *LEAVES), ("quorum", "admin")),  # one version, to save time
    Setup("resumption", offering(RESUMING, CURRENT), SERVERS, ssl=NEWEST),

    *(Setup(f"two-{type_}", STRANGERS, key=Store(type_, "server"),
            trust=Store(type_, trusted=("ca",))) for type_ in ("p12", "jks")),
    Setup("key-with-chain", WIDE, key=Store("p12", "wide-server")),
    Setup("key-store-with-issuer", STRANGERS, key=Store("jks", "server", ("other",))),
    *(one_file(f"one-{type_}", Store(type_, "wide-server", ("ca",)))
      for type_ in ("pem", "p12", "jks")),
    one_file("one-pem-key-only", Store("pem", "wide-server")),
    one_file("one-p12-chain-is-trusted", Store("p12", "server", ("ca",)), STRANGERS),
    one_file("one-p12-of-openssl", Store("p12", "wide-server", unmarked=("ca",))),
    one_file("one-jks-key-only", Store("jks", "wide-server")),
    one_file("one-p12-self-signed", Store("p12", "self-signed-ca"),
             ("good", "self-signed-ca", "by-self-signed-ca")),
    one_file("one-jks-self-signed", Store("jks", "keytool"), ("good", "keytool", "by-keytool")),
    Setup("p12-nokeys", STRANGERS, trust=Store("p12", unmarked=("ca",))),
    Setup("p12-partly-marked", STRANGERS, trust=Store("p12", None, ("ca",), ("other",))),
    *(Setup(f"empty-{type_}", STRANGERS, trust=Store(type_)) for type_ in ("pem", "p12", "jks")),
    *(Setup(f"{type_}-{name}-password", STRANGERS, trust=Store(type_, trusted=("ca",)),
            trust_password=password)
      for type_, name, password in (("p12", "wrong", "wrong"), ("jks", "wrong", "wrong"),
                                    ("jks", "without", ""))),
    Setup("no-trust-store", STRANGERS, trust=None),
    *(Setup(f"no-trust-store-{auth}", STRANGERS, SERVERS, trust=None, ssl={"clientAuth": auth})
      for auth in ("want", "none")),

    Setup("intermediate-as-anchor", ("good", "by-intermediate", "without-intermediate",
                                     "by-expired-issuer", "by-beyond-path-length"),
          trust=Store("pem", trusted=("intermediate", "expired-issuer", "path-length-0"))),
    Setup("leaf-as-anchor", (*PINNED, "server", "by-good"), trust=Store("pem", trusted=PINNED)),
    Setup("odd-roots", ("good", *with_leaves(ODD_ROOTS)),
          trust=Store("pem", trusted=("ca", *ODD_ROOTS))),
    Setup("renewed-root", STRANGERS, trust=Store("pem", trusted=("former-ca", "ca"))),
    Setup("roots-with-one-name", ("good", "by-namesake-of-ca"),
          trust=Store("pem", trusted=("ca", "namesake-of-ca"))),
    Setup("revocation", ("good", "revoked", "by-revoked-issuer", "by-intermediate", "sha512"),
          ZOOKEEPER, ssl={"crl": "true"},
          trust=Store("pem", trusted=("ca", "rsa-ca"), revoked=("revoked", "revoked-issuer"))),

    *(Setup(f"auth-{auth}", offering(STRANGERS, CURRENT), SERVERS,
            ssl={**NEWEST, "clientAuth": auth})
      for auth in ("want", "none")),

    Setup("protocols-default", offering(["good"], VERSIONS)),
    Setup("plaintext", ("none/plaintext", "good"), SERVERS),
    *(Setup(f"protocols-{versions}", WEAK, SERVERS, ssl={**NEWEST, "enabledProtocols": versions})
      for versions in ("TLSv1.2", "TLSv1.3", "TLSv1.2,TLSv1.1,TLSv1", "TLSv1.3,TLSv1", "TLSv1.1")),
    *(Setup(f"protocol-{version}", WEAK, ZOOKEEPER, ssl={"protocol": version})
      for version in ("TLSv1.1", "TLSv1.2", "TLSv1.3")),

    Setup("ciphers-default", SUITES, SERVERS, RSA_KEY, ssl=NEWEST),
    Setup("ciphers-of-servers", offering(["rsa2048"], OLD_SUITES), ("library",)),
    ciphers("ciphers-new", "TLS_AES_256_GCM_SHA384"),
    ciphers("ciphers-old", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"),
    ciphers("ciphers-both", "TLS_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"),
    ciphers("ciphers-legacy", "TLS_RSA_WITH_AES_128_CBC_SHA,TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA,"
                              "TLS_DHE_RSA_WITH_AES_128_GCM_SHA256"),
    ciphers("ciphers-unsafe", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_NULL_SHA,"
                              "TLS_ECDH_anon_WITH_AES_128_CBC_SHA"),

    *(Setup(f"hosts-by-{by}{suffix}", ("good", *LOCAL_HOSTS), ("quorum", "library"), host=host,
            fips=fips)
      for by, host in (("address", "127.0.0.1"), ("name", "localhost"))
      for suffix, fips in (("", None), ("-no-fips", False))),
    Setup("hosts-of-clients-default", ("wrong-host", "no-host"), ("client", "admin", "broker")),
    *(Setup(f"hosts-of-clients{suffix}", ("good", *LOCAL_HOSTS), ("client",), fips=fips,
            ssl={"clientHostnameVerification": "true"})
      for suffix, fips in (("", None), ("-no-fips", False))),
    Setup("hosts-of-clients-unchecked", ("good", "wrong-host", "by-other"), ("quorum",), fips=False,
          ssl={"clientHostnameVerification": "false"}),
    Setup("hosts-unchecked", ("good", "wrong-host", "by-other"), ("quorum", "library"), fips=False,
          ssl={"hostnameVerification": "false"}),
    Setup("wildcards", tuple(WILDCARDS), ("library",), host=HOST),
]
