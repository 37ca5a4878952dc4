# SPDX-License-Identifier: Apache-2.0
"""Reading and changing configuration."""
TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP = 2, 4, 8, 16, 32
SET, DELETE, APPEND, SUBTRACT = range(4)


def resource(kind, name, *keys):
    return {"resource_type": kind, "resource_name": name, "configuration_keys": list(keys) or None}


def change(kind, name, *changes):
    """Changes are (key, operation, value)."""
    return {"resource_type": kind, "resource_name": name, "configs": [
        {"name": k, "config_operation": op, "value": v} for k, op, v in changes]}


def new(kind, name, *pairs):
    return {"resource_type": kind, "resource_name": name,
            "configs": [{"name": k, "value": v} for k, v in pairs]}


def case_describe(p):
    p.topic("dc", retention_ms=5000, cleanup_policy="compact")
    keys = ("retention.ms", "cleanup.policy", "segment.bytes", "no.such.key")
    p.each("some", "describe_configs", resources=[resource(TOPIC, "dc", *keys)])
    p.each("with synonyms", "describe_configs", first=1, include_synonyms=1,
           resources=[resource(TOPIC, "dc", "retention.ms", "segment.bytes", "max.message.bytes")])
    p.each("a list of no keys", "describe_configs",
           resources=[{**resource(TOPIC, "dc"), "configuration_keys": []}])
    p.each("unknown topic", "describe_configs", resources=[resource(TOPIC, "dc-none")])
    p.ask("odd name", "describe_configs", 1, resources=[resource(TOPIC, "a b")])
    p.ask("empty name", "describe_configs", 1, resources=[resource(TOPIC, "")])
    p.ask("no resources", "describe_configs", 1, resources=[])
    p.ask("twice", "describe_configs", 1, resources=[resource(TOPIC, "dc", "retention.ms")] * 2)
    keys = ("num.partitions", "log.retention.ms", "broker.id", "message.max.bytes", "log.dirs.no")
    p.ask("this broker", "describe_configs", 4, resources=[resource(BROKER, "0", *keys)])
    for name in ("", "1", "x"):
        p.ask(f"broker {name!r}", "describe_configs", 1,
              resources=[resource(BROKER, name, "broker.id")])
    for kind in (0, 1, 3, BROKER_LOGGER, CLIENT_METRICS, GROUP, 99):
        p.ask(f"type {kind}", "describe_configs", 1, resources=[resource(kind, "0", "none")])


def case_describe_all(p):
    """Every key of a topic, one a line."""
    p.topic("dca")
    answer = p.quiet("describe_configs", 4, resources=[resource(TOPIC, "dca")], include_synonyms=1)
    for config in sorted(answer["results"][0]["configs"], key=lambda c: c["name"]):
        synonyms = [(s["name"], s["source"]) for s in config["synonyms"]]
        p.put(config["name"], 4, f"{config['value']} source={config['config_source']} "
              f"type={config['config_type']} {config['read_only']} {config['is_sensitive']} "
              f"{synonyms}")


def show(p, step, topic):
    """The keys that a topic has for itself."""
    answer = p.quiet("describe_configs", 1, resources=[resource(TOPIC, topic)])
    p.put(step + ", then", 0, " ".join(sorted(
        f"{c['name']}={c['value']}" for c in answer["results"][0]["configs"]
        if c["config_source"] == 1)))


