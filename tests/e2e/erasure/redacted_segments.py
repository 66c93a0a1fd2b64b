#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Redactions hold against stale and damaged files, and nothing takes them for damage."""
import json
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.records import directory, flip_a_bit, stored
from tests.support.cluster import DETECTING, Cluster, Node
from tests.support.erasure import copy_of, forget, job_code, marker, places, purge, register
from tests.support.server import Server, free_port, leat, main, until

EVENTS, COMMANDS, FIRST = "people.events", "people.commands", f"{0:020}.log"
LEADER_EPOCH_POSITION = 12  # in a batch
JOBS = {"people.lua": job_code()}
SCRUB = "return { broker = { ['log.scrub.interval.ms'] = 200 } }"


def in_topics(node, who="ann"):
    return {p for p in places(node.data, marker(who)) if p.startswith(("topic", "set aside"))}


def emails(node):
    return {e["id"]: e["data"]["email"] for e in node.consume(EVENTS) if e["type"] == "Registered"}


def email(who):
    return f"{marker(who)}@example.org"


def fill(node):
    register(node, "ann")
    register(node, "bob")
    forget(node, "ann")


def save(node, topic=EVENTS):
    node.pause()
    shutil.copytree(directory(node, topic), Path(node.folder, topic))
    node.resume()


def put_back(node, topic=EVENTS):
    shutil.rmtree(directory(node, topic))
    shutil.copytree(Path(node.folder, topic), directory(node, topic))


def put_back_segment(node):
    shutil.copy(Path(node.folder, EVENTS, FIRST), directory(node, EVENTS))


def raise_epoch(segment):
    flip_a_bit(segment, LEADER_EPOCH_POSITION)


def clear_epoch(segment):
    with open(segment, "r+b") as file:
        file.seek(LEADER_EPOCH_POSITION)
        assert file.read(4) != bytes(4)
        file.seek(LEADER_EPOCH_POSITION)
        file.write(bytes(4))


def restart(node, switches=""):
    node.kill()
    node.env["LEAT_FAIL"] = switches
    node.start()


