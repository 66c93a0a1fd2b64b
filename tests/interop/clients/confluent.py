#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""librdkafka through confluent_kafka: idempotence, groups, administration."""
import sys
import time
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewPartitions, NewTopic

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ServerTest, main, until


class ConfluentTest(ServerTest):
    """What the tests of librdkafka share."""

    def producer(self, **more):
        return Producer({"bootstrap.servers": self.server.address, "log_level": 0,
                         "linger.ms": 5, **more})

    def consumer(self, group, **more):
        return Consumer({"bootstrap.servers": self.server.address, "log_level": 0,
                         "group.id": group,
                         "auto.offset.reset": "earliest",
                         "session.timeout.ms": 30000, "heartbeat.interval.ms": 300,
                         "enable.auto.commit": False, **more})

    def admin(self):
        return AdminClient({"bootstrap.servers": self.server.address, "log_level": 0})

    def create(self, topic, partitions=1, config=None):
        admin = self.admin()  # must outlive its futures
        admin.create_topics([NewTopic(topic, partitions, 1, config=config or {})])[topic].result(60)

    def produce(self, topic, n, partitions=1, **more):
        failed = []
        p = self.producer(**more)
        for i in range(n):
            p.produce(topic, str(i).encode(), partition=i % partitions,
                      on_delivery=lambda e, m: failed.append(e) if e else None)
            p.poll(0)
        self.assertEqual(p.flush(60), 0)
        self.assertEqual(failed, [])

    def read(self, consumers, n):
        got, deadline = [], time.monotonic() + 60
        while len(got) < n and time.monotonic() < deadline:
            for c in consumers:
                for m in c.consume(1000, 0.05):
                    self.assertIsNone(m.error())
                    got.append((m.partition(), m.offset(), int(m.value())))
        return got


