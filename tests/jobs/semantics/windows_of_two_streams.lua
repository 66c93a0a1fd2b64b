-- SPDX-License-Identifier: Apache-2.0
-- The results and changes of windows meet another stream in the same way, whichever comes first.
job "windows-of-two-streams" { version = 1, edition = 4 }

local T0 = 1767225600000
local function counts(topic)
  return from(topic, { idle = false }) :window { size = "10s" } :aggregate { [topic] = count() }
end
local a, b = counts "a", counts "b"

a:final() :merge(b:final()) :sort() :to "sorted"
a:changes() :join(from("c", { idle = false }), { as = "c", within = { "-5s", "5s" } }) :to "pairs"

for _, order in ipairs { { "a", "b" }, { "b", "a" } } do
  test("a tie in a sort, if " .. order[1] .. " closes first", function(t)
    for _, topic in ipairs(order) do
      t:send(topic, {}, { key = "k", time = T0 - 25000 })
      t:send(topic, {}, { key = "k", time = T0 - 1000 })
    end
    t:expect("sorted", { { a = 1 }, { b = 1 } })
  end)
end

for _, order in ipairs { { "a", "c" }, { "c", "a" } } do
  test("the key of a pair, if " .. order[1] .. " arrives first", function(t)
    for _, topic in ipairs(order) do t:send(topic, { n = 1 }, { key = "k", time = T0 - 1000 }) end
    t:expect("pairs", { { ["$key"] = "k", a = 1 } })
  end)
end
