#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Creates and checks a golden data directory with a registry and a job that reads a subject.

    tests/golden/data/schemas.py LEAT NAME    writes schemas-NAME.tar.gz

A NAME that starts with "protobuf" writes NAME.tar.gz instead, with a job that reads a Protobuf
subject, a .proto file with an import, and Debezium's change events.
"""
import json
import os
import sqlite3
import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.golden.data.folders import pack  # noqa: E402
from tests.support.avro_records import Registry, encode, field, framed, record  # noqa: E402
from tests.support.raw_kafka import batch  # noqa: E402
from tests.support.server import Server, leat  # noqa: E402

FOREVER = "return { topics = { sales = { partitions = 1, retention = 'forever' } } }"
JOB = """job "sales" { version = 1 }
from "sales" { schema = "sales-value", idle = false }
  :by "shop" :aggregate { cents = sum "price.cents" } :into "totals"
"""
MONEY = {"type": "record", "name": "Money",
         "fields": [{"name": "cents", "type": "long", "currency": "EUR"}]}
REFERENCES = [{"name": "Money", "subject": "money", "version": 1}]
NOTE = field(["null", "string"], default=None)
VERSIONS = {2: {}, 3: {"note": NOTE}}  # for each schema id, the fields that it adds
PROTOS = {"money.proto": 'syntax = "proto3"; message Money { int64 cents = 1; }',
          "sale.proto": """syntax = "proto3"; import "money.proto";
                           message Sale { string shop = 1; Money price = 2; }"""}
TIP = 'syntax = "proto3"; message Tip { string shop = 1; int64 cents = 2; }'
FORMATS = """job "formats" { version = 1 }
from "sales" { proto = "sale.proto", idle = false }
  :by "shop" :aggregate { cents = sum "price.cents" } :into "totals"
from "tips" { schema = "tips-value" } :by "shop" :aggregate { cents = sum "cents" } :into "tipped"
from "notes" { format = "debezium" }
  :into(table "notes" [[ id integer primary key, body text, n integer ]])
"""
FORMATS_SETTINGS = "return { topics = { %s } }" % ", ".join(
    f"{topic} = {{ partitions = 1, retention = 'forever' }}"
    for topic in ("sales", "tips", "notes"))


def server(data: str, *job: str) -> Server:
    s = Server(data=data, settings=FOREVER)
    s.args += [s.file("job.lua", text) for text in job]
    return s


def sell(s: Server, schema_id: int, cents: int) -> None:
    schema = record(shop="string", price=MONEY, **VERSIONS[schema_id])
    value = framed(schema_id, encode(schema, {"shop": "a", "price": {"cents": cents}}))
    with s.connect() as c:
        assert c.produce("sales", 0, batch([(None, value)]))[0] == 0


def formats_server(data: str) -> Server:
    s = Server(data=data, settings=FORMATS_SETTINGS)
    for name, text in PROTOS.items():
        s.file(name, text)
    s.args.append(s.file("job.lua", FORMATS))
    return s


def send_formats(s: Server, n: int, body: str) -> None:
    """Sends a sale and a tip of n cents, and a change of the only note at the log position n."""
    change = {"op": "u", "after": {"id": 1, "body": body, "n": n},
              "source": {"table": "notes", "lsn": n}}
    records = {"sales": (None, b"\x0a\x01a\x12\x02\x08" + bytes([n])),
               "tips": (None, framed(1, b"\0\x0a\x01a\x10" + bytes([n]))),
               "notes": (b'{"id": 1}', json.dumps(change).encode())}
    with s.connect() as c:
        for topic, pair in records.items():
            assert c.produce(topic, 0, batch([pair]))[0] == 0
    s.settled("formats")


def make_protobuf(name: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with Server(data=folder, settings=FORMATS_SETTINGS) as s:
            Registry(s.registry).call("POST", "/subjects/tips-value/versions",
                                      {"schema": TIP, "schemaType": "PROTOBUF"})
        with formats_server(folder) as s:
            send_formats(s, 10, "long")
        pack(folder, name)


def check_protobuf(archive: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(archive) as tar:
            tar.extractall(folder)
        # A replay has only the stored code, with its copies of the .proto files.
        assert "reproduces its stored rows" in leat("replay", "formats", "--data", folder).out
        with formats_server(folder) as s:
            assert Registry(s.registry).call("GET", "/schemas/ids/1")["schemaType"] == "PROTOBUF"
            send_formats(s, 20, "__debezium_unavailable_value")
        db = sqlite3.connect(f"{folder}/jobs/formats/1.db")
        found = db.execute("select s.cents, t.cents, body, n from totals s, tipped t, notes")
        assert found.fetchall() == [(30, 30, "long", 20)]
        db.close()


def make(name: str) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with server(folder) as s:
            registry = Registry(s.registry)
            registry.register("money", MONEY)
            for more in VERSIONS.values():
                registry.call("POST", "/subjects/sales-value/versions", {
                    "schema": json.dumps(record(shop="string", price="Money", **more)),
                    "references": REFERENCES})
            registry.call("PUT", "/config/sales-value", {"compatibility": "FULL"})
            registry.register("hidden", {"type": "integer"}, "JSON")
            registry.register("gone", "int")
            for path in "hidden", "gone", "gone?permanent=true":
                registry.call("DELETE", f"/subjects/{path}")
        with server(folder, JOB) as s:
            sell(s, 2, 100)
            s.settled("sales")
        with server(folder) as s:
            sell(s, 3, 20)
        pack(folder, f"schemas-{name}")


def check_and_go_on(archive: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(archive) as tar:
            tar.extractall(folder)
        assert "reproduces its stored rows" in leat("replay", "sales", "--data", folder).out
        with server(folder, JOB) as s:
            registry = Registry(s.registry)
            assert registry.call("GET", "/subjects") == ["money", "sales-value"]
            assert registry.call("GET", "/schemas/ids/3")["references"] == REFERENCES
            assert registry.call("GET", "/schemas/ids/4")["schemaType"] == "JSON"
            assert registry.call("GET", "/config/sales-value")["compatibilityLevel"] == "FULL"
            assert registry.register("next", "long") == 6, "an id was given twice"
            sell(s, 2, 3)
            s.settled("sales")
            assert "schemas of the last run" not in s.trace(), "the job's fingerprint has changed"
        db = sqlite3.connect(f"{folder}/jobs/sales/1.db")
        assert db.execute("select shop, cents from totals").fetchall() == [("a", 123)]
        assert db.execute("select id from _leat_schemas").fetchall() == [(2,), (3,)]
        db.close()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    os.environ["LEAT"] = sys.argv[1]
    (make_protobuf if sys.argv[2].startswith("protobuf") else make)(sys.argv[2])
