-- SPDX-License-Identifier: Apache-2.0
-- A parked record holds its group open, however its key is written as a float.
job "parked-whole-float" { version = 1, edition = 4 }

local T0 = 1767225600000
from "in" :map(function(v, ctx)
  if v.fails and ctx.now < T0 + 60000 then error "not yet" end
  return v
end) :by "size" :window { size = "10s" } :aggregate { n = count() } :final() :select { "n" }
  :to "out"

for _, size in ipairs { "7.0", "-0.0", "1e15", "1e18" } do
  test("the key " .. size, function(t)
    t:send("in", '{"size":' .. size .. '}', { key = "a", raw = true })
    t:send("in", '{"size":' .. size .. ',"fails":true}', { key = "b", raw = true })
    t:advance "5m"
    t:retry()
    t:expect("out", { { n = 2 } })
  end)
end
