#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""After a restore, a job that reads PostgreSQL loses no row or deletion, and repeats its ids."""
import shutil
import sqlite3
import sys
import time
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_outbox_fixture import POLLING, TABLE, RelayTest
from tests.support.restored_server import back_up, expect_backup_warning, restore_files
from tests.support.server import leat, main, until
from tests.support.webhook_receiver import Receiver

OUTBOX = 'from.outbox { name = "shop", postgres = "env:SHOP", %s }'
KEPT = OUTBOX % 'table = "outbox", after = "keep"'
SELECT = ' :select { n = "payload.n" }'
SINKS = "return { sinks = { web = { http = '%s' }, bi = { postgres = 'env:SHOP' } } }"


class RestoreCase(RelayTest):
    edition = ""

    def setUp(self) -> None:
        super().setUp()
        self.receiver = self.enterContext(Receiver())
        self.server.args.insert(0, self.server.file("leat.lua", SINKS % self.receiver.url))

    def write(self, body: str, version: int = 1) -> None:
        self.server.file("job.lua", f'job "relay" {{ {self.edition}version = {version} }}\n{body}')

    def start(self, body: str) -> None:
        self.write(body)
        self.server.start().settled("relay")

    def command(self, *args: str) -> None:
        leat(*args, "--data", self.server.data)

    def lose_the_server(self) -> None:
        """Stops the server when its slot, if it has one, is past all that was written."""
        self.server.settled("relay")
        self.stop()
        self.app.sql("select pg_logical_emit_message(true, 'filler', '')")
        self.app.sql("select pg_replication_slot_advance(slot_name, pg_current_wal_lsn())"
                     " from pg_replication_slots")
        restore_files(self.server)

    def come_back(self) -> None:
        self.server.start()
        self.resume("")

    def spool(self, statement: str) -> list[Any]:
        with closing(sqlite3.connect(self.server.data + "/jobs/relay/postgres.db")) as db, db:
            return db.execute(statement).fetchall()


class Deletions(RestoreCase):
    def records(self) -> list[tuple[str, Any]]:
        return [(r["key"], r["value"]) for r in self.server.consume("out", "--json")]

    def restore(self, options: str, meanwhile: str) -> list[tuple[str, Any]]:
        """Loses rows 3 to 6 with the server; returns the records since the restore."""
        self.app.sql("create table t (id int primary key); insert into t values (1), (2)")
        self.start('from.table { name = "shop", postgres = "env:SHOP", table = "t", %s } :to "out"'
                   % options)
        self.app.sql("insert into t values (0), (6); delete from t where id = 6")
        until("row 6 is deleted", lambda: ("6", None) in self.records())
        before = len(self.records())
        back_up(self.server)
        self.app.sql("insert into t select generate_series(3, 6)")
        until("they are published", lambda: len(self.records()) == before + 4)
        self.lose_the_server()
        self.app.sql(meanwhile)
        self.come_back()
        self.app.sql("insert into t values (9)")
        until(self.server.trace, lambda: ("9", {"id": 9}) in self.records())
        return self.records()[before:]

    def expect_deletions(self, options: str) -> None:
        records = self.restore(options, """delete from t where id in (2, 3, 5, 6);
            update t set id = 7 where id = 4; insert into t values (5)""")
        self.assertEqual([key for key, row in records if row is None], ["2", "3", "5", "6", "4"])
        self.assertLessEqual({"0", "5", "7"}, {key for key, row in records if row})

    def test_the_slot_supplies_each_deletion_once(self) -> None:
        self.expect_deletions("")

    def test_the_same_with_only_changes(self) -> None:
        self.expect_deletions('from = "latest"')

    def test_a_truncation_is_warned_of(self) -> None:
        self.restore("", "truncate t")
        self.assertIn("public.t was truncated", self.server.trace())

    def test_messages_that_the_slot_has_are_read(self) -> None:
        emit = """select pg_logical_emit_message(true, 'outbox', '{"payload": {"n": %d}}')"""
        self.start(OUTBOX % 'messages = "outbox"' + SELECT + ' :to "out"')
        back_up(self.server)
        self.app.sql(emit % 1)
        self.expect(1)
        self.lose_the_server()
        self.app.sql(emit % 2)
        self.come_back()
        self.app.sql(emit % 3)
        until(self.server.trace, lambda: {"n": 3} in self.server.consume("out"))
        self.expect(2, 3)


