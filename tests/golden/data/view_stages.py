#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks golden data directories with distinct aggregates and top ranks in views.

    tests/golden/data/view_stages.py LEAT LEVEL      writes stages-LEVEL.tar.gz

Level 1 is from leat 0.2.0, which read their groups and partitions again.
"""

import os
import sys
import tarfile
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders
from tests.golden.data.views import server

JOB = """job "market" { version = 1 }
from "sales" :into(table "sales" [[ id integer primary key, stall text, price integer ]])
view "kinds" [[ select stall, count(distinct price) as n, sum(distinct price) as s
                from sales group by stall ]]
  { materialized = true, key = "stall" } :changes():to "prices"
view "best" [[ select * from (select id, rank() over (partition by stall order by price desc) as r
  from sales) where r <= 1 ]] { materialized = true, key = "id" } :changes():to "prices"
view "varied" [[ select stall from kinds where n > 1 ]]
  { materialized = true, key = "stall" } :changes():to "prices"
"""
N_PUBLISHED = 4


def unpack(folder: str, level: int) -> None:
    with tarfile.open(folders.HERE / f"stages-{level}.tar.gz") as tar:
        tar.extractall(folder)


def make(level: int) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with server(folder, JOB) as s:
            s.produce("sales", *({"id": i, "stall": "a", "price": min(i, 2)} for i in (1, 2, 3)))
            s.settled("market")
            assert len(s.consume("prices")) == N_PUBLISHED
            s.terminate()
        folders.pack(folder, f"stages-{level}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(int(sys.argv[2]))
