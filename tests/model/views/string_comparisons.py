# SPDX-License-Identifier: Apache-2.0
"""Generated queries over dates and decimals in strings, with a model in Python, for query_paths.py.

A query must have the model's rows, unless it is refused or warned of.
"""

import operator
import random
from collections.abc import Callable
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any, NamedTuple

JOB = """
local input = from "in"
input :into(table "t" "id integer primary key, at time, day text, n integer, code text, doc json")
input :by "id" :aggregate { total = sum "dec(price)" } :into "sums"
local sql = "select *, date(at) as d, trim(day) as trimmed from t"
view("plain", sql)
view("stored", sql, { materialized = true, key = "id" })
"""
FIRST = datetime(2026, 3, 1)
FORMATS = ["%Y-%m-%d", "%Y/%m/%d", "%Y-%m-%dT%H:%MZ", "%Y-%m-%d %H:%M:%S", "%Y%m%d"]
SIGNS = {"=": operator.eq, "is": operator.eq, "<>": operator.ne, "<": operator.lt,
         ">=": operator.ge}
EQUALITIES = ("=", "is", "<>")
SETS = {"union": operator.or_, "intersect": operator.and_, "except": operator.sub}


class Row(NamedTuple):
    id: int
    at: datetime
    day: datetime
    price: str
    code: str


class Case(NamedTuple):
    sql: str
    want: list[Any]  # the values of the only column, in any order
    warning: str  # a part of the warning that excuses other values
    read: Callable[[Any], Any] = lambda cell: cell
    equates_in_row: bool = False  # the model then describes the rule date-equality


# In an operand, # stands for the alias of its row.
Operands = dict[str, Callable[[Row], datetime]]
DATES: Operands = {
    **dict.fromkeys(("date(#.at)", "#.d", "cast(#.at as date)", "strftime('%Y-%m-%d', #.at)"),
                    lambda x: x.at.replace(hour=0)),
    "datetime(#.at)": lambda x: x.at,
    "date(#.at, '+1 day')": lambda x: x.at.replace(hour=0) + timedelta(1),
    "date('2026-03-01')": lambda _: FIRST,
}
OTHERS: Operands = {
    **dict.fromkeys(("#.day", "trim(#.day)", "#.trimmed", "(#.day || '')", "(#.doc ->> 'day')",
                     "#.n", "cast(#.day as date)"), lambda x: x.day),
    **dict.fromkeys(("#.at", "datetime(#.at)"), lambda x: x.at),
    **dict.fromkeys(("'2026/03/01'", "'2026-03-01'", "('2026/03' || '/01')"), lambda _: FIRST),
}
RESHAPED: Operands = {
    **dict.fromkeys(("substr(#.at, 1, 10)", "substr(datetime(#.at), 1, 10)", "trim(date(#.at))",
                     "replace(date(#.at), '-', '/')", "printf('%s', date(#.at))",
                     "upper(date(#.at))"),
                    lambda x: x.at.replace(hour=0)),
    **dict.fromkeys(("substr(datetime(#.at), 1, 16)", "replace(datetime(#.at), ' ', 'T')",
                     "lower(datetime(#.at))", "(#.at || '')"),
                    lambda x: x.at),
}
# These keep the value of X.
WRAPPERS = ["X"] * 8 + ["coalesce(X, X)", "case when #.id > 0 then X end", "(select X)",
                        "max(X, X)", "coalesce(X, #.day)", "ifnull(X, '2026-01-01')"]


