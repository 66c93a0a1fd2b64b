# SPDX-License-Identifier: Apache-2.0
"""The state log and the election of its writer on a Kafka cluster, without a job on top.

    tests/e2e/external/state_log.py [Records | Election | Slow] [--cluster kafka] [--library newest]

Each process is a state_log_shell, from $STATE_LOG_SHELL or the build directory of $LEAT.
"""

import json
import os
import signal
import subprocess
import sys
import unittest
import uuid
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster
from tests.support.failover_cluster import BROKER_SETTINGS
from tests.support.kafka_fault_proxy import Proxy
from tests.support.server import binary, main, until

OPTIONS = kafka_test_cluster.options()
SHELL = os.environ.get("STATE_LOG_SHELL") or (
    Path(binary()).resolve().parents[2] / "tests/e2e/external/state_log_shell")
PREPARING, WILLING, UNABLE = range(3)
KAFKA = kafka_test_cluster.cluster(OPTIONS, settings=BROKER_SETTINGS)


def setUpModule():
    unittest.enterModuleContext(KAFKA)


class Log:
    """One shard's state log in one process."""

    def __init__(self, process, job, shard):
        self.process, self.job, self.shard = process, job, shard

    def attempt(self, command, number=0, text=""):
        self.process.stdin.write(f"{command} {self.job} {self.shard} {number} {text}\n")
        self.process.stdin.flush()
        return json.loads(self.process.stdout.readline())

    def __call__(self, command, number=0, text=""):
        result = self.attempt(command, number, text)
        assert result["rc"] == "ok", (command, result)
        return result

    def describe(self, create=False):
        """Retries an I/O error, as a server does: a new partition has no leader at first."""
        result = {}

        def responds():
            result.update(self.attempt("describe", int(create)))
            return result["rc"] != "I/O error"

        until(lambda: result, responds)
        return result

    def create(self):
        result = self.describe(create=True)
        assert result["rc"] == "ok", result
        return result

    def claim(self):
        return self("assignment")["claim"]

    def wait(self, claim):
        until(f"shard {self.shard} of {self.job} is {claim}", lambda: self.claim() == claim)

    def own(self):
        self("volunteer", WILLING)
        self.wait("assigned")
        return self("fence")

    def ship(self, *texts, size=0):
        for text in texts:
            self("append", size, text)
        return self("confirm")["trailer"]

    def texts(self, offset, end):
        found = []

        def step():
            nonlocal offset
            while offset < end:
                record = self("read", offset)
                if record["text"] is None and record["offset"] == offset:
                    return False
                found.extend([record["text"]] if record["text"] else [])
                offset = record["offset"] + (record["text"] is not None)
            return True

        until("the reader reaches the end", step)
        return found


