#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests jobs that read and write subjects, through schema changes and registry outages."""
import json
import sqlite3
import sys
import unittest
import uuid
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.avro_records import (
    RefusedError,
    Registry,
    Schema,
    encode,
    field,
    framed,
    long,
    record,
)
from tests.support.raw_kafka import batch, parse_batches
from tests.support.server import Server, leat, main, until

NOTE = field(["null", "string"], default=None)
FIELDS = {"id": "int", "kg": "double", "note": NOTE, "fax": NOTE,
          "site": field("string", default="")}
V1 = record(**FIELDS)
TABLE = """job "scale" { version = 1 }
local rows = table "rows" [[ id integer primary key, kg real, note text ]]
local weights = from "weights" { schema = "weights-value" }
weights:select { "id", "kg" }
  :into(rows)
weights:where(function(r) return r.note ~= nil end) :to "noted"
"""


def without(name: str, **more: Any) -> Schema:
    return record(**{k: v for k, v in FIELDS.items() if k != name}, **more)


class Case(unittest.TestCase):
    def start(self, job: str, schema: Any = V1, settings: str = "", kind: str = "AVRO") -> None:
        """Starts the job before its subject exists, so that the job has to wait for it."""
        self.server = Server(command="run", settings=f"return {{ {settings} }}")
        self.file = self.server.file("job.lua", job)
        self.server.args += [self.file, "--topic", "weights=1"]
        self.enterContext(self.server)
        self.registry = Registry(self.server.registry)
        waiting, = self.server.get("/status").json["jobs"]
        self.assertEqual(waiting["state"], "waiting")
        self.assertIn("subject weights-value", waiting["why"])
        self.assertEqual(waiting["reason"], "subject-missing")
        self.id = self.registry.register("weights-value", schema, kind)
        until("the job is loaded", lambda: self.server.get("/status").json["jobs"][0]["version"])

    def send(self, *records: Any) -> dict[str, Any]:
        """Sends values or (key, value, headers) tuples, and returns the job's status afterwards."""
        with self.server.connect() as c:
            error, _ = c.produce("weights", 0, batch(
                [r if isinstance(r, tuple) else (None, r) for r in records]))
        self.assertEqual(error, 0)
        return self.server.settled("scale")

    def write(self, schema: Schema, *values: dict[str, Any], force: bool = False) -> dict[str, Any]:
        schema_id = self.registry.register("weights-value", schema, force=force)
        return self.send(*(framed(schema_id, encode(schema, v)) for v in values))

    def sql(self, statement: str, version: int = 1) -> list[Any]:
        db = sqlite3.connect(f"{self.server.data}/jobs/scale/{version}.db")
        self.addCleanup(db.close)
        return db.execute(statement).fetchall()

    def published(self, topic: str) -> list[Any]:
        with self.server.connect() as c:
            return [r for b in parse_batches(c.fetch(topic, 0, 0)[4]) for r in b.records]

    def refusal(self, schema: Any, kind: str = "AVRO") -> str:
        with self.assertRaises(RefusedError) as refused:
            self.registry.register("weights-value", schema, kind)
        self.assertRegex(str(refused.exception), "^409 ")
        return str(refused.exception)

    def plan(self, code: int) -> str:
        return leat("plan", self.file, "--data", self.server.data, code=code).out

    def refused_reload(self) -> str:
        return leat("reload", "scale", "--data", self.server.data, code=1).err

    def reload(self) -> None:
        self.assertEqual(self.server.request("POST", "/v1/jobs/scale/reload", {}).status, 200)


