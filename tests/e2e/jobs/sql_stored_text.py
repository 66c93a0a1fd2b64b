#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests SQL over dates and decimals that are stored as strings, and views in other programs."""
import json
import shutil
import sqlite3
import sys
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

JOB = """
job "j" { edition = 4 }
local input = from "in"
input :into(table "t" [[
  id integer primary key, at time, day text, shift text, amount decimal(30,2) ]])
input :by "id" :aggregate { total = sum "dec(price)" } :into "sums"
local function stored(name, sql) view(name, sql, { materialized = true }) end
stored("dates", "select id, date(day) as d from t")
stored("shifted", "select id, date(at, shift) as d from t")
stored("local_dates", "select id, strftime('%d', day, 'Asia/Tokyo') as d from t")
view "doubled" "select id, amount * 2 as twice, lower(shift) as shift from t"
view "summed" "select sum(twice) as total from doubled -- all rows"
view "large" "select id from t where amount > 10"
"""
AT = "2026-03-05T10:00:00Z"
RECORDS = [
    {"id": 1, "at": AT, "day": "2026-03-05", "shift": "+1 day", "price": "9.5", "amount": "12.5"},
    {"id": 2, "at": AT, "day": "2026-03-05T00:00Z", "shift": "localtime", "price": "9.50"},
    {"id": 3, "at": AT, "day": "NOW", "price": "10"},
]


