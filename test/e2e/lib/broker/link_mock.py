# SPDX-License-Identifier: Apache-2.0
"""The source of a link on loopback, which sends whatever bytes a test gives it as records."""
import contextlib
import socket
import socketserver
import struct
import threading

import kwire

VERSIONS = {"api_versions": (0, 3), "metadata": (4, 12), "fetch": (7, 12), "list_offsets": (2, 7),
            "describe_configs": (1, 4), "list_groups": (0, 4), "sasl_handshake": (1, 1),
            "sasl_authenticate": (0, 2)}
OFFSET_OUT_OF_RANGE, AUTHENTICATION_FAILED, EARLIEST, EPOCH, IDLE_S = 1, 58, -2, 7, 0.05


class Partition:
    """A fetch at an offset of `records` gets those bytes. `lies` replace fields of the response."""

    def __init__(self, records=None, start=0, end=0, settings=None, **lies):
        self.records, self.start, self.end, self.lies = records or {}, start, end, lies
        self.id = self.listed_id = bytes(16)  # the latter is in the list of all topics
        self.settings, self.settings_error, self.fetched = settings or {}, 0, []

    def fetch(self, offset):
        self.fetched.append(offset)
        return {"error_code": OFFSET_OUT_OF_RANGE * (offset < self.start),
                "high_watermark": self.end, "log_start_offset": self.start,
                "records": self.records.get(offset, b""), **self.lies}


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        with contextlib.suppress(ConnectionError):
            while len(head := self.rfile.read(4)) == 4:
                response = self.server.respond(self.rfile.read(int.from_bytes(head, "big")))
                data, step = struct.pack(">i", len(response)) + response, self.server.bytes_per_s
                for at in range(0, len(data), step):
                    self.server.closed.wait(1 if at else 0)
                    self.wfile.write(data[at:at + step])


class MockSource(socketserver.ThreadingTCPServer):
    """For a `with` statement. `topics` has one Partition for each name. It does not announce the
    requests in `lacks`."""
    daemon_threads, request_queue_size = True, socket.SOMAXCONN
    bytes_per_s, is_throttled, largest_fetch = 1 << 30, False, 0

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.topics, self.cluster_id, self.closed = {}, "mock", threading.Event()
        self.lacks, self.iterations = set(), 4096
        self.addresses = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(IDLE_S,), daemon=True).start()

    def __exit__(self, *_):
        self.closed.set()
        self.shutdown()
        self.server_close()

    def respond(self, frame):
        key, version, correlation, client_n = struct.unpack_from(">hhih", frame)
        api = next(api for api in kwire.tables()[1].values() if api.key == key)
        head = struct.pack(">i", correlation)
        if version > VERSIONS[api.name][1]:
            return head + kwire.Writer(0, False).struct("api_versions_response", {
                **self.on_api_versions(None), "error_code": 35})
        flexible = version >= api.flexible
        request = kwire.Reader(frame[10 + max(client_n, 0) + flexible:], version,
                               flexible).struct(api.name + "_request")
        return head + bytes(flexible and api.name != "api_versions") + kwire.Writer(
            version, flexible).struct(api.name + "_response",
                                      getattr(self, "on_" + api.name)(request))

    def on_api_versions(self, _):
        return {"api_keys": [{"api_key": kwire.tables()[1][name].key, "min_version": first,
                              "max_version": last} for name, (first, last) in VERSIONS.items()
                             if name not in self.lacks]}

    def on_sasl_handshake(self, request):
        return {"mechanisms": [request["mechanism"]]}

    def on_sasl_authenticate(self, request):
        """It begins SCRAM, and accepts no proof."""
        if not request["auth_bytes"].startswith(b"n,"):
            return {"error_code": AUTHENTICATION_FAILED, "error_message": "it has got a proof"}
        nonce = request["auth_bytes"].partition(b",r=")[2]
        return {"auth_bytes": b"r=%sx,s=c2FsdA==,i=%d" % (nonce, self.iterations)}

    def on_metadata(self, request):
        return {"cluster_id": self.cluster_id, "controller_id": 1,
                "brokers": [{"node_id": 1, "host": "127.0.0.1", "port": self.server_address[1]}],
                "topics": [{"name": name, "partitions": [{"leader_id": 1, "leader_epoch": EPOCH}],
                            "topic_id": log.id if request["topics"] else log.listed_id}
                           for name, log in list(self.topics.items())]}

    def on_describe_configs(self, request):
        return {"results": [
            {"resource_type": r["resource_type"], "resource_name": r["resource_name"],
             "error_code": log.settings_error,
             "configs": [{"name": k, "value": v} for k, v in log.settings.items()]}
            for r in request["resources"] for log in [self.topics[r["resource_name"]]]]}

    def on_list_groups(self, _):
        return {}

    def on_list_offsets(self, request):
        def offset(log, p):
            return log.start if p["timestamp"] == EARLIEST else log.end
        return {"topics": [
            {"name": t["name"],
             "partitions": [{"offset": offset(self.topics[t["name"]], p)} for p in t["partitions"]]}
            for t in request["topics"]]}

    def on_fetch(self, request):
        self.largest_fetch = max(self.largest_fetch, request["max_bytes"])
        self.closed.wait(IDLE_S)
        if self.is_throttled:
            return {"throttle_time_ms": 1}
        return {"responses": [
            {"topic": t["topic"], "partitions": [self.topics[t["topic"]].fetch(p["fetch_offset"])
                                                 for p in t["partitions"]]}
            for t in request["topics"]]}
