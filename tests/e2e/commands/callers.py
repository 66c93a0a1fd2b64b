#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a caller's mistake stays the caller's, and that a producer's command stays owed."""

import json
import shutil
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.command_client import send
from tests.support.secured_server import bearer
from tests.support.server import ROOT, Server, leat, main, until

SITE = """job "site" { version = 1, edition = 4, errors = { limit = 3 } }
local user = entity "user" { evolve = function() end }
user:command "add" { path = "/users", create = true, params = { name = "text?", age = "integer = 5",
    team = "text = 'red'", fee = "decimal(5,2) = 0.10", paid = "bool = false" },
  decide = function(c, s, ctx) ctx:event("Added", with(c, { name = string.lower(c.name) })) end }
user:command "visit" { params = { n = "integer = 1" },
  decide = function(c, s, ctx) for _ = 1, c.n do ctx:event "Visited" end end }
local added = user:events() :where "type == 'Added'"
added :select { "id", name = "data.name", team = "data.team", age = "data.age" }
  :into(table "users" [[ id text primary key, team text, name text, age integer check (age > 0),
                         unique (team, name) ]])
added :where "data.age == 99" :select { command = "'visit'", id = "'nobody'" } :to "site.commands"
"""
FIXED = SITE.replace("lower(c.name)", "lower(c.name or ctx.key)")
# A produced command with all that a request has, except the header.
PRODUCED = {"command": "add", "id": "owed", "params": {}, "key": "k", "user": "Token:app"}


class Case(unittest.TestCase):
    def start(self, *args: str, fail: str = "", job: str = SITE) -> Server:
        self.s = Server(*args, env={"LEAT_FAIL": fail})
        self.addCleanup(self.s.close)
        self.s.args.append(self.s.file("site.lua", job))
        self.s.start()
        self.s.settled("site")
        return self.s

    def leat(self, *args: Any, code: int = 0) -> str:
        done = leat(*args, "--data", self.s.data, code=code)
        return str(done.out + done.err)

    def sql(self, statement: str, version: int = 1) -> list[Any]:
        with closing(sqlite3.connect(Path(self.s.data, f"jobs/site/{version}.db"))) as db, db:
            return [row[0] for row in db.execute(statement)]

    def fail_requests(self, n: int) -> list[int]:
        replies = [send(self.s, "/users", {"id": f"u{i}"}, key=f"k{i}") for i in range(n)]
        self.assertEqual({r.status for r in replies}, {500})
        return [r.json["parked"] for r in replies]

    def await_job(self, **fields: Any) -> Any:
        return self.s.wait_job("site", lambda job: fields.items() <= job.items())

    def switch(self, text: str) -> None:
        self.s.file("site.lua", text.replace("version = 1", "version = 2"))
        self.leat("switch", "site")


class Conflicts(Case):
    def test_control_without_the_trial_a_timer_fires(self) -> None:
        job = ROOT / "tests/jobs/entities/unique.lua"
        leat("test", job, "-k", "no timer", env={"LEAT_FAIL": "conflict_moves_time"}, code=1)

    def test_a_taken_name_is_refused_without_any_effect(self) -> None:
        s = self.start()
        send(s, "/users", {"id": "a", "name": "ann"})
        first, again = (send(s, "/users", {"id": "b", "name": "Ann"}, key="k").json for _ in "12")
        self.assertEqual(first, again)
        self.assertEqual([first[name] for name in ("status", "code", "columns", "version")],
                         [409, "not_unique", ["users.team", "users.name"], 0])
        self.assertIn("users.name", self.leat("send", "site", "add", '{"name":"ann"}', code=1))
        self.assertEqual(self.sql("select id from _leat_parked"), [])
        reply = send(s, "/users", {"id": "b", "name": "bob"}).json
        self.assertEqual((reply["version"], reply["position"]), (1, "site.events:0@1"))
        self.assertEqual(send(s, "/users", {"name": "cy", "age": 0}).json["class"], "constraint")

        parked = send(s, "/users", {"id": "ann"}, key="late").json["parked"]
        s.file("site.lua", FIXED)
        self.leat("reload", "site")
        self.leat("dlq", "retry", "site", parked)
        code = "select code from _leat_results where key = 'late'"
        until("the result", lambda: self.sql(code) == ["not_unique"])
        self.await_job(refused_commands=0, parked=1)


