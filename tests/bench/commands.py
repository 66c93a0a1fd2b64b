#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures commands: latency, throughput beside PostgreSQL, rebuilds, and idle deadlines.

    tests/bench/commands.py [--pairs N] [--requests N] [--events N] [--only PART]

Every command has an expected version, appends one event, updates a projection, and is durable
before its reply. leat also stores a result under an idempotency key, which PostgreSQL is spared.
PostgreSQL is driven by pgbench with prepared statements, in two ways: the application reads the
state and decides, or a stored function does all in one round trip.
"""
import argparse
import json
import os
import re
import subprocess
import sys
import time
import urllib.request
from collections import defaultdict
from pathlib import Path
from typing import Any

from servers import LEAT, ROOT, Leat, program
from table import Table

sys.path.insert(0, ROOT)

from tests.support.postgres_test_server import Postgres, programs

CLIENTS = 64
BALANCES = """table "balances" [[ id text primary key, version integer, balance integer ]]
query "applied" { sql = "select sum(version) as n from balances", one = true }"""
PROJECT = "ctx.db.balances:add(%s, { version = 1, balance = %s })"
ENTITY = f"""job "bank" {{ version = 1 }}
{BALANCES}
local account = entity "account" {{ state = {{ balance = 0 }},
  evolve = function(s, e) s.balance = s.balance + e.data.amount end }}
account:command "open" {{ create = true, path = "/accounts",
  decide = function(c, s, ctx) ctx:event("Opened", {{ amount = 0 }}) end }}
account:command "book" {{ path = "/accounts/:id/bookings", params = {{ amount = "integer" }},
  decide = function(c, s, ctx)
    if s.balance + c.amount < 0 then ctx:reject "funds" else ctx:event("Booked", c) end
  end }}
account:events() :map(function(e, ctx) {PROJECT % ("e.id", "e.data.amount")} end)
"""
# The same without entities: the client produces a request, and then queries its result.
BY_HAND = f"""job "bank" {{ version = 1 }}
{BALANCES}
table "results" [[ key text primary key, status integer, version integer ]]
from "requests" :process {{ on = function(c, ctx)
  local s = ctx.state
  s.version, s.balance = s.version or 0, s.balance or 0
  local status = c.version ~= s.version and 412 or s.balance + c.amount < 0 and 409 or 200
  if status == 200 then
    s.version, s.balance = s.version + 1, s.balance + c.amount
    {PROJECT % ("ctx.key", "c.amount")}
    ctx:emit {{ id = ctx.key, version = s.version, type = "Booked",
               data = {{ amount = c.amount }} }}
  end
  ctx.db.results:put {{ key = c.key, status = status, version = s.version }}
end }} :to "events"
query "result" {{ path = "/results/:key", params = {{ key = "text" }}, one = true,
  sql = "select status, version from results where key = :key" }}
"""
FOLD = f"""job "bank" {{ version = 1 }}
{BALANCES}
from "bank.events" :process {{ on = function(e, ctx)
  ctx.state.balance = (ctx.state.balance or 0) + e.data.amount
  {PROJECT % ("e.id", "e.data.amount")}
end }}
"""
DEADLINE = """job "alarm" { version = 1 }
local rung = table "rung" [[ id text primary key ]]
from "requests" :process { on = function(e, ctx) ctx:deadline("ring", e.at) end,
  timer = function(name, ctx) return { id = ctx.key } end } :into(rung)
query "rung" { sql = "select count(*) as n from rung", one = true }
"""
SCHEMA = f"""
create table events (id int, version int, type text, data jsonb, at timestamptz default now(),
                     primary key (id, version));
create table balances (id int primary key, version int, balance bigint);
insert into balances select generate_series(0, {CLIENTS * 16 - 1}), 0, 0;
create function book(account int, amount int) returns int language plpgsql as $$
declare s balances;
begin
  select * into s from balances where id = account;
  if s.balance + amount < 0 then return 409; end if;
  insert into events
    values (account, s.version + 1, 'Booked', jsonb_build_object('amount', amount));
  update balances set version = version + 1, balance = balance + amount
    where id = account and version = s.version;
  return 200;
end $$"""
PICK = "\\set id :client_id * 16 + random(0, 15)\n"
SCRIPTS = {"application": PICK + """begin;
select version, balance from balances where id = :id \\gset
\\if :balance + 5 >= 0
insert into events values (:id, :version + 1, 'Booked', '{"amount":5}');
update balances set version = version + 1, balance = balance + 5
  where id = :id and version = :version;
