# SPDX-License-Identifier: Apache-2.0
"""Topics that are created and deleted while a test disturbs the cluster."""
import pathlib
import threading

import kclient
import timeouts

NAMES = 3
PAUSE_S = 0.3  # so that a test can find the cluster at rest


class Churn(threading.Thread):
    """For a `with` statement. The names are used again and again. Each topic must begin empty, keep
    its record as long as it exists, and leave no folder. A creation is repeated after the errors
    to accept."""

    def __init__(self, brokers, accept=()):
        super().__init__(daemon=True)
        self.client, self.accept = kclient.Client(brokers), ["TOPIC_ALREADY_EXISTS", *accept]
        self.topics, self.used_ids = {}, {bytes(16)}
        self.rounds, self.failure, self.ends = 0, None, threading.Event()

    def __enter__(self):
        self.start()
        return self

    def create(self, name):
        def new_id():
            k.create(name, {"file.delete.delay.ms": "1000"}, accept=self.accept)
            return {k.topic_id(name, accept=kclient.RETRIABLE)} - self.used_ids

        k = self.client
        (topic_id,) = k.wait(new_id, f"the creation of {name}")
        self.used_ids.add(topic_id)
        self.topics[name] = topic_id, k.producer()
        self.append(name, 0)

    def append(self, name, number):
        topic_id, producer = self.topics[name]
        offset = self.client.produce(name, "x", producer, number, 13, topic_id)
        assert offset == number, f"record {number} of {name} has the offset {offset}"

    def delete(self, name):
        self.append(name, 1)
        topic_id, _ = self.topics.pop(name)
        self.client.ask("delete_topics", 6, accept=["UNKNOWN_TOPIC_ID"], timeout_ms=5000,
                        topics=[{"topic_id": topic_id}])

    def run(self):
        try:
            while not self.ends.wait(PAUSE_S):
                name = f"churn{self.rounds % NAMES}"
                if name in self.topics:
                    self.delete(name)
                self.create(name)
                self.rounds += 1
        except (AssertionError, TimeoutError) as why:
            self.failure = why

    def goes_on(self):
        """Waits until each name has another topic."""
        wanted = self.rounds + NAMES + 1
        self.client.wait(lambda: self.rounds >= wanted or not self.is_alive(), "new topics")
        if self.failure:
            raise self.failure
        assert self.is_alive()

    def folders(self):
        return [f for b in self.client.brokers for f in pathlib.Path(b.data).glob("churn*")]

    def __exit__(self, error, *_):
        self.ends.set()
        if not error:
            self.join()
        if self.failure:
            raise self.failure
        if not error:
            for name in list(self.topics):
                self.delete(name)
            with timeouts.verdict():
                self.client.wait(lambda: not self.folders(), self.folders)
