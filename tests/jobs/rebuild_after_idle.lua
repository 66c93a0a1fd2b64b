-- SPDX-License-Identifier: Apache-2.0
-- A new version takes over the watermark that an idle source has let an operator reach.
job "idle" { version = 1, edition = 4 }

local busy = from "busy" { time = "at", idle = false } :by "id"
local quiet = from "quiet" { time = "at", idle = "5s" } :by "id" :where "id ~= 'ignored'"
local counts = busy:merge(quiet):window { size = "10s" } :aggregate { n = count() }
counts:final():into(table "closed" "id text primary key, n integer")

test("an unchanged job closes the same windows", function(t)
  local start = 1767225600000 -- where a test's clock starts
  t:send("busy", { id = "a", at = start })
  t:advance "1m"
  t:send("busy", { id = "b", at = start + 60000 })
  t:rows("select id from closed", { { id = "a" } })
  t:send("quiet", { id = "ignored", at = start })
  t:rebuild()
end)
