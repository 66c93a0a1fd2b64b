#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Differential test: a query has one outcome, however it is asked and its views are stored.

Each seed is a job with 100 queries, of edition 4 if it is even and otherwise of edition 3. The
server's answer over plain views is compared with those over materialized views and of a merge, and
with `leat check`, `leat test` and `leat query`. A second job compares dates and decimals in strings
with a model (string_comparisons.py).

    tests/model/views/query_paths.py --seed 1 --queries 5000
"""

import argparse
import json
import sys
from collections import Counter
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlencode

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.model.views.query_generator import TABLES, Generator, Query
from tests.model.views.string_comparisons import JOB, Comparisons
from tests.support.server import Answer, Server, leat

QUERIES_PER_JOB = 100
REFUSAL_CODES = {"sql-rejected", "sql-not-analyzed"}


class Outcome(NamedTuple):
    rows: list[dict[str, Any]]
    types: list[str]
    refusal: str = ""


def outcome_of(answer: Answer) -> Outcome:
    if answer.status != 200:
        return Outcome([], [], answer.json["error"].removeprefix("merge: "))
    return Outcome(answer.json, answer.headers["Leat-Types"].split(";"))


def lua(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"[{lua(k)}] = {lua(v)}" for k, v in value.items()) + "}"
    if isinstance(value, list):
        return "{" + ", ".join(map(lua, value)) + "}"
    return json.dumps(value, ensure_ascii=False)


def in_test(value: Any, kind: str) -> Any:
    """Returns a cell as a test states it: a time is in milliseconds."""
    if not kind.startswith("time") or not isinstance(value, str):
        return value
    since = datetime.fromisoformat(value) - datetime.fromtimestamp(0, UTC)
    micros = since // timedelta(microseconds=1)
    return micros / 1000 if micros % 1000 else micros // 1000


def says(output: str, message: str) -> bool:
    return "".join(message.split()) in "".join(output.split())


def values(q: Query) -> dict[str, str]:
    return {name: value for name, (_, value) in q.params().items()}


def forms(q: Query) -> dict[str, dict[str, str]]:
    found = {form: {"sql": q.sql.replace("@", form + "_")} for form in ("plain", "stored")}
    merge = q.sql.replace(f"@{q.view}", "rows")
    if "@" not in merge:
        found["merged"] = {"sql": f"select * from plain_{q.view}", "merge": merge}
    return found


class Run:
    def __init__(self, seed: int, count: int, counts: Counter[str]):
        self.seed, self.edition, self.counts = seed, 4 - seed % 2, counts
        generator = Generator(seed, self.edition)
        self.sends = [generator.record(key) for key in range(1, 9)]
        self.queries = [generator.query() for _ in range(count)]
        self.head = f'job "j" {{ edition = {self.edition} }}{TABLES}'
        for name, (sql, _) in generator.views.items():
            stored = {"materialized": True} | ({"key": "id"} if name in generator.keyed else {})
            for form, options in ("plain", ""), ("stored", lua(stored)):
                self.head += f'view "{form}_{name}" {lua(sql.replace("@", form + "_"))} {options}\n'
        self.job = self.head + "".join(
            self.declaration(f"{form}{i}", q, settings)
            for i, q in enumerate(self.queries)
            for form, settings in forms(q).items()
            if not q.is_invalid
        )
        self.assertions: list[str] = []
        self.server = Server("--topic", "in=1", command="run")

    def declaration(self, name: str, q: Query, settings: dict[str, Any]) -> str:
        settings = settings | {"params": {k: kind for k, (kind, _) in q.params().items()}}
        documents = [column for column, kind in q.kinds.items() if kind == "json"]
        if documents and self.edition < 4:  # the rule result-types
            settings["json"] = documents
        return f'query "{name}" {lua(settings)}\n'

    def expect(self, holds: bool, way: str, *details: object) -> None:
        if not holds:
            self.counts["failures"] += 1
            print(f"seed {self.seed}: {way}", *details, sep="\n    ", flush=True)

    def is_warned_of(self, q: Query) -> bool:
        """Returns whether `leat check` says that the forms of this query may differ."""
        job = self.head + self.declaration("q", q, forms(q)["stored"])
        checked = leat("check", self.server.file("one.lua", job), "--json", code=None)
        notes = json.loads(checked.out)["edition_notes"] if checked.code == 0 else []
        found = any(note["rule"] == "computed-affinity" for note in notes)
        self.counts["differences with a warning"] += found
        return found

    def compare_forms(self, name: str, q: Query, want: Outcome, got: Outcome) -> None:
        if not want.rows or len(want.rows) != len(got.rows):
            same = (want.rows, want.refusal) == (got.rows, got.refusal)
            self.expect(same or self.is_warned_of(q), name, q.sql, want, got)
            return
        for column, *types in zip(want.rows[0], want.types, got.types, strict=True):
            cells = [[row[column] for row in x.rows] for x in (want, got)]
            if self.edition < 4 and q.kinds.get(column) == "loose":  # the rule result-types
                cells, types = [[x and float(x) or 0.0 for x in side] for side in cells], []
            # The header says "any" where neither a declaration nor a value gives the type.
            same = repr(cells[0]) == repr(cells[1]) and len(set(types) - {"any"}) < 2
            self.expect(same or self.is_warned_of(q), f"{name}.{column}", q.sql, types, *cells)

    def compare_command(self, query: str, q: Query, want: Outcome) -> None:
        params = [f"--param={name}={value}" for name, value in values(q).items()]
        done = self.server.leat("query", "j", query, "--json", *params, code=None)
        if done.code == 0:
            same = not want.refusal and repr(json.loads(done.out)) == repr(want.rows)
        else:
            same = bool(want.refusal) and says(
                (done.out + done.err).replace('\\"', '"'), want.refusal
            )
        self.expect(same, "leat query", q.sql, want, done)

    def test(self, job: str, assertions: list[str]) -> Any:
        # The same bytes as for the server, since a json column keeps its text and sorts by it.
        sends = [f't:send("in", {lua(json.dumps(x))}, {{ raw = true }})' for x in self.sends]
        text = "\n".join([job, 'test("it", function(t)', *sends, *assertions, "end)"])
        return leat("test", self.server.file("test.lua", text), code=None)

    def compare_refusal(self, q: Query, settings: dict[str, str], want: Outcome) -> None:
        job = self.head + self.declaration("q", q, settings)
        checked = leat("check", self.server.file("one.lua", job), code=None)
        tested = self.test(job, [f't:query("q", {lua(values(q))}, {{}})'])
        outcomes = [(checked, int(q.is_invalid)), (tested, 1)]
        if self.edition < 4 and tested.code == 0:  # the rule served-test-queries
            self.expect("a server responds differently" in tested.out + tested.err, "test", tested)
            outcomes.pop()
        for done, code in outcomes:
            same = done.code == code and says(done.out + done.err, want.refusal)
            self.expect(same and want.refusal != "", "refusal", q.sql, want, done)

    def compare(self, i: int, q: Query, warned: set[str]) -> None:
        got = {
            form: outcome_of(
                self.server.request("POST", "/v1/jobs/j/sql", settings)
                if q.is_invalid
                else self.server.get(f"/q/j/{form}{i}?{urlencode(values(q))}")
            )
            for form, settings in forms(q).items()
        }
        for form, outcome in got.items():
            name = f"{form}{i}"
            self.compare_forms(name, q, got["plain"], outcome)
            is_warned = name in warned
            self.expect(q.is_invalid or is_warned == bool(outcome.refusal), "check", q.sql, outcome)
            rows = [
                {k: in_test(v, kind) for (k, v), kind in zip(x.items(), outcome.types, strict=True)}
                for x in outcome.rows
            ]
            if not outcome.refusal:
                self.assertions.append(f't:query("{name}", {lua(values(q))}, {lua(rows)})')
        form = "stored" if i % 3 else "plain"  # what takes a process is run for one form
        self.compare_command(forms(q)[form]["sql"] if q.is_invalid else f"{form}{i}", q, got[form])
        if q.is_invalid or got[form].refusal:
            self.compare_refusal(q, forms(q)[form], got[form])
        self.counts["refused" if got[form].refusal else "rows" if got[form].rows else "empty"] += 1

    def run(self) -> None:
        path = self.server.file("job.lua", self.job)
        checked = leat("check", path, "--json", code=None)
        self.expect(checked.code == 0, "the job does not load", checked)
        if checked.code != 0:
            self.server.close()
            return
        lines, found = self.job.split("\n"), json.loads(checked.out)["diagnostics"]
        warned = {lines[d["line"] - 1] for d in found if d["code"] in REFUSAL_CODES}
        names = {line.split('"')[1] for line in warned if line.startswith("query ")}
        self.server.args.insert(0, path)
        with self.server as server:
            position = server.produce("in", *self.sends)
            server.leat("query", "j", "select 1", "--min-position", position, "--wait", "60s")
            for i, q in enumerate(self.queries):
                self.compare(i, q, names)
            for part in range(3):  # all assertions together can exceed the size of a job file
                tested = self.test(self.job, self.assertions[part::3])
                self.expect(tested.code == 0, "leat test", tested)


def compare_with_model(run: Run) -> None:
    model, server = Comparisons(run.seed), Server("--topic", "in=1", command="run")
    server.args.insert(0, server.file("job.lua", f'job "j" {{ edition = {run.edition} }}{JOB}'))
    with server:
        position = server.produce("in", *map(model.record, model.rows))
        server.leat("query", "j", "select 1", "--min-position", position, "--wait", "60s")
        for _ in range(3 * len(run.queries)):
            case = model.case()
            if case.equates_in_row and run.edition < 4:  # the rule date-equality
                continue
            answer = server.request("POST", "/v1/jobs/j/sql", {"sql": case.sql})
            if answer.status == 400:
                run.counts["model: refused"] += 1
            elif case.warning in answer.headers.get("Leat-Remark", ""):
                run.counts["model: warned"] += 1
            else:
                run.counts["model: compared"] += 1
                got = [case.read(cell) for row in answer.json for cell in row.values()]
                run.expect(Counter(got) == Counter(case.want), "model", case.sql, case.want, got)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--queries", type=int, default=200)
    parser.add_argument("--print", action="store_true", help="print each job before it runs")
    args, counts = parser.parse_args(), Counter(failures=0)
    for seed, done in enumerate(range(0, args.queries, QUERIES_PER_JOB), args.seed):
        run = Run(seed, min(QUERIES_PER_JOB, args.queries - done), counts)
        if args.print:
            print(run.job)
        run.run()
        compare_with_model(run)
    print(dict(counts))
    return int(counts["failures"] > 0)


if __name__ == "__main__":
    sys.exit(main())
