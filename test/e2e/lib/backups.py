# SPDX-License-Identifier: Apache-2.0
"""Makes and restores backups with the shell."""
import json
import os
import subprocess

import harness
import kazoo.client
import kazoo.handlers.threading

BUILD = os.path.dirname(harness.REEVE_BIN)
SHELL = os.path.join(BUILD, "reeve")


def finish(*words, code=0, stdin=None):
    done = subprocess.run([SHELL, *map(str, words)], capture_output=True, check=False, input=stdin,
                          text=True)
    assert done.returncode == code, f"{words}: {done.stdout}{done.stderr}"
    return done


def run(*words, **options):
    """All that the shell says, with its warnings. To parse a result, use output()."""
    done = finish(*words, **options)
    return done.stdout + done.stderr


def output(*words):
    """The output of a command that has no reason for a warning."""
    done = finish(*words)
    assert not done.stderr, f"{words}: {done.stderr}"
    return done.stdout


def data_of(folder, path):
    nodes = json.loads(output("snapshot", "--replay", "--json", folder))["nodes"]
    return next((node["data"] for node in nodes if node["path"] == path), None)


def kazoo_of(*servers, timeout_s=30):
    client = kazoo.client.KazooClient(",".join(server.hosts for server in servers))
    client.start(timeout_s)
    return client


def backups_of_nodes(server, to, full=()):
    """Five runs, each after the creation of a node. Returns the zxid of each."""
    client, zxids = kazoo_of(server), {}
    for number in range(1, 6):
        zxids[number] = hex(client.create(f"/{number}", include_data=True)[1].czxid)
        run("backup", *(["--full"] if number in full else []), server.data_dir, to)
    client.stop()
    client.close()
    return zxids


def restored(backups, target, *options):
    """The nodes of backups_of_nodes() that a restore brings back."""
    target.mkdir(exist_ok=True)
    run("restore", "--replace", *options, backups, target)
    assert all(path.stat().st_mode & 0o007 == 0 for path in target.glob("version-2/snapshot.*"))
    return [number for number in range(1, 6) if data_of(target, f"/{number}") is not None]
