#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks a golden data directory of a job with shards, and a backup of it.

    tests/golden/data/shards.py LEAT NAME      writes NAME.tar.gz

The number in NAME is the format of the backup's manifest.
"""
import os
import sys
import tarfile
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders
from tests.support.server import Server, leat, until

JOB = """job "sums" { version = 1 }
local moves = from "in" { key = "k" }
moves :by "k" :aggregate { total = sum "n" } :into "sums"
moves :to "out"
query "all" { sql = "select k, total from sums", merge = "select * from rows order by k" }
query "of" { shard = "k", params = { k = "text" }, sql = "select k, total from sums where k = :k" }
"""
SETTINGS = """return { shards = { sums = 2 },
  topics = { ['in'] = { retention = 'forever', partitions = 2 },
             out = { retention = 'forever' } } }"""
RECORDS, KEYS = 40, 7


def server(folder: str, data: str) -> Server:
    Path(folder, "sums.lua").write_text(JOB)
    return Server(f"{folder}/sums.lua", data=f"{folder}/{data}", settings=SETTINGS,
                  own_registry=False)


def send(to: Server, numbers: range) -> None:
    to.produce("in", *({"k": f"k{n % KEYS}", "n": n} for n in numbers), key="k")
    until(to.trace, lambda: len(to.consume("out")) >= numbers.stop)


def check(s: Server, records: int) -> None:
    rows = [{"k": f"k{k}", "total": sum(range(k, records, KEYS))} for k in range(KEYS)]
    assert s.get("/q/sums/all").json == rows
    for row in rows:  # each key is still looked for in the shard that stores it
        assert s.get(f"/q/sums/of?k={row['k']}").json == [row]
    assert sorted(r["n"] for r in s.consume("out")) == [*range(records)]


def check_and_go_on(path: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(path) as tar:
            tar.extractall(folder)
        leat("restore", f"{folder}/backups", "--data", f"{folder}/restored")
        for data in "data", "restored":
            # Read the files first, since a server could compute the rows again.
            shards = [leat("query", "sums", "select sum(total) from sums", "--shard", shard,
                           "--csv", "--data", f"{folder}/{data}").out for shard in "01"]
            assert sum(int(out.split()[-1]) for out in shards) == sum(range(RECORDS)), shards
            with server(folder, data) as s:
                check(s, RECORDS)
                send(s, range(RECORDS, 2 * RECORDS))
                check(s, 2 * RECORDS)


def make(name: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with server(folder, "data") as s:
            send(s, range(RECORDS))
        leat("backup", f"{folder}/backups", "--data", f"{folder}/data")
        os.unlink(f"{folder}/sums.lua")
        folders.pack(folder, name)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(sys.argv[2])
