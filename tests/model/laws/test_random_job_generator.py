# SPDX-License-Identifier: Apache-2.0
"""Tests of the generator itself: it covers the language, and each oracle can fail."""

import os
import re
import subprocess
import sys
import tempfile
import unittest
from itertools import product
from pathlib import Path
from unittest import mock

import edit_oracles
import edited_runs
import generate_random_jobs
import lookup_runs
import parked_runs
import receiver_runs
import rejected_runs
import respelled_runs
import run_check_random_jobs
import search_runs
import shrink_failing_job
import table_runs
from list_job_language_features import NOT_GENERATED, Language
from property_test_leat_runner import Engine, Objections, Result
from random_job_builder import Unfit

LEAT = os.path.abspath(os.environ.get("LEAT", "build/leat"))


def setUpModule():
    global DIRECTORY, LANGUAGE, PAIRS
    temporary = tempfile.TemporaryDirectory(prefix="leat-laws-")
    unittest.addModuleCleanup(temporary.cleanup)
    DIRECTORY = Path(temporary.name)
    LANGUAGE = Language(LEAT, DIRECTORY)
    PAIRS = {form: LANGUAGE.pairs(form) for form in generate_random_jobs.FORMATS}


class Regressions(unittest.TestCase):
    def test_sinks_with_shards(self):
        seeds = (7310082, 7310737, 7311214)
        jobs = [generate_random_jobs.draw(LANGUAGE, seed, PAIRS) for seed in seeds]
        for verdict in run_check_random_jobs.judge(Engine(LEAT, DIRECTORY), jobs):
            self.assertEqual((verdict.notes["shards"], verdict.failures), ("compared", []))

    def test_timers_that_only_read_their_sum(self):
        some = [generate_random_jobs.draw(LANGUAGE, seed, PAIRS) for seed in (333, 1881, 2357)]
        for verdict in edited_runs.judge(Engine(LEAT, DIRECTORY), some, may_deploy=False):
            self.assertEqual((bool(verdict.notes["announced"]), verdict.failures), (True, []))

    def test_spellings_that_are_retracted(self):
        some = [job for job in jobs("json", "spellings", count=100, without=("msgpack",))
                if job.reads_changelog]
        verdicts = run_check_random_jobs.judge(Engine(LEAT, DIRECTORY), some)
        self.assertEqual([f for v in verdicts for f in v.failures], [])


class Coverage(unittest.TestCase):
    def test_every_operator_setting_and_pair_is_generated(self):
        used, covered = set(), {form: set() for form in PAIRS}
        for seed in range(1, 2 * len(PAIRS) * (max(map(len, PAIRS.values())) + 1)):
            job = generate_random_jobs.draw(LANGUAGE, seed, PAIRS)
            run_check_random_jobs.runs_of(job)
            used |= job.used
            covered[job.recipe.format] |= job.pairs
        advice = ("add a rule, or a reason to NOT_GENERATED or NOT_COMBINED in "
                  "list_job_language_features.py")
        self.assertEqual(sorted(LANGUAGE.required() - used), [], advice)
        for form, pairs in PAIRS.items():
            self.assertEqual([p for p in pairs if p not in covered[form]], [], advice)

    def test_each_exclusion_names_something(self):
        for pattern in NOT_GENERATED:
            self.assertTrue(LANGUAGE.matching(pattern), pattern)

    def test_a_seed_repeats_its_job(self):
        command = [sys.executable, Path(__file__).with_name("main.py"), "--leat", LEAT]
        texts = {
            subprocess.check_output(
                [*command, "--print", "--jobs", "60"], env=os.environ | {"PYTHONHASHSEED": seed}
            )
            for seed in ("1", "2")
        }
        self.assertEqual(len(texts), 1)


class Sabotaged(Engine):
    """Runs jobs whose source has been changed without updating the model."""

    def __init__(self, old, new):
        super().__init__(LEAT, DIRECTORY)
        self.old, self.new = old, new

    def run(self, runs):
        return super().run([r._replace(text=r.text.replace(self.old, self.new)) for r in runs])


class WrongFastPath(Sabotaged):
    """Changes the source only while the fast paths are on."""

    def run(self, runs):
        return Engine.run(self, runs) if "plain" in self.switches.split(",") else super().run(runs)


