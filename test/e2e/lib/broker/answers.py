# SPDX-License-Identifier: Apache-2.0
"""Plays requests to a broker and writes its answers down in a form that two brokers can share.

A case is a function of answer_cases that gets a Player. Each answer becomes a line of three fields:
"case: step", the version of the request, and the fields of the answer that differ from their
defaults. Names take the place of what differs between two runs: ids, ports and times. Arrays of
structs are sorted, and of an error's text only its presence counts.

The files of FILES are played to Kafka 3.9, and share answers.txt. Each other NAME.py is
played to a new node of Kafka 4, with the module's SETTINGS and FILES if it has any. Its answers
are in answers-4/NAME.txt, and its intended differences in answers-4/NAME-differences.txt.
"""
import contextlib
import fnmatch
import gzip
import importlib
import os
import pathlib
import re
import struct
import time
from typing import NamedTuple

import kwire
import timeouts

HERE = os.path.dirname(os.path.abspath(__file__))
GOLDEN = os.path.join(HERE, "..", "..", "..", "golden", "kafka")
SETTINGS = {"broker.id": "0", "offsets.topic.num.partitions": "1", "log.cleaner.enable": "false",
            "group.initial.rebalance.delay.ms": "0", "num.partitions": "1",
            "transaction.state.log.num.partitions": "1", "transaction.state.log.min.isr": "1",
            "transaction.state.log.replication.factor": "1"}
FILES = ["frames", "topics", "configs", "records", "offsets", "groups", "admin", "txns"]
SETTINGS_4 = {"offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "1",
              "group.initial.rebalance.delay.ms": "0", "log.cleaner.enable": "false",
              "transaction.state.log.num.partitions": "1", "transaction.state.log.min.isr": "1",
              "transaction.state.log.replication.factor": "1",
              "share.coordinator.state.topic.num.partitions": "1",
              "share.coordinator.state.topic.min.isr": "1",
              "share.coordinator.state.topic.replication.factor": "1"}
# Where the versions of a release differ from those in the tables.
LAST_OF_3 = {"produce": 11, "fetch": 17, "list_offsets": 9, "metadata": 12, "offset_commit": 9,
             "offset_fetch": 9, "describe_groups": 5, "api_versions": 4, "init_producer_id": 5,
             "end_txn": 4, "write_txn_markers": 1, "txn_offset_commit": 4, "describe_log_dirs": 4,
             "delete_groups": 2, "alter_partition_reassignments": 0, "update_features": 1,
             "list_transactions": 1}
FIRST_OF_4 = {"produce": 3, "fetch": 4, "list_offsets": 1, "offset_commit": 2, "offset_fetch": 1,
              "create_topics": 2, "delete_topics": 1, "offset_for_leader_epoch": 2,
              "write_txn_markers": 1, "describe_acls": 1, "create_acls": 1, "delete_acls": 1,
              "describe_configs": 1, "alter_replica_log_dirs": 1, "describe_log_dirs": 1,
              "create_delegation_token": 1, "renew_delegation_token": 1,
              "expire_delegation_token": 1, "describe_delegation_token": 1}
ALTERING = ("alter_configs", "incremental_alter_configs", "alter_client_quotas", "create_topics",
            "alter_user_scram_credentials", "create_partitions", "delete_topics")
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
NEAR_MS = 3_600_000
DEFAULT_CONFIG = 5  # config_source
STORED_MINIMUM = "min.insync.replicas", 3  # Kafka 4 stores one for all brokers by itself
GZIP = 1  # the codec of a batch
SILENCE_S = 0.3
MISSING = "no such step"


def gunzip(data):
    """The same bytes can be compressed in several ways."""
    try:
        return gzip.decompress(data)
    except (OSError, EOFError):
        return data


class Answer(NamedTuple):
    step: str
    version: int
    text: str


