#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A result that lacks deleted records says so in `leat plan`, the log, status and `leat why`."""
import json
import shutil
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

TOTALS = """job "%s" {}
from "sales" { %s } :by "shop" :aggregate { total = sum "n" } :into "totals"
from "shops" :into(table "shops" "id integer primary key")
"""
GROWS = """job "grows" {}
from "shops" :into(table "shops" "id integer primary key")
"""
NEW_SOURCE = 'from "sales" :into(table "sales" "shop text primary key, n integer")\n'
STATELESS = 'job "copies" {} from "sales" :select { "n" } :to "out"'
BEGAN = "the first 4 records of topic sales had been deleted, so they are missing from table "


class IncompleteInput(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(Server("-t", "sales=1", "-t", "shops=1", "-t", "out=1"))

    def run_jobs(self, **jobs):
        self.server.terminate()
        self.server.args[6:] = [self.server.file(f"{n}.lua", code) for n, code in jobs.items()]
        self.server.start()

    def sell_and_delete(self):
        self.server.produce("sales", *[{"shop": "a", "n": 1}] * 6)
        with self.server.connect() as c:
            c.delete_records("sales", 0, 4)

    def plan(self, code, *args, status=0):
        return leat("plan", self.server.file("planned.lua", code), "--data", self.server.data,
                    *args, code=status).out

    def note(self, job):
        return self.server.wait_job(job, lambda status: "incomplete" in status)["incomplete"]

    def test_a_rebuild_from_latest_claims_no_deletion(self):
        code = TOTALS % ("j", 'from = "latest"')
        self.sell_and_delete()
        self.run_jobs(j=code)
        self.server.settled("j")
        self.server.produce("sales", {"shop": "a", "n": 1})
        self.server.wait_job("j", lambda job: job["records_in"] == 1)
        code = code.replace("{}", "{ version = 2 }", 1)
        plan = " ".join(self.plan(code, status=2).split())
        self.assertIn('begins at the end of sales (from = "latest")', plan)
        self.assertIn("reads shops from the start", plan)
        self.server.file("j.lua", code)
        held = leat("switch", "j", "--data", self.server.data, code=4)
        for text in held.out + held.err, self.server.leat("status", code=None).out:
            self.assertIn('from = "latest" starts a new version at the end of sales',
                          " ".join(text.split()))
            self.assertNotIn("deleted", plan + text)
        self.server.file("j.lua", code.replace("= 2", "= 2, rebuild = { carry = true }"))
        leat("switch", "j", "--data", self.server.data)
        totals = self.server.leat("query", "j", "select total from totals", "--csv")
        self.assertEqual(totals.out.split(), ["total", "1"])

    def test_a_version_with_carry(self):
        def switch(version, *tables):
            self.server.file("j.lua", job(version, *tables))
            leat("switch", "j", "--accept", "--data", self.server.data)
            self.server.wait_job("j", lambda j: j["version"] == version)

        def job(version, *tables):
            return (f'job "j" {{ version = {version}, rebuild = {{ carry = true }} }}\n'
                    'local sales = from "sales"\n' + "".join(
                        f'sales :into(table "{t}" "shop text primary key")\n' for t in tables))

        def expect(*tables):
            self.server.wait_job("j", lambda j: j.get("incomplete", {}).get("tables") == [*tables])

        self.run_jobs(j=job(1, "whole"))
        self.server.produce("sales", *[{"shop": "a"}] * 6)
        self.server.settled("j")
        with self.server.connect() as c:
            c.delete_records("sales", 0, 4)
        switch(2, "whole", "added")
        self.assertEqual(self.note("j"), {"why": BEGAN + "added", "tables": ["added"]})
        switch(3, "whole", "added", "third")
        expect("added", "third")
        self.run_jobs(j=job(1, "late").replace('"j"', '"k"'))
        self.note("k")
        self.server.file("j.lua", job(2, "late").replace('"j"', '"k"'))
        leat("switch", "k", "--accept", "--data", self.server.data)
        self.run_jobs(j=job(2, "late").replace('"j"', '"k"'))
        self.assertEqual(self.note("k")["tables"], ["late"])

    def test_a_new_job(self):
        jobs = {"fresh": TOTALS % ("fresh", ""), "latest": TOTALS % ("latest", 'from = "latest"'),
                "copies": STATELESS}
        expected = {"why": BEGAN + "totals", "tables": ["totals"]}
        self.assertNotIn("Incomplete", self.plan(jobs["fresh"]))
        self.sell_and_delete()
        self.assertIn(f"Incomplete input: {BEGAN}totals.", self.plan(jobs["fresh"]))
        self.assertEqual(json.loads(self.plan(jobs["fresh"], "--json"))["incomplete"], expected)
        for starts in (1, 2):
            self.run_jobs(**jobs)
            self.assertEqual(self.note("fresh"), expected)
            self.assertLessEqual(self.server.trace().count("incomplete input: " + BEGAN), starts)
        self.assertIn("incomplete input: " + BEGAN, self.server.trace())
        self.assertIn(BEGAN, " ".join(self.server.leat("status").out.split()))
        self.assertIn(BEGAN, self.plan(jobs["fresh"]))
        self.assertEqual(self.server.get("/healthz/jobs").status, 200)
        why = leat("why", "fresh", "totals", "a", "--data", self.server.data)
        self.assertIn(BEGAN, " ".join(why.out.split()))
        for name in ("latest", "copies"):
            self.assertNotIn("incomplete", self.server.job(name))
            self.assertNotIn("Incomplete", self.plan(jobs[name]))

    def test_a_job_on_an_external_cluster(self):
        self.sell_and_delete()
        with Server("--kafka", self.server.address) as other:
            job = other.file("fresh.lua", TOTALS % ("fresh", ""))
            plan = leat("plan", job, "--kafka", self.server.address, "--data", other.data)
            self.assertIn(BEGAN + "totals", plan.out)
            other.terminate()
            other.args.append(job)
            other.start()
            status = other.wait_job("fresh", lambda status: "incomplete" in status)
            self.assertEqual(status["incomplete"]["why"], BEGAN + "totals")

    def test_each_shard_counts_its_partitions_of_an_external_cluster(self):
        self.server.leat("topics", "create", "wide", "--partitions", "2")
        self.server.produce("wide", *[{"k": k} for k in "abcdefgh"], key="k")
        source = 'job "w" { version = %d } from "wide" :to "out"'
        with closing(Server("--kafka", self.server.address, "--shards", "w=2")) as other:
            other.args.append(other.file("w.lua", source % 1))
            other.start()
            until("all are read", lambda: len(self.server.consume("out")) == 8)
            plans = leat("plan", other.file("next.lua", source % 2), "--json", "--data", other.data,
                         "--kafka", self.server.address, code=2).out.replace("\n ", "").splitlines()
            self.assertEqual(sum(json.loads(plan)["records"] for plan in plans), 8)

    def test_a_gap_that_is_skipped_and_a_new_source(self):
        skips = TOTALS % ("skips", 'on_gap = "skip"')
        self.run_jobs(skips=skips, grows=GROWS)
        self.server.produce("shops", {"id": 1})
        for name in ("skips", "grows"):
            self.server.wait_job(name, lambda status: status["records_in"] == 1)
        self.run_jobs()
        self.sell_and_delete()
        self.run_jobs(skips=skips, grows=GROWS)
        self.assertEqual(self.note("skips")["why"], "unread records of topic sales were skipped, "
                                                    "so they are missing from table totals")
        self.assertNotIn("incomplete", self.server.job("grows"))
        plan = leat("plan", self.server.file("grows.lua", GROWS + NEW_SOURCE), "--data",
                    self.server.data, code=None)
        self.assertIn(BEGAN + "sales.", plan.out)
        leat("reload", "grows", "--from-now", "--data", self.server.data)
        until("the note", lambda: self.note("grows")["tables"] == ["sales"])


class RecreatedTopic(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(closing(Server("-t", "in=1", "-t", "out=1")))
        self.server.args.append(self.save(1))
        self.server.start()
        self.send()

    def save(self, version, rebuild="", tables="t"):
        return self.server.file(
            "j.lua", f'job "j" {{ version = {version}, edition = 4, rebuild = {{ {rebuild} }} }}\n'
            'local s = from "in" s:to "out"\n'
            + "".join(f's:into(table "{t}" "n integer primary key")\n' for t in tables))

    def send(self):
        self.server.produce("in", {"n": 1})
        self.server.settled("j")

    def act(self, *args):
        return leat(*args, "--data", self.server.data).out

    def recreate(self):
        self.server.leat("topics", "delete", "in")
        self.server.leat("topics", "create", "in", "--partitions", "1")
        self.server.wait_job("j", lambda job: job["state"] == "stopped")

    def resume(self, *args):
        self.act("inputs", "resume", "j", "in", "--reason", "x", *args)
        self.server.wait_job("j", lambda job: job["state"] == "running")
        self.send()

    def switch(self, *args):
        """Returns the incomplete tables of the new version."""
        path = self.save(*args)
        self.act("switch", "j", "--accept")
        self.send()
        return json.loads(self.act("plan", path, "--json")).get("incomplete", {}).get("tables")

    def expect_note(self):
        job = self.server.wait_job("j", lambda job: "incomplete" in job)
        self.assertIn("earlier records of topic in may have been", job["incomplete"]["why"])

    def test_later_versions_keep_the_note(self):
        self.recreate()
        self.resume()
        self.assertEqual(self.switch(2), ["t"])
        self.assertEqual(self.switch(3), ["t"])
        self.assertEqual(self.switch(4, "carry = true"), ["t"])
        self.server.terminate()
        self.save(5, 'outputs = "publish"')
        self.server.start().wait_job("j", lambda job: job["version"] == 5)
        self.expect_note()

    def test_migrated_tables_are_complete(self):
        self.recreate()
        self.resume()
        self.assertEqual(self.switch(2, "carry = true", "tu"), ["u"])
        self.assertEqual(self.switch(3, "", "tu"), ["t", "u"])

    def test_no_note_if_records_were_only_read_again(self):
        self.resume("--from", "0")
        self.assertIsNone(self.switch(2))

    def test_a_lost_database(self):
        self.server.terminate()
        self.server.start()
        self.recreate()
        self.server.terminate()
        shutil.rmtree(Path(self.server.data, "jobs/j"))
        self.server.start().wait_job("j", lambda job: "was recreated" in job["why"])
        self.act("outbox", "match", "j", "--reason", "x")
        self.expect_note()

    def test_a_database_that_replaces_a_resumed_one(self):
        self.server.terminate()
        with closing(sqlite3.connect(Path(self.server.data, "jobs/j/1.db"))) as db, db:
            db.execute("insert into _leat_numbers values ('diverged:earlier', 512)")
        self.server.start()
        self.expect_note()


class RemovedFromTheMiddle(unittest.TestCase):
    """Each version changes the table, so the comparison of tables would explain any difference."""

    edition = 4

    def save(self, version, more=""):
        head = f'job "j" {{ version = {version}, edition = {self.edition}, {more} }}'
        return self.server.file("j.lua", f'{head} {self.source}'
                                f' :by "type" :aggregate {{ n = sum "{version}" }} :into "t"')

    def start(self, source, n_records):
        self.source = source
        self.server.args.append(self.save(1))
        self.server.start().wait_job("j", lambda job: job["records_in"] == n_records)

    def switch(self, version, code, more=""):
        self.save(version, more)
        done = leat("switch", "j", "--data", self.server.data, code=code)
        return " ".join((done.out + done.err).split())

    def start_outbox(self, rows):
        self.server = self.enterContext(closing(Server()))
        path = self.server.folder + "/app.db"
        app = self.enterContext(closing(sqlite3.connect(path, isolation_level=None)))
        app.execute("""create table outbox (seq integer primary key, id, aggregatetype,
                                            aggregateid, type default 'T', payload)""")
        app.executemany("insert into outbox (seq) values (?)", zip(rows))
        self.start(f'from.outbox {{ name = "shop", sqlite = "{path}", table = "outbox",'
                   ' after = "keep" }', len(rows))
        return app

    def test_an_old_version_without_a_count(self):
        for deleted, more in ((0, ""), (2, ""), (2, "rebuild = { carry = true }")):
            app = self.start_outbox([1, 2, 3])
            self.server.terminate()
            with closing(sqlite3.connect(self.server.data + "/jobs/j/1.db")) as db, db:
                db.execute("delete from _leat_numbers where name glob 'unread *'")
            app.execute("insert into outbox (seq) values (4)")
            self.server.start().wait_job("j", lambda job: job["records_in"] == 1)
            app.execute("delete from outbox where seq = ?", [deleted])
            self.switch(2, 0, more)
            self.assertEqual(self.server.trace().count("may lack records"), bool(deleted), more)

    def test_before_edition_4_it_is_a_warning(self):
        self.edition = 3
        self.start_outbox([1, 2, 3]).execute("delete from outbox where seq = 2")
        self.assertIn("warning: records that version 1 has read were deleted", self.switch(2, 0))

    def test_a_kept_outbox(self):
        app = self.start_outbox([1, 2, 4])
        self.server.terminate()
        app.execute("insert into outbox (seq) values (6)")
        self.server.start().wait_job("j", lambda job: job["records_in"] == 1)
        self.switch(2, 0)  # both versions have met the same gaps
        self.assertNotIn("may lack records", self.server.trace())
        app.execute("delete from outbox where seq = 2")
        self.assertIn("were deleted, and are missing from table t", self.switch(3, 4))
        self.assertIn("missing from table t", self.switch(4, 4, "rebuild = { carry = true }"))
        self.switch(5, 4)
        leat("switch", "j", "--accept", "--data", self.server.data)
        self.server.wait_job("j", lambda job: job["version"] == 5 and "incomplete" in job)

    def test_compaction_on_an_external_cluster(self):
        cluster = self.enterContext(closing(Server("-t", "sales=1")))
        cluster.args.insert(0, cluster.file("leat.lua", """return { broker = {
            ["log.cleaner.backoff.ms"] = 20, ["log.retention.check.interval.ms"] = 20 } }"""))
        cluster.start()
        self.server = self.enterContext(closing(Server("--kafka", cluster.address)))
        cluster.produce("sales", *[{"type": key} for key in "abbc"], key="type")
        self.start('from "sales"', 4)
        self.switch(2, 0)
        cluster.leat("topics", "set", "sales", "cleanup.policy=compact", "segment.ms=1",
                     "min.cleanable.dirty.ratio=0", "--yes")
        cluster.produce("sales", {"type": "d"}, key="type")
        until("the topic is compacted", lambda: len(cluster.consume("sales")) == 4)
        self.assertIn("were deleted, and are missing from table t", self.switch(3, 4))


if __name__ == "__main__":
    main()
