#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A record that is late but processed is counted and shown, and fails checks from edition 5 on."""
import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

START = 1767225600000 - 86400000
HEAD = 'job "j" { version = 1, edition = %d }\n'
TIMER = """from "in" { time = "at", idle = false } :process { timer = function() return {} end,
  on = function(v, ctx) ctx:timer("t", ctx.time + dur "10m") end } :to "out"
"""
SESSIONS = """from "in" { time = "at", idle = false }
  :window { gap = "10m" } :aggregate { n = count() } :into "visits"
"""
ROWS = """local r = table "r" "id text primary key, at time" { ttl = "10m after at" }
local s = from "in" { time = "at", idle = false }
s:where "not reads" :into(r)
s:where "reads" :join(r, { on = "id", as = "r" }) :to "out"
"""


class LateRecords(unittest.TestCase):
    def start(self, job: str, edition: int = 4, partitions: int = 1, fail: str = "") -> None:
        self.server = Server("-t", f"in={partitions}", env={"LEAT_FAIL": fail} if fail else {})
        self.addCleanup(self.server.close)
        self.server.args.append(self.server.file("j.lua", HEAD % edition + job))
        self.server.start()

    def send(self, records: str) -> None:
        """Sends records with a key and a time in minutes, such as "a5". A capital only reads."""
        position = self.server.produce(
            "in", *({"id": x[0].lower(), "at": START + int(x[1:]) * 60000, "reads": x[0].isupper()}
                    for x in records.split()), key="id")
        self.server.leat("query", "j", "select 1", "--min-position", position)

    def samples(self) -> list[tuple[int, str]]:
        found = self.server.get("/v1/jobs/j/late").json
        return [(x["offset"], x["outcome"]) for x in found["items"]]

    def status(self, late: int) -> dict[str, object]:
        def counted() -> dict[str, object] | None:
            (job,) = json.loads(self.server.leat("status", "--json").out)["jobs"]
            return job if job["late"] == late else None
        return until("the count", counted)

    def fails_check(self) -> bool:
        return self.server.leat("status", "--check", code=None).code != 0

    def test_only_a_dropped_record_fails_the_check_before_edition_5(self) -> None:
        self.start(SESSIONS)
        self.send("a0 b12 a9")
        self.assertIn("still processed it", self.status(1)["late_why"])
        self.assertFalse(self.fails_check())
        self.send("c1")
        self.assertIn("dropped it", self.status(2)["late_why"])
        self.assertEqual(self.samples(), [(3, "dropped"), (2, "processed")])
        until("the problem", self.fails_check)

    def test_a_processed_record_fails_the_check_in_edition_5(self) -> None:
        """Tests the rule checked-lateness."""
        self.start(SESSIONS, edition=5)
        self.send("a0 b12 a9")
        until("the problem", self.fails_check)

    def test_both_outcomes_share_the_last_hundred_samples(self) -> None:
        self.start(SESSIONS)
        self.send("a0 b12" + " c1" * 100 + " a9")
        sql = "select count(*) || '/' || min(n) as x from _leat_late"
        self.assertIn("100/1", self.server.leat("query", "j", sql).out)

    def test_a_timer_fires_while_another_partition_delays_the_watermark(self) -> None:
        self.start(TIMER, partitions=2)
        self.send("a0 a12 a5")
        self.assertEqual(self.samples(), [(2, "processed")])

    def test_a_lookup_is_late_only_if_it_misses_a_row_that_may_have_expired(self) -> None:
        self.start(ROWS)
        self.send("a0 b8 C1 b12 B5 A11")
        self.server.terminate()
        self.server.start()
        self.send("A10")
        self.assertEqual(self.samples(), [(6, "processed")])

    def test_control_a_missed_timer_is_silent_if_only_dropped_records_count(self) -> None:
        self.start(TIMER, fail="late_only_if_dropped")
        self.send("a0 b12 a5")
        self.assertEqual(self.samples(), [])

    def test_the_tests_of_older_editions_keep_passing(self) -> None:
        path = Path(self.enterContext(tempfile.TemporaryDirectory())) / "j.lua"
        sends = "".join(f't:send("in", {{ at = {START + m * 60000} }}, {{ key = "{key}" }}) '
                        for key, m in (("a", 0), ("b", 12), ("a", 5)))
        test = f'test("it", function(t) {sends} t:rows("select op from _leat_late", {{}}) end)'
        path.write_text(HEAD % 4 + TIMER + test)
        self.assertIn("[test-late-unlisted]", leat("test", "--strict", path).err)
        path.write_text(HEAD % 5 + TIMER + test)
        leat("test", path, code=1)


if __name__ == "__main__":
    main()
