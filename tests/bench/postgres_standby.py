#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures a job's effect on commit latency when synchronous_standby_names is `*`.

    tests/bench/postgres_standby.py [--seconds N] [--pairs N] [--rate N] [--fsync on|off]

pgbench commits one outbox row per transaction at a fixed rate, directly and through PgBouncer in
transaction mode. Runs without and with leat alternate. The standby is a second server, and
reconnects after leat, so that PostgreSQL would prefer leat. Latency is measured from sending a
transaction to its response, and p99 is the median over the runs. In the last setup leat is also
given the pooler's address, which it must reject.

Exits with 1 if p99 rises more than 1.2 times, an event is not published exactly once, or leat
accepts the pooler. LEAT names the binary; use an optimised build on a quiet machine.
"""
import argparse
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.postgres_outbox_fixture import JOB, TABLE
from tests.support.postgres_test_server import Postgres, Session, pooler, programs
from tests.support.server import Server, until

LIMIT, CLIENTS = 1.2, 8
INSERT = """insert into outbox (id, aggregatetype, aggregateid, type, payload)
            values (gen_random_uuid(), 'order', 'o1', 'Paid', '{"cents": 250}');"""


def commit_for(url: str, args: argparse.Namespace) -> tuple[int, float]:
    """Returns the number of commits, and their p99 latency in ms."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "insert.sql").write_text(INSERT)
        subprocess.run([programs() / "pgbench", "-n", "-f", "insert.sql", "-l", "-c", str(CLIENTS),
                        "-R", str(args.rate), "-T", str(args.seconds), url], cwd=folder,
                       check=True, stdout=subprocess.DEVNULL, timeout=args.seconds + 30)
        rows = [line.split() for log in Path(folder).glob("pgbench_log.*")
                for line in log.read_text().splitlines()]
    latencies = sorted(int(row[2]) - int(row[6]) for row in rows)  # latency minus schedule lag
    return len(rows), latencies[len(rows) * 99 // 100] / 1000


def new_server(url: str) -> Server:
    server = Server("--topic", "out=1", env={"SHOP": url})
    server.args.insert(0, server.file("job.lua", JOB % ("", ':select { "id" }')))
    return server


def await_standby(app: Session, pg: Postgres) -> None:
    until("the standby streams", lambda: pg.admin.sql(
        "select from pg_stat_replication where application_name = 'walreceiver' and"
        " flush_lsn is not null"))
    app.sql("truncate outbox")


def run_attached(app: Session, url: str, pg: Postgres, standby: Postgres,
                 args: argparse.Namespace) -> tuple[float, bool]:
    """Returns the p99 commit latency, and whether each event was published exactly once."""
    app.sql("truncate outbox")
    standby.stop()
    with new_server(app.url) as server:
        server.settled("relay")
        standby.start()
        await_standby(app, pg)
        commits, p99 = commit_for(url, args)
        until("the outbox is empty", lambda: not app.sql("select from outbox limit 1"))
        server.settled("relay")
        ids = [record["id"] for record in server.consume("out")]
    until("the slot is free", lambda: not app.sql("select from pg_replication_slots where active"))
    app.sql("select pg_drop_replication_slot('leat_relay'); drop publication leat_relay")
    return p99, len(ids) == len(set(ids)) == commits


def compare(app: Session, url: str, pg: Postgres, standby: Postgres,
            args: argparse.Namespace) -> bool:
    alone, attached, once = [], [], True
    for _ in range(args.pairs):
        await_standby(app, pg)
        alone.append(commit_for(url, args)[1])
        p99, exact = run_attached(app, url, pg, standby, args)
        attached.append(p99)
        once = once and exact
    ratio = statistics.median(attached) / statistics.median(alone)
    print(f"p99 {sorted(alone)} ms without leat, {sorted(attached)} ms with it: {ratio:.2f} times; "
          f"events published {'once' if once else 'NOT ONCE'}", flush=True)
    return once and ratio <= LIMIT


def is_refused(url: str) -> bool:
    with new_server(url) as server:
        job = server.wait_job("relay", lambda j: j["state"] == "waiting" and j["why"], 10)
    print(job["why"])
    return "pooler" in job["why"]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=int, default=6, help="the length of a run")
    parser.add_argument("--pairs", type=int, default=3, help="runs without and with leat")
    parser.add_argument("--rate", type=int, default=1000, help="commits per second")
    parser.add_argument("--fsync", choices=("on", "off"), default="on", help="of both servers")
    args = parser.parse_args()
    settings = {"fsync": args.fsync, "wal_keep_size": "256MB"}
    with (Postgres(synchronous_standby_names="*", **settings) as pg,
          Postgres(standby_of=pg, **settings) as standby,
          pooler(pg, "transaction", CLIENTS) as port):
        app = pg.database()
        app.sql(TABLE)
        pooled = app.url.replace(f":{pg.port}/", f":{port}/")
        print("application direct, leat direct:     ", end="", flush=True)
        good = compare(app, app.url, pg, standby, args)
        print("application in PgBouncer, leat direct: ", end="", flush=True)
        good = compare(app, pooled, pg, standby, args) and good
        print("leat in PgBouncer too: ", end="", flush=True)
        good = is_refused(pooled) and good
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
