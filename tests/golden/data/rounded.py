#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks golden data directories with results of round(), computed by SQLite 3.40.

    tests/golden/data/rounded.py LEAT          checks all of them with this machine's SQLite
    tests/golden/data/rounded.py LEAT NAME     writes NAME.tar.gz

The number in NAME is the job's edition: 2 is from cc679879, which had no materialized views, 3 from
e0253fd2, and 4 from 0.3.0.
"""
import json
import os
import sys
import tarfile
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders
from tests.support.server import Server, leat

JOB = """job "j" { version = 1 }
local t = table "t" [[ id integer primary key, price real, note text ]]
  { index = { "round(price, 1)" } }
from "in" :select { "id", "price", "note" } :into(t)
"""
SELECTS = {
    "bands": "select round(price, 1) as k, count(*) as n from t group by round(price, 1)",
    "sizes": "select n as k, count(*) as n from bands group by n",
    "sums": "select id % 2 as k, sum(cast(round(price, 1) * 10 as integer)) as n from t group by 1",
}
VIEWS = "".join(f"""view "{name}" [[ {sql} ]] {{ materialized = true, key = "k" }}
                      :changes() :to "{name}"\n""" for name, sql in SELECTS.items())
PRICES = 0.15, 0.1, 0.2, 0.35


def server(folder, edition, env=None):
    s = Server(data=f"{folder}/data", env=env, settings="""return {
        broker = { ["log.retention.ms"] = -1 },
        topics = { ["in"] = {}, bands = {}, sizes = {}, sums = {} } }""")
    s.args.append(s.file("j.lua", JOB if edition == 2 else JOB + VIEWS))
    return s


def unpack(folder, edition, env=None):
    """Returns a server for the golden directory, which is not started."""
    with tarfile.open(folders.HERE / f"rounded-{edition}.tar.gz") as tar:
        tar.extractall(folder)
    return server(folder, edition, env)


def rows(s, sql):
    lines = s.leat("query", "j", sql, "--csv", env=s.env).out.splitlines()[1:]
    return dict(map(json.loads, line.split(",")) for line in lines)


def published(s, topic):
    records = s.consume(topic, "--json")
    last = {str(record["key"]): record["value"] for record in records}
    return {row["k"]: row["n"] for row in last.values() if row}


def check_views(s):
    s.settled("j")
    for name, sql in SELECTS.items():
        wanted = rows(s, sql.replace("from t", "from t not indexed"))
        found = rows(s, f"select k, n from {name}"), published(s, name)
        assert found == (wanted, wanted), (name, found, wanted)


def check_and_go_on(s, edition):
    if edition != 2:
        check_views(s)
    s.produce("in", {"id": 0, "price": 7}, {"id": 3, "price": 7})
    assert s.settled("j")["edition"] == edition
    if edition != 2:
        check_views(s)
    leat("verify", s.data, env=s.env)


def make(name):
    with tempfile.TemporaryDirectory() as folder:
        s = server(folder, int(name[-1]))
        s.args += ["--edition", "4"] if name[-1] == "4" else []
        with s:
            s.produce("in", *({"id": i, "price": p, "note": "old"} for i, p in enumerate(PRICES)))
            s.produce("in", {"id": 1, "note": None})
            s.settled("j")
        folders.pack(folder, name)


def check_all():
    for edition in 2, 3, 4:
        with tempfile.TemporaryDirectory() as folder, unpack(folder, edition) as s:
            print(f"edition {edition}: the bands are {rows(s, SELECTS['bands'])}")
            check_and_go_on(s, edition)


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    if len(sys.argv) == 3:
        make(sys.argv[2])
    else:
        check_all()
