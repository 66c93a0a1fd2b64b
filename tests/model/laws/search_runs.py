# SPDX-License-Identifier: Apache-2.0
"""Property-based test of full-text indexes, under failing records and deployments.

The oracle is in `leat test`, which compares each index after every commit with one that is built
afresh from its table. A job writes two tables in every way that there is, and views read them.
"""

import argparse
import os
import random
import tempfile
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial

from property_test_leat_runner import Engine

BATCH = 10
START = 1_800_000_000_000
WORDS = ("red", "Green", "grün", "blue", "blues", "c++", "don't", "AND", "日本語", "1.5", "")
JOB = """job "texts" { %(head)s, errors = { %(errors)s } }
local a = table "a" [[ %(a)s ]] { %(ttl)s %(search_a)s }
local b = table "b" [[ parent %(type)s %(references)s, i integer, rank text, primary key (i, parent) ]]
  { %(search_b)s }
view "joined" [[ select a.title, b.rank, a.body || ' ' || b.rank as both from a
  join b on b.parent = a.id where %(filter)s ]] { materialized = true, %(search_joined)s }
view "titles" [[ select title, max(body) as body, count(*) as n from a group by title ]]
  { materialized = true, key = "title", %(search_titles)s }
local function sql(text) return function(v, ctx) ctx.db:sql(text, v) end end
local input = from "in" { time = "at" }
input:where "op == 'put'" :where "%(condition)s" :select { "id", "title", "body", "n", "at" } :into(a)
input:where "op ~= 'put'" :match "op" {
  child = { a:put { id = "id" }, b:put { parent = "id", i = "n", rank = "title" } },
  count = a:add("id", { n = "n" }),
  patch = a:patch("id", { body = "body" }),
  delete = a:delete "id",
  orphan = b:insert { parent = "id", i = "n", rank = "body" },
  append = sql "update a set body = substr(body, -20) || ' ' || :title where n >= :n",
  move = sql "update a set id = :other where id = :id",
  clear = sql "delete from b",
  read = function(v, ctx) ctx.db.a:put { id = v.id, body = (ctx.db.titles:get(v.title or "") or {}).body } end,
  fail = function(v, ctx)
    ctx.db.a:delete(v.other)
    ctx.db.a:put { id = v.id, title = "failed" }
    error "after a write"
  end }
"""
TEST = """test("runs", function(t)
  local function send(v) t:send("in", v, { key = tostring(v.id), time = v.at }) end
%s
end)
"""
KEYS = {  # the declared type, and the keys
    "text": ("text", ["'a'", "'b'", "'c'", "'d'", "'1'", "''"]),
    "nocase": ("text collate nocase", ["'a'", "'A'", "'b'", "'B'", "'c'"]),
    "integer": ("integer", ["0", "1", "2", "-7", "9007199254740993"]),
    "any": ("any", ["1", "'1'", "1.5", "'a'", "2"]),
}
SEARCHABLE = {"a": ["title", "body", "loud"], "b": ["rank"], "joined": ["title", "rank", "both"],
              "titles": ["title", "body"]}
OPERATIONS = {"put": 12, "child": 6, "count": 3, "delete": 3, "append": 2, "read": 1, "clear": 0.5}
FAULTS = ("patch", "orphan", "move", "fail")  # the first three fail only sometimes


def _search(r: random.Random, table: str, may_lack: bool = True) -> str:
    columns = r.sample(SEARCHABLE[table], r.randint(1, len(SEARCHABLE[table])))
    return "" if may_lack and r.random() < 0.3 else f"search = {{ {str(columns)[1:-1]} }}"


def _record(r: random.Random, op: str, keys: Sequence[str], at: int) -> str:
    title, body = (r.choice(["null", *[f'"{" ".join(r.choices(WORDS, k=n))}"'] * 7])
                   for n in (1, r.randrange(6)))
    return (f"{{ op = '{op}', id = {r.choice(keys)}, other = {r.choice(keys)}, title = {title}, "
            f"body = {body}, n = {r.randrange(3)}, at = {at} }}")


def _edit(r: random.Random, parts: dict[str, str], may_rebuild: bool) -> dict[str, str]:
    table = r.choice(list(SEARCHABLE))
    edits = [{f"search_{table}": _search(r, table)}, {"filter": f"b.i <> {r.randrange(9)}"}]
    edits += [{"condition": f"n ~= {r.randrange(9)}"}] * may_rebuild
    for edit in r.sample(edits, r.randint(1, 2)):
        parts = parts | edit
    return parts


