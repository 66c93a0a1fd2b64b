#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a purge cleans a job's versions, database, spool and copies while the job works."""

import contextlib
import ctypes
import json
import os
import shutil
import signal
import sqlite3
import sys
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import runner
from tests.support.capture_case import CaptureCase
from tests.support.cluster import Cluster
from tests.support.erasure import command, forget, job_code, marker, places, purge, register, search
from tests.support.failover_cluster import BROKER_SETTINGS, SHORT_SESSION, FailoverCluster
from tests.support.live_query_client import Subscriber
from tests.support.postgres_sink_fixture import SinkServer
from tests.support.postgres_test_server import Postgres
from tests.support.server import Result, Server, await_stop, leat, until

LANDLOCK_CREATE_RULESET = 444
HAS_LANDLOCK = ctypes.CDLL(None).syscall(LANDLOCK_CREATE_RULESET, None, 0, 1) > 0
GOLDEN_MARK = Path(__file__).resolve().parents[2] / "golden/replication/purge-mark-1/purged"
ANN = marker("ann")
# The job computes its rows, so that only its own files have the marker.
NOTES = """job "people" { version = %d, %s }
local notes = table "notes" [[ id integer primary key desc, body text ]]
from "in" :map(function(v, ctx)
  for id = v.first, v.last do
    if v.text then ctx.db.notes:put { id = id, body = v.text:reverse():rep(id %% 7 * 40 + 1) }
    else ctx.db.notes:delete(id) end
  end
end)
view "sizes" [[ select id %% 2 as odd, count(*) as n from notes group by 1 ]]
  { materialized = true, key = "odd" }
query "sizes" { sql = "select n from sizes order by odd" }
query "ids" { sql = "select id from notes", page = "id" }
"""
# Ann's rows are deleted or replaced, and others reuse a part of their overflow pages.
CHANGES = ({"first": 1, "last": 100, "text": ANN[::-1]}, {"first": 1, "last": 90},
           {"first": 81, "last": 100, "text": "x" * 21})


def run(server: Server, *args: str, code: int | None = 0) -> Result:
    done: Result = leat(*args, "--data", server.data, code=code)
    return done


def status(server: Server, *flags: str, job: str = "people", code: int | None = None) -> Any:
    return json.loads(run(server, "purge", job, "--json", *flags, code=code).out)


def finish(server: Server, job: str = "people") -> None:
    assert status(server, "--status", "--follow", job=job)["state"] == "done"


def await_reason(server: Server, text: str, job: str = "people") -> None:
    until(lambda: f"{status(server, '--status', job=job)}\n{server.trace()}",
          lambda: text in server.request("GET", f"/v1/jobs/{job}/purge").body)


def noted(report: Any, outcome: str, kind: str) -> dict[str, Any]:
    return {note["name"]: note for note in report[outcome] if note["kind"] == kind}


def plant(server: Server, *paths: str) -> None:
    for path in paths:
        Path(server.data, path).parent.mkdir(parents=True, exist_ok=True)
        Path(server.data, path).write_text(ANN)


@contextlib.contextmanager
def reading(server: Server, path: str) -> Iterator[None]:
    uri = f"file:{server.data}/jobs/{path}?mode=ro"
    with contextlib.closing(sqlite3.connect(uri, uri=True, isolation_level=None)) as db:
        db.execute("begin")
        db.execute("select count(*) from sqlite_schema").fetchall()
        yield


def change(server: Server, *records: Any) -> list[int]:
    """Returns the view's counts of even and odd rows after the changes."""
    for record in records:
        headers = {"Leat-Min-Position": server.produce("in", record)}
        until(server.trace, lambda h=headers: server.get("/q/people/sizes", h).status == 200)
    return [row["n"] for row in server.get("/q/people/sizes").json]


