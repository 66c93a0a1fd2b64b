# SPDX-License-Identifier: Apache-2.0
"""Finds what a correct job must not print: warnings, notes, and log lines other than changes of
state. A new line in the log of a correct job needs a pattern here."""

import re

LOG_LINE = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z (\w+) +(.*)")
REMARK = re.compile(r"\b(warning|note): | \[[a-z0-9]+(-[a-z0-9]+)+\]$")
CHANGES_OF_STATE = re.compile("|".join([
    r"server: \w+ listens on \S+: [\w ,]+",
    r"server: feature level \d+ is now in use",
    r"[\w-]+: PostgreSQL now keeps WAL for slot .*",
    r"[\w-]+: reloaded",
    r"[\w-]+: as decided, .*",
    r"[\w-]+: PostgreSQL is read again: .*",
]))


def noise(text: str) -> list[str]:
    """Returns the lines of a log or of a command's output that are noise."""

    def is_noise(line: str) -> bool:
        if logged := LOG_LINE.fullmatch(line):
            return logged[1] != "info" or not CHANGES_OF_STATE.fullmatch(logged[2])
        return REMARK.search(line) is not None

    return list(filter(is_noise, text.splitlines()))
