#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that records reach the disks of all nodes, and that copies which differ are repaired.

The tests compare the nodes' segment files. Those with a full disk need root.
"""
import shutil
import sys
import unittest
import uuid
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import DETECTING, LAGGING, Cluster
from tests.support.disk import Disk, no_disk_here
from tests.support.raw_kafka import (
    PRODUCE,
    Closed,
    array,
    batch,
    data32,
    i16,
    i32,
    produce_body,
    string,
)
from tests.support.server import main

UNKNOWN_TOPIC, REQUEST_TIMED_OUT, TOPIC_EXISTS = 3, 7, 36


def directory(node, topic, partition=0):
    for path in Path(node.data).glob("topics/*/partition.metadata"):
        if f"name: {topic}\n" in path.read_text():
            return path.parent / str(partition)
    return Path(node.data, "none")


def stored(node, topic, partition=0):
    """Returns the bytes of a node's copy, or None if a segment was deleted meanwhile."""
    try:
        return b"".join(p.read_bytes()
                        for p in sorted(directory(node, topic, partition).glob("*.log")))
    except FileNotFoundError:
        return None


def flip_a_bit(path, position):
    with open(path, "r+b") as f:
        f.seek(position)
        byte = f.read(1)[0]
        f.seek(position)
        f.write(bytes([byte ^ 1]))


class Case(unittest.TestCase):
    def on_leader(self, what, request):
        """Retries `request(connection)` as a Kafka client does, until it returns a true value."""
        def attempt():
            try:
                with self.cluster.leader().connect() as c:
                    return request(c)
            except (OSError, Closed):
                return None

        return self.cluster.until(what, attempt, 180)

    def create(self, partitions=1, **settings):
        topic = uuid.uuid4().hex
        configs = {name.replace("_", "."): str(value) for name, value in settings.items()}
        self.on_leader("the topic is created", lambda c: c.create_topics(
            {topic: partitions}, configs)[topic] in (0, TOPIC_EXISTS))
        return topic

    def delete(self, topic):
        self.on_leader("the topic is deleted",
                       lambda c: c.delete_topics([topic])[topic] in (0, UNKNOWN_TOPIC))

    def produce(self, topic, *values, partition=0, data=None):
        """Returns the offset at which the batch was acknowledged."""
        data = data or batch([(None, value) for value in values])

        def request(c):
            error, offset = c.produce(topic, partition, data)
            return error == 0 and [offset]

        return self.on_leader("the batch is acknowledged", request)[0]

    def values(self, topic, offset=0):
        records = self.on_leader("records are read", lambda c: c.records(topic, 0, offset))
        return {record.offset: record.value for record in records}

    def await_equal_copies(self, topic, partition=0):
        self.cluster.until("all copies are equal", lambda: len(
            {stored(node, topic, partition) for node in self.cluster.awake()} - {None}) == 1)

    def stop_a_follower(self):
        self.cluster.settle()
        follower = self.cluster.followers()[0]
        follower.terminate()
        return follower