class Ids(RestoreCase):
    def ids(self, n: int) -> list[str]:
        return [r.id for r in self.receiver.wait(n)]

    def restore_and_resume(self) -> None:
        self.lose_the_server()
        self.come_back()
        self.command("outbox", "resume", "relay")

    def test_a_row_that_is_read_again_has_its_ids(self) -> None:
        self.insert(1)
        self.start(f'local s = {KEPT}{SELECT} s:http "web" s:http "web"')
        self.ids(2)
        self.server.settled("relay")
        back_up(self.server)
        self.insert(2)
        sent = self.ids(4)
        self.restore_and_resume()
        self.insert(3)
        self.receiver.wait_accepted(6)
        until("row 3 arrives", lambda: self.receiver.requests[-1].json == {"n": 3})
        self.assertEqual([r.json["n"] for r in self.receiver.accepted()], [1, 1, 2, 2, 3, 3])
        self.assertEqual(self.ids(10)[-6:-2], sent)

    def await_delivery(self, n: int) -> None:
        self.ids(n)
        until("the queue is empty", lambda: not any(
            s["queued"] for s in self.server.get("/v1/outbox").json["sinks"]))

    def expect_new_ids(self, rest: str) -> None:
        """Restores one backup twice, so that the same row has the same offset three times."""
        self.app.sql("create table t (id int primary key, n int); insert into t values (1, 0)")
        self.start('local s = from.table { name = "shop", postgres = "env:SHOP", table = "t" } '
                   + rest)
        self.await_delivery(1)
        back_up(self.server)
        self.app.sql("update t set n = 1; update t set n = 2")
        self.await_delivery(3)
        self.app.sql("update t set n = 1")
        for n in 4, 5:
            self.await_delivery(n)
            self.restore_and_resume()
        self.await_delivery(6)
        self.assertEqual([r.json["n"] for r in self.receiver.accepted()], [0, 1, 2, 1, 1, 1])
        self.assertNotIn("offsets are reused", self.server.trace())

    def test_a_captured_row_at_a_reused_offset_has_a_new_id(self) -> None:
        self.expect_new_ids('s:http "web"')

    def test_so_has_the_change_that_it_makes_to_a_table(self) -> None:
        self.expect_new_ids('local t = table "t" "id integer primary key, n integer" '
                            's:into(t) t:changes():http "web"')

    def test_a_captured_row_keeps_its_new_id_if_it_is_processed_again(self) -> None:
        self.expect_new_ids('s:http "web"')
        self.stop()
        jobs = Path(self.server.data, "jobs/relay")
        for file in jobs.glob("1.db*"):
            shutil.copy(file, self.server.folder)
        self.server.start()
        self.app.sql("update t set n = 3")
        self.await_delivery(7)
        self.stop()
        for file in jobs.glob("1.db*"):
            file.unlink()
        for file in Path(self.server.folder).glob("1.db*"):
            shutil.copy(file, jobs)
        self.server.start()
        self.assertEqual(*self.ids(8)[6:])

    def test_an_outbox_without_ids_is_warned_of(self) -> None:
        self.start(OUTBOX % 'table = "outbox", columns = { id = false }' + ' :http "web"')
        back_up(self.server)
        self.restore_and_resume()
        until(self.server.trace, lambda: "offsets are reused" in self.server.trace())

    def test_only_the_id_column_identifies_a_row(self) -> None:
        self.app.sql("""alter table outbox add headers jsonb default '{"id": "same"}'""")
        self.start(OUTBOX % 'table = "outbox", columns = { id = false, type = false }'
                   + ' :select { n = "1" } :http "web"')
        self.insert(1, 2)
        self.assertEqual(len(set(self.ids(2))), 2)

    def test_equal_rows_with_different_ids_or_none_are_told_apart(self) -> None:
        self.start(KEPT + ' :select { n = "1" } :http "web"')
        self.app.sql("insert into outbox (id) values ('a'), ('b'), (null), (null), ('a')")
        self.assertEqual(len(set(self.ids(5))), 4)

    def start_as_older_release(self, options: str) -> None:
        """Leaves a running job whose spool lacks the position, and a backup of it."""
        self.start(OUTBOX % f'table = "outbox", {options}' + SELECT + ' :http "web"')
        self.stop()
        self.spool("delete from notes where name glob '*: ids from'")
        back_up(self.server)
        self.server.start()

    def test_an_older_job_that_continues_keeps_its_ids(self) -> None:
        self.start_as_older_release(POLLING + ', after = "keep"')
        self.insert(1, 2)
        sent = self.ids(2)
        self.lose_the_server()
        self.server.start()
        self.command("outbox", "resume", "relay")
        self.assertEqual(self.ids(4)[2:4], sent)
        self.assertEqual(self.spool("select text from notes where name glob '*: ids from'"),
                         [("",)])

    def test_an_older_job_that_reads_unmarked_rows_keeps_its_ids(self) -> None:
        self.start_as_older_release('after = "mark"')
        self.insert(1, 2)
        sent = self.ids(2)
        self.await_cleaned()
        self.lose_the_server()
        self.app.sql("update outbox set published_at = null")
        self.come_back()
        self.command("outbox", "resume", "relay")
        self.assertEqual(self.ids(4)[2:4], sent)

    def test_an_older_job_changes_over_when_it_reads_all_rows_again(self) -> None:
        self.insert(1)
        self.start_as_older_release('after = "keep"')
        self.ids(1)
        self.restore_and_resume()
        self.insert(2)
        until("row 2 arrives", lambda: self.receiver.requests[-1].json == {"n": 2})
        back_up(self.server)
        sent = len(self.receiver.accepted())
        self.insert(3)
        self.receiver.wait_accepted(sent + 1)
        self.restore_and_resume()
        self.insert(4)
        until("row 4 arrives", lambda: self.receiver.requests[-1].json == {"n": 4})
        self.assertEqual([r.json["n"] for r in self.receiver.accepted()[sent:]], [3, 4])


