#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The PostgreSQL sink writes only spellings with one meaning: the rule plain-spellings."""
import re
import sys
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_sink_fixture import SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.server import main

CODE = "target-value-ambiguous"
DOMAINS = "create domain day as date; create domain days as day[];"
HOSTILE = {"datestyle": "SQL, YMD", "timezone_abbreviations": "India", "array_nulls": "off",
           "intervalstyle": "sql_standard", "timezone": "Asia/Tokyo"}
NOON = "2026-04-03 12:00:00+00"
# For each type, plain spellings and their values.
PLAIN: dict[str, dict[Any, str]] = {
    "date": {**dict.fromkeys(("2026-04-03", "2026/4/3", 20260403, "3 Apr 2026", "April 3, 2026",
                              "03-APR-2026", "2026-04-03T00:00:00Z"), "2026-04-03"),
             "0044-03-15 BC": "0044-03-15 BC", "infinity": "infinity"},
    "timestamptz": dict.fromkeys((
        "2026-04-03T14:00+02:00", "2026-04-03 17:30 +0530 IST", "2026-04-03 12:00 PM",
        "2026-04-03 14:00 Europe/Berlin", "Fri, 03 Apr 2026 12:00:00 GMT"), NOON),
    "time": {"9:30": "09:30:00", "10:30:00.5": "10:30:00.5", "1:00 pm": "13:00:00"},
    "timetz": {"10:00+05:30": "10:00:00+05:30", "10:00Z": "10:00:00+00"},
    "interval": {"P1Y2M": "1 year 2 mons", "PT-1H-30M": "-01:30:00", "1h30m": "01:30:00",
                 "-1 days +02:00:00": "-1 days +02:00:00", "1 day, 2:00:00": "1 day 02:00:00",
                 "1.5 hours ago": "-01:30:00", 0: "00:00:00"},
    "money": {"1.50": "$1.50", -1234: "-$1,234.00"},
    "integer": {"010": "10", " +7 ": "7", 7: "7"},
    "numeric": {"1e3": "1000", ".5": "0.5", "NaN": "NaN"},
    "float8": {1e300: "1e+300", "-Infinity": "-Infinity"},
    "cidr": {"10.0.0.0/8": "10.0.0.0/8", "::1": "::1/128"},
    "days": {("2026-04-03", None): "{2026-04-03,NULL}"},
    "daterange": {"[2026-04-03,)": "[2026-04-03,)", "empty": "empty"},
}
# Other spellings, and what a server with the default settings makes of them.
GUESSED: dict[str, dict[Any, str]] = {
    "date": {"03.04.2026": "2026-03-04", "03-04-2026": "2026-03-04", "260403": "2026-04-03",
             "03-Apr-26": "2026-04-03"},
    "timestamptz": {"2026-04-03 14:00 IST": NOON, "2026-04-03 10:00 UTC+2": NOON,
                    "4/3/2026 12:00": NOON},
    "timestamp": {"2026-04-03 14:00 IST": NOON[:-3]},
    "time": {"10:30.5": "00:10:30.5", 1030: "10:30:00", "2026-04-03 10:00": "10:00:00"},
    "timetz": {"10:00 IST": "10:00:00+02"},
    "interval": {"-1 day 2 hours": "-1 days +02:00:00", "-1h30m": "-00:30:00", "1M": "00:01:00",
                 "1:30": "01:30:00", 5000: "01:23:20", "1.5 months": "1 mon 15 days"},
    "money": {"1,50": "$150.00", "": "$0.00", "(5)": "-$5.00"},
    "float8": {"0x10": "16"},
    "cidr": {"192.168.1": "192.168.1.0/24", "010.0.0.1": "10.0.0.1/32"},
    "day": {"03.04.2026": "2026-03-04"},
    "days": {("2026-04-03", "03.04.2026"): "{2026-04-03,2026-03-04}",
             "{03.04.2026}": "{2026-03-04}"},
    "daterange[]": {'{"[03.04.2026,)"}': '{"[2026-03-04,)"}'},
}
# Those that depend on the server's version, or that no server accepts.
OTHERS: dict[str, tuple[Any, ...]] = {
    "integer": ("0x10", "1_000"), "numeric": ("0b11",), "int8range": ("[0x10,20)",),
    "smallint[]": (("0o7",),), "oid": ("010",), "date": ("today", "25.04.2026")}


