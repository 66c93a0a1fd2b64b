#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the manual by running its examples against an installed leat.

    docs.py [--prefix DIR] [-k PAGE]
    docs.py --print PAGE.md      prints the page as a script
    docs.py --count              prints the words of each part of the manual
    docs.py --check-budgets      checks only the word budgets, at once and without a build
    docs.py --write-budgets [PAGE.md...]  sets the budgets of these pages, or of all, to their sizes

Each hand-written page has a budget of words in docs.budgets. A commit may raise one if its message
gives the reason. README.md and each release in CHANGELOG.md have fixed limits instead. So has the
core path, which is the first section of docs/README.md.

Without --prefix, the build in LEAT_BUILD (by default build/release) is installed into a temporary
directory with a space in its name. Each page is run from top to bottom in one shell, in its own
network namespace and in a directory that contains only a copy of the examples:

    ```sh                    commands, which must succeed; a server stays in the background until
                             the next one, or until the line `kill %1; wait`
    ```text                  directly after commands: their expected output; … matches anything
    ```lua                   is saved if it begins with `-- NAME.lua`; a job must pass `leat check`
    <!-- given: COMMAND -->  a hidden step, which is one of two: `await COMMAND` repeats a command
                             until it succeeds, and `start_postgres` starts a database at $SHOP
    ```console               is not run: it needs root, user input or another machine
"""
import argparse
import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from collections import Counter
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support import netns
from tests.support.server import ROOT, main

PAGES = sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("examples/**/*.md")])
BUDGETS = Path(__file__).resolve().with_suffix(".budgets")
README_WORDS_MAX = 700
RELEASE_WORDS_MAX = 800
CORE_WORDS_MAX = 16000
CODE_OR_LINK = re.compile(r"```.*?```|`[^`\n]*`|\[[^]]*\]\([^)]*\)", re.S)
ADVANCED = re.compile(r"\b(?:shard|replicat|edition|cluster)\w*", re.I)
OLDER = re.compile(r"\b(?:0\.[123]\.0(?!\.\d)|(?:leat|release) 0\.[123]"
                   r"|editions?\s+(?:= )?[234])\b", re.I)
# Some codes are reported only for an older edition, and benchmarks name the release they measure.
MAY_NAME_OLDER = ("docs/older-releases.md", "docs/diagnostics/", "docs/develop/")
GENERATED = "<!-- Written by `make docs`"
PART = re.compile(r"^<!-- given: (?P<given>.*?) -->$|^```(?P<kind>\w*)\n(?P<text>.*?)^```\n"
                  r"(?:\n```text\n(?P<shown>.*?)^```$)?", re.M | re.S)
SERVER = re.compile(r"^(?=leat (?:run|serve)\b(?!.* --(?:until|exec|help)))(.*?)(?: &)?(?: +#.*)?$",
                    re.M)
SHELL = r"""
set -eE
trap 'echo "failed: $BASH_COMMAND"' ERR
await() { until eval "$*" >/dev/null 2>&1; do sleep 0.05; done; }
stop_server() { [ -z "$server" ] || { kill $server; wait $server; server=; }; }
start_postgres() {
    coproc POSTGRES { cd "$SOURCES"
                      exec setsid python3 -m tests.support.postgres_test_server; }
    read -r SHOP <&"${POSTGRES[0]}"
    export SHOP
}
start_server() {
    stop_server
    "$@" --ready-file "$HOME/ready" >>"$HOME/server.log" 2>&1 & server=$!
    until [ -e "$HOME/ready" ]; do kill -0 $server; sleep 0.05; done
}
"""


def script_of(page: Path) -> tuple[str, list[str]]:
    """Returns the page as a script, and each part's expected output. Form feeds separate parts."""
    script, shown = "", []
    for part in PART.finditer(page.read_text()):
        text = part["text"] or ""
        named = re.match(r"-- (\S+\.lua)$", text, re.M)
        is_job = re.search(r'^job "', text, re.M) and page.parent.name not in ("reference",
                                                                               "mistakes")
        if part["given"] or part["kind"] == "sh":
            commands = re.sub(r"(?m)^kill %1; wait$", "stop_server", part["given"] or text)
            script += SERVER.sub(r"start_server \1", commands)
        elif part["kind"] == "lua" and (named or is_job):
            file = named[1] if named else "$HOME/job.lua"
            script += f'mkdir -p "$(dirname {file})"; cat >{file} <<"END"\n{text}END\n'
            script += f"leat check {file}" if is_job else ""
        else:
            continue
        script += "\nprintf '\\f'\n"
        shown.append(part["shown"] or "" if part["kind"] == "sh" else "")
    return script, shown