class StoredText(unittest.TestCase):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = Server("--topic", "in=1")
        cls.addClassCleanup(cls.server.close)
        cls.server.args.insert(0, cls.server.file("job.lua", JOB))
        cls.server.start()
        position = cls.server.produce("in", *RECORDS)
        cls.server.leat("query", "j", "select 1", "--min-position", position, "--wait", "60s")

    def cells(self, sql: str) -> list:
        rows = json.loads(self.server.leat("query", "j", sql, "--json").out)
        return [cell for row in rows for cell in row.values()]

    def remarks(self, sql: str) -> str:
        return self.server.leat("query", "j", sql).err

    def check(self, text: str) -> str:
        done = leat("check", self.server.file("other.lua", JOB + text))
        return " ".join((done.out + done.err).split())

    def test_a_materialized_view_does_not_read_the_clock(self) -> None:
        self.assertEqual(self.cells("select id from dates order by id"), [1, 2])
        self.assertEqual(self.cells("select d from local_dates"), ["05", "05"])
        self.assertEqual(self.cells("select * from shifted order by id"),
                         [1, "2026-03-06", 3, None])
        self.assertEqual(
            self.cells("select view from _leat_view_errors"
                       " where message like '%not deterministic%' order by view"),
            ["dates", "local_dates", "shifted"])
        self.assertEqual(self.cells("select count(date(day)) from t"), [3])

    def test_arithmetic_on_a_date_string_gets_a_warning(self) -> None:
        warning = "uses only its year"
        for result in ("date(at) - date(day)", "day - current_date", "date(at) + 1",
                       "max(time(at)) - min(time(at))", "avg(date(at))"):
            self.assertIn(warning, self.remarks(f"select {result} from t"), result)
        for result in ("julianday(date(at)) - julianday(day)", "strftime('%Y', at) - 1",
                       "strftime('%s', at) - 1", "at - date(at)"):
            self.assertNotIn(warning, self.remarks(f"select {result} from t"), result)
        for form in 'query "q" { sql = "%s" }', 'view "v" "%s"', 'stored("v", "%s")':
            self.assertIn(warning, self.check(form % "select id, date(at) - day as n from t"))

    def test_a_date_equals_a_text_column_of_its_row_in_any_format(self) -> None:
        """In a text column or a parameter, a date such as 12/31/2030 is an error, and text that is
        no date is compared as a string."""
        for condition, ids in (("date(at) = day", [1, 2]), ("t.day <> date(t.at)", [3]),
                               ("date(at) in (trim(day), shift)", [1, 2]),
                               ("date(day) is day", [1])):
            self.assertEqual(self.cells(f"select id from t where {condition} order by id"), ids)
        self.assertEqual(
            self.cells("select id from (select *, date(at) as d from t) where d = day order by 1"),
            [1, 2])

    def test_a_date_that_does_not_begin_with_its_year_is_refused(self) -> None:
        sql = "select id from t where id = 1 and date(at) < id || '%s'"
        for rest in "2/31/2030", ".3.2030 10:00":
            done = self.server.leat("query", "j", sql % rest, code=None)
            self.assertNotEqual(done.code, 0)
            self.assertIn("does not begin with its year", done.err)
        self.assertEqual(self.cells(sql % ".2.3"), [])

    def test_a_join_of_a_date_and_a_text_column_gets_a_warning(self) -> None:
        """The join compares strings, so that it can use an index on the text column. A cast of that
        column to `date` accepts any format, but uses no index."""
        warning = "day is compared with a date as a string"
        join = "select a.id from t a join t b on "
        for sql in (join + "date(a.at) = b.day", join + "b.day is date(a.at)",
                    "select id from t where date(at) in (select day from t)",
                    "select id from t where day in (select date(at) from t)",
                    "select id from t join (select date(at) as day from t) using (day)"):
            self.assertIn(warning, self.remarks(sql), sql)
        for sql in (join + "cast(date(a.at) as text) = b.day", join + "date(a.at) = b.at",
                    join + "date(a.at) = date(b.day)", join + "date(a.at) < b.day",
                    "select a.id from t a join dates b on date(a.at) = b.d",
                    "select id from t where date(at) = day or date(day) = day"):
            self.assertNotIn("with a date", self.remarks(sql), sql)
        for form in 'query "q" { sql = "%s" }', 'view "v" "%s"', 'stored("v", "%s")':
            self.assertIn(warning, self.check(form % (join + "date(a.at) = b.day")))

    def test_any_other_comparison_of_a_date_as_a_string_gets_a_warning(self) -> None:
        for condition in ("a.day = date('now')", "a.day = current_date", "date(a.at) = trim(b.day)",
                          "coalesce(date(a.at), date(a.day)) = b.day", "date(a.at) > b.id",
                          "coalesce(date(a.at), a.day) < b.day", "nullif(date(a.at), a.day)",
                          "date(a.day, 'start of month') = a.day", "max(date(a.at), a.day)",
                          "ifnull(datetime(a.at), null) = b.day",
                          "exists (select a.day intersect select date(a.at))"):
            self.assertIn("with a date as a string",
                          self.remarks(f"select 1 from t a, t b where {condition}"), condition)
        self.assertIn("loses its time zone",
                      self.remarks("select at > coalesce(date(at, 'Asia/Tokyo'), day) from t"))

    def test_a_date_in_another_format_gets_a_warning_unless_both_sides_have_it(self) -> None:
        for condition in ("date(at) || ' 23:59:59' > day", "time(at) > '9:00'",
                          "time(at) = '10:00'", "time(at) between '09:00' and '10:00'",
                          "strftime('%H', at) > '9'", "strftime('%Y-%m', at) >= '2026-03-01'",
                          "strftime('%d.%m.%Y', at) > '31.01.2026'", "current_time > 9",
                          "strftime('%Y-%m', at) = date(day)", "max(time(at), '9:00')",
                          "coalesce(time(at), shift) > '09:00:00'",
                          "'5' in (select strftime('%d', at))"):
            self.assertIn("as a string", self.remarks(f"select {condition} from t"), condition)
        for condition in ("time(at) > '09:00:00'", "time(at) >= '09:00' and time(at) < '17:00'",
                          "strftime('%H', at) > 9", "strftime('%Y-%m', at) in ('2026-03', '')",
                          "strftime('%d.%m.', at) = '05.03.'", "time(at) > time(day)",
                          "date(at) >= strftime('%Y-%m-01', day)", "date(at) || ' 23:59' > at",
                          "date(at) || ' 23:59:59' > datetime(day)",
                          "coalesce(time(at), '00:00:00') > '09:00:00'",
                          "cast(time(at) as text) > shift"):
            sql = f"select id from t where id = 1 and {condition}"
            self.assertEqual(self.cells(sql), [1], sql)
            self.assertNotIn("as a string", self.remarks(sql), sql)
        local = "select at > date(at, 'Asia/Tokyo') || ' 12:00%s' from t"
        self.assertIn("loses its time zone", self.remarks(local % ""))
        self.assertNotIn("loses its time zone", self.remarks(local % " Asia/Tokyo"))

    def test_a_parameter_is_taken_to_have_the_format_of_strftime(self) -> None:
        query = """query "q" { params = { month = "text" },
            sql = "select :month as m from t where strftime('%%Y-%%m', at) = %s" }"""
        self.assertIn("as a string", self.check(query % "day"))
        self.assertNotIn("as a string", self.check(query % ":month"))
        for number in "integer", "real":
            self.assertIn("as a string", self.check(query.replace("text", number) % ":month"))
        joined = query % "'2026-' || :month"
        self.assertNotIn("as a string", self.check(joined))
        self.assertIn("as a string", self.check(joined.replace("text", "integer")))

    def test_a_date_that_a_string_function_has_reshaped(self) -> None:
        for condition in ("substr(datetime(at), 1, 16) >= '2026-03-05T09:00'",
                          "substr(at, 1, 16) >= '2026-03-05 11:00'", "substr(at, id) = '2026'",
                          "replace(date(at), '-', '/') < '2026-12-31'",
                          "printf('%s', datetime(at)) >= '2026-03-05T09:00'",
                          "at || '' >= '2026-03-05 11:00'", "'' || at >= '2026-03-05 11:00'",
                          "printf('%s', at) >= '2026-03-05 11:00'",
                          "upper(datetime(at)) >= '2026-03-05T09:00'",
                          "lower(substr(at, 1, 16)) < '2026-03-05T11:00'",
                          "trim(datetime(at)) >= '2026-03-05T09:00'"):
            self.assertIn("as a string", self.remarks(f"select {condition} from t"), condition)
        for condition in ("substr(date(at), 1, 7) = '2026-03'", "substr(at, 12, 2) = '10'",
                          "substr(at, 1, 10) = date(day)", "substr(day, 1, 4) = '2026'",
                          "substr(datetime(at), 12) > '09:00:00'", "substr(date(at), -2) = '05'",
                          "substr(date(at), 0, 8) = '2026-03'", "upper(date(at)) = '2026-03-05'",
                          "replace(date(at), '-', '') = '20260305'",
                          "replace(datetime(at), ' ', 'T') >= '2026-03-05T09:00'"):
            sql = f"select id from t where id = 1 and {condition}"
            self.assertEqual(self.cells(sql), [1], sql)
            self.assertNotIn("as a string", self.remarks(sql), sql)

    def test_ordering_dates_whose_largest_unit_is_not_first(self) -> None:
        for sql in ("select %s as d from t order by d", "select id from t order by %s",
                    "select max(%s) from t", "select rank() over (order by %s) from t"):
            for date, warns in (("strftime('%d/%m/%Y', at)", True), ("time(at)", False),
                                ("strftime('%Y-%m', at)", False),
                                ("upper(strftime('%d/%m/%Y', at))", True),
                                ("strftime('%m/%d', at) || strftime(' to %m/%d/%Y', at)", True),
                                ("date(at, '-6 days') || ' to ' || date(at)", False),
                                ("cast(strftime('%d/%m/%Y', at) as text)", False)):
                self.assertEqual("ordered as a string" in self.remarks(sql % date), warns, sql)
        self.assertNotIn("as a string", self.remarks(
            "select rank() over (partition by strftime('%d/%m/%Y', at) order by id) from t"))

    def test_a_merge_knows_the_formats_of_dates(self) -> None:
        sql = ("select at, day, time(at) as clock, coalesce(date(at), day) as mixed,"
               " coalesce(date(at, 'Asia/Tokyo'), day) as zoned from t")
        for result, warns in (("mixed < day", True), ("zoned < at", True), ("clock > '9:00'", True),
                              ("clock > '09:00:00'", False)):
            done = self.server.leat("query", "j", sql, "--merge", f"select {result} from rows")
            self.assertEqual("date" in done.err, warns, result)

    def test_a_date_keeps_its_format_and_zone_among_alternatives(self) -> None:
        days = ("with recursive days(d) as (select '2026-03-01' union"
                " select date(d, '+1 day') from days where d < '2026-03-09') select d from days")
        for condition in ("coalesce(date(at), '2026-01-01') = day", f"date(at) in ({days})",
                          "date(at) = datetime(day)", "date(at) = '2026/03' || '/05'",
                          "coalesce(date(shift), 'never') = 'never'",
                          "iif(id, date(at, 'Asia/Tokyo'), null) = at - 19 * 3600000"):
            sql = f"select id from t where id = 2 and {condition}"
            self.assertEqual(self.cells(sql), [2], sql)
            self.assertNotIn("date", self.remarks(sql), sql)

    def test_compound_selects_compare_decimals_by_value(self) -> None:
        one, two = (f"select total from sums where id = {n}" for n in (1, 2))
        for sql, count in ((f"{one} intersect {two}", 1), (f"{one} except {two}", 0),
                           (f"{one} union {two} order by total", 1), (f"{one} union all {two}", 2),
                           (f"select '9.500' intersect {two}", 1),
                           (f"select cast(9.5 as decimal(5,3)) except {two}", 0),
                           (f"select total from ({one} union {two}) where total > 9", 1)):
            self.assertEqual(len(self.cells(sql)), count, sql)
            self.assertNotIn("as strings", self.remarks(sql), sql)
        self.assertEqual(self.cells(f"{two} union select total from sums where id = 3 order by 1"),
                         ["9.50", "10"])

    def test_a_union_with_decimals_does_not_merge_different_texts(self) -> None:
        sql = ("select total from sums where id = 3"
               " union select substr('007', id) from t order by 1")
        self.assertEqual(sorted(self.cells(sql)), ["007", "07", "10", "7"])
        self.assertCountEqual(self.cells("select total from sums where id = 3 union select '010'"),
                              ["010", "10"])
        self.assertIn("as strings", self.remarks(sql))

    def test_decimals_that_compare_as_strings_get_a_warning(self) -> None:
        """In a column of type `any`, 9.5 differs from 9.50 in `using` and `natural join`, in a
        compound select of a materialized view, and in a compound or `distinct` select that has `*`
        or mixes decimals with numbers or text."""
        for sql in ("select a.id from sums a join sums b using (total)",
                    "select * from sums union select * from sums",
                    "select distinct * from (select total from sums)",
                    "select count(*) from sums group by coalesce(total, 0)",
                    "select total from sums intersect select 9.5"):
            self.assertIn("as strings", self.remarks(sql), sql)
        union = "select total from sums union select total from sums"
        self.assertIn("as strings", self.check(f'stored("v", "{union}")'))

    def test_another_program_cannot_compute_with_sort_keys(self) -> None:
        self.assertEqual(self.cells("select twice from doubled where id = 1"), ["25.00"])
        self.assertEqual(self.cells("select * from summed"), ["25.00"])
        path = Path(self.server.data, "jobs", "j", "1.db")
        with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
            self.assertEqual(db.execute("select * from large").fetchall(), [(1,)])
            for view in "doubled", "summed":
                with self.assertRaisesRegex(sqlite3.OperationalError, "no such table"):
                    db.execute(f"select * from {view}")

    def test_a_query_during_the_first_start_says_so(self) -> None:
        kept = {"VERSION", "jobs", "j", "versions"}
        with tempfile.TemporaryDirectory() as data:
            shutil.copytree(self.server.data, data, dirs_exist_ok=True,
                            ignore=lambda _, names: set(names) - kept)
            with closing(sqlite3.connect(Path(data, "jobs", "j", "1.db"))) as db:
                db.execute("pragma journal_mode = wal")
                done = leat("query", "j", "select 1", "--data", data, code=None)
        self.assertIn("has not finished its first start", " ".join(done.err.split()))


