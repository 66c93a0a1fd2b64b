#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Commands and routes on wide files, long topics, nested schemas and many parked records. The tests
check results; tests/bench/scaling.py measures CPU time and memory."""
import itertools
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.bulk_requests import pages
from tests.support.failing_job import Payments, payment
from tests.support.server import Server, leat, main


class Records(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Server("--page-cache-acks", "--topic", "t=1"))

    def test_a_wide_file(self):
        names = [f"c{i}" for i in range(10000)]
        row = ",".join(map(str, range(len(names))))
        wide = self.server.file("wide.csv", f"{','.join(names)}\n{row}\n")
        self.server.leat("produce", "t", wide)
        self.assertEqual(self.server.consume("t"), [{name: i for i, name in enumerate(names)}])
        names[-1] = "c17"
        twice = self.server.file("twice.csv", f"{','.join(names)}\n{row}\n")
        self.assertIn('columns 18 and 10000 are both named "c17"',
                      self.server.leat("produce", "t", twice, code=1).err)

    def test_tables_are_printed_in_parts(self):
        note = "x" * 100000
        self.server.produce("t", *({"id": i, "note": note} for i in range(200)))
        select = ("--select", "id, note", "--format")
        for name, head, row in (("csv", "id,note\n", "%d,%s\n"), ("tsv", "id\tnote\n", "%d\t%s\n"),
                                ("markdown", "| id | note |\n| ---: | --- |\n", "| %d | %s |\n")):
            out = self.server.leat("consume", "t", *select, name).out
            self.assertTrue(out == head + "".join(row % (i, note) for i in range(200)), name)
        # Only a table that was printed in parts repeats its header.
        aligned = self.server.leat("consume", "t", *select, "table").out.splitlines()
        self.assertEqual([line.split()[0] for line in aligned if note in line],
                         [str(i) for i in range(200)])
        self.assertEqual(len(aligned), 200 + 2)


class Schemas(unittest.TestCase):
    def check(self, levels, fields, uses=1, code=0):
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "job.lua").write_text(
                'job "j"\nlocal s = schema "s0" { n = "integer" }\n'
                f'for i = 1, {levels} do s = schema("s" .. i, {fields}) end\n'
                f'for i = 1, {uses} do from("in" .. i, {{ schema = s }}) :to("out" .. i) end\n')
            done = leat("check", "job.lua", cwd=directory, code=code,
                        env={"LEAT_CALL_MS": "600000"})
            return done.out + done.err

    def test_nested_schemas_are_limited_as_written_out(self):
        self.check(8, "{ a = s, b = s }")
        self.check(90, "{ a = s }")
        self.assertRegex(self.check(60, "{ a = s, b = { s } }", code=1),
                         r'job.lua:3.*schema "s16" has \d+ fields')
        self.assertRegex(self.check(5000, "{ a = s }", code=1), "job.lua:3.*100 levels deep")
        self.assertRegex(self.check(15, "{ a = s, b = s }", uses=3, code=1),
                         "job.lua:4.*250000 fields together")


class Parked(unittest.TestCase):
    def test_a_page_knows_the_records_that_it_blocks_on_later_pages(self):
        with Payments() as server:
            server.pay(*(payment(n, f"a{n % 7}") for n in range(30)), payment(30, "last"))
            failed = list(itertools.chain(*pages(server, "/v1/parked", 3)))
            self.assertEqual([(r["id"], r["behind"]) for r in failed],
                             [(1, 4), (2, 4), (3, 3), (4, 3), (5, 3), (6, 3), (7, 3), (31, 0)])
            blocked = list(itertools.chain(*pages(server, "/v1/parked?state=blocked", 4)))
            self.assertEqual([(r["id"], r["waits_for"]) for r in blocked],
                             [(n + 1, n % 7 + 1) for n in range(7, 30)])
            self.assertEqual([r["id"] for r in server.get("/v1/parked/pay/2").json["followers"]],
                             [9, 16, 23, 30])
            self.assertEqual(server.get("/v1/parked/pay/99").status, 404)


if __name__ == "__main__":
    main()
