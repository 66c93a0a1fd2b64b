#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat token rotate` with a server, without one, and in a file of tokens."""

import json
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.runner import needs_test_build
from tests.support.secured_server import bearer
from tests.support.server import ROOT, Server, leat, main, until
from tests.support.sse_reader import Events

AUTH = 'return { auth = { by = { "plain" } } }'
GOLDEN = ROOT / "tests/golden/access/overlap-1"
JOB = """job "cards" { version = 1 }
local card = entity "card" { evolve = function(s, e) end }
card:command "issue" { create = true, path = "/cards",
                       decide = function(c, s, ctx) ctx:event "Issued" end }
"""


class Case(unittest.TestCase):
    def in_directory(self, **env):
        self.server = Server(settings=AUTH, env=env)
        self.addCleanup(self.server.close)
        self.where = "--data", self.server.data
        return self.server

    def in_file(self):
        kafka = self.enterContext(Server())
        self.server = Server("--kafka", kafka.address,
                             settings='return { auth = { tokens = "tokens.txt" } }')
        self.addCleanup(self.server.close)
        self.where = "--file", self.server.file("tokens.txt", "# of the shop\n")
        return self.server

    def token(self, *args, code=0):
        return leat("token", *args, *self.where, code=code)

    def secret(self, *args):
        return self.token(*args).out.strip()

    def listed(self):
        (token,) = json.loads(self.token("list", "--json").out)["tokens"]
        return token

    def working(self, *secrets):
        return [s for s in secrets
                if self.server.get("/v1/session", bearer(s)).json.get("principal") == "Token:shop"]

    def await_working(self, wanted, *others):
        until("only the expected secrets work", lambda: self.working(*wanted, *others) == wanted)


