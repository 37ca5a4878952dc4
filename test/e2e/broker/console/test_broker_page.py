# SPDX-License-Identifier: Apache-2.0
"""The console's page in Chromium."""
import http.server
import json
import threading

import harness
import kwire
import page_steps
import pytest
from administer import acl_entry, placed_topic
from coordinators import coordinator
from page_steps import ENTER, ESCAPE, EVIL, column, fill, go, log_in, look, see, text_of
from scene import staged
from streams_member import StreamsMember, counting, settle

TOPIC, BROKER, READ, ALLOW = 2, 4, 3, 3
page, shared, scene = page_steps.page, page_steps.shared, page_steps.scene


def test_the_cluster_at_a_glance(scene, page):
    see(page, "The cluster is healthy")
    see(page, "2 of 2")
    see(page, "free", ".disk")
    page.wait("document.querySelector('.plot canvas').ariaLabel")
    look(page, "cluster")
    page.press("Broker 2")
    see(page, "Change")
    page.type("#main", "/log.retention.hours")
    page.wait("document.querySelectorAll('main tbody tr').length === 1")
    page.type("#main", "4")
    see(page, "No partition is moving.")
    page.call("/back", {})
    see(page, "log.retention.hours")
    assert column(page, 1) == ["log.retention.hours"]
    go(page, "#/%E0")
    see(page, "no view with this address")


def test_a_topic_is_created_changed_and_written(scene, page):
    go(page, "#/topics")
    page.press("Create topic")
    fill(page, topic="made", partitions=3, replicas=9, settings="retention.ms=7200000")
    page.press("Create", "dialog")
    see(page, "9", "dialog .error")
    look(page, "create")
    fill(page, replicas=2)
    page.press("Create", "dialog")
    see(page, "There are no records yet.")
    page.press("Send a record")
    fill(page, key="00 ff", key_encoding="hex", value="a+b & é", partition=2, headers="h=1=2")
    page.press("Send", "dialog")
    see(page, "partition 2 at offset 0", "#done")
    page.press("0", "tbody")
    see(page, "1=2", ".record")
    assert "000000  00 ff" in text_of(page, ".record") and "a+b & é" in text_of(page, ".record")
    page.press("Partitions", ".tabs")
    see(page, "End offset")
    assert column(page, 6) == ["0", "0", "1"]
    look(page, "partitions")
    go(page, "#/topics/made/settings?filter=7200000")
    see(page, "7200000 2 h")
    page.press("Change")
    fill(page, value="soon")
    page.press("Save", "dialog")
    see(page, "soon", "dialog .error")
    fill(page, value="72000000")
    page.press("Save", "dialog")
    see(page, "72000000 20 h")
    look(page, "settings")
    page.press("Change")
    page.press("Remove this value, so that the default applies")
    page.press("Save", "dialog")
    see(page, "No setting matches.")


def test_records_are_found_by_offset_and_time_and_followed(scene, page):
    scene.create(["log"])
    scene.write("log", [b"line %d" % i for i in range(120)],
                times=[1700000000000 + 1000 * i for i in range(120)])

    def shows(offsets):
        harness.poll_until(lambda: column(page, 3) == [str(n) for n in offsets], 15,
                           lambda: text_of(page, "main"))

    go(page, "#/topics/log")
    shows(range(119, 69, -1))
    page.press("Older records")
    shows(range(69, 19, -1))
    page.call("/back", {})
    shows(range(119, 69, -1))
    fill(page, **{"from": "offset"}, offset=30)
    page.press("Load")
    shows(range(30, 80))
    page.press("Newer records")
    shows(range(80, 120))
    go(page, "#/topics/log/records?from=time&at=1700000100000")
    shows(range(100, 120))
    page.press("Load")  # the time has made its way through the form, in local time
    shows(range(100, 120))
    page.press("Follow live")
    shows(range(119, 69, -1))
    scene.write("log", [b"fresh"])
    shows(range(120, 70, -1))
    scene.write("log", [b"flood"] * 5000 + [b"last"], keys=[None] * 5001)
    see(page, "last", "tbody")
    see(page, "leaves some out")
    assert int(text_of(page, ".records .panel > .pager span").split()[0].replace(",", "")) <= 1000
    look(page, "follow")


def test_hostile_and_large_records_stay_text(scene, page):
    scene.create(["t" * 249])
    exact = b'{"id":9007199254740993,"html":"</pre><script>"}'
    data = (kwire.record(0, EVIL.encode() + b"\x1b[31m", "gpj.\u202eexe".encode(),
                         headers=[(EVIL.encode(), b"\xff\xfe"), (b"k" * 32000, None)]) +
            kwire.record(1, exact) + kwire.record(2, None, b""))
    scene.write("t" * 249, [None] * 3, data=data)
    scene.write("t" * 249, [b"some words \x1b" * 83000])
    go(page, f"#/topics/{'t' * 249}/records?open=0:0")
    see(page, f"{EVIL}U+001B[31m", ".record")
    see(page, "gpj.U+202Eexe", ".record")
    see(page, "ff fe", ".headers")
    look(page, "hostile")
    page.press("1", "tbody")
    see(page, '"id": 9007199254740993,\n  "html": "</pre><script>"', ".record")
    page.press("2", "tbody")
    see(page, "Value: null", ".record")
    page.press("3", "tbody")
    see(page, "Value: 973 KiB", ".record")
    assert len(text_of(page, "main")) < 100000
    page.press("Hex", ".record")
    see(page, "000000  73 6f 6d 65", ".record")
    page.press("◐")
    look(page, "dark")
    page.resize(400, 800)
    look(page, "narrow-record")
    page.press("◐")
    page.type(".record", ESCAPE)
    assert page.run("return document.activeElement.textContent") == "3"
    go(page, f"#/topics/{'t' * 249}/records?open=0:9")
    see(page, "no record at this offset", ".record")