class Changes(Case):
    def test_fields_can_be_added_and_removed_unless_the_job_uses_them(self) -> None:
        self.start(TABLE)
        self.write(V1, {"id": 1, "kg": 1.5, "fax": "12"})
        v2 = record(**FIELDS | {"id": "long", "gift": NOTE})
        self.write(v2, {"id": 2 ** 40, "kg": 2.5, "gift": "yes"})
        v3 = record(**{k: v for k, v in FIELDS.items() if k != "fax"} | {"id": "long"})
        status = self.write(v3, {"id": 3, "kg": 3.5, "note": "wet"})
        self.assertEqual(self.sql("select id, kg from rows"), [(1, 1.5), (3, 3.5), (2 ** 40, 2.5)])
        self.assertEqual([r.value for r in self.published("noted")],
                         [framed(3, encode(v3, {"id": 3, "kg": 3.5, "note": "wet"}))])
        self.assertEqual(status["parked"], 0)
        self.assertIn("weights-value has version 3, and the job reads 1",
                      self.server.leat("status").out)

        self.assertRegex(self.refusal(record(id="long", kg="double")),
                         r"note: it is no longer written, and job scale uses it \(\S*job.lua:6\)")
        self.assertRegex(self.refusal(record(id="long", kg=["double", "string"], note=NOTE)),
                         r"kg: its type changes from double to double\|string.*job.lua:4")
        self.assertIn("nothing has changed", self.plan(0))
        self.reload()
        self.assertEqual(self.server.settled("scale")["schema_note"], "")
        self.assertEqual(self.sql("select id, subject, version from _leat_schemas"),
                         [(n, "weights-value", n) for n in (1, 2, 3)])

    def test_a_restart_does_not_stop_a_job_that_a_reload_would_rebuild(self) -> None:
        self.start(TABLE)
        declared = record(**FIELDS | {"kg": field("double", unit="kg")})
        self.write(declared, {"id": 1, "kg": 1.5})
        self.assertIn('unit "kg"', self.plan(2))
        self.server.terminate()
        self.server.start()
        self.write(declared, {"id": 2, "kg": 2.5})
        self.assertEqual(self.sql("select count(*) from rows"), [(2,)])
        self.assertIn("with the schemas of the last run", self.server.trace())

    def test_a_run_to_the_end_does_not_wait_for_a_subject_for_ever(self) -> None:
        server = Server("--until", "end", command="run")
        self.addCleanup(server.close)
        server.args.append(server.file("job.lua", TABLE))
        self.assertRegex(server.refused(), "subject weights-value.*cannot reach the end")

    def test_a_forced_change_parks_its_records_until_the_job_is_fixed(self) -> None:
        self.start(TABLE)
        status = self.write(without("kg", grams="int"), {"id": 1, "grams": 1500}, force=True)
        self.assertEqual(status["parked"], 1)
        self.assertIn("version 2 of weights-value (id 2) cannot be read: kg is missing from the "
                      "writer's schema",
                      status["schema_why"])
        self.write(V1, {"id": 2, "kg": 2.0})
        self.assertEqual(self.sql("select id from rows"), [(2,)])


def orders(*symbols: str) -> Schema:
    def enum(name: str) -> Schema:
        return {"type": "enum", "name": name, "symbols": ["NEW", *symbols], "default": "NEW"}

    inner = record(city="string", kind=enum("Kind")) | {"name": "Address"}
    return record(id="int", st=enum("State"), address=inner)


def order(number: int, st: str = "NEW", kind: str = "NEW") -> dict[str, Any]:
    return {"id": number, "st": st, "address": {"city": "Oslo", "kind": kind}}


ORDERS = """job "scale" { version = %d, edition = 4 %s }
local s = from "weights" { schema = "weights-value" }
"""
TOTALS = 's:by "st" :aggregate { n = count() } :into "totals"\n'


