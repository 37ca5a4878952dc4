# SPDX-License-Identifier: Apache-2.0
"""A cluster with tiered storage on whose nodes either program runs, with the same file.

Kafka's plug-in is the stand-in of java_tier. With REEVE_AIVEN_PLUGIN set to the class path of
Aiven's own, Kafka runs that, and both programs compress the objects.
"""
import os
import subprocess

import harness
from cluster import KRAFT
from kafka_java import HERE, RELEASE_3, RELEASE_4, class_path
from nodes import KAFKA
from tiered import METADATA_TOPIC, NO_HISTORY, TieredCluster

AIVEN = "io.aiven.kafka.tieredstorage."
REAL_PLUGIN = os.environ.get("REEVE_AIVEN_PLUGIN")


def plugin(folder, release):
    if REAL_PLUGIN:
        return REAL_PLUGIN
    subprocess.run([*harness.JAVAC, "-proc:none", "-cp", class_path(release), "-d", folder,
                    os.path.join(HERE, "java_tier", "RemoteStorageManager.java")],
                   check=True, timeout=120)
    return folder


class SharedCluster(TieredCluster):
    def __init__(self, directory, roles, properties=None, mode=KRAFT, **more):
        super().__init__(directory, roles, {
            "remote.log.storage.manager.class.name": AIVEN + "RemoteStorageManager",
            "remote.log.storage.manager.class.path": plugin(
                directory / "plugin", RELEASE_4 if mode == KRAFT else RELEASE_3),
            "remote.log.metadata.manager.listener.name": "PLAINTEXT",
            "rsm.config.storage.backend.class": AIVEN + "storage.filesystem.FileSystemStorage",
            "rsm.config.key.prefix": "cluster/", "rsm.config.chunk.size": 700,
            "rsm.config.compression.enabled": "true" if REAL_PLUGIN else None,
            "remote.log.manager.task.interval.ms": 300, "log.retention.check.interval.ms": 300,
            "log.initial.task.delay.ms": 300, **NO_HISTORY, **(properties or {})},
            mode=mode, **more)

    def wait_list_exists(self):
        self.wait(lambda: all((METADATA_TOPIC, 0) in n.partitions() for n in self.live()),
                  METADATA_TOPIC)

    def check_kafka_follows_list(self):
        """One record that Kafka cannot apply ends its reader of the list until a restart."""
        for node in self.live():
            assert node.program != KAFKA or "Error occurred in consumer task" not in node.log(0)


def check(log, start=0):
    """Log.check() for either program. Until a new leader of Kafka has read the list of segments,
    it answers a read from the bucket with an error that Client does not retry."""
    log.wait(lambda: log.fetch(start)["records"], f"offset {start} can be read")
    log.check(start)
