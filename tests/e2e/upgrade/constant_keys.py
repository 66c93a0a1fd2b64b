#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The rule free-constant-keys: one bad record does not stop a job that has a counter."""
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.e2e.upgrade.job_files import noted_rules, run
from tests.support.server import Server, leat, main, until

HEAD = """job "j" { %s }
local c = table "c" [[ k text primary key, n integer not null default 0 ]]
local d = table "d" [[ a text, b integer, n integer not null default 0, primary key (a, b) ]]
local sold = table "sold" [[ no text primary key, id text, x integer check (x > 0) ]]
local function sell(v, ctx, n) ctx.db.sold:insert { no = "T" .. n, id = v.id, x = v.x } end
local function draw(ctx, k) ctx.db.c:add(k, { n = 1 }) return ctx.db.c:get(k).n end
local function depth(x)
  return type(x) == "table" and depth(x.a) + depth(x.b) + depth(x.c) + depth(x.d) + depth(x.e) or 0
end
local KEY, NAMES = param("key", "t"), { ticket = "t" }
local HANDLERS = { sale = function(v, ctx) sell(v, ctx, draw(ctx, "t")) end }
"""


def mapped(code):
    return f'from "in" :map(function(v, ctx) {code} end)'


TICKETS = mapped('sell(v, ctx, draw(ctx, "t"))')
NUMBERED = """:select { no = "'T' .. n", "id", "x" } :into(sold)"""
COUNTERS = [
    TICKETS,
    f'{TICKETS} c:changes() :to "counts" sold:changes() :to "sales"',
    mapped("sell(v, ctx, draw(ctx, KEY))"),
    mapped("sell(v, ctx, draw(ctx, NAMES.ticket))"),
    mapped("HANDLERS[v.type](v, ctx)"),
    mapped('local function next() return draw(ctx, "t") end sell(v, ctx, next())'),
    mapped('local k = "t" for _ = 1, 1 do if v.x ~= 0 then sell(v, ctx, draw(ctx, k)) end end'),
    mapped("""local db = ctx.db local n = (db.c:get "t" or { n = 0 }).n + 1
              assert(v.x > 0) sell(v, ctx, n) db["c"]:put { k = "t", n = v.other or n }"""),
    mapped("""local k = { b = 7, a = "t" } ctx.db.d:add(k, { n = 1 })
              sell(v, ctx, ctx.db.d:get(k).n)"""),
    mapped('local n = draw(ctx, "t") sell(v, ctx, n) return { no = "T" .. n }')
    + ':by "no" :lag { was = "no" } :to "out"',
    mapped('return with(v, { n = draw(ctx, "t") })')
    + """:by "'T' .. n" :lag { was = "x" }""" + NUMBERED,
    mapped('sell(v, ctx, draw(ctx, "t-" .. KEY))'),
    mapped('local n = draw(ctx, "t") ctx.db.sold:get("T" .. n - 1) sell(v, ctx, n)'),
    *(mapped(f'local n = (ctx.db.c:get "t" or {{ n = 0 }}).n + 1 sell(v, ctx, n) {increment}')
      for increment in ('ctx.db.c:add("t", { n = math.max(v.x, 0) })',
                        'ctx.db.c:put { k = "t", n = v.x > 0 and n or "bad" }',
                        'ctx.db.c:add("all", { n = 1 }) assert(v.x > 0) draw(ctx, "t")')),
    mapped('depth(v.x) sell(v, ctx, draw(ctx, "t"))'),
    mapped('local n = draw(ctx, "t") if not ctx.db.sold:get("T" .. n) then sell(v, ctx, n) end'),
    mapped("""local r = ctx.db.c:get "t" or { k = "t", n = 0 }
              r.n = r.n + 1 ctx.db.c:put(r) sell(v, ctx, r.n)"""),
    mapped("""local r = ctx.db.c:get "t" or { k = "t", n = 0 }
              ctx.db.c:put { k = r.k, n = r.n + 1 } sell(v, ctx, r.n + 1)"""),
    f"""{TICKETS} c:changes() :to("counts", {{ key = "'c' .. k" }})""",
    """local s = from "in"
       s:set { k = "'t'" } :where "x ~= 0" :match "type" { sale = c:add("$value.k", { n = 1 }) }
       from "other" :merge(s) :map(function(v, ctx) sell(v, ctx, ctx.db.c:get("t").n) end)""",
    f"""local s = from "in"
        s:match "type" {{ sale = c:add("'t'", {{ n = 1 }}) }}
        s:join(c, {{ on = "'t'", as = "c" }}) :set {{ n = "c.n" }} {NUMBERED}""",
    """from "in" :by "'all'" :process { state = { n = 0 }, on = function(v, ctx)
         ctx.state.n = ctx.state.n + 1 return with(v, { n = ctx.state.n }) end }""" + NUMBERED,
]
VARIABLE_KEYS = [
    *(f'from "in" :set {{ i = "1" }} :by "{key}" :lag {{ was = "x" }} :to "out"'
      for key in ("$key.id", "$key[i]", "split($key, '-')[1]", "other.i")),
    """c:changes() :set { k = "'t'" } :by "$old.k" :to "out" from "in" :into(c)""",
    mapped("sell(v, ctx, draw(ctx, v.type))"),
    mapped('sell(v, ctx, draw(ctx, v.type or "t"))'),
    mapped('local k = "t" if v.type then k = v.type end sell(v, ctx, draw(ctx, k))'),
    mapped('local k = "t" for _ = 1, 2 do sell(v, ctx, draw(ctx, k)) k = v.type end'),
    mapped('ctx.db.d:add({ a = "t", b = v.x }, { n = 1 })'),
    mapped('ctx.db.d:add({ a = "t", b = v.x > 0 }, { n = 1 })'),
    """from "in" :set { k = "'t'" } :set { k = "type" } :into(c)""",
]
SEND = """local function send(id, x, user)
            t:send("in", { type = "sale", id = id, x = x, user = user }, { key = id })
          end """
