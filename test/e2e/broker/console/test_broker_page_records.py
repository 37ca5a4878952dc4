# SPDX-License-Identifier: Apache-2.0
"""The console's views of records and of lag, in Chromium."""
import csv
import gzip
import io
import json
import random
import struct
import time
from datetime import datetime
from urllib.parse import urlsplit

import kwire
import page_steps
import pytest
from administer import acl_entry
from console_client import Browser
from harness import poll_until
from kshell import Shell
from page_steps import ENTER, EVIL, column, fill, go, look, see, text_of
from scene import staged
from schema_registry import Registry, framed, sized, zigzag

page, shared, scene = page_steps.page, page_steps.shared, page_steps.scene
HEADERS = [(b"trace", b"\xffa1"), (b"trace", None), (b"long", b"h" * 3000)]
# Lets a test decide how many requests of a search reach the broker.
GATE = """
const pass = fetch;
window.allowed = 0;
window.fetch = async (url, how) => {
    if (!url.includes("/search?")) return pass(url, how);
    while (!allowed && !how.signal.aborted) await new Promise((go) => setTimeout(go, 10));
    how.signal.throwIfAborted();
    allowed--;
    return pass(url.replace(/max=\\d+/, "max=4"), how);
};"""


@pytest.fixture
def sh(scene):
    return Shell(scene.cluster.nodes[0].address)


def shows(page, n, cells):
    poll_until(lambda: column(page, n) == [str(c) for c in cells], 30,
               lambda: text_of(page, "main"))


def dialog_closes(page):
    poll_until(lambda: not text_of(page, "dialog[open]"), 60, lambda: text_of(page, "dialog"))


def contents(sh, topic):
    return [{k: v for k, v in json.loads(line).items() if k.startswith(("key", "value", "head"))}
            for line in sh.ok("consume", topic, "--json", "--committed").split("\n")[:-1]]


def export(page, path):
    page.call("/goog/cdp/execute", {"cmd": "Browser.setDownloadBehavior", "params": {
        "behavior": "allow", "downloadPath": str(path.parent)}})
    page.press("Export", "main")
    fill(page, format=path.suffix[1:])
    look(page, "export")
    page.press("Export", "dialog")
    return poll_until(lambda: path.exists() and path.read_bytes(), 60,
                      lambda: text_of(page, "dialog"))


def write_odd_records(scene, topic):
    scene.write(topic, [None] * 3, data=(
        kwire.record(0, random.Random(1).randbytes(50000), b"\xff\0", headers=HEADERS) +
        kwire.record(1, None, b"") + kwire.record(2, "\ufeffé\r\n".encode() * 400)))


def test_a_topic_shows_the_lag_in_it_and_an_offset_leads_to_its_record(scene, page):
    scene.create(["clicks", "refunds"])
    day, now = 86400000, int(time.time() * 1000)
    scene.write("clicks", [b"click %d" % i for i in range(2000)], time=now - 2 * day)
    scene.transact("refunds", [b"read"], "commit", time=now - 3 * day)
    scene.write("refunds", [b"waiting"], time=now - day)
    scene.commit("billing", "clicks", 100)
    scene.commit("billing", "refunds", 1)
    go(page, "#/topics/refunds/groups")
    shows(page, 6, [2])
    shows(page, 7, ["1 d 0 h"])
    look(page, "topic-groups")
    go(page, "#/groups/billing/topics")
    shows(page, 3, ["1,900", 2])
    shows(page, 4, ["2 d 0 h", "1 d 0 h"])
    look(page, "group-topics")
    page.press("Reset offsets")
    fill(page, topic="clicks", to="shift", value="+1,500")
    page.press("Preview")
    page.press("Reset 1 offset")
    dialog_closes(page)
    page.press("Partitions", ".tabs")
    shows(page, 4, ["1,600", 1])
    look(page, "group-partitions")
    page.press("1", "tbody")
    see(page, "waiting", ".record")
    go(page, "#/topics/refunds/records?open=0:1")
    page.press("Open offset 2")
    see(page, "waiting", ".record")

    go(page, "#/topics/clicks")
    see(page, "click 1999")
    for unclear in "1.600", "16,00", "0,600":
        fill(page, **{"from": "offset"}, offset=unclear)
        assert page.run("return !!document.querySelector('[name=offset]:invalid')")
    fill(page, offset=" 1,998")
    page.press("Load")
    shows(page, 3, ["1,998", "1,999"])

    go(page, "#/groups/billing")
    page.press("Delete offsets", "main")
    page.press("Delete offsets", "dialog")
    shows(page, 1, ["refunds"])
    page.press("Delete group", "main")
    page.press("Delete group", "dialog")
    see(page, "No group that you may see exists.")
    go(page, "#/topics/__consumer_offsets/search?text=1600&in=value")
    see(page, "Finished.")
    page.type(".opener", ENTER)
    see(page, '"billing"', ".record")
    look(page, "decoded-offsets")


