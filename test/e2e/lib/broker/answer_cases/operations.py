# SPDX-License-Identifier: Apache-2.0
"""What an operator changes at run time: log levels, limits, quotas and cordoned directories."""
from answer_cases.configs import (
    APPEND,
    BROKER,
    BROKER_LOGGER,
    DELETE,
    SET,
    change,
    new,
    resource,
)

REQUESTS = "kafka.request.logger"


def alter(p, step, kind, *changes, name="1", only=0):
    p.ask(step, "incremental_alter_configs", 1, validate_only=only,
          resources=[change(kind, name, *changes)])


def case_loggers(p):
    def describe(step, key, name="1"):
        p.ask(step, "describe_configs", 4, resources=[resource(BROKER_LOGGER, name, key)])

    alter(p, "root", BROKER_LOGGER, ("root", SET, "WARN"))
    describe("root is set", "root")
    alter(p, "only a check", BROKER_LOGGER, ("root", SET, "DEBUG"), only=1)
    alter(p, "one is wrong", BROKER_LOGGER, ("root", SET, "DEBUG"), ("no.such", SET, "INFO"))
    describe("root stays", "root")
    alter(p, "requests", BROKER_LOGGER, (REQUESTS, SET, "FATAL"))
    describe("requests are set", REQUESTS)
    alter(p, "delete", BROKER_LOGGER, (REQUESTS, DELETE, None))
    describe("requests follow root", REQUESTS)
    describe("unknown logger", "no.such")
    for step, one in (("lower case", ("root", SET, "info")), ("null", ("root", SET, None)),
                      ("delete root", ("root", DELETE, None)), ("append", ("root", APPEND, "INFO")),
                      ("delete unknown", ("no.such", DELETE, None))):
        alter(p, step, BROKER_LOGGER, one)
    for name in ("2", "", "x"):
        alter(p, f"alter broker '{name}'", BROKER_LOGGER, ("root", SET, "WARN"), name=name)
        describe(f"describe broker '{name}'", "root", name)
    p.ask("not incremental", "alter_configs", 2,
          resources=[new(BROKER_LOGGER, "1", ("root", "WARN"))])


def case_limits(p):
    for key, value in (("max.connections", "1000"), ("max.connections", "-1"),
                       ("max.connection.creation.rate", "1000"), ("max.connections.per.ip", "900"),
                       ("max.connections.per.ip.overrides", "127.0.0.2:5"),
                       ("listener.name.plaintext.max.connections", "800"),
                       ("listener.name.plaintext.max.connection.creation.rate", "700"),
                       ("replica.alter.log.dirs.io.max.bytes.per.second", "1000"),
                       ("replica.alter.log.dirs.io.max.bytes.per.second", "-1")):
        alter(p, f"{key}={value}", BROKER, (key, SET, value))


def case_cordon(p):
    key = "cordoned.log.dirs"
    p.topic("co")
    folder = p.quiet("describe_log_dirs", 1, topics=None)["results"][0]["log_dir"]

    def wait_until(is_cordoned):
        p.until(lambda a: bool(a["results"][0]["is_cordoned"]) == is_cordoned,
                "describe_log_dirs", 5, topics=[])

    def move(step, topic, path=folder):
        p.ask(step, "alter_replica_log_dirs", 2,
              dirs=[{"path": path, "topics": [{"name": topic, "partitions": [0]}]}])

    move("unknown topic", "co-none")
    move("unknown folder", "co", "/no/such/folder")
    move("long name", "x" * 240)
    alter(p, "no such folder", BROKER, (key, SET, "/no/such/folder"))
    alter(p, "all and one", BROKER, (key, SET, f"*,{folder}"))
    alter(p, "all", BROKER, (key, SET, "*"))
    wait_until(True)
    move("into it", "co-none")
    topic = {"name": "co-new", "num_partitions": 1, "replication_factor": 1}
    p.until(lambda a: a["topics"][0]["error_code"], "create_topics", 4, timeout_ms=30000,
            validate_only=1, topics=[topic])
    p.ask("no broker is left", "create_topics", 4, timeout_ms=30000, topics=[topic])
    p.ask("assigned to it", "create_topics", 4, timeout_ms=30000, topics=[
        {"name": "co-new", "num_partitions": -1, "replication_factor": -1,
         "assignments": [{"partition_index": 0, "broker_ids": [1]}]}])
    alter(p, "none", BROKER, (key, DELETE, None))
    wait_until(False)
    p.until(lambda a: not a["topics"][0]["error_code"], "create_topics", 4, timeout_ms=30000,
            validate_only=1, topics=[topic])


def case_mutations(p):
    """The quota is so low that the first topic exceeds it for the rest of the case."""
    def ask(step, api, version, results, **values):
        answer = p.quiet(api, version, on=step, timeout_ms=30000, **values)
        p.put(step, version, f"{[r['error_code'] for r in answer[results]]}, throttled: "
              f"{answer['throttle_time_ms'] > 0}")

    def topics(*names):
        return [{"name": n, "num_partitions": 2, "replication_factor": 1} for n in names]

    entity = [{"entity_type": "client-id", "entity_name": None}]
    quota = {"key": "controller_mutation_rate", "value": 0.01, "remove": 0}
    p.quiet("alter_client_quotas", 0, entries=[{"entity": entity, "ops": [quota]}])
    p.until(lambda a: a["entries"], "describe_client_quotas", 0, components=[], strict=0)
    ask("the first", "create_topics", 7, "topics", topics=topics("mu1"))
    ask("strict", "create_topics", 6, "topics", topics=topics("mu2", "mu1"))
    ask("permissive", "create_topics", 5, "topics", topics=topics("mu2"))
    for version in (3, 2):
        ask(f"grow {version}", "create_partitions", version, "results",
            topics=[{"name": "mu1", "count": 3, "assignments": None}])
    for version in (5, 4):
        ask(f"delete {version}", "delete_topics", version, "responses", topic_names=["mu1"])