CONTINUES = """t:parked { { key = "b" } }
    t:rows("select no, id from sold order by no",
           { { no = "T1", id = "a" }, { no = "T2", id = "c" } })"""


def job(body, test="", settings=""):
    return f'{HEAD % settings}{body}\ntest("it", function(t) {SEND}{test} end)'


class ConstantKeys(unittest.TestCase):
    def test_only_edition_3_and_the_setting_hold_a_counter(self):
        records = 'send("a", 1) send("b", -1) send("c", 1) '
        blocks = records + 't:parked { { key = "b" }, { key = "c", class = "sequence" } }'
        for body in COUNTERS:
            with self.subTest(body):
                for edition in 2, 4:
                    run("test", job(body, records + CONTINUES), "--edition", edition)
                run("test", job(body, blocks))
                run("test", job(body, blocks,
                                "edition = 4, errors = { hold_constant_keys = true }"))
                self.assertIn("free-constant-keys", noted_rules(job(body), 3))

    def test_the_first_record_may_fail_before_the_counter_exists(self):
        for body in COUNTERS:
            with self.subTest(body):
                run("test", job(body, 'send("b", -1) send("a", 1) send("c", 1) ' + CONTINUES),
                    "--edition", 4)

    def test_a_key_from_the_record_is_no_constant(self):
        for body in VARIABLE_KEYS:
            with self.subTest(body):
                self.assertEqual(noted_rules(job(body), 4), set())

    def test_other_rows_are_held_beside_a_counter(self):
        existing_row = mapped('sell(v, ctx, draw(ctx, "t")) ctx.db.c:put { k = v.user, n = v.x }')
        other_branch = """local s = from "in"
            s:map(function(v, ctx) sell(v, ctx, draw(ctx, "t")) end)
            s:by "user" :lag { was = "x" } :to "out" """
        downstream = mapped('sell(v, ctx, draw(ctx, "t")) ctx.db.c:get(v.user) return v') + """
            :by "user" :lag { was = "x" } :to "out" """
        only_read = mapped("ctx.db.c:put { k = v.user } assert(v.x > 0)") + """
            from "other" :map(function(v, ctx) return ctx.db.c:get "ann" end) :to "out" """
        for body in existing_row, other_branch, downstream, only_read:
            run("test", job(body, """
                send("a", 1, "ann") send("b", -1, "ann")
                send("c", 1, "ann") send("d", 1, "bob")
                t:parked { { key = "b" }, { key = "c", class = "sequence" } }"""), "--edition", 4)

    def test_a_new_row_is_held_if_its_key_is_not_drawn(self):
        window = ':by "user" :window { size = "1m" } :aggregate { s = sum "x" } :final() :to "out"'
        for write in ("ctx.db.c:put { k = v.user }",
                      "if not ctx.db.c:get(v.user) then ctx.db.c:insert { k = v.user } end"):
            for check in "", "assert(tonumber(v.x))":
                body = mapped(f'sell(v, ctx, draw(ctx, "t")) {write} {check} return v')
                run("test", job(body + window, """
                    send("a", "bad", "ann") send("b", 1, "ann") send("c", 2, "bob")
                    t:parked { { key = "a" }, { key = "b", class = "sequence" } }
                    t:advance "1h"
                    t:retry { key = "a", value = { id = "a", x = 5, user = "ann" } }
                    t:expect("out", { { s = 2 }, { s = 6 } })"""), "--edition", 4)

    def test_a_row_that_is_only_read_is_no_counter(self):
        run("test", job(mapped('ctx.db.c:get "t" ctx.db.c:put { k = v.user } assert(v.x > 0)'),
                        'send("a", -1, "ann") send("b", 1, "ann") t:parked { {}, {} }'),
            "--edition", 4)

    def test_a_record_may_draw_its_own_key(self):
        run("test", job(TICKETS, 'send("T1", -1) send("T2", 1) t:parked { { key = "T1" } }'),
            "--edition", 4)

    def test_windows_close_downstream_of_a_constant_key(self):
        run("test", job("""from "in" :by "'all'" :window { size = "1m" } :aggregate { s = sum "x" }
                :final() :by "s" :window { size = "5m" } :aggregate { n = count() } :final()
                :to "out" """,
            'send("a", "bad") send("b", 1) t:advance "1h" t:expect("out", { { s = 1 } })'),
            "--edition", 4)

    def test_a_retry_frees_the_counter_after_the_edition_is_raised(self):
        server = Server("--topic", "in=1")
        server.args.append(server.file("j.lua", job(TICKETS)))
        with server:
            server.produce("in", *({"id": f"k{i}", "x": i} for i in range(5)), key="id")
            server.wait_job("j", lambda j: j["parked"] == 5)
            server.terminate()
            server.file("j.lua", job(TICKETS, settings="edition = 4"))
            server.start()
            server.wait_job("j", lambda j: j["parked"] == 5)
            leat("dlq", "retry", "j", 1, "--data", server.data, code=None)
            server.wait_job("j", lambda j: j["parked"] == 1)

    def test_a_retry_draws_the_next_number_but_overwrites_nothing_newer(self):
        wait = 'if v.id == "a" and ctx.now == ctx.time then ctx:retry() end '
        records = 'send("a", 1) send("b", 2) t:advance "1m" '
        run("test", job(mapped(wait + """local n = (ctx.db.c:get "t" or { n = 0 }).n + 1
                                         ctx.db.c:put { k = "t", n = n } sell(v, ctx, n)"""),
                        records + 't:parked {} t:rows("select n from c", { { n = 2 } })'),
            "--edition", 4)
        run("test", job(COUNTERS[-1].replace("(v, ctx)", f"(v, ctx) {wait}"),
                        records + "t:parked {}"), "--edition", 4)
        run("test", job(mapped('ctx.db.c:put { k = "t", n = v.x } ' + wait),
                        records + 't:parked { { state = "overtaken" } }'), "--edition", 4)

    def test_the_status_names_the_record_that_blocks_many_keys(self):
        def problem():
            listed = server.get("/status").json["problems"]
            return next((p for p in listed if p["code"] == "keys-blocked"), None)

        server = Server("--topic", "in=1")
        server.args.append(server.file("j.lua", job(TICKETS)))
        with server:
            server.produce("in", {"id": "bad", "x": 0}, *[{"id": "one", "x": 1}] * 20, key="id")
            server.wait_job("j", lambda j: j["parked"] == 21)
            self.assertIsNone(problem())
            server.produce("in", *({"id": f"k{i}", "x": 1} for i in range(9)), key="id")
            found = until("the problem is reported", problem)
            self.assertIn("parked record 1 blocks 10 other keys", found["sentence"])
            self.assertIn("bad", leat(*found["next"].split()[1:], "--data", server.data).out)
            leat("dlq", "skip", "j", 1, "--reason", "a test", "--data", server.data)
            until("the problem ends", lambda: not problem())


if __name__ == "__main__":
    main()
