#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job on an external cluster reads each visible record once, or stops with advice.

    tests/e2e/external/job_consuming.py [--cluster leat|kafka] [--library system|newest] [CASE...]

The job writes a numbered row for each record, so its table shows losses, duplicates and order.
Cases mostly wait, so those that share a cluster run in parallel. A control disables one safeguard,
and passes if the case that depends on that safeguard fails."""
import argparse
import contextlib
import json
import os
import re
import signal
import sys
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.external.job_consuming_rig import (
    NOT_AUTHORIZED,
    NOT_LEADER,
    UNKNOWN_TOPIC,
    WAIT_S,
    Rig,
    WrongError,
    holding,
    job_with,
    records,
    refuse,
    rewrite,
)
from tests.support import kafka_test_cluster
from tests.support.kafka_fault_proxy import Call, Fields, Proxy
from tests.support.raw_kafka import batch
from tests.support.server import Server, binary, until

ANOTHER_LOG = "is not the log that the job has read|was deleted and recreated"
DEADLINES = """job "j" { version = 1 }
local seen = table "seen" [[ place integer primary key, n integer ]]
from "TOPIC" :process {
  on = function(v, ctx)
    if v.due then ctx:deadline("due", ctx.time) else ctx:cancel "due" end
  end,
  timer = function(_, ctx) return { n = tonumber(ctx.key) } end,
} :match "'any'" { any = seen:insert { n = "n" } }
"""

Case = Callable[[Rig], None]
SHARED: list[Case] = []
THREE_NODES: list[Case] = []


def among(cases: list[Case]) -> Callable[[Case], Case]:
    def add(case: Case) -> Case:
        cases.append(case)
        return case
    return add


# --- transactions and compaction ---

@among(SHARED)
def markers_last(r: Rig) -> None:
    r.create()
    with r.transaction(range(10)):
        r.prepare(job_with())
    r.run_to_end()
    assert r.sql("select next from _leat_offsets") == [11]
    with r.transaction(range(10, 15)):
        r.server.start()
    r.expect(range(15))
    with r.cluster.nodes[0].connect() as c:
        until("the group has the offset",
              lambda: c.offset_fetch(f"{r.topic}.j.1", r.topic, 0)[:2] == (0, 17), WAIT_S)


@among(SHARED)
def aborted_records_last(r: Rig) -> None:
    r.has_read(10)
    with r.transaction(range(100, 105), commit=False):
        pass
    r.wait(lambda _: r.sql("select next from _leat_offsets") == [16])
    r.expect(range(10))
    r.server.kill()
    r.send([10])
    r.server.start()
    r.expect(range(11))


@among(SHARED)
def decoded_ahead(r: Rig) -> None:
    """Workers decode a backlog with an aborted and an open transaction, and a step is repeated."""
    r.create()
    for n in range(0, 2000, 100):
        r.send(range(n, n + 100))
        if n == 500:
            with r.transaction(range(9000, 9100), commit=False):
                pass
    r.env.update(LEAT_SCOUT="always", LEAT_WORKERS="4",
                 LEAT_FAIL="force_pipeline,before_sealed_commit=drop@2")
    with r.transaction(range(2000, 2100)):
        r.send(range(2100, 2200))
        r.prepare(job_with().replace("version = 1", "version = 1, commit = { records = 300 }"))
        r.server.start()
        r.expect(range(2000))
    r.expect(range(2200))
    # The job decodes the rest of a prefetch that runs out of room, so the count varies.
    until("the workers have decoded most records", lambda: int(re.findall(
        r'^leat_job_second_core_records_total\S* (\d+)', r.server.get("/metrics").body,
        re.M)[0]) > 2200 // 2, WAIT_S)


@among(SHARED)
def open_transaction(r: Rig) -> None:
    """An open transaction blocks only its own partition, and the job's status names that
    partition."""
    r.create(2)
    r.send([0])
    with r.transaction([2, 3]):
        r.send([4])
        r.start()
        r.send([1], partition=1)
        r.expect(range(2))
        r.wait(lambda j: f"{r.topic}/0 has waited at offset 1" in json.dumps(j))
    r.expect(range(5))


@among(SHARED)
def a_transaction_newer_than_the_last_fetch(r: Rig) -> None:
    """A deadline waits for its cancellation, although no fetch response has shown that record."""
    rewrite(r.proxy(), "Fetch", 0,
            lambda part: part.update(high_watermark=part["last_stable_offset"]))
    r.create(2)
    r.prepare(DEADLINES).start()
    r.expect()
    with r.transaction([0]):
        r.send([1])
        r.send([1, 2], partition=1, due=True)
        r.wait(lambda j: r.seen() or (j["records_in"] == 2 and "has waited at" in json.dumps(j)))
    r.expect([2])


@among(SHARED)
def compaction_took_the_last_record(r: Rig) -> None:
    r.create(1, {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0})
    r.send(range(5))
    r.start()
    r.expect(range(5))
    r.server.kill()
    later = [4]
    r.send(later)

    def cleaned() -> bool:
        later.append(later[-1] + 1)
        r.send(later[-1:])
        with r.cluster.leader(r.topic, 0).connect() as c:
            return c.records(r.topic, 0)[4].offset > 4

    until("offset 4 is compacted away", cleaned, WAIT_S)
    r.server.start()
    r.expect(range(5), later)
    assert not r.wait(lambda _: True).get("compacted_why")


@among(SHARED)
def compaction_took_unread_records(r: Rig) -> None:
    # Transactions leave gaps in the offsets too, so the job warns only if it starts and finds a gap
    # from its last record to beyond its position.
    r.create(1, {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0})
    r.send(range(5))
    r.start()
    r.expect(range(5))
    r.server.kill()
    later = [4, 5]
    r.send([5, *later])

    def cleaned() -> bool:
        later.append(later[-1] + 1)
        r.send(later[-1:])
        with r.cluster.leader(r.topic, 0).connect() as c:
            return c.records(r.topic, 0)[4].offset > 5

    until("offsets 4 and 5 are compacted away", cleaned, WAIT_S)
    for _ in range(2):  # the warning outlasts a restart
        r.server.kill()
        r.server.start()
        r.expect(range(5), later)
        job = r.wait(lambda _: True)
        assert "the last at offset 5." in (job.get("compacted_why") or ""), job
    r.resume()
    r.wait(lambda j: not j.get("compacted_why"))
    r.send([1000])
    r.expect(range(5), later, [1000])


@among(SHARED)
def compaction_beside_an_aborted_transaction(r: Rig) -> None:
    """Nothing is lost, but the job cannot know that."""
    r.create(1, {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0})
    r.send(range(5))
    r.start()
    r.expect(range(5))
    r.server.kill()
    with r.transaction([1000], commit=False):
        later = [4]
    r.send(later)

    def cleaned() -> bool:
        later.append(later[-1] + 1)
        r.send(later[-1:])
        with r.cluster.leader(r.topic, 0).connect() as c:
            return c.records(r.topic, 0)[4].offset > 4

    until("offset 4 is compacted away", cleaned, WAIT_S)
    r.server.args.append("--verbose")
    r.server.start()
    r.expect(range(5), later)
    why = r.wait(lambda _: True)["compacted_why"]
    assert "may have removed" in why, why
    assert "[input-incomplete]" in r.server.trace()


# --- retention ---

@among(SHARED)
def retention_while_down(r: Rig) -> None:
    r.has_read(5)
    r.server.kill()
    r.send(range(5, 10))
    r.delete_below(5)  # deletes only records that the job has already read
    r.server.start()
    r.expect(range(10))
    r.server.kill()
    r.send(range(10, 20))
    r.delete_below(15)
    r.server.start()
    r.stops("offsets 10 to 14.* are gone .*leat inputs resume", rows=10)
    r.resume()
    r.expect(range(10), range(15, 20))


def overtake(r: Rig, options: str) -> None:
    proxy = r.proxy()
    r.has_read(10, options)
    with holding(proxy, "Fetch"):
        r.send(range(10, 20))
        r.wait(lambda j: j["lag"] == 10)  # lag includes records not yet fetched
        r.delete_below(15)


@among(SHARED)
def retention_while_running(r: Rig) -> None:
    overtake(r, "")
    r.stops("offsets 10 to 14.* are gone", rows=10)
    r.send([20])
    r.resume("--from", "latest")
    r.send([21])
    r.expect(range(10), [21])
    r.resume("--from", "19")
    r.expect(range(10), [21], range(19, 22))


@among(SHARED)
def retention_with_on_gap_skip(r: Rig) -> None:
    overtake(r, 'on_gap = "skip"')
    r.expect(range(10), range(15, 20))
    r.wait(lambda j: j["passed_over"] == 5)


# --- recreated topics ---

@among(SHARED)
def recreated_while_down(r: Rig) -> None:
    """Recreates the topic twice while the job is down: first with more records, then with fewer."""
    r.has_read(20)
    r.server.kill()
    r.sql("update _leat_offsets set topic_id = zeroblob(16)")  # old librdkafkas have no topic id
    read = list(range(20))
    for numbers in (range(100, 140), range(200, 205)):
        r.recreate(numbers)
        r.server.start()
        r.stops(ANOTHER_LOG, rows=len(read))
        r.resume()
        read += numbers
        r.expect(read)
        r.server.kill()


@among(SHARED)
def recreated_within_a_second(r: Rig) -> None:
    r.has_read(20)
    r.recreate(range(100, 140))
    r.stops(ANOTHER_LOG)
    r.server.kill()
    r.server.start()
    r.stops(ANOTHER_LOG)
    read = r.seen()
    r.resume()
    r.expect(read, range(100, 140))


@among(SHARED)
def recreated_between_two_fetches(r: Rig) -> None:
    """The job must detect a recreated topic although no request fails and the log is longer."""
    proxy = r.proxy()
    r.has_read(20)
    with holding(proxy, "Fetch", "ListOffsets"):
        r.recreate(range(100, 140))
    r.stops(ANOTHER_LOG)
    r.server.kill()
    r.server.start()
    r.stops(ANOTHER_LOG)


@among(SHARED)
def recreated_just_before_an_exit(r: Rig) -> None:
    """The job's last record is in the new topic too, as if it had read it from there."""
    def send(n: int) -> None:
        r.append(batch(records([n]), timestamp=now))

    now = int(time.time() * 1000)
    r.create()
    r.prepare(job_with())
    send(1)
    r.run_to_end()
    anchor = r.sql("select '(' || quote(name) || ', ' || value || ')' from _leat_numbers"
                   " where name glob 'anchor *'")
    send(2)
    r.run_to_end()
    for row in anchor:  # a slow run may have had time for an audit
        r.sql(f"replace into _leat_numbers values {row}")
    r.cluster.delete(r.topic)
    r.create()
    send(3)
    send(2)
    r.server.start()
    r.stops(ANOTHER_LOG)
    r.resume()
    r.expect([1, 2, 3, 2])
    r.server.kill()
    r.server.start()
    send(4)
    r.expect([1, 2, 3, 2, 4])


