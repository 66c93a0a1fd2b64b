# SPDX-License-Identifier: Apache-2.0
"""The oracle: compares a target's tables with the model, and asks for a reason for each refusal."""

import json
import re
from collections import Counter
from collections.abc import Callable

from tests.model.targets.tables import REWRITTEN, SPECIAL, UNKNOWN_KIND, Row, Table
from tests.model.targets.workload import Workload, record_key

INVARIANTS = {
    "equal": "A mirror differs from the job's table only by dead letters, or by allowed drift.",
    "drift": "`leat verify` counts exactly the rows that differ and are not dead letters.",
    "warned": "The status reports missing outputs exactly if an unlogged table has lost appends.",
    "guessed": "Before edition 5, the status reports an ambiguous spelling, and no plain one.",
    "once": "An appended row is there once, or is a dead letter, or is blocked by one.",
    "untouched": "The application's rows and columns stay as they are.",
    "effects": "Defaults, triggers, rules and sequences act as on the application's own writes.",
    "parked": "A row is parked only for a reason that the model knows.",
    "refused": "A table is refused only for such a reason, and before anything is written to it.",
    "progress": "A sink that has accepted its tables works off its queue.",
}


class Violation(Exception):
    def __init__(self, invariant: str, detail: str):
        assert invariant in INVARIANTS
        super().__init__(f"{invariant}: {detail}")
        self.invariant = invariant


def require(holds, invariant: str, detail: str):
    if not holds:
        raise Violation(invariant, detail)


def must_refuse(t: Table) -> bool:
    return t.is_exact and not t.is_mirror and "unlogged" in t.has


def may_refuse(t: Table) -> bool:
    if t.has.get("audit") == "rule" and "delivery-id" in t.has:
        return True  # ON CONFLICT does not work with such a rule
    return must_refuse(t) or t.type.may_refuse or (t.is_mirror and "rule" in t.has.values())


def rewritten(row: Row) -> Row:
    return (row._replace(n=REWRITTEN) if row.n == SPECIAL["rewrite"] else row).stored()


def is_invalid(t: Table, row: Row) -> bool:
    """Returns whether the row may be rejected whatever the other rows are."""
    rejecting = ["check", "not-null", "raise"] + ["skip"] * t.is_mirror
    rejecting += ["rewrite"] * (t.is_mirror and t.is_exact)
    return (
        any(value.may_park for value in (row.id, row.v))
        or any(f in t.has and row.n == SPECIAL[f] for f in rejecting)
        or ("to-application" in t.has and row.kind == UNKNOWN_KIND)
        or (t.has.get("partitions") == "gap" and row.id == t.gap)
    )


