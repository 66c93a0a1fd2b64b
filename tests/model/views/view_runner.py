# SPDX-License-Identifier: Apache-2.0
"""Runs many cases in one `leat test` process, and shrinks a failing one by delta debugging."""

import json
import os
import random
import re
import sqlite3
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from tests.model.views.view_case import Case, JobText, Model
from tests.model.views.view_generator import generate
from tests.model.views.view_shapes import SHAPES
from tests.model.views.view_writes import with_shuffled_columns, with_writes
from tests.support.server import binary

BATCH = 25
MIN_CHANGING_STEPS = 3
SHRINK_RUNS = 60
REFUSAL = re.compile(r"\.lua:\d+: view \w+: (?!.*(differs from|cannot be compared))")


class Failure(NamedTuple):
    case: Case
    kind: str  # "refused", "wrong" or "crash"
    message: str


def shape_case(name: str, steps: int, seed: int = 0) -> Case:
    """Returns the shape with the first writes from this seed on that change its rows."""
    for attempt in range(1000):
        case = with_writes(name, SHAPES[name], random.Random(f"{name} {seed} {attempt}"), steps)
        if Model(case).changing_steps() >= MIN_CHANGING_STEPS:
            return case
    raise AssertionError(f"no writes change the rows of the shape {name}")


def without_keys(case: Case) -> Case:
    return case._replace(views=[view._replace(keyless=True) for view in case.views])


def generated_case(seed: int, steps: int, keyless: bool = False) -> Case:
    """Returns the seed's first view whose rows change under its writes."""
    r = random.Random(seed)
    while True:
        case = with_writes(f"seed-{seed}", generate(r, keyless), r, steps)
        case = with_shuffled_columns(case, random.Random(f"columns {seed}"))
        try:
            if Model(case).changing_steps() >= MIN_CHANGING_STEPS:
                return case
        except sqlite3.OperationalError as error:
            # SQLite 3.40 refuses some valid joins with a RIGHT JOIN in a compound subquery.
            if "ON clause references tables to its right" not in str(error):
                raise


class Runner(NamedTuple):
    folds: bool = True
    flags: Sequence[str] = ()
    switches: str = ""  # for LEAT_FAIL
    ending: str = ""  # Lua statements at the end of each test

    def _process(self, cases: Sequence[Case]) -> list[Failure]:
        env = os.environ | ({"LEAT_FAIL": self.switches} if self.switches else {})
        with tempfile.TemporaryDirectory(prefix="leat-views-") as folder:
            files = [f"{i}/job.lua" for i in range(len(cases))]
            for i, case in enumerate(cases):
                JobText(case, self.folds).write(Path(folder, str(i)), self.ending)
            done = subprocess.run(
                [binary(), "test", "--json", *self.flags, *files],
                cwd=folder,
                env=env,
                capture_output=True,
                text=True,
                errors="replace",
                timeout=1800,
                check=False,
            )
        if done.returncode not in (0, 1) or "Sanitizer" in done.stderr:
            if len(cases) > 1:
                return [failure for case in cases for failure in self._process([case])]
            return [Failure(cases[0], "crash", f"exit {done.returncode}: {done.stderr[:1500]}")]
        results = {line["file"]: line for line in map(json.loads, done.stdout.splitlines())}
        failures = []
        for file, case in zip(files, cases, strict=True):
            if file not in results:
                reason = re.search(rf'"{re.escape(file)}:.*', done.stderr)
                failures.append(Failure(case, "refused", reason[0] if reason else done.stderr))
            elif not results[file].get("passed"):
                message = str(results[file].get("message"))
                kind = "refused" if REFUSAL.search(message) else "wrong"
                failures.append(Failure(case, kind, message))
        return failures

    def run(self, cases: Sequence[Case]) -> Iterator[Failure]:
        for start in range(0, len(cases), BATCH):
            yield from self._process(cases[start : start + BATCH])

    def shrink(self, failure: Failure) -> Failure:
        """Removes ever smaller runs of writes for as long as the case still fails."""
        case = failure.case
        writes = [(i, write) for i, step in enumerate(case.steps) for write in step]
        size, runs = len(writes), 0
        while size >= 1 and runs < SHRINK_RUNS:
            end = len(writes)
            while end > 0 and runs < SHRINK_RUNS:
                kept = writes[: max(0, end - size)] + writes[end:]
                numbers = sorted({i for i, _ in kept})
                steps = [[write for i, write in kept if i == n] for n in numbers]
                filled = sum(n < case.filled for n in numbers)
                found = self._process([case._replace(steps=steps, filled=filled)])
                if found and found[0].kind == failure.kind:
                    writes, failure = kept, found[0]
                end, runs = end - size, runs + 1
            size //= 2
        return failure

    def report(self, failures: Sequence[Failure], out: Path, shrunk: int = 1) -> None:
        """Saves each failure as a job file and prints it, the shortest SQL first."""
        for i, failure in enumerate(sorted(failures, key=lambda f: f.case.size())):
            case, kind, message = self.shrink(failure) if i < shrunk else failure
            file = JobText(case, self.folds).write(out / case.name, self.ending)
            print(f"{kind.upper()} {case.name}: {' '.join(['leat test', *self.flags])} {file}")
            for view in case.views:
                print(f"    {view.name} ({', '.join(view.key)}): {view.sql}")
            print("    " + "\n    ".join(message.strip().splitlines()[:8]), flush=True)
