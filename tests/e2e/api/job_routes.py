# SPDX-License-Identifier: Apache-2.0
"""Tests the job routes: operator statistics, tracing a record with `try`, and reloads."""

import json
import os
import signal
import sqlite3
import sys
import unittest
from contextlib import closing
from itertools import permutations
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.record_diagnosis_fixture import (
    ALARMS,
    CASES,
    ON_RECORD,
    VISITS,
    order,
    planted,
    send,
    visit,
)
from tests.support.server import Server, leat, main, until


def tried(server: Server, job: str, topic: str, record: Any, **more: Any) -> Any:
    """Traces `record`, an offset or a value, through the job with POST /v1/jobs/J/try."""
    body = ({"offset": record} if isinstance(record, int)
            else {"value": json.dumps(record), "key": record["id"]})
    answer = server.request("POST", f"/v1/jobs/{job}/try", {"topic": topic, **body, **more})
    assert answer.status == 200, answer.body
    return answer.json


def select(server: Server, job: str, sql: str) -> list[Any]:
    with closing(sqlite3.connect(f"file:{server.data}/jobs/{job}/1.db?mode=ro", uri=True)) as db:
        return db.execute(sql).fetchall()


def contents(server: Server, job: str) -> dict[str, list[Any]]:
    """Returns the rows of all tables that depend only on the job's input."""
    names = select(server, job, "select name from sqlite_schema where type = 'table' and name"
                   " not in ('_leat_meta', '_leat_commits', '_leat_offsets', '_leat_relay')")
    return {name: sorted(select(server, job, f'select * from "{name}"'), key=repr)
            for name, in names}


