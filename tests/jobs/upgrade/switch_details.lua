-- SPDX-License-Identifier: Apache-2.0
job "details" { version = 2, edition = 4 }

from "rows" { changelog = true } :select { "id", n = "n + 1" } :to "copy"
from "in" :process {
  on = function(v, ctx) if v.n > 1 then ctx:timer("t", ctx.time + 60000) end return v end,
  timer = function() return { fired = true } end,
} :to "out"
