# SPDX-License-Identifier: Apache-2.0
"""Compares instructions per record for the jobs of tests/bench/jobs between two release builds.

    instruction_counts.py OLD NEW [--records N] [--within PERCENT] [--whole]

Valgrind counts the instructions inside job_turn, so the results are stable on a busy machine and
show changes that are too small to time. Fails if NEW exceeds OLD by the given percentage. Records
have three fields; with --whole they have the nine fields and 1,000 keys of tests/bench/peers.
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from table import machine, machine_line

from tests.support.server import ROOT, Server

# The job commits by record count, not by time, so valgrind's slowness adds no commits.
SETTINGS = 'version = 1, commit = { records = 10000, every = "1m" }'


def reading(i: int, whole: bool) -> dict[str, object]:
    used = {"device": f"d{i % 100}", "status": "ok" if i % 20 else "fault", "temp": i % 400 / 10}
    rest = {"device": f"sensor-{i % 1000:07}", "site": f"plant-{i % 50:02}", "ts": 10**12 + i,
            "hum": 30 + i % 200 / 4, "seq": i, "fw": f"2.14.{i % 10}", "rssi": -40 - i % 50}
    return used | rest if whole else used


def instructions(binary: str, job: Path, data: str) -> int:
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(data, f"{folder}/data")
        Path(folder, "job.lua").write_text(job.read_text().replace("version = 1", SETTINGS))
        subprocess.run(["valgrind", "-q", "--tool=callgrind", "--toggle-collect=job_turn",
                        "--callgrind-out-file=counts", os.path.abspath(binary), "run", "job.lua",
                        "--until", "end", "--data", "data", "--kafka-listen", "127.0.0.1:0",
                        "--http-listen", "127.0.0.1:0"],
                       cwd=folder, check=True, stdout=subprocess.DEVNULL)
        return int(Path(folder, "counts").read_text().rpartition("totals:")[2])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old")
    parser.add_argument("new")
    parser.add_argument("--records", type=int, default=50_000)
    parser.add_argument("--within", type=float, default=1)
    parser.add_argument("--whole", action="store_true")
    args = parser.parse_args()
    print(machine_line(machine()), flush=True)
    os.environ["LEAT"] = args.old
    # With a second core, another thread decodes a varying share of the records.
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    worst = 0.0
    with Server("--topic", "bench.readings=1") as server:
        server.produce("bench.readings", *(reading(i, args.whole) for i in range(args.records)),
                       key="device")
        server.terminate()
        for job in sorted(ROOT.glob("tests/bench/jobs/*.lua")):
            old, new = (instructions(b, job, server.data) / args.records
                        for b in (args.old, args.new))
            more = 100 * (new / old - 1)
            worst = max(worst, more)
            print(f"{job.stem:8} {old:9.1f} {new:9.1f} {more:+6.2f} %", flush=True)
    return int(worst > args.within)


if __name__ == "__main__":
    sys.exit(main())
