# SPDX-License-Identifier: Apache-2.0
"""How the operator deploys a job with automatic versions, and what each exit code promises."""

import json
import re
from collections.abc import Callable
from itertools import count
from typing import NamedTuple

from tests.model.lifecycle.edits import Version
from tests.model.lifecycle.machines import Machine, Unavailable
from tests.model.lifecycle.oracle import Violation
from tests.support.server import Result

FAILED = "failed"  # stands among the codes of questions for a build that has been abandoned
REFUSED = "refused"  # the same for earlier code with `version`, to which no rollback leads
ADVICE = r"`leat switch \w+ --accept`|`leat reload|the build is abandoned"


class Live(NamedTuple):
    code: str  # its digest
    number: int


class Deployer:
    """The methods that deploy return the codes of leat's questions, or none if the code is live."""

    def __init__(self, operator):
        self.operator, self.life = operator, operator.life
        self.reporter: Machine | None = None  # the node whose status has the question of its file

    def shards(self, job: str) -> list[dict]:
        m, path = self.operator.terminal(), f"/v1/jobs/{job}/deploy?shard="
        first = self.life.clients.get(m, f"{path}0")
        others = range(1, first.get("shards", 1))
        shards = [first, *(self.life.clients.get(m, f"{path}{i}") for i in others)]
        if any("code" not in shard for shard in shards):
            raise Unavailable(f"job {job} is not loaded: {shards}")
        return shards

    def live(self, job: str) -> Live:
        """Returns what runs. All shards must agree, as they do whenever no command is running."""
        shards = self.life.wait("progress", lambda: self.shards(job))
        found = {Live(shard["code"], shard["runs"]) for shard in shards}
        if len(found) > 1:
            raise Violation("deployed", f"the shards of {job} run different code: {shards}")
        return found.pop()

    def outcome(self, result: Result, causes: set[str]) -> set[str]:
        """Raises Unavailable if the command is to be repeated."""
        reports = [json.loads(line) for line in result.out.splitlines() if line.strip()]
        if result.code == 0:
            self.life.note(" ".join(str(r.get("decision", "")) for r in reports))
            return set()
        if result.code == 4:  # `leat switch` reports a held build for each shard
            asked = [q for r in reports for q in r.get("questions", [])]
            asked += [q for r in reports for q in r.get("rebuild", {}).get("diagnostics", [])]
            self.life.note(f"because: {[q['message'] for q in asked]}")
            if not asked or any(q["code"] not in causes for q in asked):
                raise Violation("asked", f"the model knows no cause for {asked or result}")
            return {q["code"] for q in asked}
        if any(report.get("outcome") == FAILED for report in reports):
            if FAILED in causes:
                return {FAILED}
            if not self.operator.fault and not self.life.sick:
                raise Violation("deployed", f"correct code has failed: {result}")
        if REFUSED in causes and "cannot catch up" in result.err:
            return {REFUSED}
        raise Unavailable(str(result))

    def run(self, words: list[str], causes: set[str], is_done: Callable = lambda: False):
        attempts = count()

        def attempt():
            if next(attempts) and is_done():
                return set()
            m = self.reporter if words[0] == "switch" else self.operator.terminal()
            result = self.operator.command(m, *words, "--json")
            if result.code and "`leat nodes raise`" in result.out + result.err:
                m.admin("nodes", "raise")
            return self.outcome(result, causes)

        return self.life.wait("advice", attempt)

    def deploy(self, job: str, version: Version, by: str, options: list[str], causes: set[str]):
        if by == "deploy":
            return self.run([*self.operator.checkout(job, version), *options], causes)
        self.operator.save(job, version)
        if by == "file":
            return self.run(["reload", job, *options], causes)
        if options:
            return self.run(["switch", job, *options], causes)
        return self.restart(job, causes)

    def restart(self, job: str, causes: set[str]) -> set[str]:
        """Restarts the nodes in turn, which must deploy the saved file, or report why not."""
        life, before = self.life, self.live(job).code
        # A node that restarts after it has abandoned a build only knows that the file differs.
        advice = ADVICE + "|reload the job to deploy this file" * (FAILED in causes)
        for m in life.rng.sample(life.hosting.nodes, life.hosting.size):
            life.wait("progress", life.hosting.check_redundancy)
            self.operator.restart(m)
            life.wait("progress", lambda: life.clients.status(m))

        def find_problem() -> str | None:
            shards = self.shards(job)
            if all(shard["code"] != before and "wanted" not in shard for shard in shards):
                return None
            for self.reporter in life.healthy():
                for problem in life.problems(self.reporter):
                    if problem["job"] == job and re.search(advice, problem["sentence"]):
                        return problem["sentence"]
            raise Unavailable(f"a restart neither deploys the file nor says why: {shards}")

        if (problem := life.wait("deployed", find_problem)) is None:
            return set()
        life.note(f"the status says: {problem}")
        return self.run(["switch" if "`leat switch" in problem else "reload", job], causes)

    def roll_back(self, job: str, to: Live, options: list[str], causes: set[str]) -> set[str]:
        def is_done() -> bool:
            """A rollback that has lost its response may be complete, and a second goes further."""
            shards = self.shards(job)
            if any(shard.get("rebuild", {}).get("state") == "building" for shard in shards):
                raise Unavailable(f"the rollback of {job} continues: {shards}")
            return all(shard["code"] == to.code for shard in shards)

        return self.run(["rollback", job, *options], causes, is_done)
