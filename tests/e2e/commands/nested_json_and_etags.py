#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the query options `json` and `etag`, in a job with two shards."""

import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

TABLE = """job "carts" { version = 1, shards = "by key" }
from("lines", { key = "cart" })
  :into(table "lines" "cart text, sku text, doc json, primary key (cart, sku)")
"""
JOB = TABLE + """
local cart = [[ select cart, count(*) as version, json_group_array(json_object('sku', sku)) as lines
  from lines where cart = :cart group by cart ]]
local params = { cart = "text" }
query "plain" { sql = cart, params = params, shard = "cart", one = true }
query "cart" { sql = cart, params = params, shard = "cart", one = true, json = { "lines" },
  etag = "version" }
query "all" { sql = "select cart from lines", one = true, json = { "carts" }, etag = "n",
  merge = "select count(*) as n, json_group_array(cart) as carts "
    .. "from (select * from rows order by 1)" }
query "echo" { sql = "select :text as x, :tag as tag", one = true, json = { "x" }, etag = "tag",
  params = { text = "text?", tag = "text?" } }
test("t:query sees nested values", function(t)
  t:send("lines", { cart = "c", sku = "tea" }, { key = "c" })
  t:query("cart", { cart = "c" }, { { lines = { { sku = "tea" } } } })
end)
"""
PLAIN = '{"cart":"c1","version":1,"lines":"[{\\"sku\\":\\"tea\\"}]"}\n'
NESTED = {"cart": "c1", "version": 1, "lines": [{"sku": "tea"}]}


def start(fail=""):
    settings = 'return { jobs = { "carts.lua" }, sql = true, shards = { carts = 2 } }'
    server = Server("--topic", "lines=2", settings=settings, env={"LEAT_FAIL": fail})
    server.file("carts.lua", JOB)
    server.start()
    position = server.produce("lines", {"cart": "c1", "sku": "tea", "doc": "[1]"},
                              {"cart": "c2", "sku": "jam"}, key="cart")
    path = f"/q/carts/all?min_position={position}"
    until("the lines are read", lambda: server.get(path).status == 200)
    return server


class Queries(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = start()
        cls.addClassCleanup(cls.server.close)

    def get(self, query, **headers):
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        return self.server.get(f"/q/carts/{query}", headers)

    def sql(self, sql, **more):
        return self.server.request("POST", "/v1/jobs/carts/sql", {"sql": sql, **more})

    def test_only_the_named_columns_are_embedded(self):
        self.assertEqual(self.get("plain?cart=c1").body, PLAIN)
        self.assertEqual(self.get("cart?cart=c1").json, NESTED)
        self.assertEqual(self.get("cart?cart=c1", Accept="application/x-ndjson").json, NESTED)
        self.assertEqual(self.get("all").json, {"n": 2, "carts": ["c1", "c2"]})
        self.assertEqual(self.get("echo").json, {"x": None, "tag": None})
        self.assertEqual(self.get("echo?text=1.50").body, '{"x":1.50,"tag":null}\n')
        self.assertEqual(self.get("echo?text=%22a%22", Accept="text/csv").body, 'x,tag\n"""a""",\n')

    def test_invalid_json_names_its_column(self):
        for text in ("tea", "", "1,2", "%7B"):
            answer = self.get(f"echo?text={text}")
            self.assertEqual((answer.status, answer.json["code"]), (500, "invalid-json"))
            self.assertIn("column x of row 1 is not JSON", answer.json["error"])

    def test_ad_hoc_sql(self):
        sql = "select json_array(sku) as s, doc from lines where cart = 'c1'"
        merge = "select * from rows"
        self.assertEqual(self.sql(sql, merge=merge).json, [{"s": '["tea"]', "doc": "[1]"}])
        nested = [{"s": ["tea"], "doc": "[1]"}]
        self.assertEqual(self.sql(sql, merge=merge, json=["s", "doc"]).json, nested)
        for columns in (["missing"], [1], ["s,doc"]):
            self.assertEqual(self.sql(sql, merge=merge, json=columns).status, 400)
        done = self.server.leat("query", "carts", sql, "--merge", merge,
                                "--json-columns", "s", "--json")
        self.assertEqual(json.loads(done.out), nested)
        done = self.server.leat("query", "carts", "cart", "-p", "cart=c1", "--json")
        self.assertEqual(json.loads(done.out), NESTED)

    def test_live_queries(self):
        with self.server.events("/q/carts/cart?cart=c1") as events:
            self.assertIn('"lines":[{"sku":"tea"}]', events.next().data)
        for columns, row in ((["x"], '{"x":[1]}'), ([], '{"x":"[1]"}')):
            body = {"sql": "select '[1]' as x", "json": columns}
            with self.server.events("/v1/jobs/carts/sql?shard=0", body=body) as events:
                self.assertIn(row, events.next().data)

    def test_etags(self):
        self.assertEqual(self.get("cart?cart=c1").headers["ETag"], '"1"')
        self.assertEqual(self.get("all").headers["ETag"], '"2"')
        self.assertEqual(self.get("cart?cart=c1", If_None_Match='"7", "1"').status, 304)
        self.assertEqual(self.get("cart?cart=c1", If_None_Match='"11"').status, 200)
        self.assertEqual(self.get("echo?tag=a%22%0Ab").headers["ETag"], '"a%22%0Ab"')
        for query in ("plain?cart=c1", "echo", "echo?tag=" + "x" * 300):
            self.assertRegex(self.get(query).headers["ETag"], '^"[0-9a-f]{32}"$')

    def test_openapi(self):
        paths = self.server.request("GET", "/openapi.json").json["paths"]
        for name, is_nested in (("plain", False), ("cart", True)):
            ok = paths[f"/q/carts/{name}"]["get"]["responses"]["200"]
            self.assertEqual("ETag" in ok["headers"], is_nested)
        lines = ok["content"]["application/json"]["schema"]["properties"]["lines"]
        self.assertEqual(lines["items"]["properties"], {"sku": {"type": "string"}})

    def test_job_files(self):
        leat("test", Path(self.server.folder, "carts.lua"))
        for options, why in (('json = { "skus" }', "did you mean"),
                             ('json = { a = "sku" }', "a list"),
                             ('etag = "sku"', "needs one = true"),
                             ('one = true, etag = "v"', 'etag names the column "v"')):
            query = f'query "q" {{ sql = "select sku from lines", {options} }}'
            path = self.server.file("bad.lua", TABLE + query)
            done = leat("check", path, code=1)
            self.assertRegex(done.out + done.err, f"bad.lua:4: .*{why}")

    def test_negative_control_nests_by_default(self):
        server = start("json_by_default")
        self.addCleanup(server.close)
        self.assertNotEqual(server.get("/q/carts/plain?cart=c1").body, PLAIN)


if __name__ == "__main__":
    main()
