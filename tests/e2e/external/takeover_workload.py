# SPDX-License-Identifier: Apache-2.0
"""The job of takeovers.py, a producer of its input, and a reader of its outputs."""
import json
import random
import threading
from collections import defaultdict
from concurrent.futures import Future
from typing import Any, NamedTuple

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from tests.e2e.external.exactly_once_clients import CLIENT, PATIENCE_S, PRODUCER
from tests.support.postgres_test_server import Session

PARTITIONS, KEYS = 6, 40
CHUNK, REST_S = 8, 0.08  # the producer sends CHUNK records at a time, and then pauses
BAD_SHARE = 0.01

# Each output has a hash of all earlier records of its key, so a lost, repeated or reordered record
# changes all later outputs. A bad record is parked, and has a key of its own.
JOB = """job "%(name)s" { version = %(version)d, shards = "by key",
  errors = { dead = "%(name)s.dead", limit = 100000 } }
local slots = table "slots" [[ k text, slot integer, id integer, pad text, primary key (k, slot) ]]

local chain = %(source)s :by "$key" :process {
  state = { n = 0, hash = 7 },
  on = function(e, ctx)
    local p, s = e.payload, ctx.state
    if p.bad then error("record " .. p.id .. " is bad") end
    s.n, s.hash = s.n + 1, (s.hash * 31 + p.id) %% 2147483647
    ctx.db.slots:put { k = p.k, slot = s.n %% 20, id = p.id, pad = p.pad }
    return { k = p.k, id = p.id, n = s.n, hash = s.hash }
  end,
}
local heads = table "heads" [[ k text primary key, n integer, hash integer ]]
chain:into(heads, { k = "k", n = "n", hash = "hash" })
chain:to "%(name)s.out"

query "count" { sql = [[ select coalesce(sum(n), 0) as n from heads ]],
                merge = [[ select sum(n) as n from rows ]], one = true }
query "heads" { sql = [[ select * from heads order by k ]],
                merge = [[ select * from rows order by k ]] }
query "slots" { sql = [[ select * from slots order by k, slot ]],
                merge = [[ select * from rows order by k, slot ]] }
"""
TOPIC_SOURCE = 'from "%s"'
OUTBOX_SOURCE = 'from.outbox { name = "app", postgres = "env:APP", table = "outbox", by = "%s" }'


class Written(NamedTuple):
    """What the cluster has acknowledged."""
    position: str
    n_good: int
    n_bad: int


class Writer:
    """Produces continuously to a topic and, with `app`, inserts the same records in its outbox."""

    def __init__(self, address: str, topic: str, seed: int, app: Session | None):
        self.topic, self.app, self.rng = topic, app, random.Random(seed)
        self.producer = Producer({**PRODUCER, "bootstrap.servers": address})
        self.offsets: dict[int, int] = {}
        self.written = Written("", 0, 0)
        self.stopping = threading.Event()
        self.running: Future[None] = Future()
        self.write_chunk()
        threading.Thread(target=self.run, daemon=True).start()

    def run(self) -> None:
        try:
            while not self.stopping.wait(REST_S):
                self.write_chunk()
            self.running.set_result(None)
        except Exception as e:
            self.running.set_exception(e)

    def stop(self) -> Written:
        self.stopping.set()
        self.running.result()
        return self.written

    def record(self, number: int) -> dict[str, Any]:
        bad = self.rng.random() < BAD_SHARE
        return {"id": number, "k": f"bad{number}" if bad else f"k{self.rng.randrange(KEYS)}",
                "bad": bad, "pad": self.rng.randbytes(200).hex()}

    def on_delivery(self, error: KafkaError | None, message: Any) -> None:
        assert error is None, error
        self.offsets[message.partition()] = message.offset()

    def write_chunk(self) -> None:
        _, n_good, n_bad = self.written
        records = [self.record(n_good + n_bad + i) for i in range(CHUNK)]
        for r in records:
            self.producer.produce(self.topic, json.dumps({"payload": r}), r["k"],
                                  on_delivery=self.on_delivery)
        assert self.producer.flush(PATIENCE_S) == 0, "the cluster does not take the input"
        if self.app:
            self.app.sql("insert into outbox (id, aggregatetype, aggregateid, type, payload) values"
                         + ",".join(f"('{r['id']}', 'a', '{r['k']}', 'T', '{json.dumps(r)}')"
                                    for r in records))
        bad = sum(r["bad"] for r in records)
        parts = ",".join(f"{p}@{offset}" for p, offset in sorted(self.offsets.items()))
        self.written = Written(f"{self.topic}:{parts}", n_good + CHUNK - bad, n_bad + bad)


class Outputs:
    """Collects a job's outputs and dead letters by key, as a read_committed consumer sees them."""

    def __init__(self, address: str, job: str):
        self.rows: defaultdict[str, list[Any]] = defaultdict(list)
        self.n_rows = 0
        self.dead: list[str] = []
        self.consumer = Consumer({
            **CLIENT, "bootstrap.servers": address, "group.id": "outputs",
            "enable.auto.commit": False, "isolation.level": "read_committed",
            "fetch.wait.max.ms": 200, "fetch.min.bytes": 1 << 20})
        self.consumer.assign([TopicPartition(f"{job}.{kind}", p, 0)
                              for kind in ("out", "dead") for p in range(PARTITIONS)])

    def close(self) -> None:
        self.consumer.close()

    def poll(self) -> str | None:
        """Reads what has arrived. Returns a description of the first wrong record, if any."""
        for message in self.consumer.consume(10000, 0):
            if message.error() is not None:
                continue
            key = message.key().decode()
            if message.topic().endswith(".dead"):
                if key in self.dead:
                    return f"the dead letter of {key} is published twice"
                self.dead.append(key)
                continue
            row = json.loads(message.value())
            self.rows[key].append(row)
            self.n_rows += 1
            if row["n"] != len(self.rows[key]):
                return f"output {len(self.rows[key])} of key {key} is {row}"
        return None
