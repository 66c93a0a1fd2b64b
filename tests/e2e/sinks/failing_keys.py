#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Keys that fail or hang do not hold back the other keys of an HTTP sink.

With LEAT_LONG there are 100,000 keys, and the server's memory is checked.
"""
import random
import re
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.runner import size
from tests.support.server import Server, leat, main, until
from tests.support.webhook_receiver import Receiver, Response

KEYS = size(300, 100_000)

# Prints its port, and then each record's number with that of its connection. Record 0 hangs on the
# first connection. Record 1 gets its response only when record 0 has come again.
HTTP2_RECEIVER = """
const read = name => require("fs").readFileSync(process.argv[1] + "/server." + name);
const server = require("http2").createSecureServer({ key: read("key"), cert: read("pem") });
let sessions = 0, tries = 0, release;
const repeated = new Promise(resolve => release = resolve);
server.on("session", session => session.number = ++sessions);
server.on("request", (request, response) => request.on("data", body => {
  const n = JSON.parse(body).n, connection = request.stream.session.number;
  console.log(`${n} ${connection}`);
  if (n == 0 && ++tries == 2) release();
  if (n == 1 || connection > 1) repeated.then(() => response.end());
}));
server.listen(0, "127.0.0.1", () => console.log(`${server.address().port}`));
"""


class Case(unittest.TestCase):
    def start(self, url, more="", fail=""):
        settings = f'return {{ sinks = {{ crm = {{ http = "{url}", {more} }} }} }}'
        self.server = Server("--topic", "in=1", settings=settings, command="run",
                             env={"LEAT_FAIL": fail})
        self.addCleanup(self.server.close)
        job = 'job "j" { edition = 4 } from "in" :http "crm"'
        self.server.args.append(self.server.file("j.lua", job))
        self.server.start()

    def send(self, numbers):
        with self.server.connect() as c:
            for i in range(0, len(numbers), 1000):
                records = [(b"%036d" % n, b'{"n":%d,"note":"%s"}' % (n, b"x" * 180))
                           for n in numbers[i:i + 1000]]
                self.assertEqual(c.produce("in", 0, batch(records))[0], 0)


class HalfFail(Case):
    def check(self, status, failing):
        missing, ids = set(), {}

        def respond(request):
            n = request.json["n"]
            if n in failing:
                ids.setdefault(n, set()).add(request.id)
                return status
            missing.discard(n)
            return 200

        def deliver(numbers):
            missing.update(n for n in numbers if n not in failing)
            self.send(numbers)
            until(lambda: f"{len(missing)} more deliveries", lambda: not missing, size(120, 900))
            text = Path(f"/proc/{self.server.process.pid}/status").read_text()
            return int(re.search(r"VmHWM:\s*(\d+)", text)[1]) / 1024

        self.start(self.enterContext(Receiver(respond)).url, fail=size("small_sink_window", ""))
        peak = deliver(range(KEYS))
        if status == 422:
            self.server.wait_job("j", lambda j: j["parked"] == len(failing), 600)
        self.server.kill()
        self.server.start()
        peak = max(peak, deliver([*range(0, KEYS, 25), KEYS]))
        self.assertEqual({len(sent) for sent in list(ids.values())}, {1}, "a key's order")
        print(f"{self.id()}: {KEYS} keys, a peak of {peak:.0f} MiB")
        self.assertLess(peak, size(float("inf"), 128))

    def test_500_at_random(self):
        self.check(500, set(random.Random(1).sample(range(KEYS), KEYS // 2)))

    def test_422_at_random(self):
        self.check(422, set(random.Random(2).sample(range(KEYS), KEYS // 2)))

    def test_500_alternating(self):
        self.check(500, range(0, KEYS, 2))

    def test_422_alternating(self):
        self.check(422, range(0, KEYS, 2))

    def test_500_first(self):
        self.check(500, range(KEYS // 2))

    def test_422_first(self):
        self.check(422, range(KEYS // 2))


class Responses(Case):
    def test_an_operator_action_does_not_wait_for_a_request_that_hangs(self):
        released = threading.Event()
        self.addCleanup(released.set)
        responses = [lambda: released.wait() and 200, lambda: 422, lambda: 200]
        receiver = self.enterContext(Receiver(lambda r: responses[r.json["n"]]()))
        self.start(receiver.url, 'timeout = "5m"')
        self.send([0, 0, 1])
        self.server.wait_job("j", lambda j: j["parked"] == 1)
        leat("dlq", "skip", "j", "--all", "--reason", "a test", "--data", self.server.data)
        self.send([2])
        receiver.wait_accepted(1)
        released.set()
        receiver.wait_accepted(3)
        self.assertEqual(len(receiver.requests), 4)

    def test_a_sink_that_runs_reports_many_failing_keys(self):
        receiver = self.enterContext(Receiver(lambda r: 200 if r.json["n"] % 4 else 500))
        self.start(receiver.url, 'concurrency = 1, retry = { "1h" }')
        self.send(range(400))
        until("a report", lambda: "100 keys wait for a retry" in " ".join(
            self.server.leat("status", code=None).out.split()))

    def test_retry_after_may_have_a_fraction(self):
        times = []

        def respond(_):
            times.append(time.monotonic())
            return Response(429, headers=[("Retry-After", "1.5")])

        self.start(self.enterContext(Receiver(respond)).url)
        self.send([0])
        until("a second attempt", lambda: len(times) > 1)
        self.assertGreater(times[1] - times[0], 1.5)

    def test_a_status_that_may_mean_success_names_accept(self):
        self.start(self.enterContext(Receiver(lambda _: 303)).url)
        self.send([0])
        until("advice", lambda: "add 303 to `accept`" in leat(
            "outbox", "j", "--json", "--data", self.server.data, code=None).out)


class Connections(Case):
    def connection_of_the_retry(self, fail):
        tls = Path(self.enterContext(tempfile.TemporaryDirectory()), "tls")
        leat("tls", "init", "--dir", tls)
        node = self.enterContext(subprocess.Popen(["node", "--eval", HTTP2_RECEIVER, tls],
                                                  stdout=subprocess.PIPE, text=True))
        self.addCleanup(node.kill)
        self.start(f"https://127.0.0.1:{int(node.stdout.readline())}",
                   f'ca = "{tls}/ca.pem", timeout = "4s", retry = {{ "10ms", "10ms" }}', fail)
        self.send([0])
        first = node.stdout.readline()
        time.sleep(2)
        sent = time.monotonic()
        self.send([1])
        retry = next(line for line in node.stdout if line.startswith("0 "))
        if not fail:
            until("an empty queue", lambda: "sink:" not in leat(
                "outbox", "j", "--data", self.server.data, code=None).out)
            node.kill()
            if time.monotonic() - sent < 4:  # or record 1 may have timed out itself
                self.assertNotIn("1 2\n", node.stdout.readlines(), "the other stream has failed")
        return "the same" if retry == first else "another"

    def test_a_connection_that_timed_out_is_drained(self):
        self.assertEqual(self.connection_of_the_retry(""), "another")

    def test_libcurl_alone_would_use_it_again(self):
        self.assertEqual(self.connection_of_the_retry("http_keeps_connections"), "the same")


if __name__ == "__main__":
    main()
