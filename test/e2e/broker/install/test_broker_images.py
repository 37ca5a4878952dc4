# SPDX-License-Identifier: Apache-2.0
"""Both images, built from their Dockerfiles, with the kinds of commands that compose files have."""
import shutil
import signal
import subprocess

import containers
import images
import pytest
from harness import poll_until

pytestmark = [pytest.mark.long, pytest.mark.timeout(2 * images.BUILD_TIMEOUT_S)]
AT = "--bootstrap-server kafka:9092"
BROKER_CHECKS = [
    "nc -z localhost 9092", ": </dev/tcp/localhost/9092", "pgrep reeve-broker",
    "test -x /usr/bin/reeve-decode",
    "curl -f localhost:9404/readyz", "wget -qO- localhost:9404/readyz",
    f"kafka-broker-api-versions {AT} | grep -q ApiVersions",
    f"/opt/kafka/bin/kafka-cluster.sh cluster-id {AT}", f"/bin/kafka-topics {AT} --list",
    f"/opt/bitnami/kafka/bin/kafka-topics.sh --describe {AT}", "cub kafka-ready -b kafka:9092 1 30",
    f"kafka-metadata-quorum.sh {AT} describe --status | grep LeaderId",
    "kafka-consumer-groups --bootstrap-server=PLAINTEXT://kafka:9092 --list"]
SERVER_CHECKS = [
    "nc -z localhost 2181", "echo ruok | nc -w 30 localhost 2181 | grep imok",
    "echo srvr | nc localhost 2181 | grep Mode", "./bin/zkServer.sh status | grep standalone",
    "curl -f localhost:8080/commands/ruok", "wget -q --spider localhost:8080/commands/ruok",
    "zkCli.sh -server localhost:2181 ls /", "zookeeper-shell localhost:2181 ls / | grep zookeeper",
    "cub zk-ready localhost:2181 30", "/opt/bitnami/scripts/zookeeper/healthcheck.sh"]
PEERS = [f"zk{n}:2888:3888" for n in (1, 2, 3)]
# The variable with the id, the others, and the volumes.
ENSEMBLES = {
    "zookeeper": ("ZOO_MY_ID", {
        "ZOO_SERVERS": " ".join(f"server.{peer[2]}={peer};2182" for peer in PEERS),
        "ZOO_CFG_EXTRA": "maxClientCnxns=77"}, ["/data", "/datalog"]),
    "confluent": ("ZOOKEEPER_SERVER_ID", {
        "ZOOKEEPER_SERVERS": ";".join(PEERS), "ZOOKEEPER_CLIENT_PORT": 2182,
        "ZOOKEEPER_MAX_CLIENT_CNXNS": 77}, ["/var/lib/zookeeper/data", "/var/lib/zookeeper/log"]),
    "bitnami": ("ZOO_SERVER_ID", {
        "ZOO_SERVERS": ",".join(f"{peer}::{peer[2]}" for peer in reversed(PEERS)),
        "ZOO_PORT_NUMBER": 2182, "ZOO_LISTEN_ALLIPS_ENABLED": "yes", "ZOO_MAX_CLIENT_CNXNS": 77,
        "ZOO_ENABLE_AUTH": "no", "ZOO_LOG_LEVEL": "INFO"}, ["/bitnami/zookeeper"])}


@pytest.fixture
def net(tmp_path):
    if why := images.why_not():
        pytest.skip(why)
    with containers.network(tmp_path) as made:
        yield made


def ok(container, command):
    done = container.exec(command)
    assert done.returncode == 0, (command, done.stdout, done.stderr, container.log())
    return done.stdout


def serve(*servers):
    for server in [s.launch().wait_logged("INFO") for s in servers]:
        poll_until(lambda s=server: s.exec("zkServer.sh status").returncode == 0, 30, server.log,
                   every_s=0.2)