class Single(unittest.TestCase):
    def begin(self, switches=""):
        return self.enterContext(Node(jobs=JOBS, env={"LEAT_FAIL": switches}))

    def test_a_command_with_a_raised_epoch(self):
        s = self.begin()
        fill(s)
        register(s, "cy")  # this command stays, and so does the segment
        raise_epoch(directory(s, COMMANDS) / FIRST)
        s.request("POST", "/v1/jobs/people/purge", {"key": "k", "commands_end": 0})
        leat("purge", "people", "--status", "--follow", "--data", s.data)
        self.assertEqual(in_topics(s), set())

    def test_a_stale_segment(self):
        s = self.begin()
        fill(s)
        save(s)
        self.assertEqual(in_topics(s), {f"topic {EVENTS}", f"topic {COMMANDS}"})
        purge(s)
        self.assertEqual(in_topics(s), set())
        s.terminate()
        put_back_segment(s)
        restart(s, "redaction_forgotten")  # the negative control
        self.assertEqual(emails(s)["ann"], email("ann"))
        restart(s)
        self.assertEqual(emails(s), {"ann": None, "bob": email("bob")})
        until("the segment is rewritten", lambda: not in_topics(s))
        leat("verify", s.data)

    def test_reads_are_redacted_before_the_files(self):
        s = self.begin("purge_awaits_no_segments")
        fill(s)
        purge(s)
        self.assertIn(f"topic {EVENTS}", in_topics(s))
        self.assertEqual(emails(s), {"ann": None, "bob": email("bob")})
        leat("replay", "people", "--data", s.data)  # it reads the files by itself

    def test_a_full_disk_is_reported_and_the_next_purge_completes(self):
        s = self.begin("clean_written=enospc")
        fill(s)
        [note] = [n for n in purge(s, code=4)["not_reached"] if n["name"] == EVENTS]
        self.assertIn("cannot redact", note["advice"])
        restart(s)
        purge(s)
        self.assertEqual(in_topics(s), set())

    def test_imported_events_that_were_deleted(self):
        s = self.enterContext(Server("--topic", f"{EVENTS}=1"))
        for _ in range(2):
            s.produce(EVENTS, {"entity": "person", "id": "ann", "version": 1, "type": "Registered",
                               "data": {"email": email("ann")}}, key="id")
        with s.connect() as c:
            self.assertEqual(c.delete_records(EVENTS, 0, 1), 0)
        s.terminate()
        s.args.append(s.file("people.lua", job_code()))
        s.start()
        forget(s, "ann")
        purge(s)
        self.assertEqual(in_topics(s), set())
        self.assertEqual(emails(s), {"ann": None})
        leat("verify", s.data)

    def test_reused_offsets_are_spared(self):
        s = self.begin()
        fill(s)
        purge(s)
        s.terminate()
        for lost in (directory(s, EVENTS), directory(s, COMMANDS), Path(s.data, "jobs")):
            shutil.rmtree(lost)
        Path(s.data, "partition-ends").unlink()
        s.start()
        s.wait_job("people", lambda job: job["state"] == "stopped")
        leat("outbox", "accept", "people", "--reason", "a test", "--data", s.data)
        s.wait_job("people", lambda job: job["state"] == "running")
        register(s, "eve")
        self.assertEqual(emails(s), {"eve": email("eve")})
        self.assertEqual(len(s.consume(COMMANDS)), 1)

    def test_backups_and_a_restored_or_lost_job(self):
        s = self.begin()
        backups, copy = f"{s.folder}/backups", f"{s.folder}/copy"
        register(s, "eve")
        leat("backup", backups, "--data", s.data)
        fill(s)
        leat("backup", backups, "--data", s.data)
        purge(s)
        leat("backup", backups, "--data", s.data)
        leat("restore", backups, "--data", copy)
        self.assertEqual(places(f"{copy}/topics", marker("ann")), set())
        s.terminate()
        leat("restore", backups, "1", "--job", "people", "--accept", "--reason", "a test",
             "--data", s.data)
        s.start()
        register(s, "joe")
        s.settled("people")
        leat("replay", "people", "--data", s.data)
        s.terminate()
        shutil.rmtree(Path(s.data, "jobs"))
        s.start()
        register(s, "kim")
        self.assertEqual(len(s.consume(EVENTS)), 6)

    def test_old_redactions_make_room(self):
        s = self.begin("few_redactions")
        for who in ("ann", "bob"):  # only one of them fits
            register(s, who)
            forget(s, who)
        purge(s)
        self.assertEqual(in_topics(s) | in_topics(s, "bob"), set())
        s.terminate()
        with copy_of(Path(s.data, "meta.db")) as db:
            names = db.execute("select name from settings where kind = 103").fetchall()
        self.assertEqual(len(names), 2, names)  # one range, and one list

    def test_a_purged_server_cannot_hold_the_level_of_a_new_cluster(self):
        s = self.begin()
        fill(s)
        purge(s)
        s.terminate()
        s.peers = [s.peer, *(f"127.0.0.1:{free_port()}" for _ in range(2))]
        s.args.append("--hold-level")
        self.assertIn("has been purged", s.refused())

    def test_discarded_records_stay_if_they_are_later_than_the_purge(self):
        s = self.begin()
        fill(s)
        save(s)
        purge(s)
        register(s, "eve")
        until("it is published", lambda: "eve" in emails(s))
        s.terminate()
        log = directory(s, EVENTS)
        aside = Path(s.data, "damaged", f"{log.parent.name}-0-1")
        aside.mkdir(parents=True)
        copies = [[Path(shutil.copy(file, to)) for to in (aside, log / f"{i:020}.truncated")]
                  for i, file in enumerate([Path(s.folder, EVENTS, FIRST), max(log.glob("*.log"))])]
        s.start()
        until("both are swept", lambda: s.trace().count("deleted 1 of the 2 files") == 2)
        self.assertEqual([c.exists() for both in copies for c in both], [False, False, True, True])
        forget(s, "eve")
        purge(s)
        self.assertEqual(in_topics(s, "eve"), set())

    def test_the_preview_names_a_lagging_reader(self):
        s = self.begin()
        fill(s)
        with s.connect() as c:
            until("it commits", lambda: c.offset_commit("audit", COMMANDS, 0, 1) == 0)
        report = json.loads(leat("purge", "people", "--dry-run", "--json", "--data", s.data).out)
        self.assertEqual([(n["name"], n["count"]) for n in report["removed"]
                          if n["kind"] == "unread_commands"], [("group audit", 2)])
        self.assertEqual(len(s.consume(COMMANDS)), 3)


