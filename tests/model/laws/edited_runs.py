# SPDX-License-Identifier: Apache-2.0
"""Test of law 6: a generated job is edited while it runs, by a deployment with automatic
versions, a switch, a rollback or a reload."""

import copy
from collections import Counter

import edit_oracles
import generate_job_edits
import random_job_input_schedules
from property_test_leat_runner import Objections, Run
from random_job_builder import Output
from run_check_random_jobs import Verdict, excused

NEW = "new.lua"
BEFORE_IDLE = "before idle"  # a live run up to the last input before its version takes over
DRAINED = "drained"  # a live run without the inputs that come after its version takes over
# `heard` collects the objections, which the runner returns with the results.
DEPLOYMENTS = {
    # The result gets the form of t:switch's. Its text has the effects too.
    "deploy": [f'local d = t:deploy("{NEW}", {{ accept = true }}) '
               f'local text, codes = "", {{ "{edit_oracles.METHOD}" .. d.method }} '
               'for i, q in ipairs(d.questions) do '
               'text, codes[i + 1] = text .. q.message .. "; ", q.code end '
               'for _, x in ipairs(d.effects) do text = text .. x .. "; " end '
               "local heard = { { text, codes, d } }"],
    "switch": [f'local heard = {{ {{ t:switch("{NEW}", {{ accept = true }}) }} }}'],
    "reload": [f'local heard = {{}} t:upgrade("{NEW}")'],
    "from now": [f'local heard = {{}} t:upgrade("{NEW}", {{ from_now = true }})'],
    "drop": [f'local heard = {{}} t:upgrade("{NEW}", {{ from_now = true, drop = true }})'],
}
DEPLOYMENTS["carry"] = DEPLOYMENTS["switch"]
DEPLOYMENTS["rollback"] = [*DEPLOYMENTS["switch"], "heard[2] = { t:rollback { accept = true } }"]


def _texts(edit):
    old, new = (edit.job.text(edit.lines(is_new)) for is_new in (False, True))
    new = "-- Every line has moved.\n" + new
    version = "version = 2" + ", rebuild = { carry = true }" * (edit.way == "carry")
    return old, new if edit.way in ("deploy", "reload") else new.replace("version = 1", version, 1)


def _parts(edit, is_new):
    """Returns the live schedule, cut at each deployment. An added source begins with old records,
    whose windows may have closed."""
    parts = random_job_input_schedules.live_in_parts(edit.job, edit.times)
    if edit.kind == "source" and is_new:
        parts[1][:0] = [f't:send("added", {{ k = "{x.record.key[0]}" }}, {{ time = {time} }})'
                        for x in edit.job.inputs if (time := x.record.time) < edit.times[0]]
    return parts


def _live_run(edit, is_new):
    """Returns a version's live run. The oracle for changed records also needs its beginnings."""
    parts = _parts(edit, is_new)
    is_cut = edit.kind not in (*generate_job_edits.HARMLESS, *generate_job_edits.MOVES_TIME)
    if is_cut and edit.way == "rollback":  # the switch, too, starts the idle timeouts over
        parts[1].insert(0, "t:restart()")
    ends = range(1, len(parts) + 1) if is_cut else [len(parts)]
    scripts = {f"live {n}": sum(parts[:n], []) for n in ends}
    if is_cut and (edit.way == "rollback" or edit.is_switch and is_new):
        scripts[BEFORE_IDLE] = sum(parts[: 1 if is_new else 2], [])
        while scripts[BEFORE_IDLE] and scripts[BEFORE_IDLE][-1].startswith("t:advance"):
            scripts[BEFORE_IDLE].pop()
        if edit.kind == "filter":
            scripts[DRAINED] = [*sum(parts[: 1 if is_new else 2], []), parts[-1][-1]]
    return Run(edit.job_of(is_new).without_copies(), _texts(edit)[is_new], scripts)


def _edited_run(edit, deployment):
    (old, new), (script, *parts) = _texts(edit), _parts(edit, True)
    for step, part in zip(DEPLOYMENTS[deployment], parts):
        script += [step, *part]
    return Run(edit.job_of(True), old, {edit.way: script}, {NEW: new},
               None if edit.way == "rollback" else new)


