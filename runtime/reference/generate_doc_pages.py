# SPDX-License-Identifier: Apache-2.0
"""python3 -m runtime.reference.generate_doc_pages LEAT TABLES.json DIR: writes the reference.

`make docs` runs this. It runs every example, and the pages show the output.
"""

import json
import re
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

from runtime.reference import (
    broker_pages,
    parse_command_help,
    read_code_comments,
    read_diagnostics,
    read_limits,
    read_openapi_routes,
    run_doc_examples,
)
from runtime.reference.generate_lua_annotations import (
    Entry,
    Tables,
    parameters,
    split_function,
    type_of,
)
from runtime.reference.markdown import code, table

NOTICE = "<!-- Written by `make docs` from tables in the code: see runtime/reference. -->"
SAMPLES = "The examples run on the [sample records](README.md#the-sample-records)."
PLACES = {"entity": "an entity",
          "stream": "a stream", "window": "a window", "aggregate": "an aggregate",
          "table": "a table"}
REPORTS = {"CHECK": "by `leat check`", "EACH": "each time",
           "CONDITION": "in the status, while it holds",
           "EVENT": "in the status, until acknowledged",
           "OBJECTION": "by a switch or restore", "PROBLEM": "as a health problem"}
AGGREGATED = ':by "customer" :aggregate {{ result = {} }}'


@dataclass
class Example:
    """An example in a page, to be rendered with its output."""
    shown: str
    job: str  # the Lua code that is run to get the example's output
    is_expression: bool = False
    beside: str = ""  # a related example's code; output is hidden if both give the same


Blocks = Iterator[str | Example]


def all_settings(entry: Entry, within: str = "") -> Iterator[tuple[str, Entry]]:
    for s in entry.get("settings", []):
        yield within + s["name"], s
        yield from all_settings(s, f"{within}{s['name']}.")


def setting_row(name: str, s: Entry) -> list[str]:
    of = "table" if s["settings"] else type_of(s).replace("leat.", "")
    default = "required" if s["needed"] else s["default"] and f"`{s['default']}`"
    return [f"`{name}`", f"`{of}`", default, s["about"]]


def call_of(entry: Entry) -> str:
    if "settings" in entry:
        params = parameters(entry)
    elif entry["type"].startswith("fun("):
        params = split_function(entry["type"])[0]
    else:
        return f"`{entry['name']}`"
    after = " or ".join(PLACES[place] for place in entry.get("after", []) if place != "file")
    call = f"{entry['name']}({', '.join(name for name, _ in params)})"
    return f"`:{call}`, after {after}" if after else f"`{call}`"


def index(entries: list[Entry]) -> str:
    anchors = [re.sub(r"\W", "", entry["name"]).lower() for entry in entries]
    return "\n".join(f"[`{e['name']}`](#{a})" for e, a in zip(entries, anchors, strict=True))


def sections(entries: list[Entry], form: str = "{}") -> Blocks:
    yield index(entries)
    seen = set()  # avoids repeating settings that two stream operators share
    for entry in entries:
        yield f"## {entry['name']}"
        if call_of(entry) != f"`{entry['name']}`":
            yield call_of(entry)
        yield entry["about"]
        yield Example(entry["example"], form.format(entry["example"]))
        settings = list(all_settings(entry))
        if settings:
            yield table(["setting", "type", "default", "meaning"],
                        (setting_row(name, s) for name, s in settings))
        for name, s in settings:
            if s["example"] and (name, s["example"]) not in seen:
                seen.add((name, s["example"]))
                yield f"With `{name}`:"
                yield Example(s["example"], form.format(s["example"]),
                              beside=form.format(entry["example"]))


def declarations(tables: Tables) -> Blocks:
    yield ('After `job`, `schema`, `table`, `view` and `query` the arguments need no parentheses: '
           f'`job "shop" {{ ... }}` is `job("shop", {{ ... }})`. {SAMPLES}')
    yield from sections(tables["declarations"])


def operators(tables: Tables) -> Blocks:
    yield f"A setting that is not an argument of the call is a field of `options`. {SAMPLES}"
    yield from sections(tables["words"])


def aggregates(tables: Tables) -> Blocks:
    yield f"{SAMPLES} Each is used in `{AGGREGATED.format('...')}`."
    yield from sections(tables["aggregates"], AGGREGATED)