class Player:
    """Sends the requests of one case. Every connection has a name; the usual one is ""."""

    def __init__(self, port, case, timeout_s, is_of_4=False):
        self.is_of_4 = is_of_4
        self.port, self.case, self.timeout_s = port, case, timeout_s
        self.conns, self.names, self.answers = {}, {}, []
        self.asked = {}

    def close(self):
        for conn in self.conns.values():
            conn.close()

    def conn(self, name=""):
        if name not in self.conns:
            self.conns[name] = kwire.Conn(self.port, timeout_s=self.timeout_s)
        return self.conns[name]

    def drop(self, name=""):
        self.conns.pop(name).close()

    def put(self, step, version, text):
        # Many cases put the version into the names of what they create.
        text = plain(text).replace(f'-{version}"', '-V"')
        self.answers.append(Answer(plain(f"{self.case}: {step}"), version, text))

    # ---- requests

    def served(self, api, version):
        """The oldest version stands for those that Kafka 4 has dropped."""
        return max(version, FIRST_OF_4.get(api, 0)) if self.is_of_4 else version

    def send(self, step, api, version, on="", **values):
        """The answer is taken by receive()."""
        conn, version = self.conn(on), self.served(api, version)
        self.asked[on] = step, api, version
        conn.send(conn.frame(api, version, values))

    def receive(self, on=""):
        step, api, version = self.asked.pop(on)
        try:
            answer = self.conn(on).answer(api, version)
        except (kwire.Closed, TimeoutError) as why:
            self.drop(on)
            self.put(step, version, "closed" if isinstance(why, kwire.Closed) else "no answer")
            return None
        self.put(step, version, self.text_of(api + "_response", version, answer))
        if self.is_of_4 and api in ALTERING and self.case.partition(".")[0] in FILES:
            self.settle()
        return answer

    def settle(self):
        """Kafka 4 answers a change before its broker has it. Changes arrive in their order, so this
        makes one more, and waits for that."""
        group = {"resource_type": 32, "resource_name": "settle"}
        key, value = "errors.deadletterqueue.topic.name", f"t{time.monotonic_ns()}"
        self.quiet("alter_configs", 2,
                   resources=[{**group, "configs": [{"name": key, "value": value}]}])
        self.until(lambda a: a["results"][0]["configs"][0]["value"] == value, "describe_configs", 4,
                   resources=[{**group, "configuration_keys": [key]}])

    def ask(self, step, api, version, on="", **values):
        """Returns the answer, or None if the broker has closed the connection."""
        self.send(step, api, version, on, **values)
        return self.receive(on)

    def versions(self, api, first=0, last=None):
        """Those that the recorded release of Kafka has."""
        known = kwire.tables()[1][api]
        first = self.served(api, max(first, known.first))
        if last is None:
            last = known.last if self.is_of_4 else LAST_OF_3.get(api, known.last)
        return range(first, last + 1)

    def each(self, step, api, first=0, last=None, **values):
        """The same in every version. A value can be a function of the version."""
        for version in self.versions(api, first, last):
            self.ask(step, api, version,
                     **{k: v(version) if callable(v) else v for k, v in values.items()})

    def quiet(self, api, version, on="", **values):
        """A request that only prepares something: its answer is not compared."""
        conn = self.conn(on)
        return conn.ask(api, self.served(api, version), values)

    def raw(self, step, frame, on=""):
        """Any bytes behind a right length. Only the beginning of the answer is shown."""
        conn = self.conn(on)
        try:
            conn.send(frame)
            answer = conn.receive()
            self.put(step, 0, "answer " + answer[4:8].hex())
        except (kwire.Closed, TimeoutError) as why:
            self.drop(on)
            self.put(step, 0, "closed" if isinstance(why, kwire.Closed) else "no answer")

    def silence(self, step, on="", awaits_close=False):
        """Nothing comes, and the connection stays open or is closed."""
        conn = self.conn(on)
        conn.socket.settimeout(self.timeout_s if awaits_close else SILENCE_S)
        try:
            conn.receive()
            self.put(step, 0, "an answer")
        except TimeoutError:
            self.put(step, 0, "nothing")
            conn.socket.settimeout(self.timeout_s)
        except kwire.Closed:
            self.drop(on)
            self.put(step, 0, "closed")

    def until(self, done, api, version, **values):
        """Repeats a request until done(answer), for what a broker does in the background."""
        deadline = time.monotonic() + 30
        while not done(answer := self.quiet(api, version, **values)):
            with timeouts.limit():
                assert time.monotonic() < deadline, f"{self.case}: {api} still answers {answer}"
            time.sleep(0.02)
        return answer

    def topic(self, name, partitions=1, **configs):
        """Makes a topic, waits until it has leaders, and returns its id."""
        settings = [{"name": k.replace("_", "."), "value": str(v)} for k, v in configs.items()]
        self.quiet("create_topics", 4, timeout_ms=30000, topics=[
            {"name": name, "num_partitions": partitions, "replication_factor": 1,
             "configs": settings}])
        answer = self.until(
            lambda a: len(a["topics"][0]["partitions"]) == partitions and
            all(not p["error_code"] for p in a["topics"][0]["partitions"]), "metadata", 10,
            topics=[{"name": name}], allow_auto_topic_creation=0)
        if self.is_of_4:  # its Metadata names the leader before that has opened the logs
            self.until(lambda a: not any(p["error_code"] for p in a["topics"][0]["partitions"]),
                       "list_offsets", 5, replica_id=-1, topics=[{"name": name, "partitions": [
                           {"partition_index": i, "timestamp": -1} for i in range(partitions)]}])
        return answer["topics"][0]["topic_id"]

    # ---- text

    def name(self, kind, value):
        names = self.names.setdefault(kind, {})
        return names.setdefault(value, f"{kind}{len(names) + 1}")

    def text_of(self, type_name, version, value):
        out = []
        for f in kwire.tables()[0][type_name]:
            if f.first <= version <= f.last and f.name in value and \
                    f.name != "throttle_time_ms" and value[f.name] != f.default and \
                    not (f.name.endswith("error_message") and not value[f.name]):
                out.append(f"{f.name}={self.field(f, version, value[f.name])}")
        return "{" + " ".join(out) + "}"

    def field(self, f, version, value):
        if value is None:
            return "null"
        if not f.many:
            return self.one(f, version, value)
        if f.kind == "create_topics_response_config":
            value = [v for v in value if v["config_source"] != DEFAULT_CONFIG and
                     (v["name"], v["config_source"]) != STORED_MINIMUM]
        texts = [self.one(f, version, v) for v in value]
        plain = f.kind in kwire.NUMBERS or f.kind == "STR"
        return "[" + " ".join(texts if plain else sorted(texts)) + "]"

    def one(self, f, version, value):
        if f.kind == "UUID":
            return self.name("ID", value)
        if f.kind == "RECORDS":
            return self.records(value)
        if f.kind == "BYTES":
            return value.hex()
        if f.kind == "STR":
            if f.name.endswith("error_message"):
                return "TEXT"
            if f.name in ("cluster_id", "log_dir"):
                return f.name.upper()
            return '"' + UUID.sub(lambda m: self.name("UUID", m[0]), value) + '"'
        if f.kind not in kwire.NUMBERS:
            return self.text_of(f.kind, version, value)
        if f.name.endswith("error_code"):
            return kwire.error_names().get(value, value)
        if value == self.port and f.name == "port":
            return "PORT"
        if f.name == "producer_id" and value >= 0:
            return self.name("PRODUCER", value)
        if f.name == "finalized_features_epoch":
            return "EPOCH"
        if f.name == "session_id":
            return "SESSION"
        if f.kind == "I64" and abs(value - time.time() * 1000) < NEAR_MS:
            return "NOW"
        return str(value)

    def records(self, data):
        """Batches with what a client sees of them. It leaves out the last one if that is cut."""
        out = []
        while len(data) >= 17:
            base, size, epoch, magic = struct.unpack_from(">qiib", data)
            if len(data) < 12 + size:
                break
            if magic == 2:
                attributes, last, first_time, last_time, producer, producer_epoch, sequence, n = \
                    struct.unpack_from(">hiqqqhii", data, 21)
                near = abs(last_time - time.time() * 1000) < NEAR_MS
                times = "NOW" if near else f"{first_time}-{last_time}"
                who = self.name("PRODUCER", producer) if producer >= 0 else ""
                who = who and f"producer={who}/{producer_epoch}/{sequence}"
                body = data[61:12 + size]
                if attributes & 7 == GZIP:
                    body = gunzip(body)
                out.append(f"({base}-{base + last} epoch={epoch} attributes={attributes} n={n} "
                           f"times={times} {who}{body.hex()})")
            else:
                out.append(f"(format {magic} {base} {data[12:12 + size].hex()})")
            data = data[12 + size:]
        return "".join(out) or "none"


