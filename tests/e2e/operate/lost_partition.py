#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A single server reports a partition whose directory is missing or outdated."""
import json
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import ROOT, Server, leat, main, until

KAFKA_STORAGE_ERROR = 56
GOLDEN = ROOT / "tests/golden/partition-ends-1"


class LostPartition(unittest.TestCase):
    def begin(self, **env):
        """Writes one record to t/0, saves the partition's directory, and writes two more."""
        self.server = self.enterContext(Server("--topic", "t=2", env=env))
        self.ends = Path(self.server.data, "partition-ends")
        self.assertEqual(self.produce(0), 0)
        self.server.terminate()
        [self.partition] = [path.parent / "0" for path in Path(self.server.data).glob(
            "topics/*/partition.metadata") if "name: t\n" in path.read_text()]
        self.old = shutil.copytree(self.partition, Path(self.server.folder, "old"))
        self.server.start()
        self.assertEqual(self.produce(0, 2), 0)
        self.server.terminate()

    def produce(self, partition, n=1):
        with self.server.connect() as c:
            return c.produce("t", partition, batch([(None, b"value")] * n))[0]

    def findings(self, code=1):
        done = leat("verify", self.server.data, "--json", code=code)
        return [(f["kind"], f.get("first_offset"), f.get("next_offset"))
                for f in json.loads(done.out)["findings"]]

    def expect_reported(self):
        """Checks the status before any client asks for the partition, and after a restart."""
        for _ in range(2):
            self.server.start()
            until("the problem is reported", lambda: any(
                p["code"] == "partition-damaged" and "t/0" in p["sentence"]
                for p in self.server.get("/v1/status").json["problems"]))
            self.assertEqual([self.produce(0), self.produce(1)], [KAFKA_STORAGE_ERROR, 0])
            self.server.terminate()

    def test_a_missing_directory_until_it_is_put_back(self):
        self.begin()
        whole = self.partition.rename(Path(self.server.folder, "whole"))
        self.assertEqual(self.findings(), [("missing", 0, 3)])
        self.expect_reported()
        self.assertEqual(self.findings(), [("missing", 0, 3)])
        shutil.rmtree(self.partition)
        whole.rename(self.partition)
        self.server.start()
        self.assertEqual(self.produce(0), 0)

    def test_a_missing_topic(self):
        self.begin()
        shutil.rmtree(self.partition.parent)
        self.expect_reported()

    def test_an_outdated_directory_until_the_loss_is_accepted(self):
        self.begin()
        shutil.rmtree(self.partition)
        self.old.rename(self.partition)
        self.assertEqual(self.findings(), [("missing", 1, 3)])
        self.expect_reported()
        self.ends.unlink()
        self.server.start()
        self.assertEqual(self.produce(0), 0)

    def test_damage_in_acknowledged_records_is_not_cut_as_a_torn_tail(self):
        self.begin()
        shutil.copy(self.old / "recovery-point", self.partition)  # as after a kill
        [segment] = self.partition.glob("*.log")
        damaged = segment.read_bytes()[:-2] + b"??"
        segment.write_bytes(damaged)
        self.assertEqual(self.findings()[0][:2], ("corrupt", 1))
        self.expect_reported()
        self.assertEqual(segment.read_bytes(), damaged)

    def test_a_running_server_stores_the_first_records_and_forgets_deleted_topics(self):
        self.begin()
        self.server.start()
        self.assertEqual(self.produce(1), 0)
        until("the end is stored", lambda: f"{self.partition.parent.name} 1 1\n"
              in self.ends.read_text())
        self.server.leat("topics", "delete", "t")
        self.server.terminate()
        self.assertEqual(self.findings(code=0), [])

    def test_the_golden_file_is_read_and_a_damaged_one_is_replaced(self):
        self.begin()
        shutil.copy(GOLDEN, self.ends)
        self.assertEqual(self.findings(code=0), [])
        self.ends.write_text(GOLDEN.read_text().replace(" 3\n", " 7\n"))
        self.assertEqual(self.findings(code=0), [("rebuildable", None, None)])
        self.server.start()
        self.assertIn("partition-ends is damaged", self.server.trace())
        self.server.terminate()
        self.assertEqual(self.findings(code=0), [])

    def test_control_without_the_ends_it_starts_empty(self):
        self.begin(LEAT_FAIL="forget_partition_ends")
        shutil.rmtree(self.partition)
        self.server.start()
        self.assertEqual(self.produce(0), 0)


if __name__ == "__main__":
    main()
