# SPDX-License-Identifier: Apache-2.0
"""Generates random writes over small domains with NULLs, so that rows often join and collide."""

import json
import random
import re
from collections.abc import Sequence
from typing import Any

from tests.model.views.view_case import Case, Steps, View, Write

COMMON = "g integer, x integer, s text"
TABLES = {
    "a": f"id integer primary key, k integer, {COMMON}, r real, unused integer",
    "b": "id integer primary key, k integer, g integer not null default 0, x integer, s text",
    "c": f"id integer not null, n integer not null, k integer, {COMMON}, primary key (id, n)",
    "d": f"code text primary key, id integer unique, k integer, {COMMON}, tag text collate nocase",
    "e": "id integer primary key, k integer references b (id) on delete cascade on update cascade, "
    f"parent integer references e (id) on delete cascade, {COMMON}, "
    "twice integer generated always as (x * 2)",
    "m": "id integer primary key, k integer, at time, price decimal(10,2), ok bool, doc json",
}
COLUMNS = {
    "a": "id k g x s r unused",
    "b": "id k g x s",
    "c": "id n k g x s",
    "d": "code id k g x s tag",
    "e": "id k parent g x s",
    "m": "id k at price ok doc",
}
KEYS = {"c": ("id", "n"), "d": ("code",)}
IDS = [1, 2, 3, 4, 5, 6]
HOUR = 3_600_000
DOMAINS: dict[str, Sequence[Any]] = {
    "id": IDS,
    "n": [1, 2, 3],
    "code": ["p", "q", "r", "P", "1", "2"],
    "k": [*IDS, None],
    "parent": [*IDS, None, None, None, None],
    "g": [0, 1, 2, None],
    "x": [-2, 0, 1, 2, 3, 5, None],
    "s": ["p", "q", "P", "", "1", None],
    "tag": ["p", "P", "q", "Q", None],
    "r": [-1.5, 0.25, 2.0, 8.5, None],  # sums of these are exact in any order
    "unused": [0, 1],
    "at": [1_767_225_600_000 + n * HOUR for n in (-1, 0, 5, 23, 30)] + [None],
    "price": [-50, 0, 199, 1000, 1250, None],
    "ok": [0, 1, None],
    "doc": [json.dumps(d, separators=(",", ":")) for d in ({"n": 1}, {"n": 2}, [1, 2])] + [None],
}


def literal(value: Any) -> str:
    return "null" if value is None else repr(value)


class Writes:
    def __init__(self, r: random.Random, tables: Sequence[str]):
        self.r, self.tables = r, tables

    def value(self, table: str, column: str) -> Any:
        value = self.r.choice(DOMAINS[column])
        return 0 if value is None and (table, column) == ("b", "g") else value

    def row(self, table: str) -> dict[str, Any]:
        return {column: self.value(table, column) for column in COLUMNS[table].split()}

    def equalities(self, table: str, columns: Sequence[str], separator: str) -> str:
        return separator.join(f"{c} = {literal(self.value(table, c))}" for c in columns)

    def insert(self, table: str, verb: str, row: dict[str, Any] | None = None) -> str:
        row = row or self.row(table)
        values = ", ".join(map(literal, row.values()))
        return f"{verb} into {table} ({', '.join(row)}) values ({values})"

    def statement(self, table: str) -> str:
        r, key = self.r, KEYS.get(table, ("id",))
        others = [c for c in COLUMNS[table].split() if c not in key]
        one = self.equalities(table, key, " and ")
        change = self.equalities(table, r.sample(others, r.choice((1, 1, 2))), ", ")
        whole = ", ".join(f"{c} = excluded.{c}" for c in others)
        low = r.choice(IDS)
        # Which of several rows gets a unique value would depend on the query plan.
        several = one if "id = " in change else f"k >= {low}"
        forms = [
            (5, self.insert(table, "insert or ignore")),
            (4, f"{self.insert(table, 'insert')} on conflict do update set {whole}"),
            (2, f"{self.insert(table, 'insert')} on conflict do update set {change}"),
            (5, f"update or ignore {table} set {change} where {one}"),
            (1, f"update or ignore {table} set {change} where {several}"),
            (1, f"update or ignore {table} set {self.equalities(table, key, ', ')} where {one}"),
            (2, f"delete from {table} where {one}"),
            (0.5, f"delete from {table} where id between {low} and {low + 2}"),
            (0.1, f"delete from {table}"),
        ]
        return r.choices([sql for _, sql in forms], [weight for weight, _ in forms])[0]

    def write(self) -> Write:
        r = self.r
        table, kind = r.choice(self.tables), r.random()
        write: Write
        if kind < 0.2 and table in "abc":  # these pass through the write-back buffer
            write = {"put": table, "row": self.row(table)}
        elif kind < 0.25 and table in "ab":
            write = {"delete": table, "key": r.choice(IDS)}
        elif kind < 0.35:  # jobs cannot use `insert or replace`; this has the same effect
            row = self.row(table)
            one = " and ".join(f"{c} = {literal(row[c])}" for c in KEYS.get(table, ("id",)))
            write = {"first": f"delete from {table} where {one}"}
            write["sql"] = self.insert(table, "insert or ignore", row)
        else:
            write = {"sql": self.statement(table)}
        fails = r.random() < 0.04
        write |= {"read": True} if r.random() < (0.5 if fails else 0.03) else {}
        return write | ({"fail": True} if fails else {})

    def steps(self, count: int) -> Steps:
        """Returns one step that fills the tables, and then steps of 1 to 30 writes."""
        fill = [{"sql": self.insert(t, "insert or ignore")} for t in self.tables for _ in range(6)]
        sizes = self.r.choices((1, 2, 3, 5, 8, 14, 30), (4, 4, 4, 4, 3, 2, 1), k=count - 1)
        return [fill, *([self.write() for _ in range(size)] for size in sizes)]


def with_writes(name: str, views: Sequence[View], r: random.Random, steps: int) -> Case:
    """Returns a case that writes to the tables that the views read."""
    text = " ".join(view.sql for view in views)
    used = set(re.findall(r"(?:from|join|,)\s+([a-em])\b(?!\.)", text))
    used |= {"b"} if "e" in used else set()
    tables = {table: TABLES[table] for table in sorted(used)}
    writes = Writes(r, list(tables)).steps(steps)
    if any(view.failing for view in views):  # a test must not end with view errors
        writes.append([{"sql": f"delete from {table}"} for table in tables])
    return Case(name, tables, views, writes)


def with_shuffled_columns(case: Case, r: random.Random) -> Case:
    """Gives each table a further `real` column and a random order, and follows its changes."""
    tables = {}
    for name, body in case.tables.items():
        columns, *key = re.split(r", (?=primary key)", body)
        parts = [*columns.split(", "), "spare real"]
        tables[name] = ", ".join(r.sample(parts, len(parts)) + key)
    followed = [View(name, "", KEYS.get(name, ("id",))) for name in tables]
    return case._replace(tables=tables, followed=followed)
