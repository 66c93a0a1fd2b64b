-- Tests that old and new rows have their declared types and exact values in every layout of a
-- table. The same writes go to each permutation of its columns, and must give the same changes.
job "old-rows" { version = 1 }

local BIG = 9007199254740993 -- 2^53 + 1, which no float holds
local KINDS = {
  { key = "a, b", "a integer", "b integer", "r real", "v real as (r * 2)" },
  { key = "b, a", "a any", "b integer", "r real" },
  { key = "a", "a integer", "b any", "r real", "v real as (r * 2)" },
  { key = "a", "a integer", "b any", "r real", without_rowid = true },
  { key = "a", "a any", "b integer default 5", "r real, s integer as (b - 1) stored" },
  { "a integer primary key desc", "b integer, r real", "v real as (r * 2)" },
}

local function permutations(columns, used, prefix, out)
  local complete = true
  for i, column in ipairs(columns) do
    if not used[i] then
      complete, used[i] = false, true
      permutations(columns, used, prefix and prefix .. ", " .. column or column, out)
      used[i] = false
    end
  end
  if complete then out[#out + 1] = prefix end
  return out
end

from "sql" :map(function(r, ctx) ctx.db:sql(r.sql) end)

local function shown(row)
  return "coalesce(" .. row .. "a .. ' ' .. " .. row .. "b, 'none')"
end

local tables = {}
for _, kind in ipairs(KINDS) do
  for _, columns in ipairs(permutations(kind, {}, nil, {})) do
    local name = "t" .. #tables + 1
    local key = kind.key and ", primary key (" .. kind.key .. ")" or ""
    local rows = table(name, columns .. key) { without_rowid = kind.without_rowid }
    rows:changes():select { was = shown "$old.", is = shown "", r = "$old.r" }:to(name)
    if #tables % 3 == 0 then
      view(name .. "_sums", "select a, sum(b) as b from " .. name .. " group by a")
        { materialized = true, key = "a" }
    end
    tables[#tables + 1] = name
  end
end

test("changes are the same in every layout", function(t)
  local small, even, odd = "2 3", (BIG - 1) .. " " .. BIG, BIG .. " " .. BIG
  for _, sql in ipairs {
    "insert into @ (a, b, r) values (2, 3, 1), (# - 1, #, 1), (#, #, 1)",
    "update @ set r = 1, b = b",
    "update @ set r = 2 where a = #",
    "update @ set r = 2 where a = 2",
    "delete from @ where a = # - 1",
    "update @ set a = 7, b = 8 where a = #",
  } do
    t:batch(function()
      for _, name in ipairs(tables) do
        t:send("sql", { sql = (sql:gsub("@", name):gsub("#", tostring(BIG))) })
      end
    end)
  end
  for _, name in ipairs(tables) do
    t:expect(name, {
      { was = "none", is = small }, { was = "none", is = even }, { was = "none", is = odd },
      { was = odd, is = odd, r = 1 }, { was = small, is = small, r = 1 },
      { was = even, is = "none" }, { was = odd, is = "none", r = 2 },
      { was = "none", is = "7 8" },
    })
  end
end)
