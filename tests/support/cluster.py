# SPDX-License-Identifier: Apache-2.0
"""Runs a cluster of `leat serve` processes on loopback.

    with Cluster("--topic", "orders=3") as cluster:
        first = cluster.in_sync()
        first.kill()
        cluster.leader().produce("orders", {"id": 1})
        first.start()

Each node is a `Server` with its own data directory, ports and copy of the job files. The cluster's
leader is read from Kafka's Metadata response, as a client sees it.
"""

import json
import shutil
import signal
import uuid
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple, Self, TypeVar

from tests.support.raw_kafka import METADATA, Closed, i32, string
from tests.support.server import Server, await_stop, free_port, leat, until

T = TypeVar("T")


class View(NamedTuple):
    """What one node tells clients about the cluster."""

    leader: int  # -1 if it knows none
    ports: dict[int, int]  # the Kafka port of each node, by its number
    cluster_id: str


class Node(Server):
    """One node. It keeps its ports and its data across restarts."""

    def __init__(self, *args: str, jobs: Mapping[str, str] | None = None,
                 settings: str | None = None, env: Mapping[str, str] | None = None):
        super().__init__(*args, settings=settings, env=env)
        self.args += [self.file(name, text) for name, text in (jobs or {}).items()]
        self.peer = f"127.0.0.1:{free_port()}"
        self.peers: list[str] = []  # without any, it runs as a single node
        self.is_paused = False

    def command(self) -> list[str]:
        flags = [word for peer in self.peers for word in ("--peer", peer)]
        return [*super().command(), *flags, *(["--peer-listen", self.peer] if flags else [])]

    def launch(self) -> None:
        self.is_paused = False
        super().launch()

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)
        await_stop(self.process)
        self.is_paused = True

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)
        self.is_paused = False

    def erase(self) -> None:
        """Kills the node and deletes its data directory, as if the disk were replaced."""
        self.kill()
        shutil.rmtree(self.data)

    def is_awake(self) -> bool:
        return self.is_running() and not self.is_paused

    def metric(self, series: str) -> float | None:
        """Returns the value of a series, which is given with its labels, or None."""
        for line in self.request("GET", "/metrics").body.splitlines():
            name, _, value = line.rpartition(" ")
            if name == series:
                return float(value)
        return None

    def view(self) -> View | None:
        """Returns None while the node does not respond."""
        try:
            with self.connect() as c:
                r = c.call(METADATA, 2, i32(0))
                brokers = r.array(lambda: (r.i32(), r.string(), r.i32(), r.string()))
                cluster_id, leader = r.string(), r.i32()
        except (OSError, Closed):
            return None
        return View(leader, {number: port for number, _, port, _ in brokers}, cluster_id)

    @property
    def number(self) -> int:
        def find() -> int | None:
            view = self.view()
            return view and next((n for n, p in view.ports.items() if p == self.kafka_port), None)

        return int(until(lambda: f"the node has joined:\n{self.trace()}", find))

    def is_in_sync(self) -> bool:
        return self.metric("leat_node_in_sync") == 1

    def is_serving(self) -> bool:
        """Returns whether the node's group coordinator responds, which only a leader's does."""
        try:
            with self.connect() as c:
                r = c.call(15, 0, i32(1) + string("cluster-probe"))  # DescribeGroups
                r.i32()
                return bool(r.i16() == 0)
        except (OSError, Closed):
            return False


class Cluster:
    """The nodes of one cluster. `args` go to each, and `jobs` maps file names to code."""

    def __init__(self, *args: str, size: int = 3, jobs: Mapping[str, str] | None = None,
                 kind: type[Node] = Node, settings: str | None = None,
                 env: Mapping[str, str] | None = None):
        self.create = lambda: kind(*args, jobs=jobs, settings=settings, env=env)
        self.nodes = [self.create() for _ in range(size)]
        for node in self.nodes:
            node.peers = [n.peer for n in self.nodes]

    def __enter__(self) -> Self:
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *_: object) -> None:
        self.close()

    def start(self) -> Self:
        """Starts the nodes that do not run, and waits until all are in sync."""
        for node in self.nodes:
            if not node.is_running():
                node.launch()
        self.in_sync()
        return self

    def close(self) -> None:
        """Kills all nodes, and deletes their data."""
        for node in self.nodes:
            node.kill()
            node.close()

    def add(self) -> Node:
        """Creates another node, which knows all the others, without starting it."""
        node = self.create()
        self.nodes.append(node)
        node.peers = [n.peer for n in self.nodes]
        return node

    @property
    def brokers(self) -> str:
        return ",".join(node.address for node in self.nodes)

    def awake(self) -> Sequence[Node]:
        return [node for node in self.nodes if node.is_awake()]

    def until(self, what: str, condition: Callable[[], T | None], seconds: int = 60) -> T:
        """Returns the first true value of `condition`. Fails at once if a node has crashed."""
        def check() -> T | None:
            for node in self.nodes:
                if node.process and node.process.poll() not in (None, 0, -signal.SIGKILL):
                    node.ended()
            return condition()

        found: T = until(lambda: f"{what}:\n{self.traces()}", check, seconds)
        return found

    def find_leader(self) -> Node | None:
        """Returns the node that serves, if all nodes that are awake name it."""
        views = [node.view() for node in self.awake()]
        ports = {view and view.ports.get(view.leader) for view in views}
        return next((n for n in self.awake() if ports == {n.kafka_port} and n.is_serving()), None)

    def leader(self, seconds: int = 60) -> Node:
        """Waits until a leader serves, and returns it."""
        return self.until("a leader serves", self.find_leader, seconds)

    def followers(self) -> Sequence[Node]:
        leader = self.leader()
        return [node for node in self.awake() if node is not leader]

    def in_sync(self, seconds: int = 60) -> Node:
        """Waits until all nodes that are awake are in the in-sync set, and returns the leader.

        A node that has just restarted still finds itself in the set as it last knew it, so all
        nodes must also have applied the same changes of the set.
        """
        def find() -> Node | None:
            leader = self.find_leader()
            try:
                changes = {n.metric("leat_node_set_changes_total") for n in self.awake()}
                is_agreed = len(changes) == 1 and all(n.is_in_sync() for n in self.awake())
                return leader if is_agreed else None
            except OSError:  # an HTTP port is not open yet
                return None

        return self.until("all nodes are in sync", find, seconds)

    def hand_over(self, successor: Node) -> None:
        """Makes a node the leader. It asks again, since the node may be out of sync at first."""
        def leads() -> bool:
            leader = self.find_leader()
            if leader not in (None, successor):
                leader.request("POST", f"/v1/nodes/{successor.number}/lead", {})
            return leader is successor

        self.until(f"{successor.peer} leads", leads)

    def add_token(self, *options: str) -> tuple[str, dict[str, str]]:
        """Returns the name of a new token, and the header that logs in with it."""
        def add() -> tuple[str, dict[str, str]] | None:
            name = f"app{uuid.uuid4().hex}"  # an attempt that fails may have taken its name
            done = leat("token", "add", name, *options, "--json", "--data", self.leader().data,
                        code=None)
            if done.code != 0:
                return None
            return name, {"Authorization": f"Bearer {json.loads(done.out)['token']}"}

        return self.until("a token is added", add)

    def traces(self) -> str:
        """Returns the end of each started node's log, for the message of a failure."""
        return "\n".join(f"--- {n.peer} ---\n{n.trace()}" for n in self.nodes if n.process)
