# SPDX-License-Identifier: Apache-2.0
"""Measures the tables in a server's job files, and finds the bounds that the reference declares."""

import re
import sqlite3
import struct
from collections.abc import Iterator
from contextlib import closing
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple

from tests.support.server import ROOT

REFERENCE = Path(ROOT, "docs/reference/tables.md").read_text()
BOUNDS = {
    (file, name.replace("<id>", "*")): bound
    for name, file, bound in re.findall(r"^\| `(\S+)` \| (job|spool) \| (\w+) \|", REFERENCE, re.M)
}
# The tables whose rows have different bounds, and the expression that names a row's kind.
KINDS = {
    "_leat_journal": """iif(kind = 'position' and commit_id in
        (select commit_id from _leat_journal where kind = 'code'), 'code', kind)""",
    "_leat_meta": "iif(name glob 'upgrade:*', 'reloads', '')",
    "_leat_state_*": "iif(win > 0, 'event index', '')",
}


class Part(NamedTuple):
    """A table, or its rows of one kind."""

    job: str
    file: str  # "job" or "spool"
    table: str
    kind: str = ""

    def __str__(self) -> str:
        return f"{self.job}: {self.table} {self.kind}".strip()

    @property
    def declaration(self) -> str | None:
        return next((n for f, n in BOUNDS if f == self.file and fnmatchcase(self.table, n)), None)

    @property
    def bound(self) -> str | None:
        """Returns None for a system table without a declaration."""
        is_system = self.file == "spool" or self.table.startswith(("_leat", "sqlite_"))
        return BOUNDS.get((self.file, self.declaration)) if is_system else "data"


class Size(NamedTuple):
    rows: int = 0
    bytes: int = 0  # of the values, with 8 for each number
    stored: int = 0  # its share of the pages of the table and its indexes, in bytes


def databases(data: Path) -> Iterator[tuple[Path, sqlite3.Connection, dict[Part, int]]]:
    """Yields each job's spool and newest version, with the root page of each table."""
    for folder in sorted(data.glob("jobs/*")):
        newest = max(folder.glob("[0-9]*.db"), key=lambda path: int(path.stem))
        for file, path in ("job", newest), ("spool", folder / "postgres.db"):
            if path.exists():
                with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True, timeout=60)) as db:
                    roots = db.execute(
                        "select name, rootpage from sqlite_schema where type='table'"
                    )
                    yield path, db, {Part(folder.name, file, name): root for name, root in roots}


def measure(data: Path) -> dict[Part, Size]:
    """Measures the files of a stopped server."""
    sizes = {}
    for path, db, tables in databases(data):
        pages = "dbstat join sqlite_schema using (name)"
        stored = dict(db.execute(f"select tbl_name, sum(pgsize) from {pages} group by 1"))
        free = path.stat().st_size - db.execute("select sum(pgsize) from dbstat").fetchall()[0][0]
        if path.stem.isdigit():
            sizes[Part(path.parent.name, "job", "", "free pages")] = Size(stored=free)
        for part in tables:
            length = " + ".join(
                f"""iif(typeof("{c}") in ('text', 'blob'), length(cast("{c}" as blob)), 8)"""
                for (c,) in db.execute("select name from pragma_table_info(?)", [part.table])
            )
            kind = KINDS.get(part.declaration, "''")
            sql = f'select {kind}, count(*), sum({length}) from "{part.table}" group by 1'
            found = db.execute(sql).fetchall()
            total = sum(n for _, _, n in found)
            sizes[part] = Size()
            for kind, rows, n in found:
                sizes[part._replace(kind=kind)] = Size(rows, n, stored[part.table] * n // total)
    return sizes


def unfinished(data: Path) -> Iterator[Part]:
    """Yields the tables with a backlog, and the spools that are yet to be compacted."""
    for _, db, tables in databases(data):
        for part in tables:
            rows = "lanes where trimmed < next" if part[1:3] == ("spool", "lanes") else None
            if part.bound == "backlog":
                rows = part.table
            if rows and db.execute(f"select 1 from {rows} limit 1").fetchall():
                yield part


def commits_before(data: Path, time_ms: float) -> dict[str, int]:
    """Counts each job's older rows of the commit log, where a block stands for 256."""
    sql = """select (select count(*) from _leat_commits where wall < ?1) +
        (select 256 * count(*) from _leat_journal where kind = 'commits' and at < ?1)"""
    return {
        path.parent.name: db.execute(sql, [time_ms]).fetchall()[0][0]
        for path, db, _ in databases(data)
        if path.stem.isdigit()
    }


def briefly_filled(data: Path) -> Iterator[Part]:
    """Yields the tables whose root page has cells in some frame of a write-ahead log."""
    for path, _, tables in databases(data):
        wal = Path(f"{path}-wal").read_bytes()
        frames = range(32, len(wal) - 32, 24 + int.from_bytes(wal[8:12], "big"))
        pages = {page for page, n in (struct.unpack_from(">I23xH", wal, f) for f in frames) if n}
        yield from (part for part, root in tables.items() if root in pages)
