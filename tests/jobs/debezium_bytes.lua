-- Debezium's bytes are ordered as bytes, and a blob column gets them from an aggregate.
job "debezium-bytes" { edition = 4 }

from "seals" { format = "debezium", types = { seal = "bytes" } } :by "g"
  :aggregate { lo = min "seal", hi = max "seal" }
  :into(table "extremes" "g integer primary key, lo blob, hi blob")

from "marks" { format = "debezium", types = { seal = "bytes" } }
  :process { on = function(v) return v end } :by "g"
  :window { last = "1m", grace = "1ms" } :aggregate { hi = max "seal" } :select { "id", "hi" }
  :into(table "sliding" "id integer primary key, hi blob")

test("min and max", function(t)
  for id, seal in ipairs { "AAA=", "/w==", "AA==", "0A==" } do
    t:send("seals", { op = "c", after = { id = id, g = 1, seal = seal } }, { key = { id = id } })
  end
  t:rows("select hex(lo) as lo, hex(hi) as hi from extremes", { { lo = "00", hi = "FF" } })
end)

test("a sliding window", function(t)
  for id, seal in ipairs { "AAA=", "/w==", "0A==" } do
    t:send("marks", { op = "c", after = { id = id, g = 1, seal = seal } }, { key = { id = id } })
    t:advance "1s"
  end
  t:advance "2m"
  t:rows("select hex(hi) as hi from sliding order by id",
         { { hi = "0000" }, { hi = "FF" }, { hi = "FF" } })
end)
