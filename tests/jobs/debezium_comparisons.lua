-- Tests that Debezium's decimals and zoned timestamps are compared by value or refused, and never
-- compared as strings.
job "debezium-comparisons" { version = 1 }

local types = { m = "Decimal(2)", limit = "Decimal(2)", at = "ZonedTimestamp" }
local function source(topic, rows)
  return from(topic) { format = "debezium", types = types, schema = rows }
end

source "max" :by "g" :aggregate { hi = max "m" } :into "max"
source "sum" :by "g" :aggregate { total = sum "m" } :into "sum"
source "latest" :by "g" :aggregate { id = max_by("id", "at") } :into "latest"
source "greater" :where "m > limit" :to "out"
source "equal" :where "coalesce(m, limit) ~= 100" :to "out"
source "renamed" :select { "g", price = "m" } :set { one = "1" } :by "g"
  :aggregate { lo = min "price" } :into "renamed"
source "variable" :where "v > v" :to "out"

source "converted" :set { m = "dec(m)" } :where "at > '2026' and id > 0" :by "g"
  :aggregate { hi = max "m", id = max_by("id", "time(at)") } :into "converted"
source("declared", schema "row" { id = "integer", g = "integer", m = "decimal(10,2)" }) :by "g"
  :aggregate { hi = max "m" } :into "declared"

-- Sends 9.00 and 100.00, with a limit of 20.00. As strings, both the amounts and the times descend.
local function send(t, topic)
  for id, row in ipairs { { m = "A4Q=", at = "2026-01-01T08:00:00Z" },
                          { m = "JxA=", at = "2026-01-01T08:00:00.5Z" } } do
    row.id, row.g, row.limit, row.v = id, 1, "B9A=", { scale = 2, value = row.m }
    t:send(topic, { op = "c", after = row }, { key = id })
  end
end

for _, topic in ipairs { "max", "sum", "latest", "greater", "equal", "renamed", "variable" } do
  test("a comparison of strings is refused: " .. topic, function(t)
    send(t, topic)
    t:parked { { class = "schema" }, { class = "schema" } }
    t:expect("out", {})
  end)
end

test("dec, time and a schema compare by value", function(t)
  send(t, "converted")
  send(t, "declared")
  t:parked {}
  t:rows("select hi, id from converted", { { hi = "100.00", id = 2 } })
  t:rows("select hi from declared", { { hi = "100.00" } })
end)

-- With decimal.handling.mode=string, nothing marks a decimal.
source "plain-equal" :where "price == 100" :select { "id" }
  :into(table "equal" "id integer primary key")
source "plain-converted" :where "dec(price) == 100 and code ~= '100'" :select { "id" }
  :into(table "kept" "id integer primary key")

test("a decimal in a string is not silently unequal to a number", function(t)
  for _, topic in ipairs { "plain-equal", "plain-converted" } do
    t:send(topic, { op = "c", after = { id = 1, price = "100.00", code = "7" } }, { key = 1 })
  end
  t:send("plain-equal", { op = "c", after = { id = 2, price = 100 } }, { key = 2 })
  t:parked { { class = "schema" } }
  t:rows("select id from equal", { { id = 2 } })
  t:rows("select id from kept", { { id = 1 } })
end)

source "plain-either" :where "code == 7 or code == '7'" :select { "id" }
  :into(table "either" "id integer primary key")

test("a column that is compared with both a number and its digits may have either", function(t)
  t:send("plain-either", { op = "c", after = { id = 1, code = "7" } }, { key = 1 })
  t:send("plain-either", { op = "c", after = { id = 2, code = 7 } }, { key = 2 })
  t:rows("select id from either order by id", { { id = 1 }, { id = 2 } })
end)
