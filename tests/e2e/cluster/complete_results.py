#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Exports and cursors work through any node, and across a failover."""

import http.client
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import ledger
from tests.support.cluster import Cluster
from tests.support.server import main

ROWS = 5000
WIDE = f"""query "wide" {{ rows = "all",
    sql = "select id, '{"x" * 20000}' || id as pad from entries order by note" }}"""


class Forwarded(unittest.TestCase):
    def setUp(self):
        jobs = {"bank.lua": ledger.JOB + WIDE}
        self.cluster = self.enterContext(Cluster(*ledger.TOPICS, jobs=jobs))
        self.node = self.cluster.followers()[0]
        self.get("/q/bank/last")
        ledger.fill(self.node, ROWS)

    def get(self, path, method="GET"):
        def attempt():
            response = self.node.get(path, method=method)
            return response if response.status == 200 else None

        return self.cluster.until(path, attempt)

    def test_exports_and_pages_through_a_failover(self):
        before = {node: ledger.memory_mib(node, "VmHWM") for node in self.cluster.nodes}
        whole = self.get("/q/bank/wide.csv?confirmed=1")
        self.assertEqual(whole.body.count("\n"), ROWS + 1)
        self.assertEqual(int(whole.headers["Content-Length"]), len(whole.body))
        for node, mib in before.items():
            self.assertLess(ledger.memory_mib(node, "VmHWM") - mib, 32, "of 95 MiB")
        self.assertNotIn("Content-Length", self.get("/q/bank/ledger.csv", "HEAD").headers)

        leader, seen = self.cluster.settle(), []
        self.node = self.cluster.followers()[0]
        unread = self.enterContext(closing(http.client.HTTPConnection(self.node.http, timeout=120)))
        unread.request("GET", "/q/bank/wide.csv")
        download = unread.getresponse()
        for k, page in enumerate(ledger.pages(self.get, "/q/bank/pages?limit=900")):
            seen += [row["id"] for row in page]
            self.node.produce("entries", {"id": ROWS + 1 + k}, {"id": 1 + k, "cents": 0})
            if k == 2:
                leader.kill()
        self.assertEqual(seen, list(range(ROWS, 0, -1)))
        self.assertRaises((http.client.IncompleteRead, ConnectionError), download.read)


if __name__ == "__main__":
    main()
