#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A job reads every record that gets a lost one's offset, and `leat inputs resume` reaches the
version that has stopped."""
import json
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.operate.verify_datadir import flip
from tests.support.raw_kafka import batch
from tests.support.server import Result, Server, leat, main, until

JOB = """job "j" { version = %d }
from "t" %s :by "k" :aggregate { n = count() } :into "counts"
query "n" { sql = "select coalesce(sum(n), 0) as n from counts", one = true }
"""
SHARDED_JOB = """job "j" { version = %d }
from "t" :by "$key" :aggregate { n = count() } :into "counts"
query "n" { sql = "select coalesce(sum(n), 0) as n from counts", one = true }
"""
RECORD = batch([(None, b'{"k":"a"}')])


class Case(unittest.TestCase):
    records = (RECORD, RECORD)  # for each partition

    def setUp(self) -> None:
        self.server = self.enterContext(Server("--topic", "t=2"))
        self.data = Path(self.server.data)
        self.put(0)
        [self.topic] = [path.parent for path in self.data.glob("topics/*/partition.metadata")
                        if "name: t\n" in path.read_text()]

    def put(self, partition: int, n: int = 1) -> None:
        with self.server.connect() as c:
            for _ in range(n):
                self.assertEqual(c.produce("t", partition, self.records[partition])[0], 0)

    def save(self, version: int, options: str = "") -> str:
        return str(self.server.file("j.lua", JOB % (version, options)))

    def start_job(self, options: str = "") -> None:
        self.server.args.insert(0, self.save(1, options))
        self.server.start()

    def restart(self) -> None:
        self.server.terminate()
        self.server.start()

    def run_leat(self, *args: str, code: int = 0) -> Result:
        return leat(*args, "--data", self.server.data, code=code)

    def resume(self, *args: str) -> Result:
        return self.run_leat("inputs", "resume", "j", "t", "--reason", "a test", *args)

    def expect_count(self, n: int) -> None:
        until(f"the job counts {n}", lambda: self.server.get("/q/j/n").json == {"n": n})
        self.server.settled("j")
        self.assertEqual(self.server.get("/q/j/n").json, {"n": n})

    def expect_stop(self, words: str) -> None:
        self.assertIn(words, self.server.wait_job("j", lambda j: j["state"] == "stopped")["why"])


class ReusedOffsets(Case):
    def setUp(self) -> None:
        """Copies the directory with one record in each partition, and lets the job read three."""
        super().setUp()
        self.put(1)
        self.server.terminate()
        self.old = Path(shutil.copytree(self.data, Path(self.server.folder, "old")))
        self.start_job()
        self.put(0, 2)
        self.put(1, 2)
        self.expect_count(6)
        self.server.terminate()

    def outdate(self) -> None:
        shutil.rmtree(self.topic)
        shutil.copytree(self.old / "topics" / self.topic.name, self.topic)

    def lose_partition(self) -> None:
        shutil.rmtree(self.topic / "0")
        (self.data / "partition-ends").unlink()

    def grow_without_the_job(self, n: int, n_in_second: int = 0) -> None:
        job = self.server.args.pop(0)
        self.server.start()
        self.put(0, n)
        self.put(1, n_in_second)
        self.server.terminate()
        self.server.args.insert(0, job)
        self.server.start()

    def test_a_missing_directory_that_grows_past_the_stopped_job(self) -> None:
        self.lose_partition()
        self.server.start()
        self.expect_stop("ends before the job's position (at offset 0, and the job is at 3)")
        self.put(0, 5)
        self.restart()
        self.expect_stop("truncated before the job's position (at offset 0, and the job is at 3)")
        self.assertIn("t/0 resumes at 0, not at 3", self.resume().out)
        self.expect_count(11)

    def test_an_outdated_directory_that_grows_before_the_job_looks(self) -> None:
        self.outdate()
        (self.data / "partition-ends").write_text("damaged")
        self.grow_without_the_job(4)
        self.expect_stop("truncated before the job's position (at offset 1, and the job is at 3)")
        self.resume()
        self.expect_count(10)

    def test_a_second_loss_before_the_resumed_job_has_read_anything(self) -> None:
        self.outdate()
        (self.data / "partition-ends").unlink()
        self.server.start()
        self.expect_stop("ends before the job's position")
        self.resume()
        self.expect_count(6)
        self.server.terminate()
        self.lose_partition()
        self.grow_without_the_job(2)
        self.expect_stop("truncated before the job's position (at offset 0, and the job is at 1)")

    def test_the_job_remembers_a_loss_that_the_broker_cannot_know_of(self) -> None:
        self.outdate()
        shutil.copy(self.old / "partition-ends", self.data)
        self.server.start()
        self.expect_stop("ends before the job's position")
        self.put(0, 4)
        self.put(1, 2)
        self.restart()
        self.expect_stop("truncated before the job's position (at offset 1, and the job is at 3)")
        self.resume()
        self.expect_count(12)
        self.restart()
        self.expect_count(12)

    def copy_back(self, *names: str) -> None:
        self.outdate()
        for name in ("partition-ends", *names):
            shutil.copy(self.old / name, self.data)

    def test_an_older_copy_with_its_ends_that_grows_before_the_job_looks(self) -> None:
        self.copy_back()
        self.grow_without_the_job(4, 2)
        self.expect_stop("truncated before the job's position (at offset 1, and the job is at 3)")
        self.assertIn("job j is at offset 3 of t/0, which ends at 1", self.server.trace())
        self.resume()
        self.expect_count(12)

    def test_an_older_copy_whose_metadata_is_behind_the_epoch_of_the_job(self) -> None:
        (self.data / "partition-ends").unlink()  # the next start raises the epoch
        self.server.start()
        self.put(0)
        self.expect_count(7)
        self.server.terminate()
        self.copy_back("meta.db")
        self.grow_without_the_job(4, 2)
        self.expect_stop("truncated before the job's position (at offset 1, and the job is at 4)")
        self.resume()
        self.expect_count(13)

    def test_a_kept_version_that_is_past_the_end_of_an_older_copy(self) -> None:
        self.server.start()
        self.save(2)
        self.run_leat("switch", "j")
        self.server.terminate()
        self.copy_back()
        for path in self.data.glob("jobs/j/2.db*"):  # so only the kept version is past the end
            path.unlink()
        self.grow_without_the_job(4, 2)
        self.assertIn("version 1 of job j, which is kept, is at offset 3 of t/0",
                      self.server.trace())
        self.expect_count(8)
        self.assertIn("truncated before the job's position",
                      self.run_leat("rollback", "j", code=1).out)

    def test_a_crash_is_not_taken_for_a_loss(self) -> None:
        shutil.copy(self.old / "partition-ends", self.data)  # a crash leaves it behind too
        self.grow_without_the_job(1)
        self.expect_count(7)
        self.assertNotIn("which ends at", self.server.trace())

    def test_the_job_continues_when_the_right_directory_is_put_back(self) -> None:
        whole = shutil.copytree(self.topic, Path(self.server.folder, "whole"))
        self.outdate()
        for _ in ("read-only", "writable"):
            self.server.start()
            self.expect_stop("ends before the job's position")
            self.server.terminate()
            (self.data / "partition-ends").unlink()
        shutil.rmtree(self.topic)
        shutil.copytree(whole, self.topic)
        self.grow_without_the_job(1)
        self.expect_count(7)

    def test_a_group_beyond_the_end_is_reported(self) -> None:
        self.server.start()
        with self.server.connect() as c:
            for partition in (0, 1):
                until("a commit", lambda p=partition: c.offset_commit("g", "t", p, 3) == 0)
        self.server.terminate()
        self.lose_partition()
        self.server.start()
        [line] = [x for x in self.server.trace().splitlines() if "group g has committed" in x]
        self.run_leat(*line.split("`")[1].split()[1:], "--yes")
        with self.server.connect() as c:
            self.assertEqual(c.offset_fetch("g", "t", 0)[:2], (0, 0))


class ShardedOlderCopy(unittest.TestCase):
    def test_an_older_copy_that_grows_before_a_shard_looks(self) -> None:
        server = Server("--topic", "t=2", "--topic", "out=1", "--shards", "j=2")
        job = server.file("j.lua", 'job "j" { version = 1 }\nfrom "t" :to "out"')
        self.addCleanup(server.close)
        old = Path(server.folder, "old")

        def put(n: int) -> None:
            with server.connect() as c:
                for _ in range(n):
                    self.assertEqual(c.produce("t", 1, RECORD)[0], 0)

        server.args.insert(0, job)
        server.start()
        put(1)
        server.terminate()
        shutil.copytree(server.data, old)
        server.start()
        put(2)
        until("the shard has read them", lambda: len(server.consume("out")) == 3)
        server.terminate()
        [topic] = [path.parent for path in old.glob("topics/*/partition.metadata")
                   if "name: t\n" in path.read_text()]
        shutil.rmtree(Path(server.data, "topics", topic.name))
        shutil.copytree(topic, Path(server.data, "topics", topic.name))
        shutil.copy(old / "partition-ends", server.data)
        server.args[:] = []
        server.start()
        put(4)
        server.terminate()
        server.args[:] = [job, "--shards", "j=2"]
        server.start()
        [why] = until("a shard stops", lambda: [
            j["why"] for j in server.get("/status").json["jobs"] if j["state"] == "stopped"])
        self.assertIn("truncated before the job's position (at offset 1, and the job is at 3)", why)


class Versions(Case):
    def setUp(self) -> None:
        super().setUp()
        self.put(0, 2)
        self.server.terminate()

    def test_a_job_that_began_at_the_end_notices_a_loss(self) -> None:
        self.start_job('{ from = "latest" }')

        def has_position() -> bool:
            self.put(1)  # the job may find the end only after an earlier one
            return '"next":3' in self.run_leat("inputs", "j", "--format", "ndjson").out

        until("the job has stored its position", has_position)
        self.server.terminate()
        shutil.rmtree(self.topic / "0")
        (self.data / "partition-ends").unlink()
        job = self.server.args.pop(0)
        self.server.start()
        self.put(0, 4)
        self.server.args.insert(0, job)
        self.restart()
        self.expect_stop("truncated before the job's position (at offset 0, and the job is at 3)")

    def test_a_resume_without_effect_does_not_hold_a_switch(self) -> None:
        self.start_job()
        self.expect_count(3)
        self.assertIn("nothing to do", self.resume().out)
        self.save(2)
        self.run_leat("switch", "j")

    def stop_version_2(self) -> None:
        """Damages offset 1, which version 1 has read."""
        self.start_job()
        self.expect_count(3)
        self.server.terminate()
        [segment] = self.topic.glob("0/*.log")
        flip(segment, 2 * len(RECORD) - 3)
        self.server.start()
        self.save(2)
        done = self.run_leat("switch", "j", code=1)
        self.assertIn("`leat inputs resume j t --reason ...`", done.out + done.err)

    def held_switch(self) -> Result:
        self.server.wait_job("j", lambda job: job["rebuild"]["state"] == "held")
        return self.run_leat("switch", "j", code=4)

    def test_a_stopped_new_version_is_resumed(self) -> None:
        self.stop_version_2()
        said = self.resume().out
        self.assertIn("version 2, which is being built, continues", said)
        self.assertIn("t/0 resumes at 2, not at 1", said)
        self.assertIn("missing from table counts", self.held_switch().out)
        self.run_leat("switch", "j", "--accept")
        self.expect_count(2)

    def test_an_offset_for_the_new_version_does_not_move_the_running_one(self) -> None:
        self.stop_version_2()
        self.assertEqual(json.loads(self.resume("--from", "2", "--json").out)["version"], 2)
        self.held_switch()
        self.expect_count(3)
        self.server.terminate()
        self.assertIn("this applies to version 1", self.resume().err)


class Shards(Case):
    records = (batch([(b"a", b'{"k":"a"}')]), batch([(b"d", b'{"k":"a"}')]))

    def setUp(self) -> None:
        """Damages offset 1 of shard 0 after version 1 has read it. Shard 1 has four records."""
        super().setUp()
        self.put(0, 2)
        self.put(1, 4)
        self.server.terminate()
        self.server.args[:0] = [self.save(1), "--shards", "j=2"]
        self.server.start()
        self.expect_counts(3, 4)
        self.server.terminate()
        flip(next(self.topic.glob("0/*.log")), 2 * len(self.records[0]) - 3)
        self.server.start()

    def save(self, version: int, options: str = "") -> str:
        return str(self.server.file("j.lua", SHARDED_JOB % version))

    def await_builds(self, *states: str) -> None:
        until(f"the builds are {states}", lambda: states == tuple(
            self.server.get(f"/v1/jobs/j/versions?shard={shard}").json.get("rebuild", {})
            .get("state") for shard in (0, 1)))

    def expect_counts(self, *counts: int) -> None:
        until(f"the shards count {counts}", lambda: counts == tuple(
            self.server.get(f"/q/j/n?shard={shard}").json.get("n") for shard in (0, 1)))

    def expect_only_the_stopped_version_moves(self) -> None:
        first, second = map(json.loads, self.resume("--from", "2", "--json").out.splitlines())
        self.assertEqual((first["version"], first["resume"], second["resume"]), (2, ["t"], []))
        self.expect_counts(3, 4)

    def expect_refusal(self, why: str) -> None:
        self.assertIn(why, self.run_leat("inputs", "resume", "j", "t", "--reason", "a test",
                                         "--from", "2", code=1).err)

    def test_an_offset_does_not_move_a_shard_that_has_switched(self) -> None:
        self.server.terminate()
        self.server.env["LEAT_FAIL"] = "shards_do_not_vote"
        self.server.start()
        self.save(2)
        self.run_leat("switch", "j", code=1)
        self.await_builds("stopped", "switched")
        self.expect_only_the_stopped_version_moves()

    def test_nor_one_that_waits_for_the_stopped_shard(self) -> None:
        self.save(2)
        self.assertIn("shard 0 has stopped its build", self.run_leat("switch", "j", code=1).out)
        self.await_builds("stopped", "building")
        self.expect_only_the_stopped_version_moves()

    def test_an_offset_moves_a_running_version_only_in_a_named_shard(self) -> None:
        self.save(2)
        self.run_leat("switch", "j", "--hold", code=None)
        self.await_builds("stopped", "held")
        self.expect_only_the_stopped_version_moves()
        self.await_builds("held", "held")
        self.expect_refusal("no shard has stopped")
        self.server.terminate()
        self.expect_refusal("only its server knows")
        self.resume("--from", "2", "--shard", "1")
        self.server.start()
        self.expect_counts(3, 6)


if __name__ == "__main__":
    main()
