#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests commands over HTTP and with `leat send`: every status, waiting, scopes and OpenAPI."""
import json
import os
import resource
import select
import socket
import sys
import unittest
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.command_client import BANK, replace_settings, send
from tests.support.runner import needs_optimised_build
from tests.support.secured_server import SecuredServer, basic, bearer
from tests.support.server import ROOT, Server, leat, main, until
from tests.support.two_teams_server import acl


def bank(fail="", kind=Server):
    server = kind(env={"LEAT_FAIL": fail})
    server.args.append(server.file("bank.lua", BANK))
    return server


def race(server, account):
    """Sends 20 commands that expect version 1 at once, and counts their statuses."""
    send(server, "/accounts", {"id": account})
    with ThreadPoolExecutor(20) as pool:
        path = f"/accounts/{account}/top-ups/1"
        return Counter(pool.map(lambda _: send(server, path, version='"1"').status, range(20)))


class Routes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(bank())

    def setUp(self):
        self.account = self.id().rsplit(".", 1)[1]
        self.assertEqual(send(self.server, "/accounts", {"id": self.account}).status, 200)

    def book(self, amount, note=None, **how):
        body = {"amount": amount} | ({"note": note} if note else {})
        return send(self.server, f"/accounts/{self.account}/bookings", body, **how)

    def assert_problem(self, answer, status, code):
        self.assertEqual((answer.status, answer.json["code"]), (status, code), answer.body)
        self.assertEqual(answer.headers["Content-Type"], "application/problem+json")

    def n_commands(self):
        with self.server.connect() as c:
            return c.fetch("bank.commands", 0, 0, max_wait_ms=0)[1]

    def test_the_reply_has_the_events_and_a_position_to_read_at(self):
        answer = self.book(7, version='"1"')
        self.assertEqual((answer.status, answer.headers["ETag"]), (200, '"2"'))
        event, = answer.json["events"]
        self.assertEqual((event["type"], event["version"], event["data"]["amount"]),
                         ("Booked", 2, 7))
        offset = answer.json["position"].removeprefix("bank.events:0@")
        record = self.server.get(f"/v1/topics/bank.events/records/0/{offset}").json
        self.assertEqual(record["value"], event)
        row = self.server.get(f"/accounts/{self.account}?min_position={answer.json['position']}")
        self.assertEqual(row.json, {"version": 2, "balance": 7})

    def test_ids_and_parameters_come_from_the_path_or_the_body(self):
        created = send(self.server, "/accounts", key="generated").json["id"]
        self.assertEqual(send(self.server, "/accounts", key="generated").json["id"], created)
        self.assertEqual(send(self.server, "/v1/jobs/bank/commands/book",
                              {"id": created, "amount": 1}).json["version"], 2)
        send(self.server, "/accounts", {"id": "a/ü b"})
        answer = send(self.server, "/accounts/a%2F%C3%BC%20b/top-ups/5")
        self.assertEqual((answer.json["id"], answer.json["events"][0]["data"]),
                         ("a/ü b", {"amount": 5}))

    def test_a_large_command_takes_a_worker(self):
        self.assertEqual(self.book(1, "x" * 1_040_000).status, 200)

    def test_an_invalid_request_appends_nothing(self):
        before, path = self.n_commands(), f"/accounts/{self.account}"
        for target, body, how, status, text in [
                (f"{path}/bookings", {"amount": "1"}, {}, 400, "amount"),
                (f"{path}/bookings", {"amount": 1, "amout": 1}, {}, 400, "amout"),
                (f"{path}/bookings", {"amount": 1, "id": "other"}, {}, 400, "differs"),
                (f"{path}/bookings", "{", {}, 400, "not JSON"),
                (f"{path}/bookings", [], {}, 400, "must be an object"),
                (f"{path}/bookings", {"amount": 1}, {"version": '"1", "2"'}, 400, "If-Match"),
                (f"{path}/bookings", {"amount": 1}, {"key": "k" * 256}, 400, "255"),
                (f"{path}/bookings?wait=60001", {"amount": 1}, {}, 400, "wait"),
                (f"{path}/bookings", {"amount": 1, "note": "x" * (1 << 20)}, {}, 413, "1048576"),
                (f"{path}/top-ups/many", {}, {}, 400, "amount"),
                (f"{path}/top-ups/1", {"amount": 2}, {}, 400, "part of the path"),
                ("/v1/jobs/bank/commands/book", {"amount": 1}, {}, 400, "id"),
                ("/v1/jobs/bank/commands/bok", {}, {}, 404, "did you mean"),
                ("/v1/jobs/bonk/commands/book", {}, {}, 404, "no job bonk"),
                (f"{path}/closure", {}, {}, 405, "not allowed")]:
            answer = send(self.server, target, body, **how)
            self.assertEqual(answer.status, status, (target, answer.body))
            self.assertIn(text, answer.json["detail"])
        self.assertEqual(self.server.get(f"{path}/bookings").headers["Allow"], "POST")
        self.assertEqual(self.n_commands(), before)

    def test_refusals_are_problems_with_the_version(self):
        self.assert_problem(send(self.server, "/accounts/nobody/top-ups/1"), 404, "not_found")
        self.assert_problem(send(self.server, "/accounts", {"id": self.account}), 409, "exists")
        answer = self.book(-1)
        self.assert_problem(answer, 409, "funds")
        self.assertEqual((answer.json["detail"], answer.json["version"]), ("the balance is 0", 1))
        self.assertRegex(answer.json["position"], r"^bank.events:0@\d+$")
        answer = self.book(1, version='"4"')
        self.assert_problem(answer, 412, "wrong_version")
        self.assertEqual((answer.headers["ETag"], answer.json["version"]), ('"1"', 1))
        self.assertEqual([self.book(1, version=v).status for v in ("*", 'W/"2"', "3")], [200] * 3)

    def test_a_retry_gets_the_same_result(self):
        first = self.book(5, key='"k 1"', version='"1"')
        self.book(1)
        self.assertEqual(self.book(5, key="k 1", version='"1"').json, first.json)
        self.assertEqual(self.server.request("GET", "/v1/jobs/bank/results?key=k%201").json,
                         first.json)
        self.assert_problem(self.book(6, key="k 1", version='"1"'), 422, "key_reused")
        self.assert_problem(self.server.request("GET", "/v1/jobs/bank/results?key=k2&offset=0"),
                            404, "no-result")
        with ThreadPoolExecutor(8) as pool:
            self.assertEqual(set(pool.map(lambda _: self.book(1, key="k3").json["version"],
                                          range(8))), {4})

    def test_a_failed_command_is_parked_and_blocks_nothing(self):
        answer = self.book(1, "fail")
        self.assert_problem(answer, 500, "command-failed")
        self.assertIn("the ledger is on fire", answer.json["detail"])
        self.assertEqual(self.server.get(f"/v1/parked/bank/{answer.json['parked']}").status, 200)
        self.assertEqual(self.book(1).json["version"], 2)

    def test_one_of_twenty_racing_commands_wins(self):
        self.assertEqual(race(self.server, "race"), {200: 1, 412: 19})

    def test_a_command_is_not_held_for_ever_beside_many_waiting_requests(self):
        address = ("127.0.0.1", self.server.http_port)
        for _ in range(40):
            self.enterContext(socket.create_connection(address)).sendall(
                ("GET /v1/jobs/bank/results?key=no&offset=999999&wait=60000 HTTP/1.0\r\n"
                 f"Authorization: Bearer {self.server.token}\r\n\r\n").encode())
        for i in range(5):
            self.assertEqual(send(self.server, "/accounts", {"id": f"held{i}"}).status, 200)

    def test_a_key_belongs_to_its_token_and_a_token_needs_the_scope(self):
        def token(name, *grants):
            added = leat("token", "add", name, *grants, "--data", self.server.data)
            return bearer(added.out.strip())

        app, other = token("app", "--command", "ba*"), token("other", "--command", "shop")
        self.assertEqual(self.book(1, key="shared").json["version"], 2)
        self.assertEqual(self.book(1, key="shared", headers=app).json["version"], 3)
        self.assertEqual(send(self.server, "/accounts", headers=app).json["events"][0]["data"],
                         {"by": "Token:app"})
        refused = self.book(1, headers=other)
        self.assert_problem(refused, 403, "permission")
        self.assertNotIn("bank", refused.body)
        producer = token("producer", "--produce", "*", "--read", "*")
        self.assertEqual(self.book(1, headers=producer).status, 403)
        self.assertEqual(self.server.request("POST", "/accounts", {}, token=False).status, 401)

    def test_an_entity_is_shown_with_its_state_and_events(self):
        self.book(3)
        self.book(4)
        path = f"/v1/jobs/bank/entities/account/{self.account}"
        page = self.server.get(f"{path}?limit=2").json
        self.assertEqual((page["version"], page["state"]), (3, {"balance": 7}))
        rest = self.server.get(f"{path}?after={page['events']['next']}").json
        records = page["events"]["items"] + rest["events"]["items"]
        self.assertEqual([r["value"]["version"] for r in records], [3, 2, 1])
        for missing in (f"{path}x", "/v1/jobs/bank/entities/acount/a"):
            self.assertEqual(self.server.get(missing).status, 404)
        account, = self.server.get("/v1/jobs/bank/entities").json["items"]
        self.assertEqual(account["commands"][0],
                         {"command": "open", "path": "/accounts", "create": True})

    def test_openapi_has_both_paths_and_shares_one_with_a_query(self):
        def without_duplicates(pairs):
            self.assertEqual(len(dict(pairs)), len(pairs))
            return dict(pairs)

        paths = json.loads(self.server.get("/openapi.json").body,
                           object_pairs_hook=without_duplicates)["paths"]
        self.assertEqual(paths["/accounts"].keys(), {"get", "post"})
        for path, required in (("/accounts/{id}/bookings", ["amount"]),
                               ("/v1/jobs/bank/commands/book", ["amount", "id"])):
            body = paths[path]["post"]["requestBody"]["content"]["application/json"]["schema"]
            self.assertEqual((body["required"], body["properties"]["amount"]["type"]),
                             (required, "integer"))

    def test_leat_send(self):
        def run(*args, **how):
            return leat("send", "bank", "book", *args, "--id", self.account, "--timeout", "1m",
                        "--data", self.server.data, **how)

        for _ in range(2):
            self.assertRegex(run('{"amount":2}', "--key", "cli", "--if-version", 1).out,
                             r'^Booked \{"amount":2.*\n\w+ is at version 2, position bank.events')
        self.assertIn("rejected: funds: the balance is 2", run('{"amount":-3}', code=1).err)
        refusal = run("-", "--if-version", 1, "--json", stdin='{ "amount": 1 }\n', code=1)
        self.assertEqual(json.loads(refusal.out)["status"], 412)
        run("[]", code=2)


