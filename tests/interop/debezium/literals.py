# SPDX-License-Identifier: Apache-2.0
"""Turns a value of a copy, or of Debezium's record, into input for the source column's type.

Nothing here computes what a value should be. PostgreSQL parses the result, and the comparison is
between the texts that it prints.
"""

import base64
import datetime
import json
import re
import struct
from collections.abc import Callable
from decimal import Decimal
from typing import Any

from tests.interop.debezium.column_types import Column

INTEGERS = {"int2", "int4", "int8", "oid", "positive"}
STRINGS = {"text", "varchar", "bpchar", "name", "char", "uuid", "xml", "inet", "cidr", "macaddr",
           "macaddr8", "tsvector", "mood", "int4range", "int8range", "numrange", "daterange",
           "tsrange", "tstzrange"}
NAMED = {"date": "Date", "time": "MicroTime", "timestamp": "MicroTimestamp", "json": "Json",
         "jsonb": "Json", "timestamptz": "ZonedTimestamp", "timetz": "ZonedTime",
         "interval": "MicroDuration", "money": "Decimal(2)", "numeric": "VariableScaleDecimal",
         "float4": "float", "float8": "double", "point": "Point", "box": "Geometry",
         "lseg": "Geometry", "path": "Geometry", "polygon": "Geometry", "circle": "Circle",
         "line": "Line"}
JSON_DEPTH_MAX = 57
UNLIMITED_BITS = 2**31 - 1
INFINITE_DAYS, INFINITE_TICKS = 2_146_000_000, 9_223_372_036_000_000_000
DAYS_IN_400_YEARS = 146_097


def connect_type(c: Column) -> str:
    """Returns Debezium's name for the type of a column, or of its elements."""
    modifier = re.search(r"(\d+)\)", c.sql)
    if c.base in ("bit", "varbit"):
        return f"Bits({modifier[1] if modifier else UNLIMITED_BITS})"
    if modifier and c.base in ("numeric", "time", "timestamp"):
        return f"Decimal({modifier[1]})" if c.base == "numeric" else c.base.title()
    if c.base == "positive" and c.is_array:
        return "bytes"
    if c.base in INTEGERS | STRINGS | {"bool", "int2vector", "oidvector"}:
        return "plain"
    return NAMED.get(c.base, "bytes")


def is_opaque(c: Column) -> bool:
    """Debezium sends a type that it does not know as the bytes of PostgreSQL's text."""
    return connect_type(c) == "bytes" and c.base != "bytea"


def stored_type(c: Column, by_debezium: bool) -> str:
    """Returns the type of the column in a job's table."""
    if c.stored:
        return c.stored
    if c.is_array or c.base in ("json", "jsonb"):
        return "json"
    if c.base == "bytea" or by_debezium and is_opaque(c):
        return "blob"
    if by_debezium and c.base in ("int2vector", "oidvector"):
        return "json"
    if c.base in ("float4", "float8") or by_debezium and c.sql == "bit(1)":
        return "any"
    return "integer" if c.base in INTEGERS else "bool" if c.base == "bool" else "text"


def array_literal(c: Column, items: list[Any], element: Callable[[Any], str], levels: int) -> str:
    def one(item: Any) -> str:
        if isinstance(item, list) and levels > 1:
            return array_literal(c, item, element, levels - 1)
        if item is None:
            return "NULL"
        return '"' + element(item).replace("\\", "\\\\").replace('"', '\\"') + '"'

    return "{" + (";" if c.base == "box" else ",").join(map(one, items)) + "}"


def as_bytes(value: bytes | str) -> bytes:
    return value if isinstance(value, bytes) else base64.b64decode(value)


def plain(value: Any) -> str:
    if isinstance(value, list):
        return " ".join(map(plain, value))
    return str(int(value) if isinstance(value, bool) else value)


class Number(str):
    """A JSON number with all of its digits."""


