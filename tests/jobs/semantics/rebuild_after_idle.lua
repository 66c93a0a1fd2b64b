-- Tests that a rebuild without outputs gets as far in event time as the clock has taken the job.
job "rebuild-after-idle" { version = 1, edition = 4 }

from "orders" :join(from "payments", { as = "payment", kind = "left", within = { "0s", "10s" } })
  :into(table "checked" [[ id integer primary key ]])

test("an idle source wakes when another one gets a record", function(t)
  t:send("orders", { id = 1 }, { key = "a" })
  t:advance "90s"
  t:send("payments", { id = 2 }, { key = "b" })
  t:advance "1h"
  t:rows("select id from checked", { { id = 1 } })
  t:rebuild()
end)
