-- Tests that an unused local and an unused function need no rebuild, and keep the state.
job "harmless-edit" { version = 1, edition = 4 }

local money = { double = function(n) return 2 * n end }

from "in" :by "id" :aggregate { total = sum(function(v) return money.double(v.n) end) }
  :into "totals"

test("the total is kept", function(t)
  t:send("in", { id = "a", n = 1 })
  t:upgrade "changed/harmless_edit.lua"
  t:send("in", { id = "a", n = 2 })
  t:rows("select total from totals", { { total = 6 } })
end)
