#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Smoke test: records from a Kafka client pass through a job exactly once, across a kill -9."""
import json
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.server import ROOT, Server, main, until

JOB = ROOT / "tests/e2e/jobs/shop.lua"  # stores each order, and publishes those with n > 5


def kcat(server, *args, stdin=None):
    return subprocess.run(["kcat", "-b", server.address, "-m", "60", *args], input=stdin,
                          timeout=120, check=True, stdout=subprocess.PIPE, text=True).stdout


def produce(server, numbers):
    lines = "".join(json.dumps({"id": f"order-{n}", "n": n}) + "\n" for n in numbers)
    kcat(server, "-P", "-t", "in", "-X", "enable.idempotence=true", stdin=lines)


def stored(server):
    answer = server.leat("query", "shop", "select n from orders order by n", "--csv")
    return [int(n) for n in answer.out.split()[1:]]


class Smoke(unittest.TestCase):
    def test_produce_process_query_and_consume_across_a_kill(self):
        with Server(str(JOB), "--topic", "in=2", "--topic", "big=2") as server:
            produce(server, range(100))
            until("the first orders are stored", lambda: stored(server) == list(range(100)))
            produce(server, range(100, 200))
            server.kill()  # the job may or may not have read the last 100 orders
            server.start()
            produce(server, range(200, 300))
            until("all orders are stored", lambda: stored(server) == list(range(300)))

            server.settled("shop")
            self.assertIn('"n":250', server.get("/q/shop/one?id=order-250").body)
            published = kcat(server, "-C", "-t", "big", "-e", "-q").splitlines()
            self.assertEqual(sorted(json.loads(x)["n"] for x in published), list(range(6, 300)))


if __name__ == "__main__":
    main()
