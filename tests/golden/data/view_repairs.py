#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks a golden data directory in which leat 0.2.0 stored wrong rows of views.

    tests/golden/data/view_repairs.py LEAT      writes repairs-1.tar.gz
"""

import os
import sys
import tarfile
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders
from tests.golden.data.views import rows, server

JOB = """job "market" { version = 1 }
from "sales" :into(table "sales" [[ id integer primary key, at time, x real, price decimal(8,2) ]])
local function stored(name, sql) return view(name, sql, { materialized = true, key = "id" }) end
stored("hours", "select id, strftime('%H', at) as hour from sales")
stored("early", "select id, id as v from hours where hour < 9") :changes():to "prices"
stored("copies", "select id, v from early")
stored("lists", "select id, json_array(x) as v from sales")
stored("labels", "select id, printf('%.1f', price) as v from sales")
stored("commas", "select id, replace(price, '.', ',') as v from sales")
stored("curves", "select id, round(tanh(price), 1) as v from sales")
view "parts" [[ select +t.id as v from sales t left join sales u on u.id = t.id
  where not exists (select 1 from sales w where w.x = u.x)
  union all select 2 from sales a full join sales b using (x) ]]
"""
TYPES = "select name, type from pragma_table_info('commas')"
RIGHT: dict[str, list[tuple[object, ...]]] = {
    "early": [],
    "copies": [],
    "lists": [("[0.30000000000000004]",)],
    "labels": [("0.2",)],
    "commas": [("0,20",)],
    "curves": [(0.2,)],
    "parts": [(2,)],
}


def wrong_views(folder: str) -> list[str]:
    return [name for name, right in RIGHT.items() if rows(folder, f"select v from {name}") != right]


def check() -> None:
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(folders.HERE / "repairs-1.tar.gz") as tar:
            tar.extractall(folder)
        # Whether the plain view is wrong depends on the version of SQLite.
        assert {*wrong_views(folder), "parts"} == set(RIGHT), wrong_views(folder)
        types = rows(folder, TYPES)
        with server(folder, JOB) as s:
            s.settled("market")
            published = s.leat("consume", "prices").out.splitlines()
        assert not wrong_views(folder), wrong_views(folder)
        assert rows(folder, TYPES) == types, "the table of a mirror would no longer fit"
        assert published == ['{"id":1,"v":1}', ""], published  # the second is a tombstone


def make() -> None:
    with tempfile.TemporaryDirectory() as folder:
        with server(folder, JOB) as s:
            s.produce("sales", {"id": 1, "at": "2026-01-01T20:00Z", "x": 0.1 + 0.2, "price": "0.2"})
            s.settled("market")
            s.terminate()
        folders.pack(folder, "repairs-1")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make()
