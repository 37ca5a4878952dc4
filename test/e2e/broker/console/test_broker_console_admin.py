# SPDX-License-Identifier: Apache-2.0
"""The console deletes, and manages users and ACLs, for those who may: over HTTP and in Chromium."""
import contextlib
import signal
import socket
import socketserver
import threading
import urllib.parse

import page_steps
import pytest
import releases
from administer import placed_topic
from console_client import Browser
from harness import poll_until
from page_steps import (
    EVIL,
    LOGINS,
    add_listener,
    column,
    fill,
    go,
    log_in,
    look,
    see,
    text_of,
)
from scene import staged

page, scene = page_steps.page, page_steps.scene
NAME = "production <eu>"
SETTINGS = {**LOGINS, "console.cluster.name": NAME,
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512"}
CLOSED = "!document.querySelector('dialog').open"
DONE = {"warnings": []}


def api(scene, user="admin", password="secret"):
    port = urllib.parse.urlsplit(scene.url).port
    return Browser(port).ready().log_in(user=user, password=password)


@pytest.fixture(scope="module")
def shared(page, tmp_path_factory):
    """One broker, so that a request sees each earlier change."""
    with staged(page, tmp_path_factory.mktemp("admin"), ["broker,controller"], SETTINGS,
                add_listener) as made:
        log_in(page, "admin")
        made.admin = api(made)
        yield made
        made.cluster.stop()
        assert "-secret" not in made.cluster.nodes[0].log(0)


def acl(user, operation, kind="cluster", name="kafka-cluster", **more):
    return {"verb": "add", "principal": f"User:{user}", "operation": operation, "host": "*",
            "resource_type": kind, "resource_name": name, "pattern_type": "literal",
            "permission": "Allow", **more}


def allow(scene, *rule, **more):
    assert scene.admin.post("change-acls", **acl(*rule, **more)) == DONE


def new_user(scene, name):
    assert scene.admin.post("create-user", user=name, password="secret") == DONE
    return api(scene, name)


def test_each_deletion_needs_its_acl(shared):
    shared.create(["t"])
    shared.write("t", [b"seen", b"newer"])
    for group in ("g1", "g2"):
        shared.commit(group, "t", 1)
    user = new_user(shared, "cleaner")
    changes = [("empty-topic", {"topic": "t", "end": "0:1"}), ("delete-group", {"group": "g1"}),
               ("delete-offsets", {"group": "g2", "topic": "t"}), ("delete-topic", {"topic": "t"})]
    for operation in ("Read", "Delete"):
        assert [user.status("POST", what, **p) for what, p in changes] == [403] * 4
        allow(shared, "cleaner", operation, "topic", "t")
        allow(shared, "cleaner", operation, "group", "g", pattern_type="prefixed")
    for what, p in changes:
        assert user.status("POST", what, cluster="another", **p) == 409
    for what in ("empty-topic", "delete-topic"):
        assert user.status("POST", what, topic="t", end="0:2", id="an earlier topic") == 409
        assert shared.admin.status("POST", what, topic="__consumer_offsets", end="0:1") == 400
    for end in ([], "0", "0:-1", ["0:1", "0:2"]):
        assert user.status("POST", "empty-topic", topic="t", end=end) == 400
    assert len(user.values("t")) == 2 and shared.committed("g2", "t") == 1
    for what, p in changes[:3]:
        user.post(what, **p)
    assert user.values("t") == ["newer"]
    assert shared.committed("g1", "t") == shared.committed("g2", "t") == -1
    user.post("delete-topic", topic="t")
    poll_until(lambda: [user.status("POST", what, **p) for what, p in changes] == [404] * 4)
    assert "cleaner at 127.0.0.1 asks for delete-topic, topic t" in shared.cluster.nodes[0].log(0)


def test_users_and_acls_need_rights_on_the_cluster(shared):
    user = new_user(shared, "deputy")
    new_user(shared, "old")
    changes = [("create-user", {"user": "new", "password": "new-secret"}),
               ("set-password", {"user": "old", "password": "é&= -secret"}),
               ("change-acls", acl("old", "Read", "topic", "x", host="::1")),
               ("delete-user", {"user": "old"})]
    for operation, status in (("Describe", 403), ("Alter", 200)):
        assert user.status("GET", "users") == user.status("GET", "acls") == status
        assert [user.status("POST", what, confirmed=1, **p) for what, p in changes] == [403] * 4
        allow(shared, "deputy", operation)
    assert [user.post(what, **p) for what, p in changes[:3]] == [DONE] * 3
    assert user.status("POST", "create-user", user="old", password="x") == 409
    old = api(shared, "old", "é&= -secret")
    assert user.post("delete-user", user="old") == DONE
    assert old.status("GET", "topics") == 401
    assert user.status("POST", "set-password", user="old", password="x") == 404
    assert user.post("delete-user", user="deputy")["warnings"] and "deputy" in user.names("users")
    before = user.get("acls")["acls"]
    assert "0:0:0:0:0:0:0:1" in [a["host"] for a in before]
    for wrong in ({"host": "example.com"}, {"resource_name": "a*"}, {"principal": "user:x"},
                  {"host": "10.0.0.01"}, {"verb": "change"}, {"permission": "Any"},
                  {"operation": "ClusterAction"}, {"resource_name": "a\0b"}, {"host": ["*", "*"]},
                  {"verb": "remove", "pattern_type": "any"}, {"verb": "remove", "principal": ""}):
        assert user.status("POST", "change-acls", **acl("x", "Read", "topic", "x") | wrong) == 400
    assert user.get("acls")["acls"] == before


def test_a_topic_is_emptied_and_deleted(scene, page):
    assert text_of(page, "#cluster") == NAME
    assert page.run("return document.title") == f"{NAME} · Cluster · Reeve"
    scene.create(["orders"], 3)
    scene.write("orders", [b"old"] * 1600)
    go(page, "#/topics/orders")
    page.press("Empty")
    see(page, NAME, "dialog")
    see(page, "1,600", "dialog")
    look(page, "empty-topic")
    scene.write("orders", [b"after the question"])
    fill(page, typed="orders")
    page.press("Delete records")
    page.wait(CLOSED)
    assert scene.admin.values("orders") == ["after the question"]
    page.press("Delete")
    fill(page, typed="order")
    page.press("Delete topic")
    see(page, "not the name", "dialog")
    look(page, "delete-topic")
    fill(page, typed="orders")
    page.press("Delete topic")
    page.wait(CLOSED)
    poll_until(lambda: "orders" not in scene.admin.names("topics"))


def test_a_group_loses_its_offsets_and_is_deleted(scene, page):
    scene.create(["clicks", "views"])
    for topic in ("clicks", "views"):
        scene.commit(EVIL, topic, 0)
    member = scene.join(EVIL, "clicks")
    go(page, f"#/groups/{urllib.parse.quote(EVIL)}")
    page.press("Delete offsets", "main")
    page.press("Delete offsets", "dialog")
    see(page, "still being read", "dialog")
    look(page, "delete-offsets")
    fill(page, topic="views")
    page.press("Delete offsets", "dialog")
    page.wait(CLOSED)
    assert [scene.committed(EVIL, topic) for topic in ("clicks", "views")] == [0, -1]
    page.press("Delete group", "main")
    see(page, NAME, "dialog")
    look(page, "delete-group")
    page.press("Delete group", "dialog")
    see(page, "has members", "dialog .error")
    scene.ask("leave_group", 1, member)
    page.press("Delete group", "dialog")
    page.wait(CLOSED)
    assert EVIL not in scene.admin.names("groups")


def test_settings_take_units(scene, page):
    scene.admin.post("create-topic", topic="units",
                     config=["retention.ms=1w", "cleanup.policy=[compact,delete]"])
    go(page, "#/topics/units/settings?filter=retention.ms&set=1")
    see(page, "604800000")
    page.press("Change")
    fill(page, value="3d")
    look(page, "units")
    page.press("Save")
    see(page, "259200000")


def test_a_user_is_added_changed_and_deleted(scene, page):
    go(page, "#/users")
    page.press("Add user")
    fill(page, user=EVIL, password="first-secret", repeated="other-secret")
    page.press("Add", "dialog")
    see(page, "differ", "dialog")
    look(page, "add-user")
    fill(page, repeated="first-secret")
    page.press("Add", "dialog")
    page.wait(CLOSED)
    see(page, EVIL, "tbody")
    look(page, "users")
    go(page, "#/users?filter=img")
    page.press("Change password")
    fill(page, password="next-secret", repeated="next-secret")
    page.press("Change", "dialog")
    page.wait(CLOSED)
    assert api(scene, EVIL, "next-secret").get("session")["user"] == EVIL
    assert "-secret" not in page.run("return JSON.stringify([location, performance.getEntries()])")
    page.press("Delete")
    page.press("Delete user")
    see(page, "No user")


def test_acls_are_added_and_changed_and_a_lockout_is_confirmed(scene, page):
    go(page, "#/acls?filter=billing")
    page.press("Add ACLs")
    fill(page, principal="billing ", pattern_type="prefixed", resource_name="invoices-")
    for operation in ("Read", "Write"):
        page.press(operation, "dialog")
    look(page, "add-acls")
    page.press("Add", "dialog")
    page.wait(CLOSED)
    see(page, "Read, Write", "tbody")
    page.press("Change", "tbody")
    for text in ("Write", "Describe", "Change"):
        page.press(text, "dialog")
    page.wait(CLOSED)
    see(page, "Read, Describe", "tbody")
    assert column(page, 1) == ["User:billing"]
    allow(scene, EVIL, "All", "group", "*", permission="Deny", host="10.0.0.7")
    allow(scene, "ann", "Alter")
    go(page, "#/acls")
    see(page, "User:ann", "tbody")
    look(page, "acls")
    page.resize(400, 800)
    look(page, "narrow-acls")
    page.resize(1200, 800)
    page.press("admin · log out")
    log_in(page, "ann")
    go(page, "#/acls?filter=User:ann")
    page.press("Delete", "tbody")
    page.press("Delete ACLs")
    see(page, "You would lose", "dialog")
    look(page, "lockout")
    assert api(scene, "ann").status("GET", "acls") == 200
    page.press("I accept this")
    page.press("Delete ACLs")
    see(page, "Not allowed.")
    page.press("ann · log out")
    log_in(page, "admin")


@contextlib.contextmanager
def forwarded(port):
    """Another port that leads to this one, as with ssh -L."""
    def copy(source, to):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                to.sendall(data)
            to.shutdown(socket.SHUT_WR)

    def serve(near, *_):
        with socket.create_connection(("127.0.0.1", port)) as far:
            threading.Thread(target=copy, args=(near, far), daemon=True).start()
            copy(far, near)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), serve) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


