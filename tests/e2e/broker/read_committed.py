#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that jobs and `leat consume` read only committed records and report open transactions."""
import json
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.kafka_wire_codec import Codec
from tests.support.raw_kafka import batch
from tests.support.server import Server, main, until

JOB = """job "count" { version = 1 }
local events = from "events" { idle = "1s" }
events:by "k" :window { size = "1h" } :aggregate { n = count() } :into "hours"
"""
HOUR = 3_600_000
BEGIN = 480_000 * HOUR
TRANSACTIONAL = 0x10


class Committed(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server(command="run")
        self.server.args.append(self.server.file("count.lua", JOB))
        self.enterContext(self.server)
        self.kafka = self.enterContext(self.server.connect(120))
        self.assertEqual(self.kafka.create_topics({"events": 2}, timeout_ms=120_000), {"events": 0})

        def initialised() -> list[int] | None:
            error, *producer = self.kafka.init_producer_id("tx", 900_000)
            return None if error else producer
        self.id, self.epoch = until("a producer id", initialised)
        self.sequence = 0

    def plain(self, partition: int, hour: int) -> None:
        data = batch([(None, b'{"k":"plain"}')], timestamp=BEGIN + hour * HOUR)
        self.assertEqual(self.kafka.produce("events", partition, data)[0], 0)

    def send(self, k: str) -> None:
        """Sends a record with the timestamp BEGIN + HOUR to partition 0, inside a transaction."""
        until("the partition is added", lambda: self.kafka.add_partitions_to_txn(
            "tx", self.id, self.epoch, "events", [0]) == {0: 0})
        data = batch([(None, json.dumps({"k": k}).encode())], attributes=TRANSACTIONAL,
                     timestamp=BEGIN + HOUR, producer_id=self.id, epoch=self.epoch,
                     sequence=self.sequence)
        self.assertEqual(self.kafka.produce("events", 0, data, transactional_id="tx")[0], 0)
        self.sequence += 1

    def end(self, commit: bool) -> None:
        self.assertEqual(self.kafka.end_txn("tx", self.id, self.epoch, commit), 0)

    def wait_position(self, offset: int) -> None:
        sql = "select next from _leat_offsets where partition = 0"
        until(f"the job has stored offset {offset}", lambda: self.server.leat(
            "query", "count", sql, "--csv").out.split() == ["next", str(offset)])

    def ask(self, api: str, version: int, topic: dict[str, Any]) -> Any:
        codec = Codec()
        self.kafka.send_raw(codec.request(api, version, 0, {"topics": [topic]}))
        size = int.from_bytes(self.kafka.receive_exactly(4), "big")
        answer = codec.response(api, version, self.kafka.receive_exactly(size)[4:])
        return answer["topics"][0]["partitions"]

    def test_aborted_records_and_markers_are_skipped(self) -> None:
        self.send("aborted")
        self.end(False)
        self.send("kept")
        self.end(True)
        self.server.wait_job("count", lambda j: j["records_in"] == 1)
        self.send("aborted")
        self.end(False)
        self.wait_position(6)
        job = self.server.wait_job("count", lambda j: j["lag"] == 0 and j["held"] == 0)
        self.assertEqual((job["records_in"], job["held_by"]), (1, None))
        self.assertEqual(self.server.consume("events"), [{"k": "kept"}])
        asked = [{"leader_epoch": 0}, {"leader_epoch": 1}, {"current_leader_epoch": 1},
                 {"partition": 2}]
        ends = self.ask("OffsetForLeaderEpoch", 4, {"topic": "events", "partitions": asked})
        self.assertEqual([(p["error_code"], p["leader_epoch"], p["end_offset"]) for p in ends],
                         [(0, 0, 6), (0, -1, -1), (75, -1, -1), (3, -1, -1)])

    def test_an_open_transaction_is_shown_and_makes_nothing_late(self) -> None:
        self.plain(1, 0)
        self.server.wait_job("count", lambda j: j["watermark"])  # waits until partition 0 is idle
        self.send("slow")
        self.plain(0, 1)
        self.server.wait_job("count", lambda j: j["held"] == 2)
        self.plain(1, 5)
        job = self.server.wait_job("count", lambda j: j["held_why"] and j["records_in"] == 2)
        self.assertEqual(job["held_by"] | {"age_ms": 0}, {
            "producer_id": self.id, "topic": "events", "partition": 0, "offset": 0, "age_ms": 0})
        self.assertRegex(" ".join(self.server.leat("status").out.split()),
                         f"events/0 waits at offset 0 .* producer {self.id} .*transactions list")
        self.assertIn('leat_job_held_records{job="count"} 2', self.server.get("/metrics").body)
        self.assertEqual(self.server.consume("events", "--partition", "0"), [])
        known, unknown = self.ask("DescribeProducers", 0,
                                  {"name": "events", "partition_indexes": [0, 2]})
        self.assertEqual(known["active_producers"], [{
            "producer_id": self.id, "producer_epoch": self.epoch, "last_sequence": 0,
            "last_timestamp": BEGIN + HOUR, "coordinator_epoch": -1,
            "current_txn_start_offset": 0}])
        self.assertEqual(unknown["error_code"], 3)
        self.end(True)
        job = self.server.wait_job("count", lambda j: j["records_in"] == 4)
        self.assertEqual((job["late"], job["held"], job["held_why"]), (0, 0, ""))

    def test_until_end_waits_for_the_transaction(self) -> None:
        self.send("slow")
        self.server.kill()
        self.server.args += ["--until", "end"]
        self.server.start()
        until("the run says why it waits", lambda: "count: held: input" in self.server.trace())
        self.server.wait_job("count", lambda j: j["held"] == 1)
        # The server may exit before it responds, so the response is not read.
        self.enterContext(self.server.connect()).send_raw(Codec().request("EndTxn", 1, 0, {
            "transactional_id": "tx", "producer_id": self.id, "producer_epoch": self.epoch,
            "committed": True}))
        self.assertEqual(self.server.process.wait(120), 0)
        self.wait_position(2)


if __name__ == "__main__":
    main()
