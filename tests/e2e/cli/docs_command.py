#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `leat docs`: pages and their old names, the glossary, the search and the man pages."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import ROOT, leat, main

DOCS = ROOT / "docs"
# For each current page, the names of the version 0.2.0 pages that must redirect to it.
MOVED = {
    "README": "README",
    "broker/groups": "groups",
    "broker/topics": "compaction topics",
    "broker/transactions": "transactions",
    "connect/cdc": "capture",
    "connect/external-kafka": "external external-security",
    "connect/outbox": "outbox",
    "connect/postgres": "postgres",
    "connect/produce-consume": "encoded-records files",
    "develop/benchmarks": "measured",
    "develop/campaigns": "checker",
    "develop/contributing": "contributing",
    "develop/testing": "measured-life",
    "jobs/applications": "ask-from",
    "jobs/changelogs": "changelogs",
    "jobs/changing": "rebuilds upgrades",
    "jobs/dead-letters": "dead-letters night-shift",
    "jobs/debugging": "no-effect past",
    "jobs/fault-injection": "torture",
    "jobs/guarantees": "laws",
    "jobs/joins": "joins",
    "jobs/language": "language",
    "jobs/live-queries": "live-queries",
    "jobs/queries": "queries",
    "jobs/testing": "testing",
    "jobs/time": "time",
    "jobs/tuning": "tuning",
    "operate/backup": "backup",
    "operate/cli": "terminal",
    "operate/console": "console",
    "operate/console-help": "console-help",
    "operate/monitoring": "monitoring",
    "operate/repair": "damage",
    "operate/server": "server",
    "problems/cluster-unreachable": "external-troubles",
    "reference/broker-settings": "settings",
    "reference/limits": "limits",
    "rules/avro": "avro",
    "rules/external-kafka": "external-publishing external-reading",
    "rules/http": "http",
    "rules/joins": "history",
    "rules/json-schema": "json-schema json-schema-changes",
    "rules/kafka": "clients kafka",
    "rules/numbered-versions": "carry",
    "rules/postgres-sources": "postgres-troubles",
    "rules/schema-compatibility": "schema-changes",
    "rules/sql-types": "decimals",
    "rules/values": "moved-fields",
    "schemas/registry": "registry registry-external schema-command",
    "schemas/schemas": "schemas",
    "schemas/subjects": "subjects validation",
    "security/quickstart": "security",
    "start/coming-from": "from-debezium from-kafka-streams from-ksqldb",
    "start/first-job": "first-job",
    "start/install": "install",
    "start/tour": "tour",
}
PROBLEMS = """
    cluster-unreachable disk-full insecure job-stopped job-waiting lag-growing late-records
    not-reloaded outbox-old parked partition-damaged partition-unopened records-removed"""
REFERENCE = """
    README aggregates commands declarations errors expressions leat-backup leat-check
    leat-completion leat-console leat-consume leat-dlq leat-docs leat-explain leat-expr
    leat-groups leat-init leat-inputs leat-job leat-outbox leat-plan leat-produce leat-query
    leat-reload leat-replay leat-restore leat-rollback leat-run leat-schema leat-serve
    leat-status leat-switch leat-test leat-top leat-topics leat-torture leat-transactions
    leat-try leat-verify leat-why lua metrics routes settings tables tests words"""


def docs(*term):
    return leat("docs", *term).out


def title_of(page):
    title = re.search(r"(?m)^# (.*)", (DOCS / f"{page}.md").read_text())[1].replace("`", "")
    return f"{title}\n{'=' * len(title)}\n"