@among(SHARED)
def recreated_with_fewer_partitions(r: Rig) -> None:
    """The job's consumer must close while it is assigned a partition that no longer exists."""
    r.create(2)
    r.send(range(5), partition=1)
    r.start()
    r.expect(range(5))
    r.cluster.delete(r.topic)
    r.waits("it is gone")
    r.create()
    r.send(range(5, 10))
    r.stops(ANOTHER_LOG, rows=5)
    r.resume()
    r.expect(range(10))
    until("all closed consumers have stopped", lambda: not closing_consumers(r.server), WAIT_S)


def closing_consumers(server: Server) -> int:
    count = 0
    for thread in Path(f"/proc/{server.process.pid}/task").iterdir():
        with contextlib.suppress(OSError):
            count += (thread / "comm").read_text() == "kafka-close\n"
    return count


@among(SHARED)
def a_closed_consumer_hangs(r: Rig) -> None:
    """A job replaces its consumer to read a new partition, although the old one never stops."""
    r.create()
    r.send(range(5))
    r.env["LEAT_FAIL"] = "consumer_destroy=sleep"
    r.prepare('job "j" { version = 1 }\nfrom "TOPIC" :where "n < 0" :to "TOPIC.out"').start()
    r.wait(lambda job: job["records_in"] == 5)
    r.grow(2)
    r.send([5, 6], partition=1)
    r.wait(lambda job: job["records_in"] == 7 and job["lag"] == 0)
    assert closing_consumers(r.server)
    assert "a closed consumer has not stopped" in r.server.trace()


