#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The health probes of processes with --replicate describe the service."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.failover_case import FailoverCase
from tests.support.failover_cluster import SHORT_SESSION, FailoverCluster
from tests.support.hosting_cases import STRICT, StoppedJobs
from tests.support.server import Server, main, until


class Probes(StoppedJobs, FailoverCase):
    problem_routes = ("/status",)
    status_commands = (("status", "--check"),)

    def setUp(self):
        """Each test has a broker of its own, which it may kill."""
        settings = 'return { broker = { ["group.min.session.timeout.ms"] = 100 } }'
        self.broker = self.enterContext(
            Server("--topic", "in=1", "--topic", "out=1", settings=settings))

    def start_two(self, **options):
        self.group = self.enterContext(
            FailoverCluster(self.broker.address, {"strict.lua": STRICT}, "--standby", **options))
        first = self.group.start()
        self.await_probe(first, "/healthz/serving", 200)
        self.assertEqual(first.get("/healthz/stoppable").status, 503)

        both = [first, self.group.start()]
        for process in both:
            for path in ("/healthz/serving", "/healthz/jobs", "/healthz/stoppable"):
                self.await_probe(process, path, 200)
        return both

    def given_a_stopped_job(self):
        self.start_two()
        self.broker.produce("in", {"n": -1})

    def test_a_process_without_its_kafka_is_ready_but_does_not_serve(self):
        both = self.start_two(session_timeout=SHORT_SESSION)
        self.broker.kill()
        for process in both:
            self.await_probe(process, "/healthz/serving", 503, "cut-off")
            self.assertEqual(process.get("/readyz").status, 200)
            process.kill()

    def test_a_request_without_an_owner_names_the_unreachable_cluster(self):
        process = self.start_two(session_timeout=SHORT_SESSION)[0]
        self.broker.kill()
        until("the error names the cluster", lambda: "while the Kafka cluster is unreachable"
              in process.get("/q/strict/any").body)


if __name__ == "__main__":
    main()
