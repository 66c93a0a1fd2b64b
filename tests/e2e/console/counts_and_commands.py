#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests row counts, a large topology, event topics and the form that sends commands.

A row count covers all shards. Counting stops at a million rows, or earlier if it is slow, and is
repeated every 5 seconds, or every minute from 100,000 rows on. The form sends numbers and times as
typed. It keeps one idempotency key until other values are sent, New command is pressed, or the page
is left.
"""

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import quote

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.layout_and_overview import LOW_CONTRAST, OVERFLOW
from tests.e2e.console.selenium_browser import ConsoleTest
from tests.support.secured_server import SecuredServer
from tests.support.server import Server, main

BANK = """job "bank" { version = 1, edition = 4 }
local account = entity "account" { evolve = function() end }
account:command "open" { create = true, decide = function(c, s, ctx) ctx:event "Opened" end }
account:command "book" {
  params = { amount = "decimal(30,2)", ref = "integer?", memo = "text?", urgent = "bool?",
             due = "time(6)?", extra = "json?" },
  decide = function(c, s, ctx)
    if c.amount < 0 then ctx:reject("funds", c.memo) end
    ctx:event("Booked", c)
  end }
"""
SHOP = """job "shop" { version = 1 }
from "orders" :into(table "orders" "id integer primary key, customer integer not null")
for _, name in ipairs { "articles", "returns", "suppliers", "stock" } do
  from(name) :into(table(name)("id text primary key, name text, a text, b text, c text, d text"))
end
view "spending" "select customer, count(*) as n from orders group by customer" {
  materialized = true, key = "customer" }
