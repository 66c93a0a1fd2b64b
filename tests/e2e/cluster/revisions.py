#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a cluster has one deployment, whatever files its nodes have."""

import json
import os
import shutil
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import DETECTING
from tests.support.cluster_job_case import ClusterJobCase, job_code
from tests.support.runner import needs_test_build
from tests.support.server import ROOT, Server, leat, main

NEEDS_FILE = (ROOT / "tests/golden/cluster/needs-file-1").read_text()


def with_fee(fee):
    return job_code(more=f'query "fee" {{ sql = "select {fee} as fee" }}')


def of_edition_4(code):
    return code.replace("{ version", "{ edition = 4, version", 1)


def record(node):
    return Path(node.data, "jobs", "sums", "versions").read_text()


class Case(ClusterJobCase):
    def begin(self, *args, env=None, settings=None, code=None):
        for node in self.create(*args, env=env, settings=settings).nodes:
            node.file("sums.lua", code or job_code())
        leader = self.cluster.start().leader()
        self.send(leader, 1, 2)
        self.expect(leader)
        self.cluster.settle()
        for node in self.cluster.nodes:
            self.until("the node has seen the job", Path(node.data, "jobs/sums/seen").exists)
        return self.cluster.leader()

    def fee(self, node):
        return self.query(node, "/q/sums/fee")[0]["fee"]

    def await_problem(self, node, text):
        self.until(f"a problem says {text}", lambda: any(
            p["code"] == "not-reloaded" and text in p["sentence"]
            for p in node.get("/v1/status").json["problems"]))

    def await_no_problem(self, node):
        self.until("the problem ends", lambda: all(
            p["code"] != "not-reloaded" for p in node.get("/v1/status").json["problems"]))


class Revisions(Case):
    def return_with_an_older_file(self, env=None):
        """The fix restores the code that the node has last seen."""
        leader = self.begin(env=env)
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

    def test_a_saved_file_that_equals_the_deployed_code_is_no_problem(self):
        leader = self.begin()
        leader.file("sums.lua", with_fee(999))
        self.await_problem(leader, "was saved")
        leader.file("sums.lua", job_code())
        self.await_no_problem(leader)

    def test_an_owner_forgets_a_refusal_once_its_file_is_the_deployed_one(self):
        leader = self.begin()
        leader.file("sums.lua", job_code(term="n * 2"))
        self.command(leader, "reload", "sums", code=1)
        self.await_problem(leader, "was not reloaded")
        leader.file("sums.lua", job_code())
        self.await_no_problem(leader)

    def test_code_from_leat_deploy_may_differ_from_the_files(self):
        leader = self.begin()
        follower = self.cluster.followers()[0]
        follower.file("sums.lua", with_fee(1))
        self.command(follower, "reload", "sums")
        self.await_problem(leader, "runs other code")
        self.command(leader, "deploy", leader.file("sent.lua", with_fee(2)))
        self.await_no_problem(leader)

    @needs_test_build
    def test_control_an_unseen_revision_is_reverted(self):
        node = self.return_with_an_older_file({"LEAT_FAIL": "submit_unseen"})
        self.assertEqual(self.fee(node), 999)

    def test_a_version_that_cannot_be_held_is_not_deployed(self):
        leader = self.begin()
        follower = self.cluster.followers()[0]
        code = job_code(2, "2 * n")
        follower.file("sums.lua", code.replace(
            "version = 2", 'version = 2, edition = 4, rebuild = { outputs = "publish" }'))
        refusal = self.command(follower, "switch", "sums", "--hold", code=1)
        self.assertIn("cannot be held", refusal.err)
        self.send(self.cluster.kill(leader), 3)
        self.expect(follower)
        self.command(follower, "switch", "sums")
        self.until("version 2 runs", lambda: self.query(follower) == [{"total": 12}])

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
        doomed.env = {"LEAT_FAIL": "switch_level=sleep,report"}
        self.lead(doomed.start())
        doomed.file("sums.lua", job_code(2, "2 * n").replace('{ "n" }', '{ "n", "k" }'))
        self.command(doomed, "switch", "sums", code=4)
        self.succeed(doomed, "POST", "/v1/jobs/sums/switch", {"accept": True})
        doomed.await_failpoint("switch_level")
        leader = self.cluster.kill(doomed)
        self.until("version 2 runs", lambda: self.query(leader) == [{"total": 6}])
        self.assertNotIn("accepted", record(self.cluster.leader()))


