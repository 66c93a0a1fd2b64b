#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""The health probes of processes with --replicate describe the service."""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.failover_cluster import FailoverCluster
from tests.support.server import Server, main, until

JOB = """job "strict" { edition = 4, errors = { park = "stop" } }
from "in" :map(function(v) assert(v.n >= 0, "negative") return v end) :to "out"
"""


class Probes(unittest.TestCase):
    def await_probe(self, process, path, status, text=""):
        until(lambda: f"{path}: {process.get(path).body}\n{process.trace()}",
              lambda: (a := process.get(path)).status == status and text in a.body)  # fmt: skip

    def test_every_process_gives_the_answer_of_the_service(self):
        settings = 'return { broker = { ["group.min.session.timeout.ms"] = 100 } }'
        kafka = self.enterContext(Server("--topic", "in=1", "--topic", "out=1", settings=settings))
        group = self.enterContext(FailoverCluster(kafka.address, {"strict.lua": JOB}, "--standby"))
        first = group.start()
        self.await_probe(first, "/healthz/serving", 200)
        self.assertEqual(first.get("/healthz/stoppable").status, 503)

        both = [first, group.start()]
        for process in both:
            for path in ("/healthz/serving", "/healthz/jobs", "/healthz/stoppable"):
                self.await_probe(process, path, 200)

        kafka.produce("in", {"n": -1})
        for process in both:
            self.await_probe(process, "/healthz/jobs", 503, "job strict has stopped")

        def agree():
            a, b = (process.get("/status").json["problems"] for process in both)
            return a == b and [p["code"] for p in a] == ["job-stopped"]

        until(group.traces, agree)

        kafka.kill()
        for process in both:
            self.await_probe(process, "/healthz/serving", 503, "cut-off")
            self.assertEqual(process.get("/readyz").status, 200)
            process.kill()


if __name__ == "__main__":
    main()
