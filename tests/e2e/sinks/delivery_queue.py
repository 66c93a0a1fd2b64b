#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The queue of a sink in a real server: dead letters, replies, replays, kills and memory."""
import json
import re
import sys
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.backup_repository_helper import Vault
from tests.support.raw_kafka import batch
from tests.support.runner import needs_optimised_build
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver, Response

JOB = """job "j" { errors = { dead = "dead" } }
local orders = from "in"
orders:http("crm", { reply = "replies" })
orders:into "seen" """
TABLE = 'table "seen" [[ n integer primary key ]]\n'


class Case(unittest.TestCase):
    def setUp(self):
        self.responses = {}
        self.receiver = self.enterContext(Receiver(self.respond))

    def respond(self, request):
        response = self.responses.get(request.json["n"], 200)
        return response() if callable(response) else response

    def start(self, *args, job=JOB, fail=""):
        settings = f'return {{ sinks = {{ crm = {{ http = "{self.receiver.url}" }} }} }}'
        self.server = Server("--topic", "in=1", *args, settings=settings, command="run",
                             env={"LEAT_FAIL": fail})
        self.addCleanup(self.server.close)
        self.server.args.append(self.server.file("j.lua", job.replace("local", TABLE + "local", 1)))
        self.server.start()

    def send(self, *records):
        with self.server.connect() as c:
            pairs = [(key.encode(), json.dumps({"n": n}).encode()) for key, n in records]
            self.assertEqual(c.produce("in", 0, batch(pairs))[0], 0)

    def leat(self, *args, **more):
        return leat(*args, "--data", self.server.data, **more).out

    def run_to_the_end(self, code=0, **more):
        return leat(*self.server.command()[1:], "--until", "end", code=code, **more)

    def replies(self):
        return [r["request"]["n"] for r in self.server.consume("replies")]


