-- Tests that comparisons in Lua do not depend on how a column's type is spelled, and that they give
-- the same results before and after the first exact number or binary value of a Lua state.
job "exact_numbers_in_lua" {}

local stock = table "stock" [[ id TEXT PRIMARY KEY, weight DECIMAL(6,1), tag Blob ]]
local NAMES = { ok = "found" }

from "arrivals" :select { "id", "weight", tag = "unhex(tag)" } :into(stock)
from "questions"
  :map(function(v, ctx)
    local row = ctx.db.stock:get(v.id) or v
    local other = 0
    if row.weight ~= 2 then other = other + 1 end
    if row.tag ~= "ok" then other = other + 1 end
    return { two = row.weight == 2, ok = row.tag == "ok", other = other, name = NAMES[row.tag],
             tag = row.tag }
  end)
  :to "answers"

test("a stored weight equals a number, and a stored tag a string", function(t)
  t:send("questions", { id = "none", weight = 2, tag = "ok" })
  t:send("questions", { id = "none", weight = 3, tag = "no" })
  t:send("arrivals", { id = "a", weight = 2, tag = "6f6b" })
  t:send("arrivals", { id = "b", weight = 2.5, tag = "6f6b6f6bc3" })
  t:send("questions", { id = "a" })
  t:send("questions", { id = "b" })
  t:expect("answers", {
    { two = true, ok = true, other = 0, name = "found", tag = "ok" },
    { two = false, ok = false, other = 2, tag = "no" },
    { two = true, ok = true, other = 0, name = "found", tag = "b2s=" },
    { two = false, ok = false, other = 2, tag = "b2tva8M=" },
  })
end)
