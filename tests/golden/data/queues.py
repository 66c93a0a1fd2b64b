#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates a golden data directory with parked, waiting, retrying and batched requests, and appends.

    tests/golden/data/queues.py LEAT NAME      writes NAME.tar.gz, with that binary

The number in NAME is the version of DELIVERY_RECORD, and 0 is from leat 0.2.0, which stores none.
tests/e2e/upgrade/queued_deliveries.py opens them.
"""
import os
import sqlite3
import sys
import tempfile
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, leat, until
from tests.support.webhook_receiver import Receiver

JOB = """job "q" { version = 1 }
local s = from "in"
s:select { "to", "n", price = "dec'1.50'" } :http("one", { path = "/:to", headers = { N = "n" } })
s:http("many", { batch = 10 })
s:postgres("bi", { table = "log", columns = "n integer" })
"""
RECORDS = [("a", "parked"), ("a", "waiting"), ("b", "retrying"), ("c", "parked")]


def server(folder: str, receiver: Receiver, database: str) -> Server:
    s = Server(data=f"{folder}/data", own_registry=False, settings=f"""return {{
        topics = {{ ["in"] = {{ retention = "forever" }} }},
        sinks = {{ one = {{ http = "{receiver.url}/one", retry = {{ "3s", "3s", "3s", "3s" }} }},
                  many = {{ http = "{receiver.url}/many" }},
                  bi = {{ postgres = "file:bi.url" }} }} }}""")
    s.file("bi.url", database)
    s.args.append(s.file("q.lua", JOB))
    return s


def rows(folder: str, sql: str) -> list[Any]:
    with closing(sqlite3.connect(f"file:{folder}/data/jobs/q/1.db?mode=ro", uri=True)) as db:
        return db.execute(sql).fetchall()


def make(name: str) -> None:
    statuses = {"/one/parked": 422, "/one/retrying": 503, "/many": 429}
    with (tempfile.TemporaryDirectory() as folder, Postgres() as pg,
          Receiver(lambda r: statuses[r.path]) as receiver):
        with server(folder, receiver, pg.database().url + "_missing") as s:
            for n, (key, to) in enumerate(RECORDS):
                leat("produce", "in", "--brokers", s.address, "--with-key", key, "--with-header",
                     "trace=t1", stdin=f'{{"to": "{to}", "n": {n}}}\n')
            until("three have failed", lambda: rows(
                folder, "select count(*) from _leat_deliveries where attempts > 0") == [(3,)])
        folders.pack(folder, name)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(sys.argv[2])
