# SPDX-License-Identifier: Apache-2.0
"""The fixture for tests of from.table: a database, and a server with one job that captures it."""
import json
import unittest
from typing import Any

from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, until

JOB = """job "copy" { version = %d }
local function rows(name, o)
  o = o or {}
  o.postgres, o.table, o.slot = "env:APP", name, "%s"
  return from.table(o)
end
local function copy(name, key, o)
  rows(name, o) :map(function(row) return row and { row = row } end)
                :into(table(name)("row json, " .. (key or "id integer primary key")))
end
"""
LARGE = "(select string_agg(md5(i::text), '\"') from generate_series(1, 300) i)"


class CaptureCase(unittest.TestCase):
    pg: Postgres  # started by the subclass

    def setUp(self) -> None:
        self.app = self.pg.database(options="encoding 'LATIN1'")
        self.slot = self.app.one("select current_database()")
        self.server = Server("--topic", "out=1", command="run", env={"APP": self.app.url})
        self.server.args.append(self.server.file("copy.lua", ""))
        self.addCleanup(self.server.close)

    def start(self, body: str, version: int = 1, edition: int = 0) -> None:
        head = JOB % (version, self.slot)
        if edition:
            head = head.replace("version =", f"edition = {edition}, version =", 1)
        self.server.file("copy.lua", head + body)
        self.server.start()

    def rows(self, query: str) -> Any:
        answer = self.server.request("POST", "/v1/jobs/copy/sql", {"sql": query})
        return answer.json if answer.status == 200 else answer.body

    def expect(self, query: str, want: list[Any]) -> None:
        """Waits until the query's column `row` has these values, in any order."""
        def texts(rows: list[Any]) -> list[str]:
            return sorted(json.dumps(row, sort_keys=True) for row in rows)

        def holds() -> bool:
            got = self.rows(query)
            return isinstance(got, list) and texts([r["row"] for r in got]) == texts(want)

        until(lambda: f"{want}\ninstead of {self.rows(query)}\n{self.server.trace()}", holds)

    def expect_copies(self, *tables: str) -> None:
        for name in tables:
            want = self.app.one(f"select coalesce(json_agg(r), '[]') from {name} r")
            self.expect(f"select row from {name}", json.loads(want))
        self.assertEqual(self.server.job("copy")["parked"], 0)

    def expect_reason(self, text: str) -> None:
        self.server.wait_job("copy", lambda job: text in json.dumps(job))
