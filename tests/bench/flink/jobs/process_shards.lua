-- process.lua for shards. An aggregate cannot span shards, so each adds to a row of its own table.
job "process_shards" { version = 1, edition = 4, shards = "by key" }

local results = table "results" [[
  g text primary key, n integer not null default 0, total integer not null default 0
]]

from "readings" { time = "ts", key = "device" }
  :by "device"
  :process {
    state = { n = 0, high = -1000 },
    on = function(v, ctx)
      local s = ctx.state
      s.n = s.n + 1
      if v.temp > s.high then s.high = v.temp end
      ctx:timer("quiet", ctx.time + 30000)
    end,
    timer = function(name, ctx)
      local n = ctx.state.n
      ctx.state = nil
      return { n = n, g = "all" }
    end,
  }
  :match "g" { all = results:add("g", { n = 1, total = "n" }) }
