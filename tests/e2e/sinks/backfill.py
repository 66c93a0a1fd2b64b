#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a backfill brings a sink the current rows, and never an outdated one."""
import json
import random
import re
import shutil
import sys
import time
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import Cluster
from tests.support.postgres_sink_fixture import SinkCase, SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.runner import needs_optimised_build, size
from tests.support.secured_server import SecuredServer
from tests.support.server import Server, free_port, leat, main, until
from tests.support.webhook_receiver import Receiver, Request

SMALL = "small_backfill_pages"  # 10 rows, and a queue of less than 50
ROWS = {f"k{n}": n for n in range(120)}
TABLE = """local t = table "t" [[ k text primary key, n integer not null ]]
local records = from "in"
records:into(t)
"""
HTTP = ':http("crm", { path = "/:k" })\n'
HOOK = TABLE + "t:changes()" + HTTP


def job(body: str, version: int = 1) -> str:
    return f'job "j" {{ version = {version}, shards = "by key" }}\n{body}'


class Requests(unittest.TestCase):
    server: Any

    def setUp(self) -> None:
        self.receiver = self.enterContext(Receiver())
        self.settings = f"""return {{ sinks = {{ crm = {{ http = "{self.receiver.url}" }},
                                                 other = {{ http = "{self.receiver.url}" }} }} }}"""
        self.before = 0

    def start(self, body: str = HOOK, *args: str, fail: str = "") -> None:
        self.server = Server("--topic", "in=2", *args, settings=self.settings,
                             env={"LEAT_FAIL": SMALL + fail})
        self.addCleanup(self.server.close)
        self.server.args.append(self.server.file("j.lua", job(body)))
        self.server.start()
        self.fill()

    def fill(self) -> None:
        self.server.settled("j")
        self.send(ROWS)
        self.drain()
        self.before = len(self.receiver.accepted())

    def send(self, rows: dict[str, int]) -> None:
        position = self.server.produce("in", *({"k": k, "n": n} for k, n in rows.items()), key="k")
        self.leat("query", "j", "select 1", "--min-position", position)

    def leat(self, *args: str, code: int = 0) -> str:
        done = leat(*args, "--data", self.server.data, code=code)
        return " ".join((done.out + done.err).split())

    def backfill(self, *args: str, code: int = 0) -> str:
        return self.leat("outbox", "backfill", "j", "crm", *args, code=code)

    def sinks(self) -> list[Any]:
        return list(self.server.request("GET", "/v1/outbox").json.get("sinks", []))

    def drain(self) -> None:
        def is_idle(sinks: list[Any]) -> bool:
            return bool(sinks) and all(
                s["queued"] == 0 and s.get("backfill", {}).get("state") != "running" for s in sinks)
        self.server.settled("j")
        until(lambda: f"{self.sinks()}\n{self.server.trace()}", lambda: is_idle(self.sinks()))

    def begin_paused(self) -> None:
        self.leat("outbox", "pause", "j")
        self.backfill("--yes")
        until("the queue is long", lambda: self.sinks()[0]["queued"] >= 40)

    def finish(self) -> None:
        self.leat("outbox", "resume", "j")
        self.drain()

    def new(self) -> list[Request]:
        return self.receiver.accepted()[self.before:]

    def copy(self) -> dict[str, int]:
        """Returns what a receiver has that was empty before the backfill, and discards old ids."""
        seen, rows = {r.id for r in self.receiver.accepted()[:self.before]}, {}
        for r in self.new():
            if r.id not in seen:
                rows[r.path[1:]] = r.json["n"] if r.body and r.json else None
            seen.add(r.id)
        return {k: n for k, n in rows.items() if n is not None}

    def test_rows_pass_the_filters_and_reach_nothing_else(self) -> None:
        self.start(TABLE + 'local c = t:changelog() c:to "out" c:http "other"\n'
                   'c:where "n < 50" :select { "k", n = "n * 2" }' + HTTP)
        self.assertRegex(self.backfill(code=2), "120 rows of t to sink crm, through where.*--yes")
        self.assertEqual(json.loads(self.backfill("--dry-run", "--json"))["records"], 120)
        self.assertIn("not those of u", self.backfill("--table", "u", code=1))
        published = self.server.job("j")["records_out"]
        self.assertIn("queued: 50", self.backfill("--yes", "--wait", "--table", "t", "-r", "lost"))
        self.drain()
        self.assertEqual(self.copy(), {k: n * 2 for k, n in ROWS.items() if n < 50})
        self.assertEqual((len(self.new()), self.server.job("j")["records_out"]), (50, published))
        self.assertIn("backfill sink:crm lost",
                      self.leat("query", "j", "select what, topic, reason from _leat_rulings"))

    def test_views_and_aggregates(self) -> None:
        self.start(TABLE + 'view "v" [[ select upper(k) as k, sum(n) as n from t group by 1 ]]'
                   '{ materialized = true, key = "k" } :changes()' + HTTP +
                   'records:by "k" :aggregate { n = sum "n" } :changes()' + HTTP)
        self.backfill("--yes", "--wait")
        self.drain()
        self.assertEqual(self.copy(), ROWS | {k.upper(): n for k, n in ROWS.items()})
        self.assertEqual(len(self.new()), 240)

    def test_a_lookup_reads_the_current_row(self) -> None:
        self.start(TABLE + 'local u = table "u" "k text primary key" records:into(u) u:changes()'
                   ':join(t, { on = "k", as = "t" }) :select { "k", n = "t.n" }' + HTTP)
        self.begin_paused()
        self.send({"k99": -1})
        self.finish()
        self.assertEqual(self.copy(), ROWS | {"k99": -1})

    def test_an_aggregate_that_is_stored_in_a_table(self) -> None:
        self.start('local sums = from "in" :by "k" :aggregate { n = sum "n" }\n'
                   'sums:into "sums" sums:changes()' + HTTP)
        self.begin_paused()
        self.send({"k0": 5, "k99": 1})
        self.finish()
        self.assertEqual(self.copy(), ROWS | {"k0": 5, "k99": 100})

    def test_events_are_refused(self) -> None:
        self.start('from "in"' + HTTP)
        self.assertRegex(self.backfill("--yes", code=1), "line 2 .* events.* :into a table")

    def test_changes_and_deletions_are_not_overtaken(self) -> None:
        self.start(TABLE + 'view "v" [[ select k, n from t where n >= 0 ]]'
                   '{ materialized = true, key = "k" } :changes()' + HTTP)
        self.begin_paused()
        rows, choose = dict(ROWS), random.Random(1)
        for turn in range(4):
            changes = {k: choose.choice((-1, 1000 + turn)) for k in choose.sample(list(ROWS), 20)}
            rows |= changes
            self.send(changes)
            self.leat("outbox", "resume", "j")
        self.drain()
        self.assertEqual(self.copy(), {k: n for k, n in rows.items() if n >= 0})

    def after_a_late_start(self, fail: str) -> dict[str, int]:
        """Backfills a sink that is younger than the rows, and then changes and deletes some."""
        old = TABLE + """t:changes():http "other"
            local v = view "v" [[ select upper(k) as k, sum(n) as n from t
              where n >= 0 group by 1 ]] { materialized = true, key = "k" }\n"""
        self.start(old, fail=fail)
        self.server.kill()
        self.server.file("j.lua", job(old + "".join(
            f'{x}:changelog():where "n >= 0 and n < 3"{HTTP}' for x in "tv")))
        self.server.start()
        self.assertNotIn("warning", self.backfill("--yes", "--wait"))
        self.send({"k0": 50, "k1": -1})
        self.drain()
        return {k: n for k, n in self.copy().items() if k}  # the other sink has no path

    def test_a_row_is_retracted_later(self) -> None:
        self.assertEqual(self.after_a_late_start(""), {"k2": 2, "K2": 2})

    def test_without_state_a_row_is_not_retracted(self) -> None:
        self.assertIn("k0", self.after_a_late_start(",backfill_untracked"))

    def test_the_latest_row_of_a_shared_key_stays(self) -> None:
        shared = """:where "n < 0" :set { k = "'all'" }"""
        self.start(f'{TABLE} t:changelog(){shared} :by "k" {HTTP}'
                   f't:changes(){shared} :where "n > 0" {HTTP.replace("crm", "other")}')
        for n in 3, 5, 1, 4, 2:
            self.send({f"k{n}": -n})
        self.drain()
        self.before = len(self.receiver.accepted())
        self.assertNotIn("warning", self.backfill("--yes", "--wait"))
        for n in 2, 4, 1:
            self.drain()
            self.assertEqual(self.copy(), {"all": -n})
            self.send({f"k{n}": n})
        self.assertRegex(self.leat("outbox", "backfill", "j", "other", "--yes", "--wait"),
                         "another than the latest.*has sent nothing")

    def with_a_retried_row(self, fail: str) -> int:
        self.start(fail=fail)
        self.receiver.respond = lambda r: 500 if r.json["n"] == 0 and r.attempt == 1 else 200
        self.begin_paused()
        self.send({"k0": 7})
        if fail:
            self.receiver.respond = lambda r: 200 if r.json["n"] or "k0" in self.copy() else 500
        self.finish()
        return self.copy()["k0"]

    def test_a_change_waits_for_its_retried_row(self) -> None:
        self.assertEqual(self.with_a_retried_row(""), 7)

    def test_without_its_key_a_row_replaces_a_newer_change(self) -> None:
        self.assertEqual(self.with_a_retried_row(",backfill_unordered"), 0)

    def pass_by(self, failing: list[str], status: int) -> None:
        self.start()
        self.receiver.respond = lambda r: status if r.json["k"] in failing else 200
        self.backfill("--yes")
        until(lambda: str(self.sinks()), lambda: set(self.copy()) == set(ROWS) - set(failing))

    def test_parked_keys_do_not_stall_it(self) -> None:
        self.pass_by(sorted(ROWS)[:70], 400)

    def test_failing_keys_do_not_stall_it(self) -> None:
        self.pass_by(sorted(ROWS)[::2], 500)

    def test_an_open_breaker_does_not_stall_it(self) -> None:
        self.pass_by(sorted(ROWS)[:60], 500)

    def with_business_ids(self, fail: str) -> dict[str, int]:
        self.start(HOOK.replace("path", 'id = "$key", path'), fail=fail)
        self.assertIn("although the job sets `id`", self.backfill("--yes", "--wait"))
        self.drain()
        return self.copy()

    def test_ids_are_new(self) -> None:
        self.assertEqual(self.with_business_ids(""), ROWS)

    def test_without_new_ids_the_receiver_discards_the_rows(self) -> None:
        self.assertEqual(self.with_business_ids(",backfill_old_ids"), {})

    def test_the_queue_is_bounded_and_a_backfill_can_be_canceled(self) -> None:
        self.start()
        self.begin_paused()
        self.assertIn("is running", self.backfill("--yes", code=1))
        self.assertRegex(self.leat("outbox"), r"backfill: 4\d of 120 rows read")
        self.assertIn("canceled", self.backfill("--cancel"))
        self.finish()
        self.assertLess(len(self.new()), 50)
        self.begin_paused()
        self.assertIn("backfill canceled", self.leat("outbox", "drop", "j", "crm", "-r", "x"))
        self.finish()
        self.assertLess(len(self.new()), 50)

    def test_without_the_bound_all_rows_are_queued(self) -> None:
        self.start(fail=",backfill_unbounded")
        self.begin_paused()
        until("all rows are queued", lambda: self.sinks()[0]["queued"] == 120)

    def test_each_row_has_one_id_through_kills(self) -> None:
        self.start()
        self.begin_paused()
        self.server.kill()
        self.assertIn("of 120 rows read", self.leat("outbox"))
        for point in ("backfill_page_read", "backfill_page_committed"):
            self.leat("outbox", "pause", "j")
            self.server.env["LEAT_FAIL"] = f"{SMALL},{point}=kill@2"
            self.server.launch()  # the kill can precede the end of the start
            until("it is ready or killed", lambda: self.server.process.poll() is not None
                  or Path(self.server.folder, "ready").exists())
            leat("outbox", "resume", "j", "--data", self.server.data, code=None)
            until("the server is killed", lambda: self.server.process.poll() is not None)
        self.leat("outbox", "resume", "j")  # the kill can precede the last resume
        self.server.env["LEAT_FAIL"] = SMALL
        self.server.start()
        self.drain()
        self.assertEqual((self.copy(), len({r.id for r in self.new()})), (ROWS, 120))

    def test_it_continues_after_a_switch_and_starts_over_with_other_rows(self) -> None:
        self.start()
        for version, body, more in ((2, HOOK, 0),
                                    (3, TABLE + 't:changes():set { n = "n + 1" }' + HTTP, 1)):
            self.before = len(self.receiver.accepted())
            self.begin_paused()
            self.server.file("j.lua", job(body, version))
            self.leat("switch", "j", "--accept")
            self.finish()
            self.assertEqual(self.copy(), {k: n + more for k, n in ROWS.items()})
            self.assertEqual(len(self.new()) > 120, bool(more))

    def test_it_continues_after_a_rollback_and_a_restore(self) -> None:
        self.start()
        self.server.file("j.lua", job(HOOK, 2))
        self.leat("switch", "j", "--accept")
        self.begin_paused()
        self.leat("rollback", "j")
        self.server.file("j.lua", job(HOOK))
        self.leat("backup", backup := f"{self.server.folder}/backup")
        self.finish()
        self.assertEqual((self.copy(), len(self.new())), (ROWS, 120))
        self.server.terminate()
        shutil.rmtree(self.server.data)
        self.leat("restore", backup)
        self.server.start()
        self.finish()
        self.assertEqual([self.receiver.attempts[r.id] > 1 for r in self.new()], [True] * 120)

    def test_its_sink_cannot_be_removed(self) -> None:
        self.start(fail=",backfill_page_read=kill@1")
        leat("outbox", "backfill", "j", "crm", "--yes", "--data", self.server.data, code=None)
        until("the server is killed", lambda: self.server.process.poll() is not None)
        done = leat("plan", self.server.file("j.lua", job(TABLE)), "--data", self.server.data,
                    code=None)
        self.assertIn("its backfill has not ended", " ".join((done.out + done.err).split()))

    def test_a_replicated_job_needs_the_level_and_continues_without_its_files(self) -> None:
        kafka = self.enterContext(Server("--topic", "in=2"))
        self.server = Server("--kafka", kafka.address, "--replicate", "--hold-level",
                             "--peer-listen", f"127.0.0.1:{free_port()}", settings=self.settings,
                             env={"LEAT_FAIL": SMALL})
        self.server.args.append(self.server.file("j.lua", job(HOOK)))
        self.enterContext(self.server)
        kafka.produce("in", *({"k": k, "n": n} for k, n in ROWS.items()), key="k")
        self.before = len(self.receiver.wait(120))
        self.drain()
        self.assertIn("feature level 2", self.backfill("--yes", code=1))
        until("the level is raised",
              lambda: leat("nodes", "raise", "--data", self.server.data, code=None).code == 0)
        self.begin_paused()
        self.server.terminate()
        shutil.rmtree(Path(self.server.data, "jobs"))
        self.server.start()
        until("the job runs", self.sinks)
        self.server.settled("j")
        self.finish()
        self.assertEqual((self.copy(), len({r.id for r in self.new()})), (ROWS, 120))

    def test_it_continues_after_a_reload(self) -> None:
        self.start()
        self.begin_paused()
        self.leat("deploy", self.server.file("j.lua", job(HOOK + 'records:to "out"')))
        self.finish()
        self.assertEqual((self.copy(), len(self.new())), (ROWS, 120))

    def test_the_advice_for_a_new_sink_works_and_failed_rows_are_reported(self) -> None:
        old = TABLE + 't:changes():http "other"\n'
        self.start(old)
        file = self.server.file("j.lua", job(
            old + 't:changes():map(function(r) assert(r.n ~= 7, "seven") return r end)' + HTTP))
        self.assertIn("`leat outbox backfill j crm --table t`", self.leat("plan", file))
        self.server.kill()
        self.server.start()
        self.assertRegex(self.backfill("--table", "t", "--yes", "--wait", code=1),
                         '1 failed .*"k7".*seven')
        self.drain()
        self.assertEqual(self.copy(), {k: n for k, n in ROWS.items() if n != 7})
        self.assertIn("backfill incomplete", self.leat("outbox"))
        self.backfill("--cancel")
        self.assertEqual(self.leat("outbox"), "no pending records")

    def test_shards_from_another_machine(self) -> None:
        self.start(HOOK, "--shards", "j=2")
        token = json.loads(Path(self.server.data, "admin.json").read_text())["token"]
        done = leat("outbox", "backfill", "j", "crm", "--yes", "--wait", "--json", "--http",
                    self.server.http, "--token-file", self.server.file("token", token))
        lines = [json.loads(line) for line in done.out.splitlines()]
        self.assertEqual([x["shard"] for x in lines if x["backfill"]["state"] == "done"], [0, 1])
        self.drain()
        self.assertEqual((self.copy(), len(self.new())), (ROWS, 120))

    def test_it_is_forwarded_and_survives_a_failover(self) -> None:
        cluster = self.enterContext(Cluster("--topic", "in=2", jobs={"j.lua": job(HOOK)},
                                            settings=self.settings, env={"LEAT_FAIL": SMALL}))
        self.server = cluster.leader()
        self.fill()
        self.server = cluster.followers()[0]
        self.begin_paused()
        cluster.leader().kill()
        self.server = cluster.leader()
        self.server.settled("j")
        self.finish()
        self.assertEqual((self.copy(), len({r.id for r in self.new()})), (ROWS, 120))


