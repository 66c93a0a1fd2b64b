#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Each rule of tests/tools/tidy fires on a tiny tree that breaks it, and on nothing else.

A case is a good tree plus a few files; it names what the output must say. SPDX lines are added.
"""

import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TIDY = Path(__file__).with_name("tidy")
SPDX = "// SPDX-License-Identifier: Apache-2.0\n"
NAMES, NOSYNC = "runtime/base/failpoints.def", 'int x = fail_switch("nosync");'
SCRIPT, ESSAY = "runtime/console/a.js", SPDX + "// What it is.\n"
HEADERS = ["runtime/log/log.h", "runtime/engine/step.h", "runtime/engine/source.h",
           "runtime/io/fs.h", "runtime/io/loop.h", "runtime/record/batch.h",
           "runtime/broker/broker.h", "operators/map.h"]


def good_tree():
    """Headers of some layers, and runtime/app, which includes them all."""
    app = "".join(f'#include "{h}"\n' for h in HEADERS) + "#include <stdio.h>\n"
    tree = {h: "" for h in HEADERS}
    tree |= {"runtime/app/main.c": app, "runtime/app/CMakeLists.txt": "add_executable(x main.c)\n",
             "CMakeLists.txt": "# ${CMAKE_SOURCE_DIR}\n"}
    for folder in ("base", "log", "io", "wire", "connect", "http", "record", "engine", "server",
                   "api", "cli"):
        tree[f"runtime/{folder}/CMakeLists.txt"] = "add_library(y a.c)\n"
    tree["operators/CMakeLists.txt"] = "add_library(o a.c aggregates/a.c)\n"
    tree["tests/CMakeLists.txt"] = "add_library(t a.c)\n"
    return tree


def directory(path, n):
    return {f"{path}/f{i}.c": "" for i in range(n)} | {f"{path}/CMakeLists.txt": "leat_layer(y)\n"}


def function(lines, signature="int f(void)"):
    return f"{signature}\n{{\n" + "    g();\n" * (lines - 3) + "}\n"


def run(tree, *options, tidy=TIDY):
    with tempfile.TemporaryDirectory() as root:
        for path, text in tree.items():
            file = Path(root, path)
            file.parent.mkdir(parents=True, exist_ok=True)
            bare = path.endswith((".c", ".h")) and not text.startswith("//")
            file.write_text(SPDX + text if bare else text)
        done = subprocess.run([sys.executable, "-S", tidy, "--root", root, *options],
                              capture_output=True, text=True, check=False)
        ratchet = Path(root, "tests/tools/tidy.ratchet")
        kept = ratchet.read_text() if ratchet.exists() else ""
        return done.returncode, done.stdout + done.stderr, kept


TO_DO = "TO" + "DO"
SWITCH = ("    switch (x) {\n" + "".join(f"    case {i}:\n        return {i};\n" for i in range(40))
          + "    }\n    return 0;\n")
LONG_CASE = "    switch (x) {\n    case 0:\n" + "        g();\n" * 80 + "    }\n    return 0;\n"

# name: (files added to the good tree, what the one finding must say; None: there must be none)
LOG, WIRE, TEST = "runtime/log/a.c", "runtime/wire/a.c", "tests/a.c"
HEADER = "runtime/log/log.h"
MORE = function(9) * 20  # so that one long function does not make the p90

# `leat drop` has --yes from a macro, and only its verb `all` takes --force.
COMMANDS = {"runtime/cli/a.c": """\
#define YES {"--yes", 0, NULL, "do not ask"}
const struct option common_options[1] = {
    {"--json", 0, NULL, "print JSON"},
};
static const struct verb verbs[] = {
    {"one", NULL},
    {"all", NULL, .options = "--force"},
};
const struct command command_drop = {
    .name = "drop",
    .options = {YES, {"--force", 0, NULL, "even so"}},
    .verbs = verbs,
};
const struct command command_run = {
    .name = "run",
    .options = {{"--from-now", 0, NULL, "keep rows"}},
};
"""}


def message(literals, path=LOG):
    return COMMANDS | {path: f"int n = f({literals});\n"}


def catalogue(row='"a-code", WARNING, 0, EACH', use='"a-code"', entry="It is so.", test="a-code t"):
    return {"runtime/base/diagnostics.def": f"{SPDX}DIAGNOSTIC({row}, 0)\n",
            LOG: f"int n = f(CODE({use}));\n" if use else "int n;\n",
            "docs/diagnostics/a.md": f"# A\n\n## a-code\n\n{entry}\n" if entry else "# A\n",
            "tests/diagnostics.txt": f"{test}\n"}


def numbers(code, path=LOG):
    return {"runtime/engine/numbers.def": f'{SPDX}X(LATE, "late")\n', path: f"char *s = {code};\n"}


CASES = {
    "SQL for the stored numbers":
        (numbers('"DELETE FROM _leat_numbers"'), "a.c:2: has SQL for _leat_numbers"),
    "SQL for the stored numbers in a test": (numbers('"DELETE FROM _leat_numbers"', TEST), None),
    "the name of the table of numbers": (numbers('f("_leat_numbers", "in `_leat_numbers`")'), None),
    "a declared kind of number": (numbers('NUMBER_SQL("main", LATE, "NULL")'), None),
    "an undeclared kind of number":
        (numbers('NUMBER_SQL("main", EARLY, "NULL")'), "a.c:2: EARLY is no kind of number"),
    "an undeclared kind of number that is written":
        (numbers('NUMBER_PUT_SQL(EARLY, "NULL")'), "a.c:2: EARLY is no kind of number"),
    "early return": ({"runtime/api/a.c": "int f(void)\n{\n    TRY(g());\n}\n"}, None),
    "early return in a lower layer": ({LOG: "int f(void)\n{\n    TRY(g());\n}\n"}, "uses TRY"),
    "early return and a mutex": (
        {"runtime/api/a.c": "int f(void)\n{\n    pthread_mutex_lock(m);\n    TRY(g());\n}\n"},
        "f uses TRY and pthread_mutex_lock"),
    "cleanup and goto": (
        {"runtime/api/a.c": "int f(void)\n{\n    goto x;\n    SCOPED(g) int y = 0;\n}\n"},
        "f uses SCOPED and goto"),
    "cleanup without initializer": (
        {"runtime/api/a.c": "int f(void)\n{\n    SCOPED(g) int y;\n}\n"}, "has no initializer"),
    "a code that is used, explained and provoked": (catalogue(), None),
    "a code that is never reported": (catalogue(use=""), "a-code is never reported"),
    "a code without a row":
        (catalogue(use='"a-code"), CODE("b-code"'), "a.c:2: b-code is not in runtime/base/diag"),
    "a code without an explanation": (catalogue(entry=""), "a-code has no explanation"),
    "a long explanation": (catalogue(entry="word\n" * 201), "a-code has 201 words"),
    "a code without a test": (catalogue(test=""), "a-code is provoked by no test"),
    "a wrong result that is only logged":
        (catalogue(row='"a-code", RESULT, 0, EACH'), "that the status lacks"),
    "a warning in the log without a code":
        ({LOG: "int n = f(TRACE_WARN);\n"}, "a.c:2: warns outside the catalogue"),
    "a warning of a command without a code":
        ({LOG: 'int n = f("leat x: warning: so");\n'}, "a.c:2: warns outside the catalogue"),
    "a note without a code": ({LOG: 'int n = f("note: so");\n'}, "warns outside the catalogue"),
    "a message names options that exist":
        (message('"`leat drop all %s --yes --force --json` or --from-now"'), None),
    "a message names an option that no command has":
        (message('"use --from-then"'), "a.c:2: names --from-then, which no command has"),
    "an option that exists, in two literals": (message('"use --from" // now\n "-now"'), None),
    "an option that does not exist, in two literals":
        (message('"use --from-now"\n "adays"'), "a.c:2: names --from-nowadays"),
    "a message names a command that does not exist":
        (message('"run `leat "\n "repair %s`"'), "names `leat repair`, which is no command"),
    "a message gives a command the option of another":
        (message('"`leat drop %s "\n "--from-now`"'), "names `leat drop` with --from-now"),
    "a message gives a verb the option of another":
        (message('"`leat drop one --force`"'), "names `leat drop one` with --force"),
    "an option after a quoted command": (message('"`leat drop`, or --from-now"'), None),
    "comments and tests may name any option":
        (message('/* "--no" */ 1') | message('"--no"', TEST), None),
    "an operator searches text":
        ({"operators/a.c": 'char *p = strstr(code, "emit");\n'}, "searches text with strstr"),
    "the log may search text": ({LOG: 'char *p = strstr(name, ".log");\n'}, None),
    "a layer includes what its row allows":
        ({LOG: '#include "runtime/record/batch.h"\n#include "runtime/io/fs.h"\n'}, None),
    "JSON in a format string":
        ({LOG: r'int n = buf_printf(out, "{\"rows\":%d}", 1);'}, "a.c:2: writes JSON"),
    "a JSON field name in a format string, on the second line of a call":
        ({LOG: 'int n = buf_printf(out, "%s"\n' + r'",\"%s\":", a, b);'}, "a.c:3: writes JSON"),
    "a quoted name in a message is not JSON":
        ({LOG: r'int n = buf_printf(out, "topic \"%s\": not found", a);'}, None),
    "a constant JSON document":
        ({LOG: r'static const char body[] = "{\"hold\":true}";'}, None),
    "JSON in a format string of a test":
        ({TEST: r'int n = printf("{\"rows\":%d}", 1);'}, None),
    "a layer includes another":
        ({WIRE: '#include "runtime/log/log.h"\n'},
         'a.c:2: runtime/wire includes "runtime/log/log.h", which its row in LAYERS '
         "does not allow"),
    "base includes a layer":
        ({"runtime/base/a.c": '#include "runtime/io/fs.h"\n'}, "runtime/base/a.c:2: "),
    "one header is allowed, its neighbour is not":
        ({LOG: '#include "runtime/io/loop.h"\n'}, '"runtime/io/loop.h"'),
    "a single header of the engine":
        ({"runtime/connect/a.c": '#include "runtime/engine/source.h"\n'}, None),
    "another header of the engine":
        ({"runtime/connect/a.c": '#include "runtime/engine/step.h"\n'}, '"runtime/engine/step.h"'),
    "a transaction of its own in the engine":
        ({"runtime/engine/a.c": "static int f(struct store *s)\n{\n    s->ops->begin(s);\n}\n"},
         "f begins a transaction"),
    "the top layer is included":
        ({"runtime/engine/a.c": '#include "operators/map.h"\n'}, "does not allow"),
    "the top layer includes its neighbour":
        ({"operators/a.c": '#include "runtime/broker/broker.h"\n'}, "does not allow"),
    "the server includes the API":
        ({"runtime/server/a.c": '#include "runtime/api/a.h"\n', "runtime/api/a.h": ""},
         "runtime/server includes"),
    "the API includes the server":
        ({"runtime/api/a.c": '#include "runtime/server/a.h"\n', "runtime/server/a.h": ""}, None),
    "an aggregate function includes an operator":
        ({"operators/aggregates/a.c": '#include "operators/map.h"\n'}, "does not allow"),
    "arguments below cli": ({LOG: "struct args *a;\n"}, "a.c:2: uses struct args"),
    "standard input below cli": ({LOG: "int x = STDIN_FILENO;\n"}, "uses STDIN_FILENO"),
    "printing below cli": ({LOG: 'int x = printf("");\n'}, "uses printf, which is for runtime/cli"),
    "printing to a buffer": ({LOG: 'int x = buf_printf(b, "stdout");\n'}, None),
    "printing in cli": ({"runtime/cli/a.c": 'struct args *a;\nint x = printf("");\n'}, None),
    "a second file in app":
        ({"runtime/app/a.c": "", "runtime/app/CMakeLists.txt": "add_executable(x main.c a.c)\n"},
         "runtime/app holds only runtime/app/main.c"),
    "the fullest directory": (directory("runtime/wire", 60), None),
    "too full a directory": (directory("runtime/wire", 61), "has 61 C files, more than 60"),
    "base may be fuller": (directory("runtime/base", 61), None),
    "an include in a comment is none":
        ({WIRE: 'int x; // #include "runtime/log/log.h"\n/*\n#include "no.h"\n*/\n'}, None),
    "a header that does not exist":
        ({LOG: '#include "log.h"\n'}, "is no file"),
    "a generated header":
        ({WIRE: '#include "runtime/wire/made.h"\n',
          "runtime/wire/CMakeLists.txt": "add_library(y a.c made.h)\n"}, None),
    "a folder without a row":
        ({"runtime/new/a.c": '#include "runtime/io/fs.h"\n',
          "runtime/new/CMakeLists.txt": "add_library(n a.c)\n"}, "without a row in LAYERS"),
    "tests include everything":
        ({TEST: '#include "runtime/log/log.h"\n#include <cmocka.h>\n#include <uv.h>\n'}, None),
    "its own header comes first":
        ({LOG: '#include <stdio.h>\n#include "runtime/log/a.h"\n',
          "runtime/log/a.h": ""}, "does not include its own header first"),
    "include cycle":
        ({"runtime/io/fs.h": '#include "runtime/io/loop.h"\n',
          "runtime/io/loop.h": '#include "runtime/io/fs.h"\n'}, "include cycle: "),
    "a library's header out of place":
        ({LOG: "#include <uv.h>\n"}, "libuv is for runtime/io only"),
    "a library's header in its place": ({"runtime/io/a.c": "#include <uv.h>\n"}, None),
    "a library's name out of place":
        ({LOG: "int x = sqlite3_step;\n"}, "uses sqlite3_step; SQLite is for"),
    "our own name that begins like a library's": ({LOG: "int ZSTD_SINCE;\n"}, None),
    "Lua's auxiliary names": ({LOG: "int x = luaL_error;\n"}, "uses luaL_error"),
    "a library's name in a string or comment":
        ({LOG: 'char *x = "uv_run"; // uv_run\n'}, None),
    "an unknown library":
        ({LOG: "#include <jansson.h>\n"}, "a library that tests/tools/tidy does not"),
    "system headers":
        ({LOG: "#include <sys/stat.h>\n#include <stdint.h>\n"}, None),
    "banned call": ({LOG: "int x = f(sprintf(b, c));\n"}, "calls sprintf; use snprintf"),
    "malloc": ({LOG: "void *p = malloc(3);\n"}, "calls malloc; use heap_*"),
    "the heap's seam":
        ({"runtime/base/heap.c": "void *p = malloc(3);\n",
          "runtime/base/CMakeLists.txt": "add_library(y heap.c)\n"}, None),
    "a member of that name": ({LOG: "int x = v->free(p) + v.free(p);\n"}, None),
    "malloc in a test": ({TEST: "void *p = malloc(3);\n"}, None),
    "SPDX": ({LOG: "// no licence\n"}, "first line is not // SPDX"),
    "a script without an essay": ({SCRIPT: SPDX + "f();\n"}, "and an essay"),
    "markup from text": ({SCRIPT: ESSAY + "e.innerHTML = t;\n"}, "uses innerHTML"),
    "code from text": ({SCRIPT: ESSAY + "eval(t);\n"}, "uses eval("),
    "an inline handler": ({"runtime/console/a.html": "<a onclick=f()>\n"}, "uses <a onclick="),
    "rounded numbers": ({SCRIPT: ESSAY + "JSON.parse(t);\n"}, "it rounds numbers"),
    "another origin": ({SCRIPT: ESSAY + 'f("https://a.example");\n'}, "no other origin"),
    "a long script": ({SCRIPT: ESSAY + "f();\n" * 399}, "more than 400 lines"),
    "a script's longest function":
        ({SCRIPT: ESSAY + "function f() {\n" + "    g();\n" * 58 + "}\n"}, None),
    "a script's long function":
        ({SCRIPT: ESSAY + "function f() {\n" + "    g();\n" * 59 + "}\n"}, "more than 60 lines"),
    "a file in no target": ({"runtime/log/b.c": ""}, "is in no CMake target"),
    "a file in a target of another folder":
        ({"runtime/log/b.c": "",
          "CMakeLists.txt": "add_library(z ${CMAKE_SOURCE_DIR}/runtime/log/b.c)"},
         None),
    "a file that is only in a comment of CMake":
        ({"runtime/log/b.c": "", "runtime/log/CMakeLists.txt": "# b.c\n"}, "is in no CMake target"),
    "a test script in no target": ({"tests/x/a.py": "#!/bin/x\n"}, "no target runs this test"),
    "a job's test in no target": ({"tests/x/a.lua": 'test("a", f)\n'}, "no target runs this test"),
    "a module of the tests": ({"tests/x/a.py": "def f(): pass\n"}, None),
    "a test script in a target":
        ({"tests/x/a.py": "#!/bin/x\n", "tests/x/CMakeLists.txt": "leat_outside_test(a a.py)"},
         None),
    "a test script below the reach of a glob":
        ({"tests/x/y/a.py": "#!/bin/x\n", "tests/x/y/z/b.py": "#!/bin/x\n",
          "tests/x/CMakeLists.txt": "file(GLOB all */*.py)"}, "b.py:1: no target runs this test"),
    "a test that only long runs have":
        ({"tests/x/a.py": 'os.environ.get("LEAT_' + 'LONG")'}, "only a size may depend"),
    "a switch that the table lacks": ({LOG: NOSYNC}, "nosync is not in runtime/base/failpoints"),
    "a switch that the code lacks": ({NAMES: "CONTROL(nosync)\n"}, "no call of fail_switch has"),
    "a switch with a computed name": ({LOG: "int x = fail_switch(y);"}, "no literal name"),
    "a switch without a control":
        ({LOG: NOSYNC, NAMES: "CONTROL(nosync)\n"}, "no test uses the switch nosync"),
    "a switch with a control":
        ({LOG: NOSYNC, NAMES: "CONTROL(nosync)\n", "tests/controls.txt": "nosync log\n"}, None),
    "a failpoint without a test":
        ({LOG: 'int x = failpoint("p");', NAMES: "FAILPOINT(p)\n"}, "no test names p"),
    "a failpoint with a test":
        ({LOG: 'int x = failpoint("p");', NAMES: "FAILPOINT(p)\n", TEST: 'char *s = "p=eio";'},
         None),
    "a thread without a name": ({LOG: "int x = pthread_create();"}, "use thread_start"),
    "a thread of a test": ({TEST: "int x = pthread_create();"}, None),
    "a header that nobody includes": ({"runtime/log/b.h": ""}, "is included by nobody"),
    "a function that only its own file uses":
        ({HEADER: "int f(void);\n", LOG: function(4) + "int x = f();\n"},
         "log.h:2: f is used in no other file"),
    "a function that another file uses":
        ({HEADER: "int f(void);\n", LOG: function(4), TEST: "int x = f();\n"}, None),
    "a prefix that is not in the path":
        ({HEADER: "int tape_f(void);\nint tape_g(void);\n", TEST: "int x = tape_f() + tape_g();"},
         "tape_ shares no word"),
    "a prefix that is in the path":
        ({HEADER: "int log_f(void);\nint log_g(void);\n", TEST: "int x = log_f() + log_g();"},
         None),
    "a variable that no other file uses":
        ({HEADER: "extern int v[];\n", LOG: "int v[] = {1};\n"}, "v is used in no other file"),
    "a word that is in no list":
        ({"operators/a.c": "const struct word word_lead = {0};\n"}, "add X(lead) to"),
    "an aggregate function that is in no list":
        ({"operators/a.c": "const struct agg_function agg_mode = {0};\n"}, "add X(mode) to"),
    "a field's comment that goes on from another":
        ({LOG: "struct s {\n    int a; // the start\n    int b; // and its end\n};\n"},
         'a.c:4: a comment begins with "and"'),
    "a comment above a field that goes on from another":
        ({LOG: "struct s {\n    int a;\n    // The same, in bytes.\n    int b;\n};\n"},
         'a comment begins with "The same"'),
    "the second line of a field's comment":
        ({LOG: "struct s {\n    // The start\n    // and the end.\n    int a; // order\n};\n"},
         None),
    "a word to be rid of": ({"README.md": "x\nFIX" + "ME y\n"}, "README.md:2: FIX" + "ME"),
    "a wish without a trigger": ({"README.md": TO_DO + ": write more\n"}, "without a trigger"),
    "a wish with a trigger": ({"README.md": TO_DO + " when compaction exists: more\n"}, None),
    "somebody's path": ({"README.md": "see /ho" + "me/me/x\n"}, "a path of somebody's machine"),
    "a path that only looks like it":
        ({"README.md": "see a/ho" + "me/x, https://x.y/ho" + "me/\n"}, None),
    "a long file": ({LOG: "int x;\n" * 800}, "file-lines 801: more than 800"),
    "the longest file": ({LOG: "int x;\n" * 799}, None),
    "a wide line": ({LOG: "int " + "x" * 97 + "\n"}, "runtime/log/a.c:2: wide-lines 1"),
    "the widest line": ({LOG: "int x; // " + "ä" * 90 + "\n"}, None),
    "a long function": ({LOG: function(71) + MORE}, "f has more than 70 lines"),
    "the longest function": ({LOG: function(70) + MORE}, None),
    "a long function of a test": ({TEST: function(120)}, None),
    "a longer function of a test": ({TEST: function(121)}, "f has more than 120 lines"),
    "too many long functions": ({LOG: function(51) * 5}, "50 at most"),
    "a table of contents":
        ({LOG: "int f(int x)\n{\n" + SWITCH + "}\n" + MORE}, None),
    "a switch with work in it":
        ({LOG: "int f(int x)\n{\n" + LONG_CASE + "}\n" + MORE},
         "f has more than 70 lines"),
    "six parameters":
        ({LOG: function(9, "int f(int a, int b, int c,\n      int d, int e, int (*g)(int, int))")},
         None),
    "seven parameters of a hook":
        ({LOG: function(9, "int f(int a, int b, int c, int d, int e, int g, int h)")
          + "struct ops ops = {.f = f};\n"}, None),
    "seven parameters":
        ({LOG: function(9, "int f(int a, int b, int c, int d, int e, int g, int h)")},
         "f takes more than 6 parameters"),
}


class Rules(unittest.TestCase):
    def test_good_tree_is_clean(self):
        code, out, _ = run(good_tree())
        self.assertEqual(code, 0, out)

    def test_each_rule(self):
        for name, (files, want) in CASES.items():
            with self.subTest(name):
                code, out, _ = run(good_tree() | files)
                self.assertEqual(code, 0 if want is None else 1, out)
                self.assertIn("; 0 findings" if want is None else want, out)
                self.assertIn("; 0 findings" if want is None else "; 1 findings", out)

    def test_a_cycle_in_the_layer_table(self):
        with tempfile.TemporaryDirectory() as folder:
            for module in TIDY.parent.glob("tidy_*.py"):
                shutil.copy(module, folder)
            tidy = Path(folder, "tidy")
            tidy.write_text(TIDY.read_text().replace(
                '"runtime/wire": [],', '"runtime/wire": ["runtime/client/tcp.h"],'))
            code, out, _ = run(good_tree(), tidy=tidy)
        self.assertEqual(code, 1)
        self.assertRegex(out, r"LAYERS has a cycle: (runtime/(wire|client)( -> )?){3};")

    def test_ratchet_excuses_no_layer_or_terminal(self):
        for text, entry, want in (
                ('#include "runtime/log/log.h"\n', f"1 layer {WIRE}:{HEADER}", "does not allow"),
                ("int x = stdout;\n", f"1 terminal {WIRE}", "uses stdout")):
            tree = good_tree() | {WIRE: text, "tests/tools/tidy.ratchet": f"{entry}\n"}
            code, out, _ = run(tree, "--update")
            self.assertEqual(code, 1)
            self.assertIn(want, out)

    def ratchet(self, lines, entry, *options):
        tree = good_tree() | {LOG: function(lines) + MORE,
                              "tests/tools/tidy.ratchet": f"# known\n{entry}\n"}
        return run(tree, *options)

    def test_ratchet_tolerates_what_it_says(self):
        code, out, _ = self.ratchet(90, "90 function-lines runtime/log/a.c:f")
        self.assertEqual(code, 0, out)

    def test_ratchet_does_not_grow(self):
        code, out, _ = self.ratchet(91, "90 function-lines runtime/log/a.c:f")
        self.assertEqual(code, 1)
        self.assertIn("function-lines grew to 91 (tolerated: 90)", out)

    def test_ratchet_must_follow_down(self):
        for lines, present in ((80, 80), (20, 0)):
            code, out, _ = self.ratchet(lines, "90 function-lines runtime/log/a.c:f")
            self.assertEqual(code, 1)
            self.assertIn(f"has function-lines {present} now, not 90", out)

    def test_ratchet_is_updated_downwards_only(self):
        for lines, code_want, text in ((80, 0, "# known\n80 function-lines runtime/log/a.c:f\n"),
                                       (20, 0, "# known\n"),
                                       (95, 1, "# known\n90 function-lines runtime/log/a.c:f\n")):
            entry = "90 function-lines runtime/log/a.c:f"
            code, out, ratchet = self.ratchet(lines, entry, "--update")
            self.assertEqual((code, ratchet), (code_want, text), out)

    def with_budget(self, lines, budget, *options):
        tree = {"runtime/app/main.c": "int x;\n" * (lines - 1),
                "runtime/app/CMakeLists.txt": "add_executable(x main.c)\n",
                "tests/tools/tidy.ratchet": f"{budget}\n"}
        return run(tree, *options)

    def test_a_directory_keeps_to_its_budget_of_lines(self):
        for lines, want in ((501, "lines grew to 501 (tolerated: 500)"), (500, "0 findings"),
                            (200, "0 findings"), (199, "has lines 199 now, not 500")):
            self.assertIn(want, self.with_budget(lines, "500 lines runtime/app")[1])
        self.assertEqual(self.with_budget(400, "500 lines runtime/app", "--update")[2],
                         "400 lines runtime/app\n")

    def test_a_new_directory_needs_a_budget_of_lines(self):
        code, out, _ = self.with_budget(10, "5 lines runtime/log")
        self.assertEqual(code, 1)
        self.assertIn("runtime/app:0: lines 10: delete code, or set its budget", out)

    def check_count(self, files, rule, count):
        """The rule counts `count`, which may not rise, and which --update follows down."""
        def with_entry(allowed, *options):
            entry = {"tests/tools/tidy.ratchet": f"{allowed} {rule} .\n"}
            return run(good_tree() | files | entry, *options)

        self.assertIn("; 0 findings", with_entry(count)[1])
        self.assertIn(f"has {rule} {count} now, not {count + 1}", with_entry(count + 1)[1])
        code, out, kept = with_entry(count + 1, "--update")
        self.assertEqual((code, kept), (0, f"{count} {rule} .\n"), out)
        code, out, kept = with_entry(count - 1, "--update")
        self.assertEqual((code, kept), (1, f"{count - 1} {rule} .\n"), out)
        self.assertIn(f"{rule} grew to {count} (tolerated: {count - 1})", out)

    def test_bind_calls_do_not_rise(self):
        calls = "int x = db_bind_int(s) + db_bind_text(s); // db_bind_null(s)\n"
        self.check_count({LOG: "void db_bind_int(int s);\n" + calls, TEST: calls}, "bind-calls", 2)

    def test_single_user_headers_do_not_rise(self):
        # main.c includes each of HEADERS. Only log.h gets a second user that counts, and a.h has
        # one user besides its own file.
        files = {LOG: '#include "runtime/log/a.h"\n#include "runtime/log/log.h"\n',
                 "runtime/log/a.h": "", "runtime/cli/a.c": '#include "runtime/log/a.h"\n',
                 TEST: '#include "runtime/io/fs.h"\n'}
        self.check_count(files, "single-user-headers", len(HEADERS))

    def test_ratchet_line_is_malformed(self):
        code, out, _ = self.ratchet(20, "some words")
        self.assertEqual(code, 1)
        self.assertIn("is not `number rule path`", out)


if __name__ == "__main__":
    unittest.main()
