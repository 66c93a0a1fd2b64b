#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures how fast an HTTP search finds the oldest record of a topic with 8 partitions.

    LEAT=build/leat tests/bench/topic_record_search.py [--records 10000000] [--check]

Records have about 100 bytes, are uncompressed, and are in the page cache. --check fails unless a
search by key takes at most 2 s and a search by expression reads 500,000 records per second.
"""
import argparse
import os
import sys
import time
import zlib
from pathlib import Path
from urllib.parse import urlencode

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.raw_kafka import batch
from tests.support.server import Server
from tests.support.topic_samples import create, put

PARTITIONS, BATCH = 8, 5000
VALUE = b'{"type":"Paid","id":"o%d","customer":"c%d","cents":%d,"currency":"EUR","shop":"north"}'


def fill(server: Server, records: int) -> int:
    rounds = records // PARTITIONS // BATCH
    data = batch([(b"o%06d" % n, VALUE % (n, n % 97, n)) for n in range(BATCH)])
    with server.connect(120) as kafka:
        create(kafka, "orders", PARTITIONS)
        server.request("POST", "/v1/topics/orders/records",
                       {"key": "murmur2", "value": {"type": "Paid", "cents": 10**6}})
        put(kafka, "orders", zlib.crc32(b"crc32") % PARTITIONS, (b"crc32", b"{}"))
        for n in range(rounds * PARTITIONS):
            assert kafka.produce("orders", n % PARTITIONS, data)[0] == 0
    return rounds * PARTITIONS * BATCH + 2


def cpu_seconds(server: Server) -> float:
    assert server.process is not None
    fields = Path(f"/proc/{server.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def measure(server: Server, name: str, **query: object) -> float:
    cpu, began, found, searched = cpu_seconds(server), time.monotonic(), 0, 0
    with server.events("/v1/topics/orders/records?" + urlencode(query)) as stream:
        while (event := stream.next()).name != "end":
            found, searched = found + len(event.json["items"]), event.json["searched"]
    seconds = time.monotonic() - began
    assert found == 1, f"{name}: {found} records were found"
    print(f"{name:26} {searched:12,} read in {seconds:6.2f} s, {searched / seconds:12,.0f}/s, "
          f"{cpu_seconds(server) - cpu:.2f} s of CPU")
    return seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", type=int, default=80_000)
    parser.add_argument("--check", action="store_true")
    args = parser.parse_args()
    with Server() as server:
        n = fill(server, args.records)
        by_key = [measure(server, f"key placed by {key}", key=key, limit=1, scan=n)
                  for key in ("murmur2", "crc32")]
        by_key.append(measure(server, "key, all partitions", key="crc32", scan=n))
        by_where = measure(server, "expression", where="type == 'Paid' and cents > 90000", scan=n)
    if args.check and (max(by_key) > 2 or n / by_where < 500_000):
        sys.exit("the search is slower than its targets")


if __name__ == "__main__":
    main()
