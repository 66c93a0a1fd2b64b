#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The shards of a job switch together, and merged queries keep answering from one version.

The scripts of the same name in `external` and `cluster` run `Anywhere` over several processes.
"""
import signal
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main, until

# Each version multiplies by its number, so a sum over two versions is neither's. Version 2 fails
# on the number 0, which holds the switch of that record's shard.
JOB = """job "sums" { version = %(version)d, edition = 4 }
from "%(topic)s" :map(function(v) assert(v.n ~= 0 or %(version)d ~= 2) return v end)
  :by "$key" :aggregate({ total = sum "%(version)d * n" }, { ttl = "1d" }) :into "totals"
query "total" { one = true, timeout = "2m", sql = "select sum(total) as n from totals",
  merge = "select sum(n) as n from rows" }
"""
SHARDS = 3
KEYS = [f"key{i}" for i in range(12)]
ENV = {"LEAT_QUERY_MS": ""}  # the query's own timeout then applies to its requests to the shards
DEAF = "shard_verdict=drop"  # the process votes, but never learns that it may switch


class Case(unittest.TestCase):
    """`server` is the process that gets the commands and queries."""

    topic = "in"

    def code(self, version):
        return JOB % {"version": version, "topic": self.topic}

    def traces(self):
        return self.server.trace()

    def until(self, what, condition):
        return until(lambda: f"{what}\n{self.traces()}", condition)

    def command(self, *args, code=0):
        return leat(*args, "sums", "--data", self.server.data, code=code).out

    def save(self, version):
        self.server.file("sums.lua", self.code(version))

    def send(self, n, keys=KEYS):
        """Produces the number for each key, and waits until the running versions have read it."""
        position = self.server.produce(self.topic, *({"k": k, "n": n} for k in keys), key="k")
        for shard in range(SHARDS):
            path = f"/q/sums/total?shard={shard}&confirmed=1"
            self.until("the records are read", lambda path=path: self.server.get(
                path, {"Leat-Min-Position": position}).status == 200)

    def versions(self):
        answers = [self.server.get(f"/v1/jobs/sums/versions?shard={i}") for i in range(SHARDS)]
        return [a.json if a.status == 200 else {} for a in answers]

    def running(self):
        return [v.get("runs") for v in self.versions()]

    def states(self):
        """Returns each shard's state, or for one that is ready, that of the shard it waits for."""
        builds = [v.get("rebuild", {}) for v in self.versions()]
        return [f"awaits {b['waits_for']['state']}" if "waits_for" in b else b.get("state", "")
                for b in builds]

    def await_held_shard(self):
        self.until("one shard is held, and the others wait",
                   lambda: sorted(self.states()) == ["awaits held", "awaits held", "held"])
        self.assertEqual(self.running(), [1] * SHARDS)

    def ask(self):
        """Returns the version that answers a merged query, or the error."""
        answer = self.server.get("/q/sums/total")
        if answer.status != 200:
            return answer.body
        version = int(answer.headers["Leat-Job"].partition("@")[2])
        return version if answer.json["n"] == version * len(KEYS) else f"wrong: {answer.body}"

    def expect(self, version):
        self.until(f"all run version {version}", lambda: self.running() == [version] * SHARDS)
        self.until(f"version {version} answers", lambda: self.ask() == version)

    @contextmanager
    def querying(self, *versions, loses_owner=False):
        """Runs merged queries all the time. They must answer from `versions`, in that order."""
        seen, done = [self.ask()], threading.Event()

        def run():
            while not done.wait(0.01):
                seen.append(self.ask())

        with ThreadPoolExecutor() as pool:
            client = pool.submit(run)
            try:
                yield
            finally:
                done.set()
            client.result()
        seen.append(self.ask())
        if loses_owner:
            seen = [x for x in seen if isinstance(x, int) or "version" in x or "wrong" in x]
        changes = [x for i, x in enumerate(seen) if i == 0 or x != seen[i - 1]]
        self.assertEqual(changes, list(versions), self.traces())

    def hold_one_shard(self):
        self.send(0, KEYS[:1])
        self.save(2)
        return self.command("switch", code=4)


class Anywhere:
    """The cases for every deployment. `deploy` starts one whose shards have read the numbers."""

    def test_a_clean_switch_and_its_rollback(self):
        # switch and rollback print a result for each shard, with --json on a line of its own.
        self.deploy()
        self.save(2)
        with self.querying(1, 2):
            self.assertEqual(self.command("switch").count("has taken over"), SHARDS)
        with self.querying(2, 1):
            self.assertEqual(self.command("rollback").count("has taken over"), SHARDS)

    def test_one_held_shard_holds_all_until_it_is_accepted(self):
        self.deploy()
        with self.querying(1):
            said = self.hold_one_shard()
            self.assertEqual(said.count("is ready and waits for the other shards"), 2)
            self.await_held_shard()
            self.command("rollback")
            self.command("switch", code=4)
            self.await_held_shard()
        with self.querying(1, 2):
            self.assertEqual(self.command("switch", "--accept").count("has taken over"), SHARDS)

    def test_a_hold_and_then_a_switch(self):
        self.deploy()
        self.save(2)
        with self.querying(1):
            self.assertEqual(self.command("switch", "--hold", code=4).count("on request"), SHARDS)
        with self.querying(1, 2):
            self.assertEqual(self.command("switch").count("has taken over"), SHARDS)


