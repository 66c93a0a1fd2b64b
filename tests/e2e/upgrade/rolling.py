#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Rolling upgrades under load lose nothing, stop no job, and can be undone until the level rises.

LEAT_BEFORE names a binary of the previous release, for the class PreviousRelease.

A process of 0.2.0 has no vote on whose clock is wrong. One of 0.3.0 switches its shards alone: the
others show it as `abstains`, and neither wait for it nor follow it.

At level 1, a replicated job has pages of 4 KiB, no revisions and no `personal`, and each start
reads its whole copy. It takes no `leat purge`, `deploy`, `retire` or `time set-back`. A
materialized view with a distinct aggregate or top ranks reads its group again for each change. The
first start at level 2 builds those views again in place, and also `group by` views whose key can be
null. Their :changes() emit nothing, and their mirrors are copied again.

Since 0.3.0, a restarted node leads only after comparing its records with another in-sync node's.
"""
import os
import re
import sqlite3
import sys
import unittest
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.cluster import DETECTING, Cluster
from tests.support.failover_cluster import SHORT_SESSION, FailoverCluster
from tests.support.numbered_load import Load
from tests.support.runner import needs_test_build
from tests.support.server import ROOT, Server, binary, leat, main, until

JOB = """job "j" { version = 1 }
local events = from "events"
events :into(table "t" [[ i integer primary key ]])
events :to "copies"
view "v" [[ select i % 7 as k, count(*) as n from t group by 1 ]] { materialized = true, key = "k" }
query "total" { sql = "select coalesce(sum(n), 0) as n from v" }
"""
SHARDED = """job "s" { version = 1 }
from "keyed" :aggregate { n = count() } :into "counts"
query "total" { sql = "select sum(n) as n from counts", merge = "select sum(n) as n from rows" }
"""
PARKING = """job "p" { version = 1 }
from "events" :map(function(r) assert(r.i >= 0, "negative") return r end) :to "copies"
"""
DECLARED = JOB.replace("version = 1", "version = 1, edition = 4")
EDITION_5 = (ROOT / "tests/golden/edition-5.lua").read_text()
END_USERS = (ROOT / "tests/golden/end-users.lua").read_text()
SHARD_PARTS = (ROOT / "tests/golden/shard-parts.lua").read_text()
ABSENT_VIEWS = (ROOT / "tests/golden/absent-views.lua").read_text()
PREVIOUS_LEVEL, LEVEL = 2, 3
TOPICS = "--topic", "events=1", "--topic", "copies=1", "--topic", "keyed=2"
KAFKA = """return { broker = { ["group.min.session.timeout.ms"] = 100,
                               ["group.initial.rebalance.delay.ms"] = 0 } }"""


def command(process, *args):
    return leat(*args, "--data", process.data, code=None)


def level(process):
    return process.get("/status").json["level"]


def total(process, job="j"):
    answer = process.get(f"/q/{job}/total")
    return answer.json[0]["n"] if answer.status == 200 else -1


def install(process, program, *args):
    """Stops the process, and chooses the binary and the further options of its next starts."""
    process.terminate()
    process.command = lambda: [program, *type(process).command(process)[1:], *args]


class Hosting(unittest.TestCase):
    def create_cluster(self, jobs, *args):
        self.group = Cluster(*DETECTING, *TOPICS, *args, jobs=jobs)
        self.addCleanup(self.group.close)
        self.processes = self.brokers = self.group.nodes
        self.owner = self.broker = self.group.leader

    def create_replicas(self, jobs, *args):
        kafka = self.enterContext(Server(*TOPICS, settings=KAFKA))
        self.group = self.enterContext(FailoverCluster(kafka.address, jobs, "--standby", *args,
                                                       session_timeout=SHORT_SESSION))
        self.processes, self.brokers = [self.group.add(), self.group.add()], [kafka]
        self.owner, self.broker = lambda: self.group.owner("j"), lambda: kafka

    def start(self):
        if isinstance(self.group, Cluster):
            self.group.start()
        for process in self.processes:
            if not process.is_running():
                process.start()

    def until(self, what, condition):
        return until(lambda: f"{what}:\n{self.group.traces()}", condition)

    def succeeds(self, process, *args):
        self.until(args, lambda: command(process, *args).code == 0)

    def is_refused(self, process, message, *args):
        self.until(message, lambda: message in " ".join(command(process, *args).err.split()))

    def has_level(self, wanted):
        self.until(f"all use level {wanted}",
                   lambda: {level(p) for p in self.group.awake()} == {wanted})

    def runs_edition(self, edition):
        self.until(f"edition {edition} runs",
                   lambda: self.owner().job("j").get("edition") == edition)


class OneRelease(Hosting):
    def test_a_new_deployment_has_the_newest_level(self):
        for create in self.create_cluster, self.create_replicas:
            create({"j.lua": DECLARED})
            self.start()
            self.runs_edition(4)
            self.has_level(LEVEL)
            self.group.close()

    def test_a_new_job_waits_for_a_held_level(self):
        for create in self.create_cluster, self.create_replicas:
            create({"j.lua": JOB}, "--hold-level", "--edition", "4")
            self.start()
            self.until("it waits", lambda: "leat nodes raise" in self.owner().job("j")["why"])
            self.succeeds(self.processes[-1], "nodes", "raise")
            if create == self.create_replicas:  # nothing else would remember it after a crash
                self.assertEqual({level(p) for p in self.processes}, {LEVEL})
            self.runs_edition(4)
            self.group.close()

    def test_level_2_runs_edition_4_and_refuses_edition_5(self):
        self.create_replicas({"j.lua": DECLARED}, "--hold-level")
        for process in self.processes:
            process.start().terminate()
            Path(process.data, "level").write_text("2\n")
        self.start()
        self.runs_edition(4)
        first = self.processes[0]
        for code in END_USERS, EDITION_5:
            first.file("j.lua", code)
            self.is_refused(first, "need feature level 3, but level 2 is in use", "reload", "j")
        self.succeeds(first, "nodes", "raise")
        self.succeeds(first, "reload", "j")
        self.runs_edition(5)

    def test_level_2_refuses_shards_with_partial_groups_or_stored_views(self):
        self.create_replicas({"s.lua": SHARDED}, "--hold-level", "--shards", "s=2")
        for process in self.processes:
            process.start().terminate()
            Path(process.data, "level").write_text("2\n")
        self.start()
        first = self.processes[0]
        self.until("the shards run", lambda: first.get("/q/s/total").status == 200)
        for part, plain in ("$partition", "$key"), ("{ materialized = true }", ""):
            first.file("s.lua", SHARD_PARTS.replace(part, plain))
            self.is_refused(first, "need feature level 3, but level 2 is in use", "reload", "s")

    def test_views_leave_the_file_only_at_level_3(self):
        def stored():
            uri = f"file:{self.owner().data}/jobs/j/1.db?mode=ro"
            with closing(sqlite3.connect(uri, uri=True)) as db:
                return db.execute("select count(*) from sqlite_schema"
                                  " where name in ('days', 'doubled')").fetchone()[0]

        def has_link():
            return Path(self.owner().data, "jobs", "j", "current.db").is_symlink()

        self.create_replicas({"j.lua": ABSENT_VIEWS}, "--hold-level")
        for process in self.processes:
            process.start().terminate()
            Path(process.data, "level").write_text("2\n")
        self.start()
        self.broker().produce("events", {"i": 1})
        self.until("the job has the row", lambda: total(self.owner()) == 1)
        self.assertEqual(stored(), 2)
        self.assertFalse(has_link())  # the previous release would replicate it
        if "LEAT_BEFORE" in os.environ:
            standby = next(p for p in self.processes if p is not self.owner())
            install(standby, os.environ["LEAT_BEFORE"])
            standby.start()
            self.until("the old standby has the row", lambda: total(standby) == 1)
            install(standby, binary())
            standby.start()
        self.succeeds(self.processes[0], "nodes", "raise")
        self.until("the owner has the link", has_link)
        for process in self.processes:
            process.terminate()
        self.start()
        self.until("they are dropped", lambda: total(self.owner()) == 1 and stored() == 0)

    def test_a_configured_edition_5_needs_level_3(self):
        self.create_cluster({"j.lua": JOB}, "--hold-level", "--edition", "5")
        self.start()
        self.until("it waits", lambda: "feature level 3" in self.owner().job("j")["why"])

    def test_a_new_process_does_not_raise_a_level_that_another_holds(self):
        self.create_replicas({"j.lua": JOB})
        install(self.processes[0], binary(), "--hold-level")
        self.processes[0].start()
        self.runs_edition(3)
        new = self.group.start(jobs={"j.lua": JOB, "n.lua": DECLARED.replace('"j"', '"n"')})
        self.until("it is refused twice", lambda: new.trace().count("leat nodes raise") > 1)
        self.assertEqual(level(new), 1)

    def test_shards_cannot_get_different_editions(self):
        self.create_replicas({"s.lua": SHARDED}, "--shards", "s=2", "--edition", "4")
        process = self.processes[0].start()
        self.until("it is refused", lambda: "declare edition = 4" in process.trace())

    def test_a_level_of_a_later_release_is_refused(self):
        self.create_replicas({"j.lua": JOB})
        process = self.processes[0].start()
        process.terminate()
        Path(process.data, "level").write_text("99\n")
        self.assertIn("feature level 99", process.refused())

    def restart_with_an_edition(self, **env):
        self.create_replicas({"j.lua": JOB})
        process = self.processes[0].start()
        self.until("it is submitted", Path(process.data, "jobs/j/submitted").exists)
        self.until("it runs", lambda: total(process) == 0)
        process.terminate()
        process.file("j.lua", DECLARED)
        process.env = env
        process.start()
        return self.until("it runs", lambda: process.job("j").get("edition"))

    def test_a_changed_file_that_needs_a_higher_level_leaves_the_deployed_code_running(self):
        self.assertEqual(self.restart_with_an_edition(), 3)
        self.processes[0].wait_job("j", lambda job: "feature level 2" in job["note"])

    def test_only_views_that_level_1_refuses_need_a_higher_level(self):
        job = JOB + 'view "one" [[ select count(*) as n from t ]] { materialized = true }\n'
        pairs = """view "pairs" [[ select %s from (select i, i from t) s ]]
          { materialized = true, key = "i" }"""
        listed = """view "listed" "select value from json_each('[]')"
          query "listed" { sql = "select * from listed" }"""
        self.create_replicas({"j.lua": job + listed + pairs % "*"})
        process = self.processes[0].start()
        self.until("it is submitted", Path(process.data, "jobs/j/submitted").exists)
        self.until("it runs", lambda: total(process) == 0)
        self.assertEqual(level(process), 1)
        for changed in (job.replace(', key = "k"', ""), job + pairs % 'i, s."i:1" as other',
                        job + 'query "q" { sql = "select printf(i) as s from t" }',
                        job + 'query "q" { sql = "select value from t, json_each(i)" }'):
            process.terminate()
            process.file("j.lua", changed)
            process.start().wait_job("j", lambda job: "feature level 2" in (job.get("note") or ""))

    @needs_test_build
    def test_control_without_the_gate_the_edition_runs_at_level_1(self):
        self.assertEqual(self.restart_with_an_edition(LEAT_FAIL="deploy_at_any_level"), 4)
        self.assertEqual(level(self.processes[0]), 1)


class PreviousRelease(Hosting):
    def continues(self):
        """Waits until each live process shows records that were acknowledged after this call."""
        self.load.wait_for_more()
        wanted = self.load.acknowledged
        self.until("the jobs continue", lambda: all(
            total(p) >= wanted and total(p, "s") == 20 for p in self.group.awake()))

    def restart(self, process, program, *args):
        install(process, program, *args)
        self.start()
        self.continues()

    def let_lead(self, process):
        while (owner := self.owner()) is not process:
            if isinstance(self.group, Cluster):
                self.succeeds(owner, "nodes", "lead", process.number)
            else:
                owner.terminate()
                self.owner()
        self.continues()
        self.start()
        self.continues()

    def upgrade(self, create):
        old, new = os.environ["LEAT_BEFORE"], binary()
        create({"j.lua": DECLARED, "s.lua": SHARDED}, "--shards", "s=2")
        for process in self.processes:
            install(process, old)
        self.start()
        self.broker().produce("keyed", *({"k": i} for i in range(20)), key="k")
        self.load = Load(self.broker(), self.brokers)
        self.addCleanup(self.load.done.set)
        self.load.start()
        self.continues()
        self.has_level(PREVIOUS_LEVEL)
        # While it forms a cluster, the previous release may log an error that the level is too low.
        earlier = [len(Path(process.trace_path).read_text()) for process in self.processes]

        first = self.processes[0]
        self.restart(first, new)
        self.succeeds(first, "reload", "j")
        self.let_lead(first)
        self.until("it is reported", lambda: "mixed-versions" in first.get("/status").body)
        self.is_refused(first, "upgrade", "nodes", "raise")
        first.kill()
        self.continues()
        self.restart(first, old)
        self.let_lead(first)

        for process in self.processes:
            self.restart(process, new, "--hold-level")
        self.restart(first, old)
        self.restart(first, new, "--hold-level")
        self.has_level(PREVIOUS_LEVEL)
        if isinstance(self.group, Cluster):
            self.until("it is reported", lambda: "level 2 of 3: an upgrade can still be undone\n"
                       in command(first, "nodes", "status").out)
        first.file("j.lua", EDITION_5)
        self.is_refused(first, f"feature level {LEVEL}", "reload", "j")
        self.succeeds(first, "nodes", "raise")
        self.has_level(LEVEL)
        self.succeeds(first, "reload", "j")
        self.runs_edition(5)
        self.continues()

        self.load.done.set()
        self.load.join()
        n = self.load.acknowledged
        self.until("all is counted", lambda: total(first) == n)
        for topic in "events", "copies":
            self.until(f"{topic} has each record once", lambda topic=topic: [
                record["i"] for record in self.broker().consume(topic)] == list(range(n)))
        for process, start in zip(self.processes, earlier, strict=True):
            log = Path(process.trace_path).read_text()
            forming = re.sub(r"error .*need feature level 2, but level 1 .*", "", log[:start])
            self.assertNotRegex(forming + log[start:], r"error.*(stopped|not running)")
        print(f"{n} acknowledged records are counted and published once")
        install(first, old)
        first.file("j.lua", DECLARED)
        return first

    def test_commands_beside_a_new_follower_reach_the_old_owner(self):
        self.create_replicas({"p.lua": PARKING})
        owner, follower = self.processes
        install(owner, os.environ["LEAT_BEFORE"])
        owner.start()
        self.broker().produce("events", {"i": -1})
        self.until("it is parked", lambda: owner.job("p")["parked"] == 1)
        follower.start()
        self.until("the follower forwards",
                   lambda: "negative" in command(follower, "dlq", "list", "p").out)
        for words in (("dlq", "causes", "p"), ("dlq", "retry", "p", "--all"),
                      ("dlq", "skip", "p", 1, "-r", "a test"), ("outbox",), ("inputs", "p"),
                      ("outbox", "accept", "p", "--dry-run"),
                      ("inputs", "resume", "p", "events", "-r", "a test")):
            with self.subTest(words):
                leat(*words, "--data", follower.data)
        self.assertIn("events", command(follower, "inputs", "p").out)

    def test_both_releases_merge_pages_of_an_old_and_a_new_owner(self):
        def keys(process):
            found, after = [], ""
            while (page := process.get(f"/q/s/keys?limit=3&after={after}")).status == 200:
                found += [row["key"] for row in page.json]
                if not (after := page.headers.get("Leat-Next")):
                    return found
            return None

        self.create_replicas({"s.lua": SHARDED + """query "keys" { page = "key desc",
            sql = "select key from counts", merge = "select * from rows" }"""}, "--shards", "s=2")
        install(self.processes[0], os.environ["LEAT_BEFORE"])
        self.start()
        wanted = [f"k{i}" for i in range(29, 9, -1)]
        self.broker().produce("keyed", *({"k": k} for k in wanted), key="k")
        self.until("each has a shard", lambda: self.group.owner("s", 0) != self.group.owner("s", 1))
        for process in self.processes:
            self.until("it has all pages", lambda process=process: keys(process) == wanted)

    def test_three_nodes(self):
        self.assertIn("install leat 0.4.0", self.upgrade(self.create_cluster).refused())

    def test_replicated_processes(self):
        self.assertIn(f"uses feature level {LEVEL}", self.upgrade(self.create_replicas).refused())

    def test_a_new_deployment_of_both_releases_has_the_level_that_both_know(self):
        self.create_replicas({"j.lua": JOB})
        old = self.processes[0]
        install(old, os.environ["LEAT_BEFORE"])
        old.start()
        self.runs_edition(3)
        new = self.group.start(jobs={"j.lua": JOB, "n.lua": DECLARED.replace('"j"', '"n"')})
        self.until("the job of the new process runs", lambda: total(new, "n") == 0)
        self.has_level(PREVIOUS_LEVEL)

    def test_a_process_that_has_not_heard_the_old_one_does_not_raise_the_level(self):
        def refusal():
            answer = new.request("POST", "/v1/level/raise", {})
            self.assertNotEqual(answer.status, 200)
            return answer.body

        self.create_replicas({"j.lua": JOB})
        old, new = self.processes
        install(old, os.environ["LEAT_BEFORE"])
        self.start()
        self.until("it is heard", lambda: "older release" in refusal())
        self.brokers[0].kill()
        self.until("it is forgotten", lambda: "heartbeats" in refusal())


if __name__ == "__main__":
    main()
