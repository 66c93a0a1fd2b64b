# SPDX-License-Identifier: Apache-2.0
"""The outputs of a job that becomes replicated while its unreplicated process still runs."""

import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster
from tests.support.failover_cluster import BROKER_SETTINGS, FailoverCluster
from tests.support.server import Server, main, until

OPTIONS = kafka_test_cluster.options()
JOB = 'job "copy" { version = 1 }\nfrom "in" :to "out"\n'


class FirstReplicatedStart(unittest.TestCase):
    def test_it_fences_the_unreplicated_process(self):
        kafka = self.enterContext(kafka_test_cluster.cluster(OPTIONS, settings=BROKER_SETTINGS))
        kafka.create({"in": 1, "out": 1})
        group = self.enterContext(FailoverCluster(kafka.address, {"copy.lua": JOB}))
        plain, seed = Server("--kafka", kafka.address, "--prefix", group.prefix), group.add()
        plain.args.append(plain.file("copy.lua", JOB))
        self.enterContext(plain)
        plain.produce("in", {"n": 1})
        until("the first record is published", lambda: plain.consume("out"))
        plain.terminate()
        shutil.copytree(plain.data, seed.data)

        def progress():
            return plain.leat("consume", f"_{group.prefix}.copy.1").out

        for process in (plain, seed):  # a job runs before it has fenced the previous producer
            before = progress()
            process.start()
            until("it has claimed the outputs", lambda: progress() != before)
        seed.produce("in", {"n": 2})
        plain.wait_job("copy", lambda job: job["state"] == "stopped")
        self.assertIn("from a copy of this data directory", plain.job("copy")["why"])
        seed.produce("in", {"n": 3})
        until("all is published", lambda: len(seed.consume("out")) >= 3)
        self.assertEqual([record["n"] for record in seed.consume("out")], [1, 2, 3])


if __name__ == "__main__":
    main()
