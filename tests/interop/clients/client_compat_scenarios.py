# SPDX-License-Identifier: Apache-2.0
"""Scenarios for all clients. Each client's reads and writes are checked with raw requests."""
import re
from collections import defaultdict

from tests.interop.clients.client_driver_control import PATIENCE_S, Driver, Member, StepError
from tests.interop.clients.scenario_fixture import Stage, same
from tests.support.raw_kafka import CONTROL, EARLIEST, PRODUCE
from tests.support.server import until

# The compression codecs, indexed by the codec id in a batch's attributes.
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]


def pairs(name: str, count: int, repeats: int = 1) -> list[str]:
    return [f"{name}{i}:" + f"value-{name}-{i}." * repeats for i in range(count)]


def placed(written: list[str], partition: int = 0, first: int = 0) -> list[str]:
    """Returns the records that a consumer should get for these pairs."""
    return [f"{partition}:{first + i}:{pair}:h=v" for i, pair in enumerate(written)]


def unplaced(records: list[str]) -> list[str]:
    return [":".join(record.split(":")[2:4]) for record in records]


def by_partition(records: list[str]) -> list[str]:
    """Sorts by partition, preserving the order within each partition."""
    return sorted(records, key=lambda record: record.split(":")[0])


def produce(stage: Stage) -> None:
    stage.create("t", 3)
    producer = stage.producer("plain")
    for partition, written in enumerate([pairs("a", 2), pairs("b", 1000), pairs("c", 1, 20000)]):
        same("last offset", producer("send", "t", partition, *written), [str(len(written) - 1)])
        same("stored", stage.records("t", partition), placed(written, partition))


def consume(stage: Stage) -> None:
    """The group starts in the middle of a batch, and a record arrives while the consumer waits."""
    stage.create("t", 2)
    written = pairs("a", 1000)
    for partition in range(2):
        stage.write("t", partition, written)
    with stage.connect() as c:
        until("the offset is committed", lambda: c.offset_commit("g", "t", 1, 400) == 0)
    member = Member(stage.driver())
    member.read(1600)
    stage.write("t", 1, ["late:record"])
    same("read", by_partition(member.read(1601)),
         placed(written) + placed([*written, "late:record"], 1)[400:])
    member.leave()


def codecs(stage: Stage) -> None:
    """Uses records that compress well individually, so that every client compresses each batch."""
    stage.create("t")
    driver, written = stage.driver(), []
    for number, codec in enumerate(CODECS):
        driver("producer", codec, "plain")
        driver("send", "t", 0, *pairs(codec, 20, 100))
        stored = {b.attributes & 7 for b in stage.batches("t") if b.base_offset >= len(written)}
        same(f"codec of the batches written with {codec}", stored, {number})
        written += pairs(codec, 20, 100)
    same("read", Member(driver).read(len(written)), placed(written))


