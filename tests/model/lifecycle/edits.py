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


@dataclass
class Version:
    """What a job database holds: the code, and results of the code that it had earlier."""

    number: int = 1
    edits: frozenset[str] = frozenset()
    # For each edit and record, whether the edit was in force when this version read the record.
    history: dict[str, dict] = field(default_factory=lambda: defaultdict(dict))

    def had(self, edit: str, record) -> bool:
        return self.history[edit].setdefault(record, edit in self.edits)

    def text(self, original: str, edits: dict[str, Edit]) -> str:
        text = re.sub(r"version = 1\b", f"version = {self.number}", original, count=1)
        for name in sorted(self.edits):
            for old, new in edits[name].replacements.items():
                assert text.count(old) == 1, f"{name}: {old}"
                text = text.replace(old, new)
        return text
