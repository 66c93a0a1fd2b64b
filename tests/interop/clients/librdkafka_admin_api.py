#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the admin calls of the newest librdkafka, which Debian's version lacks."""
import sys
from pathlib import Path

from confluent_kafka import (
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    TopicCollection,
    TopicPartition,
)
from confluent_kafka.admin import OffsetSpec

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.clients.confluent import ConfluentTest
from tests.support.server import main, until


class Administration(ConfluentTest):
    def test_groups(self):
        self.create("grouped", 2)
        self.produce("grouped", 10, 2)
        c = self.consumer("gr")
        c.subscribe(["grouped"])
        self.assertEqual(len(self.read([c], 10)), 10)
        c.commit(asynchronous=False)
        admin = self.admin()
        listed = admin.list_consumer_groups().result(60)
        self.assertIn("gr", [g.group_id for g in listed.valid])
        self.assertEqual(listed.errors, [])
        group = admin.describe_consumer_groups(["gr"])["gr"].result(60)
        self.assertEqual([len(m.assignment.topic_partitions) for m in group.members], [2])
        with self.assertRaises(KafkaException) as e:
            admin.delete_consumer_groups(["gr"])["gr"].result(60)
        self.assertEqual(e.exception.args[0].code(), KafkaError.NON_EMPTY_GROUP)
        c.close()
        back = [TopicPartition("grouped", 0, 2), TopicPartition("grouped", 1, 5)]
        request = ConsumerGroupTopicPartitions("gr", back)
        admin.alter_consumer_group_offsets([request])["gr"].result(60)
        request = ConsumerGroupTopicPartitions("gr")
        found = admin.list_consumer_group_offsets([request])["gr"].result(60).topic_partitions
        self.assertEqual(sorted((t.partition, t.offset) for t in found), [(0, 2), (1, 5)])
        admin.delete_consumer_groups(["gr"])["gr"].result(60)
        listed = admin.list_consumer_groups().result(60)
        self.assertNotIn("gr", [g.group_id for g in listed.valid])

    def test_records_and_cluster(self):
        self.create("newer")
        self.produce("newer", 10)
        admin, tp = self.admin(), TopicPartition("newer", 0)
        deleted = admin.delete_records([TopicPartition("newer", 0, 4)])[tp].result(60)
        self.assertEqual(deleted.low_watermark, 4)
        for spec, offset in ((OffsetSpec.earliest(), 4), (OffsetSpec.latest(), 10),
                             (OffsetSpec.for_timestamp(1), 4)):
            self.assertEqual(admin.list_offsets({tp: spec})[tp].result(60).offset, offset)
        names = TopicCollection(["newer"])
        topic = admin.describe_topics(names)["newer"].result(60)
        self.assertEqual([p.id for p in topic.partitions], [0])
        cluster = admin.describe_cluster().result(60)
        self.assertEqual([n.id for n in cluster.nodes], [cluster.controller.id])

    def test_unsupported_requests_fail_with_a_reason(self):
        """Unsupported requests must fail with an error, or clients would wait silently."""
        errors = []
        p = self.producer(**{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                             "sasl.username": "a", "sasl.password": "b",
                             "error_cb": errors.append})
        until("the handshake has failed", lambda: p.poll(0.1) or errors)
        self.assertEqual(errors[0].code(), KafkaError._AUTHENTICATION)


if __name__ == "__main__":
    main()
