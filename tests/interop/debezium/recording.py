# SPDX-License-Identifier: Apache-2.0
"""Stores a real Debezium's records with the tables that they led to, and produces them again.

The fixture is xz-compressed JSON: the jobs, the Avro schemas, each partition's records as Latin-1,
and the rows of the copies, which the oracle had accepted. compare.py --record writes it.
"""

import json
import lzma
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

from tests.support.raw_kafka import Record, batch
from tests.support.schema_registry_client import ask
from tests.support.server import Server

FIXTURE = Path(__file__).with_name("recorded.json.xz")


def table_rows(server: Server, job: str, table: str, where: str = "true") -> list[dict[str, Any]]:
    """Reads a job's table with Python's SQLite."""
    with closing(sqlite3.connect(f"file:{server.data}/jobs/{job}/1.db?mode=ro", uri=True)) as db:
        db.row_factory = sqlite3.Row
        return [dict(row) for row in db.execute(f"select * from {table} where {where} order by id")]


def printed_cells(server: Server, job: str, table: str) -> dict[str, str]:
    return {f"{table}.{name} of row {row['id']}": repr(value)
            for row in table_rows(server, job, table) for name, value in row.items()
            if value is not None}


def to_text(data: bytes | None) -> str | None:
    return None if data is None else data.decode("latin-1")


def write(server: Server, jobs: dict[str, str],
          records: dict[tuple[str, int], list[Record]]) -> None:
    ids = {int.from_bytes(part[1:5], "big") for (topic, _), some in records.items() for r in some
           for part in (r.key, r.value) if part and topic.startswith("avro.")}
    topics = sorted({topic for topic, _ in records})
    FIXTURE.write_bytes(lzma.compress(json.dumps({
        "jobs": jobs,
        "schemas": {n: ask(server.registry, "GET", f"/schemas/ids/{n}")["schema"] for n in ids},
        "topics": {topic: [[[to_text(r.key), to_text(r.value),
                             [[to_text(name), to_text(value)] for name, value in r.headers]]
                            for r in some] for (name, _), some in records.items() if name == topic]
                   for topic in topics},
        "cells": {topic: printed_cells(server, *topic.split(".public.")) for topic in topics},
    }).encode()))


def read() -> Any:
    return json.loads(lzma.decompress(FIXTURE.read_bytes()))


def produce(server: Server, fixture: Any) -> None:
    """Registers the schemas, and produces the records with the ids that they now have."""
    ids = {int(old): ask(server.registry, "POST", f"/subjects/schema-{old}/versions",
                         {"schema": text})["id"] for old, text in fixture["schemas"].items()}

    def to_bytes(text: str | None, is_avro: bool = False) -> bytes | None:
        data = None if text is None else text.encode("latin-1")
        if data and is_avro:
            return b"\0" + int(ids[int.from_bytes(data[1:5], "big")]).to_bytes(4, "big") + data[5:]
        return data

    with server.connect() as c:
        for topic, partitions in fixture["topics"].items():
            is_avro = topic.startswith("avro.")
            for p, records in enumerate(partitions):
                ready = [(to_bytes(key, is_avro), to_bytes(value, is_avro),
                          [tuple(map(to_bytes, header)) for header in headers])
                         for key, value, headers in records]
                for i in range(0, len(ready), 10):
                    assert c.produce(topic, p, batch(ready[i:i + 10]))[0] == 0
