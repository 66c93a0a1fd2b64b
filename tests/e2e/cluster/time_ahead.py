#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A job whose time has run ahead is reported, and `leat time set-back` returns it to the clock.

FAST_CLOCK_LIBRARY is the path of fast_clock.c as a library. With RECORD=1, the golden data
directory is written if it is missing.

A reader's correcting `time` expression has no effect once the clock has passed the misdated times,
and a rebuild then reads them as stored. A switch before that waits for --accept, because those
records' outputs get other times. A rebuild that repeats the reader's set-back also takes a
corrected deadline for a real date. Raising `ahead` does not help: a retry does not advance the
job's time, so a set-back does not move its deadlines, and the job only logs a warning.
"""
import json
import os
import sqlite3
import sys
import tarfile
import tempfile
import time
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import runner
from tests.support.cluster import Cluster
from tests.support.erasure import forget, job_code, register
from tests.support.failover_cluster import BROKER_SETTINGS, SHORT_SESSION, FailoverCluster
from tests.support.server import ROOT, Server, leat, until

DAY_MS = 24 * 3600 * 1000
GOLDEN = ROOT / "tests/golden/data/set-back-1.tar.gz"
CARTS = """job "carts" { version = %d, edition = 4 }
local cart = entity "cart" { evolve = function(s, e) end }
cart:command "open" { create = true, params = { wait = "integer" },
  decide = function(c, s, ctx) ctx:event("Opened", { wait = c.wait }) end }
local fired = table "fired" "id text primary key, at integer, n integer not null default 0"
local due = cart:events() :process {
  on = function(e, ctx) ctx:deadline("idle", ctx.time + e.data.wait) end,
  timer = function(name, ctx)
    ctx.db.fired:add(ctx.key, { n = 1, at = ctx.time })
    return { id = ctx.key, at = ctx.time }
  end }
due:to "expired"
cart:events() :window { size = "1ms", grace = "1h" } :aggregate { n = count() } :into "opened"
query "fired" { sql = "select id, at, n from fired" }
"""
# An idle source's watermark follows the clock, so this job needs no record to run ahead.
CLICKS = """job "clicks" { version = 1, edition = 4 }
from "clicks" { idle = "200ms", disorder = "1m" } :by "$key" :window { size = "1d" }
  :aggregate { n = count() } :into "daily"
query "days" { sql = "select n from daily", merge = "select n from rows" }
"""
# Operators where sources meet, and clocks, store watermarks of their own.
MERGED = CLICKS.replace(':by "$key"', ':merge(from "quiet" { idle = "200ms" }) :by "$key"') + """
every "100ms" :by "1" :window { size = "100ms" } :aggregate { n = count() } :into "ticks"
query "tick" { sql = "select cast(window_start as integer) as ms from ticks" }
"""
JOINED = CLICKS.replace('from "clicks"', 'local clicks = from "clicks"').replace(
    ":window", "\nclicks:window") + """
clicks:join(from "quiet" { idle = "200ms" } :by "$key", { as = "q", within = { "0s", "1h" } })
  :aggregate { n = count() } :into "pairs"
"""
READER = """job "carts" { version = 1, edition = 4 }
from "in" { time = "at", idle = false, ahead = "%s" } :by "id" :process {
  on = function(e, ctx) ctx:deadline("idle", ctx.time + 1000) end,
  timer = function(name, ctx) return { id = ctx.key } end } :to "expired"
