#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A format's version cannot change without its row, its feature level and its golden data.

Below feature level 3, a replicated job has no link `current.db`, and views that would be absent
stay in its file.
"""
import hashlib
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ROOT, main

GOLDEN = ROOT / "tests/golden"
TABLE = (ROOT / "runtime/base/formats.def").read_text()
LISTED = (GOLDEN / "formats.txt").read_text()
CODE = "".join(path.read_text() for folder in ("runtime", "projections", "operators", "scripts")
               for path in (ROOT / folder).rglob("*.[ch]"))
# For each released level, a digest of its versions. A later version needs a higher level.
RELEASED = {1: "c214bbfdf296", 2: "6c7b46f78431", 3: "81c585e80f9b"}


def faults(table, listed, code):
    rows = [line.split() for line in listed.splitlines() if not line.startswith("#")]
    for level, digest in RELEASED.items():
        found = hashlib.sha256(str(sorted(r[:2] for r in rows if int(r[2]) == level)).encode())
        if found.hexdigest()[:12] != digest:
            yield f"the released level {level} has changed, to {found.hexdigest()[:12]}"
    for name, version, level, path in rows:
        is_shared = sum(r[0] == name and r[3] == path for r in rows) > 1
        if is_shared or not ((GOLDEN / path).exists() or (path, level) == ("rolling", "1")):
            yield f"{name} {version} has no golden data of its own"
    for name, version, level in re.findall(r"(?m)^VERSIONED\((\w+), (\d+), (\d+)\)", table):
        if [name, version, level] not in [r[:3] for r in rows]:
            yield f"{name} {version} is not in formats.txt"
        if level == "0" and version != "1":
            yield f"{name} {version} is not a new file, and needs a level"
        if not re.search(rf"{'VERSION' if int(level) <= 1 else 'LEVEL'}_OF[(_]{name}\b", code):
            yield f"no writer consults the row of {name}"
    for name in re.findall(r"(?:#define +|enum \{ |\n    )((?:[A-Z_]+_)?FORMAT)(?: =)? +\d", code):
        yield f"{name} is a version without a row"


class Formats(unittest.TestCase):
    def test_the_table_is_complete(self):
        self.assertEqual(list(faults(TABLE, LISTED, CODE)), [])

    def test_control_each_omission_is_found(self):
        def with_spool(level, line):
            return TABLE.replace("SPOOL, 3, 1", f"SPOOL, 4, {level}"), LISTED + line, CODE

        for changed, fault in ((with_spool(4, ""), "not in formats.txt"),
                               (with_spool(0, "SPOOL 4 0 data"), "needs a level"),
                               (with_spool(1, "SPOOL 4 1 data"), "released level"),
                               (with_spool(2, "SPOOL 4 2 data"), "released level"),
                               (with_spool(3, "SPOOL 4 3 data"), "released level"),
                               (with_spool(4, "SPOOL 4 4 rolling"), "no golden data"),
                               (with_spool(4, "SPOOL 4 4 data"), "no writer"),
                               ((TABLE, LISTED, CODE + "#define NEW_FORMAT 1"), "without a row")):
            self.assertIn(fault, " ".join(faults(*changed)))


if __name__ == "__main__":
    main()
