# SPDX-License-Identifier: Apache-2.0
"""Negative controls: the oracle must notice each sabotage of a target that has passed."""

import json

from tests.model.targets.oracle import Violation, may_refuse
from tests.model.targets.rounds import Case

ONE = "where id = (select id from {t} limit 1)"
# The invariant, the table, the feature that it needs, and a statement.
STATEMENTS = [
    ("equal", "items", None, "update {t} set n = 999 " + ONE),
    ("equal", "items", None, "delete from {t} " + ONE),
    ("once", "log", None, "insert into {t} (id, n) values (1, 1)"),
    ("once", "log", None, "delete from {t} " + ONE),
    ("untouched", "items", "from-application", "update notes_{t} set id = null"),
    ("untouched", "items", "defaults", "update {t} set memo = default"),
    ("effects", "items", "defaults", "update {t} set local = local + '1h'"),
    ("effects", "items", "audit", "delete from audit_{t}"),
]


def notices(invariant: str, check, *arguments) -> bool:
    try:
        check(*arguments)
    except Violation as violation:
        return violation.invariant == invariant
    return False


def notices_statement(c: Case, invariant: str, sql: str) -> bool:
    c.db.sql("reset role; begin; set local session_replication_role = replica")  # no triggers
    try:
        c.sql(sql)
        return notices(invariant, c.oracle.check, c.letters, False)
    finally:
        c.db.sql("rollback")


def notices_letter(c: Case) -> bool:
    keys = [json.dumps([row.id.sent]) for row in c.model.rows.get("items", {}).values()]
    letters = [{"class": "sink", "topic": "items", "key": key, "message": ""} for key in keys]
    return notices("parked", c.oracle.check, letters, True)


def unnoticed(cases: list[Case]) -> list[str]:
    """Returns the sabotages that were noticed in none of the cases."""
    tables = [(c, t) for c in cases for t in c.target.tables.values()]
    results = {
        f"{invariant}: {sql}": any(
            notices_statement(c, invariant, sql.format(t=name))
            for c, t in tables
            if t.name == name and feature in (None, *t.has)
        )
        for invariant, name, feature, sql in STATEMENTS
    }
    results["valid rows are parked"] = any(notices_letter(c) for c in cases if not c.letters)
    results["dead letters are not listed"] = any(
        notices("equal", c.oracle.check, [], False) for c in cases
    )
    results["a plain table is refused"] = any(
        notices("refused", c.oracle.check_refusal, t.name) for c, t in tables if not may_refuse(t)
    )
    results["false drift"] = notices("drift", cases[0].oracle.check_drift, ["has 1 extra row"])
    results["a missing or false warning"] = all(
        notices("warned", c.oracle.check_warnings, {"" if c.oracle.losable else "outputs-missing"})
        for c in cases
    )
    results["a false report of a guess"] = any(
        notices("guessed", c.oracle.check_guesses, {"target-value-ambiguous"}) for c in cases
    )
    return [name for name, is_noticed in results.items() if not is_noticed]
