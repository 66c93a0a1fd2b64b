#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests what a replicated job shows while its commits are not confirmed, and after they are lost.

A proxy holds the owner's shipments back. takeovers.py covers outputs and replication slots.
"""
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import quote

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster
from tests.support.failover_cluster import BROKER_SETTINGS, SHORT_SESSION, FailoverCluster
from tests.support.kafka_fault_proxy import Proxy
from tests.support.server import leat, main, until

OPTIONS = kafka_test_cluster.options()
# The offsets of these topics are too long for a header, so positions name a commit.
WIDE = [f"{i}{'w' * 240}" for i in range(18)]
JOB = """job "sums" { version = 1 }
local seen = table "seen" [[ id integer primary key ]]
for _, topic in ipairs { %s } do
  from(topic):map(function(e) assert(not e.bad, "bad") return e end):into(seen, { id = "id" })
end
query "count" { sql = "select count(*) as n from seen", one = true }
query "pages" { sql = "select id from seen", page = "id" }
query "export" { sql = "select a.id from seen a, seen b, seen c, seen d", rows = "all" }
query "echo" { params = { confirmed = "text" }, sql = "select :confirmed as x", one = true }
""" % ", ".join(f'"{topic}"' for topic in WIDE)
COUNT = "/q/sums/count"


class ConfirmedEffects(unittest.TestCase):
    def setUp(self):
        self.kafka = self.enterContext(kafka_test_cluster.cluster(OPTIONS, 1, BROKER_SETTINGS))
        self.kafka.create(dict.fromkeys(WIDE, 1))
        self.proxy = self.enterContext(Proxy(self.kafka.address))
        self.group = self.enterContext(
            FailoverCluster(self.proxy.address, {"sums.lua": JOB}, session_timeout=SHORT_SESSION))
        self.pool = self.enterContext(ThreadPoolExecutor())
        self.owner = self.group.start()
        self.group.owner("sums")
        for i, topic in enumerate(WIDE):
            self.write(topic, {"id": i})

    def write(self, topic, *records):
        position = self.owner.produce(topic, *records)
        path = f"{COUNT}?min_position={quote(position)}"
        return until("the job reads the record", lambda: self.answer(self.owner, path))

    def answer(self, process, path):
        answer = process.get(path)
        self.assertIn(answer.status, (200, 503, 504), answer.body)
        return answer if answer.status == 200 else None

    def skip(self, key):
        return self.owner.request("POST", "/v1/parked/decisions", {
            "do": "skip", "job": "sums", "id": key, "reason": "a test"})

    def lag_offset(self):
        with self.kafka.nodes[0].connect() as c:
            return max(0, c.offset_fetch(f"{self.group.prefix}.sums.1", WIDE[0], 0)[1])

    def stalled(self):
        self.assertEqual(self.owner.get(f"{COUNT}?confirmed=1").status, 200)
        return self.proxy.stall(self.group.state_topic("sums"))

    def test_a_stall_and_then_a_takeover(self):
        self.assertEqual(self.owner.get("/q/sums/echo?confirmed=yes").json, {"x": "yes"})
        self.assertEqual(self.owner.get(f"{COUNT}?confirmed=yes").status, 400)
        self.write(WIDE[1], *[{"bad": True}] * 4)
        self.assertIn("bad", leat("dlq", "list", "sums", "--data", self.owner.data).out)
        other = self.group.start("--standby")

        with self.stalled():
            self.assertEqual(self.write(WIDE[2], {"id": 100}).json["n"], len(WIDE) + 1)
            held = self.pool.submit(other.get, f"{COUNT}?confirmed=1")
            self.write(WIDE[2], {"id": 101})
            self.assertFalse(held.done())
        self.assertGreater(held.result().json["n"], len(WIDE))

        task = other.request("POST", "/v1/parked/decisions", {
            "do": "retry", "job": "sums", "where": {}, "rate": 1}).json["task"]
        with self.stalled() as stall, other.events(COUNT) as live:
            first_event = live.until("rows")
            lost = self.write(WIDE[0], {"id": 102})
            last_event = live.until("diff")
            until("a shipment is held", stall.is_set)
            progress = self.owner.request("GET", f"/v1/tasks/{task}").json
            position = lost.headers["Leat-Position"]
            self.assertRegex(position, r"^~[0-9a-f]{8}:[1-9]\d*@\d+$")
            requests = [self.pool.submit(self.owner.get, f"{COUNT}?confirmed=1"),
                        self.pool.submit(self.owner.get, "/q/sums/pages?limit=1"),
                        self.pool.submit(self.owner.get, "/q/sums/export?confirmed=1"),
                        self.pool.submit(self.owner.get, "/v1/parked?job=sums"),
                        self.pool.submit(self.skip, 1)]
            listing = leat("dlq", "list", "sums", "--data", self.owner.data, code=1)
            self.assertIn("not confirmed", listing.err)
            answers = [request.result() for request in requests]
            self.assertEqual([(a.status, a.json["code"]) for a in answers],
                             [(503, "not-confirmed")] * 4 + [(503, "outcome-unknown")])
            self.assertEqual(until("the lag group has offsets", self.lag_offset), 1)
            # The task has gone on meanwhile, but at most one more record was confirmed.
            self.assertLessEqual(self.owner.request("GET", f"/v1/tasks/{task}").json["done"],
                                 progress["done"] + 1)
            self.owner.kill()
            with self.assertRaisesRegex(AssertionError, "no event diff|no further event"):
                live.until("diff")  # the takeover closes the stream

        after = until("the other process answers",
                      lambda: self.answer(other, f"{COUNT}?min_position={quote(position)}"))
        self.assertEqual(after.json, lost.json)
        parked = other.get("/v1/parked?job=sums").json["items"]
        self.assertEqual([record["id"] for record in parked], [1, 2, 3, 4])  # the skip is lost
        with other.events(COUNT, {"Last-Event-ID": last_event.id}) as live:
            self.assertEqual(live.next().name, "about")  # the same rows need no reset
        self.owner = other
        self.write(WIDE[0], {"id": 103})
        with other.events(COUNT, {"Last-Event-ID": first_event.id}) as live:
            self.assertEqual([live.next().name for _ in range(2)], ["reset", "rows"])


if __name__ == "__main__":
    main()
