#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that groups, transactions and producers continue on a new leader, with raw requests.

The state is built on one leader, which is then killed, and each test examines one part of it. A
request is repeated on the current leader while it gets a retriable error, as a client would do.
"""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster
from tests.support.kafka_wire_codec import Codec
from tests.support.raw_kafka import Closed, batch
from tests.support.server import main

CODEC = Codec()
LONG_MS = 600000
SETTINGS = f"""return {{ broker = {{ ["group.consumer.session.timeout.ms"] = {LONG_MS},
                                    ["group.initial.rebalance.delay.ms"] = 0 }} }}"""
RETRIABLE = {3, 5, 6, 14, 15, 16, 19, 41, 51, 78}
TRANSACTIONAL, TOPIC_EXISTS, FENCED_MEMBER_EPOCH, TOPIC = 0x10, 36, 110, 2


def ask(connection, api, version, **body):
    connection.send_raw(CODEC.request(api, version, 1, body))
    size = int.from_bytes(connection.receive_exactly(4), "big")
    return CODEC.response(api, version, connection.receive_exactly(size)[4:])


def error_of(result):
    if isinstance(result, dict):
        return result["error_code"]
    return result[0] if isinstance(result, tuple) else result


class AfterFailover(unittest.TestCase):
    @classmethod
    def call(cls, request, error=0, on=None):
        """Returns the first result of `request(connection)` that is not a retriable error."""
        def attempt():
            try:
                with (on or cls.cluster.leader)().connect() as c:
                    result = request(c)
            except (OSError, Closed):
                return None
            return None if error_of(result) in RETRIABLE else [result]

        result, = cls.cluster.until("the request is served", attempt)
        assert error_of(result) == error, result
        return result

    @classmethod
    def create(cls, name, partitions):
        def create(c):
            error = c.create_topics({name: partitions})[name]
            return 0 if error == TOPIC_EXISTS else error  # a repeated request finds the topic

        cls.call(create)

    @classmethod
    def beat(cls, epoch, error=0, **more):
        return cls.call(lambda c: ask(c, "ConsumerGroupHeartbeat", 1, group_id="modern",
                                      member_id="a", member_epoch=epoch, **more), error)

    @classmethod
    def begin(cls, name, partition):
        """Writes a record and the offset 7 in a transaction, and returns its producer."""
        producer = cls.call(lambda c: c.init_producer_id(name, LONG_MS))[1:]
        data = batch([(b"k", name.encode())], attributes=TRANSACTIONAL, producer_id=producer[0],
                     epoch=producer[1], sequence=0)
        cls.call(lambda c: c.add_partitions_to_txn(name, *producer, "t", [partition])[partition])
        cls.call(lambda c: c.produce("t", partition, data, transactional_id=name))
        cls.call(lambda c: c.add_offsets_to_txn(name, *producer, name))
        cls.call(lambda c: c.txn_offset_commit(name, name, *producer, "t", partition, 7))
        return producer

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(settings=SETTINGS))
        cls.create("t", 3)
        _, cls.generation, _, _, cls.member, _ = cls.call(
            lambda c: c.join_group("classic", session_ms=LONG_MS))
        cls.call(lambda c: c.sync_group("classic", cls.generation, cls.member, {cls.member: b"x"}))
        cls.call(lambda c: c.offset_commit("classic", "t", 0, 5, cls.generation, cls.member))
        cls.joined = cls.beat(0, rebalance_timeout_ms=LONG_MS, subscribed_topic_names=["t"],
                              topic_partitions=[])
        cls.committing, cls.aborting = cls.begin("committing", 1), cls.begin("aborting", 2)
        cls.producer = cls.call(lambda c: c.init_producer_id(), on=cls.follower)[1]
        cls.sent = batch([(b"k", b"once")], producer_id=cls.producer, epoch=0, sequence=0)
        cls.call(lambda c: c.produce("t", 0, cls.sent))
        cls.cluster.settle().kill()

    @classmethod
    def follower(cls):
        return cls.cluster.followers()[0]

    def test_a_classic_member_continues_without_a_rebalance(self):
        self.call(lambda c: c.heartbeat("classic", self.generation, self.member))
        self.assertEqual(
            self.call(lambda c: c.sync_group("classic", self.generation, self.member))[1], b"x")
        self.assertEqual(self.call(lambda c: c.offset_fetch("classic", "t", 0))[1], 5)

    def test_a_kip848_member_keeps_its_epoch(self):
        epoch = self.joined["member_epoch"]
        self.assertEqual(self.beat(epoch)["member_epoch"], epoch)
        self.beat(epoch + 1, FENCED_MEMBER_EPOCH)

    def test_open_transactions_hold_the_last_stable_offset_and_can_end(self):
        for name, producer, partition, commits in (("committing", self.committing, 1, True),
                                                   ("aborting", self.aborting, 2, False)):
            def fetch(c, partition=partition):
                return c.fetch("t", partition, 0, committed=True)

            self.assertEqual(self.call(fetch).last_stable_offset, 0)
            self.call(lambda c, end=(name, *producer, commits): c.end_txn(*end))
            self.cluster.until("the marker is stable",
                               lambda fetch=fetch: self.call(fetch).last_stable_offset >= 2)
            self.assertEqual(self.call(fetch).aborted, [] if commits else [(producer[0], 0)])
            self.cluster.until("the offset is decided", lambda at=(name, "t", partition),
                               want=7 if commits else -1:
                               self.call(lambda c: c.offset_fetch(*at))[1] == want)

    def test_a_repeated_batch_is_a_duplicate(self):
        self.assertEqual(self.call(lambda c: c.produce("t", 0, self.sent))[1], 0)
        self.assertEqual(self.call(lambda c: c.list_offsets("t", 0))[2], 1)

    def test_a_follower_changes_a_topic_that_the_leader_has_just_created(self):
        def alter(c):
            change = {"name": "retention.ms", "config_operation": 0, "value": "12345"}
            resource = {"resource_type": TOPIC, "resource_name": "new"}
            result = ask(c, "IncrementalAlterConfigs", 1,
                         resources=[{**resource, "configs": [change]}])["responses"][0]
            self.assertNotEqual(result["error_code"], 3)
            keys = ["min.insync.replicas", "retention.ms"]
            return result if result["error_code"] else ask(
                c, "DescribeConfigs", 4,
                resources=[{**resource, "configuration_keys": keys}])["results"][0]

        self.create("new", 1)
        configs = self.call(alter, on=self.follower)["configs"]
        self.assertEqual([config["value"] for config in configs], ["2", "12345"])


if __name__ == "__main__":
    main()