def jobs(form, *words, count=6, without=("changelog", "msgpack", "ttl", "latest")):
    found, seed = [], 0
    while len(found) < count:
        seed += 1
        steps = (generate_random_jobs.Step(w, seed * 10 + i, "abcdef"[i]) for i,
                 w in enumerate(words))
        try:
            job = generate_random_jobs.build(LANGUAGE,
                                             generate_random_jobs.Recipe(seed, form, tuple(steps)))
        except Unfit:
            continue
        if not any(word in job.text() for word in without):
            found.append(job)
    return found


class Controls(unittest.TestCase):
    def caught(self, some, old, new):
        verdicts = run_check_random_jobs.judge(Sabotaged("", ""), some)
        self.assertEqual([f for v in verdicts for f in v.failures], [])
        verdicts = run_check_random_jobs.judge(Sabotaged(old, new), some)
        return {(f.law, f.what) for v in verdicts for f in v.failures}

    def before_output(self, step, form="json"):
        return self.caught(jobs(form, "from", "set"), ":to(", f"{step}:to(")

    def test_changed_digits(self):
        step = ":map(function(v) return type(v.m0) == 'number' and with(v, { m0 = 3 }) or v end)"
        self.assertIn((1, "a value has changed"), self.before_output(step))

    def test_dropped_null(self):
        step = ":map(function(v) local c = copy(v) c.m0 = v.m0 return c end)"
        self.assertIn((1, "a null is dropped or added"), self.before_output(step))

    def test_changed_protobuf_field(self):
        step = ":map(function(v) return v.mnanos and with(v, { mnanos = v.mnanos + 1 }) or v end)"
        found = self.caught(jobs("protobuf", "from", "set", count=12), ":to(", f"{step}:to(")
        self.assertIn((1, "a value has changed"), found)

    def test_dependence_on_the_clock(self):
        found = self.before_output(':set { n = "$now" }', "avro")
        self.assertIn((2, "differs from the live run"), found)

    def test_late_inside_the_job(self):
        some = jobs("json", "from", "window", "aggregate", "into")
        found = self.caught(some, ":window(", ':time "$time - 600000":window(')
        self.assertIn((2, "a record is late inside the job"), found)

    def test_failed_record_that_never_runs(self):
        found = self.caught(jobs("json", "from", "lag"), "ctx:retry()", "return nil")
        self.assertEqual({x for x in found if x[0] != 9}, {(3, "differs from the live run")})

    def test_lost_record(self):
        found = self.before_output(':where "id % 2 == 0"')
        self.assertIn((4, "differs from the batch result"), found)

    def test_stale_changelog(self):
        some = jobs("json", "from", "aggregate", "changes")
        step = ":map(function(v, ctx) return ctx.key ~= 'a' and v or nil end)"
        found = self.caught(some, ":to(", f"{step}:to(")
        self.assertIn((4, "differs from its changelog"), found)

    def test_lost_request(self):
        found = self.caught(jobs("json", "from", "http"), ":http(", ':where "id % 2 == 0":http(')
        self.assertIn((4, "differs from the batch result"), found)

    def test_lost_row_in_postgres(self):
        step = ':where "id % 2 == 0":postgres('
        found = self.caught(jobs("json", "from", "postgres", count=3), ":postgres(", step)
        self.assertEqual(found, {(0, "the job does not run")})

    def test_only_a_warning_exempts(self):
        some = jobs("json", "from", "set", count=1)
        some += jobs("json", "from", "into", "changes", "aggregate", count=1)
        verdicts = run_check_random_jobs.judge(Sabotaged("", ""), some)
        self.assertEqual([4 in v.exempt for v in verdicts], [False, True])