class Failures(Case):
    def test_only_produced_commands_are_owed_through_a_switch_and_a_rollback(self) -> None:
        s = self.start()
        self.fail_requests(4)
        self.fail_requests(4)  # the same keys replace their rows
        late = send(s, "/users?wait=0", {"id": "late"})
        if late.status == 202:
            late = s.request("GET", late.headers["Location"] + "&wait=50000")
        self.assertEqual(late.status, 500)
        self.assertEqual(send(s, "/users", {"id": "a", "name": "ann"}).status, 200)
        self.assertEqual(self.sql("select count(*) from _leat_writes"), [0])
        s.produce("site.commands", PRODUCED)
        self.await_job(parked=6, parked_requests=5)

        self.switch(FIXED)
        self.await_job(version=2, parked=6, parked_requests=5)
        everything = {"job": "site", "do": "retry", "where": {}, "dry_run": True}
        counted = s.request("POST", "/v1/parked/decisions", everything).json
        self.assertEqual((counted["records"], counted["left_out"]), (1, 5))
        self.assertIn("left out 5 failed requests", self.leat("dlq", "retry", "site", "--all"))
        self.await_job(parked=5, parked_requests=5)
        self.leat("dlq", "retry", "site", min(self.sql("select id from _leat_parked", 2)))
        self.await_job(parked=4)
        self.assertEqual(self.sql("select id from users order by id", 2), ["a", "owed", "u0"])

        self.leat("rollback", "site")
        self.await_job(version=1, parked=4, parked_requests=4)
        s.terminate()
        done = json.loads(self.leat("dlq", "retry", "site", "--all", "--json"))
        self.assertEqual((done["retried"], done["left_out"]), ([], 4))

    def test_before_edition_4_a_request_is_parked_like_any_command(self) -> None:
        """The rule is failed-requests."""
        s = self.start(job=SITE.replace("edition = 4", "edition = 3"))
        self.fail_requests(2)
        self.fail_requests(2)  # the same keys replace their rows
        self.await_job(parked=2, parked_requests=0)
        everything = {"job": "site", "do": "retry", "where": {}, "dry_run": True}
        self.assertEqual(s.request("POST", "/v1/parked/decisions", everything).json["records"], 2)
        local = self.leat("dlq", "retry", "site", "--all", "--dry-run", "--json")
        remote = leat("dlq", "retry", "site", "--all", "--dry-run", "--json", "--http", s.http,
                      env={"LEAT_TOKEN": s.token}).out
        self.assertEqual([json.loads(out)["records"] for out in (local, remote)], [2, 2])
        self.fail_requests(3)
        self.await_job(reason="parked-limit")
        s.file("site.lua", FIXED.replace("edition = 4", "edition = 3"))
        self.leat("reload", "site")
        self.leat("dlq", "retry", "site", "--all")
        self.await_job(parked=0)
        self.assertEqual(self.sql("select id from users order by id"), ["u0", "u1", "u2"])

    def test_control_owed_requests_stop_the_job(self) -> None:
        self.start(fail="failed_requests_are_owed")
        self.fail_requests(3)
        self.await_job(reason="parked-limit")

    def test_produced_commands_stop_the_job_at_the_limit(self) -> None:
        self.start().produce("site.commands", *(PRODUCED | {"key": k} for k in "abc"))
        self.await_job(reason="parked-limit")

    def rows_after_a_flood_and_a_week(self, fail: str) -> list[int]:
        s = self.start(fail=fail)
        self.fail_requests(1)
        s.produce("site.commands", PRODUCED)
        self.await_job(parked=2)
        columns = "entry, state, class, parked_at, topic, offset, value, headers, n_headers, tries"
        counts = []
        for name, change in enumerate((
            f"""with n(i) as (select 1 union all select i + 1 from n where i < 5009)
                insert into _leat_parked ({columns}) select {columns} from _leat_parked, n
                where id = 1""",
            "update _leat_parked set parked_at = parked_at - 8 * 86400000",
        )):
            s.terminate()
            self.sql(change)
            s.start()
            self.assertEqual(send(s, "/users", {"name": str(name)}).status, 200)
            counts += self.sql("select count(*) from _leat_parked")
        return counts

    def test_failed_requests_are_bounded_in_number_and_age(self) -> None:
        self.assertEqual(self.rows_after_a_flood_and_a_week(""), [5001, 1])

    def test_control_without_the_bounds(self) -> None:
        self.assertEqual(self.rows_after_a_flood_and_a_week("failed_requests_stay"), [5011, 5011])

    def test_only_an_administrator_sees_the_error(self) -> None:
        s = self.start()
        token = leat("token", "add", "app", "--command", "site", "--data", s.data).out.strip()
        plain, full = send(s, "/users", headers=bearer(token)).json, send(s, "/users").json
        self.assertEqual(plain.keys(), full.keys())
        self.assertNotRegex(plain["detail"], "site.lua|dlq")
        self.assertIn("site.lua:5", full["detail"])


