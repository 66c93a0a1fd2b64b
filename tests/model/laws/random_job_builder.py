# SPDX-License-Identifier: Apache-2.0
"""A job under construction: its Lua source, and the expected records of each stream.

A rule is a function that takes a stream, appends one operator to the job, and computes that
operator's result over the whole input in plain Python. The engine's output is compared with that
result (law 4 in README.md).
"""

import copy
from dataclasses import dataclass, field
from typing import NamedTuple

import random_job_avro_encoding
import random_job_protobuf_encoding
from random_record_value_forms import Lua, to_lua

START = 1767225600000  # the clock at the start of a test
SECOND, MINUTE, HOUR, DAY = 1000, 60_000, 3_600_000, 86_400_000
RULES = {}
SQL_TYPES = {"key": "text", "int": "integer", "int?": "integer"}  # what a Copy compares
CODECS = {"avro": random_job_avro_encoding, "protobuf": random_job_protobuf_encoding}
SINKS = ("to", "into", "http", "postgres")  # the operators that emit nothing


class Unfit(Exception):
    """The operator cannot follow this stream, so a new recipe is generated."""


def need(condition):
    if not condition:
        raise Unfit


def rule(word, after=("Stream",)):
    """Decorator that registers the generator function for the operator `word`. `after` lists the
    stream classes that the operator can follow."""

    def register(f):
        for kind in after:
            RULES[kind, word] = f
        return f

    return register


class Record(NamedTuple):
    value: dict | None
    key: tuple
    time: int
    arrival: tuple = ()  # a sort key: the arrival of the input that caused this record
    header: str | None = None  # the expected header; None if any header is correct
    straggler: bool = False  # the record is deliberately too late for every window


@dataclass
class Stream:
    var: str
    word: str
    fields: dict  # each field's type, such as "int", "int?" (optional), or nested fields
    records: list  # the expected records; for a changelog, the final row of each key
    kind: str = "Stream"  # the stream's class in the job language, such as "Aggregated"
    keys: tuple = ("key",)  # names of the key's parts
    key_kinds: tuple = ("key",)  # types of the key's parts
    order: str = "total"  # the order guaranteed under any input schedule: "total", "key", "none"
    known_order: bool = True  # `records` is in the engine's order, within the guarantee in `order`
    modelled: bool = True  # the model predicts the exact result, so `records` can be compared
    disorder: int = 0  # the largest out-of-orderness that a source declares
    slack: int = 0  # how far times may be moved back before a record is late
    ahead: bool = False  # an operator has shifted event times later than the source's
    held: bool = False  # a join has buffered the records until its other input caught up
    regrouped: bool = False  # the key has changed since, so a retry can lose its place
    changelog: bool = False
    versions: list | None = None  # for a changelog source: all its records
    tombstones: bool = False  # the stream may contain tombstones
    coalesced: bool = False  # the engine may merge updates, so only each key's last one is known
    plain_key: bool = True  # the stream still has the topic's key; `:by` has not replaced it
    timed_apart: bool = False  # timer firing depends on the progress of several partitions
    partitioned: bool = False
    paired: bool = False  # some records are pairs of a stream join
    window_key: str | bool = False  # the kind of window that is a part of the published key
    before: object = None  # the Stream that this stream's operator reads
    extra: object = None  # details of a window, aggregate or table that the next operator needs

    @property
    def text_key(self):
        return self.key_kinds == ("key",)

    def named(self, *kinds):
        return [name for name, kind in self.fields.items() if kind in kinds]

    def pick(self, r, *kinds):
        names = self.named(*kinds)
        need(names)
        return r.choice(names)

    def marks(self):
        return [name for name in self.fields if name[0] == "m"]

    def in_order(self):
        """Whether the model knows the order of each key's records."""
        return self.modelled and self.known_order and self.order != "none"

    def but(self, **changes):
        other = copy.copy(self)
        other.__dict__.update(changes)
        return other


@dataclass
class Output:
    name: str
    format: str  # "table", the format of a topic, or for an HTTP sink "reply" or "queue"
    expected: list | None  # the expected records or rows; None if the model cannot predict them
    columns: dict = field(default_factory=dict)  # for a table: type by name
    schema: dict | None = None
    by_key: bool = False  # a changelog, which is read back by key
    ordered: bool = False  # the records of each key have a fixed order
    text_key: bool = False
    key_column: str | None = None  # the column that holds the source's key
    mirrors: str | None = None  # the table that this changelog must equal
    ignores_marks: bool = False  # pass-through fields are left out of the comparison
    key_codec: object = None  # the codec that may have written the keys of a JSON output
    by_window: bool = False  # its keys lack the window, so a row is also named by its window_start
    possible: list | None = None  # the only (key, value) pairs that it may get at any time