def player(port):
    return contextlib.closing(Player(port, "", 60, is_of_4=True))


def files_of_4():
    names = [path.stem for path in pathlib.Path(HERE, "answer_cases").glob("*.py")]
    return sorted(set(names) - set(FILES))


def settings_of_4(file, folder, is_kafka):
    """A module's store() gives the keys of tiered storage, which differ between the programs."""
    module = importlib.import_module("answer_cases." + file)
    store = module.store(folder, is_kafka) if hasattr(module, "store") else {}
    return {"node.id": "1", **SETTINGS_4, **getattr(module, "SETTINGS", {}), **store}


def cases(files, only):
    """(name, function) of every case, in order."""
    for file in files:
        module = importlib.import_module("answer_cases." + file)
        yield from cases(getattr(module, "FILES", []), only)
        for name, function in vars(module).items():
            if getattr(function, "__module__", "") == module.__name__ and name.startswith("case_"):
                label = f"{file}.{name[5:]}"
                if only in label:
                    yield label, function


def play(port, only="", timeout_s=30.0, file_of_4=None):
    """All answers of the broker on this port. It must be a new one."""
    answers = []
    for label, function in cases([file_of_4] if file_of_4 else FILES, only):
        player = Player(port, label, timeout_s, is_of_4=bool(file_of_4))
        try:
            function(player)
        except (AssertionError, TimeoutError, kwire.Closed, TypeError, LookupError) as why:
            # The next cases may still be fine, and the missing answers show.
            player.put("ends early", 0, f"{type(why).__name__}: {why}"[:200])
        finally:
            player.close()
        answers += player.answers
    return answers


