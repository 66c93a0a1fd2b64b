#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the longest gap between the webhooks of a job that reads PostgreSQL and is deployed.

    tests/bench/deployment_gap.py [--rebuild SECONDS] [--hold SECONDS] [--rows N] [--no-carry]

The job delivers an outbox that gets 50 events a second, and captures a table. Each new version
computes a slow function of that table's rows, is held, and then takes over. The function is made
slower until a rebuild lasts as long as --rebuild.

Exits with 1 if a gap exceeds 2 s, or an event is not delivered under exactly one id. LEAT names the
binary; use an optimised build on a quiet machine.
"""
import argparse
import itertools
import json
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.postgres_outbox_fixture import TABLE
from tests.support.postgres_test_server import Postgres, Session
from tests.support.server import Server, leat, until
from tests.support.webhook_receiver import Receiver, Request

LIMIT_S, EVENTS_PER_S = 2.0, 50
JOB = """job "shop" { version = %d, edition = 4, rebuild = { carry = %s } }
from.outbox { name = "events", postgres = "env:SHOP", table = "outbox" }
  :select { n = "payload.n" } :http "hook"
from.table { postgres = "env:SHOP", table = "items" }
  :map(function(row)
    if not row then return nil end
    local sum = 0
    for i = 1, %d do sum = sum + i %% 7 end
    return { id = row.id, sum = sum }
  end)
  :into(table "items" "id integer primary key, sum integer")
"""


class Writer(threading.Thread):
    def __init__(self, app: Session) -> None:
        super().__init__(daemon=True)
        self.app, self.written, self.ended = app, 0, threading.Event()

    def run(self) -> None:
        while not self.ended.wait(1 / EVENTS_PER_S):
            n = self.written + 1
            self.app.sql(f"""insert into outbox (id, payload) values ({n}, '{{"n": {n}}}')""")
            self.written = n


def longest_gap(arrivals: list[float], begin: float, end: float) -> float:
    """Returns the longest time without a webhook that overlaps the period."""
    times = [*sorted(arrivals), time.monotonic()]
    return max(b - a for a, b in itertools.pairwise(times) if b > begin and a < end)


def deploy(server: Server, version: int, loops: int, args: argparse.Namespace) -> list[float]:
    """Returns when the rebuild, the hold and the switch began, and when the last ended."""
    server.file("shop.lua", JOB % (version, json.dumps(not args.no_carry), loops))
    times = [time.monotonic()]
    leat("switch", "shop", "--hold", "--data", server.data, code=4, timeout=3600)
    times.append(time.monotonic())
    time.sleep(args.hold)
    times.append(time.monotonic())
    leat("switch", "shop", "--accept", "--data", server.data, timeout=3600)
    time.sleep(2 * LIMIT_S)
    return [*times, time.monotonic()]


def measure(server: Server, arrivals: list[float], args: argparse.Namespace) -> float:
    """Deploys slower and slower versions, and returns the longest gap of all."""
    loops, worst = 500, 0.0
    for version in itertools.count(2):
        times = deploy(server, version, loops, args)
        gaps = [longest_gap(arrivals, *period) for period in itertools.pairwise(times)]
        took, worst = times[1] - times[0], max(worst, *gaps)
        print(f"version {version}: longest gap {gaps[0]:.2f} s in a rebuild of {took:.0f} s, "
              f"{gaps[1]:.2f} s in a hold of {args.hold:.0f} s, {gaps[2]:.2f} s at the switch",
              flush=True)
        if took >= args.rebuild:
            break
        loops = int(loops * 1.3 * args.rebuild / took)
    return worst


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rebuild", type=float, default=60)
    parser.add_argument("--hold", type=float, default=15)
    parser.add_argument("--rows", type=int, default=500_000)
    parser.add_argument("--no-carry", action="store_true")
    args = parser.parse_args()
    arrivals: list[float] = []

    def respond(_: Request) -> int:
        arrivals.append(time.monotonic())
        return 200

    with Postgres() as pg, Receiver(respond) as receiver:
        app = pg.database()
        app.sql(f"{TABLE}; create table items (id int primary key);"
                f"insert into items select generate_series(1, {args.rows})")
        server = Server(env={"SHOP": app.url}, settings=f"""return {{ jobs = {{ "shop.lua" }},
            sinks = {{ hook = {{ http = "{receiver.url}" }} }} }}""")
        server.file("shop.lua", JOB % (1, "false", 0))
        with server:
            server.wait_job("shop", lambda j: j["records_in"] >= args.rows and j["lag"] == 0, 600)
            writer = Writer(app)
            writer.start()
            receiver.wait(EVENTS_PER_S)
            worst = measure(server, arrivals, args)
            writer.ended.set()
            writer.join()
            numbers = sorted(r.json["n"] for r in receiver.wait_accepted(writer.written))
            until("the outbox is empty", lambda: not app.sql("select from outbox limit 1"))
    once = numbers == list(range(1, writer.written + 1))
    print(f"longest gap {worst:.2f} s; {len(numbers)} events delivered "
          f"{'once' if once else 'NOT ONCE'}")
    return 0 if once and worst <= LIMIT_S else 1


if __name__ == "__main__":
    sys.exit(main())
