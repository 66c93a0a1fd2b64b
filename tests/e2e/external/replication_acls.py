# SPDX-License-Identifier: Apache-2.0
"""Replication on an Apache Kafka that denies by default: each missing permission is named."""

import json
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.external.secured_kafka import Right, SecuredKafka
from tests.e2e.external.state_log import SHELL, Log
from tests.support.failover_cluster import FailoverCluster
from tests.support.server import leat, main, until

JOB = """job "sums" { version = 1 }
from "in" :by "k" :aggregate { total = sum "n" } :into "sums"
"""


class Permissions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.kafka = cls.enterClassContext(SecuredKafka())
        cls.kafka.create({"in": 1})
        cls.kafka.grant([Right("Read", "topic", "in")])
        cls.login = cls.kafka.login("PLAIN")
        cls.brokers = cls.login.pop("bootstrap.servers")
        cls.file = cls.kafka.folder / "client.properties"
        cls.file.touch(0o600)
        cls.file.write_text("".join(f"{name}={value}\n" for name, value in cls.login.items()))

    def grant_topics(self, prefix):
        self.kafka.grant(Right(op, "topic", f"_{prefix}.") for op in ("Create", "Read", "Write"))

    def test_a_job_waits_for_each_permission_and_then_runs(self):
        group = self.enterContext(FailoverCluster(
            self.brokers, {"sums.lua": JOB}, "--client-file", str(self.file), session_timeout="6s"))
        prefix, process = group.prefix, group.start()

        def waits_for(permission):
            until(lambda: f"the status names {permission}:\n{group.traces()}",
                  lambda: permission in process.leat("status").out)

        def missing():
            rights = json.loads(leat(
                "plan", Path(process.folder, "sums.lua"), "--kafka", self.brokers, "--prefix",
                prefix, "--client-file", self.file, "--replicate", "--json", "--data",
                Path(process.folder, "unused")).out)["cluster"]["rights"]
            return {(r["operation"], r["name"]) for r in rights if r["answer"] == "missing"}

        waits_for(f"Describe on topic _{prefix}.sums.state")
        self.grant_topics(prefix)
        waits_for(f"needs Read on group {prefix}.sums.owners")
        self.assertIn(("Read", f"{prefix}.sums.owners"), missing())
        self.kafka.grant([Right("Read", "group", f"{prefix}.")])
        waits_for(f"transactional id {prefix}.sums.state.0")
        self.kafka.grant([Right("Write", "transactional id", f"{prefix}.")])
        group.owner("sums")
        self.assertIn(f"needs DescribeConfigs on topic _{prefix}.sums.state", process.trace())
        self.assertEqual(missing(), {("Delete", group.state_topic("sums"))})
        self.kafka.grant([Right("Delete", "topic", f"_{prefix}.")])
        self.assertEqual(missing(), set())

    def test_truncation_needs_delete(self):
        self.grant_topics("t")
        self.kafka.grant([Right("Read", "group", "t."), Right("Write", "transactional id", "t.")])
        process = self.enterContext(subprocess.Popen(
            [SHELL, self.brokers, "t", "a:1", *map("=".join, self.login.items())],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        log = Log(process, "j", 0)
        log("open", 1)
        until("the log exists", lambda: log.attempt("describe", 1)["rc"] == "ok")
        log.own()
        cut = log.ship("one")
        self.assertIn("needs Delete on topic _t.j.state", log.attempt("truncate", cut)["error"])
        log.ship("two")
        self.kafka.grant([Right("Delete", "topic", "_t.")])
        log("truncate", cut)
        self.assertEqual(log("describe")["start"], cut)


if __name__ == "__main__":
    main()
