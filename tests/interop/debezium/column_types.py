# SPDX-License-Identifier: Apache-2.0
"""Ordinary and extreme values of every built-in column type of PostgreSQL, as input strings."""

from dataclasses import dataclass

from tests.support.postgres_test_server import Session

TEXTS = ["Ada", "", " padded ", "ü€😀 \"q\" 'a' \\ \t\n{a,b}", "NULL", "12", '{"a":1}']
JSONS = ['{"a": [1, 2.50, null], "b": {"c": "ü\\n"}}', '"text"', "[]", "true", "12", '"12"',
         "123456789012345678901234567890.123456789", "null", "[" * 70 + "]" * 70]
FLOATS = ["1.5", "0", "0.1", "-0", "NaN", "Infinity", "-Infinity"]
MOMENTS = ["2026-02-01 08:00:00.123456", "1970-01-01 00:00", "1969-12-31 23:59:59.999999",
           "1582-10-10 12:00", "0001-01-01 00:00", "9999-12-31 23:59:59.999999",
           "0044-03-15 12:00 BC", "20000-01-01 00:00", "infinity", "-infinity"]
CLOCKS = ["08:30:15.123456", "00:00", "23:59:59.999999", "24:00"]

VALUES = {
    "bool": ["t", "f"],
    "int2": ["7", "0", "-32768", "32767"],
    "int4": ["7", "0", "-2147483648", "2147483647"],
    "int8": ["7", "0", "-9223372036854775808", "9223372036854775807", "9007199254740993"],
    "float4": [*FLOATS, "3.4028235e38", "1e-45", "16777216"],
    "float8": [*FLOATS, "1.7976931348623157e308", "5e-324", "0.30000000000000004", "1e22"],
    "numeric": ["19.90", "0", "-0.001", "128", "-128", "1" + "0" * 60, "0." + "0" * 50 + "1",
                "-" + "123456789" * 9 + ".5", "NaN", "Infinity", "-Infinity"],
    "money": ["19.90", "0", "-0.01", "1234567.89", "92233720368547758.07", "-92233720368547758.08"],
    "text": TEXTS, "varchar": TEXTS, "bpchar": TEXTS, "name": TEXTS, "refcursor": TEXTS,
    "char": ["a", "", "\\", "\\377"],
    "bytea": ["\\x00ff10", "", "hello", "\\x" + bytes(range(256)).hex()],
    "bit": ["1", "0"],
    "varbit": ["101", "", "0", "00010", "1" * 70, "100000000"],
    "date": ["1985-04-12", "1970-01-01", "1969-12-31", "1582-10-10", "0001-01-01", "9999-12-31",
             "0044-03-15 BC", "20000-01-01", "infinity", "-infinity"],
    "time": CLOCKS,
    "timetz": ["08:30:15.123456+00", "08:30+05:30", "00:00-15:59", "24:00+00"],
    "timestamp": MOMENTS,
    "timestamptz": ["2026-02-01 08:00:00.123456+05:30", *MOMENTS],
    "interval": ["02:03:04.000005", "0", "-00:00:00.5", "1 day 02:00", "1 year 2 mons 3 days",
                 "-1 mon +2 days -03:00", "36:00"],
    "uuid": ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "00000000-0000-0000-0000-000000000000"],
    "json": [*JSONS, '{ "a":1,  "a":2 }'], "jsonb": JSONS,
    "jsonpath": ["$.a[*] ? (@ > 1)", "strict $"],
    "xml": ['<a b="1">ü</a>', "text"],
    "inet": ["192.0.2.1", "192.0.2.1/24", "2001:db8::1"],
    "cidr": ["192.0.2.0/24", "2001:db8::/32"],
    "macaddr": ["08:00:2b:01:02:03"], "macaddr8": ["08:00:2b:01:02:03:04:05"],
    "point": ["(1.5,-2)", "(0,0)", "(0.1,1e300)"],
    "line": ["{1,-1,0}"], "lseg": ["[(0,0),(1.5,1)]"], "box": ["(1,1),(0,0)"],
    "path": ["[(0,0),(1,1),(2,0)]", "((0,0),(1,1),(2,0))"],
    "polygon": ["((0,0),(1,1),(2,0))"], "circle": ["<(1,2),3>"],
    "tsvector": ["'a':1A 'cat':2,5", ""], "tsquery": ["'fat' & !( 'rat' | 'cat':* )"],
    "int4range": ["[1,5)", "empty", "(,)"], "int8range": ["[1,9007199254740993)", "empty"],
    "numrange": ["[1.50,2.5]", "(,0)"], "daterange": ["[2026-01-01,2026-02-01)", "(,infinity]"],
    "tsrange": ["[2026-01-01 08:00:00.5,2026-02-01)", "empty"],
    "tstzrange": ["[2026-01-01 08:00+02,2026-02-01)", "empty"],
    "int4multirange": ["{[1,3),[5,7)}", "{}"], "int8multirange": ["{[1,3),[5,)}"],
    "nummultirange": ["{[1.5,2.50]}"], "datemultirange": ["{[2026-01-01,2026-02-01)}"],
    "tsmultirange": ["{[2026-01-01 08:00,2026-02-01)}"],
    "tstzmultirange": ["{[2026-01-01 08:00+02,2026-02-01)}"],
    "oid": ["7", "0", "4294967295"], "xid": ["7", "4294967295"], "cid": ["7"],
    "xid8": ["7", "18446744073709551615"], "tid": ["(1,2)"], "pg_lsn": ["16/B374D848"],
    "pg_snapshot": ["10:20:10,14,15"], "txid_snapshot": ["10:20:10,14,15"],
    "int2vector": ["1 2 3"], "oidvector": ["1 2 3"], "aclitem": ["postgres=r/postgres"],
    "regclass": ["pg_class"], "regcollation": ['"C"'], "regconfig": ["english"],
    "regdictionary": ["simple"], "regnamespace": ["public"], "regoper": ["||/"],
    "regoperator": ["+(integer,integer)"], "regproc": ["now"], "regprocedure": ["abs(integer)"],
    "regrole": ["postgres"], "regtype": ["integer"],
}
# PostgreSQL accepts no input for these, so their columns only ever hold NULL.
INTERNAL = ["gtsvector", "pg_brin_bloom_summary", "pg_brin_minmax_multi_summary",
            "pg_dependencies", "pg_mcv_list", "pg_ndistinct", "pg_node_tree"]
