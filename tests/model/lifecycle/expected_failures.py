# SPDX-License-Identifier: Apache-2.0
"""Faults of leat whose fix is planned. A life that meets one ends there, and does not fail.

Each entry is a regular expression for the first line of the failure, and what is wrong. Delete it
with the fix.
"""

EXPECTED: list[tuple[str, str]] = []

# The same for the faults that year.py finds at the end of a year.
EXPECTED_GROWTH: list[tuple[str, str]] = []
