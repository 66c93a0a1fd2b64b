#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A node whose disk has lost records cannot take them from the others, even if it is elected."""
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.records import Case, directory, stored
from tests.support.cluster import DEFAULT_TIMEOUTS, DETECTING, Cluster
from tests.support.server import leat, main


class LostRecords(Case):
    def begin(self, *args, **env):
        self.cluster = self.enterContext(Cluster(*args, env=env))
        self.topic = self.create()
        self.acknowledged = {}
        self.send(b"first")

    def send(self, value):
        self.acknowledged[self.produce(self.topic, value)] = value
        self.await_equal_copies(self.topic)

    def kill_all(self):
        """Pauses the nodes first, so that none sees another leave the in-sync set."""
        self.cluster.settle()
        for node in self.cluster.awake():
            node.pause()
        for node in self.cluster.nodes:
            node.kill()

    def elect(self, favourite):
        for node in self.cluster.nodes:
            node.args = ["--node-timeout", "1s" if node is favourite else "30s"]
        self.cluster.start()

    def expect_all(self):
        found = self.values(self.topic)  # a repeated request may have added a duplicate
        self.assertEqual({offset: found.get(offset) for offset in self.acknowledged},
                         self.acknowledged)
        self.await_equal_copies(self.topic)

    def lose_the_directory(self, **env):
        self.begin(**env)
        self.kill_all()
        victim = self.cluster.nodes[2]
        shutil.rmtree(directory(victim, self.topic))
        self.elect(victim)

    def test_a_missing_directory(self):
        self.lose_the_directory()
        self.expect_all()

    def test_control_a_trusted_election_truncates_the_others_which_keep_the_batches(self):
        self.lose_the_directory(LEAT_FAIL="trust_elected")
        self.cluster.until("the records are gone", lambda: all(
            stored(node, self.topic) == b"" for node in self.cluster.nodes))
        for node in self.cluster.nodes[:2]:
            [kept] = directory(node, self.topic).glob("*.truncated")
            self.assertIn(b"first", kept.read_bytes())

    def test_an_outdated_directory(self):
        self.begin()
        victim = self.cluster.nodes[2]
        victim.pause()
        shutil.copytree(directory(victim, self.topic), f"{victim.folder}/old")
        victim.resume()
        self.send(b"second")
        self.kill_all()
        shutil.rmtree(directory(victim, self.topic))
        shutil.copytree(f"{victim.folder}/old", directory(victim, self.topic))
        self.elect(victim)
        self.expect_all()

    def raise_the_first_epoch(self, by):
        """Changes a batch's leader epoch, which its checksum does not cover."""
        self.kill_all()
        victim = self.cluster.nodes[2]
        with open(next(directory(victim, self.topic).glob("*.log")), "r+b") as segment:
            epoch = int.from_bytes(segment.read(16)[12:])
            segment.seek(12)
            segment.write((epoch + by).to_bytes(4))
        # Below a checkpoint, which may have been stored, the epochs would come from this file.
        (directory(victim, self.topic) / "leader-epoch-checkpoint").unlink(missing_ok=True)
        return victim

    def expect_repair(self, victim):
        self.elect(victim)
        self.expect_all()
        self.send(b"last")

    def test_a_leader_epoch_from_the_future(self):
        self.begin()
        self.expect_repair(self.raise_the_first_epoch(1 << 24))

    def test_leader_epochs_that_decrease(self):
        self.begin()
        self.send(b"second")
        self.cluster.kill(self.cluster.leader())  # so that the raised epoch is one of the past
        self.cluster.start()
        self.expect_repair(self.raise_the_first_epoch(1))

    def test_a_damaged_metadata_database_gets_the_advice_for_a_node(self):
        self.begin(*DETECTING)
        victim = self.stop_a_follower()
        meta = Path(victim.data, "meta.db")
        for suffix in ("-wal", "-shm"):
            Path(f"{meta}{suffix}").unlink(missing_ok=True)
        for size in (4096, 0):
            meta.write_bytes(meta.read_bytes()[:size])
            said = victim.refused().splitlines()[-1]
            self.assertIn("empty its data directory", said)
            self.assertNotIn("backup", said)
        victim.erase()
        victim.process = None
        self.cluster.start()
        self.expect_all()

    def leave_one_member(self):
        """Starts a member beside a node that is not in sync, and returns the other member."""
        self.begin()
        outsider = self.stop_a_follower()
        self.send(b"second")
        member, missing = self.cluster.awake()
        number = missing.number
        self.kill_all()
        for node in (member, outsider):
            node.timeouts = DEFAULT_TIMEOUTS  # the problem is reported after four timeouts
            node.start()
        self.cluster.until("the member says why it waits", lambda: any(
            p["code"] == "no-leader" and f"those of node {number}" in p["sentence"]
            for p in member.get("/v1/status").json["problems"]))
        self.assertFalse(member.is_serving())
        return missing

    def test_a_restarted_member_waits_for_another_member(self):
        self.leave_one_member()
        self.cluster.start()
        self.expect_all()

    def test_an_emptied_member_ends_the_wait(self):
        self.leave_one_member().erase()
        self.cluster.start()
        self.expect_all()

    def recover_a_follower(self, **env):
        self.begin(*DETECTING, **env)
        cluster_id = self.cluster.leader().view().cluster_id
        follower = self.stop_a_follower()
        self.send(b"second")
        leat("nodes", "recover", f"--confirm={cluster_id}", "--data", follower.data)
        return follower

    def recover_below_the_start(self, switch):
        """Returns the values that remain of three new ones."""
        self.begin()
        survivor = self.cluster.followers()[0]
        cluster_id = survivor.view().cluster_id
        survivor.pause()
        shutil.copytree(directory(survivor, self.topic), f"{survivor.folder}/old")
        survivor.resume()
        end = self.produce(self.topic, b"second", b"third") + 2
        self.on_leader("they are deleted", lambda c: c.delete_records(self.topic, 0, end) == 0)
        later = self.create()
        self.produce(later, b"later")
        self.cluster.until("the survivor knows the start", lambda: stored(survivor, later))
        self.kill_all()
        shutil.rmtree(directory(survivor, self.topic))
        shutil.copytree(f"{survivor.folder}/old", directory(survivor, self.topic))
        leat("nodes", "recover", f"--confirm={cluster_id}", "--data", survivor.data,
             env={"LEAT_FAIL": switch})
        survivor.start()
        for value in (b"a", b"b", b"c"):
            self.produce(self.topic, value)
        _, _, start = self.on_leader("the start", lambda c: c.list_offsets(self.topic, 0, -2))
        return set(self.values(self.topic, start).values())

    def test_an_earlier_deletion_spares_the_records_after_a_recovery(self):
        self.assertEqual(self.recover_below_the_start(""), {b"a", b"b", b"c"})

    def test_control_a_kept_start_deletes_new_records(self):
        self.assertNotIn(b"a", self.recover_below_the_start("recovery_keeps_starts"))

    def test_a_recovered_node_does_not_start_beside_a_majority(self):
        follower = self.recover_a_follower()
        self.assertIn("still have a leader", follower.refused())
        follower.erase()
        follower.process = None
        self.cluster.start()
        self.expect_all()

    def test_control_a_recovered_node_expels_a_majority(self):
        follower = self.recover_a_follower(LEAT_FAIL="recovery_expels_majority")
        others = self.cluster.awake()
        follower.launch()
        self.assertEqual([node.process.wait(60) for node in others], [1, 1])


if __name__ == "__main__":
    main()
