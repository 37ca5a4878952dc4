# SPDX-License-Identifier: Apache-2.0
"""Single requests that describe and change a cluster, each on a connection of its own."""

import kwire
from kwire import ask

TOPIC, BROKER, GROUP = 2, 4, 32  # the resources that have settings
LITERAL = 3  # a type of pattern
UNCLEAN = 1  # a type of election


def placed_topic(name, assignment, settings=None):
    """An item of CreateTopics. `assignment` has a list of node ids for each partition."""
    return {"name": name, "num_partitions": -1, "replication_factor": -1,
            "configs": [{"name": k, "value": str(v)} for k, v in (settings or {}).items()],
            "assignments": [{"partition_index": i, "broker_ids": ids}
                            for i, ids in enumerate(assignment)]}


def acl_entry(kind, name, principal, operation, permission, pattern=LITERAL, host="*"):
    """An item of CreateAcls."""
    return {"resource_type": kind, "resource_name": name, "resource_pattern_type": pattern,
            "principal": principal, "host": host, "operation": operation,
            "permission_type": permission}


def first_code(response):
    if isinstance(response, dict):
        return response.get("error_code") or first_code(list(response.values()))
    return next(filter(None, map(first_code, response)), 0) if isinstance(response, list) else 0


def error(port, name, version, **values):
    """The name of the first error in the response."""
    return kwire.error_names()[first_code(ask(port, name, version, **values))]


def settings(port, kind, name):
    result = ask(port, "describe_configs", 4,
                 resources=[{"resource_type": kind, "resource_name": str(name)}])["results"][0]
    return {c["name"]: c["value"] for c in result["configs"]}


def configure(port, kind, name, key, value):
    """A value of None removes the key. Returns the name of the error."""
    change = {"name": key, "value": value, "config_operation": int(value is None)}
    return error(port, "incremental_alter_configs", 1, resources=[
        {"resource_type": kind, "resource_name": str(name), "configs": [change]}])


def create(port, name, replicas=None):
    """Without `replicas` the topic has the default shape."""
    topic = placed_topic(name, [replicas] if replicas else [])
    assert error(port, "create_topics", 7, timeout_ms=20000, topics=[topic]) == "NONE"


def reassign(port, name, replicas):
    """Begins to move partition 0. Returns the name of the error."""
    return error(port, "alter_partition_reassignments", 0, timeout_ms=30000, topics=[
        {"name": name, "partitions": [{"partition_index": 0, "replicas": replicas}]}])


def partitions(port, name, creates=False):
    return ask(port, "metadata", 9, topics=[{"name": name}],
               allow_auto_topic_creation=creates)["topics"][0]["partitions"]


def produce(port, name):
    """Writes a record to partition 0 with acks=all. Returns the name of the error."""
    return error(port, "produce", 9, acks=-1, timeout_ms=5000, topic_data=[
        {"name": name, "partition_data": [{"records": kwire.batch([b"x" * 600])}]}])


def move_logs(port, folder, indexes, topic="t"):
    """Returns whether the broker begins to move these partitions into a folder of log.dirs."""
    answer = ask(port, "alter_replica_log_dirs", 2, dirs=[
        {"path": str(folder), "topics": [{"name": topic, "partitions": list(indexes)}]}])
    return not any(p["error_code"] for p in answer["results"][0]["partitions"])
