-- SPDX-License-Identifier: Apache-2.0
--
-- Tests that `leat test` accepts a view where its plain SQL has several correct results, and that
-- view errors can be asserted.
job "scores" { version = 1 }

local scores = table "scores" [[ id text primary key, game text, points real, extra text ]]
from "scores" :into(scores)

view "leaders" [[
  select * from (
    select game, id, row_number() over (partition by game order by points desc) as place
    from scores)
  where place <= 1
]] { materialized = true, key = { "game", "place" } }
view "places" [[
  select id, row_number() over (partition by game order by points) as place from scores
]]
  { materialized = true, key = "id" }
view "games" [[
  select game, group_concat(id) as ids, sum(points) as points from scores group by game
]]
  { materialized = true, key = "game" }
view "levels" [[ select id, extra ->> 'level' as level from scores ]]
  { materialized = true, key = "id" }

test("the primary key breaks ties and orders lists", function(t)
  for _, id in ipairs { "c", "a", "d", "b" } do
    t:send("scores", { id = id, game = "go", points = 0.1 })
  end
  t:rows("select id from leaders", { { id = "a" } })
  t:rows("select ids from games", { { ids = "a,b,c,d" } })
end)

test("a row that fails is missing until it is corrected", function(t)
  t:send("scores", { id = "a", extra = "{" })
  t:view_errors { { view = "levels", key = '["a"]' } }
  t:rows("select * from levels", {})
  t:send("scores", { id = "a", extra = '{"level": 2}' })
  t:view_errors {}
  t:rows("select * from levels", { { id = "a", level = 2 } })
end)
