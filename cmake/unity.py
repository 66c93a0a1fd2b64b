#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Unity builds: groups the C files of each target into a few translation units.

    unity.py SOURCE_DIRECTORY UNITS_DIRECTORY

Most of the time of compiling a file goes into its headers, which a unit reads only once.
cmake/leat.cmake lists each target's files in UNITS_DIRECTORY/targets.txt. This program writes the
units there as TARGET.NUMBER.c, and prints their names. An unchanged unit is not touched.

Files share a unit only if they cannot affect each other:

- No name that one of them or of its headers defines privately (a static, a tag, an enumerator, a
  typedef or a macro) is declared in the other.
- The macros of a file end with it. A file that configures a header or the compiler stays alone.

The names are found by the layout that clang-format gives. A name that is missed causes a compiler
error, and so does a static name that a system header of the unit declares: rename it.
"""

import os
import pickle
import re
import sys
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

UNIT_FILES_MAX = 20  # about two seconds with sanitizers, which is the cost of an edit

COMMENT_OR_STRING = re.compile(
    r"//[^\n]*|/\*.*?\*/|\"(?:\\.|[^\"\\\n])*\"|'(?:\\.|[^'\\\n])*'", re.S)
DIRECTIVE = re.compile(r"^[ \t]*#(?:\\\n|[^\n])*", re.M)
FUNCTION_BODY = re.compile(r"^\{\n.*?^\}", re.M | re.S)
ATTRIBUTE = re.compile(r"__attribute__\s*\(\(.*?\)\)|\bLEAT_[A-Z_]+(?:\([^)]*\))?")
FUNCTION_POINTER = re.compile(r"^(\w[^(;\n]*)\(\*(?:const )?(\w+)(?:\[\w*\])?\)", re.M)
CONFIGURES = re.compile(r"^#define \w+.*^#include \S+\.h|^#pragma GCC diagnostic", re.M | re.S)


@dataclass
class Scan:
    """What one file declares at file scope. A tag has the prefix "struct"."""

    includes: list[str]
    macros: list[str]
    stays_alone: bool
    private: set[str] = field(default_factory=set)
    declared: set[str] = field(default_factory=set)  # the private and the external names


def collapse(text: str, pattern: str, mark: str) -> str:
    """Replaces each match with the mark, from the innermost outwards."""
    count = 1
    while count:
        text, count = re.subn(pattern, mark, text)
    return text


def add_declarators(found: Scan, outline: str) -> None:
    """Adds the functions, variables and typedefs of a file without function bodies."""
    outline = collapse(outline, r"\{[^{}]*\}", " ")
    outline = FUNCTION_POINTER.sub(r"\1\2", outline)
    outline = collapse(collapse(outline, r"\([^()]*\)", "@"), r"\[[^\[\]]*\]", "")
    for statement in outline.split(";"):
        is_private = re.search(r"\b(static|typedef)\b", statement)
        for declarator in statement.split(","):
            name = re.search(r"(struct |union |enum )?(\w+)@?\s*$", declarator.partition("=")[0])
            if name and not name[1]:
                (found.private if is_private else found.declared).add(name[2])


def scan(text: str) -> Scan:
    code = COMMENT_OR_STRING.sub(" ", text)
    macros = sorted(set(re.findall(r"^[ \t]*#[ \t]*define (\w+)", code, re.M)))
    found = Scan(re.findall(r'^#include "(.+?)"', text, re.M), macros,
                 bool(CONFIGURES.search(text)))
    outline = ATTRIBUTE.sub("", FUNCTION_BODY.sub(";", DIRECTIVE.sub("", code)))
    found.private.update(f"struct {tag}"
                         for tag in re.findall(r"\b(?:struct|union|enum) (\w+) \{", outline))
    # Those within functions count too, since -Wshadow=local compares them with all others.
    for enumerators in re.findall(r"\benum (?:\w+ )?\{([^{}]*)\}", DIRECTIVE.sub("", code)):
        found.private.update(re.findall(r"(?:^|,)\s*(\w+)", enumerators))
    add_declarators(found, outline)
    found.declared |= found.private | set(macros)
    return found


class Sources:
    """Scans the project's files, and keeps the results between runs."""

    def __init__(self, root: Path, store: Path) -> None:
        self.root, self.store = root, store
        self.scans: dict[str, tuple[int, Scan]] = {}  # with the file's modification time
        if store.exists() and store.stat().st_mtime > os.path.getmtime(__file__):
            self.scans = pickle.loads(store.read_bytes())
        self.of = cache(self.read)

    def read(self, path: str) -> Scan:
        file = self.root / path
        if not file.exists():  # a generated header
            return scan("")
        modified = file.stat().st_mtime_ns
        if path not in self.scans or self.scans[path][0] != modified:
            self.scans[path] = modified, scan(file.read_text())
        return self.scans[path][1]

    def with_headers(self, path: str, known: set[str]) -> set[str]:
        """Returns the file and all that it includes, except the known files."""
        found, pending = set(), [path]
        while pending:
            if (next_path := pending.pop()) not in found and next_path not in known:
                found.add(next_path)
                pending += self.of(next_path).includes
        return found

    def save(self) -> None:
        self.store.with_suffix(".new").write_bytes(pickle.dumps(self.scans))
        self.store.with_suffix(".new").replace(self.store)


class Unit:
    """A translation unit: its C files in order, and the names that a further file would meet."""

    def __init__(self, sources: Sources) -> None:
        self.sources = sources
        self.members: list[str] = []
        self.files: set[str] = set()  # the members and their headers
        self.private: set[str] = set()
        self.declared: set[str] = set()

    def accepts(self, path: str) -> bool:
        if (len(self.members) == UNIT_FILES_MAX or self.sources.of(path).stays_alone
                or self.sources.of(self.members[0]).stays_alone):
            return False
        return all(self.private.isdisjoint(new.declared) and self.declared.isdisjoint(new.private)
                   and self.declared.isdisjoint(new.macros)
                   for new in map(self.sources.of, self.sources.with_headers(path, self.files)))

    def add(self, path: str) -> None:
        self.members.append(path)
        for file in self.sources.with_headers(path, self.files):
            new = self.sources.of(file)
            self.files.add(file)
            self.private |= new.private
            self.declared |= new.declared
            if file == path:
                self.declared -= set(new.macros)
            else:
                self.private |= set(new.macros)

    def text(self) -> str:
        rows = ["// Generated by cmake/unity.py."]
        for path in self.members:
            rows += [f'#include "{path}"', *(f"#undef {m}" for m in self.sources.of(path).macros)]
        return "\n".join(rows) + "\n"


def group(paths: list[str], sources: Sources) -> list[Unit]:
    """Puts each file into the first unit that accepts it."""
    units: list[Unit] = []
    for path in sorted(paths):
        unit = next((unit for unit in units if unit.accepts(path)), None)
        if unit is None:
            units.append(unit := Unit(sources))
        unit.add(path)
    return units


def main() -> None:
    root, out = map(Path, sys.argv[1:])
    sources = Sources(root, out / "scans.pickle")
    for row in (out / "targets.txt").read_text().splitlines():
        target, *paths = row.split()
        for number, unit in enumerate(group(paths, sources), 1):
            file = out / f"{target}.{number}.c"
            if not file.exists() or file.read_text() != unit.text():
                file.write_text(unit.text())
            print(file.name)
    sources.save()


if __name__ == "__main__":
    main()
