-- SPDX-License-Identifier: Apache-2.0
-- A switch lists rows that also feed an aggregate, and rows that have several outputs of one key.
job "listed" { version = 1, edition = 4 }

local users = table "users" [[ k text primary key, g text ]]
from "in" :into(users)
local rows = users:changelog()
rows:to "rows"
rows:aggregate { n = count() } :changes() :to "counts"
users:changes()
  :flatmap(function(v) return v and { { i = v.g .. 1 }, { i = v.g .. 2 }, { i = v.g .. 3 } } end)
  :to "last"

test("each topic gets what its readers lack", function(t)
  t:send("in", { k = "a", g = "x" })
  t:expect("rows", { { g = "x" } })
  t:expect("counts", { { n = 1 } })
  t:expect("last", { { i = "x1" }, { i = "x2" }, { i = "x3" } })
  t:switch("upgrade/listed_outputs.lua", { accept = true })
  t:expect("rows", { { g = "X" } })
  t:expect("counts", {})
  t:expect("last", { { i = "X3" } })
end)