@among(SHARED)
def the_library_changes(r: Rig) -> None:
    """The stored topic id survives runs that alternate between two librdkafka versions."""
    r.create()
    r.prepare(job_with())
    ids = []
    for n, library in enumerate(["", os.environ.get("LEAT_RDKAFKA", "")] * 2):
        r.server.env = {"LEAT_RDKAFKA": library}
        r.send([n])
        r.server.start()
        r.expect(range(n + 1))
        r.server.terminate()
        # If neither library has stored a topic id, store a random id as a newer library would.
        if n == 1:
            r.sql("update _leat_offsets set topic_id = randomblob(16), epoch = 0"
                  " where topic_id = zeroblob(16)")
        ids += r.sql("select topic_id from _leat_offsets")
    assert ids[1] == ids[2] == ids[3], ids


# --- topics and records ---

@among(SHARED)
def partitions_added(r: Rig) -> None:
    """When partitions are added, a job with tables stops; a stateless job reads them from 0."""
    r.create()
    r.send(range(5))
    r.prepare(job_with(), 'job "plain" { version = 1 }\n'
              'from "TOPIC" { from = "latest" } :where "n < 0" :to "TOPIC.out"').start()
    r.expect(range(5))
    r.server.wait_job("plain", lambda j: j["commits"] > 0, WAIT_S)
    r.grow(2)
    r.send([5, 6], partition=1)
    r.send([7])
    r.stops("/1: the partition is new")
    r.server.wait_job("plain", lambda j: j["records_in"] == 3 and j["lag"] == 0, WAIT_S)


