# SPDX-License-Identifier: Apache-2.0
"""Generates random changes of a target's job, and models the rows that the job then has."""

import random
from itertools import count

from tests.model.targets.column_types import NULL, Value, same
from tests.model.targets.tables import SPECIAL, UNKNOWN_KIND, Row, Table, Target

BULK_ROWS = 220  # enough for COPY


class Workload:
    """Rows are indexed by the text of their key in PostgreSQL."""

    def __init__(self, target: Target):
        self.target, self.rng = target, random.Random(f"{target.seed} changes")
        self.rows: dict[str, dict[str, Row]] = {t: {} for t in target.tables}
        self.deleted: dict[str, set[str]] = {t: set() for t in target.tables}  # at any time
        self.swapped: set[str] = set()  # the tables in which a unique value has changed its row
        self.had_guess: set[str] = set()  # the tables that have had an ambiguous spelling
        self.invalid_share = 0.0
        self.numbers = count(1)
        self.writes: list[dict] = []
        self.records: list[tuple[str, dict]] = []  # not sent yet

    def is_invalid(self) -> bool:
        return self.rng.random() < self.invalid_share

    def choose(self, values: list[Value]) -> Value:
        any_value = self.invalid_share and self.rng.random() < 0.5
        return self.rng.choice([v for v in values if any_value or not v.may_park])

    def new_row(self, t: Table, key: Value) -> Row:
        rng, rows = self.rng, self.rows[t.name]
        u = rng.choice([next(self.numbers)] * 5 + [None])
        row = Row(key, u, rng.randrange(100), rng.randint(1, 2))
        row = row._replace(v=self.choose([*t.type.values, NULL]))
        if "to-mirror" in t.has:
            parents = [r.id for r in self.rows["parents"].values()]
            choices = t.parent_key.values if self.is_invalid() else [*parents, NULL]
            # Unfit keys have no expected text: as a reference, an upper-case uuid is valid.
            row = row._replace(parent=rng.choice([key for key in choices if not key.may_park]))
        for feature, n in SPECIAL.items():
            if feature in t.has and self.is_invalid():
                row = row._replace(n=n)
        if rows and self.is_invalid():
            row = row._replace(u=rng.choice(list(rows.values())).u)
        return row._replace(kind=UNKNOWN_KIND) if self.is_invalid() else row

    def put(self, t: Table, row: Row):
        self.rows[t.name][row.id.stored] = row
        if row.v.guess:
            self.had_guess.add(t.name)
        if t.is_mirror:
            self.writes.append({"table": t.name, "id": row.id.sent, "row": row.sent()})
        else:
            self.records.append((record_key(row), row.sent()))

    def append(self, t: Table, n: int):
        for _ in range(n):
            self.put(t, self.new_row(t, *same(len(self.rows[t.name]) + 1)))

    def delete(self, t: Table, key: Value):
        del self.rows[t.name][key.stored]
        self.deleted[t.name].add(key.stored)
        self.writes.append({"table": t.name, "id": key.sent})
        if t.name == "parents" and not self.is_invalid():
            items = self.target.tables["items"]
            for child in [r for r in self.rows["items"].values() if r.parent == key]:
                if self.rng.random() < 0.5:
                    self.delete(items, child.id)
                else:
                    self.put(items, self.new_row(items, child.id))

    def commit(self):
        if self.writes:
            self.records.append(("writes", {"writes": self.writes}))
        self.writes = []

    def fill(self):
        """Writes some valid rows. A third of the seeds never write any others."""
        for t in self.target.parents_first():
            for key in t.key.values[:6]:
                self.put(t, self.new_row(t, key))
            self.commit()
        self.invalid_share = self.rng.choice((0, 0.1, 0.2))

    def change(self):
        rng = self.rng
        t = rng.choice(list(self.target.tables.values()))
        rows, how = list(self.rows[t.name].values()), rng.random()
        if not t.is_mirror:
            self.append(t, BULK_ROWS if how < 0.03 and len(rows) < BULK_ROWS else 1)
        elif how < 0.2 and len(rows) > 2:
            cycle = rng.sample(rows, rng.randint(2, 3))
            for i, row in enumerate(cycle):
                self.put(t, row._replace(u=cycle[i - 1].u))
            self.swapped.add(t.name)
        elif how < 0.4 and rows:
            self.delete(t, (old := rng.choice(rows)).id)
            if rng.random() < 0.3:  # another key takes its unique value
                self.put(t, self.new_row(t, self.choose(t.key.values))._replace(u=old.u))
                self.swapped.add(t.name)
        else:
            self.put(t, self.new_row(t, self.choose(t.key.values)))
        self.commit()

    def update_all(self):
        """Changes each mirrored row in a column that no constraint relates to other rows."""
        for t in self.target.tables.values():
            for row in list(self.rows[t.name].values()) if t.is_mirror else ():
                self.put(t, row._replace(n=self.rng.randrange(200, 300)))
        self.commit()


def record_key(appended: Row) -> str:
    return f"k{appended.id.sent % 23}"
