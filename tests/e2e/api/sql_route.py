#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests POST /v1/jobs/J/sql: when it is enabled, its result formats, and its errors."""
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Answer, Server, main, until

JOB = """
job "shop"
from "sales" :into(table "sales" [[ id integer primary key, note text, price decimal(10,2) ]])
"""
COUNTING = "with recursive c(n) as (select 1 union all select n + 1 from c) "


def shop(command: str = "run", settings: str | None = None) -> Server:
    server = Server(command=command, settings=settings)
    server.args.append(server.file("shop.lua", JOB))
    return server


def ask(server: Server, sql: str, accept: str = "*/*", **more: Any) -> Answer:
    return server.request("POST", "/v1/jobs/shop/sql", {"sql": sql, **more}, {"Accept": accept},
                          token=False)


class Statements(unittest.TestCase):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(shop())
        position = cls.server.produce("sales", {"id": -2**63},
                                      {"id": 2**63 - 1, "note": 'a,"b"', "price": "1.5"})
        until("the job has read it", lambda: cls.server.request(
            "POST", "/v1/jobs/shop/sql", {"sql": "select 1"},
            {"Leat-Min-Position": position}).status == 200)

    def test_integers_are_exact_in_every_format(self) -> None:
        rows = ['{"id":-9223372036854775808,"note":null,"price":null}',
                r'{"id":9223372036854775807,"note":"a,\"b\"","price":"1.50"}']
        for accept, body in {
            "application/json": f"[{rows[0]},\n {rows[1]}]\n",
            "application/x-ndjson": f"{rows[0]}\n{rows[1]}\n",
            "text/csv":
                'id,note,price\n-9223372036854775808,,\n9223372036854775807,"a,""b""",1.50\n',
        }.items():
            a = ask(self.server, "select * from sales", accept)
            self.assertEqual((a.body, a.headers.get_content_type()), (body, accept))
            self.assertEqual(a.headers["Leat-Position"], "sales:0@1")
            self.assertEqual(a.headers["Leat-Types"], "integer;text;decimal(10,2)")

    def test_parameters_and_limit(self) -> None:
        a = ask(self.server, "select id from sales where id = :id and price = :p and note != :t",
                params={"id": 2**63 - 1, "p": 1.5, "t": ""})
        self.assertEqual(a.json, [{"id": 2**63 - 1}])
        self.assertEqual(len(ask(self.server, COUNTING + "select n from c").json), 1000)
        a = ask(self.server, COUNTING + "select n from c", limit=1001)
        self.assertEqual((len(a.json), a.headers["Leat-Truncated"]), (1001, "1"))

    def test_mistakes_are_reported(self) -> None:
        cases: list[tuple[str, dict[str, Any], int, str]] = [
            ("select * from sale", {}, 400, "did you mean 'sales'?"),
            ("delete from sales", {}, 400, "queries are read-only"),
            ("select 1; select 2", {}, 400, "statement"),
            ("", {}, 400, "statement"),
            ("select :a", {}, 400, "parameter a is missing"),
            ("select :a", {"params": {"a": [1]}}, 400, "a must be a string, a number or a boolean"),
            ("select 1", {"params": {f"p{i}": 1 for i in range(65)}}, 400, "64 parameters"),
            ("select 1", {"limit": 0}, 400, "limit must be between"),
            ("select 1" + " " * 2**18, {}, 413, "256 KiB"),
        ]
        for sql, more, status, words in cases:
            for accept in ("application/json", "text/event-stream"):
                with self.subTest(sql=sql[:30], accept=accept):
                    a = ask(self.server, sql, accept, **more)
                    self.assertIn(words, a.json["detail"])
                    self.assertEqual(a.status, status)
        self.assertEqual(self.server.request("POST", "/v1/jobs/x/sql", {"sql": ""}).status, 404)

    def test_a_timeout_names_the_table_with_a_full_scan(self) -> None:
        server = shop()
        server.env["LEAT_QUERY_MS"] = ""
        with server:
            server.produce("sales", {"id": 1})
            server.settled("shop")
            a = ask(server, COUNTING + "select count(*) from c cross join sales as s")
        self.assertEqual((a.status, a.json["detail"]),
                         (408, "the query ran longer than 1000 ms; "
                          "it does a full scan of table sales"))

    def test_the_setting_decides_and_then_the_command(self) -> None:
        for command, setting, status in (("serve", "", 403), ("serve", "sql = true", 200),
                                         ("run", "sql = false", 403)):
            with shop(command, f"return {{ {setting} }}") as server:
                self.assertEqual(ask(server, "select 1").status, status)
                with server.events("/v1/jobs/shop/sql", body={"sql": "select 1"}) as live:
                    self.assertEqual(live.status, status)


if __name__ == "__main__":
    main()
