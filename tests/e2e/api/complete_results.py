#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A result is complete or an error, except where the rule complete-results is not followed."""

import http.client
import json
import os
import select
import sqlite3
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.secured_server import SecuredServer, bearer
from tests.support.server import Server, leat, main, until

ROWS = 9000
ENDLESS = "with recursive c(n) as (select 1 union all select n + 1 from c) "
JOB = f"""
job "j" {{ edition = %d, shards = "by key" }}
from "in" {{ key = "id" }}
  :into(table "t" [[ id integer primary key, s text, d decimal(9,2), f real, doc json ]])
query "plain" {{ sql = "select * from t" }}
query "ids" {{ sql = "select id from t" }}
query "merged" {{ sql = "select * from t", merge = "select * from rows order by id" }}
query "literal" {{ sql = "select * from t LIMIT 8000 offset 1;" }}
query "variable" {{ params = {{ limit = "integer = 8000" }},
                    sql = "select id from t limit :limit" }}
query "first" {{ one = true, sql = "select id from t" }}
query "none" {{ rows = "all", sql = "select id from t where id < 0" }}
query "nested" {{ rows = "all", json = {{ "a" }}, sql = "select json_array(id) as a from t" }}
query "fails" {{ rows = "all", json = {{ "a" }},
                 sql = "select *, iif(id < 8999, '1', '[') a from t" }}
query "wide" {{ sql = "select id, '{'x' * 20000}' as pad from t where id < 999" }}
query "wider" {{ sql = "select id, '{'x' * 20000}' as pad from t" }}
query "sorts" {{ rows = "all", sql = "{ENDLESS} select n, '{'x' * 90}' from c order by -n" }}
query "slow_parts" {{ sql = "{ENDLESS} select count(*) from c", merge = "select * from rows" }}
query "brief" {{ timeout = "30ms", sql = "{ENDLESS} select count(*) from c" }}
query "patient" {{ timeout = "10m", one = true,
                   sql = "{ENDLESS} select count(*) as n from (select n from c limit 300000)" }}
query "endless" {{ rows = "all", timeout = "10m", sql = "{ENDLESS} select count(*) from c" }}
"""
TEXTS = ["plain", "", " a", 'a,"b"\n', "é", "},\\", None]


class Case(unittest.TestCase):
    def serve(self, edition=4, *args, data=None, **env):
        s = Server("--topic", "in=2", *args, command="run", env=env, data=data)
        s.args.append(s.file("j.lua", JOB % edition))
        self.enterContext(s)
        rows = (
            {"id": i, "s": TEXTS[i % 7], "d": "1.5", "f": i / 7, "doc": {"a": [i, "x" * 60]}}
            for i in range(ROWS)
        )
        after = {"Leat-Min-Position": s.produce("in", *rows, key="id")}
        until("all is read", lambda: s.get("/q/j/merged", after, "HEAD").status != 504)
        return s

    def expect_rows(self, response, n, is_cut=False):
        self.assertEqual(response.status, 200, response.body[:300])
        self.assertEqual((len(response.json), "Leat-Truncated" in response.headers), (n, is_cut))


def sql(server, statement, accept="*/*", **more):
    return server.request("POST", "/v1/jobs/j/sql", {"sql": statement, **more}, {"Accept": accept})


