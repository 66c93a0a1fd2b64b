#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests producing and displaying records with schemas, in commands, routes and the DLQ."""
import base64
import json
import struct
import sys
import unittest
import uuid
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.avro_records import Registry, framed, long, record
from tests.support.server import Result, Server, leat, main, until
from tests.support.topic_samples import create, put


def counted(data: bytes) -> bytes:
    return long(len(data)) + data


def logical(base: str, name: str, **more: int) -> dict[str, Any]:
    return {"type": base, "logicalType": name, **more}


ORDER = record(id="string", zip="string", n="long",
               total=logical("bytes", "decimal", precision=18, scale=2),
               at=logical("long", "timestamp-millis"), paid="boolean")
ORDER["fields"] += [{"name": "note", "type": ["string", "null"], "default": "none"},
                    {"name": "tags", "type": {"type": "array", "items": "string"}, "default": []}]
ONE = {"id": "o1", "zip": "0150", "n": 1, "total": "12.50", "at": "2026-01-01T12:00:00.000Z",
       "paid": True, "note": None, "tags": []}
NOON = 1_767_268_800_000
MICROS = logical("long", "timestamp-micros")
EVENT = [record(at=MICROS) | {"name": "Opened"}, record(at="long", why="string") | {"name": "Shut"}]
# Each case: an Avro type, an encoded value, and the value as displayed.
SPELLED = [
    (MICROS, long(NOON * 1000 + 7), "2026-01-01T12:00:00.000007Z"),
    (["null", MICROS], b"\2" + long(-1), "1969-12-31T23:59:59.999999Z"),
    (logical("long", "timestamp-nanos"), long(NOON * 10**6 + 123456789),
     "2026-01-01T12:00:00.123456789Z"),
    (logical("long", "local-timestamp-millis"), long(NOON), "2026-01-01T12:00:00.000"),
    (logical("int", "date"), long(20454), "2026-01-01"),
    (logical("int", "time-millis"), long(45_000_001), "12:30:00.001"),
    (logical("long", "time-micros"), long(1), "00:00:00.000001"),
    (logical("bytes", "decimal", precision=9, scale=3), counted(b"\xff\x06"), "-0.250"),
    ("long", long(2**63 - 1), 2**63 - 1),
    ("float", struct.pack("<f", 0.1), 0.1),
    ("double", struct.pack("<d", float("-inf")), "-Infinity"),
    ("bytes", counted(b"plain"), "plain"),
    ("bytes", counted(b"\0\xff"), {"base64": "AP8="}),
    (["string", "bytes"], b"\2" + counted(b"a"), {"base64": "YQ=="}),
    ({"type": "fixed", "name": "Two", "size": 2}, b"\1\2", {"base64": "AQI="}),
    ({"type": "map", "values": MICROS}, b"\2" + counted(b"k") + b"\2\0",
     {"k": "1970-01-01T00:00:00.000001Z"}),
    ({"type": "array", "items": EVENT}, b"\4\0\6\2\6" + counted(b"x") + b"\0",
     [{"at": "1970-01-01T00:00:00.000003Z"}, {"at": 3, "why": "x"}]),
]
JOB = """job "sums" { errors = { park = "key" } }
from "sales" { schema = "orders-value", time = "at", idle = false }
  :map(function(r) assert(r.n > 0, "n is not positive") return r end)
  :by "id" :window { size = "1m" } :aggregate { n = sum "n" } :into "sums"
"""


def lines(*records: object) -> str:
    return "".join(json.dumps(r) + "\n" for r in records)


