# SPDX-License-Identifier: Apache-2.0
"""Generates target tables: their features, their DDL, and the job that writes them.

    kinds ◄── any target ──► parents ◄── notes_parents        kinds, notes_* and audit_* belong
                             items   ◄── notes_items          to the application

`parents` and `items` are mirrors, and `log` is appended to. All have the columns of `Row`.
"""

import random
from typing import NamedTuple

from tests.model.targets.column_types import GUESSING_TYPES, KEY_TYPES, NULL, VALUE_TYPES, Value

# The values of `n` on which a feature acts.
SPECIAL = {"check": -1, "not-null": None, "raise": 101, "skip": 102, "rewrite": 103}
REWRITTEN, UNKNOWN_KIND = 104, 9
ZONES = ("UTC", "Asia/Tokyo", "America/St_Johns")
DEFERRED = "deferrable initially deferred"
ACTIONS = ["no action", f"no action {DEFERRED}", "restrict", "cascade", "set null", "set default"]
ACTIONS += ["cascade on update cascade"]
TYPES = {f"{t.leat} as {t.postgres}": t for t in VALUE_TYPES}
GUESSING = {f"{t.leat} as {t.postgres}": t for t in GUESSING_TYPES}
KEYS = {t.postgres: t for t in KEY_TYPES}

# Each feature has a probability, and variants. Those that may be refused are rarer, since they
# leave the other features of the job untested.
FEATURES = {
    "type": (0.6, [*TYPES, *2 * [name for name, t in TYPES.items() if not t.may_refuse]]),
    "key": (0.3, list(KEYS)[1:]),
    "unique": (0.35, ["not deferrable", "not deferrable", "deferrable", DEFERRED]),
    "to-mirror": (0.8, ACTIONS),
    "to-application": (0.15, ACTIONS),
    "from-application": (0.2, ACTIONS),
    "check": (0.2, [""]),
    "not-null": (0.1, [""]),
    "audit": (0.2, ["trigger"] * 5 + ["rule"]),
    "raise": (0.15, ["before", "after", "deferred"]),
    "skip": (0.08, ["trigger"] * 4 + ["rule"]),
    "rewrite": (0.08, ["before", "after", "deferred"]),
    "partitions": (0.25, ["hash", "default", "gap"]),
    "defaults": (0.25, [""]),
    "serial": (0.15, ["serial", "int generated always as identity"]),
    "generated": (0.1, [""]),
    "unlogged": (0.05, [""]),
    "delivery-id": (0.25, ["text", "uuid"]),
}
LAYOUTS = ["items"] * 3 + ["log"] * 2 + ["parents items", "items parents", "parents items log"]


class Row(NamedTuple):
    id: Value
    u: int | None  # unique in the job, unless the changes are invalid
    n: int | None
    kind: int
    parent: Value = NULL
    v: Value = NULL

    def sent(self) -> dict:
        cells = {k: v.sent if isinstance(v, Value) else v for k, v in self._asdict().items()}
        return {k: v for k, v in cells.items() if v is not None}

    def stored(self) -> Row:
        cells = (v.stored if isinstance(v, Value) else v for v in self)
        return Row(*(None if v is None else str(v) for v in cells))


def draw_features(rng: random.Random, name: str, layout: list[str]) -> dict[str, str]:
    has = {f: rng.choice(variants) for f, (p, variants) in FEATURES.items() if rng.random() < p}
    impossible = ["key", "from-application"] if name == "log" else ["delivery-id"]
    if name == "parents" or "parents" not in layout:
        impossible += ["to-mirror"]
    if name == "parents" or "from-application" in has:
        impossible += ["unlogged"]  # a logged table cannot reference it
    if "unique" in has or "delivery-id" in has:
        impossible += ["partitions"]  # a unique index must include the partition key
    return {f: variant for f, variant in has.items() if f not in impossible}


def literal(value) -> str:
    return "'" + str(value).replace("'", "''") + "'"


