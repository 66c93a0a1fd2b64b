-- SPDX-License-Identifier: Apache-2.0
-- A row that a timer has changed in shadow mode does not outlast a later change of that row.
job "status" { version = 1, edition = 4 }


local orders = from "in" { time = "at", idle = false } :by "id" :process {
  on = function(v, ctx)
    if v.status == "new" then ctx:timer("due", ctx.time + 60000) end
    return { id = v.id, status = v.status }
  end,
  timer = function(_, ctx) return { id = ctx.key, status = "late" } end }
  :by "id" :aggregate { status = last "status" }
orders:changes() :to "statuses"
orders:changes() :http("crm", { path = "/:id" })

from "rows" { changelog = true, time = "at", idle = false } :process { -- leat: allow law 4
  on = function(v, ctx) if v then ctx:timer("due", ctx.time + 60000) end end,
  timer = function(_, ctx) return { id = ctx.key } end } :to "reminders"

test("a later row wins", function(t)
  t:send("in", { id = "a", status = "new", at = 1000 })
  t:send("in", { id = "b", status = "paid", at = 5000 })
  t:send("in", { id = "a", status = "paid", at = 6000 })
  t:expect("statuses", { {}, {}, { id = "a", status = "paid" } })
  t:requests("crm", { {}, {}, {} })
  t:switch("upgrade/keyed_timer.lua", { accept = true })
  t:expect("statuses", {})
  t:requests("crm", {})
end)

test("the timer's row is published once if it is the last", function(t)
  t:send("in", { id = "a", status = "new", at = 1000 })
  t:send("in", { id = "b", status = "paid", at = 5000 })
  t:expect("statuses", { {}, {} })
  t:switch("upgrade/keyed_timer.lua", { accept = true })
  t:expect("statuses", { { id = "a", status = "late" } })
end)

test("the event of a timer that a row has set is still published", function(t)
  t:send("in", { id = "c", status = "paid", at = 1000 })
  t:send("rows", { at = 1000 }, { key = "a" })
  t:send("rows", { at = 5000 }, { key = "b" })
  t:switch("upgrade/keyed_timer.lua", { accept = true })
  t:expect("reminders", { { id = "a" } })
end)
