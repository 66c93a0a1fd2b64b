#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The Schemas page."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.console.selenium_browser import ConsoleTest
from tests.support.schema_samples import HUMIDITY, SITE, TEMPERATURE, reading, register, start_job
from tests.support.server import Server, main


class Schemas(ConsoleTest):
    def test_versions_are_compared_and_a_new_one_is_checked(self) -> None:
        b = self.browser
        server = self.enterContext(Server("--topic", "readings=1", "--topic", "alerts=1"))
        register(server, "readings-value", reading(TEMPERATURE, HUMIDITY))
        register(server, "readings-value", reading(TEMPERATURE, HUMIDITY, SITE))
        register(server, "<b>a/b", '"long"')
        start_job(server)
        b.open(server, "schemas")
        self.assertEqual(b.rows("Schemas"), [
            ["<b>a/b", "Avro", "1", "BACKWARD_TRANSITIVE", "", ""],
            ["readings-value", "Avro", "2", "BACKWARD_TRANSITIVE", "readings", "damp"]])
        b.click("readings-value")
        b.fill("Schema", reading(TEMPERATURE | {"unit": "°F"}, SITE))
        b.fill("Compare with", "1")
        b.see("leat schema diff readings-value@1 readings-value@2")
        self.assertEqual(b.rows("Changes"), [["site", 'new, default "unknown"']])
        self.assertRegex(b.text("pre ins, pre del"), r'^ *\{"name": "site"[^\n]*\}$')
        b.click("Check")
        b.see("damp: would break")
        self.assertCountEqual([row[:3] for row in b.rows("Verdicts")], [
            ["temperature", 'unit "°C" → "°F"', "refused"], ["humidity", "removed", "refused"]])
        b.expect_status(400, 404)
        b.fill("Schema", '"whole"')
        b.click("Check")
        b.see("whole", "main [role=alert]")
        b.open(server, "schemas/%3Cb%3Ea%2Fb")
        b.see('"long"', "pre")
        b.open(server, "schemas/readings")
        b.see("did you mean 'readings-value'?", "main [role=alert]")


if __name__ == "__main__":
    main()
