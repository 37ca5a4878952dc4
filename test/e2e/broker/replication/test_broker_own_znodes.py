# SPDX-License-Identifier: Apache-2.0
"""A broker creates its ephemeral znodes again, even if they are deleted before it has read them."""
import contextlib
import socket
import socketserver
import struct
import threading

import pytest
import znodes
from harness import poll_until

MULTI = 14


class Deleter(socketserver.ThreadingTCPServer):
    """A proxy that deletes the znode once, right after the multi that creates it."""
    daemon_threads = True

    def __init__(self, service, zk, path):
        super().__init__(("127.0.0.1", 0), Connection)
        self.service, self.zk, self.path = service, zk, path
        self.deleted = None  # the czxid

    def after(self, request):
        name = struct.pack(">i", len(self.path)) + self.path.encode()
        if not self.deleted and request[4:8] == struct.pack(">i", MULTI) and name in request:
            czxid = poll_until(lambda: self.zk.exists(self.path)).czxid
            self.zk.delete(self.path)
            self.deleted = czxid


class Connection(socketserver.StreamRequestHandler):
    def handle(self):
        with socket.create_connection(self.server.service) as up, contextlib.suppress(OSError):
            threading.Thread(target=self.pass_responses, args=[up], daemon=True).start()
            while size := self.rfile.read(4):
                request = self.rfile.read(int.from_bytes(size))
                up.sendall(size + request)
                self.server.after(request)

    def pass_responses(self, up):
        with contextlib.suppress(OSError):
            while data := up.recv(65536):
                self.request.sendall(data)


@pytest.mark.parametrize("path", ["/controller", "/brokers/ids/7"])
def test_a_znode_that_is_deleted_at_once_is_created_again(make_server, make_broker, path):
    service = make_server({})
    with (znodes.session(service.hosts) as zk,
          Deleter(("127.0.0.1", service.port), zk, path) as proxy):
        threading.Thread(target=proxy.serve_forever, args=[0.02], daemon=True).start()
        try:
            broker = make_broker(zookeeper=f"127.0.0.1:{proxy.server_address[1]}", broker_id=7)
            poll_until(lambda: proxy.deleted, what=f"{path} is deleted")
            again = poll_until(lambda: zk.exists(path), what=f"{path} is created again")
            assert again.czxid > proxy.deleted
            poll_until(lambda: broker.ask("metadata", 10, topics=[])["controller_id"] == 7,
                       what="the broker names itself as the controller")
        finally:
            proxy.shutdown()
