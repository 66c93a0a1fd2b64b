#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests query results: types preserved through SQL, parameters, and output formats."""
import csv
import io
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.pty_command import on_terminal
from tests.support.server import Server, binary, main

JOB = """
job "shop" { version = 1 }
local sales = table "sales" [[
  id text primary key, zip text, qty integer, price decimal(10,2), weight real, at time, paid bool
]]
from "sales" { time = "at" } :into(sales, {
  id = "id", zip = "zip", qty = "qty", price = "price", weight = "weight", at = "$time",
  paid = "paid" })
view "totals" [[ select sum(qty * price) as total, max(at) as latest from sales ]]
query "totals" { sql = "select * from totals" }
query "since" { params = { since = "time", least = "decimal(10,2) = 0" },
  sql = "select id, :since as since from sales where at >= :since and price >= :least order by id" }
"""
ROWS = [
    {"id": "a", "zip": "0150", "qty": 2, "price": "12.50", "weight": 49.17083333333333,
     "at": "2026-01-01T11:00:00Z", "paid": True},
    {"id": "b", "zip": "1.10", "qty": 1, "price": "9.99", "at": "2026-01-02T12:00:00Z",
     "paid": False},
    {"id": "c", "zip": "5003", "qty": 3, "price": "0.01", "at": "2026-01-03T13:30:00Z"}]


server = Server("--topic", "sales=1")  # shared by all tests


def setUpModule() -> None:
    server.args.insert(0, server.file("job.lua", JOB))
    server.start()
    server.leat("query", "shop", "totals", "--min-position", server.produce("sales", *ROWS))


def tearDownModule() -> None:
    server.close()


class QueryCase(unittest.TestCase):
    def ask(self, sql: str, *args: str) -> list:
        return json.loads(server.leat("query", "shop", sql, "--json", *args).out)

    def lines(self, sql: str, *args: str) -> list[str]:
        return server.leat("query", "shop", sql, *args).out.splitlines()

    def refused(self, *args: str, code: int = 1) -> str:
        return server.leat("query", "shop", *args, code=code).err

    def on_terminal(self, sql: str, columns: int = 80, form: str = "") -> str:
        """Returns the output of the query on a terminal."""
        return on_terminal(binary(), "query", "shop", sql, "--data", server.data, *form.split(),
                           columns=columns)


class Types(QueryCase):
    def test_the_same_in_every_way_to_query(self) -> None:
        want = {"total": "35.02", "latest": "2026-01-03T13:30:00.000Z"}
        sql = "select sum(qty * price) as total, max(at) as latest from sales"
        self.assertEqual(self.ask("totals"), [want])
        self.assertEqual(self.ask(sql), [want])
        self.assertEqual(server.get("/q/shop/totals").json, [want])

    def test_parameters_get_their_types_from_context(self) -> None:
        for sql, value, ids in (("zip = :x", "0150", "a"), ("zip = :x", "1.10", "b"),
                                ("zip = :x", "5003", "c"), ("zip = :x", "150", ""),
                                ("qty = :x", "3", "c"), ("qty = :x", "03", "c"),
                                ("qty + 0 = :x", "03", "c"), ("lower(zip) = :x", "5003", "c"),
                                ("price = :x", "12.5", "a"), ("price < :x", "9.995", "bc"),
                                ("at > :x", "2026-01-02", "bc"), ("at > :x", "20260103", "c"),
                                ("at > :x", "1767400000000", "c"), ("paid = :x", "true", "a")):
            rows = self.ask(f"select id from sales where {sql} order by id", "-p", f"x={value}")
            self.assertEqual("".join(r["id"] for r in rows), ids, (sql, value))

    def test_times_of_parameters(self) -> None:
        for value, ids in (("20260102", "bc"), ("2026-01-03", "c"), ("0", "abc")):
            rows = self.ask("since", "-p", f"since={value}")
            self.assertEqual("".join(r["id"] for r in rows), ids, value)
            self.assertRegex(rows[0]["since"], r"^\d{4}-\d\d-\d\dT")
        for value in ("2026", "202601", "1767400000", "soon"):
            self.assertIn(f'parameter since expects time, not "{value}"',
                          self.refused("since", "-p", f"since={value}"))
        self.assertEqual(self.ask("since", "-p", "since=0", "-p", "least=12.5")[0]["id"], "a")

    def test_misspelt_names_are_reported(self) -> None:
        self.assertIn("no parameter sinse (did you mean 'since'?)",
                      self.refused("since", "-p", "sinse=0"))
        self.assertIn("no such table: sale (did you mean 'sales'?)",
                      self.refused("select * from sale"))
        self.assertIn("no such column: s.prize (did you mean 'price'?)",
                      self.refused("select s.prize from sales s"))

        self.assertIn("parameter since is given twice",
                      self.refused("since", "-p", "since=0", "-p", "since=1"))

    def test_a_job_alone_lists_what_there_is(self) -> None:
        out = server.leat("query", "shop").out
        self.assertIn("since [-p least=decimal(10,2)] -p since=time", out)
        self.assertIn("sales (id text, zip text, qty integer, price decimal(10,2)", out)
        self.assertIn("totals (total decimal(18,2), latest time)", out)