def expressions(tables: Tables) -> Blocks:
    yield ("The operators and the rules for nil are in [the "
           "language](../jobs/language.md#expressions). A zone is a name such as `'Europe/Oslo'`, "
           "and defaults to UTC. The examples are evaluated on the first of the [sample "
           "orders](README.md#the-sample-records).")
    for title, entries in (("Names", tables["names"]), ("Functions", tables["functions"])):
        yield f"## {title}"
        for entry in entries:
            yield f"### {call_of(entry)}"
            yield entry["about"]
            job = f':where "id == 1" :select {{ value = [=[{entry["example"]}]=] }}'
            yield Example(entry["example"], job, is_expression=True)


def lua(tables: Tables) -> Blocks:
    yield ("A job's Lua functions can use these names and all "
           f"[expression functions](expressions.md#functions). {SAMPLES}")
    yield from sections(tables["context"] + tables["helpers"])


def tests(tables: Tables) -> Blocks:
    yield "`leat test job.lua` runs the tests on a clock that starts at 2026-01-01T00:00:00Z."
    yield from sections(tables["tests"])


def server(tables: Tables) -> Blocks:
    yield ("`leat.lua` returns a table with the settings of a [server](../operate/server.md). "
           "Paths in it are relative to the file. It is read only if it is named: `leat serve "
           "leat.lua`.")
    yield table(["setting", "meaning", "example"],
                ([f"`{s['name']}`", s["about"], f"`{s['example']}`"] for s in tables["server"]))


def classes(tables: Tables) -> Blocks:
    yield "A record that fails is [parked](../jobs/dead-letters.md) with one of these classes."
    yield table(["class", "meaning"], ([f"`{c['name']}`", c["about"]] for c in tables["classes"]))


def diagnostic_codes(_: Tables) -> Blocks:
    links = {e.code: f"../diagnostics/{e.page}#{e.code}" for e in read_diagnostics.entries()}

    def cells(row: read_diagnostics.Row) -> list[str]:
        link = f"../problems/{row.code}.md" if row.report == "PROBLEM" else links.get(row.code)
        return [f"[`{row.code}`]({link})" if link else f"`{row.code}`", row.severity.lower(),
                row.law.lstrip("0"), REPORTS[row.report], row.strict.lstrip("0")]

    yield ("`leat docs CODE` explains a code, and [the guide](../diagnostics/README.md) describes "
           "how to acknowledge or silence it. The severity `result` means that a result may be "
           "wrong, and `law` is [the guarantee](../jobs/guarantees.md) at risk. The last column "
           "has the first [edition](editions.md) in which the code fails `leat check --strict`.")
    yield table(["code", "severity", "law", "reported", "strict from edition"],
                map(cells, read_diagnostics.catalogue()))


def states(_: Tables) -> Blocks:
    def codes(column: str, kind: str, header: str) -> str:
        return table([column, "meaning"], ([f"`{name}`", text] for name, text
                                           in read_code_comments.read(kind, header).items()))

    yield "The wording of a message may change, so a program should test these codes."
    yield "## Why a job is not advancing"
    yield ("Each job in `/status` has a message in `why`, a code in `reason`, and in "
           "`reason_topic` the topic that the code is about. The last two are null when they do "
           "not apply. The entries of `out` and `unsure` in `GET /v1/outbox` have a `reason` too.")
    yield codes("`reason`", "Reason", "runtime/engine/job_stall_reason.h")
    yield "## Verdicts of leat try"
    yield ("If a record passes through several branches, the verdict describes the most "
           "informative one, and the others are listed with it.")
    yield codes("verdict", "Verdict", "runtime/jobs/diagnose_record_effect.h")
    yield "## Outcomes of an action"
    yield "A retry, edit or skip of [a parked record](../jobs/dead-letters.md) has one of these."
    yield codes("outcome", "Outcome", "runtime/jobs/dlq/parked_set.h")


def numeric_limits(_: Tables) -> Blocks:
    found = read_limits.limits()
    yield "These values are compiled into leat. A row names the setting if there is one."
    for section in read_limits.SECTIONS:
        yield f"## {section}"
        yield table(["what", "limit"], ([limit.text, limit.value] for limit in found
                                        if limit.section == section))


