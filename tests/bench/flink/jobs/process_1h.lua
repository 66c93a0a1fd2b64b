-- process.lua with a silence of an hour, so that every device stays in the state.
job "process_1h" { version = 1 }

from "readings" { time = "ts" }
  :by "device"
  :process {
    state = { n = 0, high = -1000 },
    on = function(v, ctx)
      local s = ctx.state
      s.n = s.n + 1
      if v.temp > s.high then s.high = v.temp end
      ctx:timer("quiet", ctx.time + 3600000)
    end,
    timer = function(name, ctx)
      local n = ctx.state.n
      ctx.state = nil
      return { n = n, g = "all" }
    end,
  }
  :by "g"
  :aggregate { n = count(), total = sum "n" }
  :into "results"
