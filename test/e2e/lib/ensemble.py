# SPDX-License-Identifier: Apache-2.0
"""Ensembles of real servers, in which each member is Reeve or Apache, and faults for them.

Ensemble(directory, "RAR") has three members with the sids 1, 2, 3. The letters are their programs:
R for Reeve and A for Apache. An "o" after a letter makes an observer ("RAAo").
apache="apache:3.9.6" is the release of each A. With REEVE_E2E_SERVER=apache every R is also an A,
so the same test shows what Apache does.

A member keeps its data, its ports and its zoo.cfg when it restarts or changes its program
(`Member.become`): one zoo.cfg works for both. With relays=True the members connect to each other
through relay.py, and `cut`, `hold`, `slow` and `heal` break and repair the network between them.

tickTime is only 500 ms, so that sessions expire and silent members are noticed during a test. The
limits are wide enough for three JVMs that start on two processors.
"""
import contextlib
import itertools
import os
import re
import select
import shutil
import signal
import time

import harness
import relay
import zk

CONFIG = {
    "tickTime": 500,
    "initLimit": 20,
    "syncLimit": 8,
    "maxClientCnxns": 0,
    "maxSessionTimeout": 60000,
    "snapCount": 100000,
    "preAllocSize": 64,
    "DigestAuthenticationProvider.superDigest": "super:lK75jTNcA+U9vtVEw5vB51mj/w4=",
}
SUPER = b"super:secret"
ELECTION_TIMEOUT_S = 30
CONFIG_NODE = "/zookeeper/config"

# The partner in storms that compare trees at the end. A follower of 3.8 whose disk lags when its
# leader dies gets a gap in its log, also among Apache's own servers.
STORM_APACHE = "apache:3.9.6"


def kind_of(letter, apache="apache"):
    return apache if letter == "A" or harness.KIND == "apache" else "reeve"


def parse_members(text, apache="apache"):
    """Parses "RAAo" to [(program, role)...]."""
    found = re.findall(r"([RA])(o?)", text)
    assert "".join(a + b for a, b in found) == text, text
    return [(kind_of(letter, apache), "observer" if o else "participant") for letter, o in found]


class Member(harness.Server):
    """One server of an ensemble. `sid` and `role` are those of its own zoo.cfg."""

    def __init__(self, kind, directory, sid, role, config):
        super().__init__(kind, directory, config)
        self.sid = sid
        self.role = role
        self.quorum_port = harness.free_port()
        self.election_port = harness.free_port()
        self.config_lines = []      # server.N lines and others that are not plain keys of `config`
        self.stopped = False        # by SIGSTOP
        # The file keeps its path over all restarts, because reconfigurations write files beside it.
        self.cfg_path = os.path.join(self.dir, "zoo.cfg")

    def __repr__(self):
        return f"{self.kind}{self.sid}"

    def write_config(self):
        """Writes zoo.cfg once. With reconfiguration, the server changes the file later."""
        if not os.path.exists(self.cfg_path):
            lines = dict(self.config)
            lines.setdefault("dataDir", self.data_dir)
            if lines.get("clientPort", self.port) is not None:
                lines.setdefault("clientPort", self.port)
            text = [f"{k}={v}" for k, v in lines.items() if v is not None] + self.config_lines
            with open(self.cfg_path, "w", encoding="utf-8") as f:
                f.write("\n".join(text) + "\n")
        self.write_myid()
        return self.cfg_path

    def write_myid(self):
        os.makedirs(self.data_dir, exist_ok=True)
        with open(os.path.join(self.data_dir, "myid"), "w", encoding="utf-8") as f:
            f.write(f"{self.sid}\n")

    def start(self, wait=False, **more):
        self.stopped = False
        return super().start(wait, **more)

    def become(self, kind):
        """Runs another program on the same files from the next start on."""
        assert self.proc is None
        self.kind = kind

    def wipe(self):
        """Empties the data directory except for myid."""
        assert self.proc is None
        shutil.rmtree(self.data_dir)
        self.write_myid()

    def pause(self):
        harness.freeze(self.pid)
        self.stopped = True

    def resume(self):
        os.kill(self.pid, signal.SIGCONT)
        self.stopped = False

    def kill(self):
        super().kill()
        self.stopped = False

    def up(self):
        return self.alive() and not self.stopped

    def mode(self):
        """Returns leader, follower, observer, read-only, standalone, or None if it does not
        serve."""
        if not self.up():
            return None
        try:
            text = harness.four_letter(self.port, "srvr", timeout_s=10, host=self.host)
        except OSError:
            return None
        m = re.search(r"^Mode: (\S+)", text, re.M)
        return m.group(1) if m else None

    def zxid(self):
        """Returns the last applied zxid from srvr, or None if it does not serve."""
        text = self.srvr().get("Zxid")
        return int(text, 16) if text else None

    def epoch_file(self, name):
        with open(os.path.join(self.version_dir, name), encoding="ascii") as f:
            return int(f.read().strip())

    def logged(self, data):
        """Returns whether its logs have these bytes."""
        for path in self.log_files():
            with open(path, "rb") as f:
                if data in f.read():
                    return True
        return False

    def digest_mismatches(self):
        return int(float(self.mntr().get("zk_digest_mismatches_count", "0")))

    def digests(self):
        """Returns {zxid: digest} from the command hash."""
        text = harness.four_letter(self.port, "hash")
        return {int(z, 16): d for z, d in re.findall(r"^([0-9a-f]+): (\S+)$", text, re.M)}


