#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The Data page: statements, named queries, tables, and Live.

LEAT_COMMITS=10000 sets the number of commits in the live query test.

A table, or a named query with `page`, is shown 100 rows at a time, and any other result up to 1,000
rows. A download has at most 100,000 rows or 16 MiB, unless it is of a named query. A table is
sorted by its time column, or else by its key, in descending order. The plot of a table whose key
includes a time has the rows of the current page, and five keys. With shards, the page shows one
shard's row count, and then the table's total.
"""
import csv
import json
import os
import re
import shlex
import sys
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import ConsoleTest, Keys
from tests.support.server import ROOT, Server, leat, main, until

SHOP = """
job "shop"
local customers = table "customers" [[ id text primary key, name text ]]
local orders = table "orders" [[
  id integer primary key, customer text references customers, "group" integer, weight real,
  price decimal(10,2), paid bool, at time ]]
local offers = table "offers" [[ id text primary key, at time ]] { ttl = "90d after at" }
view "numbers" [[ select id from orders ]]
local events = from "shop.events"
events:where "name ~= nil" :into(customers)
events:where "name ~= nil" :select { id = "id", at = "'2001-01-01'" } :into(offers)
events:where "name == nil" :into(orders)
"""
COUNTER = """
job "counter" { commit = { records = 1 } }
from "ticks" :into(table "slots" [[ slot integer primary key, n integer ]])
query "slots" { sql = "select slot, n from slots order by n desc" }
"""
METERS = """
job "meters"
from "readings" :into(table "readings" [[
  station text, at time, low real, high real, primary key (station, at) ]])
