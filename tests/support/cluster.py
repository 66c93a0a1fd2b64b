# SPDX-License-Identifier: Apache-2.0
"""Runs a cluster of `leat serve` processes on loopback.

    with Cluster("--topic", "orders=3") as cluster:
        cluster.kill(cluster.leader()).produce("orders", {"id": 1})
        cluster.start()
        cluster.hand_over(cluster.followers()[0])

Each node is a `Server` with its own data directory, ports and copy of the job files. The cluster's
leader is read from Kafka's Metadata response, as a client sees it.

The nodes have timeouts of a minute, so a busy machine changes neither the leader nor the in-sync
set. Forming a cluster, handing over, and replacing a leader that was killed wait for no timeout. A
test in which a node must be found silent passes DETECTING or LAGGING. `start`, `kill` and
`hand_over` end with `settle`, after which a command needs no second attempt.
"""

import json
import shutil
import signal
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, Self, TypeVar

from tests.support.failover_cluster import is_blocked, is_opening, is_owned
from tests.support.raw_kafka import METADATA, Closed, i32, string
from tests.support.server import Server, await_stop, free_port, leat, until

T = TypeVar("T")

STEADY = ("--node-timeout", "60s", "--lag-timeout", "60s")
# For a leader that is paused, or that must step down or stop without a majority; for a lease that
# must lapse; and for a stopped node that is removed, or is replaced by an empty one.
DETECTING = ("--node-timeout", "2s", "--lag-timeout", "2s")
# For a follower that must leave the in-sync set because it makes no progress.
LAGGING = ("--lag-timeout", "1s")
# The defaults of `leat serve`, for the tests that measure them.
DEFAULT_TIMEOUTS = ("--node-timeout", "500ms", "--lag-timeout", "200ms")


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
        self.timeouts = STEADY  # `args` override them
        self.is_paused = False

    def command(self) -> list[str]:
        program, verb, *words = super().command()
        if not self.peers:
            return [program, verb, *words]
        peers = [word for peer in self.peers for word in ("--peer", peer)]
        return [program, verb, *self.timeouts, *words, *peers, "--peer-listen", self.peer]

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

    def start(self, owners: bool = True) -> Self:
        """Starts the nodes that do not run, and settles.

        Only a timeout begins an election among nodes that have all restarted, so nodes that
        return without a running majority get DETECTING until their next start.
        """
        stopped = [node for node in self.nodes if not node.is_running()]
        needs_election = (len(self.awake()) <= len(self.nodes) // 2
                          and any(Path(node.data, "raft.db").exists() for node in stopped))
        for node in stopped:
            node.timeouts = DETECTING if needs_election else STEADY
            node.launch()
        self.settle(owners=owners)
        return self

    def kill(self, node: Node) -> Node:
        """Kills a node of a minority, settles, and returns the leader."""
        node.kill()
        return self.settle()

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

    def settle(self, seconds: int = 60, owners: bool = True) -> Node:
        """Waits until a leader serves, the in-sync set is the nodes that are awake, and every job
        has an owner or a reason to have none. Returns the leader.

        A node that has just restarted still finds itself in the set as it last knew it, so all
        nodes must also have applied the same changes of the set. A test that holds up a takeover
        clears `owners`.
        """
        def find() -> Node | None:
            leader, awake = self.find_leader(), self.awake()
            if leader is None:
                return None
            try:
                changes = {node.metric("leat_node_set_changes_total") for node in awake}
                if len(changes) != 1 or not all(node.is_in_sync() for node in awake):
                    return None
                status = leader.request("GET", "/status").json
            except (OSError, ValueError):  # an HTTP port is not open yet
                return None
            if status.get("nodes", {}).get("in_sync") != len(awake):
                return None
            jobs = status["jobs"] if owners else []
            settled = all(is_blocked(j) or (is_owned(j) and not is_opening(j)) for j in jobs)
            return leader if settled else None

        return self.until("the cluster has settled", find, seconds)

    def hand_over(self, successor: Node) -> None:
        """Makes a node the leader by a command, and settles."""
        self.settle()
        leat("nodes", "lead", successor.number, "--data", successor.data)
        assert self.settle() is successor, f"{successor.peer} does not lead:\n{self.traces()}"

    def add_token(self, name: str, *options: str) -> dict[str, str]:
        """Adds a token, and returns the header that logs in with it."""
        done = leat("token", "add", name, *options, "--json", "--data", self.leader().data)
        return {"Authorization": f"Bearer {json.loads(done.out)['token']}"}

    def traces(self) -> str:
        """Returns the end of each started node's log, for the message of a failure."""
        return "\n".join(f"--- {n.peer} ---\n{n.trace()}" for n in self.nodes if n.process)