class Diagnosis(unittest.TestCase):
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(planted())

    def code(self, *args: Any, **more: Any) -> str:
        return str(tried(self.server, *args, **more)["answer"]["code"])

    def test_each_planted_record_gets_its_reason(self) -> None:
        for code, record in CASES.items():
            with self.subTest(code):
                found = tried(self.server, *record)
                self.assertEqual((found["answer"]["code"], found["known"]),
                                 (code, code in ON_RECORD), found)

    def test_a_record_that_had_an_effect_is_not_blamed_for_its_own_writes(self) -> None:
        for record, now in [(("shop", "orders", 0), "parked"), (("visits", "visits", 1), "late"),
                            (("visits", "visits", 2), "duplicate")]:
            found = tried(self.server, *record)
            self.assertEqual((found["answer"]["code"], found["now"]["code"]), ("read", now))
        self.assertEqual(self.code("visits", "visits", 0), "expired")

    def test_a_typed_in_record_runs_against_the_real_state(self) -> None:
        for record, code in [(order("new"), "effect"), (order("o0"), "parked"),
                             (order("o2"), "behind-parked"), (order("new", at="soon"), "parked"),
                             (order("o0", type="Cancelled"), "effect"),
                             (order("O0", type="Cancelled"), "other-key"),
                             (order("new", at="2024-05-02T12:00:00Z"), "effect")]:
            self.assertEqual(self.code("shop", "orders", record), code, record)
        self.assertEqual(self.code("shop", "customers", {"id": "c1", "name": "Ida"}), "unchanged")
        self.assertEqual(self.code("bills", "heat", {"id": "x"}), "waiting")
        found = tried(self.server, "visits", "visits", visit("new", "05T12:40"), expect="home")
        row, = [r for o in found["operators"] for r in o["results"] if "table" in r]
        self.assertEqual((found["answer"]["code"], row["old"]["n"], row["value"]["n"]),
                         ("effect", 1, 2))
        self.assertEqual(self.code("visits", "visits", visit("new", "05T12:40"), expect="hom"),
                         "other-key")

    def test_trying_changes_neither_rows_nor_statistics(self) -> None:
        def picture() -> list[Any]:
            return [(contents(self.server, job), self.server.job(job)["late_why"],
                     [(o["records"], o["skipped"], o["failed"])
                      for o in self.server.get(f"/v1/jobs/{job}").json["operators"]])
                    for job in ("shop", "visits")]

        before = picture()
        for record in [("shop", "orders", order("new")), *CASES.values(),
                       ("visits", "visits", visit("new", "05T01:00", "pay"))] * 2:
            tried(self.server, *record)
        self.assertEqual(picture(), before)
        self.assertEqual(self.server.consume("paying"), [])

    def test_wrong_requests_are_refused(self) -> None:
        cases: list[tuple[dict[str, Any], int]] = [
            ({}, 400), ({"offset": 0, "value": "{}"}, 400), ({"offset": -1}, 400),
            ({"value": "{}", "headers": {"a": 1}}, 400), ({"value": "{}", "timestamp": "x"}, 400),
            ({"offset": 7}, 404), ({"offset": 2**63 - 1}, 404),
            ({"offset": 0, "partition": 1}, 404)]
        for body, status in cases:
            answer = self.server.request("POST", "/v1/jobs/shop/try", {"topic": "orders", **body})
            self.assertEqual(answer.status, status, (body, answer.body))
        self.assertEqual(self.server.get("/v1/jobs/nobody").status, 404)

    def test_operators_count_dropped_records(self) -> None:
        job = self.server.get("/v1/jobs/shop").json
        figures = {n["kind"]: [o[k] for k in ("records", "dropped", "skipped", "parked", "rows")]
                   for n, o in zip(job["nodes"], job["operators"], strict=True)}
        self.assertEqual([figures[word] for word in ("where", "join", "match", "into")],
                         [[6, 1, 0, 0, None], [5, 1, 0, 0, None], [4, 0, 1, 1, None],
                          [1, 0, 0, 0, 1]])
        _, orders, large = job["schema"]
        self.assertEqual(orders["foreign_keys"],
                         [{"from": ["customer"], "table": "customers", "to": ["id"]}])
        self.assertEqual(large["columns"],
                         [{"name": "id", "type": "text"}, {"name": "at", "type": "time"}])

    def test_lists_are_paged(self) -> None:
        def walk(path: str, member: str, after: str = "") -> list[Any]:
            page = self.server.get(f"{path}?limit=1{after}").json
            rest = walk(path, member, f"&after={page['next']}") if page["next"] else []
            return [item[member] for item in page["items"]] + rest

        self.assertEqual(walk("/v1/jobs", "job"), ["alarms", "bills", "shop", "visits"])
        self.assertEqual(sum(walk("/v1/jobs/shop/steps", "records")), 8)
        self.assertEqual(walk("/v1/jobs/visits/late", "key"), ["home"])

    def test_commands_report_the_same(self) -> None:
        def said(*args: str) -> str:
            return str(leat(*args, "--data", self.server.data).out)

        self.assertIn("filtered (with the current state): `where` in line 12 drops it.",
                      said("try", "shop", "orders:0@1"))
        self.assertIn("Next: leat dlq show shop 1", said("try", "shop", "orders:0@3"))
        self.assertIn("Next: leat dlq show shop 1", said("try", "shop", "orders/0@3"))
        self.assertIn("publishes to paying", said("try", "visits", "visits", "-H", "a=b",
                                                  json.dumps(visit("new", "05T12:40", "pay"))))
        self.assertRegex(said("job", "shop"), r"where cents > 0 +6 +1 ")
        self.assertIn("2024-06-05T10:00:00", said("job", "visits", "--late"))
        self.assertEqual(said("job", "alarms", "--source"), ALARMS)


STATEFUL = """job "%s" {}
local last = table "last" [[ page text primary key, id text, twice text as (id || id) ]]
  { history = "1d" }
local visits = from "visits" { time = "at", idle = false } :dedupe { by = "id", within = "1h" }
local pages = visits:by "page"
pages:window { size = "1h" } :aggregate { n = count() } :into "hourly"
pages:window { gap = "30m" } :aggregate { n = count() } :into "sessions"
pages:process { state = { n = 0 }, on = function(v, ctx)
  ctx.state.n = ctx.state.n + 1
  return { page = v.page, id = v.id .. ctx.state.n }
end } :into(last)
last:changes() :to "%s"
"""


