#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the tests of a job with shards (tests/e2e/jobs/shards.py) on an external cluster."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.jobs import shards
from tests.support import kafka_test_cluster
from tests.support.server import main

OPTIONS = kafka_test_cluster.options()


class OnAnExternalCluster(shards.OnAnyBackend):
    def backend(self):
        cluster = self.enterContext(kafka_test_cluster.cluster(OPTIONS))
        cluster.create({"in": 6, "names": 2, "out": 2, "dead": 1})
        return ["--kafka", cluster.address]


if __name__ == "__main__":
    main()
