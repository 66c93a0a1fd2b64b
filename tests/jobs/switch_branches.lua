-- SPDX-License-Identifier: Apache-2.0
-- A record that is parked after a sort has already run in the other branches.
job "branches" { version = 1, edition = 4 }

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
fired:sort():name "second":to "second"

test("neither a switch nor a retry repeats their outputs", function(t)
  t:send("in", { n = 1 }, { key = "a" })
  t:advance "5m"
  t:switch("upgrade/switch_branches.lua", { accept = true })
  t:retry { value = { n = 2 } }
  t:expect("copy", { { n = 1 } })
  t:expect("second", { { n = 1 } })
  t:expect("sorted", { { n = 2 } })
  t:expect("first", { { n = 2 } })
end)
