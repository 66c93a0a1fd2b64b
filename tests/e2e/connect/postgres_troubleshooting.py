#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that each PostgreSQL problem is reported, and that the suggested fix works."""
import re
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_outbox_fixture import POLLING, TABLE, RelayTest
from tests.support.postgres_test_server import Postgres
from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main, until


class Setup(RelayTest):
    def obey(self, begins: str, pattern: str) -> None:
        """Runs the SQL statement that the waiting job's message suggests."""
        self.app.sql(re.findall(begins + pattern, self.says("waiting", begins))[0])

    def test_each_missing_permission_is_named_with_its_statement(self) -> None:
        self.app.sql("create role reader login; alter table outbox enable row level security")
        self.server.env["SHOP"] = self.app.url.replace("postgres@", "reader@")
        self.insert(1)
        self.define().start()
        for begins in ("alter role", "grant select", "grant delete", "create publication",
                       'alter role "reader" bypassrls'):
            self.obey(begins, "[^;]*")
        self.expect(1)
        self.await_cleaned()

    def test_the_timeouts_of_a_database_do_not_apply_to_the_job(self) -> None:
        """A trigger records the timeouts of the session that deletes the row."""
        names = """('statement_timeout', 'idle_in_transaction_session_timeout',
                    'idle_session_timeout', 'transaction_timeout')"""
        database = self.app.one("select current_database()")
        for (name,) in self.app.sql(f"select name from pg_settings where name in {names}"):
            self.app.sql(f"alter database {database} set {name} = '1h'")
        self.app.sql(f"""create table limits (setting text);
            create function note() returns trigger language plpgsql as $$ begin insert into limits
                select setting from pg_settings where name in {names}; return null; end $$;
            create trigger note after delete on outbox execute function note()""")
        self.relay_one()
        self.await_cleaned()
        self.assertEqual(self.app.sql("select distinct setting from limits"), [("0",)])

    def test_polling_needs_neither_replication_nor_a_logical_wal_level(self) -> None:
        self.use(self.enterContext(Postgres(wal_level="replica")))
        self.app.sql("alter table outbox drop xid; create role poller login;"
                     "grant select on outbox to poller; alter sequence outbox_seq_seq cache 9")
        self.server.env["SHOP"] = self.app.url.replace("postgres@", "poller@")
        self.insert(1)
        self.define().start()
        self.says("waiting", "wal_level is replica")
        self.stop()
        self.define(POLLING + ', after = "keep"').start()
        self.obey("alter table", ".*")
        self.app.sql("update outbox set xid = '99999999'")
        self.obey("alter sequence", ".*")
        self.obey("update public", ".*")
        self.insert(2)
        self.expect(1, 2)

    def test_ordering_without_a_schema_is_warned_of(self) -> None:
        typed = 'schema = schema "o" { k = "integer", a = "decimal(9,2)", b = "decimal(9,2)" }'
        grouped, warning = ':by "k" :aggregate { x = %s } :into "t"', "is ordered as text"
        for body, orders in ((':where "a > 10 and a ~= b" :to "out"', False),
                             (grouped % "count()", False),
                             (':where "k == 1 and a < b" :to "out"', True),
                             (':select { x = "least(a, b)" } :to "out"', True),
                             (grouped % 'top(2, "a", { "k" })', True), (grouped % 'max "a"', True)):
            for schema in (typed, ""):
                job = self.server.file("o.lua", 'job "o" {} from.table { postgres = "env:SHOP", '
                                       f'table = "orders", {schema} }} {body}')
                said = leat("check", job)
                self.assertEqual(warning in said.out + said.err, orders and not schema, said)
        self.server.args.append(job)
        self.server.start()
        until("the warning is logged", lambda: warning in self.server.trace())

    def test_without_libpq(self) -> None:
        self.server.env["LEAT_LIBPQ"] = self.server.folder + "/absent.so"
        self.define().start()
        self.says("waiting", "apt-get install libpq5")

    def test_an_open_transaction_blocks_the_slot_but_not_shutdown(self) -> None:
        self.app.sql("begin")
        self.insert(1)
        self.define().start()
        self.says("waiting", "waits for the open transactions")
        self.server.terminate()
        self.app.sql("commit")
        self.server.start()
        self.expect(1)

    def test_kills_before_the_stream_has_begun(self) -> None:
        self.define('after = "keep"')
        for n, point in enumerate(("pg_slot_made=kill", "pg_first_row=kill@2"), 1):
            self.insert(n)
            self.server.env["LEAT_FAIL"] = point
            self.server.launch()
            until("it is killed", lambda: not self.server.is_running())
        del self.server.env["LEAT_FAIL"]
        self.insert(3)
        self.server.start().settled("relay")
        self.insert(4)
        self.expect(1, 2, 3, 4)

    def test_the_lag_is_not_0_before_the_backlog_is_read(self) -> None:
        self.relay_one()
        self.stop()
        self.app.sql("create table other as select generate_series(1, 200000)")
        self.insert(2)
        self.assertEqual(self.server.start().settled("relay")["records_in"], 1)

    def test_a_partitioned_table_without_a_key_stays_writable(self) -> None:
        self.app.sql("""alter table outbox rename to model;
            create table outbox (like model including defaults) partition by list (id);
            create table early partition of outbox for values in ('e1')""")
        self.relay_one('after = "keep"')
        self.app.sql("create table late partition of outbox default; delete from outbox")
        self.insert(2)
        self.expect(1, 2)

    def attach_partitions(self, options: str) -> None:
        def bounds(n: int) -> str:
            return f"for values in ('e{n}')"

        def attaching(name: str, n: int) -> str:
            return f"alter table outbox attach partition {name} {bounds(n)}"

        def warned() -> list[str]:
            return sorted(set(re.findall(r"(\w+) had rows when", self.server.trace())))

        like = "(like model including defaults)"
        self.app.sql(f"""alter table outbox rename to model;
            create table outbox {like} partition by list (id); create table first {like};
            insert into first (id, payload) values ('e1', '{{"n": 1}}'); {attaching("first", 1)}""")
        self.define(f'{options} after = "keep"').start()
        self.expect(1)
        self.stop()
        self.app.sql(f"create table made partition of outbox {bounds(2)}")
        self.app.sql(f"begin; create table empty {like}; {attaching('empty', 3)}")
        self.insert(2, 3)
        self.app.sql("commit")
        self.app.sql(f"create table loaded {like}; insert into loaded (id) values ('e8')")
        self.app.sql("update loaded set xid = '3'")
        self.app.sql(attaching("loaded", 8))
        self.server.start()
        self.expect(1, 2, 3)
        self.assertEqual(warned(), ["loaded"])
        self.app.sql(f"""create table late {like}; insert into late (id, xid) values ('e9', '3');
                         {attaching("late", 9)}""")
        until(self.server.trace, lambda: warned() == ["late", "loaded"])
        self.assertNotIn("repeats its event", self.server.trace())

    def test_a_partition_that_is_attached_with_rows_is_warned_of(self) -> None:
        self.attach_partitions("")
        self.stop()
        self.app.sql("create table brief partition of outbox default")
        self.insert(4)
        self.app.sql("drop table brief")
        self.server.start()
        self.expect(1, 2, 3, 4)

    def test_a_partition_that_is_attached_with_rows_when_polling(self) -> None:
        self.attach_partitions(POLLING + ",")

    def test_a_slow_scan_of_a_partition_is_given_up_and_reported(self) -> None:
        self.app.sql("""create function slow(id text) returns text immutable language plpgsql as $$
              begin perform pg_sleep(3600) where current_query() ~ 'cmin::'; return id; end $$;
            alter table outbox rename to model;
            create table outbox (like model including defaults) partition by list (slow(id));
            create table first partition of outbox for values in ('e1', 'e2');
            create table large (like model including defaults);
            insert into large (id) values ('e8')""")
        self.insert(1)
        self.define('after = "keep"').start()
        self.expect(1)
        self.app.sql("alter table outbox attach partition large for values in ('e8')")
        until(self.server.trace, lambda: "large for rows from before" in self.server.trace())
        self.insert(2)
        self.expect(1, 2)
        self.assertNotIn("[outbox-rows-move]", self.server.trace())

    def test_partitions_by_a_flag_are_warned_of_unless_the_job_reads_it(self) -> None:
        self.app.sql("""alter table outbox rename to model;
            create table outbox (like model including defaults, relayed bool default false)
              partition by list (relayed);
            create table fresh partition of outbox for values in (false);
            create table done partition of outbox default""")
        self.insert(1)
        self.define('after = "keep"', ':where "not relayed" :select { n = "payload.n" }').start()
        self.expect(1)
        self.app.sql("update outbox set relayed = true")
        self.insert(2)
        self.expect(1, 2)
        self.assertNotIn("repeats its event", self.server.trace())
        self.server = self.new_server()
        self.define('after = "keep", slot = "other"').start()
        until(self.server.trace, lambda: "by LIST (relayed), and an update" in self.server.trace())

    def test_on_an_external_cluster(self) -> None:
        cluster = self.enterContext(Server("--topic", "out=1"))
        self.server = self.new_server("--kafka", cluster.address)
        self.relay_one()
        self.server.kill()
        self.insert(2)
        self.server.start()
        self.await_cleaned()
        until("both are published", lambda: {"n": 2} in cluster.consume("out"))
        self.expect(1, 2)