class Table:
    def __init__(self, name: str, has: dict[str, str], parent_key: str, edition: int):
        self.is_exact = edition >= 4  # the rule exact-targets
        self.name, self.has, self.is_mirror = name, has, name != "log"
        self.key, self.parent_key = KEYS[has.get("key", "bigint")], KEYS[parent_key]
        self.type = (TYPES | GUESSING)[has.get("type", "integer as bigint")]
        self.guesses = edition < 5  # without the rule plain-spellings
        self.type = self.type.with_guesses() if self.guesses else self.type
        self.gap = self.key.values[7]  # the key that may have no partition

    def declaration(self) -> str:
        columns = (
            f"id {self.key.leat}{' primary key' * self.is_mirror}, u integer, n integer, "
            f"kind integer, parent {self.parent_key.leat}, v {self.type.leat}"
        )
        return columns + ", event delivery_id" * ("delivery-id" in self.has)

    def ddl(self) -> list[str]:
        t, has = self.name, self.has
        optional = {
            "unique": "unique (u) {}",
            "to-mirror": "foreign key (parent) references parents on delete {}",
            "to-application": "foreign key (kind) references kinds on delete {}",
            "check": "check (n >= 0)",
            "defaults": "memo text not null default 'new', "
            "local timestamp default now(), at timestamptz default now()",
            "serial": "number {}",
            "generated": "twice bigint generated always as (2 * n) stored",
            "delivery-id": "event {} unique",
        }
        parts = [
            f"id {self.key.postgres}{' primary key' * self.is_mirror}, u bigint",
            f"n bigint{' not null' * ('not-null' in has)}, kind bigint",
            f"parent {self.parent_key.postgres}, v {self.type.postgres}",
            *(sql.format(has[f]) for f, sql in optional.items() if f in has),
        ]
        statements = self.storage(", ".join(parts))
        if action := has.get("from-application"):
            column = f"id {self.key.postgres} references {t} on delete {action}"
            statements.append(f"create table notes_{t} ({column})")
        return statements + self.triggers_and_rules()

    def storage(self, columns: str) -> list[str]:
        t, how = self.name, self.has.get("partitions")
        create = "create unlogged table" if "unlogged" in self.has else "create table"
        if how is None:
            return [f"{create} {t} ({columns})"]
        if how == "hash":
            method, bounds = "hash", [f"for values with (modulus 2, remainder {i})" for i in (0, 1)]
        elif self.is_mirror:
            keys = (literal(k.sent) for k in self.key.values if k != self.gap and not k.may_park)
            method, bounds = "list", [f"for values in ({', '.join(keys)})"]
        else:
            ranges = ((0, self.gap.sent), (self.gap.sent + 1, "maxvalue"))
            method, bounds = "range", [f"for values from ({a}) to ({b})" for a, b in ranges]
        bounds += ["default"] * (how == "default")
        return [
            f"create table {t} ({columns}) partition by {method} (id)",
            *(f"{create} {t}_{i} partition of {t} {bound}" for i, bound in enumerate(bounds)),
        ]

    def triggers_and_rules(self) -> list[str]:
        t, has, statements = self.name, self.has, []

        def trigger(name: str, when: str, body: str, events: str = "insert or update"):
            head = f"trigger {name} {when} {events} on {t}"
            if when == "deferred":
                head = f"constraint trigger {name} after {events} on {t} {DEFERRED}"
            if name in SPECIAL:
                body = f"if new.n = {SPECIAL[name]} then {body}; end if"
            statements.append(
                f"create function {name}_{t}() returns trigger language plpgsql "
                f"as $$ begin {body}; return new; end $$"
            )
            statements.append(f"create {head} for each row execute function {name}_{t}()")

        audit = f"insert into audit_{t} values"
        if "audit" in has:
            statements.append(f"create table audit_{t} (op text, id text)")
        if has.get("audit") == "trigger":
            body = f"{audit} (tg_op, coalesce(new.id, old.id))"
            trigger("audit", "after", body, "insert or update or delete")
        if has.get("audit") == "rule":
            statements.append(f"create rule a as on insert to {t} do {audit} ('INSERT', new.id)")
        if "raise" in has:
            trigger("raise", has["raise"], "raise exception 'not this one'")
        if has.get("skip") == "trigger":
            trigger("skip", "before", "return null")
        if has.get("skip") == "rule":
            where = f"where new.n = {SPECIAL['skip']}"
            statements.append(f"create rule s as on insert to {t} {where} do instead nothing")
        if has.get("rewrite") in ("after", "deferred"):
            trigger("rewrite", has["rewrite"], f"update {t} set n = {REWRITTEN} where id = new.id")
        if has.get("rewrite") == "before":
            trigger("rewrite", "before", f"new.n = {REWRITTEN}")
        return statements


class Target:
    """The tables of one seed, less the features in `without`, which are named TABLE.FEATURE."""

    def __init__(self, seed: int, edition: int, without: tuple[str, ...] = ()):
        rng = random.Random(seed)
        self.seed, self.without, self.zone = seed, without, rng.choice(ZONES)
        self.edition, self.is_exact = edition, edition >= 4
        layout = rng.choice(LAYOUTS).split()
        drawn = {t: draw_features(rng, t, layout) for t in layout}
        for t in layout:
            if "type" not in drawn[t] and rng.random() < 0.6:
                drawn[t]["type"] = rng.choice(list(GUESSING))
        has = {t: {f: v for f, v in drawn[t].items() if f"{t}.{f}" not in without} for t in layout}
        if not self.is_exact:  # the sink would wait until the trigger accepts the row
            has = {t: {f: v for f, v in has[t].items() if f != "raise"} for t in layout}
        parent_key = has.get("parents", {}).get("key", "bigint")
        self.tables = {t: Table(t, has[t], parent_key, edition) for t in layout}

    def parents_first(self) -> list[Table]:
        return sorted(self.tables.values(), key=lambda t: t.name != "parents")

    def ddl(self) -> str:
        kinds = "create table kinds (id bigint primary key); insert into kinds values (1), (2)"
        return ";\n".join([kinds, *(sql for t in self.parents_first() for sql in t.ddl())])

    def job(self, name: str) -> str:
        lines = [f'job "{name}" {{ version = 1, edition = {self.edition} }}']
        lines.append(f'local input = from "{name}"')
        for t in self.tables.values():
            if t.is_mirror:
                lines.append(f'table "{t.name}" "{t.declaration()}" :postgres "{name}"')
            else:
                options = f'{{ table = "log", columns = "{t.declaration()}" }}'
                lines.append(f'input:where "id ~= nil" :postgres("{name}", {options})')
        return "\n".join(lines) + APPLY_WRITES * ("items" in self.tables)


# A record has several writes, so that every commit of the job can satisfy the constraints.
APPLY_WRITES = """
input:map(function(record, ctx)
  for _, w in ipairs(record.writes or {}) do
    ctx.db[w.table]:delete(w.id)
    if w.row then ctx.db[w.table]:insert(w.row) end
  end
end)
"""
