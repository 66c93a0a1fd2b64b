#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests which columns, rows and relations from.table reads, and by which key."""
import os
import shutil
import signal
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.capture_case import JOB, LARGE, CaptureCase
from tests.support.postgres_test_server import Postgres
from tests.support.runner import needs_test_build
from tests.support.server import await_stop, leat, main, until

LOGINS = """create table t (id int primary key, secret text, name text);
            insert into t values (1, 'hunter2', 'ida')"""
NESTED = """create table t (id int primary key, n int) partition by list (id);
    create table one partition of t for values in (1);
    create table mid partition of t for values in (2, 3) partition by list (id);
    create table two partition of mid for values in (2); insert into t values (1, 0), (2, 0)"""
OUTBOX = """create table outbox (seq bigserial primary key, id int, aggregatetype text default 'a',
    aggregateid text default 'k', type text default 't', payload jsonb default '{}',
    xid xid8 not null default pg_current_xact_id())"""


class Options(CaptureCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.pg = cls.enterClassContext(Postgres())

    def expect_records(self, *want: tuple[str, Any]) -> None:
        """Waits for the next records of the topic `out`, and checks that there are no others."""
        def records() -> list[tuple[str, Any]]:
            return [(r["key"], r["value"]) for r in self.server.consume("out", "--json")]

        self.published += want
        until(self.server.trace, lambda: len(records()) >= len(self.published))
        self.assertEqual(records(), self.published)

    def setUp(self) -> None:
        super().setUp()
        self.server.args.append("--verbose")
        self.published: list[tuple[str, Any]] = []

    def await_stream(self) -> None:
        """Waits until the job streams, and has no snapshot open."""
        until(self.server.trace, lambda: self.app.sql(
            f"select 1 from pg_stat_replication join pg_replication_slots on pid = active_pid "
            f"where slot_name = '{self.slot}' and state = 'streaming' and not exists (select "
            f"from pg_stat_activity where datname = database and state = 'idle in transaction')"))

    def expect_log(self, text: str) -> None:
        until(self.server.trace, lambda: text in self.server.trace())

    def sent_columns(self) -> str:
        return self.app.one("select attnames from pg_publication_tables where tablename = 't'")

    def files_with(self, text: bytes, pattern: str = "*") -> list[str]:
        return [f.name for f in Path(self.server.data).rglob(pattern)
                if f.is_file() and text in f.read_bytes()]

    # --- columns ---

    def test_other_columns_are_not_sent_and_updates_do_not_fail(self) -> None:
        self.app.sql(LOGINS)
        self.start('copy("t", nil, { columns = { "name", "id" } })')
        self.expect("select row from t", [{"id": 1, "name": "ida"}])
        self.assertEqual(self.sent_columns(), "{id,name}")
        self.app.sql("alter table t replica identity full")
        self.expect_reason("REPLICA IDENTITY FULL, so a column list")
        self.app.sql("update t set name = 'per'; alter table t replica identity default")
        self.expect("select row from t", [{"id": 1, "name": "per"}])
        self.app.sql("update t set id = 2")
        self.expect("select row from t", [{"id": 2, "name": "per"}])
        self.assertEqual((self.sent_columns(), self.files_with(b"hunter2")), ("{id,name}", []))

    def narrow(self) -> list[str]:
        """Narrows a job's columns; returns the spool's files that still have the other values."""
        self.app.sql(f"""{LOGINS}; insert into t select g, repeat('hunter2', 2000), 'x'
                         from generate_series(2, 40) g""")
        self.start('rows "t" :into(table "t" "id integer primary key, name text")')
        self.expect("select count(*) as row from t", [40])
        self.app.sql("delete from t where id > 2")
        self.expect("select count(*) as row from t", [2])
        self.server.terminate()
        self.assertTrue(self.files_with(b"hunter2", "postgres.db*"))
        self.start("""rows("t", { columns = { "id", "name" } })
                      :into(table "t" "id integer primary key, name text")""", version=2)
        self.expect_log("were erased")
        self.app.sql("update t set name = 'per'")
        self.expect("select name as row from t", ["per", "per"])
        return self.files_with(b"hunter2", "postgres.db*")

    def test_a_narrower_list_erases_the_stored_values(self) -> None:
        self.assertEqual(self.narrow(), [])
        self.assertEqual(self.sent_columns(), "{id,name}")

    def test_control_without_scrubbing_the_values_stay_in_free_pages(self) -> None:
        self.server.env["LEAT_FAIL"] = "pg_keep_free_pages"
        self.assertNotEqual(self.narrow(), [])

    def test_a_job_without_its_list_gets_all_columns_again(self) -> None:
        self.app.sql(LOGINS)
        body = """rows("t", %s) :into(table "t" "id integer primary key, secret text")"""
        self.start(body % '{ columns = { "id" } }')
        self.expect("select secret as row from t", [None])
        self.server.terminate()
        self.start(body % "{}" + ' rows("t", { name = "again" }) :to "out"', version=2)
        self.expect_log("is read again")
        self.await_stream()
        self.assertEqual(self.sent_columns(), "{id,secret,name}")
        self.assertTrue(self.files_with(b"hunter2", "postgres.db*"))

    def test_the_list_of_an_administrator_is_followed_and_never_widened(self) -> None:
        self.app.sql(f"{LOGINS}; create publication {self.slot} for table t (name)")
        self.start('copy "t"')
        self.expect_reason("has the column id, so a column list without it")
        self.app.sql(f"alter publication {self.slot} set table t (id, secret, name)")
        self.expect_copies("t")
        self.app.sql(f"alter publication {self.slot} set table t (id, name)")
        self.expect("select row from t", [{"id": 1, "name": "ida"}])
        self.assertEqual(self.files_with(b"hunter2", "postgres.db*"), [])
        self.app.sql(f"alter publication {self.slot} drop table t")
        self.expect_reason("no longer has the table")

    def test_a_role_needs_only_the_columns_that_it_reads(self) -> None:
        self.app.sql(f"""{LOGINS}; create role reader login replication;
            grant select (id) on t to reader; alter table t replica identity full;
            create publication {self.slot} for table t""")
        self.server.env["APP"] = self.pg.url(self.slot, "reader")
        self.start('copy("t", nil, { columns = { "id", "name" } })')
        self.expect_reason("on public.t to reader")
        self.app.sql("grant select (name) on t to reader")
        self.await_stream()
        self.app.sql("update t set name = 'per'")
        self.expect("select row from t", [{"id": 1, "name": "per"}])
        self.expect_log("discarded on arrival")
        self.assertEqual(self.files_with(b"hunter2"), [])

    def test_a_wrong_list_is_not_published(self) -> None:
        self.app.sql(LOGINS)
        for version, (body, reason) in enumerate([
            ('copy("t", nil, { columns = { "name" } })', "has the column id, which is not among"),
            ('copy("t", nil, { columns = { "id", "nmae" } })', "has no such column"),
            ('copy "t" rows("t", { name = "u", columns = { "id" } }) :to "out"', "both read"),
        ], 1):
            self.start(body, version)
            self.expect_log(reason)
            self.server.terminate()
            self.assertEqual(self.app.sql("select from pg_publication"), [])

    # --- snapshots ---

    def test_latest_publishes_only_changes(self) -> None:
        self.app.sql(f"""create table t (id int primary key, n int, large text);
                         insert into t select g, 0 from generate_series(1, 6) g;
                         update t set large = {LARGE} where id = 1""")
        self.start('rows("t", { from = "latest" }) :to "out"')
        self.await_stream()
        self.app.sql("""update t set n = 1 where id = 1; update t set n = 0 where id = 6;
                        delete from t where id = 2; update t set id = 7 where id = 3""")
        first = {"id": 1, "n": 1, "large": self.app.one(f"select {LARGE}")}
        self.expect_records(("1", first), ("2", None), ("3", None),
                            ("7", {"id": 7, "n": 0, "large": None}))
        self.server.kill()
        self.app.sql("""alter table t drop large; update t set n = 2 where id = 4;
                        delete from t where id in (5, 7)""")
        self.server.start()
        self.await_stream()
        self.app.sql("truncate t")
        self.expect_records(("4", {"id": 4, "n": 2}), ("5", None), ("7", None),
                            ("1", {"id": 1, "n": 1}), ("4", None), ("1", None), ("6", None))

    def test_latest_publishes_the_update_of_a_new_column(self) -> None:
        self.app.sql("""create table t (id int primary key, n int) partition by list (id);
            create table part partition of t default;
            insert into t values (1, 1), (2, 2), (3, 3)""")
        self.start('rows("t", { from = "latest" }) :to "out"')
        self.await_stream()
        self.app.sql("""alter table t add tags int[] default '{5}', add note text default '';
            alter table t add more int; alter table t rename n to m;
            update t set tags = null where id = 2; update t set more = 1 where id = 3""")
        self.expect_records(("2", {"id": 2, "m": 2, "tags": None, "note": "", "more": None}),
                            ("3", {"id": 3, "m": 3, "tags": [5], "note": "", "more": 1}))

    def test_latest_does_not_take_another_key_for_a_change(self) -> None:
        self.app.sql("""create table t (id int primary key, code int not null, n int);
                        insert into t values (1, 2, 0), (2, 1, 0), (3, 13, 0), (4, 14, 0)""")
        self.start('rows("t", { from = "latest" }) :to "out"', edition=4)
        self.await_stream()
        rekey = "alter table t drop constraint t_pkey, add primary key (%s)"
        self.app.sql(f"""delete from t where id = 3; update t set n = 1 where id = 4;
                         {rekey % "code"}""")
        changed = {"id": 4, "code": 14, "n": 1}
        self.expect_records(("3", None), ("4", changed), ("4", None), ("14", changed))
        self.app.sql("delete from t where id = 4")
        self.expect_records(("14", None))
        for n, change in enumerate(("alter table t add site bytea not null default 'a';"
                                    + rekey % "site, id", "alter table t rename id to ref"), 2):
            self.app.sql(change)
            until(self.server.trace, lambda n=n: self.server.trace().count("is read again") >= n)
            self.await_stream()
        self.app.sql("delete from t where ref = 1")
        self.expect_records(('{"ref":1,"site":"YQ=="}', None))

    def test_latest_deletes_a_duplicate_of_another_key(self) -> None:
        self.app.sql("""create table t (id int primary key, code int not null);
                        insert into t values (1, 7), (2, 7)""")
        self.start('rows("t", { from = "latest" }) :to "out"', edition=4)
        self.await_stream()
        self.app.sql(f"""alter publication {self.slot} drop table t; delete from t where id = 1;
                         alter table t drop constraint t_pkey, add primary key (code)""")
        self.expect_records(("7", {"id": 2, "code": 7}), ("2", None), ("1", None))

    def test_latest_takes_another_key_for_a_change_without_the_rule(self) -> None:
        """The rule is captured-keys."""
        self.app.sql("""create table t (id int primary key, code int not null);
                        insert into t values (1, 7)""")
        self.start('rows("t", { from = "latest" }) :to "out"')
        self.await_stream()
        self.app.sql("alter table t drop constraint t_pkey, add primary key (code)")
        self.expect_records(("7", {"id": 1, "code": 7}), ("1", None))

    def test_latest_does_not_take_a_wider_list_for_a_change(self) -> None:
        self.app.sql(LOGINS)
        self.start('rows("t", { from = "latest", columns = { "id" } }) :to "out"')
        self.await_stream()
        self.server.terminate()
        self.start('rows("t", { from = "latest" }) :to "out"', version=2)
        self.expect_log("is read again")
        self.await_stream()
        self.app.sql("insert into t values (2)")
        self.expect_records(("2", {"id": 2, "secret": None, "name": None}))

    def test_latest_survives_a_new_version_and_can_be_given_up(self) -> None:
        self.app.sql("create table t (id int primary key, n int); insert into t values (1), (2)")
        body = """local t = rows("t", { from = "%s" })
                  t :to "out" t :into(table "t" "id integer primary key, n integer%s")"""
        self.start(body % ("latest", ""))
        self.await_stream()
        self.app.sql("update t set n = 1 where id = 1")
        self.expect_records(("1", {"id": 1, "n": 1}))
        self.server.terminate()
        self.app.sql("insert into t values (3)")
        self.start(body % ("latest", ", more integer"), version=2)
        self.expect("select id as row from t where more is null", [1, 3])
        self.expect_records(("3", {"id": 3, "n": None}))
        self.server.terminate()
        self.start(body % ("earliest", ", more integer"), version=2)
        self.expect_records(("2", {"id": 2, "n": None}))

    def restore(self) -> list[Any]:
        """Restores a backup after a row has changed and changed back; returns the records since."""
        self.app.sql("create table t (id int primary key, n int); insert into t values (1, 1)")
        self.start('rows "t" :to "out"')
        self.expect_records(("1", {"id": 1, "n": 1}))
        backups = os.path.join(self.server.folder, "backups")
        leat("backup", backups, "--data", self.server.data)
        self.app.sql("update t set n = 2")
        self.expect_records(("1", {"id": 1, "n": 2}))
        lsn = self.app.one("select pg_current_wal_lsn()")
        until("the slot advances", lambda: self.app.sql(f"""select 1 from pg_replication_slots
            where slot_name = '{self.slot}' and confirmed_flush_lsn >= '{lsn}'"""))
        self.server.terminate()
        self.app.sql("update t set n = 1; insert into t values (2, 2)")
        shutil.rmtree(self.server.data)
        leat("restore", backups, "--data", self.server.data)
        self.server.start()
        self.expect_reason("leat inputs resume")
        leat("inputs", "resume", "copy", "t", "--reason", "restored", "--data", self.server.data)
        until(self.server.trace, lambda: {"id": 2, "n": 2} in self.server.consume("out"))
        return [row["id"] for row in self.server.consume("out")[1:]]

    def test_a_snapshot_after_a_restore_publishes_every_row(self) -> None:
        self.assertEqual(self.restore(), [1, 2])

    def test_control_a_restored_spool_does_not_know_the_last_records(self) -> None:
        self.server.env["LEAT_FAIL"] = "pg_trust_restored"
        self.assertEqual(self.restore(), [2])

    # --- keys ---

    def test_a_unique_index_is_a_key(self) -> None:
        self.app.sql("""create table pairs (a int not null, b int not null, n int);
            create unique index pair on pairs (b, a) include (n);
            alter table pairs replica identity using index pair;
            create table whole (a int unique, b int not null, id int not null unique);
            create unique index on whole (b) where b > 5; alter table whole replica identity full;
            create table mails (id int primary key, mail text not null unique);
            alter table mails replica identity using index mails_mail_key;
            insert into pairs values (1, 1), (1, 2); insert into mails values (1, 'a'), (2, 'b');
            insert into whole values (null, 0, 1), (null, 0, 2)""")
        self.start("""copy("pairs", "a integer, b integer, primary key (a, b)")
                      copy "whole" copy("mails", "mail text primary key")""")
        self.expect_copies("pairs", "whole", "mails")
        self.app.sql("""delete from pairs where b = 1; update pairs set a = 3, n = 1;
            delete from whole where id = 1; update whole set id = 3;
            delete from mails where id = 1; update mails set id = 3""")
        self.expect_copies("pairs", "whole", "mails")
        self.assertNotIn("is read again", self.server.trace())

    def test_the_key_does_not_change_with_the_replica_identity(self) -> None:
        self.app.sql("""create table t (id int primary key, mail text not null unique);
                        insert into t values (1, 'a')""")
        self.start('copy "t"')
        self.expect_copies("t")
        self.app.sql("alter table t replica identity using index t_mail_key")
        self.expect_reason("another `name` to change its key")
        self.app.sql("update t set mail = 'b'; alter table t replica identity default")
        self.expect_copies("t")

    def test_a_new_key_does_not_empty_the_copy(self) -> None:
        self.app.sql("""create table t (id int primary key, mail text not null unique);
            alter table t replica identity using index t_mail_key; insert into t values (1, 'a')""")
        self.start('rows "t" :into(table "t" "id integer, mail text primary key")')
        self.expect("select mail as row from t", ["a"])
        self.app.sql("alter table t replica identity default; update t set mail = 'b'")
        self.expect_reason("the key of public.t is now (id)")
        self.expect("select mail as row from t", ["a"])
        self.server.terminate()
        self.start("""rows("t", { name = "by_id" })
                      :into(table "t" "id integer primary key, mail text")""", version=2)
        self.expect("select mail as row from t", ["b"])

    # --- partitions and children ---

    def test_a_partition_beside_its_parent_publishes_each_change_once(self) -> None:
        self.app.sql("""create table t (id int primary key, n int) partition by list (id);
            create table low partition of t for values in (1, 2);
            create table high (n int, id int primary key); create table late (like t including all);
            alter table t attach partition high for values in (3, 4);
            insert into t values (1, 0); insert into late values (5, 0)""")
        self.start('rows "t" :to "out" copy "high"')
        self.expect_records(("1", {"id": 1, "n": 0}))
        self.app.sql("insert into t values (3, 0); update t set id = 4 where id = 1")
        self.expect_records(("3", {"id": 3, "n": 0}), ("1", None), ("4", {"id": 4, "n": 0}))
        self.expect_copies("high")
        self.app.sql("""alter table t attach partition late for values in (5);
                        insert into t values (2, 0)""")
        self.expect_records(("2", {"id": 2, "n": 0}), ("5", {"id": 5, "n": 0}))
        self.app.sql("alter table t detach partition high; update high set n = 1")
        self.expect_records(("3", None), ("4", None))
        self.expect_copies("high")

    def expect_after(self, *statements: str) -> None:
        """Runs each while the job runs and while it is stopped, and compares t with its copy."""
        for stopped in (False, True):
            for statement in statements:
                if stopped:
                    self.server.kill()
                self.app.sql(statement)
                self.app.sql("update t set n = n + 1 where id = 1")
                if stopped:
                    self.server.start()
                self.expect_copies("t")

    def come_and_go(self, body: str) -> None:
        self.app.sql(NESTED)
        self.start(body)
        self.expect_copies("t")
        added = "create table x partition of t for values in (9); insert into t values (9)"
        self.expect_after(
            f"{added}; drop table x",
            f"{added}; alter table t detach partition x; drop table x",
            """create table x partition of mid for values in (3); insert into t values (3);
               drop table x""",
            """alter table t detach partition mid; update mid set n = n + 1;
               alter table t attach partition mid for values in (2, 3)""")

    def test_a_partition_that_comes_and_goes_leaves_no_rows(self) -> None:
        self.come_and_go('copy "t"')
        snapshots = self.server.trace().count("is read again")
        self.expect_after("update t set n = n + 1", "analyze t")
        self.assertEqual(self.server.trace().count("is read again"), snapshots)

    def test_a_partition_that_comes_and_goes_beside_a_captured_one(self) -> None:
        self.come_and_go('copy "t" copy "one"')

    @needs_test_build
    def test_a_partition_that_comes_and_goes_during_a_snapshot(self) -> None:
        """The stream describes it only for a change that the snapshot's LSN has passed."""
        def while_stopped(*statements: str) -> None:
            await_stop(self.server.process)
            for statement in statements:
                self.app.sql(statement)
            self.server.process.send_signal(signal.SIGCONT)

        self.app.sql(f"{NESTED}; create table a (id int primary key); insert into a values (1)")
        self.server.env["LEAT_FAIL"] = "pg_slot_made=stop@1,pg_first_row=stop@1"
        self.server.file("copy.lua", JOB % (1, self.slot) + 'copy "a" copy "t"')
        self.server.launch()
        while_stopped("create table x partition of t for values in (8, 9)",
                      "insert into t values (8)")
        while_stopped("insert into t values (9)", "drop table x", "update t set n = 5")
        until(self.server.trace, Path(self.server.folder, "ready").exists)
        self.expect_copies("t")

    def test_a_child_that_comes_and_goes_leaves_no_rows(self) -> None:
        self.app.sql(f"""create table t (id int primary key, n int); insert into t values (1, 0);
                         create publication {self.slot} for all tables""")
        self.start('copy("t", nil, { children = "include" })')
        self.expect_copies("t")
        added = "create table x (primary key (id)) inherits (t); insert into x values (9)"
        self.expect_after(f"{added}; drop table x",
                          f"{added}; alter table x no inherit t; drop table x")

    def test_the_advice_for_a_publication_of_all_tables_works(self) -> None:
        self.app.sql(f"""{NESTED};
            create publication {self.slot} for all tables with (publish = 'insert')""")
        self.start('copy "t"')
        advice = (f'alter publication "{self.slot}" set (publish = '
                  "'insert, update, delete, truncate', publish_via_partition_root = true)")
        self.expect_log(f"fail in tables without a primary key; its owner can run: {advice}")
        self.assertEqual(self.app.sql("select from pg_publication where pubupdate"), [])
        self.app.sql(advice)
        self.expect_copies("t")
        self.expect_after("update t set n = n + 1")

    def test_that_advice_keeps_the_options_that_suit_the_job(self) -> None:
        self.app.sql(f"""{OUTBOX} partition by range (seq);
                         create publication {self.slot} for all tables""")
        self.start(f"""from.outbox {{ name = "o", postgres = "env:APP", table = "outbox",
                                      slot = "{self.slot}", after = "keep" }} :to "out" """)
        self.expect_log(f'publication "{self.slot}" set (publish_via_partition_root = true)')

    def test_a_partitioned_table_with_some_columns(self) -> None:
        self.app.sql(f"""create table t (id int primary key, secret text) partition by list (id);
            create table part (secret text, id int primary key); create publication {self.slot};
            alter table t attach partition part default; insert into t values (1, 'hunter2')""")
        self.start('copy("t", nil, { columns = { "id" } })')
        self.expect("select row from t", [{"id": 1}])
        self.app.sql("update t set id = 2")
        self.expect("select row from t", [{"id": 2}])
        self.app.sql("alter table part replica identity full")
        self.expect_reason("part has REPLICA IDENTITY FULL")
        self.app.sql("update t set id = 3")
        self.assertEqual(self.files_with(b"hunter2"), [])

    def test_children_are_part_of_a_captured_table(self) -> None:
        self.app.sql("""create table t (id int primary key, n int); insert into t values (1);
            create table a (more int, n int, id int primary key); alter table a inherit t;
            insert into a values (0, 0, 2)""")
        self.start('copy("t", nil, { children = "include" })')
        self.expect_copies("t")
        self.app.sql("update t set n = 5; insert into a values (1, 1, 3)")
        self.expect_copies("t")
        self.assertNotIn("is read again", self.server.trace())
        self.app.sql("create table b () inherits (a); insert into b values (0, 0, 4)")
        self.expect_reason("changes of b do not carry the key of public.t")
        self.app.sql("update t set n = 6; alter table b add primary key (id)")
        self.expect_copies("t")
        self.app.sql("insert into b values (0, 0, 1)")
        self.expect_reason("two rows with the key 1")
        self.app.sql("delete from only t")
        self.expect_copies("t")
        self.app.sql("truncate only a")
        self.expect_copies("t")

    def start_outbox(self, options: str) -> None:
        self.start(f"""from.outbox {{ name = "shop", postgres = "env:APP", table = "outbox",
                       slot = "{self.slot}", {options} }} :select {{ "id" }} :to "out" """)

    def expect_events(self, *ids: int) -> None:
        self.expect_records(*(("k", {"id": i}) for i in ids))

    def test_an_outbox_omits_generated_columns_that_are_published(self) -> None:
        if int(self.app.one("show server_version_num")) < 180000:
            self.skipTest("needs PostgreSQL 18")
        self.app.sql(f"""{OUTBOX}; insert into outbox (id) values (1);
            alter table outbox add twice int generated always as (2 * id) stored, add note text;
            create publication {self.slot} for table outbox with (publish = 'insert',
                publish_via_partition_root, publish_generated_columns = stored)""")
        self.start(f"""from.outbox {{ name = "shop", postgres = "env:APP", table = "outbox",
                       slot = "{self.slot}" }} :to "out" """)
        until(self.server.trace, lambda: self.server.consume("out"))
        self.app.sql("insert into outbox (id, note) values (2, 'b')")
        until(self.server.trace, lambda: len(self.server.consume("out")) == 2)
        first, second = self.server.consume("out")
        self.assertEqual((list(second), second["note"]), (list(first), "b"))

    def test_an_outbox_includes_its_children(self) -> None:
        self.app.sql(f"""{OUTBOX}; create table a (more int) inherits (outbox);
                         insert into a (id) values (1)""")
        self.start_outbox('children = "include"')
        self.expect_events(1)
        self.app.sql("create table b () inherits (outbox)")
        until(self.server.trace, lambda: self.app.sql(
            "select from pg_publication_tables where tablename = 'b'"))
        self.await_stream()
        self.app.sql("insert into b (id) values (2); insert into a (id) values (3)")
        self.expect_events(2, 3)
        until("the rows are deleted", lambda: not self.app.sql("select from outbox"))

    def test_an_outbox_reads_a_dropped_child_and_stops_for_an_unpublished_one(self) -> None:
        self.app.sql(f"{OUTBOX}; create table a () inherits (outbox)")
        self.start_outbox('children = "include"')
        self.await_stream()
        self.server.terminate()
        self.app.sql("insert into a (id) values (4)")
        self.app.sql("drop table a")
        self.server.start()
        self.expect_events(4)
        self.app.sql("create table c () inherits (outbox); insert into c (id) values (5)")
        self.expect_reason("has the child c, which got rows while it was not read")
        leat("inputs", "resume", "copy", "shop", "--reason", "new", "--data", self.server.data)
        self.expect_events(5)

    def test_a_polled_outbox_reads_new_children_but_stops_for_earlier_ones(self) -> None:
        self.app.sql(f"""{OUTBOX}; create table a () inherits (outbox);
                         insert into a (id) values (1); insert into outbox (id) values (2)""")
        self.start_outbox('by = "polling"')
        self.expect_events(2)
        self.server.terminate()
        self.start_outbox('by = "polling", children = "include"')
        self.expect_reason("has the child a")
        leat("inputs", "resume", "copy", "shop", "--reason", "new", "--data", self.server.data)
        self.expect_events(1)
        self.app.sql("create table b () inherits (outbox); insert into b (id) values (3)")
        self.expect_events(3)


if __name__ == "__main__":
    main()
