# SPDX-License-Identifier: Apache-2.0
"""Writes every kind of node, transaction and session that a data directory can have, and reads all
of them, to compare programs that start on the same directory.

`state_of` returns everything that clients can see of a server: each node with data, ACL and all
stat fields, and whether each session can still be renewed.
"""
import zk

SUPER = {"DigestAuthenticationProvider.superDigest": "super:lK75jTNcA+U9vtVEw5vB51mj/w4="}
# No session may expire and no node may be deleted while two servers are compared.
LONG_MS = 600000
CONFIG_NODE = "/zookeeper/config"
CONFIG = dict(SUPER, tickTime=2000, maxSessionTimeout=LONG_MS, snapCount=40, preAllocSize=64,
              enforceQuota="true", **{"znode.container.checkIntervalMs": 3600000})


def state_of(server, sessions=()):
    """Returns the whole tree as the super user sees it. Sessions (id, password) are renewed and
    their connections dropped."""
    conn = zk.Conn(server.port, timeout_ms=LONG_MS)
    assert conn.auth("digest", b"super:secret") == 0
    nodes = zk.tree(conn)
    alive = []
    for session in sessions:
        renewed = zk.Conn(server.port, handshake=False)
        if renewed.handshake(LONG_MS, *session):
            alive.append(session)
        renewed.drop()
    conn.close()
    return nodes, alive


def assert_same_state(old, new):
    """Checks that no stat of a node has changed over the restart."""
    assert old[0].keys() == new[0].keys(), f"only one has {old[0].keys() ^ new[0].keys()}"
    for path, node in old[0].items():
        assert new[0][path] == node, (path, node, new[0][path])
    assert old[1] == new[1], (old[1], new[1])


class Writer:
    """Makes every kind of node and transaction through the protocol, and keeps its sessions alive.
    `release` is the oldest release of Apache that must understand all of them."""

    def __init__(self, server, prefix, release=(3, 5)):
        self.server = server
        self.prefix = prefix
        self.has_35 = release >= (3, 5)     # containers, TTL nodes, create2, masks in ACLs
        self.sessions = []
        self.closed_sessions = []

    def session(self):
        conn = zk.Conn(self.server.port, timeout_ms=LONG_MS)
        self.sessions.append(conn.session)
        return conn

    def write(self):
        c = self.session()
        p = self.prefix
        c.auth("digest", b"user:pass")
        c.create(p, b"root of all")
        self.plain_nodes(c, p)
        self.acls(c, p)
        self.special_nodes(c, p)
        self.multis(c, p)
        self.quota(c, p)
        self.failures(c, p)
        gone = zk.Conn(self.server.port)
        gone.create(p + "/gone-with-session", flags=zk.EPHEMERAL)
        gone.close()
        self.closed_sessions.append(gone.session)
        c.set("/", b"the root has data too")
        c.drop()

    def plain_nodes(self, c, p):
        c.create(p + "/null", None)
        c.create(p + "/empty", b"")
        c.create(p + "/big", bytes(range(256)) * 400)
        c.create(p + "/Käse-中文", "ü".encode())
        for n in range(60):                 # enough transactions for several snapshots
            c.create(f"{p}/n{n:02d}", b"x" * n)
        for n in range(0, 60, 3):
            c.delete(f"{p}/n{n:02d}")
        for n in range(1, 60, 3):
            c.set(f"{p}/n{n:02d}", b"changed %d" % n)
        for _ in range(3):
            c.create(p + "/seq-", flags=zk.SEQUENTIAL)
        deep = p
        for _ in range(40):
            deep += "/d"
            c.create(deep)

    def acls(self, c, p):
        c.create(p + "/acl", acls=[(zk.READ, "world", "anyone"), (zk.ALL, "auth", "")])
        c.create(p + "/ip", acls=[(zk.ALL, "ip", "127.0.0.0/8" if self.has_35 else "127.0.0.1")])
        c.create(p + "/odd", acls=[(255, "world", "anyone")])
        c.create(p + "/closed", b"secret", acls=[(0, "world", "anyone")])
        c.set_acl(p + "/acl", [(zk.ALL, "digest", "a:b"), (zk.READ, "world", "anyone")])
        c.set_acl(p + "/ip", zk.OPEN_ACL)

    def special_nodes(self, c, p):
        c.create(p + "/eph", b"e", flags=zk.EPHEMERAL)
        c.create(p + "/eph-", b"e", flags=zk.EPHEMERAL_SEQUENTIAL)
        if not self.has_35:
            return
        c.create2(p + "/container", b"c", flags=zk.CONTAINER)
        c.create(p + "/container/k")
        c.create2(p + "/ttl", b"t", flags=zk.TTL, ttl=LONG_MS)
        c.create2(p + "/ttl-", b"t", flags=zk.TTL_SEQUENTIAL, ttl=0xFFFFFFFFFF)
        other = self.session()
        other.create(p + "/container/eph", flags=zk.EPHEMERAL)
        other.drop()

    # One multi has a create2. Reeve logs it as create, because some Apache releases up to 3.8.1
    # lose the operations after a create2 when they read a logged multi.
    def multis(self, c, p):
        since_35 = [
            (zk.CREATE2, zk.create_request(p + "/m4", b"2", flags=zk.EPHEMERAL)),
            (zk.CREATE_CONTAINER, zk.create_request(p + "/mc", flags=zk.CONTAINER)),
            (zk.CREATE_TTL, zk.create_request(p + "/mt", flags=zk.TTL, ttl=LONG_MS))]
        c.multi([(zk.CREATE, zk.create_request(p + "/m1", b"1")),
                 (zk.CREATE, zk.create_request(p + "/m2", b"2", flags=zk.EPHEMERAL)),
                 *(since_35 if self.has_35 else ()),
                 (zk.SET_DATA, zk.ustr(p + "/m1") + zk.buf(b"3") + zk.i32(0)),
                 (zk.CREATE, zk.create_request(p + "/m3")),
                 (zk.DELETE, zk.ustr(p + "/m3") + zk.i32(-1)),
                 (zk.CHECK, zk.ustr(p) + zk.i32(-1))])
        c.multi([(zk.CREATE, zk.create_request(p + "/never")),
                 (zk.CHECK, zk.ustr(p) + zk.i32(99))])
        c.multi([])

    def quota(self, c, p):
        q = "/zookeeper/quota"
        for part in p.strip("/").split("/"):
            q += "/" + part
            c.create(q, None)
        c.create(q + "/zookeeper_limits", b"count=9999,bytes=-1=;byteHardLimit=9999999")
        c.create(q + "/zookeeper_stats", b"count=0,bytes=0")
        c.create(p + "/counted", b"12345")
        c.delete(p + "/counted")

    def failures(self, c, p):
        assert c.err(zk.CREATE, zk.create_request(p)) == zk.NODEEXISTS
        assert c.err(zk.DELETE, zk.ustr(p) + zk.i32(-1)) == zk.NOTEMPTY
        assert c.err(zk.SET_DATA, zk.ustr(p + "/none") + zk.buf(b"") + zk.i32(-1)) == zk.NONODE
