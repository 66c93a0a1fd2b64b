#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job keeps reading PostgreSQL and SQLite outboxes while its next version is built."""
import contextlib
import json
import os
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_outbox_fixture import TABLE
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver

JOB = """job "j" { version = %d, edition = 4, rebuild = { carry = %s } }
local events = %s
events :into(table "seen" "n integer primary key")
events :to "out"
events :http "hook"
"""
# The build cannot read anything until the test creates the topic `gate`.
NEXT = """events :where "n > 0" :into(table "later" "n integer primary key")
from "gate" :into(table "gate" "id integer primary key")
"""
SELECT = ' :select { n = "payload.n" }'


class Case(unittest.TestCase):
    """A subclass has `source`, and `add`, `uncleaned` and `environment` for its database."""

    source: str
    pg: Postgres

    def setUp(self):
        self.receiver = self.enterContext(Receiver())
        self.server = Server("--topic", "out=1", settings=f"""return {{ jobs = {{ "j.lua" }},
            sinks = {{ hook = {{ http = "{self.receiver.url}" }} }} }}""")
        self.addCleanup(self.server.close)
        self.server.env = self.environment()
        self.written = 0

    def save(self, version, carry=False, more="", source=None):
        self.server.file("j.lua", JOB % (version, json.dumps(carry), source or self.source) + more)

    def start(self, fail=""):
        self.server.env["LEAT_FAIL"] = fail
        self.save(1)
        self.server.start()
        self.write()
        self.await_cleaned()

    def command(self, *words, code=0):
        done = leat(*words, "--data", self.server.data, code=code)
        return " ".join((done.out + done.err).split())

    def until(self, what, condition):
        return until(lambda: f"{what}: {self.server.job('j')}\n{self.server.trace()}", condition)

    def numbers(self, table):
        done = self.server.leat("query", "j", f"select n from {table} order by n", "--csv")
        return [int(n) for n in done.out.split()[1:]]

    def write(self):
        """Writes three events, and checks that each output has all events so far exactly once."""
        for _ in range(3):
            self.written += 1
            self.add(self.written)
        wanted = list(range(1, self.written + 1))
        self.receiver.wait_accepted(len(wanted))
        self.until("the table has the row", lambda: self.written in self.numbers("seen"))
        self.server.settled("j")
        self.assertEqual(sorted(r.json["n"] for r in self.receiver.accepted()), wanted)
        self.assertEqual([r["n"] for r in self.server.consume("out")], wanted)

    def await_cleaned(self):
        self.until("the rows are cleaned up", lambda: self.uncleaned() == 0)

    def await_rebuild(self, state, text=""):
        def reached():
            rebuild = self.server.job("j").get("rebuild", {})
            return rebuild.get("state") == state and text in rebuild["sentence"] and rebuild

        return self.until(f"the rebuild is {state}", reached)

    def begin_build(self, carry):
        """Starts version 2, which waits for its gate. A migration has its snapshot by then."""
        self.save(2, carry, NEXT)
        self.assertNotIn("reads no input", self.command("plan", self.file(), code=None))
        self.command("reload", "j")
        self.await_gate(carry)

    def await_gate(self, carry):
        rebuild = self.await_rebuild("building" if carry else "blocked", "topic gate")
        self.assertIs(rebuild["pauses"], False)

    def file(self):
        return os.path.join(self.server.folder, "j.lua")

    def hold(self):
        answer = self.server.request("POST", "/v1/jobs/j/switch", {"hold": True})
        self.assertLess(answer.status, 300, answer.body)
        self.server.leat("topics", "create", "gate")
        self.await_rebuild("held")

    def crash(self):
        self.server.kill()
        self.server.start()

    def switch(self):
        self.command("switch", "j", "--accept")
        self.write()
        self.await_cleaned()

    def await_switch(self):
        self.server.wait_job("j", lambda job: job["version"] == 2)

    def lose_rows(self):
        """Lets version 1 clean up rows that the migration of version 2 has yet to reach."""
        self.start("trim_ignores_build")
        self.begin_build(carry=True)
        self.write()
        self.await_cleaned()
        self.server.leat("topics", "create", "gate")