"""
LENIENT = BROKER_SETTINGS | {"log.message.timestamp.after.max.ms": 100 * DAY_MS}
BROKER = "return { broker = { %s } }" % ", ".join(
    f'["{name}"] = "{value}"' for name, value in LENIENT.items())
# A server that starts with a fast clock would apply retention.
KEEPS_RECORDS = 'return { broker = { ["log.retention.hours"] = 2400 } }'
TOPICS = ("--topic", "expired=1")


def now_ms():
    return int(time.time() * 1000)


class Case(unittest.TestCase):
    job = "carts"

    def setUp(self):
        self.fast = Path(self.enterContext(tempfile.TemporaryDirectory()), "fast")

    def env(self, fail=""):
        return {"LD_PRELOAD": os.environ["FAST_CLOCK_LIBRARY"], "FAST_CLOCK": str(self.fast),
                "LEAT_FAIL": fail}

    def single(self, *args, code=CARTS % 1, fail="", settings=None):
        self.server = Server(*args, env=self.env(fail), settings=settings)
        self.server.args.append(self.server.file("job.lua", code))
        self.enterContext(self.server)

    def until(self, what, condition):
        return until(lambda: f"{what}\n{self.server.trace()}", condition, 120)

    def leat(self, *args, code=0):
        return leat(*args, "--data", self.server.data, code=code)

    def open(self, cart, wait):
        self.leat("send", "carts", "open", json.dumps({"wait": wait}), "--id", cart,
                  "--key", cart)

    def fired(self):
        answer = self.server.get("/q/carts/fired")
        return {row["id"]: row for row in answer.json} if answer.status == 200 else {}

    def expect(self, *carts):
        """Waits until exactly these deadlines have fired, each once, and none in the future."""
        self.until(f"{carts} fire", lambda: self.fired().keys() >= set(carts))
        rows = self.until("the table is read", self.fired)
        self.assertEqual({cart: row["n"] for cart, row in rows.items()}, dict.fromkeys(carts, 1))
        self.assertLessEqual(max(row["at"] for row in rows.values()), now_ms())

        def published():
            return sorted(v["id"] for v in self.server.consume("expired"))

        self.until("they are published", lambda: len(published()) >= len(carts))
        self.assertEqual(published(), sorted(carts))

    def problems(self, server=None):
        found = (server or self.server).get("/v1/status").json["problems"]
        return [p for p in found if p["code"] == "time-ahead"]

    def preview(self, *args):
        lines = self.leat("time", self.job, "--json", *args).out.splitlines()
        return [json.loads(line) for line in lines]

    def set_back(self, *args):
        self.leat("time", "set-back", self.job, "--reason", "the clock was\nwrong", "--accept",
                  *args)

    def put_clock_ahead(self):
        """A step reads the clock before its records. The job answers only between two steps."""
        self.fast.touch()
        self.preview()

    def run_ahead(self):
        """Leaves two short deadlines and a long one after the job's time."""
        self.open("before", 1)
        self.expect("before")
        self.fast.touch()
        self.open("during", 30 * DAY_MS)
        self.fast.unlink()
        self.open("after", 500)
        self.open("later", 1000)
        [found] = self.preview("--move", "1h")
        self.assertGreater(found["ahead_ms"], 7 * DAY_MS)
        self.assertEqual((found["deadlines"]["count"], found["deadlines"]["moved"]), (3, 2))
        self.assertEqual([r["operator"] for r in found["reopens"]], ["aggregate"])
        self.assertFalse(found["set_back"])

    def recover(self):
        self.set_back("--move", "1h")
        self.open("new", 1)
        self.expect("before", "after", "later", "new")
        self.assertEqual(self.preview()[0]["ahead_ms"], 0)
        self.until("the problem clears", lambda: not self.problems())

    def tables(self, version):
        path = Path(self.server.data, "jobs/carts", f"{version}.db")
        with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
            return [db.execute(f"select * from {table} order by 1").fetchall()
                    for table in ("fired", "(select window_start, n from opened)")]

    def switch(self, version, *args, code=0):
        self.server.file("job.lua", CARTS % version)
        return self.leat("switch", "carts", *args, code=code)


