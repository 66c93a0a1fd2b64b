#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Console sessions and rotated tokens on every node of a cluster, as behind a load balancer."""

import http.client
import json
import sqlite3
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.cluster.metadata import SecuredNode, settings
from tests.support.cluster import DETECTING, Cluster
from tests.support.runner import needs_test_build
from tests.support.secured_server import basic, bearer, password_of
from tests.support.server import main
from tests.support.sse_reader import Events

LOCAL_CODE_LENGTH = 64


def redeem(node, code, headers=None):
    return node.request("POST", "/v1/session", {"code": code}, headers, token=False)


def session_of(answer):
    return {"Cookie": answer.headers["Set-Cookie"].split(";")[0],
            "Leat-Token": answer.json["token"]}


class Case(unittest.TestCase):
    @classmethod
    def create(cls, *args, fail=None):
        return Cluster(*args, settings=settings(), kind=SecuredNode,
                       env={"LEAT_FAIL": fail} if fail else None)

    def start(self, *args, **options):
        self.cluster = self.enterContext(self.create(*args, **options))
        return self.cluster.nodes

    def until(self, what, condition):
        return self.cluster.until(what, condition)

    def send(self, node, verb, path, headers, body=None):
        """Returns the first response that is not 503, as a load balancer that retries would."""
        def attempt():
            answer = node.request(verb, path, body, {"Origin": f"http://{node.http}", **headers},
                                  token=False)
            return answer.status != 503 and answer

        return self.until(f"{verb} {path} is decided", attempt)

    def administer(self, verb, path, body=None):
        node = self.cluster.leader()
        return self.send(node, verb, path, bearer(node.token), body)

    def add_token(self, name):
        added = self.administer("POST", "/v1/tokens", {"name": name, "admin": True})
        return bearer(added.json["token"])

    def add_user(self, name):
        self.administer("POST", "/v1/users", {"user": name, "password": password_of(name)})
        return basic(name)

    def code(self, node, credential):
        """Returns a code for all nodes."""
        self.until("the level has risen", lambda: node.status()["level"] > 1)
        self.until("the node knows the login", lambda: node.get("/v1/session", credential).json.get(
            "principal"))
        code = self.send(node, "POST", "/v1/session/codes", credential, {}).json["code"]
        self.assertGreater(len(code), LOCAL_CODE_LENGTH)
        return code

    def login(self, credential, node=None):
        """Opens a session on `node`, or else on one node with a code of another."""
        nodes = self.cluster.awake()
        answer = redeem(node or nodes[-1], self.code(node or nodes[0], credential))
        self.assertEqual(answer.status, 200, answer.body)
        return session_of(answer)

    def principals(self, headers):
        return [self.send(node, "GET", "/v1/session", headers).json.get("principal")
                for node in self.cluster.awake()]

    def assert_valid(self, headers, principal):
        self.assertEqual(set(self.principals(headers)), {principal})

    def await_valid(self, headers, principal):
        self.until(f"all nodes see {principal}",
                   lambda: set(self.principals(headers)) == {principal})

    def await_end(self, headers):
        self.await_valid(headers, None)

    def change_password(self, name):
        self.administer("PATCH", f"/v1/users/{name}", {"password": "another password"})
        self.await_valid(basic(name, "another password"), f"User:{name}")