class OlderFiles(Case):
    def restore_a_fix(self, settings="version = 1"):
        """Returns the node with the restored backup, whose file lacks the fix."""
        leader = self.begin(code=with_fee(999).replace("version = 1", settings))
        follower = self.cluster.followers()[0]
        follower.file("sums.lua", with_fee(11).replace("version = 1", settings))
        self.command(follower, "reload", "sums")
        backups = os.path.join(leader.folder, "backups")
        self.command(leader, "backup", backups)
        for node in self.cluster.nodes:
            node.erase()
        self.command(leader, "restore", backups)
        return leader

    def test_a_restore_brings_back_the_deployed_code(self):
        node = self.restore_a_fix()
        self.cluster.start()
        self.await_problem(node, "runs other code")
        self.assertEqual(self.fee(node), 11)
        self.command(node, "reload", "sums")
        self.assertEqual(self.fee(node), 999)

    def test_also_with_automatic_versions(self):
        node = self.restore_a_fix("edition = 5")
        self.cluster.start()
        self.await_problem(node, "runs other code")
        self.assertEqual(self.fee(node), 11)

    def test_also_on_a_single_server(self):
        node = self.restore_a_fix()
        with Server(os.path.join(node.folder, "sums.lua"), data=node.data) as single:
            self.assertEqual(self.fee(single), 11)
        self.cluster.start()
        self.assertEqual(self.fee(node), 11)

    def test_a_restore_deploys_a_higher_version(self):
        node = self.restore_a_fix()
        node.file("sums.lua", with_fee(12).replace("version = 1", "version = 2"))
        self.cluster.start()
        self.until("version 2 runs", lambda: self.fee(node) == 12)

    def test_a_comment_in_an_older_file_reverts_nothing(self):
        leader = self.begin(code=with_fee(999))
        node = self.cluster.followers()[0]
        leader.file("sums.lua", with_fee(11))
        self.command(leader, "reload", "sums")
        self.until("the node has seen it",
                   lambda: Path(node.data, "jobs/sums/seen").read_text() == "2\n")
        node.terminate()
        node.file("sums.lua", "-- A comment.\n" + with_fee(999))
        self.await_problem(node.start(), "runs other code")
        self.assertEqual(self.fee(node), 11)


class RemovedFiles(Case):
    """The rule is fileless-jobs."""

    def await_markers(self, needs_file):
        for node in self.cluster.nodes:
            marker = Path(node.data, "jobs/sums/needs-file")
            self.until("the node knows whether it needs the file",
                       lambda m=marker: (m.exists() and m.read_text() == NEEDS_FILE) == needs_file)

    def remove_all_files(self, needs_file):
        self.await_markers(needs_file)
        for node in self.cluster.nodes:
            node.terminate()
            node.args.pop()
        return self.cluster.start().leader()

    def test_a_job_of_edition_3_is_removed_from_one_node_after_the_other(self):
        self.begin()
        for node in self.cluster.nodes:
            node.terminate()
            node.args.pop()
            shutil.rmtree(Path(node.data, "jobs/sums"))
            node.start()
            self.cluster.settle()
        self.expect_blocked("has no file for this job")
        leader = self.cluster.leader()
        self.command(leader, "topics", "delete", "__job_state.sums", "--yes")
        for node in self.cluster.nodes:
            self.until("it is healthy", lambda n=node: n.get("/healthz/jobs").status == 200)
            self.until("it lists no job", lambda n=node: n.get("/status").json["jobs"] == [])

    def test_a_job_of_edition_3_stops_without_its_files(self):
        self.begin(*DETECTING)
        self.remove_all_files(needs_file=True)
        self.expect_blocked("has no file for this job")

    def test_a_job_of_edition_3_that_had_no_files_before_the_upgrade_continues(self):
        self.begin(*DETECTING)
        for node in self.cluster.nodes:
            node.terminate()
            node.args.pop()
            Path(node.data, "jobs/sums/needs-file").unlink(missing_ok=True)  # 0.3.0 wrote none
        for number in 3, 4:
            leader = self.cluster.start().leader()
            self.send(leader, number)
            self.expect(leader)
            for node in self.cluster.nodes:
                self.assertEqual([j["job"] for j in node.get("/status").json["jobs"]], ["sums"])
            for node in self.cluster.nodes:
                node.terminate()
                self.assertFalse(Path(node.data, "jobs/sums/needs-file").exists())

    def test_a_job_of_edition_3_from_leat_deploy_continues(self):
        leader = self.begin(*DETECTING)
        self.await_markers(needs_file=True)  # or a late one would pass for one that was cleared
        self.command(leader, "deploy", leader.file("sent.lua", with_fee(5)))
        self.assertEqual(self.fee(self.remove_all_files(needs_file=False)), 5)

    def test_a_job_of_edition_4_continues(self):
        self.begin(*DETECTING, code=of_edition_4(job_code()))
        leader = self.remove_all_files(needs_file=False)
        self.send(leader, 3)
        self.expect(leader)