class OneServer(Case):
    def test_the_problem_the_action_and_its_repetition(self):
        self.single(*TOPICS)
        self.run_ahead()
        self.server.kill()
        self.server.start()
        [problem] = self.until("the problem is reported", self.problems)
        self.assertIn("next: leat time carts", self.leat("status").out)
        self.assertIn("--move all|none|DURATION", self.leat(*problem["next"].split()[1:]).out)
        self.assertIn("--reason", self.leat("time", "set-back", "carts", code=2).err)
        self.assertIn("--move", self.leat("time", "set-back", "carts", "-r", "x", code=2).err)
        for more in ({"move": "all"}, {"reason": "x"}, {"reason": "x", "move": "soon"}):
            body = more | {"accept": True}
            self.assertEqual(self.server.request("POST", "/v1/jobs/carts/time", body).status, 400)
        self.recover()
        self.assertIn("not ahead", self.leat("time", "set-back", "carts", "--reason", "again").out)

        self.server.kill()
        self.server.start()
        self.assertEqual(self.preview()[0]["ahead_ms"], 0)
        self.assertIn("reproduces its stored rows", self.leat("replay", "carts").out)
        for version in (2, 3):  # the second inherits the journal
            self.switch(version)
            self.assertEqual(self.tables(version), self.tables(1))
            self.assertEqual(self.preview()[0]["ahead_ms"], 0)
        self.open("last", 1)
        self.expect("before", "after", "later", "new", "last")

        self.fast.touch()  # the long deadline has kept its time, 38 days from now
        self.open("ahead", 1)
        self.until("time passes", lambda: "ahead" in self.fired())
        self.assertNotIn("during", self.fired())

    def test_a_version_that_is_being_built_follows(self):
        self.single(*TOPICS)
        self.run_ahead()
        self.switch(2, "--hold", code=4)
        self.recover()
        self.assertNotIn("only", self.leat("switch", "carts", "--accept").out)
        self.assertEqual(self.tables(2), self.tables(1))
        self.assertEqual(self.preview()[0]["ahead_ms"], 0)

    def test_a_crash_leaves_all_of_a_set_back_or_nothing(self):
        for failpoint in ("set_back_written", "set_back_committed"):
            self.single(*TOPICS, fail=f"{failpoint}=kill")
            self.run_ahead()
            self.leat("time", "set-back", "carts", "--move", "1h", "--accept", "-r", "x", code=1)
            self.server.process.wait()
            self.server.env = self.env()
            self.server.start()
            self.assertEqual(self.preview()[0]["ahead_ms"] > 0, failpoint == "set_back_written")
            self.recover()

    def test_deadlines_that_are_not_moved_keep_their_times(self):
        self.single(*TOPICS)
        self.run_ahead()
        self.set_back("--move", "none")
        self.open("new", 1001)
        self.expect("before", "new")
        self.fast.touch()
        self.open("wakes", 30 * DAY_MS)
        self.until("they fire", lambda: self.fired().keys() == {"before", "new", "after", "later"})

    def test_a_deadline_before_the_newest_misdated_record_moves_too(self):
        self.single(*TOPICS, "--topic", "in=1", code=READER % "1h")
        self.put_clock_ahead()
        future = now_ms() + 8 * DAY_MS
        self.server.produce("in", {"id": "a", "at": future + 1_800_000},
                            {"id": "b", "at": future + 2_400_000})
        job = self.server.wait_job("carts", lambda job: job["records_in"] == 2)
        self.assertEqual(job["parked"], 0)
        self.fast.unlink()
        self.set_back("--move", "1h")
        self.until("both fire", lambda: len(self.server.consume("expired")) == 2)

    def test_a_deadline_that_may_be_correct_does_not_fire_at_once_unasked(self):
        code = (READER % "1h").replace("+ 1000", '+ dur "6d"')
        self.single(*TOPICS, "--topic", "in=1", code=code)
        self.put_clock_ahead()
        self.server.produce("in", {"id": "misdated", "at": now_ms() + 8 * DAY_MS})
        self.server.wait_job("carts", lambda job: job["records_in"] == 1)
        self.server.terminate()
        self.fast.unlink()
        self.server.start().produce("in", {"id": "right", "at": now_ms()})
        self.server.wait_job("carts", lambda job: job["records_in"] == 1)
        done = leat("time", "set-back", "carts", "--move", "6d", "--reason", "a test",
                    "--data", self.server.data, code=1)
        self.assertIn("fire at once even if they are correct: 1", done.out)
        self.assertEqual(self.server.consume("expired"), [])

    def test_a_retry_that_keeps_a_future_time_is_warned_of(self):
        self.single(*TOPICS, "--topic", "in=1", code=READER % "1h")
        self.server.produce("in", {"id": "a", "at": now_ms() + 8 * DAY_MS})
        self.server.wait_job("carts", lambda job: job["parked"] == 1)
        self.server.file("job.lua", READER % "30d")
        self.leat("reload", "carts", "--from-now")
        self.leat("dlq", "retry", "carts", "--class", "ahead")
        self.until("it warns", lambda: "a set-back does not move them" in self.server.trace())

    def test_the_golden_journal_is_replayed(self):
        if os.environ.get("RECORD") and not GOLDEN.exists():
            self.single(*TOPICS)
            self.run_ahead()
            self.recover()
            self.server.terminate()
            with tarfile.open(GOLDEN, "w:gz") as archive:
                archive.add(self.server.data, "data")
        with tarfile.open(GOLDEN) as archive:
            archive.extractall(self.fast.parent)
        done = leat("replay", "carts", "--data", self.fast.parent / "data")
        self.assertIn("reproduces its stored rows", done.out)

    def test_control_a_set_back_that_keeps_the_watermarks_does_not_help(self):
        self.single(*TOPICS, fail="set_back_keeps_watermarks")
        self.run_ahead()
        self.set_back("--move", "1h")
        self.assertGreater(self.preview()[0]["ahead_ms"], 7 * DAY_MS)

    def test_control_a_replay_that_does_not_repeat_it_differs(self):
        self.single(*TOPICS)
        self.run_ahead()
        self.recover()
        done = leat("replay", "carts", "--data", self.server.data, code=None,
                    env={"LEAT_FAIL": "set_back_not_repeated"})
        self.assertNotIn("reproduces its stored rows", done.out)