def test_the_filter_sees_bytes_headers_and_decoded_records(scene, page):
    scene.create(["binary"])
    scene.write("binary", [None] * 2, data=(
        kwire.record(0, b"customer\xff\0", struct.pack(">q", 2 ** 53 + 1)) +
        kwire.record(1, b"other", b"odd", headers=HEADERS)))
    go(page, "#/topics/binary")
    shows(page, 3, [1, 0])
    fill(page, key_as="int64")
    see(page, "9007199254740993", "tbody")
    for text, offsets in (("Customer", [0]), ("Y3Vz", []), ("72 ff", [0]), ("long=hh", [1]),
                          ("740993", [0]), (".*", []), ("", [1, 0])):
        fill(page, filter=text)
        shows(page, 3, offsets)
    page.press("1", "tbody")
    see(page, "The key cannot be decoded", ".record")
    page.press("0", "tbody")
    see(page, "9007199254740993", ".record")
    look(page, "decoded")
    fill(page, filter="72 ff")
    page.press("Search the whole topic")
    see(page, "Finished. 1 record found")


def send_again(page, offset, **fields):
    page.press(str(offset), "tbody")
    see(page, f"offset {offset}", ".record")
    page.press("Send again")
    fill(page, **fields)
    page.press("Send", "dialog")