def editions(tables: Tables) -> Blocks:
    details = read_code_comments.read("Rule", "runtime/plan/editions/editions.h")
    yield ("A job follows the rules of its edition and of all earlier ones. [Older "
           "releases](../older-releases.md#editions) explains how to change a job's edition.")
    for since in sorted({rule["since"] for rule in tables["edition_rules"]}, reverse=True):
        yield f"## Edition {since}"
        yield table(["rule", "in earlier editions", "with the rule", "details"],
                    ([f"`{rule['name']}`", rule["without"], rule["about"],
                      details.get(rule["name"], "")]
                     for rule in tables["edition_rules"] if rule["since"] == since))


def metrics(tables: Tables) -> Blocks:
    def cells(m: Entry) -> list[str]:
        labels = ", ".join(filter(None, [m["label"], m["second_label"]]))
        return [f"`{m['name']}`", m["type"], labels, m["about"]]

    head = ["metric", "type", "labels", "meaning"]
    yield ("`GET /metrics` returns the Prometheus text format. [What to "
           "watch](../operate/monitoring.md) explains how to use it. A metric whose value is "
           "unknown has no sample.")
    for title, of_broker in {m["section"]: m["of_broker"] for m in tables["metrics"]}.items():
        yield f"## {title}" + (" (leat's own broker)" if of_broker else "")
        yield table(head, (cells(m) for m in tables["metrics"]
                           if m["section"] == title and not m["newer"]))
    yield "## Older names"
    yield "These are kept for existing dashboards. `/metrics?names=new` omits them."
    yield table([*head, "prefer"],
                ([*cells(m), f"`{m['newer']}`"] for m in tables["metrics"] if m["newer"]))


def system_tables(tables: Tables) -> Blocks:
    yield "leat keeps these tables in every job database. Read them, but do not write them."
    yield "## Bounds"
    yield ("The size of each table depends on one thing: the job's definition and partitions "
           "(`plan`), its live data (`data`), unfinished work (`backlog`), the traffic of a fixed "
           "period (`time`), the input that is still retained (`input`), or the changes that "
           "people have made (`actions`). The spool is the file `postgres.db` of a job that reads "
           "from PostgreSQL.")
    yield table(["table", "file", "bound", "holds at most"],
                ([f"`{t['name']}`", t["file"], t["bound"], t["limit"]]
                 for t in tables["own_tables"]))
    for own in (t for t in tables["own_tables"] if t["columns"]):
        yield f"## `{own['name']}`"
        yield own["about"] + (f" Its primary key is `{own['key']}`." if own["key"] else "")
        yield table(["column", "type", "meaning"],
                    ([f"`{c['name']}`", f"{c['type']} {c['constraint']}".strip(), c["about"]]
                     for c in own["columns"]))


def http_routes(tables: Tables) -> Blocks:
    yield "[The HTTP API](../rules/http.md) describes permissions, lists, errors and streams."
    for route in tables["routes"]:
        yield f"## `{route['name']}`"
        yield route["summary"]
        yield read_openapi_routes.facts(route)
        if fields := read_openapi_routes.fields(route):
            yield table(["name", "in", "type", "meaning"], fields)


def command_list(tables: Tables) -> Blocks:
    yield ("[The command line](../operate/cli.md) describes what all commands have in common. "
           "`leat COMMAND --help` and `man leat-COMMAND` have the same text as a command's page.")
    for heading, group in groupby(tables["commands"], lambda c: c["heading"]):
        yield f"## {heading}"
        yield table(["command", "use it to"],
                    ([f"[`leat {c['name']}`](leat-{c['name']}.md)", c["summary"]] for c in group))


def command_page(c: Entry) -> list[str | Example]:
    return [NOTICE, f"# leat {c['name']}", f"{c['summary'][0].upper()}{c['summary'][1:]}.",
            code(c["usage"], "text"), *c["details"], table(["option", "meaning"], c["options"]),
            "Examples:", code(c["examples"], "console"), c["exits"]]


