#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that queries over shards return what the same job file returns without shards."""
import json
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.secured_server import SecuredServer
from tests.support.server import Server, leat, main, until
from tests.support.sharded_job import (
    CUSTOMERS,
    JOB,
    MERGED,
    ORDERS,
    SHARDS,
    TOPICS,
    ask,
    fill,
    offsets,
    order,
)

# Statements and merges. Each pair must return what `with rows as (statement) merge` returns.
STATEMENTS = [
    ("select * from orders", "select * from rows order by id"),
    ("select * from orders", "select sum(price * 2), avg(price), min(at), max(exact), sum(paid),"
     " sum(wide), max(wide), min(big), max(big) from rows"),
    ("select id, at, paid from orders", "select id from rows where at > '2026-01-20' and paid"
     " order by id"),
    ("select id, price * 3 as p, doc -> 'l' as l from orders",
     "select p, l, p > 100 as dear from rows order by id"),
    ("select id, raw, ratio from orders", "select hex(raw), length(raw), ratio from rows"
     " order by id"),
    ("select id from orders", "select * from rows where id = '7'"),
    ("select id from orders where 0", "select count(*), max(id) from rows"),
]
# 1,600 rows of 12 kB: more than a merge takes.
TOO_MUCH = f"select '{'x' * 12000}' as pad from orders a, orders b"


def serve(*args, env=None):
    server = Server(*TOPICS, *args, settings="return { sql = true }", env=env)
    server.args.append(server.file("shop.lua", JOB))
    server.start()
    return server


def sql(server, statement, query="", **fields):
    return server.request("POST", f"/v1/jobs/shop/sql{query}", {"sql": statement, **fields})


