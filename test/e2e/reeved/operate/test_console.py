# SPDX-License-Identifier: Apache-2.0
"""The web console: what its pages may ask for, and the pages in a real browser."""
import json

import browser
import harness
import pytest
import zk
from admin_client import SETTINGS, Admin

CONSOLE = {"X-Reeve-Console": "1"}


@pytest.fixture(scope="module")
def console(tmp_path_factory):
    config = {**SETTINGS, "admin.serverPort": harness.free_port()}
    server = harness.Server("reeve", tmp_path_factory.mktemp("console"), config)
    server.start()
    admin = Admin(server)
    admin.server = server
    yield admin
    server.stop()


def ask(console, what, **headers):
    return console.get(f"/console/api/{what}", {k.replace("_", "-"): v for k, v in headers.items()})


def change(console, what, body=b"", **headers):
    headers = {**CONSOLE, **{k.replace("_", "-"): v for k, v in headers.items()}}
    return console.get(f"/console/api/{what}", headers, "POST", body)


def test_changes_are_those_of_a_client(console):
    user = {"Authorization": "digest ann:secret"}
    assert change(console, "create?path=/c", b"1")[0] == 200
    assert change(console, "create?path=/c")[::2] == (409, b"NODEEXISTS")
    own = "create?path=/c/own-&sequential=1&acl=auth::cdrwa"
    status, _, made = change(console, own, b"2", **user)
    path = json.loads(made)["path"]
    assert status == 200 and path == "/c/own-0000000000"
    assert change(console, f"set?path={path}", b"3")[::2] == (403, b"NOAUTH")
    assert ask(console, f"data?path={path}")[::2] == (403, b"NOAUTH")
    assert change(console, f"set?path={path}&version=7", b"3", **user)[::2] == (409, b"BADVERSION")
    assert change(console, f"set?path={path}&version=0", b"\0\xff3", **user)[0] == 200
    assert ask(console, f"data?path={path}", **user)[::2] == (200, b"\0\xff3")
    node = json.loads(ask(console, f"node?path={path}", **user)[2])
    assert node["stat"]["version"] == 1 and node["acl"][0].startswith("digest:ann:")
    assert change(console, "delete?path=/c")[::2] == (409, b"NOTEMPTY")
    assert change(console, f"acl?path={path}&acl=world:anyone:r", **user)[0] == 200
    assert ask(console, f"data?path={path}")[0] == 200
    assert change(console, f"delete?path={path}")[0] == 200
    assert change(console, "delete?path=/c")[0] == 200
    assert ask(console, "node?path=/c")[::2] == (404, b"NONODE")
    assert change(console, "create?path=nonsense")[::2] == (409, b"BADARGUMENTS")
    harness.poll_until(lambda: console.server.mntr()["zk_global_sessions"] == "0",
                       what="no session is left")


def test_enforced_schemes_hold_for_the_console(make_server):
    server = make_server({**SETTINGS, "admin.serverPort": harness.free_port(),
                          "enforce.auth.enabled": "true", "enforce.auth.schemes": "digest"})
    console, user = Admin(server), {"Authorization": "digest ann:secret"}
    assert change(console, "create?path=/open", b"1", **user)[0] == 200
    assert ask(console, "data?path=/open", **user)[::2] == (200, b"1")
    for status, _, text in (ask(console, "data?path=/open"), ask(console, "node?path=/"),
                            change(console, "delete?path=/open")):
        assert status == 403 and b"enforce.auth" in text


def test_foreign_pages_change_nothing(console):
    make = "create?path=/foreign"
    assert console.get(f"/console/api/{make}", {}, "POST", b"")[0] == 403  # as a form would
    assert change(console, make, Origin="http://evil.example.com")[0] == 403
    assert change(console, make, Sec_Fetch_Site="cross-site")[0] == 403
    assert change(console, make, Host="evil.example.com")[0] == 421
    assert console.get(f"/console/api/{make}", {}, "OPTIONS")[0] == 405
    assert ask(console, make)[0] == 400  # a GET
    assert ask(console, "node?path=/foreign")[0] == 404
    fields = console.get("/console")[1]
    assert "default-src 'none'" in fields["Content-Security-Policy"]
    assert console.get("/")[1]["Location"] == "/console"