class Base(unittest.TestCase):
    server: Server
    registry: Registry
    order: int

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = Server().start()
        cls.addClassCleanup(cls.server.close)
        cls.registry = Registry(cls.server.registry)
        cls.order = cls.registry.register("orders-value", ORDER)
        cls.registry.register("text-key", "string")

    def setUp(self) -> None:
        self.kafka = self.server.connect()
        self.addCleanup(self.kafka.close)

    def run_leat(self, *args: object, stdin: str = "", code: int = 0) -> Result:
        return leat(*args, "--data", self.server.data, stdin=stdin, code=code)

    def send(self, topic: str, *args: object, stdin: str = "", code: int = 0) -> Result:
        return self.run_leat("produce", topic, "--create", 1, *args, stdin=stdin, code=code)

    def show(self, topic: str, *args: object) -> Result:
        return self.run_leat("consume", topic, *args)

    def values(self, topic: str, *args: object) -> list[Any]:
        return [json.loads(line) for line in self.show(topic, *args).out.splitlines()]

    def stored(self, topic: str) -> list[tuple[bytes, bytes]]:
        return [(r[2], r[3]) for r in self.kafka.records(topic, 0)]


class Commands(Base):
    def test_what_is_shown_is_decoded_and_is_sent_again_as_the_same_bytes(self) -> None:
        fields = {f"f{i}": case[0] for i, case in enumerate(SPELLED)}
        made = self.registry.register("all", record(**fields))
        value = framed(made, b"".join(case[1] for case in SPELLED))
        create(self.kafka, "all")
        put(self.kafka, "all", 0, (None, value))
        shown = self.show("all").out
        self.assertEqual(list(json.loads(shown).values()), [case[2] for case in SPELLED])
        self.send("all", "--schema", "all@1", stdin=shown)
        self.assertEqual(self.stored("all"), [(None, value)] * 2)
        for field, wrong in [("f0", NOON * 1000), ("f0", "noon"), ("f12", {"base64": "*"})]:
            line = lines({**json.loads(shown), field: wrong})
            self.assertRegex(self.send("all", "--schema", "all", stdin=line, code=1).err,
                             f":1: does not match all@1: {field} ")

    def test_cells_are_read_by_the_types_of_the_schema(self) -> None:
        rows = ("id,zip,n,total,at,paid,note,tags\n"
                "o1,0150,1,12.5,2026-01-01 12:00,true,,\n"
                f'7,1234,007,1234567890123456.78,{NOON},no,12,"[""a""]"\n')
        done = self.send("csv", self.server.file("a.csv", rows), "--schema", "orders-value")
        self.assertEqual(done.err, "")
        self.assertEqual(self.values("csv"), [ONE, {
            **ONE, "id": "7", "zip": "1234", "n": 7, "total": "1234567890123456.78", "paid": False,
            "note": "12", "tags": ["a"]}])
        for row, words in [("o,1,1,0.125,2026-01-01,no,,", "total must be decimal(18,2)"),
                           ("o,1,x,1,2026-01-01,no,,",
                            'n is "x", but the schema requires a number'),
                           (f"o,1,1,1,{NOON // 1000 + 1},no,,", "seconds"),
                           ("o,,1,1,2026-01-01,no,,", "zip is missing")]:
            said = self.send("csv", "--csv", "--schema", "orders-value", stdin=f"{rows}{row}\n",
                             code=1).err
            self.assertIn(":4: ", said)
            self.assertIn(words, said)

    def test_one_invalid_record_rejects_a_whole_file_and_the_rest_of_a_pipe(self) -> None:
        text = lines(ONE, {**ONE, "totl": 1}, ONE)
        said = self.send("misfit", self.server.file("a.json", text), "--schema", "orders-value",
                         code=1).err
        self.assertRegex(said,
                         "a.json:2: does not match orders-value@1: .*'totl'.*nothing was sent")
        self.send("misfit", "--schema", "orders-value", stdin=text, code=1)
        self.assertEqual(self.values("misfit"), [ONE])
        self.assertIn("there is no schema orders-value@2",
                      self.send("misfit", "--schema", "orders-value@2", stdin=text, code=1).err)

    def test_keys_are_encoded_found_and_deleted(self) -> None:
        pair = self.registry.register("pair-key", record(shop="int", id="string"))
        self.send("keys", "--schema", "orders-value", "--key-schema", "pair-key",
                  "--header-field", "origin", stdin=lines({**ONE, "shop": 3, "origin": "web"}))
        self.send("keys", "--key-schema", "pair-key", "--delete", '{"id":"o1","shop":3}')
        self.send("keys", "--schema", "orders-value", "--key-schema", "text-key", "--key", "zip",
                  stdin=lines(ONE))
        self.send("keys", "--schema", "orders-value", "--key", "zip", stdin=lines(ONE))
        self.assertEqual([key for key, _ in self.stored("keys")][:2], [framed(pair, b"\6\4o1")] * 2)
        self.assertEqual([(r["key"], "key_schema" in r, r["value"], r["headers"])
                          for r in self.values("keys", "--json")], [
            ('{"shop":3,"id":"o1"}', True, ONE, {"origin": "web"}),
            ('{"shop":3,"id":"o1"}', True, None, {}),
            ("0150", True, ONE, {}), ("0150", False, ONE, {})])
        self.assertEqual(self.values("keys", "--key", "0150"), [ONE] * 2)
        self.assertEqual(self.values("keys", "--where", "$key == '0150'"), [ONE] * 2)
        found = self.server.get("/v1/topics/keys/records?key=0150").json["items"]
        self.assertEqual([r["offset"] for r in found], [3, 2])

    def test_expressions_see_what_a_job_sees_wherever_the_id_is_stored(self) -> None:
        self.send("mixed", "--schema", "orders-value", stdin=lines(ONE, {**ONE, "total": 99}))
        known = self.registry.call("GET", f"/schemas/ids/{self.order}")
        guid = b"\1" + uuid.UUID(known["guid"]).bytes
        put(self.kafka, "mixed", 0,
            (None, self.stored("mixed")[1][1][5:], [(b"__value_schema_id", guid)]))
        shape = self.registry.register("shape", {"type": "object", "required": ["id"]}, "JSON")
        put(self.kafka, "mixed", 0, (None, framed(shape, b'{"total":\n 50, "at": 0}')))
        self.assertEqual(self.values("mixed", "-w", f"total > 20 and at <= {NOON}", "-s", "at"),
                         [{"at": ONE["at"]}, {"at": ONE["at"]}, {"at": 0}])
        self.assertIn('{"total":50,"at":0}', self.show("mixed", "--format", "table").out)

    def test_a_json_schema_types_cells_and_checks_values(self) -> None:
        self.registry.register("town", {"type": "object", "required": ["zip"], "properties": {
            "zip": {"type": "string"}, "n": {"type": ["integer", "null"], "minimum": 0}}}, "JSON")
        self.send("towns", "--schema", "town", "--csv", stdin="zip,n\n1234,5\n77,\n")
        self.assertEqual(self.values("towns"), [{"zip": "1234", "n": 5}, {"zip": "77", "n": None}])
        refused = self.send("towns", "--schema", "town", stdin='{"zip":"1","n":-1}', code=1)
        self.assertRegex(refused.err, r":1: does not match town@1: .*\bn\b")

    def test_what_cannot_be_decoded_is_printed_raw_with_one_warning(self) -> None:
        create(self.kafka, "odd")
        known = framed(self.registry.register("text-key", "string"), b"\2a")
        values = [b'{"a": 1}', framed(99, b"x"), framed(99, b"y"), known + b"z", known]
        put(self.kafka, "odd", 0, *[(None, value) for value in values])
        raw = "".join(value.decode() + "\n" for value in values)
        self.assertEqual((self.show("odd", "--raw").out, self.show("odd", "--raw").err), (raw, ""))
        done = self.show("odd")
        self.assertEqual(done.out.split("\n"), [*raw.split("\n")[:4], '"a"', ""])
        self.assertRegex(done.err, r"\A.*cannot decode .*: unknown schema id 99.*\n\Z")
        with Server() as gone:
            address = f"http://{gone.registry}"
        done = self.show("odd", "--registry", address)
        self.assertEqual(done.out, raw)
        self.assertRegex(done.err, rf"\A.*cannot decode .*: .*{address.split(':')[-1]}.*\n\Z")


