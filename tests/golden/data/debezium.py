#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks a golden data directory with each kind of stored entry of a Debezium source.

    tests/golden/data/debezium.py LEAT NAME    writes debezium-NAME.tar.gz

The job stops in the middle of a transaction in which rows share keys, and it has a stale row.
"""
import contextlib
import json
import os
import sqlite3
import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.golden.data.folders import pack  # noqa: E402
from tests.support.raw_kafka import batch  # noqa: E402
from tests.support.server import Server  # noqa: E402

SETTINGS = "return { topics = { rows = { partitions = 1, retention = 'forever' } } }"
JOB = """job "rows" { version = 1 }
from "rows" { format = "debezium" } :into(table "rows" [[ id integer primary key, name text ]])
"""
# Each change is (op, position, key, name). The positions from 30 on are one transaction.
FIRST = [("c", 1, 9, "stale"), ("t", 0, None, None),
         ("r", 20, 1, "a"), ("r", 20, 2, "b"), ("last", 20, 3, "c"),
         ("c", 30, 1, "a2"),
         ("c", 31, 2, "b2"), ("d", 32, 2, "b"),
         ("c", 33, 3, "c2"), ("c", 34, 3, "c3"), ("d", 35, 3, "c2")]
SECOND = [("d", 32, 2, "b"), ("d", 35, 3, "c2"), ("d", 36, 1, "a"), ("d", 37, 3, "c"),
          ("delete stale rows", 38, None, None)]


def send(folder: str, changes: list[tuple[str, int, int | None, str | None]]) -> str:
    """Runs the job over the changes, and returns its log from before them."""
    s, records = Server(data=folder, settings=SETTINGS), []
    s.args.append(s.file("job.lua", JOB))
    for op, lsn, key, name in changes:
        source = {"table": "rows", "lsn": lsn, "ts_ms": 1 + lsn // 10, "snapshot": op}
        event = {"op": "r" if op == "last" else op, "source": source,
                 "before" if op == "d" else "after": {"id": key, "name": name}}
        records.append((key and b"%d" % key, json.dumps(event).encode()))
    with s, s.connect() as c:
        s.settled("rows")
        log = s.trace()
        assert c.produce("rows", 0, batch(records))[0] == 0
        s.settled("rows")
    return log


def make(name: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        send(folder, FIRST)
        pack(folder, f"debezium-{name}")


def check_and_go_on(archive: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(archive) as tar:
            tar.extractall(folder)
        assert "the last snapshot in rows lacks 1 row" in send(folder, SECOND)
        with contextlib.closing(sqlite3.connect(f"{folder}/jobs/rows/1.db")) as db:
            found = db.execute("select id, name from rows order by id").fetchall()
        assert found == [(1, "a2"), (2, "b2"), (3, "c3")], found


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(sys.argv[2])
