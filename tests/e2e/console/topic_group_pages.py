#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The Topics and Groups pages.

The Topics page searches the records of leat's own broker. A click on a field name of the selected
record adds it as a column.
"""
import csv
import json
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import ConsoleTest, Keys
from tests.support.avro_records import Registry, record
from tests.support.raw_kafka import Connection
from tests.support.server import Server, binary, main, until
from tests.support.topic_samples import (
    HOSTILE_GROUP,
    HOSTILE_TOPIC,
    SCRIPT,
    create,
    hostile,
    hours,
    join,
    put,
)


class Topics(ConsoleTest):
    server: Server
    kafka: Connection

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(Server(command="run", settings="return {}"))
        cls.kafka = cls.enterClassContext(cls.server.connect(120))

    def run_shown(self, within: str = "main") -> str:
        """Runs the command that the page shows, as it would be pasted."""
        env = os.environ | {"LEAT_DATA": self.server.data,
                            "PATH": f"{Path(binary()).parent}:{os.environ['PATH']}"}
        return subprocess.run(["bash", "-c", self.browser.text(within + " .command code")], env=env,
                              input="", stdout=subprocess.PIPE, text=True, check=True).stdout

    def enter(self, name: str, *keys: str) -> None:
        self.browser.tab_to(name)
        self.browser.press(*keys, Keys.ENTER)

    def test_an_order_is_found_and_sent_again_by_keyboard(self) -> None:
        b = self.browser
        order = (b"o7", b'{"id": "o7", "cents": 9007199254740993}', [(b"type", b"Paid")])
        create(self.kafka, "orders", 3)
        put(self.kafka, "orders", 2, order, *[(b"o8", b"{}")] * 150)
        b.open(self.server, login=True)
        b.press("g", "t")
        self.enter("orders")
        self.enter("Key", "o7")
        b.see("Read 151 of 151, found 1\n")
        self.assertEqual(self.run_shown().encode(), order[1] + b"\n")
        self.enter("2@0")
        b.see("9007199254740993", ".panel")
        self.enter("Send again")
        b.see("leat produce orders --again 2@0", "dialog")
        self.enter("Send")
        b.see("orders:2@151")
        b.see("found 2")
        self.assertEqual([r[2:] for r in self.kafka.records("orders", 2, 151)], [order])

    def test_the_csv_download_is_safe_for_spreadsheets(self) -> None:
        b, folder = self.browser, self.server.folder
        create(self.kafka, "sheet")
        put(self.kafka, "sheet", 0, (b"=1+1", b"{}"))
        b.open(self.server, "topics/sheet", login=True)
        b.driver.execute_cdp_cmd(
            "Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(folder)})
        texts = {}
        for name in "CSV", "NDJSON":
            b.click(f"All as {name}")
            file = Path(folder, f"sheet.{name.lower()}")
            texts[name] = until("the download exists", lambda f=file: f.exists() and f.read_text())
        self.assertEqual(texts["CSV"][0], "\ufeff")
        rows = csv.DictReader(texts["CSV"][1:].splitlines())
        self.assertEqual([r["key"] for r in rows], ["'=1+1"])
        self.assertEqual(json.loads(texts["NDJSON"])["key"], "=1+1")

    def test_a_bare_id_as_the_expression_suggests_other_searches(self) -> None:
        b = self.browser
        create(self.kafka, "carts")
        put(self.kafka, "carts", 0,
            (b"c-7", b"{}"), (b"x", b'{"of":["c-7"]}'), (b"y", b"\x81\xa1n\x01"))
        for typed, way, position in (("c-7", "as a key", "0@0"), ("'c-7'", "in the values", "0@1")):
            b.open(self.server, f"topics/carts?where={typed}")
            b.click(way)
            b.see("Read 3 of 3, found 1\n")
            self.assertEqual(b.rows("Records")[0][1], position)
        b.see("--as guess", ".command")
        self.assertEqual(self.run_shown(), '{"of":["c-7"]}\n')

    def test_a_group_is_reset_by_an_hour_by_keyboard(self) -> None:
        b = self.browser
        hours(self.kafka, "payments", "billing")
        b.open(self.server, login=True)
        b.press("g", "g")
        self.enter("billing")
        self.enter("Time (UTC)", "-1h")
        b.see("Select the partitions")
        b.tab_to("All partitions")
        b.press(" ")
        b.gone("Select the partitions")
        self.enter("Preview")
        b.see("rereads 2", "dialog")
        self.assertEqual(b.rows("Preview"),
                         [[f"payments:{p}", "5", "3", "rereads 2"] for p in (0, 1)])
        self.assertEqual(self.kafka.offset_fetch("billing", "payments", 0)[1], 5)
        self.enter("Reset")
        b.see("4 records to read")
        for p in (0, 1):
            self.assertEqual(self.kafka.offset_fetch("billing", "payments", p)[1], 3)
        join(self.kafka, "billing", "payments", 0)
        b.open(self.server, "groups/billing")
        b.see("stop its members: raw at 127.0.0.1")

    def test_a_hostile_topic_is_shown_as_text(self) -> None:
        b = self.browser
        hostile(self.kafka)
        b.viewport(width=400, dark=True)
        b.open(self.server, "groups")
        b.click(HOSTILE_GROUP)
        b.see(HOSTILE_GROUP, "h1")
        b.see("9,223,372,036,854,775,807", "td")
        self.assertIn(str(2**63 - 1), self.run_shown())
        b.click(HOSTILE_TOPIC)
        for offset, texts in enumerate((
                [SCRIPT, "javascript:alert(3)"], ["__proto__", "9223372036854775807"],
                ["Truncated to 64 KiB", "[" * 65536], ["ff fe", "63 61 66 e9 c0 80"],
                ["a\\u0000b", "\\u001b[2J\\u202eabc"], ["[" * 63 + "]" * 63],
                ["tombstone"], ["0 B as text"])):
            b.click(f"0@{offset}")
            for text in texts:
                b.see(text, ".panel")
            self.assertEqual(b.run("""return [document.documentElement.scrollWidth <= innerWidth,
                document.querySelector("main :is(script, img, b, [href^=javascript])")]"""),
                             [True, None])

    def test_a_search_loads_more_follows_and_marks_a_syntax_error(self) -> None:
        b = self.browser
        create(self.kafka, "readings")
        put(self.kafka, "readings", 0, *[(None, b'{"at":{"n":%d}}' % n) for n in range(130)])
        b.open(self.server, "topics/readings?open=0@129")
        b.see("Read 100 of 130, found 100")
        b.click("Load more")
        b.see("Read 130 of 130, found 130")
        b.click("n")
        b.see("at.n", "th")
        self.assertIn("129", b.rows("Records")[0])
        b.expect_status(400)
        for where, text, within in (("at.n > > 1", "> 1", "mark"),
                                    ("at.n > 500", "No matching records", "main")):
            b.fill("Expression", where)
            b.click("Search")
            b.see(text, within)
        b.click("Follow")
        b.see("Read 0 of 0, showing 0")
        put(self.kafka, "readings", 0, (None, b"{}"), (None, b'{"at":{"n":501}}'))
        b.see("Read 2 of 2, showing 1")

    def test_a_record_with_a_schema_is_checked_sent_and_shown(self) -> None:
        b = self.browser
        Registry(self.server.registry).register("typed-value", record(n="long"))
        create(self.kafka, "typed")
        b.open(self.server, "topics/typed?tab=send", login=True)
        b.expect_status(400)
        b.fill("Value", '{"n":"seven"}')
        b.fill("Schema", "typed-value")
        b.see("n must be long")
        b.fill("Value", '{"n":7}')
        b.click("Send record")
        b.see("typed:0@0")
        self.run_shown()
        self.assertEqual([r[3] for r in self.kafka.records("typed", 0)], [b"\0\0\0\0\1\16"] * 2)
        b.click("typed:0@0")
        b.see("typed-value@1 id 1")
        b.see('{"n":7}')

    def test_a_topic_is_created_filled_changed_and_deleted(self) -> None:
        b = self.browser
        b.open(self.server, "topics", login=True)
        b.click("New topic")
        b.fill("Name", "brief")
        b.click("Create")
        b.click("Send one")
        for label, text in {"Value": '{"n":9223372036854775807}', "Key": "it's", "Headers": "a=b=c",
                            "Time (UTC)": "2026-01-01 12:00"}.items():
            b.fill(label, text)
        b.click("Send record")
        b.see("brief:0@0")
        self.run_shown()
        self.assertEqual([r[1:] for r in self.kafka.records("brief", 0)], [
            (1_767_268_800_000, b"it's", b'{"n":9223372036854775807}', [(b"a", b"b=c")])] * 2)
        b.fill("NDJSON or CSV", self.server.file("rows.csv", "id,n\na,1\nb,2\n"))
        b.click("Send file")
        b.see("brief:0@3")
        b.click("Consumers")
        b.see("No job or group reads this topic")
        b.click("Settings")
        b.click("retention.ms")
        b.fill("Value", "172800000")
        b.click("Save")
        b.see("retention: 2 d")
        b.see("\n4 records in", ".head")
        b.click("cleanup.policy")
        b.fill("Value", "compact")
        b.click("Save")
        b.see("up to 4 records in", ".head")
        b.click("Delete topic")
        b.see("deletes brief: up to 4 records, read by 0 jobs and 0 groups")
        b.fill("Type brief to confirm", "brief")
        b.expect_status(404)
        b.click("Delete")
        b.see("New topic")
        b.open(self.server, "topics/brief")
        b.see("there is no topic brief")


if __name__ == "__main__":
    main()