class ReusedIds(RestoreCase):
    def test_an_id_without_a_unique_index_is_warned_of(self) -> None:
        self.app.sql("create table events (like outbox)")
        for _ in range(2):
            self.start(OUTBOX % 'table = "events", after = "keep"' + ' :http "web"')
            self.stop()
            self.assertEqual(self.server.trace().count("has no unique index"), 1)
            self.app.sql("create unique index on events (id)")

    def send(self, first: int, last: int) -> None:
        sent = len(self.receiver.requests)
        self.insert(first, last)
        until("they arrive", lambda: len(self.receiver.requests) > sent + last - first)

    def start_serial(self, options: str = "") -> None:
        self.start(OUTBOX % f'table = "outbox", columns = {{ id = "seq" }}, {options}' + SELECT
                   + ' :http "web"')
        self.send(1, 20)
        self.assertNotIn("deliveries may be lost", self.server.trace())

    def test_a_restarted_sequence(self) -> None:
        self.start_serial('after = "keep"')
        self.stop()
        self.app.sql("truncate outbox restart identity")
        self.server.start().settled("relay")
        self.send(1, 2)
        self.assertEqual(len(self.receiver.accepted()), 20)
        self.assertIn("deliveries may be lost", self.server.trace())

    def test_a_sequence_that_is_set_back(self) -> None:
        self.start_serial(POLLING)
        self.await_cleaned()
        self.stop()
        self.app.sql("select setval('outbox_seq_seq', 10)")
        self.server.start().settled("relay")
        self.assertIn("outbox_seq_seq is below the id 20", self.server.trace())

    def insert_ids(self, *ids: int) -> None:
        self.app.sql("insert into outbox (seq, id, aggregatetype, aggregateid, type, payload)"
                     f" select n, n, 'a', 'k', 't', '{{}}' from unnest(array{list(ids)}) n")

    def test_a_single_id_but_not_ids_out_of_order(self) -> None:
        self.start_serial()
        self.app.sql("select setval('outbox_seq_seq', 200)")
        self.insert_ids(*range(22, 120, 2), *range(119, 20, -2))
        self.await_cleaned()
        self.assertNotIn("deliveries may be lost", self.server.trace())
        self.insert_ids(101)
        until(self.server.trace, lambda: "reuses the id 101." in self.server.trace())

    def test_a_single_id_in_a_new_snapshot(self) -> None:
        self.start_serial()
        self.await_cleaned()
        self.send(21, 21)
        self.await_cleaned()
        self.stop()
        self.drop_slots(self.pg)
        self.insert_ids(7)
        self.come_back()
        until(self.server.trace, lambda: "reuses the id 7." in self.server.trace())

    def test_ids_that_do_not_repeat_get_no_warning(self) -> None:
        self.start(OUTBOX % 'table = "outbox"' + ' :http "web"')
        self.send(1, 3)
        self.assertNotIn(" warn ", self.server.trace())

    def test_a_recreated_table_but_not_rows_that_are_read_again(self) -> None:
        self.start_serial('after = "keep"')
        self.stop()
        self.drop_slots(self.pg)
        self.come_back()
        self.stop()
        self.assertNotIn("deliveries may be lost", self.server.trace())
        self.app.sql("drop table outbox;" + TABLE)
        self.insert(1)
        self.come_back()
        until(self.server.trace, lambda: "deliveries may be lost" in self.server.trace())


