#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Read models: the query command, HTTP, positions."""
import json
import os
import socket
import sqlite3
import sys
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, main

SHOP = str(Path(__file__).resolve().parent / "shop.lua")


class Shop(unittest.TestCase):
    """A server with the shop and three records, one of which is parked."""

    @classmethod
    def setUpClass(cls):
        cls.server = Server(SHOP, "--topic", "in=1").start()
        cls.position = cls.server.produce("in", {"id": "a", "n": 6, "at": 1700000000000},
                                          {"id": "b", "n": 3}, {"id": "c", "n": "many"})
        cls.server.leat("query", "shop", "by_n", "--min-position", cls.position)
        cls.server.settled("shop")

    @classmethod
    def tearDownClass(cls):
        cls.server.close()


class Query(Shop):
    def query(self, *args, code=0):
        return self.server.leat("query", "shop", *args, code=code)

    def refused(self, message, *args):
        self.assertEqual(self.query(*args, code=1).err, f"leat query: {message}\n")

    def test_named(self):
        out = self.query("by_n", "-p", "n=4").out
        self.assertEqual([line.split() for line in out.splitlines()],
                         [["id", "n", "at"], ["a", "6", "2023-11-14T22:13:20.000Z"]])

    def test_json(self):
        self.assertEqual(json.loads(self.query("by_n", "--json").out),
                         [{"id": "b", "n": 3, "at": None},
                          {"id": "a", "n": 6, "at": "2023-11-14T22:13:20.000Z"}])
        self.assertEqual(json.loads(self.query("one", "-p", "id=a", "--json").out),
                         {"id": "a", "n": 6})

    def test_csv(self):
        self.assertEqual(self.query("by_n", "--csv").out,
                         "id,n,at\nb,3,\na,6,2023-11-14T22:13:20.000Z\n")

    def test_sql(self):
        self.assertEqual(self.query("select count(*) as n from orders", "--csv").out, "n\n2\n")
        self.assertEqual(self.query("select class from _leat_parked", "--csv").out, "class\ntype\n")

    def test_numbers_are_the_shortest_text_that_reads_back(self):
        sql = "select 0.1 + 0.2 as a, 1.0 as b, 0.1 as c, 1e300 as d, 9223372036854775807 as e"
        self.assertEqual(self.query(sql, "--csv").out, "a,b,c,d,e\n0.30000000000000004,1.0,0.1,"
                                                       "1e+300,9223372036854775807\n")
        self.assertIn('"a":0.30000000000000004,"b":1.0,"c":0.1,"d":1e+300,"e":9223372036854775807',
                      self.query(sql, "--json").out.replace(" ", ""))

    def test_plot(self):
        self.assertIn("6.00 ┤", self.query("by_n", "--plot", "n").out)

    def test_sql_that_writes_is_refused(self):
        for sql in ("delete from orders", "select 1; delete from orders", "pragma user_version",
                    "attach 'x' as y"):
            self.query(sql, code=1)
        self.assertEqual(self.query("select count(*) as n from orders", "--csv").out, "n\n2\n")

    @mock.patch.dict(os.environ, LEAT_QUERY_MS="")
    def test_that_is_slow_is_ended(self):
        start = os.times().children_user
        self.refused("the query ran longer than 1000 ms", "slow")
        self.assertLess(os.times().children_user - start, 10)

    def test_unknown_name(self):
        self.refused('job shop has no query "nope" (did you mean \'one\'?); '
                     'it has: by_n, one, slow; SQL starts with '
                     'select', "nope")

    def test_unknown_table(self):
        self.refused("no such table: nope", "select * from nope")

    def test_parameters(self):
        self.refused("there is no parameter x", "by_n", "-p", "x=1")
        self.refused('parameter n expects integer, not "abc"', "by_n", "-p", "n=abc")

    def test_position_that_is_not_reached(self):
        self.refused("the job has not reached in:0@99 within 100 ms; `leat status` shows "
                     "what it is doing", "by_n", "--min-position", "in:0@99", "--wait", "100")
        self.refused('invalid position "garbage": expected topic:partition@offset', "by_n",
                     "--min-position", "garbage")

    def test_position_of_a_topic_that_is_not_read(self):
        """It would never be reached."""
        self.refused("job shop does not read big", "by_n", "--min-position", "big:0@1")

    def test_wrong_number(self):
        """It is told once, also where it would not be used."""
        r = self.query("by_n", "--wait", "soon", code=2)
        self.assertEqual(r.err, 'leat query: --wait expects an integer from 0 to 86400000, not '
                         '"soon"\n')

    def test_unknown_job(self):
        r = self.server.leat("query", "nojob", "x", code=1)
        self.assertIn('no job "nojob" has run in', r.err)

    def test_of_a_stopped_server(self):
        with Server(SHOP, "--topic", "in=1") as other:
            position = other.produce("in", {"id": "a", "n": 6})
            other.leat("query", "shop", "by_n", "--min-position", position)
            other.terminate()
            self.assertEqual(other.leat("query", "shop", "by_n", "--csv").out, "id,n,at\na,6,\n")