class Limits(Case):
    def test_edition_3_cuts_only_what_it_did_and_has_no_literal_limit(self):
        s = self.serve(3)
        for name, n in ("plain", ROWS), ("merged", ROWS), ("variable", 8000):
            self.expect_rows(s.get(f"/q/j/{name}"), 1000, is_cut=True)
            self.expect_rows(s.get(f"/q/j/{name}.json"), n)
        self.expect_rows(s.get("/q/j/literal"), 8000)
        self.expect_rows(sql(s, "select * from t limit 1, 8000"), 8000)
        self.expect_rows(sql(s, "select * from t limit 8000", limit=5), 5, is_cut=True)
        self.expect_rows(sql(s, "select * from t limit -1"), 1000, is_cut=True)
        self.assertEqual(len(json.loads(s.leat("query", "j", "literal", "--json").out)), 8000)

    def test_edition_3_cuts_no_named_query_for_its_bytes(self):
        s = self.serve(3)
        for name, n in ("wide", 999), ("wider", 1000):
            self.expect_rows(s.get(f"/q/j/{name}"), n, is_cut=n == 1000)
            local = s.leat("query", "j", name, "--json")
            self.assertEqual((len(json.loads(local.out)), "truncated" in local.err), (n, n == 1000))

    def test_edition_4_cuts_no_named_query(self):
        s = self.serve()
        for name, n in ("plain", ROWS), ("ids", ROWS), ("merged", ROWS), ("wide", 999), ("none", 0):
            response = s.get(f"/q/j/{name}")
            self.expect_rows(response, n)
            self.assertTrue(s.leat("query", "j", name, "--json").out == response.body, name)
        self.assertEqual(s.get("/q/j/nested").json[-1], {"a": [ROWS - 1]})
        self.assertEqual(s.get("/q/j/first.json").json, {"id": 0})
        self.assertEqual(s.get("/q/j/plain.xml").status, 404)
        with s.events("/q/j/ids") as live:
            self.assertEqual(len(live.until("rows").json), ROWS)
        self.assertEqual(s.get("/q/j/wide", {"Accept": "text/event-stream"}).status, 413)

    def test_a_merge_of_shards_is_exported(self):
        s = self.serve(4, "--shards", "j=2")
        self.expect_rows(s.get("/q/j/merged"), ROWS)
        self.expect_rows(sql(s, "select * from t", merge="select * from rows", rows="all"), ROWS)
        self.assertEqual(s.get("/q/j/plain.csv").json["code"], "needs-shard")

    def test_an_export_has_the_bytes_of_an_ordinary_response(self):
        s = self.serve()
        types = {"csv": "text/csv", "json": "application/json", "ndjson": "application/x-ndjson"}
        for extension, accept in types.items():
            expected = sql(s, "select * from t", accept, limit=ROWS)
            for got in (
                s.get(f"/q/j/plain.{extension}", {"Range": "bytes=5-9"}),
                sql(s, "select * from t", accept, rows="all"),
            ):
                self.assertTrue((got.status, got.body) == (200, expected.body), extension)
                for name in "Content-Length", "Content-Type", "Leat-Position", "Leat-Types":
                    self.assertEqual(got.headers[name], expected.headers[name])
            command = ("query", "j", "select * from t", "--all", "--format", extension)
            self.assertTrue(s.leat(*command).out == leat(*command, "--http", s.http).out, extension)
        empty = leat("query", "j", "none", "--csv", "--http", s.http)
        self.assertEqual(empty.out, "id\n")
        for name in "plain", "none", "first":
            head = s.get(f"/q/j/{name}.csv", method="HEAD")
            self.assertEqual((head.status, head.headers["Content-Length"]), (200, None))

    def test_time_limits(self):
        s = self.serve(LEAT_QUERY_MS="1")
        count = ENDLESS + "select count(*) from c"
        self.assertIn("30 ms", s.get("/q/j/brief").json["error"])
        self.assertEqual(s.get("/q/j/patient").json, {"n": 300000})
        self.assertIn("20 ms", sql(s, count, timeout="20ms").json["error"])
        for where in ("--data", s.data), ("--http", s.http):
            failed = leat("query", "j", count, "--timeout", "20ms", *where, code=1)
            self.assertIn("20 ms", failed.err)
        refused = leat("query", "j", "brief", "--timeout", "5s", "--http", s.http, code=2)
        self.assertIn("--timeout cannot change", refused.err)
        for bad in {"timeout": "11m"}, {"timeout": "x"}, {"rows": "a"}, {"rows": "all", "limit": 1}:
            self.assertEqual(sql(s, "select 1", **bad).status, 400, bad)

    def test_control_without_the_rule_a_result_is_cut(self):
        s = self.serve(LEAT_FAIL="results_are_cut")
        self.expect_rows(s.get("/q/j/plain.json"), 1000, is_cut=True)