class Families(unittest.TestCase):
    """`leat check` gets the original source, so it does not warn of what a control breaks."""

    def caught(self, words, old, new, wanted=lambda job: True, count=4):
        some = [job for job in jobs("json", *words, count=60, without=()) if wanted(job)][:count]
        kinds = []
        for engine in (Sabotaged("", ""), Sabotaged(old, new)):
            verdicts = run_check_random_jobs.judge(engine, some)
            kinds.append({(v.job.recipe.seed, f.law, f.pace) for v in verdicts for f in v.failures})
        return {kind[1:] for kind in kinds[1] - kinds[0]}

    def test_lookup_of_an_expired_row(self):
        found = self.caught(("from", "lookup"), '"7250ms after', '"9d after',
                            lambda job: "7250" in job.text() and "view" not in job.text())
        self.assertIn((4, "live"), found)

    def test_lookup_that_depends_on_another_source(self):
        engine = Unwarned(LEAT, DIRECTORY)
        some = [job for job in jobs("json", "from", "lookup", count=60) if job.sources == 2][:4]
        verdicts = run_check_random_jobs.judge(engine, some)
        self.assertIn((2, "apart"), {(f.law, f.pace) for v in verdicts for f in v.failures})

    def test_deletion_lost_after_changes(self):
        found = self.caught(("from", "follow"), ":changes()", ':changes():where "id > 0"',
                            lambda job: not re.search(r':(map|where|by)|"id" }\)', job.text()), 8)
        self.assertIn((4, "live"), found)

    def test_wrong_balance_in_evolve(self):
        found = self.caught(("entity",), "+ dec(e.data.amount)", "+ dec(e.data.amount) + 1",
                            lambda job: "+ dec(" in job.text(), 2)
        self.assertIn((4, "live"), found)

    def test_state_that_a_rebuild_does_not_repeat(self):
        found = self.caught(("entity",), '"data.until_ms"', 'until_ms = "$now"',
                            lambda job: "dec(" in job.text(), 2)
        self.assertIn((0, "rebuild"), found)

    def test_spelling_that_is_not_counted(self):
        step = ":map(function(v) return v.o ~= '01.500' and v or nil end)"
        found = self.caught(("spellings",), ":by(", f"{step}:by(",
                            lambda job: "dec(" not in job.text() and not job.reads_changelog
                            and any(x.record.value["o"] == "01.500" for x in job.inputs), 2)
        self.assertIn((4, "live"), found)

    def test_total_that_never_existed(self):
        found = self.caught(("totals",), ":changes({ latest = true })", ":changes()",
                            lambda job: "latest = true" in job.text() and "explode" in job.text())
        self.assertIn((4, "live"), found)

    def test_temporal_join_that_does_not_wait(self):
        found = self.caught(("temporal",), 'wait = "1d"', 'wait = "1ms"')
        self.assertIn((2, "apart"), found)


class Unwarned(Engine):
    def exemptions(self, runs):
        return [set() for _ in runs]


class ReadsComments(Engine):
    """Changes the source of the jobs that have a comment."""

    def __init__(self, old, new):
        super().__init__(LEAT, DIRECTORY)
        self.old, self.new = old, new

    def _changed(self, runs):
        return [r._replace(text=r.text.replace(self.old, self.new)) if " -- " in r.text else r
                for r in runs]

    def run(self, runs):
        return super().run(self._changed(runs))

    def findings(self, runs):
        return super().findings(self._changed(runs))


class Respellings(unittest.TestCase):
    def caught(self, old, new):
        some = jobs("json", "from", "set", count=5)
        with mock.patch.multiple(respelled_runs, SHARE=1, respell=lambda text, _: f"{text} -- x\n"):
            verdicts = run_check_random_jobs.judge(ReadsComments(old, new), some)
        return {(f.law, f.pace) for v in verdicts for f in v.failures}

    def test_a_comment_changes_a_result(self):
        self.assertIn((9, "respelled"), self.caught(":to(", ':where "id % 2 == 0":to('))

    def test_a_comment_gets_a_job_refused_with_shards(self):
        found = self.caught(":to(", ':by "n":lag { b = "id" }:to(')
        self.assertIn((9, "respelled check with shards"), found)
        self.assertNotIn((9, "respelled check"), found)

    def test_a_comment_causes_a_warning(self):
        step = ':merge(from "other"):lag { b = "id" }:to('
        self.assertIn((9, "respelled check"), self.caught(":to(", step))


class FastPaths(unittest.TestCase):
    def differences(self, old, new, count=3):
        engine = WrongFastPath(old, new)
        if not engine.is_test_build:
            self.skipTest("a release build cannot turn its fast paths off")
        verdicts = run_check_random_jobs.judge(engine, jobs("json", "from", "set", count=count))
        return [f for v in verdicts for f in v.failures if "fast paths" in f.what]

    def test_lost_record(self):
        self.assertTrue(self.differences(":to(", ':where "id % 2 == 0":to('))

    def test_message_of_a_parked_record(self):
        found = self.differences('error("poison")', 'error("changed")', count=10)
        self.assertEqual({f.pace for f in found}, {"poison"})


