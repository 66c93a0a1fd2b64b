#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks a golden data directory whose server was killed while publishing.

Records are pending in the job's outbox, and some of them are already in the topic.

    tests/golden/data/waiting.py LEAT NAME      writes NAME.tar.gz; that binary needs failpoints

The number in NAME is the format of the job database.
"""
import json
import os
import signal
import sqlite3
import sys
import tarfile
import tempfile
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders
from tests.support.server import Server, leat, until

JOB = 'job "pass" { version = 1 }\nfrom "in" :to "out"\n'
SETTINGS = """return { topics = { ['in'] = { retention = 'forever' },
                                  out = { retention = 'forever', partitions = 3 } } }"""
RECORDS, KEYS = 3300, 7  # more than one batch per partition


def server(folder: str, with_job: bool, env: dict[str, str] | None = None) -> Server:
    Path(folder, "pass.lua").write_text(JOB)
    return Server(*[f"{folder}/pass.lua"] * with_job, data=f"{folder}/data", settings=SETTINGS,
                  env=env, own_registry=False)


def send(to: Server, numbers: range) -> str:
    return str(to.produce("in", *({"k": f"k{n % KEYS}", "n": n} for n in numbers), key="k"))


def rows(folder: str) -> list[tuple[object, ...]]:
    """Returns the pending outbox rows without their ids, which an upgrade may change."""
    with closing(sqlite3.connect(f"file:{folder}/data/jobs/pass/1.db?mode=ro", uri=True)) as db:
        return [row[1:] for row in db.execute("select * from _leat_outbox order by partition, seq")]


def check_and_go_on(path: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(path) as tar:
            tar.extractall(folder)
        waiting = len(rows(folder))
        listed = leat("outbox", "pass", "--data", f"{folder}/data", "--json").out
        assert sum(json.loads(line)["rows"] for line in listed.splitlines()) == waiting, listed
        with server(folder, with_job=False) as s:
            there = len(s.consume("out"))
        assert 0 < there < waiting == RECORDS, (there, waiting)
        with server(folder, with_job=True) as s:
            position = send(s, range(RECORDS, RECORDS + 100))
            s.leat("query", "pass", "select 1", "--min-position", position)
            until("all is published", lambda: not rows(folder))
            got = s.consume("out")
        for k in range(KEYS):
            assert [r["n"] for r in got if r["k"] == f"k{k}"] == [*range(k, RECORDS + 100, KEYS)]


def make(name: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with server(folder, with_job=False) as s:
            send(s, range(RECORDS))
        s = server(folder, with_job=True, env={"LEAT_FAIL": "after_publish=kill@2"})
        s.launch()
        assert s.process.wait(60) == -signal.SIGKILL, s.trace()
        s.close()
        os.unlink(f"{folder}/pass.lua")
        folders.pack(folder, name)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(sys.argv[2])
