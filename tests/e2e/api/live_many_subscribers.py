#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests live queries with many subscribers, checking their events against the job's commits.

    live_many_subscribers.py [--subscribers 1000 --waves 20]

The given number of clients subscribe to one shared query, and as many again subscribe to one key
each. A tenth of them disconnect during each wave of records and then resume. After every event, a
subscriber's rows must match a later commit than after its previous event. As a negative control,
the check must fail if one event is omitted or repeated. Finally, one client stops reading, and then
subscribers exceed the server's memory limit for live queries.
"""
import argparse
import contextlib
import functools
import re
import resource
import sqlite3
import sys
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.live_query_client import Replica, Row, Subscriber
from tests.support.server import Server, until
from tests.support.sse_reader import Event

JOB = """
job "bank" { commit = { records = 7 } }
from "entries" :into(table "entries" [[ n integer primary key, account integer ]]
  { index = { "account" } })
query "newest" { sql = "select n from entries order by n desc limit 10" }
query "account" { params = { id = "integer" },
  sql = "select n from entries where account = :id order by n desc limit 5" }
"""
WIDE = "select n, :pad as pad from entries order by n desc limit 9"
SQL, MIB = "/v1/jobs/bank/sql", 2**20
Model = Callable[[int], list[Row]]


def entries(every: int, first: int, limit: int, offset: int) -> list[Row]:
    """Returns the expected query result as of `offset`. Each record's field n equals its offset,
    and the records go to the accounts round-robin."""
    return [{"n": n} for n in range(first, offset + 1, every)[::-1][:limit]]


def judge(log: list[Event], model: Model, commits: set[int]) -> None:
    replica, before = Replica(), -2
    for event in log:
        replica.take(event)
        if event.name in ("rows", "diff"):
            offset = int(replica.position.partition("@")[2] or -1)
            assert offset in commits, f"no commit ended at {offset}"
            assert offset > before, f"{offset} comes after {before}"
            assert replica.rows == model(offset), f"wrong rows at {offset}: {replica.rows}"
            before = offset
    assert replica.rows == model(max(commits)), "the last rows are missing"


def control(log: list[Event], model: Model, commits: set[int]) -> int:
    """Checks that judge() fails if any diff after the last snapshot is omitted or repeated."""
    snapshot = max(i for i, event in enumerate(log) if event.name == "rows")
    spoilt = [log[:i] + [event] * times + log[i + 1:] for i, event in enumerate(log)
              if event.name == "diff" and i > snapshot for times in (0, 2)]
    for events in spoilt:
        try:
            judge(events, model, commits)
        except AssertionError:
            continue
        raise AssertionError(f"a gap or a repeat has passed: {events}")
    return len(spoilt)


class Bank:
    def __init__(self, server: Server, accounts: int) -> None:
        self.server, self.accounts, self.sent = server, accounts, 0
        self.commits = {-1}

    def send(self, count: int) -> None:
        self.server.produce("entries", *({"n": n, "account": n % self.accounts}
                                         for n in range(self.sent, self.sent + count)))
        self.sent += count

    def read_commits(self) -> None:
        path = f"file:{self.server.data}/jobs/bank/1.db?mode=ro"
        with contextlib.closing(sqlite3.connect(path, uri=True)) as db:
            self.commits |= {int(vector.partition("@")[2]) - 1 for vector, in
                             db.execute("select vector from _leat_commits where vector != ''")}

    def figure(self, name: str) -> int:
        return int(self.server.get("/v1/live").json[name])

    def memory(self) -> str:
        assert self.server.process is not None
        status = Path(f"/proc/{self.server.process.pid}/status").read_text()
        resident = int(re.findall(r"VmRSS:\s+(\d+)", status)[0]) / 1024
        return f"live queries hold {self.figure('bytes') / MIB:.1f} of {resident:.0f} MiB resident"


def crowd(bank: Bank, waves: int) -> None:
    n, server = bank.accounts, bank.server
    print(f"before: {bank.memory()}")
    people = [(Subscriber(server, "/q/bank/newest"), functools.partial(entries, 1, 0, 10))
              for _ in range(n)]
    people += [(Subscriber(server, f"/q/bank/account?id={i}"), functools.partial(entries, n, i, 5))
               for i in range(n)]
    assert (bank.figure("queries"), bank.figure("subscribers")) == (n + 1, 2 * n)
    for wave in range(waves):
        away = [s for s, _ in people[wave % 10::10]]
        for s in away:
            s.close()
        bank.send(2 * n)
        for s in away:
            s.connect()
        for s, model in people:
            s.reach(model(bank.sent - 1))
        bank.read_commits()
        assert bank.figure("bytes") < 8 * MIB + n * 4096
        if wave in (0, waves // 2, waves - 1):
            print(f"after wave {wave + 1}: {bank.memory()}")
    for s, model in people:
        s.close()
        judge(s.log, model, bank.commits)
    caught = sum(control(s.log, model, bank.commits) for s, model in (people[n - 1], people[-1]))
    assert caught > 0
    names = [event.name for s, _ in people for event in s.log]
    print(f"{2 * n} subscribers, {len(bank.commits) - 1} commits, {bank.figure('runs')} runs, "
          f"{names.count('diff')} differences, {names.count('about') - 2 * n} returns with "
          f"{names.count('reset')} new snapshots: no gap, no repeat; all {caught} controls caught")
    until("all have gone", lambda: bank.figure("subscribers") == 0)


def reader_that_stops(bank: Bank) -> None:
    stops = Subscriber(bank.server, SQL, {"sql": WIDE, "params": {"pad": "x" * 100000}})
    reads = Subscriber(bank.server, "/q/bank/newest")

    def is_ended() -> bool:
        bank.send(9)
        reads.reach(entries(1, 0, 10, bank.sent - 1))
        return bank.figure("subscribers") == 1

    until("the reader that stopped is ended", is_ended, 120)
    end = stops.until("end")
    assert end["code"] == "slow", end
    stops.connect()
    stops.reach([row | {"pad": "x" * 100000} for row in entries(1, 0, 9, bank.sent - 1)])
    print(f"a reader that stopped was told: {end['reason']}")


def too_much(bank: Bank) -> None:
    with contextlib.ExitStack() as streams:
        for i in range(100):
            body = {"sql": WIDE, "params": {"pad": "x" * (110000 + i)}}
            stream = streams.enter_context(bank.server.events(SQL, body=body))
            if stream.status != 200:
                break
            stream.until("about")
        assert stream.status == 503 and b"use their 64 MiB" in stream.response.read()
        assert bank.figure("bytes") < 65 * MIB
        print(f"after {i} answers of 1 MB the next is refused: {bank.memory()}")
    until("there is room again", lambda: bank.figure("bytes") <= 32 * MIB)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--subscribers", type=int, default=50)
    parser.add_argument("--waves", type=int, default=4)
    args = parser.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    server = Server(command="run")
    server.args.append(server.file("bank.lua", JOB))
    with server:
        bank = Bank(server, args.subscribers)
        crowd(bank, args.waves)
        reader_that_stops(bank)
        too_much(bank)


if __name__ == "__main__":
    main()