view "regulars" "select * from spending where n > 3"
"""
READER = """job "{0}" {{ version = 1 }}
local events = from "bank.events"
events :select {{ "id" }} :into(table "{0}_accounts" "id text primary key")
events :to "{0}.out"
"""
JOBS = {"bank": BANK, "shop": SHOP, "audit": READER.format("audit"),
        "risk": READER.format("risk"), "mail": READER.format("mail"),
        "idle": 'job "idle" from "clicks" :to "risk.out" from "taps" :to "risk.out"'}
TOPICS = ["orders", "articles", "returns", "suppliers", "stock",
          "audit.out", "risk.out", "mail.out"]
CREATE_TOPICS = [f"--topic={topic}=1" for topic in TOPICS]
NUMBERS = "with recursive c(n) as (select 1 union all select n + 1 from c {}) select n from c"

# Lists the graphs that are clipped, the boxes that overlap, and the edges that cross a box.
LAYOUT_FAULTS = """
const meet = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
const found = [];
for (const graph of document.querySelectorAll(".graph")) {
    const origin = graph.firstChild.getBoundingClientRect();
    const boxes = [...graph.querySelectorAll("g")].map((g) => g.getBoundingClientRect());
    if (graph.scrollWidth > graph.clientWidth || origin.right > innerWidth) found.push("clipped");
    if (boxes.some((a) => boxes.some((b) => a !== b && meet(a, b)))) found.push("overlap");
    for (const path of graph.querySelectorAll("path"))
        for (let at = 2; at < path.getTotalLength(); at += 20) {
            const { x, y } = path.getPointAtLength(at);
            if (boxes.some((b) => meet(b, new DOMRect(origin.x + x, origin.y + y))))
                found.push("crossing");
        }
}
return found;
"""
# Loses the response to the next command. If the argument is true, also removes its key.
LOSE_RESPONSE = """
const original = fetch, withoutKey = arguments[0];
window.fetch = async (address, options) => {
    if (!address.includes("/commands/")) return original(address, options);
    window.fetch = original;
    if (withoutKey) delete options.headers["Idempotency-Key"];
    await original(address, options);
    throw new TypeError("lost");
};
"""


@contextmanager
def company() -> Iterator[Server]:
    server = Server(*CREATE_TOPICS, settings="return { sql = true }")
    server.args += [server.file(f"{name}.lua", text) for name, text in JOBS.items()]
    with server:
        server.produce("orders", *({"id": i, "customer": i % 7} for i in range(1234)))
        server.settled("shop")
        yield server
        server.ended()  # shows the log of a server that has died


class Pages(ConsoleTest):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(company())

    def open_account(self, name: str) -> None:
        self.server.request("POST", "/v1/jobs/bank/commands/open?wait=60000", {"id": name})
        self.browser.open(self.server, f"jobs/bank/entities?id={name}", login=True)

    def account(self, name: str) -> Any:
        return self.server.get(f"/v1/jobs/bank/entities/account/{name}").json

    def test_rows_are_counted_or_the_timeout_is_reported(self) -> None:
        b = self.browser
        b.open(self.server, "jobs/shop/data?table=orders")
        b.see("100 of 1,234 rows")
        b.fill("id", "< 130")
        b.click("Filter")
        b.see("100 of 130 rows")
        b.click("Next page")
        b.see("30 of 130 rows")
        b.open(self.server, "jobs/shop/data#" + quote(NUMBERS.format("limit 2500") + ";"))
        b.see("1,000 of 2,500 rows", ".as-of")
        b.expect_status(408)
        limited = Server(*CREATE_TOPICS, command="run", env={"LEAT_QUERY_MS": ""})
        limited.args.append(limited.file("shop.lua", SHOP))
        self.enterContext(limited).settled("shop")
        b.open(limited, "jobs/shop/data#" + quote(NUMBERS.format("")))
        b.see("First 1,000 rows (counting timed out)", ".as-of")

    def test_the_expanded_sidebar_stays_on_the_screen(self) -> None:
        b = self.browser
        b.open(self.server, "jobs/shop/data?table=spending")
        b.see("1.23k", ".schema")
        self.assertEqual(b.text(".schema dt"), "")
        for name in TOPICS[:5]:
            b.click(f"Columns of {name}")
        b.see("customer", ".schema dt")
        for width in 1360, 400:
            b.viewport(width)
            self.assertTrue(b.run("""return [".schema", ".result th"].every((selector) =>
                document.querySelector(selector).getBoundingClientRect().bottom <= innerHeight)"""))

    def test_the_topology_fits_and_tells_its_kinds_apart(self) -> None:
        b = self.browser
        b.open(self.server, "topology")
        b.see("7 rows · cost ", "[data-shape=view]")
        b.see("1,234 rows", "[data-shape=table]")
        b.see("mail_accounts", "[data-shape=table]")
        self.assertCountEqual(b.text("[data-shape=job] .mono").split(), JOBS)
        b.wait("two topics are missing",
               lambda: sorted(b.text(".missing .mono").split()) == ["clicks", "taps"])
        for width in 1360, 800, 400:
            b.viewport(width)
            b.wait(f"the graph fits {width} pixels", lambda: not b.run(LAYOUT_FAULTS))
        b.click("spending")
        b.see("7 rows as of")
        b.click("Job")
        b.see("7 rows · cost ", "[data-shape=view]")

    def test_an_event_topic_shows_the_type_and_the_id_once(self) -> None:
        b = self.browser
        self.server.request("POST", "/v1/jobs/bank/commands/open?wait=60000", {"id": "<i>e"})
        b.open(self.server, "topics/bank.events?key=" + quote("<i>e"))
        b.wait("the event is split", lambda: [row[2:] for row in b.rows("Records")] == [
            ["Opened", "account", "<i>e", "1", "{}"]])

    def test_parameters_arrive_exactly(self) -> None:
        b = self.browser
        data = {"amount": "12345678901234567890123.10", "ref": 2**63 - 1, "memo": " 007",
                "urgent": False, "due": "2026-03-01T12:00:00.000001Z", "extra": [2**53 + 1]}
        self.open_account("exact")
        for name, value in data.items():
            b.fill(name, value if isinstance(value, str) else json.dumps(value))
        b.click("Send")
        b.see(str(2**63 - 1), ".send td")
        b.see("State at version 2")
        self.assertEqual(self.account("exact")["events"]["items"][0]["value"]["data"], data)
        self.assertEqual(b.run(LOW_CONTRAST), [])
        b.viewport(400)
        self.assertEqual(b.run(OVERFLOW), 0)

    def test_a_command_takes_effect_once(self) -> None:
        b = self.browser
        self.open_account("once")
        b.fill("amount", "1")
        b.run("const e = document.querySelector('.send [type=submit]'); e.click(); e.click()")
        b.see("is at version 2")
        b.click("Send")
        b.see("It was sent once.")
        # The second round is the negative control: without the key, a retry books again.
        for without_key, version in (False, 3), (True, 5):
            b.click("New command")
            b.run(LOSE_RESPONSE, without_key)
            b.click("Send")
            b.see("may still take effect")
            b.click("Retry")
            b.see("Accepted")
            self.assertEqual(self.account("once")["version"], version)

    def test_refusals_are_shown_as_text(self) -> None:
        b = self.browser
        b.expect_status(400, 409, 412)
        self.open_account("refused")
        for label, text, shown in (("memo", "<b>`no`</b>", "amount is missing"),
                                   ("amount", "-1", "Refused (409 funds): <b>`no`</b>"),
                                   ("Expected version", "9", "412 wrong_version"),
                                   ("ref", "1x", "ref must be an integer"),
                                   ("extra", "{", "Not sent: extra is not JSON")):
            b.fill(label, text)
            b.click("Send")
            b.see(shown, ".send .bad")
        b.click("Write JSON")
        b.fill("Expected version", "1")
        b.fill("Parameters", '{"amount": "1", "memo": null}')
        b.click("Send")
        b.see('"memo":null', ".send td")

    def test_sending_needs_a_session_and_the_permission(self) -> None:
        b = self.browser
        b.open(self.server, "jobs/bank/entities")
        b.click("Send")
        b.see("This page is read-only", "dialog")
        server = SecuredServer()
        server.args.append(server.file("bank.lua", BANK))
        self.enterContext(server)
        b.expect_status(401)
        b.driver.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": True})
        b.driver.get(f"{server.url}/console/jobs/bank/entities")
        b.fill("Password or token", server.add_token("other", "--read", "*", "--command", "shop"))
        b.click("Log in")
        b.see("Token:other may not send commands to bank.")
        b.click("Log out")
        b.fill("Password or token", server.add_token("teller", "--read", "*", "--command", "bank"))
        b.click("Log in")
        b.click("Send")
        b.see("Accepted with 1 event.")


if __name__ == "__main__":
    main()
