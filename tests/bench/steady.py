#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures CPU, syncs, bytes and latency at steady rates, and the cost of ordinary job shapes.

    tests/bench/steady.py [--pairs N] [--only PART] [--before LEAT]

The section "Steady rates" of README.md in this directory describes the method.
"""
import argparse
import os
import random
import resource
import shutil
import sqlite3
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from typing import Any

from servers import LEAT, ROOT
from steady_load import (
    COLUMNS,
    ROWS,
    Cost,
    Service,
    batch_of,
    bytes_written,
    on_leat,
    on_postgres,
    order,
    producing,
)
from table import Table

from tests.support.raw_kafka import parse_batches

PLAIN = f"""local orders = table "orders" [[ {COLUMNS} ]] {{ index = {{ "customer" }} }}
query "one" {{ params = {{ id = "text" }}, sql = "select * from orders where id = :id" }}
local input = from "in"
input:into(orders)
"""
PROBE = -2  # the `n` of a record whose latency is measured
WAITERS = {"read-your-writes": PLAIN,
           "an output": PLAIN + f'input:where "n == {PROBE}" :to "out"',
           "a command": PLAIN + """
local ticket = entity "ticket" { state = { n = 0 }, evolve = function(s, e) s.n = s.n + 1 end }
ticket:command "open" { create = true, path = "/tickets",
  decide = function(c, s, ctx) ctx:event("Opened", { n = 1 }) end }"""}
BACKLOG = 100000


def shape(option: str = "", flow: str = ":into(orders)", first: int = 0) -> str:
    return f"""job "shape"
local orders = table "orders" [[ {COLUMNS}, at time ]] {{ index = {{ "customer" }}, {option} }}
from "in" {{ time = "at" }} :where "n >= {first}" {flow}
"""


SHAPES = [("a parked record", 1.3, shape(first=-1)),
          ("ttl", 1.4, shape('ttl = "30d after at"')),
          ("changes()", 1.8, shape() + 'orders:changes() :to "out"'),
          ("get and put", 1.8, shape(flow=""":map(function(v, ctx)
  local old = ctx.db.orders:get(v.id)
  ctx.db.orders:put { id = v.id, customer = v.customer, status = old and old.status or v.status,
                      cents = v.cents, n = v.n, at = v.at } end)""")),
          ("history", 3, shape('history = "30d"'))]


def alternate(pairs: int, measure: Callable[[Any], Any], sides: Sequence[Any]) -> list[list[Any]]:
    """Returns each side's results. Every other round runs the sides in reverse."""
    results: list[list[Any]] = [[] for _ in sides]
    for pair in range(pairs):
        for i in sorted(range(len(sides)), reverse=pair % 2 == 1):
            results[i].append(measure(sides[i]))
    return results


def before_row(table: Table, name: str, ours: list[float], before: list[float]) -> None:
    """Adds a row of CPU time, which may exceed the other build's by 5 % or within its range."""
    gate = max(1.05, max(before) / statistics.median(before))
    table.row(f"{name} / before", "us", ours, before, less=True, gate=gate)


def warm_up(services: list[Service]) -> None:
    with producing(services, 4000, 2):  # touches nearly every page
        pass
    time.sleep(0.5)


def cost_per_record(service: Service, rate: int) -> Cost:
    seconds = 3
    with producing([service], rate, seconds + 0.6) as times:
        time.sleep(max(times[0] + 0.5 - time.monotonic(), 0))
        first, before = service.end(), service.cost()
        time.sleep(seconds)
        n, after = service.end() - first, service.cost()
    return Cost(*((b - a) / n for a, b in zip(before, after, strict=True)))


