#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests jobs whose database and topics differ in age (see docs/rules/backups.md)."""
import itertools
import json
import shutil
import sys
import unittest
import uuid
from collections.abc import Iterable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster, raw_kafka
from tests.support.backup_repository_helper import Vault
from tests.support.raw_kafka import TRANSACTIONAL, batch
from tests.support.server import Server, leat, main, until

OPTIONS = kafka_test_cluster.options()
COPY = 'job "{0}" {{ version = 1 }}\nfrom "{0}.in" {1} :to "{0}.out"\n'


def rests(server: Server, job: str) -> None:
    """Waits until the job is caught up and reports no problem."""
    server.settled(job)
    server.wait_job(job, lambda j: not j["why"])


def says(server: Server, job: str, words: str) -> None:
    server.wait_job(job, lambda j: words in (j["why"] or ""))


class Matrix(unittest.TestCase):
    """Each job copies two records. Its topics are then restored to a state with 1, 2 or 3 records,
    and the job is restarted."""

    def send(self, server: Server, jobs: Iterable[str], n: int) -> None:
        with server.connect() as c:
            for job in jobs:
                c.produce(f"{job}.in", 0, raw_kafka.batch([(b"%d" % n, b'{"n":%d}' % n)]))

    def expect(self, server: Server, job: str, numbers: list[int]) -> None:
        with server.connect() as c:
            def read() -> list[int]:
                return [int(r.key) for r in c.records(f"{job}.out", 0)]
            until(lambda: f"{job} has {read()}: {server.job(job)}", lambda: read() == numbers)

    def mix(self, server: Server, ages: dict[str, tuple[int, int]]) -> None:
        vault = Vault(server)
        for n in (1, 2, 3):
            self.send(server, ages, n)
            for job in ages:
                server.settled(job)
            vault.take()
            leat("restore", vault.path, "--data", Path(server.folder, str(n)))
        server.terminate()
        shutil.rmtree(server.data)
        vault.restore(server, 2)
        for p in vault.manifest(3)["partitions"]:
            job, side = p["topic"].split(".")
            shutil.rmtree(place := Path(server.data, "topics", p["topic_id"]))
            age = ages[job][side == "out"]
            Path(server.folder, str(age), "topics", p["topic_id"]).rename(place)

    def test_nine_cells(self) -> None:
        ages = {f"in{i}out{o}": (i, o) for i, o in itertools.product((1, 2, 3), repeat=2)}
        server = Server(settings="return { partitions = 1 }")
        for job in ages:
            server.args += [server.file(f"{job}.lua", COPY.format(job, "")),
                            "--topic", f"{job}.in=1"]
        self.mix(self.enterContext(server), ages)
        server.start()
        says(server, "in1out2", "before the job's position (at offset 1, and the job is at 2")
        self.send(server, ages, 4)  # the shortened input topics grow back to the jobs' offsets
        server.terminate()
        server.start()
        for job, (i, o) in ages.items():
            with self.subTest(job):
                if o != 2:
                    says(server, job, f"published 2 records to {job}.out/0, which has only 1"
                         if o == 1 else "has 3 records, the database has 2")
                    self.expect(server, job, [1, 2, 3][:o])
                    leat("outbox", "accept" if o == 1 else "match", job, "--data", server.data)
                if i == 1:
                    says(server, job, "was truncated before the job's position (at offset 1")
                    leat("inputs", "resume", job, f"{job}.in", "-r", "test", "--data", server.data)
                self.expect(server, job, [1] + [2] * (o > 1) + [3] * (3 in (i, o)) + [4])
                if o == 3 and i < 3:
                    says(server, job, "not been produced again")
                    self.assertEqual(server.job(job)["reason"], "repeats-left")
                else:
                    rests(server, job)