def test_a_record_is_sent_again_exactly_and_an_aborted_one_only_on_purpose(scene, page, sh):
    scene.create(["failed", "retried"])
    write_odd_records(scene, "failed")
    scene.write("failed", [None], attributes=1, time=1700000000000,
                data=gzip.compress(kwire.record(0, b"fits only if compressed " * 50000)))
    scene.transact("failed", [b"rolled back"], "abort")
    scene.transact("failed", [b"undecided"], "open")
    go(page, "#/topics/failed")
    for offset in range(4):
        send_again(page, offset, topic="retried", keep_time=offset // 3)
        dialog_closes(page)
    assert contents(sh, "retried") == contents(sh, "failed")
    assert sh.json("consume", "retried", "-o", 3)["timestamp"] == 1700000000000
    assert column(page, 5)[:2] == ["pendingundecided", "abortedrolled back"]

    for offset, reason in (6, "may still be aborted"), (4, "was aborted"):
        send_again(page, offset, topic="retried")
        look(page, "send-again")
        page.run("document.querySelector('[name=uncommitted]:invalid').required = false")
        page.press("Send", "dialog")
        see(page, f"{reason}; nothing was sent", "dialog .error")
    page.press("Send it all the same")
    page.press("Send", "dialog")
    dialog_closes(page)
    assert sh.ok("consume", "retried", "-o", 4) == "rolled back\n"
    look(page, "aborted")
    fill(page, committed=1)
    shows(page, 3, [3, 2, 1, 0])

    page.press("0", "tbody")
    page.press("Send again")
    sh.ok("topic", "trim", "failed", "-p", 0, "--offset", 1, "--yes")
    page.press("Send", "dialog")
    see(page, "no record at this offset; nothing was sent", "dialog .error")


def test_a_copy_needs_the_rights_to_read_and_to_write(scene, sh):
    topic, literal, allow = 2, 3, 3
    for name, operation in ("readable", 3), ("writable", 4):
        scene.create([name])
        scene.write(name, [name.encode()])
        rule = acl_entry(topic, name, "User:ann", operation, allow, literal)
        scene.ask("create_acls", 1, {"creations": [rule]}, lambda r: r["results"][0])
    ann = Browser(urlsplit(scene.url).port).log_in(user="ann", password="secret")

    def copy(source, target):
        return ann.status("POST", "resend", from_topic=source, from_partition=0, from_offset=0,
                          topic=target)

    poll_until(lambda: copy("readable", "writable") == 200, 30, "the ACLs")
    assert copy("writable", "writable") == copy("readable", "readable") == 403
    sh.ok("produce", "writable", "--json", "--repartition", "--timestamp", "now", input=sh.ok(
        "consume", "readable", "-p", 0, "-o", 0, "--until-offset", 1, "--json"))  # as in --help
    assert sh.ok("consume", "writable").split() == ["writable", "readable", "readable"]


def test_an_export_has_whole_records_and_no_formulas(scene, page, sh, tmp_path):
    formulas = ["=1+1", "+A1", "-2+3", "@SUM(1)", "\t=1", " =1", "a;=1", 'a\n"=1', "\uff1d1"]
    scene.create(["saved", "restored"])
    write_odd_records(scene, "saved")
    scene.write("saved", [f.encode() for f in formulas], keys=[b"-1.5"] * len(formulas))
    scene.transact("saved", [b"rolled back"], "abort")
    go(page, "#/topics/saved")
    sh.ok("produce", "restored", "--json", input=export(page, tmp_path / "saved.json"))
    assert contents(sh, "restored") == contents(sh, "saved")

    text = export(page, tmp_path / "saved.csv").decode()
    assert text == sh.ok("consume", "saved", "--csv", "-X", "isolation.level=read_uncommitted")
    rows = list(csv.DictReader(io.StringIO(text, newline="")))
    assert rows[0]["value"] == "0x" + random.Random(1).randbytes(50000).hex()
    assert rows[0]["headers"] == "trace=0xff6131\ntrace\nlong=" + "h" * 3000
    assert [r["value_encoding"] for r in rows[:3]] == ["hex", "null", ""]
    assert [(r["key"], r["value"].replace("'", "")) for r in rows[3:-1]] == [
        ("-1.5", f) for f in formulas]
    stamp = sh.json("consume", "saved", "-n", 1)["timestamp"]
    assert round(datetime.fromisoformat(rows[0]["time"]).timestamp() * 1000) == stamp
    assert rows[-1]["transaction"] == "aborted"
    for separator in ",;\t":
        lines = csv.reader(io.StringIO(text, newline=""), delimiter=separator)
        assert {cell for line in lines for cell in line
                if cell.lstrip().startswith(tuple("=+-@\uff1d"))} <= {"-1.5"}

    scene.write("saved", ["\u202e".encode()])
    assert rb"\xe2\x80\xae" in sh.in_terminal("consume", "saved", "--csv", "--last", 1)[1]

    sh.ok("topic", "trim", "saved", "-p", 0, "--offset", 2, "--yes")
    assert export(page, tmp_path / "later" / "saved.json").count(b"\n") == len(rows) - 2
    see(page, "The file lacks 2 records", "dialog")


def test_a_search_stops_and_continues_without_a_gap(scene, page):
    scene.create(["orders"])
    orders = [{"item": "lamp", "customer": "Bert" if i % 90 else "Anna", "note": EVIL}
              for i in range(900)]
    scene.write("orders", [json.dumps(order).encode() for order in orders],
                keys=[b"order-%d" % i for i in range(900)])
    scene.write("orders", [None], data=kwire.record(0, b"paid", headers=[(b"by", b"anna")]))
    go(page, "#/topics/orders/search")
    see(page, "reads the whole topic")
    look(page, "search-empty")
    page.type("[name=text]", "lamp" + ENTER)
    see(page, "Stopped. 500 records found")
    page.press("Continue")
    see(page, "Finished. 900 records found")

    go(page, "#/topics/orders/records?filter=anna")
    page.run(GATE + "allowed = 1")
    page.press("Search the whole topic")
    see(page, "Searching … 4 records found. 3")
    look(page, "searching")
    page.press("Stop")
    see(page, "Stopped. 4 records found")
    page.run("allowed = 100")
    page.press("Continue")
    see(page, "Finished.")
    shows(page, 3, range(0, 901, 90))
    assert text_of(page, "mark") == "Anna"
    page.press("90", "tbody")
    see(page, EVIL, ".record")
    look(page, "search")
    fill(page, **{"in": "headers"})
    page.press("Search", "form")
    shows(page, 3, [900])
    page.resize(400, 800)
    look(page, "narrow-search")


@pytest.mark.long
def test_large_matches_in_several_partitions_are_exported(scene, page, sh, tmp_path):
    sh.ok("topic", "create", "scans", "-p", 3, "-c", f"message.timestamp.after.max.ms={2 ** 62}")
    scene.wait_known(["scans"])
    sh.ok("produce", "scans", "--json", input="".join(json.dumps({
        "partition": i % 3, "timestamp": 2 ** 60 + i,
        "value": "x" * 700000 + "wanted" if i < 27 or i % 101 == 0 else "other"}) + "\n"
        for i in range(600)))
    go(page, "#/topics/scans/search?text=wanted")
    see(page, "Finished. 32 records found")
    assert sorted(export(page, tmp_path / "scans.json").decode().split()) == sorted(
        sh.ok("consume", "scans", "--search", "wanted", "--json").split())


@pytest.mark.long
def test_records_with_a_schema_are_shown_found_and_exported(page, tmp_path):
    with Registry() as registry, staged(page, tmp_path, ["broker,controller"],
                                        {"console.schema.registry.url": registry.url}) as made:
        schema = registry.add({"type": "record", "name": "Order", "fields": [
            {"name": "id", "type": "long"}, {"name": "note", "type": "string"}]})
        made.create(["avro"])
        made.write("avro", [framed(schema, zigzag(2 ** 53 + 1) + sized(EVIL.encode())),
                            framed(99, b"unknown")])
        page.resize(1200, 800)
        go(page, "#/topics/avro/search?text=740993&open=0:0")
        see(page, f'"id": 9007199254740993,\n  "note": "{EVIL}"', ".record")
        see(page, "1 record could not be decoded")
        look(page, "avro")
        assert b'""id"":9007199254740993' in export(page, tmp_path / "avro.csv")
