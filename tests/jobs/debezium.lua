-- Tests how format = "debezium" applies change events: unchanged values, changes of keys,
-- truncates, redelivery, failures, and records that are no change events.
job "debezium" { version = 1 }

local notes = table "notes" [[ id integer primary key, body text, n integer check (n >= 0) ]]
local rows = from "notes" { format = "debezium" }
rows:into(notes)
rows:to "copies"
rows:by "'all'" :aggregate { notes = count(), n = sum "n" } :into "totals"
rows:where "$old.body ~= nil and $old.body ~= body" :select { "id", was = "$old.body" } :to "edits"

from "lines" { format = "debezium", placeholder = "hex:3F3F" }
  :into(table "lines" [[ invoice text, line integer, tags json, primary key (invoice, line) ]])

from "envelopes" { changelog = true } :map(function(change) return change.after end)
  :into(table "unwrapped" [[ id integer primary key ]])

local SAME = "__debezium_unavailable_value"

-- Sends a change at a position in the log. The database's clock follows the log unless `ms` is set.
local function send(t, op, lsn, id, row, options)
  options = options or {}
  local source = { name = "pg", db = "shop", schema = "public", table = options.table or "notes",
                   lsn = lsn, ts_ms = options.ms or lsn }
  if row then row.id = id end
  t:send("notes", { op = op, after = row or null, source = source, ts_ms = options.sent },
         { key = id and { id = id }, partition = options.partition, headers = options.headers })
  if op == "d" then
    t:send("notes", nil, { key = { id = id }, partition = options.partition })
  end
end

-- Compares the columns that the first expected row has, and checks that the aggregate agrees.
local function has(t, expected)
  local columns = ""
  for name in pairs(expected[1] or { id = 0 }) do columns = columns .. ", " .. name end
  t:rows("select" .. columns:sub(2) .. " from notes order by id", expected)
  t:rows("select (select count(*) from notes) - coalesce(sum(notes), 0) as off from totals",
         { { off = 0 } })
end

test("rows are keyed like those of from.table, and a deletion is published once", function(t)
  send(t, "r", 1, 7, { body = "a", n = 1 })
  send(t, "u", 2, 7, { body = "b", n = 2 })
  has(t, { { id = 7, body = "b", n = 2 } })
  send(t, "d", 3, 7)
  has(t, {})
  t:expect("copies", { { ["$key"] = "7", body = "a" }, { body = "b" }, { ["$key"] = "7" } })
end)

test("a tombstone alone deletes, as after compaction", function(t)
  send(t, "c", 1, 7, { n = 1 })
  t:send("notes", nil, { key = { id = 7 } })
  has(t, {})
end)

test("an unchanged value survives updates, a restart and a rebuild", function(t)
  send(t, "c", 1, 1, { body = "long", n = 0 })
  send(t, "u", 2, 1, { body = SAME, n = 1 })
  t:restart()
  send(t, "u", 3, 1, { body = SAME, n = 2 })
  has(t, { { body = "long", n = 2 } })
  t:expect("copies", { { body = "long" }, { body = "long" }, { body = "long" } })
  t:expect("edits", {})
  t:rebuild()
end)

test("a snapshot has no placeholders, so the same string is data there", function(t)
  send(t, "r", 1, 1, { body = SAME, n = 0 })
  has(t, { { body = SAME } })
end)

test("an unchanged value that was never read is parked until a whole row comes", function(t)
  send(t, "u", 2, 1, { body = SAME, n = 1 })
  send(t, "u", 3, 1, { body = SAME, n = 2 })
  has(t, {})
  t:parked { { key = "1", offset = 1, class = "schema" } }
  send(t, "r", 4, 1, { body = "long", n = 2 })
  t:parked {}
  has(t, { { body = "long", n = 2 } })
end)

test("an edited record supplies the value", function(t)
  send(t, "u", 2, 1, { body = SAME, n = 1 })
  t:retry { value = { op = "u", after = { id = 1, body = "typed", n = 1 } } }
  send(t, "u", 3, 1, { body = SAME, n = 2 })
  has(t, { { body = "typed", n = 2 } })
end)

test("the value comes from a version that was parked", function(t)
  send(t, "c", 1, 1, { body = "old", n = 0 })
  send(t, "u", 2, 1, { body = "new", n = -1 })
  t:parked { { class = "constraint" } }
  send(t, "u", 3, 1, { body = SAME, n = 1 })
  t:parked {}
  has(t, { { body = "new", n = 1 } })
end)

test("versions that wait for another row keep the values of their time", function(t)
  send(t, "c", 1, 1, { body = "first", n = 0 })
  send(t, "c", 2, 2, { body = "x", n = -1 })
  send(t, "u", 3, 1, { body = SAME, n = 1 })
  send(t, "u", 4, 1, { body = "second", n = 2 })
  t:skip()
  t:parked {}
  t:expect("copies", { { body = "first" }, { body = "first", n = 1 }, { body = "second" } })
end)

test("no value is taken from before a record that cannot be read", function(t)
  send(t, "c", 1, 1, { body = "old", n = 0 })
  t:send("notes", '{"op":"u","after":{"id":1,"body":"ne', { key = { id = 1 }, raw = true })
  send(t, "u", 3, 1, { body = SAME, n = 1 })
  has(t, { { body = "old", n = 0 } })
  t:parked { { offset = 2 } }
end)