class Formats(QueryCase):
    def test_one_format_only(self) -> None:
        self.assertIn("--json and --csv cannot be combined",
                      server.leat("query", "shop", "totals", "--csv", "--json", code=2).err)
        self.assertIn("--csv and --plot", self.refused("totals", "--csv", "--plot", "x", code=2))

    def test_csv(self) -> None:
        self.assertEqual(self.lines("select * from sales where id = 'b'", "--csv"),
                         ["id,zip,qty,price,weight,at,paid",
                          "b,1.10,1,9.99,,2026-01-02T12:00:00.000Z,false"])
        self.assertEqual(self.lines("select id, at from sales where id = 'x'", "--csv"), ["id,at"])
        self.assertEqual(self.lines("select x'00ff' as b, -0.0 as z, 1e999 as i", "--csv"),
                         ["b,z,i", "AP8=,-0.0,inf"])

    def test_a_spreadsheet_keeps_strings(self) -> None:
        sql = ("select '=1+1' as f, '+47 22' as p, '@x' as a, '0150' as zip, '12345678901234567' "
               "as card, -5 as n, 'plain' as t, '2026-01-01' as day, price, at from sales limit 1")
        out = server.leat("query", "shop", sql, "--spreadsheet").out
        self.assertTrue(out.startswith("\ufeff"))
        self.assertEqual(list(csv.reader(io.StringIO(out[1:])))[1],
                         ["'=1+1", "'+47 22", "'@x", "'0150", "'12345678901234567", "-5", "plain",
                          "2026-01-01", "12.50", "2026-01-01 11:00:00"])
        taken = ["MARCH1", "5 mar", "Jan-26", "5%", "$5", "€ 5", "TRUE", "2:30 PM", "(5)", "12E4"]
        kept = ["March", "14B", "Storgata 5", "12 apples", "5 x"]
        sql = ", ".join(f"'{text}'" for text in taken + kept)
        out = server.leat("query", "shop", f"select {sql}, 1234567890123456789 as \"=1+1\"",
                          "--spreadsheet").out
        names, row = csv.reader(io.StringIO(out[1:]))
        self.assertEqual(row, ["'" + text for text in taken] + kept + ["'1234567890123456789"])
        self.assertEqual(names[-1], "'=1+1")

    def test_json(self) -> None:
        out = server.leat("query", "shop", "select 1 as a, 2 as a, 9007199254740993 as big, "
                               "'a' || char(0) || 'b' as nul", "--json").out
        self.assertEqual(out, '[{"a_1":1,"a":2,"big":9007199254740993,"nul":"a\\u0000b"}]\n')
        out = server.leat("query", "shop", "select 1 a, 2 a, 3 a, 4 a_1", "--json").out
        self.assertEqual(out, '[{"a_2":1,"a_3":2,"a":3,"a_1":4}]\n')
        self.assertIn("column i: JSON cannot represent a number that is not finite",
                      server.leat("query", "shop", "select 1e999 as i", "--json", code=1).err)

    def test_a_table_distinguishes_empty_from_null(self) -> None:
        sql = "select '' as e, null as n, x'00ff' as b, 'a' || char(0) || char(155) as c"
        self.assertEqual(self.lines(sql)[1].split(), ["null", "x'00ff'", "a\\u0000\\u009b"])

    def test_a_parameter_beside_json_is_a_string_or_a_number(self) -> None:
        doc = """'{"zip":"%s","n":%s}'"""
        for value in ("5003", "0150", "1.5"):
            json_text = doc % (value, value.lstrip("0"))
            sql = (f"select {json_text} ->> 'zip' = :z as a, :z = {json_text} ->> 'zip' as b, "
                   f"{json_text} ->> 'zip' in ('x', :z) as c, {json_text} ->> 'zip' <> :z as d, "
                   f"json_extract({json_text}, '$.n') = :z as e")
            row = self.ask(sql, "-p", f"z={value}")[0]
            self.assertEqual((row["a"], row["b"], row["c"], row["d"]), (1, 1, 1, 0), value)
            self.assertEqual(row["e"], int(not value.startswith("0")))

    def test_own_tables_are_readable(self) -> None:
        at = server.produce("sales", {"id": "p", "at": "soon"})
        server.leat("query", "shop", "totals", "--min-position", at)
        sql = "select value, parked_at from _leat_parked"
        self.assertRegex(self.lines(sql)[1], r'^ {"id": "p", "at": "soon"}  20..-..-..T.*Z$')
        self.assertIsInstance(self.ask(sql)[0]["parked_at"], int)

    def test_what_is_not_allowed_is_reported(self) -> None:
        for sql, told in (("delete from sales", "queries are read-only: use select or with"),
                          ("pragma table_info(sales)", "`leat query JOB` lists tables"),
                          ("select zeroblob(qty) from sales", "cost is bounded"),
                          ("select now()", "datetime('now')")):
            self.assertIn(told, self.refused(sql))

    def test_parameters_that_would_be_misread_are_refused(self) -> None:
        for condition, value, told in [
                ("at >= :v", "46200.5", "A spreadsheet date?"),
                ("at >= :v", "1767225600.5", "Seconds?"),
                ("qty = :v", "1,200", "'1,200' is not a number"),
                ("qty in (7, :v)", "1 200", "'1 200' is not a number"),
                ("weight <> :v", "1.200,5", "'1.200,5' is not a number"),
                ("date(at, :v) > '2026'", "-1 week", "'-1 week' is not a date modifier"),
                ("at > date('now', '-' || :v || ' weeks')", "2",
                 "'-2 weeks' is not a date modifier"),
                ("strftime(:v, at) = '2026'", "YYYY", "'YYYY' is not a strftime format"),
                ("at > date(:v)", "today", "'today' is not a date")]:
            sql = f"select id from sales where {condition}"
            self.assertIn(told, self.refused(sql, "-p", f"v={value}"))

    def test_checked_parameters_pass_when_they_are_right(self) -> None:
        for condition, value in [
                ("at >= :v", "1767447000000.0"),
                ("qty = :v or id = :v", "c"),
                ("date(at, :v) = '2026-01-02'", "-1 day"),
                ("date(at, :v) = '2026-01-04'", "Pacific/Kiritimati"),
                ("date(at, :v, 'Pacific/Kiritimati') = '2026-01-03'", "-1 day"),
                ("strftime(:v, at) = '03'", "%d"),
                ("at > coalesce(date(:v), '2026-01-03')", "")]:
            sql = f"select id from sales where {condition}"
            self.assertEqual(self.ask(sql, "-p", f"v={value}"), [{"id": "c"}], condition)

    def test_a_table_fits_the_terminal(self) -> None:
        sql = "select id || zip || id || zip || id || zip as long, * from sales"
        seen = self.on_terminal(sql, 60).replace("\r", "").splitlines()
        self.assertLessEqual(max(map(len, seen)), 60)
        self.assertIn("more columns not shown: ", seen[-1])
        self.assertIn("49.1708 ", self.on_terminal("select weight, 1 from sales", 60))
        self.assertIn("49.17083333333333", "".join(self.lines("select weight from sales")))

    def test_no_control_character_reaches_the_terminal(self) -> None:
        for form in ("", "--json", "--csv"):
            seen = self.on_terminal("select char(155) || '2J' as x", form=form)
            self.assertNotIn("\u009b", seen)

    def test_a_plot_has_the_oldest_value_on_the_left(self) -> None:
        lines = self.lines("select at, price from sales order by at desc", "--plot", "price")
        self.assertIn("12.50 ┤─", lines[0])
        self.assertRegex(lines[-1], r"2026-01-01T11:00 +2026-01-03T13:30")
        self.assertIn("id has no numbers",
                      self.refused("select id from sales", "--plot", "id", code=2))


if __name__ == "__main__":
    main()
