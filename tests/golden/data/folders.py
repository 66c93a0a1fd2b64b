#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates golden data directories with older releases, and defines their expected contents.

    tests/golden/data/folders.py LEAT NAME      writes NAME.tar.gz, with that binary

Each is created with the last binary that wrote its format;
tests/e2e/operate/old_release_datadirs.py opens all of them. The records are always the same:
`records(0)` are in the directories, and `records(1)` are sent after a later binary has opened them.
A NAME that begins with `external` creates the directory of a job on an external cluster, and that
of the cluster, which holds the job's progress record.
"""
import contextlib
import json
import os
import sqlite3
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.golden.data import broker_state  # noqa: E402
from tests.support.server import Server  # noqa: E402

HOUR = 3_600_000
START = 1_600_000_000_000
TOPICS = ("fares", "departures", "arrivals")
OUTPUTS = ("ferry.seen", "ferry.quiet", "ferry.arrived", "ferry.due", "ferry.rejected",
           "ferry.decks", "ferry.boats", "ferry.shifts")
LEFT_OUT = (".lock", "/reserve", "/admin.json", "/clock", "-shm")
Records = dict[str, list[dict[str, object]]]


def records(half: int) -> Records:
    out: Records = {topic: [] for topic in TOPICS}
    for i in range(half * 40, half * 40 + 40):
        at = START + i * HOUR // 8
        line = "north" if i % 3 else "south"
        if i % 10 == 0:
            out["fares"] += [{"line": one, "price": f"{10 + i}.50", "since": at}
                             for one in ("north", "south")]
        # Three trips have 99 cars, which the job rejects. Every seventh trip is sent twice.
        cars = 99 if i in (16, 33, 79) else i % 41
        trip = {"id": f"t{i}", "line": line, "cars": cars, "boat": f"b{i % 4}", "at": at}
        out["departures"] += [trip] * (2 if i % 7 == 0 else 1)
        if i % 2:
            out["arrivals"].append({"id": f"t{i}", "berth": i % 5, "at": at + HOUR // 2})
    return out


@contextlib.contextmanager
def server(folder: str, external: bool = False, holding: bool = True,
           edition: int = 3) -> Iterator[Server]:
    """Runs a server with unlimited retention, since the first release deleted old records at once.
    If `holding` is false, a failed record does not block later records, as in the old releases."""
    topics = ", ".join(f"['{t}'] = {{ retention = 'forever' }}" for t in (*TOPICS, *OUTPUTS))
    settings = f"return {{ topics = {{ {topics} }} }}"
    job, data = os.path.relpath(HERE / "job.lua"), f"{folder}/data"
    if not holding:
        text, job = Path(job).read_text(), f"{folder}/job.lua"
        Path(job).write_text(text.replace('park = "key"', 'park = "record"'))
    if not external:
        options = ("--edition", str(edition)) if edition != 3 else ()
        with Server(job, *options, data=data, settings=settings, own_registry=False) as s:
            yield s
        return
    with (Server(data=f"{folder}/cluster", settings=settings, own_registry=False) as cluster,
          Server(job, "--kafka", cluster.address, data=data) as s):
        yield s


def send(to: Server, half: int) -> None:
    """Sends one topic at a time and waits for the job, so that the batches are reproducible."""
    total = to.job("ferry")["records_in"] + sum(map(len, records(half).values()))
    for topic, all_of_it in records(half).items():
        position = to.produce(topic, *all_of_it, key="line" if topic == "fares" else "id")
        to.leat("query", "ferry", "select 1", "--min-position", position, "--wait", "60000")
    to.wait_job("ferry", lambda j: j["records_in"] >= total)
    to.settled("ferry")


def contents(of: Server) -> dict[str, object]:
    """Returns all user tables, the dead-letter records, and the published records."""
    db = sqlite3.connect(f"file:{of.data}/jobs/ferry/1.db?mode=ro", uri=True)
    names = [name for name, in db.execute(
        "select name from sqlite_schema where type = 'table' and name not glob '_leat*'"
        " and name not glob 'sqlite*' order by name")]
    found: dict[str, object] = {}
    for name in names:
        columns = [c[1] for c in db.execute(f"pragma table_info({name})") if c[1][0] != "_"]
        listed = ", ".join(f'"{c}"' for c in columns)
        found[name] = sorted(map(repr, db.execute(f'select {listed} from "{name}"')))
    found["parked"] = db.execute(
        "select topic, offset, class, state from _leat_parked order by topic, offset").fetchall()
    db.close()
    for topic in OUTPUTS:
        of.wait_for_markers(topic)
        lines = of.leat("consume", topic, "--json", code=None).out.splitlines()
        read = [r for r in map(json.loads, lines) if "key" in r]
        found[topic] = [[r["key"], r["value"]] for r in read]
        if topic != "ferry.rejected":  # dead letters have wall-clock timestamps, which vary by run
            found[topic + " times"] = [r["timestamp"] for r in read]
    return found


def pack(folder: str, name: str) -> None:
    with tarfile.open(HERE / f"{name}.tar.gz", "w:gz") as tar:
        for part in sorted(Path(folder).iterdir()):
            tar.add(part, part.name, filter=lambda t: None if t.name.endswith(LEFT_OUT) else t)


def make(name: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with server(folder, name.startswith("external"), holding=False) as s:
            send(s, 0)
            if not name.startswith("external"):
                broker_state.leave(s)
        pack(folder, name)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(sys.argv[2])
