#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the Topology and Entities pages, and sinks on the Outbox and Parked pages.

    topology_and_entities.py --shots DIR     saves screenshots of these pages instead

On an external cluster, a missing topic is dashed only if a job reports waiting for it. A
materialized view shows the time spent maintaining it since the job started.
"""
import sys
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.layout_and_overview import LOW_CONTRAST, OVERFLOW
from tests.e2e.console.sample_server import take_screenshots
from tests.e2e.console.selenium_browser import ConsoleTest
from tests.support.server import Server, main, until
from tests.support.webhook_receiver import Receiver, Response

DESK = """job "desk" { version = 1 }
local ticket = entity "ticket" { evolve = function(s, e) s.status = e.type end }
ticket:command "open" { path = "/tickets/:id", create = true, params = { title = "text" },
  decide = function(c, s, ctx) ctx:event("Opened", c) end }
ticket:command "close" { path = "/tickets/:id/close",
  decide = function(c, s, ctx) ctx:event("Closed", c) end }
"""
NOTIFY = """job "notify" { version = 1, errors = { dead = "notify.dead" } }
from "desk.events" :http("crm", { reply = "crm.replies" })
from "crm.replies" :into(table "replies" "id text primary key, status integer")
"""
PAGES = ["topology", "outbox", "parked?job=notify&open=1", "jobs/desk/entities",
         "jobs/desk/entities?entity=ticket&id=t%2F1&open=2"]


@contextmanager
def help_desk():
    """Yields a server whose receiver has rejected the only event of ticket t2."""
    def respond(request):
        return Response(422, b"no such title") if b"Typo" in request.body else 200

    with Receiver(respond) as receiver:
        server = Server(command="run",
                        settings=f'return {{ sinks = {{ crm = {{ http = "{receiver.url}" }} }} }}')
        server.args += [server.file("desk.lua", DESK), server.file("notify.lua", NOTIFY)]
        with server:
            for path, body in (("t%2F1", {"title": "No light"}), ("t2", {"title": "Typo"}),
                               ("t%2F1/close", {})):
                until("the command succeeds", lambda p=path, b=body: server.request(
                    "POST", f"/tickets/{p}", b, {"Idempotency-Key": p}).status == 200)
            server.wait_job("notify", lambda j: [(s["delivered"], s["parked"])
                                                 for s in j["sinks"]] == [(2, 1)])
            yield server


class Pages(ConsoleTest):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(help_desk())

    def check_layout(self):
        self.assertEqual(self.browser.run(LOW_CONTRAST), [])
        self.browser.viewport(400)
        self.assertEqual(self.browser.run(OVERFLOW), 0)
        self.browser.viewport()

    def test_a_failed_delivery_is_found_in_the_graph_and_fixed(self):
        b = self.browser
        b.open(self.server, "topology", login=True)
        b.see("1 parked", ".graph .bad")
        b.see("replies", "[data-shape=table]")
        b.see("HTTP sink", "[data-shape=sink]")
        self.assertCountEqual(b.text(".graph .mono").split(), [
            "desk.commands", "desk", "desk.events", "notify", "crm", "notify.dead", "crm.replies",
            "notify", "replies"])
        self.check_layout()
        b.click("Pause")
        b.fill("Reason", "an upgrade")
        b.click("Pause")
        b.see("Job notify does not deliver to sink crm", ".problems")
        b.open(self.server, "outbox")
        b.click("Resume")
        b.fill("Reason", "it is back")
        b.click("Resume")
        b.see("running", "main td")
        b.click("1")
        b.see("no such title", "main td")
        b.open(self.server, PAGES[2])
        b.see("sink:crm", ".panel")
        b.click("Edit")
        b.fill("New value", '{"entity": "ticket", "id": "t2", "type": "Opened"}')
        b.click("Save and retry")
        self.server.wait_job("notify", lambda j: j["sinks"][0]["delivered"] == 3)

    def test_an_entity_shows_its_state_and_events(self):
        b = self.browser
        b.open(self.server, "jobs/desk")
        b.click("Entities")
        b.wait("two tickets", lambda: [r[1:4] for r in b.rows("Recently changed")] ==
               [["t/1", "2", "Closed"], ["t2", "1", "Opened"]])
        b.click("t/1")
        b.see("State at version 2")
        b.see('status: "Closed"')
        self.assertEqual([r[:2] for r in b.rows("Events")], [["2", "Closed"], ["1", "Opened"]])
        b.click("Opened")
        b.see("No light", ".panel")
        self.check_layout()


if __name__ == "__main__":
    if sys.argv[1:2] == ["--shots"]:
        with help_desk() as sample:
            take_screenshots(sample, Path(sys.argv[2]), PAGES)
    else:
        main()