def test_a_broker_with_an_init_container_and_health_checks(net):
    image = images.Image("reeve-broker")
    node = net.add("kafka", {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092",
                             "KAFKA_METRICS_LISTENER": "http://localhost:9404"}, image=image)
    init = net.add("init", image=image).launch(["/bin/sh", "-ec", f"""
        cub kafka-ready -b kafka:9092 1 1 || echo waiting
        kafka-topics {AT} --create --if-not-exists --topic t --partitions 1 --replication-factor 1
        echo k:v | kafka-console-producer --broker-list kafka:9092 --topic t \\
            --property parse.key=true --property key.separator=:"""]).wait_logged("waiting")
    node.launch().wait_logged()
    assert init.process.wait(120) == 0, init.log()
    for check in BROKER_CHECKS:
        ok(node, check)
    assert node.exec("cub kafka-ready -b kafka:9092 2 1").returncode == 1
    assert node.stop() == 0
    node.is_read_only = True
    node.mount("/tmp")
    node.launch().wait_logged()
    assert ok(node, f"kafka-console-consumer {AT} --topic t --from-beginning --max-messages 1 "
              "--property print.key=true") == "k\tv\n"


def test_a_server_with_health_checks_and_a_broker(net):
    server = net.add("zk", {"KAFKA_OPTS": "-Dzookeeper.4lw.commands.whitelist=ruok,srvr",
                            "ZOOKEEPER_PORT": "tcp://10.0.0.9:2181", "ZOO_HEAP_SIZE": 1},
                     image=images.Image("reeve"))
    server.is_read_only = True
    serve(server)
    for check in SERVER_CHECKS:
        ok(server, check)
    assert "ignoring ZOO_HEAP_SIZE," in server.log()
    node = net.add("kafka", {"KAFKA_ZOOKEEPER_CONNECT": "zk:2181", "KAFKA_BROKER_ID": 7,
                             "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092"},
                   image=images.Image("reeve-broker")).launch().wait_logged()
    assert "[7]" in ok(node, "zookeeper-shell.sh zk:2181 ls /brokers/ids")
    assert [node.stop(), server.stop()] == [0, 0]


@pytest.mark.parametrize("kind", ENSEMBLES)
def test_an_ensemble_keeps_its_data_on_the_volumes(net, kind):
    name, variables, volumes = ENSEMBLES[kind]
    servers = [net.add(f"zk{n}", {name: n, **variables}, image=images.Image("reeve"))
               for n in (1, 2, 3)]
    for server in servers:
        server.user = "1001:0"
        mounted = [server.mount(path) for path in volumes]
    serve(*servers)
    ok(servers[2], "reeve -s localhost:2182 create /kept")
    assert "maxClientCnxns=77" in ok(servers[0], "echo conf | nc localhost 2182")
    assert "ignoring" not in servers[0].log()
    for server in servers:
        server.stop(signal.SIGKILL)
    assert list(mounted[0].rglob("snapshot.*")) and list(mounted[-1].rglob("log.*"))
    serve(*servers[:2])
    ok(servers[0], "reeve -s localhost:2182 stat /kept")
    servers[2].variables[name] = "1"
    servers[2].refuses("belongs to server 3")


def test_a_server_never_starts_without_its_data(net):
    server = net.add("zk", image=images.Image("reeve"))
    data, log = server.mount("/data"), server.mount("/datalog")
    serve(server)
    ok(server, "reeve create /kept")
    assert server.stop() == 0
    server.mount("/datalog")
    server.refuses("has no transaction log")
    server.mount("/datalog", log)
    for variables, why in (({"ZOO_DATA_DIR": "/tmp/new"}, "but /data has"),
                           ({"ZOO_DATA_LOG_DIR": "/tmp/new"}, "log is in /datalog"),
                           ({"ZOO_SERVERS": ",".join(PEERS)}, "ran alone"),
                           ({"ZOO_ENABLE_AUTH": "yes"}, "not supported")):
        server.variables = variables
        server.refuses(why)
    server.variables = {"ZOO_TICK_TIME": "1"}
    shutil.copytree(data / "version-2", server.root / "var/lib/reeve/version-2")
    server.refuses("several folders have data")
    server.put("/conf/zoo.cfg", "dataDir = /data\r\ndataLogDir=/datalog\r\nclientPort=2183\r\n")
    serve(server)
    ok(server, "reeve -s localhost:2183 stat /kept")
    assert "ignoring ZOO_TICK_TIME" in server.log()


