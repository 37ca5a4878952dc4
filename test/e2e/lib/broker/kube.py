# SPDX-License-Identifier: Apache-2.0
"""A real API server of Kubernetes on loopback, Helm, and a stand-in for what runs the pods."""
import base64
import contextlib
import fcntl
import functools
import http.client
import json
import os
import pathlib
import re
import secrets
import shutil
import ssl
import subprocess

import certificates
import harness
import images
import kafka_env
from harness import free_port, poll_until

CHARTS = pathlib.Path(harness.REPO, "packaging/helm")
PACKAGES = ("kubernetes-helm=4.2", "kubernetes-server=1.34", "etcd")
ZONE = "topology.kubernetes.io/zone"
GROUPS = {"statefulsets": "apis/apps/v1", "poddisruptionbudgets": "apis/policy/v1"}


@functools.cache
def program(name):
    if found := shutil.which(name):
        return found
    folder = kafka_env.cache_dir().resolve() / "kubernetes"
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "bin" / name).exists():
            if not shutil.which("micromamba"):
                harness.lacking(f"neither {name} nor micromamba is installed")
            subprocess.run(["micromamba", "create", "-qy", "-p", folder, "--override-channels",
                            "-c", "conda-forge", *PACKAGES], check=True)
    return folder / "bin" / name


