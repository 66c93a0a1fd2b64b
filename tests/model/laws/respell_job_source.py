# SPDX-License-Identifier: Apache-2.0
"""Rewrites a job's source without changing its meaning. Every line keeps its number."""

import re

WORDS = ["december", "schema", "require", "avro", "blob", "package", "emit", "key", "db", "bytes"]
WORDS += ["ctx.db.orders", "ctx:emit", "sql", "1000", "86400", "protobuf", "changes", "timer"]
ENDINGS = ("_keyword", "_decade", "_package", "_emitted", "_schema", "_db", "_blobs", "_sql",
           "_followers", "_supper", "_randomness", "_preferences")
_RENAMED = re.compile(rf"(?<![a-z0-9])([a-z][a-z]\d+|g)(?:{'|'.join(ENDINGS)})")
_STRING = re.compile(r"""(\[=\[.*?\]=\]|\[\[.*?\]\]|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*')""")
_SQL_WORD = re.compile(r"\b(primary key|text|integer|real|json|time|decimal|blob|select|from|join"
                       r"|on|where|group by|as|between|and|max|count)\b", re.I)
_HEADER = re.compile(r"(function ?\w*\([\w, ]*)\bctx\)")
_TABLE = re.compile(r"\bctx\.db\.(\w+)")


def _in_code(text, change):
    """Applies a function to the parts of the source that are not strings."""
    return "".join(x if i % 2 else change(x) for i, x in enumerate(_STRING.split(text)))


def _with_helper(text, helper):
    return text.replace("\n", f" local function {helper} end\n", 1)


def _sql_case(text, r):
    case = r.choice((str.lower, str.upper, str.title))

    def respell(found):
        is_sql = found[0].startswith("[")
        return _SQL_WORD.sub(lambda word: case(word[0]), found[0]) if is_sql else found[0]

    return _STRING.sub(respell, text)


def _table_aliases(text, r):
    """Reaches each table through a local for `ctx.db`, a local for the table, or a helper."""
    lines, helpers = [], set()
    for line in text.split("\n"):
        for name in sorted(set(_TABLE.findall(line))) if _HEADER.search(line) else ():
            use, start = r.choice(((f"tables.{name}", "local tables = ctx.db"),
                                   (f"rows_{name}", f"local rows_{name} = ctx.db.{name}"),
                                   (f"open_{name}(ctx)", "")))
            line = _HEADER.sub(rf"\g<0> {start}", re.sub(rf"\bctx\.db\.{name}\b", use, line))
            helpers |= set() if start else {f"open_{name}(c) return c.db.{name}"}
        lines.append(line)
    text = "\n".join(lines)
    for helper in sorted(helpers):
        text = _with_helper(text, helper)
    return text


def _emit_helper(text, _r):
    if "ctx:emit(" not in text:
        return text
    return _with_helper(text.replace("ctx:emit(", "pass_on(ctx, "), "pass_on(c, x) c:emit(x)")


def _context_alias(text, _r):
    return _HEADER.sub(r"\1given) local ctx = given", text)


def _local_names(text, r):
    """Renames `ctx`, `v` and the variables of streams."""
    ending = r.choice(ENDINGS)
    local = re.compile(r"(?<![.\w])(ctx|v|s[a-z]\d+)\b")
    return _in_code(text, lambda code: local.sub(rf"\1{ending}", code))


def _comments(text, r):
    lines = text.splitlines()
    for i in r.sample(range(len(lines)), min(2, len(lines))):
        lines[i] += " -- " + " ".join(r.sample(WORDS, 3))
    return "\n".join(lines) + "\n"


def _sql_operators(text, r):
    """Writes the comparisons of expressions as in SQL."""
    unequal = r.choice(("!=", "<>"))

    def respell(found):
        tested = found[0].replace("~= nil", "is not null").replace("== nil", "is null")
        return tested.replace("~=", unequal)

    return _STRING.sub(respell, text)


_CHANGES = (_sql_case, _table_aliases, _emit_helper, _context_alias, _local_names, _comments,
            _sql_operators)


def respell(text, r):
    """Returns the source with a random choice of the respellings that leave its fields alone."""
    for change in _CHANGES:
        text = change(text, r) if r.random() < 0.6 else text
    return text


def field_renamer(job, r):
    """Returns a function that appends an ending to the fields that a text names. These are the
    computed fields and `g`, but not `g` in a binary format, whose input may have that byte."""
    field = re.compile(r"\b([abcj][a-z]\d+)\b" if job.codec else r"\b([abcj][a-z]\d+|g)\b")
    ending = r.choice(ENDINGS) if r.random() < 0.6 else ""
    return lambda text: field.sub(rf"\1{ending}", text)


def without_endings(x):
    """Returns a result, or a part of one, with the original names of its fields."""
    if isinstance(x, dict):
        return {without_endings(name): without_endings(item) for name, item in x.items()}
    if isinstance(x, list):
        return list(map(without_endings, x))
    if isinstance(x, tuple):
        return x._make(map(without_endings, x))
    if isinstance(x, bytes):
        return without_endings(x.decode("latin-1")).encode("latin-1")
    return _RENAMED.sub(r"\1", x) if type(x) is str else x
