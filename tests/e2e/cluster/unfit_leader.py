#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a node's own damaged files do not stop a job that another node can run."""

import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster_job_case import ClusterJobCase
from tests.support.server import main

HANDS_OVER = "handing over, because this node cannot run job sums"


def damage_base(node):
    Path(node.data, "jobs", "sums", "base").write_text("format 1\nstate stindby\n")


def raise_base(node):
    path = Path(node.data, "jobs", "sums", "base")
    path.write_text(re.sub(r"offset .*", "offset 1000000", path.read_text()))


def damage_submitted(node):
    path = Path(node.data, "jobs", "sums", "submitted")
    path.write_bytes(b"?" + path.read_bytes()[1:])


def damage_job_file(node):
    """Leaves the node without any code for the job."""
    Path(node.folder, "sums.lua").write_text('job "sums" {')
    Path(node.data, "jobs", "sums", "submitted").unlink()


class UnfitLeader(ClusterJobCase):
    def restart_followers(self, count, damage, env=None):
        """Damages the files of some followers while they are stopped, and returns those nodes."""
        leader = self.create(env=env).start().leader()
        self.send(leader, 1, 2)
        self.expect(leader)
        self.await_standbys()
        self.cluster.hand_over(max(self.cluster.nodes, key=lambda node: node.number))
        self.expect(leader)
        damaged = self.cluster.followers()[:count]  # as successors, they would come first
        for node in damaged:
            self.until("the node has recorded its job file",
                       Path(node.data, "jobs", "sums", "submitted").exists)
            node.terminate()
            damage(node)
            self.cluster.start()
        return damaged

    def expect_handover(self, node):
        # The command fails if the node has handed over again before the command looks.
        self.command(node, "nodes", "lead", str(node.number), code=None)
        self.until("the node leads, and hands over", lambda: HANDS_OVER in node.trace())
        self.send(node, 3)
        self.expect(node)

    def test_a_leader_with_a_damaged_base_hands_over_to_the_only_good_node(self):
        first, _ = self.restart_followers(2, damage_base)
        self.expect_handover(first)
        self.until(
            "the status names the file",
            lambda: "base is damaged" in self.command(first, "status", code=None).out,
        )

    def test_leaders_whose_bases_are_beyond_the_log_do_not_take_turns(self):
        first, _ = self.restart_followers(2, raise_base)
        self.expect_handover(first)

    def test_a_leader_whose_job_file_does_not_load_hands_over(self):
        (node,) = self.restart_followers(1, damage_job_file)
        self.expect_handover(node)

    def test_a_leader_that_cannot_read_what_it_has_submitted_hands_over(self):
        (node,) = self.restart_followers(1, damage_submitted)
        self.expect_handover(node)

    def test_control_a_leader_that_stays_stops_the_job(self):
        (node,) = self.restart_followers(1, damage_base, {"LEAT_FAIL": "sick_owner_stays"})
        self.cluster.hand_over(node)
        self.expect_blocked("base is damaged")

    def test_a_takeover_repairs_a_damaged_edition(self):
        def damage_edition(node):
            Path(node.data, "editions").mkdir(exist_ok=True)
            Path(node.data, "editions", "sums").write_text("7\n")

        (node,) = self.restart_followers(1, damage_edition)
        self.cluster.hand_over(node)
        self.send(node, 3)
        self.expect(node)
        self.assertEqual(Path(node.data, "editions", "sums").read_text(), "3\n")


if __name__ == "__main__":
    main()
