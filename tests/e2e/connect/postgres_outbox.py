#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job reads each committed row of a PostgreSQL outbox once, or reports why not."""
import shutil
import sys
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_outbox_fixture import POLLING, RelayTest
from tests.support.postgres_test_server import Session
from tests.support.server import main, until


class Outbox(RelayTest):
    def test_old_rows_then_commits_in_their_order_and_no_wal_is_kept(self) -> None:
        self.relay_one()
        slow = self.pg.session(self.app.one("select current_database()"))
        slow.sql("begin")
        self.insert(3, by=slow)
        self.insert(2)
        slow.sql("delete from outbox where id = 'e3'; savepoint s")
        self.insert(99, by=slow)
        slow.sql("rollback to s; commit")
        self.expect(1, 2, 3)
        self.await_cleaned()
        lsn = self.pg.admin.one("select pg_logical_emit_message(true, 'another database', '')")
        until("the slot moves on", lambda: self.app.sql(
            f"select from pg_replication_slots where confirmed_flush_lsn >= '{lsn}'"))
        intake = self.intake()
        self.assertEqual((intake["slot"], intake["rows"]), ("leat_relay", 0))
        self.assertIsInstance(intake["wal_bytes"], int)

    def test_polling_passes_a_long_transaction_and_loses_none_of_its_rows(self) -> None:
        self.relay_one(POLLING + ', after = "mark"')
        slow = self.pg.session(self.app.one("select current_database()"))
        slow.sql("begin")
        self.insert(3, by=slow)
        self.insert(2)
        self.expect(1, 2)
        self.stop()
        self.insert(4)
        self.insert(5, by=slow)  # inserted after row 4, but by an older transaction
        slow.sql("commit")
        self.server.start()
        self.expect(1, 2, 3, 4, 5)
        self.await_cleaned()
        self.assertEqual(self.app.one("select count(*) from outbox"), "5")

    def lose_rows(self, after: str, meanwhile: str = "select", by: str = POLLING,
                  is_empty: bool = False) -> None:
        self.server.file("job.lua", f"""job "relay" {{ version = 1 }}
            from.outbox {{ name = "shop", postgres = "env:SHOP", table = "outbox",
                           after = "{after}", {by} }}
              :by "type" :aggregate {{ n = count() }} :into "counts" """)
        with closing(Session(self.app.url)) as writer:  # its end flushes its statistics
            self.insert(1, by=writer)
        until("the row is counted", lambda: self.app.sql(
            "select where pg_stat_get_tuples_inserted('outbox'::regclass) = 1"))
        self.app.sql("select pg_stat_reset()")  # no reason for a note by itself
        self.server.start()
        self.await_cleaned()
        self.assertNotIn("incomplete", self.server.job("relay"))
        self.assertEqual(self.server.job("relay")["diagnostics"], [])
        self.stop()
        shutil.rmtree(Path(self.server.data, "jobs"))
        self.app.sql(meanwhile)
        if not is_empty:
            self.insert(2)
        self.server.start()
        job = self.server.wait_job("relay", lambda j: "incomplete" in j)
        self.assertEqual(job["incomplete"]["tables"], ["counts"])

    def test_a_lost_job_that_polls_lacks_the_deleted_rows_and_says_so(self) -> None:
        self.lose_rows("delete")

    def test_the_sequence_shows_deleted_rows_after_a_reset_of_the_statistics(self) -> None:
        self.lose_rows("delete", "select pg_stat_reset()")

    def test_the_index_shows_them_without_a_sequence(self) -> None:
        self.lose_rows("delete", "drop sequence outbox_seq_seq cascade;"
                              "select pg_stat_reset()", is_empty=True)

    def test_a_lost_job_whose_slot_was_dropped_lacks_the_deleted_rows(self) -> None:
        self.lose_rows("delete", "select pg_drop_replication_slot(slot_name)"
                              " from pg_replication_slots", by="")

    def test_a_lost_job_that_polls_lacks_the_marked_rows_and_says_so(self) -> None:
        self.lose_rows("mark")

    def test_an_older_copy_of_a_job_that_polls_gets_a_warning(self) -> None:
        self.server.file("job.lua", f"""job "relay" {{ version = 1 }}
            from.outbox {{ name = "shop", postgres = "env:SHOP", table = "outbox", {POLLING} }}
              :by "type" :aggregate {{ n = count() }} :into "counts" """)
        for n in 1, 2:
            self.insert(n)
            self.server.start()
            self.await_cleaned()
            self.stop()
            until("the deletion is counted", lambda: self.app.sql(
                "select from outbox_seq_seq"
                " where pg_stat_get_tuples_deleted('outbox'::regclass) = last_value"))
            shutil.copytree(self.server.data, f"{self.server.folder}/copy{n}")
        self.assertNotIn("more deletions", self.server.trace())
        shutil.rmtree(self.server.data)
        shutil.copytree(self.server.folder + "/copy1", self.server.data)
        self.server.start()
        until("the warning", lambda: "more deletions" in self.server.trace())

    def roll_back(self, after: str, sql: str, warning: str, cp: str = "snapshot") -> None:
        self.app.sql("alter table outbox add if not exists published_at timestamptz")
        self.server.file("job.lua", f"""job "relay" {{ version = 1 }}
            from.outbox {{ name = "shop", postgres = "env:SHOP", table = "outbox",
                           after = "{after}", {POLLING} }}
              :by "type" :aggregate {{ n = count() }} :into "counts" """)
        for n in 1, 2, 3:
            self.insert(n)
            self.server.start()
            self.await_cleaned()
            self.stop()
            until("the cleanup is counted", lambda: self.app.sql(
                "select from outbox_seq_seq, pg_stat_user_tables"
                " where relname = 'outbox' and n_tup_del + n_tup_upd >= last_value"))
            shutil.copytree(self.server.data, f"{self.server.folder}/copy{n}")
        self.assertNotIn("was rolled back", self.server.trace())
        self.app.sql(sql)
        shutil.rmtree(self.server.data)
        shutil.copytree(self.server.folder + "/copy2", self.server.data)
        if cp == "snapshot":
            Path(self.server.data, "jobs/relay/backed-up").write_text("")
        self.server.start()
        until(self.server.trace, lambda: warning in self.server.trace())

    def test_a_rollback_shows_in_marked_rows_although_old_ones_are_purged(self) -> None:
        self.roll_back("mark", "delete from outbox where seq < 3", "has marked rows")

    def test_a_rollback_cannot_be_ruled_out_by_reset_statistics(self) -> None:
        self.roll_back("delete", "select pg_stat_reset()", "cannot tell")

    def test_a_rollback_without_traces_in_postgres_is_warned_of_once(self) -> None:
        self.roll_back("mark", "truncate outbox", "were copied", cp="-a")
        self.stop()
        self.server.start().settled("relay")
        self.assertEqual(self.server.trace().count("were copied"), 1)

    def test_other_layouts(self) -> None:
        self.app.sql("""drop table outbox; create table outbox ("Id" text primary key, no int,
                        "Type" text, body text, paid bool);
                        insert into outbox values ('z''\\', 7, 'A', '{"n":1}', true)""")
        self.define('columns = { aggregateid = "no", payload = "body", aggregatetype = false }',
                    ':select { "paid", "type", k = "$key", h = "$header.id", n = "payload.n" }')
        self.server.start().settled("relay")
        self.app.sql("insert into outbox values ('a', 8, 'B', 'no JSON', null),"
                     """ ('b', 9, 'C', '{"n":2}', false)""")
        self.assertEqual(self.published(2),
                         [{"paid": True, "type": "A", "k": "7", "h": "z'\\", "n": 1},
                          {"paid": False, "type": "C", "k": "9", "h": "b", "n": 2}])
        self.server.wait_job("relay", lambda j: j["parked"] == 1)
        until("the rows are deleted", lambda: not self.app.sql("select from outbox"))

    def test_a_dropped_slot_stops_the_job_and_resuming_repeats_nothing(self) -> None:
        self.relay_one()
        self.stop()
        self.drop_slots(self.pg)
        self.insert(2)
        self.server.start()
        self.assertEqual(self.says("stopped", "slot leat_relay is gone"), self.intake()["why"])
        self.resume("is gone")
        self.insert(3)
        self.expect(1, 2, 3)

    def test_a_copied_directory_neither_shares_the_slot_nor_skips_silently(self) -> None:
        self.relay_one('after = "keep"')
        self.stop()
        original, copy = self.server, self.new_server()
        shutil.copytree(original.data, copy.data)
        original.start()
        self.insert(2)
        lsn = self.app.one("select pg_current_wal_flush_lsn()")
        until("the slot moves on", lambda: self.app.sql(
            f"select from pg_replication_slots where confirmed_flush_lsn >= '{lsn}'"))
        self.server = copy
        self.define('after = "keep"').start()
        self.says("waiting", "slot leat_relay is in use")
        original.terminate()
        self.resume("ahead of the job", "--from", "latest")
        self.insert(3)
        self.expect(1, 3)

    def test_the_password_is_never_shown_or_stored(self) -> None:
        address = Path(self.server.file("address", ""))
        job = Path(self.define().args[0])
        job.write_text(job.read_text().replace("env:SHOP", f"file:{address}"))
        self.server.start()
        for password, words in (("a/hush", "write @ as %40"), ("hush", ""), ("%hush", "write @")):
            url = self.app.url.replace("@", f":{password}@")
            Path(self.server.file("new", url)).rename(address)
            if words:
                self.app.sql("select pg_terminate_backend(pid) from pg_stat_replication")
                self.assertNotIn("hush", self.says("waiting", words))
            else:
                self.server.settled("relay")
        job.write_text(job.read_text().replace(f"file:{address}", address.read_text()))
        routes = ("outbox", "jobs/relay", "jobs/relay/source", "jobs/relay/changes")
        shown = "".join(self.server.request("GET", f"/v1/{route}").body for route in routes)
        self.assertIn("the address has a password", shown)
        self.stop()
        self.assertNotIn("hush", shown + self.server.trace())
        for path in filter(Path.is_file, Path(self.server.data).rglob("*")):
            self.assertNotIn(b"hush", path.read_bytes(), path)


if __name__ == "__main__":
    main()
