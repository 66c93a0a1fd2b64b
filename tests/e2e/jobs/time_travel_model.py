#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that time travel reproduces snapshots of the job database taken while the job ran.

    time_travel_model.py [--seed N] [--seeds N] [--acts N]

The job depends on every source of nondeterminism: arrival order, the clock, idle partitions, random
numbers, commit boundaries, retries, code changes and operator actions. The seed chooses the
actions, and commit boundaries depend on the machine's timing. With an even seed, the job is a
second version that was built in shadow mode.
"""
import argparse
import json
import random
import re
import sqlite3
import sys
import unittest
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

JOB = """job "model" { version = 1, errors = { retry = { "30ms", "60ms" } },
  commit = { records = 7 } }
local trails = table "trails" [[ k text primary key, ids text, total integer, seen integer ]]
local names = table "names" [[ k text primary key, name integer ]]
local recent = table "recent" [[ id integer primary key, at time, luck integer default (random()) ]]
  { ttl = "400ms after at" }
local closed = table "closed" [[ k text, window_start time, n integer, ids integer,
  primary key (k, window_start) ]]
local quiet = table "quiet" [[ k text primary key, n integer ]]
local ticks = table "ticks" [[ at time primary key, seen integer ]]

from "names" { changelog = true, idle = "40ms" } :into(names)
local events = from "events" { time = "at", disorder = "20ms", idle = "30ms" }

events:by "k" :process {
  state = { n = 0 },
  on = function(v, ctx)
    assert(v.mood ~= "bad", "a bad record")
    if v.mood == "needy" and not ctx.db.names:get(v.k) then ctx:retry "no name" end
    local was = ctx.db.trails:get(v.k) or { ids = "", total = 0 }
    ctx.db.trails:put { k = v.k, ids = was.ids .. " " .. v.id, total = was.total + FACTOR,
                        seen = ctx.now + math.random(9) }
    ctx.db.recent:insert { id = v.id, at = ctx.time }
    ctx.state.n = ctx.state.n + 1
    ctx:timer("quiet", ctx.time + 150)
  end,
  timer = function(_, ctx) return { k = ctx.key, n = ctx.state.n } end,
} :into(quiet)

local windows = events:by "k" :window { size = "200ms" } :aggregate { n = count(), ids = sum "id" }
windows:into "windows"
windows:final():into(closed)
events:by "k" :window { gap = "100ms", grace = "9d" } :aggregate { n = count(), ids = sum "id" }
  :into "sessions"
trails:changes { latest = true } :select { "k", "total" } :to "out"
every "1s" :select { at = "$time", seen = "$now" } :into(ticks)
"""
BEGIN = 1_700_000_000_000
KEYS = "abcd"
COUNTS = ("select count(*) n from {}", "select count(*) n from (select 1 from {})",
          "with x as (select 1 from {}) select count(*) n from x",
          "select (select count(1) from {}) n")
# Internal tables that are not compared in full, because a replay does not reproduce their
# bookkeeping about publishing, storage and job starts.
UNREPEATED = ("meta", "commits", "journal", "batches", "relay", "numbers", "offsets", "parked",
              "owed", "unmatched", "late", "pending", "windows_corrections_eb60")
OWN = ("select topic, partition, next, watermark, last_time, idle, read_at from _leat_offsets",
       "select id, state, class, tries, next_at, offset, edited, reason from _leat_parked",
       # `clock_at` is omitted because it is unset for a record retried right after a start.
       "select op, n, partition, offset, time, watermark, value from _leat_late",
       "select * from _leat_numbers where name glob 'late*'")
# A session enters its due index only once the cache needs that, and a replay's cache has another
# history. So that index is not compared, nor the second varint of a session, its time there.
SESSION_INDEX = "_leat_windows_from_events__by_3_window_aggregate_due_816d"
INDEXED_AT = re.compile(rb"^(\x05[\x80-\xff]*.)[\x80-\xff]*.", re.DOTALL)


def contents(db: sqlite3.Connection) -> dict[str, list[Any]]:
    """Returns the job's tables and operator state."""
    names = [name for name, in db.execute("select name from sqlite_schema where type = 'table'")
             if name.removeprefix("_leat_") not in UNREPEATED]
    names.remove(SESSION_INDEX)
    rows = {sql: sorted(db.execute(sql), key=repr)
            for sql in (*OWN, *(f'select * from "{name}"' for name in names))}
    sessions = rows['select * from "sessions"']
    sessions[:] = [(*row, state and INDEXED_AT.sub(rb"\1", state)) for *row, state in sessions]
    return rows


