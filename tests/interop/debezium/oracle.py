# SPDX-License-Identifier: Apache-2.0
"""Compares a copy with its source table, value for value, by casting it back in PostgreSQL.

A value of a copy must print exactly as the source's does. The only exception is a value that
Debezium has lost. Its records, read without leat, must then differ from the source in one of the
ways that `debezium_loss` lists, and the copy must equal those records. If the record holds no value
at all (`is_unreadable`), leat may park it instead.
"""

import re
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from tests.interop.debezium import literals
from tests.interop.debezium.column_types import Column, literal
from tests.interop.debezium.raw_records import SentRow
from tests.interop.debezium.workload import WITHOUT_PLACEHOLDER, Table
from tests.support.postgres_test_server import Session, SqlError

OMITTED_ARRAYS = {"interval", "money", "name", "point", "refcursor", "varbit", "xml"}
NULL_ARRAYS = {"bit", "box", "circle", "line", "lseg", "path", "polygon", "int2vector", "oidvector"}


@dataclass
class Cell:
    table: Table
    column: Column
    source: str | None
    row: SentRow
    sent: str | None


def array_loss(cell: Cell) -> str | None:
    c, source = cell.column, cell.source or ""
    if c.base in OMITTED_ARRAYS and c.name not in cell.row.fields:
        return "arrays of some types are left out"
    if c.base in NULL_ARRAYS and not re.search(r"[^{},;NUL]", cell.sent or ""):
        return "arrays of some types are null"
    if source.startswith("{{") and dimensions(c, source) > 1:
        return "arrays with several dimensions are destroyed"
    if source.startswith("{NULL") and cell.sent is None and (
            literals.is_opaque(c) or c.base in ("mood", "tsvector")):
        return "arrays of some types are null if an element is"
    if source.startswith("[") and cell.sent is not None:
        return "an array's lower bound is dropped"
    return None


def debezium_loss(cell: Cell, encoding: str) -> str | None:
    """Names the known defect or limit of Debezium that explains why it sent another value."""
    c, source, sent = cell.column, cell.source or "", cell.sent
    if cell.row.lsn < cell.table.ddl_lsn:
        return "DDL changes rows without events"
    if cell.table.ddl_lsn and encoding == "avro" and cell.source is None and sent == "5":
        return "the Avro converter replaces null by the column's default"
    if cell.table.name == "toasted_unmarked" and c.name in WITHOUT_PLACEHOLDER and sent is None:
        return "unchanged TOAST values of some types are null"
    if c.is_array and (loss := array_loss(cell)):
        return loss
    if c.base == "numeric" and sent is None and re.search("NaN|Infinity", source):
        return "numeric NaN and infinities are null"
    if c.base == "numeric" and re.sub(r"(\.\d*[1-9])0+\b", r"\1", source) == sent:
        return "an unconstrained numeric loses its trailing zeros"
    if c.base == "varbit" and sent is not None and source.lstrip("0") == sent.lstrip("0"):
        return "varbit loses its length"
    if c.base == "timetz" and sent is not None and "+00" in sent:
        return "timetz is converted to UTC"
    if c.base == "interval" and sent is not None and re.search(r"mon|[3-9]\d:\d\d:", source):
        return "an interval's months, days and hours are added up"
    if c.base in ("int2vector", "oidvector") and sent == "":
        return "int2vector and oidvector are empty"
    return None


def is_unreadable(t: Table, row: SentRow, source: dict[str, str | None]) -> bool:
    """Tests for null in place of an unchanged value, the name of a Java object in place of an
    inner array, and a saturated interval."""
    if t.name == "toasted_unmarked":
        return any(source[name] and row.fields[name] is None for name in WITHOUT_PLACEHOLDER)
    return "[Ljava." in repr(row.fields) or row.fields.get("c_interval") == 2**63 - 1


def dimensions(c: Column, source: str | None) -> int:
    """Counts the leading braces of an array. Elements that start with one are quoted."""
    text = source or "{"
    return max(1, len(text) - len(text.lstrip("{"))) if c.is_array else 0


@dataclass
class Copy:
    encoding: str
    rows: list[dict[str, Any]]
    sent: list[SentRow] | None  # Debezium's rows, or None for a copy by from.table
    parked: set[int]  # the ids of the rows that have a dead letter


@dataclass
class Verdict:
    equal: int = 0
    lost: Counter[str] = field(default_factory=Counter)
    wrong: list[str] = field(default_factory=list)


class Oracle:
    def __init__(self, db: Session) -> None:
        self.db = db
        self.printed: dict[tuple[str, str], str] = {}

    def cast(self, c: Column, text: str | None) -> str | None:
        """Returns what PostgreSQL prints for this input. The type has no modifier, so nothing is
        rounded or padded. json is compared as jsonb, that is, without its white space."""
        if text is None:
            return None
        to = f'"{"jsonb" if c.base == "json" else c.base}"{"[]" * c.is_array}'
        if (to, text) not in self.printed:
            try:
                self.printed[to, text] = self.db.one(f"select {literal(text)}::{to}")
            except SqlError:
                self.printed[to, text] = f"invalid input {text}"
        return self.printed[to, text]

    def source_rows(self, t: Table) -> dict[int, dict[str, str | None]]:
        present = t.key + t.present
        rows = self.db.sql(f"select {', '.join(c.name for c in present)} from {t.name}")
        return {int(row[0] or 0): {c.name: self.cast(c, v) if c.base == "json" else v
                                   for c, v in zip(present, row, strict=True)} for row in rows}

    def compare(self, t: Table, copy: Copy, verdict: Verdict) -> None:
        source, by_id = self.source_rows(t), {row.fields["id"]: row for row in copy.sent or []}
        for key in copy.parked & by_id.keys() & source.keys():
            if is_unreadable(t, by_id[key], source[key]):
                del source[key]
                copy.rows = [row for row in copy.rows if row["id"] != key]
                verdict.lost["Debezium: a value is unreadable, and leat parks its row"] += 1
        if sorted(row["id"] for row in copy.rows) != sorted(source):
            verdict.wrong.append(
                f"{t.name}: the source has the rows {sorted(source)}, the copy"
                f" {sorted(row['id'] for row in copy.rows)}, Debezium {sorted(by_id)}")
        for row in (row for row in copy.rows if row["id"] in source):
            for c in t.columns:
                want = source[row["id"]].get(c.name)
                got = self.cast(c, literals.of_copy(c, row[c.name], copy.sent is not None,
                                                    dimensions(c, want)))
                if got == want:
                    verdict.equal += want is not None
                    continue
                loss, told = self.explain(t, c, want, got, by_id.get(row["id"]), copy.encoding)
                if loss:
                    verdict.lost[loss] += 1
                else:
                    verdict.wrong.append(f"{t.name}.{c.name} of row {row['id']}: the source has"
                                         f" {want!r:.90}, the copy {got!r:.90}{told}")

    def explain(self, t: Table, c: Column, want: str | None, got: str | None, row: SentRow | None,
                encoding: str) -> tuple[str | None, str]:
        """Returns the known cause of a difference, or None and what Debezium sent."""
        if row is None:
            return None, ""
        sent = self.cast(c, literals.of_record(c, row.fields.get(c.name)))
        loss = debezium_loss(Cell(t, c, want, row, sent), encoding) if sent == got else None
        return loss and f"Debezium: {loss}", f", Debezium's record {sent!r:.90}"
