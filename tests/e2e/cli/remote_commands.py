#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the commands that read a job's files with --data and with --http, and compares them.

Two servers have the same jobs and records. A command that reads runs both ways on one of them. A
command that changes something runs with --data on one, and with --http on the other.

With --http, `leat outbox` lists only the loaded jobs that the caller may read. An action needs a
server that runs the job, and is audited.
"""
import json
import re
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.packed_job import packed_job
from tests.support.secured_server import SecuredServer
from tests.support.server import Server, free_port, leat, main, until

JOB = """job "shop" { version = 1, shards = "by key", errors = { retry = {} } }
local orders = table "orders" [[ id text primary key, n integer not null check (n > 0) ]]
local s = from "in" { key = "id" }
s :into(orders, { id = "id", n = "n" })
s :select { "id" } :to "out"
"""
HOOKS = 'job "hooks" from "events" :http "crm"'
SAVED = '{"type": "record", "name": "R", "fields": [{"name": "n", "type": "int"}]}'
TYPED = """job "typed" { errors = { retry = {} } }
from "saved" { schema = "saved-value", time = "n" }
  :map(function(v) assert(v.n < 5 or v.n > 9) return v end)
  :window { size = "1s" } :aggregate { n = count() } :final() :to "counts"
"""
TOPICS = [word for name in ("out=1", "events=1", "saved=1", "counts=1")
          for word in ("--topic", name)]
ORDERS = [{"id": "good", "n": 1}, *({"id": key, "n": -1} for key in "abcdef"), {"id": "a", "n": 2}]


def timeless(text):
    return re.sub(r"\d{4}-\d\d-\d\dT[\d:.]+Z", "TIME", text)


class Unsharded(unittest.TestCase):
    maxDiff = None
    SHARDS = 1

    def serve(self):
        sink = f'crm = {{ http = "http://127.0.0.1:{self.closed_port}/" }}'
        # With one partition for each shard, both servers give the parked records the same ids.
        shards = ("--shards", f"shop={self.SHARDS}") if self.SHARDS > 1 else ()
        s = Server(*TOPICS, "--topic", f"in={self.SHARDS}", *shards,
                   settings=f"return {{ sinks = {{ {sink} }} }}")
        self.addCleanup(s.close)
        s.args += [s.file("shop.lua", JOB), s.file("hooks.lua", HOOKS)]
        s.start()
        self.produce(s, "in", ORDERS, "--key", "id")
        return s

    def setUp(self):
        self.closed_port = free_port()
        self.elsewhere = self.enterContext(tempfile.TemporaryDirectory())
        self.here, self.there = self.serve(), self.serve()

    @staticmethod
    def produce(server, topic, records, *args):
        leat("produce", topic, *args, "--wait", "--data", server.data,
             stdin="".join(json.dumps(r) + "\n" for r in records))

    def remote(self, server, *words, **more):
        token = Path(self.elsewhere, "token")
        token.touch(mode=0o600)
        token.write_text(server.token)
        return leat(*words, "--http", server.http, "--token-file", token,
                    cwd=self.elsewhere, **more)

    def compare(self, servers, words, code=0, stdin="", clean=str):
        local = leat(*words, "--data", servers[0].data, code=code, stdin=stdin, cwd=self.elsewhere)
        remote = self.remote(servers[1], *words, code=code, stdin=stdin)
        self.assertEqual((clean(remote.out), clean(remote.err)),
                         (clean(local.out), clean(local.err)), words)
        return remote.out + remote.err

    def read(self, *words, code=0):
        """Compares the text and the JSON, and returns the text."""
        self.compare([self.here] * 2, (*words, "--json"), code)
        return self.compare([self.here] * 2, words, code)

    def change(self, *words, **more):
        return self.compare([self.here, self.there], words, clean=timeless, **more)

    def id_of(self, key):
        listed = self.remote(self.here, "dlq", "list", "shop", "--key", key, "--json")
        return json.loads(listed.out)[0]["id"]

    def test_dlq(self):
        a, b, c = map(self.id_of, "abc")
        self.assertIn("1 blocked", self.read("dlq", "list", "shop"))
        self.assertIn("blocked:", self.read("dlq", "show", "shop", a))
        for words in (("list", "shop", "--state", "blocked"), ("list", "shop", a, b),
                      ("causes", "shop"), ("export", "shop"),
                      ("retry", "shop", "--all", "--dry-run")):
            self.read("dlq", *words)
        self.read("dlq", "show", "shop", code=2)
        self.read("dlq", "list", "shop", "--class", "odd", code=2)
        self.read("dlq", "show", "shop", "0/99", code=1)

        self.assertIn("failed again", self.change("dlq", "retry", "shop", a))
        self.change("dlq", "retry", "shop", "--all", "--rate", 1000, "--json")
        self.change("dlq", "edit", "shop", a, stdin='{"id": "z", "n": 1}', code=1)
        self.change("dlq", "edit", "shop", b, "--bytes", "--force", stdin="not JSON")
        self.assertIn("edited: not JSON", self.read("dlq", "show", "shop", b))
        self.change("dlq", "undo", "shop", b)
        self.assertIn('"behind":1', self.change("dlq", "edit", "shop", a, "--retry", "--json",
                                                stdin='{"id": "a", "n": 1}'))
        self.assertIn("reprocessed", self.change("dlq", "edit", "shop", "-k", "b", "--find", "-1",
                                                 "--replace", "3", "--retry"))
        self.change("dlq", "export", "shop", "parked.ndjson", "-k", "d")
        exported = Path(self.elsewhere, "parked.ndjson")
        exported.write_text(exported.read_text().replace('"n": -1', '"n": 4'))
        self.assertIn("reprocessed", self.change("dlq", "edit", "shop", exported, "--retry"))
        self.change("dlq", "skip", "shop", c, code=2)
        self.change("dlq", "skip", "shop", c, "--reason", "a test")
        self.change("dlq", "skip", "shop", "--all", "--reason", "the rest", "--json")
        self.assertIn("the rest", self.change("dlq", "list", "shop", "--skipped"))
        self.assertIn("nothing is parked", self.change("dlq", "list", "shop"))

    def test_outbox_and_inputs(self):
        def blocked(server, order):
            leat("topics", "delete", "out", "--yes", "--data", server.data)
            server.produce("in", {"id": order, "n": 1}, key="id")
            until("the row waits", lambda: "deleted" in self.remote(server, "outbox").out)

        for verb in ("send", "drop"):
            for s in (self.here, self.there):
                blocked(s, verb)
            self.assertIn("leat outbox send", self.read("outbox", "shop"))
            self.read("outbox", "--topic", "other")
            self.assertIn("1 record", self.read("outbox", verb, "shop", "--dry-run"))
            self.change("outbox", verb, "shop", code=2)
            self.change("outbox", verb, "shop", "out", "--reason", "a test")
            for s in (self.here, self.there):
                until("it is done", lambda s=s: "no pending" in self.remote(s, "outbox").out)
        self.change("outbox", "drop", "shop", "--reason", "a test", code=1)
        self.change("outbox", "accept", "shop", "out", code=2)
        self.change("outbox", "accept", "shop", "--json")
        self.change("outbox", "match", "shop", code=2 if self.SHARDS > 1 else 0)
        self.read("outbox", "--in")

        self.change("outbox", "pause", "hooks", "--reason", "an upgrade")
        for s in (self.here, self.there):
            s.produce("events", {"n": 1})
            until("it is queued",
                  lambda s=s: '"queued":1' in self.remote(s, "outbox", "--json").out)
        self.assertIn("an upgrade", self.read("outbox"))
        self.change("outbox", "pause", "hooks", "crn", code=1)
        self.change("outbox", "accept", "hooks", "crm", "--dry-run")
        self.change("outbox", "drop", "hooks", "crm", "--reason", "a test", "--json")
        self.change("outbox", "resume", "hooks")

        self.assertIn("events", self.read("inputs", "shop", "hooks"))
        self.change("inputs", "resume", "hooks", "events", code=2)
        self.change("inputs", "resume", "hooks", "other", "--reason", "a test", code=1)
        self.remote(self.here, "inputs", "resume", "shop", "in", "--from", "latest", "-r", "lost")
        until("it is done", lambda: "lost" in self.remote(self.here, "inputs", "shop").out)
        self.assertIn("lost", self.read("inputs", "shop"))

    def test_why(self):
        self.produce(self.here, "in", [{"id": "good", "n": n} for n in (2, 3)], "--key", "id")
        shards = [("--shard", i) for i in range(self.SHARDS)] if self.SHARDS > 1 else [()]
        said = "".join(self.read("why", "shop", "orders", "good", "-n", 2, *s) for s in shards)
        self.assertRegex(said, r"(?s)1 earlier.*n 2 -> 3.*leads to the stored row")
        self.read("why", "shop", "other", "good", *shards[0], code=1)
        self.read("why", "shop", "orders", code=2)
        self.remote(self.here, "why", "shop", "orders", "good", "--backup", "vault", code=2)
        self.assertFalse(Path(self.here.data, "replay.tmp").exists())

    def test_plan(self):
        def plan(source, *options, code=0):
            Path(self.elsewhere, "job.lua").write_text(source)
            return self.read("plan", "job.lua", *options, code=code)

        Path(self.elsewhere, "lib").mkdir()
        Path(self.elsewhere, "lib/names.lua").write_text('return { n = "n + 1" }')
        self.assertIn("nothing has changed", plan(JOB))
        changed = JOB.replace('n = "n"', 'n = require("names")[param "field"]')
        self.assertIn("REBUILD", plan(changed, "--param", "field=n", code=2))
        self.assertIn("alongside", plan(JOB.replace("version = 1", "version = 2"), code=2))
        self.assertIn("new; it reads", plan('job "new" from "in" :to "more"', "--edition", 4))
        plan(JOB, "--param", "unused=1", code=1)
        for broken in (JOB.replace(":to", ":too"), JOB.replace('n = "n"', 'm = "n"'),
                       'from "in" :to "out"', 'job "../x" from "in" :to "out"'):
            plan(broken, code=1)
        self.remote(self.here, "plan", "job.lua", "--kafka", self.here.address, code=1)


class Sharded(Unsharded):
    SHARDS = 2

    def test_plan_counts_the_records_of_each_shard(self):
        self.here.terminate()  # which stores the end of each partition
        job = self.here.file("next.lua", JOB.replace("version = 1", "version = 2"))
        plans = leat("plan", job, "--json", "--data", self.here.data, code=2).out.splitlines()
        self.assertEqual(sum(json.loads(plan)["records"] for plan in plans), len(ORDERS))

    def test_one_shard(self):
        self.read("dlq", "list", "shop", "--shard", 1)
        self.read("inputs", "shop", "--shard", 1)
        self.read("inputs", "shop", "--shard", 2, code=2)
        self.read("dlq", "show", "shop", 1, code=2)
        self.change("dlq", "retry", "shop", 1, "--shard", 1)


class Records(unittest.TestCase):
    def test_many_pages_schemas_binary_data_and_late_records(self):
        s = Server(*TOPICS, "--topic", "in=1")
        Path(s.folder, "schemas").mkdir()
        schema = s.file("schemas/saved-value.avsc", SAVED)
        s.args += [s.file("shop.lua", JOB), s.file("typed.lua", TYPED)]
        self.enterContext(s)
        token = Path(s.file("token", s.token))
        token.chmod(0o600)
        login = "--http", s.http, "--token-file", token
        leat("schema", "register", schema, "--data", s.data)
        Unsharded.produce(s, "saved", [{"n": 7}, {"n": 9000}], "--schema", "saved-value")
        Unsharded.produce(s, "in", [{"id": f"k{i}", "n": -1} for i in range(1100)], "--key", "id")
        s.request("POST", "/v1/topics/in/records", {
            "key_base64": "/wA=", "value": "/wAB", "as": "bytes", "headers": {"eventType": "Odd"}})
        s.wait_job("shop", lambda j: j["parked"] == 1101)

        for words in (("export", "shop"), ("show", "shop", 1101), ("show", "typed", 1),
                      ("export", "typed")):
            self.assertEqual(leat("dlq", *words, *login).out,
                             leat("dlq", *words, "--data", s.data).out)
        edited = leat("dlq", "edit", "typed", 1, "--retry", *login, stdin='{"n": 1}')
        self.assertIn("too late: `leat job typed --late`", edited.out)
        done = leat("dlq", "retry", "shop", "--all", *login, env={"LEAT_RETRY_WAIT_MS": "600000"})
        self.assertIn("1101 failed again", done.out)
        s.terminate()
        leat("dlq", "list", "shop", *login, code=3)


class Environment(unittest.TestCase):
    def test_leat_http_does_not_replace_the_data_directory(self):
        s, other = Server(*TOPICS, "--topic", "in=1"), self.enterContext(Server())
        job = s.file("shop.lua", JOB)
        s.args.append(job)
        self.enterContext(s)
        Unsharded.produce(s, "in", [{"id": "a", "n": -1}], "--key", "id")
        s.wait_job("shop", lambda j: j["parked"] == 1)
        s.terminate()
        env = {"LEAT_HTTP": other.http, "LEAT_DATA": str(s.data)}
        for words in (("dlq", "export", "shop"), ("outbox", "shop"), ("inputs", "shop"),
                      ("plan", job)):
            self.assertEqual(leat(*words, env=env).out, leat(*words, "--data", s.data).out)


class BrokenJob(unittest.TestCase):
    def test_outbox_does_not_call_it_empty(self):
        s = Server(*TOPICS)
        s.args.append(s.file("broken.lua", 'job "broken" from'))
        self.enterContext(s)
        self.assertRegex(leat("outbox", "--http", s.http).err, "not listed: .*has not started")
        leat("outbox", "broken", "--http", s.http, code=1)


class SentCode(unittest.TestCase):
    def setUp(self):
        s = self.server = self.enterContext(Server(*TOPICS))
        for directory in ("lib", "schemas"):
            Path(s.folder, directory).mkdir()
        s.file("lib/own.lua", "return 1")
        s.file("schemas/saved-value.avsc", SAVED)
        s.file("own.proto", 'syntax = "proto3"; message M { int32 n = 1; }')

    def test_it_reads_no_file_of_the_server_and_has_a_time_limit(self):
        for source, refusal in (('require "own"', "not sent"), ("while true do end", "job.lua"),
                                ('from "saved" { proto = "own.proto" } :to "out"', "not sent"),
                                ('from "saved" { schema = "saved-value" } :to "out"', "was sent"),
                                ('from "saved" :to "out"', "is of job j, not of k")):
            code = packed_job(f"{self.server.folder}/job.lua", f'job "j" {source}')
            answer = self.server.request("POST", "/v1/jobs/k/plan", {"code": code})
            self.assertIn(refusal, answer.json["error"])
        malformed = self.server.request("POST", "/v1/jobs/j/plan", {"code": "AAAA"})
        self.assertEqual(malformed.status, 400)

    def test_schema_files_are_sent_and_the_registry_takes_precedence(self):
        s = self.server
        job = s.file("job.lua", """job "j" from "saved" { schema = "saved-value" } :select { "n" }
            :to "out" from "events" { proto = "own.proto" } :to "counts" """)
        leat("plan", job, "--http", s.http, "--data", s.data)
        other = s.file("other.avsc", SAVED.replace('"n"', '"m"'))
        leat("schema", "register", other, "--subject", "saved-value", "--data", s.data)
        self.assertEqual(leat("plan", job, "--http", s.http, "--data", s.data, code=1).err,
                         leat("plan", job, "--data", s.data, code=1).err)
        Path(s.folder, "schemas/saved-value.avsc").unlink()
        Path(job).write_text(Path(job).read_text().replace('"n"', '"m"'))
        leat("plan", job, "--http", s.http, "--data", s.data)


class Permissions(unittest.TestCase):
    def test_each_verb_needs_its_permission(self):
        s = SecuredServer(*TOPICS, "--topic", "in=1")
        s.args.append(s.file("shop.lua", JOB))
        self.enterContext(s)
        Unsharded.produce(s, "in", ORDERS, "--key", "id")
        logins = {name: s.secret_file(name, s.add_token(name, *grants)) for name, grants in (
            ("stranger", ("--read", "other")), ("reader", ("--read", "shop")),
            ("operator", ("--admin",)))}
        reads = [("dlq", "show", "shop", 1), ("outbox", "shop"), ("inputs", "shop")]
        others = [("dlq", "skip", "shop", 1, "-r", "a test"), ("outbox", "accept", "shop"),
                  ("inputs", "resume", "shop", "in", "-r", "a test"),
                  ("why", "shop", "orders", "a"), ("plan", s.args[-1])]

        for name, allowed in (("stranger", []), ("reader", reads), ("operator", reads + others)):
            for words in reads + others:
                with self.subTest(name=name, words=words):
                    done = s.run(*words, "--http", s.url, "--ca-file", s.ca, "--token-file",
                                 logins[name], code=0 if words in allowed else 1)
                    self.assertEqual(name in done.err, words not in allowed, done)
        until("the actions are audited", lambda: s.leat("audit").out.count("/actions") >= 4)
        self.assertIn('on="inputs" names=["in"]', s.leat("audit").out)
        self.assertIn("operator: a test", s.leat("inputs", "shop").out)


if __name__ == "__main__":
    main()
