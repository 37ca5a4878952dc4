# SPDX-License-Identifier: Apache-2.0
"""The entry point of the broker's image, and the examples of packaging/ that use it."""
import json
import pathlib
import re
import signal

import containers
import harness
import netns
import pytest
import yaml
from certificates import Authority

PACKAGING = pathlib.Path(harness.REPO, "packaging")
ONE_NODE = {"PROCESS_ROLES": "broker,controller", "CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "NODE_ID": 1, "CONTROLLER_QUORUM_VOTERS": "1@localhost:9094"}
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule"


@pytest.fixture
def net(tmp_path):
    if why := netns.why_not():
        pytest.skip(why)
    with containers.network(tmp_path) as made:
        yield made


def prefixed(prefix, variables):
    return {prefix + name: value for name, value in variables.items()}


def round_trip(net, server, text, *options, inside=None):
    """Produces a line, and returns all lines of the topic."""
    common = ["-b", server, "-t", "t", "-p", "0", *options]
    net.kcat(*common, "-P", stdin=text, inside=inside)
    return net.kcat(*common, "-C", "-e", "-q", "-X", "fetch.wait.max.ms=10", inside=inside).split()


def start(nodes, *command):
    for node in [n.launch(*command) for n in nodes]:
        node.wait_logged()


# ---- the examples

def test_the_compose_file_with_changing_addresses(net):
    services = yaml.safe_load((PACKAGING / "broker/compose.yaml").read_text())["services"]
    nodes = [net.add(name, service["environment"]) for name, service in services.items()]
    start(nodes)
    assert round_trip(net, "kafka-1:9092", "a") == ["a"]
    partition = json.loads(net.kcat("-b", "kafka-2", "-L", "-J"))["topics"][0]["partitions"][0]
    assert len(partition["replicas"]) == 3
    assert not [node.log() for node in nodes if "no effect" in node.log()]
    # The first node has to be a voter again at its new address, or the second could not stop.
    assert nodes[0].stop() == 0
    start(nodes[:1])
    assert nodes[1].stop() == 0
    assert round_trip(net, "kafka-1:9092", "b") == ["a", "b"]
    assert [nodes[0].stop(), nodes[2].stop(signal.SIGINT)] == [0, 0]
    start(nodes)
    assert round_trip(net, "kafka-2:9092", "c") == ["a", "b", "c"]


def test_the_stateful_set(net):
    *_, pods = yaml.safe_load_all((PACKAGING / "kubernetes/reeve-broker.yaml").read_text())
    spec, = pods["spec"]["template"]["spec"]["containers"]
    variables = {v["name"]: v.get("value", "space") for v in spec["env"]}
    nodes = [net.add(name, variables, [f"{name}.kafka-nodes", f"{name}.kafka-nodes.space.svc"])
             for name in ("kafka-0", "kafka-1", "kafka-2", "kafka-3")]
    for node in nodes:
        (node.root / "etc/kafka").chmod(0o555)  # readOnlyRootFilesystem
    start(nodes, spec["command"])
    assert round_trip(net, "kafka-3:9092", "a") == ["a"]


def test_a_node_that_waits_for_others_stops_as_process_1(net):
    node = net.add("kafka", prefixed("KAFKA_", {
        **ONE_NODE, "CONTROLLER_QUORUM_VOTERS": "1@localhost:9094,2@localhost:1,3@localhost:2",
        "LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9094"}))
    assert node.launch().wait_logged("wait").stop() == 0
    assert containers.READY not in node.log()


def test_a_broker_that_waits_for_zookeeper_stops_as_process_1(net):
    node = net.add("kafka", {"KAFKA_ZOOKEEPER_CONNECT": "localhost:1", "KAFKA_NUM_IO_THREADS": 9})
    assert node.launch().wait_logged("not needed here").stop() == 128 + signal.SIGTERM


def test_the_sample_of_the_debian_package(net):
    node = net.add("host")
    node.put("/etc/server.properties", (PACKAGING / "server.properties").read_text())
    command = ["reeve-broker", "/etc/server.properties"]
    for text in ("a", "ab"):
        node.launch(command).wait_logged("serves Kafka clients on localhost:9092")
        assert round_trip(net, "localhost", text[-1], inside=node) == list(text)
        assert node.stop() == 0
        assert "no effect" not in node.log()


# ---- variables

def test_a_single_node_on_the_usual_port_of_controllers_creates_topics(net):
    node = net.add("kafka", {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9093",
                             "KAFKA_CREATE_TOPICS": "a:3:1, wrong/name:1:1,b:1:1:compact,"})
    node.launch().wait_logged("Kafka Server started")
    topics = json.loads(net.kcat("-b", "localhost:9093", "-L", "-J", inside=node))["topics"]
    assert {t["topic"]: len(t["partitions"]) for t in topics} == {"a": 3, "b": 1}
    assert "KAFKA_CREATE_TOPICS: wrong/name" in node.log()
    assert "no effect" not in node.log()


def test_no_variables_but_service_links(net):
    node = net.add("kafka", {
        "KAFKA_PORT": "tcp://10.0.0.9:9092", "KAFKA_PORT_9092_TCP_PORT": 9092, "KAFKA_HOME": "/",
        "KAFKA_SERVICE_HOST": "10.0.0.9", "KAFKA_UI_SERVICE_PORT_HTTP": 80, "KAFKA_JMX_PORT": 9101,
        "KAFKA_HEAP_OPTS": "-Xmx1g", "CLUSTER_ID": "MkU3OEVBNTcwNTJENDM2Qk"})
    node.put("/sys/fs/cgroup/memory.max", "536870912\n")
    node.put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "536870912\n")
    node.launch().wait_logged()
    assert round_trip(net, "localhost:9092", "a", inside=node) == ["a"]
    assert "no effect" not in node.log()
    assert "allows 512 MB of memory" in node.log()
    assert node.stop() == 0
    node.launch().wait_logged()
    assert round_trip(net, "localhost:9092", "b", inside=node) == ["a", "b"]
    assert node.stop() == 0
    node.variables["CLUSTER_ID"] = "another"
    node.launch().wait_logged("belong to cluster MkU3OEVBNTcwNTJENDM2Qk")
    assert node.process.wait(30) == 1


