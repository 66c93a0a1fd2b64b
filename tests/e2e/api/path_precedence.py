#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that the most specific path wins, and that no job takes another's requests unnoticed."""

import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.command_client import send
from tests.support.secured_server import SecuredServer
from tests.support.server import Server, leat, main

REQUESTS = {
    "/articles": "/articles",
    "/articles/:id": "/articles/feed%2Fcomments",
    "/articles/feed": "/articles/feed",
    "/articles/:id/:part": "/articles/feed/likes",
    "/articles/:id/comments": "/articles/7/comments",
    "/articles/feed/comments": "/articles/feed/comments",
}
QUERY = """query "q%d" { path = "%s", one = true, params = { id = "text?", part = "text?" },
  sql = "select '%s' as path, :id as id, :part as part" }
"""
COMMAND = """entity "e%d" { evolve = function() end }:command "cNUMBER" { create = true,
  path = "%s", params = { part = "text?" },
  decide = function(c, s, ctx) ctx:event("Sent", { path = "%s" }) end }
"""


def job(name, paths, kinds=(QUERY, COMMAND)):
    return f'job "{name}" from "in" :into(table "t" "id text primary key")\n' + "".join(
        kind.replace("NUMBER", str(i)) % (i, path, path)
        for i, path in enumerate(paths) for kind in kinds)


class Paths(unittest.TestCase):
    def start(self, server, *jobs):
        server.args += ["--topic", "in=1"]
        server.args += [server.file(f"{i}.lua", text) for i, text in enumerate(jobs)]
        return self.enterContext(server)

    def assert_routed(self, server, patterns):
        for pattern in patterns:
            path = REQUESTS[pattern]
            self.assertEqual(send(server, path).json["events"][0]["data"]["path"], pattern)
            self.assertEqual(server.get(path).json["path"], pattern)

    def test_a_rest_layout_in_either_order(self):
        for patterns in list(REQUESTS), list(reversed(REQUESTS)):
            server = self.start(Server(), job("a", patterns))
            leat("check", server.args[-1])
            self.assert_routed(server, patterns)
            self.assertIsNone(server.get("/articles/feed").json["id"])
            self.assertNotIn("takes requests", server.trace())

    def test_negative_control_takes_the_first_path(self):
        server = self.start(Server(env={"LEAT_FAIL": "first_path_wins"}), job("a", REQUESTS))
        self.assertEqual(server.get("/articles/feed").json["path"], "/articles/:id")

    def test_an_overlap_of_two_jobs_is_logged(self):
        jobs = job("a", ["/articles/:id"]), job("b", ["/articles/feed"])
        for order in jobs, jobs[::-1]:
            server = self.start(Server(), *order)
            self.assert_routed(server, ["/articles/:id", "/articles/feed"])
            for verb in "GET", "POST":
                self.assertIn(f"{verb} /articles/feed of job b takes requests", server.trace())

    def test_with_logins_an_overlap_of_two_jobs_is_refused(self):
        server = self.start(
            SecuredServer(tls=False),
            job("a", ["/x/:id", "/x/own", "/y/feed"]),
            job("b", ["/x/feed"], [QUERY]),
            job("c", ["/x/feed"], [COMMAND]),
            job("d", ["/y/:id"]),
        )
        status = server.request("GET", "/status").body
        self.assertEqual([j for j in "abcd" if f"path of job {j} is taken" in status], list("bcd"))

    def test_a_parameter_does_not_reach_into_the_paths_of_another_job(self):
        server = self.start(Server(), job("a", ["/x"]), job("b", ["/:id/a/q0.csv"], [QUERY]))
        self.assertIn("/:id/a", server.get("/r/a/q0.csv").body)
        self.assertNotIn("/:id/a", server.get("/q/a/q0.csv").body)

    def test_no_query_hides_a_route_of_the_server_unnoticed(self):
        """The rule is server-paths."""
        def check(path, edition):
            text = job("a", [path], [QUERY]).replace('"a"', f'"a" {{ edition = {edition} }}')
            done = leat("check", server.file("checked.lua", text), code=None)
            return "refused" if done.code else "[paths-overlap]" in done.out

        server = self.start(Server(), job("a", ["/v1/jobs", "/v1/orders"], [QUERY]))
        self.assertEqual(server.get("/v1/jobs").json["path"], "/v1/jobs")
        self.assertEqual(re.findall(r" a: .*query (\w+) hides the server", server.trace()), ["q0"])
        routes = [re.sub(r"\{\w+\}", "x", path)
                  for path, verbs in server.get("/openapi.json").json["paths"].items()
                  if "x-leat-scope" in verbs.get("get", {})]
        self.assertIn("/v1/status", routes)
        for path in *routes, "/console", "/console/a/b", "/v1/:id", "/v1/:id/x/versions":
            self.assertEqual(check(path, 5), "refused", path)
            self.assertIn(check(path, 4), ("refused", True), path)
        for path, edition in ("/v1/orders", 4), ("/v2/status", 5), ("/consoles", 5), ("/:id", 5):
            self.assertIs(check(path, edition), False, path)

    def test_ambiguous_paths_are_refused(self):
        server = self.start(
            Server(),
            job("a", ["/x/:id/z"]),
            job("b", ["/x/y/:id"], [QUERY]),
            job("c", ["/x/y/:id"], [COMMAND]),
            job("d", ["/:id/a/q0"], [QUERY]),
        )
        stopped = [j["job"] for j in server.get("/status").json["jobs"] if j["state"] == "stopped"]
        self.assertCountEqual(stopped, "bcd")


if __name__ == "__main__":
    main()
