# SPDX-License-Identifier: Apache-2.0
"""Faults of leat whose fix is planned. A life that meets one ends there, and does not fail.

Each entry is a regular expression for the first line of the failure, and what is wrong. Delete it
with the fix.
"""

EXPECTED: list[tuple[str, str]] = [
    (
        r"^shop on (single|shards|kafka|replicate), [^:]*WrongClock\(role='\w+', offset_s=\d+\)"
        r"[^:]*: progress: [^:]*orders\.events\[\('o\d+', 'fee'\)\] has 0 of 1",
        "a set-back does not move a misdated deadline that is before the newest misdated record",
    ),
]
