#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that a job warns if a retry, or the order of arrival, may have changed a result."""

import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.support.server import Server, leat, main

HEAD = """job "j" { edition = 4 }
local T0 = 1767225600000
local function source()
  return from "in" :map(function(v, ctx)
    if v.fails and ctx.now < T0 + 10000 then error "not yet" end
    return v.hidden and { g = v.hidden, n = v.n } or v
  end)
end
"""
PREVIOUS = """source() :process { state = {}, on = function(v, ctx)
  local before = ctx.state.before
  ctx.state.before = copy(v)
  return before
end }"""
GROUPS = ':by "g" :aggregate({ n = count() }, { ttl = "%s" }) :changes() :to "out"'
PRICES = """local prices = table "prices" [[ id text primary key, price integer ]]
  { history = "1d" }
from "prices" :into(prices)
source() :join(prices, { on = "'p'", at = "$time", wait = "1s", as = "price", kind = "left" })"""
PAIRS = """local other = from "other"
source() :join(other, { within = { "-1m", "1m" }, as = "other" }) :sort() :to "out" """
LATER, WATERMARK = "later records had passed", "[test-late-unlisted]"
POSTPONED = "had postponed may have used a row out of order"


def send(key, ms, fields="", topic="in", partition=0):
    return (f't:send("{topic}", {{ {fields} }}, '
            f'{{ key = "{key}", time = T0 + {ms}, partition = {partition} }}) ')


