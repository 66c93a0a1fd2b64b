#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests timers and sessions without an index against the plain path, on seeded histories.

The number of keys rises and falls, so the state fits into the cache at some times and not at
others. Records fail and are skipped, commits fail, and the job is killed or asked for a dry run."""
import contextlib
import json
import random
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main

JOB = """job "j" { version = 1, errors = { retry = {} }, commit = { records = 9 } }
table "caps" [[ k any primary key, total integer CHECK ]]
local keyed = from "events" { time = "at", disorder = "2s", idle = false } :by "k"
keyed:process { state = { n = 0 }, ttl = "40s",
  on = function(v, ctx)
    ctx.state.n = ctx.state.n + 1
    if v.wait > 0 then ctx:timer("quiet", ctx.time + v.wait) else ctx:cancel("quiet") end
    assert(not v.bad, "refused")
  end,
  timer = function(name, ctx)
    local n = ctx.state.n
    if n % 2 == 1 then ctx.state = nil end
    return { k = ctx.key, at = ctx.time, n = n }
  end } FIRED
keyed:window { gap = "9s" }:aggregate { n = count() }:name "visits":into "visits"
keyed:window { gap = "5s", grace = "3s" }:aggregate { n = count() }:name "bursts":final() CLOSED
keyed:window { size = "10s" }:aggregate { n = count() }:name "tens":into "tens"
keyed:aggregate { total = sum "cost" }:name "caps":into "caps"
"""
TABLES = """table "fired" [[ k any, at integer, n integer, primary key (k, at) ]]
table "closed" [[ k any, window_start time, n integer, primary key (k, window_start) ]]
"""
CATCHES = """job "j" { version = 1 }
table "seen" [[ k integer primary key, n integer check (n <> 5) ]]
from "events" :by "k" :process {
  on = function(v, ctx)
    ctx:timer("quiet", ctx.time + dur "1h")
    if v.n then pcall(function() ctx.db.seen:put(v) end) end
  end,
  timer = function() end }
"""
# A step is longer than a window, and several are needed since a process never seals its first.
WINDOWS = """job "j" { version = 1, errors = { retry = {} },
  commit = { every = "1h", records = 700 } }
from "events" { time = "at", disorder = "1s", idle = false } :by "k" :window { size = "1m" }
  :aggregate { n = count(), total = sum "x", most = max "y" } :into "minutes"
"""
START_MS = 1_700_000_000_000
KEYS = [3, 10, 30, 8, 150, 150, 20, 4, 12, 150, 6, 3]  # how many keys each stage draws from


def job_text(seed):
    """Odd seeds publish, which shows the order. Even ones write tables, so steps are pipelined."""
    text = JOB.replace("CHECK", "check (total < 1000)" if seed % 4 == 3 else "")
    if seed % 2 == 1:
        return text.replace("FIRED", ':to "fired"').replace("CLOSED", ':to "closed"')
    text = text.replace("local keyed", TABLES + "local keyed")
    return text.replace("FIRED", ':into "fired"').replace("CLOSED", ':into "closed"')


def stage_records(rng, now, n_keys):
    records = [{"k": rng.choice([k, f"k{k}"]), "at": now + i * 200 - rng.randrange(30) * 100,
                "wait": rng.choice([0, 3000, 3000, 15000, 60000]), "cost": 1}
               for i, k in enumerate(rng.choices(range(n_keys), k=50))]
    if rng.random() < 0.4:  # fails in the function, or when the aggregate's row is written
        rng.choice(records).update(rng.choice([{"bad": True}, {"cost": 5000.5}]))
    return records


def select(server, sql):
    with contextlib.closing(sqlite3.connect(f"file:{server.data}/jobs/j/1.db?mode=ro",
                                            uri=True)) as db:
        return db.execute(sql).fetchall()


def send(server, records):
    pairs = [(None, json.dumps(r).encode()) for r in records]
    with server.connect() as c:
        assert c.produce("events", 0, batch(pairs))[0] == 0
    server.settled("j")


def skip_parked(server):
    while select(server, "select 1 from _leat_parked where state = 'final'"):
        leat("dlq", "skip", "j", "--all", "--reason", "test", "--data", server.data)
        server.settled("j")


def server_of(text, switches):
    server = Server("--topic", "events=1", "--topic", "fired=1", "--topic", "closed=1",
                    env={"LEAT_FAIL": f"roomy_cache,{switches}"})
    server.args.append(server.file("j.lua", text))
    return server


def outcome(seed, switches):
    rng = random.Random(seed)
    with server_of(job_text(seed), switches) as server:
        for stage, n_keys in enumerate(KEYS):
            send(server, stage_records(rng, START_MS + stage * 10_000, n_keys))
            action = rng.choice(["skip", "skip", "kill", "kill", "try"])
            if action == "skip":
                skip_parked(server)
            elif action == "try":
                leat("try", "j", "events:0@0", "--data", server.data)
            else:
                server.kill()
                server.start()
        skip_parked(server)
        send(server, [{"k": "last", "at": START_MS + 1_000_000, "wait": 0, "cost": 1}])
        found = {t: select(server, f"select k, window_start, window_end, n, _leat_state is null"
                                   f" from {t}") for t in ["visits", "tens"]}
        found["caps"] = select(server, "select k, total from caps")
        found["parked"] = select(server, "select offset, class from _leat_parked")
        for name in ["fired", "closed"]:
            found[name] = (server.consume(name) if seed % 2 == 1
                           else select(server, f"select * from {name}"))
        return found


def large_windows(switches):
    """Returns the rows. In every third minute the groups own memory."""
    rng = random.Random(1)
    records = [{"k": rng.randrange(5000), "at": i * 100 - rng.randrange(900), "x": i}
               for i in range(10, 5400)]
    for r in records:
        r["y"] = str(r["x"]) if r["at"] // 60_000 % 3 == 2 else r["x"]
    records[4000]["x"] = "no number"
    with server_of(WINDOWS, f"release_memory_limits,{switches}") as server:
        send(server, records[:2700])
        server.kill()
        server.start()
        send(server, records[2700:])
        skip_parked(server)
        return select(server, "select * from minutes")


class LargeWindows(unittest.TestCase):
    def test_writing_at_the_close_gives_the_same_rows(self):
        rows = large_windows("plain_write_at_close")
        self.assertEqual(large_windows("force_pipeline"), rows)
        self.assertEqual(large_windows("force_pipeline,before_sealed_commit=drop@2"), rows)


class ResidentState(unittest.TestCase):
    def test_both_paths_give_the_same(self):
        for seed in (2, 3):
            with self.subTest(seed):
                plain = outcome(seed, "plain")
                self.assertEqual(outcome(seed, "before_sealed_commit=drop@2"), plain)

    def test_negative_control(self):
        """tests/unit/pipeline/test_keyed.c has the control for the timers' index."""
        self.assertNotEqual(outcome(2, "sessions_skip_indexing"), outcome(2, "plain"))

    def test_a_job_with_much_state_rarely_repeats_a_step(self):
        """Each abort reads all state again. The failpoint allows one step to run twice."""
        keys, steps, size = 150, 12, 10
        with server_of(CATCHES, f"after_lua=trap@{keys + (steps + 1) * size + 1}") as server:
            send(server, [{"k": k} for k in range(keys)])
            for _ in range(steps):
                send(server, [{"k": k, "n": k} for k in range(size)])
            self.assertEqual(select(server, "select count(*) from seen"), [(size - 1,)])


if __name__ == "__main__":
    main()
