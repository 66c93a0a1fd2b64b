#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A mirror that differs from its table is reported and can be repaired; an equal one never is."""
import json
import os
import pty
import random
import shutil
import signal
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_sink_fixture import SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.secured_server import SecuredServer
from tests.support.server import binary, leat, main, until

TAMPER = """delete from t where id in (2, 300); update t set v = 'x' where id = 3;
    insert into t values (-1, 'x'), (1000, 'x'), (1001, null)"""
END_SESSION = """select pg_terminate_backend(pid) from pg_stat_activity
    where application_name = 'leat j sink bi' and datname = current_database()"""
# Unique indexes on the key (k, n), and the partitions of their tables.
INDEXES = [
    ("k, n", ""),
    ("k, n desc", ""),
    ("n desc nulls last, k nulls first", ""),
    ("k text_pattern_ops desc, n", ""),
    ('k collate "und-x-icu", n', ""),
    ("k desc, n", [f"for values with (modulus 2, remainder {i})" for i in (0, 1)]),
    ("n desc, k", ["for values from (0) to (500)", "default"]),
]
INDEXED_ROWS = 1500


class Drift(SinkCase):
    @classmethod
    def setUpClass(cls):
        cls.pg = cls.enterClassContext(Postgres())

    def start(self, schema="select", columns="id integer primary key, v text", verify="false",
              more='from "gone" :match "op" { d = t:delete "id" }', fail="", options=""):
        self.db = self.pg.database(options=options)
        self.db.sql(schema)
        server = SinkServer(self.db.url, f"""job "j" {{ version = 1 }}
            local t = table "t" [[ {columns} ]]
            from "in" :into(t)
            t:postgres "bi"
            {more}""", fail=fail)
        server.file("leat.lua", f"""return {{
            sinks = {{ bi = {{ postgres = "file:bi.url", verify = {verify} }} }} }}""")
        self.server = self.enterContext(server)

    def fill(self, n=300):
        self.server.send("in", *({"id": i, "v": str(i)} for i in range(1, n + 1)))
        self.expect("select count(*) from t", n)

    def mirrors(self):
        return self.server.sink("j").get("mirrors", {})

    def act(self, action):
        return self.server.request("POST", "/v1/jobs/j/actions",
                                   {"do": action, "on": "mirrors", "names": ["bi"]}).json

    def compare(self, meanwhile=lambda: None):
        """Returns the numbers of missing, extra and changed rows."""
        until(self.server.trace, lambda: self.act("compare")["blocked"] is None)
        meanwhile()
        until(self.server.trace, lambda: self.act("poll")["done"])
        found = self.act("poll")["mirrors"]
        self.assertEqual(found["not_compared"], 0, found)
        return found["missing"], found["extra"], found["changed"]

    def findings(self, *args, code=0):
        report = json.loads(leat("verify", "--json", *args, code=code).out)
        self.assertEqual(report["state"], "sound")
        return [(f["kind"], f["why"]) for f in report["mirror_findings"]]

    def problems(self):
        return {p["code"]: p for p in self.server.request("GET", "/v1/status").json["problems"]}

    def repair(self, *args, code=0):
        return self.server.run("outbox", "repair", "j", "bi", *args, code=code)

    def test_drift_is_found_in_the_background_and_repaired_on_request(self):
        self.start(verify='"100ms"')
        self.fill()
        self.db.sql(TAMPER)
        text = ("mirror t has 2 missing rows such as (2) (300), "
                "3 extra rows such as (-1) (1000) (1001), 1 changed row (3)")
        until(lambda: str(self.mirrors()), lambda: self.mirrors()["drift"] == text)
        self.assertIn(text, self.server.run("outbox").out)
        self.assertIn(text, " ".join(self.server.run("status", code=None).out.split()))
        for line in 'leat_sink_drifted_rows{job="j",sink="bi"} 6', 'code="mirror-drift"':
            until(line, lambda line=line: line in self.server.request("GET", "/metrics").body)
        self.assertIn("deletes 3 rows, overwrites 1 and inserts 2", self.repair("--dry-run").out)
        self.assertIn("--yes", self.repair(code=2).err)
        self.expect("select count(*) from t", 301)
        self.assertIn("bi: repaired", self.repair("--yes", "--reason", "why").out)
        self.assertEqual(
            self.server.rows("j", "select what, reason, who <> '', result from _leat_rulings"),
            [("repair", "why", 1, f"started: {text}")])
        self.expect("select count(*), bool_and(v = id::text) from t", (300, "t"))
        self.assertIn("nothing to repair", self.repair().out)

    def test_verify_and_restarts(self):
        self.start()
        self.fill()
        data, epoch = self.server.data, self.db.one("select epoch from leat_progress")
        self.assertIsNone(self.mirrors()["compared_at"])
        self.assertEqual(self.findings(data, "--require-mirrors"), [])
        self.db.sql(TAMPER)
        self.assertEqual(self.findings(data)[0][0], "wrong mirror")
        self.findings(data, "--require-mirrors", code=1)
        self.expect("select epoch from leat_progress", epoch)
        self.assertIn("--no-mirrors", self.findings(data, "--no-mirrors")[0][1])
        self.server.terminate()
        copy = shutil.copytree(data, f"{data}.copy")
        self.server.start()
        until(self.server.trace, lambda: self.mirrors().get("extra") == 3)
        shutil.copy(Path(data, "admin.json"), copy)
        self.assertEqual(self.findings(copy),
                         [("mirror not compared", "no server runs on this directory")])
        self.findings(copy, "--require-mirrors", code=1)

    def test_a_locked_table_is_not_compared(self):
        self.start()
        self.fill(3)
        self.db.sql("begin; lock table t")
        self.assertIn("lock timeout", self.findings(self.server.data)[0][1])
        self.db.sql("commit")
        self.assertEqual(self.compare(), (0, 0, 0))

    def test_overdue_comparisons_are_a_problem(self):
        self.start(verify='"1h"')
        self.fill(3)
        self.server.terminate()
        self.db.sql("""update leat_progress
            set mirrors = mirrors || '{"comparison of public.t": {"since": 1}}'""")
        self.server.start()
        problem = until(self.server.trace, lambda: self.problems().get("mirror-unchecked"))
        self.assertIn("nothing to repair", self.server.run(*problem["next"].split()[1:]).out)
        until(self.server.trace, lambda: "mirror-unchecked" not in self.problems())

    def test_failing_comparisons_are_a_problem(self):
        self.start(verify='"10ms"', more="""view "w" "select id, random() as r from t"
            :postgres("bi", { key = "id", every = "10ms" })""")
        self.fill(1)
        problem = until(self.server.trace, lambda: self.problems().get("mirror-unchecked"))
        self.assertIn("mirror w was not compared", problem["sentence"])

    def test_a_repair_is_refused_if_the_drift_changes_at_the_prompt(self):
        self.start()
        self.fill(3)
        self.db.sql("delete from t where id = 1")
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        with subprocess.Popen([binary(), "outbox", "repair", "j", "bi", "--data", self.server.data],
                              stdin=theirs, stdout=theirs, stderr=theirs) as command:
            os.close(theirs)
            os.read(ours, 1)
            self.db.sql("insert into t values (-1)")
            os.write(ours, b"y\n")
        self.assertEqual(command.returncode, 1)
        rest = subprocess.run(["cat"], stdin=ours, capture_output=True, check=False).stdout
        self.assertIn(b"no longer as shown", rest)
        self.expect("select id from t order by 1", -1, 2, 3)

    def test_jobs_that_are_named_like_verbs_are_listed(self):
        names = "repair", "backfill", "j"
        jobs = (f'job "{n}" {{ version = 1 }} from "{n}" :into(table "t" "id int primary key")'
                for n in names)
        with SinkServer(self.pg.url(), *jobs) as server:
            for name in names:
                server.settled(name)
            server.run("outbox", *names)
            server.run("outbox", *names[1:])
            self.assertIn("sink", server.run("outbox", "repair", "j", "bi", code=1).err)

    def test_a_repair_needs_permission_and_is_audited_once(self):
        self.db = self.pg.database()
        s = SecuredServer("--topic", "in=1", settings='sinks = { bi = { postgres = "file:url" } }')
        s.file("url", self.db.url)
        s.args.append(s.file("j.lua", """job "j" { version = 1 }
            local t = table "t" "id integer primary key" from "in" :into(t) t:postgres "bi" """))
        self.enterContext(s)
        until(s.trace, lambda: self.select(
            "select 1 from leat_progress where mirrors ->> 'public.t' <> '0'") == [("1",)])
        self.db.sql("insert into t values (1)")
        for name, grants, code in ("reader", ("--read", "j"), 1), ("operator", ("--admin",), 0):
            s.run("outbox", "repair", "j", "bi", "--yes", "-r", "tidy", "--http", s.url,
                  "--ca-file", s.ca, "--token-file",
                  s.secret_file(name, s.add_token(name, *grants)), code=code)
            self.assertEqual(len(self.db.sql("table t")), code)
        s.leat("verify", "--require-mirrors")
        until("it is audited", lambda: "tidy" in s.leat("audit").out)
        self.assertEqual(s.leat("audit").out.count('on="mirrors"'), 1)
        self.assertIn("operator", s.leat("query", "j", "select who from _leat_rulings").out)

    def test_repair_accepts_no_conflict(self):
        self.start()
        self.fill(3)
        self.db.sql("update leat_progress set timeline = 7, changes = 99; delete from t")
        self.assertIn("conflict", self.repair("--yes", code=1).err)
        self.server.waits("j", "conflict")
        self.expect("select count(*) from t", 0)

    def churn(self):
        """Inserts, updates and deletes rows until the test ends, at the sink's pace.

        Each slice of a comparison waits for a batch. Without the limit, a slow PostgreSQL would get
        ever larger batches.
        """
        stop, r = threading.Event(), random.Random(1)

        def run():
            while not stop.wait(0.002):
                if self.server.sink("j")["pending"] > 40:
                    continue
                for topic in "in", "gone":
                    self.server.send(topic, *(
                        {"op": "d", "id": r.randrange(2500), "v": r.choice("ab")}
                        for _ in range(20)))

        self.fill(2000)
        thread = threading.Thread(target=run)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stop.set)

    def test_writes_and_reconnects_raise_no_alarm(self):
        self.start()
        self.churn()
        for _ in range(3):
            self.assertEqual(self.compare(), (0, 0, 0))
        self.db.sql("insert into t values (-1, 'x')")
        self.assertEqual(self.compare(lambda: self.db.sql(END_SESSION)), (0, 1, 0))

    def test_savepoints_hide_no_extra_row(self):
        """A trigger keeps moving the extra row, in the sink's own transactions."""
        self.start("""create table t (id int primary key, v text check (v <> 'a' or id % 9 > 0));
            create function touch() returns trigger language plpgsql as
                'begin update t set v = v where id = -1; return null; end';
            create trigger touch after insert on t execute function touch()""")
        self.churn()
        self.db.sql("insert into t values (-1, 'x')")
        self.assertEqual(self.compare(), (0, 1, 0))

    def test_a_busy_plain_view_is_compared_with_its_copy(self):
        self.start(verify='"2s"', more="""view "w" "select v, sum(id) as n from t
            where length(v) = 1 group by v" :postgres("bi", { key = "v", every = "200ms" })
            from "gone" :match "op" { d = t:delete "id" }""".replace("\n", " "))
        self.churn()
        self.expect("select count(*) from w where v = 'a'", 1)
        last = "select mirrors #>> '{comparison of public.w,at}' from leat_progress"
        before = self.db.one(last)
        until(self.server.trace, lambda: self.db.one(last) != before)
        self.assertEqual([self.mirrors()[f] for f in ("drift", "why_not_compared")], [None, None])

    def test_control_unmarked_writes_look_extra(self):
        self.start(fail="postgres_check_ignores_writes")
        self.churn()
        until("a false alarm", lambda: self.compare()[1] > 0)

    def test_parked_rows_are_no_drift_until_they_are_skipped(self):
        self.start("""create table t (id smallint primary key, v varchar(3));
            create table child (id smallint references t)""")
        self.fill(5)
        self.db.sql("insert into child values (1)")
        self.server.send("gone", {"op": "d", "id": 1})
        self.server.send("in", {"id": 2, "v": "too long"}, {"id": 99999}, {"id": 7, "v": "\0"})
        letters = self.server.letters("j", 4)
        self.assertEqual(self.compare(), (0, 0, 0))
        for command in (["verify"], ["outbox", "repair", "j", "bi"]):
            self.assertIn("lacks 4 parked changes", leat(*command, "--data", self.server.data).err)
        self.server.run("dlq", "skip", "j", *(str(n) for n, _ in letters), "--reason", "a test")
        self.assertEqual(self.compare(), (2, 1, 1))

    def test_a_skipped_row_is_named_as_a_cause_and_is_fixed_in_the_job(self):
        self.start("create table t (id int primary key, v varchar(3))")
        self.server.send("in", {"id": 1, "v": "too long"})
        self.server.letters("j", 1)
        skipped = self.server.run("dlq", "skip", "j", "--all", "--yes", "--reason", "a test").out
        self.assertIn("correct or delete", skipped)
        self.assertNotIn("backfill", skipped)
        report = json.loads(self.server.run("verify", "--json", code=None).out)
        self.assertIn("skipped", report["mirror_findings"][0]["advice"])
        self.assertIn("[1]", self.server.run("dlq", "list", "j", "--state", "skipped").out)
        self.assertIn("except for the rows that PostgreSQL rejects", self.repair("--yes").out)
        self.server.send("gone", {"op": "d", "id": 1})
        self.server.letters("j", 0)
        self.assertEqual(self.compare(), (0, 0, 0))

    def test_other_types_and_collations(self):
        self.start("""create table t (k varchar(20) collate "und-x-icu", at timestamp,
                n numeric(9,2), j jsonb, s json, t char(9), r numeric, b bytea, own serial,
                primary key (n, j, at, k)) partition by hash (k);
            create table t0 partition of t for values with (modulus 2, remainder 0);
            create table t1 partition of t for values with (modulus 2, remainder 1)""",
                   """k text collate nocase, at time, n integer, j json, s any, t text, r real,
                      b blob, primary key (k, at, n, j)""", more="")
        texts = ["", "a", "B", "é", '"', "\\", "(,)", "NULL", " '\n", "{}"]
        self.server.send("in", *({"k": k, "at": 10**12 + i // 3, "n": i, "j": {"bb": k, "a": 1.5},
                                  "s": [k, i, None][i % 3], "t": k, "r": i / 7, "b": k}
                                 for k in texts for i in range(30)))
        self.expect("select count(*) from t", 300)
        self.db.sql("update t set own = 0")
        self.assertEqual(self.compare(), (0, 0, 0))
        self.db.sql("update t set b = null where k = '' and n = 0; update t set n = 99 where n = 1")
        self.assertEqual(self.compare(), (10, 10, 1))

    def start_indexed(self, indexes, fail=""):
        schema, more = "", 'local input = from "rows"'
        for i, (index, partitions) in enumerate(indexes):
            method = "hash" if "modulus" in str(partitions) else "range"
            schema += f"""create table i{i} (k text not null, n int, v text)
                {f"partition by {method} (n)" if partitions else ""};
                create unique index on i{i} ({index}); create index on i{i} (k);"""
            schema += "".join(f"create table i{i}_{p} partition of i{i} {bound};"
                              for p, bound in enumerate(partitions))
            more += f"""\ninput:into(table "i{i}" "k text, n integer, v text, primary key (k, n)")
                :postgres "bi" """
        self.start(schema, more=more, fail=fail)
        # Some slices end within a value of the first column, and others span many.
        self.server.send("rows", *({"k": "aB"[n % 2] if n % 10 else f"é'{n}", "n": n // 3}
                                   for n in range(0, 3 * INDEXED_ROWS, 3)))
        self.expect(f"select count(*) from i{len(indexes) - 1}", INDEXED_ROWS)

    def reads(self):
        """Compares, and returns how many rows and index entries of each table that has read."""
        def counts():  # a session reports its statistics at the latest when it ends
            self.server.terminate()
            self.db.sql("select pg_stat_force_next_flush()")
            self.expect(END_SESSION.replace("pg_terminate_backend(pid)", "count(*)"), 0)
            return [int(n) for (n,) in self.db.sql("""select sum(pg_stat_get_tuples_returned(oid))
                from pg_class where relname ~ '^i[0-9]' group by left(relname, 2)
                order by left(relname, 2)""")]

        before = counts()
        self.server.start()
        self.assertEqual(self.compare(), (0, 0, 0))
        return [n - earlier for n, earlier in zip(counts(), before)]

    def test_each_phase_reads_a_row_once_whatever_the_index(self):
        self.start_indexed(INDEXES)
        for statistics in "select", "analyze":
            self.db.sql(statistics)
            for n, index in zip(self.reads(), INDEXES, strict=True):
                self.assertLess(n, 2.1 * INDEXED_ROWS, (index, statistics))
        self.server.start()
        for i in range(len(INDEXES)):
            self.db.sql(f"""update i{i} set n = -n where n % 7 = 1;
                update i{i} set v = '' where n = 0; insert into i{i} values ('a', null)""")
        moved = len(INDEXES) * len(range(1, INDEXED_ROWS, 7))
        self.assertEqual(self.compare(), (moved, moved + len(INDEXES), len(INDEXES)))

    def test_control_another_order_rereads_the_table(self):
        self.start_indexed([("k desc, n", "")], "postgres_check_ignores_index")
        self.assertGreater(self.reads()[0], 2.5 * INDEXED_ROWS)

    def test_keys_that_the_database_cannot_store_are_reported(self):
        self.start(columns="id text primary key", more="", options="encoding 'LATIN1'")
        self.server.send("in", {"id": "Łu😀"}, {"id": "ann"})
        self.server.letters("j", 1)
        self.server.run("dlq", "skip", "j", "--all", "--reason", "a test")
        self.db.sql("insert into t values (repeat('é', 40))")
        self.assertEqual(self.compare(), (1, 1, 0))
        self.assertEqual(self.mirrors()["drift"], 'mirror t has 1 missing row '
                         f'["\\u0141u\\U0001f600"], 1 extra row ({"é" * 29}...')

    def test_a_result_that_cannot_be_stored_is_a_failed_comparison(self):
        self.start()
        self.fill(3)
        self.db.sql("""create function refuse() returns trigger language plpgsql as $$ begin
            if tg_argv[0] = 'disconnect' then perform pg_terminate_backend(pg_backend_pid());
            end if; raise 'no'; end $$; delete from t where id = 1""")
        for how in "raise", "disconnect":
            self.db.sql(f"""drop trigger if exists refuse on leat_progress;
                create trigger refuse before update on leat_progress for each row
                when (new.mirrors::text ~ 'missing') execute function refuse('{how}')""")
            logged = self.server.trace().count("[mirror-unchecked]")
            until(self.server.trace, lambda: self.act("compare")["blocked"] is None)
            until(self.server.trace,
                  lambda n=logged: self.server.trace().count("[mirror-unchecked]") > n)
            until(self.server.trace, lambda: self.act("poll")["done"])
            self.assertIn("cannot store the result", self.mirrors()["why_not_compared"])
        self.db.sql("drop trigger refuse on leat_progress")
        self.assertEqual(self.compare(), (1, 0, 0))

    def test_arrays_time_zones_and_null_keys(self):
        self.start("""create table t (id timestamptz unique, at timestamp, a int[], v text);
            do $$ begin execute format('alter database %I set timezone = ''Asia/Tokyo''',
                                       current_database()); end $$""",
                   "id time primary key, at time, a json, v text",
                   more="""view "w" "select v from t"
                       :postgres("bi", { key = "v", every = "10ms" })""")
        self.server.send("in", {"id": 10**12, "at": 10**12, "a": [1, None], "v": "x"},
                         {"id": 2 * 10**12, "a": []})
        self.server.letters("j", 1)
        self.assertEqual(self.compare(), (0, 0, 0))
        self.db.sql("update t set a = '{}'; insert into t values (null), (null)")
        self.assertEqual(self.compare(), (0, 2, 1))

    def test_plain_views(self):
        self.start(more="""view "w" "select 0 as id union all select id from t"
            :postgres("bi", { key = "id", every = "1h" })""")
        self.fill(1)
        for _ in "copies the view", "remembers that copy":
            self.server.terminate()
            self.server.start()
            self.assertEqual(self.compare(), (0, 0, 0))
        self.db.sql("update w set id = 9 where id = 0")
        self.assertEqual(self.compare(), (1, 1, 0))
        self.repair("--yes")
        self.expect("table w order by 1", 0, 1)
        self.fill(3)
        self.assertIn("changed since its last copy", self.findings(self.server.data)[0][1])

    def test_a_copy_commits_with_its_digest(self):
        self.start(more="""view "w" "select 0 as id union all select id from t"
            :postgres("bi", { key = "id", every = "1h" })""", fail="postgres_committed=sleep")
        self.expect("table w", 0)
        self.assertTrue(self.db.sql("""select 1 from leat_progress
            where mirrors -> 'comparison of public.w' ->> 'digest' <> '0'"""))
        self.server.kill()

    def test_truncated_and_detached_partitions(self):
        self.start("""create table t (id int primary key, v text) partition by range (id);
            create table low partition of t for values from (0) to (3);
            create table high partition of t default""")
        self.fill(5)
        self.db.sql("truncate high")
        self.server.send("in", {"id": 6})
        self.expect("select count(*) from t", 6)
        self.server.terminate()
        self.db.sql("alter table t detach partition low")
        self.server.start()
        self.expect("select count(*) from high", 6)

    def test_a_refill_deletes_only_what_the_job_has_deleted(self):
        self.start("create table t (id int primary key, v varchar(3))")
        self.fill(3)
        untouched = self.db.one("select xmin from t where id = 1")
        self.db.sql("insert into t values (-1)")
        self.db.sql("vacuum full t")
        self.server.send("gone", {"op": "d", "id": 2})
        self.expect("select id from t order by 1", -1, 1, 3)
        self.expect("select xmin from t where id = 1", untouched)
        self.server.send("in", {"id": 4, "v": "too long"})
        self.server.letters("j", 1)
        self.db.sql("truncate t; insert into t values (-2)")
        self.server.send("in", {"id": 5})
        self.expect("select id from t order by 1", -2, 1, 3, 5)
        self.assertEqual(self.compare(), (0, 1, 0))
        self.server.letters("j", 1)

    def test_control_an_unnoticed_truncate_loses_rows(self):
        self.start(fail="postgres_ignores_storage")
        self.fill(5)
        self.db.sql("truncate t")
        self.assertEqual(self.compare(), (5, 0, 0))

    def test_an_unlogged_table_is_copied_after_a_crash(self):
        self.start("create unlogged table t (id int primary key, v text)")
        self.fill(5)
        name = self.db.one("select current_database()")
        self.db.sql("delete from t where id = 1")
        self.db.sql(END_SESSION)
        self.server.send("in", {"id": 5, "v": "x"})
        self.expect("select count(*), max(v) from t", (4, "x"))
        os.kill(int(self.db.one("select pg_backend_pid()")), signal.SIGKILL)
        self.server.send("in", {"id": 4, "v": "x"})
        self.expect("select count(*) from t", 5)
        self.pg.kill()
        self.pg.start()
        self.db = self.pg.session(name)
        self.server.send("in", {"id": 6})
        self.expect("select count(*) from t", 6)

    def test_stored_notes(self):
        """A progress row of 0.2.0 has no notes, and needs neither an accept nor a resync."""
        self.start()
        self.fill(5)
        self.db.sql("delete from t where id = 1")
        golden = Path(__file__).resolve().parents[2] / "golden/data/mirror_notes.json"
        notes = json.loads(golden.read_text())

        def restart(*names):
            self.server.terminate()
            self.db.sql(f"""update leat_progress set mirrors = jsonb_build_object('public.t',
                mirrors -> 'public.t') || '{json.dumps({n: notes[n] for n in names})}'""")
            self.server.start()

        restart()
        self.assertEqual(self.compare(), (1, 0, 0))
        restart("comparison of public.t")
        until(self.server.trace, lambda: "1 changed row (3)" in str(self.mirrors()))
        restart("files of public.t")
        self.expect("select count(*) from t", 5)


if __name__ == "__main__":
    main()