class Routes(Base):
    def post(self, query: str, body: Any, kind: str = "application/json") -> Any:
        return self.server.request("POST", f"/v1/topics/web/records?{query}", body,
                                   {"Content-Type": kind}).json

    def test_records_are_checked_sent_searched_and_sent_again(self) -> None:
        create(self.kafka, "web")
        both = "schema=orders-value&key_schema=text-key"
        checked = self.post(both + "&dry_run=true", {"key": "k", "value": ONE})
        self.assertEqual(checked["records"], 1)
        self.assertIn("n must be long",
                      self.post(both, {"key": "k", "value": {**ONE, "n": "x"}})["detail"])
        self.assertEqual(self.post(both, {"key": "k", "value": ONE})["positions"], "web:0@0")
        self.post("", {"again": "0@0"})
        self.post(both, {"again": "0@0", "value": {**ONE, "n": 2}})
        self.post(both + "&key_field=shop", f"shop,id,zip,n,total,at,paid\nk,o,01,3,1,{NOON},no\n",
                  "text/csv")
        stored = self.stored("web")
        self.assertEqual((stored[0], len({key for key, _ in stored})), (stored[1], 1))
        found = self.server.get("/v1/topics/web/records?where=n>1").json["items"]
        self.assertEqual([(r["as"], r["key"], r["value"]["zip"], "problem" in r) for r in found],
                         [("avro", "k", "01", False), ("avro", "k", "0150", False)])
        one = self.server.get("/v1/topics/web/records/0/0").json
        self.assertEqual((one["value"], one["schema_id"], one["schema"]), (
            ONE, self.order, {"type": "AVRO", "subject": "orders-value", "version": 1}))
        self.assertEqual(base64.b64decode(one["value_base64"]), stored[0][1])
        self.assertEqual(self.server.get("/v1/topics/web/records/0/0?as=bytes").json["value"],
                         one["value_base64"])


