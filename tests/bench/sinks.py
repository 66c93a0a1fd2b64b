#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures HTTP sinks beside bare libcurl, in alternating runs against the same receiver.

    tests/bench/sinks.py [--failing] [--pairs N] [--scale F] [--program BENCH_WEBHOOKS]

leat reads a backlog of 200-byte records with 1,000 keys, queues each durably, signs and sends it.
libcurl only signs and sends. The receiver measures the rate, from the first request to the last.

With --failing, each of 100,000 records has its own key, and half of the keys fail for good. The
rate of the others is compared with that of a run in which none fails.
"""
import argparse
import base64
import os
import random
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from servers import ROOT, Leat, backlog, build_programs, cpu_seconds, program
from table import Table

KEYS, BODY_BYTES = 1000, 200


def record(i: int, keys: int = KEYS, status: int = 0) -> str:
    fail = f'"fail":{status},' if status else ""
    start = f'{{"id":{i},{fail}"customer":"customer-{i % keys}","note":"'
    return start.ljust(BODY_BYTES - 2, "x") + '"}'


class Bench:
    def __init__(self, table: Table, webhooks: str) -> None:
        self.table, self.webhooks = table, webhooks
        self.cpu_us: list[float] = []  # leat's CPU time per record, for each run

    @contextmanager
    def receiver(self, count: int, delay_ms: int) -> Iterator[tuple[str, IO[str]]]:
        """Yields the URL, and the stream on which the rate appears."""
        command = ["timeout", "300", self.webhooks, "receive", str(count), str(delay_ms)]
        self.table.saw(command[2:])
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdout is not None
            try:
                yield f"http://127.0.0.1:{int(process.stdout.readline())}/hooks", process.stdout
            finally:
                process.terminate()

    def bare(self, count: int, in_flight: int, delay_ms: int) -> float:
        with self.receiver(count, delay_ms) as (url, out):
            subprocess.run([self.webhooks, "send", url, str(count), str(in_flight)], check=True)
            return float(out.readline())

    def leat(self, count: int, in_flight: int, delay_ms: int, batched: int = 1) -> float:
        return self.deliver(backlog(self.table, count, record), count, in_flight, delay_ms, batched)

    def healthy(self, count: int, name: str, failing: dict[int, int]) -> float:
        """Returns the rate of the records that have no status in `failing`."""
        data = backlog(self.table, count, lambda i: record(i, count, failing.get(i, 0)), name)
        return self.deliver(data, count - len(failing), 16, 0, 1)

    def deliver(self, data: str, count: int, in_flight: int, delay_ms: int, batched: int) -> float:
        files = Path(self.table.fresh("files"))
        os.sync()
        (files / "secret").write_bytes(b"whsec_" + base64.b64encode(os.urandom(32)))
        (files / "job.lua").write_text(
            f'job "hooks" {{ edition = 4 }}\nfrom "orders" :http("crm", {{ batch = {batched} }})')
        with self.receiver(count, delay_ms) as (url, out):
            (files / "leat.lua").write_text(
                f'return {{ jobs = {{ "job.lua" }}, sinks = {{ crm = {{ http = "{url}", '
                f'secret_file = "secret", concurrency = {in_flight} }} }} }}')
            with Leat(self.table, data, files / "leat.lua") as server:
                rate = float(out.readline())
                self.cpu_us.append(cpu_seconds(server.pid) * 1e6 / count)
                return rate

    def cpu_note(self, runs: int) -> str:
        return f"{sorted(self.cpu_us[-runs:])[runs // 2]:.1f} us of CPU a record"


def measure(bench: Bench, pairs: int, scale: float) -> None:
    count = int(100_000 * scale)
    single, bare = zip(*((bench.leat(count, 16, 0), bench.bare(count, 16, 0))
                         for _ in range(pairs)), strict=True)
    bench.table.row("signed POST of 200 bytes, 16 in flight", "records/s", single, bare, gate=0.6,
                    note=bench.cpu_note(pairs))
    batched = [bench.leat(3 * count, 16, 0, 100) for _ in range(pairs)]
    bench.table.row("100 records a request, beside leat without batches", "records/s", batched,
                    single, gate=3, note=bench.cpu_note(pairs))
    for in_flight in 1, 16, 64:
        count = in_flight * max(10, int(75 * scale))
        ours, bare = zip(*((bench.leat(count, in_flight, 20), bench.bare(count, in_flight, 20))
                           for _ in range(pairs)), strict=True)
        bench.table.row(f"the receiver takes 20 ms, {in_flight} in flight", "records/s", ours, bare,
                        gate=0.9)


def measure_failing(bench: Bench, pairs: int, scale: float) -> None:
    count = int(100_000 * scale)
    orders = {"random": random.Random(1).sample(range(count), count // 2),
              "alternating": list(range(0, count, 2)), "first": list(range(count // 2))}
    for status in 500, 422:
        for order, keys in orders.items():
            failing = dict.fromkeys(keys, status)
            ours, calm = zip(*((bench.healthy(count, f"{order}-{status}", failing),
                                bench.healthy(count, "calm", {}))
                               for _ in range(pairs)), strict=True)
            bench.table.row(f"half of the keys get {status}: {order}", "records/s", ours, calm,
                            gate=1 / 3)


def main() -> int:
    p = argparse.ArgumentParser(description="HTTP sinks beside bare libcurl")
    p.add_argument("--failing", action="store_true", help="measure healthy beside failing keys")
    p.add_argument("--pairs", type=int, default=3)
    p.add_argument("--scale", type=float, default=1, help="a factor for the numbers of records")
    p.add_argument("--program", help="bench_webhooks; without it, the release build's")
    args = p.parse_args()
    if args.program is None:
        build_programs()
    directory = os.path.join(ROOT, "build/bench-sinks")
    shutil.rmtree(directory, ignore_errors=True)
    other = "leat without failures" if args.failing else "bare libcurl"
    table = Table(directory, f"beside {other}, on loopback")
    run = measure_failing if args.failing else measure
    run(Bench(table, args.program or program("webhooks")), args.pairs, args.scale)
    shutil.rmtree(directory)
    return int(table.finish("bench-sinks-failing.json" if args.failing else "bench-sinks.json"))


if __name__ == "__main__":
    sys.exit(main())
