#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Deliveries that another release has queued arrive with their ids and bodies.

LEAT_BEFORE names a binary of e0253fd2, which queued no records, for the class PreviousRelease.

Without its record, a delivery can be rendered again only if the current code reproduces the request
from its body and key. An edit replaces the body, with a warning in the log, and is refused if it
changes a field that the path or a header names.
"""
import json
import os
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.upgrade.rolling import KAFKA, install, level
from tests.golden.data import folders, queues
from tests.support.failover_cluster import SHORT_SESSION, FailoverCluster
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver


class Golden(unittest.TestCase):
    def check(self, version, db):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        web = self.enterContext(Receiver())
        with tarfile.open(folders.HERE / f"queues-{version}.tar.gz") as tar:
            tar.extractall(folder)
        one, many = (queues.rows(folder, "select id, '/one' || target, body from _leat_deliveries "
                                 f"where sink = '{sink}'") for sink in ("one", "many"))
        db.sql("create table log (n integer check (n < 3))")
        s = self.enterContext(queues.server(folder, web, db.url))

        def letter(sink, key):
            sql = f"select id from _leat_parked where entry = 'sink:{sink}' and key = cast('{key}'"
            return str(until("a letter", lambda: queues.rows(folder, sql + " as blob)"))[0][0])

        leat("dlq", "retry", "q", letter("one", "a"), "--data", s.data)
        self.assertCountEqual([(r.id, r.path, r.body) for r in web.wait_accepted(3, "/one")],
                              one[:3])
        self.assertCountEqual([(x["id"], x["data"]) for x in web.wait(1, "/many")[0].json],
                              [(row[0], json.loads(row[2])) for row in many])
        leat("dlq", "edit", "q", letter("one", "c"), "--data", s.data,
             stdin='{"to": "edited", "n": 9}')
        leat("dlq", "retry", "q", letter("one", "c"), "--render", "--data", s.data)
        edited = web.wait(1, "/one/edited")[0]
        self.assertEqual((edited.headers["n"], edited.id == one[3][0]), ("9", False))
        shown = leat("dlq", "show", "q", letter("bi", "c"), "--data", s.data).out
        self.assertEqual("trace: t1" in shown, version > 0)
        self.assertNotIn("--render", shown)
        self.assertEqual(db.sql("select n from log order by n"), [("0",), ("1",), ("2",)])

    def test_stored_queues_are_delivered(self):
        pg = self.enterContext(Postgres())
        for version in 0, 1:
            self.check(version, pg.database())


@unittest.skipUnless(os.environ.get("LEAT_BEFORE"), "needs LEAT_BEFORE")
class PreviousRelease(unittest.TestCase):
    def test_it_delivers_what_was_queued_at_its_level(self):
        web = self.enterContext(Receiver(lambda _: 429))
        kafka = self.enterContext(Server("--topic", "in=1", settings=KAFKA))
        jobs = {"j.lua": 'job "j" { version = 1 } from "in" :http("web", { path = "/:k" })'}
        group = self.enterContext(
            FailoverCluster(kafka.address, jobs, "--hold-level", session_timeout=SHORT_SESSION))
        process = group.start(settings="return { sinks = { web = { http = '%s' } } }" % web.url)
        kafka.produce("in", {"k": "a"}, key="k")
        first = web.wait(1)[0]
        self.assertEqual(level(process), 1)
        process.args = [x for x in process.args if x != "--hold-level"]
        install(process, os.environ["LEAT_BEFORE"])
        web.respond = lambda _: 200
        process.start()
        r = web.wait_accepted(1)[0]
        self.assertEqual((r.id, r.path, r.body), (first.id, "/a", first.body))

    def test_its_deliveries_can_be_edited_unless_the_path_would_be_wrong(self):
        web = self.enterContext(Receiver(lambda r: 422 if r.json["n"] == 1 else 200))
        s = Server("--topic", "in=1",
                   settings="return { sinks = { web = { http = '%s' } } }" % web.url)
        job = """job "j" { version = 1 }
            from "in" :http("web", { path = "/:to", headers = { T = "$header.t" } })"""
        s.args.append(s.file("j.lua", job))
        with mock.patch.dict(os.environ, LEAT=os.environ["LEAT_BEFORE"]):
            self.enterContext(s)
            s.leat("produce", "in", "--with-header", "t=t1", stdin='{"to":"a","n":1}\n')
            s.wait_job("j", lambda j: j["sinks"][0]["parked"] == 1)
            s.terminate()
        s.file("j.lua", job.replace("version = 1", "version = 1, edition = 4"))  # for sink-errors
        s.start()
        s.settled("j")
        edit = "dlq", "edit", "j", "1", "--retry", "--data", s.data
        self.assertIn("without its record", leat(*edit, stdin='{"to":"b","n":2}', code=1).err)
        leat(*edit, stdin='{"to":"a","n":2}')
        r = web.wait_accepted(1)[0]
        self.assertEqual((r.path, r.headers["t"], r.attempt), ("/a", "t1", 1))


if __name__ == "__main__":
    main()