class Windows(Case):
    job = "clicks"

    def click(self):
        self.server.produce("clicks", *({"k": f"k{i}"} for i in range(8)), key="k")

    def counted(self):
        return sum(row["n"] for row in self.server.get("/q/clicks/days").json)

    def check(self, shards, code=CLICKS, listed=("aggregate",)):
        self.single("--topic", "clicks=2", "--topic", "quiet=1", "--shards", f"clicks={shards}",
                    code=code, settings=KEEPS_RECORDS)
        self.click()
        self.until("they are counted", lambda: self.counted() == 8)
        self.fast.touch()

        def watermarks():
            paths = Path(self.server.data, "jobs/clicks").rglob("1.db")
            for path in paths:
                with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
                    yield db.execute("select min(watermark) from _leat_offsets").fetchone()[0]

        self.server.terminate()  # a job that sleeps does not notice the clock
        self.server.start()
        self.until("the window closes", lambda: min(watermarks()) > now_ms() + DAY_MS)
        self.fast.unlink()
        self.click()
        self.until("each shard is reported", lambda: len(self.problems()) == shards)
        self.assertEqual([{r["operator"] for r in found["reopens"]} for found in self.preview()],
                         [set(listed)] * shards)
        refused = self.leat("time", "set-back", "clicks", "--reason", "x", "--yes", code=2)
        self.assertIn("lacks the earlier records", refused.out)
        self.assertIn("--accept", refused.err)
        answer = self.server.request("POST", "/v1/jobs/clicks/time?shard=0", {"reason": "x"})
        self.assertEqual(answer.status, 400)
        self.assertIn("lacks the earlier records", answer.body)
        self.assertTrue(all(found["ahead_ms"] for found in self.preview()))
        self.set_back()
        self.assertLess(max(watermarks()), now_ms())
        self.click()
        self.click()
        # As announced, the day starts again. At midnight, the first one would stay as well.
        self.until("later records are counted", lambda: self.counted() in (16, 24))
        self.until("the problem clears", lambda: not self.problems())

    def test_a_watermark_that_the_clock_has_moved(self):
        self.check(1)
        self.assertIn("reproduces its stored rows", self.leat("replay", "clicks").out)

    def test_merged_sources_and_a_clock(self):
        self.check(1, MERGED)
        since = now_ms()
        self.until("ticks are counted again", lambda: any(
            since < row["ms"] <= now_ms() for row in self.server.get("/q/clicks/tick").json))

    def test_an_inner_join_is_listed(self):
        self.check(1, JOINED, ["aggregate", "join"])

    def test_each_shard(self):
        self.check(2)


class Hostings(Case):
    def test_an_external_cluster(self):
        broker = self.enterContext(Server(*TOPICS, settings=BROKER))
        self.single("--kafka", broker.address)
        self.run_ahead()
        self.recover()
        self.switch(2)
        self.assertEqual(self.tables(2), self.tables(1))

    def test_three_nodes(self):
        jobs = {"job.lua": (CARTS % 1).replace(", edition = 4", "")}
        settings = 'return { topics = { expired = { retention = "forever" } } }'
        cluster = self.enterContext(
            Cluster("--hold-level", jobs=jobs, settings=settings, env=self.env()))
        self.server = cluster.followers()[0]
        self.run_ahead()
        self.until("the leader reports it", lambda: self.problems(cluster.leader()))
        self.until("level 1 refuses it", lambda: "feature level" in self.leat(
            "time", "set-back", "carts", "--move", "1h", "--accept", "-r", "x", code=1).err)
        self.leat("nodes", "raise")
        self.until("the level has risen",
                   lambda: all(n.get("/status").json["level"] > 1 for n in cluster.nodes))
        self.set_back("--move", "1h")
        self.server = cluster.kill(cluster.settle())
        self.server.settled("carts")
        self.recover()

    def test_replicated(self):
        broker = self.enterContext(Server(*TOPICS, settings=BROKER))
        group = self.enterContext(FailoverCluster(broker.address, {"job.lua": CARTS % 1},
                                                  session_timeout=SHORT_SESSION))
        both = [group.start("--standby", env=self.env()) for _ in range(2)]
        owner = group.owner("carts")
        self.server = next(process for process in both if process is not owner)
        self.run_ahead()
        self.set_back("--move", "1h")
        group.kill(owner).settled("carts")
        self.recover()


class Histories(Case):
    def test_a_misdated_version_overrules_later_writes_only_after_a_warning(self):
        self.single(code=job_code(erases=False))
        self.job = "people"
        self.fast.touch()
        register(self.server, "ann")
        self.fast.unlink()
        refused = self.leat("time", "set-back", "people", "--reason", "x", "--yes", code=2)
        self.assertIn("history: a row that was written at the wrong time overrules", refused.out)
        self.set_back()
        forget(self.server, "ann")
        self.assertEqual(len(self.server.get("/q/people/contacts").json), 1)


if __name__ == "__main__":
    runner.main(runner.OverlappingRunner)
