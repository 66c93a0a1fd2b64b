#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat replay` on the examples, and `leat why` on a row of each of their tables.

    time_travel_examples.py [EXAMPLE...]      by default all

Each job runs over the input of determinism.py and is killed midway. Its failed records are retried.
A replay up to the last commit before the kill must reproduce the database that the kill left.
"""
import json
import sqlite3
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.crash import determinism
from tests.support.server import leat


def sql(path: Path, text: str) -> list[Any]:
    with closing(sqlite3.connect(path, isolation_level=None)) as db:
        return db.execute(text).fetchall()


def explain_rows(path: Path, data: str) -> int:
    explained = 0
    for table, in sql(path, "select name from _leat_parts"):
        key = sql(path, f"select name from pragma_table_info('{table}') where pk order by pk")
        columns = ", ".join(f'"{name}"' for name, in key)
        for row in sql(path, f'select {columns} from "{table}" limit 1'):
            said = json.loads(leat("why", path.parent.name, table, *row, "--data", data,
                                   "--json").out)
            assert said["stored"] is not None and said["made"] == said["stored"], said
            assert any(x["kind"] == "record" for x in said["events"]), said
            explained += 1
    return explained


def check(job: determinism.Job, folder: str) -> None:
    data, source = f"{folder}/data", determinism.job_file(job, folder, 20)
    determinism.fill(job, data)
    assert determinism.run(job, source, data, "after_commit=kill@5")
    path, = Path(data).glob("jobs/*/1.db")
    replay = "replay", path.parent.name, "--data", data
    if job.outbox:
        assert "from a database" in leat(*replay, code=1).err
        print(f"{job.name}: refused")
        return
    then = determinism.tables(job, data)
    determinism.run(job, source, data)
    if determinism.try_parked(data):
        determinism.run(job, source, data)
    Path(folder, "jobs/then").mkdir(parents=True)
    leat(*replay, "--exact", "--to", "commit:5", "--into", f"{folder}/jobs/then/1.db")
    determinism.compare(job.name, then, determinism.tables(job, folder))
    explained = explain_rows(path, data)
    # Restart the job, because a job writes its input offsets to _leat_journal when it starts.
    determinism.run(job, source, data)
    sql(path, "delete from _leat_commits where id < (select max(commit_id) from _leat_journal"
        " where kind = 'position')")
    assert "merged by event time" in leat(*replay).out
    print(f"{job.name}: the same with and without its commits; {explained} rows explained")


if __name__ == "__main__":
    for example in sys.argv[1:] or determinism.examples():
        determinism.in_folder(check, determinism.example(example))
