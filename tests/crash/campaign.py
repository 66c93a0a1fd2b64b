#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kills and power cuts under load, and what must be true afterwards.

    campaign.py kill  N [--control] [--seed S]                kill -9 of the server, N times
    campaign.py power N [--control] [--seed S] [--fs ext4]    power cuts on a file system in a file

A client outside the server produces unique records with acks=all and notes what was acknowledged;
the job in ledger.lua counts them twice, natively and in Lua, and copies them out. A power cut is:
first kill -9, then shut the file system down without flushing its journal, then mount it again.
(The other order lets fdatasync return success on a dead disk.) After each crash:

    C1   no acknowledged record is missing from the input topic
    C4   no record is in it twice
    C13  each stands at the offset that was acknowledged
    E1   both tables equal the fold of the input topic
    E3   the output topic is the input topic: each record once, in order per partition

Beside that run transactions with offsets, on small segments and a compacted topic
(transaction_workload.py). They must pass all of the checker's analysis after each crash, above all:

    C1   an acknowledged commit is whole     C16  offsets share the fate of their transaction
    C5   an aborted one is invisible         C19  every last stable offset reaches the end
    C8   one in doubt is all or nothing      C20  each key has its last acknowledged value

Since everything is read each time, a data folder is replaced after ten crashes.

With --control the server has a bug: it does not sync (power), or its recovery drops the last
segment (kill). The run must then find lost records, commits and compacted keys: a harness that
cannot lose proves nothing. Exit codes: 0 held, 1 violated, 77 cannot run here.
"""
import argparse
import collections
import json
import random
import shutil
import sqlite3
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.interop.checker.broker_fault_injection import Down
from tests.crash.transaction_workload import Transactions
from tests.support.disk import Disk, no_disk_here
from tests.support.server import Server, leat, until

LEDGER = Path(__file__).resolve().parent / "ledger.lua"
SETTINGS = LEDGER.parents[1] / "interop/checker/leat.lua"
PARTITIONS = 3
KEYS = 50
CRASHES_PER_FOLDER = 10
SEGMENT_BYTES = 16384  # the largest batch of a transaction fits
MORE_ROUNDS = 30  # how long a campaign may go on until it has seen what it is for


class Violation(Exception):
    """Something that must never happen has happened."""


def ledger_server(data, fail=None):
    server = Server(str(SETTINGS), str(LEDGER), "--topic", f"in={PARTITIONS}",
                    "--topic", f"out={PARTITIONS}", data=data)
    if fail:
        server.env["LEAT_FAIL"] = fail
    return server


class Load:
    """Produces unique records from a thread of its own until told to stop."""

    def __init__(self, address, seed):
        self.random = random.Random(seed)
        self.acked, self.sent, self.stopping = {}, 0, False
        # murmur2, as jobs use: a key's input and output partition are then the same
        self.producer = Producer({
            "bootstrap.servers": address, "enable.idempotence": True, "acks": "all",
            "partitioner": "murmur2_random", "linger.ms": 2, "message.timeout.ms": 300000,
            "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 200, "log_level": 0,
            "retry.backoff.ms": 10, "topic.metadata.refresh.fast.interval.ms": 20})

    def delivered(self, error, message):
        if error is None:
            self.acked[json.loads(message.value())["v"]] = (message.partition(), message.offset())

    def run(self):
        while not self.stopping:
            for _ in range(self.random.randrange(1, 60)):
                self.sent += 1
                key = f"k{self.random.randrange(KEYS)}"
                value = json.dumps({"k": key, "v": self.sent})
                self.producer.produce("in", value, key, on_delivery=self.delivered)
            self.producer.poll(0)
            time.sleep(0.01)  # the pace: all that is sent is read again after each crash
            while len(self.producer) > 200 and not self.stopping:
                self.producer.poll(0.01)

    def start(self):
        self.stopping = False
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def wait_progress(self):
        """Until one more record is acknowledged."""
        before = len(self.acked)
        until("another record is acknowledged", lambda: len(self.acked) > before)

    def stop(self):
        """Leaves unsaid what was not acknowledged."""
        self.stopping = True
        self.thread.join()
        self.producer.purge(in_queue=True, in_flight=True)
        self.producer.flush(1)

    def finish(self):
        """Waits until everything that was sent is acknowledged."""
        self.stopping = True
        self.thread.join()
        left = self.producer.flush(120)
        if left:
            raise Violation(f"C19: {left} records were never acknowledged")


def ends(address, topic, partitions=PARTITIONS):
    """The offset behind the last record of each partition."""
    consumer = Consumer({"bootstrap.servers": address, "group.id": "check", "log_level": 0})
    try:
        return {p: consumer.get_watermark_offsets(TopicPartition(topic, p), timeout=60)[1]
                for p in range(partitions)}
    finally:
        consumer.close()


def messages(address, topic, partitions=PARTITIONS):
    """Every message, as {partition: [message, ...]}."""
    # A consumer that gets its partitions only after it has connected waits a second to fetch them.
    end = ends(address, topic, partitions)
    consumer = Consumer({"bootstrap.servers": address, "group.id": "check", "log_level": 0,
                         "enable.auto.commit": False, "auto.offset.reset": "earliest",
                         "fetch.wait.max.ms": 10})
    try:
        consumer.assign([TopicPartition(topic, p, 0) for p in range(partitions)])
        got = {p: [] for p in range(partitions)}
        deadline = time.monotonic() + 60
        while any(len(got[p]) < end[p] for p in got):
            if time.monotonic() > deadline:
                sizes = [len(v) for v in got.values()]
                raise Violation(f"C19: {topic} cannot be read to its end: {sizes} of {end}")
            for m in consumer.consume(5000, 0.01):
                if m.error() is not None:
                    continue
                if m.offset() != len(got[m.partition()]):
                    raise Violation(f"C11: {topic}/{m.partition()}: a hole before {m.offset()}")
                got[m.partition()].append(m)
        return got
    finally:
        consumer.close()


def read_topic(address, topic):
    """Every record's value, as {partition: [value, ...]}."""
    return {p: json.loads(b"[%s]" % b",".join(m.value() for m in ms))
            for p, ms in messages(address, topic).items()}