class Ensemble:
    def __init__(self, directory, members="RRR", config=None, relays=False, per_member=None,
                 client_in_server_line=False, own_hosts=False, apache="apache"):
        """per_member: {sid: {key: value}}, which replaces values of config; None removes the key.
        own_hosts: member N has the address 127.0.0.N for the others, so that all can open the same
        port."""
        self.dir = str(directory)
        self.config = dict(CONFIG)
        self.config.update(config or {})
        self.client_in_server_line = client_in_server_line
        self.own_hosts = own_hosts
        self.members = {}
        self.relay = None
        self.relay_ports = {}
        for sid, (kind, role) in enumerate(parse_members(members, apache), 1):
            self.add_member(sid, kind, role, (per_member or {}).get(sid))
        if relays:
            self.make_relays()
        for m in self:
            self.give_lines(m)

    def add_member(self, sid, kind, role="participant", more=None):
        """Adds a member. The others know it only if this is called before their files are
        written."""
        config = dict(self.config)
        if role == "observer":
            config["peerType"] = "observer"
        if self.client_in_server_line:
            config.update({"clientPort": None, "clientPortAddress": None})
        config.update(more or {})
        m = Member(kind, os.path.join(self.dir, f"s{sid}"), sid, role, config)
        self.members[sid] = m
        return m

    def give_lines(self, member, known=None):
        """Sets the server lines in a member's zoo.cfg: of all members, or of the sids in
        `known`."""
        member.config_lines = [self.server_line(member, other) for other in self
                               if known is None or other.sid in known]

    def server_line(self, of, other):
        """Returns the line for `other` in the file of member `of`."""
        ports = (self.relay_ports.get((of.sid, other.sid, "quorum"), other.quorum_port),
                 self.relay_ports.get((of.sid, other.sid, "election"), other.election_port))
        return f"server.{other.sid}=" + self.address(other, *ports)

    def address(self, m, quorum_port=None, election_port=None, role=None):
        """Returns host:port:port:role[;host:port] as configurations write it."""
        client = f";127.0.0.1:{m.port}" if self.client_in_server_line else ""
        host = f"127.0.0.{m.sid}" if self.own_hosts else "127.0.0.1"
        return (f"{host}:{quorum_port or m.quorum_port}:{election_port or m.election_port}"
                f":{role or m.role}{client}")

    def make_relays(self):
        pairs = []
        for a, b in itertools.permutations(self, 2):
            for kind, target in (("quorum", b.quorum_port), ("election", b.election_port)):
                port = harness.free_port()
                self.relay_ports[a.sid, b.sid, kind] = port
                pairs.append((a.sid, b.sid, kind, port, target))
        self.relay = relay.Relay(pairs)

    def __iter__(self):
        return iter(list(self.members.values()))

    def __getitem__(self, sid):
        return self.members[sid]

    @property
    def servers(self):
        """The servers whose last log lines are in the report of a failed test."""
        return list(self)

    @property
    def voters(self):
        return [m for m in self if m.role == "participant"]

    def others(self, *members):
        return [m for m in self if m not in members]

    # ---- start and stop

    def start(self, leader=None, wait=True):
        """Starts all members. `leader` (a sid, not the lowest of the voters) becomes the leader."""
        if leader is not None:
            self.elect(leader)
        for m in self:
            if m.proc is None:
                m.start()
        if wait:
            self.wait_serving()
            assert leader is None or self[leader].mode() == "leader"
        return self

    def elect(self, sid):
        """Starts just enough voters for a quorum, none with a sid above `sid`. With equal histories
        the largest sid wins the election."""
        need = len(self.voters) // 2 + 1
        below = [m for m in self.voters if m.sid < sid and m.proc is None]
        first = [self[sid], *below[-(need - 1):]] if need > 1 else [self[sid]]
        assert len(first) == need, "not enough smaller sids"
        may_differ = any(m.log_files() for m in first)
        for m in first:
            m.start()
        self.wait_serving(first)
        if may_differ and self.wait_leader() is not self[sid]:
            # Another one had logged more when they were killed. Now their histories are equal.
            for m in first:
                m.kill()
            for m in first:
                m.start()
            self.wait_serving(first)

    def stop(self):
        """Sends SIGTERM to all members, the leader last, so that no election starts in between."""
        self.network("open")
        leader = self.leader()
        for m in [m for m in self if m is not leader] + ([leader] if leader else []):
            if m.proc is not None:
                if m.stopped:
                    m.resume()
                m.stop()

    def kill(self):
        for m in self:
            m.kill()

    def close(self):
        self.kill()
        if self.relay:
            self.relay.close()
            self.relay = None

    # ---- the network between members; arguments are members or sids

    def network(self, mode, a=None, b=None, one_way=False, delay_s=0.0):
        """Sets both directions between a and b (None: all members). one_way: only from a to b."""
        if self.relay is None:
            return
        first = [self.sid_of(a)] if a is not None else list(self.members)
        second = [self.sid_of(b)] if b is not None else list(self.members)
        for x, y in itertools.product(first, second):
            if x != y:
                self.relay.set(x, y, mode, delay_s)
                if not one_way:
                    self.relay.set(y, x, mode, delay_s)

    @staticmethod
    def sid_of(member):
        return getattr(member, "sid", member)

    def heal(self):
        self.network("open")

    # -- waiting

    def leader(self):
        """Returns the member that reports to be the leader, or None."""
        leaders = [m for m in self if m.mode() == "leader"]
        return leaders[0] if len(leaders) == 1 else None

    def wait_leader(self, among=None, timeout_s=ELECTION_TIMEOUT_S):
        """Waits for exactly one leader (among these members) and returns it."""
        return harness.poll_until(
            lambda: (lambda m: m if m and (among is None or m in among) else None)(self.leader()),
            timeout_s, lambda: "a leader\n" + self.words(), every_s=0.05)

    def wait_serving(self, members=None, timeout_s=ELECTION_TIMEOUT_S):
        """Waits until these members (default: all that run) serve in a role of their ensemble."""
        members = list(members) if members is not None else [m for m in self if m.up()]

        def serving():
            for m in members:
                if not m.alive():
                    raise AssertionError(f"{m} exited with {m.proc and m.proc.poll()}\n"
                                         + m.stderr_tail())
            return all(m.mode() in ("leader", "follower", "observer") for m in members)

        harness.poll_until(serving, timeout_s, lambda: f"{members} serve\n" + self.words(),
                           every_s=0.05)

    def words(self):
        """Returns the mode of each member and the last lines of its log."""
        return "\n".join(f"{m}: {m.mode()}\n{m.stderr_tail(12)}" for m in self)

    # ---- data

    def wait_equal(self, members=None, timeout_s=20):
        """Waits until these members have applied the same zxid, then compares their trees."""
        members = list(members) if members is not None else [m for m in self if m.up()]
        with connect(members[0]):
            # A transaction, because before the first one of an epoch a learner still reports the
            # old zxid.
            pass

        def same_zxid():
            zxids = {m.zxid() for m in members}
            return len(zxids) == 1 and None not in zxids

        wait_for(same_zxid, timeout_s,
                 lambda: f"equal zxids: {[(m, m.zxid()) for m in members]}")
        trees = {m: self.tree(m) for m in members}
        first = members[0]
        for m in members[1:]:
            compare_trees(trees[first], trees[m], f"{first} and {m}")
        return trees[first]

    def tree(self, member):
        with connect(member, timeout_ms=20000) as c:
            assert c.auth("digest", SUPER) == 0
            c.sync()
            tree = dump(c)
        # This node differs between servers: its times always do, and its addresses do with relays.
        data, stat, acl = tree.pop(CONFIG_NODE)
        if any(m.release for m in self):  # on Java 21 Apache's own servers differ in the order
            data = b"\n".join(sorted(data.splitlines()))
        if self.relay is None:
            tree[CONFIG_NODE] = (data, stat.mzxid, acl)
        return tree

    def check_digests(self, since=None):
        """Checks that the digests of two members for the same zxid are equal. Returns their number.

        since: {member: (zxid, mismatches)} for members whose digests count only after that state.
        Apache has digests since 3.6. Does not work with relays, because /zookeeper/config then
        differs and is part of Apache's digests."""
        assert self.relay is None
        since = dict.fromkeys(self, (0, 0)) | (since or {})
        kept = [{z: d for z, d in m.digests().items() if z > since[m][0]}
                for m in self if m.mode() and not (m.release and m.release < (3, 6))]
        compared = 0
        for a, b in itertools.combinations(kept, 2):
            for z in a.keys() & b.keys():
                assert a[z] == b[z], f"tree digests at zxid {z:#x} differ"
                compared += 1
        assert compared > 0 or len(kept) < 2
        for m in self:
            if m.mode():
                wrong = m.digest_mismatches() - since[m][1]
                assert wrong == 0, f"{m} saw {wrong} wrong digests under {self.leader()}"
        return compared


