# SPDX-License-Identifier: Apache-2.0
"""The cases that hold both in a cluster of nodes and among processes with --replicate.

Each class is a mixin, which a script of tests/e2e/cluster and one of tests/e2e/external combine
with ClusterJobCase or FailoverCase. Both have `group`, `code`, `pair`, `feed`, `lead`, `query`
and `expect`. A class names what else it needs.
"""

import contextlib
import json
import signal
from pathlib import Path

from tests.support.copy_damage import DAMAGED, KEY, TOTAL, file_with, flip, is_repaired
from tests.support.failover_cluster import is_owned, session_expires
from tests.support.sick_disk import has_problem

COUNT = 'query "count" { path = "/count", sql = "select count(*) as n from sums" }'
STRICT = """job "strict" { edition = 4, errors = { park = "stop" } }
from "in" :map(function(v) assert(v.n >= 0, "negative") return v end) :to "out"
"""


def clock_reports(server):
    problems = server.get("/v1/status").json["problems"]
    return [p["sentence"] for p in problems if p["code"] == "clock-skew"]


def clock_switch(server):
    """Returns the file that puts the server's clock 8 days ahead while it exists."""
    return Path(server.folder, "fast")


class Deployments:
    def test_any_process_deploys_and_a_stale_file_reverts_nothing(self):
        def expect_route(path):
            for process in self.group.awake():
                self.assertEqual(self.query(process, path), [{"n": 1}])

        owner, standby = self.pair()
        standby.file("sums.lua", self.code(more=COUNT))
        done = self.command(standby, "reload", "sums", "--json")
        self.assertEqual(json.loads(done.out)["job"], "sums")
        expect_route("/count")
        standby.file("sums.lua", self.code(term="2 * n", more=COUNT))
        self.assertIn("version", self.command(standby, "reload", "sums", code=1).err)

        stale = next((p for p in self.group.awake() if p not in (owner, standby)), owner)
        self.lead(stale)
        expect_route("/count")
        for process in (standby, stale):
            process.terminate()
        self.lead(stale.start())
        expect_route("/count")
        self.until("status names the file",
                   lambda: "differs" in self.command(stale, "status", code=None).out)
        self.expect(stale)

        owner.file("sums.lua", self.code(more=COUNT.replace("/count", "/rows")))
        owner.process.send_signal(signal.SIGHUP)
        expect_route("/rows")

    @session_expires
    def test_a_held_rebuild_survives_a_takeover_and_is_rolled_back(self):
        owner, _ = self.pair()
        owner.file("sums.lua", self.code(2, "2 * n"))
        self.command(owner, "switch", "sums", "--hold", code=None)
        owner.kill()
        self.feed(3)
        successor = self.group.settle()
        asked = next((p for p in self.group.awake() if p is not successor), successor)
        self.expect(asked)
        self.until("version 2 is held",
                   lambda: successor.job("sums").get("rebuild", {}).get("state") == "held")
        self.command(asked, "switch", "sums", "--accept")
        self.feed(4)
        self.expect(asked, factor=2)
        self.command(asked, "rollback", "sums", "--accept")
        self.feed(5)
        self.expect(asked)


class FlippedBits:
    @session_expires
    def test_neither_a_takeover_nor_the_owner_serves_a_flipped_bit(self):
        other, victim = self.pair()
        self.feed(TOTAL, key=KEY)
        self.expect(other)
        flip(victim)
        self.lead(victim)
        self.expect(victim)
        self.until("the copy is repaired", lambda: is_repaired(victim))
        self.expect(other)

        flip(victim)
        self.feed(3)
        self.expect(victim)
        self.until("the copy is repaired again",
                   lambda: not file_with(victim, DAMAGED) and is_repaired(victim))
        self.expect(other)
        self.lead(other)
        self.expect(other)
        for process in self.group.awake():
            self.assertEqual("Check the disk" in Path(process.trace_path).read_text(),
                             process is victim, process.trace())


class HangingJobs:
    """Needs `start_sick()`, which sets `syncs` and returns the owner, `successor()`,
    `expect_return(sick)`, and in `hanging_files` the prefix of the files whose syncs hang."""

    def test_the_job_moves_and_its_old_owner_forwards(self):
        sick = self.start_sick()
        live = self.enterContext(sick.events(self.live_query))
        live.until("rows")
        with self.syncs.hang(sick, self.hanging_files):
            self.feed(2)
            successor = self.successor()
            self.feed(10)
            self.expect(successor)
            self.expect(sick)
            self.until("the old owner says so", lambda: not is_owned(sick.job("sums")))
            self.assertIn(live.until("end").json["code"], ("owner", "moved"))
            self.until("it reports its disk", lambda: has_problem(sick, "disk-failing"))
        self.expect_return(sick)


class WrongClocks:
    """Needs `start_three()`, which returns the owner, and `expect_unfit(wrong)`."""

    @session_expires  # a process that gives a job away stays out of its group for a session
    def test_the_job_moves_and_may_return_once_the_clock_is_corrected(self):
        wrong = self.start_three()
        clock_switch(wrong).touch()
        self.feed(2)  # Kafka refuses this commit's timestamp, which must not delay the handover
        for process in self.group.awake():
            self.until("it is reported", lambda p=process: any(
                "ahead of the other" in sentence for sentence in clock_reports(p)))
        self.until("the job has moved", lambda: self.group.settle() not in (None, wrong))
        self.expect(wrong)
        self.expect_unfit(wrong)
        clock_switch(wrong).unlink()
        self.until("the problem clears", lambda: not any(map(clock_reports, self.group.awake())))
        self.lead(wrong)
        self.feed(3)
        self.expect(wrong)


class Probing:
    def await_probe(self, server, path, status, text=""):
        def passes():
            with contextlib.suppress(OSError):
                answer = server.get(path)
                return answer.status == status and text in answer.body
            return False

        self.until(f"{path} of {server.peer} is {status} {text}", passes)


class StoppedJobs(Probing):
    """Needs `given_a_stopped_job()`, which runs STRICT, and the routes and the commands that list
    problems, in `problem_routes` and `status_commands`."""

    def test_every_process_reports_a_stopped_job_in_the_same_way(self):
        self.given_a_stopped_job()
        processes = self.group.awake()

        def answers(process):
            lists = [process.get(path).json["problems"] for path in self.problem_routes]
            probe = process.get("/healthz/jobs")
            return [probe.status, probe.body, *lists]

        def agreed():
            first, *others = map(answers, processes)
            status, _, problems, *other_lists = first
            return (status == 503 and [p["code"] for p in problems] == ["job-stopped"]
                    and all(listed == problems for listed in other_lists)
                    and all(other == first for other in others) and first)

        _, body, problems, *_ = self.until("all agree", agreed)
        self.assertIn("job strict has stopped", body)
        self.assertTrue(problems[0]["outage"])
        for process in processes:
            for words in self.status_commands:
                self.until(f"{words} shows it", lambda p=process, w=words: "Job strict has stopped"
                           in self.command(p, *w, code=None).out)
            for path in ("/healthz", "/readyz", "/healthz/serving"):
                self.await_probe(process, path, 200)
        # Prometheus scrapes every process, so only one of them may raise the alert.
        alert = 'leat_problems{code="job-stopped"} 1'
        self.until("one alert",
                   lambda: sum(alert in p.get("/metrics").body for p in processes) == 1)
