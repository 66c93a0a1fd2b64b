#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Differential test of SELECT over time, decimal and bool columns against plain SQLite.

Each statement must return the same result as on a table of plain numbers and strings.
Statements are generated from a seed:

    LEAT_SEED=7 LEAT_CASES=500 tests/e2e/jobs/sql_differential.py
"""
import json
import os
import random
import re
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

JOB = """
job "shop" { version = 1 }
local sales = table "sales" [[
  id text primary key, shop text, qty integer, price decimal(10,2), fee decimal(8,4), weight real,
  at time, paid_at time, paid bool
]]
from "sales" { time = "at" } :into(sales, {
  id = "id", shop = "shop", qty = "qty", price = "price", fee = "fee", weight = "weight",
  at = "$time", paid_at = "paid_at", paid = "paid" })
view "twice" [[ select id, shop, qty, price + price as price, fee, weight, at, paid_at, paid
                from sales ]]
"""
ROWS: list[dict] = [
    {"id": "a", "shop": "north", "qty": 1, "price": "12.50", "fee": "0.1250", "weight": 1.5,
     "at": "2026-01-01T11:00:00.000Z", "paid_at": "2026-01-01T12:00:00.000Z", "paid": True},
    {"id": "b", "shop": "north", "qty": 2, "price": "9.99", "fee": "0.5", "weight": 2.0,
     "at": "2026-01-02T12:00:00.000Z", "paid": False},
    {"id": "c", "shop": "south", "qty": 3, "price": "0.01", "fee": "0.0001", "weight": 0.1,
     "at": "2026-01-03T13:30:00.000Z", "paid_at": "2026-01-05T12:00:00.000Z", "paid": True},
    {"id": "d", "shop": "south", "at": "2026-01-04T13:30:00.000Z"}]
TIMES = ["2026-01-01T11:00:00.000Z", "2026-01-02T12:00:00.000Z", "2026-01-05T12:00:00.000Z"]
COLUMNS = "id, shop, qty, price, fee, weight, at, paid_at, paid"


def plain_table() -> sqlite3.Connection:
    """Returns the reference database, with decimals as numbers and times as strings."""
    db = sqlite3.connect(":memory:")
    db.execute("create table sales (id text, shop text, qty integer, price real, fee real, "
               "weight real, at text, paid_at text, paid integer)")
    for row in ROWS:
        number = {k: float(row[k]) if k in row else None for k in ("price", "fee")}
        db.execute("insert into sales values (?,?,?,?,?,?,?,?,?)",
                   [{**row, **number}.get(name) for name in COLUMNS.split(", ")])
    db.execute(re.sub(r".*view \"(\w+)\" \[\[(.*)\]\].*", r"create view \1 as \2", JOB, flags=re.S))
    return db


class StatementGenerator:
    """Generates random statements, in which some constants are passed as parameters."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.params: dict[str, str] = {}

    def one_of(self, *choices: str) -> str:
        return self.random.choice(choices)

    def constant(self, text: str, literal: str) -> str:
        if self.random.random() < 0.7:
            return literal
        name = f"p{len(self.params)}"
        self.params[name] = text
        return f":{name}"

    def number(self, depth: int) -> str:
        n = lambda: self.number(depth - 1)  # noqa: E731
        kind = self.random.random()
        if depth <= 0 or kind < 0.25:
            return self.one_of("price", "price", "fee", "qty", "weight", "1", "3", "0.5", "1.25")
        if kind < 0.55:
            return f"({n()} {self.one_of('+', '-', '*')} {n()})"
        if kind < 0.62:
            return f"({n()} / {self.one_of('2.0', 'price', 'fee', 'weight')})"
        if kind < 0.7:
            return f"coalesce({n()}, {n()})"
        if kind < 0.78:
            return f"case when {self.condition(depth - 1)} then {n()} else {n()} end"
        if kind < 0.84:
            return f"{self.one_of('min', 'max')}({n()}, {n()})"
        if kind < 0.9:
            return f"iif({self.condition(depth - 1)}, {n()}, abs({n()}))"
        if kind < 0.95:
            return f"(select {self.one_of('sum', 'max', 'avg', 'total')}({n()}) from sales)"
        return f"-{self.number(0)}"

    def time(self, depth: int) -> str:
        kind = self.random.random()
        if depth <= 0 or kind < 0.5:
            return self.one_of("at", "paid_at")
        if kind < 0.7:
            return f"coalesce({self.time(depth - 1)}, {self.time(depth - 1)})"
        if kind < 0.85:
            return f"case when {self.condition(depth - 1)} then {self.time(depth - 1)} end"
        return f"(select {self.one_of('max', 'min')}({self.time(depth - 1)}) from sales)"

    def moment(self) -> str:
        text = self.random.choice(TIMES)
        return self.constant(text, f"'{text}'")

    def amount(self) -> str:
        text = self.one_of("1", "10", "12.5", "9.99", "0.01", "9.985")
        return self.constant(text, text)

    def condition(self, depth: int) -> str:
        kind = self.random.random()
        sign = self.one_of("=", "<", ">", "<=", ">=", "<>", "is", "is not")
        if kind < 0.2:
            return f"{self.number(depth - 1)} {sign} {self.number(depth - 1)}"
        if kind < 0.4:
            return f"{self.one_of('price', 'fee', 'qty')} {sign} {self.amount()}"
        if kind < 0.6:
            return f"{self.time(depth - 1)} {sign} {self.moment()}"
        if kind < 0.7:
            return f"{self.number(depth - 1)} between {self.amount()} and {self.number(0)}"
        if kind < 0.8:
            return f"{self.time(depth - 1)} in ({self.moment()}, {self.moment()}, {self.time(0)})"
        if kind < 0.87:
            return f"{self.number(0)} in (select {self.number(depth - 1)} from sales)"
        if kind < 0.94 and depth > 0:
            return (f"({self.condition(depth - 1)} {self.one_of('and', 'or')} "
                    f"{self.condition(depth - 1)})")
        return self.one_of("paid", "not paid", "paid = true")

    def bool_or_number(self) -> str:
        flag = self.one_of("paid", "(not paid)", f"({self.condition(0)})")
        other = self.one_of("", "-", "+") + self.one_of("0", "1", "true", "2", "qty", "(qty > 1)")
        return self.one_of(f"coalesce({flag}, {other})", f"min({other}, {flag})",
                           f"iif(qty > 1, {other}, {flag})",
                           f"case when qty = 1 then {flag} else {other} end")

    def table(self) -> str:
        kind = self.random.random()
        changed = COLUMNS.replace("price", f"{self.number(1)} as price")
        if kind < 0.4:
            return self.one_of("sales", "twice")
        if kind < 0.7:
            return f"(select {changed} from twice)"
        return (f"(select {COLUMNS} from sales where {self.condition(1)} union all "
                f"select {changed} from sales where {self.condition(1)})")

    def statement(self) -> str:
        self.params = {}
        if self.random.random() < 0.6:
            return (f"with t as (select * from {self.table()}) "
                    f"select id, {self.number(3)}, {self.number(2)}, {self.time(2)}, "
                    f"date({self.time(1)}), substr({self.time(1)}, 1, 16), {self.condition(2)}, "
                    f"sum({self.number(1)}) over (partition by shop), "
                    f"{self.bool_or_number()} as m1, {self.bool_or_number()} as m2 "
                    f"from t where {self.condition(2)} or {self.condition(1)} order by 1, 2, 3, 4")
        return (f"select shop, sum({self.number(2)}), max({self.time(1)}), avg({self.number(1)}), "
                f"min({self.number(2)}) from {self.table()} as t group by shop "
                f"having max({self.number(1)}) > {self.amount()} order by 1")


