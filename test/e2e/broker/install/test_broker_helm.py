# SPDX-License-Identifier: Apache-2.0
"""The charts of packaging/helm, at a real API server and with the built images."""
import contextlib
import pathlib
import re
import shlex
import signal

import containers
import images
import kube
import pytest
import yaml
from harness import poll_until

BROKER, ENSEMBLE = "reeve-broker", "reeve"
SECURE = {"tls": {"secret": "tls"}, "auth": {"secret": "users"}}
PASSWORD = "a \"b\" \\n $(POD) `c` & ';=%s"

pytestmark = [pytest.mark.long, pytest.mark.timeout(images.BUILD_TIMEOUT_S)]


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield kube.Server(tmp_path_factory.mktemp("kube"), stack)


@pytest.fixture
def space(server):
    return kube.Namespace(server)


@pytest.fixture
def network(tmp_path):
    if why := images.why_not():
        pytest.skip(why)
    with containers.network(tmp_path) as made:
        yield made


def render(space, chart, **values):
    done = space.with_values(chart, values, ["template"])
    assert done.returncode == 0, done.stderr
    return {made["kind"]: made for made in yaml.safe_load_all(done.stdout) if made}


def test_the_plain_files_are_accepted(space):
    for file in (kube.CHARTS.parent / "kubernetes").iterdir():
        for made in yaml.safe_load_all(file.read_text()):
            space.ask(made["kind"].lower() + "s", made)
    assert len(space.ask("statefulsets")["items"]) == 2


