#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that every example passes `leat torture` with all faults, and fails with --lying-disk.

    fault_inject_example_jobs.py [--seeds N] [--records N] [EXAMPLE...]

The jobs run unchanged. The samples are taken from the inputs of determinism.py, bad records
included. Each example with tables has an invariant. Results that should not depend on duplicates or
on ordering are checked for that too.
"""
import argparse
import json
import os
import random
import sqlite3
import sys
import tempfile
from collections import Counter
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.crash import determinism
from tests.support.server import ROOT, leat

DEMANDS = {
    "charts": ["--invariant", "select * from songs_hourly where listeners not between 1 and plays"],
    "freight": ["--invariant", "select * from cargo where coldest > warmest"],
    "intersections": ["--invariant", "select * from speeds where cars < 1 or p90 > 91"],
    "invoices": ["--holds",
                 "select (select sum(net) from invoices) is (select sum(net) from customers)"],
    # A duplicate of an insert is parked and blocks its row, so no table is the same in every run.
    "library": ["--invariant",
                "select * from copies where (status = 'out') <> (id in (select copy from loans))",
                "--invariant",
                "select * from members where loans <> "
                "(select count(*) from loans where member = members.id)"],
    "logs": ["--invariant", "select * from domains where mails > "
             "(select mails from domains where domain = 'example.org')"],
    "lostproperty": ["--advance", "100d", "--invariant",
                     "select * from calls where item not in (select id from found)"],
    "menus": ["--same", "restaurants", "--invariant", "select * from menu where price <= 0"],
    "parcels": ["--advance", "4d", "--invariant", "select * from arrivals where parcels < 1"],
    "repairs": ["--same", "bikes", "--invariant",
                "select * from orders where done_at is not null and minutes = 0"],
    "rides": ["--invariant", "select * from rides a join rides b using (bike) "
              "where a.window_start < b.window_start and a.window_end > b.window_start"],
    "shop": ["--invariant", "select * from customers where coupons > orders"],
    "tariffs": ["--invariant", "select * from tariffs__history a join tariffs__history b "
                "using (zone) where a.valid_from < b.valid_from and a.valid_to > b.valid_from"],
    "tickets": ["--holds", "select count(*) = coalesce(max(number), 0) from tickets"],
    "weather": ["--invariant", "select * from daily where low > high"],
}
STATISTICS = ("seeds", "commits", "duplicates", "kills", "power_cuts", "lossy_power_cuts", "checks")


def cut(topic: str, records: list[Any], n: int) -> list[Any]:
    """Selects about n records that are related enough to produce results."""
    if topic == "library.events":
        records = [r for r in records if int(r.get("copy", "c0")[1:]) < n // 4
                   and int(r.get("member", "m0")[1:]) < n // 6]
    if topic == "workshop.bikes":
        records = sorted(records, key=lambda r: int(r.key[1:]))
    if topic == "workshop.orders":
        records = [r for r in records if int(r["id"][1:]) < n // 4]
    if topic == "weather.readings":
        records = records[::max(1, len(records) // n)]
    return records[:n]


def sample(name: str, n: int, folder: Path) -> list[Any]:
    """Returns outbox rows, or lines in the format of `leat consume --json`."""
    if name in determinism.OUTBOXES:
        determinism.OUTBOXES[name][1](random.Random(name), folder / f"{name}.db")
        db = sqlite3.connect(folder / f"{name}.db")
        db.row_factory = sqlite3.Row
        return [dict(row) for row in db.execute("select * from outbox limit ?", (n,))]
    inputs, lines = determinism.INPUTS[name](random.Random(name)), []
    for topic, (partitions, field, records) in inputs.items():
        for i, record in enumerate(cut(topic, records, n // len(inputs))):
            key, value, headers = determinism.sent(record, field)
            lines.append({"topic": topic, "partition": (sum(key) if key else i) % partitions,
                          "key": key and key.decode(), "value": value and value.decode(),
                          "headers": {k.decode(): v.decode() for k, v in headers}})
    return lines


def torture(name: str, seeds: int, n_records: int, folder: Path) -> dict[str, int]:
    file = folder / f"{name}.ndjson"
    file.write_text("".join(json.dumps(line) + "\n" for line in sample(name, n_records, folder)))
    words = ["torture", ROOT / "examples" / name / "job.lua", "--input", file, "--json"]
    report = json.loads(leat(*words, *DEMANDS.get(name, []), "--seeds", seeds, timeout=None).out)
    made = report["undisturbed"]
    assert report["seeds"] == seeds and any({**made["tables"], **made["topics"]}.values()), report
    control = json.loads(leat(*words, "--lying-disk", "--repeat", "1 power:9999:1", code=1).out)
    assert control["failure"]["kind"] == "lost", control
    return {figure: report[figure] for figure in STATISTICS}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=8)
    parser.add_argument("--records", type=int, default=24)
    parser.add_argument("examples", nargs="*", default=determinism.examples())
    args = parser.parse_args()
    total: Counter[str] = Counter()
    with tempfile.TemporaryDirectory(prefix="leat test-") as folder:
        for name in args.examples:
            before = sum(os.times()[2:4])
            figures = torture(name, args.seeds, args.records, Path(folder))
            print(f"{name:14} {figures}  {sum(os.times()[2:4]) - before:.1f} s of CPU", flush=True)
            total.update(figures)
    print(f"{'all':14} {dict(total)}  {sum(os.times()[2:4]):.1f} s of CPU")
    assert total["kills"] and total["lossy_power_cuts"], "too few seeds to show anything"


if __name__ == "__main__":
    main()
