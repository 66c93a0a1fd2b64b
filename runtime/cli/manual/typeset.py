# SPDX-License-Identifier: Apache-2.0
"""Preformats the documentation for `leat docs`, so that the binary needs no Markdown parser.

    typeset.py DOCS ALIASES TERMS OUT

OUT is gzipped and contains the pieces described in manual.h: each page as 80-column text, in the
order of the index; the list of pages and their names; the entries of the glossary and of TERMS; and
the reference again as the bodies of two man pages. A table becomes a list with one item per row,
because few tables fit in a terminal.
"""

import gzip
import re
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

MANUALS = {
    "leat.lua.5": ["settings"],
    "leat-jobs.7": ["../jobs/language", "declarations", "words", "aggregates", "expressions", "lua",
                    "tests", "errors", "tables"],
}
BLOCK = re.compile(r"^```.*?^```|^#[^\n]*|^ *\S.*?(?=\n\n|\n```|\n?\Z)", re.M | re.S)
INLINE = re.compile(r"(`[^`]+`)|\[((?:`[^`]*`|[^]`])+)\]\([^)]+\)|\*\*(.+?)\*\*")
ITEM = re.compile(r"^ *(-|\d+\.) ", re.M)
# The columns that index their rows.
LOOKED_UP = ("setting", "class", "code", "metric", "rule", "`reason`")


class Block(NamedTuple):
    kind: str  # title, heading, text, code, item or row
    text: str
    label: str = ""  # an item's bullet or number, or a row's first cell
    name: str = ""  # the term under which `leat docs` finds a table row


class Piece(NamedTuple):
    kind: str  # a value of enum piece_kind in manual.h, such as "h"
    page: str
    section: str
    key: str
    text: str


def plain(text: str) -> str:
    return INLINE.sub(lambda m: m[1] or plain(m[2] or m[3]), " ".join(text.split()))


def rows(table: str) -> Iterator[Block]:
    header, *rest = ([plain(c).replace("\\|", "|") for c in re.split(r"(?<!\\)\|", line)[1:-1]]
                     for line in table.split("\n"))
    for cells in filter(None, rest[1:]):
        lines = [cell if name in ("", "meaning") or len(header) == 2 else f"{name}: {cell}"
                 for name, cell in zip(header[1:], cells[1:]) if cell]
        yield Block("row", "\n".join(lines), cells[0],
                    cells[0].strip("`") if header[0] in LOOKED_UP else "")


def blocks(path: Path) -> Iterator[Block]:
    for text in BLOCK.findall(re.sub(r"(?s)<!--.*?-->", "", path.read_text(encoding="utf-8"))):
        if text.startswith("```"):
            yield Block("code", "\n".join(text.split("\n")[1:-1]))
        elif text.startswith("    "):
            yield Block("code", textwrap.dedent(text))
        elif text.startswith("#"):
            yield Block("heading" if text.startswith("##") else "title",
                        plain(text.lstrip("#")).replace("`", ""))
        elif text.startswith("|"):
            yield from rows(text)
        elif ITEM.match(text):
            parts = ITEM.split(text)
            for sign, item in zip(parts[1::2], parts[2::2]):
                yield Block("item", plain(item), sign)
        else:
            yield Block("text", plain(text))


def fill(text: str, indent: str) -> str:
    return "".join(textwrap.fill(line, 79, initial_indent=indent,
                                 subsequent_indent=" " * len(indent), break_on_hyphens=False,
                                 break_long_words=False) + "\n" for line in text.splitlines())


def as_text(b: Block) -> str:
    if b.kind in ("title", "heading"):
        return f"{b.text}\n{('=' if b.kind == 'title' else '-') * len(b.text)}\n"
    if b.kind == "code":
        return textwrap.indent(b.text, "    ") + "\n"
    if b.kind == "row":
        return fill(b.label.replace("`", ""), "  ") + fill(b.text, "      ")
    return fill(b.text, f"{b.label} ".lstrip())


def roff(text: str, bold: bool = True) -> str:
    signs = {"\\": r"\e", "-": r"\-", "'": r"\(aq", '"': r"\(dq", "~": r"\(ti", "^": r"\(ha"}
    text = "".join(signs.get(c, c) if c.isascii() else rf"\[u{ord(c):04X}]" for c in text)
    text = re.sub(r"(?m)^\.", r"\\&.", text)
    return re.sub(r"`([^`]+)`", r"\\fB\1\\fR", text) if bold else text


def as_roff(b: Block) -> str:
    if b.kind == "code":
        return f".IP\n.EX\n{roff(b.text, bold=False)}\n.EE"
    macro = {"title": ".SH ", "heading": ".SS ", "text": ".PP\n",
             "item": f".IP {roff(b.label)} 3\n", "row": f".TP\n{roff(b.label)}\n"}[b.kind]
    return macro + roff(b.text).replace("\n", "\n.br\n")


def chapters(docs: Path) -> dict[str, list[str]]:
    """Returns all pages: those of each section of the index, and then the others by directory."""
    found: dict[str, list[str]] = {}
    left = sorted(path.relative_to(docs).as_posix() for path in docs.rglob("*.md"))
    for section in (docs / "README.md").read_text(encoding="utf-8").split("\n## ")[1:]:
        title, _, text = section.partition("\n")
        for page in re.findall(r"\]\(([^)#]+\.md)\)", text):
            if page in left:
                left.remove(page)
                found.setdefault(title, []).append(page)
    for page in left:
        directory = page.rpartition("/")[0]
        found.setdefault(f"More in {directory}/" if directory else "Index", []).append(page)
    return found