# ---- the file


def plain(text):
    """Text for one field of a line."""
    return "".join(c if c >= " " else f"\\x{ord(c):02x}" for c in text)


def join(answers):
    """Lines of text. Versions that follow each other and have the same answer share a line."""
    lines, last = [], {}
    for a in answers:
        line = last.get(a.step)
        if line and line[3] == a.text and line[2] == a.version - 1:
            line[2] = a.version
        else:
            last[a.step] = [a.step, a.version, a.version, a.text]
            lines.append(last[a.step])
    return "".join(f"{step}\t{first}-{last}\t{text}\n" for step, first, last, text in lines)


def read(path):
    with open(path, encoding="utf-8") as file:
        for line in file:
            step, versions, text = line.rstrip("\n").split("\t")
            first, last = versions.split("-")
            for version in range(int(first), int(last) + 1):
                yield Answer(step, version, text)


def read_differences(name="differences.txt"):
    if not os.path.exists(os.path.join(GOLDEN, name)):
        return []
    with open(os.path.join(GOLDEN, name), encoding="utf-8") as file:
        return [line.rstrip("\n").split("\t") for line in file
                if line.strip() and not line.startswith("#")]


def without_texts(text):
    return re.sub(r" ?\w*error_message=TEXT", "", text)


def is_same(theirs, ours):
    """A text where Kafka has none does no harm; none where Kafka has one does."""
    return theirs == ours or (without_texts(theirs) == without_texts(ours) and
                              theirs.count("=TEXT") <= ours.count("=TEXT"))


def find_row(rows, step, theirs, ours):
    """The number of the row that explains this difference; None: there is none."""
    for i, (step_form, their_form, our_form, _) in enumerate(rows):
        if fnmatch.fnmatchcase(step, step_form) and fnmatch.fnmatchcase(theirs, their_form) and \
                fnmatch.fnmatchcase(ours, our_form):
            return i
    return None


def compare(theirs, ours, only="", differences="differences.txt"):
    """Returns what differs without a row in the differences, and the rows that nothing needs."""
    rows, used, wrong = read_differences(differences), set(), []
    left = {}  # the same step of the same version can occur several times
    for a in ours:
        left.setdefault((a.step, a.version), []).append(a.text)
    pairs = []
    for a in theirs:
        if only in a.step:
            got = left.get((a.step, a.version), [])
            pairs.append((a.step, a.version, a.text, got.pop(0) if got else MISSING))
    pairs += [(*key, MISSING, text) for key, texts in left.items() for text in texts]
    for step, version, their_text, our_text in pairs:
        if is_same(their_text, our_text):
            continue
        row = find_row(rows, step, their_text, our_text)
        if row is None:
            wrong.append(f"{step} v{version}\n    Kafka: {their_text}\n    Reeve: {our_text}")
        used.add(row)
    return wrong, [] if only else [r for i, r in enumerate(rows) if i not in used]
