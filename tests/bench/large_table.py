#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""make bench: how much slower a job gets while its table grows.

    tests/bench/large_table.py [--keys N] [--runs N] [--before LEAT]

A job counts and sums one record for each key, in an order that scatters the writes over the table.
The benchmark reports the time per 100,000 records at around half a million rows, and again in the
last tenth of the input. The times come from the job's _leat_commits table, without the final batch.
With --before, runs of another build alternate with runs of this build.
"""
import argparse
import os
import resource
import shutil
import sqlite3
import subprocess
import sys
import time
from pathlib import Path

import servers
from servers import LEAT, ROOT, Leat, build_programs, remove_jobs
from table import Table

EARLY = 400_000, 600_000
JOB = '''job "totals" { version = 1 }
from "bench.spread" :by "device" :aggregate { n = count(), total = sum "v" } :into "totals"
'''


def ms_per_100k(steps, first, last):
    """Returns ms per 100,000 records from record `first` to `last`, interpolated within batches."""
    ms = done = 0
    for records, took in steps:
        ms += took * max(0, min(last, done + records) - max(first, done)) / records
        done += records
    return ms * 100_000 / (last - first)


def run_to_end(table, binary, job, data, *flags):
    """Runs a job's source from its first record. Returns the process's resource usage by name."""
    file = Path(table.dir, "job.lua")
    file.write_text(job)
    remove_jobs(data)
    command = [binary, "run", str(file), "--until", "end", "--data", data, *flags,
               "--kafka-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0"]
    table.saw(command)
    was, start = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    seconds, now = time.monotonic() - start, resource.getrusage(resource.RUSAGE_CHILDREN)
    return {"seconds": seconds, "written": (now.ru_oublock - was.ru_oublock) * 512 / 1e6,
            "cpu": now.ru_utime + now.ru_stime - was.ru_utime - was.ru_stime}


class LargeTable(Table):
    def __init__(self, args):
        self.args = args
        super().__init__(args.dir, f"{args.keys:,} keys; runs: {args.runs}; "
                                   f"the other: {args.before or 'none'}")

    def fill(self, data):
        keys = self.args.keys
        with Leat(self, data, "--page-cache-acks", "--topic", "bench.spread=1") as server:
            subprocess.run(servers.client(self, "spread", server, keys, keys, "bench.spread"),
                           check=True, stdout=subprocess.DEVNULL, timeout=600)

    def run(self, binary, data):
        cost = run_to_end(self, binary, JOB, data)
        db = sqlite3.connect(os.path.join(data, "jobs/totals/1.db"))
        counted = db.execute("select sum(n) from totals").fetchone()[0]
        # A commit's `wall` is the time at which its batch started, so a batch's duration is the
        # difference to the next commit's `wall`.
        steps = db.execute("select records, lead(wall) over (order by id) - wall "
                           "from _leat_commits where records > 0 order by id").fetchall()[:-1]
        db.close()
        if counted != self.args.keys:
            raise SystemExit(f"bench: {binary} has counted {counted} records")
        end = sum(records for records, _ in steps)
        early, late = ms_per_100k(steps, *EARLY), ms_per_100k(steps, end * 0.9, end)
        return {**cost, "early": early, "late": late, "slower": late / early, "step": steps[-1][0]}

    def compare(self, data):
        ours, other = [], []
        for _ in range(self.args.runs):
            ours.append(self.run(LEAT, data))
            if self.args.before:
                other.append(self.run(self.args.before, data))
        for key, name, unit in (("early", "100,000 records at half a million rows", "ms"),
                                ("late", "100,000 records at the end", "ms"),
                                ("slower", "at the end / at half a million rows", "times"),
                                ("step", "a step at the end", "records"),
                                ("seconds", "the whole run", "s"),
                                ("cpu", "the whole run, CPU", "s"),
                                ("written", "the whole run, written", "MB")):
            self.row(name, unit, [r[key] for r in ours], [r[key] for r in other],
                     less=key != "step", gate=3 if key == "slower" else None, gate_on="leat")


def main():
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--keys", type=int, default=10_000_000, help="rows at the end (10000000)")
    p.add_argument("--runs", type=int, default=1, help="runs of each build (1)")
    p.add_argument("--before", metavar="LEAT", help="another build, to measure beside this one")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"),
                   help="where topics and files go: the disk that is measured")
    args = p.parse_args()
    if args.keys < 2_000_000:
        p.error("--keys must be at least 2000000")
    bench = LargeTable(args)
    build_programs()
    data = bench.fresh("data")
    bench.fill(data)
    bench.compare(data)
    shutil.rmtree(data)
    return bench.finish("large_table.json")


if __name__ == "__main__":
    sys.exit(main())
