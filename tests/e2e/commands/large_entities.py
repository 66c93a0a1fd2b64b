#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a large state is edited in place, with the results of a whole copy for each call."""
import random
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.runner import size
from tests.support.server import Server, leat, main, until

SEEDS = range(size(2, 12))
KEEPS = "release_memory_limits"  # with a test build's limits, no working copy outlasts its commit
CHANGES = {
    "count": "s.n = s.n + 1",
    "put": "s.map[d.k] = d.v",
    "keep": "s.map[d.k] = d",
    "last": "s.last = d",
    "drop": "s.map[d.k] = nil",
    "null": "s.deep.a[d.k] = null",
    "price": "s.map[d.k] = { price = d.v }",
    "scale": "s.map[d.k] = { price = d.i % 4 / 2 }",
    "time": "s.map[d.k] = { at = d.at, cost = d.cost, raw = d.raw }",
    "later": "s.due = (d.at or 0) + 0",
    "push": "table.insert(s.list, d.v or d)",
    "front": "table.insert(s.list, 1, d)",
    "pop": "s.last = table.remove(s.list, math.min(#s.list, d.i))",
    "hole": "local x = s.list[64]; s.list[64] = nil; s.n = #s.list; s.list[64] = x",
    "loaded": "local l = s.list; local x, y = l[64], l[65]; pairs(l); "
              "l[64] = nil; s.n = #l; l[64] = x",
    "sparse": "s.ids[d.i] = not s.ids[d.i] or nil; s.n = #s.ids",
    "alias": "s.deep.b = s.deep.a; s.deep.b[d.k] = d.i",
    "apart": "s.deep.a[d.k] = d.v",
    "fresh": "return { n = 0, map = s.map, list = s.list, ids = s.ids, deep = s.deep }",
    "copy": "return with(s, { n = d.i })",
    "fail": "s.map[d.k] = 1; if d.i % 2 == 0 then error 'half way' end",
    "invalid": "s.map[d.k] = d.i % 2 == 0 and type",
    "huge": "s.text = d.i % 3 == 0 and ('x'):rep(1048576 - 40 * d.i) or nil",
    "raw": "s.map[d.k] = unbase64 'ww=='",
    "parsed": "s.map[d.k] = { price = json('{\"price\":1.50}').price }",
    "dec": "s.sum = dec(d.i % 4 / 2)",
}
READS = {
    "get": "s.map[c.k]",
    "field": "{ price = type(s.map[c.k]) == 'table' and s.map[c.k].price }",
    "floats": "{ c.i % 4 / 2 }",
    "sizes": "{ #s.list, #s.map, rawlen(s.list), next(s.map), rawget(s.map, c.k) }",
    "border": "#s.ids",
    "pairs": "keys(s.map)",
    "deep": "{ s.deep, copy(s.deep), getmetatable(s.map), s.map == s.map }",
    "write": "{ pcall(function() s.map[c.k] = s.map[c.k] end) }",
    "inner": "{ pcall(function() s.map[c.k].x = 1 end) }",
    "insert": "{ pcall(table.insert, s.map, 1), pcall(table.insert, s.list, 1), #s.list }",
    "state": "{ pcall(function() return ctx.state end) }",
    "text": "tostring(with(c, { l = { c.i % 4 / 2 } }).l)",
    "cut": "('é'):sub(1, 1)",
    "random": "{ math.random(1000), #s.ids }",
    "reject": "c.i % 2 == 0 and ctx:reject('no', tostring(s.n))",
}


def job(edition):
    changes = "".join(f"{k} = function(s, d) {v} end,\n" for k, v in CHANGES.items())
    reads = "".join(f"{k} = function(c, s, ctx) return {v} end,\n" for k, v in READS.items())
    return """job "j" { edition = %d }
local function keys(t) local r = "" for k in pairs(t) do r = r .. k end return r end
local changes, reads = { %s }, { %s }
local thing = entity "thing" { evolve = function(s, e)
  if e.type == "seen" then return end
  if e.type ~= "made" then return changes[e.type](s, e.data) end
  s.n, s.map, s.list, s.ids, s.deep = 0, {}, {}, {}, { a = {} }
  for i = 1, e.data.i do s.map["k" .. i], s.list[i], s.ids[i], s.deep.a["k" .. i] = i, i, i, i end
end }
thing:command "make" { path = "/make/:id", create = true, params = { i = "integer" },
  decide = function(c, s, ctx) ctx:event("made", c) end }
thing:command "do" { path = "/do/:id", params = { read = "text", changes = { "text" }, k = "text",
    i = "integer", v = "json?", at = "time?", cost = "decimal(9,2)?" },
  decide = function(c, s, ctx)
    local seen = reads[c.read](c, s, ctx)
    for _, name in ipairs(c.changes) do
      ctx:event(name, c.i %% 2 == 0 and c or with(c, { raw = unbase64 "/wA=" }))
    end
    if c.i %% 3 > 0 then ctx:event("seen", { seen = seen }) end
  end }
thing:events() :where "type == 'drop'" :select { "version", "data.k" }
  :into(table "dropped" "version integer primary key, k text unique")
""" % (edition, changes, reads)


def params(read, changes, k="k1", i=3, v="1", more=""):
    names = ",".join(f'"{c}"' for c in changes)
    return f'{{"v":{v},"read":"{read}","changes":[{names}],"k":"{k}","i":{i}{more}}}'


