#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that the position of a column does not matter to a change, and that a new topic or a new
column of a Debezium copy needs no intervention."""
import contextlib
import json
import sqlite3
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.jobs.rebuild_switchover import COPY, T0, Case
from tests.support.raw_kafka import batch
from tests.support.server import main, until

ROWS = 'local rows = table "rows" [[ %s ]] %s\nlocal src = from "in"\nsrc :into(rows)\n%s'
FIRST = "i integer primary key, k text, t integer"
REORDERED = "t integer, i integer primary key, k text"
WIDER = "t integer, note text not null default 'x', i integer primary key, k text"


class Tables(Case):
    def sql(self, text: str, version: int = 1) -> list[Any]:
        with contextlib.closing(sqlite3.connect(f"file:{self.db(version)}?mode=ro", uri=True)) as c:
            return c.execute(text).fetchall()

    def change(self, body: str) -> None:
        self.save(1, body, "edition = 4")
        self.run_leat("reload", "j")

    def values(self, topic: str) -> list[Any]:
        with self.server.connect() as c:
            return [json.loads(r.value) for r in c.records(topic, 0)]


class Positions(Tables):
    def test_sql_that_may_write_by_position_needs_a_new_version(self) -> None:
        writer = ('src :map(function(v, ctx) ctx.db:sql("insert into rows values (?, ?, ?)",'
                  ' v.i + 100, 1, 2) return v end) :to "out"')
        self.start(ROWS % (FIRST, "", writer), "edition = 4")
        self.send(1)
        self.save(1, ROWS % (REORDERED, "", writer), "edition = 4")
        self.assertIn("by position", str(self.run_leat("reload", "j", code=1)))

    def test_rows_indexes_histories_and_views_are_kept(self) -> None:
        options = '{ history = "1000d", index = { "k" } }'
        views = ('view "plain" "select * from rows"\n'
                 'view "sums" "select k, sum(i) as n from rows group by k"'
                 ' { materialized = true, key = "k" }\n'
                 'view "whole" "select * from rows" { materialized = true, key = "i" }')
        self.start(ROWS % (FIRST, options, views), "edition = 4")
        self.send(1, 2)
        self.change(ROWS % (REORDERED, options, views))
        self.send(3)
        for name in ("rows", "plain", "whole"):
            self.assertEqual(self.sql(f"select t, i, k from {name} order by i"),
                             [(T0, i, "a") for i in (1, 2, 3)])
        self.change(ROWS % (WIDER, options, views))
        self.send(4)
        self.restart()
        self.send(5)
        want = [(T0, "x", i, "a") for i in range(1, 6)]
        self.assertEqual(self.sql("select * from rows"), want)
        for name in ("plain", "whole", "rows__history"):
            self.assertEqual(self.sql(f"select t, note, i, k from {name} order by i"), want)
        self.assertEqual(self.sql("select k, n from sums"), [("a", 15)])
        self.assertEqual(self.sql("select count(*) from pragma_index_list('rows')"
                                  " where name glob '_leat_index*'"), [(1,)])
        self.assertEqual(self.sql("pragma integrity_check"), [("ok",)])

    def test_a_parent_keeps_its_children(self) -> None:
        job = '''local p = table "p" [[ %s ]]
            local c = table "c" [[ i integer primary key,
                                   p integer references p on delete cascade ]]
            from "in" :process { on = function(v, ctx)
              if v.i < 0 then ctx.db.p:delete(-v.i) return end
              ctx.db.p:insert { i = v.i }
              ctx.db.c:insert { i = v.i, p = 1 }
            end }'''
        self.start(job % "id integer primary key, i integer", "edition = 4")
        self.send(1, 2, -2)
        self.change(job % "i integer, k text, id integer primary key")
        self.send(3)
        self.assertEqual(self.sql("select * from p"), [(1, None, 1), (3, None, 2)])
        self.assertEqual(self.sql("select i from c"), [(1,), (2,), (3,)])
        self.send(-1)
        self.assertEqual(self.sql("select i from c"), [])

    def test_a_changelog_is_sent_again_only_for_a_new_column(self) -> None:
        out = 'rows :changelog() :to "out"'
        self.start(ROWS % (FIRST, "", out), "edition = 4")
        self.send(1)
        self.change(ROWS % (REORDERED, "", out))
        self.send(2)
        self.expect([1, 2])
        self.change(ROWS % (WIDER, "", out))
        self.send(3)
        self.expect([1, 2, 1, 2, 3])
        self.assertEqual(self.values("out")[-1], {"t": T0, "note": "x", "i": 3, "k": "a"})

    def test_an_aggregate_keeps_its_state_in_a_reordered_table(self) -> None:
        job = 'from "in" :by "k" :aggregate { %s } :into(table "totals" [[ %s ]])'
        self.start(job % ('n = count(), s = sum "i"', "k text primary key, n integer, s integer"))
        self.send(3, 4)
        self.change(job % ('s = sum "i", n = count()', "s integer, n integer, k text primary key"))
        self.send(5)
        self.assertEqual(self.sql("select k, n, s from totals"), [("a", 3, 12)])

    def test_carry_copies_a_reordered_table(self) -> None:
        self.start(ROWS % (FIRST, "", ""))
        self.send(1, 2)
        with contextlib.closing(sqlite3.connect(self.db(1))) as c:  # no input gives this row
            self.server.kill()
            c.execute("update rows set k = 'kept' where i = 1")
            c.commit()
        self.server.start()
        self.save(2, ROWS % (REORDERED, "", ""), "rebuild = { carry = true }")
        self.run_leat("switch", "j")
        self.assertEqual(self.sql("select * from rows", 2), [(T0, 1, "kept"), (T0, 2, "a")])


class NewTopics(Tables):
    def test_a_topic_of_the_new_version_is_no_difference(self) -> None:
        both = 'local s = from "in"\ns :select { "i" } :to "out"\ns :where "i > %d" :to "more"'
        self.start(COPY, "edition = 4")
        self.send(1, 2)
        self.save(2, both % 0, "edition = 4")
        self.assertEqual(self.switch()["outputs"], 2)
        self.send(3)
        self.expect([3], "more")
        self.save(3, both % 5, "edition = 4")  # now the running version writes it too
        self.assertEqual(self.switch(code=4)["only_old"], 1)


class DebeziumCopies(Tables):
    JOB = ('local copy = table "copy" [[ %s ]] { history = "1000d" }\n'
           'from "in" { format = "debezium" } :where "id < 9" :into(copy)\n'
           'copy :changelog() :to "out"')

    def create(self, **row: Any) -> None:
        key, value = json.dumps({"id": row["id"]}), json.dumps({"op": "c", "after": row})
        with self.server.connect() as c:
            self.assertEqual(c.produce("in", 0, batch([(key.encode(), value.encode())]))[0], 0)
        self.server.settled("j")

    def test_a_new_column_gets_the_stored_values(self) -> None:
        self.start(self.JOB % "id integer primary key", "edition = 4")
        self.create(id=1, town="Oslo", price="12.50", born=19000, doc={"a": 1},
                    seen="2026-01-01T00:00:00Z")
        self.create(id=2, town=None, price="3.00", born=19001)
        self.create(id=9, town="Rome")
        self.change(self.JOB % "town text default 'none', id integer primary key, "
                               "price decimal(9,2), born time, doc json, seen time")
        want = [(1, "Oslo", 1250, None, '{"a": 1}'), (2, None, 300, None, None)]
        # The unit of `born` is not known. The history has an empty version of the filtered row.
        for name in ("copy", "copy__history where valid_to > valid_from"):
            self.assertEqual(self.sql(f"select id, town, price, born, doc from {name}"), want)
        self.assertEqual(self.sql("select seen from copy"), [(1767225600000,), (None,)])
        until(lambda: f"a correction in {self.values('out')}",
              lambda: any(v.get("town") == "Oslo" for v in self.values("out")))


if __name__ == "__main__":
    main()
