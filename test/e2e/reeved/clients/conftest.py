# SPDX-License-Identifier: Apache-2.0
"""The test programs on Apache's C client and Java client."""
import os
import subprocess

import harness
import pytest


@pytest.fixture(scope="session")
def program(tmp_path_factory):
    source = os.path.join(harness.HERE, "cclient", "cclient.c")
    binary = tmp_path_factory.mktemp("cclient") / "cclient"
    subprocess.run([os.environ.get("CC", "cc"), "-std=gnu11", "-Wall", "-Wextra", "-O1", "-g",
                    "-DTHREADED", source, "-o", binary, "-lzookeeper_mt", "-lpthread"], check=True)
    return binary


@pytest.fixture(scope="session")
def command(tmp_path_factory):
    source = os.path.join(harness.HERE, "java", "JavaClient.java")
    classes = tmp_path_factory.mktemp("java")
    subprocess.run([*harness.JAVAC, "-cp", harness.CLASSPATH, "-d", classes, source], check=True)
    return harness.JAVA + ["-cp", f"{classes}:{harness.CLASSPATH}",
                           "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "JavaClient"]