class Pacing(unittest.TestCase):
    def test_a_delay_holds_records_back(self):
        engine = Engine(LEAT, DIRECTORY)
        if not engine.is_test_build:
            self.skipTest("a release build paces only in a server")
        job = """job "paced" { version = 1, commit = { delay = "%s" } }
            from "in" { idle = false } :into(table "t" "n integer primary key")
            test("all are there", function(t)
              for n = 1, 9 do t:send("in", { n = n }) t:advance(10) end
              t:rows("select count(*) n from t", { { n = 9 } })
            end)"""
        jobs = [{"job.lua": job % delay} for delay in ("1ms", "5s")]
        short, long = engine.with_switch("paced_tests").run_files(jobs, [])
        self.assertIsNone(short)
        self.assertIn("want", long)


class Shards(unittest.TestCase):
    def test_a_job_with_a_materialized_view_is_compared(self):
        some = [job for job in jobs("json", "from", "into", count=40)
                if "materialized" in job.text()][:4]
        verdicts = run_check_random_jobs.judge(Engine(LEAT, DIRECTORY), some)
        self.assertEqual([v.failures for v in verdicts], [[]] * len(some))
        self.assertIn("compared", [v.notes["shards"] for v in verdicts])

    def test_a_job_that_groups_by_another_key_is_refused_because_it_would_differ(self):
        engine = Engine(LEAT, DIRECTORY)
        if not engine.is_test_build:
            self.skipTest("a release build cannot turn the check off")
        some = [job for job in jobs("json", "from", "by", "aggregate") if job.mixes_keys][:1]
        checked, = run_check_random_jobs.judge(engine, some)
        self.assertEqual((checked.notes["shards"], checked.failures), ("refused", []))
        unchecked, = run_check_random_jobs.judge(engine.with_switch("shard_any_key"), some)
        self.assertEqual({f.pace for f in unchecked.failures}, {"shards"})


class Tables(unittest.TestCase):
    def test_each_fault_of_the_buffer_differs(self):
        engine = Engine(LEAT, DIRECTORY)
        if not engine.is_test_build:
            self.skipTest("a release build has no deliberate bugs")
        for switch in ("tables_changes_twice", "tables_expire_unflushed"):
            faulty = engine.with_switch(switch)
            found = (table_runs.check(faulty, range(i, i + 10))[1] for i in range(1, 100, 10))
            self.assertTrue(any(found), switch)


class Lookups(unittest.TestCase):
    def test_workers_that_read_stale_rows_differ(self):
        engine = Engine(LEAT, DIRECTORY)
        if not engine.is_test_build:
            self.skipTest("a release build has no deliberate bugs")
        for switch in ("pool_keeps_stale_rows", "pool_reads_after_handover"):
            faulty = engine.with_switch(switch)
            found = (lookup_runs.check(faulty, range(i, i + 12)) for i in range(1, 96, 12))
            self.assertTrue(any(found), switch)


class Search(unittest.TestCase):
    def test_an_index_that_misses_deletions_is_found(self):
        engine = Engine(LEAT, DIRECTORY)
        if not engine.is_test_build:
            self.skipTest("a release build has no deliberate bugs")
        failures = search_runs.check(engine.with_switch("search_misses_deletes"), range(1, 4))
        self.assertIn("its rows differ from those of the table", " ".join(failures.values()))


class Rejected(unittest.TestCase):
    def found(self, switch, *words):
        """Returns what the oracles find with the switch, in jobs that pass without it."""
        engine = Engine(LEAT, DIRECTORY)
        if not engine.is_test_build:
            self.skipTest("a release build has no deliberate bugs")
        some, found = jobs("json", *words, count=25), []
        for runner in engine, engine.with_switch(switch):
            verdicts = [run_check_random_jobs.Verdict(job, set(), [], {}, {"live": Result()}, {})
                        for job in some]
            rejected_runs.compare(runner, verdicts)
            found.append({f.what for v in verdicts for f in v.failures})
        self.assertEqual(found[0], set())
        return found[1]

    def test_a_schema_failure_that_locks_only_its_own_key_is_found(self):
        found = self.found("rejected_values_unprobed", "from", "window", "aggregate", "final")
        self.assertIn("a schema failure loses its place", found)

    def test_a_letter_that_claims_the_input_is_found(self):
        self.assertIn("a dead letter is wrong",
                      self.found("letters_claim_input", "from", "set", "sort", "where"))