def test_a_lagging_group_is_found_and_reset(scene, page):
    name = f"{EVIL}/?#%\u202e" + "g" * 30000
    scene.create(["work"])
    scene.write("work", [b"job"] * 100)
    scene.commit("calm", "work", 100)
    scene.commit(name, "work", 30)
    member = scene.join(name, "work")
    go(page, "#/groups")
    see(page, "Stable")
    assert column(page, 6)[:2] == ["70", "0"] and len(column(page, 1)[0]) < 100
    look(page, "groups")
    page.type("tbody a", ENTER)
    see(page, "<i>client</i>", "tbody")
    page.wait("document.querySelector('.plot canvas').ariaLabel?.endsWith(' 70')")
    look(page, "group")
    page.press("Members", ".tabs")
    see(page, "work 0", "tbody")
    page.resize(400, 800)
    look(page, "narrow-group")
    page.press("Reset offsets")
    fill(page, to="latest")
    page.press("Preview")
    see(page, "Stop its consumers", "dialog")
    scene.ask("leave_group", 1, member)
    page.press("Preview")
    see(page, "will skip 70 records.", "dialog")
    look(page, "narrow-reset")
    assert scene.committed(name, "work") == 30
    scene.write("work", [b"not in the preview"])
    page.press("Reset 1 offset")
    see(page, "reset", "#done")
    assert scene.committed(name, "work") == 100
    go(page, "#/topics/work/groups")
    see(page, "calm")


def test_a_streams_group_shows_its_tasks_and_what_it_lacks(scene, page):
    node = coordinator(scene.cluster, "app")
    member = StreamsMember(node.ask, "app", EVIL, counting("app", ["clicks"]),
                           user_endpoint={"host": EVIL, "port": 1}).beat()
    go(page, "#/groups/app")
    see(page, "the source topic clicks does not exist")
    page.press("Topology", ".tabs")
    see(page, "missing", "tbody")
    assert column(page, 3) == ["source", "repartition-sink", "repartition-source", "changelog"]
    look(page, "streams-topology")
    scene.create(["clicks"], partitions=2)
    settle([member], 4)
    page.press("Tasks", ".tabs")
    see(page, "0_0, 0_1, 1_0, 1_1", "tbody")
    look(page, "streams-tasks")
    member.leave()
    scene.commit("app", "clicks", 0)
    page.press("Reset offsets")
    page.press("Preview")
    see(page, "state stores are not reset", "dialog")


def test_events_and_traffic_stay_text(scene, page):
    scene.create(["watched"])
    scene.ask("create_acls", 1, {"creations": [
        acl_entry(TOPIC, "watched", f"User:{EVIL}\u202e", READ, ALLOW)]}, lambda r: r["results"][0])
    go(page, "#/topics/watched/traffic")
    see(page, "7 d", ".facts")
    scene.write("watched", [b"x" * 100000])
    see(page, "<i>client</i>")
    page.press("Traffic", "body > header")
    see(page, "watched")
    see(page, "KiB")
    look(page, "traffic")
    page.press("Events", "body > header")
    see(page, f"{EVIL}U+202E")
    look(page, "events")
    page.press("topic watched")
    page.wait("document.querySelectorAll('main tbody tr').length === 1")
    assert column(page, 2) == ["topic created"]
    fill(page, kind="healing")
    see(page, "no such event")


def test_a_user_sees_what_her_acls_allow(scene, page):
    scene.create(["anns", "secrets"])
    scene.write("anns", [b"for ann"])
    scene.commit("hidden", "secrets", 0)
    rule = acl_entry(TOPIC, "anns", "User:ann", READ, ALLOW)
    scene.ask("create_acls", 1, {"creations": [rule]}, lambda r: r["results"][0])
    go(page, "#/topics")
    see(page, "secrets")
    page.press("admin · log out")
    see(page, "Log in")
    assert "secrets" not in page.run("return document.body.textContent")
    fill(page, user="ann", password="wrong")
    page.press("Log in", "main")
    page.wait("!!document.querySelector('.login .notice.bad')")
    look(page, "login")
    log_in(page, "ann")
    see(page, "anns")
    assert column(page, 1) == ["anns"]
    page.press("anns")
    see(page, "for ann")
    page.press("Send a record")
    page.press("Send", "dialog")
    see(page, "an ACL that allows Write on the topic", "dialog")
    for address in ("topics/anns/settings", "topics/secrets", "groups/hidden", "reassignments",
                    "events", "traffic"):
        go(page, f"#/{address}")
        see(page, "Not allowed.")
        look(page, "denied-" + address.replace("/", "-"))
    go(page, "#/")
    see(page, "as far as your ACLs let you see")
    look(page, "denied-cluster")
    page.run("""fetch("/console/api/logout", {method: "POST", headers: {
        "X-Reeve-Console": "1", Authorization: `Bearer ${sessionStorage.session}`}})""")
    see(page, "Your session has ended.")
    log_in(page, "admin")