class Rotation(Case):
    def test_a_retry_with_the_new_secret_gets_the_first_result(self):
        server = self.in_directory()
        server.args.append(server.file("cards.lua", JOB))
        old = self.secret("add", "shop", "--command", "cards")
        server.start()

        def issue(secret):
            def attempt():
                headers = bearer(secret) | {"Idempotency-Key": '"k1"'}
                answer = server.request("POST", "/cards", {"id": "c1"}, headers)
                return answer.status not in (202, 503, 504) and answer

            answer = until("the command is decided", attempt)
            return answer.status, answer.body

        first = issue(old)
        self.assertEqual(first[0], 200, first)
        self.assertEqual(issue(self.secret("rotate", "shop")), first)
        self.assertNotEqual(issue(self.secret("add", "other", "--command", "cards")), first)

    def life(self):
        old = self.secret("add", "shop", "--read", "shop*", "--expires", "90d")
        self.server.start()
        before = self.listed()
        self.assertEqual((before["previous_id"], before["overlap_ends"]), (None, None))
        with Events(self.server.http, "/v1/events", bearer(old)) as stream:
            stream.next()
            rotated = json.loads(self.token("rotate", "shop", "--overlap", "2h", "--json").out)
            new = rotated.pop("token")
            self.await_working([old, new])
            self.assertEqual(self.listed(), rotated)
            self.assertEqual(rotated | {"id": before["id"], "overlap_ends": None},
                             before | {"previous_id": before["id"]})
            self.assertIn("overlap_ends", self.token("list").out.lower().replace(" ", "_"))
            self.assertIn("end-overlap", self.token("rotate", "shop", code=1).err)
            lost, new = new, self.secret("rotate", "shop", "--again")
            self.await_working([old, new], lost)
            self.assertEqual(self.listed()["overlap_ends"], rotated["overlap_ends"])
            self.token("end-overlap", "shop")
            self.assertEqual(stream.until("end").json["code"], "login")
        self.await_working([new], old)
        self.assertIsNone(self.listed()["overlap_ends"])

        newer = self.secret("rotate", "shop")
        self.server.terminate()
        self.server.start()
        self.assertEqual(self.working(old, new, newer), [new, newer])
        self.token("remove", "shop")
        added = self.secret("add", "shop", "--read", "*")
        self.await_working([added], new, newer)
        self.server.terminate()
        self.server.start()
        self.assertEqual(self.working(new, newer, added), [added])
        return old, new, newer

    def test_through_a_server_with_audit_records(self):
        server = self.in_directory()
        secrets = self.life()
        page = server.request("GET", "/v1/topics/_leat.audit/records?limit=1000").body
        for text in ("POST /v1/tokens/{name}/rotations", "DELETE /v1/tokens/{name}/overlap",
                     f"rotated to {secrets[1][5:21]}", f"{secrets[0][5:21]} works until",
                     "ended the overlap"):
            self.assertIn(text, page)
        for secret in secrets:
            self.assertNotIn(secret[-64:], page + server.trace())

    def test_in_a_file(self):
        self.in_file()
        self.life()
        self.assertEqual([line.split()[0] for line in Path(self.where[1]).read_text().splitlines()],
                         ["#", "shop"])

    def test_a_session_of_the_old_secret_lasts_as_long_as_the_overlap(self):
        server = self.in_directory()
        old = self.secret("add", "shop", "--admin")
        server.start()
        code = server.request("POST", "/v1/session/codes", {}, bearer(old)).json["code"]
        opened = server.request("POST", "/v1/session", {"code": code}, token=False)
        cookie = {"Cookie": opened.headers["Set-Cookie"].split(";")[0]}
        self.token("rotate", "shop")
        self.assertEqual(server.get("/v1/topics", cookie).status, 200)
        self.token("end-overlap", "shop")
        self.assertEqual(server.get("/v1/topics", cookie).status, 401)

    def outlast(self, overlap, **env):
        self.in_directory(**env)
        old = self.secret("add", "shop", "--admin")
        self.server.start()
        new = self.secret("rotate", "shop", "--overlap", overlap)
        until("the overlap has ended", lambda: self.listed()["overlap_ends"] is None)
        return old, new

    def test_an_overlap_ends_by_itself(self):
        for overlap in "0", "50ms":
            old, new = self.outlast(overlap)
            self.assertEqual(self.working(old, new), [new])

    @needs_test_build
    def test_control_an_overlap_without_an_end_keeps_the_old_secret(self):
        old, new = self.outlast("50ms", LEAT_FAIL="token_overlap_never_ends")
        self.assertEqual(self.working(old, new), [old, new])

    @needs_test_build
    def test_control_without_an_overlap_the_old_secret_stops_at_once(self):
        self.in_directory(LEAT_FAIL="token_without_overlap")
        old = self.secret("add", "shop", "--admin")
        self.server.start()
        new = self.secret("rotate", "shop")
        self.assertEqual(self.working(old, new), [new])

    def test_a_new_expiry_does_not_extend_the_old_secret(self):
        self.in_directory()
        self.token("add", "shop", "--admin", "--expires", "1h")
        expires = self.listed()["expires"]
        self.token("rotate", "shop", "--expires", "never")
        self.assertEqual((self.listed()["expires"], self.listed()["overlap_ends"]), (None, expires))
        old = self.secret("rotate", "shop", "--overlap", "0", "--expires", "1ms")
        until("it has expired", lambda: self.listed()["expired"])
        self.assertIn("--expires", self.token("rotate", "shop", code=1).err)
        new = self.secret("rotate", "shop", "--expires", "1d")
        self.server.start()
        self.assertEqual(self.working(old, new), [new])

    def test_invalid_requests_change_nothing(self):
        server = self.in_directory()
        secret = self.secret("add", "shop", "--read", "*")
        server.start()
        before = self.listed()
        for args in (("rotate", "none"), ("end-overlap", "none"), ("rotate", secret), ("rotate",),
                     ("rotate", "shop", "--overlap", "soon"), ("rotate", "shop", "--overlap=-1h"),
                     ("rotate", "shop", "--overlap", "9999999d"), ("rotate", "shop", "--again"),
                     ("rotate", "shop", "--expires", "2001-01-01"), ("rotate", "shop", "--admin")):
            done = self.token(*args, code=None)
            self.assertTrue(done.code != 0 and done.out == "" and secret not in done.err, done)
        refused = server.request("POST", "/v1/tokens/shop/rotations", {}, bearer(secret))
        self.assertEqual(refused.status, 403)
        self.assertEqual(self.listed(), before)

    def test_the_golden_overlaps_open(self):
        secrets = (GOLDEN / "secrets.txt").read_text().split()
        shutil.copytree(GOLDEN / "data", self.in_directory().data)
        self.server.start()
        self.assertEqual(self.working(*secrets), secrets[:2])
        self.in_file()
        shutil.copy(GOLDEN / "tokens.txt", self.where[1])
        self.server.start()
        self.assertEqual(self.working(*secrets), secrets[2:])


if __name__ == "__main__":
    main()
