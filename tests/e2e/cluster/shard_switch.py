#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The shards of a job switch together on three nodes, also across a change of the leader."""
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.jobs import shard_switch
from tests.e2e.jobs.shard_switch import ENV, SHARDS
from tests.support.cluster import Cluster
from tests.support.server import main


class Nodes(shard_switch.Anywhere, shard_switch.Case):
    def deploy(self):
        self.cluster = self.enterContext(Cluster(
            "--topic", f"in={SHARDS}", "--shards", f"sums={SHARDS}",
            jobs={"sums.lua": self.code(1)}, env=ENV))
        self.server = self.cluster.followers()[0]
        self.send(1)
        self.expect(1)

    def traces(self):
        return self.cluster.traces()

    def test_the_leader_dies_while_shards_wait(self):
        self.deploy()
        self.hold_one_shard()
        with self.querying(1, loses_owner=True):
            self.cluster.kill(self.cluster.leader())
            self.await_held_shard()
        with self.querying(1, 2):
            self.command("switch", "--accept")

    def test_the_leader_dies_after_the_first_shard_has_switched(self):
        self.deploy()
        victim = self.cluster.followers()[1]
        victim.terminate()
        victim.env = ENV | {"LEAT_FAIL": "switch_stored=kill@2"}
        self.cluster.start().hand_over(victim)
        self.expect(1)
        self.save(2)
        with self.querying(1, 2, loses_owner=True):
            self.command("reload", code=None)  # the leader may die before it responds
            self.assertEqual(victim.process.wait(60), -signal.SIGKILL)
            self.expect(2)


if __name__ == "__main__":
    main()
