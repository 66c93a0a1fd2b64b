#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The Data page follows the pages of a named query, and reads only the start of an export."""

import csv
import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import ConsoleTest
from tests.support.server import Server, main, until

JOB = """job "shop" { version = 1, edition = 4 }
from "orders" :into(table "orders" "id integer primary key")
query "paged" { page = "id desc", params = { below = "integer = 9999" },
  sql = "select id from orders where id < :below" }
query "ledger" { rows = "all", sql = "select id from orders order by id" }
query "plain" { sql = "select id from orders order by id" }
query "nested" { one = true, json = { "doc" }, sql = "select '[1,' || char(10) || '2]' as doc" }
"""
IDS = range(2100)


class LargeResults(ConsoleTest):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = Server("--topic", "orders=1")
        cls.server.args.append(cls.server.file("shop.lua", JOB))
        cls.enterClassContext(cls.server).produce("orders", *({"id": i} for i in IDS))
        cls.server.settled("shop")

    def expect_ids(self, ids: range) -> None:
        self.browser.wait(f"the ids are {ids}",
                          lambda: self.browser.rows("Rows") == [[str(i)] for i in ids])

    def expect_download(self, query: str, extension: str, ids: range) -> None:
        file = Path(self.server.folder, f"{query}.{extension}")
        self.browser.driver.execute_cdp_cmd(
            "Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(file.parent)})
        self.browser.click(extension.upper())
        until("the download exists", lambda: file.exists() and file.read_text())
        lines = file.read_text("utf-8-sig").splitlines()
        self.assertEqual(file.read_text().startswith("\ufeff"), extension == "csv")
        rows = csv.DictReader(lines) if extension == "csv" else map(json.loads, lines)
        self.assertEqual([int(row["id"]) for row in rows], list(ids))

    def test_pages_are_followed(self) -> None:
        b = self.browser
        b.open(self.server, "jobs/shop/data?query=paged")
        b.see("First 100 rows")
        b.click("Next page")
        self.expect_ids(IDS[::-1][100:200])
        self.expect_download("paged", "csv", IDS[::-1])
        b.fill("below", "130")
        b.click("Run")
        self.expect_ids(IDS[129:29:-1])
        b.click("Next page")
        b.see("Last 30 rows")
        b.click("Live")
        b.settle()
        self.expect_ids(IDS[29::-1])

    def test_an_export_is_shown_in_part_and_downloaded_whole(self) -> None:
        for query, extension in ("ledger", "csv"), ("plain", "ndjson"):
            self.browser.open(self.server, f"jobs/shop/data?query={query}")
            self.browser.see("First 1,000 rows", ".as-of")
            self.expect_ids(IDS[:1000])
            self.expect_download(query, extension, IDS)
        self.browser.click("nested")
        self.browser.see("[1,2]", ".result td")


if __name__ == "__main__":
    main()