@pytest.mark.parametrize("variables", [
    {"ZOOKEEPER_SERVER_ID": 1, "ZOOKEEPER_SERVERS": "zk:2888:3888", "ZOOKEEPER_PORT": 32181,
     "ZOOKEEPER_AUTH_PROVIDER_1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"},
    {"ZOO_SERVERS": "server.1=0.0.0.0:2888:3888;2181", "ZOO_STANDALONE_ENABLED": "false"},
    {"ZOO_SERVERS": "server.1=zk:2888:3888;2181", "JVMFLAGS": "-Xmx1g", "ZOO_LOG4J_PROP": "WARN"},
    {"ALLOW_ANONYMOUS_LOGIN": "yes", "ZOO_ENABLE_PROMETHEUS_METRICS": "yes",
     "ZOO_CFG_snapCount": 9}])
def test_one_server_is_reachable_from_outside(net, variables):
    serve(net.add("zk", variables, image=images.Image("reeve")))
    assert "zookeeper" in net.run(containers.PROGRAMS["reeve"], "-s", "zk:2181", "ls", "/")


def test_a_named_folder_beside_the_data(net):
    server = net.add("zk", {"ZOO_DATA_DIR": "/old/data"}, image=images.Image("reeve"))
    folder = server.mount("/old") / "version-2"
    folder.mkdir()
    (folder / "snapshot.0").touch()
    server.refuses("but /old has")


BITNAMI_TLS = {"ZOO_TLS_CLIENT_ENABLE": "true", "ZOO_TLS_CLIENT_KEYSTORE_FILE": "/node.pem",
               "ZOO_TLS_CLIENT_TRUSTSTORE_FILE": "/ca.pem"}
CONFLUENT_TLS = {"ZOOKEEPER_CLIENT_PORT": 2181, "ZOOKEEPER_SECURE_CLIENT_PORT": 3181,
                 "ZOOKEEPER_SSL_KEYSTORE_LOCATION": "/node.pem",
                 "ZOOKEEPER_SSL_TRUSTSTORE_LOCATION": "/ca.pem"}


@pytest.mark.parametrize("variables, needs_certificate", [
    (BITNAMI_TLS, True), ({**BITNAMI_TLS, "ZOO_TLS_CLIENT_AUTH": "none"}, False),
    (CONFLUENT_TLS, True), ({**CONFLUENT_TLS, "ZOOKEEPER_SSL_CLIENT_AUTH": "none"}, False)])
def test_the_variables_for_tls(net, tmp_path, variables, needs_certificate):
    subprocess.run([containers.PROGRAMS["reeve-broker"], "init", "-o", tmp_path / "tls", "zk"],
                   check=True)
    server = net.add("zk", variables, image=images.Image("reeve"))
    for name in ("node.pem", "ca.pem"):
        server.put(f"/{name}", (tmp_path / "tls/node-1" / name).read_bytes())
    serve(server)
    assert "ignoring" not in server.log()
    shell = "reeve -s zk:3181 --ca /ca.pem"
    ok(server, f"{shell} --cert /node.pem ls /")
    assert bool(server.exec(f"{shell} ls /").returncode) == needs_certificate


def test_the_arguments_of_reeved(net):
    server = net.add("zk", {"ZOO_PORT": 1}, image=images.Image("reeve"))
    server.launch([*server.image.entrypoint, "--set", "clientPort=2184", "/etc/reeve/zoo.cfg"])
    ok(server.wait_logged("ignoring ZOO_PORT"), "cub zk-ready localhost:2184 60")
    assert server.exec("zkServer.sh status").returncode == 1
