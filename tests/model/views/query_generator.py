# SPDX-License-Identifier: Apache-2.0
"""Grammar-based generation of typed views, and of queries over them, for query_paths.py.

In a rule, <kind> is an expression of that kind. In SQL, @ stands for the prefix that selects the
plain or the materialized form of a view.
"""

import random
import re
from typing import Any, NamedTuple

TABLES = """
local input = from "in"
input :into(table "items" [[ id integer primary key, g integer not null, n integer, s text,
  price decimal(10,2), big decimal(30,4), at time, fine time(6), ok bool, x real, doc json ]])
input :by "id" :aggregate { total = sum "dec(price)", latest = max "time(at)" } :into "sums"
"""
BASE = {
    **{"n": "int", "s": "text", "price": "decimal", "big": "wide", "at": "time", "fine": "time"},
    **{"ok": "bool", "x": "real", "doc": "json", "total": "loose", "latest": "held"},
}
PARAMS = {
    "int": ("integer", "3"),
    "decimal": ("decimal(10,2)", "9.50"),
    "wide": ("decimal(30,4)", "12345678901234567890.5"),
    "time": ("time", "2026-03-02T00:00:00Z"),
    "fine": ("time(6)", "2026-03-02T05:00:00.000250Z"),
    "bool": ("bool", "true"),
    "real": ("real", "0.1"),
    "text": ("text", "05"),
    "day": ("text", "2026-03-02"),
}
# The first rule of a kind leads to a constant.
GRAMMAR = {
    "int": "2; :int; <int> + <int>; length(<text>); <bool> + 1; cast(<decimal> as integer);"
    "<seconds> % 60; json_array_length(<json>); cast(<digits> as integer)",
    "decimal": "cast(1.5 as decimal(6,2)); :decimal; <decimal> * <int>; <decimal> + 0.125;"
    "round(<decimal>, 1); - <decimal>; cast(<real> as decimal(12,3));"
    "cast(<loose> as decimal(12,2))",
    "wide": "cast(7 as decimal(30,2)); :wide; <wide> + <decimal>; <wide> * 2; round(<wide>, 1);"
    "abs(<wide>)",
    "loose": "floor(<decimal>); <loose> * 2; <loose> + 1; round(<loose>, 1); coalesce(<loose>, 0)",
    "real": "0.25; :real; <real> / 3; <decimal> / 7; <real> * <int>; <time> - <time>;"
    "<numeric> / 2; coalesce(<real>, 1); <decimal> * <real> / 1",
    "numeric": "cast(<int> as numeric); <numeric> + 1",
    "time": "cast('2026-03-02' as time); :time; :fine; <time> + 3600000; cast(<day> as time);"
    "cast(<seconds> as time); <hours> * 3600000; cast(<held> as time); max(<time>, <time>)",
    "held": "<time>; <held> + 1000",
    "hours": "<time> / 3600000",
    "seconds": "unixepoch(<time>); <seconds> - 60; <time> / 1000",
    "julian": "julianday(<time>); <julian> + 1",
    "day": "date(<time>); date(<time>, 'Asia/Tokyo'); datetime(<time>); date(<seconds>);"
    "date(<held>)",
    "digits": "strftime('%H', <time>); strftime('%d', <time>); <int> || ''",
    "text": "'b'; :text; upper(<text>); <decimal> || <text>; <bool> || ''; cast(<wide> as text);"
    "replace(<text>, 'a', 'xy'); replace(<decimal>, '.', ','); substr(<time>, 1, 13)",
    "any": "<json> ->> '$.a'; json_extract(<json>, '$[0]'); printf('%03d %s', <int>, <decimal>)",
    "json": "json_array(<int>); json_object('a', <real>, 'b', <nested>); <json> -> '$.a';"
    "json_array(<decimal>, <time>, <bool>, <wide>); json_set(<json>, '$.c', <any>);"
    "json_object('a', <digits>); json_array(<text>, <nested>)",
    "bool": "<int> > 2; :bool; not <bool>; <bool> and <bool>; <bool> = 'true'; <decimal> < 10;"
    "<decimal> >= <decimal>; <wide> > <decimal>; <loose> > 19; <real> < <decimal>;"
    "<time> >= '2026-03-02'; <time> < <time>; <time> > <seconds>; <time> >= <day>;"
    "<time> < <julian>; <held> > '2026-03-02'; <day> = 20260302; <day> < '2026-03-02T09:00Z';"
    "<day> >= :day; <digits> < 9; <digits> in (5, 20); <digits> > <int>; <text> like 'Ä%';"
    "<text> = <int>; <any> = <int>; <any> = <digits>; <json> is null; <int> between 1 and '4'",
}
RULES = {kind: [rule.strip() for rule in text.split(";")] for kind, text in GRAMMAR.items()}
MISTYPED = ["<time> > <decimal>", "<time> + '1 day'", "<time> > 'soon'", "<day> - 7 > <day>"]
INVALID = ["nothing_here", "now()", "<int>::text", "zeroblob(<int>)", "<text> ilike 'a'"]
SUMMABLE = ("int", "decimal", "wide", "loose")