VIEWS = """
job "j" { edition = 5 }
from "in" :into(table "t" [[ id integer primary key, amount decimal(10,2), at time, town text ]])
from "ask" :map(function(_, ctx) return ctx.db:sql("select max(id) as id from days")[1] end)
  :into(table "seen" "id integer primary key")
view "large" "select id from t where amount > 10"
view "days" "select id, date(at) as day, (select count(*) from t) from t where amount > 10"
view "towns" "select id from t where lower(town) = 'évry'"
view "ids" "select id from t"
view "third" "select json_array(id / 3.0) as a from t"
view "unanalyzed" "select day from main.days where id in ids"
view("kept", "select id, day from days", { materialized = true, full_scan = true })
"""


class StoredViews(unittest.TestCase):
    """Under the rule exact-stored-views, a view has the same rows in every program or is absent."""

    def start(self, job: str = VIEWS) -> None:
        self.server = Server("--topic", "in=1", "--topic", "ask=1")
        self.addCleanup(self.server.close)
        self.job = self.server.file("job.lua", job)
        self.server.args.insert(0, self.job)
        self.server.start()
        self.send("in", {"id": 1, "amount": "12.50", "at": AT, "town": "Évry"},
                  {"id": 2, "amount": "3.05", "at": AT})

    def send(self, topic: str, *records: dict) -> None:
        position = self.server.produce(topic, *records)
        self.server.leat("query", "j", "select 1", "--min-position", position, "--wait", "60s")

    def rows(self, sql: str) -> list:
        return json.loads(self.server.leat("query", "j", sql, "--json").out)

    def outside(self, sql: str) -> list:
        with closing(sqlite3.connect(Path(self.server.data, "jobs", "j", "1.db"))) as db:
            return db.execute(sql).fetchall()

    def stored(self) -> list:
        return self.outside("select name from sqlite_schema where type = 'view'"
                            " and name not glob '_leat*' order by 1")

    def test_only_leat_reads_a_view_that_needs_its_functions(self) -> None:
        self.start()
        self.assertEqual(self.stored(), [("ids",), ("large",)])
        self.assertEqual(self.outside("select * from large"), [(1,)])
        day = [{"day": "2026-03-05"}]
        for sql in ("select day from days", "select day from main.days d", "select day from kept",
                    "select * from unanalyzed", "select day from days natural join towns",
                    "with t as (select 7 as id) select day from days where id in ids",
                    "with days as (select day from main.days) select * from days"):
            self.assertEqual(self.rows(sql), day, sql)
        self.assertEqual(self.rows("select (select id from towns)"),
                         [{"(select id from towns)": 1}])
        self.assertEqual(self.rows("select * from days")[0]["(select count(*) from t)"], 2)
        self.send("ask", {})
        self.assertEqual(self.rows("select id from seen"), [{"id": 1}])
        self.assertEqual(self.rows("select cast(amount as clob) as a from t where id = 1"),
                         [{"a": "12.50"}])

    def test_before_edition_5_a_converted_view_stays_in_the_file(self) -> None:
        self.start(VIEWS.replace("edition = 5", "edition = 4"))
        self.assertEqual(self.stored(), [("ids",), ("large",), ("third",), ("towns",)])
        self.send("in", {"id": 3, "town": "éVRY"})
        self.assertEqual(self.outside("select * from towns"), [(3,)])
        self.assertEqual(self.rows("select * from towns"), [{"id": 1}, {"id": 3}])
        notes = json.loads(leat("check", self.job, "--json").out)["edition_notes"]
        self.assertEqual([note["rule"] for note in notes], ["exact-stored-views"])
        self.server.file("job.lua", VIEWS.replace("edition = 5", "version = 1, edition = 5"))
        leat("reload", "j", "--data", self.server.data)
        self.assertEqual(self.stored(), [("ids",), ("large",)])

    def test_a_column_of_an_absent_view_may_have_a_schema(self) -> None:
        self.start(VIEWS + 'view "outer" "select main.days.id from days"')
        for sql in ("select main.days.id from days", 'select"main" . "days".id from main.days',
                    "select id from days where main.days.id = 1", 'select * from "outer"'):
            self.assertEqual(self.rows(sql), [{"id": 1}], sql)

    def test_a_long_chain_of_absent_views_can_be_read(self) -> None:
        job = VIEWS.replace("max(id) as id from days", "max(id) as id from v30")
        job += 'view "v0" "select id from days"\n'
        self.start(job + "".join(f'view "v{i + 1}" "select id from v{i}"\n' for i in range(30)))
        self.assertEqual(self.rows("select id from v30"), [{"id": 1}])
        self.send("ask", {})
        self.assertEqual(self.rows("select id from seen"), [{"id": 1}])

    def test_like_as_a_function_and_quoted_functions_are_converted(self) -> None:
        select = """select id, like('é%', town) as a, like('éX%', town, 'X') as b,
            "abs"(amount) as c, [lower](town) as d from t where id = 1"""
        self.start(VIEWS + f'view "plain" [=[{select}]=]\n'
                   f'view "held" [=[{select}]=] {{ materialized = true }}')
        for sql in select, "select * from plain", "select * from held":
            self.assertEqual(self.rows(sql),
                             [{"id": 1, "a": 1, "b": 0, "c": "12.50", "d": "évry"}], sql)
        self.assertEqual(self.stored(), [("ids",), ("large",)])

    def test_only_leat_reports_a_decimal_overflow(self) -> None:
        self.start(VIEWS + 'view "huge" "select amount * 100000000000000000 from t where id = 1"')
        self.assertEqual(self.outside("select * from huge"), [(1.25e20,)])
        self.assertIn("decimal overflow",
                      self.server.leat("query", "j", "select * from huge", code=1).err)

    def test_explain_names_the_operation(self) -> None:
        self.start(VIEWS + """view "e" "select id from t where id > 0 and town like 'é%' or id" """)
        text = leat("explain", self.job).out
        for operation in "date(at)", "lower(town)", "town like 'é%'":
            self.assertIn(f"it needs a function of leat for `{operation}`", text)

    def test_only_explain_says_why(self) -> None:
        self.start()
        absent = json.loads(leat("explain", self.job, "--json").out)["absent_views"]
        self.assertEqual([v["name"] for v in absent], ["days", "towns", "third", "unanalyzed"])
        self.assertIn("view unanalyzed  not in the SQLite file: it reads view days",
                      leat("explain", self.job).out)
        done = leat("check", self.job)
        self.assertNotIn("towns", done.out + done.err)

    def test_the_unconverted_view_of_an_earlier_release_is_dropped(self) -> None:
        self.start()
        self.server.terminate()
        self.outside("create view days as select id, date(at) as day, 0 from t where amount > 10")
        done = leat("query", "j", "select id from days", "--json", "--data", self.server.data)
        self.assertEqual(json.loads(done.out), [{"id": 1}])
        self.server.start()
        self.send("in", {"id": 3})
        self.assertEqual(self.stored(), [("ids",), ("large",)])


if __name__ == "__main__":
    main()
