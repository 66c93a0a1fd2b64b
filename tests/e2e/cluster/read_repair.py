#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that damage which a running node meets in its own log is repaired from another node."""

import os
import sys
from contextlib import suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.records import Case, directory, flip_a_bit, stored
from tests.support.cluster import Cluster
from tests.support.cluster_job_case import ClusterJobCase, job_code
from tests.support.raw_kafka import Closed, batch, parse_batches
from tests.support.server import Server, leat, main, until

CORRUPT_MESSAGE = 2
IN_FIRST_VALUE = 68  # a position in a segment


def first_segment(node, topic, partition=0):
    return min(directory(node, topic, partition).glob("*.log"))


def remove(node, path):
    """Takes a directory away at once, since the node may be creating a file in it."""
    path.rename(Path(node.folder, f"{path.parent.name}-{path.name}"))


def has_problem(node):
    return any(p["code"] == "partition-damaged" for p in node.get("/v1/status").json["problems"])


class Readers(Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())

    def fill(self, **settings):
        """Writes three batches to a new topic, and returns the leader."""
        self.topic = self.create(**settings)
        for value in (b"first", b"second", b"third"):
            self.produce(self.topic, data=batch([(b"k", value)]))
        self.await_equal_copies(self.topic)
        leader = self.cluster.settle()
        self.good = stored(leader, self.topic)
        return leader

    def expect_repair(self, node):
        self.cluster.until("the copy is repaired", lambda: stored(node, self.topic) == self.good)
        self.cluster.settle()
        for each in self.cluster.nodes:
            self.cluster.until("the problem is gone", lambda n=each: not has_problem(n))

    def expect_repair_after(self, leader, request):
        with suppress(OSError, Closed), leader.connect() as c:  # the leader hands over meanwhile
            request(c)
        self.expect_repair(leader)

    def test_a_backup_has_the_damage_that_it_finds_repaired(self):
        leader = self.fill()
        flip_a_bit(first_segment(leader, self.topic), IN_FIRST_VALUE)
        leat("backup", f"{leader.folder}/backups", "--data", leader.data, code=None)
        self.expect_repair(leader)

    def fetch(self, c):
        """Checks that a consumer gets neither a damaged batch nor an error that it would report."""
        for offset in range(3):
            got = c.fetch(self.topic, 0, offset)
            self.assertNotEqual(got.error, CORRUPT_MESSAGE)
            parse_batches(got.data)

    def test_a_fetch_of_a_changed_record(self):
        leader = self.fill()
        flip_a_bit(first_segment(leader, self.topic), IN_FIRST_VALUE)
        self.expect_repair_after(leader, self.fetch)

    def test_a_fetch_of_a_segment_that_ends_inside_a_batch(self):
        leader = self.fill()
        os.truncate(first_segment(leader, self.topic), len(self.good) - 3)
        self.expect_repair_after(leader, self.fetch)

    def test_a_search_by_time(self):
        leader = self.fill()
        flip_a_bit(first_segment(leader, self.topic), IN_FIRST_VALUE)
        self.expect_repair_after(leader, lambda c: c.list_offsets(self.topic, 0, 1))

    def test_a_record_that_is_read_over_http(self):
        leader = self.fill()
        flip_a_bit(first_segment(leader, self.topic), IN_FIRST_VALUE)
        path = f"/v1/topics/{self.topic}/records/0/0"
        self.expect_repair_after(leader, lambda _: leader.request("GET", path))

    def test_leat_verify_on_a_follower(self):
        self.fill(segment_bytes=1 << 20)
        for _ in range(2):
            self.produce(self.topic, bytes(600_000))
        self.await_equal_copies(self.topic)
        follower = self.cluster.followers()[0]
        self.good = stored(follower, self.topic)
        flip_a_bit(first_segment(follower, self.topic), IN_FIRST_VALUE)
        said = " ".join(leat("verify", follower.data, code=1).out.split())
        self.assertIn("the other nodes have their own copies", said)
        self.assertNotIn("inputs resume", said)
        self.expect_repair(follower)

    def test_leat_verify_of_new_records_whose_damage_looks_like_a_torn_tail(self):
        self.fill()
        follower = self.cluster.followers()[0]
        flip_a_bit(first_segment(follower, self.topic), IN_FIRST_VALUE)
        leat("verify", follower.data, code=None)
        self.expect_repair(follower)

    def test_the_cleaner(self):
        leader = self.fill(cleanup_policy="compact", segment_bytes=1 << 20)
        flip_a_bit(first_segment(leader, self.topic), IN_FIRST_VALUE)
        for _ in range(3):
            self.produce(self.topic, data=batch([(b"other", bytes(600_000))]))
        self.cluster.until(
            "the copy is set aside",
            lambda: f"{self.topic}/0 was damaged or had diverged" in leader.trace(),
        )
        self.cluster.settle()

    def remove_and_write(self, node, path):
        remove(node, path)
        self.produce(self.topic, b"fourth")
        self.cluster.until(
            "the partition is copied again", lambda: b"fourth" in (stored(node, self.topic) or b"")
        )
        self.await_equal_copies(self.topic)
        self.cluster.settle()

    def test_a_removed_partition_directory_of_a_follower(self):
        self.fill()
        follower = self.cluster.followers()[0]
        self.remove_and_write(follower, directory(follower, self.topic))

    def test_a_removed_topic_directory_of_the_leader(self):
        leader = self.fill()
        self.remove_and_write(leader, directory(leader, self.topic).parent)

    def test_a_scrub_finds_the_removed_directory_of_an_idle_partition(self):
        self.fill()
        follower = self.cluster.followers()[0]
        remove(follower, directory(follower, self.topic))
        follower.request("POST", "/v1/scrub", {"topic": self.topic})
        self.expect_repair(follower)


