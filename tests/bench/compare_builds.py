#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares the rates of two builds, in a benchmark that has no --before of its own.

    tests/bench/compare_builds.py --before LEAT [--pairs N] BENCHMARK [ARGUMENT...]

The benchmark runs one round at a time, with LEAT naming each build in turn.
"""

import argparse
import json
import os
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

from servers import LEAT, ROOT
from table import Table

TARGET = 0.95


def rates(command: list[str], binary: str) -> dict[tuple[str, str], float]:
    """Runs one round, and returns leat's rates by the name and the unit of their rows."""
    out = subprocess.run(
        [*command, "--pairs", "1"],
        env=os.environ | {"LEAT": binary},
        stdout=subprocess.PIPE,
        text=True,
        check=False,  # a missed target also exits with 1
    ).stdout
    written = re.search(r"^written to (\S+);", out, re.MULTILINE)
    if not written:
        sys.exit(f"{out}\n{command[0]} has failed with {binary}")
    rows = json.loads(Path(ROOT, written[1]).read_text())["rows"]
    return {(r["name"], r["unit"]): r["leat"]["median"] for r in rows if r["unit"].endswith("/s")}


def main() -> int:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    p.add_argument("--before", metavar="LEAT", required=True, help="the other build")
    p.add_argument("--pairs", type=int, default=5, help="rounds (5)")
    p.add_argument("benchmark")
    p.add_argument("arguments", nargs=argparse.REMAINDER)
    args = p.parse_args()

    table = Table(os.path.join(ROOT, "build/bench"), f"{args.benchmark}, beside {args.before}")
    seen: dict[tuple[str, str], tuple[list[float], list[float]]] = defaultdict(lambda: ([], []))
    for pair in range(args.pairs):
        for side in pair % 2, 1 - pair % 2:
            binary = (LEAT, args.before)[side]
            for row, rate in rates([args.benchmark, *args.arguments], binary).items():
                seen[row][side].append(rate)
    for (name, unit), (ours, other) in seen.items():
        table.row(name, unit, ours, other, gate=TARGET)
    return table.finish("bench-builds.json")


if __name__ == "__main__":
    sys.exit(main())
