#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A new owner ends the PostgreSQL sessions of the owner that it has deposed, and no others."""
import re
import shutil
import signal
import sys
import unittest
import uuid
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import runner
from tests.support.cluster import DETECTING, Cluster
from tests.support.failover_cluster import BROKER_SETTINGS, SHORT_SESSION, FailoverCluster
from tests.support.postgres_outbox_fixture import TABLE as OUTBOX_TABLE
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, await_stop, leat, until

# The source has a slot and the outbox's lock. The sink appends and mirrors.
JOB = """job "%s" { version = 1 }
from.outbox { name = "shop", postgres = "env:SHOP", table = "outbox" }
  :select { n = "payload.n" }
  :postgres("bi", { table = "appended", columns = "n integer" })
local copy = table "copy" "id integer primary key"
from.table { postgres = "env:SHOP", table = "items" } :into(copy)
copy:postgres("bi", { table = "mirrored" })
"""
SETTINGS = """return { sinks = { bi = { postgres = "env:SHOP" } } }"""
BROKER = "return { broker = { %s } }" % ", ".join(
    f'["{name}"] = "{value}"' for name, value in BROKER_SETTINGS.items())
ENDING = re.compile(r"ending a previous owner's sessions: pid ([\d, ]+)")


def ended_by(process):
    text = Path(process.trace_path).read_text(errors="replace")
    return {pid for found in ENDING.findall(text) for pid in found.split(", ")}


class Case(unittest.TestCase):
    pg: Postgres

    def setUp(self):
        self.job = f"j{uuid.uuid4().hex[:8]}"
        admin = self.pg.session()
        admin.sql(f"create role {self.job} login replication")
        admin.sql(f"create database {self.job} owner {self.job}")
        self.root = self.pg.session(self.job)
        self.app = self.pg.session(self.job, self.job)
        self.app.sql(f"{OUTBOX_TABLE}; create table items (id int primary key)")
        self.jobs = {"job.lua": JOB % self.job}
        self.written = 0

    def env(self, fail=""):
        return {"SHOP": self.app.url + "?application_name=shop", "LEAT_FAIL": fail}

    def until(self, what, condition):
        return until(lambda: f"{what}\n{self.group.traces()}", condition, 120)

    def three_nodes(self, *args, fail=""):
        self.group = self.enterContext(
            Cluster(*args, jobs=self.jobs, settings=SETTINGS, env=self.env(fail)))
        self.processes = self.group.nodes
        self.owner = self.group.leader
        self.settle()

    def replicated(self, fail=""):
        self.broker = self.enterContext(Server(settings=BROKER))
        self.group = self.enterContext(
            FailoverCluster(self.broker.address, self.jobs, session_timeout=SHORT_SESSION))
        self.processes = [self.group.start("--standby", settings=SETTINGS, env=self.env(fail))
                          for _ in range(2)]
        self.owner = lambda: self.group.owner(self.job)
        self.settle()

    def has_copy(self, process):
        return any(Path(process.data, "jobs", self.job).glob("*.db.standby"))

    def settle(self):
        """Waits for the standbys, and then lets them see the owner commit."""
        self.until("the standbys have copies",
                   lambda: sum(map(self.has_copy, self.processes)) == len(self.processes) - 1)
        self.write()
        self.expect()

    def write(self):
        self.written += 1
        self.app.sql(f"""insert into items values ({self.written});
                         insert into outbox (payload) values ('{{"n": {self.written}}}')""")

    def rows(self, table, column):
        if self.root.one(f"select to_regclass('{table}') is null") == "t":
            return []
        return [int(n) for n, in self.root.sql(f"select {column} from {table} order by 1")]

    def expect(self):
        wanted = list(range(1, self.written + 1))
        self.until("the sink has each row once",
                   lambda: self.rows("appended", "n") == self.rows("mirrored", "id") == wanted)
        self.until("the outbox is empty", lambda: not self.rows("outbox", "seq"))

    def sessions(self):
        return {pid for pid, in self.root.sql(
            "select pid from pg_stat_activity where datname = current_database()"
            " and application_name = 'shop'")}

    def freeze(self):
        """Pauses the owner in a transaction of its sink. Returns it, and its sessions."""
        def waiting():
            return self.root.sql("select pid from pg_locks where not granted"
                                 " and relation = 'appended'::regclass")

        def has_all_sessions():
            terms = self.root.sql("""select count(*) from pg_locks join pg_stat_activity using (pid)
                where locktype = 'advisory' and mode = 'ShareLock' and datname = current_database()
                and application_name = 'shop' group by classid, objid""")
            return terms == [("3",)]  # the source has two sessions, and the sink one

        gate = self.pg.session(self.job)
        gate.sql("begin; lock appended in share mode")
        self.write()
        self.until("the sink waits in its transaction", waiting)
        self.until("the owner has its sessions", has_all_sessions)
        owner = self.owner()
        owner.pause()
        pids = self.sessions()
        gate.sql("commit")
        return owner, pids

    def blockers(self, process, text):
        """Returns the process ids that the status names for the source, once it has the text."""
        def named():
            why = process.job(self.job).get("why") or ""
            return text in why and re.findall(r"pg_terminate_backend\((\d+)\)", why)

        return set(self.until(f"the status says {text}", named))

    def check_takeover(self):
        old, pids = self.freeze()
        bystander = self.pg.session(self.job, self.job)
        bystander.sql("set application_name = shop; begin; select pg_advisory_lock_shared(1)")
        self.write()
        self.expect()
        self.assertFalse(pids & self.sessions())
        # On a slow machine, the sink's transaction may have timed out first.
        self.assertGreaterEqual(len(pids & set().union(*map(ended_by, self.processes))), 2)
        bystander.sql("reset application_name; commit")  # it is still connected

        successors = self.sessions()
        old.resume()
        self.until("the old owner is a standby or owns the job again",
                   lambda: self.has_copy(old) or not successors & self.sessions())
        self.write()
        self.expect()
        if ended_by(old) & successors:  # only a new term gives it that right
            self.assertGreater(Path(old.trace_path).read_text().count("is now the owner"), 1)

    def start_copy(self, fail=""):
        """Starts a second installation from a snapshot of the broker's disk."""
        broker = Server(settings=BROKER)
        self.broker.process.send_signal(signal.SIGSTOP)
        await_stop(self.broker.process)
        shutil.copytree(self.broker.data, broker.data, ignore=shutil.ignore_patterns("admin.json"))
        self.broker.process.send_signal(signal.SIGCONT)
        self.enterContext(broker)
        self.settle()
        staging = self.enterContext(FailoverCluster(broker.address, self.jobs))
        staging.args[staging.args.index(staging.prefix)] = self.group.prefix
        staging.prefix = self.group.prefix
        return staging.start(settings=SETTINGS, env=self.env(fail))