def visible_p99_ms(service: Service, rate: int) -> float:
    first = service.end()
    delays: list[float] = []
    service.http.close()
    with producing([service], rate, 2) as times:
        while len(delays) < len(times):
            time.sleep(0.002)
            n, now = max(service.visible() - first, 0), time.monotonic()
            delays += [now - at for at in times[len(delays):n]]
            if now > times[-1] + 60:
                raise SystemExit("bench: the records have not become visible")
    return sorted(delays)[len(delays) * 99 // 100] * 1000


def rates(table: Table, args: argparse.Namespace) -> None:
    with on_leat(table, [PLAIN]) as ours, on_postgres(table) as theirs:
        warm_up([ours, theirs])
        for rate in 1000, 100:
            costs = alternate(args.pairs, partial(cost_per_record, rate=rate), [ours, theirs])
            for i, (what, unit) in enumerate([("CPU", "us"), ("syncs", "")]):
                table.row(f"{what} per record at {rate}/s / PostgreSQL", unit,
                          *([cost[i] for cost in side] for side in costs), less=True)
            table.row(f"bytes per record at {rate}/s, of PostgreSQL and its broker", "bytes",
                      [cost.written for cost in costs[1]])
            table.row(f"until a plain query sees it at {rate}/s, p99 / PostgreSQL", "ms",
                      *alternate(args.pairs, partial(visible_p99_ms, rate=rate), [ours, theirs]),
                      less=True, gate=120, gate_on="leat")
    if args.before:
        with on_leat(table, [PLAIN]) as new, on_leat(table, [PLAIN], args.before, "steady1") as old:
            warm_up([new, old])
            for rate in 1000, 100:
                costs = alternate(args.pairs, partial(cost_per_record, rate=rate), [new, old])
                before_row(table, f"CPU per record at {rate}/s",
                           *([cost.cpu_us for cost in side] for side in costs))


def bytes_until_exit(service: Service, must_checkpoint: bool) -> int:
    """Stops the server. Linux adds a child's counts to those of the parent that has reaped it."""
    service.http.close()
    service.request(f"/q/j0/one?id=x&min_position=in:0@{service.end() - 1}")
    before = bytes_written("self")
    service.server.process.terminate()
    service.server.process.wait()
    wals = Path(service.data).glob("jobs/*/*.db-wal")
    if must_checkpoint and any(wal.stat().st_size > 0 for wal in wals):
        raise SystemExit("bench: the server has stopped without a checkpoint")
    return bytes_written("self") - before


def bytes_per_record(table: Table, binaries: list[str], rate: int, records: int) -> list[float]:
    with ExitStack() as stack:
        services = [stack.enter_context(on_leat(table, [PLAIN], binary, f"steady-{i}"))
                    for i, binary in enumerate(binaries)]
        with producing(services, rate, records / rate):
            before = [bytes_written(s.server.pid) for s in services]
        # 0.2.0 can stop without a checkpoint, which counts in its favour.
        return [(bytes_until_exit(s, binary == LEAT) - b) / records
                for s, binary, b in zip(services, binaries, before, strict=True)]


def written(table: Table, args: argparse.Namespace) -> None:
    n = len(args.binaries)
    for rate, at_once, gate in (1000, 1, 3000), (100, args.pairs, 4000):
        runs = [x for _ in range(args.pairs // at_once)
                for x in bytes_per_record(table, args.binaries * at_once, rate, args.records)]
        table.row(f"bytes per record at {rate}/s / before", "bytes",
                  *(runs[i::n] for i in range(n)), less=True, gate=gate, gate_on="leat")


def settled_cpu_us(service: Service) -> float:
    with producing([service], 4000, 4.5):  # the WALs reach their full size, which a pause cuts
        pass
    return cost_per_record(service, 100).cpu_us


def jobs(table: Table, args: argparse.Namespace) -> None:
    with on_leat(table, [PLAIN] * 10, name="steady-ten") as ten, on_leat(table, [PLAIN]) as one:
        table.row("CPU per record of ten jobs at 100/s / one job", "us",
                  *alternate(args.pairs, settled_cpu_us, [ten, one]), less=True, gate=2)


def median_wait_ms(service: Service, waiter: str, rate: int) -> float:
    waits, published, seconds = [], service.end("out"), 1.2
    service.http.close()
    with service.connect() as c, producing([service], rate, seconds):
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            record = batch_of(order(PROBE))
            time.sleep(random.uniform(0.005, 0.035))
            start = time.monotonic()
            if waiter == "a command":
                service.request("/tickets", {})
            elif waiter == "an output":
                c.produce("in", 0, record)
                assert parse_batches(c.fetch("out", 0, published, max_wait_ms=30000).data)
                published += 1
            else:
                service.request(f"/q/j0/one?id=x&min_position=in:0@{c.produce('in', 0, record)[1]}")
            waits.append(time.monotonic() - start)
    return statistics.median(waits) * 1000


def latency(table: Table, args: argparse.Namespace) -> None:
    for waiter, code in WAITERS.items():
        with ExitStack() as stack:
            sides = [stack.enter_context(on_leat(table, [code], binary, f"steady-{i}"))
                     for i, binary in enumerate(args.binaries)]
            for rate in 0, 1000:
                table.row(f"latency of {waiter} beside {rate} records/s / before", "ms",
                          *alternate(args.pairs, partial(median_wait_ms, waiter=waiter, rate=rate),
                                     sides), less=True, gate=1.1 if args.before else None)


def backlog_cpu_us(table: Table, filled: str, side: tuple[str, str]) -> float:
    binary, code = side
    folder = Path(table.fresh("steady-shape"))
    shutil.copytree(filled, folder / "data")
    (folder / "job.lua").write_text(code)
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run([os.path.abspath(binary), "run", "job.lua", "--until", "end", "--data",
                           "data", "--kafka-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0",
                           "--registry-listen", "none"], cwd=folder, check=False,
                          capture_output=True, text=True, stdin=subprocess.DEVNULL)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    with closing(sqlite3.connect(folder / "data/jobs/shape/1.db")) as db:
        found = db.execute("select max(n), (select count(*) from _leat_parked) from orders")
        if found.fetchone() != (BACKLOG - 1, code == SHAPES[0][2]):
            raise SystemExit(f"bench: the job has wrong results:\n{code}\n{done.stderr}")
    return (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime) * 1e6 / BACKLOG


def shapes(table: Table, args: argparse.Namespace) -> None:
    start = int(time.time() * 1000) - BACKLOG
    with on_leat(table, [], args.before or LEAT) as broker:  # a newer build opens older data
        broker.load([order(-1, ROWS) | {"cents": "no number", "at": start},
                     *(order(n) | {"at": start + n} for n in range(BACKLOG))])
    codes = {"nothing more": shape(), **{name: code for name, _, code in SHAPES}}
    sides = [(binary, code) for code in codes.values() for binary in args.binaries]
    results = alternate(args.pairs, partial(backlog_cpu_us, table, broker.data), sides)
    plain, *others = ours = results[::len(args.binaries)]
    for (name, gate, _), runs in zip(SHAPES, others, strict=True):
        table.row(f"CPU per record with {name} / plain", "us", runs, plain, less=True, gate=gate)
    if args.before:
        for name, new, old in zip(codes, ours, results[1::2], strict=True):
            before_row(table, f"CPU per record of a backlog with {name}", new, old)


def main() -> int:
    parts = {"bytes": written, "rates": rates, "jobs": jobs, "latency": latency, "shapes": shapes}
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--pairs", type=int, default=5, help="rounds (5)")
    p.add_argument("--only", choices=parts, action="append")
    p.add_argument("--before", metavar="LEAT", help="an earlier binary, for every part but jobs")
    p.add_argument("--records", type=int, default=10000, help="records of a run of bytes (10000)")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"),
                   help="where the data goes: the disk that is measured")
    args = p.parse_args()
    args.binaries = [LEAT, args.before] if args.before else [LEAT]
    random.seed(1)
    table = Table(args.dir, f"Steady rates, {args.pairs} rounds")
    for name in args.only or parts:
        parts[name](table, args)
    for folder in Path(table.dir).glob("steady*"):
        shutil.rmtree(folder)
    return int(table.finish("bench-steady.json"))


if __name__ == "__main__":
    sys.exit(main())
