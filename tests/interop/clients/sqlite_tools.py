#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Datasette, SQLAlchemy and DuckDB list and read all tables of a running job, through current.db.

Python's sqlite3 is the oracle. Their programs in docs/jobs/applications.md run as printed.
"""

import contextlib
import io
import json
import re
import sqlite3
import subprocess
import sys
import unittest
import urllib.request
import warnings
from pathlib import Path
from typing import Any
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

import duckdb
import duckdb_extension_sqlite_scanner
import sqlalchemy as sa

from tests.support.server import ROOT, Server, free_port, leat, main, until

SCANNER, = Path(duckdb_extension_sqlite_scanner.__file__).parent.glob("**/*.duckdb_extension")
GUIDE = (ROOT / "docs/jobs/applications.md").read_text().split("\n## SQLite tools\n")[1]
SHOP = """job "shop" { edition = 5 }
local sales = from "sales" { time = "at", schema = schema "sale" {
    id = "integer", shop = "text?", title = "text", price = "decimal(10,2)", at = "time" } }
sales :into(table "sales" [[ id integer primary key, shop text, title text, price decimal(10,2),
                             cost decimal(30,2), at time, exact time(6), paid bool, kg real,
                             note any ]] { history = "30d", search = { "title" } })
sales :by "title" :aggregate { n = count(), top = max "id", total = sum "price", last = max "at" }
      :into "titles"
sales :by "title" :window { size = "1h" } :aggregate { n = count() } :final() :to "hours"
view "shops" [[ select shop, count(*) as n, sum(kg) as kg, sum(price) as total, max(title) as title,
                       count(distinct note) as notes from sales group by shop ]]
             { materialized = true, key = "shop", search = { "title" } }