class OwnBroker(unittest.TestCase):
    """Restores an older job database next to topics that have advanced since."""

    def new_server(self) -> Server:
        return Server("--topic", f"{self.job}.in=2", "--topic", f"{self.job}.out=2")

    def setUp(self) -> None:
        self.job = "j" + uuid.uuid4().hex[:8]
        self.server = self.new_server()
        self.server.args.append(self.server.file("job.lua", COPY.format(self.job, "")))
        self.enterContext(self.server).settled(self.job)
        self.vault = Vault(self.server)

    def send(self, numbers: Iterable[int]) -> None:
        self.server.produce(f"{self.job}.in", *({"k": n % 7, "n": n} for n in numbers), key="k")

    def expect(self, numbers: Iterable[int]) -> None:
        """Asserts that the job has published exactly `numbers`, in order per key, and is now
        idle."""
        def read() -> list[int]:
            return sorted((r["n"] for r in self.server.consume(f"{self.job}.out")), key=key)

        def key(n: int) -> int:
            return n % 7

        wanted = sorted(numbers, key=key)
        until(lambda: f"{read()}: {self.server.job(self.job)}", lambda: read() == wanted)
        rests(self.server, self.job)
        self.assertEqual(read(), wanted)

    def given_an_older_file(self, known: int = 10) -> None:
        if known:
            self.send(range(known))
            self.expect(range(known))
        self.vault.take()
        self.send(range(known, 30))
        self.expect(range(30))
        self.server.terminate()
        done = json.loads(self.vault.restore(self.server, "--job", self.job, "--json").out)
        self.assertTrue(Path(done["replaced"], "1.db").exists())

    def decide(self, what: str) -> None:
        leat("outbox", what, self.job, "--data", self.server.data)

    def test_match_publishes_nothing_twice_also_after_a_kill(self) -> None:
        self.given_an_older_file()
        says(self.server.start(), self.job, f"`leat outbox match {self.job} --reason")
        self.assertEqual(self.server.job(self.job)["reason"], "database-older")
        # the second 29 is a new record and must not be dropped as a duplicate
        self.send([30, 31, 29])
        self.server.terminate()
        self.decide("match")
        self.server.env = {"LEAT_FAIL": "after_withholding=kill"}
        self.server.launch()
        self.assertEqual(self.server.process.wait(120), -9)
        self.server.env = {}
        self.server.start()
        self.expect([*range(32), 29])

    def test_accept_publishes_the_rest_again(self) -> None:
        self.given_an_older_file()
        self.decide("accept")
        self.server.start()
        self.expect([*range(30), *range(10, 30)])

    def test_a_run_that_differs_stops(self) -> None:
        self.given_an_older_file(known=0)
        self.server.file("job.lua", COPY.format(self.job, ':where "n ~= 3"'))
        self.decide("match")
        says(self.server.start(), self.job, "not been produced again")
        self.send([38])
        says(self.server, self.job, "differs from those that the job published for its key")
        self.decide("accept")
        self.expect([*range(30), 38])


class OnCluster(OwnBroker):
    cluster: kafka_test_cluster.Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(kafka_test_cluster.cluster(OPTIONS))

    def new_server(self) -> Server:
        self.cluster.create({f"{self.job}.in": 2, f"{self.job}.out": 2})
        return Server("--kafka", self.cluster.address)

    def test_match_waits_for_an_open_transaction(self) -> None:
        """The job's last records could be behind the transaction, where it cannot read them."""
        self.given_an_older_file()
        self.decide("match")
        name, topic = f"other-{self.job}", f"{self.job}.out"
        with self.cluster.coordinator(name).connect() as c:
            _, who, epoch = until("an id",
                                  lambda: not (a := c.init_producer_id(name, 600000))[0] and a)
            self.assertEqual(c.add_partitions_to_txn(name, who, epoch, topic, [0]), {0: 0})
            data = batch([(b"k", b"{}")], attributes=TRANSACTIONAL, producer_id=who, epoch=epoch,
                         sequence=0)
            with self.cluster.leader(topic, 0).connect() as leader:
                self.assertEqual(leader.produce(topic, 0, data, transactional_id=name)[0], 0)
            says(self.server.start(), self.job, "the partition has an open transaction")
            self.assertEqual(c.end_txn(name, who, epoch, False), 0)
        self.send([30])
        self.expect(range(31))