def json_text(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ",".join(f"{json.dumps(k)}:{json_text(v)}" for k, v in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(json_text, value)) + "]"
    if isinstance(value, str) and (isinstance(value, Number)
                                   or value.startswith("[" * (JSON_DEPTH_MAX + 1))):
        return value
    return json.dumps(value)


def day_text(days: int, clock: str = "") -> str:
    cycles, rest = divmod(days, DAYS_IN_400_YEARS)
    day = datetime.date(1970, 1, 1) + datetime.timedelta(rest)
    year = day.year + 400 * cycles
    return f"{year if year > 0 else 1 - year:04}-{day:%m-%d} {clock} {'AD' if year > 0 else 'BC'}"


def clock_text(micros: int) -> str:
    seconds, fraction = divmod(micros, 10**6)
    return f"{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}.{fraction:06}"


def moment_text(micros: int) -> str:
    days, rest = divmod(micros, 86_400 * 10**6)
    return day_text(days, clock_text(rest))


def scaled(unscaled: int, scale: int) -> str:
    return f"{Decimal(f'{Decimal(unscaled)}e{-scale}'):f}"


def of_copy(c: Column, value: Any, by_debezium: bool, dimensions: int) -> str | None:
    """Converts a value as SQLite returns it. A list of JSON lists looks like an array with two
    dimensions, so `dimensions` has to tell them apart."""
    def element(item: Any) -> str:
        if c.base in ("json", "jsonb"):
            return json_text(item)
        if c.base == "bytea":
            return "\\x" + as_bytes(item).hex()
        return as_bytes(item).decode() if by_debezium and is_opaque(c) else plain(item)

    stored = stored_type(c, by_debezium)
    if value is None:
        return None
    if stored == "time(6)":
        return moment_text(value)
    if stored.startswith("decimal"):
        return scaled(value, int(stored[-2]))
    if stored == "json":
        value = json.loads(str(value), parse_float=Number, parse_int=Number)
    if not c.is_array:
        return element(value)
    return value if isinstance(value, str) else array_literal(c, value, element, dimensions)


def geometry_text(value: dict[str, Any]) -> str:
    wkb, kind = as_bytes(value["wkb"]), value["extensions"]["type"]
    is_ring = kind in ("box", "polygon")
    points = [f"({x},{y})" for x, y in struct.iter_unpack("<dd", wkb[13 if is_ring else 9:])]
    points = [points[0], points[2]] if kind == "box" else points[:-1] if is_ring else points
    is_open = kind == "lseg" or value["extensions"].get("closed") == "false"
    return ("[%s]" if is_open else "(%s)") % ",".join(points)


def sent_element(c: Column, value: Any) -> str:
    kind, _, parameter = connect_type(c).rstrip(")").partition("(")
    sign = "-" * (isinstance(value, int) and value < 0)
    match kind:
        case "Date":
            return sign + "infinity" if abs(value) > INFINITE_DAYS else day_text(value)
        case "Timestamp" | "MicroTimestamp":
            return sign + "infinity" if abs(value) > INFINITE_TICKS else moment_text(
                value * (1000 if kind == "Timestamp" else 1))
        case "MicroDuration":
            days, rest = divmod(abs(value), 86_400 * 10**6)
            return f"{sign}{days} days {sign}{clock_text(rest)}"
        case "Time" | "MicroTime":
            return clock_text(value * (1000 if kind == "Time" else 1))
        case "ZonedTimestamp":
            before_christ = re.fullmatch(r"-(\d+)(-.*)", value)
            return (f"{int(before_christ[1]) + 1:04}{before_christ[2]} BC" if before_christ
                    else str(value.lstrip("+")))
        case "Decimal":
            return scaled(int.from_bytes(as_bytes(value), "big", signed=True), int(parameter))
        case "VariableScaleDecimal":
            return scaled(int.from_bytes(as_bytes(value["value"]), "big", signed=True),
                          value["scale"])
        case "Bits" if not isinstance(value, bool):
            bits = f"{int.from_bytes(as_bytes(value), 'little'):b}".lstrip("0")
            return bits.zfill(0 if int(parameter) == UNLIMITED_BITS else int(parameter))
        case "Json":
            return json.dumps(value) if value.startswith("[Ljava.") else str(value)
        case "Point":
            return f"({value['x']},{value['y']})"
        case "Circle":
            return f"<({value['center']['x']},{value['center']['y']}),{value['radius']}>"
        case "Line":
            return f"{{{value['a']},{value['b']},{value['c']}}}"
        case "Geometry":
            return geometry_text(value)
        case "bytes":
            return as_bytes(value).decode() if is_opaque(c) else "\\x" + as_bytes(value).hex()
    return plain(value)


def of_record(c: Column, value: Any) -> str | None:
    """Converts a field of Debezium's record, by the rules of Debezium's manual."""
    if value is None:
        return None
    if c.is_array:
        return array_literal(c, value, lambda item: sent_element(c, item), 1)
    return sent_element(c, value)
