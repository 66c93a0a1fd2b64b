#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Builds the manual as a static site with search, by MkDocs.

    cmake/site/build.py DIRECTORY

The manual links to files outside docs/, such as the examples. So this script gives MkDocs a copy of
all that can be reached from README.md, in which each source file has become a page. The navigation
is that of docs/README.md. The address of a removed page redirects to its alias.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CODE = r"^ *```.*?^ *```$|``.+?``|`[^`]+`"
CODE_OR_LINK = re.compile(rf"{CODE}|\]\((?!\w+:)(?P<path>[^)#\s]+)", re.M | re.S)
IMAGES = (".png", ".svg")
LANGUAGES = {".c": "c", ".h": "c", ".js": "js", ".lua": "lua", ".py": "python", ".yaml": "yaml"}

Navigation = list["str | dict[str, str | Navigation]"]


def name_in_site(file: Path) -> Path:
    name = file.relative_to(ROOT)
    return name if file.suffix in (".md", *IMAGES) else name.with_name(f"{name.name}.md")


def target_of(page: Path, link: str) -> Path:
    target = Path(os.path.normpath(page.parent / link))
    if not target.exists() or not target.is_relative_to(ROOT):
        sys.exit(f"{page.relative_to(ROOT)}: the link to {link} is dead; correct or remove it")
    return target / "README.md" if (target / "README.md").exists() else target


def markdown_of(file: Path) -> str:
    title = f"# {file.relative_to(ROOT)}\n\n"
    if file.is_dir():
        return title + "".join(f"- `{name}`\n" for name in sorted(os.listdir(file)))
    text = file.read_text(encoding="utf-8")
    if file.suffix != ".md":
        return f"{title}````{LANGUAGES.get(file.suffix, 'text')}\n{text}\n````\n"

    # In a table, GitHub needs the backslash of `a \| b`, and Python-Markdown would print it.
    def unescape(row: re.Match[str]) -> str:
        return re.sub(r"`[^`]+`", lambda code: code[0].replace("\\|", "|"), row[0])

    return re.sub(r"(?m)^\|.*", unescape, text)


def copy(file: Path, sources: Path) -> list[Path]:
    """Copies one file, and returns those that it links to."""
    copied, targets = sources / name_in_site(file), []

    def relink(found: re.Match[str]) -> str:
        if not found["path"] or file.suffix != ".md":
            return found[0]
        targets.append(target_of(file, found["path"]))
        return f"]({os.path.relpath(sources / name_in_site(targets[-1]), copied.parent)}"

    copied.parent.mkdir(parents=True, exist_ok=True)
    if file.suffix in IMAGES:
        shutil.copy(file, copied)
    else:
        copied.write_text(CODE_OR_LINK.sub(relink, markdown_of(file)), encoding="utf-8")
    return targets


def pages_in(pattern: str, without: str = "-") -> Navigation:
    """Lists pages under their titles, which MkDocs would miss after a generated page's notice."""
    pages = sorted((page for page in ROOT.glob(pattern) if not page.match(without)),
                   key=lambda page: (page.name != "README.md", page))
    return [{re.findall(r"(?m)^# (.*)", page.read_text(encoding="utf-8"))[0].replace("`", ""):
             str(page.relative_to(ROOT))} for page in pages]


def sections() -> Iterator[dict[str, str | Navigation]]:
    for section in (ROOT / "docs/README.md").read_text(encoding="utf-8").split("\n## ")[1:]:
        title, _, rows = section.partition("\n")
        yield {title: [f"docs/{page}" for page in re.findall(r"\]\(([^)#]+\.md)\)", rows)
                       if not page.endswith("README.md")]}


def write_redirects(site: Path) -> None:
    aliases = (ROOT / "runtime/cli/manual/aliases.txt").read_text(encoding="utf-8")
    for removed, page, anchor in re.findall(r"(?m)^(\w+/\S+) +([^#\s]+)(\S*)", aliases):
        url = f"../{page}.html{anchor}"
        (site / f"docs/{removed}.html").write_text(
            f'<!doctype html><meta http-equiv="refresh" content="0; url={url}">'
            f'<title>Moved</title><article>This page has <a href="{url}">moved</a>.</article>\n')


def navigation() -> Navigation:
    return [{"Overview": "README.md"}, {"Contents": "docs/README.md"}, *sections(),
            {"Reference": pages_in("docs/reference/*.md", without="leat-*")},
            {"Commands": pages_in("docs/reference/leat-*.md")},
            {"Diagnostics": pages_in("docs/diagnostics/*.md")},
            {"Problems": pages_in("docs/problems/*.md")},
            {"Examples": pages_in("examples/README.md") + pages_in("examples/*/README.md")},
            "CHANGELOG.md", "ARCHITECTURE.md"]


def main(site: Path) -> int:
    with tempfile.TemporaryDirectory() as scratch:
        sources, config = Path(scratch, "sources"), Path(scratch, "mkdocs.yml")
        waiting = [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("examples/**/*.md")]
        while waiting:
            file = waiting.pop()
            if not (sources / name_in_site(file)).exists():
                waiting += copy(file, sources)
        added = {"docs_dir": str(sources), "site_dir": str(site), "nav": navigation()}
        lines = "".join(f"{key}: {json.dumps(value)}\n" for key, value in added.items())
        config.write_text(Path(__file__).with_name("mkdocs.yml").read_text() + lines)
        mkdocs = [sys.executable, "-m", "mkdocs", "build", "--strict", "-f", str(config)]
        status = subprocess.call(mkdocs)
    if status == 0:
        write_redirects(site)
    return status


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]).resolve()) if len(sys.argv) == 2 else __doc__)
