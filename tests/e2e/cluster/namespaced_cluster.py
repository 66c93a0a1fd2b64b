# SPDX-License-Identifier: Apache-2.0
"""Three nodes, each in its own network namespace and on a file system that can lose power.

The calling process moves into a private namespace, which routes between the nodes:

    clients ── router ─┬─ 10.77.1.2
                       ├─ 10.77.2.2
                       └─ 10.77.3.2

A cut is a routing rule that silently drops the packets from one node to another. Clients always
reach every node, also one that has lost the others. No packet can leave the namespaces.
"""

import os
import subprocess
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

from tests.support import netns
from tests.support.cluster import Cluster, Node
from tests.support.disk import Disk
from tests.support.raw_kafka import METADATA, Closed, array, string
from tests.support.server import binary, free_port, leat

CLONE_NEWNS = 0x20000
DISK_MIB = 1024
SETTINGS = """return {
  listen = {
    kafka = { { at = "%(host)s:%(kafka)d", tls = false, auth = false, insecure = true },
              { at = "%(host)s:%(login)d", tls = false, insecure = true } },
    http = { at = "0.0.0.0:%(http)d", advertise = "%(host)s", tls = false, auth = false,
             insecure = true },
    registry = { at = "%(host)s:%(registry)d", tls = false, auth = false, insecure = true },
  },
  auth = { by = { "scram" } },
  super = { "User:ANONYMOUS" },
  broker = {
    ["log.cleaner.backoff.ms"] = 200,
    ["group.initial.rebalance.delay.ms"] = 0,
    ["group.consumer.heartbeat.interval.ms"] = 300,
    ["group.consumer.session.timeout.ms"] = 6000,
  },
}
"""


def enter_namespaces():
    """Gives this process its own network and mounts, which vanish when it exits."""
    netns.enter()
    netns.unshare(CLONE_NEWNS)
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    # The private copies of other tests' mounts would keep their disks attached across a power cut.
    for mount in Path("/var/tmp").glob("leat-disk-*/mount"):
        subprocess.run(["umount", "--lazy", "--quiet", mount], check=False)
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1")


def ip(*commands: str, prefix: Sequence[str] = ()):
    text = "".join(f"{command}\n" for command in commands)
    subprocess.run([*prefix, "ip", "-batch", "-"], input=text, text=True, check=True)


class Machine(Node):
    """A node with its own network stack and disk; `stack` removes them."""

    def __init__(self, index: int, stack: ExitStack, *args: str, **options):
        super().__init__(*args, **options)
        self.name, self.host = "abc"[index], f"10.77.{index + 1}.2"
        self.peer, self.login_port = f"{self.host}:9094", free_port()
        self.disk = stack.enter_context(Disk("ext4", DISK_MIB))
        self.data = f"{self.disk.mount}/data"
        self.ballast = Path(self.disk.mount, "ballast")
        ports = {"kafka": self.kafka_port, "http": self.http_port, "registry": self.registry_port}
        settings = SETTINGS % {"host": self.host, "login": self.login_port, **ports}
        self.args.insert(0, self.file("leat.lua", settings))
        self.inside = self.plug_in(f"10.77.{index + 1}.1", stack)
        stack.callback(self.close)
        stack.callback(self.kill)

    def plug_in(self, router: str, stack: ExitStack) -> list[str]:
        """Creates the node's namespace, and returns the words that run a command in it."""
        holder = stack.enter_context(subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "echo; exec cat"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))  # fmt: skip
        holder.stdout.readline()
        link, inside = f"to-{self.name}", ["nsenter", "--target", str(holder.pid), "--net"]
        ip(
            f"link add name {link} type veth peer name eth0 netns {holder.pid}",
            f"address add {router}/24 dev {link}",
            f"link set dev {link} up",
        )
        stack.callback(ip, f"link delete dev {link}")
        ip(
            "link set dev lo up",
            f"address add {self.host}/24 dev eth0",
            "link set dev eth0 up",
            f"route add default via {router}",
            prefix=inside,
        )
        return inside

    @property
    def address(self):
        return f"{self.host}:{self.kafka_port}"

    @property
    def http(self):
        return f"{self.host}:{self.http_port}"

    @property
    def registry(self):
        return f"{self.host}:{self.registry_port}"

    def command(self):
        peers = [word for peer in self.peers for word in ("--peer", peer)]
        serve = [binary(), "serve", *self.args, "--data", self.data, *peers]
        return [*self.inside, "setpriv", "--pdeathsig", "KILL", *serve]

    def run(self, *args: str) -> subprocess.CompletedProcess:
        """Runs a command on the node's machine, as its administrator."""
        command = [*self.inside, binary(), *args, "--data", self.data]
        return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)

    def fill_disk(self):
        """Takes all space that is free now."""
        with open(self.ballast, "ab", buffering=0) as file:
            for size in (1 << 26, 1 << 21, 1 << 16, 1 << 12):
                with suppress(OSError):
                    while True:
                        os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size)

    def free_disk(self):
        """Removes the ballast durably, so that a power cut does not bring it back."""
        self.ballast.unlink()
        subprocess.run(["sync", self.disk.mount], check=True)

    def replica_sets(self, topic: str) -> tuple[set[int], set[int]] | None:
        """Returns the replicas and the in-sync replicas that this node reports."""
        try:
            with self.connect() as c:
                r = c.call(METADATA, 0, array([topic], string))
        except (OSError, Closed):
            return None
        r.array(lambda: (r.i32(), r.string(), r.i32()))
        if (r.i32(), r.i16(), r.string()) != (1, 0, topic) or r.i32() == 0:
            return None
        r.i16(), r.i32(), r.i32()
        return set(r.array(r.i32)), set(r.array(r.i32))

    def segments(self, topic: str, partition: int) -> bytes | None:
        """Returns the batches in the node's files, or None if those are changing."""
        try:
            for path in Path(self.data).glob("topics/*/partition.metadata"):
                if f"name: {topic}\n" in path.read_text():
                    directory = path.parent / str(partition)
                    names = sorted(directory.glob("*.log"))
                    batches = b"".join(name.read_bytes() for name in names)
                    stable = names == sorted(directory.glob("*.log"))
                    return batches if stable and not any(directory.glob("cleaning.*")) else None
        except FileNotFoundError:
            return None
        return b""


class NamespacedCluster(Cluster):
    """Call enter_namespaces first. `stack` shuts the cluster down."""

    def __init__(self, stack: ExitStack, *args: str, jobs: Mapping[str, str], fail: str):
        super().__init__(size=0)
        options = {"jobs": jobs, "env": {"LEAT_FAIL": fail}}
        self.nodes = [Machine(i, stack, *args, **options) for i in range(3)]
        self.rules: list[str] = []
        secret = f"{self.nodes[0].folder}/secret"
        leat("nodes", "secret", secret)
        for node in self.nodes:
            node.peers = [n.peer for n in self.nodes]
            node.args += ["--secret", secret]
        stack.callback(self.heal)

    def cut(self, links: Iterable[tuple[Machine, Machine]]):
        """Drops the packets from the first node of each pair to the second."""
        rules = [f"from {a.host} to {b.host} blackhole" for a, b in links]
        ip(*(f"rule add {rule}" for rule in rules))
        self.rules += rules

    def isolate(self, node: Machine):
        others = [n for n in self.nodes if n is not node]
        self.cut([link for other in others for link in ((node, other), (other, node))])

    def heal(self):
        if self.rules:
            ip(*(f"rule delete {rule}" for rule in self.rules))
        self.rules = []