class Follows:
    """The tests for every kind of source."""

    rereads = False  # whether a new version gets the events that the old one has cleaned up

    def build_hold_and_switch(self, carry, crashes):
        self.start()
        self.begin_build(carry)
        self.write()
        if crashes:
            self.crash()
            self.await_gate(carry)
        self.write()
        self.assertEqual(self.uncleaned(), 6)
        self.hold()
        self.write()
        self.await_cleaned()
        if crashes:
            self.crash()
            self.write()
            self.await_rebuild("held")
        lacks = "missing from" in self.server.job("j")["rebuild"]["sentence"]
        self.assertEqual(lacks, not self.rereads)
        self.switch()
        everything = list(range(1, self.written + 1))
        self.assertEqual(self.numbers("seen"), everything[0 if carry or self.rereads else 3:])
        # A migration that starts over after the crash also takes a later snapshot.
        first = 0 if self.rereads else 6 if carry and crashes else 3
        self.assertEqual(self.numbers("later"), everything[first:])

    def test_results_follow_the_input_during_a_migration_and_a_hold(self):
        self.build_hold_and_switch(carry=True, crashes=False)

    def test_a_migration_and_a_hold_survive_crashes(self):
        self.build_hold_and_switch(carry=True, crashes=True)

    def test_a_build_without_carry_and_its_hold_survive_crashes(self):
        self.build_hold_and_switch(carry=False, crashes=True)

    def test_a_build_that_lags_keeps_its_rows_across_a_restart(self):
        self.start("rebuild_muted=sleep,report")
        self.save(2, True, NEXT)
        self.hold()
        self.write()
        self.server.await_failpoint("rebuild_muted")
        self.server.env["LEAT_FAIL"] = "rebuild_muted=sleep"
        self.crash()
        self.write()
        self.assertEqual(self.uncleaned(), 6)
        self.server.env["LEAT_FAIL"] = ""
        self.crash()
        self.switch()
        self.assertEqual(self.numbers("seen"), list(range(1, self.written + 1)))

    def test_a_job_without_a_version_is_deployed(self):
        code = JOB.replace("version = %d, edition = 4, rebuild = { carry = %s }", "edition = 5")
        self.server.file("j.lua", code % self.source)
        self.server.start()
        self.write()
        self.server.file("j.lua", code % self.source + NEXT.partition("\n")[0])
        self.assertNotIn("reads no input", self.command("deploy", self.file()))
        self.write()
        self.await_cleaned()
        self.assertEqual(self.numbers("seen"), list(range(1, 7)))
        self.assertEqual(self.numbers("later")[-3:], [4, 5, 6])

    def test_an_abandoned_build_releases_the_rows(self):
        self.start()
        self.begin_build(carry=True)
        self.write()
        self.command("rollback", "j")
        self.await_cleaned()
        self.write()


class SqliteCase(Case):
    settings = ""
    dirty = "1"

    def environment(self):
        path = Path(self.server.folder, "app.db")
        self.app = self.enterContext(
            contextlib.closing(sqlite3.connect(path, timeout=60, isolation_level=None)))
        self.app.executescript("""pragma journal_mode = wal; create table outbox (seq integer
            primary key autoincrement, id text, aggregatetype text, aggregateid text, type text,
            payload text, published_at integer, done integer)""")
        self.source = (f'from.outbox {{ name = "app", sqlite = "{path}", table = "outbox", '
                       f'{self.settings} }}' + SELECT)
        return {}

    def add(self, n):
        self.app.execute("insert into outbox (id, aggregatetype, aggregateid, type, payload)"
                         " values (?1, 'o', 'o', 'paid', json_object('n', ?1))", [n])

    def uncleaned(self):
        return self.app.execute(f"select count(*) from outbox where {self.dirty}").fetchone()[0]