def begins_late(r: Rig, error: int, first: int) -> None:
    """The proxy makes Metadata responses report `error` for the input topic, which has five
    records. Later it passes on the real responses."""
    def hide(call: Call) -> Fields:
        answer = call.forward()
        for topic in answer["topics"]:
            if topic["name"] == r.topic:
                topic.update(error_code=error, partitions=[])
        return answer

    r.create()
    r.send(range(5))
    proxy = r.proxy()
    proxy.on("Metadata", hide)
    r.start('from = "latest"')
    r.waits("to exist, or for permission to read it")
    proxy.heal()
    r.wait(lambda j: j["commits"] > 0)
    r.send([5])
    r.expect(range(first, 6))


@among(SHARED)
def latest_reads_all_of_a_topic_that_was_missing(r: Rig) -> None:
    begins_late(r, UNKNOWN_TOPIC, 0)


@among(SHARED)
def latest_reads_nothing_old_of_a_topic_that_was_forbidden(r: Rig) -> None:
    begins_late(r, NOT_AUTHORIZED, 5)


@among(SHARED)
def a_topic_and_a_permission_come_later(r: Rig) -> None:
    proxy = r.proxy()
    r.start()
    r.waits("to exist, or for permission to read it")
    refuse(proxy, "Fetch", 0, NOT_AUTHORIZED)
    r.create()
    r.send(range(5))
    r.waits(f"needs Read on topic {r.topic}")
    r.server.terminate()
    r.server.start()
    r.waits(f"needs Read on topic {r.topic}")
    proxy.heal()
    r.expect(range(5))


