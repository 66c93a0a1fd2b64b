# SPDX-License-Identifier: Apache-2.0
"""The source tables of the comparison with Debezium, and seeded random changes and DDL on them."""

import random
from collections import Counter
from dataclasses import dataclass, replace

from tests.interop.debezium.column_types import USER_TYPES, Column, columns, literal
from tests.support.postgres_test_server import Session

ID = Column("id", "int4", "int4", False, ())
# Debezium has no placeholder for these, and sends null for a large value that has not changed.
WITHOUT_PLACEHOLDER = {"c_numeric", "c_varbit", "a_float8"}
UUID = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a1"


@dataclass
class Table:
    name: str
    key: list[Column]  # the first is always ID
    others: list[Column]
    partitions: int = 1  # of its topics
    absent: frozenset[str] = frozenset()  # the columns that the source does not have at present
    ddl_lsn: int = 0  # the position of the last DDL statement

    @property
    def columns(self) -> list[Column]:
        return self.key + self.others

    @property
    def present(self) -> list[Column]:
        return [c for c in self.others if c.name not in self.absent]


def large_columns() -> list[Column]:
    """Returns columns with values that PostgreSQL stores out of line, and with a small one."""
    def scalar(base: str, pattern: str, unit: str) -> Column:
        return Column(f"c_{base}", base, base, False,
                      tuple(pattern % (first + unit * n)
                            for first, n in (("1", 3000), ("10", 3100), ("1", 1))))

    def array(base: str, one: str, other: str, n: int) -> Column:
        return Column(f"a_{base}", base, base + "[]", True,
                      tuple("{" + ",".join(v) + "}" for v in ([one] * n, [other] * n, [one])))

    return [Column("n", "int4", "int4", False, tuple(map(str, range(100)))),
            scalar("text", "%s", "ü"), scalar("varchar", "%s", "x"), scalar("bytea", "%s", "x"),
            scalar("jsonb", '{"a":"%s"}', "x"), scalar("xml", "<a>%s</a>", "x"),
            scalar("numeric", "%s", "77"), scalar("varbit", "%s", "10101010"),
            array("text", "x" * 50, "y" * 50, 60), array("int4", "1", "2", 600),
            array("int8", "1", "2", 300), array("uuid", UUID + "1", UUID + "2", 150),
            array("date", "2026-01-01", "1969-01-01", 600), array("float8", "1.5", "2", 300),
            array("bytea", "x" * 50, "y" * 50, 60)]


def typed_table() -> Table:
    """Returns a table with a composite key, whose copies have decimal, time and real columns."""
    def column(name: str, base: str, sql: str, stored: str, *values: str) -> Column:
        return Column(name, base, sql, False, values, stored)

    return Table("typed", [
        ID, column("code", "text", "text", "", "a", 'ü "b"', "7"),
        column("day", "date", "date", "", "2026-02-01", "1969-12-31"),
        column("tag", "bytea", "bytea", "", "\\x00ff", "tag")], [
        column("total", "numeric", "numeric(10,2)", "decimal(10,2)", "19.90", "-0.01", "0"),
        column("fee", "money", "money", "decimal(12,2)", "1204.50", "-3"),
        column("ratio", "float8", "float8", "real", "0.1", "1e300", "-2"),
        column("seen", "timestamp", "timestamp", "time(6)", "2026-02-01 08:00:00.123456",
               "1969-12-31 23:59:59.999999"),
        column("paid", "timestamptz", "timestamptz", "time(6)", "2026-02-01 08:00:00.000001+02")],
        partitions=3)


def destroyed_table(arrays: list[Column]) -> Table:
    """Returns a table for values of which Debezium sends so little that leat may park the record:
    arrays with two dimensions, and an interval that overflows 64 bits of microseconds. Its first
    row has every such array, and the others have one value each."""
    alone = ["a_int4", "a_date", "a_text"]
    others = [Column("c_interval", "interval", "interval", False,
                     (*[None] * (1 + len(alone)), "178000000 years"))]
    for c in (c for c in arrays if c.values):
        nested = f"{{{c.values[0]}{';' if c.base == 'box' else ','}{c.values[0]}}}"
        others.append(replace(c, values=(nested, *(nested if c.name == name else None
                                                   for name in alone))))
    return Table("destroyed", [ID], others)


