# SPDX-License-Identifier: Apache-2.0
"""Makes certificates for tests: issuers, hosts, clients, and wrong ones of every kind.

    a = Authority(folder)
    a.issue("server", hosts=["localhost", "127.0.0.1"])   # -> folder/server.pem: key, certificate
    a.trust                                               # -> folder/ca.pem

Keys are elliptic curves, because they are made in a millisecond.
"""
import copy
import datetime
import ipaddress
import os

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import pkcs12
from cryptography.x509.oid import NameOID

DAY = datetime.timedelta(days=1)
ISSUING = x509.KeyUsage(
    digital_signature=True, key_cert_sign=True, crl_sign=True, content_commitment=False,
    key_encipherment=False, data_encipherment=False, key_agreement=False, encipher_only=False,
    decipher_only=False)


def name_of(text):
    return x509.Name([x509.NameAttribute(NameOID.ORGANIZATION_NAME, "Reeve tests"),
                      x509.NameAttribute(NameOID.COMMON_NAME, text)])


def alternatives(hosts):
    def one(host):
        try:
            return x509.IPAddress(ipaddress.ip_address(host))
        except ValueError:
            return x509.DNSName(host)
    return x509.SubjectAlternativeName([one(h) for h in hosts])


class Authority:
    """An issuer of certificates, with its files in one folder."""

    def __init__(self, folder, name="ca", days=(-1, 3650)):
        self.folder = str(folder)
        os.makedirs(self.folder, exist_ok=True)
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.name = name_of(name)
        self.cert = self._sign(self.name, self.key.public_key(), days, authority=True)
        self.trust = self._write(f"{name}.pem", self._pem(self.cert))
        self.crl = None

    def _sign(self, subject, public, days, hosts=(), authority=False, uses=()):
        now = datetime.datetime.now(datetime.UTC)
        b = (x509.CertificateBuilder().subject_name(subject).issuer_name(self.name)
             .public_key(public).serial_number(x509.random_serial_number())
             .not_valid_before(now + days[0] * DAY).not_valid_after(now + days[1] * DAY)
             .add_extension(x509.BasicConstraints(ca=authority, path_length=None), critical=True))
        # From 3.13 on, Python's clients ask for these three.
        b = b.add_extension(x509.SubjectKeyIdentifier.from_public_key(public), critical=False)
        b = b.add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key()),
            critical=False)
        if authority:
            b = b.add_extension(ISSUING, critical=True)
        if hosts:
            b = b.add_extension(alternatives(hosts), critical=False)
        if uses:
            b = b.add_extension(x509.ExtendedKeyUsage(uses), critical=False)
        return b.sign(self.key, hashes.SHA256())

    @staticmethod
    def _pem(cert):
        return cert.public_bytes(serialization.Encoding.PEM)

    def _write(self, name, data):
        """Replaces a file in one step, as a careful renewal does."""
        path = os.path.join(self.folder, name)
        with open(path + ".new", "wb") as f:
            f.write(data)
        os.replace(path + ".new", path)
        return path

    def issue(self, name, hosts=(), days=(-1, 365), subject=None, password=None, kind="pem",
              use_rsa=False, uses=()):
        """Writes <name>.pem with the key and its certificate, or <name>.p12. Returns its path."""
        key = (rsa.generate_private_key(65537, 2048) if use_rsa
               else ec.generate_private_key(ec.SECP256R1()))
        cert = self._sign(subject or name_of(name), key.public_key(), days, hosts, uses=uses)
        lock = (serialization.BestAvailableEncryption(password.encode()) if password
                else serialization.NoEncryption())
        if kind == "p12":
            return self._write(f"{name}.p12", pkcs12.serialize_key_and_certificates(
                name.encode(), key, cert, [self.cert], lock))
        text = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                                 lock)
        return self._write(f"{name}.pem", text + self._pem(cert))

    def intermediate(self, name, days):
        """An issuer that this one has signed. Its certificate is <name>.pem."""
        below = Authority(self.folder, name)
        below.cert = self._sign(below.name, below.key.public_key(), days, authority=True)
        self._write(f"{name}.pem", self._pem(below.cert))
        return below

    def issue_below(self, path):
        """A certificate that the one in this file has signed, although that is no authority."""
        with open(path, "rb") as f:
            text = f.read()
        holder, cert = copy.copy(self), x509.load_pem_x509_certificate(text)
        holder.key, holder.name = serialization.load_pem_private_key(text, None), cert.subject
        with open(holder.issue("below", subject=cert.subject), "ab") as f:
            f.write(self._pem(cert))
        return f.name

    def revoke(self, path):
        """Returns a trust store with a list that revokes the certificate in a file."""
        with open(path, "rb") as f:
            cert = x509.load_pem_x509_certificate(f.read())
        now = datetime.datetime.now(datetime.UTC)
        entry = (x509.RevokedCertificateBuilder().serial_number(cert.serial_number)
                 .revocation_date(now - DAY).build())
        crl = (x509.CertificateRevocationListBuilder().issuer_name(self.name)
               .last_update(now - DAY).next_update(now + 30 * DAY)
               .add_revoked_certificate(entry).sign(self.key, hashes.SHA256()))
        return self._write("ca-crl.pem",
                           self._pem(self.cert) + crl.public_bytes(serialization.Encoding.PEM))


def in_one_line(path, begin):
    """The PEM blocks of a kind as they stand in a line of server.properties."""
    with open(path, encoding="ascii") as file:
        blocks = file.read().split("-----BEGIN ")
    return " ".join(("-----BEGIN " + b).replace("\n", " ") for b in blocks if begin in b[:30])