class Http(Shop):
    def error(self, status, message, path, headers=None, method="GET"):
        a = self.server.get(path, headers, method)
        self.assertEqual((a.status, a.headers["Content-Type"], a.json["error"], a.json["detail"]),
                         (status, "application/json", message, message))

    def test_named_query_by_job_and_by_path(self):
        for path in ("/q/shop/by_n?n=4", "/orders/4"):
            a = self.server.get(path)
            self.assertEqual((a.status, a.headers["Content-Type"]), (200, "application/json"))
            self.assertEqual(a.json, [{"id": "a", "n": 6, "at": "2023-11-14T22:13:20.000Z"}])
            self.assertEqual(a.headers["Leat-Position"], "in:0@2")
            self.assertTrue(a.headers["ETag"])

    def raw(self, text):
        """Status line, headers and body of an answer to bytes that no library would send."""
        with socket.create_connection(("127.0.0.1", self.server.http_port), timeout=60) as s:
            s.sendall(text.encode())
            s.shutdown(socket.SHUT_WR)
            answer = b""
            while piece := s.recv(65536):
                answer += piece
        return answer.decode()

    def test_requests_as_others_write_them(self):
        here = f"127.0.0.1:{self.server.http_port}"
        for request, status in (
                ("GET /status HTTP/1.0\r\n\r\n", 200),
                ("GET /readyz HTTP/1.0\r\n\r\n", 200),
                ("GET /status HTTP/1.0\r\nHost: evil.example\r\n\r\n", 421),
                ("GET /status HTTP/1.1\r\nHost: LOCALHOST\r\nConnection: close\r\n\r\n", 200),
                (f"GET http://{here}/healthz HTTP/1.1\r\nHost: {here}\r\n"
                 "Connection: close\r\n\r\n", 200),
                (f"GET http://evil.example/healthz HTTP/1.1\r\nHost: {here}\r\n"
                 "Connection: close\r\n\r\n", 421),
                ("GET /q/shop/by_n?n=1%00 HTTP/1.0\r\n\r\n", 400)):
            self.assertEqual(self.raw(request).split()[1], str(status), request)
        # libmicrohttpd 1.0 rejects a NUL in a path before leat sees it.
        self.assertIn(self.raw("GET /q/shop/by_n%00xyz HTTP/1.0\r\n\r\n").split()[1],
                      ("400", "404"))

    def test_an_answer_that_is_known_is_not_sent_again(self):
        first = self.server.get("/q/shop/by_n")
        tag = first.headers["ETag"]
        for known in (tag, f'"x", W/{tag}', "*"):
            again = self.server.get("/q/shop/by_n", {"If-None-Match": known})
            self.assertEqual((again.status, again.body), (304, ""), known)
            self.assertEqual((again.headers["ETag"], again.headers["Leat-Position"]),
                             (tag, "in:0@2"))
        other = self.server.get("/q/shop/by_n?n=6", {"If-None-Match": tag})
        self.assertEqual(other.status, 200)
        self.assertNotEqual(other.headers["ETag"], tag)

    def test_types(self):
        b = self.server.get("/q/shop/by_n?most=1").json
        self.assertEqual(b, [{"id": "b", "n": 3, "at": None}])

    def test_one_row_or_404(self):
        self.assertEqual(self.server.get("/q/shop/one?id=a").json, {"id": "a", "n": 6})
        none = self.server.get("/q/shop/one?id=zz")
        self.assertEqual((none.status, none.body), (404, '{"error":"one: no row"}\n'))
        none = self.server.get("/q/shop/one?id=zz", {"Accept": "application/problem+json"})
        self.assertEqual(none.json["code"], "no-row")
        self.assertTrue(self.server.get("/q/shop/one?id=zz").headers["ETag"])

    def test_unknown_parameter(self):
        self.error(400, "there is no parameter x", "/q/shop/by_n?x=1")

    def test_parameter_of_another_type(self):
        self.error(400, 'parameter n expects integer, not "abc"', "/q/shop/by_n?n=abc")

    def test_unknown_path(self):
        for path in ("/nope", "/q/shop", "/q/shop/nope", "/orders/1/2"):
            self.error(404, f"no route or query at {path}; /status lists "
                       "the jobs and their queries", path)

    def test_other_methods(self):
        for method in ("POST", "PUT", "DELETE"):
            self.error(405, f"method {method} is not allowed here, only GET, HEAD", "/q/shop/by_n",
                       method=method)
        self.assertEqual(self.server.get("/status", method="PUT").headers["Allow"], "GET, HEAD")
        self.assertEqual(self.server.get("/q/shop/by_n", method="HEAD").body, "")

    def test_host_of_somebody_else(self):
        self.error(421, "this Host is not allowed; allow it with --http-host",
                   "/q/shop/by_n", {"Host": "evil.example"})

    def test_min_position(self):
        for headers, path in (({"Leat-Min-Position": self.position}, "/q/shop/by_n"),
                              ({}, f"/q/shop/by_n?min_position={self.position}")):
            self.assertEqual(self.server.get(path, headers).status, 200)
        self.error(504, "job shop has not reached in:0@99 within 5000 ms",
                   "/q/shop/by_n?min_position=in:0@99")
        self.error(400, "job shop does not read big", "/q/shop/by_n?min_position=big:0@1")
        self.error(400, 'invalid position "zz": expected topic:partition@offset',
                   "/q/shop/by_n?min_position=zz")

    def test_reads_its_own_writes(self):
        with Server(SHOP, "--topic", "in=1") as other:
            for i in range(20):
                position = other.produce("in", {"id": f"w{i}", "n": i})
                path = f"/q/shop/one?id=w{i}&min_position={position}"
                self.assertEqual(other.get(path).json, {"id": f"w{i}", "n": i})

    def test_slow_query_is_ended(self):
        with Server(SHOP, "--topic", "in=1", env={"LEAT_QUERY_MS": ""}) as self.server:
            self.error(408, "the query ran longer than 1000 ms", "/q/shop/slow")

    def test_status_metrics_and_health(self):
        a = self.server.get("/healthz")
        self.assertEqual((a.status, a.body), (200, "ok\n"))
        metrics = self.server.get("/metrics").body
        for line in ('leat_job_running{job="shop"} 1', 'leat_job_records_in_total{job="shop"} 3',
                     'leat_job_parked_records{job="shop"} 1'):
            self.assertIn(line, metrics.splitlines())
        job = self.server.job("shop")
        self.assertEqual((job["state"], job["version"], job["records_in"], job["parked"],
                          job["lag"]), ("running", 1, 3, 1, 0))

    def test_status_command(self):
        out = self.server.leat("status").out
        self.assertRegex(out, r"(?m)^ shop +running +1 +3 +1 +0 +1 +0 ")
        job, = json.loads(self.server.leat("status", "--json").out)["jobs"]
        self.assertEqual(job["job"], "shop")