class Case(unittest.TestCase):
    def setUp(self):
        self.prefix = f"s{uuid.uuid4().hex[:8]}"
        self.topic = f"_{self.prefix}.j.state"

    def start(self, peer, jobs=("j",), shards=1, session_ms=1000, fail="", proxy=None):
        """Starts a process, and returns its logs, which exist and do not volunteer yet."""
        process = self.launch(peer, session_ms, fail, proxy)
        logs = [Log(process, job, shard) for job in jobs for shard in range(shards)]
        for log in logs:
            log("open", shards)
            log.create()
        return logs

    def launch(self, peer, session_ms=1000, fail="", proxy=None):
        address = (proxy or KAFKA).address
        process = self.enterContext(subprocess.Popen(
            [SHELL, address, self.prefix, peer, f"session.timeout.ms={session_ms}"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env={**os.environ, "LEAT_FAIL": fail}))
        self.addCleanup(process.kill)
        return process

    def unopened(self, shards=1):
        log = Log(self.launch("x:1"), "j", 0)
        log("open", shards)
        return log

    def depose(self, fail=""):
        """Pauses an owner in a transaction until another has taken over, and returns both."""
        [old], [new] = self.start("a:1", fail=fail), self.start("b:1", fail=fail)
        old.own()
        old.ship("one")
        for i in range(20):  # more than can be in flight, so some reach the log
            old("append", 0, f"unconfirmed{i}")
        old.process.send_signal(signal.SIGSTOP)
        end = new.own()["end"]
        old.process.send_signal(signal.SIGCONT)
        return old, new, end


class Records(Case):
    def test_a_takeover_ends_the_open_transaction_and_fences_its_writer(self):
        old, new, end = self.depose()
        self.assertEqual(new.texts(0, end), ["one"])
        self.assertIn("another process has taken over", old.attempt("confirm")["error"])
        old.wait("unassigned")
        self.assertEqual(old.attempt("fence")["rc"], "fenced by a newer owner")
        last = new.ship("two")
        self.assertEqual(old.texts(0, last + 1), ["one", "two"])

    def test_control_with_two_transactional_ids_a_deposed_writer_is_confirmed(self):
        old, _, _ = self.depose(fail="ext_state_unfenced")
        self.assertEqual(old.attempt("confirm")["rc"], "ok")

    def test_a_log_keeps_its_id_until_it_is_recreated(self):
        [writer], [reader] = self.start("a:1"), self.start("b:1")
        first = writer.own()["id"]
        cut = writer.ship("one", "two", size=512 << 10) + 1
        last = writer.ship("three")
        self.assertEqual(reader.texts(0, last + 1), ["one", "two", "three"])
        writer("truncate", cut)
        self.assertEqual(reader.attempt("read", 0)["rc"], "out of range")
        bounds = reader("describe")
        self.assertEqual((bounds["id"], bounds["start"]), (first, cut))
        self.assertEqual(reader.texts(cut, bounds["end"]), ["three"])
        KAFKA.delete(self.topic)
        self.assertNotEqual(reader.create()["id"], first)

    def test_an_unsuitable_topic_is_refused(self):
        KAFKA.create({self.topic: 2}, {"retention.ms": 1000})
        for shards, message in ((3, "has 2 shards"), (2, "retention.ms=-1")):
            result = self.unopened(shards).describe()
            self.assertEqual(result["rc"], "invalid argument")
            self.assertIn(message, result["error"])


class Election(Case):
    def test_a_shard_moves_to_a_caught_up_process_after_its_owner_has_released_it(self):
        first, second = self.start("a:1", shards=2), self.start("b:1", shards=2)
        first[0]("volunteer", WILLING)
        second[0]("volunteer", WILLING)
        first[1].own()
        first[0].own()
        until("the owner is known", lambda: second[1]("assignment")["owner"] == "a:1")
        self.assertEqual([log.claim() for log in second], ["unassigned"] * 2)
        second[1]("volunteer", WILLING)
        [moving] = until("a shard is revoked", lambda: [x for x in first if x.claim() == "revoked"])
        moving.ship("last")
        self.assertEqual(second[moving.shard].claim(), "unassigned")
        moving("release")
        second[moving.shard].wait("assigned")
        self.assertEqual(first[1 - moving.shard]("assignment")["generation"], 1)
        first[0].process.stdin.close()
        second[1 - moving.shard].wait("assigned")

    def test_a_member_that_gives_up_leaving_exits_and_is_replaced(self):
        [first], [second] = self.start("a:1", fail="owner_group_close=drop"), self.start("b:1")
        first.own()
        first.process.stdin.close()
        self.assertEqual(first.process.wait(60), 0)
        second.own()


class Slow(Case):
    """These wait for delays of the election, or move many bytes."""

    def cut_off_during_rebalance(self, fail=""):
        """Returns an owner that has lost the cluster in the middle of a rebalance."""
        proxy = self.enterContext(Proxy(KAFKA.address))
        [owner], [new] = self.start("a:1", fail=fail, proxy=proxy), self.start("b:1")
        owner.own()
        proxy.on("JoinGroup", lambda call: proxy.block() or call.cut())
        new("volunteer", WILLING)
        new.wait("assigned")
        return owner

    def test_an_owner_that_is_cut_off_during_a_rebalance_gives_up(self):
        self.cut_off_during_rebalance().wait("unassigned")

    def test_control_librdkafka_alone_does_not_notice_that(self):
        owner = self.cut_off_during_rebalance("session_never_expires")
        with self.assertRaises(AssertionError):
            until("the owner gives up", lambda: owner.claim() == "unassigned", 6)

    def test_a_missing_topic_is_not_created(self):
        self.assertEqual(self.unopened().attempt("describe")["rc"], "not found")

    def test_a_refused_session_timeout_is_reported(self):
        [log] = self.start("a:1", session_ms=50)
        log("volunteer", WILLING)
        until("the problem is known", lambda: "session.timeout.ms" in log("assignment")["problem"])

    def test_a_large_shipment_takes_several_transactions(self):
        [writer], [reader] = self.start("a:1"), self.start("b:1")
        writer.own()
        texts = [str(i) for i in range(200)]
        last = writer.ship(*texts, size=512 << 10)
        self.assertEqual(reader.texts(0, last + 1), texts)

    def test_a_writer_notices_that_its_topic_was_recreated(self):
        [writer] = self.start("a:1")
        first = writer.own()["id"]
        for text in "abc":
            writer.ship(text)
        KAFKA.delete(self.topic)
        self.assertNotEqual(self.start("b:1")[0]("describe")["id"], first)
        writer.attempt("append", 0, "d")
        self.assertNotEqual(writer.attempt("confirm")["rc"], "ok")
        self.assertNotEqual(writer("describe")["id"], first)

    def test_a_shard_moves_to_the_only_process_that_can_run_it(self):
        first, second = self.start("a:1", shards=2), self.start("b:1", shards=2)
        for unable in first:  # whichever shard the assignor leaves with the first process
            unable("volunteer", UNABLE)
            first[1 - unable.shard]("volunteer", WILLING)
            first[1 - unable.shard].wait("assigned")
            for log in second:
                log("volunteer", WILLING)
            second[unable.shard].wait("assigned")
            for log in second:
                log("volunteer", UNABLE)

    def test_jobs_without_shards_spread_over_the_processes(self):
        jobs = [f"j{i}" for i in range(6)]
        processes = [self.start(peer, jobs) for peer in ("a:1", "b:1", "c:1")]
        for log in processes[0]:
            log("volunteer", WILLING)
            log.wait("assigned")
        for log in processes[1] + processes[2]:
            log("volunteer", WILLING)

        def loads():
            return [sum(log.claim() == "assigned" for log in logs) for logs in processes]

        until(lambda: f"the jobs are spread: {loads()}",
              lambda: sum(now := loads()) == len(jobs) and max(now) <= 3)


if __name__ == "__main__":
    main()
