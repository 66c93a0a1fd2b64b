#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests jobs with shards in one server: partitions, the key check, restarts, reloads and versions.

tests/e2e/external/sharded_jobs.py runs the class `OnAnyBackend` against an external cluster.
"""
import json
import signal
import sqlite3
import sys
import unittest
import zlib
from collections import Counter
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

JOB = """job "sums" { version = %d, errors = { dead = "dead" }, %s }
local names = table "names" [[ id text primary key, name text ]]
from "names" { changelog = true } :into(names)
local s = from "in" { key = "k", %s }
s :by "k" :aggregate({ total = sum "%s" }, { ttl = "1d" }) :into "totals"
s :select { "k", "n", half = "n // 2" } :to "out"
"""
KEYS = [f"key{i}" for i in range(12)]


def job(version=1, value="n", settings="", source=""):
    return JOB % (version, settings, source, value)


def records(first, count):
    return [{"k": KEYS[n % len(KEYS)], "n": n} for n in range(first, first + count)]


def totals(sent, factor=1):
    sums = Counter()
    for r in sent:
        sums[r["k"]] += r["n"] * factor
    return dict(sums)


class Fixture(unittest.TestCase):
    """A server with three shards of the job `sums`."""

    def backend(self):
        """Returns the server's options for its topics."""
        return []

    def serve(self, text=None, partitions=6, env=None):
        self.server = server = Server(*self.backend(), "--topic", f"in={partitions}", "--topic",
                                      "names=2", "--topic", "out=2", "--shards", "sums=3",
                                      env=env)
        self.addCleanup(server.close)
        server.args.insert(0, self.save(text or job()))
        return server.start()

    def save(self, text):
        return self.server.file("job.lua", text)

    def shards(self):
        return self.server.get("/status").json["jobs"]

    def wait(self, condition, how=all):
        until(lambda: f"{self.shards()}\n{self.server.trace()}",
              lambda: how(map(condition, self.shards())))
        return self.shards()

    def rows(self, sql, version=1):
        """Returns each shard's result of a statement."""
        found = []
        for shard in range(3):
            path = Path(self.server.data, f"jobs/sums/{shard}of3/{version}.db")
            with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
                found.append(db.execute(sql).fetchall())
        return found

    def wait_for_totals(self, expected, version=1):
        def found():
            return sorted(row for rows in self.rows("select k, total from totals", version)
                          for row in rows)
        until(lambda: f"{found()}\n{self.server.trace()}",
              lambda: found() == sorted(expected.items()))

    def wait_for_outputs(self, sent):
        until(self.server.trace, lambda: len(self.server.consume("out")) >= len(sent))
        published = self.server.consume("out")
        for key in KEYS:
            self.assertEqual([r["n"] for r in published if r["k"] == key],
                             [r["n"] for r in sent if r["k"] == key])

    def send(self, sent):
        self.server.produce("in", *sent, key="k")
        return sent

    def send_with_crc32(self, sent):
        """Partitions the records as librdkafka does by default."""
        with self.server.connect() as c:
            for r in sent:
                key = r["k"].encode()
                c.produce("in", zlib.crc32(key) % 6, batch([(key, json.dumps(r).encode())]))
        return sent

    def command(self, *args, **more):
        return leat(*args, "--data", self.server.data, **more)