class Receivers(unittest.TestCase):
    def test_a_receiver_without_retractions_differs(self):
        engine = Engine(LEAT, DIRECTORY)
        if not engine.is_test_build:
            self.skipTest("a release build cannot turn them off")
        cases = [receiver_runs.draw(seed) for seed in range(1, 16)]
        self.assertEqual(receiver_runs.check(engine, cases)[1], [])
        self.assertTrue(receiver_runs.check(engine.with_switch("sink_no_retractions"), cases)[1])

    def test_chaos_accepts_a_row_that_came_and_went_with_the_method_delete(self):
        engine = Engine(LEAT, DIRECTORY)
        if not engine.is_test_build:
            self.skipTest("a release build has no raw records")
        self.assertEqual(receiver_runs.check(engine, [receiver_runs.draw(430040)])[1], [])

    def test_so_does_one_that_shares_paths(self):
        engine = Engine(LEAT, DIRECTORY)
        if not engine.is_test_build:
            self.skipTest("a release build has no deliberate bugs")
        drawn = [receiver_runs.draw(seed) for seed in range(1, 1000)]
        for switch, features in (("sink_one_row_per_path", {"sink: collection", "switch"}),
                                 ("sink_late_deletions", {"sink: branches", "no edit"})):
            cases = [x for x in drawn if features <= set(x.features) and not x.flags][:12]
            self.assertEqual(receiver_runs.check(engine, cases)[1], [])
            self.assertTrue(receiver_runs.check(engine.with_switch(switch), cases)[1], switch)


class WrongEdit(Sabotaged):
    """Changes the sources only in the run that edits the job, and can replace its objections."""

    objections = None

    def _changed(self, run):
        files = {name: text.replace(self.old, self.new) for name, text in run.versions.items()}
        last = run.last and run.last.replace(self.old, self.new)
        return run._replace(versions=files, last=last)

    def run(self, runs):
        results = Engine.run(self, [self._changed(run) for run in runs])
        if self.objections is None:
            return results
        return [{way: x._replace(objections=self.objections) for way, x in found.items()}
                for found in results]


