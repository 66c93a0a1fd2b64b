#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the HTTP routes for dead-letter records and outboxes, including bulk actions.

Even if an action is interrupted, each record must run once, in order within its key.

    LEAT_PARKED=10000 tests/e2e/api/dlq_outbox_routes.py Many.test_stopped_continued_and_killed
"""
import contextlib
import json
import shutil
import signal
import sqlite3
import subprocess
import sys
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.failing_job import JOB, KEYS, MANY, Payments, payment
from tests.support.pty_command import on_terminal
from tests.support.server import Server, binary, leat, main, until


def await_task(server: Server, task: str,
               condition: Callable[[Any], Any] = lambda t: t["ended"]) -> Any:
    with server.events(f"/v1/tasks/{task}") as events:
        while not condition(seen := events.until("progress").json):
            pass
        return seen


def ids(server: Server, query: str = "") -> list[int]:
    return [r["id"] for r in server.get(f"/v1/parked?{query}").json["items"]]


class Inspection(unittest.TestCase):
    server: Payments

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(Payments())
        cls.server.park_some()

    def test_filters_and_pages(self) -> None:
        for query, expected in (("", [1, 4, 5, 6]), ("job=pay&key=bob", [4]), ("class=decode", []),
                                ("state=sequence", [2, 3]), ("state=blocked", [2, 3]),
                                ("state=failed", [1, 4, 5, 6]), ("state=retry", [])):
            self.assertEqual(ids(self.server, query), expected, query)
        after = self.server.get("/v1/parked?limit=2").json["next"]
        rest = self.server.get(f"/v1/parked?limit=2&after={after}").json
        self.assertEqual(([r["id"] for r in rest["items"]], rest["next"]), ([5, 6], None))
        for path, status in (("?class=odd", 400), ("?state=odd", 400), ("?after=x", 400),
                             ("?job=pax", 404), ("/pay/99", 404), ("/pay/x", 400)):
            self.assertEqual(self.server.get("/v1/parked" + path).json["status"], status, path)

    def test_causes_omit_values(self) -> None:
        causes = self.server.get("/v1/parked/causes").json["items"]
        self.assertEqual([[c[x] for x in ("line", "message", "records", "keys", "behind")]
                          for c in causes],
                         [[8, "no currency …", 3, 3, 2], [7, "payment 6 is negative", 1, 1, 0]])
        self.assertEqual(json.loads(self.server.dlq("causes", "--json").out), causes)
        self.assertEqual(ids(self.server, f"cause={causes[0]['cause']}"), [1, 4, 5])
        self.assertEqual(self.server.dlq("skip", "--cause", causes[0]["cause"], "--dry-run").out,
                         "would skip 3 records of 3 keys, with 2 blocked by them\n")

    def test_a_record_has_its_value_and_blocked_records(self) -> None:
        one = self.server.get("/v1/parked/pay/1").json
        self.assertEqual(one["value"], json.dumps(payment(1, "ann")))
        self.assertEqual([(f["id"], f["waits_for"], f["type"]) for f in one["followers"]],
                         [(2, 1, "Paid"), (3, 1, "Paid")])

    def test_routes_of_a_job_wait_for_a_position(self) -> None:
        def statuses(offset: int) -> list[int]:
            header = {"Leat-Min-Position": f"payments:0@{offset}"}
            with ThreadPoolExecutor() as pool:
                return list(pool.map(lambda path: self.server.get(path, header).status, paths))

        paths = ["/v1/parked?job=pay", "/v1/jobs/pay/late", "/v1/parked", "/v1/jobs/x", "/status"]
        self.assertEqual(statuses(5), [200, 200, 400, 404, 200])
        self.assertEqual(statuses(6), [504, 504, 400, 404, 200])

    def test_mistakes_and_dry_runs_change_nothing(self) -> None:
        before = self.server.get("/v1/parked").json
        cases: list[tuple[str, dict[str, Any], int, str]] = [
            ("eat", {"id": 1}, 400, "do must be"), ("retry", {}, 400, "one of id"),
            ("retry", {"id": 1, "where": {}}, 400, "one of id"),
            ("retry", {"ids": [1, 99]}, 404, "the id 99"),
            ("retry", {"ids": ["1"]}, 400, "integers"),
            ("retry", {"id": 2}, 400, "is blocked by"), ("skip", {"id": 1}, 400, "reason"),
            ("retry", {"where": {"clas": "lua"}}, 400, "clas"),
            ("retry", {"where": {"key": "ann\0"}}, 400, "NUL"),
            ("skip", {"where": {"key": None}, "dry_run": True}, 400, "key is null"),
            ("retry", {"where": {}, "rate": 0}, 400, "rate"),
            ("edit", {"id": 4}, 400, "value"), ("edit", {"id": 4, "value": "{"}, 400, "JSON"),
            ("edit", {"id": 4, "value": json.dumps(payment(4, "cy"))}, 409, "other-event"),
            ("edit", {"where": {}, "find": "Paid", "replace": "x"}, 409, "other-event"),
            ("edit", {"where": {}, "find": "", "replace": "x"}, 400, "empty"),
            ("skip", {"where": {}, "dry_run": True}, 200, '"records":4,"keys":4,"behind":2')]
        for do, more, status, text in cases:
            answer = self.server.decide(do, **more)
            self.assertEqual((answer.status, text in answer.body), (status, True), answer.body)
        self.assertEqual(self.server.get("/v1/parked").json, before)


class OperatorActions(unittest.TestCase):
    def setUp(self) -> None:
        self.server = self.enterContext(Payments())
        self.server.park_some()

    def outcome(self, do: str, **more: Any) -> str:
        return str(self.server.decide(do, **more).json["results"][0]["outcome"])

    def test_each_response_has_the_outcome(self) -> None:
        cured, failed = self.server.decide("retry", ids=[1, 4]).json["results"]
        self.assertEqual(cured, {"id": 1, "outcome": "cured", "behind": 1, "held_by": 3})
        self.assertEqual((failed["outcome"], failed["class"]), ("failed", "lua"))
        self.assertEqual(self.outcome("retry", id=1), "gone")
        value = json.dumps(payment(4, "bob"))
        self.assertEqual(self.outcome("edit", id=4, value=value, retry=False), "edited")
        self.assertEqual(self.server.get("/v1/parked/pay/4").json["amended"], value)
        self.assertEqual(self.outcome("undo", id=4, retry=True), "failed")
        self.assertEqual(self.outcome("edit", id=4, value=value), "cured")
        for reason in ("a test", "sent twice"):
            self.assertEqual(self.outcome("skip", id=6, reason=reason), "skipped")
        self.assertEqual(self.server.get("/v1/parked/pay/6").json["reason"], "a test")
        self.assertEqual([p["n"] for p in self.server.paid()], [1, 2, 4])

    def test_only_what_was_counted_is_skipped(self) -> None:
        """Skipping record 1 lets record 3 run. Record 3 then fails, but the same bulk action must
        not skip it."""
        counted = self.server.decide("skip", where={}, dry_run=True).json["selection"]
        self.server.pay(payment(7, "later", cents=-1))
        skip = {"where": {}, "reason": "tests", "selection": counted}
        task = await_task(self.server, self.server.decide("skip", **skip).json["task"])
        self.assertEqual((task["skipped"], task["behind_ran"], task["behind_failed"]), (4, 1, 1))
        self.assertEqual(self.server.decide("skip", **skip).status, 409)
        self.assertEqual(ids(self.server), [3, 7])

    def test_a_record_is_edited_before_its_key_is_unblocked(self) -> None:
        """The low rate limit makes the bulk edit handle one record at a time."""
        lines = (json.dumps({"id": n, "value": payment(10 + n, "ann")}) for n in (1, 2, 3))
        mended = self.server.file("mended.ndjson", "\n".join(lines))
        said = json.loads(self.server.dlq("edit", mended, "--retry", "--rate", 5, "--json").out)
        self.assertEqual([p["n"] for p in self.server.paid()], [11, 12, 13])
        self.assertEqual([o["outcome"] for o in said["outcomes"]], ["cured"] * 3)

    def test_many_are_edited_and_restored(self) -> None:
        said = self.server.dlq("edit", "--all", "--find", "EURO", "--replace=").out
        self.assertIn("2 records are edited", said)
        self.assertIn("2 records have their original values", self.server.dlq("undo", "--all").out)
        self.assertIsNone(self.server.get("/v1/parked/pay/4").json["amended"])
        begun = self.server.decide("edit", where={}, find="EURO", replace="EUR")
        self.assertEqual(await_task(self.server, begun.json["task"])["cured"], 2)
        task = await_task(self.server, self.server.decide("retry", where={}).json["task"])
        self.assertEqual([(f["id"], f["outcome"]) for f in task["failures"]],
                         [(1, "cured"), (6, "failed")])
        for _ in range(20):
            last = self.server.decide("undo", where={}).json["task"]
            await_task(self.server, last)
        kept = self.server.request("GET", "/v1/tasks").json["items"]
        self.assertEqual((len(kept), kept[0]["task"]), (16, last))


class Many(unittest.TestCase):
    """Tests interrupting a bulk retry. A rate limit keeps the retry running for long enough."""

    def test_stopped_continued_and_killed(self) -> None:
        rate, part = (500, KEYS // 4) if MANY >= 10000 else (1, 1)
        server = self.enterContext(Payments())
        server.park_many()
        counted = server.decide("retry", where={}, dry_run=True).json
        self.assertEqual((counted["keys"], counted["behind"]), (KEYS, MANY - KEYS))
        begun = server.decide("retry", where={}, rate=rate)
        task = begun.json["task"]
        self.assertEqual(begun.status, 202)
        self.assertEqual(server.decide("retry", where={}, rate=rate).json, {"task": task})
        refused = server.decide("retry", where={})
        self.assertEqual((refused.status, refused.json["task"]), (409, task))
        await_task(server, task, lambda t: t["done"] >= part)
        self.assertEqual(server.request("DELETE", f"/v1/tasks/{task}").status, 200)
        stopped = await_task(server, task)
        self.assertEqual(stopped["state"], "stopped")
        untouched = server.decide("retry", where={"state": "final"}, dry_run=True).json["records"]
        self.assertEqual(untouched, KEYS - stopped["done"])

        task = server.decide("retry", where={}, rate=rate).json["task"]
        killed = await_task(server, task, lambda t: t["done"] >= part)
        server.kill()
        server.start()
        self.assertEqual(server.request("GET", f"/v1/tasks/{task}").status, 404)
        last = await_task(server, server.decide("retry", where={}, rate=500).json["task"])
        self.assertEqual((last["state"], last["cured"] + last["gone"]), ("done", last["records"]))
        self.assertGreater(last["cured"], 0)
        server.expect_many_ran_once_in_order()
        for t in (stopped, killed, last) if rate > 1 else ():
            print("{state}: {done} of {records}, +{behind_ran}; {started} {ended}".format(**t))

    def test_a_reload_and_a_clean_shutdown_finish_a_task(self) -> None:
        server = self.enterContext(Payments(command="run"))
        server.park_many()
        task = server.decide("retry", where={}, rate=1).json["task"]
        server.file("pay.lua", JOB % (MANY + 100) + "-- saved again\n")
        self.assertIn("job pay was reloaded", await_task(server, task)["why"])
        until("the job runs again", lambda: server.decide("retry", id=KEYS).status == 200)
        task = server.decide("retry", where={}, rate=1).json["task"]
        await_task(server, task, lambda t: t["done"])
        server.terminate()
        self.assertIn(f"task {task}: stopped", server.trace())
        self.assertIn("running server", server.dlq("retry", "--all", "--rate", 9, code=3).err)

    def test_the_command_stops_and_resumes(self) -> None:
        server = self.enterContext(Payments())
        server.park_many()
        command = [binary(), "dlq", "retry", "pay", "--all", "--data", server.data, "--rate"]
        with subprocess.Popen([*command, "1"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True) as slow:
            until("one is cured", lambda: ids(server, "limit=1") != [1])
            slow.send_signal(signal.SIGINT)
            self.assertIn(f"of {KEYS} records remain; run the same command", slow.communicate()[0])
        self.assertEqual(slow.returncode, 1)
        self.assertRegex(on_terminal(*command, "1000"),
                         r"(?s)█ 100%.* reprocessed, 0 failed again.*blocked by them, "
                         r"\d+ ran and 0 failed")
        server.expect_many_ran_once_in_order()

    def test_no_record_runs_that_a_later_slice_skips(self) -> None:
        server = self.enterContext(Payments(limit=2000))
        server.pay(*(payment(n, "ann") for n in range(1, 1004)))
        server.know_euros()
        self.assertIn("skipped 1002 records", server.dlq("skip", *range(1, 1003), "-r", "x").out)
        until("the last one has run", lambda: server.n_parked() == 0)
        self.assertEqual([p["n"] for p in server.paid()], [1003])

    def test_a_job_at_its_limit_tries_them_all(self) -> None:
        server = self.enterContext(Payments(limit=3))
        server.pay(*(payment(n, f"a{n}") for n in range(3)))
        server.wait_job("pay", lambda j: j["state"] == "stopped")
        task = await_task(server, server.decide("retry", where={}, rate=10).json["task"])
        self.assertEqual((task["state"], task["failed"]), ("done", 3))


class Outboxes(unittest.TestCase):
    def test_records_for_a_deleted_topic_can_be_released(self) -> None:
        def rule(do: str, **more: Any) -> Any:
            return server.request("POST", "/v1/outbox/decisions",
                                  {"do": do, "job": "pay", **more}).json

        server = self.enterContext(Payments())
        server.know_euros()
        server.strand(1, 2)
        (row,) = server.get("/v1/outbox").json["out"]
        self.assertEqual((row["topic"], row["rows"], row["why"], row["stuck"]),
                         ("paid", 2, "the topic has been deleted", True))
        self.assertEqual(row["reason"], "output-blocked")
        job = server.wait_job("pay", lambda job: job["reason"])
        self.assertEqual((job["reason"], job["reason_topic"]), ("output-blocked", "paid"))
        self.assertEqual(rule("drop", dry_run=True), {"records": 2})
        self.assertEqual(leat("outbox", "drop", "pay", "--dry-run", "-d", server.data).out,
                         "would drop 2 records\n")
        self.assertEqual(leat("outbox", "-t", "other", "-d", server.data).out,
                         "no pending records\n")
        self.assertIn("--topic is given twice",
                      leat("outbox", "-t", "paid", "-t", "other", "-d", server.data, code=2).err)
        self.assertIn("reason", rule("drop")["detail"])
        self.assertEqual(rule("accept", reason="x")["results"], [])
        self.assertEqual(rule("drop", topic="other", reason="x")["results"], [])
        self.assertEqual(rule("send", reason="by mistake")["results"],
                         [{"topic": "paid", "outcome": "done", "message": "2 records sent"}])
        self.assertEqual(rule("drop", reason="too late"), {"records": 0, "results": []})
        server.pay(payment(3, "eve"))
        self.assertEqual([p["n"] for p in server.paid()], [1, 2, 3])
        server.strand(4, 5)
        self.assertEqual(rule("drop", reason="old")["results"][0]["message"], "2 records dropped")
        server.pay(payment(6, "eve"))
        self.assertEqual([p["n"] for p in server.paid()], [6])

    def test_a_database_from_a_backup_is_reported_by_its_code(self) -> None:
        server = self.enterContext(Payments())
        jobs, backup = f"{server.data}/jobs", f"{server.folder}/backup"
        server.know_euros()
        server.terminate()
        shutil.copytree(jobs, backup)
        server.start().pay(payment(1, "eve"))
        server.paid()
        server.terminate()
        shutil.rmtree(jobs)
        shutil.copytree(backup, jobs)
        job = server.start().wait_job("pay", lambda job: job["state"] == "stopped")
        self.assertEqual((job["reason"], job["reason_topic"]), ("database-older", None))
        self.assertEqual(server.get("/v1/outbox").json["unsure"],
                         [{"job": "pay", "why": job["why"], "reason": "database-older"}])
        matched = leat("outbox", "match", "pay", "--json", "-d", server.data)
        self.assertEqual(json.loads(matched.out), {"match": ["pay"], "by": "server"})
        server.pay(payment(2, "eve"))
        self.assertEqual([p["n"] for p in server.paid()], [1, 2])
        self.assertIsNone(server.job("pay")["reason"])

    def test_rows_that_are_left_in_an_application(self) -> None:
        server = Server()
        path = f"{server.folder}/app.db"
        server.args.append(server.file("desk.lua", """
            job "desk" { version = 1, errors = { park = "stop" } }
            from.outbox { name = "app", sqlite = "%s", table = "outbox", after = "keep" }
              :map(function(e) assert(e.type == "Good") return e end) :to "letters" """ % path))
        self.enterContext(server)
        (row,) = server.get("/v1/outbox").json["in"]
        self.assertEqual((row["rows"], row["taken_at"], path in row["why"]), (None, None, True))
        listed = leat("outbox", "--in", "-d", server.data).out
        self.assertEqual(listed.splitlines()[1].split()[2:5], ["-"] * 3)
        with contextlib.closing(sqlite3.connect(path + ".new")) as db:
            db.executescript("""
                create table outbox (seq integer primary key autoincrement, id text,
                    aggregatetype text default 'a', aggregateid text default 'k', type text,
                    payload text);
                insert into outbox (id, type) values (1, 'Good'), (2, 'Bad'), (3, 'Good')""")
        Path(path + ".new").rename(path)
        server.wait_job("desk", lambda j: j["state"] == "stopped")
        (row,) = json.loads(leat("outbox", "--in", "desk", "--json", "-d", server.data).out)
        self.assertEqual((row["file"], row["rows"], row["oldest"]), (path, 2, 2))
        self.assertIsNotNone(row["taken_at"])


if __name__ == "__main__":
    main()