class Faults(unittest.TestCase):
    def stall_events(self, switch):
        """Sends a command while the second sync of the log, that of its event, never returns."""
        server = self.enterContext(bank(f"before_log_fsync=sleep@2,report,{switch}"))
        self.addCleanup(server.kill)
        send(server, "/accounts?wait=0", {"id": "a"}, key="k")
        until("the job has committed", lambda: server.get("/accounts/a").status == 200)
        server.await_failpoint("before_log_fsync")
        return server, server.request("GET", "/v1/jobs/bank/results?key=k&offset=0&wait=0")

    def test_the_reply_waits_for_the_events_and_a_location_survives_a_crash(self):
        server, answer = self.stall_events("")
        self.assertEqual((answer.status, answer.json["position"]), (202, "bank.commands:0@0"))
        server.kill()
        server.env = {}
        server.start()
        result = server.request("GET", answer.headers["Location"] + "&wait=50000")
        self.assertEqual((result.status, result.json["position"]), (200, "bank.events:0@0"))

    def test_control_a_reply_without_durable_events_is_noticed(self):
        self.assertEqual(self.stall_events("command_reply_early")[1].status, 200)

    def test_control_without_the_version_check_all_win(self):
        with bank("command_no_version_check") as server:
            self.assertEqual(race(server, "a"), {200: 20})

    def test_a_batch_that_the_topic_refuses_is_split(self):
        with bank() as server, ThreadPoolExecutor(20) as pool:
            server.leat("topics", "set", "bank.commands", "max.message.bytes=300")
            ids = [f"a{i}" for i in range(60)] + ["x" * 300]
            answers = list(pool.map(lambda name: send(server, "/accounts", {"id": name}), ids))
        self.assertEqual([a.status for a in answers], [200] * 60 + [413])
        self.assertEqual([a.json["id"] for a in answers[:-1]], ids[:-1])

    def test_a_failed_append_is_a_503_with_the_key(self):
        server = self.enterContext(bank("before_log_fsync=eio"))
        self.addCleanup(server.kill)
        answer = send(server, "/accounts", key="k")
        self.assertEqual((answer.status, answer.json["code"], answer.json["key"]),
                         (503, "outcome-unknown", "k"))

    def test_overlapping_and_reserved_paths_are_refused(self):
        server = Server()
        self.addCleanup(server.close)
        for path, text in (("/v1/accounts", "server's own"), ("/:id", "server's own"),
                           ("/accounts/new/:id", "overlaps")):
            job = server.file("bad.lua", BANK.replace('true, path = "/accounts"',
                                                      f'true, path = "{path}"'))
            self.assertIn(text, (r := leat("check", job, code=1)).out + r.err)

    def test_a_job_cannot_take_the_path_of_another(self):
        server = bank()
        other = BANK.replace('"bank"', '"bank2"').split("query")[0]
        server.args.append(server.file("other.lua", other))
        with server:
            self.assertIn('of command "open" in job bank', server.job("bank2")["why"])

    @needs_optimised_build
    def test_waiting_requests_are_limited_take_no_thread_and_end_with_the_server(self):
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        server = self.enterContext(bank())
        request = ("GET /v1/jobs/bank/results?key=k&offset=9&wait=60000 HTTP/1.0\r\n"
                   f"Authorization: Bearer {server.token}\r\n\r\n").encode()
        sockets = [self.enterContext(socket.create_connection(("127.0.0.1", server.http_port)))
                   for _ in range(4097)]
        responses = select.poll()
        for s in sockets:
            s.sendall(request)
            responses.register(s, select.POLLIN)
        until("one request is refused", lambda: responses.poll(0))
        self.assertLess(len(os.listdir(f"/proc/{server.process.pid}/task")), 40)
        server.terminate()
        statuses = Counter(s.recv(12)[9:] for s in sockets)
        self.assertEqual(statuses, {b"202": 4096, b"503": 1})

    def test_a_user_needs_write_on_the_commands_and_only_an_administrator_clears_the_owner(self):
        with bank(kind=SecuredServer) as server:
            server.add_user("ann", "--write", "bank.commands")
            server.add_user("bob", "--read", "bank*")
            answer = send(server, "/accounts", headers=basic("ann"))
            self.assertEqual(answer.json["events"][0]["data"], {"by": "User:ann"})
            self.assertEqual(send(server, "/accounts", headers=basic("bob")).status, 403)
            server.leat("acl", "add", *acl("bob", "All", "topic", "bank", "prefixed"))
            with server.connect("bob") as c:
                self.assertEqual(replace_settings(c, {"leat.owner": ""}), 31)  # not on the cluster
                server.leat("acl", "add", *acl("bob", "Alter", "cluster", None))
                self.assertEqual(replace_settings(c, {"leat.owner": ""}), 0)


class Projects(unittest.TestCase):
    def test_the_template_and_the_example_pass_their_tests(self):
        server = Server()
        self.addCleanup(server.close)
        leat("init", "--template", "cqrs", cwd=server.folder)
        self.assertIn("1 passed", leat("test", cwd=server.folder).out)
        helpdesk = ROOT / "examples/helpdesk/helpdesk.lua"
        leat("test", helpdesk.with_name("helpdesk_test.lua"), "--strict")
        self.assertLessEqual(len(helpdesk.read_text().splitlines()), 50)


if __name__ == "__main__":
    main()