@pytest.mark.parametrize("first_voters", ["", "1@one:9093:MvDxzVmcRsaTz33bUuRU6A"])
def test_separate_roles_with_bootstrap_servers(net, first_voters):
    common = {"CLUSTER_ID": "given", "KAFKA_INITIAL_CONTROLLERS": first_voters,
              "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "one:9093",
              "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER"}
    controller, broker = (
        net.add(role, {**common, "KAFKA_PROCESS_ROLES": role, "KAFKA_NODE_ID": number,
                       "KAFKA_LISTENERS": listener}, [alias])
        for role, number, alias, listener in (("controller", 1, "one", "CONTROLLER://one:9093"),
                                              ("broker", 2, "two", "PLAINTEXT://two:9092")))
    start([controller, broker])
    assert round_trip(net, "two", "a") == ["a"]
    owner = (broker.root / "var/lib/kafka/data/meta.properties").read_text()
    assert ("cluster.id=given" in owner) == bool(first_voters)
    assert ("gets a random id" in controller.log()) != bool(first_voters)


def test_a_mounted_file_secrets_and_jaas(net, tmp_path):
    ca = Authority(tmp_path)
    node = net.add("kafka", prefixed("KAFKA_", {
        **ONE_NODE, "ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092,MY_CLIENTS://kafka:9093",
        "LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL,MY_CLIENTS:SASL_SSL",
        "LISTENER_NAME_MY__CLIENTS_SASL_ENABLED_MECHANISMS": "PLAIN,\\\n  SCRAM-SHA-256\n",
        "LISTENER_NAME_MY__CLIENTS_SCRAM-SHA___256_SASL_JAAS_CONFIG": f"{SCRAM}\n  required;",
        "OPTS": "-Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf",
        "SSL_KEYSTORE_FILENAME": "key.p12", "SSL_KEYSTORE_CREDENTIALS": "password",
        "SSL_KEY_CREDENTIALS": "password", "SSL_TRUSTSTORE_FILENAME": "ca.pem",
        "NUM_PARTITIONS": 2}))
    node.put("/mnt/shared/config/server.properties",
             "listeners = PLAINTEXT://:9092,MY_CLIENTS://:9093,CONTROLLER://:9094\r\n"
             "log.dirs=/tmp/own\r\nnum.partitions=5")
    store = ca.issue("kafka", ["kafka", "localhost"], password="of the store", kind="p12")
    for name, content in (
            ("key.p12", pathlib.Path(store).read_bytes()), ("password", "of the store\n"),
            ("ca.pem", pathlib.Path(ca.trust).read_bytes()),
            ("jaas.conf", f'KafkaServer {{ {PLAIN} required user_bob="secret"; }};')):
        node.put(f"/etc/kafka/secrets/{name}", content)
    node.launch().wait_logged()
    options = login("sasl_ssl", "PLAIN", "bob", "secret", ca)
    assert round_trip(net, "kafka:9093", "a", *options) == ["a"]
    assert sorted(p.name for p in (node.root / "tmp/own").glob("t-*")) == ["t-0", "t-1"]
    assert re.findall(r"(\S+) has no effect", node.log()) == ["num.partitions"]


