#!/usr/bin/python3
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

    def test_a_field_that_vanishes_from_the_schema_holds_the_switch(self) -> None:
        job = """job "j" { version = %d }
          from "in" { proto = "o.proto" } :into(table "t" "id integer primary key, number text")"""
        server = Server("--topic", "in=1")
        server.file("o.proto", PROTO)
        server.file("j.lua", job % 1)
        server.args[:0] = [server.file("leat.lua", 'return { jobs = { "j.lua" } }')]
        self.enterContext(server)
        with server.connect() as c:
            self.assertEqual(c.produce("in", 0, batch([(None, b"\x08\x01\x12\x01A")]))[0], 0)
        server.settled("j")
        server.file("o.proto", PROTO.replace("number", "no"))
        server.file("j.lua", job % 2)
        done = leat("switch", "j", "--http", server.http, "--data", server.data, code=None)
        self.assertIn("has no field number for the column number", done.out + done.err)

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