class Repair(unittest.TestCase):
    def fill(self, cluster):
        cluster.leader().wait_job("people", lambda job: job["state"] == "running")
        cluster.until("it has created its topic",
                      lambda: cluster.leader().get(f"/v1/topics/{COMMANDS}").status == 200)
        fill(cluster.leader())

    def await_clean(self, cluster):
        cluster.start()
        cluster.until("the copies are equal", lambda: len(
            {stored(n, EVENTS) for n in cluster.nodes}) == 1)
        cluster.until("they are clean", lambda: not any(map(in_topics, cluster.nodes)))

    def purge_with_a_damaged_epoch(self, choose, damage=raise_epoch):
        """No checksum covers a batch's leader epoch, and the scrubber is not due for a day."""
        cluster = self.enterContext(Cluster(jobs=JOBS))
        self.fill(cluster)
        victim = choose(cluster)
        cluster.until("it has all events", lambda: b"Forgotten" in stored(victim, EVENTS))
        damage(directory(victim, EVENTS) / FIRST)
        report = purge(cluster.followers()[1], code=None)
        if not {"node", "topic"} & {n["kind"] for n in report["not_reached"]}:
            self.assertEqual([in_topics(n) for n in cluster.nodes], [set()] * 3)
        self.await_clean(cluster)

    def test_a_damaged_epoch_on_a_follower(self):
        self.purge_with_a_damaged_epoch(lambda cluster: cluster.followers()[0])

    def test_a_damaged_epoch_on_the_leader(self):
        self.purge_with_a_damaged_epoch(Cluster.leader)

    def test_an_earlier_epoch_on_a_follower(self):
        self.purge_with_a_damaged_epoch(lambda cluster: cluster.followers()[0], clear_epoch)

    def test_an_earlier_epoch_on_the_leader(self):
        self.purge_with_a_damaged_epoch(Cluster.leader, clear_epoch)

    def test_three_nodes(self):
        cluster = self.enterContext(Cluster(*DETECTING, jobs=JOBS, settings=SCRUB))
        self.fill(cluster)
        victim = cluster.followers()[0]
        cluster.until("it has all events", lambda: b"Forgotten" in stored(victim, EVENTS))
        save(victim)
        save(victim, COMMANDS)
        victim.terminate()
        report = purge(cluster.leader(), code=4)
        self.assertIn("node", [n["kind"] for n in report["not_reached"]])
        self.assertEqual([n for n in cluster.nodes if in_topics(n)], [victim])
        self.await_clean(cluster)
        for node in cluster.nodes:
            goal = node.metric("leat_scrub_passes_total") + 2
            until("a scrub", lambda n=node, g=goal: n.metric("leat_scrub_passes_total") >= g)
            self.assertEqual(node.metric("leat_scrub_damaged_files"), 0)
            self.assertNotIn(f"{EVENTS}/0 is copied again", node.trace())
            leat("verify", node.data)
        register(cluster.leader(), "eve")

        # A stale segment on the leader. The negative control comes first.
        victim.terminate()
        put_back_segment(victim)
        for switches, expected in (("redaction_forgotten", email("ann")), ("", None)):
            restart(victim, switches)
            cluster.hand_over(victim)
            self.assertEqual(emails(victim),
                             {"ann": expected, "bob": email("bob"), "eve": email("eve")})
            victim.terminate()
        self.await_clean(cluster)

        def flip(node):
            flip_a_bit(directory(node, EVENTS) / FIRST, 70)

        for faults in ([put_back_segment, flip], [flip],
                       [put_back, lambda node: put_back(node, COMMANDS)], [Node.erase]):
            victim.terminate()
            for fault in faults:
                fault(victim)
            self.await_clean(cluster)


if __name__ == "__main__":
    main()
