#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures captured changes per CPU second: from.table beside Debezium, on the same changes.

    tests/bench/debezium_capture.py [--pairs N] [--changes N] [--warm-up N] [--encodings ...]

Both follow one table at the same time and write each change to a topic. leat is charged for its
whole process, which includes the broker that stores its topic. Debezium is charged for its JVM
only, after a warm-up; its topic is on another broker. PostgreSQL's time is charged to neither.
"""
import argparse
import os
import shutil
import subprocess
import sys
import time

from servers import LEAT, ROOT, cpu_seconds
from table import Table

sys.path.insert(0, ROOT)
os.environ.setdefault("LEAT", LEAT)

from tests.support.debezium_connect import ENCODINGS, Connect
from tests.support.postgres_test_server import Postgres, Session
from tests.support.server import Server, binary

GATE = 3
TABLE = """create table orders (id bigint primary key, customer int not null, status text not null,
                                total numeric(10,2), placed timestamptz, note text)"""
JOB = 'job "capture" { version = 1 }\nfrom.table { postgres = "%s", table = "orders" } :to "copy"'
# Large batches, one record for a delete, and the collector with the least CPU time.
CONNECTOR = {"max.batch.size": "8192", "max.queue.size": "32768", "tombstones.on.delete": "false",
             "producer.override.batch.size": "524288", "producer.override.linger.ms": "50"}
JVM = ["-Xms2g", "-Xmx2g", "-XX:+UseSerialGC"]
# The name of a case, and the number of rows in each of its transactions.
CASES = [("100 rows a transaction", 100), ("1 row a transaction", 1)]


def cpu_seconds_once_idle(pid: int) -> float:
    """leat compacts its copy of the table after it has published, and that work counts too."""
    while True:
        before = cpu_seconds(pid)
        time.sleep(0.5)
        if (now := cpu_seconds(pid)) - before < 0.02:
            return now


class Bench:
    def __init__(self, db: Session, ours: Server, broker: Server, connect: Connect) -> None:
        assert ours.process and connect.process
        self.db, self.connect, self.next_id, self.changes = db, connect, 0, 0
        self.pids = ours.process.pid, connect.process.pid
        self.topics = [(ours, "copy"), (broker, f"{connect.encodings[0]}.public.orders")]

    def write(self, changes: int, each: int) -> int:
        """Inserts rows, updates as many and deletes half as many. Returns the number of changes."""
        rows = changes * 2 // 5 // (2 * each) * 2 * each
        first, self.next_id = self.next_id, self.next_id + rows + 1
        some = f"id between i and i + {each - 1}"
        for statement, n in (
                (f"insert into orders select g, g % 1000, 'new', g % 9999 / 100.0, now(),"
                 f" repeat('note ', 12) from generate_series(i, i + {each - 1}) g", rows),
                (f"update orders set status = 'paid', total = total + 1 where {some}", rows),
                (f"delete from orders where {some}", rows // 2)):
            self.db.sql(f"do $$ begin for i in {first}..{first + n - 1} by {each} loop"
                        f" {statement}; commit; end loop; end $$")
        self.db.sql(f"insert into orders values ({first + rows}, 0, 'end {self.next_id}.')")
        return rows * 5 // 2 + 1

    def has_last_change(self, server: Server, topic: str) -> bool:
        with server.connect() as c:
            end = c.list_offsets(topic, 0)[2]
            return f"end {self.next_id}.".encode() in c.fetch(topic, 0, max(0, end - 2), 0).data

    def measure(self, changes: int, each: int) -> tuple[float, float]:
        """Returns the changes per CPU second of leat and of Debezium."""
        ours, theirs = (cpu_seconds(pid) for pid in self.pids)
        written = self.write(changes, each)
        self.changes += written
        self.await_last_change(*self.topics[1])
        theirs = cpu_seconds(self.pids[1]) - theirs
        self.await_last_change(*self.topics[0])
        return written / (cpu_seconds_once_idle(self.pids[0]) - ours), written / theirs

    def await_last_change(self, server: Server, topic: str) -> None:
        deadline = time.monotonic() + 600
        while not self.has_last_change(server, topic):
            self.connect.check()
            assert time.monotonic() < deadline, f"the changes do not arrive in {topic}"
            time.sleep(0.1)

    def check_counts(self) -> None:
        """Neither side may have merged or skipped changes."""
        for server, topic in self.topics:
            count = subprocess.check_output(
                [binary(), "consume", topic, "--brokers", server.address, "--raw", "--as", "bytes",
                 "--select", "$offset", "--format", "ndjson"]).count(b"\n")
            assert count == self.changes, (topic, count, self.changes)


def run(table: Table, encoding: str, args: argparse.Namespace) -> None:
    with Postgres(shared_buffers="256MB", autovacuum="off", enable_seqscan="off",
                  wal_init_zero="off") as pg:
        db = pg.database("shop")
        db.sql(TABLE)
        ours = Server("--topic", "copy=1")
        ours.args.append(ours.file("capture.lua", JOB % db.url))
        with ours, Server("--topic", f"{encoding}.public.orders=1") as broker, \
                Connect(broker, pg, "shop", [encoding], CONNECTOR, JVM) as connect:
            ours.settled("capture")
            bench = Bench(db, ours, broker, connect)
            for _, each in CASES:
                bench.measure(args.warm_up // len(CASES), each)
            # The cases take turns, because leat's cost depends on the table's size and its keys.
            pairs = [[bench.measure(args.changes, each) for _, each in CASES]
                     for _ in range(args.pairs)]
            for i, (name, _) in enumerate(CASES):
                mine, theirs = zip(*(pair[i] for pair in pairs), strict=True)
                table.row(f"{name}; Debezium {connect.version()}, {encoding}", "1/CPU s", mine,
                          theirs, gate=GATE)
            bench.check_counts()


def main() -> int:
    p = argparse.ArgumentParser(description="from.table beside Debezium")
    p.add_argument("--pairs", type=int, default=5)
    p.add_argument("--changes", type=int, default=200_000, help="in each pair")
    p.add_argument("--warm-up", type=int, default=1_000_000, help="changes that are not measured")
    p.add_argument("--encodings", nargs="+", choices=ENCODINGS, default=["plain", "avro"])
    args = p.parse_args()
    directory = os.path.join(ROOT, "build/bench-debezium")
    table = Table(directory, "captured changes per CPU second, beside Debezium on Kafka Connect")
    for encoding in args.encodings:
        run(table, encoding, args)
    shutil.rmtree(directory, ignore_errors=True)
    return int(table.finish("bench-debezium.json"))


if __name__ == "__main__":
    sys.exit(main())