def login(protocol, mechanism, user, password, ca=None):
    return [f"-X{setting}" for setting in (
        f"security.protocol={protocol}", f"sasl.mechanism={mechanism}", f"sasl.username={user}",
        f"sasl.password={password}", *([f"ssl.ca.location={ca.trust}"] if ca else []))]


def test_the_variables_of_bitnami(net, tmp_path):
    ca, odd = Authority(tmp_path), 'a"b\\c$d'
    node = net.add("kafka", {**prefixed("KAFKA_CFG_", {
        "PROCESS_ROLES": "controller,broker", "CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "NODE_ID": 0, "LISTENERS": "SASL_SSL://:9092,CONTROLLER://:9093,INTERNAL://:9094",
        "LISTENER_SECURITY_PROTOCOL_MAP":
            "SASL_SSL:SASL_SSL,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "LISTENER_NAME_SASL_SSL_MAX_CONNECTIONS": 50, "INTER_BROKER_LISTENER_NAME": "INTERNAL",
        "SASL_MECHANISM_INTER_BROKER_PROTOCOL": "SCRAM-SHA-512",
        "SASL_MECHANISM_CONTROLLER_PROTOCOL": "PLAIN"}), **prefixed("KAFKA_", {
            "CLIENT_USERS": "bob,eve", "CLIENT_PASSWORDS_FILE": "/run/passwords", "TLS_TYPE": "PEM",
            "TLS_CLIENT_AUTH": "none", "INTER_BROKER_USER": "broker", "INTER_BROKER_PASSWORD": "b",
            "KRAFT_CLUSTER_ID": "abcdefghijklmnopqrstuv", "ENABLE_KRAFT": "yes",
            "LOG_DIR": "/opt/bitnami/kafka/logs"})})
    key, _, chain = pathlib.Path(ca.issue("kafka", ["kafka"])).read_text().partition(
        "-----BEGIN CERT")
    for name, content in (("keystore.key", key), ("keystore.pem", "-----BEGIN CERT" + chain),
                          ("truststore.pem", pathlib.Path(ca.trust).read_bytes())):
        node.put(f"/bitnami/kafka/config/certs/kafka.{name}", content)
    node.put("/run/passwords", f"first,{odd}\n")
    voters = "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS"
    node.variables[voters] = "0@localhost:9093,1@other:9093"
    node.refuses("KAFKA_CONTROLLER_PASSWORD must be set")
    del node.variables[voters]
    node.variables["KAFKA_CONTROLLER_PASSWORD"] = odd
    node.launch(["/opt/bitnami/scripts/kafka/entrypoint.sh", "/run.sh"]).wait_logged()
    assert round_trip(net, "kafka", "a", *login("sasl_ssl", "PLAIN", "eve", odd, ca)) == ["a"]
    options = login("sasl_ssl", "SCRAM-SHA-256", "bob", "first", ca)
    assert round_trip(net, "kafka", "b", *options) == ["a", "b"]
    assert "no effect" not in node.log()
    owner = (node.root / "bitnami/kafka/data/meta.properties").read_text()
    assert "cluster.id=abcdefghijklmnopqrstuv" in owner


LISTENING = {**ONE_NODE, "LISTENERS": "PLAINTEXT://kafka:9092,CONTROLLER://:9094"}
USUAL, BITNAMI = "/var/lib/kafka/data", "/bitnami/kafka/data"
APACHE, CFG = prefixed("KAFKA_", LISTENING), prefixed("KAFKA_CFG_", LISTENING)
STRAY = {**APACHE, "KAFKA_CFG_LOG_RETENTION_MS": 1}


def configured(node):
    """Runs only the first step, and returns the keys, or None after a refusal."""
    if node.launch([f"{STEPS}/configure"]).process.wait(120):
        return None
    lines = (node.root / "etc/kafka/kafka.properties").read_text().splitlines()
    return dict(line.partition("=")[::2] for line in lines)


