#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests Debezium's change events in Avro, with format = "debezium" and without it, and the jobs
that are refused. tests/jobs/debezium.lua covers how events are applied."""
import contextlib
import json
import random
import sqlite3
import sys
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.avro_records import Registry, Schema, encode, framed, record
from tests.support.raw_kafka import batch, parse_batches
from tests.support.runner import size
from tests.support.server import ROOT, Result, Server, leat, main, until

SAME = "__debezium_unavailable_value"
AT = 86_400_000_123


def named(kind: str, name: str) -> Schema:
    return {"type": kind, "connect.name": f"io.debezium.time.{name}"}


def envelope(row: Schema) -> Schema:
    source = record(table="string", lsn="long") | {"name": "Source"}
    return record(after=["null", row], source=source, op="string") | {"name": "Envelope"}


WEIGHT = record(scale="int", value="bytes") | {
    "name": "VariableScaleDecimal", "namespace": "io.debezium.data"}
PRICE = {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}
KEY = record(born=named("int", "Date")) | {"name": "Key"}
ROW = record(born=named("int", "Date"), at=["null", named("long", "MicroTimestamp")],
             days=named("int", "Date"), price=PRICE, weight=WEIGHT, body="string")
ADA = {"born": -3653, "at": AT, "days": 5, "price": 1990, "weight": {"scale": 3, "value": -12345},
       "body": "long"}
FORMAT = """job "format" { version = 1 }
from "people" { format = "debezium" } :into(table "people" [[
  born time primary key, at time(6), price text, weight text, body text ]])
"""
PLAIN = """job "plain" { version = 1 }
local rows = from "rows" { schema = "rows-value" }
rows:into(table "people" [[ born time primary key, days integer, weight decimal(9,3) ]])
rows:map(function(r) return { id = 1, seen = r.at } end)
  :into(table "renamed" [[ id integer primary key, seen time(6) ]])
rows:set { body = "body" } :to("copies", { schema = "rows-value" })
"""
CONVERTING = """job "converting" { version = 1 }
from "rows" { schema = "rows-value" } :map(function(r) return { born = r.born * 86400000 } end)
  :into(table "people" [[ born time primary key ]])
