# SPDX-License-Identifier: Apache-2.0
"""What a caller may not do to a job, it cannot do through the job's topics or another job."""

import json
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.secured_server import SecuredServer, basic, bearer
from tests.support.server import main, until

DOORS = """job "site.doors" { version = 1 }
local door = entity "door" { evolve = function() end }
door:command "open" { create = true, params = {}, decide = function(c, s, ctx)
  ctx:event("Opened", { who = ctx.user or "nobody" })
end }
door:events() :select { "id", who = "data.who" }
  :into(table "opened" [[ id text primary key, who text ]])
"""
COMMANDS = "site.doors.commands"
COUNTER = """job "%s" from "%s" :into(table "t" [[ id integer primary key ]])
query "n" { path = "/n", sql = "select count(*) as n from t" }
"""


def server_with(jobs, *topics):
    server = SecuredServer(*(word for t in topics for word in ("--topic", f"{t}=1")), tls=False)
    server.args += [server.file(f"{i}.lua", text) for i, text in enumerate(jobs)]
    return server


class CommandTopics(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(server_with([DOORS], "site.shell.commands"))
        until("the job has its topics", lambda: self.append(bearer(self.server.token), "0") == 200)

    def post(self, caller, body, kind="application/json", topic=COMMANDS):
        path = f"/v1/topics/{topic}/records"
        return self.server.get(path, caller | {"Content-Type": kind}, "POST", body).status

    def append(self, caller, door, **fields):
        return self.post(caller, json.dumps({"value": {"command": "open", "id": door, **fields}}))

    def opener(self, door):
        sql = f"select who from opened where id = '{door}'"
        return until(
            f"{door} is open",
            lambda: self.server.leat("query", "site.doors", sql, "--csv").out.split()[1:],
        )[0]

    def test_a_wildcard_needs_the_scope_command_even_while_the_job_is_broken(self):
        s = self.server
        wide = bearer(s.add_token("wide", "--produce", f"{COMMANDS}*", "--produce", "*"))
        both = bearer(s.add_token("both", "--produce", "*", "--command", "site.*"))
        self.assertEqual((self.append(wide, "a"), self.append(both, "a")), (403, 200))
        self.assertEqual(self.opener("a"), "Token:both")
        self.assertEqual(self.post(wide, "command,id\nopen,b\n", "text/csv"), 403)
        self.assertEqual(self.post(wide, '{"value":1}', topic="site.shell.commands"), 200)
        s.terminate()
        s.file("0.lua", "not Lua")
        s.start()
        self.assertEqual(self.append(wide, "b"), 403)

    def test_a_token_is_the_user_of_its_records(self):
        token = bearer(self.server.add_token("t", "--produce", COMMANDS))
        for door, fields in (("a", {}), ("b", {"user": None}), ("c", {"user": "Token:t"})):
            self.assertEqual(self.append(token, door, params={}, **fields), 200)
            self.assertEqual(self.opener(door), "Token:t")
        twice = '{"user":"boss","command":"open","id":"d","user":null}'
        self.assertEqual(self.post(token, json.dumps({"value": twice, "as": "text"})), 200)
        self.assertEqual(self.opener("d"), "Token:t")
        forged = r'{"command":"open","id":"e","us\u0065r":"boss"}'
        for body, kind in (
            (json.dumps({"value": forged, "as": "text"}), "application/json"),
            (json.dumps({"records": [{"value": json.loads(forged)}]}), "application/json"),
            (forged + "\n", "application/x-ndjson"),
            ("command,id,user\nopen,e,boss\n", "text/csv"),
        ):
            self.assertEqual(self.post(token, body, kind), 403, body)
        self.assertEqual(self.post(token, f'{{"value":{forged},"as":"msgpack"}}'), 400)
        self.server.add_user("gateway", "--write", "site.*")
        self.assertEqual(self.append(basic("gateway"), "e", user="ann"), 200)
        self.assertEqual(self.opener("e"), "ann")
        admin = bearer(self.server.add_token("root", "--admin"))
        self.assertEqual((self.append(admin, "f", user="ann"), self.append(admin, "g")), (200, 200))
        self.assertEqual((self.opener("f"), self.opener("g")), ("ann", "nobody"))


class HiddenJobs(unittest.TestCase):
    def test_a_timeout_names_an_upstream_job_only_to_those_who_may_see_it(self):
        jobs = ['job "merger" from "bids" :to "totals"', COUNTER % ("front", "totals")]
        with server_with(jobs, "bids", "totals") as s, ThreadPoolExecutor(3) as pool:
            s.add_user("ann", "--read", "totals")
            narrow, wide = s.add_token("a", "--query", "front"), s.add_token("b", "--query", "*")
            callers = basic("ann"), bearer(narrow), bearer(wide)
            answers = list(pool.map(lambda c: s.get("/n?min_position=bids:0@9", c), callers))
            self.assertEqual(
                [(a.status, a.json["job"], "merger" in a.body) for a in answers],
                [(504, "front", False), (504, "front", False), (504, "merger", True)],
            )

    def test_only_the_log_names_the_job_that_has_taken_a_path(self):
        with server_with([COUNTER % ("merger", "in"), COUNTER % ("front", "in")], "in") as s:
            status = s.get("/status", bearer(s.add_token("a", "--read", "front"))).body
            self.assertIn("a path of job front is taken", status)
            self.assertNotIn("merger", status)
            self.assertIn("of job merger both claim /n", s.trace())


if __name__ == "__main__":
    main()