class Edits(unittest.TestCase):
    """The new version is broken, but its live run is not."""

    TWICE = ":flatmap(function(v) return { v, v } end)"

    def failures(self, engine, words, kind, way="switch"):
        verdicts = edited_runs.judge(engine, jobs("json", "from", *words, count=4), kind, way)
        return {(v.job.recipe.seed, f.what.partition(" after an edit")[0])
                for v in verdicts for f in v.failures}

    def caught(self, old, new, *edit):
        found = self.failures(WrongEdit(old, new), *edit) - self.failures(WrongEdit("", ""), *edit)
        return {what for _, what in found}

    def test_unchanged_job(self):
        found = self.caught(":to(", ':where "id % 2 == 0":to(', ["set"], "version")
        self.assertEqual(found, {edit_oracles.HELD, "the result is not that of the live run"})

    def test_automatic_versions(self):
        for words, kind, what in ((["set", "into"], "projection", edit_oracles.TABLE),
                                  (["set", "into"], "gap", edit_oracles.TOUCHED),
                                  (["set", "into"], "move", edit_oracles.NOT_LIVE)):
            found = self.caught(":into(", ':where "false":into(', words, kind, "deploy")
            self.assertIn(what, found)

    def test_automatic_versions_without_their_safeguards(self):
        engine = Engine(LEAT, DIRECTORY)
        if not engine.is_test_build:
            self.skipTest("a release build has no deliberate bugs")
        some = jobs("json", "from", "set", count=12)
        for run, want in ((engine, set()),
                          (engine.with_switch("carry_drops_firings"),
                           {"a summand is lost after an edit of the gap"})):
            verdicts = edited_runs.judge(run, some, "gap", "deploy")
            self.assertEqual({f.what for v in verdicts for f in v.failures}, want)

    def test_captured_table_may_be_held_only_for_what_needs_its_history(self):
        engine = WrongEdit("", "")
        engine.objections = [Objections(frozenset([edit_oracles.NO_REPLAY]), "it is held")]
        for word, is_caught in (("set", True), ("aggregate", True), ("match", False)):
            found = edited_runs.judge(engine, jobs("json", "from.table", word), "version", "switch")
            self.assertEqual({bool(v.failures) for v in found}, {is_caught}, word)

    def test_append_of_changes(self):
        for fault, step in (("lost", ':where "false"'), ("repeated", self.TWICE)):
            engine = WrongEdit(":postgres(", f"{step}:postgres(")
            engine.objections = []
            found = self.failures(engine, ["aggregate", "changes", "postgres"], "timer")
            self.assertIn(f"a timer is {fault}", {what for _, what in found})

    def test_table(self):
        found = self.caught(":into(", ':where "false":into(', ["set", "into"], "projection")
        self.assertIn(edit_oracles.TABLE, found)

    def test_keyed_output_passes_only_with_its_own_announcement(self):
        engine = WrongEdit("'x' .. k", "'y' .. k")
        for facts, is_caught in (("switch-outputs-differ", True),
                                 ("switch-outputs-stale stale:other", True),
                                 ("switch-outputs-stale stale:branch", False)):
            engine.objections = [Objections(frozenset(facts.split()), "it is held")]
            found = {what for _, what in self.failures(engine, ["set"], "key")}
            self.assertEqual(edit_oracles.STALE in found, is_caught)

    def test_timers_and_deadlines(self):
        for kind in ("timer", "deadline"):
            for fault, step in (("lost", ':where "false"'), ("repeated", self.TWICE)):
                found = self.caught("= due:", f"= due{step}:", ["set"], kind)
                self.assertIn(f"a {kind} is {fault}", found)

    def test_totals(self):
        for kind, (fault, step) in product(("gap", "size", "timeout"),
                                           (("lost", ':where "false"'), ("repeated", self.TWICE))):
            engine = WrongEdit("= totals:", f"= totals{step}:")
            engine.objections = []
            found = {what for _, what in self.failures(engine, ["set"], kind)}
            self.assertIn(f"a summand is {fault}", found)

    def test_records_and_windows(self):
        for noun, words, kind in (("record", ["set"], "projection"),
                                  ("buffered record", ["sort"], "sort"),
                                  ("window", ["window", "aggregate", "final"], "grace")):
            for fault, step in (("lost", ':where "false"'), ("repeated", self.TWICE)):
                found = self.caught(":to(", f"{step}:to(", words, kind)
                self.assertIn(f"a {noun} is {fault}", found)


class Parked(unittest.TestCase):
    def failures(self, switch, is_locked=True, seeds=range(1, 23)):
        engine = Engine(LEAT, DIRECTORY).with_switch(switch)
        if not engine.has_raw_records:
            self.skipTest("needs a test build")
        cases = (parked_runs.draw(seed, is_locked) for seed in seeds)
        verdicts = (parked_runs.judge(c, *engine.run_files([c.edited, c.live], ())) for c in cases)
        return [x for x in verdicts if x]

    def test_a_version_that_runs_parked_records_in_place_is_caught(self):
        self.assertTrue(self.failures("shadow_runs_parked"))

    def test_a_window_that_only_the_new_version_postpones_is_caught(self):
        self.assertTrue(self.failures("kept_locks_more", False, range(1, 200, 11)))


class Shrinking(unittest.TestCase):
    def test_a_failure_becomes_a_small_file_that_fails(self):
        engine = Sabotaged(":to(", ':where "false":to(')
        verdict = run_check_random_jobs.judge(engine,
                                              jobs("json", "from", "set", "map", "set", count=1))[0]
        small, failure = shrink_failing_job.shrink(engine, verdict, verdict.failures[0])
        self.assertEqual((len(small.job.recipe.steps), len(small.job.inputs) <= 4), (1, True))
        file = shrink_failing_job.write(DIRECTORY, small, failure)
        self.assertEqual(subprocess.run([LEAT, "test", file], capture_output=True).returncode, 0)
        file.write_text(file.read_text().replace(engine.old, engine.new))
        self.assertEqual(subprocess.run([LEAT, "test", file], capture_output=True).returncode, 1)


if __name__ == "__main__":
    unittest.main()
