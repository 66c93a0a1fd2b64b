#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a cell of each type reads the same in every format, however it was fetched."""
import csv
import io
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

JOB = """
job "{name}" {{ version = 1, edition = 4, shards = "by key" }}
from "in" :into(table "t" [[
  id text primary key, i integer, r real, d decimal(10,2), at time, b bool, s text, x blob, j json
]], {{ id = "$key", i = "i", r = "r", d = "d", at = "at", b = "b", s = "s", x = "x", j = "j" }})
query "cells" {{ sql = "select * from t order by id", {merge} }}
query "own" {{ params = {{ spreadsheet = "text" }}, sql = "select :spreadsheet as x" }}
query "texts" {{ sql = "select id, cast(json_quote(s) as text) || ' ' as j from t order by id",
  json = {{ "j" }}, {merge} }}
"""
MERGE = 'merge = "select * from rows order by id"'

# The column, the value in the record, and the text of the cell.
CELLS = [
    ("i", "-9007199254740993", "-9007199254740993"),
    ("r", "0.1", "0.1"),
    ("r", "2", "2.0"),
    ("r", "1e300", "1e+300"),
    ("d", '"12.5"', "12.50"),
    ("at", '"2026-01-01T11:00:00Z"', "2026-01-01T11:00:00.000Z"),
    ("b", "false", "false"),
    ("s", r'"Z\u00fcrich, \"old\"\ntown"', 'Zürich, "old"\ntown'),
    ("s", r'"\"quoted\""', '"quoted"'),
    ("s", "null", ""),
    ("x", '"hi"', "aGk="),
    ("j", '"Bern"', "Bern"),
    ("j", r'"Z\u00fcrich"', "Zürich"),
    ("j", r'"a\\b \"c\""', 'a\\b "c"'),
    ("j", r'"\u003d1+1"', "=1+1"),
    ("j", "7", "7"),
    ("j", "1.10", "1.10"),
    ("j", "123456789012345678901234567890", "123456789012345678901234567890"),
    ("j", "true", "true"),
    ("j", r'{"a":[1.10,"\u00fc"]}', r'{"a":[1.10,"\u00fc"]}'),
]
FORMATS = [("--format", name) for name in "table json ndjson csv tsv markdown lines".split()]
FORMATS.append(("--spreadsheet",))
JOBS = "whole", "sharded"

server = Server("--topic", "in=2", "--shards", "sharded=2", settings="return { sql = true }")
WAYS = ("--data", server.data), ("--http", server.http), ("--http", server.http, "--all")


def setUpModule() -> None:
    server.args[:0] = [server.file("whole.lua", JOB.format(name="whole", merge="")),
                       server.file("sharded.lua", JOB.format(name="sharded", merge=MERGE))]
    server.start()
    records = "".join(f'{{"id":"k{i:02}","{column}":{value}}}\n'
                      for i, (column, value, _) in enumerate(CELLS))
    records += '{"id":"parked","i":"not a number"}\n'
    server.leat("produce", "in", "--key", "id", "--wait", "--data", server.data, stdin=records,
                code=None)


def tearDownModule() -> None:
    server.close()


def texts(table: str) -> list[str]:
    rows = csv.DictReader(io.StringIO(table))
    return [row[column] for row, (column, _, _) in zip(rows, CELLS, strict=True)]


