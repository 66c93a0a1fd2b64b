#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that pass-through Avro fields keep their exact bytes through operators, Lua and state."""
import contextlib
import sqlite3
import struct
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.avro_records import Registry, framed, long
from tests.support.raw_kafka import batch, parse_batches
from tests.support.server import Server, main, until


def logical(kind, name):
    return {"type": kind, "logicalType": name}


def text(s):
    return long(len(s)) + s


MICROS = logical("long", "timestamp-micros")
AT = 1738555506007001
ENUM = {"type": "enum", "name": "Level", "symbols": ["LOW", "HIGH"]}
INNER = {"type": "record", "name": "Inner", "fields": [{"name": "a", "type": "long"}]}
# Each field: its type, and bytes that would change if the value were decoded and encoded again.
FIELDS = {
    "at": (MICROS, long(AT)),
    "nanos": (logical("long", "local-timestamp-nanos"), long(AT * 1000 + 3)),
    "early": (MICROS, long(-1)),
    "never": (logical("long", "timestamp-millis"), long(2**63 - 1)),
    "clock": (["null", logical("long", "time-micros")], long(1) + long(3600000950)),
    "day": (["long", logical("int", "date")], long(1) + long(20000)),
    "small": (["int", "long"], long(1) + long(5)),
    "half": (["float", "double"], long(1) + struct.pack("<d", 0.5)),
    "nan": ("double", struct.pack("<d", float("inf"))),
    "level": (["string", ENUM], long(1) + long(1)),
    "raw": (["string", "bytes"], long(1) + text(b"abc")),
    "loose": ([INNER, {"type": "map", "values": "long"}],
              long(1) + long(1) + text(b"a") + long(4) + long(0)),
    "list": ({"type": "array", "items": ["int", MICROS]},
             long(2) + long(1) + long(AT) + long(1) + long(1000) + long(0)),
    "carrier": (["string", "null"], long(1)),
}
SCHEMA = {"type": "record", "name": "Row", "fields": [
    {"name": "n", "type": "long"},
    *({"name": name, "type": kind, **({"default": "post"} if name == "carrier" else {})}
      for name, (kind, _) in FIELDS.items())]}
MOVED = b"".join(raw for _, raw in FIELDS.values())
JOB = """
job "mover" { version = 1 }
local names, rows = { %s }, from "rows" { schema = "rows-value" }
local function out(stream, topic) stream:to(topic, { schema = "rows-value" }) end
local function fields(prefix)
  local all = {}
  for _, name in ipairs(names) do all[name] = prefix .. name end
  all.n = "n"
  return all
end
out(rows:set { n = "n + 0" }, "set")
out(rows:select(fields ""), "select")
out(rows:map(function(r) return with(r, { n = r.n }) end), "with")
out(rows:map(function(r) local c = copy(r); c.n = r.n; return c end), "copy")
local one = rows:by "'all'"
out(one:lag { prev = "$value" } :where "prev ~= nil" :select(fields "prev."), "lag")
out(one:process { on = function(r, ctx)
  if ctx.state.first then
    ctx.state.first.n = r.n
    return ctx.state.first
  end
  ctx.state.first = r
end }, "state")
out(one:process { on = function(r, ctx)
  local before = ctx.state.held
  ctx.state.held = copy(r)
  return before
end }, "before")
rows:select { "at", "nanos", "early", "clock", "day", "raw", "carrier" } :to "json"
rows:map(function(r)
  return { whole = r.raw, part = r.raw:sub(2), size = #r.raw, same = r.raw == "abc" }
end) :to "binary"
rows:into(table "fine" [[ at time(6) primary key ]])
rows:dedupe { by = "at", within = "1d" } :by "at" :aggregate { n = count() } :into "instants"
""" % ", ".join(f'"{name}"' for name in FIELDS)


class PassThrough(unittest.TestCase):
    def setUp(self):
        self.server = Server("--topic", "rows=1", command="run")
        self.server.args.insert(0, self.server.file("job.lua", JOB))
        self.enterContext(self.server)
        self.id = Registry(self.server.registry).register("rows-value", SCHEMA)
        until("the job is loaded", lambda: self.server.get("/status").json["jobs"][0]["version"])

    def send(self, payload):
        with self.server.connect() as c:
            self.assertEqual(c.produce("rows", 0, batch([(None, framed(self.id, payload))]))[0], 0)
        self.server.settled("mover")

    def rows(self, sql):
        with contextlib.closing(sqlite3.connect(Path(self.server.data, "jobs/mover/1.db"))) as db:
            return db.execute(sql).fetchall()

    def last(self, topic):
        with self.server.connect() as c:
            batches = parse_batches(c.fetch(topic, 0, 0)[4])
        return [r.value for b in batches for r in b.records][-1]

    def test_fields_keep_their_bytes(self):
        self.send(long(1) + MOVED)
        self.server.terminate()
        self.server.start()
        self.send(long(2) + MOVED)
        self.assertEqual(self.rows("select message from _leat_parked"), [])
        for topic in ("set", "select", "with", "copy", "lag", "state"):
            want = framed(self.id, long(2) + MOVED)
            # these two outputs go through Lua, which loses the map type
            if topic in ("copy", "state"):
                want = want.replace(FIELDS["loose"][1], long(0) + long(4))
            with self.subTest(topic):
                self.assertEqual(self.last(topic).hex(" "), want.hex(" "))
        self.assertEqual(self.last("json"),
                         b'{"at":1738555506007.001,"nanos":1738555506007.001003,"early":-0.001,'
                         b'"clock":3600000.95,"day":1728000000000,"raw":"YWJj","carrier":null}')

    def test_bytes_that_look_like_text_stay_bytes_in_lua(self):
        self.send(long(1) + MOVED)
        self.assertEqual(self.last("binary"),
                         b'{"part":"YmM=","same":true,"size":3,"whole":"YWJj"}')

    def test_a_whole_millisecond_takes_no_digits_from_the_record_before(self):
        whole = MOVED.replace(long(AT), long(AT - 1), 1)
        self.send(long(1) + MOVED)
        self.send(long(2) + whole)
        self.send(long(3) + MOVED)
        self.assertTrue(self.last("before").startswith(framed(self.id, long(2) + long(AT - 1))))

    def test_times_a_microsecond_apart_are_two_keys(self):
        self.send(long(1) + MOVED)
        self.send(long(2) + MOVED.replace(long(AT), long(AT + 1), 1))
        self.assertEqual(self.rows("select at from fine"), [(AT,), (AT + 1,)])
        self.assertEqual(self.server.leat("query", "mover", "select * from instants", "--csv")
                         .out.split()[1:],
                         ["2025-02-03T04:05:06.007001Z,1", "2025-02-03T04:05:06.007002Z,1"])


if __name__ == "__main__":
    main()