class AlteredValues(Case):
    def altered(self, version: int = 1) -> int:
        rows = self.sql("select value from _leat_numbers where name = 'altered weights'", version)
        return sum(n for n, in rows)

    def note(self, count: int) -> dict[str, Any]:
        job = self.server.wait_job("scale", lambda j: f"in {count} record" in
                                   j.get("incomplete", {}).get("why", ""))
        return dict(job["incomplete"])

    def test_a_default_symbol_is_reported_until_the_job_is_rebuilt(self) -> None:
        self.start(ORDERS % (1, "") + TOTALS, orders("PAID"))
        newer = orders("REFUNDED", "PAID")
        self.write(newer, order(1, "PAID"), order(2, "REFUNDED"), order(3, kind="REFUNDED"))
        self.assertEqual(self.note(1)["tables"], ["totals"])
        self.write(newer, order(4, "REFUNDED"))
        self.assertRegex(self.note(2)["why"], "weights, so table totals may be wrong.*version")
        self.reload()
        self.write(newer, order(5, "REFUNDED"))
        self.assertEqual(self.altered(), 2)
        self.assertEqual(dict(self.sql("select st, n from totals")),
                         {"NEW": 3, "PAID": 1, "REFUNDED": 1})
        self.note(2)
        self.assertIn("in 2 records of topic weights", self.plan(0))
        self.assertIn("in 1 record of topic weights", self.server.trace())

        # A migrated table stays wrong, and a recomputed one is right.
        self.switch(2, ", rebuild = { carry = true }")
        self.note(2)
        self.switch(3, "")
        self.assertEqual(self.altered(3), 0)
        self.assertEqual(dict(self.sql("select st, n from totals", 3)),
                         {"NEW": 1, "PAID": 1, "REFUNDED": 3})
        self.server.wait_job("scale", lambda j: "incomplete" not in j)

    def switch(self, version: int, settings: str) -> None:
        self.server.file("job.lua", ORDERS % (version, settings) + TOTALS)
        leat("switch", "scale", "--accept", "--data", self.server.data)
        self.server.wait_job("scale", lambda j: j["version"] == version and "answers" not in j)

    def test_a_new_field_counts_only_where_a_copy_drops_its_value(self) -> None:
        def version(**more: Any) -> Schema:
            inner = record(city="string", **more) | {"name": "Address"}
            return record(id="int", address=inner, **more)

        into = ':into(table "t" "id integer primary key, address json")'
        for steps, count in (
                (':to "out"', 0),
                (':select { "id", city = "address.city" } :to "out"', 0),
                (':map(function(r) return { city = r.address.city } end) :to "out"', 0),
                (into, 1),
                (':select { place = "address" } :to "out"', 1),
                (':map(function(r) return { place = r.address } end) :to "out"', 1),
                (':to("out", { format = "json" })', 2)):
            with self.subTest(steps):
                self.start(ORDERS % (1, "") + "s" + steps, version())
                status = self.write(version(zip=NOTE), {"id": 1, "address": {"city": "a"}},
                                    {"id": 2, "address": {"city": "a"}, "zip": "1"},
                                    {"id": 3, "address": {"city": "a", "zip": "1"}})
                self.assertEqual((status["parked"], self.altered()), (0, count))
                self.doCleanups()

    def test_a_field_that_the_jobs_version_has_removed_does_not_count(self) -> None:
        self.start(ORDERS % (1, "") + 's:to("out", { format = "json" })')
        self.registry.register("weights-value", without("fax"))
        self.reload()
        self.send(framed(self.id, encode(V1, {"id": 1, "kg": 1.5, "fax": "12"})))
        self.assertEqual((len(self.published("out")), self.altered()), (1, 0))

    def test_a_new_branch_of_a_oneof_is_reported_and_the_advice_restores_it(self) -> None:
        proto = '''syntax = "proto3"; message Weight { int32 id = 1; Unit unit = 2; %s }
            message Unit { oneof kind { int32 kg = 1; %s } }'''
        with Server("--topic", "weights=1") as self.server:
            def register(*fields: str) -> int:
                body = {"schemaType": "PROTOBUF", "schema": proto % fields}
                return int(Registry(self.server.registry).call(
                    "POST", "/subjects/weights-value/versions", body)["id"])

            register("", "")
            file = self.server.file("job.lua", """job "scale" { edition = 5 }
                from "weights" { schema = "weights-value" }
                  :into(table "t" "id integer primary key, unit json")""")
            deploy = "deploy", file, "--data", self.server.data
            leat(*deploy)
            newer = register("int32 site = 3;", "int32 lb = 2;")
            status = self.send(framed(newer, bytes.fromhex("00 0801 12020805 1807")))
            self.assertEqual(self.altered(), 0)
            self.assertRegex(status["schema_note"], r"`leat deploy \S*job.lua` applies")
            self.send(framed(newer, bytes.fromhex("00 0802 12021005")))
            self.assertIn("--recompute", self.note(1)["why"])
            leat(*deploy, "--recompute")
            self.server.wait_job("scale", lambda j: "incomplete" not in j and not j["schema_note"])
            self.assertEqual(self.sql("select unit from t where id = 2", 2), [('{"lb":5}',)])

    def test_only_values_that_the_job_reads_or_encodes_again_count(self) -> None:
        # The first record has a new `st`, and the other two have a new `address.kind`.
        for steps, count in (
                (':to "out"', 0),
                (':where "id > 0" :to "out"', 0),
                (':select { "id", city = "address.city" } :to "out"', 0),
                (':map(function(r) return { id = r.id } end) :to "out"', 0),
                (':where "st == \'NEW\'" :to "out"', 1),
                (':select { "id", k = "address.kind" } :to "out"', 2),
                (':select { "id", "address" } :to "out"', 2),
                (':set { seen = true } :to "out"', 3),
                (':map(function(r) return { all = r } end) :to "out"', 3),
                (':map(function(r) return with(r, { id = 0 }) end) :to "out"', 3),
                (':to("out", { format = "json" })', 3)):
            with self.subTest(steps):
                self.start(ORDERS % (1, "") + "s" + steps, orders())
                status = self.write(orders("X"), order(1, "X"), order(2, kind="X"),
                                    order(3, kind="X"))
                self.assertEqual((status["parked"], self.altered()), (0, count))
                self.doCleanups()

    def test_a_retried_record_counts_once(self) -> None:
        job = ORDERS.replace("-value", "-value@1") % (1, "")
        job += 's:where(function(r) return r.st ~= %s end) :to "out"'
        self.start(job.replace("@1", "") % 'error("no")', orders())
        self.assertEqual(self.write(orders("X"), order(1, "X"))["parked"], 1)
        self.assertEqual(self.altered(), 0)
        self.server.file("job.lua", job % '""')
        self.reload()
        leat("dlq", "retry", "scale", "--all", "--data", self.server.data)
        until("the retry is committed", self.altered)
        self.assertEqual(self.altered(), 1)

    def test_a_switch_shows_the_avro_outputs_that_differ(self) -> None:
        job = 's:select { "id", n = "id * %d" } :to("out", { schema = out, format = "avro" })'
        job = 'local out = schema "Out" { id = "integer", n = "integer" }\n' + job
        self.start(ORDERS % (1, "") + job % 2, orders())
        self.write(orders(), order(7))
        self.server.file("job.lua", ORDERS % (2, "") + job % 3)
        done = leat("switch", "scale", "--data", self.server.data, code=4)
        self.assertIn('version 1: {"id":7,"n":14}', done.out)
        self.assertIn('version 2: {"id":7,"n":21}', done.out)


