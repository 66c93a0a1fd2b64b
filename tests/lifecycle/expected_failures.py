# SPDX-License-Identifier: Apache-2.0
"""Faults of leat whose fix is planned. A life that meets one ends there, and does not fail.

Each entry is a regular expression for the first line of the failure, and what is wrong. Delete it
with the fix.
"""

EXPECTED: list[tuple[str, str]] = []

# The same for the faults that year.py finds at the end of a year.
EXPECTED_GROWTH: list[tuple[str, str]] = [
    (r"_leat_writes exceeds", "a skip of the last parked record leaves the tracked writes"),
    (r"listings: _leat_journal position", "a compacted input keeps every position"),
    (
        r"reviews: _leat_journal (edit|retry|position)",
        "a compacted input keeps the actions on the records of the other inputs",
    ),
]