"""


def rows(server: Server, job: str, sql: str) -> list[Any]:
    server.settled(job)
    with contextlib.closing(sqlite3.connect(Path(server.data, f"jobs/{job}/1.db"))) as db:
        return db.execute(sql).fetchall()


def produce(server: Server, topic: str, *records: tuple[bytes | None, bytes | None]) -> None:
    with server.connect() as c:
        assert c.produce(topic, 0, batch(records))[0] == 0


class Avro(unittest.TestCase):
    def start(self, topic: str, *jobs: str) -> Server:
        server = Server("--topic", f"{topic}=1", command="run")
        server.args[:0] = [server.file(f"job{i}.lua", job) for i, job in enumerate(jobs)]
        self.enterContext(server)
        return server

    def test_the_format(self) -> None:
        server = self.start("people", FORMAT)
        registry = Registry(server.registry)
        millis = json.loads(json.dumps(ROW).replace("MicroTimestamp", "Timestamp"))
        keys = [framed(registry.register(f"key{i}", KEY | {"doc": str(i)}), encode(KEY, ADA))
                for i in range(2)]

        def change(op: str, lsn: int, after: Any, row: Schema = ROW) -> bytes:
            value = {"after": after, "source": {"table": "people", "lsn": lsn}, "op": op}
            return framed(registry.register("people-value", envelope(row), force=True),
                          encode(envelope(row), value))

        people = "select at, price, weight, body from people"
        produce(server, "people", (keys[0], change("c", 1, ADA)))
        self.assertEqual(rows(server, "format", people), [(AT, "19.90", "-12.345", "long")])
        server.kill()
        server.start()
        # After ALTER TABLE, the key has another schema id and the timestamp another unit.
        produce(server, "people", (keys[1], change("u", 2, ADA | {"body": SAME}, millis)),
                (keys[0], change("c", 1, ADA)))
        self.assertEqual(rows(server, "format", people), [(AT * 1000, "19.90", "-12.345", "long")])
        produce(server, "people", (None, change("t", 3, None)))
        self.assertEqual(rows(server, "format", people), [])
        failing = {framed(999, b""): "unknown schema id 999", b'{"ts_ms":1}': "is a heartbeat",
                   b'{"op":"m"}': "logical decoding message", b'{"id":1}': "ExtractNewRecordState",
                   b'{"op":"c","after":{"at":5}}': 'types = { at = "MicroTimestamp" }'}
        produce(server, "people", *((b"%d" % i, value) for i, value in enumerate(failing)))
        parked = rows(server, "format", "select message from _leat_parked order by id")
        for (message,), reason in zip(parked, failing.values(), strict=True):
            self.assertIn(reason, message)

    def test_a_changed_unit_is_reported_but_not_refused(self) -> None:
        server = self.start("people", FORMAT)
        registry = Registry(server.registry)
        registry.register("people-value", envelope(ROW))
        for unit in "MicroTimestamp", "NanoTimestamp", "Timestamp":
            text = json.dumps(envelope(ROW) | {"doc": "new"}).replace("MicroTimestamp", unit)
            done = leat("schema", "check", server.file("people-value.avsc", text),
                        "--data", server.data)
            self.assertEqual(f"from MicroTimestamp to {unit}" in " ".join(done.out.split()),
                             unit != "MicroTimestamp", done)
        registry.register("people-value", json.loads(text))

    def test_a_changed_unit_in_a_json_schema(self) -> None:
        server = self.start("people", FORMAT)
        at = {"type": "integer", "connect.type": "int64", "title": "io.debezium.time.MicroTime"}
        schema = {"type": "object", "properties": {"at": {"oneOf": [{"type": "null"}, at]}}}
        Registry(server.registry).register("rows-value", schema, "JSON")
        file = server.file("rows-value.json", json.dumps(schema).replace("Micro", "Nano"))
        done = leat("schema", "check", file, "--data", server.data)
        self.assertIn("from MicroTime to NanoTime", " ".join(done.out.split()))

    def test_units_without_the_format(self) -> None:
        """An integer whose connect.name is a time becomes milliseconds where it is used as a time.

        A Lua function uses a field so if it names it together with a time column, unless it has one
        of the constants 1000, 1000000, 86400 and 86400000. If the source names a subject, `leat
        check` warns where that guess is doubtful. A VariableScaleDecimal fits a decimal column or
        schema field.
        """
        server = self.start("rows", PLAIN, CONVERTING)
        value = framed(Registry(server.registry).register("rows-value", ROW), encode(ROW, ADA))
        until("the jobs are loaded",
              lambda: all(j["version"] for j in server.get("/status").json["jobs"]))
        produce(server, "rows", (None, value))
        born = -3653 * 86_400_000
        self.assertEqual(rows(server, "plain", "select born, days, weight from people"),
                         [(born, 5, -12345)])
        self.assertEqual(rows(server, "plain", "select seen from renamed"), [(AT,)])
        self.assertEqual(rows(server, "converting", "select born from people"), [(born,)])
        with server.connect() as c:
            copy = parse_batches(c.fetch("copies", 0, 0)[4])[0].records[0].value
        times = len(framed(0, encode(record(born="int", at=["null", "long"], days="int"), ADA)))
        self.assertEqual(copy[:times], value[:times])


Record = tuple[bytes | None, bytes | None, list[tuple[bytes, bytes]]]


def history(r: random.Random, steps: int) -> tuple[list[list[Record]], list[Any]]:
    """Returns the three partitions that a restarting connector writes for random statements, and
    the table's final rows."""
    table: dict[int, tuple[str, int]] = {}
    log: list[tuple[int | None, dict[str, Any] | None, list[tuple[bytes, bytes]]]] = []

    def emit(op: str, key: int | None, after: Any = None, header: bytes = b"") -> None:
        row = after and {"id": key, "body": after[0], "n": after[1]}
        headers = [(b"__debezium." + header, b"{}")] if header else []
        source = {"table": "t", "lsn": lsn, "ts_ms": 1 + lsn // 3}
        log.append((key, {"op": op, "after": row, "source": source}, headers))
        log.extend([(key, None, headers)] * (op == "d"))

    for lsn in range(steps):
        key, other, dice = r.randrange(30), r.randrange(30), r.random()
        if dice < 0.01:
            table.clear()
            emit("t", None)
        elif key not in table or dice < 0.2:
            op, table[key] = "u" if key in table else "c", (f"body {lsn}", lsn)
            emit(op, key, table[key])
        elif dice < 0.3:
            del table[key]
            emit("d", key)
        elif dice < 0.45 and other not in table:
            table[other] = table.pop(key)
            emit("d", key, header=b"newkey")
            emit("c", other, (SAME, table[other][1]), b"oldkey")
        else:
            table[key] = (table[key][0], lsn)
            emit("u", key, (SAME, lsn))
    partitions: list[list[Record]] = [[], [], []]
    at = 0
    while at < len(log):
        id_, event, headers = log[at]
        partitions[r.randrange(3) if id_ is None else id_ % 3].append((
            None if id_ is None else b'{"id":%d}' % id_,
            None if event is None else json.dumps(event).encode(), headers))
        at = max(0, at - r.randrange(30)) if r.random() < 0.02 else at + 1
    return partitions, [(key, *row) for key, row in sorted(table.items())]


class Model(unittest.TestCase):
    def test_any_interleaving_of_partitions_gives_the_table(self) -> None:
        seeds = range(size(3, 40))
        job = 'job "model" { version = 1, errors = { retry = { "10ms", "100ms", "1s", "10s" } } }\n'
        server = Server(command="run")
        for seed in seeds:
            server.args += ["--topic", f"t{seed}=3"]
            job += f"""from "t{seed}" {{ format = "debezium" }}
              :into(table "t{seed}" [[ id integer primary key, body text, n integer ]])\n"""
        server.args.insert(0, server.file("job.lua", job))
        with server, server.connect() as c:
            for seed in seeds:
                r = random.Random(seed)
                partitions, expected = history(r, 300)
                while waiting := [i for i, records in enumerate(partitions) if records]:
                    i, n = r.choice(waiting), r.choice((5, 30, 200))
                    self.assertEqual(c.produce(f"t{seed}", i, batch(partitions[i][:n]))[0], 0)
                    del partitions[i][:n]
                    server.settled("model")
                parked = "select message from _leat_parked where state <> 'skipped'"
                until(lambda: f"parked: {rows(server, 'model', parked)}",
                      lambda: not rows(server, "model", parked))
                self.assertEqual(rows(server, "model", f"select * from t{seed}"), expected, seed)


class UniqueKeys(unittest.TestCase):
    def test_only_a_second_row_of_a_key_is_reported(self) -> None:
        self.check("lsn", {"deferred": "ca10 cb20 da21", "late_truncate": "ca10 cb30 t-20"})

    def test_a_connector_without_log_positions(self) -> None:
        self.check("scn", {})

    def check(self, position: str, more: dict[str, str]) -> None:
        # An event is its op, its row and its position, whose first digit is the transaction.
        wrong = {"inserts": "ca10 cb20", "transaction": "ca10 cb11", "statement": "ca10 cb10",
                 "snapshot": "ra10 rb10", "after_snapshot": "ra10 cb20"}
        right = {"restart": "ca10 ca10 ub20 ca10 ub20", "reuse": "ca10 da20 cb30 ca10 da20 cb30",
                 "snapshots": "ra10 ra10 ub20 rc30 rd40", "overlap": "rb30 ca10 ub20",
                 "repaired": "ca10 cb20 rb39"} | more
        server = Server(*(x for name in wrong | right for x in ("--topic", f"{name}=1")),
                        command="run")
        server.args.insert(0, server.file("keys.lua", 'job "keys" { version = 1 }' + "".join(
            f'\nfrom "{name}" {{ format = "debezium" }} :to "{name}.out"'
            for name in wrong | right)))
        self.enterContext(server)
        for name, events in (right | wrong).items():
            produce(server, name, *((None if x[0] == "t" else b'{"k":1}', json.dumps({
                "op": x[0], "before" if x[0] == "d" else "after": {"k": 1, "name": x[1]},
                "source": {"table": "t", position: int(x[2:]), "ts_ms": int(x[2]),
                           "snapshot": "last" if x[3] == "9" else None}}).encode())
                for x in events.split()))
        server.settled("keys")
        until(server.trace, lambda: all(f" {x}/0@1 adds a row" in server.trace() for x in wrong))
        self.assertEqual(server.trace().count("adds a row"), len(wrong), server.trace())
        server.wait_job("keys", lambda job: "not unique" in str(job))
        server.kill()
        server.start().wait_job("keys", lambda job: "not unique" in str(job))


class UnmarkedSnapshots(unittest.TestCase):
    def test_stale_rows_are_reported_once_the_snapshot_is_silent(self) -> None:
        server = Server("--topic", "a=1", command="run")
        server.args.insert(0, server.file("j.lua", '''job "j" { version = 1 }
          from "a" { format = "debezium" } :into(table "t" "id integer primary key")'''))
        self.enterContext(server)
        began = time.time()
        with server.connect() as c:
            assert c.produce("a", 0, batch([(b"%d" % key, json.dumps({
                "op": "r", "after": {"id": key},
                "source": {"table": "t", "lsn": lsn, "snapshot": mark}}).encode())
                for lsn, key, mark in ((1, 1, "first"), (1, 2, "last"), (2, 1, "first"))],
                timestamp=int(began - 56) * 1000))[0] == 0
        until(server.trace, lambda: "the last snapshot in a lacks 1 row" in server.trace())
        self.assertGreater(time.time(), began + 3, "the snapshot may still have been running")


class Checks(unittest.TestCase):
    def check(self, text: str, *args: str, code: int = 1) -> str:
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "job.lua").write_text(f'job "j" {{ version = 1 }}\n{text}')
            done: Result = leat("check", "job.lua", *args, cwd=directory, code=code)
        return " ".join(f"{done.out} {done.err}".split())

    def test_refusals(self) -> None:
        for options, message in [
            ('format = "debezium", types = { at = "MicroTimestmp" }', "MicroTimestamp"),
            ('format = "debezium", types = { n = "Decimal(10,2)" }', "scale alone"),
            ('format = "debezium", placeholder = "hex:zz"', "invalid placeholder"),
            ('types = { at = "Date" }', 'are for format = "debezium"'),
            ("complete_snapshots = true", 'is for format = "debezium"'),
        ]:
            with self.subTest(options):
                self.assertIn(message, self.check(f'from "a" {{ {options} }} :to "b"'))

    def test_shards_read_all_of_the_topic_or_refuse_it(self) -> None:
        source = 'from "a" { format = "debezium" }'
        self.assertIn("cannot be split", self.check(f'{source} :to "b"', "--shards", "2"))
        self.check(f'{source} :into(table "t" [[ id integer primary key ]])', "--shards", "2",
                   code=0)

    def test_a_job_that_unwraps_envelopes_is_told_of_the_format(self) -> None:
        job = 'from "a" { changelog = true } :map(function(c) return c.%s end) :to "b"'
        self.assertIn('format = "debezium"', self.check(job % "after", code=0))
        self.assertNotIn("debezium", self.check(job % "row", code=0))

    def test_controls(self) -> None:
        for switch, job, test in [("forget_unchanged", "debezium", "survives updates"),
                                  ("apply_redelivered", "debezium", "take no row back"),
                                  ("forget_truncate", "debezium_order", "whichever partition")]:
            with self.subTest(switch):
                done = leat("test", ROOT / f"tests/jobs/{job}.lua", "-k", test, code=1,
                            env={"LEAT_FAIL": f"debezium_{switch}"})
                self.assertIn("1 failed", done.out)


if __name__ == "__main__":
    main()