@among(SHARED)
def a_damaged_batch(r: Rig) -> None:
    rewrite(r.proxy(), "Fetch", 0, lambda part: part.update(
        records=(part["records"] or b"").replace(b"sound", b"wound")))
    r.create()
    r.send(range(5))
    r.send([5, 6], word="sound")
    r.send([7])
    r.start()
    r.stops("cannot be read at offset 5: .*CRC.*--reason", rows=5)
    r.resume("--from", "7")
    r.expect(range(5), [7])


@among(SHARED)
def a_record_of_10_mb(r: Rig) -> None:
    r.create(1, {"max.message.bytes": 20_000_000})
    r.send([0], pad="")
    r.send([1], pad="x" * 10_000_000)
    r.start(note="#pad")
    r.expect(range(2))
    r.server.kill()
    r.send([2], pad="x")
    r.server.start()
    r.expect(range(3))
    assert r.sql("select note from seen") == [0, 10_000_000, 1]


@among(SHARED)
def a_batch_beyond_the_limit_of_the_client(r: Rig) -> None:
    r.create()
    r.send([0], pad="x" * 1_020_000)
    r.prepare(job_with()).args += ["--client", "fetch.max.bytes=1000000",
                                   "--client", "receive.message.max.bytes=1010000"]
    r.server.start()
    r.waits("at offset 0: .*receive.message.max.bytes")


@among(SHARED)
def five_hundred_partitions(r: Rig) -> None:
    """A job reads 250 MB of records using at most 200 MiB of memory. Sanitizer builds get small
    records, because sanitizers distort memory use."""
    sanitized = re.search(b"__[at]san_init", Path(binary()).read_bytes())
    pad, times = ("", 1) if sanitized else ("x" * 2000, 25)
    began = int(time.time() * 1000)
    with r.cluster.nodes[0].connect() as c:
        assert c.create_topics({r.topic: 500}) == {r.topic: 0}
        for partition in range(500):
            until("a leader", lambda p=partition: c.list_offsets(r.topic, p)[0] == 0, WAIT_S)
        for i in range(times):
            data = batch(records(range(10), pad=pad), timestamp=began + i)
            answer = r.cluster.call("Produce", 7, {"acks": -1, "timeout_ms": 60000, "topic_data": [
                {"name": r.topic,
                 "partition_data": [{"index": p, "records": data} for p in range(500)]}]})
            assert not any(p["error_code"] for p in answer["responses"][0]["partition_responses"])
    r.start()
    r.wait(lambda j: j["records_in"] >= 5000 * times)
    status = Path(f"/proc/{r.server.process.pid}/status").read_text()
    peak = int(status.split("VmHWM:")[1].split()[0]) // 1024
    print("500 partitions: " + ("memory not judged (sanitizers)" if sanitized else f"{peak} MiB"))
    assert sanitized or peak < 200, peak
    r.server.kill()
    r.server.start()
    r.expect(list(range(10)) * 500 * times)


@among(SHARED)
def the_same_as_on_the_embedded_broker(r: Rig) -> None:
    """A job's results on an external cluster equal those on the embedded broker, even if one
    partition of each topic is fetched one record at a time."""
    job = job_with(more="""
        local names = table "names" [[ id text primary key, n integer ]]
        from "TOPIC.names" { changelog = true } :into(names)
        input = input:join(names, { on = "$key or 'none'", as = "name", kind = "left" })""",
                   note="($key or '-') .. ($header.h or '-') .. (name.n or '-')")
    rewrite(r.proxy(), "Fetch", 0, lambda part: part.update(
        records=(data := part["records"] or b"")[:12 + int.from_bytes(data[8:12])]))
    start, tables = int(time.time() * 1000), []
    r.cluster.create(topics := {r.topic: 3, f"{r.topic}.names": 1})
    for embedded in (True, False):
        server = r.prepare(embedded=embedded)
        server.verb = "serve"
        with (server.start() if embedded else r.cluster.nodes[0]).connect() as c:
            c.create_topics(topics)
            for n in range(60):
                key, value = records([n])[0]
                one = ([None, b"", b"%d" % (59 - n), key][n % 4], value, [(b"h", key)] * (n % 2))
                data = batch([one], timestamp=start + n * 7 % 20)
                assert c.produce(r.topic, n % 5 % 3, data)[0] == 0
                data = batch([(key, value if n % 7 else None)], timestamp=start)
                assert c.produce(f"{r.topic}.names", 0, data)[0] == 0
        server.terminate()
        server.verb = "run"
        server.args += [server.file("j.lua", job.replace("TOPIC", r.topic))]
        r.run_to_end()
        tables.append(r.sql("select n || ' ' || note from seen order by place"))
    assert tables[0] == tables[1] and len(tables[0]) == 60 and "2 57-57" in tables[0], tables


