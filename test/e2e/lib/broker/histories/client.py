# SPDX-License-Identifier: Apache-2.0
"""Sends the requests of one history and writes its transcript.

Names take the place of what may differ between two runs: producer ids, leader epochs after the
first, and times. A history's own times are whole days and some milliseconds from an origin that
lies half a day ahead of the clock. So no limit in whole days depends on how long a run takes.
"""
import time

import answers
import kwire

from . import codecs, records
from .cluster import wait
from .transcript import Step

DAY_MS = 86_400_000
GROUP, TRANSACTION = 0, 1  # kinds of coordinators
RETRIED = {"COORDINATOR_LOAD_IN_PROGRESS", "COORDINATOR_NOT_AVAILABLE", "NOT_COORDINATOR",
           "CONCURRENT_TRANSACTIONS"}
FLAGS = {records.APPEND_TIME: "append-time", records.TRANSACTIONAL: "transactional",
         records.CONTROL: "control", records.DELETE_HORIZON: "delete-horizon"}


def errors(value):
    """The names of all errors in a response, at any depth."""
    if isinstance(value, list):
        return set().union(*map(errors, value))
    if not isinstance(value, dict):
        return set()
    own = {kwire.error_names()[v] for k, v in value.items() if k.endswith("error_code") and v}
    return own | errors(list(value.values()))


def short(data):
    """A key or value. Long ones are one repeated byte."""
    if data is None:
        return "null"
    return data.decode("latin-1") if len(data) < 12 else f"{data[:4].decode('latin-1')}*{len(data)}"


class Client(answers.Player):
    def __init__(self, cluster):
        super().__init__(None, "", None)
        self.cluster = cluster
        self.origin = int(time.time() * 1000) + DAY_MS // 2
        self.steps, self.coordinators = [], {}

    def note(self, request, response="", reads=False):
        """reads: the step changes nothing, so the history can go on if the response differs."""
        self.steps.append(Step(answers.plain(request), answers.plain(response), reads))

    # ---- requests

    def call(self, broker, api, version, values):
        """Returns None if the broker closes the connection."""
        try:
            return self.cluster.ask(broker, api, version, **values)
        except kwire.Closed:
            self.cluster.disconnect(broker)
            return None

    def call_coordinator(self, kind, key, api, version, values):
        """Retries as a client does while the coordinator moves, loads or ends a transaction."""
        def attempt():
            if responses or (kind, key) not in self.coordinators:
                self.coordinators[kind, key] = self.cluster.coordinator(kind, key)
            responses.append(self.call(self.coordinators[kind, key], api, version, values))
            return not errors(responses[-1]) & RETRIED
        responses = []
        wait(attempt, lambda: f"{api} still gets {responses[-1]}")
        return responses[-1]

    def step(self, to, api, version, values, reads=False):
        """to: a broker, or the kind and the key of a coordinator."""
        response = (self.call_coordinator(*to, api, version, values) if isinstance(to, tuple) else
                    self.call(to, api, version, values))
        self.note(f"{api} v{version} {self.text_of(api + '_request', version, values)}",
                  self.response_text(api, version, response), reads)
        return response

    # ---- text

    def response_text(self, api, version, response):
        if response is None:
            return "closed"
        return answers.without_texts(self.text_of(api + "_response", version, response))

    def text_of(self, type_name, version, value):
        value = {k: self.name("P", v) if k.endswith("producer_id") and v >= 0 else v
                 for k, v in value.items() if k != "coordinator_epoch"}
        if value.get("error_code"):  # Kafka tells it with some errors, and no client looks at it
            value.pop("log_start_offset", None)
        return super().text_of(type_name, version, value)

    def field(self, f, version, value):
        unordered = f.name == "partitions" and f.kind == "I32"
        return super().field(f, version, sorted(value) if unordered else value)

    def one(self, f, version, value):
        if f.name.endswith("leader_epoch") and f.name != "committed_leader_epoch":
            return self.epoch_text(value)
        if f.name.endswith("producer_id"):
            return str(value)
        if f.name == "port":
            return "PORT"
        if f.kind == "I64" and "time" in f.name:
            return self.time_text(value)
        return super().one(f, version, value)

    @staticmethod
    def epoch_text(epoch):
        return "LATER" if epoch > 0 else str(epoch)

    def time_text(self, ms):
        if abs(ms - time.time() * 1000) < answers.NEAR_MS:
            return "NOW"
        days, rest = divmod(ms - self.origin, DAY_MS)
        return f"day{days}+{rest}" if abs(days) < 1000 else str(ms)

    def record_text(self, r):
        headers = "".join(f",{short(k)}:{short(v)}" for k, v in r.headers)
        return f"{r.offset}:{short(r.key)}={short(r.value)}{headers}@{self.time_text(r.time)}"

    def batch_text(self, b):
        words = [f"{b.first}-{b.last}", f"format{b.magic}" if b.magic < 2 else
                 f"epoch={self.epoch_text(b.leader_epoch)}"]
        if codec := b.attributes & records.CODEC_BITS:
            words.append(codecs.NAMES[codec] if codec < len(codecs.NAMES) else f"codec{codec}")
        # The time of a marker is the broker's in any case.
        flags = b.attributes & ~(records.APPEND_TIME if b.attributes & records.CONTROL else 0)
        words += [name for bit, name in FLAGS.items() if flags & bit]
        if b.producer >= 0:
            words.append(f"{self.name('P', b.producer)}/{b.producer_epoch}/{b.sequence}")
        words += [f"max={self.time_text(b.max_time)}", b.damage, "aborted" if b.aborted else ""]
        if b.attributes & records.CONTROL:
            words += ["ABORT" if r.key == records.ABORT_KEY else "COMMIT" for r in b.records]
        else:
            words += map(self.record_text, b.records)
        return "(" + " ".join(filter(None, words)) + ")"
