#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Pages of the origins in `http_origins` may use queries and commands, and nothing else."""

import json
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.security.http_route_walk import request_of
from tests.support.cluster import Cluster
from tests.support.secured_server import bearer
from tests.support.server import Server, leat, main, until
from tests.support.two_teams_server import KeptConnection, TwoTeams

APP = "https://app.example"
PAGE = {"Origin": APP, "Sec-Fetch-Site": "cross-site"}
SETTING = f'http_origins = {{ "http://localhost:5173", "{APP}" }}'
JOB = """job "notes" { edition = 5 }
local notes = table "notes" [[ id text primary key, body text not null ]]
local note = entity "note" {}
note:command "write" { path = "/notes", create = true, params = { body = "text" },
  decide = function(c, s, ctx) ctx:event("Written", c) end }
note:events() :match "type" { Written = notes:insert { id = "id", body = "data.body" } }
query "all" { path = "/notes", page = "id", sql = "select * from notes" }
"""
NOTE = {"body": "hello"}
SHARED = {"access-control-allow-origin": APP, "access-control-expose-headers": "*"}


def cors_headers(response):
    found = [(name.lower(), value) for name, value in response.headers.items()
             if name.lower().startswith("access-control-")]
    assert len(found) == len(dict(found)), f"browsers refuse a repeated header: {found}"
    return dict(found)


def announce(verb, page=PAGE):
    return page | {"Access-Control-Request-Method": verb,
                   "Access-Control-Request-Headers": "authorization,content-type"}


class Case(unittest.TestCase):
    def assert_shared(self, response, status=200):
        self.assertEqual((response.status, cors_headers(response)), (status, SHARED))
        self.assertIn("Origin", response.headers.get_all("Vary"))

    def assert_not_shared(self, response, status):
        self.assertEqual((response.status, cors_headers(response)), (status, {}))


def secured(fail=None):
    s = TwoTeams(settings=f"sql = true, {SETTING}", tls_fields='names = "cn"',
                 env={"LEAT_FAIL": fail} if fail else None)
    s.args.append(s.file("notes.lua", JOB))
    return s


