#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What an end user with a JWT may do: `allow` and `claims` on queries and commands.

A closed route gives 403, or 405 for a wrong method. A claim without `?` is required even for an
optional parameter. A `merge` cannot be limited with `shard` or `partial`.

The walk takes the routes from /openapi.json, so a new route is tried without a change here.
"""

import json
import re
import sys
import tempfile
import unittest
from contextlib import ExitStack, closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.security.http_route_walk import PUBLIC, peer_routes, registry_routes
from tests.support import end_user_jobs as jobs
from tests.support.end_user_jobs import MINE, NOTES, SECRET, bodies, body_of, user
from tests.support.sasl_client import LoginError, login
from tests.support.secured_server import SecuredServer
from tests.support.server import leat, main, until
from tests.support.two_teams_server import KeptConnection

ANN, BOB = user("ann"), user("bob")
OPEN_QUERIES = ("notes.mine", "notes.of", "notes.first", "notes.count", "notes.broken",
                "split.keyed", "split.merged", "split.first", "notes.role", "split.role")
OPEN_COMMANDS = ("notes.send.write", "notes.send.claim", "notes.send.role", "get_command_result")
NAMES = {"job": "notes", "topic": "notes.events", "command": "moderate", "entity": "note",
         "id": "bob-1", "me": "bob"}
LEEWAY_S = 5


def create_server():
    s = SecuredServer(*jobs.OPTIONS, tls=False, auth=jobs.AUTH, settings="sql = true")
    s.file("jwks.json", jobs.KEYS)
    s.args[1:1] = [s.file(name, text) for name, text in jobs.JOBS.items()]
    return s


class Case(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(create_server())
        jobs.fill(cls.server)

    def get(self, path, who=ANN, **headers):
        return self.server.get(path, who | {k.replace("_", "-"): v for k, v in headers.items()})

    def post(self, path, body, who=ANN, key=None, wait=60000):
        headers = who | ({"Idempotency-Key": key} if key else {})
        return self.server.request("POST", f"{path}?wait={wait}", body, headers, token=False)

    def assert_problem(self, response, status, code, text=""):
        self.assertEqual((response.status, response.json.get("code")), (status, code),
                         response.body)
        self.assertIn(text, response.json["error"])


class Walk(Case):
    def requests(self):
        """Yields each operation's id and a request for it that names Bob's data."""
        for pattern, verbs in self.server.request("GET", "/openapi.json").json["paths"].items():
            for verb, route in verbs.items():
                if f"{verb.upper()} {pattern}" in PUBLIC:
                    continue
                path = re.sub(r"\{(\w+)\}", lambda m: NAMES.get(m[1], "0"), pattern)
                body = {} if "requestBody" in route else None
                if route["operationId"] == "run_sql":
                    body = {"sql": "select * from notes"}
                if route["operationId"] == "get_command_result":
                    path += "?key=k&wait=0"
                yield route["operationId"], (verb.upper(), path, body)
                if "queries" in route.get("tags", []) and "{" not in pattern:
                    yield route["operationId"], ("GET", f"{path}?me=bob", None)

    def mistakes(self, only=None):
        """Walks all routes, or those with one method."""
        found, requests = [], list(self.requests())
        self.assertGreater(len(requests), 150)
        with closing(KeptConnection(self.server)) as c:
            for name, request in requests:
                if only not in (None, request[0]):
                    continue
                response, text = c.send(ANN, *request)
                is_open = re.sub(r"\.(at_path|as_\w+)$", "", name) in OPEN_QUERIES + OPEN_COMMANDS
                is_refused = response.status == 403 and '"code":"permission"' in text
                if is_open == is_refused or response.status == 401:
                    found.append(f"{request[0]} {request[1]}: {response.status}")
                if SECRET in text:
                    found.append(f"{request[0]} {request[1]}: has Bob's data")
                if "private" not in response.headers["Cache-Control"]:
                    found.append(f"{request[0]} {request[1]}: is not private")
        return found

    def test_a_jwt_reaches_no_other_route_and_no_rows_of_another_user(self):
        self.assertIn(SECRET, self.get("/mine", BOB).body)
        self.assertEqual(self.mistakes(), [])

    def test_a_jwt_opens_no_other_port(self):
        with closing(KeptConnection(self.server, port=self.server.registry_port)) as c:
            for request, _ in registry_routes():
                self.assertEqual(c.send(ANN, *request)[0].status, 401, request)
        with closing(KeptConnection(self.server)) as c:
            for request in peer_routes():
                self.assertIn(c.send(ANN, *request)[0].status, (403, 405), request)
        for name in ("ann", "leat", "Jwt:ann"):
            with closing(self.server.open_socket(self.server.kafka_port)) as sock:
                token = ANN["Authorization"].split()[1]
                self.assertRaises(LoginError, login, sock, name, token, "PLAIN")

    def test_what_is_closed_looks_like_what_does_not_exist(self):
        paths = ("/q/notes/everything", "/q/notes/missing", "/q/missing/x", "/missing", "/unlisted")
        responses = [self.get(path) for path in paths]
        responses += [self.post(f"/v1/jobs/{job}/commands/{command}", {}) for job, command in
                      [("notes", "moderate"), ("notes", "moderat"), ("split", "x"), ("no", "x")]]
        self.assertEqual(len({(r.status, r.body) for r in responses}), 1)
        audit = until("the refusal is audited",
                      lambda: re.search(".*Jwt:ann.*", self.server.leat("audit", code=None).out))
        self.assertIn("denied", audit[0])

    def test_the_walk_catches_a_missing_check(self):
        self.addCleanup(self.restart, "")
        self.restart("end_user_chooses_claims")
        self.assertIn("GET /q/notes/mine?me=bob: has Bob's data", self.mistakes("GET"))
        self.restart("end_user_reaches_routes")
        self.assertIn("GET /v1/topics/notes.events/records: has Bob's data", self.mistakes("GET"))

    def restart(self, switches):
        self.server.terminate()
        self.server.env["LEAT_FAIL"] = switches
        self.server.start()
        until("the jobs run", lambda: self.get("/q/split/merged").status == 200)


class Queries(Case):
    def test_claims_fill_the_parameters_of_every_form(self):
        for _ in range(5):  # later runs are on the I/O thread
            for owner in jobs.OWNERS:
                own = [body_of(owner, 1), body_of(owner, 2)]
                for path in ("/mine", "/q/notes/mine.json", "/q/split/keyed", "/q/split/merged"):
                    self.assertEqual(bodies(self.get(path, user(owner))), own, path)
        self.assertEqual(self.get("/q/split/merged.csv").body.split(), ["body", "ann-1", "ann-2"])
        self.assertEqual(bodies(self.get("/q/split/merged", user("a&me=bob é"))), [])
        self.assertEqual(self.get("/q/notes/count").json, {"n": 8})

    def test_a_request_cannot_give_a_parameter_that_a_claim_fills(self):
        for path in ("/mine?me=bob", "/mine?me=ann", "/mine?me", "/mine?%6de=bob", "/of/bob",
                     "/mine?me%00x=bob", "/mine?me=ann&me=bob", "/q/split/merged?me=bob",
                     "/q/split/keyed?me=bob", "/q/split/keyed?shard=0&me=bob"):
            self.assert_problem(self.get(path), 400, "parameter", "comes from the user's token")
        many = "&".join(f"p{i}=1" for i in range(64))
        self.assert_problem(self.get(f"/mine?{many}"), 400, "parameter", "too many")
        part = self.get("/q/split/merged?shard=0&me=ann", Accept="application/vnd.leat.part")
        self.assertEqual(part.status, 403)

    def test_a_merge_cannot_be_limited_to_some_shards(self):
        top = self.get("/q/split/first").json
        of_shards = [self.server.request("GET", f"/q/split/first?shard={i}").json for i in (0, 1)]
        self.assertEqual([rows == top for rows in of_shards].count(True), 1)
        for omission in "?shard=0", "?shard=1", ".csv?shard=1", "?partial", "?partial=1":
            self.assert_problem(self.get(f"/q/split/first{omission}"), 403, "permission",
                                "omit shard and partial")

    def test_other_callers_pass_the_parameter_themselves(self):
        token = {"Authorization": "Bearer " + self.server.add_token("backend", "--query", "notes")}
        self.assertEqual(bodies(self.get("/of/ann", token)), ["ann-1", "ann-2"])
        self.assert_problem(self.get("/mine", token), 400, "parameter", "me is missing")
        self.assert_problem(self.get("/mine?me=ann", {}), 401, "login")

    def test_claims_keep_their_types_and_are_required(self):
        def roles(value, **more):
            return self.get("/q/notes/roles", user("ann", **{"https://app.example/roles": value},
                                                   **more))

        self.assertEqual(roles(["a", "b"], level=3).json,
                         [{"role": "a", "level": 3}, {"role": "b", "level": 3}])
        self.assertEqual(roles([1], level="3").json, [{"role": 1, "level": 3}])
        self.assert_problem(roles([]), 403, "permission", "lacks the claim level")
        self.assert_problem(roles(None, level=1), 403, "permission", "lacks the claim https:")
        self.assert_problem(roles("", level=1), 403, "permission", "lacks the claim https:")
        self.assert_problem(roles("a\0b", level=1), 403, "permission", "NUL")

    def test_a_claim_may_be_optional_nested_and_a_list(self):
        nested = {"realm_access": {"roles": ["agent"]}}
        for claims, role, n, first in [
                ({}, "customer", 0, "-"), ({"role": "", "realm_access": 1}, "customer", 0, "-"),
                ({"role": "boss"} | nested, "boss", 1, "agent"),
                ({"realm_access.roles": ["guest"]} | nested, "customer", 0, "guest")]:
            who = user("ann", **claims)
            self.assertEqual(self.get("/q/notes/role", who).json,
                             {"role": role, "n": n, "version": 1})
            self.assertEqual(self.post("/roles", {}, who).json["detail"], f"{role} {first}")
        for who, role in (ANN, None), (user("ann", role="boss"), "boss"):
            self.assertEqual(self.get("/q/split/role", who).json,
                             [{"role": role, "merged": role}] * 2)

    def test_a_missing_claim_is_not_left_to_the_request(self):
        for path in "/q/notes/role?role=boss", "/q/notes/role?role", "/q/split/role?role=boss":
            self.assert_problem(self.get(path), 400, "parameter", "comes from the user's token")
        self.assert_problem(self.post("/roles", {"role": "boss"}), 400, "body", "the user's token")
        tag = self.get("/q/notes/role", user("bob", role="boss")).headers["ETag"]
        self.assertEqual(self.get("/q/notes/role", If_None_Match=tag).status, 200)

    def test_cursors_and_tags_belong_to_their_user(self):
        page = self.get("/mine?limit=1", BOB)
        after = f"/mine?limit=1&after={page.headers['Leat-Next']}"
        self.assertNotIn("me=", page.headers["Link"])
        self.assertEqual(bodies(self.get(after, BOB)), [body_of("bob", 2)])
        self.assert_problem(self.get(after), 400, "parameter")
        tag = self.get("/mine", BOB).headers["ETag"]
        self.assertEqual(self.get("/mine", BOB, If_None_Match=tag).status, 304)
        self.assertEqual(self.get("/mine", If_None_Match=tag).status, 200)
        tag = self.get("/q/notes/first", BOB).headers["ETag"]
        own = self.get("/q/notes/first", If_None_Match=tag)
        self.assertEqual((own.status, own.headers["ETag"]), (200, tag), "the versions are equal")

    def test_an_error_quotes_no_data(self):
        self.assertIn("ann-1", self.server.request("GET", "/q/notes/broken").body)
        for accept in ("application/json", "text/event-stream"):
            failed = self.get("/q/notes/broken", Accept=accept)
            self.assert_problem(failed, 400, "sql", "the query has failed")
            self.assertNotRegex(failed.body, r"ann-1|notes\.lua")

    def test_one_user_cannot_take_all_streams(self):
        greedy = user("greedy")
        with ExitStack() as stack:
            for _ in range(64):
                self.assertEqual(stack.enter_context(self.server.events("/mine", greedy)).status,
                                 200)
            self.assert_problem(self.get("/mine", greedy), 429, "quota")
            self.assertEqual(self.get("/mine").status, 200)
        until("the streams have ended", lambda: self.get("/mine", greedy).status == 200)

    def test_openapi_describes_the_options(self):
        api = self.server.request("GET", "/openapi.json").json
        mine, write = api["paths"]["/mine"]["get"], api["paths"]["/notes"]["post"]
        self.assertEqual(api["components"]["securitySchemes"]["user"]["bearerFormat"], "JWT")
        self.assertIn({"user": []}, mine["security"])
        self.assertIn({"user": []}, write["security"])
        self.assertNotIn({"user": []}, api["paths"]["/everything"]["get"]["security"])
        self.assertFalse(mine["parameters"][0].get("required"))
        schema = write["requestBody"]["content"]["application/json"]["schema"]
        self.assertEqual(schema["required"], ["body"])


class Changes(Case):
    def test_claims_fill_a_command(self):
        eve = user("eve")
        sent = self.post("/notes", {"body": "x"}, eve)
        self.assertEqual(sent.json["events"][0]["data"],
                         {"owner": "eve", "body": "x", "user": "Jwt:eve"})
        mine = self.get("/mine", eve, Leat_Min_Position=sent.json["position"])
        self.assertEqual(bodies(mine), ["x"])
        self.assertEqual(self.post("/v1/jobs/notes/commands/claim", {}, eve).json["id"], "eve")
        for path, body in [("/notes", '{"body":"x","owner":"bob"}'),
                           ("/notes", '{"body":"x","\\u006fwner":"bob"}'),
                           ("/notes", '{"body":"x","owner":null}'), ("/claims/bob", "{}"),
                           ("/v1/jobs/notes/commands/claim", '{"id":"bob"}')]:
            self.assert_problem(self.post(path, body, eve), 400, "body", "from the user's token")
        self.assertEqual(self.post("/notes", {"body": "x" * (1 << 20)}, eve).status, 413)

    def test_keys_and_results_belong_to_their_user(self):
        fay, gus = user("fay"), user("gus")
        first = self.post("/notes", {"body": "of fay"}, fay, "k")
        self.assertEqual(self.post("/notes", {"body": "of fay"}, fay, "k").json, first.json)
        self.assertEqual(self.get("/v1/jobs/notes/results?key=k", fay).json["id"], first.json["id"])
        self.assert_problem(self.get("/v1/jobs/notes/results?key=k", gus), 404, "no-result")
        self.assertNotEqual(self.post("/notes", {"body": "of fay"}, gus, "k").json["id"],
                            first.json["id"])

        failed = self.post("/notes", {"body": "fail"}, fay, "f")
        self.assert_problem(failed, 500, "command-failed")
        self.assertNotIn(SECRET, failed.body)
        parked = self.server.request("GET", "/v1/parked?job=notes").json["items"][0]
        result = f"/v1/jobs/notes/results?key=f&offset={parked['offset']}"
        self.assert_problem(self.get(result, fay), 500, "command-failed")
        self.assert_problem(self.get(result, gus), 404, "no-result")

    def test_a_live_query_has_only_its_users_rows(self):
        hal, ida = user("hal"), user("ida")
        with self.server.events("/mine", hal) as of_hal, self.server.events("/mine", ida) as of_ida:
            self.assertIn("private", of_hal.headers["Cache-Control"])
            self.assertEqual([of_hal.until("rows").json, of_ida.until("rows").json], [[], []])
            self.post("/notes", {"body": "of hal"}, hal)
            seen = of_hal.until("diff")
            self.assertIn("of hal", seen.data)
            self.post("/notes", {"body": "of ida"}, ida)
            self.assertRegex(of_ida.until("diff").data, "^(?!.*of hal).*of ida")
        with self.server.events("/mine", ida | {"Last-Event-ID": seen.id}) as resumed:
            self.assertEqual([row["body"] for row in resumed.until("rows").json], ["of ida"])

    def test_a_live_query_ends_when_the_token_expires(self):
        def subscribe():  # on a busy machine, the token may expire before the request
            events = self.enterContext(self.server.events("/mine", user("ann", 2 - LEEWAY_S)))
            return events if events.status == 200 else None

        self.assertEqual(until("it is open", subscribe).until("end").json["code"], "login")

    def deploy(self, code):
        self.server.file("notes.lua", code)
        self.server.leat("reload", "notes")
        self.assertEqual(self.server.job("notes")["version"], 1, "the change is made in place")

    def test_the_options_change_in_place_and_end_live_queries(self):
        self.addCleanup(self.deploy, NOTES)
        for options in ('params = { me = "text" }', MINE.replace('"sub"', '"email"')):
            self.deploy(NOTES)
            with self.server.events("/mine", ANN) as events:
                events.until("about")
                self.deploy(NOTES.replace(MINE, options).replace("owner = :me", ":me > ''"))
                last = events.next()
                self.assertEqual((last.name, last.json["code"]), ("end", "permission"))
            self.assert_problem(self.get("/mine"), 403, "permission")

        opened = NOTES.replace('"moderate" {', '"moderate" { allow = "users",')
        plan = self.server.leat("plan", self.server.file("notes.lua", opened)).out
        self.assertIn("command moderate: end users can now run it, and choose id\n", plan)
        self.deploy(opened)
        self.assertEqual(self.post("/notes/ann-1/moderate", {}).status, 200)
        self.deploy(NOTES)
        self.assert_problem(self.post("/notes/ann-1/moderate", {}), 403, "permission")

    def test_a_plan_says_what_end_users_can_now_do(self):
        self.addCleanup(self.server.file, "notes.lua", NOTES)
        for old, new, line in [
                ('"everything" {', '"everything" { allow = "users",',
                 "query everything: end users can now run it"),
                ('"count" { allow = "users",', '"count" {',
                 "query count: end users can no longer run it"),
                ('claims = { roles = "https://app.example/roles", level = "level" },', "",
                 "query roles: end users can now choose level and roles"),
                ('level = "level"', 'level = "level?"',
                 'query roles: end users now get level from claim "level?"'),
                ('"count" {', '"total" {', "query total is new: end users can now run it"),
                (', claims = { owner = "sub" }', "",
                 "command write: end users can now choose owner"),
                ('claims = { id = "sub" },', "", "command claim: end users can now choose id"),
                ('"/notes", allow = "users",\n  params = { owner = "text", body = "text" }, '
                 'claims = { owner = "sub" }',
                 '"/notes", params = { owner = "text", body = "text" }',
                 "command write: end users can no longer run it")]:
            plan = self.server.leat("plan", self.server.file("notes.lua", NOTES.replace(old, new)))
            self.assertIn(line + "\n", plan.out)

    def test_the_version_that_serves_decides(self):
        s = self.server
        held = jobs.SPLIT.replace("version = 1", "version = 2")
        held = held.replace('"everything" {', '"everything" { allow = "users",')
        held = held.replace(f'"keyed" {{ {MINE}', '"keyed" { params = { me = "text" }')
        self.assertIn("query everything: end users can now run it",
                      s.leat("plan", s.file("split.lua", held), code=None).out)
        s.leat("switch", "split", "--hold", code=None)
        s.terminate()
        s.start()  # version 1 still serves, but the file has only version 2
        until("version 1 serves", lambda: self.get("/q/split/merged").status == 200)
        self.assertEqual(bodies(self.get("/q/split/keyed")), ["ann-1", "ann-2"])
        self.assert_problem(self.get("/q/split/everything"), 403, "permission")
        until("it switches", lambda: s.leat("switch", "split", code=None).code == 0)
        until("version 2 serves", lambda: self.get("/q/split/everything").status == 200)
        self.assert_problem(self.get("/q/split/keyed"), 403, "permission")


class Rebuild(Case):
    def test_the_version_that_decides_a_command_also_admits_it(self):
        s = self.server

        def statuses():
            return self.post("/notes/ann-1/moderate", {}).status, self.get("/mine").status

        s.file("notes.lua", NOTES.replace(MINE, 'params = { me = "text" }'))
        s.leat("reload", "notes")
        held = NOTES.replace("edition = 5", "edition = 5, version = 2")
        s.file("notes.lua", held.replace('"moderate" {', '"moderate" { allow = "users",'))
        s.leat("switch", "notes", "--hold", code=None)
        self.assertEqual(statuses(), (403, 403))
        s.terminate()
        s.start()  # version 1 comes from its database, with the change that was made in place
        until("version 1 serves", lambda: self.get("/q/notes/count").status == 200)
        self.assertEqual(statuses(), (403, 403))
        until("it switches", lambda: s.leat("switch", "notes", code=None).code == 0)
        until("version 2 serves", lambda: statuses() == (200, 200))


class Language(unittest.TestCase):
    def run_on(self, command, code, status):
        with tempfile.NamedTemporaryFile("w", suffix=".lua") as file:
            file.write(code)
            file.flush()
            return str(leat(command, file.name, code=status))

    def test_a_correct_job_prints_no_warning(self):
        code = (Path(__file__).parents[2] / "jobs/entities/end_users.lua").read_text()
        self.assertNotIn("warning", self.run_on("check", code, 0))
        explained = self.run_on("explain", code, 0)
        self.assertIn("end users may use query mine: me is the claim sub\n", explained)
        self.assertIn("end users may use command join: age is the claim age, id is the", explained)

    def test_certain_mistakes_are_refused(self):
        query = 'job "j" from "t" :to "u" query "q" { params = { me = "text" }, sql = %s, %s }'
        command = 'job "j" entity "e" {} :command "c" { params = { me = "text" }, %s, decide = %s }'
        for options, message in [
                ('claims = { me = "sub" }', 'add allow = "users"'),
                ('allow = "all"', 'allow can only be "users"'),
                ('allow = "agents"', 'claims = { role = "role" }, and test the parameter role in'),
                ('allow = "users", claims = { me = "sub?" }', "the parameter me is required"),
                ('allow = "users", claims = { me = "?" }', "names a claim for each parameter"),
                ("allow = true", "must be a string"),
                ('allow = "users", claims = { mee = "sub" }', "did you mean 'me'"),
                ('allow = "users", claims = { "sub" }', "names a claim for each parameter"),
                ('allow = "users", claims = { me = 1 }', "names a claim for each parameter")]:
            for code in (query % (json.dumps("select :me"), options),
                         command % (options, "function() end")):
                self.assertIn(message, self.run_on("check", code, 1))
        listed = query % (json.dumps("select :me"), 'allow = "users", claims = { me = "roles" }')
        self.assertIn('declare it as "text"',
                      self.run_on("check", listed.replace('"text"', '"json"'), 1))
        no_id = command % ('allow = "users", claims = { id = "sub?" }', "function() end")
        self.assertIn('remove the "?"', self.run_on("check", no_id, 1))
        unused = query % (json.dumps("select 1"), 'allow = "users", claims = { me = "sub" }')
        self.assertIn("me is declared but not used", self.run_on("check", unused, 1))

    def test_a_test_of_a_closed_query_fails(self):
        code = """job "j" from "t" :to "u" query "q" { sql = "select 1 as n" }
          test("t", function(t) t:query("q", {}, { {} }, { claims = { sub = "a" } }) end)"""
        self.assertIn("query q is not open to end users", self.run_on("test", code, 1))


if __name__ == "__main__":
    main()
