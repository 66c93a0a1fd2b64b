-- SPDX-License-Identifier: Apache-2.0
-- A join and a sort open at once, although 2^40 paths lead to them.
job "many-paths-sorted" { version = 1, edition = 4 }

local s = from "in"
for _ = 1, 40 do s = s:where "n > 1" :merge(s:where "n <= 1") end
s:sort() :join(from "other", { as = "other", within = { "0s", "1m" } }) :to "out"

test("a record takes one of the paths", function(t)
  t:send("in", { n = 1 }, { key = "k" })
  t:send("other", { n = 2 }, { key = "k" })
  t:advance "1h"
  t:expect("out", { { n = 1, other = { n = 2 } } })
end)
