#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests backups under full load: each is restored, resumed and compared with the original.

    backups_under_load.py RECORDS BACKUPS

Two producers feed a job, whose output feeds a second job. A client commits and aborts transactions
over a plain, a compacted and a short-retention topic and a group's offset; segments are small. A
restored server is sent the input that it lacks. Its tables and output must then equal those of the
original server, and each transaction must be atomic.

Then a job database from the first backup is combined with the final topics, and `leat outbox match`
must give the same result. The control copies the log before the databases, and must fail.
"""
import argparse
import itertools
import statistics
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support import raw_kafka
from tests.support.backup_repository_helper import Vault
from tests.support.server import ROOT, Server, binary, leat, until

SETTINGS = """return { broker = { ["log.retention.check.interval.ms"] = 50,
                                  ["log.cleaner.backoff.ms"] = 50 } }"""
AUDIT = """job "audit" { version = 1 }
from "out" :by "k" :aggregate { n = count(), sum = sum "v" } :into "totals"
"""
JOBS = ("ledger", "audit")
TABLES = [("ledger", "totals"), ("ledger", "native_totals"), ("audit", "totals")]
SMALL = {"segment.bytes": "4096"}
OF_TRANSACTIONS = {"plain": SMALL, "compacted": SMALL | {"cleanup.policy": "compact"},
                   "brief": SMALL | {"retention.bytes": "8192"}}
PATIENCE_S = 600


class Stopped(Exception):
    """A job has stopped."""


def new_server() -> Server:
    server = Server(str(ROOT / "tests/crash/ledger.lua"), "--topic", "out=2", settings=SETTINGS)
    server.args.append(server.file("audit.lua", AUDIT))
    return server


def take_over(c: raw_kafka.Connection) -> tuple[int, int]:
    """Initializes the transactional producer, which ends its previous open transaction."""
    answer = until("the coordinator answers",
                   lambda: (got := c.init_producer_id("t", 900000))[0] == 0 and got, PATIENCE_S)
    return answer[1], answer[2]


def transact(server: Server, begun: threading.Event, enough: threading.Event) -> int:
    with server.connect(PATIENCE_S) as c:
        me = take_over(c)

        def run(n: int) -> None:
            until("the group is added", lambda: c.add_offsets_to_txn("t", *me, "g") == 0)
            batch = raw_kafka.batch([(b"k", b"%-200d" % n)], attributes=raw_kafka.TRANSACTIONAL,
                                    producer_id=me[0], epoch=me[1], sequence=n)
            for topic in OF_TRANSACTIONS:
                assert c.add_partitions_to_txn("t", *me, topic, [0]) == {0: 0}
                assert c.produce(topic, 0, batch, transactional_id="t")[0] == 0
            until("the offset is taken",
                  lambda: c.txn_offset_commit("t", "g", *me, "plain", 0, n) == 0)
            assert c.end_txn("t", *me, n % 3 != 2) == 0

        for n in itertools.takewhile(lambda _: not enough.is_set(), itertools.count()):
            run(n)
            begun.set()
        return n + 1


def check_transactions(server: Server) -> None:
    with server.connect(PATIENCE_S) as c:
        take_over(c)
        last = c.offset_fetch("g", "plain", 0)[1]
    committed = [n for n in range(last + 1) if n % 3 != 2]
    for topic in OF_TRANSACTIONS:
        server.wait_for_markers(topic)
    assert server.consume("plain") == committed
    latest = server.consume("compacted")
    assert latest[-1] == last and set(latest) <= set(committed)
    brief = server.consume("brief", "--from", "-6")
    assert brief == committed[-len(brief):]


def feed(server: Server, source: Path, partition: int, upto: int) -> None:
    with server.connect(PATIENCE_S) as c:
        has = c.list_offsets("in", partition)[2]
    if has < upto:
        server.leat("produce", "in", source / f"{partition}.ndjson", "--partition", partition,
                    "--skip", has, "--last", upto, "--timeout", PATIENCE_S, timeout=PATIENCE_S)


def settle(server: Server) -> None:
    def is_done(j: dict[str, Any]) -> bool:
        if j["state"] == "stopped":
            raise Stopped(j["why"])
        return (j["state"], j["lag"], j["outbox_waiting"]) == ("running", 0, 0) and not j["why"]

    for job in JOBS:
        server.wait_job(job, is_done, PATIENCE_S)


def result(server: Server) -> list[str]:
    """Returns the tables and a checksum of the output, ordered per key."""
    settle(server)
    output = subprocess.check_output(
        ["bash", "-o", "pipefail", "-c", '"$0" consume out -b "$1" | LC_ALL=C sort -s -t, -k1,1'
         " | cksum", binary(), server.address], text=True)
    return [output] + [server.leat("query", job, f"select k, n, sum from {table} order by k").out
                       for job, table in TABLES]


def back_up_under_load(server: Server, each: int, rounds: int) -> list[dict[str, Any]]:
    with server.connect() as c:
        assert c.create_topics({"in": 2}, {"segment.bytes": str(each)}) == {"in": 0}
        for topic, settings in OF_TRANSACTIONS.items():
            assert c.create_topics({topic: 1}, settings) == {topic: 0}
    begun, enough, taken = threading.Event(), threading.Event(), []
    with ThreadPoolExecutor(3) as pool:
        client = pool.submit(transact, server, begun, enough)
        try:
            until("a transaction has ended", lambda: begun.is_set() or client.done(), PATIENCE_S)
            for n in range(rounds):
                feeders = [pool.submit(feed, server, Path(server.folder), p,
                                       each * (n + 1) // rounds) for p in (0, 1)]
                before = 2 * (each * n // rounds)
                server.wait_job("ledger", lambda j, n=before: j["records_in"] > n, PATIENCE_S)
                began = time.monotonic()
                taken.append(Vault(server).take() | {"s": time.monotonic() - began})
                for feeder in feeders:
                    feeder.result()
        finally:
            enough.set()
        print(f"{2 * each} records, {client.result()} transactions")
    return taken


def resumed(vault: Vault, each: int, log: int, databases: int) -> list[str]:
    with closing(new_server()) as server:
        vault.restore(server, log)
        for job in JOBS if databases != log else ():
            vault.restore(server, databases, "--job", job)
        if databases < log:
            leat("outbox", "match", "ledger", "--data", server.data)
        leat("verify", server.data)
        check_transactions(server.start())
        for partition in (0, 1):
            feed(server, Path(vault.server.folder), partition, each)
        return result(server)


def is_mid_work(manifest: dict[str, Any]) -> bool:
    read = sum(i["next"] for j in manifest["jobs"] for i in j["inputs"])
    return bool(read < 2 * sum(p["end"] for p in manifest["partitions"] if p["topic"] == "in"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("records", type=int)
    parser.add_argument("backups", type=int)
    args = parser.parse_args()
    each = args.records // 2
    with new_server() as server:
        for p in (0, 1):
            server.file(f"{p}.ndjson",
                        "".join(f'{{"k":"{p}-{n % 400}","v":{n}}}\n' for n in range(each)))
        taken, vault = back_up_under_load(server, each, args.backups), Vault(server)
        truth = result(server)
        final = vault.take()["backup"]
        server.terminate()
        for n in range(1, final):
            assert resumed(vault, each, n, n) == truth, f"backup {n} differs"
        assert resumed(vault, each, final, 1) == truth, "the result after a match differs"
        try:
            resumed(vault, each, 1, final)
            raise AssertionError("the control goes on")
        except Stopped as why:
            print(f"control: {why}")
        pauses = [t["paused_ms"] for t in taken]
        print(f"{len(taken)} backups equal never having stopped, "
              f"{sum(is_mid_work(vault.manifest(n)) for n in range(1, final))} with jobs at work; "
              f"pause: median {statistics.median(pauses)} ms, longest {max(pauses)} ms; the last: "
              f"{taken[-1]['bytes'] >> 20} MiB, {taken[-1]['new_bytes'] >> 20} new, "
              f"{taken[-1]['s']:.1f} s")


if __name__ == "__main__":
    main()
