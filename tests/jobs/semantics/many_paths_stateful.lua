-- SPDX-License-Identifier: Apache-2.0
-- Stateful operators are checked and opened at once, although 2^40 paths lead to or from them.
job "many-paths-stateful" { version = 1, edition = 4 }

local function split(s)
  for _ = 1, 40 do s = s:where "n > 1" :merge(s:where "n <= 1") end
  return s
end

split(from "timed"):process {
  on = function(v, ctx) ctx:timer("due", ctx.time + 1000) end,
  timer = function() return { n = 1 } end,
} :to "fired"

local counts = split(from("counted", { disorder = "1s" })) :time "$time" :by "$key"
  :window { size = "1m" } :aggregate { n = count() } :final()
split(counts:time "window_end") :to "counts"

local rows = split(from("rows", { changelog = true })) :merge(from("more", { changelog = true }))
rows:by "n" :aggregate { rows = count() }
  :into(table "totals" "n integer primary key, rows integer")

test("a record takes one of the paths", function(t)
  for _, topic in ipairs { "timed", "counted", "rows" } do
    t:send(topic, { n = 1 }, { key = "k" })
  end
  t:advance "1h"
  t:expect("fired", { { n = 1 } })
  t:expect("counts", { { n = 1 } })
  t:rows("select * from totals", { { n = 1, rows = 1 } })
end)

test("a record for which every filter fails is parked", function(t)
  t:send("timed", { n = {} }, { key = "k" })
  t:parked { { key = "k" } }
end)
