# SPDX-License-Identifier: Apache-2.0
"""A Kerberos realm of its own for tests: MIT's KDC (Debian's krb5-kdc) on a port of this machine,
with all files in one directory."""
import contextlib
import os
import shutil
import socket
import subprocess

import harness
import pytest

REALM = "REEVE.TEST"
TOOLS = ("krb5kdc", "kadmin.local", "kdb5_util", "kinit")
KRB5_CLASS = "com.sun.security.auth.module.Krb5LoginModule"


class Kdc:
    def __init__(self, directory):
        self.dir = str(directory)
        self.port = harness.free_port()
        self.proc = None
        self.krb5_conf = self.write("krb5.conf", f"""
[libdefaults]
  default_realm = {REALM}
  dns_lookup_kdc = false
  dns_lookup_realm = false
  dns_canonicalize_hostname = false
  rdns = false
  udp_preference_limit = 1
[realms]
  {REALM} = {{
    kdc = 127.0.0.1:{self.port}
  }}
""")
        profile = self.write("kdc.conf", f"""
[kdcdefaults]
  kdc_listen = 127.0.0.1:{self.port}
  kdc_tcp_listen = 127.0.0.1:{self.port}
[realms]
  {REALM} = {{
    database_name = {self.dir}/principal
    key_stash_file = {self.dir}/stash
    acl_file = {self.dir}/acl
    supported_enctypes = aes256-cts:normal aes128-cts:normal
  }}
""")
        self.env = {**os.environ, "KRB5_CONFIG": self.krb5_conf, "KRB5_KDC_PROFILE": profile,
                    "PATH": os.environ["PATH"] + ":/usr/sbin"}

    def write(self, name, text):
        path = os.path.join(self.dir, name)
        with open(path, "w", encoding="ascii") as f:
            f.write(text)
        return path

    @staticmethod
    def missing():
        return [t for t in TOOLS if not shutil.which(t, path=os.environ["PATH"] + ":/usr/sbin")]

    def run(self, *command):
        subprocess.run(command, env=self.env, check=True, capture_output=True, timeout=60)

    def start(self):
        self.run("kdb5_util", "create", "-s", "-r", REALM, "-P", "master")
        self.proc = subprocess.Popen(["krb5kdc", "-n", "-r", REALM], env=self.env,
                                     stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        harness.poll_until(self.listens, 20, "the KDC listens")
        return self

    def listens(self):
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", self.port)) == 0

    def keytab(self, principal):
        """Creates a principal, unless there is one, and returns the path of its keytab."""
        path = os.path.join(self.dir, principal.replace("/", "-") + ".keytab")
        if os.path.exists(path):
            return path
        self.run("kadmin.local", "-r", REALM, "addprinc", "-randkey", principal)
        self.run("kadmin.local", "-r", REALM, "ktadd", "-k", path, principal)
        return path

    def module(self, principal):
        """The login module of JAAS for a principal and its keytab."""
        return (f'{KRB5_CLASS} required useKeyTab=true storeKey=true '
                f'keyTab="{self.keytab(principal)}" principal="{principal}@{REALM}";')

    def tickets(self, principal):
        """The path of a ticket cache in which the principal is logged in."""
        path = self.keytab(principal) + ".tickets"
        if not os.path.exists(path):
            self.run("kinit", "-k", "-t", self.keytab(principal), "-c", path, principal)
        return path

    def stop(self):
        if self.proc:
            self.proc.terminate()
            self.proc.wait(10)


@contextlib.contextmanager
def running(directory):
    """A KDC. Meanwhile all programs use its realm, and no tickets or keys of the machine."""
    if Kdc.missing():
        harness.lacking(f"{Kdc.missing()} are not installed (krb5-kdc krb5-admin-server)")
    k = Kdc(directory)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KRB5_CONFIG", k.krb5_conf)
        patch.setenv("KRB5RCACHEDIR", k.dir)
        for name in ("KRB5CCNAME", "KRB5_KTNAME", "KRB5_CLIENT_KTNAME"):
            patch.setenv(name, f"{k.dir}/none")
        try:
            yield k.start()
        finally:
            k.stop()