class LostFiles(RestoreCase):
    edition = "edition = 4, "
    JOB = ('local s = ' + OUTBOX % 'table = "outbox", %s' + SELECT + '\ns:to "out"\n'
           's:into(table "t" [[ n integer primary key ]])')

    def lose(self, options: str) -> None:
        self.insert(1, 2)
        self.start(self.JOB % options)
        self.expect(1, 2)
        self.server.settled("relay")
        self.stop()
        shutil.rmtree(self.server.data + "/jobs/relay")
        self.insert(3)
        self.server.start()
        if POLLING not in options:
            self.says("stopped", "another data directory")
            self.command("inputs", "resume", "relay", "shop", "--reason", "a test")
        self.says("stopped", "input shop is in PostgreSQL")
        self.assertEqual(self.server.job("relay")["reason"], "database-older")
        self.command("outbox", "match", "relay", "--reason", "a test")
        self.expect(1, 2, 3)
        self.insert(4)
        self.expect(1, 2, 3, 4)
        self.assertFalse(self.server.settled("relay")["why"])

    def expect_incomplete(self) -> None:
        job = self.server.wait_job("relay", lambda job: "incomplete" in job)
        self.assertEqual(job["incomplete"]["tables"], ["t"])

    def test_one_decision_covers_the_input_and_the_outputs(self) -> None:
        self.insert(1)
        self.start('from.table { postgres = "env:SHOP", table = "outbox" }' + SELECT + ':to "out"')
        self.expect(1)
        self.server.settled("relay")
        self.stop()
        shutil.rmtree(self.server.data + "/jobs/relay")
        self.insert(2)
        self.server.start()
        self.says("stopped", "another data directory")
        self.says("stopped", "unsent deletions are then lost")
        done = leat("restore", "--finish", "--accept", "--reason", "a test",
                    "--data", self.server.data)
        self.assertIn("input outbox is in PostgreSQL", done.out)
        self.assertIn("Either way, PostgreSQL's unsent deletions are lost", done.out)
        until(self.server.trace, lambda: 2 in [r["n"] for r in self.server.consume("out")])

    def test_kept_rows_are_not_published_again(self) -> None:
        self.lose(f'after = "keep", {POLLING}')
        self.assertNotIn("incomplete", self.server.job("relay"))

    def test_deleted_rows_are_reported(self) -> None:
        self.lose("")
        self.expect_incomplete()

    def test_the_same_after_a_restore(self) -> None:
        self.start(self.JOB % "")
        back_up(self.server)
        self.insert(1)
        self.expect(1)
        self.assertNotIn("incomplete", self.server.job("relay"))
        self.lose_the_server()
        self.come_back()
        self.expect_incomplete()