class Workload:
    def __init__(self, db: Session, seed: int) -> None:
        self.db, self.random, self.last_id = db, random.Random(seed), 0
        self.counts: Counter[str] = Counter()
        db.sql(USER_TYPES)
        every = columns(db)
        spare = [Column(f"x{i}", "int4", "int4", False, ("1", "-20", "300"), "any")
                 for i in range(5)]
        self.evolving = Table("evolving", [ID], spare, absent=frozenset({"x3", "x4"}))
        arrays = [c for c in every if c.is_array]
        large = large_columns()
        marked = [c for c in large if c.name not in WITHOUT_PLACEHOLDER]
        self.changing = [Table("scalars", [ID], [c for c in every if not c.is_array]),
                         Table("arrays", [ID], arrays),
                         Table("toasted", [ID], marked, partitions=3),
                         Table("toasted_full", [ID], large), typed_table(), self.evolving]
        self.unmarked = Table("toasted_unmarked", [ID], [c for c in large if c not in marked[1:]])
        self.tables = [*self.changing, destroyed_table(arrays), self.unmarked]
        for t in self.tables:
            declared = ", ".join(f"{c.name} {c.sql}" for c in t.key + t.present)
            is_toasted = t.name.startswith("toasted")  # the others keep all values in line
            db.sql(f"create table {t.name} ({declared},"
                   f" primary key ({', '.join(c.name for c in t.key)}))"
                   f" with (toast_tuple_target = {2000 if is_toasted else 8160})")
            for c in t.others[1:] if is_toasted else []:
                db.sql(f"alter table {t.name} alter {c.name} set storage external")
        for name in ("typed", "toasted_full"):
            db.sql(f"alter table {name} replica identity full")

    def new_id(self) -> str:
        self.last_id += 1
        return str(self.last_id)

    def value(self, c: Column) -> str | None:
        return self.random.choice(c.values) if c.values and self.random.random() < 0.9 else None

    def insert(self, t: Table, values: list[str | None]) -> int:
        key = [self.new_id(), *(self.random.choice(c.values) for c in t.key[1:])]
        self.db.sql(f"insert into {t.name} ({', '.join(c.name for c in t.key + t.present)})"
                    f" values ({', '.join(map(literal, [*key, *values]))})")
        self.counts["inserts"] += 1
        return self.last_id

    def insert_every_value(self, for_snapshot: bool = False) -> None:
        """Debezium's snapshot fails on a refcursor, because JDBC tries to fetch from the cursor."""
        for t in self.tables:
            for i in range(max(len(c.values) for c in t.present if c.name != "n")):
                self.insert(t, [None if i >= len(c.values) or for_snapshot and c.base == "refcursor"
                                else c.values[i] for c in t.present])

    def update_beside_unmarked_values(self) -> None:
        self.db.sql(f"update {self.unmarked.name} set n = n + 1")

    def insert_markers(self) -> dict[str, int]:
        """Inserts a last row into each table, and returns their ids."""
        return {t.name: self.insert(t, [None] * len(t.present)) for t in self.tables}

    def change(self, t: Table, kind: str) -> None:
        ids = [row[0] for row in self.db.sql(f"select id from {t.name} order by 1")]
        if kind == "inserts" or not ids:
            self.insert(t, [self.value(c) for c in t.present])
            return
        where = f"where id = {self.random.choice(ids)}"
        some = self.random.sample(t.present, self.random.randint(1, 1 + len(t.present) // 4))
        new = ", ".join(f"{c.name} = {literal(self.value(c))}" for c in some)
        self.db.sql({"updates": f"update {t.name} set {new} {where}",
                     "key changes": f"update {t.name} set id = {self.new_id()} {where}",
                     "deletes": f"delete from {t.name} {where}",
                     "truncates": f"truncate {t.name}"}[kind])
        self.counts[kind] += 1

    def transaction(self) -> None:
        before = self.counts.copy()
        self.db.sql("begin")
        for kind in self.random.choices(
                ["inserts", "updates", "key changes", "deletes", "truncates"], [28, 45, 15, 11, 1],
                k=self.random.randint(1, 5)):
            self.change(self.random.choice(self.changing), kind)
        if self.random.random() < 0.9:
            self.db.sql("commit")
        else:
            self.db.sql("rollback")
            self.counts = before + Counter(rollbacks=1)

    def ddl(self) -> None:
        """Adds, drops, renames or rewrites a column of the table `evolving`."""
        t = self.evolving
        old = self.random.choice(t.present)
        new = self.random.choice(sorted(t.absent)) if t.absent else ""
        kind = self.random.choice(["rewrite", *(["add", "default", "rename"] if new else []),
                                   *(["drop"] if len(t.present) > 1 else [])])
        base = self.random.choice(["int4", "int8", "text"])
        action, gone, come = {
            "add": (f"add {new} {base}", "", new),
            "default": (f"add {new} {base} default '5'", "", new),
            "drop": (f"drop {old.name}", old.name, ""),
            "rename": (f"rename {old.name} to {new}", old.name, new),
            "rewrite": (f"alter {old.name} drop default, alter {old.name} type {base}"
                        f" using {old.name}::int8 + 1", "", old.name)}[kind]
        self.db.sql(f"alter table {t.name} {action}")
        base = old.base if kind == "rename" else base
        t.others = [replace(c, base=base, sql=base) if c.name == come else c for c in t.others]
        t.absent = (t.absent | {gone}) - {come, ""}
        t.ddl_lsn = self.lsn()
        self.counts["DDL statements"] += 1

    def lsn(self) -> int:
        return int(self.db.one("select pg_current_wal_insert_lsn() - '0/0'"))
