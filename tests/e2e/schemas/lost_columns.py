#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a column which loses its field, never had one, or has a guessed unit is reported."""
import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

PROTO = 'syntax = "proto3"; message O { int64 id = 1; string number = 2; }'


class LostColumns(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, job: str) -> Server:
        server = Server("--topic", "in=1", command="run")
        server.args[:0] = [server.file("j.lua", 'job "j" { version = 1 }\n' + job)]
        return self.enterContext(server)

    def file(self, name: str, text: str) -> Path:
        path = self.directory / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
        return path

    def send(self, server: Server, *values: object) -> None:
        records = [(b'{"id":1}', json.dumps(value).encode()) for value in values]
        with server.connect() as c:
            self.assertEqual(c.produce("in", 0, batch(records))[0], 0)

    def await_warning(self, server: Server, text: str, shown: bool = True) -> None:
        until(f"the warning about {text} is {'shown' if shown else 'gone'}",
              lambda: (text in (server.job("j").get("schema_why") or "")) == shown)

    def test_a_misspelt_column(self) -> None:
        server = self.start(
            'from "in" :into(table "t" "id integer primary key, rare text, order_id text")')
        self.send(server, *[{"id": 1, "orderId": "o"}] * 1000)
        self.await_warning(server, "orderId")
        self.send(server, {"id": 1, "order_id": "o"})
        self.await_warning(server, "orderId", shown=False)

    def test_an_append_that_is_never_filled(self) -> None:
        job = """job "j"
          from "in" :postgres("pg", { table = "log", columns = "n integer, note text" })
          test("rows", function(t) for n = 1, 1000 do t:send("in", { n = n }) end end)"""
        done = leat("test", self.file("j.lua", job))
        self.assertIn("has filled the column note of log", done.out + done.err)

    def test_a_blob_that_gets_the_base64_of_a_bytea(self) -> None:
        for value, warns in [("same(r.seal)", True), ("unbase64(same(r.seal))", False),
                             ("r.seal", False), ("same(r.note)", False)]:
            for target in (':into(table "t" "id integer primary key, b blob")',
                           ':postgres("pg", { table = "log", columns = "id integer, b blob" })'):
                job = f"""job "j" local function same(x) return x end
                  from.table {{ postgres = "env:APP", table = "in" }}
                    :map(function(r) return r and {{ id = r.id, b = {value} }} end) {target}
                  test("it", function(t)
                    t:send("in", {{ id = 1, seal = "AP8Q", note = "AP8Q" }},
                           {{ key = 1, headers = {{ ["leat.binary"] = '["seal"]' }} }})
                  end)"""
                with self.subTest(value=value, target=target):
                    done = leat("test", self.file("j.lua", job))
                    self.assertEqual("with unbase64" in done.out + done.err, warns, done)

    def test_a_blob_key_that_gets_the_base64_of_a_bytea(self) -> None:
        for call, warns in [("get(r.seal)", True), ("delete(r.seal)", True),
                            ("add(r.seal, { n = 1 })", True), ("get(unbase64(r.seal))", False),
                            ("put { b = r.seal }", False), ("put { b = same(r.seal) }", True)]:
            job = f"""job "j" local function same(x) return x end
              table "t" "b blob primary key, n integer"
              from.table {{ postgres = "env:APP", table = "in" }}
                :map(function(r, ctx) ctx.db.t:{call} end)
              test("it", function(t)
                t:send("in", {{ id = 1, seal = "AP8Q" }},
                       {{ key = 1, headers = {{ ["leat.binary"] = '["seal"]' }} }})
              end)"""
            with self.subTest(call=call):
                done = leat("test", self.file("j.lua", job))
                self.assertEqual("with unbase64" in done.out + done.err, warns, done)

    def test_an_aggregate_whose_blob_key_gets_the_base64_of_a_bytea(self) -> None:
        for key, column, warns in [("seal", "blob", True), ("unbase64(seal)", "blob", False),
                                   ("seal", "text", False), ("note", "blob", False)]:
            job = f"""job "j" from.table {{ postgres = "env:APP", table = "in" }}
                :set {{ b = "{key}" }} :by "b" :aggregate {{ n = count() }}
                :into(table "t" "b {column} primary key, n integer")
              test("it", function(t)
                t:send("in", {{ id = 1, seal = "AP8Q", note = "AP8Q" }},
                       {{ key = 1, headers = {{ ["leat.binary"] = '["seal"]' }} }})
              end)"""
            with self.subTest(key=key, column=column):
                done = leat("test", self.file("j.lua", job))
                self.assertEqual("with unbase64" in done.out + done.err, warns, done)

    def test_a_debezium_column_that_is_renamed_while_the_job_is_down(self) -> None:
        server = self.start("""from "in" { format = "debezium" }
          :into(table "t" "id integer primary key, cents integer")""")
        self.send(server, {"op": "c", "after": {"id": 1, "cents": 5}})
        server.settled("j")
        server.kill()
        server.start()
        self.send(server, {"op": "u", "after": {"id": 1, "amount": 6}})
        self.await_warning(server, "cents")
        self.send(server, {"op": "u", "after": {"id": 1, "cents": 7}})
        self.await_warning(server, "cents", shown=False)

    def test_every_use_of_a_debezium_column_counts(self) -> None:
        self.file("out.proto", PROTO)
        for operators in (':by "number" :aggregate { n = count() } :into "t"',
                          ':where "number ~= nil" :to "out"',
                          ':where(function(r) return r.number end) :to "out"',
                          ':time "number or 0" :to "out"',
                          ':by "id" :aggregate { n = max "number" } :into "t"',
                          ':to("out", { proto = "out.proto" })'):
            job = f"""job "j" from "in" {{ format = "debezium" }} {operators}
              test("it", function(t)
                t:send("in", {{ op = "c", after = {{ id = 1, number = "2026-01-01T00:00:00Z" }} }},
                       {{ key = {{ id = 1 }} }})
                t:send("in", {{ op = "u", after = {{ id = 1 }} }}, {{ key = {{ id = 1 }} }})
              end)"""
            with self.subTest(operators):
                done = leat("test", self.file("j.lua", job), cwd=self.directory, code=None)
                self.assertIn("no longer has the column number", done.out + done.err)

    def rename(self, operators: str, command: str = "switch",
               *flags: str, proto: str = PROTO, fields: bytes = b"\x12\x01A") -> tuple[Server, str]:
        """Renames a field of a running job's source. Returns the output of the deployment."""
        job = 'job "j" { version = %d, edition = 4 }\nfrom "in" { proto = "o.proto" } ' + operators
        server = Server("--topic", "in=1")
        server.file("o.proto", proto)
        server.file("out.proto", proto)
        server.file("j.lua", job % 1)
        server.args[:0] = [server.file("leat.lua", 'return { jobs = { "j.lua" } }')]
        self.enterContext(server)
        with server.connect() as c:
            self.assertEqual(c.produce("in", 0, batch([(None, b"\x08\x01" + fields)]))[0], 0)
        server.settled("j")
        server.file("o.proto", proto.replace("number", "no", 1))
        server.file("j.lua", job % (2 if command == "switch" else 1))
        done = leat(command, "j", *flags, "--http", server.http, "--data", server.data, code=None)
        return server, done.out + done.err

    def test_a_field_that_vanishes_from_the_schema_holds_the_switch(self) -> None:
        _, said = self.rename(':into(table "t" "id integer primary key, number text")')
        self.assertIn("has no field number for the column number", said)

    def test_so_does_one_whose_column_has_a_default(self) -> None:
        _, said = self.rename(
            """:into(table "t" "id integer primary key, number text not null default ''")""")
        self.assertIn("has no field number for the column number", said)

    def test_so_does_one_that_a_function_computes_with(self) -> None:
        for operators in (
                ':where(function(r) return r.number end) :into(table "t" "id integer primary key")',
                """:map(function(r) return { k = r.number or "none" } end)
                   :by "k" :aggregate { n = count() } :into "t" """):
            with self.subTest(operators):
                _, said = self.rename(operators)
                self.assertIn("no longer has the field number, which line 2 uses", said)
                self.assertIn("--accept", said)

    def test_a_job_that_does_not_miss_the_field_switches(self) -> None:
        for test in "r.id or r.never", "r.no or r.number":
            with self.subTest(test):
                server, said = self.rename(f""":where(function(r) return {test} end)
                                               :into(table "t" "id integer primary key")""")
                self.assertEqual(server.job("j")["version"], 2, said)
                self.assertEqual(server.job("j")["schema_note"], "")

    def test_nor_does_a_column_that_is_prepared_for_the_rename(self) -> None:
        server, said = self.rename(""":map(function(r) return { id = 2, n = r.no or r.number } end)
                                      :into(table "t" "id integer primary key, n text")""")
        self.assertEqual(server.job("j")["schema_note"], "", said)

    def test_a_field_of_an_output_that_vanishes_in_a_reload(self) -> None:
        server, said = self.rename(':to("out", { proto = "out.proto" })', "reload")
        self.assertIn("no longer has the field number", server.job("j")["schema_note"], said)
        self.assertIn("no longer has the field number", server.trace())

    def test_the_warning_lasts_while_the_job_uses_the_field(self) -> None:
        into = ':into(table "t" "id integer primary key, number text")'
        job = 'job "j" { version = %d, edition = 4 }\nfrom "in" { proto = "o.proto" } %s'
        for command in ("switch", "--accept"), ("reload", "--from-now"):
            with self.subTest(command):
                server, said = self.rename(into, *command)
                at = "--http", server.http, "--data", server.data
                self.assertIn("no longer has the field number", leat("status", *at).out, said)
                server.terminate()
                server.start()
                self.assertIn("no longer has the field number", server.job("j")["schema_note"])

                # Only a version that still has the field's values holds the switch.
                at = "--http", server.http, "--data", server.data
                server.file("j.lua", job % (3, ':set { id = "id + 1" }' + into))
                done = leat("switch", "j", *at, code=None)
                self.assertEqual("--accept" in done.out + done.err, "reload" in command, done)
                if "reload" in command:
                    leat("switch", "j", "--accept", *at)
                self.assertIn("no longer has the field number", server.job("j")["schema_note"])
                server.file("j.lua", job % (4, into.replace("number", "no")))
                leat("switch", "j", *at)
                self.assertEqual(server.job("j")["schema_note"], "")

    def test_a_nested_field_that_vanishes(self) -> None:
        proto = """syntax = "proto3"; message O { int64 id = 1; A address = 2; B bill = 3;
                   message A { string number = 1; string city = 2; }
                   message B { string number = 1; } }"""
        row = ':map(function(r) return { id = 1, n = %s } end)'
        into = ':into(table "t" "id integer primary key, n text")'
        for operators, is_held in (
                (row % "r.address.number", True),
                (':select { a = "address" }' + row % "r.a.number:upper()", True),
                (':map(function(r) return r end) :select { "id", n = "address.number" }', True),
                (row % "r.address.no or r.address.number", False),
                (row % "r.address.city", False),
                (row % "r.bill and r.bill.number", False)):
            with self.subTest(operators):
                server, said = self.rename(operators + into, proto=proto,
                                           fields=b"\x12\x03\x0a\x01a")
                self.assertEqual("no longer has the field number in address" in said, is_held, said)
                self.assertEqual(server.job("j")["version"], 1 if is_held else 2, said)

        server, said = self.rename(':to("out", { proto = "out.proto" })', "reload", proto=proto,
                                   fields=b"")
        self.assertIn("no longer has the field number in address", server.job("j")["schema_note"])

    def test_a_long_refusal_keeps_its_advice(self) -> None:
        name = "t" * 80
        _, said = self.rename(f':into(table "{name}" "id integer primary key, number text")',
                              "reload")
        self.assertRegex(said, r"\w\. Set version = 2")
        self.assertIn("lists all changes)", said)

    def test_the_values_of_maps_and_timestamps_have_types(self) -> None:
        def check(source: str, output: str) -> str:
            job = self.file("j.lua", f'job "j" from "in" {source} :to("out", {{ {output} }})')
            done = leat("check", job, "--edition", "3", cwd=self.directory)
            return done.out + done.err

        self.file("m.proto", 'syntax = "proto3"; message M { map<string, bytes> m = 1; }')
        self.file("n.proto", """syntax = "proto3"; message N { map<string, B> m = 1; }
                                message B { bytes b = 1; }""")
        for proto in 'proto = "m.proto"', 'proto = "n.proto", message = "N"':
            self.assertIn("text-as-bytes", check("", proto))
            self.assertNotIn("text-as-bytes", check(f"{{ {proto} }}", proto))
        self.file("t.proto", """syntax = "proto3"; import "google/protobuf/timestamp.proto";
                                message T { google.protobuf.Timestamp at = 1; }""")
        for unit in "millis", "nanos":
            at = {"type": "long", "logicalType": f"timestamp-{unit}"}
            self.file("schemas/out-value.avsc", json.dumps(
                {"type": "record", "name": "R", "fields": [{"name": "at", "type": ["null", at]}]}))
            said = check('{ proto = "t.proto" }', 'schema = "out-value"')
            self.assertEqual("'at' has nanoseconds" in said, unit == "millis", said)

    def test_a_guessed_avro_unit(self) -> None:
        date = {"type": "int", "connect.name": "io.debezium.time.Date"}
        self.file("schemas/in-value.avsc", json.dumps(
            {"type": "record", "name": "R", "fields": [{"name": "born", "type": date}]}))
        into = ':into(table "t" "born time primary key")'
        append = ':postgres("pg", { table = "log", columns = "born time" })'
        for operators, warns in [
                (f":map(function(r) return {{ born = r.born * 86400000 }} end) {into}", True),
                (append, True), (f':set {{ born = "time(born)" }} {append}', False), (into, False),
                (f':set {{ born = "born * 86400000" }} {append}', False)]:
            with self.subTest(operators):
                job = self.file("j.lua", f'job "j" from "in" {{ schema = "in-value" }} {operators}')
                done = leat("check", job, cwd=self.directory)
                self.assertEqual("a unit of time" in done.out + done.err, warns, done)


if __name__ == "__main__":
    main()
