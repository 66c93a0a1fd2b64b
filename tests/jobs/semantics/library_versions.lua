-- Results are the same with every supported version of Lua and SQLite.
job "library_versions" { version = 1 }

local discount = 2
from "parts"
  :map(function(r)
    local function free() return dec(r.cost) - discount == 0 end
    return { id = r.id, bin = r.bin, weight = r.weight, free = free() }
  end)
  :into(table "parts" [[
    id integer primary key, bin integer, weight real, free bool, next_bin integer as (bin + 1)
  ]] { index = { "next_bin" } })

local weights = "select bin, json_group_array(weight * 1e308) as weights from parts group by bin"
view "stored" (weights) { materialized = true, key = "bin" }

local function send(t)
  t:send("parts", { id = 1, bin = 10, weight = 50, cost = "2.00" })
  t:send("parts", { id = 2, bin = 20, weight = -50, cost = "2.50" })
end

test("rewritten closures keep their upvalues", function(t)
  send(t)
  t:rows("select id from parts where free", { { id = 1 } })
end)

test("a full join reads the generated column of an unmatched row", function(t)
  send(t)
  t:rows([[select b.next_bin from parts a full join parts b on b.next_bin = a.bin
           where a.id is null order by b.id]], { { next_bin = 11 }, { next_bin = 21 } })
end)

test("a materialized list spells infinity as the library does", function(t)
  send(t)
  t:rows("select count(*) as n from stored natural join (" .. weights .. ")", { { n = 2 } })
end)

test("the result of json_patch is JSON", function(t)
  t:rows([[select json_type(json_array(json_patch('{}', '{"a":1}')), '$[0]') as kind]],
    { { kind = "object" } })
end)
