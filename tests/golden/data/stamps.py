#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks golden data of a job with automatic versions, whose code has a stamp.

    tests/golden/data/stamps.py LEAT NAME    writes stamps-NAME.tar.gz

The job has had three deployments. The last has added a branch above the first, which keeps its id.
"""

import os
import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.golden.data.folders import pack  # noqa: E402
from tests.support.server import Server, leat  # noqa: E402

SETTINGS = "return { topics = { a = { partitions = 1, retention = 'forever' } } }"
HEAD = 'job "j" { edition = 5 } local a = from "a"\n'
SUMS = 'a :where "n > %d" :by "k" :aggregate { n = sum "n" } :into "sums"\n'
PEAKS = 'a :where "n > 1" :by "k" :aggregate { n = max "n" } :into "peaks"\n'
CODES = (HEAD + SUMS % 0, HEAD + SUMS % 1, HEAD + PEAKS + SUMS % 1)


def server(folder: str) -> Server:
    return Server(data=f"{folder}/data", settings=SETTINGS, own_registry=False)


def total(s: Server, *numbers: int) -> int:
    position = s.produce("a", *({"k": "x", "n": n} for n in numbers))
    done = s.leat("query", "j", "select n from sums", "--csv", "--min-position", position)
    return int(done.out.split()[-1])


def leave(folder: str) -> None:
    with server(folder) as s:
        for code in CODES:
            leat("deploy", s.file("job.lua", code), "--data", s.data)
            total(s, 1, 2)


def check_and_go_on(archive: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(archive) as tar:
            tar.extractall(folder)
        check(folder)


def check(folder: str) -> None:
    with server(folder) as s:
        assert total(s, 1, 2) == 8
        done = leat("deploy", s.file("job.lua", CODES[-1] + "\n"), "--data", s.data)
        assert "applied in place; 2 tables are kept" in done.out, done
        for _ in CODES:
            leat("rollback", "j", "--data", s.data)
        assert total(s, 1, 2) == 15


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    with tempfile.TemporaryDirectory() as scratch:
        leave(scratch)
        pack(scratch, f"stamps-{sys.argv[2]}")
