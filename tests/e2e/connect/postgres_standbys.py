#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job does not disturb PostgreSQL's synchronous replication or a connection pool."""
import sys
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_outbox_fixture import POLLING, RelayTest
from tests.support.postgres_test_server import Postgres, Session, pooler, wal_receiver
from tests.support.server import main, until

OURS = "from pg_stat_replication where application_name like 'leat%'"
WAITING = "select application_name from pg_stat_activity where wait_event = 'SyncRep'"


class Standbys(RelayTest):
    def setUp(self):
        super().setUp()
        self.threads = self.enterContext(ThreadPoolExecutor())
        self.addCleanup(self.name_standbys, "")

    def name_standbys(self, names):
        self.pg.admin.sql(f"alter system set synchronous_standby_names = '{names}'")
        self.pg.admin.sql("select pg_reload_conf()")
        until("the setting is read",
              lambda: self.pg.admin.one("show synchronous_standby_names") == names)

    def insert_and_wait(self, n) -> Future:
        """Waits until synchronous replication is active, then starts an insert that blocks."""
        def waits():
            probe = self.threads.submit(self.pg.session().sql,
                                        "select pg_logical_emit_message(true, 'test', '')")
            until("the probe ends or waits", lambda: probe.done() or self.app.sql(WAITING))
            return not probe.done()

        until("commits wait", waits)
        session = self.pg.session(self.app.one("select current_database()"))
        commit = self.threads.submit(self.insert, n, by=session)
        until("the commit waits", lambda: len(self.app.sql(WAITING)) == 2)
        return commit

    def await_passive(self):
        until("the job reports no flush position",
              lambda: self.app.sql(f"select {OURS} and write_lsn > '0/0' and flush_lsn is null"))

    def test_the_job_never_confirms_a_commit(self):
        self.relay_one()
        for n, names in enumerate(("*", "ANY 1 (*)", 'FIRST 1 (other, "LEAT Relay")'), 2):
            until("the job confirms", lambda: self.app.sql(f"select {OURS} and flush_lsn > '0/0'"))
            self.name_standbys(names)
            self.await_passive()
            commit = self.insert_and_wait(n)
            self.says("waiting", "waits for a synchronous standby")
            self.assertFalse(commit.done())
            self.name_standbys("")
            commit.result()
        self.expect(1, 2, 3, 4)
        self.await_cleaned()

    def test_a_later_standby_is_the_synchronous_one_and_the_slot_moves(self):
        self.name_standbys("*")
        self.define().start().settled("relay")  # the job starts although no standby is connected
        self.await_passive()
        with wal_receiver(self.pg):
            for n in range(1, 4):
                self.insert(n)
                self.await_cleaned()
                self.assertEqual(
                    self.app.sql("select application_name from pg_stat_replication"
                                 " where sync_state = 'sync'"), [("pg_receivewal",)])
                lsn = self.app.one("select pg_current_wal_flush_lsn()")
                until("the slot moves", lambda lsn=lsn: self.app.sql(
                    f"select from pg_replication_slots where confirmed_flush_lsn >= '{lsn}'"))
            self.server.kill()
            self.insert(4)
            self.server.start()
            self.expect(1, 2, 3, 4)

    def test_a_row_that_became_visible_late_is_not_read_again_after_a_lost_slot(self):
        self.relay_one()
        self.name_standbys("absent")
        commit = self.insert_and_wait(2)
        self.says("waiting", "waits for a synchronous standby")
        self.name_standbys("")
        commit.result()
        self.await_cleaned()
        self.stop()
        self.drop_slots(self.pg)
        self.insert(3)
        self.server.start()
        self.resume("is gone")
        self.expect(1, 2, 3)


class Shutdown(RelayTest):
    def test_a_passive_stream_lets_the_server_shut_down(self):
        pg = self.enterContext(Postgres(synchronous_standby_names="*", synchronous_commit="local",
                                        wal_sender_timeout="0"))
        self.use(pg)
        self.relay_one()
        pg.stop()
        pg.start()
        self.insert(2)
        self.expect(1, 2)


class Poolers(RelayTest):
    def test_a_pooler_is_refused_before_its_sessions_are_touched(self):
        state = """select name, setting from pg_settings where source = 'session' and name <>
                   all ('{application_name,client_encoding}') union all
                   select locktype, mode from pg_locks where locktype = 'advisory'"""
        with pooler(self.pg, "transaction", 1) as port:
            self.server.env["SHOP"] = self.app.url.replace(f":{self.pg.port}/", f":{port}/")
            pooled = Session(self.server.env["SHOP"])
            before = pooled.sql(state)
            for options in (POLLING, ""):
                self.define(options).start()
                self.says("waiting", "connection pooler")
                self.server.terminate()
                self.assertEqual(pooled.sql(state), before)
            pooled.close()

    def test_a_proxy_with_a_session_for_each_client_can_be_declared(self):
        database = self.app.one("select current_database()")
        self.app.sql(f"alter role postgres in database {database} set leat.own_session = on")
        with pooler(self.pg, "session", 2) as port:
            self.server.env["SHOP"] = self.app.url.replace(f":{self.pg.port}/", f":{port}/")
            self.relay_one(POLLING)
            self.await_cleaned()


if __name__ == "__main__":
    main()