# The variables, the volumes with the node whose data they have, and log.dirs or the refusal.
@pytest.mark.parametrize("variables, volumes, result", [
    (STRAY, {USUAL: 1}, USUAL), (STRAY, {}, USUAL), (STRAY, {USUAL: 1, BITNAMI: None}, USUAL),
    (STRAY, {USUAL: None, BITNAMI: 1}, BITNAMI), (STRAY, {USUAL: 1, BITNAMI: 1}, "several folders"),
    (CFG, {USUAL: None}, USUAL), (CFG, {USUAL: None, "/bitnami": None}, BITNAMI),
    (APACHE, {USUAL: 1, "/tmp/kafka-logs": None}, USUAL), (APACHE, {"/x y": 1}, "but /x y has"),
    ({**APACHE, "KAFKA_CFG_LOG_DIRS": "/old"}, {"/old": 1}, "/old"),
    ({**CFG, "KAFKA_LOGS_DIRS": "/old"}, {"/old": None}, "/old"),
    ({**APACHE, "KAFKA_LOG_DIR": "/tmp/new", "KAFKA_LOG_DIRS": ""}, {USUAL: 1}, USUAL),
    ({**APACHE, "KAFKA_LOG_DIRS": "/tmp/new"}, {USUAL: 1}, f"but {USUAL} has"),
    ({**APACHE, "KAFKA_LOG_DIRS": "/tmp/new"}, {"/old": 1}, "but /old has"),
    ({**APACHE, "KAFKA_LOG_DIRS": "/old/logs"}, {"/old": 1}, "but /old has"),
    ({**APACHE, "KAFKA_LOG_DIRS": "/new"}, {"/old": 1, "/new": None}, "/new"),
    ({**APACHE, "KAFKA_LOG_DIRS": "/tmp/new"}, {USUAL: 2}, "/tmp/new"),
    ({**APACHE, "KAFKA_LOG_DIRS": f"/tmp/new, {USUAL}"}, {USUAL: 1}, f"/tmp/new, {USUAL}")])
def test_no_node_starts_empty_beside_its_data(net, variables, volumes, result):
    node = net.add("kafka", variables)
    for path, owner in volumes.items():
        volume = node.mount(path)
        if owner:
            (volume / "meta.properties").write_text(f"node.id={owner}\n")
    keys = configured(node)
    assert result in node.log()
    assert (keys and keys["log.dirs"]) == (result if result[0] == "/" else None)


@pytest.mark.parametrize("variables, stray", [(APACHE, "KAFKA_CFG_LOG_RETENTION_MS"),
                                              (CFG, "KAFKA_LOG_RETENTION_MS")])
def test_what_has_no_effect_is_named(net, variables, stray):
    idle = {stray: 1, "KAFKA_JMX_PORT": 1, "CONFLUENT_METRICS_ENABLE": "true"}
    node = net.add("kafka", {**variables, **idle, "KAFKA_NUM_PARTITIONS": 2,
                             "EXTRA_ARGS": "-javaagent:x.jar=secret"})
    keys = configured(node)
    assert "log.retention.ms" not in keys and keys["num.partitions"] == "2"
    assert all(f"ignoring {name}," in node.log() for name in idle), node.log()
    assert "-javaagent:x.jar\n" in node.log()


@pytest.mark.parametrize("name", [
    "NODE_ID", "CONTROLLER_QUORUM_VOTERS", "INTER_BROKER_LISTENER_NAME", "SASL_ENABLED_MECHANISMS",
    "LISTENER_SECURITY_PROTOCOL_MAP"])