class Secured(Case):
    @classmethod
    def setUpClass(cls):
        s = cls.server = cls.enterClassContext(secured())
        cls.login = bearer(s.add_token("app", "--query", "notes", "--command", "notes"))
        cls.page = PAGE | cls.login

    def test_a_preflight_needs_no_login_and_reveals_no_job(self):
        allowed = {"access-control-allow-origin": APP, "access-control-max-age": "7200",
                   "access-control-allow-methods": "GET, HEAD, POST",
                   "access-control-allow-headers": "Authorization, *"}
        with closing(KeptConnection(self.server)) as c:
            for verb, path in (("GET", "/notes?limit=1"), ("HEAD", "/q/notes/all.csv"),
                               ("GET", "/q/absent/all"), ("POST", "/notes"), ("POST", "/absent"),
                               ("POST", "/v1/jobs/absent/commands/write"), ("GET", "/a%00b")):
                for body in (None, NOTE):
                    response, text = c.send(announce(verb), "OPTIONS", path, body)
                    self.assertEqual((response.status, cors_headers(response), text),
                                     (204, allowed, ""), path)
                    self.assertFalse(response.will_close)

    def test_queries_in_all_forms_and_commands(self):
        s = self.server
        self.assert_shared(s.send(self.page, "POST", "/notes?wait=60000", NOTE))
        self.assert_shared(s.send(self.page | {"Idempotency-Key": "k"}, "POST",
                                  "/v1/jobs/notes/commands/write?wait=60000", NOTE))
        self.assert_shared(s.get("/v1/jobs/notes/results?key=k", self.page))
        for path in ("/notes", "/q/notes/all", "/q/notes/all.csv", "/q/notes/all.ndjson"):
            self.assert_shared(s.get(path, self.page))
            self.assert_shared(s.get(path, self.page, "HEAD"))
        etag = s.get("/notes", self.page).headers["ETag"]
        self.assert_shared(s.get("/notes", self.page | {"If-None-Match": etag}), 304)
        with s.events("/notes", self.page) as live:
            self.assert_shared(live)
            self.assertEqual(len(live.until("rows").json), 2)

    def test_a_page_can_read_errors(self):
        s = self.server
        self.assert_shared(s.get("/notes?limit=x", self.page), 400)
        self.assert_shared(s.get("/notes", PAGE), 401)
        self.assert_shared(s.get("/notes", PAGE | bearer("leat_wrong")), 401)
        self.assert_shared(s.send(PAGE | {"Expect": "100-continue"}, "POST", "/notes", NOTE), 401)
        self.assert_shared(s.get("/shop/orders", self.page), 403)
        self.assert_shared(s.get("/q/notes/absent", self.page), 404)
        self.assert_shared(s.send(self.page, "POST", "/absent", NOTE), 405)
        self.assert_shared(s.send(self.page | {"Content-Type": "text/plain"}, "POST", "/notes",
                                  NOTE), 415)

    def test_other_origins_are_refused_as_before(self):
        s = self.server
        for origin in ("https://other.example", "http://app.example", f"{APP}:8443", f"{APP}/",
                       f"{APP}.other.example", APP[:-1], "null", ""):
            page = self.page | {"Origin": origin}
            for response in (s.get("/notes", page), s.send(page, "POST", "/notes", NOTE),
                             s.get("/notes", announce("GET", page), "OPTIONS")):
                self.assert_not_shared(response, 403)
                self.assertEqual(response.json["code"], "origin")
        self.assert_not_shared(s.get("/notes", self.login | {"Sec-Fetch-Site": "cross-site"}), 403)

    def test_a_response_without_the_headers_is_not_cached_for_a_page(self):
        response = self.server.get("/notes", self.login)
        self.assert_not_shared(response, 200)
        self.assertIn("Origin", response.headers.get_all("Vary"))

    def test_the_host_is_still_checked(self):
        rebound = {"Host": "other.example"}
        self.assert_not_shared(self.server.get("/notes", self.page | rebound), 421)
        self.assert_not_shared(self.server.get("/notes", announce("GET") | rebound, "OPTIONS"), 421)

    def test_cookies_and_certificates_are_ignored(self):
        s = self.server
        session = s.open_session(bearer(s.token))
        self.assertEqual(s.get("/notes", session).status, 200)
        self.assertEqual(s.get("/notes", cert="admin").status, 200)
        for verb, body in ("GET", None), ("POST", NOTE):
            self.assert_shared(s.send(session | PAGE, verb, "/notes", body), 401)
            self.assert_shared(s.send(PAGE, verb, "/notes", body, cert="admin"), 401)

    def test_no_other_route_is_shared(self):
        s = self.server
        paths = s.must("GET", "/openapi.json").json["paths"]
        routes = [request_of(path, verb, route) for path in paths
                  if not path.startswith(("/q/", "/notes", "/shop/", "/vault/", "/v1/jobs/notes/"))
                  for verb, route in paths[path].items()
                  if route["operationId"] not in ("send_command", "get_command_result")]
        self.assertGreater(len(routes), 80)
        with closing(KeptConnection(s)) as c:
            for verb, path, body in [*routes, ("GET", "/console/", None)]:
                with self.subTest(f"{verb} {path}"):
                    self.assert_not_shared(c.send(announce(verb), "OPTIONS", path)[0], 403)
                    response, _ = c.send(PAGE | bearer(s.token), verb, path, body)
                    is_public = path.startswith(("/healthz", "/readyz", "/console/"))
                    self.assert_not_shared(response, response.status if is_public else 403)
        registry = s.ask_registry(PAGE | bearer(s.token), "GET", "/subjects")
        self.assert_not_shared(registry, 403)


class NegativeControls(Case):
    def test_a_page_could_use_the_session(self):
        with secured("cors_accepts_cookies") as s:
            self.assert_shared(s.get("/notes", s.open_session(bearer(s.token)) | PAGE))

    def test_a_page_could_administer(self):
        with secured("cors_shares_all_routes") as s:
            self.assert_shared(s.get("/v1/tokens", PAGE | bearer(s.token)))