@among(SHARED)
def until_end_of_a_chain(r: Rig) -> None:
    """Each job sees the output of its upstream job with a delay."""
    r.proxy().delay_s = 0.02
    r.cluster.create({r.topic + step: 1 for step in ("", ".a", ".b")})
    r.send(range(10))
    r.prepare(job_with().replace("TOPIC", "TOPIC.b"),
              'job "b" { version = 1 }\nfrom "TOPIC.a" :to "TOPIC.b"',
              'job "a" { version = 1 }\nfrom "TOPIC" :to "TOPIC.a"')
    r.run_to_end()
    assert r.seen() == list(range(10)), r.seen()


# --- leaders ---

def fill_while_cut_off(r: Rig, cut: Callable[[Proxy], None]) -> None:
    """Partition 1 is unreachable beyond its idle timeout, while partition 0 gets later records."""
    proxy = r.proxy()
    r.create(2)
    r.start('time = "t", idle = "1s"',
            'input:by "$key" :window { size = "1h" } :aggregate { c = count() } :into "hours"')
    r.expect()
    cut(proxy)
    r.waits(f"cannot reach .*the leader of {r.topic}/1.*since")
    r.send([0], partition=1, t="2020-01-01T00:00:00Z")
    r.send([1], partition=0, t="2020-01-01T05:00:00Z")
    proxy.records = True
    until("partition 0 has been fetched", lambda: len(proxy.sent(1)) > 10, WAIT_S)
    assert r.server.job("j")["lag"] != 0
    proxy.heal()
    r.expect(range(2))
    assert r.sql("select sum(c) from hours") == [2]


@among(SHARED)
def a_leader_refuses_while_others_fill_it(r: Rig) -> None:
    def cut(proxy: Proxy) -> None:
        refuse(proxy, "Fetch", 1, NOT_LEADER)
        refuse(proxy, "ListOffsets", 1, NOT_LEADER)
    fill_while_cut_off(r, cut)


@among(SHARED)
def a_slow_partition_is_not_overtaken(r: Rig) -> None:
    proxy = r.proxy()
    r.create(2)
    r.start('time = "t"')
    r.expect()
    refuse(proxy, "Fetch", 1, NOT_LEADER)
    proxy.cut()  # ends the fetch in flight
    r.send([0], partition=1, t="2020-01-01T00:00:00Z")
    r.send([1], partition=0, t="2020-01-01T05:00:00Z")
    r.wait(lambda j: j["lag"] == 2 or j["records_in"])
    proxy.heal()
    r.expect(range(2))


@among(SHARED)
def a_leader_responds_slowly(r: Rig) -> None:
    r.proxy().on("ListOffsets", lambda _: time.sleep(1.2))
    r.has_read(10)


@among(THREE_NODES)
def a_leader_unreachable_while_others_fill_it(r: Rig) -> None:
    fill_while_cut_off(r, lambda proxy: proxy.block(r.cluster.leader(r.topic, 1).address))


def create_on_two(r: Rig) -> tuple[kafka_test_cluster.Node, kafka_test_cluster.Node]:
    """Creates the topic and returns its leader and follower. Neither is the controller."""
    r.cluster.call("CreateTopics", 4, {"topics": [{
        "name": r.topic, "num_partitions": -1, "replication_factor": -1,
        "assignments": [{"partition_index": 0, "broker_ids": [2, 3]}],
        "configs": [{"name": "min.insync.replicas", "value": "1"},
                    {"name": "unclean.leader.election.enable", "value": "true"}]}]})
    r.cluster.end(r.topic, 0)
    r.send(range(10))
    return r.cluster.nodes[1], r.cluster.nodes[2]


