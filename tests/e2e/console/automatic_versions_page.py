# SPDX-License-Identifier: Apache-2.0
"""The Changes tab of a job with automatic versions: decisions, builds, questions and rollbacks.

With LEAT_SHOTS=DIR, each state is also saved there as a wide and a narrow screenshot.
"""

import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import ConsoleTest, Keys
from tests.support.runner import needs_test_build
from tests.support.server import Server, main, until

JOB = """job "shop" { edition = 5 }
local sales = from "sales" { key = "shop" }
local totals = sales :where "price >= %d" :by "shop" :aggregate { orders = count() }
totals :into "totals"
totals :changes() :to "shop.totals"
sales :by "shop" :aggregate { most = max "price" } :into "peaks"
query "orders" { sql = "select orders from totals where shop = 'mall'",
                 merge = "select * from rows" }
query "peaks" { sql = "select shop from peaks", merge = "select * from rows" }
%s
"""
FAILING = """sales :map(function(s) assert(s.price < 30, "too dear") return s end)
  :by "$key" :aggregate { n = count() } :into "checked" """
NUMBERED = r"(?i)version \d|\bcarry\b|--from-now|\w#\d|leat switch shop(?! --accept)"


class AutomaticVersions(ConsoleTest):
    def start(self, *options, fail="", partitions=1, address=""):
        self.server = Server("--topic", f"sales={partitions}", "--topic", "shop.totals=1", *options,
                             env={"LEAT_FAIL": fail} if fail else None)
        self.server.args.append(self.save(0))
        self.enterContext(self.server)
        self.server.produce("sales", *({"shop": "mall", "price": p} for p in (10, 20, 30)),
                            key="shop")
        self.expect(3)
        self.browser.open(self.server, "jobs/shop/changes" + address, login=True)

    def save(self, least, extra=""):
        return self.server.file("shop.lua", JOB % (least, extra))

    def expect(self, orders):
        until(lambda: f"{orders} orders\n{self.server.trace()}",
              lambda: self.server.get("/q/shop/orders").json == [{"orders": orders}])

    def expire(self):
        with self.server.connect() as c:
            self.assertEqual(c.delete_records("sales", 0, -1), 0)

    def shows(self, state, *texts):
        """Checks that the page has the texts, fits a phone, and has no terms of numbered jobs."""
        b = self.browser
        for text in texts:
            b.see(text)
        self.assertNotRegex(b.text("main, dialog"), NUMBERED)
        for width in (400, 1280):
            b.viewport(width)
            self.assertLessEqual(b.run("return document.documentElement.scrollWidth"), width)
            if "LEAT_SHOTS" in os.environ:
                b.shot(Path(os.environ["LEAT_SHOTS"], f"{state}-{width}.png"))

    def confirm(self, verb):
        self.browser.click(verb)
        self.browser.see("Type shop to confirm", "dialog")
        self.browser.press("shop", Keys.ENTER)

    def test_an_edit_is_deployed_and_rolled_back(self):
        b = self.browser
        self.start()
        self.shows("unchanged", "No pending changes")
        self.assertNotIn("Roll back", b.text("main"))
        self.save(15)
        self.shows("decision", "Table totals is recomputed; 1 table is kept",
                   "Topic shop.totals gets the rows that differ", "reads up to 3 records")
        b.click("Deploy")
        self.expect(2)
        self.shows("deployed", "Roll back", "No pending changes")
        self.confirm("Roll back")
        self.expect(3)
        self.shows("rolled-back", "Table totals is recomputed")

    def test_a_question_waits_for_its_button_and_so_does_that_of_a_rollback(self):
        b = self.browser
        b.expect_status(409)
        self.start()
        self.expire()
        self.save(15)
        self.shows("question", "Table totals cannot be computed again", "leat reload shop --accept")
        self.assertNotIn("Deploy", b.text("button").split("\n"))
        self.confirm("Accept")
        self.shows("accepted", "No pending changes", "price >= 15")
        self.confirm("Roll back")
        b.see("cannot be computed again", "dialog")
        self.shows("rollback-question", "No pending changes")
        b.press("shop", Keys.ENTER)
        b.see("Table totals cannot be computed again", "main")
        self.server.produce("sales", {"shop": "mall", "price": 1}, key="shop")
        self.expect(4)

    def test_a_held_build_is_abandoned_or_accepted_on_the_page_of_another_shard(self):
        b = self.browser
        self.start("--shards", "shop=2", partitions=2)
        asking = int(self.server.get("/q/shop/orders?shard=0").json == [])
        self.save(15, FAILING)
        for answer in ("Abandon the build", "Accept"):
            b.open(self.server, f"jobs/shop/changes?shard={1 - asking}")
            b.click("Deploy")
            self.shows("held", "waits for your answer", "This code is being deployed")
            self.expect(3)
            self.confirm(answer)
            b.gone("waits for your answer")
        self.expect(1)  # the new code parks the last sale
        self.confirm("Roll back")
        self.expect(3)

    @needs_test_build
    def test_a_build_shows_its_progress(self):
        self.start(fail="carry_stage=sleep@2,report")
        self.addCleanup(self.server.kill)
        self.save(15)
        self.browser.click("Deploy")
        self.server.await_failpoint("carry_stage")
        self.shows("building", "The new code is catching up", "Abandon the build",
                   "This code is being deployed")
        self.expect(3)

    @needs_test_build
    def test_an_abandoned_build_shows_its_reason(self):
        self.start(fail="carry_stage=eio@1")
        self.save(15)
        self.browser.click("Deploy")
        self.shows("abandoned", "The last build is abandoned", "failpoint carry_stage",
                   "Table totals is recomputed")
        self.assertNotIn("Roll back", self.browser.text("main"))
        self.browser.click("Deploy")
        self.expect(2)
        self.browser.gone("abandoned", "main")


if __name__ == "__main__":
    main()
