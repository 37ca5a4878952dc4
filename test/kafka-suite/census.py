# SPDX-License-Identifier: Apache-2.0
"""Finds the test classes in jars that start a cluster, so that no list can leave one out.

It reads the constants of the class files, because a JVM would need a minute to load all classes.
"""
import re
import struct
import zipfile
from collections.abc import Iterable
from typing import NamedTuple

HARNESS = "kafka/server/QuorumTestHarness"
ANNOTATION = rb"/test/(api|annotation)/Cluster(Tests?|Template);"
STARTS_CLUSTER = re.compile(ANNOTATION + rb"|/KafkaClusterTestKit|/Embedded(KafkaCluster|Connect)")
HAS_TESTS = re.compile(ANNOTATION + rb"|org/junit/jupiter/(api/Test|params/ParameterizedTest);")
INTERFACE_OR_ABSTRACT = 0x0600
TEXT, LONG, DOUBLE = 1, 5, 6
CONSTANT_BYTES = {LONG: 8, DOUBLE: 8, 7: 2, 8: 2, 15: 3, 16: 2, 19: 2, 20: 2}  # The others have 4.


class JavaClass(NamedTuple):
    is_abstract: bool
    parent: str
    starts_cluster: bool
    has_tests: bool


def parse(file: bytes) -> JavaClass:
    def number(at: int) -> int:
        return int(struct.unpack_from(">H", file, at)[0])

    places, at, count = [0], 10, number(8)
    while len(places) < count:
        tag = file[at]
        places += [at + 1] * (2 if tag in (LONG, DOUBLE) else 1)
        at += 1 + (2 + number(at + 1) if tag == TEXT else CONSTANT_BYTES.get(tag, 4))
    parent = places[number(places[number(at + 4)])]
    return JavaClass(bool(number(at) & INTERFACE_OR_ABSTRACT),
                     file[parent + 2:parent + 2 + number(parent)].decode(),
                     bool(STARTS_CLUSTER.search(file, 0, at)), bool(HAS_TESTS.search(file, 0, at)))


def cluster_tests(jars: Iterable[str]) -> set[str]:
    """The full names of the classes that have tests and start a cluster, or inherit that."""
    classes: dict[str, JavaClass] = {}
    for jar in jars:
        with zipfile.ZipFile(jar) as archive:
            classes |= {name.removesuffix(".class"): parse(archive.read(name))
                        for name in archive.namelist() if re.fullmatch(r"[\w/]+\.class", name)}
    found = set()
    for name, first in classes.items():
        line = [first]
        while line[-1].parent in classes:
            line.append(classes[line[-1].parent])
        if (not first.is_abstract and any(c.has_tests for c in line)
                and any(c.starts_cluster or c.parent == HARNESS for c in line)):
            found.add(name.replace("/", "."))
    return found
