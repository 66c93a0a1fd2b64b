# SPDX-License-Identifier: Apache-2.0
"""Reads the descriptions that a header gives to the codes of one kind.

A description begins a comment line, and continues to the next one or to the end of the comment:

    // Reason `input-gap`: Records were removed before the job read them.
"""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def read(kind: str, header: str) -> dict[str, str]:
    """Returns each code's description, in the order of the header."""
    described = rf"^ *// {kind} `(.+?)`: (.*(?:\n *// (?!{kind} `).*)*)"
    return {name: re.sub(r"\n *// ", " ", text)
            for name, text in re.findall(described, (ROOT / header).read_text("utf-8"), re.M)}