class Takeovers(Case):
    def check_repair(self):
        """Findings outlast a failover, and a process that is not the owner forwards."""
        def other():
            return next(p for p in self.processes if p is not self.owner())

        self.app.sql("insert into mirrored values (-1)")
        self.until("the drift is found", lambda: "1 extra row" in leat(
            "verify", "--require-mirrors", other().data, code=None).out)
        old = self.owner()
        old.kill()
        self.until("the new owner knows", lambda: any(
            "1 extra row" in leat("outbox", self.job, "--data", p.data, code=None).out
            for p in self.processes if p is not old))
        old.start()
        self.until("it is repaired", lambda: "bi: " in leat(
            "outbox", "repair", self.job, "bi", "--yes", "--data", other().data, code=None).out)
        self.expect()

    def test_any_node_compares_and_repairs_a_mirror(self):
        self.three_nodes()
        self.check_repair()

    def test_a_standby_compares_and_repairs_a_mirror(self):
        self.replicated()
        self.check_repair()

    def test_behind_a_frozen_leader(self):
        self.three_nodes(*DETECTING)
        self.check_takeover()

    def test_behind_a_frozen_process(self):
        self.replicated()
        self.check_takeover()

    def test_a_standby_that_starts_beside_an_idle_owner_learns_its_term(self):
        self.jobs["job.lua"] = JOB.split("from.outbox")[0] % self.job + """
            from "in" :postgres("bi", { table = "appended", columns = "n integer" })"""
        self.broker = self.enterContext(Server("--topic", "in=1", settings=BROKER))
        self.group = self.enterContext(
            FailoverCluster(self.broker.address, self.jobs, session_timeout=SHORT_SESSION))
        old = self.group.start(settings=SETTINGS, env=self.env())
        self.broker.produce("in", {"n": 1})
        self.until("the sink has written", lambda: self.rows("appended", "n"))
        standby = self.group.start("--standby", settings=SETTINGS, env=self.env())
        self.until("the standby has a copy", lambda: self.has_copy(standby))

        def log_end():
            with self.broker.connect() as c:
                return c.list_offsets(self.group.state_topic(self.job), 0)[2]

        end = log_end()
        self.until("the idle owner ships twice", lambda: log_end() >= end + 4)
        old = self.group.owner(self.job)
        old.pause()
        pids = self.sessions()
        self.until("its session is gone", lambda: not pids & self.sessions())

    def test_the_status_names_the_sessions_that_the_role_may_not_end(self):
        self.root.sql("revoke execute on function pg_terminate_backend from public")
        self.three_nodes(*DETECTING)
        _, pids = self.freeze()

        def follow_advice():
            new = self.owner()
            text = new.request("GET", "/v1/status").body + new.request("GET", "/v1/outbox").body
            for pid in re.findall(r"may not end[^\"]*?pg_terminate_backend\((\d+)\)", text):
                self.assertIn(pid, pids)
                self.root.sql(f"select pg_terminate_backend({pid})")
            return not pids & self.sessions()

        self.until("the advice ends all three", follow_advice)
        self.write()
        self.expect()

    def test_a_copy_ends_no_session_of_the_original(self):
        self.replicated()
        copy = self.start_copy()
        self.blockers(copy, "no copy of a running installation")
        self.assertEqual(ended_by(copy), set())
        self.write()
        self.expect()

    def test_a_recovered_copy_of_a_node_ends_no_session_of_the_original(self):
        self.three_nodes()
        staging = Cluster(jobs=self.jobs, settings=SETTINGS, env=self.env())
        self.addCleanup(staging.close)
        original, copy = self.group.followers()[0], staging.nodes[0]
        cluster_id = self.until("the node answers", original.view).cluster_id
        original.pause()
        shutil.copytree(original.data, copy.data, ignore=shutil.ignore_patterns("admin.json"))
        original.resume()
        self.settle()
        leat("nodes", "recover", f"--confirm={cluster_id}", "--data", copy.data)
        copy.start()
        self.blockers(copy, "no copy of a running installation")
        self.assertEqual(ended_by(copy), set())

    def test_control_a_copy_that_trusts_its_log_ends_the_originals_sessions(self):
        self.replicated()
        copy = self.start_copy("trust_stored_terms")
        self.until("the copy ends sessions", lambda: ended_by(copy))

    def test_control_without_ending_them_the_successor_waits(self):
        self.three_nodes(*DETECTING, fail="pg_spare_deposed")
        _, pids = self.freeze()
        self.assertLessEqual(self.blockers(self.owner(), "is in use"), pids)


if __name__ == "__main__":
    with Postgres(wal_sender_timeout="0") as Case.pg:
        runner.main(runner.OverlappingRunner)
