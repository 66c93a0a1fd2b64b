-- Tests that a table with keys that `pairs` cannot order hides nothing that a function does.
job "unordered_table_keys" { edition = 3 }

local FAST, SLOW = {}, {}
local WAIT = { [FAST] = 1000, [SLOW] = 60000, [0.5] = 1, [null] = 1, [true] = 1 }
local function arm(ctx, ms) ctx:deadline("due", ctx.time + ms) end

from "in"
  :process {
    on = function(v, ctx)
      local ms = WAIT[v.urgent and FAST or SLOW]
      ctx.state.n = (ctx.state.n or 0) + 1
      arm(ctx, ms)
    end,
    timer = function(_, ctx) return { n = ctx.state.n } end,
  }
  :to "out"

test("the first state is a table, and the deadline fires", function(t)
  t:send("in", { urgent = true }, { key = "a" })
  t:advance "10m"
  t:expect("out", { { n = 1 } })
end)