def _with_appends(engine, edit):
    """An edit corrects a topic that gets rows, but not an append of the same stream. So such an
    append is judged as an output of its own, which only a test build can read."""
    job = copy.copy(edit.job)
    appends = [c for c in job.copies
               if not c.key and edit.kind not in generate_job_edits.HARMLESS
               and edit_oracles.is_corrected(edit, c.of)]
    job.copies = [c for c in job.copies if c not in appends]
    if engine.has_raw_records:
        job.outputs = job.outputs + [Output(f"{c.table}.appended", "json", None) for c in appends]
    return edit._replace(job=job)


def _is_refused(edit, result):
    if "could overwrite newer rows" in (result.error or ""):  # a paused sink's queue cannot drain
        return True
    if edit.way == "reload":
        return "t:upgrade: " in (result.error or "")[:80]
    return "from.outbox" in edit.job.used and "are read only once" in (result.error or "")


def _judge_edit(engine, edit, exempt, old, new, run, got):
    notes = {"edit": edit}
    before_idle = [x.pop(BEFORE_IDLE, None) for x in (old, new)]
    drained = [x.pop(DRAINED, None) for x in (old, new)]
    old, new = list(old.values()), list(new.values())
    verdict = Verdict(edit.job, exempt, [], {edit.way: run}, {edit.way: got}, notes)
    if any(x.error for x in old + new):
        notes["outcome"] = "not a valid job"
        return verdict
    from_now = edit.way == "reload" and _is_refused(edit, got)
    for deployment in ("from now", "drop") if from_now else ():
        if _is_refused(edit, got):
            facts = frozenset([edit_oracles.DROPPED] if deployment == "drop" else [])
            refusals = [*got.objections, Objections(facts, got.error)]
            run = _edited_run(edit, deployment)
            got = engine.run([run])[0][edit.way]._replace(objections=refusals)
            verdict.runs[edit.way], verdict.results[edit.way] = run, got
    if _is_refused(edit, got):
        notes["outcome"] = "refused"
        return verdict
    runs = edit_oracles.Runs(got, old, new, from_now, before_idle, drained)
    failures, notes["announced"] = edit_oracles.judge(edit, excused(edit.job, exempt), runs)
    verdict.failures.extend(failures)
    notes["outcome"] = "exempt" if 2 in excused(edit.job, exempt) else "compared"
    return verdict


def judge(engine, jobs, kind=None, way=None, may_deploy=True):
    """Returns a Verdict for each job that has a place for an edit. Without `kind` and `way`, the
    job's seed chooses them."""
    may_deploy = may_deploy and engine.has_edition_5
    edits = [_with_appends(engine, x) for job in jobs
             if (x := generate_job_edits.draw(job, kind, way, may_deploy))]
    olds, news = ([_live_run(x, is_new) for x in edits] for is_new in (False, True))
    edited = [_edited_run(x, x.way) for x in edits]
    if not edits:
        return []
    laws = [a | b for a, b in zip(engine.exemptions(olds), engine.exemptions(news))]
    answers = zip(edits, laws, engine.run(olds), engine.run(news), edited, engine.run(edited))
    return [_judge_edit(engine, edit, exempt, old, new, run, got[edit.way])
            for edit, exempt, old, new, run, got in answers]


