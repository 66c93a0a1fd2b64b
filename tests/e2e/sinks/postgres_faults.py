#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The PostgreSQL sink under cut connections, crashes, restores and second writers.

Each guarantee is also run with the switch that breaks it.
"""
import os
import shutil
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_sink_fixture import CuttingProxy, SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, free_port, leat, main, until

LOG = """job "j" { version = 1 }
local s = from "in"
s:postgres("bi", { table = "log", columns = "n integer" })
"""
MIRROR = """job "j" { version = 1 }
local seen = table "seen" [[ n integer primary key, note text ]]
from "in" :into(seen)
seen:postgres "bi"
"""
BOTH = MIRROR.replace('from "in" :into', 'local s = from "in"\ns:into') + LOG.splitlines()[-1]
BANK = """job "j" { version = VERSION }
local payers = table "payers" [[ id integer primary key, balance integer not null default 0 ]]
local payees = table "payees" [[ id integer primary key, balance integer not null default 0 ]]
from "in" :match "'move'" { move = {
  payers:add("n % 7", { balance = "-n * VERSION" }),
  payees:add("n % 150", { balance = "n * VERSION" }) } }
payers:postgres "bi"
payees:postgres "bi"
"""
# A deferred trigger sees the tables exactly as each commit leaves them.
AUDIT = """
create table payers (id bigint primary key, balance bigint);
create table payees (like payers including all);
create table sums (total bigint);
create function audit() returns trigger language plpgsql as $$ begin
  insert into sums select coalesce(sum(balance), 0) from (table payers union all table payees) x;
  return null; end $$;
create constraint trigger audit after insert or update or delete on payers initially deferred
  for each row execute function audit();
