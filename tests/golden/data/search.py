#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks golden data of a job with full-text indexes, on a table and on a view.

    tests/golden/data/search.py LEAT NAME    writes search-NAME.tar.gz
"""

import contextlib
import os
import sqlite3
import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.golden.data.folders import pack  # noqa: E402
from tests.support.server import Server, leat  # noqa: E402

SETTINGS = "return { topics = { a = { partitions = 1, retention = 'forever' } } }"
CODE = """job "j" { edition = 5 }
from "a" :into(table "notes" [[ slug text primary key, title text, body text ]]
  { search = { "title", "body" } })
view "titles" [[ select title, count(*) as n from notes group by title ]]
  { materialized = true, key = "title", search = "title" }
"""


def server(folder: str) -> Server:
    return Server(data=f"{folder}/data", settings=SETTINGS, own_registry=False)


def write(s: Server, slug: str, title: str) -> None:
    position = s.produce("a", {"slug": slug, "title": title, "body": "Café"})
    s.leat("query", "j", "select 1", "--min-position", position)


def found(s: Server, table: str, word: str) -> list[str]:
    index = f"_leat_search_{table}"
    sql = f"select k0 from {index}_fts(?) f join {index}_keys on id = f.rowid order by 1"
    uri = f"file:{s.data}/jobs/j/1.db?mode=ro"
    with contextlib.closing(sqlite3.connect(uri, uri=True)) as db:
        return [key for (key,) in db.execute(sql, (word,))]


def leave(folder: str) -> None:
    with server(folder) as s:
        leat("deploy", s.file("job.lua", CODE), "--data", s.data)
        for slug, title in ("a", "old"), ("b", "red wine"), ("a", "red tea"):
            write(s, slug, title)


def check_and_go_on(archive: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(archive) as tar:
            tar.extractall(folder)
        leat("verify", "--data", f"{folder}/data")
        with server(folder) as s:
            write(s, "b", "white wine")
            assert found(s, "notes", "cafe") == ["a", "b"]
            assert found(s, "notes", "red OR old") == ["a"]
            assert found(s, "titles", "red OR wine") == ["red tea", "white wine"]
        leat("verify", "--data", f"{folder}/data")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    with tempfile.TemporaryDirectory() as scratch:
        leave(scratch)
        pack(scratch, f"search-{sys.argv[2]}")
