#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a materialized view is built again after the rules of its time zone have changed."""
import json
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

JOB = """job "visits" { version = 1 }
from "visits" :into(table "visits" [[ id text primary key, at time ]])
view "days" [[ select date(at, 'Test/Zone') as day, count(*) as n from visits group by 1 ]]
  { materialized = true, key = "day" } :changes():to "days"
"""
SHOPS = """job "shops" { version = 1 }
from "shops" :into(table "shops" [[ id text primary key, day text, zone text ]])
"""


class TimeZones(unittest.TestCase):
    def test_new_rules_apply_to_old_rows(self) -> None:
        server = Server("--registry-listen", "none", "--topic", "visits=1", own_registry=False)
        self.addCleanup(server.close)
        zone = Path(server.folder, "zones", "Test", "Zone")
        zone.parent.mkdir(parents=True)
        server.env["TZDIR"] = str(zone.parents[1])
        server.args.append(server.file("visits.lua", JOB))

        shutil.copy("/usr/share/zoneinfo/Europe/London", zone)
        server.start()
        server.produce("visits", {"id": "a", "at": "2026-01-01T23:30:00Z"})
        server.settled("visits")
        server.terminate()

        shutil.copy("/usr/share/zoneinfo/Europe/Berlin", zone)
        server.start()
        done = leat("query", "visits", "select * from days", "--json", "--data", server.data,
                    env=server.env)
        self.assertEqual(json.loads(done.out), [{"day": "2026-01-02", "n": 1}])
        until("the difference is emitted",
              lambda: "2026-01-02" in server.leat("consume", "days").out)

        # A running server keeps the rules with which it has built the view.
        shutil.copy("/usr/share/zoneinfo/Europe/London", zone)
        position = server.produce("visits", {"id": "b", "at": "2026-01-01T23:30:00Z"})
        done = leat("query", "visits", "select * from days", "--json", "--data", server.data,
                    "--min-position", position, "--wait", "60s", env=server.env)
        self.assertEqual(json.loads(done.out), [{"day": "2026-01-02", "n": 2}])

    def test_new_rules_apply_to_a_zone_from_a_column(self) -> None:
        server = Server("--registry-listen", "none", "--topic", "shops=1", own_registry=False)
        self.addCleanup(server.close)
        zone = Path(server.folder, "zones", "Test", "Zone")
        zone.parent.mkdir(parents=True)
        server.env["TZDIR"] = str(zone.parents[1])
        server.args.append(server.file("shops.lua", SHOPS + """
            view "opens" [[ select id, cast(day || ' ' || zone as time) as at from shops ]]
              { materialized = true }
            view "earliest" "select min(at) as at from opens" { materialized = true }"""))

        shutil.copy("/usr/share/zoneinfo/Europe/London", zone)
        server.start()
        server.produce("shops", {"id": "a", "day": "2026-01-02", "zone": "Test/Zone"})
        server.settled("shops")
        log = Path(server.trace_path)
        for city, at, builds in (("London", "2026-01-02T00", False),
                                 ("Berlin", "2026-01-01T23", True),
                                 ("Berlin", "2026-01-01T23", False),
                                 ("London", "2026-01-02T00", True)):
            server.terminate()
            shutil.copy(f"/usr/share/zoneinfo/Europe/{city}", zone)
            before = log.read_text().count("has new rules")
            server.start()
            server.settled("shops")
            done = leat("query", "shops", "select at from earliest", "--json",
                        "--data", server.data, env=server.env)
            self.assertEqual(json.loads(done.out), [{"at": f"{at}:00:00.000Z"}])
            self.assertEqual(log.read_text().count("has new rules") - before, builds)

    def test_a_date_function_refuses_a_zone_from_a_column(self) -> None:
        server = Server("--topic", "shops=1", settings="return { sql = true }")
        self.addCleanup(server.close)
        server.args.append(server.file("shops.lua", SHOPS + """
            view "days" "select id, date(day, zone) as day from shops" { materialized = true }"""))
        server.start()
        position = server.produce("shops", {"id": "a", "day": "2026-01-02", "zone": "Asia/Tokyo"},
                                  {"id": "b", "day": "2026-01-02", "zone": "+1 day"})

        def rows(sql: str) -> list:
            return json.loads(server.leat("query", "shops", sql, "--json", "--min-position",
                                          position, "--wait", "60s").out)

        for sql in ("select day from days",
                    "select date(day, zone) as day from shops where id = 'b'"):
            self.assertEqual(rows(sql), [{"day": "2026-01-03"}])
        self.assertIn("must be a literal", str(rows("select message from _leat_view_errors")))
        answer = server.request("POST", "/v1/jobs/shops/sql",
                                {"sql": "select date(day, zone) from shops"})
        self.assertIn("must be a literal", str(answer.body))


if __name__ == "__main__":
    main()
