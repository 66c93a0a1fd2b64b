#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A new version keeps the running version's parked records parked, and finds the records
that users have skipped or edited."""
import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.jobs.amended_input import AS_SENT, OUTPUT, Case
from tests.support.server import main

DERIVED = """job "j" { version = %d, edition = 5 }
from "a" { idle = "50ms" } %s :map(function(v) assert(v.n < %d, "too much") return v end)
  :into(table "t" "k text primary key, n integer")
"""
# One record becomes four with its position, time and key. The second and the last fail.
LINES = """:flatmap(function() return { { k = "a", n = 1 }, { k = "b", n = 200 },
  { k = "c", n = 3 }, { k = "d", n = 400 } } end) :sort()"""
TIMERS = """:by "k" :process {
  on = function(_, ctx) ctx:timer("b", ctx.time + 1) ctx:timer("c", ctx.time + 1) end,
  timer = function(name) return { k = name, n = name == "b" and 200 or 3 } end }"""


class Kept(Case):
    more = OUTPUT

    def published(self):
        return [v["n"] for v in self.server.consume("out")]

    def expect_end(self, rows, published):
        self.expect(rows)
        self.server.settled("j")
        self.assertEqual((self.published(), self.listed()), (published, {}))
        self.assertIn("each as it was logged", self.leat("replay", "j", "--exact"))

    def hold_a_version(self):
        """Its output differs for cy's record, so it waits for --accept."""
        self.begin()
        self.put(**AS_SENT)
        self.more = OUTPUT.replace(":to", ':where "n > 1" :to')
        self.assertIn("would differ", self.deploy(code=4))

    def test_they_are_retried_after_the_switch(self):
        self.begin()
        self.put(**AS_SENT)
        self.put(ann=3)
        report = json.loads(self.deploy("--json"))["rebuild"]["comparison"]
        self.assertEqual(report["accepted_parked"], 2)
        self.expect_end(AS_SENT | {"ann": 3}, [1, 100, 200, 3])

    def test_a_job_that_has_stopped_at_its_limit_runs_again(self):
        self.options = "errors = { limit = 2 }"
        self.begin()
        self.put(cy=1)
        self.server.produce("a", {"k": "ann", "n": 100}, {"k": "bob", "n": 200}, key="k")
        self.server.wait_job("j", lambda j: j["state"] == "stopped")
        self.deploy()
        self.expect_end(AS_SENT, [1, 100, 200])

    def test_a_held_version_follows_actions_and_survives_a_kill(self):
        self.hold_a_version()
        self.dlq("skip", "--key", "ann", "--reason", "a test order")
        self.server.kill()
        self.server.start()
        self.leat("switch", "j", "--accept")
        self.expect_end({"bob": 200, "cy": 1}, [1, 200])

    def test_a_held_version_follows_an_edit_that_the_running_one_has_processed(self):
        self.hold_a_version()
        self.amend()
        self.leat("switch", "j", "--accept")
        self.expect_end({"bob": 2, "cy": 1}, [1, 2])


class Found(Case):
    def write(self, limit):
        return str(self.server.file("j.lua", DERIVED % (self.version, self.more, limit)))

    def park(self, operators, fail=""):
        self.more = operators
        self.begin(fail)
        self.put(b=200)
        self.server.wait_job("j", lambda j: j["parked"] > 0)

    def skip(self, number, reason="a test order"):
        self.dlq("skip", number, "--reason", reason)

    def skip_two_lines(self, fail=""):
        self.park(LINES, fail)
        self.server.wait_job("j", lambda j: j["parked"] == 3)
        self.skip(1)
        self.skip(3)
        self.expect({"a": 1, "c": 3})
        self.deploy()

    def test_a_skip_is_for_one_result_of_a_flatmap(self):
        self.skip_two_lines()
        self.assertEqual((self.rows(), self.listed()), ({"a": 1, "c": 3}, {}))
        self.assertIn("each as it was logged", self.leat("replay", "j", "--exact"))

    def test_control_by_its_subject_alone_it_is_for_others(self):
        self.skip_two_lines("actions_hit_siblings")
        self.assertNotIn("a", self.rows())

    def test_a_skip_is_for_one_of_two_timers(self):
        self.park(TIMERS)
        self.skip(1)
        self.expect({"c": 3})
        self.deploy()
        self.assertEqual(self.rows(), {"c": 3})

    def test_an_edit_is_for_the_result_that_fails_again(self):
        self.park(LINES.replace("400", "4"))
        self.dlq("edit", 1, "--find", 200, "--replace", 2, "--retry")
        self.expect(rows := {"a": 1, "b": 2, "c": 3, "d": 4})
        self.deploy(limit=11)
        self.assertEqual(self.rows(), rows)
        self.assertIn("switch-parked-in-part", self.deploy(code=4))  # now none of them fails

    def test_a_source_may_get_a_name_and_a_reason_may_quote_leat(self):
        self.park("")
        self.skip(1, "overtaken: it would overwrite what a later record has written")
        self.more = ':name "orders"'
        self.deploy()
        self.assertEqual(self.rows(), {})

    def test_a_switch_is_held_if_the_operator_is_gone(self):
        self.park(":sort()")
        self.skip(1)
        self.more = ""
        self.assertIn("does not recognize 1 record", self.deploy(code=4))
        self.leat("switch", "j", "--accept")
        self.deploy()


if __name__ == "__main__":
    main()