class Spellings(SinkCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.pg = cls.enterClassContext(Postgres(log_min_messages="fatal"))

    def start(self, edition: int, schema: str, job: str, settings: dict[str, str] | None = None,
              fail: str = "") -> None:
        self.doCleanups()
        self.db = self.pg.database()
        name = self.db.one(f"{DOMAINS} {schema}; select current_database()")
        for setting, value in (settings or {}).items():  # the test's session keeps the defaults
            self.db.sql(f"alter database {name} set {setting} = '{value}'")
        head = f'job "j" {{ edition = {edition}, errors = {{ limit = 1000 }} }}\n'
        self.server = self.enterContext(SinkServer(self.db.url, head + job, fail=fail))

    def write(self, edition: int, values: dict[str, Any], mirrors: bool, **options: Any) -> Any:
        """Writes a row for each value, and returns what is stored, by type and value."""
        column = {kind: f"c{i}" for i, kind in enumerate(values)}
        declared = ", ".join(f"{c} any" for c in column.values())
        job = (f'from "in" :into(table "t" "id integer primary key, {declared}") :postgres "bi"'
               if mirrors else f'from "in" :by "id" :postgres("bi", '
               f'{{ table = "t", columns = "id integer, {declared}" }})')
        columns = ", ".join(f"{c} {kind}" for kind, c in column.items())
        self.start(edition, f"create table t (id int primary key, {columns})", job, **options)
        rows = [(kind, value) for kind in values for value in values[kind]]
        self.server.send("in", *({"id": i, column[kind]: v} for i, (kind, v) in enumerate(rows)),
                         {"id": -1})
        self.expect("select min(id) from t", -1)
        stored: dict[str, dict[Any, Any]] = {}
        for i, (kind, value) in enumerate(rows):
            for (text,) in self.db.sql(f"set timezone = 'UTC'; select {column[kind]} from t"
                                       f" where id = {i}"):
                stored.setdefault(kind, {})[value] = text
        return stored

    def warnings(self) -> list[str]:
        listed = self.server.request("GET", "/v1/status").json["diagnostics"]
        return [d["code"] for d in listed]

    def test_a_plain_spelling_has_one_value_and_no_warning(self) -> None:
        for edition, settings in (4, {}), (5, HOSTILE), (5, {"datestyle": "DMY"}):
            self.assertEqual(self.write(edition, PLAIN, edition == 4, settings=settings), PLAIN)
            self.assertEqual(self.warnings(), [])

    def test_any_other_is_parked_in_edition_5(self) -> None:
        values = {t: [*GUESSED.get(t, ()), *OTHERS.get(t, ())] for t in GUESSED | OTHERS}
        for mirrors in True, False:
            self.assertEqual(self.write(5, values, mirrors), {})
            letters = self.server.letters("j", sum(map(len, values.values())))
            self.assertIn('column c0: "03.04.2026" is ambiguous or invalid for the type date; '
                          "write a date such as 2026-03-05", "".join(m for _, m in letters))
            self.assertEqual(self.warnings(), [])

    def test_older_editions_write_it_and_report_each_column_once(self) -> None:
        for mirrors in True, False:
            self.assertEqual(self.write(4, GUESSED, mirrors), GUESSED)
            self.assertEqual(set(self.warnings()), {CODE})
            self.server.run("verify", *["--require-mirrors"] * mirrors)
            self.assertEqual(re.findall(rf"column (\w+) .*\[{CODE}\]", self.server.trace()),
                             [f"c{i}" for i in range(len(GUESSED))])
            self.server.run("status", "--check")
            self.assertEqual(self.server.request("GET", "/healthz/jobs").status, 200)

    def test_what_the_server_rejects_is_no_guess(self) -> None:
        self.assertEqual(self.write(4, {"integer": ["x"], "date": ["25-04-2026"]}, True), {})
        self.server.letters("j", 2)
        self.assertEqual(self.warnings(), [])

    def test_an_ambiguous_key_neither_overwrites_nor_deletes_a_row(self) -> None:
        self.start(5, "create table t (id timestamp primary key, v text)", """
            local t = table "t" "id any primary key, v text" t:postgres "bi"
            from "in" :match "op" { put = t:put { id = "id", v = "v" }, del = t:delete "id" }""")
        self.server.send("in", {"op": "put", "id": "2026-03-04", "v": "mine"},
                         {"op": "put", "id": "03.04.2026", "v": "other"})
        self.server.letters("j", 1)
        self.server.send("in", {"op": "del", "id": "03.04.2026"})
        self.server.letters("j", 0)
        self.server.drained("j")
        self.expect("select v from t", "mine")

    def test_control_without_the_check_day_and_month_are_swapped(self) -> None:
        self.assertEqual(self.write(5, {"date": ["03.04.2026"]}, True,
                                    fail="postgres_trusts_spellings"),
                         {"date": {"03.04.2026": "2026-03-04"}})


if __name__ == "__main__":
    main()