@pytest.mark.parametrize(("chart", "pool"), [(BROKER, "brokers"), (ENSEMBLE, "servers")])
def test_all_values_are_accepted_and_an_upgrade_with_them_changes_nothing(space, chart, pool):
    values = {
        **SECURE, "name": "no", "zones": {"enabled": True},
        "image": {"repository": "example.com:5000/a", "pullSecrets": ["pull"]},
        "external": {"type": "NodePort", **({"host": "out.example"} if chart == BROKER else {})},
        "pods": {"labels": {"a": "1"}, "annotations": {"b": "true"}, "priorityClassName": "high",
                 "securityContext": {"runAsUser": None}},
        pool: {"replicas": 5, "storage": {"className": "fast"}, "nodeSelector": {"c": "d"},
               "tolerations": [{"key": "e", "operator": "Exists"}]}}
    space.install(chart, **values)
    space.install(chart, **values)
    made = space.ask("statefulsets/no")
    assert made["metadata"]["generation"] == 1
    assert space.ask("poddisruptionbudgets/no")["spec"]["selector"] == made["spec"]["selector"]
    pod = made["spec"]["template"]
    version = pod["spec"]["containers"][0]["image"].rpartition(":")[2]
    assert f"({version}-" in (images.REPO / "debian/changelog").read_text().partition("\n")[0]
    monitor = render(space, chart, metrics={"podMonitor": {"enabled": True}})["PodMonitor"]
    assert monitor["spec"]["selector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()


@pytest.mark.parametrize(("chart", "values", "message"), [
    (BROKER, {"replicaCount": 3}, "replicaCount"),
    (BROKER, {"tls": {"secrets": "a"}}, "secrets"),
    (BROKER, {"brokers": {"resources": {"limit": {}}}}, "limit"),
    (BROKER, {"brokers": {"replicas": 2}}, "at least controllers.replicas"),
    (BROKER, {"image": {}}, "set image.repository"),
    (BROKER, {"config": {"log.dirs": "/tmp"}}, "decides log.dirs"),
    (BROKER, {"config": {"a.b": "c\nlog.dirs=/tmp"}}, "a.b"),
    (BROKER, {"config": {"log.roll.ms": 2**63 - 1}}, "log.roll.ms"),
    (BROKER, {"external": {"type": "NodePort"}}, "allowInsecure"),
    (BROKER, {**SECURE, "external": {"type": "LoadBalancer", "host": "a"}}, "must have {id}"),
    (ENSEMBLE, {"servers": {"replicas": 2}}, "replicas"),
    (ENSEMBLE, {"auth": {"enabled": True}}, "enabled"),
    (ENSEMBLE, {"config": {"server.4": "a:1:2"}}, "decides server.4"),
    (ENSEMBLE, {"external": {"type": "NodePort"}}, "allowInsecure")])
def test_wrong_values_are_refused(space, chart, values, message):
    assert message in space.refusal(chart, **values)


def test_only_the_brokers_get_the_credentials_of_the_bucket(space):
    space.install(BROKER, controllers={"separate": True},
                  bucket={"secret": "keys", "serviceAccount": "tier"})
    pods = [space.ask(f"statefulsets/{name}")["spec"]["template"]["spec"]
            for name in ("r", "r-controller")]
    assert [(pod.get("serviceAccountName"), pod["containers"][0].get("envFrom")) for pod in pods
            ] == [("tier", [{"secretRef": {"name": "keys"}}]), (None, None)]


def test_only_drained_brokers_are_removed_and_no_other_pod_restarts(space):
    space.install(BROKER, brokers={"replicas": 5})
    before = space.ask("statefulsets/r")["spec"]
    assert "drain 3" in space.refusal(BROKER, brokers={"drained": [4]})
    space.install(BROKER, brokers={"drained": [3, 4]})
    assert space.ask("statefulsets/r")["spec"] == {**before, "replicas": 3}
    assert "broker 3 stays" in space.refusal(BROKER, brokers={"replicas": 4, "drained": [3, 4]})


@pytest.mark.parametrize(("chart", "change"), [
    (BROKER, {"controllers": {"replicas": 1}}), (BROKER, {"controllers": {"separate": True}}),
    (ENSEMBLE, {"servers": {"replicas": 7}})])
def test_no_upgrade_other_tool_or_new_installation_changes_the_voters(space, chart, change):
    space.install(chart)
    for values in (change, SECURE, {"name": "other"}):
        assert "cannot change" in space.refusal(chart, **values)
    rendered = yaml.safe_load_all(space.with_values(chart, change, ["template"]).stdout)
    changed = next(m for m in rendered
                   if (m["kind"], m["metadata"]["name"]) == ("StatefulSet", "r"))
    assert "Forbidden" in space.server.request(space.path("statefulsets/r"), changed, "PUT")[1]
    claim, = space.ask("statefulsets/r")["spec"]["volumeClaimTemplates"]
    claim["metadata"]["name"] += "-r-0"
    space.ask("persistentvolumeclaims", claim)
    assert space.helm("uninstall", "r").returncode == 0
    assert "cannot change" in space.refusal(chart, **change)
    space.install(chart, **SECURE)


# ---- clusters

def certificate(space, *more):
    authority = space.server.authority
    names = ["r", f"*.r-nodes.{space.name}.svc.cluster.local", *more]
    pem = pathlib.Path(authority.issue(space.name, names)).read_text()
    key, chain = re.split(r"\n(?=-+BEGIN CERT)", pem, maxsplit=1)
    return {"metadata": {"name": "tls"}, "stringData": {
        "tls.key": key, "tls.crt": chain, "ca.crt": pathlib.Path(authority.trust).read_text()}}


def make_secrets(space):
    space.ask("secrets", certificate(space))
    space.ask("secrets", {"metadata": {"name": "users"}, "stringData": {
        "reeve-node": PASSWORD + "\n", "admin": PASSWORD, "my-app.1": "1"}})


def start(pods):
    return [pod.wait_ready() for pod in [pod.start() for pod in pods]]


def start_new(space, network):
    """The first pod runs alone for a while, when the names of the others do not exist yet."""
    first, *others = (kube.Pod(space, network, f"{made['metadata']['name']}-{i}")
                      for made in space.ask("statefulsets")["items"]
                      for i in range(made["spec"]["replicas"]))
    first.start()
    if others:
        first.container.wait_logged("is not known to the resolver")
        assert not first.passes("readiness")
    start(others)
    pods = [first.wait_ready(), *others]
    assert not any("no effect" in pod.container.log() for pod in pods), network.logs()
    return pods


def crash(pods):
    for pod in pods:
        pod.container.stop(signal.SIGKILL)


def test_combined_nodes_roll_grow_and_get_logins_after_a_crash(space, network):
    space.install(BROKER)
    pods = start_new(space, network)
    pods[0].run("reeve kafka topic create t --partitions 3 && seq 9 | reeve kafka produce t")
    values = {"brokers": {"replicas": 4}, "config": {"log.retention.bytes": 10**10}}
    space.install(BROKER, **values)
    pods += start([kube.Pod(space, network, "r-3")])
    for pod in pods[2::-1]:
        pod.replace()
        network.kcat("-Pb", "r:9092", "-t", "t", "-Xenable.idempotence=true", stdin=pod.name)
    assert "10000000000" in pods[0].run("reeve kafka config get --broker 0 --json")
    assert "\nreeve_broker_ready 1" in pods[3].get(7071, "/metrics")
    crash(pods)
    assert space.helm("uninstall", "r").returncode == 0
    make_secrets(space)
    space.install(BROKER, **values, **SECURE)
    start(pods)[3].run("reeve kafka status --wait 100s")
    read = pods[3].run("reeve kafka consume t")
    assert sorted(read.split()) == [*"123456789", "r-0", "r-1", "r-2"]


def test_separate_controllers_with_secrets_zones_and_clients_outside(space, network):
    def client(user, password, address="b0.out.test:9095"):
        return ("env -u REEVE_KAFKA_CONFIG reeve kafka -X security.protocol=sasl_ssl "
                f"-X ssl.ca.location=/mnt/tls/ca.crt -X sasl.mechanism=PLAIN -b {address} "
                f"-X sasl.username={user} -X sasl.password={shlex.quote(password)}")

    make_secrets(space)
    values = {"controllers": {"separate": True}, "zones": {"enabled": True}, **SECURE,
              "external": {"type": "LoadBalancer", "host": "b{id}.out.test",
                           "annotations": {"hostname": "b{id}.out.test"}}}
    space.install(BROKER, **values)
    pods = start_new(space, network)
    attempt, admin = pods[0].container.exec, client("admin", PASSWORD)
    assert "certificate" in attempt(f"{admin} topic list").stderr
    space.ask("secrets/tls", certificate(space, "*.out.test"), "PUT")
    for pod in pods:
        pod.fill_volumes()
    poll_until(lambda: attempt(f"{admin} status").returncode == 0, 60, network.logs, 1)
    listed = pods[0].run(f"{admin} broker list")
    assert all(re.search(rf"b{i}.out.test:9095.* z{i}", listed) for i in range(3)), listed
    pods[0].run(f"{admin} topic create t && echo one | {admin} produce t")
    assert "needs a right" in attempt(client("my-app.1", "1") + " consume t").stderr
    controller = f"r-controller-0.r-nodes.{space.name}.svc.cluster.local:9093"
    for login in (("admin", "1"), ("my-app.1", "1", "r:9094"), ("my-app.1", "1", controller)):
        assert "Authentication failed" in attempt(client(*login) + " topic list").stderr

    values["auth"] = {"secret": "users", "nodeUser": "admin", "superUsers": ["reeve-node"]}
    space.install(BROKER, **values)
    for pod in reversed(pods):
        pod.replace()
    assert pods[0].run(f"{admin} consume t") == "one\n"


def test_one_node_advertises_its_node_port_and_needs_its_zone(space, network):
    values = {"controllers": {"replicas": 1}, "zones": {"enabled": True},
              "external": {"type": "NodePort", "firstNodePort": 30010, "allowInsecure": True}}
    space.install(BROKER, brokers={"replicas": 1}, **values)
    pod, = start_new(space, network)
    port = space.ask("services/r-0-external")["spec"]["ports"][0]["nodePort"]
    assert f"broker 0 at 10.0.0.1:{port}" in network.kcat("-Lb", "r:9095")
    pod.run("reeve kafka topic create t && echo one | reeve kafka produce t")
    assert network.kcat("-b", "r:9092", "-c1", "-obeginning", "-G", "g", "t") == "one\n"
    assert "min.insync.replicas" in space.refusal(BROKER, **values)
    crash([pod])
    pod.machine = "without-zone"
    assert pod.start().container.wait_logged("needs the label").process.wait(30) == 1


@pytest.mark.parametrize("values", [{}, SECURE, {"servers": {"replicas": 1}}],
                         ids=["plain", "secure", "one"])
def test_an_ensemble_rolls_and_survives_a_crash(space, network, values):
    make_secrets(space)
    space.install(ENSEMBLE, **values)
    pods = start_new(space, network)
    shell = "reeve -s r:2181"
    if values == SECURE:
        shell += " --ca /mnt/tls/ca.crt --cert /tmp/node.pem"
        assert pods[0].container.exec(f"{shell} ls /").returncode
        shell += " --auth " + shlex.quote(f"sasl:admin:{PASSWORD}")
    pods[0].run(f"{shell} create /a kept")
    space.install(ENSEMBLE, **values, config={"maxClientCnxns": 2000000})
    for pod in reversed(pods):
        pod.replace()
    assert "maxClientCnxns=2000000" in pods[0].run(f"{shell} four conf")
    assert "\nznode_count" in pods[0].get(7000, "/metrics")
    crash(pods)
    assert start(pods[:2])[-1].run(f"{shell} get /a").strip() == "kept"
