#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that an event which is decided again after a restore is delivered under its old id, and
that another event never is."""
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import ROOT, Server, leat, main, until
from tests.support.webhook_receiver import Receiver

GOLDEN = ROOT / "tests/golden/event-ids-1.txt"
# The order "late" expires, and that causes a further command.
ORDERS = """job "orders" {}
local order = entity "order" { evolve = function() end }
order:command "place" { create = true, decide = function(c, s, ctx) ctx:event "Placed" end }
order:command "note" { params = { what = "text" },
  decide = function(c, s, ctx) ctx:event(c.what) end }
local function note(id, what) return { command = "note", id = id, params = { what = what } } end
order:events() :process {
  on = function(e, ctx)
    if e.type == "Placed" and e.id == "late" then ctx:deadline("unpaid", ctx.time + 3000) end
    if e.type == "Expired" then return note(e.id, "Closed") end
  end,
  timer = function(_, ctx) return note(ctx.key, "Expired") end,
} :to "orders.commands"
order:events() :select { "id", "type" } :http("web", { path = "/own" })
"""
AUDIT = """job "audit" {}
from "orders.events" :select { "id", "type" } :http("web", { path = "/other" })
"""


class EventIds(unittest.TestCase):
    def setUp(self):
        self.receiver = self.enterContext(Receiver())
        self.server = Server(
            settings=f'return {{ sinks = {{ web = {{ http = "{self.receiver.url}" }} }} }}')
        self.addCleanup(self.server.close)
        self.server.args += [self.server.file("a.lua", ORDERS), self.server.file("b.lua", AUDIT)]
        self.backups = self.server.folder + "/backups"

    def leat(self, *args):
        leat(*args, "--data", self.server.data)

    def send(self, entity, what=None, **more):
        command = {"command": "note", "params": {"what": what}} if what else {"command": "place"}
        self.server.produce("orders.commands", command | {"id": entity} | more)

    def ids(self, entity, what, n=1):
        """Waits for n deliveries of the event by each job, and returns their ids by job."""
        def found():
            return [[r.id for r in self.receiver.under(path)
                     if r.json == {"id": entity, "type": what}] for path in ("/own", "/other")]

        until(self.server.trace, lambda: min(map(len, found())) >= n)
        return found()

    def count_ids(self, entity, what, n):
        return [len(set(ids)) for ids in self.ids(entity, what, n)]

    def restore(self):
        self.server.terminate()
        shutil.rmtree(self.server.data)
        self.leat("restore", self.backups)
        self.server.start()
        for job in "orders", "audit":
            self.leat("outbox", "resume", job, "--reason", "test")

    def test_a_deadline_and_its_saga_keep_their_ids_at_other_offsets(self):
        self.server.start().settled("orders")
        self.send("late")
        self.ids("late", "Placed")
        self.leat("backup", self.backups)
        self.send("lost")
        self.ids("late", "Closed")
        self.restore()
        until("the saga has run", lambda: len(self.server.consume("orders.events")) == 3)
        self.send("late", "End")
        self.ids("late", "End")
        for what in "Expired", "Closed":
            self.assertEqual(self.count_ids("late", what, 1), [1, 1])

    def test_only_the_same_command_gives_the_same_id(self):
        self.server.start().settled("orders")
        for entity in "abc":
            self.send(entity)
        self.ids("c", "Placed")
        self.leat("backup", self.backups)
        for n, order in enumerate(("abc", "cab"), 1):
            keys = {"a": {"key": "retried"}, "b": {"key": f"k{n}"}, "c": {}}
            for entity in order:
                self.send(entity, "Paid", **keys[entity])
            self.assertEqual([self.count_ids(entity, "Paid", n) for entity in "abc"],
                             [[1, 1], [n, n], [n, n]])
            if n == 1:
                self.restore()

    def test_a_job_with_older_events_keeps_to_positions(self):
        value = b'{"entity":"order","id":"a","version":1,"type":"Placed","data":{}}'
        events = batch([(b"a", value, [(b"leat.sequence", b"orders:0")])])
        with Server("-t", "orders.events=1", data=self.server.data, settings="return {}") as idle:
            with idle.connect() as c:
                self.assertEqual(c.produce("orders.events", 0, events)[0], 0)
        self.server.start()
        self.ids("a", "Placed")
        self.send("a", "Paid")
        self.ids("a", "Paid")
        new = until("its event", lambda: self.server.consume("orders.events", "--json")[1:])[0]
        self.assertNotIn("leat.event.id", new["headers"])
        self.assertIn("has events without ids", self.server.trace())

    def test_the_ids_are_those_of_their_first_version(self):
        self.server.start().settled("orders")
        self.send("a", key="k")
        delivery = self.ids("a", "Placed")[0][0]
        event = self.server.consume("orders.events", "--json")[0]["headers"]["leat.event.id"]
        self.assertEqual([event, delivery], GOLDEN.read_text().split())


if __name__ == "__main__":
    main()
