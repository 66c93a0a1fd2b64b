#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A table-driven test of the SQL that a materialized view refuses at load, and of the messages."""

import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import binary

JOB = """job "refusals"
table "a" [[ id integer primary key, g integer, x integer, at time, tag text collate nocase ]]
table "b" [[ id integer primary key, g integer, s text ]]
table "h" [[ id integer primary key, x integer ]] {{ history = "1d" }}
view "plain" [[ select * from v ]]
view "v" [[ {sql} ]] {{ materialized = true, key = {{ {key} }} }}
from "in" :into "a"
"""
PLAIN = "is not supported in a materialized view. Use a plain view"
SCAN = "Add one, or set full_scan = true"

# The key, the SQL, and a part of the message.
# fmt: off
CASES = [
    ("id", "select id, nope from a", "no such column: nope"),
    ("id", "select a.id, b.id from a join b on b.id = a.g", "two columns are named id"),
    ("id", "select id, x as _leat_x from a", "names that begin with _leat are reserved"),
    ("name", "select id, x from a", "the view has no column name. Its columns are id, x"),
    ("id id", "select id from a", "id is named twice"),
    ("id", "select id from a where x = :x", "cannot have the parameter :x"),
    ("id", "select id, rowid as r from a", "rowid is not supported"),
    ("id", "select id, iif(x, 1, id, 2, 3) as r from a", "iif"),
    ("id", "select id from a where date(at) = date('now')", "date('now') is not deterministic"),
    ("id", "select id from a where at > 'now'", "'now'"),
    ("id", "select id, date(n) as d from (select id, 'now' as n from a)", "not deterministic"),
    ("id", "select id, date((select 'now')) as d from a", "not deterministic"),
    ("id", "select id, unixepoch() as t from a", "unixepoch() is not deterministic"),
    ("id", "select id, unixepoch('subsec') as t from a", "'subsec'"),
    ("id", "select id, strftime('%s') as t from a", "is not deterministic"),
    ("id", "select id, current_date as d from a", "current_date is not deterministic"),
    ("id", "select id, date(at, 'localtime') as d from a", "the machine's time zone"),
    ("id", "select id from a where exists (select 1 from b where b.id = a.g and random() > 0)",
     "random() is not deterministic"),
    ("g", "select g, x from a group by g", "x must be in group by or in an aggregate"),
    ("", "select id, max(x) as x from a", "id must be in group by or in an aggregate"),
    ("id", "select id, (select s from b where b.g = a.g group by b.g) as s from a",
     "s must be in group by or in an aggregate"),
    ("tag", "select tag, count(*) as n from a group by tag",
     "tag is nocase, so a group has no single spelling. Group by lower(tag)"),
    ("tag", "select distinct tag from a", "tag is nocase, so a row of distinct has no single"),
    ("s", "select s from b union select tag from a", "tag is nocase, so a row of union has no"),
    ("id", "select a.id from a full join b on b.id = a.g join h on h.id = a.x",
     "move the full join into a CTE of its own"),
    ("n", "with recursive r(n) as (select 1 union all select n + 1 from r where n < 3)"
     " select n from r", PLAIN),
    ("id", "select id from a order by x limit 2 offset 1 + 1", "must be an integer"),
    ("id", "select id from a order by x limit -1 offset 1", f"has no limit. {SCAN}"),
    ("id", "select id from a limit (select count(*) from b)", "must be an integer"),
    ("id", "select id from h__history", f"the history table h__history {PLAIN}"),
    ("name", "select name from sqlite_master", PLAIN),
    ("", "select (select sum(a.x) from b) as total from a", PLAIN),
    ("id", "select id, rank() over (order by x) as r from a", f"no partition by. {SCAN}"),
    ("id", "select id, rank() over (partition by g) + rank() over (partition by x) as r from a",
     f"no common partition by. {SCAN}"),
    ("", "select group_concat(x) as n from a", f"no group by. {SCAN}"),
    ("g", "select g, x, count(*) as n from a group by g, x", "key (g) is not unique"),
    ("g r", "select g, rank() over (partition by g order by x) as r from a", "is not unique"),
    ("g", "select g from a order by x limit 2", "is not unique"),
    ("id", "select id from v", "depends on itself: v -> v"),
    ("id", "select id from a where id in (select id from plain)", "depends on itself: "),
]
# fmt: on


def main() -> int:
    failures = 0
    with tempfile.TemporaryDirectory(prefix="leat-refusals-") as folder:
        for key, sql, expected in CASES:
            columns = ", ".join(f'"{name}"' for name in key.split())
            Path(folder, "job.lua").write_text(JOB.format(sql=sql, key=columns))
            done = subprocess.run(
                [Path(binary()).resolve(), "check", "job.lua"],
                cwd=folder,
                capture_output=True,
                text=True,
                check=False,
            )
            message = " ".join((done.stdout + done.stderr).split())
            located = "job.lua:6: view v: " in message or "job.lua:5: view plain: " in message
            if done.returncode != 1 or expected not in message or not located:
                print(f"{sql}\n  expected: {expected}\n  got: {message}")
                failures += 1
    print(f"{len(CASES) - failures} of {len(CASES)} refusals are as expected")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
