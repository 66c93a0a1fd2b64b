#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests outbox cleanup in rollback-journal mode, beside a writer that has no busy timeout.

Cleanup must fit between the writer's transactions, which depends on real time, so only
`make check-long` runs this test, alone. tests/unit/connect/test_writer_idle_predictor.c checks the
timing of cleanup with a simulated clock.
"""
import sqlite3
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.connect.outbox import ACCOUNT, TABLE, Impatient
from tests.support.server import main


class PeriodicWriters(Impatient):
    def test_with_a_rollback_journal(self) -> None:
        self.write_beside_the_server("delete", False)

    def test_programs_that_write_periodically(self) -> None:
        """In rollback-journal mode, leat deletes outbox rows between the application's
        transactions."""
        rhythms = [0.3, 1.0, 1.03, 1.1]
        paths = [f"{self.server.folder}/every{i}.db" for i in range(len(rhythms))]
        job = 'job "relay" { version = 1 }\n'
        for i, path in enumerate(paths):
            with sqlite3.connect(path) as db:
                db.executescript(f"{TABLE}; {ACCOUNT}")
            job += (f'from.outbox {{ name = "every{i}", sqlite = "{path}", table = "outbox" }}'
                    ' :to "orders"\n')
        self.server.args[0] = self.server.file("rhythms.lua", job)
        self.server.start()
        with ThreadPoolExecutor() as pool:
            written = sum(pool.map(self.write_every, paths, rhythms))
        self.server.wait_job("relay", lambda j: j["records_in"] == written)

    def write_every(self, path: str, seconds: float) -> int:
        with closing(sqlite3.connect(path, timeout=0)) as db:
            return self.write(db, seconds, round(9 / seconds), until_cleaned=True)


if __name__ == "__main__":
    main()
