# SPDX-License-Identifier: Apache-2.0
"""Plays the table to a program. The recorder and the test differ only in the launcher.

A launcher is a function of a program of table.PROGRAMS and its settings. It returns a context
manager that runs the program and yields whether it has started. The ports of the programs are:

    client     client     the secure port for clients
    quorum     quorum     the leader's port
               stranger   the same port, for a peer with an id that is in no server.N line
               election   the election port
               dialed     the server connects to the election port of the peer
    admin      admin      HTTPS of the admin server
    broker     broker     an SSL listener
    library    library    the client library connects to the peer
"""
import contextlib
import functools
import itertools
import os
import select
import ssl
import time
from collections import defaultdict

import peer as quorum
import peers
import table
from harness import free_port
from peers import HIGHER_ID, LOWER_ID, REFUSED, SERVER_ID, UNKNOWN_ID
from pki import DAY_S, PASSWORD, Cert

VERDICTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "verdicts.txt")
NO_START = "no start"
PORTS = {program: (program,) for program in table.PROGRAMS} | {
    "quorum": ("quorum", "stranger", "election", "dialed")}


def read_verdicts():
    """Returns {(port, set-up, peer): verdict}."""
    with open(VERDICTS, encoding="utf-8") as file:
        rows = [line.rstrip("\n").split("\t") for line in file if not line.startswith("#")]
    return {(port, setup, peer): verdict for setup, port, verdict, names in rows
            for peer in names.split()}


def format_verdicts(verdicts):
    rows = defaultdict(list)
    for (port, setup, peer), verdict in verdicts.items():
        rows[setup, port, verdict].append(peer)
    return "".join("\t".join([*row, " ".join(rows[row])]) + "\n" for row in sorted(rows))


