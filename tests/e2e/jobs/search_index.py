#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a full-text index follows its table. They read it as any SQLite tool would."""

import contextlib
import json
import sqlite3
import sys
import tempfile
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import erasure
from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main, until

JOB = """job "j" { %(head)s }
local notes = table "notes" [[ slug text primary key, title text, body text, at time ]]
  { ttl = "1h after at", %(search)s }
from "in" { time = "at" } :map(function(v, ctx)
  if v.sql then ctx.db:sql(v.sql) else ctx.db.notes:put(v) end
  assert(v.title ~= "bad", "after a write")
end)
view "titles" [[ select title, max(body) as body from notes %(where)s group by title ]]
  { materialized = true, key = "title", search = "body" }
"""
BOTH = 'search = { "title", "body" }'
HOUR, START = 3_600_000, 1_600_000_000_000


def code(search: str = BOTH, head: str = "edition = 5", where: str = "") -> str:
    return JOB % {"search": search, "head": head, "where": where}


def note(slug: str, title: str, body: str = "", at: int = START) -> dict[str, Any]:
    return {"slug": slug, "title": title, "body": body, "at": at}


class Declarations(unittest.TestCase):
    def test_what_cannot_be_indexed_is_refused(self) -> None:
        table = 'table "t" [[ id integer primary key, a text, j json ]]'
        path = Path(self.enterContext(tempfile.TemporaryDirectory()), "j.lua")
        for text, message in (
            (table + ' { search = "b" }', 'table t: search: there is no column "b". The text '),
            (table + ' { search = { "a", "j" } }', "column j has the type json, but only text"),
            (table + ' { search = { "a", "A" } }', "column a is named twice"),
            (table + " { search = {} }", "search must list text columns"),
            (table + " { search = true }", "search must list text columns"),
            (table + ' { search = { "a", weight = 2 } }', "search must list text columns"),
            (table + ' view "v" "select a from t" { search = "a" }', "needs materialized = true"),
            (table + ' view "v" "select id + 1 as n from t" { materialized = true, search = "n" }',
             "view v: search: column n has the type"),
        ):
            with self.subTest(text):
                path.write_text(f'job "j" {{ edition = 5 }}\n{text}\nfrom "in" :into "t"')
                done = leat("check", str(path), code=1)
                self.assertIn(message, done.out + done.err)
                self.assertIn("j.lua:2", done.out + done.err)


class JobTests(unittest.TestCase):
    def run_test(self, files: dict[str, str], *flags: str) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in files.items():
            (folder / name).write_text(text)
        leat("test", str(folder / "j.lua"), *flags)

    def test_a_view_takes_the_name_of_a_table(self) -> None:
        both = """job "j" { edition = 4, version = 1 }
            from "other" :into(table "u" "k text primary key, body text")
            query "find" { sql = "select k from search('t', 'tea')" }"""
        self.run_test({"view.lua": both + """
            view "t" "select k, body from u" { materialized = true, key = "k", search = "body" }""",
                       "j.lua": both + """
            from "in" :into(table "t" "k text primary key, body text" { search = "body" })
            test("drops the index", function(t)
              t:send("in", { k = "a", body = "tea" })
              t:upgrade("view.lua", { from_now = true, drop = true })
              t:send("other", { k = "b", body = "tea" })
              t:query("find", {}, { { k = "b" } })
            end)"""})

    def test_a_query_without_merge_searches_the_rows_of_all_shards(self) -> None:
        self.run_test({"j.lua": """job "j" { edition = 5, shards = "by key" }
            from "in" :into(table "t" "k text primary key, body text" { search = "body" })
            query "find" { sql = "select count(*) as n from search('t', 'tea')" }
            test("counts", function(t)
              for i = 1, 6 do t:send("in", { k = "k" .. i, body = "tea" }, { key = "k" .. i }) end
              t:query("find", {}, { { n = 6 } })
            end)"""}, "--shards", "2")

    def test_keys_of_each_kind(self) -> None:
        """`leat test` compares the indexes with their tables after each commit."""
        for columns, keys in (
            ("k real primary key", ["1.0", "1.5", "-0.0", "1e300"]),
            ("k blob primary key", ["x''", "x'00'", "x'0001'"]),
            ("k any primary key", ["1.0", "'1'", "x'31'", "2.5"]),
            ("k text, primary key (k collate rtrim desc)", ["'a'", "'b '", "'a' || char(0)"]),
            ("r real default 2, k integer, primary key (k, r)", ["1", "9007199254740993"]),
        ):
            writes = [f"insert into t (k, body) values ({k}, 'w{i}')" for i, k in enumerate(keys)]
            writes += ["update t set body = nullif(body, 'w0') || ' x'", "delete from t"]
            sends = "".join(f't:send("in", {{ sql = "{sql}" }})' for sql in writes)
            for without_rowid in "true", "false":
                with self.subTest(columns, without_rowid=without_rowid):
                    self.run_test({"j.lua": f"""job "j" {{ edition = 5 }}
                        table "t" "body text, {columns}"
                          {{ search = "body", without_rowid = {without_rowid} }}
                        view "one" "select max(body) as b from t"
                          {{ materialized = true, search = "b" }}
                        from "in" :map(function(v, ctx) ctx.db:sql(v.sql) end)
                        test("writes", function(t) {sends} t:parked {{}} end)"""})


