# SPDX-License-Identifier: Apache-2.0
"""Ensembles whose members have a network each, as on separate machines: one network namespace per
member, on one bridge.

The tests can always connect to all members through the bridge. Packets between members are lost
silently, like behind a faulty switch: `drop` gives a member a wrong hardware address for another
one, in one direction, and `heal` removes it. No connection is refused or reset. A relay on one
machine cannot show that: attempts to connect that get no answer, and connections that only one side
still considers open for minutes.

Member N has the address NET.N. The name nN stands for it in a hosts file that only these processes
see (`name` lines, see Machines.names). This needs root.
"""
import atexit
import itertools
import os
import random
import shutil
import subprocess

import ensemble

NOWHERE = "02:00:00:00:00:01"


def ip(*args, netns=None):
    subprocess.run(["ip", *(["-n", netns] if netns else []), *args], check=True,
                   capture_output=True, text=True)


def why_not():
    """Returns why namespaces cannot be used here, or None."""
    if os.geteuid() != 0:
        return "network namespaces need root"
    if not shutil.which("ip"):
        return "ip (iproute2) is not installed"
    name = f"rvtry{os.getpid()}"
    done = subprocess.run(["ip", "netns", "add", name], capture_output=True, text=True, check=False)
    if done.returncode:
        return "no network namespaces: " + done.stderr.strip()
    subprocess.run(["ip", "netns", "del", name], check=False)
    return None


def make_veth(inside, outside, space):
    ip("link", "add", outside, "type", "veth", "peer", "name", inside, "netns", space)


class Network:
    """A bridge, and a namespace for each machine. A machine has a `host` on `net`."""

    def __init__(self, make_cable=None):
        self.make_cable = make_cable or make_veth
        self.spaces = []
        atexit.register(self.remove)
        self.repairs = []
        self.take_number()
        ip("addr", "add", f"{self.net}.254/24", "dev", self.bridge)
        ip("link", "set", self.bridge, "up")

    def take_number(self):
        """Creates the bridge. Its name must be new, so no other test run has the same number."""
        while True:
            self.number = random.Random().randrange(50 * 250)
            self.net = f"10.{200 + self.number // 250}.{self.number % 250}"
            self.bridge = f"rvb{self.number}"
            try:
                return ip("link", "add", self.bridge, "type", "bridge")
            except subprocess.CalledProcessError as why:
                if "File exists" not in why.stderr:
                    raise

    def make_space(self, m, number):
        m.space = f"rv{self.number}n{number}"
        inside = f"v{self.number}n{number}"
        ip("netns", "add", m.space)
        self.spaces.append(m.space)
        self.make_cable(inside, inside + "o", m.space)
        ip("link", "set", inside + "o", "master", self.bridge, "up")
        ip("link", "set", "lo", "up", netns=m.space)
        ip("addr", "add", f"{m.host}/24", "dev", inside, netns=m.space)
        ip("link", "set", inside, "up", netns=m.space)
        m.device = inside

    def drop(self, a, b, one_way=False, ports=()):
        """Drops packets from a to b, and also from b to a unless one_way is set. With `ports`,
        that hits only the connections to these ports, whichever side has opened them."""
        for x, y in [(a, b)] if one_way else [(a, b), (b, a)]:
            lost = f"{self.net}.253" if ports else y.host
            ip("neigh", "replace", lost, "lladdr", NOWHERE, "dev", x.device, "nud", "permanent",
               netns=x.space)
            if not ports:
                self.repairs.append(["-n", x.space, "neigh", "del", lost, "dev", x.device])
                continue
            ip("route", "replace", "default", "via", lost, "table", "7", netns=x.space)
            for end, port in itertools.product(("sport", "dport"), ports):
                rule = ["to", y.host, "ipproto", "tcp", end, str(port), "table", "7"]
                ip("rule", "add", *rule, netns=x.space)
                self.repairs.append(["-n", x.space, "rule", "del", *rule])

    def unplug(self, m):
        """Disconnects its cable. Nobody can connect to it, not even the tests."""
        ip("link", "set", m.device + "o", "down")
        self.repairs.append(["link", "set", m.device + "o", "up"])

    def heal(self):
        for repair in self.repairs:
            subprocess.run(["ip", *repair], capture_output=True, check=False)
        self.repairs = []

    def remove(self):
        atexit.unregister(self.remove)
        for space in self.spaces:
            subprocess.run(["ip", "netns", "del", space], capture_output=True, check=False)
        subprocess.run(["ip", "link", "del", self.bridge], capture_output=True, check=False)
        self.spaces = []


class Machines(Network, ensemble.Ensemble):
    """An ensemble whose members have a namespace each. names=True: server lines use names."""

    def __init__(self, directory, members, names=False, make_cable=None, **more):
        Network.__init__(self, make_cable)
        self.names = names
        ensemble.Ensemble.__init__(self, directory, members, **more)
        for m in self:
            self.make_space(m, m.sid)
            self.write_hosts(m)

    def add_member(self, sid, kind, role="participant", more=None):
        m = super().add_member(sid, kind, role, {"clientPortAddress": "0.0.0.0", **(more or {})})
        m.host = f"{self.net}.{sid}"
        m.space = f"rv{self.number}n{sid}"
        m.hosts_file = os.path.join(m.dir, "hosts")
        # The mount namespace gives the server its hosts file. The file stays the same when the
        # server restarts.
        m.launcher = ["ip", "netns", "exec", m.space, "sh", "-c",
                      f'mount --bind "{m.hosts_file}" /etc/hosts && exec "$@"', "sh"]
        if m.is_apache:     # a JVM caches addresses for 30 s
            m.launcher = ["env", "JAVA_TOOL_OPTIONS=-Dsun.net.inetaddr.ttl=0", *m.launcher]
        return m

    def write_hosts(self, m, moved=None):
        """moved: {sid: address} for members with another address than usual. Writes the file in
        place, because it is a bind mount."""
        lines = ["127.0.0.1 localhost"]
        lines += [f"{(moved or {}).get(o.sid, o.host)} n{o.sid}" for o in self]
        with open(m.hosts_file, "w", encoding="ascii") as f:
            f.write("\n".join(lines) + "\n")

    def address(self, m, quorum_port=None, election_port=None, role=None):
        host = f"n{m.sid}" if self.names else m.host
        client = f";0.0.0.0:{m.port}" if self.client_in_server_line else ""
        return (f"{host}:{quorum_port or m.quorum_port}:{election_port or m.election_port}"
                f":{role or m.role}{client}")

    # ---- faults

    def isolate(self, m):
        for other in self.others(m):
            self.drop(m, other)

    def move_to(self, m, address):
        """Gives a stopped member another address."""
        assert m.proc is None
        ip("addr", "del", f"{m.host}/24", "dev", m.device, netns=m.space)
        m.host = address
        ip("addr", "add", f"{m.host}/24", "dev", m.device, netns=m.space)

    def stop(self):
        self.heal()
        super().stop()

    def close(self):
        self.kill()
        self.remove()
        super().close()
