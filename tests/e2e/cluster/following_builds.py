#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A replicated job keeps reading PostgreSQL during a build and a hold, also across takeovers."""
import sys
import unittest
import uuid
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import runner
from tests.support.cluster import Cluster
from tests.support.failover_cluster import BROKER_SETTINGS, SHORT_SESSION, FailoverCluster
from tests.support.postgres_outbox_fixture import TABLE
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, leat, until
from tests.support.webhook_receiver import Receiver

JOB = """job "%s" { version = %d, edition = 4, rebuild = { carry = true } }
local events = from.outbox { name = "app", postgres = "env:APP", table = "outbox" }
  :select { n = "payload.n" }
events :into(table "seen" "n integer primary key")
events :http "hook"
local items = from.table { postgres = "env:APP", table = "items" }
items :into(table "items" "n integer primary key")
query "counts" { path = "/counts", sql = [[select (select count(*) from seen) as seen,
                                                  (select count(*) from items) as items]] }
"""
NEXT = """items :where "n > 0" :into(table "later" "n integer primary key")
query "later" { path = "/later", sql = "select count(*) as n from later" }
"""
BROKER = "return { broker = { %s } }" % ", ".join(
    f'["{name}"] = "{value}"' for name, value in BROKER_SETTINGS.items())


class Takeovers(unittest.TestCase):
    pg: Postgres

    def setUp(self):
        self.job = f"j{uuid.uuid4().hex[:8]}"
        self.app = self.pg.database()
        self.app.sql(f"{TABLE}; create table items (n int primary key)")
        self.receiver = self.enterContext(Receiver())
        self.jobs = {"job.lua": JOB % (self.job, 1)}
        self.settings = f'return {{ sinks = {{ hook = {{ http = "{self.receiver.url}" }} }} }}'
        self.written = 0

    def env(self):
        """Makes a new version hang at its first record."""
        return {"APP": self.app.url, "LEAT_FAIL": "rebuild_muted=sleep,report"}

    def until(self, what, condition):
        return until(lambda: f"{what}\n{self.group.traces()}", condition, 120)

    def expect_rows(self, path, row):
        def has_row():
            answer = self.owner().get(path)
            return answer.status == 200 and answer.json == [row]

        self.until(f"{path} is {row}", has_row)

    def write(self):
        self.written += 1
        n = self.written
        self.app.sql(f"""insert into items values ({n});
                         insert into outbox (id, payload) values ({n}, '{{"n": {n}}}')""")
        self.until("the webhook arrives", lambda: len(self.receiver.accepted()) >= n)
        self.expect_rows("/counts", {"seen": n, "items": n})
        self.assertEqual(sorted(r.json["n"] for r in self.receiver.accepted()),
                         list(range(1, n + 1)))

    def uncleaned(self):
        return int(self.app.one("select count(*) from outbox"))

    def replace_owner(self):
        """Kills the owner, and starts it again without its failpoint once another has the job."""
        old = self.owner()
        old.kill()
        self.group.settle()
        old.env["LEAT_FAIL"] = ""
        old.start()
        self.group.settle()

    def check(self):
        self.write()
        self.until("the outbox is empty", lambda: self.uncleaned() == 0)
        owner = self.owner()
        owner.file("job.lua", JOB % (self.job, 2) + NEXT)
        leat("switch", self.job, "--hold", "--data", owner.data, code=4)
        self.write()
        owner.await_failpoint("rebuild_muted")
        self.replace_owner()
        self.write()
        self.assertEqual(self.uncleaned(), 2)
        while self.owner().env["LEAT_FAIL"]:
            self.replace_owner()
        self.write()
        self.until("the outbox is empty during the hold", lambda: self.uncleaned() == 0)
        self.assertEqual(self.owner().job(self.job)["version"], 1)
        leat("switch", self.job, "--accept", "--data", self.owner().data)
        self.write()
        self.expect_rows("/later", {"n": self.written})
        self.until("the outbox is empty again", lambda: self.uncleaned() == 0)

    def test_three_nodes(self):
        self.group = self.enterContext(
            Cluster(jobs=self.jobs, settings=self.settings, env=self.env()))
        for node in self.group.nodes:
            node.env = self.env()
        self.owner = self.group.leader
        self.check()

    def test_replicating_processes(self):
        broker = self.enterContext(Server(settings=BROKER))
        self.group = self.enterContext(
            FailoverCluster(broker.address, self.jobs, session_timeout=SHORT_SESSION))
        for _ in range(2):
            self.group.start("--standby", settings=self.settings, env=self.env())
        self.owner = lambda: self.group.owner(self.job)
        self.check()


if __name__ == "__main__":
    with Postgres() as Takeovers.pg:
        runner.main()
