#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares leat's responses with those recorded from Apache Kafka, request by request.

    kafka_equivalence.py                 queries leat; differences must be listed in
                                         docs/rules/kafka.md or README.md
    kafka_equivalence.py --show PATTERN  prints both responses to the requests whose names match
    kafka_equivalence.py --accept        saves leat's differences, after that list was updated
    kafka_equivalence.py --record        queries a real Kafka and records its responses again

answers/*.py define the requests, answers/kafka.txt has Kafka's responses, and answers/leat.txt
those of leat that differ on purpose. Adding, removing or changing a difference fails the test.
--record writes both files. It needs Java and Maven, which fetches Kafka as in tests/bench/peers.
"""
import json
import re
import socket
import struct
import sys
import time
from fnmatch import fnmatch
from pathlib import Path
from types import SimpleNamespace
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.interop.clients.answers import (
    kafka_parity_admin_requests,
    kafka_parity_all_requests,
    kafka_parity_consumer_requests,
    kafka_parity_txn_requests,
)
from tests.support.kafka_wire_codec import Codec
from tests.support.raw_kafka import parse_batches
from tests.support.server import Server, until

ROOT = Path(__file__).resolve().parents[3]
ANSWERS = ROOT / "tests/interop/clients" / "answers"
DOCS = ROOT / "docs/rules/kafka.md"
APIS = ROOT / "docs/reference/kafka-apis.md"
README = ROOT / "tests/interop/clients/README.md"
VOLATILE = {"throttle_time_ms", "host", "port", "cluster_id", "rack", "error_message",
            "client_host", "supported_features", "finalized_features",
            "api_keys", "finalized_features_epoch", "zk_migration_ready", "node_endpoints",
            "batch_index_error_message", "log_dir"}
# Numeric fields that are compared only for whether they are set.
AMOUNTS = {"log_append_time_ms", "total_bytes", "usable_bytes", "session_id", "last_timestamp",
           "transaction_start_time_ms"}
# Lists whose order is irrelevant.
SETS = {"topics", "groups", "partitions", "results", "configs", "config_resources", "members",
        "transaction_states", "results_by_partition", "entries", "entity", "values"}
MEMBER = re.compile(r".+-[0-9a-f]{8}-[0-9a-f-]{27}")


class Broker:
    """Sends requests to one server and stores the responses in a normalized form."""

    silence_s = 120  # leat always responds, however slow its disk is

    def __init__(self, port: int, codec: Codec, others: dict[str, range] | None = None):
        self.port, self.codec, self.answers = port, codec, {}
        self.known = self.spoken()
        self.spoken_alone = dict(self.known)
        for api, theirs in (others or {}).items():
            ours = self.known.get(api, range(0))
            self.known[api] = range(max(ours.start, theirs.start), min(ours.stop, theirs.stop))

    def spoken(self) -> dict[str, range]:
        """Returns the API versions that both the server and the schema support."""
        told = {k["api_key"]: k for k in self.ask("ApiVersions", 0, {})["api_keys"]}
        found = {}
        for name, api in self.codec.apis.items():
            if api.key in told:
                low, high = (told[api.key][x] for x in ("min_version", "max_version"))
                request = api.messages["request"]
                found[name] = range(max(low, request.low), min(high, request.high) + 1)
        return found

    def versions(self, api: str) -> range:
        return self.known[api]

    def ask(self, api: str, version: int, body: dict[str, Any] | bytes) -> dict[str, Any]:
        """Returns the response, or {"outcome": reason} if there is none. A second, pipelined
        request detects when the server ignores the first."""
        with socket.create_connection(("127.0.0.1", self.port), 60) as s:
            s.settimeout(self.silence_s)
            try:
                s.sendall(self.codec.request(api, version, 1, body))
                s.sendall(self.codec.request("ApiVersions", 0, 2, {}))
                n, correlation = struct.unpack(">ii", self.read(s, 8))
                data = self.read(s, n - 4)
            except TimeoutError:
                return {"outcome": "silence"}
            except (EOFError, ConnectionError):
                return {"outcome": "the connection is closed"}
        if correlation == 2:
            return {"outcome": "no answer"}
        if api == "ApiVersions" and data[:2] == b"\0\x23":
            version = 0  # UNSUPPORTED_VERSION uses the version 0 layout
        return self.codec.response(api, version, data)

    def read(self, s: socket.socket, n: int) -> bytes:
        data = b""
        while len(data) < n:
            more = s.recv(n - len(data))
            if not more:
                raise EOFError
            data += more
        return data

    def __call__(self, name: str, api: str, version: int,
                 body: dict[str, Any] | bytes) -> dict[str, Any]:
        answer = self.ask(api, version, body)
        if name:
            assert name not in self.answers, name
            self.answers[name] = json.dumps(tidy(without_others(api, answer)), sort_keys=True)
        elif api == "CreateTopics":
            for topic in answer["topics"]:
                self.await_topic(topic["name"], topic["topic_id"])
        return answer

    def await_topic(self, name: str, id_: bytes) -> None:
        """Waits for the topic: Kafka's brokers learn of it shortly after the controller."""
        def is_there() -> bool:
            found = self.ask("Metadata", 12, {"topics": [{"name": name}],
                                              "allow_auto_topic_creation": False})["topics"][0]
            return found["topic_id"] == id_ and all(
                p["leader_id"] >= 0 for p in found["partitions"]) and bool(found["partitions"])
        until(f"topic {name} is there", is_there)

    def await_start(self) -> None:
        def serves() -> bool:
            found = self.ask("FindCoordinator", 3, {"key": "warm"})
            return (found["error_code"] == 0
                    and self.ask("OffsetFetch", 7, {"group_id": "warm", "topics": None})
                    ["error_code"] == 0
                    and self.ask("InitProducerId", 4, {"transactional_id": None})
                    ["error_code"] == 0)
        until("groups and producers are served", serves)

    def ask_all(self) -> dict[str, str]:
        self.await_start()
        for some in (kafka_parity_all_requests.ALL + kafka_parity_admin_requests.ALL
                     + kafka_parity_txn_requests.ALL + kafka_parity_consumer_requests.ALL):
            some(self)
        return self.answers


def without_others(api: str, answer: dict[str, Any]) -> dict[str, Any]:
    """Removes the parts of a response that are unrelated to the request under test."""
    if api == "ListGroups":
        groups = [g for g in answer["groups"] if g["group_id"].startswith("list.")]
        return {**answer, "groups": groups}
    if api == "ListConfigResources":
        found = [r for r in answer["config_resources"] if r["resource_name"] in ("1", "zz.a")]
        return {**answer, "config_resources": found}
    if api == "CreateTopics":
        return {**answer, "topics": [{**t, "configs": None} for t in answer["topics"]]}
    return answer


def tidy(value: Any, key: str = "") -> Any:
    """Removes server-specific values: addresses, ids and messages."""
    if isinstance(value, dict):
        if "base_offset" in value and value["error_code"] != 0:
            # Clients ignore log_start_offset in a response that has an error.
            value = {**value, "log_start_offset": None}
        return {k: tidy(v, k) for k, v in value.items() if k not in VOLATILE}
    if isinstance(value, list):
        items = [tidy(v, key) for v in value]
        return sorted(items, key=str) if key in SETS else items
    if key == "records" and value:
        return [f"{b.base_offset}+{len(b.records)}" for b in parse_batches(value)]
    if key == "producer_id" and value >= 0:
        return "an id"
    if key in AMOUNTS and value > 0:
        return "some"
    if isinstance(value, bytes):
        return value.hex() if len(value) != 16 else "an id" if any(value) else "no id"
    if isinstance(value, str) and MEMBER.fullmatch(value):
        return "a member"
    return value


# --- both servers ---------------------------------------------------------------------------------

def load(path: Path) -> dict[str, str]:
    lines = path.read_text().splitlines() if path.exists() else []
    return dict(line.split("\t") for line in lines if not line.startswith("#"))


def save(path: Path, title: str, answers: dict[str, str]) -> None:
    lines = [f"{name}\t{answer}\n" for name, answer in answers.items()]
    path.write_text(f"# {title}; written by tests/interop/clients/kafka_equivalence.py --record\n"
                    + "".join(lines))


def served(answers: dict[str, str]) -> dict[str, range]:
    """Returns the API versions that were used when the responses were recorded."""
    return {api: range(low, high) for api, (low, high) in json.loads(answers["versions"]).items()}


def of_kafka(codec: Codec) -> dict[str, str]:
    sys.path.insert(0, str(ROOT / "tests" / "bench"))
    import kafka_peer

    why = kafka_peer.why_not()
    if why:
        raise SystemExit(f"no Kafka to ask: {why}")
    import tempfile
    with tempfile.TemporaryDirectory() as folder:
        bench = SimpleNamespace(dir=folder, saw=lambda command: None, fresh=lambda name: folder)
        with kafka_peer.Kafka(bench) as kafka:
            broker = Broker(kafka.port, codec)
            broker.silence_s = 15
            spoken = {api: (r.start, r.stop) for api, r in broker.known.items()}
            return {"versions": json.dumps(spoken), **broker.ask_all()}


def of_leat(codec: Codec, others: dict[str, range]) -> tuple[dict[str, str], dict[str, range]]:
    """Returns leat's responses and the API versions that it serves."""
    patient = "return { broker = { ['group.consumer.session.timeout.ms'] = 300000 } }"
    with Server(command="run", settings=patient) as server:
        broker = Broker(server.kafka_port, codec, others)
        return broker.ask_all(), broker.spoken_alone


# --- differences ----------------------------------------------------------------------------------

def table(page: Path, heading: str) -> list[list[str]]:
    """Returns the cells of the last table between a heading and the next one."""
    section = page.read_text().split(f"## {heading}\n")[1].split("\n#")[0]
    lines = section.split("| --- |")[-1].splitlines()[1:]
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines if line[:1] == "|"]


def on_purpose() -> list[str]:
    """Returns the name patterns of the requests whose responses may differ."""
    rows = table(DOCS, "Where leat differs from Kafka")
    rows += table(README, "Differences in unusual requests")
    return [pattern for row in rows for pattern in re.findall(r"`([^`]+)`", row[-1])]


def check_versions(served: dict[str, range]) -> list[str]:
    """Compares the documented table of APIs with the versions that the server supports."""
    written = {row[0]: row[2] for row in table(APIS, "APIs and versions")}
    told = {api: f"{r.start}-{r.stop - 1}" for api, r in served.items()}
    return [f"{APIS.name} says {api} {written.get(api)}, and the server {told.get(api)}"
            for api in sorted(written.keys() | told.keys()) if written.get(api) != told.get(api)]


def compare(kafka: dict[str, str], leat: dict[str, str]) -> list[str]:
    """Returns one line per mismatch."""
    allowed, known = on_purpose(), load(ANSWERS / "leat.txt")
    wrong = []
    for name, answer in leat.items():
        differs, expected = answer != kafka.get(name), any(fnmatch(name, p) for p in allowed)
        if differs and not expected:
            wrong.append(f"{name}\n  Kafka {kafka.get(name)}\n  leat  {answer}")
        elif differs and known.get(name) != answer:
            wrong.append(f"{name}: the difference has changed\n  Kafka {kafka.get(name)}\n"
                         f"  before {known.get(name)}\n  leat   {answer}")
    for pattern in allowed:
        names = [n for n in leat if fnmatch(n, pattern)]
        if all(leat[n] == kafka.get(n) for n in names):
            wrong.append(f"'{pattern}' is documented, but there is no difference")
    return wrong


def main() -> int:
    codec, start = Codec(), time.monotonic()
    if "--record" in sys.argv:
        save(ANSWERS / "kafka.txt", "Apache Kafka's responses", of_kafka(codec))
    kafka = load(ANSWERS / "kafka.txt")
    leat, versions = of_leat(codec, served(kafka))
    if "--record" in sys.argv or "--accept" in sys.argv:
        save(ANSWERS / "leat.txt", "Deliberate differences (docs/rules/kafka.md)",
             {n: a for n, a in leat.items() if a != kafka.get(n)})
    if "--show" in sys.argv:
        for name in leat:
            if fnmatch(name, sys.argv[-1]):
                print(f"{name}\n  Kafka {kafka.get(name)}\n  leat  {leat[name]}")
        return 0
    wrong = compare(kafka, leat) + check_versions(versions)
    print("\n".join(wrong))
    differ = sum(answer != kafka.get(name) for name, answer in leat.items())
    print(f"{len(leat)} questions, {differ} answers differ, {len(wrong)} findings; "
          f"{time.monotonic() - start:.0f} s")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
