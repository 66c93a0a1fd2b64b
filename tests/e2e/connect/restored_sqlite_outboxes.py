#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""After a restore or a lost database, a job loses and repeats no row of a SQLite outbox."""
import shutil
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.restored_server import back_up, expect_backup_warning, restore_files
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver


class KeptInSqlite(unittest.TestCase):
    TABLE = """create table outbox (seq integer primary key autoincrement, id text,
               aggregatetype text, aggregateid text, type text, payload text)"""

    def setUp(self) -> None:
        self.server = Server("--topic", "out=1")
        self.addCleanup(self.server.close)
        self.app = self.enterContext(closing(sqlite3.connect(
            self.server.folder + "/app.db", timeout=30, isolation_level=None)))
        self.app.executescript("pragma journal_mode = wal;" + self.TABLE)
        self.server.args.append(self.write(""))
        self.server.start()

    def write(self, settings: str) -> str:
        return self.server.file("job.lua", f"""job "relay" {{ {settings} }} from.outbox {{
            name = "shop", sqlite = "{self.server.folder}/app.db", table = "outbox",
            after = "backup" }} :to "out" """)

    def relay(self, n: int) -> None:
        self.app.execute("insert into outbox (id) values (?)", (f"e{n}",))
        until(self.server.trace, lambda: len(self.server.consume("out")) >= n)

    def left(self) -> list[int]:
        return [n for (n,) in self.app.execute("select seq from outbox").fetchall()]

    def await_left(self, *numbers: int) -> None:
        until("the backed-up rows are deleted", lambda: self.left() == list(numbers))

    def test_a_restore_loses_and_repeats_no_row(self) -> None:
        self.relay(1)
        back_up(self.server)
        self.relay(2)
        self.await_left(2)
        self.server.terminate()
        restore_files(self.server)
        self.server.start()
        self.relay(3)
        self.assertEqual([row["seq"] for row in self.server.consume("out")], [1, 2, 3])
        self.await_left(2, 3)
        back_up(self.server)
        self.await_left()

    def test_a_backup_does_not_release_the_rows_of_a_recreated_table(self) -> None:
        self.relay(1)
        self.relay(2)
        back_up(self.server)
        self.await_left()
        self.server.terminate()
        self.app.executescript("drop table outbox;" + self.TABLE)
        self.write('version = 2, rebuild = { outputs = "publish" }')
        self.server.start()
        for n in (3, 4, 5):
            self.relay(n)
        self.assertEqual(self.left(), [1, 2, 3])
        back_up(self.server)
        self.await_left()

    def test_an_overdue_backup_is_warned_of(self) -> None:
        self.relay(1)
        expect_backup_warning(self.server)


