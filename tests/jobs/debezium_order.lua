-- Tests how format = "debezium" orders a truncate and the changes in other partitions.
job "debezium-order" { version = 1 }

from "notes" { format = "debezium" }
  :into(table "notes" [[ id integer primary key, body text, n integer ]])

local SAME = "__debezium_unavailable_value"
local OLD, NEW = { ["__debezium.newkey"] = "{}" }, { ["__debezium.oldkey"] = "{}" }

local function send(t, op, lsn, id, row, options)
  options = options or {}
  options.key = id
  if row then row.id = id end
  t:send("notes", { op = op, after = row, source = { table = "notes", lsn = lsn } }, options)
end

test("a truncate takes its place in the log, whichever partition is ahead", function(t)
  send(t, "c", 1, 1, { n = 1 }, { partition = 1 })
  send(t, "c", 6, 2, { n = 1 }, { partition = 1 })
  send(t, "t", 5)
  t:restart()
  send(t, "c", 2, 3, { n = 1 }, { partition = 2 })
  send(t, "c", 7, 4, { n = 1 }, { partition = 2 })
  t:rows("select id from notes order by id", { { id = 2 }, { id = 4 } })
end)

test("a new key takes nothing from a row that a truncate has yet to delete", function(t)
  send(t, "c", 1, 2, { body = "truncated", n = 0 }, { partition = 1 })
  send(t, "c", 3, 1, { body = "moved", n = 0 }, { partition = 1 })
  send(t, "d", 4, 1, nil, { headers = OLD, partition = 1 })
  send(t, "c", 4, 2, { body = SAME, n = 0 }, { headers = NEW, partition = 1 })
  send(t, "t", 2)
  t:rows("select id, body from notes", { { id = 2, body = "moved" } })
end)

test("a truncate that cannot be ordered is parked", function(t)
  t:send("notes", { op = "c", after = { id = 1, n = 1 }, ts_ms = 5 }, { key = 1, partition = 1 })
  t:send("notes", { op = "t", ts_ms = 5 })
  t:parked { { class = "schema", partition = 0 } }
  t:rows("select id from notes", { { id = 1 } })
  t:retry { value = { op = "t", ts_ms = 6 } }
  t:rows("select id from notes", {})
end)
