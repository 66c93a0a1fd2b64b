#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a cluster has one deployment, whatever files its nodes have."""

import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.cluster_job_case import ClusterJobCase, job_code
from tests.support.runner import needs_test_build
from tests.support.server import leat, main


def with_fee(fee):
    return job_code(more=f'query "fee" {{ sql = "select {fee} as fee" }}')


def record(node):
    return Path(node.data, "jobs", "sums", "versions").read_text()


class Case(ClusterJobCase):
    def begin(self, env=None):
        leader = self.create(env=env).start().leader()
        self.send(leader, 1, 2)
        self.expect(leader)
        self.cluster.in_sync()
        for node in self.cluster.nodes:
            self.until("the node has seen the job", Path(node.data, "jobs/sums/seen").exists)
        return self.cluster.leader()

    def fee(self, node):
        return self.query(node, "/q/sums/fee")[0]["fee"]

    def await_problem(self, node, text):
        self.until(f"a problem says {text}", lambda: any(
            p["code"] == "not-reloaded" and text in p["sentence"]
            for p in node.get("/v1/status").json["problems"]))


class Revisions(Case):
    def return_with_an_older_file(self, env=None):
        """The fix restores the code that the node has last seen."""
        leader = self.begin(env)
        node = self.cluster.followers()[0]
        node.terminate()
        node.file("sums.lua", with_fee(999))
        for code in (with_fee(999), job_code()):
            leader.file("sums.lua", code)
            self.command(leader, "reload", "sums")
        self.assertEqual(self.succeed(leader, "GET", "/v1/jobs/sums/versions").json["revision"], 3)
        return node.start()

    def test_a_node_that_has_missed_a_revision_reverts_nothing(self):
        node = self.return_with_an_older_file()
        self.await_problem(node, "had not seen revision 3")
        self.until("the node has seen it",
                   lambda: Path(node.data, "jobs/sums/seen").read_text() == "3\n")
        node.terminate()
        self.await_problem(node.start(), "runs other code")
        self.assertEqual(node.get("/q/sums/fee").status, 404)
        self.command(node, "reload", "sums")
        self.assertEqual(self.fee(node), 999)

    @needs_test_build
    def test_control_an_unseen_revision_is_reverted(self):
        node = self.return_with_an_older_file({"LEAT_FAIL": "submit_unseen"})
        self.assertEqual(self.fee(node), 999)

    def test_a_backup_has_the_record_and_the_code_that_is_being_built(self):
        leader = self.begin()
        leader.file("sums.lua", job_code(2, "2 * n"))
        self.command(leader, "switch", "sums", "--hold", code=None)
        vault, data = (os.path.join(leader.folder, name) for name in ("vault", "restored"))
        self.command(leader, "backup", vault)
        leat("restore", vault, "--data", data)
        self.assertIn("revision 2\n", Path(data, "jobs/sums/versions").read_text())
        self.assertTrue(Path(data, "jobs/sums/deployed.db").exists())
        self.assertFalse(Path(data, "jobs/sums/seen").exists())
        leat("verify", "--data", data)

    @needs_test_build
    def test_a_takeover_keeps_an_accepted_switch(self):
        self.begin()
        doomed = self.cluster.followers()[0]
        doomed.terminate()
        doomed.env = {"LEAT_FAIL": "switch_at_rest=sleep@2,report"}
        self.lead(doomed.start())
        doomed.file("sums.lua", job_code(2, "2 * n"))
        self.command(doomed, "switch", "sums", code=4)
        self.succeed(doomed, "POST", "/v1/jobs/sums/switch", {"accept": True})
        self.until("a standby knows", lambda: any(
            "accepted" in record(node) for node in self.cluster.nodes if node is not doomed))
        doomed.kill()
        leader = self.cluster.leader()
        self.until("version 2 runs", lambda: self.query(leader) == [{"total": 6}])
        self.assertNotIn("accepted", record(self.cluster.leader()))


if __name__ == "__main__":
    main()