class Queue(Case):
    def test_dead_letters_are_edited_retried_and_skipped_and_no_replay_sends(self):
        self.responses = {1: Response(422, b"no address"), 3: 400}
        self.start()
        self.send(("ann", 1), ("ann", 2))
        self.server.wait_job("j", lambda j: j["parked"] == 1)
        self.send(("bob", 3), ("bob", 4), ("cy", 5))
        self.server.wait_job("j", lambda j: j["parked"] == 2)
        self.receiver.wait_accepted(1)
        listed = self.leat("dlq", "list", "j", "--class", "sink")
        self.assertRegex(listed, "ann .* 1 blocked .*status 422: no address")
        self.assertIn("2 records are blocked", listed)

        retried = self.leat("dlq", "retry", "j", "--key", "ann", "--json", code=None)
        self.assertIn('"outcome":"failed"', retried)
        self.leat("dlq", "edit", "j", "1", "--retry", stdin='{"n":11}')
        self.server.terminate()
        self.leat("dlq", "skip", "j", "--key", "bob", "--reason", "a test")
        self.run_to_the_end()

        accepted = [r.json["n"] for r in self.receiver.accepted()]
        self.assertEqual([accepted[:2], sorted(accepted[2:])], [[5, 11], [2, 4]])
        ids = [r.id for r in self.receiver.requests if r.json["n"] in (1, 11)]
        self.assertEqual((ids[0] == ids[1], ids[1] == ids[2]), (True, False))
        self.server.start()
        self.assertEqual(sorted(self.replies()), [2, 4, 5, 11])
        self.assertEqual(sorted(r["n"] for r in self.server.consume("dead")), [1, 3])
        self.assertIn('"n":1', self.leat("query", "j", "select * from seen", "--json"))

        sent = len(self.receiver.requests)
        self.assertIn("sink:crm", self.leat("replay", "j", "--exact", "--after", "commit:0"))
        self.assertIn("in:0@0", self.leat("why", "j", "seen", "1"))
        tried = self.leat("try", "j", "in", '{"n":9}', "--http", self.server.http)
        self.assertIn("sink:crm", tried)
        self.send(("ann", 6))
        self.receiver.wait_accepted(5)
        self.assertEqual([r.json["n"] for r in self.receiver.requests[sent:]], [6])

    def test_parked_keys_hold_back_only_themselves_even_without_a_temporary_file(self):
        self.responses = {1: 400}
        self.start(fail="small_sink_window,sink_spill_fails")
        self.send(*((f"k{i}", 1) for i in range(30)), ("k0", 3), ("ann", 2))
        self.server.wait_job("j", lambda j: j["parked"] == 30)
        self.assertEqual([r.json["n"] for r in self.receiver.wait_accepted(1)], [2])
        self.leat("dlq", "skip", "j", "--all", "--reason", "a test")
        self.receiver.wait_accepted(2)
        self.assertEqual(len(self.receiver.requests), 32)

    def test_a_kill_during_a_request_repeats_its_id_and_gives_one_reply(self):
        killed = threading.Event()
        self.responses = {1: lambda: killed.wait(60) and 200, 3: 410}
        self.start()
        self.send(("ann", 1), ("ann", 2))
        first = self.receiver.wait(1)[0]
        self.server.kill()
        killed.set()
        self.server.start()
        self.receiver.wait_accepted(2)
        self.assertEqual([r.id == first.id for r in self.receiver.requests], [True, True, False])
        self.send(("ann", 3))
        until("two replies", lambda: self.replies() == [1, 2])
        self.server.terminate()
        self.assertIn("sink crm is paused", self.run_to_the_end(code=1).err)

    def test_a_request_that_a_restore_repeats_gets_no_second_reply(self):
        self.start()
        self.send(("ann", 1))
        until("a reply", lambda: self.server.job("j")["records_out"] == 1)
        Vault(self.server).take()
        self.send(("ann", 2))
        until("two replies", lambda: self.replies() == [1, 2])
        self.server.terminate()
        Vault(self.server).restore(self.server, "--job", "j")
        self.leat("outbox", "match", "j", "--reason", "a test")
        self.leat("outbox", "resume", "j")
        self.responses = {2: 201}
        self.server.start()
        self.send(("ann", 3))
        until("the third reply", lambda: 3 in self.replies())
        self.assertEqual([r.json["n"] for r in self.receiver.requests], [1, 2, 2, 3])
        self.assertEqual(self.replies(), [1, 2, 3])

    def test_a_record_that_only_looks_like_a_reply_is_matched_whole(self):
        job = JOB + 'orders:where(function(v) return v.n ~= %d end):to "copies"'
        values = [b'{"id":"%s","status":200,"headers":{},"n":%d}' % (b"a" * 32, n) for n in (1, 2)]
        self.start(job=job % 2)
        self.send(("cy", 0))
        until("a reply and a copy", lambda: self.server.job("j")["records_out"] == 2)
        Vault(self.server).take()
        with self.server.connect() as c:
            c.produce("in", 0, batch(list(zip((b"ann", b"bob"), values, strict=True))))
        until("three replies", lambda: len(self.replies()) == 3)
        until("two copies", lambda: len(self.server.consume("copies")) == 2)
        self.server.terminate()
        Vault(self.server).restore(self.server, "--job", "j")
        self.leat("outbox", "match", "j", "--reason", "a test")
        self.server.file("j.lua", (job % 1).replace("local", TABLE + "local", 1))
        self.server.start()
        self.send(("cy", 3))
        until("the copy that differs from the published one",
              lambda: sorted(r["n"] for r in self.server.consume("copies")) == [0, 1, 2, 3])


@needs_optimised_build
class Memory(Case):
    def check_a_million(self, job, keys):
        self.receiver.stop()
        self.start(job=job)
        with self.server.connect() as c:
            for first in range(0, keys, 1000):
                records = batch([(b"customer-%d" % n, b'{"n":%d,"note":"%s"}' % (n, b"x" * 180))
                                 for n in range(first, first + 1000)])
                for _ in range(1_200_000 // keys):
                    self.assertEqual(c.produce("in", 0, records)[0], 0)
        status = self.server.wait_job("j", lambda j: j["reason"] == "sink-full", 600)
        self.assertGreaterEqual(status["records_in"], 1_000_000)
        self.assertEqual((status["parked"], status["lag"] > 0), (0, True))
        text = Path(f"/proc/{self.server.process.pid}/status").read_text()
        peak = int(re.search(r"VmHWM:\s*(\d+)", text)[1]) / 1024
        print(f"{status['records_in']} deliveries of {keys} keys: a peak of {peak:.0f} MiB")
        self.assertLess(peak, 100)

    def test_a_million_deliveries_behind_a_dead_receiver(self):
        self.check_a_million('job "j" from "in" :http "crm"', 100_000)

    def test_the_same_for_a_job_with_a_table(self):
        self.check_a_million(JOB, 1000)


if __name__ == "__main__":
    main()
