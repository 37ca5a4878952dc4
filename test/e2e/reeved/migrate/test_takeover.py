# SPDX-License-Identifier: Apache-2.0
"""Releases of Apache's server and Reeve use one data directory in turn.

Apache writes every kind of node, transaction and session. Reeve takes over the directory and writes
more, and then the same Apache release takes it over again. Clients must see no difference. `make
test` runs the oldest and the newest release, and `make releases` runs every one.
"""
import pathlib

import harness
import pytest
import zk
from writer import CONFIG, CONFIG_NODE, Writer, assert_same_state, state_of

# Settings that change the bytes of a log or a snapshot, and the first releases with them.
SETTINGS = {
    "defaults": ((3, 4), {}),
    "no-paths": ((3, 6), {"closeSessionTxn.enabled": "false"}),
    "no-digest-gz": ((3, 6), {"digest.enabled": "false", "snapshot.compression.method": "gz"}),
    "old-forms-snappy": ((3, 6), {"digest.enabled": "false", "closeSessionTxn.enabled": "false",
                                  "snapshot.compression.method": "snappy"}),
    "no-last-zxid": ((3, 9), {"serializeLastProcessedZxid.enabled": "false"}),
}
SHORT = [("3.4.14", "defaults"), ("3.9.6", "no-paths"), ("3.9.6", "no-digest-gz")]


def cases():
    if not harness.ONLY_RELEASE:
        return SHORT
    return [(harness.ONLY_RELEASE, name) for name, (since, _) in SETTINGS.items()
            if harness.release_of("apache") >= since]


def take_over(make_server, old, kind, config, kill):
    """Stops one server and starts another kind on the same directory."""
    if kill:
        old.kill()
    else:
        old.stop()
    new = make_server(config, kind=kind, start=False)
    new.data_dir = old.data_dir
    return new.start()


def check_digests(server):
    if server.release and server.release < (3, 6):
        return
    assert "digest mismatch" not in server.stderr_text().lower()
    assert float(server.mntr()["zk_digest_mismatches_count"]) == 0


def compare(apache, before, after):
    """Before 3.5 the configuration node exists only if it came with a snapshot."""
    if apache.release < (3, 5):
        for nodes, _ in (before, after):
            nodes.pop(CONFIG_NODE, None)
            del nodes["/zookeeper"]
    assert_same_state(before, after)


@pytest.mark.parametrize(("release", "settings"), cases())
@pytest.mark.parametrize("kill", [False, True] if harness.ONLY_RELEASE else [True])
def test_there_and_back(make_server, release, settings, kill):
    """After a kill Reeve runs without these settings, as if they had been properties of the JVM."""
    kind = "apache:" + release
    config = {**CONFIG, **SETTINGS[settings][1]}
    apache = make_server(config, kind=kind)
    first = Writer(apache, "/by-apache", apache.release)
    first.write()
    if apache.release < (3, 6) or "closeSessionTxn.enabled" in config:
        # If a session ends during a snapshot and its record has no paths, Apache's files lose the
        # pzxid of the ephemeral's parent (ZOOKEEPER-3145). Another child sets it again.
        with zk.Conn(apache.port) as c:
            c.create("/by-apache/last")
    before = state_of(apache, first.sessions + first.closed_sessions)
    assert before[1] == first.sessions
    assert len(apache.snapshot_files()) >= 2, "the test wants snapshots and logs"

    tested = take_over(make_server, apache, harness.KIND, CONFIG if kill else config, kill)
    compare(apache, before, state_of(tested, first.sessions + first.closed_sessions))
    check_digests(tested)
    second = Writer(tested, "/by-tested", apache.release)
    second.write()
    sessions = first.sessions + second.sessions
    before = state_of(tested, sessions)
    assert before[1] == sessions
    zxid = int(tested.srvr()["Zxid"], 16)
    # Leave a snapshot of Reeve as the newest, so that Apache reads it. The server purges, too.
    for path in tested.snapshot_files()[:-1]:
        pathlib.Path(path).unlink(missing_ok=True)

    apache = take_over(make_server, tested, kind, config, kill)
    compare(apache, before, state_of(apache, sessions))
    assert int(apache.srvr()["Zxid"], 16) > zxid
    check_digests(apache)
    with zk.Conn(apache.port) as c:
        c.create("/by-tested/and-on")
        assert c.create("/by-tested/seq-", flags=zk.SEQUENTIAL)[-10:] > "0000000060"


@pytest.mark.omitif(harness.release_of("apache:3.9.6") < (3, 6), reason="has no digests")
def test_a_session_closed_in_a_small_tree(make_server):
    """Reeve can read the end of a session whose record has only a digest. While the tree is small,
    that has 32 bits."""
    apache = make_server({**CONFIG, **SETTINGS["no-paths"][1]}, kind="apache:3.9.6")
    with zk.Conn(apache.port) as c:
        c.create("/e", flags=zk.EPHEMERAL)
    before = state_of(apache)
    tested = take_over(make_server, apache, harness.KIND, CONFIG, kill=True)
    assert_same_state(before, state_of(tested))
    check_digests(tested)
