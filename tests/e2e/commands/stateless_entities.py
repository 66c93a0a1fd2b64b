#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""An entity without `evolve` keeps its version, and gains a state only by a rebuild."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

JOB = """job "bell" { version = %d }
local bell = entity "bell" { %s }
bell:command "hang" { path = "/bells", create = true,
  decide = function(c, s, ctx) ctx:event "Hung" end }
bell:command "ring" { path = "/bells/:id",
  decide = function(c, s, ctx) ctx:event("Rung", { seen = s.n or 0, note = s.note }) end }
bell:events() :select { "id", note = "data.note" } :into(table "t" "id text primary key, note text")
"""
COUNTS = "evolve = function(s) s.n = (s.n or 0) + 1 end"


class Stateless(unittest.TestCase):
    def test_it_restarts_and_gains_a_state(self):
        def ring():
            result = s.request("POST", "/bells/b?wait=60000", {}).json
            return result["version"], result["events"][0]["data"]["seen"]

        s = Server()
        s.args.append(s.file("bell.lua", JOB % (1, "")))
        with s:
            s.request("POST", "/bells?wait=60000", {"id": "b"})
            s.kill()
            s.start()
            self.assertEqual(ring(), (2, 0))
            s.file("bell.lua", JOB % (1, COUNTS))
            self.assertIn("version = 2", str(leat("reload", "bell", "--data", s.data, code=None)))
            s.file("bell.lua", JOB % (2, COUNTS))
            leat("reload", "bell", "--data", s.data)
            leat("switch", "bell", "--data", s.data)
            self.assertEqual(ring(), (3, 2))
            forgotten = s.file("other.lua", JOB % (1, "state = { n = 0 }"))
            self.assertIn("needs evolve", str(leat("check", forgotten, code=None)))


if __name__ == "__main__":
    main()