def test_through_a_forwarded_port(scene, page):
    with forwarded(scene.admin.port) as port:
        page.open(f"http://localhost:{port}/#/topics")
        log_in(page, "admin")
        page.press("Create topic")
        fill(page, topic="from-afar")
        page.press("Create", "dialog")
        see(page, "There are no records yet.")
        assert page.run("return location.port") == str(port)


@pytest.mark.long
def test_a_console_that_only_reads_offers_no_change(page, tmp_path):
    with staged(page, tmp_path, ["broker,controller"], {"console.access": "read"}) as scene:
        scene.create(["orders"])
        scene.write("orders", [b"lamp"])
        scene.commit("billing", "orders", 0)
        for address, text in (("topics", "orders"), ("topics/orders/records?open=0:0", "Value:"),
                              ("topics/orders/settings", "cleanup"), ("groups/billing", "orders"),
                              ("users", "console.access=all")):
            go(page, f"#/{address}")
            see(page, text)
            for verb in ("Create topic", "Send", "Delete", "Change", "Reset", "Add"):
                assert verb not in text_of(page, "main"), address
        look(page, "read-only")


def samples_of(scene, n, step=lambda: None):
    """The next n samples or more. `step` is repeated meanwhile."""
    after = scene.admin.get("traffic")["next"]
    poll_until(lambda: step() or scene.admin.get("traffic")["next"] >= after + n, 60 + n)
    return scene.admin.get("traffic", after=after)["samples"]


