# SPDX-License-Identifier: Apache-2.0
"""The console's HTTP API: what it shows and changes, for whom, and when things go wrong."""
import contextlib
import json
import select
import signal
import socket
import ssl
import urllib.parse

import kwire
import pytest
from administer import acl_entry
from brokers import Broker, kcat
from certificates import Authority
from cluster import Cluster
from console_client import Browser
from harness import free_port, poll_until
from issuer import Key, key_set
from logins import PLAIN, set_password
from token_listener import serving

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
TOPIC, GROUP = 2, 3
READ, DESCRIBE = 3, 8


@pytest.fixture(scope="module")
def plain(tmp_path_factory):
    port = free_port()
    b = Broker(tmp_path_factory.mktemp("console"), console_listener=f"http://127.0.0.1:{port}",
               offsets_topic_num_partitions=1).start()
    b.browser = Browser(port).ready()
    yield b
    b.stop()


def test_topics_are_created_listed_and_changed(plain):
    page = plain.browser
    assert page.get("session")["needs_login"] is False
    for name in ("list-a", "list-B", "list-c"):
        page.post("create-topic", topic=name, partitions=2, config=["retention.ms=5000000"])
    assert page.status("POST", "create-topic", topic="list-a") == 409
    assert page.status("POST", "create-topic", topic="a b") == 400
    found = page.get("topics", filter="LIST-", skip=1, max=1)
    assert (found["total"], [t["name"] for t in found["topics"]]) == (3, ["list-a"])
    assert page.get("topics", filter="nothing") == {"topics": [], "total": 0}
    assert len(page.get("topic", topic="list-a")["topics"][0]["partitions"]) == 2
    assert page.status("GET", "topic", topic="missing") == 404
    assert page.names("topics", filter="missing") == []  # looking has not created it

    def retention():
        settings = page.get("configs", topic="list-a")["resources"][0]["settings"]
        return next(s["value"] for s in settings if s["name"] == "retention.ms")

    assert retention() == "5000000"
    assert page.status("POST", "set-config", topic="list-a", key="retention.ms", value="x") == 400
    page.post("set-config", topic="list-a", key="retention.ms")
    poll_until(lambda: retention() == "604800000")
    assert page.get("cluster")["verdict"] == "healthy"
    assert page.get("reassignments") == {"reassignments": []}
    assert page.get("links") == {"links": []}
    assert page.status("GET", "links", link="east") == 404


def test_records_are_sent_browsed_and_followed(plain):
    page = plain.browser
    page.post("create-topic", topic="records", partitions=1)
    values = ["<b>\x1b[2J\u202e", "two", "\x01" * 1000000]
    assert [page.send("records", v)["offset"] for v in values] == [0, 1, 2]
    assert page.values("records", **{"from": "oldest", "max": 2}) == values[:2]
    assert page.values("records", partition=0, offset=2, max=1, cut=0) == values[2:]
    newest = page.get("records", topic="records", max=1, cut=10)
    assert newest["records"][0]["value_size"] == 1000000
    assert page.values("records", max=1, before=newest["previous"]) == ["two"]
    following = page.begin("GET", "records", topic="records", next=newest["next"], wait_ms=10000)
    page.send("records", "live")
    assert [r["value"] for r in json.load(following.getresponse())["records"]] == ["live"]
    following.close()


def test_a_search_goes_in_steps(plain):
    page = plain.browser
    page.post("create-topic", topic="searched", partitions=3)
    values = [f"Order {i} {'.' * 200}" for i in range(20000)]
    kcat(plain, "-P", "-t", "searched", stdin="\n".join(values))
    for _ in range(10):
        page.begin("GET", "search", topic="searched", text="abandoned").close()
    found, step = [], {"next": "", "has_next": True}
    while step["has_next"]:
        step = page.get("search", topic="searched", text="order 199", max=7, next=step["next"])
        found += [r["value"] for r in step["records"]]
        assert (step["total"], step["searched"] < 20000) == (20000, step["has_next"])
    assert sorted(found) == sorted(v for v in values if "Order 199" in v)
    for wrong in ({"text": ""}, {"text": "x" * 1025}, {"in": "body"}, {"from": "newest"}):
        assert page.status("GET", "search", **{"topic": "searched", "text": "x", **wrong}) == 400


