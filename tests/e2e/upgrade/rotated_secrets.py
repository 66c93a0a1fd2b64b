#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Rotated tokens and lists of peer secrets beside e0253fd2, which LEAT_BEFORE names."""

import os
import sys
from pathlib import Path
from unittest.mock import patch

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.peer_secrets import A, B, Loaded, put_file
from tests.e2e.security.token_rotation import Case
from tests.e2e.upgrade.rolling import install
from tests.support.cluster import Cluster
from tests.support.server import binary, main, until


class Downgrade(Case):
    def test_it_accepts_the_new_secret_and_its_removal_ends_both(self):
        before = os.environ["LEAT_BEFORE"]
        for create in self.in_directory, self.in_file:
            server = create()
            old, new = self.secret("add", "shop", "--admin"), self.secret("rotate", "shop")
            install(server, before)
            server.start()
            self.assertEqual(self.working(old, new), [new])
            with patch.dict(os.environ, LEAT=before):
                self.token("remove", "shop")
                added = self.secret("add", "shop", "--admin")
            install(server, binary())
            server.start()
            self.assertEqual(self.working(old, new, added), [added])

    def test_it_joins_a_server_whose_overlap_has_ended(self):
        cluster = Cluster()
        self.addCleanup(cluster.close)
        first, *others = cluster.nodes
        self.where = "--data", first.data
        self.token("add", "shop", "--admin")
        self.token("rotate", "shop", "--overlap", "50ms")
        until("the overlap has ended", lambda: self.listed()["overlap_ends"] is None)
        for node in others:
            install(node, os.environ["LEAT_BEFORE"])
        cluster.start()
        self.assertEqual(self.listed()["name"], "shop")

    def create_cluster_with_overlap(self):
        cluster = Cluster()
        self.addCleanup(cluster.close)
        self.where = "--data", cluster.nodes[0].data
        self.token("add", "shop", "--admin")
        self.token("rotate", "shop")
        for node in cluster.nodes[1:]:
            install(node, os.environ["LEAT_BEFORE"])
        return cluster

    def test_it_is_refused_by_a_server_with_an_overlap(self):
        cluster = self.create_cluster_with_overlap()
        first, second, third = cluster.nodes
        first.launch()
        second.launch()
        self.assertIn("uses feature level 2", third.refused())
        for node in second, third:
            node.kill()
            install(node, binary())
        cluster.start()
        self.assertIsNotNone(self.listed()["overlap_ends"])

    def test_a_server_with_an_overlap_cannot_hold_the_level(self):
        cluster = self.create_cluster_with_overlap()
        first = cluster.nodes[0]
        first.args = [*first.args, "--hold-level"]
        self.assertIn("leat token end-overlap shop", first.refused())
        self.token("end-overlap", "shop")
        cluster.start()
        self.assertEqual(first.request("GET", "/v1/status").json["level"], 1)


class MixedPeers(Loaded):
    def test_a_file_of_two_lines_serves_both_releases(self):
        for create in self.create_cluster, self.create_replicas:
            self.begin(create, f"{A}\n{B}\n", [binary(), *[os.environ["LEAT_BEFORE"]] * 2])
            for process in self.processes:
                process.terminate()
                self.owner()
                self.start()
                self.continues()
            self.finish()
            self.group.close()

    def test_an_added_secret_does_not_disturb_the_previous_release(self):
        self.begin(self.create_cluster, A, [os.environ["LEAT_BEFORE"]])
        for process in self.processes[1:]:
            process.terminate()
            put_file(process, f"{A}\n{B}\n")
            self.start()
            self.continues()
        self.finish()


if __name__ == "__main__":
    main()
