# SPDX-License-Identifier: Apache-2.0
"""The Markdown that the generated pages use."""

from collections.abc import Iterable


def table(head: list[str], rows: Iterable[list[str]]) -> str:
    lines = [head, ["---"] * len(head), *rows]
    return "\n".join("| " + " | ".join(c.replace("|", r"\|") for c in row) + " |" for row in lines)


def code(text: str, language: str = "lua") -> str:
    return f"```{language}\n{text}\n```"