class Copy(NamedTuple):
    """A table in PostgreSQL that must have the rows of an output."""

    table: str
    of: Output
    columns: list
    key: str | None = None  # the primary key of a mirror; None for an append
    ordered: bool = True  # the rows of an append are in the order of the output


class Job:
    def __init__(self, language, recipe):
        self.language, self.recipe = language, recipe
        self.codec = CODECS.get(recipe.format)  # the module of a binary format with schemas
        self.lines, self.streams, self.outputs, self.inputs = [], [], [], []
        self.spare = []  # streams that still need a reader
        self.copies = []
        self.paces = []  # input schedules that only this kind of job can have
        self.relies_on = None  # a rule of an edition, without which the job must be warned
        self.entails = {}  # for a law that the job may be warned of, another that then cannot hold
        self.may_fail = None  # the streams in which a record may be made to fail; None for all
        self.prelude = []  # Lua lines with which each test begins
        self.files = {}  # schemas, by file name
        self.used, self.pairs = set(), set()
        self.sources = self.operators = 0
        self.prefix, self.count = "", 0
        self.horizon = 3 * HOUR  # the time by which all windows have closed
        self.may_lag = set()  # the keys and times of the records that `behind` may delay
        self.rejected = []  # Lua lines with which `rejects` sends records that always fail
        self.mixes_keys = self.has_stragglers = self.has_ticks = self.needs_disorder = False
        self.ends_by_record = self.needs_idle = self.reads_changelog = False
        self.is_automatic = False  # it declares no version
        self.options = {}

    def name(self, letter):
        """Returns a new name, which stays the same when other steps of the recipe are removed."""
        self.count += 1
        return f"{letter}{self.prefix}{self.count}"

    def use(self, *features):
        need(all(self.language.has(f) for f in features))
        self.used.update(features)

    def settings(self, word, options):
        """Returns the options that are not None, and counts them for feature coverage."""
        options = {k: v for k, v in options.items() if v is not None}
        for name, value in options.items():
            self.use(f"{word}.{name}")
            if self.language.has(f"{word}.{name}={value}"):
                self.use(f"{word}.{name}={value}")
        return options

    def call(self, s, word, *args, options=None, other=None, **changes):
        """Writes `s:word(args, options)` and returns the new stream."""
        self.use(word)
        options = self.settings(word, options or {})
        text = ", ".join(map(to_lua, [*args, options] if options else args))
        var = self.name("s")
        self.lines.append(f"local {var} = {s.var}:{word}({text})")
        self.operators += 1
        self.pairs.add((s.word, word))
        if other:
            self.pairs.add((other.word, word))
        return self.keep(s.but(**{"var": var, "word": word, "versions": None} | changes, before=s))

    def keep(self, s):
        need(len(s.records) <= 80)
        if s.kind == "Stream" and s.word not in SINKS:
            self.streams.append(s)
        return s

    def apply(self, s, word, r):
        if (s.kind, word) not in RULES and s.kind == "Aggregated" and s.extra.is_stream:
            s = s.but(kind="Stream")
        if s.word in SINKS and word != "changes":
            s = s.before  # a sink emits nothing, so attach to the sink's input
            return self.apply(s, word, r)
        need((s.kind, word) in RULES)
        need(not s.coalesced or word in (*SINKS, "set", "select"))
        need(not s.tombstones or word in ("to", "http", "where", "set", "select", "name"))
        return RULES[s.kind, word](self, s, r)

    def without_copies(self):
        """Returns the job for a run that does not check its tables in PostgreSQL."""
        other = copy.copy(self)
        other.copies = []
        return other

    def text(self, lines=None, **options):
        version = {} if self.is_automatic else {"version": 1}
        head = f'job "generated" {to_lua(self.options | options | version)}'
        return "\n".join([head, *(lines or self.lines)]) + "\n"


def function(body):
    return Lua(f"function(v, ctx) {body} end")


def duration(ms):
    return None if ms is None else f"{ms // 1000}s" if ms % 1000 == 0 else f"{ms}ms"


def grouped(records, key=lambda x: x.key):
    groups = {}
    for x in records:
        groups.setdefault(key(x), []).append(x)
    return groups


def optional(fields):
    """Returns the fields with their types made optional."""
    sure = ("key", "int", "list", "time")
    return {name: kind + "?" if kind in sure else kind for name, kind in fields.items()}