class OneServer(unittest.TestCase):
    def start(self, code: str = NOTES % (1, ""), fail: str = "", settings: str = "") -> Server:
        server = Server("--topic", "in=1", env={"LEAT_FAIL": fail},
                        settings=f"return {{ {settings} }}")
        server.args.append(server.file("people.lua", code))
        return self.enterContext(server)

    def test_the_rewrite_leaves_nothing_and_changes_no_result(self) -> None:
        server = self.start(settings="landlock = true" if HAS_LANDLOCK else "")
        change(server, *CHANGES)
        live = self.enterContext(contextlib.closing(Subscriber(server, "/q/people/sizes")))
        link = server.get("/q/people/ids?limit=5").headers["Link"]
        page = "/q/people/ids" + link[link.index("?"):link.index(">")]
        rows = server.get(page).json
        note = noted(status(server, "--dry-run", code=0), "removed", "free-space")
        self.assertIn("wait while 1 MiB", note["jobs/people/1.db"]["advice"])
        self.assertIn("free pages", places(server.data, ANN))
        purge(server)
        self.assertEqual((search(server.data, ANN), server.get(page).json), ([], rows))
        self.assertEqual(change(server, {"first": 98, "last": 100}), [8, 9])
        live.reach([{"n": 8}, {"n": 9}])
        run(server, "verify")

    def test_control_without_the_rewrite_the_rows_stay(self) -> None:
        server = self.start(fail="purge_keeps_pages")
        change(server, *CHANGES)
        purge(server)
        self.assertIn("database 1.db", places(server.data, ANN))

    def test_a_stop_interrupts_the_rewrite(self) -> None:
        server = self.start(fail="purge_rewriting=drop,report")
        change(server, *CHANGES, {"first": 101, "last": 900, "text": "x" * 40})
        purge(server, "--no-wait")
        server.await_failpoint("purge_rewriting")
        self.assertEqual(change(server), [410, 410])
        server.terminate()
        self.assertTrue(search(server.data, ANN))
        server.env["LEAT_FAIL"] = "purge_rewriting=stop@20"
        server.launch()
        await_stop(server.process)
        files = [os.readlink(f) for f in Path(f"/proc/{server.process.pid}/fd").iterdir()]
        server.process.send_signal(signal.SIGKILL)
        self.assertIn(os.path.realpath(f"{server.data}/jobs/people/1.db.tmp (deleted)"), files)
        server.kill()
        server.env["LEAT_FAIL"] = ""
        server.start()
        finish(server)
        self.assertEqual((search(server.data, ANN), change(server)), ([], [410, 410]))

    def test_a_reader_delays_the_purge_and_the_rebuild_but_no_command(self) -> None:
        server = self.start(code=job_code())
        register(server, "ann")
        for version, flags in (2, []), (3, ["--hold"]):
            server.file("people.lua", job_code(version))
            run(server, "switch", "people", *flags, code=None)
        forget(server, "ann")
        versions = noted(status(server, "--dry-run"), "removed", "version")
        self.assertIn("rollback", versions["1"]["advice"])
        self.assertEqual(versions["3"]["advice"], "The rebuild starts again after the purge.")
        with reading(server, "people/2.db"):
            purge(server, "--no-wait")
            await_reason(server, "holds the write-ahead log")
            register(server, "bob")
            for verb in ["reload"], ["switch"], ["rollback"], ["retire", "--reason", "a test"]:
                done = run(server, *verb, "people", code=None)
                self.assertIn("is being purged", done.out + done.err)
            server.kill()
            server.file("people.lua", job_code(4))
            server.start()
            command(server, "bob/purchases", {"amount": 3})
            self.assertEqual([f.name for f in Path(server.data).glob("jobs/*/?.db")], ["2.db"])
        server.wait_job("people", lambda job: job["version"] == 4)
        self.assertEqual(search(server.data, ANN), [])
        self.assertEqual(server.get("/q/people/totals").json, [{"id": "bob", "spent": 3}])

    def test_no_version_replaces_the_purged_one_at_a_start(self) -> None:
        server = self.start(fail="purge_versions_deleted=kill")
        change(server, *CHANGES)
        run(server, "purge", "people", "--yes", "--no-wait", code=None)
        until("the kill", lambda: not server.is_running())
        server.file("people.lua", NOTES % (2, 'rebuild = { outputs = "publish" }') +
                    'from "more" :to "out"')
        server.args += ["--topic", "more=1", "--topic", "out=1"]
        server.env["LEAT_FAIL"] = ""
        server.start()
        finish(server)
        self.assertIn("version 2 has not started", server.trace())
        self.assertEqual(search(server.data, ANN), [])
        run(server, "reload", "people")
        server.wait_job("people", lambda job: job["version"] == 2)

    def test_the_preview_says_what_a_rebuild_cannot_read_again(self) -> None:
        server = self.start()
        change(server, *CHANGES)
        server.file("people.lua", NOTES % (2, ""))
        run(server, "switch", "people", "--hold", code=None)
        with server.connect() as c:
            c.delete_records("in", 0, 2)
        versions = noted(status(server, "--dry-run"), "removed", "version")
        self.assertIn("gone: 2 of in", versions["2"]["advice"])

    def test_shards_keep_their_directories_and_lose_those_of_another_number(self) -> None:
        server = Server("--topic", "in=2", "--shards", "people=2")
        server.args.append(server.file("people.lua", """job "people" { shards = "by key" }
            from "in" :into(table "t" "id integer primary key")"""))
        self.enterContext(server)
        plant(server, "jobs/people/1.db", "jobs/people/1of2/old.tmp", "jobs/people/2of12/1.db")
        purge(server)
        self.assertEqual(search(server.data, ANN), [])
        self.assertEqual(len(list(Path(server.data).glob("jobs/people/?of2/1.db"))), 2)

    def sweep(self, fail: str) -> set[str]:
        server = self.start(fail=fail)
        plant(server, "jobs/people/1.db.discarded")
        run(server, "backup", f"{server.folder}/backup")
        self.assertEqual(search(f"{server.folder}/backup", ANN), [])
        plant(server, "replaced/1/jobs/people/0of2/1.db", "replaced/1/jobs/other/1.db",
              "replay.tmp/copy.db", *(f"jobs/people/{name}" for name in (
                  "7.db-wal", "old.tmp", "seed.tmp-wal", "0of4/1.db", "1.db.bak", ".hidden")))
        purge(server, "--no-wait", code=None)
        await_reason(server, "`leat why` has a copy")
        Path(server.data, "replay.tmp/copy.db").unlink()
        finish(server)
        self.assertEqual(set(noted(status(server, "--status"), "not_reached", "file")),
                         {"jobs/people/1.db.bak", "jobs/people/.hidden"})
        return {hit.path for hit in search(server.data, ANN)}

    def test_leftovers_are_deleted_and_unknown_files_are_named(self) -> None:
        self.assertEqual(self.sweep(""), {"jobs/people/1.db.bak", "jobs/people/.hidden",
                                          "replaced/1/jobs/other/1.db"})

    def test_control_without_the_sweep_leftovers_stay(self) -> None:
        self.assertEqual(len(self.sweep("purge_keeps_files")), 9)


