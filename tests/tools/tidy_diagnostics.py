# SPDX-License-Identifier: Apache-2.0
"""The rule `warnings` of tidy: every warning comes from the catalogue, and every code of the
catalogue is reported somewhere, explained in the manual, and provoked by a test."""

import re
from collections.abc import Iterator

from tidy_options import PRODUCT, strings

Finding = tuple[str, int, str]

CATALOGUE = "runtime/base/diagnostics.def"
PROVOKED = "tests/diagnostics.txt"
PROBLEMS = "runtime/server/monitor/problem_codes.c"
ROW = re.compile(r'^DIAGNOSTIC\("([^"]*)", (\w+), \d, (\w+), \d\)', re.M)
USE = re.compile(r'\bCODE\(\s*"([^"]*)"\s*\)')
LABEL = re.compile(r"(?:^|[\s.:])((?:[Ww]arning|[Nn]ote): )")
ENTRY = re.compile(r"^## ([a-z0-9-]+)\n(.*?)(?=^## |\Z)", re.M | re.S)
ENTRY_WORDS_MAX = 200
# The files that may write a warning. An audit record is JSON for programs, so it gets no code.
WRITERS = ("runtime/base/trace.c", "runtime/base/trace.h", "runtime/base/diagnostic.c",
           "runtime/base/active_diagnostics.c", "runtime/server/audit_writer.c")


def line_of(text: str, position: int) -> int:
    return text.count("\n", 0, position) + 1


def uncatalogued(path: str, text: str) -> Iterator[Finding]:
    advice = "warns outside the catalogue; report it with a code (runtime/base/diagnostic.h)"
    for use in re.finditer(r"\bTRACE_WARN\b", text):
        yield path, line_of(text, use.start()), advice
    for position, string in strings(text) if "arning: " in text or "ote: " in text else ():
        if LABEL.search(string):
            yield path, line_of(text, position), advice


def entries(texts: dict[str, str]) -> Iterator[tuple[str, str, int, int]]:
    """Yields the code, the path, the line and the words of prose of each explanation."""
    for path, text in texts.items():
        if path.startswith("docs/problems/"):
            yield path.removeprefix("docs/problems/").removesuffix(".md"), path, 1, 0
        elif path.startswith("docs/diagnostics/") and not path.endswith("README.md"):
            for entry in ENTRY.finditer(text):
                prose = re.sub(r"^```.*?^```", "", entry[2], flags=re.M | re.S)
                yield entry[1], path, line_of(text, entry.start()), len(prose.split())


def row_faults(row: re.Match[str], used: set[str], explained: set[str],
               provoked: set[str]) -> Iterator[str]:
    code, severity, report = row.groups()
    if report != "PROBLEM" and not re.fullmatch(r"[a-z0-9]+(-[a-z0-9]+){1,3}", code):
        yield "is not two to four words; rename it"
    if severity == "RESULT" and report in ("CHECK", "EACH"):
        yield "is a possible wrong result that the status lacks; make it a CONDITION or an EVENT"
    if code not in used:
        yield "is never reported; delete its row, or keep the code if it was released"
    if code not in explained:
        yield "has no explanation; add a section to docs/diagnostics"
    if code not in provoked:
        yield f"is provoked by no test; write one, and add a row to {PROVOKED}"


def findings(texts: dict[str, str]) -> Iterator[Finding]:
    catalogue = texts.get(CATALOGUE, "")
    codes = [row[1] for row in ROW.finditer(catalogue)]
    used = set(re.findall(r'= "([a-z-]+)"', texts.get(PROBLEMS, "")))
    for code in sorted(used - set(codes)):
        yield PROBLEMS, 1, f"{code} is not in {CATALOGUE}; add it"
    for path, text in texts.items():
        if not PRODUCT.fullmatch(path):
            continue
        if path not in WRITERS:
            yield from uncatalogued(path, text)
        for use in USE.finditer(text) if not path.startswith("runtime/base/diagnostic.h") else ():
            used.add(use[1])
            if use[1] not in codes:
                yield path, line_of(text, use.start()), f"{use[1]} is not in {CATALOGUE}; add it"
    explained: set[str] = set()
    for code, path, line, words in entries(texts):
        if code not in codes or code in explained:
            yield path, line, f"explains {code}, which is no code or has an entry; delete this one"
        if words > ENTRY_WORDS_MAX:
            yield path, line, f"{code} has {words} words; shorten it to {ENTRY_WORDS_MAX}"
        explained.add(code)
    provoked = set(re.findall(r"^([a-z0-9-]+) +\S", texts.get(PROVOKED, ""), re.M))
    for i, row in enumerate(ROW.finditer(catalogue)):
        line = line_of(catalogue, row.start())
        if row[1] in codes[:i]:
            yield CATALOGUE, line, f"{row[1]} has two rows; delete one"
        for fault in row_faults(row, used, explained, provoked):
            yield CATALOGUE, line, f"{row[1]} {fault}"
