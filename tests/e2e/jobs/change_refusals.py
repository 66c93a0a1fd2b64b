#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the words in which a changed job is refused, and follows their advice."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.jobs.rebuild_switchover import Case
from tests.support.server import leat, main

COUNT = 'from "in" :by "k" :aggregate { n = count()%s } :into "totals"'
OLD, NEW = COUNT % "", COUNT % ', total = sum "i"'
DEDUPE = 'from "in" :dedupe { by = "i", within = "1h" } :to "out"'
TICKS = 'every "1m" :set { k = "1" } :by "k" :aggregate { n = count() } :into "ticks"'
PROBLEM = ('j.lua:2: cannot change `aggregate` in place (total none → sum "i"): a new result '
           "would lack the earlier records. ")
ADVICE = ("Set version = %d to rebuild the job, or start, reload or deploy it with --from-now to "
          "keep the old results (`leat plan` lists all changes)")


class Refusals(Case):
    def begin(self, body: str = OLD) -> None:
        self.start(body)
        self.send(1, 2)

    def refused(self, *args: str) -> str:
        said = " ".join(self.run_leat(*args, code=1).split())
        self.assertNotRegex(said, r"\d\.db|from\[")
        return said

    def test_a_start(self) -> None:
        self.begin()
        path = self.save(1, NEW)
        self.restart()
        self.assertEqual(self.server.job("j")["why"], path[:-len("j.lua")] + PROBLEM + ADVICE % 2)
        self.server.args.append("--from-now")
        self.restart()
        self.send(3)

    def test_a_reload(self) -> None:
        self.begin()
        self.save(1, NEW)
        self.assertIn(PROBLEM + ADVICE % 2, self.refused("reload", "j"))
        self.run_leat("reload", "j", "--from-now")

    def test_a_deployment(self) -> None:
        self.begin()
        path = self.save(1, NEW)
        self.assertIn(PROBLEM + ADVICE % 2, self.refused("deploy", path))
        self.run_leat("deploy", path, "--from-now")

    def test_the_advised_version_is_not_one_that_was_rolled_back(self) -> None:
        self.begin()
        self.save(2, OLD)
        self.switch()
        self.run_leat("rollback", "j")
        path = self.save(1, NEW)
        self.assertIn(ADVICE % 3, self.refused("reload", "j"))
        self.assertIn(ADVICE % 3, self.refused("deploy", path))
        self.assertIn("Set version = 3 ", self.run_leat("plan", path, code=2))
        self.save(3, NEW)
        self.switch()

    def test_a_version_that_has_not_taken_over(self) -> None:
        self.begin()
        self.save(2, OLD)
        self.switch()
        self.run_leat("rollback", "j")
        self.save(2, NEW)
        self.assertIn(PROBLEM + ADVICE % 3, self.refused("switch", "j"))
        self.run_leat("reload", "j", "--from-now")
        self.switch()

    def test_a_removal(self) -> None:
        self.begin(DEDUPE)
        path = self.save(1, 'from "in" :to "out"')
        self.assertIn("j.lua: `dedupe` (formerly on line 2) was removed from the job. Put it back, "
                      "or start, reload or deploy it with --drop-removed",
                      self.refused("deploy", path))
        self.server.args.append("--drop-removed")
        self.restart()
        self.run_leat("deploy", path)

    def test_a_table_is_named_with_its_line(self) -> None:
        rows = 'local rows = table "rows" "i integer primary key, %s t integer"\n'
        self.begin(rows % "" + 'from "in" :into(rows)')
        self.save(1, rows % "k text not null," + 'from "in" :into(rows)')
        self.assertIn("j.lua:2: cannot add column k text not null to table rows in place: existing "
                      "rows would have no value for it. Give it a default, or set version = 2 to "
                      "rebuild the job (", self.refused("reload", "j"))

    def test_a_renamed_result_is_not_refused_for_its_column(self) -> None:
        self.begin(COUNT % ", a = count()")
        path = self.save(1, COUNT % ", b = count()")
        self.assertIn("cannot change `aggregate` in place (b none → count(); and 1 more): its "
                      "state has the old layout. Set version = 2", self.refused("deploy", path))

    def test_only_the_first_difference_is_shown(self) -> None:
        self.begin()
        self.save(1, COUNT % ', a = top(2, "i", { "k" }), b = count(), c = count()')
        self.assertIn('(a none → top "i"; and 2 more): a new result', self.refused("reload", "j"))

    def test_long_names_leave_room_for_the_reason_and_the_advice(self) -> None:
        self.begin()
        for name in ("z" * 60, "z" * 150, "z" * 400):
            self.save(1, COUNT % f', {name} = sum "{name}"')
            self.assertIn(": a new result would lack the earlier records. " + ADVICE % 2,
                          self.refused("reload", "j"))

    def test_a_test_is_advised_the_options_of_its_assertions(self) -> None:
        self.begin()
        self.save(1, NEW)
        path = self.server.file("old.lua", f'''job "j" {{ version = 1 }}\n{OLD}
            test("upgrade", function(t) t:send("in", {{ k = "a" }}) t:upgrade "j.lua" end)''')
        self.assertIn(PROBLEM + "Set version = 2 and deploy it with t:switch, or pass from_now = "
                      "true", " ".join(leat("test", path, code=1).out.split()))

    def test_a_test_of_automatic_versions_is_advised_to_deploy(self) -> None:
        self.begin()
        self.server.file("new.lua", f'job "j" {{ edition = 5 }}\n{NEW}')
        for call, said in (
                ('t:upgrade "new.lua"', "call t:deploy instead"),
                ('t:switch "new.lua"', "call t:deploy instead"),
                ('t:deploy "j.lua"', "call t:upgrade or t:switch"),
                ('t:deploy("new.lua", { asks = "" })', "expected a question, but there is none"),
                ('t:advance "2m" t:deploy "new.lua"', "t:deploy asks first: the new code"),
                ("t:rollback()", "has no earlier deployment")):
            path = self.server.file("old.lua", f'''job "j" {{ edition = 5 }}\n{OLD}
                {TICKS * ("advance" in call)}
                test("edit", function(t) t:send("in", {{ k = "a", i = 1 }}) {call} end)''')
            self.assertIn(said, " ".join(leat("test", path, code=1).out.split()))


if __name__ == "__main__":
    main()
