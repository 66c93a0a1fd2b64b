#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that any materialized view with a key can be mirrored, and that NULL keys are parked."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.postgres_sink_fixture import SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.server import main

JOB = """job "j" { version = 1 }
from "in" :into(table "sales" [[ id integer primary key, shop text, cents integer, at time ]])
view "daily" [[ select date(at) as day, shop, sum(cents) as cents from sales group by 1, 2 ]]
  { materialized = true, key = { "day", "shop" } } :postgres("bi", { create = true })
view "top" [[ select shop, cents from (select *, row_number() over
  (partition by shop order by cents desc) as n from sales) where n = 1 ]]
  { materialized = true, key = "shop" } :postgres("bi", { create = true })
"""


class NullKeys(SinkCase):
    def sell(self, number: int, shop: str | None, cents: int, day: int = 1) -> None:
        self.server.send("in", {"id": number, "shop": shop, "cents": cents,
                                "at": f"2026-01-0{day}T10:00:00Z"})

    def test_a_row_is_parked_for_as_long_as_its_key_is_null(self) -> None:
        self.pg = self.enterContext(Postgres())
        self.db = self.pg.admin
        self.server = self.enterContext(SinkServer(self.db.url, JOB))
        self.sell(1, "", 5)
        self.expect("select * from top", ("", 5))
        self.sell(2, None, 7)
        self.sell(3, None, 8, day=2)
        for _, message in self.server.letters("j", 3):
            self.assertIn("column shop: the key is NULL", message)
        self.assertCountEqual(self.server.rows("j", "select cast(key as text) from _leat_parked"),
                              [("[null]",), ('["2026-01-01",null]',), ('["2026-01-02",null]',)])

        self.server.kill()  # a changed job copies its mirrors whole
        self.server.file("job0.lua", JOB + 'from "more" :to "out"')
        self.server.args += ["--topic", "more=1"]
        self.server.start()
        self.sell(4, "", 6)
        self.expect("select * from daily", ("2026-01-01", "", 11))
        self.server.letters("j", 3)

        self.sell(2, "a", 7)
        self.sell(3, "a", 8, day=2)
        self.expect("select * from top order by 1", ("", 6), ("a", 8))
        self.expect("select cents from daily order by 1", 7, 8, 11)
        self.server.letters("j", 0)


if __name__ == "__main__":
    main()
