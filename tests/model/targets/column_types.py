# SPDX-License-Identifier: Apache-2.0
"""Pairs of a job's type and a PostgreSQL type, with edge values and their text in PostgreSQL."""

from typing import NamedTuple


class Value(NamedTuple):
    sent: object
    stored: str | None
    may_park: bool = False
    guess: str | None = None  # what PostgreSQL stores for an ambiguous spelling


class ColumnType(NamedTuple):
    leat: str
    postgres: str
    values: list[Value]
    may_refuse: bool = False  # PostgreSQL would change some values silently

    def with_guesses(self) -> ColumnType:
        """Returns the type without the rule plain-spellings."""
        values = [
            v._replace(stored=v.guess, may_park=v.sent in NEW_INTEGERS) if v.guess else v
            for v in self.values
        ]
        return self._replace(values=values)


def same(*values) -> list[Value]:
    return [Value(v, str(v)) for v in values]


def unfit(*values) -> list[Value]:
    return [Value(v, f"<{v!r}, which does not fit>", True) for v in values]


def ambiguous(sent, guess: str) -> Value:
    return unfit(sent)[0]._replace(guess=guess)


NEW_INTEGERS = ("0x10", "1_000")  # PostgreSQL accepts them from version 16 on
NULL = Value(None, None)
UUID = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
STRINGS = same("", " a ", "\\N", "\\.", "NULL", "it's", 'a"b,{c}', "a\tb\r\nc\\", "é😀")
NOON_MS, NOON = 1772366400_000, "2026-03-01 12:00:00"
DECIMALS = same("0.00", "-99.99", "12.50")

# fmt: off
VALUE_TYPES = [
    ColumnType("text", "text", STRINGS + same("x" * 3000) + unfit("a\0b")),
    ColumnType("text", "varchar(3)", same("", "abc", "éé😀", "a ") + unfit("abcd", "abc  ")),
    ColumnType("text", "name", same("a") + unfit("n" * 70), True),
    ColumnType("text", "uuid", same(UUID) + unfit("", "none")),
    ColumnType("text", "public.mood", same("glad", "sad") + unfit("Glad")),
    ColumnType("text", "date", same("2024-02-29") + unfit("today", "2026-02-30")),
    ColumnType("text", "timestamp", [
        Value("2026-03-01T12:00:00Z", NOON), Value("2026-03-01T17:00:00+05:00", NOON, True),
        *unfit("now")], True),
    ColumnType("text", "timestamptz", [
        Value("2026-03-01T17:00:00+05:00", f"{NOON}+00"), Value(NOON, f"{NOON}+00", True),
        *unfit("tomorrow")]),
    ColumnType("text", "text[]", same("{a,b}", "{}") + unfit("a")),
    ColumnType("integer", "bigint", same(0, 2**63 - 1, 1 - 2**63)),
    ColumnType("integer", "smallint", same(32767, -32768) + unfit(32768, 2**40)),
    ColumnType("integer", "public.positive", same(1, 7) + unfit(0)),
    ColumnType("integer", "real", same(1) + unfit(2**24 + 1), True),
    ColumnType("real", "float8", same(0.1, -1.5, 1e300, 0.1 + 0.2)),
    ColumnType("real", "real", same(1.5) + unfit(0.123456789012), True),
    ColumnType("decimal(10,2)", "numeric(4,2)", DECIMALS + unfit("100.00")),
    ColumnType("decimal(10,2)", "numeric", DECIMALS + same("99999999.99")),
    ColumnType("decimal(10,2)", "numeric(9,1)", [Value("1.50", "1.5"), *unfit("1.26")], True),
    ColumnType("any", "numeric(6,1)", [*same(1.5), Value(2, "2.0"), *unfit(1.26, "x")], True),
    ColumnType("bool", "boolean", [Value(True, "t"), Value(False, "f")]),
    ColumnType("time", "timestamptz", [
        Value(NOON_MS + 1, f"{NOON}.001+00"), Value(0, "1970-01-01 00:00:00+00")]),
    ColumnType("time", "timestamp", [Value(NOON_MS, NOON), Value(-1, "1969-12-31 23:59:59.999")]),
    ColumnType("time", "timestamptz(0)", [Value(NOON_MS, f"{NOON}+00"), *unfit(NOON_MS + 1)], True),
    ColumnType("json", "jsonb", [
        Value({"a": [1, "\\"]}, '{"a": [1, "\\\\"]}'), Value([1], "[1]"), *unfit({"a": "\0"})]),
    ColumnType("json", "text[]", [
        Value(["a", "b,c"], '{a,"b,c"}'), Value(["", "NULL", '"\\'], '{"","NULL","\\"\\\\"}'),
        *unfit({"a": 1})]),
    ColumnType("json", "smallint[]", [
        Value([1, -2], "{1,-2}"), Value([[1], [2]], "{{1},{2}}", True),
        *unfit([40000], [1.5], [[1], [2, 3]])]),
    ColumnType("json", "numeric(6,1)[]", [Value([1.5], "{1.5}"), *unfit([1.26])], True),
]
GUESSING_TYPES = [
    ColumnType("any", "date", [
        *same("2026-04-03"), Value("3 Apr 2026", "2026-04-03"), *unfit("25.04.2026"),
        ambiguous("03.04.2026", "2026-03-04"), ambiguous("03-04-2026", "2026-03-04")]),
    ColumnType("any", "timestamptz", [
        Value("2026-03-01 13:00 Europe/Berlin", f"{NOON}+00"),
        ambiguous("2026-03-01 14:00 IST", f"{NOON}+00"),
        ambiguous("2026-03-01 10:00 UTC+2", f"{NOON}+00")]),
    ColumnType("text", "time", [*same("10:30:00.5"), ambiguous("10:30.5", "00:10:30.5")]),
    ColumnType("text", "interval", [
        Value("PT90M", "01:30:00"), *same("-1 days +02:00:00"), ambiguous("-1h30m", "-00:30:00")]),
    ColumnType("any", "money", [
        Value("1.50", "$1.50"), Value(2, "$2.00"), ambiguous("1,50", "$150.00")]),
    ColumnType("any", "public.positive", [
        *same(16, "17"), ambiguous("0x10", "16"), ambiguous("1_000", "1000")]),
    ColumnType("json", "date[]", [
        Value(["2026-04-03"], "{2026-04-03}"), ambiguous(["03/04/2026"], "{2026-03-04}")]),
    ColumnType("text", "daterange", [
        *same("[2026-04-03,)"), ambiguous("[03.04.2026,)", "[2026-03-04,)")]),
]
# fmt: on

KEY_TYPES = [
    ColumnType("integer", "bigint", same(*range(1, 11))),
    ColumnType("integer", "smallint", same(*range(1, 9), -32768) + unfit(32768)),
    ColumnType("text", "text", STRINGS + same("a")),
    ColumnType("text", "varchar(2)", same(*"abcdefA", "ab") + unfit("ab ", "abc")),
    ColumnType("text", "uuid", same(*(UUID[:-1] + c for c in "12345678")) + unfit(UUID.upper())),
]
SHARED_DDL = (
    "create type mood as enum ('glad', 'sad'); create domain positive as int check (value > 0)"
)