class OneCluster(Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(cls.create())

    def test_each_kind_of_login_is_valid_on_every_node(self):
        nodes = self.cluster.nodes
        for credential, principal in ((bearer(nodes[0].token), "User:leat"),
                                      (self.add_token("app"), "Token:app"),
                                      (self.add_user("ann"), "User:ann")):
            session = self.login(credential)
            self.assert_valid(session, principal)
            may_change = principal != "User:ann"
            for node in nodes:
                answer = self.send(node, "POST", "/v1/topics/orders/records", session, {"value": 1})
                self.assertEqual(answer.status, 200 if may_change else 403, answer.body)
                cookie = {"Cookie": session["Cookie"]}
                self.assertEqual(self.send(node, "DELETE", "/v1/session", cookie).status, 401)
                self.assertEqual(self.send(node, "POST", "/v1/session/codes", session, {}).status,
                                 401)

    def test_a_code_works_once_also_on_all_nodes_at_the_same_time(self):
        nodes = self.cluster.nodes
        for _ in range(5):
            code = self.code(nodes[0], bearer(nodes[0].token))
            with ThreadPoolExecutor(6) as pool:
                statuses = sorted(pool.map(lambda node: redeem(node, code).status, nodes * 2))
            self.assertEqual(statuses, [200, *[401] * 5])

    def test_neither_a_code_nor_a_guess_is_a_cookie(self):
        node = self.cluster.nodes[0]
        name, _, cookie = self.login(bearer(node.token))["Cookie"].partition("=")
        guess = cookie[:-1] + ("0" if cookie[-1] != "0" else "1")
        for value in guess, "f" * 96, "x" * 96, cookie[:-1], "":
            self.assert_valid({"Cookie": f"{name}={value}"}, None)
        code = self.code(node, bearer(node.token))
        self.assertIn(node.get("/v1/session", {"Cookie": f"{name}={code}"}).status, (401, 503))
        self.assertEqual(self.send(node, "POST", "/v1/session", {}, {"code": cookie}).status, 401)
        for path in Path(node.data).rglob("*.db*"):
            self.assertNotIn(cookie[-64:].encode(), path.read_bytes())

    def test_logging_out_ends_the_session_and_its_streams_everywhere(self):
        first, second, _ = self.cluster.nodes
        token = self.add_token("leaves")
        other, session = self.login(token), self.login(token)
        self.assert_valid(session, "Token:leaves")
        with Events(first.http, "/v1/events", session) as stream:
            self.send(second, "DELETE", "/v1/session", session)
            self.await_end(session)
            self.assertEqual((stream.status, stream.until("end").json["code"]), (200, "login"))
        self.assert_valid(other, "Token:leaves")

    def test_a_session_ends_with_its_password_user_or_token(self):
        session = self.login(self.add_user("bob"))
        self.change_password("bob")
        self.await_end(session)
        session = self.login(basic("bob", "another password"))
        self.administer("DELETE", "/v1/users/bob")
        self.administer("POST", "/v1/users", {"user": "bob", "password": "another password"})
        self.await_end(session)
        session = self.login(self.add_token("gone"))
        self.administer("DELETE", "/v1/tokens/gone")
        self.add_token("gone")
        self.await_end(session)

    def test_a_request_that_began_with_an_old_password_gets_no_shared_code(self):
        node, old = self.cluster.nodes[0], self.add_user("eve")
        self.await_valid(old, "User:eve")
        with closing(http.client.HTTPConnection(node.http, timeout=60)) as slow:
            slow.request("POST", "/v1/session/codes", b"{",
                         old | {"Content-Type": "application/json", "Content-Length": "2"})
            self.change_password("eve")
            slow.send(b"}")
            code = json.load(slow.getresponse()).get("code", "")
        self.assertLessEqual(len(code), LOCAL_CODE_LENGTH)

    def test_both_secrets_of_a_rotated_token_work_everywhere_until_the_overlap_ends(self):
        old = self.add_token("turns")
        session = self.login(old)
        follower = self.cluster.followers()[0]
        new = bearer(follower.request("POST", "/v1/tokens/turns/rotations", {}).json["token"])
        self.await_valid(new, "Token:turns")
        self.assert_valid(old, "Token:turns")
        self.assert_valid(session, "Token:turns")
        later = self.login(new)
        self.administer("DELETE", "/v1/tokens/turns/overlap")
        self.await_end(old)
        self.await_end(session)
        self.assert_valid(later, "Token:turns")

    def test_a_node_that_has_not_applied_a_session_does_not_refuse_it(self):
        leader, late = self.cluster.leader(), self.cluster.followers()[0]
        with closing(sqlite3.connect(Path(late.data, "meta.db"), timeout=60)) as lock:
            lock.execute("begin immediate")
            issued = time.monotonic()
            session = self.login(bearer(leader.token), leader)
            code = self.code(leader, bearer(leader.token))
            with ThreadPoolExecutor(2) as pool:
                answers = [pool.submit(late.get, "/v1/session", session),
                           pool.submit(redeem, late, code)]
            if time.monotonic() - issued < 25:  # after 30 s, an unknown session counts as gone
                self.assertEqual([answer.result().status for answer in answers], [503, 503])
        self.await_valid(session, "User:leat")
        self.cluster.settle()


class Failures(Case):
    def test_a_session_survives_its_node_and_a_logout_reaches_a_node_that_was_down(self):
        nodes = self.start(*DETECTING)
        token, leader = self.add_token("app"), self.cluster.leader()
        kept, ended = (self.login(token, leader) for _ in range(2))
        self.assert_valid(ended, "Token:app")
        self.cluster.kill(leader)
        self.assert_valid(kept, "Token:app")
        self.send(self.cluster.leader(), "DELETE", "/v1/session", ended)
        self.cluster.start()
        self.await_end(ended)
        self.await_valid(kept, "Token:app")

        for node in nodes[1:]:  # the console of the last node still shows what is wrong
            node.kill()
        last = nodes[0]
        code = self.send(last, "POST", "/v1/session/codes", bearer(last.token), {}).json["code"]
        self.assert_valid(session_of(redeem(last, code, bearer(last.token))), "User:leat")
        headers = kept | {"Origin": f"http://{last.http}"}
        self.assertEqual(last.request("DELETE", "/v1/session", None, headers, False).status, 503)


class Level(Case):
    def test_nothing_new_is_stored_below_feature_level_2(self):
        node, *_ = self.start("--hold-level")
        token = self.add_token("app")
        self.await_valid(token, "Token:app")
        code = self.send(node, "POST", "/v1/session/codes", token, {}).json["code"]
        self.assertEqual(len(code), LOCAL_CODE_LENGTH)
        session = session_of(self.send(node, "POST", "/v1/session", {}, {"code": code}))
        self.assertEqual(self.principals(session), ["Token:app", None, None])
        refused = self.administer("POST", "/v1/tokens/app/rotations", {})
        self.assertEqual(refused.status, 409)
        self.assertIn("leat nodes raise", json.dumps(refused.json))
        new = self.administer("POST", "/v1/tokens/app/rotations", {"overlap": "0"}).json["token"]
        self.await_end(token)
        self.await_valid(bearer(new), "Token:app")


@needs_test_build
class Switches(Case):
    def test_a_session_in_use_is_renewed(self):
        node, *_ = self.start(fail="session_renews_always")
        session = self.login(bearer(node.token))

        def latest_expiry():
            with closing(sqlite3.connect(Path(node.data, "meta.db"), timeout=60)) as db:
                return max(value[3:11] for key, value in db.execute("select key, value from access")
                           if key[:1] == b"C")

        opened = latest_expiry()
        self.until("it is renewed", lambda: self.principals(session) and latest_expiry() > opened)

    def test_control_a_local_session_is_refused_by_another_node(self):
        first, *_ = self.start(fail="sessions_stay_local")
        self.until("the level has risen", lambda: first.status()["level"] > 1)
        code = self.send(first, "POST", "/v1/session/codes", bearer(first.token), {}).json["code"]
        session = session_of(self.send(first, "POST", "/v1/session", {}, {"code": code}))
        self.assertEqual(self.principals(session), ["User:leat", None, None])

    def test_control_a_code_that_stays_works_twice(self):
        node, *_ = self.start(fail="session_code_stays")
        code = self.code(node, bearer(node.token))
        for _ in range(2):
            self.assertEqual(self.send(node, "POST", "/v1/session", {}, {"code": code}).status, 200)

    def test_control_a_session_outlives_an_unrecorded_logout(self):
        node, *_ = self.start(fail="session_outlives_logout")
        session = self.login(bearer(node.token))
        self.send(node, "DELETE", "/v1/session", session)
        self.assert_valid(session, "User:leat")

    def test_control_a_session_outlives_an_unchecked_password(self):
        self.start(fail="session_outlives_password")
        session = self.login(self.add_user("bob"))
        self.change_password("bob")
        self.assert_valid(session, "User:bob")

    def test_control_without_the_wait_a_code_on_its_way_is_refused(self):
        node, *_ = self.start(fail="session_does_not_wait")
        self.code(node, bearer(node.token))
        self.until("it is refused", lambda: redeem(
            node, f"{1 << 63:016x}{int(time.time() * 1000):016x}{'0' * 64}").status == 401)


if __name__ == "__main__":
    main()
