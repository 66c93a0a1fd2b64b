#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the query shell, on an 80x24 terminal and on pipes, and shell completion.

A parameter of -p is bound in each statement that uses it, and an error names its line. The
completion script for zsh must be sourced after compinit.
"""
import json
import math
import os
import shutil
import signal
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.pty_command import on_terminal
from tests.support.server import Server, binary, leat, main
from tests.support.tmux_terminal import Screen
from tests.support.topic_samples import commit

JOB = """
job "weather" { version = 1 }
local daily = table "daily" [[
  station text, day time, high real, serial integer, note text,
  primary key (station, day)
]]
local gauges = table "gauges" [[ id text primary key, level integer ]]
from "readings" :into(daily)
from "levels" :into(gauges)
query "warmest" { params = { station = "text", n = "integer = 2" },
  sql = "select day, high from daily where station = :station order by high desc limit :n" }
"""
LARGEST = 2**63 - 1
FORMATS = ("table", "json", "ndjson", "csv", "tsv", "markdown", "lines")
server = Server("--topic", "readings=1", "--topic", "levels=1")


def setUpModule() -> None:
    server.args.insert(0, server.file("job.lua", JOB))
    server.start()
    position = server.produce("readings", *(
        {"station": station, "day": f"2026-01-{day:02}T00:00:00Z", "serial": LARGEST,
         "high": mean + 5 * math.sin(day / 3 + mean)}
        for station, mean in (("Tromsø", -3), ("New York", 8)) for day in range(1, 21)))
    server.leat("query", "weather", "--min-position", position)


def tearDownModule() -> None:
    server.close()


class Shell(Screen):
    def __init__(self, **env: str) -> None:
        super().__init__(binary(), "query", env={"LEAT_DATA": server.data, **env})

    def __enter__(self) -> Shell:
        return self

    def ask(self, line: str, answer: str) -> str:
        self.shows(">$")
        self.type(line + "\r")
        return self.shows(answer + ".*weather>$")


class AtATerminal(unittest.TestCase):
    def test_from_listing_tables_to_a_result(self) -> None:
        with Shell() as s:
            s.ask(".tables", r"daily \(station text, day time")
            s.ask(".q\t\te\t", r"\.queries, \.quit.*warmest \[n=integer\] station=text")
            s.ask("wa\t s\t'New York'", "2 rows as of .*readings:0@39")
            s.type("sel\t sta\t, max(hi\t), ser\t -- of all days\r")
            s.shows(r"\.\.\.>$")
            s.ask("from d\t where station = 'Tromsø';", rf"Tromsø +1\.9\d{{,4}}  {LARGEST}\n1 row ")
            s.keep("shell-ask")
            s.press("Up")
            s.shows(r"> select station, max\(high\), serial from daily where station = 'Tromsø';$")
            s.press("C-c")
            s.ask(".explain", "SEARCH daily USING")
            s.ask("select * from dayly;", "error: no such table: dayly .did you mean 'daily'")
            s.ask(".tabels", "did you mean '.tables'")
            s.ask("help", r"\.explain \[QUERY\|SQL\]")
            s.keep("shell-help")
            s.press("C-d")
            s.shows("exit 0")

    def test_wide_results_are_shown_vertically_and_long_ones_are_paged(self) -> None:
        with Shell() as s:
            s.ask("select hex(day || serial || serial) long, serial from daily limit 1;", "…")
            s.ask(".last", r"\n long    \w{71}\n +\w{53}\n serial ")
            s.ask("select *, -serial - 1 as least from daily limit 1;",
                  f"\n note     null\n least    {-2**63}\n")
            s.keep("shell-upright")
            s.type("select * from daily;\r")
            s.shows("^ station .*\n:$")
            s.keep("shell-pager")
            s.type("q")
            s.shows("40 rows.*weather>$")

    def test_pasted_tabs_complete_nothing_and_a_pager_takes_no_pasted_text(self) -> None:
        with Shell() as s:
            s.shows(">$")
            s.tmux("set-buffer", "select * from daily;\nselect\n\thex('ø\t')\tsta\tfrom ")
            s.tmux("paste-buffer", "-p")
            s.shows("\n:$")
            s.type("q")
            s.shows(r"sta\s+from$")
            s.type("d\t limit 1;\r")
            s.shows("\n sta\n C3B809\n")

    def test_plot_and_live(self) -> None:
        with Shell(PAGER="") as s:
            s.ask("select * from daily;", "40 rows")
            s.ask(".plot high by station", r"┤[^\n]* New York 12\.3.*┤[^\n]* Tromsø -5\.5")
            s.keep("shell-plot")
            s.type(".live select * from gauges where id = 'north'\r")
            s.shows("\n0 rows.*Ctrl-C to exit$")
            for level in (111, 222):
                server.produce("levels", {"id": "north", "level": level})
                s.shows(rf"'north'\n id +level\n north +{level}\n1 row[^\n]*Ctrl-C to exit$")
            s.keep("shell-live")
            s.press("C-c")
            s.shows("weather>$")

    def test_the_history_is_kept_and_private(self) -> None:
        with Shell(XDG_STATE_HOME=server.folder) as s:
            s.ask("select 6 * 7 as ø;", "42")
        with Shell(XDG_STATE_HOME=server.folder) as s:
            s.ask("\x1b[A", "ø\n 42")
        self.assertEqual(Path(server.folder, "leat/history").stat().st_mode & 0o777, 0o600)

    def test_without_libedit_and_without_the_pager(self) -> None:
        with Shell(LEAT_LIBEDIT="/nowhere", PAGER="/nowhere") as s:
            s.shows("completion need libedit")
            s.ask("select * from daily;", "Tromsø.*40 rows")
            s.type(".quit\r")
            s.shows("exit 0")

    def test_colour(self) -> None:
        for options, no_color, dim in (("", "", True), ("", "1", False),
                                       ("--color=never", "", False),
                                       ("--color=always", "1", True)):
            seen = on_terminal(binary(), "query", "select null", "-d", server.data,
                               *options.split(), env={"TERM": "xterm", "NO_COLOR": no_color})
            self.assertEqual("\x1b[2mnull" in seen, dim, (options, no_color))


class OnAPipe(unittest.TestCase):
    def test_integers_are_exact_in_every_format(self) -> None:
        sql = "select serial, -serial - 1 from daily limit 1"
        for name in FORMATS:
            args = ("query", sql, "--format", name, "--data", server.data)
            for out in (leat(*args).out, on_terminal(binary(), *args)):
                self.assertRegex(out, rf"(?s)\b{LARGEST}\b.*{-2**63}\b")

    def test_statements(self) -> None:
        script = ("-- a comment; no statement\nselect ';' as a; select\n:n as b;\n"
                  "/* ;\n.quit */\n.mode ndjson\nwarmest station='New York';\nselect 'it''s' as c")
        lines = server.leat("query", "--format", "csv", "-p", "n=1", stdin=script).out.splitlines()
        self.assertEqual(lines[:4] + lines[5:], ["a", ";", "b", "1", '{"c":"it\'s"}'])
        self.assertEqual(json.loads(lines[4])["day"], "2026-01-18T00:00:00.000Z")

    def test_input_that_is_no_statement_is_left_to_the_script(self) -> None:
        def given(text: str, *more: str) -> tuple[str, bytes]:
            """Returns the output and the unread input. Empty `text` leaves the pipe open."""
            r, w = os.pipe()
            with open(r, "rb") as reader, open(w, "w") as writer:
                if writer.write(text):
                    writer.close()
                done = subprocess.run([binary(), "query", "weather", *more, "-d", server.data],
                                      stdin=reader, capture_output=True, text=True, check=False)
                writer.close()
                return done.stdout, reader.read()

        listed = server.leat("query", "weather", stdin="").out
        for text in ("", "shop\nbank\n", "./shop\n"):
            self.assertEqual(given(text), (listed, text.encode()))
        for text in ("\nSELECT\n1", "-- a\nselect 1", ".tables", "warmest station=x", "selct 1;"):
            self.assertEqual(given(text), (given(text, "-")[0], b""))
        self.assertEqual(given("shop\n", "-"), ("", b""))

    def test_a_script_as_windows_saves_it(self) -> None:
        r = server.leat("query", stdin="\ufeff.mode csv\r\nselect 1\r\nas a;\r\n")
        self.assertEqual((r.out.split(), r.err), (["a", "1"], ""))

    def test_commands(self) -> None:
        script = ".schema gauges\n.explain warmest station=x\n.mode\n.quit\nwrong\n"
        self.assertRegex(server.leat("query", stdin=script).out,
                         r"^table gauges\n  id text primary key.*\n  SEARCH daily.*\n.*\ntable\n$")

    def test_the_first_mistake_ends_the_run(self) -> None:
        for line, said in (("warmst", "did you mean 'warmest'"),
                           (".mode cvs", "did you mean 'csv'"),
                           ("warmest staton=x", "station"), (".last", "no query has been run"),
                           ("delete from daily;", "queries are read-only"), ("\0", "must be text")):
            r = server.leat("query", stdin=f"\n{line}\nselect 1;\n", code=1)
            self.assertRegex(r.err, f"^leat query: line 2: .*{said}")
            self.assertEqual(r.out, "")

    def test_live_prints_a_line_for_each_change(self) -> None:
        with subprocess.Popen([binary(), "query", "select level from gauges where id = 'south'",
                               "--live", "--json", "-d", server.data], stdout=subprocess.PIPE) as p:
            assert p.stdout is not None
            try:
                self.assertEqual(json.loads(p.stdout.readline()), [])
                server.produce("levels", {"id": "east", "level": 1})
                server.produce("levels", {"id": "south", "level": LARGEST})
                self.assertEqual(json.loads(p.stdout.readline()), [{"level": LARGEST}])
            finally:
                p.send_signal(signal.SIGINT)
        self.assertEqual(p.returncode, 0)

    def test_plots_of_extreme_values(self) -> None:
        for values in ("(1e308), (-1e308), (1e308)", f"({LARGEST})"):
            out = server.leat("query", f"values {values}", "--plot", "column1").out
            self.assertEqual([line.find("┤") for line in out.splitlines()[:-1]], [11] * 10, out)
        self.assertIn("only the first 8 lines", server.leat(
            "query", "select * from daily", "--plot", "high", "--by", "day").out)


class Completion(unittest.TestCase):
    def test_candidates(self) -> None:
        with server.connect() as c:
            commit(c, "billing", "levels", 0, 0)
        for line, offers in {
            "tra": "transactions", "consume ": "levels readings", "produce levels ": ":files",
            "transactions ": "abort describe list", "topics delete r": "readings",
            "inputs ": "resume weather", "inputs weather weather ": "weather",
            "inputs resume weather ": "", "query --all weather ": "warmest",
            "query weather warmest -p ": "n= station=", "query --pl": "--plot",
            "query --format t": "table tsv", "query --color=n": "--color=never",
            "docs dedu": "dedupe dedupe-after-parking",
            "consume -d /nowhere ": "", "nothing ": "",
            "groups show b": "billing",
        }.items():
            r = leat("completion", "--words", "--", *line.split(" "), cwd=server.folder)
            self.assertEqual((r.out.split(), r.err), (offers.split(), ""), line)

    def complete_in(self, load: str, *shell: str) -> None:
        with server.connect() as c:
            commit(c, "night shift:1", "levels", 0, 0)
        path = f"{Path(binary()).parent}:{os.environ['PATH']}"
        with Screen(*shell, env={"LEAT_DATA": server.data, "PATH": path, "HISTFILE": ""}) as s:
            s.shows(r"[$#%>]$")
            s.type(f"{load}; touch mine.lua; echo load''ed\r")
            s.shows(r"loaded\n.*[$#%>]$")
            s.type("leat qu\tw\t\t-p s\tx --format=ma\t")
            s.shows("leat query weather warmest -p station=x --format=markdown")
            s.type("\x15leat prod\tre\tmi\t")
            s.shows("leat produce readings mine.lua")
            s.type("\x15leat consume -w 'a > 1' \"le\t")
            s.shows("leat consume -w 'a > 1' \"levels\"")
            s.type("\x15leat groups show night\\ s\t")
            s.shows(r"leat groups show night\\ shift:1")

    def test_bash(self) -> None:
        self.complete_in("source <(leat completion bash)", "bash", "--norc")

    @unittest.skipUnless(shutil.which("zsh"), "zsh is not installed")
    def test_zsh(self) -> None:
        self.complete_in("PS1='> '; leat completion zsh > _leat; fpath=(~ $fpath); "
                         "autoload compinit; compinit -u -D", "zsh", "-f")

    @unittest.skipUnless(shutil.which("fish"), "fish is not installed")
    def test_fish(self) -> None:
        script = ("leat completion fish | source; complete -C 'leat query weather '; "
                  "complete -C 'leat check jo'")
        env = {"HOME": server.folder, "PATH": f"{Path(binary()).parent}:{os.environ['PATH']}"}
        out = subprocess.check_output(["fish", "-Nc", script], cwd=server.folder, env=env,
                                      text=True)
        self.assertEqual(out.split(), ["warmest", "job.lua"])


if __name__ == "__main__":
    main()
