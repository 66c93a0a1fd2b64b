#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests librdkafka with group.protocol=consumer (KIP-848); Debian's version is too old."""
import sys
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, ConsumerGroupType, TopicPartition

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.clients.confluent import ConfluentTest
from tests.support.server import Server, main, until

SETTINGS = """return { broker = { ["group.consumer.heartbeat.interval.ms"] = 100,
                                  ["group.initial.rebalance.delay.ms"] = 0 } }"""


class ConsumerProtocol(ConfluentTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.server = Server(settings=SETTINGS).start()

    def setUp(self) -> None:
        self.members: list[Consumer] = []
        self.values: list[int] = []

    def tearDown(self) -> None:
        for member in self.members:
            member.close()

    def join(self, topic: str, **more: Any) -> Consumer:
        """Adds a member to the group that is named after the topic."""
        member = Consumer({"bootstrap.servers": self.server.address, "log_level": 0,
                           "group.id": topic, "group.protocol": "consumer",
                           "auto.offset.reset": "earliest", "enable.auto.commit": False,
                           "reconnect.backoff.max.ms": 200, "fetch.wait.max.ms": 50, **more})
        # With an on_assign callback, librdkafka changes the assignment only inside poll().
        member.subscribe([topic], on_assign=lambda *_: None)
        self.members.append(member)
        return member

    def leave(self, member: Consumer) -> None:
        self.members.remove(member)
        member.close()

    def poll(self) -> list[int]:
        """Polls all members, checks that no partition has two owners, returns partition counts."""
        for member in self.members:
            self.values += [int(m.value()) for m in member.consume(100, 0.01) if not m.error()]
        owned = [[(t.topic, t.partition) for t in m.assignment()] for m in self.members]
        self.assertEqual(sum(map(len, owned)), len(set().union(*owned)), owned)
        return [len(partitions) for partitions in owned]

    def await_shares(self, *shares: int) -> None:
        until(lambda: f"{shares} instead of {self.poll()}", lambda: self.poll() == list(shares),
              seconds=120)  # exceeds the session timeout, in case a leave request is lost

    def test_members_share_partitions_and_survive_a_kill(self) -> None:
        self.create("shared", 6)
        self.produce("shared", 60, 6)
        a = self.join("shared")
        until("all is read", lambda: self.poll() and len(self.values) >= 60)
        a.commit(asynchronous=False)
        b = self.join("shared")
        self.await_shares(3, 3)
        self.server.kill()
        self.server.start()
        self.join("shared")
        self.await_shares(2, 2, 2)
        self.leave(a)
        self.await_shares(3, 3)
        self.assertEqual(b.committed([TopicPartition("shared", 5)], 60)[0].offset, 10)
        self.assertEqual(sorted(self.values), list(range(60)))

    def test_a_pattern_finds_new_topics(self) -> None:
        self.create("log.a", 2)
        self.join(r"^log\..*", **{"group.remote.assignor": "range"})
        self.await_shares(2)
        self.create("log.b", 3)
        self.await_shares(5)
        admin = self.admin()
        [future] = admin.describe_consumer_groups([r"^log\..*"]).values()
        group = future.result(60)
        self.assertEqual((group.type, group.partition_assignor),
                         (ConsumerGroupType.CONSUMER, "range"))
        self.assertEqual([len(m.assignment.topic_partitions) for m in group.members], [5])

    def migrate(self, assignor: str) -> None:
        classic = {"group.protocol": "classic", "partition.assignment.strategy": assignor,
                   "heartbeat.interval.ms": 100}
        self.create(assignor, 6)
        old = self.join(assignor, **classic)
        self.await_shares(6)
        self.join(assignor)
        self.await_shares(3, 3)
        self.join(assignor, **classic)
        self.await_shares(2, 2, 2)
        self.leave(old)
        self.await_shares(3, 3)

    def test_an_eager_group_migrates(self) -> None:
        self.migrate("range")

    def test_a_cooperative_group_migrates(self) -> None:
        self.migrate("cooperative-sticky")


if __name__ == "__main__":
    main()
