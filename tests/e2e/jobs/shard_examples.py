#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The examples and NEXMark's jobs with six shards, in copies with the declarations that they need.

The copies that group by $partition or have materialized views run beside their originals, and their
merged rows must be the originals' rows.
"""
import json
import random
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.bench.nexmark.events import START_MS, events
from tests.support.server import ROOT, Server, leat, main

SHARDS = 6
PROMISE = (r"edition = \d", r'\g<0>, shards = "by key"')


def key(field, topic=r"[\w.]+"):
    return rf'(from "{topic}" +{{)', rf'\1 key = "{field}",'


def view(sql):
    return r'(?s)(view "results" \[\[).*?\]\]', rf"\1 {sql} ]]"


def by_partition(field):
    return f':by +"{field}"', f':by("{field}", "$partition")'


# The substitutions that make each job's copy.
COPIES = {
    **dict.fromkeys(["alerts", "ferries", "weather", "q0", "q1", "q2", "q14", "q21", "q22"], []),
    **dict.fromkeys(["menus", "freight", "repairs"], [PROMISE]),
    "tariffs": [('time = "counted",', 'time = "counted", key = "zone",')],
    "intersections": [key("crossing")],
    "rides": [key("bike")],
    "shop": [key("customer", "orders")],
    "charts": [key("country"), (r"-- first wins.*", "-- leat: allow shard-key-differs")],
    "parcels": [key("parcel"), (r'arrived:by "city"', 'arrived:by("city", "part")'),
                (r'(handed += .*) :by', r'\1 :set { part = "$partition" } :by')],
    "lostproperty": [PROMISE, key("id"), by_partition("desk")],
    "q4": [PROMISE, key("auction"), view(
        "select category, sum(price) as total, count(*) as n from winners group by category")],
    "q5": [key("auction"), by_partition("auction"), ('start = "w', 'part = "key", start = "w'),
           (':by +"start"', ':by("start", "part")')],
    "q6": [PROMISE, key("auction"), view("""select seller, expires, auction, price from (
        select *, row_number() over (partition by seller order by expires desc, auction desc) as r
        from winners) where r <= 10""")],
    "q9": [PROMISE, key("auction")],
    "q11": [key("bidder")],
    "q12": [by_partition("bidder")],
    "q13": [('from "labels"', 'from "labels" { changelog = true }')],
    **dict.fromkeys(["q17", "q19"], [key("auction")]),
    "q18": [PROMISE, key("auction")],
    "q20": [key("auction"), (':by "id"', ':by "$key"'), (':by +"auction"', ':by "$key"')],
}

# For each job, a statement over the original, and a statement and merge over the copy.
RESULTS = {
    "parcels": ("select city, window_start, parcels from arrivals", "select * from arrivals",
                "select city, window_start, sum(parcels) from rows group by 1, 2"),
    "lostproperty": ("select desk, n, last from busy", "select * from busy",
                     "select desk, sum(n), max(last) from rows group by desk"),
    "q4": ("select * from results", "select * from results",
           "select category, 1.0 * sum(total) / sum(n) from rows group by category"),
    "q5": ("select start, auction, n from results", "select * from results",
           """select start, auction, n from (select *, row_number() over
              (partition by start order by n desc, auction) as r from rows) where r = 1"""),
    "q6": ("select * from results", "select * from results",
           """select seller, avg(price) from (select *, row_number() over
              (partition by seller order by expires desc, auction desc) as r from rows)
              where r <= 10 group by seller"""),
    "q9": ("select * from results", "select * from results", "select * from rows"),
    "q12": ("select bidder, window_start, n from results", "select * from results",
            "select bidder, window_start, sum(n) from rows group by 1, 2"),
}


def original(name):
    is_example = (ROOT / "examples" / name).is_dir()
    return ROOT / (f"examples/{name}/job.lua" if is_example else
                   f"tests/bench/nexmark/jobs/{name}.lua")


def copy(name):
    text = original(name).read_text()
    for pattern, replacement in COPIES[name]:
        text, n = re.subn(pattern, replacement, text)
        assert n > 0, f"{name} has no {pattern}"
    return text


def nexmark():
    """Yields the events a hundred times as far apart, so that they fill several windows."""
    for x in events(3000):
        times = {k: START_MS + 100 * (x[k] - START_MS) for k in ("dateTime", "expires") if k in x}
        if x["kind"] != "end":
            yield x | times | {"extra": x["extra"][:8], "key": x.get("auction", x.get("id"))}
    for i in range(60):  # these close the windows of every partition
        yield {"kind": "end", "dateTime": START_MS + 3600_000, "key": i}


def inputs():
    """Returns the key field and the records of each topic."""
    r = random.Random(1)
    at = [START_MS + i * 600_000 for i in range(400)]
    places = ["Oslo", "Bergen", "Bodø"]
    return {
        "nexmark": ("key", nexmark()),
        "parcels.handed_over": ("parcel", [
            {"parcel": f"p{i}", "city": r.choice(places), "at": t} for i, t in enumerate(at)]),
        "parcels.delivered": ("parcel", [
            {"parcel": f"p{i}", "at": t + 3600_000} for i, t in enumerate(at) if i % 9]),
        "desk.events": ("id", [
            {"type": "Found", "id": f"f{i}", "what": "hat", "desk": r.choice(places), "at": t}
            for i, t in enumerate(at)]),
    }


class Copies(unittest.TestCase):
    def test_thirty_are_accepted_and_none_gets_a_warning_about_its_shards(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-test-")))
        for name in COPIES:
            shutil.copytree(original(name).parent, folder / name,
                            ignore=shutil.ignore_patterns("*.csv", "*.jsonl", "*.lua"))
            (folder / name / "job.lua").write_text(copy(name))
        done = leat("check", *(f"{name}/job.lua" for name in COPIES), "--shards", SHARDS, "--json",
                    cwd=folder)
        self.assertEqual(done.out.count('"sharding"'), 30)
        # The examples' queries are written for one job.
        self.assertEqual(set(re.findall(r'"code": ?"([\w-]*shard[\w-]*)"', done.out)),
                         {"query-needs-shard"})

    def test_merged_rows_equal_those_of_the_original(self):
        topics = inputs()
        server = Server(*(f"--topic={topic}={SHARDS}" for topic in topics),
                        settings="return { sql = true }")
        self.enterContext(server)
        positions = {topic: server.produce(topic, *records, key=field)
                     for topic, (field, records) in topics.items()}
        server.terminate()
        for name in RESULTS:
            for job, text in (name, original(name).read_text()), (f"{name}-split", copy(name)):
                # The records are old, and no window or row may end by the clock.
                text = re.sub(r'(?m)^job "[\w-]+"', f'job "{job}"', text)
                text = re.sub(r'(from "[\w.]+" +{)', r"\1 idle = false,", text)
                server.args.append(server.file(f"{job}.lua", text))
            server.args += ["--shards", f"{name}-split={SHARDS}"]
        server.start()

        def rows(job, name, **statement):
            read = ";".join(x for topic, x in positions.items() if f'"{topic}"' in copy(name))
            while (answer := server.request("POST", f"/v1/jobs/{job}/sql", statement,
                                            {"Leat-Min-Position": read})).status in (503, 504):
                self.assertIn(answer.json["code"], ("position", "timeout"), answer.body)
            self.assertEqual(answer.status, 200, answer.body)
            return sorted(json.dumps(list(row.values())) for row in answer.json)

        for name, (whole, part, merge) in RESULTS.items():
            with self.subTest(name):
                want = rows(name, name, sql=whole)
                self.assertGreater(len(want), 2)
                self.assertEqual(rows(f"{name}-split", name, sql=part, merge=merge), want)
                if name != "q9":  # its rows need no adding up
                    self.assertNotEqual(
                        len(rows(f"{name}-split", name, sql=part, merge="select 1 from rows")),
                        len(want))


if __name__ == "__main__":
    main()
