# SPDX-License-Identifier: Apache-2.0
"""Generates views from a seed, by composing relations that know their columns and a unique key.

Every view is one that leat must accept. Orders are total, so the plain SQL has one result.
"""

import random
from collections.abc import Callable
from typing import NamedTuple

from tests.model.views.view_case import View

MAX_KEY = 6


class Relation(NamedTuple):
    """A table's name, or a `select`. All columns are integers, except those in `texts`."""

    sql: str
    numbers: list[str]
    texts: list[str]
    key: list[str]
    parts: tuple[tuple[str, list[str], str], ...] = ()  # of a select: its verb, items and the rest

    def under(self, alias: str) -> Relation:
        numbers, texts, key = ([f"{alias}.{c}" for c in names] for names in self[1:4])
        return Relation(f"{self.sql} {alias}", numbers, texts, key)


TABLES = [
    Relation("a", ["id", "k", "g", "x"], ["s"], ["id"]),
    Relation("b", ["id", "k", "g", "x"], ["s"], ["id"]),
    Relation("c", ["id", "n", "k", "g", "x"], ["s"], ["id", "n"]),
    Relation("d", ["id", "k", "g", "x"], ["s"], ["code"]),
    Relation("e", ["id", "k", "parent", "g", "x", "twice"], ["s"], ["id"]),
]


def select(items: list[str], rest: str, key: int, texts: int = 0, verb: str = "select") -> Relation:
    """Names the items. The first `key` of them are the key, and the last `texts` are text."""
    names = [f"c{i}" for i in range(len(items))]
    listed = [f"{item} as {name}" for item, name in zip(items, names, strict=True)]
    is_text = [i >= len(items) - texts or item.endswith(".code") for i, item in enumerate(items)]
    numbers = [name for name, text in zip(names, is_text, strict=True) if not text]
    return Relation(
        f"{verb} {', '.join(listed)} {rest}",
        numbers,
        names[len(items) - texts :],
        names[:key],
        ((verb, listed, rest),),
    )


