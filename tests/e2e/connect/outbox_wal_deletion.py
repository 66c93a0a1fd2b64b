#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""An application that closes its last connection just as leat opens its outbox is not harmed."""

import json
import signal
import sqlite3
import sys
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, await_stop, main, until

JOB = """job "scans" { version = 1 }
from.outbox { name = "app", sqlite = %s, table = "outbox" }
  :by "aggregateid" :aggregate { n = count() } :into "counts"
query "counts" { sql = "select n from counts" }
"""
TABLE = """create table outbox(seq integer primary key autoincrement, id text, aggregatetype text,
                               aggregateid text, type text, payload text)"""
INSERT = "insert into outbox values(null, hex(randomblob(8)), 'scan', 'a', 'Scanned', '{}')"


class WalDeletion(unittest.TestCase):
    def test_the_wal_that_leat_has_opened_stays(self):
        path = Path(self.enterContext(tempfile.TemporaryDirectory()), "app.db")

        def connect():
            return closing(sqlite3.connect(path, timeout=60, isolation_level=None))

        server = Server(env={"LEAT_FAIL": "guest_wal_opened=stop@1"})
        self.addCleanup(server.close)
        server.args.append(server.file("scans.lua", JOB % json.dumps(str(path))))
        with connect() as app:
            for sql in ("pragma journal_mode = wal", TABLE, INSERT):
                app.execute(sql)
            server.launch()
            await_stop(server.process)
        has_wal = Path(f"{path}-wal").exists()
        server.process.send_signal(signal.SIGCONT)
        self.assertTrue(has_wal)
        until("the server is ready", Path(server.folder, "ready").exists)
        for n in (2, 3):
            with connect() as app:
                app.execute(INSERT)
            until("it is counted", lambda n=n: server.get("/q/scans/counts").json == [{"n": n}])


if __name__ == "__main__":
    main()
