#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests page sizes, the return of free pages, held write-ahead logs and `leat storage`."""

import json
import random
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_test_server import Postgres
from tests.support.runner import needs_test_build
from tests.support.server import Server, free_port, leat, main, until

MIB = 1 << 20
NOTES = """
table "notes" "id integer primary key, note text"
from "in" :map(function(v, ctx)
  if v.n then ctx.db.notes:put { id = v.id, note = string.rep("x", v.n) }
  else ctx.db.notes:delete(v.id) end
end)
"""
PARTS = """
local t = table "t" "id integer primary key, n integer" { index = { "n" }, history = "1d" }
view "v" [[ select max(c) as m from (select n, count(*) as c from t group by n) ]]
  { materialized = true }
from "in" :dedupe { by = "id", within = "1h" } :name "seen" :into(t)
"""


class Case(unittest.TestCase):
    def given(self, job: str, *args: str, fail: str = "") -> None:
        self.server = Server("--topic", "in=2", *args, env={"LEAT_FAIL": fail} if fail else None)
        self.addCleanup(self.server.close)
        self.server.args.append(self.server.file("a.lua", 'job "a" ' + job))
        self.server.start()

    def send(self, ids: range, n: int | None) -> None:
        self.server.produce("in", *({"id": i, "n": n} if n else {"id": i} for i in ids))
        self.server.settled("a")

    def size(self, pattern: str) -> int:
        return sum(p.stat().st_size for p in Path(self.server.data, "jobs/a").glob(pattern))

    def connect(self, version: int = 1) -> sqlite3.Connection:
        return sqlite3.connect(f"file:{self.server.data}/jobs/a/{version}.db?mode=ro", uri=True)

    def sql(self, sql: str, version: int = 1) -> Any:
        with closing(self.connect(version)) as db:
            return db.execute(sql).fetchone()[0]

    def command(self, *args: str) -> Any:
        return leat(*args, "--data", self.server.data)

    def parts(self) -> dict[tuple[str, str], int]:
        rows = json.loads(self.command("storage", "a", "--json").out)
        return {(r["kind"], r["name"]): r["bytes"] for r in rows}

    def carry(self, settings: str = "") -> None:
        head = f'job "a" {{ version = 2, rebuild = {{ carry = true }}, {settings} }}'
        self.server.file("a.lua", head + NOTES)
        self.command("reload", "a")
        self.command("switch", "a")


class Pages(Case):
    def test_the_size_follows_the_declarations(self) -> None:
        for job, size in (
            (NOTES, 2048),
            (NOTES.replace("note text", "note json"), 4096),
            (PARTS, 4096),
            ('{ page_size = "2KiB" }' + PARTS, 2048),
        ):
            self.given(job)
            self.server.settled("a")
            self.assertEqual(self.sql("pragma page_size"), size, job)

    def test_wide_rows_are_reported_and_later_versions_get_large_pages(self) -> None:
        job = NOTES.replace("id integer", "id text").replace("id = v.id", 'id = "k" .. v.id')
        for width, size in (300, 2048), (700, 4096):
            self.given(job)
            self.send(range(1000), width)
            self.assertEqual("table notes" in self.command("storage", "a").err, size == 4096)
            for version, rebuild in (2, ""), (3, "carry = true"):
                head = f'job "a" {{ version = {version}, rebuild = {{ {rebuild} }} }}'
                self.server.file("a.lua", head + job)
                self.command("reload", "a")
                self.command("switch", "a")
                self.assertEqual(self.sql("pragma page_size", version), size)
            self.assertEqual(self.command("storage", "a").err, "")

    def test_replicating_small_pages_at_level_1_is_warned_of(self) -> None:
        broker = self.enterContext(Server("--topic", "in=2"))
        self.given(NOTES, "--kafka", broker.address)
        self.server.terminate()
        self.server.args += ["--replicate", "--peer-listen", f"127.0.0.1:{free_port()}"]
        self.server.start()
        until(self.server.trace, lambda: "0.2.0 cannot replicate" in self.server.trace())

    def test_copies_of_a_file_with_small_pages(self) -> None:
        self.given(NOTES)
        self.send(range(50), 3000)
        self.command("replay", "a")
        self.carry('page_size = "4KiB"')
        self.assertEqual(self.sql("pragma page_size", 2), 4096)
        self.command("backup", self.server.folder + "/backups")
        self.server.terminate()
        self.server.data += "-restored"
        self.command("restore", self.server.folder + "/backups")
        self.command("verify")
        self.assertEqual(self.sql("select sum(length(note)) from notes", 2), 150_000)

    @needs_test_build
    def test_small_pages_write_less_for_the_same_rows(self) -> None:
        written, rows = [], []
        for fail in "", "no_small_pages":
            self.given(NOTES, fail=fail)
            self.send(range(1000), 50)
            self.server.terminate()  # empties the WAL, whose size depends on the number of commits
            self.server.start().settled("a")
            rng = random.Random(1)
            with closing(self.connect()) as db:  # keeps all frames in the WAL
                db.executescript("begin; select count(*) from notes")
                for key in rng.sample(range(1000), 30):
                    self.send(range(key, key + 1), rng.randrange(1, 50))
                written.append(self.size("1.db-wal"))
            rows.append(self.sql("select group_concat(id || note) from notes"))
        self.assertEqual(rows[0], rows[1])
        self.assertLess(written[0], 0.75 * written[1])


