-- SPDX-License-Identifier: Apache-2.0
-- Version 2 of ../listed_outputs.lua, with other values.
job "listed" { version = 2, edition = 4 }

local users = table "users" [[ k text primary key, g text ]]
from "in" :set { g = "upper(g)" } :into(users)
local rows = users:changelog()
rows:to "rows"
rows:aggregate { n = count() } :changes() :to "counts"
users:changes()
  :flatmap(function(v) return v and { { i = v.g .. 1 }, { i = v.g .. 2 }, { i = v.g .. 3 } } end)
  :to "last"
