#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that `leat torture` finds injected bugs, passes their fixes, and validates invariants."""
import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, binary, leat, main

HEAD = 'job "j" { version = 1 }\n'
STOCK = HEAD + """local stock = table "stock" [[ sku text primary key, n integer default 0 ]]
from "moves" CURE :match "'any'" { any = stock:add("sku", { n = "n" }) }
"""
MOVES = [{"id": i, "sku": f"s{i % 10}", "n": 5 if i < 10 else -3} for i in range(20)]
NEGATIVE = "select * from stock where n < 0"


class Torture(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat test-")))
        self.given(STOCK.replace("CURE", ""), moves=MOVES)

    def given(self, job: str, **samples: list[Any]) -> None:
        (self.folder / "job.lua").write_text(job)
        for name, records in samples.items():
            (self.folder / name).write_text("".join(json.dumps(r) + "\n" for r in records))

    def report(self, *words: str, code: int = 0) -> Any:
        return json.loads(
            leat("torture", "job.lua", *words, "--json", code=code, cwd=self.folder).out)

    def refusal(self, *words: str, code: int = 2) -> str:
        return str(leat("torture", "job.lua", *words, code=code, cwd=self.folder).err)

    def found(self, *words: str) -> Any:
        """Returns the failure, after reproducing it in a shell with the printed command."""
        failure = self.report(*words, code=1)["failure"]
        again = subprocess.run(["sh", "-c", 'leat() { "$LEAT" "$@"; }; ' + failure["command"]],
                               env={**os.environ, "LEAT": binary()}, cwd=self.folder, text=True,
                               capture_output=True, check=False)
        self.assertEqual(again.returncode, 1, again.stderr)
        for line in (failure["what"], *failure["detail"].splitlines(), *failure["story"]):
            self.assertIn(line, again.stdout)
        return failure


class InjectedBugs(Torture):
    def cured(self, job: str, failure: Any, *words: str) -> None:
        self.assertTrue(failure["minimal"] and failure["seed"] > 0, failure)
        self.given(job)
        self.report(*words, "--repeat", failure["schedule"])
        self.report(*words, "--seeds", str(failure["seed"] + 3))

    def test_a_duplicate_is_counted(self) -> None:
        words = ["-i", "moves", "--invariant", NEGATIVE + " and sku <> '$\"`'"]
        failure = self.found(*words)
        delivery, sale, again = map(int, failure["schedule"].split())
        self.assertEqual((sale, again), (delivery + 10, delivery + 10))
        self.report(*words, "--without", "duplicates", "--seeds", str(failure["seed"] + 3))
        self.cured(STOCK.replace("CURE", ':dedupe { by = "id", within = "1d" }'), failure, *words)

    def test_a_payment_that_overtakes_its_order_is_dropped(self) -> None:
        job = HEAD + """local orders = table "orders" [[ id integer primary key, paid bool ]]
            from "orders" :match "'any'" { any = orders:put { id = "id" } }
            from "payments" :match "'any'" { any = function(v, ctx)
              if ctx.db.orders:get(v.id) CURE then ctx.db.orders:patch(v.id, { paid = true }) end
            end }"""
        self.given(job.replace("CURE", ""), ids=[{"id": i} for i in range(10)])
        words = ["-k", "id", "-i", "orders=ids", "-i", "payments=ids", "--same", "orders"]
        failure = self.found(*words)
        payment, order = map(int, failure["schedule"].split())
        self.assertEqual(payment, order + 10)
        self.assertEqual(failure["what"], '"paid" of table "orders" is different')
        self.report(*words, "--without", "order", "--seeds", str(failure["seed"] + 3))
        self.cured(job.replace("CURE", 'or ctx:retry "no order yet"'), failure, *words)

    def test_a_count_depends_on_where_commits_fall(self) -> None:
        job = STOCK.replace("CURE", "") + """
            stock:changes CURE :by "sku" :aggregate { moves = count() } :into "activity" """
        self.given(job.replace("CURE", "{ latest = true }"))
        failure = self.found("-i", "moves")
        self.assertRegex(failure["schedule"], r"^commit:1 \d+\+\d+$")
        self.cured(job.replace("CURE", "()"), failure, "-i", "moves")

    def test_a_duplicate_stops_the_job(self) -> None:
        job = """job "j" { version = 1, errors = { park = "stop" } }
            local seen = table "seen" [[ id integer primary key ]]
            from "moves" :match "'any'" { any = seen:CURE { id = "id" } }"""
        self.given(job.replace("CURE", "insert"))
        failure = self.found("-i", "moves")
        self.assertEqual(failure["kind"], "stopped")
        self.assertRegex(failure["schedule"], r"^(\d+) \1$")
        self.cured(job.replace("CURE", "put"), failure, "-i", "moves")

    def test_an_output_must_be_the_same_for_each_key(self) -> None:
        self.given(HEAD + 'from "moves" :to "out"')
        words = ["-i", "moves", "-k", "sku", "--same", "out", "-n", "16"]
        self.assertRegex(self.found(*words)["schedule"], r"^(\d+) \1$")
        self.report(*words, "--without", "duplicates")


class Disk(Torture):
    def test_a_disk_that_ignores_syncs_is_caught_by_power_cuts_alone(self) -> None:
        failure = self.found("-i", "moves", "--lying-disk")
        self.assertEqual(failure["what"], "a commit is lost")
        self.assertEqual(sorted(word.strip("0123456789:") for word in failure["schedule"].split()),
                         ["", "power"])
        self.report("-i", "moves", "--repeat", failure["schedule"])
        report = self.report("-i", "moves", "--lying-disk", "--without", "power", "-n", "8")
        self.assertGreaterEqual(report["kills"], 8)

    def test_recovery_can_crash_and_invariants_are_checked_each_time(self) -> None:
        report = self.report("-i", "moves", "--invariant", NEGATIVE,
                             "--repeat", "1 kill:1 power:2:1 2 restart")
        self.assertEqual([report[n] for n in ("kills", "lossy_power_cuts", "restarts")], [1, 1, 1])
        self.assertEqual(report["checks"], report["commits"] + 2)


class Invariants(Torture):
    def test_an_ambiguous_invariant_is_refused(self) -> None:
        for option, sql, said in (
                ("--invariant", "select count(*) = 0 from stock where n < 0", "use --holds"),
                ("--invariant", "select count(*) from stock where n < 0", "use --holds"),
                ("--holds", "select 1 from stock where n < 0", "returns no row"),
                ("--holds", "select count(*) from stock where n < 0", "returns false"),
                ("--holds", "select min(n) >= 0 from stock", "returns null"),
                ("--holds", "select 1, 0", "several columns"),
                ("--holds", "select 'false'", "neither true nor false"),
                ("--invariant", "select * from stok", "did you mean 'stock'"),
                ("--invariant", "select 1 where 0; select 1", "statement"),
                ("--invariant", "", "statement"),
                ("--finally", "delete from stock", "read-only")):
            self.assertIn(said, self.refusal("-i", "moves", option, sql))

    def test_a_row_is_a_violation_whatever_it_contains(self) -> None:
        failure = self.found("-i", "moves", "--invariant", "select n > -9 from stock")
        self.assertIn("Each row is a violation", failure["detail"])

    def test_a_state_between_two_commits_counts_except_for_finally(self) -> None:
        sql = "select * from stock where n = 5"
        failure = self.found("-i", "moves", "--holds", f"select not exists ({sql})")
        self.assertEqual((failure["seed"], len(failure["story"])), (0, 1))
        self.report("-i", "moves", "--finally", sql, "--without", "duplicates", "-n", "2")
        failure = self.found("-i", "moves", "--finally", "select * from stock where n = 2")
        self.assertEqual((failure["minimal"], len(failure["story"])), (False, len(MOVES)))


class Samples(Torture):
    def test_what_consume_prints_arrives_as_it_was_produced(self) -> None:
        self.given(HEAD + """local t = table "t" [[
              k text primary key, v blob, h text, p integer, at integer ]]
            from "raw" { format = "bytes" } :select { k = "$key", v = "bytes", h = "$header.h",
              p = "$partition", at = "$time" } :into(t)""")
        values = {"a": b'{"x": 1.50}', "b": b"1.50", "c": b'say "\\"', "d": b"\xff\x01"}
        with Server("--topic", "raw=3") as server:
            for key, value in values.items():
                (self.folder / "value").write_bytes(value + b"\n")
                server.leat("produce", "raw", self.folder / "value", "--lines", "--with-key", key,
                            "--with-header", "h=x", "--partition", 2, "--time", "2020-01-01T00:00Z")
            (self.folder / "raw").write_text(server.leat("consume", "raw", "-n", 4, "--json").out)
        failure = self.found("-i", "raw", "--finally", "select k, hex(v), h, p, at from t")
        rows = json.loads(failure["detail"].split("gives ")[1])
        self.assertEqual([list(row.values()) for row in rows],
                         [[k, v.hex().upper(), "x", 2, 1577836800000] for k, v in values.items()])

    def test_options_belong_to_the_input_before_them(self) -> None:
        (self.folder / "m.csv").write_text("sku;n\nx;1\ny;-\n")
        report = self.report("-i", "m.csv", "--null", "-", "-k", "sku", "-i", "moves", "-n", "1")
        self.assertEqual(report["sample"], {"moves": {"records": 22, "partitions": 2}})

    def test_a_captured_table_has_one_partition_and_needs_no_database(self) -> None:
        self.given(HEAD + """local t = table "t" [[ sku text primary key, n integer ]]
            from.table { postgres = "env:NO_DATABASE", table = "moves" } :into(t)""")
        report = self.report("-i", "moves", "-k", "sku", "-n", "1")
        self.assertEqual(report["sample"], {"moves": {"records": 20, "partitions": 1}})
        self.assertEqual(report["undisturbed"]["tables"], {"t": 10})

    def test_a_blank_may_follow_a_comma_of_without(self) -> None:
        self.given(STOCK.replace("CURE", ""))
        report = self.report("-i", "moves", "-n", "1", "--without", "kills, power")
        self.assertTrue(report["passed"])

    def test_what_would_test_nothing_is_refused(self) -> None:
        self.given(STOCK.replace("CURE", ""), empty=[], alien=[{"item": "a", "n": 1}],
                   mixed=[{"topic": "moves", "value": MOVES[0]}, MOVES[1]])
        for line, code, said in (
                ("", 2, "--input moves=FILE"), ("-i move=moves", 2, "did you mean 'moves'"),
                ("-i empty", 1, "no records"), ("-i alien", 1, "parks the whole sample"),
                ("-i mixed", 1, "mixed:2: "), ("-i moves --same stok", 2, "did you mean 'stock'"),
                ("-i moves --without kills,oder", 2, "did you mean 'order'"),
                ("-i moves --invariant n>=0", 2, "select * from TABLE"),
                ("-i moves --holds n>=0", 2, "select count(*) = 0 from TABLE"),
                ("-i moves --repeat 21", 2, "from 1 to 20"),
                ("-i moves --repeat 2+1", 2, "overtakes")):
            self.assertIn(said, self.refusal(*line.split(), code=code))
        self.given(HEAD + 'from "a" :to "c" from "b" :to "c"')
        self.assertIn("--input a=moves", self.refusal("-i", "moves"))
        self.given(STOCK.replace("CURE", ':where "n > 99"'))
        self.assertIn("writes no row", self.refusal("-i", "moves", "--invariant", NEGATIVE, code=1))


if __name__ == "__main__":
    main()
