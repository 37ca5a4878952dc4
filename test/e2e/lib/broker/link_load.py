# SPDX-License-Identifier: Apache-2.0
"""Producers that write to a cluster of linked.py while a test disturbs it, and a cable to cut."""
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import kclient
from harness import free_port
from relay import Relay

PAUSE_S = 0.02  # between two records of a partition


class Abandoned(Exception):
    """A producer gives up its request."""


class Client(kclient.Client):
    """It stops retrying when `abandoned` is set."""

    def __init__(self, brokers, abandoned):
        super().__init__(brokers)
        self.abandoned = abandoned

    def wait(self, check, what):
        def attempt():
            if self.abandoned.is_set():
                raise Abandoned
            return check()
        return super().wait(attempt, what)


class Load:
    """For a `with` statement, during which each Log gets plain records, and transactions of which
    every third is aborted. Afterwards Log.records has what a consumer must get."""

    def __init__(self, logs):
        self.logs, self.stops, self.abandoned = logs, threading.Event(), threading.Event()
        self.pool = ThreadPoolExecutor(len(logs))
        self.runs = [self.pool.submit(self.run, log) for log in logs]

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        if error:
            self.abandon()
        self.stops.set()
        self.pool.shutdown()
        for run in [] if error else self.runs:
            run.result()

    def run(self, log):
        usual, log.client = log.client, Client(log.cluster.brokers, self.abandoned)
        with contextlib.suppress(Abandoned):
            me, turn = log.client.producer(f"{log.topic}-{log.index}"), 0
            while not self.stops.is_set():
                for writer in None, me, None, me:
                    log.fill(1, writer)
                    self.stops.wait(PAUSE_S)
                turn += 1
                log.end(me, commits=turn % 3 != 0)
        log.client = usual

    def abandon(self):
        """For a cluster that is gone. Transactions stay open, and last records are in doubt."""
        self.abandoned.set()

    def goes_on(self):
        """Waits until each partition has got some more records."""
        for log, run, count in [(x, run, x.written) for x, run in zip(self.logs, self.runs)]:
            log.wait(lambda x=log, run=run, n=count: run.result() if run.done() else
                     x.written >= n + 6, "the load goes on")


class Cable:
    """A further listener of a cluster that has not started, behind relays. Link.create() takes it
    in the cluster's place."""

    def __init__(self, cluster):
        pairs = [(0, 1, f"broker {n.id}", free_port(), free_port()) for n in cluster.brokers]
        for node, (*_, outer, inner) in zip(cluster.brokers, pairs):
            node.properties["listeners"] += f",FAR://127.0.0.1:{inner}"
            node.properties.update({
                "advertised.listeners": f"PLAINTEXT://{node.address},FAR://127.0.0.1:{outer}",
                "listener.security.protocol.map":
                    "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,FAR:PLAINTEXT"})
        self.brokers = cluster.brokers
        self.addresses = ",".join(f"127.0.0.1:{pair[3]}" for pair in pairs)
        self.relay = cluster.stack.enter_context(contextlib.closing(Relay(pairs)))

    @contextlib.contextmanager
    def broken(self, mode):
        """The mode is "cut" or "hold"; see relay.py."""
        self.relay.set(1, 0, mode)
        yield
        self.relay.set(1, 0, "open")