class Outlines(Case):
    """The rule is service-health, on a node that has not loaded the job's code."""

    def is_advisory(self, node, text):
        """Returns whether the node lists another node's problem as advisory."""
        found = self.until(f"another node's problem says {text}", lambda: [
            p for p in node.get("/v1/status").json["problems"]
            if text in p["sentence"] and p["node"] != self.cluster.nodes.index(node) + 1])
        return any(p.get("advisory") for p in found)

    def test_a_job_that_awaits_its_subject_has_the_edition_of_its_file(self):
        for node in self.create().nodes:
            node.file("sums.lua", 'job "sums" { edition = 4 } from "in" { schema = "s" } :to "out"')
            node.args.append(node.file("old.lua", 'job "old" from "in" { schema = "s" } :to "old"'))
        leader = self.cluster.start().leader()
        self.assertFalse(self.is_advisory(leader, "Job sums was not reloaded"))
        self.assertTrue(self.is_advisory(leader, "Job old was not reloaded"))


class AnyNode(Case):
    def test_a_leader_without_the_file_runs_the_deployed_code(self):
        self.begin(*DETECTING, code=of_edition_4(job_code()))
        bare = self.cluster.followers()[0]
        bare.terminate()
        bare.args.pop()
        bare.file("later0.lua", 'job "idle" from "in" :to "copies"')
        bare.args.insert(0, bare.file("leat.lua", 'return { jobs = { "later*.lua" } }'))
        bare.erase()
        self.await_problem(bare.start(), "has no file")
        self.lead(bare)
        self.send(bare, 3)
        self.expect(bare)
        self.assertIn("leat deploy", self.command(bare, "reload", "sums", code=1).err)
        bare.file("later.lua", of_edition_4(with_fee(7)))
        bare.process.send_signal(signal.SIGHUP)
        self.await_problem(bare, "later.lua")
        self.command(bare, "reload", "sums")
        self.assertEqual(self.fee(bare), 7)

    def test_code_that_one_node_cannot_run_is_refused(self):
        sink = 'return { sinks = { crm = { http = "http://127.0.0.1:1/", secret_file = "%s" } } }'
        leader = self.begin(settings=sink % "crm.secret")
        lacking = self.cluster.followers()[0]
        for node in self.cluster.nodes:
            if node is not lacking:
                node.file("crm.secret", "whsec_" + "A" * 32)
        file = leader.file("sums.lua", job_code(more='moves:where "n > 1000" :http "crm"'))
        for command in (("reload", "sums"), ("deploy", file)):
            refusal = self.command(leader, *command, "--from-now", code=1).err
            self.assertIn(f"{lacking.peer} could not run job sums: sink crm", refusal)
        lacking.terminate()
        self.command(leader, "reload", "sums", "--from-now")
        lacking.file("leat.lua", "return {}")
        lacking.file("sums.lua", job_code())
        lacking.start()
        self.expect_no_failure_tolerated(f"node {lacking.number} cannot load the deployed code")

    def test_code_whose_postgres_address_one_node_lacks_is_refused(self):
        leader = self.begin(settings='return { sinks = { bi = { postgres = "file:bi.url" } } }')
        lacking = self.cluster.followers()[0]
        for node in self.cluster.nodes:
            if node is not lacking:
                node.file("bi.url", "postgres://127.0.0.1:1/bi")
        append = 'moves:postgres("bi", { table = "log", columns = "n integer" })'
        file = leader.file("sent.lua", job_code(more=append))
        self.assertIn(f"{lacking.peer} could not run job sums: sink bi",
                      self.command(leader, "deploy", file, "--from-now", code=1).err)

    def test_a_new_job_is_deployed_and_retired_through_a_follower(self):
        leader = self.begin(*DETECTING)
        follower = self.cluster.followers()[0]
        code = with_fee(5).replace('"sums" {', '"other" {').replace('"out"', '"copies"')
        file = follower.file("other.lua", code)
        done = json.loads(self.command(follower, "deploy", file, "--json").out)
        self.assertEqual((done["job"], done["revision"]), ("other", 1))
        os.unlink(file)
        self.until("the follower has the job", Path(follower.data, "jobs/other/seen").exists)
        self.lead(follower)
        self.assertEqual(self.query(leader, "/q/other/fee"), [{"fee": 5}])
        self.command(leader, "retire", "other")
        for node in self.cluster.nodes:
            node.terminate()
        leader = self.cluster.start().leader()
        self.expect(leader)
        for node in self.cluster.nodes:
            self.until("the job is gone",
                       lambda n=node: [j["job"] for j in n.get("/status").json["jobs"]] == ["sums"]
                       and n.get("/q/other/fee").status == 404
                       and n.get("/healthz/jobs").status == 200)
        self.command(leader, "backup", os.path.join(leader.folder, "vault"))


if __name__ == "__main__":
    main()
