# SPDX-License-Identifier: Apache-2.0
"""The console of a standby shows each shard's owner, and opens the pages of a shard."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import ConsoleTest
from tests.support import sharded_job
from tests.support.failover_cluster import BROKER_SETTINGS, FailoverCluster
from tests.support.kafka_test_cluster import LeatBroker
from tests.support.server import Server, main, until

JOB = """job "sums" { version = 1 }
from "in" { key = "k" } :by "k" :aggregate { total = sum "n" } :into "sums"
query "keys" { sql = "select k from sums" }
"""


class ReplicatedShards(ConsoleTest):
    def test_a_shard_that_runs_elsewhere_is_shown_with_its_owner(self):
        kafka = self.enterContext(LeatBroker(BROKER_SETTINGS))
        group = self.enterContext(FailoverCluster(
            kafka.address, {"sums.lua": JOB}, "--topic", "in=2", "--shards", "sums=2", "--standby",
            session_timeout="6s"))
        processes = [group.start(), group.start()]
        until(group.traces,
              lambda: all(sum(p.owns("sums", i) for i in range(2)) == 1 for p in processes))
        standby, owner = group.owner("sums", 0), group.owner("sums", 1)
        owner.produce("in", *({"k": f"key{i}", "n": i} for i in range(8)), key="k")
        [row, *_] = until("shard 1 has a row", lambda: owner.get("/q/sums/keys?shard=1").json)
        b = self.browser
        b.open(standby, "")
        b.see("1 of 1 job running")
        b.see(f"standby {standby.peer}: ")
        self.assertRegex(" ".join(b.rows("Jobs")[1]), rf"^sums shard 1 v1 running {owner.peer}")
        b.click("sums shard 1")
        b.see("shard 1", ".head")
        b.click("Data")
        b.click("keys")
        b.see(row["k"])
        b.click("Topology")
        b.see("8 rows", "[data-shape=table]")

    def test_parked_records_and_merged_queries_cover_all_shards(self):
        server = Server(*sharded_job.TOPICS, "--shards", "shop=3", settings="return { sql = true }")
        b = self.browser
        server.args.append(server.file("shop.lua", sharded_job.JOB))
        self.enterContext(server)
        bad = [sharded_job.order(i, bad=True) for i in range(101, 109)]
        sharded_job.ask(server, "all", sharded_job.fill(server, sharded_job.ORDERS + bad))
        b.open(server, "jobs/shop/data?shard=1&table=orders")
        b.see("--shard=1")
        b.see(f"rows in shard 1 ({len(sharded_job.ORDERS)} in all shards)")
        b.open(server, "jobs/shop/data?shard=1&table=towns")
        b.see("4 rows in shard 1 (4 in all shards)")
        b.click("Topology")
        b.see(f"orders\ntable\n{len(sharded_job.ORDERS)} rows", ".graph title")
        b.see("towns\ntable\n4 rows", ".graph title")
        b.open(server, "jobs/shop/data?shard=1&query=town_count")
        b.see("leat query shop town_count")
        b.open(server, "parked?job=shop&open=2%2F1")
        b.see("8 records")
        b.see("leat dlq show shop 2/1")
        b.see("assert(not v.bad")


if __name__ == "__main__":
    main()