class Transports(unittest.TestCase):
    maxDiff = None

    def test_csv_has_the_text_of_each_cell(self) -> None:
        for job in JOBS:
            tables = {
                "local": server.leat("query", job, "cells", "--csv").out,
                "shell": server.leat("query", job, "--csv", stdin="cells\n").out,
                "export": server.get(f"/q/{job}/cells.csv").body,
                "accept": server.get(f"/q/{job}/cells", {"Accept": "text/csv"}).body}
            for transport, table in tables.items():
                with self.subTest(job=job, transport=transport):
                    self.assertEqual(texts(table), [text for _, _, text in CELLS])

    def test_each_format_is_the_same_locally_and_over_http(self) -> None:
        for form in FORMATS:
            want = server.leat("query", "whole", "cells", *form).out
            for job in JOBS:
                for way in WAYS:
                    with self.subTest(form=form, job=job, way=way):
                        self.assertEqual(leat("query", job, "cells", *form, *way).out, want)

    def test_the_option_json_applies_only_to_json(self) -> None:
        want = list(csv.reader(io.StringIO(server.get("/q/whole/texts.csv").body)))
        self.assertEqual(want[9:11], [["k08", r'"\"quoted\"" '], ["k09", "null "]])
        for job in JOBS:
            for way in WAYS:
                with self.subTest(job=job, way=way):
                    table = leat("query", job, "texts", "--csv", *way).out
                    self.assertEqual(list(csv.reader(io.StringIO(table))), want)
                    rows = json.loads(leat("query", job, "texts", "--json", *way).out)
                    self.assertEqual([row["j"] for row in rows[8:10]], ['"quoted"', None])

    def test_text_among_blobs_is_not_decoded(self) -> None:
        for way in WAYS:
            table = leat("query", "whole", "select x'00ff' a union all select 'AP8='", *way).out
            self.assertEqual(table.split()[-1], "AP8=", way)

    def test_system_tables_read_the_same_over_http(self) -> None:
        sql = "select 5 as parked_at, parked_at as since, value from _leat_parked"
        want = server.leat("query", "whole", sql).out
        self.assertRegex(want, r' 5 +\d{4}-\d\d-\d\dT\S+ +\{"id"')
        for way in WAYS:
            self.assertEqual(leat("query", "whole", sql, *way).out, want, way)

    def test_a_spreadsheet_gets_no_formula(self) -> None:
        self.assertIn("'=1+1", texts(server.leat("query", "whole", "cells", "--spreadsheet").out))
        blob = server.leat("query", "whole", "select x'f80000' as x", "--spreadsheet").out
        self.assertEqual(blob.split()[1], "'+AAA")

    def test_the_routes_of_queries_give_what_spreadsheet_prints(self) -> None:
        want = server.leat("query", "whole", "cells", "--spreadsheet").out
        for job in JOBS:
            for path in "cells", "cells.csv":
                got = server.get(f"/q/{job}/{path}?spreadsheet=true")
                self.assertEqual((got.body, got.headers.get_content_type()), (want, "text/csv"))
            body = {"sql": "select * from t", "merge": "select * from rows order by id"}
            got = server.request("POST", f"/v1/jobs/{job}/sql?spreadsheet=1", body)
            self.assertEqual(got.body, want)
        many = "with recursive r(n) as (select 1 union all select n + 1 from r limit 40000) "
        for sql in (
                "select '' a, null b, ' x ' c, 1e999 d, 1234567890123456789 as \"=1\", x'f8' e",
                "select null as a union all select ''", "select id from t where 0",
                many + "select n, '=' || n as f from r"):
            got = server.request("POST", "/v1/jobs/whole/sql?spreadsheet=true",
                                 {"sql": sql, "rows": "all"})
            printed = server.leat("query", "whole", sql, "--spreadsheet", "--all").out
            self.assertTrue(got.body == printed, sql)

    def test_the_parameter_spreadsheet_is_checked_and_described(self) -> None:
        plain = server.get("/q/whole/cells.csv").body
        self.assertEqual(server.get("/q/whole/cells.csv?spreadsheet=false").body, plain)
        for target in "/q/whole/cells?spreadsheet=x", "/v1/topics?spreadsheet=x":
            self.assertIn("true or false", server.get(target).json["error"])
        self.assertEqual(server.get("/v1/live?spreadsheet=true").status, 400)
        self.assertEqual(server.get("/q/whole/own.csv?spreadsheet=%3D1").body, "x\n=1\n")
        for path, operations in server.get("/openapi.json").json["paths"].items():
            for operation in operations.values():
                content = operation["responses"].get("200", {}).get("content", {})
                names = [p["name"] for p in operation.get("parameters", [])]
                if "text/csv" in content or path.endswith("/sql"):
                    self.assertEqual(names.count("spreadsheet"), 1, path)

    def test_lists_and_downloads_protect_their_cells(self) -> None:
        server.leat("topics", "create", "sheet")
        server.produce("sheet", {"k": "=1+1"}, key="k")
        for options in "", "&download=csv":
            body = server.get(f"/v1/topics/sheet/records?spreadsheet=true{options}").body
            self.assertEqual(body[0], "\ufeff")
            self.assertEqual([r["key"] for r in csv.DictReader(io.StringIO(body[1:]))], ["'=1+1"])
        parked = server.get("/v1/parked?job=sharded&spreadsheet=true").body
        self.assertEqual([r["key"] for r in csv.DictReader(io.StringIO(parked[1:]))], ["parked"])


if __name__ == "__main__":
    main()