class Confluent(ConfluentTest):
    def test_idempotent_producer(self):
        self.create("idempotent")
        self.produce("idempotent", 20000, **{"enable.idempotence": True})
        c = self.consumer("i")
        c.subscribe(["idempotent"])
        got = self.read([c], 20000)
        c.close()
        self.assertEqual([v for _, _, v in got], list(range(20000)))
        self.assertEqual([o for _, o, _ in got], list(range(20000)))

    def test_two_members_share_and_a_third_takes_over(self):
        self.create("shared", 6)
        a, b = self.consumer("s"), self.consumer("s")
        a.subscribe(["shared"])
        b.subscribe(["shared"])

        def share(c: Consumer) -> int:
            self.assertIsNone(c.poll(0.05))
            return len(c.assignment())

        until("each has three partitions", lambda: (share(a), share(b)) == (3, 3))
        self.produce("shared", 6000, 6)
        a.close()
        got, deadline = set(), time.monotonic() + 60
        while len(got) < 6000 and time.monotonic() < deadline:
            got |= {v for _, _, v in self.read([b], 1)}  # nothing is committed: some come twice
        self.assertEqual(len(got), 6000)
        self.assertEqual(len(b.assignment()), 6)
        b.close()

    def test_offsets_survive_a_restart(self):
        self.create("restart", 2)
        self.produce("restart", 100, 2)
        c = self.consumer("r")
        c.subscribe(["restart"])
        self.assertEqual(len(self.read([c], 100)), 100)
        c.commit(asynchronous=False)
        c.close()
        self.server.terminate()
        self.server.start()
        self.produce("restart", 10, 2)
        c = self.consumer("r")
        c.subscribe(["restart"])
        got = self.read([c], 10)
        c.close()
        self.assertEqual(sorted(o for _, o, _ in got), sorted(2 * [*range(50, 55)]))

    def test_a_member_outlives_the_server(self):
        self.create("outlive")
        c = self.consumer("o")
        c.subscribe(["outlive"])
        self.produce("outlive", 10)
        self.assertEqual(len(self.read([c], 10)), 10)
        self.server.terminate()
        self.server.start()
        self.produce("outlive", 10)
        self.assertEqual(len(self.read([c], 10)), 10)
        c.close()

    def test_static_member_comes_back_without_rebalance(self):
        """A rebalance would wait for the old session, which outlasts the test's patience."""
        static = {"group.instance.id": "one", "session.timeout.ms": 300000}
        self.create("static", 2)
        self.produce("static", 10, 2)
        c = self.consumer("st", **static)
        c.subscribe(["static"])
        self.assertEqual(len(self.read([c], 10)), 10)
        c.commit(asynchronous=False)
        c.close()
        c = self.consumer("st", **static)
        c.subscribe(["static"])
        self.produce("static", 2, 2)
        self.assertEqual(len(self.read([c], 2)), 2)
        c.close()

    def test_administration(self):
        self.create("administered", 3, {"retention.ms": "60000"})
        admin = self.admin()
        with self.assertRaises(KafkaException) as e:
            self.create("administered")
        self.assertEqual(e.exception.args[0].code(), KafkaError.TOPIC_ALREADY_EXISTS)
        for topic, args, code in (("a b", {}, KafkaError.TOPIC_EXCEPTION),
                                  ("bad-config", {"config": {"no.such": "1"}},
                                   KafkaError.INVALID_CONFIG)):
            with self.assertRaises(KafkaException) as e:
                self.create(topic, **args)
            self.assertEqual(e.exception.args[0].code(), code)
        r = ConfigResource(ConfigResource.Type.TOPIC, "administered")
        configs = admin.describe_configs([r])[r].result(60)
        self.assertEqual(configs["retention.ms"].value, "60000")
        self.assertEqual(configs["cleanup.policy"].value, "delete")
        r = ConfigResource(ConfigResource.Type.TOPIC, "administered", {"retention.ms": "70000"})
        admin.alter_configs([r])[r].result(60)
        self.assertEqual(admin.describe_configs([r])[r].result(60)["retention.ms"].value, "70000")
        admin.create_partitions([NewPartitions("administered", 5)])["administered"].result(60)
        topic = admin.list_topics("administered", 60).topics["administered"]
        self.assertEqual(len(topic.partitions), 5)
        self.produce("administered", 5, 5)
        admin.delete_topics(["administered"])["administered"].result(60)
        self.assertNotIn("administered", admin.list_topics(timeout=60).topics)

    def test_all_topics_are_listed(self):
        """Since 2.1 librdkafka leaves spare bytes behind this request."""
        self.create("listed", 2)
        for client in (self.admin(), self.producer(), self.consumer("l")):
            self.assertEqual(len(client.list_topics(timeout=60).topics["listed"].partitions), 2)

    def test_subscription_by_pattern(self):
        self.create("pattern-a")
        self.produce("pattern-a", 10)
        c = self.consumer("pa", **{"topic.metadata.refresh.interval.ms": 500})
        c.subscribe(["^pattern-.*"])
        self.assertEqual(len(self.read([c], 10)), 10)
        c.commit(asynchronous=False)
        self.create("pattern-b")  # is found by the next look
        self.produce("pattern-b", 10)
        self.assertEqual(len(self.read([c], 10)), 10)
        c.close()

    def test_a_topic_made_again_is_empty(self):
        self.create("again")
        self.produce("again", 10)
        admin = self.admin()
        admin.delete_topics(["again"])["again"].result(60)
        self.create("again")
        c = self.consumer("ag")
        self.assertEqual(c.get_watermark_offsets(TopicPartition("again", 0), timeout=60), (0, 0))
        c.close()

    def test_a_record_that_is_too_large(self):
        self.create("large")
        errors = []
        p = self.producer(**{"message.max.bytes": 5000000})
        p.produce("large", b"x" * 2000000, on_delivery=lambda e, m: errors.append(e.code()))
        p.flush(60)
        self.assertEqual(errors, [KafkaError.MSG_SIZE_TOO_LARGE])

    def test_long_poll_wakes_at_once(self):
        """A fetch that is not woken outlasts the test's patience."""
        self.create("poll")
        c = self.consumer("p", **{"fetch.wait.max.ms": 200000, "socket.timeout.ms": 300000})
        c.assign([TopicPartition("poll", 0, 0)])
        p = self.producer(**{"linger.ms": 0})
        for offset in range(10):
            p.produce("poll", b"1")
            self.assertEqual(self.read([c], 1), [(0, offset, 1)])
        c.close()


if __name__ == "__main__":
    main()
