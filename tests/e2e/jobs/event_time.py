#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests event time: loading old data, reporting late records, and the cost of sliding windows."""
import json
import resource
import sys
import tempfile
import unittest
from datetime import datetime, timedelta
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.raw_kafka import batch
from tests.support.server import Server, leat, main, until

JOB = """job "weather" { version = 1 }
local all = from "readings" { time = "at", idle = "4s" }
all:by "station" :window { size = "1d" } :aggregate { n = count() } :into "days"
local newest = table "newest" [[ station text primary key, at time ]] { ttl = "90d after at" }
all:into(newest, { station = "station", at = "at" })
"""
LOOK_BACK = """job "recent" { version = 1 }
from "readings" { time = "at" } :by "meter" :window { last = "1h" }
  :aggregate { n = count(), total = sum "kwh", top = max "kwh" } :to "recent"
"""
STATIONS = "ABCDEFG"


def readings(first: int, days: int) -> list[dict[str, str]]:
    """Returns six readings per day for each station, dated 2010."""
    begin = datetime(2010, 1, 1) + timedelta(days=first)
    return [{"station": s, "at": (begin + timedelta(hours=h)).isoformat()}
            for h in range(0, days * 24, 4) for s in STATIONS]


class Times(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.server = Server(command="run")
        cls.server.args.append(cls.server.file("weather.lua", JOB))
        cls.server.start()
        cls.server.leat("topics", "create", "readings", "--partitions", "3")

    @classmethod
    def tearDownClass(cls) -> None:
        cls.server.close()

    def produce(self, rows: list[dict[str, str]]) -> str:
        lines = "".join(json.dumps(r) + "\n" for r in rows)
        return self.server.leat("produce", "readings", "--key", "station", "--wait",
                                "--data", self.server.data, stdin=lines).out

    def test_files_with_a_pause_between_them_lose_nothing(self) -> None:
        self.server.settled("weather")
        for first in (0, 60, 120):
            said = self.produce(readings(first, 60))
            self.assertNotIn("too late", said)
            newest = readings(first, 60)[-1]["at"]
            self.server.wait_job("weather", lambda j, t=newest: j["watermark"] > t)
        rows = self.server.leat("query", "weather", "select sum(n) n from days", "--json").out
        self.assertEqual(json.loads(rows), [{"n": 180 * 6 * len(STATIONS)}])
        rows = self.server.leat("query", "weather", "select count(*) n from newest", "--json").out
        self.assertEqual(json.loads(rows), [{"n": len(STATIONS)}])

    def test_late_records_are_reported(self) -> None:
        """Depends on the test above, which sorts first by name and has closed the windows."""
        self.assertIn("1 too late", self.produce([{"station": "A", "at": "2010-01-01"}]))
        job = self.server.wait_job("weather", lambda j: j["late"] > 0)
        self.assertRegex(job["late_why"],
                         r"readings:\d@\d+ of 2010-01-01T00:00:00Z arrived too late")
        self.assertIn("arrived too late", self.server.leat("status").out)


class Timestamps(unittest.TestCase):
    def test_timestamps_in_seconds_are_reported_and_the_advice_works(self) -> None:
        jobs = {"plain": ('"seconds"', "1970-01-20"),
                "mended": ('"seconds" { time = "$time * 1000" }', "2023-11-14"),
                "meant": ('"seconds" { time = "$time" }', "1970-01-20"),
                "small": ('"small"', "1970-01-01")}
        server = Server(command="run")
        self.addCleanup(server.close)
        for name, (source, _) in jobs.items():
            server.args.append(server.file(f"{name}.lua", f"""job "{name}" {{ version = 1 }}
                from {source} :by "k" :window {{ size = "1d" }}
                  :aggregate {{ n = count() }} :into "days" """))
        server.start()
        for topic, timestamp in (("seconds", 1700000000), ("small", 5000)):
            server.leat("topics", "create", topic)
            with server.connect() as kafka:
                kafka.produce(topic, 0, batch([(None, b'{"k":1}')], timestamp=timestamp))
        for name, (_, day) in jobs.items():
            job = server.wait_job(name, lambda j: j["records_in"] == 1)
            self.assertEqual(bool(job["time_why"]), name == "plain", name)
            self.assertIn(day, server.leat("query", name, "select window_start from days").out)
        told = "records of seconds have timestamps like 1700000000"
        self.assertIn(told, server.leat("status").out)
        until("leat run tells it", lambda: told in server.trace())


class Cost(unittest.TestCase):
    def seconds(self, folder: str, n: int) -> float:
        """Returns the CPU time for n readings that all fall into one sliding window."""
        rows = Path(folder, f"{n}.ndjson")
        rows.write_text("".join(json.dumps({"meter": "m", "kwh": i % 7, "at": 1767225600000 + i})
                                + "\n" for i in range(n)))
        before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime
        leat("explain", "job.lua", "--cost", str(rows), cwd=folder)
        return resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime - before

    def test_the_cost_per_record_does_not_grow_with_a_sliding_window(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "job.lua").write_text(LOOK_BACK)
            few, many = self.seconds(folder, 1000), self.seconds(folder, 10000)
        self.assertLess(many, few * 30)


class RetiredJobs(unittest.TestCase):
    def test_produce_does_not_wait_for_them(self) -> None:
        server = Server("--topic", "in=2", "--shards", "split=2", command="run")
        for job in "kept", "plain", "split":
            server.args.append(server.file(f"{job}.lua", f'job "{job}" {{}} from "in" :to "{job}"'))
        with server:
            server.settled("kept")
            for job in "plain", "split":
                server.settled(job)
                leat("retire", job, "--data", server.data)
            said = server.leat("produce", "in", "--wait", "--data", server.data, stdin="{}").out
        self.assertEqual([job for job in ("kept", "plain", "split") if job in said], ["kept"])


if __name__ == "__main__":
    main()