test("a custom placeholder, in arrays and maps", function(t)
  local key = { invoice = "i1", line = 2 }
  local function line(op, tags)
    t:send("lines", { op = op, after = { invoice = "i1", line = 2, tags = tags } }, { key = key })
  end
  line("c", { "a" })
  local forms = { "??", { "??" }, { "Pz8=" }, { 63, 63 }, { ["??"] = "??" }, '{"??":"??"}' }
  for _, same in ipairs(forms) do
    line("u", same)
    t:rows("select tags ->> 0 as tag from lines", { { tag = "a" } })
  end
  line("u", { SAME })
  t:rows("select tags ->> 0 as tag from lines", { { tag = SAME } })
  t:send("lines", { op = "t" })
  t:rows("select * from lines", {})
end)

local OLD, NEW = { ["__debezium.newkey"] = "{}" }, { ["__debezium.oldkey"] = "{}" }

test("a row keeps its unchanged values when its key changes", function(t)
  send(t, "c", 1, 1, { body = "long", n = 0 })
  send(t, "d", 2, 1, nil, { headers = OLD })
  send(t, "c", 2, 2, { body = SAME, n = 0 }, { headers = NEW })
  has(t, { { id = 2, body = "long" } })
end)

test("the new key waits for the old one in another partition", function(t)
  send(t, "c", 1, 1, { body = "old", n = 0 })
  send(t, "c", 3, 2, { body = SAME, n = 0 }, { headers = NEW, partition = 1 })
  send(t, "u", 4, 2, { body = SAME, n = 5 }, { partition = 1 })
  t:parked { { class = "missing" } }
  send(t, "u", 2, 1, { body = "new", n = 0 })
  send(t, "d", 3, 1, nil, { headers = OLD })
  t:advance "1m"
  t:parked {}
  has(t, { { id = 2, body = "new", n = 5 } })
end)

test("a truncate deletes each row", function(t)
  for id = 1, 2 do send(t, "c", id, id, { n = 1 }) end
  send(t, "t", 3)
  has(t, {})
  send(t, "c", 4, 1, { n = 2 })
  has(t, { { id = 1, n = 2 } })
  t:expect("copies", { {}, {}, { ["$key"] = "1" }, { ["$key"] = "2" }, { n = 2 } })
  t:rebuild()
end)

test("a truncate leaves the other tables of its topic alone", function(t)
  send(t, "c", 1, 1, { n = 1 })
  send(t, "c", 2, 2, { n = 1 }, { table = "notes_2026" })
  send(t, "t", 3)
  has(t, { { id = 2 } })
end)

test("a truncate replaces a parked version", function(t)
  send(t, "c", 1, 1, { n = -1 })
  send(t, "t", 2)
  t:parked {}
  has(t, {})
end)

test("redelivered changes take no row back", function(t)
  local function history(from)
    local changes = {
      { "c", 1, { body = "gone", n = 1 } }, { "t" }, { "c", 1, { body = "a", n = 2 } }, { "d", 1 },
      { "c", 1, { body = "b", n = 3 } }, { "u", 1, { body = SAME, n = 4 } } }
    for lsn = from or 1, #changes do
      send(t, changes[lsn][1], lsn, changes[lsn][2], changes[lsn][3])
      if from then has(t, { { body = "b", n = 4 } }) end
    end
  end
  history()
  history(1)
  history(4)
  t:parked {}
end)

test("changes count again when the log of a restored database starts anew", function(t)
  send(t, "t", 900)
  send(t, "c", 1000, 1, { n = 1 })
  send(t, "u", 5, 1, { n = 2 }, { ms = 2000 })
  send(t, "c", 6, 2, { n = 1 }, { ms = 2001 })
  has(t, { { id = 1, n = 2 }, { id = 2, n = 1 } })
end)

test("a transaction that was open during the snapshot is not a redelivery", function(t)
  send(t, "r", 10, 1, { n = 1 })
  send(t, "u", 9, 1, { n = 2 })
  has(t, { { n = 2 } })
end)

test("MySQL's and SQL Server's positions", function(t)
  for id, log in ipairs {
    { { file = "binlog.000010", pos = 4, server_id = 1 },
      { file = "binlog.000009", pos = 900, server_id = 1 } },
    { { commit_lsn = "00000026:00000001:0001" }, { commit_lsn = "00000025:00000D98:00a2" } },
  } do
    for n, source in ipairs(log) do
      t:send("notes", { op = "u", after = { id = id, n = n }, source = source }, { key = id })
    end
  end
  has(t, { { n = 1 }, { n = 1 } })
end)

test("other records are parked, and leave the rows alone", function(t)
  send(t, "c", 1, 1, { body = "long", n = 0 })
  t:send("notes", { ts_ms = 1 }, { key = { serverName = "pg" } })
  t:send("notes", { op = "m", message = { prefix = "p" } }, { key = { prefix = "p" } })
  t:send("notes", { op = "x" }, { key = 2 })
  t:send("notes", { op = "c", after = { id = 3 } })
  t:send("notes", { id = 1, body = "flattened" }, { key = { id = 1 } })
  t:parked { { offset = 1 }, { offset = 2 }, { offset = 3 }, { offset = 4 }, { offset = 5 } }
  send(t, "u", 2, 1, { body = SAME, n = 1 })
  has(t, { { body = "long", n = 1 } })
end)

test("a changelog that unwraps the envelope itself parks a truncate", function(t)
  t:send("envelopes", { op = "c", after = { id = 1 } }, { key = 1 })
  t:send("envelopes", { op = "t" })
  t:send("envelopes", { schema = {}, payload = { op = "t" } })
  t:parked { { offset = 1 }, { offset = 2 } }
end)
