# SPDX-License-Identifier: Apache-2.0
"""The five ways to host a service, behind one interface. All use TLS and logins."""

import json
import os
import re
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path

from tests.model.lifecycle.machines import (
    HTTP_PORT,
    KAFKA_PORT,
    REGISTRY_PORT,
    Machine,
    Site,
    Unavailable,
    host_of,
)
from tests.support.server import binary, leat

SHARDS = 2
USER, PASSWORD = "admin", "first-password"


def lua(value) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"[{lua(k)}] = {lua(v)}" for k, v in value.items()) + " }"
    if isinstance(value, list):
        return "{ " + ", ".join(map(lua, value)) + " }"
    return json.dumps(value)


class Hosting:
    """One server with its own broker. The other hostings override what differs."""

    name = "single"
    size = 1  # of the servers that run jobs; with more than one, any one may fail
    has_shards = False
    refuses: frozenset[str] = frozenset()  # the features that it does not accept

    def __init__(self, site: Site, folder: Path, stack: ExitStack):
        self.site = site
        self.nodes = [Machine(site, i, folder, stack) for i in range(self.size)]
        self.brokers = self.nodes
        self.options: list[str] = []
        self.memory: str | None = None  # the budget of the nodes

    @property
    def machines(self) -> list[Machine]:
        return list(dict.fromkeys(self.brokers + self.nodes))

    def common_settings(self, m: Machine) -> dict:
        return {
            "data": str(m.data),
            "listen": {"http": f"{m.host}:{HTTP_PORT}"},
            "tls": {"cert": f"{self.site.tls}/server.pem", "key": f"{self.site.tls}/server.key"},
        }

    def broker_settings(self, m: Machine, topics: dict) -> dict:
        settings = self.common_settings(m)
        settings["listen"]["kafka"] = f"{m.host}:{KAFKA_PORT}"
        settings["listen"]["registry"] = f"{m.host}:{REGISTRY_PORT}"
        return settings | {"auth": True, "super": [f"User:{USER}"], "topics": topics}

    def node_settings(self, m: Machine, topics: dict) -> dict:
        return self.broker_settings(m, topics)

    def install(self, service, sinks: dict):
        """Writes the files of every node."""
        topics = {t: {"partitions": n, "retention": "forever"} for t, n in service.topics.items()}
        jobs = service.deployed_jobs()
        self.job = jobs[0].name
        shared = {"jobs": [f"{job.name}.lua" for job in jobs], "sinks": sinks}
        if self.memory:
            shared["memory"] = self.memory
        if self.has_shards:
            shared["shards"] = {job.name: SHARDS for job in jobs if "shards" in job.features}
        for m in self.machines:
            if m in self.nodes:
                shutil.copytree(service.folder, m.folder, dirs_exist_ok=True)
                settings = self.node_settings(m, topics) | shared
            else:
                settings = self.broker_settings(m, topics)
            m.write("leat.lua", f"return {lua(settings)}\n")

    def start(self, m: Machine, *options: str):
        m.start(*(self.options if m in self.nodes else ()), *options)

    def start_all(self, favoured: Machine):
        """Starts the stopped machines so that `favoured` is likely to lead."""
        for m in sorted(self.machines, key=lambda m: m is not favoured):
            if m.process is None:
                self.start(m)

    def boot(self, life):
        """Starts everything for the first time, and creates the administrator."""
        self.start_all(self.nodes[0])
        self.add_user(life)

    def add_user(self, life):
        broker = self.brokers[0]
        life.wait("progress", lambda: broker.admin("status"))

        def add():
            if USER not in broker.admin("user", "list"):
                broker.admin("user", "add", USER, stdin=PASSWORD)

        life.wait("progress", add)

    def token(self, *args: str, on: Machine | None = None) -> str:
        """Runs `leat token`, and returns its output."""
        return (on or self.nodes[0]).admin("token", *args).strip()

    def leader(self, clients, among: list[Machine]) -> Machine:
        """Returns the node that runs the first job."""
        return self.nodes[0]

    def check_redundancy(self):
        """Raises Unavailable unless the hosting says that any one node may fail."""

    def hand_over(self, m: Machine, clients):
        """Asks for `m` to lead, where a command can do that."""


class LocalShards(Hosting):
    name, has_shards = "shards", True


