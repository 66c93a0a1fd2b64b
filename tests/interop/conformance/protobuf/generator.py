# SPDX-License-Identifier: Apache-2.0
"""Generates random .proto files, and random messages for them with the reference library."""

import math
import random
import struct
from dataclasses import dataclass, field
from typing import Any

from google.protobuf.descriptor import FieldDescriptor as F

INTEGERS = ["int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "fixed64",
            "sfixed32", "sfixed64"]
NUMBERS = [*INTEGERS, "bool", "float", "double"]
WRAPPERS = ["Double", "Float", "Int64", "UInt64", "Int32", "UInt32", "Bool", "String", "Bytes"]
WELL_KNOWN = [
    *(f"google.protobuf.{name}Value" for name in WRAPPERS),
    *(f"google.protobuf.{name}" for name in
      ("Timestamp", "Duration", "Struct", "Value", "ListValue", "Any", "FieldMask", "Empty")),
    "google.type.Date", "google.type.TimeOfDay", "confluent.type.Decimal",
]
DEFAULTS = {"bool": "true", "float": "0.1", "double": "-inf", "string": '"é\\n"',
            "bytes": '"\\377\\0"', "uint64": "18446744073709551615", "sint32": "-7",
            "sfixed32": "-1", "int32": "-2147483648", "fixed64": "5"}

# The imports that protoc does not have. leat has its own copies of all but the first.
FILES = {
    "shared.proto": "package shared; message Point { sint32 x = 1; string label = 2; }",
    "google/type/date.proto":
        "package google.type; message Date { int32 year = 1; int32 month = 2; int32 day = 3; }",
    "google/type/timeofday.proto": "package google.type; message TimeOfDay { int32 hours = 1; "
                                   "int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }",
    "confluent/type/decimal.proto": "package confluent.type; message Decimal { bytes value = 1; "
                                    "uint32 precision = 2; int32 scale = 3; }",
}
FILES = {name: f'syntax = "proto3"; {text}' for name, text in FILES.items()}
IMPORTS = [*FILES, *(f"google/protobuf/{name}.proto" for name in
                     ("wrappers", "timestamp", "duration", "struct", "any", "field_mask", "empty"))]
TEXTS = ["", "a", "plain text", "é€😀", 'quote " and \\', "\0\n", "1", "true", "x" * 200]
REALS = [0.0, -0.0, 1.0, 0.1, -2.5e-40, 3.4028234663852886e38, math.inf, -math.inf, math.nan]


@dataclass
class Schema:
    """A file in two versions. The older one lacks some fields and enum values, has other names
    for some fields, and packs other fields."""

    rng: random.Random
    package: str
    proto3: bool
    lines: list[tuple[str, str]] = field(default_factory=list)

    def add(self, newer: str, older: str | None = None) -> None:
        self.lines.append((newer, newer if older is None else older))

    def text(self, older: bool) -> str:
        return "\n".join(pair[older] for pair in self.lines)

    def any_type(self) -> str:
        kinds = [NUMBERS, NUMBERS, ["string", "bytes", "Color"], WELL_KNOWN,
                 ["M0", "M1", "M0.M2", "shared.Point"]]
        return self.rng.choice(self.rng.choice(kinds))

    def add_field(self, number: int, in_oneof: bool) -> None:
        rng, kind, name = self.rng, self.any_type(), f"field_{number}"
        label = rng.choice(["", "", "optional", "repeated", "map", "required", "group"])
        options = old_options = ""
        if in_oneof or (self.proto3 and label in ("required", "group")):
            label = ""
        elif label == "map":
            label, kind = "", f"map<{rng.choice([*INTEGERS, 'bool', *['string'] * 5])}, {kind}>"
        elif label == "group":
            label = rng.choice(["optional", "repeated"])
            self.add(f"{label} group Group{number} = {number} {{ optional {kind} inner = 1; }}")
            return
        elif not self.proto3 and (not label or (label == "required" and kind not in NUMBERS)):
            label = "optional"
        if label == "repeated" and kind in [*NUMBERS, "Color"]:
            options, old_options = (f"[packed = {rng.choice(['true', 'false'])}]" for _ in "12")
        elif label == "optional" and not self.proto3 and kind in DEFAULTS:
            options = old_options = f"[default = {DEFAULTS[kind]}]"
        older = f"{label} {kind} {rng.choice([name, name + '_old'])} = {number} {old_options};"
        dropped = not in_oneof and rng.random() < 0.3
        self.add(f"{label} {kind} {name} = {number} {options};", "" if dropped else older)

    def add_message(self, name: str) -> None:
        rng = self.rng
        numbers = rng.sample([*range(1, 25), 127, 128, 2047, 2048, 2**29 - 1], rng.randint(4, 18))
        self.add(f"message {name} {{")
        for group in range(rng.randint(0, 2)):
            self.add(f"oneof choice_{group} {{")
            for _ in range(min(len(numbers) - 2 + group, rng.randint(1, 3))):
                self.add_field(numbers.pop(), True)
            self.add("}")
        for number in numbers:
            self.add_field(number, False)
        if name == "M0":
            self.add_message("M2")
        if not self.proto3:
            self.add("extensions 500 to 599;")
        self.add("}")


