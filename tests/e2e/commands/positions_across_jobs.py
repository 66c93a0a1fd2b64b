#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests read-your-writes through other jobs. The write takes two paths, of two and three hops, and
one job on them is part of a cycle:

    a -> first -> b -> left --------------> l -> view
           ^       `-> right -> m -> far -> r ----^
           `-- back ----'
"""

import json
import os
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.runner import size
from tests.support.server import Server, binary, main, until

READS = int(os.environ.get("LEAT_READS", size(24, 10000)))
CLIENTS = 8
JOBS = {
    "first": 'from "a" :merge(from "back") :where "n >= 0" :to "b"',
    "left": 'from "b" :where "id ~= \'dropped\'" :set { side = "\'left\'" } :to "l"',
    "right": 'local b = from "b" b:to "m" b:set { n = -1 } :to "back"',
    "far": 'from "m" :set { side = "\'right\'", checked = "n + 0" } :to "r"',
    "view": """from "l" :merge(from "r")
      :into(table "seen" "id text, side text, n integer, primary key (id, side)")
      query "seen" { params = { id = "text" }, shard = "id",
        sql = "select side, n from seen where id = :id order by side" }""",
}
TOPICS = ("a", "b", "l", "m", "r", "back", "elsewhere")


class Case(unittest.TestCase):
    external, fail, shards = False, "", 1

    @classmethod
    def setUpClass(cls):
        where = [x for topic in TOPICS for x in ("--topic", f"{topic}=2")]
        if cls.external:
            cluster = Server(*where).start()
            cls.addClassCleanup(cluster.close)
            where = ["--kafka", cluster.address]
        jobs = ", ".join(f'"{name}.lua"' for name in JOBS)
        shards = ", ".join(f"{name} = {cls.shards}" for name in ("first", "right", "far"))
        settings = f"return {{ jobs = {{ {jobs} }}, sql = true, shards = {{ {shards} }} }}"
        cls.server = Server(*where, settings=settings, env={"LEAT_FAIL": cls.fail})
        cls.addClassCleanup(cls.server.close)
        for name in JOBS:
            cls.save(name, 1)
        cls.server.start()

    @classmethod
    def save(cls, name, version, options=""):
        text = f'job "{name}" {{ version = {version}, {options} }}\n{JOBS[name]}\n'
        cls.server.file(f"{name}.lua", text)

    def write(self, connection, key, n):
        """Returns the position. Every key here belongs to partition 0."""
        value = json.dumps({"id": key, "n": n}).encode()
        error, offset = connection.produce("a", 0, batch([(b"a", value)]))[:2]
        self.assertEqual(error, 0)
        return f"a:0@{offset}"

    def read(self, key, position):
        """Repeats the request after a 504, which a slow machine may cause."""
        path = f"/q/view/seen?id={key}&min_position={position}"
        answer = until(path, lambda: (a := self.server.get(path)).status != 504 and a)
        self.assertEqual(answer.status, 200, answer.body)
        return answer.json

    def stale_reads(self, reads, goes_on=lambda: False):
        def client(i):
            stale = n = 0
            with self.server.connect() as c:
                while n < reads // CLIENTS or goes_on():
                    n += 1
                    rows = self.read(f"c{i}", self.write(c, f"c{i}", n))
                    stale += rows != [{"side": "left", "n": n}, {"side": "right", "n": n}]
            return stale

        with ThreadPoolExecutor(CLIENTS) as pool:
            return sum(pool.map(client, range(CLIENTS)))


class Positions(Case):
    def test_no_read_is_stale(self):
        self.assertEqual(self.stale_reads(READS), 0)

    def test_no_read_is_stale_during_a_switch(self):
        for name in ("right", "view"):
            self.save(name, 2)
            command = [binary(), "switch", name, "--data", self.server.data]
            with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as switch:
                self.assertEqual(self.stale_reads(CLIENTS, lambda: switch.poll() is None), 0)
                self.assertEqual(switch.wait(), 0, switch.stdout.read())

    def test_a_write_without_outputs_and_mixed_positions(self):
        with self.server.connect() as c:
            position = self.write(c, "dropped", 1)
        self.assertEqual(self.read("dropped", f"l:0@-1;{position}"), [{"side": "right", "n": 1}])
        done = self.server.leat("query", "view", "seen", "-p", "id=dropped", "--json",
                                "--min-position", position)
        self.assertEqual(json.loads(done.out), [{"side": "right", "n": 1}])

    def test_sql(self):
        sql = {"sql": "select count(*) as n from seen where id = 'sql'",
               "merge": "select sum(n) as n from rows"}
        with self.server.connect() as c:
            path = f"/v1/jobs/view/sql?min_position={self.write(c, 'sql', 1)}"
        self.assertEqual(self.server.request("POST", path, sql).json, [{"n": 2}])

    def test_positions_that_cannot_be_reached_are_refused(self):
        for position, why in (("elsewhere:0@0", "job view does not read elsewhere"),
                              ("a:0@0;elsewhere:0@0", "job view does not read elsewhere"),
                              ("a:0@0,1", "invalid position"), ("a:-1@0", "invalid position")):
            answer = self.server.get(f"/q/view/seen?id=x&min_position={position}")
            self.assertEqual(answer.status, 400, position)
            self.assertIn(why, answer.json["error"])


class Interruptions(Case):
    def test_a_position_from_before_a_restart(self):
        with self.server.connect() as c:
            position = self.write(c, "old", 1)
        self.server.kill()
        self.server.start()
        self.assertEqual(len(self.read("old", position)), 2)

    def test_the_timeout_names_the_job_that_lags(self):
        self.server.terminate()
        before = JOBS["far"]
        JOBS["far"] = before.replace('"m"', '"m" :where "n ~= 13 or id + 1"')
        self.save("far", 1, 'errors = { park = "stop" }')
        JOBS["far"] = before
        self.server.args.append("--from-now")
        self.server.start()
        with self.server.connect() as c:
            earlier = self.write(c, "stop", 1)
            self.read("stop", earlier)
            position = self.write(c, "stop", 13)
        self.server.wait_job("far", lambda j: j["state"] == "stopped")
        answer = self.server.get(f"/q/view/seen?id=stop&min_position={position}")
        self.assertEqual((answer.status, answer.json["job"]), (504, "far"))
        self.assertEqual(len(self.read("stop", earlier)), 2)


class Shards(Case):
    shards = 2

    def test_no_read_is_stale(self):
        self.assertEqual(self.stale_reads(READS // 10), 0)


class External(Shards):
    external, shards = True, 1


class NegativeControl(Case):
    external, fail = True, "positions_skip_publishing"

    def test_reads_are_stale_without_the_wait_for_publishing(self):
        self.assertGreater(self.stale_reads(200), 0)


if __name__ == "__main__":
    main()
