#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests broker and topic settings: their precedence, and that changes apply immediately."""
import contextlib
import json
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.clients.answers.kafka_parity_admin_requests import (
    APPEND,
    BROKER,
    DELETE,
    SET,
    TOPIC,
    alter_body,
    describe_body,
)
from tests.interop.clients.answers.kafka_parity_all_requests import (
    Fields,
    commit_body,
    fetch_body,
    join_body,
    offsets_body,
    produce_body,
)
from tests.interop.clients.kafka_equivalence import Broker
from tests.support.kafka_wire_codec import Codec
from tests.support.raw_kafka import LOG_APPEND_TIME, Batch, batch, parse_batches
from tests.support.server import ROOT, Server, main, until

ALL_NODES, THIS_NODE = "", "1"


class Settings(unittest.TestCase):
    def serve(self, settings: str, job: str = "") -> None:
        self.server = Server(settings=f"return {{ {settings} }}")
        self.addCleanup(self.server.close)
        if job:
            self.server.args.append(self.server.file("job.lua", job))
        self.server.start()
        self.ask = Broker(self.server.kafka_port, Codec()).ask

    def change(self, node: str, name: str, value: str | None) -> None:
        body = alter_body(BROKER, node, name, value, SET if value else DELETE)
        answer, = self.ask("IncrementalAlterConfigs", 1, body)["responses"]
        self.assertEqual(answer["error_code"], 0, answer)

    def shown(self, topic: str) -> dict[str, tuple[str, str]]:
        rows = json.loads(self.server.leat("topics", "settings", topic, "--json").out)
        return {row["setting"]: (row["value"], row["source"]) for row in rows}

    def produce(self, topic: str, records: bytes) -> Fields:
        answer = self.ask("Produce", 9, produce_body(topic, records))
        return answer["responses"][0]["partition_responses"][0]

    def stored(self, topic: str, offset: int = 0) -> list[Batch]:
        answer = self.ask("Fetch", 12, fetch_body(topic, offset))
        return parse_batches(answer["responses"][0]["partitions"][0]["records"] or b"")

    def test_the_precedence_of_settings_survives_a_kill(self) -> None:
        self.serve("broker = { ['log.retention.hours'] = 1 }, topics = { t = {} }")
        self.change(ALL_NODES, "log.retention.ms", "2000")
        self.change(THIS_NODE, "log.retention.ms", "3000")
        self.server.kill()
        self.server.start()
        self.assertIn("log.retention.ms was set by a client", self.server.trace())
        self.assertEqual(self.shown("t")["retention.ms"], ("3000", "node"))
        self.change(THIS_NODE, "log.retention.ms", None)
        self.assertEqual(self.shown("t")["retention.ms"], ("2000", "cluster"))
        self.ask("AlterConfigs", 2, {"resources": [{"resource_type": BROKER}]})
        self.assertRegex(self.server.leat("topics", "settings", "t").out,
                         r"\sretention\.ms\W+3600000\W+start")

    def test_a_refusal_suggests_an_alternative(self) -> None:
        self.serve("topics = { t = {} }")
        for kind, resource, name, advice in (
                (BROKER, THIS_NODE, "log.retention.hours", "set log.retention.ms instead"),
                (BROKER, THIS_NODE, "log.roll.hours", "set log.roll.ms instead"),
                (TOPIC, "t", "message.format.version", "removed in Kafka 4; leave it out")):
            body = alter_body(kind, resource, name, "1", SET)
            answer, = self.ask("IncrementalAlterConfigs", 1, body)["responses"]
            self.assertIn(advice, answer["error_message"])

    def test_a_settings_file_that_is_not_named_is_mentioned(self) -> None:
        self.serve("")
        for args in (self.server.args, []):
            self.server.terminate()
            self.server.args = args
            with contextlib.chdir(self.server.folder):
                self.server.start()
            self.assertEqual("./leat.lua is not read" in self.server.trace(), not args)

    def test_changes_apply_to_the_next_request(self) -> None:
        def partitions() -> int:
            found, = self.ask("Metadata", 9, {"topics": [{"name": "new"}]})["topics"]
            return len(found["partitions"])

        self.serve("")
        self.assertEqual(partitions(), 0)
        self.change(ALL_NODES, "auto.create.topics.enable", "true")
        self.change(THIS_NODE, "num.partitions", "3")
        self.assertEqual(partitions(), 3)
        self.assertEqual(self.produce("new", batch([(None, b"v")]))["error_code"], 0)
        self.change(ALL_NODES, "message.max.bytes", "10")
        self.assertEqual(self.produce("new", batch([(None, b"v")]))["error_code"], 10)
        self.change(THIS_NODE, "group.max.session.timeout.ms", "7000")
        self.assertEqual(self.ask("JoinGroup", 3, join_body("g"))["error_code"], 26)

    def test_log_append_time_for_clients_duplicates_and_jobs(self) -> None:
        self.serve("topics = { t = {}, out = {} }", 'job "j" { version = 1 }\nfrom "t" :to "out"')
        self.change(ALL_NODES, "log.message.timestamp.type", "LogAppendTime")
        records = batch([(b"k", b"{}")], timestamp=5, producer_id=7, epoch=0, sequence=0)
        first = self.produce("t", records)
        self.assertGreater(first["log_append_time_ms"], 5)
        self.assertEqual(self.stored("t")[0].max_timestamp, first["log_append_time_ms"])
        self.assertTrue(until("an output", lambda: self.stored("out"))[0].attributes
                        & LOG_APPEND_TIME)
        self.server.kill()
        self.server.start()
        self.assertEqual(self.produce("t", records), first)

    def test_batches_are_stored_in_the_topics_codec(self) -> None:
        self.serve("topics = { t = { config = { ['compression.lz4.level'] = 12 } } }")
        value = "long " * 20000
        for offset, codec in enumerate(["uncompressed", "gzip", "snappy", "lz4", "zstd"]):
            self.change(THIS_NODE, "compression.type", codec)
            self.assertEqual(self.produce("t", batch([(None, value.encode())]))["error_code"], 0)
            self.assertEqual(self.stored("t", offset)[0].attributes, offset)
        self.assertEqual(self.server.leat("consume", "t").out.count(value), 5)
        sent = self.ask("Fetch", 12, fetch_body("t", 4))["responses"][0]["partitions"][0]["records"]
        packed = bytes(8) + sent[8:]
        self.change(THIS_NODE, "compression.type", "uncompressed")
        self.assertEqual(self.produce("t", packed)["base_offset"], 5)
        self.assertEqual(self.stored("t", 5)[0].records[0].value, value.encode())
        self.change(THIS_NODE, "message.max.bytes", "10000")
        self.assertEqual(self.produce("t", packed)["error_code"], 10)

    def test_compacted_topics_in_leat_lua_lose_data_only_as_configured(self) -> None:
        self.serve("topics = { a = { compact = true }, "
                   "b = { compact = true, retention_bytes = '1GiB' } }")
        self.assertEqual(self.shown("a")["cleanup.policy"], ("compact", "topic"))
        b = self.shown("b")
        self.assertEqual((b["cleanup.policy"][0], b["retention.ms"][0]), ("compact,delete", "-1"))

    def test_a_wrong_setting_in_leat_lua_is_named(self) -> None:
        for text, why in {
                "broker = { ['no.such'] = 1 }": "broker: unknown broker setting no.such",
                "broker = { ['max.group'] = 1 }": "did you mean 'max.groups'?",
                "broker = { ['segment.ms'] = 1 }": "the broker setting is log.roll.ms",
                "broker = { ['node.id'] = 2, ['broker.id'] = 3 }": "they must be equal",
                "topics = { t = { compact = true, config = { ['cleanup.policy'] = 'delete' } } }":
                    "t: compact = true contradicts cleanup.policy",
                "topics = { t = { retention = '1d', config = { ['retention.ms'] = 5 } } }":
                    "t: retention contradicts retention.ms",
                "broker = { ['num.partitions'] = {} }": "num.partitions: must be a string",
                "broker = { ['delete.topic.enable'] = false }": "can only be true on this server",
                "topics = { t = { config = { ['min.cleanable.dirty.ratio'] = 1.5 } } }":
                    "t: config: min.cleanable.dirty.ratio must be a number from 0 to 1"}.items():
            server = Server(settings=f"return {{ {text} }}")
            self.addCleanup(server.close)
            self.assertIn(why, server.refused())

    def test_contradictions_and_a_reached_limit_are_logged(self) -> None:
        self.serve("topics = { t = {} }, broker = { ['max.groups'] = 1, "
                   "['group.consumer.heartbeat.interval.ms'] = 50000 }")
        self.assertIn("members send a heartbeat every 15000 ms", self.server.trace())
        self.change(ALL_NODES, "group.max.session.timeout.ms", "5999")
        self.assertIn("no consumer can join a classic group", self.server.trace())
        for group, error in (("a", 0), ("b", 15), ("c", 15)):
            topic, = self.ask("OffsetCommit", 8, commit_body(group, "t", 0))["topics"]
            self.assertEqual(topic["partitions"][0]["error_code"], error)
        self.assertEqual(len(re.findall(r"max\.groups \(\d+\) is reached", self.server.trace())), 1)

    def test_sizes_are_known_after_a_start_and_nothing_is_tiered(self) -> None:
        self.serve("topics = { t = { partitions = 2 } }")
        records = batch([(b"k", b"v")])
        self.produce("t", records)
        self.server.kill()
        self.server.start()
        folder, = self.ask("DescribeLogDirs", 4, {"topics": None})["results"]
        self.assertEqual(Path(folder["log_dir"]), Path(self.server.data).resolve())
        sizes = {t["name"]: [p["partition_size"] for p in t["partitions"]]
                 for t in folder["topics"]}
        self.assertEqual(sizes["t"], [len(records), 0])
        for version, error in ((10, 35), (11, 0)):
            p, = self.ask("ListOffsets", version, offsets_body("t", -6))["topics"][0]["partitions"]
            self.assertEqual((p["error_code"], p["offset"]), (error, -1))

    def test_responses_and_lists_are_bounded(self) -> None:
        self.serve("topics = { t = {} }")
        many = describe_body(TOPIC, "t", ["flush.ms"], False)["resources"] * 10003
        results = self.ask("DescribeConfigs", 4, {"resources": many})["results"]
        self.assertEqual([r["error_code"] for r in results[-2:]], [0, 44])
        for item, error in (("1" * 20000, 0), ("2" * 20000, 40)):
            body = alter_body(TOPIC, "t", "leader.replication.throttled.replicas", item, APPEND)
            answer, = self.ask("IncrementalAlterConfigs", 1, body)["responses"]
            self.assertEqual(answer["error_code"], error)

    def test_every_setting_is_explained_and_in_the_documentation(self) -> None:
        self.serve("topics = { t = {} }")
        pages = (ROOT / "docs/reference/broker-settings.md").read_text()
        body = {**describe_body(BROKER, THIS_NODE, None, False), "include_documentation": True}
        own = self.ask("DescribeConfigs", 4, body)["results"][0]["configs"]
        self.assertEqual([c["name"] for c in own if not c["documentation"]], [])
        names = [c["name"] for c in own] + list(self.shown("t"))
        self.assertEqual([name for name in names if f"`{name}`" not in pages], [])


if __name__ == "__main__":
    main()
