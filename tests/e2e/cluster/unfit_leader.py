#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a node's damaged or missing files do not stop a job that another node can run."""

import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import DETECTING
from tests.support.cluster_job_case import ClusterJobCase, job_code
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


class LackingNodes(ClusterJobCase):
    """The job has two sinks, to which it sends nothing."""

    SETTINGS = """return { sinks = { bi = { postgres = "env:BI" },
        crm = { http = "http://127.0.0.1:1/", secret_file = "crm.secret" } } }"""
    SINKS = """local none = moves:where "n > 1000"
        none:http "crm"
        none:postgres("bi", { table = "log", columns = "n integer" })"""

    def begin(self):
        self.create(settings=self.SETTINGS, env={"BI": "postgres://127.0.0.1:1/bi"})
        for node in self.cluster.nodes:
            node.file("sums.lua", job_code(more=self.SINKS))
            node.file("crm.secret", "whsec_" + "A" * 32)
        leader = self.cluster.start().leader()
        self.send(leader, 1, 2)
        self.expect(leader)
        self.await_standbys()
        return leader, self.cluster.followers()[0]

    def expect_handover(self, node):
        self.cluster.settle()
        self.command(node, "nodes", "lead", str(node.number), code=None)
        self.until("the node leads, and hands over",
                   lambda: HANDS_OVER in node.trace() and self.cluster.leader() is not node)
        self.send(node, 3)
        self.expect(node)

    def test_a_node_without_a_variable_is_not_counted_and_hands_over(self):
        _, node = self.begin()
        node.terminate()
        node.env = {"BI": ""}
        self.cluster.start()
        self.expect_no_failure_tolerated(f"node {node.number} cannot run job sums as the leader")
        self.assertIn('"env:BI" is empty or not set', node.trace())
        self.expect_handover(node)

    def test_a_secret_may_go_and_return(self):
        # A leader that lacks a secret or a PostgreSQL address hands over after about five seconds,
        # and only to an in-sync node on which no other job would fare worse.
        leader, _ = self.begin()
        Path(leader.folder, "crm.secret").unlink()
        self.until("another node leads", lambda: self.cluster.leader() is not leader)
        self.expect_no_failure_tolerated("crm.secret")
        leader.file("crm.secret", "whsec_" + "A" * 32)
        self.until("a node may fail again",
                   lambda: "may fail" in self.command(leader, "nodes", "status", code=None).out)

    def test_the_lead_stays_if_no_node_can_run_everything(self):
        self.begin()
        nodes = sorted(self.cluster.nodes, key=lambda node: node.number)
        self.cluster.hand_over(nodes[-1])
        for node in nodes:  # the status names the last node that cannot
            Path(node.folder, "crm.secret").unlink()
            self.expect_no_failure_tolerated(f"node {node.number} cannot run job sums")
        self.assertIs(self.cluster.leader(), nodes[-1])
        node = nodes[0]
        self.cluster.hand_over(node)
        self.send(node, 3)
        self.expect(node)
        self.assertIs(self.cluster.leader(), node)
        self.expect_no_failure_tolerated("crm.secret")
        self.assertNotIn(HANDS_OVER, self.cluster.traces())

    def test_a_leader_whose_settings_lack_the_sinks_hands_over(self):
        _, node = self.begin()
        node.terminate()
        node.file("leat.lua", "return {}")
        node.file("sums.lua", job_code())
        Path(node.data, "jobs/sums/submitted").unlink(missing_ok=True)
        self.cluster.start()
        self.expect_handover(node)

    def test_so_does_one_that_has_never_followed_since_its_start(self):
        leader, _ = self.begin()
        self.cluster.settle()
        lacking = self.cluster.followers()
        for node in self.cluster.nodes:
            node.pause()
        for node in self.cluster.nodes:
            node.kill()
        for node in lacking:
            node.file("leat.lua", "return {}")
            node.file("sums.lua", job_code())
            Path(node.data, "jobs/sums/submitted").unlink(missing_ok=True)
            node.timeouts = DETECTING
            node.launch()
        self.until("one of them leads in vain",
                   lambda: any("is not defined" in node.trace() for node in lacking))
        leader.start()
        self.until("the first node leads again", leader.is_serving)
        self.send(leader, 3)
        self.expect(leader)


if __name__ == "__main__":
    main()