def schema(rng: random.Random, package: str) -> Schema:
    s = Schema(rng, package, rng.random() < 0.6)
    s.add(f'syntax = "proto{2 + s.proto3}"; package {package};')
    s.add(" ".join(f'import "{name}";' for name in IMPORTS))
    s.add("enum Color { NONE = 0; RED = 1; BELOW = -3; FAR = 2147483647; }",
          "enum Color { NONE = 0; RED = 1; }")
    s.add_message("M0")
    s.add_message("M1")
    if not s.proto3:
        s.add("extend M0 { optional string note = 500; }")
    return s


def integer(rng: random.Random, bits: int, signed: bool) -> int:
    low = -(2 ** (bits - 1)) if signed else 0
    near = rng.getrandbits(rng.randint(1, bits - 1)) * (rng.choice([1, -1]) if signed else 1)
    return rng.choice([0, low, low + 2**bits - 1, rng.randrange(low, low + 2**bits), near, near])


def scalar(rng: random.Random, f: Any) -> Any:
    if f.cpp_type in (F.CPPTYPE_FLOAT, F.CPPTYPE_DOUBLE):
        code = "f" if f.cpp_type == F.CPPTYPE_FLOAT else "d"
        (x,) = struct.unpack(code, rng.randbytes(struct.calcsize(code)))
        return rng.choice(REALS) if math.isnan(x) or rng.random() < 0.5 else x
    if f.type == F.TYPE_ENUM:
        is_open = not f.enum_type.is_closed
        return rng.choice([*f.enum_type.values_by_number, *([7, -9] if is_open else [])])
    if f.type == F.TYPE_STRING:
        return rng.choice(TEXTS)
    if f.type == F.TYPE_BYTES:
        return rng.randbytes(rng.choice([0, 1, 5, 130]))
    if f.type == F.TYPE_BOOL:
        return rng.random() < 0.5
    return integer(rng, 32 if f.cpp_type in (F.CPPTYPE_INT32, F.CPPTYPE_UINT32) else 64,
                   f.cpp_type in (F.CPPTYPE_INT32, F.CPPTYPE_INT64))


def fill_json_value(rng: random.Random, m: Any, depth: int) -> None:
    kind = rng.choice(["null_value", "number_value", "string_value", "bool_value",
                       *(["struct_value", "list_value"] if depth < 5 else [])])
    if kind in ("struct_value", "list_value"):
        fill(rng, getattr(m, kind), depth + 1)
    else:
        setattr(m, kind, {"null_value": 0, "string_value": rng.choice(TEXTS), "bool_value": False,
                          "number_value": rng.choice([0.0, -0.0, 3.0, 0.1, -1e300])}[kind])


def fill_well_known(rng: random.Random, m: Any, depth: int) -> bool:
    """Fills a message whose fields are restricted. Returns false for other messages."""
    name = m.DESCRIPTOR.name
    nanos = rng.choice([0, 999_999_999, 1000 * rng.randrange(10**6), rng.randrange(10**9)])
    if name == "Timestamp":
        first, last = -62135596800, 253402300799
        m.seconds, m.nanos = rng.choice([0, -1, first, last, rng.randint(first, last)]), nanos
    elif name == "Duration":
        sign = rng.choice([1, -1])
        m.seconds, m.nanos = sign * rng.choice([0, 90, rng.randrange(315576000000)]), sign * nanos
    elif name == "Date":
        m.year, m.month = rng.choice([0, 1, 1969, 2024, 2100, 9999]), rng.randint(0, 12)
        m.day = rng.choice([0, 1, 29, 31])
    elif name == "TimeOfDay":
        m.hours, m.minutes, m.seconds = rng.randint(0, 24), rng.randrange(60), rng.randint(0, 60)
        m.nanos = nanos
    elif name == "Decimal":
        m.value = rng.randbytes(rng.choice([0, 1, 2, 8, 15, 16, 17]))
        m.precision = rng.choice([0, len(str(abs(int.from_bytes(m.value, "big", signed=True))))])
        m.scale = rng.choice([0, 2, 2, 38, 39, -2])
    elif name == "Any":
        m.type_url, m.value = "type.googleapis.com/shared.Point", rng.choice([b"", b"\x08\x03"])
    elif name == "FieldMask":
        m.paths.extend(rng.sample(["a", "user.display_name", "b_c"], rng.randint(0, 3)))
    elif name == "Value":
        fill_json_value(rng, m, depth)
    else:
        return False
    return True


def is_map(f: Any) -> bool:
    return f.message_type is not None and f.message_type.GetOptions().map_entry


def fill(rng: random.Random, m: Any, depth: int = 0) -> None:
    m.SetInParent()
    if fill_well_known(rng, m, depth):
        return
    for f in m.DESCRIPTOR.fields:
        recursive = f.message_type is not None and f.file.package.startswith("generated")
        if not f.is_required and rng.random() < (0.25 + depth * 0.25 * recursive):
            continue
        for _ in range(rng.randint(1, 3) if f.is_repeated else 1):
            target = getattr(m, f.name)
            if is_map(f):
                key, value = scalar(rng, f.message_type.fields[0]), f.message_type.fields[1]
                if value.message_type is None:
                    target[key] = scalar(rng, value)
                else:
                    target[key].Clear()
                    fill(rng, target[key], depth + 1)
            elif f.message_type is not None:
                fill(rng, target.add() if f.is_repeated else target, depth + 1)
            elif f.is_repeated:
                target.append(scalar(rng, f))
            else:
                setattr(m, f.name, scalar(rng, f))
