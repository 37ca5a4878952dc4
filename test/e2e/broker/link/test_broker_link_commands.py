# SPDX-License-Identifier: Apache-2.0
"""What promote, failover, reverse and restore list before they act, and when they refuse."""
import contextlib
import json
import threading
import time

import kshell
import kwire
import linked
import pytest
from kshell import NO, OK
from linked import COPYING, DRY_RUN, ENDED, FAILOVER, ONE, PROMOTE, THREE, Link
from tiered import LATEST

ACCEPT = ("--yes", "--accept-losses")


def shell(site):
    return kshell.Shell(site.addresses)


def losses(site, code, *words):
    """The kind, name and count of each loss of a dry run."""
    done = shell(site).run("link", *words, "--dry-run", "--json")
    assert done.returncode == code, done
    return [(x["kind"], x["name"], x["count"]) for x in json.loads(done.stdout)["losses"]]


def values(site, topic):
    return shell(site).ok("consume", topic).split()


def write(site, topic, *lines):
    shell(site).ok("produce", topic, input="".join(line + "\n" for line in lines))


@contextlib.contextmanager
def producing(site, topic):
    def run():
        while not ends.wait(0.1):
            linked.put(site, topic, None, b"busy")

    ends, thread = threading.Event(), threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        ends.set()
        thread.join()


def test_a_promotion_names_topics_and_gaps(source, target, link, name):
    target.topic(f"{name}.taken")
    source.topic(f"{name}.taken").fill(1)
    source.topic(name).fill(10)
    link.wait_copied(name)
    target.log(name).delete_records(6)
    listed = [("topic", f"{name}.taken", None), ("gap", name, 6)]
    assert losses(target, NO, "promote", name) == listed
    with producing(source, name):
        done = shell(target).run("link", "promote", name, "--dry-run")
    assert b"lacks the offsets 0 to 5" in done.stdout and b"producers still write" in done.stderr
    assert "--accept-losses" in shell(target).fails(NO, "link", "promote", name, "--yes")
    assert link.mirror(name)["state"] == COPYING
    assert shell(target).json("link", "promote", name, *ACCEPT)["loss_count"] == len(listed)
    assert link.mirror(name)["state"] == ENDED


def test_a_deleted_source_is_no_loss_but_an_excluded_one_is(source, target, link, name):
    gone, excluded = f"{name}.gone", f"{name}.excluded"
    for topic in name, gone, excluded:
        source.topic(topic).fill(1)
        link.wait_copied(topic)
    source.delete(gone)
    link.ask(linked.ALTER, excluded_topics=excluded)
    for topic in gone, excluded:
        link.wait_state(topic, linked.STOPPED)
    assert link.ask(linked.RESUME)["topics"] == []
    assert losses(target, NO, "promote", name) == [("topic", excluded, None)]
    assert link.end(PROMOTE, gone) == {gone: [1]}


def test_skipped_records_are_a_loss_unless_streams_has_deleted_them(source, target, link, name):
    logs = [source.topic(topic).fill(1) for topic in (name, f"{name}-repartition")]
    for log in logs:
        link.wait_copied(log.topic)
    link.pause()
    for log in logs:
        log.fill(4).delete_records(4)
    link.ask(linked.RESUME)
    for log in logs:
        link.wait_end(log.topic, 5)
    assert losses(target, NO, "promote", name) == [("gap", name, 3)]
    assert f"topic {name}\n" in shell(target).ok("link", "acknowledge", name)


def test_an_acceptance_covers_only_the_list_that_was_shown(source, target, link, name):
    source.topic(name).fill(10)
    link.wait_copied(name)
    target.log(name).delete_records(2)
    digest = link.ask(PROMOTE + DRY_RUN)["digest"]
    target.log(name).delete_records(3)
    assert "have changed" in link.refusal(PROMOTE, accepted=digest)


def test_expired_records_are_no_gap(source, target, link, name):
    hour_ms, now_ms = 3600_000, int(time.time() * 1000)
    log = source.topic(name, {"retention.ms": hour_ms})
    link.wait_state(name, COPYING)
    link.pause()
    log.fill(4, time_ms=now_ms - 2 * hour_ms).fill(4, time_ms=now_ms)
    link.ask(linked.RESUME)
    link.wait_end(name, 8)
    target.log(name).delete_records(5)  # as its retention could have, but for the last of them
    assert losses(target, NO, "promote", name) == [("gap", name, 1)]


def test_a_failover_reports_what_the_link_has_last_known(sites):
    a, b = sites(ONE, ONE)
    b.topic("taken")
    for topic in "taken", "orders":
        a.topic(topic).fill(3)
    link = Link(b, "dr").create(a, ".*")
    link.wait_copied("orders")
    link.wait_round("x")
    a.kill()
    done = shell(b).run("link", "failover", "dr", "--yes")
    assert done.returncode == OK, done
    assert b"topic: taken is not mirrored" in done.stderr and b"cannot be compared" in done.stderr
    write(b, "orders", "own")


