#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests changes that the stream cannot get past, and commit times in the future."""
import contextlib
import sqlite3
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_outbox_fixture import TABLE, RelayTest
from tests.support.postgres_test_server import Postgres
from tests.support.server import leat, main, until

COPY = """job "relay" { version = 1 }
from.table { postgres = "env:SHOP", table = "t" }
  :into(table "copy" [[ id integer primary key, name text ]])
"""
LATIN1 = "E'Ren\\xe9e'"
YEAR_MS = 365 * 86400 * 1000


class Stuck(RelayTest):
    def use(self, pg: Postgres) -> None:
        self.pg, self.app = pg, pg.database(options="encoding 'SQL_ASCII'")
        self.app.sql(TABLE + "; create table t (id int primary key, name text);"
                     "insert into t values (1, 'Ada')")
        self.server = self.new_server()

    def start_copy(self) -> None:
        self.server.file("job.lua", COPY)
        self.server.start()
        self.await_copy()

    def await_copy(self) -> None:
        want = [(int(i or 0), name) for i, name in self.app.sql("table t order by id")]
        path = f"file:{self.server.data}/jobs/relay/1.db?mode=ro"
        with contextlib.closing(sqlite3.connect(path, uri=True, timeout=60)) as db:
            until(lambda: f"{want}\n{self.server.job('relay')}\n{self.server.trace()}",
                  lambda: db.execute("select * from copy order by id").fetchall() == want)
        self.server.wait_job("relay", lambda j: j["parked"] == 0)

    def test_a_captured_table_recovers_once_its_row_is_corrected(self) -> None:
        self.start_copy()
        self.app.sql(f"insert into t values (2, {LATIN1})")
        self.says("waiting", "public.t has a value that PostgreSQL cannot send")
        self.assertIn("is read again: slot leat_relay cannot deliver", self.server.trace())
        self.app.sql("update t set name = 'Renee' where id = 2; insert into t values (3, 'Bob')")
        self.await_copy()

    def test_an_outbox_stops_after_the_events_before_the_bad_one(self) -> None:
        self.relay_one()
        self.stop()
        self.insert(2)
        self.app.sql(f"""insert into outbox (id, aggregatetype, aggregateid, type, payload)
                         values ('e3', 'order', 'o1', {LATIN1}, '{{"n": 3}}')""")
        self.insert(4)
        self.server.start()
        self.says("stopped", "correct or delete the row")
        self.expect(1, 2)
        self.app.sql("update outbox set type = 'T'")
        self.resume("slot leat_relay cannot deliver the changes after")
        self.insert(5)
        self.expect(1, 2, 3, 4, 5)

    def test_a_publication_that_was_renamed_for_a_while(self) -> None:
        self.start_copy()
        self.stop()
        for sql in ("alter publication leat_relay rename to other", "insert into t values (2)",
                    "alter publication other rename to leat_relay"):
            self.app.sql(sql)
        self.server.start()
        self.await_copy()
        self.app.sql("insert into t values (3)")
        self.await_copy()

    def test_a_publication_that_was_created_again(self) -> None:
        self.relay_one()
        self.stop()
        self.app.sql("drop publication leat_relay")
        self.insert(2)
        self.app.sql("create publication leat_relay for table outbox with (publish = 'insert')")
        self.server.start()
        self.resume("publication leat_relay was dropped")
        self.expect(1, 2)

    def lose_wal(self) -> Path:
        """Stops the job, writes event 2, and returns the WAL segment that was moved away."""
        self.use(self.enterContext(Postgres()))
        self.relay_one()
        self.stop()
        self.insert(2)
        segment = self.pg.data / "pg_wal" / self.app.one("select pg_walfile_name(pg_switch_wal())")
        self.app.sql("checkpoint")
        segment.rename(self.pg.folder / "segment")
        self.server.start()
        self.says("stopped", "has already been removed")
        return segment

    def test_missing_wal_is_given_up_also_after_a_restart(self) -> None:
        self.lose_wal()
        self.stop()
        leat("inputs", "resume", "relay", "shop", "--reason", "a test", "--data", self.server.data)
        self.server.start()
        self.expect(1, 2)

    def test_a_restart_tries_the_slot_again(self) -> None:
        segment = self.lose_wal()
        self.stop()
        (self.pg.folder / "segment").rename(segment)
        self.server.start()
        self.expect(1, 2)
        self.assertNotIn("is read again", self.server.trace())

    def test_an_oversized_row_is_parked_until_it_is_shortened(self) -> None:
        self.start_copy()
        self.app.sql("insert into t values (2, repeat('x', 70000000)), (3, 'Bob')")
        self.server.wait_job("relay", lambda j: j["parked"] == 1 and j["records_in"] == 3)
        self.assertIn("more than a record can hold",
                      leat("dlq", "list", "relay", "--json", "--data", self.server.data).out)
        self.app.sql("update t set name = 'short' where id = 2")
        self.await_copy()

    def test_times_in_the_future(self) -> None:
        """One commit has such a time. Then the spool is left as an earlier release left it."""
        self.start_copy()
        self.app.sql("select pg_replication_origin_create('upstream')")
        origin = self.pg.session(self.app.one("select current_database()"))
        origin.sql("select pg_replication_origin_session_setup('upstream')")
        origin.sql("select pg_replication_origin_xact_setup('0/1', now() + interval '1 year');"
                   "insert into t values (2)")
        self.app.sql("insert into t values (3)")
        self.await_copy()
        self.stop()
        spool = f"{self.server.data}/jobs/relay/postgres.db"
        with contextlib.closing(sqlite3.connect(spool)) as db:
            db.executescript(f"""
                update notes set text = text + {YEAR_MS} where name = 'time';
                insert into records select at + 1, (select at from latest where key = '1'), bytes,
                  time + {YEAR_MS}, null, cast('1' as blob), headers,
                  cast('{{"id":1,"name":"Eve"}}' as blob) from records order by at desc limit 1;
                replace into latest select '1', max(at) >> 48, max(at) from records;
                update lanes set next = next + 1,
                  bytes = bytes + (select max(bytes) from records)""")
        self.server.env["SHOP"] = self.app.url.replace("postgres@", "nobody@")
        self.server.start().wait_job("relay", lambda j: j["parked"] == 1)
        self.stop()
        self.server.env["SHOP"] = self.app.url
        self.server.start().wait_job("relay", lambda j: j["parked"] == 0)
        self.app.sql("update t set name = 'Eve' where id = 1; insert into t values (4)")
        self.await_copy()
        self.assertNotIn("is read again", self.server.trace())


if __name__ == "__main__":
    main()