def generate(seed):
    """Yields batches of commands. Each entity uses a few of the changes and values."""
    r = random.Random(seed)
    for entity in "abcdefgh":
        changes = r.sample(list(CHANGES), 6)
        values = r.sample(["1.5", "1.50", "0.50", "7", "null", '"é"', '"\\u00e9"', "[]", "{}",
                           '{"z":1,"a":null}', "[1,null,2.0]", '{"price":1.500}', "1e2"], 3)
        times = r.sample(["", ',"cost":1.5', ',"at":"2026-01-01T00:00:00Z"',
                          ',"at":"2026-01-01T01:00:00+01:00"'], 2)
        yield entity, "make", [f'{{"i":{r.choice([14, 63, 70, 130])}}}']
        for _ in range(12):
            yield entity, "do", [
                params(r.choice(list(READS)), r.choices(changes, k=r.randint(1, 3)),
                       f"k{r.choice([1, 2, 3, 4, 200, 201])}", r.randint(1, 72), r.choice(values),
                       r.choice(times)) for _ in range(r.choice([1, 1, 4]))]


def run(batches, fail, edition=4):
    """Returns the text of the results, and of the state after each batch."""
    s = Server(env={"LEAT_FAIL": fail})
    s.args.append(s.file("j.lua", job(edition)))
    seen = []
    with s:
        for n, (entity, command, batch) in enumerate(batches):
            for i, body in enumerate(batch, 1):
                reply = s.request("POST", f"/{command}/{entity}?wait={60000 * (i == len(batch))}",
                                  body)
                assert reply.status != 400, reply.body
            text = s.get(f"/v1/jobs/j/entities/thing/{entity}?limit=1").body
            seen.append((reply.status, text[:text.index('"events"')].replace("x" * 1000, "")))
            if n % 40 == 20 and "plain" not in fail:
                s.kill()
                s.start()
        seen += s.leat("consume", "j.events").out.replace(s.folder, "").splitlines()
        for sql in ("status, code, detail from _leat_results", "message from _leat_parked",
                    "* from dropped"):
            seen += sorted(s.leat("query", "j", f"select {sql}", "--csv", "--all").out
                           .replace(s.folder, "").splitlines())
    return seen


class SameResults(unittest.TestCase):
    def test_generated_commands(self):
        for seed in SEEDS:
            with self.subTest(seed=seed):
                on, off = (run(generate(seed), fail, 3 + seed % 2)
                           for fail in ("" if seed % 4 == 3 else KEEPS, "plain_entity_state"))
                for a, b in zip(on, off, strict=True):
                    self.assertEqual(a, b)

    def differs_only_with(self, control, *commands):
        batches = [("a", "make", ['{"i":70}']), ("a", "do", commands)]
        on, off, broken = (run(batches, fail) for fail in (KEEPS, "plain_entity_state", control))
        self.assertEqual(on, off)
        self.assertNotEqual(broken, off)

    def test_control_without_the_round_trip_fields_stay_unsorted(self):
        self.differs_only_with("entity_skips_round_trip",
                               params("get", ["put", "count"], v='{"z":1,"a":2}', i=6))

    def test_control_without_the_spellings_a_number_differs(self):
        self.differs_only_with("entity_ignores_spellings", params("get", ["price"], v="1.50"),
                               params("floats", ["count"], i=7))

    def test_a_text_gets_the_spelling_of_a_field_that_is_not_loaded(self):
        batches = [("a", "make", ['{"i":70}']),
                   ("a", "do", [params("get", ["price"], v="1.50"), params("get", ["raw"], k="k2"),
                                *(params(read, ["count"], i=7) for read in ("text", "cut"))])]
        self.assertEqual(run(batches, KEEPS, 3), run(batches, "plain_entity_state", 3))


class Cost(unittest.TestCase):
    def test_neither_a_command_nor_a_rebuild_copies_the_state(self):
        s = Server()
        self.addCleanup(s.close)
        path = s.file("j.lua", job(4) + """test("grows", function(t)
  t:command("make", { id = "a", i = 100 })
  for i = 1, 40 do
    t:command("do", { id = "a", read = "get", k = "new" .. i, i = i, cost = 1.5,
      at = "2026-01-01T00:00:00Z", changes = { "count", "keep", "time", "push" } },
      { status = 200 })
  end
  t:rebuild()
end)""")
        leat("test", path, env={"LEAT_FAIL": "entity_refuses_copies"})
        leat("test", path, env={"LEAT_FAIL": "entity_refuses_copies,plain_entity_state"}, code=1)

    def test_an_idle_job_frees_its_working_copies(self):
        s = Server(env={"LEAT_FAIL": f"{KEEPS},soon_idle"}, settings='return { memory = "2GiB" }')
        s.args.append(s.file("j.lua", """job "j"
local thing = entity "thing" { state = { text = ("x"):rep(200000) }, evolve = function() end }
thing:command "make" { path = "/make/:id", create = true,
  decide = function(c, s, ctx) ctx:event "made" ctx:event "used" end }"""))
        self.enterContext(s)

        def is_freed():  # the cached rows take 5 MB, and their working copies 4 MB
            used = re.search(r"(?m)^leat_job_memory_bytes\S* (.*)", s.get("/metrics").body)[1]
            return int(used) < 9_000_000

        for i in range(20):
            self.assertEqual(s.request("POST", f"/make/{i}?wait=60000", {}).status, 200)
        until("only the rows are left", is_freed)


if __name__ == "__main__":
    main()