class OnAnyBackend(Fixture):
    def test_each_record_counts_and_is_published_once_across_a_crash(self):
        server = self.serve()
        server.produce("names", {"id": "a", "name": "A"}, {"id": "d", "name": "D"}, key="id")
        sent = self.send(records(0, 300))
        server.kill()
        server.start()
        sent += self.send(records(300, 300))
        self.wait_for_totals(totals(sent))
        self.wait_for_outputs(sent)
        self.wait(lambda j: j["lag"] == 0)
        self.assertEqual(self.rows("select partition from _leat_offsets where topic = 'in'"),
                         [[(0,), (3,)], [(1,), (4,)], [(2,), (5,)]])
        self.assertEqual(self.rows("select id from names order by id"), [[("a",), ("d",)]] * 3)
        ids = self.rows("select value from _leat_meta where name = 'producer_id'")
        self.assertEqual(len({str(x) for x in ids}), 3)

        self.send([{"k": key, "n": "no number"} for key in KEYS])
        until(server.trace, lambda: len(server.consume("dead")) == len(KEYS))
        self.wait(lambda j: 0 < j["parked"] < len(KEYS))

    def test_unchanged_shards_need_no_approval_and_an_empty_one_can_be_held(self):
        self.serve()
        sent = self.send(records(0, 1))
        self.wait_for_outputs(sent)
        self.save(job(2))
        self.assertEqual(self.command("switch", "sums", code=4).out.count("[switch-not-compared]"),
                         3)
        self.save(job(2).replace("version = 2", "version = 2, edition = 4"))
        held = self.command("switch", "sums", "--hold", code=4).out
        self.assertEqual(held.count("held on request"), 3)
        self.assertEqual(self.command("switch", "sums").out.count("has taken over"), 3)
        sent += self.send(records(1, 60))
        self.wait_for_outputs(sent)

    def test_all_shards_switch_and_roll_back(self):
        self.serve()
        sent = self.send(records(0, 60))
        self.wait_for_outputs(sent)
        self.save(job(2, "2 * n", source='disorder = "1s"'))
        held = self.command("switch", "sums", code=4).out
        self.assertEqual(held.count("the outputs of a job with shards are not compared"), 3)
        self.assertIn("sums/2of3: version 2 is ready", held)
        self.assertEqual(self.command("switch", "sums", "--accept").out.count("has taken over"), 3)
        sent += self.send(records(60, 60))
        self.wait_for_totals(totals(sent, 2), version=2)
        self.command("rollback", "sums", "--accept")
        self.wait(lambda j: j["version"] == 1)
        sent += self.send(records(120, 60))
        self.wait_for_totals(totals(sent))
        self.wait_for_outputs(sent)


class KeyCheck(Fixture):
    def test_a_record_in_the_wrong_shard_stops_it(self):
        self.serve()
        sent = self.send_with_crc32(records(0, 12))
        stopped = self.wait(lambda j: j["state"] == "stopped", any)
        why = next(j["why"] for j in stopped if j["state"] == "stopped")
        self.assertRegex(why, r'input in/\d at offset \d: the key "key\d+" is in shard \d of 3, '
                              r"but the job expects murmur2: murmur2 .* gives shard \d and CRC32 .*"
                              r'set partitioner = "crc32"')
        self.save(job(2, settings='partitioner = "crc32"'))
        self.command("switch", "sums", "--accept")
        self.wait_for_totals(totals(sent), version=2)
        self.wait_for_outputs(sent)

    def test_without_the_check_a_key_would_be_counted_in_two_shards(self):
        self.serve()
        self.server.terminate()
        self.server.env = {"LEAT_FAIL": "no_partitioner_check"}
        self.server.start()
        self.send(records(0, 12))
        self.send_with_crc32(records(12, 12))
        until(self.server.trace, lambda: sum(j["records_in"] for j in self.shards()) == 24)
        self.assertGreater(sum(map(len, self.rows("select k from totals"))), len(KEYS))

    def test_bad_keys_can_be_parked_instead(self):
        self.serve()
        self.server.produce("in", {"k": "key0", "n": 1})
        stopped = self.wait(lambda j: j["state"] == "stopped", any)
        self.assertIn("the record's key is missing", "".join(j["why"] for j in stopped))
        self.save(job(source='on_bad_key = "park"'))
        self.command("reload", "sums")
        self.wait_for_totals(totals(self.send(records(0, 12))))
        self.assertEqual(sum(self.rows("select class from _leat_parked"), []), [("key",)])


