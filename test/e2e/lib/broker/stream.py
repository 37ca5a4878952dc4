# SPDX-License-Identifier: Apache-2.0
"""A producer and a consumer that keep running while a test disturbs the cluster."""
import subprocess

import kwire
from harness import poll_until
from kafka_env import LAUNCHER, spawn, tail

GROUP, LATEST = "stream", -1
SILENCE = (OSError, kwire.Closed)


def connect(address):
    host, port = address.rsplit(":", 1)
    return kwire.Conn(int(port), timeout_s=5, host=host)


def metadata(conn, topic, creates=False):
    """Returns the addresses of the brokers, and the topic's partitions."""
    got = conn.ask("metadata", 4, {"topics": [{"name": topic}],
                                   "allow_auto_topic_creation": creates})
    return {f"{b['host']}:{b['port']}" for b in got["brokers"]}, got["topics"][0]["partitions"]


def is_known_everywhere(address, topic):
    """Creates the topic if it is missing."""
    def ask(one):
        with connect(one) as conn:
            return metadata(conn, topic, creates=True)

    try:
        brokers, partitions = ask(address)
        return partitions and all(ask(other)[1] for other in brokers)
    except SILENCE:
        return False


def view_of(address, topic):
    """What one broker says. Only a leader knows an end, and only the coordinator an offset."""
    def told(response, key):
        return {p["partition_index"]: kwire.error_names()[p["error_code"]] if p["error_code"]
                else p[key] for t in response["topics"] for p in t["partitions"]}

    try:
        with connect(address) as conn:
            leaders = {p["partition_index"]: (p["leader_id"], p["isr_nodes"])
                       for p in metadata(conn, topic)[1]}
            ends = conn.ask("list_offsets", 1, {"replica_id": -1, "topics": [{
                "name": topic,
                "partitions": [{"partition_index": p, "timestamp": LATEST} for p in leaders]}]})
            offsets = conn.ask("offset_fetch", 1, {"group_id": GROUP, "topics": [{
                "name": topic, "partition_indexes": list(leaders)}]})
    except SILENCE as why:
        return f"{address}: {why!r}"
    return (f"{address}:\n  leaders and ISRs {leaders}\n  ends {told(ends, 'offset')}\n"
            f"  the group's offsets {told(offsets, 'committed_offset')}")


class Stream:
    """Sends numbers with acks=all, and reads them in a group. At the end of the `with` statement
    the producer must have had no failure, and the topic must have each number once."""

    def __init__(self, folder, addresses, topic="t", batch_bytes=1000000):
        self.out = folder / "consumed"
        self.producer_err, self.consumer_err = folder / "producer.err", folder / "consumer.err"
        self.addresses, self.topic, self.sent = addresses.split(","), topic, 0
        # The consumer does not create its topic, and exits if any broker says that it is missing.
        poll_until(lambda: is_known_everywhere(self.addresses[0], topic), 60, self.views)
        self.kcat = ["kcat", "-b", addresses, "-E", "-m", "60",
                     "-X", "reconnect.backoff.max.ms=500"]
        with open(self.producer_err, "ab") as err:
            self.producer = subprocess.Popen(
                [*LAUNCHER, *self.kcat, "-P", "-t", topic, "-X", "enable.idempotence=true",
                 "-X", "sticky.partitioning.linger.ms=0", "-X", f"batch.size={batch_bytes}"],
                stdin=subprocess.PIPE, stderr=err)
        self.consumer = spawn(
            [*self.kcat, "-G", GROUP, "-u", "-X", "auto.offset.reset=earliest",
             "-X", "topic.metadata.refresh.interval.ms=1000", topic], self.out, self.consumer_err)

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
        poll_until(arrived, 90, lambda: self.explain(numbers), every_s=0.2)

    def views(self):
        return "\n".join(view_of(address, self.topic) for address in self.addresses)

    def explain(self, numbers):
        """Says which side has stalled. The summary is last, because reports keep only the end."""
        missing = numbers - set(self.out.read_bytes().split())
        read = [*self.kcat, "-C", "-q", "-e", "-t", self.topic, "-f", "%s %p\n"]
        done = subprocess.run(["timeout", "-s", "KILL", "30", *read], capture_output=True,
                              check=False)
        stored = dict(line.partition(b" ")[::2] for line in done.stdout.splitlines())
        unread = missing & stored.keys()
        partitions = sorted({int(stored[n]) for n in unread})
        return "\n".join([
            f"the producer (exit code {self.producer.poll()}):\n{tail(self.producer_err, 10)}",
            f"the consumer (exit code {self.consumer.poll()}):\n{tail(self.consumer_err, 10)}",
            self.views(),
            f"A new reader (exit code {done.returncode}) finds {len(stored)} of {self.sent}.",
            f"Of {len(numbers)} awaited numbers, {len(missing - unread)} are not in the topic.",
            f"{len(unread)} are stored but not consumed, in the partitions {partitions}."])

    def __exit__(self, error, *_):
        try:
            if not error:
                self.producer.stdin.close()
                assert self.producer.wait(90) == 0, tail(self.producer_err)
                there = subprocess.check_output([*self.kcat, "-C", "-q", "-e", "-t", self.topic],
                                                timeout=90)
                assert sorted(map(int, there.split())) == list(range(self.sent))
        finally:
            for process in (self.producer, self.consumer):
                process.kill()
                process.wait()