class Space(Case):
    def fill_and_delete(self) -> None:
        self.send(range(120), 100_000)
        self.send(range(118), None)

    def test_free_pages_return_also_after_a_kill(self) -> None:
        self.given(NOTES)
        self.fill_and_delete()
        until("a slice is committed", lambda: self.sql("pragma page_count") < 5000)
        self.server.kill()
        self.server.start()
        until("the files shrink", lambda: self.size("1.db") < 9 * MIB > self.size("1.db-wal"))
        self.send(range(1), 1)
        self.assertEqual(self.sql("select sum(length(note)) from notes"), 200_001)
        self.command("verify")

    def test_a_spool_shrinks(self) -> None:
        pg = self.enterContext(Postgres())
        db = pg.database()
        db.sql("create table t (id integer primary key, note text)")
        db.sql("insert into t select i, repeat('x', 100000) from generate_series(1, 120) i")
        self.given(
            f'from.table {{ postgres = "{db.url}", table = "t" }}'
            ':into(table "t" "id integer primary key, note text")'
        )
        until("the rows arrive", lambda: self.sql("select count(*) from t") == 120)
        db.sql("delete from t where id < 120")
        until("the spool shrinks", lambda: self.size("postgres.db*") < 9 * MIB)
        self.assertLess(self.parts()["spool", "postgres.db"], 9 * MIB)

        self.server.terminate()  # a spool without incremental vacuum is converted at the start
        with closing(sqlite3.connect(f"{self.server.data}/jobs/a/postgres.db")) as spool:
            spool.executescript(
                "pragma auto_vacuum = none; vacuum; create table x as select zeroblob(2e7);"
                "drop table x"
            )
        self.server.start()
        db.sql("insert into t values (1, '')")
        until("the row arrives", lambda: self.sql("select count(*) from t") == 2)
        until("the old spool shrinks", lambda: self.size("postgres.db*") < 9 * MIB)

    @needs_test_build
    def test_control_an_old_file_shrinks_only_with_a_new_version(self) -> None:
        self.given(NOTES, fail="no_incremental_vacuum")
        self.assertEqual(self.sql("pragma auto_vacuum"), 0)
        self.fill_and_delete()
        self.server.terminate()
        del self.server.env["LEAT_FAIL"]
        self.server.start()
        until("the log gives advice", lambda: "leat docs disk-space" in self.server.trace())
        self.assertIn("cannot shrink", self.command("storage", "a").err)
        self.carry()
        self.assertLess(self.size("2.db"), MIB)
        self.assertEqual(self.sql("pragma auto_vacuum", 2), 2)
        self.assertEqual(self.sql("select count(*) from notes", 2), 2)
        self.assertGreater(self.parts()["kept version", "1.db"], 10 * MIB)

    @needs_test_build
    def test_a_held_wal_is_reported_and_then_shrinks(self) -> None:
        def is_reported() -> bool:
            return 'code="wal-held",subject="job a"' in self.server.get("/metrics").body

        self.given("{ edition = 4 }" + NOTES)
        with closing(self.connect()) as db:
            db.executescript("begin; select count(*) from notes")
            self.send(range(200), 100_000)
            until("the problem is reported", is_reported)
            self.assertIn("log of 1.db", self.server.leat("status", "--check", code=4).out)
            until("it is logged", lambda: "log of 1.db" in self.server.trace())
        until("the WAL is cut", lambda: self.size("1.db-wal") < MIB and not is_reported())


class Report(Case):
    def test_the_parts_add_up(self) -> None:
        self.given(PARTS)
        self.send(range(2000), 1)
        self.server.terminate()
        parts = self.parts()
        self.assertEqual(parts.pop(("total", "on disk")), sum(parts.values()))
        for part in ("table", "t"), ("index", "t (n)"), ("history", "t"), ("state", "seen"):
            self.assertGreater(parts.get(part, 0), 10_000, parts)
        self.assertLessEqual({("view", "v"), ("view stages", "v")}, set(parts))
        self.assertIn("nobody", leat("storage", "nobody", "-d", self.server.data, code=1).err)

    def test_shards_from_files_and_over_http(self) -> None:
        self.given('{ shards = "by key" }' + NOTES, "--shards", "a=2")
        token = self.server.file("token", self.server.token)
        for where in ["-d", self.server.data], ["--http", self.server.http, "--token-file", token]:
            for only, shards in ([], [0, 1]), (["--shard", "1"], [1]):
                rows = json.loads(leat("storage", "a", "--json", *where, *only).out)
                self.assertEqual([r["shard"] for r in rows if r["kind"] == "table"], shards)


if __name__ == "__main__":
    main()