class Partitions(Fixture):
    def add_partitions(self, count):
        self.server.leat("topics", "set", "in", "--partitions", count, "--yes")

    def test_the_shards_must_divide_the_partitions(self):
        self.serve(partitions=4)
        self.wait(lambda j: "has 4 partitions, which is not a multiple of the job's 3" in j["why"])
        self.add_partitions(6)
        self.server.process.send_signal(signal.SIGHUP)
        self.wait_for_totals(totals(self.send(records(0, 24))))

    def test_added_partitions_are_read_if_the_shards_divide_them(self):
        self.serve('job "sums" {} from "in" :to "out"', partitions=3)
        self.add_partitions(6)
        self.wait_for_outputs(self.send(records(0, 24)))
        self.add_partitions(7)
        self.send(records(0, 24))
        self.wait(lambda j: "has 7 partitions" in j["why"])

    def test_leat_run_creates_topics_that_the_shards_divide(self):
        self.server = server = Server("--shards", "sums=3", command="run")
        self.addCleanup(server.close)
        server.args.insert(0, self.save(job()))
        server.start()
        server.produce("names", {"id": "a"}, key="id")
        self.wait_for_totals(totals(self.send(records(0, 24))))


class Deploying(Fixture):
    def test_the_number_of_shards_cannot_change(self):
        server = self.serve()
        self.wait_for_totals(totals(self.send(records(0, 12))))
        for setting in ("sums=6", "sums=1"):
            server.terminate()
            server.args[-1] = setting
            server.start()
            only, = self.shards()
            self.assertIn("job sums was first started with 3 shards", only["why"])
            self.assertIn("a new name", only["why"])
        self.assertEqual(len(list(Path(server.data, "jobs/sums").iterdir())), 3)
        server.terminate()
        server.args[-1] = "summs=3"
        self.assertIn("no job file declares (did you mean 'sums'?)",
                      leat(*server.command()[1:], code=2).err)

    def test_a_reload_changes_all_shards_or_none(self):
        self.serve(job() + "syntax error")
        self.assertEqual(len(self.shards()), 1)
        self.save(job())
        self.server.process.send_signal(signal.SIGHUP)
        until(self.server.trace, lambda: len(self.shards()) == 3)
        self.wait(lambda j: j["state"] == "running")
        sent = self.send(records(1, 1))  # two shards have read nothing, and would accept any change
        self.wait_for_totals(totals(sent))
        self.save(job(value="2 * n"))
        self.command("reload", "sums", code=1)
        self.wait_for_totals(totals(sent + self.send(records(2, 24))))
        self.save(job().replace('"sums"', '"other"'))
        self.assertIn("job other has no shard", self.command("reload", "sums", code=1).err)
        self.save(job() + 'query "all" { sql = "select * from names" }')
        self.command("reload", "sums")
        self.assertEqual([j["queries"] for j in self.shards()], [["/q/sums/all"]] * 3)

    def test_a_rollback_after_a_partial_switch_ends_at_one_version(self):
        server = self.serve(env={"LEAT_FAIL": "shards_do_not_vote"})
        self.wait_for_totals(totals(self.send(records(0, 12))))
        self.save(job(2))
        self.command("switch", "sums", "--accept")
        self.save(job(3, source='disorder = "1s"'))
        self.command("switch", "sums", code=4)
        server.request("POST", "/v1/jobs/sums/switch?shard=1", {"accept": True})
        until(server.trace, lambda: [j["version"] for j in self.shards()] == [2, 3, 2])
        self.command("rollback", "sums", "--accept")
        self.assertEqual([j["version"] for j in self.shards()], [2, 2, 2])

    def test_compaction_waits_for_a_shard_that_has_stopped(self):
        server = self.serve()
        self.wait_for_totals(totals(self.send(records(0, 12))))
        server.produce("in", {"k": "key0", "n": 1})
        self.wait(lambda j: j["state"] == "stopped", any)
        server.leat("topics", "set", "in", "cleanup.policy=compact", "segment.ms=1",
                    "min.cleanable.dirty.ratio=0", "--yes")
        def waits():
            self.send(records(0, 12))
            return "job sums/" in str(server.get("/status").json)
        until(lambda: server.get("/status").body, waits)


if __name__ == "__main__":
    main()
