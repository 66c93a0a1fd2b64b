# SPDX-License-Identifier: Apache-2.0
"""Runs a NEXMark query on leat or on Flink SQL, and computes the checksum of its final rows."""
import json
import os
import re
import shutil
import sqlite3
import subprocess
import time
import zlib
from collections.abc import Iterable, Iterator
from contextlib import closing, nullcontext
from pathlib import Path

from confluent_kafka import Producer
from engines import NO_REGISTRY, Flink, Run, accepts, fill_once, time_leat
from events import START_MS, Event, events, labels
from nexmark_queries import QUERIES
from servers import Leat
from table import Table

HERE = Path(__file__).resolve().parent
WATERMARK = ", watermark for {0} as {0} - interval '4' second"
COLUMNS = {
    **dict.fromkeys(["id", "auction", "bidder", "price", "initialBid", "reserve", "dateTime",
                     "expires", "seller", "category"], "bigint"),
    **dict.fromkeys(["kind", "name", "city", "state", "itemName", "description", "channel", "url",
                     "extra"], "string"),
    "event_time": "as to_timestamp_ltz(`dateTime`, 3)" + WATERMARK.format("event_time"),
    "send_time": "timestamp_ltz(3) metadata from 'timestamp'" + WATERMARK.format("send_time"),
}
SOURCE = """
create table events ({columns}) with (
  'connector' = 'kafka', 'topic' = 'nexmark', 'format' = 'json',
  'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset',
  'properties.bootstrap.servers' = '{broker}',
  'properties.interceptor.classes' = 'leatbench.SqlJob$FirstRecords',
  'properties.isolation.level' = 'read_committed', 'properties.max.poll.records' = '5000',
  'properties.receive.buffer.bytes' = '-1', 'properties.fetch.max.wait.ms' = '10',
  'properties.enable.metrics.push' = 'false', 'properties.register.consumer.metrics' = 'false');
create view persons as select * from events where kind = 'person';
create view auctions as select * from events where kind = 'auction';
create view bids as select * from events where kind = 'bid';
"""


def produce(broker: str, topic: str, records: Iterable[Event]) -> None:
    """Sends records. Their timestamps are moved to yesterday, so that retention deletes none."""
    errors = []
    producer = Producer({"bootstrap.servers": broker, "enable.idempotence": True, "linger.ms": 200,
                         "partitioner": "murmur2", "queue.buffering.max.messages": 0,
                         "delivery.report.only.error": True,
                         "on_delivery": lambda error, _: errors.append(error)})
    encode = json.JSONEncoder(separators=(",", ":")).encode
    shift = (int(time.time()) // 86400 - 1) * 86_400_000 - START_MS
    for record in records:
        producer.produce(topic, encode(record), str(record.get("auction", record.get("id", ""))),
                         partition=record.get("partition", -1),
                         timestamp=record.get("dateTime", START_MS - 1) + shift)
    if producer.flush(120) or errors:
        raise SystemExit(f"bench: {topic}: not every record was acknowledged: {errors[:1]}")


def fill(bench: Table, count: int, binary: str) -> None:
    """Creates the data directory `input`, of which each run gets a copy."""
    def create(data: str) -> dict:
        with Leat(bench, data, *NO_REGISTRY, "--topic", "nexmark=2", "--topic", "labels=1",
                  "--topic", "results=2", binary=binary) as broker:
            produce(broker.kafka, "labels", labels())
            produce(broker.kafka, "nexmark", events(count))
        return {}

    today = int(time.time()) // 86400
    fill_once(bench, "input", (count, binary, today, os.path.getmtime(HERE / "events.py")), create)


def copy_input(bench: Table, name: str) -> str:
    """Returns a copy of the input. The events, which are only read, are hard links."""
    def copy(source: str, target: str) -> None:
        has_records = source.endswith(".log") and os.path.getsize(source) > 0
        (os.link if has_records else shutil.copy)(source, target)

    return shutil.copytree(Path(bench.dir, "input"), bench.fresh(name), copy_function=copy,
                           dirs_exist_ok=True)


def checksum(rows: Iterable[Iterable[object]]) -> dict[str, float]:
    """Counts rows, and adds up their CRC-32 as ChecksumTable.java does."""
    hashes = [zlib.crc32("\t".join(map(str, row)).encode()) for row in rows]
    return {"rows": len(hashes), "checksum": sum(hashes)}


def topic_rows(bench: Table, data: str, fields: list[str], binary: str) -> Iterator[list]:
    with Leat(bench, data, *NO_REGISTRY, binary=binary) as broker:
        lines = subprocess.check_output([binary, "consume", "-b", broker.kafka, "results"],
                                        text=True).splitlines()
    return ([record[field] for field in fields] for record in map(json.loads, lines))


def table_rows(file: Path, sql: str) -> Iterator[list]:
    with closing(sqlite3.connect(file)) as db:
        cursor = db.execute(sql)
        visible = [i for i, c in enumerate(cursor.description) if not c[0].startswith("_leat")]
        yield from ([row[i] for i in visible] for row in cursor)


def job_file(name: str) -> Path:
    return HERE / f"jobs/{name}.lua"


def older_job_file(bench: Table, name: str, binary: str) -> Path | None:
    """Returns a job as another build accepts it, if it does. Release 0.2.0 has no editions."""
    copy = Path(bench.fresh("older"), f"{name}.lua")
    copy.write_text(re.sub(r", edition = \d+", "", job_file(name).read_text()))
    return next((file for file in (job_file(name), copy) if accepts(binary, file)), None)


def run_leat(bench: Table, job: Path, binary: str, wrapper: list[str], check: bool,
             external: bool = False) -> Run:
    """Measures a job. With `external`, it reads and publishes with --kafka, on a broker in another
    process. That broker has Flink's events, and a topic `results` that no run has written."""
    name, command = job.stem, [*wrapper, binary, "run", str(job)]
    query, topics = QUERIES[name], copy_input(bench, "data")
    data = bench.fresh("external") if external else topics
    with Leat(bench, topics, *NO_REGISTRY) if external else nullcontext() as broker:
        run = time_leat(bench, command, data, broker)
    if not check:
        return run
    if query.fields:
        rows = topic_rows(bench, topics, query.fields.split(), binary)
        return run._replace(totals=checksum(rows))
    return run._replace(totals=checksum(table_rows(Path(data, f"jobs/{name}/1.db"), query.rows)))


def flink_script(name: str, broker: str) -> str:
    """Returns a query after the definition of its source. Flink's Kafka connector converts all
    declared columns, so the source has only those that the query uses."""
    query = (HERE / f"sql/{name}.sql").read_text()
    used = {"kind", *re.findall(r"\w+", query)}
    if "event_time" in used:
        used.add("dateTime")
    columns = ", ".join(f"`{column}` {rest}" for column, rest in COLUMNS.items() if column in used)
    return SOURCE.format(columns=columns, broker=broker) + query


def run_flink(flink: Flink, broker: Leat, name: str, check: bool) -> Run:
    directory = flink.bench.fresh("flink/state")
    Path(directory, "job.sql").write_text(flink_script(name, broker.kafka))
    response = flink.request("sql-checked" if check else "sql", "hashmap", broker, 0, directory)
    sums = response["totals"]
    totals = {"rows": sums["rows"], "checksum": sums["n"]} if check else {}
    return Run(response["seconds"], response["cpu"], totals, jit_seconds=response["jit"])
