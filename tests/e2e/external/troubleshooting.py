#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the advice on external clusters in docs/problems and docs/rules/external-kafka.md.

After the suggested fix, each record must be counted once and published once.

    troubleshooting.py [--cluster kafka] [--library newest] [Quick | Slow | -k WORD]

The tests in Slow wait for timeouts, or check that none occurs. Each job reaches the cluster through
a proxy, which fakes responses where a test cannot produce the real cause. Authentication and ACLs
are tested in tls_sasl_acls.py, retention and recreated input topics in job_consuming.py.
"""
import json
import re
import shutil
import subprocess
import sys
import threading
import time
import unittest
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster, raw_kafka
from tests.support.kafka_fault_proxy import Call, Fields, Hook, Proxy, Trap
from tests.support.server import Server, leat, main, until

OPTIONS = kafka_test_cluster.options()
WAIT_S = 120
SHORT_TIMEOUT = ("--client", "transaction.timeout.ms=3000")

UNKNOWN_SERVER_ERROR, LEADER_NOT_AVAILABLE, NOT_LEADER = -1, 5, 6
COORDINATOR_LOADING, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR = 14, 15, 16
NOT_ENOUGH_REPLICAS, UNSUPPORTED_VERSION, POLICY_VIOLATION = 19, 35, 44
INVALID_TXN_STATE, CONCURRENT_TRANSACTIONS, UNKNOWN_PRODUCER_ID = 48, 51, 59

JOB = """
job "weather" { version = VERSION }
local readings = from "NAME.in" :explode "n"
readings :by "station" :aggregate { seen = count() } :into "stations"
readings :to "NAME.out"
readings :to "NAME.other"
query "seen" { sql = "select coalesce(sum(seen), 0) as seen from stations" }
"""


def refusal(call: Call, code: int) -> Fields:
    """Returns a response that rejects the request with this error code."""
    if call.api == "Produce":
        return {"responses": [
            {"name": t["name"], "partition_responses": [
                {"index": p["index"], "error_code": code, "base_offset": -1}
                for p in t["partition_data"]]} for t in call.request["topic_data"]]}
    if call.api == "AddPartitionsToTxn":
        return {"results_by_topic_v3_and_below": [
            {"name": t["name"], "results_by_partition": [
                {"partition_index": p, "partition_error_code": code} for p in t["partitions"]]}
            for t in call.request["v3_and_below_topics"]]}
    return {"error_code": code}


def with_attributes(batch: bytes, attributes: int) -> bytes:
    checked = raw_kafka.i16(attributes) + batch[23:]
    return batch[:17] + raw_kafka.crc32c(checked).to_bytes(4) + checked


def remarks(server: Server) -> list[str]:
    """Returns the server's log without the periodic statistics of a healthy job. The lines about
    the cluster are also dropped, since they can appear after the job has started."""
    return [line for line in server.trace().splitlines()
            if not re.fullmatch(r"weather running: [^:]*|cluster \S+  \d+ broker.*|"
                                r"cluster: librdkafka .* supports neither .*", line)]


class Case(unittest.TestCase):
    """Each test has its own topics, prefix and proxy. The readings are numbered from 0."""

    cluster: kafka_test_cluster.Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(kafka_test_cluster.cluster(OPTIONS))

    def setUp(self) -> None:
        self.name = "t" + uuid.uuid4().hex[:8]
        self.input, self.out, self.other = (f"{self.name}.{t}" for t in ("in", "out", "other"))
        self.progress, self.txn_id = f"_{self.name}.weather.1", f"{self.name}.weather.1.0"
        self.use(self.cluster)

    def use(self, cluster: kafka_test_cluster.Cluster) -> None:
        self.cluster, self.n_sent = cluster, 0
        cluster.create({self.input: 1, self.out: 1, self.other: 1})
        self.proxy = self.enterContext(Proxy(cluster.address))

    def use_own_cluster(self, settings: kafka_test_cluster.Settings | None = None) -> None:
        self.use(self.enterContext(kafka_test_cluster.cluster(OPTIONS, settings=settings,
                                                              own=True)))

    # --- the job ---

    def server(self, *args: str, version: int = 1, prefix: str = "", **more: Any) -> Server:
        server = Server("--kafka", self.proxy.address, "--prefix", prefix or self.name, *args,
                        **more)
        self.addCleanup(server.close)
        text = JOB.replace("NAME", self.name).replace("VERSION", str(version))
        server.args.append(server.file("weather.lua", text))
        return server

    def running(self, *args: str) -> Server:
        """Starts a job and waits until it has published its first reading."""
        server = self.server(*args).start()
        self.send()
        self.expect_settled(server)
        return server

    def restarted(self, server: Server, *args: str, **more: Any) -> Server:
        server.terminate()
        return self.server(*args, data=server.data, **more).start()

    def copy_of(self, server: Server) -> Server:
        """Returns a server, not yet started, with a copy of the data directory."""
        copy = self.server()
        server.terminate()
        shutil.copytree(server.data, copy.data)
        server.start()
        return copy

    def rule(self, server: Server, *words: str) -> None:
        leat(*words, "--reason", "a test", "--data", server.data)

    # --- the cluster ---

    def send(self, count: int = 1, age_s: int = 0, **fields: str) -> None:
        """Produces one record without a key, containing `count` readings."""
        value = {"station": "oslo", "n": list(range(self.n_sent, self.n_sent + count)), **fields}
        batch = raw_kafka.batch([(None, json.dumps(value).encode())],
                                timestamp=int((time.time() - age_s) * 1000))
        with self.cluster.leader(self.input, 0).connect() as c:
            # An overloaded Kafka misses its heartbeats and temporarily loses leadership.
            error, _ = until("the input has a leader", lambda: (
                (answer := c.produce(self.input, 0, batch))[0] != NOT_LEADER and answer), WAIT_S)
        self.assertEqual(error, 0)
        self.n_sent += count

    def set_output(self, setting: str) -> None:
        leat("topics", "set", self.out, "--config", setting, "--brokers", self.cluster.address)

    def transaction(self) -> Fields:
        answer = self.cluster.call("DescribeTransactions", 0, {"transactional_ids": [self.txn_id]})
        return answer["transaction_states"][0]

    def is_for_output(self, call: Call) -> bool:
        return call.api != "Produce" or call.request["topic_data"][0]["name"] == self.out

    def refuse(self, api: str, code: int, times: int = sys.maxsize,
               carried_out: bool = False) -> list[Call]:
        """Makes the proxy reject requests, and returns a list to which each rejected request is
        added. A Produce request is rejected only if it is for the first output topic."""
        refused: list[Call] = []

        def hook(call: Call) -> Fields | None:
            if len(refused) >= times or not self.is_for_output(call):
                return None
            if carried_out:
                call.forward()
            refused.append(call)
            return refusal(call, code)

        self.proxy.on(api, hook)
        return refused

    def silence(self, *apis: str) -> Callable[[], None]:
        """Makes the proxy hold requests of these APIs until the returned function is called."""
        over = threading.Event()

        def hook(call: Call) -> None:
            if self.is_for_output(call):
                over.wait()

        for api in apis:
            self.proxy.on(api, hook)
        self.addCleanup(over.set)
        return over.set

    def open_transaction(self) -> Trap:
        """Sends a reading, and holds the EndTxn of the transaction that publishes it."""
        trap = self.proxy.hold("EndTxn")
        self.addCleanup(trap.release)
        self.send()
        until("the job commits", lambda: trap.call, WAIT_S)
        return trap

    # --- assertions ---

    def seen(self, server: Server) -> int:
        answer = server.get("/q/weather/seen")
        return answer.json[0]["seen"] if answer.status == 200 else -1

    def expect_says(self, server: Server, state: str, sentence: str) -> None:
        def is_due(job: Fields) -> bool:
            return job["state"] == "stopped" or (
                job["state"] == state and re.search(sentence, job["why"] or "") is not None)

        job = server.wait_job("weather", is_due, WAIT_S)
        print(f"\n    {job['state']}: {job['why']}", end=" ", flush=True)
        self.assertEqual(job["state"], state)
        self.assertRegex(job["why"], sentence)

    def expect_waits(self, server: Server, sentence: str, seen: int) -> None:
        self.expect_says(server, "waiting", sentence)
        self.assertEqual(self.seen(server), seen)

    def expect_cannot_reach(self, server: Server, reason: str = r"\w") -> None:
        self.expect_waits(server, rf"cannot reach {self.proxy.address}: .*{reason}.*\(since \d", 1)

    def expect_output_waits(self, server: Server, sentence: str) -> None:
        """Asserts that the output is blocked while the job still reads and serves queries."""
        self.expect_says(server, "running", rf"output {self.name}\.\w+/\d waits: .*{sentence}")
        self.send()
        until("the job reads", lambda: self.seen(server) == self.n_sent, WAIT_S)

    def expect_settled(self, server: Server) -> None:
        until(lambda: f"{self.seen(server)} readings of {self.n_sent}:\n{server.trace()}",
              lambda: self.seen(server) == self.n_sent, WAIT_S)
        server.wait_job("weather", lambda j: (j["state"], j["lag"], j["outbox_waiting"])
                        == ("running", 0, 0) and not j["why"], WAIT_S)

    def published(self, topic: str) -> list[int]:
        lines = leat("consume", topic, "--brokers", self.cluster.address).out.splitlines()
        return [json.loads(line)["n"] for line in lines]

    def expect_published(self, topic: str, readings: list[int] | None = None) -> None:
        expected = list(range(self.n_sent)) if readings is None else readings
        found = until(lambda: f"{topic} ends with {self.published(topic)[-10:]}",
                      lambda: expected[-1] in (got := self.published(topic)) and got, WAIT_S)
        self.assertTrue(found == expected, f"{topic} has {found[:20]}, not {expected[:20]}")

    def expect_goes_on(self, server: Server, readings: list[int] | None = None) -> None:
        """Asserts that the job recovers by itself. A final reading flushes out any duplicates."""
        self.expect_settled(server)
        self.send()
        self.expect_settled(server)
        for topic in (self.out, self.other):
            self.expect_published(topic, readings)

    def expect_only_output_waits(self, server: Server, sentence: str) -> None:
        self.expect_output_waits(server, sentence)
        self.expect_published(self.other)

    def expect_stops_for_progress(self, server: Server) -> None:
        self.expect_says(server, "stopped", f"{self.progress} is gone, or this is another cluster; "
                                            "`leat outbox accept weather --reason ...` continues")

    def expect_stops_at_damage(self, spoil: Callable[[bytes], bytes], reason: str) -> Server:
        """Corrupts the batch at offset 1, between intact batches, and expects the job to stop."""
        def hook(call: Call) -> Fields:
            answer = call.forward()
            for p in (p for t in answer["responses"] for p in t["partitions"]):
                p["records"] = p["records"] and p["records"].replace(sound, spoil(sound))
            return answer

        self.send()
        self.send()
        with self.cluster.leader(self.input, 0).connect() as c:
            sound = c.fetch(self.input, 0, 1).data
        self.send()
        self.proxy.on("Fetch", hook)
        server = self.server().start()
        self.expect_says(server, "stopped", f"{self.input}/0 .*offset.*{reason}")
        self.assertIn("leat inputs resume", server.job("weather")["why"])
        self.assertLessEqual(self.seen(server), 1)
        return server

    def expect_does_without_transactions(self, api: str, hook: Hook,
                                         state: str = "stopped") -> None:
        self.proxy.on(api, hook)
        self.send()
        # On such a cluster, one of librdkafka 2.0's queues sometimes outlives its client.
        server = self.server(env={"LSAN_OPTIONS": "detect_leaks=0"}).start()
        self.expect_says(server, state, 'has no transactions[;,] `delivery = "at-least-once"`')
        self.assertEqual(self.cluster.end(self.out, 0), 0)
        settings = f'return {{ kafka = {{ "{self.proxy.address}", delivery = "at-least-once" }} }}'
        self.expect_goes_on(self.restarted(server, settings=settings))


class Quick(Case):
    def test_connections_end(self) -> None:
        server = self.running()
        self.proxy.block()
        self.send()
        self.expect_cannot_reach(server)
        self.proxy.heal()
        self.expect_goes_on(server)

    def test_input_is_missing(self) -> None:
        self.cluster.delete(self.input)
        server = self.server().start()
        self.expect_waits(server, f"topic {self.input} to exist, or for permission to read it", 0)
        self.cluster.create({self.input: 1})
        self.expect_goes_on(server)

    def test_batch_has_a_wrong_checksum(self) -> None:
        server = self.expect_stops_at_damage(lambda b: b.replace(b"oslo", b"olso"), "CRC")
        self.proxy.heal()
        self.expect_goes_on(self.restarted(server))

    def test_cluster_refuses_transactional_producers(self) -> None:
        self.expect_does_without_transactions(
            "InitProducerId",
            lambda call: call.request["transactional_id"] and refusal(call, UNSUPPORTED_VERSION))

    def test_transaction_timeout_is_too_long(self) -> None:
        server = self.server("--client", "transaction.timeout.ms=900001").start()
        self.expect_says(server, "stopped", r"the cluster allows .* ms.*set .*transaction.timeout")
        self.expect_goes_on(self.restarted(server, "--client", "transaction.timeout.ms=900000"))

    def test_transaction_must_be_aborted(self) -> None:
        server = self.running()
        refused = self.refuse("Produce", UNKNOWN_SERVER_ERROR)
        self.send()
        self.expect_output_waits(server, f"{self.out}/0 accepts no records.*Unknown broker error")
        self.assertTrue(refused)
        self.proxy.heal()
        self.expect_goes_on(server)

    def test_copy_of_the_directory_takes_over_the_job(self) -> None:
        server = self.running()
        copy = self.copy_of(server)
        self.expect_settled(server)
        self.expect_settled(copy.start())
        self.send()
        self.expect_says(server, "stopped",
                         rf":{copy.http_port} runs weather 1 since \d.*stop this process")
        self.expect_goes_on(copy)

    def test_another_directory_has_published(self) -> None:
        first, second = self.running(), self.server().start()
        self.expect_says(second, "stopped", "weather 1 was published from another data directory, "
                         rf"on \S+:{first.http_port}: use that directory.*--prefix.*new version")
        self.assertLessEqual(self.seen(second), 0)
        self.expect_goes_on(first)

    def test_progress_is_gone_while_rows_wait(self) -> None:
        server = self.running()
        self.refuse("AddPartitionsToTxn", CONCURRENT_TRANSACTIONS)
        self.send()
        server.wait_job("weather", lambda j: j["outbox_waiting"] == 2)
        server.kill()
        self.proxy.heal()
        self.cluster.delete(self.progress)
        self.expect_stops_for_progress(server.start())
        self.expect_published(self.out, [0])
        self.rule(server, "outbox", "accept", "weather")
        self.expect_goes_on(server)

    def test_file_is_from_a_backup(self) -> None:
        server = self.running()
        backup = self.copy_of(server)
        self.send()
        self.expect_settled(server)
        server.terminate()
        self.expect_says(backup.start(), "stopped", "older than its published output.*from a "
                         "backup.*`leat outbox accept weather --reason ...`, which publishes "
                         "the rest again")
        self.expect_published(self.out)
        self.rule(backup, "outbox", "accept", "weather")
        self.expect_goes_on(backup, [0, 1, 1, 2])

    def test_output_refuses_a_large_record(self) -> None:
        self.set_output("max.message.bytes=500")
        server = self.running()
        self.send(remark="".join(uuid.uuid4().hex for _ in range(100)))
        self.expect_only_output_waits(server, f"raise max.message.bytes of topic {self.out}")
        self.set_output("max.message.bytes=100000")
        self.expect_goes_on(server)

    def test_library_is_missing_or_too_old(self) -> None:
        server = self.server()
        library = server.env["LEAT_RDKAFKA"] = f"{server.folder}/librdkafka.so.1"
        self.assertRegex(server.refused(), f"cannot load .*{library}")
        source = server.file("old.c", 'const char *rd_kafka_version_str(void) { return "0.9.5"; }')
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, source], check=True)
        self.assertRegex(server.refused(), "0.9.5 is too old.*install librdkafka1.*2.0 or newer")
        self.expect_settled(self.restarted(server))


class Slow(Case):
    # --- reaching the cluster ---

    def test_cluster_is_down_at_the_start(self) -> None:
        server = self.running()
        server.terminate()
        self.proxy.block()
        self.expect_cannot_reach(server.start())
        self.proxy.heal()
        self.expect_goes_on(server)

    def test_address_does_not_resolve(self) -> None:
        """127.0.0.1 has no IPv6 address, so resolution fails without a DNS query."""
        server = self.restarted(self.running(), "--client", "broker.address.family=v6")
        self.expect_cannot_reach(server, "resolve")
        self.expect_goes_on(self.restarted(server))

    def test_cluster_is_silent(self) -> None:
        server = self.running()
        speak = self.silence("ApiVersions", "Metadata", "ListOffsets", "Fetch")
        self.expect_cannot_reach(server, "no response")
        self.send()
        speak()
        self.expect_goes_on(server)

    def test_input_has_no_leader(self) -> None:
        def metadata(call: Call) -> Fields:
            answer = call.forward()
            for topic in answer["topics"]:
                if topic["name"] == self.input:
                    topic["partitions"][0].update(error_code=LEADER_NOT_AVAILABLE, leader_id=-1)
            return answer

        def not_leader(call: Call) -> Fields:
            answer = call.forward()
            for topic in answer["responses" if call.api == "Fetch" else "topics"]:
                topic["partitions"] = [{"error_code": NOT_LEADER}]
            return answer

        server = self.running()
        self.proxy.on("Metadata", metadata)
        self.proxy.on("Fetch", not_leader)
        self.proxy.on("ListOffsets", not_leader)
        self.expect_waits(server, f"cannot reach .*{self.input}/0", seen=1)
        self.send()
        self.proxy.heal()
        self.expect_goes_on(server)

    def test_cluster_is_down_for_longer_than_a_transaction(self) -> None:
        self.use_own_cluster()
        server = self.running(*SHORT_TIMEOUT)
        self.open_transaction()
        began = self.transaction()["transaction_start_time_ms"]
        self.proxy.block()
        self.cluster.nodes[0].kill()
        self.expect_waits(server, "cannot reach", seen=2)
        until("the transaction is overdue", lambda: time.time() * 1000 > began + 3000)
        self.cluster.start()
        self.await_abort()
        self.proxy.heal()
        self.expect_goes_on(server)

    def await_abort(self) -> None:
        until("the cluster aborts the transaction",
              lambda: self.transaction()["transaction_state"] == "CompleteAbort", WAIT_S)

    # --- damaged batches ---

    def expect_passes_damage(self, server: Server) -> None:
        before = list(range(self.seen(server)))
        self.rule(server, "inputs", "resume", "weather", self.input, "--from", "2")
        self.expect_published(self.out, [*before, 2])

    def test_batch_cannot_be_decompressed(self) -> None:
        self.expect_passes_damage(
            self.expect_stops_at_damage(lambda b: with_attributes(b, 1), "ompress"))

    def test_batch_has_an_unknown_codec(self) -> None:
        self.expect_passes_damage(
            self.expect_stops_at_damage(lambda b: with_attributes(b, 7), "ompress"))

    def test_batch_has_an_unknown_format(self) -> None:
        self.expect_passes_damage(
            self.expect_stops_at_damage(lambda b: b[:16] + b"\3" + b[17:], "MagicByte"))

    # --- transactions ---

    def test_cluster_is_older_than_transactions(self) -> None:
        """librdkafka leaks memory in this case, so the test fails in a build with LeakSanitizer."""
        def hook(call: Call) -> Fields:
            answer = call.forward()
            for api in answer["api_keys"]:
                if api["api_key"] == raw_kafka.FIND_COORDINATOR:
                    api["max_version"] = 0
            return answer

        self.expect_does_without_transactions("ApiVersions", hook)

    def test_cluster_offers_no_transactions(self) -> None:
        """To librdkafka, a cluster without transaction APIs looks like an unavailable
        coordinator."""
        def hook(call: Call) -> Fields:
            answer = call.forward()
            lacking = range(raw_kafka.ADD_PARTITIONS_TO_TXN, raw_kafka.TXN_OFFSET_COMMIT + 1)
            return {**answer,
                    "api_keys": [a for a in answer["api_keys"] if a["api_key"] not in lacking]}

        self.expect_does_without_transactions("ApiVersions", hook, "waiting")

    def expect_passes_in_silence(self, server: Server, happened: Callable[[], object],
                                 new_producer: bool = True) -> None:
        def producer() -> tuple[int, int]:
            now = self.transaction()
            return now["producer_id"], now["producer_epoch"]

        before, said = producer(), remarks(server)
        self.send()
        until("the fault happens", happened, WAIT_S)
        self.expect_goes_on(server)
        self.assertEqual(producer() != before, new_producer)
        self.assertEqual(remarks(server), said)

    def test_coordinator_is_busy_for_a_moment(self) -> None:
        server = self.running()
        for api in ("AddPartitionsToTxn", "EndTxn"):
            for code in (CONCURRENT_TRANSACTIONS, COORDINATOR_LOADING, NOT_COORDINATOR):
                refused = self.refuse(api, code, times=2)
                self.expect_passes_in_silence(server, refused.copy, new_producer=api == "EndTxn")

    def test_transactions_are_refused_for_a_while(self) -> None:
        server = self.running()
        self.refuse("InitProducerId", UNSUPPORTED_VERSION)
        self.refuse("Produce", UNKNOWN_SERVER_ERROR, times=1)
        self.send()
        self.expect_output_waits(server, "not supported")
        self.proxy.heal()
        self.expect_goes_on(server)

    def test_coordinator_stays_unavailable(self) -> None:
        server = self.running()
        for api in ("EndTxn", "FindCoordinator"):
            self.refuse(api, COORDINATOR_NOT_AVAILABLE)
        self.send()
        self.expect_output_waits(server, "the transaction coordinator does not respond")
        self.proxy.heal()
        self.expect_goes_on(server)

    def test_output_lacks_replicas(self) -> None:
        server = self.running(*SHORT_TIMEOUT)
        self.refuse("Produce", NOT_ENOUGH_REPLICAS)
        self.send()
        self.expect_output_waits(server, f"{self.out}/0 accepts no records.*min.insync.replicas")
        self.proxy.heal()
        self.expect_goes_on(server)

    def test_records_time_out(self) -> None:
        server = self.running(*SHORT_TIMEOUT)
        speak = self.silence("Produce")
        self.send()
        self.expect_output_waits(server, "accepts no records.*[Tt]imed out")
        speak()
        self.expect_goes_on(server)

    def test_outcome_of_a_commit_is_unknown(self) -> None:
        server = self.running()
        lost = self.proxy.lose_answer("EndTxn")
        self.expect_passes_in_silence(server, lambda: lost.call)

    def test_producer_fails_once(self) -> None:
        server = self.running()
        for api, code in (("EndTxn", INVALID_TXN_STATE), ("EndTxn", UNKNOWN_SERVER_ERROR),
                          ("Produce", UNKNOWN_PRODUCER_ID), ("Produce", UNKNOWN_SERVER_ERROR)):
            for carried_out in (False, True):
                refused = self.refuse(api, code, times=1, carried_out=carried_out)
                self.expect_passes_in_silence(server, refused.copy)

    def test_transactional_id_has_expired(self) -> None:
        settings = {"transactional.id.expiration.ms": 5000}
        if OPTIONS.cluster == "kafka":
            settings["transaction.remove.expired.transaction.cleanup.interval.ms"] = 500
        self.use_own_cluster(settings)
        server = self.running()
        until("the id expires", lambda: self.transaction()["error_code"], WAIT_S)
        said = remarks(server)
        self.expect_goes_on(server)
        self.assertEqual(remarks(server), said)

    def test_transaction_times_out(self) -> None:
        server = self.running(*SHORT_TIMEOUT)
        speak = self.silence("EndTxn")
        self.send()
        self.await_abort()
        speak()
        self.expect_goes_on(server)
        self.assertRegex(server.trace(), "took longer than the cluster allows.*transaction.timeout")

    # --- the progress record ---

    def test_another_directory_publishes_under_another_name(self) -> None:
        self.running().terminate()
        second = self.server().start()
        self.expect_says(second, "stopped", "published from another data directory")
        second = self.restarted(second, prefix=self.name + "b")
        self.expect_goes_on(second, [0, 0, 1])
        second.terminate()
        third = self.server().start()
        self.expect_says(third, "stopped", "published from another data directory")
        self.expect_goes_on(self.restarted(third, version=2), [0, 0, 1, 0, 1, 2])

    def test_progress_is_deleted_under_a_running_job(self) -> None:
        server = self.running()
        self.cluster.delete(self.progress)
        self.send()
        self.expect_stops_for_progress(server)
        self.expect_stops_for_progress(server := self.restarted(server))
        server.terminate()
        self.rule(server, "outbox", "accept", "weather")
        self.expect_goes_on(server.start())

    def test_address_is_of_another_cluster(self) -> None:
        server, right = self.running(), (self.cluster, self.proxy, self.n_sent)
        self.use(self.enterContext(kafka_test_cluster.LeatBroker()))
        server = self.restarted(server)
        self.expect_says(server, "stopped", "offsets are from cluster.*correct the address")
        self.cluster, self.proxy, self.n_sent = right
        self.expect_goes_on(self.restarted(server))

    # --- outputs ---

    def test_output_refuses_a_record_without_key(self) -> None:
        self.set_output("cleanup.policy=compact")
        server = self.server().start()
        self.send()
        self.expect_only_output_waits(server, f"without a key.*cleanup.policy of topic {self.out}")
        self.set_output("cleanup.policy=delete")
        self.expect_goes_on(server)

    def test_output_refuses_an_old_time(self) -> None:
        self.set_output("message.timestamp.before.max.ms=3600000")
        server = self.running()
        self.send(age_s=7200)
        self.expect_only_output_waits(server, f"raise message.timestamp.before.max.ms.*{self.out}")
        self.set_output("message.timestamp.before.max.ms=86400000")
        self.expect_goes_on(server)

    def test_output_has_a_policy(self) -> None:
        server = self.running()
        self.refuse("Produce", POLICY_VIOLATION)
        self.send()
        self.expect_only_output_waits(server, f"a cluster policy.*{self.out}")
        self.proxy.heal()
        self.expect_goes_on(server)

    def test_output_is_deleted_while_rows_wait(self) -> None:
        server = self.running()
        trap = self.proxy.hold("Produce", self.is_for_output)
        self.send()
        until("the job publishes", lambda: trap.call, WAIT_S)
        self.cluster.delete(self.out)
        trap.release()
        self.expect_only_output_waits(server, "has been deleted.*`leat outbox send weather ")
        self.rule(server, "outbox", "send", "weather")
        self.expect_settled(server)
        self.expect_published(self.out, [1, 2])
        self.expect_published(self.other)

    def test_output_has_fewer_partitions(self) -> None:
        self.cluster.delete(self.out)
        self.cluster.create({self.out: 3})
        server = self.running()
        self.refuse("Produce", POLICY_VIOLATION)
        self.send(count=20)
        self.expect_published(self.other)
        self.cluster.delete(self.out)
        self.cluster.create({self.out: 1})
        self.expect_only_output_waits(server, "recreated.*`leat outbox send weather ")
        self.proxy.heal()
        self.rule(server, "outbox", "send", "weather")
        self.expect_settled(server)
        self.expect_published(self.out, list(range(1, self.n_sent)))

    def test_outbox_is_full(self) -> None:
        self.set_output("cleanup.policy=compact")
        server = self.server().start()
        while self.n_sent < 1_000_000:
            self.send(count=1000)
            if self.n_sent % 50_000 == 0:
                until("the job reads", lambda: self.seen(server) == self.n_sent, WAIT_S)
        self.send()
        self.expect_waits(server, f"1000000 .*rows wait.*{self.out}.*cleanup.policy", 1_000_000)
        self.set_output("cleanup.policy=delete")
        self.expect_goes_on(server)


if __name__ == "__main__":
    main()
