#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares page sizes on the statements that jobs run, with SQLite alone.

usage: page_size.py [SHAPE...]

Prints the bytes per record of write calls and of the device, at 10 and 100 records a commit, and
the CPU microseconds per record of a backlog and of a query. `+v` is incremental vacuum.
"""

import os
import random
import sqlite3
import sys
import tempfile
import time
from pathlib import Path

KEYED = "create table t (k text primary key, v blob) without rowid"
NUMBERED = "create table t (k integer primary key, v blob)"
# The table, its rows, and the bytes of a value.
SHAPES = {
    "narrow": (KEYED, 50_000, 30),
    "large": (KEYED, 1_000_000, 60),
    "medium": (KEYED, 30_000, 300),
    "wide": (KEYED, 20_000, 700),
    "wide-rowid": (NUMBERED, 20_000, 700),
    "state-blocks": (KEYED, 5_000, 3_500),
    "outbox-batches": (NUMBERED, 300, 60_000),
}
LAYOUTS = [(4096, 0), (4096, 2), (2048, 2), (1024, 2), (512, 2)]
PUT = "insert into t values (?, randomblob(?)) on conflict do update set v = excluded.v"


def written() -> tuple[int, int]:
    counts = dict(line.split(": ") for line in Path("/proc/self/io").read_text().splitlines())
    return int(counts["wchar"]), int(counts["write_bytes"])


def measure(path: str, shape: str, page: int, vacuum: int) -> list[float]:
    create, rows, width = SHAPES[shape]
    db = sqlite3.connect(path)
    db.executescript(
        f"pragma page_size={page}; pragma auto_vacuum={vacuum}; pragma journal_mode=wal;"
        "pragma wal_autocheckpoint=0; pragma cache_size=-65536; pragma secure_delete=off;"
        f"{create}; create table head (n); insert into head values (0)"
    )
    rng = random.Random(1)

    def commit(keys: list[int]) -> None:
        db.executemany(PUT, ((10**13 + k, width) for k in sorted(keys)))
        db.execute("update head set n = n + 1")
        db.commit()

    began = time.process_time()
    for _ in range(5):
        commit(rng.choices(range(rows), k=rows // 2))
        db.execute("pragma wal_checkpoint")
    result = [os.path.getsize(path) / 2**20, (time.process_time() - began) / rows / 2.5 * 1e6]
    for records in 10, 100:  # without checkpoints, which add at most as much again
        before = written()
        for _ in range(20):
            commit(rng.choices(range(rows), k=records))
        result += [(b - a) / 20 / records for a, b in zip(before, written(), strict=True)]
    db.execute("pragma cache_size=-2048")
    began = time.process_time()
    for key in rng.choices(range(rows), k=3000):
        db.execute("select v from t where k = ?", (10**13 + key,)).fetchall()
    result.append((time.process_time() - began) / 3000 * 1e6)
    began = time.process_time()
    db.execute("select max(v) from t").fetchall()
    result.append((time.process_time() - began) * 1e3)
    db.close()
    return result


def main() -> None:
    columns = ["MiB", "backlog", "calls/10", "dev/10", "calls/100", "dev/100", "by key", "scan ms"]
    for shape in sys.argv[1:] or SHAPES:
        print(f"{shape:15}" + "".join(f"{c:>10}" for c in columns))
        for page, vacuum in LAYOUTS:
            with tempfile.TemporaryDirectory() as directory:
                result = measure(directory + "/1.db", shape, page, vacuum)
            name = f"  {page}{'+v' if vacuum else ''}"
            print(f"{name:15}" + "".join(f"{x:10.1f}" for x in result), flush=True)


if __name__ == "__main__":
    main()
