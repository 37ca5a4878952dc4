# SPDX-License-Identifier: Apache-2.0
"""Steady clients on the librdkafka that kcat brings, with default settings."""
import ctypes
import functools
import time
from ctypes import c_char_p, c_int, c_int32, c_int64, c_size_t, c_void_p

from steady import Client

PRODUCER, CONSUMER = 0, 1
COPY = 2


class Message(ctypes.Structure):
    _fields_ = (("err", c_int), ("topic", c_void_p), ("partition", c_int32), ("payload", c_void_p),
                ("len", c_size_t), ("key", c_void_p), ("key_len", c_size_t), ("offset", c_int64),
                ("opaque", c_size_t))


OnDelivery = ctypes.CFUNCTYPE(None, c_void_p, ctypes.POINTER(Message), c_void_p)
P = c_void_p
PROTOTYPES = {  # the result comes first
    "version_str": (c_char_p,),
    "err2name": (c_char_p, c_int),
    "conf_new": (P,),
    "conf_set": (c_int, P, c_char_p, c_char_p, P, c_size_t),
    "conf_set_log_cb": (None, P, P),
    "conf_set_dr_msg_cb": (None, P, OnDelivery),
    "new": (P, c_int, P, P, c_size_t),
    "destroy": (None, P),
    "topic_new": (P, P, c_char_p, P),
    "topic_destroy": (None, P),
    "produce": (c_int, P, c_int32, c_int, c_char_p, c_size_t, c_char_p, c_size_t, c_size_t),
    "poll": (c_int, P, c_int),
    "flush": (c_int, P, c_int),
    "topic_partition_list_new": (P, c_int),
    "topic_partition_list_add": (P, P, c_char_p, c_int32),
    "topic_partition_list_set_offset": (c_int, P, c_char_p, c_int32, c_int64),
    "topic_partition_list_destroy": (None, P),
    "commit": (c_int, P, P, c_int),
}


@functools.cache
def library() -> ctypes.CDLL:
    lib = ctypes.CDLL("librdkafka.so.1")
    for name, (result, *arguments) in PROTOTYPES.items():
        function = getattr(lib, "rd_kafka_" + name)
        function.restype, function.argtypes = result, arguments
    return lib


def version() -> str:
    return library().rd_kafka_version_str().decode()


class Rdkafka(Client):
    column = "librdkafka"

    def __init__(self, addresses: str, target: str, interval_s: float):
        super().__init__(interval_s)
        self.lib, self.target = library(), target.encode()
        self.conf = self.lib.rd_kafka_conf_new()
        self.lib.rd_kafka_conf_set_log_cb(self.conf, None)
        self.set(b"bootstrap.servers", addresses.encode())

    def set(self, key: bytes, value: bytes) -> None:
        if self.lib.rd_kafka_conf_set(self.conf, key, value, None, 0):
            raise ValueError(key)

    def report(self, number: int, sent: float, error: int) -> None:
        if error:
            self.errors.append(self.lib.rd_kafka_err2name(error).decode())
        else:
            self.note(number, sent)


class Producer(Rdkafka):
    def run(self) -> None:
        lib, sent = self.lib, list[float]()
        on_delivery = OnDelivery(
            lambda _, m, __: self.report(m[0].opaque, sent[m[0].opaque], m[0].err))
        lib.rd_kafka_conf_set_dr_msg_cb(self.conf, on_delivery)
        handle = lib.rd_kafka_new(PRODUCER, self.conf, None, 0)
        topic = lib.rd_kafka_topic_new(handle, self.target, None)
        for number in self.numbers():
            key = self.key(number).encode()
            sent.append(time.monotonic())
            if lib.rd_kafka_produce(topic, -1, COPY, b"x", 1, key, len(key), number):
                self.errors.append("a record is not taken")
            while (left_s := sent[-1] + self.interval_s - time.monotonic()) > 0:
                lib.rd_kafka_poll(handle, int(left_s * 1000) + 1)
        lib.rd_kafka_flush(handle, -1)
        lib.rd_kafka_topic_destroy(topic)
        lib.rd_kafka_destroy(handle)


class Committer(Rdkafka):
    """The group has the name of the topic whose offset it commits, and a suffix."""

    def run(self) -> None:
        lib, topic = self.lib, self.target.split(b".")[0]
        self.set(b"group.id", self.target)
        handle = lib.rd_kafka_new(CONSUMER, self.conf, None, 0)
        offsets = lib.rd_kafka_topic_partition_list_new(1)
        lib.rd_kafka_topic_partition_list_add(offsets, topic, 0)
        for number in self.numbers():
            sent = time.monotonic()
            lib.rd_kafka_topic_partition_list_set_offset(offsets, topic, 0, number)
            self.report(number, sent, lib.rd_kafka_commit(handle, offsets, 0))
            time.sleep(self.interval_s)
        lib.rd_kafka_topic_partition_list_destroy(offsets)
        lib.rd_kafka_destroy(handle)
