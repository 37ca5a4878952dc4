# SPDX-License-Identifier: Apache-2.0
"""Plays histories on one cluster.

A part of a history is a generator. It yields the method of the cluster that it must wait for. The
histories take turns, so that one wait serves all of them.
"""
import kwire

from . import codecs
from .cluster import INTERNAL_TOPICS
from .history import History

# After each act but the last a broker stops, and with kill -9 if the second value is true.
STOPS = [(0, False), (1, True), (0, True), (1, False)]
# Of transaction.version in each act, for Kafka 4. At level 0 it fails on a producer of version 2.
LEVELS = [2, 2, 1, 2, 2]


def play(cluster, seeds):
    """Returns the transcripts."""
    histories = [History(seed, cluster) for seed in seeds]
    running = list(histories)
    in_turns(cluster, running, History.begin)
    for (broker, kill), codec, level in zip(STOPS, codecs.NAMES, LEVELS):
        for topic in INTERNAL_TOPICS:
            cluster.configure(topic, {"compression.type": codec})
        act(cluster, running, level)
        cluster.stop(broker, kill)
        for history in running:
            history.while_stopped(broker, kill)
        cluster.resume(broker)
        in_turns(cluster, running, History.resume)
    act(cluster, running, LEVELS[-1])
    in_turns(cluster, running, History.end)
    return {history.seed: history.client.steps for history in histories}


def act(cluster, running, level):
    if cluster.release >= 4:
        cluster.set_level(level)
    in_turns(cluster, running, History.act)


def in_turns(cluster, running, part):
    """Plays this part of each history. One that gets stuck says so and leaves `running`."""
    turns = {history: part(history) for history in running}
    while turns:
        waits = {}
        for history, steps in list(turns.items()):
            try:
                waits[next(steps)] = True
            except StopIteration:
                del turns[history]
            except (AssertionError, TimeoutError, kwire.Closed) as why:
                history.client.note("the history is stuck", f"{type(why).__name__}: {why}")
                cluster.disconnect_all()
                running.remove(history)
                del turns[history]
        for wait in waits:
            wait(cluster)
