# SPDX-License-Identifier: Apache-2.0
"""ClickHouse Keeper's four letter words and 64-bit xids. The long way: ClickHouse's own client."""
import json
import os
import struct
import subprocess
import sys

import harness
import kafka_env
import pytest
import zk
from harness import poll_until

pytestmark = pytest.mark.reeve_only("its servers have none of this")

CHDB_CORE = "26.11.1"
KEEPER = {"keeperOperations": "true"}


def ask(server, word):
    return harness.four_letter(server.port, word)


def table(server, word):
    return {key: int(value) for key, value in map(str.split, ask(server, word).splitlines())}


def test_the_words_of_one_server(make_server):
    server = make_server({"extendedTypesEnabled": "false",
                          "admin.rateLimiterIntervalInMS": "2000000000"})
    with zk.Conn(server.port) as conn:
        conn.create("/a")
    assert ask(server, "apiv") == "2"
    off = [name for name, on in table(server, "ftfl").items() if not on]
    assert off == ["create_ttl", "list_with_options"]
    assert ask(server, "csnp") == "3"
    poll_until(lambda: table(server, "lgif")["last_snapshot_idx"] == 3, 60, "the snapshot")
    assert list(table(server, "lgif").values()) == [3, 0, 3, 3, 3, 3]
    assert "too recent" in ask(server, "csnp")
    assert "stands alone" in ask(server, "ydld")
    assert "no recovery mode" in ask(server, "rcvr")


@pytest.mark.parametrize("config, reason", [
    ({"4lw.commands.whitelist": "srvr"}, "not in the whitelist"),
    ({"admin.snapshot.enabled": "false", "admin.maintenance.enabled": "false"}, "enabled is false"),
    ({"enforce.auth.enabled": "true", "enforce.auth.schemes": "digest"}, "must authenticate"),
    ({}, "the ACL of /")])
def test_words_that_act_are_guarded(make_server, config, reason):
    server = make_server(config)
    if not config:
        only_read = zk.i32(1) + zk.i32(1) + zk.ustr("world") + zk.ustr("anyone")
        with zk.Conn(server.port) as conn:
            assert conn.err(zk.SET_ACL, zk.ustr("/") + only_read + zk.i32(-1)) == 0
    assert reason in ask(server, "csnp")
    assert reason in ask(server, "ydld")


def yield_leadership(ensemble):
    """Returns when a later epoch has begun."""
    leader = ensemble.wait_leader()
    epoch = leader.epoch_file("currentEpoch")
    poll_until(lambda: ask(leader, "ydld") == "Sent yield leadership request to leader.", 60)
    poll_until(lambda: leader.epoch_file("currentEpoch") != epoch, 60, "an election")
    ensemble.wait_serving()


def test_long_xids_through_a_follower_and_the_words_of_members(make_ensemble):
    ensemble = make_ensemble("RRR", config={"suspicionTimeout": "0", "syncLimit": "300"})
    ensemble.start()
    leader = ensemble.wait_leader()
    follower = ensemble.others(leader)[0]
    conn = zk.Conn(follower.port, handshake=False)
    conn.send_raw(struct.pack(">ii?qiqi16x?", 45, 11, False, 0, 30000, 0, 16, True))
    assert conn.recv_frame()[:4] == zk.i32(11)
    xids = [edge + i for edge in (2**31, 2**32, 2**62) for i in range(-4, 4)]
    for xid in xids:
        conn.send_frame(struct.pack(">qi", xid, zk.CREATE) + zk.create_request(f"/{xid}"))
    for xid in xids:
        reply = conn.recv_frame()
        assert (struct.unpack(">q8xi", reply[:20]), reply[20:]) == ((xid, 0), zk.ustr(f"/{xid}"))
    conn.drop()

    assert ask(follower, "apiv") == "0"
    assert set(table(follower, "ftfl").values()) == {0}
    assert ask(leader, "rqld").startswith("Sent")
    assert "does not lead" in ask(follower, "ydld")
    assert ask(follower, "rqld").startswith("Sent")
    poll_until(lambda: follower.mode() == "leader", 60, "the follower leads")
    yield_leadership(ensemble)


# ---- ClickHouse's embedded engine ----------------------------------------------------------------

ENGINE = """
import json, sys, chdb
conn = chdb.connect(sys.argv[1])
for query in sys.stdin:
    try:
        result = str(conn.query(query, "TSV")).strip()
    except Exception as error:
        result = str(error)
    print(json.dumps(result), flush=True)
"""


