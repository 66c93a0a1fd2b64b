-- SPDX-License-Identifier: Apache-2.0
-- Edits near a sort or a join that lose nothing need no more than --from-now.
job "j" { version = 1, edition = 4 }
from "a" { time = "at" } :by "id" :sort() :to "x"
from "b" { time = "at" } :by "id" :to "y"
from "c" { time = "at" } :by "id"
  :join(from "d" { time = "at" } :by "id", { as = "r", within = { "0s", "5s" } })
  :aggregate { n = count() } :name "n" :into "n"

test("a filter before a sort, a sort elsewhere and a removed inner join", function(t)
  for _, topic in ipairs { "a", "c" } do t:send(topic, { id = "k", at = 1 }) end
  t:upgrade("upgrade/reload_near_buffers.lua", { from_now = true })
  t:send("a", { id = "k", at = 100000 })
  t:expect("x", { { at = 1 } })
end)
