#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests what HTTP callers see and do: filtering, sessions, streams, passwords and audit records.

Event streams, /openapi.json and "did you mean" hints are filtered too. A job that has failed to
load is listed under its file's name, so a token sees a job whose name contains / or ends in .lua
only through the pattern *.
"""

import contextlib
import json
import os
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.kafka_acl_client import Client
from tests.support.secured_server import SecuredServer, basic, bearer, password_of
from tests.support.server import Server, binary, leat, main, until
from tests.support.two_teams_server import TwoTeams, acl

# Each of these shows something of the shop and, to the administrator, something of the vault.
LISTS = """/status /v1/jobs /v1/topics /v1/topics/shop.in /v1/groups /v1/groups/shop.billing
    /v1/parked /v1/parked/causes /v1/schemas /openapi.json /v1/history?of=in,group_lag,topic_in
    /v1/topology""".split()
REGISTRY_LISTS = ["/subjects", "/schemas", "/schemas/ids/1/subjects", "/schemas/ids/1/versions"]


class Teams(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        s = cls.server = cls.enterClassContext(TwoTeams()).fill()
        s.add_user("ann", "--read", "shop*", "--write", "shop*", "--group", "shop*")
        s.add_user("op", "--read", "shop*", "--group", "shop*")
        s.leat("acl", "add", *acl("op", "Alter", "cluster", None))
        cls.token = bearer(s.add_token("shop", "--read", "shop*", "--produce", "shop*"))
        cls.members = [cls.token, basic("ann"), basic("op")]

    def refused(self, credential, verb, path, body=None, status=403):
        answer = self.server.send(credential, verb, path, body)
        self.assertEqual(answer.status, status, answer.body)
        return answer.json["detail"]

    # --- filtering ---

    def test_lists_leave_out_the_other_team(self):
        s = self.server
        for path in LISTS:
            until(f"{path} shows the vault", lambda path=path: "vault" in s.must("GET", path).body)
            for member in self.members:
                answer = s.get(path, member)
                self.assertEqual(answer.status, 200, answer.body)
                self.assertIn("shop", json.dumps(answer.json), path)
                self.assertNotIn("vault", answer.body, path)

    def test_pages_of_a_list_are_full_and_end(self):
        for path in ("/v1/jobs", "/v1/topics", "/v1/groups", "/v1/parked", "/v1/schemas"):
            page = self.server.get(f"{path}?limit=1", self.token).json
            self.assertEqual((len(page["items"]), page["next"]), (1, None), path)

    def test_the_status_stream_is_filtered_for_each_subscriber(self):
        with (
            self.server.events("/v1/events") as all_,
            self.server.events("/v1/events", self.token) as own,
        ):
            for _ in range(2):
                self.assertIn("vault", all_.until("status").data)
                status = own.until("status")
                self.assertEqual([job["job"] for job in status.json["jobs"]], ["shop"])
                self.assertEqual([p["job"] for p in status.json["problems"]], ["shop"])
                self.assertNotIn("vault", status.data)

    def test_leat_status_works_with_a_limited_token(self):
        s = self.server
        file = s.secret_file("shop.token", self.token["Authorization"].split()[1])
        login = ("--http", s.url, "--ca-file", s.ca, "--token-file", file)
        text = s.run("status", *login, code=None).out
        self.assertIn("shop", text)
        self.assertNotIn("vault", text)

    def test_a_user_gets_the_metrics_of_what_it_may_describe(self):
        s = self.server
        until("groups are sampled", lambda: 'group="vault' in s.must("GET", "/metrics").body)
        text = s.get("/metrics", basic("op")).body
        for label in ('job="shop"', 'topic="shop.in"', 'group="shop.billing"', "process_cpu"):
            self.assertIn(label, text)
        self.assertNotIn("vault", text)
        self.assertIn("vault", s.get("/metrics", bearer(s.add_token("scrape", "--metrics"))).body)

    def test_a_hidden_resource_looks_like_a_missing_one(self):
        paths = """/v1/jobs/X /v1/topics/X.in /v1/topics/X.in/records /v1/groups/X.billing
            /v1/schemas/X.in-value /v1/schemas/:.:X.in-value /v1/parked?job=X /v1/outbox?job=X
            /v1/parked/X/1 /q/X/orders /v1/history?job=X"""
        for member in (self.token, basic("ann")):
            for path in paths.split():
                hidden = self.refused(member, "GET", path.replace("X", "vault"))
                missing = self.refused(member, "GET", path.replace("X", "vaulx"))
                self.assertEqual(hidden.replace("vault", "vaulx"), missing)
            self.assertNotIn("vault", self.refused(member, "GET", "/vault/orders"))

    def test_suggestions_name_only_visible_resources(self):
        near = bearer(self.server.add_token("near", "--read", "vaulx*"))
        for path in ("/v1/jobs/vaulx", "/v1/topics/vaulx.in", "/v1/schemas/vaulx.in-value"):
            self.assertIn("vault", self.server.request("GET", path).body)
            self.assertNotIn("vault", self.refused(near, "GET", path, status=404))

    def test_a_query_that_runs_on_the_polling_thread_is_checked_too(self):
        for _ in range(40):
            self.server.must("GET", "/q/vault/orders")
            self.refused(self.token, "GET", "/q/vault/orders")

    def test_a_job_needs_read_on_every_input_and_health_checks_do_not_name_it(self):
        with SecuredServer(
            "--topic", "a=1", "--topic", "b=1", tls=False, settings="sql = true"
        ) as s:
            s.terminate()
            job = 'job "both" { version = 1 }\nfrom "a" :to "out"\nfrom "b" :to "out"'
            s.args += [s.file("both.lua", job), s.file("vault.lua", "not Lua")]
            s.start().add_user("ann", "--read", "a")
            self.assertEqual(s.get("/v1/jobs/both", basic("ann")).status, 403)
            s.leat("acl", "add", *acl("ann", "Read", "topic", "b"))
            self.assertEqual(s.get("/v1/jobs/both", basic("ann")).status, 200)
            with s.events("/v1/jobs/both/sql", basic("ann"), {"sql": "select 1"}) as stream:
                stream.until("rows")
                s.file("both.lua", job + '\nfrom "c" :to "out"')
                s.request("POST", "/v1/jobs/both/reload", {"from_now": True})
                self.assertEqual(stream.until("end").json["code"], "permission")
            self.assertIn("vault", s.request("GET", "/healthz/jobs").body)
            for headers in ({}, basic("ann")):
                answer = s.get("/healthz/jobs", headers)
                self.assertEqual(answer.status, 503)
                self.assertNotIn("vault", answer.body + s.get("/status", headers).body)

    def test_tasks_of_other_jobs_are_hidden(self):
        s, action = self.server, {"do": "retry", "job": "vault", "where": {}}
        self.refused(basic("op"), "POST", "/v1/parked/decisions", action)
        task = s.must("POST", "/v1/parked/decisions", action).json["task"]
        self.assertIn(task, s.must("GET", "/v1/tasks").body)
        self.assertNotIn(task, s.get("/v1/tasks", basic("op")).body)
        for verb in ("GET", "DELETE"):
            self.refused(basic("op"), verb, f"/v1/tasks/{task}", status=404)
        until("it has ended", lambda: s.must("GET", f"/v1/tasks/{task}").json["ended"])

    # --- permissions that depend on the body ---

    def test_routes_check_the_caller_before_they_use_the_broker(self):
        s, op, reset = self.server, basic("op"), "/v1/groups/shop.billing/offsets"
        self.assertIn("Create", self.refused(op, "POST", "/v1/topics", {"topic": "shop.new"}))
        self.assertIn(
            "Alter on", self.refused(op, "PATCH", "/v1/topics/shop.in", {"partitions": 2})
        )
        settings = {"settings": {"retention.ms": 1}}
        self.assertIn("AlterConfigs", self.refused(op, "PATCH", "/v1/topics/shop.in", settings))
        self.refused(op, "POST", reset, {"to": "oldest", "partitions": [{"topic": "vault.in"}]})
        self.refused(op, "POST", reset, {"to": "group:vault.billing"}, status=404)
        moved = s.send(op, "POST", reset, {"to": "newest"}).json["partitions"]
        self.assertEqual([p["topic"] for p in moved], ["shop.in"])
        self.assertEqual(s.get("/v1/topics/shop.in", op).json["settings"], [])
        self.assertEqual(s.must("GET", "/v1/topics/shop.in").json["partitions"], 1)

    def test_a_producer_cannot_copy_records_or_use_hidden_schemas(self):
        s, path = self.server, "/v1/topics/shop.in/records?dry_run"
        token = bearer(s.add_token("producer", "--produce", "shop.in"))
        self.refused(token, "POST", path, {"again": "0@0"})
        for subject in ("vault.in-value", "vault.in-value@1", "vault.in-value@latest"):
            self.refused(token, "POST", f"{path}&schema={subject}", {"value": 1})
        answer = s.send(token, "POST", f"{path}&schema=shop.in-value@1", {"value": 1})
        self.assertEqual(answer.status, 200, answer.body)

    def test_a_refused_body_is_not_read(self):
        head = "POST /v1/topics/vault.in/records HTTP/1.1\r\nHost: localhost\r\n"
        head += "Content-Type: application/json\r\n"
        for credential, status in [({}, 401), (self.token, 403), (basic("ann", "wrong"), 401)]:
            for length in ("Content-Length: 30000000", "Transfer-Encoding: chunked"):
                lines = "".join(f"{name}: {value}\r\n" for name, value in credential.items())
                with self.server.open_socket(self.server.http_port, source="127.0.0.3") as sock:
                    sock.sendall(f"{head}{lines}{length}\r\n\r\n".encode())
                    self.assertEqual(sock.recv(12), f"HTTP/1.1 {status}".encode())

    def test_a_stranger_may_send_only_a_short_body(self):
        self.refused({}, "POST", "/v1/session", {"code": "0" * 64}, status=401)
        self.refused({}, "POST", "/v1/session", {"code": "0" * 2000}, status=413)

    def test_a_credential_that_is_removed_during_an_upload_changes_nothing(self):
        s, body = self.server, b'{"value": 1}'
        token = s.add_token("slow", "--produce", "shop*")
        targets = [(s.http_port, "/v1/topics/shop.in/records"), (s.registry_port, "/subjects/shop")]
        sockets = [self.enterContext(s.open_socket(port)) for port, _ in targets]
        for sock, (_, path) in zip(sockets, targets, strict=True):
            head = f"POST {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\n"
            head += f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n"
            sock.sendall(f"{head}Expect: 100-continue\r\n\r\n".encode())
            self.assertIn(b"100 Continue", sock.recv(100))
        s.leat("token", "remove", "slow")
        for sock in sockets:
            sock.sendall(body)
            self.assertEqual(sock.recv(12), b"HTTP/1.1 401")

    # --- the registry ---

    def test_the_registry_lists_only_visible_subjects(self):
        s = self.server
        s.add_user("mirror", "--read", "_schemas")
        for path in REGISTRY_LISTS:
            self.assertIn("vault", s.ask_registry(basic("mirror"), "GET", path).body)
            for member in self.members:
                text = s.ask_registry(member, "GET", path).body
                self.assertIn("shop.in-value", text)
                self.assertNotIn("vault", text)

    def test_a_schema_cannot_refer_to_a_hidden_subject(self):
        s = self.server
        s.register("vault.types", {"type": "fixed", "name": "Secret", "size": 1})
        body = {"schema": '["Secret"]'}
        body["references"] = [{"name": "Secret", "subject": "vault.types", "version": 1}]
        path = "/compatibility/subjects/shop.other/versions"
        self.assertEqual(s.ask_registry(basic("admin"), "POST", path, body).status, 200)
        self.assertIn("has no version 1", s.ask_registry(self.token, "POST", path, body).body)
        self.refused(self.token, "POST", "/v1/schemas/shop.other/check", body)

    def test_the_references_of_a_readable_schema_are_readable(self):
        s = self.server

        def record(name, field_type):
            return {"type": "record", "name": name, "fields": [{"name": "f", "type": field_type}]}

        def to(name):
            return [{"name": name, "subject": f"common.{name}", "version": 1}]

        cents = {"type": "enum", "name": "Cents", "symbols": ["A"]}
        s.register("common.Cents", cents)
        s.register("common.Cents", cents | {"symbols": ["A", "B"]})
        s.register("common.Money", record("Money", "Cents"), references=to("Cents"))
        s.register("common.Card", record("Card", "Cents"), references=to("Cents"))
        bill = record("Bill", "Money")
        bill_id = s.register("shop.bills-value", bill, references=to("Money"))
        body = {"schema": json.dumps(bill), "references": to("Money")}
        for member in (self.token, basic("ann")):
            for path, status in [
                ("Money/versions/1?deleted=true", 200),
                ("Cents/versions/1/schema", 200),
                ("Cents/versions/2", 403),
                ("Money/versions/latest", 403),
                ("Money/versions", 403),
                ("Money/versions/1/referencedby", 403),
                ("Card/versions/1", 403),
                ("Missing/versions/1", 403),
            ]:
                answer = s.ask_registry(member, "GET", f"/subjects/common.{path}")
                self.assertEqual(answer.status, status, path)
            for path in ("/subjects/shop.bills-value", "/subjects/shop.bills-value/versions"):
                self.assertEqual(s.ask_registry(member, "POST", path, body).json["id"], bill_id)
            checked = s.send(member, "POST", "/v1/schemas/shop.bills-value/check", body)
            self.assertEqual(checked.status, 200, checked.body)
            self.assertNotIn("common", s.ask_registry(member, "GET", "/subjects").body)
        stranger = bearer(s.add_token("stranger", "--read", "other"))
        answer = s.ask_registry(stranger, "GET", "/subjects/common.Money/versions/1")
        self.assertEqual(answer.status, 403)

    def test_only_an_administrator_chooses_a_schema_id(self):
        s, path = self.server, "/subjects/legacy/versions"
        s.add_user("owner", "--write", "legacy")
        s.leat("acl", "add", *acl("owner", "Alter", "topic", "legacy"))
        answer = s.ask_registry(basic("owner"), "PUT", "/mode/legacy", {"mode": "IMPORT"})
        self.assertEqual(answer.status, 200, answer.body)
        body = {"schema": '"float"', "id": 2**31 - 1, "version": 1}
        for member in (basic("owner"), bearer(s.add_token("legacy", "--produce", "legacy"))):
            answer = s.ask_registry(member, "POST", path, body)
            self.assertEqual((answer.status, answer.json["error_code"]), (403, 40301))
        s.audit(verdict="denied", via="registry", principal="User:owner", resource_type="cluster")
        answer = s.ask_registry(basic("admin"), "POST", path, body | {"id": 500})
        self.assertEqual(answer.json["id"], 500)

    def test_a_hidden_job_rejects_a_schema_without_being_named(self):
        s, subject = self.enterContext(TwoTeams(tls=False)), "shop.in-value"

        def record(field):
            return {"type": "record", "name": "R", "fields": [field]}

        s.register(subject, record({"name": "n", "type": "int", "default": 0}))
        job = f"""job "vault2" {{ version = 1 }}
            from "shop.in" {{ schema = "{subject}" }} :where "n > 0" :to "out" """
        s.terminate()
        s.args[-1] = s.file("hidden.lua", job)
        token = bearer(s.start().add_token("t", "--read", "shop*", "--produce", "shop*"))
        body = {"schema": json.dumps(record({"name": "m", "type": "int", "default": 0}))}
        path = f"/subjects/{subject}/versions"
        self.assertIn("job vault2", s.ask_registry(bearer(s.token), "POST", path, body).body)
        answers = [s.ask_registry(token, "POST", path, body)]
        answers += [s.send(token, "POST", f"/v1/schemas/{subject}/check", body)]
        self.assertEqual([answer.status for answer in answers], [409, 200])
        for answer in answers:
            self.assertIn("a job that you may not read", answer.body)
            self.assertNotRegex(answer.body, "vault|hidden.lua")

    # --- sessions and streams ---

    def test_a_session_has_the_principal_of_its_code(self):
        s = self.server
        session = s.open_session(basic("ann"))
        cookie = {"Cookie": session["Cookie"]}
        shown = s.get("/v1/session", session).json
        self.assertEqual(shown, {"may_change": True, "principal": "User:ann", "session": True})
        self.assertEqual(s.get("/q/shop/orders", cookie).json[0]["id"], "shop-order")
        self.refused(cookie, "GET", "/q/vault/orders")
        write = ("POST", "/v1/topics/shop.in/records?dry_run", {"value": 1})
        self.assertEqual(s.send(session, *write).status, 200)
        self.refused(cookie | {"Origin": s.url}, *write, status=401)
        self.refused(session | bearer("wrong"), *write, status=401)

    def test_the_cookie_is_secure_and_another_login_cannot_take_its_session(self):
        s = self.server
        admin = s.open_session(bearer(s.token))
        code = s.send(self.token, "POST", "/v1/session/codes", {}).json["code"]
        answer = s.send({"Cookie": admin["Cookie"]}, "POST", "/v1/session", {"code": code})
        self.assertNotEqual(answer.json["token"], admin["Leat-Token"])
        attributes = answer.headers["Set-Cookie"].split("; ")[1:]
        self.assertEqual(attributes, ["Path=/", "HttpOnly", "SameSite=Strict", "Secure"])

    def test_credentials_are_refused_from_another_origin(self):
        s = self.server
        for credential in (self.token, basic("ann"), s.open_session(self.token)):
            for foreign in ({"Origin": "https://localhost:1"}, {"Sec-Fetch-Site": "same-site"}):
                answer = s.get("/q/shop/orders", credential | foreign)
                self.assertEqual((answer.status, answer.json["code"]), (403, "origin"))
                answer = s.ask_registry(credential | foreign, "GET", "/subjects")
                self.assertEqual(answer.status, 403)

    def test_a_client_certificate_is_refused_from_another_origin(self):
        s = self.server
        shown = s.get("/v1/session", {"Origin": s.url}, cert="admin").json
        self.assertEqual(shown["principal"], "User:CN=admin")
        self.assertEqual(s.get("/v1/session", {"Origin": "null"}, cert="admin").status, 403)

    def streams(self, credential):
        """Opens a stream of each kind, and waits for its first event."""
        requests = [("/v1/events", None), ("/q/shop/orders", None)]
        requests += [("/v1/jobs/shop/sql", {"sql": "select 1"})]
        requests += [("/v1/topics/shop.in/records?follow&from=oldest", None)]
        opened = [self.enterContext(self.server.events(p, credential, b)) for p, b in requests]
        for stream in opened:
            self.assertNotEqual(stream.next().name, "end")
        return opened

    def test_streams_end_with_their_token(self):
        streams = self.streams(bearer(self.server.add_token("brief", "--read", "shop*")))
        self.server.leat("token", "remove", "brief")
        self.assertEqual([s.until("end").json["code"] for s in streams], ["login"] * 4)

    def test_streams_and_sessions_end_with_their_permission_or_user(self):
        s = self.server
        s.add_user("temp", "--read", "shop.in")
        session = s.open_session(basic("temp"))
        status, *others = self.streams(basic("temp"))
        s.leat("acl", "add", *acl("temp", "Read", "topic", "shop.in", permission="deny"))
        self.assertEqual(
            [stream.until("end").json["code"] for stream in others], ["permission"] * 3
        )
        s.leat("user", "remove", "temp")
        self.assertEqual(status.until("end").json["code"], "login")
        for credential in (session, basic("temp")):
            self.refused(credential, "GET", "/status", status=401)

    # --- passwords, listeners and audit records ---

    def test_wrong_passwords_get_one_response_and_are_audited(self):
        s, tries = self.server, [basic("ann", "wrong"), basic("nobody"), basic("ann", "")]
        with ThreadPoolExecutor(3) as pool:
            answers = list(pool.map(lambda h: s.get("/status", h, source="127.0.0.2"), tries))
        self.assertEqual(
            {(a.status, a.json["detail"]) for a in answers},
            {(401, "the user name or the password is wrong")},
        )
        failed = {"verdict": "login_failed", "via": "http", "address": "127.0.0.2"}
        s.audit(**failed, principal="User:ann", detail="Basic")
        s.audit(**failed, principal=None)

    def test_acls_apply_to_the_address_of_each_request(self):
        s = self.server
        s.add_user("near")
        s.leat("acl", "add", *acl("near", "Read", "topic", "shop.in"), "--allow-host", "127.0.0.1")
        for credential in (basic("near"), s.open_session(basic("near"))):
            self.assertEqual(s.get("/shop/orders", credential).status, 200)
            self.assertEqual(s.get("/shop/orders", credential, source="127.0.0.4").status, 403)

    def test_the_local_listener_takes_only_the_admin_token(self):
        local = Server.__new__(Server)
        address = json.loads(Path(self.server.data, "admin.json").read_text())["http"]
        local.http_port = int(address.rpartition(":")[2])
        self.assertEqual(local.get("/status", bearer(self.server.token)).status, 200)
        for credential in ({}, self.token, basic("admin")):
            self.assertEqual(local.get("/status", credential).status, 401)
        link = self.server.leat("console", "--print").out
        self.assertTrue(link.startswith(f"{self.server.url}/console/#code="), link)

    def test_refusals_and_changes_are_audited(self):
        s = self.server
        self.refused(self.token, "GET", "/v1/topics/vault.secret/records")
        denied = s.audit(verdict="denied", principal="Token:shop", resource="vault.secret")
        self.assertEqual(denied["detail"], "GET /v1/topics/:topic/records")
        s.must("POST", "/v1/topics/shop.in/records", {"value": {"id": "worse"}})
        s.wait_job("shop", lambda job: job["parked"] == 2)
        skip = {"do": "skip", "job": "shop", "id": 2, "reason": "a test order"}
        for body in (skip | {"dry_run": True, "reason": "only counted"}, skip):
            self.assertEqual(s.send(basic("op"), "POST", "/v1/parked/decisions", body).status, 200)
        changed = s.audit(
            principal="User:op", operation="POST /v1/parked/decisions", reason=skip["reason"]
        )
        self.assertEqual((changed["resource"], changed["detail"]), ("shop", 'do="skip" id=2'))
        self.assertNotIn("only counted", s.leat("audit").out)
        s.send(basic("op"), "POST", "/v1/jobs/shop/reload", {})
        s.audit(principal="User:op", operation="POST /v1/jobs/*job/reload", resource="shop")
        s.send(
            basic("op"),
            "POST",
            "/v1/outbox/decisions",
            {"do": "drop", "job": "shop", "reason": "r"},
        )
        s.audit(principal="User:op", operation="POST /v1/outbox/decisions", reason="r")
        s.ask_registry(self.token, "POST", "/subjects/shop.in-value/versions", {"schema": '"long"'})
        s.audit(verdict="changed", via="registry", principal="Token:shop", resource="shop.in-value")


class OtherSetups(unittest.TestCase):
    def test_a_users_quota_applies_to_http(self):
        s = self.enterContext(TwoTeams(tls=False))
        for user in ("admin", "ann", "bob"):
            s.add_user(user, "--write", "shop.in")
        quota = {
            "entity": [{"entity_type": "user", "entity_name": "ann"}],
            "ops": [{"key": "producer_byte_rate", "value": 100.0}],
        }
        with Client(s.kafka_port, "admin", password_of("admin")) as admin:
            admin.succeed("AlterClientQuotas", 1, {"entries": [quota]})

        def produce(user, n):
            records = [{"value": "x" * 600_000}] * n if n > 1 else [{"value": 1}]
            return s.send(basic(user), "POST", "/v1/topics/shop.in/records", {"records": records})

        self.assertEqual(produce("ann", 2).json["records"], 2)  # two rounds, without a pause
        for n in (1, 2):  # on the I/O thread, and on a worker
            answer = produce("ann", n)
            self.assertEqual((answer.status, answer.json["code"]), (429, "quota"))
            self.assertEqual(answer.headers["Retry-After"], "300")
        self.assertEqual(produce("bob", 1).json["positions"], "shop.in:0@2")

    def test_a_job_that_failed_to_load_is_shown_only_for_the_pattern_star(self):
        s = SecuredServer(tls=False)
        s.file("vault.lua", "not Lua")
        Path(s.folder, "jobs").mkdir()
        s.file("jobs/vault.lua", "not Lua")
        s.args += ["jobs/vault.lua", "vault.lua"]
        with mock.patch.dict(os.environ, LEAT=binary()), contextlib.chdir(s.folder), s:
            some = bearer(s.add_token("some", "--read", "job*", "--read", "vault*"))
            every = bearer(s.add_token("every", "--read", "*"))
            until("it is shown", lambda: '"jobs/vault.lua"' in s.get("/status", every).body)
            for path in ("/status", "/v1/jobs", "/healthz/jobs"):
                self.assertNotIn("vault", s.get(path, some).body, path)

    def test_a_token_produces_on_a_server_without_auth(self):
        with Server("--topic", "a=1", "--topic", "b=1") as s:
            made = leat("token", "add", "app", "--produce", "a", "--data", s.data, "--json")
            token = bearer(json.loads(made.out)["token"])
            s.terminate()
            s.start()

            def status(verb, path, headers):
                return s.request(verb, path, {"value": 1}, headers, token=False).status

            self.assertEqual(status("POST", "/v1/topics/a/records", token), 200)
            self.assertEqual(status("POST", "/v1/topics/b/records", token), 403)
            self.assertEqual(status("DELETE", "/v1/topics/a", token), 403)
            self.assertEqual(status("POST", "/v1/topics/a/records", {}), 401)
            self.assertEqual(status("POST", "/v1/topics/a/records", basic("admin")), 401)
            for headers in ({}, token, bearer("wrong")):
                self.assertEqual(s.get("/v1/topics/b/records", headers).status, 200)

    def test_an_anonymous_listener_follows_the_acls(self):
        settings = """return { auth = true,
            listen = { http = { at = "127.0.0.1:%d", auth = false }, kafka = "127.0.0.1:%d" } }"""
        s = SecuredServer("--topic", "a=1", "--topic", "b=1", tls=False)
        s.file("leat.lua", settings % (s.http_port, s.kafka_port))
        s.args += ["--registry-listen", "none"]
        s.registry_port = None
        with s:
            s.leat("acl", "add", *acl("ANONYMOUS", "Read", "topic", "a"))
            self.assertEqual([t["topic"] for t in s.get("/v1/topics").json["items"]], ["a"])
            self.assertEqual(s.get("/v1/topics/b/records").status, 401)
            self.assertEqual(s.get("/v1/topics/a/records", bearer("wrong")).status, 401)
            for path in ("/v1/topics/a/records", "/v1/session/codes"):
                self.assertEqual(s.request("POST", path, {}, token=False).status, 401)

    def test_without_acls_every_user_may_do_everything_but_a_token_keeps_its_scopes(self):
        with SecuredServer(tls=False, settings="acls = false") as s:
            s.add_user("ann")
            callers = [{}, bearer(s.add_token("t", "--read", "*")), basic("ann")]
            answers = [s.request("POST", "/v1/topics", {"topic": "a"}, h, False) for h in callers]
            self.assertEqual([answer.status for answer in answers], [401, 403, 200])
            self.assertEqual(s.get("/v1/topics").status, 401)

    def test_on_an_external_cluster_tokens_come_from_a_file(self):
        cluster = self.enterContext(Server())
        s = SecuredServer(tls=False, cluster=cluster.address, auth='tokens = "secrets/tokens"')
        file = s.secret_file("tokens", "")
        first = bearer(s.add_token("first", "--read", "*", "--file", file))
        with s:
            self.assertEqual(
                [s.get("/status", h).status for h in (first, {}, basic("a"))], [200, 401, 401]
            )
            second = bearer(s.add_token("second", "--read", "*", "--file", file))
            until("the file is reloaded", lambda: s.get("/status", second).status == 200)
            Path(file).write_text(Path(file).read_text() + "not a token\n")
            until("no token is accepted", lambda: "no token is accepted" in s.trace())
            self.assertEqual(s.get("/status", first).status, 401)
            s.terminate()
            self.assertIn("line 3", s.refused())


if __name__ == "__main__":
    main()