def same(got: object, want: object) -> bool:
    try:
        x, y = float(got), float(want)  # type: ignore[arg-type]
    except (TypeError, ValueError):
        return got == want
    return abs(x - y) <= 1e-6 * max(1, abs(x), abs(y))


class Model(unittest.TestCase):
    def test_typed_tables_return_the_same_as_plain_ones(self) -> None:
        seed = int(os.environ.get("LEAT_SEED", "1"))
        maker, plain = StatementGenerator(seed), plain_table()
        server = Server("--topic", "sales=1")
        server.args.insert(0, server.file("job.lua", JOB))
        with server:
            server.leat("query", "shop", "select 1", "--min-position",
                        server.produce("sales", *ROWS))
            for _ in range(int(os.environ.get("LEAT_CASES", "40"))):
                sql = maker.statement()
                params = {k: v for k, v in maker.params.items() if re.search(f":{k}\\b", sql)}
                values = {k: v if ":" in v else float(v) for k, v in params.items()}
                want = plain.execute(sql, values).fetchall()
                given = [x for k, v in params.items() for x in ("-p", f"{k}={v}")]
                done = leat("query", "shop", sql, *given, "--json", "--data", server.data)
                got = [list(row.values()) for row in json.loads(done.out)]
                self.assertEqual(done.err, "", sql)
                self.assertEqual(len(got), len(want), (sql, params))
                for g, w in zip(got, want, strict=True):
                    self.assertTrue(all(map(same, g, w)), f"{sql}\n{params}\n{g}\n{w}")


if __name__ == "__main__":
    main()
