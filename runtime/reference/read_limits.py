#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Reads the numeric limits that the C sources declare for the reference.

    read_limits.py [FILE.c...]      prints the limits of these files, or of all

A comment in the file that defines a constant makes it a row of docs/reference/limits.md:

    // Limit RECORDS_MAX (HTTP, count): Records in one request. More give status 413.

The text continues to the end of the comment, or to the next limit. The value is computed from the
constant's definition, so the manual cannot differ from the code.
"""

import ast
import operator
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
SECTIONS = ("Jobs", "Queries", "Entities", "HTTP", "Broker", "Schemas", "Connectors", "Security",
            "Operation")
# For each unit, the multiples in which a value may be shown, from the largest.
UNITS = {
    "count": [(1, "")],
    "bytes": [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")],
    "GiB": [(1, "GiB")],
    "ms": [(86400000, "d"), (3600000, "h"), (60000, "min"), (1000, "s"), (1, "ms")],
    "s": [(86400, "d"), (3600, "h"), (60, "min"), (1, "s")],
}
DECLARATION = re.compile(r"^ *// Limit (\w+) \((.+), (\w+)\): (.*(?:\n *// (?!Limit \w+ \().*)*)",
                         re.M)
OPERATORS = {ast.Add: operator.add, ast.Sub: operator.sub, ast.Mult: operator.mul,
             ast.Div: operator.floordiv, ast.LShift: operator.lshift}


class Limit(NamedTuple):
    section: str
    value: str
    text: str


def value_of(name: str, source: str) -> int:
    """Computes a constant of `source`, or else of base/limits.h. Raises ValueError if it cannot."""
    code = source + (ROOT / "runtime/base/limits.h").read_text("utf-8")
    code = re.sub(r"//[^\n]*|#if LEAT_TESTING\n.*?#e(?:lse|ndif)", "", code, flags=re.S)
    found = re.search(rf"#define {name} +(.+)|\b{name} = ([^,;}}\n]+)", code)
    if not found:
        raise ValueError(f"{name} is not defined in this file")
    casts = r"\bU?INT64_C|\((?:size_t|u?int\d+_t)\)|(?<=\d)[uUlL]+\b"

    def compute(node: ast.expr) -> int:
        if isinstance(node, ast.Constant) and isinstance(node.value, int):
            return node.value
        if isinstance(node, ast.Name):
            return value_of(node.id, source)
        if isinstance(node, ast.BinOp) and type(node.op) in OPERATORS:
            return int(OPERATORS[type(node.op)](compute(node.left), compute(node.right)))
        raise ValueError(f"{name} is not plain integer arithmetic")

    return compute(ast.parse(re.sub(casts, "", found[1] or found[2]).strip(), mode="eval").body)


def shown(value: int, unit: str) -> str:
    factor, name = next((factor, name) for factor, name in UNITS[unit] if value % factor == 0)
    return f"{value // factor:,} {name}".strip()


def limits_of(file: Path) -> Iterator[Limit]:
    source = file.read_text("utf-8")
    for name, section, unit, text in DECLARATION.findall(source):
        if section not in SECTIONS or unit not in UNITS:
            sys.exit(f"{file}: the limit {name} needs one of the sections {', '.join(SECTIONS)}, "
                     f"and one of the units {', '.join(UNITS)}")
        try:
            value = shown(value_of(name, source), unit)
        except (ValueError, SyntaxError) as error:
            sys.exit(f"{file}: cannot compute the limit {name}: {error}")
        yield Limit(section, value, re.sub(r"\n *// ", " ", text))


def limits(files: list[Path] | None = None) -> list[Limit]:
    """Returns the limits in the order of their files, by default of the whole product."""
    files = files or sorted(file for top in ("runtime", "operators", "projections", "scripts")
                            for file in (ROOT / top).rglob("*.[ch]"))
    return [limit for file in files for limit in limits_of(file)]


if __name__ == "__main__":
    for row in limits([Path(name) for name in sys.argv[1:]]):
        print(*row, sep=" | ")
