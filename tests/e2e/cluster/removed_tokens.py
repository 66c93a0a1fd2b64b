#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a node which has missed the removal of a token forwards no request that has it."""

import http.client
import sys
import time
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.metadata import SecuredNode, settings
from tests.support.cluster import DETECTING, Cluster
from tests.support.cluster_job_case import ClusterJobCase
from tests.support.server import main
from tests.support.sick_disk import HangingSyncs

RECORDS = "/v1/topics/orders/records"


class RemovedTokens(ClusterJobCase):
    def start(self, *args, env=None):
        """Starts a cluster whose nodes all accept a new token, and returns the leader."""
        self.cluster = Cluster(*args, settings=settings(), kind=SecuredNode, env=env)
        leader = self.enterContext(self.cluster).leader()
        self.succeed(leader, "GET", "/v1/topics/orders")
        self.login = self.cluster.add_token("app", "--read", "*")
        for node in self.cluster.nodes:
            self.succeed(node, "GET", RECORDS, headers=self.login)
        return self.cluster.leader()

    def test_a_leader_that_wakes_up_serves_no_request_that_has_waited_for_it(self):
        paused = self.start(*DETECTING)
        paused.pause()
        time.sleep(4.1)  # it may answer reads itself until its lease ends, after two timeouts
        self.command(self.cluster.settle(), "token", "remove", "app")
        with closing(http.client.HTTPConnection(paused.http, timeout=120)) as connection:
            connection.request("GET", RECORDS, headers=self.login)
            paused.resume()
            self.assertIn(connection.getresponse().status, (401, 503))

    def ask_slow_follower(self, switches=""):
        """Returns the response of a follower that holds its lease, but lacks the removal."""
        syncs = HangingSyncs(self)
        leader = self.start(env=syncs.env | {"LEAT_FAIL": switches})
        slow = self.cluster.followers()[0]
        with syncs.hang(slow, "meta.db"):
            self.command(leader, "token", "remove", "app")
            return slow.get(RECORDS, self.login).status

    def test_the_leader_returns_what_a_slow_follower_forwards(self):
        self.assertEqual(self.ask_slow_follower(), 503)

    def test_control_a_leader_that_believes_the_follower_accepts_the_token(self):
        self.assertEqual(self.ask_slow_follower("peer_believes_old_check"), 200)


if __name__ == "__main__":
    main()