class WithoutAuthentication(Case):
    def start(self, *args, settings=""):
        s = Server(*args, settings=f"return {{ {settings} }}")
        s.args.append(s.file("notes.lua", JOB))
        return self.enterContext(s)

    def test_nothing_is_shared_by_default(self):
        s = self.start()
        self.assert_not_shared(s.get("/notes", PAGE), 200)
        self.assertNotIn("Origin", s.get("/notes", PAGE).headers.get_all("Vary", []))
        self.assert_not_shared(s.get("/notes", announce("GET"), "OPTIONS"), 405)
        self.assert_not_shared(s.request("POST", "/notes", NOTE, PAGE), 403)

    def test_queries_are_shared_and_commands_need_a_token(self):
        s = self.start(settings=f"sql = true, {SETTING}")
        self.assert_shared(s.get("/notes", PAGE))
        self.assert_shared(s.request("POST", "/notes", NOTE, PAGE, token=False), 401)
        self.assert_shared(s.request("POST", "/notes?wait=60000", NOTE, PAGE))
        for path in ("/status", "/v1/topics", "/openapi.json"):
            self.assert_not_shared(s.get(path, PAGE), 200)

    def test_the_option_replaces_the_setting(self):
        s = self.start("--http-origin", "http://a.example", "--http-origin", APP, settings=SETTING)
        self.assert_shared(s.get("/notes", PAGE))
        self.assert_not_shared(s.get("/notes", {"Origin": "http://localhost:5173"}), 200)

    def test_the_console_keeps_its_session_if_its_origin_is_listed(self):
        own = {"Origin": "http://localhost", "Host": "localhost"}
        s = self.start("--http-origin", own["Origin"])
        code = s.request("POST", "/v1/session/codes").json["code"]
        opened = s.request("POST", "/v1/session", {"code": code}, own, token=False)
        session = {"Cookie": opened.headers["Set-Cookie"].split(";")[0],
                   "Leat-Token": opened.json["token"]}
        sent = s.request("POST", "/notes?wait=60000", NOTE, own | session, token=False)
        self.assert_not_shared(sent, 200)


class Forwarded(Case):
    def test_a_follower_shares_what_the_leader_responds(self):
        cluster = Cluster("--http-origin", APP, jobs={"notes.lua": JOB})
        self.addCleanup(cluster.close)
        first = cluster.nodes[0]
        first.launch()  # alone, it cannot form the cluster

        def ask_first():
            try:
                return first.get("/notes", PAGE)
            except OSError:
                return None

        self.assert_shared(until("the port is open", ask_first), 503)
        self.assertEqual(first.get("/notes", announce("GET"), "OPTIONS").status, 204)
        cluster.start()
        leader = cluster.leader()
        node = next(n for n in cluster.nodes if n is not leader)
        until("the job runs", lambda: node.get("/notes").status == 200)
        for response in (node.request("POST", "/notes?wait=60000", NOTE, PAGE),
                         node.get("/notes", PAGE)):
            self.assert_shared(response)
            self.assertEqual(response.headers["Leat-Owner"], leader.peer)
        with node.events("/notes", PAGE) as live:
            self.assert_shared(live)
            self.assertEqual(len(live.until("rows").json), 1)


class Setting(unittest.TestCase):
    def check(self, value, code):
        with closing(Server(settings=f"return {{ http_origins = {value} }}")) as s:
            s.args.append(s.file("notes.lua", JOB))
            return leat("check", *s.args, code=code).err

    def test_origins_as_browsers_send_them(self):
        self.check('{ "http://[::1]:3000", "http://127.0.0.1", "https://a.example:80", '
                   '"capacitor://localhost" }', 0)
        self.check("{}", 0)

    def test_other_spellings_get_the_right_one(self):
        for origin in (f"{APP}/", f"{APP}/blog", f"{APP}?a", f"{APP}:443", APP.upper()):
            self.assertIn(f'http_origins: "{origin}" is not an origin as browsers send it: '
                          f'write "{APP}"', self.check(f'{{ "{origin}" }}', 1))

    def test_what_is_no_origin(self):
        for origin in ("", "null", "app.example", "localhost:5173", "https://", "file:///a.html",
                       "https://a@b.example", "https://a.example:65536", "https://a b",
                       "https://bücher.example", "https://" + "a" * 250):
            value = json.dumps(origin, ensure_ascii=False)
            self.assertIn("is not an origin: write", self.check(f"{{ {value} }}", 1))
        for origin in ("*", "https://*.example"):
            self.assertIn("list each origin", self.check(f'{{ "{origin}" }}', 1))
        self.assertIn("must be a list of origins", self.check("true", 1))

    def test_the_option_is_checked_too(self):
        with closing(Server("--http-origin", f"{APP}/")) as s:
            said = leat(*s.command()[1:], code=2).err
        self.assertIn(f'--http-origin: "{APP}/" is not an origin as browsers send it', said)


if __name__ == "__main__":
    main()
