#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""kafka-python. Debian's 2.0.2 asks in the oldest versions (Fetch 4, Metadata 1, JoinGroup 2)."""
import sys
import threading
from itertools import islice
from pathlib import Path

from kafka import (
    ConsumerRebalanceListener,
    KafkaAdminClient,
    KafkaConsumer,
    KafkaProducer,
    TopicPartition,
)
from kafka.admin import NewTopic

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ServerTest, main, until


def groups_seen(admin, group):
    """What a group has committed, and the names of all groups: calls that version 3 renamed."""
    if hasattr(admin, "list_group_offsets"):
        return (admin.list_group_offsets({group: None})[group],
                [g["group_id"] for g in admin.list_groups()])
    return (admin.list_consumer_group_offsets(group),
            [name for name, _ in admin.list_consumer_groups()])


class Share(ConsumerRebalanceListener):
    """How many partitions a member has."""
    n = 0

    def on_partitions_revoked(self, revoked: set[TopicPartition]) -> None:
        self.n = 0

    def on_partitions_assigned(self, assigned: set[TopicPartition]) -> None:
        self.n = len(assigned)


class KafkaPython(ServerTest):
    def consumer(self, *topics, **more):
        return KafkaConsumer(*topics, bootstrap_servers=self.server.address,
                             auto_offset_reset="earliest", session_timeout_ms=20000,
                             heartbeat_interval_ms=500, **more)

    def produce(self, topic, n, **more):
        p = KafkaProducer(bootstrap_servers=self.server.address, acks="all", **more)
        futures = [p.send(topic, str(i).encode(), key=str(i).encode(), partition=i % 6)
                   for i in range(n)]
        p.flush(60)
        for f in futures:
            f.get(10)
        p.close()

    def test_makes_topics_on_the_way(self):
        self.produce("on-the-way", 10)
        c = self.consumer("on-the-way", consumer_timeout_ms=60000)
        self.assertEqual(sorted(int(m.value) for m in islice(c, 10)), list(range(10)))
        c.close()

    def test_group_of_two(self):
        admin = KafkaAdminClient(bootstrap_servers=self.server.address)
        admin.create_topics([NewTopic("pair", 6, 1)])
        got, shares, committed = [], [Share(), Share()], threading.Barrier(3)

        def run(share: Share) -> None:
            c, mine = self.consumer(group_id="pair", enable_auto_commit=False), []
            c.subscribe(["pair"], listener=share)
            while len(mine) < 1500:
                # Version 3.0.12 loses its assignment when a poll ends before the join does.
                mine += [int(m.value) for records in c.poll(60000).values() for m in records]
            c.commit()
            got.extend(mine)
            committed.wait()
            c.close()

        threads = [threading.Thread(target=run, args=(s,), daemon=True) for s in shares]
        for t in threads:
            t.start()
        until("both have their share", lambda: [s.n for s in shares] == [3, 3])
        self.produce("pair", 3000)
        committed.wait(120)
        for t in threads:
            t.join()
        self.assertEqual(sorted(got), list(range(3000)))
        offsets, groups = groups_seen(admin, "pair")
        self.assertEqual(sum(o.offset for o in offsets.values()), 3000)
        self.assertIn("pair", groups)
        admin.close()

    def test_committed_offsets_are_kept(self):
        self.produce("kept", 100)
        c = self.consumer("kept", group_id="kept", consumer_timeout_ms=60000)
        self.assertEqual(len(list(islice(c, 100))), 100)
        c.commit()
        c.close()
        self.server.terminate()
        self.server.start()
        c = self.consumer("kept", group_id="kept", consumer_timeout_ms=3000)
        self.assertEqual([m.value for m in c], [])
        c.close()

    def test_a_large_message_is_the_first_request(self):
        """The connection to the leader begins with it: nothing is asked there before."""
        p = KafkaProducer(bootstrap_servers=self.server.address.replace("127.0.0.1", "localhost"))
        p.send("large", b"x" * 1000_000).get(60)
        p.close()

    def test_offsets_for_times(self):
        self.produce("times", 1)
        c = self.consumer()
        tps = [TopicPartition("times", p) for p in c.partitions_for_topic("times")]
        found = [o for o in c.offsets_for_times({tp: 0 for tp in tps}).values() if o is not None]
        self.assertEqual(len(found), 1)
        self.assertEqual(sum(c.end_offsets(tps).values()), 1)
        c.close()

    def test_compressed(self):
        for codec in ("gzip",):
            self.produce("packed-" + codec, 1000, compression_type=codec)
            c = self.consumer("packed-" + codec, consumer_timeout_ms=60000)
            self.assertEqual(len(list(islice(c, 1000))), 1000)
            c.close()


if __name__ == "__main__":
    main()
