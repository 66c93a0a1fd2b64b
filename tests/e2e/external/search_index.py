#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a standby gets the full-text index of a replicated job, and keeps it as the owner."""

import contextlib
import sqlite3
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.failover_case import FailoverCase, main

NOTES = """moves:select { id = "n % 3", body = "'w' .. n" }
  :into(table "notes" [[ id integer primary key, body text ]] { search = "body" })"""


class Standby(FailoverCase):
    def code(self, version: int = 1, term: str = "n", settings: str = "", more: str = "") -> str:
        return super().code(version, term, settings, NOTES)

    def test_the_index_survives_a_takeover(self) -> None:
        _, standby = self.pair()
        self.send(3, 4)
        self.expect(standby)
        self.lead(standby)
        self.send(5)
        self.expect(standby)
        self.command(standby, "verify")
        standby.terminate()
        uri = f"file:{self.directory(standby)}/1.db?mode=ro"
        with contextlib.closing(sqlite3.connect(uri, uri=True)) as db:
            found = db.execute("select c0 from _leat_search_notes_fts('w*') order by 1").fetchall()
        self.assertEqual(found, [("w3",), ("w4",), ("w5",)])


if __name__ == "__main__":
    main()