class LostInSqlite(unittest.TestCase):
    RELAY = 's:to("out.*", { route = "aggregatetype" })'
    COUNT = 's:by "aggregateid" :aggregate { n = count() } :into "t"'

    def start(self, after: str, body: str, settings: str = "return {}") -> None:
        self.server = Server("--topic", "out.a=1")
        self.addCleanup(self.server.close)
        self.server.args.insert(0, self.server.file("leat.lua", settings))
        self.app = self.enterContext(closing(sqlite3.connect(
            self.server.folder + "/app.db", timeout=30, isolation_level=None)))
        self.app.executescript("pragma journal_mode = wal;" + KeptInSqlite.TABLE)
        self.server.args.append(self.server.file("job.lua", f"""job "relay" {{ edition = 4 }}
            local s = from.outbox {{
            name = "shop", sqlite = "{self.server.folder}/app.db", table = "outbox",
            after = "{after}" }} {body}"""))
        self.server.start().settled("relay")

    def insert(self, name: str) -> None:
        self.app.execute("insert into outbox values (null, ?, 'a', 'k', 'T', '1')", (name,))

    def expect(self, names: str) -> None:
        def published() -> str:
            return "".join(r["id"] for r in self.server.consume("out.a"))

        until(self.server.trace, lambda: names[-1] in published())
        self.assertEqual(published(), names)

    def await_deleted(self) -> None:
        until("all is deleted", lambda: not self.app.execute("select 1 from outbox").fetchall())

    def lose_after(self, names: str, with_deletions: bool = False) -> None:
        """Loses the job, whose position is after the first row."""
        self.insert(names[0])
        self.expect(names[0])
        self.server.settled("relay")
        self.server.terminate()
        position = Path(self.server.data, "published/relay")
        first = position.read_bytes()
        self.server.start()
        self.insert(names[1])
        self.expect(names)
        if with_deletions:
            self.await_deleted()
        self.server.kill()
        position.write_bytes(first)
        shutil.rmtree(self.server.data + "/jobs/relay")

    def expect_doubt(self, text: str) -> None:
        job = self.server.start().wait_job("relay", lambda job: job["state"] == "stopped")
        self.assertEqual(job["reason"], "database-older")
        self.assertIn(text, job["why"])

    def test_a_relay_recovers_by_itself_if_the_outbox_has_the_rows(self) -> None:
        self.start("keep", self.RELAY)
        self.lose_after("ab")
        self.insert("c")
        self.server.start()
        self.expect("abc")

    def test_deleted_rows_need_a_decision_and_do_not_disturb_later_ones(self) -> None:
        self.start("delete", self.RELAY)
        self.lose_after("ab", with_deletions=True)
        self.insert("c")
        self.expect_doubt("has deleted its latest rows")
        leat("outbox", "match", "relay", "--reason", "a test", "--data", self.server.data)
        self.expect("abc")
        self.server.wait_job("relay", lambda job: job["lag"] == 0 and not job["why"])

    def test_a_restored_relay_does_not_repeat_undeleted_rows(self) -> None:
        self.start("delete", self.RELAY)
        back_up(self.server)
        for name in "ab":
            self.insert(name)
        self.expect("ab")
        self.await_deleted()
        self.server.terminate()
        self.app.execute("insert into outbox values (2, 'b', 'a', 'k', 'T', '1')")
        self.insert("c")
        leat("restore", self.server.folder + "/backups", "--job", "relay", "--accept", "--reason",
             "a test", "--data", self.server.data)
        self.server.start()
        self.expect("abc")

    def test_matching_warns_of_a_new_row_with_a_reused_id(self) -> None:
        self.start("delete", self.RELAY)
        back_up(self.server)
        for name in "ab":
            self.insert(name)
        self.expect("ab")
        self.await_deleted()
        self.server.terminate()
        self.app.execute("insert into outbox values (2, 'b', 'a', 'k', 'T', '1')")
        for name in "ac":
            self.insert(name)
        leat("restore", self.server.folder + "/backups", "--job", "relay", "--data",
             self.server.data)
        self.expect_doubt("")
        leat("outbox", "match", "relay", "--reason", "a test", "--data", self.server.data)
        self.expect("abc")
        self.assertIn("reuses such a record's id and key", self.server.trace())
        self.assertEqual(self.server.trace().count("withheld 1 record with the id and key"), 1)

    def test_resuming_a_recreated_table_warns(self) -> None:
        receiver = self.enterContext(Receiver())
        self.start("keep", 's:select { "payload" } :http "web"',
                   "return { sinks = { web = { http = '%s' } } }" % receiver.url)
        for name in "abc":
            self.insert(name)
        receiver.wait_accepted(3)
        self.app.executescript(f"""begin; drop table outbox; {KeptInSqlite.TABLE};
            insert into outbox values (null, 'd', 'a', 'k', 'T', '1'); commit""")
        stopped = self.server.wait_job("relay", lambda job: job["state"] == "stopped")
        self.assertIn("--from 1 --reason ...` reads all rows", stopped["why"])
        self.assertIn("including those already published", stopped["why"])
        leat("inputs", "resume", "relay", "shop", "--reason", "a test", "--data", self.server.data)
        self.server.wait_job("relay", lambda job: job["state"] == "running")
        self.insert("e")
        until("it arrives", lambda: len(receiver.requests) >= 4)
        self.assertEqual(len(receiver.accepted()), 3)
        self.assertIn("row numbers below 4 are reused", self.server.trace())
        self.assertIn("rows below 2 count as read", self.server.trace())

    def roll_back(self, copy_file: Any) -> None:
        self.start("delete", self.COUNT)
        self.insert("a")
        self.await_deleted()
        self.server.terminate()
        copy = shutil.copytree(self.server.data, self.server.folder + "/copy")
        self.insert("b")
        self.server.start()
        self.await_deleted()
        self.server.terminate()
        shutil.rmtree(self.server.data)
        shutil.copytree(copy, self.server.data, copy_function=copy_file)

    def test_a_copy_without_times_lacks_deleted_rows(self) -> None:
        self.roll_back(shutil.copyfile)
        if not Path(self.server.data, "jobs/relay/backed-up").read_text():
            self.skipTest("the file system has no birth times")
        self.server.start().wait_job("relay", lambda job: "incomplete" in job)

    def test_another_outbox_cannot_hide_a_copy(self) -> None:
        self.roll_back(shutil.copy2)
        self.app.execute("alter table outbox rename to away")
        self.server.start()
        until("the marker", lambda: list(Path(self.server.data).glob("jobs/*/backed-up.*")))
        self.server.kill()
        Path(self.server.data, "jobs/relay/backed-up").write_text("")  # now it is no copy
        self.app.execute("alter table away rename to outbox")
        self.server.start().wait_job("relay", lambda job: "incomplete" in job)

    def test_a_snapshot_gets_a_warning(self) -> None:
        self.roll_back(shutil.copyfile)
        Path(self.server.data, "jobs/relay/backed-up").write_text("")
        self.assertNotIn("lacks row", self.server.trace())
        self.server.start()
        until("the warning", lambda: "outbox shop lacks row 2," in self.server.trace())

    def test_a_copied_data_directory_lacks_deleted_rows(self) -> None:
        self.roll_back(shutil.copy2)
        self.server.start().wait_job("relay", lambda job: "incomplete" in job)

    def test_other_rows_under_the_same_numbers(self) -> None:
        self.start("keep", self.RELAY)
        self.lose_after("ab")
        self.app.execute("update outbox set id = upper(id)")
        self.expect_doubt("has reused row numbers")

    def test_a_recovered_table_lacks_the_rows_that_were_deleted_after_the_position(self) -> None:
        self.start("delete", self.RELAY + self.COUNT)
        self.insert("a")
        self.expect("a")
        self.await_deleted()
        self.server.kill()
        shutil.rmtree(self.server.data + "/jobs/relay")
        self.expect_doubt("lack its deleted rows")
        leat("outbox", "match", "relay", "--reason", "a test", "--data", self.server.data)
        self.insert("b")
        self.expect("ab")
        self.server.wait_job("relay", lambda job: "incomplete" in job)

    def test_a_table_lacks_deleted_rows(self) -> None:
        self.start("delete", self.COUNT)
        self.insert("a")
        self.await_deleted()
        back_up(self.server)
        self.server.terminate()
        self.app.execute("update sqlite_sequence set seq = seq + 1")  # as a failed insert does
        self.insert("b")
        self.server.start()
        self.await_deleted()
        with closing(sqlite3.connect(self.server.data + "/jobs/relay/1.db")) as db:
            self.assertFalse(db.execute("select 1 from _leat_numbers"
                                        " where name glob 'missed *'").fetchall())
        for words in "some rows of outbox shop", "the first rows of outbox shop":
            self.server.terminate()
            if words.startswith("some"):
                restore_files(self.server)
            else:
                shutil.rmtree(self.server.data + "/jobs/relay")
            job = self.server.start().wait_job("relay", lambda job: "incomplete" in job)
            self.assertIn(words, job["incomplete"]["why"])
            self.assertEqual(job["incomplete"]["tables"], ["t"])


if __name__ == "__main__":
    main()