class Comparisons:
    def __init__(self, seed: int):
        r = self.r = random.Random(f"strings {seed}")
        self.rows = [
            Row(i, FIRST + timedelta(r.randrange(3), hours=r.choice([0, 10])),
                FIRST + timedelta(r.randrange(3)), r.choice(["7", "7.0", "9.5", "9.50", "10"]),
                r.choice(["007", "07", "08", "8", "x"]))
            for i in range(1, 10)
        ]

    def record(self, x: Row) -> dict[str, Any]:
        day = x.day.strftime(self.r.choice(FORMATS))
        return x._asdict() | {"at": f"{x.at.isoformat()}Z", "day": day, "doc": {"day": day},
                              "n": int(f"{x.day:%Y%m%d}")}

    def operand(self, among: Operands) -> tuple[str, Callable[[Row], datetime]]:
        sql, value = self.r.choice(list(among.items()))
        return self.r.choice(WRAPPERS).replace("X", sql), value

    def dates(self) -> Case:
        r, rows, t = self.r, self.rows, self.r.choice(["plain", "stored"])
        (x, f), (y, g) = r.sample([self.operand(DATES), self.operand(OTHERS)], 2)
        x, near, far = x.replace("#", "a"), y.replace("#", "a"), y.replace("#", "b")
        sign, holds = r.choice(list(SIGNS.items()))
        ids, pairs = f"select a.id from {t} a where", "select a.id * 10 + b.id from"
        equal = [a.id for a in rows if f(a) == g(a)]
        if r.random() < 0.1:  # with a time, the difference is in milliseconds
            want = [(f(a) - g(a)) // timedelta(milliseconds=1) for a in rows]
            return Case(f"select {x} - {near} from {t} a", want, "only its year")
        in_row = f"{ids} {x} {sign} {near}"
        equations = [f"{ids} {x} in (null, {near})", f"{ids} {x} between {near} and {near}",
                     f"{ids} case {x} when {near} then 1 end", f"{ids} nullif({x}, {near}) is null"]
        sql, want = r.choice([
            *[(in_row, [a.id for a in rows if holds(f(a), g(a))]),
              (f"{pairs} {t} a join {t} b on {x} {sign} {far}",
               [a.id * 10 + b.id for a in rows for b in rows if holds(f(a), g(b))])] * 4,
            (f"{pairs} (select id, {x} k from {t} a) a join (select id, {far} k from {t} b) b"
             " using (k)", [a.id * 10 + b.id for a in rows for b in rows if f(a) == g(b)]),
            (f"{ids} {x} in (select {far} from {t} b where b.id = a.id)", equal),
            *[(equation, equal) for equation in equations],
            (f"{ids} exists (select {x} intersect select {near})", equal),
        ])
        equates = sql in equations or (sql == in_row and sign in EQUALITIES)
        return Case(sql, want, "with a date as a string", equates_in_row=equates)

    def reshaped(self) -> Case:
        """A string function has changed a date's string, or a date is ordered as a string."""
        r, rows = self.r, self.rows
        if r.random() < 0.2:
            form = r.choice(["%Y/%m/%d %H", "%H %d.%m.%Y"])
            date = f"strftime('{form}', at)"
            sql = r.choice([f"max({date}) from t", f"{date} as d from t order by d desc limit 1"])
            return Case(f"select {sql}", [max(x.at for x in rows).strftime(form)], "as a string")
        (x, f), (y, g) = self.operand(RESHAPED), self.operand(r.choice([DATES, OTHERS, RESHAPED]))
        sign, holds = r.choice(list(SIGNS.items()))
        return Case(f"select id from plain a where {x} {sign} {y}".replace("#", "a"),
                    [a.id for a in rows if holds(f(a), g(a))], "as a string",
                    equates_in_row=sign in EQUALITIES)

    def compound(self) -> Case:
        """Decimals are equal by value, and texts by spelling. No text is spelled like a total."""
        r, sql, want = self.r, "", set[Any]()
        codes = {x.code for x in self.rows}
        for _ in range(r.randint(2, 4)):
            rows = r.sample(self.rows, r.randint(1, 5))
            where = f"where id in ({', '.join(str(x.id) for x in rows)})"
            text = r.choice(["code", "trim(code)", "json_array(code) ->> 0"])
            part, values = r.choice([
                *[(f"total from sums {where}", {Decimal(x.price) for x in rows})] * 2,
                (f"{text} from t {where}", {x.code for x in rows}),
                (f"'{rows[0].code}'", {rows[0].code}),
            ])
            name = r.choice(["union", *SETS]) if sql else ""
            sql, want = f"{sql} {name} select {part}", SETS[name or "union"](want, values)
        return Case(sql.strip(), list(want), "as strings",
                    lambda x: x if x in codes else Decimal(x))

    def case(self) -> Case:
        return self.r.choices([self.dates, self.compound, self.reshaped], [6, 2, 2])[0]()