class Trial:
    """One set-up of one program."""

    numbers = itertools.count()

    def __init__(self, pki, launch, program, setup):
        self.pki, self.launch, self.program, self.setup = pki, launch, program, setup
        self.ports = defaultdict(free_port)
        self.folder = pki.folder / f"{program}-{next(self.numbers)}"
        self.folder.mkdir()

    def play(self):
        """Returns {(port, peer): verdict}."""
        if self.program == "library":
            return {("library", peer): self.await_library(peer) for peer in self.peers("library")}
        settings = self.broker_settings() if self.program == "broker" else self.server_settings()
        with self.launch(self.program, settings) as started:
            if not started:
                return {(port, peer): NO_START for port in PORTS[self.program]
                        for peer in self.peers(port)}
            if self.setup.name == "resumption":
                return self.resume()
            verdicts = {(port, peer): self.visit(port, peer)[0] for port in self.incoming()
                        for peer in self.peers(port)}
            return verdicts | (self.await_server(verdicts) if self.program == "quorum" else {})

    def incoming(self):
        return [port for port in PORTS[self.program] if port != "dialed" and self.peers(port)]

    def peers(self, port):
        if port == "stranger":  # it differs from a member only in the check of its host
            return self.setup.peers if self.setup.name.startswith("hosts-") else ()
        if port not in ("dialed", "library"):
            return self.setup.peers
        # A peer that plays a server has a certificate, and does not choose to resume.
        return [peer for peer in self.setup.peers
                if not {"none", *table.RESUMING, *table.NEW_SUITES} & set(peer.split("/"))]

    def files_of(self, peer):
        cert, _, offer = peer.partition("/")
        return None if cert == "none" else self.pki.peer(cert), offer

    # ---- settings -------------------------------------------------------------------------------

    def stores(self):
        """Yields the role, the path, the password and Java's type of each store."""
        setup = self.setup
        for role, store, password in (("key", setup.key, None),
                                      ("trust", setup.trust, setup.trust_password)):
            if store:
                right = "" if store.type == "pem" else PASSWORD
                yield (role, self.pki.store(store), right if password is None else password,
                       store.type.replace("p12", "pkcs12").upper())

    def ssl_settings(self, prefix):
        settings = dict(self.setup.ssl)
        for role, path, password, type_ in self.stores():
            settings |= {f"{role}Store.location": path, f"{role}Store.password": password,
                         f"{role}Store.type": type_}
        return ({prefix + key: value for key, value in settings.items() if value} |
                ({} if self.setup.fips is None else {"fips-mode": str(self.setup.fips).lower()}))

    def address(self, port):
        return f"{self.setup.host}:{self.ports[port]}"

    def server_settings(self):
        ports = self.ports
        (self.folder / "myid").write_text(f"{SERVER_ID}\n")
        common = {
            "dataDir": self.folder, "tickTime": 2000, "initLimit": 30, "syncLimit": 30,
            "standaloneEnabled": "false", "forceSync": "no", "preAllocSize": 64,
            "clientPortAddress": "127.0.0.1", "clientPort": ports["plain"], "maxClientCnxns": 0,
            "serverCnxnFactory": "org.apache.zookeeper.server.NettyServerCnxnFactory",
            "admin.enableServer": "false",
            f"server.{LOWER_ID}": f"{self.address('unused1')}:{ports['dialed']}:observer",
            f"server.{SERVER_ID}": f"{self.address('quorum')}:{ports['election']}",
            f"server.{HIGHER_ID}": f"{self.address('unused3')}:{ports['higher']}:observer"}
        if self.program == "client":
            return common | self.ssl_settings("ssl.") | {
                "secureClientPortAddress": "127.0.0.1", "secureClientPort": ports["client"]}
        if self.program == "quorum":
            return common | self.ssl_settings("ssl.quorum.") | {"sslQuorum": "true"}
        return common | self.ssl_settings("ssl.quorum.") | {
            "admin.enableServer": "true", "admin.serverAddress": "127.0.0.1",
            "admin.serverPort": ports["admin"], "admin.forceHttps": "true",
            "admin.needClientAuth": str("clientAuth" not in self.setup.ssl).lower()}

    def broker_settings(self):
        given = self.setup.ssl
        auth = {"want": "requested", "none": "none", None: "required"}[given.get("clientAuth")]
        settings = {
            "log.dirs": self.folder / "logs", "ssl.client.auth": auth,
            "listeners": f"PLAINTEXT://{self.address('plain')},SSL://{self.address('broker')}",
            "ssl.enabled.protocols": given.get("enabledProtocols"),
            "ssl.cipher.suites": given.get("ciphersuites")}
        for role, path, password, type_ in self.stores():
            settings |= {f"ssl.{role}store.location": path, f"ssl.{role}store.password": password,
                         f"ssl.{role}store.type": type_}
        return {key: value for key, value in settings.items() if value}

    # ---- peers that connect ---------------------------------------------------------------------

    def visit(self, port, peer, session=None):
        ask = {"client": peers.ask_client_port,
               "quorum": functools.partial(peers.ask_quorum_port, HIGHER_ID),
               "stranger": functools.partial(peers.ask_quorum_port, UNKNOWN_ID),
               "election": functools.partial(peers.ask_election_port, self.address("higher")),
               "admin": peers.ask_admin_port, "broker": peers.ask_listener}[port]
        number = self.ports["quorum" if port == "stranger" else port]
        return peers.visit(number, ask, *self.files_of(peer), session)

    def short_lived(self, life_s):
        """Makes new certificates for table.RESUMING. Returns their names in the same order."""
        valid_s, number = (-DAY_S, life_s), next(self.numbers)
        self.pki.certs |= {f"brief-{number}": Cert(valid_s=valid_s),
                           f"brief-issuer-{number}": table.issuer(valid_s=valid_s),
                           f"by-brief-issuer-{number}": Cert(f"brief-issuer-{number}")}
        names = "good", f"brief-{number}", f"by-brief-issuer-{number}"
        for name in names:
            self.pki.peer(name)
        return names

    def resume(self):
        for life_s in 2, 8, 32:  # on a busy machine the first connections may come too late
            certs = dict(zip(table.RESUMING, self.short_lived(life_s), strict=True))
            expired = time.time() + life_s + 1
            visits = {(port, f"{name}/{offer}"): (port, f"{cert}/{offer}")
                      for port in self.incoming() for name, cert in certs.items()
                      for offer in table.CURRENT}
            sessions = {key: self.visit(*visit)[1] for key, visit in visits.items()}
            if all(sessions.values()):
                time.sleep(max(0, expired - time.time()))
                return {key: self.visit(*visit, sessions[key])[0] for key, visit in visits.items()}
        raise AssertionError(f"valid certificates are refused: {sessions}")

    # ---- peers that are connected to ------------------------------------------------------------

    def await_server(self, verdicts):
        """A server calls back when a member with a lower id connects to its election port. That
        takes a peer which it admits; without one, nobody can take part in an election."""
        admitted = [peer for peer in self.peers("dialed") if verdicts["election", peer] != REFUSED]
        return {("dialed", peer): self.await_call(admitted[0], peer) if admitted else REFUSED
                for peer in self.peers("dialed")}

    def await_call(self, caller, peer):
        def knock(sock):
            sock.sendall(quorum.hello(LOWER_ID, self.address("dialed")))
            with contextlib.suppress(ssl.SSLError, ConnectionError):
                sock.recv(1)

        with peers.listen(self.ports["dialed"]) as listener:
            # The server ignores a knock while its previous call has not ended.
            for _ in range(4 * peers.TIMEOUT_S):
                peers.visit(self.ports["election"], knock, *self.files_of(caller))
                if select.select([listener], [], [], 0.25)[0]:
                    return peers.receive(listener, *self.files_of(peer))
        raise AssertionError("the server does not call back")

    def await_library(self, peer):
        port = free_port()
        settings = {"server": f"{self.setup.host}:{port}", **self.ssl_settings("ssl.")}
        with peers.listen(port) as listener, self.launch("library", settings) as started:
            return peers.receive(listener, *self.files_of(peer)) if started else NO_START


def play(pki, launch, program, setups):
    """Returns {(port, set-up, peer): verdict} for the set-ups that apply to a program."""
    verdicts = {}
    for setup in setups:
        if program in setup.programs:
            print(program, setup.name, flush=True)
            for (port, peer), verdict in Trial(pki, launch, program, setup).play().items():
                verdicts[port, setup.name, peer] = verdict
    return verdicts


def write_settings(path, settings):
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return str(path)