def contents(docs: Path, targets: dict[str, Piece]) -> Piece:
    def line(page: str) -> str:
        text = f"  {page.removesuffix('.md'):30} {targets[page].text.splitlines()[0]}"
        return (text if len(text) < 80 else text[:76] + "...") + "\n"

    return Piece("c", "", "", "", "".join(f"\n{title}\n" + "".join(map(line, pages))
                                          for title, pages in chapters(docs).items()))


def page_pieces(docs: Path) -> Iterator[Piece]:
    for path in (docs / page for pages in chapters(docs).values() for page in pages):
        section = ""
        for b in blocks(path):
            section = b.text if b.kind == "heading" else section
            yield Piece("h" if b.kind in ("title", "heading") else "t",
                        str(path.relative_to(docs)), section, b.name, as_text(b))


def link_targets(pages: list[Piece]) -> dict[str, Piece]:
    """Maps each link, such as "jobs/time.md#watermarks", to the heading that it points to."""
    targets: dict[str, Piece] = {}
    for p in pages:
        if p.kind == "h":
            anchor = re.sub(r"[^\w\- ]", "", p.text.split("\n")[0].lower()).replace(" ", "-")
            targets.setdefault(p.page, p)
            targets.setdefault(f"{p.page}#{anchor}", p)
    return targets


def place(p: Piece) -> str:
    return f"`leat docs {p.page}`" + (f', section "{p.section}"' if p.section else "")


def target_of(link: str, targets: dict[str, Piece], user: str) -> Piece:
    """Returns the heading of a link that may lack ".md", or exits."""
    found = targets.get(link) or targets.get(re.sub(r"#|$", r".md\g<0>", link, count=1))
    return found or sys.exit(f"{user}: docs/ has no page or section {link}")


def lines_of(text: str) -> list[str]:
    return [line for line in text.splitlines() if line and line[0] != "#"]


def page_names(targets: dict[str, Piece], aliases: str) -> Iterator[Piece]:
    """Yields the names by which `leat docs` finds each page: aliases, paths and base names."""
    taken, removed = set(), []
    for name, *links in map(str.split, lines_of(aliases)):
        first, *others = (target_of(link, targets, f"alias {name}") for link in links)
        note = f'See the section "{first.section}" below.\n' if first.section else ""
        note += "".join(f"See also {place(other)}.\n" for other in others)
        taken.add(name)
        yield (piece := Piece("n", first.page, "", name, fill(note, "")))
        removed += [piece._replace(key=Path(name).name)] if "/" in name else []
    pages = [link for link in targets if "#" not in link]
    for page in pages:
        for name in sorted({page.removesuffix(".md"), Path(page).stem} - taken):
            yield Piece("n", page, "", name, "")
    taken |= {Path(page).stem for page in pages}
    yield from (piece for piece in removed if piece.key not in taken)


def term_keys(cell: str) -> Iterator[str]:
    """Yields the terms in a list, normalized like manual_normalize does."""
    for name in re.sub(r"\(.*?\)", "", cell).split(","):
        if key := " ".join(re.findall(r"[a-z0-9]+", name.lower())):
            yield key


def glossary(docs: Path, terms: str, targets: dict[str, Piece]) -> Iterator[Piece]:
    """Yields the entries of the glossary, and then the search terms, once for each name."""
    def entry(term: str, meaning: str, link: str) -> str:
        where = place(target_of(link, targets, f"term {term}"))
        return as_text(Block("row", f"{plain(meaning)}\nSee {where}.", term))

    row = re.compile(r"^\| \[(.*?)\]\((.*?)\) \| (.*) \|$", re.M)
    own = {term: entry(term, meaning, link) for term, link, meaning
           in row.findall((docs / "glossary.md").read_text(encoding="utf-8"))}
    entries = list(own.items())
    for names, link, *meaning in (line.split(" | ") for line in lines_of(terms)):
        if not meaning and link not in own:
            sys.exit(f"term {names}: the glossary has no entry {link}")
        entries.append((names, entry(names.split(",")[0], meaning[0], link) if meaning
                        else own[link]))
    yield from dict.fromkeys(Piece("g", "", "", key, text) for names, text in entries
                             for key in term_keys(names))


def pieces(docs: Path, aliases: str, terms: str) -> Iterator[Piece]:
    pages = list(page_pieces(docs))
    targets = link_targets(pages)
    yield from pages
    yield from page_names(targets, aliases)
    yield from glossary(docs, terms, targets)
    yield contents(docs, targets)
    for name, files in MANUALS.items():
        yield Piece("m", "", "", name, "".join(as_roff(b) + "\n" for file in files
                                               for b in blocks(docs / "reference" / f"{file}.md")))


if __name__ == "__main__":
    lists = (Path(name).read_text(encoding="utf-8") for name in sys.argv[2:4])
    everything = pieces(Path(sys.argv[1]), *lists)
    fields = "".join(field + "\0" for piece in everything for field in piece)
    Path(sys.argv[4]).write_bytes(gzip.compress(fields.encode(), mtime=0))
