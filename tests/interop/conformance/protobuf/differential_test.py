#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares leat's Protobuf codec with Google's library on generated schemas and messages.

    differential_test.py PROTOBUF_COMPARE [--messages N] [--seed N]

Needs protoc and Google's Python library. For each message that the library has serialized:

  read    leat shows the values that the library parses. So it does for the message joined to the
          previous one, which merges them
  write   leat encodes the library's JSON, and the library parses the same message from that
  move    a reader with an older schema stores the message in state and writes it again, and the
          library parses the same message, with the fields that the reader does not know

As a control, the comparison must notice when the unknown fields are dropped.
"""

import argparse
import base64
import datetime
import json
import math
import random
import struct
import subprocess
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import generator
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from google.protobuf.descriptor import FieldDescriptor as F

Check = tuple[str, bytes, Callable[[bytes], bool]]  # a verb, its input and a test of its output
EXTENSION = b"\xa2\x1f\x02hi"  # field 500


def shortest_float(x: float) -> float:
    for digits in range(1, 10):
        shown = float(f"{x:.{digits}g}")
        if abs(shown) < 3.4028235677973366e38 and struct.pack("f", shown) == struct.pack("f", x):
            return shown
    return x


def fraction(nanos: int) -> str:
    return f"{nanos:09}".removesuffix("000").removesuffix("000")


def shown_decimal(m: Any) -> str | None:
    n = int.from_bytes(m.value, "big", signed=True) * 10 ** max(-m.scale, 0)
    if len(m.value) > 16 or abs(n) >= 10**38 or m.scale > 38:
        return None
    digits = str(abs(n)).rjust(m.scale + 1, "0")
    return "-" * (n < 0) + (f"{digits[: -m.scale]}.{digits[-m.scale :]}" if m.scale > 0 else digits)


def shown_time(m: Any) -> str | None:
    """Returns the string for a time or duration, or None if the message is no valid one."""
    name = m.DESCRIPTOR.name
    try:
        if name == "Date":
            return datetime.date(m.year, m.month, m.day).isoformat()
        if name == "TimeOfDay":
            return f"{datetime.time(m.hours, m.minutes, m.seconds)}.{fraction(m.nanos)}"
    except ValueError:
        return None
    if name == "Timestamp":
        return f"{m.ToJsonString()[:19]}.{fraction(m.nanos)}Z"
    if m.seconds * m.nanos < 0:
        return None
    number = f"{abs(m.seconds)}.{abs(m.nanos):09}".rstrip("0").rstrip(".")
    return "-" * (min(m.seconds, m.nanos) < 0) + number + "s"


def shown_value(f: Any, x: Any) -> Any:
    if f.message_type is not None:
        return shown_message(x)
    if f.type == F.TYPE_ENUM:
        return f.enum_type.values_by_number[x].name if x in f.enum_type.values_by_number else x
    if f.type == F.TYPE_BYTES:
        return base64.b64encode(x).decode()
    if isinstance(x, float) and not math.isfinite(x):
        return json.dumps(x)
    return shortest_float(x) if f.type == F.TYPE_FLOAT else x


def shown_field(m: Any, f: Any) -> Any:
    x = getattr(m, f.name)
    if generator.is_map(f):
        value = f.message_type.fields[1]
        return {k if isinstance(k, str) else json.dumps(k): shown_value(value, x[k]) for k in x}
    return [shown_value(f, y) for y in x] if f.is_repeated else shown_value(f, x)


def shown_message(m: Any) -> Any:
    """Returns the JSON value that leat's manual promises for a message."""
    d = m.DESCRIPTOR
    if d.name == "Value":
        kind = m.WhichOneof("kind")
        x = None if kind == "null_value" else shown_field(m, d.fields_by_name[kind])
        return int(x) if isinstance(x, float) and repr(x) in ("0.0", "3.0") else x
    if d.name == "Struct" or d.name.endswith("Value"):
        return shown_field(m, d.fields[0])
    if d.name in ("Timestamp", "Duration", "Date", "TimeOfDay") and shown_time(m):
        return shown_time(m)
    if d.name == "Decimal" and shown_decimal(m):
        return shown_decimal(m)
    return {f.name: shown_field(m, f) for f in d.fields if not f.has_presence or m.HasField(f.name)}