def test_a_position_of_an_earlier_topic_with_the_same_name(plain):
    plain.browser.post("create-topic", topic="again", partitions=1)
    plain.browser.send("again", "new")
    assert plain.browser.values("again", before="0:1000000000") == ["new"]


def test_a_batch_that_would_hold_up_the_broker(plain, tmp_path):
    for topic, megabytes in (("packed", 15), ("too-packed", 17)):
        plain.browser.post("create-topic", topic=topic, partitions=1)
        (tmp_path / topic).write_bytes(bytes(megabytes << 20))
        kcat(plain, "-P", "-t", topic, "-z", "zstd", "-X", "message.max.bytes=20000000",
             tmp_path / topic)
    assert plain.browser.get("records", topic="packed")["records"][0]["value_size"] == 15 << 20
    status, body = plain.browser.ask("GET", "records", topic="too-packed")
    assert status == 400 and "larger than 16 MB" in body["error"]


def test_followers_take_turns(plain):
    page = plain.browser
    page.post("create-topic", topic="followed", partitions=1)
    with contextlib.ExitStack() as stack:
        waiting = [stack.enter_context(contextlib.closing(
            page.begin("GET", "records", topic="followed", wait_ms=10000))).sock for _ in range(16)]
        assert page.values("followed", wait_ms=1) == []
        assert not select.select(waiting[:1], [], [], 0)[0]


def test_groups_have_a_lag_and_can_be_reset(plain):
    page = plain.browser
    page.post("create-topic", topic="lagging", partitions=1)
    for n in range(3):
        page.send("lagging", str(n))
    for group, offset in (("a<b>", 2), ("b", 0)):
        page.post("reset-offsets", group=group, to="listed", target=f"lagging:0:{offset}",
                  execute=1)
    assert [(g["name"], g["lag"]) for g in page.get("groups")["groups"]] == [("a<b>", 1), ("b", 3)]
    assert page.names("groups", sort="lag", max=1) == ["b"]
    assert page.post("reset-offsets", group="b", to="latest")["executed"] is False
    assert page.status("POST", "reset-offsets", group="b", to="listed", execute=1) == 400
    assert page.get("group", group="b")["groups"][0]["lag"] == 3
    assert page.status("GET", "group", group="none") == 404
    assert "is internal" in page.ask("POST", "produce", topic="__consumer_offsets",
                                     record='{"value": "v"}')[1]["error"]
    assert poll_until(lambda: page.get("lag", group="b")["samples"])[0][1] == 3


@pytest.mark.parametrize("what, parameters", [
    ("topic", {}), ("topic", {"topic": "x" * 40000}), ("topics", {"max": 0}),
    ("topics", {"skip": "1e3"}), ("configs", {"node": "0" * 40000}),
    ("records", {"topic": "t", "offset": 1 << 63}), ("produce", {"topic": "t", "record": "{"}),
    ("create-topic", {"topic": "t", "config": "=" + "x" * 40000}),
    ("reset-offsets", {"group": "g", "to": "offset"}), ("group", {"group": "g" * 40000})])
def test_wrong_parameters(plain, what, parameters):
    status, body = plain.browser.ask("POST", what, **parameters)
    assert status == 400 and body["error"]


def test_more_browsers_than_connections(plain):
    """Idle ones give way, and the operations of those that leave are cancelled."""
    page = plain.browser
    page.post("create-topic", topic="quiet")
    with contextlib.ExitStack() as stack:
        for _ in range(40):
            stack.callback(page.begin("GET", "records", topic="quiet", wait_ms=10000).close)
        for _ in range(300):
            stack.enter_context(socket.create_connection(("127.0.0.1", page.port)))
        assert "quiet" in page.names("topics")
    assert page.values("quiet", wait_ms=1) == []


