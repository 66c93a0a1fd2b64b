# SPDX-License-Identifier: Apache-2.0
"""Every process answers queries and dead-letter requests for shards that others own."""

import http.client
import json
import sys
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster
from tests.support.failover_cluster import BROKER_SETTINGS, FailoverCluster
from tests.support.server import Server, leat, main, until
from tests.support.sharded_job import JOB, MERGED, ORDERS, SHARDS, TOPICS, ask, fill, order

OPTIONS = kafka_test_cluster.options()
BAD = [order(i, bad=True) for i in range(101, 109)]


class ShardsOnTwoProcesses(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        kafka = cls.enterClassContext(kafka_test_cluster.cluster(OPTIONS, settings=BROKER_SETTINGS))
        cls.group = cls.enterClassContext(FailoverCluster(
            kafka.address, {"shop.lua": JOB}, *TOPICS, "--shards", f"shop={SHARDS}", "--standby"))
        cls.processes = [cls.group.start(), cls.group.start()]
        until(cls.group.traces, lambda: sorted(
            sum(p.owns("shop", i) for i in range(SHARDS)) for p in cls.processes) == [1, 2])
        cls.position = fill(cls.processes[0], ORDERS + BAD)
        for process in cls.processes:
            until(cls.group.traces, lambda p=process: ask(p, "all", cls.position).status == 200)

    def test_1_each_process_returns_what_one_job_returns(self):
        one = Server(*TOPICS)
        self.addCleanup(one.close)
        one.args.append(one.file("shop.lua", JOB))
        one.start()
        ask(one, "all", fill(one))
        for query in MERGED + [f"of?who=c{i}" for i in range(8)] + ["total?confirmed=1"]:
            want = ask(one, query)
            for got in (ask(p, query, self.position) for p in self.processes):
                self.assertEqual((got.status, got.body, got.headers["Leat-Types"]),
                                 (200, want.body, want.headers["Leat-Types"]), query)
        merged = ["total", "--min-position", self.position]
        want = one.leat("query", "shop", "total").out
        self.assertEqual([p.leat("query", "shop", *merged).out for p in self.processes], [want] * 2)

    def test_2_each_process_covers_the_parked_records_of_all_shards(self):
        first, second = self.processes
        ids = [r["id"] for r in first.get("/v1/parked").json["items"]]
        self.assertEqual(len(ids), len(BAD))
        for process in self.processes:
            self.assertEqual([process.get(f"/v1/parked/shop/{i}").json["id"] for i in ids], ids)
        listed = leat("dlq", "list", "shop", "--json", "--data", first.data).out
        self.assertEqual([r["id"] for r in json.loads(listed)], ids)
        retried = leat("dlq", "retry", "shop", "--all", "--json", "--data", second.data).out
        self.assertEqual(json.loads(retried)["retried"], ids)
        skip = {"job": "shop", "do": "skip", "where": {}, "reason": "x"}
        tasks = first.request("POST", "/v1/parked/decisions", skip).json["tasks"]
        until(self.group.traces, lambda: all(
            second.request("GET", f"/v1/tasks/{t}").json["state"] == "done" for t in tasks))
        self.assertCountEqual([t["task"] for t in second.request("GET", "/v1/tasks").json["items"]],
                              tasks)
        self.assertEqual(second.get("/v1/parked/causes").json["items"], [])

    def test_3_a_shard_that_does_not_respond_is_named_and_its_next_owner_answers(self):
        paused = self.group.owner("shop", 0)
        awake = next(p for p in self.processes if p is not paused)
        lost = [i for i in range(SHARDS) if not awake.owns("shop", i)]
        paused.pause()
        refused = ask(awake, "total")
        self.assertEqual((refused.status, refused.json["missing"]), (503, lost))
        self.assertIn("shard 0 ", refused.json["error"])
        rest = ask(awake, "total?partial=1")
        self.assertEqual(rest.headers["Leat-Missing"], ",".join(map(str, lost)))
        self.assertLess(rest.json["n"], len(ORDERS))
        paused.resume()
        paused.terminate()
        whole = until(self.group.traces, lambda: (a := ask(awake, "total", self.position)).status
                      == 200 and a)
        self.assertEqual(whole.json["n"], len(ORDERS))


class Disconnect(unittest.TestCase):
    QUERIES = """
        query "endless" { timeout = "10m", merge = "select * from rows", sql = [[
          with recursive c(n) as (select 1 union all select n + 1 from c) select count(*) from c]] }
        query "quick" { timeout = "10m", rows = "all", merge = "select * from rows",
                        sql = "select 1 as n" }"""

    def test_the_peers_stop_a_merge_whose_client_has_left(self):
        self.enterContext(mock.patch.dict("os.environ", LEAT_QUERY_MS="1"))
        kafka = self.enterContext(kafka_test_cluster.cluster(OPTIONS, settings=BROKER_SETTINGS))
        group = self.enterContext(FailoverCluster(
            kafka.address, {"shop.lua": JOB + self.QUERIES}, *TOPICS, "--shards", f"shop={SHARDS}",
            "--standby"))
        processes = [group.start(), group.start()]

        def owned(process):
            return sum(process.owns("shop", i) for i in range(SHARDS))

        until(group.traces, lambda: sorted(map(owned, processes)) == [1, 2])
        asked, peer = sorted(processes, key=owned)  # the peer's shards take both export threads
        until(group.traces, lambda: asked.get("/q/shop/quick").status == 200)
        connection = http.client.HTTPConnection(asked.http, timeout=1)
        connection.request("GET", "/q/shop/endless")
        self.assertRaises(TimeoutError, connection.getresponse)
        connection.close()
        self.assertEqual(peer.get("/q/shop/quick").status, 200)


if __name__ == "__main__":
    main()
