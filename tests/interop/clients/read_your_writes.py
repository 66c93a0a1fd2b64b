#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests read-your-writes: an application produces with Kafka, then queries with the offset.

Four applications run concurrently, each producing a backlog ahead of its own record. After each
write they query with or without Leat-Min-Position. Only queries without it may be stale.
"""
import argparse
import http.client
import json
import sqlite3
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

from confluent_kafka import Message, Producer

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ROOT, Server

APPLICATIONS, LOAD = 4, 20


class Application:
    def __init__(self, server: Server, key: str) -> None:
        self.server, self.key, self.n = server, key, 0
        self.producer = Producer({"bootstrap.servers": server.address, "linger.ms": 1,
                                  "socket.nagle.disable": True, "log_level": 0})

    def write(self) -> str:
        """Returns the position of the record."""
        self.n += 1
        for i in range(LOAD):
            key = f"load{(self.n * LOAD + i) % 10_000}"
            self.producer.produce("in", json.dumps({"id": key, "n": i}), key)
        sent: list[Message] = []
        self.producer.produce("in", json.dumps({"id": self.key, "n": self.n}), self.key,
                              on_delivery=lambda _, message: sent.append(message))
        while not sent:
            self.producer.poll(1)
        assert sent[0].error() is None, sent[0].error()
        return f"in:{sent[0].partition()}@{sent[0].offset()}"

    def is_stale(self, position: str | None) -> bool:
        """Queries the key. A 504 is not stale: it reports that the job has not caught up yet."""
        for _ in range(24):
            with closing(http.client.HTTPConnection(self.server.http, timeout=120)) as c:
                c.request("GET", f"/q/shop/one?id={self.key}",
                          headers={"Leat-Min-Position": position} if position else {})
                answer = c.getresponse()
                row = json.load(answer)
            if answer.status != 504:
                break
        assert answer.status in (200, 404), row
        return bool(row.get("n") != self.n)

    def stale_of(self, rounds: int, with_header: bool) -> int:
        positions = (self.write() for _ in range(rounds))
        return sum(self.is_stale(p if with_header else None) for p in positions)


def check_a_job_that_is_held_up(server: Server, app: Application) -> None:
    """Blocks the job to show, independently of timing, that a stale result is detected."""
    with closing(sqlite3.connect(f"{server.data}/jobs/shop/1.db", timeout=120)) as db:
        db.execute("begin immediate")
        position = app.write()
        assert app.is_stale(None)
    assert not app.is_stale(position)


def main() -> None:
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--rounds", type=int, default=100)
    each = p.parse_args().rounds // APPLICATIONS
    with Server(str(ROOT / "tests/e2e/jobs/shop.lua"), "--topic", "in=3") as server:
        apps = [Application(server, f"own{i}") for i in range(APPLICATIONS)]
        check_a_job_that_is_held_up(server, apps[0])
        with ThreadPoolExecutor(APPLICATIONS) as pool:
            stale = sum(pool.map(lambda app: app.stale_of(each, True), apps))
            control = sum(pool.map(lambda app: app.stale_of(each, False), apps))
        for app in apps:
            app.producer.flush()
    print(f"{each * APPLICATIONS} rounds: {stale} stale with Leat-Min-Position, {control} without")
    sys.exit(stale > 0)


if __name__ == "__main__":
    main()
