# SPDX-License-Identifier: Apache-2.0
"""Restore points as a whole: when they are written, what they cost, that each is one cut of the
cluster, and when their records leave the bucket."""
import collections
import datetime

import kclient
import kshell
import pytest
import releases
import stores
from points import (
    COMPACTED,
    OFFLINE,
    PACKS,
    PLAIN,
    POINTS,
    QUICK_ROUNDS,
    copy_of,
    empty_cluster,
    moved,
    names_in,
    newest,
    restored,
    saved,
    wait_all_saved,
    wait_saved,
)
from streams_app import WORDS, Application
from tiered import Log, TieredCluster

KEEPS_ALL = {**COMPACTED, "min.compaction.lag.ms": 1 << 40}


def shell(c):
    return kshell.Shell(c.addresses)


def spread_topics(c):
    """Each broker leads a tiered and a compacted topic."""
    ids = [n.id for n in c.brokers]
    return [c.topic(f"{kind}{i}", settings, ids[i:] + ids[:i])
            for i in range(len(ids)) for kind, settings in (("tiered", {}), ("table", KEEPS_ALL))]


def write_and_commit(logs, count):
    for log in logs:
        log.fill(count, key=b"k").client.commit("of-" + log.topic, log.topic, log.written)


def check_restore(folder, store, logs):
    with restored(folder, copy_of(store, folder)) as c:
        for copy in (moved(log, c) for log in logs):
            copy.check()
            assert copy.client.committed("of-" + copy.topic, copy.topic) == copy.written


# ---- when they are written


@pytest.mark.parametrize("order", [pytest.param("at_once", marks=pytest.mark.long), "one_by_one"])
def test_a_clean_stop_completes_a_last_point(tmp_path, order):
    settings = {"remote.log.backup.max.lag.ms": 3600000, "auto.create.topics.enable": "false"}
    with TieredCluster(tmp_path, properties=settings) as c:
        logs = spread_topics(c.start().wait_brokers_known())
        c.wait(lambda: newest(c.store), "the first point")
        write_and_commit(logs, 3)
        if order == "at_once":
            c.stop()
        else:
            c.nodes[0].stop()
            c.settle()
            write_and_commit(logs, 2)
            for node in c.nodes[1:]:
                node.stop()
    check_restore(tmp_path, c.store, logs)


def test_a_round_costs_few_requests_and_an_idle_cluster_writes_no_point(tmp_path):
    def writes():
        return [name for verb, name in store.seen() if verb == "PUT" and "/backup/" in name]

    with stores.FaultyS3(tmp_path / "store") as store, empty_cluster(tmp_path, store, 2) as c:
        shell(c).ok("topic", "create", "users", "--partitions", 100, "-c", "cleanup.policy=compact")
        for _ in range(3):
            shell(c).ok("produce", "users", "-K", ":",
                        input="".join(f"{n}:x\n" for n in range(999)))
            wait_all_saved(c)
        before = writes()
        assert sum(p["saved"]["end"] for p in newest(store)["topics"][0]["partitions"]) == 3 * 999
        rounds = collections.Counter(name.rsplit("/")[-1].split("-")[0] for name in before)
        assert max(rounds.values()) <= 3 and len(set(before)) == len(before), before
        for _ in range(3):
            wait_all_saved(c)
        assert writes() == before


@pytest.mark.long
def test_an_offline_partition_and_its_transaction_are_reported_while_the_rest_goes_on(tmp_path):
    def gaps():
        return " ".join(newest(c.store)["gaps"])

    settings = {**QUICK_ROUNDS, "broker.session.timeout.ms": 3000}
    with TieredCluster(tmp_path, ["controller", *["broker"] * 3], settings) as c:
        *others, last = c.start().wait_brokers_known().brokers
        lonely = c.topic("lonely", {**KEEPS_ALL, "min.insync.replicas": 1}, [last.id])
        lonely.fill(2, key=b"k")
        busy, blocked = (c.topic(name, KEEPS_ALL) for name in ("busy", "blocked"))
        stuck, forgotten = (busy.client.producer(name) for name in ("stuck", "forgotten"))
        lonely.fill(1, stuck, key=b"k")
        blocked.fill(1, key=b"k").fill(1, forgotten, key=b"k")
        wait_saved(lonely, blocked)
        last.kill()
        c.settle()
        kclient.Client(others).end_transaction(stuck)
        wait_saved(busy.fill(3, key=b"k"))
        c.wait(lambda: "lonely-0" in gaps() and "stuck" in gaps(), gaps)
        assert (saved(lonely)["gap"], saved(lonely)["saved"]["end"]) == (OFFLINE, 3)
        c.wait(lambda: b"restore_point_has_gaps" in shell(c).run("status", "--json").stdout,
               "the status tells")

        with restored(tmp_path, copy_of(c.store, tmp_path)) as new:
            assert "lonely-0" in str(new.report) and "stuck" in str(new.report), new.report
            for log in lonely, busy, blocked:
                moved(log, new).fill(1, key=b"k").check()

        last.start()
        c.wait(lambda: not gaps(), gaps)
        lonely.records.update(lonely.uncommitted["stuck"])
        with restored(tmp_path, copy_of(c.store, tmp_path)) as new:
            moved(lonely, new).check()