def rebalance(stage: Stage, protocol: str = "classic") -> None:
    """A second member joins, then the first leaves. Each record is read once, by its owner."""
    stage.create("t", 4)
    everything = {0, 1, 2, 3}

    def share(first: int, *members: Member) -> None:
        for member in members:
            member.wait("the partitions are shared evenly", lambda: (
                all(len(m.partitions) == 4 // len(members) for m in members)
                and set().union(*(m.partitions for m in members)) == everything))
        written = pairs(f"from{first}-", 10)
        for partition in everything:
            stage.write("t", partition, written)
        for member in members:
            due[member] += [r for p in member.partitions for r in placed(written, p, first)]
            same("read", by_partition(member.read(len(due[member]))), by_partition(due[member]))
        members[0].wait("the offsets are committed", lambda: all(
            stage.committed("g", "t", partition) == first + 10 for partition in everything))

    due: dict[Member, list[str]] = defaultdict(list)
    one = Member(stage.driver(), protocol=protocol)
    share(0, one)
    two = Member(stage.driver(), protocol=protocol)
    share(10, one, two)
    same("groups", stage.groups(), {"g": protocol})
    one.leave()
    share(20, two)
    two.leave()


def kip848(stage: Stage) -> None:
    rebalance(stage, "consumer")


def idempotence(stage: Stage) -> None:
    """The server appends a record, the response is lost, and the client resends the record."""
    stage.create("t")
    producer = stage.producer("idempotent")
    written = ["before:first", "lost:unanswered", "after:last"]
    for offset, pair in enumerate(written):
        if pair.startswith("lost"):
            stage.proxy.lose_answer("Produce")
        same("offset", producer("send", "t", 0, pair), [str(offset)])
    tries = sum(b"unanswered" in request for request in stage.proxy.sent(PRODUCE))
    assert tries >= 2, "the record was not sent again"
    same("stored", stage.records("t"), placed(written))


def begin_with(stage: Stage, producer: Driver, topic: str, written: list[str]) -> None:
    """Begins a transaction, waits until its records are in the log, and leaves it open."""
    producer("begin")
    producer("send", topic, 0, *written)
    until("the records are stored", lambda: written[-1] in unplaced(stage.records(topic)),
          PATIENCE_S)


def transactions(stage: Stage) -> None:
    """A read_committed and a read_uncommitted consumer read while transactions commit and abort."""
    stage.create("t")
    strict = Member(stage.driver(), "strict")
    eager = Member(stage.driver(), "eager", isolation="read_uncommitted")
    producer = stage.producer("transactional")
    first, aborted, last = pairs("first", 3), pairs("aborted", 3), pairs("last", 3)
    begin_with(stage, producer, "t", first)
    producer("commit")
    begin_with(stage, producer, "t", aborted)
    same("read_uncommitted", unplaced(eager.read(6)), first + aborted)
    same("read_committed", unplaced(strict.read(3)), first)
    producer("abort")
    begin_with(stage, producer, "t", last)
    producer("commit")
    same("read_uncommitted", unplaced(eager.read(9)), first + aborted + last)
    same("read_committed", unplaced(strict.read(6)), first + last)
    markers = [b.records[0].key[3] for b in stage.batches("t") if b.attributes & CONTROL]
    same("markers, 1 for a commit", markers, [1, 0, 1])


def offsets(stage: Stage) -> None:
    """A member's offset advances only when its transaction commits."""
    stage.create("t")
    stage.create("out")
    stage.write("t", 0, pairs("a", 9))
    driver = stage.producer("transactional")
    member = Member(driver, commits="manual")
    member.read(9)
    member.pause()
    stands = -1
    for offset, end in ((3, "commit"), (6, "abort"), (9, "commit")):
        begin_with(stage, driver, "out", [f"upto:{offset}"])
        driver("send_offset", "t", offset)
        same("offset while the transaction is open", stage.committed("g", "t"), stands)
        driver(end)
        stands = offset if end == "commit" else stands
        until(f"the offset is {stands}", lambda: stage.committed("g", "t") == stands, PATIENCE_S)


def fencing(stage: Stage) -> None:
    """A second producer with the same id fences the first and aborts its open transaction."""
    stage.create("t")
    reader = Member(stage.driver())
    old = stage.producer("transactional")
    begin_with(stage, old, "t", pairs("old", 3))
    new = stage.producer("transactional")
    begin_with(stage, new, "t", pairs("new", 3))
    try:
        old("commit")
    except StepError as error:
        assert re.search("fence[ds]|old epoch", str(error), re.I), f"another reason: {error}"
    else:
        raise AssertionError("the fenced producer has committed")
    new("commit")
    same("read_committed", unplaced(reader.read(3)), pairs("new", 3))


def topics(stage: Stage) -> None:
    admin = stage.driver()

    def expect(partitions: int, retention: str) -> None:
        same("stored", (stage.topics()["t"], stage.setting("t", "retention.ms")),
             (partitions, retention))
        same("setting", admin("setting", "t", "retention.ms"), [retention])
        until("the client's metadata has the partitions",
              lambda: admin("partitions", "t") == [str(partitions)])

    admin("create_topic", "t", 2, "retention.ms", 3600000)
    expect(2, "3600000")
    assert "t" in admin("topics"), "the topic is not listed"
    admin("grow", "t", 5)
    admin("change", "t", "retention.ms", 7200000)
    expect(5, "7200000")
    if "delete_records" not in stage.client.lacks:
        stage.write("t", 0, pairs("a", 10))
        admin("delete_records", "t", 4)
        same("first offset", stage.offset("t", which=EARLIEST), 4)
    admin("delete_topic", "t")
    assert "t" not in stage.topics(), "the topic is still there"


def groups(stage: Stage) -> None:
    stage.create("t")
    stage.write("t", 0, pairs("a", 7))
    member, admin = Member(stage.driver()), stage.driver()
    member.wait("its offset is committed", lambda: stage.committed("g", "t") == 7)
    same("groups", admin("groups"), ["g"])
    same("members", admin("members", "g"), ["1"])
    if "group_offset" not in stage.client.lacks:
        same("offset", admin("group_offset", "g", "t"), ["7"])
    member.leave()
    until("the group is empty", lambda: admin("members", "g") == ["0"])
    if "delete_group" not in stage.client.lacks:
        admin("delete_group", "g")
        same("groups and offset", (stage.groups(), stage.committed("g", "t")), ({}, -1))
