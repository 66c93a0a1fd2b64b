#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks golden data directories with sums of wide decimals, and views without `key`.

    tests/golden/data/view_layouts.py LEAT LEVEL      writes layouts-LEVEL.tar.gz

Level 1 is from leat 0.2.0, which stored no running totals for these sums and required keys.
"""

import os
import sys
import tarfile
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders
from tests.golden.data.views import rows, server

SUMS = """job "market" { version = 1 }
from "sales" :into(table "sales" [[ id integer primary key, stall text, price decimal(30,2) ]])
view "total" [[ select sum(price) as s, avg(price) as a from sales ]]
  { materialized = true, full_scan = true }
view "takings" [[ select stall, sum(price) as s from sales group by stall ]]
  { materialized = true, key = "stall" } :changes():to "prices"
"""
KEYLESS = """view "hidden" [[ select stall from sales ]] { materialized = true }
view "derived" [[ select distinct stall from hidden ]] { materialized = true }
"""
JOBS = {1: SUMS, 2: SUMS + KEYLESS}


def check_and_go_on(level: int) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(folders.HERE / f"layouts-{level}.tar.gz") as tar:
            tar.extractall(folder)
        with server(folder, JOBS[level]) as s:
            s.produce("sales", {"id": 2, "stall": "a", "price": "-0.25"})
            s.settled("market")
            published = s.consume("prices")
        assert [r and float(r["s"]) for r in published] == [1.25, 1], published
        assert rows(folder, "select s, a from total") == [("01:1", "01:0.5")]
        if level > 1:
            assert rows(folder, "select stall from hidden") == [("a",), ("a",)]
            assert rows(folder, "select stall from derived") == [("a",)]


def make(level: int) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with server(folder, JOBS[level]) as s:
            s.produce("sales", {"id": 1, "stall": "a", "price": "1.25"})
            s.settled("market")
            s.terminate()
        folders.pack(folder, f"layouts-{level}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(int(sys.argv[2]))