# ---- one cut


def test_no_offset_is_ahead_of_output_whose_upload_fails(tmp_path):
    def uploads():
        return sum(verb == "PUT" and PACKS in name for verb, name in store.seen())

    with stores.FaultyS3(tmp_path / "store") as store, empty_cluster(tmp_path, store) as c:
        inputs, results = c.topic("inputs").fill(5), c.topic("results").fill(2)
        inputs.client.commit("job", "inputs", 2)
        wait_all_saved(c)
        with store.failing(stores.FULL, lambda _, name: PACKS in name):
            results.fill(3).client.commit("job", "inputs", 5)
            before = uploads()
            c.wait(lambda: uploads() > before + 12, "some rounds")
            c.kill()
    with restored(tmp_path, copy_of(store, tmp_path)) as new:
        assert len(Log(new, "results").read()) == 2
        assert kclient.Client(new.brokers).committed("job", "inputs") == 2


@pytest.mark.long
@pytest.mark.parametrize(("disaster", "protocol"), [("total_loss", "classic"),
                                                    ("deletion", "classic"),
                                                    ("total_loss", "streams")])
def test_a_streams_application_has_exact_counts_after_a_restore(tmp_path, disaster, protocol):
    settings = {"remote.log.backup.max.lag.ms": 1000, "log.remote.backup.enable": "true",
                "default.replication.factor": 3, "auto.create.topics.enable": "false"}
    with (TieredCluster(tmp_path, properties=settings) as c,
          Application(c.start().wait_brokers_known(), protocol) as app):
        app.create_topics().add("before")
        app.write()
        app.wait_counted(collections.Counter(WORDS * 150), "at first")
        wait_all_saved(c)
        app.wait_counted(app.words() + collections.Counter(WORDS * 70), "after a point")
        moment = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")
        if disaster == "deletion":
            shell(c).ok("topic", "delete", "words", "--yes")
            c.wait(lambda: not saved(Log(c, "words")), "a point without the topic")
        c.kill()
    at = ["--at", moment.replace("+00:00", "Z")] if disaster == "deletion" else []
    with (restored(tmp_path, copy_of(c.store, tmp_path), *at, nodes=3,
                   **{"default.replication.factor": 3}) as new,
          Application(new, protocol) as app):
        assert app.words().total() >= 1000
        app.add("after")
        shell(new).ok("produce", "words", "-K", " ",
                      input="".join(f"{n} last\n" for n in range(30)))
        assert app.check_counts()["last"] == 30


# ---- when records leave


def test_an_erased_key_and_a_deleted_topic_leave_the_bucket(tmp_path):
    def is_stored(value):
        copy = copy_of(c.store, tmp_path)
        return any(value in copy.get(name) for name in copy.names())

    settings = {"remote.log.backup.retention.ms": 500, "log.cleaner.backoff.ms": 50}
    with empty_cluster(tmp_path, stores.Folder(tmp_path / "bucket"), **settings) as c:
        users = c.topic("users", {**COMPACTED, "min.cleanable.dirty.ratio": 0}).fill(1, key=b"gone")
        doomed = c.topic("doomed", {**PLAIN, "remote.log.backup.enable": "true",
                                    "file.delete.delay.ms": 0}).fill(1)
        for n in range(30):
            users.fill(1, key=b"%d" % n)
        wait_saved(users, doomed)
        erased = users.records.pop(0)
        assert is_stored(erased) and is_stored(doomed.records[0])
        shell(c).ok("produce", "users", "-K", ":", "--null", "NULL", input="gone:NULL\n")
        shell(c).ok("topic", "delete", "doomed", "--yes")
        for n in range(30, 45):
            users.fill(1, key=b"%d" % n)
        c.wait(lambda: not is_stored(erased) and not is_stored(doomed.records[0]), "both have left")
        wait_saved(users)
        c.wait(lambda: len(names_in(c.store, POINTS)) == 1, "only the newest point is kept")
        with restored(tmp_path, copy_of(c.store, tmp_path)) as new:
            assert Log(new, "users").read() == users.read()


# ---- an upgrade


@pytest.mark.long
def test_the_bucket_restores_at_each_stage_of_a_rolling_upgrade(tmp_path):
    with TieredCluster(tmp_path, properties={**QUICK_ROUNDS, "remote.log.backup.retention.ms": 2000,
                                             "remote.log.backup.max.lag.ms": 1000}) as c:
        logs = spread_topics(c.start(program=releases.V0_3).wait_brokers_known())
        for node in None, *c.nodes:
            if node:
                node.replace(releases.REEVE)
                check_restore(tmp_path, c.store, logs)
                c.settle()
                c.prefer_leaders()
            write_and_commit(logs, 7)
            wait_all_saved(c)
            check_restore(tmp_path, c.store, logs)
        c.wait(lambda: not names_in(c.store, (".reeve/partitions/", ".reeve/cluster/")),
               "the objects of the earlier release are deleted")
        check_restore(tmp_path, c.store, logs)
