# SPDX-License-Identifier: Apache-2.0
"""What the tests of the client library and its recipes share: C programs linked to libreeve, Java
programs that use Curator's classes, a server of each kind, and clients of kazoo."""
import contextlib
import os
import subprocess
from pathlib import Path

from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError

import harness
import kafka_env

# `make lib` puts the library beside the server, or above it (build/san/reeved).
BESIDE = os.path.dirname(harness.REEVE_BIN)
LIB = next((d for d in (BESIDE, os.path.dirname(BESIDE))
            if os.path.exists(os.path.join(d, "libreeve.a"))), os.path.join(harness.REPO, "build"))
PAIR = [harness.KIND] if harness.KIND == "apache" else ["reeve", "apache"]
WAIT_S = 90

# The jars that Curator's recipes need, and the Debian packages that contain them.
CURATOR_JARS = {"curator-recipes.jar": "libcurator-recipes-java",
                "curator-framework.jar": "libcurator-framework-java",
                "curator-client.jar": "libcurator-client-java",
                "guava.jar": "libguava-java",
                "zookeeper.jar": "libzookeeper-java",
                "slf4j-simple.jar": "libslf4j-java"}


def c_program(name, into):
    """Builds cprog/NAME.c with the library and the sanitizers, which also find leaks and double
    frees. Returns the path of the program."""
    binary = str(into / name)
    subprocess.run([os.environ.get("CC", "cc"), "-std=gnu11", "-Wall", "-Wextra", "-O1", "-g",
                    "-fsanitize=address,undefined", "-I" + os.path.join(harness.REPO, "include"),
                    os.path.join(harness.HERE, "cprog", name + ".c"),
                    os.path.join(LIB, "libreeve.a"), "-lpthread",
                    "-o", binary], check=True)
    return binary


def java_class_path(sources, into, jars):
    """Compiles the sources. jars: name -> the Debian package that contains it. Returns the class
    path."""
    kafka_env.need_programs(java="default-jre-headless", javac="default-jdk-headless")
    for jar, package in jars.items():
        if not Path(harness.JAVA_DIR, jar).exists():
            kafka_env.lacking(f"{jar} not found: apt-get install {package}")
    class_path = ":".join(str(Path(harness.JAVA_DIR, jar)) for jar in jars)
    done = subprocess.run([*harness.JAVAC, "-Xlint:-path", "-cp", class_path, "-d", str(into),
                           *map(str, sources)],
                          capture_output=True, text=True, timeout=90, check=False)
    assert done.returncode == 0, done.stderr
    return f"{into}:{class_path}"


def java_program(source, into):
    """Returns the command that runs cprog/SOURCE.java with Curator's recipes."""
    class_path = java_class_path([Path(harness.HERE, "cprog", source + ".java")], into,
                                 CURATOR_JARS)
    return [*harness.JAVA, "-Xmx128m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
            "-Dexists.needs.read=false", "-cp", class_path, source]


@contextlib.contextmanager
def running_server(kind, home):
    server = harness.Server(kind, home, {"tickTime": 500, "maxClientCnxns": 0,
                                        "maxSessionTimeout": 60000})
    server.start()
    try:
        yield server
    finally:
        server.stop()


@contextlib.contextmanager
def kazoo_clients(hosts):
    """Returns a function that creates clients. All are closed at the end."""
    clients = []

    def new():
        client = KazooClient(hosts, timeout=10)
        client.start(timeout=WAIT_S)
        clients.append(client)
        return client
    try:
        yield new
    finally:
        for client in clients:
            client.stop()
            client.close()


def left_below(client, path):
    """The server may delete a container at any time once it is empty."""
    try:
        return client.get_children(path)
    except NoNodeError:
        return []
