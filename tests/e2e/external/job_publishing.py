#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests publishing to an external cluster, with and without transactions.

Covers record contents, sequence numbers, and the effects of operator actions on pending records.

    job_publishing.py [--cluster leat|kafka] [--library system|newest]
"""
import itertools
import json
import re
import shutil
import sys
import time
import unittest
import uuid
from collections.abc import Iterable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import kafka_test_cluster, raw_kafka
from tests.support.kafka_fault_proxy import Call, Fields, Proxy
from tests.support.server import Server, leat, main, until

OPTIONS = kafka_test_cluster.options()
NOT_ENOUGH_REPLICAS = 19
TOPIC_AUTHORIZATION_FAILED = 29
DAY_MS = 24 * 3600 * 1000


class Publishing(unittest.TestCase):
    cluster: kafka_test_cluster.Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(kafka_test_cluster.cluster(OPTIONS))

    def setUp(self) -> None:
        self.prefix = "p" + uuid.uuid4().hex[:8]
        self.input, self.output = f"{self.prefix}.in", f"{self.prefix}.out"
        self.cluster.create({self.input: 1})

    def server(self, settings: str = "", fail: str = "", via: Proxy | None = None,
               more: str = "") -> Server:
        """Starts a job that copies the input to the output; `more` is added to the job file."""
        brokers = (via or self.cluster).address
        table = f'"{brokers}", prefix = "{self.prefix}", {settings}'
        server = Server(settings=f"return {{ kafka = {{ {table} }} }}", cluster=brokers,
                        env={"LEAT_FAIL": fail})
        server.args.append(server.file(
            "copy.lua", f'job "copy" {{ version = 1 }}\nlocal input = from "{self.input}"\n'
                        f'input :to "{self.output}"\n{more}'))
        self.addCleanup(server.close)
        server.start().settled("copy")
        return server

    def send(self, numbers: Iterable[int], pad: int = 0) -> None:
        lines = "".join(json.dumps({"v": v, "pad": "x" * pad}) + "\n" for v in numbers)
        leat("produce", self.input, "--key", "v", "--brokers", self.cluster.address, stdin=lines)

    def records(self, topic: str = "") -> list[dict[str, Any]]:
        done = leat("consume", topic or self.output, "--json", "--brokers", self.cluster.address)
        return [json.loads(line) for line in done.out.splitlines()]

    def values_up_to(self, last: int) -> list[int]:
        def read() -> list[int]:
            values = [r["value"]["v"] for r in self.records()]
            return values if last in values else []
        return until(f"{last} is published", read)

    def test_keys_headers_and_timestamps_are_preserved(self) -> None:
        self.server()
        headers = [(b"empty", b""), (b"none", None), (b"twice", b"1"), (b"twice", b"\xff")]
        with self.cluster.leader(self.input, 0).connect() as c:
            c.produce(self.input, 0, raw_kafka.batch(
                [(None, b'{"v":1}'), (b"", b'{"v":2}', headers), (b"\0\xff", b'{"v":3}')]))
        self.values_up_to(3)
        sent, came = ([{**r, "topic": "", "offset": 0} for r in self.records(topic)]
                      for topic in (self.input, self.output))
        self.assertEqual(came, sent)

    def test_without_transactions_duplicates_have_the_same_numbers(self) -> None:
        server = self.server('delivery = "at-least-once"', fail="before_mark=kill")
        self.send(range(5))
        until("the server is killed", lambda: not server.is_running())
        server.env = {}
        server.start()
        self.send([5])
        values = self.values_up_to(5)
        self.assertGreater(len(values), 6)
        self.assertEqual(list(dict.fromkeys(values)), list(range(6)))
        self.assertEqual([r["headers"] for r in self.records()],
                         [{"leat.job": "copy", "leat.seq": str(v)} for v in values])

    def put_off_progress(self, call: Call) -> Fields | None:
        """Proxy hook: rejects only the progress record that reports two rows as published."""
        topic = call.request["topic_data"][0]
        if b'"rows":[2]' not in bytes(topic["partition_data"][0]["records"]):
            return None
        return {"responses": [{
            "name": topic["name"], "partition_responses": [{"error_code": NOT_ENOUGH_REPLICAS}]}]}

    def after_a_late_commit(self, fail: str) -> list[int]:
        """A retried commit reaches the broker in the middle of the next transaction."""
        proxy = self.enterContext(Proxy(self.cluster.address))
        server = self.server(fail=fail, via=proxy)
        late = proxy.hold("EndTxn", cut=True)
        self.send([1])
        server.wait_job("copy", lambda j: j["records_out"] == 1 and j["outbox_waiting"] == 0)
        proxy.on("Produce", self.put_off_progress)
        end = until("the commit's marker is there", lambda: self.records()
                    and self.cluster.end(self.output, 0))
        self.send([2])
        until("the row is sent", lambda: self.cluster.end(self.output, 0) > end)
        late.release()
        server.kill()
        proxy.on("Produce", lambda _: None)
        server.start()
        self.send([3])
        return self.values_up_to(3)

    def test_a_late_commit_ends_no_other_transaction(self) -> None:
        self.assertEqual(self.after_a_late_commit(""), [1, 2, 3])

    def test_control_a_late_commit_with_the_same_producer(self) -> None:
        self.assertEqual(self.after_a_late_commit("ext_keep_producer"), [1, 2, 2, 3])

    def after_an_old_view(self, ends: list[str], marked: bool = False) -> list[int]:
        """Restarts a job while the proxy makes its progress topic appear to end before the job's
        last transaction. `ends` names the fields of the Fetch response that the proxy falsifies."""
        proxy = self.enterContext(Proxy(self.cluster.address))
        server = self.server(fail="" if marked else "before_mark=kill", via=proxy)
        own, fetches = f"_{self.prefix}.copy.1", itertools.count()
        end = until("the claim is visible", lambda: self.records(own))[-1]["offset"] + 2
        self.send([1])
        if marked:
            server.wait_job("copy", lambda j: j["records_out"] == 1 and j["outbox_waiting"] == 0)
            server.kill()
        until("the server is killed", lambda: not server.is_running())

        def list_offsets(call: Call) -> Fields:
            answer = call.forward()
            part = answer["topics"][0]["partitions"][0]
            part["offset"] = min(part["offset"], end)
            return answer

        def fetch(call: Call) -> Fields:
            answer = call.forward()
            part = answer["responses"][0]["partitions"][0]
            data, n = part["records"] or b"", 0
            while n < len(data) and int.from_bytes(data[n:n + 8]) < end:
                n += 12 + int.from_bytes(data[n + 8:n + 12])
            part.update(dict.fromkeys(ends, end), records=data[:n])
            if "high_watermark" not in ends and next(fetches) == 30:
                proxy.heal()
            return answer

        proxy.on("ListOffsets", list_offsets)
        proxy.on("Fetch", fetch)
        proxy.on("Produce", lambda _: proxy.heal())
        server.env = {}
        server.start()
        self.send([2])
        return self.values_up_to(2)

    def test_progress_that_an_open_transaction_hides_is_waited_for(self) -> None:
        self.assertEqual(self.after_an_old_view(["last_stable_offset"]), [1, 2])

    def test_progress_from_a_former_leader_is_not_trusted(self) -> None:
        self.assertEqual(self.after_an_old_view(["last_stable_offset", "high_watermark"]), [1, 2])

    def test_progress_from_a_former_leader_stops_no_job(self) -> None:
        ends = ["last_stable_offset", "high_watermark"]
        self.assertEqual(self.after_an_old_view(ends, marked=True), [1, 2])

    def test_small_records_pass_a_limit_that_their_batch_exceeds(self) -> None:
        self.cluster.create({self.output: 1}, {"max.message.bytes": 20000})
        self.server()
        self.send(range(200), pad=1000)
        self.assertEqual(self.values_up_to(199), list(range(200)))

    def test_refused_records_can_be_dropped(self) -> None:
        self.cluster.create({self.output: 1}, {"max.message.bytes": 2000})
        server = self.server()
        self.send([1])
        self.values_up_to(1)
        self.send([2], pad=3000)
        server.wait_job("copy", lambda j: "max.message.bytes" in j["why"])
        leat("outbox", "drop", "copy", "--reason", "too large", "--data", server.data, code=2)
        counted = server.request("POST", "/v1/outbox/decisions", {
            "do": "drop", "job": "copy", "topic": self.output, "dry_run": True})
        self.assertGreaterEqual(counted.json["records"], 1)
        leat("outbox", "drop", "copy", self.output, "--reason", "too large", "--data", server.data)
        server.settled("copy")
        server.kill()
        server.start()
        self.send([3])
        self.assertEqual(self.values_up_to(3), [1, 3])

    def test_needless_operator_actions_cause_no_duplicates(self) -> None:
        server = self.server(fail="before_mark=kill")
        self.send([1])
        until("the server is killed", lambda: not server.is_running())
        leat("outbox", "send", "copy", "--reason", "it seems stuck", "--data", server.data)
        leat("outbox", "accept", "copy", "--data", server.data)
        server.env = {}
        server.start()
        self.send([2])
        self.assertEqual(self.values_up_to(2), [1, 2])
        pending = server.leat("query", "copy", "--json",
                              "select what from _leat_rulings where done_at is null")
        self.assertNotIn("what", pending.out)

    def test_old_timestamps_are_checked_per_topic(self) -> None:
        topics: dict[str, dict[str, Any]] = {
            "out": {"retention.ms": DAY_MS}, "hidden": {"retention.ms": -1},
            "long": {"retention.ms": 100 * DAY_MS}, "forever": {"retention.ms": -1},
            "table": {"cleanup.policy": "compact"},
            "stamped": {"message.timestamp.type": "LogAppendTime"}}
        self.input = f"{self.prefix}.old"
        for name, settings in {**topics, "old": {"retention.ms": -1}}.items():
            self.cluster.create({f"{self.prefix}.{name}": 1}, settings)

        def hide(call: Call) -> Fields:
            answer = call.forward()
            if answer["results"][0]["resource_name"].endswith("hidden"):
                answer["results"][0].update(error_code=TOPIC_AUTHORIZATION_FAILED, configs=[])
            return answer

        proxy = self.enterContext(Proxy(self.cluster.address))
        proxy.on("DescribeConfigs", hide)
        server = self.server(via=proxy, more="\n".join(
            f'input :to "{self.prefix}.{name}"' for name in list(topics)[1:]))
        old = raw_kafka.batch([(b"k", b"{}")], timestamp=int(time.time() * 1000) - 30 * DAY_MS)
        rounds = itertools.count(1)

        def warnings() -> list[tuple[str, str]]:
            with self.cluster.leader(self.input, 0).connect() as c:
                c.produce(self.input, 0, old)
            n = next(rounds) * len(topics)
            server.wait_job("copy", lambda j: (j["records_out"], j["outbox_waiting"]) == (n, 0))
            return sorted(re.findall(r"times to \w+\.(\w+) that are (older|over)", server.trace()))

        until("the job warns twice", lambda: len(warnings()) >= 2)
        self.assertEqual(warnings(), [("hidden", "over"), ("out", "older")])

    def test_an_own_topic_without_compaction_gets_a_warning(self) -> None:
        self.cluster.create({f"_{self.prefix}.copy.1": 1})
        server = self.server()

        def warns() -> bool:  # restarts the server if its check of the topic's config timed out
            if "should have cleanup.policy=compact" in server.trace():
                return True
            server.kill()
            server.start().settled("copy")
            return False

        until("the job warns", warns)

    def follow_advice(self, server: Server, command: str) -> None:
        """Waits until the job's status suggests this command, then runs it verbatim."""
        why = server.wait_job("copy", lambda j: f"`leat {command}" in j["why"])["why"]
        leat(*re.findall(f"`leat ({command}.*?)`", why)[0].split(), cwd=Path(server.data).parent)

    def test_starting_over_without_the_data_directory(self) -> None:
        server = self.server()
        self.send([1])
        self.values_up_to(1)
        server.kill()
        shutil.rmtree(server.data)
        server.start().wait_job("copy", lambda j: "another data directory" in j["why"])
        self.assertNotIn("continues", leat("outbox", "accept", "copy", "--data", server.data).out)
        until("the decision is closed", lambda: "stopped again" in server.leat(
            "query", "copy", "--json", "select * from _leat_rulings where done_at is not null").out)
        self.assertNotIn("cleanup.policy", server.trace())
        self.follow_advice(server, "topics delete")
        server.kill()
        server.start()
        self.send([2])
        self.assertEqual(self.values_up_to(2), [1, 1, 2])

    def with_rows_left_for_two_partitions(self, via: Proxy | None = None) -> Server:
        self.cluster.create({self.output: 2})
        self.send(range(8))
        server = self.server(via=via)
        server.wait_job("copy", lambda j: j["records_out"] == 8 and j["outbox_waiting"] == 0)
        server.terminate()
        server.env = {"LEAT_FAIL": "ext_between_rows=kill"}
        server.start()
        self.send([8])
        until("the server is killed", lambda: not server.is_running())
        server.env = {}
        return server

    def test_a_briefly_low_partition_count_is_ignored(self) -> None:
        proxy = self.enterContext(Proxy(self.cluster.address))
        server = self.with_rows_left_for_two_partitions(proxy)
        answers = itertools.count()

        def lag(call: Call) -> Fields:
            answer = call.forward()
            for topic in answer["topics"]:
                # Falsify three responses, because librdkafka's own Metadata requests use up some of
                # them.
                if topic["name"] == self.output and next(answers) < 3:
                    topic["partitions"] = [p for p in topic["partitions"]
                                           if p["partition_index"] == 0]
            return answer

        proxy.on("Metadata", lag)
        server.start()
        self.assertEqual(sorted(self.values_up_to(8)), list(range(9)))

    def test_a_persistently_low_partition_count_means_a_new_topic(self) -> None:
        server = self.with_rows_left_for_two_partitions()
        self.cluster.delete(self.output)
        self.cluster.create({self.output: 1})
        self.follow_advice(server.start(), "outbox drop")
        server.settled("copy")
        self.send([9])
        self.assertEqual(self.values_up_to(9), [9])

    def test_a_topic_may_allow_large_records(self) -> None:
        large = f"{self.prefix}.large"
        self.cluster.create({large: 1}, {"max.message.bytes": 3_000_000})
        server = self.server(more='input :map(function(v) return { v = string.rep("x", v.v) } end)'
                                  f' :to "{large}"')
        self.send([2_000_000, 4_000_000])
        server.wait_job("copy", lambda j: j["parked"] == 1)
        until("the record is published", lambda: self.records(large))
        self.assertEqual([len(r["value"]["v"]) for r in self.records(large)], [2_000_000])

    def test_a_deleted_output_is_not_recreated_with_other_settings(self) -> None:
        server = self.server()
        self.send([1])
        self.values_up_to(1)
        server.settled("copy")
        server.terminate()
        self.cluster.delete(self.output)
        server.start().wait_job("copy", lambda j: "leat topics create" in j["why"])
        self.cluster.create({self.output: 3})
        self.send([2])
        self.assertEqual(self.values_up_to(2), [2])

    def test_rows_for_a_deleted_output_can_be_sent_after_a_restart(self) -> None:
        # `leat outbox send`, `drop` and `accept` recreate the topic with the cluster's defaults.
        server = self.server()
        self.cluster.delete(self.output)
        self.send([1])
        server.wait_job("copy", lambda j: "has been deleted" in j["why"])
        server.terminate()
        server.start().wait_job("copy", lambda j: "leat topics create" in j["why"])
        leat("outbox", "send", "copy", "--reason", "still wanted", "--data", server.data)
        server.settled("copy")
        self.assertEqual(self.values_up_to(1), [1])
        self.assertIn("is recreated with the cluster's default settings", server.trace())

    def test_a_deleted_topic_is_detected_on_a_slow_cluster(self) -> None:
        proxy = self.enterContext(Proxy(self.cluster.address))
        server = self.server(via=proxy)
        self.cluster.delete(self.output)

        def slowly(call: Call) -> None:
            if any(topic["name"] == self.output for topic in call.request["topics"] or []):
                time.sleep(0.6)

        proxy.on("Metadata", slowly)
        self.send([1])
        server.wait_job("copy", lambda j: "has been deleted" in j["why"])
        proxy.heal()
        self.follow_advice(server, "outbox send")
        server.settled("copy")
        self.assertEqual(self.values_up_to(1), [1])


if __name__ == "__main__":
    main()
