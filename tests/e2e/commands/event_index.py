#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that showing an entity reads only its own events, and finds the same ones as a scan.

    event_index.py [--cluster leat|kafka]
"""
import contextlib
import random
import shutil
import sqlite3
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster
from tests.support.server import ROOT, Server, leat, main

OPTIONS = kafka_test_cluster.options()
GOLDEN = ROOT / "tests/golden/event-index-1.txt"
JOB = """job "j" { version = %d }
for _, kind in ipairs { "a", "b" } do
  local e = entity(kind) { state = { large = kind == "b" and ("x"):rep(3000) or nil },
    evolve = function(s, e) assert(not e.data.fails) end }
  for name, create in pairs { make = true, add = false } do
    e:command(name .. kind) { path = "/" .. name .. "/" .. kind .. "/:id", create = create,
      params = { n = "integer", fails = "bool", size = "integer" },
      decide = function(c, s, ctx)
        for i = 1, c.n do
          ctx:event("Added", { fails = c.fails and i == c.n, text = ("x"):rep(c.size) })
        end
      end }
  end
  e:events() :map(function(v) return { id = v.id, n = v.version } end)
    :into(table(kind) "id text primary key, n integer")
end
"""


class Index(unittest.TestCase):
    def start(self, *args, fail=""):
        self.server = Server(*args, env={"LEAT_FAIL": fail})
        self.server.args.append(self.server.file("j.lua", JOB % 1))
        self.enterContext(self.server)
        self.versions = {}

    def restart(self, fail=""):
        self.server.kill()
        self.server.env["LEAT_FAIL"] = fail
        self.server.start().settled("j")

    def add(self, entity, n, fails=False, size=0):
        path = f"/{'add' if entity in self.versions else 'make'}/{entity}?wait=60000"
        reply = self.server.request("POST", path, {"n": n, "fails": fails, "size": size})
        self.assertEqual(reply.status, 500 if fails else 200, reply.body)
        if not fails:
            self.versions[entity] = reply.json["version"]

    def fill(self, seed):
        r = random.Random(seed)
        for _ in range(20):
            self.add(r.choice(["a/x", "b/x", "a/y"]), r.choice([1, 2, 31, 32]), r.random() < 0.2)

    def events(self, entity, limit):
        items, after = [], ""
        while after is not None:
            page = self.server.get(f"/v1/jobs/j/entities/{entity}?limit={limit}{after}").json
            items += page["events"]["items"]
            after = page["events"]["next"] and f"&after={page['events']['next']}"
        self.assertEqual([x["value"]["version"] for x in items],
                         list(range(self.versions[entity], 0, -1)))
        return items

    def all_events(self, limit):
        return [self.events(entity, limit) for entity in ("a/x", "b/x", "a/y")]

    def stored_rows(self, version):
        with contextlib.closing(sqlite3.connect(f"{self.server.data}/jobs/j/{version}.db")) as db:
            tables = db.execute("select name from sqlite_schema where name glob '_leat_state_*'")
            rows = [f"{row[0]} {row[2]} {row[3][-140:].hex()}\n" for name, in tables.fetchall()
                    for row in db.execute(f'select * from "{name}"')]
        return "".join(rows)

    def scans(self):
        def bytes_read():
            return int(Path(f"/proc/{self.server.process.pid}/io").read_text().split()[1])

        before = bytes_read()
        self.events("a/old", 7)
        return bytes_read() - before > 1_000_000

    def test_events_without_an_index_are_scanned_until_a_rebuild(self):
        self.start()
        self.add("a/old", 40)
        for seed, fail in enumerate(("plain_event_index", "")):
            self.fill(seed)
            for _ in range(2):
                self.add("a/busy", 100, size=5000)
            self.add("a/old", 1)
            self.assertEqual(self.scans(), seed == 1)
            self.restart(fail)
        self.fill(2)
        scanned = self.all_events(1000)
        self.assertEqual(self.all_events(9), scanned)

        self.server.file("j.lua", JOB % 2)
        for command in "reload", "switch":
            leat(command, "j", "--data", self.server.data)
        self.assertEqual((self.scans(), self.all_events(32)), (False, scanned))
        self.server.terminate()
        shutil.rmtree(self.server.data + "/jobs/j")
        self.restart()
        self.add("a/old", 1)
        self.assertEqual((self.scans(), self.all_events(33)), (False, scanned))

    def test_other_readers_of_the_state_ignore_the_index(self):
        self.start()
        self.add("a/x", 100)
        self.add("a/y", 1)
        operators = self.server.get("/v1/jobs/j").json["operators"]
        self.assertEqual([x["rows"] for x in operators if x["what"].startswith("entity")], [2, 0])
        self.server.terminate()
        for command in "replay j", "why j a x", "storage j", "verify":
            leat(*command.split(), "--data", self.server.data)

    def test_an_older_database_indexes_its_missing_events_also_when_they_are_parked(self):
        self.start()
        folder, saved = self.server.data + "/jobs/j", self.server.folder + "/saved"
        self.add("a/old", 30)
        self.server.terminate()
        shutil.copytree(folder, saved)
        self.restart()
        self.add("a/old", 40)
        for _ in range(3):
            self.add("a/busy", 30, size=15000)
        expected = self.events("a/old", 1000)
        self.server.terminate()
        shutil.rmtree(folder)
        shutil.move(saved, folder)

        # The first event of a block fails, after it has moved the previous block to a row.
        self.server.args.append("--from-now")
        self.server.file("j.lua", (JOB % 1).replace(
            "return { id", "assert(v.id ~= 'old' or v.version ~= 33) return { id"))
        self.restart()
        self.assertEqual(self.server.get("/v1/jobs/j/entities/a/old").json["version"], 32)
        self.assertEqual(self.events("a/old", 1000), expected)
        self.server.file("j.lua", JOB % 1)
        self.restart()
        leat("dlq", "retry", "j", "--all", "--data", self.server.data)
        self.add("a/old", 1)
        self.assertEqual((self.scans(), self.events("a/old", 9)[1:]), (False, expected))

    def test_a_step_that_rewrites_all_states_keeps_the_index(self):
        self.start(fail="roomy_cache")
        for entity, n in ("a/x", 40), ("a/y", 90), ("a/x", 1):
            self.add(entity, n)
        # The last step of the rebuild changes both entities.
        self.server.file("j.lua", JOB.replace("%d", '2, commit = { records = 50, every = "1h" }'))
        for command in "reload", "switch":
            leat(command, "j", "--data", self.server.data)
        self.server.terminate()
        self.assertEqual(self.stored_rows(2), self.stored_rows(1))

    def test_on_an_external_cluster_offsets_are_not_sequence_numbers(self):
        cluster = self.enterContext(kafka_test_cluster.cluster(OPTIONS))
        self.start("--kafka", cluster.address, fail="entity_refuses_scans")
        self.fill(0)
        for _ in range(45):
            self.add("a/busy", 100)
        self.fill(1)
        newest = self.all_events(70)[0][0]
        self.assertNotEqual(newest["headers"]["leat.sequence"], f"j:{newest['offset']}")

    def test_the_rows_are_those_of_the_first_version(self):
        self.start()
        for entity, n in ("a/x", 30), ("a/y", 64), ("a/x", 5), ("b/z", 2):
            self.add(entity, n)
        self.server.terminate()
        self.assertEqual(self.stored_rows(1), GOLDEN.read_text())


if __name__ == "__main__":
    main()