class Changes(RelayTest):
    def test_changes_of_the_publication_and_the_table(self) -> None:
        self.relay_one()
        alter = "alter publication leat_relay"
        for n, (before, after, words) in enumerate((
                (f"{alter} drop table outbox", f"{alter} add table outbox", "was removed from"),
                (f"{alter} set (publish = '')", f"{alter} set (publish = 'insert')", "altered"),
                ("drop publication leat_relay", "select", "was dropped"),
                (f"drop table outbox; {TABLE}", "select", "is not the table")), 2):
            self.app.sql(before)
            self.insert(n)
            self.app.sql(after)
            self.resume(words)
            self.expect(*range(1, n + 1))

    def test_the_stop_announces_the_loss_of_a_dropped_tables_rows(self) -> None:
        self.relay_one()
        self.stop()
        self.insert(2)
        self.app.sql(f"drop table outbox; {TABLE}")
        self.insert(3)
        self.server.start()
        self.resume("unread events whose rows are gone are lost")
        self.expect(1, 3)

    def test_the_stop_announces_the_repeats_of_a_table_from_a_dump(self) -> None:
        self.relay_one()
        self.stop()
        self.app.sql(f"drop table outbox; {TABLE}")
        self.insert(1)
        self.server.start()
        self.resume("repeats those of them that were read before")
        self.expect(1, 1)

    def test_a_renamed_column_waits_for_its_mapping(self) -> None:
        self.relay_one()
        self.stop()
        self.insert(2)
        self.app.sql("alter table outbox rename payload to body; alter table outbox add more int;"
                     """insert into outbox (body) values ('{"n":3}')""")
        self.server.start()
        self.says("waiting", "no column payload")
        self.stop()
        self.define('columns = { payload = "body" }').start()
        self.expect(1, 2, 3)

    def test_a_row_from_when_a_column_had_another_name(self) -> None:
        self.relay_one()
        self.app.sql("alter table outbox rename payload to body;"
                     """insert into outbox (body) values ('{"n":2}');"""
                     "alter table outbox rename body to payload")
        self.resume("had no column payload")
        self.insert(3)
        self.expect(1, 2, 3)

    def test_a_new_version_continues_where_the_old_one_ended(self) -> None:
        self.relay_one()
        job = Path(self.server.args[0])
        job.write_text(job.read_text().replace("version = 1", "version = 2"))
        self.insert(2)
        self.assertEqual(self.server.request("POST", "/v1/jobs/relay/reload", {}).status, 200)
        self.insert(3)
        self.server.wait_job("relay", lambda j: j["version"] == 2 and "answers" not in j)
        self.assertIn("read only once",
                      leat("rollback", "relay", "--data", self.server.data, code=1).err)
        self.insert(4)
        self.expect(1, 2, 3, 4)

    def test_from_replication_to_polling_and_back(self) -> None:
        self.relay_one()
        for n, options, words in ((2, POLLING, "pg_drop_replication_slot"), (3, "", "by polling")):
            self.stop()
            self.insert(n)
            self.define(options).start()
            self.resume(words)
        self.expect(1, 2, 3)

    @needs_test_build
    def test_rows_that_cannot_be_deleted_fill_the_spool(self) -> None:
        self.insert(1)
        self.app.sql("create table holds (seq bigint references outbox);"
                     "insert into holds values (1)")
        self.define().start()
        until("it is said", lambda: "foreign key" in (self.intake()["why"] or ""))
        # Insert one transaction that is larger than leat's local buffer of changes (the spool).
        self.insert(2, 100, pad=100_000)
        self.assertIn("foreign key", self.says("waiting", "the spool is full"))
        self.insert(101)
        self.expect(*range(1, 101))
        self.app.sql("drop table holds")
        self.expect(*range(1, 102))
        self.await_cleaned()

    def test_a_row_that_is_too_large_is_parked_and_stays(self) -> None:
        self.relay_one()
        self.insert(2, pad=17 << 20)
        self.app.sql("""insert into outbox (aggregateid, payload) values ('o2', '{"n":3}')""")
        self.expect(1, 3)
        self.assertIn("is left in its table", self.server.get("/v1/parked?job=relay").body)
        until("it stays", lambda: self.app.sql("select id from outbox") == [("e2",)])