class Scenario:
    """A running server, and the random actions that are applied to it."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.server = Server("--topic", "events=3", "--topic", "names=1", "--topic", "out=1",
                             "--from-now")
        self.version, self.factor, self.id, self.time = 1, 1, 0, BEGIN
        self.server.args.append(self.save())
        self.copies: dict[int, str] = {}

    def save(self) -> str:
        job = JOB.replace("version = 1", f"version = {self.version}")
        return str(self.server.file("model.lua", job.replace("FACTOR", str(self.factor))))

    def leat(self, *args: Any, **more: Any) -> Any:
        return leat(*args, "--data", self.server.data, **more)

    def open(self) -> closing[sqlite3.Connection]:
        path = f"{self.server.data}/jobs/model/{self.version}.db"
        return closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True, timeout=60))

    def select(self, sql: str) -> list[Any]:
        with self.open() as db:
            return db.execute(sql).fetchall()

    def event(self, k: str, mood: str) -> tuple[bytes, bytes]:
        self.id += 1
        self.time += self.random.randrange(60)
        at = self.time - self.random.choice((0, 0, 0, 15, 500))
        return k.encode(), json.dumps({"k": k, "id": self.id, "at": at, "mood": mood}).encode()

    def send(self, topic: str, partition: int, pairs: list[Any]) -> None:
        with self.server.connect() as c:
            assert c.produce(topic, partition, batch(pairs))[0] == 0

    def events(self) -> None:
        for partition in self.random.sample(range(3), self.random.randint(1, 3)):
            moods = self.random.choices(("good", "needy", "bad"), (60, 4, 1),
                                        k=self.random.randint(1, 12))
            self.send("events", partition, [self.event(self.random.choice(KEYS), m) for m in moods])

    def names(self) -> None:
        self.send("names", 0, [(k.encode(), self.random.choice((b'{"name":1}',) * 4 + (None,)))
                               for k in KEYS])

    def rest(self) -> None:
        """Waits until the wall clock has closed a window."""
        self.time += 3_600_000
        k = f"rest{self.id}"
        self.send("events", 0, [self.event(k, "good")])
        self.server.settled("model")
        until("the window closes", lambda: not self.select(
            f"select 1 from windows where k = '{k}' and _leat_state is not null"))

    def decide(self, verb: str = "") -> None:
        parked = self.select("select id, value from _leat_parked where state = 'final'")
        for number, value in parked:
            choice = verb or self.random.choice(("edit", "edit", "skip", "retry"))
            good = self.server.file("good.json", json.dumps(json.loads(value) | {"mood": "good"}))
            more = {"edit": (good, "--retry"), "skip": ("--reason", "bad"), "retry": ()}[choice]
            self.leat("dlq", choice, "model", number, *more, code=None)

    def change(self) -> None:
        self.factor += 1
        self.save()
        self.leat("reload", "model")

    def kill(self) -> None:
        self.events()
        self.server.kill()
        self.decide()
        self.server.start()

    def rebuild(self) -> None:
        self.version += 1
        self.change()
        self.events()
        self.leat("switch", "model", "--accept")
        self.copies.clear()
        self.copy()

    def copy(self) -> None:
        path = f"{self.server.folder}/copy{self.version}-{len(self.copies)}.db"
        with self.open() as db, closing(sqlite3.connect(path)) as copy:
            copy.execute("pragma synchronous = off")
            db.backup(copy)
            commit, = copy.execute("select coalesce(max(id), 0) from _leat_commits").fetchone()
        self.copies.setdefault(commit, path)

    def live(self, acts: int) -> None:
        """Runs random actions, starting with one of each kind that the negative controls need."""
        self.send("events", 1, [self.event("a", "bad")])
        self.rest()
        self.decide("edit")
        self.change()
        self.rest()
        kinds = self.events, self.names, self.decide, self.rest, self.change, self.kill
        for i, act in enumerate(self.random.choices(kinds, (20, 3, 5, 2, 1, 1), k=acts)):
            act()
            if i % 4 == 0:
                self.copy()
        self.server.settled("model")


class Model(unittest.TestCase):
    options: argparse.Namespace
    maxDiff = 4000

    def expect_copies(self, life: Scenario) -> None:
        earlier: list[tuple[str, ...]] = [()]
        for commit, path in life.copies.items():
            life.leat("replay", "model", "--exact", "--to", f"commit:{commit}", "--into",
                      f"{path}.made", *life.random.choice(((), life.random.choice(earlier))))
            with closing(sqlite3.connect(f"{path}.made")) as made:
                again = contents(made)
            with closing(sqlite3.connect(path)) as copy:
                for sql, rows in contents(copy).items():
                    if "_leat_upgrades" not in sql:  # a snapshot may lack the latest upgrade's row
                        self.assertEqual(again[sql], rows, f"commit {commit}: {sql}")
            earlier.append(("--backup", path))

    def expect_positions(self, life: Scenario) -> None:
        """Checks that time travel to an offset selects the first matching commit, and that time
        travel to a wall-clock time selects the last."""
        commit, path = life.random.choice(list(life.copies.items()))
        sql = "select k, ids, total, seen from trails order by k"
        with closing(sqlite3.connect(path)) as copy:
            rows = copy.execute(sql).fetchall()
            position = ";".join(f"{t}:{p}@{n - 1}" for t, p, n, *_ in copy.execute(OWN[0]) if n)
        (wall, records, same), = life.select(
            "select strftime('%Y-%m-%dT%H:%M:%fZ', wall / 1000.0, 'unixepoch'), records, (select"
            " max(id) from _leat_commits where wall = c.wall)"
            f" from _leat_commits c where id = {commit}")
        moments = [position] * (records > 0) + [f"clock:{wall}"] * (same == commit)
        for moment in moments or [f"commit:{commit}"]:
            said = life.leat("query", "model", sql, "--at", moment, "--json")
            self.assertEqual([tuple(x.values()) for x in json.loads(said.out)], rows, moment)

    def expect_counts(self, life: Scenario) -> None:
        """Checks that a query which names no column sees the same past as one that does."""
        table = life.random.choice(("trails", "closed", "windows", "sessions"))
        at = datetime.fromtimestamp(life.random.randrange(BEGIN, life.time) // 1000, UTC)

        def ask(sql: str) -> Any:
            return json.loads(life.leat("query", "model", sql.format(table), "--at", at.isoformat(),
                                        "--json", "--anyway", code=None).out)

        n = len(ask("select k from {}"))
        for sql in life.random.sample(COUNTS, 2):
            self.assertEqual(ask(sql), [{"n": n}], (sql, table, at))

    def ids(self, life: Scenario, *row: Any) -> list[int]:
        said = json.loads(life.leat("why", "model", *row, "--json", "--limit", 10 ** 6).out)
        return [x["value"]["id"] for x in said["events"]
                if x["kind"] == "record" and x["effect"] != "failed"]

    def expect_reasons(self, life: Scenario) -> None:
        """Checks the output of `leat why`. Each row of the test job stores the ids of the records
        that produced it, which gives the expected answer."""
        k, trail = life.random.choice(life.select("select k, ids from trails where length(k) = 1"))
        self.assertEqual(self.ids(life, "trails", k), [int(x) for x in trail.split()])
        for table in "closed", "windows", "sessions":
            key, = life.select("select group_concat(name) from (select name from"
                               f" pragma_table_info('{table}') where pk order by pk)")
            (n, total, *row), = life.select(
                f"select n, ids, {key[0]} from {table} order by n desc limit 1")
            ids = self.ids(life, table, *row)
            self.assertEqual((len(ids), sum(ids)), (n, total), (table, row))

    def expect_outputs(self, life: Scenario, published: list[Any]) -> None:
        said = json.loads(life.leat("replay", "model", "--after", "commit:0", "--json", "--limit",
                                    10 ** 6).out)
        made = [out["value"] for x in said["events"] for out in x["outputs"]]
        self.assertEqual(made[:len(published)], published)
        self.assertEqual([(len(made),)], life.select("select sum(next_seq) from _leat_relay"))

    def expect_controls(self, life: Scenario) -> None:
        for switch in "retrace_without_silence", "rerun_with_first_code", "rerun_without_decisions":
            said = life.leat("replay", "model", env={"LEAT_FAIL": switch}, code=4)
            self.assertIn("the job produces different rows", said.out, switch)

    def test_replay_equals_the_snapshots(self) -> None:
        totals = [0, 0, 0]
        for seed in range(self.options.seed, self.options.seed + self.options.seeds):
            life = Scenario(seed)
            with self.subTest(seed=seed), life.server:
                if seed % 2 == 0:
                    life.live(self.options.acts // 2)
                    life.rebuild()
                life.live(self.options.acts)
                self.expect_copies(life)
                published = life.server.consume("out")
                life.rest()
                life.server.terminate()
                self.expect_positions(life)
                self.expect_reasons(life)
                self.expect_counts(life)
                if life.version == 1:
                    self.expect_outputs(life, published)
                if seed == self.options.seed:
                    self.expect_controls(life)
                counts, = life.select("select sum(records), count(*) from _leat_commits")
                totals = [a + b for a, b in zip(totals, (*counts, len(life.copies)), strict=True)]
        print("{} records, {} commits, {} copies".format(*totals))


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    for option, default in ("--seed", 1), ("--seeds", 1), ("--acts", 16):
        parser.add_argument(option, type=int, default=default)
    Model.options, sys.argv[1:] = parser.parse_known_args()
    main()