class Jobs(ClusterJobCase):
    def test_a_standby_does_not_take_its_lost_segments_for_a_damaged_state_log(self):
        leader = self.create().start().leader()
        self.send(leader, 1, 2)
        self.expect(leader)
        self.await_standbys()
        node = self.cluster.followers()[0]
        node.terminate()
        first_segment(node, "__job_state.sums").unlink()
        node.env = {"LEAT_FAIL": "replica_reset=eio,report"}
        node.start().await_failpoint("replica_reset")
        self.until("it waits", lambda: "awaits its repair" in node.get("/v1/status").body)
        node.terminate()
        node.env = {}
        node.start()
        self.cluster.hand_over(node)
        self.expect(node)

    def test_a_new_version_that_meets_damage_is_built_on_another_node(self):
        leader = self.create().start().leader()
        self.send(leader, 1, 2)
        self.expect(leader)
        self.await_standbys()
        leader = self.cluster.settle()
        partition = next(p for p in range(2) if stored(leader, "in", p))
        good = stored(leader, "in", partition)
        flip_a_bit(first_segment(leader, "in", partition), IN_FIRST_VALUE)
        for node in self.cluster.nodes:
            Path(node.folder, "sums.lua").write_text(job_code(2, "2 * n"))
        self.command(leader, "switch", "sums", code=None)  # the leader hands over meanwhile
        self.until("version 2 has all records", lambda: self.query(leader) == [{"total": 6}])
        self.assertNotIn("inputs resume", leader.trace())
        self.until("the copy is repaired", lambda: stored(leader, "in", partition) == good)
        self.cluster.hand_over(leader)
        self.send(leader, 3)
        self.assertEqual(self.query(leader), [{"total": 12}])


class SingleServer(Case):
    def test_damage_that_a_read_finds_is_shown_and_keeps_older_backups(self):
        server = self.enterContext(Server("--topic", "t=1"))
        backups = f"{server.folder}/backups"
        with server.connect() as c:
            c.produce("t", 0, batch([(None, b"first")]))
            leat("backup", backups, "--data", server.data)
            flip_a_bit(first_segment(server, "t"), 16)  # the magic byte
            self.assertEqual(c.fetch("t", 0, 0).error, CORRUPT_MESSAGE)
            until("the problem is shown", lambda: has_problem(server))
            self.assertEqual(c.produce("t", 0, batch([(None, b"second")]))[0], 0)
            done = leat("backup", backups, "--data", server.data, "--keep", "1")
            self.assertIn("may contain a damaged partition", done.err)
            leat("backup", "verify", backups, "1")
            c.delete_topics(["t"])
            until("the problem is gone", lambda: not has_problem(server))


if __name__ == "__main__":
    main()