class Faults(Case):
    def begin(self, server, path):
        connection = self.enterContext(closing(http.client.HTTPConnection(server.http, timeout=60)))
        connection.request("GET", path)
        return connection

    def test_a_late_error_sends_no_row(self):
        s = self.serve()
        response = s.get("/q/j/fails")
        self.assertEqual(response.status, 500)
        self.assertIn("row 9000", response.json["error"])
        self.assertEqual(s.leat("query", "j", "fails", "--csv", code=1).out, "")

    def test_a_failing_file_is_an_error(self):
        s = self.serve(LEAT_FAIL="export_write=enospc@2,export_read=eio@2")
        self.assertEqual(s.get("/q/j/plain.csv").status, 507)
        self.assertRaises(http.client.IncompleteRead, s.get, "/q/j/plain.csv")
        self.expect_rows(s.get("/q/j/plain"), ROWS)

    def small_disk(self):
        disk = self.enterContext(tempfile.TemporaryDirectory())
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", disk]).returncode:
            self.skipTest("cannot mount a tmpfs")
        self.addCleanup(subprocess.run, ["umount", disk])
        return disk

    def test_a_sort_leaves_space_on_its_disk(self):
        refused = self.serve(SQLITE_TMPDIR=self.small_disk()).get("/q/j/sorts")
        self.assertEqual(refused.status, 507)
        self.assertIn("free space for sorting", refused.json["error"])

    def test_an_export_leaves_space_on_the_disk(self):
        disk = self.small_disk()
        s = self.serve(data=os.path.join(disk, "data"))
        refused = sql(s, ENDLESS + f"select n, '{'x' * 9000}' from c", rows="all")
        self.assertEqual(refused.status, 507)
        self.assertIn("spare disk space", refused.json["error"])
        self.expect_rows(s.get("/q/j/wide"), 999)

    def test_a_slow_reader_holds_no_snapshot(self):
        s = self.serve()
        response = self.begin(s, "/q/j/wide").getresponse()
        after = {"Leat-Min-Position": s.produce("in", {"id": -1})}
        until("the row is read", lambda: s.get("/q/j/first", after).status == 200)
        # While the server checkpoints, SQLite refuses a second checkpoint without waiting.
        with closing(sqlite3.connect(Path(s.data, "jobs/j/1.db"))) as db:
            until("the WAL is truncated",
                  lambda: db.execute("pragma wal_checkpoint(truncate)").fetchone()[0] == 0)
        self.assertEqual(len(json.load(response)), 999)

    def test_exports_block_neither_queries_nor_a_stop(self):
        s = self.serve()
        connections = [self.begin(s, "/q/j/endless") for _ in range(12)]
        self.expect_rows(s.get("/q/j/ids"), ROWS)
        for connection in connections:
            connection.close()
        self.expect_rows(s.get("/q/j/none"), 0)
        self.begin(s, "/q/j/endless")
        self.expect_rows(s.get("/q/j/none"), 0)
        s.terminate()

    def test_an_export_blocks_neither_a_reload_nor_a_switch(self):
        s = self.serve()
        running = self.begin(s, "/q/j/endless")
        self.expect_rows(s.get("/q/j/none"), 0)
        for version in 1, 2:
            job = (JOB % 4).replace("edition", f"version = {version}, edition")
            s.file("j.lua", job.replace("id < 0", f"id < {version}"))
            leat("reload", "j", "--data", s.data)
            until("the new query is served", lambda n=version: len(s.get("/q/j/none").json) == n)
        self.assertEqual(select.select([running.sock], [], [], 0)[0], [])
        s.terminate()

    def test_the_shards_of_a_merge_get_the_time_of_an_export_until_the_client_leaves(self):
        s = Server("--topic", "in=2", "--shards", "j=2", command="run", env={"LEAT_QUERY_MS": ""})
        s.args.append(s.file("j.lua", JOB % 4))
        self.enterContext(s)
        until("the shards run", lambda: s.get("/q/j/merged").status == 200)
        running = [self.begin(s, "/q/j/slow_parts.csv") for _ in range(2)]  # two minutes in all
        self.assertEqual(select.select([c.sock for c in running], [], [], 1.5)[0], [])
        for connection in running:
            connection.close()
        self.expect_rows(s.get("/q/j/merged.json"), 0)
        s.terminate()


class Callers(unittest.TestCase):
    def test_one_caller_cannot_take_all_exports(self):
        s = SecuredServer("--topic", "in=2")
        s.args.append(s.file("j.lua", JOB % 4))
        self.enterContext(s)
        greedy, other = (bearer(s.add_token(name, "--query", "j")) for name in ("greedy", "other"))
        stranger = bearer(s.add_token("stranger", "--query", "k"))
        until("the job runs", lambda: s.get("/q/j/none", other).status == 200)
        for path in "/q/j/plain.csv", "/q/j/merged.json", "/q/j/unknown.csv":
            self.assertEqual((s.get(path).status, s.get(path, stranger).status), (401, 403))
        with ThreadPoolExecutor(17) as pool:
            several = pool.map(lambda _: s.get("/q/j/merged.csv", greedy).status, range(16))
            self.assertEqual(set(several), {200})
            calls = [pool.submit(s.get, "/q/j/endless", greedy) for _ in range(17)]
            self.assertIn("greedy already has 16", next(as_completed(calls)).result().body)
            self.assertEqual(s.get("/q/j/none", other).status, 200)
            self.assertEqual(sum(call.done() for call in calls), 1)
            s.terminate()


if __name__ == "__main__":
    main()