def overview(_: Tables) -> Blocks:
    yield "[The job language](../jobs/language.md) describes the rules that apply to all operators."
    yield "\n".join(f"- [{title}]({name})" for name, title, _ in PAGES[1:])
    yield "## The sample records"
    yield ("The tests run every example, and the comments under it show its output: records with "
           "their keys, or rows. They are omitted where a setting changes nothing for the "
           "samples. A time in angle brackets is in UTC; the actual value is in milliseconds.")
    yield ("An example that starts with a colon is applied to `orders`. Examples "
           "can use these names:")
    yield code("\n".join(run_doc_examples.DECLARED.values()))
    yield (f"These records are sent in this order, with the headers "
           f"`{compact(run_doc_examples.HEADERS)}` "
           "and with `at` as their timestamp. `shop` is an application's outbox table. Then the "
           f"clock advances by {run_doc_examples.AFTERWARDS}.")
    yield table(["source", "key", "value"],
                ([topic, key or "", f"`{compact(v)}`"] for topic, key,
                 v in run_doc_examples.SAMPLES))
    yield f"The module `lib/money.lua` is `{run_doc_examples.MODULE}`."


PAGES = [
    ("README.md", "Reference", overview),
    ("declarations.md", "Declarations: the job, tables, queries and schemas", declarations),
    ("words.md", "Sources and stream operators", operators),
    ("aggregates.md", "Aggregate functions", aggregates),
    ("expressions.md", "Expression variables and functions", expressions),
    ("lua.md", "ctx and the Lua helper functions", lua),
    ("tests.md", "Test functions and assertions", tests),
    ("settings.md", "The settings of leat.lua", server),
    ("broker-settings.md", "Topic and broker settings", broker_pages.settings),
    ("kafka-apis.md", "Kafka APIs and their permissions", broker_pages.apis),
    ("limits.md", "Limits", numeric_limits),
    ("metrics.md", "Metrics", metrics),
    ("errors.md", "Error classes", classes),
    ("diagnostic-codes.md", "The codes of warnings and problems", diagnostic_codes),
    ("states.md", "Reason codes, verdicts and outcomes", states),
    ("editions.md", "The differences between editions", editions),
    ("tables.md", "The `_leat_*` tables", system_tables),
    ("routes.md", "HTTP routes", http_routes),
    ("commands.md", "Commands", command_list),
]


def compact(value: object) -> str:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def clock(ms: int) -> str:
    return time.strftime("<%Y-%m-%d %H:%M>", time.gmtime(ms // 1000))


def shorten(line: str) -> str:
    """Shortens an example's output: drops hidden columns and fields copied from its input."""
    line = re.sub(r',"(\$header\.site|_leat_\w+)":("[^"]*"|null)', "", line)
    line = re.sub(r'("window_(?:start|end)":)(\d+)', lambda m: m[1] + clock(int(m[2])), line)
    return re.sub(r'"items":\[\{.*?\}\]', '"items":[...]', line)


def with_results(example: Example, results: dict[str, dict[str, list[str]]]) -> str:
    places = results[example.job]
    if example.is_expression:
        return code(f"{example.shown}  --> {compact(json.loads(places['it'][0])['value'])}")
    lines = [example.shown]
    # Show no output for `job` settings, which the sample records do not exercise.
    if not example.job.startswith("job") and places != results.get(example.beside):
        for place, found in places.items():
            lines += [] if place == "it" else [f"-- {place}:"]
            lines += ["--> " + shorten(line) for line in found]
    return code("\n".join(lines))


def make(leat: str, tables: Tables) -> dict[str, str]:
    """Returns the text of each page, by file name. Raises ExampleError."""
    tables = tables | {"routes": read_openapi_routes.read(leat),
                       "commands": parse_command_help.read(leat)}
    pages = {name: [NOTICE, f"# {title}", *blocks(tables)] for name, title, blocks in PAGES}
    pages |= {f"leat-{c['name']}.md": command_page(c) for c in tables["commands"]}
    results = run_doc_examples.run(leat, [b.job for blocks in pages.values() for b in blocks
                                  if isinstance(b, Example)])
    return {name: "\n\n".join(with_results(b, results) if isinstance(b, Example) else b
                              for b in blocks) + "\n" for name, blocks in pages.items()}


def main(leat: str, tables: str, out_dir: str) -> None:
    try:
        pages = make(str(Path(leat).resolve()), json.loads(Path(tables).read_bytes()))
    except run_doc_examples.ExampleError as error:
        sys.exit(f"an example does not work:\n{error}")
    Path(out_dir).mkdir(exist_ok=True)
    for name, text in pages.items():
        Path(out_dir, name).write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