class Client(zk.Conn):
    """Sends pings while it waits for an answer, as every library does. An Apache member needs them:
    the thread of its commit stage can miss the wakeup for a fast answer of the leader. It then
    sleeps until the next request of any client (CommitProcessor.run of 3.8)."""
    unasked = 0

    def recv_reply(self, timeout_s=None):
        while True:
            if not self.pending and not select.select([self.sock], [], [], 1.0)[0]:
                self.send(zk.PING, xid=-2)
                self.unasked += 1
            reply = super().recv_reply(timeout_s)
            if reply.xid == -2 and self.unasked:
                self.unasked -= 1
                continue
            return reply

    def call(self, op, body=b"", xid=None):
        """Also reads the answers to its pings, which `quiet` and `next_event` do not expect."""
        reply = super().call(op, body, xid)
        with contextlib.suppress(zk.Closed):    # the next read reports it
            while self.unasked:
                assert super().recv_reply().xid == -2
                self.unasked -= 1
        return reply


def connect(member, timeout_ms=30000, **more):
    """Opens a session at a member. At the end of an election it may need a second attempt."""
    def attempt():
        try:
            return Client(member.port, host=member.host, timeout_ms=timeout_ms, **more)
        except (zk.Closed, ConnectionError):
            return None
    return harness.poll_until(attempt, 15, f"a session at {member}", every_s=0.05)


