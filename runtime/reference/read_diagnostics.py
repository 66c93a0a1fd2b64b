# SPDX-License-Identifier: Apache-2.0
"""Reads the catalogue of diagnostics, and the manual's entry for each code."""

import re
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]


class Row(NamedTuple):
    code: str
    severity: str
    law: str
    report: str
    strict: str


class Explanation(NamedTuple):
    code: str
    page: str  # a file name in docs/diagnostics
    text: str


def catalogue() -> list[Row]:
    text = (ROOT / "runtime/base/diagnostics.def").read_text(encoding="utf-8")
    rows = re.findall(r'^DIAGNOSTIC\("(.+)", (\w+), (\d+), (\w+), (\d+)\)', text, re.M)
    return [Row(*row) for row in rows]


def entries() -> list[Explanation]:
    section = re.compile(r"^## (.+?)\n(.*?)(?=^## |\Z)", re.M | re.S)
    return [Explanation(code, page.name, text)
            for page in sorted(ROOT.glob("docs/diagnostics/[a-z]*.md"))
            for code, text in section.findall(page.read_text(encoding="utf-8"))]
