-- SPDX-License-Identifier: Apache-2.0
-- The job of ../switch.lua, with the delay in which its versions differ.
return function(seconds)
  local function remind(stream, ms)
    return stream:process {
      on = function(_, ctx) ctx:timer("remind", ctx.time + ms) end,
      timer = function(_, ctx) return { at = ctx.time } end }
  end
  local windows = from "in" { time = "at", idle = false } :by "id"
    :window { size = "10s", grace = seconds .. "s" } :aggregate { n = count() } :final()
  remind(windows, 1001):to "reminders"
  windows:process {
    on = function(_, ctx) ctx:timer("twice", ctx.time + 1001) end,
    timer = function(_, ctx)
      if ctx.time == 11000 then ctx:timer("twice", 12000) end
      return { at = ctx.time }
    end } :to "twice"

  remind(from "rows" { time = "at", idle = false, changelog = true }, seconds * 1000)
    :postgres("pg", { table = "log", columns = "at integer" })

  remind(from "quiet" { time = "at", idle = false } :by "id", 61000 - seconds * 1000)
    :sort() :sort() :to "sorted"

  local both = from "both" { time = "at", idle = false }
  if seconds == 1 then both = both:sort() end
  both:sort():merge(both):to "merged"

  from "checked" { changelog = true } :process { on = function(v)
    assert(seconds == 1 or v.n > 1)
    return v
  end } :to("events", { key = "'all'" })

  from "orders" { time = "at", idle = false } :by "id" :process {
    state = { n = 0 },
    on = function(v, ctx)
      if v.id ~= "clock" then ctx:timer("thrice", ctx.time + seconds * 1000) end
    end,
    timer = function(_, ctx)
      ctx.state.n = ctx.state.n + 1
      if ctx.state.n < 3 then ctx:timer("thrice", ctx.time + seconds * 1000) end
      return { n = ctx.state.n }
    end } :to "thrice"

  local clicks = from "clicks" { time = "at", idle = false } :by "id"
  clicks:window { size = "10s", grace = seconds .. "s" } :aggregate { n = count() } :final()
    :join(clicks, { as = "next", within = { "0s", "10s" } }) :to "pairs"

  every "1h" :set { id = "'a'" } :by "id" :aggregate { n = count() } :into "ticks"
end
