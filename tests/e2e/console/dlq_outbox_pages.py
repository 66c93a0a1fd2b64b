#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the console's dead-letter ("Parked") and Outbox pages: actions and CSRF protection.

    LEAT_PARKED=10000 tests/e2e/console/dlq_outbox_pages.py Parked.test_retry_many_by_keyboard
"""
import http.server
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import ConsoleTest, Keys
from tests.support.failing_job import JOB, KEYS, MANY, Payments, payment
from tests.support.server import main, until

# Sends an operator action from another origin to the test's server, with three kinds of fetch. Also
# prepares a form whose field name and value together form the JSON body.
CROSS_ORIGIN = """
const [address, body] = arguments, base = { method: "POST", credentials: "include", body };
const ways = [{ headers: { "Content-Type": "application/json" } }, { mode: "no-cors" },
    { mode: "no-cors", referrerPolicy: "no-referrer", body: new Blob([body]) }];
return Promise.allSettled(ways.map((way) => fetch(address, { ...base, ...way }))).then((all) => {
    const [name, value] = body.split("=");
    Object.assign(document.querySelector("input"), { name, value });
    document.forms[0].action = address;
    return all.map((one) => one.status);
});
"""

# Disables polling of the dead-letter lists, so that only a server event refreshes them.
DISABLE_POLLING = """
return import("/console/parts/page.js").then(({ Page: { prototype } }) => {
    const { get } = prototype;
    prototype.get = function (path, query, every) {
        return get.call(this, path, query, path.startsWith("/v1/parked") ? Infinity : every);
    };
});
"""


class OtherSite(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<form method=post enctype=text/plain><input><button>Go</button></form>")

    def log_message(self, *_: object) -> None:
        pass


class Parked(ConsoleTest):
    def enter(self, name: str) -> None:
        self.browser.tab_to(name)
        self.browser.press(Keys.ENTER)

    def test_edit_one_by_keyboard(self) -> None:
        server, b = self.enterContext(Payments()), self.browser
        server.know_euros()
        server.pay({"n": 1, "account": "ann", "cents": 2 ** 63 - 1, "currency": "EURO"},
                   payment(2, "ann"))
        b.open(server, login=True)
        b.press("g", "p")
        self.enter("ann")
        b.see("9223372036854775807", ".panel")
        b.see("ctx.db.currencies:get", ".panel mark")
        b.see("record 2 (Paid)", ".panel")
        self.enter("Edit")
        b.see("no currency 'EURO'", "dialog")
        self.assertNotIn("Original", b.text("dialog"))
        b.press(Keys.ESCAPE)
        b.wait("the focus is back in the panel", lambda: b.focused() == "Details")
        self.enter("Edit")
        b.tab_to("New value")
        b.chord(Keys.CONTROL, Keys.END)
        b.press(Keys.LEFT, Keys.LEFT, Keys.BACKSPACE)
        b.see('"currency": "EUR"', "ins")
        self.assertEqual((b.text("del"), b.unnamed()), ('"currency": "EURO"', []))
        self.enter("Save and retry")
        b.see("record 1: reprocessed; 1 unblocked and processed")
        b.see("No parked records.")
        self.assertEqual([p["n"] for p in server.paid()], [1, 2])

    def test_retry_many_by_keyboard(self) -> None:
        def at_rate(rate: int) -> None:
            b.tab_to("Records per second")
            b.chord(Keys.CONTROL, "a")
            b.press(str(rate))
            b.see(f"leat dlq retry pay --all --rate {rate}", "dialog")
            b.press(Keys.ENTER)

        server, b = self.enterContext(Payments()), self.browser
        server.park_many()
        b.open(server, "parked", login=True)
        b.run(DISABLE_POLLING)
        self.enter("Retry all")
        b.see(f"{KEYS:,} records of {KEYS:,} keys, {MANY - KEYS:,} blocked.")
        at_rate(1)
        self.enter("Stop")
        b.see("stopped", ".task")
        self.enter("Resume")
        at_rate(500)
        until(b.text, lambda: "done" in b.text(".task"), 60 + MANY // 50)
        b.see("No parked records.")
        server.expect_many_ran_once_in_order()

    def test_a_fixed_job_file_that_is_not_reloaded_yet_is_reported(self) -> None:
        server, b = self.enterContext(Payments(limit=9)), self.browser
        server.know_euros()
        server.pay(payment(1, "ann", cents=-1))
        server.file("pay.lua", (JOB % 9).replace("e.cents < 0", "e.cents < -5"))
        b.open(server, "parked", login=True)
        b.see("The saved file of pay has not been reloaded")
        b.click("See the changes")
        b.click("Apply from now on")
        b.see("new and retried records", "dialog")
        b.press("pay", Keys.ENTER)
        b.gone("Type pay to confirm")
        b.press("g", "p")
        b.click("ann")
        b.click("Retry")
        b.see("record 1: reprocessed")
        self.assertNotIn("not been reloaded", b.text("main"))

    def test_a_forced_edit_undo_and_bulk_actions(self) -> None:
        server, b = self.enterContext(Payments()), self.browser
        server.park_some()
        b.open(server, "parked?job=pay&cause=000000000000", login=True)
        b.see("No records with this cause remain.")
        b.see(str(server.n_parked()), ".menu [aria-current=page] .count")
        b.open(server, "parked?job=pay&open=6")
        b.see("<script>dee", ".panel")
        b.expect_status(409)
        b.click("Edit")
        b.fill("New value", '{"type": "Refunded", "n": 6, "cents": -1}')
        b.click("Save and retry")
        b.click("Replace anyway")
        b.see("record 6: failed again: payment 6 is negative")
        b.click("Undo edit")
        b.see("record 6: restored")
        b.click("Edit all")
        b.fill("Find", "EURO")
        b.fill("Replace with", "EUR")
        b.click("Count")
        b.see("leat dlq edit pay --all --find EURO --replace EUR --rate 500 --retry")
        b.click("Edit")
        b.see("done", ".task")
        b.click("Skip all")
        b.fill("Reason", "tests")
        b.fill("Type pay to confirm", "pay")
        b.click("Skip")
        b.see("2 skipped; 1 unblocked and processed; 1 unblocked but failed")
        self.assertEqual([p["n"] for p in server.paid()], [4, 5, 2])

    def test_a_page_of_another_origin_changes_nothing(self) -> None:
        """The other page is on the same host, so the browser sends the session cookie."""
        server, b = self.enterContext(Payments(limit=1)), self.browser
        server.pay(payment(1, "ann"))
        site = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), OtherSite))
        threading.Thread(target=site.serve_forever, args=(0.02,)).start()
        self.addCleanup(site.shutdown)
        b.open(server, "parked", login=True)
        b.see("pay has stopped at its limit")
        self.assertEqual(b.log_errors(), [])
        for path, body in (("v1/parked/decisions", '{"do":"skip","job":"pay","id":1,"reason":"="}'),
                           ("jobs/pay/parked", '{"decisions":[{"skip":1,"reason":"="}]}')):
            b.driver.get(f"http://127.0.0.1:{site.server_port}/")
            self.assertEqual(b.run(CROSS_ORIGIN, f"http://{server.http}/{path}", body)[0],
                             "rejected")
            self.enter("Go")
            b.see('"status":403')
        self.assertEqual(server.n_parked(), 1)
        b.open(server, "parked?job=pay&open=1")
        self.assertTrue(b.log_errors())
        b.see("Attempts", ".panel")
        b.gone("Read-only", "header")
        b.click("Skip")
        b.fill("Reason", "the session was good all along")
        b.press(Keys.ENTER)
        b.see("record 1: skipped")

    def test_an_outbox_blocked_by_a_deleted_topic_resumes(self) -> None:
        server, b = self.enterContext(Payments()), self.browser
        server.know_euros()
        server.strand(1, 2)
        b.open(server, "outbox", login=True)
        b.see("the topic has been deleted")
        b.click("Send")
        b.see("Publishes 2 records of job pay")
        b.fill("Reason", "deleted by mistake")
        b.press(Keys.ENTER)
        b.see("paid: 2 records sent")
        b.see("No pending records.")
        self.assertEqual([p["n"] for p in server.paid()], [1, 2])


if __name__ == "__main__":
    main()
