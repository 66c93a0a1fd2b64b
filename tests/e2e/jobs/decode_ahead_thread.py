#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job's results are the same with and without the pool of workers.

Topics are filled with seeded random records, many of them unusual or invalid. Jobs then run on
copies of that data directory: without the pool, beside four workers, and always waiting for them.
Their databases, outputs and operators' counts must be identical, and so must the error messages of
failed records.
"""
import json
import os
import random
import re
import shutil
import sqlite3
import sys
import tempfile
import unittest
import uuid
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

import confluent_kafka

from tests.crash.determinism import Job, compare, outputs_of, tables, topics
from tests.support.avro_records import Registry, encode, field, framed, record
from tests.support.raw_kafka import batch
from tests.support.runner import needs_test_build
from tests.support.server import Server, leat, main, until

SEED = int(os.environ.get("LEAT_SEED", "1"))
RECORDS = 3000
T0 = 1767225600000
HEAD = 'version = 1, commit = { records = 1e3 }, errors = { park = "record", retry = {} }'

JSON_JOBS = {
    "leads": """from "in" { time = "at" } :where "kind ~= 'skip'" :by "site"
        :window { size = "1m" }
        :aggregate { n = count(), exact = max "text(dec(price))", cost = sum "price * n",
                     best = max_by("n", "site"), low = min "n" } :into "sums" """,
    "order": """from "in" { time = "at" }
        :where "$offset % 2 == 0 or text(dec(price)) ~= ''"
        :select { double = "price * 2", exact = "text(dec(price))" } :to "order.out" """,
    "chosen": """from "in" :where "n % 3 ~= 0"
        :select { exact = "text(dec(price))", double = "price * 2", one = 1,
                  tag = "$header.tag", after = "n + 1" } :to "chosen.out" """,
    "typed": """local reading = schema "reading" { site = "text", n = "integer", at = "time" }
        from "in" { time = "at", schema = reading }
        :set { big = "n > 5" } :to "typed.out" """,
    "mapped": """local factor, skip = 2, "skip"
        from "in" { time = "at" }
        :where(function(r) return r.kind ~= skip end)
        :map(function(r, ctx)
          if r.n == 0 then return nil elseif r.n == 1 then return r end
          if r.n == 2 then return { site = ctx.key, n = 1, price = r.price } end
          if r.n == 3 then ctx:emit { site = "more", n = 3, price = 0 } end
          return { site = r.site, n = r.n * factor, price = r.price }
        end)
        :map(function(r) return { site = r.site, n = r.n + 1, price = r.price } end)
        :where "n ~= 9" :by(function(r) return r.site end)
        :select { "site", "n", "price" } :to "mapped.out" """,
    "tree": """local input = from "in" { time = "at" }
        local low, rest = input:split "n < 3"
        low :to("tree.low", { key = "site", headers = { n = "n" } })
        rest :set { seen = "$now > 0" } :to "tree.rest"
        input :by "site" :dedupe { by = "price * n", within = "1h" } :to "tree.first"
        input :select { "more", "n" } :to("tree.low", { format = "msgpack" }) """,
    "clock": """local input = from "in" :where "n == 1"
        input :to("clock.key", { key = "text($now > 0)" })
        input :to("clock.header", { headers = { started = "$now > 0" } })
        input :by "text($now > 0)" :to "clock.by"
        local started = input:split "$now > 0"
        started :to "clock.split" """,
    "lua": """local input = from "in" { time = function(r) return r.at end }
        input :map(function(r) return { site = r.site, n = r.n + 1 } end) :to "lua.out"
        input :where "n > 2" :to "lua.many" """,
}
AVRO_JOBS = {
    "avro": """from "in" { schema = "in-value" } :where "n ~= 3"
        :select { "site", twice = "n * 2" } :to "avro.out" """,
    "as_written": """from "in" { format = "avro" } :by "site"
        :aggregate { total = sum "n" } :into "totals" """,
}


def json_record(rnd: random.Random, i: int) -> bytes | None:
    at: Any = T0 + i * 100 - rnd.choice([0, 0, 0, 50, 90_000])
    r = {"site": f"s{rnd.randrange(9)}", "kind": rnd.choice(["a", "b", "skip"]), "at": at,
         "n": rnd.randrange(9), "price": "PRICE"}
    odd = rnd.randrange(150)
    changes: list[dict[str, Any]] = [
        {"at": "2026-01-01T00:00:05Z"}, {"at": "yesterday"}, {"at": at // 1000}, {"at": 5001},
        {"at": at + 10 ** 13}, {"at": None}, {"n": "seven"}, {"n": 2 ** 70}, {"site": None},
        {"site": 'é"\n'}, {"site": {"a": [1]}}, {"more": "x" * 40_000}]
    text = json.dumps(r | (changes[odd] if odd < len(changes) else {}))
    text = text.replace('"PRICE"', rnd.choice(["1.5", "12", "0.12345678901234567"]))
    return {20: None, 21: b"", 22: text[:-3].encode(), 23: b"[1]"}.get(odd, text.encode())


class Case(unittest.TestCase):
    workers = 4

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-test-")))
        self.template = str(self.folder / "template")
        self.rnd = random.Random(SEED)

    def fill(self, jobs: dict[str, str], partitions: int, send: Callable[[Server], None]) -> None:
        self.jobs = [Job(name, f'job "{name}" {{ {HEAD} }}\n{text}', {}, None, outputs_of(text))
                     for name, text in jobs.items()]
        self.files = [str(self.folder / f"{job.name}.lua") for job in self.jobs]
        for file, job in zip(self.files, self.jobs):
            Path(file).write_text(job.source)
        sizes = {"in": partitions} | {name: 1 for job in self.jobs for name in job.outputs}
        settings = "".join(f'["{name}"] = {{ partitions = {n}, retention = "forever" }},'
                           for name, n in sizes.items())
        with Server(data=self.template, settings=f"return {{ topics = {{ {settings} }} }}") as s:
            send(s)

    def server(self, scout: str, *args: str, fail: str = "") -> Server:
        data = self.folder / "data"
        shutil.rmtree(data, ignore_errors=True)
        shutil.copytree(self.template, data)
        env = {"LEAT_SCOUT": scout, "LEAT_WORKERS": str(self.workers)}
        env |= {"LEAT_FAIL": fail} if fail else {}
        return Server(*self.files, *args, data=str(data), env=env)

    def outcome(self, scout: str, *args: str,
                fail: str = "") -> tuple[dict[str, list[str]], dict[str, int]]:
        """Returns the jobs' rows and outputs, and each job's count of records decoded ahead."""
        with self.server(scout, *args, fail=fail) as server:
            for job in self.jobs:
                server.wait_job(job.name, lambda j: j["records_in"] >= self.committed)
                server.settled(job.name)
            metrics = server.get("/metrics").body
        scouted = re.findall(r'^leat_job_second_core_records_total\{job="(\w+)"\} (\d+)',
                             metrics, re.M)
        made = {f"{job.name}: {name}": rows for job in self.jobs for name, rows in
                (tables(job, server.data, job.name) | topics(job, server.data)).items()}
        made["counts"] = sorted(re.findall(r"^leat_operator_records.*", metrics, re.M))
        self.assertTrue(made["counts"])
        return made, {name: int(n) for name, n in scouted}

    def same_in_all_ways(self, committed: int) -> tuple[dict[str, list[str]], dict[str, int]]:
        self.committed = committed
        alone, scouted = self.outcome("", "--no-second-core")
        self.assertEqual(set(scouted.values()), {0})
        compare("with a scout", timeless(alone), timeless(self.outcome("")[0]))
        awaited, scouted = self.outcome("always")
        compare("with a scout that is waited for", timeless(alone), timeless(awaited))
        return alone, scouted


def timeless(made: dict[str, list[str]]) -> dict[str, list[str]]:
    return {name: [re.sub(r"is \d+ s ahead", "is ahead", row) for row in rows]
            for name, rows in made.items()}


class Json(Case):
    def send(self, server: Server) -> None:
        """Sends one transaction per compression codec, with an aborted one in between."""
        numbers = iter(range(10 ** 6))
        for codec in ("none", "gzip", "snappy", "aborted", "lz4", "zstd"):
            producer = confluent_kafka.Producer({
                "bootstrap.servers": server.address, "transactional.id": codec, "linger.ms": 1000,
                "compression.type": codec.replace("aborted", "none"),
                "batch.num.messages": self.rnd.choice([7, 60, 400])})
            producer.list_topics("in", timeout=60)
            producer.init_transactions(60)
            producer.begin_transaction()
            for _, i in zip(range(RECORDS // 5), numbers):
                producer.produce("in", json_record(self.rnd, i), f"k{i % 50}", partition=i % 3,
                                 timestamp=T0 + i * 100, headers=[("tag", "t")] if i % 4 else [])
            producer.flush(60)
            (producer.abort_transaction if codec == "aborted" else producer.commit_transaction)(60)
        server.wait_for_markers("in", 3)

    @needs_test_build
    def test_the_same_rows_records_and_errors(self) -> None:
        self.fill(JSON_JOBS, 3, self.send)
        made, scouted = self.same_in_all_ways(RECORDS)
        # A job that computes its event time in Lua has no record decoded ahead.
        self.assertEqual(scouted.pop("lua"), 0)
        # The share depends on the seed's batches and bad records: 24 to 60 % in 13 seeds.
        self.assertGreater(min(scouted.values()), RECORDS // (3 if SEED == 1 else 10))
        self.assertGreater(len(made["leads: table _leat_parked"]), 100)
        self.assertGreater(len(made["leads: table sums"]), 9)
        exact = set(re.findall(r'"exact":"(0[^"]*)"', "".join(made["order: topic order.out/0"])))
        self.assertTrue(exact, "no long decimal has come through")
        mapped = "mapped: topic mapped.out/0"
        self.assertIn('"price":0.12345678901234567', "".join(made[mapped]))
        self.assertEqual(self.outcome("", fail="plain")[0][mapped], made[mapped])
        dropped = self.outcome("always", fail="pool_drops_failures")[0]
        self.assertNotEqual(dropped[mapped], made[mapped])
        self.assertLess(len(dropped["chosen: table _leat_parked"]),
                        len(made["chosen: table _leat_parked"]))


class Lookups(Case):
    """Joins with a table that a few of the same records write, so that cached rows go stale."""
    JOB = """local labels = table "labels" [[ code integer primary key, label text ]]
        local input = from "in"
        input :where "label ~= nil" :select { "code", "label" } :into(labels)
        input :select { "code", "n" } {joins} :to "{name}.out" """
    JOINS = {"inner": ':join(labels, { as = "a", on = "code" })',
             "left": """:join(labels, { as = "a", on = "code + 1", kind = "left" })
                 :by "code" :join(labels, { as = "b", kind = "left" })"""}

    def send(self, server: Server) -> None:
        with server.connect() as c:
            for at in range(0, RECORDS, 10):
                rows = [{"n": n, "code": self.rnd.randrange(5)}
                        | ({"label": f"v{n}"} if n % 900 < 2 else {}) for n in range(at, at + 10)]
                data = batch([(None, json.dumps(r).encode()) for r in rows], timestamp=T0 + at)
                self.assertEqual(c.produce("in", 0, data)[0], 0)

    @needs_test_build
    def test_workers_join_with_the_current_rows(self) -> None:
        self.fill({name: self.JOB.replace("{joins}", joins).replace("{name}", name)
                   for name, joins in self.JOINS.items()}, 1, self.send)
        made = self.same_in_all_ways(RECORDS)[0]
        self.workers = 1  # it is less far ahead, so its rows are still current at the next write
        compare("with one worker", made, self.outcome("always")[0])
        for control in "pool_keeps_stale_rows", "pool_reads_after_handover":
            wrong = self.outcome("always", fail=control)[0]
            for topic in "inner: topic inner.out/0", "left: topic left.out/0":
                self.assertTrue(wrong[topic] != made[topic], f"{control}, {topic}")


def nice_of_workers(server: Server) -> list[int]:
    threads = Path(f"/proc/{server.process.pid}/task").glob("*/comm")
    return [os.getpriority(os.PRIO_PROCESS, int(name.parent.name)) for name in threads
            if name.read_text() == "job-worker\n"]


class Workers(Case):
    def send(self, server: Server) -> None:
        with server.connect() as c:
            for at in range(0, self.committed, 20):
                records = [(b"k", json.dumps({"n": n}).encode()) for n in range(at, at + 20)]
                data = batch(records, timestamp=T0 + at)
                self.assertEqual(c.produce("in", at // 20 % self.partitions, data)[0], 0)

    def fill_with(self, records: int, partitions: int) -> None:
        self.committed, self.partitions = records, partitions
        job = 'from "in" { idle = false } :select { twice = "n * 2" } :to "out"'
        self.fill({"a": job, "b": job.replace('"out"', '"other"')}, partitions, self.send)

    @needs_test_build
    def test_many_partitions_are_decoded_ahead(self) -> None:
        self.fill_with(RECORDS, 75)
        self.assertEqual(self.same_in_all_ways(RECORDS)[1], {"a": RECORDS, "b": RECORDS})

    @needs_test_build
    def test_a_job_without_a_backlog_starts_no_worker(self) -> None:
        self.fill_with(40, 1)
        with self.server("") as server:
            for job in self.jobs:
                server.wait_job(job.name, lambda j: j["records_in"] == self.committed)
            self.assertEqual(nice_of_workers(server), [])

    @needs_test_build
    def test_workers_yield_to_the_other_threads(self) -> None:
        self.fill_with(RECORDS, 1)
        lowered = min(os.getpriority(os.PRIO_PROCESS, 0) + 5, 19)
        with self.server("always") as server:
            until("all workers have lowered their priority",
                  lambda: nice_of_workers(server) == [lowered] * self.workers)

    @needs_test_build
    def test_a_job_that_loses_and_regains_its_memory_has_the_same_results(self) -> None:
        self.fill_with(RECORDS, 2)
        compare("with a changing share", self.outcome("never")[0],
                self.outcome("always", fail="erratic_memory")[0])

    @needs_test_build
    def test_an_endless_statement_parks_its_own_record(self) -> None:
        self.committed, self.partitions = 200, 1
        self.fill({"slow": """table "seen" "n integer primary key"
            from "in" :where "n >= 0" :map(function(r, ctx)
              if r.n == 10 then
                ctx.db:sql [[insert into seen with recursive c(x) as
                  (select 1 union all select x + 1 from c) select x from c where x < 0]]
              end
              return r
            end) :to "out" """}, 1, self.send)
        server = self.server("always")
        server.env["LEAT_CALL_MS"] = "500"
        with server:
            server.wait_job("slow", lambda j: j["parked"] > 0)
            server.settled("slow")
        with closing(sqlite3.connect(self.folder / "data/jobs/slow/1.db")) as db:
            self.assertEqual(db.execute('select "offset", class from _leat_parked').fetchall(),
                             [(10, "budget")])


class Avro(Case):
    def records(self, registry: Registry) -> Iterator[tuple[Any, ...]]:
        note = field(["null", "string"], default=None)
        versions = [record(site="string", n="int", note=note),
                    record(site="string", n="int", note=note, gift=note),
                    record(site="string", n="int")]
        ids = [registry.register("in-value", schema) for schema in versions]
        guid = uuid.UUID(registry.call("GET", f"/schemas/ids/{ids[1]}")["guid"]).bytes
        for i in range(RECORDS):
            k = self.rnd.randrange(1 + 3 * i // RECORDS)
            payload = encode(versions[k], {"site": f"s{i % 7}", "n": i % 5, "note": f"n{i}"})
            odd = self.rnd.randrange(100)
            if k == 1 and odd < 30:
                yield None, payload, [(b"__value_schema_id", b"\1" + guid)]
            else:
                yield None, framed(77 if odd == 30 else ids[k], payload[:1 if odd == 31 else None])

    def send(self, server: Server) -> None:
        records = list(self.records(Registry(server.registry)))
        with server.connect() as c:
            for at in range(0, RECORDS, 50):
                self.assertEqual(c.produce("in", 0, batch(records[at:at + 50], timestamp=T0))[0], 0)

    @needs_test_build
    def test_the_database_keeps_each_schema_used_to_decode_ahead(self) -> None:
        self.fill(AVRO_JOBS, 1, self.send)
        made, _ = self.same_in_all_ways(RECORDS)
        # Four workers would have read most of the topic before the job has seen its schemas.
        self.workers = 1
        awaited, scouted = self.outcome("always")
        compare("with one worker", made, awaited)
        self.assertGreater(min(scouted.values()), RECORDS // 2)
        self.assertGreaterEqual(len(made["as_written: table _leat_schemas"]), 3)
        self.assertGreater(len(made["as_written: table _leat_parked"]), 20)


class Failures(Case):
    def send(self, server: Server) -> None:
        with server.connect() as c:
            for at in range(0, RECORDS, 100):
                values = [json.dumps({"n": n, "is": "deadly" if n == 2345 else "good"}).encode()
                          for n in range(at, at + 100)]
                self.assertEqual(c.produce("in", 0, batch([(None, v) for v in values]))[0], 0)

    def setUp(self) -> None:
        super().setUp()
        self.fill({"sum": 'from "in" :by "is" :aggregate { n = count() } :into "n"'}, 1, self.send)

    def ask(self, sql: str) -> list[Any]:
        with closing(sqlite3.connect(self.folder / "data/jobs/sum/1.db")) as db:
            return db.execute(sql).fetchall()

    def test_corruption_stops_the_job_at_its_offset(self) -> None:
        segment, = (p for p in Path(self.template).glob("topics/*/0/*.log")
                    if b"deadly" in p.read_bytes())
        segment.write_bytes(segment.read_bytes().replace(b"deadly", b"deadlx"))
        for scout in ("never", "", "always"):
            with self.server(scout) as server:
                why = server.wait_job("sum", lambda j: j["state"] == "stopped")["why"]
            self.assertIn("offsets 2300 to 2399 are damaged", why)
            self.assertEqual(self.ask("select n from n"), [(2300,)])

    def test_only_the_record_that_crashes_the_process_is_parked(self) -> None:
        for scout in ("", "always"):
            server = self.server(scout, "--until", "end")
            self.addCleanup(server.close)
            server.verb = "run"
            env = server.env | {"LEAT_FAIL": "decode=kill#deadly"}
            codes = (leat(*server.command()[1:], env=env, code=None).code for _ in range(12))
            self.assertEqual(next(code for code in codes if code != -9), 0)
            self.assertEqual(self.ask('select "offset", class from _leat_parked'),
                             [(2345, "crash")])
            self.assertEqual(self.ask("select n from n"), [(RECORDS - 1,)])


if __name__ == "__main__":
    main()
