#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every page has an empty state and an error state."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.sample_server import addresses
from tests.e2e.console.selenium_browser import ConsoleTest
from tests.support.server import Server, main

EMPTY_SERVER = {
    "": "No jobs yet.",
    "jobs": "No jobs yet.",
    "topics": "No topics yet.",
    "groups": "No group has committed offsets.",
    "schemas": "No schema is registered.",
    "parked": "No parked records.",
    "outbox": "No pending records.",
    "topology": "No job is loaded.",
}
WAITING_JOB = {
    "jobs/weather": "Waiting for topic",
    "jobs/weather/changes": "No pending changes.",
    "jobs/weather/data": "This job has no tables.",
    "jobs/weather/entities": "This job has no entities.",
    "topics/workshop.orders": "Send one",
}
NEVER_EMPTY = ["groups/billing", "schemas/workshop.orders-value", "help"]
# Pages that show an error only if the server is down (see layout_and_overview.py).
STATUS_PAGES = ["", "jobs"]

REFUSE = """
const real = fetch;
window.fetch = async (address, ...rest) => (/events|session/.test(address) ? real(address, ...rest)
    : Response.json({ status: 500, detail: `refused for ${location.pathname}.` },
        { status: 500, headers: { "Content-Type": "application/problem+json" } }));
"""


class States(ConsoleTest):
    def go(self, address: str) -> None:
        self.browser.run("history.pushState(null, '', '/console/' + arguments[0]);"
                         "dispatchEvent(new Event('popstate'))", address)

    def waiting(self) -> Server:
        server = Server("--topic", "workshop.orders=1")
        server.args.append(server.file("j.lua", 'job "weather" from "in" :to "workshop.orders"'))
        self.enterContext(server)
        return server

    def test_every_page_has_an_empty_state(self) -> None:
        b = self.browser
        for server, pages in ((self.enterContext(Server()), EMPTY_SERVER),
                              (self.waiting(), WAITING_JOB)):
            for address, text in pages.items():
                b.open(server, address)
                b.see(text, "main")
        self.assertCountEqual(addresses(b),
                              [*EMPTY_SERVER, *WAITING_JOB, *NEVER_EMPTY])

    def test_every_page_shows_the_error_of_its_route(self) -> None:
        b = self.browser
        b.open(self.waiting())
        b.run(REFUSE)
        for address in addresses(b):
            if address not in STATUS_PAGES:
                self.go(address)
                b.see(f"refused for /console/{address}.", "main [role=alert]")

    def test_the_harness_detects_a_csp_violation_and_an_unnamed_button(self) -> None:
        b = self.browser
        b.open(self.enterContext(Server()))
        b.run("window.odd = document.body.appendChild(document.createElement('button'));"
              "odd.setAttribute('style', 'color: red')")
        b.wait("it is logged", lambda: "Content Security Policy" in str(b.log_errors()))
        b.wait("the button is found", lambda: b.unnamed() == ["button"])
        b.run("odd.remove()")


if __name__ == "__main__":
    main()
