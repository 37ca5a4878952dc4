# SPDX-License-Identifier: Apache-2.0
"""The way of clients to a coordination service, which tests can break."""
import socket
import struct
import threading

import zk


class Way:
    """A proxy to a server. cut() breaks the connection, which looks to a client like the death of
    the server. The proxy can also change addWatch to an operation that no server knows."""

    def __init__(self, port):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.hosts = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.port = port
        self.sockets = []
        self.old, self.turned = False, 0
        self.requests_left = None       # the proxy cuts itself after this number of requests
        self.loses = lambda body: False     # such a request is lost, and its connection with it
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            try:
                server = socket.create_connection(("127.0.0.1", self.port))
            except OSError:
                client.close()
                continue
            self.sockets += [client, server]
            threading.Thread(target=self._requests, args=(client, server), daemon=True).start()
            threading.Thread(target=self._copy, args=(server, client), daemon=True).start()

    def _copy(self, a, b):
        try:
            while part := a.recv(65536):
                b.sendall(part)
        except OSError:
            pass
        for s in (a, b):
            self._shutdown(s)

    @staticmethod
    def _shutdown(s):
        try:
            s.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass

    def _requests(self, client, server):
        with client.makefile("rb") as f:
            first = True
            try:
                while len(head := f.read(4)) == 4:
                    body = f.read(struct.unpack(">i", head)[0])
                    if self.old and not first and struct.unpack(">i", body[4:8])[0] == zk.ADD_WATCH:
                        body = body[:4] + struct.pack(">i", 250) + body[8:]
                        self.turned += 1
                    if not first and self.requests_left is not None:
                        self.requests_left -= 1
                        if self.requests_left < 0:
                            self.cut()
                    if not first and self.loses(body):
                        break
                    first = False
                    server.sendall(head + body)
                server.shutdown(socket.SHUT_WR)
            except OSError:
                pass

    def cut(self):
        self._shutdown(self.listener)   # a thread may wait in accept()
        self.listener.close()
        for s in self.sockets:
            self._shutdown(s)

    def close(self):
        self.cut()
        for s in self.sockets:
            s.close()