class SqliteDeleted(Follows, SqliteCase):
    def test_control_without_the_limit_the_new_version_lacks_rows(self):
        self.lose_rows()
        self.command("switch", "j", "--accept")
        self.assertEqual(self.numbers("seen"), [1, 2, 3])

    def test_a_start_with_a_declined_file_releases_the_rows(self):
        self.start()
        self.save(2)
        self.switch()
        self.save(3, more=NEXT)
        self.command("reload", "j")
        self.await_gate(carry=False)
        self.save(1, more=NEXT)
        self.crash()
        self.assertIn("has run with other code", self.server.job("j")["note"])
        self.write()
        self.await_cleaned()

    def test_another_name_or_a_window_on_the_reading_time_pauses(self):
        self.start()
        self.save(2, source=self.source.replace('"app"', '"other"'))
        self.assertIn("under the name other", self.command("plan", self.file(), code=None))
        self.save(2, more='events :window { size = "1h" } :aggregate { c = count() } :into "w"')
        self.assertIn("which has no `time`", self.command("plan", self.file(), code=None))


class SqliteMarked(Follows, SqliteCase):
    settings, dirty, rereads = 'after = "mark"', "published_at is null", True


class SqliteMarkedByName(Follows, SqliteCase):
    settings, dirty = 'after = "mark", columns = { published_at = "done" }', "done is null"


class SqliteBackedUp(SqliteCase):
    settings = 'after = "backup"'

    def test_a_backup_releases_only_what_its_build_has_read(self):
        self.server.env["LEAT_FAIL"] = "rebuild_muted=sleep,report"
        self.save(1)
        self.server.start()
        self.write()
        self.save(2, True, NEXT)
        self.hold()
        self.write()
        self.server.await_failpoint("rebuild_muted")
        self.command("backup", os.path.join(self.server.folder, "backups"))
        self.server.env["LEAT_FAIL"] = ""
        self.crash()
        self.await_rebuild("held")
        self.until("the first rows are deleted", lambda: self.uncleaned() <= 3)
        self.assertEqual(self.uncleaned(), 3)


class PostgresCase(Case):
    def environment(self):
        self.app = self.pg.database()
        self.app.sql(f"{TABLE}; create table t (n int primary key, secret text);"
                     "create table u (id int primary key)")
        self.slot = self.app.one("select current_database()")
        self.source = self.source % self.slot
        return {"APP": self.app.url}

    def tearDown(self):
        self.server.kill()
        until("the slot is dropped", lambda: self.app.sql(f"""
            select pg_drop_replication_slot(slot_name) from pg_replication_slots
            where slot_name = '{self.slot}' and not active""") or not self.app.sql(
                f"select from pg_replication_slots where slot_name = '{self.slot}'"))

    def spooled(self, sql):
        path = Path(self.server.data, "jobs/j/postgres.db")
        db = sqlite3.connect(f"file:{path}?mode=ro", timeout=60, uri=True)
        with contextlib.closing(db):
            return db.execute(sql).fetchone()[0]