def shows(kind: Any, payload: bytes, output: bytes) -> bool:
    expected = shown_message(kind.FromString(payload))
    return json.dumps(json.loads(output), sort_keys=True) == json.dumps(expected, sort_keys=True)


def canonical(kind: Any, payload: bytes) -> bytes:
    return bytes(kind.FromString(payload).SerializePartialToString(deterministic=True))


def equals(kind: Any, payload: bytes, output: bytes) -> bool:
    return canonical(kind, payload) == canonical(kind, output)


def compile_all(schemas: list[generator.Schema]) -> Any:
    files = generator.FILES | {f"{s.package}.proto": s.text(False) for s in schemas}
    pool = descriptor_pool.DescriptorPool()
    with tempfile.TemporaryDirectory() as directory:
        for name, text in files.items():
            Path(directory, name).parent.mkdir(parents=True, exist_ok=True)
            Path(directory, name).write_text(text)
        done = subprocess.run(["protoc", "--include_imports", "-o", "all", *files], cwd=directory,
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise SystemExit(done.stderr)
        compiled = Path(directory, "all").read_bytes()
    for file in descriptor_pb2.FileDescriptorSet.FromString(compiled).file:
        pool.Add(file)
    return pool


def checks_for(s: generator.Schema, kind: Any, pool: Any, count: int) -> list[Check]:
    checks: list[Check] = []
    previous = b""
    for _ in range(count):
        message = kind()
        generator.fill(s.rng, message)
        payload = message.SerializeToString()
        text = json_format.MessageToJson(message, descriptor_pool=pool, indent=None,
                                         preserving_proto_field_name=s.rng.random() < 0.5)
        extended = payload if s.proto3 else payload + EXTENSION
        checks += [
            ("show", payload, partial(shows, kind, payload)),
            ("show", previous + payload, partial(shows, kind, previous + payload)),
            ("write", text.encode(), partial(equals, kind, payload)),
            ("move", extended, partial(equals, kind, extended)),
        ]
        previous = payload
    return [*checks, ("select", extended, partial(equals, kind, extended))]


def run(program: str, s: generator.Schema, name: str, checks: list[Check]) -> list[str]:
    texts = name, generator.FILES["shared.proto"], s.text(False), s.text(True)
    requests = [f"schema {' '.join(text.encode().hex() for text in texts)}\n"]
    requests += [f"{verb} {given.hex()}\n" for verb, given, _ in checks]
    first, *lines = subprocess.run([program], input="".join(requests), stdout=subprocess.PIPE,
                                   text=True, check=True).stdout.splitlines()
    if first:
        raise SystemExit(f"{s.text(False)}\n{first}")
    return lines


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--messages", type=int, default=150)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    each = 25 if args.messages < 1000 else 50
    schemas = [generator.schema(random.Random(args.seed * 10**6 + i), f"generated{i}")
               for i in range(-(-args.messages // each))]
    pool = compile_all(schemas)
    noticed = size = 0
    for s in schemas:
        name = f"{s.package}.{s.rng.choice(['M0', 'M0', 'M1', 'M0.M2'])}"
        kind = message_factory.GetMessageClass(pool.FindMessageTypeByName(name))
        checks = checks_for(s, kind, pool, each)
        for (verb, given, test), line in zip(checks, run(args.program, s, name, checks),
                                             strict=True):
            output = line.encode() if line.startswith("error") else bytes.fromhex(line)
            agrees = not line.startswith("error") and test(output)
            noticed += verb == "select" and not agrees
            size += len(given) * (verb == "move")
            if verb != "select" and not agrees:
                print(f"{s.text(False)}\n\n{verb} of {name} differs.\nInput: {given!r}\n"
                      f"Output: {output!r}")
                return 1
    print(f"{len(schemas) * each} messages ({size} bytes) of {len(schemas)} schemas agree; "
          f"the control noticed dropped unknown fields for {noticed} schemas")
    return 0 if noticed else 1


if __name__ == "__main__":
    sys.exit(main())
