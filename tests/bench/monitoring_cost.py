#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the overhead of monitoring a server. LEAT should be an optimised binary.

    monitoring_cost.py streams [--streams N]           memory with N readers of /v1/events
    monitoring_cost.py tab [--records N] [--pairs N]   a job's speed with and without a tab

A "tab" simulates the console's Overview page without a browser: the event stream, and the history
every 5 s. The exit code is 1 above 64 MiB, or below 0.99 of the throughput.

Consecutive runs differ by 20% on a shared machine. So two servers, one with a tab, read the same
records concurrently on one core, and their total CPU times are compared.
"""
import argparse
import contextlib
import json
import os
import re
import resource
import statistics
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from servers import remove_jobs

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, until

BATCH = 5000
JOB = """job "totals" { version = 1 }
from "in" :by "id" :aggregate { n = count(), total = sum "n" } :into "totals"
query "n" { sql = "select sum(n) as n from totals" }
"""


def with_job() -> Server:
    server = Server("--topic", "in=1")
    server.args.append(server.file("totals.lua", JOB))
    return server


def metric(server: Server, name: str) -> float:
    return float(re.findall(rf"(?m)^{name}\S* (.*)", server.get("/metrics").body)[0])


def streams(server: Server, n: int) -> bool:
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(server.events("/v1/events")) for _ in range(n)]
        first = readers[-1].until("status").json["uptime_ms"]
        later = [readers[-1].until("status").data for _ in range(3)]
        for reader in readers[:-1]:
            while reader.until("status").json["uptime_ms"] < first:
                pass
            assert [reader.until("status").data for _ in later] == later, "statuses differ"
        assert metric(server, "leat_http_streams") == n
        status = Path(f"/proc/{server.process.pid}/status").read_text()
        peak = int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) / 1024
    until("the streams are gone", lambda: metric(server, "leat_http_streams") == 0)
    print(f"{n} streams got the same statuses; the whole server took at most {peak:.1f} MiB")
    return peak <= 64


@contextlib.contextmanager
def open_tab(server: Server) -> Iterator[None]:
    closed = threading.Event()

    def show() -> None:
        seconds = 0
        while not closed.is_set() and events.until("status"):
            if seconds % 5 == 0:
                server.get("/v1/history?of=in,out,lag")
            seconds += 1

    with server.events("/v1/events") as events:
        thread = threading.Thread(target=show)
        thread.start()
        try:
            yield
        finally:
            closed.set()
            thread.join()


def throughput(server: Server, records: int, watched: bool) -> float:
    # Pin this process to one core. The server inherits the affinity.
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    server.terminate()
    remove_jobs(server.data)
    server.start()
    with open_tab(server) if watched else contextlib.nullcontext():
        position = {"Leat-Min-Position": f"in:0@{records - 1}"}
        until("all is read", lambda: server.get("/q/totals/n", position).status == 200, 600)
        server.settled("totals")
        return records / metric(server, "process_cpu_seconds_total")


def share_of_a_core(server: Server, seconds: int = 5) -> float:
    before = metric(server, "process_cpu_seconds_total")
    time.sleep(seconds)
    return (metric(server, "process_cpu_seconds_total") - before) / seconds


def tab(server: Server, twin: Server, records: int, pairs: int) -> bool:
    alone = share_of_a_core(server)
    with open_tab(server):
        print(f"idle: {alone:.3%} of a core without a tab, {share_of_a_core(server):.3%} with one")
    data = batch([(None, json.dumps({"id": i % 500, "n": i}).encode()) for i in range(BATCH)])
    with server.connect() as a, twin.connect() as b:
        for _ in range(records // BATCH):
            assert a.produce("in", 0, data)[0] == b.produce("in", 0, data)[0] == 0
    ratios = []
    for _ in range(pairs):
        with ThreadPoolExecutor() as both:
            plain, watched = both.map(throughput, (server, twin), (records, records), (False, True))
        ratios.append(watched / plain)
        print(f"{plain:,.0f} records/s without a tab, {watched:,.0f} with one")
        server, twin = twin, server
    median = statistics.median(ratios)
    print(f"with / without: {median:.3f} (from {min(ratios):.3f} to {max(ratios):.3f})")
    return median >= 0.99


def main() -> int:
    p = argparse.ArgumentParser(description="what it costs to watch a server")
    p.add_argument("what", choices=["streams", "tab"])
    p.add_argument("--streams", type=int, default=1000)
    p.add_argument("--records", type=int, default=5_000_000)
    p.add_argument("--pairs", type=int, default=8)
    args = p.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with with_job() as server:
        if args.what == "streams":
            return int(not streams(server, args.streams))
        with with_job() as twin:
            return int(not tab(server, twin, max(args.records // BATCH, 1) * BATCH, args.pairs))


if __name__ == "__main__":
    sys.exit(main())