def rows(data, sql):
    db = sqlite3.connect(f"file:{data}/jobs/ledger/1.db?mode=ro", uri=True)
    try:
        return db.execute(sql).fetchall()
    finally:
        db.close()


def job_drained(data, ends):
    try:
        sql = "select partition, next from _leat_offsets where topic = 'in'"
        committed = dict(rows(data, sql))
        waiting = rows(data, "select count(*) from _leat_outbox")[0][0]
    except sqlite3.Error:
        return False
    return waiting == 0 and all(committed.get(p, 0) == end for p, end in ends.items())


def lost_acks(got, acked):
    present = {r["v"] for records in got.values() for r in records}
    return [v for v in acked if v not in present]


def check_input(got, acked):
    lost = lost_acks(got, acked)
    if lost:
        raise Violation(f"C1: {len(lost)} acknowledged records are missing, such as v={lost[0]}")
    counts = collections.Counter(r["v"] for records in got.values() for r in records)
    twice = [v for v, n in counts.items() if n > 1]
    if twice:
        raise Violation(f"C4: {len(twice)} records are there twice, such as v={twice[0]}")
    for value, (partition, offset) in acked.items():
        if got[partition][offset]["v"] != value:
            raise Violation(f"C13: v={value} was acknowledged at {partition}@{offset}")


def check_tables(data, got):
    fold = {}
    for records in got.values():
        for r in records:
            n, total = fold.get(r["k"], (0, 0))
            fold[r["k"]] = (n + 1, total + r["v"])
    for table in ("totals", "native_totals"):
        model = {k: (n, s) for k, n, s in rows(data, f"select k, n, sum from {table}")}
        for k in fold.keys() | model.keys():
            if model.get(k) != fold.get(k):
                raise Violation(f"E1: {table} has {model.get(k)} for {k} instead of {fold.get(k)}")


def check(server, acked):
    """Raises Violation."""
    got = read_topic(server.address, "in")
    check_input(got, acked)
    ends = {p: len(r) for p, r in got.items() if r}
    until(lambda: f"the job has read everything: {server.job('ledger')}",
          lambda: job_drained(server.data, ends))
    check_tables(server.data, got)
    out = read_topic(server.address, "out")
    for p, records in got.items():
        if [r["v"] for r in out[p]] != [r["v"] for r in records]:
            raise Violation(f"E3: out/{p} has {len(out[p])} records, in/{p} has {len(records)}: "
                            "not each of them once and in order")


class Rig:
    """A server on a new data folder, with both loads."""

    def __init__(self, server: Server, rng: random.Random, segment_bytes: int) -> None:
        self.server, self.rng = server, rng
        self.load = Load(server.address, rng.randrange(10**9))
        self.transactions = Transactions(server, rng.randrange(10**9), segment_bytes)

    def is_cleaning(self) -> bool:
        return any(Path(self.server.data).glob("topics/*/*/cleaning.*"))

    def await_moment(self) -> None:
        """Any moment will do. Half of the crashes prefer one at which a segment is replaced."""
        moment = time.monotonic() + self.rng.uniform(0, 0.3)
        cleaned = [p.parent for p in Path(self.server.data).glob("topics/*/*/cleaner-point")]
        watched = [f / "cleaning.segment" for f in cleaned] if self.rng.random() < 0.5 else []
        while time.monotonic() < moment and not any(file.exists() for file in watched):
            time.sleep(0.0005)

    def kill_under_load(self) -> None:
        self.load.start()
        try:
            self.load.wait_progress()
            self.transactions.start(self.rng.randint(1, 20))
            self.await_moment()
            self.server.ended()
        finally:
            self.server.kill()
            self.transactions.hold()
            self.load.stopping = True

    def recover_and_check(self) -> None:
        leat("verify", self.server.data)  # what a crash leaves is no damage
        self.server.start()
        self.transactions.settle()
        if found := self.transactions.anomalies():
            raise Violation("\n".join(f"{a.id}: line {a.line}: {a.text}" for a in found[:10]))
        self.load.finish()
        check(self.server, self.load.acked)

    def losses(self) -> set[str]:
        """For a control: the kinds of loss that show. No client gets to write anything again."""
        self.load.stop()
        self.transactions.give_up()
        lost = set()
        with suppress(AssertionError, KafkaException, Down):  # an unreadable log shows nothing
            self.server.start()
            if lost_acks(read_topic(self.server.address, "in"), self.load.acked):
                lost.add("records")
            self.transactions.phases.read_records(self.transactions.recorder)
            names = {"C1": "commits", "C20": "compacted keys"}
            lost |= {names[a.id] for a in self.transactions.anomalies() if a.id in names}
        return lost