class PostgresOutbox(Follows, PostgresCase):
    source = ('from.outbox { name = "app", postgres = "env:APP", table = "outbox", slot = "%s" }'
              + SELECT)

    def add(self, n, pad=0):
        self.app.sql(f"""insert into outbox (id, aggregatetype, aggregateid, type, payload) values
            ({n}, 'o', 'o', 'paid', jsonb_build_object('n', {n}, 'pad', repeat('x', {pad})))""")

    def uncleaned(self):
        return max(int(self.app.one("select count(*) from outbox")),
                   self.spooled("select count(*) from records"))

    def test_control_without_the_limit_the_new_version_stops(self):
        self.lose_rows()
        self.assertIn("records were deleted", self.await_rebuild("stopped")["sentence"])

    def test_rows_that_are_kept_for_the_build_do_not_fill_the_spool(self):
        self.start()
        self.begin_build(carry=True)
        for _ in range(20):  # 10 MB, and a test build's spool takes 4 MiB
            self.written += 1
            self.add(self.written, pad=500_000)
        self.write()
        self.hold()
        self.switch()

    def test_an_abandoned_build_leaves_the_rows_of_an_outbox_that_it_has_added(self):
        def add(n):
            self.app.sql(f"""insert into added (id, aggregatetype, aggregateid, type, payload)
                values ({n}, 'o', 'o', 'paid', jsonb_build_object('n', {n}))""")

        def left():
            return int(self.app.one("select count(*) from added"))

        more = (self.source.replace('"app"', '"added"').replace('"outbox"', '"added"')
                + ' :by "n" :aggregate { times = count() }'
                ' :into(table "added" "n integer primary key, times integer")')
        self.app.sql(TABLE.replace("outbox", "added"))
        add(7)
        self.start()
        self.save(2, True, more)
        self.command("switch", "j", "--hold", code=4)
        self.command("rollback", "j")
        self.write()
        add(8)
        self.assertEqual(left(), 2)
        self.save(3, True, more)
        self.switch()
        self.until("the rows are deleted", lambda: left() == 0)
        self.assertEqual(self.command("query", "j", "select n, times from added", "--csv"),
                         "n,times 7,1 8,1")

    def test_a_version_that_would_wait_for_a_column_does_not_take_over(self):
        self.start()
        self.save(2, True, source=self.source.replace("slot =", 'after = "mark", slot ='))
        self.app.sql("alter table outbox drop published_at")
        self.command("reload", "j")
        self.await_rebuild("building", "published_at")
        self.write()
        self.app.sql("alter table outbox add published_at timestamptz")
        self.command("switch", "j", "--accept")