class OneDataDirectory(unittest.TestCase):
    def given(self) -> tuple[Server, Vault]:
        server = Server("--topic", "j.in=1", "--topic", "j.out=1")
        server.args.append(server.file("j.lua", COPY.format("j", "")))
        self.publish(self.enterContext(server), 1)
        (vault := Vault(server)).take()
        self.publish(server, 2)
        return server, vault

    def publish(self, server: Server, n: int) -> None:
        server.produce("j.in", {"n": n}, key="n")
        server.settled("j")

    def match(self, server: Server, vault: Vault) -> None:
        server.terminate()
        vault.restore(server, "--job", "j")
        leat("outbox", "match", "j", "--data", server.data)
        server.start()

    def test_match_looks_past_the_records_of_others(self) -> None:
        server, vault = self.given()
        server.produce("j.out", *[{"n": 3}] * 100, key="n")
        self.match(server, vault)
        self.publish(server, 3)
        self.assertEqual([r["n"] for r in server.consume("j.out")], [1, 2] + [3] * 101)

    def test_match_stops_if_the_records_are_gone(self) -> None:
        server, vault = self.given()
        topics = [{"name": "j.out", "partitions": [{"partition_index": 0, "offset": 2}]}]
        kafka_test_cluster.Node(Path(server.folder), 0, server.kafka_port).call(
            "DeleteRecords", 1, {"topics": topics, "timeout_ms": 60000})
        self.match(server, vault)
        says(server, "j", "only 0 of the 1 records remain")

    def test_no_job_is_restored_across_a_switchover(self) -> None:
        server, vault = self.given()
        server.file("j.lua", COPY.format("j", ':where "n > 1"').replace("= 1", "= 2"))
        leat("switch", "j", "--data", server.data, code=4)
        vault.take()
        self.assertEqual([j["version"] for j in vault.manifest(2)["jobs"]], [1, 2])
        for command in ("switch", "j", "--accept"), ("rollback", "j"):
            leat(*command, "--data", server.data)
            server.terminate()
            self.assertRegex(vault.restore(server, "--job", "j", code=4).err,
                             "(?s)another version.*loses the skips and edits")
            server.start()

    def test_pending_rows_are_published_to_an_older_topic(self) -> None:
        server, vault = self.given()
        server.terminate()
        server.env = {"LEAT_FAIL": "after_publish=drop"}
        server.start().produce("j.in", {"n": 3}, key="n")
        says(server, "j", "after_publish")
        vault.take()
        server.terminate()
        server.env = {}
        shutil.rmtree(server.data)
        vault.restore(server, 1)
        vault.restore(server, 2, "--job", "j")
        leat("outbox", "accept", "j", "--data", server.data)
        leat("inputs", "resume", "j", "j.in", "-r", "test", "--data", server.data)
        server.start().settled("j")
        self.assertEqual([r["n"] for r in server.consume("j.out")], [1, 3])

    def test_a_copy_has_its_own_topics_and_its_file_stops_beside_the_others(self) -> None:
        server, vault = self.given()
        second = Server(*server.args, data=server.data)
        self.addCleanup(second.close)
        self.assertIn("in use by another leat", second.refused())
        second.data = str(Path(second.folder, "copy"))
        vault.restore(second)
        second.env = {"LEAT_FAIL": "after_publish=drop"}
        second.start().produce("j.in", {"n": 9}, key="n")
        says(second, "j", "after_publish")
        (copies := Vault(second)).take()
        server.terminate()
        copies.restore(server, "--job", "j")
        server.start().wait_job("j", lambda j: j["state"] == "stopped")
        self.assertEqual([r["n"] for r in server.consume("j.out")], [1, 2])


if __name__ == "__main__":
    main()
