# SPDX-License-Identifier: Apache-2.0
"""Makes the certificates and stores that table.py describes, with new keys in each run.

The encoding is done here, because libraries refuse to write most of the wrong certificates, and
only Java's keytool writes Java's stores.
"""
import datetime
import hashlib
import hmac
import os
import struct
import subprocess
from dataclasses import dataclass

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    PrivateFormat,
    PublicFormat,
)

PASSWORD = "secret"
DAY_S = 86400


@dataclass(frozen=True)
class Cert:
    """The description of a certificate. Other certificates are named by their keys in the table."""

    issuer: str | None = "ca"  # None: self-signed
    key: str = "secp256r1"
    key_of: str | None = None  # it has the key of that certificate
    digest: str = "sha256"
    valid_s: tuple = (-DAY_S, 365 * DAY_S)  # from now
    subject: str | None = None  # default: CN= and its name
    hosts: tuple = ("localhost", "127.0.0.1")  # DNS: in front makes an address a name
    ca: bool | None = False  # None: no basic constraints
    path_length: int | None = None
    critical: tuple = ()  # further extensions
    optional: tuple = ()
    version: int = 3
    sends: tuple | None = None  # default: its issuers without the root


@dataclass(frozen=True)
class Store:
    """The description of a key store or trust store."""

    type: str  # pem, p12 or jks
    key: str | None = None  # this key is stored with its whole chain
    trusted: tuple = ()  # entries as keytool -importcert writes them
    unmarked: tuple = ()  # certificates as openssl pkcs12 writes them
    revoked: tuple = ()  # the store has a revocation list of "ca" with these


# ---- DER ----------------------------------------------------------------------------------------

def der(tag, *parts):
    body = b"".join(parts)
    size = len(body).to_bytes(4, "big").lstrip(b"\0")
    length = bytes([len(body)]) if len(body) < 128 else bytes([128 + len(size)]) + size
    return bytes([tag]) + length + body


def sequence(*parts):
    return der(0x30, *parts)