create constraint trigger audit after insert or update or delete on payees initially deferred
  for each row execute function audit()"""


class Faults(SinkCase):
    @classmethod
    def setUpClass(cls):
        cls.pg = cls.enterClassContext(Postgres(deadlock_timeout="50ms"))

    def start(self, job, fail="", schema="", user="postgres", **more):
        self.db, self.proxy, self.sent = self.pg.database(), CuttingProxy(self.pg.port), 0
        self.addCleanup(self.proxy.close)
        if schema:
            self.db.sql(schema)
        self.url = self.proxy.url(self.db).replace("postgres@", f"{user}@")
        self.server = self.enterContext(SinkServer(self.url, job, fail=fail, **more))

    def send(self, count=1, server=None):
        (server or self.server).send("in", *({"n": self.sent + i} for i in range(1, count + 1)))
        self.sent += count

    def repeats(self):
        """Waits until all rows are written and acknowledged, and returns how many are repeats."""
        self.expect("select count(distinct n) from log", self.sent)
        self.server.drained("j")
        return int(self.db.one("select count(*) from log")) - self.sent

    def copy_data(self):
        self.server.terminate()
        other = SinkServer(self.url, Path(self.server.args[1]).read_text())
        self.addCleanup(other.close)
        shutil.copytree(self.server.data, other.data)
        return other

    def cut_commit(self, how, fail=""):
        self.start(LOG, fail)
        self.send()
        self.assertEqual(self.repeats(), 0)
        self.proxy.arm(how, containing=b"commit\0",
                       release=(b"leat_progress as p", b"update leat_progress"))
        self.send(3)
        self.assertTrue(self.proxy.fired.wait(60))
        return self.repeats()

    def test_the_progress_row_decides_a_commit_in_doubt(self):
        self.assertEqual(self.cut_commit("late"), 0)

    def test_control_a_claim_by_select_repeats_rows(self):
        self.assertEqual(self.cut_commit("late", "postgres_claim_by_select"), 3)

    def test_control_a_separate_progress_commit_repeats_rows(self):
        self.assertEqual(self.cut_commit("after", "postgres_separate_progress"), 3)

    def test_cuts_around_every_statement(self):
        self.start(BOTH)
        cuts = 0
        for how in "before", "after", "late":
            for rows in 2, 120:
                for nth in range(1, 100):
                    self.repeats_and_mirror()
                    self.proxy.arm(how, nth)
                    self.proxy.cut_all()
                    self.send(rows)
                    self.repeats_and_mirror()
                    if not self.proxy.fired.is_set():
                        break
                    cuts += 1
                self.proxy.arm("before", 10**9)
                self.assertGreater(nth, 15)
        print(f"{cuts} cuts, {self.sent} rows ... ", end="")
        self.server.letters("j", 0)

    def repeats_and_mirror(self):
        self.assertEqual(self.repeats(), 0)
        self.expect("select count(*) from seen", self.sent)

    def test_two_writers_with_one_backlog_append_it_once(self):
        for how in "before", "after", "late":
            self.start(LOG)
            self.send()
            self.repeats()
            self.proxy.blocked = True
            self.proxy.cut_all()
            self.send(200)
            self.server.settled("j")
            servers = [self.server, self.copy_data()]
            for server in servers:
                server.start()
            self.proxy.arm(how, containing=b"copy ")
            self.proxy.blocked = False
            loser = until("one copy is refused", lambda s=servers: next(
                (x for x in s if x.sink("j").get("state") == "needs-operator"), None))
            self.server = servers[servers[0] is loser]
            self.assertIn("another job database", loser.sink("j")["why"])
            loser.send("in", {"n": -1})
            self.send(5)
            self.assertEqual(self.repeats(), 0)
            for server in servers:
                server.terminate()

    def restore_an_older_backup(self):
        self.start(BOTH)
        self.send(2)
        self.repeats()
        self.server.run("backup", Path(self.server.folder, "backup"))
        self.send(3)
        self.repeats()
        self.server.terminate()
        shutil.rmtree(self.server.data)
        self.server.run("restore", Path(self.server.folder, "backup"))

    def test_a_restored_job_may_be_accepted_before_it_starts(self):
        self.restore_an_older_backup()
        self.server.accept("j")
        self.server.start()
        self.expect("select n from seen order by 1", 1, 2)
        self.server.send("in", {"n": 6})
        self.expect("select n from seen order by 1", 1, 2, 6)
        self.expect("select n from log order by 1", 1, 2, 3, 4, 5, 6)

    def test_a_restored_job_waits_and_then_resyncs(self):
        self.restore_an_older_backup()
        self.server.start()
        self.server.send("in", *({"n": n} for n in range(3, 13) if n != 4))
        self.server.waits("j", "is ahead of the job database")
        self.expect("select count(*) from log", 5)
        self.server.accept("j")
        self.expect("select count(*), count(distinct n) from log", (14, 12))
        self.expect("select count(*), count(*) filter (where n = 4) from seen", (11, 0))

    def lose_commits(self, job, *tables, while_stopped=False):
        self.start(job)
        self.send(2)
        self.expect("select count(*) from seen", 2)
        self.server.drained("j")
        tables = ("leat_progress", *tables)
        self.db.sql("".join(f"create table old_{t} as table {t};" for t in tables))
        self.send(3)
        self.expect("select count(*) from seen", 5)
        self.server.drained("j")
        if while_stopped:
            self.server.terminate()
        self.db.sql("".join(f"delete from {t}; insert into {t} table old_{t};" for t in tables))

    def test_an_idle_mirror_is_resynced_after_lost_commits(self):
        self.lose_commits(MIRROR, "seen")
        self.expect("select count(*) from seen", 5)

    def test_lost_appends_are_reported(self):
        self.lose_commits(BOTH, "seen", "log")
        self.send()
        self.assertRegex(self.server.waits("j", "lost commits"), "delivery 2,.*delivery 5 ")
        self.server.accept("j")
        self.expect("select n from log order by 1", 1, 2, 6)
        self.expect("select count(*) from seen", 6)

    def test_lost_appends_are_logged_after_an_accept_in_advance(self):
        self.lose_commits(BOTH, "seen", "log", while_stopped=True)
        self.server.accept("j")
        self.server.start()
        self.send()
        self.expect("select n from log order by 1", 1, 2, 6)
        self.assertIn("lost the rows appended after delivery 2 up to delivery 5",
                      self.server.trace())

    def test_an_unavailable_server_parks_nothing(self):
        self.pg.admin.sql("create role writer login")
        self.start(BOTH, schema="grant all on schema public to writer", user="writer")
        self.send()
        self.repeats_and_mirror()
        outages = [
            ("alter role writer nologin", "alter role writer login", "not permitted"),
            ("alter role writer set default_transaction_read_only = on",
             "alter role writer reset all", "read-only"),
            ("revoke insert on log from writer", "grant insert on log to writer", "permission")]
        for begin, end, reason in outages:
            self.db.sql(begin)
            self.proxy.cut_all()
            self.send(2)
            self.server.waits("j", reason, "waiting")
            self.db.sql(end)
            self.repeats_and_mirror()
        self.pg.kill()
        self.send(2)
        self.server.waits("j", "", "waiting")
        self.pg.start()
        self.repeats_and_mirror()
        self.server.letters("j", 0)

    def test_a_deadlock_is_retried(self):
        self.start(LOG)
        self.send()
        self.repeats()
        self.db.sql("alter role postgres set deadlock_timeout = '2s'")
        self.addCleanup(self.db.sql, "alter role postgres reset deadlock_timeout")
        self.proxy.cut_all()
        self.send()
        self.repeats()
        other = self.pg.session(self.db.one("select current_database()"))
        other.sql("set deadlock_timeout = '1h'; begin; lock table log")
        self.send()
        self.expect("select count(*) from pg_locks where not granted", 1)
        other.sql("set lock_timeout = '60s'; select from leat_progress for update; commit")
        self.assertEqual(self.repeats(), 0)
        self.assertIn("deadlock detected", self.pg.log())
        self.server.letters("j", 0)

    def crash_before_parking(self, fail):
        self.start(LOG, "postgres_before_park=kill" + fail,
                   "create table log (n int check (n <> 2))")
        self.send(3)
        self.server.process.wait(60)
        self.server.env = {}
        self.server.start()
        self.send()
        self.expect("select n from log order by 1", 1, 3, 4)
        until("the written rows are acknowledged",
              lambda: len(self.server.rows("j", "select 1 from _leat_deliveries")) < 2)
        return self.server.rows("j", "select count(*) from _leat_parked")[0][0]

    def test_a_rejected_row_survives_a_crash(self):
        self.assertEqual(self.crash_before_parking(""), 1)
        self.assertEqual(self.crash_before_parking(",postgres_park_after_commit"), 0)

    def test_a_crash_after_the_commit_repeats_nothing(self):
        self.start(LOG, "postgres_committed=kill")
        self.send(3)
        self.server.process.wait(60)
        self.server.env = {}
        self.server.start()
        self.assertEqual(self.repeats(), 0)

    def test_a_backlog_is_spooled_and_survives_a_full_disk(self):
        self.start(BOTH, "postgres_spill=enospc@2")
        self.send(5000)  # more keys than a test build captures in one step
        self.repeats_and_mirror()
        stored = "select last_error like '%spool%' from _leat_sinks"
        until("the error is stored", lambda: self.server.rows("j", stored) == [(1,)])

    def transfers(self, fail=""):
        """Returns the distinct sums that the commits have left."""
        self.start(BANK.replace("VERSION", "1"), fail, AUDIT)

        def send_and_expect(factor):
            for count in 1, 5, 200:
                self.send(count)
            self.expect("select sum(balance) from payees", factor * sum(range(self.sent + 1)))

        send_and_expect(1)
        self.server.file("job0.lua", BANK.replace("VERSION", "2"))
        self.server.run("reload", "j")
        send_and_expect(2)
        self.server.run("rollback", "j")
        send_and_expect(1)
        return self.db.sql("select distinct total from sums")

    def test_transfers_keep_their_sum_across_a_switch_and_a_rollback(self):
        self.assertEqual(self.transfers(), [("0",)])
        self.assertNotEqual(self.transfers("postgres_commit_per_table"), [("0",)])

    def test_a_new_column_is_added_and_old_appends_keep_theirs(self):
        self.start(BOTH)
        self.send()
        self.repeats()
        self.server.run("outbox", "pause", "j", "--reason", "a test")
        self.send()
        self.server.settled("j")
        self.server.terminate()
        self.server.file("job0.lua", BOTH.replace("note text", "note text, more text default 'new'")
                         .replace('"n integer"', '"m integer"'))
        self.server.start()
        self.server.send("in", {"n": 3, "m": 30})
        self.server.run("outbox", "resume", "j")
        self.expect("select n, more from seen order by 1", (1, "new"), (2, "new"), (3, "new"))
        self.expect("select n, m from log order by 1", (1, None), (2, None), (None, 30))

    def test_ddl_widening_a_column_lets_a_retry_succeed(self):
        self.start(LOG, schema="create table log (n smallint)")
        self.server.send("in", {"n": 100000})
        [(letter, _)] = self.server.letters("j", 1)
        self.db.sql("alter table log alter n type bigint")
        self.server.run("dlq", "retry", "j", str(letter))
        self.expect("select n from log", 100000)

    def test_ddl_recreating_a_mirror_resyncs_it(self):
        self.start(MIRROR)
        self.send(2)
        self.expect("select count(*) from seen", 2)
        self.db.sql("drop table seen; create table seen (n bigint primary key, note text)")
        self.send()
        self.expect("select count(*) from seen", 3)

    def test_ddl_that_would_round_or_reject_stops_the_sink(self):
        self.start(MIRROR)
        self.send()
        self.expect("select count(*) from seen", 1)
        for change, problem in [("alter note type name", "of type name"),
                                ("add owner int not null default 1;"
                                 "alter table seen alter owner drop default", "requires")]:
            self.db.sql(f"alter table seen {change}")
            self.server.send("in", {"n": len(change), "note": "x" * 100})
            self.db.sql(self.server.advised_sql("j", problem))
            self.expect(f"select length(note) from seen where n = {len(change)}", 100)
        self.server.letters("j", 0)

    def test_a_new_column_waits_for_a_long_transaction(self):
        self.start(LOG.replace("n integer", "n integer, m text"),
                   schema="create table log (n bigint, m text)")
        self.send()
        self.repeats()
        self.server.terminate()
        self.db.sql("alter table log drop m")
        reader = self.pg.session(self.db.one("select current_database()"))
        reader.sql("begin; select from log")
        self.server.start()
        self.send()
        self.server.waits("j", "while a long transaction uses it", "waiting")
        reader.sql("commit")
        self.assertEqual(self.repeats(), 0)

    def test_two_jobs_cannot_mirror_into_one_empty_table(self):
        self.start(MIRROR)
        self.expect("select count(*) from seen", 0)
        code = MIRROR.replace('"j"', '"k"').replace(' "bi"', '("bi", { table = "public.seen" })')
        other = self.enterContext(SinkServer(self.url, code))
        other.waits("k", "is a mirror of job j")
        other.send("in", {"n": 7})
        self.send()
        self.expect("select n from seen", 1)
        other.accept("k")
        self.expect("select n from seen", 7)
        self.send()
        self.server.waits("j", "is a mirror of job k")
        self.expect("select n from seen", 7)

    def test_a_value_with_a_syntax_error_is_parked(self):
        self.start(LOG.replace("n integer", "n text"), schema="create table log (n tsquery)")
        self.server.send("in", {"n": "a & & b"}, {"n": "a"})
        self.expect("select n from log", "'a'")
        self.assertIn("42601", self.server.letters("j", 1)[0][1])

    def test_a_key_with_a_nul_is_not_taken_for_its_prefix(self):
        self.start(MIRROR + 'view "v" "select * from seen"'
                            ':postgres("bi", {key = "note", every = 1})')
        self.server.send("in", {"n": 1, "note": "a"}, {"n": 2, "note": "a\0b"})
        self.expect("select n from v", 1)
        self.server.letters("j", 2)

    def test_an_append_is_not_both_parked_and_written(self):
        # More rows are rejected than are kept in memory. Then a deferred constraint rejects the
        # row that they conflicted with.
        self.start(LOG.replace("n integer", "n integer, m integer"), schema="""
            create table known (m int primary key); insert into known values (1);
            create table log (n int, m int references known deferrable initially deferred);
            create function once() returns trigger language plpgsql as $$ begin
              if new.n < 0 and exists (select from log where m = 2) then
                raise check_violation using message = repeat('x', 1000); end if;
              return new; end $$;
            create trigger once before insert on log for each row execute function once()""")
        self.expect("select count(*) from leat_progress", 1)
        self.server.run("outbox", "pause", "j", "--reason", "a test")
        self.server.send("in", {"n": 1, "m": 2}, *[{"n": -1, "m": 1}] * 3000)
        self.server.settled("j")
        self.server.run("outbox", "resume", "j")
        self.expect("select seq from leat_progress", 3001)
        [(parked,)] = self.server.rows("j", "select count(*) from _leat_parked")
        self.assertGreater(parked, 1)
        self.expect("select count(*) from log", 3001 - parked)

    def test_a_mirror_refuses_inheritance_but_not_partitions(self):
        self.start(MIRROR, schema="create table seen (n bigint primary key, note text);"
                                  "create table child () inherits (seen)")
        self.send()
        self.server.waits("j", "other tables inherit from seen")
        self.db.sql("drop table child, seen;"
                    "create table seen (n bigint primary key, note text) partition by list (n);"
                    "create table child partition of seen default")
        self.expect("select n from child", 1)

    def test_the_order_of_a_mirror_s_rows_violates_no_constraint(self):
        self.start(MIRROR, schema="create table seen (n bigint primary key, note text unique)")
        self.server.send("in", *({"n": n, "note": str(n)} for n in range(6)))
        self.expect("select count(*) from seen", 6)
        for shift in 1, 0:  # each row takes its neighbour's value
            self.server.send("in", *({"n": n, "note": str(n + shift)} for n in range(6)))
            self.expect("select note from seen order by n", *range(shift, 6 + shift))
            self.server.letters("j", 0)
        self.server.send("in", {"n": 6, "note": "0"})
        self.assertIn("23505", self.server.letters("j", 1)[0][1])

    def test_a_view_with_a_repeated_key_waits(self):
        self.start(MIRROR + 'view "v" "select * from seen"'
                            ':postgres("bi", {key = "note", every = 1})')
        self.server.send("in", {"n": 1, "note": "same"}, {"n": 2, "note": "same"})
        self.server.waits("j", "several rows with the key (same)")
        self.server.send("in", {"n": 2, "note": "other"})
        self.expect("select note from v order by n", "same", "other")

    def test_until_end_waits_for_the_sink_but_not_for_a_view_s_interval(self):
        self.start(BOTH + '\nview "v" "select 1 as one, count(*) as n from seen"'
                          ':postgres("bi", { key = "one", every = "1h" })')
        self.proxy.blocked = True
        self.proxy.cut_all()
        self.send(3000)
        self.server.terminate()
        self.proxy.blocked = False
        self.server.args += ["--until", "end"]
        self.server.file("job0.lua", Path(self.server.args[1]).read_text()
                         .replace("version = 1", "version = 1, commit = { records = 10 }"))
        leat(*self.server.command()[1:])
        self.assertEqual(self.db.sql("select (select count(*) from log), n from v"),
                         [("3000", "3000")])

    def written_unconfirmed(self, fail=""):
        """Pauses the state log of a replicated job that ticks, and returns how many of the rows
        that the job commits from then on reach PostgreSQL."""
        self.db = self.pg.database()
        kafka = self.enterContext(Server(command="run", settings="return {}"))
        self.server = SinkServer(self.db.url, LOG.replace('from "in"', 'every "50ms":set{n = "1"}'),
                                 fail=fail)
        self.addCleanup(self.server.close)
        self.addCleanup(self.server.kill)
        self.server.verb = "serve"
        self.server.args += ["--kafka", kafka.address, "--replicate", "--session-timeout", "2m",
                             "--peer-listen", f"127.0.0.1:{free_port()}"]
        self.server.start()
        self.expect("select count(*) > 0 from log", "t")
        kafka.process.send_signal(signal.SIGSTOP)
        self.addCleanup(kafka.process.send_signal, signal.SIGCONT)
        os.waitpid(kafka.process.pid, os.WUNTRACED)

        def queued():
            sql = "select seq from sqlite_sequence where name = '_leat_deliveries'"
            return self.server.rows("j", sql)[0][0]

        def written():
            return int(self.db.one("select count(*) from log"))

        before = queued()
        until("the job continues", lambda: queued() > before + 20)
        if fail:
            until("the control writes", lambda: written() > before)
        unconfirmed = max(0, written() - before)
        kafka.process.send_signal(signal.SIGCONT)
        until("the sink continues", lambda: written() > before + 20)
        return unconfirmed

    def test_a_replicated_job_writes_only_confirmed_commits(self):
        self.assertEqual(self.written_unconfirmed(), 0)
        self.assertGreater(self.written_unconfirmed("postgres_ignores_gate"), 0)

    def test_each_shard_appends_with_its_own_progress_row(self):
        self.start(LOG, settings="shards = { j = 2 },", partitions=2)
        self.server.produce("in", *({"n": n} for n in range(50)), key="n")
        self.expect("select count(*), count(distinct n) from log", (50, 50))
        self.expect("select job from leat_progress where seq > 0 order by 1", "j/0of2", "j/1of2")


if __name__ == "__main__":
    main()
