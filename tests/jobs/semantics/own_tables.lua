-- A view may read leat's own tables, in whichever case it spells their names.
job "own-tables" { version = 1 }

from "in" :to "out"

view "progress" [[ select topic, next from _LEAT_OFFSETS ]]

test("a view reads the offsets", function(t)
  t:send("in", { n = 1 })
  t:rows("select sum(next) as n from progress", { { n = 1 } })
end)
