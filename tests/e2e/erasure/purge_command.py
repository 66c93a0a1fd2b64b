#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat purge` and its task: a purge covers what was previewed, and continues by itself."""
import json
import signal
import sqlite3
import subprocess
import sys
import unittest
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster
from tests.support.erasure import forget, job_code, marker, places, purge, register
from tests.support.pty_command import on_terminal
from tests.support.secured_server import SecuredServer
from tests.support.server import ROOT, Server, binary, free_port, leat, main, until

ROUTE = "/v1/jobs/people/purge"
PLAIN = 'job "people" { edition = 4, %s } from "in" :to "out"'


def names(lines: Any) -> set[str]:
    return {f"{line['kind']} {line['name']}".strip() for line in lines}


class Case(unittest.TestCase):
    def start(self, *files: str, fail: str = "", args: tuple[str, ...] = ()) -> Server:
        self.server = s = Server(*args, env={"LEAT_FAIL": fail})
        self.addCleanup(s.close)
        s.args += [s.file(f"{i}.lua", code) for i, code in enumerate(files or [job_code()])]
        s.start()
        if not files:
            self.erase("ann")
        return s

    def erase(self, who: str) -> None:
        register(self.server, who)
        forget(self.server, who)

    def restart(self, fail: str = "") -> None:
        self.server.terminate()
        self.server.env["LEAT_FAIL"] = fail
        self.server.start()

    def leat(self, *args: str, code: int = 0) -> Any:
        return leat("purge", "people", *args, "--data", self.server.data, code=code)

    def follow(self) -> Any:
        return json.loads(self.leat("--status", "--follow", "--json").out)

    def spawn(self) -> Any:
        process = self.enterContext(subprocess.Popen(
            [binary(), "purge", "people", "--yes", "--data", self.server.data],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process


class Scope(Case):
    def test_nothing_changes_without_a_confirmation(self) -> None:
        s = self.start()
        self.assertIn("would cover 1 erasure", self.leat("--dry-run").out)
        self.assertIn("--yes", self.leat(code=2).err)
        self.leat("--status", "--yes", code=2)
        self.assertIn("longer than", self.leat("--yes", "--reason", "x" * 1001, code=1).err)
        self.assertEqual(self.follow()["state"], "none")
        self.assertLess({"topic people.events", "topic people.commands"},
                        places(s.data, marker("ann")))
        report = purge(s, "--reason", "request \x1b[2J")
        self.assertEqual((report["clean"], report["pending_erasures"]), (True, 0))
        self.restart()
        self.assertEqual(self.follow(), report)
        self.assertIn("request \\u001b[2J", self.leat("--status").out)
        s.terminate()
        self.assertIn("start it", self.leat("--yes", code=3).err)

    def test_a_failed_check_changes_nothing(self) -> None:
        s = self.start(job_code().replace("email text,", "email text not null,"))
        self.erase("ann")
        for option in ("--dry-run", "--yes", "--status"):
            self.assertIn("Nothing was changed", self.leat(option, code=1).err)
        self.assertIn("topic people.commands", places(s.data, marker("ann")))
        self.assertNotIn(marker("ann", 1), self.leat("--status", "--json", code=1).out + s.trace())
        s.file("0.lua", job_code(version=2))
        leat("reload", "people", "--data", s.data)
        s.wait_job("people", lambda job: job["version"] == 2)
        self.assertTrue(purge(s)["clean"])

    def test_a_terminal_shows_the_preview_and_asks(self) -> None:
        s = self.start()
        for typed, result, state in ("n", "nothing was changed", "none"), ("y", "purged 1", "done"):
            seen = on_terminal(binary(), "purge", "people", "--data", s.data, typed=f"{typed}\n")
            self.assertRegex(seen, rf"(?s)Will remove:.*Continue\? \[y/N\].*{result}")
            self.assertEqual(self.follow()["state"], state)

    def test_the_last_report_survives_a_failed_check(self) -> None:
        s = self.start(job_code().replace("email text,", "email text not null,"))
        self.assertIn("no complete report", self.leat("--last-done").out)
        first = purge(s)
        self.erase("ann")
        for _ in range(2):
            self.leat("--yes", code=1)
            self.assertEqual(json.loads(self.leat("--last-done", "--json").out)["purges"],
                             first["purges"])

    def test_a_rollback_is_not_deleted(self) -> None:
        more = 'from "in" :map(function(v) assert(%s) end)'
        s = self.start(job_code(1, 'errors = { park = "stop" }', more % "false"),
                       args=("--topic", "in=1"))
        self.erase("ann")
        s.file("0.lua", job_code(2, "", more % "true"))
        leat("switch", "people", "--accept", "--data", s.data)
        s.produce("in", {"n": 1})
        s.wait_job("people", lambda job: job["version"] == 2)
        s.settled("people")
        leat("rollback", "people", "--data", s.data, code=None)
        self.assertIn("`leat switch people`", self.leat("--yes", code=1).err)
        self.assertTrue(Path(s.data, "jobs/people/1.db").exists())
        leat("switch", "people", "--data", s.data)
        purge(s)

    def test_a_rollback_after_a_purge_deploys_the_earlier_code(self) -> None:
        code = job_code().replace("version = 1, edition = 4", "edition = 5")
        s = self.start(code)
        self.erase("ann")
        s.file("0.lua", code.replace("spent = e.data.amount }", "spent = 2 * e.data.amount }"))
        leat("reload", "people", "--data", s.data)
        s.wait_job("people", lambda job: job["version"] == 2)
        self.assertIn("can no longer use this version's database",
                      " ".join(self.leat("--yes").out.split()))
        leat("rollback", "people", "--data", s.data)
        s.wait_job("people", lambda job: job["version"] == 3)
        self.assertEqual(places(s.data, marker("ann")), set())

    def erase_after_the_preview(self, fail: str) -> tuple[int, int]:
        s = self.start(fail=fail)
        seen = json.loads(self.leat("--dry-run", "--json").out)["purges"][0]
        self.erase("bob")
        self.assertEqual(s.request("POST", ROUTE, {"key": seen["key"]}).status, 400)
        body = {"key": "k", "through": seen["through"], "commands_end": seen["commands_end"]}
        for is_first in (True, False):
            self.assertEqual(s.request("POST", ROUTE, body).json, {"started": is_first})
            report = self.follow()
        return report["erasures"], report["pending_erasures"]

    def test_a_later_erasure_stays_pending(self) -> None:
        self.assertEqual(self.erase_after_the_preview(""), (1, 1))
        self.assertLess({"topic people.events", "topic people.commands"},
                        places(self.server.data, marker("bob")))
        self.assertIn("next purge: 1 erasure", self.leat("--status").out)

    def test_a_limit_cannot_spare_the_commands_of_a_covered_erasure(self) -> None:
        s = self.start()
        self.erase("bob")
        s.request("POST", ROUTE, {"key": "k", "through": 1, "commands_end": 0})
        self.assertEqual((self.follow()["erasures"], places(s.data, marker("ann"))), (1, set()))
        self.assertIn("topic people.commands", places(s.data, marker("bob")))

    def test_control_without_the_limit_a_later_erasure_is_purged(self) -> None:
        self.assertEqual(self.erase_after_the_preview("purge_exceeds_preview"), (2, 0))

    def test_it_needs_the_feature_level(self) -> None:
        cluster = Cluster("--hold-level", "--topic", "in=1",
                          jobs={"a.lua": PLAIN.replace("edition = 4,", "") % ""})
        self.server = self.enterContext(cluster).leader()
        self.server.settled("people")
        self.assertIn("feature level 2", self.leat("--yes", code=1).err)


class Recovery(Case):
    def test_an_error_is_a_problem_and_an_interrupt_ends_only_the_command(self) -> None:
        s = self.start(fail="purge_stage_finished=eio")
        process = self.spawn()
        until("the problem", lambda: "purge-stalled" in s.get("/v1/status").body)
        process.send_signal(signal.SIGINT)
        self.assertIn("continues by itself", process.communicate()[1])
        self.assertEqual(process.returncode, 1)
        self.assertIn("stage versions: injected", self.leat("--status").out)
        self.assertEqual(s.request("POST", ROUTE, {"key": "k"}).json["code"], "purge-running")
        self.restart()
        self.assertTrue(self.follow()["clean"])
        until("no problem", lambda: "purge-stalled" not in s.get("/v1/status").body)

    def test_a_new_version_cures_code_that_stalls_the_purge(self) -> None:
        strict = job_code().replace(
            "s.contact =", 'assert(e.type ~= "Registered" or e.data.name); s.contact =')
        s = self.start(strict.replace('"email", "name"', '"email"'),
                       fail="purge_stage_finished=eio")
        self.erase("ann")
        self.leat("--yes", "--no-wait")
        until("the error", lambda: "injected" in s.get(ROUTE).body)
        s.file("0.lua", strict)
        leat("reload", "people", "--data", s.data)
        s.file("0.lua", job_code())
        self.restart()
        self.assertIn("once the job runs", self.leat("--status").out)
        s.file("0.lua", strict)
        leat("reload", "people", "--data", s.data)
        until(s.trace, lambda: "accepts the nulls" in s.get(ROUTE).body)
        self.assertIn("leat docs purge-stalled", self.leat("--status").out)
        s.file("0.lua", job_code(2))
        leat("switch", "people", "--accept", "--data", s.data)
        s.wait_job("people", lambda job: job["version"] == 2)
        self.assertEqual(purge(s)["erasures"], 1)
        self.assertEqual(places(s.data, marker("ann")), set())

    def test_a_new_version_replaces_a_stopped_job_and_its_stalled_purge(self) -> None:
        options = 'errors = { park = "stop" }'
        more = 'from "in" :map(function(v) assert(%s) end)'
        s = self.start(job_code(1, options, more % "false"), fail="purge_stage_finished=eio",
                       args=("--topic", "in=1"))
        self.erase("ann")
        self.leat("--yes", "--no-wait")
        until("the error", lambda: "injected" in s.get(ROUTE).body)
        s.produce("in", {"n": 1})
        s.wait_job("people", lambda job: job["state"] == "stopped")
        s.file("0.lua", job_code(2, options, more % "true"))
        until(s.trace, lambda: leat("switch", "people", "--accept", "--data", s.data, code=None)
              and "ends unfinished" in s.trace())
        self.restart()
        self.assertEqual(purge(s)["erasures"], 1)
        self.assertEqual(places(s.data, marker("ann")), set())

    def test_control_without_the_stored_stage_a_purge_is_lost(self) -> None:
        s = self.start(fail="purge_stage_finished=eio")
        self.leat("--yes", "--no-wait")
        until("the error", lambda: "injected" in s.get(ROUTE).body)
        self.restart("purge_stage_finished=eio,purge_never_resumes")
        self.assertEqual(s.request("POST", ROUTE, {"key": "k"}).status, 200)

    def test_the_command_follows_a_restart(self) -> None:
        s = self.start(fail="purge_stage_stored=kill@4")
        process = self.spawn()
        s.process.wait(60)
        self.restart()
        self.assertIn("purged 1 erasure", process.communicate()[0])
        self.assertEqual(process.returncode, 0)

    def test_the_command_follows_a_failover(self) -> None:
        cluster = Cluster("--topic", "in=1", jobs={"a.lua": PLAIN % ""})
        for node in cluster.nodes:
            node.env["LEAT_FAIL"] = "purge_stage_finished=stop@1,report"
        leader = self.enterContext(cluster).settle()
        leader.settled("people")
        others = cluster.followers()
        self.server = others[0]
        process = self.spawn()
        leader.await_failpoint("purge_stage_finished")
        leader.kill()

        def has_ended() -> bool:
            for node in others:
                node.resume()
            return process.poll() is not None

        cluster.until("the command ends", has_ended)
        self.assertRegex("".join(process.communicate()), r"(?s)Not reached:.*  node \d:")
        self.assertEqual(process.returncode, 4)

    def test_a_repeated_stage_gives_the_same_report(self) -> None:
        expected = purge(self.start())
        for stage in range(2, 6):
            report = purge(self.start(fail=f"purge_stage_finished=eio@{stage}"))
            self.assertTrue(report["purges"][0]["repeated"])
            for part in ("removed", "kept", "not_reached"):
                self.assertEqual(report[part], expected[part], stage)

    def test_a_stored_purge_of_other_code_starts_over(self) -> None:
        s = self.start()
        s.terminate()
        with closing(sqlite3.connect(Path(s.data, "jobs/people/1.db"))) as db, db:
            db.execute("insert into _leat_meta values ('purge', ?)",
                       [(ROOT / "tests/golden/purge-1.json").read_text()])
        s.start()
        report = self.follow()
        self.assertEqual(report["purges"][0]["reason"], "request 1")
        self.assertIn("version 7", names(report["removed"]))
        self.assertEqual(places(s.data, marker("ann")), set())


class Report(Case):
    def test_it_names_the_places_outside(self) -> None:
        more = 'from "in" :to "out"\nfrom "asks" :http("crm", { path = "/", reply = "replies" })\n'
        self.server = s = Server()
        self.addCleanup(s.close)
        jobs = {"reader": 'from "people.events" :to "a"', "next": 'from "out" :to "b"',
                "sender": 'from "c" :to "people.commands"', "unrelated": 'from "in" :to "d"'}
        sink = f'crm = {{ http = "http://127.0.0.1:{free_port()}" }}'
        s.args += [s.file("leat.lua", f"return {{ sinks = {{ {sink} }} }}"),
                   "--from-now", "--drop-removed",
                   s.file("people.lua", job_code(more=more + 'person:events() :to "former"')),
                   *(f"--topic={topic}=1" for topic in ("in", "asks", "c")),
                   *(s.file(f"{name}.lua", f'job "{name}" {{ edition = 4 }} {code}')
                     for name, code in jobs.items())]
        s.start()
        self.erase("ann")
        s.file("people.lua", job_code(more=more))
        self.restart()
        with s.connect() as c:
            until("a commit", lambda: c.offset_commit("billing", "people.events", 0, 1) == 0)
        self.assertEqual(names(purge(s)["not_reached"]), {
            "backups", "input in", "input asks", "output out", "output former", "replies replies",
            "sink crm", "job reader", "job next", "job sender", "group billing", "former",
            "replays", "other"})
        self.assertRegex(self.leat("--dry-run").out, r"job sender.*Take a backup")
        self.assertIn("input people.events: A purge of the job that owns",
                      leat("purge", "reader", "--dry-run", "--data", s.data).out)

    def test_a_kept_row_has_its_own_exit_code(self) -> None:
        self.start(job_code().replace("ctx.db.contacts:delete(e.id)", ""))
        self.erase("ann")
        self.assertRegex(self.leat("--yes", code=4).out,
                         r"(?s)data may remain.*Kept:.*table contacts")

    def test_shards_give_one_report(self) -> None:
        s = self.start(PLAIN % 'shards = "by key"',
                       args=("--topic", "in=3", "--shards", "people=3"))
        s.request("POST", f"{ROUTE}?shard=0", {"key": "k"})
        self.assertFalse(self.follow()["clean"])
        report = purge(s)
        self.assertEqual([shard["state"] for shard in report["purges"]], ["done"] * 3)
        self.assertEqual([line["kind"] for line in report["not_reached"]],
                         ["backups", "input", "output", "former", "replays", "other"])


class Permission(unittest.TestCase):
    def test_a_reader_of_the_commands_is_hidden(self) -> None:
        s = SecuredServer(tls=False)
        s.args += [s.file("a.lua", job_code()), s.file("b.lua", """
            job "vault" { edition = 4, errors = { park = "stop" } }
            from "people.commands" :map(function(v) error "no" end)""")]
        with s:
            register(s, "ann")
            file = s.file("secrets/a", s.add_token("a", "--read", "people", "--purge", "people"))
            out = leat("purge", "people", "--dry-run", "--http", s.http, "--token-file", file).out
            self.assertIn("unread_commands job (hidden)", out)
            self.assertNotIn("vault", out)

    def test_a_purge_needs_its_scope_and_is_audited(self) -> None:
        s = SecuredServer("--topic", "in=1", tls=False)
        s.args += [s.file("a.lua", PLAIN % ""),
                   s.file("b.lua", 'job "vault" { edition = 4 } from "out" :to "b"')]

        def run(name: str, *grant: str, code: int) -> Any:
            file = s.file(f"secrets/{name}", s.add_token(name, "--read", "people", *grant))
            return leat("purge", "people", "--yes", "--reason", "request 1", "--http", s.http,
                        "--token-file", file, code=code)

        def audited() -> list[str]:
            records = map(json.loads, s.leat("audit", "--json").out.splitlines())
            return sorted(r["operation"] for r in records
                          if r["reason"] == "request 1" and "officer" in r["principal"])

        with s:
            self.assertIn("scope purge", run("a", "--deploy", "*", code=1).err)
            self.assertIn("may not", run("b", "--purge", "vault", code=1).err)
            self.assertIn("job (hidden)", run("officer", "--purge", "people", code=0).out)
            until(audited, lambda: audited() == ["POST /v1/jobs/:job/purge", "Purge"])
            self.assertRegex(leat("purge", "people", "--status", "--data", s.data).out,
                             r"(?s)officer: request 1.*job vault")
            s.terminate()
            s.env["LEAT_FAIL"] = "purge_stage_stored=kill@7,audit_append=eio@1"
            s.start()
            s.request("POST", ROUTE, {"key": "k", "reason": "killed"})
            s.process.wait(60)
            s.env["LEAT_FAIL"] = ""
            s.start()
            self.assertRegex(s.leat("audit", "--json").out, "is done.*killed")


if __name__ == "__main__":
    main()
