#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the cost of live queries: a busy job's speed without subscribers and with many.

    live_query_cost.py [--subscribers 1000] [--records 2000000] [--rounds 3]

Each subscribed key changes constantly. The clients run on the same machine, and leave their events
unread in their sockets. Prints medians; build with `make` first, or set LEAT.
"""
import argparse
import contextlib
import os
import resource
import statistics
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.server import Server, until

JOB = """
job "bank"
from "entries" :into(table "accounts" [[ id integer primary key, n integer ]])
query "account" { params = { id = "integer" }, sql = "select * from accounts where id = :id" }
"""


def cpu_of_threads(server: Server) -> dict[str, float]:
    assert server.process is not None
    return {stat.parent.name: sum(map(int, stat.read_text().rpartition(")")[2].split()[11:13]))
            / os.sysconf("SC_CLK_TCK")
            for stat in Path(f"/proc/{server.process.pid}/task").glob("*/stat")}


def measure(server: Server, records: str, keys: list[int]) -> tuple[float, float, float]:
    """Returns the elapsed seconds, the CPU seconds of the busiest thread (the job's), and the CPU
    seconds of all other threads."""
    with contextlib.ExitStack() as streams:
        for key in keys:
            streams.enter_context(server.events(f"/q/bank/account?id={key}")).until("about")
        before, began = cpu_of_threads(server), time.monotonic()
        server.leat("produce", "entries", records)
        server.settled("bank")
        took = time.monotonic() - began
        used = [cpu - before.get(thread, 0) for thread, cpu in cpu_of_threads(server).items()]
    until("all have gone", lambda: server.get("/v1/live").json["subscribers"] == 0)
    return took, max(used), sum(used) - max(used)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--subscribers", type=int, default=1000)
    parser.add_argument("--records", type=int, default=2000000)
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    server = Server(command="run")
    server.args.append(server.file("bank.lua", JOB))
    records = server.file("entries.ndjson", "".join(
        f'{{"id":{n * 7919 % 10000},"n":{n}}}\n' for n in range(args.records)))
    cases = {"no subscriber": [], "all to one key": [0] * args.subscribers,
             "each to its own key": list(range(args.subscribers))}
    with server:
        rounds = [[measure(server, records, keys) for keys in cases.values()]
                  for _ in range(args.rounds)]
    for i, case in enumerate(cases):
        took, job, others = (statistics.median(r[i][k] for r in rounds) for k in range(3))
        print(f"{case:20} {args.records / took:10,.0f} records/s in {took:.2f} s; "
              f"CPU of the job {job:.2f} s, of other threads {others:.2f} s")


if __name__ == "__main__":
    main()
