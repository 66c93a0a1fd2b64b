#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that the mirror of a view is copied again after the rules of a time zone have changed."""
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_sink_fixture import SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.server import main

JOB = """job "j" { edition = 4 }
from "in" :into(table "t" "id integer primary key, at time, opens text")
local sql = "select id, %s as day from t"
"""
STORED = """view("v", sql, { materialized = true, key = "id" }):postgres("bi", { create = true })"""
PLAIN = """view("v", sql):postgres("bi", { create = true, key = "id", every = "10ms" })"""
# Each expression has its days under the rules of London and of Berlin.
DAYS = (("date(at, 'Test/Zone')", "2026-01-01", "2026-01-02"),
        ("date(cast(opens as time))", "2026-01-02", "2026-01-01"),
        ("date(cast('2026-01-02 Test/Zone' as time))", "2026-01-02", "2026-01-01"))


class NewRules(SinkCase):
    def check(self, view: str) -> None:
        self.pg = self.enterContext(Postgres())
        for expression, before, after in DAYS:
            self.db = self.pg.database()
            self.server = SinkServer(self.db.url, JOB % expression + view)
            self.server.env["TZDIR"] = self.server.folder
            zone = Path(self.server.folder, "Test", "Zone")
            zone.parent.mkdir()
            shutil.copy("/usr/share/zoneinfo/Europe/London", zone)
            with self.subTest(expression), self.server:
                self.server.send(
                    "in", {"id": 1, "at": "2026-01-01T23:30Z", "opens": "2026-01-02 Test/Zone"})
                self.expect("select day from v", before)
                self.server.drained("j")
                self.server.terminate()
                shutil.copy("/usr/share/zoneinfo/Europe/Berlin", zone)
                self.server.start()
                self.expect("select day from v", after)

    def test_a_materialized_view(self) -> None:
        self.check(STORED)

    def test_a_plain_view(self) -> None:
        self.check(PLAIN)


if __name__ == "__main__":
    main()
