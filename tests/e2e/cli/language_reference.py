#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests what is generated from the job language's tables: the reference and editor definitions.

LEAT_BUILD is leat's build directory (default: build/dev).
"""

import json
import os
import pwd
import re
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from runtime.reference import generate_doc_pages, run_doc_examples
from tests.support.server import ROOT, Result, Server, binary, leat, main

BUILD = Path(os.environ.get("LEAT_BUILD", ROOT / "build/dev"))
TABLES = json.loads((BUILD / "runtime/reference/tables.json").read_bytes())
PAGE = (ROOT / "docs/jobs/language.md").read_text()


class InDirectory(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory(prefix="leat-test-")
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def check(self, job: str, code: int = 0) -> Result:
        (self.folder / "job.lua").write_text(job)
        return leat("check", self.folder / "job.lua", code=code)


class Reference(InDirectory):
    def test_every_example_runs_and_the_pages_show_its_output(self) -> None:
        made = generate_doc_pages.make(binary(), TABLES)
        committed = {page.name: page.read_text() for page in (ROOT / "docs/reference").iterdir()}
        self.assertEqual(sorted(made), sorted(committed))
        for name, text in made.items():
            self.assertEqual(committed[name], text, f"docs/reference/{name} is stale: make docs")

    def test_a_broken_example_is_detected(self) -> None:
        own_test = 'orders:to "out"\ntest("t", function(t) t:expect("out", { {} }) end)'
        for example, why in ((':wher "id"', "no method 'wher'"), (own_test, "expected 1, got 0"),
                             (':where "customer > 1"', "parked records")):
            with self.subTest(example), self.assertRaisesRegex(run_doc_examples.ExampleError, why):
                run_doc_examples.run(binary(), [example])

    def test_a_server_starts_with_each_example_of_leat_lua(self) -> None:
        leat("init", self.folder)
        cluster = self.enterContext(Server())
        for file in "sr.pw", "ca.pem":  # the example settings of a registry refer to these files
            (self.folder / file).write_text("unused")
        (self.folder / "tokens").touch()
        key = {"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}
        (self.folder / "jwks.json").write_text(json.dumps({"keys": [key]}))
        for setting in TABLES["server"]:
            # The --kafka option overrides the addresses in the example.
            home = ["--kafka", cluster.address] if setting["example"].startswith("kafka") else []
            # The server must not contact the example's identity provider.
            example = setting["example"].replace("//id.example/", "//127.0.0.1:1/")
            if setting["name"] == "user":  # this machine may lack the example's user
                example = example.replace("leat", pwd.getpwuid(os.geteuid()).pw_name)
            if setting["name"] == "shards":  # the job that the example names must exist
                (self.folder / "weather.lua").write_text('job "weather"\nfrom "in" :to "out"')
                example += ', jobs = { "weather.lua" }'
            (self.folder / "leat.lua").write_text(f"return {{ {example} }}")
            if setting["name"] == "nodes.peers":  # it must not contact the example's machines
                refused = leat("serve", "leat.lua", "--peer-listen", "127.0.0.1:0",
                               cwd=self.folder, code=2)
                self.assertIn("none of the peers is the address of the peer port", refused.err)
                continue
            server = Server(f"{self.folder}/leat.lua", *home,
                            own_registry="url" not in setting["example"])
            with self.subTest(setting["name"]), server:
                self.assertEqual(server.get("/healthz").status, 200)

    def test_help_of_expr_has_all_functions_and_names(self) -> None:
        listed = leat("expr", "--help").out.split("Functions:")[1]
        functions, names = listed.split("Record variables")
        self.assertEqual([f["name"] for f in TABLES["functions"]], functions.split())
        self.assertEqual([n["name"] for n in TABLES["names"]], re.findall(r"\$\w+", names))

    def test_the_job_and_the_types_on_the_page_of_the_language_load(self) -> None:
        job = re.findall(r'(?ms)^job "alerts".*?:to .*?\n', PAGE)[0]
        cells = " ".join(re.findall(r"(?m)^\| (`.*?) \|", PAGE.split("## Types")[1]))
        types = re.findall(r"`(.*?)`", cells.replace("p,s", "9,2"))
        self.assertEqual(len(types), 9)
        fields = run_doc_examples.lua({f"f{i}": t for i, t in enumerate(types)})
        self.check(job + f'schema "all" {fields}')


class Editors(InDirectory):
    def setUp(self) -> None:
        super().setUp()
        leat("init", self.folder)
        self.words = (self.folder / ".leat/words.lua").read_text()

    def test_the_file_is_lua_and_a_job_has_its_functions(self) -> None:
        names = re.findall(r"(?m)^function (?!Ctx:|Db|Test:)([\w:]+)", self.words)
        self.assertLessEqual({"job", "top", "iso", "with", "Window:late", "Table:put"}, set(names))
        self.check(f"""job "j"
            local Stream, Table = from "t", table "t" [[ id text primary key ]]
            local Window = Stream:window {{ size = "1h" }}
            local Aggregated = Window:aggregate {{ n = count() }}
            local Entity = entity "e" {{ state = {{ n = 0 }}, evolve = function() end }}
            Entity:command "c" {{ create = true, decide = function() end }}
            {" ".join(f"assert({name.replace(':', '.')})" for name in names)}
            local function only_compiled(_ENV)\n{self.words}\nend""")

    def test_it_has_every_description(self) -> None:
        text = self.words.replace("\n---", " ")
        not_lua = {"names", "server", "classes", "metrics", "own_tables", "edition_rules",
                   "topic_settings", "broker_settings", "apis"}
        for kind in TABLES.keys() - not_lua:
            for entry in TABLES[kind]:
                self.assertTrue(entry["about"] in text, entry["name"])
                for name, setting in generate_doc_pages.all_settings(entry):
                    self.assertTrue(setting["argument"] or setting["about"] in text, name)

    def test_every_type_is_declared_once(self) -> None:
        self.assertCountEqual(re.findall(r"@(?:class|alias) (leat\.\w+)", self.words),
                              set(re.findall(r"leat\.[A-Z]\w+", self.words)))

    def test_what_is_refused_takes_no_value(self) -> None:
        refusal = self.check('job "j" from "a" :to("b", { delivery = "x" })', code=1)
        self.assertIn("not supported", refusal.err)
        self.assertEqual(re.findall(r"@field delivery\? (\w+)", self.words), ["nil"])


class Build(InDirectory):
    """Reruns the build's commands with one description or example removed from a source file."""

    def setUp(self) -> None:
        super().setUp()
        self.commands = subprocess.check_output(["ninja", "-t", "commands", "leat"], cwd=BUILD,
                                                text=True).splitlines()

    def command(self, part: str) -> list[str]:
        """Returns the only build command that contains `part`."""
        (found,) = (c for line in self.commands for c in line.split(" && ") if part in c)
        return shlex.split(found)

    def build_without(self, path: str, after: str, field: str) -> str:
        head, mark, tail = (ROOT / path).read_text().partition(after)
        source, obj, program = (self.folder / name for name in ("less.c", "less.o", "describe"))
        tail = re.sub(rf'\.{field} =(\s*"(\\.|[^"\\])*")+,?', "", tail, count=1)
        include = f'#include "{path}"'
        (unit,) = (unit for unit in BUILD.glob("units/*.c") if include in unit.read_text()
                   and any(line.endswith(f"/units/{unit.name}") for line in self.commands))
        source.write_text(unit.read_text().replace(include, head + mark + tail))
        compiler = self.command(f"/units/{unit.name}.o -c ")
        subprocess.check_call([*compiler[:compiler.index("-MD")], "-w", "-o", obj, "-c", source],
                              cwd=BUILD)
        linker = self.command("-o runtime/reference/leat_describe")
        # Link the modified object file before the libraries, so that it overrides the original.
        at = linker.index("-o")
        subprocess.check_call([*linker[:at], obj, "-o", program, *linker[at + 2:]], cwd=BUILD)
        done = subprocess.run([program, *self.command("leat_describe tables.json")[1:]],
                              cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertFalse((self.folder / "tables.json").exists())
        return done.stderr

    def test_it_fails_without_a_description_or_an_example(self) -> None:
        for path, after, field, who in (
            ("operators/explode.c", "word_explode", "about", "operator explode"),
            ("operators/explode.c", '"element"', "example", "setting element of explode"),
            ("operators/aggregates/count.c", "agg_count =", "about", "aggregate function count"),
            ("runtime/plan/job_language_declarations.c", '"dead"', "about", "setting dead of job"),
            ("runtime/expr/functions.c", '{"ceil"', "example", "expression function ceil"),
            ("scripts/config/settings.c", '{"jobs"', "about", "leat.lua setting jobs"),
        ):
            with self.subTest(who):
                self.assertRegex(self.build_without(path, after, field),
                                 rf"^error: {who}: it has no \w+: write \.{field}\n$")


if __name__ == "__main__":
    main()
