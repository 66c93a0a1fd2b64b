#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that status, events, metrics and alerts report the same problems, and correct values.

It runs in its own network namespace, since one server listens on all addresses.
"""
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.operate.verify_datadir import fill
from tests.install import downloads
from tests.support import netns
from tests.support.raw_kafka import batch, i32, i64, string
from tests.support.server import ROOT, Server, free_port, leat, main, until

EXAMPLE = ROOT / "examples/monitoring"
ALERTS = (EXAMPLE / "alerts.yml").read_text()
DELETE_RECORDS = 21
JOB = """job "shop" { version = 1 }
local orders = table "orders" [[ id text primary key, n integer check (n > 0), at time ]] {
  ttl = "1d after at" }
local all = from "in" { time = "at", idle = false }
all:into(orders, { id = "id", n = "n", at = "at" })
all:by "id" :window { size = "1h" } :aggregate { n = count() } :into "hours"
all:to "out"
query "all" { sql = "select id from orders" }
"""


def shop(*args: str) -> Server:
    server = Server("--topic", "in=1", "--topic", "out=1", *args)
    server.args.append(server.file("shop.lua", JOB))
    return server


def order(server: Server, key: str, day: int, n: int = 1) -> None:
    value = json.dumps({"id": key, "n": n, "at": f"2020-01-{day:02}T00:00:00Z"})
    with server.connect() as c:
        assert c.produce("in", 0, batch([(key.encode(), value.encode())]))[0] == 0


def remove_before(server: Server, topic: str, offset: int) -> None:
    with server.connect() as c:
        c.call(DELETE_RECORDS, 0,
               i32(1) + string(topic) + i32(1) + i32(0) + i64(offset) + i32(60000))


def commit(server: Server, group: str, topic: str, offset: int) -> None:
    with server.connect() as c:
        until("the offset is committed", lambda: c.offset_commit(group, topic, 0, offset) == 0)


def samples(server: Server) -> dict[str, float]:
    lines = [x.rsplit(" ", 1) for x in server.get("/metrics").body.splitlines() if x[0] != "#"]
    found = {series: float(value) for series, value in lines}
    assert len(found) == len(lines), "a series is there twice"
    return found


def expect(server: Server, *codes: str, seconds: int = 60) -> Any:
    """Waits until exactly these problems and their alerts are active. Returns the first problem."""
    def shown() -> tuple[list[str], list[str]]:
        text = server.get("/metrics").body
        return ([p["code"] for p in server.get("/v1/status").json["problems"]],
                [name for name, selector in re.findall(r"alert: (\w+)\s+expr: (.*)\}", ALERTS)
                 if f"\n{selector}" in text])

    wanted = (list(codes), ["Leat" + c.title().replace("-", "") for c in codes])
    until(lambda: f"{wanted}: {server.get('/status').body}", lambda: shown() == wanted, seconds)
    return next((p for p in server.get("/v1/status").json["problems"] if p["code"] in codes), None)


def take_next_step(server: Server, problem: dict[str, Any], code: int = 0) -> str:
    done = leat(*shlex.split(problem["next"])[1:], cwd=server.folder, code=code)
    return str(done.out + done.err)


class Problems(unittest.TestCase):
    def test_a_parked_record_from_the_event_to_the_operator_action(self) -> None:
        with shop() as server, server.events("/v1/events") as events:
            self.assertEqual(events.next().json["problems"], [])
            self.assertEqual(server.leat("status", "--check").out, "ok\n")
            order(server, "a", 1, n=0)
            problem = expect(server, "parked")
            self.assertEqual(events.until("problem").json, problem)
            for _ in range(2):  # the "problem" event is not sent a second time
                self.assertEqual(events.next().json["problems"], [problem])
            self.assertIn("constraint", take_next_step(server, problem))
            self.assertIn(problem["sentence"], server.leat("status", "--check", code=4).out)
            server.leat("status", "--check", "--ignore", "parked")
            server.leat("status", "--check", "--ignore", "parkd", code=2)
            server.terminate()
            expect(server.start(), "parked")
            leat("dlq", "skip", "shop", "1", "--reason", "a test", "--data", server.data)
            expect(server)

    def test_late_records_and_a_broken_file(self) -> None:
        with shop("--log", "json") as server:
            order(server, "a", 9)
            order(server, "a", 1)
            self.assertEqual(
                expect(server, "late-records")["sentence"],
                "In job shop, record in:0@1 of 2020-01-01T00:00:00Z arrived too late: earlier "
                "records had advanced the watermark to 2020-01-09T00:00:00Z. Line 6 dropped it. "
                "To wait for such records, raise the source's `disorder` or the window's `grace`")
            server.file("shop.lua", JOB + "frm 'x'")
            server.process.send_signal(signal.SIGHUP)
            expect(server, "late-records", "not-reloaded")
            server.terminate()
            line = next(json.loads(x) for x in server.trace().splitlines() if '"error"' in x)
            self.assertEqual((line["area"], line["job"]), ("job", "shop"))
            self.assertIn("'frm'", line["message"])
            self.assertIn("'frm'", take_next_step(server, expect(server.start(), "job-stopped"), 1))
            self.assertEqual([server.get(p).status for p in ("/healthz", "/readyz")], [200, 200])

    def test_records_that_a_job_has_missed(self) -> None:
        with shop() as server:
            order(server, "a", 1)
            server.settled("shop")
            server.terminate()
            job = server.args.pop()
            order(server.start(), "b", 1)
            remove_before(server, "in", 2)
            server.terminate()
            server.args.append(job)
            problem = expect(server.start(), "records-removed")
            self.assertIn("leat inputs resume", take_next_step(server, problem))
            past, = server.get("/v1/history?of=in").json["series"]
            # One record in a 5 s sample is a rate of 0.2 per second.
            self.assertEqual(sum(filter(None, past["values"])), 0.2)

    def test_partitions(self) -> None:
        with Server("--log", "json") as server:
            last = fill(server)[-1]
            server.terminate()
            aside = last.parent.rename(Path(server.folder, "aside"))
            last.parent.touch()
            with server.start().connect() as c:
                c.list_offsets("t", 0)
                self.assertIn("t/0: ", expect(server, "partition-unopened")["sentence"])
                self.assertIn('"topic":"t","partition":0}', server.trace())
                os.truncate(aside / last.name, 500)
                last.parent.unlink()
                aside.rename(last.parent)
                c.list_offsets("t", 0)
            self.assertIn(last.name, take_next_step(server, expect(server, "partition-damaged"), 1))
            self.assertEqual(samples(server)['leat_topic_readonly_partitions{topic="t"}'], 1)

    def test_a_cluster_that_is_unreachable(self) -> None:
        with Server("--kafka", f"127.0.0.1:{free_port()}") as server:
            expect(server, "cluster-unreachable")
            self.assertIs(server.get("/v1/status").json["broker"], False)
            self.assertNotIn("leat_topic", server.get("/metrics").body)
            self.assertEqual(server.get("/v1/history?of=topic_in").json["series"], [])

    def test_the_journal_gets_priorities(self) -> None:
        server = Server()
        server.args.append(server.file("bad.lua", "frm 'x'"))
        journal = os.stat(server.file("trace", ""))
        server.env = {"JOURNAL_STREAM": f"{journal.st_dev}:{journal.st_ino}"}
        with server:
            self.assertRegex(server.trace(), r"(?m)^<3>\S+ error ")


class Traces(unittest.TestCase):
    def test_the_context_goes_with_one_record_and_not_with_a_result_of_several(self) -> None:
        context = [(b"traceparent", b"00-%032x-%016x-01" % (1, 2)), (b"tracestate", b"shop=1")]
        server = Server("--topic", "in=1")
        server.args.append(server.file("j.lua", """job "j"
            local all = from "in" { time = "at", idle = false }
            all:where "n > 0" :select { n = "n" } :map(function(v) return v end) :to "each"
            all:by "n" :window { size = "1h" } :aggregate { c = count() } :final() :to "hours" """))
        with server, server.connect() as c:
            c.produce("in", 0, batch([(b"k", b'{"n":1,"at":"2020-01-0%d"}' % day, context)
                                      for day in (1, 1, 2)]))
            server.settled("j")
            self.assertEqual([r.headers for r in c.records("each", 0)], [context] * 3)
            self.assertEqual([r.headers for r in c.records("hours", 0)], [[]])


class SlowProblems(unittest.TestCase):
    def test_a_listener_beyond_loopback(self) -> None:
        class Open(Server):
            def command(self) -> list[str]:
                return [*super().command(), "--kafka-listen", "0.0.0.0:0", "--insecure"]

        with Open() as server:
            expect(server, "insecure")

    def test_an_outbox_and_a_saved_file(self) -> None:
        with shop() as server:
            server.settled("shop")
            server.leat("topics", "delete", "out")
            order(server, "a", 1)
            self.assertIn("out", take_next_step(server, expect(server, "outbox-old")))
            waiting = samples(server)['leat_outbox_waiting_records{job="shop",topic="out"}']
            self.assertEqual(waiting, 1)
            server.leat("topics", "create", "out")
            leat("outbox", "send", "shop", "--reason", "a test", "--data", server.data)
            server.file("shop.lua", JOB + "-- saved")
            take_next_step(server, expect(server, "not-reloaded"))
            server.process.send_signal(signal.SIGHUP)
            expect(server)

    def test_waiting_and_lag(self) -> None:
        waiting = Server()
        waiting.args.append(waiting.file("shop.lua", JOB))
        with waiting, shop() as server, server.events("/v1/events") as events:
            commit(server, "g", "in", 0)
            for _ in range(420):
                order(server, "a", 1)
                if events.next().name == "problem":
                    break
            self.assertEqual(expect(server, "lag-growing")["group"], "g")
            expect(waiting, "job-waiting")


class Statistics(unittest.TestCase):
    GROUP = 'a "b\\'
    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        server = cls.server = cls.enterClassContext(shop())
        samples(server)
        for key, day, n in (("a", 1, 1), ("b", 5, 1), ("c", 5, 0), ("c", 5, 1)):
            order(server, key, day, n)
        server.settled("shop")
        server.get("/q/shop/all")
        remove_before(server, "in", 1)
        commit(server, cls.GROUP, "in", 0)
        with server.connect() as c:
            c.produce("none", 0, batch([(b"k", b"v")]))
        until("groups are sampled", lambda: "lag_seconds{group" in server.get("/metrics").body)

    def test_values(self) -> None:
        wanted = {
            'leat_job_state{job="shop",state="running"}': 1,
            'leat_job_read_records_total{job="shop"}': 4,
            'leat_job_published_records_total{job="shop"}': 2,
            'leat_job_input_lag_records{job="shop",topic="in"}': 0,
            'leat_job_lag_seconds{job="shop"}': 0,
            'leat_job_parked_records{job="shop"}': 2,
            'leat_job_parked_state_records{job="shop",state="final"}': 1,
            'leat_job_parked_state_records{job="shop",state="sequence"}': 1,
            'leat_job_parked_records_total{job="shop",class="constraint"}': 1,
            'leat_job_expired_rows_total{job="shop",table="orders"}': 1,
            'leat_topic_appended_records_total{topic="in"}': 4,
            'leat_topic_removed_records_total{topic="in"}': 1,
            'leat_kafka_requests_total{api="Produce",error="0"}': 4,
            'leat_kafka_requests_total{api="Produce",error="3"}': 1,
            'leat_kafka_request_duration_seconds_bucket{api="Produce",le="+Inf"}': 5,
            r'leat_group_lag_records{group="a \"b\\",topic="in"}': 3,
            'leat_http_requests_total{route="GET /q/:job/:query",code="200"}': 1,
            'leat_query_duration_seconds_count{job="shop",query="all"}': 1,
        }
        found = samples(self.server)
        self.assertEqual({series: found.get(series) for series in wanted}, wanted)
        self.assertEqual(found['leat_topic_size_bytes{topic="in"}'],
                         found['leat_topic_appended_bytes_total{topic="in"}'])

    def test_every_metric_has_a_sample_but_those_of_a_waiting_outbox(self) -> None:
        text = self.server.get("/metrics").body
        self.assertEqual([name for name in re.findall(r"# TYPE (\w+)", text)
                          if not re.search(rf"\n{name}(_count)?[{{ ]", text)],
                         ["leat_outbox_waiting_records", "leat_outbox_oldest_timestamp_seconds"])

    def test_records_that_a_group_has_missed(self) -> None:
        problem = expect(self.server, "records-removed", "parked")
        self.assertIn(self.GROUP, take_next_step(self.server, problem))

    def test_history(self) -> None:
        for span, every_ms in (("24h", 60000), ("15m", 5000)):
            found = self.server.get(f"/v1/history?of=in,group_lag,topic_in&topic=in&range={span}")
            series = found.json["series"]
            self.assertEqual([s["name"] for s in series], ["shop", self.GROUP, "in"])
            self.assertEqual(len({len(s["values"]) for s in series}), 1)
            self.assertEqual(found.json["every_ms"], every_ms)
            self.assertIn(3, series[1]["values"])
            self.assertTrue(any(series[0]["values"]) and any(series[2]["values"]))
        for wrong in ("of=in,lagg", "range=1h"):
            self.assertEqual(self.server.get(f"/v1/history?{wrong}").status, 400)

    def test_dashboard_alerts_and_pages_use_only_existing_names(self) -> None:
        text = self.server.get("/metrics").body
        used = ALERTS + (EXAMPLE / "dashboard.json").read_text()
        used += "".join(p.read_text() for p in [ROOT / "docs/operate/monitoring.md",
                                                *ROOT.glob("docs/problems/*.md")])
        table = (ROOT / "runtime/server/monitor/metric_table.c").read_text()
        # Only a cluster, or a job with a mirror, has these. leat_progress is a table in PostgreSQL.
        text += "\n".join([*re.findall(r'"(leat_node_\w+|leat_sink_drifted_rows)"', table),
                           "leat_progress"])
        self.assertEqual(set(re.findall(r"\b(?:leat|process)_\w+", used)) -
                         set(re.findall(r"(?m)^(?:# TYPE )?(\w+)", text)), set())
        codes = re.findall(r'leat_problems\{code="(.*)"', text)
        self.assertEqual(re.findall(r'code="(.*)"', ALERTS), codes)
        self.assertEqual(re.findall(r"leat docs (.*)", ALERTS),
                         ["monitoring", *codes, "under-replicated"])
        self.assertEqual(re.findall(r'code="(.*)"', (EXAMPLE / "alerts_test.yml").read_text()),
                         codes)
        self.assertCountEqual([p.stem for p in ROOT.glob("docs/problems/*.md")], codes)

    def test_promtool(self) -> None:
        program = downloads.path("promtool") / "bin/promtool"

        def promtool(*args: str, text: str = "", code: int = 0) -> str:
            done = subprocess.run([program, *args], input=text, capture_output=True, text=True)
            self.assertEqual(done.returncode, code, done.stdout + done.stderr)
            return done.stderr

        promtool("check", "metrics", text=self.server.get("/metrics?names=new").body)
        said = promtool("check", "metrics", text=self.server.get("/metrics").body, code=3)
        self.assertEqual([line.split()[0] for line in said.splitlines()],
                         ["leat_job_commit_p50_us", "leat_job_commit_p99_us", "leat_job_held_ms",
                          "leat_job_watermark_ms"])
        promtool("check", "config", str(EXAMPLE / "prometheus.yml"))
        promtool("test", "rules", str(EXAMPLE / "alerts_test.yml"))
        rules = [{"record": f"panel{p['id']}", "expr": t["expr"].replace("$__rate_interval", "1m")}
                 for p in json.loads((EXAMPLE / "dashboard.json").read_text())["panels"]
                 for t in p.get("targets", [])]
        promtool("check", "rules", self.server.file(
            "panels.json", json.dumps({"groups": [{"name": "panels", "rules": rules}]})))


if __name__ == "__main__":
    downloads.path("promtool")  # outside ctest this may fetch it, which needs the network
    netns.enter()
    main()
