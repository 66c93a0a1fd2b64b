-- SPDX-License-Identifier: Apache-2.0
job "status" { version = 2, edition = 4 }


local orders = from "in" { time = "at", idle = false } :by "id" :process {
  on = function(v, ctx)
    if v.status == "new" then ctx:timer("due", ctx.time + 1000) end
    return { id = v.id, status = v.status }
  end,
  timer = function(_, ctx) return { id = ctx.key, status = "late" } end }
  :by "id" :aggregate { status = last "status" }
orders:changes() :to "statuses"
orders:changes() :http("crm", { path = "/:id" })

from "rows" { changelog = true, time = "at", idle = false } :process { -- leat: allow law 4
  on = function(v, ctx) if v then ctx:timer("due", ctx.time + 1000) end end,
  timer = function(_, ctx) return { id = ctx.key } end } :to "reminders"
