-- Tests Debezium's keys that are not unique within a transaction, or are not the table's key.
job "debezium-keys" { version = 1 }

local rows = from "rows" { format = "debezium" }
rows:into(table "rows" [[ id integer primary key, name text ]])
rows:by "'all'" :aggregate { n = count() } :into "totals"

from "routed" { format = "debezium" } :by "id"
  :into(table "routed" [[ id integer primary key, name text ]])

local OLD, NEW = { ["__debezium.newkey"] = "{}" }, { ["__debezium.oldkey"] = "{}" }

-- Sends a change. A transaction has up to ten positions, and commits at its number.
local function send(t, op, lsn, id, name, headers, was)
  local event = { op = op, source = { table = "rows", lsn = lsn, ts_ms = lsn // 10 + 1 } }
  event[op == "d" and "before" or "after"] = { id = id, name = name }
  if was then event.before = { id = id, name = was } end
  t:send("rows", event, { key = { id = id }, headers = headers })
  if op == "d" then t:send("rows", nil, { key = { id = id }, headers = headers }) end
end

local function move(t, lsn, name, old, new)
  send(t, "d", lsn, old, name, OLD)
  send(t, "c", lsn, new, name, NEW)
end

local function has(t, expected)
  t:rows("select group_concat(id || name, ' ') as list from (select * from rows order by id)",
         { { list = expected } })
  t:rows("select n - (select count(*) from rows) as off from totals", { { off = 0 } })
  t:parked {}
end

local function fill(t)
  for id, name in ipairs { "a", "b", "c" } do send(t, "c", id, id, name) end
end

test("set id = id + 1 keeps every row, also when it is redelivered", function(t)
  fill(t)
  for _, first in ipairs { 1, 1, 2, 3 } do
    for id = first, 3 do move(t, 10 + id, ("abc"):sub(id, id), id, id + 1) end
    has(t, "2a 3b 4c")
    t:restart()
  end
  send(t, "d", 20, 3, "b")
  has(t, "2a 4c")
  t:rebuild()
end)

test("a row that only passes through a key leaves its row in place", function(t)
  fill(t)
  move(t, 11, "a", 1, 2)
  for _ = 1, 2 do
    move(t, 12, "a", 2, 9)
    has(t, "2b 3c 9a")
  end
end)

test("equal rows are both kept", function(t)
  for id = 1, 2 do send(t, "c", id, id, "a") end
  for _ = 1, 2 do
    for id = 1, 2 do move(t, 10 + id, "a", id, id + 1) end
    has(t, "2a 3a")
  end
end)

test("a row is inserted before the one with its key moves away", function(t)
  fill(t)
  send(t, "c", 11, 3, "new")
  move(t, 12, "c", 3, 4)
  has(t, "1a 2b 3new 4c")
end)

test("three rows share a key, and any of them stays, also after redelivery", function(t)
  local lsn = 10
  fill(t)
  for _, leaving in ipairs { "ab", "bc", "ca", "ba", "cb", "ac" } do
    local one, other = leaving:sub(1, 1), leaving:sub(2)
    local stays = ("abc"):gsub("[" .. leaving .. "]", "")
    local moves = { { "a", 1, 3 }, { "b", 2, 3 }, { one, 3, 11 }, { other, 3, 12 } }
    for first = 1, #moves do
      for i = first, #moves do move(t, lsn + i, moves[i][1], moves[i][2], moves[i][3]) end
      has(t, ("3%s 11%s 12%s"):format(stays, one, other))
    end
    send(t, "t", lsn + 10)
    for id, name in ipairs { "a", "b", "c" } do send(t, "c", lsn + 20 + id, id, name) end
    lsn = lsn + 30
  end
end)

for _, case in ipairs { { "a", "a2", "2b 3c 9a2" }, { "b", "b2", "2a 3c 9b2" },
                        { "a", "b", "2a2 3c 9b" }, { "b", "a", "2b2 3c 9a" } } do
  test("one of two rows is updated while they share a key: " .. case[3], function(t)
    fill(t)
    for _ = 1, 2 do
      move(t, 11, "a", 1, 2)
      send(t, "u", 12, 2, case[1] .. "2", nil, case[1])
      move(t, 13, case[2], 2, 9)
      has(t, case[3])
    end
  end)
end

test("a row is inserted before the one with its key is deleted", function(t)
  fill(t)
  send(t, "c", 11, 3, "new")
  send(t, "d", 12, 3, "c")
  has(t, "1a 2b 3new")
end)

test("a row that a truncate in another partition has deleted is not restored", function(t)
  fill(t)
  send(t, "c", 11, 7, "new")
  move(t, 12, "new", 7, 2)
  t:send("rows", { op = "t", source = { table = "rows", lsn = 5, ts_ms = 1 } }, { partition = 1 })
  move(t, 13, "new", 2, 9)
  has(t, "9new")
end)

test("a row whose deletion was missed does not come back", function(t)
  fill(t)
  move(t, 11, "a", 1, 2)
  send(t, "d", 21, 2, "a")
  send(t, "c", 31, 3, "new")
  send(t, "d", 32, 3) -- `before` has only the key, so the key is not deferrable
  t:rows("select * from rows", {})
  t:rows("select value from _leat_numbers where name like 'shared-keys:%'", { { value = 1 } })
end)

test("a row stays if another with its key is inserted and deleted", function(t)
  fill(t)
  for _ = 1, 2 do
    send(t, "c", 11, 3, "new")
    send(t, "d", 12, 3, "new")
    has(t, "1a 2b 3c")
    t:restart()
  end
  t:rows("select value from _leat_numbers where name like 'shared-keys:%'", { { value = 1 } })
end)

test("a user's truncate removes the rows that a second snapshot lacks", function(t)
  for id = 1, 2 do
    t:send("rows", { op = "r", after = { id = id, name = "old" }, ts_ms = 1,
                     source = { table = "rows", lsn = 1 } }, { key = id })
  end
  t:send("rows", { op = "t" })
  send(t, "r", 50, 1, "new")
  has(t, "1new")
end)

test("a router's field in the key is removed with :by", function(t)
  local function routed(op, id)
    t:send("routed", { op = op, after = op == "c" and { id = id } or null },
           { key = { id = id, __dbz__physicalTableIdentifier = "shard" .. id } })
  end
  routed("c", 1)
  routed("c", 2)
  routed("d", 1)
  t:rows("select id from routed", { { id = 2 } })
end)
