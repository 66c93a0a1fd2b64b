-- Tests that _leat_writes does not grow with the sets of columns that are written to a row, and
-- that it still has the last write of each column.
job "parked-merged-writes" { version = 1 }

table "r" [[ id integer primary key, c0 integer, c1 integer, c2 integer, c3 integer, c4 integer,
             c5 integer, c6 integer, c7 integer, c8 integer ]]
from "in" :map(function(v, ctx)
  local row = { id = 1 }
  for i = 0, 8 do row["c" .. i] = v.set >> i & 1 == 1 and v.set or nil end
  ctx.db.r:put(row)
end)

-- Each case has a column that is written once, and the one that the retry writes.
for _, case in ipairs { { 6, 6 }, { 7, 7 }, { 7, 6 }, { 7, 8 } } do
  local written, retried = case[1], case[2]

  test(("a retry of c%d after a write of c%d"):format(retried, written), function(t)
    t:send("in", { set = 511 })
    t:send("in", {})
    t:send("in", { set = 1 << written })
    for set = 1, 63 do t:send("in", { set = set }) end
    t:rows("select count(*) n from (select 1 from _leat_writes group by slot having count(*) > 8)",
      { { n = 0 } })
    t:retry { value = { set = 1 << retried } }
    t:parked(written == retried and { { state = "overtaken" } } or {})
  end)
end
