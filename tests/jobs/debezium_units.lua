-- A number without a schema is parked wherever it would become a time.
job "units" { edition = 4 }
local function source(topic) return from(topic) { format = "debezium" } end
local function times(name) return table(name) "id integer primary key, birthday time" end

source "appended" :postgres("pg", { table = "log", columns = "id integer, born time" })
source "sealed" :postgres("pg", { table = "seals", columns = "id integer, seal blob" })
source "renamed" :map(function(v) return v and { id = v.id, birthday = v.born } end)
  :into(times "a")
times "b"
source "stored" :map(function(v, ctx) ctx.db.b:put { id = v.id, birthday = v.born } end)
  :to "none"
source "keyed" :select { id = "id", birthday = "born" } :by "birthday"
  :aggregate { id = max "id" }
  :into(table "c" "birthday time primary key, id integer")

local raw = table "raw" "id integer primary key, day integer"
source "joined" :into(raw, { id = "id", day = "born" })
from "visits" :join(raw, { on = "id", as = "person" })
  :select { id = "id", birthday = "person.day" } :into(times "d")

source "scaled" :map(function(v) return v and { id = v.id, birthday = v.days * 86400000 } end)
  :into(times "e")
source "kept" :into(table "f" "id integer primary key, days integer")
source "wrapped" :map(function(v) return { row = v } end)
  :map(function(v) return v.row end) :into(times "g")

test("the letters of base64 are not appended as bytes", function(t)
  t:send("sealed", { op = "c", after = { id = 1, seal = "AP8Q" } }, { key = { id = 1 } })
  t:parked { { topic = "sealed" } }
end)

for _, topic in ipairs { "appended", "renamed", "stored", "keyed", "joined" } do
  test("no unit is guessed: " .. topic, function(t)
    t:send(topic, { op = "c", after = { id = 1, born = 7305 } }, { key = { id = 1 } })
    t:parked { { topic = topic } }
  end)
end

test("a number that the job converts or keeps needs no unit", function(t)
  for _, topic in ipairs { "scaled", "kept" } do
    t:send(topic, { op = "c", after = { id = 1, days = 2 } }, { key = { id = 1 } })
  end
  t:rows("select birthday from e", { { birthday = 2 * 86400000 } })
  t:rows("select days from f", { { days = 2 } })
end)

test("a column with the name of a time is guarded where lineage ends", function(t)
  t:send("wrapped", { op = "c", after = { id = 1, birthday = 7305 } }, { key = { id = 1 } })
  t:parked { { topic = "wrapped" } }
end)