"""
LARGEST, SLOTS = 2**63 - 1, 120
CUSTOMERS = [{"id": "o'*", "name": "<script>x</script>"}, {"id": "o'b", "name": "Bo"}]
ORDERS: list[dict[str, Any]] = [
    {"id": LARGEST - i, "customer": CUSTOMERS[i % 2]["id"], "group": i % 3 if i % 2 else None,
     "weight": i % 4 / 3, "price": f"{i % 7}.50", "paid": i % 5 == 0,
     "at": f"2026-03-{i % 9 + 1:02}T12:00:00Z"} for i in range(230)]
# For each named query of the examples, the parameters that the test types into its form.
FORMS = {"charts/chart": {"country": "no", "hour": "2026-03-01 20:00"},
         "invoices/total": {"invoice": "i1"},
         "library/loans_of_member": {"member": "m1"},
         "menus/cheapest": {"most": "1000"},
         "shop/customers": {},
         "tariffs/tariff_at": {"zone": "north", "at": "2026-03-02"},
         "weather/days": {"station": "seattle", "to": "2010-01-03"},
         "weather/warmest": {"station": "seattle"}}
EXAMPLE_RECORDS: list[tuple[str, str, dict[str, Any]]] = [
    ("plays", "play", {"play": "p1", "country": "no", "song": "Moss", "listener": "ann",
                       "at": "2026-03-01T20:05:00Z"}),
    ("invoice.positions", "invoice",
     {"invoice": "i1", "customer": "c1", "article": "pen", "price": "0.10", "qty": 3}),
    ("restaurants", "id", {"id": "r1", "name": "Fjord"}),
    ("dishes", "id", {"id": "d1", "restaurant": "r1", "name": "Soup", "price": 900}),
    ("grid.tariffs", "zone", {"zone": "north", "cents_kwh": 30.5, "since": "2026-03-01"}),
    ("grid.usage", "zone", {"meter": "m1", "zone": "north", "kwh": 1, "counted": "2026-03-02"}),
    ("weather.readings", "station",
     {"station": "seattle", "time": "2010-01-01T12:00:00Z", "temp": 40.5})]

# A script that appends to window.seen each result that the page shows, with its input offset.
RECORD_STATES = """
window.seen = [];
new MutationObserver(() => {
    const offset = /@(\\d+)/.exec(document.querySelector(".as-of").textContent)?.[1];
    const state = [offset, ...[...document.querySelectorAll("tbody td:last-child")]
        .map((cell) => cell.textContent)].join();
    if (offset && state !== seen.at(-1)) seen.push(state);
}).observe(document.querySelector("main"), { subtree: true, childList: true, characterData: true });
"""


def shop(command: str = "run") -> Server:
    server = Server(command=command)
    server.args += [server.file("shop.lua", SHOP), server.file("counter.lua", COUNTER),
                    server.file("meters.lua", METERS)]
    return server


class Data(ConsoleTest):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(shop())
        cls.server.produce("shop.events", *CUSTOMERS, *ORDERS)
        cls.server.settled("shop")

    def expect_rows(self, rows: list[list[str]]) -> None:
        self.browser.wait(f"the rows are {rows}", lambda: self.browser.rows("Rows") == rows)

    def expect_ids(self, orders: list[dict[str, Any]]) -> None:
        ids = [str(order["id"]) for order in orders]
        self.browser.wait(f"the ids are {ids}",
                          lambda: [row[0] for row in self.browser.rows("Rows")] == ids)

    def rows_of_command(self, server: Server) -> list[list[str]]:
        """Runs the command that the page shows. Times are formatted as on the page."""
        words = shlex.split(self.browser.run(
            "return document.querySelector('.command code').textContent"))
        out = server.leat(*words[1:], "--csv").out
        rows = csv.reader(re.sub(r"T([\d:]{8})(?:\.000|(\.\d+))Z", r" \1\2", out).splitlines()[1:])
        return [[cell or "null" for cell in row] for row in rows]

    def test_a_query_is_run_and_saved_by_keyboard_alone(self) -> None:
        b = self.browser
        b.open(self.server)
        b.tab_to("shop")
        b.press(Keys.ENTER)
        b.tab_to("Data")
        b.press(Keys.ENTER)
        b.see("o'b", ".result")
        b.tab_to("Write SQL")
        b.press(Keys.ENTER)
        b.see("Ctrl+Enter runs")
        b.press("/")
        b.press("select count(*) as n from orders where price > :until")
        b.tab_to("until")
        b.press("6", Keys.ENTER)
        self.expect_rows([["32"]])
        b.see("1 row as of shop.events:0@")
        b.tab_to("Save as a named query")
        b.press(Keys.ENTER)
        b.press("dear")
        b.see('query "dear"', "dialog")
        b.tab_to("Copy")
        b.press(Keys.ENTER)
        self.server.file("shop.lua", SHOP + b.run("return String(getSelection())"))
        b.press(Keys.ESCAPE)
        b.tab_to("dear")
        b.press(Keys.ENTER)
        b.see("dear", "h2.grow")
        b.press("/")
        b.press("5", Keys.ENTER)
        self.expect_rows([["65"]])
        self.assertEqual(self.server.get("/q/shop/dear?until=5").json, [{"n": 65}])

    def test_a_statement_with_an_error_a_plot_and_history(self) -> None:
        b, sql = self.browser, "select at, sum(price) as total from orders group by at"
        b.expect_status(400)
        b.open(self.server, "jobs/shop/data#" + quote(sql))
        b.click("Run")
        self.expect_rows(rows := self.rows_of_command(self.server))
        b.fill("SQL", "select wei")
        if b.run("return Boolean(window.CodeMirror)"):
            b.chord(Keys.CONTROL, " ")
            b.see("select weight", ".editor")
        b.fill("SQL", "select * from order_")
        b.chord(Keys.CONTROL, Keys.ENTER)
        b.see("did you mean 'orders'?", "[role=alert]")
        self.expect_rows(rows)
        b.click("Query history")
        b.click(sql)
        b.gone("did you mean")
        b.see(sql, ".command")
        b.click("Live")
        b.settle()
        self.expect_rows(rows)
        b.click("Plot")
        b.see("total", ".plot")

    def test_rows_that_start_with_a_string_are_plotted_as_labelled_bars(self) -> None:
        b, sql = self.browser, "select customer, count(*) as n from orders group by 1 order by 1"
        b.open(self.server, "jobs/shop/data?plot=1#" + quote(sql))
        b.see("By customer", ".plot")
        self.assertEqual(b.text(".plot .mark").split(), [c["id"] for c in CUSTOMERS])
        self.assertEqual(b.run("return document.querySelector('.bars').getAttribute('d')")
                         .count("M"), len(CUSTOMERS))

    def test_a_duplicate_query_name_is_reported(self) -> None:
        b = self.browser
        b.open(self.server, "jobs/counter/data#" + quote("select 1"))
        b.click("Save as a named query")
        b.fill("Name", "slots")
        b.see("This query name is already in use.", "dialog")
        b.press("2")
        b.gone("This query name is already in use.", "dialog")

    def test_pagination_returns_each_row_once_in_any_sort_order(self) -> None:
        b = self.browser
        b.open(self.server, "jobs/shop/data?table=orders")
        for name, down in (("group", False), ("group", True), ("weight", False), ("price", False),
                           ("paid", False), ("at", False)):
            b.run("[...document.querySelectorAll('th button')]"
                  ".find((e) => e.textContent === arguments[0]).click()", name)
            ranked = sorted(((o[name] is not None, o[name], o["id"], o) for o in ORDERS),
                            reverse=down)
            for start in (0, 100, 200):
                if start > 0:
                    b.click("Next page")
                self.expect_ids([rank[-1] for rank in ranked[start:start + 100]])
        self.expect_rows(self.rows_of_command(self.server))
        b.click("numbers")
        b.click("Next page")
        self.expect_ids(ORDERS[::-1][100:200])

    def test_a_table_opens_on_its_newest_rows(self) -> None:
        b = self.browser
        b.open(self.server, "jobs/shop/data")
        self.expect_rows([list(customer.values()) for customer in CUSTOMERS[::-1]])
        b.click("orders")
        self.expect_ids(sorted(ORDERS, key=lambda o: (o["at"], o["id"]), reverse=True)[:100])

    def test_a_keyed_table_is_plotted_as_one_series_per_key(self) -> None:
        b = self.browser
        self.server.produce("readings", *(
            {"station": f"s{i % 7}", "at": f"2026-03-01T12:{i:02}:00Z", "low": i, "high": 2 * i}
            for i in range(21)))
        self.server.settled("meters")
        b.open(self.server, "jobs/meters/data?table=readings&plot=1")
        b.see("high by station (5 of 7)", ".plot b")
        self.assertEqual(b.run("return document.querySelector('.plot > svg').ariaLabel"),
                         "low by station (5 of 7): " +
                         ", ".join(f"s{i} ends at {14 + i}" for i in range(5)))
        self.assertEqual(b.run("return document.querySelector('.plot g path').getAttribute('d')")
                         .count("L"), 2, "the times of other keys leave no gaps")

    def test_filters_links_and_downloads_are_exact(self) -> None:
        b, directory = self.browser, Path(self.server.folder)
        b.open(self.server, "jobs/shop/data?table=orders&sort=-id")
        b.driver.execute_cdp_cmd("Browser.setDownloadBehavior",
                                 {"behavior": "allow", "downloadPath": str(directory)})
        for name, read in (("CSV", csv.DictReader), ("NDJSON", lambda f: map(json.loads, f))):
            b.click(name)
            file = directory / f"orders.{name.lower()}"
            text = until("the download exists", lambda f=file: f.exists() and f.read_text())
            self.assertEqual(text.startswith("\ufeff"), name == "CSV")
            ids = [order["id"] for order in ORDERS]
            if name == "CSV":  # a spreadsheet would round the long ones
                ids = [f"'{i}" if abs(i) >= 10**15 else str(i) for i in ids]
            self.assertEqual([row["id"] for row in read(text.lstrip("\ufeff").splitlines())], ids)
        filters = {"f.group": "null", "f.customer": "O'*", "f.price": "< 1", "f.paid": "true"}
        b.open(self.server, "jobs/shop/data?table=orders&sort=-id&" + urlencode(filters))
        self.expect_ids(ORDERS[::70])
        b.fill("id", str(LARGEST))
        b.click("Filter")
        self.expect_rows([[str(LARGEST), "o'*", "null", "0.0", "0.50", "true",
                           "2026-03-01 12:00:00"]])
        b.click("o'*")
        self.expect_rows([["o'*", "<script>x</script>"]])
        self.server.produce("shop.events", CUSTOMERS[0])
        self.server.settled("shop")
        b.click("offers")
        b.see("offers has no rows: rows expire 90d after at; last expiry at ")

    def test_live_has_no_gaps_or_duplicates(self) -> None:
        b, total = self.browser, int(os.environ.get("LEAT_COMMITS", "300"))
        b.open(self.server, "jobs/counter/data?table=slots")
        b.see("slots has no rows: the job has read nothing yet.")
        b.open(self.server, "jobs/counter/data?query=slots&live=1")
        b.run(RECORD_STATES)
        for start in range(0, total, 100):
            if start == total // 200 * 100:
                self.server.kill()
                self.server.start()
            b.see(self.server.produce("ticks", *({"slot": n % SLOTS, "n": n}
                                                 for n in range(start, start + 100))), ".as-of")
        states = [list(map(int, state.split(","))) for state in b.run("return seen")]
        for offset, *shown in states:
            self.assertEqual(shown, list(range(offset, -1, -1)[:SLOTS]))
        offsets = [state[0] for state in states]
        self.assertEqual((offsets, offsets[-1]), (sorted(set(offsets)), total - 1))
        counting = {"sql": "select max(id) as n from _leat_commits"}
        commits = self.server.request("POST", "/v1/jobs/counter/sql", counting).json[0]["n"]
        self.assertGreaterEqual(commits, total)
        print(f"{len(states)} states of {commits} commits ... ", end="")

    def test_the_forms_of_the_examples_work_without_sql(self) -> None:
        b = self.browser
        self.assertEqual(list(FORMS), sorted(
            f"{file.parent.name}/{name}" for file in ROOT.glob("examples/*/job.lua")
            for name in re.findall(r'^query "(\w+)"', file.read_text(), re.M)))
        files = {f"{ROOT}/examples/{form.split('/')[0]}/job.lua" for form in FORMS}
        server = self.enterContext(Server(*sorted(files), "--auto-create"))
        for topic, key, record in EXAMPLE_RECORDS:
            server.produce(topic, record, key=key)
        server.leat("produce", "library.events", ROOT / "examples/library/events.ndjson")
        leat("schema", "register", ROOT / "examples/shop/schemas/orders-value.avsc",
             "--data", server.data)
        server.leat("produce", "orders", "--schema", "orders-value", "--data", server.data,
                    stdin='{"id":"o1","customer":"ann","cents":450,"weight":1,"at":"2026-03-01"}')
        for form, values in FORMS.items():
            job, name = form.split("/")
            server.settled(job)
            b.open(server, f"jobs/{job}/data?query={name}")
            for label, text in values.items():
                b.fill(label, text)
            b.click("Run")
            b.see(f"http://{server.http}/q/{form}" + "?" * bool(values))
            self.assertTrue(rows := self.rows_of_command(server), form)
            self.expect_rows(rows)
        b.expect_status(403)
        b.click("Edit the SQL")
        b.see("this server serves named queries only")
        self.assertEqual(self.rows_of_command(server), rows)


if __name__ == "__main__":
    main()
