#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the deployment of a job without `version` on three nodes, with a deploy token."""

import dataclasses
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster
from tests.support.edited_shop import OrdinaryEdits, Shop, ShopCase, topics
from tests.support.runner import needs_test_build
from tests.support.server import binary, leat, main


class Case(ShopCase):
    tag = "t"

    def start(self, *args, jobs=None, env=None):
        declared = [f"--topic={name}={n}" for name, n in topics(self.tag).items()]
        self.cluster = self.enterContext(Cluster(*declared, *args, jobs=jobs, env=env))
        self.servers, self.brokers = self.cluster.nodes, self.cluster.brokers
        bearer = self.cluster.add_token("ci", "--deploy", "shop")["Authorization"]
        self.token_file = self.servers[0].file("ci.token", bearer.removeprefix("Bearer "))
        for node in self.servers:
            self.until("the node knows the token", lambda n=node: n.get(
                "/v1/jobs/shop/deploy", {"Authorization": bearer}).status != 401)


class ThreeNodes(OrdinaryEdits, Case):
    def setUp(self):
        super().setUp()
        self.start()


class Files(Case):
    def test_a_switch_deploys_an_edited_file_with_or_without_a_version(self):
        self.start(jobs={"shop.lua": self.shop.code(self.tag)})
        self.feed(30)
        self.expect()
        node = self.cluster.followers()[0]
        self.shop = Shop(least=30)
        code = self.shop.code(self.tag)
        for text, version in (code, 2), (code.replace("edition", "version = 7, edition"), 7):
            node.file("shop.lua", text)
            leat("switch", "shop", "--data", node.data)
            self.assertEqual(node.get("/v1/jobs/shop/versions").json["runs"], version)
            self.expect()

    def test_a_switch_refuses_a_file_that_a_rollback_has_overridden(self):
        self.start(jobs={"shop.lua": self.shop.code(self.tag)})
        self.feed(30)
        self.expect()
        for node in self.servers:
            node.file("shop.lua", Shop(least=30).code(self.tag))
        node = self.cluster.followers()[0]
        leat("reload", "shop", "--data", node.data)
        self.roll_back(Shop())
        self.assertIn("`leat reload shop`", leat("switch", "shop", "--data", node.data, code=1).err)
        self.expect()

    def test_an_edit_on_one_node_is_deployed_and_the_others_revert_nothing(self):
        self.start(jobs={"shop.lua": self.shop.code(self.tag)})
        self.feed(30)
        self.expect()
        edited, stale = self.cluster.followers()
        self.shop = Shop(least=30)
        edited.file("shop.lua", self.shop.code(self.tag))
        self.assertIn("table shops is recomputed",
                      leat("reload", "shop", "--data", edited.data).out)
        stale.terminate()
        Path(stale.data, "jobs", "shop", "submitted").unlink()  # the age of its file is unknown
        self.cluster.start()
        self.cluster.hand_over(stale)
        self.feed()
        self.expect()

        self.expire()
        asked = dataclasses.replace(self.shop, minutes=0)
        edited.terminate()
        edited.file("shop.lua", asked.code(self.tag))
        self.cluster.start()
        self.until("the status has the question", lambda: any(
            "leat switch shop --accept" in p["sentence"]
            for p in edited.get("/v1/status").json["problems"]))
        self.expect()
        leat("switch", "shop", "--accept", "--data", edited.data)
        self.until("the table is gone", lambda: stale.get("/q/shop/load").status == 404)


@needs_test_build
class Takeovers(Case):
    def test_the_next_leader_finishes_or_forgets_a_deployment(self):
        self.start()
        self.begin()
        for i, point in enumerate(("carry_stage=kill@3", "carry_stage=kill@7", "switch_copied=kill",
                                   "switch_stored=kill", "switch_started=kill")):
            victim, asked = self.cluster.followers()
            victim.terminate()
            victim.env = {"LEAT_FAIL": point}
            self.cluster.start()
            self.cluster.hand_over(victim)
            new = dataclasses.replace(self.shop, least=10 + i)
            command = [binary(), "deploy", self.save(new), "--http", asked.http,
                       "--token-file", self.token_file]
            with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  text=True) as deploying:
                victim.process.wait(60)
                victim.env = {}
                self.cluster.start()
                said = deploying.communicate(timeout=120)[0]
            if deploying.returncode != 0:  # the kill came before the deployment was confirmed
                self.assertIn("leat status", said)
                self.deploy(least=new.least)
            self.shop = new
            self.feed()
            self.expect()


if __name__ == "__main__":
    main()
