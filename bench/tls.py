# SPDX-License-Identifier: Apache-2.0
"""The part of bench/run that shows what TLS costs a server, beside plaintext and beside Apache's.

Each server has a second port for TLS, for which Apache's needs Netty. Both sides show a
certificate with a key on P-256. The load is `reeve bench`.
"""
import os
import socket
import ssl
import statistics
import subprocess
from collections.abc import Callable
from functools import partial

import servers
from common import number

LOADS = {
    "getData of 1 KB, 16 connections, one outstanding each, us CPU": ("get", 1),
    "getData of 1 KB, 16 connections, 32 outstanding each, us CPU": ("get", 32),
    "setData of 1 KB, durable, 16 connections, 8 outstanding each, us CPU": ("set", 8),
}
SESSION = "a new connection with a session, us CPU"
SESSIONS = 200
HEAD = ["one server", "Apache, plaintext", "Apache, TLS", "Reeve, plaintext", "Reeve, TLS",
        "Apache / Reeve, TLS"]


def make_identity(folder: str) -> str:
    """Returns a file with a key and a certificate that is its own issuer."""
    path = os.path.join(folder, "identity.pem")
    with open(path, "wb") as file:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-noenc", "-keyout", "-",
                        "-pkeyopt", "ec_paramgen_curve:P-256", "-subj", "/CN=bench",
                        "-addext", "subjectAltName=IP:127.0.0.1"],
                       stdout=file, stderr=subprocess.DEVNULL, check=True)
    return path


def load(shell: str, seconds: int, op: str, depth: int, port: int, pem: str | None) -> int:
    args = [shell, "-s", f"127.0.0.1:{port}", *(["--ca", pem, "--cert", pem] if pem else []),
            "bench", "-json", "-t", str(seconds), "-c", "16", "-d", str(depth), "-s", "1024",
            "-n", "16", "-mix", f"{op}=100"]
    child = servers.spawn(args, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    return int(servers.finish(child, "reeve bench", seconds + 60)["ops"][op]["ops"])


def open_sessions(port: int, pem: str | None) -> int:
    context = ssl.create_default_context(cafile=pem)
    if pem:
        context.load_cert_chain(pem)
    for _ in range(SESSIONS):
        plain = socket.create_connection(("127.0.0.1", port), timeout=30)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with context.wrap_socket(plain, server_hostname="127.0.0.1") if pem else plain as s:
            s.sendall(servers.Knocker.HELLO)
            if not s.recv(100):
                raise servers.Failed("a session was refused")
            s.sendall(servers.Knocker.BYE)
            s.recv(100)
    return SESSIONS


def cost(server: servers.Server, work: Callable[[], int], repeat: int) -> float:
    """Returns the server's microseconds for one of the operations that `work` counts."""
    if isinstance(server, servers.Apache):
        for _ in range(repeat):
            work()  # Java compiles the code first
    costs = []
    for _ in range(repeat):
        before = server.cpu()
        count = work()
        costs.append((server.cpu() - before) * 1e6 / count)
    return float(statistics.median(costs))


def measure(apache: servers.Apache, reeve: servers.Reeve, seconds: float,
            repeat: int) -> list[list[str]]:
    """Returns the rows of the table."""
    pem = make_identity(os.path.dirname(reeve.dir))
    shell = os.path.join(os.path.dirname(reeve.program), "reeve")
    works: dict[str, Callable[..., int]] = {
        title: partial(load, shell, max(1, round(seconds)), *how) for title, how in LOADS.items()}
    works[SESSION] = open_sessions
    rows: dict[str, list[float]] = {title: [] for title in works}
    for server in (apache, reeve):
        if server.missing:
            raise servers.Failed(server.missing)
        secure = servers.free_port()
        server.start(settings={
            "serverCnxnFactory": "org.apache.zookeeper.server.NettyServerCnxnFactory",
            "secureClientPort": secure, "secureClientPortAddress": "127.0.0.1",
            "ssl.keyStore.location": pem, "ssl.trustStore.location": pem,
            "ssl.protocol": "TLSv1.3", "ssl.enabledProtocols": "TLSv1.3",
            "ssl.ciphersuites": "TLS_AES_256_GCM_SHA384"})
        for title, work in works.items():
            rows[title] += [cost(server, partial(work, port, identity), repeat)
                            for port, identity in ((server.port, None), (secure, pem))]
        server.stop()
    return [[title, *map(number, row), number(row[1] / row[3])] for title, row in rows.items()]