@contextmanager
def new_rig(folder: str, rng: random.Random, bug: str | None = None) -> Iterator[Rig]:
    """After a failure the history, the server's trace and its data stay."""
    server = ledger_server(f"{folder}/data", bug)
    try:
        with ExitStack() as stack:
            stack.callback(server.kill)
            # Unsynced rolls leave gaps, and leat refuses such a log instead of serving less.
            rig = Rig(server.start(), rng, 1 << 30 if bug else SEGMENT_BYTES)
            stack.callback(rig.transactions.close)
            stack.callback(server.kill)
            yield rig
    except Exception:
        with suppress(FileNotFoundError):
            shutil.copytree(server.data, f"{server.folder}/data")
        print(f"{server.trace()}\nthe history and the data are in {server.folder}")
        raise
    server.close()
    shutil.rmtree(server.data)


def crashes(n: int, folder: str, cut: Callable[[], None], rng: random.Random) -> str:
    seen: collections.Counter[str] = collections.Counter()

    def enough(figures: dict[str, int]) -> bool:
        return seen["crashes"] >= n and all(seen[what] or figures.get(what)
                                            for what in ("aborted", "compacted"))

    while not enough({}):
        if seen["crashes"] >= n + MORE_ROUNDS:
            raise Violation(f"the harness is blind: nothing was aborted or compacted: {seen}")
        with new_rig(folder, rng) as rig:
            for _ in range(CRASHES_PER_FOLDER):
                rig.kill_under_load()
                seen["cleaning"] += rig.is_cleaning()
                cut()
                rig.recover_and_check()
                seen["crashes"] += 1
                if enough(rig.transactions.figures):
                    break
            rig.server.terminate()
            logs = Path(rig.server.data).glob("topics/*/*/*.log")
            seen.update(rig.transactions.figures, ledger=len(rig.load.acked),
                        rolled=sum(int(log.stem) > 0 for log in logs))
    return (f"x {seen['crashes']}: 0 lost, 0 doubled, 0 torn: {seen['ledger']} records through the "
            f"job; {seen['committed']} transactions committed and {seen['aborted']} aborted, "
            f"{seen['in doubt']} of them in doubt; {seen['rolled']} rolled segments; "
            f"{seen['compacted']} records compacted, {seen['cleaning']} crashes while cleaning")


def control(n: int, folder: str, cut: Callable[[], None], rng: random.Random, bug: str) -> str:
    lost = dict.fromkeys(("records", "commits", "compacted keys"), 0)
    for done in range(1, n + MORE_ROUNDS):
        with new_rig(folder, rng, bug) as rig:
            rig.kill_under_load()
            cut()
            for what in rig.losses():
                lost[what] += 1
        if done >= n and all(lost.values()):
            return f"x {done} with {bug}: " + ", ".join(f"{k} lost {w}" for w, k in lost.items())
    raise Violation(f"the harness is blind: the crashes with a loss under {bug} are {lost}")


def campaign(args: argparse.Namespace) -> int:
    def run(what: str, folder: str, cut: Callable[[], None], bug: str) -> None:
        rng = random.Random(args.seed)
        print(what, control(args.n, folder, cut, rng, bug) if args.control
              else crashes(args.n, folder, cut, rng))

    if args.mode == "kill":
        with tempfile.TemporaryDirectory(prefix="leat-kill-") as folder:
            run("kill -9", folder, lambda: None, "recovery_drops_segment")
    elif why := no_disk_here(args.fs):
        print(f"skipped: {why}")
        return 77
    else:
        with Disk(args.fs, 400) as disk:
            run(f"power cuts on {args.fs}", disk.mount, disk.cut, "nosync")
    return 0


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mode", choices=["kill", "power"])
    parser.add_argument("n", type=int)
    parser.add_argument("--fs", default="ext4", choices=["ext4", "xfs"])
    parser.add_argument("--control", action="store_true", help="with a bug: it must lose")
    parser.add_argument("--seed", type=int, default=time.time_ns() % 10**9)
    args = parser.parse_args()
    print(f"seed {args.seed}", flush=True)
    try:
        return campaign(args)
    except (Violation, AssertionError, Down) as e:
        print(f"FAILED, seed {args.seed}: {e}")
        return 1


if __name__ == "__main__":
    sys.exit(main())