class Records(Case):
    def test_bad_records_are_parked_and_can_be_edited_as_json(self) -> None:
        lists = record(**FIELDS, opens=field(logical("int", "time-millis"), default=0),
                       parts=field({"type": "array", "items": "null"}, default=[]))
        self.start(TABLE, lists)
        good = encode(lists, {"id": 1, "kg": 1.0})
        bad = {b'{"id":7,"kg":7}': ("decode", "looks like plain JSON"),
               framed(-1, good): ("schema", "unknown schema id -1"),
               framed(1, good[:4]): ("decode", "truncated"),
               framed(1, good + b"x"): ("decode", "left over"),
               framed(1, good[:-1] + long(2 ** 60)): ("decode", "element count exceeds"),
               framed(1, encode(lists, {"id": 9, "kg": float("nan")})): ("number", "not finite")}
        self.send(*bad, framed(1, good))
        self.assertEqual(self.sql("select id from rows"), [(1,)])
        parked = self.sql("select class, message from _leat_parked order by id")
        self.assertEqual([kind for kind, _ in parked], [kind for kind, _ in bad.values()])
        for (_, message), (_, words) in zip(parked, bad.values(), strict=True):
            self.assertIn(words, message)

        leat("dlq", "edit", "scale", "1", "--data", self.server.data,
             stdin='{"id":7,"kg":7,"note":"by hand","opens":"00:00:01.000"}')
        leat("dlq", "retry", "scale", "1", "--data", self.server.data)
        until("the edited record has run", lambda: self.sql("select 1 from rows where id = 7"))
        self.server.settled("scale")
        self.assertEqual([r.value for r in self.published("noted")],
                         [framed(1, encode(lists, {"id": 7, "kg": 7, "note": "by hand",
                                                   "opens": 1000}))])

    def test_a_header_names_the_schema_and_no_registry_is_needed_again(self) -> None:
        self.start(TABLE)
        v2 = without("fax")
        self.write(v2, {"id": 1, "kg": 1.0})
        guid = uuid.UUID(self.registry.call("GET", "/schemas/ids/1")["guid"]).bytes
        payload = encode(V1, {"id": 2, "kg": 2.0, "note": "n"})
        self.send((None, payload, [(b"__value_schema_id", b"\1" + guid), (b"site", b"web")]))
        noted, = self.published("noted")
        self.assertEqual((noted.value, list(noted.headers)),
                         (framed(1, payload), [(b"site", b"web")]))

        self.server.terminate()
        self.assertIn("reproduces its stored rows",
                      leat("replay", "scale", "--data", self.server.data).out)
        Path(self.server.folder, "schemas").mkdir()
        self.server.file("schemas/weights-value.avsc", json.dumps(v2))
        self.server.registry_port = None
        self.server.args += ["--registry-listen", "none"]
        self.server.file("job.lua", TABLE.replace("version = 1", "version = 2"))
        self.server.start()
        self.server.wait_job("scale", lambda j: j["version"] == 2 and "answers" not in j)
        self.assertEqual(self.sql("select id, kg from rows", 2), [(1, 1.0), (2, 2.0)])

    def test_json_schema(self) -> None:
        properties = {"id": {"type": "integer"}, "kg": {"type": "number", "maximum": 10},
                      "note": {"type": "string"}}
        v1 = {"type": "object", "properties": properties, "required": ["id", "kg"]}
        self.start(TABLE, v1, kind="JSON")
        wider = {**v1, "properties": {**properties, "kg": {"type": "number", "maximum": 99}}}
        self.assertEqual(self.registry.register("weights-value", wider, "JSON"), 2)
        self.send(framed(1, b'{"id":1,"kg":5}'), framed(1, b'{"id":2,"kg":50}'),
                  framed(2, b'{"id":3,"kg":50}'))
        self.assertEqual(self.sql("select id from rows"), [(1,), (3,)])
        (kind, message), = self.sql("select class, message from _leat_parked")
        self.assertEqual(kind, "schema")
        self.assertRegex(message, "kg.*10")
        self.assertIn("job scale uses it", self.refusal(
            {**wider, "properties": {k: v for k, v in wider["properties"].items() if k != "note"}},
            "JSON"))