class External(Hosting):
    """Jobs on another cluster, for which a leat broker stands in."""

    name = "kafka"

    def __init__(self, site: Site, folder: Path, stack: ExitStack):
        super().__init__(site, folder, stack)
        self.brokers = [Machine(site, 3, folder, stack)]
        self.tokens = folder / "tokens"
        self.tokens.touch(0o600)

    def broker_settings(self, m: Machine, topics: dict) -> dict:
        groups = {"group.min.session.timeout.ms": 100, "group.initial.rebalance.delay.ms": 0}
        return super().broker_settings(m, topics) | {"broker": groups}

    def node_settings(self, m: Machine, topics: dict) -> dict:
        m.write("password", PASSWORD)
        broker, ca = self.brokers[0].host, f"{self.site.tls}/ca.pem"
        client = {
            "security.protocol": "sasl_ssl",
            "ssl.ca.location": ca,
            "sasl.mechanism": "SCRAM-SHA-256",
            "sasl.username": USER,
            "sasl.password": {"file": "password"},
            "compression.type": "none",  # the oracle's client cannot decompress
        }
        registry = f"https://{broker}:{REGISTRY_PORT}"
        return self.common_settings(m) | {
            "kafka": {"brokers": f"{broker}:{KAFKA_PORT}", "client": client},
            "registry": {"url": registry, "user": USER, "password_file": "password", "ca": ca},
            "auth": {"tokens": str(self.tokens)},
        }

    def boot(self, life):
        self.start(self.brokers[0])
        self.add_user(life)
        self.start_all(self.nodes[0])

    def token(self, *args: str, on: Machine | None = None) -> str:
        return leat("token", *args, "--file", self.tokens).out.strip()


class PeerSecret:
    """A mixin for the hostings whose nodes reach each other."""

    refuses = frozenset({"sqlite-outbox"})

    def new_secret(self) -> str:
        path = self.nodes[0].folder / "generated"
        path.unlink(missing_ok=True)
        leat("nodes", "secret", path)
        return path.read_text().strip()

    def install(self, service, sinks: dict):
        super().install(service, sinks)
        self.secret = self.new_secret()
        for m in self.nodes:
            m.write("secret", self.secret + "\n")


class Replicated(PeerSecret, External):
    name, size, has_shards = "replicate", 2, True

    def node_settings(self, m: Machine, topics: dict) -> dict:
        settings = super().node_settings(m, topics)
        settings["kafka"] |= {"replicate": True, "standby": True, "session_timeout": "4s"}
        return settings | {"nodes": {"secret": "secret", "advertise": m.host}}

    def leader(self, clients, among: list[Machine]) -> Machine:
        for m in among:
            if m.is_awake():
                for job in clients.status(m)["jobs"]:
                    if (
                        job["job"] == self.job
                        and job["replication"]["processes"][0]["role"] == "owner"
                    ):
                        return m
        raise Unavailable(f"job {self.job} has no owner")

    def check_redundancy(self):
        for m in self.nodes:
            for job in json.loads(m.admin("status", "--json"))["jobs"]:
                own = job.get("replication", {"processes": [{"role": None}]})["processes"][0]
                if own["role"] != "owner" and not (own["role"] == "standby" and own["caught_up"]):
                    raise Unavailable(f"{m} has no current copy of {job['job']}: {own}")


class ThreeNodes(PeerSecret, Hosting):
    name, size = "cluster", 3

    def node_settings(self, m: Machine, topics: dict) -> dict:
        nodes = {"peers": [host_of(i) for i in range(self.size)], "secret": "secret"}
        nodes |= {"timeout": "1500ms", "lag_timeout": "1s"}
        return super().node_settings(m, topics) | {"nodes": nodes}

    def start_all(self, favoured: Machine):
        is_first_start = not any(m.data.exists() for m in self.nodes)
        if favoured.process is None and not is_first_start:
            self.start(favoured, "--node-timeout", "600ms")
        super().start_all(favoured)

    def leader(self, clients, among: list[Machine]) -> Machine:
        for m in among:
            if m.is_awake() and clients.status(m)["nodes"]["role"] == "leader":
                return m
        raise Unavailable("no node leads")

    def check_redundancy(self):
        self.nodes[0].admin("nodes", "status")

    def hand_over(self, m: Machine, clients):
        m.admin("nodes", "lead", str(clients.status(m)["nodes"]["node"]))


HOSTINGS = {h.name: h for h in (Hosting, LocalShards, External, Replicated, ThreeNodes)}

# The release that introduced each interface which jobs, events and checks use.
CAPABILITIES = dict.fromkeys(
    "serving-probe clock-skew token-rotation peer-secrets read-repair table-changelog".split(),
    (0, 3, 0),
)
CAPABILITIES |= dict.fromkeys(
    "key-isolation connection-timeouts filtered-changelog drift backfill".split(), (0, 3, 0)
)
CAPABILITIES["memory-budget"] = (0, 3, 0)
CAPABILITIES["shrinking"] = (0, 3, 0)
CAPABILITIES["purge"] = (0, 3, 0)
CAPABILITIES["deploy"] = (0, 3, 0)  # with revisions
CAPABILITIES["automatic-versions"] = (0, 4, 0)
CAPABILITIES["previous-release"] = (0, 3, 0)  # it also needs that binary, in LEAT_BEFORE


def capabilities(program: str | None = None) -> set[str]:
    """Returns the interfaces of a binary, by default of the one under test."""
    version = subprocess.check_output([program or binary(), "--version"], text=True)
    release = tuple(map(int, re.search(r"(\d+)\.(\d+)\.(\d+)", version).groups()))
    found = {name for name, since in CAPABILITIES.items() if release >= since}
    return found if "LEAT_BEFORE" in os.environ else found - {"previous-release"}
