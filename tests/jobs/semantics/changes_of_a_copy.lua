-- Tests that a function may follow the changes() of a table that other changes() fill.
job "changes-of-a-copy" { version = 1, edition = 4 }

local first = table "first" [[ id integer primary key, n integer ]]
local second = table "second" [[ id integer primary key, n integer ]]

from "in" :into(first)
first:changes() :into(second)
second:changes() :map(function(row) return { twice = 2 * row.n } end) :to "out"

test("a change passes both tables", function(t)
  t:send("in", { id = 1, n = 2 })
  t:send("in", { id = 1, n = 3 })
  t:expect("out", { { twice = 4 }, { twice = 6 } })
end)
