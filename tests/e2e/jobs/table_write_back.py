#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests buffered writes to tables against the plain path, and a rebuild's deferred indexes."""
import contextlib
import random
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

SHOP = """job "shop" { version = 1, errors = { retry = { "1h" } } }
local orders = table "orders" [[ id text primary key, status text,
                                 total integer not null default 0 ]]
local lines = table "lines" [[ id text not null references orders, line integer,
                               qty integer check (qty < 9), primary key (id, line) ]]
local notes = table "notes" [[ i integer primary key, note text ]]
from "events" :match "type" {
  Placed = orders:put { id = "id", status = "'placed'" },
  Line = { lines:put { id = "id", line = "line", qty = "qty" },
           orders:add("id", { total = "qty" }) },
  Paid = function(v, ctx)
    local _, why = pcall(function() ctx.db.orders:patch(v.id, { status = "paid" }) end)
    local order = ctx.db.orders:get(v.id)
    ctx.db.notes:put { i = v.i, note = tostring(why) .. " " .. tostring(order and order.total) }
    assert(v.qty ~= 9, "refused after writing")
  end }
"""
INDEXED = """job "shop" {{ version = {version}, errors = {{ park = "stop" }} }}
table "owners" [[ id text primary key ]]
local items = table "items" [[ i integer primary key, sku text, owner text references owners ]]
  {{ index = {{ "sku", "owner", "abs(i)" }} }}
from "events" :match "'any'" {{ any = items:put {{ i = "i", sku = "{sku}" }} }}
"""


def rows(server, version, sql):
    with contextlib.closing(sqlite3.connect(f"file:{server.data}/jobs/shop/{version}.db?mode=ro",
                                            uri=True)) as db:
        return db.execute(sql).fetchall()


def events(seed, fault):
    """Returns valid events with one fault in their midst."""
    rng = random.Random(seed)
    made = [{"type": "Placed", "id": f"o{k}"} for k in range(5)]
    made += [{"type": rng.choice(["Line", "Line", "Placed", "Paid"]), "id": f"o{rng.randrange(5)}",
              "line": rng.randrange(3), "qty": rng.randrange(9)} for _ in range(40)]
    made[25:25] = fault
    return [{"i": i, **event} for i, event in enumerate(made)]


FAULTS = [
    [],
    [{"type": "Line", "id": "new", "line": 1, "qty": 1}, {"type": "Placed", "id": "new"}],
    [{"type": "Paid", "id": "new", "qty": 1}, {"type": "Placed", "id": "new"}],
    [{"type": "Line", "id": "o1", "line": 1, "qty": q} for q in (9, 1)],
    [{"type": "Paid", "id": "o1", "qty": 9}],
]


class WriteBack(unittest.TestCase):
    def outcome(self, seed, switches):
        with Server("--topic", "events=1", env={"LEAT_FAIL": switches}) as server:
            server.produce("events", *events(seed, FAULTS[seed]))
            server.terminate()
            server.verb = "run"  # all records are there at the start, so they share a step
            server.args.append(server.file("job.lua", SHOP))
            server.start()
            server.settled("shop")
            parked = rows(server, 1, "select offset, class, message from _leat_parked")
            return [[(*p[:2], str(p[2]).split("job.lua")[-1]) for p in parked],
                    rows(server, 1, "select * from orders"), rows(server, 1, "select * from lines"),
                    [(i, note.split("job.lua")[-1]) for i, note in
                     rows(server, 1, "select * from notes")]]

    def test_both_paths_park_and_write_the_same(self):
        for seed in range(len(FAULTS)):
            with self.subTest(seed):
                self.assertEqual(self.outcome(seed, ""), self.outcome(seed, "plain_tables"))

    def test_negative_control(self):
        self.assertNotEqual(self.outcome(4, "tables_no_redo"), self.outcome(4, "plain_tables"))


