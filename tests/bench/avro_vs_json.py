#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""make bench: compares a job on Avro and on Protobuf with the same job on JSON, in one run.

    tests/bench/avro_vs_json.py [--pairs N] [--keys N,N] [--records N] [--instructions]

The jobs `native` and `lua` of tests/bench/jobs read the same readings, as JSON without a schema,
and as Avro and Protobuf through a subject. Each run is `leat run --until end`, timed from process
start to exit. The formats alternate, and must produce the same table.

With --instructions, Valgrind counts the instructions of the job's turns instead, on one thread.
That result is stable on a busy machine.
"""
import argparse
import json
import os
import resource
import sqlite3
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

import servers
from servers import LEAT, ROOT, Leat, build_programs, remove_jobs
from table import Table

# The fields in the order in which client.c writes them.
FIELDS = {"device": "string", "site": "string", "ts": "long", "temp": "double", "hum": "double",
          "status": "string", "seq": "int", "fw": "string", "rssi": "int"}
SCHEMA = {"type": "record", "name": "Reading",
          "fields": [{"name": name, "type": kind} for name, kind in FIELDS.items()]}
PROTO_TYPES = {"string": "string", "long": "int64", "double": "double", "int": "int32"}
PROTO = 'syntax = "proto3"; message Reading {' + "".join(
    f" {PROTO_TYPES[kind]} {name} = {i};" for i, (name, kind) in enumerate(FIELDS.items(), 1)) + "}"
# client.c expects the ids 1 and 2.
SUBJECTS = {"avro": {"schema": json.dumps(SCHEMA)},
            "protobuf": {"schema": PROTO, "schemaType": "PROTOBUF"}}
SOURCES = {"json": 'from "bench.readings"'} | {
    form: f'from "bench.{form}" {{ schema = "bench.{form}-value" }}' for form in SUBJECTS}
# Commits are by record count, so that Valgrind's slowness adds none.
COMMITS = 'version = 1, commit = { records = 100000, every = "1m" }'


def children_cpu():
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


class Formats(Table):
    def __init__(self, args):
        self.args = args
        super().__init__(args.dir, f"medians (min-max); {args.pairs} alternating runs each of "
                                   f"{args.records} records")

    def fill(self, data, keys):
        with Leat(self, data, "--page-cache-acks", "--topic", "bench.readings=1",
                  "--topic", "bench.avro=1", "--topic", "bench.protobuf=1",
                  "--registry-listen", "127.0.0.1:0") as server:
            for number, (form, body) in enumerate(SUBJECTS.items(), 1):
                request = urllib.request.Request(
                    f"http://{server.registry}/subjects/bench.{form}-value/versions",
                    json.dumps(body).encode(), {"Content-Type": "application/json"})
                with urllib.request.urlopen(request, timeout=60) as answer:
                    assert json.load(answer)["id"] == number
            for verb, topic in [("telemetry", "bench.readings"),
                                *((form, f"bench.{form}") for form in SUBJECTS)]:
                subprocess.run(servers.client(self, verb, server, self.args.records, keys, topic),
                               check=True, stdout=subprocess.DEVNULL, timeout=600)

    def run(self, data, job, form):
        """Returns records per second, CPU ns or instructions per record, and the table."""
        file = Path(self.dir, f"{job}.lua")
        text = Path(ROOT, f"tests/bench/jobs/{job}.lua").read_text()
        if self.args.instructions:
            text = text.replace("version = 1", COMMITS)
        file.write_text(text.replace(SOURCES["json"], SOURCES[form]))
        remove_jobs(data)
        command = [LEAT, "run", str(file), "--until", "end", "--data", data,
                   "--kafka-listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0",
                   "--registry-listen", "127.0.0.1:0"]
        counts = Path(self.dir, f"{job}-{form}.callgrind")
        if self.args.instructions:
            command = ["valgrind", "-q", "--tool=callgrind", "--toggle-collect=job_turn",
                       f"--callgrind-out-file={counts}", *command, "--no-second-core"]
        self.saw(command)
        start, cpu = time.monotonic(), children_cpu()
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        rate = self.args.records / (time.monotonic() - start)
        cpu = (children_cpu() - cpu) / self.args.records * 1e9
        if self.args.instructions:
            cpu = int(counts.read_text().rpartition("totals:")[2]) / self.args.records
        db = sqlite3.connect(os.path.join(data, f"jobs/{job}/1.db"))
        sums = db.execute("select count(*), sum(n), round(sum(total), 2), min(low), max(high) "
                          "from readings").fetchone()
        db.close()
        return rate, cpu, sums

    def compare(self, data, job, keys):
        rates, cpus = {form: [] for form in SOURCES}, {form: [] for form in SOURCES}
        forms = list(SOURCES)
        for _ in range(self.args.pairs):
            forms.reverse()
            runs = {form: self.run(data, job, form) for form in forms}
            if len({run[2] for run in runs.values()}) > 1 or not runs["json"][2][0]:
                raise SystemExit(f"bench: {job}: the tables differ: {runs}")
            for form in forms:
                rates[form].append(runs[form][0])
                cpus[form].append(runs[form][1])
        for form in SUBJECTS:
            what, versus = f"{job}, {keys:,} devices", f"{form.title()} / JSON"
            if self.args.instructions:
                self.row(f"{what}, instructions, {versus}", "/record", cpus[form], cpus["json"],
                         less=True, gate=1)
                continue
            self.row(f"{what}, {versus}", "records/s", rates[form], rates["json"], gate=1)
            self.row(f"{what}, CPU per record, {versus}", "ns", cpus[form], cpus["json"], less=True)


def main():
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--pairs", type=int, default=5, help="alternating runs per row (5)")
    p.add_argument("--keys", type=lambda s: [int(k) for k in s.split(",")],
                   default=[1000, 100_000], help="key counts (1000,100000)")
    p.add_argument("--records", type=int, default=2_000_000, help="records in a topic (2000000)")
    p.add_argument("--instructions", action="store_true", help="count instructions with Valgrind")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"),
                   help="where topics and files go: the disk that is measured")
    formats = Formats(p.parse_args())
    build_programs()
    for keys in formats.args.keys:
        data = formats.fresh("data")
        formats.fill(data, keys)
        for job in "native", "lua":
            formats.compare(data, job, keys)
    return formats.finish("formats.json")


if __name__ == "__main__":
    sys.exit(main())