class Copies(Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())

    def setUp(self):
        self.cluster.start()

    def test_an_acknowledged_record_is_in_the_files_of_a_majority_and_then_of_all(self):
        topic = self.create(3, segment_bytes=1 << 20)
        for i in range(12):
            value = b"record %d." % i
            self.produce(topic, value, partition=i % 3)
            copies = [stored(node, topic, i % 3) for node in self.cluster.nodes]
            self.assertGreaterEqual(sum(value in copy for copy in copies), 2)
        large = batch([(None, bytes(200_000))])
        for _ in range(8):  # the followers roll a segment
            self.produce(topic, data=large)
        for partition in range(3):
            self.await_equal_copies(topic, partition)

    def write_to_the_leader_alone(self, topic):
        """Kills all nodes, of which only the leader has one more record in both partitions."""
        leader = self.cluster.settle()
        followers = [node for node in self.cluster.nodes if node is not leader]
        with leader.connect() as c:
            c.list_offsets(topic, 1)  # opens the partition, on this node only
            for follower in followers:
                follower.pause()  # both stay in the set, so they can compare after their restart
            for follower in followers:
                follower.kill()
            written = [c.produce(topic, p, batch([(None, b"lost")]), acks=1)[0] for p in (0, 1)]
            body = produce_body(topic, 0, batch([(None, b"lost")]), timeout_ms=50)
            self.assertNotEqual(c.produced(c.call(PRODUCE, 7, body))[0], 0)
        leader.kill()
        self.assertEqual(written, [0, 0])
        return leader

    def test_a_deposed_leader_loses_only_what_was_not_acknowledged(self):
        self.cluster = self.enterContext(Cluster())
        topic = self.create(2)
        kept = self.produce(topic, b"kept")
        old = self.write_to_the_leader_alone(topic)
        self.assertIn(b"lost", stored(old, topic))
        for node in self.cluster.nodes:
            if node is not old:
                node.timeouts = DETECTING
                node.launch()
        new = self.produce(topic, b"new")
        self.cluster.start()
        self.await_equal_copies(topic)
        self.cluster.until("both partitions are truncated",
                           lambda: old.metric("leat_node_cut_records_total") >= 2
                           and stored(old, topic, 1) == b"")
        values = self.values(topic)
        self.assertEqual((values[kept], values[new]), (b"kept", b"new"))
        self.assertNotIn(b"lost", values.values())

    def test_copies_that_are_outdated_damaged_or_unreadable_are_copied_again(self):
        outdated, damaged, unreadable, deleted = (self.create() for _ in range(4))
        for topic in (outdated, damaged, unreadable, deleted):
            self.produce(topic, b"first")
            self.produce(topic, b"second")
            self.await_equal_copies(topic)
        follower = self.stop_a_follower()
        inside = self.produce(outdated, b"a", b"b", b"c") + 1
        self.on_leader("records are deleted", lambda c: c.delete_records(outdated, 0, inside) == 0)
        self.delete(deleted)
        flip_a_bit(next(directory(follower, damaged).glob("*.log")), 65)
        (directory(follower, unreadable) / "recovery-point").unlink()
        (directory(follower, unreadable) / "recovery-point").mkdir()
        self.cluster.start()
        self.cluster.until("three partitions are reset",
                           lambda: follower.metric("leat_node_resets_total") >= 3)
        self.await_equal_copies(damaged)
        self.await_equal_copies(unreadable)
        self.produce(outdated, b"last")
        self.cluster.until("the follower has the last record",
                           lambda: b"last" in (stored(follower, outdated) or b""))
        self.assertNotIn(b"second", stored(follower, outdated))
        original = stored(self.cluster.leader(), outdated)
        self.assertTrue(original.endswith(stored(follower, outdated)))
        aside = [p.read_bytes() for p in Path(follower.data).glob("damaged/*/*.log")]
        self.assertEqual(sum(b"second" in copy for copy in aside), 2)

    def test_a_paused_follower_leaves_the_set_and_returns(self):
        self.cluster = self.enterContext(Cluster(*LAGGING))
        topic = self.create()
        follower = self.cluster.followers()[0]
        follower.pause()
        large = batch([(None, bytes(200_000))])
        for _ in range(100):  # more than the sockets take
            self.produce(topic, data=large)
        follower.resume()
        self.await_equal_copies(topic)
        self.cluster.settle()

    def test_a_leader_that_finds_damage_while_it_copies_hands_over(self):
        topic = self.create(segment_bytes=1 << 20)
        follower = self.stop_a_follower()
        large = batch([(None, bytes(200_000))])
        for _ in range(8):
            self.produce(topic, data=large)
        leader = self.cluster.leader()
        good = stored(leader, topic)
        flip_a_bit(min(directory(leader, topic).glob("*.log")), 1000)
        follower.launch()
        self.cluster.until("all nodes have the undamaged records",
                           lambda: all(stored(n, topic) == good for n in self.cluster.nodes))
        self.assertTrue(list(Path(leader.data).glob("damaged/*/*.log")))

    def test_a_batch_that_is_larger_than_the_window_of_unsynced_bytes(self):
        topic = self.create(max_message_bytes=16 << 20)
        self.produce(topic, bytes(9 << 20))
        self.await_equal_copies(topic)

    def test_topics_are_deleted_while_their_records_are_copied(self):
        kept, records = self.create(), batch([(None, bytes(10_000))])
        for _ in range(20):
            topic = self.create(8)
            with self.cluster.leader().connect() as c:
                for i in range(32):
                    c.send(PRODUCE, 7, produce_body(topic, i % 8, records, acks=0))
                self.delete(topic)
            self.produce(kept, b"kept")
        self.await_equal_copies(kept)

    def test_a_thousand_used_partitions_of_ten_thousand_survive_a_failover(self):
        topic = self.create(10_000)
        used, records = list(range(0, 10_000, 10)), data32(batch([(None, b"value")]))

        def produce_to_all(c):
            r = c.call(PRODUCE, 7, string(None) + i16(-1) + i32(60000) + i32(1) + string(topic)
                       + array(used, lambda index: i32(index) + records))
            r.i32(), r.string()
            rows = r.array(lambda: (r.i32(), r.i16(), r.i64(), r.take(16)))
            return not any(row[1] for row in rows) and [row[2] for row in rows]

        before = self.on_leader("all partitions acknowledge", produce_to_all)
        self.cluster.settle().kill()
        after = self.on_leader("all partitions acknowledge", produce_to_all)
        self.assertTrue(all(a > b for a, b in zip(after, before, strict=True)))
        for node in self.cluster.nodes:  # unused partitions get no files
            self.assertLessEqual(len(list(directory(node, topic).parent.iterdir())), len(used) + 1)
        self.delete(topic)


