# SPDX-License-Identifier: Apache-2.0
"""A real Debezium: one Kafka Connect worker with a PostgreSQL connector for each encoding.

    with Connect(server, pg, "shop", ["json", "plain", "avro"]) as connect:
        ...                     # the table public.t arrives in the topic json.public.t, and so on
        connect.crash()         # kill -9
        connect.start()         # continues from its stored offsets

The jars are those of tests/interop/debezium/java/pom.xml, the download `debezium`.
"""

import json
import os
import signal
import subprocess
import urllib.request
from collections.abc import Iterable
from pathlib import Path

from tests.install import downloads
from tests.support import kafka_jars
from tests.support.postgres_test_server import Postgres
from tests.support.server import Server, free_port, until

JSON_CONVERTER = "org.apache.kafka.connect.json.JsonConverter"
# JSON with schemas, JSON without schemas, and Avro with a schema registry.
ENCODINGS = ("json", "plain", "avro")


def converter_settings(encoding: str, registry: str) -> dict[str, str]:
    if encoding == "avro":
        one = {"": "RegistryAvroConverter", ".schema.registry.url": f"http://{registry}"}
    else:
        one = {"": JSON_CONVERTER, ".schemas.enable": str(encoding == "json").lower(),
               ".replace.null.with.default": "false"}
    return {f"{part}.converter{name}": value
            for part in ("key", "value") for name, value in one.items()}


class Connect:
    def __init__(self, server: Server, pg: Postgres, database: str, encodings: Iterable[str],
                 settings: dict[str, str] | None = None, jvm: Iterable[str] = ()) -> None:
        """`settings` are added to each connector's configuration, and `jvm` to Java's options."""
        self.jars = downloads.path("debezium") / "target"
        self.folder, self.pg = Path(server.folder), pg
        self.encodings, self.jvm = list(encodings), list(jvm)
        self.offsets = self.folder / "connect.offsets"
        self.rest = f"127.0.0.1:{free_port()}"
        self.process: subprocess.Popen[bytes] | None = None
        self.files = [self.properties("worker", {
            "bootstrap.servers": server.address, "listeners": f"http://{self.rest}",
            "key.converter": JSON_CONVERTER, "value.converter": JSON_CONVERTER,
            "offset.storage.file.filename": str(self.offsets),
            "offset.flush.interval.ms": "1000", "plugin.discovery": "service_load"})]
        for name in self.encodings:
            self.files.append(self.properties(name, {
                "name": name, "topic.prefix": name, "slot.name": f"debezium_{name}",
                "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
                "database.hostname": "127.0.0.1", "database.port": str(pg.port),
                "database.user": "postgres", "database.dbname": database,
                "plugin.name": "pgoutput", "publication.name": f"debezium_{name}",
                "errors.retry.timeout": "-1", "errors.retry.delay.max.ms": "500",
                **converter_settings(name, server.registry), **(settings or {})}))

    def properties(self, name: str, settings: dict[str, str]) -> Path:
        path = self.folder / f"{name}.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        return path

    def __enter__(self) -> "Connect":
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.kill()

    def start(self) -> "Connect":
        """Starts the worker and waits until every connector streams changes."""
        with open(self.folder / "connect.log", "ab") as log:
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig=KILL", "java", *self.jvm, kafka_jars.LOGGING,
                 "-cp", f"{self.jars}/classes:{self.jars}/lib/*",
                 "org.apache.kafka.connect.cli.ConnectStandalone", *self.files],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

        def streaming() -> bool:
            self.check()
            return len(self.encodings) == int(self.pg.admin.one(
                "select count(*) from pg_stat_replication"
                " where application_name = 'Debezium Streaming' and state <> 'startup'"))

        until(lambda: f"Debezium streams:\n{self.log()}", streaming, 180)
        return self

    def check(self) -> None:
        """Fails if the worker has exited or a task has failed."""
        assert self.process is not None and self.process.poll() is None, self.log()
        log = self.log()
        assert "unrecoverable exception" not in log and "Error during snapshot" not in log, log

    def version(self) -> str:
        with urllib.request.urlopen(f"http://{self.rest}/connector-plugins", timeout=60) as answer:
            return str(next(p["version"] for p in json.load(answer) if "debezium" in p["class"]))

    def log(self) -> str:
        lines = (self.folder / "connect.log").read_text(errors="replace").splitlines()
        return "\n".join(line[:400] for line in lines if not line.startswith("\t"))[-10000:]

    def crash(self) -> None:
        """Kills the worker while its file has a position in the stream for each connector. Kafka's
        FileOffsetBackingStore rewrites that file in place, and reads an incomplete one as empty,
        after which Debezium takes another snapshot."""
        def stopped_with_offsets() -> bool:
            self.process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            stored = self.offsets.read_bytes() if self.offsets.exists() else b""
            # A serialized Java map ends with "x".
            if stored.count(b'"lsn_proc"') == len(self.encodings) and stored.endswith(b"}x"):
                return True
            self.process.send_signal(signal.SIGCONT)
            return False

        until("Debezium has stored its offsets", stopped_with_offsets)
        self.kill()

    def kill(self) -> None:
        if self.process is None:
            return
        self.process.kill()
        self.process.wait()
        self.process = None
        until("Debezium's slots are released", lambda: not self.pg.admin.sql(
            "select from pg_replication_slots where active and slot_name like 'debezium%'"))