class Replicated(unittest.TestCase):
    def test_every_node_is_cleaned_after_a_takeover_or_its_return(self) -> None:
        cluster = self.enterContext(
            Cluster("--topic", "in=1", jobs={"people.lua": NOTES % (1, "")}))
        first = cluster.leader()
        change(first, *CHANGES)
        for node in cluster.nodes:
            until("the copy", lambda n=node: {"state log people"} < places(n.data, ANN))
            plant(node, "jobs/people/1.db.discarded", "replaced/1/jobs/people/1.db")
        with reading(first, "people/1.db"):
            purge(first, "--no-wait")
            await_reason(first, "holds the write-ahead log")
            first.kill()
        leader = cluster.leader()
        finish(leader)
        report = status(leader, "--status")
        self.assertEqual(set(noted(report, "not_reached", "copy")), {first.peer})
        self.assertEqual(noted(report, "not_reached", "file"), {})
        self.assertEqual([search(node.data, ANN) for node in cluster.awake()], [[], []])
        cluster.start()
        until(lambda: f"{search(first.data, ANN)}", lambda: not search(first.data, ANN))
        cluster.hand_over(first)
        self.assertEqual(change(first, {"first": 98, "last": 100}), [8, 9])

    def test_a_handover_interrupts_the_rewrite_and_the_rebuild_follows(self) -> None:
        cluster = self.enterContext(Cluster("--topic", "in=1",
                                            jobs={"people.lua": NOTES % (1, "")}))
        first, second = cluster.followers()
        first.terminate()
        first.env = {**first.env, "LEAT_FAIL": "purge_rewriting=drop@20,report"}
        cluster.start().hand_over(first)
        change(first, *CHANGES, {"first": 101, "last": 900, "text": "x" * 40})
        first.file("people.lua", NOTES % (2, ""))
        run(first, "switch", "people", "--hold", code=None)
        purge(first, "--no-wait")
        first.await_failpoint("purge_rewriting")
        cluster.hand_over(second)
        finish(second)
        second.wait_job("people", lambda job: job.get("rebuild", {}).get("state") == "held")
        run(first, "switch", "people", "--accept")
        second.wait_job("people", lambda job: job["version"] == 2)
        self.assertEqual(change(second), [410, 410])

    def test_on_kafka_the_state_topic_is_truncated_and_named(self) -> None:
        settings = ", ".join(f'["{name}"] = "{value}"' for name, value in BROKER_SETTINGS.items())
        kafka = self.enterContext(
            Server("--topic", "in=1", settings=f"return {{ broker = {{ {settings} }} }}"))
        group = self.enterContext(FailoverCluster(kafka.address, {"people.lua": NOTES % (1, "")},
                                                  session_timeout=SHORT_SESSION))
        both = [group.start("--standby") for _ in range(2)]
        for record in CHANGES:
            headers = {"Leat-Min-Position": kafka.produce("in", record)}
            until(group.traces, lambda h=headers: both[0].get("/q/people/sizes", h).status == 200)
        until("the copies", lambda: all(search(process.data, ANN) for process in both))
        other, = (process for process in both if process is not group.owner("people"))
        plant(other, "jobs/people/1.db.discarded", "jobs/people/mine")
        shutil.copy(GOLDEN_MARK, f"{other.data}/jobs/people")  # from an earlier purge
        report = purge(group.owner("people"), code=4)
        self.assertIn(group.state_topic("people"), str(noted(report, "not_reached", "state-log")))
        self.assertEqual(noted(report, "not_reached", "file")[other.peer]["items"],
                         ["jobs/people/mine"])
        self.assertEqual([hit.path for p in both for hit in search(p.data, ANN)],
                         ["jobs/people/mine"])
        with kafka.connect() as c:
            self.assertGreater(c.list_offsets(group.state_topic("people"), 0, -2)[2], 0)
        Path(other.data, "jobs/people/mine").unlink()
        other.terminate()
        other.args.remove("--standby")
        other.start()
        empty = group.start()
        owner = group.owner("people")

        def missed() -> set[str]:
            return {line["name"] for line in status(owner, "--dry-run")["not_reached"]
                    if not line["outside"]}

        until(missed, lambda: empty.peer in owner.get("/v1/status").body
              and missed() == {other.peer})
        purge(owner, code=4)
        other.terminate()
        shutil.rmtree(f"{other.data}/jobs")
        other.start()
        until(missed, lambda: not missed())
        purge(owner)