def pattern_of(shown: str) -> str:
    lines = [r"\s+".join(map(re.escape, line.split())).replace("…", ".*")
             for line in shown.splitlines()]
    return r"[\s\S]*?".join(lines)


def anchors_of(page: Path) -> set[str]:
    titles = re.findall(r"^#+ (.*)", page.read_text(), re.M)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


def hand_written_pages() -> dict[str, str]:
    texts = {page.relative_to(ROOT).as_posix(): page.read_text() for page in PAGES}
    return {name: text for name, text in texts.items() if not text.startswith(GENERATED)}


def budgeted_sizes(pages: dict[str, str]) -> dict[str, int]:
    return {name: len(text.split()) for name, text in pages.items()
            if name not in ("README.md", "CHANGELOG.md")}


def read_budgets() -> dict[str, int]:
    rows = [line.split() for line in BUDGETS.read_text().splitlines() if not line.startswith("#")]
    return {name: int(words) for words, name in rows}


def write_budgets(chosen: list[Path]) -> None:
    """Sets the budgets of the chosen pages, or of all, and drops those of removed pages."""
    sizes, before = budgeted_sizes(hand_written_pages()), read_budgets()
    names = {os.path.relpath(page.resolve(), ROOT) for page in chosen} or set(sizes)
    if unknown := names - set(sizes):
        sys.exit(f"not a page with an adjustable budget: {', '.join(sorted(unknown))}")
    after = {name: sizes[name] if name in names else before[name]
             for name in sorted(sizes) if name in names or name in before}
    for name, words in after.items():
        if words != before.get(name):
            print(f"{name}: {before.get(name, 'new')} -> {words}")
    head = re.findall(r"^#.*\n", BUDGETS.read_text(), re.M)
    BUDGETS.write_text("".join([*head, *(f"{words} {name}\n" for name, words in after.items())]))


def budget_failures(pages: dict[str, str], budgets: dict[str, int]) -> list[str]:
    sizes = budgeted_sizes(pages)
    write = f"{Path(__file__).resolve().relative_to(ROOT)} --write-budgets"
    failures = [f"{name} no longer exists: remove its line from {BUDGETS.name}"
                for name in budgets if name not in sizes]
    for name, words in sizes.items():
        if name not in budgets:
            failures.append(f"{name} is new, and needs a budget of words: run `{write} {name}`")
        elif words > budgets[name]:
            failures.append(f"{name} has {words} words, and a budget of {budgets[name]}. Shorten "
                            f"it, or run `{write} {name}`: a commit may raise a budget if its "
                            "message gives the reason")
    fixed = [("README.md", pages["README.md"], README_WORDS_MAX)]
    for release in re.split(r"^(?=## )", pages["CHANGELOG.md"], flags=re.M)[1:]:
        fixed.append((f"CHANGELOG.md: {release.splitlines()[0][3:]}", release, RELEASE_WORDS_MAX))
    return failures + [f"{name} has {len(text.split())} words, and a fixed limit of {limit}. Move "
                       "details to the manual, and link to them"
                       for name, text, limit in fixed if len(text.split()) > limit]


def core_path(index: str) -> list[str]:
    first_section = index.split("\n## ")[1]
    return [f"docs/{page}" for page in re.findall(r"\]\(([^)#]+\.md)\)", first_section)]


def word_counts() -> dict[str, int]:
    counts: Counter[str] = Counter()
    core = core_path((ROOT / "docs/README.md").read_text())
    parts = {"develop": "developers", "diagnostics": "catalogue of diagnostics",
             "problems": "catalogue of diagnostics", "reference": "generated reference"}
    for page in ROOT.glob("docs/**/*.md"):
        words = len(page.read_text().split())
        counts["core path"] += words * (page.relative_to(ROOT).as_posix() in core)
        counts[parts.get(page.parent.name, "users, with the core path")] += words
    return counts


