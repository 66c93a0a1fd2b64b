#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that the corrections of keyed outputs have the bytes of ordinary records, in any format.

Two more jobs run the old and the new code from the start. After each change, the last record of
each key in the changed job's topics must equal that of one of them."""
import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.avro_records import Registry, encode, framed, record
from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

PROTO = 'syntax = "proto3"; message Row { int64 id = 1; string town = 2; int64 n = 3; }'
KEY = record(id="int")
# @ is the job's name, KEEP a filter on the input, and EDIT a change of the path to the output.
HEAD = """job "@" { version = VERSION, edition = 4 }
local framed = from "framed" { key_schema = "in-key" } :where "KEEP"
local cdc = from "cdc" { format = "debezium", types = { born = "Date", cash = "Decimal(2)" } }
local t = table "t" "id integer primary key, town text, n integer"
local people = table "people" [[ id integer, town text, n integer, born time, cash decimal(10,2),
                                 primary key (id, town) ]]
framed:into(t)
cdc :where "KEEP" :into(people)
"""
OUTPUTS = {
    "plain": 't:changes() EDIT :to "@.%s"',
    "proto": 't:changes() EDIT :to("@.%s", { schema = "row", key_schema = "in-key" })',
    "proto-key": 't:changelog() EDIT :to("@.%s", { key = "id", key_schema = "row-key" })',
    "counts": 'framed :aggregate { n = count() } :changes() EDIT :to "@.%s"',
    "counts-key": 'framed :aggregate { n = count() } :changes() EDIT '
                  ':to("@.%s", { key_schema = "in-key" })',
    "people": 'people:changes() EDIT :to "@.%s"',
    "people-key": 'people:changelog() EDIT :to("@.%s", { key_schema = "people-key" })',
    "rekeyed": 'cdc :where "KEEP" EDIT :to("@.%s", { key = "n" })',
    "sums": 'cdc :where "KEEP" :by "town" :aggregate { n = count(), cash = sum "dec(cash)" } '
            ':changes() EDIT :to "@.%s"',
}
IN_PLACE = ("plain", "proto", "counts", "counts-key", "people")
OLD, NEW = ("id > 0", ""), ("id ~= 2", ':set { n = "n * 10" }')


class Formats(unittest.TestCase):
    def code(self, job, version, keep, edit):
        text = HEAD + "\n".join(OUTPUTS[name] % name for name in self.outputs)
        for mark, value in ("@", job), ("VERSION", str(version)), ("KEEP", keep), ("EDIT", edit):
            text = text.replace(mark, value)
        return self.server.file(f"{job}.lua", text)

    def start(self, outputs, new):
        self.outputs = outputs
        topics = ["framed", "cdc", *(f"{j}.{o}" for j in ("j", "old", "new") for o in outputs)]
        self.server = self.enterContext(Server(*(a for t in topics for a in ("-t", f"{t}=1"))))
        registry = Registry(self.server.registry)
        self.key_id = registry.register("in-key", KEY)
        registry.register("people-key", record(id="long", town="string"))
        for subject, text in ("row", PROTO), ("row-key", PROTO.partition(" string")[0] + "}"):
            registry.call("POST", f"/subjects/{subject}/versions",
                          {"schema": text, "schemaType": "PROTOBUF"})
        self.server.terminate()
        self.server.args += [self.code("j", 1, *OLD), self.code("old", 1, *OLD),
                             self.code("new", 1, *new)]
        self.server.start()
        self.send(1, 2, 3)
        self.expect_like("old")

    def send(self, *ids):
        with self.server.connect() as c:
            for i in ids:
                row = {"id": i, "town": f"town{i}", "n": i + 4}
                event = {"op": "c", "after": row | {"born": 9000 + i, "cash": "BNI="}}
                for topic, key, value in (
                        ("framed", framed(self.key_id, encode(KEY, row)), row),
                        ("cdc", json.dumps({"id": i, "town": row["town"]}).encode(), event)):
                    self.assertEqual(
                        c.produce(topic, 0, batch([(key, json.dumps(value).encode())]))[0], 0)

    def contents(self, job):
        self.assertEqual(self.server.settled(job)["parked"], 0)
        with self.server.connect() as c:
            last = {(name, r.key): (r.value, r.headers) for name in self.outputs
                    for r in c.records(f"{job}.{name}", 0)}
        return {key: value for key, value in last.items() if value[0] is not None}

    def expect_like(self, job):
        def difference():
            has, wanted = self.contents("j"), self.contents(job)
            return {key: (has.get(key), wanted.get(key)) for key in has | wanted
                    if has.get(key) != wanted.get(key)}
        until(difference, lambda: not difference())
        self.assertCountEqual({name for name, _ in self.contents("j")}, self.outputs)

    def run_leat(self, *args):
        leat(*args, "--data", self.server.data)

    def test_a_switch_and_a_rollback(self):
        self.start(OUTPUTS, NEW)
        self.code("j", 2, *NEW)
        said = leat("switch", "j", "--data", self.server.data, code=4).out
        self.assertIn("topic j.counts: 2 keys to update, 1 to delete", said)
        self.run_leat("switch", "j", "--accept")
        self.expect_like("new")
        self.send(1, 2)
        self.expect_like("new")
        self.run_leat("rollback", "j", "--accept")
        self.expect_like("old")

    def test_another_key_schema_deletes_the_keys_of_the_old_one(self):
        self.start(["people-key"], OLD)
        registry = Registry(self.server.registry)
        registry.register("town-key", record(town="string"))
        path = Path(self.code("j", 2, *OLD))
        path.write_text(path.read_text().replace('key_schema = "people-key"',
                                                 'key = "town", key_schema = "town-key"'))
        self.run_leat("switch", "j", "--accept")
        until("only the new keys are left", lambda: [
            key[6:] for _, key in self.contents("j")] == [b"town1", b"town2", b"town3"])
        self.run_leat("rollback", "j", "--accept")
        self.expect_like("old")

    def test_a_reload(self):
        self.start(IN_PLACE, (OLD[0], NEW[1]))
        self.code("j", 1, OLD[0], NEW[1])
        self.run_leat("reload", "j")
        self.expect_like("new")


if __name__ == "__main__":
    main()
