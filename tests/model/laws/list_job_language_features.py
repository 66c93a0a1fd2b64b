# SPDX-License-Identifier: Apache-2.0
"""Reads a binary's job language features from the type definitions that `leat init` writes.

The definitions are generated from the tables of operators and settings in the code. Any addition
there needs a rule, or a reason in NOT_GENERATED, before test_random_job_generator.py passes again.
"""

import re
import subprocess
from fnmatch import fnmatch
from pathlib import Path

NOT_GENERATED = {
    "job.commit.delay": "is added for the paced run (run_check_random_jobs.py)",
    "from.outbox.postgres": "a connection setting",
    "from.outbox.after*": "concerns the application's table, which a job's test does not have",
    "from.outbox.by*": "a connection setting",
    "from.outbox.columns": "a connection setting",
    "from.outbox.messages": "a connection setting",
    "from.outbox.format*": "is the setting of `from`",
    "from.outbox.schema": "is the setting of `from`",
    "from.outbox.proto": "is the setting of `from`",
    "from.outbox.message": "is the setting of `from`",
    "from.*.children*": "chooses rows in PostgreSQL",
    "from.table.columns": "chooses columns in PostgreSQL",
    "from.table.from*": "concerns the snapshot of PostgreSQL",
    "from.*.slot": "a connection setting",
    "from.table.transactions*": "tests send no transactions; see e2e/connect/cdc_transactions.py",
    "from.from=latest": "leaves out input by design, depending on when the job starts",
    "from.on_gap=skip": "topics in memory lose no records",
    "from.complete_snapshots": "the input has no second snapshot; see jobs/debezium_doubts.lua",
    "from.key": "is added for the run with shards (sharded_runs.py)",
    "job.shards*": "is added for the run with shards (sharded_runs.py)",
    "entity": "replaces a source for the run with an entity (entity_runs.py)",
    "command": "is part of that run",
    "events": "is part of that run",
    "from.on_bad_key*": "the tests' producer sends each key to its shard",
    "job.partitioner*": "the outputs that a run reads back are partitioned with murmur2",
    "http.format=[!j]*": "is the encoder of `to`; see e2e/sinks/http_rendering.py",
    "http.format=json-schema": "is the encoder of `to`",
    "http.schema": "is the encoder of `to`",
    "http.proto": "is the encoder of `to`",
    "http.message": "is the encoder of `to`",
    "postgres.*_column": "is generated for receivers (receiver_runs.py)",
    "to.delivery": "is refused",
    "process.upgrade": "runs only when the job's code changes",
    "job.rebuild*": "needs a server with two versions",
    "job.errors.park=stop": "stops the job by design",
    "job.errors.park=record": "lets later records go first by design",
    "query.*": "concerns HTTP, and does not change what a job computes",
    "test": "is how the jobs are run",
}
# Operator pairs that the language's types allow but that cannot be generated.
NOT_COMBINED = {
    "http *, postgres *": "nothing comes out of a sink",
    "to *, into [!c]*": "nothing comes out of these; a table's changes are read from the table",
    "from.table dedupe, from.table lag, from.table sort, from.table window": "need events",
    "name name, late name": "an operator has one name, and `:late` has its window's",
    "changelog *, * changelog": "have seeds of their own (generate_table_readers.py)",
    "every *": "a tick has no fields, so `:set` or `:select` always comes next",
}
_OWNERS = ("Stream", "Window", "Aggregated", "Table")


class Language:
    def __init__(self, leat, directory):
        project = Path(directory) / "project"
        subprocess.run([leat, "init", project], check=True, capture_output=True)
        text = (project / ".leat/words.lua").read_text()
        self.sends_raw = "raw?: boolean" in text
        self.has_wide_decimals = self._evaluates(leat, "dec'1234567890123456789012.5'")
        self.retries = "function Test:retry" in text
        self.features = set()  # operators, options and values, as in "join.kind=left"
        self.methods = {owner: {} for owner in _OWNERS}  # Lua class -> operator -> its result class
        self._classes = {
            name: re.findall(r"^---@field (\w+)\?? (\S+)", body, re.M)
            for name, body in re.findall(r"^---@class leat\.(\w+).*\n((?:---.*\n)*)", text, re.M)
        }
        self.declares_events = "events" in dict(self._classes.get("EntityOptions", ()))
        self.declares_bytes = "as in a schema, or `bytes`" in text
        self._read_functions(text[: text.index("---@class leat.Ctx")])
        for word, options in (("from", "Source"), ("job", "Job"), ("table", "Table")):
            self._add(word, options + "Options")
        for word, options in (("from.outbox", "Outbox"), ("from.table", "Capture")):
            self._add(word, options + "Options")
        self._add("query", "QueryOptions")
        self._add("view", "ViewOptions")

    @staticmethod
    def _evaluates(leat, expression):
        done = subprocess.run([leat, "expr", expression], input=b"{}", capture_output=True)
        return done.returncode == 0

    def _add(self, word, options):
        self.features.add(word)
        for name, kind in self._classes.get(options, ()):
            self._add(f"{word}.{name}", kind.removeprefix("leat."))
            if re.fullmatch(r'("[\w-]+"\|?)+', kind):
                self.features.update(f"{word}.{name}={v}" for v in re.findall(r"[\w-]+", kind))

    def _read_functions(self, text):
        for notes, owner, word in re.findall(
            r"((?:^---.*\n)*)^function (?:(\w+):)?(\w+)\(", text, re.M
        ):
            self.features.add(word)
            for name, optional, kind in re.findall(r"@param (\w+)(\??) (\S+)", notes):
                if name == "options":
                    self._add(word, kind.removeprefix("leat."))
                elif optional:
                    self.features.add(f"{word}.{name}")
            result = re.search(r"@return .*leat\.(Stream|Window|Aggregated)", notes)
            if owner in _OWNERS and result:
                self.methods[owner][word] = result[1]

    def has(self, feature):
        return feature in self.features

    def matching(self, pattern):
        return {feature for feature in self.features if fnmatch(feature, pattern)}

    def required(self):
        """Returns the features that generated jobs must use."""
        return self.features.difference(*map(self.matching, NOT_GENERATED))

    def pairs(self, form):
        """Returns the ordered pairs of operators that can be combined."""
        results = {("from", "Stream"), ("every", "Stream")}
        results |= {("from.table", "Stream")} if form == "json" else set()
        results |= {pair for methods in self.methods.values() for pair in methods.items()}
        # `:changes` can follow `:into` and `:match`, because it reads the table that they write.
        pairs = {("into", "changes"), ("match", "changes")}
        for first, kind in results:
            kinds = (kind, "Stream") if kind == "Aggregated" else (kind,)
            pairs |= {(first, second) for k in kinds for second in self.methods[k]}
        excluded = [pattern for patterns in NOT_COMBINED for pattern in patterns.split(", ")]
        names = {" ".join(pair): pair for pair in sorted(pairs)}
        return [p for name, p in names.items() if not any(fnmatch(name, x) for x in excluded)]
