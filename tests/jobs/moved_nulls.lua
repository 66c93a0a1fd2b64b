-- Tests that a null which a function copies clears its column, and that nothing else does.
job "moved_nulls" { edition = 4 }

local function users(name)
  return table(name) [[ id integer primary key, phone text, name text not null default 'x' ]]
end
local function row(v) return { id = v.id, phone = v.phone } end

local input = from "in"
local mapped = input:map(function(v) return { id = v.id, phone = v.phone, name = v.name } end)
mapped:into(users "mapped")
mapped:to "out"
input:map(function(v) return { id = v.id, a = v.phone } end)
  :select { "id", b = "a" }
  :map(function(v) return { id = v.id, c = v.b } end)
  :into(users "renamed", { id = "id", phone = "c" })
input:map(function(v) return { id = v.id, tel = v.phone } end)
  :map(function(v) return copy(v) end)
  :into(users "copied", { id = "id", phone = "tel" })
input:map(function(v, ctx) ctx:emit(row(v)) end):into(users "emitted")
input:flatmap(function(v) return v.id and { row(v) } or {} end):into(users "listed")
input:map(function(v) return with(v, { tel = v.phone }) end) -- leat: allow law 1
  :into(users "changed", { id = "id", phone = "tel" })
input:map(function(v)
  local out = { id = v.id }
  if v.name then out.name = v.name end
  out.phone = v.mobile or v.phone
  return out
end):into(users "assigned")
input:map(function(v) return { id = v.id, phone = v.home and v.home.phone } end)
  :into(users "nested")
users "put"
users "patched"
input:map(function(v, ctx)
  ctx.db.put:put { id = v.id, phone = v.phone, name = v.name }
  ctx.db.patched:put { id = v.id }
  ctx.db.patched:patch(v.id, { phone = v.phone })
end)

input:map(function(v)
  local out = { id = v.id }
  if v.phone then out.phone = v.phone end
  return out
end):into(users "tested")
input:map(function(v)
  if v.phone == nil then return { id = v.id } end
  return row(v)
end):into(users "branched")
input:map(function(v) return { id = v.id, phone = v.phone or nil } end):into(users "kept")

local CLEARED = { "mapped", "renamed", "copied", "emitted", "listed", "changed", "assigned",
                  "nested", "put", "patched" }
local KEPT = { "tested", "branched", "kept" }

local function expect_phone(t, tables, phone)
  for _, name in ipairs(tables) do
    t:rows("select '" .. name .. "' as t, coalesce(phone, 'none') as phone from " .. name,
           { { t = name, phone = phone } })
  end
end

local FIRST = { id = 1, phone = "555", name = "Ann", home = { phone = "555" } }

test("a null clears the column, unless the function leaves it out", function(t)
  t:send("in", FIRST)
  t:send("in", { id = 1, phone = null, home = { phone = null } })
  expect_phone(t, CLEARED, "none")
  expect_phone(t, KEPT, "555")
  t:expect("out", { { id = 1, phone = "555", name = "Ann" }, { id = 1 } })
end)

test("an absent field keeps the column", function(t)
  t:send("in", FIRST)
  t:send("in", { id = 1, home = {} })
  expect_phone(t, CLEARED, "555")
  expect_phone(t, KEPT, "555")
end)

test("a column that refuses NULL keeps its value", function(t)
  t:send("in", FIRST)
  t:send("in", { id = 1, name = null })
  t:rows("select name from mapped union all select name from put",
         { { name = "Ann" }, { name = "Ann" } })
end)

from "left" :by "id"
  :join(from "right" :map(row) :by "id", { as = "r", within = { "0s", "1m" } })
  :into(users "joined", { id = "id", phone = "r.phone" })

test("a null on the right side of a join clears the column", function(t)
  t:send("left", { id = 1 })
  t:send("right", FIRST)
  expect_phone(t, { "joined" }, "555")
  t:send("right", { id = 1, phone = null })
  expect_phone(t, { "joined" }, "none")
end)
