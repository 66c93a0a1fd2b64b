#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a server stays within its memory budget, and that the budget changes no result.

Only Threads runs under a sanitizer. With LEAT_LONG, a hundred jobs run within 512 MiB.
"""

import os
import random
import re
import shutil
import sqlite3
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from itertools import pairwise
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.runner import BUILD, needs_test_build, size
from tests.support.server import Server, leat, main, until

MIB = 1 << 20
BUDGET, LARGE_JOBS, SMALL_JOBS = size((96, 6, 4), (512, 8, 92))
# The keys of each topic, and the bytes of a record's text.
TOPICS = {"large": size((6000, 1900), (100_000, 700)), "small": (size(2000, 10_000), 200)}
PARTITIONS = int(os.environ.get("LEAT_PARTITIONS", size(1, 4)))

TABLE = 'local t = table "t" [[ id integer primary key, n integer, pad text ]]\n'
SUMS = 'query "sums" { one = true, sql = "select count(*) as keys, sum(n * id) as n from t" }\n'
# Each of these leaves the last `n` of each key in `t`, which is also its number of records.
SHAPES = [
    TABLE + "input:into(t)",
    'input :by "id" :aggregate { n = count(), pad = max "pad" } :into "t"',
    TABLE + 'input:into(t) input :select { id = "id" } :to "out"',
    TABLE
    + """input :by "id" :process { state = { n = 0 }, on = function(v, ctx)
           ctx.state.n = ctx.state.n + 1
           return { id = v.id, n = ctx.state.n, pad = v.pad }
         end } :into(t)""",
]


def mib_of(server: Server, field: str) -> int:
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(status.split(f"{field}:")[1].split()[0]) // 1024


def metric(server: Server, name: str) -> list[int]:
    return [int(x) for x in re.findall(rf"(?m)^{name}\b\S* (.*)", server.get("/metrics").body)]


def write_jobs(server: Server, jobs: dict[str, str]) -> list[str]:
    return [server.file(f"{name}.lua", f'job "{name}"\n{code}') for name, code in jobs.items()]


class PatientServer(Server):
    """A hundred jobs with backlogs take long to start and to stop on a slow machine."""

    def start(self) -> None:
        self.launch()
        until("it is ready", lambda: self.ended() or Path(self.folder, "ready").exists(), 900)

    def terminate(self, seconds: int = 900) -> None:
        super().terminate(seconds)


class Case(unittest.TestCase):
    def server(self, *args: str, fail: str = "", settings: str | None = None) -> Server:
        if BUILD != "release":
            fail = f"release_memory_limits,{fail}".rstrip(",")
        server = PatientServer(*args, env={"LEAT_FAIL": fail} if fail else {}, settings=settings)
        self.addCleanup(server.close)
        return server


class ManyJobs(Case):
    def prepare(self, fail: str = "") -> None:
        topics = [x for topic in TOPICS for x in ("-t", f"{topic}={PARTITIONS}")]
        self.s = self.server("--memory", f"{BUDGET}MiB", "-t", "out=1", *topics, fail=fail)
        self.topic_of = {}
        jobs = {}
        for i, topic in enumerate(["large"] * LARGE_JOBS + ["small"] * SMALL_JOBS):
            self.topic_of[f"j{i}"] = topic
            jobs[f"j{i}"] = f'local input = from "{topic}"\n{SHAPES[i % len(SHAPES)]}\n{SUMS}'
        self.plain_args = self.s.args
        self.s.args = self.plain_args + write_jobs(self.s, jobs)
        self.s.start()

    def produce(self, n: int) -> None:
        for topic, (keys, width) in TOPICS.items():
            ids = random.Random(n).sample(range(keys), keys) if n > 1 else range(keys)
            self.s.produce(topic, *({"id": i, "n": n, "pad": "x" * width} for i in ids), key="id")

    def peak_after(self, n: int) -> int:
        """Scans all tables while the jobs work, until they have the right rows."""

        def is_right(job: str) -> bool:
            keys = TOPICS[self.topic_of[job]][0]
            answer = self.s.get(f"/q/{job}/sums")
            return answer.status == 200 and answer.json == {"keys": keys, "n": n * sum(range(keys))}

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(is_right, sorted([*self.topic_of] * 3)))
        for job in self.topic_of:
            self.s.wait_job(job, lambda j: j["lag"] == 0, 900)
            until(f"{job} has the right rows", lambda job=job: is_right(job))
        print(f"round {n}: at most {mib_of(self.s, 'VmHWM')} MiB of {BUDGET}", flush=True)
        return mib_of(self.s, "VmHWM")

    def test_busy_jobs_and_a_restart_with_backlogs_stay_within_the_budget(self) -> None:
        self.prepare()
        self.produce(1)
        self.assertLess(self.peak_after(1), BUDGET)
        self.s.terminate()
        all_args, self.s.args = self.s.args, self.plain_args
        self.s.start()
        self.produce(2)
        self.s.terminate()
        self.s.args = all_args
        self.s.start()
        self.assertLess(self.peak_after(2), BUDGET)

    def test_control_without_the_budget_they_exceed_it(self) -> None:
        self.prepare("no_memory_budget")
        self.produce(1)
        self.assertGreater(self.peak_after(1), BUDGET)


class OneJob(Case):
    def test_a_lone_job_gets_most_of_the_budget_and_gives_it_back_when_idle(self) -> None:
        s = self.server("-t", "in=1", fail="soon_idle", settings='return { memory = "2GiB" }')
        s.args += write_jobs(s, {"j": f'local input = from "in"\n{SHAPES[0]}'})
        s.start()
        self.assertEqual(metric(s, "leat_memory_budget_bytes"), [2048 * MIB])
        s.produce("in", *({"id": i, "pad": "x" * 50_000} for i in range(1100)))
        s.settled("j")
        until("the pages are freed", lambda: metric(s, "leat_job_memory_bytes")[0] < 2 * MIB)
        until("the system has them", lambda: mib_of(s, "VmRSS") < mib_of(s, "VmHWM") - 40)

        def has_full_share() -> bool:
            s.produce("in", {"id": 1})
            return metric(s, "leat_job_memory_share_bytes")[0] > 1024 * MIB

        until("the job has a full share again", has_full_share)

    def test_a_lasting_excess_is_a_problem_that_names_the_largest_user(self) -> None:
        s = self.server("-t", "in=1", "--memory", "24MiB", settings='return { memory = "2GiB" }')
        hog = """local texts = {}
            for i = 1, 30 do texts[i] = string.rep("x", 1000000) .. i end
            from "in" :where(function(v) return #texts[v.id] > 0 end) :into(t)"""
        s.args += write_jobs(s, {"modest": TABLE + 'from "in" :into(t)', "hog": TABLE + hog})
        s.start()
        s.produce("in", {"id": 1, "pad": "x" * 900_000})
        (problem,) = until("it is reported", lambda: s.get("/status").json["problems"])
        self.assertEqual(problem["code"], "memory-over-budget")
        self.assertRegex(problem["sentence"], r"its budget is 24 MiB.* led by hog \(\d\d MiB\)")
        self.assertEqual(metric(s, "leat_job_memory_share_bytes"), [MIB, MIB])
        for job in map(s.settled, ("modest", "hog")):
            self.assertEqual((job["records_in"], job["parked"]), (1, 0))

    def test_an_unusable_budget_is_refused(self) -> None:
        self.assertIn("at least 16MiB", self.server("--memory", "512").refused())
        self.assertIn("at least 16MiB", self.server(settings='return { memory = "x" }').refused())


TOTALS = ':aggregate { n = count(), total = sum "v" } :into "t"'
STATEFUL = {
    "windows": ':window { size = "5s" }' + TOTALS,
    "sessions": ':window { gap = "1s" }' + TOTALS,
    "dedupe": ':dedupe { by = "v", within = "4s" }' + TOTALS,
    "lag": ':sort() :lag { was = "v" } :where "was < v"' + TOTALS,
    "join": ':join(input :where "v < 900" :by "id", { as = "o", within = { "0s", "3s" } })'
    + TOTALS,
    "timers": """:process { state = { v = 0 },
        on = function(r, ctx) ctx.state.v = ctx.state.v + r.v ctx:timer("t", ctx.time + 900) end,
        timer = function(_, ctx) local v = ctx.state.v ctx.state = nil return { v = v } end }"""
    + TOTALS,
}
# The second varint of a session's state is its time in the due index, which it enters only when the
# sessions outgrow the cache.
INDEXED_AT = re.compile(rb"^(\x05[\x80-\xff]*.)[\x80-\xff]*.", re.DOTALL)


class Results(Case):
    def rows(self, fail: str) -> dict[str, list]:
        rng = random.Random(os.environ.get("LEAT_SEED", "1"))
        s = self.server("-t", "in=1", fail=fail)
        head = 'local input = from "in" { time = "ts", idle = false }\ninput :by "id" '
        s.args += write_jobs(s, {name: head + code for name, code in STATEFUL.items()})
        s.start()
        ts = 1_700_000_000_000
        for _ in range(size(12, 200)):
            keys = rng.choice([30, 2000])
            records = [
                {"id": rng.randrange(keys), "v": rng.randrange(5000), "ts": (ts := ts + 3)}
                for _ in range(rng.choice([5, 1000]))
            ]
            s.produce("in", *records)
        found = {}
        for name in STATEFUL:
            self.assertEqual(s.settled(name)["parked"], 0)
            with closing(
                sqlite3.connect(f"file:{s.data}/jobs/{name}/1.db?mode=ro", uri=True)
            ) as db:
                found[name] = sorted(db.execute("select * from t"))
            if name == "sessions":
                found[name] = [(*r, x and INDEXED_AT.sub(rb"\1", x)) for *r, x in found[name]]
            if fail == "erratic_memory":  # a replay has other limits, and must still agree
                leat("replay", name, "--data", s.data)
        return found

    def test_shares_that_change_at_every_turn_change_no_row(self) -> None:
        expected = self.rows("")
        for name, rows in self.rows("erratic_memory").items():
            self.assertTrue(rows, name)
            self.assertEqual(sorted(set(rows) ^ set(expected[name]))[:8], [], name)


# Each job keeps 8 kB for each key, in state that is resident while memory allows it.
PADDED = """local input = from "in" { time = "ts", disorder = "1h", idle = false }
local padded = input :where "v > 0" :map(function(r)
  return { id = r.id, g = r.id % 7, v = r.v, pad = string.rep("x", 8000) .. r.v } end) :by "id"
"""
DIGEST = """ :by "id" :aggregate { n = count(), total = sum "v + len(pad)" }
  :name "digest" :into "t" """
RESIDENT = {
    "timers": """padded :process { state = { v = 0, pad = "" }, ttl = "9h",
        on = function(r, ctx)
          ctx.state.v, ctx.state.pad = ctx.state.v + r.v, r.pad
          ctx:timer("t", ctx.time + dur "2h")
        end,
        timer = function(_, ctx) return { id = ctx.key, v = ctx.state.v, pad = ctx.state.pad } end
      }"""
    + DIGEST,
    "sessions": """padded :window { gap = "2h" } :aggregate { v = sum "v", pad = max "pad" }
      :final()"""
    + DIGEST,
    "sessions_in_a_table": """padded :by("g", "id") :window { gap = "2h" }
      :aggregate { v = sum "v", pad = max "pad" } :into "visits"
    view "t" [[ select id, count(*) as n, sum(v) as total from visits group by id ]]
      { materialized = true, key = "id" }""",
    "join": """padded :join(input :where "v < 0" :by "id", { as = "o", within = { "0s", "2h" },
      kind = "left" }) :select { "id", "pad", v = "v + coalesce(o.v, 0)" }"""
    + DIGEST,
    "sort": 'padded :sort() :lag { was = "v" } :select { "id", "pad", v = "v + coalesce(was, 0)" }'
    + DIGEST,
}


class LargeState(Case):
    """Writes about 40 MiB of each kind of state, and continues from copies of that directory."""

    KEYS, LITTLE = 5000, 80

    @classmethod
    def setUpClass(cls) -> None:
        case = cls()
        cls.addClassCleanup(case.doCleanups)
        cls.written = s = case.start("2GiB")
        s.produce("in", *({"id": i, "v": i + 1, "ts": cls.time(i)} for i in range(cls.KEYS)))
        for name in RESIDENT:
            s.settled(name)
        s.terminate()
        s = case.start("2GiB", cls.written)
        cls.expected, cls.peak = case.finish(s), mib_of(s, "VmHWM")
        s.close()

    @staticmethod
    def time(ms: int) -> int:
        return 1_700_000_000_000 + ms

    def prepare(self, budget: str, source: Server | None, fail: str = "") -> Server:
        s = self.server("-t", "in=1", "--memory", budget, fail=fail)
        s.args += write_jobs(s, {name: PADDED + code for name, code in RESIDENT.items()})
        if source:
            shutil.copytree(source.data, s.data, symlinks=True, dirs_exist_ok=True)
        return s

    def start(self, budget: str, source: Server | None = None, fail: str = "") -> Server:
        s = self.prepare(budget, source, fail)
        s.start()
        return s

    def finish(self, s: Server) -> dict[str, list]:
        """Changes some of the keys, and then lets everything expire."""
        ids = range(0, self.KEYS, 17)
        s.produce("in", *({"id": i, "v": (-1) ** i * 3, "ts": self.time(9000 + i)} for i in ids))
        s.produce("in", {"id": -1, "v": 0, "ts": self.time(5 * 3_600_000)})

        def select(name: str, sql: str) -> list:
            with closing(
                sqlite3.connect(f"file:{s.data}/jobs/{name}/1.db?mode=ro", uri=True)
            ) as db:
                return sorted(db.execute(sql))

        def has_emitted_all(name: str) -> bool:
            if name == "sessions_in_a_table":
                return select(name, "select count(_leat_state) from visits") == [(0,)]
            n = self.KEYS + (len(ids[::2]) if name in ("join", "sort") else 0)
            return select(name, "select sum(n) from t") == [(n,)]

        for name in RESIDENT:
            until(f"{name} has emitted everything", partial(has_emitted_all, name), 300)
            self.assertEqual(s.settled(name)["parked"], 0)
        return {name: select(name, "select id, n, total from t") for name in RESIDENT}

    def test_it_opens_and_runs_within_a_little_budget(self) -> None:
        s = self.start(f"{self.LITTLE}MiB", self.written)
        self.assertEqual(self.finish(s), self.expected)
        self.assertIn("does not fit into the job's memory", s.trace())
        self.assertGreater(self.peak, 200)
        self.assertLess(mib_of(s, "VmHWM"), self.LITTLE)

    @needs_test_build
    def test_it_survives_a_crash_between_slices_and_an_idle_server_gives_it_back(self) -> None:
        s = self.prepare(f"{self.LITTLE}MiB", self.written)
        usual = s.env["LEAT_FAIL"]
        s.env["LEAT_FAIL"] += ",before_commit=kill@60"
        s.launch()
        self.assertEqual(s.process.wait(900), -9)
        s.env["LEAT_FAIL"] = usual + ",soon_idle"
        s.args[s.args.index("--memory") + 1] = "2GiB"  # which loads what is partly spilled
        s.start()
        until("it is loaded", lambda: mib_of(s, "VmHWM") > 150, 300)
        until("the system has the memory", lambda: mib_of(s, "VmRSS") < 100, 300)
        self.assertEqual(self.finish(s), self.expected)


class Spilling(Case):
    def test_an_idle_job_spills_without_advancing_its_watermark(self) -> None:
        s = self.server("-t", "in=1", "--memory", "2GiB", fail="soon_idle")
        source = PADDED.replace("idle = false", 'idle = "100ms"')
        jobs = {name: source + RESIDENT[name] for name in ("timers", "sessions_in_a_table")}
        s.args += write_jobs(s, jobs)
        s.start()
        s.produce("in", *({"id": i, "v": 1, "ts": LargeState.time(0)} for i in range(2500)))
        before = [s.settled(name)["watermark"] for name in jobs]
        until("they have spilled", lambda: max(metric(s, "leat_job_memory_bytes")) < 8 * MIB, 300)
        self.assertEqual([s.settled(name)["watermark"] for name in jobs], before)

    @needs_test_build
    def test_a_backlog_takes_small_steps_until_the_timers_can_be_evicted(self) -> None:
        s = self.server("-t", "in=1", "-t", "out=1", "--memory", "256MiB")
        code = """job "j" { commit = { every = "1h" } }
          from "in" { time = "ts", idle = false } :by "id" :process { state = { pad = "" },
            on = function(_, ctx)
              ctx.state.pad = string.rep("x", 1000)
              ctx:timer("t", ctx.time + 1000)
            end,
            timer = function(_, ctx) return { id = ctx.key } end } :to "out" """
        job = s.file("j.lua", code)
        for ids in range(14_000), range(14_000, 70_000):  # the first keys stay resident
            s.start()
            s.produce("in", *({"id": i, "ts": LargeState.time(0)} for i in ids))
            s.terminate()
            s.args.append(job)
            s.start()
            s.settled("j")
            s.terminate()
            s.args.remove(job)
        with closing(sqlite3.connect(f"{s.data}/jobs/j/1.db")) as db:
            steps = [n for (n,) in db.execute("select records from _leat_commits") if n > 0]
        self.assertGreaterEqual(sum(n < 1000 for n in steps[:-1]), 2, steps)
        self.assertGreater(max(steps[-2:]), 1000, steps)


class Replay(Case):
    def test_a_commit_that_closed_part_of_a_window_is_in_doubt(self) -> None:
        s = self.server("-t", "in=1", "-t", "out=1", "--memory", "16MiB")
        job = """local closed = from "in" { time = "ts", idle = false } :by "id"
              :window { size = "1s" } :aggregate { n = count() } :final()
            closed :select { "id", "n" } :into(t)
            closed :map(function() return { pad = string.rep("x", 4000) } end) :to "out" """
        s.args += write_jobs(s, {"j": TABLE + job})
        s.start()
        for ts, keys in (1_700_000_000_000, 600), (1_700_000_600_000, 1):
            s.produce("in", *({"id": i, "ts": ts} for i in range(keys)))
            s.settled("j")
        with closing(sqlite3.connect(f"file:{s.data}/jobs/j/1.db?mode=ro", uri=True)) as db:
            sql = "select id from _leat_commits where records > 0 order by id"
            *_, (before,), (after,) = db.execute(sql)

        def count_at(commit: int, code: int = 0) -> str:
            args = "select count(*) n from t", "--at", f"commit:{commit}", "--csv"
            done = leat("query", "j", *args, "--data", s.data, code=code)
            return " ".join((done.err if code else done.out).split())

        self.assertEqual((count_at(before), count_at(after)), ("n 0", "n 600"))
        self.assertIn("did not fit into one step", count_at(after - 1, code=4))
        why = leat("why", "j", "t", "599", "--data", s.data).out
        self.assertIn("for lack of memory", " ".join(why.split()))


class Readers(Case):
    TABLE_MIB = 10

    def mib_read_by_scans(self, budget: str) -> list[int]:
        """Scans a table repeatedly, and returns how much the server has read for each scan."""
        s = self.server("-t", "in=1", "--memory", budget)
        s.args += write_jobs(s, {"j": f'local input = from "in"\n{SHAPES[0]}\n{SUMS}'})
        s.start()
        n_rows = self.TABLE_MIB * MIB // 400
        s.produce("in", *({"id": i, "n": 1, "pad": "x" * 400} for i in range(n_rows)))
        s.settled("j")
        s.terminate()  # no commit and no checkpoint follows, which would empty the cache
        s.start()
        s.settled("j")
        totals = []
        for _ in range(2 * self.TABLE_MIB):
            totals.append(int(Path(f"/proc/{s.process.pid}/io").read_text().split()[1]))
            self.assertEqual(s.get("/q/j/sums").json["keys"], n_rows)
        return [(after - before) // MIB for before, after in pairwise(totals)]

    def test_the_cache_grows_with_each_query_as_far_as_the_budget_allows(self) -> None:
        large, small = self.mib_read_by_scans("2GiB"), self.mib_read_by_scans("64MiB")
        self.assertGreater(large[1], self.TABLE_MIB // 2, large)
        self.assertEqual(min(large), 0, large)
        self.assertGreater(min(small), self.TABLE_MIB // 2, small)


class Threads(Case):
    def test_shares_change_beside_the_writer_the_decoder_and_the_monitor(self) -> None:
        s = self.server("-t", "in=2", "-t", "out=1", fail="erratic_memory")
        head = f'{SUMS}local input = from "in"\n'
        jobs = {f"j{i}": head + shape for i, shape in enumerate(SHAPES)}
        s.args += write_jobs(s, jobs)
        s.start()
        for n in range(1, 4):
            s.produce("in", *({"id": i, "n": n, "pad": "x"} for i in range(2000)), key="id")
            for job in jobs:
                s.get("/metrics")
                s.get(f"/q/{job}/sums")
        for job in jobs:
            s.settled(job)
            self.assertEqual(s.get(f"/q/{job}/sums").json["n"], 3 * sum(range(2000)))


if __name__ == "__main__":
    main()