class Oracle:
    def __init__(self, model: Workload, sql: Callable):
        self.model, self.tables, self.sql = model, model.target.tables, sql
        self.notes: dict[str, list] = {}  # the application's references, by mirror
        self.cells: dict[tuple[str, str], dict] = {}  # its values, by table and column
        self.found: dict[str, dict[str, Row]] = {}
        self.parked: dict[str, dict[str, dict]] = {}
        self.drift: dict[str, int] = {}  # by mirror
        self.losable: set[str] = set()  # the appends to an unlogged table before a crash

    def note_crash(self):
        if "log" in self.tables and "unlogged" in self.tables["log"].has:
            self.losable = set(self.model.rows["log"])

    def check_warnings(self, codes: set[str]):
        require(("outputs-missing" in codes) == bool(self.losable), "warned", f"status: {codes}")

    def check_guesses(self, codes: set[str]):
        """A restart clears the warning, which a comparison then repeats only for mirrors."""
        tables = [t for t in self.tables.values() if t.guesses]
        may_warn = any(t.name in self.model.had_guess for t in tables)
        must_warn = any(
            row.v.guess and not row.v.may_park and key in self.found[t.name]
            for t in tables
            for key, row in self.model.rows[t.name].items()
            if t.is_mirror and key not in self.parked[t.name]
        )
        is_warned = "target-value-ambiguous" in codes
        require(must_warn <= is_warned <= may_warn, "guessed", f"status: {codes}")

    def check_drift(self, findings: list[str]):
        counts = re.findall(r"\d+ \w+(?= row)|not compared", " ".join(findings))
        wanted = [f"{n} changed" for n in self.drift.values() if n]
        require(counts == wanted, "drift", f"{findings}, not {wanted}")

    def write_as_application(self):
        for name, t in self.tables.items():
            if "from-application" in t.has:
                self.sql(f"insert into notes_{name} select id from {name} order by id limit 2")
                self.notes[name] = self.sql(f"table notes_{name} order by 1")
            if "defaults" in t.has:
                self.sql(f"update {name} set memo = 'mine'")
            for feature, column in ("defaults", "memo"), ("serial", "number"):
                if feature in t.has and "unlogged" not in t.has:
                    self.cells[name, column] = dict(self.sql(f"select id, {column} from {name}"))

    def sequences(self) -> list:
        where = "schemaname = current_schema and sequencename !~ '^log'"
        return self.sql(f"select sequencename, last_value from pg_sequences where {where}")

    def check_refusal(self, why: str) -> str:
        """Returns the name of the refused table."""
        named = [name for name, t in self.tables.items() if may_refuse(t) and name in why]
        require(named, "refused", f"for no known reason: {why}")
        require(not self.sql(f"table {named[0]}"), "refused", f"after rows were written: {why}")
        return named[0]

    def check(self, letters: list[dict], is_retried: bool):
        self.read(letters)
        self.check_untouched()
        for t in self.tables.values():
            (self.check_mirror if t.is_mirror else self.check_appends)(t)
            self.check_effects(t)
        for name, parked in self.parked.items():
            for key, letter in parked.items():
                t = self.tables[name]
                has_reason = self.has_reason(t, key) or (not is_retried and self.had_conflicts(t))
                require(has_reason, "parked", f"{name}[{key}]: {letter['message']}")

    def read(self, letters: list[dict]):
        for name in self.tables:
            rows = self.sql(f"select {', '.join(Row._fields)} from {name}")
            self.found[name], self.parked[name] = {row[0]: Row(*row) for row in rows}, {}
            require(len(rows) == len(self.found[name]), "once", f"{name} has a row twice")
        for letter in letters:
            require(letter["class"] == "sink", "parked", f"by the job: {letter}")
            if t := self.tables.get(letter["topic"]):
                [key] = (k for k in t.key.values if [k.sent] == json.loads(letter["key"]))
                self.parked[t.name][key.stored] = letter
            else:
                self.parked["log"][str(letter["value"]["id"])] = letter

    def check_mirror(self, t: Table):
        found, rows = self.found[t.name], self.model.rows[t.name]
        self.drift[t.name] = 0
        for key in sorted({*found, *rows} - {*self.parked[t.name]}):
            got, row = found.get(key), rows.get(key)
            wanted = row and (row.stored() if t.is_exact else rewritten(row))
            # A skipped row looks written if an action has changed it in the same transaction.
            may_look_written = not t.is_exact and "set" in t.has.get("to-mirror", "")
            if got and row and row.n == SPECIAL["skip"] and may_look_written:
                wanted = got._replace(parent=None)
            require(got == wanted, "equal", f"{t.name}[{key}] is {got}, not {wanted}")
            self.drift[t.name] += got != row.stored()

    def check_appends(self, t: Table):
        found, parked, rows = self.found["log"], self.parked["log"], self.model.rows["log"]
        require(not must_refuse(t), "once", "log is unlogged, and was not refused")
        require(found.keys() <= rows.keys(), "once", "log has a row that was never sent")
        blocked = set()
        for key, row in rows.items():
            if key in parked:
                blocked.add(record_key(row))
            # What the owner's trigger or rule makes of an insertion is its result.
            is_absent = record_key(row) in blocked or row.n == SPECIAL["skip"]
            got, wanted = found.get(key), None if is_absent else rewritten(row)
            is_lost = got is None and key in self.losable
            require(got == wanted or is_lost, "once", f"log[{key}] is {got}, not {wanted}")

    def check_untouched(self):
        require(len(self.sql("table kinds")) == 2, "untouched", "kinds has changed")
        for name, notes in self.notes.items():
            now = self.sql(f"table notes_{name} order by 1")
            require(now == notes, "untouched", f"notes_{name} has {now}, not {notes}")
        for (name, column), cells in self.cells.items():
            now = dict(self.sql(f"select id, {column} from {name}"))
            for key in cells.keys() - self.model.deleted[name]:
                detail = f"{name}[{key}].{column} is {now.get(key)}, not {cells[key]}"
                require(now.get(key) == cells[key], "untouched", detail)

    def check_effects(self, t: Table):
        if "defaults" in t.has:
            zone = self.model.target.zone
            wrong = self.sql(f"select from {t.name} where local <> at at time zone '{zone}'")
            require(not wrong, "effects", f"a default of {t.name} was not computed in {zone}")
        if "audit" not in t.has or "unlogged" in t.has:
            return
        audit, found = Counter(self.sql(f"table audit_{t.name}")), self.found[t.name]
        cascades = "cascade" in t.has.get("to-mirror", "")
        for key in {*found, *(key for _, key in audit)}:
            net, deletions = audit["INSERT", key] - audit["DELETE", key], audit["DELETE", key]
            if t.has["audit"] == "trigger" or (key in found and not t.is_mirror):
                require(net == (key in found), "effects", f"{t.name}[{key}] has {net} insertions")
            may_delete = key in self.model.deleted[t.name] or cascades
            require(may_delete or not deletions, "effects", f"{t.name}[{key}] was deleted once")

    def has_reason(self, t: Table, key: str, path: tuple = ()) -> bool:
        """Follows the rows that block a change, to one that is invalid. `path` finds cycles."""
        if (t.name, key) in path:
            return not self.can_swap(t) or any(name != t.name for name, _ in path)

        def stays(other: Table, row: Row, column: str) -> bool:
            wanted = self.model.rows[other.name].get(row.id)
            is_wanted = wanted and getattr(wanted.stored(), column) == getattr(row, column)
            return is_wanted or self.has_reason(other, row.id, (*path, (t.name, key)))

        row = self.model.rows[t.name].get(key)
        if row is None:
            return (key,) in self.notes.get(t.name, []) or any(
                child.parent == key and stays(other, child, "parent")
                for other in self.tables.values()
                for child in self.found[other.name].values()
                if t.name == "parents"
            )
        if is_invalid(t, row) or row.parent.stored not in (None, *self.found.get("parents", ())):
            return True
        waiting = (r for k, r in self.model.rows[t.name].items() if k in self.parked[t.name])
        is_taken = any(r.u == str(row.u) for r in self.found[t.name].values())
        if "unique" in t.has and is_taken and sum(r.u == row.u for r in waiting) > 1:
            return True  # the job has the value twice, so no swap can settle who gets it
        rivals = (r for r in self.found[t.name].values() if r.u == str(row.u) and r.id != key)
        return "unique" in t.has and any(stays(t, rival, "u") for rival in rivals)

    def can_swap(self, t: Table) -> bool:
        """Returns whether rows can exchange unique values with no step that someone would see."""
        observers = {"from-application", "defaults", "serial", "audit", "raise", "skip", "rewrite"}
        is_plain = t.name != "parents" and observers.isdisjoint(t.has)
        return t.has.get("unique") != "not deferrable" or is_plain

    def had_conflicts(self, t: Table) -> bool:
        """Returns whether another row may have blocked one of this table at an earlier time."""
        is_related = t.name == "parents" or "unique" in t.has or "to-mirror" in t.has
        return is_related and bool(
            self.model.invalid_share
            or self.notes
            or {"parents", "log"} <= self.tables.keys()
            or not all(self.can_swap(self.tables[name]) for name in self.model.swapped)
        )