class Waiting(Case):
    def test_the_repeat_of_a_blocked_request_is_not_told_that_it_failed(self) -> None:
        job = SITE.replace("limit = 3", "limit = 4")
        s = self.start(job=job)
        s.leat("topics", "create", "in")
        self.switch(job + 'from "in" :where "age < 0" :map(function(v, c) c.db.users:put(v) end)')
        s.produce("in", {"id": "a", "age": -1})
        self.await_job(parked=1)
        ann = {"id": "a", "name": "ann"}
        repeats = [send(s, "/users?wait=0", ann, key="k") for _ in range(5)]
        self.assertEqual(send(s, "/users", ann, key="other").status, 500)
        self.await_job(parked=3, parked_requests=1)
        location = repeats[-1].headers["Location"]
        self.assertEqual(s.request("GET", location + "&wait=100").status, 202)
        self.leat("dlq", "skip", "site", 1, "--reason", "x")
        self.assertEqual(s.request("GET", location + "&wait=50000").status, 200)


class Warnings(Case):
    def test_a_failed_request_that_is_accepted_after_a_restore_or_a_loss(self) -> None:
        for loss in "restore", "after an event", "without events":
            s = self.start()
            if loss != "without events":
                send(s, "/users", {"name": "ann"})
            self.leat("backup", s.folder + "/backups")
            self.fail_requests(1)
            s.terminate()
            if loss == "restore":
                self.leat("restore", s.folder + "/backups", "--job", "site")
            else:
                shutil.rmtree(Path(s.data, "jobs/site"))
                shutil.rmtree(Path(s.data, "published"), ignore_errors=True)
            s.file("site.lua", FIXED)
            s.start()
            until("the warning", lambda: "[database-recomputed]" in self.s.trace())
            self.assertEqual(send(s, "/users", {"name": "bob"}).status, 200)
            self.assertIn("u0", self.sql("select id from users"), loss)
            if loss != "without events":  # which leaves no sign of the requests that were decided
                self.assertEqual(s.trace().count("is accepted now"), 1, loss)
                self.assertIn("or a success without events", s.trace())

    def test_a_restore_announces_that_results_without_events_are_lost(self) -> None:
        s = self.start()
        self.leat("backup", s.folder + "/backups")
        send(s, "/users", {"name": "ann"})
        s.terminate()
        done = leat("restore", s.folder + "/backups", "--job", "site", "--data", s.data)
        self.assertIn("accepted without events lose their results and idempotency keys", done.out)
        s.start()
        until("the warning", lambda: "accepted without events are forgotten" in self.s.trace())

    def test_a_command_that_may_be_a_request_of_the_previous_release(self) -> None:
        s = self.start()
        self.fail_requests(1)
        s.produce("site.commands", {"command": "add"}, PRODUCED)
        self.await_job(parked=3)
        self.assertIn("at offset 2 counts as produced", s.trace())

    def test_event_time_that_a_rebuild_does_not_repeat(self) -> None:
        timers = "added :process { on = function() end, timer = function() end } :to 'out'"
        for edition in 3, 4:
            job = SITE.replace("edition = 4", f"edition = {edition}") + timers
            s = self.start(job=job)
            self.assertEqual(send(s, "/users", {"name": "a", "age": 0}).status, 500)
            self.assertEqual("has advanced event time" in s.trace(), edition == 3)
        parked = self.fail_requests(1)
        s.file("site.lua", FIXED + timers)
        self.leat("reload", "site")
        self.leat("dlq", "retry", "site", *parked)
        until("the warning", lambda: "a rebuild applies them afterwards" in s.trace())


