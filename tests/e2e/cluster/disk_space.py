#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job with small pages shrinks on every node, and can be taken over afterwards."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster
from tests.support.cluster_job_case import TOPICS, ClusterJobCase, job_code
from tests.support.server import main

PADDING = """
table "padding" "id integer primary key, note text"
moves:map(function(v, ctx)
  for id = 1, 100 do ctx.db.padding:put { id = id, note = string.rep("x", v.n) } end
end)
"""


class DiskSpace(ClusterJobCase):
    def sizes(self) -> list[int]:
        files = (Path(n.data, "jobs/sums/1.db.standby") for n in self.cluster.nodes)
        return [f.stat().st_size for f in files if f.exists()]

    def test_standbys_shrink_and_take_over(self) -> None:
        job = job_code(more=PADDING).replace("version = 1", 'page_size = "2KiB"')
        self.cluster = Cluster(*TOPICS, jobs={"sums.lua": job})
        self.addCleanup(self.cluster.close)
        self.cluster.start()
        node = self.cluster.followers()[0]
        self.send(node, 100_000)
        self.until("the copies grow", lambda: min(self.sizes(), default=0) > 10**7)
        self.send(node, 1)
        self.until("the copies shrink", lambda: max(self.sizes(), default=10**7) < 2 * 10**6)
        report = self.succeed(node, "GET", "/v1/jobs/sums/storage").json
        self.assertEqual(report["page_bytes"], 2048)
        self.until("a standby reports",
                   lambda: "padding" in self.command(node, "storage", "sums", code=None).out)
        first = self.cluster.leader()
        for leader in node, first:
            self.lead(leader)
            self.send(leader, 5000)
            self.expect(leader)
            done = self.command(leader, "query", "sums", "select max(note) from padding", code=None)
            self.assertNotIn("may be wrong", done.err)
        self.assertNotIn("did not match", self.cluster.traces())


if __name__ == "__main__":
    main()