def outline_failures(pages: dict[str, str]) -> list[str]:
    """Checks that the core path stands alone, no step is hidden, and one page has the history."""
    core, failures = core_path(pages["docs/README.md"]), []
    if (words := sum(len(pages[name].split()) for name in core)) > CORE_WORDS_MAX:
        failures.append(f"the core path has {words} words, and a fixed limit of {CORE_WORDS_MAX}")
    for name, following in pairwise(core):
        link = os.path.relpath(following, os.path.dirname(name))
        if not re.search(rf"^Next: \[.*\]\({re.escape(link)}\)\.\n\Z", pages[name], re.M):
            failures.append(f"{name} must end with `Next: [TITLE]({link}).`")
    failures += [f"{name} is on the core path, and may mention '{word}' only in a link"
                 for name in core for word in ADVANCED.findall(CODE_OR_LINK.sub("", pages[name]))]
    failures += [f"{name} hides a step from the reader: {step}" for name, text in pages.items()
                 for step in re.findall(r"<!-- given: (?!await |start_postgres -->)(.*)", text)]
    return failures + [f"{name} mentions '{words}': move that to docs/older-releases.md"
                       for name, text in pages.items() if name.startswith(("docs/", "examples/"))
                       and not name.startswith(MAY_NAME_OLDER)
                       for words in OLDER.findall(text)]


class Outline(unittest.TestCase):
    def test_the_manual_has_its_outline(self) -> None:
        failures = outline_failures(hand_written_pages())
        self.assertFalse(failures, "\n" + "\n".join(failures))

    def test_each_fault_is_detected(self) -> None:
        good = {"docs/README.md": "# Index\n## Path\n[a](a.md) [b](b.md)\n## More\n[c](c.md)",
                "docs/a.md": "See [shards](c.md).\n\nNext: [B](b.md).\n", "docs/b.md": "The end.",
                "docs/c.md": "Shards on 127.0.0.1.", "docs/older-releases.md": "leat 0.2.0"}
        self.assertEqual(outline_failures(good), [])
        for name, text in (("a", "Next: [C](c.md).\n"), ("b", "With shards."),
                           ("b", "word " * CORE_WORDS_MAX), ("c", "Since 0.3.0."),
                           ("c", "In edition 4."), ("c", "<!-- given: touch file -->")):
            self.assertEqual(len(outline_failures({**good, f"docs/{name}.md": text})), 1, text)


class Budgets(unittest.TestCase):
    def test_each_page_is_within_its_budget(self) -> None:
        failures = budget_failures(hand_written_pages(), read_budgets())
        self.assertFalse(failures, "\n" + "\n".join(failures))

    def test_one_word_too_many_is_detected(self) -> None:
        release = "## 1.0" + "\nword" * (RELEASE_WORDS_MAX - 2)
        full = {"README.md": "word " * README_WORDS_MAX, "a.md": "two words",
                "CHANGELOG.md": f"# Changelog\n{release}\n{release}"}
        self.assertEqual(budget_failures(full, {"a.md": 2}), [])
        for name, text in full.items():
            failure, = budget_failures({**full, name: f"{text} more"}, {"a.md": 2})
            self.assertRegex(failure, f"^{name}.* has [0-9]+ words")
        new, = budget_failures(full, {})
        self.assertIn("a.md is new", new)
        removed, = budget_failures(full, {"a.md": 2, "b.md": 1})
        self.assertIn("b.md no longer exists", removed)