class Local(Case):
    def deploy(self, fail=""):
        self.server = Server("--topic", f"in={SHARDS}", "--shards", f"sums={SHARDS}",
                             env=ENV | {"LEAT_FAIL": fail}, settings="return { sql = true }")
        self.server.args.append(self.server.file("sums.lua", self.code(1)))
        self.enterContext(self.server)
        self.send(1)

    def restart(self, fail=""):
        self.server.kill()
        self.server.env["LEAT_FAIL"] = fail
        self.server.start()

    def crash_in(self, verb):
        self.command(verb, code=None)
        self.assertEqual(self.server.process.wait(60), -signal.SIGKILL)

    def object_after_the_first_switch(self, fail=""):
        self.deploy("switch_stored=kill@1")
        self.save(2)
        self.crash_in("switch")
        self.restart(DEAF)
        self.until("the other two wait", lambda: sum("awaits" in s for s in self.states()) == 2)
        self.assertEqual(sorted(self.running()), [1, 1, 2])
        self.send(0)
        self.restart(fail)

    def switch_shard(self, shard):
        self.server.request("POST", f"/v1/jobs/sums/switch?shard={shard}", {})

    def mix_versions(self, fail=""):
        self.deploy(f"shards_do_not_vote{fail}")
        self.save(2)
        self.switch_shard(0)
        self.until("shard 0 answers from version 2",
                   lambda: self.server.get("/q/sums/total?shard=0").headers["Leat-Job"] == "sums@2")
        self.assertEqual(self.running(), [2, 1, 1])


class OneProcess(Anywhere, Local):
    def test_a_crash_while_shards_wait(self):
        self.deploy()
        self.hold_one_shard()
        self.restart()
        with self.querying(1):
            self.await_held_shard()
        with self.querying(1, 2):
            self.command("switch", "--accept")

    def test_after_the_first_switch_the_others_follow_despite_objections(self):
        self.object_after_the_first_switch()
        self.assertEqual(self.ask(), 2)
        self.assertIn("takes over, although it has parked", self.server.trace())

    def test_a_rollback_continues_after_a_crash_once_a_shard_is_back(self):
        self.deploy(f"switch_stored=kill@{SHARDS + 1}")
        self.save(2)
        self.command("switch")
        self.crash_in("rollback")
        self.restart()
        self.assertEqual(self.ask(), 1)
        self.restart()
        self.assertEqual(self.ask(), 1)

    def test_an_objection_that_arises_during_the_wait_holds_all(self):
        self.deploy()
        self.save(2)
        self.command("switch", "--hold", code=4)
        self.switch_shard(0)
        self.until("shard 0 waits", lambda: self.states()[0] == "awaits held")
        self.send(0)
        self.until("shard 0 is held", lambda: self.states()[0] == "held")

    def test_a_shard_waits_for_those_that_lack_its_code(self):
        self.deploy()
        self.save(3)
        self.switch_shard(0)
        self.save(4)
        self.switch_shard(1)
        self.until("both wait", lambda: self.states() == ["awaits lacking"] * 2 + [""])
        with self.querying(1, 4):
            self.command("switch")

    def test_a_run_to_the_end_does_not_wait_for_a_held_shard(self):
        self.deploy()
        self.hold_one_shard()
        self.server.terminate()
        self.server.verb = "run"
        self.server.args += ["--until", "end"]
        self.assertIn("needs a run without --until", self.server.refused())

    def test_a_merge_waits_for_the_last_shard_or_its_timeout(self):
        # Without a `timeout`, a query waits for 0.5 s per shard, and for at least 10 s.
        self.mix_versions()
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.ask)
            began = time.monotonic()
            brief = self.server.request("POST", "/v1/jobs/sums/sql", {
                "sql": "select total from totals", "merge": "select * from rows", "timeout": "1s"})
            self.assertGreaterEqual(time.monotonic() - began, 0.9)
            self.assertEqual((brief.status, waiting.done()), (503, False), brief.body)
            self.command("switch")
            self.assertEqual(waiting.result(), 2)


class Controls(Local):
    def test_shards_that_switch_alone_fail_merged_queries(self):
        self.deploy("shards_switch_alone")
        self.hold_one_shard()
        merged = self.server.request("POST", "/v1/jobs/sums/sql", {
            "sql": "select total from totals", "merge": "select * from rows", "timeout": "1s"})
        self.assertIn("answers from version 1", merged.body)

    def test_a_merge_that_does_not_wait_fails(self):
        self.mix_versions(",merge_does_not_wait")
        self.assertIn("answers from version 2", str(self.ask()))

    def test_without_the_stored_agreement_a_late_objection_holds_shards(self):
        self.object_after_the_first_switch("switch_forgets_agreement")
        self.until("two are held", lambda: sorted(self.states()) == ["", "held", "held"])


if __name__ == "__main__":
    main()