class WithPostgres(CaptureCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.pg = cls.enterClassContext(Postgres())

    def test_the_spool_loses_replaced_and_deleted_rows(self) -> None:
        self.app.sql(f"""create table t (id int primary key, name text);
            alter table t replica identity full;
            insert into t select g, repeat('{ANN}', g * 9) from generate_series(1, 40) g""")
        self.start('copy "t"')
        self.expect_copies("t")
        self.app.sql("delete from t where id > 9; update t set name = 'x'")
        self.expect_copies("t")
        self.assertIn("postgres.db", str(search(self.server.data, ANN)))
        with reading(self.server, "copy/postgres.db"):
            purge(self.server, "--no-wait", job="copy", code=None)
            await_reason(self.server, "holds the write-ahead log", "copy")
            self.app.sql("insert into t values (50, 'meanwhile')")
            self.expect_copies("t")
        finish(self.server, "copy")
        self.assertEqual(search(self.server.data, ANN), [])
        self.pg.stop()
        self.addCleanup(self.pg.start)
        report = purge(self.server, job="copy", code=4)
        self.assertEqual([(n["kind"], n["count"]) for n in report["kept"]][-1], ("spool-keys", 31))

    def test_a_mirror_and_its_backfill_continue(self) -> None:
        server = SinkServer(self.app.url, NOTES % (1, ""))
        server.verb = "serve"
        self.enterContext(server)
        change(server, *CHANGES, {"first": 101, "last": 3000, "text": ""})
        self.app.sql("create table notes (id bigint primary key, body text)")
        self.app.sql("begin; lock notes in exclusive mode")
        server.file("job0.lua", NOTES % (1, "") + 'notes:postgres "bi"')
        run(server, "reload", "people")
        purge(server, code=None)
        self.app.sql("commit")
        change(server, {"first": 98, "last": 100})
        until(server.trace, lambda: self.app.one("select count(*) from notes") == "2917")
        # VACUUM would change the rowids of such a table.
        self.assertEqual(server.rows("people", """select name from sqlite_schema t
            where type = 'table' and name not like 'sqlite%'
            and not exists (select 1 from pragma_table_info(t.name) where pk)"""), [])


if __name__ == "__main__":
    runner.main()
