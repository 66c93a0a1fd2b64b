#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the serializers of real clients against leat's schema registry and prints a matrix.

    tests/interop/clients/schema_registry_serializers.py              all clients
    tests/interop/clients/schema_registry_serializers.py confluent    those named

The matrix is summarized in docs/rules/kafka.md. A driver (client_driver_control.py) takes
the addresses of broker and registry, and supports these steps. KIND is AVRO or JSON; JSON contains
no spaces.

    version
    send TOPIC KIND WAY SCHEMA RECORD    registers SCHEMA as TOPIC-value, and sends the record
    read TOPIC KIND SCHEMA COUNT         the first records, read with SCHEMA

The Protobuf serializers have a table and steps of their own (protobuf_serializers.py).
"""
import contextlib
import json
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import IO, Any, TypeVar

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.clients import client_commands, protobuf_serializers
from tests.interop.clients.client_driver_control import Driver, StepError
from tests.support.avro_records import Registry
from tests.support.server import Server, until

KINDS = ["AVRO", "JSON"]
# The ways in which a serializer identifies its schema: it registers the schema, looks up the latest
# version, or puts the schema's guid in a header.
WAYS = ["register", "latest", "header"]
OLD, NEW = {"id": "Ørsted", "n": -70000}, {"id": "b", "n": 2, "site": "north"}
DEFAULT = {"site": "unknown"}


@dataclass(frozen=True)
class Client:
    name: str
    title: str
    command: Callable[[], list[str]]
    ways: tuple[str, ...] = tuple(WAYS)
    reads_guids: bool = True


NO_HEADER = ("register", "latest")
CLIENTS = [
    Client("confluent", "confluent-kafka",
           partial(client_commands.serializers, "serializers")),
    # This version's guid lookup raises UnboundLocalError before it sends a request.
    Client("confluent-2.11", "confluent-kafka",
           partial(client_commands.serializers, "serializers-2.11"),
           reads_guids=False),
    Client("kafkajs", "@kafkajs/confluent-schema-registry",
           partial(client_commands.node_serializers, "@kafkajs/confluent-schema-registry"),
           NO_HEADER),
    Client("confluent-js", "@confluentinc/schemaregistry",
           partial(client_commands.node_serializers, "@confluentinc/schemaregistry")),
    Client("franz-go", "franz-go sr", partial(client_commands.go, "serializers"),
           NO_HEADER),
]
PROTOBUF_CLIENTS = [
    Client("protobuf-python", "confluent-kafka",
           partial(client_commands.serializers, "serializers-protobuf",
                   "drive_protobuf.py")),
    Client("protobuf-go", "confluent-kafka-go", client_commands.go_confluent),
]


def compact(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


def schema(kind: str, version: int) -> str:
    """Returns a schema. Version 2 adds a field; version 3 changes a number to a string."""
    number = "string" if version == 3 else "long" if kind == "AVRO" else "integer"
    fields: dict[str, Any] = {"id": {"type": "string"}, "n": {"type": number}}
    if version > 1:
        fields["site"] = {"type": "string", "default": DEFAULT["site"]}
    if kind == "AVRO":
        return compact({"type": "record", "name": "Reading", "namespace": "plant",
                        "fields": [{"name": name, **field} for name, field in fields.items()]})
    return compact({"$schema": "http://json-schema.org/draft-07/schema#", "title": "Reading",
                    "type": "object", "properties": fields, "required": ["id", "n"]})


@dataclass(frozen=True)
class Cell:
    writer: Client
    kind: str
    way: str

    @property
    def topic(self) -> str:
        return f"{self.writer.name}_{self.kind}_{self.way}".replace("-", "_").replace(".", "_")


def expect(what: str, found: object, wanted: object) -> None:
    assert found == wanted, f"{what}: {found} instead of {wanted}"


def write(server: Server, driver: Driver, cell: Cell) -> None:
    def send(version: int, record: object) -> None:
        driver("send", cell.topic, cell.kind, cell.way, schema(cell.kind, version), compact(record))

    with server.connect() as kafka:
        kafka.create_topics({cell.topic: 1, f"{cell.topic}.out": 1})
    send(1, OLD)
    send(2, NEW)
    try:
        send(3, {**NEW, "n": "two"})
    except StepError as refusal:
        place = "/fields/1/type" if cell.kind == "AVRO" else "/properties/n"
        assert place in str(refusal), f"the refusal does not name {place}: {refusal}"
    else:
        raise AssertionError("an incompatible schema is taken")


def read(server: Server, drivers: dict[Client, Driver], cell: Cell) -> None:
    """Reads with each client. Avro readers fill in the new field's default; JSON readers don't."""
    old = {**OLD, **DEFAULT} if cell.kind == "AVRO" else OLD
    for reader, driver in drivers.items():
        if cell.way != "header" or ("header" in reader.ways and reader.reads_guids):
            found = driver("read", cell.topic, cell.kind, schema(cell.kind, 2), 2)
            expect(reader.name, [json.loads(record) for record in found], [old, NEW])
    shown = server.consume(cell.topic, "--json", "--data", server.data)
    expect("leat consume", [(r["value"], r["schema"]["type"], "__value_schema_id" in r["headers"])
                            for r in shown],
           [(record, cell.kind, cell.way == "header") for record in (OLD, NEW)])


def start_job(server: Server, cells: list[Cell]) -> None:
    lines = [f'from "{c.topic}" {{ schema = "{c.topic}-value" }}:select {{ "id", "n" }}'
             f':to("{c.topic}.out", {{ schema = "{c.topic}.out-value" }})' for c in cells]
    for cell in cells:
        Registry(server.registry).register(f"{cell.topic}.out-value",
                                           json.loads(schema(cell.kind, 2)), cell.kind)
    server.terminate()
    server.args.append(server.file("copy.lua", "\n".join(['job "copy"', *lines])))
    server.start()
    with server.connect() as kafka:
        until(lambda: f"the job has copied all records:\n{server.trace()}",
              lambda: server.ended() or all(len(kafka.records(f"{c.topic}.out", 0)) == 2
                                            for c in cells))


def read_job(drivers: dict[Client, Driver], cell: Cell) -> None:
    """Checks that the job has processed both records, and that the client that produced them can
    read the job's output."""
    found = drivers[cell.writer]("read", f"{cell.topic}.out", cell.kind, schema(cell.kind, 2), 2)
    expect("the job", [(r["id"], r["n"]) for r in map(json.loads, found)],
           [(r["id"], r["n"]) for r in (OLD, NEW)])


