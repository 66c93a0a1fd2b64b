#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""make bench: a job's CPU cost of publishing to many partitions, compared with one partition.

    publish_partition_fanout.py [--pairs N] [--partitions N,N] [--records N] [--before LEAT]

The job `copy` of tests/bench/jobs publishes keyed readings without decoding them, so it shows the
cost of partitions most clearly. All measurements are the server's CPU time:

  behind    per record, while the job catches up on a topic that was filled before it started
  convert   the same for the job `convert`, which reads each record and changes a field
  opening   once, for the first records of all partitions, which creates their files
  burst     per record, when the job has caught up and 5,000 records arrive at once
  lone      per record, when they arrive one at a time and all go to one partition
"""
import argparse
import os
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import time
from contextlib import closing, contextmanager
from pathlib import Path

import servers
from servers import LEAT, ROOT, Leat, build_programs, cpu_seconds, remove_jobs
from table import Table

TOPIC, KEYS = "bench.readings", 100_000
FIRST, BURST, BURSTS, LONE = 20_000, 5000, 4, 500
UNITS = {"behind": "µs", "convert": "µs", "opening": "ms", "burst": "µs", "lone": "µs"}


class Fanout(Table):
    def __init__(self, args):
        self.args = args
        super().__init__(args.dir, f"medians (min-max); {args.pairs} alternating runs each of "
                                   f"{args.records} records")
        self.spent = Path(self.fresh("fanout"))
        self.data = self.spent / "data"

    def send(self, server, verb, count, size):
        subprocess.run(servers.client(self, verb, server, count, size, TOPIC), check=True,
                       stdout=subprocess.DEVNULL, timeout=600)

    def fill(self, name, records):
        data = self.fresh(name)
        with Leat(self, data, "--page-cache-acks", "--topic", TOPIC + "=1") as server:
            self.send(server, "telemetry", records, KEYS)
        return data

    @contextmanager
    def serve(self, binary, job, filled, partitions):
        """Runs a server. Its files are truncated afterwards, and deleted only at the end: ext4
        without a journal is slow to create files where many have just been deleted."""
        shutil.copytree(filled, self.data)
        self.job_file = self.data / f"jobs/{job}/1.db"
        source = os.path.join(ROOT, f"tests/bench/jobs/{job}.lua")
        with Leat(self, self.data, source, "--topic", f"{TOPIC}.out={partitions}",
                  binary=binary) as server:
            yield server
        for file in self.data.rglob("*.log"):
            os.truncate(file, 0)
        remove_jobs(self.data)
        self.data.rename(tempfile.mkdtemp(dir=self.spent))

    def cpu_at(self, server, records):
        """Waits until the job has published `records` records, and returns the server's CPU
        seconds."""
        limit = time.monotonic() + 600
        with closing(sqlite3.connect(self.job_file, timeout=60)) as db:
            while db.execute("select total(published_seq + 1) from _leat_relay").fetchone()[0] \
                    < records:
                if time.monotonic() > limit:
                    raise SystemExit(f"bench: the job has not published {records} records")
                time.sleep(0.02)
        return cpu_seconds(server.pid)

    def run(self, binary, few, many, partitions):
        with self.serve(binary, "copy", few, partitions) as server:
            opened = self.cpu_at(server, FIRST)
            for i in range(1, BURSTS + 1):
                self.send(server, "telemetry", BURST, KEYS)
                bursts = self.cpu_at(server, FIRST + i * BURST)
            self.send(server, "latency", LONE - 201, 100)  # the client adds 201 warm-up records
            lone = self.cpu_at(server, FIRST + BURSTS * BURST + LONE)
        behind = {}
        for job in ("copy", "convert"):
            with self.serve(binary, job, many, partitions) as server:
                whole = self.cpu_at(server, FIRST + self.args.records)
            behind[job] = (whole - opened) / self.args.records * 1e6
        return {"behind": behind["copy"], "convert": behind["convert"], "opening": opened * 1e3,
                "burst": (bursts - opened) / (BURSTS * BURST) * 1e6,
                "lone": (lone - bursts) / LONE * 1e6}

    def compare(self):
        few, many = self.fill("few", FIRST), self.fill("many", FIRST + self.args.records)
        counts, before = self.args.partitions, self.args.before
        runs = {(binary, n): [] for n in counts for binary in (LEAT, before) if binary}
        order = list(runs)
        for _ in range(self.args.pairs):
            order.reverse()
            for binary, n in order:
                runs[binary, n].append(self.run(binary, few, many, n))
        shutil.rmtree(self.spent)
        for what, unit in UNITS.items():
            of = {case: [run[what] for run in found] for case, found in runs.items()}
            for n in counts[1:]:
                self.row(f"{what}, CPU, {n:,} partitions / {counts[0]:,}", unit, of[LEAT, n],
                         of[LEAT, counts[0]], less=True,
                         gate=1.5 if what in ("behind", "convert") else None)
            for n in counts if before else []:
                self.row(f"{what}, CPU, {n:,} partitions / before", unit, of[LEAT, n],
                         of[before, n], less=True)


def main():
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--pairs", type=int, default=3, help="alternating runs per row (3)")
    p.add_argument("--partitions", type=lambda s: [int(n) for n in s.split(",")],
                   default=[1, 10, 100, 1000],
                   help="partitions of the output; the first is the yardstick (1,10,100,1000)")
    p.add_argument("--records", type=int, default=2_000_000, help="records to work off (2000000)")
    p.add_argument("--before", metavar="LEAT", help="another build, which is measured as well")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"),
                   help="where topics and files go: the disk that is measured")
    fanout = Fanout(p.parse_args())
    build_programs()
    fanout.compare()
    return fanout.finish("fanout.json")


if __name__ == "__main__":
    sys.exit(main())