def integer(n):
    return der(2, n.to_bytes(n.bit_length() // 8 + 1, "big"))


def octets(data):
    return der(4, data)


def explicit(number, *parts):
    return der(0xa0 + number, *parts)


def oid(text):
    first, second, *rest = map(int, text.split("."))
    return der(6, *(bytes(n >> shift & 127 | (128 if shift else 0)
                          for shift in range((max(n.bit_length(), 1) - 1) // 7 * 7, -1, -7))
                    for n in (40 * first + second, *rest)))


NULL = der(5)

# ---- certificates -------------------------------------------------------------------------------

RSA_SIGNATURES = {"md5": "1.2.840.113549.1.1.4", "sha1": "1.2.840.113549.1.1.5",
                  "sha224": "1.2.840.113549.1.1.14", "sha256": "1.2.840.113549.1.1.11",
                  "sha512": "1.2.840.113549.1.1.13", "sha3_256": "2.16.840.1.101.3.4.3.14"}
EC_SIGNATURES = {"sha1": "1.2.840.10045.4.1", "sha256": "1.2.840.10045.4.3.2"}
SHA256 = sequence(oid("2.16.840.1.101.3.4.2.1"), NULL)
PSS = sequence(oid("1.2.840.113549.1.1.10"), sequence(
    explicit(0, SHA256), explicit(1, sequence(oid("1.2.840.113549.1.1.8"), SHA256)),
    explicit(2, integer(32))))


def new_key(kind):
    if kind == "ed25519":
        return ed25519.Ed25519PrivateKey.generate()
    if kind.startswith("rsa"):  # the library makes no short keys
        made = subprocess.run(["openssl", "genrsa", kind[3:]], capture_output=True, check=True)
        return serialization.load_pem_private_key(made.stdout, None)
    return ec.generate_private_key(getattr(ec, kind)() if hasattr(ec, kind)
                                   else getattr(ec, kind.upper())())


def signer(key, digest):
    """Returns the encoded algorithm and a function that signs."""
    if isinstance(key, ed25519.Ed25519PrivateKey):
        return sequence(oid("1.3.101.112")), key.sign
    if digest == "pss":
        pad = padding.PSS(padding.MGF1(hashes.SHA256()), 32)
        return PSS, lambda data: key.sign(data, pad, hashes.SHA256())
    function = getattr(hashes, digest.upper())()
    if isinstance(key, rsa.RSAPrivateKey):
        return (sequence(oid(RSA_SIGNATURES[digest]), NULL),
                lambda data: key.sign(data, padding.PKCS1v15(), function))
    return sequence(oid(EC_SIGNATURES[digest])), lambda data: key.sign(data, ec.ECDSA(function))


def extension(value, critical):
    return sequence(oid(value.oid.dotted_string), der(1, b"\xff") if critical else b"",
                    octets(value.public_bytes()))


def host_name(host):
    if host[0].isdigit():
        return der(0x87, bytes(map(int, host.split("."))))
    return der(0x82, host.removeprefix("DNS:").encode())


def from_now(seconds):
    return datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=seconds)


# ---- Java's stores ------------------------------------------------------------------------------

def private_bytes(key, encoding=Encoding.DER, password=None):
    lock = (serialization.BestAvailableEncryption(password.encode()) if password
            else serialization.NoEncryption())
    return key.private_bytes(encoding, PrivateFormat.PKCS8, lock)


def pkcs12(key, chain, trusted, unmarked):
    """RFC 7292. Java trusts a certificate without a key only if it has Oracle's attribute."""
    def attribute(name, value):
        return sequence(oid(name), der(0x31, value))

    def alias(text):
        return attribute("1.2.840.113549.1.9.20", der(0x1e, text.encode("utf-16-be")))

    def bag(kind, value, *attributes):
        return sequence(oid(f"1.2.840.113549.1.12.10.1.{kind}"), explicit(0, value),
                        der(0x31, *sorted(attributes)) if attributes else b"")

    def cert_bag(cert, *attributes):
        return bag(3, sequence(oid("1.2.840.113549.1.9.22.1"), explicit(0, octets(cert))),
                   *attributes)

    def data(content):
        return sequence(oid("1.2.840.113549.1.7.1"), explicit(0, octets(content)))

    own = alias("key"), attribute("1.2.840.113549.1.9.21", octets(b"1"))
    mark = attribute("2.16.840.1.113894.746875.1.1", oid("2.5.29.37.0"))
    bags = [bag(2, private_bytes(key, password=PASSWORD), *own),
            cert_bag(chain[0], *own)] if key else []
    bags += map(cert_bag, chain[1:] + unmarked)
    bags += [cert_bag(cert, alias(f"issuer{i}"), mark) for i, cert in enumerate(trusted)]
    content = sequence(data(sequence(*bags)))
    salt, password = os.urandom(8), (PASSWORD + "\0").encode("utf-16-be")
    mac_key = hashlib.sha256(b"\3" * 64 + salt * 8 + (password * 64)[:64]).digest()
    mac = hmac.digest(mac_key, content, "sha256")
    return sequence(integer(3), data(content),
                    sequence(sequence(SHA256, octets(mac)), octets(salt)))


def jks(key, chain, trusted):
    password = PASSWORD.encode("utf-16-be")

    def text(value):
        return struct.pack(">H", len(value)) + value.encode()

    def sized(data):
        return struct.pack(">I", len(data)) + data

    def entry(tag, alias, *parts):
        return struct.pack(">I", tag) + text(alias) + bytes(8) + b"".join(parts)

    def protect(plain):
        stream = os.urandom(20)  # the salt, and then a chain of digests
        while len(stream) < 20 + len(plain):
            stream += hashlib.sha1(password + stream[-20:]).digest()
        hidden = bytes(a ^ b for a, b in zip(plain, stream[20:], strict=False))
        return sequence(sequence(oid("1.3.6.1.4.1.42.2.17.1.1"), NULL),
                        octets(stream[:20] + hidden + hashlib.sha1(password + plain).digest()))

    entries = [entry(2, f"issuer{i}", text("X.509"), sized(cert)) for i, cert in enumerate(trusted)]
    if key:
        entries.append(entry(1, "key", sized(protect(private_bytes(key))),
                             struct.pack(">I", len(chain)),
                             *(text("X.509") + sized(cert) for cert in chain)))
    body = struct.pack(">III", 0xfeedfeed, 2, len(entries)) + b"".join(entries)
    return body + hashlib.sha1(password + b"Mighty Aphrodite" + body).digest()


# ---- files --------------------------------------------------------------------------------------

class Pki:
    """The files of one run. Each is made when it is first needed."""

    def __init__(self, folder, certs):
        self.folder, self.certs = folder, dict(certs)
        self.keys, self.encoded, self.serials, self.paths = {}, {}, {}, {}
        self.crl_path = folder / "ca.crl"

    def key(self, name):
        cert = self.certs[name]
        if cert.key_of:
            return self.key(cert.key_of)
        # RSA keys take long to make, so all that sign no certificates share one of each size.
        owner = cert.key if cert.key.startswith("rsa") and cert.ca is False else name
        if owner not in self.keys:
            self.keys[owner] = new_key(cert.key)
        return self.keys[owner]

    def subject(self, name):
        text = self.certs[name].subject
        if text == "":
            return x509.Name([])
        return x509.Name.from_rfc4514_string(text or f"CN={name}")

    def extensions(self, name):
        cert = self.certs[name]
        critical = [*cert.critical]
        optional = [*cert.optional,
                    x509.SubjectKeyIdentifier.from_public_key(self.key(name).public_key()),
                    x509.AuthorityKeyIdentifier.from_issuer_public_key(
                        self.key(cert.issuer or name).public_key())]
        if cert.ca is not None:
            critical.append(x509.BasicConstraints(cert.ca, cert.path_length))
        if cert.hosts:
            optional.append(x509.UnrecognizedExtension(x509.SubjectAlternativeName.oid,
                                                       sequence(*map(host_name, cert.hosts))))
        if cert.issuer == "ca":  # Java finds revocation lists only in this way
            place = x509.UniformResourceIdentifier(self.crl_path.as_uri())
            optional.append(
                x509.CRLDistributionPoints([x509.DistributionPoint([place], None, None, None)]))
        return explicit(3, sequence(*(extension(e, True) for e in critical),
                                    *(extension(e, False) for e in optional)))

    def cert(self, name):
        """Returns a certificate as DER."""
        if name not in self.encoded:
            cert = self.certs[name]
            issuer = cert.issuer or name
            algorithm, sign = signer(self.key(issuer), cert.digest)
            serial = self.serials[name] = x509.random_serial_number()
            body = sequence(
                explicit(0, integer(2)) if cert.version == 3 else b"", integer(serial), algorithm,
                self.subject(issuer).public_bytes(),
                sequence(*(der(0x17, f"{from_now(s):%y%m%d%H%M%SZ}".encode())
                           for s in cert.valid_s)),
                self.subject(name).public_bytes(),
                self.key(name).public_key().public_bytes(Encoding.DER,
                                                         PublicFormat.SubjectPublicKeyInfo),
                self.extensions(name) if cert.version == 3 else b"")
            self.encoded[name] = sequence(body, algorithm, der(3, b"\0", sign(body)))
        return self.encoded[name]

    def chain(self, name):
        """Returns the names from this certificate up to its root."""
        return [name, *self.chain(self.certs[name].issuer)] if name else []

    def pem(self, key, names):
        return (private_bytes(self.key(key), Encoding.PEM) if key else b"") + b"".join(
            x509.load_der_x509_certificate(self.cert(name)).public_bytes(Encoding.PEM)
            for name in names)

    def crl(self, names):
        builder = (x509.CertificateRevocationListBuilder().issuer_name(self.subject("ca"))
                   .last_update(from_now(-DAY_S)).next_update(from_now(DAY_S)))
        for name in names:
            self.cert(name)
            builder = builder.add_revoked_certificate(
                x509.RevokedCertificateBuilder().serial_number(self.serials[name])
                .revocation_date(from_now(-DAY_S)).build())
        crl = builder.sign(self.key("ca"), hashes.SHA256())
        self.crl_path.write_bytes(crl.public_bytes(Encoding.DER))
        return crl.public_bytes(Encoding.PEM)

    def peer(self, name):
        """Returns the path of a PEM file with a key and the certificates that its owner sends."""
        sends = self.certs[name].sends
        path = self.folder / f"peer-{name}.pem"
        if not path.exists():
            path.write_bytes(
                self.pem(name, [name, *(self.chain(name)[1:-1] if sends is None else sends)]))
        return str(path)

    def store(self, store):
        """Returns the path of a store."""
        if store not in self.paths:
            self.paths[store] = self.folder / f"store-{len(self.paths)}.{store.type}"
            self.paths[store].write_bytes(self.store_bytes(store))
        return str(self.paths[store])

    def store_bytes(self, store):
        chain = self.chain(store.key)
        if store.type == "pem":
            return (self.pem(store.key, [*chain, *store.trusted]) +
                    (self.crl(store.revoked) if store.revoked else b""))
        key = self.key(store.key) if store.key else None
        chain, trusted, unmarked = ([self.cert(name) for name in names]
                                    for names in (chain, store.trusted, store.unmarked))
        if store.type == "jks":
            return jks(key, chain, trusted)
        return pkcs12(key, chain, trusted, unmarked)