class Refusals(Case):
    def test_refusals_without_a_caller_show_after_a_restart_and_a_switch(self) -> None:
        s = self.start()
        s.produce("site.commands", *(PRODUCED | {"params": {"name": n}} for n in "aab"))
        self.assertIn("key_reused", self.await_job(refused_commands=1)["refused_why"])
        send(s, "/users", {"name": "old", "age": 99})
        self.await_job(refused_commands=2)
        s.terminate()
        s.start()
        self.await_job(refused_commands=2)
        self.switch(SITE)
        self.await_job(version=2, refused_commands=2)
        status = " ".join(self.leat("status").split())
        self.assertRegex(status, 'refused: .*not_found: user "nobody"')
        self.assertIn('leat_job_refused_commands_total{job="site"} 2', s.get("/metrics").body)


class Interfaces(Case):
    def test_defaults_of_parameters(self) -> None:
        s = self.start()
        data = send(s, "/users", {"name": "a", "team": "b"}).json["events"][0]["data"]
        self.assertEqual(data, {"name": "a", "age": 5, "team": "b", "fee": "0.10", "paid": False})
        self.assertEqual(send(s, "/users", {"name": "b", "age": None}).status, 400)
        api = s.get("/openapi.json").json
        body = api["paths"]["/users"]["post"]["requestBody"]["content"]["application/json"]
        self.assertFalse(body["schema"].get("required"))
        shown = {k: v["default"] for k, v in body["schema"]["properties"].items() if "default" in v}
        self.assertEqual(shown, {"age": 5, "team": "red", "fee": "0.10", "paid": False})
        self.assertIn("columns", api["components"]["schemas"]["Problem"]["properties"])
        first = send(s, "/users", {"name": "d"}, key="k").json
        commands = s.get("/v1/jobs/site").json["commands"]
        optional = {p["name"]: p["optional"] for c in commands for p in c["params"]}
        self.assertTrue(optional["age"] and optional["paid"])
        s.file("site.lua", SITE.replace("integer = 5", "integer = 6"))
        self.leat("reload", "site")
        self.assertEqual(send(s, "/users", {"name": "c"}).json["events"][0]["data"]["age"], 6)
        self.assertEqual(send(s, "/users", {"name": "d"}, key="k").json, first)
        self.assertEqual(send(s, "/users", {"name": "d", "age": 7}, key="k").status, 422)
        for spec in "integer = 1.5", "integer =", "bool = yes", "time = soon", "json = 1":
            wrong = s.file("wrong.lua", SITE.replace("integer = 5", spec))
            self.assertIn("default", leat("check", wrong, code=1).err)

    def test_a_producer_is_told_of_the_owner_and_exec_has_a_token(self) -> None:
        s = self.start()
        self.assertIn("job site owns", self.leat("produce", "site.events", "--delete", "a", code=1))
        post = """curl -sf --noproxy '*' -H "Authorization: Bearer $LEAT_TOKEN" -d '{"name":"a"}'"""
        post += ' -H "Content-Type: application/json" "http://$LEAT_HTTP/users?wait=50000"'
        self.assertIn('"Added"', leat("run", s.args[-1], "--exec", post).out)

    def test_requests_and_pages_of_events_on_an_external_cluster(self) -> None:
        cluster = self.enterContext(Server(command="run", settings="return {}"))
        s = self.start("--kafka", cluster.address)
        self.fail_requests(4)
        for name in "ab":
            send(s, "/users", {"id": name, "name": name})
        for name in "a" + "b" * 11 + "a":
            send(s, "/v1/jobs/site/commands/visit", {"id": name, "n": 100})
        path, after, versions = "/v1/jobs/site/entities/user/a?limit=70", "", []
        while after is not None:
            page = s.get(path + (after and f"&after={after}")).json["events"]
            versions += [event["value"]["version"] for event in page["items"]]
            after = page["next"]
        self.assertEqual(versions, list(range(201, 0, -1)))
        self.assertEqual(s.get(path + "&after=x").status, 400)


if __name__ == "__main__":
    main()
