-- SPDX-License-Identifier: Apache-2.0
--
-- A lookup in a key column of type any matches a number with its string, as a join of streams does.
job "lookups" { edition = 4 }

local names = table "names" [[ id any primary key, name text ]] { history = "1d" }
local pairs2 = table "pairs2" [[ a any, b text, name text, primary key (a, b) ]]
from "names" :into(names)
from "pairs2" :into(pairs2)

local function named(stream, t, options, topic)
  options.as, options.kind = "r", "left"
  stream:join(t, options) :select { name = "r.name or '-'" } :to(topic) -- leat: allow law 2
end
local asks = from "asks"
named(asks, names, { on = "id" }, "by.on")
named(asks:by "id", names, {}, "by.key")
named(asks, names, { on = "id", at = "$time" }, "as.of")
named(from "asks2", pairs2, { on = { a = "a", b = "b" } }, "by.both")

test("either type finds the other, and its own row first", function(t)
  t:send("names", { id = 7, name = "seven" })
  t:send("names", { id = "8", name = "eight" })
  t:send("names", { id = 9, name = "number" })
  t:send("names", { id = "9", name = "string" })
  t:advance "1s"
  for _, id in ipairs { "7", 8, 9, "9", "07" } do t:send("asks", { id = id }) end
  for _, topic in ipairs { "by.on", "by.key", "as.of" } do
    t:expect(topic, { { name = "seven" }, { name = "eight" }, { name = "number" },
      { name = "string" }, { name = "-" } })
  end
end)

test("a typed column beside it keeps its value", function(t)
  t:send("pairs2", { a = 1, b = "2", name = "found" })
  t:advance "1s"
  t:send("asks2", { a = "1", b = "2" })
  t:send("asks2", { a = "3", b = "2" })
  t:expect("by.both", { { name = "found" }, { name = "-" } })
end)
