#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A statement that times out has status 422 from edition 5 on. The rule is timeout-status."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

COUNT = "with recursive r(n) as (select 1 union all select n + 1 from r %s) select count(*) from r"
ENDLESS = COUNT % ""
JOB = """job "j" {{ edition = {edition}, version = 1, shards = "by key" }}
from "in" {{ key = "id" }} :into(table "t" "id integer primary key")
local endless, all = "{endless}", "select * from rows"
query "slow" {{ sql = endless, timeout = "20ms" }}
query "in_shards" {{ sql = endless .. ", (select count(*) from t)", merge = all, timeout = "20ms" }}
query "in_merge" {{ sql = "select * from t", merge = endless, timeout = "200ms" }}
query "sized" {{ params = {{ n = "integer" }}, sql = "{sized}" }}
"""


class Timeouts(unittest.TestCase):
    def serve(self, edition: int, *args: str, fail: str = "") -> Server:
        s = Server("--topic", "in=2", *args, command="run", env={"LEAT_FAIL": fail})
        job = JOB.format(edition=edition, endless=ENDLESS, sized=COUNT % "limit :n")
        s.args.append(s.file("j.lua", job))
        return self.enterContext(s)

    def test_every_route_has_the_status_of_the_edition(self) -> None:
        for edition, status in (4, 408), (5, 422):
            s = self.serve(edition, "--shards", "j=2")
            sql = {"sql": ENDLESS, "timeout": "20ms"}
            for what, got in {
                "named": s.get("/q/j/slow?shard=1"),
                "export": s.get("/q/j/slow.csv?shard=1"),
                "live": s.get("/q/j/slow?shard=1", {"Accept": "text/event-stream"}),
                "shards": s.get("/q/j/in_shards"),
                "export of shards": s.get("/q/j/in_shards.csv"),
                "merge": s.get("/q/j/in_merge"),
                "ad hoc": s.request("POST", "/v1/jobs/j/sql?shard=0", sql),
                "ad hoc merge": s.request("POST", "/v1/jobs/j/sql", sql | {"merge": "select 1"}),
            }.items():
                with self.subTest(edition=edition, route=what):
                    self.assertEqual((got.status, got.json["code"]), (status, "timeout"))
                    self.assertIn("time", got.json["title"])
            # With `partial`, a shard that times out is missing, whatever its status.
            self.assertEqual(s.get("/q/j/in_shards?partial=1").json["missing"], [0, 1])
            done = leat("query", "j", "in_shards", "--http", s.http, "--wait", "600000", code=1)
            self.assertIn("ran longer than 20 ms", done.err)

    def test_a_replay_has_the_status_of_the_edition(self) -> None:
        for edition, status in (4, 408), (5, 422):
            s = self.serve(edition, fail="no_time_to_replay")
            s.produce("in", {"id": 1}, key="id")
            s.settled("j")
            got = s.request("POST", "/v1/jobs/j/why", {"table": "t", "key": ["1"]})
            self.assertEqual((got.status, got.json["code"]), (status, "timeout"))
            done = leat("why", "j", "t", "1", "--http", s.http, "--data", s.data, code=1)
            self.assertIn("the replay takes more than", done.err)

    def test_a_run_on_the_io_thread_that_takes_too_long_is_repeated(self) -> None:
        s = self.serve(5)
        for n in [1] * 50 + [200000]:
            self.assertEqual(s.get(f"/q/j/sized?n={n}").json, [{"count(*)": n}])


if __name__ == "__main__":
    main()