class Pages(unittest.TestCase):
    def assert_leads_to(self, name, page):
        """Checks that `leat docs NAME` prints the page, or a reference entry that links to it."""
        with self.subTest(name):
            self.assertIn(title_of(page), docs(f"{name}.md"))
            text = docs(name)
            if f"{name}\n{'-' * len(name)}\n" in text and title_of(page) not in text:
                self.assertIn(f"See also `leat docs {page}.md`", text)
            else:
                self.assertIn(title_of(page), text)

    def test_old_names(self):
        for page, names in MOVED.items():
            for name in names.split():
                self.assert_leads_to(name, page)
        for directory, names in (("problems", PROBLEMS), ("reference", REFERENCE)):
            for name in names.split():
                self.assert_leads_to(f"{directory}/{name}", f"{directory}/{name}")
                self.assertRegex(docs(name), re.escape(title_of(f"{directory}/{name}"))
                                 + f"|See also `leat docs {directory}/{name}.md`")

    def test_every_page_and_term_of_0_3_0_has_an_entry(self):
        names = (ROOT / "tests/e2e/cli/docs_names_0.3.0.txt").read_text().splitlines()[1:]
        self.assertGreater(len(names), 500)
        self.assertIn("No entry is named", docs("idle partition"))
        self.assertEqual([name for name in names if docs(name).startswith("No entry is named")], [])

    def test_the_list_has_every_page_and_begins_with_the_core_path(self):
        listed = re.findall(r"(?m)^  (\S+)", docs())
        self.assertCountEqual(listed, [str(p.relative_to(DOCS))[:-3] for p in DOCS.rglob("*.md")])
        self.assertEqual(listed[:5], ["start/install", "start/tour", "start/first-job",
                                      "start/concepts", "jobs/language"])
        for page in listed:
            self.assertIn(title_of(page), docs(page))

    def test_links(self):
        for link in ("docs/jobs/time.md", "./docs/jobs/time", "../jobs/time.md", "time.md#nothing"):
            self.assertEqual(docs(link), docs("jobs/time.md"))
        for link, heading in (("jobs/time.md#watermarks", "Watermarks"),
                              ("docs/jobs/joins#temporal-as-of-joins", "Temporal (as-of) joins")):
            self.assertEqual(docs(link).split("\n")[0], heading)

    def test_aliases(self):
        self.assertIn(title_of("reference/words"), docs("operators"))
        self.assertIn("See also `leat docs operate/upgrading.md`", docs("upgrades"))
        self.assertIn('See the section "Tested clients" below.', docs("clients"))
        self.assertNotIn(title_of("develop/testing"), docs("testing"))
        self.assertNotIn(title_of("reference/settings"), docs("settings.md"))

    def test_an_alias_that_points_nowhere_fails_the_build(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for link in ("jobs/nothing", "jobs/time#nothing"):
            (folder / "aliases").write_text(f"old jobs/time {link}\n")
            done = subprocess.run([sys.executable, ROOT / "runtime/cli/manual/typeset.py", DOCS,
                                   folder / "aliases", os.devnull, folder / "out"],
                                  capture_output=True, text=True)
            self.assertEqual((done.returncode, done.stderr),
                             (1, f"alias old: docs/ has no page or section {link}\n"))


class Terms(unittest.TestCase):
    def test_needs_of_applications_have_short_answers(self):
        for term, answer in (("full-text", "the option `search`"),
                             ("jwt", "http_origins.*auth.jwt"), ("gdpr", "`leat purge` removes"),
                             ("erase", "`leat purge` removes"), ("upcast", "evolve"),
                             ("enrich", ":join.*:http"), ("metabase", ":postgres"),
                             ("duckdb", "NAME.csv")):
            with self.subTest(term):
                words = docs(term).split()
                self.assertRegex(" ".join(words), f"{answer}.*See `leat docs ")
                self.assertLess(len(words), 100)

    def test_terms_lead_to_their_page_and_section(self):
        for term, place in (("watermark", 'jobs/time.md`, section "Watermarks"'),
                            ("tombstone", "jobs/changelogs.md"), ("upsert", "jobs/changelogs.md"),
                            ("CDC", "connect/cdc.md"), ("KTable", "jobs/changelogs.md"),
                            ("ktable", "jobs/changelogs.md"),
                            ("backpressure", "develop/design.md"),
                            ("dlq", "jobs/dead-letters.md"),
                            ("filter", 'reference/words.md`, section "where"'),
                            ("exactly-once", "jobs/guarantees.md"),
                            ("Exactly Once", "jobs/guarantees.md"),
                            ("allowed lateness", 'jobs/time.md`, section "Late records"'),
                            ("allowedLateness", 'jobs/time.md`, section "Late records"'),
                            ("forBoundedOutOfOrderness", "jobs/time.md"),
                            ("watermark strategy", "jobs/time.md"),
                            ("GlobalKTable", "jobs/joins.md"),
                            ("reason code", "reference/states.md"),
                            ("change data capture", "connect/cdc.md")):
            with self.subTest(term):
                first = " ".join(docs(term).split()).partition("See `leat docs ")[2]
                self.assertEqual(first[:len(place)], place)

    def test_every_row_of_the_glossary_is_an_entry(self):
        table = (DOCS / "glossary.md").read_text().split("\n## ")[0]
        terms = re.findall(r"(?m)^\| \[(.*?)\]", table)
        self.assertEqual(len(terms), table.count("\n| ") - 2)
        for term in terms:
            self.assertIn(f"  {term.replace('`', '')}\n", docs(re.split("[,(]", term)[0].upper()))

    def test_every_reason_code_is_an_entry(self):
        codes = re.findall(r'\] = "(.+)"', (ROOT / "runtime/engine/job_stall_reason.c").read_text())
        self.assertIn("parked-limit", codes)
        for code in codes:
            self.assertIn(f"In `leat docs reference/states.md`:\n  {code}\n", docs(code))

    def test_the_reference_has_exactly_the_verdicts_and_outcomes_of_the_code(self):
        page = (DOCS / "reference/states.md").read_text()
        for title, source, pattern in (
                ("Verdicts", "diagnose_record_effect.c", r'found\(\s*ev,\s*"([a-z-]+)"'),
                ("Outcomes", "dlq/bulk_retry_edit_skip.c", r'\[DLQ_\w+\] = "(\w+)"')):
            section = page.split(f"## {title}")[1].split("\n## ")[0]
            self.assertEqual(set(re.findall(r"(?m)^\| `(.+?)`", section)),
                             set(re.findall(pattern, (ROOT / "runtime/jobs" / source).read_text())))

    def test_several_words_need_no_quotes(self):
        self.assertEqual(docs("consumer", "group"), docs("consumer group"))

    def test_headings_rank_before_text(self):
        for term in ("idle partition", "partitions IDLE"):
            hits = re.findall(r"(?m)^  leat docs (\S+) +(.*)", docs(term))
            self.assertEqual(hits[0], ("jobs/time.md", "Idle partitions and sources"))
            self.assertGreater(len(hits), 1)

    def test_a_hyphenated_term_is_not_split_into_words(self):
        leat("docs", "nothing-at-all", code=1)
        leat("docs", "nothing", "at", "all")

    def test_nothing_found(self):
        for term in ("", "?", "\u6c34", "watermark xyzzy"):
            self.assertIn("no documentation for", leat("docs", term, code=1).err)


class Reference(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_operators_settings_errors_options_and_pages(self) -> None:
        for word, said in (("window", "^window\n---"), ("$key", "The record's key"),
                           ("listen.http", "The listener for HTTP"),
                           ("constraint", "A row violates"),
                           ("min-position", "leat query --help"), ("cli", "LEAT_BROKERS"),
                           ("time", "See also `leat docs jobs/time.md`")):
            self.assertRegex(leat("docs", word, cwd=self.folder).out, said)
        self.assertIn("did you mean 'window'", leat("docs", "windwo", code=1).err)

    def test_a_manual_page_for_each_command(self) -> None:
        leat("docs", "--man", self.folder)
        commands = re.findall(r"(?m)^  (\w+)", leat("--help").out)
        self.assertCountEqual([p.name for p in self.folder.glob("man?/*")],
                              ["leat.1", "leat.lua.5", "leat-jobs.7",
                               *(f"leat-{name}.1" for name in commands)])
        self.assertIn(r"\-\-min\-position", (self.folder / "man1/leat-query.1").read_text())
        self.assertIn(".SS window\n", (self.folder / "man7/leat-jobs.7").read_text())

    @unittest.skipUnless(shutil.which("groff"), "groff is not installed")
    def test_groff_has_no_warning(self) -> None:
        leat("docs", "--man", self.folder)
        self.assertEqual(subprocess.check_output(
            ["groff", "-man", "-Tutf8", "-ww", "-z", *self.folder.glob("man?/*")],
            stderr=subprocess.STDOUT, text=True), "")


if __name__ == "__main__":
    main()