@pytest.fixture
def page(console, tmp_path):
    why = browser.missing()
    if why:
        harness.lacking(why)
    b = browser.Browser(tmp_path / "profile")
    b.open(f"http://127.0.0.1:{console.port}/")
    yield b
    b.close()


def test_in_a_browser(console, page):
    """Stored names and data are shown as text, and data can be changed."""
    name = "<img src=x onerror=document.title='evil'>"
    with zk.Conn(console.server.port) as c:
        c.create("/page", b"")
        c.create(f"/page/{name}", b"<script>document.title='evil'</script>\x1b[31m")
        c.create("/page/gpj.\u202eexe", bytes(range(256)))
    page.wait("document.querySelector('#facts dd')?.textContent")
    assert "Reeve" in page.run("return document.title")
    assert page.run("return document.querySelectorAll('.plot canvas').length") == 6
    page.run("location.hash = '#/data/page/' + encodeURIComponent(arguments[0])", name)
    shown = page.wait("document.querySelector('#node pre')?.textContent")
    assert shown == "<script>document.title='evil'</script>U+001B[31m"
    assert page.wait("document.querySelector('[aria-selected] bdi')?.textContent") == name
    assert "gpj.U+202Eexe" in page.run("return document.querySelector('#tree').textContent")
    page.run("location.hash = '#/data/page/gpj.%E2%80%AEexe'")
    page.wait("document.querySelector('#node pre.hex')?.textContent.startsWith('000000  00 01')")

    page.run("location.hash = '#/data/page'")
    page.wait("document.querySelector('#node h3')?.textContent === 'Data: empty'")
    page.press("Edit", "#node")
    page.run("document.querySelector('#dialog textarea').value = 'from the page'")
    page.press("Save", "#dialog")
    page.wait("document.querySelector('#node pre')?.textContent === 'from the page'")
    with zk.Conn(console.server.port) as c:
        assert c.get("/page")[0] == b"from the page"
        c.set("/page", b"from a client")
    page.wait("document.querySelector('#node pre')?.textContent === 'from a client'")

    page.run("document.querySelector('[data-view=connections]').click()")
    with zk.Conn(console.server.port):
        page.wait("document.querySelector('#connections tbody td')")
    assert "Reeve" in page.run("return document.title")
    assert page.log() == []


def test_long_names_and_times_keep_to_one_line(console, page):
    name = "long-" * 120
    with zk.Conn(console.server.port) as c:
        c.create(f"/{name}", b"")
    page.run("location.hash = '#/data/' + arguments[0]", name)
    page.wait("document.querySelector('#node time')")
    assert page.run("return document.querySelector('#node time').getClientRects().length") == 1
    row = "document.querySelector('[aria-selected=true] > .row')"
    assert page.wait(f"{row}?.title") == name
    assert page.run(f"return {row}.offsetHeight") < 30
    assert page.run("return document.documentElement.scrollWidth <= window.innerWidth")
    page.run("location.hash = '#/data/' + arguments[0]", name * 50)
    page.wait("document.querySelector('#node .error')?.textContent.includes('too long')")
    assert page.run("return document.querySelector('#node h2').textContent.length") < 100


def test_many_children_and_much_data_are_shown_in_parts(console, page):
    with zk.Conn(console.server.port) as c:
        c.create("/many", b"some words \x1b" * 83000)
        c.create("/exact", b'{"id":9007199254740993,"id":[]}')
        for first in range(0, 10000, 1000):
            c.multi([(zk.CREATE, zk.create_request(f"/many/{first + i}")) for i in range(1000)])
    page.run("location.hash = '#/data/many'")
    children = "document.querySelectorAll('[aria-selected=true] [role=treeitem]').length"
    for n in (1000, 4000):
        page.wait(f"{children} === {n}")
        page.press("Show more", "#tree")
    page.wait(f"{children} === 10000 && !document.querySelector('#tree .more')")
    page.wait("document.querySelector('#node pre')")
    shown = "document.querySelector('#node pre').textContent.length"
    assert page.run(f"return {shown}") < 100000
    assert page.run("return document.querySelectorAll('#node *').length") < 3000
    page.press("Show more", "#node")
    assert page.run(f"return {shown}") > 100000
    page.run("location.hash = '#/data/exact'")
    page.wait("document.querySelector('#node .json-key')")
    assert page.run("return document.querySelector('#node pre').textContent") == \
        '{\n  "id": 9007199254740993,\n  "id": []\n}'