class Losses(RelayTest):
    def test_an_invalidated_slot(self) -> None:
        self.use(self.enterContext(Postgres(max_slot_wal_keep_size="1MB")))
        self.relay_one()
        self.stop()
        self.insert(2)
        self.app.sql("select pg_logical_emit_message(true, '', repeat('x', 5000000))")
        self.app.sql("checkpoint")
        self.server.start()
        self.assertNotIn("repeats", self.says("stopped", "has invalidated slot"))
        self.resume("has invalidated slot")
        self.expect(1, 2)

    def test_resuming_with_more_rows_than_the_spool_takes(self) -> None:
        self.relay_one()
        self.stop()
        self.drop_slots(self.pg)
        self.insert(2, 60, pad=100_000)
        self.server.start()
        self.resume("is gone")
        self.expect(*range(1, 61))

    def test_a_lost_data_directory(self) -> None:
        self.relay_one()
        self.await_cleaned()
        self.stop()
        shutil.rmtree(self.server.data)
        self.insert(2)
        self.server.start()
        self.resume("created for another data directory")
        self.expect(2)

    def restore(self, options: str, words: str) -> None:
        self.relay_one(options + 'after = "mark"')
        backups = self.server.folder + "/backups"
        leat("backup", backups, "--data", self.server.data)
        self.insert(2)
        self.await_cleaned()
        self.stop()
        shutil.rmtree(self.server.data)
        leat("restore", backups, "--data", self.server.data)
        self.app.sql("update outbox set published_at = null where id = 'e2'")
        self.server.start()
        self.resume(words)
        self.stop()
        self.insert(3)
        self.server.start()
        self.expect(1, 2, 3)

    def test_a_restored_backup(self) -> None:
        self.restore("", "ahead of the job")

    def test_a_restored_backup_when_polling(self) -> None:
        self.restore(POLLING + ", ", "comes from a backup")

    def test_two_pollers_of_one_table(self) -> None:
        self.relay_one(POLLING)
        self.server = self.new_server()
        self.define(POLLING).start()
        self.says("waiting", "reads public.outbox too")

    def test_a_wrong_address_can_be_corrected(self) -> None:
        self.relay_one()
        self.stop()
        other = self.enterContext(Postgres()).admin
        other.sql(TABLE)
        self.server.env["SHOP"] = other.url
        self.server.start()
        self.assertIn("repeats those", self.says("stopped", "not the database"))
        self.stop()
        self.server.env["SHOP"] = self.app.url
        self.insert(2)
        self.server.start()
        self.expect(1, 2)

    def fail_over(self, options: str) -> None:
        """Fails over to a standby that lacks the first event and reuses its key for the second."""
        standby = Postgres(standby_of=self.pg, primary_conninfo="")
        self.enterContext(standby)
        self.relay_one(options)
        self.stop()
        self.app = standby.session(self.app.one("select current_database()"))
        self.server.env["SHOP"] = self.app.url
        self.server.start()
        self.says("waiting", "is a standby")
        self.app.sql("select pg_promote()")
        self.insert(2)
        self.resume("timeline 2, not 1")
        self.expect(1, 2)

    def test_failover(self) -> None:
        self.fail_over("")

    def test_failover_when_polling(self) -> None:
        self.fail_over(POLLING)

    def test_failover_to_a_standby_that_has_a_copy_of_the_slot(self) -> None:
        if int(self.app.one("show server_version_num")) < 170000:
            self.skipTest("standbys copy slots from PostgreSQL 17 on")
        self.use(self.enterContext(Postgres(synchronized_standby_slots="standby")))
        self.app.sql("select pg_create_physical_replication_slot('standby', true)")
        standby = self.enterContext(Postgres(standby_of=self.pg, primary_slot_name="standby",
                                             hot_standby_feedback="on"))
        name = self.app.one("select current_database()")
        self.server.env["SHOP"] = (f"host=127.0.0.1,127.0.0.1 port={self.pg.port},{standby.port}"
                                   f" user=postgres dbname={name} target_session_attrs=primary")
        self.relay_one('after = "keep"')

        def is_copied() -> bool:
            self.app.sql("select pg_log_standby_snapshot()")
            standby.admin.sql("select pg_sync_replication_slots()")
            return bool(standby.admin.sql("select from pg_replication_slots where not temporary"))

        until("the standby has the slot", is_copied)
        self.insert(2)
        self.expect(1, 2)
        self.pg.kill()
        standby.admin.sql("select pg_promote()")
        self.insert(3, by=standby.session(name))
        self.expect(1, 2, 3)

    def test_a_complete_new_timeline_needs_no_intervention(self) -> None:
        self.use(self.enterContext(Postgres()))
        self.relay_one('after = "keep"')
        self.pg.stop()
        self.says("waiting", "Connection refused")
        (self.pg.data / "standby.signal").touch()
        (self.pg.data / "standby.signal").chmod(0o666)
        self.pg.start().admin.sql("select pg_promote()")
        self.insert(2)
        self.expect(1, 2)

    def restore_files(self, options: str, transactions: int = 0) -> None:
        self.use(self.enterContext(Postgres()))
        self.relay_one(options)
        self.await_cleaned()
        self.pg.stop()
        subprocess.run(["cp", "-a", self.pg.data, self.pg.folder / "copy"], check=True)
        filler = "select pg_logical_emit_message(true, '', repeat('x', %d))"
        self.pg.start().admin.sql(filler % 1_000_000)
        self.insert(2)
        self.expect(1, 2)
        self.stop()
        self.pg.stop()
        shutil.rmtree(self.pg.data)
        (self.pg.folder / "copy").rename(self.pg.data)
        self.pg.start()
        self.insert(3)
        self.app.sql(filler % 3_000_000)
        for _ in range(transactions):
            self.app.sql("select pg_current_xact_id()")
        self.server.start()
        self.resume("has gone back")
        self.expect(1, 2, 3)

    def test_a_server_from_a_copy_of_its_files_that_has_passed_the_job_again(self) -> None:
        self.restore_files("")

    def test_such_a_server_with_fewer_transactions_when_polling(self) -> None:
        self.restore_files(POLLING)

    def test_such_a_server_with_more_transactions_when_polling(self) -> None:
        self.restore_files(POLLING, transactions=100)

    def test_such_a_server_that_has_rolled_back_the_last_id_again(self) -> None:
        self.use(self.enterContext(Postgres(autovacuum="off")))
        self.relay_one(POLLING)
        self.await_cleaned()
        self.pg.stop()
        subprocess.run(["cp", "-a", self.pg.data, self.pg.folder / "copy"], check=True)
        self.pg.start()
        for n in (2, 3):
            self.insert(n)
            self.expect(*range(1, n + 1))
        self.stop()
        [(note,)] = self.in_spool("select text from notes where name = 'rolled back'")
        last = int(note.split()[1])
        self.pg.stop()
        shutil.rmtree(self.pg.data)
        (self.pg.folder / "copy").rename(self.pg.data)
        self.pg.start()
        self.insert(4)
        while int(self.app.one("select pg_current_xact_id()")) < last - 1:
            pass
        self.app.sql("begin; select pg_current_xact_id(); rollback")
        self.assertEqual(self.app.one(f"select pg_xact_status('{last}')"), "aborted")
        self.app.sql("select pg_logical_emit_message(true, '', repeat('x', 3000000))")
        self.server.start()
        self.resume("has gone back")
        self.expect(1, 2, 3, 4)

    def in_spool(self, statement: str) -> list[tuple[str, ...]]:
        with closing(sqlite3.connect(f"{self.server.data}/jobs/relay/postgres.db")) as db, db:
            return db.execute(statement).fetchall()

    def test_a_restart_before_the_stream_has_reached_a_snapshot(self) -> None:
        self.use(self.enterContext(Postgres()))
        self.relay_one()
        for n, restarts in ((2, False), (3, True)):
            self.stop()
            # As if the job had stopped right after a snapshot at the end of the WAL.
            self.app.sql("select pg_logical_emit_message(true, '', '')")
            end = self.app.one("select pg_current_wal_flush_lsn()")
            self.in_spool(f"update notes set text = '{end}' where name = 'outbox shop: read'")
            if restarts:
                self.pg.stop()
                self.pg.start()
            self.insert(n)
            self.server.start()
            self.expect(*range(1, n + 1))

    def test_a_crash_is_no_restore_when_polling(self) -> None:
        self.use(self.enterContext(Postgres()))
        self.relay_one(POLLING + ', after = "keep"')
        self.pg.kill()
        self.pg.start()
        self.insert(2)
        self.expect(1, 2)


if __name__ == "__main__":
    main()
