#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests log compaction in a running server, with clients, jobs and kills."""
import json
import sys
import unittest
from pathlib import Path

from confluent_kafka import Producer

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch, parse_batches
from tests.support.server import Server, leat, main, until

SETTINGS = """return {
    broker = { ["log.cleaner.backoff.ms"] = 20, ["log.retention.check.interval.ms"] = 20 },
    topics = { events = {}, rows = {} },
}"""
WRITER = """job "writer" { version = 1 }
local t = table "t" [[ id integer primary key, n integer ]]
from "events" { changelog = true } :into(t)
t:changes() :to "rows"
"""
READER = """job "reader" { version = 1 }
local t = table "t" [[ id integer primary key, n integer ]]
from "rows" { changelog = true } :into(t)
"""
# Settings that roll the active segment and wait for no reader, so the whole topic is compacted.
AT_ONCE = ("max.compaction.lag.ms=1", "delete.retention.ms=0")


class Compaction(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server(settings=SETTINGS)
        self.addCleanup(self.server.close)

    def restart(self, *jobs: str) -> None:
        self.server.terminate()
        self.server.args[1:] = [self.server.file(f"{i}.lua", job) for i, job in enumerate(jobs)]
        self.server.start()

    def compact(self, *settings: str) -> None:
        self.server.leat("topics", "set", "rows", "--compact",
                         *(word for setting in settings for word in ("--config", setting)))

    def send(self, topic: str, *rows: tuple[int | None, int | None]) -> None:
        """Sends one batch of (id, n) pairs. If n is None, the record is a tombstone."""
        pairs = [(None if key is None else b"%d" % key, None if n is None else b'{"n":%d}' % n)
                 for key, n in rows]
        with self.server.connect(timeout=60) as c:
            self.assertEqual(c.produce(topic, 0, batch(pairs))[0], 0)

    def offsets(self, *args: str) -> list[int]:
        return [record["offset"] for record in self.server.consume("rows", "--json", *args)]

    def wait_offsets(self, expected: list[int]) -> None:
        until(lambda: f"{self.offsets()}\n{self.server.trace()}",
              lambda: self.offsets() == expected)

    def wait_note(self, text: str) -> None:
        until(lambda: self.server.get("/status").body,
              lambda: text in self.server.get("/status").json["compaction"]["notes"])

    def wait_metric(self, line: str) -> None:
        until(line, lambda: f"\nleat_compaction_{line}\n" in self.server.get("/metrics").body)

    def table(self, job: str, records_in: int) -> object:
        self.server.wait_job(job, lambda status: status["records_in"] == records_in)
        return json.loads(self.server.leat("query", job, "select * from t", "--json").out)

    def test_a_client_reads_what_is_left_of_each_codec(self) -> None:
        self.restart()
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            producer = Producer({"bootstrap.servers": self.server.address, "log_level": 0,
                                 "compression.type": codec, "linger.ms": 50})
            producer.list_topics("rows")
            for key in ("shared", codec, codec):
                producer.produce("rows", json.dumps(codec * 100), key)
            producer.produce("rows", None, "shared")
            self.assertEqual(producer.flush(60), 0)
        self.compact(*AT_ONCE)
        self.wait_offsets([2, 6, 10, 14, 18])
        self.assertEqual(self.server.consume("rows", "--from", "11"), ["lz4" * 100, "zstd" * 100])
        self.assertEqual(self.offsets("--from", "19"), [])

    def fetched(self, offset: int, **how: int) -> list[tuple[int, int]]:
        """Returns the base offset and record count of each batch in one fetch response."""
        with self.server.connect(timeout=60) as c:
            data = c.fetch("rows", 0, offset, **how).data
        return [(b.base_offset, len(b.records)) for b in parse_batches(data)]

    def test_an_empty_batch_is_sent_only_at_the_end_of_a_response(self) -> None:
        self.restart()
        self.send("rows", (1, 1))
        with self.server.connect(timeout=60) as c:
            for i, pair in enumerate([(b"2", b"1")] * 3 + [(b"3", None)] * 2):
                records = batch([pair], producer_id=7, epoch=0, sequence=i)
                self.assertEqual(c.produce("rows", 0, records)[0], 0)
        self.compact(*AT_ONCE)
        self.wait_metric("removed_records_total 4")
        for committed in (False, True):
            self.assertEqual(self.fetched(0, committed=committed), [(0, 1), (3, 1), (5, 0)])
            self.assertEqual(self.fetched(1, committed=committed, max_bytes=1), [(3, 1)])
        self.assertEqual(self.fetched(4), [(5, 0)])

    def test_a_quiet_topic_is_cleaned_after_segment_ms(self) -> None:
        self.restart()
        self.compact("segment.ms=100")
        self.send("rows", (1, 1), (1, 2))
        self.wait_offsets([1])

    def test_consume_finds_the_last_records_across_gaps(self) -> None:
        self.restart()
        self.send("rows", *((min(n, 10), n) for n in range(300)))
        self.compact(*AT_ONCE)
        self.wait_metric("removed_records_total 289")
        for n in (1, 3, 12):
            self.assertEqual(self.offsets("--from", f"-{n}"), [*range(10), 299][-n:])

    def test_produce_reports_that_a_key_is_required(self) -> None:
        self.restart()
        self.compact()
        said = self.server.leat("produce", "rows", self.server.file("a.jsonl", "{}\n"), code=1)
        self.assertIn("rows is compacted, so every record needs a key (--key FIELD)", said.err)

    def test_a_table_is_rebuilt_from_its_compacted_changes(self) -> None:
        self.restart(WRITER)
        self.compact(*AT_ONCE)
        self.send("events", (1, 1), (2, 1), (3, 1), (1, 2), (2, None), (2, 5), (3, None))
        self.wait_metric("removed_records_total 5")
        table = self.table("writer", 7)
        self.assertEqual(table, [{"id": 1, "n": 2}, {"id": 2, "n": 5}])
        self.restart(WRITER, READER)
        self.assertEqual(self.table("reader", 2), table)
        self.assertEqual(self.server.job("reader")["compacted_why"], "")
        self.server.wait_job("reader", lambda status: status["lag"] == 0)

    def test_a_job_that_finds_no_record_left_reaches_the_end(self) -> None:
        self.restart(READER)
        self.send("rows", (1, 1))
        self.table("reader", 1)
        self.restart()
        self.send("rows", (2, 1), (2, None))
        self.compact(*AT_ONCE)
        self.wait_note("topic rows: compaction removed records that job reader had not read (older "
                       "versions: 1, deletions: 1). It may still hold keys that were deleted")
        self.restart(READER)
        until("the job commits the end", lambda: self.server.leat(
            "query", "reader", "select 1", "--min-position", "rows:0@2", code=None).code == 0)

    def test_a_job_overtaken_by_compaction_reports_it_until_resumed(self) -> None:
        warning = "compaction removed records of rows/0 before the job read them"
        self.restart(READER)
        self.send("rows", (1, 1))
        self.table("reader", 1)
        self.restart()
        self.send("rows", (1, None), (2, 1))
        self.compact(*AT_ONCE)
        self.wait_offsets([2])
        self.restart(READER)
        self.table("reader", 1)
        self.restart(READER)
        self.server.wait_job("reader", lambda job: "the last at offset 1." in job["compacted_why"])
        self.assertEqual(Path(self.server.trace_path).read_text().count(warning), 2)
        self.assertIn(warning, " ".join(self.server.leat("status").out.split()))
        leat("inputs", "resume", "reader", "rows", "--reason", "known", "--data", self.server.data)
        self.server.wait_job("reader", lambda job: job["compacted_why"] == "")

    def test_a_new_version_that_reads_events_is_warned(self) -> None:
        counter = 'job "n" { version = %d }\nfrom "rows" :aggregate { n = count() } :into "t"'
        self.restart(counter % 1)
        self.compact()
        self.send("rows", (1, 1))
        self.table("n", 1)
        self.restart(counter % 2)
        until(self.server.trace,
              lambda: "version 2 reads the compacted topic rows as events" in self.server.trace())

    def test_a_job_does_not_delay_a_topic_that_it_no_longer_reads(self) -> None:
        job = 'job "copy" { version = 1 }\nfrom "events" :to "out"\n'
        self.restart(job + 'from "rows" :to "more"')
        self.send("rows", (1, 1))
        self.server.wait_job("copy", lambda status: status["records_in"] == 1)
        self.restart(job)
        self.assertEqual(self.server.settled("copy")["why"], "")
        self.send("rows", (1, 2))
        self.compact("segment.ms=1", "min.cleanable.dirty.ratio=0")
        self.send("rows", (2, 1))
        self.wait_offsets([1, 2])

    def test_outputs_without_a_key_stay(self) -> None:
        self.restart('job "copy" { version = 1 }\nfrom "events" :to "rows"')
        self.compact(*AT_ONCE)
        self.send("events", (None, 1), (1, 2), (None, 3), (1, 4))
        self.wait_offsets([0, 2, 3])

    def test_compaction_waits_for_an_absent_job_and_reports_a_group(self) -> None:
        self.restart(READER)
        self.send("rows", (1, 1))
        self.table("reader", 1)
        self.restart()
        with self.server.connect(timeout=60) as c:
            until("the group commits", lambda: c.offset_commit("slow", "rows", 0, 1) == 0)
        self.send("rows", (1, 2), (1, 3), (1, None))
        self.compact("segment.ms=1", "delete.retention.ms=0", "min.cleanable.dirty.ratio=0")
        self.send("rows", (2, 1))
        self.wait_note("topic rows/0: compaction waits for job reader, which is at offset 1")
        self.wait_metric("held_partitions 1")
        self.assertEqual(self.offsets(), [0, 1, 2, 3, 4])
        self.restart(READER)
        self.wait_metric("unread_deletions_total 1")
        self.wait_metric("unread_records_total 2")
        self.wait_metric("held_partitions 0")
        self.wait_note("topic rows: compaction removed records that group slow had not read (older "
                       "versions: 2, deletions: 1). It may still hold keys that were deleted")
        self.assertEqual(self.offsets(), [4])
        self.assertIn("group slow had not read (older versions: 2, deletions: 1)",
                      " ".join(self.server.leat("status").out.split()))
        self.assertIn("deletions that group slow has not read", self.server.trace())
        self.assertNotIn("job reader has not read", self.server.trace())

    def given_groups(self, n: int) -> None:
        with self.server.connect(timeout=60) as c:
            self.assertEqual({c.offset_commit(f"g{i}", "rows", 0, 0) for i in range(n)}, {0})

    def test_an_overtaken_reader_is_named_before_records_are_removed(self) -> None:
        self.restart()
        self.given_groups(1)
        self.send("rows", (1, 1), (1, 2))
        self.server.terminate()
        self.server.file("leat.lua", SETTINGS.replace(
            "rows = {}", 'rows = { compact = true, config = { ["max.compaction.lag.ms"] = 1 } }'))
        self.server.env = {"LEAT_FAIL": "clean_renamed=kill"}
        self.server.launch()
        self.assertEqual(self.server.process.wait(60), -9)
        self.assertIn("older versions that group g0 has not read", self.server.trace())

    def test_lagging_groups_do_not_flood_the_log(self) -> None:
        self.restart()
        self.given_groups(60)
        self.compact(*AT_ONCE)
        for n in (1, 2, 3):
            self.send("rows", (1, 1), (1, None))
            self.wait_metric(f"unread_deletions_total {60 * n}")
        log = Path(self.server.trace_path).read_text()
        self.assertEqual(log.count("has not read"), 100)
        self.assertEqual(log.count("that more groups have not read"), 1)

    def test_a_full_disk_is_reported_and_loses_nothing(self) -> None:
        self.server.env = {"LEAT_FAIL": "clean_indexed=enospc"}
        self.restart()
        self.send("rows", (1, 1), (1, 2))
        self.compact(*AT_ONCE)
        self.wait_metric("failed_partitions 1")
        self.assertIn("topic rows/0: compaction failed", self.server.get("/status").body)
        self.send("rows", (1, 3))
        self.assertEqual(self.offsets(), [0, 1, 2])

    def test_kills_in_a_swap_of_a_partition_that_nobody_opens(self) -> None:
        """Retention also runs, and must not delete from a topic that is only compacted."""
        self.restart()
        self.server.leat("topics", "set", "rows", "--config", "segment.ms=1")
        for n in range(4):
            self.send("rows", (1, n), (n + 2, n))
        self.server.terminate()
        self.server.file("leat.lua", SETTINGS.replace("rows = {}", """rows = { compact = true,
            config = { ["max.compaction.lag.ms"] = 1, ["retention.ms"] = 1 } }"""))
        for point in ("clean_written", "clean_indexed", "clean_renamed", "clean_unlinked"):
            self.server.env = {"LEAT_FAIL": f"{point}=kill"}
            self.server.launch()
            self.assertEqual(self.server.process.wait(60), -9)
        self.server.env = {}
        self.server.start()
        self.wait_offsets([1, 3, 5, 6, 7])


if __name__ == "__main__":
    main()
