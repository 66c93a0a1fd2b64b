# SPDX-License-Identifier: Apache-2.0
"""The application's clients. They try the nodes in turn, sick ones too, and keep to one that works.

Each call is one attempt, and raises Unavailable if it may be repeated. Writes are idempotent.
"""

import base64
import time
from collections import Counter
from collections.abc import Callable, Iterator
from http.client import HTTPException
from itertools import count
from urllib.parse import parse_qsl, urlencode

from tests.model.lifecycle.hostings import PASSWORD, USER, Hosting
from tests.model.lifecycle.machines import HTTP_PORT, REGISTRY_PORT, Machine, Response, Unavailable
from tests.model.lifecycle.oracle import Violation
from tests.support.raw_kafka import CONTROL, Closed, Connection, Record, batch, parse_batches
from tests.support.sse_reader import Events

OUT_OF_ORDER_SEQUENCE = 45
TIMEOUT_MIN_S, TIMEOUT_MAX_S = 3, 30


class Rotation:
    """Chooses among machines. The timeout grows whenever all of them have failed."""

    def __init__(self, machines: list[Machine]):
        self.machines, self.seconds = list(machines), TIMEOUT_MIN_S

    def attempt(self, call: Callable):
        failures = []
        for m in list(self.machines):
            try:
                result = call(m, self.seconds)
            except Unavailable as e:
                failures.append(str(e))
                self.machines = [other for other in self.machines if other is not m] + [m]
            else:
                self.seconds = TIMEOUT_MIN_S
                return result
        self.seconds = min(self.seconds + 1, TIMEOUT_MAX_S)
        raise Unavailable("; ".join(failures))


class Kafka:
    """An idempotent producer and a read_committed consumer, for one thread at a time."""

    def __init__(self, brokers: list[Machine]):
        self.rotation = Rotation(brokers)
        self.open: dict[Machine, Connection] = {}
        self.producer: tuple[int, int] | None = None
        self.acknowledged: Counter[tuple[str, int]] = Counter()
        self.clock_offset_s = 0
        self.starts: Counter[tuple[str, int]] = Counter()  # the first offsets that remain

    def close(self):
        for c in self.open.values():
            c.close()

    def call(self, request: Callable[[Connection], object]):
        def on(m: Machine, seconds: float):
            c = self.open.pop(m, None) or m.connect(USER, PASSWORD, seconds)
            try:
                c.socket.settimeout(seconds)
                result = request(c)
            except (OSError, Closed, Unavailable) as e:
                c.close()
                raise Unavailable(f"{m}: {e!r}") from None
            self.open[m] = c
            return result

        return self.rotation.attempt(on)

    def produce(self, topic: str, partition: int, key: bytes | None, value: bytes | None):
        """Appends a record to a partition that nobody else writes."""
        expected = self.acknowledged[topic, partition]

        def send(c: Connection):
            if self.producer is None:
                error, *producer = c.init_producer_id()
                if error:
                    raise Unavailable(f"InitProducerId: error {error}")
                self.producer = tuple(producer)
            producer_id, epoch = self.producer
            sender = {"producer_id": producer_id, "epoch": epoch, "sequence": expected}
            now_ms = int((time.time() + self.clock_offset_s) * 1000)
            data = batch([(key, value)], timestamp=now_ms, **sender)
            error, offset = c.produce(topic, partition, data)
            if error == OUT_OF_ORDER_SEQUENCE or (error == 0 and offset != expected):
                raise Violation(
                    "durable" if offset < expected else "correct",
                    f"{topic}/{partition} has acknowledged {expected} records, but the next gets "
                    f"error {error} and offset {offset}",
                )
            if error:
                raise Unavailable(f"producing to {topic}/{partition}: error {error}")

        self.call(send)
        self.acknowledged[topic, partition] += 1

    def records(self, topic: str, partitions: int) -> list[Record]:
        starts = [(p, self.starts[topic, p]) for p in range(partitions)]
        return self.call(lambda c: [r for start in starts for r in committed(c, topic, *start)])

    def delete_records(self, topic: str, partition: int, below: int):
        def send(c: Connection):
            if error := c.delete_records(topic, partition, below):
                raise Unavailable(f"DeleteRecords of {topic}/{partition}: error {error}")

        self.call(send)
        self.starts[topic, partition] = below