class Limits(unittest.TestCase):
    """What would keep the server from answering, or has no answer."""

    JOB = """job "j" { version = 1 }
        from "in" :to "out"
        query "endless" { sql = "select 1 as a, 9e999 as far" }
        query "one" { sql = "select 1 as n" }
        query "text" { params = { v = "text" }, sql = "select :v as v" }
        query "many" { sql = [[ with recursive c(x) as (select 1 union all select x + 1 from c
                                limit 1200) select x from c ]] }
        """

    def setUp(self):
        self.server = Server("--topic", "in=1")
        self.addCleanup(self.server.close)
        self.server.args.append(self.server.file("j.lua", self.JOB))
        self.server.start()

    def test_rows_that_are_cut_are_told(self):
        """1000 of 1200 rows must not look like all of them; --all has all."""
        answer = self.server.get("/q/j/many")
        self.assertEqual((len(answer.json), answer.headers["Leat-Truncated"]), (1000, "1"))
        self.assertIsNone(self.server.get("/q/j/one").headers["Leat-Truncated"])
        for form in ("--json", "--csv"):
            r = self.server.leat("query", "j", "many", form)
            self.assertEqual(r.err, "leat query: truncated at 1000 rows; use --all for all\n")
        r = self.server.leat("query", "j", "many", "--json", "--all")
        self.assertEqual((len(json.loads(r.out)), r.err), (1200, ""))

    def test_all_lifts_the_limit_of_bytes(self) -> None:
        """The statement has under 1000 operations, so its deadline is never looked at."""
        sql = f"select {' || '.join([':v'] * 5)} as v from (values {', '.join(['(1)'] * 38)})"
        r = self.server.leat("query", "j", sql, "-p", "v=" + "x" * 100_000, "--json", "--all")
        self.assertEqual(([len(row["v"]) for row in json.loads(r.out)], r.err),
                         ([500_000] * 38, ""))

    def test_a_parameter_that_is_no_text_is_refused(self):
        """It was cut at a NUL, and then it was another one."""
        for value in ("a%00b", "%ff", "%e2%82"):
            answer = self.server.get(f"/q/j/text?v={value}")
            self.assertEqual((answer.status, answer.json["error"]),
                             (400, "parameter v is not valid UTF-8, or contains a NUL"))
        self.assertEqual(self.server.get("/q/j/text?v=%e2%82%ac+1").json, [{"v": "\u20ac 1"}])

    def test_a_number_without_json_is_named(self):
        answer = self.server.get("/q/j/endless")
        self.assertEqual((answer.status, answer.json["error"]),
                         (400, "column far: JSON cannot represent a number that is not finite"))


class ReadModelIsAFile(Shop):
    def test_any_sqlite_tool_reads_it(self):
        db = sqlite3.connect(f"file:{self.server.data}/jobs/shop/1.db?mode=ro", uri=True)
        self.assertEqual(db.execute("select id, n from orders order by id").fetchall(),
                         [("a", 6), ("b", 3)])
        self.assertEqual(db.execute("select topic, partition, next from _leat_offsets").fetchall(),
                         [("in", 0, 3)])
        db.close()


del Shop  # has no tests of its own

if __name__ == "__main__":
    main()
