# SPDX-License-Identifier: Apache-2.0
"""The oracle: what each output must contain, and what it may contain on the way there.

Clients repeat every input until it is acknowledged, so a service's model knows all inputs. It
updates the outputs below before an input is sent. A comparison has three outcomes: equal, `Behind`,
or a `Violation` that no waiting can cure.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable

from tests.model.lifecycle.machines import Unavailable

INVARIANTS = {
    "durable": "Nothing that was acknowledged or served is lost.",
    "correct": "No output has a value that no prefix of the inputs gives, and none repeats.",
    "reply": "A command's reply is that of its only execution.",
    "progress": "All outputs become complete, also during a fault that the hosting survives.",
    "fresh": "No node keeps answering with old rows.",
    "status": "The status reports a fault while it lasts, and no longer.",
    "probe": "A node passes the load balancer's probe if and only if it serves.",
    "login": "A valid secret is never refused, and a removed one is.",
    "alive": "No server crashes, and one that exits says what to do.",
    "owed": "Across a change, each owed effect happens once, unless leat has said otherwise.",
    "keyed": "After a change, every keyed output becomes equal to the table that serves.",
    "deployed": "After exit code 0 the new code is live on all shards, and otherwise the old code.",
    "asked": "A deployment asks if results are at risk, and only then.",
    "erased": "After a purge, no node stores or serves an erased value, whatever happens later.",
    "advice": "A change or a restore succeeds if the operator does what leat says.",
}


class Violation(Exception):
    def __init__(self, invariant: str, detail: str):
        assert invariant in INVARIANTS
        super().__init__(f"{invariant}: {detail}")
        self.invariant = invariant


class Behind(Unavailable):
    """An output is not complete. If it stays so, that violates `invariant`, where one is given."""

    def __init__(self, detail: str, invariant: str | None = None):
        super().__init__(detail)
        self.invariant = invariant


class Rows:
    """A keyed output. `read` returns rows, whose first column is the key.

    With `ordered`, the row of a key goes through known versions. Otherwise it depends on the order
    in which several inputs are read, and only its last version is known.
    """

    def __init__(self, name: str, place: str, read: Callable, ordered: bool = True):
        self.name, self.place, self.read, self.ordered = name, place, read, ordered
        self.versions: dict[object, list[tuple | None]] = defaultdict(lambda: [None])
        self.floor: dict[object, int] = {}  # the oldest version that may still be served
        self.is_changing = False  # from a change of the service until all is complete again
        self.is_redefined = False  # meanwhile, rows of other code or of an earlier time may appear
        self.is_incomplete = False  # leat has said so, and any earlier version may remain
        # leat has said so for this episode. A key that is then stale may stay so until it is right.
        self.may_miss_changes = False
        self.stale: set = set()

    def get(self, key) -> tuple | None:
        return self.versions[key][-1] if key in self.versions else None

    def put(self, key, row: tuple | None):
        if row != self.get(key):
            self.versions[key].append(row)

    def add(self, key, *amounts: int):
        old = self.get(key) or (0,) * len(amounts)
        self.put(key, tuple(a + b for a, b in zip(old, amounts, strict=True)))

    def replace(self, rows: dict):
        for key in [*self.versions, *rows]:
            self.put(key, rows.get(key))

    def raise_floor(self):
        self.floor = {key: len(versions) - 1 for key, versions in self.versions.items()}
        self.is_changing = self.is_redefined = self.may_miss_changes = False

    def compare(self, rows: Iterable[tuple]):
        rows = list(rows)
        found = {row[0]: tuple(row[1:]) for row in rows}
        if len(found) != len(rows):
            raise Violation("correct", f"{self.name} has a key twice: {rows}")
        behind, ordered = None, self.ordered and not self.is_redefined
        invariant = "keyed" if self.is_changing and self.place != "table" else None
        for key in [*found, *self.versions]:
            row, versions = found.get(key), self.versions.get(key, [None])
            if row == versions[-1] and not self.may_miss_changes:
                self.stale.discard(key)
            if row == versions[-1] or (self.is_incomplete and row in versions):
                continue
            if self.may_miss_changes:
                self.stale.add(key)
            if key in self.stale:
                continue
            detail = f"{self.name}[{key}] is {row} instead of {versions[-1]}"
            if ordered and row not in versions:
                raise Violation("correct", detail)
            if ordered and row not in versions[self.floor.get(key, 0) :]:
                raise Violation("durable", f"{detail}, although a later version was served")
            behind = behind or Behind(detail, invariant)
        if behind:
            raise behind


def canonical(value) -> str:
    """Returns the same string for equal values, whatever the order of their fields."""
    return json.dumps(value, sort_keys=True, default=repr)


class Log:
    """An output that only grows, in order for each key. `read` returns pairs of key and value."""

    def __init__(self, name: str, place: str, read: Callable):
        self.name, self.place, self.read = name, place, read
        self.values: dict[object, list] = defaultdict(list)
        self.floor: dict[object, int] = {}
        self.is_changing = False
        self.repeats: dict[object, Counter] = defaultdict(Counter)  # that leat has announced
        self.stalled: set = set()  # the keys for which the receiver fails

    def append(self, key, value):
        self.values[key].append(value)

    def raise_floor(self):
        self.floor = {key: len(values) for key, values in self.values.items()}
        self.is_changing = False

    def allow_repeats(self):
        """Lets each entry so far appear once more."""
        for key, values in self.values.items():
            self.repeats[key].update(map(canonical, values))

    def drop_missing(self, may_be_lost: Callable) -> list:
        """Stops expecting the entries that the output lacks now and has never had, if they may be
        lost. Returns them."""
        found, lost = list(self.read()), []
        for key, values in self.values.items():
            for value in values[self.floor.get(key, 0) :]:
                if may_be_lost(key, value) and (key, value) not in found:
                    values.remove(value)
                    lost.append(value)
        return lost

    def without_repeats(self, key, got: list) -> list:
        allowed, expected, rest = self.repeats[key].copy(), self.values.get(key, []), []
        for value in got:
            is_next = expected[len(rest) : len(rest) + 1] == [value]
            if not is_next and allowed[canonical(value)] and value in rest:
                allowed[canonical(value)] -= 1
            else:
                rest.append(value)
        return rest

    def compare(self, pairs: Iterable[tuple]):
        found = defaultdict(list)
        for key, value in pairs:
            found[key].append(value)
        behind, owed = [], "owed" if self.is_changing else None
        for key in [*found, *self.values]:
            got, expected = self.without_repeats(key, found.get(key, [])), self.values.get(key, [])
            for i, value in enumerate(got):
                if expected[i : i + 1] != [value]:
                    detail = f"{self.name}[{key}] has {value} at {i}, not {expected[i : i + 1]}"
                    if value in got[:i]:
                        detail = f"{self.name}[{key}] repeats {value} at {i}"
                    is_gap = value in expected[i:] and i < self.floor.get(key, 0)
                    raise Violation("durable" if is_gap else owed or "correct", detail)
            if len(got) < len(expected) and key not in self.stalled:
                detail = f"{self.name}[{key}] has {len(got)} of {len(expected)} entries"
                if len(got) < self.floor.get(key, 0):
                    raise Behind(f"{detail}, and had more before", "durable")
                behind.append(Behind(detail, owed))
        if behind:
            raise behind[0]
