#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests computed topics on a server: exactly once under kills, after a restore and across versions.
"""
import json
import random
import signal
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster
from tests.support.cluster_job_case import TOPICS, ClusterJobCase
from tests.support.raw_kafka import batch
from tests.support.runner import size
from tests.support.server import Server, leat, main, until

JOB = """job "router" { version = %d }
from "in" %s :to("out.*", { route = "kind" })
"""


class Routing(unittest.TestCase):
    def start(self, *args, broker=None, **more):
        self.server = Server(*args, *([] if broker else ["--topic", "in=1"]), **more)
        self.addCleanup(self.server.close)
        self.server.args.insert(0, self.define(1))
        self.broker, self.sent, self.count = broker or self.server, {}, 0
        self.server.start()

    def define(self, version, steps=""):
        return self.server.file("job.lua", JOB % (version, steps))

    def send(self, *kinds):
        records = []
        for kind in kinds:
            self.count += 1
            self.sent.setdefault(kind, []).append(self.count)
            value = json.dumps({"kind": kind, "n": self.count}, separators=(",", ":"))
            records.append((str(kind).encode(), value.encode()))
        with self.broker.connect() as c:
            c.produce("in", 0, batch(records))

    def settle(self):
        """Waits until the job has published what was sent, or has stopped."""
        def is_done(job):
            read = job["state"] == "running" and job["lag"] == 0
            return job["state"] == "stopped" or (read and job["outbox_waiting"] == 0)

        return self.server.wait_job("router", is_done, 120)

    def assert_each_once(self):
        job = self.settle()
        self.assertEqual(job["state"], "running", job["why"])
        with self.broker.connect() as c:
            def values(topic):
                if self.broker is self.server:
                    return [json.loads(r.value) for r in c.records(topic, 0)]
                # A kill can abort a transaction there, which only this reader leaves out.
                return self.broker.consume(topic) if c.records(topic, 0) else []

            def published():
                return {kind: [v["n"] for v in values(f"out.{kind}")] for kind in self.sent}

            # On an external cluster, the job may report no lag before it has seen the last records.
            until(lambda: f"{published()} has all of {self.sent}",
                  lambda: all(len(got) >= len(self.sent[k]) for k, got in published().items()))
            self.assertEqual(published(), self.sent)

    def command(self, *args, **more):
        return leat(*args, "--data", self.server.data, **more)

    def route_under_kills(self, topics, kills):
        """Each round brings new topics. The job is killed at a failpoint, or at any moment."""
        r = random.Random(1)
        points = ["after_publish", None, "before_commit", "after_commit", "before_mark"]
        switch = self.server.env.get("LEAT_FAIL", "")
        for i in range(kills):
            known, point = topics * (i + 1) // kills, points[i % len(points)]
            if self.settle()["state"] == "stopped":
                break
            if point:
                self.server.kill()
                self.server.env["LEAT_FAIL"] = f"{switch},{point}=kill"
                self.server.start()
            self.send(*range(known), *r.choices(range(known), k=50))
            if point:
                self.assertEqual(self.server.process.wait(120), -signal.SIGKILL)
            self.server.kill()
            self.server.env["LEAT_FAIL"] = switch
            self.server.start()
        self.assert_each_once()

    def test_a_hundred_topics_get_each_record_once_under_kills(self):
        self.start()
        self.route_under_kills(100, size(2, 25))

    def test_control_forgetting_the_sequences_at_a_restart_is_caught(self):
        self.start(env={"LEAT_FAIL": "forget_sequences"})
        with self.assertRaisesRegex(AssertionError, "older than its published output"):
            self.route_under_kills(100, 5)

    def test_on_an_external_cluster(self):
        broker = self.enterContext(Server("--topic", "in=1"))
        self.start("--kafka", broker.address, broker=broker)
        self.route_under_kills(20, 5)
        self.define(2, """:where "n > 0" """)
        self.command("switch", "router")
        self.send(0, "late")
        self.assert_each_once()

    def test_the_job_waits_for_a_topic_that_it_may_not_create(self):
        broker = self.enterContext(Server("--topic", "in=1"))
        self.start(broker=broker, cluster=broker.address,
                   settings=f'return {{ kafka = {{ "{broker.address}", create = false }} }}')
        self.send("a")
        self.server.wait_job("router", lambda j: "output topic out.a to exist" in j["why"])
        broker.leat("topics", "create", "out.a")
        self.assert_each_once()

    def test_a_restored_job_knows_the_topics_that_came_after_its_backup(self, switch=""):
        self.start(env={"LEAT_FAIL": switch})
        self.send("old")
        self.settle()
        backups = self.server.folder + "/backups"
        self.command("backup", backups)
        self.send("new", "old", "newer")
        self.assert_each_once()
        self.server.terminate()
        self.command("restore", backups, "--job", "router")
        self.command("outbox", "match", "router", "--reason", "a test")
        self.server.start()
        self.send("new")
        self.assert_each_once()

    def test_control_a_restored_job_that_forgets_its_topics_stops(self):
        with self.assertRaisesRegex(AssertionError, "stopped"):
            self.test_a_restored_job_knows_the_topics_that_came_after_its_backup(
                "route_forget_topics")

    def test_a_name_that_collides_only_when_its_topic_is_created_is_parked(self):
        self.start(env={"LEAT_FAIL": "route_misses_collision"})
        self.send("a.b", "a_b", "c", "a.b")
        del self.sent["a_b"]
        self.assert_each_once()
        self.assertIn("collides with the topic out.a.b", self.command("dlq", "list", "router").out)

    def test_versions_are_compared_topic_by_topic_and_a_colliding_name_is_parked(self):
        self.start("--topic", "out.a_b=1")
        self.send("a", "b", "c")
        self.settle()
        self.command("replay", "router")
        self.send("a.b")
        del self.sent["a.b"]
        self.assert_each_once()
        self.assertIn("collides with the topic out.a_b", self.command("dlq", "show", "router",
                                                                      "1").out)
        self.assertIn("out.fresh", self.command("try", "router", "in", '{"kind":"fresh"}').out)
        self.assertNotIn("out.fresh", self.server.leat("topics").out)
        # Version 2 never routes to out.c, so only version 1 knows that topic.
        self.define(2, """:where "kind ~= 'c'" """)
        held = self.command("switch", "router", code=4).out
        self.assertIn("only from version 1: 1; only from version 2: 0", held)
        self.assertIn("out.c", held)
        self.define(3, """:where "n > 0" """)
        self.command("switch", "router")
        self.send("a", "d")
        self.assert_each_once()
        self.command("rollback", "router")
        self.send("d", "e")
        self.assert_each_once()

    def test_a_record_that_the_old_version_parked_opens_its_topic_after_the_switch(self):
        self.start()
        self.send("a", "b c")
        self.settle()
        self.define(2, """:set { kind = "kind == 'b c' and 'b-c' or kind" }""")
        self.command("switch", "router")
        self.sent["b-c"] = self.sent.pop("b c")
        until("the topic exists", lambda: "out.b-c" in self.server.leat("topics").out)
        self.send("a")
        self.assert_each_once()


class InACluster(ClusterJobCase):
    def test_the_next_leader_continues_the_topics_and_creates_more(self):
        job = 'job "sums" { version = 1 }\nfrom "in" :to("out.*", { route = "n % 4" })'
        self.cluster = Cluster(*TOPICS, jobs={"sums.lua": job})
        self.addCleanup(self.cluster.close)
        leader = self.cluster.start().leader()
        follower = self.cluster.followers()[0]

        def published(route):
            done = follower.leat("consume", f"out.{route}", code=None)
            return [json.loads(line)["n"] for line in done.out.splitlines()]

        self.send(follower, 0, 1, 4)
        self.until("the first topics have their records", lambda: published(0) == [0, 4])
        self.await_standbys()
        self.send(leader, 5, 2)
        leader.kill()
        self.send(follower, 8, 6, 3)
        expected = [[0, 4, 8], [1, 5], [2, 6], [3]]
        self.until("each record is published once",
                   lambda: [published(route) for route in range(4)] == expected)


if __name__ == "__main__":
    main()
