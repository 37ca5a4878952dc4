# SPDX-License-Identifier: Apache-2.0
"""Configuration files with process.roles. A case is a valid file of a role and a change to it.

A change has lines that are separated by " & ". A line without "=" removes its key.
"""
COMMON = {"node.id": "1", "controller.listener.names": "CONTROLLER",
          "controller.quorum.bootstrap.servers": "localhost:9093", "log.dirs": "data"}
FILES = {
    "broker": {**COMMON, "process.roles": "broker", "listeners": "PLAINTEXT://:9092"},
    "controller": {**COMMON, "process.roles": "controller", "listeners": "CONTROLLER://:9093"},
    "combined": {**COMMON, "process.roles": "broker,controller",
                 "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093"},
}

MAP = "listener.security.protocol.map="
VALUES = {
    "node.id": ["", "0", "-1", "1001", "2147483647", "2147483648", "one", " 1 "],
    "broker.id": ["1", "2", "-1"],
    "controller.quorum.voters": [
        "", "1@localhost:9093", "2@localhost:9093", "1@a:1,2@b:2,3@c:3", "1@a:1, 2@b:2", "2@a:1,",
        "1@a:1,", "1@a:1,1@a:1", "1@a:1,1@b:2", "1@a:1,2@a:1", "localhost:9093", "1@localhost",
        "1@:9093", "1@[::1]:9093", "1@::1:9093", "1@CONTROLLER://a:1", "1@a:65536", "1@0.0.0.0:9093",
        "1@a_b:1", "1@a b:1", "x@a:1", "1@a:1,-2@b:2", "1@a:1;2@b:2", '"1@a:1"',
        "1@a:1:MvDxzVmcRsaTz33bUuRU6A"],
    "controller.quorum.bootstrap.servers": [
        "", "a:1,b:2,c:3", "a:1, b:2", "a:1,", "a:1,a:1", "a", "1@a:1", ":1", "[::1]:1",
        "CONTROLLER://a:1", "a:65536"],
    "controller.listener.names": [
        "", "controller", "OTHER", "CONTROLLER,OTHER", "CONTROLLER,CONTROLLER", "CONTROLLER,",
        "PLAINTEXT"],
    "listeners": [
        "", "PLAINTEXT://:9092", "CONTROLLER://:9093", "PLAINTEXT://:9092,CONTROLLER://:9093",
        "PLAINTEXT://:9092,CONTROLLER://:9092", "plaintext://:9092,controller://:9093",
        "CONTROLLER://0.0.0.0:9093", "PLAINTEXT://localhost:9092,CONTROLLER://0.0.0.0:9093",
        "PLAINTEXT://0.0.0.0:9092,CONTROLLER://:9093", "CONTROLLER://:9093,CONTROLLER://:9094",
        "OTHER://:9092,CONTROLLER://:9093"],
    "advertised.listeners": [
        "", "PLAINTEXT://a:1", "CONTROLLER://a:2", "PLAINTEXT://a:1,CONTROLLER://a:2",
        "PLAINTEXT://a:1,CONTROLLER://a:1", "PLAINTEXT://a:1,CONTROLLER://0.0.0.0:2",
        "CONTROLLER://0.0.0.0:2", "PLAINTEXT://0.0.0.0:1", "PLAINTEXT://a:1,SSL://a:2"],
    "listener.security.protocol.map": [
        "PLAINTEXT:PLAINTEXT", "CONTROLLER:PLAINTEXT", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "PLAINTEXT:PLAINTEXT,controller:plaintext", "PLAINTEXT:PLAINTEXT,CONTROLLER:CONTROLLER"],
    "inter.broker.listener.name": ["PLAINTEXT", "CONTROLLER", "OTHER"],
    "controller.quorum.auto.join.enable": ["true", "false", "yes"],
    "controller.quorum.fetch.timeout.ms": ["0", "-1", "10000", "2s"],
    "broker.session.timeout.ms": ["0", "1000", "60000"],
    "initial.broker.registration.timeout.ms": ["0", "240000"],
    "metadata.log.dir": ["", "data", "metadata"],
    "log.dirs": ["", "a,b", "a,a"],
    "log.segment.bytes": ["1048575", "1048576"],
    "log.cleanup.policy": ["", "compact,delete"],
    "authorizer.class.name": ["org.apache.kafka.metadata.authorizer.StandardAuthorizer"],
    "zookeeper.connect": ["localhost:2181"],
    "zookeeper.session.timeout.ms": ["soon"],
    "inter.broker.protocol.version": ["3.9"],
    "log.message.format.version": ["2.8"],
    "control.plane.listener.name": ["CONTROLLER"],
    "group.coordinator.append.linger.ms": ["-1", "-2"],
    "group.coordinator.rebalance.protocols": ["classic,consumer"],
    "share.coordinator.state.topic.replication.factor": ["1", "0"],
    "remote.log.storage.system.enable": ["true"],
}
CHANGES = [
    "", "node.id", "node.id & broker.id=1", "controller.listener.names", "listeners",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.bootstrap.servers & controller.quorum.voters=1@a:1",
    "controller.quorum.bootstrap.servers & controller.quorum.voters=2@a:1",
    "controller.listener.names=A,B & listeners=A://:1234,B://:1235",
    "controller.listener.names=A,B & listeners=PLAINTEXT://:9092,A://:1234,B://:1235",
    f"controller.listener.names=A,B & {MAP}PLAINTEXT:PLAINTEXT,A:PLAINTEXT",
    "controller.listener.names=PLAINTEXT & listeners=PLAINTEXT://:9093",
    *(f"{key}={value}" for key, values in VALUES.items() for value in values),
]
ROLES = ["controller,broker", " broker , controller ", "Broker,Controller", "broker,controller,",
         "broker,controller,broker", "broker controller", '"broker,controller"', "both"]
CASES = [*((role, change) for change in CHANGES for role in FILES),
         *(("combined", f"process.roles={value}") for value in ROLES)]


def lines_of(role: str, change: str) -> list[str]:
    keys = dict(FILES[role])
    for line in filter(None, change.split(" & ")):
        key, equals, value = line.partition("=")
        keys.pop(key, None)
        if equals:
            keys[key] = value
    return [f"{key}={value}" for key, value in keys.items()]
