-- SPDX-License-Identifier: Apache-2.0
-- Pairs with one event time are sorted alike, however their records interleave.
job "sorted-pairs" { version = 1, edition = 4 }

local T0 = 1767225600000
local busy = { idle = false }

from("a", busy) :join(from("b", busy), { as = "b", within = { "0s", "1m" } }) :sort() :to "out"

for place = 1, 3 do
  test("the right record arrives as number " .. place, function(t)
    for i = 1, 3 do
      if i == place then t:send("b", { n = 1 }, { key = "k", time = T0 - 300000 }) end
      if i < 3 then t:send("a", { id = i }, { key = "k", time = T0 - 310000 + i * 1000 }) end
    end
    t:send("a", { id = 0 }, { key = "end a", time = T0 })
    t:send("b", { n = 0 }, { key = "end b", time = T0 })
    t:expect("out", { { id = 1 }, { id = 2 } })
  end)
end

local both = from("both", busy)
both:where "id > 2" :join(both:where "id < 3", { as = "b", within = { "-1m", "0s" } })
  :sort() :to "one"

test("the pairs of one stream are ordered by offset", function(t)
  t:send("both", { id = 1 }, { key = "k", time = T0 - 302000 })
  t:send("both", { id = 2 }, { key = "k", time = T0 - 301000 })
  t:send("both", { id = 3 }, { key = "k", time = T0 - 300000 })
  t:send("both", { id = 4 }, { key = "k", time = T0 - 300000 })
  t:send("both", { id = 0 }, { key = "end", time = T0 })
  t:expect("one", { { id = 3 }, { id = 3 }, { id = 4 }, { id = 4 } })
end)

local within = { as = "b", within = { "-1m", "0s" } }
local late = { disorder = "1m" }
local merged = from("m", late) :merge(from("n", late))
merged:where "id > 2" :join(merged:where "id < 3", within) :sort() :select { "b.id" } :to "merged"

test("the pairs of merged streams are ordered by time", function(t)
  t:send("n", { id = 3 }, { key = "k", time = T0 })
  t:send("m", { id = 1 }, { key = "k", time = T0 - 1000 })
  t:send("m", { id = 2 }, { key = "k", time = T0 - 2000 })
  t:advance "1h"
  t:expect("merged", { { id = 2 }, { id = 1 } })
end)

from "x" :join(from "y", within) :merge(from("z", { time = "at" })) :sort() :to "mixed"

test("other records beside pairs are ordered by offset", function(t)
  t:send("z", { id = 1, at = T0 - 10 }, { key = "k", time = T0 })
  t:send("z", { id = 2, at = T0 - 10 }, { key = "k", time = T0 - 5 })
  t:advance "1h"
  t:expect("mixed", { { id = 1 }, { id = 2 } })
end)

from("p", late) :join(from("q", late), { as = "b", within = { "0s", "1m" } }) :time "at"
  :merge(from("r", late)) :sort() :select { "b.id" } :to "retimed"

for _, place in ipairs { "first", "last" } do
  test("pairs with a new time keep their order if the left record is " .. place, function(t)
    if place == "first" then t:send("p", { at = T0 }, { key = "k", time = T0 }) end
    t:send("q", { id = 2 }, { key = "k", time = T0 + 2000 })
    t:send("q", { id = 1 }, { key = "k", time = T0 + 1000 })
    if place == "last" then t:send("p", { at = T0 }, { key = "k", time = T0 }) end
    t:advance "1h"
    t:expect("retimed", { { id = 1 }, { id = 2 } })
  end)
end