def committed(c: Connection, topic: str, partition: int, offset: int = 0) -> Iterator[Record]:
    while True:
        got = c.fetch(topic, partition, offset, max_wait_ms=0, committed=True)
        if got.error:
            raise Unavailable(f"fetching {topic}/{partition}@{offset}: error {got.error}")
        try:
            batches = parse_batches(got.data)
        except (ValueError, IndexError) as e:  # a consumer that checks CRCs sees no wrong value
            raise Unavailable(f"fetching {topic}/{partition}: {e}") from None
        aborted = list(got.aborted or ())
        for b in batches:
            begun = [a for a in aborted if a[0] == b.producer_id and a[1] <= b.base_offset]
            if b.attributes & CONTROL:
                aborted = [a for a in aborted if a not in begun]
            elif not begun:
                yield from (r for r in b.records if r.offset >= offset)
            offset = b.base_offset + b.last_offset_delta + 1
        if not batches or offset >= got.last_stable_offset:
            return


class Clients:
    def __init__(self, hosting: Hosting):
        self.hosting = hosting
        self.producer, self.consumer = Kafka(hosting.brokers), Kafka(hosting.brokers)
        self.writes, self.reads = Rotation(hosting.nodes), Rotation(hosting.nodes)
        self.token = ""
        self.token_is_known = False  # whether every node has accepted it
        self.keys = count()
        self.streams: list[Events] = []

    def close(self):
        for stream in self.streams:
            stream.close()
        self.producer.close()
        self.consumer.close()

    def request(self, m: Machine, path: str, seconds: float, body=None, **headers) -> Response:
        token, must_work = self.token, self.token_is_known
        response = m.request(path, {"Authorization": f"Bearer {token}", **headers}, seconds, body)
        if response.status == 401 and must_work and token == self.token and self.token_is_known:
            raise Violation("login", f"{m} refuses a valid token at {path}: {response.text}")
        return response

    def get(self, m: Machine, path: str, seconds: float = TIMEOUT_MAX_S):
        response = self.request(m, path, seconds)
        if response.status != 200:
            raise Unavailable(f"{m}{path}: {response}")
        return response.json

    def status(self, m: Machine) -> dict:
        return self.get(m, "/v1/status", 10)

    def pages(self, m: Machine, path: str, seconds: float, **params) -> list[dict]:
        rows, (path, _, given) = [], path.partition("?")
        while True:
            target = f"{path}?{urlencode(dict(parse_qsl(given)) | params)}".removesuffix("?")
            response = self.request(m, target, seconds)
            if response.status != 200:
                raise Unavailable(f"{m}{target}: {response}")
            rows += response.json
            if not response.cursor:
                return rows
            params["after"] = response.cursor

    def query(self, path: str, m: Machine | None = None) -> list[tuple]:
        """Returns confirmed rows from any node, or what `m` answers to a plain query."""
        if m:
            rows = self.pages(m, path, 10)
        else:
            rows = self.reads.attempt(lambda m, s: self.pages(m, path, s, confirmed=1))
        return [tuple(row.values()) for row in rows]

    def check_live(self, m: Machine, path: str) -> None:
        """Compares live and fresh rows. The stream stays open, so later checks share its result."""
        login = {"Authorization": f"Bearer {self.token}"}
        try:
            self.streams.append(Events(f"{m.host}:{HTTP_PORT}", path, login, tls=m.site.trust))
            live = self.streams[-1].until("rows").json
        except (OSError, HTTPException, AssertionError) as e:
            raise Unavailable(f"{m}{path}: {e!r}") from None
        if live != (fresh := self.get(m, path)):
            raise Unavailable(f"{m}{path} has the live rows {live}, but the rows {fresh}")

    def command(self, job: str, name: str, params: dict, expected: dict) -> Callable[[], None]:
        """Returns a call that sends the command, always with the same idempotency key."""
        key = {"Idempotency-Key": f'"{next(self.keys)}"'}

        def send(m: Machine, seconds: float):
            path = f"/v1/jobs/{job}/commands/{name}?wait={int(seconds * 800)}"
            response = self.request(m, path, seconds, params, **key)
            is_undecided = response.status in (202, 401) or response.status >= 500
            if is_undecided and response.status != expected["status"]:
                raise Unavailable(f"{m}: {name}: {response}")
            reply = response.json | {"status": response.status}
            if any(reply.get(field) != value for field, value in expected.items()):
                raise Violation("reply", f"{m}: {name} {params} gets {reply}, not {expected}")

        return lambda: self.writes.attempt(send)

    def registry(self, path: str, body=None):
        login = {
            "Authorization": "Basic " + base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()
        }

        def send(m: Machine, seconds: float):
            response = m.request(path, login, TIMEOUT_MAX_S, body, REGISTRY_PORT)
            if response.status != 200:
                raise Unavailable(f"{m}{path}: {response}")
            return response.json

        return Rotation(self.hosting.brokers).attempt(send)