def throttle(scene, kind, name, key, value):
    scene.ask("incremental_alter_configs", 1, {"resources": [
        {"resource_type": kind, "resource_name": name, "configs": [
            {"name": f"leader.replication.throttled.{key}", "value": value}]}]},
        lambda r: r["responses"][0])


@pytest.mark.long
def test_a_reassignment_shows_its_progress_and_what_stops_it(scene, page):
    scene.ask("create_topics", 5, {"timeout_ms": 30000, "topics": [
        placed_topic("moving", [[1]])]}, lambda r: r["topics"][0])
    for _ in range(20):
        scene.write("moving", [b"x" * 200000])
    throttle(scene, TOPIC, "moving", "replicas", "0:1")
    throttle(scene, BROKER, "1", "rate", "100000")
    scene.ask("alter_partition_reassignments", 0, {"timeout_ms": 30000, "topics": [
        {"name": "moving", "partitions": [{"partition_index": 0, "replicas": [2]}]}]},
        lambda r: r["responses"][0]["partitions"][0])
    go(page, "#/reassignments")
    page.wait("/copying.*[1-9][0-9]? %/.test(document.querySelector('tbody')?.textContent)")
    look(page, "moving")
    scene.cluster.nodes[1].kill()
    scene.conns.pop().close()
    go(page, "#/")
    see(page, "1 of 2")
    look(page, "degraded")
    go(page, "#/reassignments")
    see(page, "broker 2", "tbody")
    look(page, "reassignments")
    scene.cluster.nodes[1].start()
    throttle(scene, BROKER, "1", "rate", "1000000000")
    scene.conns.append(kwire.Conn(scene.cluster.nodes[1].port))
    see(page, "No partition is moving.")


class Foreign(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<!doctype html><body>another site")

    def log_message(self, *args):
        pass


FOREIGN_REQUESTS = """
const [url, done] = arguments, api = `${url}/api`, body = new URLSearchParams({topic: "foreign"});
const frame = Object.assign(document.createElement("iframe"), {src: url});
Promise.allSettled([
    fetch(`${api}/topics`).then((r) => r.text()),
    fetch(`${api}/create-topic`, {method: "POST", body, headers: {"X-Reeve-Console": "1"}}),
    fetch(`${api}/create-topic`, {method: "POST", body, mode: "no-cors"}),
    import(`${url}/kit.js`),
    new Promise((loaded) => { frame.onload = loaded; document.body.append(frame); }),
]).then((results) => done(results.map((r) => r.status)));
"""


def test_without_logins_a_foreign_page_gets_nothing(page, tmp_path):
    with (staged(page, tmp_path, ["broker,controller"]) as scene,
          http.server.ThreadingHTTPServer(("127.0.0.1", 0), Foreign) as site):
        threading.Thread(target=site.serve_forever, args=[0.05], daemon=True).start()
        page.open(f"http://127.0.0.1:{site.server_port}/")
        results = page.call("/execute/async", {"script": FOREIGN_REQUESTS, "args": [scene.url]})
        site.shutdown()
        assert results[:4] == ["rejected"] * 4
        assert "frame-ancestors" in json.dumps(page.log())
        page.open(f"{scene.url}#/topics")
        see(page, "There is no topic that you may see.")
        look(page, "empty")
        go(page, "#/")
        see(page, "The cluster is healthy")
        scene.cluster.kill()
        see(page, "The broker does not answer.", "#trouble")
        assert "Broker 1" in text_of(page, "main")


@pytest.mark.long
def test_ten_thousand_topics_fill_one_page(page, tmp_path):
    with staged(page, tmp_path, ["broker,controller"]) as scene:
        for first in range(0, 10000, 1000):
            scene.create([f"topic-{first + i}" for i in range(1000)])
        scene.create(["wide"], 2000)
        scene.write("wide", [b"the only record"], 1999)
        go(page, "#/topics")
        see(page, "first 1,000 of 10,001")
        page.press("Load all")
        see(page, "1 to 50 of 10,001")
        page.press("Partitions", "thead")
        assert column(page, 1)[0] == "wide"
        assert page.run("return document.querySelectorAll('*').length") < 1500
        look(page, "many")
        page.type("#main", "/c-9999")
        page.wait("document.querySelectorAll('main tbody tr').length === 1")
        go(page, "#/topics/wide")
        see(page, "the only record")
        page.press("Partitions", ".tabs")
        page.press("Last")
        see(page, "1,951 to 2,000 of 2,000")
