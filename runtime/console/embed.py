# SPDX-License-Identifier: Apache-2.0
"""Generates the asset table declared in assets.h: the console's files, gzipped at build time.

Three assets are generated. codemirror.js and codemirror.css are CodeMirror's files, concatenated
unchanged; they are empty in a build without CodeMirror. help.json has an entry for each heading
of the selected documentation pages, so that the browser need not parse Markdown:

    {"page": "words", "ids": ["words-where", "where"], "body": [["h2", "where"], ["p", "Keeps…"]]}

A node is a string, or a tag followed by its children; a link has its target id before the children.
A page's first entry also has the `title` for the menu, which is false for the pages that explain
problems and diagnostics.
"""

import argparse
import gzip
import json
import re
from pathlib import Path
from typing import Any

Node = str | list[Any]
INLINE = re.compile(r"(\[(?:`[^`]*`|[^]`])+\]\([^)]+\)|`[^`]+`|\*\*.+?\*\*)")
BLOCK = re.compile(r"^```.*?^```|^<!--.*?-->|\S.*?(?=\n\n|\n?\Z)", re.M | re.S)
# Indentation and indented comments, which the editor does without. It has no multi-line strings,
# and its licence notices are not indented.
INDENTED = re.compile(rb"^ +(//.*\n)?", re.M)


class Page:
    def __init__(self, path: Path, linkable: list[Path]) -> None:
        self.path, self.linkable = path, linkable

    def link(self, text: str, address: str) -> Node:
        """Converts a link. If the target page is not part of the help, only the text remains."""
        file, _, anchor = address.partition("#")
        target = (self.path.parent / file).resolve() if file else self.path
        if target not in self.linkable:
            return ["span", *self.inline(text)]
        return ["a", f"{target.stem}-{anchor}".rstrip("-"), *self.inline(text)]

    def inline(self, text: str) -> list[Node]:
        nodes: list[Node] = []
        for i, part in enumerate(INLINE.split(text.replace("\n", " "))):
            if i % 2 == 0:
                nodes.append(part)
            elif part[0] == "[":
                nodes.append(self.link(*part[1:-1].rsplit("](", 1)))
            else:
                nodes.append(["code" if part[0] == "`" else "b", part.strip(part[0])])
        return [node for node in nodes if node]

    def row(self, tag: str, text: str) -> Node:
        cells = re.split(r"(?<!\\)\|", text)[1:-1]
        return ["tr", *([tag, *self.inline(c.strip().replace("\\|", "|"))] for c in cells)]

    def block(self, text: str) -> Node:
        lines = text.split("\n")
        if text.startswith("```"):
            return ["pre", "\n".join(lines[1:-1])]
        if text.startswith("|"):
            rows = [self.row("th", lines[0]), *(self.row("td", line) for line in lines[2:])]
            return ["div", ["table", *rows]]
        if text.startswith("- "):
            return ["ul", *(["li", *self.inline(item)] for item in text[2:].split("\n- "))]
        return ["p", *self.inline(text.replace(")\n[", ") · ["))]

    def entries(self) -> list[dict[str, Any]]:
        """Splits the page at its headings. Error codes and classes in a table become entry ids.
        A link may put the page's name before an id."""
        name = self.path.stem
        entries: list[dict[str, Any]] = []
        for text in BLOCK.findall(self.path.read_text(encoding="utf-8")):
            if text.startswith("#"):
                title = text.lstrip("# ")
                anchor = re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
                entries.append({"page": name, "ids": [anchor],
                                "body": [["h2", *self.inline(title)]]})
                if len(entries) == 1:
                    listed = self.path.parent.name not in ("problems", "diagnostics")
                    entries[0].update(ids=[name], title=listed and title.replace("`", ""))
            elif entries and not text.startswith("<!--"):
                entries[-1]["body"].append(self.block(text))
                if text.startswith(("| code |", "| class |")):
                    entries[-1]["ids"] += re.findall(r"^\| `([\w-]+)` \|", text, re.M)
        return entries


def table(files: dict[str, bytes]) -> str:
    arrays, rows = ['#include "runtime/console/assets.h"\n'], []
    for i, (name, content) in enumerate(files.items()):
        packed = gzip.compress(content, mtime=0)
        lines = (",".join(map(str, packed[at:at + 24])) for at in range(0, len(packed), 24))
        arrays += [f"static const unsigned char file_{i}[] = {{", ",\n".join(lines), "};"]
        rows.append(f'    {{"{name}", file_{i}, sizeof file_{i}}},')
    return "\n".join([*arrays, "const struct console_asset console_assets[] = {", *rows,
                      "    {NULL, NULL, 0},", "};\n"])


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("out", type=Path)
    for option in ("--own", "--docs", "--editor"):
        parser.add_argument(option, type=Path, nargs="*", default=[])
    args = parser.parse_args()
    files = {str(path): path.read_bytes() for path in args.own}
    for suffix in (".js", ".css"):
        files["codemirror" + suffix] = b"\n".join(
            INDENTED.sub(b"", path.read_bytes()) for path in args.editor if path.suffix == suffix)
    docs = [path.resolve() for path in args.docs]
    entries = [entry for path in docs for entry in Page(path, docs).entries()]
    files["help.json"] = json.dumps(entries, separators=(",", ":")).encode()
    args.out.write_text(table(files))


if __name__ == "__main__":
    main()
