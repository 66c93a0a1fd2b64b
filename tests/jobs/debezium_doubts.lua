-- Tests what format = "debezium" counts where the events do not tell the right result: rows that a
-- new snapshot lacks, and nulls that may be unchanged values.
job "debezium-doubts" { version = 1 }

from "rows" { format = "debezium", types = { m = "Decimal(0)" } }
  :into(table "rows" [[ id integer primary key, m text ]])

local complete = from "complete" { format = "debezium", complete_snapshots = true }
complete:into(table "complete" [[ id integer primary key ]])
complete:to "copies"

local sent = 0

-- Sends a change to the partition of its key. `mark` is the `snapshot` of a row that is read.
local function send(t, lsn, id, mark, row, ms)
  sent, row = sent + 1, row or {}
  row.id = id
  t:send("rows", { op = mark and "r" or "u", after = row, ts_ms = ms or sent,
                   source = { table = "rows", lsn = lsn, snapshot = mark or "false" } },
         { key = id, partition = id % 2 })
end

local function counted(t, what, n)
  t:rows("select coalesce(sum(value), 0) as n from _leat_numbers " ..
         "where name like '" .. what .. ":%'", { { n = n } })
end

local function has(t, ids, stale)
  t:rows("select group_concat(id) as ids from (select id from rows order by id)", { { ids = ids } })
  counted(t, "stale-rows", stale)
  t:parked {}
end

-- The rows 2 and 3 are deleted between two snapshots.
local function two_snapshots(t)
  for id, mark in ipairs { "first", "true", "true", "last" } do send(t, 10, id, mark) end
  send(t, 11, 3)
  has(t, "1,2,3,4", 0)
  send(t, 20, 1, "first_in_data_collection")
  send(t, 20, 4, "last_in_data_collection")
  has(t, "1,2,3,4", 2)
end

test("the rows that a snapshot lacks are counted, and deleted on request", function(t)
  two_snapshots(t)
  send(t, 19, 5) -- its transaction was open during the snapshot
  t:restart()
  t:send("rows", { op = "delete stale rows" })
  has(t, "1,4,5", 0)
  t:rebuild()
end)

test("the rows that a filtered snapshot lacks are kept on request", function(t)
  two_snapshots(t)
  t:send("rows", { op = "keep stale rows" })
  t:send("rows", { op = "delete stale rows" })
  has(t, "1,2,3,4", 0)
end)

test("a request does not apply to a later snapshot in another partition", function(t)
  send(t, 10, 2, "first")
  send(t, 20, 1, "last", nil, 4000000000000)
  t:send("rows", { op = "delete stale rows" })
  t:send("rows", { op = "keep stale rows" })
  has(t, "1,2", 1)
end)

test("the count follows a partition that lags", function(t)
  send(t, 10, 1, "first")
  send(t, 20, 2, "last", nil, sent + 10)
  has(t, "1,2", 1)
  send(t, 11, 3)
  has(t, "1,2,3", 2)
  send(t, 20, 1, "first")
  has(t, "1,2,3", 1)
  t:send("rows", { op = "t" })
  counted(t, "stale-rows", 0)
end)

test("a complete snapshot deletes the rows that it lacks, whichever partition lags", function(t)
  local function read(lsn, id, mark, partition)
    t:send("complete", { op = "r", after = { id = id }, ts_ms = lsn,
                         source = { table = "complete", lsn = lsn, snapshot = mark } },
           { key = id, partition = partition })
  end
  for id = 1, 3 do read(10, id, "true") end
  t:expect("copies", { {}, {}, {} })
  read(20, 1, "first")
  read(20, 3, "last")
  t:expect("copies", { { id = 1 }, { ["$key"] = "2" }, { id = 3 } })
  read(10, 4, "true", 1)
  read(10, 5, "last", 1)
  read(20, 5, "true", 1)
  t:rows("select group_concat(id) as ids from complete", { { ids = "1,3,5" } })
  counted(t, "stale-rows", 0)
  t:rebuild()
end)

test("a snapshot counts even if its last row has no mark", function(t)
  for id, mark in ipairs { "first", "true", "true", "last" } do send(t, 10, id, mark) end
  send(t, 20, 2, "true") -- compaction has removed the rows 1 and 4 of this snapshot
  send(t, 21, 1)
  send(t, 22, 4)
  has(t, "1,2,3,4", 1)
  send(t, 30, 1, "first") -- the only row of the first table
  has(t, "1,2,3,4", 3)
  t:restart()
  t:send("rows", { op = "delete stale rows" })
  has(t, "1", 0)
end)

test("the end of a complete snapshot deletes no rows of an unfinished one", function(t)
  local function read(name, lsn, id, mark)
    t:send("complete", { op = "r", after = { id = id },
                         source = { table = name, lsn = lsn, snapshot = mark } }, { key = id })
  end
  read("a", 10, 1, "first")
  read("a", 10, 2, "last_in_data_collection")
  read("a", 20, 1, "first")
  read("b", 30, 3, "last")
  t:rows("select group_concat(id) as ids from complete", { { ids = "1,2,3" } })
  counted(t, "stale-rows", 1)
end)

test("an incremental snapshot makes no row stale", function(t)
  send(t, 10, 1, "last")
  send(t, 20, 2, "incremental")
  has(t, "1,2", 0)
end)

test("a null is counted if PostgreSQL could have stored the value out of line", function(t)
  local long = ("f///"):rep(6)
  for i, case in ipairs { { "m", "B8Y=", 0 }, { "m", long, 1 }, { "text", long .. long, 1 },
                          { "untyped", { 1.5 }, 2 } } do
    send(t, 2 * i, 1, nil, { [case[1]] = case[2] })
    send(t, 2 * i + 1, 1, nil, { [case[1]] = null })
    counted(t, "doubtful-nulls", case[3])
  end
  has(t, "1", 0)
end)

test("an array of several nulls may have been multidimensional", function(t)
  for i, case in ipairs { { { null, null }, 1 }, { { null }, 1 }, { { null, 1 }, 1 } } do
    send(t, i, i, nil, { grid = case[1] })
    counted(t, "doubtful-nulls", case[2])
  end
end)
