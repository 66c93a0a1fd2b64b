#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the server's CPU time for records that are produced over HTTP.

    tests/bench/http_produce.py [--pairs N] [--requests N] [--before LEAT]

One client sends one request at a time on one connection, and every request is synced. A single
record over HTTP is compared with the same record over Kafka's protocol, and a body of 1,000
`records` with the same values and keys as NDJSON. The topic must end up with every record once.
"""
import argparse
import http.client
import json
import os
import socket
import sys
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path

from servers import LEAT, ROOT, Leat, cpu_seconds
from table import Table

sys.path.insert(0, ROOT)

from tests.support.raw_kafka import Connection, batch

BULK = 1000  # records in a large request
SLICES = 10  # turns that each way of producing gets in a round
RATIO_MAX = 1.5


def reading(i: int) -> dict[str, object]:
    return {"device": f"sensor-{i:07}", "site": f"plant-{i % 50:02}", "ts": 1_767_225_600_000 + i,
            "temp": 15 + i % 200 / 10, "status": "ok", "seq": i, "fw": "2.14.1", "rssi": -60}


def poster(sock: socket.socket, token: str, query: str, media: str,
           body: str) -> Callable[[], None]:
    """Returns a function that posts the body, in one write with its headers."""
    request = (f"POST /v1/topics/t/records{query} HTTP/1.1\r\nHost: localhost\r\n"
               f"Authorization: Bearer {token}\r\nContent-Type: {media}\r\n"
               f"Content-Length: {len(body)}\r\n\r\n{body}").encode()

    def post() -> None:
        sock.sendall(request)
        response = http.client.HTTPResponse(sock)
        response.begin()
        text = response.read()
        if response.status != 200:
            raise SystemExit(f"bench: {response.status} {text!r}")
    return post


def measure(table: Table, binary: str, requests: int) -> dict[str, float]:
    """Returns the microseconds of CPU per record for each way of producing."""
    data = table.fresh("data")
    values = [reading(i) for i in range(BULK)]
    records = [{"key": v["device"], "value": v} for v in values]
    one = batch([(str(values[0]["device"]).encode(), json.dumps(values[0]).encode())])
    costs: dict[str, float] = defaultdict(float)
    sent = 0
    with Leat(table, data, "--topic", "t=1", binary=binary) as server, \
            Connection("127.0.0.1", int(server.kafka.split(":")[1])) as kafka, \
            socket.create_connection(("127.0.0.1", int(server.http.split(":")[1]))) as sock:
        token = json.loads(Path(data, "admin.json").read_text())["token"]
        ways: dict[str, tuple[Callable[[], object], int]] = {
            "Kafka": (lambda: kafka.produce("t", 0, one), 1),
            "single": (poster(sock, token, "", "application/json", json.dumps(records[0])), 1),
            "records": (poster(sock, token, "", "application/json",
                               json.dumps({"records": records})), BULK),
            "NDJSON": (poster(sock, token, "?key_field=device", "application/x-ndjson",
                              "".join(json.dumps(v) + "\n" for v in values)), BULK)}
        for _ in range(SLICES):
            for way, (send, size) in ways.items():
                n = max(requests // SLICES // (1 if size == 1 else 20), 1)
                send()  # warms up the threads and caches
                before = cpu_seconds(server.pid)
                for _ in range(n):
                    send()
                costs[way] += (cpu_seconds(server.pid) - before) * 1e6 / (n * size * SLICES)
                sent += (n + 1) * size
        if kafka.produce("t", 0, one)[:2] != (0, sent):
            raise SystemExit(f"bench: the topic does not have {sent} records")
    return costs


def main() -> int:
    p = argparse.ArgumentParser(description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--pairs", type=int, default=5, help="rounds (5)")
    p.add_argument("--requests", type=int, default=2000, help="single records per round (2000)")
    p.add_argument("--before", metavar="LEAT", help="another build of leat to compare with")
    p.add_argument("--dir", default=os.path.join(ROOT, "build/bench"),
                   help="where the topic goes: the disk that is measured")
    args = p.parse_args()
    table = Table(args.dir, f"CPU time of the server per record, {args.pairs} rounds")
    builds = [("leat", LEAT)] + ([("before", args.before)] if args.before else [])
    seen: dict[tuple[str, str], list[float]] = defaultdict(list)
    for _ in range(args.pairs):
        for build, binary in builds:
            for way, cost in measure(table, binary, args.requests).items():
                seen[build, way].append(cost)
        builds.reverse()
    table.fresh("data")
    for name, way, other in (("a single record over HTTP / Kafka's protocol", "single", "Kafka"),
                             ("a body of records / NDJSON", "records", "NDJSON")):
        table.row(name, "us", seen["leat", way], seen["leat", other], less=True, gate=RATIO_MAX)
    for way in ("Kafka", "single", "records", "NDJSON") if args.before else ():
        table.row(f"{way} / the build before", "us", seen["leat", way], seen["before", way],
                  less=True)
    return table.finish("http_produce.json")


if __name__ == "__main__":
    sys.exit(main())