def dump(conn, batch=200):
    """Returns {path: (data, stat, acl)} of the whole tree, read in batches."""
    out = {}
    level = ["/"]
    while level:
        below = []
        for start in range(0, len(level), batch):
            part = level[start:start + batch]
            for path in part:
                conn.send(zk.GET_DATA, zk.ustr(path) + zk.boolean(False))
                conn.send(zk.GET_ACL, zk.ustr(path))
                conn.send(zk.GET_CHILDREN, zk.ustr(path) + zk.boolean(False))
            for path in part:
                data, acl, children = (conn.recv_reply() for _ in range(3))
                assert (data.err, acl.err, children.err) == (0, 0, 0), (path, data.err)
                r = zk.Reader(data.body)
                value, stat = r.buf(), r.stat()
                out[path] = (value, stat, zk.Reader(acl.body).acl())
                r = zk.Reader(children.body)
                below += [path.rstrip("/") + "/" + name for name in sorted(r.vec(r.ustr))]
        level = below
    return out


def clear(member, batch=500):
    """Deletes every node except /zookeeper."""
    with connect(member, timeout_ms=20000) as c:
        assert c.auth("digest", SUPER) == 0
        c.sync()
        paths = [p for p in dump(c) if p != "/" and not p.startswith("/zookeeper")]
        paths.sort(key=lambda p: -p.count("/"))
        for start in range(0, len(paths), batch):
            for path in paths[start:start + batch]:
                c.send(zk.DELETE, zk.ustr(path) + zk.i32(-1))
            for path in paths[start:start + batch]:
                assert c.recv_reply().err in (0, zk.NONODE), path


def compare_trees(a, b, who):
    if a == b:
        return
    lines = [f"{who} differ:"]
    for path in sorted(a.keys() | b.keys()):
        if a.get(path) != b.get(path):
            lines.append(f"  {path}\n    {a.get(path)}\n    {b.get(path)}")
    raise AssertionError("\n".join(lines[:20]))


def wait_for(check, timeout_s=10, what="condition"):
    """Like poll_until, for checks that ask servers which may be down for a moment."""
    def attempt():
        try:
            return check()
        except (OSError, zk.Closed, TimeoutError, zk.ServerError):
            return None
    return harness.poll_until(attempt, timeout_s, what, every_s=0.05)


def now():
    return time.monotonic()