def test_a_key_that_the_node_needs_may_have_the_other_prefix(net, name):
    variables = prefixed("KAFKA_", {
        **ONE_NODE, "LISTENERS": "IN://:9092,OUT://:9093,CONTROLLER://:9094",
        "LISTENER_SECURITY_PROTOCOL_MAP": "IN:PLAINTEXT,OUT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "INTER_BROKER_LISTENER_NAME": "IN", "SASL_ENABLED_MECHANISMS": "PLAIN"})
    value = variables[f"KAFKA_CFG_{name}"] = variables.pop(f"KAFKA_{name}")
    assert configured(net.add("kafka", variables))[name.lower().replace("_", ".")] == str(value)


def test_a_retention_that_an_older_image_has_used_is_not_dropped(net):
    node = net.add("kafka", APACHE).launch().wait_logged()
    assert round_trip(net, "kafka", "a") == ["a"] and node.stop() == 0
    node.variables = STRAY
    node.launch().wait_logged()
    assert round_trip(net, "kafka", "b") == ["a", "b"] and node.stop() == 0
    (node.root / "var/lib/kafka/data/.reeve-image").unlink()
    node.refuses("has used KAFKA_CFG_LOG_RETENTION_MS")


@pytest.mark.parametrize("text", ["\ufefflog.dirs=/a,/b\r\n", "x=1\rlog.dirs /a,/b",
                                  "# x\\\nx=\\\\\nlog.dirs : /a,\\\r\n  /b\n"])
def test_the_folders_of_a_mounted_file(net, text):
    node = net.add("kafka", APACHE)
    node.put("/mnt/shared/config/server.properties", text)
    assert configured(node) and "the data is in /a,/b\n" in node.log()


@pytest.mark.parametrize("is_mounted", [False, True])
def test_a_jaas_file_that_bitnami_would_write_or_copy(net, is_mounted):
    config = "/opt/bitnami/kafka/config"
    node = net.add("kafka", {
        **CFG, "KAFKA_CFG_LISTENERS": LISTENING["LISTENERS"] + ",CLIENT://kafka:9093",
        "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP":
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENT:SASL_PLAINTEXT",
        "KAFKA_BROKER_USER": "bob", "KAFKA_CLIENT_PASSWORDS": "variable",
        "KAFKA_OPTS": f"-Djava.security.auth.login.config={config}/jaas.conf"})
    if is_mounted:
        node.put("/bitnami/kafka/config/jaas.conf",
                 f'KafkaServer {{ {PLAIN} required user_bob="file"; {SCRAM} required; }};')
    node.launch().wait_logged()
    options = login("sasl_plaintext", "PLAIN", "bob", "file" if is_mounted else "variable")
    assert round_trip(net, "kafka:9093", "a", *options) == ["a"]
    done = node.exec("kafka-topics.sh --bootstrap-server kafka:9093 --list "
                     f"--command-config {config}/consumer.properties")
    assert done.stdout == "t\n", done.stderr


def test_a_single_node_makes_up_its_own_passwords(net):
    node = net.add("kafka", {"KAFKA_CLIENT_PASSWORDS": "secret", **CFG, **prefixed("KAFKA_CFG_", {
        "LISTENERS": "IN://kafka:9092,CONTROLLER://:9094", "INTER_BROKER_LISTENER_NAME": "IN",
        "LISTENER_SECURITY_PROTOCOL_MAP": "IN:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
        "SASL_MECHANISM_CONTROLLER_PROTOCOL": "PLAIN"})})
    node.refuses("KAFKA_INTER_BROKER_PASSWORD must be set")  # the client is called "user", too
    node.variables["KAFKA_CLIENT_USERS"] = "bob"
    options, passwords = login("sasl_plaintext", "PLAIN", "bob", "secret"), set()
    for lines in (["a"], ["a", "b"]):
        start([node])
        assert round_trip(net, "kafka", lines[-1], *options) == lines
        written = (node.root / "etc/kafka/kafka.properties").read_text()
        passwords.update(re.findall(r' password="(.{32})"', written))
        assert node.stop() == 0
    assert len(passwords) == 4


# ---- Testcontainers

STEPS = "/etc/confluent/docker"
EACH_STEP = f". {STEPS}/bash-config\n{STEPS}/configure\n{STEPS}/launch"
ZOOKEEPER = ("printf '%s\\n' clientPort=2181 dataDir=/var/lib/zookeeper/data "
             "dataLogDir=/var/lib/zookeeper/log > zoo.properties\n"
             "zookeeper-server-start zoo.properties &\n")
NO_CHECKS = f"echo > {STEPS}/ensure\n"


def formats(options):
    return (f"sed -i /KAFKA_ZOOKEEPER_CONNECT/d {STEPS}/configure\necho 'kafka-storage format "
            f"--ignore-formatted -c /etc/kafka/kafka.properties {options}' >> {STEPS}/configure\n")


# The script that a module copies into the container, and the line for which it waits.
MODULES = {
    "java-apache": ("/etc/kafka/docker/run", containers.READY),
    "java-confluent": (f"{STEPS}/run", containers.READY),
    "go": (formats("-t $(kafka-storage random-uuid)") + NO_CHECKS + EACH_STEP, containers.READY),
    "python": (ZOOKEEPER + EACH_STEP, "[KafkaServer id=1] started"),
    "python-kraft": (formats("-t ab+/cdefghijklmnopqrsA==") + EACH_STEP, "Kafka Server started"),
    "node": (f"{NO_CHECKS}{ZOOKEEPER}{STEPS}/run", containers.READY),
    "node-kraft": (formats('-t $CLUSTER_ID --add-scram "SCRAM-SHA-512=[name=a,password=b]"')
                   + f"{STEPS}/run", containers.READY)}


@pytest.mark.parametrize("module", MODULES)
def test_the_start_of_testcontainers(net, module):
    """A shell waits for a script with the advertised address."""
    script, waits_for = MODULES[module]
    variables = {"BROKER_ID": 1, "LISTENERS": "PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093",
                 "LISTENER_SECURITY_PROTOCOL_MAP":
                     "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
                 "INTER_BROKER_LISTENER_NAME": "BROKER", "OFFSETS_TOPIC_REPLICATION_FACTOR": 1,
                 "LOG_FLUSH_INTERVAL_MESSAGES": 2**63 - 1, "GROUP_INITIAL_REBALANCE_DELAY_MS": 0}
    if ZOOKEEPER in script:
        variables["ZOOKEEPER_CONNECT"] = "localhost:2181"
    else:
        variables.update(ONE_NODE, LISTENERS=variables["LISTENERS"] + ",CONTROLLER://0.0.0.0:9094")
    options = []
    if "--add-scram" in script:
        variables.update({
            "LISTENER_SECURITY_PROTOCOL_MAP":
                "BROKER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512",
            "LISTENER_NAME_PLAINTEXT_SCRAM-SHA-512_SASL_JAAS_CONFIG": f"{SCRAM} required;"})
        options = login("sasl_plaintext", "SCRAM-SHA-512", "a", "b")
    node = net.add("f00d", prefixed("KAFKA_", variables))
    node.variables["CLUSTER_ID"] = "4L6g3nShT-eMCtK--X86sw"
    node.launch(["sh", "-c", "while [ ! -f /tmp/start.sh ]; do sleep 0.1; done; sh /tmp/start.sh"])
    node.put("/tmp/start.sh", "export KAFKA_ADVERTISED_LISTENERS="
             f"PLAINTEXT://{node.address}:9092,BROKER://f00d:9093\n{script}\n")
    node.wait_logged(waits_for)
    assert round_trip(net, node.address, "a", *options) == ["a"]
    written = (node.root / "etc/kafka/kafka.properties").read_text()
    assert len(written.splitlines()) == len(variables) + len(["advertised.listeners", "log.dirs"])


def test_other_containers_reach_bitnamis_smallest_node(net):
    start([net.add("kafka", {"ALLOW_PLAINTEXT_LISTENER": "yes"})])
    assert round_trip(net, "kafka:9092", "a") == ["a"]


# ---- commands of compose files

def test_variables_that_are_appended_to_bash_config(net):
    node = net.add("kafka", APACHE)
    start([node], ["sh", "-c", f"echo export CLUSTER_ID=mine >> {STEPS}/bash-config; {STEPS}/run"])
    assert "cluster.id=mine" in node.exec(f"cat {USUAL}/meta.properties").stdout


def test_scripts_find_the_brokers_in_zookeeper(net):
    """They run beside another cluster, which has one of the advertised addresses."""
    other = net.add("other", {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://another:9092"},
                    ["another"])
    node = net.add("kafka", prefixed("KAFKA_", {
        "ZOOKEEPER_CONNECT": "localhost:2181/sub",
        "ADVERTISED_LISTENERS": "OUT://another:9092,PLAINTEXT://kafka:9095",
        "LISTENER_SECURITY_PROTOCOL_MAP": "OUT:PLAINTEXT,PLAINTEXT:PLAINTEXT"}))
    start([other])
    node.launch(["sh", "-c", f"{ZOOKEEPER}{STEPS}/run"])
    done = other.exec("""set -e; at=kafka:2181/sub
        cub kafka-ready -z $at 1 60
        kafka-topics --zookeeper $at --create --topic t
        kafka-configs --zookeeper $at --alter --topic t --add-config retention.ms=77""")
    assert done.returncode == 0, done.stderr
    topics = "kafka-topics --describe --bootstrap-server "
    harness.poll_until(lambda: "retention.ms=77" in other.exec(topics + "kafka:9095").stdout, 30,
                       node.log)
    assert other.exec(topics + "another:9092").stdout == ""
    assert "exactly one" in other.exec(topics + "another:9092 --zookeeper kafka").stderr
    assert other.exec("cub kafka-ready -z kafka:2181 1 0").returncode == 1
