#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the effect of a second core, `commit`, partitions and indexes (docs/jobs/tuning.md).

    tests/bench/job_tuning_options.py [--rounds N]

Each row compares a job with one change ("leat") to the job without it ("the other"). They
alternate, and each run is `leat run --until end`, timed from process start to exit.
"""
import argparse
import os
import shutil
import sqlite3
import subprocess
import sys
import time

import servers
from large_table import JOB, run_to_end
from servers import LEAT, ROOT, Leat, build_programs
from table import Table

READINGS, DEVICES, KEYS = 1_000_000, 1000, 1_000_000
PARTITIONS = 1, 10, 100
INDEXES = {"no index": "", "an index on temp": '"temp"',
           "indexes on temp, hum and device": '"temp", "hum", "device"'}
SMALL = JOB.replace("bench.spread", "bench.readings").replace('"v"', '"temp"')
ROWS = '''job "rows" { version = 1 }
local rows = table "rows" [[ ts integer, device text, temp real, hum real,
                             primary key (ts, device) ]] { index = { %s } }
from "bench.readings" :into(rows)
'''
COPY = 'job "copy" { version = 1 }\nfrom "bench.readings" { format = "bytes" } :to "%s"\n'


def with_commit(job, commit):
    return job.replace("version = 1", f"version = 1, commit = {{ {commit} }}")


class Tuning(Table):
    def __init__(self, args):
        self.rounds = range(args.rounds)
        super().__init__(args.dir, f"medians (min-max); rounds: {args.rounds}")
        self.data = self.fresh("data")

    def fill(self):
        """Fills the input topics, and creates output topics for each round: a new job cannot
        publish to an earlier job's topic."""
        topics = ["bench.readings=1", "bench.spread=1"]
        topics += [f"out.{n}.{i}={n}" for n in PARTITIONS for i in self.rounds]
        flags = [word for topic in topics for word in ("--topic", topic)]
        with Leat(self, self.data, "--page-cache-acks", *flags) as server:
            for args in (("telemetry", server, READINGS, DEVICES, "bench.readings"),
                         ("spread", server, KEYS, KEYS, "bench.spread")):
                subprocess.run(servers.client(self, *args), check=True, stdout=subprocess.DEVNULL,
                               timeout=600)

    def compare(self, what, records, jobs):
        """Compares each job with the first. ROUND in a job is replaced by the round's number."""
        rates = {name: [] for name in jobs}
        for i in self.rounds:
            for name, job in jobs.items():
                cost = run_to_end(self, LEAT, job.replace("ROUND", str(i)), self.data)
                rates[name].append(records / cost["seconds"])
        first, *others = jobs
        for name in others:
            self.row(f"{what}: {name} / {first}", "records/s", rates[name], rates[first])

    def commits(self, what, records, job, settings):
        self.compare(what, records, {"default": job, **{s: with_commit(job, s) for s in settings}})

    def second_core(self):
        for what, job, records in ((f"{DEVICES:,} keys", SMALL, READINGS),
                                   (f"{KEYS:,} keys", JOB, KEYS)):
            pairs = [[run_to_end(self, LEAT, job, self.data, *flags)
                      for flags in ([], ["--no-second-core"])] for _ in self.rounds]
            self.row(f"{what}: a second core / none", "records/s",
                     *([records / p[i]["seconds"] for p in pairs] for i in (0, 1)))
            self.row(f"{what}, CPU: a second core / none", "s",
                     *([p[i]["cpu"] for p in pairs] for i in (0, 1)), less=True)

    def query(self):
        """Times a query with and without an index, on the database of the last indexed job."""
        db = sqlite3.connect(os.path.join(self.data, "jobs/rows/1.db"))
        micros = {"device": [], "+device": []}  # the plus keeps SQLite from using the index
        for _ in range(5):
            for column, times in micros.items():
                start = time.monotonic()
                db.execute(f"select * from rows where {column} = "
                           "(select device from rows limit 1)").fetchall()
                times.append((time.monotonic() - start) * 1e6)
        db.close()
        self.row("the rows of one device: with its index / without", "µs", *micros.values(),
                 less=True)


def main():
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--rounds", type=int, default=2, help="runs of each job (2)")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"),
                   help="where topics and files go: the disk that is measured")
    tuning = Tuning(p.parse_args())
    build_programs()
    tuning.fill()
    tuning.second_core()
    tuning.commits(f"{DEVICES:,} keys", READINGS, SMALL, ["records = 1000", 'every = "10ms"'])
    tuning.commits(f"{KEYS:,} keys", KEYS, JOB, ["records = 50000", 'every = "1s"'])
    tuning.compare("partitions written", READINGS,
                   {n: COPY % f"out.{n}.ROUND" for n in PARTITIONS})
    tuning.compare("partitions read", READINGS,
                   {n: SMALL.replace("bench.readings", f"out.{n}.ROUND") for n in PARTITIONS})
    tuning.compare("rows", READINGS, {name: ROWS % index for name, index in INDEXES.items()})
    tuning.query()
    shutil.rmtree(tuning.data)
    return tuning.finish("tuning.json")


if __name__ == "__main__":
    sys.exit(main())
