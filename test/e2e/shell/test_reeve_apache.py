# SPDX-License-Identifier: Apache-2.0
"""`reeve` and Apache's shell: the same commands give the same output."""
import re

import pytest
import zk
from reeve_shell import OK, Marked

# Commands whose output scripts may parse. AT is the shell's own node.
SAME = [
    "create AT/a one", "create AT/a again", "create -s AT/s- x", "create -e AT/e x",
    "create AT/e/k x", "create AT/none/k x", "create -c -e AT/x", "create -t x AT/x",
    "create -t 5 -e AT/x", "create AT/acl x world:anyone:cra", "create AT/bad x digest:nohash:r",
    "get AT/a", "get AT/none", "get AT/a watch", "set AT/a two", "set -v 7 AT/a x", "set AT/none x",
    'set AT/a "two words"', "get AT/a", "set AT/a {\"k\":'v'}", "get AT/a", "set AT/a C:\\dir",
    "get AT/a", "ls AT", "ls AT/a", "ls AT/none", "ls -R AT", "ls -R AT/none", "ls AT watch",
    "stat AT/none", "delete AT/none", "delete -v 9 AT/a", "delete AT", "getAcl AT/acl",
    "getAcl AT/none", "setAcl AT/a world:anyone:ra", "getAcl AT/a", "set AT/a x",
    "setAcl AT/a digest:nohash:r", "getAllChildrenNumber AT", "getAllChildrenNumber AT/none",
    "sync AT", "whoami", "config", "reconfig -add server.5=h:1:2;3",
    "reconfig -add x -members y", "create AT/q 12345", "create AT/q/k 1", "setquota -n 10 AT/q",
    "listquota AT/q", "setquota -B 100 AT/q", "listquota AT/q", "setquota -n 5 AT/q/k",
    "setquota -n 1 AT/none", "setquota -b 2 /zookeeper/quota/x", "setquota -n 0 AT/q",
    "delquota -n AT/q", "listquota AT/q", "delquota AT/q", "delquota AT/q", "listquota AT/q",
    "removewatches AT/e", "printwatches", "deleteall AT/q", "deleteall AT/none", "ls AT/q",
]


@pytest.fixture(scope="module")
def apaches_shell(any_server):
    import apache_shell
    sh = apache_shell.Shell(any_server.port)
    yield sh
    sh.close()


def plain(lines, at):
    """Returns the common part of the output of both shells. Removes the names of reeve and the
    command at the start, the name of the error and the usage at the end, and Apache's logging
    class."""
    out = []
    for line in lines:
        line = line.replace(at, "AT")
        line = re.sub(r"^reeve: (\w+): ", "", line)
        line = re.sub(r"; usage: .*| \([A-Z]+\)($|: there is no .*)|; `connect.*", "", line)
        line = re.sub(r"^KeeperErrorCode = |^org\.apache\S+: ", "", line)
        line = re.sub(r"the num quota must be greater than zero.*",
                      "the num quota must be greater than zero", line)
        line = re.sub(r"(-t argument must be a long value).*", r"\1", line)
        out.append(line.strip())
    # Apache's create prints the name of this error twice.
    skip = ("WATCHER", "WatchedEvent", "InvalidACL for")
    return sorted(x for x in out if x and not any(word in x for word in skip))


def test_words_are_apaches(any_server, apaches_shell):
    ours = Marked(any_server.hosts, "--keep-going")
    with zk.Conn(any_server.port) as c:
        c.create("/theirs")
        # As long as the other path: quotas do not count paths, but messages have them.
        c.create("/ours00")
    different = []
    for command in SAME:
        a = plain(apaches_shell.run(command.replace("AT", "/theirs")), "/theirs")
        b = plain(ours.run(command.replace("AT", "/ours00")), "/ours00")
        if a != b:
            different.append((command, a, b))
    assert ours.quit() != OK    # many commands failed
    assert not different, "\n".join(map(str, different))


# Texts after `create PATH ` on a line, as people write values.
VALUES = [
    r'{"k":"v\\n"}', r'{"k":"v\n"}', r'{"re":"\\d+\\.\\w","q":"\"x\""}', r'{"path":"C:\\dir\\"}',
    r"""'{"k": "two words\\n"}'""", r"""'{"a": [1, 2], "b": "it\u0027s"}'""", r'"two words\\n"',
    r'"C:\dir\"', r'"C:\dir\" world:anyone:cdrwa', "C:\\dir\\", r"a\b", "\\", r"\\",
    r'\"x\"', r"\'x\'", r"'\'", r'"\"', '""', "''", '"   "', "'a  b'", '"it\'s"', "'say \"hi\"'",
    "it's", 'say"hi"', "#1", "a#b", "!x", "$HOME", "*", "~", "`x`", "a|b;c&d", "%s%n", "x ", "x\t",
    "\tx", "a=b,c:d", "{}", "[1,2]", '{"a":{"b":[1,"2",null]}}', "<a>b</a>", "żółw",
    '"zażółć gęślą 水"', "x\v", "0", "null", "https://user:pass@host/path?a=b&c=%20#d",
]


def test_values_are_apaches(any_server, apaches_shell):
    """Both shells store the same bytes for a line from a pipe."""
    ours = Marked(any_server.hosts)
    different = []
    with zk.Conn(any_server.port) as c:
        for n, value in enumerate(VALUES):
            apaches_shell.run(f"create /theirs-{n} {value}")
            ours.run(f"create /ours-{n} {value}")
            a, b = c.get(f"/theirs-{n}")[0], c.get(f"/ours-{n}")[0]
            if a != b:
                different.append((value, a, b))
    assert ours.quit() == OK
    assert not different, "\n".join(map(str, different))