def case_incremental(p):
    p.topic("ic", retention_ms=5000)

    def ask(step, *changes, version=1, only=0):
        p.ask(step, "incremental_alter_configs", version, validate_only=only,
              resources=[change(TOPIC, "ic", *changes)])
        show(p, step, "ic")
    for version in (0, 1):
        ask("set", ("retention.ms", SET, "7000"), version=version)
        ask("delete", ("retention.ms", DELETE, None), version=version)
    ask("delete what is not set", ("segment.ms", DELETE, None))
    ask("delete with a value", ("retention.ms", DELETE, "1"))
    ask("set null", ("retention.ms", SET, None))
    ask("append null", ("cleanup.policy", APPEND, None))
    ask("only checked", ("retention.ms", SET, "9000"), only=1)
    ask("append to a list", ("cleanup.policy", APPEND, "compact"))
    ask("append what is there", ("cleanup.policy", APPEND, "compact"))
    ask("subtract", ("cleanup.policy", SUBTRACT, "delete"))
    ask("subtract what is not there", ("cleanup.policy", SUBTRACT, "delete"))
    ask("subtract the last", ("cleanup.policy", SUBTRACT, "compact"))
    ask("append to a number", ("retention.ms", APPEND, "1"))
    ask("subtract from a number", ("retention.ms", SUBTRACT, "1"))
    ask("unknown operation", ("retention.ms", 9, "1"))
    ask("unknown key", ("no.such.key", SET, "1"))
    ask("delete an unknown key", ("no.such.key", DELETE, None))
    ask("wrong value", ("retention.ms", SET, "x"))
    ask("a key twice", ("retention.ms", SET, "1"), ("retention.ms", SET, "2"))
    ask("two of which one is wrong", ("retention.ms", SET, "1"), ("segment.ms", SET, "x"))
    ask("an empty value", ("cleanup.policy", SET, ""))
    ask("no changes")
    p.ask("unknown topic", "incremental_alter_configs", 1,
          resources=[change(TOPIC, "ic-none", ("retention.ms", SET, "1"))])
    p.ask("odd topic", "incremental_alter_configs", 1,
          resources=[change(TOPIC, "a b", ("retention.ms", SET, "1"))])
    p.ask("a topic twice", "incremental_alter_configs", 1,
          resources=[change(TOPIC, "ic", ("retention.ms", SET, v)) for v in ("1", "2")])
    p.ask("no resources", "incremental_alter_configs", 1, resources=[])
    for kind in (0, 1, CLIENT_METRICS, GROUP, 99):
        p.ask(f"type {kind}", "incremental_alter_configs", 1,
              resources=[change(kind, "0", ("x", SET, "1"))])


def case_alter(p):
    p.topic("ac", retention_ms=5000)

    def ask(step, *pairs, version=1, only=0):
        p.ask(step, "alter_configs", version, validate_only=only,
              resources=[new(TOPIC, "ac", *pairs)])
        show(p, step, "ac")
    for version in range(3):
        ask("all", ("segment.ms", "7000"), version=version)
        ask("none", version=version)
    ask("only checked", ("retention.ms", "1"), only=1)
    ask("null", ("retention.ms", None))
    ask("unknown key", ("no.such.key", "1"))
    ask("wrong value", ("retention.ms", "x"))
    ask("a key twice", ("retention.ms", "1"), ("retention.ms", "2"))
    p.ask("unknown topic", "alter_configs", 1,
          resources=[new(TOPIC, "ac-none", ("retention.ms", "1"))])
    p.ask("unknown topic, nothing", "alter_configs", 1, resources=[new(TOPIC, "ac-none")])
    p.ask("a topic twice", "alter_configs", 1, resources=[new(TOPIC, "ac")] * 2)
    for kind in (0, 1, CLIENT_METRICS, GROUP, 99):
        p.ask(f"type {kind}", "alter_configs", 1, resources=[new(kind, "0", ("x", "1"))])


def case_brokers(p):
    """The configuration of brokers at run time."""
    def ask(step, name, *changes, only=0):
        p.ask(step, "incremental_alter_configs", 1, validate_only=only,
              resources=[change(BROKER, name, *changes)])
    ask("read-only key", "0", ("broker.id", SET, "5"))
    ask("unknown key", "0", ("no.such.key", SET, "5"))
    ask("another broker", "7", ("log.retention.ms", SET, "5"))
    ask("no number", "x", ("log.retention.ms", SET, "5"))
    ask("wrong value", "0", ("message.max.bytes", SET, "x"))
    ask("key of one broker for all", "", ("advertised.listeners", SET, "x"), only=1)
    ask("checked", "0", ("message.max.bytes", SET, "1000000"), only=1)
    ask("set", "", ("message.max.bytes", SET, "1000000"))
    ask("delete", "", ("message.max.bytes", DELETE, None))
