-- Tests that words in a string or a check are not taken for clauses of a new column.
job "orders" { version = 1, edition = 4 }

from "orders" :into(table "orders" [[ id text primary key ]])

test("the columns are added in place", function(t)
  t:send("orders", { id = "a" })
  t:upgrade "upgrade/column_words.lua"
  t:rows("select plan, note, n from orders", { { plan = "current_plan", note = "a,\nb", n = -1 } })
end)
