#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks a golden data directory with materialized views.

It has all three kinds of stages, exact sums, a nullable key, a view error, and changes of a new
view that were stored but not yet emitted when the server was killed.

    tests/golden/data/views.py LEAT NAME      writes NAME.tar.gz, with that test build

The number in NAME is the format of the job database.
"""
import os
import sqlite3
import sys
import tarfile
import tempfile
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders
from tests.support.server import Server

JOB = """job "market" { version = 1 }
from "sales" :into(table "sales" [[
  id integer primary key, stall text, price decimal(10,2), weight real, extra text ]])
from "stalls" :into(table "stalls" [[ id text primary key, hall text ]])
view "halls" [[
  select t.hall, sum(s.price) as total, sum(s.weight) as weight, max(s.id) as newest
  from sales s left join stalls t on t.id = s.stall group by t.hall
]] { materialized = true, key = "hall" }
view "dearest" [[
  select * from (select stall, id,
    row_number() over (partition by stall order by price desc) as place from sales)
  where place <= 1
]] { materialized = true, key = { "stall", "place" } }
view "sizes" [[ select id, extra ->> 'size' as size from sales ]]
  { materialized = true, key = "id" }
"""
ADDED = """view "prices" [[ select id, price from sales ]] { materialized = true, key = "id" }
  :changes():to "prices"
"""
SALES = [{"id": 1, "stall": "a", "price": "1.25", "weight": 1e16},
         {"id": 2, "stall": "a", "price": "2.50", "weight": 0.5, "extra": "{"},
         {"id": 3, "stall": "b", "price": "4.00", "weight": 2}]


def server(folder: str, job: str, env: dict[str, str] | None = None) -> Server:
    s = Server("--registry-listen", "none", data=f"{folder}/data", own_registry=False, env=env,
               settings="""return { topics = { sales = { retention = "forever" },
                   stalls = { retention = "forever" }, prices = { retention = "forever" } } }""")
    s.args.append(s.file("market.lua", job))
    return s


def rows(folder: str, sql: str) -> list[tuple[object, ...]]:
    with closing(sqlite3.connect(f"file:{folder}/data/jobs/market/1.db?mode=ro", uri=True)) as db:
        return db.execute(sql).fetchall()


def check_and_go_on(path: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(path) as tar:
            tar.extractall(folder)
        assert rows(folder, "select count(*) from _leat_view_changes") == [(len(SALES),)]
        with server(folder, JOB + ADDED) as s:
            assert rows(folder, "select view, key from _leat_view_errors") == [("sizes", "[2]")]
            s.produce("sales", {"id": 1, "price": "3.00", "weight": 0.25},
                      {"id": 2, "extra": '{"size": 7}'})
            s.produce("stalls", {"id": "b", "hall": "west"})
            s.settled("market")
            published = [(r["id"], float(r["price"])) for r in s.consume("prices")]
        assert published == [(1, 1.25), (2, 2.5), (3, 4), (1, 3)], published
        halls = rows(folder, "select hall, total, weight, newest from halls order by hall")
        assert halls == [("east", 550, 0.75, 2), ("west", 400, 2, 3)], halls
        assert rows(folder, "select stall, id from dearest order by 1") == [("a", 1), ("b", 3)]
        assert rows(folder, "select size from sizes where id = 2") == [(7,)]
        assert rows(folder, "select * from _leat_view_errors") == []


def make(name: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with server(folder, JOB) as s:
            s.produce("stalls", {"id": "a", "hall": "east"})
            s.produce("sales", *SALES)
            s.settled("market")
        killed = server(folder, JOB + ADDED, {"LEAT_FAIL": "before_begin=kill"})
        killed.launch()
        killed.process.wait(60)
        killed.close()
        folders.pack(folder, name)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(sys.argv[2])