class Parked(unittest.TestCase):
    TESTS = Path(__file__).resolve().parents[2]

    def test_a_write_without_its_outcome_overtakes(self):
        leat("test", self.TESTS / "jobs/parked_buffered_creation.lua", code=1,
             env={"LEAT_FAIL": "tables_guess_outcome"})

    def test_the_stored_form_of_the_pool(self):
        leat("test", self.TESTS / "golden/pooled-writes-1.lua")

    def test_a_retry_that_ignores_the_pool_overwrites(self):
        leat("test", self.TESTS / "jobs/parked_pooled_writes.lua", code=1,
             env={"LEAT_FAIL": "pooled_writes_ignored"})

    def test_a_merge_that_loses_columns_overwrites(self):
        leat("test", self.TESTS / "jobs/parked_merged_writes.lua", code=1,
             env={"LEAT_FAIL": "merged_writes_lost"})

    def test_a_shared_slot_is_reported_as_a_doubt(self):
        done = leat("test", self.TESTS / "jobs/parked_shared_slot.lua", code=1,
                    env={"LEAT_FAIL": "one_write_slot"})
        self.assertIn("is retried as an outdated version", done.err)
        self.assertIn("so it may overwrite", done.out)

    def test_the_status_reports_many_tracked_writes(self):
        with Server("--topic", "events=1") as server:
            server.produce("events", {}, *({"first": i} for i in range(0, 50000, 1000)))
            server.terminate()
            server.verb = "run"
            server.args.append(server.file("job.lua", """job "shop" { version = 1 }
                table "t" [[ id integer primary key, n integer ]]
                from "events" :map(function(v, ctx)
                  for id = v.first, v.first + 999 do ctx.db.t:put { id = id, n = 1 } end
                end)"""))
            server.start()
            until("the problem has the number",
                  lambda: "tracks about" in str(server.request("GET", "/v1/status").json))


class History(unittest.TestCase):
    def test_a_write_older_than_the_history_is_warned_of(self):
        for history, warns in (("1s", True), ("1h", False)):
            with self.subTest(history), Server("--topic", "events=1") as server:
                server.produce("events", *({"id": 1, "at": 17 * 10**11 + ms} for ms in (9000, 0)))
                server.terminate()
                server.verb = "run"
                server.args.append(server.file("job.lua", f"""job "shop" {{ version = 1 }}
                    from "events" {{ time = "at" }}
                    :into(table "t" "id integer primary key, at time"
                      {{ history = "{history}" }})"""))
                server.start()
                server.settled("shop")
                self.assertEqual("older than the table's history" in server.trace(), warns)


class DeferredIndexes(unittest.TestCase):
    def begin(self, switches="", records=20):
        server = Server("--topic", "events=1", command="run", env={"LEAT_FAIL": switches})
        self.addCleanup(server.close)
        server.args.append(server.file("job.lua", INDEXED.format(version=1, sku="sku")))
        server.start()
        self.send(server, records)
        return server

    def send(self, server, records):
        if records:
            server.produce("events", *({"i": i, "sku": f"s{i}"} for i in range(records)))
        server.settled("shop")

    def indexes(self, server, version=2):
        return rows(server, version, "select count(*) from sqlite_schema where tbl_name = 'items'"
                                     " and type = 'index'")[0][0]

    def check_switched(self, server):
        server.wait_job("shop", lambda j: j["version"] == 2)
        self.assertEqual(self.indexes(server), 3)
        self.assertEqual(rows(server, 2, "pragma integrity_check"), [("ok",)])
        self.assertEqual(rows(server, 2, "select count(*) from items where sku > ''"), [(20,)])

    def test_indexes_exist_at_the_switch(self):
        server = self.begin()
        server.file("job.lua", INDEXED.format(version=2, sku="sku"))
        self.check_switched(server)

    def test_a_held_version_has_its_indexes(self):
        server = self.begin()
        server.file("job.lua", INDEXED.format(version=2, sku="'other'"))
        leat("switch", "shop", "--hold", "--data", server.data, code=4)
        self.assertEqual(self.indexes(server), 3)

    def test_a_rollback_to_a_version_that_has_read_nothing(self):
        server = self.begin(records=0)
        server.file("job.lua", INDEXED.format(version=2, sku="sku"))
        server.wait_job("shop", lambda j: j["version"] == 2)
        self.send(server, 20)
        leat("rollback", "shop", "--data", server.data)
        self.assertEqual(self.indexes(server, 1), 3)
        self.assertEqual(rows(server, 1, "select count(*) from items where sku > ''"), [(20,)])

    def test_the_inputs_of_a_materialized_view_keep_their_indexes(self):
        server = self.begin("deferred_indexes=trap")
        view = """view "skus" [[ select sku, count(*) as n from items group by sku ]]
            { materialized = true, key = "sku" }"""
        server.file("job.lua", INDEXED.format(version=2, sku="sku") + view)
        server.wait_job("shop", lambda j: j["version"] == 2)

    def test_a_crash_while_indexes_are_created(self):
        server = self.begin("deferred_indexes=kill")
        server.file("job.lua", INDEXED.format(version=2, sku="sku"))
        until("the failpoint kills the server", lambda: not server.is_running())
        self.assertEqual(self.indexes(server), 2)  # the job itself depends on the other two
        server.launch()  # only the sort with bounded memory has this failpoint
        until("the failpoint kills the server again", lambda: not server.is_running())
        self.assertEqual(self.indexes(server), 2)
        server.env["LEAT_FAIL"] = ""
        server.start()
        self.check_switched(server)


if __name__ == "__main__":
    main()
