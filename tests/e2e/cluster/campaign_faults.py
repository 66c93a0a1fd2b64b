# SPDX-License-Identifier: Apache-2.0
"""The faults of campaign.py. Each is undone before the next begins, but the cluster is given time
to bring all nodes back in sync only before some of them."""

import itertools
import random
import shutil
import subprocess
import time
from collections import defaultdict
from collections.abc import Sequence

from tests.crash.campaign import Violation
from tests.e2e.cluster.namespaced_cluster import Machine, NamespacedCluster
from tests.support.raw_kafka import Closed, batch

PROBE_TOPIC = "probe"
PATIENCE_S = 60
# The directed links among the leader, 0, and its followers. A pattern is a bit mask of cut links.
LINKS = list(itertools.permutations(range(3), 2))
N_PATTERNS = 2 ** len(LINKS) - 1
OUTAGE_S = 4  # long enough for the leader to compact away a tombstone that a follower has missed


class Faults:
    def __init__(self, cluster: NamespacedCluster, rng: random.Random):
        self.cluster, self.rng = cluster, rng
        # For each kind of fault: the seconds until the next acknowledgement, if all were in sync.
        self.gaps: dict[str, list[float]] = defaultdict(list)
        self.was_whole = False

    # --- waiting ---

    def is_whole(self, without: int = -1) -> bool:
        """Returns whether all nodes report the same three nodes as replicas and as in sync."""
        sets = [node.replica_sets(PROBE_TOPIC) for node in self.cluster.nodes]
        members = sets[0][0] if sets[0] else set()
        return len(members - {without}) == 3 and all(s == (members, members) for s in sets)

    def await_whole(self, without: int = -1):
        """Waits until all nodes are in sync. A node that never catches up is a violation."""
        try:
            self.cluster.until("all nodes are in sync", lambda: self.is_whole(without), PATIENCE_S)
        except AssertionError as e:
            raise Violation(str(e)) from e

    def acknowledges(self, node: Machine) -> bool:
        try:
            with node.connect(timeout=0.25) as c:
                return c.produce(PROBE_TOPIC, 0, batch([(None, b"")]))[0] == 0
        except (OSError, Closed):
            return False

    def await_acknowledgement(self, kind="", since=0.0, nodes: Sequence[Machine] = ()):
        self.cluster.until(
            "a write is acknowledged",
            lambda: any(map(self.acknowledges, nodes or self.cluster.awake())),
            PATIENCE_S,
        )
        if kind and self.was_whole:
            self.gaps[kind].append(round(time.monotonic() - since, 3))

    def prepare(self, needs_whole: bool) -> list[Machine]:
        """Returns the leader, and then its followers in random order."""
        if needs_whole:
            self.await_whole()
        leader = self.cluster.leader(PATIENCE_S)
        self.was_whole = needs_whole or self.is_whole()
        return [leader, *self.rng.sample([n for n in self.cluster.nodes if n is not leader], 2)]

    def inject(self, fault: str):
        """Injects a fault, given as a kind or as "cut PATTERN"."""
        kind, *pattern = fault.split()
        getattr(self, kind)(*map(int, pattern))

    # --- processes ---

    def kill(self):
        leader, _, _ = self.prepare(self.rng.random() < 0.4)
        since = time.monotonic()
        leader.kill()
        if self.was_whole and self.rng.random() < 0.8:
            self.await_acknowledgement("kill", since)
        leader.launch()

    def stop(self):
        leader, *followers = self.prepare(True)
        since = time.monotonic()
        leader.process.terminate()
        self.await_acknowledgement("stop", since, followers)
        if code := leader.process.wait(PATIENCE_S):
            raise Violation(f"the leader ends with {code} after SIGTERM:\n{leader.trace()}")
        leader.launch()

    def pause(self):
        leader, follower, _ = self.prepare(True)
        victim = leader if self.rng.random() < 0.8 else follower
        since = time.monotonic()
        victim.pause()
        if self.rng.random() < 0.25:  # it continues during the election
            time.sleep(self.rng.uniform(0.3, 1.0))
        else:
            self.await_acknowledgement("pause" if victim is leader else "follower's pause", since)
            time.sleep(self.rng.uniform(0, 0.3))
        victim.resume()

    def outage(self):
        """Keeps a follower away, and kills the leader as soon as that follower is back."""
        leader, follower, _ = self.prepare(True)
        follower.kill()
        self.await_acknowledgement()
        time.sleep(OUTAGE_S)
        follower.launch()
        time.sleep(self.rng.uniform(0, 0.6))
        leader.kill()
        time.sleep(self.rng.uniform(0, 1))
        leader.launch()

    # --- the network ---

    def cut(self, pattern: int):
        nodes = self.prepare(True)
        links = {link for i, link in enumerate(LINKS) if pattern >> i & 1}
        self.cluster.cut((nodes[a], nodes[b]) for a, b in links)
        since = time.monotonic()
        if any(not {(a, b), (b, a)} & links for a, b in LINKS):  # a majority is still connected
            self.await_acknowledgement("cut", since)
        time.sleep(max(0, since + self.rng.uniform(1, 1.5) - time.monotonic()))
        self.cluster.heal()

    # --- disks ---

    def power(self):
        leader, follower, _ = self.prepare(self.rng.random() < 0.4)
        victim = leader if self.rng.random() < 0.7 else follower
        self.cluster.isolate(victim)  # a machine without power does not close its connections
        since = time.monotonic()
        victim.kill()
        shut_down, *remount = victim.disk.cut_commands()
        subprocess.run(shut_down, check=True)
        if self.was_whole:
            self.await_acknowledgement("power" if victim is leader else "follower's power", since)
        for command in remount:
            subprocess.run(command, check=True)
        self.cluster.heal()
        victim.launch()

    def blackout(self):
        """Cuts the power of all nodes. In half of the cases only two return at first."""
        nodes = self.prepare(self.rng.random() < 0.5)
        for end in (Machine.pause, Machine.kill, lambda node: node.disk.cut()):
            for node in nodes:
                end(node)
        late, *early = nodes if self.rng.random() < 0.7 else nodes[::-1]
        for node in early:
            node.launch()
        if self.was_whole and self.rng.random() < 0.5:
            self.await_acknowledgement()
        late.launch()

    def full(self):
        leader, follower, _ = nodes = self.prepare(True)
        victims = self.rng.choice([[leader], [follower], nodes])
        end = time.monotonic() + 2
        while time.monotonic() < end:  # compaction keeps freeing space
            for node in victims:
                node.fill_disk()
            time.sleep(0.1)
        if len(victims) == 1:
            self.await_acknowledgement()
        for node in victims:
            node.free_disk()

    def empty(self):
        self.replace_disk(self.rng.choice(self.prepare(True)[:2]))

    def replace_disk(self, victim: Machine, number: int | None = None):
        number = number or victim.number
        victim.erase()
        victim.launch()
        self.await_whole(without=number)

    def stale(self):
        """Starts a node with an earlier copy of its directory, which the cluster must refuse."""
        victim = self.rng.choice(self.prepare(True)[:2])
        number, backup = victim.number, f"{victim.disk.mount}/backup"
        victim.kill()
        subprocess.run(["cp", "-a", victim.data, backup], check=True)
        victim.launch()
        self.await_acknowledgement()
        self.await_whole()
        victim.erase()
        shutil.move(backup, victim.data)
        said = victim.refused(PATIENCE_S)
        if "copy of node" not in said[-1000:]:
            raise Violation(f"an old directory is refused for another reason:\n{said}")
        self.replace_disk(victim, number)
