# SPDX-License-Identifier: Apache-2.0
"""A stateful Kafka Streams application with exactly_once_v2 and group.protocol=streams."""
import contextlib

import pytest
from cluster import KRAFT, OWN, Cluster, kraft_defaults
from coordinators import coordinator
from streams_app import GROUP, PARTITIONS, QUICK_GROUPS, TASKS, WORDS, Application

SHORT_TRANSACTIONS = {"transaction.timeout.ms": 6000}  # an open one holds up its task's next owner
STANDBYS = {"group.streams.num.standby.replicas": 1}


@contextlib.contextmanager
def application(folder, nodes, mode=OWN, settings=None):
    keys = {**kraft_defaults(nodes), **QUICK_GROUPS, "default.replication.factor": nodes,
            **(settings or {})}
    with Cluster(folder, ["broker,controller"] * nodes, keys, mode=mode) as c:
        (c.format() if mode == KRAFT else c).start().wait_brokers_known()
        with Application(c, settings=SHORT_TRANSACTIONS) as app:
            yield app.create_topics()


def tasks(g, role, name=None):
    """The tasks of all members, or of those of one instance."""
    return sorted((t["subtopology"], p) for m in g["members"] for t in m["tasks"][role]
                  for p in t["partitions"] if name in (None, m["endpoint"].split(":")[0]))


def kill_the_coordinator(app):
    """Returns the node when the application goes on without it."""
    node = coordinator(app.cluster, GROUP)
    node.kill()
    app.goes_on(f"the kill of the coordinator {node.id}")
    return node


def wait_queries(app, members):
    """Each instance knows where each word is, and both copies of the store have its count."""
    g, words = app.wait_stable(members), app.check_counts()
    assert len(set(tasks(g, "active"))) == len(tasks(g, "active")) == TASKS
    assert tasks(g, "standby") == [("1", p) for p in range(PARTITIONS)]
    named = {instance.name: instance for instance in app.running()}
    assert not any(set(tasks(g, "active", name)) & set(tasks(g, "standby", name)) for name in named)

    def disagreement(word):
        told = {instance.ask(f"where {word}") for instance in named.values()}
        hosts = next(iter(told)).split()
        if len(told) > 1 or len(set(hosts) & set(named)) != 2:
            return told
        counts = {host: named[host].ask(f"count {word}") for host in hosts}
        return set(counts.values()) != {str(words[word])} and counts

    for word in WORDS:
        app.wait(lambda word=word: not disagreement(word), lambda word=word: disagreement(word))
    return g


def test_counts_are_exact_after_kills(tmp_path):
    with application(tmp_path, 3, settings=STANDBYS) as app:
        first, _ = app.add("a"), app.add("b")
        app.goes_on("the start")
        wait_queries(app, 2)
        app.goes_on("the queries")
        first.kill()
        kill_the_coordinator(app)
        app.check_counts()
        assert len(tasks(app.wait_stable(1), "active", "b")) == TASKS


@pytest.mark.long
def test_each_instance_and_each_coordinator_is_killed(tmp_path):
    with application(tmp_path, 3, settings=STANDBYS) as app:
        instances = app.add("a", {"num.stream.threads": 2}), app.add("b"), app.add("c")
        for instance in instances:
            app.goes_on("a start")
            app.wait_stable(4)
            instance.kill()
            kill_the_coordinator(app).start()
            instance.start()
            app.cluster.settle()
        app.goes_on("the last start")
        for instance in instances:
            instance.kill()
        for instance in instances:
            instance.start()
        app.goes_on("the kill of all instances")
        wait_queries(app, 4)


@pytest.mark.long
@pytest.mark.parametrize("mode", [OWN, KRAFT])
def test_a_standby_takes_over(tmp_path, mode):
    """Kafka 4 passes the same checks."""
    with application(tmp_path, 1, mode) as app:
        app.shell.ok("config", "set", "--group", GROUP, "streams.num.standby.replicas=1")
        instances = {name: app.add(name) for name in "abc"}
        app.goes_on("the start")
        before = wait_queries(app, 3)
        leaving = instances.pop(instances["a"].ask(f"where {WORDS[0]}").split()[0])
        leaving.ask("close")
        leaving.kill()
        app.goes_on(f"the end of {leaving.name}")
        after = wait_queries(app, 2)
        for name in instances:
            assert set(tasks(before, "active", name)) <= set(tasks(after, "active", name))


@pytest.mark.long
def test_an_application_changes_its_protocol_and_keeps_its_offsets(tmp_path):
    with application(tmp_path, 1) as app:
        for name, protocol in enumerate(["classic", "streams", "classic"]):
            instance = app.add(f"host{name}", {"group.protocol": protocol,
                                               "session.timeout.ms": 6000})
            app.goes_on(f"the start with {protocol}")
            assert app.wait_stable(1)["type"] == protocol
            instance.kill()
            app.wait(lambda: app.describe()["state"] == "Empty", app.describe)
        app.add("last")
        app.check_counts()
