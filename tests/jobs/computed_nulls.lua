-- Tests that a result which is nil because its field is null clears the column, as a copy does.
job "computed_nulls" { edition = 4 }

local input = from "in"
local function tidy(s) return s and s:gsub(" ", ""):upper() end
local CLEARED = {
  lowered = function(v) return { id = v.id, x = lower(v.x) } end,
  chained = function(v) return { id = v.id, x = substr(upper(v.x), 1, 2) } end,
  parsed = function(v) return { id = v.id, x = text(tonumber(v.x)) } end,
  decoded = function(v) return { id = v.id, x = text(json(v.x)) } end,
  greatest = function(v) return { id = v.id, x = greatest(v.x) } end,
  method = function(v) return { id = v.id, x = v.x and v.x:lower() } end,
  library = function(v) return { id = v.id, x = v.x and string.upper(v.x) } end,
  helper = function(v) return { id = v.id, x = tidy(v.x) } end,
  guarded = function(v) local x = v.x return { id = v.id, x = x and lower(x) } end,
  nested = function(v) return { id = v.id, x = v.a and lower(v.a.x) } end,
}
local KEPT = {
  kept = function(v) return { id = v.id, x = lower(v.x) or nil } end,
  tested = function(v)
    local row = { id = v.id }
    if v.x then row.x = lower(v.x) end
    return row
  end,
}
local function declare(name) return table(name) [[ id integer primary key, x text ]] end

for _, functions in ipairs { CLEARED, KEPT } do
  for name, f in pairs(functions) do input:map(f):into(declare(name)) end
end
input:map(CLEARED.lowered):to "out"
declare "put"
input:map(function(v, ctx) ctx.db.put:put { id = 1, x = lower(v.x) } end)

local function expect(t, tables, x)
  for name in pairs(tables) do
    t:rows("select '" .. name .. "' as t, coalesce(x, 'none') as x from " .. name,
           { { t = name, x = x } })
  end
end

local FIRST = { id = 1, x = "55", a = { x = "55" } }

test("a null clears the column, and is not published", function(t)
  t:send("in", FIRST)
  t:send("in", { id = 1, x = null, a = { x = null } })
  expect(t, CLEARED, "none")
  expect(t, { put = true }, "none")
  expect(t, KEPT, "55")
  t:expect("out", { { id = 1, x = "55" }, { id = 1 } })
end)

test("an absent field keeps the column", function(t)
  t:send("in", FIRST)
  t:send("in", { id = 1 })
  expect(t, CLEARED, "55")
  expect(t, { put = true }, "55")
end)
