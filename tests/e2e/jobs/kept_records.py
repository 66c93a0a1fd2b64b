#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A new version keeps the running version's parked records parked, and then retries them."""
import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.jobs.amended_input import AS_SENT, OUTPUT, Case
from tests.support.server import main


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


if __name__ == "__main__":
    main()