class Query(NamedTuple):
    sql: str
    view: str
    kinds: dict[str, str]  # of the result columns
    is_invalid: bool  # SQLite or the authorizer refuses it, so no job can declare it

    def params(self) -> dict[str, tuple[str, str]]:
        return {name: PARAMS[name] for name in re.findall(r"(?<!:):([a-z]+)", self.sql)}


class Generator:
    def __init__(self, seed: int, edition: int):
        self.r, self.edition = random.Random(seed), edition
        self.views: dict[str, tuple[str, dict[str, str]]] = {}
        self.scope: dict[str, str] = {}
        self.keyed: set[str] = set()  # the views that declare their key
        self.hidden: set[str] = set()  # those whose key cannot be derived
        self.has_params = False
        self.add_view("rows", "sums t join items on items.id = t.id", BASE, grouped=False)
        for name, grouped in ("over", False), ("groups", True):
            self.add_view(name, "@rows", self.views["rows"][1], grouped)

    def record(self, key: int) -> dict[str, Any]:
        r = self.r
        at = f"2026-03-0{r.randint(1, 3)}T{r.choice(['00', '05', '09', '20'])}:00:00"
        optional = {
            "n": r.randint(-2, 9),
            "s": r.choice(["a", "äb", "05", "5", "", "banana"]),
            "big": f"{r.randint(-9, 10 ** r.choice([1, 22]))}.{r.randint(0, 9999)}",
            "fine": f"{at}.{r.randint(0, 999):06}Z",
            "ok": r.random() < 0.5,
            "x": r.choice([r.uniform(-9, 99), 2.0, 0.1]),
            "doc": r.choice([{"a": 5}, {"a": "5"}, {"a": [1, "x"]}, [r.random()], [2, 3]]),
        }
        price = r.choice(["9.50", "100.00", "-0.01", "12.25"])
        present = {name: value for name, value in optional.items() if r.random() < 0.85}
        return {"id": key, "g": r.randint(1, 3), "at": at + "Z", "price": price, **present}

    def expand(self, rule: str, depth: int) -> str:
        return re.sub(r"<([a-z]+)>", lambda m: self.expression(m[1], depth), rule)

    def expression(self, kind: str, depth: int) -> str:
        if kind == "nested":  # the rule nested-json
            return self.expand("<json>" if self.edition >= 4 else "json(<json>)", depth)
        columns = [name for name, other in self.scope.items() if other == kind]
        if columns and (depth <= 0 or self.r.random() < 0.25):
            return self.r.choice(columns)
        rules = [x for x in RULES[kind] if self.has_params or not re.search(":[a-z]", x)]
        if self.r.random() < 0.1:
            rules += [f"coalesce(<{kind}>, <{kind}>)", f"case when <bool> then <{kind}> end"] * 5
        return f"({self.expand(self.r.choice(rules) if depth > 0 else rules[0], depth - 1)})"

    def aggregate(self, kind: str, sums: bool) -> str:
        names = ["min", "max"] + ["sum"] * 2 * sums
        return f"{self.r.choice(names)}({self.expression(kind, 1)})"

    def add_view(self, name: str, source: str, scope: dict[str, str], grouped: bool) -> None:
        self.scope = scope
        kinds = {f"{name}_{i}": kind for i, kind in enumerate([*RULES, "bool", "time", "day"])}
        if grouped:  # a materialized view refuses the minimum of decimals of mixed scale
            kinds = {column: kind for column, kind in kinds.items() if kind != "loose"}
        results = ", ".join(
            (self.aggregate(kind, kind in SUMMABLE) if grouped else self.expression(kind, 1))
            + f" as {column}"
            for column, kind in kinds.items()
        )
        way = self.r.choice([self.keyed, set(), self.hidden])
        if not grouped and source[1:] in self.hidden:
            way = self.hidden
        way.add(name)
        key = ("t.g" if grouped else "t.id") + " + 0" * (way is self.hidden)
        keys = f"{key} as id, {'count(*) as g' if grouped else 'g'}"
        end = " group by t.g" * grouped
        alias = " t" * source.startswith("@")
        self.views[name] = f"select {keys}, {results} from {source}{alias}{end}", kinds

    def result(self, kind: str, shape: str) -> str:
        if shape == "group":
            return self.aggregate(kind, kind in SUMMABLE)
        if shape == "window":
            call = self.r.choice([self.aggregate(kind, kind in SUMMABLE), f"lag(<{kind}>)"])
            return self.expand(call, 1) + " over (partition by a.g order by a.id)"
        return self.expression(kind, self.r.randint(0, 2))

    def query(self) -> Query:
        r, self.has_params = self.r, True
        view, other = r.choices(list(self.views), k=2)
        shape = r.choice(["rows", "rows", "join", "group", "window", "union", "each", "exists"])
        self.scope = {f"a.{column}": kind for column, kind in self.views[view][1].items()}
        joined = {f"b.{column}": kind for column, kind in self.views[other][1].items()}
        self.scope |= joined if shape == "join" else {}
        kinds = {f"c{i}": r.choice([*RULES, *["bool"] * 8]) for i in range(3)}
        results = ", ".join(f"{self.result(kind, shape)} as {name}" for name, kind in kinds.items())
        luck = r.random()
        where = r.choice(INVALID if luck < 0.03 else MISTYPED if luck < 0.08 else ["<bool>", "1"])
        source, where = f"from @{view} a", f"where {self.expand(where, 1)}"
        if shape == "union":
            others = ", ".join(self.result(kind, shape) for kind in kinds.values())
            where += f" union all select -a.id, {others} {source}"
        self.scope |= joined if shape == "exists" else {}
        rest = {
            "join": f"{source} left join @{other} b on b.id = a.g and <bool> {where} order by 1",
            "group": f"{source} {where} group by 1 order by 1",
            "each": f", e.value {source}, json_each(<json>) e {where} order by 1, e.id",
            "exists": f", exists (select 1 from @{other} b where <bool>) as found "
            f"{source} {where} order by 1",
        }.get(shape, f"{source} {where} order by c0, 1")
        key = "a.g" if shape == "group" else "a.id"
        if shape == "group" and luck > 0.5 and self.edition >= 4:  # the rule nested-json
            key = "a.id"  # only some forms need a sorter for it
            rest = f", json_group_array(e.value) as list {source}, json_each('[[1]]') e group by 1"
        return Query(f"select {key}, {results} {self.expand(rest, 1)}", view, kinds, luck < 0.03)
