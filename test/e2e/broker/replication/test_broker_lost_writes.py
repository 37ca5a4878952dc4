# SPDX-License-Identifier: Apache-2.0
"""The connection to the coordination service ends during a write, as it does at an election."""
import contextlib
import json
import shutil

import pytest
import zk
from administer import BROKER, configure
from harness import free_port, poll_until
from way import Way


@contextlib.contextmanager
def losing(c, op, path, then=lambda: None):
    """The first such request is lost."""
    lost = []

    def names(request):
        return zk.ustr(path) in request if op == zk.MULTI else request.startswith(zk.ustr(path))

    def loses(body):
        if lost or not body[4:].startswith(zk.i32(op)) or not names(body[8:]):
            return False
        lost.append(body)
        then()
        return True

    with contextlib.closing(Way(c.service.port)) as way:
        way.loses = loses
        c.set({"zookeeper.connect": way.hosts})
        yield
    assert lost


@pytest.mark.parametrize("op, path", [
    (zk.CREATE2, "/brokers/ids"), (zk.CREATE2, "/cluster/id"), (zk.SET_DATA, "/brokers/seqid")])
def test_the_first_start_goes_on(on_service, op, path):
    c = on_service(1, {"broker.id": None}, start=False)
    with losing(c, op, path):
        c.nodes[0].start().stop()


def test_a_start_outlasts_its_session(on_service):
    c = on_service(1, {"zookeeper.session.timeout.ms": 3000,
                       "zookeeper.connection.timeout.ms": 60000}, start=False)
    (node,) = c.nodes
    with losing(c, zk.CREATE2, "/brokers/ids", then=c.service.kill):
        node.launch().wait_logged("no request was answered", 30)
        c.service.start()
        node.wait_ready().stop()


def test_an_old_copy_of_a_directory_is_still_noticed(on_service, tmp_path):
    c = on_service(1)
    (node,), path = c.nodes, "/admin/reeve_generations/1"
    node.stop()
    shutil.copytree(node.data, tmp_path / "copy")
    with losing(c, zk.MULTI, path), zk.Conn(c.service.port) as conn:
        before = int(conn.get(path)[0])
        node.start()
        poll_until(lambda: int(conn.get(path)[0]) > before, 20, node.log)
        node.kill()
        shutil.rmtree(node.data)
        shutil.move(tmp_path / "copy", node.data)
        node.start().wait_logged("is new, or an old copy")


def test_kafka_hears_of_a_setting_that_may_have_changed(on_service):
    """Its brokers read only what is announced. A second try would find nothing to write."""
    c = on_service(1, start=False)
    (node,) = c.nodes
    kafka = {"version": 4, "endpoints": [f"PLAINTEXT://127.0.0.1:{free_port()}"],
             "listener_security_protocol_map": {"PLAINTEXT": "PLAINTEXT"}}
    with losing(c, zk.CREATE2, "/config/brokers/<default>"), zk.Conn(c.service.port) as conn:
        node.start()
        conn.create("/brokers/ids/9", json.dumps(kafka).encode())
        poll_until(lambda: 9 in node.known_brokers(), 20, node.log)
        assert configure(node.port, BROKER, "", "log.retention.ms", "60000") == "REQUEST_TIMED_OUT"
        (name,) = poll_until(lambda: conn.children("/config/changes"), 20, node.log)
        assert b"brokers/<default>" in conn.get(f"/config/changes/{name}")[0]