class Changing(unittest.TestCase):
    def test_a_job_that_is_tried_all_the_time_computes_the_same(self) -> None:
        server = Server("--topic", "visits=1", "--auto-create")
        server.args += [server.file(f"{n}.lua", STATEFUL % (n, n)) for n in ("tried", "spared")]
        with server:
            server.settled("tried")
            for i in range(24):
                record = visit(f"v{i // 2 * 2 if i % 5 == 0 else i}",
                               f"05T{10 + i // 3 - (3 if i % 7 == 6 else 0):02}:{i % 3 * 20:02}",
                               "abc"[i * i % 3])
                tried(server, "tried", "visits", record)
                send(server, "visits", record)
                tried(server, "tried", "visits", visit("never", "09T00:00", "a"))
                for job in ("tried", "spared"):  # wait, so that both jobs commit after each record
                    server.settled(job)
            results = []
            for job in ("tried", "spared"):
                rows = {k: v for k, v in contents(server, job).items()
                        if not k.startswith(("_leat_state", "_leat_windows", "_leat_journal"))}
                counts = [o["records"] for o in server.get(f"/v1/jobs/{job}").json["operators"]]
                results.append((rows, counts, server.consume(job)))
            self.assertEqual(*results)
            # Five records emit nothing: two duplicates, and three older than the stored row.
            self.assertEqual(len(results[0][2]), 19)

    def test_reading_the_plan_does_not_disturb_a_running_function(self) -> None:
        server = Server("--topic", "in=1")
        server.args.append(server.file("j.lua", """job "j" { version = 1 }
            from "in" :map(function(v)
                local sum = 0
                for i = 1, 20000 do sum = sum + #tostring(i) end
                return { id = v.id, sum = sum }
              end) :into(table "t" "id integer primary key, sum integer")"""))
        with server:
            server.produce("in", *({"id": i} for i in range(60)))
            while server.get("/v1/jobs/j").json["status"]["lag"] > 0:
                pass
            server.settled("j")
            rows = server.leat("query", "j", "select count(*) from t where sum = 88894").out
            self.assertIn("60", rows)

    def test_a_job_that_is_far_behind_is_not_tried_after_every_step(self) -> None:
        """Sends trace requests to a job that would need many minutes to process its backlog."""
        server = Server("--topic", "heat=1")
        server.args.append(server.file("slow.lua", """job "slow" { commit = { records = 1 } }
            from "heat" :map(function() for _ = 1, 5000000 do end end) :to "out" """))
        with server:
            server.produce("heat", *[{}] * 50000)
            for spared in (True, False):
                until(f"the job is spared: {spared}", lambda spared=spared: spared == (
                    "catching up" in str(tried(server, "slow", "heat", {"id": "x"}))))

    def test_a_traced_row_has_every_stored_column_in_each_layout(self) -> None:
        columns = ["twice integer as (n * 2)", "id integer primary key", "n integer", "label text"]
        layouts = list(permutations(columns))
        tables = "".join(f"""
            local t = table "t{i}" "{', '.join(layout)}"
            source:into(t)
            source:map(function(_, ctx) ctx.db:sql "update t{i} set n = n + 1, label = 'b'" end)
            """ for i, layout in enumerate(layouts))
        server = Server("--topic", "in=1")
        server.args.append(server.file("j.lua", f'job "j" {{}} local source = from "in" {tables}'))
        with server:
            server.produce("in", {"id": 1, "n": 10, "label": "a"})
            server.settled("j")
            trace = server.request("POST", "/v1/jobs/j/try", {
                "topic": "in", "value": json.dumps({"id": 2, "n": 20, "label": "a"})}).json
        written = [[row["value"] for row in step["results"]] for step in trace["operators"][1:]]
        inserted = [{"id": 2, "n": 20, "label": "a"}]
        updated = [{"id": 1, "n": 12, "label": "b"}, {"id": 2, "n": 21, "label": "b"}]
        self.assertEqual(written, [inserted, updated] * len(layouts))

    def test_a_traced_aggregate_has_its_row_in_each_layout(self) -> None:
        columns = ["twice integer as (n * 2)", "id integer primary key", "n integer"]
        for layout in permutations(columns):
            server = Server("--topic", "in=1")
            server.args.append(server.file("j.lua", f"""
                job "j" {{}} local t = table "t" "{', '.join(layout)}"
                from "in" :by "id" :aggregate {{ n = sum "n" }} :into(t)"""))
            with self.subTest(layout), server:
                server.produce("in", {"id": 1, "n": 10})
                server.settled("j")
                for key, total in ((1, 30), (2, 20)):
                    trace = server.request("POST", "/v1/jobs/j/try", {
                        "topic": "in", "value": json.dumps({"id": key, "n": 20})}).json
                    self.assertEqual([row["value"] for row in trace["operators"][-1]["results"]],
                                     [{"id": key, "n": total}], trace)

    def test_overwritten_samples_leave_lateness_open(self) -> None:
        server = Server("--topic", "visits=1", "--auto-create")
        server.args.append(server.file("visits.lua", VISITS))
        with server:
            send(server, "visits", visit("first", "05T12:30"),
                 *[visit(f"v{i}", "05T01:00") for i in range(101)])
            server.settled("visits")
            self.assertIn("no longer known whether it was late",
                          tried(server, "visits", "visits", 1)["past"]["sentence"])

    def test_a_saved_file_is_applied_or_refused(self) -> None:
        server = Server("--topic", "heat=1")
        server.args.append(server.file("alarms.lua", ALARMS))

        def changes() -> Any:
            return server.get("/v1/jobs/alarms/changes").json

        with server:
            send(server, "heat", {"id": "oven", "degrees": 85})
            server.settled("alarms")
            self.assertFalse(changes()["changed"])
            server.file("alarms.lua", ALARMS.replace(":where", ":were"))
            self.assertEqual(changes()["mistake"]["line"], 3)
            leat("reload", "alarms", "--data", server.data, code=1)
            server.file("alarms.lua", ALARMS + 'query "broken" { sql = "select x from nowhere" }')
            self.assertEqual(changes()["mistake"]["line"], ALARMS.count("\n") + 1)
            server.file("alarms.lua", ALARMS.replace("90", "80"))
            refused = server.request("POST", "/v1/jobs/alarms/reload", {})
            self.assertEqual((refused.status, refused.json["take_up"]), (409, "from-now"))
            self.assertEqual(server.request("POST", "/v1/jobs/alarms/reload", {"from_now": True},
                                            token=False).status, 401)
            self.assertIn("degrees > 80",
                          leat("reload", "alarms", "--from-now", "--data", server.data).out)
            self.assertFalse(changes()["changed"])
            self.assertRegex(changes()["taken_up"][0]["at"], r"^20\d\d-")
            found = tried(server, "alarms", "heat", 0)
            self.assertEqual((found["answer"]["code"], found["known"]), ("effect", False))
            self.assertIn("The job has changed", found["remark"])

    def test_sighup_starts_new_files(self) -> None:
        server = Server("--topic", "heat=1", settings='return { jobs = { "jobs/*.lua" } }')
        os.mkdir(f"{server.folder}/jobs")

        def hang_up(*expected: tuple[str, str]) -> None:
            server.process.send_signal(signal.SIGHUP)
            until(server.trace, lambda: list(expected) == [
                (Path(j["job"]).name, j["state"]) for j in server.get("/v1/jobs").json["items"]
                if "being loaded" not in j["why"]])

        with server:
            server.file("jobs/a.lua", ALARMS + 'query "all" { sql = "select id from hot" }')
            server.file("jobs/b.lua", ALARMS)
            hang_up(("alarms", "running"), ("b.lua", "stopped"))
            self.assertIn("both named", server.get("/v1/jobs").json["items"][1]["why"])
            server.file("jobs/b.lua", ALARMS.replace("alarms", "second"))
            hang_up(("alarms", "running"), ("second", "running"))
            send(server, "heat", {"id": "oven", "degrees": 95})
            server.settled("alarms")
            self.assertEqual(server.get("/q/alarms/all").json, [{"id": "oven"}])

    def test_a_record_of_an_external_cluster_is_tried(self) -> None:
        with Server("--topic", "heat=1") as cluster:
            send(cluster, "heat", {"id": "oven", "degrees": 85})
            with Server(cluster.file("alarms.lua", ALARMS), "--kafka", cluster.address) as server:
                server.wait_job("alarms", lambda j: j["records_in"] == 1)
                self.assertEqual(tried(server, "alarms", "heat", 0)["answer"]["code"], "filtered")


if __name__ == "__main__":
    main()