class Manual(unittest.TestCase):
    prefix: Path

    @classmethod
    def setUpClass(cls) -> None:
        if not hasattr(cls, "prefix"):
            cls.prefix = Path(cls.enterClassContext(tempfile.TemporaryDirectory("in stall")))
            build = os.environ.get("LEAT_BUILD", ROOT / "build/release")
            subprocess.run(["cmake", "--install", build, "--prefix", cls.prefix], check=True,
                           stdout=subprocess.DEVNULL)
            cls.addClassCleanup(cls.uninstall, build)

    @classmethod
    def uninstall(cls, build: str) -> None:
        subprocess.run([ROOT / "cmake/uninstall", build], check=True)
        left = [path for path in cls.prefix.rglob("*") if path.is_file() or path.name == "leat"]
        assert not left, f"uninstalling has left {left}"

    def follow(self, script: str, shown: list[str]) -> None:
        home = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-docs-")))
        shutil.copytree(self.prefix / "share/doc/leat/examples", home / "work/examples")
        (home / "server.log").touch()
        env = {**os.environ, "HOME": str(home), "PATH": f"{self.prefix}/bin:{os.environ['PATH']}",
               "SOURCES": str(ROOT)}
        with open(home / "out", "w") as out:
            shell = subprocess.Popen(["bash", "-c", f"{SHELL}{script}stop_server"], env=env,
                                     cwd=home / "work", stdin=subprocess.DEVNULL, stdout=out,
                                     stderr=out, start_new_session=True, preexec_fn=netns.enter)
        with contextlib.suppress(subprocess.TimeoutExpired):
            shell.wait(180)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        printed, log = ((home / name).read_text(errors="replace") for name in ("out", "server.log"))
        self.assertEqual(shell.wait(), 0, f"\n{printed[-1500:]}\nthe server:\n{log[-600:]}")
        for output, lines in zip(printed.split("\f"), shown, strict=False):
            self.assertTrue(re.search(pattern_of(lines), output),
                            f"the page shows\n{lines}but the commands print\n{output[:1500]}")

    def test_a_wrong_page_is_detected(self) -> None:
        for script, shown in (("leat nothing\necho\n", ""), ("leat --version\n", "leat 99")):
            self.assertRaises(AssertionError, self.follow, script, [shown])

    def test_no_link_is_dead(self) -> None:
        dead = []
        for page in PAGES:
            prose = re.sub(r"```.*?```|`[^`\n]*`", "", page.read_text(), flags=re.S)
            for path, anchor in re.findall(r"\]\((?!\w+:)([^)#\s]*)#?([^)\s]*)\)", prose):
                target = page.parent / path if path else page
                if not target.exists() or (anchor and anchor not in anchors_of(target)):
                    dead.append(f"{page.relative_to(ROOT)}: {path}#{anchor}")
        self.assertEqual(dead, [])

    def test_each_page_is_listed(self) -> None:
        index = (ROOT / "docs/README.md").read_text()
        for page in ROOT.glob("docs/**/[a-z]*.md"):
            if page.parent.name in ("diagnostics", "problems", "reference"):
                continue
            path = page.relative_to(ROOT / "docs").as_posix()
            with self.subTest(path):
                self.assertTrue(f"({path})" in index, "docs/README.md does not list it")


def test_of(page: Path) -> Callable[[Manual], None]:
    return lambda self: self.follow(*script_of(page))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(add_help=False)
    parser.add_argument("--prefix", type=Path)
    parser.add_argument("--print", type=Path)
    parser.add_argument("--count", action="store_true")
    parser.add_argument("--check-budgets", action="store_true")
    parser.add_argument("--write-budgets", type=Path, nargs="*")
    chosen, sys.argv[1:] = parser.parse_known_args()
    if chosen.write_budgets is not None:
        write_budgets(chosen.write_budgets)
        sys.exit()
    if chosen.count:
        print("\n".join(f"{words:7} {part}" for part, words in sorted(word_counts().items())))
        sys.exit()
    if chosen.check_budgets:
        sys.exit("\n".join(budget_failures(hand_written_pages(), read_budgets())) or None)
    if chosen.print:
        print(f"{SHELL}{script_of(chosen.print)[0]}stop_server")
        sys.exit()
    if chosen.prefix:
        Manual.prefix = chosen.prefix
    for each in PAGES:
        if script_of(each)[0]:
            setattr(Manual, "test_" + re.sub(r"\W", "_", str(each.relative_to(ROOT))),
                    test_of(each))
    netns.enter()
    main()
