# SPDX-License-Identifier: Apache-2.0
"""The stores of the tiered rows of bench/broker, and the sides that have one."""
import contextlib
import fcntl
import http.client
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

import kafka
import servers
from kafka_sides import Brokers

LIBRARY = os.path.join(kafka.TOP, "test", "e2e", "lib")
sys.path += [LIBRARY, os.path.join(LIBRARY, "broker")]

import stores

# The defaults of Amazon's command line for a download.
DOWNLOAD_THREADS, DOWNLOAD_PART = 10, 8 << 20
PIPE_BYTES = 1 << 20
SPLICE = vars(os)["splice"]  # the types that mypy has for os lack it
LIST_KEYS = "rlmm.config.remote.log.metadata.topic."


def output_of(tool: str, *args: str) -> str:
    done = subprocess.run([os.path.join(kafka.TOP, "tools", tool), *args], capture_output=True,
                          text=True, check=False)
    if done.returncode:
        raise servers.Failed(done.stderr.strip())
    return done.stdout.strip()


class Relay:
    """Passes HTTP on to a port. It delays each request, and keeps its first line. The kernel moves
    the responses, so a download costs it little CPU time."""

    def __init__(self, to_port: int, delay_s: float):
        self.to_port, self.delay_s = to_port, delay_s
        self.requests: list[bytes] = []
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=1024)
        self.port: int = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def is_request(self, data: bytes) -> bool:
        return data.startswith((b"GET /", b"PUT /", b"POST /", b"HEAD /", b"DELETE /"))

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                threading.Thread(target=self.pass_requests, args=[client], daemon=True).start()

    def pass_requests(self, client: socket.socket) -> None:
        with (client, contextlib.suppress(OSError),
              socket.create_connection(("127.0.0.1", self.to_port)) as server):
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            back = threading.Thread(target=self.pass_responses, args=[server, client], daemon=True)
            back.start()
            with contextlib.suppress(OSError):
                while data := client.recv(PIPE_BYTES):
                    if self.is_request(data):
                        self.requests.append(data[:data.find(b"\r")])
                        time.sleep(self.delay_s)
                    server.sendall(data)
            with contextlib.suppress(OSError):
                server.shutdown(socket.SHUT_RDWR)
            back.join()

    @staticmethod
    def pass_responses(server: socket.socket, client: socket.socket) -> None:
        out, into = os.pipe()
        with contextlib.suppress(OSError):
            fcntl.fcntl(into, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
            while left := SPLICE(server.fileno(), into, PIPE_BYTES):
                while left:
                    left -= SPLICE(out, client.fileno(), left)
        with contextlib.suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)
        os.close(out)
        os.close(into)


def objects_in(minio: stores.MinIO, prefix: str) -> dict[str, int]:
    """The sizes of the first thousand objects, by their names."""
    page = ElementTree.fromstring(minio.must("GET", f"?list-type=2&prefix={stores.quote(prefix)}"))
    return {item.findtext("{*}Key", ""): int(item.findtext("{*}Size", ""))
            for item in page.iterfind("{*}Contents")}


def download(port: int, sizes: Mapping[str, int], folder: str | None = None) -> float:
    """Reads these objects in parallel, into memory or into synced files. Returns MB a second."""
    def work(_: int) -> int:
        got, room = 0, bytearray(DOWNLOAD_PART)
        with (contextlib.closing(http.client.HTTPConnection(host)) as conn,
              tempfile.TemporaryFile(buffering=0, dir=folder) as file):
            for target, at in left:
                conn.request("GET", target, headers={
                    **stores.signed("GET", target, host),
                    "range": f"bytes={at}-{at + DOWNLOAD_PART - 1}"})
                response = conn.getresponse()
                if response.status != http.HTTPStatus.PARTIAL_CONTENT:
                    raise servers.Failed(f"MinIO refuses {target}: {response.status}")
                size = response.readinto(room)
                got += file.write(memoryview(room)[:size]) if folder else size
            if folder:
                os.fdatasync(file.fileno())
        return got

    host = f"127.0.0.1:{port}"
    parts = [(f"/{stores.BUCKET}/{name}", at) for name, size in sizes.items()
             for at in range(0, size, DOWNLOAD_PART)]
    left, begin = iter(parts), time.monotonic()
    with ThreadPoolExecutor(DOWNLOAD_THREADS) as pool:
        total = sum(pool.map(work, range(DOWNLOAD_THREADS)))
    if total != sum(sizes.values()):
        raise servers.Failed(f"the download has {total} of {sum(sizes.values())} bytes")
    return total / 1e6 / (time.monotonic() - begin)


class TieredKafka(kafka.Kafka):
    """It has LocalTieredStorage, the store of Kafka's own tests."""

    def __init__(self, top: str):
        super().__init__(top)
        self.jar = output_of("apache-release", "--pins",
                             os.path.join(LIBRARY, "broker", "jars.txt"), "tiered")

    def store_settings(self, folder: str) -> dict[str, object]:
        return {"remote.log.storage.manager.class.name":
                "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
                "remote.log.storage.manager.class.path": self.jar, "rsm.config.dir": folder,
                "remote.log.metadata.manager.listener.name": "PLAINTEXT"}


class Tiered(Brokers):
    """A row starts it with the store that it needs. The store goes with the row's topics."""

    def __init__(self, name: str, nodes: Sequence[kafka.Broker], settings: Mapping[str, object]):
        super().__init__(name, nodes, {
            "remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": 500,
            LIST_KEYS + "num.partitions": 1, LIST_KEYS + "replication.factor": len(nodes),
            LIST_KEYS + "min.isr": 1, "min.insync.replicas": 1, **settings})
        self.folder = os.path.join(os.path.dirname(nodes[0].dir), "store")
        self.stack = contextlib.ExitStack()
        self.minio: stores.MinIO
        self.relay: Relay
        self.store_port = 0

    def start_with(self, settings: Mapping[str, object]) -> None:
        for node in self.nodes:
            node.more_settings.update(settings)
        self.start()

    def restart(self, topic: str) -> None:
        node = self.nodes[0]
        node.topic, node.partitions = topic, 1
        node.start(fresh=False)

    def use_folder(self) -> None:
        if not self.is_running():
            first, folder = self.nodes[0], self.folder
            os.makedirs(folder)
            self.start_with(first.store_settings(folder) if isinstance(first, TieredKafka) else
                            stores.Folder(folder).properties)

    def use_minio(self, delay_s: float | None = None) -> None:
        """With a delay, all requests pass `relay`. MinIO gets only idle cores, because a real
        store takes no CPU time from a broker's machine."""
        if not self.is_running():
            self.minio = stores.MinIO(self.folder)
            self.minio.command = lambda: ["chrt", "--idle", "0", *stores.MinIO.command(self.minio)]
            self.store_port = self.stack.enter_context(self.minio).port
            if delay_s is not None:
                self.relay = Relay(self.minio.port, delay_s)
                self.store_port = self.stack.enter_context(contextlib.closing(self.relay)).port
            self.start_with(stores.s3_properties(f"http://127.0.0.1:{self.store_port}"))

    def end(self) -> None:
        super().end()
        self.stack.close()
        shutil.rmtree(self.folder, ignore_errors=True)

    def delete_topics(self) -> None:
        self.end()

    def download(self, topic: str) -> float:
        """Reads a topic's records on the way that the broker has. Returns MB a second."""
        sizes = objects_in(self.minio, topic + "-")
        return download(self.store_port, {n: sizes[n] for n in sizes if n.endswith(".log")})