@among(THREE_NODES)
def a_leader_killed(r: Rig) -> None:
    leader, _ = create_on_two(r)
    r.start()
    r.expect(range(10))
    r.send(range(10, 20))
    leader.kill()
    r.send(range(20, 30))
    r.expect(range(30))
    r.server.kill()
    r.send([30])
    r.server.start()
    r.expect(range(31))


@among(THREE_NODES)
def an_unclean_election(r: Rig) -> None:
    """An unclean leader election truncates the log, which then grows past the offset that two jobs
    have reached. Meanwhile one job is paused and the other is down."""
    leader, follower = create_on_two(r)
    follower.kill()
    r.send(range(10, 20))
    for _ in range(2):
        r.start()
        r.expect(range(20))
    paused, down = r.servers
    down.kill()
    paused.process.send_signal(signal.SIGSTOP)
    leader.kill()
    follower.start()
    r.send(range(100, 130))
    paused.process.send_signal(signal.SIGCONT)
    for server in (paused, down.start()):
        r.server = server
        r.stops(ANOTHER_LOG, rows=20)
        r.resume("--from", "10")
        r.expect(range(20), range(100, 130))


# --- controls ---

def noticed(r: Rig, switch: str, case: Case) -> None:
    r.env["LEAT_FAIL"] = switch
    with contextlib.suppress(WrongError):
        case(r)
        raise AssertionError(f"{case.__name__} does not notice {switch}")


@among(SHARED)
def control_read_uncommitted(r: Rig) -> None:
    noticed(r, "ext_read_uncommitted", aborted_records_last)


@among(SHARED)
def control_high_from_fetch(r: Rig) -> None:
    noticed(r, "ext_high_from_fetch", a_transaction_newer_than_the_last_fetch)


@among(SHARED)
def control_no_last_record(r: Rig) -> None:
    noticed(r, "ext_no_last_record", recreated_while_down)


def passes(cluster: kafka_test_cluster.Cluster, case: Case) -> bool:
    began, failure = time.monotonic(), ""
    with contextlib.ExitStack() as stack:
        r = Rig(cluster, stack)
        try:
            case(r)
            for server in r.servers:
                server.terminate()
            cluster.delete(r.topic)
        except Exception:
            failure = traceback.format_exc() + "".join(
                server.trace()[-1500:] for server in r.servers if server.process)
    print(f"{'FAILED' if failure else 'ok'} {case.__name__} ({time.monotonic() - began:.1f} s)\n"
          f"{failure}", end="", flush=True)
    return not failure


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", help="parts of the names of cases; all without any")
    options = kafka_test_cluster.options(parser)
    shared, three = ([c for c in cases if re.search("|".join(options.cases), c.__name__)]
                     for cases in (SHARED, THREE_NODES))
    settings = {"log.cleaner.backoff.ms": 200} if options.cluster == "leat" else None
    with kafka_test_cluster.cluster(options,
                                    settings=settings) as cluster, ThreadPoolExecutor(12) as pool:
        # While Kafka creates 500 partitions, it applies no other change to topics.
        alone = [c for c in shared if c is five_hundred_partitions and options.cluster == "kafka"]
        results = list(pool.map(lambda case: passes(cluster, case),
                                [c for c in shared if c not in alone]))
        results += [passes(cluster, case) for case in alone]
    if three and options.cluster == "kafka":
        with kafka_test_cluster.ApacheKafka(3, {"unclean.leader.election.interval.ms": 1000},
                               controllers=1) as cluster:
            results += [passes(cluster.start(), case) for case in three]
    else:
        for case in three:
            print(f"did not run: {case.__name__} needs three nodes (--cluster kafka)")
    print(f"{sum(results)} of {len(results)} passed: {options.cluster}, {options.library} library")
    sys.exit(0 if results and all(results) else 1)


if __name__ == "__main__":
    main()
