# SPDX-License-Identifier: Apache-2.0
"""Measures the cost of broker-side schema validation of produced records.

    LEAT=build/leat python3 tests/bench/schema_validation_cost.py [--records N]

The same batches of 1,000 Avro values go to topics without validation, with `schema = "required"`
and with `schema = "decoded"`. The result is the server's CPU time per record, best of five rounds.
"""

import argparse
import json
import struct
import sys
import zlib
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.support.raw_kafka import batch, crc32c, i16, i32, varint
from tests.support.schema_validation_client import ask, framed
from tests.support.server import Server

BATCH = 1000
LEVELS = ("optional", "required", "decoded")
SCHEMA = json.dumps({"type": "record", "name": "Reading", "fields": [
    {"name": "device", "type": "string"}, {"name": "status", "type": "string"},
    {"name": "at", "type": "long"}, {"name": "temp", "type": "double"}]})


def reading(i: int) -> bytes:
    device = f"device-{i % 100}".encode()
    return bytes(varint(len(device)) + device + varint(2) + b"ok" + varint(1_700_000_000_000 + i)
                 + struct.pack("<d", i % 400 / 10))


def gzipped(plain: bytes) -> bytes:
    checked = i16(1) + plain[23:61] + zlib.compress(plain[61:], wbits=31)
    return bytes(plain[:8] + i32(9 + len(checked)) + plain[12:17]
                 + struct.pack(">I", crc32c(checked)) + checked)


def cpu_ns(server: Server) -> int:
    return sum(int(task.read_text().split()[0])
               for task in Path(f"/proc/{server.process.pid}/task").glob("*/schedstat"))


def cost(level: str, codec: str, records: int) -> float:
    settings = f'return {{ topics = {{ t = {{ schema = "{level}" }} }} }}'
    with Server("--page-cache-acks", settings=settings) as s:
        schema_id = ask(s, "POST", "/subjects/t-value/versions", {"schema": SCHEMA})["id"]
        data = batch([(None, framed(schema_id, reading(i))) for i in range(BATCH)])
        data = gzipped(data) if codec == "gzip" else data
        rounds = []
        with s.connect() as c:
            for _ in range(5):
                before = cpu_ns(s)
                for _ in range(records // BATCH):
                    assert c.produce("t", 0, data)[0] == 0
                rounds.append(cpu_ns(s) - before)
    return min(rounds) / records


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", type=int, default=1_000_000)
    args = parser.parse_args()
    print("validation, ns of CPU per record")
    print(f"{'':14}" + "".join(f"{level:>10}" for level in LEVELS))
    for codec in ("uncompressed", "gzip"):
        costs = [cost(level, codec, args.records) for level in LEVELS]
        print(f"{codec:14}" + "".join(f"{c:10.0f}" for c in costs), flush=True)


if __name__ == "__main__":
    main()