def test_a_drill_leaves_production_alone_and_is_discarded(source, target, link, name):
    source.topic(name)
    write(source, name, "a", "b")
    source.client.commit(name, name, 1)
    link.wait_offset(name, name, 1)
    for drill in range(2):
        link.wait_copied(name)
        link.pause()
        write(source, name, "unseen")
        assert ("gap", name, 1) in losses(target, OK, "failover", name)
        shell(target).ok("link", "failover", name, "--yes")
        write(target, name, "test", "test")
        target.client.commit(name, name, target.log(name).offset(LATEST))
        with producing(source, name):
            assert "link restore" in shell(target).fails(
                NO, "link", "reverse", name, "--from", source.addresses, *ACCEPT)
            assert "producers still write" in shell(source).fails(
                NO, "link", "reverse", name, "--from", target.addresses, *ACCEPT)
            assert losses(target, NO, "restore", name) == [("cut", name, 2), ("group", name, None)]
            shell(target).ok("link", "restore", name, *ACCEPT)
        link.wait_copied(name)
        link.wait_offset(name, name, 1)
        assert values(target, name) == values(source, name)
        assert len(linked.set_aside(target.nodes[0], name)) == drill + 1


def test_a_restoration_does_not_cut_what_its_source_follows(source, target, link, name):
    source.topic(name).fill(3)
    link.wait_copied(name)
    link.end(FAILOVER)
    back = Link(source, name)
    back.reverse(target)
    write(target, name, "production")
    assert "mirrors it from this cluster" in shell(target).fails(
        NO, "link", "restore", name, *ACCEPT)
    write(target, name, "goes on")
    back.wait_copied(name)
    back.remove()


@pytest.mark.parametrize("verb", ["restore", "reverse"])
def test_an_excluded_topic_is_not_cut(source, target, link, name, verb):
    excluded = f"{name}.excluded"
    for topic in name, excluded:
        source.topic(topic).fill(1)
        link.wait_copied(topic)
    link.ask(linked.ALTER, excluded_topics=excluded)
    link.end(FAILOVER)
    site, more = (target, ()) if verb == "restore" else (source, ("--from", target.addresses))
    write(site, excluded, "production")
    done = shell(site).run("link", verb, name, *more, "--dry-run")
    assert done.returncode == OK and b"the link excludes it" in done.stderr, done
    assert "excludes it" in shell(site).fails(NO, "link", verb, name, excluded, *more, *ACCEPT)


def test_a_topic_that_was_deleted_before_the_switch_is_no_loss(source, target, link, name):
    gone = f"{name}.gone"
    for topic in name, gone:
        source.topic(topic).fill(1)
        link.wait_copied(topic)
    source.delete(gone)
    link.end(FAILOVER)
    assert losses(source, OK, "reverse", name, "--from", target.addresses) == []


def test_a_restoration_copies_what_the_drill_has_deleted(source, target, link, name):
    deleted, taken = f"{name}.deleted", f"{name}.taken"
    for topic in name, deleted:
        source.topic(topic).fill(1)
        link.wait_copied(topic)
    link.end(FAILOVER)
    target.delete(deleted)
    for site in source, target:
        site.topic(taken)
    (warning,) = link.ask(linked.RESTORE)["warnings"]
    assert f"{taken} is not mirrored" in str(warning)
    link.wait_end(deleted, 1)


def test_an_alteration_tells_what_it_leaves(source, target, link, name):
    source.topic(name, {"retention.bytes": 5000000}).fill(1)
    link.wait_copied(name)
    done = shell(target).run("link", "alter", name, "--set", "retention.ms=-1")
    assert b"still deletes by retention.bytes=5000000" in done.stderr
    link.end(FAILOVER)
    altered = link.ask(linked.ALTER, topics=name)
    assert (altered["topics"], altered["warnings"]) == ([], [])


def test_a_prefix_goes_there_and_back(sites):
    a, b = sites(ONE, ONE)
    for site in a, b:
        site.topic("orders")
    a.topic("secret")
    write(a, "orders", "east")
    write(b, "orders", "own")
    shell(b).ok("link", "create", "dr", "--from", a.addresses, "--topics", ".*",
                "--exclude-topics", "sec.*", "--prefix", "east.")
    Link(b, "dr").wait_end("east.orders", 1)
    assert shell(b).json("link", "promote", "dr", "--yes")["topics"] == ["east.orders"]
    write(b, "east.orders", "west")
    assert shell(a).json("link", "reverse", "dr", "--from", b.addresses, "--yes")["topics"] == [
        "orders"]
    shell(a).ok("link", "promote", "dr", "--yes")
    assert (values(a, "orders"), values(b, "orders")) == (["east", "west"], ["own"])


@pytest.mark.long
def test_a_failover_is_all_or_nothing_when_its_broker_is_killed(sites):
    a, b = sites(ONE, THREE)
    topics = [f"t{i}" for i in range(60)]
    for topic in topics:
        a.topic(topic)
    link = Link(b, "dr").create(a, "t.*")
    for topic in topics:
        link.wait_state(topic, COPYING)
    victim, other = b.nodes[0], b.nodes[1]

    def send():
        with contextlib.suppress(OSError, kwire.Closed):
            link.send(FAILOVER)

    (thread := threading.Thread(target=send)).start()
    while not other.ask("describe_links", 0, name="dr")["links"][0]["is_paused"]:
        assert thread.is_alive() or link.describe()["is_paused"]
    victim.kill()
    thread.join()
    for topic in topics:
        link.wait_state(topic, ENDED)
