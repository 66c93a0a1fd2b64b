# SPDX-License-Identifier: Apache-2.0
"""Edits of a service's jobs, and the record of which version of a job has which of them."""

import re
from collections import defaultdict
from dataclasses import dataclass, field
from typing import NamedTuple


class Edit(NamedTuple):
    """A change of a job's file. Deploying it a second time undoes it."""

    job: str
    replacements: dict[str, str]
    in_place: bool = True  # whether a reload can apply it
    rows: str | None = None  # the model's name for the keyed output that it redefines
    # Whether it changes what a record publishes or schedules. The model must then know which
    # records the old code has processed, so the load rests during the change.
    has_effects: bool = False
    by_record: bool = False  # whether it feeds a table, and the model can apply it from now on
    adds_table: bool = False
    sets_deadlines: bool = False
    is_defect: bool = False  # whether it makes every record fail
    is_automatic: bool = False  # whether only a job with automatic versions gets it


DEFECT = ':where(function() error "a defect" end)'


def defect(job: str, replacements: dict[str, str]) -> Edit:
    return Edit(job, replacements, is_defect=True, is_automatic=True)


@dataclass
class Version:
    """What a job database holds: the code, and results of the code that it had earlier."""

    number: int = 1
    edits: frozenset[str] = frozenset()
    # For each edit and record, whether the edit was in force when this version read the record.
    history: dict[str, dict] = field(default_factory=lambda: defaultdict(dict))
    is_automatic: bool = False  # whether the server chooses the number instead
    first_record: int = 0  # the earlier ones had expired when the tables were computed

    def had(self, edit: str, record) -> bool:
        return self.history[edit].setdefault(record, edit in self.edits)

    def is_mixed(self) -> bool:
        """Returns whether a record has been read by other code than the version has now."""
        return any((edit not in self.edits) in had.values() for edit, had in self.history.items())

    def text(self, original: str, edits: dict[str, Edit]) -> str:
        text = re.sub(r"version = 1\b", f"version = {self.number}", original, count=1)
        if self.is_automatic:
            text = re.sub(r"version = \d+(, edition = 4)?", "edition = 5", text, count=1)
        for name in sorted(self.edits):
            for old, new in edits[name].replacements.items():
                assert text.count(old) == 1, f"{name}: {old}"
                text = text.replace(old, new)
        return text
