#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""make bench: runs the benchmarks whose results the manual publishes, in parts.

    tests/bench/parts.py [PART...] [--before LEAT] [--list]

A part takes 10 to 35 minutes on two cores, and needs a machine that is otherwise idle. Its output
is also written to build/bench-PART.txt. The exit code is 1 if a benchmark fails or misses a target;
the ones after it still run.
"""

import argparse
import os
import subprocess
import sys
import time

from servers import ROOT
from table import machine, machine_line

BEFORE = "[--before]"  # marks a benchmark that can also run another build
PARTS = {
    "broker": [
        f"run --pairs 3 {BEFORE}",
        "tls_and_acls.py",
        f"http_produce.py {BEFORE}",
        "schema_validation_cost.py",
        "topic_record_search.py --records 10000000 --check",
        "monitoring_cost.py streams",
        "monitoring_cost.py tab --pairs 4",
        "scaling.py --runs 2",
    ],
    "streams": [
        f"peers --kafka-records 400000 {BEFORE}",
        "peers --cluster",
    ],
    "flink": [f"flink/run --only small --pairs 3 {BEFORE}"],
    "state": [f"flink/run --only large --pairs 3 {BEFORE}"],
    "nexmark": [f"nexmark/run --pairs 3 {BEFORE}"],
    "jobs": [
        f"steady.py --pairs 3 {BEFORE}",
        "avro_vs_json.py --pairs 3",
        f"large_table.py {BEFORE}",
        f"publish_partition_fanout.py {BEFORE}",
        "job_tuning_options.py",
        "views/costs.py",
        "views/foreign_key_join.py --runs 2",
    ],
    "services": [
        "sinks.py",
        "sinks.py --failing",
        "postgres_sink.py",
        "postgres_sink.py --failing",
        "debezium_capture.py --pairs 3 --changes 100000 --warm-up 600000",
        "commands.py",
        "queries.py",
        "jwt_overhead.py",
        "search.py",
        "purge.py",
    ],
    "cluster": [
        "cluster.py --only rate,failover --mib 128 --kafka-kills 2",
        "failover.py --scale 0.5 --pairs 3",
        "shards.py --records 2000000 --pairs 3",
    ],
}


def commands(part, before):
    for line in PARTS[part]:
        words = ("tests/bench/" + line.replace(BEFORE, "")).split()
        yield words + (["--before", before] if before and BEFORE in line else [])


def run_part(part, before):
    """Returns the commands that failed or missed a target."""
    failed = []
    environment = {"LEAT": os.path.join(ROOT, "build/leat"), **os.environ, "PYTHONUNBUFFERED": "1"}
    part_start = time.monotonic()
    with open(os.path.join(ROOT, f"build/bench-{part}.txt"), "w", buffering=1) as log:

        def say(text):
            print(text, end="", flush=True)
            log.write(text)

        say(machine_line(machine()) + "\n\n")
        for command in commands(part, before):
            say(f"$ {' '.join(command)}\n")
            start = time.monotonic()
            with subprocess.Popen(
                [sys.executable, *command],
                cwd=ROOT,
                env=environment,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            ) as process:
                for line in process.stdout:
                    say(line)
            say(f"exit code {process.returncode} after {time.monotonic() - start:.0f} s\n\n")
            if process.returncode != 0:
                failed.append(" ".join(command))
        say(f"part {part} took {(time.monotonic() - part_start) / 60:.1f} minutes\n\n")
    return failed


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(PARTS))
    parser.add_argument(
        "--before", metavar="LEAT", type=os.path.abspath, help="another build to compare with"
    )
    parser.add_argument("--list", action="store_true", help="only print the commands")
    options = parser.parse_args()
    for part in options.parts:
        if part not in PARTS:
            parser.error(f'unknown part "{part}"; the parts are: {" ".join(PARTS)}')

    failed = []
    for part in options.parts or PARTS:
        if options.list:
            for command in commands(part, options.before):
                print(f"{part:9} {' '.join(command)}")
        else:
            failed += run_part(part, options.before)
    for command in failed:
        print(f"failed or missed a target: {command}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