class Audit(unittest.TestCase):
    def test_the_action_is_audited(self) -> None:
        url = self.enterContext(Receiver()).url
        server = SecuredServer("--topic", "in=1", tls=False,
                               settings=f'sinks = {{ crm = {{ http = "{url}" }} }}')
        server.args.append(server.file("j.lua", job(HOOK)))
        self.enterContext(server).leat("outbox", "backfill", "j", "crm", "--yes", "-r", "lost")
        until(lambda: server.leat("audit").out,
              lambda: re.search('do="backfill".*reason: lost', server.leat("audit").out))


class Appends(SinkCase):
    APPEND = 't:changes():postgres("bi", { table = "log", columns = "k text, n integer" })'

    def start(self, body: str, fail: str = SMALL) -> None:
        self.pg = self.enterContext(Postgres())
        self.db = self.pg.admin
        self.server = self.enterContext(SinkServer(self.db.url, job(body), fail=fail))

    def switch(self, body: str, version: int) -> str:
        self.server.file("job0.lua", job(body, version))
        return " ".join(self.server.run("switch", "j", "--accept").out.split())

    def test_a_new_append_gets_each_row_once_or_stops_visibly(self) -> None:
        self.start(TABLE)
        self.server.send("in", *({"k": k, "n": n} for k, n in ROWS.items()))
        self.server.settled("j")
        self.assertIn("`leat outbox backfill j bi --table t`", self.switch(TABLE + self.APPEND, 2))
        self.server.run("outbox", "backfill", "j", "bi", "--yes", "--wait")
        self.expect("select count(*), count(distinct k) from log", (120, 120))
        self.server.run("outbox", "pause", "j")
        self.assertIn("appended again", self.server.run("outbox", "backfill", "j", "bi", "-y").err)
        until("a page is queued", lambda: self.server.sink("j")["backfill"]["rows"] > 0)
        self.switch(TABLE + self.APPEND.replace("()", '():set { n = "-n" }'), 3)
        self.server.run("outbox", "resume", "j")
        self.server.waits("j", "would append rows twice", state="running")

    def test_parked_rows_do_not_stall_it(self) -> None:
        self.start(TABLE + self.APPEND)
        self.server.send("in", *({"k": k, "n": n} for k, n in ROWS.items()))
        self.expect("select count(*) from log", 120)
        self.db.sql("alter table log add check (n % 2 = 0) not valid")
        self.server.run("outbox", "backfill", "j", "bi", "--yes")
        self.expect("select count(*) from log", 180)

    @needs_optimised_build
    def test_many_rows_need_little_memory(self) -> None:
        rows = size(10000, 1000000)
        self.start(TABLE, fail="")
        for first in range(0, rows, 10000):
            self.server.send("in", *({"k": f"k{n}", "n": n} for n in range(first, first + 10000)))
        self.server.settled("j")
        self.server.kill()
        self.server.file("job0.lua", job(TABLE + self.APPEND))
        self.server.start()
        started, longest = time.monotonic(), 0
        self.server.run("outbox", "backfill", "j", "bi", "--yes")
        while (sink := self.server.sink("j"))["backfill"]["state"] == "running":
            longest = max(longest, sink["queued"])
            time.sleep(0.1)
        self.expect("select count(*), count(distinct n) from log", (rows, rows))
        status = Path(f"/proc/{self.server.process.pid}/status").read_text()
        peak = int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) // 1024
        print(f"{time.monotonic() - started:.0f} s, {peak} MiB, at most {longest} queued")
        self.assertLess(longest, 5000)
        self.assertLess(peak, 128)


if __name__ == "__main__":
    main()
