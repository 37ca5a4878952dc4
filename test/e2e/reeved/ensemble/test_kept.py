# SPDX-License-Identifier: Apache-2.0
"""Clients keep their connections through an election, with their writes and watches."""
import contextlib

import ensemble
import pytest
import zk

pytestmark = pytest.mark.reeve_only(reason="Apache closes all connections at an election")

WRITES = 400
PERSISTENT = 0
# A busy machine must not use up the time for which connections are kept.
CONFIG = {"syncLimit": 120, "maxSessionTimeout": 120000, "commitLogCount": 50}


def send_writes(conn, path, versions):
    """A write that is lost or repeated makes the next one fail."""
    for version in versions:
        conn.send(zk.SET_DATA, zk.ustr(path) + zk.buf(b"x") + zk.i32(version))


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_each_write_takes_effect_once_and_fires_each_watch(make_ensemble, fault):
    e = make_ensemble("RRRRo", config=CONFIG).start()
    old = e.wait_leader()
    with contextlib.ExitStack() as stack:
        conns = {f"/{m.sid}": stack.enter_context(ensemble.connect(m, timeout_ms=120000))
                 for m in (e if fault == "pause" else e.others(old))}
        for path, c in conns.items():
            c.create(path)
        for c in conns.values():
            c.sync()
            for path in conns:
                c.add_watch(path, PERSISTENT)
        for path, c in conns.items():
            send_writes(c, path, range(WRITES // 2))
        getattr(old, fault)()
        for path, c in conns.items():
            send_writes(c, path, range(WRITES // 2, WRITES))
        e.wait_leader(e.others(old))
        if fault == "pause":
            old.resume()
        for c in conns.values():
            assert [c.recv_reply().err for _ in range(WRITES)] == [0] * WRITES
        events = []
        for c in conns.values():
            c.sync()
            events.append(c.drain_events())
        assert len(events[0]) == WRITES * len(conns)
        assert all(seen == events[0] for seen in events)
