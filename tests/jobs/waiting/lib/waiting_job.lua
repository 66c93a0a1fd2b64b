-- SPDX-License-Identifier: Apache-2.0
-- The job of ../switch.lua, with the settings in which its versions differ.
return function(o)
  local records = from "in" { time = "at", idle = false } :by "id"
  records:to "copy"
  local real = records:where "id ~= 'clock'"
  local counts = real:window { size = o.size or "10s", grace = o.grace } :aggregate { n = count() }
  counts:into(table "counts"
    "id text, window_start time, n integer, primary key (id, window_start)")
  counts:final():to "windows"
  counts:final():window { size = "20s" } :aggregate { total = sum "n" } :final() :to "totals"
  counts:final():map(function(v) assert(v.n < 2) return v end):to "single"
  counts:final():sort():to "sorted"
  real:window { gap = "5s", grace = o.grace } :aggregate { n = count() } :final() :to "sessions"
  real:window { last = "5s", grace = o.grace } :aggregate { n = count() } :to "sliding"

  local orders = from "orders" { time = "at", idle = false } :by "id"
  local payments = from "payments" { time = "at", idle = false } :by "id"
  orders:join(payments, { kind = "left", as = "paid", within = { "0s", o.within or "10s" } })
    :where "id ~= 'clock'" :to "joined"

  local events = from "events" { time = "at", idle = false, disorder = "10s" } :by "id"
  local twice = events:flatmap(function(v) return { v, v } end)
  if o.sorts then twice = twice:sort() end
  twice:to "twice"
  twice:sort():to "twice_sorted"
  twice:process {
    on = function(_, ctx) ctx:timer("quiet", ctx.time + 1000) end,
    timer = function(_, ctx) return { id = ctx.key } end } :to "quiet"
  from "pings" { time = "at", idle = false } :by "id" :where(o.pings or "at ~= 0") :process {
    on = function(_, ctx) ctx:timer("silent", ctx.time + 1000) end,
    timer = function(_, ctx) return { id = ctx.key } end } :where "id ~= 'clock'" :to "silent"
  local ids = events:select { "id" }
  if not o.is_unsorted then ids = ids:sort():name "sorted_ids" end
  ids:aggregate { n = count() } :name "per_id" :into "per_id"

  local rates = table("rates", "id text primary key, rate integer", { history = "1d" })
  from "rates" { time = "at", idle = false } :into(rates)
  from "sales" { time = "at", idle = false }
    :join(rates, { on = "id", at = "at", as = "r", kind = "left", wait = o.wait or "10s" })
    :where "id ~= 'clock'" :to "priced"
end