class Generator:
    def __init__(self, r: random.Random, keyless: bool):
        self.r = r
        self.keyless = keyless
        self.names = 0
        self.views: list[View] = []
        self.ctes: list[str] = []
        self.full_scan = r.random() < 0.1

    def name(self, prefix: str) -> str:
        self.names += 1
        return f"{prefix}{self.names}"

    def chance(self, probability: float) -> bool:
        return self.r.random() < probability

    def table(self) -> Relation:
        return self.r.choices(TABLES, (4, 4, 3, 2, 1))[0].under(self.name("t"))

    def source(self, depth: int) -> Relation:
        """Returns a table, or a query as a derived table, a CTE or a view."""
        if depth <= 0 or self.chance(0.65):
            return self.table()
        form = self.r.choice(("derived", "derived", "cte", "plain", "materialized"))
        if form in ("plain", "materialized"):
            name = self.name("w")
            inner = self.view(name, depth - 1, form == "materialized")
        else:
            inner = self.query(depth - 1)
            name = self.name("q") if form == "cte" else f"({inner.sql})"
            self.ctes += [f"{name} as ({inner.sql})"] if form == "cte" else []
        return inner._replace(sql=name).under(self.name("t"))

    def number(self, scope: Relation) -> str:
        x, y = self.r.choice(scope.numbers), self.r.choice(scope.numbers)
        forms = [f"{x} + {y}", f"coalesce({x}, 0)", f"{x} % 2", f"iif({x} > 1, {y}, null)"]
        return x if self.chance(0.7) else self.r.choice(forms)

    def condition(self, scope: Relation) -> str:
        r = self.r
        x, y, n = r.choice(scope.numbers), r.choice(scope.numbers), r.randint(0, 3)
        forms = [f"{x} > {n}", f"{x} <> {n}", f"{x} is not null", f"{x} <= {y}", f"{x} is not {n}"]
        forms += [f"({x} is null or {y} > {n})", f"{x} in (1, 2, 5)", f"coalesce({x}, 0) < 3"]
        forms += [f"{text} <> 'p'" for text in scope.texts[:1]]
        return r.choice(forms)

    def link(self, inner: Relation, outer: Relation) -> str:
        x, y = self.r.choice(inner.numbers), self.r.choice(outer.numbers)
        if self.full_scan and self.chance(0.4):
            return self.r.choice((f"{x} < {y}", f"{x} is {y}", f"{x} = coalesce({y}, 1)"))
        if inner.texts and outer.texts and self.chance(0.1):
            x, y = self.r.choice(inner.texts), self.r.choice(outer.texts)
        return f"{x} = {y}" if self.chance(0.5) else f"{y} = {x}"

    def correlated(self, outer: Relation, nesting: int) -> tuple[Relation, str]:
        """Returns the table of a subquery, and its text from `from` on."""
        inner = self.table()
        text, conditions = f"from {inner.sql}", [self.link(inner, outer)]
        if self.chance(0.15):
            other = self.table()
            text += f" {self.r.choice(('join', 'left join'))} {other.sql}"
            text += f" on {self.link(other, inner)}"
            conditions.append(self.condition(other))
        if self.chance(0.4):
            both = inner._replace(numbers=inner.numbers + outer.numbers[:1])
            conditions.append(self.condition(both))
        if nesting > 0 and self.chance(0.25):
            conditions.append(self.predicate(inner, nesting - 1))
        return inner, f"{text} where {' and '.join(conditions)}"

    def scalar(self, outer: Relation, nesting: int = 1) -> str:
        inner, rest = self.correlated(outer, nesting)
        x = self.r.choice(inner.numbers)
        call = self.r.choice(("count(*)", f"sum({x})", f"min({x})", f"max({x})"))
        return f"(select {call} {rest})"

    def predicate(self, outer: Relation, nesting: int = 1) -> str:
        r, x = self.r, self.r.choice(outer.numbers)
        kind = r.choice(("exists", "not exists", "in", "correlated in", "scalar", "or"))
        if kind == "scalar":
            return f"{x} {r.choice(('>=', '<>'))} {self.scalar(outer, nesting)}"
        if kind == "in":
            inner = self.table()
            verb = "not in" if self.full_scan and self.chance(0.5) else "in"
            rest = f"from {inner.sql} where {self.condition(inner)}"
            return f"{x} {verb} (select {r.choice(inner.numbers)} {rest})"
        inner, rest = self.correlated(outer, nesting)
        if kind == "correlated in":
            return f"{x} {r.choice(('in', 'not in'))} (select {r.choice(inner.numbers)} {rest})"
        if kind == "or":
            return f"({self.condition(outer)} or exists (select 1 {rest}))"
        return f"{kind} (select 1 {rest})"

    def join(self, left: Relation, right: Relation, kind: str) -> Relation:
        to_one = kind in ("join", "left join") and set(right.key) <= set(right.numbers)
        to_one = to_one and len(right.key) <= 2 and self.chance(0.55)
        if to_one:
            on = [f"{column} = {self.r.choice(left.numbers)}" for column in right.key]
        else:
            on = [self.link(right, left)]
        both = Relation("", left.numbers + right.numbers, left.texts + right.texts, [])
        on += [self.condition(both)] if self.chance(0.25) else []
        return both._replace(
            sql=f"{left.sql} {kind} {right.sql} on {' and '.join(on)}",
            key=left.key + ([] if to_one and not self.keyless else right.key),
        )

    def scope(self, depth: int) -> Relation:
        """Returns joined and filtered sources. Its `sql` starts with `from`."""
        if self.chance(0.08):
            kind = self.r.choice(("full join", "right join"))
            scope = self.join(self.table(), self.table(), kind)
        else:
            scope = self.source(depth)
            for _ in range(self.r.choice((0, 0, 0, 1, 1, 1, 2, 3))):
                if len(scope.key) < MAX_KEY - 1:
                    kind = self.r.choice(("join", "left join"))
                    scope = self.join(scope, self.source(depth - 1), kind)
        conditions = [self.condition(scope)] if self.chance(0.35) else []
        conditions += [self.predicate(scope)] if self.chance(0.25) else []
        where = f" where {' and '.join(conditions)}" if conditions else ""
        return scope._replace(sql=f"from {scope.sql}{where}")

    def keyed(self, scope: Relation, values: list[str], rest: str = "") -> Relation:
        """Selects the scope's key and the values."""
        texts = scope.texts[:1] if self.chance(0.4) else []
        result = select(scope.key + values + texts, scope.sql + rest, len(scope.key), len(texts))
        textual = {f"c{i}" for i, column in enumerate(scope.key) if column not in scope.numbers}
        return result._replace(numbers=[c for c in result.numbers if c not in textual])

    def rows(self, depth: int) -> Relation:
        scope = self.scope(depth)
        values = [self.number(scope) for _ in range(self.r.randint(1, 3))]
        return self.keyed(scope, values + ([self.scalar(scope)] if self.chance(0.2) else []))

    def aggregate(self, scope: Relation) -> str:
        x = self.number(scope)
        calls = ["count(*)", f"count({x})", f"sum({x})", f"sum({x})", f"min({x})", f"max({x})"]
        column = self.r.choice(scope.numbers[-2:])  # few, so that aggregates share them
        counted = self.r.choice([column, f"abs({x})", *scope.texts[-1:]])
        distinct = [f"count(distinct {x})", f"count(distinct {counted})", f"sum(distinct {column})"]
        call = self.r.choice(calls + distinct)
        filtered = self.chance(0.4 if call in distinct else 0.1)
        return call + (f" filter (where {self.condition(scope)})" if filtered else "")

    def groups(self, depth: int) -> Relation:
        scope = self.scope(depth)
        by = list(dict.fromkeys(self.number(scope) for _ in range(self.r.choice((1, 1, 2)))))
        values = [self.aggregate(scope) for _ in range(self.r.randint(1, 3))]
        if self.chance(0.15):
            values.append(f"cast(avg({self.number(scope)}) * 4 as integer)")
        having = f" having {self.aggregate(scope)} > 1" if self.chance(0.25) else ""
        return select(by + values, f"{scope.sql} group by {', '.join(by)}{having}", len(by))

    def distinct(self, depth: int) -> Relation:
        scope, width = self.scope(depth), self.r.randint(1, 2)
        items = [self.number(scope) for _ in range(width)]
        return select(items, scope.sql, width, verb="select distinct")

    def set_operation(self, depth: int) -> Relation:
        width = self.r.randint(1, 2)
        scopes = [self.scope(depth - 1) for _ in range(self.r.choice((2, 2, 3)))]
        arms = [select([self.number(s) for _ in range(width)], s.sql, width) for s in scopes]
        verbs = ("union", "intersect", "except")
        rest = "".join(f" {self.r.choice(verbs)} {arm.sql}" for arm in arms[1:])
        return arms[0]._replace(sql=arms[0].sql + rest, parts=())

    def union_all(self, depth: int) -> Relation:
        scopes = [self.scope(depth - 1) for _ in range(2)]
        if any(not set(s.key) <= set(s.numbers) for s in scopes):
            return self.rows(depth)
        width = max(len(s.key) for s in scopes)
        arms = [
            select([str(i), *(s.key + ["0"] * width)[:width], self.number(s)], s.sql, width + 1)
            for i, s in enumerate(scopes)
        ]
        return arms[0]._replace(
            sql=f"{arms[0].sql} union all {arms[1].sql}", parts=arms[0].parts + arms[1].parts
        )

    def order(self, scope: Relation) -> str:
        direction = self.r.choice(("", " desc", " desc", " nulls last"))
        ties = dict.fromkeys(scope.key + scope.numbers) if self.keyless else scope.key
        return f"order by {self.number(scope)}{direction}, {', '.join(ties)}"

    def windows(self, depth: int) -> Relation:
        scope = self.scope(depth)
        by = f"partition by {self.number(scope)}"
        by = "" if self.full_scan and self.chance(0.5) else by
        x, total = self.number(scope), self.order(scope)
        calls = [
            f"row_number() over ({by} {total})",
            f"rank() over ({by} order by {x})",
            f"sum({x}) over ({by})",
            f"lag({x}) over ({by} {total})",
            f"max({x}) over ({by} {total} rows between 1 preceding and 1 following)",
        ]
        return self.keyed(scope, self.r.sample(calls, self.r.randint(1, 2)))

    def top(self, depth: int) -> Relation:
        scope = self.scope(depth)
        by = self.number(scope)
        place = f"row_number() over (partition by {by} {self.order(scope)})"
        inner = select([by, place, self.number(scope)], scope.sql, 2)
        return inner._replace(
            sql=f"select * from ({inner.sql}) where c1 <= {self.r.randint(1, 3)}", parts=()
        )

    def top_ranks(self, depth: int) -> Relation:
        r, scope = self.r, self.scope(depth)
        ways = ("", " desc", " nulls last", " desc nulls first")
        terms = r.sample([self.number(scope), self.number(scope), *scope.texts], r.randint(1, 2))
        order = ", ".join(term + r.choice(ways) for term in terms)
        window = f"partition by {self.number(scope)} order by {order}"
        inner = self.keyed(scope, [f"{r.choice(('rank', 'dense_rank'))}() over ({window})"])
        bound = f"c{len(scope.key)} {r.choice(('<=', '<=', '<', '='))} {r.randint(1, 3)}"
        return inner._replace(sql=f"select * from ({inner.sql}) where {bound}", parts=())

    def limit(self, depth: int) -> Relation:
        scope = self.scope(depth)
        rest = f" {self.order(scope)} limit {self.r.randint(1, 4)}"
        rest += f" offset {self.r.randint(0, 2)}" if self.keyless and self.chance(0.5) else ""
        return self.keyed(scope, [self.number(scope)], rest)

    def query(self, depth: int) -> Relation:
        forms: dict[Callable[[int], Relation], int] = {
            self.rows: 9,
            self.groups: 5,
            self.distinct: 1,
            self.set_operation: 1,
            self.union_all: 1,
            self.windows: 1,
            self.top: 1,
            self.top_ranks: 2,
            self.limit: 1,
        }
        return self.r.choices(list(forms), list(forms.values()))[0](depth)

    def without_key(self, result: Relation) -> Relation:
        """Leaves out most key columns. Rows that tie on the result's `key` are then equal, so that
        orders still determine a multiset."""
        last = result.numbers[-1]
        kept = [c for c in result.numbers if c not in result.key or c == last or self.chance(0.3)]
        sql = " union all ".join(
            f"{verb} {', '.join(items[int(c[1:])] for c in kept)} {rest}"
            for verb, items, rest in result.parts
        )
        return Relation(sql or f"select {', '.join(kept)} from ({result.sql})", kept, [], kept)

    def view(self, name: str, depth: int, materialized: bool = True) -> Relation:
        """Appends a view to `views`, behind those that it reads."""
        outer, self.ctes = self.ctes, []
        result = self.query(depth)
        if self.keyless and self.chance(0.7):
            result = self.without_key(result)
        sql = (f"with {', '.join(self.ctes)} " if self.ctes else "") + result.sql
        self.views.append(
            View(name, sql, tuple(result.key), self.full_scan, materialized, keyless=self.keyless)
        )
        self.ctes = outer
        return result


def generate(r: random.Random, keyless: bool = False) -> list[View]:
    generator = Generator(r, keyless)
    generator.view("v", r.choice((0, 1, 1, 2)))
    return generator.views
