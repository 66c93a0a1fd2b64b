-- Tests that a buffered write which creates an awaited row does not overtake the waiting record.
job "buffered-creation" { version = 1, edition = 4, errors = { park = "record", retry = { "1h" } } }

local carts = table "carts" [[ id integer primary key, n integer ]]
from "opened" :into(carts)
from "changed" :match "'any'" { any = carts:patch("id", { n = "n" }) }

test("the patch is applied", function(t)
  t:send("changed", { id = 1, n = 2 })
  t:restart()
  t:send("opened", { id = 1, n = 1 })
  t:retry()
  t:parked {}
  t:rows("select n from carts", { { n = 2 } })
end)
