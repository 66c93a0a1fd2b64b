#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tries every HTTP route, named query and registry route with every kind of credential.

The routes come from the server's own tables: /openapi.json, and the registry's source. A new route
is tried without a change here. A new scope or permission needs a row in the tables below.
"""

import re
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.secured_server import basic, bearer
from tests.support.server import ROOT, main, until
from tests.support.two_teams_server import KeptConnection, TwoTeams, acl

# Every request names a resource of the team `shop`. Tokens are lower case, users capitalized.
TOKENS = {
    "other": ("--read", "vault*", "--produce", "vault*"),
    "query": ("--query", "shop"),
    "read": ("--read", "shop*"),
    "produce": ("--produce", "shop*"),
    "both": ("--read", "shop*", "--produce", "shop*"),
    "command": ("--command", "shop"),
    "elsewhere": ("--command", "vault"),
    "metrics": ("--metrics",),
    "deploy": ("--deploy", "shop*"),
    "purge": ("--purge", "shop*"),
    "admin": ("--admin",),
}
USERS = {
    "Nobody": (),
    "Reader": ("--read", "shop*", "--group", "shop*"),
    "Writer": ("--write", "shop*"),
    "Operator": (),  # Alter on the cluster, and nothing else
    "Owner": (),  # All on the topics of the shop
}
SUPER = {"admin", "Super"}
READERS = {"read", "both", "Reader", "Session", "Certificate"}
PEOPLE = {*USERS, "Session", "Certificate"}
ANYONE = {*TOKENS, *PEOPLE}
# Who has each scope and each permission, besides the administrators in SUPER.
SCOPES = {
    "login": ANYONE,
    "read": PEOPLE | {"other", "read", "both"},
    "query": PEOPLE | {"other", "read", "both", "query"},
    "produce": PEOPLE | {"other", "produce", "both"},
    "command": PEOPLE | {"command", "elsewhere"},
    "metrics": {"metrics", "Operator"},
    "deploy": {"deploy", "Operator"},
    "purge": {"purge", "Operator"},
    "admin": {"Operator"},
}
WRITERS = {"produce", "both", "Writer", "Owner"}
PERMISSIONS = {
    "any-caller": ANYONE,
    "filtered": ANYONE,
    "alter-server": {"Operator"},
    "describe-server": {"Operator"},
    "query-job": READERS | {"query", "Owner"},
    "read-job": READERS | {"Owner"},
    "command-job": {"command", "Writer", "Owner"},
    "deploy-job": {"deploy", "Operator"},
    "purge-job": {"purge", "Owner"},
    "describe-topic": READERS | {"Writer", "Owner"},
    "read-topic": READERS | {"Owner"},
    "write-topic": WRITERS,
    "create-topic": {"Owner"},
    "delete-topic": {"Owner"},
    "describe-group": READERS,
    "read-group": {"Reader", "Session", "Certificate"},
    "read-subject": READERS | WRITERS,
    "write-subject": WRITERS,
    "alter-subject": {"Owner"},
}
PUBLIC = {"GET /healthz", "GET /healthz/jobs", "GET /healthz/serving", "GET /healthz/stoppable",
          "GET /readyz", "POST /v1/session"}
# The routes that take a POST but change nothing, so that the scope `read` is enough.
READING_POSTS = {"run_sql", "try_record", "check_schema"}
NAMES = {"job": "shop", "topic": "shop.scratch", "group": "shop.billing", "subject": "shop.s-value"}
EXAMPLES = {"string": "0", "integer": 0, "array": [], "object": {}, "boolean": False}


def request_of(path, verb, route):
    """Returns a request for a route of /openapi.json that passes the validation of its fields."""
    if route["operationId"] == "retire_job":  # the other routes need their job
        path = path.replace("{job}", "shop-absent")
    path = re.sub(r"\{(\w+)\}", lambda m: NAMES.get(m[1], "0"), path)
    schema = route.get("requestBody", {}).get("content", {}).get("application/json", {})
    fields = schema.get("schema", {}).get("properties", {})
    required = schema.get("schema", {}).get("required", [])
    body = {name: NAMES.get(name, EXAMPLES[fields[name]["type"]]) for name in required}
    if route["operationId"] == "purge_job":
        body["dry_run"] = True
    return verb.upper(), path, body if schema else None


def peer_routes():
    """Returns a request for each route that only the peer port serves."""
    sources = "".join(p.read_text() for p in (ROOT / "runtime").glob("*/**/*.[ch]"))
    requests = []
    for route in re.findall(r"(?ms)^const struct http_route \w+ = \{.*?\};$", sources):
        if ".peers_only = true" in route:
            verb, path = re.search(r'\.verb = "(\w+)",\s+\.path = (.*),', route).groups()
            if not path.startswith('"'):
                path = re.search(rf"#define {path} (.*)", sources)[1]
            path = re.sub(r"\*(\w+)", lambda m: NAMES.get(m[1], "0"), path.strip('"'))
            requests.append((verb, path, None if verb == "GET" else {}))
    return requests


def registry_routes():
    """Yields each route of the registry as a request, with the permission that it should need."""
    source = (ROOT / "runtime/registry/decide_request.c").read_text()
    rows = re.findall(r'\{"([A-Z]+)", "([^"]*)",', source)
    assert len(rows) == len(re.findall(r'",\s+REGISTRY_[A-Z]+,', source)) > 30
    for verb, pattern in rows:
        path = "/" + pattern.replace("S", NAMES["subject"]).replace("W", "1").replace("*", "x")
        if verb in ("PUT", "DELETE"):
            permission = "alter-subject" if "S" in pattern else "alter-server"
        elif verb == "POST" and pattern != "subjects/S":
            permission = "write-subject"
        else:
            permission = "read-subject" if "S" in pattern else "any-caller"
        yield (verb, path, {} if verb in ("PUT", "POST") else None), permission
    yield ("POST", f"/subjects/{NAMES['subject']}/versions?force=true", {}), "alter-subject"
    yield ("GET", f"/contexts/./subjects/:.:{NAMES['subject']}/versions", None), "read-subject"


class Walk(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        s = cls.server = cls.enterClassContext(TwoTeams(tls_fields='names = "cn"')).fill()
        expired = s.add_token("expired", "--admin", "--expires", "1s")
        cls.valid = {name: bearer(s.add_token(name, *grants)) for name, grants in TOKENS.items()}
        for name, grants in USERS.items():
            s.add_user(name, *grants)
            cls.valid[name] = basic(name)
        s.leat("acl", "add", *acl("Operator", "Alter", "cluster", None))
        s.leat("acl", "add", *acl("Owner", "All", "topic", "shop", "prefixed"))
        s.add_certificate("Reader")
        cls.valid |= {"Super": basic("admin"), "Certificate": {}}
        removed = s.add_token("removed", "--admin")
        removed_session = s.open_session(bearer(removed))
        s.leat("token", "remove", "removed")
        good = cls.valid["admin"]["Authorization"]
        cls.invalid = {
            "none": {},
            "empty": {"Authorization": ""},
            "empty token": bearer(""),
            "wrong token": {"Authorization": good[:-1] + ("0" if good[-1] != "0" else "1")},
            "truncated token": {"Authorization": good[:-1]},
            "truncated admin token": bearer(s.token[:-1]),
            "expired token": bearer(expired),
            "removed token": bearer(removed),
            "session of a removed token": removed_session,
            "wrong cookie": {"Cookie": f"leat_session_{s.http_port}={'0' * 64}"},
            "not base64": {"Authorization": "Basic !"},
            "other scheme": {"Authorization": good.replace("Bearer", "Digest")},
        }
        until("the token has expired", lambda: s.get("/status", bearer(expired)).status == 401)
        paths = s.must("GET", "/openapi.json").json["paths"]
        cls.routes = [(p, v, r) for p in paths if "vault" not in p for v, r in paths[p].items()]

    def walk(self, requests, name, headers, **how):
        """Returns the status of each request; any but 401 and 403 is returned as 200."""
        statuses = []
        cert = {"cert": "Reader"} if name == "Certificate" else {}
        with closing(KeptConnection(self.server, **how, **cert)) as c:
            for request in requests:
                response, text = c.send(headers, *request)
                if "Origin" in headers and "changes from a browser" in text:
                    statuses.append(None)  # the route takes no session at all
                    continue
                if response.status == 401:
                    self.assertEqual(response.headers.get_all("WWW-Authenticate"), ["Bearer"])
                if response.status == 403:
                    self.assertRegex(text, r'"code":"permission"|"error_code":40301', request)
                statuses.append(response.status if response.status in (401, 403) else 200)
        return statuses

    def mistakes(self, table, valid, **how):
        """Tries each request of `table`, which has the names of those who may send it."""
        found = []
        for name, headers in (self.invalid | valid).items():
            statuses = self.walk([request for request, _ in table], name, headers, **how)
            for (request, allowed), status in zip(table, statuses, strict=True):
                wanted = 401 if name in self.invalid else 200 if name in allowed | SUPER else 403
                if name == "Session" and request[1] == "/v1/session/codes":
                    wanted = 401  # a session cannot renew itself
                if status not in (wanted, None):
                    found.append(f"{request[0]} {request[1]} as {name}: {status}, not {wanted}")
        return found

    def route_table(self):
        table = []
        for path, verb, route in self.routes:
            scope = route.get("x-leat-scope", "query")
            permission = route.get("x-leat-permission", "query-job")
            if scope != "none":
                has_scope = ANYONE if permission == "any-caller" else SCOPES[scope]
                table.append((request_of(path, verb, route), has_scope & PERMISSIONS[permission]))
        table.append((("GET", "/q/shop/missing", None), PERMISSIONS["query-job"]))
        return sorted(table, key=lambda row: row[0][:2] == ("DELETE", "/v1/session"))

    def test_the_walk_has_every_route_of_the_table(self):
        declared = re.findall(r"(?m)^ROUTE\((\w+)", (ROOT / "runtime/api/routes.def").read_text())
        files = {"route_root", "route_console", "route_console_file"}
        own = [route for _, _, route in self.routes if "x-leat-scope" in route]
        self.assertEqual(len(own) + len(peer_routes()), len(set(declared) - files))
        self.assertEqual(len(self.routes) - len(own), 4, "the query's two paths and two files")

    def test_each_route_declares_a_rule_that_fits_its_method_and_path(self):
        for path, verb, route in self.routes:
            scope, name = route.get("x-leat-scope"), f"{verb.upper()} {path}"
            self.assertEqual(scope == "none", name in PUBLIC, name)
            if verb != "get" and route["operationId"] not in READING_POSTS:
                self.assertIn(scope, ("admin", "deploy", "produce", "command", "login", "none",
                                      "purge"), name)
            for resource in set(re.findall(r"\{(\w+)\}", path)) & set(NAMES):
                self.assertTrue(route["x-leat-permission"].endswith(resource), name)

    def test_the_http_port_serves_no_route_of_the_peer_port(self):
        requests = peer_routes()
        self.assertEqual(self.walk(requests, "none", {}), [401] * len(requests))
        with closing(KeptConnection(self.server)) as c:
            for request in requests:
                self.assertIn(c.send(self.valid["admin"], *request)[0].status, (404, 405), request)

    def test_public_routes_need_no_credential(self):
        for path in ("/healthz", "/healthz/jobs", "/readyz", "/console/", "/console/app.js"):
            for headers in ({}, bearer("wrong")):
                self.assertEqual(self.server.get(path, headers).status, 200, path)

    def test_a_stranger_cannot_tell_which_paths_exist(self):
        requests = [("GET", "/missing"), ("PUT", "/v1/topics", {}), ("HEAD", "/v1/jobs/shop")]
        self.assertEqual(self.walk(requests, "none", {}), [401] * 3)
        self.assertEqual(self.walk(requests, "none", {}, port=self.server.registry_port), [401] * 3)

    def test_every_route_with_every_credential(self):
        session = {"Session": self.server.open_session(basic("Reader"))}
        self.assertEqual(self.mistakes(self.route_table(), self.valid | session), [])

    def test_every_registry_route_with_every_credential(self):
        table = [(request, PERMISSIONS[permission]) for request, permission in registry_routes()]
        self.invalid = {name: h for name, h in self.invalid.items() if "Origin" not in h}
        self.assertEqual(self.mistakes(table, self.valid, port=self.server.registry_port), [])

    def test_the_walk_catches_a_missing_check(self):
        self.invalid = {"none": {}}
        for switch, name in [("ignores_permissions", "other"), ("reads_without_login", "none")]:
            self.restart(f"http_{switch}")
            found = self.mistakes(self.route_table(), {"other": self.valid["other"]})
            self.assertIn(f"GET /q/shop/orders as {name}: 200", "\n".join(found))
        self.restart("")

    def restart(self, switches):
        self.server.terminate()
        self.server.env["LEAT_FAIL"] = switches
        self.server.start()


if __name__ == "__main__":
    main()
