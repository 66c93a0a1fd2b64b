#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks a golden data directory with a sink's queue, an entity and a deadline.

It has queued deliveries, a parked one that blocks its key, the results of commands, and a deadline
that is overdue when the directory is opened.

    tests/golden/data/sinks.py LEAT NAME      writes NAME.tar.gz, with that binary

The number in NAME is the format of the job database.
"""
import json
import os
import sqlite3
import sys
import tarfile
import tempfile
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.golden.data import folders
from tests.support.server import Answer, Server, leat, until
from tests.support.webhook_receiver import Receiver

JOB = """job "tabs" { version = 1 }
local tab = entity "tab" { evolve = function(s, e) s.total = (s.total or 0) + (e.data.n or 0) end }
tab:command "open" { path = "/tabs/:id", create = true,
  decide = function(c, s, ctx) ctx:event("Opened", { n = 0 }) end }
tab:command "add" { path = "/tabs/:id/add", params = { n = "integer" },
  decide = function(c, s, ctx)
    if s.total + c.n > 10 then ctx:reject "limit" else ctx:event("Added", c) end
  end }
local events = tab:events()
events:http "till"
events:where "data.n == 4" :process {
  on = function(e, ctx) ctx:deadline("remind", ctx.time + dur "5s") end,
  timer = function(name, ctx) return { id = ctx.key, type = name } end } :to "reminders"
"""
# Paths, bodies and statuses. Each is sent with its position in the list as its idempotency key.
COMMANDS = [("a", {}, 200), ("a/add", {"n": 3}, 200), ("b", {}, 200), ("a/add", {"n": 9}, 409),
            ("b/add", {"n": 4}, 200)]


def server(folder: str, receiver: Receiver) -> Server:
    s = Server(data=f"{folder}/data", own_registry=False, settings=f"""return {{
        topics = {{ reminders = {{ retention = "forever" }} }},
        sinks = {{ till = {{ http = "{receiver.url}" }} }} }}""")
    s.args.append(s.file("tabs.lua", JOB))
    return s


def command(s: Server, number: int, path: str, body: object) -> Answer:
    def send() -> Answer | None:
        answer = s.request("POST", f"/tabs/{path}", body, {"Idempotency-Key": f"key{number}"})
        return answer if answer.status not in (202, 503) else None

    answer: Answer = until(f"{path} has a result", send)
    return answer


def rows(folder: str, sql: str) -> list[tuple[object, ...]]:
    with closing(sqlite3.connect(f"file:{folder}/data/jobs/tabs/1.db?mode=ro", uri=True)) as db:
        return db.execute(sql).fetchall()


def check_and_go_on(path: Path) -> None:
    with tempfile.TemporaryDirectory() as folder, Receiver() as receiver:
        with tarfile.open(path) as tar:
            tar.extractall(folder)
        ids = {row[0] for row in rows(folder, "select id from _leat_deliveries")}
        stored = json.loads(leat("outbox", "--data", f"{folder}/data", "--json").out)
        assert [stored[f] for f in ("queued", "parked", "state")] == [4, 1, "paused"], stored
        # Results expire a day after the sample was made, so only their presence can be checked.
        assert rows(folder, "select count(*) from _leat_results") == [(len(COMMANDS),)]
        with server(folder, receiver) as s:
            reminders = until("the deadline fires", lambda: s.consume("reminders"))
            assert reminders == [{"id": "b", "type": "remind"}], reminders
            assert command(s, 10, "a/add", {"n": 8}).status == 409
            assert command(s, 11, "a/add", {"n": 7}).json["version"] == 3
            leat("outbox", "resume", "tabs", "--data", s.data)
            receiver.wait_accepted(2)
            leat("dlq", "retry", "tabs", "--all", "--data", s.data)
            got = receiver.wait_accepted(5)
        assert ids < {r.id for r in got}, got
        for tab, versions in (("a", [1, 2, 3]), ("b", [1, 2])):
            assert [r.json["version"] for r in got if r.json["id"] == tab] == versions, got


def make(name: str) -> None:
    with tempfile.TemporaryDirectory() as folder, Receiver(lambda _: 400) as receiver:
        with server(folder, receiver) as s:
            for number, (path, body, status) in enumerate(COMMANDS):
                assert command(s, number, path, body).status == status
                if number == 0:
                    s.wait_job("tabs", lambda j: j["sinks"][0]["parked"] == 1)
                    leat("outbox", "pause", "tabs", "--data", s.data)
        assert rows(folder, "select 1 from _leat_relay where topic = 'reminders'") == []
        folders.pack(folder, name)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    make(sys.argv[2])