class Queries(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.one, cls.sharded = serve(), serve("--shards", f"shop={SHARDS}")
        for server in cls.one, cls.sharded:
            cls.addClassCleanup(server.close)
            cls.position = fill(server)
            assert ask(server, "all", cls.position).status == 200

    def refused(self, answer, status, text):
        self.assertEqual(answer.status, status, answer.body)
        self.assertIn(text, answer.json["error"])

    def test_a_cte_with_the_name_of_a_split_table_is_not_that_table(self):
        statement = "with orders as (select distinct id from towns) select count(*) n from orders"
        want, got = (sql(server, statement) for server in (self.one, self.sharded))
        self.assertEqual((got.status, got.body), (200, want.body))

    def test_ad_hoc_rows_that_every_shard_returns_are_warned_of(self):
        statement = "select t.id from towns t left join orders o on o.town = t.id and o.id < 0"
        for server, n in (self.one, 1), (self.sharded, SHARDS):
            answer = sql(server, statement, merge="select * from rows")
            self.assertEqual(answer.body.count('"t0"'), n)
            self.assertEqual("comes from each shard" in str(answer.headers), n > 1)

    def test_results_equal_those_without_shards_in_every_format(self):
        for query in MERGED + [f"of?who={who}" for who in CUSTOMERS]:
            for accept in "application/json", "text/csv", "application/x-ndjson":
                with self.subTest(query=query, accept=accept):
                    want, got = (ask(s, query, Accept=accept) for s in (self.one, self.sharded))
                    self.assertEqual((got.status, got.body), (200, want.body))
                    for header in "Leat-Types", "Leat-Job", "ETag":
                        self.assertEqual(got.headers[header], want.headers[header])
        self.assertEqual(ask(self.sharded, "town_count").json, [{"n": 4}])
        self.assertEqual(ask(self.sharded, "total").json["n"], len(ORDERS))
        self.assertEqual([r["label"][0] for r in ask(self.sharded, "labels").json[::10]],
                         list("aBcD"))

    def test_types_survive_the_merge(self):
        for statement, merge in STATEMENTS:
            with self.subTest(merge=merge):
                want = sql(self.one, f"with rows as ({statement}) {merge}")
                got = sql(self.sharded, statement, merge=merge)
                self.assertEqual((got.status, got.body), (200, want.body))
                self.assertEqual(got.headers["Leat-Types"], want.headers["Leat-Types"])

    def test_a_key_selects_its_shard_also_on_the_fast_path(self):
        for who in CUSTOMERS * 4:
            self.assertEqual([r["id"] for r in self.sharded.get(f"/of/{who}").json],
                             [o["id"] for o in ORDERS if o["who"] == who])
        statuses = [ask(self.sharded, f"of?who=c1&shard={i}").status for i in range(SHARDS)]
        self.assertEqual(sorted(statuses), [200, 400, 400])

    def test_a_query_without_key_or_merge_needs_a_shard(self):
        self.refused(ask(self.sharded, "plain"), 400, "?shard=N")
        self.refused(sql(self.sharded, "select id from orders"), 400, "?shard=N")
        self.refused(sql(self.sharded, "select name from towns join orders using (id)"), 400,
                     "?shard=N")
        self.refused(ask(self.sharded, "plain?shard=3"), 400, "0 to 2")
        self.refused(ask(self.one, "plain?shard=1"), 400, "has no shards")
        parts = [ask(self.sharded, f"plain?shard={i}").json for i in range(SHARDS)]
        self.assertTrue(all(parts))
        self.assertEqual(sorted(r["id"] for part in parts for r in part), list(range(1, 41)))
        self.assertEqual(ask(self.one, "plain?shard=0").status, 200)
        self.assertEqual(sql(self.sharded, "select count(*) as n from towns").json, [{"n": 4}])

    def test_the_position_is_the_union_and_is_awaited(self):
        # A merged query waits up to 5 s for min_position.
        self.assertEqual(offsets(ask(self.sharded, "all").headers["Leat-Position"]),
                         offsets(self.position))
        self.assertEqual(ask(self.sharded, "of?who=c1", self.position).status, 200)
        self.refused(ask(self.sharded, "all", "nothing:0@1"), 400, "does not read nothing")

    def test_limits_apply_to_the_merge_and_never_cut_a_shard(self):
        # All shards together may return 16 MiB, and one shard four times its even share. `leat
        # query --all` lifts these limits, except with --http.
        pairs = "select a.id from orders a, towns b, towns c, towns d, towns e"
        self.assertEqual(sql(self.sharded, pairs, merge="select count(*) as n from rows").json,
                         [{"n": 40 * 4**4}])
        cut = sql(self.sharded, pairs, merge="select * from rows", limit=7)
        self.assertEqual((len(cut.json), cut.headers["Leat-Truncated"]), (7, "1"))
        self.refused(sql(self.one, TOO_MUCH, merge="select count(*) from rows"), 413, "exceed")
        together = TOO_MUCH.replace("orders b", "towns b, towns c, towns d")
        self.refused(sql(self.sharded, together, merge="select count(*) from rows"), 413, "exceed")

    def test_errors_name_their_cause(self):
        self.refused(ask(self.sharded, "top?n=x"), 400, "parameter n expects integer")
        self.refused(ask(self.sharded, "top?since=x"), 400, "parameter since expects time")
        self.refused(ask(self.sharded, "top?m=1"), 400, "no parameter m")
        self.refused(ask(self.sharded, "of"), 400, "parameter who is missing")
        for merge, text in [("select * from orders", "no such table: orders"),
                            ("delete from rows", "merge: not authorized")]:
            self.refused(sql(self.sharded, "select id from orders", merge=merge), 400, text)
        self.assertEqual(sql(self.sharded, "select id from orders where id < :a",
                             merge="select max(id) + :b as n from rows",
                             params={"a": 10, "b": 100}).json, [{"n": 109}])

    def test_no_client_gets_the_rows_before_the_merge(self):
        self.refused(ask(self.sharded, "total?shard=0", Accept="application/vnd.leat.part"), 400,
                     "only for leat's processes")

    def test_openapi_describes_each_query_once(self):
        text = self.sharded.get("/openapi.json").body
        self.assertEqual(text.count('"/q/shop/top"'), 1)
        top = json.loads(text)["paths"]["/q/shop/top"]["get"]
        self.assertLessEqual({"n", "shard", "partial"}, {p["name"] for p in top["parameters"]})
        row = top["responses"]["200"]["content"]["application/json"]["schema"]["items"]
        self.assertEqual(row["properties"]["price"]["format"], "decimal")

    def test_the_command_routes_and_merges(self):
        for args in (["all"], ["total"], ["top", "-p", "n=2"], ["of", "-p", "who=c2"], ["towns"],
                     ["select who, price from orders", "--merge",
                      "select who, sum(price) from rows group by who"]):
            want, got = (s.leat("query", "shop", *args, "--min-position", self.position).out
                         for s in (self.one, self.sharded))
            self.assertEqual(got, want)
        for args, code, text in [(["plain"], 1, "add --shard N"),
                                 (["select id from orders"], 1, "--merge"),
                                 (["plain", "--shard", "3"], 2, "shards 0 to 2"),
                                 (["all", "--live"], 2, "a live query works on one"),
                                 (["all", "--at", "commit:1"], 2, "--shard N")]:
            self.assertIn(text, self.sharded.leat("query", "shop", *args, code=code).err)
        self.assertIn("orders (id integer", self.sharded.leat("query", "shop").out)
        shell = self.sharded.leat("query", "shop", "-", "--csv", stdin=(
            ".merge select sum(n) as n from rows\nselect count(*) as n from orders;\n"
            ".merge\n.shard 1\nselect count(*) > 0 as some from orders;\n"))
        self.assertEqual(shell.out.split(), ["n", "40", "some", "1"])


class Changes(unittest.TestCase):
    def serve(self, env=None):
        server = serve("--shards", f"shop={SHARDS}", env=env)
        self.addCleanup(server.close)
        self.assertEqual(ask(server, "all", fill(server)).status, 200)
        return server

    def test_live_queries_address_one_shard_and_writes_are_read(self):
        server = self.serve()
        for query in "all", "plain":
            refused = ask(server, query, Accept="text/event-stream")
            self.assertIn("one of the 3 shards", refused.body)
        streams = [self.enterContext(server.events(f"/q/shop/total?shard={i}"))
                   for i in range(SHARDS)]
        self.assertEqual(sum(s.until("rows").json[0]["n"] for s in streams), len(ORDERS))
        with server.events("/q/shop/of?who=c1") as of:
            of.until("rows")
            for i in range(41, 49):
                position = server.produce("orders", order(i), key="who")
                self.assertEqual(ask(server, "total", position).json["n"], i)
            self.assertIn("41", of.until("diff").data)

    def mix_versions(self, server):
        """Switches shard 1 to version 2, and leaves the others in version 1."""
        server.file("shop.lua", JOB.replace("version = 1", "version = 2"))
        route = "/v1/jobs/shop/switch?shard=1"
        until(server.trace, lambda: server.request("POST", route, {"accept": True})
              and ask(server, "plain?shard=1").headers["Leat-Job"] == "shop@2", 20)

    def test_a_shard_of_another_version_is_missing(self):
        server = self.serve({"LEAT_FAIL": "shards_do_not_vote", "LEAT_SWITCH_WAIT_MS": "200"})
        self.mix_versions(server)
        refused = ask(server, "total")
        self.assertEqual((refused.status, refused.json["missing"]), (503, [1]))
        self.assertIn("shard 1 answers from version 2", refused.json["error"])
        rest = ask(server, "total?partial=1")
        self.assertEqual((rest.headers["Leat-Missing"], rest.headers["Leat-Job"]), ("1", "shop@1"))
        self.assertEqual(rest.json["n"] + ask(server, "total?shard=1").json["n"], len(ORDERS))
        self.assertIn("version 2", server.leat("query", "shop", "total", code=1).err)

    def test_negative_controls_change_the_results(self):
        server = self.serve({"LEAT_FAIL": "query_ignores_key,merge_repeats_broadcast_rows,"
                                          "merge_mixes_versions,shards_do_not_vote"})
        self.assertIn([], [ask(server, f"of?who={who}").json for who in CUSTOMERS])
        self.assertEqual(ask(server, "town_count").json, [{"n": 12}])
        self.mix_versions(server)
        self.assertEqual(ask(server, "total").status, 200)


class Permissions(unittest.TestCase):
    def test_the_shards_are_asked_with_the_permissions_of_the_caller(self):
        server = SecuredServer(*TOPICS, "--shards", f"shop={SHARDS}", tls=False,
                               settings="sql = true")
        self.addCleanup(server.close)
        server.args.append(server.file("shop.lua", JOB))
        server.start()
        statement = json.dumps({"sql": "select 1 from orders", "merge": "select * from rows"})
        for grant, statuses in [("--query=shop", [200, 403, 403]), ("--read=shop", [200, 200, 200]),
                                ("--read=other", [403, 403, 403])]:
            token = leat("token", "add", grant[2:].replace("=", "."), grant, "--data", server.data)
            headers = {"Authorization": f"Bearer {token.out.strip()}",
                       "Content-Type": "application/json"}
            answers = [Server.get(server, "/q/shop/total", headers),
                       Server.get(server, "/v1/jobs/shop/sql", headers, "POST", statement.encode()),
                       Server.get(server, "/v1/parked?job=shop", headers)]
            self.assertEqual([a.status for a in answers], statuses, grant)
        self.assertEqual(Server.get(server, "/q/shop/total").status, 401)


class Loading(unittest.TestCase):
    def check(self, query, *args, code=1):
        with tempfile.TemporaryDirectory() as directory:
            path = Path(directory, "shop.lua")
            path.write_text(JOB + f'query "x" {{ {query} }}\n')
            done = leat("check", str(path), *args, code=code)
        return " ".join((done.out + done.err).split())

    def test_mistakes_are_found_at_load(self):
        for query, text in [
            ('shard = "who", sql = "select 1"', "must name a parameter"),
            ('shard = "t", params = { t = "time" }, sql = "select :t"', "text or integer"),
            ('sql = "select id from orders", merge = "select di from rows"', "no such column: di"),
            ('sql = "select id from orders", merge = "select * from orders"', "no such table"),
            ('sql = "select id from orders", merge = "select :n from rows"', ":n is not declared"),
            ('sql = "select id, id from orders", merge = "select 1"', "two columns named id"),
            ('sql = "select id from orders", merge = "drop table rows"', "merge: not authorized"),
        ]:
            self.assertIn(text, self.check(query))

    def test_shards_reserve_two_parameters_and_warn_of_unroutable_queries(self):
        # They are `shard` and `partial`. A job without shards accepts ?shard=0.
        query = 'params = { shard = "text" }, sql = "select :shard"'
        self.assertNotIn("neither", self.check(query, code=0))
        self.assertIn("rename the parameter shard", self.check(query, "--shards", "2"))
        warned = self.check('sql = "select 1"', "--shards", "2", code=0)
        self.assertEqual(warned.count("has neither `shard` nor `merge`"), 1)
        self.assertIn("query plain has neither", warned)

    def test_routing_by_a_column_that_is_not_the_key_is_warned_of(self):
        for write, where, is_wrong in [
            (':match "type" { Paid = t:add("payee", { n = "n" }) }', "id = :k", True),
            (':match "type" { Paid = t:put { id = "payer", other = "x" } }', ":k = other", True),
            (":into(t)", "n > 0 and id = :k", True),
            (":map(function(v, ctx) ctx.db.t:add(v.payee, { n = 1 }) end)", "id = :k", True),
            (":map(function(v, ctx) ctx.db.t:put(v) end)", "other = :k", True),
            (":map(function(v, ctx) ctx.db.t:put { id = v.x, other = ctx.key } end)",
             "other = :k", False),
            (':match "type" { Paid = t:add("payer", { n = "n" }) }', "id = :k", False),
            (':match "type" { Paid = t:put { id = "x", other = "payer" } }', "other = :k", False),
            (':set { id = "payer" } :into(t)', "id = :k", False),
            (':map(function(v) return { id = v.payer } end) :into(t)', "id = :k", False),
        ]:
            with self.subTest(write=write), tempfile.TemporaryDirectory() as directory:
                path = Path(directory, "pay.lua")
                path.write_text(f"""job "pay" {{ edition = 4, shards = "by key" }}
                    local t = table "t" "id text primary key, other text, n integer"
                    from "payments" {{ key = "payer" }} {write}
                    query "q" {{ shard = "k", params = {{ k = "text" }},
                      sql = "select n from t where {where}" }}""")
                for args, warns in (["--shards", "2"], is_wrong), ([], False):
                    done = leat("check", str(path), *args)
                    self.assertEqual((done.out + done.err).count("may miss rows"), int(warns))

    def test_rows_that_every_shard_returns_are_warned_of(self):
        left = "from towns t left join orders o on o.town = t.id"
        has_orders = "exists (select 1 from orders where town = t.id)"
        rows, sums = "select * from rows", "select name, sum(n) from rows group by name"
        for statement, merge, is_wrong in [
            (f"select t.name, o.id {left}", rows, True),
            (f"select t.name {left} where o.id is null", "select distinct * from rows", True),
            (f"select t.name {left}", "select count(*) from rows", True),
            (f"select t.name, count(*) as n {left} group by 1", sums, True),
            ("select t.name from orders o right join towns t on o.town = t.id", rows, True),
            (f"select name from towns t where not {has_orders}", rows, True),
            ("select id from towns union all select town from orders", rows, True),
            ("select id from towns union select town from orders",
             "select distinct * from rows", False),
            (f"select t.name, sum(length(t.id)) as n {left} group by 1", sums, True),
            (f"select t.name, count(t.id) as n {left} group by 1", sums, True),
            (f"select t.name, length(t.id) as n {left}", "select 2 * total(n) from rows", True),
            (f"select t.name, sum(length(t.id) * o.price) as n {left} group by 1", sums, False),
            (f"select t.name, count(t.id) filter (where o.id) as n {left} group by 1", sums, False),
            (f"select t.name, o.id {left}", "select count(distinct name) from rows", False),
            (f"select t.name, o.id {left}", "select count(name) from rows where id > 0", False),
            (f"select t.name, length(t.id) as n {left}",
             "select sum(n) from (select max(n) as n from rows group by name)", False),
            (f"select t.name, count(o.id) as n {left} group by 1", sums, False),
            (f"select t.name, o.id {left} where o.price > 1", rows, False),
            (f"select name from towns t where {has_orders}", "select distinct * from rows", False),
            ("select o.id, t.name from orders o left join towns t on o.town = t.id", rows, False),
            ("select a.name from towns a left join towns b using (id)", rows, False),
        ]:
            with self.subTest(statement=statement):
                query = f'sql = "{statement}", merge = "{merge}"'
                warned = self.check(query, "--shards", "2", code=0)
                self.assertEqual(warned.count("comes from each shard"), int(is_wrong))
                self.assertNotIn("comes from each shard", self.check(query, code=0))

    def test_the_search_for_repeated_rows_ends_in_a_long_chain_of_subqueries(self):
        # Following every column anew would take 4 ** 24 steps.
        chain = "with a0 as (select id from towns)" + "".join(
            f", a{i + 1} as (select max(id, id, id, id) as id from a{i}"
            " where id > 'a' and id < 'z' and id <> 'q' limit 9)" for i in range(24))
        statement = f"{chain} select id from a24 where id not in (select town from orders)"
        query = f'sql = "{statement}", merge = "select count(id) from rows"'
        self.assertIn("comes from each shard", self.check(query, "--shards", "2", code=0))


if __name__ == "__main__":
    main()
