# SPDX-License-Identifier: Apache-2.0
"""A producer and a consumer that keep running while a test disturbs the cluster."""
import subprocess

from harness import poll_until
from kafka_env import LAUNCHER, spawn, tail


class Stream:
    """Sends numbers with acks=all, and reads them in a group. At the end of the `with` statement
    the producer must have had no failure, and the topic must have each number once."""

    def __init__(self, folder, addresses, topic="t", batch_bytes=1000000):
        self.out, self.err = folder / "consumed", folder / "kcat.err"
        self.topic, self.sent = topic, 0
        self.kcat = ["kcat", "-b", addresses, "-E", "-m", "60",
                     "-X", "reconnect.backoff.max.ms=500"]
        with open(self.err, "ab") as err:
            self.producer = subprocess.Popen(
                [*LAUNCHER, *self.kcat, "-P", "-t", topic, "-X", "enable.idempotence=true",
                 "-X", "sticky.partitioning.linger.ms=0", "-X", f"batch.size={batch_bytes}"],
                stdin=subprocess.PIPE, stderr=err)
        self.consumer = spawn(
            [*self.kcat, "-G", "stream", "-u", "-X", "auto.offset.reset=earliest",
             "-X", "allow.auto.create.topics=true", "-X", "topic.metadata.refresh.interval.ms=1000",
             topic], self.out, self.err)

    def __enter__(self):
        return self

    def send(self):
        numbers = [b"%09d" % n for n in range(self.sent, self.sent + 100)]
        self.sent += len(numbers)
        self.producer.stdin.write(b"\n".join(numbers) + b"\n")
        self.producer.stdin.flush()
        return set(numbers)

    def flows(self):
        """Waits until new numbers, spread over the partitions, have reached the consumer."""
        def arrived():
            self.send()  # kcat reads its input in blocks
            return numbers <= set(self.out.read_bytes().split())

        numbers = self.send()
        poll_until(arrived, 90, lambda: tail(self.err), every_s=0.2)

    def __exit__(self, error, *_):
        try:
            if not error:
                self.producer.stdin.close()
                assert self.producer.wait(90) == 0, tail(self.err)
                there = subprocess.check_output([*self.kcat, "-C", "-q", "-e", "-t", self.topic],
                                                timeout=90)
                assert sorted(map(int, there.split())) == list(range(self.sent))
        finally:
            for process in (self.producer, self.consumer):
                process.kill()
                process.wait()