class Reordered(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def check(self, job, sends, warning, retries=True, expects=""):
        """Checks for the warning, or for none."""
        path = self.directory / "j.lua"
        retry = "t:retry()" if retries and "fails" in sends else ""
        path.write_text(f"""{HEAD}{job}
          test("it", function(t)
            {sends} t:advance "15s" {retry} t:advance "10m"
            t:parked {{}} {expects}
          end)""")
        with self.subTest(job=job, sends=sends):
            done = leat("test", path)
            text = done.out + done.err
            self.assertIn("1 passed", text)
            found = [line for line in text.splitlines() if " WARN " in line.upper()]
            self.assertEqual(len(found), int(warning is not None), text)
            self.assertIn(warning or "", text)

    def test_a_key_that_comes_from_the_blocking_state(self):
        blocked = send("a", 0, 'g = "x", fails = true') + send("a", 100, 'g = "y"')
        others = send("b", 200, 'g = "%s"') + send("b", 300, 'g = "z"')
        self.check(PREVIOUS + GROUPS % "1d", blocked + others % "x", LATER)
        self.check(PREVIOUS + GROUPS % "2s", blocked + others % "w", None)  # nothing has expired
        self.check(PREVIOUS + GROUPS % "2s", blocked + others % "w" + send("c", 9000), WATERMARK)
        self.check(PREVIOUS + ':by "g" :aggregate { n = count() } :into "t"',
                   blocked + others % "x", None)

    def test_an_id_that_comes_from_the_blocking_state(self):
        sends = (send("a", 0, 'g = "x", fails = true') + send("a", 100, 'g = "y"')
                 + send("b", 200, 'g = "x"') + send("b", 300, 'g = "z"'))
        self.check(PREVIOUS + ':dedupe { by = "g", within = "1d" } :to "out"', sends, LATER)

    def test_an_id_that_has_been_forgotten(self):
        job = 'source() :dedupe { by = "g", within = "%s" } :to "out"'
        sends = send("a", 0, 'g = "x"') + send("b", 100, 'hidden = "x", fails = true')
        sends += send("c", 9000, 'g = "y"')
        self.check(job % "2s", sends, WATERMARK)
        self.check(job % "1d", sends, None)
        self.check(job % "1d", sends.replace('hidden = "x"', 'hidden = "z"'), None)

    def test_a_deadline_that_was_due_before_a_blocked_record(self):
        job = """source() :process { timer = function() return {} end,
          on = function(v, ctx) ctx:deadline("due", ctx.time + %d) end } :to "out" """
        sends = send("a", 0, "fails = true") + 't:advance "5s" ' + send("a", 100)
        self.check(job % 2000, sends, "parked record 2 was applied before a deadline")
        self.check(job % 5000, sends, "parked record 2 was applied before a deadline")
        self.check(job % 8000, sends, None)

    def test_a_deadline_that_is_overdue_when_postponed_work_runs(self):
        deadline = 'on = function(v, ctx) ctx:deadline("due", ctx.time + %d)'
        rest = 'end, timer = function(_, ctx) ctx:cancel "due" return {} end } :to "out"'
        first = send("a", 0, "fails = true") + 't:advance "7s" '
        for operator, sends in (
                (f":process {{ ordered = true, {deadline}", send("a", 7000)),
                (f":sort() :process {{ {deadline}", send("a", 7000)),
                (f':process {{ {deadline} ctx:timer("t", ctx.time + 4000)', "")):
            for ms, warning in ((2000, "before an overdue deadline"), (300000, None)):
                with self.subTest(operator, ms=ms):
                    self.check(f"source() {operator % ms} {rest}",
                               first + sends + send("b", 8000), warning)

    def test_postponed_deadlines_that_fire_in_order_get_no_warning(self):
        job = """source() :process { timer = function() return {} end, on = function(v, ctx)
          ctx:deadline("a", ctx.time + 1000) ctx:deadline("b", ctx.time + 2000) end } :to "out" """
        self.check(job, send("a", 0, "fails = true") + send("b", 8000), None)

    def test_a_retried_deadline_that_precedes_another_gets_no_warning(self):
        job = """source() :process { on = function(v, ctx)
            ctx:deadline("a", ctx.time - 2000) ctx:deadline("b", ctx.time - 1000) end,
          timer = function(_, ctx) assert(ctx.now >= T0 + 10000) return {} end } :to "out" """
        self.check(job, send("a", 0) + 't:advance "15s" t:retry()', None)

    def test_a_row_of_a_postponed_timer(self):
        job = """table "r" "id text primary key, n integer"
          local function read(id, ctx) return ctx.db.r:get(id) end
          local function write(id, ctx) ctx.db.r:put { id = id, n = ctx.time } end
          source() :process { timer = function(_, ctx) return %s(ctx.key, ctx) end,
            on = function(v, ctx)
              if v.row then return %s(v.row, ctx) end
              ctx:timer("t", ctx.time + 1000) end } :to "out" """
        for timer, record, warning in (("write", "read", POSTPONED), ("read", "write", POSTPONED),
                                       ("write", "write", POSTPONED), ("read", "read", None)):
            first = send("a", 0, "fails = true")
            self.check(job % (timer, record), first + send("b", 5000, 'row = "a"'), warning)
            self.check(job % (timer, record), first + send("b", 5000, 'row = "b"'), None)
            own = send("a", 500, 'row = "a"') + send("a", 5000, 'row = "a"') + send("b", 6000)
            self.check(job % (timer, record), first + own, None)

    def test_a_postponed_window_and_the_blocked_records_of_its_row(self):
        job = """local r = table "r" "id text primary key, n integer"
          local s = source() s:into(r)
          s%s :window { size = "3s" } :aggregate { n = count() } :final()
            :map(function(_, ctx) return ctx.db.r:get(ctx.key) end) :to "out" """
        sends = "".join(send("a", n * 2000, f'id = "a", n = {n}, fails = {str(n == 0).lower()}')
                        for n in range(4))
        self.check(job % "", sends, None)
        self.check(job % ':where "n ~= 1"', sends, POSTPONED)  # that record postpones nothing
        self.check("""source() :by "id" :window { size = "3s" } :aggregate { n = sum "n" } :final()
          :into(table "r" "id text primary key, n integer")""", sends, None)

    def test_a_late_record_that_is_blocked_does_not_precede_a_timer(self):
        job = """source() :process { on = function(v, ctx) ctx:timer("t", ctx.time + 1000) end,
          timer = function(_, ctx) return { id = ctx.key } end }
          :into(table "r" "id text primary key")"""
        self.check(job, send("a", 0, "fails = true") + send("b", 5000) + send("a", 500), WATERMARK)

    def test_a_postponed_timer_overtakes_a_record_that_has_failed_again(self):
        path = self.directory / "j.lua"
        path.write_text(HEAD + """table "r" "id text primary key, n integer"
          from "in" { schema = schema "s" { n = "integer" } } :process {
            on = function(v, ctx) assert(v.n ~= 0)
              ctx.db.r:put { id = ctx.key, n = v.n } ctx:timer("t", ctx.time + 5000) end,
            timer = function(_, ctx) ctx.db.r:put { id = ctx.key, n = -1 } end }
          test("it", function(t) """ + send("a", 0, "n = 1") + send("a", 1000, "n = 0") + """
            t:advance "1m" t:retry { value = { n = "typo" } } t:retry { value = { n = 2 } }
            t:rows("select state from _leat_parked", { { state = "overtaken" } })
          end)""")
        leat("test", path)

    def test_a_switch_with_a_late_parked_record(self):
        job = 'source() :window { size = "1m" } :aggregate { n = count() } :final() :to "out"'
        new = HEAD.replace("{ edition", "{ version = 2, edition") + job
        switch = 't:switch("new.lua", { accept = true })'
        first = send("a", -300000) + send("a", 0) + 't:advance "1s" '
        for fails in ("v.fails", "false"):  # the new version parks the record again, or cures it
            (self.directory / "new.lua").write_text(new.replace("v.fails", fails))
            for ms, b in (-200000, ""), (0, '{ key = "b" }'):  # as without the switch
                self.check(job, first + send("b", ms, "fails = true") + switch, None,
                           retries=fails != "false",
                           expects=f't:expect("out", {{ {{ key = "a" }}, {{ key = "a" }}, {b} }})')

    def test_adds_to_a_row_with_a_ttl_commute(self):
        job = """local stock = table "stock" "g text primary key, n integer, at time"
            { ttl = "1d after at" }
          source() :map(function(v, ctx) ctx.db.stock:add(v.g, { n = 1 }) end)"""
        self.check(job, send("a", 0, 'hidden = "x", fails = true') + send("b", 5, 'g = "x"'), None)

    def test_a_key_that_is_held_gets_no_warning(self):
        sends = send("a", 0, 'g = "x", fails = true') + send("b", 200, 'g = "x"')
        self.check("source()" + GROUPS % "2s", sends, None)
        self.check('source() :dedupe { by = "g", within = "2s" } :to "out"', sends, None)

    def test_an_add_after_a_later_overwrite(self):
        job = """local stock = table "stock" "g text primary key, n integer"
          source() :match "n > 1 and 'counted' or 'sold'" {
            counted = { stock:put { g = "g", n = "n" } },
            sold = { stock:add("g", { n = "n" }) } }"""
        first = send("a", 0, 'hidden = "x", n = 1, fails = true')
        self.check(job, first + send("b", 5, 'g = "x", n = 9'), LATER)
        self.check(job, first + send("b", 5, 'g = "x", n = 1'), None)
        self.check(job, first + send("b", 5, 'g = "y", n = 9'), None)

    def test_a_row_that_others_have_used(self):
        table = 'local stock = table "stock" "g text primary key, n integer" '
        add = "ctx.db.stock:add(v.g, { n = v.n })"
        read = f"""source() :map(function(v, ctx)
          if v.n == 1 then {add} else return ctx.db.stock:get(v.g) end end) :to "out" """
        changes = f'source() :map(function(v, ctx) {add} end) stock:changes() :to "out"'
        timer = f"""source() :process {{
          on = function(v, ctx) if v.n == 1 then {add} else ctx:timer(v.g, ctx.time + 9) end end,
          timer = function(g, ctx) ctx.db.stock:put {{ g = g, n = 0 }} end }}"""
        first = send("a", 0, 'hidden = "x", n = 1, fails = true')
        for job in (read, changes, timer):
            later = send("b", 5, 'g = "x", n = 9') + send("c", 8000, 'g = "z", n = 9')
            self.check(table + job, first + later, LATER)
            self.check(table + job, first.replace("hidden", "g") + later, None)

    def test_a_row_that_a_later_record_has_written(self):
        job = """local r = table "r" "g text primary key, n integer" %s
          source() :map(function(v, ctx)
            if v.n then ctx.db.r:put(v) else return ctx.db.r:get(v.g) end end) :to "out" """
        first = send("a", 0, 'g = "x", fails = true')
        self.check(job % "", first + send("b", 5, 'g = "x", n = 1'), LATER)
        self.check(job % "", first + send("b", 5, 'g = "y", n = 1'), None)
        both, correction = job % 'from "other" :into(r)', send("b", 5, 'g = "x", n = 1', "other")
        self.check(both, first + send("b", 5, 'g = "x", n = 1'), LATER)
        self.check(both.replace("ctx.db.r:put(v)", "return"), first + correction, None)

    def test_watches_do_not_hide_that_a_counter_was_read(self):
        job = """local counts = table "counts" "id text primary key, n integer"
          local rows = table "rows" "id integer primary key, n integer"
          source() :map(function(v, ctx)
            local count = ctx.db.counts:get("all") or { n = 0 }
            for i = 1, 40 do ctx.db.rows:add(i, { n = 1 }) end
            ctx.db.counts:put { id = "all", n = count.n + 1 }
          end)"""
        self.check(job, send("a", 0, "fails = true") + send("b", 5), None)

    def test_equal_times_in_a_waiting_join(self):
        last = ' :by "g" :aggregate { n = last "n" } :into "t"'
        first = send("a", 0, 'g = "x", n = 1, fails = true')
        self.check(PRICES + last, first + send("b", 0, 'g = "x", n = 2'), LATER)
        self.check(PRICES + last, first + send("b", 1, 'g = "x", n = 2'), None)
        self.check(PRICES + ' :time "$time // 1000 * 1000"' + last,
                   first + send("b", 1, 'g = "x", n = 2'), LATER)
        self.check(PRICES + last.replace("last", "sum"), first + send("b", 0, 'g = "x", n = 2'),
                   None)
        self.check(PRICES + last.replace(':by "g"', ""), first + send("b", 0, 'g = "x", n = 2'),
                   None)

    def test_sorted_pairs_with_the_same_times(self):
        first = send("a", 0, "n = 0") + send("a", 5, "n = 1", "other")
        self.check(PAIRS, first + send("a", 5, "n = 2", "other"), "in sort: pairs")
        self.check(PAIRS, first + send("a", 5, "n = 1", "other"), None)
        self.check(PAIRS, first + send("a", 7, "n = 2", "other"), None)
        both = send("a", 5, "n = 1", "other") + send("a", 5, "n = 2", "other", partition=1)
        self.check(PAIRS, both + send("a", 9, "n = 0"), "in sort: pairs")
        merged = PAIRS.replace(":sort()", ':merge(from "more") :sort()')
        self.check(merged, send("a", 5, "n = 0") + send("a", 5, "n = 1", "other")
                   + send("a", 5, "n = 2", "other"), "in sort: pairs")
        twice = PAIRS.replace(":sort()", ":flatmap(function() return { { 1 }, { 2 } } end) :sort()")
        self.check(twice, first, None)

    def test_a_self_join_across_partitions(self):
        job = """local s = from "in" :by "g"
          s:join(s, { within = { "-1m", "1m" }, as = "other" })%s :to "out" """
        first = send("a", 0, 'g = "x"')
        self.check(job % ":sort()", first + send("b", 5, 'g = "x"', partition=1), "partitions 0")
        self.check(job % ":sort()", first + send("b", 5, 'g = "y"', partition=1), None)
        self.check(job % ":sort()", first + send("b", 99000, 'g = "x"', partition=1), None)
        self.check(job % "", first + send("b", 5, 'g = "x"', partition=1), None)

    def test_the_status_shows_the_warning_and_keeps_the_count(self):
        path = self.directory / "j.lua"
        path.write_text("""job "j" { edition = 4 }
          from "in" :by "g" :dedupe { within = "1d" } :to "out" """)
        server = self.enterContext(Server(path))
        server.leat("topics", "create", "in")
        server.produce("in", {"k": "a"}, key="k")
        server.produce("in", {"k": "b", "g": "x"}, key="k")
        self.assertEqual(server.wait_job("j", lambda j: j["records_out"] == 1)["reordered"], 0)
        edited = '{"k":"a","g":"x"}'
        leat("dlq", "edit", "j", "1", "--retry", "--data", server.data, stdin=edited)
        server.wait_job("j", lambda j: LATER in (j["order_why"] or ""))
        self.assertIn(LATER, server.leat("status").out)
        server.terminate()
        server.start()
        server.wait_job("j", lambda j: j["reordered"] == 1)


if __name__ == "__main__":
    main()
