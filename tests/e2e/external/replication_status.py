# SPDX-License-Identifier: Apache-2.0
"""Every process shows each shard's owner and each standby's lag: status, JSON and metrics."""

import json
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster
from tests.support.failover_cluster import BROKER_SETTINGS, FailoverCluster
from tests.support.server import leat, main, until

OPTIONS = kafka_test_cluster.options()
JOB = """job "sums" { version = 1 }
local moves = from "in" { key = "k" }
moves:by "k":aggregate { total = sum "n" }:into "sums"
moves:to "out"
"""
SHARDS = range(2)


def entries(process):
    return process.get("/v1/status").json["jobs"]


class TwoShardsOnTwoProcesses(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.kafka = cls.enterClassContext(
            kafka_test_cluster.cluster(OPTIONS, settings=BROKER_SETTINGS))
        cls.group = cls.enterClassContext(FailoverCluster(
            cls.kafka.address, {"sums.lua": JOB}, "--topic", "in=2", "--shards", "sums=2",
            "--standby"))
        cls.processes = [cls.group.start(), cls.group.start()]
        until(cls.group.traces,
              lambda: all(sum(p.owns("sums", i) for i in SHARDS) == 1 for p in cls.processes))
        cls.owners = [cls.group.owner("sums", i) for i in SHARDS]
        cls.standbys = cls.owners[::-1]
        cls.processes[0].produce("in", *({"k": str(i), "n": i} for i in range(20)), key="k")
        until(cls.group.traces, lambda: all(map(cls.has_settled, cls.processes)))

    @staticmethod
    def has_settled(process):
        jobs = entries(process)
        copies = [copy for job in jobs for copy in job["replication"]["processes"]]
        running = [job for job in jobs if job["state"] == "running"]
        running += [copy["status"] for copy in copies if "status" in copy]
        return (sum(copy["role"] == "standby" and copy["caught_up"] for copy in copies) == 2
                and sum(job["records_in"] for job in running) == 20)

    def test_the_json_lists_the_owner_and_every_copy(self):
        for process in self.processes:
            for shard, job in zip(SHARDS, entries(process), strict=True):
                self.assertEqual((job["job"], job["shard"], job["shards"]), ("sums", shard, 2))
                self.assertEqual(job["replication"]["owner"], self.owners[shard].peer)
                copies = job["replication"]["processes"]
                self.assertEqual(copies[0]["peer"], process.peer)
                self.assertEqual({(c["peer"], c["role"], c["standby_lag_ms"] is None)
                                  for c in copies},
                                 {(self.owners[shard].peer, "owner", True),
                                  (self.standbys[shard].peer, "standby", False)})

    def test_the_command_shows_the_owners_rows_in_any_process(self):
        for process in self.processes:
            text = process.leat("status").out
            for shard in SHARDS:
                self.assertRegex(text, rf"sums/{shard}of2 +running .* {self.owners[shard].peer} +"
                                       rf"{self.standbys[shard].peer} \(lag \d+\.\d s\)")
            self.assertEqual(process.leat("status", "--check").out, "ok\n")

    def test_metrics_are_by_shard_and_no_series_repeats(self):
        of_owner = ("leat_job_unconfirmed_seconds", "leat_job_state_log_bytes",
                    "leat_job_read_records_total")
        for shard, owner, standby in zip(SHARDS, self.owners, self.standbys, strict=True):
            for name in of_owner:
                self.assertIsNotNone(owner.metric(name, "sums", shard), name)
                self.assertIsNone(standby.metric(name, "sums", shard), name)
            self.assertGreater(owner.metric("leat_job_shipped_bytes_total", "sums", shard), 0)
            self.assertGreater(owner.metric("leat_job_takeovers_total", "sums", shard), 0)
            self.assertEqual(standby.metric("leat_job_owner", "sums", shard), 0)
            self.assertIsNotNone(standby.metric("leat_job_standby_lag_seconds", "sums", shard))
            self.assertIsNone(owner.metric("leat_job_standby_lag_seconds", "sums", shard))
            series = re.findall(r"^(\w\S*(?:\{.*\})?) \S+$", owner.get("/metrics").body, re.M)
            self.assertEqual(len(series), len(set(series)))

    def test_each_shard_publishes_under_its_own_progress_record(self):
        until("all records are published", lambda: len(self.processes[0].consume("out")) == 20)
        with self.kafka.nodes[0].connect() as c:
            for shard in SHARDS:
                records = c.records(f"_{self.group.prefix}.sums.1", shard, committed=True)
                self.assertIn(b'"term":', str(records[-1]).encode())

    def test_plan_checks_the_state_topic_while_the_job_runs(self):
        file = Path(self.processes[0].folder, "sums.lua")
        cluster = json.loads(leat("plan", file, "--kafka", self.kafka.address, "--prefix",
                                  self.group.prefix, "--replicate", "--json", "--data",
                                  file.parent / "unused").out)["cluster"]
        granted = {(r["operation"], r["name"]) for r in cluster["rights"]
                   if r["answer"] == "granted"}
        self.assertLessEqual({("Delete", self.group.state_topic("sums")),
                              ("Read", f"{self.group.prefix}.sums.owners"),
                              ("Write", f"_{self.group.prefix}.processes")}, granted)
        self.assertFalse(cluster["ready"])
        self.assertIn("has the state of 2 shards", " ".join(cluster["warnings"]))
        self.assertEqual([self.group.owner("sums", i) for i in SHARDS], self.owners)


if __name__ == "__main__":
    main()