class Server:
    """It has the nodes m0, m1 and m2 in the zones z0, z1 and z2."""

    def __init__(self, folder, stack):
        self.folder, self.port, self.token = folder, free_port(), secrets.token_hex()
        self.authority = certificates.Authority(folder)
        pem = self.authority.issue("server", ["127.0.0.1"])
        store, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        (folder / "tokens").write_text(f"{self.token},test,1,system:masters\n")
        self.write_config()
        self.start(stack, "etcd", f"--listen-client-urls={store}", f"--listen-peer-urls={peer}",
                   f"--advertise-client-urls={store}", f"--initial-advertise-peer-urls={peer}",
                   f"--initial-cluster=default={peer}")
        self.start(stack, "kube-apiserver", f"--etcd-servers={store}", f"--secure-port={self.port}",
                   "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                   "--endpoint-reconciler-type=none", "--token-auth-file=tokens",
                   f"--tls-cert-file={pem}", f"--tls-private-key-file={pem}",
                   "--service-account-issuer=https://localhost",
                   f"--service-account-key-file={pem}", f"--service-account-signing-key-file={pem}",
                   "--feature-gates=PodTopologyLabelsAdmission=true")
        poll_until(self.is_ready, 180, lambda: (folder / "log").read_text()[-4000:], 0.5)
        for i in range(3):
            self.ask("/api/v1/nodes", {"metadata": {"name": f"m{i}", "labels": {ZONE: f"z{i}"}}})

    def write_config(self):
        (self.folder / "config").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "clusters": [{"name": "test", "cluster": {
                "server": f"https://127.0.0.1:{self.port}",
                "certificate-authority": self.authority.trust}}]}))

    def start(self, stack, name, *options):
        with open(self.folder / "log", "ab") as log:
            process = subprocess.Popen([program(name), *options], cwd=self.folder, env={},
                                       stdout=log, stderr=log)
        stack.callback(stack.enter_context(process).kill)

    def request(self, path, body=None, method=None):
        """Returns the status and the text. A warning of the server fails the test."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.authority.trust)
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", self.port, timeout=120,
                                                            context=context)) as conn:
            conn.request(method or ("POST" if body else "GET"), path, body and json.dumps(body),
                         {"Authorization": f"Bearer {self.token}"})
            response = conn.getresponse()
            assert not response.getheader("Warning"), response.getheader("Warning")
            return response.status, response.read().decode()

    def is_ready(self):
        with contextlib.suppress(OSError):
            return self.request("/readyz")[0] == 200

    def ask(self, *request):
        status, text = self.request(*request)
        assert status < 300, text
        return json.loads(text)


class Namespace:
    """It enforces the profile `restricted`, and has at most the release "r"."""

    def __init__(self, server):
        self.server, self.name = server, "n" + secrets.token_hex(4)
        server.ask("/api/v1/namespaces", {"metadata": {"name": self.name, "labels": {
            f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}}})
        self.ask("serviceaccounts", {"metadata": {"name": "default"}})

    def path(self, rest):
        return f"/{GROUPS.get(rest.split('/')[0], 'api/v1')}/namespaces/{self.name}/{rest}"

    def ask(self, rest, *more):
        return self.server.ask(self.path(rest), *more)

    def helm(self, *words, stdin=""):
        """No variable or file of the user counts, so it knows no other cluster."""
        folder = self.server.folder
        return subprocess.run([program("helm"), "-n", self.name, *words], input=stdin, text=True,
                              env={"HOME": folder, "KUBECONFIG": folder / "config"},
                              capture_output=True, timeout=300, check=False)

    def with_values(self, chart, values, command=("upgrade", "--install")):
        return self.helm(*command, "r", CHARTS / chart, "-f", "-",
                         stdin=json.dumps({"image": {"repository": chart}, **values}))

    def install(self, chart, **values):
        done = self.with_values(chart, values)
        assert done.returncode == 0 and "Warning" not in done.stderr, done.stderr

    def refusal(self, chart, **values):
        done = self.with_values(chart, values)
        assert done.returncode, values
        return done.stderr


class Pod:
    """Runs a pod of a StatefulSet as a container of containers.py. Each start takes the present
    template, as the server admits it. A service is a name in the hosts file."""

    def __init__(self, space, network, name):
        self.space, self.name = space, name
        self.owner, number = name.rsplit("-", 1)
        self.machine = f"m{int(number) % 3}"
        self.admit()
        self.container = network.add(name, image=images.Image(self.main["image"].split(":")[0]))
        self.container.user = "{runAsUser}:{fsGroup}".format(**self.spec["securityContext"])
        self.container.is_read_only = self.main["securityContext"]["readOnlyRootFilesystem"]

    def admit(self):
        spec = self.space.ask(f"statefulsets/{self.owner}")["spec"]
        pod = spec["template"]
        pod["metadata"]["name"] = self.name
        pod["metadata"]["labels"]["statefulset.kubernetes.io/pod-name"] = self.name
        pod["spec"].update(nodeName=self.machine, subdomain=spec["serviceName"])
        pod["spec"]["volumes"] += [
            {"name": claim["metadata"]["name"], "persistentVolumeClaim": {"claimName": self.name}}
            for claim in spec["volumeClaimTemplates"]]
        pod = self.space.ask("pods?dryRun=All", pod)
        self.labels, self.spec = pod["metadata"]["labels"], pod["spec"]
        self.main, = self.spec["containers"]

    def names(self):
        for service in self.space.ask("services")["items"]:
            name, spec = service["metadata"]["name"], service["spec"]
            if not spec["selector"].items() <= self.labels.items():
                continue
            if name == self.spec["subdomain"] and spec.get("publishNotReadyAddresses"):
                yield f"{self.name}.{name}.{self.space.name}.svc.cluster.local"
            yield service["metadata"].get("annotations", {}).get("hostname", name)

    def expand(self, text):
        return re.sub(r"\$\$|\$\((\w+)\)", lambda found: "$" if found[0] == "$$" else
                      self.container.variables.get(found[1], found[0]), text)

    def fill_volumes(self):
        """As with fsGroup, they belong to root and to the group of the pod."""
        for volume in self.spec["volumes"]:
            folder = self.container.folder / volume["name"]
            folder.mkdir(exist_ok=True)
            os.chown(folder, 0, self.spec["securityContext"]["fsGroup"])
            folder.chmod(0o2770)
            if "persistentVolumeClaim" in volume:
                (folder / "lost+found").mkdir(0o700, exist_ok=True)
            if secret := volume.get("secret"):
                for key, value in self.space.ask(f"secrets/{secret['secretName']}")["data"].items():
                    (folder / key).write_bytes(base64.b64decode(value))
                    (folder / key).chmod(secret["defaultMode"])

    def start(self):
        self.admit()
        c = self.container
        c.aliases, c.variables = list(self.names()), {}
        fields = {"metadata.name": self.name, "status.hostIP": "10.0.0.1",
                  f"metadata.labels['{ZONE}']": self.labels.get(ZONE, "")}
        for entry in self.main["env"]:
            c.variables[entry["name"]] = (
                fields[entry["valueFrom"]["fieldRef"]["fieldPath"]] if "valueFrom" in entry
                else self.expand(entry.get("value", "")))
        for volume in self.spec["volumes"]:
            if "persistentVolumeClaim" not in volume:
                shutil.rmtree(c.folder / volume["name"], ignore_errors=True)
        self.fill_volumes()
        for at in self.main["volumeMounts"]:
            c.mount(at["mountPath"], c.folder / at["name"], "ro" if at.get("readOnly") else "rw")
        c.launch([self.expand(word) for word in self.main["command"]])
        return self

    def passes(self, probe):
        assert self.container.process.poll() is None, self.container.log()
        get = self.main[f"{probe}Probe"]["httpGet"]
        port, = (p["containerPort"] for p in self.main["ports"] if p["name"] == get["port"])
        return " 200 " in self.get(port, get["path"]).partition("\n")[0]

    def get(self, port, path):
        at = self.container.address
        return self.container.network.run(
            "bash", "-c", f"{{ cat >&3; cat <&3; }} 3<>/dev/tcp/{at}/{port} || true",
            stdin=f"GET {path} HTTP/1.1\r\nHost: {at}:{port}\r\nConnection: close\r\n\r\n")

    def wait_ready(self):
        poll_until(lambda: all(map(self.passes, ("startup", "liveness", "readiness"))),
                   30, self.container.network.logs, 0.3)
        return self

    def replace(self):
        assert self.container.stop() == 0, self.container.log()
        self.start().wait_ready()

    def run(self, line):
        done = self.container.exec(line)
        assert done.returncode == 0, done.stdout + done.stderr + self.container.network.logs()
        return done.stdout