class Index(unittest.TestCase):
    def start(self, text: str = code(), fail: str = "") -> None:
        settings = "return { topics = { ['in'] = { partitions = 1, retention = 'forever' } } }"
        self.server = self.enterContext(Server(settings=settings, env={"LEAT_FAIL": fail}))
        self.deploy(text)

    def command(self, *args: str, code: int = 0) -> str:
        done = leat(*args, "--data", self.server.data, code=code)
        return str(done.out + done.err)

    def deploy(self, text: str, *flags: str) -> str:
        return self.command("deploy", self.server.file("j.lua", text), *flags)

    def send(self, *records: Any) -> None:
        position = self.server.produce("in", *records)
        self.server.leat("query", "j", "select 1", "--min-position", position)

    @contextlib.contextmanager
    def file(self, version: int = 1, mode: str = "ro") -> Iterator[sqlite3.Connection]:
        uri = f"file:{self.server.data}/jobs/j/{version}.db?mode={mode}"
        with contextlib.closing(sqlite3.connect(uri, uri=True, isolation_level=None)) as db:
            yield db

    def stored(self, sql: str, version: int = 1) -> list[Any]:
        with self.file(version) as db:
            return [value for (value,) in db.execute(sql)]

    def found(self, word: str, table: str = "notes", version: int = 1) -> list[Any]:
        index = f"_leat_search_{table}"
        return self.stored(f"select k0 from {index}_fts('{word}') f left join {index}_keys"
                           " on id = f.rowid order by 1", version)

    def test_writes_failed_records_expiry_and_a_kill(self) -> None:
        self.start(code(head='edition = 5, errors = { park = "record" }'))
        self.send(note("a", "Café", "red"), note("b", "tea", "red"), note("c", "tea", "green"))
        self.send(note("a", "bad", "lost"), note("b", "tea", "white", START + HOUR // 2),
                  {"sql": "update notes set slug = 'd' where slug = 'c'", "at": START})
        self.assertEqual([self.found(w) for w in ("cafe", "red", "lost", "tea")],
                         [["a"], ["a"], [], ["b", "d"]])
        self.assertEqual(self.found("white OR green", "titles"), ["tea"])
        position = self.server.produce(
            "in", *(note(f"n{i % 300}", f"t{i % 7}", f"w{i}", START + HOUR) for i in range(2000)))
        self.server.kill()
        self.command("verify")
        self.server.start()
        self.server.leat("query", "j", "select 1", "--min-position", position)
        self.assertEqual((self.found("w1999"), self.found("w1699")), (["n199"], []))
        self.send(note("e", "late", at=START + HOUR + 1))
        until("the rows have expired", lambda: self.found("cafe OR tea") == ["b"])
        self.assertEqual(self.found("red", "titles"), [])
        self.command("verify")

    @needs_test_build
    def test_a_commit_that_fails_leaves_no_words(self) -> None:
        self.start(fail="before_commit=enospc@3")
        for i in range(4):
            self.send(note("a", "tea", f"w{i}"), note(f"n{i}", "wine"))
        self.assertEqual([self.found(f"w{i}") for i in range(4)], [[], [], [], ["a"]])
        self.command("verify")

    def test_an_update_of_other_columns_leaves_the_index_alone(self) -> None:
        self.start()
        self.send(note("a", "tea"))
        blocks = "select id || hex(block) from _leat_search_notes_fts_data"
        before = self.stored(blocks)
        self.send(note("a", "tea", at=START + 1))
        self.assertEqual(self.stored(blocks), before)

    def test_one_statement_changes_more_keys_than_are_kept_in_memory(self) -> None:
        self.start()
        self.send(note("a", "tea"), note("b", "tea"))
        self.send({"at": START, "sql": "delete from notes where slug = 'a'"},
                  {"at": START, "sql": """with n(i) as (select 1 union all select i + 1 from n
                   where i < 500) insert into notes (slug, title) select printf('%9000d', i), 'many'
                   from n"""})
        self.assertEqual([len(slug) for slug in self.found("many")], [9000] * 500)
        self.assertEqual(self.found("tea"), ["b"])

    def test_changes_are_applied_in_place(self) -> None:
        self.start(code(""))
        self.send(note("a", "tea", "red"), note("b", "red", "wine"))
        with self.server.connect() as c:
            self.assertEqual(c.delete_records("in", 0, -1), 0)
        said = self.deploy(code('search = "title"'))
        self.assertIn("in place", said)
        self.assertIn("table notes: index for search in title is new", said)
        self.assertEqual(self.found("red"), ["b"])
        self.assertIn("in place", self.deploy(code()))
        self.assertEqual(self.found("red"), ["a", "b"])
        self.deploy(code(where="where slug <> 'a'"), "--from-now")
        self.assertEqual(self.found("red OR wine", "titles"), ["red"])
        self.command("verify")
        self.assertEqual(self.stored("select value from _leat_meta where name = 'format'"), [2007])
        self.assertIn("in place", self.deploy(
            code("", where="where slug <> 'a'").replace(', search = "body"', "")))
        self.assertEqual(self.stored("select 1 from sqlite_schema where name glob '*search*'"), [])
        self.assertEqual(self.stored("select value from _leat_meta where name = 'format'"), [7])

    def test_an_unused_database_starts_over(self) -> None:
        self.start(code(head="version = 1"))
        self.deploy(code(head="version = 1").replace("body text", "body text not null"))
        self.send(note("a", "tea"))
        self.assertEqual(self.found("tea"), ["a"])

    def test_state_migration_and_a_restore(self) -> None:
        self.start(code(head="version = 1"))
        self.send(note("a", "tea", "red"))
        with self.server.connect() as c:
            self.assertEqual(c.delete_records("in", 0, -1), 0)
        self.deploy(code(head="version = 2, rebuild = { carry = true }"))
        self.server.wait_job("j", lambda job: job["version"] == 2)
        self.send(note("b", "wine", "red"))
        self.command("backup", f"{self.server.folder}/backup")
        self.server.terminate()
        self.server.data += "-restored"
        self.command("restore", f"{self.server.folder}/backup")
        self.server.start()
        self.send(note("c", "milk", "red"))
        self.assertEqual(self.found("red", version=2), ["a", "b", "c"])
        self.assertEqual(self.found("red", "titles", 2), ["milk", "tea", "wine"])
        self.command("verify")

    def test_reports_name_the_index_by_its_table(self) -> None:
        self.start()
        self.send(note("a", "tea"))
        report = json.dumps(json.loads(self.command("storage", "j", "--json")))
        self.assertIn('"kind": "search index", "name": "notes"', report)
        self.assertIn('"kind": "search index", "name": "titles"', report)
        self.assertNotIn("_leat_search", report)

    def test_verify_finds_each_kind_of_damage(self) -> None:
        self.start()
        self.send(note("a", "tea", "red"), note("b", "wine", "red"))
        self.server.terminate()
        path = Path(self.server.data, "jobs/j/1.db")
        with self.file(mode="rw") as db:
            db.execute("pragma wal_checkpoint(truncate)")
        intact, index = path.read_bytes(), "_leat_search_notes"
        for damage in (f"update {index}_fts set c0 = 'milk' where rowid = 1",
                       f"delete from {index}_keys where id = 1;"
                       f"delete from {index}_fts where rowid = 1",
                       f"insert into {index}_fts (c0) values ('milk')",
                       f"update {index}_fts set c0 = 'milk' where rowid = 1;"
                       f"update {index}_fts_content set c0 = 'tea' where id = 1"):
            with self.subTest(damage):
                path.write_bytes(intact)
                with self.file(mode="rw") as db:
                    db.executescript(damage)
                self.assertIn("notes", self.command("verify", code=1))

    @needs_test_build
    def test_control_an_index_that_misses_deletions_is_found(self) -> None:
        self.start(fail="search_misses_deletes")
        self.send(note("a", "tea"))
        self.send({"sql": "delete from notes", "at": START})
        self.assertIn("wrong search index", self.command("verify", code=1))


class Purge(unittest.TestCase):
    def erase(self, fail: str = "") -> tuple[Server, Any]:
        """Erases one of two people, whose names an index has in several segments."""
        text = erasure.job_code(history=False).replace(
            "name text ]]", 'name text ]] { search = { "email", "name" } }')
        server = Server(env={"LEAT_FAIL": fail})
        server.args.append(server.file("people.lua", text))
        self.enterContext(server)
        for who in "ann", "bob":
            erasure.register(server, who)
        erasure.forget(server, "ann")
        server.settled("people")
        return server, erasure.purge(server)

    def test_an_erased_word_is_in_no_file(self) -> None:
        server, report = self.erase()
        self.assertEqual(erasure.search(server.data, erasure.marker("ann")), [])
        self.assertEqual(report["kept"], [])
        self.assertIn("table _leat_search_contacts_fts_data",
                      erasure.places(server.data, erasure.marker("bob")))
        erasure.register(server, "eve")
        leat("verify", "--data", server.data)

    @needs_test_build
    def test_control_without_the_rebuild_the_word_stays(self) -> None:
        server, _ = self.erase("purge_keeps_words")
        self.assertIn("table _leat_search_contacts_fts_data",
                      erasure.places(server.data, erasure.marker("ann")))


if __name__ == "__main__":
    main()
