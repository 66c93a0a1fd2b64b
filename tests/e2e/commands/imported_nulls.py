#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the warning for a null in an imported event, which `leat check` cannot foresee."""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.erasure import command
from tests.support.server import Server, leat, main

JOB = """job "crm" { version = 1, edition = 4 }
local person = entity "person" { evolve = function(s, e)
  if e.type == "Drafted" then s.phone = e.data.phone end end }
person:command "draft" { params = { phone = "text" },
  decide = function(c, s, ctx) ctx:event("Drafted", { phone = c.phone }) end }
person:command "approve" { path = "/people/:id/approve",
  decide = function(c, s, ctx) ctx:event("Approved", { phone = s.phone%s }) end }
person:events() :where "type == 'Approved'"
  :map(function(e) return { id = e.id, phone = e.data.phone } end)
  :into(table "people" [[ id text primary key, phone text ]])
"""


class Imports(unittest.TestCase):
    def approve(self, suffix: str, phone: str | None) -> tuple[str, bool]:
        """Imports a draft and approves it. Returns the column, and whether the job has warned."""
        with Server("--topic", "crm.events=1") as server:
            server.produce("crm.events", *(
                {"entity": "person", "id": "ann", "version": version, "type": kind,
                 "data": {"phone": value}}
                for version, kind, value in ((1, "Approved", "1"), (2, "Drafted", phone))),
                key="id")
            server.terminate()
            server.args.append(server.file("crm.lua", JOB % suffix))
            leat("check", "--strict", server.args[-1])
            server.start()
            command(server, "ann/approve", {})
            out = server.leat("query", "crm", "select quote(phone) from people", "--csv").out
            return out.split()[-1], "has a null in phone" in server.trace()

    def test_a_null_that_a_later_event_drops_is_warned_of(self) -> None:
        self.assertEqual(self.approve("", None), ("'1'", True))

    def test_other_imports_get_no_warning(self) -> None:
        self.assertEqual(self.approve(" or null", None), ("NULL", False))
        self.assertEqual(self.approve("", "2"), ("'2'", False))


if __name__ == "__main__":
    main()