OUTPUTS = """job "scale" { version = 1 }
local light = schema "light" { id = "integer", %s }
local weights = from "weights" { schema = "weights-value" } :select { "id", %s }
weights:to("plain", { schema = light })
weights:to("light", { schema = light, format = "avro" })
"""


class Outputs(Case):
    def test_an_inline_schema_is_registered_if_the_format_asks_for_it(self) -> None:
        self.start(OUTPUTS % ('kg = "number"', '"kg"'))
        self.write(V1, {"id": 1, "kg": 1.5})
        made = self.registry.call("GET", "/subjects/light-value/versions/latest")
        self.assertEqual(self.registry.call("GET", "/subjects"), ["light-value", "weights-value"])
        row = {"id": 1, "kg": 1.5}
        self.assertEqual([r.value for r in self.published("light")],
                         [framed(made["id"], encode(json.loads(made["schema"]), row))])
        self.assertEqual([json.loads(r.value) for r in self.published("plain")], [row])

        self.server.file("job.lua", OUTPUTS % ('kg = "number", n = "integer"', '"kg", n = "id"'))
        self.assertRegex(self.refused_reload(), "optional.*field n")
        self.assertEqual(self.write(V1, {"id": 2, "kg": 2.5})["state"], "running")
        self.assertEqual(len(self.published("light")), 2)

        self.server.terminate()
        self.server.file("job.lua", OUTPUTS % ('kg = "text"', 'kg = "text(kg)"'))
        self.server.args.append("--from-now")
        self.server.start()
        stopped = self.server.wait_job("scale", lambda j: j["state"] == "stopped")
        self.assertRegex(stopped["why"], "job.lua:5: the schema for light cannot be registered.*kg")


