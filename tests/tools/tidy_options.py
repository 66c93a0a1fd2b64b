# SPDX-License-Identifier: Apache-2.0
"""The rule `options` of tidy: the commands and options that a string of the product names exist.

Commands and their options are read from the `struct command` declarations below runtime/cli, with
their macros expanded. Adjacent string literals are joined first, so a line break hides nothing.
A word such as `--name` must be an option of some command. In a quoted command, such as
`leat dlq skip JOB --reason TEXT`, the command must exist and have the option, and so must its verb.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

COMMANDS = "runtime/cli/"
PRODUCT = re.compile(r"(runtime|operators|projections|scripts)/.*\.(cc?|h|def)")

# The options of other programs, and those that no `struct command` declares, by the file that may
# name them.
OTHER_OPTIONS: dict[str, tuple[str, ...]] = {
    "runtime/cli/command.c": ("--version",),  # in place of a command
    "scripts/sandbox/lua_library_probe.c": ("--version",),  # likewise
    "runtime/client/kafka_wire_login.c": ("--command-config",),  # of Kafka's tools
}

STRING = r'"(?:\\.|[^"\\\n])*"'
COMMENT = r"//[^\n]*\n|/\*(?:[^*]|\*(?!/))*\*/"
# A comment, a character, or a run of strings that the compiler joins.
TOKEN = re.compile(rf"({COMMENT})|'(?:\\.|[^'\\\n])*'|"
                   rf"({STRING}(?:(?:\s|\\\n|{COMMENT})*{STRING})*)", re.S)
MACRO = re.compile(r"^#define (\w+)(?:\([^)]*\))?((?:\\\n|[^\n])*)", re.M)
COMMAND = re.compile(r'^const struct command \w+ = \{\s*\.name = "([\w-]+)"(.*?)^\};', re.M | re.S)
DECLARED = re.compile(r'\{\s*"(--[\w-]+)",')
COMMON = re.compile(r"^const struct option common_options\b.*?^\};", re.M | re.S)
VERB = re.compile(r'^    \{"([\w-]+)",(.*?)(?=^    \{|\Z)', re.M | re.S)
# The start of an option, as in "--key-" or "--allow-%s", is not matched.
OPTION = re.compile(r"(?<![\w-])--[a-z][a-z0-9]*(?:-[a-z0-9]+)*(?![\w%-])")
# A command in backquotes, or on an indented line of its own, as in the examples of the help.
QUOTED = re.compile(r"(?:`|^  +)leat ([a-z][\w-]*)(?![\w%-])([^`|;&#\n]*)", re.M)


@dataclass
class Command:
    options: set[str]
    verbs: dict[str, set[str]] = field(default_factory=dict)  # the options that each verb claims

    def takes(self, verb: str, option: str) -> bool:
        """Tests an option as the parser does: one that no verb claims belongs to all of them."""
        claimants = [name for name, options in self.verbs.items() if option in options]
        return option in self.options and (verb not in self.verbs or verb in (claimants or [verb]))


def strings(text: str) -> Iterator[tuple[int, str]]:
    """Yields the position and the content of each run of adjacent string literals."""
    for run in TOKEN.finditer(text):
        if run[2] is not None:
            parts = re.findall(f"{COMMENT}|({STRING})", run[2], re.S)
            joined = "".join(part[1:-1] for part in parts)
            yield run.start(), re.sub(r"\\(.)", lambda m: "\n" if m[1] in "nt" else m[1], joined)


def expand(text: str, macros: dict[str, str]) -> str:
    """Replaces the names of macros by their bodies, outside of strings."""
    def body(word: re.Match[str]) -> str:
        others = {name: value for name, value in macros.items() if name != word[0]}
        return expand(macros[word[0]], others) if word[0] in macros else word[0]

    return re.sub(rf"{STRING}|\b[A-Z][A-Z_]+\b", body, text)


def macros_of(text: str) -> dict[str, str]:
    return {name: body.replace("\\\n", " ") for name, body in MACRO.findall(text)}


def read_verbs(text: str, declaration: str, macros: dict[str, str]) -> dict[str, set[str]]:
    name = re.search(r"\.verbs = (\w+)", declaration)
    table = name and re.search(rf"struct verb {name[1]}\[\] = \{{(.*?)^\}};", text, re.M | re.S)
    verbs = {}
    for verb, row in VERB.findall(table[1]) if table else ():
        lists = [s.split() for _, s in strings(expand(row, macros))]
        verbs[verb] = {x for words in lists if all(map(OPTION.fullmatch, words)) for x in words}
    return verbs


def read_commands(texts: dict[str, str]) -> dict[str, Command]:
    files = {path: text for path, text in texts.items() if path.startswith(COMMANDS)}
    shared = macros_of("\n".join(text for path, text in files.items() if path.endswith(".h")))
    common = {option for text in files.values() for table in COMMON.findall(text)
              for option in DECLARED.findall(table)}
    commands = {}
    for text in files.values():
        macros = shared | macros_of(text)
        for name, declaration in COMMAND.findall(text):
            options = set(DECLARED.findall(expand(declaration, macros)))
            commands[name] = Command(options | common, read_verbs(text, declaration, macros))
    return commands


def check_quoted(text: str, commands: dict[str, Command]) -> Iterator[str]:
    for name, rest in QUOTED.findall(text):
        if name not in commands:
            yield f"names `leat {name}`, which is no command"
            continue
        verb = (rest.split() or [""])[0]
        called = f"{name} {verb}" if verb in commands[name].verbs else name
        for option in OPTION.findall(rest):
            if not commands[name].takes(verb, option):
                yield f"names `leat {called}` with {option}, which it does not take"


def findings(texts: dict[str, str]) -> Iterator[tuple[str, int, str]]:
    """Yields the path, the line and the finding for each name that does not exist."""
    product = {path: text for path, text in texts.items() if PRODUCT.fullmatch(path)}
    commands = read_commands(product)
    known = {option for command in commands.values() for option in command.options}
    for path, text in product.items():
        allowed = known.union(OTHER_OPTIONS.get(path, ()))
        for position, string in strings(text) if "--" in text or "leat " in text else ():
            wrong = list(check_quoted(string, commands)) or [
                f"names {option}, which no command has" for option in OPTION.findall(string)
                if option not in allowed]
            for what in wrong:
                yield (path, text.count("\n", 0, position) + 1,
                       f"{what}; correct it, or list another program's option in OTHER_OPTIONS")
