#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""What it costs to watch a server. LEAT names the binary, which should be an optimised one.

    tests/bench/watching.py streams [--streams N]           memory with N readers of /v1/events
    tests/bench/watching.py tab [--records N] [--pairs N]   a job's speed with and without a tab

A tab is the requests of the console's Overview, without a browser: the events, and the history
every 5 s. The exit code is 1 above 64 MiB, or below 0.99 of the throughput.
"""
import argparse
import contextlib
import json
import re
import resource
import shutil
import statistics
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, until

BATCH = 5000
JOB = """job "totals" { version = 1 }
from "in" :by "id" :aggregate { n = count(), total = sum "n" } :into "totals"
query "n" { sql = "select sum(n) as n from totals" }
"""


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


def throughput(server: Server, records: int, watched: bool, clock: str) -> float:
    server.terminate()
    shutil.rmtree(Path(server.data, "jobs"))
    server.start()
    with open_tab(server) if watched else contextlib.nullcontext():
        position = {"Leat-Min-Position": f"in:0@{records - 1}"}
        until("all is read", lambda: server.get("/q/totals/n", position).status == 200, 600)
        server.settled("totals")
        return records / metric(server, clock)


def share_of_a_core(server: Server, seconds: int = 5) -> float:
    before = metric(server, "process_cpu_seconds_total")
    time.sleep(seconds)
    return (metric(server, "process_cpu_seconds_total") - before) / seconds


def tab(server: Server, records: int, pairs: int, clock: str) -> bool:
    alone = share_of_a_core(server)
    with open_tab(server):
        print(f"idle: {alone:.3%} of a core without a tab, {share_of_a_core(server):.3%} with one")
    data = batch([(None, json.dumps({"id": i % 500, "n": i}).encode()) for i in range(BATCH)])
    with server.connect() as c:
        for _ in range(records // BATCH):
            assert c.produce("in", 0, data)[0] == 0
    ratios = []
    for pair in range(pairs):
        rates = {watched: throughput(server, records, watched, clock)
                 for watched in (pair % 2 == 0, pair % 2 == 1)}
        ratios.append(rates[True] / rates[False])
        print(f"{rates[False]:,.0f} records/s without a tab, {rates[True]:,.0f} with one")
    median = statistics.median(ratios)
    print(f"with / without: {median:.3f} (from {min(ratios):.3f} to {max(ratios):.3f})")
    return median >= 0.99


def main() -> int:
    p = argparse.ArgumentParser(description="what it costs to watch a server")
    p.add_argument("what", choices=["streams", "tab"])
    p.add_argument("--streams", type=int, default=1000)
    p.add_argument("--records", type=int, default=5_000_000)
    p.add_argument("--pairs", type=int, default=8)
    p.add_argument("--cpu", dest="clock", action="store_const", const="process_cpu_seconds_total",
                   default="leat_job_step_duration_seconds_sum",
                   help="go by the server's CPU time, for a busy machine")
    args = p.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    server = Server("--topic", "in=1")
    server.args.append(server.file("totals.lua", JOB))
    with server:
        if args.what == "streams":
            return int(not streams(server, args.streams))
        return int(not tab(server, max(args.records // BATCH, 1) * BATCH, args.pairs, args.clock))


if __name__ == "__main__":
    sys.exit(main())