def test_a_port_in_use_and_a_stop_with_operations_in_flight(plain, make_broker):
    second = make_broker(console_listener=f"http://127.0.0.1:{plain.browser.port}")
    second.wait_logged("there is no console at")
    second.stop()
    second.settings["console_listener"] = "http://127.0.0.1:0"
    url = second.start().process.stdout.readline().decode().split()[-1]
    page = Browser(urllib.parse.urlsplit(url).port).ready()
    page.post("create-topic", topic="t")
    with contextlib.closing(page.begin("GET", "records", topic="t", wait_ms=10000)) as waiting:
        page.get("lag", group="g")
        page.get("traffic")
        second.stop()
        assert waiting.getresponse().status == 503


# ---- logins


def allow(conn, user, kind, name, operation, host="*"):
    response = conn.ask("create_acls", 1, {"creations": [
        acl_entry(kind, name, f"User:{user}", operation, 3, host=host)]})
    assert response["results"][0]["error_code"] == 0


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    """Two brokers. Between them ANONYMOUS is a super user, which no browser may become."""
    with Cluster(tmp_path_factory.mktemp("secured"), ("broker,controller", "broker"), {
            "listener.security.protocol.map":
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
            "sasl.jaas.config": PLAIN + 'user_admin="admin-secret" user_bob="bob-secret";',
            "authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS;User:admin",
            "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1}) as c:
        for node in c.nodes:
            node.console = free_port()
            node.properties["listeners"] += f",USERS://127.0.0.1:{free_port()}"
            node.properties["console.listener"] = f"http://127.0.0.1:{node.console}"
        c.start().wait_brokers_known()
        c.console = c.nodes[0].console
        c.admin = Browser(c.console).ready().log_in(user="admin", password="admin-secret")
        poll_until(lambda: len(c.admin.get("cluster")["brokers"]) == 2, 20, c.logs)
        with kwire.Conn(c.nodes[0].port) as c.conn:
            yield c
        for node in reversed(c.nodes):  # the controller is needed to the end
            node.stop()
        assert not any("-secret" in node.log(0) for node in c.nodes)


def test_a_user_sees_and_changes_what_her_acls_allow(secured):
    admin, bob = secured.admin, Browser(secured.console)
    for topic in ("open", "secret"):
        admin.post("create-topic", topic=topic, partitions=2)  # one on each broker
        for partition in (0, 1):
            admin.send(topic, topic * 10000, partition=partition)  # it is sent from its file
        admin.post("reset-offsets", group=topic, topic=topic, to="earliest", execute=1)
    assert poll_until(lambda: admin.get("lag", group="secret")["samples"])
    assert bob.status("GET", "topics") == 401
    bob.log_in(user="bob", password="bob-secret")
    assert bob.names("topics") == bob.names("groups") == []
    allow(secured.conn, "bob", TOPIC, "open", READ, host="127.0.0.2")
    allow(secured.conn, "bob", GROUP, "open", DESCRIBE)
    elsewhere = Browser(secured.console, source="127.0.0.2")
    elsewhere.log_in(user="bob", password="bob-secret")
    poll_until(lambda: elsewhere.status("GET", "records", topic="open") == 200)
    assert elsewhere.values("open", cut=0) == ["open" * 10000] * 2
    assert elsewhere.names("topics") == poll_until(lambda: elsewhere.names("groups")) == ["open"]
    assert bob.status("GET", "records", topic="open") == 403
    assert bob.status("GET", "search", topic="open", text="x") == 403
    for what, parameters in [
            ("records", {"topic": "secret"}), ("topic", {"topic": "secret"}), ("traffic", {}),
            ("group", {"group": "secret"}), ("configs", {"topic": "open"}), ("reassignments", {}),
            ("links", {}), ("create-topic", {"topic": "new"}),
            ("produce", {"topic": "open", "record": '{"value": "v"}'}),
            ("set-config", {"topic": "open", "key": "retention.ms", "value": "1"}),
            ("reset-offsets", {"group": "secret", "to": "latest", "execute": 1})]:
        assert elsewhere.status("POST", what, **parameters) == 403, what
    assert admin.get("links") == {"links": []}
    assert bob.get("lag", group="secret") == {"samples": []}
    first = admin.get("lag", group="secret")["samples"][0]
    for n in range(70):
        admin.post("reset-offsets", group=f"many-{n}", to="listed", target="open:0:0", execute=1)
    allow(secured.conn, "bob", GROUP, "*", DESCRIBE)
    poll_until(lambda: len(bob.names("groups")) == 72)
    for n in range(70):
        bob.get("lag", group=f"many-{n}")
    assert admin.get("lag", group="secret")["samples"][0] == first  # he displaces only his own
    assert bob.get("group", group="secret")["groups"][0]["topics"] == []
    assert [b["disks"] for b in bob.get("cluster")["brokers"]] == [[], []]


def test_a_session_ends_with_its_password(secured):
    carol = Browser(secured.console)
    set_password(secured.conn, "carol", "carol-secret")
    poll_until(lambda: secured.conn.ask("describe_user_scram_credentials", 0,
                                        {"users": None})["results"])
    refusals = [carol.ask("POST", "login", user=user, password="wrong-secret")
                for user in ("carol", "nobody")]
    assert refusals[0] == refusals[1] and refusals[0][0] == 401
    assert carol.log_in(user="carol", password="carol-secret").get("session")["user"] == "carol"
    set_password(secured.conn, "carol", "another-secret")
    poll_until(lambda: carol.status("GET", "topics") == 401)
    carol.log_in(user="carol", password="another-secret").post("logout")
    assert carol.status("GET", "topics") == 401


def test_a_broker_that_hangs_holds_up_only_its_own_partitions(secured):
    admin, other = secured.admin, secured.nodes[1]
    admin.post("create-topic", topic="halves", partitions=2)
    partitions = admin.get("topic", topic="halves")["topics"][0]["partitions"]
    here, there = (p["partition"] for p in sorted(partitions, key=lambda p: p["leader"]))
    other.process.send_signal(signal.SIGSTOP)
    try:
        with contextlib.closing(admin.begin("GET", "records", topic="halves", partition=there)):
            assert admin.values("halves", partition=here) == []
    finally:
        other.process.send_signal(signal.SIGCONT)


def test_a_session_ends_with_the_key_of_its_token(tmp_path):
    first, second, keys, port = Key("first"), Key("second"), tmp_path / "keys", free_port()
    keys.write_text(key_set([first]))
    with serving(tmp_path, f"file://{keys}", console_listener=f"http://127.0.0.1:{port}"):
        page = Browser(port).ready()
        assert page.get("session")["logins"] == ["token"]
        for token in (second.token(), first.token(life_s=-3600), first.token(aud="other one")):
            assert page.status("POST", "login", token=token) == 401
        assert page.log_in(token=first.token()).get("session")["user"] == "alice"
        assert page.names("topics") == []
        keys.write_text(key_set([second]))
        poll_until(lambda: page.status("GET", "topics") == 401)


def test_certificates(make_broker, tmp_path):
    ca, port = Authority(tmp_path), free_port()
    b = make_broker(listeners=f"SSL://127.0.0.1:{free_port()}",
                    security_inter_broker_protocol="SSL",
                    ssl_keystore_location=ca.issue("admin", hosts=["127.0.0.1"]),
                    ssl_truststore_location=ca.trust, ssl_client_auth="requested",
                    ssl_principal_mapping_rules="RULE:^CN=(admin|guest),O=.*?$/$1/",
                    authorizer_class_name=AUTHORIZER, super_users="User:admin",
                    console_listener=f"https://127.0.0.1:{port}")

    def as_(name):
        context = ssl.create_default_context(cafile=ca.trust)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if name:
            context.load_cert_chain(ca.issue(name, hosts=["127.0.0.1"]))
        return Browser(port, context).ready()

    as_("admin").post("create-topic", topic="t")
    assert [as_(name).status("GET", "topic", topic="t")
            for name in ("admin", "guest", "stranger", None)] == [200, 403, 401, 401]
    b.stop()