EVENTS = """job "scale" { version = 1 }
local events = from "weights" { schema = "weights-value" }
events:map(function(e) return with(e, { id = e.id + 1 }) end)
  :to("next", { schema = "weights-value" })
events:where "$value['@type'] == 'Closed'" :select { "id" } :to "closed"
"""
KEYED = """job "scale" { version = 1 }
from "weights" { schema = "weights-value" %s }
  :join(from "plain", { as = "o", within = { "0s", "1m" } })
  :to "joined"
"""
TEXT_AND_INTEGER = """job "scale" { version = 1 }
local weights = from "weights" { schema = "weights-value" }
weights:by "site" :join(weights:by "id", { as = "o", within = { "0s", "1m" } })
  :select { id = "o.id" } :to "joined"
"""


class Ambiguities(Case):
    def test_records_of_a_union_with_the_same_fields_stay_apart(self) -> None:
        self.start(EVENTS, [record(id="int") | {"name": name} for name in ("Opened", "Closed")])
        self.send(framed(self.id, long(0) + long(5)), framed(self.id, long(1) + long(7)))
        where = ["--registry", f"http://{self.server.registry}"]
        shown = self.server.leat("consume", "weights", *where).out.splitlines()
        self.assertEqual(json.loads(shown[1]), {"id": 7, "@type": "Closed"})
        produce = ["produce", "weights", "--schema", "weights-value", *where]
        self.server.leat(*produce, self.server.file("again.ndjson", shown[1]))
        self.server.settled("scale")
        self.assertEqual([r.value for r in self.published("next")],
                         [framed(self.id, long(b) + long(n)) for b, n in ((0, 6), (1, 8), (1, 8))])
        self.assertEqual([r.value for r in self.published("closed")], [b'{"id":7}'] * 2)
        slip = self.server.file("slip.ndjson", '{"id": 1, "@type": "Shut"}')
        self.assertIn("names no record of its union: Opened, Closed",
                      self.server.leat(*produce, slip, code=1).err)

    def test_keys_with_a_schema_do_not_mix_silently_with_plain_ones(self) -> None:
        self.start(KEYED % "")
        self.assertNotIn("key_schema", self.server.leat("status").out)
        self.registry.register("weights-key", "string")
        self.assertIn('add key_schema = "weights-key"', self.server.leat("status").out)
        self.server.file("job.lua", KEYED % ', key_schema = "weights-key"')
        self.assertIn("give each its key with :by", self.refused_reload())
        self.registry.register("binary-key", "bytes")
        self.server.file("job.lua", (KEYED % ', key_schema = "binary-key"').replace(
            '"plain"', '"plain" { schema = "weights-value" } :by "id"'))
        self.assertIn("one is bytes and one an integer", self.refused_reload())

    def test_a_declared_string_key_matches_an_integer(self) -> None:
        self.start(TEXT_AND_INTEGER)
        self.write(V1, {"id": 7, "kg": 1.0, "note": None, "fax": None, "site": "7"})
        self.assertEqual([r.value for r in self.published("joined")], [b'{"id":7}'])


