#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures two shards on two cores against one job held to one core (docs/operate/shards.md).

    tests/bench/shards.py [--pairs N] [--records N] [-k JOB]

The two alternate on the same backlog. Each run is `leat run --until end`, timed from the start of
the process to the last commit of its slowest shard, and both must have counted every record.
"""
import argparse
import os
import random
import resource
import shutil
import sqlite3
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path

from servers import LEAT, ROOT, Leat, remove_jobs
from table import Table

GOAL = 1.6
KEYS, PARTITIONS, START_MS = 100_000, 6, 1_767_225_600_000
HEAD = 'job "bench" { version = 1, shards = "by key" }\n'
SOURCE = 'from "readings" { key = "device", time = "ts", disorder = "1s" }\n'
# Each job leaves a table `counted`, whose column n adds up to the number of records.
JOBS = {
    "windows": HEAD + SOURCE + """:by "device" :window { size = "1h" }
        :aggregate { n = count(), total = sum "temp", high = max "temp" } :into "counted" """,
    "projection": HEAD + """local counted = table "counted" [[ device text primary key,
            n integer not null default 0, total real not null default 0 ]]
        """ + SOURCE + """:match "type" {
            reading = counted:add("device", { n = 1, total = "temp" }) }""",
    "lua": HEAD + SOURCE + """:map(function(v)
            return { f = v.temp * 1.8 + 32, label = string.format("%s/%d", v.type, v.ts % 7) } end)
        :aggregate { n = count(), total = sum "f", label = last "label" } :into "counted" """,
}


class Shards(Table):
    def __init__(self, args):
        self.args = args
        super().__init__(args.dir, f"{args.records:,} records, {KEYS:,} keys; pairs: {args.pairs}; "
                                   "the other: one job on one core")
        self.data = self.fresh("data")
        self.cores = sorted(os.sched_getaffinity(0))[:2]
        if len(self.cores) < 2:
            raise SystemExit("bench: this needs two cores")

    def fill(self):
        r, path = random.Random(1), Path(self.dir, "readings.jsonl")
        with path.open("w") as f:
            for i in range(self.args.records):
                f.write(f'{{"type":"reading","device":"d{r.randrange(KEYS):06}",'
                        f'"ts":{START_MS + i},"temp":{r.randrange(400) / 10}}}\n')
        with Leat(self, self.data, "--page-cache-acks", "--topic",
                  f"readings={PARTITIONS}") as server, path.open() as lines:
            subprocess.run([LEAT, "produce", "readings", "--key", "device", "--brokers",
                            server.kafka], stdin=lines, check=True, stdout=subprocess.DEVNULL)
        path.unlink()

    def run(self, job, shards):
        """Returns the records per second and the CPU seconds of a run on `shards` cores."""
        file = Path(self.dir, "job.lua")
        file.write_text(job)
        remove_jobs(self.data)
        command = ["taskset", "-c", ",".join(map(str, self.cores[:shards])), LEAT, "run", str(file),
                   "--until", "end", "--shards", f"bench={shards}", "--data", self.data,
                   "--kafka-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0",
                   "--registry-listen", "127.0.0.1:0"]
        self.saw(command)
        was, started = resource.getrusage(resource.RUSAGE_CHILDREN), time.time()
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        now, counted, ended = resource.getrusage(resource.RUSAGE_CHILDREN), 0, 0.0
        for path in Path(self.data, "jobs").glob("**/1.db"):
            with closing(sqlite3.connect(path)) as db:
                counted += db.execute("select sum(n) from counted").fetchone()[0]
                ms, = db.execute("select max(wall + micros / 1e3) from _leat_commits "
                                 "where records > 0").fetchone()
                ended = max(ended, ms / 1e3)
        if counted != self.args.records:
            raise SystemExit(f"bench: {shards} shards have counted {counted} records")
        return (counted / (ended - started),
                now.ru_utime + now.ru_stime - was.ru_utime - was.ru_stime)

    def compare(self, name):
        pairs = [[self.run(JOBS[name], n) for n in (2, 1)] for _ in range(self.args.pairs)]
        rates, cpu = ([[pair[i][k] for pair in pairs] for i in (0, 1)] for k in (0, 1))
        self.row(f"{name}: two shards / one job", "records/s", *rates, gate=GOAL)
        self.row(f"{name}, CPU: two shards / one job", "s", *cpu, less=True)


def main():
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--pairs", type=int, default=5, help="pairs of runs of each job (5)")
    p.add_argument("--records", type=int, default=4_000_000, help="the backlog (4,000,000)")
    p.add_argument("-k", choices=JOBS, help="run only this job")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"),
                   help="where topics and files go: the disk that is measured")
    args = p.parse_args()
    bench = Shards(args)
    bench.fill()
    for name in [args.k] if args.k else JOBS:
        bench.compare(name)
    shutil.rmtree(bench.data)
    return bench.finish("shards.json")


if __name__ == "__main__":
    sys.exit(main())
