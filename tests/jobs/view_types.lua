-- SPDX-License-Identifier: Apache-2.0
--
-- Tests the column types of materialized views, and that `*` omits their hidden columns.
job "view_types" { version = 1 }

local items = table "items" [[
  id integer primary key, shop text, price decimal(10,2), at time, tags json
]]
from "items" :into(items)

view "counts" [[ select shop, count(*) as n from items group by shop ]]
  { materialized = true, key = "shop" }
view "renamed" [[ with c(name, size) as (select * from counts) select * from c ]]
  { materialized = true, key = "name" }
view "padded" [[ select c.* from counts c union all select 'none', 0 ]]
view "docs" [[
  select shop, sum(price) as total, max(at) as latest,
    json_object('n', count(*), 'tags', json_group_array(tags)) as doc
  from items group by shop
]] { materialized = true, key = "shop" }
view "numbers" [[
  select id, glob('1*', shop) as matches, abs(shop) as size, -shop as negated from items
]] { materialized = true, key = "id" }

query "both" { sql = [[ select * from counts union all select 'none', 0 ]] }
query "doc" {
  sql = [[ select total, latest, doc ->> '$.tags[1][0]' as tag from docs ]],
}

local function fill(t)
  t:send("items", { id = 1, shop = "12", price = "1.50", at = 1767225600000, tags = { "a" } })
  t:send("items", { id = 2, shop = "12", price = "2.25", tags = { "b" } })
end

test("a star has the view's own columns wherever columns are counted", function(t)
  local rows = { { shop = "12", n = 2 }, { shop = "none", n = 0 } }
  fill(t)
  t:rows("select * from renamed", { { name = "12", size = 2 } })
  t:rows("select * from padded", rows)
  t:query("both", {}, rows)
end)

test("columns have the types of their expressions", function(t)
  fill(t)
  t:query("doc", {}, { { total = "3.75", latest = 1767225600000, tag = "b" } })
  t:rows("select * from numbers where id = 1",
    { { id = 1, matches = 1, size = 12, negated = -12 } })
end)