@pytest.fixture
def clickhouse(tmp_path):
    """clickhouse(name, server, options) starts an engine, and returns a function for queries."""
    home = kafka_env.cache_dir() / f"chdb-core-{CHDB_CORE}"
    if not (home / "chdb").exists():
        done = subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--target", home,
                               f"chdb-core=={CHDB_CORE}"], capture_output=True, text=True,
                              check=False)
        if done.returncode:
            harness.lacking(f"cannot install chdb-core:\n{done.stderr}")
    engines = []

    def start(name, server, options=""):
        config = tmp_path / f"{name}.xml"
        config.write_text(
            "<clickhouse><keeper_map_path_prefix>/maps</keeper_map_path_prefix>"
            f"<macros><shard>s</shard><replica>{name}</replica></macros>"
            f"<zookeeper><node><host>127.0.0.1</host><port>{server.port}</port></node>"
            f"<sessions_path>/sessions/{name}</sessions_path>"  # all engines have the same UUID
            + "".join(f"<{o}>true</{o}>" for o in options.split()) + "</zookeeper></clickhouse>")
        engine = subprocess.Popen(
            [sys.executable, "-c", ENGINE, f"{tmp_path / name}?config-file={config}"], text=True,
            env={**os.environ, "PYTHONPATH": str(home)}, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE)
        engines.append(engine)

        def query(sql):
            print(sql, file=engine.stdin, flush=True)
            return json.loads(engine.stdout.readline())
        return query

    yield start
    for engine in engines:
        engine.kill()
        engine.communicate()


CREATE_MAP = "CREATE TABLE m (k UInt64, v String) ENGINE = KeeperMap('/m') PRIMARY KEY k"
SESSIONS = "SELECT value FROM system.events WHERE event = 'ZooKeeperInit'"


@pytest.mark.long
@pytest.mark.parametrize("option", ["", "use_xid_64"])
def test_a_large_keeper_map(make_server, clickhouse, option):
    server = make_server()
    query = clickhouse("a", server, option)
    assert query(CREATE_MAP) == ""
    for first in range(0, 100000, 10000):
        assert query(f"INSERT INTO m SELECT number, 'v' FROM numbers({first}, 10000)") == ""
    assert query("SELECT k FROM m WHERE k IN (7, 100000)") == "7"
    assert "Bad arguments" in query("INSERT INTO m SELECT number, 'w' FROM numbers(40000)")
    poll_until(lambda: "jute.maxbuffer" in server.stderr_text(), 60, "the warning")
    assert "exceeds limit 8388608" in query("INSERT INTO m SELECT number, 'w' FROM numbers(400000)")
    assert query("SELECT v, count() FROM m GROUP BY v SETTINGS max_threads = 1") == "v\t100000"
    assert query(SESSIONS) == "1"


@pytest.mark.long
@pytest.mark.parametrize("options", ["use_compression", "use_compression use_xid_64"])
def test_the_client_does_without_compression(make_server, clickhouse, options):
    server = make_server()
    assert clickhouse("a", server, options)(CREATE_MAP) == ""
    poll_until(lambda: "use_compression" in server.stderr_text(), 60, "the warning")


@pytest.mark.long
def test_both_sides_say_that_tracing_is_missing(make_server, clickhouse):
    server, option = make_server(), "pass_opentelemetry_tracing_context"
    query = clickhouse("a", server, option)
    assert query("SET keeper_max_retries = 0") == ""
    assert "protocol version with opentelemetry tracing" in query(CREATE_MAP)
    poll_until(lambda: option in server.stderr_text(), 60, "the warning")


def write_replica(folder):
    """The embedded engine has no DDL for Replicated databases, but it loads them."""
    database, target, view = (f"{n}1111111-1111-4111-8111-111111111111" for n in "123")
    tables = folder / "store" / database[:3] / database
    tables.mkdir(parents=True)
    (folder / "metadata").mkdir()
    (folder / "metadata" / "r.sql").write_text(
        f"ATTACH DATABASE _ UUID '{database}' ENGINE = Replicated('/r', 's', '{folder.name}')")
    (tables / "t.sql").write_text(f"ATTACH TABLE _ UUID '{target}' (a UInt8) ENGINE = Memory")
    (tables / "v.sql").write_text(
        f"ATTACH MATERIALIZED VIEW _ UUID '{view}' REFRESH EVERY 1 SECOND APPEND TO r.t (a UInt8) "
        "AS SELECT 1 AS a")


@pytest.mark.long
def test_two_replicas_share_a_refreshable_view(tmp_path, make_ensemble, clickhouse):
    ensemble = make_ensemble("RRR", config=KEEPER)
    ensemble.start()
    one, other = ensemble.others(ensemble.wait_leader())
    write_replica(tmp_path / "a")
    write_replica(tmp_path / "b")
    a, b = clickhouse("a", one), clickhouse("b", other, "use_xid_64")
    for name, active, idle in (("a", a, b), ("b", b, a), ("a", a, b)):
        assert idle("SYSTEM STOP VIEW r.v") == active("SYSTEM START VIEW r.v") == ""
        poll_until(lambda idle=idle, name=name: idle(
            "SELECT last_refresh_replica FROM system.view_refreshes") == name, 60, "a refresh", 0.2)
        yield_leadership(ensemble)
    for query in (a, b):
        assert int(query("SELECT count() FROM r.t")) > 0
        assert query(SESSIONS) == "1"
