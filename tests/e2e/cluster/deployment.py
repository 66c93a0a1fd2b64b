#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the StatefulSet of examples/kubernetes behind the HAProxy of examples/haproxy.

It needs no Kubernetes. Each pod is a network and a mount namespace with the manifest's volumes, in
which its command runs verbatim. The test makes the kubelet's probes, and /etc/hosts replaces DNS.
"""

import contextlib
import csv
import http.client
import json
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import yaml

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.namespaced_cluster import Machine, enter_namespaces, ip
from tests.support.cluster import DETECTING
from tests.support.cluster_job_case import job_code
from tests.support.runner import require_failpoints
from tests.support.server import ROOT, binary, leat, main, until

OBJECTS = {
    (o["kind"], o["metadata"]["name"]): o
    for o in yaml.safe_load_all((ROOT / "examples/kubernetes/leat.yaml").read_text())
}
SET = OBJECTS["StatefulSet", "leat"]["spec"]
(CONTAINER,) = SET["template"]["spec"]["containers"]
PORTS = {port["name"]: port["containerPort"] for port in CONTAINER["ports"]}
NAMES = [f"leat-{i}.{SET['serviceName']}.leat.svc" for i in range(SET["replicas"])]


def fetch(host, port, verb, path, headers=None, context=None):
    """Returns the status and the body, or 0 and the error."""
    connection = (
        http.client.HTTPSConnection(host, port, timeout=60, context=context)
        if context
        else http.client.HTTPConnection(host, port, timeout=60)
    )
    body = json.dumps({"key": "k", "value": {"n": 1}}) if verb == "POST" else None
    try:
        with contextlib.closing(connection):
            connection.request(verb, path, body, headers or {})
            response = connection.getresponse()
            return response.status, response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        return 0, str(error)


class Pod:
    def __init__(self, index, volumes, stack):
        self.name, self.host = f"leat-{index}", f"10.77.{index + 1}.2"
        self.log, self.stack = volumes / f"{self.name}.log", stack
        self.network = Machine.plug_in(self, f"10.77.{index + 1}.1", stack)
        self.path = f"{volumes}/bin:{ROOT}/examples/container:{os.environ['PATH']}"
        (volumes / self.name).mkdir()
        # An overlay lets the pod create its mount points without changing this machine.
        self.mounts = [f"hostname {self.name}"]
        for top in ("/etc", "/var/lib"):
            layer = volumes / f"{self.name}-{Path(top).name}"
            layer.mkdir()
            self.mounts += [
                f"mount -t tmpfs none {layer}; mkdir {layer}/upper {layer}/work",
                f"mount -t overlay none -o lowerdir={top},upperdir={layer}/upper,"
                f"workdir={layer}/work {top}",
            ]
        self.mounts.append(f"mount --bind {volumes}/hosts /etc/hosts")
        self.mounts.append("rm -f /etc/nsswitch.conf; echo 'hosts: files' >/etc/nsswitch.conf")
        for mount in CONTAINER["volumeMounts"]:
            source = volumes / (self.name if mount["name"] == "data" else mount["name"])
            source, target = source / mount.get("subPath", ""), mount["mountPath"]
            if not source.is_file():
                source.mkdir(exist_ok=True)
            create = f"touch {target}" if source.is_file() else f"mkdir -p {target}"
            mode = "ro" if mount.get("readOnly") else "rw"
            self.mounts += [f"mkdir -p {Path(target).parent}", create,
                            f"mount --bind -o {mode} {source} {target}"]  # fmt: skip

    def start(self, env=None):
        script = "\n".join([*self.mounts, 'exec setpriv --pdeathsig KILL "$@"'])
        command = ["unshare", "--mount", "--uts", "sh", "-ec", script, "sh", *CONTAINER["command"],
                   *DETECTING]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                [*self.network, *command], env={**os.environ, "PATH": self.path, **(env or {})},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)  # fmt: skip
        self.stack.callback(self.process.wait)
        self.stack.callback(self.process.kill)

    def execute(self, *command):
        """Starts a command in the running container."""
        enter = ["nsenter", "--target", str(self.process.pid), "--net", "--mount", "--uts"]
        process = self.stack.enter_context(subprocess.Popen(
            [*enter, *command], env={**os.environ, "PATH": self.path}, text=True,
            stdout=subprocess.PIPE))  # fmt: skip
        self.stack.callback(process.kill)
        return process

    def passes(self, probe):
        """Asks like the kubelet: by address, without a credential, and trusting any certificate."""
        get = CONTAINER[probe]["httpGet"]
        context = ssl._create_unverified_context() if get["scheme"] == "HTTPS" else None
        return fetch(self.host, PORTS[get["port"]], "GET", get["path"], context=context)[0] == 200


class Manifest(unittest.TestCase):
    def test_the_objects_refer_to_each_other(self):
        labels = SET["template"]["metadata"]["labels"]
        for name in ("leat", SET["serviceName"]):
            service = OBJECTS["Service", name]["spec"]
            self.assertEqual(service["selector"], labels)
            for port in service["ports"]:
                self.assertEqual(PORTS[port["targetPort"]], port["port"])
        for selecting in (SET, OBJECTS["PodDisruptionBudget", "leat"]["spec"]):
            self.assertEqual(selecting["selector"]["matchLabels"], labels)
        volumes = {v["name"] for v in SET["template"]["spec"]["volumes"]}
        volumes |= {v["metadata"]["name"] for v in SET["volumeClaimTemplates"]}
        self.assertEqual({m["name"] for m in CONTAINER["volumeMounts"]}, volumes)


class Pods(unittest.TestCase):
    def setUp(self):
        self.stack = self.enterContext(contextlib.ExitStack())
        self.volumes = at = Path(self.stack.enter_context(tempfile.TemporaryDirectory()))
        for name in ("bin", "jobs", "settings"):
            (at / name).mkdir()
        (at / "bin/leat").symlink_to(binary())
        (at / "jobs/sums.lua").write_text(job_code())
        (at / "settings/leat.lua").write_text(OBJECTS["ConfigMap", "leat"]["data"]["leat.lua"])
        leat("tls", "init", *NAMES, "--dir", at / "secrets")
        leat("nodes", "secret", at / "secrets/peer-secret")
        self.pods = [Pod(i, at, self.stack) for i in range(len(NAMES))]
        self.publish({})

    def publish(self, addresses):
        lines = [f"{address} {name}\n" for name, address in addresses.items()]
        (self.volumes / "hosts").write_text("".join(["127.0.0.1 localhost\n", *lines]))

    def until(self, what, condition):
        logs = sorted(self.volumes.glob("*.log"))
        return until(lambda: "\n".join([what, *(f.read_text()[-3000:] for f in logs)]), condition)

    def await_waiting(self, pod):
        self.until("it waits for its name", lambda: "to resolve to" in pod.log.read_text())

    def start_pods(self):
        """Starts the pods before their names resolve, and one while it has a former address."""
        self.publish({NAMES[0]: "10.77.1.9"})
        for pod in self.pods:
            pod.start()
        for pod in self.pods:
            self.await_waiting(pod)
        self.publish({name: pod.host for name, pod in zip(NAMES, self.pods, strict=True)})
        for pod in self.pods:
            for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
                self.until(f"{probe} of {pod.name}", lambda p=pod, name=probe: p.passes(name))

    def administer(self, *words):
        """Runs a command in the first pod, and returns its output."""
        process = self.pods[0].execute("leat", *words, "--data", "/var/lib/leat")
        out = process.communicate(timeout=120)[0]
        self.assertEqual(process.returncode, 0, out)
        return out.strip()

    def start_proxy(self):
        secrets = self.volumes / "secrets"
        pair = [(secrets / name).read_text() for name in ("server.pem", "server.key")]
        (secrets / "proxy.pem").write_text("".join(pair))
        env = {f"LEAT_{i + 1}": name for i, name in enumerate(NAMES)} | {"LEAT_TLS": str(secrets)}
        script = f'mount --bind {self.volumes}/hosts /etc/hosts; exec haproxy -db -f "$0"'
        with (self.volumes / "haproxy.log").open("w") as log:
            proxy = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "sh", "-ec", script,
                 ROOT / "examples/haproxy/haproxy.cfg"],
                env={**os.environ, **env}, stdout=log, stderr=log)  # fmt: skip
        self.stack.callback(proxy.wait)
        self.stack.callback(proxy.kill)
        self.context = ssl.create_default_context(cafile=secrets / "ca.pem")

    def backends(self):
        """Returns the proxy's statistics of each pod, or nothing before the proxy listens."""
        rows = csv.DictReader(fetch("127.0.0.1", 8404, "GET", "/;csv")[1].splitlines())
        return [row for row in rows if row.get("svname", "").startswith("leat-")]

    def await_successes(self, token):
        """Waits for more successes in a row than round robin gives while it uses a failing node."""
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        requests = [("POST", "/v1/topics/in/records")] * 6 + [("GET", "/q/sums/total")] * 6
        self.until("all requests succeed", lambda: all(
            fetch("localhost", 8443, *request, headers, self.context)[0] == 200
            for request in requests))  # fmt: skip

    def test_the_service_continues_while_a_pod_is_cut_off(self):
        self.start_pods()
        self.start_proxy()
        self.until("all are in sync", lambda: self.pods[0].execute(
            "leat", "nodes", "status", "--data", "/var/lib/leat").wait(120) == 0)
        token = self.administer("token", "add", "app", "--query", "*", "--produce", "*")
        for topic in ("in", "out"):
            self.until(f"{topic} exists", lambda t=topic: self.has_topic(t))
        self.administer("nodes", "lead", "1")
        self.await_successes(token)

        cut, other, _ = self.pods
        rules = [f"from {a.host} to {b.host} blackhole"
                 for pod in self.pods[1:] for a, b in ((cut, pod), (pod, cut))]  # fmt: skip
        ip(*(f"rule add {rule}" for rule in rules))
        self.until("the pod is not ready", lambda: not cut.passes("readinessProbe"))
        self.until("the proxy has noticed", lambda: self.backends()[0]["status"] == "DOWN")

        def is_avoided():
            n_sessions = self.backends()[0]["stot"]
            self.await_successes(token)
            return self.backends()[0]["stot"] == n_sessions

        self.until("requests succeed without the pod", is_avoided)
        self.assertTrue(cut.passes("livenessProbe"))

        # The hook holds a pod that the majority needs, until the other one is back.
        def may_stop():
            return other.execute("leat-ready", "/healthz/stoppable").wait(120) == 0

        self.until("the other pod is needed", lambda: not may_stop())
        hook = other.execute(*CONTAINER["lifecycle"]["preStop"]["exec"]["command"])
        self.await_successes(token)
        self.assertIsNone(hook.poll())
        ip(*(f"rule delete {rule}" for rule in rules))
        self.assertEqual(hook.wait(120), 0)
        self.until("the pod is used again", lambda: self.backends()[0]["status"] == "UP")
        other.process.terminate()
        self.assertEqual(other.process.wait(120), 0)
        self.until("the proxy has noticed", lambda: self.backends()[1]["status"] == "DOWN")
        self.await_successes(token)

    def has_topic(self, topic):
        data = ("--data", "/var/lib/leat")
        self.pods[0].execute("leat", "topics", "create", topic, *data).communicate(timeout=120)
        listing = self.pods[0].execute("leat", "topics", *data).communicate(timeout=120)[0]
        return any(line.split()[:1] == [topic] for line in listing.splitlines())

    def test_a_signal_ends_the_wait_for_the_name(self):
        pod = self.pods[0]
        pod.start()
        self.await_waiting(pod)
        pod.process.terminate()
        self.assertEqual(pod.process.wait(120), 0)

    def test_control_without_the_wait_a_pod_exits(self):
        env = {"LEAT_FAIL": "no_wait_for_own_name"}
        require_failpoints(env)
        self.pods[0].start(env)
        self.assertEqual(self.pods[0].process.wait(60), 2)


if __name__ == "__main__":
    if os.geteuid() != 0 or not shutil.which("haproxy"):
        print("this test needs root and haproxy")
        sys.exit(77)
    enter_namespaces()
    main()