@pytest.mark.long
def test_the_plots_have_all_brokers_or_say_which_they_lack(page, tmp_path):
    with staged(page, tmp_path, ["broker,controller", "broker"], SETTINGS, add_listener) as scene:
        other, scene.admin = scene.cluster.nodes[1], api(scene)
        scene.ask("create_topics", 5, {"timeout_ms": 30000, "topics": [placed_topic("far", [[2]])]},
                  lambda r: r["topics"][0])
        log_in(page, "admin")
        busy = samples_of(scene, 8, lambda: scene.write("far", [b"job"] * 20))
        assert any(s[1] > 0 and s[6] > 0 and s[8] == 0 for s in busy), busy
        poll_until(lambda: samples_of(scene, 1)[-1][1::7] == [0, 0], 60)
        quiet = scene.admin.get("traffic")["next"]
        other.process.send_signal(signal.SIGSTOP)
        see(page, "without broker 2, which is down")
        look(page, "traffic-down")
        other.kill()
        other.start()
        see(page, "2 of 2")
        poll_until(lambda: not samples_of(scene, 3)[-1][8], 60)
        since = scene.admin.get("traffic", after=quiet)["samples"]
        assert {s[1] for s in since} == {0} and any(s[8] for s in since), since
        look(page, "traffic")
        whole = scene.admin.get("traffic")["next"]
        other.kill()  # nobody learns of its last moments
        poll_until(lambda: any(s[8] for s in scene.admin.get("traffic", after=whole)["samples"]))


@pytest.mark.long
def test_beside_an_earlier_release(page, tmp_path):
    def prepare(cluster):
        add_listener(cluster)
        cluster.nodes[1].program = releases.V0_2

    with staged(page, tmp_path, ["broker,controller", "broker"], SETTINGS, prepare) as scene:
        scene.admin = api(scene)
        log_in(page, "admin")
        see(page, "The plots lack broker 2 (Apache Kafka or an earlier release")
        scene.create(["both"], 2)
        scene.write("both", [b"job"], 1)
        assert {s[8] for s in samples_of(scene, 9, lambda: scene.write("both", [b"job"]))} == {1}
        see(page, "(in part)", ".plot")
        look(page, "traffic-mixed")
        _, refusal = scene.admin.ask("POST", "empty-topic", topic="both", end=["0:1", "1:1"])
        assert "only 1 of 2" in refusal["error"] and "earlier release" in refusal["error"]
        allow(scene, "ann", "Describe")