class PostgresTable(Follows, PostgresCase):
    source = 'from.table { postgres = "env:APP", table = "t", slot = "%s" }'
    rereads = True

    def add(self, n):
        self.app.sql(f"insert into t values ({n})")

    def uncleaned(self):
        return self.spooled("select sum(next - trimmed) from lanes where name = 'table t'")

    def change_rows_during_a_build(self, carry):
        job = JOB.partition("events :")[0]
        sums = 'events :by "g" :aggregate { n = sum "v" } :into "sums"\n'
        self.app.sql("alter table t add g int default 0, add v int default 1;"
                     "insert into t select generate_series(1, 100);"
                     "update t set v = 2 where n > 50")
        self.server.file("j.lua", job % (1, "false", self.source)
                         + 'events :into(table "seen" "n integer primary key")')
        self.server.start()
        self.until("the rows are read", lambda: len(self.numbers("seen")) == 100)
        self.app.sql("update t set v = v + 1")
        self.server.file("j.lua", job % (2, json.dumps(carry), self.source) + sums + NEXT
                         + 'events :into(table "seen" "n integer primary key")')
        self.command("reload", "j")
        self.await_gate(carry)
        self.app.sql("update t set v = v * 3 where n % 2 = 0; delete from t where n % 5 = 0")
        self.until("the rows are deleted", lambda: len(self.numbers("seen")) == 80)
        self.server.leat("topics", "create", "gate")
        self.await_switch()
        self.assertEqual(self.numbers("sums"), [int(self.app.one("select sum(v) from t"))])
        self.assertEqual(self.numbers("later"), [n for n in range(1, 101) if n % 5])
        self.until("the spool is compacted", lambda: 0 == self.spooled(
            "select count(*) - count(distinct key) from records"))

    def test_a_build_without_carry_sees_the_whole_table(self):
        self.change_rows_during_a_build(carry=False)

    def test_a_migration_sees_the_whole_table(self):
        self.change_rows_during_a_build(carry=True)

    def test_the_running_version_continues_during_a_rollback(self):
        self.start()
        self.save(2, True)
        self.switch()
        self.server.env["LEAT_FAIL"] = "rebuild_muted=sleep,report"
        self.crash()
        self.server.request("POST", "/v1/jobs/j/rollback", {})
        self.server.await_failpoint("rebuild_muted")
        self.write()
        self.assertEqual((self.server.job("j")["version"], self.uncleaned()), (2, 3))
        self.server.env["LEAT_FAIL"] = ""
        self.crash()
        self.command("rollback", "j", "--accept")
        self.write()
        self.assertEqual(self.numbers("seen"), list(range(1, self.written + 1)))
        self.await_cleaned()

    def test_an_added_table_pauses_and_shows_the_lag_but_a_removed_one_does_not(self):
        more = (f'from.table {{ postgres = "env:APP", table = "u", slot = "{self.slot}" }}'
                ' :into(table "u" "id integer primary key")')
        said = "Version 1 reads no input until the switch, because version 2 adds the PostgreSQL"
        self.start()
        self.save(2, True, more)
        self.assertIn(said, self.command("plan", self.file(), code=None))
        self.assertIn(said, self.command("switch", "j", "--hold", code=4))
        self.assertIs(self.await_rebuild("held", "reads nothing meanwhile")["pauses"], True)
        self.assertIn("Run `leat rollback j`",
                      self.command("inputs", "resume", "j", "t", "--reason", "test", code=1))
        self.written += 1
        self.add(self.written)
        self.server.wait_job("j", lambda job: job["reason"] == "queries-only" and job["lag"] == 1)
        self.switch()
        self.save(3, True)
        self.assertNotIn("reads no input", self.command("switch", "j", "--hold", code=4))
        self.write()
        self.switch()

    def test_a_lost_column_is_waived_in_the_running_version_for_both(self):
        uses = 'events :into(table "s" "n integer primary key, secret text")\n'
        self.save(1, more=uses)
        self.server.start()
        self.write()
        self.app.sql("alter table t drop secret")
        self.server.wait_job("j", lambda job: "the column secret" in job["why"])
        self.save(2, True, uses)
        self.command("reload", "j")
        self.await_rebuild("building", "the column secret")
        self.command("inputs", "resume", "j", "t", "--reason", "test")
        self.await_switch()

    def test_other_columns_pause(self):
        self.start()
        self.save(2, source=self.source.replace("slot =", 'columns = { "n" }, slot ='))
        self.assertIn("changes `columns` of the source t", self.command("deploy", self.file()))

    def test_a_job_without_a_version_is_not_left_paused_by_a_question(self):
        def deploy(source, more, *options, code=0):
            head = JOB.replace("version = %d, edition = 4, rebuild = { carry = %s }", "edition = 5")
            self.server.file("sent.lua", head % source + more)
            return self.command("deploy", Path(self.server.folder, "sent.lua"), *options, code=code)

        self.server.file("j.lua", "job 'other' from 'out' :to 'out2'")
        self.server.start()
        deploy(self.source, "")
        self.write()
        fails = ('from.table { postgres = "env:APP", table = "u", slot = "%s" }'
                 ' :into(table "u" "n integer primary key") events :map(function(r)'
                 ' assert(r.n ~= 2) return r end) :into(table "later" "n integer primary key")'
                 % self.source.rpartition('slot = "')[2].partition('"')[0])
        said = deploy(self.source, fails, code=4)
        self.assertIn("the old code reads no input during the build", said)
        self.write()
        self.assertIn("abandoned", self.server.job("j")["note"])
        deploy(self.source, fails, "--accept")
        self.write()

        narrow = self.source.replace("slot =", 'columns = { "n" }, slot =')
        self.assertIn("captures fewer columns", deploy(narrow, fails, code=4))


if __name__ == "__main__":
    with Postgres() as Case.pg:
        main()