\\endif
commit;
""", "function": PICK + "select book(:id, 5);\n"}


def call(server: Leat, data: str, path: str, body: Any = None) -> Any:
    token = json.loads(Path(data, "admin.json").read_text())["token"]
    request = urllib.request.Request(
        f"http://{server.http}{path}", None if body is None else json.dumps(body).encode(),
        {"Authorization": f"Bearer {token}", "Content-Type": "application/json"})
    with urllib.request.urlopen(request) as response:
        return json.load(response)


def job_file(table: Table, code: str) -> str:
    path = Path(table.dir, "job.lua")
    path.write_text(code)
    return str(path)


def load(table: Table, way: str, clients: int, requests: int) -> dict[str, float]:
    data = table.fresh("data")
    job = job_file(table, ENTITY if way == "command" else BY_HAND)
    with Leat(table, data, job, "--topic", "requests=1", "--topic", "events=1") as server:
        token = json.loads(Path(data, "admin.json").read_text())["token"]
        figures: dict[str, float] = table.numbers([
            program("command_load"), server.http.split(":")[1], token, str(clients), str(requests),
            way])
        if (stored := call(server, data, "/q/bank/applied")["n"]) != requests:
            raise SystemExit(f"bench: {requests} commands have made {stored} changes")
    return figures


def postgres_rate(table: Table, script: str, requests: int) -> float:
    with Postgres(fsync="on", wal_level="replica", shared_buffers="256MB", min_wal_size="256MB",
                  max_wal_size="2GB") as pg:
        if os.stat(pg.data).st_dev != os.stat(table.dir).st_dev:
            raise SystemExit("bench: TMPDIR, where PostgreSQL runs, is on another disk than --dir")
        db, each = pg.database(), requests // CLIENTS
        db.sql(SCHEMA)
        os.sync()
        out = subprocess.run([programs() / "pgbench", "-n", "-M", "prepared", "-c", str(CLIENTS),
                              "-t", str(each), "-f", "-", db.url], input=SCRIPTS[script],
                             check=True, text=True, capture_output=True).stdout
        if int(db.one("select count(*) from events")) != each * CLIENTS:
            raise SystemExit("bench: PostgreSQL lacks events")
    return float(re.findall(r"tps = ([\d.]+)", out)[0])


def rebuild_rate(table: Table, code: str, n: int) -> float:
    """Returns the events per second from the reload of a new version to the switch."""
    data, job = table.fresh("data"), job_file(table, code)
    lines = "".join(json.dumps({"entity": "account", "id": f"a{i % 1024}", "version": i // 1024 + 1,
                                "type": "Booked", "data": {"amount": 5}}) + "\n" for i in range(n))
    with Leat(table, data, "--topic", "bank.events=1") as server:
        subprocess.run([LEAT, "produce", "bank.events", "--key", "id", "--brokers", server.kafka],
                       input=lines, text=True, check=True, capture_output=True)
    with Leat(table, data, job) as server:
        def wait_for(version: int) -> None:
            while (j := call(server, data, "/status")["jobs"][0])["version"] != version \
                    or j["lag"] != 0 or "answers" in j:
                if j["state"] == "stopped":
                    raise SystemExit(f"bench: {j['why']}")
                time.sleep(0.01)

        wait_for(1)
        job_file(table, code.replace("version = 1", "version = 2", 1))
        began = time.monotonic()
        call(server, data, "/v1/jobs/bank/reload", {})
        wait_for(2)
        return n / (time.monotonic() - began)


def deadline_delays(table: Table, n: int) -> list[float]:
    """Returns the milliseconds from each deadline until a query sees its effect."""
    data, delays = table.fresh("data"), []
    with Leat(table, data, job_file(table, DEADLINE), "--topic", "requests=1") as server:
        for i in range(n):
            at = int(time.time() * 1000) + 300
            call(server, data, "/v1/topics/requests/records", {"key": str(i), "value": {"at": at}})
            while call(server, data, "/q/alarm/rung")["n"] <= i:
                time.sleep(0.002)
            delays.append(time.time() * 1000 - at)
    return delays


def commands(table: Table, pairs: int, requests: int) -> None:
    seen: dict[str, list[float]] = defaultdict(list)
    for _ in range(pairs):
        for name, way, clients in (("one", "command", 1), ("hand", "produce", 1),
                                   ("many", "command", CLIENTS)):
            n = requests if clients > 1 else requests // 100
            for figure, v in load(table, way, clients, n).items():
                seen[f"{name} {figure}"].append(v)
        for script in SCRIPTS:
            seen[script].append(postgres_rate(table, script, requests // 2))
    table.row("one client, p50 / produce and query", "us", seen["one p50_us"], seen["hand p50_us"],
              less=True)
    table.row("64 clients / one client", "/s", seen["many rate"], seen["one rate"],
              note=f"the load generator uses {max(seen['many own_cpu']):.0%} of a core")
    table.row("64 clients, p99", "us", seen["many p99_us"], less=True)
    table.row("64 clients / PostgreSQL", "/s", seen["many rate"], seen["application"])
    table.row("64 clients / PostgreSQL, stored function", "/s", seen["many rate"], seen["function"])


def main() -> int:
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--pairs", type=int, default=3, help="rounds (3)")
    p.add_argument("--requests", type=int, default=60000, help="commands of 64 clients (60000)")
    p.add_argument("--events", type=int, default=200000, help="events of a rebuild (200000)")
    p.add_argument("--only", choices=["commands", "rebuild", "deadline"])
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"),
                   help="where the data goes: the disk that is measured")
    args = p.parse_args()
    table = Table(args.dir, f"Commands and entities, {args.pairs} rounds")
    if args.only in (None, "commands"):
        commands(table, args.pairs, args.requests)
    if args.only in (None, "rebuild"):
        rates = [[rebuild_rate(table, code, args.events) for code in (ENTITY, FOLD)]
                 for _ in range(args.pairs)]
        table.row("rebuild / :process", "events/s", *map(list, zip(*rates, strict=True)), gate=0.8)
    if args.only in (None, "deadline"):
        table.row("an idle deadline, the latest of 10", "ms", [max(deadline_delays(table, 10))],
                  less=True, gate=100)
    table.fresh("data")
    return int(table.finish("bench-commands.json"))


if __name__ == "__main__":
    sys.exit(main())
