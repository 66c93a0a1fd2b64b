-- SPDX-License-Identifier: Apache-2.0
--
-- Equal numbers, and a number and its string, are one key in a join. A pair has the left form.
job "forms" { edition = 4 }

local within = { "-10m", "10m" }
from "left" :by "k" :join(from "right" :by "k", { as = "r", within = within, kind = "left" })
  :select { key = "$key", met = "r ~= nil" } :to "pairs"
from "left2" :by("a", "b") :join(from "right2" :by("a", "b"), { as = "r", within = within })
  :select { "r.n" } :to "pairs2"
from "decimals" :by "dec(k)"
  :join(from "any" :by "exact and dec(k) or k", { as = "r", within = within })
  :select { "r.n" } :to "pairs3"

test("either side may come first, also across a restart", function(t)
  t:send("left", { k = "7" })
  t:send("right", { k = "8" })
  t:restart()
  t:send("right", { k = 7 })
  t:send("left", { k = 8 })
  t:advance "1h"
  t:expect("pairs", { { key = "7", met = true }, { key = 8, met = true } })
end)

test("other spellings are other keys", function(t)
  t:send("left", { k = "07" })
  t:send("right", { k = 7 })
  t:advance "1h"
  t:expect("pairs", { { key = "07", met = false } })
end)

test("each part of a key may differ", function(t)
  t:send("right2", { a = "1", b = 2, n = 1 })
  t:send("right2", { a = 1, b = 2, n = 2 })
  t:send("right2", { a = "1", b = 3, n = 3 })
  t:send("left2", { a = 1, b = "2" })
  t:expect("pairs2", { { n = 2 }, { n = 1 } })
end)

test("a decimal meets equal numbers and its own string, in either order", function(t)
  local others = { { n = 1, k = "7.5", exact = true }, { n = 2, k = 7.5 }, { n = 3, k = "7.50" },
    { n = 4, k = "7.5" }, { n = 5, k = "7.51", exact = true } }
  for _, v in ipairs(others) do t:send("any", v) end
  t:send("decimals", { k = "7.50" })
  t:expect("pairs3", { { n = 1 }, { n = 2 }, { n = 3 } })
  for _, v in ipairs(others) do t:send("any", v) end
  t:expect("pairs3", { { n = 1 }, { n = 2 }, { n = 3 } })
end)
