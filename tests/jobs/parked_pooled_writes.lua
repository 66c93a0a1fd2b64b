-- Tests that _leat_writes stops growing while parked records hold all their rows, and that no retry
-- overwrites newer data because of that.
job "parked-pooled-writes" { version = 1, edition = 4 }

local carts = table "carts" [[ id integer primary key, n integer ]]
from "carts" :into(carts)
from "fill" :map(function(v, ctx)
  for id = v.first, v.first + 999 do ctx.db.carts:put { id = id, n = 0 } end
end)

local function fill(t)
  for first = 1, 5000, 1000 do t:send("fill", { first = first }) end
end

test("a retry of the held row is applied, and so are the records behind it", function(t)
  t:send("carts", { id = 0, n = "many" })
  fill(t)
  t:restart()
  t:send("carts", { id = 0, n = 2 })
  t:send("fill", { first = 6000 })
  t:rows("select count(*) n from _leat_writes", { { n = 4097 } })
  t:retry { value = { id = 0, n = 1 } }
  t:parked {}
  t:rows("select n from carts where id = 0", { { n = 2 } })
end)

test("an edit that leads to another row stays overtaken", function(t)
  t:send("carts", { id = 0, n = "many" })
  fill(t)
  t:retry { value = { id = 5000, n = 1 } }
  t:parked { { state = "overtaken" } }
  t:restart()
  t:retry()
  t:parked { { state = "overtaken" } }
  t:retry { overwrite = true }
  t:rows("select n from carts where id = 5000", { { n = 1 } })
end)

test("nothing is pooled while a record's row is unknown", function(t)
  t:send("carts", { id = "zero", n = 1 })
  fill(t)
  t:retry { value = { id = 0, n = 1 } }
  t:parked {}
end)