class Appends(RestoreCase):
    APPEND = ' :postgres("bi", { table = "log", columns = "event delivery_id, n integer" })'

    def await_rows(self, n: int) -> None:
        until(self.server.trace, lambda: self.app.sql("select where to_regclass('log') notnull")
              and self.app.sql(f"select from log where n = {n}"))
        self.assertEqual(self.app.sql("select count(*), count(distinct n) from log"),
                         [(str(n), str(n))])

    def test_a_row_with_an_id_is_appended_once(self) -> None:
        self.insert(1, 150)
        self.start(KEPT + SELECT + self.APPEND)
        self.await_rows(150)
        back_up(self.server)
        self.insert(151, 300)
        self.await_rows(300)
        self.lose_the_server()
        self.insert(301)
        self.come_back()
        self.server.wait_job("relay", lambda job: "leat outbox accept" in str(job))
        self.command("outbox", "accept", "relay", "bi", "--reason", "restored")
        self.await_rows(301)

    def test_an_existing_table_needs_a_unique_index(self) -> None:
        self.app.sql("create table log (n int)")
        self.insert(1)
        self.start(KEPT + SELECT + self.APPEND)
        self.server.wait_job("relay", lambda job: "has no unique index" in str(job))
        self.app.sql("alter table log add if not exists event uuid;"
                     "create unique index on log (event)")
        self.await_rows(1)

    def test_one_id_column_is_allowed(self) -> None:
        self.write(KEPT + self.APPEND.replace("integer", "delivery_id"))
        self.assertIn("list one column", leat("check", self.server.args[1], code=None).err)


class KeptForBackup(RestoreCase):
    JOB = OUTBOX % 'table = "outbox", after = "backup", %s' + SELECT + ' :to "out"'

    def await_left(self, *numbers: int) -> None:
        until("the backed-up rows are deleted", lambda: self.app.sql(
            "select id from outbox order by seq") == [(f"e{n}",) for n in numbers])

    def restore(self, options: str) -> None:
        self.insert(1)
        self.start(self.JOB % options)
        self.expect(1)
        back_up(self.server)
        self.insert(2)
        self.expect(1, 2)
        self.await_left(2)
        self.lose_the_server()
        self.insert(3)
        self.come_back()
        self.expect(1, 2, 3)
        self.await_left(2, 3)
        back_up(self.server)
        self.await_left()

    def test_a_restore_loses_and_repeats_no_row(self) -> None:
        self.restore("")

    def test_the_same_when_polling(self) -> None:
        self.restore(POLLING)

    def test_a_new_snapshot_neither_deletes_nor_repeats_the_kept_rows(self) -> None:
        self.start(self.JOB % "")
        back_up(self.server)
        self.insert(1, 2)
        self.expect(1, 2)
        self.stop()
        self.drop_slots(self.pg)
        self.insert(3)
        self.come_back()
        self.expect(1, 2, 3)
        self.await_left(1, 2, 3)
        self.lose_the_server()
        self.come_back()
        self.expect(1, 2, 3)
        back_up(self.server)
        self.await_left()

    def test_an_overdue_backup_is_warned_of(self) -> None:
        self.insert(1)
        self.start(self.JOB % "")
        self.expect(1)
        expect_backup_warning(self.server)

    def test_a_version_that_does_not_run_keeps_no_rows(self) -> None:
        self.start(self.JOB % "")
        self.stop()
        folder = self.server.data + "/jobs/relay/"
        with closing(sqlite3.connect(folder + "1.db")) as db:
            db.execute("vacuum into ?", (folder + "2.db",))
        Path(folder, "versions").write_text(f"answers 1\nruns 1\nkept 2 {int(time.time())}000\n")
        self.insert(1)
        self.server.start()
        self.expect(1)
        back_up(self.server)
        self.await_left()

    def test_kept_rows_neither_fill_the_spool_nor_are_published_by_a_new_version(self) -> None:
        self.start(self.JOB % "")
        for n in range(1, 7):  # a test build's spool holds 4 MiB
            self.insert(n, pad=1 << 20)
        self.expect(*range(1, 7))
        self.stop()
        self.insert(7)
        self.server.start()
        self.expect(*range(1, 8))
        self.write(self.JOB % "", version=2)
        self.command("switch", "relay", "--accept")
        self.insert(8)
        self.expect(*range(1, 9))
        self.await_left(*range(1, 9))
        back_up(self.server)
        self.await_left()


if __name__ == "__main__":
    main()
