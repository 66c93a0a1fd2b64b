-- The stored form of pooled writes: the last lock of a parked record, and the row of the pool.
job "pooled" { version = 1, edition = 4 }

from "carts" :into(table "carts" [[ id integer primary key, n integer ]])
from "fill" :map(function(v, ctx)
  for id = v.first, v.first + 999 do ctx.db.carts:put { id = id, n = 0 } end
end)

test("the mark and the pool", function(t)
  t:send("carts", { id = 0, n = "many" })
  for first = 1, 5000, 1000 do t:send("fill", { first = first }) end
  t:rows("select hex(substr(holds, -17)) mark from _leat_parked",
    { { mark = "0000000000000001100000000000000000" } })
  t:rows("select * from _leat_writes where slot = 0",
    { { slot = 0, columns = 2, entity = 1, rank = 3 } })

  local format = "select value from _leat_meta where name = 'format'"
  t:restart()
  t:rows(format, { { value = 1007 } }) -- which 0.2.0 refuses
  t:retry { value = { id = 0, n = 1 } }
  t:rows(format, { { value = 7 } })
end)
