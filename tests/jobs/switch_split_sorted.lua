-- SPDX-License-Identifier: Apache-2.0
-- The version that reads a record decides on its branch, even if the next one holds it in a sort.
job "split_sorted" { version = 1, edition = 4 }

local sorted, direct = from "in" :split "n > 1"
sorted:sort():to "sorted"
direct:to "direct"

test("a record that changes its branch is published once", function(t)
  t:send("in", { n = 1, id = "before" }, { key = "a" })
  t:switch("upgrade/switch_split_sorted.lua", { accept = true })
  t:send("in", { n = 1, id = "after" }, { key = "a" })
  t:advance "5m"
  t:expect("direct", { { id = "before" } })
  t:expect("sorted", { { id = "after" } })
end)
