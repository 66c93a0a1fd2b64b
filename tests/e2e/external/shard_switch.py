#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The shards of a replicated job switch together, although their owners are several processes."""
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.jobs import shard_switch
from tests.e2e.jobs.shard_switch import DEAF, ENV, SHARDS
from tests.support import kafka_test_cluster
from tests.support.failover_cluster import (
    BROKER_SETTINGS,
    LONG_SESSION,
    SHORT_SESSION,
    FailoverCluster,
)
from tests.support.server import main

OPTIONS = kafka_test_cluster.options()


class Processes(shard_switch.Anywhere, shard_switch.Case):
    def deploy(self, fail="", session=LONG_SESSION):
        """Starts a process for each shard. `other` is one besides `server`, and has `fail`."""
        kafka = self.enterContext(kafka_test_cluster.cluster(OPTIONS, settings=BROKER_SETTINGS))
        self.topic = f"in{uuid.uuid4().hex[:8]}"
        kafka.create({self.topic: SHARDS})
        self.group = self.enterContext(FailoverCluster(
            kafka.address, {"sums.lua": self.code(1)}, "--shards", f"sums={SHARDS}",
            session_timeout=session))
        self.server = self.group.start(env=ENV)
        self.group.start(env=ENV)
        self.other = self.group.start(env=ENV | {"LEAT_FAIL": fail})
        self.until("each process owns a shard", lambda: all(
            any(p.owns("sums", i) for i in range(SHARDS)) for p in self.group.processes))
        self.send(1)
        self.expect(1)

    def traces(self):
        return self.group.traces()

    def test_a_takeover_while_shards_wait(self):
        self.deploy(session=SHORT_SESSION)
        self.hold_one_shard()
        held = self.group.owner("sums", self.states().index("held"))
        self.server = next(p for p in self.group.processes if p is not held)
        with self.querying(1, loses_owner=True):
            self.group.kill(held)
            self.await_held_shard()
        with self.querying(1, 2):
            self.command("switch", "--accept")

    def leave_one_shard_behind(self):
        self.deploy(DEAF, SHORT_SESSION)
        self.save(2)
        self.command("reload")
        self.until("two have switched", lambda: self.running().count(2) == 2)
        self.send(0)

    def test_the_next_owner_follows_the_shards_that_have_switched(self):
        self.leave_one_shard_behind()
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.ask)
            self.group.kill(self.other)
            self.expect(2)
            self.assertRegex(str(waiting.result()), "^2$|no owner|not respond")
        self.assertIn("takes over, although it has parked", self.traces())

    def test_it_follows_although_the_processes_that_switched_have_died(self):
        self.leave_one_shard_behind()
        for process in self.group.processes:
            process.kill()
        self.other.env["LEAT_FAIL"] = ""
        self.server = self.other.start()
        self.expect(2)

    def test_a_process_that_does_not_vote_blocks_no_switch(self):
        self.deploy("shards_do_not_vote")
        self.save(2)
        with self.querying(1, 2):
            self.assertEqual(self.command("switch").count("has taken over"), SHARDS)

    def test_nor_does_it_override_an_objection(self):
        self.deploy("shards_do_not_vote")
        self.send(0)
        self.save(2)
        self.command("switch", code=4)
        alone = next(i for i in range(SHARDS) if self.other.owns("sums", i))
        self.server.request("POST", f"/v1/jobs/sums/switch?shard={alone}", {"accept": True})
        self.until("it has switched", lambda: self.running()[alone] == 2)
        self.command("switch", code=4)
        self.command("switch", "--accept")
        self.expect(2)


if __name__ == "__main__":
    main()
