-- SPDX-License-Identifier: Apache-2.0
job "branches" { version = 2, edition = 4 }

local function checked(v)
  assert(v.n ~= 1)
  return v
end

local input = from "in"
input:to "copy"
input:sort():map(checked):to "sorted"

local fired = input:process {
  on = function(v, ctx)
    ctx.state = v.n
    ctx:timer("due", ctx.time + 1000)
  end,
  timer = function(_, ctx) return { n = ctx.state } end,
}
fired:sort():map(checked):to "first"
fired:sort():name "second":map(checked):to "second"