def logical(kind: str, name: str, **members: Any) -> Schema:
    return {"type": kind, "logicalType": name, **members}


def enum(*symbols: str) -> Schema:
    return {"type": "enum", "name": "State", "symbols": symbols, "default": "OTHER"}


# Harmful schema changes, keyed by the rule that rejects each. A tuple has the field's definition in
# version 2, its definition in version 3 (None if removed), and the values that a job reads before
# and after the change. Version 1 of the schema lacks the field.
HARMS = {
    "logical": (field(logical("long", "timestamp-millis"), default=0),
                field(logical("long", "timestamp-micros"), default=0), 1767225600000, 1767225600),
    "unit": (field("double", unit="°C", default=0), field("double", unit="°F", default=0), 20, 68),
    "default": (field("string", default="web"), field("string", default="till"), "web", "till"),
    "symbol": (field(enum("OTHER", "PAID"), default="OTHER"), field(enum("OTHER"), default="OTHER"),
               "PAID", "OTHER"),
    "required": ("int", None, 5, None),
}
HARMED = """job "scale" { version = %d }
local rows = table "rows" [[ id integer primary key, x any ]]
from "weights" { schema = "weights-value" } :map(function(r) return { id = r.id, x = r[r.of] } end)
  :into(rows)
"""


class SemanticRules(Case):
    """The five harmful schema changes that every compatibility mode accepts.

    The job picks fields by name at run time, so leat cannot tell which fields it depends on."""

    def test_each_is_refused_and_does_its_harm_without_the_rules(self) -> None:
        base = {"id": "int", "of": "string"}
        before = base | {rule: harm[0] for rule, harm in HARMS.items()}
        right = {rule: harm[2] for rule, harm in HARMS.items()}
        self.start(HARMED % 1, record(**base, required="int"))
        self.write(record(**base, required="int"), {"id": 0, "of": "default", "required": 5})
        self.write(record(**before), *({"id": i, "of": rule, **right}
                                       for i, rule in enumerate(HARMS, 1) if rule != "default"))
        for rule, (_, changed, _, _) in HARMS.items():
            fields = {k: v for k, v in (before | {rule: changed}).items() if v is not None}
            self.assertRegex(self.refusal(record(**fields)), rule)
        self.assertEqual(self.rebuilt(2), {0: "web", 1: right["logical"], 2: 20, 4: "PAID", 5: 5})

        self.registry.call("PUT", "/config/weights-value", {"meaning": "off"})
        after = record(**base, **{rule: h[1] for rule, h in HARMS.items() if h[1] is not None})
        # Send the same timestamp as before, and the same temperature (20 °C) in °F.
        sent = {"logical": right["logical"], "unit": 68}
        self.write(after, *({"id": 10 + i, "of": rule, **sent} for i, rule in enumerate(sent, 1)))
        self.assertEqual(self.rebuilt(3), {0: "till", 1: right["logical"], 2: 20, 4: "OTHER",
                                           5: None, 11: right["logical"] // 1000, 12: 68})

    def rebuilt(self, version: int) -> dict[int, Any]:
        self.server.file("job.lua", HARMED % version)
        self.server.wait_job("scale", lambda j: j["version"] == version and "answers" not in j)
        self.server.settled("scale")
        return dict(self.sql("select id, x from rows", version))


if __name__ == "__main__":
    main()
