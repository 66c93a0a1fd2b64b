#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests a job with a commit delay of a minute in a cluster."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster, Node
from tests.support.cluster_job_case import TOPICS, ClusterJobCase, job_code
from tests.support.server import main, until


class Pacing(ClusterJobCase):
    def hold(self, node: Node) -> None:
        """Uses up the immediate commits, so that the last records wait."""
        def is_held() -> bool:
            before = node.job("sums")["commits"]
            for n in range(5):
                self.send(node, n)
            job = node.job("sums")
            return bool(job["commits"] == before and job["lag"] >= 5)

        self.until("records wait", is_held)

    def test_a_forwarded_position_ends_the_delay_and_a_takeover_loses_nothing(self) -> None:
        code = job_code().replace("version = 1", 'version = 1, commit = { delay = "1m" }')
        code = code.replace('from "in"', 'from "in" { idle = false }')
        self.cluster = Cluster(*TOPICS, jobs={"sums.lua": code})
        self.addCleanup(self.cluster.close)
        leader = self.cluster.start().leader()
        follower = self.cluster.followers()[0]
        self.query(follower)
        self.hold(leader)
        path = f"/q/sums/total?min_position={self.position}"
        until("the delay ends", lambda: follower.request("GET", path).status == 200, 20)
        self.expect(follower)
        self.await_standbys()
        self.hold(leader)
        leader.kill()
        self.expect(self.cluster.leader())


if __name__ == "__main__":
    main()