def _first_version(r: random.Random, key_type: str, head: str) -> dict[str, str]:
    columns = [f"id {key_type} primary key", "title text", "body text", "at time",
               "n integer not null default 0",
               f"loud text as (upper(title)) {r.choice(['stored', 'virtual'])}"]
    return {
        "head": head, "type": key_type, "a": ", ".join(r.sample(columns, len(columns))),
        "errors": r.choice(["", 'park = "record"', 'park = "record"']),
        "ttl": r.choice(["", "", 'ttl = "5s after at",']),
        "references": r.choice(["", "references a on delete cascade on update cascade"]),
        "filter": "true", "condition": "n >= 0",
    } | {f"search_{table}": _search(r, table, table != "a") for table in SEARCHABLE}


def draw(seed: int) -> dict[str, str]:
    """Returns the files of a job: its first version with the test, and the later ones."""
    r = random.Random(f"search {seed}")
    key_type, keys = KEYS[r.choice(list(KEYS))]
    is_automatic, version, at = r.random() < 0.5, 1, START
    parts = _first_version(r, key_type, "edition = 5" if is_automatic else "edition = 4, version = 1")
    files, steps = {"job.lua": JOB % parts}, []
    for turn in range(4):
        sends = []
        for _ in range(r.randrange(8, 30)):
            at += r.choice([0, 1, 100, 1000])
            op = r.choices(list(OPERATIONS), list(OPERATIONS.values()))[0]
            sends.append(f"send{_record(r, r.choice(FAULTS) if r.random() < 0.1 else op, keys, at)}")
        steps += ["t:restart() t:batch(function()", *sends, "end)"] if r.random() < 0.7 else sends
        if action := r.choice(["", "t:retry()", "t:skip()",
                               f"t:retry {{ value = {_record(r, 'put', keys, at)} }}"]):
            steps.append(f"send {{ op = 'fail', id = {100 + turn}, at = {at} }} {action}")
        if turn == 3:
            break
        way = "deploy" if is_automatic else r.choice(["upgrade", "switch", "switch"])
        edited = _edit(r, parts, way != "upgrade")
        if way == "switch":
            version += 1
            carry = r.choice(["true", "false"])
            edited["head"] = f"edition = 4, version = {version}, rebuild = {{ carry = {carry} }}"
        files[f"{turn}.lua"] = JOB % edited + f"-- {turn}"
        permission = "from_now" if way == "upgrade" else "accept"
        steps.append(f't:{way}("{turn}.lua", {{ {permission} = true }})')
        if way != "upgrade" and r.random() < 0.25:
            steps += [f"send{_record(r, 'put', keys, at)}", "t:rollback { accept = true }"]
        else:
            parts = edited
    files["job.lua"] += TEST % "\n".join(steps)
    return files


def check(engine: Engine, seeds: Sequence[int]) -> dict[int, str]:
    """Returns the failure of each seed that has one. Every third runs with pipelined commits."""
    failures = {}
    for runner, some in ((engine, [seed for seed in seeds if seed % 3]),
                         (engine.with_switch("lazy_pipeline"), [s for s in seeds if s % 3 == 0])):
        messages = runner.run_files([draw(seed) for seed in some], []) if some else []
        failures |= {seed: text for seed, text in zip(some, messages, strict=True) if text}
    return failures


def _check_batch(leat: str, seeds: Sequence[int]) -> dict[int, str]:
    with tempfile.TemporaryDirectory(prefix="leat-laws-") as directory:
        return check(Engine(leat, directory), seeds)


def main(args: argparse.Namespace, seeds: Sequence[int]) -> int:
    if args.print:
        print(*(f"-- {name}\n{text}" for s in seeds for name, text in draw(s).items()), sep="\n")
        return 0
    batches = [seeds[i : i + BATCH] for i in range(0, len(seeds), BATCH)]
    failed = 0
    with ProcessPoolExecutor(args.processes) as pool:
        for failures in pool.map(partial(_check_batch, os.path.abspath(args.leat)), batches):
            failed += len(failures)
            for seed, message in failures.items():
                print(f"seed {seed}: {message}", flush=True)
    print(f"seeds {seeds[0]} to {seeds[-1]}: {failed} failed")
    return int(failed > 0)