view "dear" [[ select id, price from sales where price > 10 order by id limit 5 ]]
"""
SALE = {"id": 1, "shop": "007", "title": "rye", "price": "12.50", "cost": "-1.25", "paid": True,
        "at": "2026-03-05T10:00:00Z", "exact": "2026-03-05T10:00:00.000001Z", "kg": 2, "note": "1"}


def blocks(language: str, text: str) -> list[str]:
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```", text)


def connect_duckdb(connect: Any = duckdb.connect) -> Any:
    db = connect(config={"autoinstall_known_extensions": False, "threads": 1})
    db.load_extension(str(SCANNER))
    return db


def ordered(rows: Any) -> list[str]:
    return sorted(repr(tuple(row)) for row in rows)


class Job(Server):
    def __init__(self, name: str, code: str, *topics: str) -> None:
        super().__init__(*(f"--topic={topic}=1" for topic in topics))
        self.name, self.code = name, Path(self.file("job.lua", code))
        self.args.append(str(self.code))
        self.current = Path(self.data, "jobs", name, "current.db")
        self.uri = f"file:{self.current}?mode=ro"

    def sql(self, text: str) -> list[Any]:
        with contextlib.closing(sqlite3.connect(self.uri, uri=True)) as db:
            return db.execute(text).fetchall()

    def send(self, topic: str, text: str, *options: str) -> None:
        leat("produce", topic, "--wait", "--data", self.data, *options, stdin=text)
        self.settled(self.name)

    def duckdb(self) -> Any:
        db = connect_duckdb()
        db.execute(f"attach '{self.current}' as job (type sqlite, read_only); use job")
        return db


class Tools(unittest.TestCase):
    """System tables may change between two reads, so only the job's own are compared."""

    def check_all(self, job: Job, *own: str) -> None:
        until("the outbox is empty", lambda: not job.sql("select 1 from _leat_outbox"))
        names = [name for name, in job.sql("select name from sqlite_schema where type in"
                                           " ('table', 'view') and name not glob 'sqlite_*'")]
        self.assertCountEqual([name for name in names if not name.startswith("_leat")], own)
        rows = {name: job.sql(f'select * from "{name}"') for name in own}
        self.assertTrue(all(rows.values()), rows)
        for check in self.check_sqlalchemy, self.check_duckdb, self.check_datasette:
            with self.subTest(check.__name__, version=job.current.resolve().name):
                check(job, names, rows)

    def check_sqlalchemy(self, job: Job, names: list[str], rows: dict[str, Any]) -> None:
        engine = sa.create_engine(f"sqlite:///{job.uri}&uri=true", poolclass=sa.NullPool)
        tables = sa.MetaData()
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", "Skipped unsupported reflection of expression")
            tables.reflect(engine, views=True)
        self.assertCountEqual(tables.tables, names)
        with engine.connect() as db:
            for name, table in tables.tables.items():
                read = db.execute(sa.select(table)).all()
                self.assertEqual(ordered(read), ordered(rows.get(name, read)), name)

    def check_duckdb(self, job: Job, names: list[str], rows: dict[str, Any]) -> None:
        with job.duckdb() as db:
            listed = {name for name, in db.execute("show tables").fetchall()}
            self.assertCountEqual(listed - {"sqlite_sequence"}, names)
            for name in names:
                read = db.execute(f'select * from "{name}"').fetchall()
                if name in rows:  # a value without a type arrives as SQLite's bytes for it
                    types = job.sql(f"select name, type from pragma_table_info('{name}')")
                    columns = (f'"{c}"' if type else f'cast("{c}" as blob)' for c, type in types)
                    stored = job.sql(f'select {", ".join(columns)} from "{name}"')
                    self.assertEqual(ordered(read), ordered(stored))

    def check_datasette(self, job: Job, names: list[str], rows: dict[str, Any]) -> None:
        port = free_port()

        def get(path: str) -> bytes:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/current{path}") as response:
                return bytes(response.read())

        def answers() -> bool:
            self.assertIsNone(server.poll())
            with contextlib.suppress(OSError):
                return bool(get(""))
            return False

        command = [sys.executable, "-m", "datasette", str(job.current), "--port", str(port),
                   "--setting", "sql_time_limit_ms", "600000"]
        quiet = subprocess.DEVNULL
        with subprocess.Popen(command, stdout=quiet, stderr=quiet) as server:
            try:
                until("Datasette answers", answers)
                listing = json.loads(get(".json"))
                listed = {table["name"] for table in listing["tables"] + listing["views"]}
                self.assertCountEqual(listed - {"sqlite_sequence"}, names)
                for name in names:
                    page = json.loads(get(f"/{name}.json?_size=max&_nofacet=1&_nosuggest=1"))
                    if name in rows:  # hidden columns come last, and JSON has no blobs
                        n = sum(not column.startswith("_leat") for column in page["columns"])
                        self.assertEqual(ordered(row[:n] for row in page["rows"]),
                                         ordered(row[:n] for row in rows[name]))
                        self.assertIn(name.encode(), get(f"/{name}"))
            finally:
                server.kill()

    def test_the_job_of_the_readme_before_and_after_a_deployment(self) -> None:
        code, = blocks("lua", (ROOT / "README.md").read_text())
        job = self.enterContext(Job("weather", code, "readings", "hot_days"))
        readings = (ROOT / "examples/weather/readings.csv").read_text().splitlines(keepends=True)
        job.send("readings", "", job.file("some.csv", "".join(readings[:400])), "--key", "station")
        self.check_all(job, "daily")

        first, days = job.current.resolve(), len(job.sql("select * from daily"))
        job.code.write_text(code.replace(':by "station"', ':where "temp > 46" :by "station"'))
        leat("reload", "weather", "--data", job.data)
        self.assertNotEqual(job.current.resolve(), first)
        self.assertLess(len(job.sql("select * from daily")), days)
        self.check_all(job, "daily")

    def test_views_history_search_decimals_and_times(self) -> None:
        job = self.enterContext(Job("shop", SHOP, "sales", "hours"))
        sales = SALE, SALE | {"id": 2, "shop": None, "note": 1}, SALE | {"id": 3, "note": 1.5}
        job.send("sales", "".join(json.dumps(sale) + "\n" for sale in sales), "--key", "title")
        self.check_all(job, "sales", "sales__history", "titles", "shops", "dear")
        with job.duckdb() as db:
            self.assertEqual(db.sql("select title, n, top, last from titles").fetchall(),
                             [("rye", 3, 3, 1772704800000)])
            self.assertEqual(db.sql("select kg from shops where shop = '007'").fetchall(), [(4.0,)])
            shown = db.sql("""select (price * 0.01)::text,
                split_part(cost, ':', 2)::decimal(38,2)::text, epoch_ms("at")::text,
                make_timestamp(exact)::text, paid::boolean from sales""")
            self.assertEqual(shown.fetchall()[0], ("12.50", "-1.25", "2026-03-05 10:00:00",
                                                   "2026-03-05 10:00:00.000001", True))

    def test_duckdb_lists_the_tables_of_an_earlier_edition(self) -> None:
        code = SHOP.replace("edition = 5", "edition = 4")
        job = self.enterContext(Job("shop", code, "sales", "hours"))
        job.terminate()
        with contextlib.closing(sqlite3.connect(job.current)) as file:  # as release 0.3.0 has it
            file.executescript("drop view _leat_outbox; create view _leat_outbox as select"
                               " (select 1 union all select seq from _leat_batches) as id"
                               " from _leat_batches, json_each(places)")
        with job.start().duckdb() as db:
            self.assertIn(("titles",), db.execute("show tables").fetchall())

    def test_the_programs_of_the_guide(self) -> None:
        job = self.enterContext(Job("shop", *blocks("lua", GUIDE), "sales"))
        job.send("sales", *re.findall(r"echo '(.*)' \|", GUIDE))
        with (contextlib.chdir(job.folder), contextlib.redirect_stdout(io.StringIO()) as printed,
              mock.patch("duckdb.connect", connect_duckdb)):
            for program in blocks("python", GUIDE):
                exec(program, {})
        self.assertEqual(printed.getvalue().splitlines(), [
            "[('007', 1, 1)]", "[('007', Decimal('12.50'), datetime.datetime(2026, 3, 5, 10, 0))]",
            "[('007', 1, 1)]"])


if __name__ == "__main__":
    main()