# Modifiers that change Debezium's encoding, and user-defined types: name, base type, SQL, values.
VARIANTS = [
    ("numeric_10_2", "numeric", "numeric(10,2)", ["19.90", "0", "-0.01", "-99999999.99", "NaN"]),
    ("numeric_38_0", "numeric", "numeric(38,0)", ["7", "9" * 38, "-" + "9" * 38]),
    ("numeric_60_20", "numeric", "numeric(60,20)", ["1.5", "9" * 40 + "." + "9" * 20]),
    ("time_3", "time", "time(3)", ["08:30:15.123", "00:00", "24:00"]),
    ("timestamp_3", "timestamp", "timestamp(3)",
     ["2026-02-01 08:00:00.123", "1969-12-31 23:59:59.999", "infinity", "-infinity"]),
    ("bit_10", "bit", "bit(10)", ["1000000001", "0000000000", "0000000110"]),
    ("varbit_10", "varbit", "varbit(10)", ["101", "0010", "1111111111"]),
    ("bpchar_5", "bpchar", "char(5)", ["ab", "", "üüüüü"]),
    ("mood", "mood", "mood", ["sad", "so so"]),
    ("positive", "positive", "positive", ["7", "2147483647"]),
    ("pair", "pair", "pair", ['(1,"a b")', "(,)"]),
]
USER_TYPES = """create type mood as enum ('sad', 'so so');
                create domain positive as int check (value > 0);
                create type pair as (n int, t text)"""


@dataclass(frozen=True)
class Column:
    name: str
    base: str  # the name in pg_type of the type, or of an array's element type
    sql: str
    is_array: bool
    values: tuple[str | None, ...]
    stored: str = ""  # the column's type in a job's table, if it is not the usual one


def literal(value: str | None) -> str:
    return "null" if value is None else "'" + value.replace("'", "''") + "'"


def arrays_of(base: str, values: list[str]) -> tuple[str, ...]:
    """Returns arrays with each value, with a NULL, and with another lower bound."""
    comma = ";" if base == "box" else ","
    quoted = ['"' + v.replace("\\", "\\\\").replace('"', '\\"') + '"' for v in values]
    first = quoted[0]
    return (f"{{{first}{comma}{first}}}", "{}", f"{{NULL{comma}{first}}}",
            f"[0:0]={{{first}}}", *(f"{{{one}}}" for one in quoted[1:]))


def columns(db: Session) -> list[Column]:
    """Returns a column for each type in the server's catalog and for each of their array types."""
    catalog = db.sql("""
        select typname, typarray <> 0 from pg_type t
        where typnamespace = 'pg_catalog'::regnamespace and typtype in ('b', 'r', 'm')
          and not exists (select from pg_type e where e.typarray = t.oid) order by 1""")
    missing = [name for name, _ in catalog if name not in VALUES and name not in INTERNAL]
    assert not missing, f"add values for these types to {__file__}: {missing}"
    kinds = [(name, name, f'pg_catalog."{name}"', VALUES.get(name, []), has_array == "t")
             for name, has_array in catalog if name]
    found = []
    for name, base, sql, values, has_array in kinds + [(*v, True) for v in VARIANTS]:
        sql = "bit(1)" if name == "bit" else sql
        found.append(Column(f"c_{name}", base, sql, False, tuple(values)))
        if has_array:
            found.append(Column(f"a_{name}", base, sql + "[]", True,
                                arrays_of(base, values) if values else ()))
    return found