class FailingDisks(Case):
    def test_a_follower_whose_sync_hangs_leaves_the_set(self):
        with Cluster(*LAGGING) as self.cluster:
            topic = self.create()
            follower = self.stop_a_follower()
            follower.env = {"LEAT_FAIL": "before_log_fsync=sleep"}
            self.cluster.start()
            self.produce(topic, b"record")
            self.cluster.until("the follower has left", lambda: not follower.is_in_sync())

    def produce_without_a_synced_copy(self, switches, timeout_ms):
        """Returns the error of a Produce for which the only follower writes, but does not sync."""
        with Cluster() as self.cluster:
            topic = self.create()
            slow = self.stop_a_follower()
            slow.env = {"LEAT_FAIL": ",".join(["before_log_fsync=sleep,report", *switches])}
            leader = self.cluster.start().leader()
            next(node for node in self.cluster.followers() if node is not slow).kill()
            body = produce_body(topic, 0, batch([(None, b"record")]), timeout_ms=timeout_ms)
            with leader.connect() as c:
                error, _ = c.produced(c.call(PRODUCE, 7, body))
            self.cluster.until("the follower has written", lambda: b"record" in stored(slow, topic))
            slow.await_failpoint("before_log_fsync")
            return error

    def test_a_record_that_no_follower_has_synced_is_not_acknowledged(self):
        self.assertEqual(self.produce_without_a_synced_copy([], 3000), REQUEST_TIMED_OUT)

    def test_control_a_follower_that_reports_before_its_sync_is_noticed(self):
        self.assertEqual(self.produce_without_a_synced_copy(["report_unsynced"], 50000), 0)

    def test_a_leader_whose_sync_hangs_hands_over(self):
        with Cluster(*LAGGING) as self.cluster:
            topic = self.create()
            slow = self.stop_a_follower()
            slow.env = {"LEAT_FAIL": "before_log_fsync=sleep"}
            self.cluster.start()
            self.cluster.hand_over(slow)
            offset = self.produce(topic, b"record")
            self.assertIsNot(self.cluster.leader(), slow)
            self.assertEqual(self.values(topic)[offset], b"record")

    @unittest.skipIf(no_disk_here(), no_disk_here())
    def test_a_follower_with_a_full_disk_returns_once_the_leader_has_deleted_records(self):
        with ExitStack() as stack:
            disk = stack.enter_context(Disk("ext4", 48))
            self.cluster = Cluster()
            small = self.cluster.nodes[2]
            small.data = f"{disk.mount}/data"
            stack.enter_context(self.cluster)
            topic, other = self.create(segment_bytes=1 << 20), self.create()
            self.produce(other, b"first")
            large = batch([(None, bytes(500_000))])
            offsets = [self.produce(topic, data=large) for _ in range(100)]
            self.produce(other, bytes(900_000))
            self.cluster.until("the node has left", lambda: not small.is_in_sync())
            self.assertLess(shutil.disk_usage(disk.mount).free, 1 << 20)
            self.on_leader("records are deleted",
                           lambda c: c.delete_records(topic, 0, offsets[40]) == 0)
            self.cluster.settle()
            self.await_equal_copies(other)


if __name__ == "__main__":
    main()
