#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the deployment of a job without `version` on an external cluster, with a deploy token."""

import re
import sys
import tempfile
import uuid
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.edited_shop import OrdinaryEdits, ShopCase, topics
from tests.support.failover_case import FailoverCase, main
from tests.support.failover_cluster import FailoverCluster
from tests.support.server import Server, leat


class Case(ShopCase):
    def setUp(self):
        super().setUp()
        self.tag, self.brokers = f"t{uuid.uuid4().hex[:8]}", FailoverCase.kafka.address
        FailoverCase.kafka.create(topics(self.tag))
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-test-")))
        added = leat("token", "add", "ci", "--deploy", "shop", "--file", self.folder / "hashes")
        self.token_file = self.folder / "ci.token"
        self.token_file.write_text(re.search(r"leat_\w+", added.out)[0])
        self.settings = f'return {{ auth = {{ tokens = "{self.folder}/hashes" }} }}'


class OneProcess(OrdinaryEdits, Case):
    def setUp(self):
        super().setUp()
        self.servers = [self.enterContext(
            Server("--kafka", self.brokers, "--prefix", self.tag, settings=self.settings))]


class ReplicatedShards(OrdinaryEdits, Case):
    def setUp(self):
        super().setUp()
        leat("nodes", "secret", self.folder / "secret")
        group = self.enterContext(FailoverCluster(
            self.brokers, {}, "--shards", "shop=2", "--secret", str(self.folder / "secret")))
        self.servers = [group.start(settings=self.settings) for _ in range(2)]


if __name__ == "__main__":
    main()