AnyCell = TypeVar("AnyCell", Cell, protobuf_serializers.Cell)


def passing(cells: list[AnyCell], step: Callable[[AnyCell], None]) -> list[AnyCell]:
    passed = []
    for cell in cells:
        try:
            step(cell)
            passed.append(cell)
        except (AssertionError, StepError):
            print(f"FAILED {cell.topic}\n{traceback.format_exc()}", flush=True)
    return passed


def table(titles: dict[Client, str], passed: list[Cell]) -> str:
    columns = [(kind, way) for kind in KINDS for way in WAYS]
    rows = [["client", *(f"{kind} {way}" for kind, way in columns)], ["---"] * (len(columns) + 1)]
    rows += [[title, *("-" if way not in client.ways else
                       "yes" if Cell(client, kind, way) in passed else "FAILED"
                       for kind, way in columns)] for client, title in titles.items()]
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


@contextlib.contextmanager
def running(clients: list[Client]) -> Iterator[tuple[Server, dict[Client, Driver], IO[str]]]:
    """Yields a server, the clients' drivers, and the file that has their standard error."""
    commands = {client: client.command() for client in clients}
    settings = 'return { broker = { ["group.initial.rebalance.delay.ms"] = 0 } }'
    with Server(settings=settings) as server, contextlib.ExitStack() as processes:
        drivers, traces = {}, processes.enter_context(tempfile.TemporaryFile("w+"))
        for client, command in commands.items():
            process = processes.enter_context(subprocess.Popen(
                [*command, server.address, f"http://{server.registry}"], text=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=traces))
            processes.callback(process.kill)
            drivers[client] = Driver(process)
        yield server, drivers, traces


def report(rows: str, n_passed: int, n_cells: int, traces: IO[str]) -> bool:
    if n_passed != n_cells:
        traces.seek(0)
        print(traces.read()[-10000:])
    print(f"{rows}\n\n{n_passed} passed, {n_cells - n_passed} failed")
    return n_passed == n_cells


def check_avro_and_json(clients: list[Client]) -> bool:
    cells = [Cell(c, kind, way) for c in clients for kind in KINDS for way in c.ways]
    with running(clients) as (server, drivers, traces):
        titles = {client: f"{client.title} {ask('version')[0]}" for client, ask in drivers.items()}
        passed = passing(cells, lambda cell: write(server, drivers[cell.writer], cell))
        passed = passing(passed, partial(read, server, drivers))
        start_job(server, passed)
        passed = passing(passed, partial(read_job, drivers))
        return report(table(titles, passed), len(passed), len(cells), traces)


def check_protobuf(clients: list[Client]) -> bool:
    cells = [protobuf_serializers.Cell(client.name, way) for client in clients for way in WAYS]
    with running(clients) as (server, by_client, traces):
        drivers = {client.name: driver for client, driver in by_client.items()}
        protobuf_serializers.load(server, drivers)
        passed = passing(cells, partial(protobuf_serializers.write, server, drivers))
        passed = passing(passed, partial(protobuf_serializers.copy_as_json, server, drivers))
        if passed:
            protobuf_serializers.start_job(server, passed)
        passed = passing(passed, partial(protobuf_serializers.read_job, drivers))
        rows = [["client", *(f"PROTOBUF {way}" for way in WAYS)], ["---"] * (len(WAYS) + 1)]
        rows += [[f"{client.title} {ask('version')[0]}",
                  *("yes" if cell in passed else "FAILED"
                    for cell in cells if cell.writer == client.name)]
                 for client, ask in by_client.items()]
        return report("\n".join(f"| {' | '.join(row)} |" for row in rows), len(passed), len(cells),
                      traces)


def main() -> int:
    known = [client.name for client in CLIENTS + PROTOBUF_CLIENTS]
    if unknown := set(sys.argv[1:]) - set(known):
        sys.exit(f"no client {', '.join(unknown)}; there are {', '.join(known)}")
    results = [check(chosen)
               for check, clients in ((check_avro_and_json, CLIENTS),
                                      (check_protobuf, PROTOBUF_CLIENTS))
               if (chosen := [c for c in clients if c.name in (sys.argv[1:] or known)])]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