class Jobs(Base):
    def dlq(self, verb: str, *args: object, stdin: str = "") -> str:
        return self.run_leat("dlq", verb, "sums", *args, stdin=stdin).out

    def test_parked_and_late_records_are_shown_and_edited_as_json(self) -> None:
        bad = [{**ONE, "id": name, "n": -1} for name in "abc"]
        self.send("sales", "--schema", "orders-value", "--key", "id", stdin=lines(*bad))
        self.server.terminate()
        self.server.args.append(self.server.file("sums.lua", JOB))
        self.server.start()
        self.server.wait_job("sums", lambda j: j["parked"] == 3)
        self.assertIn('orders-value@1\n {"id":"a","zip":"0150","n":-1,', self.dlq("show", 1))
        parked = self.server.get("/v1/parked/sums/1").json
        self.assertEqual((json.loads(parked["value"]), parked["schema_id"]), (bad[0], self.order))

        self.dlq("edit", 1, "--retry", stdin=parked["value"].replace('"n":-1', '"n":1'))
        self.dlq("edit", "--key", "b", "--find", '"n":-1', "--replace", '"n":2', "--retry")
        self.server.wait_job("sums", lambda j: j["parked"] == 1)
        self.server.terminate()
        exported = self.dlq("export")
        self.assertEqual(json.loads(exported)["value"], bad[2], "the job's file has the schema")
        self.assertIn("no value differs", self.dlq("edit", self.server.file("a.json", exported)))
        self.server.start()

        later = {**ONE, "at": NOON + 3_600_000}
        self.send("sales", "--schema", "orders-value", "--key", "id", stdin=lines(later, ONE))
        late = until("one is late", lambda: self.server.get("/v1/jobs/sums/late").json["items"])
        self.assertEqual(json.loads(late[0]["value"]), ONE)
        rows = self.run_leat("query", "sums", "SELECT id, n FROM sums WHERE id < 'c' ORDER BY 1",
                             "--format", "csv").out
        self.assertEqual(rows.split()[1:], ["a,1", "b,2"])
        for tried in (["sales", json.dumps(bad[0])], ["sales:0@2"]):
            self.assertIn("n is not positive", self.run_leat("try", "sums", *tried).out)
        self.assertIn('"zip":"0150"', self.run_leat("why", "sums", "sums", NOON, "a").out)


if __name__ == "__main__":
    main()