class Totals:
    """What a run of edited jobs has covered."""

    def __init__(self):
        self.counts, self.kinds, self.seconds = Counter(), Counter(), Counter()
        self.pairs = set()

    def add(self, verdict):
        edit, outcome = verdict.notes["edit"], verdict.notes["outcome"]
        expected = {f.what for f in verdict.failures if edit_oracles.is_expected(f)}
        self.counts.update([("outcome", outcome), ("way", edit.way)])
        self.counts.update(("expected", f"{what} ({edit.way})") for what in expected)
        self.counts.update(("announced", what) for what in set(verdict.notes.get("announced", [])))
        verdict.failures[:] = [f for f in verdict.failures if f.what not in expected]
        self.counts.update(jobs=1, failed=bool(verdict.failures))
        if outcome != "compared":
            return
        heard = verdict.results[edit.way].objections
        if edit.way == "deploy" and heard:
            self._add_deployment(edit, heard[0], bool(verdict.notes["announced"]))
        for objections in heard if edit.way not in ("deploy", "reload") else []:
            is_held = bool(objections.text)
            self.counts.update([("switches", edit.kind), *[("held", edit.kind)] * is_held])
            if is_held and edit.kind == "version":
                self.counts["unchanged", edit_oracles.cause_of_hold(edit, objections)] += 1
        for lines in edit.old, edit.new:
            after = generate_job_edits.downstream(lines, edit.place)
            self.pairs |= {(edit.kind, word) for line in after
                           for word in generate_job_edits.operators(line)
                           if edit.job.language.has(word)}

    def _add_deployment(self, edit, heard, differs):
        questions = edit_oracles.questions(heard)
        self.counts.update(("question", code) for code in questions)
        self.counts.update([("method", edit_oracles.method(heard)), ("deployed", edit.kind)])
        self.counts["asked", edit.kind] += bool(questions)
        # A question about lost input is needed, even if no oracle compares what it concerns.
        is_needless = questions and not differs and not questions & edit_oracles.ABOUT_LOST_INPUT
        self.counts["needless", edit.kind] += bool(is_needless)

    def _report_deployments(self):
        deployed, asked, needless = map(self._group, ("deployed", "asked", "needless"))
        for title, group in (("methods of deployments", "method"), ("questions", "question")):
            print(f"{title}:", ", ".join(f"{n} {x}" for x, n in self._group(group).most_common()))
        harmless = generate_job_edits.HARMLESS
        for title, n, total in (
                ("asked", asked.total(), deployed.total()),
                ("asked, and accepting did no harm", needless.total(), deployed.total()),
                ("changed no operator of a kept result, and asked needlessly",
                 sum(needless[x] for x in harmless), sum(deployed[x] for x in harmless))):
            print(f"deployments that {title}: {n} of {total} ({n / max(total, 1):.1%})")
        print("asked, by edit:", ", ".join(f"{x} {asked[x]}/{n}" for x, n in deployed.items()))

    def merge(self, other):
        self.counts.update(other.counts)
        self.kinds.update(other.kinds)
        self.seconds.update(other.seconds)
        self.pairs |= other.pairs

    def _group(self, group):
        return Counter({key[1]: n for key, n in self.counts.items() if key[0] == group})

    def report(self, complete):
        """Prints the totals, and returns whether they meet the requirements."""
        print(f"{self.counts['jobs']} edited jobs, {self.counts['failed']} failed")
        for (law, what), count in sorted(self.kinds.items()):
            print(f"  law {law}, {what}: {count}")
        for title, group in (("outcomes", "outcome"), ("deployed by", "way"),
                             ("differences that an objection announced", "announced")):
            print(f"{title}:", ", ".join(f"{n} {x}" for x, n in self._group(group).most_common()))
        for what, count in sorted(self._group("expected").items()):
            print(f"expected failure, {what}: {count}")
        self._report_deployments()
        held, switches = self._group("held"), self._group("switches")
        print(f"switches and rollbacks that were held: {held.total()} of {switches.total()} "
              f"({held.total() / max(switches.total(), 1):.1%})")
        causes = (f"{n} for {x or 'no valid cause'}" for x, n in self._group("unchanged").items())
        print("unchanged jobs that were held:", ", ".join(causes) or "none")
        print(f"pairs of an edit and an operator at or after it: {len(self.pairs)}")
        for kind in generate_job_edits.WEIGHTS:
            words = " ".join(sorted(word for edit, word in self.pairs if edit == kind))
            print(f"  {kind} ({held[kind]} of {switches[kind]} held): {words}")
        is_complete = {kind for kind, _ in self.pairs} == set(generate_job_edits.WEIGHTS)
        return not self.counts["failed"] and (is_complete or not complete)
